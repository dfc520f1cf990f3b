//! Starts and stops a simulated broker, and drives [`node::lifecycle`].

use std::path::Path;

use ::controller::{BrokerRegistration, KeptLogs, PlacedReplica};
use metadata::image::{BUCKET, ELR_VERSION, LevelRange, REPLICATION, known_features, supported_features};
use metadata::{Delta, Image};
use model::{BrokerEpoch, BrokerId, Uuid};
use node::PartitionKey;
use node::directories::{DiskState, begin_serving, check_hangs};
use node::kept::{Kept, OpenedDir};
use node::lifecycle::{
    BrokerState, Command, Exit, Intent, Lifecycle, Outcome, RETRY_MS, has_registration, is_fatal,
};
use planted::Plant;
use quorum::FirstVoters;
use replication::Durability;
use storage::{Disk, Random, Shutdown};

use super::controller::SESSION_MS;
use super::logs::{DIR, Logs};
use super::voting::{first_key, voter};
use super::{Alarm, Answer, Flight, Make, Moment, Node, Order, Question, Setup, Start};
use crate::violation::{Halt, halt};

/// `broker.heartbeat.interval.ms`.
const HEARTBEAT_MS: i64 = 500;
/// `log.dir.hang.timeout.ms`.
const HANG_MS: u32 = 3_500;

/// How far a process has come.
pub(super) enum Stage {
    /// It catches up with the metadata log.
    Joining,
    /// Its logs are open.
    Registering(Box<BrokerRegistration>),
    /// It waits for its registration in the metadata.
    Registered(BrokerEpoch),
    /// It acts on the metadata. The lifecycle sleeps until this time, or waits for a response.
    Running(Box<Lifecycle>, Option<i64>),
}

/// An id that depends only on a broker and a number.
pub(super) fn fixed_id(broker: BrokerId, number: usize) -> Uuid {
    let [broker, number] = [u128::from(broker.0.unsigned_abs()), number as u128];
    Uuid((broker << 96 | (9 + number)).to_be_bytes())
}

pub(super) fn random_id(entropy: &mut Random) -> Uuid {
    Uuid((u128::from(entropy.bits()) << 64 | 9).to_be_bytes())
}

/// Formats the metadata disk if it is new.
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

struct Broker<'a> {
    logs: &'a mut Logs,
    intent: Intent,
    is_stalled: bool,
    now_ms: i64,
}

impl BrokerState for Broker<'_> {
    fn intent(&mut self) -> Intent {
        self.intent
    }

    fn is_withdrawn(&self) -> bool {
        // All disks of a machine hang together.
        let stalled_ms = self
            .logs
            .syncing_since_ms()
            .map_or(0, |since_ms| self.now_ms - since_ms);
        let disks = DiskState {
            stalled: if self.is_stalled {
                HANG_MS
            } else {
                u32::try_from(stalled_ms).unwrap_or(0)
            },
            has_replicas: true,
            is_failed: false,
            is_known_as_failed: false,
        };
        check_hangs(&[disks], HANG_MS).withdraws.is_some()
    }

    fn working_dirs(&self) -> Vec<Uuid> {
        self.logs.dirs().map(|(_, dir)| dir.directory_id).collect()
    }

    fn failed_dirs(&self) -> Vec<Uuid> {
        node::directories::failed(&self.logs.slots)
    }

    fn cordoned_dirs(&self) -> Vec<Uuid> {
        Vec::new()
    }

    fn doubts(&mut self, image: &Image) -> Vec<PartitionKey> {
        self.logs.open_doubts(image)
    }

    fn misplaced(&self, image: &Image) -> Vec<(PartitionKey, Uuid)> {
        self.logs.misplaced(image)
    }
}

impl Node {
    /// Takes the next step of the startup once the metadata allows it.
    pub(super) fn continue_startup(&mut self, now_ms: i64) -> Result<(), Halt> {
        let has_loaded = self.image.position.offset.0.saturating_add(1) >= self.quorum.committed_end().0;
        match self.stage {
            Stage::Joining if self.quorum.raft().is_caught_up() && has_loaded => {
                self.logs.open(&self.image, now_ms)?;
                let dirs: Vec<OpenedDir> = self.logs.dirs().map(|(_, dir)| dir.clone()).collect();
                let mut kept = Kept::of(
                    &dirs,
                    &self.logs.slots,
                    &self.image,
                    self.id,
                    Durability::Fsync,
                    self.logs.marked(),
                );
                let has_crashed = dirs
                    .iter()
                    .any(|dir| dir.last_shutdown.shutdown != Shutdown::Clean);
                if self.make == Make::Kafka && has_crashed && !Plant::TrustKafka.is_planted() {
                    kept = Kept::default();
                }
                for dir in &dirs {
                    let registered = self.image.cluster.broker(self.id);
                    dir.note_incarnation(self.incarnation_id, registered)
                        .map_err(halt)?;
                }
                let log_dirs = dirs.iter().map(|dir| dir.directory_id).collect();
                self.stage = Stage::Registering(self.registration(log_dirs, &kept, None));
                self.wake_lifecycle(now_ms);
            }
            Stage::Registered(epoch) if has_registration(&self.image, self.id, epoch) => {
                for (_, dir) in self.logs.dirs() {
                    begin_serving(&dir.log_dir, Some(epoch)).map_err(halt)?;
                }
                self.epoch = Some(epoch);
                let lifecycle = Lifecycle::new(self.id, epoch, HEARTBEAT_MS, SESSION_MS, now_ms);
                self.stage = Stage::Running(Box::new(lifecycle), Some(now_ms));
                self.orders.push(Order::Happened(Moment::Joined));
                let image = self.image.clone();
                self.delete(|(topic_id, _)| image.topics.by_id(topic_id).is_none(), now_ms)?;
                self.act_on(&image, &Delta::of_whole(&image), now_ms)?;
                self.wake_lifecycle(now_ms);
            }
            _ => {}
        }
        Ok(())
    }

    fn registration(
        &self,
        log_dirs: Vec<Uuid>,
        kept: &Kept,
        amends: Option<BrokerEpoch>,
    ) -> Box<BrokerRegistration> {
        let (mut features, mut logs) = (
            supported_features(),
            KeptLogs::since(kept.previous_broker_epoch()),
        );
        if self.make == Make::Own {
            features.insert(REPLICATION.into(), LevelRange { min: 0, max: 1 });
        }
        if self.config.tiered.is_some() {
            features.extend(known_features());
            features.insert(BUCKET.into(), LevelRange { min: 0, max: 1 });
        }
        if self.make == Make::Own || Plant::TrustKafka.is_planted() {
            logs.kept_broker_epoch = kept.since;
        }
        for (topic_id, index) in &kept.doubtful {
            logs.doubtful.entry(*topic_id).or_default().insert(*index);
        }
        Box::new(BrokerRegistration {
            id: self.id,
            incarnation_id: self.incarnation_id,
            endpoints: Vec::new(),
            features,
            rack: None,
            log_dirs,
            kept: logs,
            amends,
        })
    }

    pub(super) fn registered(&mut self, answer: Option<Answer>, now_ms: i64) -> Result<(), Halt> {
        match answer {
            Some(Answer::Registered(Ok(epoch))) => self.stage = Stage::Registered(epoch),
            Some(Answer::Registered(Err(error))) if is_fatal(error.code()) => return Err(halt(error)),
            _ => self.wake_after(Alarm::Lifecycle, RETRY_MS),
        }
        self.continue_startup(now_ms)
    }

    /// The lifecycle's sleep may be over.
    pub(super) fn lifecycle_alarm(&mut self, now_ms: i64) {
        if !matches!(self.stage, Stage::Running(_, Some(until_ms)) if now_ms < until_ms) {
            self.wake_lifecycle(now_ms);
        }
    }

    /// Ends the lifecycle's sleep, or tries to register.
    pub(super) fn wake_lifecycle(&mut self, now_ms: i64) {
        match &self.stage {
            Stage::Registering(registration) => {
                let question = Question::Register(registration.clone());
                if !self.ask_controller(Flight::Register, question) {
                    self.wake_after(Alarm::Lifecycle, RETRY_MS);
                }
            }
            Stage::Running(_, Some(_)) => self.step_lifecycle(Outcome::Done, now_ms),
            _ => {}
        }
    }

    pub(super) fn lifecycle_answered(&mut self, answer: Option<Answer>, now_ms: i64) {
        let outcome = match answer {
            Some(Answer::Beat(Ok(reply))) => Outcome::Heartbeat {
                is_fenced: reply.is_fenced,
                should_shut_down: reply.should_shut_down,
            },
            Some(Answer::Registered(Ok(_)) | Answer::Placed) => Outcome::Done,
            _ => Outcome::Failed,
        };
        self.step_lifecycle(outcome, now_ms);
    }

    fn step_lifecycle(&mut self, mut outcome: Outcome, now_ms: i64) {
        while let (Stage::Running(lifecycle, sleeps_until), Some(epoch)) = (&mut self.stage, self.epoch) {
            let mut broker = Broker {
                logs: &mut self.logs,
                intent: self.intent,
                is_stalled: now_ms < self.stalled_until_ms,
                now_ms,
            };
            let command = lifecycle.step(now_ms, outcome, &self.image, &mut broker);
            *sleeps_until = None;
            let question = match command {
                Command::Amend { log_dirs, doubtful } => {
                    self.logs
                        .happened
                        .extend(doubtful.first().map(|_| Moment::Doubted));
                    Question::Register(self.registration(
                        log_dirs,
                        &Kept {
                            since: None,
                            doubtful,
                        },
                        Some(epoch),
                    ))
                }
                Command::AssignDirs(places) => {
                    let placed = |((topic_id, partition), directory)| PlacedReplica {
                        directory,
                        topic_id,
                        partition,
                        is_moved_log: self
                            .logs
                            .get((topic_id, partition))
                            .is_some_and(|it| it.is_moved_log),
                    };
                    Question::Place {
                        id: self.id,
                        epoch,
                        replicas: places.into_iter().map(placed).collect(),
                    }
                }
                Command::HandOver(heartbeat) | Command::Heartbeat(heartbeat) => {
                    let withdraws = broker.is_withdrawn();
                    self.logs.happened.extend(withdraws.then_some(Moment::Withdrew));
                    Question::Beat(heartbeat)
                }
                Command::Sleep(pause_ms) => {
                    *sleeps_until = Some(now_ms + pause_ms);
                    return self.wake_after(Alarm::Lifecycle, pause_ms);
                }
                Command::Exit(exit) => {
                    self.logs
                        .happened
                        .extend((exit == Exit::TimedOut).then_some(Moment::ShutdownTimedOut));
                    return self.orders.push(if exit == Exit::Replaced {
                        Order::Exit
                    } else {
                        Order::Stop
                    });
                }
            };
            if self.ask_controller(Flight::Lifecycle, question) {
                return;
            }
            outcome = Outcome::Failed;
        }
    }

    /// Whether its session may have expired.
    pub(super) fn may_be_fenced(&self, now_ms: i64) -> bool {
        let Stage::Running(lifecycle, _) = &self.stage else {
            return true;
        };
        lifecycle.session_end_ms().is_none_or(|end_ms| end_ms <= now_ms)
    }

    /// The watchdog finds a disk stalled for so long.
    pub(crate) fn withdraw(&mut self, stall_ms: i64, now_ms: i64) -> Result<(), Halt> {
        self.stalled_until_ms = now_ms + stall_ms;
        self.alarm(Alarm::Lifecycle, now_ms)
    }

    /// Begins a controlled shutdown.
    pub(crate) fn shut_down(&mut self, now_ms: i64) -> Result<(), Halt> {
        if self.epoch.is_some() {
            self.intent = Intent::ShutDown;
            self.wake_lifecycle(now_ms);
        }
        Ok(())
    }

    /// Ends it.
    pub(crate) fn stop(mut self, now_ms: i64) -> Result<(), Halt> {
        self.quorum
            .step(now_ms, quorum::raft::Input::Resign)
            .map_err(halt)?;
        self.logs.sync_now(now_ms)?;
        self.quorum.close(now_ms).map_err(halt)?;
        self.logs.close(
            self.epoch
                .ok_or_else(|| halt("an unregistered broker has no clean shutdown"))?,
        )
    }

    /// Whether an image has the registration of this process.
    pub(crate) fn is_registered_in(&self, image: &Image) -> bool {
        let registered = image.cluster.broker(self.id);
        registered.is_some_and(|broker| broker.incarnation_id == self.incarnation_id)
    }

    /// Whether everything that it reports has to survive a power failure.
    pub(crate) fn promises_stable_storage(&self) -> bool {
        self.make == Make::Own && self.config.setup != Setup::PageCache
    }

    /// Whether this process is unfenced in an image.
    pub(crate) fn serves_in(&self, image: &Image) -> bool {
        let registered = image.cluster.broker(self.id).filter(|broker| broker.is_active());
        registered.is_some_and(|broker| Some(broker.epoch) == self.epoch)
    }

    /// Whether it serves with all its directories, as far as it knows.
    pub(crate) fn serves(&self) -> bool {
        self.intent == Intent::Serve && self.serves_in(&self.image) && self.logs.is_online()
    }

    /// How its directories and replicas differ from the metadata.
    pub(crate) fn unsettled(&self) -> Option<String> {
        let registered = &self.image.cluster.broker(self.id)?.log_dirs;
        let has_dirs = registered.len() == self.logs.slots.len()
            && self
                .logs
                .dirs()
                .all(|(_, dir)| registered.contains(&dir.directory_id));
        if !has_dirs || self.logs.is_moving() || !self.logs.misplaced(&self.image).is_empty() {
            return Some(format!(
                "the metadata is wrong about the directories of node {}",
                self.id
            ));
        }
        let replicas = self
            .image
            .topics
            .partitions()
            .filter(|(.., it)| it.replicas.contains(&self.id));
        let keys: Vec<PartitionKey> = replicas.map(|(topic, index, _)| (topic.id, index)).collect();
        let hosts_them =
            keys.len() == self.logs.partitions.len() && keys.iter().all(|key| self.logs.get(*key).is_some());
        (!hosts_them).then(|| {
            format!(
                "node {} has {:?}, which are not its replicas",
                self.id,
                self.logs.partitions.keys()
            )
        })
    }
}
