//! When the targets are computed, and from what. A [`Planning`] shares nothing that changes with its group: a small one is run
//! on the spot, any other by the host, outside the shard's lock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::assignor::{Candidate, Pool};
use super::matching::Matching;
use super::viewers::{Seen, Viewer, Viewers};
use super::{ConsumerGroup, Consumers};
use crate::catalog::{Catalog, hash};
use crate::config::{Assignor, ENTRY_BYTES, GroupConfig};
use crate::event::Happening;
use crate::record::{
    ConsumerFact, ConsumerOwn, Fact, GroupEpoch, Partitions, Resolved, TopicNames, names_bytes,
};
use crate::recorded::{Facts, by_readers};
use crate::step::Context;

/// Up to so many members, subscriptions and partitions together, assigning takes about a millisecond.
pub(crate) const SMALL: usize = 4_000;

/// A plan for which there was no room is made again after this.
pub(crate) const FULL_MS: i32 = 30_000;

/// What a group remembers of its plans.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The catalog's version that the last one saw.
    version: Option<i64>,
    /// The one with which all recorded patterns were matched. Unlike that, it stays when a pattern is added.
    matched_version: Option<i64>,
    /// When the targets last changed, by the steady clock.
    pub(super) assigned_at: Option<i64>,
    /// Of the one that the host is to run. A group that was rebuilt since has another, or none.
    ticket: Option<Arc<()>>,
}

impl Schedule {
    /// The group is empty. A plan that is still running would pass for that of a next member who raises no epoch.
    pub(super) fn discard_plans(&mut self) {
        (self.ticket, self.version, self.matched_version) = (None, None, None);
    }
}

/// A group as it was at one moment, to be assigned.
#[derive(Debug)]
pub struct Planning {
    group: Arc<str>,
    ticket: Arc<()>,
    facts: Facts<Consumers>,
    assignor: Assignor,
    catalog: Arc<dyn Catalog>,
    /// The catalog's version before anything was looked up: what changes from then on leads to another plan.
    version: i64,
    matching: Matching,
    viewers: Viewers,
}

/// What came of a [`Planning`].
#[derive(Debug)]
pub struct Plan {
    of: Planning,
    topics_hash: i64,
    patterns: BTreeMap<Arc<str>, TopicNames>,
    /// One a member, in their order; `None` where the present ones hold.
    targets: Option<Vec<Partitions>>,
}

impl Plan {
    /// About how many bytes more its group will hold; a partition is in a target, and then in a holding.
    fn growth(&self) -> usize {
        let facts = &self.of.facts;
        let then: usize = self.targets.iter().flatten().map(Partitions::len).sum();
        let now: usize = facts.targets.iter().map(|(_, target)| target.len()).sum();
        let matched: usize = self.patterns.values().map(names_bytes).sum();
        let known = facts.own.patterns.iter();
        let known: usize = known.map(|(_, it)| names_bytes(&it.topics)).sum();
        then.saturating_sub(now) * 2 * ENTRY_BYTES + matched.saturating_sub(known)
    }

    pub(crate) fn group(&self) -> &Arc<str> {
        &self.of.group
    }
}

impl Planning {
    /// Matches patterns for a moment; `false` once all are matched.
    pub fn match_some(&mut self) -> bool {
        self.matching.advance(&*self.catalog)
    }

    /// Matches the patterns that are left, looks topics up, and assigns if anything has changed.
    pub fn run(mut self) -> Plan {
        while self.match_some() {}
        let mut patterns = std::mem::take(&mut self.matching.found);
        let facts = &self.facts;
        let seen = self
            .catalog
            .hides_topics()
            .then(|| self.viewers.narrow(facts, &mut patterns));
        let pools = match &seen {
            Some(Seen { circles, .. }) => {
                self.pools(circles.iter().map(|(topics, members)| (topics, members.clone())))
            }
            None => self.pools(self.by_pattern(&patterns)),
        };
        let topics = pools.iter().flat_map(|pool| &pool.topics);
        let topics_hash = topics.fold(seen.map_or(0, |seen| seen.hash), |sum, topic| {
            sum.wrapping_add(hash(topic))
        });
        let is_as_before = |(pattern, topics): (&Arc<str>, &TopicNames)| {
            facts
                .own
                .patterns
                .get(pattern)
                .map_or(topics.is_empty(), |before| before.topics == *topics)
        };
        let has_changed = facts.group_epoch() > facts.assignment_epoch()
            || topics_hash != facts.topics_hash()
            || !patterns.iter().all(is_as_before);
        let targets = has_changed.then(|| {
            let candidates = facts.members.iter().map(|(id, member)| Candidate {
                instance: member.instance.clone(),
                before: facts.target(id),
            });
            self.assignor.assign(&candidates.collect::<Vec<_>>(), pools)
        });
        Plan {
            of: self,
            topics_hash,
            patterns,
            targets,
        }
    }

    /// What each pattern has matched, with the places of its members.
    fn by_pattern<'a>(
        &'a self,
        patterns: &'a BTreeMap<Arc<str>, TopicNames>,
    ) -> impl Iterator<Item = (&'a TopicNames, Vec<usize>)> {
        let mut by_pattern: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (place, (_, member)) in self.facts.members.iter().enumerate() {
            by_pattern.entry(&member.pattern).or_default().push(place);
        }
        by_pattern
            .into_iter()
            .filter_map(|(it, members)| Some((patterns.get(it)?, members)))
    }

    /// Members are taken by their subscriptions, so that a thousand with the same cost no more than one.
    fn pools<'a>(&'a self, matched: impl Iterator<Item = (&'a TopicNames, Vec<usize>)>) -> Vec<Pool> {
        let pools = by_readers(self.facts.circles().chain(matched), |name| {
            self.catalog.topic(name)
        });
        pools
            .into_iter()
            .map(|(circles, topics)| Pool { circles, topics })
            .collect()
    }

    fn is_small(&self) -> bool {
        let mut size = 0;
        let mut names = BTreeSet::new();
        for (_, member) in self.facts.members.iter() {
            size += 1 + member.topics.len();
            if size > SMALL || !member.pattern.is_empty() {
                return false;
            }
            names.extend(member.topics.iter());
        }
        let topics = names.into_iter().filter_map(|name| self.catalog.topic(name));
        size + topics.map(|topic| topic.partitions as usize).sum::<usize>() <= SMALL
    }
}

impl ConsumerGroup {
    /// Whether other targets may be about to come.
    pub(super) fn awaits_plan(&self) -> bool {
        self.is_assigning() || self.schedule.version.is_none()
    }

    /// Has the patterns matched again, if a member may see other topics than it did.
    pub(super) fn note_viewer(&mut self, id: &Arc<str>, viewer: &Viewer) {
        if let Some(member) = self.facts.members.get(id)
            && self.own.viewers.note(id, &member.pattern, viewer)
        {
            self.schedule.version = None;
            self.schedule.matched_version = None;
        }
    }

    /// Has the targets computed, if they may be out of date and their time has come.
    pub(super) fn plan<T>(&mut self, context: &mut Context<'_, T>) {
        let catalog = &context.config.catalog;
        let is_matched = self.own.index.patterns.0.len() <= self.facts.own.patterns.len();
        self.schedule
            .version
            .take_if(|seen| *seen != catalog.version() || !is_matched);
        if !self.awaits_plan() || self.members() == 0 || self.schedule.ticket.is_some() {
            return;
        }
        let interval_ms = i64::from(catalog.timing(&self.id).assignment_interval_ms);
        let due = self.schedule.assigned_at.map(|at| at.saturating_add(interval_ms));
        if let Some(due) = due.filter(|due| *due > context.now.steady_ms) {
            return self.watch.wake_by(due);
        }
        self.schedule.ticket = Some(Arc::new(()));
        match self.planning(context.config).filter(Planning::is_small) {
            Some(planning) => self.planned(context, planning.run()),
            None => context.tell(&self.id, self.facts.group_epoch(), Happening::PlanningDue),
        }
    }

    /// What is to be run, if anything.
    pub(crate) fn planning(&self, config: &GroupConfig) -> Option<Planning> {
        let (ticket, version) = (self.schedule.ticket.clone()?, config.catalog.version());
        let is_current = self.schedule.matched_version == Some(version);
        let known = is_current.then_some(&self.facts.own.patterns);
        let patterns = self.own.index.patterns.0.keys().cloned().collect();
        Some(Planning {
            ticket,
            group: self.id.clone(),
            facts: self.facts.clone(),
            assignor: self.assignor(config),
            catalog: config.catalog.clone(),
            viewers: self.own.viewers.clone(),
            version,
            matching: Matching::new(
                patterns,
                known.cloned().unwrap_or_default(),
                config.max_group_bytes / 2,
            ),
        })
    }

    /// The one that most members would like; of equals, the first that the broker names.
    pub(super) fn assignor(&self, config: &GroupConfig) -> Assignor {
        let votes = |assignor: &Assignor| {
            let members = self.facts.members.iter();
            members
                .filter(|(_, it)| it.assignor.as_deref() == Some(assignor.name()))
                .count()
        };
        config
            .assignors
            .iter()
            .rev()
            .copied()
            .max_by_key(votes)
            .unwrap_or(Assignor::Uniform)
    }

    /// Takes a plan. Members may have come and gone since: then it counts for the epoch it was made of, and another follows.
    pub(crate) fn planned<T>(&mut self, context: &mut Context<'_, T>, plan: Plan) {
        if self
            .schedule
            .ticket
            .take_if(|it| Arc::ptr_eq(it, &plan.of.ticket))
            .is_none()
        {
            return;
        }
        let mut epoch = plan.of.facts.group_epoch();
        if epoch < self.facts.group_epoch() {
            self.watch.wake_by(context.now.steady_ms);
        }
        if plan.targets.is_some() && epoch <= self.facts.assignment_epoch() {
            // Only topics had changed. That takes an epoch, unless members have taken the next one.
            if epoch < self.facts.group_epoch() {
                return;
            }
            epoch = epoch.saturating_add(1);
        }
        if plan.growth() > self.free_bytes(context) {
            self.schedule.assigned_at = Some(context.now.after(FULL_MS));
            return context.tell(&self.id, epoch, Happening::NotAssigned);
        }
        self.record_plan(context, plan, epoch);
    }

    fn record_plan<T>(&mut self, context: &mut Context<'_, T>, plan: Plan, epoch: i32) {
        let (version, timestamp_ms) = (plan.of.version, context.now.wall_ms);
        // Who sees other topics since it was begun is owed another plan.
        self.schedule.version = (plan.of.viewers.changes == self.own.viewers.changes).then_some(version);
        self.schedule.matched_version = self.schedule.version.filter(|_| plan.of.matching.is_whole());
        for (pattern, topics) in plan.patterns {
            let known = self.facts.own.patterns.get(&pattern);
            let is_known = known.is_some_and(|it| it.topics == topics);
            if !is_known && self.own.index.patterns.of(&pattern) > 0 {
                let resolved = Resolved {
                    topics,
                    version,
                    timestamp_ms,
                };
                self.record(Fact::Own(ConsumerOwn::Pattern(pattern, Some(Arc::new(resolved)))));
            }
        }
        let Some(targets) = plan.targets else { return };
        let group_epoch = Some(GroupEpoch {
            epoch: epoch.max(self.facts.group_epoch()),
            topics_hash: plan.topics_hash,
        });
        if group_epoch != self.facts.epoch {
            self.record(ConsumerFact::Epoch(group_epoch));
        }
        self.set_targets(context, &plan.of.facts, targets, epoch);
        self.schedule.assigned_at = Some(context.now.steady_ms);
    }
}
