//! A broker's life in its cluster: what its disk has kept, its registration, its heartbeats; what
//! `server/config/src/storage_dirs.rs` and `crates/broker/src/lifecycle/mod.rs` do.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ::controller::{BrokerError, BrokerHeartbeat, BrokerRegistration, BrokerWish, KeptLogs, PlacedReplica};
use metadata::image::{ELR_VERSION, LevelRange, REPLICATION, supported_features};
use metadata::{Delta, Image};
use model::{BrokerEpoch, BrokerId, ErrorCode, Uuid};
use quorum::FirstVoters;
use storage::{Disk, LogDir, MetaProperties, Random, Shutdown};

use super::voting::{first_key, voter};
use super::{Alarm, Answer, Flight, Make, Moment, Node, Order, Question, Setup, Stage, Start};
use crate::halt::{Halt, halt};
use crate::logs::{DIR, is_cached};
use crate::plant::{Plant, Planted};

/// The pause between two heartbeats of a broker that is what it wants to be.
const BEAT_MS: i64 = 500;
/// The pause after a question that was not answered as it should be, and of one that wants to change its state.
const HURRY_MS: i64 = 150;

/// The id under which a node votes: of the first directory of its metadata.
pub(super) fn voter_id(id: BrokerId) -> Uuid {
    let mut bytes = [9; 16];
    bytes
        .iter_mut()
        .zip(id.0.to_be_bytes())
        .for_each(|(to, from)| *to = from);
    Uuid(bytes)
}

/// Formats the disk of the metadata, where that is new.
pub(super) fn format_metadata(disk: &dyn Disk, start: &Start<'_>, now_ms: i64) -> Result<(), Halt> {
    let dir = Path::new(DIR);
    if disk.exists(dir).map_err(halt)? {
        return Ok(());
    }
    disk.create_dir_all(dir).map_err(halt)?;
    disk.sync_dir(Path::new("/")).map_err(halt)?;
    let chosen = ::controller::ChosenLevels::from([(ELR_VERSION.to_owned(), start.config.elr_version)]);
    let levels = ::controller::default_levels(None, &chosen).map_err(halt)?;
    let records = ::controller::format_records(&levels);
    let all: Vec<_> = start.ids().map(first_key).map(voter).collect();
    let voters = match start.has_first_disk() {
        true if start.is_configured() => FirstVoters::Configured,
        true => FirstVoters::These(&all),
        false => FirstVoters::Others,
    };
    quorum::write_first_snapshot(disk, dir, voters, &records, now_ms).map_err(halt)
}

/// The id of the directory of the logs; a new one where the disk is new.
pub(super) fn identify(
    dir: &LogDir,
    node_id: BrokerId,
    planted: Planted,
    entropy: &mut Random,
) -> Result<Uuid, Halt> {
    let known = dir.meta_properties().map_err(halt)?;
    if let Some(known) = known.and_then(|known| known.directory_id) {
        return Ok(known);
    }
    let mut id = voter_id(node_id);
    if !matches!(planted, Some(Plant::TrustNewDisks | Plant::ReplacedStaysEligible)) {
        draw_over(&mut id, entropy.bits());
    }
    let properties = MetaProperties {
        cluster_id: "simulated".to_owned(),
        node_id,
        directory_id: Some(id),
    };
    dir.write_meta_properties(&properties).map_err(halt)?;
    Ok(id)
}

/// Makes another id of one, by chance.
pub(super) fn draw_over(id: &mut Uuid, drawn: u64) {
    let drawn = drawn.to_be_bytes();
    id.0.iter_mut().zip(drawn).for_each(|(to, from)| *to = from);
}

impl Node {
    /// The next step of the start, once this node knows enough for it.
    pub(super) fn go_on(&mut self, now_ms: i64) -> Result<(), Halt> {
        let knows_all = self.image.position.offset.0.saturating_add(1) >= self.quorum.committed_end().0;
        match self.stage {
            Stage::Joins if self.quorum.raft().is_caught_up() && knows_all => {
                self.logs
                    .open(&self.image, self.id, self.last_shutdown.shutdown, now_ms)?;
                let mut kept = self.kept()?;
                for (topic_id, indexes) in self.doubts() {
                    kept.doubtful.entry(topic_id).or_default().extend(indexes);
                }
                self.note_incarnation()?;
                self.stage = Stage::Registers(self.registration(kept));
                self.beat(now_ms);
            }
            Stage::Waits(epoch) if self.knows_itself(epoch) => {
                self.logs.dir.note_lives(Some(epoch), None).map_err(halt)?;
                self.epoch = Some(epoch);
                self.stage = Stage::Acts;
                self.orders.push(Order::Happened(Moment::Joined));
                let image = self.image.clone();
                let hosted = self.logs.partitions.values().map(|hosted| hosted.topic_id);
                let gone = hosted.filter(|id| image.topics.by_id(*id).is_none());
                for id in gone.collect::<BTreeSet<_>>() {
                    self.drop_topic(id)?;
                }
                self.act_on(&image, &Delta::of_whole(&image), now_ms)?;
                self.beat(now_ms);
            }
            _ => {}
        }
        Ok(())
    }

    /// What this process says of itself.
    pub(super) fn registration(&self, kept: KeptLogs) -> Box<BrokerRegistration> {
        let mut features = supported_features();
        if self.make == Make::Own {
            features.insert(REPLICATION.into(), LevelRange { min: 0, max: 1 });
        }
        Box::new(BrokerRegistration {
            id: self.id,
            incarnation_id: self.incarnation_id,
            endpoints: Vec::new(),
            features,
            rack: None,
            log_dirs: self.log_dirs(),
            kept,
            amends: None,
        })
    }

    /// Whether the metadata has the registration of this process.
    fn knows_itself(&self, epoch: BrokerEpoch) -> bool {
        let registered = self.image.cluster.broker(self.id);
        registered.is_some_and(|it| it.epoch >= epoch) || self.has(Plant::ActOnOldMetadata)
    }

    /// What this broker's disk has kept since its last registration: everything that counted, if it was there in that life,
    /// and what counted was on it.
    fn kept(&self) -> Result<KeptLogs, Halt> {
        let since = self.last_life()?;
        if self.last_shutdown.shutdown == Shutdown::Clean {
            return Ok(KeptLogs {
                kept_broker_epoch: since.filter(|_| self.make == Make::Own),
                ..KeptLogs::since(since)
            });
        }
        if self.make == Make::Kafka && !self.has(Plant::TrustKafka) {
            return Ok(KeptLogs::default());
        }
        let doubtful = match self.config.planted {
            Some(Plant::ElectAfterCrash) => BTreeMap::new(),
            Some(Plant::BelieveTheSetting) => self.cached(),
            _ => self.logs.counted_early(),
        };
        Ok(KeptLogs {
            previous_broker_epoch: since.filter(|_| doubtful.is_empty()),
            kept_broker_epoch: since,
            doubtful,
        })
    }

    /// The newest registration, if the directory was there in the life that it began.
    fn last_life(&self) -> Result<Option<BrokerEpoch>, Halt> {
        let Some(registered) = self.image.cluster.broker(self.id) else {
            return Ok(None);
        };
        let lives = self.logs.dir.lives().map_err(halt)?;
        let last = self.last_shutdown;
        let was_there = lives.know(registered.epoch, registered.incarnation_id)
            || last.shutdown == Shutdown::Clean && last.broker_epoch == Some(registered.epoch)
            || self.has(Plant::TrustNewDisks);
        Ok(Some(registered.epoch).filter(|_| was_there))
    }

    /// Notes that this process is about to register.
    fn note_incarnation(&self) -> Result<(), Halt> {
        if self.has(Plant::NoteLate) {
            return Ok(());
        }
        self.logs
            .dir
            .note_lives(self.last_life()?, Some(self.incarnation_id))
            .map_err(halt)
    }

    /// The partitions that are acknowledged from the page cache by now.
    fn cached(&self) -> BTreeMap<Uuid, BTreeSet<i32>> {
        let topics = self.image.topics.iter();
        let cached = topics.filter(|topic| is_cached(&self.image, &topic.name));
        cached
            .map(|topic| (topic.id, topic.partitions.keys().copied().collect()))
            .collect()
    }

    /// Gives a sign of life, or asks to be registered.
    pub(super) fn beat(&mut self, now_ms: i64) {
        let wish = match &self.stage {
            Stage::Registers(registration) => {
                let question = Question::Register(registration.clone());
                if !self.ask_controller(Flight::Register, question) {
                    self.wake_after(Alarm::Beat, HURRY_MS);
                }
                return;
            }
            Stage::Acts => BrokerWish::Serve,
            Stage::Leaves => BrokerWish::ShutDown,
            Stage::Joins | Stage::Waits(_) | Stage::HasLeft => return,
        };
        let Some(epoch) = self.epoch else { return };
        self.beat_ms = now_ms;
        self.amend(epoch);
        self.tell_places(epoch);
        let beat = BrokerHeartbeat {
            id: self.id,
            epoch,
            applied: self.image.position.offset,
            wish,
            offline_log_dirs: self.failures.offline.clone(),
            cordoned_log_dirs: self.spare().map(|spare| vec![spare]),
        };
        if !self.ask_controller(Flight::Beat, Question::Beat(beat)) {
            self.wake_after(Alarm::Beat, HURRY_MS);
        }
    }

    /// Says which replicas lie in a directory that the metadata does not know of; again with each heartbeat.
    fn tell_places(&mut self, epoch: BrokerEpoch) {
        let placed = |(topic_id, partition): &(Uuid, i32)| PlacedReplica {
            directory: self.directory_id,
            topic_id: *topic_id,
            partition: *partition,
        };
        let replicas: Vec<_> = self.misplaced.iter().map(placed).collect();
        if !replicas.is_empty() {
            let id = self.id;
            self.ask_controller(Flight::Client, Question::Place { id, epoch, replicas });
        }
    }

    pub(super) fn registered(&mut self, answer: Option<Answer>, now_ms: i64) -> Result<(), Halt> {
        match answer {
            Some(Answer::Registered(Ok(epoch))) => {
                self.stage = Stage::Waits(epoch);
                self.go_on(now_ms)
            }
            Some(Answer::Registered(Err(error)))
                if error.code() != ErrorCode::DuplicateBrokerRegistration =>
            {
                Err(halt(error))
            }
            _ => {
                self.wake_after(Alarm::Beat, HURRY_MS);
                Ok(())
            }
        }
    }

    pub(super) fn beaten(&mut self, answer: Option<Answer>) {
        if matches!(&answer, Some(Answer::Beat(Ok(reply))) if !reply.is_fenced) {
            self.session_end_ms = self.beat_ms + super::controller::SESSION_MS;
        }
        let pause = match answer {
            Some(Answer::Beat(Ok(reply))) if reply.should_shut_down => {
                self.stage = Stage::HasLeft;
                self.orders.push(Order::Stop);
                return;
            }
            Some(Answer::Beat(Err(BrokerError::StaleEpoch { .. }))) => {
                // The registration of an earlier process came late, and a new controller took it: nobody listens any more.
                self.orders.push(Order::Exit);
                return;
            }
            Some(Answer::Beat(Ok(reply))) if !reply.is_fenced && matches!(self.stage, Stage::Acts) => BEAT_MS,
            _ => HURRY_MS,
        };
        self.wake_after(Alarm::Beat, pause);
    }

    /// Asks to stop in order: others lead first what this node leads.
    pub(crate) fn leave(&mut self) {
        if matches!(self.stage, Stage::Acts) {
            self.stage = Stage::Leaves;
        }
    }

    /// Stops in order; the mark of a clean end comes last.
    pub(crate) fn stop(mut self, now_ms: i64) -> Result<(), Halt> {
        let resigned = self.quorum.step(now_ms, quorum::raft::Input::Resign);
        resigned.map_err(halt)?;
        if !self.has_directory() {
            return self.quorum.close(now_ms).map_err(halt);
        }
        self.logs.begin_sync();
        self.logs.end_sync()?;
        self.quorum.close(now_ms).map_err(halt)?;
        let epoch = self
            .epoch
            .ok_or_else(|| halt("a broker that was never registered has no clean end"))?;
        self.logs.close(epoch)
    }

    /// Whether this process, and no earlier one, is the broker that some metadata speaks of.
    pub(crate) fn is_registered_in(&self, image: &Image) -> bool {
        let registered = image.cluster.broker(self.id);
        registered.is_some_and(|broker| broker.incarnation_id == self.incarnation_id)
    }

    /// Whether all that counted here is to outlive a power cut.
    pub(crate) fn promises_stable_storage(&self) -> bool {
        self.make == Make::Own && self.config.setup != Setup::PageCache
    }

    /// Whether some metadata has this process serve.
    pub(crate) fn serves_in(&self, image: &Image) -> bool {
        let registered = image.cluster.broker(self.id).filter(|broker| broker.is_active());
        registered.is_some_and(|broker| Some(broker.epoch) == self.epoch)
    }

    /// Whether it serves, with its directory, as far as it knows.
    pub(crate) fn serves(&self) -> bool {
        matches!(self.stage, Stage::Acts) && self.image.cluster.is_active(self.id) && self.has_directory()
    }
}
