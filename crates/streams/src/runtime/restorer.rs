//! Brings stores up to their topics and keeps them there: for tasks that are to run, standbys and global stores.
//!
//! What one poll brings goes to the engines with its checkpoint at once, so no more than that is ever in memory.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::{
    Client, Consumer, ConsumerConfig, ConsumerRecord, ErrorCode, IsolationLevel, OffsetReset, TopicPartition,
    Uuid,
};

use super::marks::Checkpoint;
use super::worker::wall_clock;
use crate::config::StreamsConfig;
use crate::error::{Origin, Result};
use crate::processor::Reaction;
use crate::state::SharedStore;

/// Each poll is one write to an engine.
const RECORDS_A_POLL: usize = 4000;

/// Follows stores, each for an owner `O`.
pub(super) struct Restorer<O> {
    consumer: Consumer,
    followed: Vec<Followed<O>>,
    /// More records than one commit writes to a changelog; 0 where none is there without its offsets.
    unsure_records: usize,
    /// To a record that a store does not take. No dead letter is written: every instance meets it.
    reaction: Reaction,
}

struct Followed<O> {
    owner: O,
    store: SharedStore,
    checkpoint: Checkpoint,
    /// Its partitions, each with the offset at which it is restored.
    ends: Vec<(TopicPartition, i64)>,
    times: Times,
    /// The end offsets at some wall clock: a store that reaches them was current at that time.
    target: (BTreeMap<i32, i64>, i64),
}

/// The topic of a store, as the cluster described it.
pub(super) struct Changelog {
    pub(super) id: Uuid,
    /// The partitions to follow.
    pub(super) extents: Vec<(TopicPartition, Range<i64>)>,
    /// The wall clock before the extents were requested.
    pub(super) seen_at: i64,
    /// `None` where it is not compacted.
    pub(super) delete_retention_ms: Option<i64>,
}

impl Changelog {
    fn ends(&self) -> BTreeMap<i32, i64> {
        self.extents
            .iter()
            .map(|(it, extent)| (it.partition, extent.end))
            .collect()
    }

    /// Why a store cannot be restored from its checkpoint on, if it cannot.
    fn objection(&self, checkpoint: &Checkpoint) -> Option<String> {
        let fits = |(index, offset): (&i32, &i64)| {
            let mut all = self.extents.iter();
            all.any(|(it, extent)| it.partition == *index && (extent.start..=extent.end).contains(offset))
        };
        if checkpoint.topic_id != self.id || !checkpoint.offsets.iter().all(fits) {
            return Some("the local checkpoint does not match the changelog topic".to_owned());
        }
        let (age, retention) = (self.seen_at - checkpoint.current_at?, self.delete_retention_ms?);
        // A tenth is left for catching up.
        (age >= retention - retention / 10 && checkpoint.offsets != self.ends()).then(|| {
            format!("the local state is {age} ms old and may have missed tombstones (delete.retention.ms={retention})")
        })
    }
}

/// What entries expire by. Without transactions the end of a changelog may be of records that will be processed again,
/// and need their windows then: so it is a time from well before the end.
#[derive(Default)]
struct Times {
    newest: i64,
    /// What that was so many records ago.
    earlier: i64,
    records_since: usize,
}

impl Times {
    /// A time that is committed, where there is a new one.
    fn sure(&mut self, unsure_records: usize) -> Option<i64> {
        if self.records_since < unsure_records {
            return None;
        }
        self.records_since = 0;
        let earlier = std::mem::replace(&mut self.earlier, self.newest);
        Some(if unsure_records == 0 { self.newest } else { earlier })
    }
}

impl<O: Copy + PartialEq> Restorer<O> {
    pub(super) fn new(client: Client, config: &StreamsConfig) -> Result<Restorer<O>> {
        let reading = ConsumerConfig {
            isolation_level: IsolationLevel::ReadCommitted,
            auto_offset_reset: OffsetReset::None,
            max_poll_records: RECORDS_A_POLL,
            ..config.reading()
        };
        Ok(Restorer {
            consumer: Consumer::new(client, reading)?,
            followed: Vec::new(),
            reaction: config.on_undecodable.clone(),
            unsure_records: if config.is_exactly_once() {
                0
            } else {
                config.uncommitted_bytes_max() / 32
            },
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.followed.is_empty()
    }

    /// Goes on from the store's checkpoint; where that does not fit the topic or is too old, from an empty store.
    pub(super) fn follow(&mut self, owner: O, store: &SharedStore, changelog: &Changelog) -> Result {
        let (mut checkpoint, extents) = (Checkpoint::of(store)?, &changelog.extents);
        if let Some(objection) = changelog.objection(&checkpoint) {
            if !checkpoint.offsets.is_empty() {
                tracing::warn!(
                    topic = &**store.topic(),
                    "{objection}; restoring from the beginning"
                );
            }
            let mut store = store.write();
            if !store.checkpoint()?.is_empty() {
                store.clear()?;
            }
            checkpoint = Checkpoint {
                topic_id: changelog.id,
                ..Checkpoint::default()
            };
        }
        let mut assigned = self.consumer.assignment();
        assigned.extend(extents.iter().map(|(partition, _)| partition.clone()));
        self.consumer.assign(&assigned);
        for (partition, extent) in extents {
            let offset = checkpoint
                .offsets
                .entry(partition.partition)
                .or_insert(extent.start);
            self.consumer.seek(partition, *offset)?;
        }
        // An empty store can miss only the tombstones of what it reads from now on.
        if checkpoint.current_at.is_none() || checkpoint.offsets == changelog.ends() {
            checkpoint.current_at = Some(changelog.seen_at);
        }
        store.write().commit(&checkpoint.encode())?;
        self.followed.push(Followed {
            owner,
            store: store.clone(),
            checkpoint,
            ends: extents
                .iter()
                .map(|(it, extent)| (it.clone(), extent.end))
                .collect(),
            times: Times::default(),
            target: (changelog.ends(), changelog.seen_at),
        });
        Ok(())
    }

    pub(super) fn forget(&mut self, owner: O) {
        self.followed.retain(|it| it.owner != owner);
        let ends = self.followed.iter().flat_map(|it| &it.ends);
        let assigned: Vec<TopicPartition> = ends.map(|(partition, _)| partition.clone()).collect();
        self.consumer.assign(&assigned);
    }

    /// Whether the stores of an owner have all that their topics had when they were first followed.
    pub(super) fn has_restored(&self, owner: O) -> bool {
        self.places(owner).all(|(_, offset, end)| offset >= end)
    }

    /// How many offsets they lack, as far as is known.
    pub(super) fn lag(&self, owner: O) -> u64 {
        let lag = |(partition, offset, end)| self.consumer.lag(partition).unwrap_or(end - offset);
        self.places(owner)
            .map(|place| lag(place).max(0).cast_unsigned())
            .sum()
    }

    fn places(&self, owner: O) -> impl Iterator<Item = (&TopicPartition, i64, i64)> {
        let own = self.followed.iter().filter(move |it| it.owner == owner);
        own.flat_map(|it| {
            let offset = |index| it.checkpoint.offsets.get(&index).copied().unwrap_or(0);
            it.ends
                .iter()
                .map(move |(partition, end)| (partition, offset(partition.partition), *end))
        })
    }

    /// Takes in what comes within `wait`. May be dropped.
    pub(super) async fn advance(&mut self, wait: Duration) -> Result<Advance<O>> {
        let records = match self.consumer.poll(wait).await {
            Ok(records) => records,
            Err(error) if error.is_retriable() || error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                Vec::new()
            }
            Err(error) if self.astray().is_empty() => return Err(error.into()),
            Err(_) => Vec::new(),
        };
        for run in records.chunk_by(|one, next| one.partition == next.partition) {
            let reads = |it: &&mut Followed<O>| {
                it.ends
                    .iter()
                    .any(|(partition, _)| *partition == run[0].partition)
            };
            if let Some(followed) = self.followed.iter_mut().find(reads) {
                followed.take(run, &self.reaction)?;
            }
        }
        let astray = self.astray();
        for it in &mut self.followed {
            let positions = it
                .ends
                .iter()
                .map(|(it, _)| Some((it.partition, self.consumer.position(it)?)));
            match positions.collect::<Option<BTreeMap<i32, i64>>>() {
                Some(offsets) if offsets == it.checkpoint.offsets => {}
                Some(offsets) => {
                    it.checkpoint.offsets = offsets;
                    it.note_progress(&self.consumer);
                    let mut store = it.store.write();
                    store.commit(&it.checkpoint.encode())?;
                    if let Some(time) = it.times.sure(self.unsure_records) {
                        store.expire(time);
                    }
                }
                None => it.store.write().abort(),
            }
        }
        astray.iter().for_each(|owner| self.forget(*owner));
        if !records.is_empty() {
            metrics::counter!("gracchus_streams_restored_records_total").increment(records.len() as u64);
        }
        Ok(Advance {
            records: records.len(),
            astray,
        })
    }

    fn astray(&self) -> Vec<O> {
        let is_astray =
            |it: &&Followed<O>| it.ends.iter().any(|(it, _)| self.consumer.position(it).is_none());
        self.followed
            .iter()
            .filter(is_astray)
            .map(|it| it.owner)
            .collect()
    }
}

/// What came of a poll.
pub(super) struct Advance<O> {
    pub(super) records: usize,
    /// Owners whose place is no longer in a topic. They are forgotten, and have to be followed anew.
    pub(super) astray: Vec<O>,
}

impl<O> Followed<O> {
    /// Dates the checkpoint. Only after a fetch has brought something: otherwise the consumer's ends may be of any age.
    fn note_progress(&mut self, consumer: &Consumer) {
        let Checkpoint {
            offsets, current_at, ..
        } = &mut self.checkpoint;
        let has_reached =
            |ends: &BTreeMap<i32, i64>| ends.iter().all(|(index, end)| offsets.get(index) >= Some(end));
        if !has_reached(&self.target.0) {
            return;
        }
        *current_at = Some(self.target.1);
        let partitions = self.ends.iter();
        let ends = partitions.map(|(it, _)| Some((it.partition, consumer.position(it)? + consumer.lag(it)?)));
        if let Some(ends) = ends.collect() {
            self.target = (ends, wall_clock());
            if has_reached(&self.target.0) {
                *current_at = Some(self.target.1);
            }
        }
    }

    fn take(&mut self, run: &[ConsumerRecord], reaction: &Reaction) -> Result {
        let mut store = self.store.write();
        for record in run {
            if let Some(key) = &record.key {
                if let Err(cause) = store.restore(key, record.value.as_deref(), record.timestamp) {
                    let origin = Origin::of(record);
                    if !reaction.excuses(&cause) {
                        return Err(cause.at(origin));
                    }
                    tracing::warn!("skipping the record at {origin}: {cause}");
                }
                self.times.newest = self.times.newest.max(record.timestamp);
            }
        }
        self.times.records_since += run.len();
        Ok(())
    }
}
