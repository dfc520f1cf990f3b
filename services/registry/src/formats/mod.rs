//! The languages of schemas: what is valid, which texts are the same, and who can read whom.
//!
//! Nothing here waits, or opens a file or a URL. Parsers recurse to a bounded depth, so call
//! them through `web::aside`.

mod avro;
mod document;
mod json;
mod protobuf;
#[cfg(test)]
mod tests;
mod walk;

use schemas::SchemaType;
use schemas::dynamic::Resolved;

/// A schema that is valid in its language.
pub struct Parsed(Language);

enum Language {
    Avro(avro::Schema),
    Json(json::Schema),
    Protobuf(Box<protobuf::Schema>),
}

/// How closely a schema is looked at.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scrutiny {
    New,
    Stored,
}

/// Whether a request's schema is normalized before it is searched for and stored.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Normalize {
    No,
    Yes,
}

impl Parsed {
    /// Reads a schema that somebody wants to register.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn new(resolved: &Resolved) -> Result<Self, String> {
        Self::read(resolved, Scrutiny::New)
    }

    /// Reads a schema that is registered already, or imported. Older registries let pass what
    /// [`Parsed::new`] refuses, such as a default of the wrong type, and their subjects must go on.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn stored(resolved: &Resolved) -> Result<Self, String> {
        Self::read(resolved, Scrutiny::Stored)
    }

    fn read(resolved: &Resolved, scrutiny: Scrutiny) -> Result<Self, String> {
        Ok(Self(match resolved.schema_type {
            SchemaType::Avro => Language::Avro(avro::Schema::new(resolved, scrutiny)?),
            SchemaType::Json => Language::Json(json::Schema::new(resolved, scrutiny)?),
            SchemaType::Protobuf => Language::Protobuf(Box::new(protobuf::Schema::new(resolved, scrutiny)?)),
        }))
    }

    /// The text that is stored and compared: white space does not count.
    pub fn canonical(&self) -> String {
        match &self.0 {
            Language::Avro(schema) => schema.canonical(),
            Language::Json(schema) => schema.canonical(),
            Language::Protobuf(schema) => schema.canonical(),
        }
    }

    /// The text in which an order that means nothing does not count either.
    pub fn normalized(&self) -> String {
        match &self.0 {
            Language::Avro(schema) => schema.normalized(),
            Language::Json(schema) => schema.normalized(),
            Language::Protobuf(schema) => schema.normalized(),
        }
    }

    /// The text in a format that a client names: `resolved` for Avro, `serialized` for Protobuf.
    /// Any other gives the canonical text.
    pub fn formatted(&self, format: &str) -> String {
        match &self.0 {
            Language::Avro(schema) if format.eq_ignore_ascii_case("resolved") => schema.resolved(),
            Language::Protobuf(schema) => schema.formatted(format),
            _ => self.canonical(),
        }
    }

    /// What this schema may have been stored as, by Confluent's registry or by any version of this one; the closest first.
    pub(crate) fn wanted_keys(&self, normalize: Normalize) -> Vec<String> {
        match (&self.0, normalize) {
            (Language::Avro(schema), _) => schema.wanted_keys(normalize),
            (Language::Protobuf(schema), _) => schema.wanted_keys(normalize),
            (Language::Json(schema), Normalize::No) => vec![schema.canonical()],
            (Language::Json(schema), Normalize::Yes) => vec![schema.normalized()],
        }
    }

    /// A stored schema is this one if any of these is among the [`Parsed::wanted_keys`].
    pub(crate) fn keys_of(&self, stored: &Self, normalize: Normalize) -> Vec<String> {
        match (&self.0, &stored.0) {
            (Language::Protobuf(schema), Language::Protobuf(stored)) => schema.keys_of(stored, normalize),
            _ => stored.wanted_keys(Normalize::No),
        }
    }

    /// Why data of `writer` cannot be read with this schema; nothing if it can.
    pub fn cannot_read(&self, writer: &Self) -> Vec<String> {
        match (&self.0, &writer.0) {
            (Language::Avro(reader), Language::Avro(writer)) => reader.cannot_read(writer),
            (Language::Json(reader), Language::Json(writer)) => reader.cannot_read(writer),
            (Language::Protobuf(reader), Language::Protobuf(writer)) => reader.cannot_read(writer),
            _ => vec!["Incompatible because of different schema type".to_owned()],
        }
    }
}
