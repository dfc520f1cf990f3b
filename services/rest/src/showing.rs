//! From the bytes of records to JSON.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use base64::Engine;
use client::ConsumerRecord;
use registry::Registry;
use schemas::dynamic::{Codec, Style, schema_id};
use serde_json::Value;
use serde_json::value::RawValue;
use web::User;

use crate::failure::Failure;
use crate::format::{BASE64, Format, compact};

/// Schemas that are looked up in one go; the records that need more wait for the next.
const SCHEMAS_MAX: usize = 32;
/// No more records are written once there is so much.
const SHOWN_BYTES_MAX: usize = 8 << 20;

/// The schemas that some records name, or why they cannot be had.
#[derive(Default)]
pub(crate) struct Schemas(BTreeMap<i32, Result<Arc<Codec>, String>>);

impl Schemas {
    /// A key or a value as one line of JSON.
    pub(crate) fn show(&self, bytes: Option<&[u8]>, format: Format, style: Style) -> Result<String, String> {
        let Some(bytes) = bytes else {
            return Ok("null".to_owned());
        };
        let value = match format {
            Format::Binary => return Ok(format!("\"{}\"", BASE64.encode(bytes))),
            Format::Text => Value::from(str::from_utf8(bytes).map_err(|_| "invalid UTF-8")?),
            Format::Json => {
                let json = serde_json::from_slice::<&RawValue>(bytes);
                return Ok(compact(json.map_err(|it| format!("invalid JSON: {it}"))?.get()));
            }
            Format::Schema(language) => {
                let (codec, rest) = self.of(bytes)?;
                if codec.schema_type() != language {
                    return Err(format!(
                        "the format is {}",
                        Format::Schema(codec.schema_type()).name()
                    ));
                }
                match codec.decode(rest, style).map_err(|it| it.to_string())? {
                    // Confluent's proxy names the branch of every union but one at the top level.
                    Value::Object(branch) if style == Style::AvroJson && codec.is_union() => {
                        branch.into_values().next().unwrap_or_default()
                    }
                    value => value,
                }
            }
        };
        Ok(value.to_string())
    }

    /// The same in the first format that fits.
    pub(crate) fn recognise(&self, bytes: Option<&[u8]>) -> (Format, String) {
        let known = bytes.and_then(|it| self.of(it).ok());
        let by_schema = known.map(|(codec, _)| Format::Schema(codec.schema_type()));
        let is_text = |it: &[u8]| it.iter().all(|byte| *byte >= b' ' || byte.is_ascii_whitespace());
        let as_text = bytes.is_some_and(is_text).then_some(Format::Text);
        let mut formats = [by_schema, Some(Format::Json), as_text, Some(Format::Binary)]
            .into_iter()
            .flatten();
        let shown = formats.find_map(|it| Some((it, self.show(bytes, it, Style::Plain).ok()?)));
        shown.unwrap_or((Format::Binary, "null".to_owned()))
    }

    fn of<'a>(&self, bytes: &'a [u8]) -> Result<(&Codec, &'a [u8]), String> {
        let (id, rest) = schema_id(bytes).ok_or("missing magic byte and schema id")?;
        match self.0.get(&id) {
            Some(codec) => Ok((codec.as_ref().map_err(String::clone)?, rest)),
            None => Err(format!("schema {id} not found")),
        }
    }
}

/// Writes a record, or says why it cannot.
pub(crate) type Writer = Box<dyn FnMut(&Schemas, &ConsumerRecord) -> Result<String, Failure> + Send>;

/// Writes the first of some records, as many as are within bounds and can be written: at least one, or it fails.
/// Without a format, schemas are looked up wherever a record seems to name one.
pub(crate) async fn show(
    registry: &Registry,
    user: &User,
    mut records: Vec<ConsumerRecord>,
    format: Option<Format>,
    mut writer: Writer,
) -> Result<Vec<String>, Failure> {
    let mut schemas = Schemas::default();
    if matches!(format, None | Some(Format::Schema(_))) {
        let mut count = 0;
        while let Some(record) = records.get(count).filter(|_| schemas.0.len() < SCHEMAS_MAX) {
            for part in [&record.key, &record.value] {
                let id = part.as_deref().and_then(schema_id).map(|(id, _)| id);
                if let Some(id) = id.filter(|id| *id > 0 && !schemas.0.contains_key(id)) {
                    let codec = registry.codec(user, id).await;
                    schemas.0.insert(id, codec.map_err(|it| it.message));
                }
            }
            count += 1;
        }
        records.truncate(count);
    }
    let recurses = !schemas.0.is_empty();
    let mut write = move || {
        let (mut shown, mut size, began) = (Vec::new(), 0, Instant::now());
        for record in &records {
            match writer(&schemas, record) {
                Ok(text) => {
                    size += text.len();
                    shown.push(text);
                }
                Err(failure) if shown.is_empty() => return Err(failure),
                Err(_) => break,
            }
            if size >= SHOWN_BYTES_MAX || recurses && began.elapsed() > 10 * crate::TURN {
                break;
            }
        }
        Ok(shown)
    };
    if recurses {
        web::aside(write).await?
    } else {
        write()
    }
}
