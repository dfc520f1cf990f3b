//! A group of the consumer protocol (KIP-848): the coordinator assigns, and each member moves to its target by its own
//! heartbeats, while the others go on reading.
//!
//! Unlike a classic group this one is all in the log but for its deadlines: see [`RecordedGroup`].

mod assignor;
mod classic;
mod facts;
mod heartbeat;
mod matching;
mod migration;
mod plan;
mod reconcile;
mod view;
mod viewers;

use std::sync::Arc;

pub(crate) use facts::{Consumers, Subscribing};
pub use heartbeat::ConsumerHeartbeat;
pub(crate) use heartbeat::impatient_ms;
pub(crate) use plan::{FULL_MS, SMALL};
pub use plan::{Plan, Planning};
pub use view::{DescribedConsumer, DescribedConsumerGroup};
pub use viewers::{Sight, Viewer};

use crate::config::GroupConfig;
use crate::group_type::GroupType;
use crate::record::{
    ConsumerFact, ConsumerOwn, Fact, GroupEpoch, HeldPartitions, Holding, PartitionId, Partitions, Record,
    Resolved, Subscriber, names_bytes,
};
use crate::recorded::{Facts, Kind, RecordedGroup, put};
use crate::step::Context;
use crate::tally::Tally;
use crate::time::Now;
use crate::watch::TICK_MS;

/// What follows from the facts, so that a heartbeat costs no walk over all members.
#[derive(Debug, Default)]
struct Index {
    owners: Tally<PartitionId>,
    patterns: Tally<Arc<str>>,
    /// What the members of the classic protocol offer, and how many they are.
    protocols: Tally<Arc<str>>,
    classic: usize,
}

impl Index {
    fn count_member(&mut self, member: &Subscriber, change: isize) {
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
    }
}

/// See the module.
pub(crate) type ConsumerGroup = RecordedGroup<Consumers>;

/// What a consumer group has beside its facts.
#[derive(Debug, Default)]
pub(crate) struct State {
    index: Index,
    viewers: viewers::Viewers,
}

impl Subscribing for Consumers {}

impl Kind for Consumers {
    type Epoch = GroupEpoch;
    type Member = Subscriber;
    type Target = Partitions;
    type Held = HeldPartitions;
    type Own = ConsumerOwn;
    type Schedule = plan::Schedule;
    type State = State;

    const TYPE: GroupType = GroupType::Consumer;

    fn record(group: Arc<str>, fact: ConsumerFact) -> Record {
        Record::Consumer { group, fact }
    }

    fn number(epoch: &GroupEpoch) -> i32 {
        epoch.epoch
    }

    fn apply(facts: &mut Facts<Consumers>, fact: ConsumerFact) {
        match facts.apply_common(fact) {
            Some(ConsumerOwn::Pattern(text, it)) => {
                let weigh = |it: &Resolved| names_bytes(&it.topics);
                put(&mut facts.own.patterns, &mut facts.bytes, text, it, weigh);
            }
            Some(ConsumerOwn::Topics(topics)) => facts.own.topics = topics,
            None => {}
        }
    }

    fn change(group: &mut ConsumerGroup, fact: ConsumerFact) {
        let (facts, own) = (&mut group.facts, &mut group.own);
        match &fact {
            ConsumerFact::Member(id, member) => {
                if let Some(before) = facts.members.get(id) {
                    own.index.count_member(before, -1);
                }
                match member {
                    Some(member) => own.index.count_member(member, 1),
                    None => own.viewers.forget(id),
                }
            }
            ConsumerFact::Holding(id, holding) => {
                if let Some(before) = facts.holdings.get(id) {
                    own.index.count_holding(before, -1);
                }
                if let Some(holding) = holding {
                    own.index.count_holding(holding, 1);
                }
            }
            _ => {}
        }
        Consumers::apply(facts, fact);
    }

    fn tombstones(&self) -> Vec<ConsumerOwn> {
        let patterns = self.patterns.iter();
        let patterns = patterns.map(|(text, _)| ConsumerOwn::Pattern(text.clone(), None));
        patterns
            .chain(self.topics.map(|()| ConsumerOwn::Topics(None)))
            .collect()
    }
}

impl ConsumerGroup {
    /// A group as its records have it. Everybody's time starts now.
    pub(crate) fn restore(id: Arc<str>, facts: &Facts<Consumers>, now: Now, config: &GroupConfig) -> Self {
        let session_timeout_ms = config.catalog.timing(&id).session_timeout_ms;
        let mut group = ConsumerGroup::of_facts(id, facts, now, session_timeout_ms);
        for (_, member) in facts.members.iter() {
            group.own.index.count_member(member, 1);
        }
        for (_, holding) in facts.holdings.iter() {
            group.own.index.count_holding(holding, 1);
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

    fn drop_unused_patterns(&mut self) {
        for (pattern, _) in self.facts.own.patterns.clone().iter() {
            if self.own.index.patterns.of(pattern) == 0 {
                self.record(Fact::Own(ConsumerOwn::Pattern(pattern.clone(), None)));
            }
        }
    }

    /// Members were erased: what they had is for the others.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>) {
        self.drop_unused_patterns();
        self.next_epoch();
        match self.members() {
            0 => {
                self.set_target_epoch(self.facts.group_epoch(), 0);
                self.schedule.discard_plans();
                self.report_empty(context);
            }
            // The heartbeats of classic members have nothing assigned.
            _ => self.watch.wake_by(context.now.after(10 * TICK_MS)),
        }
    }

    /// A member was heard of.
    fn expect(&mut self, id: &Arc<str>, now: Now, config: &GroupConfig) {
        self.expect_within(id, now, config.catalog.timing(&self.id).session_timeout_ms);
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        match self.expire(context) {
            true => self.go_on_without(context),
            false => self.plan(context),
        }
    }
}
