//! The bounds on groups, share sessions and transactions, for the page of them. No figure is written down here: each is the
//! constant or the key that the code goes by.

use std::time::Duration;

use Most::{Bytes, Count, Key, KeyOr, Range, Time};
use broker_api::dispatch::ELEMENT_BYTES_MAX;
use broker_api::handlers::groups::streams_group_heartbeat::{MAX_HOST_BYTES, MAX_TASKS};
use broker_api::handlers::share::share_group_heartbeat::MEMBER_ID_MAX;
use broker_api::handlers::transactions::list_transactions::MATCHING_MAX;
use broker_config::pattern::OF_NAMES;
use broker_coordinators::share_partitions::{
    SESSION_PARTITIONS_MAX, SHARE_PARTITIONS_MAX, UNKNOWN_PARTITIONS_MAX,
};
use coordinator::{GroupConfig, ShareConfig, Topology, TransactionConfig};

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
const NO_SETTING: &str = "the group configuration is rejected";
const NO_SESSION: &str = "SHARE_SESSION_LIMIT_REACHED";
const UNKNOWN: &str = "UNKNOWN_SERVER_ERROR with an explanatory message";

/// All bounds, under their titles.
pub fn chapters() -> [(&'static str, Vec<Bound>); 7] {
    [
        ("All group types", of_all_groups()),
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
        ("group id length", Bytes(GroupConfig::MAX_GROUP_ID_BYTES), "INVALID_GROUP_ID"),
        ("member metadata and assignments per group; also limited to 7/8 of `offsets.topic.segment.bytes`",
            Bytes(config.max_group_bytes), "GROUP_MAX_SIZE_REACHED; if a new assignment does not fit, the previous one is kept and this is logged"),
        ("member metadata and assignments of all groups on a node", Bytes(config.max_node_bytes), "as for one group"),
        ("metadata per member, except in classic groups", Bytes(GroupConfig::MAX_MEMBER_BYTES), FULL),
        ("committed offsets per node; existing offsets may exceed the limit by 50%",
            Bytes(config.max_node_offset_bytes), "INVALID_COMMIT_OFFSET_SIZE"),
        ("metadata per committed offset", Key("offset.metadata.max.bytes"), "OFFSET_METADATA_TOO_LARGE"),
        ("retention of unused offsets", Key("offsets.retention.minutes"), "the offset expires"),
        ("time for a coordinator write to become durable", Key("offsets.commit.timeout.ms"), "COORDINATOR_NOT_AVAILABLE"),
        ("size of a response that describes groups, which lists every subscribed topic for each member", Bytes(ELEMENT_BYTES_MAX), INVALID),
    ]
}

#[rustfmt::skip]
fn of_classic_groups() -> Vec<Bound> {
    vec![
        ("members, including pending member ids; each member's subscription counts separately toward the group's size limit, of which 1/16 is reserved for assignments",
            KeyOr("group.max.size", GroupConfig::MAX_MEMBERS), FULL),
        ("length of a client id, group instance id, protocol name or protocol type", Bytes(GroupConfig::MAX_NAME_BYTES), INVALID),
        ("session timeout", Range("group.*.session.timeout.ms"), "INVALID_SESSION_TIMEOUT"),
        ("size of a non-empty group that migrates to the consumer protocol", Bytes(GroupConfig::MAX_UPGRADE_BYTES), "GROUP_ID_NOT_FOUND"),
    ]
}

#[rustfmt::skip]
fn of_consumer_groups() -> Vec<Bound> {
    vec![
        ("members; identical subscriptions count once toward the group's size limit",
            KeyOr("group.consumer.max.size", GroupConfig::default().max_consumer_members), FULL),
        ("distinct regular expressions per group", Count(GroupConfig::MAX_PATTERNS), FULL),
        ("length of a regular expression", Bytes(OF_NAMES.text_bytes), NO_PATTERN),
        ("compiled size of a regular expression", Bytes(OF_NAMES.compiled_bytes), NO_PATTERN),
        ("positions in a regular expression that are tried for one input character", Count(OF_NAMES.width), NO_PATTERN),
        ("session timeout", Range("group.consumer.*.session.timeout.ms"), NO_SETTING),
        ("heartbeat interval", Range("group.consumer.*.heartbeat.interval.ms"), NO_SETTING),
        ("assignment interval", Range("group.consumer.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_streams_groups() -> Vec<Bound> {
    vec![
        ("members", KeyOr("group.streams.max.size", GroupConfig::default().max_streams_members), FULL),
        ("members up to which every endpoint change is sent immediately", Count(GroupConfig::MAX_MEMBERS_TOLD_EACH_STEP),
            "endpoints are sent whenever the group is stable"),
        ("topology size", Bytes(GroupConfig::MAX_MEMBER_BYTES), NO_TOPOLOGY),
        ("topology description size", Bytes(GroupConfig::MAX_MEMBER_BYTES), "the description is not stored"),
        ("subtopology id length", Bytes(Topology::MAX_ID_BYTES), NO_TOPOLOGY),
        ("tasks per heartbeat", Count(MAX_TASKS), INVALID),
        ("host name length of a member's endpoint", Bytes(MAX_HOST_BYTES), INVALID),
        ("standby replicas per task", Key("group.streams.max.standby.replicas"), NO_SETTING),
        ("concurrent warm-up tasks", Key("group.streams.max.warmup.replicas"), NO_SETTING),
        ("minimum task offset reporting interval", Key("group.streams.min.task.offset.interval.ms"), NO_SETTING),
        ("session timeout", Range("group.streams.*.session.timeout.ms"), NO_SETTING),
        ("heartbeat interval", Range("group.streams.*.heartbeat.interval.ms"), NO_SETTING),
        ("assignment interval", Range("group.streams.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_share_groups() -> Vec<Bound> {
    vec![
        ("members; identical subscriptions count once toward the group's size limit", Key("group.share.max.size"), FULL),
        ("member id length", Bytes(MEMBER_ID_MAX), INVALID),
        ("topic names across a group's distinct subscriptions", Count(GroupConfig::MAX_SHARE_NAMES), FULL),
        ("partitions with state per group", Count(GroupConfig::MAX_SHARE_PARTITIONS),
            "further partitions are not assigned, and this is logged"),
        ("session timeout", Range("group.share.*.session.timeout.ms"), NO_SETTING),
        ("heartbeat interval", Range("group.share.*.heartbeat.interval.ms"), NO_SETTING),
        ("assignment interval", Range("group.share.*.assignment.interval.ms"), NO_SETTING),
    ]
}

#[rustfmt::skip]
fn of_share_partitions() -> Vec<Bound> {
    vec![
        ("share sessions per broker", Key("group.share.max.share.sessions"), NO_SESSION),
        ("partitions per session", Count(share::PARTITIONS_OF_ONE_MAX), NO_SESSION),
        ("partitions per session that are unknown to the broker", Count(UNKNOWN_PARTITIONS_MAX), NO_SESSION),
        ("partitions across all sessions of a broker", Count(SESSION_PARTITIONS_MAX), NO_SESSION),
        ("share partitions led by a broker", Count(SHARE_PARTITIONS_MAX), UNKNOWN),
        ("in-flight records per share partition", Key("group.share.partition.max.record.locks"), "no further records are delivered"),
        ("group override of the in-flight record limit", Range("group.share.*.partition.max.record.locks"), NO_SETTING),
        ("records in a batch that is delivered whole despite the in-flight limit", Count(share::OVERSHOOT_MAX as usize), "the batch is delivered in parts"),
        ("delivery attempts per record", Key("group.share.delivery.count.limit"), "the record is archived"),
        ("group override of the delivery attempt limit", Range("group.share.*.delivery.count.limit"), NO_SETTING),
        ("acquisition lock duration", Range("group.share.*.record.lock.duration.ms"), NO_SETTING),
        ("state batches per share partition", Count(ShareConfig::MAX_BATCHES), UNKNOWN),
        ("share state per node; existing share partitions may exceed the limit by 50%",
            Bytes(ShareConfig::default().max_node_bytes), UNKNOWN),
        ("time for a state write to become durable", Key("share.coordinator.write.timeout.ms"), "COORDINATOR_NOT_AVAILABLE"),
    ]
}

#[rustfmt::skip]
fn of_transactions() -> Vec<Bound> {
    vec![
        ("transactional id length", Bytes(TransactionConfig::MAX_ID_BYTES), INVALID),
        ("transactional ids and their transactions per node; existing ids may exceed the limit by 50%",
            Bytes(TransactionConfig::default().max_node_bytes), "POLICY_VIOLATION"),
        ("transaction timeout", Key("transaction.max.timeout.ms"), "INVALID_TRANSACTION_TIMEOUT"),
        ("retention of an unused transactional id", Key("transactional.id.expiration.ms"), "the transactional id expires"),
        ("time to match the pattern of a ListTransactions request", Time(MATCHING_MAX), INVALID),
    ]
}
