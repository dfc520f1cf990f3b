//! How the leader of a classic group divides partitions among its members: the assignors of Java's consumer, under their
//! names, so that members of both kinds can share a group.
//!
//! Pure functions over members and partition counts. Range and the sticky ones prefer, among even assignments, a member in
//! a rack that has a replica (KIP-881).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::TopicPartition;

use super::protocol;
use crate::metadata::Metadata;

mod range;
mod round_robin;
mod sticky;

#[cfg(test)]
mod tests;

/// A member as an assignor sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The id the coordinator gave it.
    pub id: String,
    /// The name of a static member.
    pub instance_id: Option<String>,
    /// The topics it wants.
    pub topics: BTreeSet<Arc<str>>,
    /// The partitions it has.
    pub owned: Vec<TopicPartition>,
    /// The generation in which it got them; -1 for none.
    pub generation: i32,
    /// Its `client.rack`.
    pub rack: Option<String>,
    /// What [`PartitionAssignor::user_data`] gave there.
    pub user_data: Option<Bytes>,
}

/// What there is to divide.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The number of partitions of each topic that some member wants and that exists.
    pub partitions: BTreeMap<Arc<str>, i32>,
    /// The racks of the replicas of each partition, where brokers have any.
    pub racks: BTreeMap<TopicPartition, BTreeSet<String>>,
}

impl Layout {
    pub(super) fn of(metadata: &Metadata, topics: &[Arc<str>]) -> Layout {
        let mut layout = Layout::default();
        for topic in topics.iter().filter_map(|name| metadata.topic(name)) {
            let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            layout.partitions.insert(topic.name.clone(), count);
            for partition in &topic.partitions {
                let brokers = partition
                    .replicas
                    .iter()
                    .filter_map(|id| metadata.brokers.get(id));
                let racks: BTreeSet<String> = brokers.filter_map(|broker| broker.rack.clone()).collect();
                if !racks.is_empty() {
                    layout
                        .racks
                        .insert(TopicPartition::new(topic.name.clone(), partition.index), racks);
                }
            }
        }
        layout
    }

    /// Whether a partition has a replica in the member's rack.
    pub fn is_near(&self, member: &Member, partition: &TopicPartition) -> bool {
        let is_there = |rack| {
            self.racks
                .get(partition)
                .is_some_and(|racks| racks.contains(rack))
        };
        member.rack.as_ref().is_some_and(is_there)
    }
}

/// A way of the application's own to divide partitions in a classic group: see [`crate::Consumer::set_assignors`].
pub trait PartitionAssignor: std::fmt::Debug + Send + Sync {
    /// The name under which members agree on it.
    fn name(&self) -> &str;

    /// Whether members keep what they have while they rejoin (KIP-429). A partition that [`PartitionAssignor::assign`]
    /// takes from a member is then held back for one round, so it should leave the others where they are.
    fn is_cooperative(&self) -> bool {
        false
    }

    /// What this member tells the leader when it joins, given what it was assigned last and in which generation.
    fn user_data(&self, _last: &[TopicPartition], _generation: i32) -> Option<Bytes> {
        None
    }

    /// Runs in the leader, on its runtime. Static members come first, by name; then the others, by id. A member without
    /// an entry gets nothing.
    fn assign(&self, members: &[Member], layout: &Layout) -> Assignment;
}

/// Those that a member offers, the best first.
pub(super) type Assignors = Arc<[Arc<dyn PartitionAssignor>]>;

/// The partitions of each member, by its id.
pub type Assignment = BTreeMap<String, Vec<TopicPartition>>;

/// The ways to divide partitions that Java's consumer has too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Of each topic, neighbouring partitions to one member; equal topics are divided equally.
    Range,
    /// All partitions in turn.
    RoundRobin,
    /// Even, and as few partitions as possible move; all are given up for each rebalance.
    Sticky,
    /// Even, and as few partitions as possible move; those that move are given up before they are given on.
    CooperativeSticky,
}

impl Assignor {
    /// Every assignor.
    pub const ALL: [Assignor; 4] = [
        Assignor::Range,
        Assignor::RoundRobin,
        Assignor::Sticky,
        Assignor::CooperativeSticky,
    ];

    /// The name in JoinGroup.
    pub fn name(&self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::Sticky => "sticky",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// Whether members keep their partitions while they rejoin (KIP-429).
    pub fn is_cooperative(&self) -> bool {
        *self == Assignor::CooperativeSticky
    }

    /// The assignor of that name, which may be the name of Java's class.
    pub fn by_name(name: &str) -> Option<Assignor> {
        let class = name.strip_prefix("org.apache.kafka.clients.consumer.");
        match class.unwrap_or(name) {
            "range" | "RangeAssignor" => Some(Assignor::Range),
            "roundrobin" | "RoundRobinAssignor" => Some(Assignor::RoundRobin),
            "sticky" | "StickyAssignor" => Some(Assignor::Sticky),
            "cooperative-sticky" | "CooperativeStickyAssignor" => Some(Assignor::CooperativeSticky),
            _ => None,
        }
    }

    /// A member with what its user data says of its past.
    fn with_past(self, mut member: Member) -> Member {
        let data = member.user_data.as_deref().unwrap_or_default();
        if self == Assignor::Sticky {
            (member.owned, member.generation) = protocol::read_sticky_data(data).unwrap_or((Vec::new(), -1));
        } else if member.generation < 0 {
            member.generation = data.try_into().map_or(-1, i32::from_be_bytes);
        }
        member
    }
}

impl PartitionAssignor for Assignor {
    fn name(&self) -> &str {
        Assignor::name(self)
    }

    fn is_cooperative(&self) -> bool {
        Assignor::is_cooperative(self)
    }

    fn user_data(&self, last: &[TopicPartition], generation: i32) -> Option<Bytes> {
        match self {
            Assignor::Range | Assignor::RoundRobin => None,
            Assignor::Sticky => protocol::sticky_data(last, generation),
            // Where Java's looked for the generation before there was a field for it.
            Assignor::CooperativeSticky => Some(Bytes::copy_from_slice(&generation.to_be_bytes())),
        }
    }

    fn assign(&self, members: &[Member], layout: &Layout) -> Assignment {
        let members: Vec<Member> = members
            .iter()
            .map(|member| self.with_past(member.clone()))
            .collect();
        let members: Vec<&Member> = members.iter().collect();
        match self {
            Assignor::Range => range::assign(&members, layout),
            Assignor::RoundRobin => round_robin::assign(&members, &layout.partitions),
            Assignor::Sticky | Assignor::CooperativeSticky => sticky::assign(&members, layout),
        }
    }
}

/// Divides the partitions as a leader does; every member has an entry.
pub(super) fn divide(
    assignor: &dyn PartitionAssignor,
    mut members: Vec<Member>,
    layout: &Layout,
) -> Assignment {
    members.sort_by(|a, b| rank(a).cmp(&rank(b)));
    let mut assigned = assignor.assign(&members, layout);
    let owned: BTreeSet<&TopicPartition> = members.iter().flat_map(|member| &member.owned).collect();
    let share = |member: &Member| {
        let mut given = assigned.remove(&member.id).unwrap_or_default();
        // What changes hands is left out for one round, in which its owner gives it up.
        if assignor.is_cooperative() {
            let own: BTreeSet<&TopicPartition> = member.owned.iter().collect();
            given.retain(|partition| own.contains(partition) || !owned.contains(partition));
        }
        (member.id.clone(), given)
    };
    members.iter().map(share).collect()
}

/// Static members come first, by their names, so that a restart does not change the order; then the others, by id.
fn rank(member: &Member) -> (bool, &str) {
    match &member.instance_id {
        Some(instance_id) => (false, instance_id),
        None => (true, &member.id),
    }
}

/// An assignment of nothing to everyone.
fn nothing(members: &[&Member]) -> Assignment {
    members
        .iter()
        .map(|member| (member.id.clone(), Vec::new()))
        .collect()
}

/// The topics that some member wants and that exist, with their partition counts.
fn wanted<'a>(
    members: &[&Member],
    partitions: &'a BTreeMap<Arc<str>, i32>,
) -> impl Iterator<Item = (&'a Arc<str>, i32)> {
    let topics: BTreeSet<Arc<str>> = members
        .iter()
        .flat_map(|member| member.topics.iter().cloned())
        .collect();
    partitions
        .iter()
        .filter(move |(topic, _)| topics.contains(*topic))
        .map(|(topic, count)| (topic, *count))
}
