//! A topic as server-sent events. The id of each says where the reader is in all partitions, so the server keeps nothing.
//!
//! No task runs beside the answer: records are polled when the connection has room, and all ends when it is dropped.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::IntoResponse;
use client::{
    Bytes, Client, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset, OffsetSpec,
    TopicPartition,
};
use futures_util::{StreamExt, stream};
use model::acl::Operation;
use schemas::dynamic::Style;
use serde_json::Value;
use tokio::time::Instant;
use web::{Costly, Permit, User};

use crate::call::{Answer, Call};
use crate::failure::{BAD_REQUEST, Failure, NOT_AUTHENTICATED, NOT_AUTHORIZED, only};
use crate::format::Format;
use crate::showing::{self, Schemas};
use crate::{Service, lookup};

/// Each event's id names them all.
const PARTITIONS_MAX: usize = 1024;
/// Of one record; an empty header takes two bytes there, and many more here.
const HEADERS_MAX: usize = 10_000;

/// The next offset of each partition.
type Cursor = BTreeMap<i32, i64>;

enum Start {
    /// What is not named is read from its beginning: it is new.
    Cursor(Cursor),
    End,
    Offset(i64),
    Time(i64),
}

impl Start {
    fn of(call: &Call) -> Result<Start, Failure> {
        let last = call.header("last-event-id");
        if !last.is_empty() {
            let place = |it: &str| {
                let (partition, offset) = it.split_once(':')?;
                Some((
                    partition.parse().ok()?,
                    offset.parse().ok().filter(|it| *it >= 0)?,
                ))
            };
            let cursor = last.split(',').map(place).collect::<Option<Cursor>>();
            let wrong = || {
                Failure::new(
                    BAD_REQUEST,
                    "`Last-Event-ID` must be an event id, such as 0:17,1:4",
                )
            };
            return cursor.map(Start::Cursor).ok_or_else(wrong);
        }
        match call.query.get("from").map_or("", String::as_str) {
            "" | "end" => Ok(Start::End),
            "beginning" => Ok(Start::Cursor(Cursor::new())),
            // The plus of a time zone has become a space.
            other => match (other.parse(), other.replace(' ', "+").parse::<jiff::Timestamp>()) {
                (Ok(offset @ 0..), _) => Ok(Start::Offset(offset)),
                (_, Ok(time)) => Ok(Start::Time(time.as_millisecond().max(0))),
                _ => Err(Failure::new(
                    BAD_REQUEST,
                    "`from` must be beginning, end, an offset, or a time such as 2026-01-31T12:00:00Z",
                )),
            },
        }
    }
}

struct Reader {
    service: Arc<Service>,
    user: User,
    client: Client,
    consumer: Consumer,
    isolation: IsolationLevel,
    topic: Arc<str>,
    /// The partitions that were asked for; all, if none.
    chosen: Vec<i32>,
    format: Option<Format>,
    cursor: Cursor,
    held: VecDeque<ConsumerRecord>,
    left: usize,
    next_look: Instant,
    _permit: Permit,
}

pub(crate) async fn events(call: &Call) -> Answer {
    let start = Start::of(call)?;
    let mut reader = Reader::new(call)?;
    reader.take_partitions(&start).await?;
    // A fetch would be refused too, but only after the status is sent.
    let rights = only(
        reader
            .client
            .topic_operations(&[reader.topic.to_string()])
            .await?,
    )?;
    if !rights.contains(&Operation::Read) {
        let message = format!("not authorized: needs Read on topic `{}`", reader.topic);
        return Err(Failure::new(NOT_AUTHORIZED, message));
    }
    // An id alone is no event, but is remembered: who loses the connection before the first record misses none.
    let first = format!("id: {}\n\n", id(&reader.cursor));
    let rest = stream::unfold(reader, |mut reader| async {
        if reader.left == 0 {
            return None;
        }
        let text = reader.next().await.unwrap_or_else(|failure| {
            reader.left = 0;
            format!("event: error\ndata: {}\n\n", failure.to_json()).into()
        });
        Some((text, reader))
    });
    let body = Body::from_stream(
        stream::iter([Bytes::from(first)])
            .chain(rest)
            .map(Ok::<_, Infallible>),
    );
    let headers = [
        (header::CONTENT_TYPE, "text/event-stream"),
        (header::HeaderName::from_static("x-accel-buffering"), "no"),
    ];
    Ok((headers, body).into_response())
}

impl Reader {
    fn new(call: &Call) -> Result<Reader, Failure> {
        let wrong = |why: &str| Failure::new(BAD_REQUEST, why);
        let text = |name: &str| call.query.get(name).map_or("", String::as_str);
        let format = match text("format") {
            "" | "auto" => None,
            name => Some(name.parse().map_err(wrong)?),
        };
        let isolation = match text("isolation") {
            "" | "read_uncommitted" => IsolationLevel::ReadUncommitted,
            "read_committed" => IsolationLevel::ReadCommitted,
            _ => return Err(wrong("`isolation` must be read_committed or read_uncommitted")),
        };
        let chosen = text("partition").split_terminator(',').map(str::parse);
        let chosen: Result<_, _> = chosen.collect();
        let config = ConsumerConfig {
            // For what retention has taken meanwhile.
            auto_offset_reset: OffsetReset::Earliest,
            allow_auto_create_topics: false,
            isolation_level: isolation,
            fetch_max_bytes: 2 << 20,
            max_decompressed_bytes: crate::BATCH_BYTES_MAX,
            ..ConsumerConfig::default()
        };
        let (permit, client) = (call.user.permit(Costly::Stream)?, call.user.new_client());
        Ok(Reader {
            service: call.service.clone(),
            user: call.user.clone(),
            consumer: Consumer::new(client.clone(), config)?,
            client,
            isolation,
            topic: call.named("topic").into(),
            chosen: chosen.map_err(|_| wrong("`partition` must be comma-separated numbers"))?,
            format,
            cursor: Cursor::new(),
            held: VecDeque::new(),
            left: call.option("limit", "a number of records")?.unwrap_or(usize::MAX),
            next_look: Instant::now() + call.service.limits.keep_alive,
            _permit: permit,
        })
    }

    /// Begins to read the partitions that it does not read yet.
    async fn take_partitions(&mut self, start: &Start) -> Result<(), Failure> {
        let all = lookup::partitions(&self.client, &self.topic, None).await?;
        let mut indexes: Vec<i32> = all.iter().map(|it| it.index).collect();
        indexes.sort_unstable();
        if let Some(missing) = self.chosen.iter().find(|it| indexes.binary_search(it).is_err()) {
            return Err(lookup::no_partition(&self.topic, *missing));
        }
        if !self.chosen.is_empty() {
            indexes = self.chosen.clone();
        }
        if indexes.len() > PARTITIONS_MAX {
            let message = format!(
                "a stream can read at most {PARTITIONS_MAX} partitions; select some with `partition`"
            );
            return Err(Failure::new(BAD_REQUEST, message));
        }
        let partition = |index| TopicPartition::new(self.topic.clone(), index);
        let all: Vec<_> = indexes.into_iter().map(partition).collect();
        let mut new = all.clone();
        new.retain(|it| !self.cursor.contains_key(&it.partition));
        let offsets = |which| lookup::offsets(&self.client, &new, which, self.isolation);
        let (ends, by_time) = match start {
            Start::Cursor(_) => Default::default(),
            // The ends first: a record that comes between the two looks is then behind its end, or is found.
            Start::Time(time) => (
                offsets(OffsetSpec::Latest).await?,
                offsets(OffsetSpec::Timestamp(*time)).await?,
            ),
            _ => (offsets(OffsetSpec::Latest).await?, BTreeMap::new()),
        };
        self.consumer.assign(&all);
        for partition in &new {
            let end = ends.get(partition).copied().unwrap_or_default();
            let offset = match start {
                Start::Cursor(cursor) => cursor.get(&partition.partition).copied().unwrap_or(0),
                Start::Offset(offset) => end.min(*offset),
                Start::End | Start::Time(_) => by_time.get(partition).copied().unwrap_or(end),
            };
            self.consumer.seek(partition, offset)?;
            self.cursor.insert(partition.partition, offset);
        }
        Ok(())
    }

    /// Some events, or a sign of life.
    async fn next(&mut self) -> Result<Bytes, Failure> {
        while self.held.is_empty() && Instant::now() < self.next_look {
            let left = self.next_look.saturating_duration_since(Instant::now());
            self.held = self.consumer.poll(left).await?.into();
        }
        if !self.user.is_still_valid().await {
            return Err(Failure::new(
                NOT_AUTHENTICATED,
                "credentials expired or revoked; authenticate again",
            ));
        }
        if Instant::now() >= self.next_look {
            self.take_partitions(&Start::Cursor(Cursor::new())).await?;
            self.next_look = Instant::now() + self.service.limits.keep_alive;
            return Ok(": alive\n\n".into());
        }
        let (mut cursor, format) = (self.cursor.clone(), self.format);
        let writer = Box::new(move |schemas: &Schemas, record: &ConsumerRecord| {
            cursor.insert(record.partition.partition, record.offset.saturating_add(1));
            Ok(format!(
                "id: {}\ndata: {}\n\n",
                id(&cursor),
                data(schemas, record, format)
            ))
        });
        let records = self.held.iter().take(self.left).cloned().collect();
        let shown = showing::show(&self.service.registry, &self.user, records, format, writer).await?;
        for record in self.held.drain(..shown.len()) {
            self.cursor
                .insert(record.partition.partition, record.offset.saturating_add(1));
        }
        self.left -= shown.len();
        Ok(self.user.holding(shown.concat().into())?)
    }
}

fn id(cursor: &Cursor) -> String {
    let places = cursor
        .iter()
        .map(|(partition, offset)| format!("{partition}:{offset}"));
    places.collect::<Vec<_>>().join(",")
}

/// A record that does not fit the format does not end the stream: it comes as binary, and says so.
fn data(schemas: &Schemas, record: &ConsumerRecord, format: Option<Format>) -> String {
    let field = |name: &str, bytes: Option<&[u8]>, format: Option<Format>| {
        let in_format = |it| Some((it, schemas.show(bytes, it, Style::Plain).ok()?));
        let shown = format.and_then(|it| in_format(it).or_else(|| in_format(Format::Binary)));
        let (format, json) = shown.unwrap_or_else(|| schemas.recognise(bytes));
        match bytes {
            Some(_) => format!(r#""{name}":{json},"{name}_format":"{}""#, format.name()),
            None => format!(r#""{name}":null"#),
        }
    };
    let headers = record.headers.borrowed().take(HEADERS_MAX).map(|it| {
        let name = Value::from(String::from_utf8_lossy(it.key));
        let value = field("value", it.value, format.filter(|it| *it == Format::Binary));
        format!(r#"{{"name":{name},{value}}}"#)
    });
    format!(
        r#"{{"partition":{},"offset":{},"timestamp":{},{},{},"headers":[{}]}}"#,
        record.partition.partition,
        record.offset,
        record.timestamp,
        field("key", record.key.as_deref(), format),
        field("value", record.value.as_deref(), format),
        headers.collect::<Vec<_>>().join(",")
    )
}
