//! When the group's epoch rises, and when its targets are computed. Both happen in heartbeats, in the steps in which Apache
//! Kafka takes them: one epoch for a topic that appears, another when its partitions have state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::ShareGroup;
use super::assignor::{self, Pool};
use crate::catalog::{Catalog, TopicShape, hash};
use crate::config::{ENTRY_BYTES, GroupConfig};
use crate::consumer::FULL_MS;
use crate::event::Happening;
use crate::record::{Partitions, StatePartitions, add};
use crate::recorded::by_readers;
use crate::step::Context;

/// What a group remembers of its looks at the topics, and of its assignments.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The catalog's version at the last look; `None` where another is called for.
    pub(super) version: Option<i64>,
    /// Before this the targets stay, by the steady clock.
    next_assignment: Option<i64>,
    /// The last assignment had partitions to give.
    had_seats: bool,
    /// At the last look some partitions found no room for their state.
    lacks_state: bool,
    /// The last assignment found no room.
    is_full: bool,
}

impl ShareGroup {
    /// Members or subscriptions have changed. Who subscribes as others do costs no look at the topics.
    pub(super) fn regroup<T>(&mut self, context: &mut Context<'_, T>) {
        if self.schedule.version == Some(context.config.catalog.version()) && !self.schedule.lacks_state {
            return self.next_epoch();
        }
        let topics = self.survey(&*context.config.catalog);
        self.set_epoch(self.epoch().saturating_add(1), sum(&topics));
        self.claim(context, &topics);
    }

    /// Takes another epoch if topics have come, gone or grown, or partitions have got their state.
    pub(super) fn follow_topics<T>(&mut self, context: &mut Context<'_, T>) {
        if self.schedule.version == Some(context.config.catalog.version()) {
            return;
        }
        let topics = self.survey(&*context.config.catalog);
        if sum(&topics) != self.facts.topics_hash() || self.leaves_out(&topics) {
            self.set_epoch(self.epoch().saturating_add(1), sum(&topics));
        }
        self.claim(context, &topics);
    }

    /// The topics that members subscribe to, as far as they exist.
    fn survey(&mut self, catalog: &dyn Catalog) -> BTreeMap<Arc<str>, TopicShape> {
        // First, so that what changes from here on leads to another look.
        self.schedule.version = Some(catalog.version());
        let names: BTreeSet<&Arc<str>> = self.facts.subscriptions.names().collect();
        let found = |name: &Arc<str>| Some((name.clone(), catalog.topic(name)?));
        names.into_iter().filter_map(found).collect()
    }

    /// Whether targets that count as up to date lack a partition which could be read.
    fn leaves_out(&self, topics: &BTreeMap<Arc<str>, TopicShape>) -> bool {
        if self.is_assigning() {
            return false;
        }
        let targets = self.facts.targets.iter();
        let assigned: Partitions = targets.flat_map(|(_, target)| target.iter().copied()).collect();
        let partitions = self.facts.partitions();
        topics.values().any(|topic| {
            let ready = partitions.initialized.get(&topic.id);
            ready.is_some_and(|it| {
                it.partitions
                    .iter()
                    .any(|index| !assigned.contains(&(topic.id, *index)))
            })
        })
    }

    /// Writes down that the partitions of these topics are to have state, as many as there is room for. A topic whose state is
    /// being deleted waits for that.
    fn claim<T>(&mut self, context: &mut Context<'_, T>, topics: &BTreeMap<Arc<str>, TopicShape>) {
        self.forget_topics(|topic| context.config.catalog.name(topic).is_none());
        let known = self.facts.partitions();
        let wanted = topics
            .iter()
            .filter(|(_, topic)| !known.deleting.contains_key(&topic.id))
            .flat_map(|(name, topic)| (0..topic.partitions).map(move |index| (name, (topic.id, index))));
        let mut lacking = wanted
            .filter(|(_, partition)| !known.knows(*partition))
            .peekable();
        self.schedule.lacks_state = false;
        if lacking.peek().is_none() {
            return;
        }
        let mut next = StatePartitions::clone(&known);
        for (name, partition) in lacking.by_ref().take(self.room_for_partitions(context)) {
            add(&mut next.initializing, name, partition);
        }
        if lacking.peek().is_some() {
            self.schedule.lacks_state = true;
            context.tell(&self.id, self.epoch(), Happening::NotAssigned);
        }
        self.set_partitions(next);
    }

    /// How many more partitions may have state, if each were of a topic of its own.
    pub(super) fn room_for_partitions<T>(&self, context: &Context<'_, T>) -> usize {
        let left = GroupConfig::MAX_SHARE_PARTITIONS.saturating_sub(self.facts.partitions().count());
        left.min(self.free_bytes(context) / (9 * ENTRY_BYTES))
    }

    /// Whether other targets are about to come.
    pub(super) fn awaits_assignment(&self) -> bool {
        self.is_assigning() && !self.schedule.is_full
    }

    /// Computes the targets, if they are out of date and their time has come.
    pub(super) fn assign<T>(&mut self, context: &mut Context<'_, T>) {
        let now = context.now;
        // An assignment of nothing holds up others of nothing, but not the first one that has partitions.
        let is_first = !self.schedule.had_seats
            && !self.schedule.is_full
            && !self.facts.partitions().initialized.is_empty();
        let is_early = !is_first && self.schedule.next_assignment.is_some_and(|at| at > now.steady_ms);
        if !self.is_assigning() || is_early {
            return;
        }
        let facts = self.facts.clone();
        let before: Vec<_> = facts.members.iter().map(|(id, _)| facts.target(id)).collect();
        let pools = self.pools(&*context.config.catalog);
        let had: usize = before.iter().map(|target| target.len()).sum();
        let seats: usize = pools.iter().map(Pool::seats).sum();
        // A partition is in a target, and then in a holding.
        self.schedule.is_full = seats.saturating_sub(had) * 2 * ENTRY_BYTES > self.free_bytes(context);
        if self.schedule.is_full {
            self.schedule.next_assignment = Some(now.after(FULL_MS));
            return context.tell(&self.id, self.epoch(), Happening::NotAssigned);
        }
        self.set_targets(context, &facts, assignor::assign(&before, &pools), self.epoch());
        let interval_ms = context
            .config
            .catalog
            .share_timing(&self.id)
            .assignment_interval_ms;
        self.schedule.next_assignment = Some(now.after(interval_ms));
        self.schedule.had_seats = seats > 0;
    }

    /// The partitions that have state, by who subscribes to them. A thousand members with the same topics cost no more than one.
    fn pools(&self, catalog: &dyn Catalog) -> Vec<Pool> {
        let partitions = self.facts.partitions();
        let ready = |name: &str| {
            let topic = catalog.topic(name)?.id;
            let indexes = partitions.initialized.get(&topic)?.partitions.iter();
            Some(indexes.map(move |index| (topic, *index)))
        };
        let pools = by_readers(self.facts.circles(), ready).into_iter();
        let pools = pools.map(|(circles, topics)| {
            let mut partitions: Vec<_> = topics.into_iter().flatten().collect();
            partitions.sort_unstable();
            Pool { circles, partitions }
        });
        pools.collect()
    }
}

fn sum(topics: &BTreeMap<Arc<str>, TopicShape>) -> i64 {
    topics
        .values()
        .fold(0, |sum, topic| sum.wrapping_add(hash(topic)))
}
