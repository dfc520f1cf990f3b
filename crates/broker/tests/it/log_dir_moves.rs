//! A replica moves between the log directories of a running broker, as Kafka's tools have it do.

use model::ErrorCode;
use testkit::wait_until;
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use wire::messages::describe_log_dirs::DescribeLogDirsRequest;
use wire::records::BatchBuilder;

use super::compaction::{fetch, produce};
use super::configs::{BROKER, alter};
use super::scrubbing::fill;
use super::support::{Client, Node};

const RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

fn ask(client: &mut Client, topic: &str, dir: &str) -> Option<ErrorCode> {
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: dir.into(),
            topics: vec![AlterReplicaLogDirTopic {
                name: topic.into(),
                partitions: vec![0],
            }],
        }],
    };
    ErrorCode::from_code(client.call(2, &request).results[0].partitions[0].error_code)
}

/// The directories that have `t-0`, by their place in `log.dirs`: whether as a future replica, and whether that lags.
fn places(client: &mut Client) -> Vec<(usize, bool, bool)> {
    let described = client.call(
        5,
        &DescribeLogDirsRequest {
            topics: None,
            ..Default::default()
        },
    );
    let mut places = Vec::new();
    for (place, dir) in described.results.iter().enumerate() {
        let topics = dir.topics.iter().filter(|topic| &*topic.name == "t");
        let replicas = topics.flat_map(|topic| &topic.partitions);
        places.extend(replicas.map(|it| (place, it.is_future_key, it.offset_lag > 0)));
    }
    places
}

#[test]
fn a_throttled_move_is_described_outlives_a_restart_and_ends_when_the_throttle_does() {
    let root = tempfile::tempdir().unwrap();
    let dirs = ["a", "b"].map(|name| root.path().join(name).display().to_string());
    let mut node = Node::start(&[("log.dirs", &dirs.join(","))]);
    fill(&node, &[1]);
    let mut client = node.connect();
    let (from, ..) = places(&mut client)[0];
    let to = 1 - from;
    assert_eq!(
        ask(&mut client, "t", "/no/such/dir"),
        Some(ErrorCode::LogDirNotFound)
    );
    assert_eq!(
        ask(&mut client, "none", &dirs[to]),
        Some(ErrorCode::UnknownTopicOrPartition)
    );
    alter(&mut client, BROKER, "1", &[(RATE, Some("1"))]);
    assert_eq!(ask(&mut client, "t", &dirs[to]), Some(ErrorCode::None));
    for _ in 0..2 {
        let found = places(&mut client);
        assert!(
            found.contains(&(from, false, false)) && found.contains(&(to, true, true)),
            "{found:?}"
        );
        node.restart();
        client = node.connect();
    }
    let mut end = 12;
    wait_until(|| fetch(&mut client, "t", 0).high_watermark == end);
    alter(&mut client, BROKER, "1", &[(RATE, None)]);
    wait_until(|| {
        let mut builder = BatchBuilder::new();
        builder
            .append(broker::dispatch::now_ms(), None, Some(b"meanwhile"), &[])
            .unwrap();
        produce(&mut client, builder.build().unwrap());
        end += 1;
        places(&mut client) == [(to, false, false)]
    });
    node.restart();
    let mut client = node.connect();
    wait_until(|| fetch(&mut client, "t", 0).high_watermark == end);
    assert_eq!(places(&mut client), [(to, false, false)]);
    assert!(end > 12);
}

#[test]
fn directories_are_told_and_taken_by_their_whole_paths() {
    let root = tempfile::tempdir().unwrap();
    let dirs = ["a", "b"].map(|name| root.path().join(name).display().to_string());
    // Up to the root from wherever the test runs, and down again.
    let here = std::env::current_dir().unwrap();
    let near = "../".repeat(here.components().count()) + dirs[0].trim_start_matches('/');
    let node = Node::start(&[("log.dirs", &format!("{near},{}//", dirs[1]))]);
    fill(&node, &[1]);
    let mut client = node.connect();
    let described = client.call(5, &DescribeLogDirsRequest::default());
    let told: Vec<String> = described
        .results
        .iter()
        .map(|dir| dir.log_dir.to_string())
        .collect();
    assert_eq!(told, [here.join(&near).display().to_string(), dirs[1].clone()]);
    for to in [0, 1, 0] {
        assert_eq!(ask(&mut client, "t", &told[to]), Some(ErrorCode::None));
        wait_until(|| places(&mut client) == [(to, false, false)]);
    }
}
