//! A share group (KIP-932): its members read the same partitions side by side, so nobody has anything to give up, and a member
//! has its target as soon as it is told.
//!
//! It decides on its newest state, as a consumer group does (ADR 0043). How far it has read is kept by the share coordinator;
//! the group only knows which partitions have state there, assigns no others, and sends errands to change that (ADR 0044).

mod assignor;
mod errands;
mod facts;
mod heartbeat;
mod plan;
pub(crate) mod record;

use std::sync::Arc;

pub use errands::{Errand, Setback};
pub(crate) use facts::ShareFacts;
pub use facts::{ShareFact, StatePartitions, StateTopic, StateTopics};
pub use heartbeat::ShareHeartbeat;

use crate::config::GroupConfig;
use crate::consumer::{DescribedConsumer, GroupEpoch};
use crate::ledger::GroupType;
use crate::record::Record;
use crate::shard::{Context, Happening, Occupant, Recorded};
use crate::time::Now;
use crate::watch::Watch;

/// What clients call the one way in which share groups are assigned.
pub const SHARE_ASSIGNOR: &str = "simple";

/// A share group as described.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedShareGroup {
    /// The state's name.
    pub state: &'static str,
    /// The group's epoch.
    pub epoch: i32,
    /// That of its targets.
    pub assignment_epoch: i32,
    /// The members, by id.
    pub members: Vec<DescribedConsumer>,
    /// Which partitions have state.
    pub partitions: Arc<StatePartitions>,
}

/// See the module.
#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    id: Arc<str>,
    facts: ShareFacts,
    watch: Watch,
    schedule: plan::Schedule,
    errands: errands::Errands,
    /// What the decision at hand has recorded.
    unwritten: Vec<Record>,
}

impl ShareGroup {
    /// A group as its records have it. Everybody's time starts now, and what was begun with its state is taken up.
    pub(crate) fn restore(id: Arc<str>, facts: &ShareFacts, now: Now, config: &GroupConfig) -> ShareGroup {
        let mut group = ShareGroup {
            id,
            facts: facts.clone(),
            ..ShareGroup::default()
        };
        let members = facts.roster.members.iter().map(|(id, _)| id);
        // Also where the member's own record was lost to damage: the rest goes when its session ends.
        for id in members.chain(facts.roster.holdings.iter().map(|(id, _)| id)) {
            group.expect(id, now, config);
        }
        if group.has_errand() {
            group.watch.wake_by(now.steady_ms);
        }
        group
    }

    /// The same in place of one whose write failed. Who was silent gets no more time by that, and an errand under way goes on.
    pub(crate) fn succeed(&mut self, failed: ShareGroup, now: Now) {
        self.watch.succeed(&failed.watch);
        self.errands = failed.errands;
        // Not at once: the log has just refused.
        self.watch.wake = Some(now.after(errands::PAUSE_MS));
    }

    /// A group that the log does not have yet.
    pub(crate) fn found(id: Arc<str>) -> ShareGroup {
        ShareGroup {
            id,
            ..ShareGroup::default()
        }
    }

    /// Changes the group, and has that written.
    fn record(&mut self, fact: ShareFact) {
        let sets = &self.facts.roster.subscriptions;
        let is_new = matches!(&fact, ShareFact::Member(_, Some(it)) if sets.find(&it.topics).is_none());
        let before = sets.len();
        self.facts.apply(fact.clone());
        if is_new || self.facts.roster.subscriptions.len() != before {
            self.schedule.version = None;
        }
        let group = Arc::clone(&self.id);
        self.unwritten.push(Record::Share { group, fact });
    }

    fn epoch(&self) -> i32 {
        self.facts.roster.group_epoch()
    }

    fn set_epoch(&mut self, epoch: i32, topics_hash: i64) {
        self.record(ShareFact::Epoch(Some(GroupEpoch { epoch, topics_hash })));
    }

    /// What it may still take.
    fn free_bytes<T>(&self, context: &Context<'_, T>) -> usize {
        let own = context.config.max_group_bytes.saturating_sub(self.held_bytes());
        own.min(context.free_bytes)
    }

    /// A member was heard of.
    fn expect(&mut self, id: &Arc<str>, now: Now, config: &GroupConfig) {
        let at = now.after(config.catalog.share_timing(&self.id).session_timeout_ms);
        self.watch.expect(id, at);
    }

    /// Removes members, each by its records in the order that Apache Kafka's loader insists on.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>, gone: &[Arc<str>]) {
        for id in gone {
            self.record(ShareFact::Holding(id.clone(), None));
            self.record(ShareFact::Target(id.clone(), None));
            self.record(ShareFact::Member(id.clone(), None));
            self.watch.forget(id);
        }
        self.regroup(context);
        if self.members() == 0 {
            context.tell(&self.id, self.epoch(), Happening::Empty);
        }
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        let expired = self.watch.expire(context.now);
        for id in &expired {
            context.tell(&self.id, self.epoch(), Happening::Expired(id.clone()));
        }
        if !expired.is_empty() {
            self.go_on_without(context, &expired);
        }
        self.call_for_errand(context);
    }

    pub(crate) fn describe(&self) -> DescribedShareGroup {
        let roster = &self.facts.roster;
        let members = roster.members.iter().map(|(id, subscriber)| DescribedConsumer {
            member: id.clone(),
            subscriber: subscriber.clone(),
            holding: roster.holding(id),
            target: roster.target(id),
        });
        DescribedShareGroup {
            state: self.state(),
            epoch: self.epoch(),
            assignment_epoch: roster.assignment_epoch(),
            members: members.collect(),
            partitions: self.facts.partitions(),
        }
    }
}

impl Occupant for ShareGroup {
    fn id(&self) -> &Arc<str> {
        &self.id
    }

    fn wake(&self) -> Option<i64> {
        self.watch.wake
    }

    /// Share groups never expire, so one that has nothing counts too.
    fn held_bytes(&self) -> usize {
        2 * size_of::<ShareGroup>() + self.id.len() + self.facts.bytes()
    }
}

impl Recorded for ShareGroup {
    fn group_type(&self) -> GroupType {
        GroupType::Share
    }

    fn members(&self) -> usize {
        self.facts.roster.members.len()
    }

    fn state(&self) -> &'static str {
        match self.members() {
            0 => "Empty",
            _ => "Stable",
        }
    }

    fn tombstones(&self) -> Vec<Record> {
        let record = |fact| Record::Share {
            group: Arc::clone(&self.id),
            fact,
        };
        self.facts.tombstones().into_iter().map(record).collect()
    }

    fn take_records(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.unwritten)
    }
}
