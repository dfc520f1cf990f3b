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

/// The language of a schema.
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

/// A schema that another one uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// What the other calls it: the full name of an Avro type, the path of an import, the URL of a `$ref`.
    pub name: String,
    /// Its subject.
    pub subject: String,
    /// Its version there.
    pub version: i32,
}

/// A schema as a registry keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    /// Its language.
    #[serde(rename = "schemaType", default, deserialize_with = "or_default")]
    pub schema_type: SchemaType,
    /// Its text.
    #[serde(rename = "schema")]
    pub text: String,
    /// The schemas that it uses.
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
    /// One without references.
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
    /// What records call the schema, whatever its subject.
    pub id: i32,
    /// The schema.
    #[serde(flatten)]
    pub schema: Schema,
}

/// Which version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The newest.
    Latest,
    /// That of a number.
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

/// What a registry demands of a new version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Compatibility {
    /// Nothing.
    None,
    /// It reads what the last one wrote.
    Backward,
    /// It reads what all earlier ones wrote.
    BackwardTransitive,
    /// The last one reads what it writes.
    Forward,
    /// All earlier ones read what it writes.
    ForwardTransitive,
    /// Both ways, with the last one.
    Full,
    /// Both ways, with all earlier ones.
    FullTransitive,
}

/// Whether a schema could be the next version.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Verdict {
    /// Whether it could.
    pub is_compatible: bool,
    /// Why not, where the registry says so.
    #[serde(default, deserialize_with = "or_default")]
    pub messages: Vec<String>,
}

/// How thoroughly to delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletion {
    /// The id stays, so that records can still be read.
    Soft,
    /// For good; a registry does that only after a soft deletion.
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
                "the name of a subject cannot be empty".to_owned(),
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
                RegistryError::Unavailable(format!("its answer to {method} {path} cannot be read: {error}"))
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
            .map_err(|_| RegistryError::Unavailable(format!("its answer has no `{name}`")))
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
