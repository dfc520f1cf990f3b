//! Whether a node may be restarted now, and what is in the way (`docs/design/operations.md`). It changes nothing.
//!
//! The metadata name a broker as in sync for a whole session after it has died. So only who has given a sign of life since the
//! question was put counts: a node that was killed a moment ago never makes the answer yes.

use std::collections::BTreeMap;

use metadata::image::{Broker, Partition};
use model::BrokerId;

use crate::{BrokerSessions, Context};

/// So many partitions are named for each reason.
const NAMED_MAX: usize = 1_000;

/// A node that fetches the metadata log, as the leader of the quorum knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetcher {
    /// Which; an ensemble of ZooKeeper has a negative one.
    pub id: BrokerId,
    /// Whether it votes.
    pub is_voter: bool,
    /// Whether it has fetched since the question was put.
    pub is_heard: bool,
    /// Whether it has what is committed.
    pub is_caught_up: bool,
}

/// May this node be restarted?
#[derive(Clone, Copy, Debug)]
pub struct RestartQuestion<'a> {
    /// The node.
    pub node: BrokerId,
    /// When the question was put, by the clock of the sessions.
    pub since_ms: i64,
    /// Voters and observers, the leader among them.
    pub fetchers: &'a [Fetcher],
}

/// Why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The cluster has no such node.
    Unknown,
    /// The node itself is opening its logs, or stops.
    Recovering,
    /// The other voters are no majority now.
    Majority,
    /// On ZooKeeper: the other nodes with the controller role are unreachable.
    NoSuccessor,
    /// Partitions would have no leader.
    Offline,
    /// Partitions would refuse `acks=all`.
    UnderMinimum,
    /// Another replica of partitions is on its way into the in-sync set.
    CatchingUp,
    /// Partitions are being moved.
    Moving,
    /// The other voters can never be a majority.
    TooFewVoters,
    /// On ZooKeeper: no other node has the controller role.
    OnlyController,
    /// Partitions have no other replica.
    OnlyReplica,
    /// Partitions need all their replicas for `acks=all`.
    NoSpareReplica,
}

impl Reason {
    /// A word for programs, and what it means for people.
    pub fn words(self) -> (&'static str, &'static str) {
        match self {
            Reason::Unknown => ("unknown-node", "the cluster has no such node"),
            Reason::Recovering => (
                "recovering",
                "the node is starting or stopping; a restart would repeat log recovery",
            ),
            Reason::Majority => (
                "majority",
                "the quorum would lose its majority because other voters are unreachable or lagging",
            ),
            Reason::NoSuccessor => (
                "no-successor",
                "the other nodes with the controller role are unreachable",
            ),
            Reason::OnlyController => ("only-controller", "no other node has the controller role"),
            Reason::Offline => ("offline", "partitions would go offline"),
            Reason::UnderMinimum => ("under-min-isr", "partitions would be under min.insync.replicas"),
            Reason::CatchingUp => (
                "catching-up",
                "partitions have a replica on another broker that is still catching up",
            ),
            Reason::Moving => ("moving", "partitions are being reassigned"),
            Reason::TooFewVoters => (
                "too-few-voters",
                "a quorum of fewer than three voters has no majority without this node",
            ),
            Reason::OnlyReplica => ("only-replica", "partitions have their only replica on this node"),
            Reason::NoSpareReplica => (
                "no-spare-replica",
                "partitions need all their replicas for min.insync.replicas",
            ),
        }
    }

    /// Whether no waiting helps: it is how the cluster or a topic was made.
    pub fn is_unavoidable(self) -> bool {
        matches!(
            self,
            Reason::TooFewVoters | Reason::OnlyController | Reason::OnlyReplica | Reason::NoSpareReplica
        )
    }
}

/// The partitions or nodes that a reason holds for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Concerned {
    /// How many.
    pub count: usize,
    /// The first of them.
    pub names: Vec<String>,
}

/// The answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestartAnswer {
    /// What is in the way; nothing for yes.
    pub obstacles: BTreeMap<Reason, Concerned>,
    /// Whether all that should live have been heard: else the answer may be better in a moment.
    pub are_all_heard: bool,
}

impl RestartAnswer {
    fn note(&mut self, reason: Reason, name: impl FnOnce() -> String) {
        let concerned = self.obstacles.entry(reason).or_default();
        concerned.count += 1;
        if concerned.names.len() < NAMED_MAX {
            concerned.names.push(name());
        }
    }
}

/// Says what is in the way of a restart.
pub fn can_restart(
    context: &Context<'_>,
    sessions: &BrokerSessions,
    question: &RestartQuestion<'_>,
) -> RestartAnswer {
    let (node, cluster) = (question.node, &context.image.cluster);
    let serves = |broker: &Broker| broker.is_active() && sessions.has_spoken_since(broker, question.since_ms);
    let fetches = |id: BrokerId| question.fetchers.iter().any(|it| it.id == id && it.is_heard);
    // A process that opens its logs follows the metadata already, and sends no heartbeat yet.
    let life = |broker: &Broker| match (serves(broker), fetches(broker.id)) {
        (true, _) => Life::Serves,
        (false, true) => Life::Starts,
        (false, false) => Life::Silent,
    };
    let lives: Lives<'_> = cluster.brokers().map(|it| (it.id, (it, life(it)))).collect();
    let mut answer = RestartAnswer {
        are_all_heard: cluster.brokers().all(|it| !it.is_active() || serves(it))
            && question.fetchers.iter().all(|it| it.is_heard),
        ..RestartAnswer::default()
    };
    let is_known = lives.contains_key(&node)
        || cluster.controller(node.0).is_some()
        || question.fetchers.iter().any(|it| it.id == node);
    if !is_known {
        answer.note(Reason::Unknown, || format!("node {node}"));
    }
    if matches!(lives.get(&node), Some((_, Life::Starts))) {
        answer.note(Reason::Recovering, || format!("node {node}"));
    }
    judge_quorum(question, &mut answer);
    // An ensemble votes, and cannot lead.
    let has_ensemble = question.fetchers.iter().any(|it| it.is_voter && it.id.0 < 0);
    let others = || {
        cluster
            .controllers()
            .map(|it| BrokerId(it.id))
            .filter(|id| *id != node)
    };
    if has_ensemble && cluster.controller(node.0).is_some() && !others().any(fetches) {
        others().for_each(|id| answer.note(Reason::NoSuccessor, || format!("node {id}")));
        if others().next().is_none() {
            answer.note(Reason::OnlyController, || format!("node {node}"));
        }
    }
    for (topic, index, partition) in context.image.topics.partitions() {
        if partition.replicas.contains(&node) {
            let minimum = context.min_insync_replicas(&topic.name, partition);
            if let Some(reason) = judge_partition(partition, node, minimum, &lives) {
                answer.note(reason, || format!("{}-{index}", topic.name));
            }
        }
    }
    answer
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Life {
    Serves,
    Starts,
    Silent,
}

type Lives<'a> = BTreeMap<BrokerId, (&'a Broker, Life)>;

/// Also for a node that does not vote: a leader that no majority has heard since the question may know old metadata only.
fn judge_quorum(question: &RestartQuestion<'_>, answer: &mut RestartAnswer) {
    let voters = || question.fetchers.iter().filter(|it| it.is_voter);
    let others = || voters().filter(|it| it.id != question.node);
    let majority = voters().count() / 2 + 1;
    let behind: Vec<&Fetcher> = others().filter(|it| !(it.is_heard && it.is_caught_up)).collect();
    if others().count() - behind.len() >= majority {
        return;
    }
    if behind.is_empty() {
        answer.note(Reason::TooFewVoters, || format!("node {}", question.node));
    }
    for voter in behind {
        answer.note(Reason::Majority, || match voter.id.0 {
            0.. => format!("node {}", voter.id),
            _ => "ZooKeeper".to_owned(),
        });
    }
}

/// The gravest reason that a partition with a replica on the node gives.
fn judge_partition(
    partition: &Partition,
    node: BrokerId,
    minimum: usize,
    lives: &Lives<'_>,
) -> Option<Reason> {
    let life = |id: &BrokerId| match lives.get(id) {
        Some((broker, life)) if broker.has_directory_of(partition) => *life,
        _ => Life::Silent,
    };
    let others = || partition.replicas.iter().filter(|id| **id != node);
    let counts = |id: &&BrokerId| partition.isr.contains(id) && life(id) == Life::Serves;
    let left = others().filter(counts).count();
    let is_needed = partition.isr.contains(&node) && left < minimum;
    let is_whole = left == others().count();
    if is_needed && !is_whole {
        return Some(if left == 0 {
            Reason::Offline
        } else {
            Reason::UnderMinimum
        });
    }
    if partition.is_moving() {
        return Some(Reason::Moving);
    }
    if is_needed {
        return Some(if left == 0 {
            Reason::OnlyReplica
        } else {
            Reason::NoSpareReplica
        });
    }
    let is_coming = |id: &BrokerId| !counts(&id) && life(id) != Life::Silent;
    // Without a leader nobody catches up, and a node that is not in sync takes nothing away.
    (partition.leader.is_some() && partition.isr.contains(&node) && others().any(is_coming))
        .then_some(Reason::CatchingUp)
}
