//! How far members are in the changelogs of their tasks, and from that, whether a task may move at once. It is kept in memory
//! only: members say it again to a new coordinator.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::SharedMap;

use super::StreamsGroup;
use crate::catalog::StreamsSettings;
use crate::config::GroupConfig;
use crate::record::{Role, TASK_BYTES, TaskId};
use crate::request::CommitOffsets;
use crate::step::Context;
use crate::time::Now;

/// For each task the sum of offsets over its changelogs.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// For each task the highest offset that was committed for it. Members do not say how much state their active tasks have.
pub(super) type Read = SharedMap<TaskId, i64>;

/// What a member has said last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// What it has.
    pub offsets: Arc<TaskOffsets>,
    /// What there is, of tasks that it is restoring.
    pub ends: Arc<TaskOffsets>,
}

impl Progress {
    /// About what it takes in memory.
    pub fn bytes(&self) -> usize {
        let tasks = self.offsets.keys().chain(self.ends.keys());
        tasks.map(|(id, _)| TASK_BYTES + id.len()).sum()
    }

    /// How many records this member lacks of a task, if it knows. Clients say the largest number where they do not.
    fn lag(&self, task: &TaskId) -> Option<i64> {
        let end = self.ends.get(task).filter(|end| **end != i64::MAX)?;
        Some(end.saturating_sub(self.offsets.get(task).map_or(0, |offset| (*offset).max(0))))
    }

    /// Whether it lacks too much to take a task over. Until it knows, the task is taken to have a record of state for each
    /// that it has read.
    pub(super) fn is_cold(&self, task: &TaskId, read: &Read, acceptable_lag: i64) -> bool {
        self.lag(task).or(read.get(task).copied()) > Some(acceptable_lag)
    }
}

impl StreamsGroup {
    /// What does not fit is not kept: then tasks move without being warmed up.
    pub(super) fn note_progress<T>(
        &mut self,
        context: &Context<'_, T>,
        id: &Arc<str>,
        (offsets, ends): (Option<&Arc<TaskOffsets>>, Option<&Arc<TaskOffsets>>),
    ) {
        if offsets.is_none() && ends.is_none() {
            return;
        }
        let free = self.free_bytes(context);
        let before = self.forget_progress(id).unwrap_or_default();
        let progress = Progress {
            offsets: offsets.unwrap_or(&before.offsets).clone(),
            ends: ends.unwrap_or(&before.ends).clone(),
        };
        let bytes = progress.bytes();
        if bytes <= GroupConfig::MAX_MEMBER_BYTES.min(free + before.bytes()) {
            self.own.progress_bytes += bytes;
            self.own.progress.insert(id.clone(), progress);
        }
    }

    pub(super) fn forget_progress(&mut self, id: &str) -> Option<Progress> {
        let (_, progress) = self.own.progress.remove(id)?;
        self.own.progress_bytes -= progress.bytes();
        Some(progress)
    }

    /// A commit was let through.
    pub(crate) fn note_commit(&mut self, request: &CommitOffsets) {
        for offset in &request.offsets {
            let Some(id) = self.own.layout.readers.get(&offset.topic) else {
                continue;
            };
            let task = (id.clone(), offset.partition);
            if let Some(read) = self.own.read.get_mut(&task) {
                *read = offset.offset.max(*read);
            } else if self.own.index.owner(&task).is_some() {
                self.own.read.insert(task, offset.offset);
            }
        }
    }

    /// Whether a member is to take over a task that it was warming up. One that never finds out how much it lacks gets the
    /// task cold, when it has twice had its time to say so.
    pub(super) fn takes_over(&mut self, id: &str, now: Now, settings: &StreamsSettings) -> bool {
        let (target, progress) = (self.facts.target(id), self.own.progress.get(id));
        let patience_ms = 2 * i64::from(settings.task_offset_interval_ms);
        let is_overdue = now.steady_ms - self.schedule.assigned_at > patience_ms;
        let mut warming = target.iter().filter(|(_, role)| **role == Role::Warmup);
        warming.any(|(task, _)| {
            if is_overdue {
                self.own.read.remove(task);
            }
            settings.warmups == 0
                || progress.is_none_or(|it| !it.is_cold(task, &self.own.read, settings.acceptable_lag))
        })
    }
}
