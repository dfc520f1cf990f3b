//! JSON as keys and values in the registry's wire format, for `gracchus produce`. It never registers a schema.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use bytes::Bytes;
use clap::Args;
use client::Client;
use schemas::dynamic::{Codec, Style, read_json, schema_id};
use schemas::{Registry, SchemaType, Version};

use super::locate::{Locator, RegistryArgs};
use super::source::{NotFound, Selector};
use crate::connect::Connect;
use crate::input_source::Input;
use crate::record_input::{Exported, Line};

/// How long a warning may delay a plain produce.
const ADVICE_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug, Args)]
pub(crate) struct EncodingArgs {
    /// Encode JSON or CSV with the latest schemas of the subjects TOPIC-value and, if it exists, TOPIC-key
    #[arg(long)]
    encode: bool,
    /// Encode values with this schema: SUBJECT, SUBJECT:VERSION or an id
    #[arg(long, value_name = "SCHEMA", visible_alias = "schema", alias = "schema-id")]
    value_schema: Option<Selector>,
    /// Encode keys with this schema
    #[arg(long, value_name = "SCHEMA")]
    key_schema: Option<Selector>,
    /// Protobuf message of the values [default: the first in the schema]
    #[arg(long, value_name = "NAME")]
    message: Option<String>,
    #[command(flatten)]
    registry: RegistryArgs,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Key,
    Value,
}

pub(crate) struct Encoding {
    client: Client,
    locator: Locator,
    registry: Option<Registry>,
    codecs: HashMap<i32, Codec>,
    /// The ids that flags chose.
    key: Option<i32>,
    value: Option<i32>,
    message: Option<String>,
    input: Input,
    /// Whether `--encode` has found no subject for keys.
    lacks_key_subject: bool,
    has_advised: bool,
}

impl EncodingArgs {
    pub(crate) async fn open(
        &self,
        client: &Client,
        connect: &Connect,
        topic: &str,
        input: Input,
    ) -> anyhow::Result<Encoding> {
        let mut encoding = Encoding {
            client: client.clone(),
            locator: self.registry.locator(connect)?,
            registry: None,
            codecs: HashMap::new(),
            key: None,
            value: None,
            message: self.message.clone(),
            input,
            lacks_key_subject: false,
            has_advised: input == Input::Raw,
        };
        let latest = |part: &str| {
            self.encode
                .then(|| Selector::Subject(format!("{topic}-{part}"), Version::Latest))
        };
        if let Some(selector) = self.value_schema.clone().or(latest("value")) {
            encoding.value = Some(encoding.load(&selector).await?);
        }
        if let Some(selector) = self.key_schema.clone().or(latest("key")) {
            encoding.key = match encoding.load(&selector).await {
                Err(error) if error.is::<NotFound>() && self.key_schema.is_none() => None,
                loaded => Some(loaded?),
            };
        }
        encoding.lacks_key_subject = self.encode && encoding.key.is_none();
        Ok(encoding)
    }

    /// Whether any flag asks for a schema.
    pub(crate) fn is_on(&self) -> bool {
        self.encode || self.value_schema.is_some() || self.key_schema.is_some()
    }
}

impl Encoding {
    async fn load(&mut self, selector: &Selector) -> anyhow::Result<i32> {
        let registry = match &mut self.registry {
            Some(registry) => registry,
            none => none.insert(self.locator.require(&self.client).await?),
        };
        let (id, codec) = selector.codec(registry).await?;
        self.codecs.insert(id, codec);
        Ok(id)
    }

    /// Replaces the key and the value of a line's record where a schema applies.
    pub(crate) async fn encode(&mut self, line: &mut Line) -> anyhow::Result<()> {
        if !self.has_advised && self.value.is_none() && line.record.value.is_some() {
            self.has_advised = true;
            Box::pin(self.advise(line)).await;
        }
        let [key, value] = &line.exported;
        ensure!(
            !self.lacks_key_subject || *key == Exported::default(),
            "the exported key has a schema, but subject {}-key does not exist; register it, or use --key-schema",
            line.record.topic
        );
        let typed = self
            .key
            .zip(line.key_field.as_ref())
            .and_then(|(id, json)| self.codecs[&id].encode_text(id, json, None).ok());
        match typed {
            Some(encoded) => line.record.key = Some(encoded.into()),
            None => self
                .part(Part::Key, &mut line.record.key, key)
                .await
                .context("key")?,
        }
        self.part(Part::Value, &mut line.record.value, value)
            .await
            .context("value")
    }

    async fn part(
        &mut self,
        part: Part,
        bytes: &mut Option<Bytes>,
        exported: &Exported,
    ) -> anyhow::Result<()> {
        let chosen = if part == Part::Key { self.key } else { self.value };
        let (Some(id), Some(text)) = (
            chosen.or(exported.schema_id),
            exported.json.as_ref().or(bytes.as_ref()),
        ) else {
            return Ok(());
        };
        if !self.codecs.contains_key(&id) {
            Box::pin(self.load(&Selector::Id(id))).await?;
        }
        ensure!(
            !text.starts_with(&[0]),
            "it is already encoded; produce it without a schema, or export it again without --raw"
        );
        let flag = self.message.as_ref().filter(|_| part == Part::Value);
        let (codec, message) = (&self.codecs[&id], flag.or(exported.message.as_ref()).cloned());
        // JSON has neither a union's branch nor unknown fields, so the exported bytes are kept while they mean the same.
        if let Some((_, payload)) = bytes.as_deref().and_then(schema_id)
            && codec.schema_type() != SchemaType::Json
            && codec.message_name(payload) == message
            && let (Ok(original), Ok(now)) = (codec.decode(payload, Style::Plain), read_json(text))
            && original == now
        {
            *bytes = Some([&[0][..], &id.to_be_bytes(), payload].concat().into());
            return Ok(());
        }
        let encode = |json: &[u8]| match flag {
            Some(_) => codec.encode_text(id, json, message.as_deref()),
            None => codec.encode_exported(id, json, message.as_deref()),
        };
        let encoded = match (part, self.input) {
            (Part::Value, Input::Csv) => codec
                .typed_row(text, message.as_deref())
                .and_then(|row| encode(row.as_bytes())),
            (Part::Value, Input::JsonArray) => encode(text),
            // Outside JSON a string, as most keys are, needs no quotes.
            _ => encode(text).or_else(|error| {
                let bare = str::from_utf8(text)
                    .ok()
                    .filter(|it| exported.json.is_none() && !it.starts_with(['{', '[']));
                bare.and_then(|it| {
                    codec
                        .encode(id, &it.into(), Style::Plain, message.as_deref())
                        .ok()
                })
                .ok_or(error)
            }),
        };
        *bytes = Some(
            encoded
                .map_err(|error| anyhow!("{error} (schema id {id})"))?
                .into(),
        );
        Ok(())
    }

    /// Warns if the first value is not written as its user may expect.
    async fn advise(&mut self, line: &Line) {
        let (topic, [_, exported]) = (&line.record.topic, &line.exported);
        if exported.schema_id.is_some() {
            return;
        }
        if line.record.value.as_ref().is_some_and(|it| it.starts_with(&[0])) {
            if exported.json.is_some() {
                eprintln!(
                    "note: writing the exported bytes unchanged; after an edit, or for another registry, add --encode"
                );
            }
            return;
        }
        let subject = Selector::Subject(format!("{topic}-value"), Version::Latest);
        if let Ok(Ok(_)) = tokio::time::timeout(ADVICE_TIMEOUT, self.load(&subject)).await {
            eprintln!(
                "warning: subject {topic}-value exists, but the values are written without a schema; --encode uses it"
            );
        }
    }
}
