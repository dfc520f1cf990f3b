//! What somebody typed, as bytes. What was masked in the record that was edited is put back, and never written as stars.
//! Pure; needs the stack of [`web::aside`].

use std::collections::HashMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use client::{Bytes, ConsumerRecord, ProducerRecord, RecordHeader};
use schemas::dynamic::Codec;
use serde_json::Value;

use super::masks::{Masks, STARS};
use super::origin::masking;
use super::record::{Decoder, HEADERS, Part, Record};
use super::types::{Draft, Encoding, Format, Input};

pub(super) const UNCOVERED: &str = "cannot copy masked fields to a topic that lacks the same masks";
const HAS_STARS: &str =
    "cannot produce a mask placeholder (******); leave it in its original field, or enter a real value";

/// The record that was edited.
pub(super) struct Original {
    pub(super) raw: ConsumerRecord,
    pub(super) shown: Record,
    pub(super) decoder: Arc<Decoder>,
}

pub(super) struct Encoder {
    pub(super) topic: String,
    pub(super) masks: Arc<Masks>,
    pub(super) codecs: HashMap<i32, Arc<Codec>>,
    pub(super) original: Option<Original>,
}

impl Encoder {
    pub(super) fn encode(&self, draft: &Draft) -> Result<ProducerRecord, String> {
        if draft.headers.len() > HEADERS {
            return Err(format!("the record exceeds the limit of {HEADERS} headers"));
        }
        let original = self.original.as_ref();
        let mut takes_masked = false;
        let mut part = |name: &str, input: &Input, was: Option<(&Bytes, &Part)>| {
            let is_masked = was.is_some_and(|(_, shown)| shown.is_masked());
            takes_masked |= is_masked && (has_stars(input) || input.encoding == Encoding::Same);
            self.part(name, input, was)
                .map_err(|reason| format!("{name}: {reason}"))
        };
        let key = part(
            "key",
            &draft.key,
            original.and_then(|it| it.raw.key.as_ref().zip(it.shown.key.as_ref())),
        )?;
        let was = original.and_then(|it| it.raw.value.as_ref().zip(it.shown.value.as_ref()));
        let value = part("value", &draft.value, was)?;
        let had: Vec<RecordHeader> = original
            .iter()
            .flat_map(|it| it.raw.headers.iter().take(HEADERS))
            .collect();
        let mut headers = Vec::new();
        for header in &draft.headers {
            let mut key = Bytes::from(header.name.clone());
            let mut was = None;
            if header.value.encoding == Encoding::Same {
                let index = header.value.text.parse::<usize>().ok();
                let found = index.and_then(|at| had.get(at).zip(original?.shown.headers.get(at)));
                // Under another name it would not be masked.
                let (raw, shown) = found
                    .filter(|(_, it)| it.name == header.name)
                    .ok_or("header not found in the original record")?;
                (key, was) = (raw.key.clone(), raw.value.as_ref().zip(shown.value.as_ref()));
            }
            headers.push(RecordHeader {
                key,
                value: part("header", &header.value, was)?,
            });
        }
        if let Some(Original { raw, .. }) = original.filter(|_| takes_masked) {
            let there = masking(
                &self.masks,
                &self.topic,
                headers.iter().map(RecordHeader::borrowed),
            );
            if !there.covers(&masking(
                &self.masks,
                &raw.partition.topic,
                raw.headers.borrowed(),
            )) {
                return Err(UNCOVERED.to_owned());
            }
        }
        Ok(ProducerRecord {
            topic: self.topic.clone(),
            partition: draft.partition,
            timestamp: None,
            key,
            value,
            headers,
        })
    }

    /// `was` is that part of the original: as it was written, and as it was shown.
    fn part(&self, name: &str, input: &Input, was: Option<(&Bytes, &Part)>) -> Result<Option<Bytes>, String> {
        if input.encoding == Encoding::Same {
            self.original
                .as_ref()
                .ok_or("encoding `same` requires an original record")?;
            return Ok(was.map(|(bytes, _)| bytes.clone()));
        }
        match was {
            _ if !has_stars(input) => self.bytes(input),
            Some((bytes, shown)) if shown.is_masked() => self.restored(input, bytes, shown).map(Some),
            _ if self.masks.of(&[&self.topic]).then(name).hides_any() || self.was_masked(name) => {
                Err(HAS_STARS.to_owned())
            }
            _ => self.bytes(input),
        }
    }

    fn was_masked(&self, name: &str) -> bool {
        self.original.as_ref().is_some_and(|Original { raw, .. }| {
            masking(&self.masks, &raw.partition.topic, raw.headers.borrowed())
                .then(name)
                .hides_any()
        })
    }

    fn bytes(&self, input: &Input) -> Result<Option<Bytes>, String> {
        let text = &input.text;
        let packed = || text.split_ascii_whitespace().collect::<String>();
        Ok(Some(match input.encoding {
            Encoding::Null | Encoding::Same => return Ok(None),
            Encoding::Text => text.clone().into(),
            Encoding::Json => parsed(text).map(|_| text.clone().into())?,
            Encoding::Schema => parsed(text).and_then(|_| self.by_schema(input, text))?,
            Encoding::Base64 => BASE64_STANDARD_NO_PAD
                .decode(packed().trim_end_matches('='))
                .map_err(|_| "invalid base64")?
                .into(),
            Encoding::Integer => {
                let number: i64 = text.trim().parse().map_err(|_| "invalid 64-bit integer")?;
                number.to_be_bytes().to_vec().into()
            }
            Encoding::Hex => {
                let digits: Vec<Option<u8>> = packed()
                    .chars()
                    .map(|it| it.to_digit(16).map(|it| it as u8))
                    .collect();
                let bytes = digits
                    .chunks(2)
                    .map(|pair| Some(pair[0]? << 4 | (*pair.get(1)?)?));
                bytes
                    .collect::<Option<Bytes>>()
                    .ok_or("invalid hex: expected two digits (0-9, a-f) per byte")?
            }
        }))
    }

    fn by_schema(&self, input: &Input, json: &str) -> Result<Bytes, String> {
        let (id, codec) = input
            .schema_id
            .and_then(|id| self.codecs.get_key_value(&id))
            .ok_or("a subject is required")?;
        let message = Some(input.message.as_str()).filter(|it| !it.is_empty());
        let bytes = codec.encode_exported(*id, json.as_bytes(), message);
        bytes
            .map(Bytes::from)
            .map_err(|error| format!("does not match schema {id}: {error}"))
    }

    /// An edited part with what its stars stand for. Only in the form that it had: there the same masks find it again.
    fn restored(&self, input: &Input, bytes: &Bytes, shown: &Part) -> Result<Bytes, String> {
        let is_alike = match input.encoding {
            Encoding::Json => shown.format == Format::Json,
            Encoding::Schema => shown.schema_id.is_some() && shown.schema_id == input.schema_id,
            _ => false,
        };
        let plain = self
            .original
            .as_ref()
            .and_then(|it| it.decoder.unmasked(bytes, Format::Auto).fields);
        let (Some(masked), Some(plain), true) = (&shown.fields, plain, is_alike) else {
            return Err(HAS_STARS.to_owned());
        };
        let mut edited = parsed(&input.text)?;
        if !restore(&mut edited, masked, &plain) {
            return Err(HAS_STARS.to_owned());
        }
        match input.encoding {
            Encoding::Json => Ok(edited.to_string().into()),
            // The reason might quote what is masked.
            _ => self
                .by_schema(input, &edited.to_string())
                .map_err(|_| "does not match the schema".to_owned()),
        }
    }
}

fn has_stars(input: &Input) -> bool {
    input.encoding != Encoding::Null && input.text.contains(STARS)
}

fn parsed(text: &str) -> Result<Value, String> {
    crate::bounds::parsed(text.as_bytes())
}

/// False if there are stars where the original has none.
fn restore(edited: &mut Value, masked: &Value, plain: &Value) -> bool {
    match edited {
        Value::String(text) if text.contains(STARS) => {
            let is_untouched = edited == masked;
            edited.clone_from(plain);
            is_untouched
        }
        Value::Object(fields) => fields
            .iter_mut()
            .all(|(name, it)| restore(it, &masked[name], &plain[name])),
        // In a list that has grown or shrunk, nobody knows which item was which.
        Value::Array(items) if masked.as_array().is_none_or(|it| it.len() != items.len()) => {
            items.iter_mut().all(|it| restore(it, &Value::Null, &Value::Null))
        }
        Value::Array(items) => items
            .iter_mut()
            .enumerate()
            .all(|(at, it)| restore(it, &masked[at], &plain[at])),
        _ => true,
    }
}
