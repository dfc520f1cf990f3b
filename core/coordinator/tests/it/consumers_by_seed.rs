//! Members of both protocols come and go while answers are lost, writes fail and coordinators change. No partition ever has
//! two readers; and when the faults end, each has one. `GROUP_SEEDS=100000` runs more than the gate does.

use std::sync::Arc;

use coordinator::{
    Answer, Catalog, ConsumerHeartbeat, GroupConfig, GroupError, Heartbeat, JoinGroup, Joined, Newcomers,
    Partitions, Plan, Protocol, Rejoins, SyncGroup, WriteError,
};
use model::Uuid;
use wire::internal::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition,
};
use wire::internal::{from_versioned_bytes, to_versioned_bytes};

use crate::consumers::{Host, SESSION_MS, letters};
use crate::seeds;

const CLIENTS: usize = 4;
const REBALANCE_MS: i32 = 300_000;

#[derive(Debug, Default)]
struct Client {
    is_classic: bool,
    id: Arc<str>,
    instance: Option<Arc<str>>,
    /// What it reads beside `t`.
    pattern: &'static str,
    /// 0 while it has to join.
    epoch: i32,
    reads: Partitions,
    /// What it was told to read, and has not acted on yet.
    told: Option<Partitions>,
    to_sync: Option<Joined>,
    /// The number of the request it waits for.
    waits: Option<usize>,
    sent_ms: i64,
    /// When the last request that succeeded was sent: a session later it stops reading.
    sure_ms: i64,
}

struct World {
    host: Host,
    clients: [Client; CLIENTS],
    plan: Option<Plan>,
    random: u64,
    requests: usize,
}

impl World {
    fn below(&mut self, end: usize) -> usize {
        seeds::below(&mut self.random, end)
    }

    /// A client ends, with a word or without, and another takes its place.
    fn replace(&mut self, place: usize) {
        let gone = std::mem::take(&mut self.clients[place]);
        if !gone.is_classic && self.below(4) > 0 {
            let request = ConsumerHeartbeat {
                epoch: -1 - i32::from(gone.instance.is_some()),
                ..gone.heartbeat()
            };
            self.host
                .decide(|shard, now| shard.consumer_heartbeat(now, &request, 0));
        }
        let is_classic = self.below(5) < 3;
        self.clients[place] = Client {
            is_classic,
            id: if is_classic {
                "".into()
            } else {
                self.random.to_string().into()
            },
            instance: (place < 2).then(|| place.to_string().into()),
            ..Client::default()
        };
    }

    fn act(&mut self, place: usize) {
        self.requests += 1;
        let (client, host, token) = (&mut self.clients[place], &mut self.host, self.requests);
        if client.waits.is_some() {
            return;
        }
        if let Some(told) = client.told.take_if(|_| !token.is_multiple_of(3)) {
            client.reads = told;
        }
        (client.waits, client.sent_ms) = (Some(token), host.now.steady_ms);
        if !client.is_classic {
            host.decide(|shard, now| shard.consumer_heartbeat(now, &client.heartbeat(), token));
        } else if let Some(joined) = client.to_sync.take() {
            host.decide(|shard, now| shard.sync(now, client.sync(&joined), token));
        } else if client.epoch == 0 {
            host.decide(|shard, now| shard.join(now, client.join(token), token));
        } else {
            let request = Heartbeat {
                group: "g".into(),
                generation: client.epoch,
                member: client.id.clone(),
                instance: client.instance.clone(),
            };
            client.waits = None;
            match host.shard.heartbeat(host.now, &request) {
                Ok(()) => client.sure_ms = client.sent_ms,
                Err(error) => client.refused(error),
            }
        }
    }

    fn plan(&mut self) {
        match self.plan.take() {
            Some(plan) => self.host.decide(|shard, now| shard.planned(now, plan)),
            None => self.plan = self.host.shard.planning("g").map(|it| it.run()),
        }
    }

    fn step_with_faults(&mut self) {
        let place = self.below(CLIENTS);
        match self.below(200) {
            0 => self.host.fail_over(),
            1 => *self.host.topics.sizes.lock().unwrap().entry(b'u').or_default() += 1,
            2..4 => self.clients[place].pattern = ["", "u", "tu"][self.below(3)],
            4..8 => self.replace(place),
            8..14 => self.host.append(Some(WriteError::NotEnoughReplicas)),
            14..20 => self.clients[place].give_up(),
            20..40 => self.plan(),
            40..70 => self.host.append(None),
            70..85 => self.host.commit(),
            85..100 => self.host.flush(),
            100..120 => self.host.pass(700),
            _ => self.act(place),
        }
    }

    /// Delivers answers; gives all that is read.
    fn check(&mut self) -> Result<Partitions, String> {
        for (token, answer) in self.host.answers.drain(..) {
            if let Some(client) = self.clients.iter_mut().find(|it| it.waits == Some(token)) {
                client.hear(answer);
            }
        }
        let mut read = Partitions::new();
        for client in &self.clients {
            let is_sure = self.host.now.steady_ms < client.sure_ms + i64::from(SESSION_MS);
            if is_sure && !client.reads.iter().all(|partition| read.insert(*partition)) {
                return Err(format!("a partition has two readers: {:?}", self.clients));
            }
        }
        Ok(read)
    }
}

impl Client {
    fn heartbeat(&self) -> ConsumerHeartbeat {
        ConsumerHeartbeat {
            group: "g".into(),
            member: self.id.clone(),
            epoch: self.epoch,
            instance: self.instance.clone(),
            rebalance_timeout_ms: Some(REBALANCE_MS),
            topics: Some(Arc::new(letters("t").collect())),
            pattern: Some(self.pattern.into()),
            owned: Some(
                self.reads
                    .iter()
                    .chain(self.told.iter().flatten())
                    .copied()
                    .collect(),
            ),
            ..ConsumerHeartbeat::default()
        }
    }

    fn join(&self, unique: usize) -> JoinGroup {
        let subscription = ConsumerProtocolSubscription {
            topics: vec!["t".into()],
            ..Default::default()
        };
        JoinGroup {
            group: "g".into(),
            member: self.id.clone(),
            new_member: format!("c{unique}").into(),
            instance: self.instance.clone(),
            client_id: "".into(),
            client_host: "".into(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocol_type: "consumer".into(),
            protocols: vec![Protocol {
                name: "turns".into(),
                metadata: to_versioned_bytes(&subscription, 3).unwrap(),
            }],
            newcomers: Newcomers::MustComeBack,
            rejoins: Rejoins::MaySkipAssignment,
        }
    }

    fn sync(&self, joined: &Joined) -> SyncGroup {
        let assignments = (0..).zip(&joined.members).map(|(first, member)| {
            let partitions = (first..4).step_by(joined.members.len()).collect();
            let assigned_partitions = vec![TopicPartition {
                topic: "t".into(),
                partitions,
            }];
            let assignment = ConsumerProtocolAssignment {
                assigned_partitions,
                user_data: None,
            };
            (member.member.clone(), to_versioned_bytes(&assignment, 3).unwrap())
        });
        SyncGroup {
            group: "g".into(),
            generation: joined.generation,
            member: self.id.clone(),
            instance: self.instance.clone(),
            protocol_type: None,
            protocol: None,
            assignments: assignments.collect(),
        }
    }

    fn hear(&mut self, answer: Answer) {
        self.waits = None;
        match answer {
            Answer::Membership(Ok(told)) => (self.epoch, self.told) = (told.epoch, told.assignment),
            Answer::Join(Ok(joined)) => {
                (self.id, self.epoch) = (joined.member.clone(), joined.generation);
                self.to_sync = Some(joined);
            }
            Answer::Sync(Ok(synced)) => {
                let (_, told) =
                    from_versioned_bytes::<ConsumerProtocolAssignment>(synced.assignment).unwrap_or_default();
                for topic in told.assigned_partitions {
                    let id = Uuid([topic.topic.as_bytes()[0]; 16]);
                    self.reads
                        .extend(topic.partitions.into_iter().map(|index| (id, index)));
                }
            }
            Answer::Join(Err(it)) if it.error == GroupError::MemberIdRequired => self.id = it.member,
            Answer::Join(Err(it)) => return self.refused(it.error),
            Answer::Membership(Err(error)) | Answer::Sync(Err(error)) => return self.refused(error),
            other => panic!("{other:?}"),
        }
        self.sure_ms = self.sent_ms;
    }

    /// The answer is lost.
    fn give_up(&mut self) {
        if self.waits.take().is_some() {
            self.refused(GroupError::NotCoordinator);
        }
    }

    fn refused(&mut self, error: GroupError) {
        if self.is_classic && matches!(error, GroupError::UnknownMember | GroupError::FencedInstance) {
            self.id = "".into();
        }
        if self.is_classic || !matches!(error, GroupError::NotCoordinator | GroupError::Write(_)) {
            (self.epoch, self.told, self.reads) = (0, None, Partitions::new());
        }
    }
}

fn run(seed: u64) -> Result<(), String> {
    let host = Host::new(GroupConfig::default(), [0, 1_000][seed as usize % 2]);
    let mut world = World {
        host,
        clients: Default::default(),
        plan: None,
        random: seed,
        requests: 0,
    };
    (0..CLIENTS).for_each(|place| world.replace(place));
    for _ in 0..world.below(1_000) {
        world.step_with_faults();
        world.check()?;
    }
    for turn in 0..300 {
        world.act(turn % CLIENTS);
        world.plan();
        world.host.pass(200);
        world.host.flush();
        world.check()?;
    }
    let reads_u = world
        .clients
        .iter()
        .any(|it| !it.is_classic && !it.pattern.is_empty());
    let of_u = world
        .host
        .topics
        .topic("u")
        .filter(|_| reads_u)
        .map_or(0, |it| it.partitions);
    let described = world.host.shard.describe_consumers("g").ok();
    let is_classic = world.clients.iter().all(|it| it.is_classic);
    let is_at_rest = described
        .as_ref()
        .map_or(is_classic, |it| it.state == "Stable" && !is_classic);
    if !is_at_rest || world.check()?.len() != 4 + of_u as usize {
        return Err(format!(
            "it does not come to rest: {:?} {described:?}",
            world.clients
        ));
    }
    world.host.fail_over();
    let is_logged = world.host.shard.describe_consumers("g").ok() == described;
    is_logged
        .then_some(())
        .ok_or("the log says something else".to_owned())
}

#[test]
fn every_partition_has_one_reader_at_most_and_one_in_the_end() {
    let seeds = seeds::count(300);
    for seed in 0..seeds {
        assert_eq!(run(seed), Ok(()), "seed {seed}");
    }
}
