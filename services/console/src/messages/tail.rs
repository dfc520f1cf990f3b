//! Records as they come, ten times a second. Who cannot keep up skips ahead and is told by how much: nothing piles up here.

use std::time::Duration;

use axum::extract::{Path, State};
use axum::response::Response;
use client::OffsetSpec;
use tokio::time::{Instant, sleep_until};
use web::{Costly, Refusal, User};

use super::http::{Asked, Events, check_still_valid};
use super::reader::{Reader, Source};
use super::spans::{Bound, from_cursor, spans};
use super::types::{Found, Span, Wanted};

const BEAT: Duration = Duration::from_millis(100);
/// An event takes no more once it has these.
const ROWS: usize = 2000;
/// How often it looks how far behind it is, and sends an event though nothing came.
const LOOK: Duration = Duration::from_secs(2);
/// It skips when it has not reached the ends of the last look by more than so many offsets.
const BEHIND: i64 = 5000;

/// `GET ../tail`: events `found`, the oldest row first. It begins at the ends, or behind a cursor.
pub(super) async fn tail(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Response, Refusal> {
    let permit = user.permit(Costly::Stream)?;
    let mut reader = wanted
        .reader(&source, &user, &topic, Duration::from_millis(500))
        .await?;
    let log = reader.scan.log();
    let ends = spans(
        log.client,
        &topic,
        &wanted.partitions()?,
        (Bound::Open, Bound::Open),
        log.isolation,
    )
    .await?;
    let seen = wanted.cursor.as_deref().and_then(from_cursor).unwrap_or_default();
    let begin = |end: &Span| match seen.binary_search_by_key(&end.partition, |it| it.partition) {
        Ok(index) => seen[index].to.clamp(end.from, end.to),
        Err(_) if wanted.cursor.is_some() => end.from,
        Err(_) => end.to,
    };
    reader.follow(
        ends.iter()
            .map(|end| Span {
                from: begin(end),
                to: i64::MAX,
                ..*end
            })
            .collect(),
    )?;
    let (events, response) = Events::open();
    events.clone().feed(async move {
        let _permit = permit;
        follow(reader, &user, &events, ends.iter().map(|it| it.to).collect()).await
    });
    Ok(response)
}

async fn follow(mut reader: Reader, user: &User, events: &Events, mut ends: Vec<i64>) -> Result<(), Refusal> {
    let (mut found, mut looked) = (Found::default(), Instant::now());
    events.send("found", &found).await;
    loop {
        let beat = Instant::now() + BEAT;
        while found.rows.len() < ROWS && Instant::now() < beat {
            let wait = beat.saturating_duration_since(Instant::now());
            found.rows.extend(reader.poll_as(wait, reader.rows()).await?);
            // Records that come one by one are not fetched one by one.
            if reader.is_idle() {
                sleep_until(beat.min(Instant::now() + BEAT / 10)).await;
            }
        }
        let is_due = looked.elapsed() > LOOK;
        if is_due {
            check_still_valid(user).await?;
            found.missed += catch_up(&mut reader, &mut ends).await?;
        }
        if is_due || !found.rows.is_empty() {
            found.matched += found.rows.len() as i64;
            (found.scanned, found.failed) = (reader.scanned, reader.failed);
            found.failure.clone_from(&reader.failure);
            found.rows.sort_by_key(|it| it.timestamp);
            events.send("found", &found).await;
            found.rows.clear();
        }
        looked = if is_due { Instant::now() } else { looked };
        sleep_until(beat).await;
    }
}

/// How many offsets it has skipped. `ends` are those of the last look, and become the present ones.
async fn catch_up(reader: &mut Reader, ends: &mut Vec<i64>) -> Result<i64, Refusal> {
    let rest = reader.rest();
    let behind = |ends: &[i64]| {
        rest.iter()
            .zip(ends)
            .map(|(span, end)| (end - span.from).max(0))
            .sum::<i64>()
    };
    let is_slow = behind(ends) > BEHIND;
    let partitions = rest.iter().map(|it| it.partition).collect();
    let found = match reader.scan.log().offsets(partitions, OffsetSpec::Latest).await {
        // A partition that is without a leader for a while does not end the tail of the others.
        Err(refusal) if refusal.status.is_server_error() => return Ok(0),
        found => found?,
    };
    *ends = found.iter().map(|it| it.offset.unwrap_or(0)).collect();
    if !is_slow {
        return Ok(0);
    }
    reader.follow(
        rest.iter()
            .zip(&*ends)
            .map(|(span, end)| Span {
                from: span.from.max(*end),
                ..*span
            })
            .collect(),
    )?;
    Ok(behind(ends))
}
