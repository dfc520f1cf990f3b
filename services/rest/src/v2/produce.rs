//! Records in one request. None is sent unless all can be encoded; from there on each has its own outcome.

use std::collections::BTreeSet;
use std::time::Instant;

use axum::http::StatusCode;
use client::ProducerRecord;
use serde::Deserialize;
use serde_json::json;

use crate::call::{Answer, Call, with_status};
use crate::failure::{
    Failure, KAFKA_ERROR, NO_KEY_SCHEMA, NO_VALUE_SCHEMA, NOT_AUTHENTICATED, NOT_AUTHORIZED, RETRIABLE,
    TOO_LARGE, UNPROCESSABLE,
};
use crate::format::{Encoder, Format, Raw, register};
use crate::producers::Outlet;

const RECORDS_MAX: usize = 20_000;
/// About what each takes beside its key and its value.
const RECORD_BYTES: usize = 300;
/// Defaults of a schema can make a record much larger than its JSON.
const ENCODED_BYTES_MAX: usize = 32 << 20;

#[derive(Deserialize)]
struct Request {
    /// Read one by one, after they are counted.
    records: Raw,
    key_schema: Option<String>,
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    value_schema_id: Option<i32>,
}

#[derive(Deserialize)]
struct Record {
    key: Option<Raw>,
    value: Option<Raw>,
    partition: Option<i32>,
}

pub(super) async fn produce(call: &Call) -> Answer {
    call.expect_json()?;
    let format = Format::named_in(&call.media_type())
        .next()
        .unwrap_or(Format::Binary);
    let request: Request = call.json().await?;
    let mut records = records_of(&request.records)?;
    let listed = records.len() * RECORD_BYTES;
    let mut _held = call.user.hold(listed)?;
    if let Some(index) = call.number("partition")? {
        records.iter_mut().for_each(|it| it.partition = Some(index));
    }
    let (service, topic) = (&call.service, call.named("topic"));
    let outlet = service
        .producers
        .outlet(&call.user, topic, service.limits)
        .await?;
    for partition in records.iter().map(|it| it.partition).collect::<BTreeSet<_>>() {
        outlet.check(partition).await?;
    }
    let (mut keys, mut values) = (Encoder::Plain(format), Encoder::Plain(format));
    if records.iter().any(|it| it.key.is_some()) {
        let schema = (request.key_schema_id, request.key_schema);
        keys = encoder(call, format, ("key", NO_KEY_SCHEMA), schema).await?;
    }
    if records.iter().any(|it| it.value.is_some()) {
        let schema = (request.value_schema_id, request.value_schema);
        values = encoder(call, format, ("value", NO_VALUE_SCHEMA), schema).await?;
    }
    let ids = [keys.id(), values.id()];
    let mut encoding = Encoding {
        left: records.into_iter(),
        keys,
        values,
        done: Vec::new(),
        size: 0,
    };
    // In turns: each record's work is bounded, but there may be thousands, and the caller may have left.
    while encoding.left.len() > 0 {
        encoding = match ids {
            [None, None] => encoding.advanced(),
            _ => web::aside(move || encoding.advanced()).await?,
        }?;
        _held = call.user.hold(listed + encoding.size)?;
    }
    deliver(&outlet, encoding.done, ids).await
}

fn records_of(list: &Raw) -> Result<Vec<Record>, Failure> {
    // These take no memory.
    let counted: Vec<serde::de::IgnoredAny> = web::json::parse("`records`", list.get())?;
    if !(1..=RECORDS_MAX).contains(&counted.len()) {
        let message = format!("a request must have 1 to {RECORDS_MAX} records");
        return Err(Failure::new(UNPROCESSABLE, message));
    }
    Ok(web::json::parse("`records`", list.get())?)
}

async fn encoder(
    call: &Call,
    format: Format,
    (part, if_missing): (&str, u32),
    schema: (Option<i32>, Option<String>),
) -> Result<Encoder, Failure> {
    let Format::Schema(language) = format else {
        return Ok(Encoder::Plain(format));
    };
    let (registry, subject) = (&call.service.registry, format!("{}-{part}", call.named("topic")));
    let id = match schema {
        (Some(id), _) => id,
        (None, Some(text)) => register(registry, &call.user, &subject, (language, &text)).await?,
        (None, None) => {
            let message = format!("records with a {part} need `{part}_schema` or `{part}_schema_id`");
            return Err(Failure::new(if_missing, message));
        }
    };
    Encoder::of_id(registry, &call.user, id, Some(format)).await
}

/// The records of a request on their way to bytes.
struct Encoding {
    left: std::vec::IntoIter<Record>,
    keys: Encoder,
    values: Encoder,
    done: Vec<ProducerRecord>,
    size: usize,
}

impl Encoding {
    /// Goes on for a turn.
    fn advanced(mut self) -> Result<Encoding, Failure> {
        let began = Instant::now();
        for Record {
            key,
            value,
            partition,
        } in self.left.by_ref()
        {
            let (key, value) = (
                self.keys.encode(key.as_deref())?,
                self.values.encode(value.as_deref())?,
            );
            self.size += key.iter().chain(&value).map(|it| it.len()).sum::<usize>();
            if self.size > ENCODED_BYTES_MAX {
                return Err(Failure::new(
                    TOO_LARGE,
                    "the encoded records exceed the limit of 32 MiB; send fewer",
                ));
            }
            self.done.push(ProducerRecord {
                partition,
                key,
                value,
                ..ProducerRecord::default()
            });
            if began.elapsed() > crate::TURN {
                break;
            }
        }
        Ok(self)
    }
}

async fn deliver(
    outlet: &Outlet,
    records: Vec<ProducerRecord>,
    [key_id, value_id]: [Option<i32>; 2],
) -> Answer {
    let mut receipts = Vec::new();
    for record in records {
        // Each of the rest would wait as long in vain.
        let receipt = match receipts.last() {
            Some(Err(failure @ Failure { code: RETRIABLE, .. })) => Err(failure.clone()),
            _ => outlet.send(record).await,
        };
        receipts.push(receipt);
    }
    let (mut status, mut offsets) = (StatusCode::OK, Vec::new());
    for receipt in receipts {
        offsets.push(match async { receipt?.delivered().await }.await {
            Ok(it) => json!({"partition": it.partition.partition, "offset": it.offset, "error_code": null, "error": null}),
            Err(failure) => {
                let code = match failure.code {
                    NOT_AUTHENTICATED | NOT_AUTHORIZED => {
                        status = failure.status();
                        failure.code
                    }
                    RETRIABLE => RETRIABLE,
                    _ => KAFKA_ERROR,
                };
                json!({"partition": null, "offset": null, "error_code": code, "error": failure.message})
            }
        });
    }
    with_status(
        status,
        json!({"offsets": offsets, "key_schema_id": key_id, "value_schema_id": value_id}),
    )
}
