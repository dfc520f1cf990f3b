//! The unsynced end of a log, which the journal copies.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use model::Offset;

use disk::DiskFile;

/// The bytes of a log beyond its durable end. After a truncation the tail is unknown, and the files must be synced instead.
#[derive(Clone, Debug)]
pub struct Tail {
    /// The offset up to which the log is durable, in its files or in a journal.
    pub(crate) from: Offset,
    pub(crate) pieces: Vec<Piece>,
    pub(crate) reach: Reach,
}

impl Tail {
    /// Its size; 0 if everything is durable.
    pub fn bytes(&self) -> u64 {
        let bytes = |piece: &Piece| piece.range.end.saturating_sub(piece.range.start);
        self.pieces.iter().map(bytes).sum()
    }

    pub(crate) fn from(&self) -> Offset {
        self.from
    }

    pub(crate) fn pieces(&self) -> &[Piece] {
        &self.pieces
    }
}

/// How far a log is durable once a sync completes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reach {
    pub(crate) upto: Offset,
    pub(crate) end: Place,
    pub(crate) generation: u64,
}

/// A segment, by its base offset, and a position in its file.
pub(crate) type Place = (Offset, u64);

/// A range of a segment's file.
#[derive(Clone, Debug)]
pub struct Piece {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) range: Range<u64>,
}

impl Piece {
    /// Splits the range into parts of at most `bytes`.
    pub fn parts(self, bytes: usize) -> impl Iterator<Item = Piece> {
        let Piece { file, range } = self;
        let end = range.end;
        range.step_by(bytes).map(move |start| Piece {
            file: Arc::clone(&file),
            range: start..end.min(start + bytes as u64),
        })
    }

    /// Starts write-back; see [`DiskFile::write_back`].
    pub fn write_back(&self) -> io::Result<()> {
        self.file.write_back(self.range.clone())
    }
}
