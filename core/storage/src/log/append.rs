//! Appending: judge, give offsets, write once, then let everybody see it.
//!
//! Nothing changes before the bytes are written, and nothing can fail after: a refused or failed append leaves the log
//! as it was (rule 11).

use std::convert::Infallible;
use std::io::IoSlice;
use std::sync::Arc;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use wire::records::{
    Batch, BatchError, BatchPrefix, CodecError, Entry, TimestampType, batches, crc32c, crc32c_append, entries,
};

use super::validate::{Judged, Rules};
use super::{AppendError, Log, LogConfig, WriteState};
use crate::producers::{Judge, Pending, ProducedBatch, ProducerBatch, producer_batch};
use crate::segment::{Placed, RollQuestion, Segment, can_hold, first_offset, is_leap};

/// Who appends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client's Produce request: all rules hold.
    Client,
    /// A coordinator of this broker: may write control batches.
    Coordinator,
    /// The metadata log's leader: may write control batches, and batches of any size, larger ones than a segment too.
    Raft,
}

/// What was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record; of a duplicate, the one it got the first time.
    pub first_offset: Offset,
    /// The offset of the last record.
    pub last_offset: Offset,
    /// The time of the append where the topic asks for it (`LogAppendTime`).
    pub log_append_time_ms: Option<i64>,
    /// Whether the batch had been appended before, and was not again (rule 21).
    pub duplicate: bool,
    /// The bytes written.
    pub bytes: usize,
}

/// Batches that a leader may append. What takes long about an append is to judge it, and for that nobody needs the log.
#[derive(Debug)]
pub struct JudgedBatches {
    pub(super) batches: Vec<Judged>,
    pub(super) origin: Origin,
    pub(super) now_ms: i64,
    /// Whether the log sets their times.
    pub(super) append_time: bool,
    /// Where the log has to end, if they are copies that keep their offsets.
    pub(super) mirrored_after: Option<Offset>,
}

impl JudgedBatches {
    /// Whether all are transaction markers.
    pub fn are_markers(&self) -> bool {
        self.batches
            .iter()
            .all(|it| it.batch.header().attributes.is_control())
    }

    /// Judges what a client or a coordinator sent (rules 3 to 15).
    pub fn judge(
        records: &Bytes,
        config: &LogConfig,
        origin: Origin,
        now_ms: i64,
    ) -> Result<JudgedBatches, AppendError> {
        let rules = Rules {
            config,
            origin,
            now_ms,
            unpacked_max: usize::MAX,
        };
        JudgedBatches::by(&rules, records)
    }

    /// The same for a client's batch and a thread that has little time: `None` where more than `unpacked_max` bytes
    /// would have to be unpacked.
    pub fn judge_within(
        records: &Bytes,
        config: &LogConfig,
        now_ms: i64,
        unpacked_max: usize,
    ) -> Result<Option<JudgedBatches>, AppendError> {
        let rules = Rules {
            config,
            origin: Origin::Client,
            now_ms,
            unpacked_max,
        };
        match JudgedBatches::by(&rules, records) {
            // Bytes may exceed the bound, or records by their weight: no refusal of records under it is the last word.
            Err(AppendError::CorruptRecords(CodecError::TooLarge { .. }) | AppendError::Records { .. })
                if unpacked_max < config.decompression_limit.batch =>
            {
                Ok(None)
            }
            judged => judged.map(Some),
        }
    }

    fn by(rules: &Rules<'_>, records: &Bytes) -> Result<JudgedBatches, AppendError> {
        let log_sets_times = rules.config.timestamp_type == TimestampType::LogAppendTime;
        Ok(JudgedBatches {
            batches: judge_all(records, rules)?,
            origin: rules.origin,
            now_ms: rules.now_ms,
            append_time: log_sets_times && rules.origin != Origin::Raft,
            mirrored_after: None,
        })
    }

    /// Who sent them.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// How many bytes had to be unpacked.
    pub fn unpacked_bytes(&self) -> usize {
        self.batches.iter().map(|judged| judged.unpacked).sum()
    }
}

/// Batches that may be appended, with their places.
#[derive(Default)]
pub(super) struct Plan {
    placed: Vec<Placed>,
    /// The epochs that begin with them, as a rule none, and the newest of the log with those.
    epochs: Vec<(LeaderEpoch, Offset)>,
    latest_epoch: Option<LeaderEpoch>,
    pending: Pending,
    size: u64,
}

impl Plan {
    pub(super) fn after(latest_epoch: Option<LeaderEpoch>) -> Plan {
        Plan {
            latest_epoch,
            ..Plan::default()
        }
    }

    pub(super) fn add(&mut self, batch: &Batch, base_offset: Offset, max_timestamp: i64, epoch: LeaderEpoch) {
        let size = batch.bytes().len() as u64;
        let last_offset = base_offset
            .0
            .saturating_add(i64::from(batch.header().last_offset_delta));
        self.placed.push(Placed {
            // Relative to the end of the segment until that is known.
            position: self.size,
            size,
            base_offset,
            last_offset: Offset(last_offset),
            max_timestamp,
        });
        self.begin_epoch(epoch, base_offset);
        self.size += size;
    }

    /// An epoch begins at an offset, unless it has begun.
    pub(super) fn begin_epoch(&mut self, epoch: LeaderEpoch, start_offset: Offset) {
        if self.latest_epoch < Some(epoch) {
            self.latest_epoch = Some(epoch);
            self.epochs.push((epoch, start_offset));
        }
    }

    /// A message of magic 0 or 1, as it is: it has neither epoch nor producer. Yields the offset after it.
    fn add_message(&mut self, message: &Entry, log_end_offset: Offset) -> Result<Offset, AppendError> {
        let (found, last_offset) = (first_offset(message), message.last_offset());
        if found < log_end_offset {
            return Err(AppendError::OffsetOrder {
                found,
                log_end_offset,
            });
        }
        let size = message.bytes().len() as u64;
        self.placed.push(Placed {
            position: self.size,
            size,
            base_offset: found,
            last_offset,
            max_timestamp: message.max_timestamp(),
        });
        self.size += size;
        last_offset
            .checked_add(1)
            .ok_or(AppendError::OffsetsExhausted(last_offset))
    }
}

impl Log {
    /// Appends what a client or a coordinator sent: offsets, epoch and where needed times are given to it here
    /// (rules 3 to 16, 21 to 28).
    pub fn append_as_leader(
        &mut self,
        records: &Bytes,
        origin: Origin,
        leader_epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let judged = JudgedBatches::judge(records, &self.config, origin, now_ms)?;
        self.append_judged(&judged, leader_epoch)
    }

    /// The same for what was judged before, by the configuration of that moment.
    pub fn append_judged(
        &mut self,
        judged: &JudgedBatches,
        leader_epoch: LeaderEpoch,
    ) -> Result<Appended, AppendError> {
        self.check_writable()?;
        if let Some(newest) = self.latest_epoch().filter(|newest| *newest > leader_epoch) {
            return Err(AppendError::LeaderEpoch {
                found: leader_epoch,
                newest,
            });
        }
        let &JudgedBatches {
            ref batches,
            origin,
            now_ms,
            append_time,
            mirrored_after,
        } = judged;
        if let Some(after) = mirrored_after {
            return self.append_copies(judged, after, leader_epoch);
        }
        let mut plan = Plan::after(self.latest_epoch());
        let mut prefixes = Vec::with_capacity(batches.len());
        let mut next = self.view.log_end_offset;
        for Judged {
            batch,
            timestamps,
            max_timestamp,
            ..
        } in batches
        {
            plan.add(batch, next, *max_timestamp, leader_epoch);
            prefixes.push(BatchPrefix::new(batch, next, leader_epoch, *timestamps));
            // The leader epoch in its header is still the client's.
            let ours = |sent: ProducerBatch| ProducerBatch { leader_epoch, ..sent };
            if let Some(produced) = produced(batch, next, *max_timestamp).map(ours)
                && let Some(known) = self.judge_producer(&mut plan, &produced, origin)?
            {
                return Ok(duplicate(&known, append_time));
            }
            next = after(next, batch)?;
        }
        if origin != Origin::Raft {
            self.check_segment_size(plan.size)?;
        }
        let mut slices = Vec::with_capacity(batches.len() * 2);
        for (Judged { batch, .. }, prefix) in batches.iter().zip(&prefixes) {
            let patched = prefix.as_bytes();
            slices.push(IoSlice::new(patched));
            slices.push(IoSlice::new(
                batch.bytes().get(patched.len()..).unwrap_or_default(),
            ));
        }
        Ok(Appended {
            log_append_time_ms: append_time.then_some(now_ms),
            ..self.write(plan, &slices, now_ms)?
        })
    }

    /// Appends what the leader sent, offsets and all (rules 18, 20). Bytes behind the last whole batch are left out: a
    /// fetch response may be cut off anywhere. So are batches that cannot be in one segment with the first.
    pub fn append_as_follower(&mut self, records: &Bytes, now_ms: i64) -> Result<Appended, AppendError> {
        self.check_writable()?;
        let mut plan = Plan::after(self.latest_epoch());
        let mut next = self.view.log_end_offset;
        for entry in entries(records) {
            let entry = match entry {
                Err(BatchError::Truncated { .. }) if !plan.placed.is_empty() => break,
                entry => entry.map_err(AppendError::Corrupt)?,
            };
            entry.verify_crc().map_err(AppendError::Corrupt)?;
            let Entry::Batch(batch) = entry else {
                next = plan.add_message(&entry, next)?;
                continue;
            };
            let header = batch.header();
            if header.base_offset < next || header.last_offset_delta < 0 {
                return Err(AppendError::OffsetOrder {
                    found: header.base_offset,
                    log_end_offset: next,
                });
            }
            if !self.can_join(&plan, header.last_offset()) {
                break;
            }
            // A mirrored gap belongs to the epoch of the batch behind it. So does a gap at the start of the log, where an
            // unknown epoch would let a former leader keep uncommitted records.
            if !self.config.cleanup.compact || next == self.view.log_start_offset {
                plan.begin_epoch(header.leader_epoch, next);
            }
            plan.add(
                &batch,
                header.base_offset,
                header.max_timestamp,
                header.leader_epoch,
            );
            if let Some(produced) = produced(&batch, header.base_offset, header.max_timestamp) {
                self.producers.judge(
                    &mut plan.pending,
                    &produced,
                    Judge::Log,
                    crate::producers::dedupe_window(),
                )?;
            }
            next = after(header.base_offset, &batch)?;
        }
        let whole = usize::try_from(plan.size).unwrap_or(usize::MAX);
        let slices = [IoSlice::new(records.get(..whole).unwrap_or_default())];
        self.write(plan, &slices, now_ms)
    }

    /// Whether a batch that ends at `last_offset` fits into the segment that will hold what is planned.
    fn can_join(&self, plan: &Plan, last_offset: Offset) -> bool {
        let end = self.view.log_end_offset;
        plan.placed
            .first()
            .is_none_or(|first| match can_hold(end, first.last_offset) {
                true => can_hold(end, last_offset),
                false => can_hold(first.base_offset, last_offset),
            })
    }

    fn check_writable(&mut self) -> Result<(), AppendError> {
        if self.state == WriteState::Offline {
            return Err(AppendError::Offline);
        }
        Ok(self.clear_leftovers()?)
    }

    /// Judges a batch's producer; yields the batch it repeats.
    fn judge_producer(
        &self,
        plan: &mut Plan,
        batch: &ProducerBatch,
        origin: Origin,
    ) -> Result<Option<ProducedBatch>, AppendError> {
        let id = batch.producer_id;
        let judge = match origin {
            Origin::Client if !self.knows_sequence(id) && self.producer_epoch(id) == Some(batch.epoch) => {
                Judge::Epochs
            }
            Origin::Client => Judge::Client,
            Origin::Coordinator | Origin::Raft => Judge::Epochs,
        };
        if let Some(known) = self
            .producers
            .duplicate_of(batch)
            .filter(|_| origin == Origin::Client)
        {
            return Ok(Some(known));
        }
        self.producers
            .judge(&mut plan.pending, batch, judge, crate::producers::dedupe_window())?;
        Ok(None)
    }

    fn check_segment_size(&self, size: u64) -> Result<(), AppendError> {
        let limit = self.config.segment_bytes;
        if size <= u64::from(limit) {
            return Ok(());
        }
        Err(AppendError::LargerThanSegment {
            size: usize::try_from(size).unwrap_or(usize::MAX),
            limit,
        })
    }

    /// Writes what was planned, and makes it seen.
    pub(super) fn write(
        &mut self,
        plan: Plan,
        slices: &[IoSlice<'_>],
        now_ms: i64,
    ) -> Result<Appended, AppendError> {
        let Plan {
            mut placed,
            epochs,
            pending,
            size,
            ..
        } = plan;
        let (Some(first), Some(last)) = (placed.first(), placed.last()) else {
            return Err(AppendError::Batch("no record batch to append".to_owned()));
        };
        let (first_offset, last_offset) = (first.base_offset, last.last_offset);
        let max_timestamp = placed.iter().map(|batch| batch.max_timestamp).max().unwrap_or(-1);
        let active = self.segment_for(first_offset, last_offset, (size, max_timestamp), now_ms)?;
        self.reserve_room(&active);
        self.note_epochs(&epochs);
        let start = active.size();
        for batch in &mut placed {
            batch.position += start;
        }
        let path = self.write_path(size);
        if let Err(error) = active.append(slices, &placed, self.config.index_interval_bytes, path) {
            // A file that could not be opened was not written.
            if active.is_kept_open() {
                self.state = WriteState::Torn;
            }
            return Err(error.into());
        }
        self.view.log_end_offset = Offset(last_offset.0.saturating_add(1));
        let aborted = self.producers.commit(pending, now_ms);
        active.add_aborted(&aborted);
        let bytes = usize::try_from(size).unwrap_or(usize::MAX);
        Ok(Appended {
            first_offset,
            last_offset,
            log_append_time_ms: None,
            duplicate: false,
            bytes,
        })
    }

    /// The active segment, after a roll where one is due (rule 102).
    fn segment_for(
        &mut self,
        first_offset: Offset,
        last_offset: Offset,
        (bytes, max_timestamp): (u64, i64),
        now_ms: i64,
    ) -> Result<Arc<Segment>, AppendError> {
        let active = self.active();
        let question = RollQuestion {
            bytes,
            max_timestamp,
            last_offset,
            now_ms,
            segment_bytes: u64::from(self.config.segment_bytes),
            segment_ms: self.config.roll_ms().saturating_sub(self.jitter_ms(&active)),
            limits: self.config.index_limits(),
        };
        if !active.should_roll(&question) {
            return Ok(active);
        }
        // Where the leader's log was compacted, or is a copy, there is a gap: it lies in a segment, and never between two,
        // where it would look like a loss. Only one that no segment can span is between two, behind an empty one.
        let end = self.view.log_end_offset;
        if is_leap(end, first_offset) {
            self.roll_to(end, now_ms)?;
        }
        let base_offset = if can_hold(end, last_offset) {
            end
        } else {
            first_offset
        };
        self.roll_to(base_offset, now_ms)?;
        Ok(self.active())
    }

    /// What is taken off `segment.ms` for a segment, so that not all partitions roll at once: by its name and base
    /// offset, since nothing here is random.
    fn jitter_ms(&self, segment: &Segment) -> i64 {
        let most = self.config.segment_jitter_ms;
        if most <= 0 {
            return 0;
        }
        let name = self.place.topic_partition.to_string();
        let hash = crc32c_append(crc32c(name.as_bytes()), &segment.base_offset().0.to_be_bytes());
        i64::from(hash) % most.saturating_add(1).max(1)
    }
}

/// Judges all batches of a record set; a client sends exactly one (rule 1).
fn judge_all(records: &Bytes, rules: &Rules<'_>) -> Result<Vec<Judged>, AppendError> {
    let mut judged = Vec::with_capacity(1);
    for batch in batches(records) {
        if rules.origin == Origin::Client && !judged.is_empty() {
            return Err(AppendError::Batch(
                "expected exactly one record batch per partition, got more than one".to_owned(),
            ));
        }
        judged.push(rules.judge(batch.map_err(AppendError::Corrupt)?)?);
    }
    match judged.is_empty() {
        true => Err(AppendError::Batch(
            "expected exactly one record batch per partition, got none".to_owned(),
        )),
        false => Ok(judged),
    }
}

/// The offset after a batch that begins at `base`.
fn after(base: Offset, batch: &Batch) -> Result<Offset, AppendError> {
    let count = i64::from(batch.header().last_offset_delta).saturating_add(1);
    base.checked_add(count).ok_or(AppendError::OffsetsExhausted(base))
}

/// What a batch means to its producer.
fn produced(batch: &Batch, first_offset: Offset, timestamp: i64) -> Option<ProducerBatch> {
    let load = || Ok::<_, Infallible>(Some(batch.clone()));
    let Ok(produced) = producer_batch(batch.header(), first_offset, timestamp, load);
    produced
}

fn duplicate(known: &ProducedBatch, append_time: bool) -> Appended {
    Appended {
        first_offset: known.first_offset(),
        last_offset: known.last_offset,
        log_append_time_ms: append_time.then_some(known.timestamp),
        duplicate: true,
        bytes: 0,
    }
}
