//! The names of a segment's files.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::Offset;

use disk::Disk;

/// The files of one segment.
#[derive(Clone, Debug)]
pub(crate) struct SegmentFiles {
    dir: Arc<Path>,
    pub(crate) base_offset: Offset,
    /// What the names end in; nothing for a part of the log.
    ending: &'static str,
}

/// Written by the cleaner, and no part of the log yet: removed by a start.
pub(crate) const CLEANED: &str = ".cleaned";
/// About to take the place of others: a start completes that.
pub(crate) const SWAP: &str = ".swap";

/// What a file in the folder of a partition is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FileKind {
    Log,
    OffsetIndex,
    TimeIndex,
    TransactionIndex,
    Snapshot,
}

impl FileKind {
    pub(crate) const ALL: [FileKind; 5] = [
        FileKind::Log,
        FileKind::OffsetIndex,
        FileKind::TimeIndex,
        FileKind::TransactionIndex,
        FileKind::Snapshot,
    ];

    fn suffix(self) -> &'static str {
        match self {
            FileKind::Log => ".log",
            FileKind::OffsetIndex => ".index",
            FileKind::TimeIndex => ".timeindex",
            FileKind::TransactionIndex => ".txnindex",
            FileKind::Snapshot => ".snapshot",
        }
    }
}

impl SegmentFiles {
    pub(crate) fn new(dir: &Arc<Path>, base_offset: Offset) -> SegmentFiles {
        SegmentFiles {
            dir: Arc::clone(dir),
            base_offset,
            ending: "",
        }
    }

    /// The same under other names.
    pub(crate) fn ending_in(&self, ending: &'static str) -> SegmentFiles {
        SegmentFiles {
            ending,
            ..self.clone()
        }
    }

    pub(crate) fn dir(&self) -> &Arc<Path> {
        &self.dir
    }

    pub(crate) fn path(&self, kind: FileKind) -> PathBuf {
        self.dir.join(format!(
            "{:020}{}{}",
            self.base_offset.0,
            kind.suffix(),
            self.ending
        ))
    }

    pub(crate) fn log(&self) -> PathBuf {
        self.path(FileKind::Log)
    }

    pub(crate) fn offset_index(&self) -> PathBuf {
        self.path(FileKind::OffsetIndex)
    }

    pub(crate) fn time_index(&self) -> PathBuf {
        self.path(FileKind::TimeIndex)
    }

    pub(crate) fn transaction_index(&self) -> PathBuf {
        self.path(FileKind::TransactionIndex)
    }

    pub(crate) fn snapshot(&self) -> PathBuf {
        self.path(FileKind::Snapshot)
    }

    /// All that a segment may have, the log first; not the snapshot of producers, which outlives it.
    pub(crate) fn own(&self) -> impl Iterator<Item = PathBuf> {
        let kinds = FileKind::ALL
            .into_iter()
            .filter(|kind| *kind != FileKind::Snapshot);
        kinds.map(|kind| self.path(kind))
    }

    /// Removes those, in that order. Durable with the next sync of the folder.
    pub(crate) fn remove(&self, disk: &dyn Disk) -> io::Result<()> {
        self.own().try_for_each(|path| disk.remove_file_if_there(&path))
    }
}

/// The offset and the kind that a name says; `None` for other files.
pub(crate) fn parse_name(name: &str) -> Option<(Offset, FileKind)> {
    let (digits, suffix) = name.split_at_checked(20)?;
    let kind = FileKind::ALL.into_iter().find(|kind| kind.suffix() == suffix)?;
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
    let offset = digits.parse().ok().filter(|_| is_number)?;
    Some((Offset(offset), kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_kafkas_and_read_back() {
        let files = SegmentFiles::new(&Arc::from(Path::new("/t-0")), Offset(271));
        assert_eq!(files.log(), Path::new("/t-0/00000000000000000271.log"));
        for kind in FileKind::ALL {
            let path = files.path(kind);
            let name = path.file_name().unwrap().to_str().unwrap();
            assert_eq!(parse_name(name), Some((Offset(271), kind)));
        }
        for other in [
            "271.log",
            "00000000000000000271.logx",
            "00000000000000000271",
            "0000000000000000027x.log",
            "-0000000000000000271.log",
            "99999999999999999999.log",
            "leader-epoch-checkpoint",
            "größer-als-zwanzig-zeichen.log",
        ] {
            assert_eq!(parse_name(other), None, "{other}");
        }
    }
}
