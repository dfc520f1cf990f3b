//! The watermark, and what becomes readable when it moves: a leader's by what the replicas in sync have, a follower's by the
//! leader's word.

use std::collections::VecDeque;

use model::Offset;
use storage::{Tail, Unsynced};

use super::super::waits::{ProduceOutcome, Woken};
use super::fetch::Isolation;
use super::invariants::Breach;
use super::{Durability, Replica, Role};

/// How many bytes were appended up to which offset, for the appends that the watermark has not passed yet.
#[derive(Debug, Default)]
pub(super) struct AppendedBytes {
    above: VecDeque<(Offset, u64)>,
    appended: u64,
    committed: u64,
}

impl AppendedBytes {
    pub(super) fn append(&mut self, end: Offset, bytes: usize) {
        self.appended = self
            .appended
            .saturating_add(u64::try_from(bytes).unwrap_or(u64::MAX));
        self.above.push_back((end, self.appended));
    }

    /// The bytes that the watermark passes on its way to `high_watermark`.
    fn commit(&mut self, high_watermark: Offset) -> u64 {
        let before = self.committed;
        while let Some((_, total)) = self.above.pop_front_if(|(end, _)| *end <= high_watermark) {
            self.committed = total;
        }
        self.committed - before
    }
}

impl<P, F: Clone> Replica<P, F> {
    /// What was handed out by [`storage::Log::dirty`] is durable now.
    pub fn synced(&mut self, unsynced: &Unsynced, woken: &mut Vec<Woken<P, F>>) {
        self.log.mark_synced(unsynced);
        self.recover();
        self.advance(woken);
    }

    /// The log goes on in a copy, in which all of it is durable; see [`storage::Log::move_to`].
    pub fn move_to(&mut self, copy: storage::WholeCopy, woken: &mut Vec<Woken<P, F>>) {
        self.log.move_to(copy);
        self.recover();
        self.advance(woken);
    }

    /// A tail that was handed out by [`storage::Log::dirty`] is durable in a journal now.
    pub fn journaled(&mut self, tail: &Tail, woken: &mut Vec<Woken<P, F>>) {
        self.log.mark_journaled(tail);
        self.recover();
        self.advance(woken);
    }

    /// See [`storage::Log::forbid_deferral`].
    pub fn forbid_deferral(&mut self) -> std::io::Result<()> {
        self.log.forbid_deferral()
    }

    /// Another `durability` from now on. The watermark never moves back. A change to the page cache takes the replica offline
    /// if deferred appends cannot be written: call [`Replica::forbid_deferral`] first to get the error instead.
    pub fn set_durability(&mut self, durability: Durability, woken: &mut Vec<Woken<P, F>>) {
        // Deferred records must not count before they are written.
        if durability == Durability::PageCache && self.log.forbid_deferral().is_err() {
            return self.go_offline(woken);
        }
        self.durability = durability;
        self.advance(woken);
    }

    /// Rules 33 to 36 and 44: the watermark is raised to what every replica in sync has stored, and only while enough are in
    /// sync.
    pub(super) fn advance(&mut self, woken: &mut Vec<Woken<P, F>>) {
        let Role::Leader(leading) = &self.role else { return };
        let Some(committed) = leading.committed_end(self.counted_end()) else {
            return;
        };
        if committed <= self.high_watermark {
            return;
        }
        if let Some(told) = leading.least_told().filter(|told| *told < committed) {
            return self.breached(Breach::NotOnAll { to: committed, told }, woken);
        }
        self.raise_watermark(committed, woken);
    }

    /// Moves the watermark up, and tells whoever waits for that.
    pub(super) fn raise_watermark(&mut self, to: Offset, woken: &mut Vec<Woken<P, F>>) {
        if to <= self.high_watermark {
            return;
        }
        let stable_before = self.last_stable_offset();
        self.high_watermark = to;
        self.log.high_watermark_moved(to);
        let stable = self.last_stable_offset();
        let stable_moved = stable > stable_before;
        self.release_produces(woken);
        // What recovery found was not counted when it was appended: something became readable all the same.
        let bytes = self.bytes.commit(to).max(1);
        self.watches.notify(
            |isolation| match isolation {
                // Followers hear of it with the next answer, which this alone is no reason for (KAFKA-9952).
                Isolation::LogEnd => Some(0),
                Isolation::ReadUncommitted => Some(bytes),
                Isolation::ReadCommitted => Some(if stable_moved { bytes } else { 0 }),
            },
            woken,
        );
        self.check_marks(stable, woken);
    }

    /// Enough are in sync: the watermark has moved in this very step (rule 55).
    fn release_produces(&mut self, woken: &mut Vec<Woken<P, F>>) {
        while let Some(token) = self.produces.reached(self.high_watermark) {
            woken.push(Woken::Produce {
                token,
                outcome: ProduceOutcome::Replicated,
            });
        }
    }
}
