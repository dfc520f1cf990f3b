//! Nodes on directories that releases 3 of Apache Kafka have left: `tests/golden`.

use std::path::Path;

use broker::config::NodeConfig;
use broker::{Broker, StartError};
use bytes::Bytes;
use storage::MetaProperties;
use tempfile::TempDir;
use testkit::wait_until;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::init_producer_id::InitProducerIdRequest;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use wire::messages::offset_fetch::OffsetFetchRequest;
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};
use wire::records::{DecompressionLimit, entries};

use crate::compaction::fetch;
use crate::support::{Client, free_address};

fn unpacked(name: &str) -> TempDir {
    let (dir, golden) = (tempfile::tempdir().unwrap(), "../../tests/golden");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("{golden}/{name}.tar.gz"));
    let archive = flate2::read::GzDecoder::new(std::fs::File::open(path).unwrap());
    tar::Archive::new(archive).unpack(dir.path()).unwrap();
    dir
}

/// Node 1, the only voter, unless `more` says otherwise. Nothing expires or rolls, however old the files are by now.
fn config(dir: &Path, controller: &str, more: &[(&str, &str)]) -> NodeConfig {
    let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{controller}");
    let voters = format!("1@{controller}");
    let own = [
        ("listeners", &*listeners),
        ("controller.quorum.voters", &*voters),
        ("log.retention.ms", "-1"),
        ("log.roll.hours", "2000000000"),
        ("offsets.retention.minutes", "2000000000"),
        ("replica.fetch.max.bytes", "300"),
    ];
    NodeConfig::from_properties(testkit::settings_in(&dir.join("data"), &[&own, more].concat())).unwrap()
}

fn start(dir: &Path, more: &[(&str, &str)]) -> Result<Broker, StartError> {
    Broker::start(config(dir, &free_address().to_string(), more))
}

fn connect(broker: &Broker) -> Client {
    let mut listeners = broker.listeners().iter();
    Client::connect(listeners.find(|it| it.name == "PLAINTEXT").unwrap().address)
}

/// The one offset of the group `classic`, once it is loaded.
fn committed(client: &mut Client) -> i64 {
    let request = OffsetFetchRequest {
        group_id: "classic".into(),
        topics: None,
        ..OffsetFetchRequest::default()
    };
    wait_until(|| client.call(7, &request).error_code == 0);
    client.call(7, &request).topics[0].partitions[0].committed_offset
}

fn first_segment(dir: &Path, partition: &str) -> Bytes {
    let path = dir.join(format!("data/{partition}/00000000000000000000.log"));
    std::fs::read(path).unwrap_or_default().into()
}

/// The highest version that a value in an internal topic has.
fn newest_version(dir: &Path, topic: &str) -> Option<u8> {
    let segments = [0, 1].map(|partition| first_segment(dir, &format!("{topic}-{partition}")));
    let all = segments.iter().flat_map(entries).map(Result::unwrap);
    let records = all.flat_map(|entry| entry.records(DecompressionLimit::default()).unwrap());
    records.filter_map(|record| Some(record.unwrap().value?[1])).max()
}

fn commit_and_begin(client: &mut Client) {
    let commit = OffsetCommitRequest {
        group_id: "classic".into(),
        topics: vec![OffsetCommitRequestTopic {
            name: "lz4".into(),
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..OffsetCommitRequestTopic::default()
        }],
        ..OffsetCommitRequest::default()
    };
    wait_until(|| client.call(8, &commit).topics[0].partitions[0].error_code == 0);
    let init = InitProducerIdRequest {
        transactional_id: Some("new".into()),
        transaction_timeout_ms: 1000,
        ..InitProducerIdRequest::default()
    };
    wait_until(|| client.call(4, &init).error_code == 0);
}

#[test]
fn a_node_of_3_3_is_served_and_stays_readable_for_that_release_until_its_level_is_raised() {
    let dir = unpacked("kafka-data-3.3.2");
    let metadata = dir.path().join("metadata").display().to_string();
    let more = [
        ("metadata.log.dir", &*metadata),
        ("broker.session.timeout.ms", "3000"),
        ("broker.heartbeat.interval.ms", "200"),
    ];
    let written = || {
        let meta = |folder: &str| std::fs::read(dir.path().join(folder).join("meta.properties")).unwrap();
        let has_id = |folder| {
            MetaProperties::parse(&meta(folder))
                .unwrap()
                .directory_id
                .is_some()
        };
        let versions = ["__consumer_offsets", "__transaction_state"].map(|it| newest_version(dir.path(), it));
        (versions, ["data", "metadata"].map(has_id))
    };
    let broker = start(dir.path(), &more).unwrap();
    let mut client = connect(&broker);
    assert_eq!(committed(&mut client), 30);
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        wait_until(|| fetch(&mut client, codec, 0).high_watermark == 30);
    }
    commit_and_begin(&mut client);
    broker.stop();
    assert_eq!(written(), ([Some(3), Some(0)], [false; 2]));

    let broker = start(dir.path(), &more).unwrap();
    let mut client = connect(&broker);
    let raise = UpdateFeaturesRequest {
        feature_updates: vec![FeatureUpdateKey {
            feature: "metadata.version".into(),
            max_version_level: 21,
            ..FeatureUpdateKey::default()
        }],
        ..UpdateFeaturesRequest::default()
    };
    assert_eq!(client.call(1, &raise).error_code, 0);
    wait_until(|| {
        commit_and_begin(&mut client);
        written().0 == [Some(4), Some(1)]
    });
    broker.stop();
    assert_eq!(written().1, [true; 2]);
}

#[test]
fn a_node_from_before_3_3_is_refused_with_the_way_out() {
    let dir = unpacked("kafka-data-3.2.3");
    let before = first_segment(dir.path(), "__cluster_metadata-0");
    let refusal = start(dir.path(), &[]).map(drop).unwrap_err().to_string();
    assert!(refusal.contains("upgrade --metadata 3.3"), "{refusal}");
    assert_eq!(first_segment(dir.path(), "__cluster_metadata-0"), before);
}

#[test]
fn a_broker_that_was_never_migrated_from_zookeeper_is_refused_and_keeps_its_partitions() {
    let dir = unpacked("kafka-old-formats-3.9.1");
    std::fs::remove_dir_all(dir.path().join("data/__cluster_metadata-0")).unwrap();
    let refusal = start(dir.path(), &[]).map(drop).unwrap_err().to_string();
    assert!(refusal.contains("gracchus import zookeeper"), "{refusal}");
    assert!(dir.path().join("data/old-none-0").exists());
}

#[test]
fn a_migrated_broker_knows_offsets_in_old_messages_and_a_new_follower_copies_them() {
    let (dir, other) = (unpacked("kafka-old-formats-3.9.1"), tempfile::tempdir().unwrap());
    let controller = free_address().to_string();
    let patient = ("broker.session.timeout.ms", "600000");
    let leader = Broker::start(config(dir.path(), &controller, &[patient])).unwrap();
    assert_eq!(committed(&mut connect(&leader)), 57);

    std::fs::create_dir(other.path().join("data")).unwrap();
    let meta = "version=1\nnode.id=2\ncluster.id=BFKlyGTqRbmouJ5SucQa6A\n";
    std::fs::write(other.path().join("data/meta.properties"), meta).unwrap();
    let own = [
        ("process.roles", "broker"),
        ("node.id", "2"),
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
    ];
    let follower = Broker::start(config(other.path(), &controller, &own)).unwrap();
    // In the last one the formats follow one another backwards.
    let topics = ["old-none", "old-lz4", "old-again"];
    let moved = |name: &str| ReassignableTopic {
        name: name.into(),
        partitions: vec![ReassignablePartition {
            partition_index: 0,
            replicas: Some(vec![1, 2]),
        }],
    };
    let request = AlterPartitionReassignmentsRequest {
        topics: topics.map(moved).to_vec(),
        ..AlterPartitionReassignmentsRequest::default()
    };
    assert_eq!(connect(&leader).call(1, &request).error_code, 0);
    for partition in topics.map(|topic| format!("{topic}-0")) {
        wait_until(|| first_segment(other.path(), &partition) == first_segment(dir.path(), &partition));
    }
    follower.stop();
    leader.stop();
}
