//! The last moment before others lead what this broker leads: what clients write is held back, so that every copy ends where the
//! leader's does.
//!
//! Else each partition that is written to would end differently here, there and at its new leader. Those ends have to be cut,
//! one after the other and each with several waits for the disk, and nothing of the whole broker is acknowledged meanwhile.

use std::sync::Arc;
use std::time::Duration;

use super::{HostedPartition, Replicas};

/// The pause between two looks whether the followers have everything.
const LOOK_AGAIN: Duration = Duration::from_millis(2);

/// As long as there is one, clients' records wait. Those that waited are refused then: their client asks the new leader.
pub struct HeldWrites(Arc<Replicas>);

impl Drop for HeldWrites {
    fn drop(&mut self) {
        self.0.holds_writes.send_replace(false);
    }
}

impl Replicas {
    /// Holds back what clients write.
    pub fn hold_writes(self: &Arc<Self>) -> HeldWrites {
        self.holds_writes.send_replace(true);
        HeldWrites(self.clone())
    }

    /// Where writes are held back: ready when they are not any more.
    pub fn held_writes(&self) -> Option<impl Future<Output = ()> + Send + use<>> {
        if !*self.holds_writes.borrow() {
            return None;
        }
        let mut holds = self.holds_writes.subscribe();
        Some(async move {
            // Without its sender there are no replicas any more.
            let _ = holds.wait_for(|holds| !holds).await;
        })
    }

    /// Waits until all in sync have what was written to the partitions that are led here.
    pub async fn written_everywhere(&self) {
        let mut behind: Vec<Arc<HostedPartition>> = self.topics().online().cloned().collect();
        loop {
            behind.retain(|partition| partition.is_ahead_of_followers());
            if behind.is_empty() {
                return;
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }
}

impl HostedPartition {
    /// Whether it leads, and has records that are not committed.
    fn is_ahead_of_followers(&self) -> bool {
        let is_ahead = self.with(|replica, _| {
            replica.is_leader() && replica.high_watermark() < replica.log().log_end_offset()
        });
        is_ahead == Some(true)
    }
}
