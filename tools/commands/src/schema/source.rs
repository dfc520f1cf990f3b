//! Schemas as a command line names them: by subject and version, by id, or as a file.

use std::collections::BTreeSet;
use std::path::Path;
use std::str::FromStr;

use anyhow::{Context as _, bail, ensure};
use schemas::dynamic::{Codec, Resolved};
use schemas::{Compatibility, Reference, Registry, Schema, SchemaType, Version};
use serde_json::{Value, json};

const FILE_BYTES_MAX: usize = 4 << 20;
const REFERENCES_MAX: usize = 500;

/// `SUBJECT`, `SUBJECT:VERSION` or an id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Selector {
    Subject(String, Version),
    Id(i32),
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Selector, String> {
        // A subject in a context has colons of its own.
        let versioned = text
            .rsplit_once(':')
            .and_then(|(subject, it)| Some(Selector::Subject(subject.to_owned(), version(it).ok()?)));
        Ok(versioned
            .or(text.parse().ok().map(Selector::Id))
            .unwrap_or_else(|| Selector::Subject(text.to_owned(), Version::Latest)))
    }
}

impl Selector {
    /// The schema and its id.
    pub(super) async fn fetch(&self, registry: &Registry) -> anyhow::Result<(i32, Schema)> {
        let (found, name) = match self {
            Selector::Id(id) => (
                registry.schema(*id).await.map(|it| (*id, it)),
                format!("schema id {id}"),
            ),
            Selector::Subject(subject, version) => {
                let name = match version {
                    Version::Latest => format!("subject {subject}"),
                    Version::Number(number) => format!("version {number} of subject {subject}"),
                };
                (
                    registry
                        .version(subject, *version)
                        .await
                        .map(|it| (it.id, it.schema)),
                    name,
                )
            }
        };
        match found {
            Err(error) if error.is_not_found() => bail!(NotFound(name)),
            found => Ok(found?),
        }
    }

    pub(super) async fn codec(&self, registry: &Registry) -> anyhow::Result<(i32, Codec)> {
        let (id, mut schema) = self.fetch(registry).await?;
        if let Selector::Subject(subject, _) = self {
            schema = qualified(subject, &schema);
        }
        let resolved = resolve(&schema, async |it| referenced(registry, it).await).await?;
        Ok((
            id,
            Codec::new(&resolved).with_context(|| format!("cannot parse schema id {id}"))?,
        ))
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{0} does not exist, or you are not authorized to read it; see `gracchus schema list`")]
pub(super) struct NotFound(String);

pub(super) fn version(text: &str) -> Result<Version, &'static str> {
    match text {
        "latest" => Ok(Version::Latest),
        _ => text
            .parse()
            .map(Version::Number)
            .map_err(|_| "expected a version number or `latest`"),
    }
}

pub fn schema_type(text: &str) -> Result<SchemaType, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "avro" => Ok(SchemaType::Avro),
        "protobuf" | "proto" => Ok(SchemaType::Protobuf),
        "json" | "json-schema" => Ok(SchemaType::Json),
        _ => Err("expected avro, protobuf or json"),
    }
}

pub fn compatibility(text: &str) -> Result<Compatibility, &'static str> {
    serde_json::from_value(json!(text.to_ascii_uppercase().replace('-', "_")))
        .map_err(|_| "expected NONE, or BACKWARD, FORWARD or FULL with an optional _TRANSITIVE")
}

/// The registry's name of a schema type or a compatibility level.
pub fn name_of(value: impl serde::Serialize) -> String {
    json!(value).as_str().unwrap_or_default().to_owned()
}

pub async fn referenced(registry: &Registry, reference: &Reference) -> anyhow::Result<Schema> {
    let selector = Selector::Subject(reference.subject.clone(), Version::Number(reference.version));
    let (_, schema) = selector
        .fetch(registry)
        .await
        .with_context(|| format!("reference {}", reference.name))?;
    Ok(qualified(&reference.subject, &schema))
}

/// The full name of a referenced subject: one without a context is in that of its referrer, as in `:.eu:orders`.
pub fn subject_of(referrer: &str, reference: &Reference) -> String {
    match (
        referrer.strip_prefix(":.").and_then(|rest| rest.split_once(':')),
        &reference.subject,
    ) {
        (Some((context, _)), name) if !name.starts_with(":.") => format!(":.{context}:{name}"),
        (_, name) => name.trim_start_matches(":.:").to_owned(),
    }
}

/// A subject's schema with the full names of its references.
pub fn qualified(subject: &str, schema: &Schema) -> Schema {
    let mut schema = schema.clone();
    schema
        .references
        .iter_mut()
        .for_each(|it| it.subject = subject_of(subject, it));
    schema
}

/// A schema with the texts of all that it references, dependencies first.
pub async fn resolve(
    schema: &Schema,
    fetch: impl AsyncFn(&Reference) -> anyhow::Result<Schema>,
) -> anyhow::Result<Resolved> {
    let (mut imports, mut seen) = (Vec::new(), BTreeSet::new());
    let mut path = vec![(String::new(), schema.clone())];
    while let Some((_, open)) = path.last_mut() {
        match open
            .references
            .iter()
            .find(|it| seen.insert(it.name.clone()))
            .cloned()
        {
            Some(reference) => path.push((reference.name.clone(), fetch(&reference).await?)),
            None => imports.extend(path.pop().map(|(name, done)| (name, done.text))),
        }
        ensure!(
            seen.len() <= REFERENCES_MAX,
            "the schema exceeds the limit of {REFERENCES_MAX} references"
        );
    }
    imports.pop();
    Ok(Resolved {
        schema_type: schema.schema_type,
        text: schema.text.clone(),
        imports,
    })
}

/// Reads a file, or standard input for `-`. Without a type, its name or else its content decides.
pub fn read(path: &Path, schema_type: Option<SchemaType>) -> anyhow::Result<Schema> {
    let text = match path == Path::new("-") {
        true => text::decode(&text::read_to_limit(std::io::stdin(), FILE_BYTES_MAX)?)?.into_owned(),
        false => text::read(path, FILE_BYTES_MAX)?,
    };
    let by_name = match path.extension().and_then(|it| it.to_str()) {
        Some("avsc") => Some(SchemaType::Avro),
        Some("proto") => Some(SchemaType::Protobuf),
        _ => None,
    };
    of_text(text, schema_type.or(by_name)).with_context(|| path.display().to_string())
}

pub fn of_text(text: String, schema_type: Option<SchemaType>) -> anyhow::Result<Schema> {
    ensure!(!text.trim().is_empty(), "the schema is empty");
    let schema_type = match schema_type {
        Some(given) => given,
        None if !text.trim_start().starts_with(['{', '[', '"']) => SchemaType::Protobuf,
        None => guess(&schemas::dynamic::read_json(text.as_bytes())?)
            .context("the schema could be Avro or JSON Schema; specify its type")?,
    };
    Ok(Schema::new(schema_type, text))
}

fn guess(schema: &Value) -> Option<SchemaType> {
    let has = |keys: &[&str]| keys.iter().any(|key| schema.get(key).is_some());
    if has(&["$schema", "properties", "$ref", "oneOf", "anyOf", "allOf"]) || schema["type"] == "object" {
        return Some(SchemaType::Json);
    }
    (has(&["fields", "symbols", "size", "values", "logicalType"]) || !schema.is_object())
        .then_some(SchemaType::Avro)
}

/// The sentences in a registry's messages, without the old schema and the configuration that it appends.
pub fn incompatibilities(messages: &[String]) -> Vec<String> {
    let reasons = messages
        .iter()
        .filter(|it| !it.starts_with("{oldSchema") && !it.starts_with("{validateFields"));
    let sentence = |message: &String| {
        let description = message
            .split_once("description:")
            .map_or(message.as_str(), |it| it.1);
        let sentence = description
            .trim_matches([' ', '\'', '"', '}'])
            .replace("', additionalInfo:'", ": ");
        gracchus_terminal::output::harmless(&sentence)
    };
    reasons.map(sentence).collect()
}
