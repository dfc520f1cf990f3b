//! What a start found in a log directory, and what it did about it: for tools, the log says the same.

use std::path::{Path, PathBuf};

use model::Uuid;
use storage::{LogDir, RecoveryReport, Shutdown};

/// See the module.
#[derive(Clone, Debug)]
pub struct Repairs {
    /// The log directory.
    pub dir: PathBuf,
    /// How it was left.
    pub shutdown: Shutdown,
    /// Logs whose end was not in order, or not whole without the journal.
    pub logs: usize,
    /// The bytes behind the last sound batch that were cut off.
    pub cut_bytes: u64,
    /// The bytes that the journal brought back.
    pub replayed_bytes: u64,
    /// What is missing, not served, or kept for somebody to look at, a line each.
    pub left: Vec<String>,
    /// Partitions that lack records which were committed, by topic and index: here they may not lead before they have copied
    /// them.
    pub lacking: Vec<(Uuid, i32)>,
}

impl Repairs {
    pub(super) fn new(dir: &Path, shutdown: Shutdown) -> Repairs {
        Repairs {
            dir: dir.to_owned(),
            shutdown,
            logs: 0,
            cut_bytes: 0,
            replayed_bytes: 0,
            left: Vec::new(),
            lacking: Vec::new(),
        }
    }

    /// A log was opened.
    pub(super) fn count(&mut self, report: &RecoveryReport) {
        self.logs += usize::from(report.first_fault.is_some() || report.replayed_bytes > 0);
        self.cut_bytes += report.truncated_bytes;
        self.replayed_bytes += report.replayed_bytes;
    }

    /// Adds what earlier starts found and could not tell the controller of, and notes all for the next: before the journal and the
    /// checkpoints go that show it.
    pub(super) fn remember_lacking(&mut self, dir: &LogDir) -> std::io::Result<()> {
        let known = dir.lacking()?;
        self.lacking.extend(&known);
        self.lacking.sort_unstable();
        self.lacking.dedup();
        match self.lacking == known {
            true => Ok(()),
            false => dir.note_lacking(&self.lacking),
        }
    }

    /// Something is left for somebody to see to.
    pub(super) fn tell(&mut self, what: String) {
        tracing::error!("{what}");
        self.left.push(what);
    }
}
