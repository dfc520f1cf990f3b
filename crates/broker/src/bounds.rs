//! The bounds on groups, share sessions and transactions, for the page of them. No figure is written down here: each is the
//! constant or the key that the code goes by.

use std::time::Duration;

use coordinator::{GroupConfig, ShareConfig, Topology, TransactionConfig};

use crate::dispatch::ELEMENT_BYTES_MAX;
use crate::handlers::groups::streams_group_heartbeat::{MAX_HOST_BYTES, MAX_TASKS};
use crate::handlers::share::share_group_heartbeat::MEMBER_ID_MAX;
use crate::handlers::transactions::list_transactions::MATCHING_MAX;
use crate::pattern::OF_NAMES;
use crate::share_partitions::{SESSION_PARTITIONS_MAX, SHARE_PARTITIONS_MAX, UNKNOWN_PARTITIONS_MAX};
use Most::{Bytes, Count, Key, KeyOr, Range, Time};

/// How much of something there may be.
#[derive(Clone, Copy, Debug)]
pub enum Most {
    /// So many.
    Count(usize),
    /// So many bytes.
    Bytes(usize),
    /// So long.
    Time(Duration),
    /// What a key of brokers says.
    Key(&'static str),
    /// The same, and so many where it is not set.
    KeyOr(&'static str, usize),
    /// Between the keys that have `min` and `max` in the place of this one's `*`.
    Range(&'static str),
}

/// What is bounded, by what, and what happens beyond that.
pub type Bound = (&'static str, Most, &'static str);

const FULL: &str = "GROUP_MAX_SIZE_REACHED";
const INVALID: &str = "INVALID_REQUEST";
const NO_PATTERN: &str = "INVALID_REGULAR_EXPRESSION";
const NO_TOPOLOGY: &str = "STREAMS_INVALID_TOPOLOGY";
const NO_SETTING: &str = "the group's setting is refused";
const NO_SESSION: &str = "SHARE_SESSION_LIMIT_REACHED";
const UNKNOWN: &str = "UNKNOWN_SERVER_ERROR, with words that say so";

/// All bounds, under their titles.
pub fn chapters() -> [(&'static str, Vec<Bound>); 7] {
    [
        ("Groups of every kind", of_all_groups()),
        ("Classic groups", of_classic_groups()),
        ("Consumer groups", of_consumer_groups()),
        ("Streams groups", of_streams_groups()),
        ("Share groups", of_share_groups()),
        ("Share sessions and share partitions", of_share_partitions()),
        ("Transactions", of_transactions()),
    ]
}

#[rustfmt::skip]
fn of_all_groups() -> Vec<Bound> {
    let config = GroupConfig::default();
    vec![
        ("the id of a group", Bytes(GroupConfig::MAX_GROUP_ID_BYTES), "INVALID_GROUP_ID"),
        ("what the members of one group say and are assigned; no more than seven eighths of `offsets.topic.segment.bytes`",
            Bytes(config.max_group_bytes), "GROUP_MAX_SIZE_REACHED; where assignments do not fit, the old ones stay and the log says so"),
        ("the same of all groups of a node", Bytes(config.max_node_bytes), "the same"),
        ("what one member says, unless its group is classic", Bytes(GroupConfig::MAX_MEMBER_BYTES), FULL),
        ("the committed offsets of a node; those that are there may grow by half of it",
            Bytes(config.max_node_offset_bytes), "INVALID_COMMIT_OFFSET_SIZE"),
        ("the metadata of one offset", Key("offset.metadata.max.bytes"), "OFFSET_METADATA_TOO_LARGE"),
        ("how long an offset is kept that is not in use", Key("offsets.retention.minutes"), "it is forgotten"),
        ("how long a decision waits to be durable", Key("offsets.commit.timeout.ms"), "COORDINATOR_NOT_AVAILABLE"),
        ("one answer that describes groups; each member is told with all topics that it names", Bytes(ELEMENT_BYTES_MAX), INVALID),
    ]
}

#[rustfmt::skip]
fn of_classic_groups() -> Vec<Bound> {
    vec![
        ("members, and ids given out; each member's subscription counts by itself toward the group's bytes, of which a sixteenth is left for assignments",
            KeyOr("group.max.size", GroupConfig::MAX_MEMBERS), FULL),
        ("a client id, an instance id, the name or type of a protocol", Bytes(GroupConfig::MAX_NAME_BYTES), INVALID),
        ("a member's session", Range("group.*.session.timeout.ms"), "INVALID_SESSION_TIMEOUT"),
        ("a group that becomes a consumer group while it has members", Bytes(GroupConfig::MAX_UPGRADE_BYTES), "GROUP_ID_NOT_FOUND"),
    ]
}

#[rustfmt::skip]
fn of_consumer_groups() -> Vec<Bound> {
    vec![
        ("members; equal subscriptions count once toward the group's bytes",
            KeyOr("group.consumer.max.size", GroupConfig::default().max_consumer_members), FULL),
        ("different regular expressions in one group", Count(GroupConfig::MAX_PATTERNS), FULL),
        ("the text of a regular expression", Bytes(OF_NAMES.text_bytes), NO_PATTERN),
        ("its memory once compiled", Bytes(OF_NAMES.compiled_bytes), NO_PATTERN),
        ("the places at which it tries one letter", Count(OF_NAMES.width), NO_PATTERN),
        ("the session", Range("group.consumer.*.session.timeout.ms"), NO_SETTING),
        ("the interval of heartbeats", Range("group.consumer.*.heartbeat.interval.ms"), NO_SETTING),
        ("the interval of assignments", Range("group.consumer.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_streams_groups() -> Vec<Bound> {
    vec![
        ("members", KeyOr("group.streams.max.size", GroupConfig::default().max_streams_members), FULL),
        ("members of a group that is told each change of its endpoints", Count(GroupConfig::MAX_MEMBERS_TOLD_EACH_STEP),
            "it is told them whenever it is stable"),
        ("a topology", Bytes(GroupConfig::MAX_MEMBER_BYTES), NO_TOPOLOGY),
        ("its description", Bytes(GroupConfig::MAX_MEMBER_BYTES), "it is not kept"),
        ("the id of a subtopology", Bytes(Topology::MAX_ID_BYTES), NO_TOPOLOGY),
        ("tasks that a heartbeat names", Count(MAX_TASKS), INVALID),
        ("the host of a member's endpoint", Bytes(MAX_HOST_BYTES), INVALID),
        ("standbys of a task", Key("group.streams.max.standby.replicas"), NO_SETTING),
        ("tasks that are warmed up at a time", Key("group.streams.max.warmup.replicas"), NO_SETTING),
        ("the least interval of reports on tasks", Key("group.streams.min.task.offset.interval.ms"), NO_SETTING),
        ("the session", Range("group.streams.*.session.timeout.ms"), NO_SETTING),
        ("the interval of heartbeats", Range("group.streams.*.heartbeat.interval.ms"), NO_SETTING),
        ("the interval of assignments", Range("group.streams.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_share_groups() -> Vec<Bound> {
    vec![
        ("members; equal subscriptions count once toward the group's bytes", Key("group.share.max.size"), FULL),
        ("the id of a member", Bytes(MEMBER_ID_MAX), INVALID),
        ("names in the different subscriptions of one group together", Count(GroupConfig::MAX_SHARE_NAMES), FULL),
        ("partitions that one group has state of", Count(GroupConfig::MAX_SHARE_PARTITIONS),
            "the others are not assigned, and the log says so"),
        ("the session", Range("group.share.*.session.timeout.ms"), NO_SETTING),
        ("the interval of heartbeats", Range("group.share.*.heartbeat.interval.ms"), NO_SETTING),
        ("the interval of assignments", Range("group.share.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_share_partitions() -> Vec<Bound> {
    vec![
        ("share sessions of a broker", Key("group.share.max.share.sessions"), NO_SESSION),
        ("partitions of one session", Count(share::PARTITIONS_OF_ONE_MAX), NO_SESSION),
        ("those of them that the broker has not heard of", Count(UNKNOWN_PARTITIONS_MAX), NO_SESSION),
        ("partitions of all sessions of a broker", Count(SESSION_PARTITIONS_MAX), NO_SESSION),
        ("share partitions that a broker leads", Count(SHARE_PARTITIONS_MAX), UNKNOWN),
        ("records in flight in one share partition", Key("group.share.partition.max.record.locks"), "no more are given out"),
        ("what a group may choose for that", Range("group.share.*.partition.max.record.locks"), NO_SETTING),
        ("records of a batch that is given whole beyond that", Count(share::OVERSHOOT_MAX as usize), "the batch is given in parts"),
        ("deliveries of a record", Key("group.share.delivery.count.limit"), "it is given up"),
        ("what a group may choose for that", Range("group.share.*.delivery.count.limit"), NO_SETTING),
        ("the lock of a record", Range("group.share.*.record.lock.duration.ms"), NO_SETTING),
        ("stretches of records in the state of one share partition", Count(ShareConfig::MAX_BATCHES), UNKNOWN),
        ("the state that a node keeps; share partitions that are there may grow by half of it",
            Bytes(ShareConfig::default().max_node_bytes), UNKNOWN),
        ("how long a change of state waits to be durable", Key("share.coordinator.write.timeout.ms"), "COORDINATOR_NOT_AVAILABLE"),
    ]
}

#[rustfmt::skip]
fn of_transactions() -> Vec<Bound> {
    vec![
        ("a transactional id", Bytes(TransactionConfig::MAX_ID_BYTES), INVALID),
        ("all ids of a node with their transactions; those that are there may take half as much again",
            Bytes(TransactionConfig::default().max_node_bytes), "POLICY_VIOLATION"),
        ("the time-out that a producer may choose", Key("transaction.max.timeout.ms"), "INVALID_TRANSACTION_TIMEOUT"),
        ("how long an id is kept that is not used", Key("transactional.id.expiration.ms"), "it is forgotten"),
        ("how long the pattern of a ListTransactions is matched", Time(MATCHING_MAX), INVALID),
    ]
}
