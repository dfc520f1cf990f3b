//! The small files beside the segments: the leader epochs, the producers at each roll, and the resume point.
//!
//! Who begins an epoch or rolls a segment changes memory only; who syncs the log writes what that means for these files.
//! So no append waits for them, however many producers there are, and a broker that comes to lead thousands of partitions
//! needs no sync for each. What a loss of power takes of them, recovery finds again in the batches: the recovery point
//! stays below until the files are durable.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use model::{LeaderEpoch, Offset};
use planted::Plant;

use super::Log;
use super::resume::PointTaken;
use crate::epochs::LeaderEpochs;
use crate::producers::{KnownProducers, encode_snapshot};
use crate::segment::SegmentFiles;
use disk::locked;
use disk::{Disk, DiskFile, Shortage};

/// The change to the log that the files know of. Held while they are written: who comes late, with what is older or was cut
/// off meanwhile, writes nothing.
pub(super) type WrittenChange = Arc<Mutex<u64>>;

/// Notes a change of which no earlier one may be written any more.
pub(super) fn supersede(written: &WrittenChange, change: u64) {
    *locked(written) = change;
}

/// The producers of a log at an offset.
#[derive(Clone, Debug)]
pub(super) struct ProducersTaken {
    pub(super) at: Offset,
    pub(super) producers: KnownProducers,
}

/// What is to be written.
#[derive(Debug)]
pub(super) struct Aside {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: Arc<Path>,
    pub(super) written: WrittenChange,
    /// The last change that this has.
    pub(super) change: u64,
    pub(super) epochs: Option<Arc<LeaderEpochs>>,
    pub(super) snapshots: Vec<ProducersTaken>,
    pub(super) resume_point: Option<Arc<PointTaken>>,
    pub(super) is_done: AtomicBool,
}

impl Aside {
    /// Whether the files have it.
    pub(super) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::Acquire)
    }

    /// Writes the files, and syncs each. Want of room or descriptors is no failure: the records are durable all the same,
    /// and the files are written with the next sync. A failed sync is one whatever it says.
    pub(super) fn write_durably(&self) -> io::Result<()> {
        let mut has_failed = false;
        let written = self.write_each(&mut |file| file.sync_data().inspect_err(|_| has_failed = true));
        if has_failed { written } else { forgive(written) }
    }

    /// Makes the names of the files durable. Opening the folder takes a descriptor: without one they are written anew with
    /// the next sync, and the records do not wait for them.
    pub(super) fn sync_names(&self) -> io::Result<()> {
        match self.disk.sync_dir(&self.dir) {
            Err(error) if Shortage::behind(&error) == Some(Shortage::Descriptors) => {
                self.is_done.store(false, Ordering::Release);
                Ok(())
            }
            synced => synced,
        }
    }

    /// Writes the files, for who syncs the whole file system then.
    pub(super) fn write(&self) -> io::Result<()> {
        forgive(self.write_each(&mut |_| Ok(())))
    }

    fn write_each(&self, then: &mut dyn FnMut(&dyn DiskFile) -> io::Result<()>) -> io::Result<()> {
        let mut written = locked(&self.written);
        if *written > self.change {
            return Ok(());
        }
        for ProducersTaken { at, producers } in &self.snapshots {
            let content = encode_snapshot(producers).map_err(io::Error::other)?;
            let path = SegmentFiles::new(&self.dir, *at).snapshot();
            then(&*self.disk.write(&path, &content)?)?;
        }
        if let Some(epochs) = &self.epochs {
            epochs.replace(&*self.disk, then)?;
        }
        if let Some(point) = &self.resume_point {
            for file in point.stage(&*self.disk, &self.dir)? {
                then(&*file)?;
            }
        }
        *written = self.change;
        self.is_done.store(true, Ordering::Release);
        Ok(())
    }
}

fn forgive(written: io::Result<()>) -> io::Result<()> {
    match written {
        Err(error) if Shortage::behind(&error).is_some() => Ok(()),
        written => written,
    }
}

impl Log {
    /// Takes down what is known of the producers at the end of the log, unless that was done already (rule 30).
    pub(super) fn take_snapshot(&mut self) {
        let end = self.view.log_end_offset;
        if self.snapshot_offset.unwrap_or(Offset::ZERO) < end {
            let producers = self.producers.known();
            self.durability
                .add_snapshot(ProducersTaken { at: end, producers });
            self.snapshot_offset = Some(end);
        }
    }

    /// Notes epochs and where they begin; one that is not above the newest changes nothing.
    pub(super) fn note_epochs(&mut self, begun: &[(LeaderEpoch, Offset)]) {
        let latest = self.view.epochs.latest();
        let is_new = |(epoch, _): &(LeaderEpoch, Offset)| Some(*epoch) > latest && epoch.0 >= 0;
        if !begun.iter().any(is_new) {
            return;
        }
        let epochs = Arc::make_mut(&mut self.view.epochs);
        for (epoch, offset) in begun {
            epochs.note(*epoch, *offset);
        }
        self.durability.epochs_changed();
    }

    /// What is not written yet, if anything is.
    pub(super) fn aside(&self) -> Option<Arc<Aside>> {
        let (epochs, snapshots) = self.durability.not_written()?;
        let epochs = epochs && !Plant::EpochsLate.is_planted();
        Some(Arc::new(Aside {
            disk: Arc::clone(&self.place.disk),
            dir: Arc::clone(&self.dir),
            written: self.durability.written(),
            change: self.durability.newest_change(),
            epochs: epochs.then(|| Arc::clone(&self.view.epochs)),
            snapshots,
            resume_point: self.durability.unwritten_resume_point().cloned(),
            is_done: AtomicBool::new(false),
        }))
    }
}
