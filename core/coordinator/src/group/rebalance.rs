//! The rebalance: gathering members, and the decision to the next generation.

use std::sync::Arc;

use bytes::Bytes;

use super::{Gathering, Group, InitialDelay, Phase, Unsynced};
use crate::error::GroupError;
use crate::event::{Cause, Happening};
use crate::step::{Completion, Context};

impl<T> Group<T> {
    /// Members changed: begins a rebalance, or ends the one that was waiting for exactly this.
    pub(super) fn rebalance_or_complete(&mut self, context: &mut Context<'_, T>, cause: Cause) {
        match self.phase {
            Phase::PreparingRebalance(_) => self.complete_join_if_all_joined(context),
            _ => self.prepare_rebalance(context, cause),
        }
    }

    /// Everybody must join again. A group that was empty waits a while for more members first.
    pub(crate) fn prepare_rebalance(&mut self, context: &mut Context<'_, T>, cause: Cause) {
        if self.roster.is_empty() {
            return self.desert(context); // Whoever was told to come back finds an empty group.
        }
        if matches!(self.phase, Phase::CompletingRebalance(_)) {
            self.answer_parked_syncs(context, GroupError::RebalanceInProgress);
        }
        context.tell_why(&self.id, self.generation, Happening::Rebalances, cause);
        let rebalance_timeout_ms = self.roster.rebalance_timeout_ms();
        if matches!(self.phase, Phase::Empty) {
            let delay_ms = context.config.initial_rebalance_delay_ms.max(0);
            let remaining_ms = rebalance_timeout_ms.saturating_sub(delay_ms).max(0);
            let initial = InitialDelay {
                delay_ms,
                remaining_ms,
                somebody_arrived: false,
            };
            let gathering = Gathering {
                until: Some(context.now.after(delay_ms)),
                initial: Some(initial),
            };
            self.enter(Phase::PreparingRebalance(gathering), context.now);
            if delay_ms == 0 {
                self.complete_join(context);
            }
        } else {
            let gathering = Gathering {
                until: Some(context.now.after(rebalance_timeout_ms)),
                initial: None,
            };
            self.enter(Phase::PreparingRebalance(gathering), context.now);
            self.complete_join_if_all_joined(context);
        }
    }

    /// Ends the gathering where nobody is missing. The initial delay ends by time alone.
    pub(super) fn complete_join_if_all_joined(&mut self, context: &mut Context<'_, T>) {
        let Phase::PreparingRebalance(Gathering { initial: None, until }) = &mut self.phase else {
            return;
        };
        let joining = self.roster.joining();
        if joining == self.roster.len() && self.pending.is_empty() {
            self.complete_join(context);
        } else if until.is_none() && joining > 0 {
            // The first to come: from here on the others are waited for.
            let at = context.now.after(self.roster.rebalance_timeout_ms());
            *until = Some(at);
            self.wake_by(at);
        }
    }

    /// The gathering's time is up. The initial delay is extended while members keep arriving.
    pub(super) fn gathering_is_due(&mut self, context: &mut Context<'_, T>) {
        let Phase::PreparingRebalance(gathering) = &mut self.phase else {
            return;
        };
        if let Some(initial) = &mut gathering.initial
            && initial.somebody_arrived
            && initial.remaining_ms > 0
        {
            let delay_ms = context
                .config
                .initial_rebalance_delay_ms
                .max(0)
                .min(initial.remaining_ms);
            initial.somebody_arrived = false;
            initial.remaining_ms = initial.remaining_ms.saturating_sub(initial.delay_ms).max(0);
            initial.delay_ms = delay_ms;
            let until = context.now.after(delay_ms);
            gathering.until = Some(until);
            self.wake_by(until);
        } else {
            self.complete_join(context);
        }
    }

    /// The next generation, of those who joined. Static members stay without joining, until their session ends.
    fn complete_join(&mut self, context: &mut Context<'_, T>) {
        for absent in self
            .roster
            .ids(|member| !member.is_joining() && member.instance.is_none())
        {
            self.expire(context, &absent, Cause::RebalanceTimeout);
        }
        if self.roster.is_empty() {
            return self.desert(context);
        }
        if !self.elect_leader_who_joined() {
            let gathering = Gathering {
                until: None,
                initial: None,
            };
            return self.enter(Phase::PreparingRebalance(gathering), context.now);
        }
        self.next_generation();
        self.protocol = self.roster.elect_protocol();
        let until = context.now.after(self.roster.rebalance_timeout_ms());
        let members = self.roster.ids(|_| true);
        context.tell(&self.id, self.generation, Happening::Gathered(members.len()));
        let unsynced = Unsynced {
            members: members.iter().cloned().collect(),
            until: Some(until),
            writing: false,
        };
        self.enter(Phase::CompletingRebalance(unsynced), context.now);
        for id in &members {
            if let Some(token) = self.roster.take_join(id) {
                context.answer_join(Some(token), self.joined(id));
            }
            if let Some(member) = self.roster.get_mut(id) {
                member.newcomer = false;
            }
            self.expect(id, context.now);
        }
    }

    /// The last member is gone; the log remembers since when.
    fn desert(&mut self, context: &mut Context<'_, T>) {
        self.next_generation();
        self.protocol = None;
        self.leader = None;
        self.assigned_bytes = 0;
        self.enter(Phase::Empty, context.now);
        context.tell(&self.id, self.generation, Happening::Empty);
        let record = self.record(|_, _| Bytes::new());
        context.write(&self.id, vec![record], Completion::Deserted { answer: None });
    }

    /// The leader stays if it joined, else whoever joined takes over. False if nobody did.
    fn elect_leader_who_joined(&mut self) -> bool {
        let joined = |id: &Arc<str>| self.roster.get(id).is_some_and(|member| member.is_joining());
        if !self.leader.as_ref().is_some_and(joined) {
            let Some(successor) = self.roster.ids(|member| member.is_joining()).into_iter().next() else {
                return false;
            };
            self.leader = Some(successor);
        }
        true
    }

    fn next_generation(&mut self) {
        // A generation is never negative: that means "from outside the group".
        self.generation = self.generation.checked_add(1).unwrap_or(1).max(1);
    }
}
