//! What moving replicas between its log directories may take of a node.

use super::reader::Reader;

/// Moves between log directories.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogDirMovesConfig {
    /// What all of them together copy in a second at most.
    pub bytes_per_second: u64,
    /// How many replicas are copied at a time; `None`: as many as there are directories.
    pub threads: Option<usize>,
}

impl LogDirMovesConfig {
    pub(super) fn read(reader: &Reader<'_>) -> LogDirMovesConfig {
        let threads = reader.integer("num.replica.alter.log.dirs.threads");
        LogDirMovesConfig {
            bytes_per_second: reader.number("replica.alter.log.dirs.io.max.bytes.per.second"),
            threads: threads.map(|threads| usize::try_from(threads).unwrap_or(1).max(1)),
        }
    }
}
