//! The size of fetches of the metadata log and its snapshots (KIP-1219).
//!
//! A response that takes longer than `controller.quorum.request.timeout.ms` is dropped and asked for again. On a slow link a
//! node makes progress only if it asks for less.

use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use quorum::raft::{Body, Response};
use wire::records::batches;

/// Timeouts never shrink a fetch below this.
const BYTES_MIN: i32 = 16 << 10;

/// The `max_bytes` of the next request: the configured value, or less after timeouts.
#[derive(Debug)]
pub(super) struct FetchSize {
    configured: i32,
    current: AtomicI32,
}

impl FetchSize {
    pub(super) fn new(configured: i32) -> FetchSize {
        FetchSize {
            configured,
            current: AtomicI32::new(configured),
        }
    }

    pub(super) fn max_bytes(&self) -> i32 {
        self.current.load(Ordering::Relaxed)
    }

    /// Adapts to how long a request took until its response or its failure.
    pub(super) fn observe(&self, elapsed: Duration, timeout: Duration) {
        let current = self.max_bytes();
        let next = if elapsed >= timeout * 3 / 4 {
            (current / 2).max(BYTES_MIN)
        } else if elapsed < timeout / 4 {
            current.saturating_mul(2)
        } else {
            current
        };
        self.current.store(next.min(self.configured), Ordering::Relaxed);
    }
}

/// A response cut to the `max_bytes` of its request. The first batch, or one byte of a snapshot, is always kept.
pub fn trimmed(mut response: Response, max_bytes: i32) -> Response {
    let max_bytes = usize::try_from(max_bytes).unwrap_or(0).max(1);
    match &mut response.body {
        Body::Records { records, .. } if records.len() > max_bytes => {
            let mut kept = 0;
            for batch in batches(records).map_while(Result::ok) {
                let end = kept + batch.bytes().len();
                if kept > 0 && end > max_bytes {
                    break;
                }
                kept = end;
            }
            records.truncate(kept);
        }
        Body::SnapshotPart { bytes, .. } => bytes.truncate(max_bytes),
        _ => {}
    }
    response
}

#[cfg(test)]
mod tests {
    use model::LeaderEpoch;
    use quorum::raft::Standing;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(2);

    /// How much of 20 fetches arrives over a link of this rate.
    fn fetched(size: &FetchSize, bytes_per_second: f64) -> i32 {
        let fetch = |_| {
            let bytes = size.max_bytes();
            let needed = Duration::from_secs_f64(f64::from(bytes) / bytes_per_second);
            size.observe(needed.min(TIMEOUT), TIMEOUT);
            if needed < TIMEOUT { bytes } else { 0 }
        };
        (0..20).map(fetch).sum()
    }

    #[test]
    fn a_node_makes_progress_on_a_slow_link_and_returns_to_the_configured_size() {
        let size = FetchSize::new(1 << 20);
        assert_eq!(fetched(&size, 50_000.0), 16 * (64 << 10));
        fetched(&size, 1e9);
        assert_eq!(size.max_bytes(), 1 << 20);
    }

    #[test]
    fn a_snapshot_part_is_cut_to_the_limit_of_the_request() {
        let part = |bytes: &'static [u8]| Response {
            standing: Standing {
                refusal: None,
                epoch: LeaderEpoch(1),
                leader: None,
            },
            body: Body::SnapshotPart {
                size: 4,
                position: 0,
                bytes: bytes.into(),
            },
        };
        assert_eq!(trimmed(part(b"abcd"), 3), part(b"abc"));
        assert_eq!(trimmed(part(b"abcd"), -1), part(b"a"));
    }
}
