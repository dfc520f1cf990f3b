//! Where a move stands, as plain values: the nodes and whose they are, the replicas, the voters. Asks nobody.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clap::ValueEnum;
use client::{Broker, QuorumDescription, QuorumReplica, Reassignment};
use model::TopicPartition;

/// A node that has not asked the leader of the quorum for so long does not follow it.
const SILENCE_MS: i64 = 5_000;

/// Settings by name; `None` for a value that is secret.
pub(super) type Settings = BTreeMap<String, Option<String>>;

/// What a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Kafka,
    Gracchus,
}

impl Kind {
    pub(super) fn other(self) -> Kind {
        match self {
            Kind::Kafka => Kind::Gracchus,
            Kind::Gracchus => Kind::Kafka,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Kafka => "Apache Kafka",
            Kind::Gracchus => "Gracchus",
        })
    }
}

/// The steps of a move, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Step {
    /// Run the preflight checks
    Check,
    /// Write the new nodes' configuration files and wait for the nodes to start
    Nodes,
    /// Reassign one replica of each partition that has more than one
    Trial,
    /// Reassign all replicas
    Replicas,
    /// Replace the old quorum voters with the new controllers
    Voters,
    /// List the nodes to stop, wait for them to stop, and unregister them
    Retire,
    /// Run all steps in order
    All,
}

impl Step {
    pub(super) const EACH: [Step; 6] = [
        Step::Check,
        Step::Nodes,
        Step::Trial,
        Step::Replicas,
        Step::Voters,
        Step::Retire,
    ];
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// Where a move goes, and how its new nodes are named.
#[derive(Clone, Debug)]
pub(super) struct Way {
    pub(super) to: Kind,
    pub(super) id_offset: i32,
    pub(super) port_offset: u16,
    /// The machines of new nodes, by the ids of those that they replace.
    pub(super) hosts: BTreeMap<i32, String>,
    /// Nodes that do not run and are to be left.
    pub(super) lost: Vec<i32>,
}

impl Way {
    /// The id of the node that replaces one, and of the one that it has replaced: a node is its twin's twin, so that a move
    /// back ends with the ids that there were.
    pub(super) fn twin(&self, id: i32) -> i32 {
        match id / self.id_offset % 2 {
            0 => id.saturating_add(self.id_offset),
            _ => id - self.id_offset,
        }
    }

    pub(super) fn command(&self) -> &'static str {
        match self.to {
            Kind::Gracchus => "gracchus move from-kafka",
            Kind::Kafka => "gracchus move to-kafka",
        }
    }
}

/// What a broker has on its disks.
#[derive(Clone, Debug, Default)]
pub(super) struct Disks {
    pub(super) partitions: BTreeSet<TopicPartition>,
    pub(super) bytes: u64,
    pub(super) free: Option<u64>,
    /// Whether no directory takes new replicas.
    pub(super) is_cordoned: bool,
}

/// A broker, a controller, or both.
#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) id: i32,
    /// `None` where it does not answer, and nothing else tells.
    pub(super) kind: Option<Kind>,
    /// Whether it has answered.
    pub(super) is_running: bool,
    /// Its registration as a broker.
    pub(super) broker: Option<Broker>,
    /// Whether it is a broker that is not fenced.
    pub(super) is_serving: bool,
    /// Where it listens as a controller, as `NAME://host:port`.
    pub(super) controller: Option<String>,
    /// What its file says.
    pub(super) file: Settings,
    /// What was set for it alone while it ran.
    pub(super) set: Settings,
    /// The highest level of `metadata.version` that it knows, where it is a broker that serves.
    pub(super) newest_level: Option<i16>,
    pub(super) disks: Disks,
}

impl Node {
    /// What is said for it, unless that is empty or secret.
    pub(super) fn setting(&self, key: &str) -> Option<&str> {
        let value = self.set.get(key).or(self.file.get(key))?.as_deref();
        value.map(str::trim).filter(|it| !it.is_empty())
    }

    /// The items of a setting that is a list.
    pub(super) fn list(&self, key: &str) -> Vec<&str> {
        let items = self.setting(key).unwrap_or_default().split(',').map(str::trim);
        items.filter(|it| !it.is_empty()).collect()
    }

    pub(super) fn has_role(&self, role: &str) -> bool {
        self.list("process.roles").contains(&role)
    }

    /// Whether it does all that it is there for, as far as it can tell by itself.
    pub(super) fn is_up(&self) -> bool {
        self.is_running && (self.is_serving || !self.has_role("broker"))
    }

    pub(super) fn rack(&self) -> Option<&str> {
        self.broker.as_ref()?.rack.as_deref()
    }

    /// Where it listens as a controller, as `host:port`.
    pub(super) fn controller_address(&self) -> Option<&str> {
        Some(self.controller.as_deref()?.split_once("://")?.1)
    }
}

/// Where a partition is.
#[derive(Clone, Debug, Default)]
pub(super) struct Placed {
    pub(super) leader: Option<i32>,
    pub(super) replicas: Vec<i32>,
    pub(super) isr: Vec<i32>,
    pub(super) moving: Option<Reassignment>,
}

impl Placed {
    /// The replicas that are not in sync, and are not just being made.
    pub(super) fn behind(&self) -> impl Iterator<Item = i32> {
        let is_made = |id: &i32| self.moving.as_ref().is_some_and(|it| it.adding.contains(id));
        let replicas = self.replicas.iter().copied();
        replicas.filter(move |id| !self.isr.contains(id) && !is_made(id))
    }
}

/// A cluster at one moment.
#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) cluster_id: String,
    pub(super) nodes: BTreeMap<i32, Node>,
    pub(super) partitions: BTreeMap<TopicPartition, Placed>,
    /// What was set for each topic.
    pub(super) topics: BTreeMap<String, Settings>,
    /// What was set for all brokers.
    pub(super) shared: Settings,
    /// The levels of the features, those that only Gracchus knows too.
    pub(super) levels: BTreeMap<String, i16>,
    pub(super) quorum: QuorumDescription,
}

impl State {
    /// Tells whose the nodes are that do not answer: by their twins, or by what somebody says.
    pub(super) fn complete(&mut self, way: &Way) {
        let answering = self.nodes.values().filter(|node| node.is_running);
        let kinds: BTreeMap<i32, Option<Kind>> = answering.map(|node| (node.id, node.kind)).collect();
        for node in self.nodes.values_mut().filter(|node| !node.is_running) {
            let of_twin = kinds.get(&way.twin(node.id)).copied().flatten();
            let said = way.lost.contains(&node.id).then_some(way.to);
            node.kind = said.or(of_twin).map(Kind::other);
        }
    }

    pub(super) fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Node> {
        self.nodes.values().filter(move |node| node.kind == Some(kind))
    }

    pub(super) fn is(&self, id: i32, kind: Kind) -> bool {
        self.nodes.get(&id).is_some_and(|node| node.kind == Some(kind))
    }

    pub(super) fn level(&self, feature: &str) -> i16 {
        self.levels.get(feature).copied().unwrap_or(0)
    }

    pub(super) fn votes(&self, id: i32) -> bool {
        self.quorum.voters.iter().any(|voter| voter.id == id)
    }

    pub(super) fn replicas_on(&self, id: i32) -> usize {
        let all = self.partitions.values();
        all.filter(|it| it.replicas.contains(&id)).count()
    }

    /// How the leader of the quorum knows a node that follows it at present, or is that leader.
    pub(super) fn following(&self, id: i32) -> Option<&QuorumReplica> {
        let all = || self.quorum.voters.iter().chain(&self.quorum.observers);
        // By the leader's clock, which may differ from this machine's.
        let now = all()
            .filter_map(|it| it.last_fetch_ms.max(it.last_caught_up_ms))
            .max();
        let newest = all().filter(|it| it.id == id).max_by_key(|it| it.last_fetch_ms)?;
        let is_heard = now.zip(newest.last_fetch_ms);
        let is_heard = is_heard.is_some_and(|(now, then)| now.saturating_sub(then) < SILENCE_MS);
        (is_heard || id == self.quorum.leader).then_some(newest)
    }

    /// The nodes that the cluster is to forget: those that are left, and those that are gone and hold nothing.
    pub(super) fn retiring(&self, way: &Way) -> Vec<&Node> {
        let is_retiring = |node: &&Node| match node.kind {
            Some(kind) => kind != way.to,
            None => !self.is_needed(node.id) && self.following(node.id).is_none(),
        };
        self.nodes.values().filter(is_retiring).collect()
    }

    /// Whether it votes or holds a replica.
    pub(super) fn is_needed(&self, id: i32) -> bool {
        self.votes(id) || self.replicas_on(id) > 0
    }

    /// What clients have to name in the end.
    pub(super) fn bootstrap_servers(&self, way: &Way) -> String {
        let serving = self.of_kind(way.to).filter(|node| node.is_serving);
        let brokers = serving.filter_map(|node| node.broker.as_ref());
        gracchus_terminal::output::joined(brokers.map(Broker::address), ",")
    }
}
