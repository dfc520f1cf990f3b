//! What a consumer gives out.

use bytes::Bytes;
use model::TopicPartition;
use wire::records::{RecordHeaders, TimestampType};

/// A record read from a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerRecord {
    /// The partition.
    pub partition: TopicPartition,
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp in milliseconds since the Unix epoch; -1 in message format v0, which has none.
    pub timestamp: i64,
    /// The timestamp type; `None` if the record has no timestamp.
    pub timestamp_type: Option<TimestampType>,
    /// The leader epoch of the record; -1 in old message formats.
    pub leader_epoch: i32,
    /// The key.
    pub key: Option<Bytes>,
    /// The value.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: RecordHeaders,
}
