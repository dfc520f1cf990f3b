//! What the log says of a consumer group: one [`ConsumerFact`] a record, and their sum.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{SharedMap, Uuid};

use super::subscriptions::Subscriptions;
use crate::config::GroupConfig;
use crate::request::Protocol;

/// A topic's id and an index.
pub type PartitionId = (Uuid, i32);
/// Partitions, by topic and index.
pub type Partitions = BTreeSet<PartitionId>;
/// Names of topics.
pub type TopicNames = BTreeSet<Arc<str>>;

/// About what an entry of a set takes in memory, beside its text.
pub(crate) const ENTRY_BYTES: usize = 48;

/// What a member has said of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscriber {
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// The topics it names.
    pub topics: Arc<TopicNames>,
    /// A regular expression for further topics; empty for none.
    pub pattern: Arc<str>,
    /// How long it may take to give partitions up.
    pub rebalance_timeout_ms: i32,
    /// The assignor it would like.
    pub assignor: Option<Arc<str>>,
    /// Set where it speaks the classic protocol.
    pub classic: Option<ClassicOffer>,
}

/// What only a member of the classic protocol brings along.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicOffer {
    /// How long it may be silent.
    pub session_timeout_ms: i32,
    /// What it offers, best first.
    pub protocols: Vec<Protocol>,
}

/// How far a member is on the way to its target.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// It has the target of its epoch.
    #[default]
    Stable = 0,
    /// It has partitions to give up before it gets a new epoch.
    UnrevokedPartitions = 1,
    /// Others still have partitions of its target.
    UnreleasedPartitions = 2,
}

/// What a member has now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holding {
    /// The member's epoch.
    pub epoch: i32,
    /// The one it still goes by if an answer was lost.
    pub previous_epoch: i32,
    /// How far it is.
    pub state: MemberState,
    /// Its partitions, each with the epoch since which it has had it (KIP-1251).
    pub assigned: BTreeMap<PartitionId, i32>,
    /// Those it was told to give up, likewise.
    pub revoking: BTreeMap<PartitionId, i32>,
}

/// The epoch of the group: it rises with whatever calls for another assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// Of ids and sizes of the topics that were assigned last.
    pub topics_hash: i64,
}

/// The group epoch that the targets were computed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TargetEpoch {
    /// The epoch.
    pub epoch: i32,
    /// When, by the wall clock.
    pub timestamp_ms: i64,
}

/// What a regular expression matched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolved {
    /// The topics.
    pub topics: TopicNames,
    /// The catalog's version then.
    pub version: i64,
    /// When, by the wall clock.
    pub timestamp_ms: i64,
}

/// One record of a consumer group; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerFact {
    /// The group's epoch.
    Epoch(Option<GroupEpoch>),
    /// That of its targets.
    TargetEpoch(Option<TargetEpoch>),
    /// A member, by its id.
    Member(Arc<str>, Option<Arc<Subscriber>>),
    /// What a member shall have.
    Target(Arc<str>, Option<Arc<Partitions>>),
    /// What a member has.
    Holding(Arc<str>, Option<Arc<Holding>>),
    /// A regular expression that members subscribe to.
    Pattern(Arc<str>, Option<Arc<Resolved>>),
    /// What Apache Kafka 4.0 wrote in place of the hash. It says nothing here, and goes with its group.
    Topics(Option<()>),
}

/// The sum of a group's records. Compaction may leave them in any order, so no part counts on another. Clones share
/// their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Facts {
    pub(crate) epoch: Option<GroupEpoch>,
    pub(crate) target_epoch: Option<TargetEpoch>,
    pub(crate) members: SharedMap<Arc<str>, Arc<Subscriber>>,
    pub(crate) targets: SharedMap<Arc<str>, Arc<Partitions>>,
    pub(crate) holdings: SharedMap<Arc<str>, Arc<Holding>>,
    pub(crate) patterns: SharedMap<Arc<str>, Arc<Resolved>>,
    /// The sets of names that `members` point to.
    pub(crate) subscriptions: Subscriptions,
    topics: Option<()>,
    /// About what all that takes in memory.
    pub(crate) bytes: usize,
}

impl Facts {
    pub(crate) fn apply(&mut self, fact: ConsumerFact) {
        let bytes = &mut self.bytes;
        match fact {
            ConsumerFact::Epoch(epoch) => self.epoch = epoch,
            ConsumerFact::TargetEpoch(epoch) => self.target_epoch = epoch,
            ConsumerFact::Topics(topics) => self.topics = topics,
            ConsumerFact::Member(id, it) => self.put_member(id, it),
            ConsumerFact::Target(id, it) => {
                put(&mut self.targets, bytes, id, it, |it| it.len() * ENTRY_BYTES)
            }
            ConsumerFact::Holding(id, it) => put(&mut self.holdings, bytes, id, it, |it| {
                (it.assigned.len() + it.revoking.len()) * ENTRY_BYTES
            }),
            ConsumerFact::Pattern(text, it) => {
                put(&mut self.patterns, bytes, text, it, |it| names_bytes(&it.topics))
            }
        }
    }

    fn put_member(&mut self, id: Arc<str>, mut member: Option<Arc<Subscriber>>) {
        if let Some(member) = &mut member {
            let (kept, bytes) = self.subscriptions.add(&member.topics);
            self.bytes += bytes;
            if !Arc::ptr_eq(&kept, &member.topics) {
                Arc::make_mut(member).topics = kept;
            }
        }
        if let Some(before) = self.members.get(&id) {
            self.bytes -= self.subscriptions.remove(&before.topics);
        }
        put(
            &mut self.members,
            &mut self.bytes,
            id,
            member,
            Subscriber::unshared_bytes,
        );
    }

    /// A member with the group's own copy of its names, if there is one. Its record then holds no other while it is under way.
    pub(crate) fn sharing(&self, mut member: Subscriber) -> Subscriber {
        if let Some(kept) = self.subscriptions.find(&member.topics) {
            member.topics = kept.clone();
        }
        member
    }

    /// Whether a member may say this, where so many bytes are free. Topics that others name too take none.
    pub(crate) fn has_room(&self, before: Option<&Subscriber>, member: &Subscriber, free: usize) -> bool {
        let whole = member.bytes();
        let bytes = match self.subscriptions.find(&member.topics) {
            Some(_) => member.unshared_bytes(),
            None => whole,
        };
        whole <= GroupConfig::MAX_MEMBER_BYTES
            && bytes.saturating_sub(before.map_or(0, Subscriber::unshared_bytes)) <= free
    }

    /// Each set of names, with the places of the members that have it.
    pub(crate) fn circles(&self) -> impl Iterator<Item = (&TopicNames, Vec<usize>)> {
        self.subscriptions
            .circles(self.members.iter().map(|(_, it)| &**it))
    }

    /// Whether no record is left.
    pub(crate) fn is_vacant(&self) -> bool {
        self.epoch.is_none() && self.target_epoch.is_none() && self.topics.is_none() && self.bytes == 0
    }

    /// Groups begin at 1: 0 is the epoch of those who join.
    pub(crate) fn group_epoch(&self) -> i32 {
        self.epoch.map_or(1, |it| it.epoch)
    }

    pub(crate) fn assignment_epoch(&self) -> i32 {
        self.target_epoch.map_or(1, |it| it.epoch)
    }

    pub(crate) fn topics_hash(&self) -> i64 {
        self.epoch.map_or(0, |it| it.topics_hash)
    }

    pub(crate) fn holding(&self, member: &str) -> Arc<Holding> {
        self.holdings.get(member).cloned().unwrap_or_default()
    }

    pub(crate) fn target(&self, member: &str) -> Arc<Partitions> {
        self.targets.get(member).cloned().unwrap_or_default()
    }

    /// What removes the group, in the order that Apache Kafka's loader insists on.
    pub(crate) fn tombstones(&self) -> Vec<ConsumerFact> {
        let mut all = Vec::new();
        all.extend(
            self.holdings
                .iter()
                .map(|(id, _)| ConsumerFact::Holding(id.clone(), None)),
        );
        all.extend(
            self.targets
                .iter()
                .map(|(id, _)| ConsumerFact::Target(id.clone(), None)),
        );
        all.push(ConsumerFact::TargetEpoch(None));
        all.extend(
            self.members
                .iter()
                .map(|(id, _)| ConsumerFact::Member(id.clone(), None)),
        );
        all.extend(
            self.patterns
                .iter()
                .map(|(text, _)| ConsumerFact::Pattern(text.clone(), None)),
        );
        all.extend(self.topics.map(|()| ConsumerFact::Topics(None)));
        all.push(ConsumerFact::Epoch(None));
        all
    }
}

pub(crate) fn put<V>(
    map: &mut SharedMap<Arc<str>, Arc<V>>,
    bytes: &mut usize,
    key: Arc<str>,
    value: Option<Arc<V>>,
    weigh: impl Fn(&V) -> usize,
) {
    let fixed = 8 * ENTRY_BYTES + key.len();
    let weight = |value: &Option<Arc<V>>| value.as_ref().map_or(0, |value| fixed + weigh(value));
    *bytes += weight(&value);
    *bytes -= weight(&match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key).map(|(_, value)| value),
    });
}

pub(crate) fn names_bytes(names: &TopicNames) -> usize {
    names.iter().map(|name| ENTRY_BYTES + name.len()).sum()
}

impl Subscriber {
    /// About what it takes in memory.
    pub fn bytes(&self) -> usize {
        self.unshared_bytes() + names_bytes(&self.topics)
    }

    pub(crate) fn unshared_bytes(&self) -> usize {
        let texts = [&self.client_id, &self.pattern]
            .into_iter()
            .chain(&self.instance)
            .chain(&self.rack);
        let offered = self
            .protocols()
            .iter()
            .map(|it| ENTRY_BYTES + it.name.len() + it.metadata.len());
        texts.map(|text| text.len()).chain(offered).sum()
    }

    pub(crate) fn protocols(&self) -> &[Protocol] {
        self.classic.as_ref().map_or(&[], |offer| &offer.protocols)
    }
}

impl Holding {
    /// All that nobody else may be given.
    pub fn partitions(&self) -> impl Iterator<Item = &PartitionId> {
        self.assigned.keys().chain(self.revoking.keys())
    }
}

/// Partitions that come in order, topic by topic.
pub fn by_topic<'a>(partitions: impl IntoIterator<Item = &'a PartitionId>) -> Vec<(Uuid, Vec<i32>)> {
    let mut topics: Vec<(Uuid, Vec<i32>)> = Vec::new();
    for &(topic, index) in partitions {
        match topics.last_mut() {
            Some((last, indexes)) if *last == topic => indexes.push(index),
            _ => topics.push((topic, vec![index])),
        }
    }
    topics
}
