//! What happens to a group by time alone.

use std::sync::Arc;

use super::{Group, Phase};
use crate::event::{Cause, Happening};
use crate::step::Context;

/// A tick walks over all members, so the next is a millisecond later for so many of them at least: those of a large group that
/// fall silent one after the other go together.
const MEMBERS_A_MS: usize = 100;

impl<T> Group<T> {
    /// Does what is due, and sets when to look again.
    pub(crate) fn tick(&mut self, context: &mut Context<'_, T>) {
        let now = context.now.steady_ms;
        let is_due = |phase: &Phase| phase.until().is_some_and(|until| until <= now);
        if is_due(&self.phase) {
            self.gathering_is_due(context);
        }
        if is_due(&self.phase) {
            self.syncing_is_due(context);
        }
        self.pending_are_due(context);
        for id in self
            .roster
            .ids(|member| member.deadline.is_some_and(|deadline| deadline <= now))
        {
            self.session_is_due(context, &id);
        }
        let pause_ms = (self.roster.len() + self.pending.len()) / MEMBERS_A_MS;
        let soonest = now.saturating_add(i64::try_from(pause_ms).unwrap_or(0));
        self.wake = self.next_deadline().map(|at| at.max(soonest));
    }

    /// Members that joined but never asked for their assignment are out.
    fn syncing_is_due(&mut self, context: &mut Context<'_, T>) {
        let Some(unsynced) = self.unsynced_mut() else {
            return;
        };
        unsynced.until = None;
        let members = std::mem::take(&mut unsynced.members);
        let Some(first) = members.iter().next().cloned() else {
            return;
        };
        for member in members {
            self.expire(context, &member, Cause::RebalanceTimeout);
        }
        self.prepare_rebalance(context, Cause::Expired(first));
    }

    /// Removes a member that missed a deadline.
    pub(super) fn expire(&mut self, context: &mut Context<'_, T>, id: &Arc<str>, cause: Cause) {
        context.tell_why(
            &self.id,
            self.generation,
            Happening::Expired(Arc::clone(id)),
            cause,
        );
        self.dismiss(context, id);
    }

    /// Ids that nobody came back with lapse; a rebalance may have waited for just them.
    fn pending_are_due(&mut self, context: &mut Context<'_, T>) {
        let before = self.pending.len();
        self.pending.lapse(context.now.steady_ms);
        if self.pending.len() < before {
            self.complete_join_if_all_joined(context);
        }
    }

    fn session_is_due(&mut self, context: &mut Context<'_, T>, id: &Arc<str>) {
        // An earlier removal in this tick may have rebalanced: look at the member as it is now.
        let Some(member) = self.roster.get_mut(id) else {
            return;
        };
        if member
            .deadline
            .is_none_or(|deadline| deadline > context.now.steady_ms)
        {
            return;
        }
        member.deadline = None;
        if member.is_excused() {
            return; // It is expected again once its parked request is answered.
        }
        self.expire(context, id, Cause::SessionTimeout);
        if !matches!(self.phase, Phase::Empty) {
            self.rebalance_or_complete(context, Cause::Expired(Arc::clone(id)));
        }
    }

    fn next_deadline(&self) -> Option<i64> {
        let phase = self.phase.until();
        let members = self.roster.iter().filter_map(|(_, member)| member.deadline);
        phase
            .into_iter()
            .chain(members)
            .chain(self.pending.next_lapse())
            .min()
    }
}
