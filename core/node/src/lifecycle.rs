//! A broker's registration, heartbeats and controlled shutdown. Kafka: `BrokerLifecycleManager` and `AssignmentsManager`.
//!
//! Each round amends the registration if needed, reports misplaced replicas, sends a heartbeat and sleeps. Every request follows
//! from how the metadata differs from the broker, so the next round makes up for one that is lost or late.

use std::collections::BTreeSet;

use controller::{BrokerHeartbeat, BrokerWish, DIRECTORY_ASSIGNMENT};
use metadata::Image;
use metadata::image::{DIRECTORY_LOST, DIRECTORY_MIGRATING};
use model::{BrokerEpoch, BrokerId, ErrorCode, Uuid};
use planted::Plant;

use crate::{PartitionKey, partition_in};

/// The pause after a failed request, and between the heartbeats of a broker that wants to change its state.
pub const RETRY_MS: i64 = 50;
/// How long a broker that shuts down looks for a controller.
const NO_CONTROLLER_TIMEOUT_MS: i64 = 5_000;
/// How long its leaderships may take to move.
const SHUTDOWN_TIMEOUT_MS: i64 = 60_000;
/// Doubts that a controller ignored are reported again after this time: the controller may have changed.
const DOUBTS_AGAIN_MS: i64 = 60_000;

/// Whether a registration that failed with this error would fail again.
pub fn is_fatal(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::InconsistentClusterId
            | ErrorCode::UnsupportedVersion
            | ErrorCode::InvalidRegistration
            | ErrorCode::InvalidRequest
    )
}

/// Whether an image contains this registration. A broker must not act on an older image: it could lead again in an epoch in
/// which its previous process has written (M11).
pub fn has_registration(image: &Image, id: BrokerId, epoch: BrokerEpoch) -> bool {
    let registered = image.cluster.broker(id);
    registered.is_some_and(|broker| broker.epoch >= epoch) || Plant::ActOnOldMetadata.is_planted()
}

/// What the operator wants of the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Intent {
    /// To serve.
    Serve,
    /// To stop once its leaderships have moved.
    ShutDown,
    /// To stop at once: `controlled.shutdown.enable=false`.
    ShutDownNow,
}

/// What the lifecycle reads of its broker.
pub trait BrokerState {
    /// Read once per round.
    fn intent(&mut self) -> Intent;
    /// Whether the broker asks to be fenced, because a disk hangs.
    fn is_withdrawn(&self) -> bool;
    /// The log directories that are online.
    fn working_dirs(&self) -> Vec<Uuid>;
    /// Those that have failed.
    fn failed_dirs(&self) -> Vec<Uuid>;
    /// Those that take no new replicas.
    fn cordoned_dirs(&self) -> Vec<Uuid>;
    /// See [`Doubts::open`](crate::directories::Doubts::open).
    fn doubts(&mut self, image: &Image) -> Vec<PartitionKey>;
    /// The replicas whose directory is not the one in the metadata, with the directory to report.
    fn misplaced(&self, image: &Image) -> Vec<(PartitionKey, Uuid)>;
}

/// What the host does next. It then calls [`Lifecycle::step`] with the outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Register again under the same epoch.
    Amend {
        /// The directories that are online.
        log_dirs: Vec<Uuid>,
        /// The replicas that may have lost records.
        doubtful: Vec<PartitionKey>,
    },
    /// Send AssignReplicasToDirs.
    AssignDirs(Vec<(PartitionKey, Uuid)>),
    /// Hold back produce requests until the followers have caught up, and then send this heartbeat.
    HandOver(BrokerHeartbeat),
    /// Send this heartbeat.
    Heartbeat(BrokerHeartbeat),
    /// Wait so many milliseconds, or until the [`BrokerState`] changes.
    Sleep(i64),
    /// The lifecycle has ended.
    Exit(Exit),
}

/// Why a lifecycle ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// The broker may stop.
    ShutDown,
    /// It stops without the controller's approval.
    TimedOut,
    /// Another process has registered with its id, so it must halt.
    Replaced,
}

/// The outcome of a [`Command`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It succeeded, or this is the first step.
    Done,
    /// The request failed or timed out.
    Failed,
    /// The controller accepted the heartbeat.
    Heartbeat {
        /// The broker is fenced.
        is_fenced: bool,
        /// The broker may stop.
        should_shut_down: bool,
    },
}

/// The command whose outcome is awaited.
#[derive(Debug)]
enum Pending {
    Sleep,
    HandOver,
    Amend(Vec<PartitionKey>),
    Elect,
    AssignDirs,
    Heartbeat { sent_ms: i64 },
}

/// The lifecycle of one registration.
#[derive(Debug)]
pub struct Lifecycle {
    id: BrokerId,
    epoch: BrokerEpoch,
    heartbeat_interval_ms: i64,
    session_timeout_ms: i64,
    pending: Pending,
    intent: Intent,
    shutdown_since_ms: Option<i64>,
    /// When the controller last accepted a heartbeat.
    accepted_ms: i64,
    unfenced_ms: Option<i64>,
    /// When the first heartbeat since then failed, or found the broker fenced.
    interrupted_ms: Option<i64>,
    /// Heartbeats that are sent earlier do not renew the session.
    renewable_ms: i64,
    /// The doubts that a controller accepted last, and when.
    doubted: Option<(Vec<PartitionKey>, i64)>,
    /// Directories that are online again, and may hold partitions without a leader.
    returned: BTreeSet<Uuid>,
}

impl Lifecycle {
    /// Starts once [`has_registration`] holds.
    pub fn new(
        id: BrokerId,
        epoch: BrokerEpoch,
        heartbeat_interval_ms: i64,
        session_timeout_ms: i64,
        now_ms: i64,
    ) -> Lifecycle {
        Lifecycle {
            id,
            epoch,
            heartbeat_interval_ms,
            session_timeout_ms,
            pending: Pending::Sleep,
            intent: Intent::Serve,
            shutdown_since_ms: None,
            accepted_ms: now_ms,
            unfenced_ms: None,
            interrupted_ms: None,
            renewable_ms: now_ms,
            doubted: None,
            returned: BTreeSet::new(),
        }
    }

    /// Until when the broker assumes that it is unfenced: one timeout after the last heartbeat was sent that found it so. A
    /// failed heartbeat ends that early, because a controller may take a broken connection for a dead process.
    pub fn session_end_ms(&self) -> Option<i64> {
        let end_ms = self.unfenced_ms?.saturating_add(self.session_timeout_ms);
        Some(end_ms.min(self.interrupted_ms.unwrap_or(i64::MAX)))
    }

    /// Takes the outcome of the previous command, and returns the next one.
    pub fn step(
        &mut self,
        now_ms: i64,
        outcome: Outcome,
        image: &Image,
        broker: &mut impl BrokerState,
    ) -> Command {
        match std::mem::replace(&mut self.pending, Pending::Sleep) {
            Pending::Sleep => return self.begin_round(now_ms, image, broker),
            Pending::HandOver => return self.shut_down(now_ms, image, broker),
            Pending::AssignDirs => return self.heartbeat(now_ms, image, broker),
            Pending::Heartbeat { sent_ms } => return self.end_round(now_ms, sent_ms, outcome, broker),
            Pending::Amend(doubts) if outcome == Outcome::Done => self.doubted = Some((doubts, now_ms)),
            Pending::Elect if outcome == Outcome::Done => self.returned.clear(),
            Pending::Amend(_) | Pending::Elect => {}
        }
        self.assign_dirs(now_ms, image, broker)
    }

    fn begin_round(&mut self, now_ms: i64, image: &Image, broker: &mut impl BrokerState) -> Command {
        if image
            .cluster
            .broker(self.id)
            .is_some_and(|it| it.epoch > self.epoch)
        {
            return Command::Exit(Exit::Replaced);
        }
        self.intent = broker.intent();
        let has_successor = || {
            image
                .cluster
                .brokers()
                .any(|it| it.id != self.id && it.is_active())
        };
        match self.intent {
            Intent::Serve => {
                let amendment = self.amend(now_ms, image, broker);
                amendment.unwrap_or_else(|| self.assign_dirs(now_ms, image, broker))
            }
            Intent::ShutDown if self.shutdown_since_ms.is_none() && has_successor() => {
                self.pending = Pending::HandOver;
                Command::HandOver(self.request(image, broker))
            }
            Intent::ShutDown | Intent::ShutDownNow => self.shut_down(now_ms, image, broker),
        }
    }

    fn shut_down(&mut self, now_ms: i64, image: &Image, broker: &impl BrokerState) -> Command {
        if image.cluster.broker(self.id).is_none() {
            return Command::Exit(Exit::ShutDown);
        }
        let waited_ms = now_ms.saturating_sub(*self.shutdown_since_ms.get_or_insert(now_ms));
        let silent_ms = waited_ms.min(now_ms.saturating_sub(self.accepted_ms));
        match waited_ms > SHUTDOWN_TIMEOUT_MS || silent_ms > NO_CONTROLLER_TIMEOUT_MS {
            true => Command::Exit(Exit::TimedOut),
            false => self.assign_dirs(now_ms, image, broker),
        }
    }

    /// Reports directories that are online again, and replicas that have lost records. A registration of the same process keeps
    /// its epoch, with Apache Kafka's controller too (since KAFKA-16952).
    fn amend(&mut self, now_ms: i64, image: &Image, broker: &mut impl BrokerState) -> Option<Command> {
        let registered = image.cluster.broker(self.id);
        // A registration from before this level has no directories, and gets them now (KAFKA-16162).
        let names_dirs = image.features.metadata_version() >= Some(DIRECTORY_ASSIGNMENT);
        let registered =
            registered.filter(|it| it.epoch == self.epoch && (names_dirs || !it.log_dirs.is_empty()))?;
        let log_dirs = broker.working_dirs();
        let (known, returned): (Vec<Uuid>, Vec<Uuid>) =
            log_dirs.iter().partition(|id| registered.log_dirs.contains(id));
        // A failure goes in a heartbeat first: Apache Kafka moves no leader for a directory that a registration merely omits.
        if !known.is_empty() && known.len() < registered.log_dirs.len() {
            return None;
        }
        let doubtful = broker.doubts(image);
        self.doubted.take_if(|_| doubtful.is_empty());
        let reported = self.doubted.as_ref();
        let is_reported =
            reported.is_some_and(|(doubts, at_ms)| *doubts == doubtful && now_ms - at_ms < DOUBTS_AGAIN_MS);
        if returned.is_empty() && (doubtful.is_empty() || is_reported) {
            return self.elect(image);
        }
        self.returned.extend(returned);
        self.pending = Pending::Amend(doubtful.clone());
        Some(Command::Amend { log_dirs, doubtful })
    }

    /// Apache Kafka's controller elects no leader when a directory returns, but does when it is told where a replica is.
    fn elect(&mut self, image: &Image) -> Option<Command> {
        if self.returned.is_empty() {
            return None;
        }
        let leaderless = image.topics.partitions().filter(|(.., it)| it.leader.is_none());
        let places = leaderless.filter_map(|(topic, index, partition)| {
            let dir = partition.directory_of(self.id)?;
            self.returned.contains(&dir).then_some(((topic.id, index), dir))
        });
        let places: Vec<_> = places.collect();
        if places.is_empty() {
            self.returned.clear();
            return None;
        }
        self.pending = Pending::Elect;
        Some(Command::AssignDirs(places))
    }

    fn assign_dirs(&mut self, now_ms: i64, image: &Image, broker: &impl BrokerState) -> Command {
        let mut misplaced = broker.misplaced(image);
        let registered = image.cluster.broker(self.id).map_or(&[][..], |it| &it.log_dirs);
        // The controller takes a directory that is not registered for a failed one, and a replica that leaves it for a rebuilt one.
        let mut unregistered = broker.working_dirs();
        unregistered.retain(|dir| !registered.contains(dir));
        misplaced.retain(|(key, dir)| {
            match partition_in(image, *key).and_then(|it| it.directory_of(self.id)) {
                _ if *dir == DIRECTORY_LOST => true,
                Some(DIRECTORY_MIGRATING) if registered.is_empty() => false,
                Some(recorded) => {
                    recorded != *dir && !unregistered.iter().any(|it| [recorded, *dir].contains(it))
                }
                // The partition is newer than this image.
                None => registered.contains(dir),
            }
        });
        if misplaced.is_empty() {
            return self.heartbeat(now_ms, image, broker);
        }
        self.pending = Pending::AssignDirs;
        Command::AssignDirs(misplaced)
    }

    fn heartbeat(&mut self, now_ms: i64, image: &Image, broker: &impl BrokerState) -> Command {
        self.pending = Pending::Heartbeat { sent_ms: now_ms };
        Command::Heartbeat(self.request(image, broker))
    }

    fn request(&self, image: &Image, broker: &impl BrokerState) -> BrokerHeartbeat {
        BrokerHeartbeat {
            id: self.id,
            epoch: self.epoch,
            applied: image.position.offset,
            wish: match (self.intent, broker.is_withdrawn()) {
                (Intent::Serve, false) => BrokerWish::Serve,
                (Intent::Serve, true) => BrokerWish::Fence,
                (Intent::ShutDown, false) => BrokerWish::ShutDown,
                (Intent::ShutDown, true) | (Intent::ShutDownNow, _) => BrokerWish::ShutDownNow,
            },
            offline_log_dirs: broker.failed_dirs(),
            cordoned_log_dirs: Some(broker.cordoned_dirs()),
        }
    }

    fn end_round(
        &mut self,
        now_ms: i64,
        sent_ms: i64,
        outcome: Outcome,
        broker: &impl BrokerState,
    ) -> Command {
        self.interrupted_ms.get_or_insert(now_ms);
        let Outcome::Heartbeat {
            is_fenced,
            should_shut_down,
        } = outcome
        else {
            return Command::Sleep(RETRY_MS);
        };
        // The interval may exceed this broker's timeout, if the controller's is longer.
        let gap_ms = self
            .session_timeout_ms
            .max(self.heartbeat_interval_ms.saturating_mul(2));
        if self.unfenced_ms.is_some() && now_ms.saturating_sub(self.accepted_ms) >= gap_ms {
            // The controller may have been paused and deposed, and accepts heartbeats until it notices.
            self.renewable_ms = now_ms.saturating_add(self.session_timeout_ms);
        }
        self.accepted_ms = now_ms;
        if !is_fenced && sent_ms >= self.renewable_ms {
            (self.unfenced_ms, self.interrupted_ms) = (Some(sent_ms), None);
        }
        match (is_fenced && !broker.is_withdrawn()) || self.intent != Intent::Serve {
            _ if should_shut_down => Command::Exit(Exit::ShutDown),
            true => Command::Sleep(RETRY_MS),
            false => Command::Sleep(self.heartbeat_interval_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::image::METADATA_VERSION;
    use metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::{
        FeatureLevelRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, RemoveTopicRecord,
        TopicRecord,
    };

    use super::*;

    const DIR: Uuid = Uuid([7; 16]);
    const KEY: PartitionKey = (Uuid([1; 16]), 0);

    /// A broker with one replica, which it reports in this directory.
    struct Broker(Intent, Uuid);

    impl BrokerState for Broker {
        fn intent(&mut self) -> Intent {
            self.0
        }
        fn is_withdrawn(&self) -> bool {
            false
        }
        fn working_dirs(&self) -> Vec<Uuid> {
            vec![DIR]
        }
        fn failed_dirs(&self) -> Vec<Uuid> {
            Vec::new()
        }
        fn cordoned_dirs(&self) -> Vec<Uuid> {
            Vec::new()
        }
        fn doubts(&mut self, _: &Image) -> Vec<PartitionKey> {
            Vec::new()
        }
        fn misplaced(&self, _: &Image) -> Vec<(PartitionKey, Uuid)> {
            vec![(KEY, self.1)]
        }
    }

    fn image(feature_level: i16, log_dirs: Vec<Uuid>) -> Image {
        let (topic_id, name) = (KEY.0, METADATA_VERSION.into());
        let records: [MetadataRecord; 4] = [
            FeatureLevelRecord { name, feature_level }.into(),
            RegisterBrokerRecord {
                broker_id: 1,
                log_dirs,
                ..RegisterBrokerRecord::default()
            }
            .into(),
            TopicRecord {
                name: "t".into(),
                topic_id,
            }
            .into(),
            PartitionRecord {
                partition_id: 0,
                topic_id,
                replicas: vec![1],
                isr: vec![1],
                leader: 1,
                ..PartitionRecord::default()
            }
            .into(),
        ];
        let mut image = Image::default();
        records
            .iter()
            .for_each(|record| image.apply(record, &mut Delta::default()).unwrap());
        image
    }

    fn lifecycle() -> Lifecycle {
        Lifecycle::new(BrokerId(1), BrokerEpoch(0), 2_000, 9_000, 0)
    }

    fn accepted(is_fenced: bool) -> Outcome {
        Outcome::Heartbeat {
            is_fenced,
            should_shut_down: false,
        }
    }

    /// The end of the session after each heartbeat.
    fn session_ends<const N: usize>(mut lifecycle: Lifecycle, rounds: [(i64, Outcome); N]) -> [i64; N] {
        let (image, broker) = (
            image(DIRECTORY_ASSIGNMENT - 1, Vec::new()),
            &mut Broker(Intent::Serve, DIR),
        );
        rounds.map(|(now_ms, outcome)| {
            lifecycle.step(now_ms, Outcome::Done, &image, broker);
            lifecycle.step(now_ms, outcome, &image, broker);
            lifecycle.session_end_ms().unwrap()
        })
    }

    #[test]
    fn a_session_ends_with_a_failed_heartbeat_and_resumes_with_an_accepted_one() {
        let rounds = [
            (0, accepted(false)),
            (1, Outcome::Failed),
            (2, accepted(true)),
            (3, accepted(false)),
        ];
        assert_eq!(session_ends(lifecycle(), rounds), [9_000, 1, 1, 9_003]);
    }

    #[test]
    fn an_expired_session_is_not_resumed_by_a_controller_that_may_have_been_paused() {
        let rounds = [0, 12_000, 20_000, 21_000].map(|now_ms| (now_ms, accepted(false)));
        assert_eq!(session_ends(lifecycle(), rounds), [9_000, 9_000, 9_000, 30_000]);
    }

    #[test]
    fn a_late_first_heartbeat_starts_the_session() {
        assert_eq!(session_ends(lifecycle(), [(12_000, accepted(false))]), [21_000]);
    }

    #[test]
    fn heartbeats_renew_a_session_that_is_shorter_than_their_interval() {
        let lifecycle = Lifecycle::new(BrokerId(1), BrokerEpoch(0), 10_000, 9_000, 0);
        let rounds = [0, 10_010].map(|now_ms| (now_ms, accepted(false)));
        assert_eq!(session_ends(lifecycle, rounds), [9_000, 19_010]);
    }

    #[test]
    fn after_an_upgrade_to_kip_858_the_directories_are_registered_and_then_assigned() {
        let broker = &mut Broker(Intent::Serve, DIR);
        let old = image(DIRECTORY_ASSIGNMENT - 1, Vec::new());
        assert!(matches!(
            lifecycle().step(0, Outcome::Done, &old, broker),
            Command::Heartbeat(_)
        ));

        let (mut raised, new) = (lifecycle(), image(DIRECTORY_ASSIGNMENT, Vec::new()));
        let amend = Command::Amend {
            log_dirs: vec![DIR],
            doubtful: Vec::new(),
        };
        assert_eq!(raised.step(0, Outcome::Done, &new, broker), amend);
        assert!(matches!(
            raised.step(0, Outcome::Failed, &new, broker),
            Command::Heartbeat(_)
        ));

        let registered = image(DIRECTORY_ASSIGNMENT, vec![DIR]);
        assert_eq!(
            lifecycle().step(0, Outcome::Done, &registered, broker),
            Command::AssignDirs(vec![(KEY, DIR)])
        );
    }

    // Found by the simulator: the replica lost its eligibility although it had every record.
    #[test]
    fn a_move_out_of_a_returned_directory_is_reported_after_its_return() {
        let other = Uuid([8; 16]);
        for (registered, is_reported) in [(vec![other], false), (vec![other, DIR], true)] {
            let mut image = image(DIRECTORY_ASSIGNMENT, registered);
            let change = PartitionChangeRecord {
                topic_id: KEY.0,
                partition_id: 0,
                directories: Some(vec![DIR]),
                ..PartitionChangeRecord::default()
            };
            image.apply(&change.into(), &mut Delta::default()).unwrap();
            let command = lifecycle().assign_dirs(0, &image, &Broker(Intent::Serve, other));
            assert_eq!(command == Command::AssignDirs(vec![(KEY, other)]), is_reported);
        }
    }

    // The replica is created from a later image than the one that the lifecycle has read.
    #[test]
    fn a_new_partition_is_reported_only_in_a_registered_directory() {
        let cases = [
            (DIRECTORY_ASSIGNMENT - 1, Vec::new(), false),
            (DIRECTORY_ASSIGNMENT, vec![Uuid([8; 16])], false),
            (DIRECTORY_ASSIGNMENT, vec![DIR], true),
        ];
        for (level, registered, is_reported) in cases {
            let mut image = image(level, registered);
            let absent = RemoveTopicRecord { topic_id: KEY.0 };
            image.apply(&absent.into(), &mut Delta::default()).unwrap();
            let command = lifecycle().assign_dirs(0, &image, &Broker(Intent::Serve, DIR));
            assert_eq!(command == Command::AssignDirs(vec![(KEY, DIR)]), is_reported);
        }
    }

    #[test]
    fn a_broken_replica_is_reported_at_any_level() {
        let (old, broker) = (
            image(DIRECTORY_ASSIGNMENT - 1, Vec::new()),
            &mut Broker(Intent::Serve, DIRECTORY_LOST),
        );
        assert_eq!(
            lifecycle().step(0, Outcome::Done, &old, broker),
            Command::AssignDirs(vec![(KEY, DIRECTORY_LOST)])
        );
    }

    #[test]
    fn a_shutdown_without_a_controller_times_out() {
        let (mut lifecycle, image) = (lifecycle(), image(DIRECTORY_ASSIGNMENT - 1, Vec::new()));
        let mut step = |now_ms| {
            lifecycle.step(
                now_ms,
                Outcome::Failed,
                &image,
                &mut Broker(Intent::ShutDown, DIR),
            )
        };
        for now_ms in [0, NO_CONTROLLER_TIMEOUT_MS] {
            assert!(matches!(step(now_ms), Command::Heartbeat(it) if it.wish == BrokerWish::ShutDown));
            assert_eq!(step(now_ms), Command::Sleep(RETRY_MS));
        }
        assert_eq!(step(NO_CONTROLLER_TIMEOUT_MS + 1), Command::Exit(Exit::TimedOut));
    }
}
