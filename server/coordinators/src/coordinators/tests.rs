//! The host on a log of its own, which commits when a test says so.

mod assigning;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use broker_config::NodeConfig;
use broker_replicas::fixture::Fixture;
use bytes::{Bytes, BytesMut};
use coordinator::{
    Answer, CommitOffsets, FetchOffsets, GroupError, GroupFilter, GroupShard, Heartbeat, JoinGroup,
    Newcomers, OffsetToCommit, Protocol, Rejoins, Stability, WriteError,
};
use metadata::{Delta, Image, MetadataRecord};
use model::{CONSUMER_OFFSETS, LeaderEpoch, Offset, Uuid};
use parking_lot::Mutex;
use storage::{SimDisk, SimFaults};
use wire::internal::metadata_log::{PartitionRecord, RemoveTopicRecord, TopicRecord};
use wire::records::{Batch, BatchPrefix, NewTimestamps};

use super::state_log::{Fate, StateLog};
use super::{Groups, Unavailable, Waiter};

type Then = Box<dyn FnOnce(Fate) + Send>;

/// Batches in memory.
#[derive(Default)]
struct MemoryLog {
    state: Mutex<Memory>,
    /// Who holds it keeps the log from being read.
    gate: Mutex<()>,
    /// Who holds it makes writers wait, as a kernel does that has too much to write.
    throttle: Mutex<()>,
}

#[derive(Default)]
struct Memory {
    batches: Vec<(Offset, Bytes)>,
    end: i64,
    high_watermark: i64,
    waiting: Vec<Then>,
    /// Commits come later, by [`MemoryLog::commit`].
    held: bool,
    refuse: Option<WriteError>,
    unreadable: bool,
    /// What a repair would make of `batches`.
    sound: Vec<(Offset, Bytes)>,
    reads: usize,
    /// Begun, that is.
    appends: usize,
}

impl MemoryLog {
    fn hold(&self) {
        self.state.lock().held = true;
    }

    /// Everything is committed, or lost, and whoever waits is told.
    fn settle(&self, fate: Fate) {
        let waiting = {
            let mut state = self.state.lock();
            if fate == Fate::Committed {
                state.high_watermark = state.end;
            }
            std::mem::take(&mut state.waiting)
        };
        for then in waiting {
            then(fate);
        }
    }
}

impl StateLog for MemoryLog {
    fn append(self: Arc<Self>, batch: &Bytes, _: i64, then: Then) -> Result<Offset, WriteError> {
        self.state.lock().appends += 1;
        let _throttle = self.throttle.lock();
        let mut state = self.state.lock();
        if let Some(error) = state.refuse.take() {
            return Err(error);
        }
        let first = Offset(state.end);
        let parsed = Batch::parse(batch).map_err(|_| WriteError::Storage)?;
        let prefix = BatchPrefix::new(&parsed, first, LeaderEpoch(0), NewTimestamps::Keep);
        let mut stored = BytesMut::from(prefix.as_bytes());
        stored.extend_from_slice(batch.get(prefix.as_bytes().len()..).unwrap_or_default());
        state.end += i64::from(parsed.header().record_count);
        state.batches.push((first, stored.freeze()));
        state.waiting.push(then);
        let held = state.held;
        drop(state);
        if !held {
            self.settle(Fate::Committed);
        }
        Ok(first)
    }

    fn await_commit(&self, end: Offset, then: Then) {
        let mut state = self.state.lock();
        if state.high_watermark < end.0 {
            return state.waiting.push(then);
        }
        drop(state);
        then(Fate::Committed);
    }

    fn high_watermark(&self) -> Offset {
        Offset(self.state.lock().high_watermark)
    }
}

impl node::shard::ShardLog for MemoryLog {
    fn suspect(&self, _: Offset) {
        let mut state = self.state.lock();
        state.batches = state.sound.clone();
    }

    fn bounds(&self) -> io::Result<(Offset, Offset)> {
        Ok((Offset(0), Offset(self.state.lock().end)))
    }

    fn read(&self, from: Offset, max_bytes: usize) -> io::Result<Bytes> {
        let _gate = self.gate.lock();
        let mut state = self.state.lock();
        state.reads += 1;
        if state.unreadable {
            return Err(io::Error::other("unreadable"));
        }
        let mut read = BytesMut::new();
        for (_, batch) in state.batches.iter().filter(|(first, _)| *first >= from) {
            if !read.is_empty() && read.len() + batch.len() > max_bytes {
                // A part of a batch at the end, as a log may give it.
                read.extend_from_slice(batch.get(..batch.len() / 2).unwrap_or_default());
                break;
            }
            read.extend_from_slice(batch);
        }
        Ok(read.freeze())
    }
}

/// A node's groups on two partitions in memory.
struct Stage {
    groups: Arc<Groups>,
    logs: Vec<Arc<MemoryLog>>,
    image: Image,
}

impl Stage {
    fn new() -> Stage {
        Stage::on((0..2).map(|_| Arc::default()).collect())
    }

    /// Takes over with what the logs hold.
    fn on(logs: Vec<Arc<MemoryLog>>) -> Stage {
        Stage::with(logs, coordinator::GroupConfig::default().catalog)
    }

    fn with(logs: Vec<Arc<MemoryLog>>, catalog: Arc<dyn coordinator::Catalog>) -> Stage {
        let quick = [
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.min.session.timeout.ms", "100"),
        ];
        let config = NodeConfig::from_properties(testkit::settings(&quick)).unwrap();
        let found = logs.clone();
        let find = move |partition: i32| {
            let log = found.get(usize::try_from(partition).ok()?)?;
            Some(Arc::clone(log) as Arc<dyn StateLog>)
        };
        let groups = Groups::on_logs(
            &config,
            Box::new(find),
            catalog,
            tokio::sync::mpsc::unbounded_channel().0,
            &Arc::default(),
        )
        .unwrap();
        let mut stage = Stage {
            groups,
            logs,
            image: Image::default(),
        };
        let topic = TopicRecord {
            name: CONSUMER_OFFSETS.into(),
            topic_id: Uuid([1; 16]),
        };
        let mut records = vec![MetadataRecord::Topic(topic)];
        records.extend((0..2).map(|partition| MetadataRecord::Partition(led(partition, 1, 0))));
        stage.apply(&records);
        stage
    }

    fn apply(&mut self, records: &[MetadataRecord]) {
        let mut delta = Delta::default();
        for record in records {
            self.image.apply(record, &mut delta).unwrap();
        }
        self.groups.apply(&self.image, &delta);
    }

    fn ask(
        &self,
        group: &str,
        act: impl FnOnce(&mut GroupShard<Waiter>, coordinator::Now, Waiter) -> coordinator::Step<Waiter>,
    ) -> Result<Receiver<Answer>, Unavailable> {
        let (sender, receiver) = channel();
        let waiter = Waiter::new(move |answer| sender.send(answer).unwrap_or_default());
        self.groups.decide(group, |shard, now| act(shard, now, waiter))?;
        Ok(receiver)
    }

    fn commit(&self, group: &str, offset: i64) -> Result<Receiver<Answer>, Unavailable> {
        let request = commit(group, offset);
        self.ask(group, |shard, now, waiter| shard.commit(now, request, waiter))
    }

    fn committed(&self, group: &str) -> Option<i64> {
        let request = FetchOffsets {
            group: group.into(),
            member: None,
            topics: None,
            stability: Stability::Any,
        };
        let answer = self
            .ask(group, |shard, now, waiter| shard.fetch(now, request, waiter))
            .unwrap();
        let Ok(Answer::Fetch(Ok(topics))) = answer.try_recv() else {
            panic!("not answered at once")
        };
        let fetched = topics.first()?.partitions.first()?;
        fetched
            .result
            .as_ref()
            .unwrap()
            .as_ref()
            .map(|given| given.offset)
    }

    /// Waits for the loader.
    fn settled(&self, group: &str) -> Result<(), Unavailable> {
        for _ in 0..2_000 {
            match self.groups.look(group, |_, _| ()) {
                Err(Unavailable::Loading) => std::thread::sleep(Duration::from_millis(5)),
                other => return other,
            }
        }
        panic!("still loading");
    }

    /// Waits until a shard that failed is there again.
    fn serves_again(&self, group: &str) {
        for _ in 0..4_000 {
            if self.settled(group).is_ok() {
                return;
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        panic!("never loaded again");
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        self.groups.stop();
    }
}

fn led(partition_id: i32, leader: i32, leader_epoch: i32) -> PartitionRecord {
    PartitionRecord {
        partition_id,
        topic_id: Uuid([1; 16]),
        replicas: vec![leader],
        isr: vec![leader],
        leader,
        leader_epoch,
        partition_epoch: leader_epoch,
        directories: vec![Uuid([9; 16])],
        ..PartitionRecord::default()
    }
}

fn commit(group: &str, offset: i64) -> CommitOffsets {
    let offsets = vec![OffsetToCommit {
        topic: "t".into(),
        topic_id: Uuid([7; 16]),
        partition: 0,
        offset,
        leader_epoch: None,
        metadata: "".into(),
    }];
    CommitOffsets {
        group: group.into(),
        generation: -1,
        member: "".into(),
        instance: None,
        knows_member_epochs: true,
        retention_ms: None,
        offsets,
    }
}

fn join(member: &str) -> JoinGroup {
    JoinGroup {
        group: "a".into(),
        member: "".into(),
        new_member: member.into(),
        instance: None,
        client_id: "client".into(),
        client_host: "/127.0.0.1".into(),
        session_timeout_ms: 600_000,
        rebalance_timeout_ms: 600_000,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol {
            name: "range".into(),
            metadata: Bytes::new(),
        }],
        newcomers: Newcomers::Admitted,
        rejoins: Rejoins::MaySkipAssignment,
    }
}

fn is_ok(answer: &Receiver<Answer>) -> bool {
    matches!(answer.try_recv(), Ok(Answer::Commit(Ok(_))))
}

#[test]
fn a_commit_is_answered_when_the_log_has_committed_it() {
    let stage = Stage::new();
    assert!(
        is_ok(&stage.commit("a", 5).unwrap()),
        "committed at once, answered at once"
    );
    stage.logs.iter().for_each(|log| log.hold());
    let answer = stage.commit("a", 6).unwrap();
    assert!(answer.try_recv().is_err());
    assert_eq!(
        stage.committed("a"),
        Some(5),
        "nobody reads what is not committed"
    );
    stage.logs.iter().for_each(|log| log.settle(Fate::Committed));
    assert!(is_ok(&answer));
    assert_eq!(stage.committed("a"), Some(6));
}

#[test]
fn an_append_that_fails_is_answered_with_why() {
    let stage = Stage::new();
    stage
        .logs
        .iter()
        .for_each(|log| log.state.lock().refuse = Some(WriteError::NotEnoughReplicas));
    let answer = stage.commit("a", 5).unwrap().try_recv();
    assert_eq!(
        answer,
        Ok(Answer::Commit(Err(GroupError::Write(
            WriteError::NotEnoughReplicas
        ))))
    );
    assert_eq!(stage.committed("a"), None);
}

#[test]
fn a_partition_that_is_lost_answers_everybody_and_is_loaded_again() {
    let stage = Stage::new();
    stage.logs.iter().for_each(|log| log.hold());
    let answer = stage.commit("a", 5).unwrap();
    stage.logs.iter().for_each(|log| log.settle(Fate::Lost));
    assert_eq!(
        answer.try_recv(),
        Ok(Answer::Commit(Err(GroupError::NotCoordinator)))
    );
    stage.logs.iter().for_each(|log| log.settle(Fate::Committed));
    stage.serves_again("a");
    assert_eq!(stage.committed("a"), Some(5), "it was in the log after all");
}

#[test]
fn groups_lie_on_the_partition_of_their_name() {
    let stage = Stage::new();
    // Java's hash of "a" is 97, of "b" 98.
    let _ = (
        stage.commit("a", 1).unwrap(),
        stage.commit("b", 1).unwrap(),
        stage.commit("d", 1).unwrap(),
    );
    let ends: Vec<i64> = stage.logs.iter().map(|log| log.state.lock().end).collect();
    assert_eq!(ends, [2, 1]);
}

#[test]
fn who_takes_over_serves_what_was_committed() {
    let first = Stage::new();
    for offset in 0..100 {
        assert!(is_ok(&first.commit("a", offset).unwrap()));
    }
    let second = Stage::on(first.logs.clone());
    assert_eq!(second.settled("a"), Ok(()));
    assert_eq!(second.committed("a"), Some(99));
    assert!(second.logs.iter().any(|log| log.state.lock().reads > 0));
}

#[test]
fn who_takes_over_has_a_damaged_batch_repaired_before_it_serves() {
    let first = Stage::new();
    for offset in [1, 2] {
        assert!(is_ok(&first.commit("a", offset).unwrap()));
    }
    for log in &first.logs {
        let mut state = log.state.lock();
        state.sound = state.batches.clone();
        if let Some((_, batch)) = state.batches.last_mut() {
            let mut bytes = batch.to_vec();
            bytes[30] ^= 1;
            *batch = bytes.into();
        }
    }
    let second = Stage::on(first.logs.clone());
    second.serves_again("a");
    assert_eq!(second.committed("a"), Some(2));
    for log in &second.logs {
        let state = log.state.lock();
        assert_eq!(state.batches, state.sound);
    }
}

#[test]
fn who_takes_over_serves_nothing_before_its_whole_log_is_committed() {
    let first = Stage::new();
    let log = first.logs[1].clone();
    log.hold();
    let _unanswered = first.commit("a", 5).unwrap();
    log.state.lock().waiting.clear();
    let second = Stage::on(first.logs.clone());
    // After a loss it is loaded again, and waits again.
    for fate in [Fate::Lost, Fate::Committed] {
        let waits = (0..6_000).any(|_| {
            std::thread::sleep(Duration::from_millis(5));
            !log.state.lock().waiting.is_empty()
        });
        assert!(waits);
        second.groups.host("a").unwrap().tick();
        assert_eq!(second.commit("a", 6).err(), Some(Unavailable::Loading));
        assert_eq!(second.settled("b"), Ok(()), "other shards serve");
        log.settle(fate);
    }
    assert_eq!(second.settled("a"), Ok(()));
    assert_eq!(second.committed("a"), Some(5));
}

#[test]
fn while_it_loads_requests_are_told_so() {
    let first = Stage::new();
    assert!(is_ok(&first.commit("a", 5).unwrap()));
    let log = first.logs[1].clone();
    let gate = log.gate.lock();
    let second = Stage::on(first.logs.clone());
    assert_eq!(second.commit("a", 6).err(), Some(Unavailable::Loading));
    assert_eq!(
        second.groups.look_everywhere(|_| ()).err(),
        Some(Unavailable::Loading)
    );
    drop(gate);
    assert_eq!(second.settled("a"), Ok(()));
    assert_eq!(
        Unavailable::Loading.code(),
        model::ErrorCode::CoordinatorLoadInProgress
    );
}

#[test]
fn a_log_that_cannot_be_read_is_not_coordinated_until_it_can() {
    let first = Stage::new();
    assert!(is_ok(&first.commit("a", 5).unwrap()));
    first
        .logs
        .iter()
        .for_each(|log| log.state.lock().unreadable = true);
    let second = Stage::on(first.logs.clone());
    assert_eq!(second.settled("a"), Err(Unavailable::NotHere));
    assert_eq!(second.settled("b"), Ok(()), "an empty log needs no reading");
    let listed = loop {
        let list = |shard: &mut GroupShard<Waiter>| shard.list(&GroupFilter::default());
        match second.groups.look_everywhere(list) {
            Err(Unavailable::Loading) => std::thread::yield_now(), // It is being tried again.
            listed => break listed,
        }
    };
    assert_eq!(listed.map(|shards| shards.len()), Ok(1));
    second
        .logs
        .iter()
        .for_each(|log| log.state.lock().unreadable = false);
    second.serves_again("a");
    assert_eq!(second.committed("a"), Some(5));
}

// Its own next try comes later each time, up to a minute: the news that a replica leads does not wait for that.
#[test]
fn a_shard_that_failed_is_tried_again_when_the_metadata_tells_of_its_partition() {
    let first = Stage::new();
    assert!(is_ok(&first.commit("a", 5).unwrap()));
    let unreadable = |is_so| {
        let logs = first.logs.iter();
        logs.for_each(|log| log.state.lock().unreadable = is_so);
    };
    unreadable(true);
    let second = Stage::on(first.logs.clone());
    assert_eq!(second.settled("a"), Err(Unavailable::NotHere));
    unreadable(false);
    let topic = second.image.topics.by_name(CONSUMER_OFFSETS).unwrap().clone();
    let mut delta = Delta::default();
    delta.partition_changed(Uuid([1; 16]), &topic.name, 0);
    second.groups.apply(&second.image, &delta);
    assert_eq!(second.settled("a"), Ok(()));
    assert_eq!(second.committed("a"), Some(5));
}

#[test]
fn a_shard_that_could_not_be_led_for_want_of_room_serves_once_there_is_some() {
    let disk = SimDisk::new(1);
    let mut fixture = Fixture::on(Arc::new(disk.clone()), &[]);
    fixture.topic("other", 1, &[]);
    disk.set_faults(SimFaults {
        capacity: disk.used(),
        ..SimFaults::default()
    });
    let id = fixture.topic(CONSUMER_OFFSETS, 1, &[]);
    let groups = Groups::of_replicas(
        &fixture.config,
        fixture.replicas().clone(),
        coordinator::GroupConfig::default().catalog,
        tokio::sync::mpsc::unbounded_channel().0,
        &Arc::default(),
    )
    .unwrap();
    let mut stage = Stage {
        groups,
        logs: Vec::new(),
        image: Image::default(),
    };
    let tell = |stage: &mut Stage, fixture: &Fixture| {
        let mut delta = Delta::default();
        let topic = fixture.image.topics.by_id(id).unwrap();
        delta.partition_changed(id, &topic.name, 0);
        stage.groups.apply(&fixture.image, &delta);
    };
    tell(&mut stage, &fixture);
    assert_eq!(
        stage.settled("a"),
        Err(Unavailable::NotHere),
        "it cannot be led yet"
    );
    // There is room again: the loader tries again, and the replica leads.
    disk.set_faults(SimFaults::default());
    std::fs::create_dir_all(fixture.dir.path().join("data")).unwrap();
    fixture.look_for_room("other");
    fixture.try_again();
    tell(&mut stage, &fixture);
    assert_eq!(
        stage.settled("a"),
        Ok(()),
        "the replica leads, and its groups are served"
    );
    let answer = stage.commit("a", 5).unwrap();
    assert!(matches!(answer.recv(), Ok(Answer::Commit(Ok(_)))));
}

// Bad input finds bugs, and must not find more than its own request.
#[test]
fn a_decision_that_panics_costs_its_request_and_the_shard_is_loaded_again() {
    let stage = Stage::new();
    assert!(is_ok(&stage.commit("a", 5).unwrap()));
    let joined = stage.ask("a", |shard, now, waiter| shard.join(now, join("m1"), waiter));
    assert!(matches!(joined.unwrap().try_recv(), Ok(Answer::Join(Ok(_)))));
    let parked = stage
        .ask("a", |shard, now, waiter| shard.join(now, join("m2"), waiter))
        .unwrap();
    let answer = stage.ask("a", |_, _, _| panic!("planned"));
    assert_eq!(answer.err(), Some(Unavailable::Failed));
    assert!(
        matches!(parked.try_recv(), Ok(Answer::Join(Err(_)))),
        "who waits is told to look for the coordinator again"
    );
    stage.serves_again("a");
    assert_eq!(stage.committed("a"), Some(5));
    let looked = stage.groups.look("a", |_, _| panic!("planned"));
    assert_eq!(looked, Err::<(), _>(Unavailable::Failed));
    stage.serves_again("a");
}

#[test]
fn a_log_that_makes_writers_wait_holds_up_no_heartbeat() {
    let stage = Stage::new();
    let log = &stage.logs[1];
    let throttle = log.throttle.lock();
    std::thread::scope(|scope| {
        let commit = scope.spawn(|| stage.commit("a", 5).unwrap().recv());
        while log.state.lock().appends == 0 {
            std::thread::yield_now();
        }
        let (done, looked) = channel();
        scope.spawn({
            let stage = &stage;
            move || done.send(stage.groups.look("a", |_, _| ()))
        });
        let looked = looked.recv_timeout(Duration::from_secs(20));
        drop(throttle);
        assert_eq!(
            looked,
            Ok(Ok(())),
            "the shard is free while its log is written to"
        );
        assert!(matches!(commit.join(), Ok(Ok(Answer::Commit(Ok(_))))));
    });
}

#[test]
fn leadership_decides_what_is_coordinated() {
    let mut stage = Stage::new();
    let parked = stage
        .ask("a", |shard, now, waiter| shard.join(now, join("m1"), waiter))
        .unwrap();
    assert!(matches!(parked.try_recv(), Ok(Answer::Join(Ok(_)))));
    let parked = stage
        .ask("a", |shard, now, waiter| shard.join(now, join("m2"), waiter))
        .unwrap();
    assert!(parked.try_recv().is_err(), "waits for the first member");

    let moved = MetadataRecord::Partition(led(1, 2, 1));
    stage.apply(&[moved]);
    let Ok(Answer::Join(Err(refused))) = parked.try_recv() else {
        panic!("the parked join is answered")
    };
    assert_eq!(refused.error, GroupError::NotCoordinator);
    assert_eq!(stage.commit("a", 1).err(), Some(Unavailable::NotHere));
    assert!(stage.commit("b", 1).is_ok(), "the other partition stays");

    stage.apply(&[MetadataRecord::Partition(led(1, 1, 2))]);
    assert_eq!(stage.settled("a"), Ok(()));
    let heartbeat = Heartbeat {
        group: "a".into(),
        generation: 1,
        member: "m1".into(),
        instance: None,
    };
    let result = stage
        .groups
        .look("a", |shard, now| shard.heartbeat(now, &heartbeat));
    assert_eq!(
        result,
        Ok(Err(GroupError::UnknownMember)),
        "a rebalance that was not finished is forgotten"
    );
}

#[test]
fn the_offsets_topic_deleted_and_made_anew_in_one_step_is_coordinated_anew() {
    let mut stage = Stage::new();
    assert!(is_ok(&stage.commit("a", 5).unwrap()));
    for log in &stage.logs {
        *log.state.lock() = Default::default();
    }
    let topic_id = Uuid([2; 16]);
    let name = CONSUMER_OFFSETS.into();
    let mut records = vec![
        MetadataRecord::RemoveTopic(RemoveTopicRecord {
            topic_id: Uuid([1; 16]),
        }),
        MetadataRecord::Topic(TopicRecord { name, topic_id }),
    ];
    records.extend((0..2).map(|partition| {
        let led = led(partition, 1, 0);
        MetadataRecord::Partition(PartitionRecord { topic_id, ..led })
    }));
    stage.apply(&records);
    assert_eq!(stage.committed("a"), None);
    assert!(is_ok(&stage.commit("a", 1).unwrap()));
}

#[test]
fn a_deleted_topic_takes_its_offsets_along() {
    let mut stage = Stage::new();
    let topic = TopicRecord {
        name: "t".into(),
        topic_id: Uuid([7; 16]),
    };
    stage.apply(&[MetadataRecord::Topic(topic)]);
    assert!(is_ok(&stage.commit("a", 5).unwrap()) && is_ok(&stage.commit("b", 5).unwrap()));
    stage.apply(&[MetadataRecord::RemoveTopic(RemoveTopicRecord {
        topic_id: Uuid([7; 16]),
    })]);
    assert_eq!((stage.committed("a"), stage.committed("b")), (None, None));
}

#[test]
fn a_topic_that_is_deleted_while_groups_are_loaded_takes_its_offsets_along() {
    let topic = |stage: &mut Stage| {
        let topic = TopicRecord {
            name: "t".into(),
            topic_id: Uuid([7; 16]),
        };
        stage.apply(&[MetadataRecord::Topic(topic)]);
    };
    let gone = || {
        MetadataRecord::RemoveTopic(RemoveTopicRecord {
            topic_id: Uuid([7; 16]),
        })
    };
    let mut first = Stage::new();
    topic(&mut first);
    assert!(is_ok(&first.commit("a", 5).unwrap()) && is_ok(&first.commit("b", 5).unwrap()));
    let gates: Vec<_> = first.logs.iter().map(|log| log.gate.lock()).collect();
    let mut second = Stage::on(first.logs.clone());
    topic(&mut second);
    second.apply(&[gone()]);
    assert_eq!(second.commit("a", 6).err(), Some(Unavailable::Loading));
    drop(gates);
    for group in ["a", "b"] {
        assert_eq!(second.settled(group), Ok(()));
        assert_eq!(second.committed(group), None);
    }
}

#[test]
fn a_stop_answers_who_waits_and_refuses_who_comes() {
    let stage = Stage::new();
    let first = stage
        .ask("a", |shard, now, waiter| shard.join(now, join("m1"), waiter))
        .unwrap();
    assert!(first.try_recv().is_ok());
    let parked = stage
        .ask("a", |shard, now, waiter| shard.join(now, join("m2"), waiter))
        .unwrap();
    stage.groups.begin_stop();
    assert!(matches!(parked.try_recv(), Ok(Answer::Join(Err(_)))));
    assert_eq!(stage.commit("a", 1).err(), Some(Unavailable::Stopping));
    assert_eq!(
        stage.groups.look_everywhere(|_| ()).err(),
        Some(Unavailable::Stopping)
    );
}

#[test]
fn time_passes_without_requests() {
    let stage = Stage::new();
    let brief = JoinGroup {
        session_timeout_ms: 100,
        rebalance_timeout_ms: 60_000,
        ..join("m1")
    };
    let answer = stage
        .ask("a", |shard, now, waiter| shard.join(now, brief, waiter))
        .unwrap();
    assert!(matches!(answer.recv(), Ok(Answer::Join(Ok(_)))));
    // Nobody syncs, nobody sends heartbeats: the session ends by the upkeep thread alone.
    let state = || {
        stage
            .groups
            .look("a", |shard, _| shard.describe("a").map(|group| group.state))
    };
    for _ in 0..300 {
        if state() == Ok(Some("Empty")) {
            return;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    panic!("still {:?}", state());
}

// The syncer commits while other threads decide: nothing is left unanswered, whoever takes the commits in.
#[test]
fn commits_from_another_thread_never_get_lost() {
    let stage = Stage::new();
    stage.logs.iter().for_each(|log| log.hold());
    let (done, answers): (Sender<Answer>, _) = channel();
    let running = AtomicUsize::new(4);
    std::thread::scope(|scope| {
        for worker in 0..4_i64 {
            let (stage, done, running) = (&stage, done.clone(), &running);
            scope.spawn(move || {
                for offset in 0..500 {
                    let done = done.clone();
                    let waiter = Waiter::new(move |answer| done.send(answer).unwrap_or_default());
                    let request = commit("a", worker * 1_000 + offset);
                    stage
                        .groups
                        .decide("a", |shard, now| shard.commit(now, request, waiter))
                        .unwrap();
                }
                running.fetch_sub(1, Ordering::SeqCst);
            });
        }
        scope.spawn(|| {
            while running.load(Ordering::SeqCst) > 0 {
                stage.logs[1].settle(Fate::Committed);
            }
            stage.logs[1].settle(Fate::Committed);
        });
    });
    drop(done);
    let answered: Vec<Answer> = answers.try_iter().collect();
    assert_eq!(answered.len(), 2_000);
    assert!(
        answered
            .iter()
            .all(|answer| matches!(answer, Answer::Commit(Ok(_))))
    );
    assert_eq!(stage.logs[1].state.lock().end, 2_000);
}

#[test]
fn whoever_holds_a_shard_answers_the_commits_that_were_heard_of_meanwhile() {
    let stage = Stage::new();
    stage.logs.iter().for_each(|log| log.hold());
    let answer = stage.commit("a", 1).unwrap();
    let host = stage.groups.host("a").unwrap();
    let held = host.hold();
    stage.logs.iter().for_each(|log| log.settle(Fate::Committed));
    assert!(answer.try_recv().is_err(), "nobody can have told the shard");
    drop(held);
    assert!(is_ok(&answer), "at once, without waiting for a tick");
}

#[test]
fn who_has_written_nothing_does_not_wait_for_writers_that_queue() {
    let stage = Stage::new();
    let log = &stage.logs[1];
    assert!(is_ok(&stage.commit("a", 1).unwrap()));
    let host = stage.groups.host("a").unwrap();
    let before = log.state.lock().appends;
    let throttle = log.throttle.lock();
    std::thread::scope(|scope| {
        let first = scope.spawn(|| stage.commit("a", 5).unwrap().recv());
        while log.state.lock().appends == before {
            std::thread::yield_now();
        }
        let second = scope.spawn(|| stage.commit("a", 6).unwrap().recv());
        while host.unwritten() == 0 {
            std::thread::yield_now();
        }
        let (done, fetched) = channel();
        let (stage, host) = (&stage, &host);
        scope.spawn(move || {
            host.tick();
            done.send(stage.committed("a"))
        });
        let fetched = fetched.recv_timeout(Duration::from_secs(20));
        drop(throttle);
        assert_eq!(fetched, Ok(Some(1)));
        assert!(first.join().unwrap().is_ok() && second.join().unwrap().is_ok());
    });
    assert_eq!(stage.committed("a"), Some(6));
}
