//! A running broker compacts what is to be compacted, and says the same afterwards.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use wire::messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use wire::messages::offset_fetch::{OffsetFetchRequest, OffsetFetchRequestTopic};
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use wire::records::{BatchBuilder, Record, batches};

use super::configs::{BROKER, alter};
use super::support::{Client, Node};

/// Compaction looks often, and finds segments that are closed after a moment.
const EAGER: [(&str, &str); 6] = [
    ("log.cleaner.backoff.ms", "20"),
    ("log.cleaner.min.cleanable.ratio", "0.01"),
    ("log.roll.ms", "1"),
    ("log.retention.ms", "-1"),
    ("offsets.topic.num.partitions", "1"),
    ("offsets.topic.replication.factor", "1"),
];

fn create(client: &mut Client, configs: &[(&str, &str)]) {
    let configs = configs.iter().map(|(name, value)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some((*value).into()),
    });
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: 1,
        replication_factor: 1,
        configs: configs.collect(),
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    assert_eq!(client.call(7, &request).topics[0].error_code, 0);
}

pub(crate) fn produce(client: &mut Client, records: Bytes) {
    assert_eq!(try_produce(client, records), 0);
}

/// Yields the error code.
pub(crate) fn try_produce(client: &mut Client, records: Bytes) -> i16 {
    let produced = client.call(12, &produce_request(records));
    produced.responses[0].partition_responses[0].error_code
}

pub(crate) fn produce_request(records: Bytes) -> ProduceRequest {
    let data = PartitionProduceData {
        index: 0,
        records: Some(records.into()),
        ..Default::default()
    };
    ProduceRequest {
        acks: -1,
        timeout_ms: 10_000,
        topic_data: vec![TopicProduceData {
            name: "t".into(),
            partition_data: vec![data],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

pub(crate) fn fetch(client: &mut Client, topic: &str, offset: i64) -> PartitionData {
    let partition = FetchPartition {
        fetch_offset: offset,
        partition_max_bytes: 10 << 20,
        ..FetchPartition::default()
    };
    let request = FetchRequest {
        topics: vec![FetchTopic {
            topic: topic.into(),
            partitions: vec![partition],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    client.call(12, &request).responses.remove(0).partitions.remove(0)
}

/// All that a consumer finds in the only partition of a topic.
pub(crate) fn read(client: &mut Client, topic: &str) -> Vec<Record> {
    let (mut found, mut offset) = (Vec::new(), 0);
    loop {
        let partition = fetch(client, topic, offset);
        assert_eq!(partition.error_code, 0);
        let bytes = partition.records.as_ref().unwrap().to_bytes().unwrap();
        if bytes.is_empty() {
            return found;
        }
        for batch in batches(&bytes).map_while(Result::ok) {
            offset = batch.header().next_offset().0;
            found.extend(batch.records(Default::default()).unwrap().map(Result::unwrap));
        }
    }
}

/// Reads until no more than so many records are left.
fn wait_for(client: &mut Client, topic: &str, most: usize) -> Vec<Record> {
    let began = Instant::now();
    loop {
        let records = read(client, topic);
        if records.len() <= most {
            return records;
        }
        assert!(
            began.elapsed() < testkit::PATIENCE,
            "{} records are left",
            records.len()
        );
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_compacted_topic_comes_down_to_the_newest_record_of_each_key() {
    let mut node = Node::start(&EAGER);
    let mut client = node.connect();
    create(
        &mut client,
        &[("cleanup.policy", "compact"), ("delete.retention.ms", "0")],
    );
    let mut send = |n: i64, key: i64, value: Option<&str>| {
        let (mut builder, key) = (BatchBuilder::new(), format!("k{key}"));
        builder
            .append(n * 10, Some(key.as_bytes()), value.map(str::as_bytes), &[])
            .unwrap();
        produce(&mut client, builder.build().unwrap());
    };
    for n in 0..100 {
        send(n, n % 7, (n != 98).then(|| format!("v{n}")).as_deref());
    }
    // What is deleted goes with a later cleaning. One key is also in the segment that is appended to.
    let (mut reader, mut end) = (node.connect(), 100);
    let left = loop {
        send(end, 1, Some("last"));
        end += 1;
        std::thread::sleep(Duration::from_millis(50));
        let left = read(&mut reader, "t");
        if left.len() <= 7 {
            break left;
        }
        assert!(end < 2000, "{} records are left", left.len());
    };
    let text = |bytes: Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    let newest: BTreeMap<String, (i64, Option<String>)> = left
        .into_iter()
        .map(|record| {
            (
                text(record.key.unwrap()),
                (record.offset.0, record.value.map(text)),
            )
        })
        .collect();
    let expected = (93..98).map(|n| (format!("k{}", n % 7), (n, Some(format!("v{n}")))));
    let last = ("k1".to_owned(), (end - 1, Some("last".to_owned())));
    assert_eq!(newest, expected.chain([last]).collect());
    let checkpoint = node.dir().join("data/cleaner-offset-checkpoint");
    let checkpoint = std::fs::read_to_string(checkpoint).unwrap();
    assert!(checkpoint.contains("\nt 0 "), "{checkpoint}");
    node.restart();
    assert!(read(&mut node.connect(), "t").len() <= 7);
}

#[test]
fn committed_offsets_are_compacted_and_still_known_after_a_restart() {
    let mut node = Node::start(&EAGER);
    let mut client = node.connect();
    create(&mut client, &[]);
    let find = FindCoordinatorRequest {
        key: "g".into(),
        ..FindCoordinatorRequest::default()
    };
    assert_eq!(client.call(3, &find).error_code, 0);
    for committed_offset in 0..60 {
        let partition = OffsetCommitRequestPartition {
            partition_index: 0,
            committed_offset,
            ..OffsetCommitRequestPartition::default()
        };
        let request = OffsetCommitRequest {
            group_id: "g".into(),
            topics: vec![OffsetCommitRequestTopic {
                name: "t".into(),
                partitions: vec![partition],
                ..OffsetCommitRequestTopic::default()
            }],
            ..OffsetCommitRequest::default()
        };
        let committed = client.call(8, &request);
        assert_eq!(committed.topics[0].partitions[0].error_code, 0);
        // Another segment.
        std::thread::sleep(Duration::from_millis(2));
    }
    wait_for(&mut client, "__consumer_offsets", 5);
    node.restart();
    let request = OffsetFetchRequest {
        group_id: "g".into(),
        topics: Some(vec![OffsetFetchRequestTopic {
            name: "t".into(),
            partition_indexes: vec![0],
        }]),
        ..OffsetFetchRequest::default()
    };
    let fetched = node.connect().call(7, &request);
    assert_eq!(fetched.topics[0].partitions[0].committed_offset, 59);
}

#[test]
fn compaction_follows_its_settings_while_the_node_runs() {
    for (name, never, now) in [
        ("log.cleaner.threads", "0", "2"),
        ("log.cleaner.io.max.bytes.per.second", "0.001", "1000000"),
    ] {
        let node = Node::start(&[&EAGER[..], &[(name, never)]].concat());
        let mut client = node.connect();
        create(&mut client, &[("cleanup.policy", "compact")]);
        for n in 0..10 {
            let mut builder = BatchBuilder::new();
            builder.append(n * 10, Some(b"key"), Some(b"value"), &[]).unwrap();
            produce(&mut client, builder.build().unwrap());
        }
        assert_eq!(read(&mut client, "t").len(), 10, "{name}");
        alter(&mut client, BROKER, "", &[(name, Some(now))]);
        wait_for(&mut client, "t", 2);
    }
}
