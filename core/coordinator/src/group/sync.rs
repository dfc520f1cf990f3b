//! SyncGroup: the leader's assignment goes into the log, then to everybody.

use std::sync::Arc;

use bytes::Bytes;

use super::{Group, Phase, Unsynced};
use crate::error::{GroupError, WriteError};
use crate::event::{Cause, Happening};
use crate::request::{SyncGroup, Synced};
use crate::step::{Assigned, Completion, Context};

impl<T> Group<T> {
    /// Decides on a SyncGroup. While the leader is awaited, it is parked.
    pub(crate) fn sync(&mut self, context: &mut Context<'_, T>, request: SyncGroup, token: T) {
        if let Err(error) = self.judge_sync(&request) {
            return context.answer_sync(Some(token), Err(error));
        }
        let id = Arc::clone(&request.member);
        self.has_synced(&id);
        match &mut self.phase {
            Phase::CompletingRebalance(unsynced) => {
                let brings_assignment = self.leader.as_ref() == Some(&id) && !unsynced.writing;
                unsynced.writing |= brings_assignment;
                let superseded = self
                    .roster
                    .get_mut(&id)
                    .and_then(|member| member.syncing.replace(token));
                context.answer_sync(superseded, Err(GroupError::RebalanceInProgress));
                if brings_assignment {
                    self.write_assignment(context, request.assignments);
                }
            }
            Phase::Stable(_) => {
                context.answer_sync(Some(token), Ok(self.synced(&id)));
                // Who is given partitions counts on a whole session from now on.
                self.expect(&id, context.now);
            }
            Phase::PreparingRebalance(_) => {
                context.answer_sync(Some(token), Err(GroupError::RebalanceInProgress))
            }
            Phase::Empty => context.answer_sync(Some(token), Err(GroupError::UnknownMember)),
        }
    }

    fn judge_sync(&self, request: &SyncGroup) -> Result<(), GroupError> {
        self.identify(&request.member, request.instance.as_deref(), request.generation)?;
        let differs = |claimed: &Option<Arc<str>>, actual: &Option<Arc<str>>| {
            claimed.is_some() && actual.is_some() && claimed != actual
        };
        if differs(&request.protocol_type, &self.protocol_type) || differs(&request.protocol, &self.protocol)
        {
            return Err(GroupError::InconsistentProtocol);
        }
        Ok(())
    }

    fn has_synced(&mut self, id: &str) {
        if let Some(unsynced) = self.unsynced_mut() {
            unsynced.members.remove(id);
            if unsynced.members.is_empty() {
                unsynced.until = None;
            }
        }
    }

    fn write_assignment(&mut self, context: &mut Context<'_, T>, assignments: Vec<(Arc<str>, Bytes)>) {
        let assigned = Assigned {
            generation: self.generation,
            assignments: assignments.into_iter().collect(),
        };
        let bytes = assigned.assignments.values().map(Bytes::len).sum();
        if !self.may_hold(context, bytes, self.assigned_bytes) {
            // What the log would say of a record that is too large for it.
            let error = GroupError::Write(WriteError::TooLarge);
            return self.assignment_not_written(context, &assigned, error);
        }
        self.assigned_bytes = bytes;
        let record = self.record(|id, _| assigned.assignments.get(id).cloned().unwrap_or_default());
        context.write(&self.id, vec![record], Completion::Assigned(assigned));
    }

    /// The assignment is in the log: the group is stable, unless it went on to rebalance meanwhile.
    pub(crate) fn assignment_written(&mut self, context: &mut Context<'_, T>, mut assigned: Assigned) {
        if !self.awaits(assigned.generation) {
            return;
        }
        if let Phase::CompletingRebalance(unsynced) = &mut self.phase {
            let unsynced = Unsynced {
                writing: false,
                ..std::mem::take(unsynced)
            };
            self.enter(Phase::Stable(unsynced), context.now);
            context.tell(&self.id, self.generation, Happening::Stable);
        }
        for id in self.roster.ids(|_| true) {
            let Some(member) = self.roster.get_mut(&id) else {
                continue;
            };
            member.assignment = assigned.assignments.remove(&id).unwrap_or_default();
            if let Some(token) = member.syncing.take() {
                context.answer_sync(Some(token), Ok(self.synced(&id)));
                self.expect(&id, context.now);
            }
        }
    }

    /// The assignment did not get into the log: everybody joins again.
    pub(crate) fn assignment_not_written(
        &mut self,
        context: &mut Context<'_, T>,
        assigned: &Assigned,
        error: GroupError,
    ) {
        if self.awaits(assigned.generation) {
            self.answer_parked_syncs(context, error);
            self.prepare_rebalance(context, Cause::WriteFailed);
        }
    }

    /// The assignments of this generation are void: whoever waits for one is told why.
    pub(super) fn answer_parked_syncs(&mut self, context: &mut Context<'_, T>, error: GroupError) {
        for id in self.roster.ids(|_| true) {
            let Some(member) = self.roster.get_mut(&id) else {
                continue;
            };
            member.assignment = Bytes::new();
            if let Some(token) = member.syncing.take() {
                context.answer_sync(Some(token), Err(error));
                self.expect(&id, context.now);
            }
        }
    }

    fn awaits(&self, generation: i32) -> bool {
        matches!(self.phase, Phase::CompletingRebalance(_)) && self.generation == generation
    }

    fn synced(&self, id: &str) -> Synced {
        Synced {
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            assignment: self
                .roster
                .get(id)
                .map(|member| member.assignment.clone())
                .unwrap_or_default(),
        }
    }
}

impl<T> Context<'_, T> {
    pub(super) fn answer_sync(&mut self, token: Option<T>, result: Result<Synced, GroupError>) {
        self.answer(token, crate::Answer::Sync(result));
    }
}
