//! Log directories that fail, come back, are replaced or stay dead, while their broker runs (`docs/design/operations.md`).
//!
//! Each of several has a keeper: a thread that notices the failure, takes the directory out and tries to bring it back.
//! The table is changed on the loader's thread alone, and the controller is told by the thread of the heartbeats.

mod doubts;
mod keeper;
mod mounts;
mod probe;
mod returning;
mod slots;
mod watchdog;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;

use broker_cluster::metadata::Loader;
use model::{BrokerId, Uuid};
use node::PartitionKey as Key;
use node::directories::Doubts;
use parking_lot::Mutex;
use storage::Disk;

use super::Replicas;
use super::threads::{Stop, join_all, spawn_as};
use crate::replicas::DiskMonitor;
use keeper::Keeper;
pub(super) use mounts::Identity;
pub(super) use slots::Dirs;

/// What the keepers share with each other and with the replicas.
pub(super) struct Keepers {
    doubts: Mutex<Doubts>,
    /// Partitions that are to be looked at once more, though the metadata says nothing new of them.
    revisits: Mutex<BTreeSet<Key>>,
    /// Held while the note of mount points is written.
    noting: Mutex<()>,
    stop: Stop,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl Keepers {
    pub(super) fn new(broker: BrokerId) -> Keepers {
        Keepers {
            doubts: Mutex::new(Doubts::new(broker)),
            revisits: Mutex::default(),
            noting: Mutex::default(),
            stop: Stop::default(),
            threads: Mutex::default(),
        }
    }

    /// Ends the threads: from here on the directories are those that they are.
    pub(super) fn stop(&self) {
        self.stop.call();
        let threads = std::mem::take(&mut *self.threads.lock());
        join_all(threads);
    }

    pub(super) fn take_revisits(&self) -> Vec<Key> {
        Vec::from_iter(std::mem::take(&mut *self.revisits.lock()))
    }
}

/// How an entry of `log.dirs` is.
#[derive(Debug)]
pub struct DirState {
    pub path: PathBuf,
    /// Why it is out of use, and what is being done; `None` while it works.
    pub trouble: Option<String>,
    /// How often it was taken into use again since this broker started.
    pub returns: usize,
}

impl Replicas {
    /// Starts a keeper for each directory. A broker with one cannot do without it, and has none.
    pub(crate) fn start_keepers(
        &self,
        monitor: &Arc<DiskMonitor>,
        loader: &Loader,
        disk: &Arc<dyn Disk>,
    ) -> std::io::Result<()> {
        if self.config.log_dirs.len() < 2 {
            return Ok(());
        }
        for (number, slot) in self.dirs.slots().iter().enumerate() {
            let mut keeper = Keeper::new(monitor.clone(), loader.clone(), disk.clone(), slot.clone());
            let keep = move || while keeper.see_through_one_outage().is_some() {};
            let thread = spawn_as(&monitor.halt, "keeper", format!("keeper-{number}"), keep)?;
            self.keepers.threads.lock().push(thread);
        }
        Ok(())
    }

    /// How each entry of `log.dirs` is. Waits for no disk.
    pub fn dir_states(&self) -> Vec<DirState> {
        let states = self.dirs.slots().iter().map(|slot| DirState {
            path: slot.path.clone(),
            trouble: slot.trouble(),
            returns: slot.returns(),
        });
        states.collect()
    }

    /// The directories that work.
    pub fn working_dirs(&self) -> Vec<Uuid> {
        self.dirs.working().map(|dir| dir.id()).collect()
    }

    /// The partitions that are not served.
    fn offline(&self) -> Vec<Key> {
        let topics = self.topics();
        topics.offline().map(|(topic, index)| (topic.id, index)).collect()
    }

    /// Has the loader act on partitions once more.
    fn revisit(&self, keys: impl IntoIterator<Item = Key>) {
        self.keepers.revisits.lock().extend(keys);
    }
}
