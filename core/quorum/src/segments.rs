//! Reads the segments of the metadata log as files, before the log is opened: what opening it would cut off must be
//! known before it is gone.

use std::path::{Path, PathBuf};

use metadata::Replay;
use metadata::batch::{Contents, ControlRecord, read_batch};
use model::Offset;
use storage::{Disk, SegmentFault, SegmentReader, StoredEntry};
use wire::records::{Batch, Entry};

use crate::error::{Fault, OpenError, disk};

/// Where the sound part of the log ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SoundEnd {
    /// Where the first segment begins; `None` without segments.
    pub(crate) start: Option<Offset>,
    /// The offset after the last sound batch.
    pub(crate) end: Offset,
    /// What follows it, if anything does.
    pub(crate) fault: Fault,
}

/// Hands out every batch up to the first that is not whole, not sound or not in its place.
pub(crate) fn read_sound(
    disk: &dyn Disk,
    dir: &Path,
    out: &mut dyn FnMut(Batch) -> Result<(), OpenError>,
) -> Result<SoundEnd, OpenError> {
    let segments = segments(disk, dir)?;
    let start = segments.first().map(|(base, _)| *base);
    let mut sound = SoundEnd {
        start,
        end: start.unwrap_or(Offset::ZERO),
        fault: Fault::default(),
    };
    for (base, path) in segments {
        if base != sound.end {
            sound.fault = Fault(Some(format!("offsets {} to {base} are missing", sound.end)));
            break;
        }
        read_segment(disk, &path, &mut sound, out)?;
        if sound.fault.0.is_some() {
            break;
        }
    }
    Ok(sound)
}

/// Has an image follow a batch of the log in a folder. Yields what the batch says of the quorum itself.
pub(crate) fn replay_batch(
    replay: &mut Replay,
    batch: &Batch,
    dir: &Path,
) -> Result<Vec<ControlRecord>, OpenError> {
    let path = || dir.to_owned();
    let (position, contents) = read_batch(batch).map_err(|error| OpenError::Read { path: path(), error })?;
    let applied = replay.follow(&contents, position);
    applied.map_err(|error| OpenError::Apply {
        path: path(),
        offset: position.offset,
        error,
    })?;
    Ok(match contents {
        Contents::Control(records) => records,
        Contents::Records(_) => Vec::new(),
    })
}

fn segments(disk: &dyn Disk, dir: &Path) -> Result<Vec<(Offset, PathBuf)>, OpenError> {
    let entries = disk.list(dir).map_err(crate::error::disk(dir))?;
    let base = |name: &str| -> Option<Offset> {
        let digits = name.strip_suffix(".log").filter(|digits| digits.len() == 20)?;
        digits.parse().ok().map(Offset)
    };
    let named = entries.iter().filter(|entry| !entry.is_dir);
    Ok(named
        .filter_map(|entry| Some((base(&entry.name)?, dir.join(&entry.name))))
        .collect())
}

fn read_segment(
    disk_of: &dyn Disk,
    path: &Path,
    sound: &mut SoundEnd,
    out: &mut dyn FnMut(Batch) -> Result<(), OpenError>,
) -> Result<(), OpenError> {
    let file = disk_of.open(path).map_err(disk(path))?;
    // Without this the cache may show what a failed sync of an earlier life has not brought to the disk (rule 109).
    file.reload(0).map_err(disk(path))?;
    let mut reader = SegmentReader::of(file).map_err(disk(path))?;
    let fault = loop {
        let StoredEntry { position, entry } = match reader.next_sound() {
            Ok(None) => return Ok(()),
            Ok(Some(stored)) => stored,
            Err(SegmentFault::Disk(error)) => return Err(disk(path)(error)),
            Err(fault) => break fault.to_string(),
        };
        match entry {
            Entry::Batch(batch) if batch.header().base_offset == sound.end => {
                sound.end = batch.header().next_offset();
                out(batch)?;
            }
            Entry::Batch(batch) => {
                let found = batch.header().base_offset;
                break format!("found offset {found}, expected {}, at byte {position}", sound.end);
            }
            Entry::Message(_) => break format!("unsupported legacy message format at byte {position}"),
        }
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    sound.fault = Fault(Some(format!("{name}: {fault}")));
    Ok(())
}
