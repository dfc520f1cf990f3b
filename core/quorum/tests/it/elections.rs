//! Quorums of several nodes, by seeds: messages are late, lost and cut off, nodes are killed and lose power, descriptors lack,
//! logs are cut, and snapshots take the place of their beginnings. One epoch has one leader, and what was committed stays.

mod changes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::batch::Contents;
use metadata::{Image, MetadataRecord, RecordVersions, Replay};
use model::{BrokerId, LeaderEpoch, Offset, Uuid};
use quorum::raft::{
    Flight, Input, Node, RaftConfig, ReplicaKey, Request, Response, Ticket, VoterNode, VoterSet,
};
use quorum::{Effect, Joining, Member, OpenMember, QuorumConfig, Seat, Voter};
use storage::{Random, SimDisk, SimFaults};
use wire::internal::metadata_log::ConfigRecord;

use super::{log_dir, make_log_dir};

fn voter(id: i32) -> Voter {
    Voter {
        id,
        directory_id: Uuid([u8::try_from(id).unwrap(); 16]),
        endpoints: Vec::new(),
    }
}

fn voters(count: i32) -> VoterSet {
    let voter = |id| VoterNode {
        key: ReplicaKey {
            id: BrokerId(id),
            directory_id: voter(id).directory_id,
        },
        node: Node {
            id: BrokerId(id),
            endpoints: Arc::new([]),
        },
    };
    VoterSet((1..=count).map(voter).collect())
}

/// A disk, and the process if it runs.
struct Host {
    disk: SimDisk,
    voter: Voter,
    joining: Joining,
    seat: Seat,
    member: Option<Member>,
    /// Counts its processes: what was sent to an earlier one does not arrive.
    life: u64,
    leads: Option<LeaderEpoch>,
    /// What it has heard to be committed, and up to where.
    replay: Replay,
    heard: Offset,
}

#[derive(Debug)]
enum Message {
    Request(i32, u64, Flight, Request),
    Response(Flight, Response),
    Failed(Flight),
}

struct World {
    random: Random,
    now_ms: i64,
    voters: i32,
    /// Whether voters change: then the configuration names no directories, and every node as one to ask.
    changes: bool,
    hosts: BTreeMap<i32, Host>,
    /// What is under way: when it arrives, to whom, in which life.
    network: BTreeMap<(i64, u64), (i32, u64, Message)>,
    tickets: BTreeMap<Ticket, (i32, u64, Flight)>,
    number: u64,
    cut: BTreeSet<(i32, i32)>,
    lossy: bool,
    /// Of a million files that steps open, so many find no descriptor.
    open_errors: u32,
    /// What anybody has heard to be committed, by the offset of its last record.
    committed: BTreeMap<Offset, (LeaderEpoch, Contents)>,
    leaders: BTreeMap<LeaderEpoch, i32>,
    /// How often a snapshot took the place of a log.
    restored: usize,
}

impl World {
    fn new(seed: u64, voters_count: i32, observers: i32) -> World {
        let mut world = World {
            random: Random::new(seed),
            now_ms: 1_000_000,
            voters: voters_count,
            changes: false,
            hosts: BTreeMap::new(),
            network: BTreeMap::new(),
            tickets: BTreeMap::new(),
            number: 0,
            cut: BTreeSet::new(),
            lossy: false,
            open_errors: 0,
            committed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            restored: 0,
        };
        for id in 1..=voters_count + observers {
            let disk = SimDisk::new(seed + u64::try_from(id).unwrap());
            make_log_dir(&disk).unwrap();
            let host = Host {
                disk,
                voter: voter(id),
                joining: Joining::WhenAdded,
                seat: Seat::new(Joining::WhenAdded),
                member: None,
                life: 0,
                leads: None,
                replay: Replay::default(),
                heard: Offset::ZERO,
            };
            world.hosts.insert(id, host);
        }
        (1..=voters_count + observers).for_each(|id| world.start(id));
        world
    }

    fn host(&mut self, id: i32) -> &mut Host {
        self.hosts.get_mut(&id).unwrap()
    }

    fn start(&mut self, id: i32) {
        let (now_ms, mut configured) = (self.now_ms, voters(self.voters));
        let mut bootstrap = Vec::new();
        if self.changes {
            (configured.0.iter_mut()).for_each(|voter| voter.key.directory_id = Uuid::ZERO);
            bootstrap.extend(self.hosts.values().map(|host| Node::from(&host.voter)));
        }
        // On a new disk it would believe in the first voters.
        if self.hosts[&id].voter != voter(id) {
            configured.0.clear();
        }
        let random = self.random.fork();
        let host = self.host(id);
        let open = OpenMember {
            disk: Arc::new(host.disk.clone()),
            log_dir: log_dir(),
            voter: host.voter.clone(),
            configured,
            bootstrap,
            times: RaftConfig::default(),
            config: QuorumConfig {
                bytes_between_snapshots: 1_500,
                segment_bytes: 1_000,
                retention_bytes: Some(2_000),
                ..QuorumConfig::default()
            },
            random,
        };
        let opened = open.open(now_ms).unwrap();
        assert_eq!(opened.warnings, Vec::<String>::new(), "node {id}");
        host.heard = opened.member.raft().high_watermark();
        host.replay = Replay::from_image(opened.image);
        host.member = Some(opened.member);
        host.seat = Seat::new(host.joining);
        host.life += 1;
        self.step(id, Input::Tick);
    }

    /// The power goes, or only the process.
    fn end(&mut self, id: i32) {
        let is_power_cut = self.random.one_in(2);
        let host = self.host(id);
        (host.member, host.leads) = (None, None);
        match is_power_cut {
            true => host.disk.crash(),
            false => host.disk.restart(),
        }
        self.tickets.retain(|_, (from, ..)| *from != id);
    }

    /// Whether the node had room for what the step asked of it.
    fn step(&mut self, id: i32, input: Input) -> bool {
        let (now_ms, open_errors) = (self.now_ms, self.open_errors);
        let host = self.host(id);
        if let Some(member) = &mut host.member {
            let stepped = match open_errors {
                0 => member.step(now_ms, input),
                _ => {
                    host.disk.set_faults(SimFaults {
                        open_errors,
                        ..SimFaults::default()
                    });
                    let stepped = member.step(now_ms, input);
                    host.disk.set_faults(SimFaults::default());
                    // As the broker does.
                    stepped.or_else(|_| member.sync(now_ms))
                }
            };
            match stepped {
                // What is left comes with the next step.
                Err(error) if error.shortage().is_some() => return false,
                stepped => self.take(id, stepped.unwrap()),
            }
        }
        true
    }

    fn take(&mut self, id: i32, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send(flight, to, request) => self.send(id, flight, to.id.0, request),
                Effect::Reply(ticket, response) => self.reply(id, ticket, response),
                Effect::Committed(end) => self.hear(id, end),
                Effect::Restored(image) => {
                    self.restored += 1;
                    let host = self.host(id);
                    host.heard = Offset(image.position.offset.0 + 1);
                    host.replay = Replay::from_image(*image);
                }
                Effect::Leads(epoch) => {
                    let other = self.leaders.insert(epoch, id);
                    assert!(other.is_none(), "{epoch} has two leaders: {other:?} and {id}");
                    self.host(id).leads = Some(epoch);
                }
                Effect::Lost => self.host(id).leads = None,
                Effect::Lacking(what) => assert!(self.open_errors > 0, "nothing lacks here: {what}"),
            }
        }
    }

    /// Takes what is committed: the same for everybody.
    fn hear(&mut self, id: i32, end: Offset) {
        while self.hosts[&id].heard < end {
            let host = self.hosts.get_mut(&id).unwrap();
            let batches = host.member.as_ref().unwrap().committed(host.heard).unwrap();
            assert!(!batches.is_empty(), "node {id} lacks what is committed");
            for (position, contents) in batches {
                host.heard = Offset(position.offset.0 + 1);
                match &contents {
                    Contents::Records(records) => host.replay.apply_batch(records, position).unwrap(),
                    Contents::Control(_) => host.replay.advance(position),
                }
                let found = (position.epoch, contents);
                let known = self
                    .committed
                    .entry(position.offset)
                    .or_insert_with(|| found.clone());
                assert_eq!(*known, found, "node {id}, offset {}", position.offset);
            }
        }
    }

    fn send(&mut self, id: i32, flight: Flight, to: i32, request: Request) {
        let (life, to_life) = (self.hosts[&id].life, self.hosts[&to].life);
        if self.hosts[&to].member.is_some() {
            self.post(id, to, to_life, Message::Request(id, life, flight, request));
        } else {
            self.post(id, id, life, Message::Failed(flight));
        }
    }

    fn post(&mut self, from: i32, to: i32, life: u64, message: Message) {
        let is_cut = self.cut.contains(&(from, to));
        if is_cut || (self.lossy && self.random.one_in(10)) {
            return;
        }
        let slow = if self.lossy && self.random.one_in(20) {
            3_000
        } else {
            5
        };
        let at = self.now_ms + 1 + i64::try_from(self.random.below(slow)).unwrap();
        self.number += 1;
        self.network.insert((at, self.number), (to, life, message));
    }

    fn reply(&mut self, from: i32, ticket: Ticket, response: Response) {
        if let Some((to, life, flight)) = self.tickets.remove(&ticket) {
            self.post(from, to, life, Message::Response(flight, response));
        }
    }

    fn deliver(&mut self, to: i32, life: u64, message: Message) {
        if self.hosts[&to].life != life {
            return;
        }
        match message {
            Message::Request(from, life, flight, request) => {
                self.number += 1;
                let ticket = Ticket(self.number);
                self.tickets.insert(ticket, (from, life, flight));
                self.step(to, Input::Request(ticket, request));
            }
            Message::Response(flight, response) => {
                self.step(to, Input::Response(flight, response));
            }
            Message::Failed(flight) => {
                let input = match flight.0 % 2 {
                    0 => Input::Failed(flight),
                    _ => Input::ConnectionRefused(flight),
                };
                self.step(to, input);
            }
        }
    }

    /// Who leads proposes something.
    fn propose(&mut self, id: i32) {
        self.number += 1;
        let (now_ms, number) = (self.now_ms, self.number);
        let host = self.host(id);
        if let (Some(member), Some(_)) = (&mut host.member, host.leads) {
            let record = ConfigRecord {
                resource_type: 2,
                resource_name: "t".into(),
                name: format!("k{}", number % 50).into(),
                value: Some(number.to_string().into()),
            };
            let versions = RecordVersions::at(metadata::image::METADATA_VERSION_MAX);
            member
                .propose(&[MetadataRecord::Config(record)], versions, now_ms)
                .unwrap();
        }
    }

    fn sync(&mut self, id: i32) {
        let now_ms = self.now_ms;
        let host = self.host(id);
        let Some(member) = &mut host.member else { return };
        match member.maintain(host.replay.image(), now_ms) {
            Ok(Some(job)) => job.run(),
            Err(error) if error.shortage().is_none() => panic!("node {id}: {error}"),
            _ => {}
        }
        if member.raft().is_leader() {
            let effects = member.sync(now_ms).unwrap();
            self.take(id, effects);
        }
    }

    /// Lets the time pass, from event to event.
    fn run(&mut self, for_ms: i64) {
        let until = self.now_ms + for_ms;
        let mut at_once = 0;
        while self.now_ms < until {
            let ids: Vec<i32> = self.hosts.keys().copied().collect();
            for id in &ids {
                if self.random.one_in(10) {
                    self.sync(*id);
                    if self.changes {
                        self.petition(*id);
                    }
                }
                let due = self.hosts[id]
                    .member
                    .as_ref()
                    .is_some_and(|member| member.next_deadline() <= self.now_ms);
                if due && self.step(*id, Input::Tick) {
                    let next = self.hosts[id].member.as_ref().unwrap().next_deadline();
                    assert!(next > self.now_ms, "node {id} would spin");
                }
            }
            while let Some((at, _)) = self.network.keys().next().copied()
                && at <= self.now_ms
            {
                let (_, (to, life, message)) = self.network.pop_first().unwrap();
                self.deliver(to, life, message);
                at_once += 1;
                assert!(at_once < 10_000, "messages without end");
            }
            at_once = 0;
            self.now_ms += 1;
        }
    }

    /// A fault, or work.
    fn disturb(&mut self) {
        let count = i32::try_from(self.hosts.len()).unwrap();
        let mut one = || 1 + i32::try_from(self.random.below(u64::try_from(count).unwrap())).unwrap();
        let (id, other) = (one(), one());
        let runs = self.hosts[&id].member.is_some();
        match self.random.below(20) {
            0 | 1 if runs => self.end(id),
            2..=4 if !runs => self.start(id),
            5 => {
                self.cut.insert((id, other));
            }
            6 => self.isolate(id),
            7 | 8 => self.cut.clear(),
            9 => self.lossy = !self.lossy,
            10 => {
                self.step(id, Input::Resign);
            }
            _ => (1..=count).for_each(|id| self.propose(id)),
        }
    }

    fn isolate(&mut self, id: i32) {
        let ids = self.hosts.keys();
        self.cut.extend(ids.flat_map(|one| [(id, *one), (*one, id)]));
    }

    fn leader(&self) -> Option<(i32, LeaderEpoch)> {
        let mut leaders = self
            .hosts
            .iter()
            .filter_map(|(id, host)| Some((*id, host.leads?)));
        leaders.next_back()
    }

    /// Every fault ends: there must be a leader soon, and all must have what it has.
    fn come_to_rest(&mut self) {
        (self.lossy, self.cut, self.open_errors) = (false, BTreeSet::new(), 0);
        let ids: Vec<i32> = self.hosts.keys().copied().collect();
        for id in &ids {
            if self.hosts[id].member.is_none() {
                self.start(*id);
            }
        }
        self.run(12_000);
        let (leader, _) = self.leader().expect("somebody leads");
        self.propose(leader);
        self.run(1_000);
        let image = |world: &World, id: i32| -> Image { world.hosts[&id].replay.image().clone() };
        let whole = image(self, leader);
        assert_eq!(whole.position.offset, *self.committed.keys().next_back().unwrap());
        for id in ids {
            assert_eq!(image(self, id), whole, "node {id}");
        }
    }
}

fn campaign(seeds: std::ops::Range<u64>, voters: i32, observers: i32) {
    let mut restored = 0;
    for seed in seeds {
        println!("seed {seed}, {voters} voters, {observers} observers");
        let mut world = World::new(seed, voters, observers);
        world.open_errors = if seed % 2 == 0 { 0 } else { 200_000 };
        for _ in 0..60 {
            let pause = 1 + world.random.below(700);
            world.run(i64::try_from(pause).unwrap());
            world.disturb();
        }
        world.come_to_rest();
        restored += world.restored;
    }
    assert!(restored > 0, "no node had to take a snapshot");
}

#[test]
fn three_voters_commit_one_history_whatever_fails() {
    campaign(0..40, 3, 0);
}

#[test]
fn five_voters_and_two_observers_do_too() {
    campaign(0..15, 5, 2);
}

#[test]
fn one_voter_leads_at_once() {
    let mut world = World::new(1, 1, 0);
    world.sync(1);
    assert_eq!(world.leader(), Some((1, LeaderEpoch(1))));
}

#[test]
fn two_voters_need_each_other() {
    campaign(0..10, 2, 1);
}

// Found where a disk filled up twice within seconds: the room that is kept for the first time was not there again.
#[test]
fn a_vote_that_finds_no_room_is_neither_told_nor_forgotten() {
    let (mut world, leader, epoch) = led();
    let full = (1..=3).find(|id| *id != leader).unwrap();
    let host = world.host(full);
    // What is kept for such a time is used up.
    host.member.as_ref().unwrap().make_room();
    host.disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    world.isolate(leader);
    world.run(5_000);
    let newest = |world: &World| *world.leaders.keys().next_back().unwrap();
    assert_eq!(newest(&world), epoch, "the only other vote is not on disk");
    world.host(full).disk.set_faults(SimFaults::default());
    world.run(5_000);
    assert!(newest(&world) > epoch);
}

/// Three voters, one of which leads.
fn led() -> (World, i32, LeaderEpoch) {
    let mut world = World::new(7, 3, 0);
    world.run(5_000);
    let (leader, epoch) = world.leader().expect("somebody leads");
    (world, leader, epoch)
}

#[test]
fn a_dead_leader_is_replaced_within_its_silence_and_an_election() {
    let (mut world, leader, epoch) = led();
    world.end(leader);
    let times = RaftConfig::default();
    world.run(times.fetch_timeout_ms + 2 * times.election_timeout_ms);
    assert!(world.leader().is_some_and(|(_, next)| next > epoch));
}

#[test]
fn a_leader_that_stops_hands_over_at_once() {
    let (mut world, leader, _) = led();
    world.step(leader, Input::Resign);
    world.run(200);
    assert!(world.leader().is_some_and(|(next, _)| next != leader));
}

#[test]
fn a_node_that_was_cut_off_does_not_disturb_when_it_is_back() {
    let (mut world, leader, epoch) = led();
    world.isolate(1 + leader % 3);
    world.run(20_000);
    world.cut.clear();
    world.run(5_000);
    assert_eq!(world.leader(), Some((leader, epoch)));
}

#[test]
fn a_snapshot_that_is_ready_after_a_newer_one_was_fetched_does_not_take_its_place() {
    let (mut world, leader, _) = led();
    let slow = 1 + leader % 3;
    let job = loop {
        world.propose(leader);
        world.sync(leader);
        world.run(20);
        let (now_ms, host) = (world.now_ms, world.host(slow));
        let due = host
            .member
            .as_mut()
            .unwrap()
            .maintain(host.replay.image(), now_ms);
        if let Some(job) = due.unwrap() {
            break job;
        }
    };
    world.isolate(slow);
    for _ in 0..300 {
        world.propose(leader);
        world.run(20);
    }
    world.cut.clear();
    world.run(5_000);
    assert!(world.restored > 0, "the log it lacks is gone");
    job.run();
    world.run(1_000);
    world.end(slow);
    world.start(slow);
    world.come_to_rest();
}
