//! A log directory that fails while its process runs, and comes back with its logs or as a new disk; what
//! `server/replicas/src/replicas/disks` and `crates/broker/src/lifecycle/directories.rs` do (`docs/design/operations.md`).
//!
//! A broker whose last directory fails halts. So a node whose directory may fail has a spare one, which is cordoned and stays
//! empty; of a replica that the controller puts there all the same, it is told that it lies in the other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use ::controller::KeptLogs;
use metadata::Delta;
use metadata::image::{DIRECTORY_UNASSIGNED, Partition};
use model::{BrokerEpoch, LeaderEpoch, Offset, Uuid};
use storage::{FolderKind, JournalKey, LogDir, Shutdown, SimDisk};

use super::registration::{identify, voter_id};
use super::{Flight, Moment, Node, Order, Question, Stage, new_logs};
use crate::halt::{Halt, halt};
use crate::logs::DIR;
use crate::plant::Plant;

/// The id of a topic, and the index of a partition.
type Key = (Uuid, i32);

/// What a process knows of the failures of its directory.
#[derive(Default)]
pub(super) struct Failures {
    outage: Option<Outage>,
    /// The directories that have failed, and are not back.
    pub(super) offline: Vec<Uuid>,
    /// The last epoch in which a replica may have been in use there.
    used_until: BTreeMap<Key, LeaderEpoch>,
}

/// The directory is out of use.
struct Outage {
    /// Up to where its logs had counted.
    counted: Vec<(JournalKey, Offset)>,
    /// What is mounted in its place, once something is.
    disk: Option<SimDisk>,
}

impl Node {
    /// The spare directory, where there is one.
    pub(super) fn spare(&self) -> Option<Uuid> {
        let id = voter_id(self.id);
        self.config.works.disks.then(|| Uuid(id.0.map(|byte| !byte)))
    }

    /// The directories that work.
    pub(super) fn log_dirs(&self) -> Vec<Uuid> {
        let own = self.has_directory().then_some(self.directory_id);
        own.into_iter().chain(self.spare()).collect()
    }

    /// Whether the directory of its logs works.
    pub(crate) fn has_directory(&self) -> bool {
        self.failures.outage.is_none()
    }

    /// The directory fails.
    pub(crate) fn lose_directory(&mut self, now_ms: i64) -> Result<(), Halt> {
        let counted = self.logs.fail();
        for (key, _) in &counted {
            self.assign(key.clone(), None);
        }
        self.coordinators.has_new_roles = true;
        self.failures.offline.push(self.directory_id);
        self.failures.outage = Some(Outage { counted, disk: None });
        self.settle(now_ms)
    }

    /// A disk is mounted in the place of the one that has failed: the same, or an empty one.
    pub(crate) fn mount(&mut self, disk: SimDisk, now_ms: i64) -> Result<(), Halt> {
        if let Some(outage) = &mut self.failures.outage {
            outage.disk = Some(disk);
        }
        self.settle(now_ms)
    }

    /// The replicas of this node, by what it has acted on.
    fn replicas(&self) -> impl Iterator<Item = (Key, &Partition)> {
        let all = self.image.topics.partitions();
        all.filter(|(.., partition)| partition.replicas.contains(&self.id))
            .map(|(topic, index, partition)| ((topic.id, index), &**partition))
    }

    fn hosts(&self, key: Key) -> bool {
        let mut all = self.logs.partitions.iter();
        all.any(|(tp, hosted)| (hosted.topic_id, tp.partition) == key)
    }

    /// Whether the metadata counts neither on the directory nor on what was in it: no log leads again in an epoch in which it
    /// has written (M11).
    fn is_failure_known(&self) -> bool {
        let registered = self.image.cluster.broker(self.id);
        let is_in_sync = |(_, it): (Key, &Partition)| it.leader.is_some() && it.isr.contains(&self.id);
        registered.is_some_and(|broker| !broker.log_dirs.contains(&self.directory_id))
            && self.misplaced.is_empty()
            && !self.replicas().any(is_in_sync)
    }

    /// Takes the directory into use again, if it is time for that. Its logs are recovered as after a crash.
    pub(super) fn try_return(&mut self, now_ms: i64) -> Result<(), Halt> {
        let is_mounted = self.failures.outage.as_ref().is_some_and(|it| it.disk.is_some());
        if !is_mounted || !matches!(self.stage, Stage::Acts) || !self.is_failure_known() {
            return Ok(());
        }
        let Some(Outage {
            counted,
            disk: Some(disk),
        }) = self.failures.outage.take()
        else {
            return Ok(());
        };
        let epochs = self.replicas().map(|(key, it)| (key, it.leader_epoch));
        self.failures.used_until = epochs.collect();
        let dir = LogDir::open(Arc::new(disk), Path::new(DIR)).map_err(halt)?;
        let mut entropy = self.logs.entropy.fork();
        let id = identify(&dir, self.id, self.config.planted, &mut entropy)?;
        let mut logs = new_logs(dir, &self.config, self.make, entropy);
        logs.open(&self.image, self.id, Shutdown::Unclean, now_ms)?;
        logs.dir.note_lives(self.epoch, None).map_err(halt)?;
        logs.cuts = self.logs.cuts;
        self.logs = logs;
        if id == self.directory_id && !self.has(Plant::ReplacedStaysEligible) {
            self.check_kept(&counted)?;
        }
        self.directory_id = id;
        self.failures.offline.retain(|failed| *failed != id);
        self.orders.push(Order::Happened(Moment::Returned));
        let image = self.image.clone();
        self.act_on(&image, &Delta::of_whole(&image), now_ms)
    }

    /// A disk that was only away has all that had counted.
    fn check_kept(&self, counted: &[(JournalKey, Offset)]) -> Result<(), Halt> {
        for (key, counted) in counted {
            let tp = &key.topic_partition;
            let end = self
                .logs
                .partitions
                .get(tp)
                .map(|it| it.replica.log().log_end_offset());
            if let Some(end) = end.filter(|end| end < counted) {
                return Err(Halt(format!(
                    "{tp} had counted up to {counted}, and ends at {end}"
                )));
            }
        }
        Ok(())
    }

    /// Whether the metadata has a replica in a directory that a new disk has replaced.
    pub(crate) fn is_in_lost_dir(&self, partition: &Partition) -> bool {
        let told = partition.directory_of(self.id).zip(self.spare());
        told.is_some_and(|(told, spare)| ![self.directory_id, spare, DIRECTORY_UNASSIGNED].contains(&told))
    }

    /// Whether the directory of a replica is out of use, or gone for good.
    pub(crate) fn lacks_directory_of(&self, partition: &Partition) -> bool {
        !self.has_directory() || self.is_in_lost_dir(partition)
    }

    fn is_counted_on(&self, key: Key, partition: &Partition) -> bool {
        replication::is_counted_on(partition, self.id, self.failures.used_until.get(&key).copied())
    }

    fn is_led_elsewhere(&self, partition: &Partition) -> bool {
        partition.leader.is_some_and(|leader| leader != self.id)
    }

    /// Whether a replica has no log here for now. One begins empty only where another broker leads, and nobody counts on it.
    pub(super) fn holds_back(&mut self, key: Key, partition: &Partition) -> bool {
        let is_lost = self.is_in_lost_dir(partition);
        if !self.has_directory() {
            match is_lost {
                true => drop(self.misplaced.remove(&key)),
                false => self.note_place(key, partition),
            }
            return true;
        }
        let may_begin = || self.is_led_elsewhere(partition) && !self.is_counted_on(key, partition);
        is_lost && !self.hosts(key) && !may_begin()
    }

    /// Remembers for the controller where a replica lies, if that believes something else.
    pub(super) fn note_place(&mut self, key: Key, partition: &Partition) {
        let told = partition.directory_of(self.id);
        match told.is_none_or(|told| told == self.directory_id) {
            true => self.misplaced.remove(&key),
            false => self.misplaced.insert(key),
        };
    }

    /// The replicas that are to begin empty, and that somebody counts on.
    pub(super) fn doubts(&self) -> BTreeMap<Uuid, BTreeSet<i32>> {
        let mut doubts = BTreeMap::<Uuid, BTreeSet<i32>>::new();
        for (key, partition) in self.replicas().filter(|(_, it)| self.is_in_lost_dir(it)) {
            let is_due = self.epoch.is_none() || self.has_directory() && self.is_led_elsewhere(partition);
            if is_due && !self.hosts(key) && self.is_counted_on(key, partition) {
                doubts.entry(key.0).or_default().insert(key.1);
            }
        }
        doubts
    }

    /// Registers once more where the metadata lacks a directory, or counts on what is gone; again with each heartbeat.
    pub(super) fn amend(&mut self, epoch: BrokerEpoch) {
        let registered = self.spare().and(self.image.cluster.broker(self.id));
        let Some(broker) = registered.filter(|broker| broker.epoch == epoch) else {
            return;
        };
        let working = self.log_dirs();
        // The heartbeat comes first.
        if broker.log_dirs.iter().any(|dir| !working.contains(dir)) {
            return;
        }
        let doubtful = self.doubts();
        if broker.log_dirs.len() < working.len() || !doubtful.is_empty() {
            let mut amended = self.registration(KeptLogs {
                doubtful,
                ..KeptLogs::default()
            });
            amended.amends = Some(epoch);
            self.ask_controller(Flight::Client, Question::Register(amended));
        }
    }

    /// How what is here differs from what the metadata says.
    pub(crate) fn unsettled(&self) -> Option<String> {
        let (id, registered) = (self.id, self.image.cluster.broker(self.id));
        if registered.is_none_or(|broker| broker.log_dirs != self.log_dirs()) || !self.misplaced.is_empty() {
            return Some(format!(
                "the metadata is wrong about the directories of node {id}"
            ));
        }
        let is_as_told = self.replicas().all(|(key, _)| self.hosts(key))
            && self.replicas().count() == self.logs.partitions.len();
        (!is_as_told).then(|| {
            let hosted: Vec<_> = self.logs.partitions.keys().map(ToString::to_string).collect();
            format!("node {id} has {hosted:?}, which are not its replicas")
        })
    }

    /// The folder of a replica that this node does not have, if one is left on its disk.
    pub(crate) fn left_over(&self) -> Result<Option<String>, Halt> {
        let folders = self.logs.dir.partition_folders().map_err(halt)?;
        let live = folders.into_iter().filter(|it| it.kind == FolderKind::Live);
        let mut names = live.map(|folder| folder.topic_partition);
        let left =
            names.find(|tp| &*tp.topic != model::CLUSTER_METADATA && !self.logs.partitions.contains_key(tp));
        Ok(left.map(|tp| tp.to_string()))
    }
}
