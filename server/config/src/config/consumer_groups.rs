//! The settings of groups of the consumer protocol.

use coordinator::{Assignor, MigrationPolicy, Timing};

use super::reader::Reader;

/// Groups of the consumer protocol.
#[derive(Clone, Debug)]
pub struct ConsumerGroupsConfig {
    /// Whether `group.coordinator.rebalance.protocols` names it.
    pub enabled: bool,
    /// The most members, if the operator says so.
    pub max_size: Option<usize>,
    /// What members may choose from; the first is for those who do not.
    pub assignors: Vec<Assignor>,
    /// Which way groups with members may change their protocol.
    pub migration: MigrationPolicy,
    /// For groups that have no times of their own.
    pub timing: Timing,
}

/// The times of a kind of group, by the keys of its session, its heartbeats and its assignments.
pub(super) fn timing(reader: &Reader<'_>, [session, heartbeat, assignment]: [&'static str; 3]) -> Timing {
    let timing = Timing {
        session_timeout_ms: reader.number(session),
        heartbeat_interval_ms: reader.number(heartbeat),
        assignment_interval_ms: reader.number(assignment),
    };
    if timing.heartbeat_interval_ms >= timing.session_timeout_ms {
        let expected = format!("it must be less than {session}={}", timing.session_timeout_ms);
        reader.wrong(heartbeat, &timing.heartbeat_interval_ms.to_string(), expected);
    }
    timing
}

pub(super) fn consumer_groups(reader: &Reader<'_>) -> ConsumerGroupsConfig {
    let times = [
        "group.consumer.session.timeout.ms",
        "group.consumer.heartbeat.interval.ms",
        "group.consumer.assignment.interval.ms",
    ];
    let timing = timing(reader, times);
    let protocols = reader
        .list("group.coordinator.rebalance.protocols")
        .unwrap_or_default();
    let policy = reader.text("group.consumer.migration.policy").unwrap_or_default();
    ConsumerGroupsConfig {
        enabled: protocols.iter().any(|name| name == "consumer"),
        max_size: reader.size_if_given("group.consumer.max.size"),
        assignors: assignors(reader),
        migration: match &*policy.to_ascii_lowercase() {
            "disabled" => MigrationPolicy::Disabled,
            "upgrade" => MigrationPolicy::Upgrade,
            "downgrade" => MigrationPolicy::Downgrade,
            _ => MigrationPolicy::Bidirectional,
        },
        timing,
    }
}

/// By their names, or those of Apache Kafka's classes.
fn assignors(reader: &Reader<'_>) -> Vec<Assignor> {
    const KEY: &str = "group.consumer.assignors";
    let named = |name: &String| {
        let class = name.strip_prefix("org.apache.kafka.coordinator.group.assignor.");
        let name = class
            .and_then(|class| class.strip_suffix("Assignor"))
            .unwrap_or(name);
        Assignor::ALL
            .into_iter()
            .find(|it| it.name().eq_ignore_ascii_case(name))
    };
    let names = reader.list(KEY).unwrap_or_default();
    let assignors: Vec<Assignor> = names.iter().filter_map(named).collect();
    if assignors.is_empty() || assignors.len() < names.len() {
        reader.wrong(
            KEY,
            &names.join(","),
            "the supported assignors are uniform and range; custom Java classes are not supported",
        );
    }
    assignors
}
