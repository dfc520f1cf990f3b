//! The journal of a log directory: the newest batches of dirty partitions go once more, one after the other, into one
//! file of written blocks, and one sync of that file makes all of them durable. The segments follow in the background.
//!
//! Two files of fixed size are written in turn, each in rounds of entries. When one is full, the other takes over, and
//! everything that the full one holds is made durable in the segments before it is written again: a *checkpoint*. What
//! counts as durable, and why:
//!
//! - A round counts when its file is synced, and never before. A round cut in the middle was acknowledged to nobody; its
//!   first entry that is not sound ends the file. Rounds begin at a page of their own, so that writing one cannot harm
//!   those before it.
//! - An entry holds what its log had beyond its durable end, in the files or here. So what is in no file is in an
//!   unbroken row of entries, and replaying them in order on what recovery has found brings all of it back, whatever
//!   of it had reached the files by itself: what the log has is passed over.
//! - A file is written again only after a checkpoint, and before it is, its first page and a small file beside the two say
//!   which entry comes first in it: what was there before counts no more, whatever a power cut makes of the first round.
//!   By these marks (`mark.rs`) a start knows what each file has to hold, so that one that is gone, blank, short or
//!   another one is not taken for one that nothing was written to.
//! - Files, names and snapshots that a log had not synced stay on its list when its batches are journaled: syncing a log
//!   by itself, between two rounds, makes all of it durable, sealed segments and names included. Recovery points and the
//!   removal of old segments go by what the files hold.
//! - An entry that is missing though later ones are there is damage, and is told. What follows in the same log does not
//!   fit then; other logs are brought back. The files are kept under other names, since they may hold the only copy.
//! - A roll needs no entry: recovery cuts at the first segment that is not whole, and replaying rolls where it must.
//!   Neither does a new start of the log: it is applied after replaying.
//! - What leaves a log at its end, and a log that is deleted, must not come back: before the first, after the second and
//!   before anything has the place again, [`Journal::void`] says durably that earlier entries of the partition count no
//!   more. Whoever truncates holds the journal from before the log is synced until it is cut, so that no round
//!   writes what is cut. A topic made anew under its old name has another id.
//! - The files are removed only when all that they hold is durable in the segments: after a clean end before that is
//!   noted, after a crash before anybody is served. That they say nothing any more is durable before the first one goes.
//! - Only a later round proves that a round was durable. Damage to the last one, or to all from some round on, looks like
//!   a crash at that point. The high watermark checkpoint then shows whose records are missing, but for the last seconds.
//!
//! A failed sync or write is final for the directory, as elsewhere (rule 109), but for want of space: then the round is
//! synced file by file, and its place is written again.

mod entry;
mod mark;
mod replay;
mod tail;
#[cfg(test)]
mod tests;
pub(crate) mod witness;

use std::collections::BTreeSet;
use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use bytes::BytesMut;
use model::Offset;

use disk::{Disk, DiskFile, HUGE_PAGE, UNCACHED_ALIGNMENT, aligned_bytes, write_directly};
use entry::PAGE;
pub use entry::{InRound, JournalHead, JournalKey, JournalKind};
use mark::{CLOSED, Mark, NOTE};
pub(crate) use replay::aside;
pub use replay::{
    JournalContent, JournalEntry, JournalReader, JournalRows, Replayed, has_journal, is_journal,
};
pub use tail::{Piece, Tail};
pub(crate) use tail::{Place, Reach};
pub use witness::JOURNAL_WITNESS;

/// The names of the two files. With a number at the end they would be those of partitions' folders.
const NAMES: [&str; 2] = ["gracchus-journal-a", "gracchus-journal-b"];
/// A paced fill is synced in parts of this size.
const FILL_PART: usize = 256 << 10;

/// The journal of a directory; see the module.
#[derive(Debug)]
pub struct Journal {
    halves: [Half; 2],
    /// The small file beside them.
    note: Arc<dyn DiskFile>,
    /// That of the newest turn.
    mark: Mark,
    /// The half that takes entries.
    filling: usize,
    next_sequence: u64,
    /// What is gathered for the next write, which starts at a page.
    buffer: BytesMut,
}

/// One of the two files.
#[derive(Debug)]
struct Half {
    file: Arc<dyn DiskFile>,
    /// The same for rounds, which are never read while the broker runs.
    direct: Option<Arc<dyn DiskFile>>,
    /// Where the next round begins; `None` until the mark of its turn is written.
    end: Option<u64>,
    /// Who has entries that replaying would find here.
    holds: BTreeSet<JournalKey>,
    /// Whether the segments have all of it.
    flushed: bool,
}

/// Partitions, and what of them is not durable.
pub type Round = [(JournalKey, Tail)];

/// Whether a round can be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takes {
    /// It can.
    Now,
    /// When a checkpoint has ended.
    Later,
    /// It is larger than a file.
    Never,
}

impl Journal {
    /// Makes the files, with `bytes` of room each, filled with zeros, so that writing to them changes no metadata of the
    /// file system. There must be none: what a crash left has been replayed and removed.
    ///
    /// `entropy` is where entries are numbered from. Nobody who sends records may know it, or he could write into them
    /// what a start takes for an entry of some other partition.
    pub fn create(disk: &dyn Disk, dir: &Path, bytes: u64, entropy: u64) -> io::Result<Journal> {
        Journal::create_paced(disk, dir, bytes, entropy, &|| false)
    }

    /// Like [`Journal::create`], but syncs the zeros in small parts while `is_paced`, so that other syncs of the same
    /// device never queue behind more than one part.
    pub fn create_paced(
        disk: &dyn Disk,
        dir: &Path,
        bytes: u64,
        entropy: u64,
        is_paced: &dyn Fn() -> bool,
    ) -> io::Result<Journal> {
        for name in [NAMES[0], NAMES[1], NOTE] {
            if disk.exists(&dir.join(name))? {
                return Err(io::Error::other("a journal already exists"));
            }
        }
        // No journal is used for so long that the numbers end.
        let first = entropy >> 2;
        let mark = Mark {
            journal: first,
            bytes: PAGE + bytes,
            turn: 1,
            first,
            before: first,
        };
        let made = || -> io::Result<Journal> {
            let halves = [
                Half::create(disk, &dir.join(NAMES[0]), &mark, is_paced)?,
                Half::create(disk, &dir.join(NAMES[1]), &Mark { turn: 0, ..mark }, is_paced)?,
            ];
            disk.sync_dir(dir)?;
            // From here on both have to be there.
            disk.replace(&dir.join(NOTE), &mark.page())?;
            witness::write(disk, dir)?;
            Ok(Journal {
                halves,
                note: disk.open(&dir.join(NOTE))?,
                mark,
                filling: 0,
                next_sequence: first,
                buffer: aligned_bytes(buffer_size(&mark)),
            })
        };
        made().inspect_err(|_| {
            // What is left takes room and says nothing.
            let _ = Journal::remove(disk, dir);
        })
    }

    /// Whether a round can be written now.
    pub fn takes(&self, round: &Round) -> Takes {
        self.has_room(round_size(round))
    }

    fn has_room(&self, size: u64) -> Takes {
        let other = &self.halves[1 - self.filling];
        if size > self.mark.bytes - PAGE {
            Takes::Never
        } else if self.fits(size) || other.flushed {
            Takes::Now
        } else {
            Takes::Later
        }
    }

    /// Whether it fits in the half that takes entries.
    fn fits(&self, size: u64) -> bool {
        let end = self.halves[self.filling].end.unwrap_or(PAGE);
        end.saturating_add(size) <= self.mark.bytes
    }

    /// Writes what of each log is durable nowhere, and makes it durable; [`crate::Log::mark_journaled`] has it counted.
    /// Only what [`Journal::takes`] may be written.
    pub fn write(&mut self, round: &Round) -> io::Result<()> {
        let written = self.write_round(round);
        if written.is_err() {
            // Some of it may be there, and would be found.
            let holds = &mut self.halves[self.filling].holds;
            holds.extend(round.iter().map(|(key, _)| key.clone()));
        }
        written
    }

    fn write_round(&mut self, round: &Round) -> io::Result<()> {
        let mut position = self.make_room(round_size(round))?;
        let mut sequence = self.next_sequence;
        for (key, tail) in round {
            position = self.make_space(position, entry::entry_size(key, tail.bytes()))?;
            let start = self.buffer.len();
            let number = (sequence, self.in_round(sequence));
            entry::begin(&mut self.buffer, number, JournalKind::Batches, key, tail.from());
            for piece in tail.pieces() {
                let length =
                    usize::try_from(piece.range.end - piece.range.start).map_err(io::Error::other)?;
                let at = self.buffer.len();
                self.buffer.resize(at + length, 0);
                let place = self.buffer.get_mut(at..).unwrap_or_default();
                piece.file.read_exact_at(place, piece.range.start)?;
            }
            entry::finish(&mut self.buffer, start);
            sequence += 1;
        }
        self.end_round(position, sequence, round.iter().map(|(key, _)| key))
    }

    /// Says durably that what was written of these partitions before counts no more. `false` when a checkpoint has to end
    /// first.
    pub fn void(&mut self, keys: &[JournalKey]) -> io::Result<bool> {
        let shown = |key: &&JournalKey| self.halves.iter().any(|half| half.holds.contains(key));
        let keys: Vec<_> = keys.iter().filter(shown).cloned().collect();
        if keys.is_empty() {
            return Ok(true);
        }
        let size = pages(keys.iter().map(|key| entry::entry_size(key, 0)).sum());
        if self.has_room(size) == Takes::Later {
            return Ok(false);
        }
        let mut position = self.make_room(size)?;
        let mut sequence = self.next_sequence;
        for key in &keys {
            position = self.make_space(position, entry::entry_size(key, 0))?;
            let start = self.buffer.len();
            let number = (sequence, self.in_round(sequence));
            entry::begin(&mut self.buffer, number, JournalKind::Void, key, Offset::ZERO);
            entry::finish(&mut self.buffer, start);
            sequence += 1;
        }
        self.end_round(position, sequence, keys.iter())?;
        Ok(true)
    }

    /// Ends the half that is being filled, where the other one is free, so that a checkpoint can begin.
    pub fn seal(&mut self) {
        if !self.halves[self.filling].flushed && self.halves[1 - self.filling].flushed {
            self.switch();
        }
    }

    /// Whose segments have to be made durable before the file that is full can be used again; `None` when none is.
    pub fn to_checkpoint(&self) -> Option<Vec<JournalKey>> {
        let full = &self.halves[1 - self.filling];
        (!full.flushed).then(|| full.holds.iter().cloned().collect())
    }

    /// All that [`Journal::to_checkpoint`] named is durable in the segments.
    pub fn checkpointed(&mut self) {
        self.halves[1 - self.filling].flushed = true;
    }

    /// Removes the files, durably. All that they hold is durable in the segments.
    pub fn remove(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        witness::remove(disk, dir)?;
        let note = dir.join(NOTE);
        let is_noted = disk.exists(&note)?;
        if is_noted {
            // In its place: a start that finds the disk full has no room for another file. Marks are in other sectors, and
            // count as long as this does not.
            let file = disk.open(&note)?;
            file.write_all_at(&[IoSlice::new(CLOSED)], 0)?;
            file.sync_data()?;
        }
        let mut is_there = false;
        for name in NAMES {
            let path = dir.join(name);
            if disk.exists(&path)? {
                disk.remove_file(&path)?;
                is_there = true;
            }
        }
        if is_there {
            disk.sync_dir(dir)?;
        }
        if is_noted {
            disk.remove_file(&note)?;
            disk.sync_dir(dir)?;
        }
        Ok(())
    }

    fn switch(&mut self) {
        self.halves[self.filling].flushed = false;
        self.filling = 1 - self.filling;
        // What it shows is written over by the next round, and stays noted until then.
        self.halves[self.filling].end = None;
    }

    /// Goes over to the other half where a round does not fit. Yields where it is to begin.
    fn make_room(&mut self, size: u64) -> io::Result<u64> {
        self.buffer.clear();
        if self.has_room(size) != Takes::Now {
            return Err(io::Error::other("not enough space in the journal for this write"));
        }
        if !self.fits(size) {
            self.switch();
        }
        match self.halves[self.filling].end {
            Some(end) => Ok(end),
            None => self.begin_turn(),
        }
    }

    /// The half is marked first: were the small file ahead of it, an older copy of the half would look the same.
    fn begin_turn(&mut self) -> io::Result<u64> {
        let mark = Mark {
            turn: self.mark.turn + 1,
            first: self.next_sequence,
            before: self.mark.first,
            ..self.mark
        };
        let half = &mut self.halves[self.filling];
        mark.write(&*half.file)?;
        mark.write(&*self.note)?;
        half.end = Some(PAGE);
        self.mark = mark;
        Ok(PAGE)
    }

    /// Where an entry of that number is in the round that is being written.
    fn in_round(&self, sequence: u64) -> InRound {
        match sequence == self.next_sequence {
            true => InRound::First,
            false => InRound::Later,
        }
    }

    /// Has the buffer take an entry of this size without moving. Returns the position of its first byte.
    fn make_space(&mut self, mut position: u64, size: u64) -> io::Result<u64> {
        let size = usize::try_from(size).map_err(io::Error::other)?;
        if self.buffer.len() + size > self.buffer.capacity() {
            position = self.write_pages(position)?;
        }
        if self.buffer.len() + size > self.buffer.capacity() {
            let mut larger = aligned_bytes(self.buffer.len() + size);
            larger.extend_from_slice(&self.buffer);
            self.buffer = larger;
        }
        Ok(position)
    }

    /// Writes the buffer's whole pages, and keeps the rest. Returns the position of that.
    fn write_pages(&mut self, position: u64) -> io::Result<u64> {
        let rest = self.buffer.len() % UNCACHED_ALIGNMENT;
        let whole = self.buffer.len() - rest;
        if whole > 0 {
            self.halves[self.filling].write(self.buffer.split_at(whole).0, position)?;
        }
        self.buffer.copy_within(whole.., 0);
        self.buffer.truncate(rest);
        Ok(position + whole as u64)
    }

    /// Fills the last page, so that it need not be read, and makes the round durable.
    fn end_round<'a>(
        &mut self,
        position: u64,
        next_sequence: u64,
        keys: impl Iterator<Item = &'a JournalKey>,
    ) -> io::Result<()> {
        self.buffer
            .resize(self.buffer.len().next_multiple_of(UNCACHED_ALIGNMENT), 0);
        let end = self.write_pages(position)?;
        if self.buffer.capacity() > HUGE_PAGE {
            self.buffer = aligned_bytes(buffer_size(&self.mark));
        }
        let half = &mut self.halves[self.filling];
        half.file.sync_data()?;
        if half.flushed {
            // The first round: what was here before is not shown any more.
            half.flushed = false;
            half.holds.clear();
        }
        half.end = Some(end);
        for key in keys {
            if !half.holds.contains(key) {
                half.holds.insert(key.clone());
            }
        }
        self.next_sequence = next_sequence;
        Ok(())
    }
}

impl Half {
    fn create(disk: &dyn Disk, path: &Path, mark: &Mark, is_paced: &dyn Fn() -> bool) -> io::Result<Half> {
        let file = disk.open_or_create(path)?;
        file.set_len(0)?;
        let half = Half {
            direct: file.direct(),
            file,
            end: Some(PAGE),
            holds: BTreeSet::new(),
            flushed: true,
        };
        let mut zeros = aligned_bytes(buffer_size(mark));
        zeros.resize(buffer_size(mark), 0);
        let mut position = 0;
        while position < mark.bytes {
            let is_paced = is_paced();
            let part = if is_paced { FILL_PART } else { zeros.len() };
            let length = usize::try_from(mark.bytes - position).map_or(part, |left| left.min(part));
            half.write(zeros.split_at(length).0, position)?;
            if is_paced {
                half.file.sync_data()?;
            }
            position += length as u64;
        }
        mark.write(&*half.file)?;
        Ok(half)
    }

    fn write(&self, pages: &[u8], position: u64) -> io::Result<()> {
        write_directly(
            &*self.file,
            self.direct.as_deref(),
            &[IoSlice::new(pages)],
            position,
        )
    }
}

fn buffer_size(mark: &Mark) -> usize {
    usize::try_from(mark.bytes).map_or(HUGE_PAGE, |bytes| bytes.min(HUGE_PAGE))
}

fn pages(bytes: u64) -> u64 {
    bytes.next_multiple_of(PAGE)
}

fn round_size(round: &Round) -> u64 {
    let sizes = round
        .iter()
        .map(|(key, tail)| entry::entry_size(key, tail.bytes()));
    pages(sizes.sum())
}
