//! A simulated process that is broker and controller. It hosts the state machines of `core/`, as the server's threads do.
//!
//! Each call handles one event. What must happen outside the process gathers in [`Node::take_orders`]: requests, responses and
//! alarms. Whatever takes time in the server, such as a sync or loading metadata, begins with one call and ends with another.

mod controller;
mod coordinating;
mod following;
mod leading;
mod lifecycle;
mod logs;
mod reassigning;
mod roles;
mod tiering;
mod voting;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use metadata::{Delta, Image};
use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, Uuid};
use node::lifecycle::Intent;
use node::sequences::UnhostedBatches;
use quorum::Seat;
use quorum::raft::{Input, ReplicaKey};
use quorum_controller::{Committed, QuorumController};
use replication::Woken;
use storage::{Disk, Origin, Random, SimDisk};
use wire::messages::fetch::FetchRequest;

use self::controller::Held;
use self::coordinating::Coordinators;
use self::following::Fetcher;
use self::lifecycle::Stage;
pub(crate) use self::logs::Hosted;
use self::logs::{Logs, Progress};
use self::tiering::Tiering;
pub(crate) use self::voting::{first_key, voter};
use super::bucket::{Call, Store};
use super::messages::{Answer, Flight, Question, Ticket};
use super::setup::{Config, Setup};
use crate::report::Moment;
use crate::violation::{Halt, halt};

/// How often checkpoints are written and retention runs.
const UPKEEP_MS: i64 = 1_000;
/// How often the cleaner takes some steps.
const CLEANER_MS: i64 = 100;
/// The epoch of every broker while broker epochs are ignored.
const ANY_PROCESS: BrokerEpoch = BrokerEpoch(0);

/// Something that the node does later. A number is the index of a log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Alarm {
    /// The quorum's deadline.
    Tick,
    /// The metadata loader applies a change.
    Load,
    /// A sync round ends.
    Synced(usize),
    /// The checkpointer's task ends.
    Flushed(usize),
    /// The next step of an outage.
    Outage(usize),
    /// The next step of a move between directories.
    Move,
    Lifecycle,
    Fetch(BrokerId),
    /// A delayed fetch times out.
    Unpark(Ticket),
    /// Leaders look for lagging followers.
    LookForLate,
    /// Refused ISR changes may be proposed again.
    Resume,
    Upkeep,
    Clean,
    /// A deadline of a coordinator or a share partition.
    Coordinate,
    Tier,
}

/// When an alarm rings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pause {
    Ms(i64),
    /// After the time of a sync.
    Disk,
    /// After the time of the metadata loader.
    Loader,
}

/// What must happen outside the process.
#[derive(Debug)]
pub(crate) enum Order {
    Ask(BrokerId, Flight, Question),
    /// The connection of a request is closed. The request may still arrive.
    Abandon(Flight),
    Answer(Ticket, Answer),
    CallBucket(Call, ::tiering::Request),
    Wake(Alarm, Pause),
    /// This node has become the active controller.
    Leads(LeaderEpoch),
    /// The process shuts down cleanly.
    Stop,
    /// The process halts.
    Exit,
    Happened(Moment),
}

impl Order {
    fn wake_after(alarm: Alarm, pause_ms: i64) -> Order {
        Order::Wake(alarm, Pause::Ms(pause_ms))
    }
}

/// The software of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Make {
    Own,
    /// It reports and keeps records as Apache Kafka does.
    Kafka,
}

/// A running process.
pub(crate) struct Node {
    pub(crate) id: BrokerId,
    make: Make,
    config: Config,
    pub(crate) logs: Logs,
    pub(crate) quorum: QuorumController,
    /// Present where the voters change.
    seat: Option<Seat>,
    /// The metadata that the broker has applied.
    pub(crate) image: Image,
    incarnation_id: Uuid,
    stage: Stage,
    intent: Intent,
    /// Set once the broker acts on the metadata.
    pub(crate) epoch: Option<BrokerEpoch>,
    held: VecDeque<Held>,
    to_load: VecDeque<Box<Committed>>,
    is_proposing: bool,
    stalled_until_ms: i64,
    tick_at: Option<i64>,
    /// Whether the quorum's deadline may have changed.
    has_stepped: bool,
    fetchers: BTreeMap<BrokerId, Fetcher>,
    delayed_fetches: BTreeMap<Ticket, FetchRequest>,
    /// The base offsets of the delayed produces.
    produces: BTreeMap<Ticket, Offset>,
    unhosted_batches: UnhostedBatches,
    coordinators: Coordinators,
    tiering: Tiering,
    orders: Vec<Order>,
}

/// What a node is started with.
pub(crate) struct Start<'a> {
    pub(crate) id: BrokerId,
    pub(crate) make: Make,
    /// Its identity in the quorum, which changes with its metadata disk.
    pub(crate) key: ReplicaKey,
    /// The size of the cluster. At first all nodes vote.
    pub(crate) nodes: i32,
    /// One for each log directory.
    pub(crate) disks: &'a [SimDisk],
    /// One of those, or another.
    pub(crate) metadata_disk: &'a SimDisk,
    pub(crate) config: &'a Config,
    pub(crate) store: &'a Arc<Store>,
    pub(crate) entropy: Random,
}

impl Node {
    /// Locks the directories and joins the quorum.
    pub(crate) fn start(mut start: Start<'_>, now_ms: i64) -> Result<Node, Halt> {
        let (metadata_disk, config): (Arc<dyn Disk>, _) =
            (Arc::new(start.metadata_disk.clone()), start.config);
        lifecycle::format_metadata(&*metadata_disk, &start, now_ms)?;
        let is_kafka = start.make == Make::Kafka;
        let logs = Logs::lock(
            start.id,
            start.disks,
            (config, is_kafka),
            start.entropy.fork(),
            now_ms,
        )?;
        let quorum = controller::open(&metadata_disk, &mut start, now_ms)?;
        let mut node = Node {
            id: start.id,
            make: start.make,
            config: config.clone(),
            logs,
            seat: config.works.voters.map(|voting| Seat::new(voting.joining)),
            image: quorum.image().clone(),
            quorum,
            incarnation_id: lifecycle::random_id(&mut start.entropy),
            stage: Stage::Joining,
            intent: Intent::Serve,
            epoch: None,
            held: VecDeque::new(),
            to_load: VecDeque::new(),
            is_proposing: false,
            stalled_until_ms: 0,
            tick_at: None,
            has_stepped: true,
            fetchers: BTreeMap::new(),
            delayed_fetches: BTreeMap::new(),
            produces: BTreeMap::new(),
            unhosted_batches: UnhostedBatches::default(),
            coordinators: Coordinators::new(),
            tiering: Tiering::new(
                start.store.clone(),
                config.tiered.map(|it| it.limits).unwrap_or_default(),
            ),
            orders: Vec::new(),
        };
        node.wake_after(Alarm::LookForLate, 0);
        node.wake_after(Alarm::Upkeep, UPKEEP_MS);
        if !config.compacted.is_empty() {
            node.wake_after(Alarm::Clean, CLEANER_MS);
        }
        if config.tiered.is_some() {
            node.wake_after(Alarm::Tier, tiering::TICK_MS);
        }
        node.step(Input::Tick, now_ms)?;
        node.settle(now_ms).map(|()| node)
    }

    /// What must happen outside the process, in order.
    pub(crate) fn take_orders(&mut self) -> Vec<Order> {
        self.orders
            .extend(self.logs.happened.drain(..).map(Order::Happened));
        if self.config.tiered.is_some() {
            let calls = self.tiering.link.take_unsent().into_iter();
            self.orders
                .extend(calls.map(|(call, request)| Order::CallBucket(call, request)));
            self.orders
                .extend((self.tiering.reads.take() > 0).then_some(Order::Happened(Moment::RemoteRead)));
        }
        std::mem::take(&mut self.orders)
    }

    /// A request has arrived.
    pub(crate) fn asked(&mut self, ticket: Ticket, question: Question, now_ms: i64) -> Result<(), Halt> {
        match question {
            Question::Quorum(request) => {
                self.step(Input::Request(quorum::raft::Ticket(ticket), request), now_ms)?
            }
            Question::Register(_)
            | Question::Beat(_)
            | Question::Alter { .. }
            | Question::Place { .. }
            | Question::AllocateProducerIds
            | Question::Administer(_) => self.decide(ticket, question, now_ms)?,
            Question::Voters(change) => self.change_voters(ticket, &change, now_ms)?,
            Question::Fetch(request) => {
                let max_wait_ms = request.max_wait_ms;
                self.serve_fetch(ticket, request, max_wait_ms)?;
            }
            Question::Bounds(key, epoch) => self.answer(ticket, self.bounds(key, epoch)),
            Question::Produce { key, batch, acks } => {
                self.produce(ticket, (key, Origin::Client, acks), &batch, now_ms)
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

    /// A response has arrived; `None` after a timeout or a disconnection.
    pub(crate) fn answered(
        &mut self,
        flight: Flight,
        answer: Option<Answer>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        match (flight, answer) {
            (Flight::Quorum(flight), Some(Answer::Quorum(response))) => {
                self.step(Input::Response(flight, response), now_ms)?
            }
            (Flight::Quorum(flight), Some(Answer::ConnectionRefused)) if self.make == Make::Own => {
                self.step(Input::ConnectionRefused(flight), now_ms)?
            }
            (Flight::Quorum(flight), _) => self.step(Input::Failed(flight), now_ms)?,
            (Flight::Petition(petition), answer) => self.petitioned(&petition, answer.as_ref(), now_ms),
            (Flight::Register, answer) => self.registered(answer, now_ms)?,
            (Flight::Lifecycle, answer) => self.lifecycle_answered(answer, now_ms),
            (Flight::Alter(proposals), answer) => self.altered(proposals, answer),
            (Flight::Fetch(leader), answer) => self.fetched(leader, answer, now_ms),
            (Flight::Report(leader, report), answer) => self.reported(leader, &report, answer),
            (Flight::Enlist(enlisting), answer) => self.enlisted(*enlisting, answer, now_ms),
            (Flight::Marker(id, partition), answer) => self.marked(&id, partition, answer, now_ms),
            (Flight::State(number, id), answer) => self.state_answered(number, id, answer, now_ms),
            (Flight::Client | Flight::Batch(_), _) => {}
        }
        self.settle(now_ms)
    }

    pub(crate) fn alarm(&mut self, alarm: Alarm, now_ms: i64) -> Result<(), Halt> {
        match alarm {
            // An earlier deadline has replaced it.
            Alarm::Tick if self.tick_at.is_none_or(|at| now_ms < at) => return Ok(()),
            Alarm::Tick => {
                self.tick_at = None;
                self.step(Input::Tick, now_ms)?;
            }
            Alarm::Load => self.load(now_ms)?,
            Alarm::Synced(slot) => self.logs.end_round(slot, now_ms)?,
            Alarm::Flushed(slot) => self.logs.end_flush(slot)?,
            Alarm::Outage(slot) => self.step_outage(slot, now_ms)?,
            Alarm::Move => {
                self.logs.step_move(&self.image)?;
                self.orders
                    .extend(self.logs.is_moving().then_some(Order::Wake(alarm, Pause::Disk)));
            }
            Alarm::Lifecycle => self.lifecycle_alarm(now_ms),
            Alarm::Fetch(leader) => self.fetch_alarm(leader, now_ms),
            Alarm::Unpark(ticket) => self.complete_fetch(ticket)?,
            Alarm::LookForLate => {
                let lag_max_ms = self.config.lag_max_ms;
                for hosted in self.logs.partitions.values_mut() {
                    hosted
                        .replica
                        .look_for_late_followers(now_ms, lag_max_ms, &mut self.logs.woken);
                }
                self.wake_after(alarm, replication::lag_look_interval_ms(lag_max_ms));
            }
            Alarm::Resume => self
                .logs
                .partitions
                .values_mut()
                .for_each(|it| it.replica.resume_proposals()),
            Alarm::Upkeep => {
                if let Some(job) = self.quorum.maintain(now_ms).map_err(halt)? {
                    job.run();
                }
                if self.epoch.is_some() {
                    self.logs.upkeep()?;
                }
                self.logs.delete_old_segments(now_ms)?;
                self.wake_after(alarm, UPKEEP_MS);
            }
            Alarm::Clean => {
                self.logs.compact(now_ms)?;
                self.wake_after(alarm, CLEANER_MS);
            }
            Alarm::Coordinate => {}
            Alarm::Tier => self.tiering_alarm(now_ms)?,
        }
        self.settle(now_ms)
    }

    /// A log directory fails. Its replicas are rebuilt in the other one after `rebuild_delay_ms`.
    pub(crate) fn fail_dir(
        &mut self,
        slot: usize,
        rebuild_delay_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        for key in self.logs.fail(slot, rebuild_delay_ms, now_ms) {
            self.follow(key, None, now_ms);
        }
        self.coordinators.has_new_roles = true;
        self.wake_lifecycle(now_ms);
        self.alarm(Alarm::Outage(slot), now_ms)
    }

    fn step_outage(&mut self, slot: usize, now_ms: i64) -> Result<(), Halt> {
        while let Some(progress) = self.logs.step_outage(slot, &self.image, self.epoch, now_ms)? {
            match progress {
                Progress::Wait(pause_ms) => self.wake_after(Alarm::Outage(slot), pause_ms),
                Progress::Exit => self.orders.push(Order::Exit),
                Progress::Changed => {
                    let image = self.image.clone();
                    self.act_on(&image, &Delta::of_whole(&image), now_ms)?;
                    self.wake_lifecycle(now_ms);
                    continue;
                }
            }
            break;
        }
        Ok(())
    }

    /// Moves one of its replicas to its other log directory.
    pub(crate) fn move_replica(&mut self, now_ms: i64) -> Result<(), Halt> {
        match self.logs.begin_move()? {
            true => self.alarm(Alarm::Move, now_ms),
            false => Ok(()),
        }
    }

    /// Starts whatever the last event has made due.
    fn settle(&mut self, now_ms: i64) -> Result<(), Halt> {
        if matches!(self.stage, Stage::Joining) {
            self.continue_startup(now_ms)?;
        }
        if self.logs.doubts.take_news() {
            self.wake_lifecycle(now_ms);
        }
        loop {
            self.complete_delayed()?;
            self.coordinate(now_ms)?;
            self.propose()?;
            self.fetch(now_ms);
            if self.logs.woken.is_empty() {
                break;
            }
        }
        for (tp, hosted) in &mut self.logs.partitions {
            if let Some(breach) = hosted.replica.take_breach() {
                return Err(Halt(format!("{tp}: {breach}")));
            }
        }
        for slot in 0..self.logs.slots.len() {
            let round = self.logs.begin_round(slot, now_ms).then_some(Alarm::Synced(slot));
            let flush = self
                .logs
                .begin_flush(slot, now_ms)
                .then_some(Alarm::Flushed(slot));
            self.orders.extend(
                round
                    .into_iter()
                    .chain(flush)
                    .map(|alarm| Order::Wake(alarm, Pause::Disk)),
            );
        }
        if std::mem::take(&mut self.has_stepped) {
            self.look_after_seat(now_ms);
            let due = self.quorum.next_deadline();
            if self.tick_at.is_none_or(|at| due < at) {
                self.tick_at = Some(due);
                self.wake_after(Alarm::Tick, due.saturating_sub(now_ms).max(1));
            }
        }
        self.logs.failure.take().map_or(Ok(()), Err)
    }

    fn complete_delayed(&mut self) -> Result<(), Halt> {
        for woken in std::mem::take(&mut self.logs.woken) {
            match woken {
                Woken::Produce { token, outcome } => self.produced(token, outcome),
                Woken::Fetch {
                    notice: replication::Notice::Changed { bytes: 0 },
                    ..
                } => {}
                Woken::Fetch { token, .. } => self.complete_fetch(token)?,
            }
        }
        Ok(())
    }

    fn answer(&mut self, ticket: Ticket, answer: Answer) {
        self.orders.push(Order::Answer(ticket, answer));
    }

    fn wake_after(&mut self, alarm: Alarm, pause_ms: i64) {
        self.orders.push(Order::wake_after(alarm, pause_ms));
    }

    /// Sends a request to the active controller. Returns whether one is known.
    fn ask_controller(&mut self, flight: Flight, question: Question) -> bool {
        let leader = self.quorum.raft().leader().map(|leader| leader.id);
        self.orders
            .extend(leader.map(|leader| Order::Ask(leader, flight, question)));
        leader.is_some()
    }
}
