//! What came into a partition and went out, counted where it happens.

use std::sync::atomic::{AtomicU64, Ordering};

use storage::Appended;

/// What is counted.
#[derive(Clone, Copy, Debug)]
pub enum Flow {
    RecordsIn,
    BytesIn,
    ReplicatedBytesIn,
    BytesOut,
    ReplicatedBytesOut,
    Produces,
    FailedProduces,
    Fetches,
    FailedFetches,
}

const FLOWS: usize = Flow::FailedFetches as usize + 1;

/// Counters of one partition. They begin anew when its replica does.
#[derive(Debug, Default)]
pub struct Traffic([AtomicU64; FLOWS]);

/// The same at one moment, or of many partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TrafficThen([u64; FLOWS]);

impl Traffic {
    /// Somebody produced; `copied` is the number of records where their offsets have gaps.
    pub fn produced(&self, appended: Option<&Appended>, copied: Option<u64>) {
        self.add(Flow::Produces, 1);
        match appended {
            None => self.add(Flow::FailedProduces, 1),
            Some(appended) if appended.duplicate => {}
            Some(appended) => {
                let records = appended.last_offset.0 - appended.first_offset.0 + 1;
                self.add(
                    Flow::RecordsIn,
                    copied.or(u64::try_from(records).ok()).unwrap_or(0),
                );
                self.add(Flow::BytesIn, appended.bytes as u64);
            }
        }
    }

    /// All that was produced.
    pub fn bytes_in(&self) -> u64 {
        self.0[Flow::BytesIn as usize].load(Ordering::Relaxed)
    }

    /// The leader sent this.
    pub fn replicated(&self, appended: &Appended) {
        self.add(Flow::ReplicatedBytesIn, appended.bytes as u64);
    }

    /// A consumer fetched so many bytes, or in vain.
    pub fn fetched(&self, bytes: Option<usize>) {
        self.add(Flow::Fetches, 1);
        match bytes {
            None => self.add(Flow::FailedFetches, 1),
            Some(0) => {}
            Some(bytes) => self.add(Flow::BytesOut, bytes as u64),
        }
    }

    /// A follower fetched so many bytes.
    pub fn fetched_by_follower(&self, bytes: usize) {
        if bytes > 0 {
            self.add(Flow::ReplicatedBytesOut, bytes as u64);
        }
    }

    pub fn now(&self) -> TrafficThen {
        TrafficThen(self.0.each_ref().map(|count| count.load(Ordering::Relaxed)))
    }

    fn add(&self, flow: Flow, count: u64) {
        self.0[flow as usize].fetch_add(count, Ordering::Relaxed);
    }
}

impl TrafficThen {
    pub fn of(&self, flow: Flow) -> u64 {
        self.0[flow as usize]
    }

    pub fn and(self, other: TrafficThen) -> TrafficThen {
        TrafficThen(std::array::from_fn(|flow| self.0[flow] + other.0[flow]))
    }
}
