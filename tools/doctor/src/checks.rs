//! The checks: each lists what it finds in the facts. `docs/operations/troubleshooting.md` gives their thresholds.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use gracchus_terminal::output::some_of;
use model::{byte_size, counted};
use serde::Serialize;
use views::Severity::{self, Error, Info, Warning};
use views::brokers::Racks;
use views::topics::is_system;

use crate::facts::{Facts, Group, Position, Topic};

/// Below these sizes, skew does not matter.
const SKEW_RECORDS_MIN: i64 = 100_000;
const SMALL_SKEW_RECORDS_MIN: i64 = 1000;
const SKEW_BYTES_MIN: i64 = 64 << 20;
const SKEW_LEADERS_MIN: i64 = 12;
/// Reports arrive within three seconds of each other.
const CLOCK_SKEW_MS: i64 = 10_000;
const QUORUM_LAG_MAX: i64 = 1000;
const INTERNAL_TOPICS: [(&str, &str, &str); 3] = [
    ("__consumer_offsets", "offsets.topic.replication.factor", "groups"),
    (
        "__transaction_state",
        "transaction.state.log.replication.factor",
        "transactions and schema registration",
    ),
    (
        "__share_group_state",
        "share.coordinator.state.topic.replication.factor",
        "share groups",
    ),
];

#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    /// A stable name, for programs.
    pub(crate) check: &'static str,
    pub(crate) severity: Severity,
    pub(crate) summary: String,
    pub(crate) details: Vec<String>,
    pub(crate) advice: String,
}

struct Check {
    name: &'static str,
    severity: Severity,
    summary: &'static str,
    advice: &'static str,
    find: fn(&Facts) -> Vec<String>,
}

const FREE_SPACE: &str =
    "Add disk space, lower retention.ms or retention.bytes, or reassign partitions to other brokers.";

const CHECKS: &[Check] = &[
    Check {
        name: "advertised-listeners",
        severity: Error,
        summary: "This client cannot use some advertised listeners",
        advice: "After bootstrapping, clients connect to these addresses. If the broker is running, set \
            its advertised.listeners to an address that they can reach, or open the port.",
        find: listeners,
    },
    Check {
        name: "disk-full",
        severity: Error,
        summary: "Disks are nearly full",
        advice: FREE_SPACE,
        find: |facts| disks(facts, 95..101),
    },
    Check {
        name: "disk-space",
        severity: Warning,
        summary: "Disks are filling up",
        advice: FREE_SPACE,
        find: |facts| disks(facts, 85..95),
    },
    Check {
        name: "open-files",
        severity: Warning,
        summary: "Brokers are close to their limit on open files",
        advice: "Raise it to 100000 or more, with LimitNOFILE in systemd or --ulimit nofile in Docker.",
        find: open_files,
    },
    Check {
        name: "stuck-groups",
        severity: Error,
        summary: "Groups have records to read, but commit nothing",
        advice: "The consumer may be blocked, or failing on that record: `gracchus consume TOPIC -p N \
            --offset N -n 1` shows it. For consumers that commit seldom, raise --observe.",
        find: stuck_groups,
    },
    Check {
        name: "rebalancing-groups",
        severity: Warning,
        summary: "Groups do not finish rebalancing",
        advice: "Look for members that restart or exceed max.poll.interval.ms; `gracchus group describe \
            GROUP` lists them.",
        find: |facts| groups(facts, |it| it.keeps_rebalancing.then(|| it.row.state.clone())),
    },
    Check {
        name: "offsets-out-of-range",
        severity: Warning,
        summary: "Committed offsets are outside the log",
        advice: "Consumers will fall back to auto.offset.reset. Choose a position with `gracchus group \
            reset-offsets`.",
        find: offsets_out_of_range,
    },
    Check {
        name: "inactive-groups",
        severity: Info,
        summary: "Groups have records to read, but no members",
        advice: "Start their consumers, or remove them with `gracchus group delete`.",
        find: inactive_groups,
    },
    Check {
        name: "hanging-transactions",
        severity: Error,
        summary: "Hanging transactions block read_committed consumers and compaction",
        advice: "Confirm with `gracchus txn list --hanging`, then use `gracchus txn abort`.",
        find: hanging_transactions,
    },
    Check {
        name: "partition-skew",
        severity: Warning,
        summary: "Partitions are skewed",
        advice: "A few keys probably dominate, which overloads one broker and one consumer. Choose a \
            key with more distinct values. This is also expected for a while after adding \
            partitions.",
        find: |facts| topics(facts, |name, topic| partition_skew(name, topic, SKEW_RECORDS_MIN)),
    },
    Check {
        name: "small-partition-skew",
        severity: Info,
        summary: "Partitions of small topics are skewed",
        advice: "This evens out if the records have no keys. Otherwise a few keys dominate.",
        find: |facts| topics(facts, small_partition_skew),
    },
    Check {
        name: "internal-topics",
        severity: Warning,
        summary: "Internal topics cannot be created",
        advice: "Add brokers, or lower these keys and their min.isr on every node.",
        find: internal_topics,
    },
    Check {
        name: "leader-skew",
        severity: Warning,
        summary: "Leaders are spread unevenly",
        advice: "Elect the preferred leaders with `gracchus partition elect`, or reassign partitions.",
        find: leader_skew,
    },
    Check {
        name: "replication-factor",
        severity: Warning,
        summary: "Topics have a single replica",
        advice: "They are offline during a restart and lost with a disk. Add replicas with `gracchus \
            partition move --all --min-replication-factor N`.",
        find: single_replicas,
    },
    Check {
        name: "min-isr-high",
        severity: Warning,
        summary: "Topics reject acks=all writes as soon as one replica is offline",
        advice: "Set min.insync.replicas below the replication factor, or add a replica.",
        find: |facts| min_isr(facts, |minimum, factor| factor > 1 && minimum >= factor),
    },
    Check {
        name: "min-isr-low",
        severity: Warning,
        summary: "Topics can acknowledge acks=all writes with a single replica",
        advice: "Require two with `gracchus config set --all-brokers min.insync.replicas=2`, or for one \
            topic with --topic.",
        find: |facts| min_isr(facts, |minimum, factor| factor > 2 && minimum == 1),
    },
    Check {
        name: "unclean-election",
        severity: Warning,
        summary: "Topics allow unclean leader elections",
        advice: "Such an election can lose acknowledged records. Unset the key unless availability \
            matters more.",
        find: unclean_elections,
    },
    Check {
        name: "racks",
        severity: Warning,
        summary: "Partitions have all their replicas in one rack",
        advice: "Reassign them with `gracchus partition move`.",
        find: racks,
    },
    Check {
        name: "quorum",
        severity: Warning,
        summary: "The metadata quorum is fragile",
        advice: "Run three or five controllers, and keep all of them online; see `gracchus quorum \
            describe`.",
        find: quorum,
    },
    Check {
        name: "throttles",
        severity: Warning,
        summary: "Replication throttles are set, but nothing is being reassigned",
        advice: "They can slow a replica that has to catch up. Remove them with `gracchus config \
            unset`.",
        find: throttles,
    },
    Check {
        name: "clocks",
        severity: Warning,
        summary: "The brokers' clocks differ",
        advice: "Retention, token expiry and timestamp validation depend on them. Enable NTP.",
        find: clocks,
    },
    Check {
        name: "versions",
        severity: Info,
        summary: "Brokers run different versions",
        advice: "Finish the rolling upgrade; see `gracchus upgrade status`.",
        find: versions,
    },
    Check {
        name: "authorizer",
        severity: Warning,
        summary: "Any client that can connect can read, write and delete everything",
        advice: "Set authorizer.class.name, with SASL or TLS; see docs/operations/security.md.",
        find: open_brokers,
    },
];

/// The worst first.
pub(crate) fn all(facts: &Facts) -> Vec<Finding> {
    let checked = CHECKS.iter().map(|it| Finding {
        check: it.name,
        severity: it.severity,
        summary: it.summary.to_owned(),
        details: (it.find)(facts),
        advice: it.advice.to_owned(),
    });
    let mut findings = Vec::from_iter(incidents(facts).chain(checked.filter(|it| !it.details.is_empty())));
    findings.sort_by_key(|it| it.severity);
    findings
}

fn incidents(facts: &Facts) -> impl Iterator<Item = Finding> {
    // A controller fences a broker that is down. One that stays unfenced is unreachable only from here, which has its own finding.
    let has_controller = facts
        .overview
        .health
        .as_ref()
        .is_some_and(|it| !it.without_controller);
    let is_about_listeners = move |brokers: &[i32]| {
        has_controller && !brokers.is_empty() && brokers.iter().all(|id| facts.unreachable.contains_key(id))
    };
    facts
        .overview
        .incidents
        .iter()
        .filter(move |it| !is_about_listeners(&it.brokers))
        .map(|incident| {
            let effects = incident.effects.iter().map(|it| match it.topics.len() {
                0 => it.text.clone(),
                named => format!(
                    "{} ({})",
                    it.text,
                    some_of(&it.topics, named + it.more_topics, named)
                ),
            });
            Finding {
                check: "health",
                severity: incident.severity,
                summary: incident.cause.clone(),
                details: effects.collect(),
                advice: incident.advice.clone(),
            }
        })
}

/// Without a controller, brokers that do not respond are more likely down, which has its own finding.
fn listeners(facts: &Facts) -> Vec<String> {
    let is_down = |id| {
        facts.overview.health.as_ref().is_some_and(|it| {
            it.without_controller && it.silent_brokers.contains(id) && it.silent_brokers.len() < it.brokers
        })
    };
    facts
        .unreachable
        .iter()
        .filter(|(id, _)| !is_down(id))
        .map(|(_, cause)| cause.clone())
        .collect()
}

fn internal_topics(facts: &Facts) -> Vec<String> {
    let brokers = facts.overview.cluster.brokers.len();
    let missing = INTERNAL_TOPICS
        .iter()
        .filter(|(topic, ..)| !facts.topics.contains_key(*topic));
    let found = missing.filter_map(|(_, key, users)| {
        let factor: usize = facts
            .broker_configs
            .values()
            .find_map(|it| it.get(*key)?.parse().ok())?;
        (factor > brokers).then(|| {
            format!(
                "{users} will fail: {key}={factor}, with {}",
                counted(brokers, "broker")
            )
        })
    });
    found.collect()
}

fn disks(facts: &Facts, percent_used: std::ops::Range<i64>) -> Vec<String> {
    let found = facts.log_dirs.iter().filter_map(|dir| {
        let (total, free) = (dir.total_bytes.filter(|it| *it > 0)?, dir.usable_bytes?);
        let used = (100.0 - free as f64 * 100.0 / total as f64) as i64;
        percent_used.contains(&used).then(|| {
            format!(
                "broker {}, {}: {used} % used, {} free",
                dir.broker,
                dir.path,
                byte_size(free.unsigned_abs())
            )
        })
    });
    found.collect()
}

fn open_files(facts: &Facts) -> Vec<String> {
    let found = facts.nodes.iter().filter_map(|node| {
        let (open, limit) = (node.open_files?, node.open_files_max?);
        let replicas = facts
            .overview
            .cluster
            .brokers
            .iter()
            .find(|it| it.id == node.node)?
            .copies;
        let is_tight = open.max(replicas as u64) > limit / 10 * 7 || limit <= 4096;
        is_tight.then(|| {
            format!(
                "broker {}: {open} of {limit} open, {}",
                node.node,
                counted(replicas, "replica")
            )
        })
    });
    found.collect()
}

fn groups(facts: &Facts, find: impl Fn(&Group) -> Option<String>) -> Vec<String> {
    facts
        .groups
        .iter()
        .filter_map(|it| Some(format!("{}: {}", it.row.group, find(it)?)))
        .collect()
}

/// The first position of each group for which `find` has a result.
fn positions(facts: &Facts, find: impl Fn(&Position) -> Option<String>) -> Vec<String> {
    groups(facts, |group| {
        let mut found = group.positions.iter().filter_map(|it| {
            Some(format!(
                "{}-{} at offset {}, {}",
                it.topic,
                it.partition,
                it.offset,
                find(it)?
            ))
        });
        let first = found.next()?;
        Some(match found.count() {
            0 => first,
            more => format!("{first}; and {}", counted(more, "more partition")),
        })
    })
}

fn stuck_groups(facts: &Facts) -> Vec<String> {
    positions(facts, |it| {
        Some(format!(
            "lag {}, assigned to {}",
            it.end.saturating_sub(it.offset),
            it.stalled_member.as_ref()?
        ))
    })
}

fn offsets_out_of_range(facts: &Facts) -> Vec<String> {
    positions(facts, |it| {
        (!(it.start..=it.end).contains(&it.offset))
            .then(|| format!("but the log is from {} to {}", it.start, it.end))
    })
}

fn inactive_groups(facts: &Facts) -> Vec<String> {
    groups(facts, |it| {
        it.row
            .lag
            .filter(|lag| *lag > 0 && it.row.state == "Empty")
            .map(|lag| format!("lag {lag}"))
    })
}

fn hanging_transactions(facts: &Facts) -> Vec<String> {
    let found = facts.hanging_transactions.iter();
    found
        .map(|it| {
            format!(
                "{}-{} from offset {}, producer id {}",
                it.topic,
                it.partition,
                it.start_offset.unwrap_or(-1),
                it.producer_id
            )
        })
        .collect()
}

/// Users' topics first.
fn topics(facts: &Facts, find: impl Fn(&str, &Topic) -> Option<String>) -> Vec<String> {
    let mut all = Vec::from_iter(&facts.topics);
    all.sort_by_key(|(name, _)| is_system(name));
    all.into_iter()
        .filter_map(|(name, topic)| Some(format!("{name}: {}", find(name, topic)?)))
        .collect()
}

/// The index and the share in percent of a size that is at least `min`, and `factor` times the average of the others.
fn outlier(sizes: &[i64], min: i64, factor: f64) -> Option<(usize, f64)> {
    let (index, largest) = sizes
        .iter()
        .enumerate()
        .max_by_key(|it| it.1)
        .filter(|it| *it.1 >= min && sizes.len() > 1)?;
    let (largest, total) = (*largest as f64, sizes.iter().map(|it| *it as f64).sum::<f64>());
    (largest >= factor * (total - largest) / (sizes.len() - 1) as f64)
        .then(|| (index, (100.0 * largest / total).round()))
}

fn small_partition_skew(name: &str, topic: &Topic) -> Option<String> {
    partition_skew(name, topic, SMALL_SKEW_RECORDS_MIN).xor(partition_skew(name, topic, SKEW_RECORDS_MIN))
}

fn partition_skew(name: &str, topic: &Topic, records_min: i64) -> Option<String> {
    let records: Option<Vec<i64>> = topic
        .partitions
        .iter()
        .map(|it| Some(it.end? - it.start?))
        .collect();
    let bytes: Option<Vec<i64>> = topic.partitions.iter().map(|it| it.bytes).collect();
    let measures = [
        (records, records_min, "records"),
        (bytes, SKEW_BYTES_MIN, "bytes"),
    ];
    measures
        .into_iter()
        .filter(|_| !is_system(name))
        .find_map(|(sizes, min, unit)| {
            let (index, share) = outlier(&sizes?, min, 3.0)?;
            Some(format!(
                "{name}-{index} has {share} % of the {unit} of {} partitions",
                topic.partitions.len()
            ))
        })
}

fn leader_skew(facts: &Facts) -> Vec<String> {
    let brokers = &facts.overview.cluster.brokers;
    let found = outlier(
        &Vec::from_iter(brokers.iter().map(|it| it.leads as i64)),
        SKEW_LEADERS_MIN,
        2.0,
    )
    .filter(|_| facts.overview.incidents.is_empty());
    Vec::from_iter(
        found.map(|(index, share)| format!("broker {} leads {share} % of the partitions", brokers[index].id)),
    )
}

fn replication_factor(topic: &Topic) -> Option<usize> {
    topic.partitions.iter().map(|it| it.replicas.len()).min()
}

fn single_replicas(facts: &Facts) -> Vec<String> {
    topics(facts, |_, topic| {
        (facts.overview.cluster.brokers.len() > 1 && replication_factor(topic)? == 1)
            .then(|| "replication factor 1".to_owned())
    })
}

fn min_isr(facts: &Facts, is_risky: fn(usize, usize) -> bool) -> Vec<String> {
    topics(facts, |_, topic| {
        let (minimum, factor) = (
            topic.config.as_ref()?.get("min.insync.replicas")?.parse().ok()?,
            replication_factor(topic)?,
        );
        is_risky(minimum, factor)
            .then(|| format!("min.insync.replicas={minimum}, replication factor {factor}"))
    })
}

fn unclean_elections(facts: &Facts) -> Vec<String> {
    const KEY: &str = "unclean.leader.election.enable";
    topics(facts, |_, topic| {
        (topic.config.as_ref()?.get(KEY)? == "true").then(|| format!("{KEY}=true"))
    })
}

fn racks(facts: &Facts) -> Vec<String> {
    let racks = Racks::of(&facts.overview.cluster.brokers);
    topics(facts, |_, topic| {
        Some(
            topic
                .partitions
                .iter()
                .filter(|it| racks.confine(&it.replicas))
                .count(),
        )
        .filter(|it| *it > 0)
        .map(|it| counted(it, "partition"))
    })
}

fn quorum(facts: &Facts) -> Vec<String> {
    let voters = Vec::from_iter(
        facts
            .quorum
            .iter()
            .flat_map(|it| &it.replicas)
            .filter(|it| it.role != "observer"),
    );
    let latest_ms = voters.iter().filter_map(|it| it.last_fetch_ms).max().unwrap_or(0);
    let behind = voters.iter().filter(|it| {
        it.role == "voter"
            && (it.lag > QUORUM_LAG_MAX || it.last_fetch_ms.unwrap_or(0) < latest_ms - CLOCK_SKEW_MS)
    });
    let is_small = voters.len() == 2 || (voters.len() == 1 && facts.overview.cluster.brokers.len() > 1);
    let size = is_small.then(|| format!("with {}, it survives no failure", counted(voters.len(), "voter")));
    behind
        .map(|it| format!("controller {} is offline or behind", it.node))
        .chain(size)
        .collect()
}

fn throttles(facts: &Facts) -> Vec<String> {
    let is_idle = facts.reassignments.is_empty() && !facts.skipped.contains_key("reassignments");
    let left = facts
        .throttles
        .iter()
        .filter(|it| is_idle && it.name.ends_with(".throttled.rate"));
    left.map(|it| format!("broker {}: {}={}", it.broker, it.name, it.value))
        .collect()
}

fn clocks(facts: &Facts) -> Vec<String> {
    let Some(slowest) = facts.nodes.iter().min_by_key(|it| it.now_ms) else {
        return Vec::new();
    };
    let ahead = facts
        .nodes
        .iter()
        .map(|it| (it.node, it.now_ms.saturating_sub(slowest.now_ms)))
        .filter(|(_, ms)| *ms > CLOCK_SKEW_MS);
    ahead
        .map(|(id, ms)| format!("broker {id} is {} s ahead of broker {}", ms / 1000, slowest.node))
        .collect()
}

fn versions(facts: &Facts) -> Vec<String> {
    let differ = BTreeSet::from_iter(facts.nodes.iter().map(|it| &it.version)).len() > 1;
    facts
        .nodes
        .iter()
        .filter(|_| differ)
        .map(|it| format!("broker {}: {}", it.node, it.version))
        .collect()
}

fn open_brokers(facts: &Facts) -> Vec<String> {
    let remote = facts.overview.cluster.brokers.iter().filter(|broker| {
        !["localhost:", "127.", "[::1]"]
            .iter()
            .any(|it| broker.address.starts_with(it))
    });
    let open = remote.filter(|it| {
        facts
            .broker_configs
            .get(&it.id)
            .is_some_and(|it| it.get("authorizer.class.name").is_none_or(String::is_empty))
    });
    open.map(|it| format!("broker {} at {} has no authorizer", it.id, it.address))
        .collect()
}
