//! A member's way to its target: first it gives up, then it gets the epoch, then what others have let go. A task is active in
//! one member of the group, and in any role in one member of a process, whose threads share its files.
//!
//! A task that only changes its role stays with its member all the while, and so does its state in memory.

use std::sync::Arc;

use super::StreamsGroup;
use crate::record::{HeldTasks, MemberState, Role, TaskId, Tasks, Workload, roles};
use crate::step::Context;

/// Whether a member may still run any of these. It runs `owned`: or anything, if it does not say.
fn may_run(revoking: &HeldTasks, owned: Option<&Tasks>) -> bool {
    revoking.iter().any(|(task, (role, _))| {
        let runs = |now: &Role| *now == Role::Active || *role != Role::Active;
        owned.is_none_or(|owned| owned.get(task).is_some_and(runs))
    })
}

impl StreamsGroup {
    /// Brings a member as far as it can go now. It goes by `known_epoch`.
    pub(super) fn reconcile<T>(
        &mut self,
        context: &mut Context<'_, T>,
        id: &Arc<str>,
        known_epoch: i32,
        owned: Option<&Tasks>,
    ) {
        let held = self.facts.holding(id);
        let is_there = held.state == MemberState::Stable && held.epoch == self.facts.assignment_epoch();
        if is_there || may_run(&held.revoking, owned) {
            return;
        }
        let target = self.facts.target(id);
        let (assigned, revoking) = part_with(&held.assigned, &target);
        if may_run(&revoking, owned) {
            return self.revoke(context, id, assigned, revoking);
        }
        let assigned = self.take_up(id, &held, assigned, &target);
        let state = match roles(&assigned).eq(target.iter()) {
            true => MemberState::Stable,
            false => MemberState::UnreleasedPartitions,
        };
        self.advance(context, id, known_epoch, state, assigned);
    }

    /// Adds what of its target a member can have now.
    fn take_up(&self, id: &str, held: &Workload, mut assigned: HeldTasks, target: &Tasks) -> HeldTasks {
        let process = self
            .facts
            .members
            .get(id)
            .map(|it| it.process.clone())
            .unwrap_or_default();
        let is_free = |task: &TaskId, role: Role| {
            let is_beside = self.own.index.in_process(task, &process) > usize::from(held.has(task));
            let runs_elsewhere =
                role == Role::Active && self.own.index.owner(task).is_some_and(|it| **it != *id);
            !is_beside && !runs_elsewhere
        };
        for (task, role) in target {
            let has_it = assigned.get(task).is_some_and(|(now, _)| now == role);
            if !has_it && is_free(task, *role) {
                let since = if *role == Role::Active {
                    self.facts.assignment_epoch()
                } else {
                    0
                };
                assigned.insert(task.clone(), (*role, since));
            }
        }
        assigned
    }
}

/// What a member keeps, and what it has to give up.
fn part_with(held: &HeldTasks, target: &Tasks) -> (HeldTasks, HeldTasks) {
    let (mut assigned, mut revoking) = (HeldTasks::new(), HeldTasks::new());
    for (task, &(role, since)) in held {
        let kept = match target.get(task) {
            // A copy stays one until its task is free.
            Some(Role::Active) => Some((role, since)),
            Some(copy) => Some((*copy, 0)),
            None => None,
        };
        assigned.extend(kept.map(|kept| (task.clone(), kept)));
        if kept.is_none_or(|(kept, _)| role == Role::Active && kept != role) {
            revoking.insert(task.clone(), (role, since));
        }
    }
    (assigned, revoking)
}
