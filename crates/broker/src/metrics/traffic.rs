//! What came into a partition and went out, counted where it happens.

use std::sync::atomic::{AtomicU64, Ordering};

use storage::Appended;

/// Counters of one partition. They begin anew when its replica does.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    records_in: AtomicU64,
    bytes_in: AtomicU64,
    replicated_bytes_in: AtomicU64,
    bytes_out: AtomicU64,
    replicated_bytes_out: AtomicU64,
    produces: AtomicU64,
    failed_produces: AtomicU64,
    fetches: AtomicU64,
    failed_fetches: AtomicU64,
}

/// The same at one moment, or of many partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TrafficThen {
    pub(super) records_in: u64,
    pub(super) bytes_in: u64,
    pub(super) replicated_bytes_in: u64,
    pub(super) bytes_out: u64,
    pub(super) replicated_bytes_out: u64,
    pub(super) produces: u64,
    pub(super) failed_produces: u64,
    pub(super) fetches: u64,
    pub(super) failed_fetches: u64,
}

impl Traffic {
    /// Somebody produced.
    pub(crate) fn produced(&self, appended: Option<&Appended>) {
        add(&self.produces, 1);
        match appended {
            None => add(&self.failed_produces, 1),
            Some(appended) if appended.duplicate => {}
            Some(appended) => {
                let records = appended.last_offset.0 - appended.first_offset.0 + 1;
                add(&self.records_in, u64::try_from(records).unwrap_or(0));
                add(&self.bytes_in, appended.bytes as u64);
            }
        }
    }

    /// All that was produced.
    pub(crate) fn bytes_in(&self) -> u64 {
        self.bytes_in.load(Ordering::Relaxed)
    }

    /// The leader sent this.
    pub(crate) fn replicated(&self, appended: &Appended) {
        add(&self.replicated_bytes_in, appended.bytes as u64);
    }

    /// A consumer fetched so many bytes, or in vain.
    pub(crate) fn fetched(&self, bytes: Option<usize>) {
        add(&self.fetches, 1);
        match bytes {
            None => add(&self.failed_fetches, 1),
            Some(0) => {}
            Some(bytes) => add(&self.bytes_out, bytes as u64),
        }
    }

    /// A follower fetched so many bytes.
    pub(crate) fn fetched_by_follower(&self, bytes: usize) {
        if bytes > 0 {
            add(&self.replicated_bytes_out, bytes as u64);
        }
    }

    pub(crate) fn now(&self) -> TrafficThen {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        TrafficThen {
            records_in: read(&self.records_in),
            bytes_in: read(&self.bytes_in),
            replicated_bytes_in: read(&self.replicated_bytes_in),
            bytes_out: read(&self.bytes_out),
            replicated_bytes_out: read(&self.replicated_bytes_out),
            produces: read(&self.produces),
            failed_produces: read(&self.failed_produces),
            fetches: read(&self.fetches),
            failed_fetches: read(&self.failed_fetches),
        }
    }
}

impl TrafficThen {
    pub(super) fn and(self, other: TrafficThen) -> TrafficThen {
        TrafficThen {
            records_in: self.records_in + other.records_in,
            bytes_in: self.bytes_in + other.bytes_in,
            replicated_bytes_in: self.replicated_bytes_in + other.replicated_bytes_in,
            bytes_out: self.bytes_out + other.bytes_out,
            replicated_bytes_out: self.replicated_bytes_out + other.replicated_bytes_out,
            produces: self.produces + other.produces,
            failed_produces: self.failed_produces + other.failed_produces,
            fetches: self.fetches + other.fetches,
            failed_fetches: self.failed_fetches + other.failed_fetches,
        }
    }
}

fn add(counter: &AtomicU64, count: u64) {
    counter.fetch_add(count, Ordering::Relaxed);
}
