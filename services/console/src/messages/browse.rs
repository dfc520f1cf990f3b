//! Records in the order of time: page by page, as a search that tells how far it is, and at any place of a long table.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, State};
use axum::response::Response;
use web::{Costly, Refusal, User};

use super::http::{Asked, Events, check_still_valid};
use super::reader::{Reader, Source};
use super::spans::{to_cursor, total};
use super::types::{Extent, Found, Order, Row, Rows, Span, Wanted};

/// The most rows that are held to be sorted.
const ROWS: usize = 2000;
/// The fewest offsets of a step, which is never given up.
const STRIDE: i64 = 200;
/// A longer step is given up for a shorter one; a quicker one is followed by a longer.
const STEP_LONG: Duration = Duration::from_secs(4);
const STEP_QUICK: Duration = Duration::from_millis(300);
/// After this a page is answered with what it has.
const PAGE_TIME: Duration = Duration::from_secs(5);

/// `GET /api/messages/{topic}`
pub(super) async fn page(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Found>, Refusal> {
    let _permit = user.permit(Costly::Scan)?;
    let mut walk = Walk::new(&source, &user, &topic, &wanted, 1000).await?;
    let (mut rows, began) = (Vec::new(), Instant::now());
    while !walk.is_done() && (began.elapsed() < PAGE_TIME || total(&walk.rest) == walk.total) {
        rows.extend(walk.step().await?);
    }
    Ok(Json(walk.found(rows)))
}

/// `GET ../search`: events `found`, then `done`. To leave is to cancel; each event's cursor goes on from there.
pub(super) async fn search(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Response, Refusal> {
    let permit = user.permit(Costly::Scan)?;
    let mut walk = Walk::new(&source, &user, &topic, &wanted, 100_000).await?;
    let (events, response) = Events::open();
    events.clone().feed(async move {
        let _permit = permit;
        while !walk.is_done() {
            check_still_valid(&user).await?;
            let rows = walk.step().await?;
            events.send("found", &walk.found(rows)).await;
        }
        events.send("done", &walk.found(Vec::new())).await;
        Ok(())
    });
    Ok(response)
}

/// `GET ../extent`
pub(super) async fn extent(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Extent>, Refusal> {
    let _permit = user.permit(Costly::Scan)?;
    let (_, spans) = wanted.open(&source, &user, &topic).await?;
    Ok(Json(Extent {
        cursor: to_cursor(&spans),
        total: total(&spans),
    }))
}

/// `GET ../rows`: the records at `limit` offsets of an extent, after `skip` of them. Neighbours neither overlap nor leave a gap.
pub(super) async fn rows(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Rows>, Refusal> {
    let _permit = user.permit(Costly::Scan)?;
    let (mut reader, spans) = wanted.open(&source, &user, &topic).await?;
    let count = wanted.limit.unwrap_or(STRIDE).max(0);
    let [_, mut rest] = reader.scan.log().split(&spans, wanted.order, wanted.skip).await?;
    // No partition has more than all of them, and less to look through is found sooner.
    for span in &mut rest {
        match wanted.order {
            Order::Oldest => span.to = span.to.min(span.from.saturating_add(count)),
            Order::Newest => span.from = span.from.max(span.to.saturating_sub(count)),
        }
    }
    let [window, _] = reader.scan.log().split(&rest, wanted.order, count).await?;
    Ok(Json(Rows {
        rows: read(&mut reader, &window, wanted.order).await?,
    }))
}

/// The rows of a window, sorted. `None` if they are too many or take too long, which those of a [`STRIDE`] never do.
async fn read(reader: &mut Reader, window: &[Span], order: Order) -> Result<Option<Vec<Row>>, Refusal> {
    let (began, counts) = (Instant::now(), (reader.scanned, reader.failed));
    let (mut rows, mut latest) = (Vec::new(), HashMap::new());
    reader.aim(window).await?;
    while let Some(more) = reader.next_as(reader.rows()).await? {
        for row in more {
            let time = latest.entry(row.partition).or_insert(row.timestamp);
            *time = row.timestamp.max(*time);
            rows.push((*time, row));
        }
        if rows.len() > ROWS || (began.elapsed() > STEP_LONG && total(window) > STRIDE) {
            (reader.scanned, reader.failed) = counts;
            return Ok(None);
        }
    }
    rows.sort_by_key(|(time, row)| (*time, row.partition, row.offset));
    if order == Order::Newest {
        rows.reverse();
    }
    Ok(Some(rows.into_iter().map(|(_, row)| row).collect()))
}

/// Goes through spans window by window. The windows grow while little is found in them, as by a filter or after compaction.
struct Walk {
    reader: Reader,
    order: Order,
    rest: Vec<Span>,
    total: i64,
    stride: i64,
    matched: i64,
    limit: i64,
}

impl Walk {
    async fn new(
        source: &Source,
        user: &User,
        topic: &str,
        wanted: &Wanted,
        most: i64,
    ) -> Result<Walk, Refusal> {
        let (reader, rest) = wanted.open(source, user, topic).await?;
        Ok(Walk {
            reader,
            order: wanted.order,
            total: total(&rest),
            rest,
            stride: STRIDE,
            matched: 0,
            limit: wanted.limit.unwrap_or(100).clamp(1, most),
        })
    }

    fn is_done(&self) -> bool {
        self.matched >= self.limit || total(&self.rest) == 0
    }

    async fn step(&mut self) -> Result<Vec<Row>, Refusal> {
        let [window, beyond] = self
            .reader
            .scan
            .log()
            .split(&self.rest, self.order, self.stride)
            .await?;
        let began = Instant::now();
        let Some(mut rows) = read(&mut self.reader, &window, self.order).await? else {
            self.stride = (self.stride / 8).max(STRIDE);
            return Ok(Vec::new());
        };
        if began.elapsed() < STEP_QUICK && rows.len() < ROWS / 8 {
            self.stride = self.stride.saturating_mul(4);
        }
        self.rest = beyond;
        let room = usize::try_from(self.limit - self.matched).unwrap_or(0);
        for row in rows.drain(room.min(rows.len())..) {
            if let Ok(index) = self.rest.binary_search_by_key(&row.partition, |it| it.partition) {
                let span = &mut self.rest[index];
                (span.from, span.to) = (span.from.min(row.offset), span.to.max(row.offset + 1));
            }
        }
        self.matched += rows.len() as i64;
        Ok(rows)
    }

    fn found(&self, rows: Vec<Row>) -> Found {
        let left = total(&self.rest);
        Found {
            rows,
            scanned: self.reader.scanned,
            matched: self.matched,
            failed: self.reader.failed,
            failure: self.reader.failure.clone(),
            left,
            total: self.total,
            cursor: (left > 0).then(|| to_cursor(&self.rest)),
            missed: 0,
        }
    }
}
