//! Log directories that fail, return or are replaced while their broker runs (`docs/design/operations.md`). Kafka:
//! `ReplicaManager.handleLogDirFailure`, where a failed directory stays offline until a restart.

mod doubts;
mod hang;
mod outage;
mod returned;
mod superseded;

use std::sync::Arc;

use metadata::Image;
use metadata::image::{DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, Partition};
use model::{BrokerId, Uuid};

pub use doubts::Doubts;
pub use hang::{DiskState, Hangs, check_hangs};
pub use outage::{Command, DirOutages, Found, Loss, Timing, Waiting};
pub use returned::{begin_serving, is_adopted, is_recreated, note_losses};
pub use superseded::superseded;

/// An entry of `log.dirs`.
pub trait DirSlot {
    /// The ids of the directories that it has held since the start, oldest first.
    fn ids(&self) -> impl Iterator<Item = Uuid>;
    /// Whether the last of them is online.
    fn is_online(&self) -> bool;
    /// Whether `log.dir.rebuild.delay.ms` has passed since it failed.
    fn is_given_up(&self) -> bool;
}

impl<S: DirSlot> DirSlot for Arc<S> {
    fn ids(&self) -> impl Iterator<Item = Uuid> {
        S::ids(self)
    }

    fn is_online(&self) -> bool {
        S::is_online(self)
    }

    fn is_given_up(&self) -> bool {
        S::is_given_up(self)
    }
}

fn is_online(slots: &[impl DirSlot], id: Uuid) -> bool {
    slots
        .iter()
        .any(|slot| slot.is_online() && slot.ids().last() == Some(id))
}

/// The directories that were online at some time since the start, and are not now.
pub fn failed(slots: &[impl DirSlot]) -> Vec<Uuid> {
    let ids = slots.iter().flat_map(DirSlot::ids);
    let mut failed: Vec<Uuid> = ids.filter(|id| !is_online(slots, *id)).collect();
    failed.sort_unstable();
    failed.dedup();
    failed
}

/// Whether an image is from before the controller acted on the failure of one of these directories. It may then have a replica
/// in its old directory and outside the ISR, although it was rebuilt in the failed one and has rejoined.
fn is_stale(image: &Image, broker: BrokerId, failed: &[Uuid]) -> bool {
    let registered = image.cluster.broker(broker);
    registered.is_some_and(|it| failed.iter().any(|id| it.log_dirs.contains(id)))
}

/// Whether a directory is gone for good: its slot holds another one or was given up, or no slot is left that could hold it. One
/// that is only offline may return with its records.
pub fn is_lost(slots: &[impl DirSlot], id: Uuid) -> bool {
    let is_gone = match slots.iter().find(|slot| slot.ids().any(|held| held == id)) {
        Some(slot) => slot.ids().last() != Some(id) || slot.is_given_up(),
        None => slots.iter().all(|slot| slot.is_online() || slot.is_given_up()),
    };
    is_gone && !is_online(slots, id)
}

/// The directory that the metadata assigns to a broker's replica, if it does.
pub fn assigned_dir(partition: &Partition, broker: BrokerId) -> Option<Uuid> {
    let assigned = partition.directory_of(broker);
    assigned.filter(|id| !matches!(*id, DIRECTORY_UNASSIGNED | DIRECTORY_MIGRATING))
}

/// Whether the directory of a broker's replica [is lost](is_lost).
pub fn has_lost_dir(slots: &[impl DirSlot], partition: &Partition, broker: BrokerId) -> bool {
    assigned_dir(partition, broker).is_some_and(|id| is_lost(slots, id))
}

/// Where the log of a replica is created that no online directory holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// In any directory: the metadata assigns none.
    Any,
    /// In this one only. An empty log beside an offline directory would hide its records.
    In(Uuid),
    /// In any directory, empty, because its own is lost.
    Rebuild,
    /// Nowhere yet, although its directory is lost.
    Wait,
}

impl Placement {
    /// Whether a replica that is offline stays so: it waits for its directory, unless that is lost.
    pub fn keeps_offline(self) -> bool {
        self != Placement::Rebuild
    }
}
