//! What a registry is asked and what it answers. The calls here take the whole thread.

use std::fmt;
use std::time::Instant;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use crate::config::RegistryConfig;
use crate::error::RegistryError;
use crate::http::{Http, Request, escape, excerpt};
use crate::memory::Memory;

/// The format of a schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum SchemaType {
    /// Avro.
    #[default]
    Avro,
    /// Protocol Buffers: the text of a `.proto` file, or its descriptor in base64.
    Protobuf,
    /// JSON Schema.
    Json,
}

/// A reference from one schema to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// The name used by the referring schema: the full name of an Avro type, an import path, or the URL of a
    /// `$ref`.
    pub name: String,
    /// The subject of the referenced schema.
    pub subject: String,
    /// The version of the referenced schema.
    pub version: i32,
}

/// A schema as stored in a registry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    /// The schema type.
    #[serde(rename = "schemaType", default, deserialize_with = "or_default")]
    pub schema_type: SchemaType,
    /// The schema text.
    #[serde(rename = "schema")]
    pub text: String,
    /// The schemas that it references.
    #[serde(
        default,
        deserialize_with = "or_default",
        skip_serializing_if = "Vec::is_empty"
    )]
    pub references: Vec<Reference>,
}

fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

impl Schema {
    /// Creates a schema without references.
    pub fn new(schema_type: SchemaType, text: impl Into<String>) -> Schema {
        Schema {
            schema_type,
            text: text.into(),
            references: Vec::new(),
        }
    }
}

/// A version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    /// The subject.
    pub subject: String,
    /// The version, from 1.
    pub version: i32,
    /// The schema id that records carry, independent of the subject.
    pub id: i32,
    /// The schema.
    #[serde(flatten)]
    pub schema: Schema,
}

/// Selects a version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The latest version.
    Latest,
    /// A specific version number.
    Number(i32),
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Latest => f.write_str("latest"),
            Version::Number(number) => number.fmt(f),
        }
    }
}

/// The compatibility level that a new version must meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Compatibility {
    /// No compatibility check.
    None,
    /// The new schema can read data written with the latest version.
    Backward,
    /// The new schema can read data written with all earlier versions.
    BackwardTransitive,
    /// The latest version can read data written with the new schema.
    Forward,
    /// All earlier versions can read data written with the new schema.
    ForwardTransitive,
    /// Backward and forward compatible with the latest version.
    Full,
    /// Backward and forward compatible with all earlier versions.
    FullTransitive,
}

/// The result of a compatibility check.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Verdict {
    /// Whether the schema is compatible.
    pub is_compatible: bool,
    /// The incompatibilities, if the registry reports them.
    #[serde(default, deserialize_with = "or_default")]
    pub messages: Vec<String>,
}

/// Soft or permanent deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletion {
    /// A soft delete: the schema id remains, so existing records can still be read.
    Soft,
    /// A hard delete, which requires a prior soft delete.
    Permanent,
}

pub(crate) enum Backend {
    Http(Http),
    Memory(Memory),
}

/// One piece of work with a registry, of any number of requests.
pub(crate) struct Call<'a> {
    pub(crate) backend: &'a Backend,
    pub(crate) config: &'a RegistryConfig,
    pub(crate) deadline: Instant,
}

pub(crate) fn subject_path(subject: &str) -> String {
    format!("/subjects/{}", escape(subject))
}

impl Call<'_> {
    pub(crate) fn ask<T: DeserializeOwned>(
        &self,
        method: &'static str,
        path: &str,
        body: Option<Value>,
    ) -> Result<T, RegistryError> {
        // Without its subject a path means another thing, such as the setting of the whole registry.
        let bare = path.split('?').next().unwrap_or_default();
        if bare.contains("//") || bare.ends_with('/') {
            return Err(RegistryError::Schema(
                "the subject name must not be empty".to_owned(),
            ));
        }
        let body = &body.map(|body| body.to_string()).unwrap_or_default();
        let request = Request { method, path, body };
        let answer = match self.backend {
            Backend::Http(http) => http.ask(&request, self.config, self.deadline)?,
            Backend::Memory(memory) => memory.ask(&request),
        };
        if (200..300).contains(&answer.status) {
            return serde_json::from_slice(&answer.body).map_err(|error| {
                let error = excerpt(error.to_string().as_bytes());
                RegistryError::Unavailable(format!("invalid response to {method} {path}: {error}"))
            });
        }
        let said: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let message = excerpt(said["message"].as_str().map_or(&answer.body, str::as_bytes));
        Err(RegistryError::Refused {
            status: answer.status,
            code: said["error_code"].as_i64().unwrap_or(answer.status.into()),
            message: format!("{method} {path}: {message}"),
        })
    }

    /// A value of an answer that is an object.
    pub(crate) fn field<T: DeserializeOwned>(answer: &Value, name: &str) -> Result<T, RegistryError> {
        T::deserialize(&answer[name])
            .map_err(|_| RegistryError::Unavailable(format!("the response is missing `{name}`")))
    }

    pub(crate) fn register(&self, subject: &str, schema: &Schema) -> Result<i32, RegistryError> {
        let path = format!(
            "{}/versions?normalize={}",
            subject_path(subject),
            self.config.normalize_schemas
        );
        Call::field(&self.ask("POST", &path, Some(json!(schema)))?, "id")
    }

    pub(crate) fn lookup(&self, subject: &str, schema: &Schema) -> Result<Registered, RegistryError> {
        let path = format!(
            "{}?normalize={}",
            subject_path(subject),
            self.config.normalize_schemas
        );
        self.ask("POST", &path, Some(json!(schema)))
    }
}
