//! Records one after the other, each answered when it is acknowledged, while more are still coming; and batches.

use std::collections::BTreeSet;
use std::convert::Infallible;

use axum::body::{Body, BodyDataStream};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use client::Bytes;
use futures_util::{StreamExt, stream};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::record::{Context, Part, Record};
use super::splitter::Splitter;
use crate::call::{Answer, Call, with_status};
use crate::failure::{BAD_BATCH, BAD_REQUEST, Failure, NOT_AUTHENTICATED, RETRIABLE, UNPROCESSABLE};
use crate::format::Raw;
use crate::producers::{Outlet, Receipt};

/// Records of a stream that may wait for their answer; no more are read meanwhile.
const UNANSWERED_MAX: usize = 256;
const ENTRIES_MAX: usize = 1000;

struct Writer {
    context: Context,
    parts: [Part; 2],
    outlet: Outlet,
    cluster_id: String,
}

/// A record on its way, and the part of its answer that is known.
type Taken = Result<(Receipt, Value), Failure>;

impl Writer {
    async fn new(call: &Call) -> Result<Writer, Failure> {
        let (service, topic) = (&call.service, call.named("topic"));
        Ok(Writer {
            outlet: service
                .producers
                .outlet(&call.user, topic, service.limits)
                .await?,
            context: Context {
                registry: service.registry.clone(),
                user: call.user.clone(),
                topic: topic.to_owned(),
            },
            parts: Part::both(),
            cluster_id: call.cluster_id().to_owned(),
        })
    }

    async fn take(&mut self, record: Record) -> Taken {
        let (record, mut told) = record.encode(&self.context, &mut self.parts).await?;
        // Defaults of a schema can make it much larger than its JSON, and the producer may be full.
        let size = record.key.iter().chain(&record.value).map(|it| it.len()).sum();
        let _room = self.context.user.hold(size)?;
        self.outlet.check(record.partition).await?;
        told["cluster_id"] = self.cluster_id.as_str().into();
        told["topic_name"] = self.context.topic.as_str().into();
        Ok((self.outlet.send(record).await?, told))
    }
}

async fn outcome(taken: Taken) -> Result<Value, Value> {
    let failed = |failure: Failure| failure.in_v3().to_json();
    let (receipt, mut told) = taken.map_err(failed)?;
    let delivery = receipt.delivered().await.map_err(failed)?;
    let time = jiff::Timestamp::from_millisecond(delivery.timestamp).ok();
    told["partition_id"] = delivery.partition.partition.into();
    told["offset"] = delivery.offset.into();
    told["timestamp"] = time.map(|it| it.to_string()).into();
    Ok(told)
}

/// The objects of a body.
struct Objects(stream::Fuse<BodyDataStream>, Splitter);

impl Objects {
    /// Skips a byte order mark. A body in UTF-16 is a file and not a stream, and is decoded whole.
    async fn open(body: Body) -> Result<Objects, Failure> {
        const BOM: &[u8] = "\u{feff}".as_bytes();
        let is_utf16 = |head: &[u8]| matches!(head, [0 | 0xfe | 0xff, ..] | [_, 0, ..]);
        let (mut objects, mut head) = (
            Objects(body.into_data_stream().fuse(), Splitter::default()),
            Vec::new(),
        );
        while (head.len() < 2 || BOM.starts_with(&head) || is_utf16(&head))
            && let Some(chunk) = objects.0.next().await
        {
            head.extend_from_slice(&chunk.map_err(|it| Failure::new(BAD_REQUEST, it))?);
        }
        objects.1.unread = match is_utf16(&head) {
            true => web::json::decode(&head)?.into_owned().into(),
            false => Bytes::copy_from_slice(head.strip_prefix(BOM).unwrap_or(&head)),
        };
        Ok(objects)
    }

    async fn next(&mut self) -> Result<Option<Vec<u8>>, Failure> {
        loop {
            if let Some(object) = self.1.next()? {
                return Ok(Some(object));
            }
            self.1.unread = match self.0.next().await {
                Some(chunk) => chunk.map_err(|it| Failure::new(BAD_REQUEST, it))?,
                None if self.1.is_within_object() => {
                    return Err(Failure::new(
                        BAD_REQUEST,
                        "the body ends in the middle of a record",
                    ));
                }
                None => return Ok(None),
            };
        }
    }
}

pub(super) async fn stream(call: &Call) -> Answer {
    call.expect_json()?;
    let mut objects = Objects::open(call.take_body()).await?;
    let first = objects.next().await?;
    let first = first.ok_or_else(|| Failure::new(UNPROCESSABLE, "the body is empty; send a record"))?;
    let start = Some((Writer::new(call).await?, objects, Some(first)));
    let taken = stream::unfold(start, |state| async {
        let (mut writer, mut objects, first) = state?;
        let object = match first {
            Some(first) => Ok(first),
            None => objects.next().await.transpose()?,
        };
        // Records that cannot be read wait for nothing, and the thread serves others too.
        tokio::task::consume_budget().await;
        // After these, where the next record begins, or whose it is, is not known.
        let last = match object {
            Ok(object) if writer.context.user.is_still_valid().await => {
                let taken = async { writer.take(Record::parse(&object)?).await }.await;
                return Some((taken, Some((writer, objects, None))));
            }
            Ok(_) => Failure::new(
                NOT_AUTHENTICATED,
                "credentials expired or revoked; authenticate again",
            ),
            Err(failure) => failure,
        };
        Some((Err(last), None))
    });
    let lines = taken.map(outcome).buffered(UNANSWERED_MAX).map(|outcome| {
        let line = outcome.map(|mut told| {
            told["error_code"] = 200.into();
            told
        });
        Ok::<_, Infallible>(format!("{}\r\n", line.unwrap_or_else(|failure| failure)))
    });
    Ok((
        [(header::CONTENT_TYPE, "application/json")],
        Body::from_stream(lines),
    )
        .into_response())
}

pub(super) async fn batch(call: &Call) -> Answer {
    #[derive(Deserialize)]
    struct Batch {
        entries: Raw,
    }
    let wrong = || {
        let message = format!(
            "a batch must have 1 to {ENTRIES_MAX} entries, each with a unique `id` of 1 to 80 characters"
        );
        Failure::new(BAD_BATCH, message)
    };
    let list = call.json::<Batch>().await?.entries;
    // Counted first, which takes no memory.
    let counted: Vec<IgnoredAny> = serde_json::from_str(list.get()).map_err(|_| wrong())?;
    if !(1..=ENTRIES_MAX).contains(&counted.len()) {
        return Err(wrong());
    }
    let mut entries: Vec<Record> = web::json::parse("`entries`", list.get())?;
    let ids = Vec::from_iter(entries.iter_mut().filter_map(|it| it.id.take()));
    let fit = ids.iter().filter(|id| (1..=80).contains(&id.chars().count()));
    if fit.collect::<BTreeSet<_>>().len() < entries.len() {
        return Err(wrong());
    }
    let (mut writer, mut taken) = (Writer::new(call).await?, Vec::<Taken>::new());
    for entry in entries {
        // Each of the rest would wait as long in vain.
        let next = match taken.last() {
            Some(Err(failure @ Failure { code: RETRIABLE, .. })) => Err(failure.clone()),
            _ => writer.take(entry).await,
        };
        taken.push(next);
    }
    let (mut successes, mut failures) = (Vec::new(), Vec::new());
    for (id, taken) in ids.into_iter().zip(taken) {
        let (list, mut told) = match outcome(taken).await {
            Ok(told) => (&mut successes, told),
            Err(told) => (&mut failures, told),
        };
        told["id"] = id.into();
        list.push(told);
    }
    with_status(
        StatusCode::MULTI_STATUS,
        json!({"successes": successes, "failures": failures}),
    )
}
