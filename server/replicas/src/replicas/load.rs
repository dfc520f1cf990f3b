//! The start: every partition folder of every log directory is opened, several at a time.
//!
//! What an unclean stop left is repaired and made durable before anything is served, so that a client is never told of
//! records that the next power cut would take (rules 93 to 106).

mod moved;
mod telling;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use broker_config::storage_dirs::OpenedDir;
use broker_config::{Durability, Layers, NodeConfig, TopicConfig};
use broker_runtime::clock::now_ms;
use broker_runtime::descriptors::Descriptors;
use metadata::Image;
use model::{BrokerId, TopicPartition, Uuid};
use node::early_mark::EarlyMark;
use node::recovery::{Fate, Recovery, expected_replica, lacks_descriptors, sync_before_recovery};
use parking_lot::Mutex;
use storage::{
    Checkpoints, FolderKind, JournalContent, JournalKey, LastShutdown, Log, LogDir, OffsetMap, OpenError,
    PartitionFolder, Replayed, Shutdown,
};

use super::dir::{DirHealth, DirShares, Holds, HostedDir};
use super::partition::HostedPartition;
use super::repairs::Repairs;
use super::table::{Hosted, Topics};
use super::threads::in_parallel;
use super::{OpenReplicas, ReplicasError};

/// What an unclean start may read of a directory that it would not have to, in equal shares (`docs/design/storage.md`).
const WHOLE_BYTES: u64 = 512 << 20;

/// At least so many logs are opened at a time: after an unclean end each waits for a few syncs, which the disk merges.
const LOADING: usize = 8;

/// What is needed to open the folders of one directory.
struct DirLoad<'a> {
    dir: &'a Arc<HostedDir>,
    last_shutdown: LastShutdown,
    is_synced: bool,
    checkpoints: Checkpoints,
    image: &'a Image,
    node: &'a NodeConfig,
    /// Parsing a topic's settings costs about as much as opening a small log.
    configs: Mutex<BTreeMap<Uuid, Arc<TopicConfig>>>,
    now_ms: i64,
    journal: JournalContent,
    /// Whether something of it is not where it belongs.
    is_journal_left: AtomicBool,
    /// The directories of logs that were truncated at a corrupt batch.
    corrupt: Mutex<Vec<std::path::PathBuf>>,
    repairs: Mutex<Repairs>,
    descriptors: Descriptors,
    /// The logs that could not be opened for lack of a descriptor.
    refused: AtomicUsize,
    /// Partitions that lie in another directory by now.
    superseded: &'a BTreeSet<TopicPartition>,
}

/// What a start has opened, and what it had to repair.
pub(super) struct Opened {
    pub(super) dirs: Vec<Arc<HostedDir>>,
    pub(super) topics: Topics,
    pub(super) repairs: Vec<Repairs>,
}

/// What became of a folder that is a partition of this broker's.
type Loaded = (JournalKey, Hosted);

/// The typed settings of a topic.
pub(super) fn topic_config(image: &Image, node: &NodeConfig, topic: &str) -> Arc<TopicConfig> {
    let layers = Layers::of_topic(image, node, image.configs.topic(topic));
    Arc::new(TopicConfig::tiered(&layers, image.tier(topic)))
}

/// Opens everything. A directory that fails is out of use when there are others, and an error when there are none.
pub(super) fn load(open: &OpenReplicas) -> Result<Opened, ReplicasError> {
    let health = DirHealth::new(open.dirs.len(), open.halt.clone());
    let (mut dirs, mut repairs, mut all) = (Vec::new(), Vec::new(), Vec::new());
    let shares = DirShares {
        dirs: open.config.log_dirs.len(),
        open_logs: open
            .descriptors
            .for_open_logs(open.config.network.max_connections),
    };
    for opened in &open.dirs {
        let holds = match opened.log_dir.path() == open.config.metadata_log_dir {
            true => Holds::MetadataLog,
            false => Holds::PartitionsOnly,
        };
        let dir = HostedDir::new(
            opened.log_dir.clone(),
            opened.directory_id,
            holds,
            health.clone(),
            shares,
        );
        let is_needed = holds == Holds::MetadataLog || open.dirs.len() == 1;
        let elsewhere = superseded(open, opened, BTreeSet::new(), &[]);
        match elsewhere.and_then(|it| load_dir(open, &dir, opened.last_shutdown, &it)) {
            Err(error) if is_needed => return Err(error.into()),
            Err(error) => {
                let mut failed = Repairs::new(dir.log_dir().path(), opened.last_shutdown.shutdown);
                failed.left.push(error.to_string());
                repairs.push(failed);
                dir.fail(&error.to_string());
            }
            Ok((loaded, repaired)) => {
                repairs.push(repaired);
                all.extend(loaded);
            }
        }
        dirs.push(dir);
    }
    Ok(Opened {
        dirs,
        topics: take_in(all)?,
        repairs,
    })
}

fn superseded(
    open: &OpenReplicas,
    opened: &OpenedDir,
    elsewhere: BTreeSet<TopicPartition>,
    misplaced: &[(node::PartitionKey, Uuid)],
) -> Result<BTreeSet<TopicPartition>, OpenError> {
    if open.config.log_dirs.len() < 2 {
        return Ok(elsewhere);
    }
    let is_open = |path: &Path| {
        open.dirs
            .iter()
            .chain([opened])
            .any(|dir| dir.log_dir.path() == path)
    };
    let dirs = (
        open.dirs.as_slice(),
        !open.config.log_dirs.iter().all(|path| is_open(path)),
    );
    node::directories::superseded(
        opened,
        dirs,
        &open.image,
        open.config.node_id,
        elsewhere,
        misplaced,
    )
}

/// Opens the logs of one directory of a broker that runs, and has these partitions in others.
pub(super) fn load_again(
    open: &OpenReplicas,
    opened: &OpenedDir,
    dir: &Arc<HostedDir>,
    elsewhere: BTreeSet<TopicPartition>,
    misplaced: &[(node::PartitionKey, Uuid)],
) -> Result<(Topics, Repairs), ReplicasError> {
    let elsewhere = superseded(open, opened, elsewhere, misplaced)?;
    let (loaded, repairs) = load_dir(open, dir, opened.last_shutdown, &elsewhere)?;
    Ok((take_in(loaded)?, repairs))
}

/// Has what was opened join its directories. Yields the table of it.
fn take_in(loaded: Vec<Loaded>) -> Result<Topics, ReplicasError> {
    let (mut topics, mut seen) = (Topics::default(), BTreeMap::new());
    for (key, hosted) in &loaded {
        let partition = &key.topic_partition;
        if let Some(online) = hosted.online()
            && let Some(other) = seen.insert(partition, online.dir())
        {
            return Err(ReplicasError::Twice {
                partition: partition.clone(),
                first: other.log_dir().path().to_owned(),
                second: online.dir().log_dir().path().to_owned(),
            });
        }
        topics.insert(
            &partition.topic,
            key.topic_id,
            partition.partition,
            hosted.clone(),
        );
    }
    let online = loaded.iter().filter_map(|(_, hosted)| hosted.online());
    online.for_each(|hosted| hosted.dir().join(hosted));
    Ok(topics)
}

fn load_dir(
    open: &OpenReplicas,
    dir: &Arc<HostedDir>,
    last_shutdown: LastShutdown,
    superseded: &BTreeSet<TopicPartition>,
) -> Result<(Vec<Loaded>, Repairs), OpenError> {
    let log_dir = dir.log_dir();
    let checkpoints = read_checkpoints(log_dir)?;
    let folders = log_dir
        .partition_folders()
        .map_err(OpenError::at(log_dir.path()))?;
    let (disk, path) = (&**log_dir.disk(), log_dir.path());
    let mut journal = JournalContent::read(disk, path).map_err(OpenError::at(path))?;
    journal
        .read_legacy(disk, path, last_shutdown.shutdown)
        .map_err(OpenError::at(path))?;
    let load = DirLoad {
        dir,
        is_journal_left: AtomicBool::new(!journal.damage().is_empty()),
        journal,
        last_shutdown,
        is_synced: is_synced_at_start(log_dir, &folders),
        repairs: Mutex::new(Repairs::new(path, last_shutdown.shutdown)),
        checkpoints,
        image: &open.image,
        node: &open.config,
        configs: Mutex::default(),
        now_ms: now_ms(),
        descriptors: open.descriptors,
        refused: AtomicUsize::new(0),
        corrupt: Mutex::default(),
        superseded,
    };
    let live = folders.iter().filter(|folder| folder.kind == FolderKind::Live);
    let elsewhere = super::moving::held_elsewhere(&open.dirs, log_dir);
    let live = live.map(|folder| &folder.topic_partition).chain(&elsewhere);
    load.tell_of_lost(&live.cloned().collect());
    load.tell_of_damaged_journal();
    let loaded = load.folders(open, folders);
    load.tell_of_refused();
    let found = loaded.iter().map(|(key, _)| key.topic_partition.clone());
    load.tell_of_lost_in_journal(&found.chain(elsewhere).collect());
    // Everything that was replayed is durable: only what belongs to logs that could not be opened is kept.
    let offline = loaded.iter().filter(|(_, hosted)| hosted.online().is_none());
    let kept: BTreeSet<JournalKey> = offline.map(|(key, _)| key.clone()).collect();
    let mut repairs = load.repairs.into_inner();
    repairs.remember_lacking(log_dir).map_err(OpenError::at(path))?;
    for dir in load.corrupt.into_inner() {
        Log::forget_corruption(disk, &dir).map_err(OpenError::at(&dir))?;
    }
    // Nobody can say what they have.
    let unopened = kept
        .iter()
        .map(|key| (key.topic_id, key.topic_partition.partition));
    repairs.lacking.extend(unopened);
    let replayed = match load.is_journal_left.into_inner() && !load.journal.is_deleted() {
        false => Replayed::Whole,
        true => journal_left(&mut repairs, path),
    };
    load.journal
        .finish(disk, path, &kept, replayed)
        .map_err(OpenError::at(path))?;
    // Last, because the old checkpoints are the evidence of a loss.
    log_dir
        .lower_checkpoints(&end_offsets(&loaded))
        .map_err(OpenError::at(path))?;
    Ok((loaded, repairs))
}

fn read_checkpoints(dir: &LogDir) -> Result<Checkpoints, OpenError> {
    let checkpoints = dir.checkpoints()?;
    for unreadable in &checkpoints.unreadable {
        tracing::warn!("{unreadable}");
    }
    Ok(checkpoints)
}

fn end_offsets(loaded: &[Loaded]) -> OffsetMap {
    let end_of = |(key, hosted): &Loaded| {
        let (_, end) = hosted.online()?.bounds()?;
        Some((key.topic_partition.clone(), end))
    };
    loaded.iter().filter_map(end_of).collect()
}

fn is_synced_at_start(dir: &LogDir, folders: &[PartitionFolder]) -> bool {
    sync_before_recovery(dir, folders).unwrap_or_else(|error| {
        tracing::warn!(
            "the file system of log directory {} reported a write error, which may be old or of another \
             program's file: {error}; each log is synced individually during recovery; check the disk",
            dir.path().display()
        );
        false
    })
}

fn journal_left(repairs: &mut Repairs, dir: &Path) -> Replayed {
    repairs.tell(format!(
        "the damaged journal in {} was saved as *.damaged files; inspect them with `gracchus log dump`, \
         produce again any records that no replica has, then delete the files",
        dir.display()
    ));
    Replayed::InPart
}

impl DirLoad<'_> {
    /// Opens all of them, several at a time.
    fn folders(&self, open: &OpenReplicas, folders: Vec<PartitionFolder>) -> Vec<Loaded> {
        open.opening.found.fetch_add(folders.len(), Ordering::Relaxed);
        let threads = open.config.logs.recovery_threads_per_data_dir.max(LOADING);
        let loaded = in_parallel(folders, threads, |folder| {
            let loaded = self.folder(&folder);
            open.opening.opened.fetch_add(1, Ordering::Relaxed);
            loaded
        });
        loaded.into_iter().flatten().collect()
    }

    /// Whatever is wrong with one folder, the others are served. `None` where it is no partition of this broker's.
    fn folder(&self, folder: &PartitionFolder) -> Option<Loaded> {
        let partition = &folder.topic_partition;
        let key = self
            .expected(partition)
            .filter(|_| folder.kind == FolderKind::Live);
        let hosted = match (self.try_folder(folder, key.as_ref()), &key) {
            (Ok(hosted), _) => hosted?,
            (Err(error), Some(_)) => self.offline(partition, self.last_shutdown.shutdown, &error),
            (Err(error), None) => {
                tracing::warn!("{error}; ignoring this directory; delete it if it is not needed");
                return None;
            }
        };
        Some((key?, hosted))
    }

    /// Leaves a log as a shutdown has left it, and tells why; where it is for want of files that may be open, one line tells
    /// of all.
    fn offline(&self, partition: &TopicPartition, shutdown: Shutdown, error: &OpenError) -> Hosted {
        self.dir.log_dir().leave_unopened(partition.clone(), shutdown);
        if lacks_descriptors(error) {
            self.refused.fetch_add(1, Ordering::Relaxed);
        } else {
            self.tell(format!("{partition} is offline: {error}"));
        }
        Hosted::Offline
    }

    /// `key` is the partition that the metadata log gives this broker under the name of the folder.
    fn try_folder(
        &self,
        folder: &PartitionFolder,
        key: Option<&JournalKey>,
    ) -> Result<Option<Hosted>, OpenError> {
        let (why, key) = match (self.recovery().fate(folder, key)?, key) {
            (Fate::Open, Some(key)) => return Ok(Some(self.open(folder, key))),
            (Fate::Unidentified(why), Some(key)) => (why, key),
            (Fate::Remove, _) => return self.remove(folder),
            (Fate::Unassigned, _) if self.has_moved_away(folder) => return self.give_up(folder),
            (Fate::Unassigned | Fate::OtherTopic, _) => return self.set_aside(folder),
            (Fate::Stray, _) => {
                let path = folder.path.display();
                tracing::warn!("ignoring stray partition directory {path}; delete it if it is not needed");
                return Ok(None);
            }
            (Fate::Skip, _) | (_, None) => return Ok(None),
        };
        let (partition, topic_id) = (&folder.topic_partition, key.topic_id);
        let log_dir = self.dir.log_dir();
        log_dir.leave_unopened(partition.clone(), self.last_shutdown.shutdown);
        self.tell(format!(
            "{partition} is offline: {why}; if the directory belongs to this partition, write the lines \
             `version: 0` and `topic_id: {topic_id}` to partition.metadata and restart"
        ));
        Ok(Some(Hosted::Offline))
    }

    fn expected(&self, partition: &TopicPartition) -> Option<JournalKey> {
        expected_replica(self.image, self.node.node_id, partition, self.superseded)
    }

    fn recovery(&self) -> Recovery<'_> {
        Recovery {
            dir: self.dir.log_dir(),
            checkpoints: &self.checkpoints,
            journal: &self.journal,
            shutdown: self.last_shutdown.shutdown,
            is_synced: self.is_synced,
            whole_bytes: WHOLE_BYTES,
            image: Some(self.image),
            now_ms: self.now_ms,
        }
    }

    fn remove(&self, folder: &PartitionFolder) -> Result<Option<Hosted>, OpenError> {
        let removed = self.dir.log_dir().remove_folder(&folder.path);
        removed.map_err(OpenError::at(&folder.path))?;
        Ok(None)
    }

    fn set_aside(&self, folder: &PartitionFolder) -> Result<Option<Hosted>, OpenError> {
        let retired = self
            .dir
            .log_dir()
            .retire_folder(&folder.path, FolderKind::Stray, unique())
            .map_err(OpenError::at(&folder.path))?;
        tracing::warn!(
            "stray partition directory {} is not assigned to this broker; renamed to {}; delete it if it is \
             not needed",
            folder.path.display(),
            retired.display()
        );
        Ok(None)
    }

    fn open(&self, folder: &PartitionFolder, key: &JournalKey) -> Hosted {
        let (partition, topic_id) = (&folder.topic_partition, key.topic_id);
        let parse = || topic_config(self.image, self.node, &partition.topic);
        let config = self.configs.lock().entry(topic_id).or_insert_with(parse).clone();
        let log = match self.open_log(folder, key, &config) {
            Ok(log) => log,
            // One bad log does not keep the others from being served. It is half repaired, perhaps.
            Err(error) => return self.offline(partition, Shutdown::Unclean, &error),
        };
        let high_watermark = self.recovery().high_watermark(partition);
        let end = log.log_end_offset();
        if end < high_watermark {
            // Rule 106: clients may have seen these records.
            let what = format!(
                "{partition}: log end offset is {end}, below the high watermark {high_watermark}; committed \
                 records are lost"
            );
            self.tell_lacking(topic_id, partition.partition, what);
            let was_durable = config.durability == Durability::Fsync && !EarlyMark::of(&log).is_present();
            if was_durable && self.journal.is_present() {
                // It had them, and nothing else tells that its last round is damaged.
                self.is_journal_left.store(true, Ordering::Relaxed);
            }
        } else if self.journal.is_in_part() {
            let what = format!(
                "{partition}: log end offset is {end}; records acknowledged after it may have been in the \
                 damaged journal, and are lost unless another replica has them"
            );
            self.tell_lacking(topic_id, partition.partition, what);
        }
        let hosted = HostedPartition::new(log, topic_id, self.dir.clone(), config, high_watermark);
        Hosted::Online(Arc::new(hosted))
    }

    fn open_log(
        &self,
        folder: &PartitionFolder,
        key: &JournalKey,
        config: &TopicConfig,
    ) -> Result<Log, OpenError> {
        let partition = &folder.topic_partition;
        if self.dir.log_dir().note_file_system_of(&folder.path) {
            tracing::info!(
                "{partition} is on a different file system than its log directory; its files are synced \
                 individually"
            );
        }
        let recovery = self.recovery();
        recovery.open(folder, key, Arc::new(config.log.clone()), config.durability, |log, report| {
            self.tell_of_repairs(folder, report);
            self.corrupt.lock().extend(report.damaged_at.map(|_| folder.path.clone()));
            // Below the checkpointed high watermark the caller reports the loss. That checkpoint may be seconds old.
            let end = log.log_end_offset();
            if report.lost_to_corruption(end) && end >= recovery.high_watermark(partition) {
                let what = format!(
                    "{partition}: truncated to offset {end} at a corrupt or missing batch; acknowledged records may \
                     be lost on this replica; check the disk"
                );
                self.tell_lacking(key.topic_id, partition.partition, what);
            }
        })
    }
}

/// Whether a broker holds a replica.
pub(super) fn is_replica(partition: &metadata::image::Partition, broker: BrokerId) -> bool {
    partition.replicas.contains(&broker)
}

/// A name that no other folder out of use has.
pub(super) fn unique() -> Uuid {
    let mut bytes = [0; 16];
    // Without entropy a retired folder takes the place of an older one of the same name.
    let _ = getrandom::fill(&mut bytes);
    Uuid(bytes)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use model::Offset;
    use node::checkpoints::{Checkpoint, Checkpointed as _};
    use replication::Acks;

    use super::super::fixture::Fixture;
    use super::super::syncer::sync_now;
    use crate::replicas::fixture::append_value;

    /// A node that was stopped with a record in `orders-0` and in `other-0`, and the folder of the first.
    fn stopped() -> (Fixture, PathBuf) {
        let mut fixture = Fixture::new();
        fixture.topic("orders", 1, &[]);
        fixture.topic("other", 1, &[]);
        fixture.close();
        let folder = fixture.dir.path().join("data/orders-0");
        (fixture, folder)
    }

    fn is_offline(fixture: &Fixture, topic: &str) -> bool {
        fixture.replicas().partition(topic, 0).is_none()
    }

    #[test]
    fn no_checkpoint_stays_above_a_log_that_lost_its_end() {
        for stop in [Fixture::close, Fixture::kill] {
            let (mut fixture, folder) = stopped();
            fixture.open().unwrap();
            for topic in ["orders", "other"] {
                let partition = fixture.replicas().partition(topic, 0).unwrap();
                for _ in 0..4 {
                    crate::replicas::fixture::commit(&partition, b"old");
                }
                let name = partition.topic_partition();
                partition.dir().log_dir().note_compacted(name, Offset(4)).unwrap();
            }
            // This removes the journal, which would restore the records.
            fixture.close();
            fixture.open().unwrap();
            stop(&mut fixture);
            let segment = folder.join("00000000000000000000.log");
            let batches = std::fs::read(&segment).unwrap();
            std::fs::write(&segment, &batches[..batches.len() / 2]).unwrap();

            fixture.open().unwrap();
            assert_eq!(fixture.replicas().repairs()[0].lacking.len(), 1);
            for kind in ["recovery-point", "replication", "cleaner"] {
                let text =
                    std::fs::read_to_string(folder.with_file_name(format!("{kind}-offset-checkpoint")));
                assert_eq!(text.unwrap(), "0\n2\norders 0 2\nother 0 4\n", "{kind}");
            }
        }
    }

    #[test]
    fn a_linked_partition_is_served_and_is_offline_while_the_target_is_missing() {
        let (mut fixture, folder) = stopped();
        fixture.open().unwrap();
        crate::replicas::fixture::commit(&fixture.replicas().partition("orders", 0).unwrap(), b"kept");
        fixture.close();
        let [target, away] = ["target", "away"].map(|name| fixture.dir.path().join(name));
        std::fs::rename(&folder, &away).unwrap();
        std::os::unix::fs::symlink(&target, &folder).unwrap();
        fixture.open().unwrap();
        assert!(is_offline(&fixture, "orders") && !is_offline(&fixture, "other"));
        fixture.close();

        std::fs::create_dir(&target).unwrap();
        fixture.open().unwrap();
        assert!(is_offline(&fixture, "orders") && !is_offline(&fixture, "other"));
        fixture.close();

        std::fs::rename(&away, &target).unwrap();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        assert_eq!(orders.bounds(), Some((Offset(0), Offset(1))));
    }

    #[test]
    fn records_whose_topic_cannot_be_told_are_kept_where_they_are_and_the_others_served() {
        for damage in [Some("version: 7\n"), Some(""), None] {
            let (mut fixture, folder) = stopped();
            let metadata = folder.join("partition.metadata");
            let sound = std::fs::read(&metadata).unwrap();
            let segment = folder.join("00000000000000000000.log");
            std::fs::write(&segment, b"records").unwrap();
            match damage {
                Some(text) => std::fs::write(&metadata, text).unwrap(),
                None => std::fs::remove_file(&metadata).unwrap(),
            }
            fixture.open().unwrap();
            assert!(is_offline(&fixture, "orders"), "{damage:?}");
            assert!(!is_offline(&fixture, "other"), "{damage:?}");
            assert_eq!(std::fs::read(&segment).unwrap(), b"records");
            fixture.close();
            // Repaired as the line in the log says, it is served.
            std::fs::write(&metadata, sound).unwrap();
            std::fs::write(&segment, b"").unwrap();
            fixture.open().unwrap();
            assert!(!is_offline(&fixture, "orders"), "{damage:?}");
        }
    }

    /// A node that was killed with two records in `orders-0`, which was started without its `partition.metadata`, and stopped
    /// in order; where the file is, and its content.
    fn offline_since_a_crash() -> (Fixture, PathBuf, Vec<u8>, Vec<u8>) {
        let (mut fixture, folder) = stopped();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        for value in [&b"one"[..], &[b'x'; 2000]] {
            append_value(&orders, Acks::Leader, value).unwrap();
            sync_now(std::slice::from_ref(&orders));
        }
        orders.dir().checkpoint(Checkpoint::HighWatermarks).unwrap();
        drop(orders);
        fixture.kill();
        let segment = folder.join("00000000000000000000.log");
        let whole = std::fs::read(&segment).unwrap();
        let metadata = folder.join("partition.metadata");
        let sound = std::fs::read(&metadata).unwrap();
        std::fs::remove_file(&metadata).unwrap();
        fixture.open().unwrap();
        assert!(is_offline(&fixture, "orders") && !is_offline(&fixture, "other"));
        fixture.close();
        (fixture, metadata, sound, whole)
    }

    // Found by the simulator: the replica kept the hole, and rejoined the ISR with it.
    #[test]
    fn records_lost_from_the_page_cache_are_no_compaction_gap_after_a_change_to_fsync() {
        let (mut fixture, folder) = stopped();
        fixture.open().unwrap();
        fixture.set("orders", "internal.segment.bytes", "1500");
        fixture.set("orders", "durability", "pagecache");
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        for _ in 0..3 {
            append_value(&orders, Acks::Leader, &[b'x'; 1000]).unwrap();
        }
        orders.dir().checkpoint(Checkpoint::HighWatermarks).unwrap();
        drop(orders);
        fixture.kill();
        fixture.set("orders", "cleanup.policy", "compact");
        fixture.set("orders", "durability", "fsync");
        std::fs::write(
            folder.with_file_name("recovery-point-offset-checkpoint"),
            "0\n0\n",
        )
        .unwrap();
        std::fs::write(folder.join("00000000000000000001.log"), b"").unwrap();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        assert_eq!(orders.bounds(), Some((Offset(0), Offset(1))));
    }

    // Otherwise it could be elected after a crash of all brokers, and make the intact replicas truncate.
    #[test]
    fn a_replica_with_a_damaged_batch_above_its_checkpoint_may_not_lead() {
        let (mut fixture, folder) = stopped();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        append_value(&orders, Acks::Leader, b"acknowledged").unwrap();
        sync_now(std::slice::from_ref(&orders));
        let topic_id = orders.topic_id();
        drop(orders);
        fixture.kill();
        for checkpoint in [
            "replication-offset-checkpoint",
            "recovery-point-offset-checkpoint",
        ] {
            std::fs::write(folder.with_file_name(checkpoint), "0\n0\n").unwrap();
        }
        let segment = folder.join("00000000000000000000.log");
        let mut bytes = std::fs::read(&segment).unwrap();
        *bytes.iter_mut().nth_back(3).unwrap() ^= 1;
        std::fs::write(&segment, bytes).unwrap();
        fixture.open().unwrap();
        assert_eq!(fixture.replicas().repairs()[0].lacking, [(topic_id, 0)]);
    }

    #[test]
    fn a_log_that_was_offline_after_a_crash_is_recovered_when_it_is_opened() {
        let (mut fixture, metadata, sound, whole) = offline_since_a_crash();
        let segment = metadata.with_file_name("00000000000000000000.log");
        let mut damaged = whole.clone();
        damaged[whole.len() - 1000..].fill(0);
        std::fs::write(&segment, damaged).unwrap();
        std::fs::write(&metadata, sound).unwrap();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        assert_eq!(
            orders.bounds(),
            Some((Offset(0), Offset(1))),
            "the damaged record is cut off"
        );
        let left = fixture.replicas().repairs()[0].left.join("\n");
        let lost = "orders-0: log end offset is 1, below the high watermark 2";
        assert!(left.contains(lost), "{left}");
        let topic_id = fixture.replicas().topics().by_name("orders").unwrap().id;
        assert_eq!(
            fixture.replicas().repairs()[0].lacking,
            [(topic_id, 0)],
            "it may not lead"
        );
        // From here on the directory can end in order again.
        drop(orders);
        fixture.close();
        let data = fixture.dir.path().join("data");
        assert!(storage::is_left_in_order(&storage::RealDisk, &data).unwrap());
    }

    #[test]
    fn a_topic_made_anew_has_nothing_of_one_that_was_deleted_while_it_was_offline() {
        let (mut fixture, metadata, ..) = offline_since_a_crash();
        let folder = metadata.parent().unwrap();
        // A later segment, which nothing of a new log would write over.
        std::fs::copy(
            folder.join("00000000000000000000.log"),
            folder.join("00000000000000000007.log"),
        )
        .unwrap();
        fixture.open().unwrap();
        let topic_id = fixture.replicas().topics().by_name("orders").unwrap().id;
        fixture.delete_topic(topic_id);
        fixture.topic("orders", 1, &[]);
        assert!(!is_offline(&fixture, "orders"));
        assert!(!folder.join("00000000000000000007.log").exists());
        fixture.close();
        fixture.open().unwrap();
        let orders = fixture.replicas().partition("orders", 0).unwrap();
        assert_eq!(orders.bounds(), Some((Offset(0), Offset(0))));
    }

    #[test]
    fn a_folder_that_a_crash_left_half_made_is_made_again() {
        let (mut fixture, folder) = stopped();
        std::fs::remove_file(folder.join("partition.metadata")).unwrap();
        fixture.open().unwrap();
        assert!(!is_offline(&fixture, "orders"));
        assert!(folder.join("partition.metadata").exists());
        // Nothing of it stays behind to be asked about at every start.
        let left = std::fs::read_dir(fixture.dir.path().join("data")).unwrap();
        let strays = left.filter(|entry| {
            let name = entry.as_ref().unwrap().file_name();
            name.to_string_lossy().ends_with("-stray")
        });
        assert_eq!(strays.count(), 0);
    }

    #[test]
    fn that_a_log_lacks_records_is_known_until_the_controller_was_told() {
        let mut fixture = Fixture::new();
        let topic_id = fixture.topic("orders", 1, &[]);
        crate::replicas::fixture::commit(&fixture.replicas().partition("orders", 0).unwrap(), b"x");
        fixture.close();
        std::fs::write(
            fixture.dir.path().join("data/orders-0/00000000000000000000.log"),
            b"",
        )
        .unwrap();
        for _ in 0..2 {
            fixture.open().unwrap();
            assert_eq!(fixture.replicas().repairs()[0].lacking, [(topic_id, 0)]);
            fixture.close();
        }
    }
}
