//! Records of any schema as JSON, for tools that meet their schemas while they run. Nothing here asks a registry.
//!
//! Schemas and records may be hostile: depth, size and work are bounded, and what goes beyond is an error. Bytes are shown
//! in base64 (but by Avro's own encoding), and numbers that JSON lacks as `"NaN"`, `"Infinity"` and `"-Infinity"`.

mod avro;
mod json;
mod pattern;
mod protobuf;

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

/// A schema with all that it needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Resolved {
    /// Its language.
    pub schema_type: SchemaType,
    /// Its text.
    pub text: String,
    /// The name and the text of each schema that it needs, each after those that this one needs.
    pub imports: Vec<(String, String)>,
}

/// How records look as JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// For people: unions are bare, and decimals, dates and times can be read.
    #[default]
    Plain,
    /// Avro's own encoding: a union is an object with the name of its branch.
    AvroJson,
    /// For reckoning: as `Plain`, but Protobuf's 64-bit numbers are numbers, which its own JSON puts in quotes.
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
                "the schema has more than {IMPORTS_MAX} references, or with them more than 4 MiB"
            ));
        }
        Ok(())
    }
}

/// A schema that is ready to read and write records.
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
    /// Parses a schema, or says what is wrong with it.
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

    /// About the most memory that it takes, also once it has been used: its text says little about that.
    pub fn weight(&self) -> usize {
        self.1
    }

    /// The language of its schema.
    pub fn schema_type(&self) -> SchemaType {
        match self.0 {
            Language::Avro(_) => SchemaType::Avro,
            Language::Json(_) => SchemaType::Json,
            Language::Protobuf(_) => SchemaType::Protobuf,
        }
    }

    /// Whether its schema is an Avro union at the top level.
    pub fn is_union(&self) -> bool {
        matches!(&self.0, Language::Avro(types) if types.is_union())
    }

    /// The value with the defaults that a JSON Schema up to draft 7 gives for its absent properties; `None` where there
    /// are none, or where they would unfold to more than 64 MiB. The result is not validated.
    pub fn with_defaults(&self, value: &Value) -> Option<Value> {
        match &self.0 {
            Language::Json(rules) if is_within(value, DEPTH_MAX) => rules.with_defaults(value),
            _ => None,
        }
    }

    /// What follows the id of the schema in a key or a value, as JSON.
    pub fn decode(&self, after_the_id: &[u8], style: Style) -> Result<Value, RegistryError> {
        match &self.0 {
            Language::Avro(types) => avro::decode(types, after_the_id, style),
            Language::Json(_) => json::decode(after_the_id),
            Language::Protobuf(file) => protobuf::decode(file, after_the_id, style),
        }
        .map_err(briefly)
    }

    /// The full name of the message that a Protobuf key or value is: what [`Codec::encode`] needs to write it again.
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

    /// A key or a value, with `id` before it. `message` names one of a Protobuf file; the first, if none is given.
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

/// JSON as a tree, unless that would take more than 64 MiB: it can take a hundred times its text.
pub fn read_json(bytes: &[u8]) -> Result<Value, RegistryError> {
    json::decode(bytes).map_err(briefly)
}

/// The id of the schema that a key or a value names, and what follows it.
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
    format!("it nests deeper than {DEPTH_MAX}")
}

fn take<'a>(input: &mut &'a [u8], count: usize) -> Result<&'a [u8], String> {
    input
        .split_off(..count)
        .ok_or_else(|| "it ends too early for its schema".to_owned())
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
            return Err("it unfolds to more than is allowed for its size, or than 64 MiB".to_owned());
        }
        Ok(())
    }

    fn is_spent(&self) -> bool {
        self.0 == 0
    }
}
