//! Share groups in their shard: how they come, and how errands leave and are reported on.
//!
//! An errand is an answer like any other: it is given when all is committed that its group has decided.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::Uuid;

use super::GroupShard;
use super::members::check_name;
use crate::error::GroupError;
use crate::record::PartitionId;
use crate::request::{Answer, Errand};
use crate::share::{DescribedShareGroup, Setback, ShareGroup, ShareHeartbeat};
use crate::step::{Context, Decision, Step};
use crate::time::Now;

impl<T> GroupShard<T> {
    /// Decides on a ShareGroupHeartbeat.
    pub fn share_heartbeat(&mut self, now: Now, request: &ShareHeartbeat, token: T) -> Step<T> {
        let id = &request.group;
        let act = |group: &mut ShareGroup, context: &mut Context<'_, T>| group.heartbeat(context, request);
        self.ask_recorded(now, id, token, |shard, decision| {
            Answer::Membership(match request.epoch {
                ShareHeartbeat::JOINS => shard.with_shares_or_new(now, id, decision, act),
                _ => shard.with_known_shares(now, id, decision, act),
            })
        })
    }

    /// A share group.
    ///
    /// # Errors
    /// There is no such group, or it is of another kind.
    pub fn describe_shares(&self, id: &str) -> Result<DescribedShareGroup, GroupError> {
        let described = self.shares.get(id).map(ShareGroup::describe);
        described.ok_or_else(|| self.missing(id, GroupError::NoShareGroup))
    }

    /// What the host is to do after [`Happening::ErrandDue`](crate::Happening::ErrandDue).
    pub fn share_errand(&mut self, now: Now, id: &Arc<str>, token: T) -> Step<T> {
        self.ask_recorded(now, id, token, |shard, decision| {
            Answer::Errand(
                shard.with_known_shares(now, id, decision, |group, context| Ok(group.errand(context))),
            )
        })
    }

    /// Decides on an AlterShareGroupOffsets, which makes the group if there is none.
    pub fn alter_share_offsets(
        &mut self,
        now: Now,
        id: &Arc<str>,
        offsets: BTreeMap<PartitionId, i64>,
        token: T,
    ) -> Step<T> {
        self.ask_recorded(now, id, token, |shard, decision| {
            Answer::Errand(shard.with_shares_or_new(now, id, decision, |group, context| {
                group.alter_offsets(context, offsets)
            }))
        })
    }

    /// Decides on a DeleteShareGroupOffsets. The errand names those of the topics that have any.
    pub fn delete_share_offsets(
        &mut self,
        now: Now,
        id: &Arc<str>,
        topics: &BTreeSet<Uuid>,
        token: T,
    ) -> Step<T> {
        self.ask_recorded(now, id, token, |shard, decision| {
            Answer::Errand(shard.with_known_shares(now, id, decision, |group, context| {
                group.delete_offsets(context, |topic| topics.contains(&topic))
            }))
        })
    }

    /// Whether an errand is still to be done, by this coordinator.
    pub fn awaits(&self, errand: &Errand) -> bool {
        self.shares
            .get(&errand.group)
            .is_some_and(|group| group.awaits(errand))
    }

    /// An errand was done, but for these partitions. The answer has no further errand.
    pub fn share_errand_done(
        &mut self,
        now: Now,
        errand: &Errand,
        setbacks: &BTreeMap<PartitionId, Setback>,
        token: T,
    ) -> Step<T> {
        let (id, mut decision) = (&errand.group, Decision::new());
        let done = self.with_shares(now, id, &mut decision, |group, context| {
            group.errand_done(context, errand, setbacks)
        });
        // Without the group, the write that made it has failed.
        let done = done.unwrap_or(Err(GroupError::NotCoordinator));
        self.tell(id, token, Answer::Errand(done.map(|()| None)), &mut decision);
        self.depart(now, decision)
    }

    /// What has to be done before a group is deleted, if it is a share group that may have state.
    pub(super) fn before_removal(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
    ) -> Option<Answer> {
        match self.with_shares(now, id, decision, |group, context| {
            group.delete_offsets(context, |_| true)
        })? {
            Ok(None) => None,
            Ok(errand) => Some(Answer::Errand(Ok(errand))),
            Err(error) => Some(Answer::Delete(Err(error))),
        }
    }

    /// A topic is gone.
    pub(super) fn forget_share_topic(&mut self, now: Now, gone: Uuid, decision: &mut Decision<T>) {
        let groups: Vec<_> = self.shares.iter().map(|(id, _)| id.clone()).collect();
        for id in groups {
            self.with_shares(now, &id, decision, |group, _| {
                group.forget_topics(|topic| topic == gone)
            });
        }
    }

    pub(super) fn with_shares<R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut ShareGroup, &mut Context<'_, T>) -> R,
    ) -> Option<R> {
        self.with_recorded(now, id, decision, |shard| (&mut shard.shares, &shard.config), act)
    }

    fn with_known_shares<R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut ShareGroup, &mut Context<'_, T>) -> Result<R, GroupError>,
    ) -> Result<R, GroupError> {
        self.with_shares(now, id, decision, act)
            .unwrap_or_else(|| Err(self.missing(id, GroupError::NoShareGroup)))
    }

    /// A share group takes no other's place, not even an empty one's. One that records nothing is not made.
    fn with_shares_or_new<R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut ShareGroup, &mut Context<'_, T>) -> Result<R, GroupError>,
    ) -> Result<R, GroupError> {
        if self.shares.get(id).is_some() {
            return self.with_known_shares(now, id, decision, act);
        }
        check_name(id)?;
        // A deletion or a first offset: either way it is known in a moment whose the name is.
        if self.flights.concern(id) && self.room.get(id).is_none() && self.recorded(id).is_none() {
            return Err(GroupError::Busy);
        }
        if self.is_known(id) {
            return Err(GroupError::NoShareGroup);
        }
        let mut group = ShareGroup::found(Arc::clone(id));
        let context = &mut decision.context(now, &self.config, self.free_bytes());
        let result = act(&mut group, context);
        let records = std::mem::take(&mut group.unwritten);
        if !records.is_empty() {
            context.write_first(id, records);
            self.shares.insert(group);
        }
        result
    }
}
