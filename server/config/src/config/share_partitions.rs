//! The settings of share groups that the leaders of partitions go by.

use super::reader::Reader;

/// Share partitions, share sessions and dead letters.
#[derive(Clone, Debug)]
pub struct SharePartitionsConfig {
    /// For how long a member holds a record, unless its group says otherwise; the next two likewise.
    pub lock_ms: i64,
    /// How often a record is delivered.
    pub delivery_limit: i16,
    /// How many records of a partition may be in flight.
    pub max_locks: i64,
    /// The most share sessions.
    pub max_sessions: usize,
    /// Whether a dead-letter topic that is not there is made.
    pub makes_dead_letter_topics: bool,
    /// What the names of dead-letter topics begin with.
    pub dead_letter_prefix: String,
}

impl SharePartitionsConfig {
    pub(super) fn read(reader: &Reader<'_>) -> SharePartitionsConfig {
        let prefix = reader.text("errors.deadletterqueue.topic.name.prefix");
        SharePartitionsConfig {
            lock_ms: reader.number("group.share.record.lock.duration.ms"),
            delivery_limit: reader.number("group.share.delivery.count.limit"),
            max_locks: reader.number("group.share.partition.max.record.locks"),
            max_sessions: reader.number("group.share.max.share.sessions"),
            makes_dead_letter_topics: reader.flag("errors.deadletterqueue.auto.create.topics.enable"),
            dead_letter_prefix: prefix.unwrap_or_default(),
        }
    }
}
