//! What others ask of a streams group: its state, its members, and who may commit.

use std::sync::Arc;

use bytes::Bytes;

use super::{Layout, Progress, StreamsGroup, Tasks, Topology, Worker, Workload};
use crate::consumer::TopicNames;
use crate::error::GroupError;
use crate::request::{CommitOffsets, OffsetToCommit};

/// A streams group as described.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedStreamsGroup {
    /// The state's name.
    pub state: &'static str,
    /// The group's epoch.
    pub epoch: i32,
    /// That of its targets.
    pub assignment_epoch: i32,
    /// What it runs.
    pub topology: Arc<Topology>,
    /// How large its topics are.
    pub layout: Arc<Layout>,
    /// What a member sent as [`DescribeTopology`](super::DescribeTopology).
    pub description: Option<Bytes>,
    /// The members, by id.
    pub members: Vec<DescribedWorker>,
}

/// A member of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedWorker {
    /// Its id.
    pub member: Arc<str>,
    /// What it has said of itself.
    pub worker: Arc<Worker>,
    /// What it has.
    pub workload: Arc<Workload>,
    /// What it shall have.
    pub target: Arc<Tasks>,
    /// How far it is.
    pub progress: Progress,
}

impl StreamsGroup {
    pub(super) fn is_assigning(&self) -> bool {
        self.facts.group_epoch() > self.facts.assignment_epoch()
    }

    /// The state's name, as Kafka spells it.
    pub(crate) fn state(&self) -> &'static str {
        match self.members() {
            0 => "Empty",
            _ if self.facts.epoch.as_ref().is_none_or(|it| it.ready_topology < 0) => "NotReady",
            _ if self.is_assigning() => "Assigning",
            all if self.index.settled.of(&self.facts.assignment_epoch()) == all => "Stable",
            _ => "Reconciling",
        }
    }

    pub(crate) fn describe(&self) -> DescribedStreamsGroup {
        let members = self.facts.members.iter().map(|(id, worker)| DescribedWorker {
            member: id.clone(),
            worker: worker.clone(),
            workload: self.facts.workload(id),
            target: self.facts.target(id),
            progress: self.progress.get(id).cloned().unwrap_or_default(),
        });
        DescribedStreamsGroup {
            state: self.state(),
            epoch: self.facts.group_epoch(),
            assignment_epoch: self.facts.assignment_epoch(),
            topology: self.facts.topology.clone().unwrap_or_default(),
            layout: self.layout.clone(),
            description: self.description.kept.clone(),
            members: members.collect(),
        }
    }

    /// What members read.
    pub(crate) fn subscribed_topics(&self) -> TopicNames {
        let read = self.layout.readers.keys().filter(|_| self.members() > 0);
        read.cloned().collect()
    }

    /// A commit may have been sent before the member heard of its newest epoch: that does no harm to tasks which it has had
    /// all the time since.
    pub(crate) fn judge_commit(
        &self,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        let is_nobody = request.member.is_empty() && request.instance.is_none();
        if request.generation < 0 && (self.members() == 0 || in_transaction && is_nobody) {
            return Ok(());
        }
        self.identify(&request.member, None)?;
        if !request.knows_member_epochs {
            return Err(GroupError::CommitTooOld);
        }
        let held = self.facts.workload(&request.member);
        let has_had = |offset: &OffsetToCommit| {
            let reader = self.layout.readers.get(&offset.topic);
            let since = reader.and_then(|id| held.active_since(&(id.clone(), offset.partition)));
            since.is_some_and(|since| (since..held.epoch).contains(&request.generation))
        };
        let may = request.generation == held.epoch || request.offsets.iter().all(has_had);
        may.then_some(()).ok_or(GroupError::StaleMemberEpoch)
    }

    /// Whether a member may fetch offsets.
    pub(crate) fn judge_fetch(&self, id: &str, epoch: i32) -> Result<(), GroupError> {
        self.identify(id, None)?;
        let is_current = epoch == self.facts.workload(id).epoch;
        is_current.then_some(()).ok_or(GroupError::StaleMemberEpoch)
    }
}
