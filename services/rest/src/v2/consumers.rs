//! What can be asked of a consumer instance.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use axum::body::Body;
use axum::http::header;
use axum::response::IntoResponse;
use client::{
    Bytes, CommittedOffset, Consumer, ConsumerConfig, ConsumerRecord, OffsetSpec, Offsets, TopicPartition,
    apply_settings,
};
use futures_util::stream;
use schemas::dynamic::Style;
use serde_json::{Value, json};
use text::regex::{Alphabet, Dialect, translate};
use web::Costly;

use super::requests::{Commit, Creation, Partitions, Seek, Subscription};
use crate::call::{Answer, Call, escaped, no_content, ok};
use crate::failure::{
    BAD_REQUEST, BAD_SETTING, Failure, ILLEGAL_STATE, KAFKA_ERROR, RETRIABLE, UNPROCESSABLE, WRONG_FORMAT,
};
use crate::format::Format;
use crate::instances::{Instance, Interest, Name, Turn};
use crate::showing::{self, Schemas};

const TIMEOUT_MAX: Duration = Duration::from_secs(60);
const NAME_BYTES_MAX: usize = 512;
/// Topics of a subscription, partitions of an assignment.
const LISTED_MAX: usize = 2000;
const CHUNK_BYTES: usize = 32 << 10;

fn listed<T>(list: Option<Vec<T>>, name: &str) -> Result<Vec<T>, Failure> {
    let wrong = || {
        Failure::new(
            UNPROCESSABLE,
            format!("the body needs `{name}`, with at most {LISTED_MAX} entries"),
        )
    };
    list.filter(|it| it.len() <= LISTED_MAX).ok_or_else(wrong)
}

async fn partitions(call: &Call) -> Result<Vec<TopicPartition>, Failure> {
    let places = listed(call.json::<Partitions>().await?.partitions, "partitions")?;
    Ok(places
        .iter()
        .map(|it| TopicPartition::new(it.topic.as_str(), it.partition))
        .collect())
}

fn name(call: &Call, instance: &str) -> Name {
    Name {
        user: call.user.state_key().to_owned(),
        group: call.named("group").to_owned(),
        instance: instance.to_owned(),
    }
}

async fn turn(call: &Call) -> Result<Turn, Failure> {
    call.service
        .instances
        .turn(&name(call, call.named("instance")))
        .await
}

pub(super) async fn create(call: &Call) -> Answer {
    call.expect_json()?;
    let request: Creation = call.json().await?;
    let wrong = |why: &str| Failure::new(BAD_SETTING, why);
    let mut config = ConsumerConfig {
        group_id: Some(call.named("group").to_owned()),
        max_poll_records: 5000,
        fetch_max_bytes: 2 << 20,
        max_decompressed_bytes: crate::BATCH_BYTES_MAX,
        ..ConsumerConfig::default()
    };
    apply_settings(&mut [&mut config], request.settings()).map_err(|it| wrong(&it.to_string()))?;
    let format = request
        .format
        .map_or(Ok(Format::Binary), |it| it.parse())
        .map_err(wrong)?;
    let patience = request.timeout_ms.map_or(Ok(1000), |it| it.parse());
    let patience =
        patience.map_err(|_| wrong("`consumer.request.timeout.ms` must be a number of milliseconds"))?;
    let id = match request.name.or(request.id) {
        Some(id) => id,
        None => format!(
            "rest-consumer-{:016x}",
            getrandom::u64().map_err(|it| Failure::new(RETRIABLE, it))?
        ),
    };
    let name = name(call, &id);
    if id.is_empty() || id.len().max(name.group.len()) > NAME_BYTES_MAX {
        return Err(wrong("instance and group names must be 1 to 512 bytes"));
    }
    let permit = call.user.permit(Costly::Consumer)?;
    let consumer = Consumer::new(call.user.new_client(), config)?;
    let instance = Instance::new(
        consumer,
        format,
        Duration::from_millis(patience).min(TIMEOUT_MAX),
        permit,
    );
    let uri = format!(
        "{}/consumers/{}/instances/{}",
        call.origin(),
        escaped(&name.group),
        escaped(&id)
    );
    call.service
        .instances
        .add(name, instance, call.service.limits.idle)?;
    ok(json!({"instance_id": id, "base_uri": uri}))
}

pub(super) async fn delete(call: &Call) -> Answer {
    call.service
        .instances
        .delete(name(call, call.named("instance")))
        .await?;
    no_content()
}

fn one_way_only() -> Failure {
    let message =
        "topics, a pattern and manual assignment are mutually exclusive; delete the subscription first";
    Failure::new(ILLEGAL_STATE, message)
}

/// The client keeps what it is given.
fn check_topic(topic: &str) -> Result<(), Failure> {
    match topic.len() {
        1..=249 => Ok(()),
        _ => Err(Failure::new(UNPROCESSABLE, "a topic name must be 1 to 249 bytes")),
    }
}

/// A pattern of Java for the client's linear-time engine: one from the network must not backtrack.
fn translated(pattern: &str) -> Result<String, Failure> {
    translate(pattern, Dialect::Java, Alphabet::Ascii)
        .map_err(|cause| Failure::new(BAD_REQUEST, format!("invalid `topic_pattern`: {cause}")))
}

pub(super) async fn subscribe(call: &Call) -> Answer {
    let request: Subscription = call.json().await?;
    let instance = &mut turn(call).await?.0;
    instance.interest = match (request.topics, request.topic_pattern, instance.interest.clone()) {
        (None, Some(pattern), Interest::Nothing | Interest::Pattern) => {
            if pattern.len() > NAME_BYTES_MAX {
                return Err(Failure::new(
                    UNPROCESSABLE,
                    "the pattern exceeds the limit of 512 bytes",
                ));
            }
            instance.consumer().subscribe_pattern(&translated(&pattern)?)?;
            Interest::Pattern
        }
        (topics, None, Interest::Nothing | Interest::Topics(_)) => {
            let topics = listed(topics, "topics")?;
            topics.iter().try_for_each(|it| check_topic(it))?;
            if topics.is_empty() {
                instance.consumer().unsubscribe().await?;
                Interest::Nothing
            } else {
                instance.consumer().subscribe(&topics)?;
                Interest::Topics(topics)
            }
        }
        _ => return Err(one_way_only()),
    };
    instance.is_forming = true;
    no_content()
}

pub(super) async fn subscription(call: &Call) -> Answer {
    let instance = &mut turn(call).await?.0;
    let mut topics = match instance.interest.clone() {
        Interest::Topics(topics) => topics,
        Interest::Pattern => instance
            .consumer()
            .assignment()
            .iter()
            .map(|it| it.topic.to_string())
            .collect(),
        Interest::Nothing | Interest::Assigned => Vec::new(),
    };
    topics.dedup();
    ok(json!({"topics": topics}))
}

pub(super) async fn unsubscribe(call: &Call) -> Answer {
    let instance = &mut turn(call).await?.0;
    instance.interest = Interest::Nothing;
    instance.consumer().unsubscribe().await?;
    no_content()
}

pub(super) async fn assign(call: &Call) -> Answer {
    let partitions = partitions(call).await?;
    partitions.iter().try_for_each(|it| check_topic(&it.topic))?;
    let instance = &mut turn(call).await?.0;
    if !matches!(instance.interest, Interest::Nothing | Interest::Assigned) {
        return Err(one_way_only());
    }
    instance.consumer().assign(&partitions);
    instance.interest = if partitions.is_empty() {
        Interest::Nothing
    } else {
        Interest::Assigned
    };
    instance.is_forming = false;
    no_content()
}

pub(super) async fn assignments(call: &Call) -> Answer {
    let assigned = turn(call).await?.0.consumer().assignment();
    let shown = |it: &TopicPartition| json!({"topic": &*it.topic, "partition": it.partition});
    ok(json!({"partitions": assigned.iter().map(shown).collect::<Value>()}))
}

fn check_assigned(consumer: &Consumer, partitions: &[TopicPartition]) -> Result<(), Failure> {
    let assigned = consumer.assignment();
    let Some(other) = partitions.iter().find(|it| assigned.binary_search(it).is_err()) else {
        return Ok(());
    };
    let message = format!("{other} is not assigned to this instance; after subscribing, fetch records first");
    Err(Failure::new(ILLEGAL_STATE, message))
}

/// Seeks to offsets and to times. Where a partition has no record as late as its time, that is its end.
pub(super) async fn seek(call: &Call) -> Answer {
    let Seek { offsets, timestamps } = call.json().await?;
    if offsets.is_none() && timestamps.is_none() {
        return Err(Failure::new(
            UNPROCESSABLE,
            "the body needs `offsets` or `timestamps`",
        ));
    }
    let offsets = listed(offsets.or(Some(Vec::new())), "offsets")?;
    let mut offsets = offsets
        .iter()
        .map(|it| it.at_least(0))
        .collect::<Result<BTreeMap<_, _>, _>>()?;
    let times: BTreeMap<_, _> = listed(timestamps.or(Some(Vec::new())), "timestamps")?
        .iter()
        .map(|it| {
            (
                TopicPartition::new(it.topic.as_str(), it.partition),
                it.timestamp.0,
            )
        })
        .collect();
    let timed = Vec::from_iter(times.keys().cloned());
    let instance = &mut turn(call).await?.0;
    let consumer = instance.consumer();
    check_assigned(consumer, &Vec::from_iter(offsets.keys().chain(&timed).cloned()))?;
    if !timed.is_empty() {
        // The ends first, so that a record which arrives between the two calls is not skipped.
        offsets.extend(consumer.end_offsets(&timed).await?);
        let found = consumer.offsets_for_times(&times).await?.into_iter();
        offsets.extend(found.filter_map(|(partition, found)| Some((partition, found.offset?))));
    }
    for (partition, offset) in offsets {
        consumer.seek(&partition, offset)?;
    }
    no_content()
}

pub(super) async fn seek_to_beginning(call: &Call) -> Answer {
    seek_to(call, OffsetSpec::Earliest).await
}

pub(super) async fn seek_to_end(call: &Call) -> Answer {
    seek_to(call, OffsetSpec::Latest).await
}

/// The end is that of now, not that of the next fetch.
async fn seek_to(call: &Call, end: OffsetSpec) -> Answer {
    let mut partitions = partitions(call).await?;
    let instance = &mut turn(call).await?.0;
    let consumer = instance.consumer();
    check_assigned(consumer, &partitions)?;
    if partitions.is_empty() {
        partitions = consumer.assignment();
    }
    let offsets = match end {
        OffsetSpec::Earliest => consumer.beginning_offsets(&partitions).await?,
        _ => consumer.end_offsets(&partitions).await?,
    };
    for (partition, offset) in offsets {
        consumer.seek(&partition, offset)?;
    }
    no_content()
}

/// Commits the offsets of the body, each that of the last record which is dealt with; without a body, all that was fetched.
pub(super) async fn commit(call: &Call) -> Answer {
    let Some(request) = call.optional_json::<Commit>().await? else {
        turn(call).await?.0.consumer().commit().await?;
        return ok(json!([]));
    };
    if request.offsets.is_none() {
        let message = "the body needs `offsets`; to commit all fetched records, send no body";
        return Err(Failure::new(UNPROCESSABLE, message));
    }
    let mut offsets = Offsets::new();
    for entry in listed(request.offsets, "offsets")? {
        let (partition, last) = entry.at_least(-1)?;
        let committed = CommittedOffset {
            offset: last.saturating_add(1),
            leader_epoch: -1,
            metadata: entry.metadata.unwrap_or_default(),
        };
        offsets.insert(partition, committed);
    }
    let instance = &mut turn(call).await?.0;
    if !offsets.is_empty() {
        instance.consumer().commit_offsets(&offsets).await?;
    }
    ok(json!([]))
}

pub(super) async fn committed(call: &Call) -> Answer {
    let partitions = partitions(call).await?;
    let instance = &mut turn(call).await?.0;
    let committed = instance.consumer().committed(&partitions).await?;
    let shown = |(it, at): (TopicPartition, CommittedOffset)| json!({"topic": &*it.topic, "partition": it.partition, "offset": at.offset, "metadata": at.metadata});
    ok(json!({"offsets": committed.into_iter().map(shown).collect::<Value>()}))
}

pub(super) async fn records(call: &Call) -> Answer {
    // Less than nothing asks for the default.
    let timeout = call
        .option::<i64>("timeout", "milliseconds")?
        .and_then(|it| u64::try_from(it).ok());
    let timeout = timeout.map(|it| Duration::from_millis(it).min(TIMEOUT_MAX));
    let max_bytes = call
        .option::<i64>("max_bytes", "a number")?
        .and_then(|it| usize::try_from(it).ok());
    let mut turn = turn(call).await?;
    let format = turn.0.format;
    let accepted: Vec<Format> = Format::named_in(call.header("accept")).collect();
    if !accepted.is_empty() && !accepted.contains(&format) {
        let message = format!("this instance requires `Accept: {}`", format.media_type());
        return Err(Failure::new(WRONG_FORMAT, message));
    }
    if turn.0.interest == Interest::Nothing {
        return Err(Failure::new(
            ILLEGAL_STATE,
            "this instance has no subscription or assignment; subscribe, or assign partitions",
        ));
    }
    let (mut records, mut size) = (Vec::new(), 0);
    for record in turn.0.peek(timeout).await? {
        size += record
            .key
            .iter()
            .chain(&record.value)
            .map(Bytes::len)
            .sum::<usize>();
        // One at least, or a large record would stop the instance for good.
        if max_bytes.is_some_and(|max| size > max) && !records.is_empty() {
            break;
        }
        records.push(record.clone());
    }
    let writer = Box::new(move |schemas: &Schemas, record: &ConsumerRecord| write(schemas, record, format));
    let shown = showing::show(&call.service.registry, &call.user, records, Some(format), writer).await?;
    let text = call.user.holding(format!("[{}]", shown.join(",")).into())?;
    let body = handing_over(turn, shown.len(), text);
    Ok(([(header::CONTENT_TYPE, format.media_type())], body).into_response())
}

fn write(schemas: &Schemas, record: &ConsumerRecord, format: Format) -> Result<String, Failure> {
    let (place, offset) = (&record.partition, record.offset);
    let show = |part: &str, bytes: Option<&[u8]>| {
        schemas.show(bytes, format, Style::AvroJson).map_err(|why| {
            let message = format!(
                "the {part} at offset {offset} of {place} cannot be read as {}: {why}; seek past it",
                format.name()
            );
            Failure::new(KAFKA_ERROR, message)
        })
    };
    let (key, value) = (
        show("key", record.key.as_deref())?,
        show("value", record.value.as_deref())?,
    );
    let (topic, partition) = (Value::from(&*place.topic), place.partition);
    Ok(format!(
        r#"{{"topic":{topic},"key":{key},"value":{value},"partition":{partition},"offset":{offset}}}"#
    ))
}

/// A body whose records count as had only when the connection has taken all of it.
fn handing_over(turn: Turn, count: usize, mut rest: Bytes) -> Body {
    let mut turn = Some(turn);
    Body::from_stream(stream::iter(std::iter::from_fn(move || {
        if rest.is_empty() {
            turn.take()?.0.hand_over(count);
            return None;
        }
        Some(Ok::<_, Infallible>(rest.split_to(rest.len().min(CHUNK_BYTES))))
    })))
}
