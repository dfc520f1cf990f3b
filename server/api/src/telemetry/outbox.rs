//! Pushes on their way to the collector. What finds no room is dropped and counted.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;

use broker_runtime::metrics::Metrics;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// With so many bytes waiting no further push is kept.
const WAITING_BYTES_MAX: usize = 32 << 20;
/// With so many bytes a request to the collector gets no further push.
const BATCH_BYTES: usize = 1 << 20;

/// See the module.
#[derive(Debug, Default)]
pub struct Outbox {
    waiting: Mutex<Waiting>,
    came: Notify,
    /// Pushes that the collector has taken.
    pub forwarded: AtomicU64,
    /// Pushes that it has not, or that found no room.
    pub dropped: AtomicU64,
}

#[derive(Debug, Default)]
struct Waiting {
    pushes: VecDeque<Bytes>,
    bytes: usize,
}

impl Outbox {
    pub(crate) fn put(&self, push: Vec<u8>) {
        let push = Bytes::from(push.into_boxed_slice());
        let mut waiting = self.waiting.lock();
        if waiting.bytes >= WAITING_BYTES_MAX {
            Metrics::add(&self.dropped, 1);
        } else if !push.is_empty() {
            waiting.bytes += push.len();
            waiting.pushes.push_back(push);
            self.came.notify_one();
        }
    }

    /// The oldest pushes, once there is one. For one caller at a time.
    pub async fn take(&self) -> Vec<Bytes> {
        while self.waiting.lock().pushes.is_empty() {
            self.came.notified().await;
        }
        let mut waiting = self.waiting.lock();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && let Some(push) = waiting.pushes.pop_front()
        {
            bytes += push.len();
            batch.push(push);
        }
        waiting.bytes -= bytes;
        batch
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use super::*;

    #[tokio::test]
    async fn a_collector_that_takes_nothing_costs_bounded_memory() {
        let outbox = Outbox::default();
        let put = |count| (0..count).for_each(|_| outbox.put(vec![0; BATCH_BYTES / 2]));
        put(70);
        assert_eq!(outbox.dropped.load(Ordering::Relaxed), 6);
        assert_eq!(outbox.take().await.len(), 2);
        put(3);
        assert_eq!(outbox.dropped.load(Ordering::Relaxed), 7);
    }
}
