//! Streams groups in their shard: how they come, and how they are assigned.

use std::sync::Arc;

use super::GroupShard;
use super::members::check_name;
use crate::consumer::ConsumerHeartbeat;
use crate::error::GroupError;
use crate::membership::StreamsMembership;
use crate::request::Answer;
use crate::step::{Context, Decision, Step};
use crate::streams::{
    DescribeTopology, DescribedStreamsGroup, StreamsGroup, StreamsHeartbeat, StreamsPlan, StreamsPlanning,
};
use crate::time::Now;

impl<T> GroupShard<T> {
    /// Decides on a StreamsGroupHeartbeat.
    pub fn streams_heartbeat(&mut self, now: Now, request: &StreamsHeartbeat, token: T) -> Step<T> {
        self.ask_recorded(now, &request.group, token, |shard, decision| {
            let result = shard.with_streams(now, &request.group, decision, |group, context| {
                group.heartbeat(context, request)
            });
            Answer::Tasks(result.unwrap_or_else(|| shard.found_streams(now, request, decision)))
        })
    }

    /// As [`GroupShard::planning`], of a streams group.
    pub fn streams_planning(&self, group: &str) -> Option<StreamsPlanning> {
        self.streams.get(group)?.planning(&self.config)
    }

    /// Takes what came of that.
    pub fn streams_planned(&mut self, now: Now, plan: StreamsPlan) -> Step<T> {
        let (id, mut decision) = (Arc::clone(plan.group()), Decision::new());
        self.with_streams(now, &id, &mut decision, |group, context| {
            group.planned(context, plan)
        });
        self.depart(now, decision)
    }

    /// Keeps the description of a topology. Nothing is written.
    ///
    /// # Errors
    /// There is no such group, member or topology; or no room.
    pub fn describe_topology(&mut self, now: Now, request: DescribeTopology) -> Result<(), GroupError> {
        let id = Arc::clone(&request.group);
        self.with_streams(now, &id, &mut Decision::new(), |group, context| {
            group.keep_description(context, request)
        })
        .unwrap_or_else(|| Err(self.missing(&id, GroupError::NoStreamsGroup)))
    }

    /// A streams group.
    ///
    /// # Errors
    /// There is no such group, or it is of another kind.
    pub fn describe_streams(&self, id: &str) -> Result<DescribedStreamsGroup, GroupError> {
        let described = self.streams.get(id).map(StreamsGroup::describe);
        described.ok_or_else(|| self.missing(id, GroupError::NoStreamsGroup))
    }

    /// The first member makes the group: of nothing, or of a classic one that is empty. If it is refused, all stays as it was.
    fn found_streams(
        &mut self,
        now: Now,
        request: &StreamsHeartbeat,
        decision: &mut Decision<T>,
    ) -> Result<StreamsMembership, GroupError> {
        let id = &request.group;
        check_name(id)?;
        let is_taken = self.recorded(id).is_some() || self.room.get(id).is_some_and(|it| it.members() > 0);
        if request.epoch != ConsumerHeartbeat::JOINS || is_taken {
            return Err(self.missing(id, GroupError::NoStreamsGroup));
        }
        let context = &mut decision.context(now, &self.config, self.free_bytes());
        let mut group = StreamsGroup::found(Arc::clone(id));
        let membership = group.heartbeat(context, request)?;
        if let Some(mut classic) = self.room.remove(id) {
            classic.dissolve(&mut context.decision.answers, GroupError::InconsistentProtocol);
        }
        context.write_first(id, std::mem::take(&mut group.unwritten));
        self.streams.insert(group);
        Ok(membership)
    }

    pub(super) fn with_streams<R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut StreamsGroup, &mut Context<'_, T>) -> R,
    ) -> Option<R> {
        self.with_recorded(now, id, decision, |it| (&mut it.streams, &it.config), act)
    }
}
