//! What the log says of a streams group: one [`StreamsFact`] a record, and their sum.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::topology::{Pairs, Topology, pairs_bytes};
use crate::recorded::{ENTRY_BYTES, Fact, Holding, Member};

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
pub type Workload = Holding<HeldTasks>;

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

/// One record of a streams group. Its own says what it runs.
pub type StreamsFact = Fact<Arc<StreamsEpoch>, Worker, Tasks, HeldTasks, Option<Arc<Topology>>>;

/// The kind of streams groups, and what only they record.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Streams {
    pub(super) topology: Option<Arc<Topology>>,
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

impl Member for Worker {
    fn instance(&self) -> Option<&Arc<str>> {
        self.instance.as_ref()
    }

    fn client(&self) -> (&Arc<str>, &Arc<str>) {
        (&self.client_id, &self.client_host)
    }

    fn rebalance_timeout_ms(&self) -> i32 {
        self.rebalance_timeout_ms
    }
}

impl Workload {
    /// The tasks it is to run.
    pub fn tasks(&self) -> impl Iterator<Item = (&TaskId, &Role)> {
        roles(&self.assigned)
    }

    /// With what the group's index has of it.
    pub(super) fn bytes(&self) -> usize {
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
