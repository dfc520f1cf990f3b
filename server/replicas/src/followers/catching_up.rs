//! The fetcher of replicas that are throttled: nobody waits for what it does (`docs/design/replication.md`).
//!
//! It copies a few partitions at a time, and syncs what it brings by itself. A replica that has caught up goes over to the
//! fetcher of those in sync: from its next fetch on the leader's watermark may wait for it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use broker_runtime::clock::steady_ms;
use model::Offset;
use node::follower::matching_parts;
use replication::Allowance;
use wire::messages::fetch::FetchResponse;

use super::assignment::FetcherId;
use super::inbox::Change;
use super::thread::{FetcherThread, Link};
use super::{Followers, PartitionKey};
use crate::replicas::{HostedPartition, sync_aside};

/// So many partitions are copied at a time: a round costs the leader a look at each, and moves end one after the other.
const AT_A_TIME: usize = 16;
/// One that has got nothing for so long lets the next one have its place.
const TURN_MS: i64 = 1_000;
/// The longest pause: the rate may be another one by then.
const PAUSE_MS: i64 = 250;
/// How soon a leader that throttles is asked again at first.
const SOON_MS: i64 = 10;

/// What such a fetcher has beside what all have.
pub(super) struct CatchingUp {
    id: FetcherId,
    followers: Weak<Followers>,
    /// Those that are copied, and when each got something last.
    copied: BTreeMap<PartitionKey, i64>,
    /// The others, in their order. Some may have gone since.
    waiting: VecDeque<PartitionKey>,
    /// The leader's watermarks, as they came with the last records.
    watermarks: BTreeMap<PartitionKey, Offset>,
    /// When records came last, or a partition came or went.
    stirred_ms: i64,
}

/// What an answer has for a partition.
struct Brought {
    key: PartitionKey,
    partition: Arc<HostedPartition>,
    asked_from: Offset,
    bytes: u64,
    high_watermark: Offset,
}

impl CatchingUp {
    pub(super) fn new(id: FetcherId, followers: Weak<Followers>) -> CatchingUp {
        CatchingUp {
            id,
            followers,
            copied: BTreeMap::new(),
            waiting: VecDeque::new(),
            watermarks: BTreeMap::new(),
            stirred_ms: steady_ms(),
        }
    }

    /// How long a fetch waits at a leader that holds it back: the longer, the longer nothing has come.
    fn patience_ms(&self) -> i32 {
        let still_ms = steady_ms().saturating_sub(self.stirred_ms);
        i32::try_from((still_ms / 16).clamp(SOON_MS, PAUSE_MS)).unwrap_or(i32::MAX)
    }

    /// By how many bytes the leader's log has grown since records came last, if the new ones are as large as these.
    fn grown(&mut self, brought: &Brought, end: Offset) -> u64 {
        let before = self.watermarks.insert(brought.key, brought.high_watermark);
        let between = |from: Offset, to: Offset| u64::try_from(to.0.saturating_sub(from.0)).unwrap_or(0);
        let offsets = before.map_or(0, |before| between(before, brought.high_watermark));
        let bytes = offsets.saturating_mul(brought.bytes);
        bytes.checked_div(between(brought.asked_from, end)).unwrap_or(0)
    }
}

impl FetcherThread {
    /// Fetches until it is stopped.
    pub(super) async fn catch_up_on(&self, mut lane: CatchingUp) {
        let mut link = Link::default();
        loop {
            self.take_turns(&mut lane);
            if self.inbox.is_stopped() {
                return;
            }
            if self.idles().await {
                continue;
            }
            let portion = match self.replicas.throttles().incoming.allowance(lane.id.throttled) {
                Allowance::Unlimited => None,
                Allowance::Bytes(bytes) => Some(i32::try_from(bytes).unwrap_or(i32::MAX)),
                Allowance::Wait(wait_ms) => {
                    self.wait(Some(wait_ms.min(PAUSE_MS))).await;
                    continue;
                }
            };
            let leader = self.inbox.leader();
            let mut request = self.begin_round(&leader);
            request.max_wait_ms = request.max_wait_ms.min(lane.patience_ms());
            request.max_bytes = request.max_bytes.min(portion.unwrap_or(i32::MAX));
            let asked = self.ask(&mut link, &leader, &request, std::future::pending());
            let Some(response) = asked.await else {
                continue;
            };
            let brought = self.brought(&response);
            let written = brought.iter().filter(|it| it.bytes > 0);
            let out_of_range = sync_aside(written.map(|it| &it.partition), || {
                self.apply_response(&leader, response)
            });
            self.take_stock(&mut lane, &brought);
            self.resolve_out_of_range(out_of_range, &mut link, &leader).await;
        }
    }

    /// Takes what has come and gone, and has those fetched whose turn it is.
    fn take_turns(&self, lane: &mut CatchingUp) {
        let (mut rounds, mut partitions) = (self.rounds.borrow_mut(), self.partitions.borrow_mut());
        let (fetcher, now_ms) = (&mut rounds.session, steady_ms());
        for change in self.inbox.take_changes() {
            lane.stirred_ms = now_ms;
            match change {
                Change::Add(key, partition) => {
                    if partitions.insert(key, partition).is_none() {
                        lane.waiting.push_back(key);
                    } else if lane.copied.contains_key(&key) {
                        fetcher.add(key);
                    }
                }
                Change::Remove(key) => {
                    fetcher.remove(&key);
                    partitions.remove(&key);
                    lane.copied.remove(&key);
                    lane.watermarks.remove(&key);
                }
            }
        }
        if !lane.waiting.is_empty() {
            let is_stuck = |_: &PartitionKey, got_ms: &mut i64| now_ms.saturating_sub(*got_ms) > TURN_MS;
            for (key, _) in lane.copied.extract_if(.., is_stuck) {
                fetcher.remove(&key);
                lane.waiting.push_back(key);
            }
        }
        while lane.copied.len() < AT_A_TIME
            && let Some(key) = lane.waiting.pop_front()
        {
            if partitions.contains_key(&key) && lane.copied.insert(key, now_ms).is_none() {
                fetcher.add(key);
            }
        }
    }

    /// What an answer has for the partitions that are copied.
    fn brought(&self, response: &FetchResponse) -> Vec<Brought> {
        let brought = matching_parts(response).filter_map(|(key, it)| {
            let (partition, said) = self.asked(&key)?;
            let bytes = it.records.as_ref().map_or(0, wire::Records::len);
            Some(Brought {
                key,
                partition,
                asked_from: said.log_end_offset,
                bytes: u64::try_from(bytes).unwrap_or(u64::MAX),
                high_watermark: Offset(it.high_watermark),
            })
        });
        brought.collect()
    }

    /// Pays for what came, and hands over what has caught up.
    fn take_stock(&self, lane: &mut CatchingUp, brought: &[Brought]) {
        for brought in brought {
            let Some((_, end)) = brought.partition.bounds() else {
                continue;
            };
            if brought.bytes > 0 {
                let grown = lane.grown(brought, end);
                let incoming = &self.replicas.throttles().incoming;
                incoming.copied(lane.id.throttled, brought.bytes, grown);
            }
            if end > brought.asked_from {
                lane.stirred_ms = steady_ms();
                lane.copied.insert(brought.key, lane.stirred_ms);
                if lane.id.throttled.is_added {
                    self.replicas.throttles().note_progress();
                }
            }
            if end >= brought.high_watermark
                && let Some(followers) = lane.followers.upgrade()
            {
                followers.has_caught_up(lane.id, &brought.partition);
            }
        }
    }
}
