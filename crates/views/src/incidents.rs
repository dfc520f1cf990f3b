//! Explains an unhealthy cluster: attributes each affected partition to a cause. Sends no request.

use std::collections::{BTreeMap, BTreeSet};

use client::{Partition, Topic};
use model::counted;

use crate::asking::texts;
use crate::topics::is_system;
use crate::{Effect, Health, Incident, Severity};

const TOPICS_MAX: usize = 6;

/// In the order in which they are blamed and shown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    /// Brokers are fenced or do not respond.
    Brokers,
    LogDir(i32),
    /// A broker is online, but not in the ISR.
    Behind(i32),
    NoLeader,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Impact {
    Offline,
    LeaderUnreachable,
    UnderMinIsr,
    FollowerUnreachable,
    UnderReplicated,
}

/// The number of partitions by impact, and then by whether the topic is internal and its name.
type Impacts<'a> = BTreeMap<Impact, BTreeMap<(bool, &'a str), usize>>;

pub(crate) fn incidents<'a>(health: &Health, topics: impl Iterator<Item = &'a Topic>) -> Vec<Incident> {
    if health.is_well() {
        return Vec::new();
    }
    let mut all = Vec::from_iter(
        causes(health, topics)
            .into_iter()
            .map(|(cause, impacts)| incident(health, cause, impacts)),
    );
    if health.without_controller {
        let consequence = "leaders cannot be elected, and topics cannot be changed";
        let effect = |text| Effect {
            severity: Severity::Error,
            text,
            ..Effect::default()
        };
        let advice = "Start the offline controllers. If a majority is permanently lost, see `gracchus quorum recover --help`.";
        // A few fenced brokers do not explain it: a working controller has fenced them.
        let is_explained =
            !health.silent_brokers.is_empty() || health.fenced_brokers.len() * 2 >= health.brokers.max(1);
        match all.first_mut().filter(|_| is_explained) {
            Some(first) => {
                first
                    .effects
                    .insert(0, effect(format!("No active controller: {consequence}")));
                advice.clone_into(&mut first.advice);
            }
            None => all.insert(
                0,
                Incident {
                    severity: Severity::Error,
                    cause: "No active controller".to_owned(),
                    advice: advice.to_owned(),
                    brokers: Vec::new(),
                    effects: vec![effect(format!(
                        "Until a majority of the quorum is online, {consequence}"
                    ))],
                },
            ),
        }
    }
    all.extend(health.remote_storage_errors.iter().take(TOPICS_MAX).map(|error| Incident {
        severity: Severity::Error,
        cause: format!("Tiered storage is failing on {error}"),
        advice: "Check the object store with `gracchus bucket check`. Local disks fill up until uploads resume.".to_owned(),
        ..Incident::default()
    }));
    all.extend(health.local_storage_errors.iter().map(|error| Incident {
        severity: Severity::Error,
        cause: format!("Storage is failing on {error}"),
        advice: "That broker's log names the cause and the remedy.".to_owned(),
        ..Incident::default()
    }));
    all.sort_by_key(|it| it.severity);
    all
}

fn down(health: &Health) -> impl Iterator<Item = i32> {
    health
        .fenced_brokers
        .iter()
        .chain(&health.silent_brokers)
        .copied()
}

fn causes<'a>(health: &Health, topics: impl Iterator<Item = &'a Topic>) -> BTreeMap<Cause, Impacts<'a>> {
    let dirs = health.offline_log_dirs.iter().map(|it| Cause::LogDir(it.broker));
    let mut causes = BTreeMap::from_iter(
        down(health)
            .map(|_| Cause::Brokers)
            .chain(dirs)
            .map(|it| (it, Impacts::new())),
    );
    let [under_min_isr, under_replicated] =
        [&health.under_min_isr, &health.under_replicated].map(BTreeSet::from_iter);
    for topic in topics {
        for partition in &topic.partitions {
            let name = format!("{}-{}", topic.name, partition.index);
            let impact = match partition.leader {
                None => Impact::Offline,
                Some(leader) if health.silent_brokers.contains(&leader) => Impact::LeaderUnreachable,
                _ if under_min_isr.contains(&name) => Impact::UnderMinIsr,
                _ if partition.isr.iter().any(|id| health.silent_brokers.contains(id)) => {
                    Impact::FollowerUnreachable
                }
                _ if under_replicated.contains(&name) => Impact::UnderReplicated,
                _ => continue,
            };
            let impacts = causes.entry(cause_of(health, partition)).or_default();
            *impacts
                .entry(impact)
                .or_default()
                .entry((is_system(&topic.name), &topic.name))
                .or_default() += 1;
        }
    }
    causes
}

fn cause_of(health: &Health, partition: &Partition) -> Cause {
    let blame = |id: &i32| match partition.leader {
        _ if down(health).any(|it| it == *id) => Some(Cause::Brokers),
        Some(_) if partition.isr.contains(id) => None,
        _ if health.offline_log_dirs.iter().any(|dir| dir.broker == *id) => Some(Cause::LogDir(*id)),
        leader => leader.map(|_| Cause::Behind(*id)),
    };
    partition
        .replicas
        .iter()
        .filter_map(blame)
        .min()
        .unwrap_or(Cause::NoLeader)
}

fn incident(health: &Health, cause: Cause, impacts: Impacts<'_>) -> Incident {
    let effects = Vec::from_iter(impacts.into_iter().enumerate().map(|(index, (impact, topics))| {
        effect(
            impact,
            &topics,
            if index == 0 { "partition" } else { "more partition" },
        )
    }));
    let severity = match (cause, effects.first()) {
        (Cause::Behind(_), Some(worst)) => worst.severity,
        _ => Severity::Error,
    };
    let (cause, advice, brokers) = match cause {
        Cause::Brokers => (
            brokers_down(health),
            "Check the process, its log and its network. Replicas catch up by themselves once it is back.",
            down(health).collect(),
        ),
        Cause::LogDir(id) => {
            let dirs = health.offline_log_dirs.iter().filter(|dir| dir.broker == id);
            let dirs = dirs.map(|dir| {
                format!(
                    "Log directory {} on broker {id} is offline: {}",
                    dir.path, dir.trouble
                )
            });
            (
                Vec::from_iter(dirs).join(". "),
                "Repair or replace the disk; the broker's log has the I/O error.",
                vec![id],
            )
        }
        Cause::Behind(id) => (
            format!("Broker {id} has replicas that are out of sync"),
            "This passes after a restart. If it lasts, check the broker's disks, network and replication throttles.",
            vec![id],
        ),
        Cause::NoLeader => (
            "No online replica is eligible to lead some partitions".to_owned(),
            "Start one of their eligible leader replicas (ELR). An unclean election restores service, but may lose records.",
            Vec::new(),
        ),
    };
    Incident {
        severity,
        cause,
        advice: advice.to_owned(),
        brokers,
        effects,
    }
}

fn brokers_down(health: &Health) -> String {
    let states = [
        (&health.fenced_brokers, "offline"),
        (&health.silent_brokers, "not responding"),
    ];
    let parts = states
        .into_iter()
        .filter(|(ids, _)| !ids.is_empty())
        .map(|(ids, state)| {
            let label = if ids.len() == 1 { "id" } else { "ids" };
            format!(
                "{} of {} {state} ({label} {})",
                ids.len(),
                counted(health.brokers, "broker"),
                texts(ids).join(", ")
            )
        });
    Vec::from_iter(parts).join(", and ")
}

fn effect(impact: Impact, topics: &BTreeMap<(bool, &str), usize>, noun: &str) -> Effect {
    let (severity, text) = match impact {
        Impact::Offline => (Severity::Error, "offline: reads and writes fail"),
        Impact::LeaderUnreachable => (
            Severity::Error,
            "with an unreachable leader: reads and writes fail",
        ),
        Impact::UnderMinIsr => (Severity::Error, "under min ISR: acks=all writes fail"),
        Impact::FollowerUnreachable => (
            Severity::Error,
            "with an unreachable in-sync follower: acks=all writes wait",
        ),
        Impact::UnderReplicated => (Severity::Warning, "under-replicated"),
    };
    Effect {
        severity,
        text: format!("{} {text}", counted(topics.values().sum::<usize>(), noun)),
        topics: topics
            .keys()
            .take(TOPICS_MAX)
            .map(|(_, name)| (*name).to_owned())
            .collect(),
        more_topics: topics.len().saturating_sub(TOPICS_MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, replicas: &[i32], isr: &[i32]) -> Topic {
        let partition = Partition {
            index: 0,
            leader: isr.first().copied(),
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
        };
        Topic {
            name: name.into(),
            id: Default::default(),
            is_internal: false,
            partitions: vec![partition],
        }
    }

    fn lines(health: &Health, topics: &[Topic]) -> Vec<String> {
        let lines = incidents(health, topics.iter()).into_iter().flat_map(|it| {
            [it.cause].into_iter().chain(
                it.effects
                    .into_iter()
                    .map(|it| format!("  {} {:?}", it.text, it.topics)),
            )
        });
        lines.collect()
    }

    #[test]
    fn each_partition_is_listed_once_under_its_cause_with_users_topics_first() {
        let topics = [
            topic("__consumer_offsets", &[1, 2, 3], &[1, 2]),
            topic("orders", &[1, 2, 3], &[1, 2]),
            topic("single", &[3], &[]),
            topic("slow", &[1, 2], &[1]),
            topic("strict", &[1, 3], &[1]),
        ];
        let health = Health {
            brokers: 3,
            fenced_brokers: vec![3],
            under_min_isr: texts(&["single-0", "strict-0"]),
            under_replicated: topics.iter().map(|it| format!("{}-0", it.name)).collect(),
            ..Health::default()
        };
        assert_eq!(
            lines(&health, &topics),
            [
                "1 of 3 brokers offline (id 3)",
                r#"  1 partition offline: reads and writes fail ["single"]"#,
                r#"  1 more partition under min ISR: acks=all writes fail ["strict"]"#,
                r#"  2 more partitions under-replicated ["orders", "__consumer_offsets"]"#,
                "Broker 2 has replicas that are out of sync",
                r#"  1 partition under-replicated ["slow"]"#,
            ]
        );
    }

    #[test]
    fn a_lost_majority_is_explained_although_the_metadata_looks_healthy() {
        let health = Health {
            brokers: 3,
            silent_brokers: vec![2, 3],
            without_controller: true,
            ..Health::default()
        };
        let lines = lines(&health, &[topic("orders", &[2, 3, 1], &[2, 3, 1])]);
        assert_eq!(lines[0], "2 of 3 brokers not responding (ids 2, 3)");
        assert!(
            lines[1].contains("No active controller") && lines[2].contains("unreachable leader"),
            "{lines:?}"
        );
    }
}
