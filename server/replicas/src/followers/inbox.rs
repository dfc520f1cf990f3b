//! What a fetcher is told by other threads: partitions that come and go, where the leader is, what became durable.
//!
//! Telling never waits for the fetcher.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::PartitionKey;
use super::leader::Leader;
use crate::replicas::HostedPartition;

/// A partition comes or goes.
pub(super) enum Change {
    /// To be fetched from now on, or told of anew.
    Add(PartitionKey, Arc<HostedPartition>),
    /// To be fetched no longer.
    Remove(PartitionKey),
}

/// See the module.
pub(super) struct Inbox {
    state: Mutex<State>,
    /// Wakes who fetches.
    news: Notify,
    /// Wakes who tells the leader of finished syncs.
    durable: Notify,
    breaks: watch::Sender<u64>,
}

struct State {
    changes: Vec<Change>,
    followed: BTreeSet<PartitionKey>,
    leader: Leader,
    durable: BTreeSet<PartitionKey>,
    is_stopped: bool,
}

impl Inbox {
    pub(super) fn new(leader: Leader) -> Inbox {
        Inbox {
            state: Mutex::new(State {
                changes: Vec::new(),
                followed: BTreeSet::new(),
                leader,
                durable: BTreeSet::new(),
                is_stopped: false,
            }),
            news: Notify::new(),
            durable: Notify::new(),
            breaks: watch::Sender::new(0),
        }
    }

    pub(super) fn tell(&self, change: Change) {
        let mut state = self.state.lock();
        match &change {
            Change::Add(key, _) => state.followed.insert(*key),
            Change::Remove(key) => state.followed.remove(key),
        };
        state.changes.push(change);
        if state.followed.is_empty() {
            self.break_off();
        }
        self.news.notify_one();
    }

    pub(super) fn set_leader(&self, leader: Leader) {
        let mut state = self.state.lock();
        if state.leader != leader {
            state.leader = leader;
            self.break_off();
        }
    }

    /// Counts the times that connections and calls have become of no use: the leader has lost all that is followed here, or is
    /// another process, or the fetcher stops.
    pub(super) fn breaks(&self) -> watch::Receiver<u64> {
        self.breaks.subscribe()
    }

    fn break_off(&self) {
        self.breaks.send_modify(|breaks| *breaks += 1);
    }

    /// More of a partition is durable.
    pub(super) fn became_durable(&self, key: PartitionKey) {
        if self.state.lock().durable.insert(key) {
            self.durable.notify_one();
        }
    }

    pub(super) fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.break_off();
        self.news.notify_one();
        self.durable.notify_one();
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state.lock().is_stopped
    }

    pub(super) fn leader(&self) -> Leader {
        self.state.lock().leader.clone()
    }

    #[cfg(any(test, feature = "testing"))]
    pub(super) fn has_changes(&self) -> bool {
        !self.state.lock().changes.is_empty()
    }

    pub(super) fn take_changes(&self) -> Vec<Change> {
        std::mem::take(&mut self.state.lock().changes)
    }

    /// What is added by the changes that were not taken yet, beyond the first `seen`; all of them are seen then.
    pub(super) fn added(&self, seen: &mut usize) -> Vec<(PartitionKey, Arc<HostedPartition>)> {
        let state = self.state.lock();
        let new = state
            .changes
            .iter()
            .skip(std::mem::replace(seen, state.changes.len()));
        let added = new.filter_map(|change| match change {
            Change::Add(key, partition) => Some((*key, partition.clone())),
            Change::Remove(_) => None,
        });
        added.collect()
    }

    pub(super) fn take_durable(&self) -> BTreeSet<PartitionKey> {
        std::mem::take(&mut self.state.lock().durable)
    }

    pub(super) async fn news(&self) {
        self.news.notified().await;
    }

    pub(super) async fn durable(&self) {
        self.durable.notified().await;
    }
}
