//! What follows from the facts of a streams group, so that a heartbeat costs no walk over all members.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::facts::{Facts, Role, TaskId, Worker, Workload};
use crate::consumer::{MemberState, Tally, fnv};

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// `group.instance.id` to member id.
    pub(super) instances: BTreeMap<Arc<str>, Arc<str>>,
    /// Epochs of members that are stable.
    pub(super) settled: Tally<i32>,
    /// The sum of hashes of who answers queries for what.
    pub(super) endpoints_hash: i64,
    /// A task, and a member that may be processing it.
    active: Tally<(TaskId, Arc<str>)>,
    /// A task, and a process that has it in any role.
    present: Tally<(TaskId, Arc<str>)>,
}

impl Index {
    /// Counts all of a member in or out.
    pub(super) fn count(&mut self, facts: &Facts, id: &Arc<str>, change: isize) {
        let member = facts.members.get(id).cloned().unwrap_or_default();
        match &member.instance {
            Some(instance) if change > 0 => drop(self.instances.insert(instance.clone(), id.clone())),
            Some(instance) => drop(self.instances.remove(instance)),
            None => {}
        }
        let Some(held) = facts.workloads.get(id) else {
            return;
        };
        if held.state == MemberState::Stable {
            self.settled.add(&held.epoch, change);
        }
        let only_revoking = held
            .revoking
            .keys()
            .filter(|task| !held.assigned.contains_key(*task));
        for task in held.assigned.keys().chain(only_revoking) {
            self.present.add(&(task.clone(), member.process.clone()), change);
            if held.active_since(task).is_some() {
                self.active.add(&(task.clone(), id.clone()), change);
            }
        }
        let hash = endpoint_hash(&member, held).wrapping_mul(change as i64);
        self.endpoints_hash = self.endpoints_hash.wrapping_add(hash);
    }

    /// The member that may be processing a task.
    pub(super) fn owner(&self, task: &TaskId) -> Option<&Arc<str>> {
        let ((first, member), _) = self.active.0.range((task.clone(), Arc::default())..).next()?;
        (first == task).then_some(member)
    }

    /// How many members of a process have a task.
    pub(super) fn in_process(&self, task: &TaskId, process: &Arc<str>) -> usize {
        self.present.of(&(task.clone(), process.clone()))
    }
}

fn endpoint_hash(member: &Worker, held: &Workload) -> i64 {
    let Some(endpoint) = &member.endpoint else {
        return 0;
    };
    let tasks = held.tasks().filter(|(_, role)| **role != Role::Warmup);
    let tasks = tasks
        .flat_map(|((id, partition), role)| id.bytes().chain(partition.to_be_bytes()).chain([*role as u8]));
    fnv(endpoint
        .host
        .bytes()
        .chain(endpoint.port.to_be_bytes())
        .chain(tasks))
}
