//! Copies topics from any Kafka cluster with their offsets, and group offsets and ACLs with them.
//!
//! A mirror keeps no state. The target appends batches only where its log ends at the offset that the mirror names, so a
//! retry, a crash or a second mirror can neither double nor skip a record.

mod batches;
mod chores;
mod partition;
mod progress;
mod promote;
mod requests;
mod run;
mod selection;
mod settings;
mod status;
mod topics;
mod verify;

use client::{Client, ClientError};

pub use progress::{Ends, Notice, NoticeKind, Progress};
pub use promote::promote_without_source;
pub use selection::{Names, Selection};
pub use verify::Verified;

use run::Run;
use topics::Purpose;

/// Why a mirror cannot go on at all. What concerns one topic or group is a [`Notice`].
#[derive(Clone, Debug, thiserror::Error)]
pub enum MirrorError {
    /// The source cannot be asked.
    #[error("source cluster: {0}")]
    Source(ClientError),
    /// The target cannot be asked.
    #[error("target cluster: {0}")]
    Target(ClientError),
    /// It cannot succeed as things are: the text says what would be right.
    #[error("{0}")]
    Refused(String),
}

/// When a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Until {
    /// When all that the source had at its start is copied, and group offsets and rules after it.
    CaughtUp,
    /// When its future is dropped, which is safe at any time.
    Stopped,
}

/// A mirror from one cluster to another.
#[derive(Clone, Debug)]
pub struct Mirror {
    source: Client,
    target: Client,
    selection: Selection,
}

impl Mirror {
    /// A mirror; it does nothing yet.
    pub fn new(source: Client, target: Client, selection: Selection) -> Mirror {
        Mirror {
            source,
            target,
            selection,
        }
    }

    /// Makes the topics that the target lacks, and copies. `on_progress` is called every second.
    pub async fn run(
        &self,
        until: Until,
        mut on_progress: impl FnMut(&Progress) + Send,
    ) -> Result<Progress, MirrorError> {
        Run::new(self, until, Purpose::Copy)
            .finish(&mut on_progress)
            .await
    }

    /// Catches up a last time, with group offsets, and opens the copies to producers. None is opened while the source of
    /// one is still written to, or one is stopped.
    pub async fn promote(
        &self,
        mut on_progress: impl FnMut(&Progress) + Send,
    ) -> Result<Progress, MirrorError> {
        self.catch_up_and_open(&mut on_progress).await
    }
}
