//! What follows from the facts of a streams group, so that a heartbeat costs no walk over all members.

use std::sync::Arc;

use super::facts::Streams;
use crate::catalog::fnv;
use crate::record::{Role, TaskId, Worker, Workload};
use crate::recorded::Facts;
use crate::tally::Tally;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The sum of hashes of who answers queries for what.
    pub(super) endpoints_hash: i64,
    /// A task, and a member that may be processing it.
    active: Tally<(TaskId, Arc<str>)>,
    /// A task, and a process that has it in any role.
    present: Tally<(TaskId, Arc<str>)>,
}

impl Index {
    /// Counts what a member has in or out.
    pub(super) fn count(&mut self, facts: &Facts<Streams>, id: &Arc<str>, change: isize) {
        let Some(held) = facts.holdings.get(id) else {
            return;
        };
        let member = facts.members.get(id).cloned().unwrap_or_default();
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
