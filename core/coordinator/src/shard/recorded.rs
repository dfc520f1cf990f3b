//! What the shard does alike for all kinds of groups that are whole in the log and decide on their newest state
//! (`docs/design/coordinators.md`).
//! Each kind has a room of its own; a name is in one of them at most.

use std::sync::Arc;

use super::GroupShard;
use super::room::{Occupant, Room};
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::group_type::GroupType;
use crate::record::Record;
use crate::recorded::{Kind, RecordedGroup};
use crate::request::Answer;
use crate::step::{Completion, Context, Decision, Step};
use crate::time::Now;

/// A group that is not classic, whatever its kind.
pub(super) trait Recorded: Occupant {
    fn group_type(&self) -> GroupType;
    fn members(&self) -> usize;
    /// The name of its state.
    fn state(&self) -> &'static str;
    /// The records that remove it.
    fn tombstones(&self) -> Vec<Record>;
}

impl<K: Kind> Recorded for RecordedGroup<K> {
    fn group_type(&self) -> GroupType {
        K::TYPE
    }

    fn members(&self) -> usize {
        RecordedGroup::members(self)
    }

    fn state(&self) -> &'static str {
        RecordedGroup::state(self)
    }

    fn tombstones(&self) -> Vec<Record> {
        RecordedGroup::tombstones(self)
    }
}

impl<K: Kind> Room<RecordedGroup<K>> {
    fn recorded(&self, id: &str) -> Option<&dyn Recorded> {
        Some(self.get(id)?)
    }

    fn all_recorded(&self) -> impl Iterator<Item = &dyn Recorded> {
        self.iter().map(|(_, group)| group as &dyn Recorded)
    }
}

impl<T> GroupShard<T> {
    /// The group of a name, unless it is classic.
    pub(super) fn recorded(&self, id: &str) -> Option<&dyn Recorded> {
        self.consumers
            .recorded(id)
            .or_else(|| self.shares.recorded(id))
            .or_else(|| self.streams.recorded(id))
    }

    /// All groups that are not classic.
    pub(super) fn all_recorded(&self) -> impl Iterator<Item = &dyn Recorded> {
        self.consumers
            .all_recorded()
            .chain(self.shares.all_recorded())
            .chain(self.streams.all_recorded())
    }

    /// Why there is no group of some kind under a name: `of_another_kind`, or there is none at all.
    pub(super) fn missing(&self, id: &str, of_another_kind: GroupError) -> GroupError {
        match self.is_known(id) {
            true => of_another_kind,
            false => GroupError::GroupNotFound,
        }
    }

    /// Decides on a request to a group, and answers once all is committed that the group has decided by then.
    pub(super) fn ask_recorded(
        &mut self,
        now: Now,
        id: &str,
        token: T,
        decide: impl FnOnce(&mut Self, &mut Decision<T>) -> Answer,
    ) -> Step<T> {
        let mut decision = Decision::new();
        let answer = decide(self, &mut decision);
        self.tell(id, token, answer, &mut decision);
        self.depart(now, decision)
    }

    /// The last tombstone of a group is decided.
    pub(super) fn unseat(&mut self, id: &str) {
        self.consumers.remove(id);
        self.shares.remove(id);
        self.streams.remove(id);
    }

    /// Lets a group act, and has written what it recorded. `None` where the room has no such group.
    pub(super) fn with_recorded<K: Kind, R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        room: impl FnOnce(&mut Self) -> (&mut Room<RecordedGroup<K>>, &GroupConfig),
        act: impl FnOnce(&mut RecordedGroup<K>, &mut Context<'_, T>) -> R,
    ) -> Option<R> {
        let free_bytes = self.free_bytes();
        let (room, config) = room(self);
        let group = room.get_mut(id)?;
        let context = &mut decision.context(now, config, free_bytes);
        let result = act(group, context);
        group.report_rebalance(context);
        let records = std::mem::take(&mut group.unwritten);
        if !records.is_empty() {
            context.write(id, records, Completion::Told(Vec::new()));
        }
        room.arm(id);
        Some(result)
    }
}
