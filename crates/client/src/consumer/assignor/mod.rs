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

/// A group member and its subscription, as input to an assignor.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The member id that the coordinator assigned.
    pub id: String,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// The subscribed topics.
    pub topics: BTreeSet<Arc<str>>,
    /// The partitions that the member currently owns.
    pub owned: Vec<TopicPartition>,
    /// The generation in which the owned partitions were assigned; -1 for none.
    pub generation: i32,
    /// The member's `client.rack`.
    pub rack: Option<String>,
    /// The bytes that [`PartitionAssignor::user_data`] returned on that member.
    pub user_data: Option<Bytes>,
}

/// The partitions to assign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout {
    /// The partition count of each subscribed topic that exists.
    pub partitions: BTreeMap<Arc<str>, i32>,
    /// The racks of each partition's replicas, if the brokers have racks.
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

    /// Returns whether a partition has a replica in the member's rack.
    pub fn is_near(&self, member: &Member, partition: &TopicPartition) -> bool {
        let is_there = |rack| {
            self.racks
                .get(partition)
                .is_some_and(|racks| racks.contains(rack))
        };
        member.rack.as_ref().is_some_and(is_there)
    }
}

/// A custom partition assignor for a classic group. See [`crate::Consumer::set_assignors`].
pub trait PartitionAssignor: std::fmt::Debug + Send + Sync {
    /// Returns the name by which members select this assignor.
    fn name(&self) -> &str;

    /// Returns whether members keep their partitions during a rebalance (KIP-429). If so, a partition that
    /// [`PartitionAssignor::assign`] takes from a member stays unassigned for one round, so the assignor
    /// should move as few as possible.
    fn is_cooperative(&self) -> bool {
        false
    }

    /// Returns the user data that this member sends to the group leader when it joins, given its last
    /// assignment and that assignment's generation.
    fn user_data(&self, _last: &[TopicPartition], _generation: i32) -> Option<Bytes> {
        None
    }

    /// Computes the assignment. Runs in the group leader, on its runtime. `members` lists static members
    /// first, sorted by instance id, then the others by member id. A member without an entry gets no
    /// partitions.
    fn assign(&self, members: &[Member], layout: &Layout) -> Assignment;
}

/// Those that a member offers, the best first.
pub(super) type Assignors = Arc<[Arc<dyn PartitionAssignor>]>;

/// The partitions assigned to each member, by member id.
pub type Assignment = BTreeMap<String, Vec<TopicPartition>>;

/// The built-in assignors, which match those of the Java consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Assigns each member a contiguous range of each topic. Topics with equal partition counts are split the
    /// same way.
    Range,
    /// Assigns all partitions to the members in turn.
    RoundRobin,
    /// Balances partitions while moving as few as possible. Every rebalance revokes all partitions.
    Sticky,
    /// Balances partitions while moving as few as possible. Only partitions that move are revoked, before
    /// they are reassigned.
    CooperativeSticky,
}

impl Assignor {
    /// All built-in assignors.
    pub const ALL: [Assignor; 4] = [
        Assignor::Range,
        Assignor::RoundRobin,
        Assignor::Sticky,
        Assignor::CooperativeSticky,
    ];

    /// Returns the assignor's name in `JoinGroup` requests.
    pub fn name(&self) -> &'static str {
        match self {
            Assignor::Range => "range",
            Assignor::RoundRobin => "roundrobin",
            Assignor::Sticky => "sticky",
            Assignor::CooperativeSticky => "cooperative-sticky",
        }
    }

    /// Returns whether members keep their partitions during a rebalance (KIP-429).
    pub fn is_cooperative(&self) -> bool {
        *self == Assignor::CooperativeSticky
    }

    /// Returns the assignor with this name or Java class name.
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
