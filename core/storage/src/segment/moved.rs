//! A segment that moves to another folder: how much of it there is to copy, and its like in the copy.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, RwLock};

use super::{FileKind, Handle, Segment, SegmentFiles, State};
use disk::locked;
use disk::{Disk, DiskFile, if_there};

/// A segment at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Extent {
    /// The bytes of whole batches. They stay what they are as long as `activations` does.
    pub(crate) size: u64,
    /// How often it became the active one: a cut ends with that.
    pub(crate) activations: u64,
    pub(crate) is_sealed: bool,
}

impl Segment {
    /// See [`Extent`].
    pub(crate) fn extent(&self) -> Extent {
        let state = self.read();
        Extent {
            size: state.size,
            activations: state.activations,
            is_sealed: state.active.is_none(),
        }
    }

    /// What one of its two indexes has, and the length of its file; `None` where there is no such file. That of an active
    /// segment is as long as it may grow, and has zeros where entries are still in memory.
    pub(crate) fn index_content(&self, kind: FileKind) -> io::Result<Option<(Vec<u8>, u64)>> {
        let Some(file) = if_there(self.disk.open_read(&self.files.path(kind)))? else {
            return Ok(None);
        };
        let length = file.len()?;
        let used = match (&self.read().active, kind) {
            (None, _) => length,
            (Some(active), FileKind::OffsetIndex) => active.indexes.offsets.file_size(),
            (Some(active), _) => active.indexes.times.file_size(),
        };
        let mut content = vec![0; usize::try_from(used.min(length)).map_err(io::Error::other)?];
        file.read_exact_at(&mut content, 0)?;
        Ok(Some((content, length)))
    }

    /// This segment as it is now, in a folder that has a copy of its files. Looks at no disk: `kept` is the `.log` file there
    /// of one that is active.
    pub(crate) fn moved_to(
        &self,
        disk: &Arc<dyn Disk>,
        dir: &Arc<Path>,
        kept: Option<Arc<dyn DiskFile>>,
    ) -> Segment {
        let aborted = locked(&self.aborted).clone();
        Segment {
            disk: Arc::clone(disk),
            files: SegmentFiles::new(dir, self.base_offset()),
            handle: Mutex::new(kept.map_or(Handle::Loose(None), |file| {
                Handle::Kept(disk.with_write_buffers(file))
            })),
            state: RwLock::new(State::clone(&self.read())),
            aborted: Mutex::new(aborted),
            inherited: self.inherited.of_copy(),
            ranges: Mutex::default(),
            removed: Mutex::new(false),
        }
    }
}
