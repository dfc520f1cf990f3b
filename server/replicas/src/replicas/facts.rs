//! How the log directories are, for people to look at. No disk is touched for it.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::Replicas;

/// One log directory.
#[derive(Clone, Debug)]
pub struct DirFacts {
    /// Where it is.
    pub path: PathBuf,
    /// Why it is out of use, and what is being done; `None` while it works.
    pub trouble: Option<String>,
    /// How often it was taken into use again since this broker started.
    pub returns: usize,
    /// Whether it refuses clients' records for want of room.
    pub is_full: bool,
    /// What a sync has lately taken, where there were enough to say.
    pub sync_time: Option<Duration>,
    /// What its journal is at, in words.
    pub journal: &'static str,
    /// How long ago the journal's last checkpoint began.
    pub checkpointed: Option<Duration>,
}

impl Replicas {
    pub fn dir_facts(&self) -> Vec<DirFacts> {
        let facts = self.dir_states().into_iter().map(|state| {
            let dir = self.dirs.working().find(|dir| dir.log_dir().path() == state.path);
            let (journal, checkpointed) = dir.as_ref().map_or(("offline", None), |dir| dir.journal.told());
            DirFacts {
                is_full: dir.as_ref().is_some_and(|dir| dir.is_full()),
                sync_time: dir.and_then(|dir| dir.sync_time(Instant::now())),
                journal,
                checkpointed,
                path: state.path,
                trouble: state.trouble,
                returns: state.returns,
            }
        });
        facts.collect()
    }
}
