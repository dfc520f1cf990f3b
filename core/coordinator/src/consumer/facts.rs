//! The state of a consumer group as replayed from its records, each a [`crate::ConsumerFact`].

use std::sync::Arc;

use model::SharedMap;

use crate::config::{ENTRY_BYTES, GroupConfig};
use crate::record::{
    ClassicOffer, Fact, GroupEpoch, HeldPartitions, Partitions, Resolved, Subscriber, TopicNames,
};
use crate::recorded::{FactOf, Facts, Kind, Member, RecordedGroup, put};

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
