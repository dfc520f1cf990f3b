//! Sealed segments of running brokers are damaged: another broker's copy repairs them, and a single node destroys nothing.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use broker::metrics::Scrubbing;
use model::ErrorCode;
use testkit::wait_until;
use wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use wire::records::BatchBuilder;

use super::compaction::{fetch, produce, read};
use super::configs::{BROKER, TOPIC, alter};
use super::support::Node;

const RATE: &str = "log.scrubber.io.max.bytes.per.second";
const FAST: &str = "100000000";
/// No passes until somebody sets a rate; then one after the other.
const SETTINGS: [(&str, &str); 5] = [
    (RATE, "0"),
    ("log.scrubber.interval.ms", "100"),
    ("log.cleaner.backoff.ms", "20"),
    ("log.cleaner.min.cleanable.ratio", "0.01"),
    // However busy the machine is, the leader stays.
    ("broker.session.timeout.ms", "600000"),
];
const RECORDS: usize = 12;
/// Places in the first batch of a segment.
const MAGIC: u64 = 16;
const VALUE: u64 = 100;

/// A topic of a few segments on these brokers, led by the first; all records have one key.
pub(crate) fn fill(leader: &Node, brokers: &[i32]) {
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment {
            partition_index: 0,
            broker_ids: brokers.to_vec(),
        }],
        configs: vec![CreatableTopicConfig {
            name: "internal.segment.bytes".into(),
            value: Some("10000".into()),
        }],
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 20_000,
        ..CreateTopicsRequest::default()
    };
    let mut client = leader.connect();
    assert_eq!(client.call(7, &request).topics[0].error_code, 0);
    wait_until(|| fetch(&mut client, "t", 0).error_code == 0);
    for _ in 0..RECORDS {
        let mut builder = BatchBuilder::new();
        builder
            .append(broker::dispatch::now_ms(), Some(b"key"), Some(&[7; 3000]), &[])
            .unwrap();
        produce(&mut client, builder.build().unwrap());
    }
}

/// The follower comes first: it has to stop while its controller is there.
fn two() -> [Node; 2] {
    let leader = Node::start(&SETTINGS);
    let follower = leader.another_broker("2", &SETTINGS);
    fill(&leader, &[1, 2]);
    [follower, leader]
}

/// A running controller, a stopped leader and a stopped follower.
fn stopped_replicas() -> [Node; 3] {
    let controller = Node::start(&SETTINGS);
    let [mut leader, mut follower] = ["2", "3"].map(|id| controller.another_broker(id, &SETTINGS));
    fill(&leader, &[2, 3]);
    wait_until(|| read(&mut follower.connect(), "t").len() == RECORDS);
    follower.stop();
    leader.stop();
    [controller, leader, follower]
}

fn file(node: &Node, base_offset: u64, kind: &str) -> PathBuf {
    node.dir().join(format!("data/t-0/{base_offset:020}.{kind}"))
}

/// Yields what the file held before.
fn flip(path: &PathBuf, position: u64) -> Vec<u8> {
    let before = fs::read(path).unwrap();
    let file = fs::File::options().write(true).open(path).unwrap();
    file.write_all_at(&[before[position as usize] ^ 4], position)
        .unwrap();
    before
}

fn count(node: &Node, which: fn(&Scrubbing) -> &AtomicU64) -> u64 {
    which(&node.broker().metrics().scrubbing).load(Ordering::Relaxed)
}

#[test]
fn leader_and_follower_repair_each_other_once_passes_are_switched_on() {
    let [follower, leader] = &two();
    let (led, followed) = (file(leader, 0, "log"), file(follower, 0, "log"));
    let sound = flip(&led, VALUE);
    flip(&followed, 8000);
    alter(&mut leader.connect(), BROKER, "", &[(RATE, Some(FAST))]);
    for (node, path) in [(leader, led), (follower, followed)] {
        wait_until(|| count(node, |it| &it.repaired) == 1 && count(node, |it| &it.damaged) == 0);
        assert!(fs::read(path).unwrap() == sound);
        wait_until(|| read(&mut node.connect(), "t").len() == RECORDS);
    }
}

#[test]
fn a_damaged_active_segment_is_sealed_and_repaired_and_a_sound_one_left_alone() {
    let [follower, leader] = &two();
    let path = file(follower, 9, "log");
    let sound = flip(&path, VALUE);
    alter(&mut leader.connect(), BROKER, "", &[(RATE, Some(FAST))]);
    wait_until(|| count(follower, |it| &it.repaired) == 1 && count(leader, |it| &it.passes) >= 2);
    assert!(fs::read(path).unwrap() == sound);
    assert!(file(follower, 12, "log").exists() && !file(leader, 12, "log").exists());
}

#[test]
fn damage_that_stops_a_consumer_is_repaired_without_a_pass_each_time() {
    let [_, leader] = &two();
    let mut client = leader.connect();
    for time in 1..=2 {
        flip(&file(leader, 3, "log"), MAGIC);
        assert_eq!(
            fetch(&mut client, "t", 3).error_code,
            ErrorCode::CorruptMessage as i16
        );
        wait_until(|| count(leader, |it| &it.repaired) == time);
        assert_eq!(read(&mut client, "t").len(), RECORDS);
    }
    assert_eq!(count(leader, |it| &it.passes), 0);
}

#[test]
fn damage_that_only_a_consumer_sees_is_repaired_when_it_keeps_asking() {
    let [_, leader] = &two();
    let mut client = leader.connect();
    let path = file(leader, 9, "log");
    let sound = flip(&path, VALUE);
    wait_until(|| {
        fetch(&mut client, "t", 9);
        count(leader, |it| &it.repaired) == 1
    });
    assert!(fs::read(path).unwrap() == sound);
    assert_eq!(count(leader, |it| &it.passes), 0);
}

#[test]
fn what_was_damaged_while_a_node_was_down_is_repaired_before_a_consumer_sees_it() {
    let [mut follower, _leader] = two();
    wait_until(|| read(&mut follower.connect(), "t").len() == RECORDS);
    follower.stop();
    let (flipped, gone) = (file(&follower, 0, "log"), file(&follower, 6, "log"));
    let (sound, lost) = (flip(&flipped, VALUE), fs::read(&gone).unwrap());
    fs::remove_file(&gone).unwrap();
    follower.restart();
    let mut client = follower.connect();
    wait_until(|| fetch(&mut client, "t", 0).error_code == 0);
    assert!(
        fs::read(flipped).unwrap() == sound,
        "nothing was given out before"
    );
    wait_until(|| count(&follower, |it| &it.repaired) == 2);
    // Its batches are behind those of the segment before it now.
    assert!(fs::read(file(&follower, 3, "log")).unwrap().ends_with(&lost));
    assert_eq!(count(&follower, |it| &it.passes), 0);
    // While its controller is there.
    follower.stop();
}

#[test]
fn a_missing_segment_is_skipped_only_when_no_replica_can_have_it() {
    for is_lost_everywhere in [false, true] {
        let controller = Node::start(&SETTINGS);
        let [mut leader, mut follower] = ["2", "3"].map(|id| controller.another_broker(id, &SETTINGS));
        fill(&leader, &[2, 3]);
        follower.stop();
        leader.stop();
        fs::remove_file(file(&leader, 6, "log")).unwrap();
        if is_lost_everywhere {
            fs::remove_file(file(&follower, 6, "log")).unwrap();
        }
        leader.restart();
        let mut client = leader.connect();
        wait_until(|| fetch(&mut client, "t", 3).error_code == 0 && count(&leader, |it| &it.found) == 1);
        assert_eq!(
            fetch(&mut client, "t", 6).error_code,
            ErrorCode::KafkaStorageError as i16
        );
        follower.restart();
        wait_until(|| fetch(&mut client, "t", 6).error_code == 0);
        assert_eq!(
            read(&mut client, "t").len(),
            if is_lost_everywhere { RECORDS - 3 } else { RECORDS }
        );
    }
}

// As the leader, it would make the others delete those records too.
#[test]
fn a_replica_that_lost_its_first_segment_keeps_its_log_start_offset_and_is_repaired() {
    for is_clean in [true, false] {
        let [mut follower, _leader] = two();
        wait_until(|| read(&mut follower.connect(), "t").len() == RECORDS);
        follower.stop();
        fs::remove_file(file(&follower, 0, "log")).unwrap();
        if !is_clean {
            fs::remove_file(follower.dir().join("data/.kafka_cleanshutdown")).unwrap();
        }
        follower.restart();
        let mut client = follower.connect();
        wait_until(|| fetch(&mut client, "t", 3).error_code == 0);
        assert_eq!(fetch(&mut client, "t", 3).log_start_offset, 0);
        wait_until(|| count(&follower, |it| &it.repaired) == 1);
        assert_eq!(read(&mut client, "t").len(), RECORDS);
        follower.stop();
    }
}

#[test]
fn missing_first_segments_are_repaired_from_where_the_other_replica_starts() {
    let [_controller, mut leader, mut follower] = stopped_replicas();
    for base in [0, 3] {
        fs::remove_file(file(&leader, base, "log")).unwrap();
    }
    fs::write(
        follower.dir().join("data/log-start-offset-checkpoint"),
        "0\n1\nt 0 3\n",
    )
    .unwrap();
    leader.restart();
    follower.restart();
    wait_until(|| count(&leader, |it| &it.repaired) == 1);
    assert_eq!(fetch(&mut leader.connect(), "t", 3).log_start_offset, 3);
}

#[test]
fn a_replica_that_has_lost_fewer_first_segments_keeps_the_others() {
    let [_controller, mut leader, mut follower] = stopped_replicas();
    for (node, base) in [(&leader, 0), (&leader, 3), (&follower, 0)] {
        fs::remove_file(file(node, base, "log")).unwrap();
    }
    leader.restart();
    follower.restart();
    wait_until(|| count(&leader, |it| &it.repaired) == 1);
    assert_eq!(fetch(&mut leader.connect(), "t", 3).log_start_offset, 3);
}

#[test]
fn the_log_starts_behind_a_first_segment_that_every_replica_has_lost() {
    let controller = Node::start(&SETTINGS);
    let mut nodes = ["2", "3"].map(|id| controller.another_broker(id, &SETTINGS));
    fill(&nodes[0], &[2, 3]);
    for node in nodes.iter_mut().rev() {
        node.stop();
        fs::remove_file(file(node, 0, "log")).unwrap();
    }
    nodes.iter_mut().for_each(Node::restart);
    let mut client = nodes[0].connect();
    wait_until(|| fetch(&mut client, "t", 0).error_code == ErrorCode::OffsetOutOfRange as i16);
}

#[test]
fn damage_that_stops_the_cleaner_is_repaired_and_compaction_goes_on() {
    let [_, leader] = &two();
    let mut client = leader.connect();
    flip(&file(leader, 3, "log"), VALUE);
    alter(&mut client, TOPIC, "t", &[("cleanup.policy", Some("compact"))]);
    wait_until(|| count(leader, |it| &it.repaired) == 1);
    // The newest of the sealed segments, and the three of the active one.
    wait_until(|| read(&mut client, "t").len() == 4);
}

#[test]
fn a_single_node_rebuilds_indexes_and_only_reports_damaged_records() {
    let node = Node::start(&SETTINGS);
    fill(&node, &[1]);
    let (log, index) = (file(&node, 0, "log"), file(&node, 3, "index"));
    flip(&log, VALUE);
    let (damaged, sound_index) = (fs::read(&log).unwrap(), flip(&index, 7));
    alter(&mut node.connect(), BROKER, "1", &[(RATE, Some(FAST))]);
    wait_until(|| count(&node, |it| &it.passes) >= 3 && count(&node, |it| &it.repaired) == 1);
    wait_until(|| count(&node, |it| &it.damaged) == 1);
    assert_eq!(count(&node, |it| &it.found), 2, "each is told of once");
    assert!(fs::read(&log).unwrap() == damaged);
    assert_eq!(fs::read(&index).unwrap(), sound_index);
    flip(&log, VALUE);
    wait_until(|| count(&node, |it| &it.damaged) == 0);
}
