//! What the log says of a streams group: one [`StreamsFact`] a record, and their sum.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use super::topology::{Pairs, Topology, pairs_bytes};
use crate::consumer::{ENTRY_BYTES, MemberState, TargetEpoch, put};

/// The id of a subtopology, and a partition of what that reads.
pub type TaskId = (Arc<str>, i32);
/// Tasks, each in the one role that a member has it in.
pub type Tasks = BTreeMap<TaskId, Role>;
/// The same with the epoch since which the member has had each. That matters of active ones only, and is 0 for the others.
pub type HeldTasks = BTreeMap<TaskId, (Role, i32)>;

/// About what a task takes in a map.
pub(super) const TASK_BYTES: usize = 2 * ENTRY_BYTES;

/// What a member does with a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// It processes records.
    Active,
    /// It keeps a copy of the state, should the active one fail.
    Standby,
    /// It builds a copy of the state, to take over when that is done.
    Warmup,
}

/// The partitions that tasks in order have in one role, subtopology by subtopology.
pub fn by_subtopology<'a>(
    tasks: impl IntoIterator<Item = (&'a TaskId, &'a Role)>,
    role: Role,
) -> Vec<(&'a Arc<str>, Vec<i32>)> {
    let mut all: Vec<(&Arc<str>, Vec<i32>)> = Vec::new();
    for ((id, partition), _) in tasks.into_iter().filter(|(_, it)| **it == role) {
        match all.last_mut() {
            Some((last, partitions)) if *last == id => partitions.push(*partition),
            _ => all.push((id, vec![*partition])),
        }
    }
    all
}

/// Where a process answers interactive queries.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Endpoint {
    /// Its host.
    pub host: Arc<str>,
    /// Its port.
    pub port: u16,
}

/// What a member has said of itself. A member is one thread of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Worker {
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// How long it may take to give tasks up.
    pub rebalance_timeout_ms: i32,
    /// Of the topology it runs.
    pub topology_epoch: i32,
    /// Members of one process share their state on disk.
    pub process: Arc<str>,
    /// Its `application.server`.
    pub endpoint: Option<Endpoint>,
    /// Its `client.tag.*`.
    pub tags: Pairs,
}

/// What a member has now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workload {
    /// The member's epoch.
    pub epoch: i32,
    /// The one it still goes by if an answer was lost.
    pub previous_epoch: i32,
    /// How far it is.
    pub state: MemberState,
    /// Its tasks.
    pub assigned: HeldTasks,
    /// Those it was told to give up. An active one may be assigned as a standby meanwhile.
    pub revoking: HeldTasks,
}

/// The epoch of the group, and what it stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsEpoch {
    /// It rises with whatever calls for another assignment.
    pub epoch: i32,
    /// Of ids and sizes of the topics.
    pub topics_hash: i64,
    /// The topology's epoch where all its topics are as they must be; else -1.
    pub ready_topology: i32,
    /// The settings that assigning goes by.
    pub settings: Pairs,
    /// The topologies whose descriptions a plugin of Apache Kafka stored and failed to store. Kept for it.
    pub described: (i32, i32),
}

/// Groups begin at 1: 0 is the epoch of those who join.
impl Default for StreamsEpoch {
    fn default() -> StreamsEpoch {
        StreamsEpoch {
            epoch: 1,
            topics_hash: 0,
            ready_topology: -1,
            settings: Pairs::new(),
            described: (-1, -1),
        }
    }
}

/// One record of a streams group; `None` removes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamsFact {
    /// The group's epoch.
    Epoch(Option<Arc<StreamsEpoch>>),
    /// That of its targets.
    TargetEpoch(Option<TargetEpoch>),
    /// What it runs.
    Topology(Option<Arc<Topology>>),
    /// A member, by its id.
    Member(Arc<str>, Option<Arc<Worker>>),
    /// What a member shall have.
    Target(Arc<str>, Option<Arc<Tasks>>),
    /// What a member has.
    Workload(Arc<str>, Option<Arc<Workload>>),
}

/// The sum of a group's records. Compaction may leave them in any order, so no part counts on another. Clones share
/// their content.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Facts {
    pub(super) epoch: Option<Arc<StreamsEpoch>>,
    pub(super) target_epoch: Option<TargetEpoch>,
    pub(super) topology: Option<Arc<Topology>>,
    pub(super) members: SharedMap<Arc<str>, Arc<Worker>>,
    pub(super) targets: SharedMap<Arc<str>, Arc<Tasks>>,
    pub(super) workloads: SharedMap<Arc<str>, Arc<Workload>>,
    /// About what all that takes in memory.
    pub(super) bytes: usize,
}

impl Facts {
    pub(crate) fn apply(&mut self, fact: StreamsFact) {
        let bytes = &mut self.bytes;
        match fact {
            StreamsFact::Epoch(epoch) => self.epoch = epoch,
            StreamsFact::TargetEpoch(epoch) => self.target_epoch = epoch,
            StreamsFact::Topology(topology) => {
                *bytes += topology.as_deref().map_or(0, topology_bytes);
                *bytes -= self.topology.as_deref().map_or(0, topology_bytes);
                self.topology = topology;
            }
            StreamsFact::Member(id, it) => put(&mut self.members, bytes, id, it, Worker::bytes),
            StreamsFact::Target(id, it) => put(&mut self.targets, bytes, id, it, |it| it.len() * TASK_BYTES),
            StreamsFact::Workload(id, it) => put(&mut self.workloads, bytes, id, it, Workload::bytes),
        }
    }

    /// Whether no record is left.
    pub(crate) fn is_vacant(&self) -> bool {
        self.epoch.is_none() && self.target_epoch.is_none() && self.bytes == 0
    }

    pub(super) fn group_epoch(&self) -> i32 {
        self.epoch.as_ref().map_or(1, |it| it.epoch)
    }

    pub(super) fn assignment_epoch(&self) -> i32 {
        self.target_epoch.map_or(1, |it| it.epoch)
    }

    pub(super) fn workload(&self, member: &str) -> Arc<Workload> {
        self.workloads.get(member).cloned().unwrap_or_default()
    }

    pub(super) fn target(&self, member: &str) -> Arc<Tasks> {
        self.targets.get(member).cloned().unwrap_or_default()
    }

    /// What removes the group, in the order that Apache Kafka's loader insists on.
    pub(super) fn tombstones(&self) -> Vec<StreamsFact> {
        let workloads = self.workloads.iter();
        let mut all: Vec<_> = workloads
            .map(|(id, _)| StreamsFact::Workload(id.clone(), None))
            .collect();
        all.extend(
            self.targets
                .iter()
                .map(|(id, _)| StreamsFact::Target(id.clone(), None)),
        );
        all.push(StreamsFact::TargetEpoch(None));
        all.extend(
            self.members
                .iter()
                .map(|(id, _)| StreamsFact::Member(id.clone(), None)),
        );
        all.extend([StreamsFact::Topology(None), StreamsFact::Epoch(None)]);
        all
    }
}

/// With the layout that its group keeps of it.
pub(super) fn topology_bytes(topology: &Topology) -> usize {
    3 * topology.bytes()
}

impl Worker {
    /// About what it takes in memory.
    pub fn bytes(&self) -> usize {
        let texts = [&self.client_id, &self.process]
            .into_iter()
            .chain(&self.instance)
            .chain(&self.rack)
            .chain(self.endpoint.as_ref().map(|it| &it.host));
        texts.map(|text| text.len()).sum::<usize>() + pairs_bytes(&self.tags)
    }
}

impl Workload {
    /// The tasks it is to run.
    pub fn tasks(&self) -> impl Iterator<Item = (&TaskId, &Role)> {
        roles(&self.assigned)
    }

    /// With what the group's index has of it.
    fn bytes(&self) -> usize {
        (self.assigned.len() + self.revoking.len()) * 3 * TASK_BYTES
    }

    /// Whether a task is the member's in any way.
    pub(super) fn has(&self, task: &TaskId) -> bool {
        self.assigned.contains_key(task) || self.revoking.contains_key(task)
    }

    /// Since when the member has had a task as the active one, which it may be about to give up.
    pub(super) fn active_since(&self, task: &TaskId) -> Option<i32> {
        let mut held = self.assigned.get(task).into_iter().chain(self.revoking.get(task));
        held.find(|(role, _)| *role == Role::Active)
            .map(|(_, since)| *since)
    }
}

pub(super) fn roles(held: &HeldTasks) -> impl Iterator<Item = (&TaskId, &Role)> {
    held.iter().map(|(task, (role, _))| (task, role))
}
