//! The cleaner's way into a log: it reads and writes without the log's lock, and the log takes over what it has put in place.
//!
//! Both know of a gate. The cleaner goes through it for each of its steps, and only as long as nobody else has changed which
//! segments there are: whoever cuts the log, closes or deletes it, or lets old segments go, ends a cleaning that is under way,
//! and waits for the step that runs. What a cleaner has exchanged on the disk until then is in the log first, so that names
//! and segments agree.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use model::Offset;

use super::replay::drop_snapshots;
use super::{Log, LogConfig, LogReader};
use crate::producers::KnownProducers;
use crate::segment::{Segment, Swap, remove_unfinished};
use disk::Disk;
use disk::locked;

/// The gate, on the log's side.
#[derive(Debug, Default)]
pub(super) struct Gate {
    exchange: Arc<Mutex<Exchange>>,
    /// How often the log was about to be cut: a segment that was sealed before may have been appended to since.
    pub(super) cuts: u64,
}

/// The folder gets another name now, perhaps, and another log the old one: no cleaner who is late may write there.
impl Drop for Gate {
    fn drop(&mut self) {
        self.shut_for_good();
    }
}

impl Gate {
    pub(super) fn shut_for_good(&self) {
        locked(&self.exchange).changes = u64::MAX;
    }
}

/// What a cleaner exchanges. Held by it for the length of a step.
#[derive(Debug, Default)]
pub(crate) struct Exchange {
    /// How often the segments changed by others: what was begun before is void.
    changes: u64,
    /// Where files may lie that would look decided to a start, and are not.
    undecided: Option<(Arc<dyn Disk>, Arc<Path>)>,
    /// Decided, and not done.
    decided: Option<(Swap, Replaced)>,
    /// Done on the disk, and not known to the log.
    replaced: Vec<Replaced>,
}

/// Segments, and those that have their place on the disk.
#[derive(Debug)]
pub(crate) struct Replaced {
    pub(crate) old: Vec<Arc<Segment>>,
    pub(crate) new: Vec<Arc<Segment>>,
}

impl Exchange {
    /// Has an exchange decided by `decide`. Where that fails everything is as before, as soon as [`Exchange::settle`] could
    /// clean up.
    pub(crate) fn decide(
        &mut self,
        (disk, dir): (&Arc<dyn Disk>, &Arc<Path>),
        decide: impl FnOnce() -> io::Result<(Swap, Replaced)>,
    ) -> io::Result<()> {
        self.undecided = Some((Arc::clone(disk), Arc::clone(dir)));
        self.decided = Some(decide()?);
        self.undecided = None;
        Ok(())
    }

    /// Whether an exchange is decided and not done: there is no way back.
    pub(crate) fn is_decided(&self) -> bool {
        self.decided.is_some()
    }

    /// Does what is left of an exchange, or undoes what was not decided. Where something is lacking, it can be called again.
    pub(crate) fn settle(&mut self) -> io::Result<()> {
        if let Some((disk, dir)) = &self.undecided {
            remove_unfinished(&**disk, dir)?;
            self.undecided = None;
        }
        if let Some((swap, _)) = &mut self.decided {
            swap.finish()?;
        }
        let done = self.decided.take();
        self.replaced.extend(done.map(|(_, replaced)| replaced));
        Ok(())
    }

    fn is_settled(&self) -> bool {
        self.undecided.is_none() && self.decided.is_none()
    }
}

/// Lets a cleaner through the gate.
#[derive(Clone, Debug)]
pub(crate) struct Pass {
    gate: Arc<Mutex<Exchange>>,
    changes: u64,
}

impl Pass {
    /// Holds the gate; `None` when the log has changed since.
    pub(crate) fn enter(&self) -> Option<MutexGuard<'_, Exchange>> {
        Some(locked(&self.gate)).filter(|exchange| exchange.changes == self.changes)
    }

    /// Holds the gate as long as the folder is the log's, whatever became of its segments.
    pub(crate) fn enter_folder(&self) -> Option<MutexGuard<'_, Exchange>> {
        Some(locked(&self.gate)).filter(|exchange| exchange.changes != u64::MAX)
    }
}

/// A log as a cleaner needs it, without the log itself.
#[derive(Clone, Debug)]
pub struct LogToClean {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: Arc<Path>,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) reader: LogReader,
    /// Everything below is decided: committed, and in no open transaction.
    pub(crate) stable_end: Offset,
    /// Everything below is durable in the segments themselves.
    pub(crate) flushed_end: Offset,
    /// What producers did last.
    pub(crate) producers: KnownProducers,
    /// No tombstone or marker from this offset on expires.
    pub(crate) deletions_kept_from: Offset,
    pub(crate) pass: Pass,
    /// The newest snapshot of producers that is durable.
    snapshot: Option<Offset>,
}

impl LogToClean {
    /// Keeps the tombstones and transaction markers from an offset on, also beyond `delete.retention.ms`.
    pub fn keep_deletions_from(&mut self, offset: Offset) {
        self.deletions_kept_from = self.deletions_kept_from.min(offset);
    }

    /// All segments; the last one is appended to.
    pub(crate) fn segments(&self) -> &Arc<Vec<Arc<Segment>>> {
        &self.reader.segments
    }

    /// Forgets so many of the oldest segments; the others move up.
    pub(crate) fn let_go_of(&mut self, count: usize) {
        let segments = Arc::make_mut(&mut self.reader.segments);
        segments.drain(..count.min(segments.len()));
    }

    /// Completes an exchange that is decided, and removes what is half written. After an error it can be called again.
    pub fn tidy(&self) -> io::Result<()> {
        let Some(mut exchange) = self.pass.enter_folder() else {
            return Ok(());
        };
        exchange.settle()?;
        remove_unfinished(&*self.disk, &self.dir)
    }

    /// Removes snapshots of producers between segments that are one by now. Called while the gate is held.
    pub(crate) fn drop_idle_snapshots(&self) -> io::Result<()> {
        let bases: Vec<Offset> = self.segments().iter().map(|it| it.base_offset()).collect();
        drop_snapshots(&*self.disk, &self.dir, |taken| {
            let is_between = bases.first().is_some_and(|first| *first < taken) && Some(taken) < self.snapshot;
            is_between && bases.binary_search(&taken).is_err()
        })
    }
}

impl Log {
    /// What a cleaner needs to look at the log, and to clean it; `stable_end` is its last stable offset. `None` where records
    /// stay whatever follows them, or something has to be repaired first.
    pub fn to_clean(&self, stable_end: Offset) -> Option<LogToClean> {
        let is_cleaned = self.config.is_compacted_locally();
        is_cleaned.then(|| self.to_rewrite(stable_end))?
    }

    /// The same whatever the policy is.
    pub(super) fn to_rewrite(&self, stable_end: Offset) -> Option<LogToClean> {
        let is_to_be_mended = self.unfinished.is_some() || self.orphan.is_some();
        let is_to_be_cut = self.durability.is_to_be_cut();
        if self.is_offline() || is_to_be_mended || is_to_be_cut {
            return None;
        }
        // A step of a cleaner that has not ended yet: nobody waits for it here.
        let exchange = self.gate.exchange.try_lock().ok()?;
        let is_free = exchange.decided.is_none() && exchange.replaced.is_empty();
        is_free.then(|| LogToClean {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
            config: Arc::clone(&self.config),
            reader: self.reader(),
            stable_end,
            flushed_end: self.flushed_offset(),
            producers: self.producers.known(),
            deletions_kept_from: Offset(i64::MAX),
            pass: Pass {
                gate: Arc::clone(&self.gate.exchange),
                changes: exchange.changes,
            },
            snapshot: self.durability.durable_snapshot(),
        })
    }

    /// Takes over what a cleaner has put in place. Who reads what was there before goes on with it.
    pub fn take_cleaned(&mut self) {
        let gate = Arc::clone(&self.gate.exchange);
        self.take_over(&mut locked(&gate));
    }

    fn take_over(&mut self, exchange: &mut Exchange) {
        for Replaced { old, new } in exchange.replaced.drain(..) {
            let segments = Arc::make_mut(&mut self.view.segments);
            let first = old
                .first()
                .and_then(|old| segments.iter().position(|segment| Arc::ptr_eq(segment, old)));
            if let Some(first) = first {
                segments.splice(first..first + old.len(), new);
            }
        }
    }

    /// Ends a cleaning that is under way, before the segments change otherwise. Waits for the step that runs.
    pub(super) fn end_cleaning(&mut self) -> io::Result<()> {
        let gate = Arc::clone(&self.gate.exchange);
        let mut exchange = locked(&gate);
        exchange.settle()?;
        self.take_over(&mut exchange);
        exchange.changes += 1;
        self.gate.cuts += 1;
        Ok(())
    }

    /// The same without waiting; whether it was possible.
    pub(super) fn try_end_cleaning(&mut self) -> bool {
        let gate = Arc::clone(&self.gate.exchange);
        let Ok(mut exchange) = gate.try_lock() else {
            return false;
        };
        if !exchange.is_settled() {
            return false;
        }
        self.take_over(&mut exchange);
        exchange.changes += 1;
        true
    }
}
