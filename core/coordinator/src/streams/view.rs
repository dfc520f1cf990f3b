//! What others ask of a streams group: its state, its members, and who may commit.

use std::sync::Arc;

use bytes::Bytes;

use super::{Progress, StreamsGroup};
use crate::error::GroupError;
use crate::record::{Tasks, TopicNames, Worker, Workload};
use crate::request::CommitOffsets;
use crate::topology::{Layout, Topology};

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
    pub(crate) fn describe(&self) -> DescribedStreamsGroup {
        let members = self.facts.members.iter().map(|(id, worker)| DescribedWorker {
            member: id.clone(),
            worker: worker.clone(),
            workload: self.facts.holding(id),
            target: self.facts.target(id),
            progress: self.own.progress.get(id).cloned().unwrap_or_default(),
        });
        DescribedStreamsGroup {
            state: self.state(),
            epoch: self.facts.group_epoch(),
            assignment_epoch: self.facts.assignment_epoch(),
            topology: self.facts.own.topology.clone().unwrap_or_default(),
            layout: self.own.layout.clone(),
            description: self.own.description.kept.clone(),
            members: members.collect(),
        }
    }

    /// What members read.
    pub(crate) fn subscribed_topics(&self) -> TopicNames {
        let read = self.own.layout.readers.keys().filter(|_| self.members() > 0);
        read.cloned().collect()
    }

    /// Whether somebody may commit these offsets.
    pub(crate) fn judge_commit(
        &self,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        self.judge_offsets(request, in_transaction, |held, offset| {
            let reader = self.own.layout.readers.get(&offset.topic)?;
            held.active_since(&(reader.clone(), offset.partition))
        })
    }
}
