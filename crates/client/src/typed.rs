//! Sending and reading keys and values as types. What the bytes are is for the types to say: see [`crate::serdes`].

use std::cell::Cell;
use std::sync::Arc;

use wire::records::HeaderRef;

use crate::client::Client;
use crate::consumer::{Consumer, ConsumerRecord};
use crate::error::ClientError;
use crate::producer::{Producer, RecordView, Sent};
use crate::serdes::{Decode, Encode, Encoded, Part, Resources, SerdeContext, SerdeError};

/// The largest buffer that a thread keeps for its next record.
const SCRATCH_MAX: usize = 1 << 20;

thread_local! {
    /// Taken for the time of a send, so that one which waits shares it with nobody.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// A record to send, with a borrowed key and value that implement [`Encode`].
#[derive(Debug)]
pub struct TypedRecord<'a, K: ?Sized, V: ?Sized> {
    /// The topic.
    pub topic: &'a str,
    /// The partition. If `None`, the producer chooses by the serialized key, or balances the load if there is
    /// no key.
    pub partition: Option<i32>,
    /// The timestamp in milliseconds since the Unix epoch; `None` uses the current time.
    pub timestamp: Option<i64>,
    /// The key; `&()` for none.
    pub key: &'a K,
    /// The value. `&()` or `&None` is a tombstone, which deletes the key in a compacted topic.
    pub value: &'a V,
    /// The headers, in order.
    pub headers: &'a [HeaderRef<'a>],
}

impl<'a, K: ?Sized, V: ?Sized> TypedRecord<'a, K, V> {
    /// Creates a record with no partition, timestamp or headers.
    pub fn new(topic: &'a str, key: &'a K, value: &'a V) -> Self {
        TypedRecord {
            topic,
            partition: None,
            timestamp: None,
            key,
            value,
            headers: &[],
        }
    }
}

impl Producer {
    /// Like [`Producer::send`], but serializes the key and value. `&()` is null. Allocates only batches and
    /// whatever the format allocates.
    ///
    /// A format that uses a schema registry waits up to `max.block.ms` for it on the first record for a
    /// topic. A serialization failure is [`ClientError::Unwritable`]. If this fails or is dropped, the record
    /// is not sent.
    pub async fn send_typed<K, V>(&self, topic: &str, key: &K, value: &V) -> Result<Sent, ClientError>
    where
        K: Encode + ?Sized,
        V: Encode + ?Sized,
    {
        self.send_typed_record(&TypedRecord::new(topic, key, value)).await
    }

    /// Like [`Producer::send_typed`], with a partition, timestamp or headers.
    pub async fn send_typed_record<K, V>(&self, record: &TypedRecord<'_, K, V>) -> Result<Sent, ClientError>
    where
        K: Encode + ?Sized,
        V: Encode + ?Sized,
    {
        let mut bytes = SCRATCH.try_with(Cell::take).unwrap_or_default();
        bytes.clear();
        let key = self
            .append_part(record.topic, Part::Key, record.key, &mut bytes)
            .await?;
        let middle = bytes.len();
        let value = self
            .append_part(record.topic, Part::Value, record.value, &mut bytes)
            .await?;
        let view = RecordView {
            topic: record.topic,
            partition: record.partition,
            timestamp: record.timestamp,
            key: (key == Encoded::Present).then(|| &bytes[..middle]),
            value: (value == Encoded::Present).then(|| &bytes[middle..]),
            headers: record.headers,
        };
        let sent = self.send_view(&view).await;
        if bytes.capacity() <= SCRATCH_MAX {
            // A thread that is ending has no use for it.
            let _ = SCRATCH.try_with(|scratch| scratch.set(bytes));
        }
        sent
    }

    async fn append_part<T: Encode + ?Sized>(
        &self,
        topic: &str,
        part: Part,
        what: &T,
        out: &mut Vec<u8>,
    ) -> Result<Encoded, ClientError> {
        let (resources, max_block) = self.for_formats();
        let context = SerdeContext {
            topic,
            part,
            resources,
        };
        let (start, mut began) = (out.len(), None);
        let cause = loop {
            let encoded = what.encode(&context, out);
            if !matches!(encoded, Ok(Encoded::Present)) {
                out.truncate(start);
            }
            let wait = match encoded {
                Ok(encoded) => return Ok(encoded),
                Err(SerdeError::Waiting(wait)) => wait,
                Err(cause) => break cause,
            };
            let began = *began.get_or_insert_with(tokio::time::Instant::now);
            match tokio::time::timeout(max_block.saturating_sub(began.elapsed()), wait).await {
                Ok(Ok(())) => {}
                Ok(Err(cause)) => break cause,
                Err(_) => {
                    break SerdeError::Unavailable(format!(
                        "timed out after {} ms (max.block.ms) waiting for the schema or another resource",
                        max_block.as_millis()
                    ));
                }
            }
        };
        Err(ClientError::Unwritable {
            topic: topic.into(),
            part,
            cause: Arc::new(cause),
        })
    }
}

impl ConsumerRecord {
    /// Deserializes the key, for a format that needs no resources; otherwise use [`Consumer::decode`]. Fails
    /// with [`ClientError::Unreadable`].
    pub fn key_as<T: Decode>(&self) -> Result<T, ClientError> {
        let read = self.read_part(Part::Key, &Resources::default());
        read.map_err(|cause| self.unreadable(Part::Key, cause))
    }

    /// Deserializes the value, like [`ConsumerRecord::key_as`]. Use an `Option` if it can be null.
    pub fn value_as<T: Decode>(&self) -> Result<T, ClientError> {
        let read = self.read_part(Part::Value, &Resources::default());
        read.map_err(|cause| self.unreadable(Part::Value, cause))
    }

    fn read_part<T: Decode>(&self, part: Part, resources: &Resources) -> Result<T, SerdeError> {
        let bytes = match part {
            Part::Key => &self.key,
            Part::Value => &self.value,
        };
        let topic = &self.partition.topic;
        T::decode(
            &SerdeContext {
                topic,
                part,
                resources,
            },
            bytes.as_deref(),
        )
    }

    fn unreadable(&self, part: Part, cause: SerdeError) -> ClientError {
        ClientError::Unreadable {
            partition: self.partition.clone(),
            offset: self.offset,
            part,
            cause: Arc::new(cause),
        }
    }
}

impl Client {
    /// Deserializes a record's key and value with this client's resources. If a format queries a schema
    /// registry, waits up to the registry client's timeout.
    ///
    /// Fails with [`ClientError::Unreadable`], which is retriable if the registry is at fault. The record is
    /// only borrowed, so after a failure or cancellation you can retry it, decode it as another type, or set
    /// it aside.
    pub async fn decode<K: Decode, V: Decode>(&self, record: &ConsumerRecord) -> Result<(K, V), ClientError> {
        let key = self.decode_part(record, Part::Key).await?;
        Ok((key, self.decode_part(record, Part::Value).await?))
    }

    async fn decode_part<T: Decode>(&self, record: &ConsumerRecord, part: Part) -> Result<T, ClientError> {
        loop {
            let wait = match record.read_part(part, self.resources()) {
                Ok(read) => return Ok(read),
                Err(SerdeError::Waiting(wait)) => wait,
                Err(cause) => return Err(record.unreadable(part, cause)),
            };
            wait.await.map_err(|cause| record.unreadable(part, cause))?;
        }
    }
}

impl Consumer {
    /// Calls [`Client::decode`] on this consumer's client. A poll advances the position past a record whether
    /// or not it can be decoded. To stop at a record, seek to its offset before the next commit.
    pub fn decode<K: Decode, V: Decode>(
        &self,
        record: &ConsumerRecord,
    ) -> impl Future<Output = Result<(K, V), ClientError>> {
        // Not an `async fn`, which would hold the consumer and be `Send` only if that is `Sync`.
        self.for_formats().decode(record)
    }
}
