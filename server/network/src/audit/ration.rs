//! How much of the audit log somebody gets for what takes no right. Its files are bounded: who could write to them as fast as
//! the disk goes would push out of them what it did before.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::{AtomicI64, Ordering};

use broker_config::ANONYMOUS;

use crate::request::ConnectionInfo;

/// Some fifteen lines a second: three days for the files that are kept by default.
const BYTES_PER_MS: usize = 4;
/// So far ahead a ration may be used up: a megabyte at once.
const AHEAD_MS: i64 = 250_000;
/// Senders share so many, however many they are.
const RATIONS: usize = 32;

/// Those of all senders.
#[derive(Debug, Default)]
pub(super) struct Rations([Ration; RATIONS]);

/// Until when it is used up, by the steady clock.
#[derive(Debug, Default)]
pub(super) struct Ration(AtomicI64);

impl Rations {
    /// That of a principal, or of the address of who has none.
    pub(super) fn of(&self, connection: &ConnectionInfo) -> Option<&Ration> {
        let mut hasher = DefaultHasher::new();
        match &*connection.principal {
            ANONYMOUS => connection.peer.ip().hash(&mut hasher),
            principal => principal.hash(&mut hasher),
        }
        let [place, ..] = hasher.finish().to_le_bytes();
        self.0.get(usize::from(place) % RATIONS)
    }
}

impl Ration {
    pub(super) fn has_room(&self, now_ms: i64) -> bool {
        self.0.load(Ordering::Relaxed) < now_ms.saturating_add(AHEAD_MS)
    }

    pub(super) fn take(&self, bytes: usize, now_ms: i64) {
        let ms = i64::try_from(bytes.div_ceil(BYTES_PER_MS)).unwrap_or(AHEAD_MS);
        self.0.fetch_max(now_ms, Ordering::Relaxed);
        self.0.fetch_add(ms, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ration_has_a_megabyte_at_once_and_then_what_time_brings() {
        let ration = Ration::default();
        let lines_at = |now_ms: i64| {
            let mut lines = 0;
            while ration.has_room(now_ms) {
                ration.take(1_000, now_ms);
                lines += 1;
            }
            lines
        };
        assert_eq!([5, 5, 1_005, 86_400_000].map(lines_at), [1_000, 0, 4, 1_000]);
    }
}
