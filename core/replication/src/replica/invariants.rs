//! What must hold whatever happens, looked at while the house is in use: a replica that breaks it serves nobody any more, for
//! what it would say next could cost records. The process goes on.

use model::{LeaderEpoch, Offset};

use super::super::waits::Woken;
use super::{Replica, Role};

/// Something that cannot be, and is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Breach {
    /// Rule 33.
    #[error(
        "offsets out of order: log start offset {start}, last stable offset {stable}, high watermark \
         {high_watermark}, synced offset {durable}, log end offset {end}"
    )]
    Order {
        /// The first offset.
        start: Offset,
        /// The last stable offset.
        stable: Offset,
        /// The watermark.
        high_watermark: Offset,
        /// What is durable.
        durable: Offset,
        /// The offset after the last.
        end: Offset,
    },
    /// Two processes would write in one epoch.
    #[error("elected leader in epoch {epoch}, but the log already contained epoch {found} at broker startup")]
    EpochAgain {
        /// The epoch of the leadership.
        epoch: LeaderEpoch,
        /// The newest epoch the start found.
        found: LeaderEpoch,
    },
    /// The watermark would move past what a replica in sync has told.
    #[error(
        "the high watermark would advance to {to}, but an in-sync replica has only reached offset {told}"
    )]
    NotOnAll {
        /// Where it would move.
        to: Offset,
        /// The least that a replica in sync has told.
        told: Offset,
    },
    /// A log goes on with a newer epoch, never with an older one.
    #[error("the leader sent records of epoch {found} after records of epoch {newest}")]
    OlderEpoch {
        /// The epoch of the batch.
        found: LeaderEpoch,
        /// The one before it.
        newest: LeaderEpoch,
    },
    /// Something is left behind a cut.
    #[error("the log was truncated to offset {cut}, but {what} is still at {found}")]
    NotCut {
        /// Where.
        cut: Offset,
        /// What was not cut.
        what: &'static str,
        /// What it says.
        found: Offset,
    },
}

impl<P, F: Clone> Replica<P, F> {
    /// What put this replica out of use, once: to be told loudly.
    pub fn take_breach(&mut self) -> Option<Breach> {
        self.breach.take()
    }

    /// Puts the replica out of use.
    pub(super) fn breached(&mut self, breach: Breach, woken: &mut Vec<Woken<P, F>>) {
        self.breach = Some(breach);
        self.go_offline(woken);
    }

    /// Rule 33, after whatever moved a mark. Takes the last stable offset, which most know already.
    pub(super) fn check_marks(&mut self, stable: Offset, woken: &mut Vec<Woken<P, F>>) {
        let (start, end) = (self.log.log_start_offset(), self.log.log_end_offset());
        let (high_watermark, durable) = (self.high_watermark, self.log.synced_offset());
        let is_ordered =
            start <= stable && stable <= high_watermark && high_watermark <= end && durable <= end;
        if !is_ordered {
            let breach = Breach::Order {
                start,
                stable,
                high_watermark,
                durable,
                end,
            };
            self.breached(breach, woken);
        }
    }

    /// Everything that names the end of the log names the new one.
    pub(super) fn check_cut(&mut self, cut: Offset, woken: &mut Vec<Woken<P, F>>) {
        let end = self.log.log_end_offset();
        let named = [
            ("the log end offset", end),
            ("the synced offset", self.log.synced_offset()),
            ("the flushed offset", self.log.flushed_offset()),
            ("the high watermark", self.high_watermark),
        ];
        let left = named.into_iter().find(|(_, found)| *found > cut);
        let left = left.or_else(|| self.has_empty_epoch().then_some(("the latest leader epoch", end)));
        if let Some((what, found)) = left.filter(|_| !matches!(self.role, Role::Offline)) {
            self.breached(Breach::NotCut { cut, what, found }, woken);
        }
    }
}
