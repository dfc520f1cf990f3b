//! JSON that a schema describes. A `$ref` is followed only to the references that came with the schema: never to a URL
//! or a file.

use std::error::Error;
use std::sync::OnceLock;

use client::{Decode, Encode, Encoded, SerdeContext, SerdeError};
use jsonschema::{Draft, Retrieve, Uri, Validator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::formats::{Definition, Parsed, PerType, read_header, registry, write_header};
use crate::json_patterns::{Limits, Patterns, completed};
use crate::protocol::SchemaType;

/// The engines' defaults.
const PATTERN_LIMITS: Limits = Limits {
    compiled_bytes: 10 << 20,
    backtracks: 1_000_000,
};

/// A type that has a JSON schema.
pub trait JsonSchemaType {
    /// Returns the schema, which is draft 7 unless `$schema` says otherwise. Called once; it must always
    /// return the same schema.
    fn schema() -> Definition;
}

impl<T: JsonSchemaType + ?Sized> JsonSchemaType for &T {
    fn schema() -> Definition {
        T::schema()
    }
}

/// A JSON key or value, prefixed with its schema id.
///
/// It is validated on serialization and, with `json.fail.invalid.schema`, on deserialization; each validation
/// parses it into a tree. Deserialization needs no schema for `T`: `JsonSchema<serde_json::Value>` reads any
/// value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JsonSchema<T>(pub T);

struct Rules {
    definition: Definition,
    root: Value,
    /// Made when it is first needed: who does not validate can read what has a `$ref` to elsewhere.
    validator: OnceLock<Result<Validator, String>>,
}

impl Parsed for Rules {
    const TYPE: SchemaType = SchemaType::Json;

    fn parse(definition: Definition) -> Result<Rules, String> {
        let root = serde_json::from_str(definition.text()).map_err(|error| error.to_string())?;
        Ok(Rules {
            definition,
            root,
            validator: OnceLock::new(),
        })
    }
}

impl Rules {
    fn validate(&self, payload: &[u8]) -> Result<(), SerdeError> {
        let validator = self.validator.get_or_init(|| {
            let mut options = jsonschema::options().with_retriever(References(self.definition.clone()));
            if self.root.get("$schema").is_none() {
                options = options.with_draft(Draft::Draft7);
            }
            let mut patterns = Patterns::default();
            patterns.add(&self.root);
            for import in self.definition.needs() {
                patterns.add(&serde_json::from_str(import.definition.text()).unwrap_or_default());
            }
            let options = patterns.configure(options, PATTERN_LIMITS)?;
            options.build(&self.root).map_err(|error| error.to_string())
        });
        let unusable = |error| SerdeError::Invalid(format!("unusable schema: {error}"));
        let value: Value = serde_json::from_slice(payload).map_err(SerdeError::invalid)?;
        let validator = validator.as_ref().map_err(unusable)?;
        completed(|| validator.validate(&value))
            .map_err(SerdeError::Invalid)?
            .map_err(|error| {
                // Without the value, which would end up in logs.
                SerdeError::Invalid(format!(
                    "schema violation at `{}`: {}",
                    error.instance_path(),
                    error.masked()
                ))
            })
    }
}

struct References(Definition);

impl Retrieve for References {
    fn retrieve(&self, uri: &Uri<String>) -> Result<Value, Box<dyn Error + Send + Sync>> {
        let imports = self.0.needs().into_iter();
        let text = referred(
            uri,
            imports.map(|import| (import.name.as_str(), import.definition.text())),
        )?;
        Ok(serde_json::from_str(text)?)
    }
}

/// The text of that one of the named schemas which a `$ref` means.
pub(crate) fn referred<'a>(
    uri: &Uri<String>,
    imports: impl Iterator<Item = (&'a str, &'a str)>,
) -> Result<&'a str, &'static str> {
    // A relative name has been put behind the base of the schema that has it.
    let is_meant = |name: &str| {
        let before = uri
            .as_str()
            .strip_suffix(name.trim_end_matches('#').trim_start_matches(['.', '/']));
        before.is_some_and(|before| before.is_empty() || before.ends_with(['/', '.']))
    };
    let meant = imports
        .filter(|(name, _)| is_meant(name))
        .max_by_key(|(name, _)| name.len());
    let (_, text) = meant.ok_or("not among the schema's references; remote schemas are not fetched")?;
    Ok(text)
}

impl<T: JsonSchemaType + Serialize> Encode for JsonSchema<T> {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        static ALL: PerType<Rules> = PerType::new();
        let own = ALL.get(T::schema, Rules::parse)?;
        let latest = write_header::<Rules>(context, &own.definition, own.root["title"].as_str(), out)?;
        let start = out.len();
        serde_json::to_writer(&mut *out, &self.0).map_err(SerdeError::invalid)?;
        latest.as_deref().unwrap_or(own).validate(&out[start..])?;
        Ok(Encoded::Present)
    }
}

impl<T: DeserializeOwned> Decode for JsonSchema<T> {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<JsonSchema<T>, SerdeError> {
        let (written, payload) = read_header::<Rules>(context, bytes)?;
        if registry(context)?.config().json_fail_invalid_schema {
            written.validate(payload)?;
        }
        serde_json::from_slice(payload)
            .map(JsonSchema)
            .map_err(SerdeError::invalid)
    }
}
