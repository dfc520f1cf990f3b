//! The mark of a log whose records count before they are durable, since its topic is acknowledged from the page cache; what
//! `server/replicas/src/replicas/early.rs` does. After a crash the setting does not tell: it may have been another one when the
//! records came.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use metadata::Image;
use model::{Offset, Uuid};
use storage::Log;

use super::{Hosted, Logs};
use crate::halt::{Halt, halt};

/// Whether a log bears the mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Early {
    /// Everything that counts is durable.
    Bare,
    /// Records count early.
    Counts,
    /// They did: what is below may not be durable. Unknown until somebody looks.
    Until(Option<Offset>),
}

fn mark(dir: &Path) -> PathBuf {
    dir.join("gracchus-counted-early")
}

impl Early {
    pub(super) fn of(log: &Log) -> Result<Early, Halt> {
        Ok(match log.disk().exists(&mark(log.dir())).map_err(halt)? {
            true => Early::Until(None),
            false => Early::Bare,
        })
    }

    /// The log bears the mark before the first record counts early.
    pub(super) fn follow(&mut self, is_cached: bool, log: &Log) -> Result<(), Halt> {
        match (is_cached, *self) {
            (true, Early::Bare) => log.disk().replace(&mark(log.dir()), b"").map_err(halt)?,
            (false, Early::Counts) => *self = Early::Until(None),
            _ => {}
        }
        if is_cached {
            *self = Early::Counts;
        }
        Ok(())
    }
}

/// Whether a topic is acknowledged from the page cache.
pub(crate) fn is_cached(image: &Image, topic: &str) -> bool {
    let set = image.configs.topic(topic).get("durability");
    set.is_some_and(|value| &**value == "pagecache")
}

impl Logs {
    /// Takes the mark off the logs that have made durable what counted early. A replica without a role keeps it: its broker
    /// has not said yet what a crash has left.
    pub(crate) fn settle_early(&mut self) -> Result<(), Halt> {
        for hosted in self.partitions.values_mut() {
            let Hosted { replica, early, .. } = hosted;
            let Early::Until(until) = early else { continue };
            let (log, has_role) = (
                replica.log(),
                replica.is_leader() || replica.following().is_some(),
            );
            let end = log.log_end_offset();
            // A log that was cut meanwhile ends before.
            let until = (*until.get_or_insert(end)).min(end);
            if has_role && log.synced_offset() >= until {
                log.disk().remove_file(&mark(log.dir())).map_err(halt)?;
                *early = Early::Bare;
            }
        }
        Ok(())
    }

    /// The partitions whose logs may lack after a crash what was acknowledged.
    pub(crate) fn counted_early(&self) -> BTreeMap<Uuid, BTreeSet<i32>> {
        let mut all = BTreeMap::<Uuid, BTreeSet<i32>>::new();
        for (tp, hosted) in &self.partitions {
            if hosted.early != Early::Bare {
                all.entry(hosted.topic_id).or_default().insert(tp.partition);
            }
        }
        all
    }
}
