//! A partition moves between running brokers: throttled, cancelled, to its end, and away from one that is down.

use model::ErrorCode;
use testkit::wait_until;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use wire::messages::list_partition_reassignments::ListPartitionReassignmentsRequest;
use wire::records::BatchBuilder;

use crate::compaction::{fetch, produce};
use crate::configs::{BROKER, TOPIC, alter};
use crate::scrubbing::fill;
use crate::support::Node;

/// However busy the machine is, leaders stay; and one batch is all that a slow rate lets pass.
const SETTINGS: [(&str, &str); 2] = [
    ("broker.session.timeout.ms", "600000"),
    ("replication.quota.window.size.seconds", "600"),
];
/// Where the log begins.
const START: i64 = 5;

fn reassign(node: &Node, replicas: Option<&[i32]>) -> ErrorCode {
    let request = AlterPartitionReassignmentsRequest {
        topics: vec![ReassignableTopic {
            name: "t".into(),
            partitions: vec![ReassignablePartition {
                partition_index: 0,
                replicas: replicas.map(<[i32]>::to_vec),
            }],
        }],
        ..AlterPartitionReassignmentsRequest::default()
    };
    let answer = node.connect().call(1, &request);
    assert_eq!(answer.error_code, 0);
    ErrorCode::from_code(answer.responses[0].partitions[0].error_code).unwrap()
}

/// All replicas, those that are added and those that are removed.
fn moving(node: &Node) -> Option<[Vec<i32>; 3]> {
    let request = ListPartitionReassignmentsRequest {
        timeout_ms: 60_000,
        topics: None,
    };
    let mut answer = node.connect().call(0, &request);
    assert_eq!(answer.error_code, 0);
    let it = answer.topics.pop()?.partitions.remove(0);
    Some([it.replicas, it.adding_replicas, it.removing_replicas])
}

fn has_folder(node: &Node) -> bool {
    node.dir().join("data/t-0").exists()
}

fn has_records(node: &Node) -> bool {
    let files = std::fs::read_dir(node.dir().join("data/t-0")).into_iter();
    files.flatten().flatten().any(|file| {
        let is_segment = file.path().extension().is_some_and(|it| it == "log");
        is_segment && file.metadata().is_ok_and(|it| it.len() > 0)
    })
}

fn delete_records(leader: &Node) {
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name: "t".into(),
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset: START,
            }],
        }],
        timeout_ms: 20_000,
    };
    let answer = leader.connect().call(2, &request);
    assert_eq!(answer.topics[0].partitions[0].low_watermark, START);
}

fn produce_one(leader: &Node) {
    let mut builder = BatchBuilder::new();
    let now_ms = broker::dispatch::now_ms();
    builder.append(now_ms, Some(b"key"), Some(b"more"), &[]).unwrap();
    produce(&mut leader.connect(), builder.build().unwrap());
}

#[test]
fn a_partition_moves_as_its_throttles_allow_and_leaves_nothing_behind() {
    let controller = Node::start(&SETTINGS);
    let [old, mut new] = ["2", "3"].map(|id| controller.another_broker(id, &SETTINGS));
    let set = |kind, name, key, value| alter(&mut controller.connect(), kind, name, &[(key, value)]);
    fill(&old, &[2]);
    delete_records(&old);
    set(TOPIC, "t", "min.insync.replicas", Some("2"));
    assert_eq!(reassign(&old, None), ErrorCode::NoReassignmentInProgress);
    assert_eq!(reassign(&old, Some(&[9])), ErrorCode::InvalidReplicaAssignment);

    for (replicas, rate) in [
        (
            "follower.replication.throttled.replicas",
            "follower.replication.throttled.rate",
        ),
        (
            "leader.replication.throttled.replicas",
            "leader.replication.throttled.rate",
        ),
    ] {
        set(TOPIC, "t", replicas, Some("*"));
        set(BROKER, "", rate, Some("1"));
        assert_eq!(reassign(&old, Some(&[3])), ErrorCode::None);
        wait_until(|| has_records(&new));
        // What is added neither holds up a producer, nor counts for the minimum.
        produce_one(&old);
        assert_eq!(moving(&new), Some([vec![3, 2], vec![3], vec![2]]), "{rate}");
        assert_eq!(reassign(&new, None), ErrorCode::None);
        wait_until(|| !has_folder(&new));
        set(BROKER, "", rate, None);
    }

    assert_eq!(reassign(&controller, Some(&[3])), ErrorCode::None);
    wait_until(|| moving(&controller).is_none() && !has_folder(&old));
    wait_until(|| fetch(&mut new.connect(), "t", START).high_watermark == 14);
    assert_eq!(fetch(&mut new.connect(), "t", START).log_start_offset, START);
    let left = fetch(&mut old.connect(), "t", START);
    assert_eq!(left.error_code, ErrorCode::NotLeaderOrFollower.code());

    // Back again, and away from a broker that does not hear of it.
    assert_eq!(reassign(&controller, Some(&[2, 3])), ErrorCode::None);
    wait_until(|| moving(&controller).is_none());
    new.stop();
    assert_eq!(reassign(&controller, Some(&[2])), ErrorCode::None);
    wait_until(|| moving(&controller).is_none());
    new.restart();
    let folders = std::fs::read_dir(new.dir().join("data")).unwrap();
    let mut names = folders.map(|folder| folder.unwrap().file_name());
    assert!(!names.any(|name| name.to_string_lossy().starts_with("t-0")));
    wait_until(|| fetch(&mut old.connect(), "t", START).high_watermark == 14);
}
