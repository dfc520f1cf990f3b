//! The files of a log as they lie there, for tools and for who must know them before a log is opened: no recovery,
//! nothing repaired, nothing written.

use std::io;
use std::path::Path;
use std::sync::Arc;

use model::Offset;
use wire::records::{BatchError, Entry};

use crate::segment::{
    OffsetEntry, Scanned, Scanner, Step, TimeEntry, decode_entries, load, parse_name, verify,
};
use disk::{Disk, DiskFile};

/// A batch or message, and where it lies in its file.
#[derive(Clone, Debug)]
pub struct StoredEntry {
    /// The place of its first byte.
    pub position: u64,
    /// The batch; its checksum has not been looked at.
    pub entry: Entry,
}

/// What a step through a segment comes upon.
#[derive(Debug, thiserror::Error)]
pub enum SegmentFault {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// Bytes that are no entry: nothing behind them can be read.
    #[error("invalid batch at byte {position}: {error}")]
    Broken {
        /// The place.
        position: u64,
        /// What is wrong.
        error: BatchError,
    },
}

/// Steps over the entries of a `.log` file. Ends after the first fault.
pub struct SegmentReader {
    file: Arc<dyn DiskFile>,
    position: u64,
    end: u64,
}

impl SegmentReader {
    /// Opens a `.log` file, or a snapshot of the metadata log: both are batches one after the other.
    pub fn open(disk: &dyn Disk, path: &Path) -> io::Result<SegmentReader> {
        SegmentReader::of(disk.open_read(path)?)
    }

    /// The same of a file that is open.
    pub fn of(file: Arc<dyn DiskFile>) -> io::Result<SegmentReader> {
        let end = file.len()?;
        Ok(SegmentReader {
            file,
            position: 0,
            end,
        })
    }

    /// The next entry, if its checksum fits: that is looked at piece by piece, and only what is sound is taken into memory,
    /// whatever length a damaged header claims.
    pub fn next_sound(&mut self) -> Result<Option<StoredEntry>, SegmentFault> {
        let checked = |file: &dyn DiskFile, scanned: &Scanned| match verify(file, scanned)? {
            Ok(()) => load(file, scanned),
            Err(error) => Ok(Err(error)),
        };
        self.next_by(checked)
    }

    fn next_by(
        &mut self,
        load: impl Fn(&dyn DiskFile, &Scanned) -> io::Result<Result<Entry, BatchError>>,
    ) -> Result<Option<StoredEntry>, SegmentFault> {
        let position = self.position;
        let broken = |error| SegmentFault::Broken { position, error };
        let scanned = match Scanner::new(&*self.file, position, self.end).step()? {
            Step::End => return Ok(None),
            Step::Broken(error) => return Err(broken(error)),
            Step::Entry(scanned) => scanned,
        };
        let entry = load(&*self.file, &scanned)?.map_err(broken)?;
        self.position = scanned.end();
        Ok(Some(StoredEntry { position, entry }))
    }
}

impl Iterator for SegmentReader {
    type Item = Result<StoredEntry, SegmentFault>;

    fn next(&mut self) -> Option<Self::Item> {
        let found = self.next_by(load).transpose();
        if !matches!(found, Some(Ok(_))) {
            self.position = self.end;
        }
        found
    }
}

/// The base offset that the name of a segment's file says, also of an index or a snapshot, or of a log that was set aside.
pub fn base_offset_of(path: &Path) -> Option<Offset> {
    let name = path.file_name()?.to_str()?;
    let set_aside = name
        .strip_suffix(".damaged")
        .and_then(|name| name.split_once(".log"));
    let name = set_aside.map_or_else(
        || name.to_owned(),
        |(base_offset, _)| format!("{base_offset}.log"),
    );
    parse_name(&name).map(|(base_offset, _)| base_offset)
}

/// The entries of an `.index` file, without the zeros behind them.
pub fn decode_offset_index(content: &[u8]) -> Vec<OffsetEntry> {
    decode_entries(content)
}

/// The entries of a `.timeindex` file, without the zeros behind them.
pub fn decode_time_index(content: &[u8]) -> Vec<TimeEntry> {
    decode_entries(content)
}
