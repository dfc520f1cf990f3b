//! The members of a group of any kind: who they are, when they are out, their steps to their targets, and what they may commit.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Kind, Member, RecordedGroup};
use crate::error::GroupError;
use crate::event::{Cause, Happening};
use crate::record::{Fact, Holding, MemberState};
use crate::request::{CommitOffsets, OffsetToCommit};
use crate::step::Context;
use crate::time::Now;

/// Whether a member goes by the `group.instance.id` that it claims: an older incarnation is fenced (KIP-345).
pub(crate) fn judge_instance(
    instances: &BTreeMap<Arc<str>, Arc<str>>,
    member: &str,
    instance: Option<&str>,
) -> Result<(), GroupError> {
    match instance.map(|instance| instances.get(instance)) {
        Some(None) => Err(GroupError::UnknownMember),
        Some(Some(present)) if **present != *member => Err(GroupError::FencedInstance),
        _ => Ok(()),
    }
}

impl<K: Kind> RecordedGroup<K> {
    /// Who a request claims to be from, checked.
    pub(crate) fn identify(&self, id: &str, instance: Option<&str>) -> Result<Arc<K::Member>, GroupError> {
        judge_instance(&self.instances, id, instance)?;
        let member = self.facts.members.get(id).cloned();
        member.ok_or(GroupError::UnknownMember)
    }

    /// The member that has a `group.instance.id` now, or else this one.
    pub(crate) fn place_of(&self, member: &Arc<str>, instance: Option<&str>) -> Arc<str> {
        let former = instance.and_then(|instance| self.instances.get(instance));
        former.unwrap_or(member).clone()
    }

    /// A member was heard of. One of the classic protocol has a time-out of its own.
    pub(crate) fn expect_within(&mut self, id: &Arc<str>, now: Now, usual_ms: i32) {
        let offer = self.facts.members.get(id).and_then(|it| it.classic());
        let timeout_ms = offer.map_or(usual_ms, |it| it.session_timeout_ms);
        self.watch.expect(id, now.after(timeout_ms));
    }

    /// A member has its rebalance time-out to do what it is told, counted from when it was told first.
    pub(crate) fn oblige(&mut self, id: &str, now: Now) {
        if let Some(member) = self.facts.members.get(id) {
            self.watch.oblige(id, now.after(member.rebalance_timeout_ms()));
        }
    }

    /// Removes the records of a member, in the order that Apache Kafka's loader insists on.
    pub(crate) fn erase(&mut self, id: &Arc<str>) {
        self.record(Fact::Holding(id.clone(), None));
        self.record(Fact::Target(id.clone(), None));
        self.record(Fact::Member(id.clone(), None));
        self.watch.forget(id);
    }

    /// Erases those whose time is up, and sets when to look again. Whether there were any.
    pub(crate) fn expire<T>(&mut self, context: &mut Context<'_, T>) -> bool {
        let expired = self.watch.expire(context.now);
        let Some(first) = expired.first().map(|(id, _)| id.clone()) else {
            return false;
        };
        for (id, cause) in expired {
            self.erase(&id);
            context.tell_why(&self.id, self.facts.group_epoch(), Happening::Expired(id), cause);
        }
        self.cause = Some(Cause::Expired(first));
        true
    }

    pub(crate) fn set_holding(&mut self, id: &Arc<str>, holding: Holding<K::Held>) {
        self.record(Fact::Holding(id.clone(), Some(Arc::new(holding))));
    }

    /// A member has something to give up before it gets another epoch.
    pub(crate) fn revoke<T>(
        &mut self,
        context: &mut Context<'_, T>,
        id: &Arc<str>,
        assigned: K::Held,
        revoking: K::Held,
    ) {
        let held = self.facts.holding(id);
        let next = Holding {
            state: MemberState::UnrevokedPartitions,
            assigned,
            revoking,
            ..*held
        };
        self.step(context, id, next);
        self.oblige(id, context.now);
    }

    /// A member that goes by `known_epoch`, and has nothing to give up, gets the epoch of the targets.
    pub(crate) fn advance<T>(
        &mut self,
        context: &mut Context<'_, T>,
        id: &Arc<str>,
        known_epoch: i32,
        state: MemberState,
        assigned: K::Held,
    ) {
        let (held, epoch) = (self.facts.holding(id), self.facts.assignment_epoch());
        let next = Holding {
            epoch,
            previous_epoch: if epoch == held.epoch {
                held.previous_epoch
            } else {
                known_epoch
            },
            state,
            assigned,
            revoking: Default::default(),
        };
        self.step(context, id, next);
    }

    fn step<T>(&mut self, context: &mut Context<'_, T>, id: &Arc<str>, next: Holding<K::Held>) {
        self.watch.discharge(id);
        if next != *self.facts.holding(id) {
            self.set_holding(id, next);
            if self.is_stable() {
                context.tell(&self.id, self.facts.group_epoch(), Happening::Stable);
            }
        }
    }

    /// A commit may have been sent before the member heard of its newest epoch: that does no harm to what it has had all the time
    /// since (KIP-1251). `since` tells from which epoch on it has had what an offset is of.
    pub(crate) fn judge_offsets(
        &self,
        request: &CommitOffsets,
        in_transaction: bool,
        since: impl Fn(&Holding<K::Held>, &OffsetToCommit) -> Option<i32>,
    ) -> Result<(), GroupError> {
        let is_nobody = request.member.is_empty() && request.instance.is_none();
        if request.generation < 0 && (self.members() == 0 || in_transaction && is_nobody) {
            return Ok(());
        }
        let member = self.identify(&request.member, None)?;
        if member.classic().is_none() && !request.knows_member_epochs {
            return Err(GroupError::CommitTooOld);
        }
        let held = self.facts.holding(&request.member);
        let has_had = |offset: &OffsetToCommit| {
            since(&held, offset).is_some_and(|since| (since..held.epoch).contains(&request.generation))
        };
        let may = request.generation == held.epoch || request.offsets.iter().all(has_had);
        may.then_some(()).ok_or(stale(&*member))
    }

    /// Whether a member may fetch offsets.
    pub(crate) fn judge_fetch(&self, id: &str, epoch: i32) -> Result<(), GroupError> {
        let member = self.identify(id, None)?;
        let is_current = epoch == self.facts.holding(id).epoch;
        is_current.then_some(()).ok_or(stale(&*member))
    }
}

fn stale(member: &impl Member) -> GroupError {
    match member.classic() {
        Some(_) => GroupError::IllegalGeneration,
        None => GroupError::StaleMemberEpoch,
    }
}
