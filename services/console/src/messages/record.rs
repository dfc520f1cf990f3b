//! A record as people see it: its formats recognised, its masks applied. Pure; needs the stack of [`web::aside`].

use std::collections::HashMap;
use std::sync::Arc;

use client::{Bytes, ConsumerRecord};
use schemas::SchemaType;
use schemas::dynamic::{Codec, Style, guess_protobuf, schema_id};
use serde_json::Value;

use super::masks::{Masking, Masks, STARS};
use super::origin;
use super::types::{Format, Row};

/// What is larger is not taken apart, and shown in part: fields take up to thirty times the room of their bytes.
const PARSED_BYTES: usize = 4 << 20;
/// Headers beyond these are not shown, and such a record is not copied.
pub(super) const HEADERS: usize = 1000;
/// Characters of a key or value in a list.
const PREVIEW: usize = 240;

/// A record, decoded and masked.
#[derive(Clone, Debug)]
pub struct Record {
    /// The partition.
    pub partition: i32,
    /// The place in it.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: i64,
    /// The key.
    pub key: Option<Part>,
    /// The value.
    pub value: Option<Part>,
    /// The headers, in order; the first thousand.
    pub headers: Vec<Header>,
}

/// A header of a [`Record`].
#[derive(Clone, Debug)]
pub struct Header {
    /// The name.
    pub name: String,
    /// The value, as text or else as hex digits.
    pub value: Option<Part>,
}

/// A key or value that is not null.
#[derive(Clone, Debug, Default)]
pub struct Part {
    /// What it was read as.
    pub format: Format,
    /// As it is shown: JSON, the text itself, or hex digits.
    pub text: String,
    /// Its fields, in formats that have some.
    pub fields: Option<Value>,
    /// As it was written; `None` if anything in it is masked.
    pub bytes: Option<Bytes>,
    /// The id of its schema in the registry.
    pub schema_id: Option<i32>,
    /// That schema, unless anything is masked.
    pub codec: Option<Arc<Codec>>,
    /// Whether `text` is the beginning only, because it is too large.
    pub is_cut: bool,
    /// Why it is not shown as what it seems to be, or was asked for as.
    pub problem: Option<String>,
}

impl Part {
    /// Its bytes; of what is masked those of the text, since a length tells something too.
    pub fn size(&self) -> usize {
        self.bytes.as_ref().map_or(self.text.len(), Bytes::len)
    }

    /// Whether anything in it is masked.
    pub fn is_masked(&self) -> bool {
        self.bytes.is_none()
    }

    fn stars(problem: Option<&str>) -> Part {
        Part {
            format: Format::Text,
            text: STARS.to_owned(),
            problem: problem.map(str::to_owned),
            ..Part::default()
        }
    }

    fn of_fields(format: Format, fields: Value) -> Part {
        Part {
            format,
            text: fields.to_string(),
            fields: Some(fields),
            ..Part::default()
        }
    }

    fn of_text(format: Format, text: String) -> Part {
        Part {
            format,
            text,
            ..Part::default()
        }
    }
}

impl Record {
    /// About the bytes of all its texts.
    pub(super) fn text_size(&self) -> usize {
        let parts = [&self.key, &self.value].into_iter().flatten();
        parts.map(|it| it.text.len()).sum::<usize>() + self.header_size()
    }

    /// Its bytes, but for those that are masked: see [`Part::size`].
    pub(super) fn size(&self) -> usize {
        let names = self.headers.iter().map(|it| it.name.len());
        self.parts().map(Part::size).chain(names).sum()
    }

    pub(super) fn is_masked(&self) -> bool {
        self.parts().any(Part::is_masked)
    }

    fn parts(&self) -> impl Iterator<Item = &Part> {
        let of_headers = self.headers.iter().map(|it| &it.value);
        [&self.key, &self.value].into_iter().chain(of_headers).flatten()
    }

    pub(super) fn header_size(&self) -> usize {
        let size = |it: &Header| 32 + it.name.len() + it.value.as_ref().map_or(0, |it| it.text.len());
        self.headers.iter().map(size).sum()
    }

    pub(super) fn row(&self, columns: &[String]) -> Row {
        let preview = |part: &Part| beginning(&part.text);
        Row {
            partition: self.partition,
            offset: self.offset,
            timestamp: self.timestamp,
            key: self.key.as_ref().map(preview),
            value: self.value.as_ref().map(preview),
            format: self.value.as_ref().map(|it| it.format),
            size: self.value.as_ref().map_or(0, Part::size),
            headers: self.headers.len(),
            columns: columns.iter().map(|it| self.field(it)).collect(),
        }
    }

    /// The beginning of a field of the key or value, or of the last header of a name.
    fn field(&self, path: &str) -> Option<String> {
        let (part, path) = match path.split_once('.')? {
            ("key", path) => (&self.key, path),
            ("value", path) => (&self.value, path),
            (_, name) => {
                let header = self.headers.iter().rfind(|it| it.name == name)?;
                return Some(beginning(&header.value.as_ref()?.text));
            }
        };
        let fields = part.as_ref()?.fields.as_ref()?;
        let found = path.split('.').try_fold(fields, |within, name| match within {
            Value::Array(items) => items.get(name.parse::<usize>().ok()?),
            _ => within.get(name),
        })?;
        Some(
            found
                .as_str()
                .map_or_else(|| beginning(&found.to_string()), beginning),
        )
    }
}

fn beginning(text: &str) -> String {
    match text.char_indices().nth(PREVIEW) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// All that turns bytes into a [`Record`].
#[derive(Clone, Debug, Default)]
pub struct Decoder {
    pub(super) masks: Arc<Masks>,
    pub(super) key_format: Format,
    pub(super) value_format: Format,
    pub(super) style: Style,
    /// By id: the codec, or why there is none.
    pub codecs: HashMap<i32, Result<Arc<Codec>, String>>,
}

impl Decoder {
    /// Decodes a record whose schemas are in `codecs`.
    pub fn decode(&self, raw: &ConsumerRecord) -> Record {
        let masking = origin::masking(&self.masks, &raw.partition.topic, raw.headers.borrowed());
        let part = |bytes: &Option<Bytes>, name, format| {
            Some(self.part(bytes.as_ref()?, format, &masking.then(name)))
        };
        let of_headers = masking.then("header");
        let headers = raw.headers.iter().take(HEADERS).map(|header| {
            let name = String::from_utf8_lossy(&header.key).into_owned();
            let value = header.value.map(|bytes| {
                if of_headers.hides_all() || of_headers.then(".").named(&name).hides_text(&bytes) {
                    return Part::stars(None);
                }
                let part = plain(&bytes);
                Part {
                    bytes: Some(bytes),
                    ..part
                }
            });
            Header { name, value }
        });
        Record {
            partition: raw.partition.partition,
            offset: raw.offset,
            timestamp: raw.timestamp,
            key: part(&raw.key, "key", self.key_format),
            value: part(&raw.value, "value", self.value_format),
            headers: headers.collect(),
        }
    }

    fn part(&self, bytes: &Bytes, format: Format, masking: &Masking<'_>) -> Part {
        if masking.hides_all() {
            return Part::stars(None);
        }
        if !masking.hides_any() {
            let part = self.unmasked(bytes, format);
            return Part {
                bytes: Some(bytes.clone()),
                ..part
            };
        }
        // No format is forced on what has masked fields, and numbers are no names that a mask could know.
        let mut part = self.unmasked(bytes, Format::Auto);
        let is_named =
            |it: &Value| it.is_object() || it.as_array().is_some_and(|it| it.iter().all(Value::is_object));
        let Some(mut fields) = part
            .fields
            .take()
            .filter(|it| is_named(it) && part.format != Format::RawProtobuf)
        else {
            return Part::stars(Some(
                "fully masked: field masks apply, but the data cannot be decoded into fields",
            ));
        };
        // Bytes may hold more than the fields tell: a name that comes twice, or one that the schema lacks.
        masking.apply(&mut fields);
        Part {
            schema_id: part.schema_id,
            ..Part::of_fields(part.format, fields)
        }
    }

    pub(super) fn unmasked(&self, bytes: &[u8], format: Format) -> Part {
        if bytes.len() > PARSED_BYTES {
            let head = &bytes[..PARSED_BYTES / 16];
            let text = head
                .utf8_chunks()
                .next()
                .map(|it| it.valid())
                .filter(|it| it.len() + 4 > head.len());
            return Part {
                is_cut: true,
                problem: Some("too large to decode; download it instead".to_owned()),
                ..plain(text.map_or(head, str::as_bytes))
            };
        }
        let read = match format {
            Format::Auto => return self.recognised(bytes),
            Format::Avro | Format::Protobuf | Format::JsonSchema => self.framed(bytes),
            Format::Json => json(bytes),
            Format::Text => Ok(Part::of_text(format, String::from_utf8_lossy(bytes).into_owned())),
            Format::Hex => Ok(Part::of_text(format, hex(bytes))),
            Format::RawProtobuf => {
                let fields = guess_protobuf(bytes).ok_or_else(|| "invalid Protobuf".to_owned());
                fields.map(|it| Part::of_fields(format, it))
            }
            Format::Integer => match bytes {
                [first, rest @ ..] if matches!(bytes.len(), 1 | 2 | 4 | 8) => {
                    let number = rest
                        .iter()
                        .fold(i64::from(*first as i8), |sum, it| sum << 8 | i64::from(*it));
                    Ok(Part::of_fields(format, number.into()))
                }
                _ => Err("invalid integer: expected 1, 2, 4 or 8 bytes".to_owned()),
            },
        };
        read.unwrap_or_else(|problem| Part {
            problem: Some(problem),
            ..plain(bytes)
        })
    }

    fn recognised(&self, bytes: &[u8]) -> Part {
        if let Some((id, _)) = schema_id(bytes) {
            // Small numbers of eight bytes begin like a frame.
            return self.framed(bytes).unwrap_or_else(|problem| Part {
                problem: (id > 0).then_some(problem),
                ..plain(bytes)
            });
        }
        if matches!(bytes.trim_ascii_start(), [b'{' | b'[', ..])
            && let Ok(part) = json(bytes)
        {
            return part;
        }
        let part = plain(bytes);
        let fields = (part.format == Format::Hex)
            .then(|| guess_protobuf(bytes))
            .flatten();
        fields.map_or(part, |it| Part::of_fields(Format::RawProtobuf, it))
    }

    fn framed(&self, bytes: &[u8]) -> Result<Part, String> {
        let (id, rest) = schema_id(bytes).ok_or("missing magic byte and schema id")?;
        let codec = self
            .codecs
            .get(&id)
            .ok_or("schema not fetched: too many distinct schema ids")?
            .as_ref()?;
        let text = codec.decode_to_text(rest, self.style);
        let text = text.map_err(|error| format!("cannot decode with schema {id}: {error}"))?;
        let fields = serde_json::from_str(&text)
            .map_err(|error| format!("cannot decode with schema {id}: {error}"))?;
        let format = match codec.schema_type() {
            SchemaType::Avro => Format::Avro,
            SchemaType::Protobuf => Format::Protobuf,
            SchemaType::Json => Format::JsonSchema,
        };
        Ok(Part {
            schema_id: Some(id),
            codec: Some(codec.clone()),
            fields: Some(fields),
            ..Part::of_text(format, text)
        })
    }
}

/// The text stays as it was written, with the order of its fields and all its digits.
fn json(bytes: &[u8]) -> Result<Part, String> {
    Ok(Part {
        fields: Some(crate::bounds::parsed(bytes)?),
        ..Part::of_text(Format::Json, String::from_utf8_lossy(bytes).into_owned())
    })
}

/// Text, or else hex digits.
fn plain(bytes: &[u8]) -> Part {
    let is_written = |it: u8| it >= b' ' || matches!(it, b'\t' | b'\n' | b'\r');
    match str::from_utf8(bytes) {
        Ok(text) if text.bytes().all(is_written) => Part::of_text(Format::Text, text.to_owned()),
        _ => Part::of_text(Format::Hex, hex(bytes)),
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|it| [it >> 4, it & 15]);
    digits.filter_map(|it| char::from_digit(it.into(), 16)).collect()
}

/// About the bytes of memory that a value takes.
pub(super) fn weight(value: &Value) -> usize {
    match value {
        Value::String(text) => 16 + text.len(),
        Value::Array(items) => 16 + items.iter().map(weight).sum::<usize>(),
        Value::Object(fields) => {
            64 + fields
                .iter()
                .map(|(name, it)| 16 + name.len() + weight(it))
                .sum::<usize>()
        }
        _ => 16,
    }
}
