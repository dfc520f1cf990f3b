//! Threads of an application come and go while answers are lost, writes fail, topics grow and coordinators change. No task is
//! ever active twice, or twice in one process; and when the faults end, all are placed evenly. `GROUP_SEEDS=100000` runs more
//! than the gate does.

use std::collections::BTreeSet;
use std::sync::Arc;

use coordinator::{Answer, GroupConfig, GroupError, Role, StreamsHeartbeat, TaskOffsets, Tasks, WriteError};

use crate::consumers::{Host, SESSION_MS};
use crate::seeds;
use crate::streams::{part, topology};

const THREADS: usize = 5;
/// Where every changelog ends.
const END: i64 = 50_000;

#[derive(Debug, Default)]
struct Thread {
    id: Arc<str>,
    instance: Option<Arc<str>>,
    process: Arc<str>,
    /// 0 while it has to join.
    epoch: i32,
    runs: Tasks,
    /// What it was told to run, and has not acted on yet.
    told: Option<Tasks>,
    /// It says what it runs only when that has changed, or after an error.
    said: Option<Tasks>,
    offsets: TaskOffsets,
    /// The number of the request it waits for.
    waits: Option<usize>,
    sent_ms: i64,
    /// When the last request that succeeded was sent: a session later it stops.
    sure_ms: i64,
}

impl Thread {
    fn heartbeat(&mut self) -> StreamsHeartbeat {
        let mut owned = self.runs.clone();
        for (task, role) in self.told.iter().flatten() {
            let had = owned.entry(task.clone()).or_insert(*role);
            *had = (*role).min(*had);
        }
        for (task, role) in &self.runs {
            let offset = self.offsets.entry(task.clone()).or_default();
            *offset = END.min(*offset + if *role == Role::Active { END } else { END / 8 });
        }
        // As real clients it says nothing of tasks that are active.
        let copies = || {
            self.offsets
                .iter()
                .filter(|(task, _)| self.runs.get(*task) != Some(&Role::Active))
        };
        let restored = copies().filter(|(task, _)| self.runs.contains_key(*task));
        let end_offsets = Some(Arc::new(restored.map(|(task, _)| (task.clone(), END)).collect()));
        let offsets = Some(Arc::new(copies().map(|(task, at)| (task.clone(), *at)).collect()));
        let joins = self.epoch == 0;
        let is_news = self.said.replace(owned.clone()).as_ref() != Some(&owned);
        StreamsHeartbeat {
            group: "g".into(),
            member: self.id.clone(),
            epoch: self.epoch,
            instance: self.instance.clone(),
            rebalance_timeout_ms: joins.then_some(300_000),
            topology: joins.then(|| topology([part("t", "", "r", ""), part("", "r", "", "c")])),
            process: joins.then(|| self.process.clone()),
            owned: (is_news || joins).then_some(owned),
            offsets,
            end_offsets,
            ..StreamsHeartbeat::default()
        }
    }

    fn refused(&mut self, error: GroupError) {
        (self.waits, self.said) = (None, None);
        if !matches!(error, GroupError::NotCoordinator | GroupError::Write(_)) {
            (self.epoch, self.told, self.runs) = (0, None, Tasks::new());
        }
    }
}

struct World {
    host: Host,
    threads: [Thread; THREADS],
    random: u64,
    requests: usize,
    has_warmed_up: bool,
}

impl World {
    fn below(&mut self, end: usize) -> usize {
        seeds::below(&mut self.random, end)
    }

    /// A thread ends, with a word or without, and another takes its place: in any process.
    fn replace(&mut self, place: usize) {
        let mut gone = std::mem::take(&mut self.threads[place]);
        if self.below(4) > 0 {
            let request = StreamsHeartbeat {
                epoch: -1 - i32::from(gone.instance.is_some()),
                ..gone.heartbeat()
            };
            self.host
                .decide(|shard, now| shard.streams_heartbeat(now, &request, 0));
        }
        self.threads[place] = Thread {
            process: self.below(3).to_string().into(),
            id: self.random.to_string().into(),
            instance: (place < 3).then(|| place.to_string().into()),
            ..Thread::default()
        };
    }

    fn act(&mut self, place: usize) {
        self.requests += 1;
        let (thread, token) = (&mut self.threads[place], self.requests);
        if thread.waits.is_some() {
            return;
        }
        if let Some(told) = thread.told.take_if(|_| !token.is_multiple_of(3)) {
            thread.runs = told;
        }
        (thread.waits, thread.sent_ms) = (Some(token), self.host.now.steady_ms);
        for ((id, partition), role) in &thread.runs {
            if &**id == "1" && *role == Role::Active && token % 4 == 1 {
                self.host.has_read(&thread.id, thread.epoch, "r", *partition);
            }
        }
        let request = thread.heartbeat();
        self.host
            .decide(|shard, now| shard.streams_heartbeat(now, &request, token));
    }

    fn partitions(&self) -> i32 {
        self.host.topics.sizes.lock().unwrap()[&b't']
    }

    fn step_with_faults(&mut self) {
        let place = self.below(THREADS);
        match self.below(400) {
            0..2 => self.host.fail_over(),
            // The source grows, and its operator deletes the internal topics.
            2 => {
                let grown = [(b't', self.partitions() + 1)].into();
                *self.host.topics.sizes.lock().unwrap() = grown;
            }
            3 => self.host.set(|it| it.standbys = place % 3),
            4..12 => self.replace(place),
            12..22 => self.host.append(Some(WriteError::NotEnoughReplicas)),
            22..34 => self.threads[place].refused(GroupError::NotCoordinator),
            34..90 => self.host.append(None),
            90..120 => self.host.commit(),
            120..170 => self.host.flush(),
            170..200 => self.host.pass(700),
            _ => self.act(place),
        }
    }

    fn deliver(&mut self) {
        let size = self.partitions();
        for (token, answer) in self.host.answers.drain(..) {
            let Some(thread) = self.threads.iter_mut().find(|it| it.waits == Some(token)) else {
                continue;
            };
            match answer {
                Answer::Tasks(Ok(told)) => {
                    let made = told.layout.missing.iter().map(|it| (it.name.as_bytes()[0], size));
                    self.host.topics.sizes.lock().unwrap().extend(made);
                    (thread.waits, thread.epoch, thread.sure_ms) = (None, told.epoch, thread.sent_ms);
                    thread.told = told.tasks.or(thread.told.take());
                }
                Answer::Tasks(Err(error)) => thread.refused(error),
                other => panic!("{other:?}"),
            }
        }
    }

    /// Delivers answers; gives how many tasks are active, and how many run in all.
    fn check(&mut self) -> Result<(usize, usize), String> {
        self.deliver();
        let (mut active, mut present) = (BTreeSet::new(), BTreeSet::new());
        let is_sure = |it: &&Thread| self.host.now.steady_ms < it.sure_ms + i64::from(SESSION_MS);
        for thread in self.threads.iter().filter(is_sure) {
            for (task, role) in &thread.runs {
                self.has_warmed_up |= *role == Role::Warmup;
                if !present.insert((task, &thread.process)) || *role == Role::Active && !active.insert(task) {
                    return Err(format!("{task:?} has two owners: {:?}", self.threads));
                }
            }
        }
        Ok((active.len(), present.len()))
    }

    fn is_at_rest(&mut self) -> Result<bool, String> {
        let partitions = self.partitions() as usize;
        let processes = BTreeSet::from_iter(self.threads.iter().map(|it| &it.process)).len();
        let standbys = self
            .host
            .topics
            .streams
            .lock()
            .unwrap()
            .standbys
            .min(processes - 1);
        let has_its_share = |it: &Thread| {
            let active = it.runs.values().filter(|role| **role == Role::Active).count();
            (2 * partitions / THREADS..=(2 * partitions).div_ceil(THREADS)).contains(&active)
        };
        Ok(self.check()? == (2 * partitions, (2 + standbys) * partitions)
            && self.threads.iter().all(has_its_share)
            && self
                .host
                .shard
                .describe_streams("g")
                .is_ok_and(|it| it.state == "Stable"))
    }
}

/// Says whether a task was warmed up.
fn run(seed: u64) -> Result<bool, String> {
    let mut world = World {
        host: Host::new(GroupConfig::default(), [0, 1_000][seed as usize % 2]),
        threads: Default::default(),
        random: seed,
        requests: 0,
        has_warmed_up: false,
    };
    world.host.set(|it| it.standbys = seed as usize % 3);
    (0..THREADS).for_each(|place| world.replace(place));
    for _ in 0..world.below(1_000) {
        world.step_with_faults();
        world.check()?;
    }
    for turn in 0..500 {
        world.act(turn % THREADS);
        world.host.pass(200);
        world.host.flush();
        world.check()?;
    }
    let described = |world: &World| {
        let mut group = world.host.shard.describe_streams("g").unwrap();
        // The log does not have it.
        group
            .members
            .iter_mut()
            .for_each(|it| it.progress = Default::default());
        group
    };
    let before = described(&world);
    if !world.is_at_rest()? {
        return Err(format!(
            "it does not come to rest: {:?} {before:?}",
            world.threads
        ));
    }
    world.host.fail_over();
    let is_logged = described(&world) == before;
    is_logged
        .then_some(world.has_warmed_up)
        .ok_or("the log says something else".to_owned())
}

#[test]
fn every_task_has_one_owner_at_most_and_one_in_the_end() {
    let seeds = seeds::count(60);
    let warming = (0..seeds).filter(|seed| run(*seed).unwrap_or_else(|why| panic!("seed {seed}: {why}")));
    assert!(
        warming.count() as u64 >= seeds / 10,
        "too few seeds warm a task up"
    );
}
