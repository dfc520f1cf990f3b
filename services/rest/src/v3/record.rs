//! A record as v3 has it, and the ways in which its key and its value can name a schema.

use std::str::FromStr as _;

use client::{Bytes, ProducerRecord, RecordHeader};
use registry::Registry;
use schemas::SchemaType;
use serde::Deserialize;
use serde_json::{Value, json};
use web::User;

use crate::call::escaped;
use crate::failure::{BAD_REQUEST, BAD_SCHEMA, Failure};
use crate::format::{Encoder, Format, Raw, ask, from_base64, id_in, register};
use crate::timestamp::Timestamp;

#[derive(Deserialize)]
pub(super) struct Record {
    partition_id: Option<i32>,
    headers: Option<Vec<Header>>,
    key: Option<Description>,
    value: Option<Description>,
    timestamp: Option<Timestamp>,
    /// Only the entries of a batch have one.
    pub(super) id: Option<String>,
}

#[derive(Deserialize)]
struct Header {
    name: String,
    value: Option<String>,
}

/// A key or a value: its data, and how to encode that.
#[derive(Default, Deserialize)]
struct Description {
    data: Option<Raw>,
    #[serde(rename = "type")]
    format: Option<String>,
    subject: Option<String>,
    subject_name_strategy: Option<String>,
    schema_id: Option<i32>,
    schema_version: Option<i32>,
    schema: Option<String>,
}

/// Makes the keys, or the values, of one request.
pub(super) struct Part {
    name: &'static str,
    /// The records of a request mostly have the same schema. With it, what their answers say of it.
    last: Option<(Description, Encoder, Value)>,
}

/// In whose name, and for which topic, schemas are looked up.
pub(super) struct Context {
    pub(super) registry: Registry,
    pub(super) user: User,
    pub(super) topic: String,
}

fn wrong(why: &str) -> Failure {
    Failure::new(BAD_REQUEST, why)
}

impl Record {
    /// A record of a stream, where every mistake is 400.
    pub(super) fn parse(json: &[u8]) -> Result<Record, Failure> {
        match web::json::parse::<Record>("the record", &web::json::decode(json)?) {
            Ok(Record { id: Some(_), .. }) => Err(wrong(
                "unknown field `id`; only entries of `records:batch` have one",
            )),
            record => record.map_err(|it| wrong(&it.message)),
        }
    }

    /// What is sent, and what its answer says of key and value.
    pub(super) async fn encode(
        self,
        context: &Context,
        parts: &mut [Part; 2],
    ) -> Result<(ProducerRecord, Value), Failure> {
        let header = |it: Header| {
            let value = it.value.as_deref().map(from_base64).transpose()?;
            Ok(RecordHeader {
                key: it.name.into(),
                value: value.map(Bytes::from),
            })
        };
        let (mut told, [keys, values]) = (json!({}), parts);
        let record = ProducerRecord {
            topic: String::new(),
            partition: self.partition_id,
            timestamp: self.timestamp.map(|it| it.0),
            headers: self
                .headers
                .into_iter()
                .flatten()
                .map(header)
                .collect::<Result<_, Failure>>()?,
            key: keys.encode(context, self.key, &mut told).await?,
            value: values.encode(context, self.value, &mut told).await?,
        };
        Ok((record, told))
    }
}

impl Part {
    pub(super) fn both() -> [Part; 2] {
        ["key", "value"].map(|name| Part { name, last: None })
    }

    async fn encode(
        &mut self,
        context: &Context,
        description: Option<Description>,
        told: &mut Value,
    ) -> Result<Option<Bytes>, Failure> {
        let mut description = description.unwrap_or_default();
        let data = description.data.take();
        if data.is_none() && description.encoding() == Description::default().encoding() {
            return Ok(None);
        }
        let (encoder, mut about) = match self
            .last
            .take()
            .filter(|(last, ..)| last.encoding() == description.encoding())
        {
            Some((_, encoder, about)) => (encoder, about),
            None => description.resolve(context, self.name).await?,
        };
        self.last = Some((description, encoder.clone(), about.clone()));
        about["type"] = encoder.format().name().to_ascii_uppercase().into();
        let bytes = match encoder {
            Encoder::Plain(_) => encoder.encode(data.as_deref())?,
            Encoder::Schema(..) => web::aside(move || encoder.encode(data.as_deref())).await??,
        };
        about["size"] = bytes.as_ref().map_or(0, Bytes::len).into();
        told[self.name] = about;
        Ok(bytes)
    }
}

impl Description {
    /// Everything but the data.
    fn encoding(&self) -> ([&Option<String>; 4], [Option<i32>; 2]) {
        let names = [
            &self.format,
            &self.subject,
            &self.subject_name_strategy,
            &self.schema,
        ];
        (names, [self.schema_id, self.schema_version])
    }

    async fn resolve(&self, context: &Context, part: &str) -> Result<(Encoder, Value), Failure> {
        let Context { registry, user, .. } = context;
        let format: Option<Format> = self
            .format
            .as_deref()
            .map(|name| {
                Format::from_str(name)
                    .map_err(|known| wrong(&format!("unknown `type` `{name:.40}`; {known}")))
            })
            .transpose()?;
        let names_subject = self.subject.is_some() || self.subject_name_strategy.is_some();
        let schema = match (format, &self.schema, self.schema_id, self.schema_version) {
            (Some(plain @ (Format::Binary | Format::Json | Format::Text)), None, None, None)
                if !names_subject =>
            {
                return Ok((Encoder::Plain(plain), json!({})));
            }
            (Some(Format::Schema(language)), Some(text), None, None) => {
                let schema = json!({"schemaType": language, "schema": text});
                register(
                    registry,
                    user,
                    &self.subject(context, part, &schema)?,
                    (language, text),
                )
                .await?;
                schema
            }
            (None | Some(Format::Schema(_)), None, Some(id), None) => {
                let found = ask(registry, user, &format!("/schemas/ids/{id}"), None).await?;
                let fields = ["schemaType", "schema", "references"].into_iter();
                fields
                    .filter_map(|it| Some((it, found.get(it)?.clone())))
                    .collect()
            }
            (None | Some(Format::Schema(_)), None, None, _) => Value::Null,
            _ => {
                return Err(wrong(
                    "set at most one of `schema` (with `type`), `schema_id` and `schema_version`; BINARY, \
                     JSON and STRING allow none of these and no subject",
                ));
            }
        };
        let subject = self.subject(context, part, &schema)?;
        let path = format!("/subjects/{}", escaped(&subject));
        let found = match (schema, self.schema_version) {
            (Value::Null, None) => ask(registry, user, &format!("{path}/versions/latest"), None).await,
            (Value::Null, Some(version)) => {
                ask(registry, user, &format!("{path}/versions/{version}"), None).await
            }
            (schema, _) => ask(registry, user, &path, Some(schema)).await,
        }?;
        let id = self.schema_id.map_or_else(|| id_in(&found), Ok)?;
        let about = json!({"subject": subject, "schema_id": id, "schema_version": found["version"]});
        Ok((Encoder::of_id(registry, user, id, format).await?, about))
    }

    fn subject(&self, context: &Context, part: &str, schema: &Value) -> Result<String, Failure> {
        let name = || {
            let why = "this strategy requires a `schema` or `schema_id` with a named record; otherwise set \
                 `subject`";
            record_name(schema).ok_or_else(|| Failure::new(BAD_SCHEMA, why))
        };
        match (&self.subject, self.subject_name_strategy.as_deref()) {
            (Some(subject), _) => Ok(subject.clone()),
            (None, None | Some("TOPIC_NAME")) => Ok(format!("{}-{part}", context.topic)),
            (None, Some("RECORD_NAME")) => name(),
            (None, Some("TOPIC_RECORD_NAME")) => Ok(format!("{}-{}", context.topic, name()?)),
            _ => Err(wrong(
                "the subject name strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME",
            )),
        }
    }
}

/// The full name of an Avro record or of the first Protobuf message; the title of a JSON schema.
fn record_name(schema: &Value) -> Option<String> {
    #[derive(Deserialize)]
    struct Names {
        name: Option<String>,
        namespace: Option<String>,
        title: Option<String>,
    }
    let text = schema["schema"].as_str()?;
    let names = || serde_json::from_str::<Names>(text).ok();
    let (space, name) = match SchemaType::deserialize(&schema["schemaType"]).unwrap_or_default() {
        SchemaType::Json => (None, names()?.title?),
        SchemaType::Avro => names().and_then(|it| Some((it.namespace, it.name?)))?,
        SchemaType::Protobuf => {
            let after = |word| {
                proto_words(text)
                    .skip_while(|it| *it != word)
                    .nth(1)
                    .map(str::to_owned)
            };
            (after("package"), after("message")?)
        }
    };
    match space.filter(|it| !it.is_empty() && !name.contains('.')) {
        Some(space) => Some(format!("{space}.{name}")),
        None => Some(name),
    }
}

/// The words of a `.proto` file outside its comments, strings and braces.
fn proto_words(mut text: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0_isize;
    std::iter::from_fn(move || {
        loop {
            let length = text.find(|it: char| !it.is_alphanumeric() && it != '_' && it != '.')?;
            let (word, rest) = text.split_at(length);
            let skipped = [("//", "\n"), ("/*", "*/"), ("\"", "\""), ("'", "'")];
            let skipped = skipped
                .iter()
                .find_map(|(open, close)| Some((rest.strip_prefix(open)?, close)));
            text = match skipped {
                Some((inside, close)) => inside.split_once(close).map_or("", |(_, after)| after),
                None => &rest[rest.chars().next()?.len_utf8()..],
            };
            let is_outside = depth == 0;
            depth += isize::from(rest.starts_with('{')) - isize::from(rest.starts_with('}'));
            if is_outside && !word.is_empty() {
                return Some(word);
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_language_names_its_record() {
        let name = |language, text: &str| record_name(&json!({"schemaType": language, "schema": text}));
        let proto = "// message No\noption x = \"message No\"; /* package no; */ package a.b; enum E { message = 0; } message M{}";
        assert_eq!(name("PROTOBUF", proto).unwrap(), "a.b.M");
        assert_eq!(name("AVRO", r#"{"name":"R","namespace":"n"}"#).unwrap(), "n.R");
        assert_eq!(name("JSON", r#"{"title":"T"}"#).unwrap(), "T");
        assert_eq!(name("AVRO", r#""string""#), None);
    }
}
