//! Transactions over sockets: by clients that add partitions first, and by those that do not (KIP-890).

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use model::{CONSUMER_OFFSETS, ErrorCode, ProducerEpoch, ProducerId, Uuid, partition_for_id};
use testkit::wait_until;
use wire::Records;
use wire::messages::add_offsets_to_txn::AddOffsetsToTxnRequest;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use wire::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::messages::delete_topics::DeleteTopicsRequest;
use wire::messages::describe_producers::{DescribeProducersRequest, TopicRequest};
use wire::messages::end_txn::EndTxnRequest;
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::list_transactions::ListTransactionsRequest;
use wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use wire::records::{BatchBuilder, DecompressionLimit, Producer, batches};

use crate::support::{Client, Node};

const CONCURRENT: i16 = ErrorCode::ConcurrentTransactions.code();
const ABORTABLE: i16 = ErrorCode::TransactionAbortable.code();
const INVALID_STATE: i16 = ErrorCode::InvalidTxnState.code();
const NOT_LEADER: i16 = ErrorCode::NotLeaderOrFollower.code();
const FENCED: i16 = ErrorCode::InvalidProducerEpoch.code();

/// A transactional producer on a connection of its own.
struct Writer {
    client: Client,
    topic: &'static str,
    topic_id: Uuid,
    id: &'static str,
    producer_id: i64,
    epoch: i16,
    sequence: i32,
    /// How often its records and offsets were told to come again.
    refusals: usize,
}

impl Writer {
    fn new(node: &Node, topic_id: Uuid, id: &'static str) -> Writer {
        Writer::within(node, topic_id, id, 60_000)
    }

    fn within(node: &Node, topic_id: Uuid, id: &'static str, transaction_timeout_ms: i32) -> Writer {
        let mut writer = Writer {
            client: node.connect(),
            topic: "t",
            topic_id,
            id,
            producer_id: -1,
            epoch: -1,
            sequence: 0,
            refusals: 0,
        };
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms,
            ..InitProducerIdRequest::default()
        };
        let given = again(|| {
            let given = writer.client.call(5, &request);
            (given.error_code, given)
        });
        assert_eq!(given.error_code, 0);
        (writer.producer_id, writer.epoch) = (given.producer_id, given.producer_epoch);
        writer
    }

    fn send(&mut self, version: i16, value: &str) -> i16 {
        let producer = Producer {
            id: ProducerId(self.producer_id),
            epoch: ProducerEpoch(self.epoch),
            base_sequence: self.sequence,
        };
        let mut batch = BatchBuilder::new().with_producer(producer).transactional();
        let now_ms = broker::dispatch::now_ms();
        batch.append(now_ms, None, Some(value.as_bytes()), &[]).unwrap();
        let request = ProduceRequest {
            transactional_id: Some(self.id.into()),
            acks: -1,
            timeout_ms: 10_000,
            topic_data: vec![TopicProduceData {
                name: self.topic.into(),
                topic_id: self.topic_id,
                partition_data: vec![PartitionProduceData {
                    index: 0,
                    records: Some(Records::from(batch.build().unwrap())),
                    ..Default::default()
                }],
            }],
        };
        let code = again(|| {
            let answer = self.client.call(version, &request);
            let code = answer.responses[0].partition_responses[0].error_code;
            self.refusals += usize::from(code == CONCURRENT);
            (code, code)
        });
        self.sequence += i32::from(code == 0);
        code
    }

    fn add_partition(&mut self) {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.id.into(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic {
                name: self.topic.into(),
                partitions: vec![0],
            }],
            ..AddPartitionsToTxnRequest::default()
        };
        let added = self.client.call(3, &request);
        let added = &added.results_by_topic_v3_and_below[0].results_by_partition[0];
        assert_eq!(added.partition_error_code, 0);
    }

    fn offset_commit(&self) -> TxnOffsetCommitRequest {
        TxnOffsetCommitRequest {
            transactional_id: self.id.into(),
            group_id: "g".into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: "t".into(),
                topic_id: self.topic_id,
                partitions: vec![TxnOffsetCommitRequestPartition {
                    partition_index: 0,
                    committed_offset: 7,
                    ..TxnOffsetCommitRequestPartition::default()
                }],
            }],
            ..TxnOffsetCommitRequest::default()
        }
    }

    fn commit_offset(&mut self, version: i16) -> i16 {
        let request = self.offset_commit();
        again(|| {
            let answer = self.client.call(version, &request);
            let code = answer.topics[0].partitions[0].error_code;
            self.refusals += usize::from(code == CONCURRENT);
            (code, code)
        })
    }

    /// What `t` and the offsets of `g` say to a marker that commits, by the second protocol.
    fn mark(&mut self, producer_epoch: i16, coordinator_epoch: i32) -> Vec<i16> {
        let places = [("t", 0), (CONSUMER_OFFSETS, partition_for_id("g", 2))];
        let topics = places.map(|(name, index)| WritableTxnMarkerTopic {
            name: name.into(),
            partition_indexes: vec![index],
        });
        let markers = vec![WritableTxnMarker {
            producer_id: self.producer_id,
            producer_epoch,
            transaction_result: true,
            topics: topics.into(),
            coordinator_epoch,
            transaction_version: 2,
        }];
        let answer = self.client.call(2, &WriteTxnMarkersRequest { markers });
        let topics = answer.markers[0].topics.iter();
        topics.map(|topic| topic.partitions[0].error_code).collect()
    }

    fn end(&mut self, version: i16, committed: bool) -> i16 {
        let request = EndTxnRequest {
            transactional_id: self.id.into(),
            producer_id: self.producer_id,
            producer_epoch: self.epoch,
            committed,
        };
        let answer = again(|| {
            let answer = self.client.call(version, &request);
            (answer.error_code, answer)
        });
        if version >= 5 && answer.error_code == 0 {
            (self.producer_id, self.epoch, self.sequence) = (answer.producer_id, answer.producer_epoch, 0);
        }
        answer.error_code
    }
}

/// Asks until no other step of the transaction is under way, as clients do.
fn again<R>(mut ask: impl FnMut() -> (i16, R)) -> R {
    for _ in 0..2_000 {
        let (code, answer) = ask();
        if code != CONCURRENT {
            return answer;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("a step of the transaction never ends");
}

fn start() -> (Node, Client, Uuid) {
    start_with(&[])
}

const UNVERIFIED: (&str, &str) = ("transaction.partition.verification.enable", "false");

fn start_with(more: &[(&str, &str)]) -> (Node, Client, Uuid) {
    let usual = [
        ("group.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "2"),
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.num.partitions", "2"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
    ];
    let node = Node::start(&[&usual, more].concat());
    let mut client = node.connect();
    for key_type in [0, 1] {
        let request = FindCoordinatorRequest {
            key: "any".into(),
            key_type,
            ..FindCoordinatorRequest::default()
        };
        assert_eq!(client.call(3, &request).error_code, 0);
    }
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: "t".into(),
            num_partitions: 1,
            replication_factor: 1,
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    let id = client.call(7, &request).topics[0].topic_id;
    (node, client, id)
}

/// The values that readers see: committed ones, or all.
fn read(client: &mut Client, topic_id: Uuid, committed: bool) -> Vec<String> {
    let request = FetchRequest {
        max_bytes: 1 << 20,
        isolation_level: i8::from(committed),
        topics: vec![FetchTopic {
            topic_id,
            partitions: vec![FetchPartition {
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let answer = client.call(16, &request);
    let data = &answer.responses[0].partitions[0];
    assert_eq!(data.error_code, 0);
    let mut aborted: Vec<(i64, i64)> = data
        .aborted_transactions
        .iter()
        .flatten()
        .map(|aborted| (aborted.producer_id, aborted.first_offset))
        .collect();
    let bytes = data.records.as_ref().unwrap().to_bytes().unwrap();
    let mut values = Vec::new();
    for batch in batches(&bytes).map_while(Result::ok) {
        let header = *batch.header();
        let ended = aborted.iter().position(|(producer, first)| {
            *producer == header.producer_id.0 && *first <= header.base_offset.0
        });
        if header.attributes.is_control() {
            // The marker of that very transaction: what its producer writes next is another one.
            ended.map(|ended| aborted.remove(ended));
        }
        if header.attributes.is_control() || ended.is_some() {
            continue;
        }
        for record in batch.records(DecompressionLimit::default()).unwrap() {
            let value: Bytes = record.unwrap().value.unwrap();
            values.push(String::from_utf8(value.to_vec()).unwrap());
        }
    }
    values
}

#[test]
fn readers_of_what_is_committed_see_whole_transactions_and_no_others() {
    let (node, mut client, topic) = start();
    let mut writer = Writer::new(&node, topic, "w");
    assert_eq!(writer.send(13, "a"), 0);
    assert_eq!(writer.send(13, "b"), 0);
    assert_eq!(read(&mut client, topic, true), Vec::<String>::new());
    assert_eq!(read(&mut client, topic, false), ["a", "b"]);
    assert_eq!(writer.end(5, true), 0);
    // Who writes again waits for the markers of before, and with them readers.
    assert_eq!(writer.send(13, "c"), 0);
    assert_eq!(read(&mut client, topic, true), ["a", "b"]);
    assert_eq!(writer.end(5, false), 0);
    assert_eq!(writer.send(13, "d"), 0);
    assert_eq!(writer.end(5, true), 0);
    wait_until(|| read(&mut client, topic, true) == ["a", "b", "d"]);
    assert_eq!(read(&mut client, topic, false), ["a", "b", "c", "d"]);
    let listed = client.call(2, &ListTransactionsRequest::default());
    assert_eq!(&*listed.transaction_states[0].transactional_id, "w");
}

#[test]
fn a_partition_that_a_marker_names_again_is_marked_once() {
    let (_node, mut client, _) = start();
    let topic = WritableTxnMarkerTopic {
        name: "t".into(),
        partition_indexes: vec![0; 50],
    };
    let markers = vec![WritableTxnMarker {
        producer_id: 7,
        topics: vec![topic; 2],
        ..WritableTxnMarker::default()
    }];
    let answer = client.call(1, &WriteTxnMarkersRequest { markers });
    let told = answer.markers[0]
        .topics
        .iter()
        .flat_map(|topic| &topic.partitions);
    assert_eq!(told.count(), 1);
}

#[test]
fn an_older_producer_adds_its_partitions_first() {
    let (node, _client, topic) = start();
    let mut writer = Writer::new(&node, topic, "old");
    assert_eq!(writer.send(10, "a"), INVALID_STATE);
    assert_eq!(writer.send(11, "a"), ABORTABLE);
    writer.add_partition();
    assert_eq!(writer.send(10, "a"), 0);
    assert_eq!(writer.end(4, true), 0);
    assert_eq!(writer.end(4, true), 0, "the answer may have got lost");
    assert_eq!(writer.end(4, false), INVALID_STATE);
}

#[test]
fn a_producer_that_was_replaced_writes_nothing_more() {
    let (node, mut client, topic) = start();
    let mut first = Writer::new(&node, topic, "w");
    assert_eq!(first.send(13, "lost"), 0);
    let mut second = Writer::new(&node, topic, "w");
    assert_eq!(first.send(13, "late"), FENCED);
    assert_eq!(second.send(13, "kept"), 0);
    assert_eq!(second.end(5, true), 0);
    wait_until(|| read(&mut client, topic, true) == ["kept"]);
}

fn committed(client: &mut Client) -> (i16, i64) {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: "g".into(),
            topics: Some(vec![OffsetFetchRequestTopics {
                name: "t".into(),
                partition_indexes: vec![0],
                ..OffsetFetchRequestTopics::default()
            }]),
            ..OffsetFetchRequestGroup::default()
        }],
        require_stable: true,
        ..OffsetFetchRequest::default()
    };
    let answer = client.call(8, &request);
    let partition = &answer.groups[0].topics[0].partitions[0];
    (partition.error_code, partition.committed_offset)
}

#[test]
fn offsets_join_a_transaction_before_anybody_has_looked_for_a_group() {
    let node = Node::start(&[
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
    ]);
    let request = FindCoordinatorRequest {
        key: "w".into(),
        key_type: 1,
        ..FindCoordinatorRequest::default()
    };
    assert_eq!(node.connect().call(3, &request).error_code, 0);
    let mut writer = Writer::new(&node, Uuid::default(), "w");
    let request = AddOffsetsToTxnRequest {
        transactional_id: "w".into(),
        producer_id: writer.producer_id,
        producer_epoch: writer.epoch,
        group_id: "g".into(),
    };
    assert_eq!(writer.client.call(3, &request).error_code, 0);
}

#[test]
fn offsets_take_effect_with_their_transaction() {
    let (node, mut client, topic) = start();
    let mut writer = Writer::new(&node, topic, "w");
    let unstable = (ErrorCode::UnstableOffsetCommit.code(), -1);
    for (version, end, commits, before) in [(3, 4, false, -1), (5, 5, true, -1), (3, 4, true, 7)] {
        if version == 3 {
            let request = AddOffsetsToTxnRequest {
                transactional_id: "w".into(),
                producer_id: writer.producer_id,
                producer_epoch: writer.epoch,
                group_id: "g".into(),
            };
            let code = again(|| {
                let code = writer.client.call(3, &request).error_code;
                (code, code)
            });
            assert_eq!(code, 0);
        }
        assert_eq!(writer.commit_offset(version), 0);
        assert_eq!(committed(&mut client), unstable);
        assert_eq!(writer.end(end, commits), 0);
        let after = if commits { 7 } else { before };
        wait_until(|| committed(&mut client) == (0, after));
    }
}

#[test]
fn offsets_name_their_topics_by_id_from_version_6_on() {
    let (node, mut client, topic) = start();
    let mut writer = Writer::new(&node, Uuid([9; 16]), "w");
    assert_eq!(writer.commit_offset(6), ErrorCode::UnknownTopicId.code());
    writer.topic_id = topic;
    assert_eq!((writer.commit_offset(6), writer.end(5, true)), (0, 0));
    wait_until(|| committed(&mut client) == (0, 7));
}

#[test]
fn each_transaction_of_a_request_to_add_partitions_has_its_own_answer() {
    let (node, mut client, topic) = start();
    let mut ask = |writers: &[Writer; 2], verify_only: [bool; 2]| {
        let transactions =
            writers
                .iter()
                .zip(verify_only)
                .map(|(it, verify_only)| AddPartitionsToTxnTransaction {
                    transactional_id: it.id.into(),
                    producer_id: it.producer_id,
                    producer_epoch: it.epoch,
                    verify_only,
                    topics: vec![AddPartitionsToTxnTopic {
                        name: "t".into(),
                        partitions: vec![0],
                    }],
                });
        let request = AddPartitionsToTxnRequest {
            transactions: transactions.collect(),
            ..AddPartitionsToTxnRequest::default()
        };
        let results = client.call(5, &request).results_by_transaction;
        ["v", "w"].map(|id| {
            let own = results.iter().find(|it| &*it.transactional_id == id).unwrap();
            own.topic_results[0].results_by_partition[0].partition_error_code
        })
    };
    let writers = ["v", "w"].map(|id| Writer::new(&node, topic, id));
    assert_eq!(ask(&writers, [false, true]), [0, ABORTABLE]);
    assert_eq!(ask(&writers, [true, false]), [0, 0]);
}

#[test]
fn a_marker_that_comes_again_does_not_end_the_next_transaction() {
    let (node, mut client, topic) = start();
    let mut writer = Writer::new(&node, topic, "w");
    assert_eq!(writer.send(13, "kept"), 0);
    assert_eq!(writer.end(5, true), 0);
    assert_eq!(writer.mark(1, 0), [0, 0], "nothing has begun since");
    assert_eq!(writer.send(13, "aborted"), 0);
    assert_eq!(writer.commit_offset(5), 0);
    assert_eq!(writer.mark(1, 0), [FENCED; 2]);
    assert_eq!(writer.end(5, false), 0);
    wait_until(|| committed(&mut client) == (0, -1));
    assert_eq!(read(&mut client, topic, true), ["kept"]);
}

#[test]
fn offsets_tell_who_is_fenced_as_any_partition_does() {
    let (node, _client, topic) = start();
    let mut writer = Writer::new(&node, topic, "w");
    assert_eq!(writer.mark(3, 5), [0, 0]);
    assert_eq!(writer.mark(2, 5), [FENCED; 2]);
    assert_eq!(
        writer.mark(4, 4),
        [ErrorCode::TransactionCoordinatorFenced.code(); 2]
    );
    assert_eq!(writer.commit_offset(5), FENCED);
}

#[test]
fn a_coordinator_whose_successor_has_written_a_marker_vouches_for_nothing() {
    let (node, _client, topic) = start();
    let mut writer = Writer::new(&node, topic, "old");
    writer.add_partition();
    // As on a broker that has not heard yet that another one coordinates, and has ended the transaction.
    assert_eq!(writer.mark(0, 1), [0, 0]);
    assert_eq!(writer.send(11, "late"), ErrorCode::NotEnoughReplicas.code());
    assert_eq!(writer.commit_offset(3), ErrorCode::CoordinatorNotAvailable.code());
}

#[test]
fn without_verification_older_producers_are_believed() {
    let (node, mut client, topic) = start_with(&[UNVERIFIED]);
    let mut writer = Writer::new(&node, topic, "old");
    writer.add_partition();
    assert_eq!(writer.send(11, "a"), 0);
    assert_eq!(writer.end(4, true), 0);
    wait_until(|| read(&mut client, topic, true) == ["a"]);
    assert_eq!(writer.commit_offset(3), 0, "though it has not added them");
}

#[test]
fn a_transaction_of_the_second_protocol_begins_with_sequence_zero() {
    let (node, _client, topic) = start();
    let mut writer = Writer::new(&node, topic, "w");
    writer.sequence = 1;
    assert_eq!(
        writer.send(13, "second"),
        ErrorCode::OutOfOrderSequenceNumber.code()
    );
    writer.sequence = 0;
    assert_eq!([writer.send(13, "first"), writer.send(13, "second")], [0, 0]);
}

#[test]
fn after_a_marker_in_a_log_with_deleted_records_only_the_second_protocol_needs_sequence_zero() {
    let (node, mut client, topic) = start();
    let mut new = Writer::new(&node, topic, "w");
    assert_eq!([new.send(13, "a"), new.end(5, true)], [0, 0]);
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset: 1,
            }],
        }],
        timeout_ms: 10_000,
    };
    assert_eq!(client.call(2, &request).topics[0].partitions[0].low_watermark, 1);
    new.sequence = 1;
    assert_eq!(new.send(13, "early"), ErrorCode::OutOfOrderSequenceNumber.code());

    let mut old = Writer::new(&node, topic, "old");
    assert_eq!(old.mark(old.epoch, 0), [0, 0]);
    old.add_partition();
    old.sequence = 7;
    assert_eq!(old.send(11, "b"), 0);
}

#[test]
fn a_transaction_that_follows_another_at_once_is_not_told_to_come_again() {
    let (node, _client, topic) = start_with(&[("add.partitions.to.txn.retry.backoff.max.ms", "9000")]);
    let mut writer = Writer::new(&node, topic, "w");
    for _ in 0..20 {
        assert_eq!([writer.send(13, "v"), writer.end(5, true)], [0, 0]);
        assert_eq!([writer.commit_offset(5), writer.end(5, true)], [0, 0]);
    }
    assert_eq!(writer.refusals, 0);
    for _ in 0..20 {
        writer.add_partition();
        assert_eq!(writer.end(4, true), 0);
    }
}

/// Transactions are suspected after a second.
const SUSPICIOUS: [(&str, &str); 3] = [
    UNVERIFIED,
    ("transaction.max.timeout.ms", "850"),
    (
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "50",
    ),
];

fn aborted_as_hanging(node: &Node) -> u64 {
    node.broker()
        .metrics()
        .hanging_transactions_aborted
        .load(Ordering::Relaxed)
}

#[test]
fn records_and_offsets_that_no_coordinator_will_end_are_aborted_by_their_leader() {
    let (node, mut client, topic) = start_with(&SUSPICIOUS);
    let mut late = Writer::within(&node, topic, "late", 850);
    assert_eq!([late.send(11, "hangs"), late.commit_offset(3)], [0, 0]);
    wait_until(|| aborted_as_hanging(&node) == 2);
    assert_eq!(committed(&mut client), (0, -1));
    assert_eq!(open_in(&mut client, "t"), []);
    assert_eq!(read(&mut client, topic, true), Vec::<String>::new());
}

// KAFKA-20716. An unclean election that loses a marker leaves the same as an unverified write does.
#[test]
fn a_transaction_without_a_marker_is_not_committed_with_the_next_one() {
    let (node, mut client, topic) = start_with(&[UNVERIFIED]);
    let mut earlier = Writer::new(&node, topic, "w");
    assert_eq!([earlier.send(11, "aborted"), earlier.commit_offset(3)], [0, 0]);
    let mut next = Writer::new(&node, topic, "w");
    assert_eq!((next.producer_id, next.epoch), (earlier.producer_id, 1));
    assert_eq!(next.send(13, "committed"), 0);
    next.topic_id = super::rights::try_create(&mut client, "other").topic_id;
    assert_eq!((next.commit_offset(6), next.end(5, true)), (0, 0));
    wait_until(|| !read(&mut client, topic, true).is_empty() && committed(&mut client).0 == 0);
    assert_eq!(read(&mut client, topic, true), ["committed"]);
    assert_eq!(committed(&mut client), (0, -1));
}

#[test]
fn no_offset_is_stored_for_a_topic_that_is_deleted_during_the_commit() {
    let (mut node, _, topic) = start_with(&[
        ("add.partitions.to.txn.retry.backoff.max.ms", "60000"),
        // With inline writes, the commit then begins before the deletion does.
        ("num.network.threads", "1"),
    ]);
    node.restart_with_inline_writes();
    let mut client = node.connect();
    let mut other = broker_with(&node, "elsewhere", &[]);
    let mut writer = Writer::new(&node, topic, "w");
    writer.topic = "elsewhere";
    writer.add_partition();
    // The commit of the offset waits for this transaction, whose marker waits for the broker.
    other.stop();
    assert_eq!(writer.end(5, true), 0);
    let request = writer.offset_commit();
    let sent = writer.client.send(5, &request);
    writer.client.assert_silent();
    let delete = DeleteTopicsRequest {
        topic_names: vec!["t".into(), "elsewhere".into()],
        timeout_ms: 10_000,
        ..DeleteTopicsRequest::default()
    };
    assert_eq!(client.call(5, &delete).responses[0].error_code, 0);
    let response = writer.client.receive::<TxnOffsetCommitRequest>(5, sent);
    assert_eq!(response.topics[0].partitions[0].error_code, 0);
    assert_eq!(writer.end(5, true), 0);
    wait_until(|| committed(&mut client).0 == 0);
    assert_eq!(committed(&mut client), (0, -1));
}

/// The producers that have a transaction open in a topic, and their hosts.
fn open_in(client: &mut Client, topic: &str) -> Vec<(i64, String)> {
    let described = client.call(0, &producers_of(topic));
    let producers = described.topics[0].partitions[0].active_producers.iter();
    let open = producers.filter(|it| it.current_txn_start_offset >= 0);
    open.map(|it| (it.producer_id, it.origin_host.to_string()))
        .collect()
}

fn producers_of(topic: &str) -> DescribeProducersRequest {
    DescribeProducersRequest {
        topics: vec![TopicRequest {
            name: topic.into(),
            partition_indexes: vec![0],
        }],
        asks_for_origins: true,
    }
}

/// A second broker that alone has the partitions of a new topic.
fn broker_with(node: &Node, topic: &str, more: &[(&str, &str)]) -> Node {
    let other = node.another_broker("2", more);
    let assignment = CreatableReplicaAssignment {
        partition_index: 0,
        broker_ids: vec![2],
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: topic.into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![assignment],
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    assert_eq!(other.connect().call(7, &request).topics[0].error_code, 0);
    other
}

#[test]
fn an_old_transaction_stays_open_for_as_long_as_its_coordinator_has_it() {
    // The coordinator allows a minute; the leader suspects after a second.
    let (node, _client, topic) = start();
    let leader = broker_with(&node, "elsewhere", &SUSPICIOUS);
    let [mut slow, mut late] = ["slow", "late"].map(|id| Writer {
        topic: "elsewhere",
        ..Writer::new(&node, topic, id)
    });
    // The controller's own broker has heard of the topic when it can tell of it.
    wait_until(|| {
        node.connect().call(0, &producers_of("elsewhere")).topics[0].partitions[0].error_code == NOT_LEADER
    });
    slow.add_partition();
    // It has a transaction, but not with this partition.
    late.topic = "t";
    late.add_partition();
    late.topic = "elsewhere";
    for writer in [&mut slow, &mut late] {
        writer.client = leader.connect();
        wait_until(|| writer.send(11, "v") == 0);
    }
    wait_until(|| aborted_as_hanging(&leader) > 0);
    let open = open_in(&mut leader.connect(), "elsewhere");
    assert_eq!(open, [(slow.producer_id, "127.0.0.1".to_owned())]);
}

#[test]
fn an_unstable_version_is_served_where_that_is_asked_for_and_two_phase_commit_is_not() {
    let init = |enable2_pc: bool| InitProducerIdRequest {
        transactional_id: enable2_pc.then(|| "t".into()),
        enable2_pc,
        ..InitProducerIdRequest::default()
    };
    let newest = |client: &mut Client| {
        let apis = client.api_versions().api_keys;
        apis.iter().find(|api| api.api_key == 22).unwrap().max_version
    };
    let node = Node::start(&[]);
    let mut client = node.connect();
    assert_eq!(newest(&mut client), 5);
    client.send(6, &init(false));
    client.assert_closed();

    let node = Node::start(&[("unstable.api.versions.enable", "true")]);
    let mut client = node.connect();
    assert_eq!(newest(&mut client), 6);
    let answer = client.call(6, &init(false));
    assert_eq!((answer.error_code, answer.ongoing_txn_producer_id), (0, -1));
    assert_eq!(
        client.call(6, &init(true)).error_code,
        ErrorCode::TransactionalIdAuthorizationFailed.code()
    );
}

#[test]
fn a_transaction_takes_no_offset_of_a_copy_but_ends_what_it_began_before() {
    let (node, mut client, topic_id) = start();
    let mut early = Writer::new(&node, topic_id, "early");
    assert_eq!(early.send(12, "before"), 0);
    crate::copies::make_copy(&node, 1);
    assert_eq!(early.end(5, true), 0);
    wait_until(|| read(&mut client, topic_id, true) == ["before"]);

    let mut late = Writer::new(&node, topic_id, "late");
    late.add_partition();
    assert_eq!(late.send(11, "refused"), ErrorCode::PolicyViolation.code());
    assert_eq!(late.end(3, false), 0);
    // Answered once the markers of the transaction before are through.
    Writer::new(&node, topic_id, "late");
    assert_eq!(crate::copies::copy(&node, 2, &[2]), 0);
}

/// With KIP-890 a producer can write a whole transaction through the new coordinator, and then commit it at the old one.
#[test]
fn a_coordinator_that_may_be_deposed_returns_no_fatal_error_to_a_current_producer() {
    let mut controller = Node::start(&[]);
    let settings = [
        ("broker.heartbeat.interval.ms", "200"),
        ("broker.session.timeout.ms", "1000"),
        ("controlled.shutdown.enable", "false"),
    ];
    let coordinator = broker_with(&controller, "__transaction_state", &settings);
    let request = InitProducerIdRequest {
        transactional_id: Some("id".into()),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    wait_until(|| coordinator.connect().call(5, &request).error_code == 0);
    let [mut zombie, mut current] = [(); 2].map(|()| Writer::new(&coordinator, Uuid::default(), "id"));
    wait_until(|| current.end(5, true) == INVALID_STATE);

    controller.stop();
    let not_coordinator = ErrorCode::NotCoordinator.code();
    wait_until(|| current.end(5, true) == not_coordinator);
    assert_eq!(zombie.end(5, true), ErrorCode::ProducerFenced.code());
    // Only a successor could know this partition, epoch or id.
    let mut client = coordinator.connect();
    let (same, later) = (current.epoch, current.epoch + 1);
    for (id, producer_epoch, verify_only) in [
        ("id", same, true),
        ("id", later, true),
        ("id", later, false),
        ("new", 0, false),
    ] {
        let request = AddPartitionsToTxnRequest {
            transactions: vec![AddPartitionsToTxnTransaction {
                transactional_id: id.into(),
                producer_id: current.producer_id,
                producer_epoch,
                verify_only,
                topics: vec![AddPartitionsToTxnTopic {
                    name: "__transaction_state".into(),
                    partitions: vec![0],
                }],
            }],
            ..AddPartitionsToTxnRequest::default()
        };
        let response = client.call(5, &request);
        let result = &response.results_by_transaction[0].topic_results[0].results_by_partition[0];
        assert_eq!(result.partition_error_code, not_coordinator, "{request:?}");
    }
}
