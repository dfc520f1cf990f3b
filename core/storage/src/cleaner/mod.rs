//! Compaction: of the records with one key the newest stays (rules 113 to 121).
//!
//! A cleaning notes the newest offset of each key in what is new in a log, as far as its memory goes, and then writes the log
//! anew from its start up to there, group of segments by group, without what is superseded. It is driven step by step: between
//! two steps whoever drives it may wait, or give it up. It needs the log for nothing but [`Log::to_clean`] before and
//! [`Log::take_cleaned`] after each exchange.
//!
//! [`Log::to_clean`]: crate::Log::to_clean
//! [`Log::take_cleaned`]: crate::Log::take_cleaned

mod batches;
mod dirt;
mod filter;
mod groups;
mod key_hash;
mod latest;
mod output;
mod outputs;
mod reading;
#[cfg(test)]
mod tests;
mod tombstones;
mod transactions;

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use wire::records::BatchHeader;

use crate::log::{Exchange, LogToClean, ReadError};
use crate::segment::{Segment, remove_unfinished};
pub use batches::{AbortCheck, BatchCleaner};
pub use dirt::Dirt;
use filter::{Fate, Filter, Position};
use key_hash::KeyHasher;
use latest::LatestOffsets;
pub(crate) use output::Output;
use outputs::Outputs;
use reading::{Go, Reading, Stored};
pub use tombstones::Tombstones;
use transactions::Transactions;

/// The least that is read at once.
const READ_MIN: usize = 4 << 10;

/// What a cleaning may take.
#[derive(Clone, Copy, Debug)]
pub struct CleanerLimits {
    /// The memory for the newest offset of each key, 24 bytes a key; no more than is needed is taken.
    pub map_bytes: usize,
    /// How full that may be, from 0 to 1.
    pub load_factor: f64,
    /// So much is read at a time.
    pub read_bytes: usize,
}

/// Why a cleaning does not go on.
#[derive(Debug, thiserror::Error)]
pub enum CleanError {
    /// The log was cut, closed or deleted meanwhile, or old segments have left it: nothing is wrong.
    #[error("the log changed during compaction")]
    Overtaken,
    /// The disk, or what is in the log.
    #[error(transparent)]
    Log(#[from] ReadError),
}

impl From<io::Error> for CleanError {
    fn from(error: io::Error) -> CleanError {
        CleanError::Log(error.into())
    }
}

/// What a step has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CleanProgress {
    /// So many bytes were read and written.
    Moved(u64),
    /// A segment is in the place of others: the log has to take it over.
    Exchanged,
    /// All is done.
    Done(Cleaned),
}

/// What a cleaning came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cleaned {
    /// Everything below was seen: where the next cleaning begins.
    pub upto: Offset,
    /// The bytes of the segments that were looked at.
    pub bytes_before: u64,
    /// What is left of them.
    pub bytes_after: u64,
}

/// A cleaning of one log; see the module.
#[derive(Debug)]
pub struct Cleaning {
    log: LogToClean,
    dirt: Dirt,
    read_bytes: usize,
    filter: Filter,
    work: Work,
    bytes_before: u64,
    bytes_after: u64,
}

#[derive(Debug)]
enum Work {
    /// What an earlier one has left is to be removed.
    Tidying,
    /// Keys are noted.
    Noting(Walk),
    /// No more keys are noted, but the log is read on until each transaction that counted as committed has shown its marker.
    Confirming(Walk),
    /// Segments are written anew, in groups that become one each.
    Writing {
        left: VecDeque<Range<usize>>,
        group: Option<Box<Group>>,
    },
}

/// A way through what is new in a log.
#[derive(Debug, Default)]
struct Walk {
    /// The number of the segment.
    index: usize,
    reading: Option<Reading>,
    transactions: Transactions,
}

/// Segments that become one.
#[derive(Debug)]
struct Group {
    range: Range<usize>,
    /// The one that is read.
    index: usize,
    reading: Option<Reading>,
    output: Outputs,
    /// Whether something is left out, or changed.
    differs: bool,
}

impl Cleaning {
    /// Begins to clean what [`LogToClean::look`] has found. `secret` is drawn for each cleaning, or who sends records could have
    /// some take the place of others. `None` where the log has to be synced first: [`LogToClean::needs_sync`].
    pub fn begin(
        log: LogToClean,
        dirt: Dirt,
        limits: CleanerLimits,
        secret: [u64; 2],
        now_ms: i64,
    ) -> Option<Cleaning> {
        if log.needs_sync(&dirt) {
            return None;
        }
        // Each record has an offset of its own.
        let records = dirt.upto.0.abs_diff(dirt.first_offset.0);
        let hasher = KeyHasher::new(secret);
        // A follower lets the first epoch begin at the log start offset, which is all that a log of one epoch needs.
        let oldest_epoch = log.reader.epoch_of(log.reader.log_start_offset());
        let only_epoch = oldest_epoch.filter(|_| oldest_epoch == log.reader.latest_epoch());
        let committed = log.producers.iter().filter_map(|(id, known)| {
            let last_offsets = known.batches().iter().map(|batch| batch.last_offset);
            Some((*id, last_offsets.filter(|last| *last < log.stable_end).max()?))
        });
        Some(Cleaning {
            filter: Filter {
                committed: committed.collect(),
                latest: LatestOffsets::new(hasher, limits.map_bytes, limits.load_factor, records),
                upto: dirt.first_offset,
                now_ms,
                deletions_kept_from: log.deletions_kept_from,
                producers: log.producers.clone(),
                transactions: Transactions::default(),
                aborted: Vec::new(),
                epoch: only_epoch.unwrap_or(LeaderEpoch::NONE),
            },
            read_bytes: limits.read_bytes.max(READ_MIN),
            work: Work::Tidying,
            bytes_before: 0,
            bytes_after: 0,
            log,
            dirt,
        })
    }

    /// Does a part of the work. After an error it is over, but while [`Cleaning::is_exchanging`]. Whoever does not go on calls
    /// [`Cleaning::give_up`].
    pub fn step(&mut self) -> Result<CleanProgress, CleanError> {
        let pass = self.log.pass.clone();
        let mut exchange = pass.enter().ok_or(CleanError::Overtaken)?;
        if exchange.is_decided() {
            exchange.settle()?;
            return Ok(CleanProgress::Exchanged);
        }
        match &mut self.work {
            Work::Tidying => {
                exchange.settle()?;
                remove_unfinished(&*self.log.disk, &self.log.dir)?;
                self.log.drop_idle_snapshots()?;
                self.work = Work::Noting(Walk {
                    index: self.log.reader.holder(self.dirt.first_offset),
                    ..Walk::default()
                });
                Ok(CleanProgress::Moved(0))
            }
            Work::Noting(_) => Ok(self.note()?),
            Work::Confirming(_) => Ok(self.confirm()?),
            Work::Writing { .. } => Ok(self.write(&mut exchange)?),
        }
    }

    /// Has somebody note up to where the log is clean, once all is done: not where it was cut since, or is another one.
    pub fn conclude(self, note: impl FnOnce(Offset) -> io::Result<()>) -> io::Result<()> {
        match self.log.pass.enter() {
            Some(_exchange) => note(self.filter.upto),
            None => Ok(()),
        }
    }

    /// Ends it before it is done. What is exchanged stays so; what is half written goes.
    pub fn give_up(self) -> io::Result<()> {
        self.log.tidy()
    }

    /// Whether a segment is about to take the place of others, for which something was lacking: the next step goes on with that.
    pub fn is_exchanging(&self) -> bool {
        self.log
            .pass
            .enter()
            .is_some_and(|exchange| exchange.is_decided())
    }

    /// Notes the keys of the next part of what is new.
    fn note(&mut self) -> Result<CleanProgress, ReadError> {
        let Work::Noting(walk) = &mut self.work else {
            return Ok(CleanProgress::Moved(0));
        };
        let Walk {
            index,
            reading,
            transactions,
        } = walk;
        let (log, first_offset) = (&self.log, self.dirt.first_offset);
        let segment = log.segments().get(*index);
        let Some(segment) = segment.filter(|segment| segment.base_offset() < self.dirt.upto) else {
            self.filter.upto = self.dirt.upto;
            self.work = Work::Confirming(std::mem::take(walk));
            return Ok(CleanProgress::Moved(0));
        };
        let current = match reading {
            Some(reading) => reading,
            None => {
                let from = first_offset.max(segment.base_offset());
                transactions.expect(log.reader.aborted_transactions(from, log.reader.end_of(*index))?);
                let (found, size) = segment.locate(from).map_err(|error| segment.unreadable(error))?;
                let start = found.map_or(size, |found| found.position);
                reading.insert(Reading::new(segment, start)?)
            }
        };
        if current.is_at_end() {
            *reading = None;
            *index += 1;
            return Ok(CleanProgress::Moved(0));
        }
        let Filter {
            latest, committed, ..
        } = &mut self.filter;
        let limit = log.config.decompression_limit;
        let mut full_at = None;
        let read = current.next(self.read_bytes, limit, |stored| {
            let header = stored.batch.header();
            if header.attributes.is_control() {
                return pass_marker(transactions, segment, stored);
            }
            if log.producers.contains_key(&header.producer_id) {
                let last = committed.entry(header.producer_id).or_default();
                *last = header.last_offset().max(*last);
            }
            if transactions.is_aborted(header) {
                return Ok(Go::On);
            }
            let unreadable = |error| ReadError::CorruptRecords(header.base_offset, error);
            let mut records = stored.batch.records(limit).map_err(unreadable)?;
            while let Some(record) = records.next_stored() {
                let record = record.map_err(unreadable)?;
                if let Some(key) = record.record.key.filter(|_| record.offset >= first_offset)
                    && latest.put(key, record.offset).is_err()
                {
                    full_at = Some(record.offset);
                    return Ok(Go::No);
                }
            }
            Ok(Go::On)
        })?;
        if let Some(offset) = full_at {
            // The rest comes with the next cleaning.
            self.filter.upto = offset;
            self.work = Work::Confirming(std::mem::take(walk));
        }
        Ok(CleanProgress::Moved(read))
    }

    /// Looks for markers in the next part of what follows. They are there, be it in the segment that is appended to: nothing
    /// of an open transaction is cleaned.
    fn confirm(&mut self) -> Result<CleanProgress, ReadError> {
        let Work::Confirming(walk) = &mut self.work else {
            return Ok(CleanProgress::Moved(0));
        };
        let segment = self.log.segments().get(walk.index);
        let Some(segment) = segment.filter(|_| walk.transactions.awaits_marker()) else {
            self.begin_writing()?;
            return Ok(CleanProgress::Moved(0));
        };
        let reading = match &mut walk.reading {
            Some(reading) => reading,
            None => walk.reading.insert(Reading::new(segment, 0)?),
        };
        if reading.is_at_end() {
            (walk.index, walk.reading) = (walk.index + 1, None);
            return Ok(CleanProgress::Moved(0));
        }
        let limit = self.log.config.decompression_limit;
        let read = reading.next(self.read_bytes, limit, |stored| {
            match stored.batch.header().attributes.is_control() {
                true => pass_marker(&mut walk.transactions, segment, stored),
                false => Ok(Go::On),
            }
        })?;
        Ok(CleanProgress::Moved(read))
    }

    /// From the start of the log on, or the segment that holds it, to where keys are known.
    fn begin_writing(&mut self) -> Result<(), ReadError> {
        let log = &self.log;
        let first = log.reader.holder(log.reader.log_start_offset());
        let after = log
            .segments()
            .partition_point(|segment| segment.base_offset() < self.filter.upto);
        // Where records were deleted up to inside of the active segment, that is where keys are known up to.
        let after = after.min(log.settled()).max(first);
        self.work = Work::Writing {
            left: groups::of(log, first..after)?,
            group: None,
        };
        Ok(())
    }

    /// Writes the next part anew.
    fn write(&mut self, exchange: &mut Exchange) -> Result<CleanProgress, ReadError> {
        let Work::Writing { left, group } = &mut self.work else {
            return Ok(CleanProgress::Moved(0));
        };
        let Some(current) = group else {
            // Segments that were replaced keep their room and their descriptors for as long as anybody has them.
            let done = left.front().map_or(0, |next| next.start);
            self.log.let_go_of(done);
            for range in left.iter_mut() {
                *range = range.start - done..range.end - done;
            }
            let Some(range) = left.front().cloned() else {
                return Ok(CleanProgress::Done(Cleaned {
                    upto: self.filter.upto,
                    bytes_before: self.bytes_before,
                    bytes_after: self.bytes_after,
                }));
            };
            *group = Some(Box::new(Group::begin(&self.log, range)?));
            left.pop_front();
            return Ok(CleanProgress::Moved(0));
        };
        if current.index < current.range.end {
            let read = current.read(&self.log, &mut self.filter, self.read_bytes)?;
            self.bytes_before += read;
            let written = current.output.write()?;
            self.bytes_after += written;
            return Ok(CleanProgress::Moved(read + written));
        }
        let aborted = std::mem::take(&mut self.filter.aborted);
        let Some(mut written) = group.take() else {
            return Ok(CleanProgress::Moved(0));
        };
        if !written.differs && written.range.len() == 1 {
            // As good as what is there.
            remove_unfinished(&*self.log.disk, &self.log.dir)?;
            return Ok(CleanProgress::Moved(0));
        }
        let old = self.log.segments().get(written.range).unwrap_or_default();
        Output::exchange(&mut written.output.all, &self.log, aborted, old, exchange)?;
        Ok(CleanProgress::Exchanged)
    }
}

/// Fails where a marker aborts records that are noted as the newest of their keys: they would take the place of committed ones.
fn pass_marker(transactions: &mut Transactions, segment: &Segment, stored: &Stored) -> Result<Go, ReadError> {
    if transactions.is_unlisted_abort(&stored.batch) {
        return Err(ReadError::UnlistedAbort {
            segment: segment.base_offset(),
            marker: stored.batch.header().base_offset,
        });
    }
    transactions.marker(&stored.batch);
    Ok(Go::On)
}

impl Group {
    fn begin(log: &LogToClean, range: Range<usize>) -> io::Result<Group> {
        let output = Outputs::begin(log, log.segments().get(range.clone()).unwrap_or_default())?;
        Ok(Group {
            index: range.start,
            range,
            reading: None,
            output,
            differs: false,
        })
    }

    /// Takes the next part in. Yields how much was read.
    fn read(&mut self, log: &LogToClean, filter: &mut Filter, most: usize) -> Result<u64, ReadError> {
        let Some(segment) = log.segments().get(self.index) else {
            return Ok(0);
        };
        let reading = match &mut self.reading {
            Some(reading) => reading,
            None => {
                let (from, to) = (segment.base_offset(), log.reader.end_of(self.index));
                let aborted = log.reader.aborted_transactions(from, to)?;
                filter.transactions.expect(aborted);
                self.reading.insert(Reading::new(segment, 0)?)
            }
        };
        if reading.is_at_end() {
            self.reading = None;
            self.index += 1;
            return Ok(0);
        }
        let later = log.segments().get(self.index + 1..self.range.end);
        let is_filled = |segment: &Arc<Segment>| segment.size() > 0;
        let has_later = later.unwrap_or_default().iter().any(is_filled);
        let (output, differs) = (&mut self.output, &mut self.differs);
        reading.next(most, log.config.decompression_limit, |stored| {
            let position = match stored.is_last && !has_later {
                true => Position::Last,
                false => Position::Before,
            };
            let fate = filter.judge(&stored.batch, position, &log.config);
            let unreadable = |error| ReadError::CorruptRecords(stored.batch.header().base_offset, error);
            let fate = fate.map_err(unreadable)?;
            *differs |= fate != Fate::Stays;
            take(output, log, stored, fate)?;
            Ok(Go::On)
        })
    }
}

fn take(output: &mut Outputs, log: &LogToClean, stored: &Stored, fate: Fate) -> io::Result<()> {
    let header = *stored.batch.header();
    let (bytes, header): (Bytes, BatchHeader) = match fate {
        Fate::Goes => return Ok(()),
        Fate::Stays => (stored.bytes.clone(), header),
        Fate::Becomes(bytes) => {
            let rewritten = BatchHeader::parse(&bytes).unwrap_or(header);
            (bytes, rewritten)
        }
    };
    output.add(log, bytes, &header)
}
