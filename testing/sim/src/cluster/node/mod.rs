//! A node of the cluster, broker and controller: what `crates/broker` does with threads, done by calls.
//!
//! A call lets one thing happen. What is to be done about it beyond this process gathers in [`Node::take_orders`]: questions,
//! answers, and alarms, with which the node's own threads begin or end something later. What takes its time in a broker, a sync
//! or the loader's work, begins with one call and ends with another.

mod controller;
mod coordinating;
mod directory;
mod following;
mod leading;
mod moving;
mod registration;
mod voting;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::sync::Arc;

use metadata::{Delta, Image, TopicChange, TopicFate};
use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicPartition, Uuid};
use quorum::Seat;
use quorum::raft::ReplicaKey;
use quorum_controller::{Committed, QuorumController};
use replication::{Replica, RoleByImage, Woken};
use storage::{Disk, JournalKey, LastShutdown, LogConfig, LogDir, Origin, Random, SimDisk};

use self::controller::Held;
use self::coordinating::Coordinators;
use self::directory::Failures;
use self::following::Followed;
use self::leading::Parked;
pub(crate) use self::voting::{first_key, voter};
use super::messages::{Answer, Flight, Question, Ticket};
use super::setup::Setup;
use super::works::Works;
use crate::halt::{Halt, halt};
use crate::logs::{Cut, DIR, Logs};
use crate::plant::{Plant, Planted};

/// Something that a thread of the node does later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Alarm {
    /// The quorum's deadline.
    Tick,
    /// The loader has acted on a change.
    Load,
    /// The syncer's sync has ended.
    Synced,
    /// The next heartbeat, or another try to register.
    Beat,
    /// The next fetch from a leader.
    Fetch(BrokerId),
    /// A fetch has waited for long enough.
    Unpark(Ticket),
    /// Late followers are looked for.
    LookForLate,
    /// Proposals that were refused may be made again.
    Resume,
    /// Checkpoints, snapshots and the like.
    Upkeep,
    /// Old segments leave the logs.
    Retention,
    /// A coordinator or a share partition has something to do.
    Coordinate,
}

/// When.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pause {
    /// After so many milliseconds.
    Ms(i64),
    /// As long as the disk takes for a sync.
    Disk,
    /// As long as the loader takes.
    Loader,
}

/// What is to be done outside of this process.
#[derive(Debug)]
pub(crate) enum Order {
    Ask(BrokerId, Flight, Question),
    Answer(Ticket, Answer),
    Wake(Alarm, Pause),
    /// This node decides from now on, in an epoch.
    Leads(LeaderEpoch),
    /// The process may end in order.
    Stop,
    /// The process ends: another one is registered in its place.
    Exit,
    /// Nothing is to be done: somebody may lie in wait for this.
    Happened(Moment),
}

/// Something that a node just did, after which a fault may do the most harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// It began to act on the metadata after its start.
    Joined,
    /// It began to lead a partition.
    Led,
    /// It has cut its log behind another leader.
    Cut,
    /// An in-sync set was changed as it had proposed.
    Altered,
    /// It has told a client that records are committed.
    Acknowledged,
    /// It began to serve as a coordinator.
    Coordinates,
    /// It has said how a transaction ends, or that a share group is done with records.
    Decided,
    /// It has dealt out the partitions of a group.
    Rebalanced,
    /// It has given up a replica that lies elsewhere now.
    Moved,
    /// It has taken a log directory into use again.
    Returned,
    /// It has appended a change of the voters.
    VotersChanged,
}

/// How far this process has come.
#[derive(Clone, Debug)]
enum Stage {
    /// It waits for what its quorum has committed.
    Joins,
    /// Its logs are open, and it asks to be registered.
    Registers(Box<::controller::BrokerRegistration>),
    /// It is registered, and has not heard of it by the metadata.
    Waits(BrokerEpoch),
    /// It acts on the metadata.
    Acts,
    /// It has asked to stop.
    Leaves,
    /// It may stop.
    HasLeft,
}

/// Whose software a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Make {
    /// Ours.
    Own,
    /// It counts, keeps and tells as Apache Kafka's; all else is ours.
    Kafka,
}

/// How the nodes of a seed are configured.
#[derive(Clone, Debug)]
pub(crate) struct Config {
    pub(crate) log: LogConfig,
    pub(crate) min_insync_replicas: i32,
    /// The level of `eligible.leader.replicas.version`, for who formats.
    pub(crate) elr_version: i16,
    /// `replica.lag.time.max.ms`.
    pub(crate) lag_max_ms: i64,
    /// `leader.imbalance.check.interval.seconds`, in milliseconds.
    pub(crate) balance_every_ms: i64,
    /// What a follower takes at a time.
    pub(crate) fetch_bytes: usize,
    pub(crate) setup: Setup,
    pub(crate) works: Works,
    pub(crate) planted: Planted,
}

/// A running process.
pub(crate) struct Node {
    pub(crate) id: BrokerId,
    make: Make,
    config: Config,
    /// The id of the directory of its logs.
    directory_id: Uuid,
    /// Replicas that the metadata has in another directory.
    misplaced: BTreeSet<(Uuid, i32)>,
    failures: Failures,
    pub(crate) logs: Logs,
    pub(crate) quorum: QuorumController,
    /// Where the voters change.
    seat: Option<Seat>,
    /// What this node has acted on.
    pub(crate) image: Image,
    last_shutdown: LastShutdown,
    incarnation_id: Uuid,
    stage: Stage,
    epoch: Option<BrokerEpoch>,
    /// When its last heartbeat left, and until when no controller fences it.
    beat_ms: i64,
    session_end_ms: i64,
    held: VecDeque<Held>,
    to_load: VecDeque<Box<Committed>>,
    is_syncing: bool,
    is_proposing: bool,
    tick_at: Option<i64>,
    /// Whether the quorum's deadline may be another one.
    has_stepped: bool,
    followed: BTreeMap<BrokerId, Followed>,
    parked: BTreeMap<Ticket, Parked>,
    /// The first offsets of the produces that wait.
    produces: BTreeMap<Ticket, Offset>,
    coordinators: Coordinators,
    orders: Vec<Order>,
}

/// What a node is started with.
pub(crate) struct Start<'a> {
    pub(crate) id: BrokerId,
    pub(crate) make: Make,
    /// Who it is to the quorum: another one with each disk of its metadata log.
    pub(crate) key: ReplicaKey,
    /// How many nodes there are. At first all vote.
    pub(crate) nodes: i32,
    /// Where its logs are.
    pub(crate) disk: &'a SimDisk,
    /// Where the metadata log is: the same disk, or one of its own.
    pub(crate) metadata_disk: &'a SimDisk,
    pub(crate) config: &'a Config,
    pub(crate) entropy: Random,
}

impl Node {
    /// Opens the directory and takes part in the quorum; the rest of the start goes by what is committed there.
    pub(crate) fn start(mut start: Start<'_>, now_ms: i64) -> Result<Node, Halt> {
        let metadata_disk: Arc<dyn Disk> = Arc::new(start.metadata_disk.clone());
        registration::format_metadata(&*metadata_disk, &start, now_ms)?;
        let dir = LogDir::open(Arc::new(start.disk.clone()), Path::new(DIR)).map_err(halt)?;
        let directory_id = registration::identify(&dir, start.id, start.config.planted, &mut start.entropy)?;
        let last_shutdown = dir.take_last_shutdown().map_err(halt)?;
        let quorum = controller::open(&metadata_disk, &mut start, now_ms)?;
        let mut incarnation_id = registration::voter_id(start.id);
        registration::draw_over(&mut incarnation_id, start.entropy.bits());
        let config = start.config.clone();
        let logs = new_logs(dir, &config, start.make, start.entropy);
        let mut node = Node {
            id: start.id,
            make: start.make,
            coordinators: Coordinators::new(config.planted),
            seat: config.works.voters.map(|voting| Seat::new(voting.joining)),
            config,
            directory_id,
            failures: Failures::default(),
            misplaced: BTreeSet::new(),
            image: quorum.image().clone(),
            logs,
            quorum,
            last_shutdown,
            incarnation_id,
            stage: Stage::Joins,
            epoch: None,
            beat_ms: 0,
            session_end_ms: 0,
            held: VecDeque::new(),
            to_load: VecDeque::new(),
            is_syncing: false,
            is_proposing: false,
            tick_at: None,
            has_stepped: true,
            followed: BTreeMap::new(),
            parked: BTreeMap::new(),
            produces: BTreeMap::new(),
            orders: Vec::new(),
        };
        node.wake_after(Alarm::LookForLate, node.look_interval_ms());
        node.wake_after(Alarm::Upkeep, UPKEEP_MS);
        node.wake_after(Alarm::Retention, UPKEEP_MS);
        node.step(quorum::raft::Input::Tick, now_ms)?;
        node.settle(now_ms)?;
        Ok(node)
    }

    /// What is to be done outside, in order.
    pub(crate) fn take_orders(&mut self) -> Vec<Order> {
        std::mem::take(&mut self.orders)
    }

    /// Somebody asks.
    pub(crate) fn asked(&mut self, ticket: Ticket, question: Question, now_ms: i64) -> Result<(), Halt> {
        match question {
            Question::Quorum(request) => {
                let input = quorum::raft::Input::Request(quorum::raft::Ticket(ticket), request);
                self.step(input, now_ms)?;
            }
            Question::Register(_)
            | Question::Beat(_)
            | Question::Alter { .. }
            | Question::Place { .. }
            | Question::Administer(_) => self.decide(ticket, question, now_ms)?,
            Question::Voters(change) => self.change_voters(ticket, &change, now_ms)?,
            Question::Fetch {
                partitions,
                max_wait_ms,
            } => self.fetched_by_follower(ticket, partitions, max_wait_ms)?,
            Question::Produce { key, batch, acks } => {
                self.produce(ticket, (&key, Origin::Client, acks), &batch, now_ms)
            }
            Question::Transaction(asked) => self.asked_of_transaction(ticket, asked, now_ms),
            Question::Transact(asked) => self.transact(ticket, *asked, now_ms),
            Question::Mark(ending, tp) => self.mark(ticket, &ending, tp, now_ms)?,
            Question::Group(asked) => self.asked_of_group(ticket, *asked, now_ms),
            Question::State(key, request) => self.asked_of_state(ticket, &key, &request, now_ms),
            Question::Acquire(key, member) => self.acquire(ticket, key, member, now_ms),
            Question::Acknowledge(key, member, said) => {
                self.acknowledge(ticket, (&key, &member), &said, now_ms)
            }
        }
        self.settle(now_ms)
    }

    /// What this node asked is answered; `None` where nobody can tell whether it was heard.
    pub(crate) fn answered(
        &mut self,
        flight: Flight,
        answer: Option<Answer>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        match (flight, answer) {
            (Flight::Quorum(flight), Some(Answer::Quorum(response))) => {
                self.step(quorum::raft::Input::Response(flight, response), now_ms)?;
            }
            (Flight::Quorum(flight), _) => self.step(quorum::raft::Input::Failed(flight), now_ms)?,
            (Flight::Petition(petition), answer) => self.petitioned(&petition, answer.as_ref(), now_ms),
            (Flight::Register, answer) => self.registered(answer, now_ms)?,
            (Flight::Beat, answer) => self.beaten(answer),
            (Flight::Alter(proposals), answer) => self.altered(proposals, answer),
            (Flight::Fetch(leader), answer) => self.take_fetched(leader, answer, now_ms)?,
            (Flight::Report(leader, told), answer) => self.reported(leader, &told, answer),
            (Flight::Enlist(enlisting), answer) => self.enlisted(*enlisting, answer, now_ms),
            (Flight::Marker(chore, place), answer) => self.marked(chore, &place, answer, now_ms),
            (Flight::Initialize(chore, id), answer) => self.initialized(chore, id, answer, now_ms),
            (Flight::State(key, led_in, write), answer) => {
                self.kept_state((&key, led_in), write, answer, now_ms)
            }
            (Flight::Client, _) => {}
        }
        self.settle(now_ms)
    }

    /// It is time for something.
    pub(crate) fn alarm(&mut self, alarm: Alarm, now_ms: i64) -> Result<(), Halt> {
        match alarm {
            // There was an earlier one since.
            Alarm::Tick if self.tick_at.is_none_or(|at| now_ms < at) => return Ok(()),
            Alarm::Tick => {
                self.tick_at = None;
                self.step(quorum::raft::Input::Tick, now_ms)?;
            }
            Alarm::Load => self.load(now_ms)?,
            Alarm::Synced if !self.has_directory() => self.is_syncing = false,
            Alarm::Synced => {
                let durable = self.logs.end_sync()?;
                self.is_syncing = false;
                self.became_durable(&durable);
            }
            Alarm::Beat => self.beat(now_ms),
            Alarm::Fetch(leader) => {
                if let Some(followed) = self.followed.get_mut(&leader) {
                    followed.is_waiting = false;
                }
            }
            Alarm::Unpark(ticket) => self.unpark(ticket)?,
            Alarm::LookForLate => {
                for hosted in self.logs.partitions.values_mut() {
                    hosted.replica.look_for_late_followers(
                        now_ms,
                        self.config.lag_max_ms,
                        &mut self.logs.woken,
                    );
                }
                self.wake_after(alarm, self.look_interval_ms());
            }
            Alarm::Resume => {
                for hosted in self.logs.partitions.values_mut() {
                    hosted.replica.resume_proposals();
                }
            }
            Alarm::Upkeep => {
                self.upkeep(now_ms)?;
                self.wake_after(alarm, UPKEEP_MS);
            }
            Alarm::Coordinate => {}
            Alarm::Retention => {
                self.logs.delete_old_segments(now_ms)?;
                self.wake_after(alarm, UPKEEP_MS);
            }
        }
        self.settle(now_ms)
    }

    /// Begins whatever the state asks for by now: whoever can go on does, what is dirty is synced, leaders propose, followers
    /// fetch.
    fn settle(&mut self, now_ms: i64) -> Result<(), Halt> {
        if matches!(self.stage, Stage::Joins) {
            self.go_on(now_ms)?;
        }
        self.wake_waiting()?;
        self.try_return(now_ms)?;
        self.coordinate(now_ms)?;
        self.wake_waiting()?;
        for (tp, hosted) in &mut self.logs.partitions {
            if let Some(breach) = hosted.replica.take_breach() {
                return Err(Halt(format!("{tp}: {breach}")));
            }
        }
        if !self.is_syncing && self.logs.wants_sync() {
            self.logs.begin_sync();
            self.is_syncing = true;
            self.orders.push(Order::Wake(Alarm::Synced, Pause::Disk));
        }
        self.propose();
        self.fetch_on(now_ms)?;
        if std::mem::take(&mut self.has_stepped) {
            self.look_after_seat(now_ms);
            let due = self.quorum.next_deadline();
            if self.tick_at.is_none_or(|at| due < at) {
                self.tick_at = Some(due);
                self.wake_after(Alarm::Tick, due.saturating_sub(now_ms).max(1));
            }
        }
        Ok(())
    }

    fn wake_waiting(&mut self) -> Result<(), Halt> {
        while !self.logs.woken.is_empty() {
            for woken in std::mem::take(&mut self.logs.woken) {
                match woken {
                    Woken::Produce { token, outcome } => self.produced(token, outcome),
                    Woken::Fetch {
                        notice: replication::Notice::Changed { bytes: 0 },
                        ..
                    } => {}
                    Woken::Fetch { token, .. } => self.unpark(token)?,
                }
            }
        }
        Ok(())
    }

    fn look_interval_ms(&self) -> i64 {
        replication::lag_look_interval_ms(self.config.lag_max_ms)
    }

    /// Whether a fault is planted.
    fn has(&self, plant: Plant) -> bool {
        self.config.planted == Some(plant)
    }

    fn answer(&mut self, ticket: Ticket, answer: Answer) {
        self.orders.push(Order::Answer(ticket, answer));
    }

    fn wake_after(&mut self, alarm: Alarm, pause_ms: i64) {
        self.orders.push(Order::Wake(alarm, Pause::Ms(pause_ms)));
    }

    /// Asks the active controller, if this node knows one; whether it does.
    fn ask_controller(&mut self, flight: Flight, question: Question) -> bool {
        let leader = self.quorum.raft().leader().map(|leader| leader.id);
        if let Some(leader) = leader {
            self.orders.push(Order::Ask(leader, flight, question));
        }
        leader.is_some()
    }

    /// The loader's turn: this node acts on one change of the metadata, and then is seen to know it.
    fn load(&mut self, now_ms: i64) -> Result<(), Halt> {
        let Some(committed) = self.to_load.pop_front() else {
            return Ok(());
        };
        if !self.to_load.is_empty() {
            self.orders.push(Order::Wake(Alarm::Load, Pause::Loader));
        }
        let Committed { image, delta } = *committed;
        if matches!(self.stage, Stage::Acts | Stage::Leaves) {
            self.act_on(&image, &delta, now_ms)?;
        }
        self.image = image;
        self.go_on(now_ms)
    }

    /// Acts on a change: first the replicas, then who fetches for them.
    fn act_on(&mut self, image: &Image, delta: &Delta, now_ms: i64) -> Result<(), Halt> {
        // By an older image this process might lead in an epoch in which the one before it has written.
        let registered = image.cluster.broker(self.id).map(|broker| broker.epoch);
        if registered < self.epoch && !self.has(Plant::ActOnOldMetadata) {
            return Ok(());
        }
        // First what is gone: another topic may have its name.
        let is_gone = |change: &TopicChange| change.fate == TopicFate::Deleted;
        for (id, _) in delta.topics.iter().filter(|(_, change)| is_gone(change)) {
            self.drop_topic(*id)?;
        }
        for (id, change) in delta.topics.iter().filter(|(_, change)| !is_gone(change)) {
            for index in &change.partitions {
                self.host(image, *id, *index, now_ms)?;
            }
        }
        if !delta.brokers.is_empty() || !delta.configs.is_empty() {
            // Who leads here goes by who serves, and who follows by where the leader is; what counts goes by the settings.
            let all: Vec<_> = image
                .topics
                .partitions()
                .map(|(topic, index, _)| (topic.id, index))
                .collect();
            for (id, index) in all {
                self.host(image, id, index, now_ms)?;
            }
        }
        Ok(())
    }

    pub(super) fn drop_topic(&mut self, id: Uuid) -> Result<(), Halt> {
        self.follow_no_more(id);
        self.misplaced.retain(|(topic, _)| *topic != id);
        self.logs.drop_topic(id)
    }

    /// Has one partition be what an image says.
    fn host(&mut self, image: &Image, id: Uuid, index: i32, now_ms: i64) -> Result<(), Halt> {
        let Some(topic) = image.topics.by_id(id) else {
            return Ok(());
        };
        let Some(partition) = topic.partition(index) else {
            return Ok(());
        };
        let key = JournalKey {
            topic_id: id,
            topic_partition: TopicPartition::new(topic.name.clone(), index),
        };
        if !partition.replicas.contains(&self.id) {
            return self.give_up(key);
        }
        if self.holds_back((id, index), partition) {
            return Ok(());
        }
        let tp = &key.topic_partition;
        self.logs.make(tp, id, image, now_ms)?;
        let own_minimum = usize::try_from(self.config.min_insync_replicas).unwrap_or(1);
        let mut role = RoleByImage::of(image, &topic.name, partition, self.id, own_minimum);
        self.coordinators.has_new_roles = true;
        self.plant_in(tp, &mut role, now_ms)?;
        let Logs {
            partitions, woken, ..
        } = &mut self.logs;
        if let Some(hosted) = partitions.get_mut(tp) {
            let replica = &mut hosted.replica;
            let led = replica.leader_epoch();
            match &role {
                RoleByImage::Leads(leadership) => replica.lead(leadership, woken),
                RoleByImage::Follows(following) => {
                    replica.follow(*following, partition.partition_epoch, woken);
                }
                RoleByImage::Waits => replica.resign(partition.partition_epoch, woken),
            }
            if replica.leader_epoch() > led {
                self.orders.push(Order::Happened(Moment::Led));
            }
        }
        self.note_place((id, index), partition);
        let leader = partition.leader.filter(|leader| *leader != self.id);
        self.assign(key, leader);
        Ok(())
    }

    fn plant_in(&mut self, tp: &TopicPartition, role: &mut RoleByImage, now_ms: i64) -> Result<(), Halt> {
        let replica = self.logs.partitions.get(tp).map(|hosted| &hosted.replica);
        match (self.config.planted, role) {
            (Some(Plant::CommitAlone), RoleByImage::Leads(leadership)) => leadership.min_in_sync = 1,
            (Some(Plant::ServeUnrecovered), RoleByImage::Leads(leadership)) => {
                leadership.is_recovering = false;
            }
            (Some(Plant::IgnoreBrokerEpochs), RoleByImage::Leads(leadership)) => {
                for member in &mut leadership.members {
                    member.broker_epoch = Some(ANY_PROCESS);
                }
            }
            (Some(Plant::CutAtWatermark), RoleByImage::Follows(following)) => {
                let turns = replica.filter(|it| !it.is_leader() && it.following() != Some(*following));
                if let Some(at) = turns.map(Replica::high_watermark) {
                    self.logs.cut(tp, Cut::At(at), now_ms)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn upkeep(&mut self, now_ms: i64) -> Result<(), Halt> {
        if let Some(job) = self.quorum.maintain(now_ms).map_err(halt)? {
            job.run();
        }
        if matches!(self.stage, Stage::Acts | Stage::Leaves) && self.has_directory() {
            self.logs.flush()?;
            self.logs.settle_early()?;
            if self.logs.entropy.one_in(3) {
                self.logs.checkpoint()?;
            }
        }
        Ok(())
    }
}

/// The logs of a directory, before any is open.
fn new_logs(dir: LogDir, config: &Config, make: Make, entropy: Random) -> Logs {
    let mut logs = Logs::new(dir, config.log.clone(), entropy, config.planted);
    logs.counts_cache = make == Make::Kafka;
    logs.may_lose = config.setup == Setup::Unclean;
    logs.keep_internal_logs_whole();
    logs
}

/// How often checkpoints are written.
const UPKEEP_MS: i64 = 1_000;
/// The epoch that all brokers have for who ignores them.
const ANY_PROCESS: BrokerEpoch = BrokerEpoch(0);
