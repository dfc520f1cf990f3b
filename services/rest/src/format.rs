//! The ways in which a key or a value stands in JSON, and the way from there to its bytes.

use std::str::FromStr;
use std::sync::Arc;

use axum::http::{Method, StatusCode};
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use client::Bytes;
use registry::Registry;
use schemas::SchemaType;
use schemas::dynamic::{Codec, Style, read_json};
use serde_json::value::RawValue;
use serde_json::{Value, json};
use web::User;

use crate::call::escaped;
use crate::canonical::canonical;
use crate::failure::{BAD_REQUEST, BAD_SCHEMA, Failure, NOT_AUTHORIZED, UNFIT_FOR_SCHEMA};

pub(crate) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// JSON as it was written: the order of its fields and the digits of its numbers are the sender's.
pub(crate) type Raw = Box<RawValue>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// As base64.
    Binary,
    Json,
    Text,
    /// Behind the id of a schema.
    Schema(SchemaType),
}

impl Format {
    const ALL: [Format; 6] = [
        Format::Binary,
        Format::Json,
        Format::Text,
        Format::Schema(SchemaType::Avro),
        Format::Schema(SchemaType::Json),
        Format::Schema(SchemaType::Protobuf),
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Format::Binary => "binary",
            Format::Json => "json",
            Format::Text => "string",
            Format::Schema(SchemaType::Avro) => "avro",
            Format::Schema(SchemaType::Json) => "jsonschema",
            Format::Schema(SchemaType::Protobuf) => "protobuf",
        }
    }

    /// What v2 calls a body with such records.
    pub(crate) fn media_type(self) -> String {
        format!("application/vnd.kafka.{}.v2+json", self.name())
    }

    /// Those that a `Content-Type` or an `Accept` names.
    pub(crate) fn named_in(header: &str) -> impl Iterator<Item = Format> {
        let all = Format::ALL.into_iter();
        all.filter(|it| header.contains(&it.media_type()))
    }
}

impl FromStr for Format {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Format, &'static str> {
        let found = Format::ALL
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name));
        found.ok_or("supported formats: binary, json, string, avro, jsonschema, protobuf")
    }
}

/// What makes bytes of JSON.
#[derive(Clone)]
pub(crate) enum Encoder {
    Plain(Format),
    Schema(i32, Arc<Codec>),
}

impl Encoder {
    /// That of a schema in the registry, which has to be in the language that the caller expects.
    pub(crate) async fn of_id(
        registry: &Registry,
        user: &User,
        id: i32,
        expected: Option<Format>,
    ) -> Result<Encoder, Failure> {
        let codec = registry.codec(user, id).await;
        let codec = codec.map_err(|it| of_registry(it.status, &it.message))?;
        let format = Format::Schema(codec.schema_type());
        if expected.is_some_and(|it| it != format) {
            let message = format!("schema {id} has format {}", format.name());
            return Err(Failure::new(BAD_SCHEMA, message));
        }
        Ok(Encoder::Schema(id, codec))
    }

    pub(crate) fn format(&self) -> Format {
        match self {
            Encoder::Plain(format) => *format,
            Encoder::Schema(_, codec) => Format::Schema(codec.schema_type()),
        }
    }

    pub(crate) fn id(&self) -> Option<i32> {
        match self {
            Encoder::Plain(_) => None,
            Encoder::Schema(id, _) => Some(*id),
        }
    }

    /// With a schema this recurses, and belongs in [`web::aside`].
    pub(crate) fn encode(&self, data: Option<&RawValue>) -> Result<Option<Bytes>, Failure> {
        let Some(data) = data.map(RawValue::get) else {
            return Ok(None);
        };
        let text = || {
            let wrong = format!("data in format {} must be a string", self.format().name());
            serde_json::from_str::<String>(data).map_err(|_| Failure::new(BAD_REQUEST, wrong))
        };
        let bytes = match self {
            Encoder::Plain(Format::Binary) => from_base64(&text()?)?,
            Encoder::Plain(Format::Text) => text()?.into_bytes(),
            Encoder::Plain(_) => canonical(data).into_bytes(),
            Encoder::Schema(id, codec) => {
                let value = read_json(data.as_bytes()).map_err(|it| Failure::new(UNFIT_FOR_SCHEMA, it))?;
                let encode = |value: &Value| codec.encode(*id, value, Style::AvroJson, None);
                // A default need not be valid by its own schema, and must not spoil a valid record.
                let filled = codec.with_defaults(&value).and_then(|it| encode(&it).ok());
                let encoded = filled.map_or_else(|| encode(&value), Ok);
                encoded.map_err(|it| Failure::new(UNFIT_FOR_SCHEMA, it))?
            }
        };
        Ok(Some(bytes.into()))
    }
}

pub(crate) fn from_base64(text: &str) -> Result<Vec<u8>, Failure> {
    let decoded = BASE64.decode(text);
    decoded.map_err(|error| Failure::new(BAD_REQUEST, format!("binary data must be base64: {error}")))
}

/// Valid JSON without the spaces between its parts, and so on one line.
pub(crate) fn compact(json: &str) -> String {
    let mut quoting = Quoting::default();
    let is_kept =
        |it: &char| quoting.is_inside(u8::try_from(*it).unwrap_or(b'x')) || !it.is_ascii_whitespace();
    json.chars().filter(is_kept).collect()
}

/// Follows the strings of JSON, byte by byte.
#[derive(Default)]
pub(crate) struct Quoting {
    is_open: bool,
    is_escaped: bool,
}

impl Quoting {
    /// Whether a string is open behind this byte.
    pub(crate) fn is_inside(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' => self.is_escaped = self.is_open,
            b'"' => self.is_open = !self.is_open,
            _ => {}
        }
        self.is_open
    }
}

/// Asks the registry: a POST with a body, a GET without.
pub(crate) async fn ask(
    registry: &Registry,
    user: &User,
    path: &str,
    body: Option<Value>,
) -> Result<Value, Failure> {
    let method = if body.is_some() { Method::POST } else { Method::GET };
    match registry.ask(user, method, path, body).await {
        (StatusCode::OK, answer) => Ok(answer),
        (status, answer) => Err(of_registry(
            status,
            answer["message"].as_str().unwrap_or_default(),
        )),
    }
}

fn of_registry(status: StatusCode, message: &str) -> Failure {
    let code = match status.as_u16() {
        403 => NOT_AUTHORIZED,
        400 | 404 | 409 | 422 => BAD_SCHEMA,
        other => other.into(),
    };
    Failure::new(code, format!("schema registry error: {message}"))
}

/// Registers a schema, or finds it where it is there already; yields its id.
pub(crate) async fn register(
    registry: &Registry,
    user: &User,
    subject: &str,
    (language, text): (SchemaType, &str),
) -> Result<i32, Failure> {
    let path = format!("/subjects/{}/versions", escaped(subject));
    let schema = json!({"schemaType": language, "schema": text});
    id_in(&ask(registry, user, &path, Some(schema)).await?)
}

pub(crate) fn id_in(answer: &Value) -> Result<i32, Failure> {
    let id = answer["id"].as_i64().and_then(|it| i32::try_from(it).ok());
    id.ok_or_else(|| Failure::new(BAD_SCHEMA, "the schema registry returned no id"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_spaces_outside_strings_go() {
        let json = "{ \"b \\\" \\\\\" :\n [1.10, \"é \u{122} \"], \"a\": 1 }";
        assert_eq!(compact(json), "{\"b \\\" \\\\\":[1.10,\"é \u{122} \"],\"a\":1}");
    }
}
