//! The processors of an application, for people to look at. The group does not read that and the log does not have it: a
//! coordinator that lacks it asks a member.

use std::sync::Arc;

use bytes::Bytes;

use super::StreamsGroup;
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::step::Context;

/// A member that was asked may not be able to answer: after this, the next one is asked.
const ASK_AGAIN_MS: i32 = 30_000;

/// A member sends what it was asked for.
#[derive(Clone, Debug)]
pub struct DescribeTopology {
    /// The group.
    pub group: Arc<str>,
    /// The member.
    pub member: Arc<str>,
    /// Of the topology that is described.
    pub topology_epoch: i32,
    /// In any form that the host can read again.
    pub description: Bytes,
}

/// What a group has of it.
#[derive(Debug, Default)]
pub(super) struct Description {
    pub(super) kept: Option<Bytes>,
    /// By the steady clock.
    next_asking: Option<i64>,
}

impl Description {
    pub(super) fn bytes(&self) -> usize {
        self.kept.as_ref().map_or(0, Bytes::len)
    }
}

impl StreamsGroup {
    pub(super) fn wants_description<T>(&mut self, context: &Context<'_, T>, id: &str) -> bool {
        let runs = self.facts.members.get(id).map(|it| it.topology_epoch);
        let wants = context.config.keeps_topology_descriptions
            && self.own.description.kept.is_none()
            && self
                .own
                .description
                .next_asking
                .is_none_or(|at| at <= context.now.steady_ms)
            && runs == self.facts.own.topology.as_ref().map(|it| it.epoch);
        if wants {
            self.own.description.next_asking = Some(context.now.after(ASK_AGAIN_MS));
        }
        wants
    }

    pub(crate) fn keep_description<T>(
        &mut self,
        context: &Context<'_, T>,
        request: DescribeTopology,
    ) -> Result<(), GroupError> {
        self.identify(&request.member, None)?;
        let runs = self.facts.own.topology.as_ref().map(|it| it.epoch);
        if runs != Some(request.topology_epoch) {
            return Err(GroupError::OtherTopologyEpoch(
                request.topology_epoch,
                runs.unwrap_or(-1),
            ));
        }
        let free = self.free_bytes(context) + self.own.description.bytes();
        if request.description.len() > free.min(GroupConfig::MAX_MEMBER_BYTES) {
            return Err(GroupError::GroupFull);
        }
        self.own.description.kept = Some(request.description);
        Ok(())
    }
}
