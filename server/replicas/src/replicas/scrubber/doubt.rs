//! Damage that only a consumer sees: records that this process has written or verified leave as ranges of files, unread, and a consumer whose batch is bad asks for it
//! again and again. What is asked for like that is read here once; a segment is suspected only if it is bad indeed, for
//! many consumers of the same records look the same.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU32};

use broker_runtime::clock::steady_ms;
use model::Offset;
use wire::records::{BatchError, entries};

use super::HostedPartition;

/// So often are the same records given out within [`WINDOW_MS`] before they are looked at.
const TIMES: u32 = 3;
const WINDOW_MS: i64 = 5_000;
/// What is looked at, beyond the first batch.
const LOOK_BYTES: usize = 256 << 10;

/// The lowest offset from which records were given out lately: consumers that get on leave behind one that does not.
/// Threads that race here miscount, which costs a look too many or a window's delay.
#[derive(Debug, Default)]
pub(in crate::replicas) struct Rereads {
    lowest: AtomicI64,
    times: AtomicU32,
    until_ms: AtomicI64,
}

impl Rereads {
    /// Counts one; whether these records are to be looked at now.
    fn count(&self, offset: Offset, now_ms: i64) -> bool {
        let lowest = self.lowest.load(Relaxed);
        if offset.0 < lowest || now_ms >= self.until_ms.load(Relaxed) {
            self.lowest.store(offset.0, Relaxed);
            self.times.store(1, Relaxed);
            self.until_ms.store(now_ms + WINDOW_MS, Relaxed);
            return false;
        }
        offset.0 == lowest && self.times.fetch_add(1, Relaxed) == TIMES - 1
    }
}

impl HostedPartition {
    /// A consumer was given records from this offset on.
    pub(in crate::replicas) fn note_given(&self, offset: Offset) {
        if self.rereads.count(offset, steady_ms()) {
            let name = self.topic_partition().clone();
            self.dir().scrubber.tell(|told| {
                told.doubts.insert(name, offset);
            });
        }
    }

    /// Reads what a consumer gets from an offset on, and has its segment checked if that is bad.
    pub(super) fn look_into_doubt(&self, offset: Offset) {
        // A read that fails has told of it by itself.
        let Ok(Ok(bytes)) = self
            .read_log(offset, LOOK_BYTES)
            .map(|read| read.records.to_bytes())
        else {
            return;
        };
        let is_bad = entries(&bytes).any(|entry| match entry {
            Ok(entry) => entry.verify_crc().is_err(),
            Err(error) => !matches!(error, BatchError::Truncated { .. }),
        });
        if is_bad {
            self.suspect_offset(offset);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_stands_still_among_those_who_get_on_is_looked_at_once_a_window() {
        let rereads = Rereads::default();
        let mut looked_at = Vec::new();
        for tick in 0..2 * WINDOW_MS / 100 {
            for offset in [1_000 + tick, 7, 2_000 + tick].map(Offset) {
                looked_at.extend(rereads.count(offset, tick * 100).then_some(offset));
            }
        }
        assert_eq!(looked_at, [Offset(7), Offset(7)]);
    }
}
