//! Records of share groups over sockets: acquired, acknowledged, freed, given up, and what a restart keeps of that.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::FileExt as _;

use model::{ErrorCode, Uuid};
use testkit::eventually;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::messages::end_txn::EndTxnRequest;
use wire::messages::fetch::{self, FetchRequest};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::messages::share_acknowledge::{
    self, AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest,
};
use wire::messages::share_fetch::{FetchPartition, FetchTopic, ShareFetchRequest, ShareFetchResponse};
use wire::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;
use wire::messages::{read_share_group_state as read_state, write_share_group_state as write_state};
use wire::records::{BatchBuilder, DecompressionLimit, Producer, Record, batches};

use crate::support::{Client, Node, free_address};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;
/// Longer than any test: what comes, comes because the fetch was woken.
const LONG_WAIT_MS: i32 = 120_000;

/// First and last offset, and deliveries.
type Got = Vec<(i64, i64, i16)>;

/// A broker with a topic `t` of one partition, which group `g` reads from its beginning.
struct Stage {
    node: Node,
    topic_id: Uuid,
    http: SocketAddr,
}

impl Stage {
    fn new(of_group: &[(&str, &str)]) -> Stage {
        let http = free_address();
        let node = Node::start(&[
            ("http.listener", &http.to_string()),
            ("offsets.topic.num.partitions", "1"),
            ("offsets.topic.replication.factor", "1"),
            ("share.coordinator.state.topic.num.partitions", "1"),
            ("share.coordinator.state.topic.replication.factor", "1"),
            ("share.coordinator.state.topic.min.isr", "1"),
            ("transaction.state.log.num.partitions", "1"),
            ("transaction.state.log.replication.factor", "1"),
            ("transaction.state.log.min.isr", "1"),
            ("group.share.min.record.lock.duration.ms", "1000"),
            ("group.share.max.share.sessions", "3"),
        ]);
        let topic_id = create(&node, "t", &[]);
        let stage = Stage { node, topic_id, http };
        stage.set(&[("share.auto.offset.reset", "earliest")]);
        stage.set(of_group);
        stage.join();
        stage
    }

    fn set(&self, settings: &[(&str, &str)]) {
        let config = |(name, value): &(&str, &str)| AlterableConfig {
            name: (*name).into(),
            config_operation: 0,
            value: Some((*value).into()),
        };
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type: 32,
                resource_name: "g".into(),
                configs: settings.iter().map(config).collect(),
            }],
            validate_only: false,
        };
        assert_eq!(self.node.connect().call(1, &request).responses[0].error_code, 0);
    }

    /// A partition is assigned once the group has a state for it.
    fn join(&self) {
        let mut client = self.node.connect();
        let mut request = ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "first".into(),
            subscribed_topic_names: Some(vec!["t".into()]),
            ..ShareGroupHeartbeatRequest::default()
        };
        find_coordinator(&mut client, 0);
        eventually(|| {
            let answer = client.call(1, &request);
            request.member_epoch = answer.member_epoch;
            answer.assignment.filter(|it| !it.topic_partitions.is_empty())
        });
    }

    fn leave(&self) {
        let request = ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: "first".into(),
            member_epoch: -1,
            ..ShareGroupHeartbeatRequest::default()
        };
        assert_eq!(self.node.connect().call(1, &request).error_code, 0);
    }

    fn delete_group(&self) {
        let request = DeleteGroupsRequest {
            groups_names: vec!["g".into()],
        };
        assert_eq!(self.node.connect().call(2, &request).results[0].error_code, 0);
    }

    fn reset_offsets(&self) {
        let request = AlterShareGroupOffsetsRequest {
            group_id: "g".into(),
            topics: vec![AlterShareGroupOffsetsRequestTopic {
                topic_name: "t".into(),
                partitions: vec![AlterShareGroupOffsetsRequestPartition::default()],
            }],
        };
        let answer = self.node.connect().call(0, &request);
        assert_eq!(answer.responses[0].partitions[0].error_code, 0);
    }

    /// The value of the first sample of a metric.
    fn metric(&self, name: &str) -> Option<String> {
        let (mut socket, mut page) = (TcpStream::connect(self.http).unwrap(), String::new());
        socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        socket.read_to_string(&mut page).unwrap();
        let line = page.lines().find(|line| line.starts_with(name))?;
        Some(line.rsplit_once(' ')?.1.to_owned())
    }

    fn produce(&self, mut batch: BatchBuilder, count: usize, transactional_id: Option<&str>) -> i16 {
        for value in 0..count {
            let value = value.to_string();
            batch
                .append(
                    broker::dispatch::now_ms(),
                    Some(b"k"),
                    Some(value.as_bytes()),
                    &[],
                )
                .unwrap();
        }
        let request = ProduceRequest {
            transactional_id: transactional_id.map(Into::into),
            acks: -1,
            timeout_ms: 10_000,
            topic_data: vec![TopicProduceData {
                name: "t".into(),
                topic_id: self.topic_id,
                partition_data: vec![PartitionProduceData {
                    index: 0,
                    records: Some(batch.build().unwrap().into()),
                    ..Default::default()
                }],
            }],
        };
        self.node.connect().call(13, &request).responses[0].partition_responses[0].error_code
    }

    fn append(&self, count: usize) {
        assert_eq!(self.produce(BatchBuilder::new(), count, None), 0);
    }

    /// Creates the dead-letter topic, and waits for so many records in it.
    fn dead_letters(&self, count: usize) -> Vec<Record> {
        let mut client = self.node.connect();
        let request = FetchRequest {
            max_bytes: 1 << 20,
            topics: vec![fetch::FetchTopic {
                topic_id: create(
                    &self.node,
                    "dlq.t",
                    &[("errors.deadletterqueue.group.enable", "true")],
                ),
                partitions: vec![fetch::FetchPartition {
                    partition_max_bytes: 1 << 20,
                    ..fetch::FetchPartition::default()
                }],
                ..fetch::FetchTopic::default()
            }],
            ..FetchRequest::default()
        };
        eventually(|| {
            let answer = client.call(16, &request);
            Some(records(answer.responses[0].partitions[0].records.as_ref()?))
                .filter(|all| all.len() >= count)
        })
    }

    fn member(&self, id: &'static str) -> Member {
        Member {
            client: self.node.connect(),
            topic_id: self.topic_id,
            id,
            epoch: 0,
        }
    }
}

struct Member {
    client: Client,
    topic_id: Uuid,
    id: &'static str,
    epoch: i32,
}

impl Member {
    fn request(&mut self, max_records: i32, max_wait_ms: i32) -> ShareFetchRequest {
        self.epoch += 1;
        ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            max_wait_ms,
            min_bytes: 1,
            max_records,
            batch_size: max_records,
            share_acquire_mode: 1,
            topics: vec![FetchTopic {
                topic_id: self.topic_id,
                partitions: vec![FetchPartition::default()],
            }],
            ..ShareFetchRequest::default()
        }
    }

    fn fetch(&mut self, max_records: i32) -> Got {
        let request = self.request(max_records, LONG_WAIT_MS);
        got(&self.client.call(2, &request))
    }

    /// The same across reloads of the share partition.
    fn fetch_reloaded(&mut self) -> Got {
        eventually(|| {
            let request = self.request(100, LONG_WAIT_MS);
            let answer = self.client.call(2, &request);
            let code = answer.responses[0].partitions[0].error_code;
            (code != ErrorCode::NotLeaderOrFollower.code()).then(|| got(&answer))
        })
    }

    /// Fetches, and has `act` bring what the fetch waits for.
    fn fetch_after(&mut self, act: impl FnOnce()) -> Got {
        let request = self.request(100, LONG_WAIT_MS);
        let asked = self.client.send(2, &request);
        self.client.assert_silent();
        act();
        got(&self.client.receive::<ShareFetchRequest>(2, asked))
    }

    fn acknowledge(&mut self, first_offset: i64, last_offset: i64, kind: i8) -> i16 {
        self.epoch += 1;
        let request = ShareAcknowledgeRequest {
            group_id: Some("g".into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            is_renew_ack: kind == RENEW,
            topics: vec![AcknowledgeTopic {
                topic_id: self.topic_id,
                partitions: vec![AcknowledgePartition {
                    partition_index: 0,
                    acknowledgement_batches: vec![share_acknowledge::AcknowledgementBatch {
                        first_offset,
                        last_offset,
                        acknowledge_types: vec![kind],
                    }],
                }],
            }],
        };
        let answer = self.client.call(if kind == RENEW { 2 } else { 1 }, &request);
        answer
            .responses
            .first()
            .map_or(answer.error_code, |topic| topic.partitions[0].error_code)
    }
}

fn got(answer: &ShareFetchResponse) -> Got {
    assert_eq!(answer.error_code, 0, "{answer:?}");
    let data = &answer.responses[0].partitions[0];
    assert_eq!(data.error_code, 0, "{answer:?}");
    let sent = records(&data.records);
    let ranges = data.acquired_records.iter();
    let got: Got = ranges
        .map(|it| (it.first_offset, it.last_offset, it.delivery_count))
        .collect();
    for offset in got.iter().flat_map(|(first, last, _)| *first..=*last) {
        assert!(
            sent.iter().any(|record| record.offset.0 == offset),
            "{offset} was not sent"
        );
    }
    got
}

fn records(records: &wire::Records) -> Vec<Record> {
    let all = batches(&records.to_bytes().unwrap());
    let records = all.flat_map(|batch| batch.unwrap().records(DecompressionLimit::default()).unwrap());
    records.map(Result::unwrap).collect()
}

fn create(node: &Node, name: &str, settings: &[(&str, &str)]) -> Uuid {
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            configs: settings.iter().map(config).collect(),
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    node.connect().call(7, &request).topics[0].topic_id
}

fn find_coordinator(client: &mut Client, key_type: i8) {
    let request = FindCoordinatorRequest {
        key: "g".into(),
        key_type,
        ..FindCoordinatorRequest::default()
    };
    assert_eq!(client.call(3, &request).error_code, 0);
}

#[test]
fn a_waiting_fetch_is_woken_by_an_append_a_release_and_the_end_of_a_connection() {
    let stage = Stage::new(&[]);
    let (mut a, mut b) = (stage.member("a"), stage.member("b"));
    assert_eq!(a.fetch_after(|| stage.append(10)), [(0, 9, 1)]);
    assert_eq!(
        b.fetch_after(|| assert_eq!(a.acknowledge(0, 3, RELEASE), 0)),
        [(0, 3, 2)]
    );
    assert_eq!(b.acknowledge(4, 4, ACCEPT), ErrorCode::InvalidRecordState.code());
    assert_eq!(b.fetch_after(|| drop(a)), [(4, 9, 2)]);
}

#[test]
fn a_lock_runs_out_after_the_time_that_the_group_has_now() {
    let stage = Stage::new(&[]);
    stage.append(10);
    let (mut a, mut b) = (stage.member("a"), stage.member("b"));
    assert_eq!(a.fetch(5), [(0, 4, 1)]);
    stage.set(&[("share.record.lock.duration.ms", "1000")]);
    assert_eq!(a.fetch(5), [(5, 9, 1)]);
    stage.set(&[("share.record.lock.duration.ms", "60000")]);
    assert_eq!(b.fetch(100), [(5, 9, 2)]);
    assert_eq!(a.acknowledge(5, 9, ACCEPT), ErrorCode::InvalidRecordState.code());
}

#[test]
fn a_restart_keeps_what_was_acknowledged_and_retention_moves_the_start() {
    let mut stage = Stage::new(&[]);
    stage.append(10);
    let mut a = stage.member("a");
    assert_eq!(a.fetch(8), [(0, 7, 1)]);
    assert_eq!(
        (a.acknowledge(3, 5, ACCEPT), a.acknowledge(6, 6, RELEASE)),
        (0, 0)
    );
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset: 2,
            }],
        }],
        timeout_ms: 10_000,
    };
    assert_eq!(a.client.call(2, &request).topics[0].partitions[0].error_code, 0);
    stage.node.restart();
    assert_eq!(stage.member("b").fetch(100), [(2, 2, 1), (6, 6, 2), (7, 9, 1)]);
}

#[test]
fn requests_out_of_turn_and_sessions_beyond_the_limit_are_refused() {
    let stage = Stage::new(&[]);
    let mut members = ["a", "b", "c", "d"].map(|id| stage.member(id));
    let ask = |member: &mut Member| {
        let request = member.request(1, 0);
        ErrorCode::from_code(
            member
                .client
                .call(
                    1,
                    &ShareFetchRequest {
                        share_acquire_mode: 0,
                        ..request
                    },
                )
                .error_code,
        )
        .unwrap()
    };
    let opened = members.each_mut().map(ask);
    assert_eq!(
        opened[2..],
        [ErrorCode::None, ErrorCode::ShareSessionLimitReached]
    );
    let [a, b, _, d] = &mut members;
    assert_eq!(ask(d), ErrorCode::ShareSessionNotFound);
    a.epoch = 7;
    assert_eq!(ask(a), ErrorCode::InvalidShareSessionEpoch);
    (b.epoch, d.epoch) = (-1, 0);
    assert_eq!((ask(b), ask(d)), (ErrorCode::None, ErrorCode::None));
    d.topic_id = Uuid([9; 16]);
    assert_eq!(d.acknowledge(0, 0, ACCEPT), ErrorCode::UnknownTopicId.code());
}

#[test]
fn a_group_that_reads_what_is_committed_waits_for_a_transaction_and_never_sees_an_aborted_one() {
    let stage = Stage::new(&[("share.isolation.level", "read_committed")]);
    let mut client = stage.node.connect();
    find_coordinator(&mut client, 1);
    let request = InitProducerIdRequest {
        transactional_id: Some("x".into()),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    let given = eventually(|| Some(client.call(5, &request)).filter(|given| given.error_code == 0));
    let producer = Producer {
        id: model::ProducerId(given.producer_id),
        epoch: model::ProducerEpoch(given.producer_epoch),
        base_sequence: 0,
    };
    let batch = BatchBuilder::new().with_producer(producer).transactional();
    assert_eq!(stage.produce(batch, 3, Some("x")), 0);
    stage.append(2);
    let abort = EndTxnRequest {
        transactional_id: "x".into(),
        producer_id: given.producer_id,
        producer_epoch: given.producer_epoch,
        committed: false,
    };
    let got = stage
        .member("a")
        .fetch_after(|| assert_eq!(client.call(5, &abort).error_code, 0));
    assert_eq!(got, [(3, 4, 1)]);
}

#[test]
fn records_that_are_given_up_wait_for_the_dead_letter_topic_even_over_a_restart() {
    let mut stage = Stage::new(&[
        ("errors.deadletterqueue.topic.name", "dlq.t"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
        ("share.delivery.count.limit", "2"),
    ]);
    stage.append(3);
    let mut a = stage.member("a");
    a.fetch(2);
    assert_eq!(
        (a.acknowledge(0, 0, REJECT), a.acknowledge(1, 1, RELEASE)),
        (0, 0)
    );
    assert_eq!((a.fetch(1), a.acknowledge(1, 1, RELEASE)), (vec![(1, 1, 2)], 0));
    stage.node.restart();
    let mut b = stage.member("b");
    assert_eq!(b.fetch(100), [(2, 2, 1)]);
    // They wait on when the last member has gone.
    drop(b);
    let waiting = || stage.metric("gracchus_share_dead_letters_waiting");
    eventually(|| {
        stage
            .metric("kafka_server_sharesessioncache_sharesessionscount")
            .filter(|it| it == "0")
    });
    assert_eq!(waiting().as_deref(), Some("2"));
    let letters = stage.dead_letters(2);
    let text = |letter: &Record| {
        let parts = letter
            .headers
            .iter()
            .map(|header| header.value)
            .chain([letter.value.clone()]);
        let parts: Vec<String> = parts
            .map(|part| String::from_utf8(part.unwrap().into()).unwrap())
            .collect();
        parts.join("|")
    };
    let expected = [
        "t|0|0|g|1|Offset rejected by client.|0",
        "t|0|1|g|2|Offset delivery count exceeded the threshold.|1",
    ];
    assert_eq!(letters.iter().map(text).collect::<Vec<_>>(), expected);
    eventually(|| waiting().is_none().then_some(()));
}

#[test]
fn a_damaged_record_is_not_copied_to_the_dead_letter_topic_under_a_new_checksum() {
    let stage = Stage::new(&[
        ("errors.deadletterqueue.topic.name", "dlq.t"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ]);
    stage.append(1);
    stage.append(1);
    let mut a = stage.member("a");
    assert_eq!(a.fetch(2), [(0, 1, 1)]);
    let segment = stage.node.dir().join("data/t-0/00000000000000000000.log");
    let bytes = std::fs::read(&segment).unwrap();
    // The first record's key, the length of its value, and the value.
    let key = bytes.windows(3).position(|it| it == b"k\x020").unwrap();
    let file = std::fs::File::options().write(true).open(segment).unwrap();
    file.write_all_at(b"9", key as u64 + 2).unwrap();
    assert_eq!(a.acknowledge(0, 1, REJECT), 0);
    let values: Vec<_> = stage.dead_letters(2).into_iter().map(|it| it.value).collect();
    assert_eq!(values, [None, Some("0".into())]);
}

#[test]
fn a_record_whose_lock_is_renewed_stays_with_its_member_for_the_time_that_holds_then() {
    let stage = Stage::new(&[]);
    stage.append(3);
    let (mut a, mut b) = (stage.member("a"), stage.member("b"));
    assert_eq!(a.fetch(3), [(0, 2, 1)]);
    assert_eq!(a.acknowledge(0, 0, RENEW), 0);
    stage.set(&[("share.record.lock.duration.ms", "1000")]);
    assert_eq!((a.acknowledge(1, 1, RENEW), a.acknowledge(2, 2, ACCEPT)), (0, 0));
    assert_eq!(b.fetch(100), [(1, 1, 2)]);
    assert_eq!(a.acknowledge(0, 0, ACCEPT), 0);
}

#[test]
fn a_session_that_outlives_its_member_hides_no_reset_and_no_deletion_of_the_group() {
    let changes: [&[fn(&Stage)]; 3] = [
        &[Stage::reset_offsets],
        &[Stage::delete_group],
        &[Stage::delete_group, Stage::reset_offsets],
    ];
    for change in changes {
        let stage = Stage::new(&[]);
        stage.append(10);
        let mut lingering = stage.member("a");
        assert_eq!(
            (lingering.fetch(100), lingering.acknowledge(0, 9, ACCEPT)),
            (vec![(0, 9, 1)], 0)
        );
        stage.leave();
        change.iter().for_each(|step| step(&stage));
        stage.join();
        stage.append(1);
        let (first, _, deliveries) = stage.member("b").fetch_reloaded()[0];
        assert_eq!((first, deliveries), (0, 1));
    }
}

#[test]
fn a_member_that_keeps_its_session_while_out_of_the_group_sees_a_reset() {
    let stage = Stage::new(&[]);
    stage.append(10);
    let mut member = stage.member("a");
    assert_eq!(member.fetch(100), [(0, 9, 1)]);
    assert_eq!(member.acknowledge(0, 9, ACCEPT), 0);
    stage.leave();
    stage.reset_offsets();
    stage.join();
    assert_eq!(member.fetch_reloaded(), [(0, 9, 1)]);
}

#[test]
fn a_delayed_write_does_not_move_the_start_offset_of_a_later_group_of_the_same_name() {
    let stage = Stage::new(&[]);
    let read = || {
        let request = read_state::ReadShareGroupStateRequest {
            group_id: "g".into(),
            topics: vec![read_state::ReadStateData {
                topic_id: stage.topic_id,
                partitions: vec![read_state::PartitionData::default()],
            }],
        };
        stage.node.connect().call(0, &request).results[0].partitions[0].clone()
    };
    let write = |loaded: &read_state::PartitionResult| {
        let request = write_state::WriteShareGroupStateRequest {
            group_id: "g".into(),
            topics: vec![write_state::WriteStateData {
                topic_id: stage.topic_id,
                partitions: vec![write_state::PartitionData {
                    state_epoch: loaded.state_epoch,
                    group_log_end: loaded.group_log_end,
                    start_offset: 100,
                    ..write_state::PartitionData::default()
                }],
            }],
        };
        stage.node.connect().call(1, &request).results[0].partitions[0].error_code
    };
    let earlier = read();
    stage.leave();
    stage.delete_group();
    stage.join();
    let later = read();
    assert_eq!(earlier.state_epoch, later.state_epoch);
    assert_eq!(write(&earlier), ErrorCode::FencedStateEpoch.code());
    assert_eq!((write(&later), read().start_offset), (0, 100));
}

#[test]
fn records_that_replace_those_lost_in_an_unclean_election_are_delivered() {
    let mut stage = Stage::new(&[]);
    let data = stage.node.dir().join("data");
    let segment = data.join("t-0/00000000000000000000.log");
    stage.append(5);
    let replicated = std::fs::metadata(&segment).unwrap().len();
    let mut member = stage.member("a");
    for first in [5, 10] {
        stage.append(5);
        let (from, ..) = member.fetch(100)[0];
        assert_eq!(member.acknowledge(from, first + 4, ACCEPT), 0);
    }

    // The next leader has only the first five records.
    stage.node.stop();
    let file = std::fs::File::options().write(true).open(&segment).unwrap();
    file.set_len(replicated).unwrap();
    for name in [
        ".kafka_cleanshutdown",
        "recovery-point-offset-checkpoint",
        "replication-offset-checkpoint",
    ] {
        std::fs::remove_file(data.join(name)).unwrap();
    }
    stage.node.restart();
    eventually(|| (stage.produce(BatchBuilder::new(), 20, None) == 0).then_some(()));
    assert_eq!(stage.member("b").fetch(100), [(5, 24, 1)]);
}

#[test]
fn a_setting_of_a_group_is_capped_when_the_brokers_bounds_have_narrowed() {
    let mut stage = Stage::new(&[("share.record.lock.duration.ms", "60000")]);
    let narrowed = [("group.share.max.record.lock.duration.ms", "40000")];
    stage.node.restart_with(&narrowed);
    // KAFKA-20835: the stale value does not block other changes.
    stage.set(&[("share.delivery.count.limit", "3")]);
    let mut member = stage.member("a");
    let request = member.request(1, 0);
    assert_eq!(
        member.client.call(2, &request).acquisition_lock_timeout_ms,
        40_000
    );
}

#[test]
fn a_session_keeps_few_partitions_that_the_broker_has_not_heard_of() {
    let stage = Stage::new(&[]);
    let mut a = stage.member("a");
    let mut add = |indexes: std::ops::Range<i32>| {
        let mut request = a.request(1, 0);
        let partitions = indexes.map(|partition_index| FetchPartition {
            partition_index,
            ..FetchPartition::default()
        });
        request.topics[0].partitions = partitions.collect();
        a.client.call(2, &request)
    };
    let told = add(0..251);
    assert_eq!(
        told.responses[0].partitions[250].error_code,
        ErrorCode::UnknownTopicOrPartition.code()
    );
    assert_eq!(
        add(251..252).error_code,
        ErrorCode::ShareSessionLimitReached.code()
    );
    assert_eq!(add(0..1).error_code, ErrorCode::ShareSessionNotFound.code());
}

#[test]
fn the_records_of_a_copy_are_delivered_behind_gaps_of_any_width() {
    let (stage, far) = (Stage::new(&[]), 1 << 40);
    crate::copies::make_copy(&stage.node, 0);
    let (mut member, mut end) = (stage.member("first"), 0);
    for offset in [5, 100_000, far] {
        assert_eq!(crate::copies::copy(&stage.node, end, &[offset]), 0);
        assert_eq!(member.fetch(10), [(offset, offset, 1)]);
        assert_eq!(member.acknowledge(offset, offset, ACCEPT), 0);
        end = offset + 1;
    }
}
