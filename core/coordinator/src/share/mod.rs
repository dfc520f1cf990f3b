//! A share group (KIP-932): its members read the same partitions side by side, so nobody has anything to give up, and a member
//! has its target as soon as it is told.
//!
//! It decides on its newest state, as a consumer group does (`docs/design/coordinators.md`). How far
//! it has read is kept by the share coordinator;
//! the group only knows which partitions have state there, assigns no others, and sends errands to change that
//! (`docs/design/share-groups.md`).

mod assignor;
mod errands;
mod facts;
mod heartbeat;
mod plan;

use std::sync::Arc;

pub use errands::Setback;
pub(crate) use facts::Shares;
pub use heartbeat::ShareHeartbeat;

use crate::config::GroupConfig;
use crate::consumer::{DescribedConsumer, Subscribing};
use crate::group_type::GroupType;
use crate::record::{GroupEpoch, HeldPartitions, Partitions, Record, ShareFact, StatePartitions, Subscriber};
use crate::recorded::{Facts, Kind, RecordedGroup};
use crate::step::Context;
use crate::time::Now;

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
pub(crate) type ShareGroup = RecordedGroup<Shares>;

/// What a share group has beside its facts.
#[derive(Debug, Default)]
pub(crate) struct State {
    errands: errands::Errands,
}

impl Subscribing for Shares {}

impl Kind for Shares {
    type Epoch = GroupEpoch;
    type Member = Subscriber;
    type Target = Partitions;
    type Held = HeldPartitions;
    type Own = Option<Arc<StatePartitions>>;
    type Schedule = plan::Schedule;
    type State = State;

    const TYPE: GroupType = GroupType::Share;

    fn record(group: Arc<str>, fact: ShareFact) -> Record {
        Record::Share { group, fact }
    }

    fn number(epoch: &GroupEpoch) -> i32 {
        epoch.epoch
    }

    fn apply(facts: &mut Facts<Shares>, fact: ShareFact) {
        if let Some(partitions) = facts.apply_common(fact) {
            facts.bytes += partitions.as_deref().map_or(0, StatePartitions::bytes);
            facts.bytes -= facts.own.partitions.as_deref().map_or(0, StatePartitions::bytes);
            facts.own.partitions = partitions;
        }
    }

    fn change(group: &mut ShareGroup, fact: ShareFact) {
        let sets = &group.facts.subscriptions;
        let is_new = matches!(&fact, ShareFact::Member(_, Some(it)) if sets.find(&it.topics).is_none());
        let before = sets.len();
        Shares::apply(&mut group.facts, fact);
        if is_new || group.facts.subscriptions.len() != before {
            group.schedule.version = None;
        }
    }

    fn tombstones(&self) -> Vec<Self::Own> {
        vec![None]
    }

    fn own_state(_: &Facts<Shares>) -> Option<&'static str> {
        Some("Stable")
    }
}

impl ShareGroup {
    /// A group as its records have it. Everybody's time starts now, and what was begun with its state is taken up.
    pub(crate) fn restore(id: Arc<str>, facts: &Facts<Shares>, now: Now, config: &GroupConfig) -> Self {
        let session_timeout_ms = config.catalog.share_timing(&id).session_timeout_ms;
        let mut group = ShareGroup::of_facts(id, facts, now, session_timeout_ms);
        if group.has_errand() {
            group.watch.wake_by(now.steady_ms);
        }
        group
    }

    /// The same in place of one whose write failed. Who was silent gets no more time by that, and an errand under way goes on.
    pub(crate) fn succeed(&mut self, failed: ShareGroup, now: Now) {
        self.watch.succeed(&failed.watch);
        self.own.errands = failed.own.errands;
        // Not at once: the log has just refused.
        self.watch.wake = Some(now.after(errands::PAUSE_MS));
    }

    fn epoch(&self) -> i32 {
        self.facts.group_epoch()
    }

    /// Members were erased.
    fn go_on_without<T>(&mut self, context: &mut Context<'_, T>) {
        self.regroup(context);
        if self.members() == 0 {
            self.set_target_epoch(self.epoch(), 0);
            self.report_empty(context);
        }
    }

    /// Does what is due, and sets when to look again.
    pub(crate) fn tick<T>(&mut self, context: &mut Context<'_, T>) {
        if self.expire(context) {
            self.go_on_without(context);
        }
        self.call_for_errand(context);
    }

    pub(crate) fn describe(&self) -> DescribedShareGroup {
        DescribedShareGroup {
            state: self.state(),
            epoch: self.epoch(),
            assignment_epoch: self.facts.assignment_epoch(),
            members: self.facts.described(),
            partitions: self.facts.partitions(),
        }
    }
}
