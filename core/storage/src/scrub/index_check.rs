//! Compares the indexes of a segment with its batches, as those go by.
//!
//! Entries are judged by what they claim, not against an index built anew: the interval may have been another one, and Apache
//! Kafka chooses other entries.

use std::io;
use std::path::PathBuf;

use super::window::Window;
use crate::log::SealedSegment;
use crate::segment::{
    FileKind, IndexEntry, Indexes, OffsetEntry, Placed, Scanned, TimeEntry, absolute, encode_transactions,
};

/// The entries of an index file, up to the first that is out of order.
#[derive(Debug)]
struct Entries<E> {
    window: Window,
    position: u64,
    next: Option<E>,
    last: Option<E>,
    is_wrong: bool,
}

impl<E: IndexEntry> Entries<E> {
    fn open(sealed: &SealedSegment, kind: FileKind) -> io::Result<Entries<E>> {
        let mut window = Window::open(&*sealed.disk, &sealed.segment.files().path(kind))?;
        Ok(Entries {
            next: E::decode(window.at(0, E::SIZE)?),
            is_wrong: window.is_missing(),
            position: 0,
            last: None,
            window,
        })
    }

    fn take_if(&mut self, is_due: impl Fn(&E) -> bool) -> io::Result<Option<E>> {
        let Some(entry) = self.next.filter(is_due) else {
            return Ok(None);
        };
        self.position += E::SIZE as u64;
        self.next = E::decode(self.window.at(self.position, E::SIZE)?).filter(|next| next.follows(&entry));
        self.last = Some(entry);
        Ok(self.last)
    }

    /// Whether each entry has met its batch.
    fn fits(&self) -> bool {
        !self.is_wrong && self.position == self.window.length()
    }
}

/// See the module.
#[derive(Debug)]
pub(super) struct IndexCheck {
    offsets: Entries<OffsetEntry>,
    times: Entries<TimeEntry>,
    pub(super) rebuilt: Indexes,
    interval: u32,
    /// The bytes between the last entry and the last batch, and the most between two entries.
    unindexed: u64,
    widest: u64,
    /// Brokers that wrote the formats 0 and 1 named other offsets in their indexes, or kept none of times.
    has_legacy: bool,
}

impl IndexCheck {
    pub(super) fn open(sealed: &SealedSegment) -> io::Result<IndexCheck> {
        // Whatever the interval is by now, no more entries are kept in memory than an index may have.
        let entries_max = u64::from(sealed.config.segment_index_bytes) / OffsetEntry::SIZE as u64;
        let least = u32::try_from(sealed.size() / entries_max.max(1)).unwrap_or(u32::MAX);
        let interval = sealed.config.index_interval_bytes.max(least);
        Ok(IndexCheck {
            offsets: Entries::open(sealed, FileKind::OffsetIndex)?,
            times: Entries::open(sealed, FileKind::TimeIndex)?,
            rebuilt: Indexes::new(sealed.segment.base_offset()),
            interval,
            unindexed: 0,
            widest: interval.into(),
            has_legacy: false,
        })
    }

    /// Takes the next batch in.
    pub(super) fn take(&mut self, sealed: &SealedSegment, batch: &Scanned) -> io::Result<()> {
        let offset = |relative| absolute(sealed.segment.base_offset(), relative);
        self.rebuilt.take(&Placed::from(batch), self.interval);
        self.has_legacy |= batch.header.is_none();
        let indexed = self.offsets.last.map_or(0, |entry| entry.position);
        self.unindexed = batch.position.saturating_sub(indexed.into());
        while let Some(entry) = self.offsets.take_if(|it| u64::from(it.position) < batch.end())? {
            // Apache Kafka has named the last offset of several batches that it appended at once.
            let is_ahead = (batch.base_offset..sealed.end).contains(&offset(entry.relative_offset));
            self.offsets.is_wrong |=
                u64::from(entry.position) != batch.position || !(is_ahead || self.has_legacy);
            self.widest = self.widest.max(std::mem::take(&mut self.unindexed));
        }
        while let Some(entry) = self
            .times
            .take_if(|it| offset(it.relative_offset) <= batch.last_offset)?
        {
            self.times.is_wrong |= self.rebuilt.largest() != Some((entry.timestamp, batch.last_offset));
        }
        Ok(())
    }

    /// The first place behind `position` where the index says that a batch begins.
    pub(super) fn batch_after(&mut self, position: u64) -> io::Result<Option<u64>> {
        while self
            .offsets
            .take_if(|it| u64::from(it.position) <= position)?
            .is_some()
        {}
        Ok(self.offsets.next.map(|entry| entry.position.into()))
    }

    /// The files that do not fit, once all batches went by.
    pub(super) fn wrong(&self, sealed: &SealedSegment) -> io::Result<Vec<PathBuf>> {
        let files = sealed.segment.files();
        let largest = self.rebuilt.largest().map(|(timestamp, _)| timestamp);
        let ends_right = self.times.last.map(|entry| entry.timestamp) == largest;
        // Memory has them since the log was opened, or since their markers were appended.
        let aborted = encode_transactions(&sealed.segment.aborted()?);
        let mut stored = Window::open(&*sealed.disk, &files.transaction_index())?;
        let has_aborted =
            stored.length() == aborted.len() as u64 && stored.copy(0..stored.length())? == aborted;
        let judged = [
            (
                FileKind::OffsetIndex,
                self.offsets.fits() && self.unindexed <= self.widest,
            ),
            (
                FileKind::TimeIndex,
                self.has_legacy || self.times.fits() && ends_right,
            ),
            (FileKind::TransactionIndex, has_aborted),
        ];
        let wrong = judged.into_iter().filter(|(_, fits)| !fits);
        Ok(wrong.map(|(kind, _)| files.path(kind)).collect())
    }
}
