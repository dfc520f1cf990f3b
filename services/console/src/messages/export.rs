//! Records in full: one to look at, one part as a file, many as lines of JSON or CSV. All after the masks.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use client::{Bytes, ConsumerRecord, IsolationLevel};

use serde_json::{Value, json};
use text::csv::without_formulas;
use web::{Costly, Permit, Refusal, User};

use super::http::{Asked, check_still_valid, check_topic};
use super::origin;
use super::reader::Source;
use super::record::{Decoder, Part, Record, hex};
use super::scan::Finder;
use super::types::{Detail, Format, Shown, ShownHeader, Wanted};

/// The bytes that are shown in hex.
const HEX_BYTES: usize = 64 << 10;

/// One record as it was written, and what decodes it. It counts among what its user holds for as long as this is kept.
pub(super) struct Fetched {
    pub(super) raw: ConsumerRecord,
    pub(super) decoder: Arc<Decoder>,
    _counted: (Permit, Finder),
}

pub(super) async fn fetch(
    source: &Source,
    user: &User,
    (topic, partition, offset): (&str, i32, i64),
    wanted: &Wanted,
) -> Result<Fetched, Refusal> {
    check_topic(topic)?;
    let permit = user.permit(Costly::Scan)?;
    let mut finder = Finder::new(user, user.new_client(), IsolationLevel::ReadUncommitted)?;
    let gone = || {
        Refusal::not_found(format!(
            "partition {partition} has no record at offset {offset}; it may have been deleted"
        ))
    };
    let raw = finder.find(topic, partition, offset).await?.ok_or_else(gone)?;
    let mut decoding = source.decoding(user, wanted.key_format, wanted.value_format);
    let decoder = decoding.ready_for(std::slice::from_ref(&raw)).await;
    Ok(Fetched {
        raw,
        decoder,
        _counted: (permit, finder),
    })
}

/// `GET ../at/{partition}/{offset}`
pub(super) async fn detail(
    State(source): State<Source>,
    user: User,
    Path((topic, partition, offset)): Path<(String, i32, i64)>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Json<Detail>, Refusal> {
    let Fetched {
        raw,
        decoder,
        _counted,
    } = fetch(&source, &user, (&topic, partition, offset), &wanted).await?;
    let mut detail = web::aside(move || {
        let record = decoder.decode(&raw);
        let origin = origin::of(&record);
        let headers = record.headers.into_iter().map(|it| ShownHeader {
            name: it.name,
            value: it.value.map(shown),
        });
        Detail {
            partition,
            offset,
            timestamp: record.timestamp,
            key: record.key.map(shown),
            value: record.value.map(shown),
            headers: headers.collect(),
            origin,
        }
    })
    .await?;
    for part in [&mut detail.key, &mut detail.value].into_iter().flatten() {
        if let Some(id) = part.schema_id {
            let (_, found) = source
                .registry
                .ask(&user, "GET", &format!("/schemas/ids/{id}"), None)
                .await;
            part.schema = found["schema"].as_str().map(str::to_owned);
        }
    }
    Ok(Json(detail))
}

fn shown(part: Part) -> Shown {
    Shown {
        format: part.format,
        size: part.size(),
        hex: part.bytes.as_ref().map(|it| hex(&it[..it.len().min(HEX_BYTES)])),
        schema_id: part.schema_id,
        schema: None,
        masked: part.is_masked(),
        cut: part.is_cut,
        problem: part.problem,
        text: part.text,
    }
}

/// `GET ../at/{partition}/{offset}/key` or `value`: the bytes, or the masked text where there are masks.
pub(super) async fn download(
    State(source): State<Source>,
    user: User,
    Path((topic, partition, offset, name)): Path<(String, i32, i64, String)>,
) -> Result<Response, Refusal> {
    let is_key = name == "key";
    if !is_key && name != "value" {
        return Err(Refusal::not_found("expected `key` or `value` in the path"));
    }
    let Fetched {
        raw,
        decoder,
        _counted,
    } = fetch(&source, &user, (&topic, partition, offset), &Wanted::default()).await?;
    let part = web::aside(move || {
        let record = decoder.decode(&raw);
        let part = if is_key { record.key } else { record.value };
        // A copy: a slice would keep its whole batch in memory until the answer is read.
        part.map(|it| {
            it.bytes
                .map_or_else(|| it.text.into_bytes(), |bytes| bytes.to_vec())
        })
    });
    let bytes = part
        .await?
        .ok_or_else(|| Refusal::not_found(format!("the record's {name} is null")))?;
    Ok(file(
        &format!("{topic}-{partition}-{offset}.{name}"),
        bytes.into(),
    ))
}

/// Never of a type that a browser would run.
fn file(name: &str, body: Body) -> Response {
    let disposition = format!("attachment; filename=\"{name}\"");
    (
        [
            (CONTENT_TYPE, "application/octet-stream"),
            (CONTENT_DISPOSITION, &disposition),
        ],
        body,
    )
        .into_response()
}

/// `GET ../export`: all that is wanted, partition beside partition. A failure breaks the answer off, so it is not taken for whole.
pub(super) async fn export(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(wanted): Asked<Wanted>,
) -> Result<Response, Refusal> {
    let permit = user.permit(Costly::Scan)?;
    let (mut reader, spans) = wanted.open(&source, &user, &topic).await?;
    reader.aim(&spans).await?;
    let line: fn(Record, ConsumerRecord) -> String = if wanted.csv { csv_line } else { json_line };
    // The first turn is taken here, so that who may not read is told so.
    let first = reader.next_as(line).await?;
    let head = if wanted.csv {
        "partition,offset,timestamp,key,value,headers\r\n"
    } else {
        ""
    };
    let left = wanted
        .limit
        .map_or(usize::MAX, |it| usize::try_from(it).unwrap_or(0));
    let state = (reader, user, permit, first, left);
    let lines =
        futures_util::stream::try_unfold(state, move |(mut reader, user, permit, lines, left)| async move {
            let Some(mut lines) = lines.filter(|_| left > 0) else {
                return Ok::<_, Refusal>(None);
            };
            check_still_valid(&user).await?;
            lines.truncate(left);
            let next = reader.next_as(line).await?;
            Ok(Some((
                Bytes::from(lines.concat()),
                (reader, user, permit, next, left - lines.len()),
            )))
        });
    let head = futures_util::stream::iter([Ok(Bytes::from(head))]);
    let name = format!("{topic}.{}", if wanted.csv { "csv" } else { "jsonl" });
    Ok(file(
        &name,
        Body::from_stream(futures_util::StreamExt::chain(head, lines)),
    ))
}

/// Bytes as `gracchus produce --input json` takes them.
pub(super) fn written(bytes: Option<&[u8]>) -> Value {
    bytes.map_or(Value::Null, |bytes| match str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => json!({"base64": BASE64_STANDARD.encode(bytes)}),
    })
}

/// What was decoded is exported decoded; all else as it was written.
fn exported(part: &Option<Part>) -> Value {
    match part {
        Some(Part {
            bytes: Some(bytes),
            format,
            is_cut,
            ..
        }) if *is_cut || matches!(format, Format::Hex | Format::RawProtobuf) => written(Some(bytes)),
        Some(part) => part.text.as_str().into(),
        None => Value::Null,
    }
}

fn headers(record: &Record) -> Value {
    record
        .headers
        .iter()
        .map(|it| json!({"key": it.name, "value": exported(&it.value)}))
        .collect()
}

/// The members with which `gracchus produce` restores a decoded key or value: its schema, and its bytes if encoding would give others.
fn schema_members(name: &str, part: &Option<Part>) -> String {
    let Some(
        part @ Part {
            schema_id: Some(id), ..
        },
    ) = part
    else {
        return String::new();
    };
    let mut members = format!(",\"{name}_schema_id\":{id}");
    if let (Some(codec), Some(bytes)) = (&part.codec, &part.bytes)
        && !codec
            .encode_text(*id, part.text.as_bytes(), None)
            .is_ok_and(|it| it == *bytes)
    {
        members += &format!(",\"{name}_base64\":\"{}\"", BASE64_STANDARD.encode(bytes));
    }
    let payload = part.bytes.as_deref().and_then(schemas::dynamic::schema_id);
    let message = payload.and_then(|(_, payload)| part.codec.as_ref()?.message_name(payload));
    members.extend(message.map(|it| format!(",\"{name}_message\":\"{it}\"")));
    members
}

fn json_line(record: Record, raw: ConsumerRecord) -> String {
    let Record {
        partition,
        offset,
        timestamp,
        ..
    } = record;
    let (key, value, headers) = (exported(&record.key), exported(&record.value), headers(&record));
    let schemas = schema_members("key", &record.key) + &schema_members("value", &record.value);
    let topic = Value::from(&*raw.partition.topic);
    format!(
        "{{\"topic\":{topic},\"partition\":{partition},\"offset\":{offset},\"timestamp\":{timestamp},\
         \"key\":{key},\"value\":{value},\"headers\":{headers}{schemas}}}\n"
    )
}

fn csv_line(record: Record, _: ConsumerRecord) -> String {
    let cell = |value: Value| {
        let text = match value {
            Value::Null => return String::new(),
            Value::String(text) => text,
            other => other.to_string(),
        };
        format!("\"{}\"", without_formulas(&text).replace('"', "\"\""))
    };
    let time = jiff::Timestamp::from_millisecond(record.timestamp);
    let time = time.map_or_else(|_| record.timestamp.to_string(), |it| it.to_string());
    let [key, value, headers] = [exported(&record.key), exported(&record.value), headers(&record)].map(cell);
    format!(
        "{},{},{time},{key},{value},{headers}\r\n",
        record.partition, record.offset
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn no_cell_begins_a_formula_however_a_line_is_divided() {
        let written = super::without_formulas(" =1;\"@2\t-3\r\n+a,-1.5;a=b");
        assert_eq!(written, "' =1;'\"@2\t-3\r\n'+a,-1.5;a=b");
    }
}
