//! The mark of a log whose records count before they are durable (`durability=pagecache`).
//!
//! After a crash a broker says which of its logs may lack what was acknowledged, and the setting of their topic does not
//! tell: it may have been another one when the records came. So the log bears a mark, from before the first record counts
//! early until all of them are durable under `durability=fsync`.

use std::path::PathBuf;
use std::sync::Arc;

use broker_config::{Durability, TopicConfig};
use model::Offset;
use parking_lot::Mutex;
use storage::{COUNTED_EARLY, Disk, Log};

use super::waiting::HostedReplica;

/// Whether a log bears the mark.
#[derive(Debug)]
pub(super) struct EarlyMark {
    /// Its file, in the partition's folder.
    file: Mutex<(Arc<dyn Disk>, PathBuf)>,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Everything that counts is durable.
    Bare,
    /// Records count early.
    Early,
    /// They did: what is below may not be durable. Unknown until somebody looks.
    Until(Option<Offset>),
    /// Nothing that counted early is left to lose: the mark can go.
    Settled,
}

impl EarlyMark {
    /// The mark of a log, if it has one.
    pub(super) fn of(log: &Log) -> EarlyMark {
        let path = log.dir().join(COUNTED_EARLY);
        // Where the disk does not say, the careful answer.
        let is_there = log.disk().exists(&path).unwrap_or(true);
        EarlyMark {
            file: Mutex::new((Arc::clone(log.disk()), path)),
            state: Mutex::new(match is_there {
                true => State::Until(None),
                false => State::Bare,
            }),
        }
    }

    /// The log has moved, and the mark with it.
    pub(super) fn move_with(&self, log: &Log) {
        *self.file.lock() = (Arc::clone(log.disk()), log.dir().join(COUNTED_EARLY));
    }

    /// Whether after a crash the log may lack what was acknowledged.
    pub(super) fn is_there(&self) -> bool {
        *self.state.lock() != State::Bare
    }

    /// What may hold from now on. Records count early only once the log bears the mark, durably; where that cannot be
    /// written they count when they are durable.
    pub(super) fn permit(&self, config: &Arc<TopicConfig>) -> Arc<TopicConfig> {
        let mut state = self.state.lock();
        if config.durability == Durability::Fsync {
            if *state == State::Early {
                *state = State::Until(None);
            }
            return Arc::clone(config);
        }
        let (disk, path) = self.file.lock().clone();
        if *state == State::Bare
            && let Err(error) = disk.replace(&path, b"")
        {
            tracing::warn!(
                "cannot write {}: {error}; this partition acknowledges records only after fsync until the \
                 topic configuration changes",
                path.display()
            );
            return Arc::new(TopicConfig {
                durability: Durability::Fsync,
                ..TopicConfig::clone(config)
            });
        }
        *state = State::Early;
        Arc::clone(config)
    }

    /// Looks whether everything that counted early is durable by now. A replica without a role keeps the mark: its broker has
    /// not told its controller yet what a crash left.
    pub(super) fn look(&self, replica: &HostedReplica) {
        let has_role = replica.is_leader() || replica.following().is_some();
        let end = replica.log().log_end_offset();
        let mut state = self.state.lock();
        if let State::Until(until) = &mut *state {
            // A log that was cut meanwhile ends before.
            let until = (*until.get_or_insert(end)).min(end);
            if has_role && replica.log().synced_offset() >= until {
                *state = State::Settled;
            }
        }
    }

    /// Removes the mark where the last look found that it can go.
    pub(super) fn settle(&self) -> std::io::Result<()> {
        let mut state = self.state.lock();
        if *state == State::Settled {
            let (disk, path) = self.file.lock().clone();
            disk.remove_file_if_there(&path)?;
            *state = State::Bare;
        }
        Ok(())
    }
}
