//! What flows through a topology, and how its keys and values become bytes.

use std::fmt;

use client::{
    ConsumerRecord, Decode, Encode, Encoded, Part, RecordHeaders, Serde, SerdeContext, SerdeError,
    TopicPartition,
};

use crate::error::{Result, StreamsError};

/// What can be a key or a value between processors. It is cloned only where a node has several children.
pub trait Data: Clone + 'static {}

impl<T: Clone + 'static> Data for T {}

/// What can also lie in a topic or in a store.
pub trait Storable: Data + Serde {}

impl<T: Data + Serde> Storable for T {}

/// A record between processors. Nothing is null but what is an `Option`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
    /// The time of the event, in milliseconds since 1970.
    pub timestamp: i64,
    /// The headers, which sinks write with it.
    pub headers: RecordHeaders,
}

impl<K, V> Record<K, V> {
    /// A record without headers.
    pub fn new(key: K, value: V, timestamp: i64) -> Record<K, V> {
        Record {
            key,
            value,
            timestamp,
            headers: RecordHeaders::default(),
        }
    }

    /// Another key and value, at the same time and with the same headers.
    pub fn map<K2, V2>(self, map: impl FnOnce(K, V) -> (K2, V2)) -> Record<K2, V2> {
        let (key, value) = map(self.key, self.value);
        Record {
            key,
            value,
            timestamp: self.timestamp,
            headers: self.headers,
        }
    }

    /// Another value, with the same key, time and headers.
    #[inline]
    pub fn map_value<V2>(self, map: impl FnOnce(&K, V) -> V2) -> Record<K, V2> {
        let (value, rest) = self.take_value();
        let value = map(&rest.key, value);
        rest.with_value(value)
    }

    #[inline]
    pub(crate) fn with_value<V2>(self, value: V2) -> Record<K, V2> {
        self.map(|key, _| (key, value))
    }

    /// The value, and all else.
    #[inline]
    pub(crate) fn take_value(self) -> (V, Record<K, ()>) {
        let rest = Record {
            key: self.key,
            value: (),
            timestamp: self.timestamp,
            headers: self.headers,
        };
        (self.value, rest)
    }
}

/// A value of a store, with the time of the event that made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamped<V> {
    /// The value.
    pub value: V,
    /// Milliseconds since 1970.
    pub timestamp: i64,
}

/// Where a record was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The partition.
    pub partition: TopicPartition,
    /// The place in it.
    pub offset: i64,
}

impl Origin {
    pub(crate) fn of(record: &ConsumerRecord) -> Origin {
        Origin {
            partition: record.partition.clone(),
            offset: record.offset,
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} of {}", self.offset, self.partition)
    }
}

/// Appends the bytes of a key or a value; nothing where it is null or fails. Waits for a registry with the whole thread.
#[inline]
pub(crate) fn encode<T: Encode + ?Sized>(
    value: &T,
    context: &SerdeContext<'_>,
    out: &mut Vec<u8>,
) -> Result<Encoded> {
    let start = out.len();
    loop {
        let encoded = value.encode(context, out);
        if !matches!(encoded, Ok(Encoded::Present)) {
            out.truncate(start);
        }
        match encoded {
            Ok(encoded) => return Ok(encoded),
            Err(error) => wait_or_fail(error, "written to", context)?,
        }
    }
}

/// Reads a key or a value. Waits for a registry with the whole thread.
#[inline]
pub(crate) fn decode<T: Decode>(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<T> {
    loop {
        match T::decode(context, bytes) {
            Ok(value) => return Ok(value),
            Err(error) => wait_or_fail(error, "read from", context)?,
        }
    }
}

#[cold]
fn wait_or_fail(error: SerdeError, done: &str, context: &SerdeContext<'_>) -> Result {
    let waited = match error {
        SerdeError::Waiting(wait) => wait.block(),
        error => Err(error),
    };
    let part = match context.part {
        Part::Key => "key",
        Part::Value => "value",
    };
    waited.map_err(|cause| StreamsError::Serde {
        what: format!("a {part} cannot be {done} `{}`", context.topic),
        cause: Box::new(cause),
    })
}
