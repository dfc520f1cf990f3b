//! What the log says of a consumer group: one [`ConsumerFact`] a record, and their sum.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{SharedMap, Uuid};

use crate::config::GroupConfig;
use crate::recorded::{
    ENTRY_BYTES, Fact, FactOf, Facts, HeldPartitions, Holding, Kind, Member, RecordedGroup, put,
};
use crate::request::Protocol;

/// A topic's id and an index.
pub type PartitionId = (Uuid, i32);
/// Partitions, by topic and index.
pub type Partitions = BTreeSet<PartitionId>;
/// Names of topics.
pub type TopicNames = BTreeSet<Arc<str>>;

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

/// The epoch of the group: it rises with whatever calls for another assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEpoch {
    /// The epoch.
    pub epoch: i32,
    /// Of ids and sizes of the topics that were assigned last.
    pub topics_hash: i64,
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

/// One record of a consumer group.
pub type ConsumerFact = Fact<GroupEpoch, Subscriber, Partitions, HeldPartitions, ConsumerOwn>;

/// A record that only consumer groups have; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerOwn {
    /// A regular expression that members subscribe to.
    Pattern(Arc<str>, Option<Arc<Resolved>>),
    /// What Apache Kafka 4.0 wrote in place of the hash. It says nothing here, and goes with its group.
    Topics(Option<()>),
}

/// The kind of consumer groups, and the sum of what only they record.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Consumers {
    pub(super) patterns: SharedMap<Arc<str>, Arc<Resolved>>,
    pub(super) topics: Option<()>,
}

/// A kind whose members subscribe to topics and are given partitions.
pub(crate) trait Subscribing:
    Kind<Epoch = GroupEpoch, Member = Subscriber, Target = Partitions, Held = HeldPartitions>
{
}

impl<K: Subscribing> Facts<K> {
    /// Adds a fact to the sum. One that is its kind's own comes back.
    pub(crate) fn apply_common(&mut self, fact: FactOf<K>) -> Option<K::Own> {
        let bytes = &mut self.bytes;
        match fact {
            Fact::Epoch(epoch) => self.epoch = epoch,
            Fact::TargetEpoch(epoch) => self.target_epoch = epoch,
            Fact::Member(id, it) => self.put_member(id, it),
            Fact::Target(id, it) => put(&mut self.targets, bytes, id, it, |it| it.len() * ENTRY_BYTES),
            Fact::Holding(id, it) => put(&mut self.holdings, bytes, id, it, |it| {
                (it.assigned.len() + it.revoking.len()) * ENTRY_BYTES
            }),
            Fact::Own(own) => return Some(own),
        }
        None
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

    pub(crate) fn topics_hash(&self) -> i64 {
        self.epoch.map_or(0, |it| it.topics_hash)
    }
}

impl<K: Subscribing> RecordedGroup<K> {
    pub(crate) fn set_epoch(&mut self, epoch: i32, topics_hash: i64) {
        self.record(Fact::Epoch(Some(GroupEpoch { epoch, topics_hash })));
    }

    /// Another assignment of the same topics is called for.
    pub(crate) fn next_epoch(&mut self) {
        self.set_epoch(
            self.facts.group_epoch().saturating_add(1),
            self.facts.topics_hash(),
        );
    }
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

impl Member for Subscriber {
    fn instance(&self) -> Option<&Arc<str>> {
        self.instance.as_ref()
    }

    fn client(&self) -> (&Arc<str>, &Arc<str>) {
        (&self.client_id, &self.client_host)
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }

    fn classic(&self) -> Option<&ClassicOffer> {
        self.classic.as_ref()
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
