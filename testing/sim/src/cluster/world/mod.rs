//! A seed's life: events in the order of their time, faults among them, and then rest.

mod crowd;
mod faults;
mod operator;
mod rest;

use std::collections::{BTreeMap, VecDeque};

use controller::CreateTopic;
use metadata::Image;
use model::{BrokerId, CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE, TopicPartition};
use quorum::raft::ReplicaKey;
use replication::Acks;
use storage::{JournalKey, Random, SimDisk, SimFaults};

use super::Options;
use super::clients::GroupKind;
use super::messages::{Answer, Change, Flight, Question, Ticket};
use super::network::{Network, Place};
use super::node::{Alarm, Config, Make, Moment, Node, Order, Pause, Start, first_key};
use super::producer::Producer;
use super::setup::{Pace, Setup};
use super::witness::Witness;
use super::works::Works;
use crate::clients::{DATA, FLEETING};
use crate::halt::Halt;
use crate::history::Violation;
use crate::logs::log_config;
use crate::world::Report;
use crowd::Crowd;
use faults::{Ambush, End};
use operator::{Operator, Work, moved};

/// When every seed begins.
const BEGINNING_MS: i64 = 1_700_000_000_000;
const PARTITIONS: i32 = 2;
/// The place of clients in the network.
const CLIENTS: Place = 0;
/// How long anybody waits for an answer.
const PATIENCE_MS: i64 = 2_000;

/// For how long clients work before things fail: the first faults meet transactions and groups that are under way.
const HEAD_START_MS: i64 = 400;

/// A machine.
struct Host {
    disk: SimDisk,
    /// Where the metadata log has a disk of its own.
    metadata_disk: Option<SimDisk>,
    /// Who it is to the quorum, by that disk.
    key: ReplicaKey,
    /// Counts its processes: what was meant for an earlier one does not reach a later one.
    life: u64,
    node: Option<Node>,
    /// Calls of its disk fail now and then: it may stop for that.
    faults: Option<SimFaults>,
    /// Its process stands still until then.
    paused_until: i64,
    /// A sync takes up to so long, and the loader too.
    disk_ms: u64,
    loader_ms: u64,
    /// The same when nothing is wrong.
    usual_ms: (u64, u64),
}

impl Host {
    fn disks(&self) -> impl Iterator<Item = &SimDisk> {
        std::iter::once(&self.disk).chain(&self.metadata_disk)
    }

    /// Its disk works again.
    fn heal(&mut self) {
        self.faults = None;
        self.disk.set_faults(SimFaults::default());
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
}

enum Event {
    Question(BrokerId, u64, Ticket, Box<Question>),
    Answer(Ticket, Option<Box<Answer>>),
    Alarm(BrokerId, u64, Alarm),
    Start(BrokerId),
    Produce(usize),
    Act(usize),
    Look,
    Administer,
    Disturb,
    Strike(BrokerId),
    Operate(Work),
    /// A process gets a disk in the place of one that has failed.
    Mount(BrokerId, u64),
}

pub(super) struct World {
    options: Options,
    random: Random,
    now_ms: i64,
    events: BTreeMap<(i64, u64), Event>,
    /// When the patience with each question ends, in that order. Most are answered before: those are no events.
    deadlines: VecDeque<(i64, Ticket)>,
    number: u64,
    hosts: BTreeMap<BrokerId, Host>,
    network: Network,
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
        let producer = |(number, place): (u64, _)| {
            // Some do not wait for others, so that leaders are ahead of their followers.
            let acks = if number % 3 == 2 { Acks::Leader } else { Acks::All };
            Producer::new(number, place, acks, setup)
        };
        World {
            options,
            now_ms: BEGINNING_MS,
            events: BTreeMap::new(),
            deadlines: VecDeque::new(),
            number: 0,
            hosts,
            network: Network::new(pace.network_ms),
            pace,
            asked: BTreeMap::new(),
            metadata: Image::default(),
            producers: (1..).zip(places).map(producer).collect(),
            crowd: Crowd::new(setup, options.planted, &mut random),
            operator: Operator::default(),
            witness: Witness::new(setup, options.is_told),
            config: config((setup, works), pace, options, &mut random),
            kafkas: any_node.ok().filter(|_| setup == Setup::WithKafka).map(BrokerId),
            ambush: Ambush::draw(works.moment(&mut of_works), &mut random),
            has_topic: false,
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
        let lasts_ms = head_start_ms + i64::from(self.options.seconds) * 1_000;
        self.gather(lasts_ms);
        self.post(head_start_ms, Event::Disturb);
        self.begin_works(head_start_ms);
        let (slow_from, until) = (self.now_ms + head_start_ms, self.now_ms + lasts_ms);
        while self.now_ms < slow_from {
            self.next()?;
        }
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
        self.report.elections = self.witness.elections();
        let nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
        self.report.cuts += nodes.map(|node| node.logs.cuts).sum::<u32>();
        let traces = self.hosts.values().map(|host| host.disk.trace());
        self.report.trace = traces.fold(self.number, |sum, trace| sum.rotate_left(7) ^ trace);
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
        self.events.insert((self.now_ms + after_ms, self.number), event);
    }

    /// What happens next, and when.
    fn pop(&mut self) -> Option<(i64, Event)> {
        let ((next_ms, _), _) = self.events.first_key_value()?;
        while let Some((at, ticket)) = self.deadlines.pop_front_if(|(at, _)| *at <= *next_ms) {
            if self.asked.contains_key(&ticket) {
                return Some((at, Event::Answer(ticket, None)));
            }
        }
        self.events.pop_first().map(|((at, _), event)| (at, event))
    }

    fn next(&mut self) -> Result<(), Violation> {
        let Some((at, event)) = self.pop() else {
            return Err(Violation("nothing happens any more".to_owned()));
        };
        self.now_ms = at.max(self.now_ms);
        let process = match &event {
            Event::Question(id, ..) | Event::Alarm(id, ..) => Some(*id),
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
            self.post(paused_until - self.now_ms, event);
            return Ok(());
        }
        match event {
            Event::Question(.., ticket, question)
                if !question.may_be_late() && !self.asked.contains_key(&ticket) =>
            {
                Ok(())
            }
            Event::Question(id, life, ticket, question) => {
                self.with_node(id, life, |node, now_ms| node.asked(ticket, *question, now_ms))
            }
            Event::Answer(ticket, answer) => self.answer(ticket, answer.map(|answer| *answer)),
            Event::Alarm(id, life, alarm) => {
                self.with_node(id, life, |node, now_ms| node.alarm(alarm, now_ms))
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
            Event::Mount(id, life) => self.mount(id, life),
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
            self.metadata = image.clone();
        }
        if self.config.works.voters.is_some() {
            self.report.voter_changes += self.witness.look_at_quorum(node)?;
        }
        // Who only looks is spared.
        if host.faults.is_some() {
            host.disk.set_faults(SimFaults::default());
        }
        self.witness.look((id, life), node)?;
        if let Some(faults) = host.faults {
            host.disk.set_faults(faults);
        }
        let orders = node.take_orders();
        let may_have_less = orders.iter().any(|order| {
            matches!(
                order,
                Order::Happened(Moment::Cut | Moment::Moved | Moment::Returned)
            )
        });
        if may_have_less || before != (self.metadata.position.offset, self.witness.changes()) {
            for node in self.hosts.values().filter_map(|host| host.node.as_ref()) {
                self.witness.check_candidate(node, &self.metadata)?;
            }
        }
        for order in orders {
            self.carry_out(id, life, order)?;
        }
        Ok(())
    }

    fn carry_out(&mut self, id: BrokerId, life: u64, order: Order) -> Result<(), Violation> {
        match order {
            Order::Ask(to, flight, question) => self.ask(Asker::Node { id, life }, to, flight, question),
            Order::Answer(ticket, answer) => {
                let to = self.asked.get(&ticket).map(|asked| asked.asker.place());
                if !matches!(
                    answer,
                    Answer::Quorum(_) | Answer::Fetched(_) | Answer::Beat(Ok(_))
                ) {
                    self.tell(|| format!("node {id} answers {ticket}: {answer:?}"));
                }
                let delay_ms = to.and_then(|to| self.network.delay_ms(id.0, to, &mut self.random));
                if let Some(delay_ms) = delay_ms {
                    self.post(delay_ms, Event::Answer(ticket, Some(Box::new(answer))));
                }
            }
            Order::Wake(alarm, pause) => {
                let most = |host: &Host| match pause {
                    Pause::Ms(_) => 0,
                    Pause::Disk => host.disk_ms,
                    Pause::Loader => host.loader_ms,
                };
                let drawn = self.random.below(self.hosts.get(&id).map_or(0, most));
                let after_ms = match pause {
                    Pause::Ms(after_ms) => after_ms,
                    Pause::Disk | Pause::Loader => i64::try_from(drawn).unwrap_or(0),
                };
                self.post(after_ms, Event::Alarm(id, life, alarm));
            }
            Order::Leads(epoch) => self.witness.decides((id, life), epoch)?,
            Order::Stop => self.stop(id)?,
            Order::Exit => self.lose(id, End::Kill),
            Order::Happened(moment) => {
                self.report.rebalances += usize::from(moment == Moment::Rebalanced);
                self.report.returns += usize::from(moment == Moment::Returned);
                if moment == Moment::Coordinates {
                    // What a new coordinator lacks would soon be written over.
                    self.check_offsets()?;
                }
                self.lie_in_wait(id, moment);
            }
        }
        Ok(())
    }

    fn ask(&mut self, asker: Asker, to: BrokerId, flight: Flight, question: Question) {
        self.number += 1;
        let ticket = self.number;
        match &question {
            Question::Produce { key, .. } => {
                self.tell(|| {
                    format!(
                        "{asker:?} writes to {} at node {to}, {ticket}",
                        key.topic_partition
                    )
                });
            }
            Question::Alter { proposals, .. } => {
                self.tell(|| format!("{asker:?} proposes at node {to}, {ticket}: {proposals:?}"));
            }
            Question::Quorum(_) | Question::Fetch { .. } | Question::Beat(_) => {}
            _ => self.tell(|| format!("{asker:?} asks node {to}, {ticket}: {question:?}")),
        }
        self.asked.insert(ticket, Asked { asker, to, flight });
        self.deadlines.push_back((self.now_ms + PATIENCE_MS, ticket));
        let Some(host) = self.hosts.get(&to) else { return };
        let (life, runs) = (host.life, host.node.is_some());
        if let Some(delay_ms) = self.network.delay_ms(asker.place(), to.0, &mut self.random) {
            match runs {
                true => self.post(delay_ms, Event::Question(to, life, ticket, Box::new(question))),
                // Nobody listens there.
                false => self.post(delay_ms, Event::Answer(ticket, None)),
            }
        }
    }

    /// An answer arrives, or its time is up.
    fn answer(&mut self, ticket: Ticket, answer: Option<Answer>) -> Result<(), Violation> {
        let Some(asked) = self.asked.remove(&ticket) else {
            return Ok(());
        };
        match asked.asker {
            Asker::Node { id, life } => self.with_node(id, life, |node, now_ms| {
                node.answered(asked.flight, answer, now_ms)
            }),
            Asker::Producer(index) => {
                if let Some(producer) = self.producers.get_mut(index) {
                    self.report.acknowledged += producer.hear(answer, &self.witness)?;
                    let pause = if producer.is_idle() {
                        self.pace.think_ms
                    } else {
                        200
                    };
                    let pause = i64::try_from(self.random.below(pause)).unwrap_or(0);
                    self.post(pause, Event::Produce(index));
                }
                Ok(())
            }
            Asker::Client(index) => self.hear(index, answer),
            Asker::Operator(work) => {
                self.operated(work, answer.as_ref());
                Ok(())
            }
            Asker::Administrator => {
                let is_done = matches!(answer, Some(Answer::Administered(true)));
                self.has_topic |= is_done;
                let pause = if self.has_topic { 4_000 } else { 300 };
                let pause = i64::try_from(self.random.below(pause)).unwrap_or(0);
                self.post(pause, Event::Administer);
                Ok(())
            }
        }
    }

    /// A node that runs, drawn.
    fn any_node(&mut self) -> Option<BrokerId> {
        let runs = self.hosts.iter().filter(|(_, host)| host.node.is_some());
        let ids: Vec<BrokerId> = runs.map(|(id, _)| *id).collect();
        let at = usize::try_from(self.random.below(ids.len() as u64)).unwrap_or(0);
        ids.get(at).copied()
    }

    /// A producer looks who leads, by whatever node it finds, and asks that.
    fn produce(&mut self, index: usize) {
        let known = self.any_node();
        let Some(producer) = self.producers.get_mut(index) else {
            return;
        };
        if self.rests && producer.is_idle() {
            return;
        }
        let node = known.and_then(|id| self.hosts.get(&id)?.node.as_ref());
        match node.and_then(|node| producer.find_leader(&node.image)) {
            Some(leader) => {
                let question = producer.ask(&mut self.random, self.now_ms);
                self.ask(Asker::Producer(index), leader, Flight::Client, question);
            }
            None => self.post(100, Event::Produce(index)),
        }
    }

    /// The topics that stay, with their partitions.
    fn first_topics(&self) -> BTreeMap<&'static str, i32> {
        let states = (self.crowd.kind == GroupKind::Share).then_some(SHARE_GROUP_STATE);
        let internal = [CONSUMER_OFFSETS, TRANSACTION_STATE].into_iter().chain(states);
        let others = [(DATA, PARTITIONS), (self.crowd.topic, PARTITIONS)];
        internal.map(|name| (name, 1)).chain(others).collect()
    }

    /// The topics are made, once there are brokers for them; later the minimum is changed.
    fn administer(&mut self) {
        let nodes = self.hosts.values().filter_map(|host| host.node.as_ref());
        let mut active = nodes.filter(|node| node.quorum.is_active());
        let Some(active) = active.next().map(|node| node.id) else {
            return self.post(100, Event::Administer);
        };
        let change = match self.rests && self.has_topic {
            true => self.lost_when_empty().map(Change::ElectUncleanly),
            false => Some(self.draw_change()),
        };
        let Some(change) = change else {
            return self.post(1_000, Event::Administer);
        };
        self.tell(|| format!("an administrator wants {change:?}"));
        let question = Question::Administer(change);
        self.ask(Asker::Administrator, active, Flight::Client, question);
    }

    /// A partition that was made while one broker alone counted as serving, whose disk was gone by then. No controller can
    /// know that nothing is lost with it: an administrator has to say so.
    fn lost_when_empty(&self) -> Option<TopicPartition> {
        self.metadata.topics.partitions().find_map(|(topic, index, it)| {
            let key = JournalKey {
                topic_id: topic.id,
                topic_partition: TopicPartition::new(topic.name.clone(), index),
            };
            let is_gone = |id: &BrokerId| self.node(*id).is_some_and(|node| node.is_in_lost_dir(it));
            let heirs = [&it.isr[..], &it.eligible_leader_replicas, &it.last_known_elr].concat();
            let is_lost = it.leader.is_none() && !heirs.is_empty() && heirs.iter().all(is_gone);
            (is_lost && self.witness.count(&key) == 0).then_some(key.topic_partition)
        })
    }

    fn draw_change(&mut self) -> Change {
        let replicas = self.options.nodes.min(3);
        let setup = self.config.setup;
        let create = |name: &str, num_partitions| {
            let configs = match setup {
                Setup::PageCache if name == DATA => vec![("durability".into(), Some("pagecache".into()))],
                Setup::Unclean if [DATA, FLEETING].contains(&name) => {
                    vec![("unclean.leader.election.enable".into(), Some("true".into()))]
                }
                _ => Vec::new(),
            };
            CreateTopic {
                name: name.into(),
                num_partitions,
                replication_factor: i16::try_from(replicas).unwrap_or(1),
                configs,
                ..CreateTopic::default()
            }
        };
        match self.random.below(4) {
            _ if !self.has_topic => {
                let topics = self.first_topics().into_iter();
                Change::CreateTopics(
                    topics
                        .map(|(name, partitions)| create(name, partitions))
                        .collect(),
                )
            }
            0 if !setup.needs_two() => {
                Change::Minimum(1 + self.random.below(replicas.unsigned_abs().into()) as usize)
            }
            0 if setup == Setup::PageCache => {
                let value = if self.random.one_in(2) {
                    "fsync"
                } else {
                    "pagecache"
                };
                Change::Durability(DATA, value)
            }
            1 => Change::DeleteTopic(FLEETING),
            _ => Change::CreateTopics(vec![create(FLEETING, 1)]),
        }
    }

    fn start(&mut self, id: BrokerId) -> Result<(), Violation> {
        let (entropy, now_ms) = (self.random.fork(), self.now_ms);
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
            disk: &host.disk,
            metadata_disk: host.metadata_disk.as_ref().unwrap_or(&host.disk),
            config: &self.config,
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
        host.life += 1;
        let life = host.life;
        self.tell(|| format!("node {id} starts, life {life}"));
        self.with_node(id, life, |_, _| Ok(()))
    }

    fn stop(&mut self, id: BrokerId) -> Result<(), Violation> {
        let Some(host) = self.hosts.get_mut(&id) else {
            return Ok(());
        };
        if let Some(node) = host.node.take() {
            self.report.cuts += node.logs.cuts;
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
    let has_two_disks = setup == Setup::NewDisks || works.disks || works.voters.is_some();
    let usual_ms = pace.of_node(random);
    Host {
        disk: SimDisk::new(random.bits()),
        metadata_disk: has_two_disks.then(|| SimDisk::new(random.bits())),
        key: first_key(id),
        life: 0,
        node: None,
        faults: None,
        paused_until: 0,
        disk_ms: usual_ms.0,
        loader_ms: usual_ms.1,
        usual_ms,
    }
}

fn config((setup, works): (Setup, Works), pace: Pace, options: Options, random: &mut Random) -> Config {
    let segment_bytes = u32::try_from(random.between(1_200, 6_000)).unwrap_or(u32::MAX);
    let mut log = log_config(segment_bytes, options.planted);
    if random.one_in(3) {
        log.cleanup.delete = true;
        log.retention_bytes = Some(u64::from(segment_bytes));
        log.file_delete_delay_ms = 300;
    }
    let needs_two = setup.needs_two();
    let minimum = if random.one_in(3) && !needs_two { 1 } else { 2 };
    Config {
        log,
        min_insync_replicas: minimum.min(options.nodes),
        elr_version: if random.one_in(5) && !needs_two { 0 } else { 1 },
        lag_max_ms: pace.lag_max_ms,
        balance_every_ms: pace.balance_every_ms,
        fetch_bytes: pace.fetch_bytes,
        setup,
        works,
        planted: options.planted,
    }
}
