//! What tells that a journal is in use, and what its two files have to hold: without it a file that is gone, blank or
//! another one looks like one that was never written to.
//!
//! Each time a file takes over, a *turn* begins, and its mark is made durable before the first round: first at the start
//! of that file, then in a small file beside the two. So after a crash the newest mark is in both, or in the first alone;
//! the other file has that of the turn before; and any one of the three that is damaged can be told by the others.
//!
//! ```text
//! magic     u32   GJM1
//! checksum  u32   CRC32C of everything behind it
//! journal   u64   tells it from every other journal
//! bytes     u64   of each of the two files
//! turn      u64   from 1 on
//! first     u64   the number of the turn's first entry
//! before    u64   the same of the turn before, all of whose entries are there up to this turn's first
//! ```
//!
//! Numbers are big-endian. Each turn writes to another sector than the three before it: a write that is cut leaves the
//! older marks.

use std::io::{self, IoSlice};
use std::path::Path;

use wire::records::crc32c;

use super::entry::PAGE;
use super::witness;
use disk::{Disk, DiskFile, is_no_file};

/// The file beside the two.
pub(super) const NOTE: &str = "gracchus-journal";
/// What it says while the journal is removed: nothing that is left of the files is of use.
pub(super) const CLOSED: &[u8] = b"closed\n";

const MAGIC: [u8; 4] = *b"GJM1";
const SIZE: usize = 48;
const SECTOR: usize = 512;
/// The sectors that marks go to in turn. A half has every second turn, the small file all of them.
const SECTORS: usize = 4;

/// See the module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) journal: u64,
    pub(super) bytes: u64,
    pub(super) turn: u64,
    pub(super) first: u64,
    pub(super) before: u64,
}

/// What the small file says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Noted {
    /// There is none: no journal was in use, or one was only being made.
    Nothing,
    /// There is none, although a journal was in use.
    Missing,
    Closed,
    Mark(Mark),
    Unreadable,
}

impl Mark {
    fn render(&self) -> Vec<u8> {
        let numbers = [self.journal, self.bytes, self.turn, self.first, self.before];
        let checked = numbers.map(u64::to_be_bytes).concat();
        [&MAGIC[..], &crc32c(&checked).to_be_bytes(), &checked].concat()
    }

    /// A page that has it where it belongs.
    pub(super) fn page(&self) -> Vec<u8> {
        let mut page = vec![0; self.position() as usize];
        page.extend(self.render());
        page.resize(PAGE as usize, 0);
        page
    }

    /// Where it stands.
    fn position(&self) -> u64 {
        self.turn % SECTORS as u64 * SECTOR as u64
    }

    fn parse(bytes: &[u8]) -> Option<Mark> {
        let (magic, rest) = bytes.get(..SIZE)?.split_first_chunk()?;
        let (checksum, checked) = rest.split_first_chunk()?;
        if *magic != MAGIC || u32::from_be_bytes(*checksum) != crc32c(checked) {
            return None;
        }
        let (numbers, _) = checked.as_chunks();
        let [journal, bytes, turn, first, before] = numbers
            .iter()
            .copied()
            .map(u64::from_be_bytes)
            .collect::<Vec<_>>()[..]
        else {
            return None;
        };
        Some(Mark {
            journal,
            bytes,
            turn,
            first,
            before,
        })
    }

    /// The newest one of a file.
    pub(super) fn read(file: &dyn DiskFile) -> io::Result<Option<Mark>> {
        let mut start = [0; SECTORS * SECTOR];
        let length = usize::try_from(file.len()?).map_or(start.len(), |length| length.min(start.len()));
        file.read_exact_at(start.get_mut(..length).unwrap_or_default(), 0)?;
        let marks = start.chunks(SECTOR).filter_map(Mark::parse);
        Ok(marks.max_by_key(|mark| mark.turn))
    }

    /// Whether a header has nothing but what a failed write of a mark leaves.
    pub(super) fn is_partly_written(header: &[u8]) -> bool {
        header.chunks(SECTOR).all(|sector| {
            let written = sector
                .iter()
                .rposition(|byte| *byte != 0)
                .map_or(0, |last| last + 1);
            written < SIZE && sector.iter().take(written).zip(MAGIC).all(|(a, b)| *a == b)
        })
    }

    /// Makes it durable in a file.
    pub(super) fn write(&self, file: &dyn DiskFile) -> io::Result<()> {
        file.write_all_at(&[IoSlice::new(&self.render())], self.position())?;
        file.sync_data()
    }
}

impl Noted {
    pub(super) fn read(disk: &dyn Disk, dir: &Path) -> io::Result<Noted> {
        let file = match disk.open_read(&dir.join(NOTE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let is_lost = witness::expects_journal(disk, dir)?;
                return Ok(if is_lost { Noted::Missing } else { Noted::Nothing });
            }
            Err(error) if is_no_file(&error) => return Ok(Noted::Unreadable),
            opened => opened?,
        };
        let mut start = [0; CLOSED.len()];
        let length = file.read_at(&mut start, 0)?;
        if start.get(..length) == Some(CLOSED) {
            return Ok(Noted::Closed);
        }
        Ok(Mark::read(&*file)?.map_or(Noted::Unreadable, Noted::Mark))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_reads_back_and_any_other_bit_is_noticed() {
        let mark = Mark {
            journal: 1 << 60,
            bytes: 64 << 20,
            turn: 3,
            first: u64::MAX,
            before: 7,
        };
        let bytes = mark.render();
        assert_eq!((bytes.len(), Mark::parse(&bytes)), (SIZE, Some(mark)));
        assert_eq!(Mark::parse(&bytes[..SIZE - 1]), None);
        for position in 0..SIZE {
            let mut other = bytes.clone();
            other[position] ^= 16;
            assert_eq!(Mark::parse(&other), None, "byte {position}");
        }
    }
}
