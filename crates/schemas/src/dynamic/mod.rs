//! Converts records of any schema to and from JSON, for tools that discover schemas at run time. This module
//! does not contact a registry.
//!
//! Schemas and records may be untrusted: depth, size and work are limited, and exceeding a limit is an error.
//! Bytes are rendered as base64 (except in Avro's JSON encoding), and non-finite numbers as `"NaN"`,
//! `"Infinity"` and `"-Infinity"`.

mod avro;
mod json;
mod pattern;
mod protobuf;
mod row;

use serde_json::Value;

pub use json::json_weight;
pub use protobuf::{ProtoFile, guess_protobuf, proto_tokens};

use crate::error::RegistryError;
use crate::protocol::SchemaType;

/// How deep a value may nest.
const DEPTH_MAX: usize = 100;
/// The texts of a schema and of its imports, and how many of those there may be.
const TEXT_BYTES_MAX: usize = 4 << 20;
const IMPORTS_MAX: usize = 500;
/// What a full name may be long: it is made anew for all that it encloses.
const NAME_BYTES_MAX: usize = 512;
/// About what JSON takes in memory for a value, for a member of an object, and for an object that has any.
const VALUE_BYTES: usize = 32;
const MEMBER_BYTES: usize = 128;
const OBJECT_BYTES: usize = 640;

/// A schema with all its references resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resolved {
    /// The schema type.
    pub schema_type: SchemaType,
    /// The schema text.
    pub text: String,
    /// The name and text of each referenced schema, dependencies first.
    pub imports: Vec<(String, String)>,
}

/// How records are rendered as JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// Human-readable: unions are unwrapped, and decimals, dates and times are formatted.
    #[default]
    Plain,
    /// Avro's JSON encoding: a union value is an object keyed by its branch name.
    AvroJson,
    /// Like `Plain`, but Protobuf's 64-bit integers are JSON numbers instead of strings.
    Numbers,
}

impl Resolved {
    fn texts(&self) -> impl Iterator<Item = &String> {
        self.imports.iter().map(|(_, text)| text).chain([&self.text])
    }

    fn check_size(&self) -> Result<(), String> {
        let imported: usize = self
            .imports
            .iter()
            .map(|(name, text)| name.len() + text.len())
            .sum();
        if self.imports.len() > IMPORTS_MAX || self.text.len() + imported > TEXT_BYTES_MAX {
            return Err(format!(
                "the schema exceeds the limit of {IMPORTS_MAX} references, or of 4 MiB including them"
            ));
        }
        Ok(())
    }
}

/// A parsed schema that encodes and decodes records.
pub struct Codec(Language, usize);

enum Language {
    Avro(avro::Types),
    Json(Box<json::Rules>),
    Protobuf(prost_reflect::FileDescriptor),
}

impl std::fmt::Debug for Codec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Codec").field(&self.schema_type()).finish()
    }
}

impl Codec {
    /// Parses a schema. Fails if it is invalid.
    pub fn new(resolved: &Resolved) -> Result<Codec, RegistryError> {
        let codec = resolved.check_size().and_then(|()| {
            let trees = || {
                resolved
                    .texts()
                    .map(|it| json_weight(it.as_bytes()))
                    .sum::<usize>()
            };
            Ok(match resolved.schema_type {
                SchemaType::Avro => {
                    let types = avro::Types::new(resolved)?;
                    let weight = trees() + types.weight;
                    Codec(Language::Avro(types), weight)
                }
                SchemaType::Json => {
                    let rules = json::Rules::new(resolved)?;
                    let weight = 4 * trees() + rules.weight();
                    Codec(Language::Json(Box::new(rules)), weight)
                }
                SchemaType::Protobuf => {
                    let file = ProtoFile::stored(resolved)?;
                    Codec(Language::Protobuf(file.linked), file.weight)
                }
            })
        });
        codec.map_err(briefly)
    }

    /// Estimates the codec's peak memory use in bytes, which the length of the schema text does not predict.
    pub fn weight(&self) -> usize {
        self.1
    }

    /// Returns the schema type.
    pub fn schema_type(&self) -> SchemaType {
        match self.0 {
            Language::Avro(_) => SchemaType::Avro,
            Language::Json(_) => SchemaType::Json,
            Language::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// Whether the schema is a top-level Avro union.
    pub fn is_union(&self) -> bool {
        matches!(&self.0, Language::Avro(types) if types.is_union())
    }

    /// Fills absent properties with their JSON Schema defaults (up to draft 7). Returns `None` if there are
    /// none, or if they would expand to more than 64 MiB. The result is not validated.
    pub fn with_defaults(&self, value: &Value) -> Option<Value> {
        match &self.0 {
            Language::Json(rules) if is_within(value, DEPTH_MAX) => rules.with_defaults(value),
            _ => None,
        }
    }

    /// Decodes the payload that follows the schema id in a key or value to JSON.
    pub fn decode(&self, after_the_id: &[u8], style: Style) -> Result<Value, RegistryError> {
        if matches!(self.0, Language::Json(_)) {
            return read_json(after_the_id);
        }
        serde_json::from_str(&self.decode_to_text(after_the_id, style)?)
            .map_err(|error| briefly(format!("cannot convert to JSON: {error}")))
    }

    /// Like [`Codec::decode`], but faster, and returns one line of JSON with the fields in their original order.
    pub fn decode_to_text(&self, after_the_id: &[u8], style: Style) -> Result<String, RegistryError> {
        let json = match &self.0 {
            Language::Avro(types) => avro::decode(types, after_the_id, style),
            // In valid JSON these can only be white space.
            Language::Json(_) => json::decode(after_the_id).map(|_| {
                after_the_id
                    .iter()
                    .copied()
                    .filter(|it| !b"\r\n\t".contains(it))
                    .collect()
            }),
            Language::Protobuf(file) => protobuf::decode(file, after_the_id, style),
        };
        String::from_utf8(json.map_err(briefly)?).map_err(|error| briefly(error.to_string()))
    }

    /// Converts an object of strings, such as a CSV row, to the types of the fields with the same names. An empty string is
    /// null where the field allows that. `message` is as for [`Codec::encode`].
    pub fn typed_row(&self, row: &[u8], message: Option<&str>) -> Result<String, RegistryError> {
        let Value::Object(cells) = read_json(row)? else {
            return Err(briefly("a row must be an object".to_owned()));
        };
        let mut members = Vec::new();
        for (name, cell) in cells {
            let column = match &self.0 {
                Language::Avro(types) => types.column(&name),
                Language::Json(rules) => rules.column(&name),
                Language::Protobuf(file) => protobuf::column(file, message, &name),
            };
            let json = match (column, cell.as_str()) {
                (Some(column), Some(text)) => column
                    .json(text)
                    .map_err(|error| briefly(format!("column `{name}`: {error}")))?,
                _ => Some(cell.to_string()),
            };
            members.extend(json.map(|json| format!("{}:{json}", Value::from(name))));
        }
        Ok(format!("{{{}}}", members.join(",")))
    }

    /// Like [`Codec::encode`] in the plain style, from JSON text. It rounds no Avro decimal, and no number under a JSON Schema.
    pub fn encode_text(&self, id: i32, json: &[u8], message: Option<&str>) -> Result<Vec<u8>, RegistryError> {
        let mut value = read_json(json)?;
        if let Language::Avro(_) = self.0
            && let Some(exact) = str::from_utf8(json).ok().and_then(avro::numbers::wrapped)
        {
            value = read_json(exact.as_bytes())?;
        }
        let encoded = self.encode(id, &value, Style::Plain, message)?;
        Ok(match self.0 {
            Language::Json(_) => [&[0][..], &id.to_be_bytes(), &json::without_white_space(json)].concat(),
            _ => encoded,
        })
    }

    /// Like [`Codec::encode_text`] for a message name from an export. The schema may have moved to another package since.
    pub fn encode_exported(
        &self,
        id: i32,
        json: &[u8],
        message: Option<&str>,
    ) -> Result<Vec<u8>, RegistryError> {
        self.encode_text(id, json, message).or_else(|error| {
            let short = message.and_then(|it| it.rsplit_once('.'));
            short
                .and_then(|(_, name)| self.encode_text(id, json, Some(name)).ok())
                .ok_or(error)
        })
    }

    /// Returns the fully qualified message name of a Protobuf payload, which [`Codec::encode`] needs to
    /// re-encode it.
    pub fn message_name(&self, mut after_the_id: &[u8]) -> Option<String> {
        let Language::Protobuf(file) = &self.0 else {
            return None;
        };
        Some(
            protobuf::message_at(file, &mut after_the_id)
                .ok()?
                .full_name()
                .to_owned(),
        )
    }

    /// Encodes a key or value, prefixed with `id`. `message` selects a message of a Protobuf file; the
    /// default is the first.
    pub fn encode(
        &self,
        id: i32,
        value: &Value,
        style: Style,
        message: Option<&str>,
    ) -> Result<Vec<u8>, RegistryError> {
        if !is_within(value, DEPTH_MAX) {
            return Err(briefly(too_deep()));
        }
        let mut out = vec![0];
        out.extend(id.to_be_bytes());
        match &self.0 {
            Language::Avro(types) => avro::encode(types, value, style, &mut out),
            Language::Json(rules) => rules.encode(value, &mut out),
            Language::Protobuf(file) => protobuf::encode(file, value, message, &mut out),
        }
        .map_err(briefly)?;
        Ok(out)
    }
}

/// Parses JSON. Fails if the tree would need more than 64 MiB; it can be a hundred times the size of the
/// text.
pub fn read_json(bytes: &[u8]) -> Result<Value, RegistryError> {
    json::decode(bytes).map_err(briefly)
}

/// Splits a serialized key or value into its schema id and payload.
pub fn schema_id(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let ([0, id @ ..], rest) = bytes.split_first_chunk::<5>()? else {
        return None;
    };
    let id = i32::from_be_bytes(*id);
    (id >= 0).then_some((id, rest))
}

/// Errors quote names, which a schema or a value chooses.
fn briefly(mut error: String) -> RegistryError {
    error.truncate(error.floor_char_boundary(1000));
    RegistryError::Schema(error)
}

fn is_within(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(items) => depth > 0 && items.iter().all(|item| is_within(item, depth - 1)),
        Value::Object(members) => depth > 0 && members.values().all(|member| is_within(member, depth - 1)),
        _ => true,
    }
}

fn too_deep() -> String {
    format!("the data nests deeper than {DEPTH_MAX} levels")
}

fn take<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], String> {
    input
        .split_off(..count)
        .ok_or_else(|| "unexpected end of data".to_owned())
}

/// The bytes of memory that some work may still take; what takes time is counted as if it took memory.
struct Budget(usize);

impl Budget {
    const MOST: usize = 64 << 20;

    /// In proportion, so that many small records cannot each cost what a large one may.
    fn for_input(bytes: usize) -> Budget {
        Budget(
            bytes
                .saturating_mul(4096)
                .saturating_add(1 << 20)
                .min(Budget::MOST),
        )
    }

    fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.0 = self.0.saturating_sub(bytes);
        if self.is_spent() {
            return Err("the decoded data exceeds the limit for its input size, or 64 MiB".to_owned());
        }
        Ok(())
    }

    fn is_spent(&self) -> bool {
        self.0 == 0
    }
}
