//! Reads a segment after a crash, and truncates it at the first batch that is not sound. Kafka's `LogSegment.recover`.

use std::io::{self, IoSlice};
use std::ops::Range;

use disk::DiskFile;
use model::{LeaderEpoch, Offset};

use super::index::relative;
use super::{COPIED_AT_ONCE, Indexes, Placed, Progress, Scanned, Scanner, Segment, Step, torn, verify};
use crate::journal::aside;
use crate::producers::AbortedTransaction;

/// Names an empty file that is written before a truncation removes the only other sign that records were lost.
const MARKER: &str = "truncated-at-corrupt-batch-";

/// The offset in the name of such a file.
pub(crate) fn marked_offset(name: &str) -> Option<Offset> {
    name.strip_prefix(MARKER)?.parse().ok().map(Offset)
}

/// How a segment is recovered.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecoverHow {
    pub(crate) interval: u32,
    pub(crate) now_ms: i64,
    pub(crate) checksums: Checksums,
    /// Clients were told of what is below: it is not cut off without a copy.
    pub(crate) committed: Offset,
    /// Where the next segment, or else the checkpoints, say that this one ends.
    pub(crate) known_end: Option<Offset>,
    /// From this offset on, what the cache shows may not be what the disk holds.
    pub(crate) doubted_from: Option<Offset>,
    /// Whether the length of the file is known to be durable.
    pub(crate) is_synced: bool,
}

/// Whether a scan computes checksums: not of what this process has written itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Checksums {
    Verified,
    Skipped,
}

/// What a full scan has found.
#[derive(Debug)]
pub(crate) struct Recovered {
    /// The offset after the last sound batch.
    pub(crate) next_offset: Offset,
    /// The bytes behind it that were cut off, and why.
    pub(crate) cut: Option<(u64, String)>,
    /// Whether those began with a batch that was written whole, and damaged later.
    pub(crate) is_damaged: bool,
    /// Whether what follows `next_offset` may have been acknowledged, and is kept under another name.
    pub(crate) keeps_rest: bool,
}

impl Segment {
    /// Reads the segment behind what is known, keeping it up to the first batch that is not sound, and indexes that anew
    /// (rules 94, 95). `take` sees each batch that is kept, and yields what it aborts. The segment is active then.
    pub(crate) fn recover(
        &self,
        known: Progress,
        how: &RecoverHow,
        mut take: impl FnMut(&Scanned, &dyn DiskFile) -> io::Result<Vec<AbortedTransaction>>,
    ) -> io::Result<Recovered> {
        let file = self.log_file()?;
        let mut length = file.len()?;
        let mut scanner = Scanner::new(&*file, known.position, length);
        let (mut indexes, mut aborted, mut next_offset) = (known.indexes, known.aborted, known.next_offset);
        let mut doubted_from = how.doubted_from;
        let (mut is_damaged, mut epoch) = (false, LeaderEpoch::NONE);
        let fault = loop {
            let position = scanner.position();
            let step = scanner.step()?;
            let reached = |from: Offset| !matches!(&step, Step::Entry(entry) if entry.last_offset < from);
            if doubted_from.take_if(|from| reached(*from)).is_some() {
                // Eviction would take the pages before the position too, which are not in doubt.
                match step {
                    Step::End if how.is_synced => break None,
                    Step::End => file.sync_data()?,
                    Step::Entry(_) | Step::Broken(_) => file.reload(position)?,
                }
                length = file.len()?;
                scanner.reread(position, length);
                continue;
            }
            let mut entry = match step {
                Step::End => break None,
                Step::Broken(error) => {
                    is_damaged = torn::is_corrupt_header(&*file, position..length, next_offset)?;
                    break Some(error.to_string());
                }
                Step::Entry(entry) => entry,
            };
            let is_shifted = scanner.has_corrupt_offset(&entry, next_offset, how.known_end)?;
            let shifted = || is_shifted.then(|| format!("the batch at {next_offset} has a corrupt offset"));
            if let Some(fault) = self.fault(&entry, next_offset, &*file, how)?.or_else(shifted) {
                is_damaged = is_shifted && entry.base_offset > next_offset
                    || !torn::may_be_torn(&*file, &entry, next_offset)?;
                scanner.reread(position, length);
                break Some(fault);
            }
            entry.leader_epoch = scanner.plausible_epoch(&entry, epoch)?;
            epoch = entry.leader_epoch;
            aborted.extend(take(&entry, &*file)?);
            indexes.take(&Placed::from(&entry), how.interval);
            next_offset = entry.next_offset();
        };
        let sound = scanner.position();
        let keeps_rest = next_offset < how.committed || is_damaged;
        if sound < length {
            if is_damaged {
                self.mark_corruption(next_offset)?;
            }
            if keeps_rest {
                self.keep_end(&*file, sound..length, next_offset)?;
            }
            self.cut(sound)?;
        }
        self.write().size = sound;
        self.set_aborted(aborted);
        self.prepare_index_files(&indexes)?;
        self.activate(indexes, next_offset, how.now_ms)?;
        Ok(Recovered {
            next_offset,
            cut: fault.map(|fault| (length - sound, fault)),
            is_damaged,
            keeps_rest,
        })
    }

    fn mark_corruption(&self, offset: Offset) -> io::Result<()> {
        let dir = self.files.dir();
        self.disk.write(&dir.join(format!("{MARKER}{offset}")), &[])?;
        self.disk.sync_dir(dir)
    }

    fn prepare_index_files(&self, indexes: &Indexes) -> io::Result<()> {
        for path in [self.files.offset_index(), self.files.time_index()] {
            // It may be missing, or have entries of batches that are gone.
            let index = self.disk.open_or_create(&path)?;
            if indexes.is_unwritten() && !index.is_empty()? {
                index.set_len(0)?;
            }
        }
        Ok(())
    }

    /// What is wrong with an entry that a scan has found.
    fn fault(
        &self,
        entry: &Scanned,
        next_offset: Offset,
        file: &dyn DiskFile,
        how: &RecoverHow,
    ) -> io::Result<Option<String>> {
        // A legacy wrapper's first offset is inside it.
        let first = if entry.header.is_some() {
            entry.base_offset
        } else {
            entry.last_offset
        };
        if first < next_offset || relative(self.files.base_offset, entry.last_offset).is_none() {
            return Ok(Some(format!(
                "out of order offset {first}: the next offset is {next_offset}"
            )));
        }
        match how.checksums {
            Checksums::Verified => Ok(verify(file, entry)?.err().map(|error| error.to_string())),
            Checksums::Skipped => Ok(None),
        }
    }

    /// Copies what is about to be cut off to a file that no log reads, durably.
    fn keep_end(&self, file: &dyn DiskFile, range: Range<u64>, from: Offset) -> io::Result<()> {
        let dir = self.files.dir();
        let path = aside(&*self.disk, dir, &format!("{:020}.log", from.0))?;
        // Under this name the next start removes what a full disk has left of it.
        let unfinished = path.with_extension("tmp");
        let copy = self.disk.write(&unfinished, &[])?;
        let mut buffer = Vec::new();
        let mut position = range.start;
        while position < range.end {
            let length =
                usize::try_from(range.end - position).map_or(COPIED_AT_ONCE, |left| left.min(COPIED_AT_ONCE));
            buffer.resize(length, 0);
            file.read_exact_at(&mut buffer, position)?;
            copy.write_all_at(&[IoSlice::new(&buffer)], position - range.start)?;
            position += length as u64;
        }
        copy.sync_data()?;
        self.disk.rename(&unfinished, &path)?;
        self.disk.sync_dir(dir)
    }
}
