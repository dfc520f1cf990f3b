//! The start: from the files of the metadata log to a node of its quorum.
//!
//! Every step can be repeated: whatever a crash leaves, the next start goes through the same steps.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use metadata::image::METADATA_VERSION_MIN;
use metadata::snapshot::SnapshotId;
use metadata::{Image, Replay};
use model::{CLUSTER_METADATA, Offset, TopicPartition, Uuid};
use storage::{Disk, Log, LogCheckpoint, LogPlace, PartitionMetadata, Random, Shutdown};
use wire::records::Batch;

use crate::error::{OpenError, disk};
use crate::format::folder;
use crate::member::Member;
use crate::raft::{ENSEMBLE, History, LogView as _, Node, Raft, RaftConfig, Remembered, Start, VoterSet};
use crate::segments::{SoundEnd, read_sound, replay_batch};
use crate::snapshots::{list, read_newest, remove_leftovers};
use crate::store::{Contents, Store};
use crate::voters::{Known, Voter};
use crate::{QuorumConfig, quorum_state, reserve, synced};

/// The file that shows that the folder was made whole.
const PARTITION_METADATA: &str = "partition.metadata";

/// What is needed to open the metadata log.
#[derive(Clone, Debug)]
pub struct OpenMember {
    /// The disk.
    pub disk: Arc<dyn Disk>,
    /// The log directory that holds the metadata log, locked by the caller.
    pub log_dir: PathBuf,
    /// This node.
    pub voter: Voter,
    /// `controller.quorum.voters`: who votes, unless the log says so itself.
    pub configured: VoterSet,
    /// `controller.quorum.bootstrap.servers`: whom to ask for the leader besides.
    pub bootstrap: Vec<Node>,
    /// The times of the quorum.
    pub times: RaftConfig,
    /// When to take snapshots, and what to keep.
    pub config: QuorumConfig,
    /// Who stands for election first is a matter of chance.
    pub random: Random,
}

/// A node of a quorum, not yet set going: an [`crate::raft::Input::Tick`] does that.
#[derive(Debug)]
pub struct OpenedMember {
    /// The node.
    pub member: Member,
    /// What is known to be committed: the image of the newest snapshot. The rest comes with the watermark.
    pub image: Image,
    /// What the whole log says, committed or not.
    pub logged: Image,
    /// What was found damaged and could be done without; to be told to people.
    pub warnings: Vec<String>,
}

/// What the files say.
#[derive(Default)]
struct Loaded {
    ids: Vec<SnapshotId>,
    latest: Option<SnapshotId>,
    latest_timestamp_ms: i64,
    bytes_since: u64,
    /// The image of the snapshot.
    image: Image,
    /// What the rest of the log makes of it.
    replay: Replay,
    known: History<Known>,
    sound: SoundEnd,
    warnings: Vec<String>,
}

impl OpenMember {
    /// Opens the log; where the disk is full, with the room that was kept for that. Everything in it is synced: what a
    /// crash left in the cache counts only then.
    pub fn open(self, now_ms: i64) -> Result<OpenedMember, OpenError> {
        match self.clone().open_once(now_ms) {
            Err(error) if error.is_full() && reserve::give_up(&*self.disk, &self.dir()) => {
                self.open_once(now_ms)
            }
            opened => opened,
        }
    }

    fn dir(&self) -> PathBuf {
        self.log_dir.join(folder())
    }

    fn open_once(self, now_ms: i64) -> Result<OpenedMember, OpenError> {
        let mut loaded = self.load()?;
        let known = loaded.known.latest();
        known.check_member(&self.voter, &self.configured, &self.bootstrap)?;
        let dir = self.dir();
        self.check_origin(&dir, loaded.replay.image())?;
        let mut exists = match PartitionMetadata::read(&*self.disk, &dir) {
            Ok(read) => read.is_some(),
            Err(storage::OpenError::Content { .. }) => false,
            Err(error) => return Err(error.into()),
        };
        if !exists && loaded.sound.start.is_some() {
            self.describe_again(&dir, &mut loaded.warnings)?;
            exists = true;
        }
        let log = self.open_log(&dir, exists, &loaded, now_ms)?;
        // A crash may have left some that the log does not go on from: it begins behind one that was fetched.
        loaded.ids.retain(|id| id.end_offset >= log.log_start_offset());
        let contents = Contents {
            log,
            latest_snapshot: loaded.latest,
            latest_snapshot_ms: loaded.latest.map_or(now_ms, |_| loaded.latest_timestamp_ms),
            snapshots: loaded.ids,
            bytes_since_snapshot: loaded.bytes_since,
        };
        let mut store = Store::new(self.disk, dir, self.config, contents, now_ms);
        store.sync()?;
        let mut remembered = quorum_state::read(&*store.disk, &store.dir)?;
        let newest = store.end().epoch;
        let is_forgotten = newest > remembered.epoch;
        if is_forgotten {
            remembered = Remembered::of(newest);
        }
        let voters = loaded
            .known
            .map(|known| known.voters().unwrap_or_else(|| self.configured.clone()));
        let start = Start {
            me: Node::from(&self.voter),
            key: self.voter.key(),
            config: self.times,
            remembered,
            voters,
            bootstrap: self.bootstrap,
            durable_end: store.next_offset(),
            high_watermark: loaded.latest.map_or(Offset::ZERO, |id| id.end_offset),
        };
        let mut random = self.random;
        let mut raft = Raft::new(start, now_ms, &mut random);
        if raft.is_of_ensemble() {
            raft.vouch_for(synced::read_committed(&*store.disk, &store.dir)?);
        }
        if is_forgotten && raft.voters().latest().0.len() > 1 {
            raft.has_forgotten();
            loaded.warnings.push(format!(
                "quorum-state in {} is missing or older than the log; this node will not vote until it hears \
                 from a leader or from all other controllers",
                store.dir.display()
            ));
        }
        Ok(OpenedMember {
            member: Member::new(store, raft, random, self.voter, loaded.known),
            image: loaded.image,
            logged: loaded.replay.image().clone(),
            warnings: loaded.warnings,
        })
    }

    /// Whether those who wrote the log are such that this node can go on from them.
    fn check_origin(&self, dir: &Path, logged: &Image) -> Result<(), OpenError> {
        check_levels(dir, logged)?;
        // A log that was fetched here may end before the cluster's levels were raised.
        if is_of_preview(logged) && synced::read(&*self.disk, dir)? <= Offset::ZERO {
            return Err(OpenError::Preview(dir.to_owned()));
        }
        if !self.configured.has(ENSEMBLE) && quorum_state::is_of_ensemble(&*self.disk, dir)? {
            return Err(OpenError::Voters(
                "this directory belongs to a ZooKeeper-mode cluster, and starting a quorum would create a \
                 second active controller; set zookeeper.connect and remove the controller.quorum.* keys, or \
                 see \"Leaving ZooKeeper\" in docs/operations/zookeeper.md"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Reads snapshot and log, and makes sure that nothing durable would be cut off by opening the log.
    fn load(&self) -> Result<Loaded, OpenError> {
        let dir = &self.dir();
        if !self.disk.exists(dir).map_err(disk(dir))? {
            return Ok(Loaded::default());
        }
        remove_leftovers(&*self.disk, dir)?;
        let ids = list(&*self.disk, dir).map_err(disk(dir))?;
        let newest = read_newest(&*self.disk, dir, &ids)?;
        let mut loaded = Loaded {
            warnings: newest.damaged.clone(),
            ids,
            ..Loaded::default()
        };
        if let Some((id, image, frame)) = newest.snapshot {
            let mut known = Known::default();
            known.note(&frame.quorum, id.end_offset > Offset::ZERO);
            loaded.known = History::new(known);
            loaded.latest = Some(id);
            loaded.latest_timestamp_ms = frame.last_contained_log_timestamp_ms;
            // The snapshot that a format left says nothing about the cluster yet: the log begins before it.
            let image = if id.end_offset == Offset::ZERO {
                Image::default()
            } else {
                image
            };
            loaded.image = image.clone();
            loaded.replay = Replay::from_image(image);
        }
        loaded.ids.retain(|id| Some(*id) <= loaded.latest);
        loaded.sound = read_sound(&*self.disk, dir, &mut |batch| loaded.take(&batch, dir))?;
        self.check_nothing_lost(dir, &loaded, newest.damaged)?;
        Ok(loaded)
    }

    fn check_nothing_lost(&self, dir: &Path, loaded: &Loaded, damaged: Vec<String>) -> Result<(), OpenError> {
        let from = loaded.snapshot_end();
        let readable = loaded.sound.end.max(from);
        let noted = synced::read(&*self.disk, dir)?;
        if readable < noted {
            let fault = loaded.sound.fault.clone();
            return Err(OpenError::Lost {
                path: dir.to_owned(),
                readable,
                synced: noted,
                fault,
            });
        }
        match loaded.sound.start {
            Some(start) if start > from => match damaged.into_iter().next() {
                Some(what) => Err(OpenError::File {
                    path: dir.to_owned(),
                    what: format!("{what}; restore it from a backup"),
                }),
                None => Err(OpenError::Gap {
                    path: dir.to_owned(),
                    start,
                }),
            },
            _ => Ok(()),
        }
    }

    /// The records are there and the file beside them that says whose they are is not, or is damaged: it can say one
    /// thing only. Made anew, the log would lose them.
    fn describe_again(&self, dir: &Path, warnings: &mut Vec<String>) -> Result<(), OpenError> {
        let path = dir.join(PARTITION_METADATA);
        let content = PartitionMetadata {
            topic_id: Uuid::METADATA_TOPIC,
        };
        let written = self.disk.replace(&path, content.render().as_bytes());
        written.map_err(disk(&path))?;
        warnings.push(format!(
            "{} was missing or corrupt and has been rewritten",
            path.display()
        ));
        Ok(())
    }

    fn open_log(&self, dir: &Path, exists: bool, loaded: &Loaded, now_ms: i64) -> Result<Log, OpenError> {
        let place = LogPlace {
            disk: self.disk.clone(),
            dir: dir.to_owned(),
            topic_partition: TopicPartition::new(CLUSTER_METADATA, 0),
        };
        let config = Arc::new(self.config.log_config());
        let mut log = if exists {
            // Not the oldest snapshot's end: a log that a snapshot has overtaken starts anew below.
            let start = loaded
                .ids
                .first()
                .map_or(Offset::ZERO, |id| id.end_offset)
                .min(loaded.sound.end);
            let checkpoint = LogCheckpoint {
                recovery_point: Offset::ZERO,
                log_start_offset: start,
                compacted_upto: Offset::ZERO,
                shutdown: Shutdown::Unclean,
            };
            Log::open(place, checkpoint, config, now_ms)?.0
        } else {
            Log::create(place, Uuid::METADATA_TOPIC, config, now_ms)?
        };
        let latest = loaded.latest.unwrap_or_default();
        let end = latest.end_offset;
        let last = end.checked_add(-1).and_then(|last| log.epoch_of(last));
        // A snapshot that was fetched, and a log that did not lead to it: the power went before it was emptied.
        let is_other = end > Offset::ZERO && last.is_some_and(|epoch| epoch != latest.epoch);
        if log.log_end_offset() < end || is_other {
            log.begin_alone(end, now_ms).map_err(disk(dir))?;
        }
        if is_other {
            return Ok(log);
        }
        if log.log_end_offset() != loaded.sound.end.max(end) {
            let (opened, read) = (log.log_end_offset(), loaded.sound.end);
            let what = format!("inconsistent log end offset: {opened} when opened, but {read} when read");
            return Err(OpenError::File {
                path: dir.to_owned(),
                what,
            });
        }
        Ok(log)
    }
}

impl Loaded {
    /// Where the newest snapshot ends.
    fn snapshot_end(&self) -> Offset {
        self.latest.map_or(Offset::ZERO, |id| id.end_offset)
    }

    /// Takes a batch that the snapshot does not hold.
    fn take(&mut self, batch: &Batch, dir: &Path) -> Result<(), OpenError> {
        if batch.header().last_offset() < self.snapshot_end() {
            return Ok(());
        }
        self.bytes_since += batch.bytes().len() as u64;
        let control = replay_batch(&mut self.replay, batch, dir)?;
        self.known.note(batch.header().base_offset, &control);
        Ok(())
    }
}

/// Apache Kafka 3.0 to 3.2 wrote no level, and later releases left such a cluster below the lowest until told otherwise.
fn is_of_preview(image: &Image) -> bool {
    match image.features.metadata_version() {
        Some(level) => level < METADATA_VERSION_MIN,
        None => image.cluster.brokers().next().is_some(),
    }
}

/// A level from a later time means records from a later time: they must not be met half-way.
pub(crate) fn check_levels(dir: &Path, image: &Image) -> Result<(), OpenError> {
    match image.features.beyond_this_version() {
        Some((feature, level, max)) => Err(OpenError::Level {
            path: dir.to_owned(),
            feature: feature.to_string(),
            level,
            max,
        }),
        None => Ok(()),
    }
}

/// The bytes of a snapshot's file, for the limit on all of them.
pub(crate) fn snapshot_bytes(disk: &dyn Disk, dir: &Path, ids: &[SnapshotId]) -> u64 {
    ids.iter()
        .map(|id| disk.len(&dir.join(id.file_name())).unwrap_or(0))
        .sum()
}
