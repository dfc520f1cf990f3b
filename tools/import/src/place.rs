//! The znodes of Apache Kafka by their paths: the one table of what is known, for the walk and for the report.

use model::acl::{PatternType, ResourceType};

/// What a znode is. Names are as ZooKeeper has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place<'a> {
    /// It is there for its children.
    Folder,
    /// What brokers or old consumers tell each other, or ZooKeeper's own: it is not looked into.
    Passing,
    /// Nothing that Apache Kafka writes: it is named, and not looked into.
    Unknown,
    ClusterId,
    Controller,
    ControllerEpoch,
    Migration,
    Broker(&'a str),
    Topic(&'a str),
    /// Of a topic and a partition.
    State(&'a str, &'a str),
    Deletion(&'a str),
    Reassignments,
    TopicSettings(&'a str),
    BrokerSettings(&'a str),
    /// Quotas and credentials, of one or two kinds and names.
    Entity([Option<(&'static str, &'a str)>; 2]),
    Acls(PatternType, ResourceType, &'a str),
    Token(&'a str),
    /// Of a group, a topic and a partition.
    Offset(&'a str, &'a str, &'a str),
}

impl Place<'_> {
    pub(crate) fn is_read(self) -> bool {
        !matches!(self, Place::Passing | Place::Unknown)
    }
}

pub(crate) fn place(path: &str) -> Place<'_> {
    if let Some(rest) = path.strip_prefix("/kafka-acl/") {
        return of_acls(PatternType::Literal, rest);
    }
    if let Some(rest) = path.strip_prefix("/kafka-acl-extended/prefixed/") {
        return of_acls(PatternType::Prefixed, rest);
    }
    let parts: Vec<&str> = path.split('/').skip(1).collect();
    match parts[..] {
        [
            "" | "admin" | "brokers" | "cluster" | "config" | "consumers" | "delegation_token" | "kafka-acl",
        ]
        | ["kafka-acl-extended"]
        | ["kafka-acl-extended", "prefixed"]
        | ["admin", "delete_topics"]
        | ["brokers", "ids" | "topics"]
        | ["brokers", "topics", _, "partitions"]
        | ["brokers", "topics", _, "partitions", _]
        | [
            "config",
            "topics" | "brokers" | "users" | "clients" | "ips" | "client-metrics" | "groups",
        ]
        | ["config", "users", _, "clients"]
        | ["consumers", _]
        | ["consumers", _, "offsets"]
        | ["consumers", _, "offsets", _]
        | ["delegation_token", "tokens"] => Place::Folder,
        ["zookeeper" | "feature" | "latest_producer_id_block", ..]
        | ["isr_change_notification" | "log_dir_event_notification", ..]
        | ["kafka-acl-changes" | "kafka-acl-extended-changes", ..]
        | ["admin", "preferred_replica_election", ..]
        | ["brokers", "seqid", ..]
        | ["config", "changes", ..]
        | ["consumers", _, "ids" | "owners", ..]
        | ["delegation_token", "token_changes", ..] => Place::Passing,
        ["cluster", "id"] => Place::ClusterId,
        ["controller"] => Place::Controller,
        ["controller_epoch"] => Place::ControllerEpoch,
        ["migration"] => Place::Migration,
        ["brokers", "ids", id] => Place::Broker(id),
        ["brokers", "topics", topic] => Place::Topic(topic),
        ["brokers", "topics", topic, "partitions", index, "state"] => Place::State(topic, index),
        ["admin", "delete_topics", topic] => Place::Deletion(topic),
        ["admin", "reassign_partitions"] => Place::Reassignments,
        ["config", "topics", topic] => Place::TopicSettings(topic),
        ["config", "brokers", id] => Place::BrokerSettings(id),
        ["config", "users", user] => Place::Entity([Some(("user", user)), None]),
        ["config", "users", user, "clients", id] => {
            Place::Entity([Some(("user", user)), Some(("client-id", id))])
        }
        ["config", "clients", id] => Place::Entity([Some(("client-id", id)), None]),
        ["config", "ips", address] => Place::Entity([Some(("ip", address)), None]),
        ["delegation_token", "tokens", id] => Place::Token(id),
        ["consumers", group, "offsets", topic, index] => Place::Offset(group, topic, index),
        _ => Place::Unknown,
    }
}

/// The names of resources are not encoded: one with slashes lies that many znodes deep.
fn of_acls(pattern: PatternType, rest: &str) -> Place<'_> {
    let (kind, name) = rest.split_once('/').unwrap_or((rest, ""));
    match ResourceType::from_name(kind) {
        None => Place::Unknown,
        Some(_) if name.is_empty() => Place::Folder,
        Some(kind) => Place::Acls(pattern, kind, name),
    }
}
