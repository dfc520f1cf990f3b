//! A group of the consumer protocol (KIP-848): the coordinator assigns, and each member moves to its target by its own
//! heartbeats, while the others go on reading.
//!
//! Unlike a classic group this one is all in the log but for its deadlines, and decides on what was decided last, committed
//! or not: [`ConsumerGroup::record`] is the only way to change it. The shard holds answers back until they are committed, and
//! rebuilds the group when the log refuses a write (ADR 0043).

mod assignor;
mod classic;
mod facts;
mod heartbeat;
mod matching;
mod migration;
mod plan;
mod reconcile;
pub(crate) mod record;
mod subscriptions;
mod view;
mod viewers;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use assignor::Assignor;
pub use facts::{
    ClassicOffer, ConsumerFact, GroupEpoch, Holding, MemberState, PartitionId, Partitions, Resolved,
    Subscriber, TargetEpoch, TopicNames, by_topic,
};
pub(crate) use facts::{ENTRY_BYTES, Facts, put};
pub(crate) use heartbeat::impatient_ms;
pub use heartbeat::{ConsumerHeartbeat, Membership};
pub(crate) use plan::{FULL_MS, SMALL, fnv, hash};
pub use plan::{Plan, Planning};
pub(crate) use subscriptions::by_readers;
pub use view::{DescribedConsumer, DescribedConsumerGroup};
pub use viewers::{Sight, Viewer};

use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::record::Record;
use crate::shard::{Context, Happening};
use crate::time::Now;
use crate::watch::{TICK_MS, Watch};

/// How many have each of something.
#[derive(Debug)]
pub(crate) struct Tally<K>(pub(crate) BTreeMap<K, usize>);

impl<K> Default for Tally<K> {
    fn default() -> Tally<K> {
        Tally(BTreeMap::new())
    }
}

impl<K: Ord + Clone> Tally<K> {
    pub(crate) fn of(&self, key: &K) -> usize {
        self.0.get(key).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, key: &K, change: isize) {
        match self.of(key).saturating_add_signed(change) {
            0 => self.0.remove(key),
            count => self.0.insert(key.clone(), count),
        };
    }
}

/// What follows from the facts, so that a heartbeat costs no walk over all members.
#[derive(Debug, Default)]
struct Index {
    /// `group.instance.id` to member id.
    instances: BTreeMap<Arc<str>, Arc<str>>,
    owners: Tally<PartitionId>,
    patterns: Tally<Arc<str>>,
    /// Epochs of members that are stable.
    settled: Tally<i32>,
    /// What the members of the classic protocol offer, and how many they are.
    protocols: Tally<Arc<str>>,
    classic: usize,
}

impl Index {
    fn count_member(&mut self, id: &Arc<str>, member: &Subscriber, change: isize) {
        match &member.instance {
            Some(instance) if change > 0 => drop(self.instances.insert(instance.clone(), id.clone())),
            Some(instance) => drop(self.instances.remove(instance)),
            None => {}
        }
        if !member.pattern.is_empty() {
            self.patterns.add(&member.pattern, change);
        }
        if member.classic.is_some() {
            self.classic = self.classic.saturating_add_signed(change);
        }
        for protocol in member.protocols() {
            self.protocols.add(&protocol.name, change);
        }
    }

    fn count_holding(&mut self, holding: &Holding, change: isize) {
        for partition in holding.partitions() {
            self.owners.add(partition, change);
        }
        if holding.state == MemberState::Stable {
            self.settled.add(&holding.epoch, change);
        }
    }
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct ConsumerGroup {
    pub(crate) id: Arc<str>,
    facts: Facts,
    index: Index,
    pub(crate) watch: Watch,
    schedule: plan::Schedule,
    viewers: viewers::Viewers,
    /// What the decision at hand has recorded.
    unwritten: Vec<Record>,
}

impl ConsumerGroup {
    /// A group as its records have it. Everybody's time starts now.
    pub(crate) fn restore(id: Arc<str>, facts: &Facts, now: Now, config: &GroupConfig) -> ConsumerGroup {
        let mut group = ConsumerGroup {
            id,
            facts: facts.clone(),
            ..ConsumerGroup::default()
        };
        for (id, member) in facts.members.iter() {
            group.index.count_member(id, member, 1);
            group.expect(id, now, config);
        }
        for (id, holding) in facts.holdings.iter() {
            group.index.count_holding(holding, 1);
            // Also where the member's own record was lost to damage: the rest goes when its session ends.
            group.expect(id, now, config);
            if !holding.revoking.is_empty() {
                group.oblige(id, now);
            }
        }
        group
    }

    /// The same in place of one whose write failed. Who was silent gets no more time by that, and a log that refuses is not
    /// offered a plan with each heartbeat.
    pub(crate) fn succeed(&mut self, failed: &ConsumerGroup, now: Now) {
        self.watch.succeed(&failed.watch);
        self.schedule.assigned_at = Some(now.steady_ms);
        self.watch.wake_by(now.after(10 * TICK_MS));
    }

    /// A group that the log does not have yet.
    pub(crate) fn found(id: Arc<str>, epoch: i32) -> ConsumerGroup {
        let mut group = ConsumerGroup {
            id,
            ..ConsumerGroup::default()
        };
        group.record(ConsumerFact::Epoch(Some(GroupEpoch {
            epoch,
            topics_hash: 0,
        })));
        group
    }

    /// Changes the group, and has that written.
    fn record(&mut self, fact: ConsumerFact) {
        match &fact {
            ConsumerFact::Member(id, member) => {
                for (member, change) in [(self.facts.members.get(id), -1), (member.as_ref(), 1)] {
                    if let Some(member) = member {
                        self.index.count_member(id, member, change);
                    }
                }
            }
            ConsumerFact::Holding(id, holding) => {
                for (holding, change) in [(self.facts.holdings.get(id), -1), (holding.as_ref(), 1)] {
                    if let Some(holding) = holding {
                        self.index.count_holding(holding, change);
                    }
                }
            }
            _ => {}
        }
        self.facts.apply(fact.clone());
        let group = Arc::clone(&self.id);
        self.unwritten.push(Record::Consumer { group, fact });
    }

    /// What was recorded since this was last asked for.
    pub(crate) fn take_records(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.unwritten)
    }

    /// The records that remove the group.
    pub(crate) fn tombstones(&self) -> impl Iterator<Item = Record> {
        let record = |fact| Record::Consumer {
            group: Arc::clone(&self.id),
            fact,
        };
        self.facts.tombstones().into_iter().map(record)
    }

    pub(crate) fn members(&self) -> usize {
        self.facts.members.len()
    }

    /// What the members say and are assigned, in bytes.
    pub(crate) fn held_bytes(&self) -> usize {
        self.facts.bytes
    }

    /// What it may still take.
    fn free_bytes<T>(&self, context: &Context<'_, T>) -> usize {
        context
            .config
            .max_group_bytes
            .saturating_sub(self.held_bytes())
            .min(context.free_bytes)
    }

    /// Who a request claims to be from, checked.
    fn identify(&self, member: &str, instance: Option<&str>) -> Result<Arc<Subscriber>, GroupError> {
        if let Some(instance) = instance {
            let present = self.index.instances.get(instance);
            if **present.ok_or(GroupError::UnknownMember)? != *member {
                return Err(GroupError::FencedInstance);
            }
        }
        self.facts
            .members
            .get(member)
            .cloned()
            .ok_or(GroupError::UnknownMember)
    }

    /// Another assignment is called for.
    fn raise_epoch(&mut self) {
        self.record(ConsumerFact::Epoch(Some(GroupEpoch {
            epoch: self.facts.group_epoch().saturating_add(1),
            topics_hash: self.facts.topics_hash(),
        })));
    }

    /// Removes the records of a member, in the order that Apache Kafka's loader insists on.
    fn erase(&mut self, id: &Arc<str>) {
        self.record(ConsumerFact::Holding(id.clone(), None));
        self.record(ConsumerFact::Target(id.clone(), None));
        self.record(ConsumerFact::Member(id.clone(), None));
        self.watch.forget(id);
        self.viewers.forget(id);
    }

    fn drop_unused_patterns(&mut self) {
        for (pattern, _) in self.facts.patterns.clone().iter() {
            if self.index.patterns.of(pattern) == 0 {
                self.record(ConsumerFact::Pattern(pattern.clone(), None));
            }
        }
    }

    /// Members were erased: what they had is for the others.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>) {
        self.drop_unused_patterns();
        self.raise_epoch();
        match self.members() {
            0 => context.tell(&self.id, self.facts.group_epoch(), Happening::Empty),
            // The heartbeats of classic members have nothing assigned.
            _ => self.watch.wake_by(context.now.after(10 * TICK_MS)),
        }
    }

    /// A member was heard of.
    fn expect(&mut self, id: &Arc<str>, now: Now, config: &GroupConfig) {
        let at = now.after(
            match self.facts.members.get(id).and_then(|it| it.classic.as_ref()) {
                Some(offer) => offer.session_timeout_ms,
                None => config.catalog.timing(&self.id).session_timeout_ms,
            },
        );
        self.watch.expect(id, at);
    }

    /// A member has its rebalance time-out to do what it is told, counted from when it was told first.
    fn oblige(&mut self, id: &str, now: Now) {
        if let Some(member) = self.facts.members.get(id) {
            self.watch.oblige(id, now.after(member.rebalance_timeout_ms));
        }
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        let expired = self.watch.expire(context.now);
        if expired.is_empty() {
            return self.plan(context);
        }
        for id in expired {
            self.erase(&id);
            context.tell(&self.id, self.facts.group_epoch(), Happening::Expired(id));
        }
        self.go_on_without(context);
    }
}
