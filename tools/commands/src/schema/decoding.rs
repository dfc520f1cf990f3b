//! Keys and values in the registry's wire format as JSON, for `gracchus consume`. What cannot be decoded stays as it is, with a warning.

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Client, ConsumerRecord};
use console::messages::Decoder;
use gracchus_terminal::output::harmless;
use schemas::dynamic::{Codec, Style, schema_id};
use schemas::{Registry, RegistryError};

use super::locate::{Locator, NO_REGISTRY};
use super::source::{NotFound, Selector};

const CODEC_BYTES_MAX: usize = 256 << 20;
/// Any binary data that starts with a zero byte seems to have an id. After so many unknown ones, lookups pause.
const MISSES_MAX: usize = 100;
const PAUSE: Duration = Duration::from_secs(30);
const WARNINGS_MAX: u64 = 3;

/// A decoded key or value.
#[derive(Debug)]
pub(crate) struct Decoded {
    pub(crate) schema_id: i32,
    pub(crate) json: String,
    /// Its Protobuf message.
    pub(crate) message: Option<String>,
}

/// A record with those of its parts that have a schema.
#[derive(Debug)]
pub(crate) struct Message<'a> {
    pub(crate) record: &'a ConsumerRecord,
    pub(crate) key: Option<Decoded>,
    pub(crate) value: Option<Decoded>,
}

impl<'a> From<&'a ConsumerRecord> for Message<'a> {
    fn from(record: &'a ConsumerRecord) -> Message<'a> {
        Message {
            record,
            key: None,
            value: None,
        }
    }
}

impl Message<'_> {
    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.key
            .as_ref()
            .map(|it| it.json.as_bytes())
            .or(self.record.key.as_deref())
    }

    pub(crate) fn value(&self) -> Option<&[u8]> {
        self.value
            .as_ref()
            .map(|it| it.json.as_bytes())
            .or(self.record.value.as_deref())
    }
}

pub(crate) struct Decoding {
    client: Client,
    /// `None` turns decoding off.
    locator: Option<Locator>,
    registry: Option<Registry>,
    /// Holds the schemas, which the console's filters use too.
    pub(crate) decoder: Decoder,
    codec_bytes: usize,
    misses: usize,
    /// Since when and why the registry is not asked.
    pause: Option<(Instant, String)>,
    failures: u64,
    /// Why a registry that exists could not be asked.
    pub(crate) outage: Option<String>,
    /// What was not decoded because of that.
    pub(crate) lacks_key: bool,
    pub(crate) lacks_value: bool,
}

impl Decoding {
    pub(crate) fn new(client: Client, locator: Option<Locator>) -> Decoding {
        Decoding {
            client,
            locator,
            registry: None,
            decoder: Decoder::default(),
            codec_bytes: 0,
            misses: 0,
            pause: None,
            failures: 0,
            outage: None,
            lacks_key: false,
            lacks_value: false,
        }
    }

    pub(crate) async fn decode<'a>(&mut self, record: &'a ConsumerRecord) -> Message<'a> {
        if self.codec_bytes > CODEC_BYTES_MAX {
            (self.decoder, self.codec_bytes) = Default::default();
        }
        let mut message = Message::from(record);
        for (name, bytes, decoded) in [
            ("key", &record.key, &mut message.key),
            ("value", &record.value, &mut message.value),
        ] {
            let Some((id @ 1.., payload)) = bytes
                .as_deref()
                .filter(|_| self.locator.is_some())
                .and_then(schema_id)
            else {
                continue;
            };
            let codec = match self.decoder.codecs.get(&id) {
                Some(known) => known.clone(),
                None => Box::pin(self.look_up(id)).await,
            };
            if codec.is_err() && self.outage.is_some() {
                self.lacks_value |= name == "value";
                self.lacks_key |= name == "key" && payload.len() != 3;
            }
            match codec.and_then(|it| {
                it.decode_to_text(payload, Style::Plain)
                    .map(|json| Decoded {
                        schema_id: id,
                        json,
                        message: it.message_name(payload),
                    })
                    .map_err(|error| format!("schema id {id}: {error}"))
            }) {
                Ok(part) => *decoded = Some(part),
                // Eight bytes are more likely a long.
                Err(_) if payload.len() == 3 => {}
                Err(cause) => self.warn(name, record, &cause),
            }
        }
        if self.locator.is_some()
            && message.value.is_none()
            && record.headers.borrowed().any(|it| it.key == b"__value_schema_id")
        {
            self.warn("value", record, "a schema id in a header is not supported");
        }
        message
    }

    async fn look_up(&mut self, id: i32) -> Result<Arc<Codec>, String> {
        if self
            .pause
            .take_if(|(since, _)| since.elapsed() >= PAUSE)
            .is_some()
        {
            self.misses = 0;
            self.decoder.codecs.retain(|_, codec| codec.is_ok());
        }
        if let Some((_, cause)) = &self.pause {
            return Err(cause.clone());
        }
        let fetched = self.fetch(id).await.map(Arc::new);
        let is_about_id = |error: &anyhow::Error| {
            error.is::<NotFound>() || matches!(error.downcast_ref(), Some(RegistryError::Schema(_)))
        };
        match &fetched {
            Ok(codec) => self.codec_bytes += codec.weight(),
            Err(error) if is_about_id(error) && self.misses < MISSES_MAX => self.misses += 1,
            Err(error) => {
                if !is_about_id(error) && error.to_string() != NO_REGISTRY {
                    self.outage = Some(format!("{error:#}"));
                }
                self.registry = None;
                return Err(self
                    .pause
                    .insert((Instant::now(), format!("{error:#}")))
                    .1
                    .clone());
            }
        }
        self.decoder
            .codecs
            .entry(id)
            .or_insert(fetched.map_err(|error| format!("{error:#}")))
            .clone()
    }

    async fn fetch(&mut self, id: i32) -> anyhow::Result<Codec> {
        let registry = match (&mut self.registry, &self.locator) {
            (Some(registry), _) => registry,
            (none, Some(locator)) => none.insert(locator.require(&self.client).await?),
            (None, None) => anyhow::bail!("decoding is off"),
        };
        Ok(Selector::Id(id).codec(registry).await?.1)
    }

    fn warn(&mut self, part: &str, record: &ConsumerRecord, cause: &str) {
        self.failures += 1;
        if self.failures == 1 || (self.failures <= WARNINGS_MAX && self.pause.is_none()) {
            eprintln!(
                "warning: cannot decode the {part} at offset {} of {}: {}",
                record.offset,
                record.partition,
                harmless(cause)
            );
        }
    }

    pub(crate) fn report(&self) {
        if self.failures > 1 {
            eprintln!(
                "warning: {} keys or values were not decoded; --raw turns decoding off",
                self.failures
            );
        }
    }
}
