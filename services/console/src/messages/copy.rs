//! Copies records byte for byte: to a named topic, or each dead letter to where it came from. Plan and apply go the same way
//! through the same offsets, and apply writes no more to any topic than the plan said.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use axum::Json;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use client::{Client, ConsumerRecord, ProducerRecord, RecordHeader};
use serde_json::json;
use web::{Costly, Refusal, User};

use super::draft::UNCOVERED;
use super::http::{Asked, Events, check_still_valid};
use super::origin;
use super::reader::{Reader, Source};
use super::record::{HEADERS, Record};
use super::scan::Finder;
use super::spans::{are_sound, to_cursor};
use super::types::{Copying, Origin, Skipped, Span, Tally, WritePlan};
use super::writer::{Writer, count, curl, quoted, size, writable};

/// A plan is of what was read in this time.
const PLAN_TIME: Duration = Duration::from_secs(20);
/// Topics that are looked up: headers may name any number.
const TARGETS: usize = 200;
/// So much is on its way before answers are waited for.
const WINDOW_BYTES: usize = 4 << 20;

const ELSEWHERE: &str = "the record only references another topic; redrive it, or copy from that topic";

/// A record that passed the filter.
struct Letter {
    raw: ConsumerRecord,
    origin: Option<Origin>,
    /// The record that is meant, where this one only names it.
    referred: Option<Origin>,
    /// Its size as it is shown.
    shown: usize,
}

fn letter(record: Record, raw: ConsumerRecord) -> Letter {
    Letter {
        origin: origin::of(&record),
        referred: origin::referred_to(&record),
        shown: record.size(),
        raw,
    }
}

enum Fate {
    /// With the size that may be told: that of what is masked would tell something.
    Goes(ProducerRecord, usize),
    WithoutOrigin,
    Stays(String),
}

/// Decides where each record goes, and with what.
struct Routing {
    source: Source,
    client: Client,
    copying: Copying,
    finder: Finder,
    /// By topic: how many partitions it has, or why it cannot be written.
    targets: HashMap<String, Result<usize, String>>,
    /// The topics in which no original could be looked up, and why.
    unreadable: HashMap<String, String>,
    /// Whether the tools would copy the same: they know nothing of masks and dead letters.
    is_plain: bool,
}

impl Routing {
    async fn new(source: Source, reader: &Reader, copying: Copying) -> Result<Routing, Refusal> {
        let log = reader.scan.log();
        if let Some(target) = &copying.target {
            writable(log.client, target).await?;
        }
        Ok(Routing {
            is_plain: copying.target.is_some() && source.masks.of(&[log.topic]).is_empty(),
            source,
            client: log.client.clone(),
            finder: Finder::new(
                &reader.scan.user,
                log.client.clone(),
                client::IsolationLevel::ReadUncommitted,
            )?,
            copying,
            targets: HashMap::new(),
            unreadable: HashMap::new(),
        })
    }

    async fn route(
        &mut self,
        Letter {
            mut raw,
            origin,
            referred,
            shown,
        }: Letter,
    ) -> Result<Fate, Refusal> {
        let (topic, partition) = match (&self.copying.target, &origin) {
            (Some(target), _) => (target.clone(), Some(raw.partition.partition)),
            (None, Some(origin)) => (origin.topic.clone(), origin.partition),
            (None, None) => return Ok(Fate::WithoutOrigin),
        };
        let partitions = match self.partitions_of(&topic).await? {
            Ok(partitions) => partitions,
            Err(reason) => return Ok(Fate::Stays(reason)),
        };
        let is_again = *raw.partition.topic == *topic && self.copying.target.is_some();
        if let Some(referred) = referred.filter(|_| !is_again) {
            // Who can write a letter would have any record copied to where they can read it, by who can read all.
            if referred.topic != topic {
                return Ok(Fate::Stays(ELSEWHERE.to_owned()));
            }
            self.is_plain = false;
            match self.original(referred).await? {
                Ok(original) => raw = original,
                Err(reason) => return Ok(Fate::Stays(reason)),
            }
        }
        if raw.headers.len() > HEADERS {
            return Ok(Fate::Stays(format!("more than {HEADERS} headers")));
        }
        let is_kept = |it: &RecordHeader| {
            is_again || self.copying.keep_error_headers || !origin::tells_of_error(&it.key)
        };
        let headers: Vec<RecordHeader> = raw.headers.iter().filter(is_kept).collect();
        let masks = &self.source.masks;
        let here = origin::masking(masks, &raw.partition.topic, raw.headers.borrowed());
        self.is_plain &= headers.len() == raw.headers.len() && here.is_empty();
        if !origin::masking(masks, &topic, headers.iter().map(RecordHeader::borrowed)).covers(&here) {
            return Ok(Fate::Stays(UNCOVERED.to_owned()));
        }
        let is_there = |it: &i32| usize::try_from(*it).is_ok_and(|it| it < partitions);
        self.is_plain &= self.copying.repartition || partition.is_some_and(|it| is_there(&it));
        let is_masked = !here.is_empty();
        let record = ProducerRecord {
            topic,
            partition: partition.filter(|it| !self.copying.repartition && is_there(it)),
            timestamp: None,
            key: raw.key,
            value: raw.value,
            headers,
        };
        let bytes = if is_masked { shown } else { size(&record) };
        Ok(Fate::Goes(record, bytes))
    }

    async fn partitions_of(&mut self, topic: &str) -> Result<Result<usize, String>, Refusal> {
        if let Some(known) = self.targets.get(topic) {
            return Ok(known.clone());
        }
        if self.targets.len() >= TARGETS {
            return Ok(Err(format!("exceeds the limit of {TARGETS} target topics")));
        }
        let found = for_good(writable(&self.client, topic).await)?;
        self.targets.insert(topic.to_owned(), found.clone());
        Ok(found)
    }

    async fn original(&mut self, place: Origin) -> Result<Result<ConsumerRecord, String>, Refusal> {
        let gone = || "the dead letter has no key or value, and its original record was not found".to_owned();
        let Some((partition, offset)) = place
            .partition
            .zip(place.offset)
            .filter(|_| self.unreadable.len() < TARGETS)
        else {
            return Ok(Err(gone()));
        };
        let name = format!("{}-{partition}", place.topic);
        if let Some(reason) = self.unreadable.get(&name) {
            return Ok(Err(reason.clone()));
        }
        let found = for_good(self.finder.find(&place.topic, partition, offset).await)?;
        if let Err(reason) = &found {
            self.unreadable.insert(name, reason.clone());
        }
        Ok(found.and_then(|it| it.ok_or_else(gone)))
    }
}

/// What is missing or forbidden is a reason for a record to stay; what may pass ends the work.
fn for_good<T>(outcome: Result<T, Refusal>) -> Result<Result<T, String>, Refusal> {
    match outcome {
        Err(it) if matches!(it.status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN) => Ok(Err(it.message)),
        outcome => outcome.map(Ok),
    }
}

/// `POST ../copy/plan`
pub(super) async fn plan(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    headers: HeaderMap,
    Asked(copying): Asked<Copying>,
) -> Result<Json<WritePlan>, Refusal> {
    let _permit = user.permit(Costly::Scan)?;
    let (mut reader, spans) = copying.wanted.open(&source, &user, &topic).await?;
    let mut routing = Routing::new(source, &reader, copying).await?;
    let (mut plan, began, mut ranges) = (WritePlan::default(), Instant::now(), HashMap::new());
    reader.aim(&spans).await?;
    while began.elapsed() < PLAN_TIME
        && let Some(letters) = reader.next_as(letter).await?
    {
        for letter in letters {
            let (partition, from) = (letter.raw.partition.partition, letter.raw.offset);
            match routing.route(letter).await? {
                Fate::Goes(record, bytes) => {
                    count(&mut plan.targets, &record.topic);
                    plan.bytes += bytes;
                    ranges
                        .entry(partition)
                        .or_insert(Span {
                            partition,
                            from,
                            to: from,
                        })
                        .to = from + 1;
                }
                Fate::WithoutOrigin => plan.without_origin += 1,
                Fate::Stays(reason) => skip(&mut plan.skipped, reason, 1),
            }
        }
    }
    if let Some(reason) = &reader.failure {
        skip(
            &mut plan.skipped,
            format!("filter evaluation failed: {reason}"),
            reader.failed,
        );
    }
    plan.beyond = Some(to_cursor(&reader.rest())).filter(|it| !it.is_empty());
    plan.ranges = ranges.into_values().collect();
    plan.ranges.sort_by_key(|it| it.partition);
    let copying = Copying {
        ranges: plan.ranges.clone(),
        targets: plan.targets.clone(),
        ..routing.copying
    };
    let by_tools = routing
        .is_plain
        .then(|| pipeline(&user, &topic, &copying))
        .flatten();
    let path = format!("/api/messages/{topic}/copy");
    plan.command = by_tools.unwrap_or_else(|| curl(&headers, &user, &path, json!(copying)));
    Ok(Json(plan))
}

fn skip(skipped: &mut Vec<Skipped>, reason: String, records: i64) {
    match skipped.iter_mut().find(|it| it.reason == reason) {
        Some(known) => known.records += records,
        None => skipped.push(Skipped { reason, records }),
    }
}

/// The same by the tools, where every offset of the ranges is copied.
fn pipeline(user: &User, topic: &str, copying: &Copying) -> Option<String> {
    let [
        Tally {
            topic: target,
            records,
        },
    ] = copying.targets.as_slice()
    else {
        return None;
    };
    let cluster = views::bootstrap_option(user.client());
    let anew = if copying.repartition { " --repartition" } else { "" };
    let lines = copying.ranges.iter().map(|span| {
        let (Span { partition, from, .. }, size) = (span, span.size());
        let read = format!(
            "gracchus consume -p {partition} --offset {from} -n {size} -o json {cluster} -- {}",
            quoted(topic)
        );
        format!(
            "{read} | gracchus produce --input json{anew} {cluster} -- {}",
            quoted(target)
        )
    });
    (super::spans::total(&copying.ranges) == *records).then(|| lines.collect::<Vec<_>>().join("\n"))
}

/// `POST ../copy`: events `progress`, then `done`, each an account. When the reader leaves, what is on its way is the last.
pub(super) async fn apply(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(mut copying): Asked<Copying>,
) -> Result<Response, Refusal> {
    if copying.targets.is_empty() || copying.targets.len() > TARGETS || !are_sound(&copying.ranges) {
        return Err(Refusal::bad_request(
            "request a plan first, and send its `ranges` and `targets`",
        ));
    }
    let permit = user.permit(Costly::Scan)?;
    copying.wanted.cursor = Some(to_cursor(&copying.ranges));
    let (mut reader, spans) = copying.wanted.open(&source, &user, &topic).await?;
    reader.aim(&spans).await?;
    let mut routing = Routing::new(source, &reader, copying).await?;
    let (events, response) = Events::open();
    tokio::spawn(async move {
        let mut writer = Writer::new(routing.client.clone());
        let mut told = Instant::now();
        loop {
            let step = step(&mut reader, &mut routing, &mut writer, &user).await;
            writer.account.rest = reader.rest();
            if let Err(refusal) = &step {
                writer
                    .account
                    .failure
                    .get_or_insert_with(|| refusal.message.clone());
            }
            if step != Ok(true) || writer.account.failure.is_some() || events.is_left() {
                break;
            }
            if told.elapsed() > Duration::from_millis(200) {
                events.offer("progress", &writer.account);
                told = Instant::now();
            }
        }
        let account = writer.finish(&user, "records copied");
        drop((permit, reader, routing));
        events.send("done", &account).await;
    });
    Ok(response)
}

/// Copies some more; false at the end.
async fn step(
    reader: &mut Reader,
    routing: &mut Routing,
    writer: &mut Writer,
    user: &User,
) -> Result<bool, Refusal> {
    check_still_valid(user).await?;
    let Some(letters) = reader.next_as(letter).await? else {
        let lacking: i64 = routing
            .copying
            .targets
            .iter()
            .map(|it| it.records.clamp(0, 1 << 53))
            .sum();
        let message = format!("{lacking} planned records no longer exist or cannot be copied");
        return if lacking == 0 {
            Ok(false)
        } else {
            Err(Refusal::new(StatusCode::CONFLICT, message))
        };
    };
    let (mut window, mut bytes, mut left) = (Vec::new(), 0, Vec::new());
    for letter in letters {
        let (partition, offset) = (Some(letter.raw.partition.partition), letter.raw.offset);
        if !left.is_empty() || writer.account.failure.is_some() {
            left.push((partition, offset, "skipped after an earlier failure".to_owned()));
            continue;
        }
        match routing.route(letter).await {
            Ok(Fate::Goes(record, _)) => match routing
                .copying
                .targets
                .iter_mut()
                .find(|it| it.topic == record.topic)
            {
                Some(planned) if planned.records > 0 => {
                    planned.records -= 1;
                    bytes += size(&record);
                    window.push((partition, offset, record));
                }
                _ => left.push((
                    partition,
                    offset,
                    format!("exceeds the planned count for `{}`; plan again", record.topic),
                )),
            },
            Ok(Fate::WithoutOrigin | Fate::Stays(_)) => {}
            Err(refusal) => left.push((partition, offset, refusal.message)),
        }
        if bytes > WINDOW_BYTES {
            writer.write(std::mem::take(&mut window)).await;
            bytes = 0;
        }
    }
    writer.write(window).await;
    for (partition, offset, reason) in left {
        writer.leave(partition, offset, &reason);
    }
    Ok(true)
}
