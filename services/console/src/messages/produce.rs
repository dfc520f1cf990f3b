//! Writes records that somebody typed or edited. All are encoded before the first is sent.

use std::collections::HashMap;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use client::{Client, ProducerRecord};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use web::{Costly, Refusal, User};

use super::draft::{Encoder, Original};
use super::export::{Fetched, fetch, written};
use super::http::Asked;
use super::reader::Source;
use super::types::{Account, Encoding, Origin, Production, Tally, Wanted, WritePlan};
use super::writer::{Writer, curl, printable, quoted, size, writable};

/// Of all records together: `same` makes much of little.
const BYTES: usize = 64 << 20;
const SCHEMAS: usize = 16;

/// `GET ../subjects`: those to choose from, the topic's own first.
pub(super) async fn subjects(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
) -> Json<Vec<String>> {
    let (_, listed) = source.registry.ask(&user, "GET", "/subjects", None).await;
    let mut names: Vec<String> = serde_json::from_value(listed).unwrap_or_default();
    names.sort_by_key(|it| !it.starts_with(&topic));
    names.truncate(5000);
    Json(names)
}

/// A command shows a single value up to this size as JSON too.
const DECODED_BYTES: usize = 16 << 10;

/// `POST ../produce/plan`
pub(super) async fn plan(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    headers: HeaderMap,
    Asked(production): Asked<Production>,
) -> Result<Json<WritePlan>, Refusal> {
    let _permit = user.permit(Costly::Scan)?;
    // What comes from an original may be masked, and must not be spelled out.
    let path = format!("/api/messages/{topic}/produce");
    let by_console = production
        .original
        .as_ref()
        .map(|_| curl(&headers, &user, &path, json!(production)));
    let first = production
        .records
        .first()
        .filter(|it| it.value.encoding == Encoding::Schema && production.records.len() == 1);
    let decoded = first
        .filter(|it| it.value.text.len() < DECODED_BYTES)
        // Parsing would round a longer number.
        .filter(|it| {
            it.value
                .text
                .split(|it: char| !it.is_ascii_digit() && it != '.')
                .all(|digits| digits.len() < 16)
        })
        .and_then(|it| serde_json::from_str(&it.value.text).ok());
    let (records, bytes) = prepare(&source, &user, &user.new_client(), &topic, production).await?;
    Ok(Json(WritePlan {
        bytes,
        command: by_console.unwrap_or_else(|| command(&user, &topic, &records, decoded.as_ref())),
        targets: vec![Tally {
            topic,
            records: records.len() as i64,
        }],
        ..WritePlan::default()
    }))
}

/// `POST ../produce`
pub(super) async fn apply(
    State(source): State<Source>,
    user: User,
    Path(topic): Path<String>,
    Asked(production): Asked<Production>,
) -> Result<Json<Account>, Refusal> {
    let (permit, client) = (user.permit(Costly::Scan)?, user.new_client());
    let (records, _) = prepare(&source, &user, &client, &topic, production).await?;
    let held = user.hold(records.iter().map(size).sum())?;
    // It goes to its end though the caller leaves.
    let writing = tokio::spawn(async move {
        let (_permit, mut writer) = ((permit, held), Writer::new(client));
        writer
            .write(
                records
                    .into_iter()
                    .zip(0..)
                    .map(|(record, index)| (None, index, record))
                    .collect(),
            )
            .await;
        writer.finish(&user, "records produced")
    });
    writing
        .await
        .map(Json)
        .map_err(|_| Refusal::internal("produce was interrupted; check which records were written"))
}

/// The records, and the size that may be told of them: that of what is masked would tell something.
async fn prepare(
    source: &Source,
    user: &User,
    client: &Client,
    topic: &str,
    mut production: Production,
) -> Result<(Vec<ProducerRecord>, usize), Refusal> {
    if production.records.is_empty() {
        return Err(Refusal::bad_request("no records to produce"));
    }
    let partitions = writable(client, topic).await?;
    let (mut latest, mut codecs) = (HashMap::new(), HashMap::new());
    let inputs = production
        .records
        .iter_mut()
        .flat_map(|it| [&mut it.key, &mut it.value]);
    for input in inputs
        .filter(|it| it.encoding == Encoding::Schema)
        .collect::<Vec<_>>()
    {
        if latest.len().max(codecs.len()) > SCHEMAS {
            return Err(Refusal::bad_request(format!(
                "the request exceeds the limit of {SCHEMAS} schemas"
            )));
        }
        let id = match input.schema_id.or(latest.get(&input.subject).copied()) {
            Some(id) => id,
            None => {
                let id = latest_id(source, user, &input.subject).await?;
                *latest.entry(input.subject.clone()).or_insert(id)
            }
        };
        input.schema_id = Some(id);
        if let std::collections::hash_map::Entry::Vacant(place) = codecs.entry(id) {
            place.insert(source.registry.codec(user, id).await?);
        }
    }
    let original = match &production.original {
        Some(Origin {
            topic,
            partition: Some(partition),
            offset: Some(offset),
        }) => Some(fetch(source, user, (topic, *partition, *offset), &Wanted::default()).await?),
        Some(_) => {
            return Err(Refusal::bad_request(
                "`original` requires a topic, a partition and an offset",
            ));
        }
        None => None,
    };
    let (topic, masks) = (topic.to_owned(), source.masks.clone());
    let encoded = web::aside(move || {
        let original = original.map(|Fetched { raw, decoder, .. }| Original {
            shown: decoder.decode(&raw),
            raw,
            decoder,
        });
        encode(
            &Encoder {
                topic,
                masks,
                codecs,
                original,
            },
            &production,
            partitions,
        )
    });
    encoded.await?.map_err(Refusal::bad_request)
}

fn encode(
    encoder: &Encoder,
    production: &Production,
    partitions: usize,
) -> Result<(Vec<ProducerRecord>, usize), String> {
    let (mut records, mut bytes) = (Vec::new(), 0);
    let original = encoder.original.as_ref().map_or(0, |it| it.shown.text_size());
    for (draft, number) in production.records.iter().zip(1..) {
        let named = |reason: String| match production.records.len() {
            1 => reason,
            _ => format!("record {number}: {reason}"),
        };
        if let Some(wanted) = draft
            .partition
            .filter(|it| !usize::try_from(*it).is_ok_and(|it| it < partitions))
        {
            return Err(named(format!(
                "partition {wanted} does not exist; the topic's partition count is {partitions}"
            )));
        }
        let record = encoder.encode(draft).map_err(named)?;
        bytes += size(&record).max(original);
        if bytes > BYTES {
            return Err(format!(
                "the records exceed the limit of {} MiB per request",
                BYTES >> 20
            ));
        }
        records.push(record);
    }
    let masked = encoder.original.as_ref().filter(|it| it.shown.is_masked());
    let told = records
        .iter()
        .map(|record| masked.map_or_else(|| size(record), |it| it.shown.size()));
    let told = told.sum();
    Ok((records, told))
}

async fn latest_id(source: &Source, user: &User, subject: &str) -> Result<i32, Refusal> {
    if subject.is_empty() {
        return Err(Refusal::bad_request("a subject is required"));
    }
    let escaped = utf8_percent_encode(subject, NON_ALPHANUMERIC);
    let path = format!("/subjects/{escaped}/versions/latest");
    let (status, found) = source.registry.ask(user, "GET", &path, None).await;
    let id = found["id"].as_i64().and_then(|it| i32::try_from(it).ok());
    id.ok_or_else(|| {
        Refusal::new(
            status,
            found["message"].as_str().unwrap_or("the subject has no schema"),
        )
    })
}

/// As in an export, `decoded` can be edited and then written with `--encode`.
fn command(user: &User, topic: &str, records: &[ProducerRecord], decoded: Option<&Value>) -> String {
    let line = |record: &ProducerRecord| {
        let header = |it: &client::RecordHeader| json!({"key": written(Some(&it.key)), "value": written(it.value.as_deref())});
        let mut line = json!({
            "key": written(record.key.as_deref()),
            "value": written(record.value.as_deref()),
            "value_json": decoded,
            "partition": record.partition,
            "headers": record.headers.iter().map(header).collect::<Value>(),
        });
        if let Some(fields) = line.as_object_mut() {
            fields.retain(|name, it| name == "value" || !(it.is_null() || *it == json!([])));
        }
        format!("{}\n", printable(&line))
    };
    let lines: String = records.iter().map(line).collect();
    format!(
        "gracchus produce --input json {} -- {} <<'END'\n{lines}END",
        views::bootstrap_option(user.client()),
        quoted(topic)
    )
}
