//! Signs of life: heartbeats, and commits of members.

use super::{Group, Phase};
use crate::error::GroupError;
use crate::request::{CommitOffsets, Heartbeat};
use crate::time::Now;

impl<T> Group<T> {
    /// A member is alive. It learns of a rebalance by the answer.
    pub(crate) fn heartbeat(&mut self, now: Now, request: &Heartbeat) -> Result<(), GroupError> {
        self.identify(&request.member, request.instance.as_deref(), request.generation)?;
        if matches!(self.phase, Phase::Empty) {
            return Err(GroupError::UnknownMember);
        }
        // Members may be heard of between JoinGroup and SyncGroup already.
        self.expect(&request.member, now);
        match self.phase {
            Phase::PreparingRebalance(_) => Err(GroupError::RebalanceInProgress),
            _ => Ok(()),
        }
    }

    /// Whether somebody may commit offsets. Of a member it is a sign of life.
    pub(crate) fn judge_commit(
        &mut self,
        now: Now,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        let empty = matches!(self.phase, Phase::Empty);
        if request.generation < 0 && empty {
            return Ok(());
        }
        if request.generation < 0 && request.member.is_empty() && request.instance.is_none() {
            // A producer of an older client does not say whose offsets it commits.
            return in_transaction.then_some(()).ok_or(GroupError::UnknownMember);
        }
        self.identify(&request.member, request.instance.as_deref(), request.generation)?;
        if matches!(self.phase, Phase::CompletingRebalance(_)) && !in_transaction {
            return Err(GroupError::RebalanceInProgress);
        }
        self.expect(&request.member, now);
        Ok(())
    }
}
