//! The records of `_schemas`, as Confluent's registry reads and writes them.
//!
//! Keys are spelled to the byte as there: compaction knows a key by nothing else.

use schemas::dynamic::json_weight;
use schemas::{Reference, SchemaType};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value, json};

use crate::subject;

/// What a record may take as a tree.
const WEIGHT_MAX: usize = 32 << 20;

/// The settings of a subject or a context, by their names in the record.
pub(crate) type Config = Map<String, Value>;

/// What makes a schema the same as another.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Content {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "is_avro")]
    pub(crate) schema_type: SchemaType,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "Vec::is_empty")]
    pub(crate) references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set: Option<Value>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) schema: String,
}

fn or_default<'a, D: Deserializer<'a>, T: Deserialize<'a> + Default>(from: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(from)?.unwrap_or_default())
}

fn is_avro(schema_type: &SchemaType) -> bool {
    *schema_type == SchemaType::Avro
}

/// One version of a subject.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    #[serde(flatten)]
    pub(crate) content: Content,
    #[serde(default)]
    pub(crate) deleted: bool,
    /// Confluent's, where it has encrypted some of the metadata. It only goes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) md5: Option<String>,
}

/// What may be written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Mode {
    #[default]
    Readwrite,
    Readonly,
    ReadonlyOverride,
    Import,
}

/// A change. `None` is a tombstone; the empty subject stands for the default context.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Record {
    Schema(String, i32, Option<Box<Version>>),
    Config(String, Option<Config>),
    Mode(String, Option<Mode>),
    /// The versions up to this one are soft deleted.
    DeleteSubject(String, Option<i32>),
    /// What is soft deleted there is gone.
    ClearSubject(String),
    Context(String),
    NoContext(String),
    /// Outlives the schema that had this id of a context. To other registries it is a NOOP.
    HighestId(String, i32),
    Noop,
}

impl Record {
    pub(crate) fn key(&self) -> String {
        let about = |kind: &str, subject: &str| match subject {
            "" => format!(r#"{{"keytype":"{kind}","magic":0}}"#),
            _ => format!(r#"{{"keytype":"{kind}","subject":{},"magic":0}}"#, json!(subject)),
        };
        match self {
            Record::Schema(subject, version, _) => {
                format!(
                    r#"{{"keytype":"SCHEMA","subject":{},"version":{version},"magic":1}}"#,
                    json!(subject)
                )
            }
            Record::Config(subject, _) => about("CONFIG", subject),
            Record::Mode(subject, _) => about("MODE", subject),
            Record::DeleteSubject(subject, _) => about("DELETE_SUBJECT", subject),
            Record::ClearSubject(subject) => about("CLEAR_SUBJECT", subject),
            Record::Context(context) | Record::NoContext(context) => {
                format!(
                    r#"{{"keytype":"CONTEXT","tenant":"default","context":{},"magic":0}}"#,
                    json!(context)
                )
            }
            Record::HighestId(context, _) => {
                format!(
                    r#"{{"keytype":"NOOP","magic":0,"highestIdOf":{}}}"#,
                    json!(context)
                )
            }
            Record::Noop => about("NOOP", ""),
        }
    }

    pub(crate) fn value(&self) -> Option<String> {
        let (subject, mut value) = match self {
            Record::Schema(_, _, version) => return serde_json::to_string(version.as_ref()?).ok(),
            Record::Config(subject, config) => (&**subject, json!(config.as_ref()?)),
            Record::Mode(subject, mode) => (&**subject, json!({"mode": (*mode)?})),
            Record::DeleteSubject(subject, version) => (&**subject, json!({"version": (*version)?})),
            Record::ClearSubject(subject) => (&**subject, json!({})),
            Record::Context(context) => ("", json!({"tenant": "default", "context": context})),
            Record::HighestId(_, id) => ("", json!({"id": id})),
            Record::NoContext(_) | Record::Noop => return None,
        };
        if !subject.is_empty() {
            value["subject"] = json!(subject);
        }
        Some(value.to_string())
    }

    /// Reads a record, or says why it means nothing. That quotes nothing of it.
    pub(crate) fn read(key: &[u8], value: Option<&[u8]>) -> Result<Record, &'static str> {
        const BROKEN: &str = "the value does not match the key";
        if json_weight(key) + value.map_or(0, json_weight) > WEIGHT_MAX {
            return Err("the record exceeds the memory limit");
        }
        let key: Value = serde_json::from_slice(key).map_err(|_| "the key is not valid JSON")?;
        let value = value.map(serde_json::from_slice::<Config>).transpose();
        let value = value.map_err(|_| "the value is not a JSON object")?;
        let subject = subject::normal(key["subject"].as_str().unwrap_or_default());
        let number = |it: Option<&Value>| i32::try_from(it?.as_i64()?).ok();
        Ok(match key["keytype"].as_str().unwrap_or_default() {
            "SCHEMA" => {
                let number = number(key.get("version"))
                    .filter(|it| *it > 0)
                    .ok_or("missing version")?;
                let version = value
                    .map(|it| serde_json::from_value(Value::Object(it)))
                    .transpose();
                let mut version: Option<Box<Version>> = version.map_err(|_| BROKEN)?;
                if let Some(it) = &mut version {
                    it.subject = subject::normal(&it.subject);
                    if it.subject != subject || it.version != number || it.id < 0 {
                        return Err(BROKEN);
                    }
                }
                Record::Schema(subject, number, version)
            }
            "CONFIG" => {
                let is_setting = |(name, it): &(String, Value)| {
                    !it.is_null() && !matches!(&**name, "subject" | "offset" | "ts")
                };
                Record::Config(
                    subject,
                    value.map(|it| it.into_iter().filter(is_setting).collect()),
                )
            }
            "MODE" => {
                let mode = value.map(|it| Mode::deserialize(it.get("mode")?).ok());
                Record::Mode(subject, mode.map(|it| it.ok_or(BROKEN)).transpose()?)
            }
            "DELETE_SUBJECT" => {
                let version = value.map(|it| number(it.get("version")).ok_or(BROKEN));
                Record::DeleteSubject(subject, version.transpose()?)
            }
            "CLEAR_SUBJECT" => value.map_or(Record::Noop, |_| Record::ClearSubject(subject)),
            "CONTEXT" => {
                let context = key["context"].as_str().ok_or("missing context")?.to_owned();
                value.map_or(Record::NoContext(context.clone()), |_| Record::Context(context))
            }
            "NOOP" => match (
                key["highestIdOf"].as_str(),
                value.and_then(|it| number(it.get("id"))),
            ) {
                (Some(context), Some(id)) => Record::HighestId(context.to_owned(), id),
                _ => Record::Noop,
            },
            _ => return Err("unknown keytype"),
        })
    }
}
