//! When the targets are computed, and from what. As with consumers a small [`StreamsPlanning`] is run on the spot, any other by
//! the host.
//!
//! A task with much state does not move at once: it stays where it runs, and its new member warms it up. When
//! that one has caught up the group's epoch rises, and the next plan moves the task.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use super::StreamsGroup;
use super::assignor::{Candidate, Placement, assign, targets};
use super::facts::Streams;
use super::progress::{Progress, Read};
use crate::catalog::StreamsSettings;
use crate::config::GroupConfig;
use crate::consumer::{FULL_MS, SMALL};
use crate::event::Happening;
use crate::record::{Role, TASK_BYTES, TaskId, Tasks};
use crate::recorded::Facts;
use crate::step::Context;
use crate::topology::Layout;

/// What a group remembers of its plans.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// No plan is made before this, by the steady clock; and why.
    pub(super) not_before: Option<(i64, &'static str)>,
    /// When the targets were last computed, or loaded.
    pub(super) assigned_at: i64,
    /// Of the one that the host is to run. A group that was rebuilt since has another, or none.
    ticket: Option<Arc<()>>,
}

impl Schedule {
    /// What the next plan waits for.
    pub(super) fn delay(&self) -> &'static str {
        self.not_before
            .map_or("a computation in progress", |(_, why)| why)
    }

    /// Members are told to come soon unless this is far off.
    pub(super) fn wait_ms(&self, steady_ms: i64) -> i64 {
        self.not_before.map_or(0, |(at, _)| at - steady_ms)
    }
}

/// A streams group as it was at one moment, to be assigned.
#[derive(Debug)]
pub struct StreamsPlanning {
    group: Arc<str>,
    ticket: Arc<()>,
    facts: Facts<Streams>,
    layout: Arc<Layout>,
    progress: SharedMap<Arc<str>, Progress>,
    read: Read,
    settings: StreamsSettings,
}

/// What came of a [`StreamsPlanning`].
#[derive(Debug)]
pub struct StreamsPlan {
    of: StreamsPlanning,
    /// One a member, in their order.
    targets: Vec<Tasks>,
}

impl StreamsPlan {
    pub(crate) fn group(&self) -> &Arc<str> {
        &self.of.group
    }
}

impl StreamsPlanning {
    /// Assigns. It may take seconds.
    pub fn run(self) -> StreamsPlan {
        let mut tasks = BTreeMap::new();
        for (id, count, is_stateful) in parts(&self.facts, &self.layout) {
            tasks.extend(
                (0..count).map(|partition| ((id.clone(), partition), Placement::stateful(is_stateful))),
            );
        }
        let candidates = self.facts.members.iter().map(|(id, member)| Candidate {
            process: &member.process,
            before: self.facts.target(id),
            offsets: self.progress.get(id).map(|it| &*it.offsets),
        });
        let candidates: Vec<_> = candidates.collect();
        assign(&mut tasks, &candidates, self.settings.standbys);
        if self.settings.warmups > 0 {
            self.hold_back(&mut tasks, &candidates);
        }
        let targets = targets(tasks, candidates.len());
        StreamsPlan { of: self, targets }
    }

    /// Leaves tasks where they run whose new members lack too much of their state, and has some of those warmed up.
    fn hold_back(&self, tasks: &mut BTreeMap<TaskId, Placement>, candidates: &[Candidate<'_>]) {
        let ids: Vec<&Arc<str>> = self.facts.members.iter().map(|(id, _)| id).collect();
        let mut cold = Vec::new();
        for (owner, id) in ids.iter().enumerate() {
            let workload = self.facts.holding(id);
            for (task, _) in workload.tasks().filter(|(_, role)| **role == Role::Active) {
                let Some(heir) = tasks
                    .get(task)
                    .filter(|it| it.is_stateful)
                    .and_then(|it| it.active)
                else {
                    continue;
                };
                let had = candidates[heir].before.get(task);
                let progress = self.progress.get(ids[heir]);
                let is_cold =
                    progress.is_some_and(|it| it.is_cold(task, &self.read, self.settings.acceptable_lag));
                let moves = candidates[heir].process != candidates[owner].process;
                if moves && had != Some(&Role::Active) && is_cold {
                    cold.push((had != Some(&Role::Warmup), task.clone(), owner));
                }
            }
        }
        // Those that are being warmed up go on with it.
        cold.sort();
        for (turn, (_, task, owner)) in cold.into_iter().enumerate() {
            let Some(task) = tasks.get_mut(&task) else {
                continue;
            };
            let heir = task.active.replace(owner);
            let is_beside = |it: &mut usize| candidates[*it].process == candidates[owner].process;
            let lost_a_copy = task.standbys.extract_if(.., is_beside).count() > 0;
            if turn < self.settings.warmups {
                task.warmup = heir;
            } else if lost_a_copy {
                task.standbys.extend(heir);
            }
        }
    }
}

/// Each subtopology that can run: its id, how many tasks it has, and whether they have state.
fn parts<'a>(
    facts: &'a Facts<Streams>,
    layout: &'a Layout,
) -> impl Iterator<Item = (&'a Arc<str>, i32, bool)> {
    let parts = facts.own.topology.iter().flat_map(|it| &it.subtopologies);
    parts.filter_map(|(id, part)| Some((id, *layout.tasks.get(id)?, !part.changelogs.is_empty())))
}

impl StreamsGroup {
    /// Has the targets computed, if they are out of date and their time has come.
    pub(super) fn plan<T>(&mut self, context: &mut Context<'_, T>, settings: &StreamsSettings) {
        if !self.is_assigning() || self.members() == 0 || self.schedule.ticket.is_some() {
            return;
        }
        self.schedule
            .not_before
            .take_if(|(at, _)| *at <= context.now.steady_ms);
        if let Some((at, _)) = self.schedule.not_before {
            return self.watch.wake_by(at);
        }
        let layout = self.layout(context.config);
        let standbys = settings.standbys.min(self.members() - 1);
        let copies = |(_, count, is_stateful)| count as usize * if is_stateful { 1 + standbys } else { 1 };
        let tasks: usize = parts(&self.facts, &layout).map(copies).sum();
        let had: usize = self.facts.targets.iter().map(|(_, target)| target.len()).sum();
        // A task is in a target, and then in a workload.
        if tasks.saturating_sub(had) * 4 * TASK_BYTES > self.free_bytes(context) {
            self.schedule.not_before = Some((context.now.after(FULL_MS), "the coordinator's memory limit"));
            return context.tell(&self.id, self.facts.group_epoch(), Happening::NotAssigned);
        }
        self.schedule.ticket = Some(Arc::new(()));
        let is_small = tasks + self.members() + self.own.progress_bytes / TASK_BYTES <= SMALL;
        match self.planning(context.config).filter(|_| is_small) {
            Some(planning) => self.planned(context, planning.run()),
            None => context.tell(&self.id, self.facts.group_epoch(), Happening::PlanningDue),
        }
    }

    /// What is to be run, if anything.
    pub(crate) fn planning(&self, config: &GroupConfig) -> Option<StreamsPlanning> {
        Some(StreamsPlanning {
            ticket: self.schedule.ticket.clone()?,
            group: self.id.clone(),
            facts: self.facts.clone(),
            layout: self.own.layout.clone(),
            progress: self.own.progress.clone(),
            read: self.own.read.clone(),
            settings: config.catalog.streams(&self.id),
        })
    }

    /// Takes a plan. Members may have come and gone since: then it counts for the epoch it was made of, and another follows.
    pub(crate) fn planned<T>(&mut self, context: &mut Context<'_, T>, plan: StreamsPlan) {
        let ticket = &mut self.schedule.ticket;
        if ticket.take_if(|it| Arc::ptr_eq(it, &plan.of.ticket)).is_none() {
            return;
        }
        let epoch = plan.of.facts.group_epoch();
        if epoch < self.facts.group_epoch() {
            self.watch.wake_by(context.now.steady_ms);
        }
        // The group has been empty meanwhile.
        if epoch <= self.facts.assignment_epoch() {
            return;
        }
        self.set_targets(context, &plan.of.facts, plan.targets, epoch);
        self.schedule.assigned_at = context.now.steady_ms;
        // Nothing was assigned while topics were missing, so there is nothing to be spared.
        if !plan.of.layout.tasks.is_empty() {
            let next = context.now.after(plan.of.settings.timing.assignment_interval_ms);
            self.schedule.not_before = Some((next, "the configured assignment interval"));
        }
    }
}
