//! One partition of `__share_group_state`: what is committed of each share partition, and the writes under way.
//!
//! A request is decided on the newest state of its share partition, so that many writes share one sync; it is answered when that
//! state is committed. A write that the log refuses takes the later ones of its share partition along.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use model::Uuid;
use wire::records::{Batch, RecordError};

use super::fence::Fences;
use super::rules::{Kept, decide};
use super::{
    ShareAnswer, ShareConfig, ShareKey, ShareRecord, ShareState, ShareStateError, StateBatch, StateEntry,
    StateRequest,
};
use crate::batch::{EncodeBatchError, Passed, encode_records, replay};
use crate::config::GroupConfig;
use crate::error::WriteError;
use crate::machine::Machine;
use crate::queue::WriteQueue;
use crate::record::ValueVersions;
use crate::step::{Step, Write};
use crate::time::Now;

type Outcome<T> = Step<T, ShareAnswer, ShareRecord, Infallible>;

/// About what a share partition takes in memory, with its place in a map.
fn weight(key: &ShareKey, kept: Option<&Kept>) -> usize {
    kept.map_or(0, |kept| {
        320 + key.group.len() + kept.sum.state.batches.capacity() * size_of::<StateBatch>()
    })
}

fn state_of(kept: Option<&Kept>) -> Arc<ShareState> {
    kept.map(|kept| kept.sum.state.clone()).unwrap_or_default()
}

/// The share partitions of one partition. `T` is what an answer is addressed to.
#[derive(Debug)]
pub struct ShareShard<T> {
    config: ShareConfig,
    /// What is committed, each with the offset of its last snapshot.
    known: BTreeMap<ShareKey, (Kept, i64)>,
    flights: WriteQueue<Flight<T>>,
    /// The last flight of each share partition that has any.
    under_way: BTreeMap<ShareKey, u64>,
    fences: Fences,
    /// The offset after the last record that is committed.
    end_offset: i64,
    next_upkeep: Option<i64>,
    /// The weight of what is known and of what is under way.
    held_bytes: usize,
    others_bytes: usize,
}

/// A record that is decided and not committed yet.
#[derive(Debug)]
struct Flight<T> {
    key: ShareKey,
    becomes: Option<Kept>,
    is_snapshot: bool,
    /// Who is told that state.
    waiting: Vec<T>,
}

impl<T> Flight<T> {
    fn refuse(&mut self, error: ShareStateError) -> impl Iterator<Item = (T, ShareAnswer)> + use<T> {
        std::mem::take(&mut self.waiting)
            .into_iter()
            .map(move |token| (token, Err(error)))
    }
}

impl<T> ShareShard<T> {
    /// Decides on a request about a share partition.
    pub fn ask(&mut self, now: Now, key: &ShareKey, request: &StateRequest, token: T) -> Outcome<T> {
        let mut step = Step::empty();
        match self.judge(now, key, request) {
            Ok(record) => {
                step.writes
                    .extend(record.map(|(entry, becomes)| self.depart(now, key, entry, becomes)));
                step.answers.extend(self.tell(key, token));
            }
            Err(error) => step.answers.push((token, Err(error))),
        }
        step
    }

    /// No record below this offset is needed to replay the log.
    pub fn first_needed_offset(&self) -> i64 {
        let snapshots = self.known.values().map(|(_, offset)| *offset);
        snapshots.min().unwrap_or(self.end_offset)
    }

    /// Replays a committed record while loading.
    pub fn load(&mut self, offset: i64, ShareRecord { key, entry }: ShareRecord) {
        let becomes = Kept::after(self.known.get(&key).map(|(kept, _)| kept), &entry);
        let snapshot_offset = matches!(entry, StateEntry::Snapshot(_)).then_some(offset);
        self.keep(key, becomes, snapshot_offset);
        self.end_offset = offset.saturating_add(1);
    }

    fn keep(&mut self, key: ShareKey, becomes: Option<Kept>, snapshot_offset: Option<i64>) {
        let before = self.known.remove(&key);
        self.held_bytes -= weight(&key, before.as_ref().map(|(kept, _)| kept));
        self.held_bytes += weight(&key, becomes.as_ref());
        if let Some(kept) = becomes.zip(snapshot_offset.or(before.map(|(_, offset)| offset))) {
            self.known.insert(key, kept);
        }
    }

    /// The record of a request, and what comes of it.
    fn judge(
        &self,
        now: Now,
        key: &ShareKey,
        request: &StateRequest,
    ) -> Result<Option<(StateEntry, Option<Kept>)>, ShareStateError> {
        if key.partition < 0 || key.group.is_empty() || key.group.len() > GroupConfig::MAX_GROUP_ID_BYTES {
            return Err(ShareStateError::Invalid(
                "the group id must have 1 to 1024 bytes, and the partition must not be negative",
            ));
        }
        let catalog = &self.config.catalog;
        let topic = catalog.name(key.topic).and_then(|name| catalog.topic(&name));
        if topic.is_none_or(|topic| topic.id != key.topic || topic.partitions <= key.partition) {
            return Err(ShareStateError::UnknownPartition);
        }
        let newest = self.newest(key);
        let is_fencing = newest.is_some_and(|kept| self.fences.holds(now, key, kept));
        let Some(entry) = decide(newest, is_fencing, request, &self.config, now.wall_ms)? else {
            return Ok(None);
        };
        let becomes = Kept::after(newest, &entry);
        match becomes
            .as_ref()
            .is_none_or(|becomes| self.has_room(key, newest, becomes))
        {
            true => Ok(Some((entry, becomes))),
            false => Err(ShareStateError::Full),
        }
    }

    /// What does not grow goes on when there is no room, one write at a time: only so does a state shrink.
    fn has_room(&self, key: &ShareKey, before: Option<&Kept>, becomes: &Kept) -> bool {
        let batches = |kept: &Kept| kept.sum.state.batches.len();
        let (held, most) = (
            self.others_bytes.saturating_add(self.held_bytes),
            self.config.max_node_bytes,
        );
        match before {
            None => held < most,
            Some(before) if batches(becomes) <= batches(before) && !self.under_way.contains_key(key) => true,
            Some(_) => batches(becomes) <= ShareConfig::MAX_BATCHES && held < most.saturating_add(most / 2),
        }
    }

    fn newest(&self, key: &ShareKey) -> Option<&Kept> {
        match self.under_way.get(key).and_then(|id| self.flights.get(*id)) {
            Some(flight) => flight.becomes.as_ref(),
            None => self.known.get(key).map(|(kept, _)| kept),
        }
    }

    /// Answers with the newest state: now, unless that is under way.
    fn tell(&mut self, key: &ShareKey, token: T) -> Option<(T, ShareAnswer)> {
        let Some(last) = self.under_way.get(key) else {
            return Some((token, Ok(state_of(self.newest(key)))));
        };
        let Some(flight) = self.flights.awaited(*last) else {
            return Some((token, Err(WriteError::TimedOut.into())));
        };
        flight.waiting.push(token);
        None
    }

    fn depart(
        &mut self,
        now: Now,
        key: &ShareKey,
        entry: StateEntry,
        becomes: Option<Kept>,
    ) -> Write<ShareRecord> {
        self.held_bytes += weight(key, becomes.as_ref());
        let flight = Flight {
            key: key.clone(),
            becomes,
            is_snapshot: matches!(entry, StateEntry::Snapshot(_)),
            waiting: Vec::new(),
        };
        let id = self
            .flights
            .push(flight, 1, now.after(self.config.write_timeout_ms));
        self.under_way.insert(key.clone(), id);
        let key = key.clone();
        Write::plain(id, ShareRecord { key, entry })
    }

    fn land(&mut self) -> Outcome<T> {
        let mut step = Step::empty();
        while let Some((offset, flight)) = self.flights.arrive() {
            self.held_bytes -= weight(&flight.key, flight.becomes.as_ref());
            let last = self.under_way.get(&flight.key);
            if last.is_some_and(|id| self.flights.get(*id).is_none()) {
                self.under_way.remove(&flight.key);
            }
            let state = state_of(flight.becomes.as_ref());
            step.answers
                .extend(flight.waiting.into_iter().map(|token| (token, Ok(state.clone()))));
            self.end_offset = offset + 1;
            self.keep(flight.key, flight.becomes, flight.is_snapshot.then_some(offset));
        }
        step
    }

    /// Deletes the state in topics that are gone, that which is under way included.
    fn forget_topics(&mut self, now: Now, is_gone: impl Fn(Uuid) -> bool) -> Vec<Write<ShareRecord>> {
        let keys = self.known.keys().chain(self.under_way.keys());
        let gone: Vec<ShareKey> = keys.filter(|key| is_gone(key.topic)).cloned().collect();
        let mut writes = Vec::new();
        for key in gone {
            if self.newest(&key).is_some() {
                writes.push(self.depart(now, &key, StateEntry::Tombstone, None));
            }
        }
        writes
    }

    /// Writes old snapshots anew, for the log can be pruned only below the oldest. Only where more than half of it would go by
    /// that, so that a partition in which nothing happens comes to rest.
    fn rewrite_cold(&mut self, now: Now) -> Vec<Write<ShareRecord>> {
        let length = usize::try_from(self.end_offset - self.first_needed_offset()).unwrap_or(0);
        if length <= 2 * self.known.len() {
            return Vec::new();
        }
        let cold_ms = now.wall_ms.saturating_sub(self.config.cold_interval_ms.into());
        let cold: Vec<(ShareKey, StateEntry)> = self
            .known
            .keys()
            .filter_map(|key| Some((key, self.newest(key)?)))
            // A snapshot from before the clock was set back would otherwise delay pruning by that much.
            .filter(|(_, kept)| kept.sum.written_ms <= cold_ms || kept.sum.written_ms > now.wall_ms)
            .map(|(key, kept)| (key.clone(), kept.rewritten(now.wall_ms)))
            .collect();
        let depart = |(key, entry): (ShareKey, StateEntry)| {
            let becomes = Kept::after(None, &entry);
            self.depart(now, &key, entry, becomes)
        };
        cold.into_iter().map(depart).collect()
    }
}

impl<T> Machine<T> for ShareShard<T> {
    type Config = ShareConfig;
    type Answer = ShareAnswer;
    type Record = ShareRecord;
    type Event = Infallible;

    fn new(config: ShareConfig, _coordinator_epoch: i32) -> ShareShard<T> {
        ShareShard {
            config,
            known: BTreeMap::new(),
            flights: WriteQueue::new(),
            under_way: BTreeMap::new(),
            fences: Fences::default(),
            end_offset: 0,
            next_upkeep: None,
            held_bytes: 0,
            others_bytes: 0,
        }
    }

    fn load_batch(&mut self, batch: &Batch) -> Result<Vec<Passed>, RecordError> {
        replay(batch, ShareRecord::decode, |offset, it| self.load(offset, it))
    }

    fn activate(&mut self, now: Now) -> Outcome<T> {
        self.next_upkeep = Some(now.after(self.config.cold_interval_ms));
        Step::empty()
    }

    fn resign(&mut self) -> Vec<(T, ShareAnswer)> {
        let mut before = std::mem::replace(self, ShareShard::new(self.config.clone(), 0));
        let flights = before.flights.drain();
        flights
            .flat_map(|mut flight| flight.refuse(ShareStateError::NotCoordinator))
            .collect()
    }

    fn next_deadline(&self) -> Option<i64> {
        let write = self.flights.next_deadline();
        write.into_iter().chain(self.next_upkeep).min()
    }

    fn tick(&mut self, now: Now) -> Outcome<T> {
        let mut step = Step::empty();
        while let Some(late) = self.flights.expire(now.steady_ms) {
            step.answers.extend(late.refuse(WriteError::TimedOut.into()));
        }
        if self.next_upkeep.is_some_and(|at| at <= now.steady_ms) {
            self.next_upkeep = Some(now.after(self.config.cold_interval_ms));
            self.fences
                .observe(now, self.known.iter().map(|(key, (kept, _))| (key, kept)));
            // Those that went while nobody coordinated, or whose tombstones the log did not take.
            let catalog = self.config.catalog.clone();
            step.writes = self.forget_topics(now, |topic| catalog.name(topic).is_none());
            step.writes.extend(self.rewrite_cold(now));
        }
        step
    }

    fn encode(write: &Write<ShareRecord>, _: ValueVersions, wall_ms: i64) -> Result<Bytes, EncodeBatchError> {
        encode_records(write.records.iter().map(ShareRecord::encode), None, wall_ms)
    }

    fn is_withdrawn(&self, write: &Write<ShareRecord>) -> bool {
        self.flights.get(write.id).is_none()
    }

    fn appended(&mut self, _: Now, write: Write<ShareRecord>, first_offset: i64) -> Outcome<T> {
        self.flights.appended(write.id, first_offset);
        self.land()
    }

    fn append_failed(&mut self, _: Now, write: Write<ShareRecord>, error: WriteError) -> Outcome<T> {
        let mut step = Step::empty();
        let Some(key) = self.flights.get(write.id).map(|flight| flight.key.clone()) else {
            return step;
        };
        let last = self.under_way.get(&key).copied().unwrap_or(write.id);
        for id in (write.id..=last).rev() {
            if self.flights.get(id).is_some_and(|flight| flight.key == key)
                && let Some(mut flight) = self.flights.remove(id)
            {
                self.held_bytes -= weight(&key, flight.becomes.as_ref());
                step.answers.extend(flight.refuse(error.into()));
            }
        }
        let earlier = self.flights.before(write.id).rfind(|(_, it)| it.key == key);
        match earlier {
            Some((id, _)) => self.under_way.insert(key, id),
            None => self.under_way.remove(&key),
        };
        step
    }

    fn committed(&mut self, _: Now, high_watermark: i64) -> Outcome<T> {
        self.flights.committed(high_watermark);
        self.land()
    }

    fn topic_deleted(&mut self, now: Now, _: &Arc<str>, id: Uuid) -> Outcome<T> {
        Step {
            writes: self.forget_topics(now, |topic| topic == id),
            ..Step::empty()
        }
    }

    fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    fn others_hold(&mut self, bytes: usize) {
        self.others_bytes = bytes;
    }
}
