//! A share group and the share coordinator together. Members come and go, leaders acknowledge, administrators move and delete,
//! while writes fail, errands are lost or late, logs are pruned and both coordinators change. Nobody is given a partition that
//! has no state, and nothing acknowledged comes back; when the faults end all is read, and a deletion leaves nothing.
//! `GROUP_SEEDS=100000` runs more than the gate does.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use coordinator::{
    Answer, Catalog, Errand, GroupError, Happening, Machine, NOT_BEGUN, PartitionId, Partitions, Setback,
    ShareAnswer, ShareKey, ShareState, ShareStateError, StateRequest, WriteError,
};

use crate::seeds;
use crate::shares::{Groups, States, Topics, acknowledge, heartbeat, stage};

const CLIENTS: usize = 4;

#[derive(Debug, Default)]
struct Client {
    id: String,
    /// Empty while it is away.
    topics: &'static str,
    epoch: i32,
    reads: Partitions,
    is_waiting: bool,
}

/// What is known of a share partition since an administrator last had a hand in it.
#[derive(Debug, Default)]
struct Leader {
    /// Tells this knowledge from earlier.
    since: usize,
    /// That of the state which it has read.
    state_epoch: Option<i32>,
    epoch: i32,
    start_offset: i64,
    acknowledged: BTreeSet<i64>,
}

/// What an answer is for.
#[derive(Debug)]
enum Purpose {
    Member(usize, String),
    Errand,
    Report,
    Part(usize, PartitionId),
    /// With what was acknowledged when it was asked.
    Read(PartitionId, usize, BTreeSet<i64>),
    Write(PartitionId, usize, i64),
}

/// An errand under way.
struct Run {
    errand: Errand,
    left: BTreeMap<PartitionId, Setback>,
}

struct World {
    groups: Groups,
    states: States,
    topics: Arc<Topics>,
    clients: [Client; CLIENTS],
    leaders: BTreeMap<PartitionId, Leader>,
    runs: BTreeMap<usize, Run>,
    /// What errands have sent to the share coordinator.
    sent: Vec<(usize, PartitionId, StateRequest)>,
    waiting: BTreeMap<usize, Purpose>,
    tokens: usize,
    random: u64,
    reads_checked: usize,
}

fn key((topic, partition): PartitionId) -> ShareKey {
    ShareKey {
        group: "g".into(),
        topic,
        partition,
    }
}

impl World {
    fn new(seed: u64) -> World {
        let (groups, states, topics) = stage();
        World {
            groups,
            states,
            topics,
            clients: Default::default(),
            leaders: BTreeMap::new(),
            runs: BTreeMap::new(),
            sent: Vec::new(),
            waiting: BTreeMap::new(),
            tokens: 0,
            random: seed,
            reads_checked: 0,
        }
    }

    fn below(&mut self, end: usize) -> usize {
        seeds::below(&mut self.random, end)
    }

    fn token(&mut self, purpose: Purpose) -> usize {
        self.tokens += 1;
        self.waiting.insert(self.tokens, purpose);
        self.tokens
    }

    fn beat(&mut self, place: usize) {
        let client = &mut self.clients[place];
        if client.topics.is_empty() || std::mem::replace(&mut client.is_waiting, true) {
            return;
        }
        let request = heartbeat(
            &client.id,
            client.epoch,
            if client.epoch == 0 { client.topics } else { "" },
        );
        let token = self.token(Purpose::Member(place, request.member.to_string()));
        self.groups
            .decide(|shard, now| shard.share_heartbeat(now, &request, token));
    }

    /// A client ends, mostly with a word, and another takes its place.
    fn replace(&mut self, place: usize, topics: &'static str) {
        let token = self.token(Purpose::Report);
        let id = token.to_string();
        let gone = std::mem::replace(
            &mut self.clients[place],
            Client {
                id,
                topics,
                ..Client::default()
            },
        );
        let request = heartbeat(if self.below(8) > 0 { &gone.id } else { "nobody" }, -1, "");
        self.groups
            .decide(|shard, now| shard.share_heartbeat(now, &request, token));
    }

    fn administer(&mut self, what: usize) {
        let (group, token) = ("g".into(), self.token(Purpose::Errand));
        let topic = self.topics.topic("t").unwrap().id;
        self.groups.decide(|shard, now| match what {
            0 => shard.delete(now, &group, token),
            1 => shard.delete_share_offsets(now, &group, &[topic].into(), token),
            _ => shard.alter_share_offsets(now, &group, [((topic, 0), 0)].into(), token),
        });
    }

    fn lead(&mut self) {
        let place = self.below(self.leaders.len());
        let (choice, ahead) = (self.below(6), self.below(6) as i64);
        let Some((&partition, leader)) = self.leaders.iter_mut().nth(place) else {
            return;
        };
        let (request, purpose) = match leader.state_epoch.filter(|_| choice > 0) {
            Some(state_epoch) => {
                while leader.acknowledged.contains(&leader.start_offset) {
                    leader.start_offset += 1;
                }
                let offset = leader.start_offset + ahead;
                let write = acknowledge(state_epoch, leader.epoch, leader.start_offset, offset);
                (write, Purpose::Write(partition, leader.since, offset))
            }
            None => {
                leader.epoch = self.tokens as i32;
                let read = StateRequest::Read {
                    leader_epoch: leader.epoch,
                };
                (
                    read,
                    Purpose::Read(partition, leader.since, leader.acknowledged.clone()),
                )
            }
        };
        let token = self.token(purpose);
        self.states
            .decide(|shard, now| shard.ask(now, &key(partition), &request, token));
    }

    fn begin_run(&mut self, errand: Errand) {
        // What comes after a deletion cannot be told from what a new group asks (docs/design/share-groups.md).
        if !errand.delete.is_empty() {
            self.sent.clear();
        }
        let state_epoch = errand.state_epoch;
        let begun = errand.initialize.iter();
        let begun = begun.map(|(it, &start_offset)| {
            (
                *it,
                StateRequest::Initialize {
                    state_epoch,
                    start_offset,
                },
            )
        });
        let asked: Vec<_> = begun
            .chain(errand.delete.iter().map(|it| (*it, StateRequest::Delete)))
            .collect();
        let left = asked
            .iter()
            .map(|(partition, _)| (*partition, Setback::Unanswered))
            .collect();
        self.tokens += 1;
        self.sent.extend(
            asked
                .into_iter()
                .map(|(partition, request)| (self.tokens, partition, request)),
        );
        self.runs.insert(self.tokens, Run { errand, left });
    }

    /// A request reaches the share coordinator. Those that merely begin state may do so at any time, and twice.
    fn deliver(&mut self, place: usize) {
        let (run, partition, request) = self.sent.swap_remove(place);
        if matches!(
            request,
            StateRequest::Initialize {
                start_offset: NOT_BEGUN,
                ..
            }
        ) {
            if self.below(3) == 0 {
                self.sent.push((0, partition, request.clone()));
            }
        } else if self
            .runs
            .get(&run)
            .is_some_and(|run| self.groups.shard.awaits(&run.errand))
        {
            self.leaders.remove(&partition);
        } else {
            return;
        }
        let token = self.token(Purpose::Part(run, partition));
        self.states
            .decide(|shard, now| shard.ask(now, &key(partition), &request, token));
    }

    /// The oldest errand is over, however far it has come.
    fn report(&mut self) {
        if let Some((_, Run { errand, left })) = self.runs.pop_first() {
            let token = self.token(Purpose::Report);
            self.groups
                .decide(|shard, now| shard.share_errand_done(now, &errand, &left, token));
        }
    }

    fn is_stored(&self, partition: PartitionId) -> bool {
        let read = StateRequest::Read { leader_epoch: -1 };
        let step = self
            .states
            .replayed()
            .ask(self.states.now, &key(partition), &read, 0);
        step.answers[0].1 != Err(ShareStateError::NotInitialized)
    }

    fn hear_group(&mut self, token: usize, answer: Answer) {
        match (self.waiting.remove(&token).expect("one answer a request"), answer) {
            (Purpose::Errand, Answer::Errand(Ok(Some(errand)))) => self.begin_run(errand),
            (Purpose::Member(place, id), Answer::Membership(told)) if self.clients[place].id == id => {
                for partition in told.iter().flat_map(|told| told.assignment.iter().flatten()) {
                    assert!(
                        self.is_stored(*partition),
                        "{partition:?} is assigned without state"
                    );
                    self.leaders.entry(*partition).or_insert(Leader {
                        since: token,
                        ..Leader::default()
                    });
                }
                let client = &mut self.clients[place];
                client.is_waiting = false;
                match told {
                    Ok(told) => {
                        client.epoch = told.epoch;
                        client.reads = told.assignment.unwrap_or(client.reads.clone());
                    }
                    Err(GroupError::Write(_) | GroupError::NotCoordinator) => {}
                    Err(GroupError::FencedMemberEpoch) => panic!("{client:?} is fenced for a lost answer"),
                    Err(_) => client.epoch = 0,
                }
            }
            _ => {}
        }
    }

    fn hear_state(&mut self, token: usize, answer: ShareAnswer) {
        match (self.waiting.remove(&token).expect("one answer a request"), answer) {
            (Purpose::Part(run, partition), answer) => match (self.runs.get_mut(&run), answer) {
                (Some(run), Ok(_)) => _ = run.left.remove(&partition),
                (Some(run), Err(ShareStateError::FencedState)) => {
                    _ = run.left.insert(partition, Setback::Fenced)
                }
                _ => {}
            },
            (Purpose::Write(partition, since, offset), Ok(_)) => {
                if let Some(leader) = self.leaders.get_mut(&partition).filter(|it| it.since == since) {
                    leader.acknowledged.insert(offset);
                }
            }
            (Purpose::Read(partition, since, acknowledged), Ok(state)) => {
                assert!(
                    acknowledged.iter().all(|it| is_done(&state, *it)),
                    "{acknowledged:?} in {state:?}"
                );
                self.reads_checked += usize::from(!acknowledged.is_empty());
                if let Some(leader) = self.leaders.get_mut(&partition).filter(|it| it.since == since) {
                    leader.state_epoch = Some(state.state_epoch);
                }
            }
            _ => {}
        }
    }

    fn hear_all(&mut self) {
        for event in std::mem::take(&mut self.groups.events) {
            if event.what == Happening::ErrandDue {
                let token = self.token(Purpose::Errand);
                self.groups
                    .decide(|shard, now| shard.share_errand(now, &event.group, token));
            }
        }
        for (token, answer) in std::mem::take(&mut self.groups.answers) {
            self.hear_group(token, answer);
        }
        for (token, answer) in std::mem::take(&mut self.states.answers) {
            self.hear_state(token, answer);
        }
    }

    fn pass(&mut self, ms: i64) {
        self.groups.pass(ms);
        self.states.pass(ms);
    }

    fn change_topics(&mut self, what: usize) {
        if what > 0 {
            self.topics.grow(["t", "u"][what % 2], 1);
        } else if let Some(id) = self.topics.delete("u") {
            self.groups
                .decide(|shard, now| shard.topic_deleted(now, &"u".into(), id));
            self.states
                .decide(|shard, now| shard.topic_deleted(now, &"u".into(), id));
        }
    }

    fn step_with_faults(&mut self) {
        let (place, some) = (self.below(CLIENTS), self.below(1_000));
        match self.below(300) {
            0 => self.groups.fail_over(place),
            1..3 => self.states.fail_over(place),
            3 => self.change_topics(place),
            4 => (0..CLIENTS).for_each(|place| self.replace(place, "")),
            5..9 => self.replace(place, ["t", "tu", "u"][some % 3]),
            9..15 => self.administer(place),
            15..20 => self.groups.append(Some(WriteError::NotEnoughReplicas)),
            20..25 => self.states.append(Some(WriteError::NotEnoughReplicas)),
            25..28 => self.states.start_offset = self.states.shard.first_needed_offset(),
            28..36 => self.report(),
            36..50 => self.pass(some as i64 * 3),
            50..80 if !self.sent.is_empty() => self.deliver(some % self.sent.len()),
            80..120 => self.groups.append(None),
            120..170 => self.states.append(None),
            170..195 => self.groups.commit(),
            195..220 => self.states.commit(),
            220..260 => self.lead(),
            _ => self.beat(place),
        }
        self.hear_all();
    }

    /// So many seconds without faults.
    fn rest(&mut self, seconds: usize) {
        for _ in 0..seconds {
            self.pass(1_000);
            (0..CLIENTS).for_each(|place| self.beat(place));
            for _ in 0..2 {
                self.groups.flush();
                self.hear_all();
            }
            while !self.sent.is_empty() {
                self.deliver(0);
            }
            self.states.flush();
            self.hear_all();
            self.report();
            self.groups.flush();
            self.hear_all();
        }
    }
}

fn is_done(state: &ShareState, offset: i64) -> bool {
    offset < state.start_offset
        || state
            .batches
            .iter()
            .any(|it| (it.first_offset..=it.last_offset).contains(&offset))
}

/// Yields how many reads were held against acknowledgements.
fn run(seed: u64) -> usize {
    let mut world = World::new(seed);
    world.replace(0, "tu");
    (0..1_200).for_each(|_| world.step_with_faults());
    world.rest(90);
    let partitions = |names: &str| -> Partitions {
        let topics = crate::consumers::letters(names).filter_map(|name| world.topics.topic(&name));
        topics
            .flat_map(|topic| (0..topic.partitions).map(move |index| (topic.id, index)))
            .collect()
    };
    let read: Partitions = world
        .clients
        .iter()
        .flat_map(|client| client.reads.clone())
        .collect();
    assert_eq!(
        read,
        partitions(&String::from_iter(
            world.clients.iter().map(|client| client.topics)
        ))
    );
    for client in &world.clients {
        let wanted = partitions(client.topics);
        assert!(
            client.reads.is_subset(&wanted) && client.reads.is_empty() == wanted.is_empty(),
            "{client:?}"
        );
    }
    world.clients = Default::default();
    world.rest(46);
    for _ in 0..2 {
        world.administer(0);
        world.rest(1);
    }
    assert_eq!(
        world.groups.shard.describe_shares("g"),
        Err(GroupError::GroupNotFound)
    );
    assert_eq!(
        (world.groups.shard.held_bytes(), world.states.shard.held_bytes()),
        (0, 0)
    );
    assert_eq!(world.states.replayed().held_bytes(), 0);
    assert!(world.waiting.is_empty(), "{:?}", world.waiting);
    world.reads_checked
}

#[test]
fn share_groups_keep_their_promises_by_seed() {
    let seeds = seeds::count(200);
    let run = |seed| std::panic::catch_unwind(|| run(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
    let reads_checked: usize = (0..seeds).map(run).sum();
    assert!(reads_checked as u64 > seeds, "{reads_checked}");
}
