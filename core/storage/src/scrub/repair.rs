//! Writes a damaged segment anew, from its own sound batches and a peer's for the holes, and puts it in place.
//!
//! To the log a repair is a cleaning: it goes through the same gate, and uses the same names and the same exchange. So the
//! host must not have both at one log at a time.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;
use wire::records::{Batch, ControlRecordType, Entry};

use super::window::{CHUNK, Window};
use super::{Filling, Findings, SealedSegment, Unfit};
use crate::cleaner::Output;
use crate::log::{Exchange, LogToClean, ReadError};
use crate::producers::marker_of;
use crate::segment::{CLEANED, FileKind, can_hold, encode_transactions, remove_unfinished};

/// Why a repair does not go on.
#[derive(Debug, thiserror::Error)]
pub enum RepairError {
    /// The log was cut, closed or deleted, or old segments have left it.
    #[error("the log changed during the repair")]
    Overtaken,
    /// The findings no longer hold: the segment has to be checked again.
    #[error("the file has changed since it was checked")]
    Outdated,
    /// Several whole segments are missing.
    #[error("the missing records exceed the size of one segment")]
    TooLarge,
    /// What the peer has sent.
    #[error("cannot use the records from the other broker: {0}")]
    Peer(#[from] Unfit),
    /// The disk.
    #[error(transparent)]
    Disk(#[from] io::Error),
}

/// What a step has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairProgress {
    /// A part of the work.
    Moved,
    /// Nothing: [`Repair::take`] has to bring batches first.
    Wants {
        /// For the hole with this number.
        hole: usize,
        /// From here on.
        offset: Offset,
    },
    /// The new segment is in place: [`Log::take_cleaned`](crate::Log::take_cleaned) has to follow.
    Exchanged,
}

/// See the module. Whoever does not drive it to its end calls [`LogToClean::tidy`].
#[derive(Debug)]
pub struct Repair {
    log: LogToClean,
    sealed: SealedSegment,
    window: Window,
    output: Output,
    /// The holes that are left, with their numbers.
    fillings: VecDeque<(usize, Filling)>,
    /// How far the old file is dealt with, and the least offset that may follow.
    position: u64,
    next: Offset,
    /// The markers of aborted transactions that the new segment does not have so far.
    unseen: BTreeSet<Offset>,
    /// Whether a peer has brought others: those of a segment that has vanished with its indexes.
    has_new_aborts: bool,
}

impl Repair {
    /// Makes the new files. `fillings` are those of [`Findings::fillings`], and have taken nothing. The segment has to be
    /// durable in its own file: a journal must not be needed to complete it.
    pub fn begin(
        log: &LogToClean,
        findings: &Findings,
        fillings: Vec<Filling>,
    ) -> Result<Repair, RepairError> {
        let sealed = findings.sealed.clone();
        let entered = log.pass.enter().filter(|_| log.flushed_end >= sealed.end);
        let mut exchange = entered.ok_or(RepairError::Overtaken)?;
        exchange.settle()?;
        remove_unfinished(&*log.disk, &log.dir)?;
        let files = sealed.segment.files().clone();
        Ok(Repair {
            window: Window::open(&*log.disk, &sealed.path())?,
            output: Output::create(&log.disk, files, log.config.index_interval_bytes)?,
            fillings: fillings.into_iter().enumerate().collect(),
            position: 0,
            next: sealed.offsets().start,
            unseen: sealed
                .segment
                .aborted()?
                .iter()
                .map(|it| it.last_offset)
                .collect(),
            has_new_aborts: false,
            log: log.clone(),
            sealed,
        })
    }

    /// Does a part of the work. After an error it is over.
    pub fn step(&mut self) -> Result<RepairProgress, RepairError> {
        let hole = self
            .fillings
            .front()
            .map(|(_, filling)| filling.hole.positions.start);
        let sound_upto = hole.unwrap_or(self.sealed.size());
        // Before the gate: a failing disk may take long to read, and whoever cuts the log waits there.
        let copied = self.copy(sound_upto.min(self.position + CHUNK as u64));
        let pass = self.log.pass.clone();
        let mut exchange = pass.enter().ok_or(RepairError::Overtaken)?;
        copied?;
        self.output.write()?;
        let base = self.sealed.offsets().start;
        let last = Offset(self.next.0.saturating_sub(1)).max(base);
        if i32::try_from(self.output.size()).is_err() || !can_hold(base, last) {
            return Err(RepairError::TooLarge);
        }
        if self.position < sound_upto {
            return Ok(RepairProgress::Moved);
        }
        let Some((hole, filling)) = self.fillings.front() else {
            self.exchange(&mut exchange)?;
            return Ok(RepairProgress::Exchanged);
        };
        if let Some(offset) = filling.wants() {
            return Ok(RepairProgress::Wants { hole: *hole, offset });
        }
        filling.verdict()?;
        self.position = filling.hole.positions.end;
        self.fillings.pop_front();
        Ok(RepairProgress::Moved)
    }

    /// Takes what a peer has sent after [`RepairProgress::Wants`].
    pub fn take(&mut self, records: &Bytes) -> Result<(), RepairError> {
        let (_, filling) = self.fillings.front_mut().ok_or(RepairError::Outdated)?;
        filling.take_each(records, |batch, bytes| {
            let control = Batch::parse(&bytes)
                .ok()
                .filter(|it| it.header().attributes.is_control());
            if control
                .and_then(|it| marker_of(&it))
                .is_some_and(|it| it.kind == ControlRecordType::Abort)
            {
                self.has_new_aborts |= !self.unseen.remove(&batch.last_offset);
            }
            self.next = batch.next_offset();
            self.output
                .add(bytes, (batch.base_offset, batch.last_offset), batch.max_timestamp);
        })?;
        Ok(())
    }

    /// Takes over the segment's own batches that begin before a position, and checks them once more.
    fn copy(&mut self, upto: u64) -> Result<(), RepairError> {
        while self.position < upto {
            let batch = self.window.verified(self.position)?.ok();
            let batch = batch.filter(|it| self.sealed.misplaced(it, self.next..self.sealed.end).is_none());
            let batch = batch.ok_or(RepairError::Outdated)?;
            let bytes = self.window.copy(batch.position..batch.end())?;
            // A large batch has been read from the disk a second time.
            let entry = Entry::parse(&bytes).ok().filter(|it| it.verify_crc().is_ok());
            let max_timestamp = entry.ok_or(RepairError::Outdated)?.max_timestamp();
            self.output
                .add(bytes, (batch.base_offset, batch.last_offset), max_timestamp);
            self.unseen.remove(&batch.last_offset);
            (self.position, self.next) = (batch.end(), batch.next_offset());
        }
        Ok(())
    }

    fn exchange(&mut self, exchange: &mut Exchange) -> io::Result<()> {
        let old = &self.sealed.segment;
        // Without its marker a consumer would take all that the producer wrote later for aborted too.
        let mut aborted = Arc::unwrap_or_clone(old.aborted()?);
        aborted.retain(|it| !self.unseen.contains(&it.last_offset));
        if self.has_new_aborts {
            let written = self.log.disk.open_read(&old.files().ending_in(CLEANED).log())?;
            aborted.extend(
                self.log
                    .aborted_in(old.base_offset(), &*written)
                    .map_err(ReadError::into_io)?,
            );
            aborted.sort_by_key(|it| it.last_offset);
            aborted.dedup_by_key(|it| it.last_offset);
        }
        // What readers of the old segment go on with has to be there.
        self.log.disk.open_or_create(&self.sealed.path())?;
        if old.largest_timestamp().is_err() {
            old.set_largest_timestamp(None);
        }
        let (new, old) = (std::slice::from_mut(&mut self.output), std::slice::from_ref(old));
        let exchanged = Output::exchange(new, &self.log, aborted, old, exchange);
        exchanged.map_err(ReadError::into_io)
    }
}

impl Findings {
    /// Replaces the indexes that do not fit, each atomically. That needs no peer, and the batches are not touched. After an
    /// error the segment has to be checked again.
    pub fn rebuild_indexes(&mut self, log: &LogToClean) -> Result<(), RepairError> {
        let _exchange = log.pass.enter().ok_or(RepairError::Overtaken)?;
        let mut indexes = self.rebuilt.take().ok_or(RepairError::Outdated)?;
        let (disk, segment) = (&*log.disk, &self.sealed.segment);
        let (files, temporary) = (segment.files(), segment.files().ending_in(".tmp"));
        let is_wrong = |kind| self.wrong_indexes.contains(&files.path(kind));
        let written = indexes.finish(disk, &temporary)?;
        for (kind, file) in [FileKind::OffsetIndex, FileKind::TimeIndex]
            .into_iter()
            .zip(written)
        {
            if is_wrong(kind) {
                file.sync_data()?;
                disk.rename(&temporary.path(kind), &files.path(kind))?;
            } else {
                disk.remove_file(&temporary.path(kind))?;
            }
        }
        if is_wrong(FileKind::TimeIndex) {
            segment.set_largest_timestamp(indexes.largest());
        }
        if is_wrong(FileKind::TransactionIndex) {
            disk.replace(
                &files.transaction_index(),
                &encode_transactions(&segment.aborted()?),
            )?;
        }
        Ok(disk.sync_dir(&log.dir)?)
    }
}
