//! A seed's life: events in the order of their time, faults among them, and then rest.

mod administrator;
mod bucket;
mod crowd;
mod delivery;
mod faults;
mod operator;
mod rest;
mod stale_election;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use metadata::Image;
use model::{BrokerEpoch, BrokerId, ProducerId};
use quorum::raft::ReplicaKey;
use replication::Acks;
use storage::{Random, SimDisk, SimFaults};

use super::Options;
use super::bucket::{CallResult, Store};
use super::messages::{Answer, Change, Flight, Question, Ticket};
use super::network::{Network, Place, Traffic};
use super::node::{Alarm, Make, Node, Order, Pause, Start, first_key};
use super::producer::Producer;
use super::setup::{Config, Pace, Setup, Tiered};
use super::witness::Witness;
use super::works::Works;
use crate::records::{BEGINNING_MS, DATA, FLEETING};
use crate::report::{Moment, Report};
use crate::violation::{Halt, Violation, must};
use bucket::Caller;
use crowd::Crowd;
use faults::{Ambush, End};
use operator::{Operator, Work, moved};

/// The place of clients in the network.
const CLIENTS: Place = 0;

/// For how long clients work before things fail: the first faults meet transactions and groups that are under way.
const HEAD_START_MS: i64 = 400;
/// More events in one millisecond are a busy loop.
const EVENTS_AT_ONCE_MAX: u32 = 50_000;

/// A machine.
struct Host {
    /// One for each log directory.
    disks: Vec<SimDisk>,
    /// Where the metadata log has a disk of its own.
    metadata_disk: Option<SimDisk>,
    /// Who it is to the quorum, by that disk.
    key: ReplicaKey,
    /// Counts its processes: what was meant for an earlier one does not reach a later one.
    life: u64,
    node: Option<Node>,
    /// Whether the machine outlived its last process, so that it refuses connections.
    is_up: bool,
    /// Calls of its disk fail now and then: it may stop for that.
    faults: Option<SimFaults>,
    /// Its process stands still until then.
    paused_until: i64,
    /// Its syncs hang until then.
    hung_until: i64,
    /// A sync takes up to so long, and the loader too.
    disk_ms: u64,
    loader_ms: u64,
    /// The same when nothing is wrong.
    usual_ms: (u64, u64),
}

impl Host {
    fn disks(&self) -> impl Iterator<Item = &SimDisk> {
        self.disks.iter().chain(&self.metadata_disk)
    }

    /// Its disk works again.
    fn heal(&mut self) {
        self.faults = None;
        self.set_faults(SimFaults::default());
    }

    fn set_faults(&self, faults: SimFaults) {
        self.disks.iter().for_each(|disk| disk.set_faults(faults));
    }
}

/// Who asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asker {
    Node {
        id: BrokerId,
        life: u64,
    },
    Producer(usize),
    /// One of the crowd.
    Client(usize),
    Administrator,
    Operator(Work),
}

impl Asker {
    fn place(self) -> Place {
        match self {
            Asker::Node { id, .. } => id.0,
            Asker::Producer(_) | Asker::Client(_) | Asker::Administrator | Asker::Operator(_) => CLIENTS,
        }
    }
}

/// A question that is under way.
struct Asked {
    asker: Asker,
    to: BrokerId,
    flight: Flight,
    traffic: Traffic,
    /// It is a fetch whose response was sent. A follower's socket timeout is longer than any delay.
    is_on_its_way: bool,
}

enum Event {
    Question(BrokerId, u64, Ticket, Box<Question>),
    Answer(Ticket, Option<Box<Answer>>),
    Alarm(BrokerId, u64, Alarm),
    /// A process learns that this broker is dead.
    Died(BrokerId, u64, (BrokerId, BrokerEpoch)),
    Start(BrokerId),
    Produce(usize),
    Act(usize),
    Look,
    Administer,
    Disturb,
    Strike(BrokerId),
    Operate(Work),
    /// A process gets a disk in the place of one that has failed.
    Mount(BrokerId, u64, usize),
    BucketRequest(Option<Caller>, Box<tiering::Request>),
    BucketResult(Caller, Box<CallResult>),
    DisturbBucket,
}

pub(super) struct World {
    options: Options,
    random: Random,
    now_ms: i64,
    /// By time and number. Those that a pause has held back go first, so that no connection is reordered.
    events: BTreeMap<(i64, bool, u64), Event>,
    /// Since the clock last advanced.
    events_at_once: u32,
    /// When the patience with each question ends, in that order. Most are answered before: those are no events.
    deadlines: VecDeque<(i64, Ticket)>,
    number: u64,
    hosts: BTreeMap<BrokerId, Host>,
    network: Network,
    store: Arc<Store>,
    pace: Pace,
    asked: BTreeMap<Ticket, Asked>,
    /// The newest metadata that any node ever had.
    metadata: Image,
    producers: Vec<Producer>,
    crowd: Crowd,
    operator: Operator,
    witness: Witness,
    config: Config,
    /// The node that is one of Apache Kafka's.
    kafkas: Option<BrokerId>,
    ambush: Option<Ambush>,
    has_topic: bool,
    /// When the last delayed message arrives.
    late_until_ms: i64,
    had_fleeting_topic: bool,
    producer_ids: BTreeSet<ProducerId>,
    /// Nothing fails any more, and nothing new is written.
    rests: bool,
    report: Report,
}

impl World {
    pub(super) fn new(seed: u64, options: Options) -> World {
        let mut random = Random::new(seed);
        let setup = Setup::draw(options.nodes, options.planted, &mut random);
        let pace = Pace::draw(&mut random);
        // By numbers of their own: what else a seed is like does not depend on them.
        let mut of_works = Random::new(!seed);
        let works = Works::draw(options.nodes, setup, options.planted, &mut of_works);
        let hosts = (1..=options.nodes)
            .map(|id| {
                (
                    BrokerId(id),
                    host(BrokerId(id), (setup, works), pace, &mut random),
                )
            })
            .collect();
        let any_node = i32::try_from(random.between(1, u64::from(options.nodes.unsigned_abs())));
        // Most share a partition, so that a leader that is lost leaves several batches that nobody else has.
        let places = [(DATA, 0); 5]
            .into_iter()
            .chain([(DATA, 1), (DATA, 1), (FLEETING, 0)]);
        let crowd = Crowd::new(setup, options.planted, &mut random);
        let tiered = Tiered::draw(
            setup,
            options.planted,
            &mut Random::new(seed.rotate_left(32) ^ 1 << 31),
        );
        let config = Config::draw(
            options.nodes,
            (setup, works, pace),
            (crowd.kind, tiered),
            &mut random,
        );
        let producer = |(number, place): (u64, _)| {
            // Some do not wait for others, so that leaders are ahead of their followers.
            let acks = if number % 3 == 2 { Acks::Leader } else { Acks::All };
            Producer::new(number, place, acks, &config)
        };
        World {
            options,
            now_ms: BEGINNING_MS,
            events: BTreeMap::new(),
            events_at_once: 0,
            deadlines: VecDeque::new(),
            number: 0,
            hosts,
            network: Network::new(pace.network_ms),
            store: Arc::default(),
            pace,
            asked: BTreeMap::new(),
            metadata: Image::default(),
            producers: (1..).zip(places).map(producer).collect(),
            crowd,
            operator: Operator::default(),
            witness: Witness::new(setup, options.is_told),
            config,
            kafkas: any_node.ok().filter(|_| setup == Setup::WithKafka).map(BrokerId),
            ambush: Ambush::draw(
                works
                    .moment(&mut of_works)
                    .or(options.planted.and_then(Ambush::aim_for)),
                &mut random,
            ),
            has_topic: false,
            late_until_ms: 0,
            had_fleeting_topic: false,
            producer_ids: BTreeSet::new(),
            rests: false,
            report: Report::default(),
            random,
        }
    }

    /// Lives to the end.
    pub(super) fn run(mut self) -> Result<Report, Violation> {
        for id in self.hosts.keys().copied().collect::<Vec<_>>() {
            self.post(0, Event::Start(id));
        }
        self.post(1_000, Event::Administer);
        // With slow nodes and faults from the start there may be no topic until the faults are over: few seeds are spent so.
        let head_start_ms = if self.random.one_in(10) {
            2_500
        } else {
            self.come_up()?;
            HEAD_START_MS
        };
        for producer in 0..self.producers.len() {
            self.post(0, Event::Produce(producer));
        }
        if self.has_stale_election() {
            self.elect_stale_replica()?;
        }
        let lasts_ms = head_start_ms + i64::from(self.options.seconds) * 1_000;
        self.gather(lasts_ms);
        self.post(head_start_ms, Event::Disturb);
        self.begin_works(head_start_ms);
        if self.config.tiered.is_some_and(|it| it.has_outages) {
            let after_ms = head_start_ms + self.within(6_000);
            self.post(after_ms, Event::DisturbBucket);
        }
        let (slow_from, until) = (self.now_ms + head_start_ms, self.now_ms + lasts_ms);
        while self.now_ms < slow_from {
            self.next()?;
        }
        self.network.draw_stalls(
            if self.config.setup == Setup::Delays { 2 } else { 8 },
            &mut self.random,
        );
        for host in self.hosts.values_mut() {
            (host.disk_ms, host.loader_ms) = host.usual_ms;
        }
        while self.now_ms < until {
            self.next()?;
        }
        self.come_to_rest()?;
        if self.random.one_in(4) {
            // What is at rest outlives a loss of power everywhere.
            for id in self.hosts.keys().copied().collect::<Vec<_>>() {
                self.harm(id, End::PowerCut);
            }
            self.come_to_rest()?;
        }
        let (report, disks) = (&mut self.report, self.hosts.values().flat_map(Host::disks));
        report.elections = self.witness.elections();
        report.cuts = u32::try_from(report.coverage.count(Moment::Truncated)).unwrap_or(u32::MAX);
        report.rebalances = report.coverage.count(Moment::Rebalanced);
        report.returns = report.coverage.count(Moment::Returned);
        report.trace = disks.fold(self.number, |sum, disk| sum.rotate_left(7) ^ disk.trace());
        Ok(self.report)
    }

    /// Tells what happens, where somebody wants to know.
    fn tell(&self, what: impl FnOnce() -> String) {
        if self.options.is_told {
            eprintln!("{:>7} {}", self.now_ms - BEGINNING_MS, what());
        }
    }

    fn post(&mut self, after_ms: i64, event: Event) {
        self.number += 1;
        self.events
            .insert((self.now_ms + after_ms, true, self.number), event);
    }

    /// What happens next, and when.
    fn pop(&mut self) -> Option<(i64, Event)> {
        let ((next_ms, ..), _) = self.events.first_key_value()?;
        while let Some((at, ticket)) = self.deadlines.pop_front_if(|(at, _)| *at <= *next_ms) {
            if self.asked.get(&ticket).is_some_and(|asked| !asked.is_on_its_way) {
                return Some((at, Event::Answer(ticket, None)));
            }
        }
        self.events.pop_first().map(|((at, ..), event)| (at, event))
    }

    fn next(&mut self) -> Result<(), Violation> {
        let Some((at, event)) = self.pop() else {
            return Err(Violation("nothing happens any more".to_owned()));
        };
        self.events_at_once = if at > self.now_ms {
            0
        } else {
            self.events_at_once + 1
        };
        must!(
            self.events_at_once < EVENTS_AT_ONCE_MAX,
            "a busy loop: events follow each other and no time passes"
        );
        self.now_ms = at.max(self.now_ms);
        let process = match &event {
            Event::Question(id, ..)
            | Event::Alarm(id, ..)
            | Event::Died(id, ..)
            | Event::BucketResult((id, ..), _) => Some(*id),
            Event::Answer(ticket, _) => match self.asked.get(ticket).map(|asked| asked.asker) {
                Some(Asker::Node { id, .. }) => Some(id),
                _ => None,
            },
            _ => None,
        };
        let paused_until = process
            .and_then(|id| self.hosts.get(&id))
            .map_or(0, |host| host.paused_until);
        if paused_until > self.now_ms {
            self.number += 1;
            self.events.insert((paused_until, false, self.number), event);
            return Ok(());
        }
        self.dispatch(event)
    }

    fn dispatch(&mut self, event: Event) -> Result<(), Violation> {
        match event {
            Event::Question(.., ticket, question)
                if !question.may_be_late() && !self.asked.contains_key(&ticket) =>
            {
                Ok(())
            }
            Event::Question(id, life, ticket, question) => {
                if !self.asked.contains_key(&ticket) {
                    self.report.coverage.note(Moment::LateRequest);
                }
                self.with_node(id, life, |node, now_ms| node.asked(ticket, *question, now_ms))
            }
            Event::Answer(ticket, answer) => self.answer(ticket, answer.map(|answer| *answer)),
            Event::Alarm(id, life, alarm) => {
                self.with_node(id, life, |node, now_ms| node.alarm(alarm, now_ms))
            }
            Event::Died(id, life, (dead, epoch)) => {
                self.with_node(id, life, |node, now_ms| node.broker_died(dead, epoch, now_ms))
            }
            Event::Start(id) => self.start(id),
            Event::Produce(producer) => {
                self.produce(producer);
                Ok(())
            }
            Event::Act(client) => self.act(client),
            Event::Look => self.look(),
            Event::Administer => {
                self.administer();
                Ok(())
            }
            Event::Disturb => self.disturb(),
            Event::Strike(id) => self.strike(id),
            Event::Operate(work) => self.operate(work),
            Event::BucketRequest(caller, request) => self.apply_in_bucket(caller, &request),
            Event::BucketResult(caller, result) => self.bucket_responded(caller, *result),
            Event::DisturbBucket => {
                self.disturb_bucket();
                Ok(())
            }
            Event::Mount(id, life, slot) => {
                self.mount(id, life, slot);
                Ok(())
            }
        }
    }

    /// Lets something happen in a process, if it still lives, and carries out what comes of it.
    fn with_node(
        &mut self,
        id: BrokerId,
        life: u64,
        act: impl FnOnce(&mut Node, i64) -> Result<(), Halt>,
    ) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.life == life) else {
            return Ok(());
        };
        let Some(node) = &mut host.node else {
            return Ok(());
        };
        if let Err(Halt(reason)) = act(node, self.now_ms) {
            if host.faults.is_some() {
                self.tell(|| format!("node {id} stops: {reason}"));
                // After a failed sync a page may be in the cache and nowhere else: such a machine is started anew.
                self.lose(id, End::PowerCut);
                return Ok(());
            }
            return Err(Violation(format!(
                "node {id} stopped although nothing of its own failed: {reason}"
            )));
        }
        let before = (self.metadata.position.offset, self.witness.changes());
        let image = node.quorum.image();
        if image.position.offset > self.metadata.position.offset {
            if self.config.works.moves {
                self.report.moves += moved(&self.metadata, image);
            }
            let [before, after] =
                [&self.metadata, image].map(|it| it.topics.by_name(FLEETING).map(|topic| topic.id));
            if after.is_some() && after != before && std::mem::replace(&mut self.had_fleeting_topic, true) {
                self.report.coverage.note(Moment::TopicRecreated);
            }
            self.witness.learn_tiers(image, self.config.compacted);
            self.metadata = image.clone();
        }
        if self.config.works.voters.is_some() {
            self.report.voter_changes += self.witness.look_at_quorum(node)?;
        }
        // Who only looks is spared.
        let set_faults = |faults| host.disks.iter().for_each(|disk| disk.set_faults(faults));
        host.faults.inspect(|_| set_faults(SimFaults::default()));
        self.witness.look((id, life), node)?;
        host.faults.inspect(|faults| set_faults(*faults));
        let orders = node.take_orders();
        let may_have_less = orders.iter().any(|order| {
            matches!(
                order,
                Order::Happened(
                    Moment::Truncated
                        | Moment::LogRestarted
                        | Moment::ResumedFromTier
                        | Moment::Reassigned
                        | Moment::Returned
                        | Moment::Rebuilt
                )
            )
        });
        if may_have_less || before != (self.metadata.position.offset, self.witness.changes()) {
            self.witness.late_proposals.expire(self.now_ms);
            for node in self.hosts.values().filter_map(|host| host.node.as_ref()) {
                self.witness.check_candidate(node, &self.metadata)?;
            }
        }
        for order in orders {
            self.carry_out(id, life, order)?;
        }
        Ok(())
    }

    fn with_running(
        &mut self,
        id: BrokerId,
        act: impl FnOnce(&mut Node, i64) -> Result<(), Halt>,
    ) -> Result<(), Violation> {
        self.with_node(id, self.hosts.get(&id).map_or(0, |host| host.life), act)
    }

    fn carry_out(&mut self, id: BrokerId, life: u64, order: Order) -> Result<(), Violation> {
        match order {
            Order::Ask(to, flight, question) => self.ask(Asker::Node { id, life }, to, flight, question),
            Order::Abandon(flight) => {
                self.asked
                    .retain(|_, it| it.asker != Asker::Node { id, life } || !it.flight.is_same(&flight));
            }
            Order::Answer(ticket, answer) => self.respond(id, ticket, answer),
            Order::CallBucket(call, request) => self.call_bucket((id, life, call), request),
            Order::Wake(alarm, pause) => {
                let after_ms = match (pause, self.hosts.get(&id)) {
                    (Pause::Ms(after_ms), _) => after_ms,
                    (Pause::Disk, Some(host)) => {
                        (host.hung_until - self.now_ms).max(0) + self.within(host.disk_ms)
                    }
                    (_, host) => self.within(host.map_or(0, |host| host.loader_ms)),
                };
                self.post(after_ms, Event::Alarm(id, life, alarm));
            }
            Order::Leads(epoch) => self.witness.decides((id, life), epoch)?,
            Order::Stop => self.stop(id)?,
            Order::Exit => self.lose(id, End::Kill),
            Order::Happened(moment) => {
                self.tell(|| format!("node {id}: {moment:?}"));
                self.report.coverage.note(moment);
                if moment == Moment::Coordinates {
                    // What a new coordinator lacks would soon be written over.
                    self.check_offsets()?;
                }
                self.lie_in_wait(id, moment);
            }
        }
        Ok(())
    }

    /// A node that runs, drawn.
    fn any_node(&mut self) -> Option<BrokerId> {
        let runs = self.hosts.iter().filter(|(_, host)| host.node.is_some());
        let ids: Vec<BrokerId> = runs.map(|(id, _)| *id).collect();
        let at = usize::try_from(self.random.below(ids.len() as u64)).unwrap_or(0);
        ids.get(at).copied()
    }

    fn start(&mut self, id: BrokerId) -> Result<(), Violation> {
        let (entropy, now_ms) = (self.random.fork(), self.now_ms);
        if self
            .hosts
            .get(&id)
            .is_some_and(|host| host.life > 0 && host.node.is_none())
            && !self.rests
            && self.random.one_in(12)
        {
            self.break_disks(id);
        }
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.node.is_none()) else {
            return Ok(());
        };
        let start = Start {
            id,
            make: match self.kafkas == Some(id) {
                true => Make::Kafka,
                false => Make::Own,
            },
            key: host.key,
            nodes: self.options.nodes,
            disks: &host.disks,
            metadata_disk: host.metadata_disk.as_ref().unwrap_or(&host.disks[0]),
            config: &self.config,
            store: &self.store,
            entropy,
        };
        match Node::start(start, now_ms) {
            Ok(node) => host.node = Some(node),
            // Its disk began to fail while it was down.
            Err(_) if host.faults.is_some() => {
                host.heal();
                host.disks().for_each(SimDisk::crash);
                self.start_later(id);
                return Ok(());
            }
            Err(Halt(reason)) => return Err(Violation(format!("node {id} does not start: {reason}"))),
        }
        (host.life, host.is_up) = (host.life + 1, true);
        let life = host.life;
        self.tell(|| format!("node {id} starts, life {life}"));
        self.with_node(id, life, |_, _| Ok(()))
    }

    fn stop(&mut self, id: BrokerId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        if let Some(node) = host.node.take() {
            match node.stop(self.now_ms) {
                Ok(()) => host.disks().for_each(SimDisk::restart),
                Err(_) if host.faults.is_some() => host.disks().for_each(SimDisk::crash),
                Err(Halt(reason)) => {
                    return Err(Violation(format!("node {id} does not stop in order: {reason}")));
                }
            }
            host.heal();
            self.report.stops += 1;
            self.start_later(id);
        }
        Ok(())
    }

    fn start_later(&mut self, id: BrokerId) {
        let pause = if self.random.one_in(2) { 300 } else { 3_000 };
        let pause = i64::try_from(self.random.below(pause)).unwrap_or(0);
        self.post(pause, Event::Start(id));
    }
}

fn host(id: BrokerId, (setup, works): (Setup, Works), pace: Pace, random: &mut Random) -> Host {
    let has_two_dirs = works.disks || works.dir_moves;
    let has_metadata_disk = has_two_dirs || setup == Setup::NewDisks || works.voters.is_some();
    let usual_ms = pace.of_node(setup, random);
    Host {
        disks: (0..=u8::from(has_two_dirs))
            .map(|_| SimDisk::new(random.bits()))
            .collect(),
        metadata_disk: has_metadata_disk.then(|| SimDisk::new(random.bits())),
        key: first_key(id),
        life: 0,
        node: None,
        is_up: true,
        faults: None,
        paused_until: 0,
        hung_until: 0,
        disk_ms: usual_ms.0,
        loader_ms: usual_ms.1,
        usual_ms,
    }
}
