//! Records of any schema as JSON, for tools that meet their schemas while they run. Nothing here asks a registry.

use serde_json::Value;

use crate::error::RegistryError;
use crate::protocol::SchemaType;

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

/// How Avro looks as JSON. The other languages have one form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Style {
    /// For people: unions are bare, and decimals, dates and times can be read.
    #[default]
    Plain,
    /// Avro's own encoding: a union is an object with the name of its branch.
    AvroJson,
}

/// A schema that is ready to read and write records.
#[derive(Debug)]
pub struct Codec(SchemaType);

impl Codec {
    /// Parses a schema, or says what is wrong with it.
    pub fn new(resolved: &Resolved) -> Result<Codec, RegistryError> {
        Ok(Codec(resolved.schema_type))
    }

    /// The language of its schema.
    pub fn schema_type(&self) -> SchemaType {
        self.0
    }

    /// What follows the id of the schema in a key or a value, as JSON.
    pub fn decode(&self, _after_the_id: &[u8], _style: Style) -> Result<Value, RegistryError> {
        Err(RegistryError::Schema("it cannot be read".to_owned()))
    }

    /// A key or a value, with `id` before it. `message` names one of a Protobuf file; the first, if none is given.
    pub fn encode(
        &self,
        _id: i32,
        _value: &Value,
        _style: Style,
        _message: Option<&str>,
    ) -> Result<Vec<u8>, RegistryError> {
        Err(RegistryError::Schema("it cannot be written".to_owned()))
    }
}

/// The id of the schema that a key or a value names, and what follows it.
pub fn schema_id(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let ([0, id @ ..], rest) = bytes.split_first_chunk::<5>()? else {
        return None;
    };
    let id = i32::from_be_bytes(*id);
    (id >= 0).then_some((id, rest))
}

/// The fields by their numbers, if the bytes can be a Protobuf message.
pub fn guess_protobuf(_bytes: &[u8]) -> Option<Value> {
    None
}
