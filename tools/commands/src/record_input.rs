//! What `gracchus produce` makes of a line of its input: a record from text, or from what `gracchus consume -o json`
//! prints.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use client::ProducerRecord;
use gracchus_terminal::output::{harmless, joined};
use schemas::dynamic::read_json;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};
use wire::records::RecordHeader;

use super::files::{json_error, unknown_field};
use super::json_path;
use super::progress::Origin;

/// How much of a line an error shows.
const QUOTED_BYTES_MAX: usize = 200;

/// How lines become records.
#[derive(Clone, Debug, Default)]
pub(crate) struct LineFormat {
    pub(crate) topic: String,
    pub(crate) is_json: bool,
    /// The key of every record that has none of its own.
    pub(crate) key: Option<String>,
    pub(crate) key_separator: Option<String>,
    /// The field of the value that is the key.
    pub(crate) key_field: Option<String>,
    pub(crate) null: Option<String>,
    /// The partition of every record.
    pub(crate) partition: Option<i32>,
    /// Whether the partitions in the input are left aside.
    pub(crate) repartitions: bool,
    pub(crate) headers: Vec<RecordHeader>,
    /// The partitions of the topic; 0 where that is not known.
    pub(crate) partitions: i32,
}

/// A record, and what it is in the input.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Line {
    pub(crate) record: ProducerRecord,
    pub(crate) origin: Origin,
    /// Of the key and of the value.
    pub(crate) exported: [Exported; 2],
    /// The JSON that `--key-field` has found, which tells `"1"` from `1`.
    pub(crate) key_field: Option<Bytes>,
}

/// What an export says about a key or a value that has a schema.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Exported {
    /// Its decoded form.
    pub(crate) json: Option<Bytes>,
    /// The schema that must encode it, because the export lacks its bytes.
    pub(crate) schema_id: Option<i32>,
    /// Its Protobuf message.
    pub(crate) message: Option<String>,
}

impl LineFormat {
    /// Reads the line of this number, which counts from 1.
    pub(crate) fn read(&self, line: &[u8], number: u64) -> Result<Line, String> {
        let mut read = if self.is_json {
            self.read_json(line)?
        } else {
            Line {
                record: self.read_text(line)?,
                origin: Origin::default(),
                exported: Default::default(),
                key_field: None,
            }
        };
        if let Some(path) = &self.key_field {
            read.take_key_from(path)?;
        }
        let partition = read.record.partition.unwrap_or(0);
        if self.partitions > 0 && !(0..self.partitions).contains(&partition) {
            return Err(format!(
                "partition {}-{partition} does not exist (partition count: {}); --repartition ignores the \
                 partitions in the input, and `gracchus topic alter --partitions` adds more",
                self.topic, self.partitions
            ));
        }
        let origin = read.origin.or_line(number);
        Ok(Line { origin, ..read })
    }

    fn read_text(&self, line: &[u8]) -> Result<ProducerRecord, String> {
        let (key, value) = match &self.key_separator {
            Some(separator) => {
                let Some(at) = find(line, separator.as_bytes()) else {
                    let line = String::from_utf8_lossy(line.get(..QUOTED_BYTES_MAX).unwrap_or(line));
                    return Err(format!("no {separator:?} between key and value in {line:?}"));
                };
                let value = line.get(at + separator.len()..).unwrap_or_default();
                (line.get(..at), value)
            }
            None => (self.key.as_deref().map(str::as_bytes), line),
        };
        let present = |bytes: &[u8]| {
            let is_null = self.null.as_ref().is_some_and(|null| null.as_bytes() == bytes);
            (!is_null).then(|| Bytes::copy_from_slice(bytes))
        };
        Ok(ProducerRecord {
            topic: self.topic.clone(),
            partition: self.partition,
            timestamp: None,
            key: key.and_then(present),
            value: present(value),
            headers: self.headers.clone(),
        })
    }

    fn read_json(&self, line: &[u8]) -> Result<Line, String> {
        const KNOWN: [&str; 7] = [
            "topic",
            "partition",
            "offset",
            "timestamp",
            "headers",
            "key",
            "value",
        ];
        let fields = read_fields(line)?;
        if let Some(stranger) = fields
            .keys()
            .find(|name| !KNOWN.contains(&name.as_str()) && !is_about_schema(name))
        {
            return Err(format!(
                "unknown field `{stranger}`; expected {} (to produce each line as a value, omit -i json)",
                KNOWN.join(", ")
            ));
        }
        if !fields.contains_key("value") && !fields.contains_key("value_json") {
            return Err("a record needs a `value`, which may be null".to_owned());
        }
        let number = |name: &str| match fields.get(name) {
            None | Some(Value::Null) => Ok(None),
            Some(value) => match value.as_i64().filter(|number| *number >= 0) {
                Some(number) => Ok(Some(number)),
                None => Err(format!("`{name}` must be a non-negative integer, got {value}")),
            },
        };
        let of_input = number("partition")?
            .map(i32::try_from)
            .transpose()
            .map_err(|_| "`partition` is out of range".to_owned())?;
        let source = fields.get("topic").and_then(Value::as_str);
        let origin = match (source, of_input, number("offset")?) {
            (Some(topic), Some(partition), Some(offset)) => Origin::at(topic, partition, offset),
            _ => Origin::default(),
        };
        let mut headers = self.headers.clone();
        match fields.get("headers") {
            None | Some(Value::Null) => {}
            Some(Value::Array(given)) => {
                headers.extend(given.iter().map(read_header).collect::<Result<Vec<_>, _>>()?);
            }
            Some(_) => return Err("`headers` must be an array of objects with `key` and `value`".to_owned()),
        }
        let ((key, of_key), (value, of_value)) = (read_part("key", &fields)?, read_part("value", &fields)?);
        let record = ProducerRecord {
            topic: self.topic.clone(),
            partition: self.partition.or(of_input.filter(|_| !self.repartitions)),
            timestamp: number("timestamp")?,
            key: key.or_else(|| self.key.clone().map(Bytes::from)),
            value,
            headers,
        };
        Ok(Line {
            record,
            origin,
            exported: [of_key, of_value],
            key_field: None,
        })
    }
}

impl Line {
    /// A tombstone keeps its key.
    fn take_key_from(&mut self, path: &str) -> Result<(), String> {
        let Some(json) = self.exported[1].json.as_ref().or(self.record.value.as_ref()) else {
            return Ok(());
        };
        let members = json_path::members(json)
            .map_err(|error| format!("--key-field: the value is {}", not_an_object(json, &error)))?;
        let Some(field) = json_path::field(&members, path) else {
            let names = members
                .iter()
                .take(20)
                .map(|(name, _)| harmless(&format!("{name:.60}")));
            return Err(format!(
                "--key-field: no field `{path}`; the fields are {}",
                joined(names, ", ")
            ));
        };
        self.record.key = json_path::text(field.get()).map(|text| text.into_owned().into());
        self.key_field = self.record.key.as_ref().map(|_| field.get().to_owned().into());
        self.exported[0] = Exported::default();
        Ok(())
    }
}

/// Decoded parts stay text: as a tree they could take a hundred times their size.
fn read_fields(line: &[u8]) -> Result<Map<String, Value>, String> {
    let members = json_path::members(line).map_err(|error| not_an_object(line, &error))?;
    let fields = members
        .into_iter()
        .map(|(name, json)| match name.ends_with("_json") {
            true => Ok((name, json.get().into())),
            false => read_json(json.get().as_bytes())
                .map_err(|error| format!("`{name:.60}`: {error}"))
                .map(|value| (name, value)),
        });
    fields.collect()
}

fn is_about_schema(name: &str) -> bool {
    matches!(
        name.split_once('_'),
        Some(("key" | "value", "json" | "schema_id" | "base64" | "message"))
    )
}

/// `gracchus consume` exports the bytes as NAME, beside NAME_json. The console exports the decoded text as NAME, and the bytes as
/// NAME_base64 if encoding would not restore them.
fn read_part(name: &str, fields: &Map<String, Value>) -> Result<(Option<Bytes>, Exported), String> {
    let member = |suffix: &str| {
        fields
            .iter()
            .find(|(key, _)| key.strip_prefix(name) == Some(suffix))
    };
    let bytes = read_bytes(name, fields.get(name).unwrap_or(&Value::Null))?;
    let schema_id = member("_schema_id")
        .map(|(key, id)| i32::deserialize(id).map_err(|_| format!("`{key}` must be an integer")))
        .transpose()?;
    let json = member("_json").and_then(|(_, text)| Some(Bytes::from(text.as_str()?.to_owned())));
    let is_encoded = bytes.as_ref().is_some_and(|it| it.starts_with(&[0]));
    let (bytes, json, schema_id) = match member("_base64") {
        _ if !fields.contains_key(name) => (json.clone(), json, schema_id),
        _ if bytes.is_none() => return Ok(Default::default()),
        Some((key, text)) => (read_bytes(key, &json!({ "base64": text }))?, bytes, None),
        None if is_encoded => (bytes, json, None),
        None => (bytes, None, schema_id),
    };
    let message = member("_message")
        .and_then(|(_, it)| it.as_str())
        .map(str::to_owned);
    Ok((
        bytes,
        Exported {
            json,
            schema_id,
            message,
        },
    ))
}

/// Why a line of JSON Lines is not an object.
pub(super) fn not_an_object(line: &[u8], error: &serde_json::Error) -> String {
    let cause = match line.trim_ascii() {
        _ if str::from_utf8(line).is_err() => "it is not valid UTF-8; save the file as UTF-8",
        [0xef, 0xbb, 0xbf, ..] => "it starts with a byte order mark",
        [b'[', ..] => {
            "it starts a JSON array; `gracchus produce -i json-array` writes each element as a value"
        }
        b"{" => "it continues on the next line; `jq -c .` prints one object per line",
        _ => &json_error(line, error),
    };
    format!("not a JSON object: {cause}")
}

fn read_header(header: &Value) -> Result<RecordHeader, String> {
    if let Some(unknown) = unknown_field(header, &["key", "value"]) {
        return Err(format!("invalid header: {unknown}"));
    }
    let key = header.get("key").map(|key| read_bytes("key", key)).transpose()?;
    let key = key.flatten().ok_or("a header needs a `key`")?;
    let value = header.get("value").unwrap_or(&Value::Null);
    Ok(RecordHeader {
        key,
        value: read_bytes("value", value)?,
    })
}

/// Text, or bytes that are none as `{"base64": ".."}`.
fn read_bytes(name: &str, value: &Value) -> Result<Option<Bytes>, String> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(Bytes::copy_from_slice(text.as_bytes()))),
        Value::Object(fields) if fields.len() == 1 && fields.contains_key("base64") => {
            let decoded = fields["base64"].as_str().map(|text| BASE64_STANDARD.decode(text));
            match decoded {
                Some(Ok(bytes)) => Ok(Some(bytes.into())),
                _ => Err(format!("invalid base64 in `{name}`")),
            }
        }
        _ => Err(format!(
            "`{name}` must be a string, null, or {{\"base64\": \"..\"}}; encode nested JSON as a string"
        )),
    }
}

/// The place of `needle` in `haystack`.
pub fn find(haystack: &[u8], needle: &[u8]) -> Option<usize> {
    if needle.is_empty() {
        return Some(0);
    }
    haystack.windows(needle.len()).position(|window| window == needle)
}

#[cfg(test)]
mod tests {
    use client::ConsumerRecord;
    use model::TopicPartition;
    use wire::records::RecordHeaders;

    use super::*;
    use crate::record_format;

    fn text() -> LineFormat {
        LineFormat {
            topic: "t".to_owned(),
            ..LineFormat::default()
        }
    }

    fn json() -> LineFormat {
        LineFormat {
            is_json: true,
            partitions: 4,
            ..text()
        }
    }

    #[test]
    fn a_line_is_split_at_the_first_separator() {
        let format = LineFormat {
            key_separator: Some(":".to_owned()),
            ..text()
        };
        let record = format.read(b"k:v:w", 1).unwrap().record;
        assert_eq!(record.key.as_deref(), Some(&b"k"[..]));
        assert_eq!(record.value.as_deref(), Some(&b"v:w"[..]));
        let error = format.read(b"none", 1).unwrap_err();
        assert!(error.contains("no \":\" between"), "{error}");
    }

    #[test]
    fn the_null_text_is_null_in_key_and_value() {
        let format = LineFormat {
            key_separator: Some("=".to_owned()),
            null: Some("NIL".to_owned()),
            ..text()
        };
        let record = format.read(b"NIL=NIL", 1).unwrap().record;
        assert_eq!((record.key, record.value), (None, None));
    }

    #[test]
    fn a_record_that_was_printed_as_json_is_read_as_it_was() {
        let consumed = ConsumerRecord {
            partition: TopicPartition::new("other", 3),
            offset: 42,
            timestamp: 1000,
            timestamp_type: None,
            leader_epoch: 7,
            key: Some(Bytes::from_static(b"\xff\x00")),
            value: None,
            headers: RecordHeaders::from_iter([
                RecordHeader {
                    key: Bytes::from_static(b"h"),
                    value: Some(Bytes::from_static(b"\xfe")),
                },
                RecordHeader {
                    key: Bytes::from_static(b"h"),
                    value: None,
                },
            ]),
        };
        let mut text = Vec::new();
        record_format::json(&(&consumed).into(), &mut text).unwrap();
        let line = json().read(&text, 1).unwrap();
        assert_eq!(line.origin, Origin::at("other", 3, 42));
        let expected = ProducerRecord {
            topic: "t".to_owned(),
            partition: Some(3),
            timestamp: Some(1000),
            key: consumed.key,
            value: None,
            headers: consumed.headers.iter().collect(),
        };
        assert_eq!(line.record, expected);
    }

    #[test]
    fn what_is_no_record_is_refused_with_the_reason() {
        for (line, words) in [
            (r#"{"value": "v""#, "not a JSON object"),
            (r#"["v"]"#, "not a JSON object"),
            (r#"{"key": "k"}"#, "needs a `value`"),
            (r#"{"value": "v", "vlaue": 1}"#, "unknown field `vlaue`"),
            (r#"{"value": {"a": 1}}"#, "must be a string"),
            (r#"{"value": {"base64": "%"}}"#, "invalid base64"),
            (
                r#"{"value": "v", "partition": 4}"#,
                "t-4 does not exist (partition count: 4)",
            ),
            (
                r#"{"value": "v", "partition": -1}"#,
                "must be a non-negative integer",
            ),
            (
                r#"{"value": "v", "timestamp": 1.5}"#,
                "must be a non-negative integer",
            ),
            (
                r#"{"value": "v", "headers": [{"value": "x"}]}"#,
                "a header needs a `key`",
            ),
        ] {
            let error = json().read(line.as_bytes(), 1).unwrap_err();
            assert!(error.contains(words), "{line}: {error}");
        }
        let anew = LineFormat {
            repartitions: true,
            ..json()
        };
        let line = anew.read(br#"{"value": "v", "partition": 4}"#, 9).unwrap();
        assert_eq!((line.record.partition, line.origin), (None, Origin::line(9)));
    }
}
