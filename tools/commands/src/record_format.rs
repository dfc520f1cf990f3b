//! How `gracchus consume` prints a record: a template, or a JSON object a line.

use std::io::{self, Write as _};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use client::ConsumerRecord;
use gracchus_terminal::times::Moment;

use crate::schema::decoding::{Decoded, Message};

/// Longer keys are cut in tables.
const KEY_WIDTH: usize = 22;

/// A template: text with places for the parts of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Template {
    pieces: Vec<Piece>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Epoch,
    Headers,
    Key,
    Value,
    DecodedKey,
    DecodedValue,
}

impl Template {
    /// Reads a template: `%t` topic, `%p` partition, `%o` offset, `%T` timestamp, `%e` leader epoch, `%h` headers, `%k`
    /// key, `%v` value, `%K` and `%V` the same decoded, `%%` a percent sign, and `\n`, `\t`, `\r`, `\0`, `\\`.
    pub(crate) fn parse(text: &str) -> Result<Template, String> {
        let mut pieces = Vec::new();
        let mut plain = String::new();
        let mut letters = text.chars();
        while let Some(letter) = letters.next() {
            match letter {
                '%' => {
                    let piece = match letters.next() {
                        Some('%') => {
                            plain.push('%');
                            continue;
                        }
                        Some('t') => Piece::Topic,
                        Some('p') => Piece::Partition,
                        Some('o') => Piece::Offset,
                        Some('T') => Piece::Timestamp,
                        Some('e') => Piece::Epoch,
                        Some('h') => Piece::Headers,
                        Some('k') => Piece::Key,
                        Some('K') => Piece::DecodedKey,
                        Some('V') => Piece::DecodedValue,
                        Some('v' | 's') => Piece::Value,
                        other => {
                            let given = other.map(String::from).unwrap_or_default();
                            return Err(format!(
                                "unknown placeholder `%{given}`; expected %t %p %o %T %e %h %k %v %K %V"
                            ));
                        }
                    };
                    if !plain.is_empty() {
                        pieces.push(Piece::Text(std::mem::take(&mut plain).into_bytes()));
                    }
                    pieces.push(piece);
                }
                '\\' => plain.push(match letters.next() {
                    Some('n') => '\n',
                    Some('t') => '\t',
                    Some('r') => '\r',
                    Some('0') => '\0',
                    Some('\\') => '\\',
                    other => {
                        return Err(format!(
                            "unknown escape sequence `\\{}`",
                            other.map(String::from).unwrap_or_default()
                        ));
                    }
                }),
                letter => plain.push(letter),
            }
        }
        if !plain.is_empty() {
            pieces.push(Piece::Text(plain.into_bytes()));
        }
        Ok(Template { pieces })
    }

    /// Whether it prints a decoded key or value.
    pub(crate) fn decodes(&self) -> bool {
        self.pieces
            .iter()
            .any(|it| matches!(it, Piece::DecodedKey | Piece::DecodedValue))
    }

    /// Appends a record. What is absent shows as `null`.
    pub(crate) fn write(&self, message: &Message<'_>, out: &mut Vec<u8>) {
        let record = message.record;
        let bytes = |value: &Option<Bytes>, out: &mut Vec<u8>| {
            out.extend_from_slice(value.as_deref().unwrap_or(b"null"))
        };
        for piece in &self.pieces {
            match piece {
                Piece::Text(text) => out.extend_from_slice(text),
                Piece::Topic => out.extend_from_slice(record.partition.topic.as_bytes()),
                Piece::Partition => out.extend_from_slice(record.partition.partition.to_string().as_bytes()),
                Piece::Offset => out.extend_from_slice(record.offset.to_string().as_bytes()),
                Piece::Timestamp => out.extend_from_slice(record.timestamp.to_string().as_bytes()),
                Piece::Epoch => out.extend_from_slice(record.leader_epoch.to_string().as_bytes()),
                Piece::Headers => {
                    for (index, header) in record.headers.iter().enumerate() {
                        if index > 0 {
                            out.push(b',');
                        }
                        out.extend_from_slice(&header.key);
                        out.push(b'=');
                        bytes(&header.value, out);
                    }
                }
                Piece::Key => bytes(&record.key, out),
                Piece::Value => bytes(&record.value, out),
                Piece::DecodedKey => out.extend_from_slice(message.key().unwrap_or(b"null")),
                Piece::DecodedValue => out.extend_from_slice(message.value().unwrap_or(b"null")),
            }
        }
    }
}

/// The head of a table of records.
pub(crate) const TABLE_HEAD: &str =
    "TIME                      PARTITION   OFFSET       KEY                    VALUE\n";

/// A record as a line of that table: times of this machine's zone, and a short key.
pub(crate) fn row(message: &Message<'_>) -> String {
    let record = message.record;
    let text = |bytes: Option<&[u8]>| match bytes {
        Some(bytes) => String::from_utf8_lossy(bytes).replace(['\n', '\r', '\t'], " "),
        None => "-".to_owned(),
    };
    let mut key = text(message.key());
    if key.chars().count() > KEY_WIDTH {
        key = key.chars().take(KEY_WIDTH - 1).chain(['\u{2026}']).collect();
    }
    let time = Moment(record.timestamp).clock();
    let (partition, offset) = (record.partition.partition, record.offset);
    format!(
        "{time:<25} {partition:<11} {offset:<12} {key:<KEY_WIDTH$} {}\n",
        text(message.value())
    )
}

/// A record as JSON, which [`super::record_input`] reads. Bytes that are no text stand in base64 under `{"base64": ..}`.
/// A key or value with a schema is given a second time, decoded.
pub(crate) fn json(message: &Message<'_>, out: &mut Vec<u8>) -> io::Result<()> {
    let ConsumerRecord {
        partition,
        offset,
        timestamp,
        key,
        value,
        ..
    } = message.record;
    out.extend(br#"{"headers":"#);
    headers(message.record, out)?;
    member(br#","key":"#, key.as_deref(), out)?;
    write!(
        out,
        r#","offset":{offset},"partition":{},"timestamp":{timestamp}"#,
        partition.partition
    )?;
    member(br#","topic":"#, Some(partition.topic.as_bytes()), out)?;
    member(br#","value":"#, value.as_deref(), out)?;
    for (name, decoded) in [("key", &message.key), ("value", &message.value)] {
        if let Some(Decoded {
            schema_id,
            json,
            message,
        }) = decoded
        {
            write!(out, r#","{name}_schema_id":{schema_id},"{name}_json":{json}"#)?;
            message
                .iter()
                .try_for_each(|it| write!(out, r#","{name}_message":"{it}""#))?;
        }
    }
    out.write_all(b"}\n")
}

/// A record's headers as a JSON array.
pub(crate) fn headers(record: &ConsumerRecord, out: &mut Vec<u8>) -> io::Result<()> {
    out.push(b'[');
    for (index, header) in record.headers.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        member(br#"{"key":"#, Some(&header.key), out)?;
        member(br#","value":"#, header.value.as_deref(), out)?;
        out.push(b'}');
    }
    out.write_all(b"]")
}

fn member(prefix: &[u8], bytes: Option<&[u8]>, out: &mut Vec<u8>) -> io::Result<()> {
    out.extend_from_slice(prefix);
    match bytes.map(str::from_utf8).transpose() {
        Ok(text) => Ok(serde_json::to_writer(out, &text)?),
        Err(_) => out.write_all(as_base64(bytes.unwrap_or_default()).as_bytes()),
    }
}

pub(crate) fn as_base64(bytes: &[u8]) -> String {
    [r#"{"base64":""#, &BASE64_STANDARD.encode(bytes), r#""}"#].concat()
}

#[cfg(test)]
mod tests {
    use model::TopicPartition;
    use wire::records::{RecordHeader, RecordHeaders};

    use super::*;

    fn record() -> ConsumerRecord {
        ConsumerRecord {
            partition: TopicPartition::new("t", 3),
            offset: 42,
            timestamp: 1000,
            timestamp_type: None,
            leader_epoch: 7,
            key: None,
            value: Some(Bytes::from_static(b"v\xff")),
            headers: RecordHeaders::from_iter([RecordHeader {
                key: Bytes::from_static(b"h"),
                value: Some(Bytes::from_static(b"1")),
            }]),
        }
    }

    #[test]
    fn a_template_puts_every_part_in_its_place() {
        let template = Template::parse("%t-%p@%o %T e%e %h %k=%v 100%%\\n").unwrap();
        let mut out = Vec::new();
        template.write(&(&record()).into(), &mut out);
        assert_eq!(out, b"t-3@42 1000 e7 h=1 null=v\xff 100%\n");
    }

    #[test]
    fn a_letter_that_stands_for_nothing_is_named() {
        assert!(Template::parse("%q").unwrap_err().contains("`%q`"));
        assert!(Template::parse("%").is_err());
        assert!(Template::parse("\\x").is_err());
    }

    #[test]
    fn bytes_that_are_no_text_are_base64_in_json() {
        let mut out = Vec::new();
        json(&(&record()).into(), &mut out).unwrap();
        let json: serde_json::Value = serde_json::from_slice(&out).unwrap();
        assert_eq!(json["value"]["base64"], "dv8=");
        assert_eq!(json["key"], serde_json::Value::Null);
        assert_eq!(json["headers"][0]["value"], "1");
    }
}
