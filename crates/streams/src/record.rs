//! What flows through a topology, and how its keys and values become bytes.

use client::{Decode, Encode, Encoded, Part, RecordHeaders, Serde, SerdeContext, SerdeError};

use crate::error::{Result, StreamsError};

/// A key or value type that can pass between processors. It is cloned only when a node has several children.
pub trait Data: Clone + 'static {}

impl<T: Clone + 'static> Data for T {}

/// A key or value type that can also be serialized to a topic or a store.
pub trait Storable: Data + Serde {}

impl<T: Data + Serde> Storable for T {}

/// A record passed between processors. Use `Option` for a nullable key or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record<K, V> {
    /// The key.
    pub key: K,
    /// The value.
    pub value: V,
    /// The event time, in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The headers, which sinks write with the record.
    pub headers: RecordHeaders,
}

impl<K, V> Record<K, V> {
    /// Creates a record without headers.
    pub fn new(key: K, value: V, timestamp: i64) -> Record<K, V> {
        Record {
            key,
            value,
            timestamp,
            headers: RecordHeaders::default(),
        }
    }

    /// Maps the key and value, keeping the timestamp and headers.
    pub fn map<K2, V2>(self, map: impl FnOnce(K, V) -> (K2, V2)) -> Record<K2, V2> {
        let (key, value) = map(self.key, self.value);
        Record {
            key,
            value,
            timestamp: self.timestamp,
            headers: self.headers,
        }
    }

    /// Maps the value, keeping the key, timestamp and headers.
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

/// A stored value and its event time: Java's `ValueAndTimestamp`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamped<V> {
    /// The value.
    pub value: V,
    /// The event time, in milliseconds since the Unix epoch.
    pub timestamp: i64,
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
            Err(error) => wait_or_fail(error, "serialize", context)?,
        }
    }
}

/// Reads a key or a value. Waits for a registry with the whole thread.
#[inline]
pub(crate) fn decode<T: Decode>(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<T> {
    loop {
        match T::decode(context, bytes) {
            Ok(value) => return Ok(value),
            Err(error) => wait_or_fail(error, "deserialize", context)?,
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
        what: format!("cannot {done} a {part} of topic `{}`", context.topic),
        cause: Box::new(cause),
    })
}
