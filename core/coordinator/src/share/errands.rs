//! What a group has done at the share coordinator: state is begun, begun anew at other offsets, or deleted.
//!
//! The intent is recorded first, and an errand leaves when that is committed; what came of it is recorded last. Whoever
//! coordinates next finds what lies between, and does it again. A group has one errand at a time; what the network
//! brings late is known by [`Errand::group_log_end`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use model::Uuid;

use super::ShareGroup;
use crate::catalog::Catalog;
use crate::error::GroupError;
use crate::event::Happening;
use crate::record::{PartitionId, Partitions, ShareFact, StatePartitions, add};
use crate::request::Errand;
use crate::share_state::NOT_BEGUN;
use crate::step::Context;

/// Between two calls for an errand; after each one that fails twice that, up to half a minute.
pub(super) const PAUSE_MS: i32 = 1_000;
const PAUSE_DOUBLINGS: u32 = 5;
/// No state that another has left drives the group's epoch beyond this.
const EPOCH_LEAP_MAX: i32 = i32::MAX / 2;

/// Why an errand was not done for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setback {
    /// There is state of a later epoch.
    Fenced,
    /// Anything else. It may have been done all the same.
    Unanswered,
}

/// What a group remembers of its errands.
#[derive(Debug, Default)]
pub(super) struct Errands {
    /// Of the one that is under way.
    ticket: Weak<()>,
    /// Before this none is called for, by the steady clock.
    next_call: Option<i64>,
    /// So many have failed in a row.
    failures: u32,
    /// What the last one failed to begin of topics that were new to the group.
    unbegun: Partitions,
}

impl ShareGroup {
    pub(super) fn set_partitions(&mut self, next: StatePartitions) {
        if next != *self.facts.partitions() {
            self.record(ShareFact::Own(Some(Arc::new(next))));
        }
    }

    /// Forgets topics that are gone. The share coordinator drops their state by itself.
    pub(crate) fn forget_topics(&mut self, is_gone: impl Fn(Uuid) -> bool) {
        let known = self.facts.partitions();
        if known.topics().any(&is_gone) {
            let mut next = StatePartitions::clone(&known);
            next.initializing.retain(|topic, _| !is_gone(*topic));
            next.initialized.retain(|topic, _| !is_gone(*topic));
            next.deleting.retain(|topic, _| !is_gone(*topic));
            self.set_partitions(next);
        }
    }

    /// Whether something was begun that the group brings to an end by itself.
    pub(super) fn has_errand(&self) -> bool {
        let known = self.facts.partitions();
        !known.deleting.is_empty() || self.members() > 0 && !known.initializing.is_empty()
    }

    /// Whether partitions are about to have state, as far as anybody knows.
    pub(super) fn awaits_state(&self) -> bool {
        self.own.errands.failures == 0 && self.has_errand()
    }

    fn is_busy(&self) -> bool {
        self.own.errands.ticket.strong_count() > 0
    }

    /// Tells the host if there is an errand to fetch, and sees to it that it is told again should nothing come of that.
    pub(super) fn call_for_errand<T>(&mut self, context: &mut Context<'_, T>) {
        if !self.has_errand() {
            return;
        }
        let next_call = self
            .own
            .errands
            .next_call
            .filter(|at| *at > context.now.steady_ms);
        if next_call.is_none() && !self.is_busy() {
            context.tell(&self.id, self.epoch(), Happening::ErrandDue);
        }
        let next_call = next_call.unwrap_or(context.now.after(PAUSE_MS));
        self.own.errands.next_call = Some(next_call);
        self.watch.wake_by(next_call);
    }

    fn send(&mut self, initialize: BTreeMap<PartitionId, i64>, delete: Partitions) -> Option<Errand> {
        if initialize.is_empty() && delete.is_empty() {
            return None;
        }
        let ticket = Arc::new(());
        self.own.errands.ticket = Arc::downgrade(&ticket);
        Some(Errand {
            group: self.id.clone(),
            state_epoch: self.epoch(),
            // The shard says it, when it lets the errand leave.
            group_log_end: -1,
            initialize,
            delete,
            ticket,
        })
    }

    /// The errand that was called for, if it still is.
    pub(crate) fn errand<T>(&mut self, context: &mut Context<'_, T>) -> Option<Errand> {
        if self.is_busy() {
            return None;
        }
        let catalog = &*context.config.catalog;
        self.forget_topics(|topic| catalog.name(topic).is_none());
        let known = self.facts.partitions();
        let mut initialize = BTreeMap::new();
        if self.members() > 0 {
            for (topic, lacking) in &known.initializing {
                let partitions = lacking.partitions.iter().map(|index| (*topic, *index));
                initialize.extend(partitions.map(|it| (it, self.first_offset(&known, it))));
            }
        }
        // Apache Kafka has a partition in both while its offset is altered. Begun anew, it would lose that.
        let mut next = StatePartitions::clone(&known);
        let is_ready = |(topic, index): &PartitionId, _: &mut i64| {
            known
                .initialized
                .get(topic)
                .is_some_and(|it| it.partitions.contains(index))
        };
        for (partition, _) in initialize.extract_if(.., is_ready) {
            settle(&mut next, partition);
        }
        self.set_partitions(next);
        self.send(
            initialize,
            all_partitions(catalog, known.deleting.keys().copied()),
        )
    }

    /// Where a partition begins. `share.auto.offset.reset` is for topics that are new to the group: in a partition that is
    /// added later it would pass over what was written before the first fetch (case 74). The log does not tell such a one
    /// from one that the coordinator before has failed to begin: then too much is delivered rather than too little.
    fn first_offset(&self, known: &StatePartitions, partition: PartitionId) -> i64 {
        let is_added =
            known.initialized.contains_key(&partition.0) && !self.own.errands.unbegun.contains(&partition);
        if is_added { 0 } else { NOT_BEGUN }
    }

    /// Offsets change only while nobody reads.
    fn judge_change(&self) -> Result<(), GroupError> {
        match (self.members(), self.is_busy()) {
            (0, false) => Ok(()),
            (0, true) => Err(GroupError::Busy),
            _ => Err(GroupError::NonEmptyGroup),
        }
    }

    /// Has partitions begin anew at these offsets.
    pub(crate) fn alter_offsets<T>(
        &mut self,
        context: &mut Context<'_, T>,
        offsets: BTreeMap<PartitionId, i64>,
    ) -> Result<Option<Errand>, GroupError> {
        self.judge_change()?;
        let known = self.facts.partitions();
        if offsets
            .keys()
            .any(|(topic, _)| known.deleting.contains_key(topic))
        {
            return Err(GroupError::Busy);
        }
        let new = || {
            offsets
                .keys()
                .copied()
                .filter(|partition| !known.knows(*partition))
        };
        if new().count() > self.room_for_partitions(context) {
            return Err(GroupError::GroupFull);
        }
        if offsets.is_empty() {
            return Ok(None);
        }
        let mut next = StatePartitions::clone(&known);
        for partition in new() {
            let name = context.config.catalog.name(partition.0).unwrap_or_default();
            add(&mut next.initializing, &name, partition);
        }
        // Leaders that remember the old state are fenced by this.
        self.next_epoch();
        self.set_target_epoch(self.epoch(), 0);
        self.set_partitions(next);
        Ok(self.send(offsets, Partitions::new()))
    }

    /// Has the state of some topics deleted, as far as there may be any.
    pub(crate) fn delete_offsets<T>(
        &mut self,
        context: &mut Context<'_, T>,
        is_meant: impl Fn(Uuid) -> bool,
    ) -> Result<Option<Errand>, GroupError> {
        self.judge_change()?;
        let catalog = &*context.config.catalog;
        self.forget_topics(|topic| catalog.name(topic).is_none());
        let mut next = StatePartitions::clone(&self.facts.partitions());
        let meant: BTreeSet<Uuid> = next.topics().filter(|topic| is_meant(*topic)).collect();
        for topic in &meant {
            let kept = [next.initializing.remove(topic), next.initialized.remove(topic)];
            next.deleting
                .extend(kept.into_iter().flatten().map(|it| (*topic, it.name)));
        }
        self.set_partitions(next);
        let errand = self.send(BTreeMap::new(), all_partitions(catalog, meant.into_iter()));
        self.call_for_errand(context);
        Ok(errand)
    }

    /// Whether this is the errand under way.
    pub(crate) fn awaits(&self, errand: &Errand) -> bool {
        self.own.errands.ticket.ptr_eq(&Arc::downgrade(&errand.ticket))
    }

    /// Takes in what came of an errand: it was done but for these partitions.
    pub(crate) fn errand_done<T>(
        &mut self,
        context: &mut Context<'_, T>,
        errand: &Errand,
        setbacks: &BTreeMap<PartitionId, Setback>,
    ) -> Result<(), GroupError> {
        if !self.awaits(errand) {
            return Err(GroupError::NotCoordinator);
        }
        let mut next = StatePartitions::clone(&self.facts.partitions());
        for partition in errand.initialize.keys().filter(|it| !setbacks.contains_key(it)) {
            settle(&mut next, *partition);
        }
        let left: BTreeSet<Uuid> = setbacks.keys().map(|(topic, _)| *topic).collect();
        for (topic, _) in errand.delete.iter().filter(|(topic, _)| !left.contains(topic)) {
            next.deleting.remove(topic);
        }
        self.set_partitions(next);
        // An earlier group of this name has left state, by a request that came after its deletion. Nothing says how late an
        // epoch it has; doubling passes it in a few attempts.
        if setbacks.values().any(|it| *it == Setback::Fenced) && self.epoch() <= EPOCH_LEAP_MAX / 2 {
            self.set_epoch(self.epoch().saturating_mul(2), self.facts.topics_hash());
        }
        let failures = self.own.errands.failures;
        self.own.errands = Errands::default();
        if !setbacks.is_empty() {
            let is_unbegun = |it: &PartitionId| errand.initialize.get(it) == Some(&NOT_BEGUN);
            self.own.errands.unbegun = setbacks.keys().copied().filter(is_unbegun).collect();
            self.own.errands.failures = failures.saturating_add(1);
            self.own.errands.next_call = Some(context.now.after(PAUSE_MS << failures.min(PAUSE_DOUBLINGS)));
        }
        self.schedule.version = None;
        self.call_for_errand(context);
        Ok(())
    }
}

/// A partition that was about to have state has it.
fn settle(partitions: &mut StatePartitions, (topic, index): PartitionId) {
    let Some(lacking) = partitions.initializing.get_mut(&topic) else {
        return;
    };
    if lacking.partitions.remove(&index) {
        add(&mut partitions.initialized, &lacking.name, (topic, index));
    }
    if lacking.partitions.is_empty() {
        partitions.initializing.remove(&topic);
    }
}

/// The record of a deletion names topics alone.
fn all_partitions(catalog: &dyn Catalog, topics: impl Iterator<Item = Uuid>) -> Partitions {
    let shapes = topics.filter_map(|id| catalog.topic(&catalog.name(id)?).filter(|topic| topic.id == id));
    shapes
        .flat_map(|topic| (0..topic.partitions).map(move |index| (topic.id, index)))
        .collect()
}
