//! Producers of both protocols contend for one transactional id, half the time near its last epoch, while transactions time
//! out, writes fail and coordinators change. No transaction is torn, and what was answered as committed is.
//! `GROUP_SEEDS=100000` runs more than the gate does.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{
    AddPartitions, EndTransaction, Ending, InitProducer, ProducerIdentity, TransactionAnswer,
    TransactionConfig, TransactionError, TransactionEvent, TransactionShard, TransactionVersion, WriteError,
};
use model::{ProducerEpoch, ProducerId};

use crate::hosted::Hosted;
use crate::seeds;

const CLIENTS: usize = 2;
/// The token of what no client has asked.
const HOST: usize = CLIENTS;

/// What a client asks next. It writes to partition 0, then to 1.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    Init,
    Write(i32),
    Commit,
    Abort,
}

struct Client {
    version: TransactionVersion,
    producer: Option<ProducerIdentity>,
    next: Next,
    /// Tells what it takes for one transaction from all others.
    label: usize,
    is_waiting: bool,
}

/// What a partition knows of a producer id.
#[derive(Default)]
struct Entry {
    epoch: i16,
    open: Vec<usize>,
}

struct World {
    ids: Hosted<TransactionShard<usize>>,
    clients: Vec<Client>,
    entries: BTreeMap<(i32, ProducerId), Entry>,
    /// The ending under way, and the partitions that lack its marker.
    ending: Option<(Ending, Vec<i32>)>,
    /// Whether the records of a label were committed, one by one.
    fates: BTreeMap<usize, Vec<bool>>,
    acknowledged: Vec<usize>,
    /// The last label or producer id.
    count: usize,
    random: u64,
}

fn init(expected: Option<ProducerIdentity>, fresh_id: Option<ProducerId>) -> InitProducer {
    InitProducer {
        id: "id".into(),
        timeout_ms: 1_000,
        expected,
        fresh_id,
    }
}

impl World {
    fn new(seed: u64) -> World {
        let mut world = World {
            ids: Hosted::new(TransactionConfig::default()),
            clients: Vec::new(),
            entries: BTreeMap::new(),
            ending: None,
            fates: BTreeMap::new(),
            acknowledged: Vec::new(),
            count: 0,
            random: seed,
        };
        let epoch = [0, i16::MAX - 2 - world.below(6) as i16][world.below(2)];
        world.ids.decide(|shard, now| {
            let mut step = shard.init(now, &init(None, Some(ProducerId(0))), HOST);
            let record = &mut Arc::make_mut(&mut step.writes[0].records)[0];
            record.transaction.as_mut().unwrap().producer.epoch = ProducerEpoch(epoch);
            step
        });
        world.ids.flush();
        world.ids.fail_over(0);
        for _ in 0..CLIENTS {
            let version = [TransactionVersion::V0, TransactionVersion::V2][world.below(2)];
            world.clients.push(Client {
                version,
                producer: None,
                next: Next::Init,
                label: 0,
                is_waiting: false,
            });
        }
        world
    }

    fn below(&mut self, end: usize) -> usize {
        seeds::below(&mut self.random, end)
    }

    fn ask(&mut self, place: usize) {
        let client = &mut self.clients[place];
        if std::mem::replace(&mut client.is_waiting, true) {
            return;
        }
        self.count += 1;
        let (version, fresh_id) = (client.version, Some(ProducerId(self.count as i64)));
        self.ids
            .decide(|shard, now| match (client.next, client.producer) {
                (Next::Init, expected) | (_, expected @ None) => {
                    shard.init(now, &init(expected, fresh_id), place)
                }
                (Next::Write(partition), Some(producer)) => {
                    let add = AddPartitions {
                        id: "id".into(),
                        producer,
                        partitions: vec![("t".into(), partition)],
                        version,
                    };
                    shard.add(now, &add, place)
                }
                (next, Some(producer)) => {
                    let end = EndTransaction {
                        id: "id".into(),
                        producer,
                        commit: next == Next::Commit,
                        version,
                        fresh_id,
                    };
                    shard.end(now, &end, place)
                }
            });
    }

    fn hear(&mut self, place: usize, answer: TransactionAnswer) {
        let client = &mut self.clients[place];
        client.is_waiting = false;
        client.next = match (client.next, answer) {
            (
                next,
                Err(
                    TransactionError::Concurrent
                    | TransactionError::NotCoordinator
                    | TransactionError::Write(_),
                ),
            ) => next,
            (Next::Write(_) | Next::Commit, Err(_)) => Next::Abort,
            (Next::Abort, Err(_)) => Next::Init,
            (Next::Init, Err(_)) => {
                client.producer = None;
                Next::Init
            }
            (Next::Write(partition), Ok(producer)) => {
                let entry = self.entries.entry((partition, producer.id)).or_default();
                assert!(producer.epoch.0 >= entry.epoch, "who was shut out is let in");
                entry.epoch = producer.epoch.0;
                entry.open.push(client.label);
                [Next::Write(1), Next::Commit][partition as usize]
            }
            (next, Ok(producer)) => {
                self.acknowledged
                    .extend((next == Next::Commit).then_some(client.label));
                self.count += 1;
                (client.producer, client.label) = (Some(producer), self.count);
                Next::Write(0)
            }
        };
    }

    fn hear_all(&mut self) {
        for (token, answer) in std::mem::take(&mut self.ids.answers) {
            if token != HOST {
                self.hear(token, answer);
            }
        }
        for event in std::mem::take(&mut self.ids.events) {
            if let TransactionEvent::Ended(ending) = event {
                let left = ending.partitions.iter().map(|(_, index)| *index).collect();
                self.ending = Some((ending, left));
            }
        }
    }

    /// Writes one marker, or says that all are written.
    fn mark(&mut self) {
        let shard = &self.ids.shard;
        let Some((ending, left)) = self.ending.as_mut().filter(|(ending, _)| shard.awaits(ending)) else {
            return;
        };
        let Some(partition) = left.pop() else {
            return self.ids.decide(|shard, now| shard.marked(now, ending, HOST));
        };
        let entry = self.entries.entry((partition, ending.producer.id)).or_default();
        entry.epoch = entry.epoch.max(ending.producer.epoch.0);
        for label in entry.open.drain(..) {
            self.fates.entry(label).or_default().push(ending.commit);
        }
    }

    fn step(&mut self) {
        match self.below(100) {
            0..30 => self.ask(0),
            30..32 => self.ask(1),
            32..52 => self.ids.append(None),
            52..72 => self.ids.commit(),
            72..93 => self.mark(),
            93..95 => self.ids.pass(60),
            95..98 => self.ids.pass(10_000),
            98 => self.ids.append(Some(WriteError::NotEnoughReplicas)),
            _ => self.ids.fail_over(0),
        }
        self.hear_all();
    }
}

/// Yields how many transactions were committed, and whether the producer id has changed.
fn run(seed: u64) -> (usize, bool) {
    let mut world = World::new(seed);
    (0..600).for_each(|_| world.step());
    for _ in 0..12 {
        world.ids.flush();
        world.hear_all();
        world.mark();
        world.ids.flush();
        world.ids.pass(10_000);
    }
    world.hear_all();
    assert!(world.clients.iter().all(|client| !client.is_waiting));
    assert!(
        world.entries.values().all(|entry| entry.open.is_empty()),
        "one hangs"
    );
    for (label, fates) in &world.fates {
        assert!(
            *fates == [true; 2] || !fates.contains(&true),
            "{label} is torn: {fates:?}"
        );
    }
    for label in &world.acknowledged {
        assert_eq!(world.fates[label], [true; 2], "{label} was answered as committed");
    }
    let producer = world.ids.shard.describe("id").unwrap().producer;
    (world.acknowledged.len(), producer.id != ProducerId(0))
}

#[test]
fn transactions_are_whole_by_seed() {
    let seeds = seeds::count(500);
    let run = |seed| std::panic::catch_unwind(|| run(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
    let runs: Vec<_> = (0..seeds).map(run).collect();
    assert!(runs.iter().map(|(commits, _)| *commits as u64).sum::<u64>() > seeds);
    assert!(runs.iter().filter(|(_, has_changed)| *has_changed).count() as u64 > seeds / 4);
}
