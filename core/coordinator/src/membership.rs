//! The responses to ConsumerGroupHeartbeat, ShareGroupHeartbeat and StreamsGroupHeartbeat.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::record::{ByMember, Endpoint, Partitions, Role, Tasks, Worker, Workload};
use crate::topology::{Layout, Status, Topology};

/// The response to a consumer or share group heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The member epoch.
    pub epoch: i32,
    /// The heartbeat interval; 0 for a member that left.
    pub heartbeat_interval_ms: i32,
    /// The member's assignment; `None` if unchanged.
    pub assignment: Option<Partitions>,
}

/// The response to a streams group heartbeat. For a member that left, only the epoch is meaningful.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsMembership {
    /// The member epoch.
    pub epoch: i32,
    /// The heartbeat interval.
    pub heartbeat_interval_ms: i32,
    /// How often to report task offsets.
    pub task_offset_interval_ms: i32,
    /// The member reports at once when a warm-up task's lag falls to this many records.
    pub acceptable_lag: i64,
    /// The member's tasks; `None` if unchanged.
    pub tasks: Option<Tasks>,
    /// Problems to report to the member.
    pub statuses: Vec<Status>,
    /// Changes with the endpoints.
    pub endpoints_epoch: i32,
    /// The endpoints for interactive queries; `None` if unchanged.
    pub endpoints: Option<Endpoints>,
    /// Includes the internal topics that the host must create.
    pub layout: Arc<Layout>,
    /// Whether the member must send its topology description.
    pub is_to_describe: bool,
}

/// A snapshot of the members that serve interactive queries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints {
    pub(crate) members: ByMember<Worker>,
    pub(crate) workloads: ByMember<Workload>,
    pub(crate) topology: Arc<Topology>,
    pub(crate) layout: Arc<Layout>,
}

impl Endpoints {
    /// The input partitions of each endpoint's tasks in one role, by topic. Its size grows with the application.
    pub fn partitions(&self, role: Role) -> BTreeMap<&Endpoint, BTreeMap<&Arc<str>, Vec<i32>>> {
        let mut all: BTreeMap<_, BTreeMap<_, Vec<i32>>> = BTreeMap::new();
        for (id, member) in self.members.iter() {
            let Some(endpoint) = &member.endpoint else {
                continue;
            };
            let topics = all.entry(endpoint).or_default();
            let tasks = self.workloads.get(id).into_iter().flat_map(|held| held.tasks());
            for ((id, partition), _) in tasks.filter(|(_, it)| **it == role) {
                let inputs = self
                    .topology
                    .subtopologies
                    .get(id)
                    .into_iter()
                    .flat_map(|it| it.inputs());
                for topic in inputs.filter(|topic| Some(*partition) < self.layout.partitions(topic)) {
                    topics.entry(topic).or_default().push(*partition);
                }
            }
        }
        all
    }
}
