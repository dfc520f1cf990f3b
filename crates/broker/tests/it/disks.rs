//! One of two log directories of a running broker goes, comes back, is wiped, stays dead, is cordoned.

use std::fs;
use std::path::{Path, PathBuf};

use model::ErrorCode;
use tempfile::TempDir;
use testkit::wait_until;
use wire::messages::create_topics::{CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest};
use wire::messages::describe_log_dirs::{DescribeLogDirsRequest, DescribeLogDirsResult};
use wire::messages::metadata::MetadataRequest;

use super::compaction::{fetch, read};
use super::configs::{BROKER, TOPIC, alter, refused};
use super::scrubbing::fill;
use super::support::{Client, Node};

/// However busy the machine is, nobody is fenced and nobody halts.
const SETTINGS: [(&str, &str); 3] = [
    ("broker.session.timeout.ms", "600000"),
    ("log.dir.failure.timeout.ms", "600000"),
    ("log.dir.retry.backoff.ms", "20"),
];
const CORDONED: &str = "cordoned.log.dirs";
/// What `fill` writes.
const RECORDS: usize = 12;

/// The folder of two log directories: `a`, with the metadata log, and `b`.
struct Disks(TempDir);

impl Disks {
    fn new() -> Disks {
        Disks(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn text(&self, name: &str) -> String {
        self.path(name).display().to_string()
    }

    /// Broker 2, with its replica of `t` in `b`.
    fn broker(&self, controller: &Node, replicas: &[i32]) -> Node {
        let dirs = format!("{},{}", self.text("a"), self.text("b"));
        let own = [("log.dirs", dirs.as_str())];
        let broker = controller.another_broker("2", &[&own[..], &SETTINGS[..]].concat());
        let a = self.text("a");
        alter(
            &mut broker.connect(),
            BROKER,
            "2",
            &[(CORDONED, Some(a.as_str()))],
        );
        fill(&broker, replicas);
        alter(&mut broker.connect(), BROKER, "2", &[(CORDONED, None)]);
        assert!(self.path("b/t-0").exists());
        let notes = self.path("a/gracchus-mounts");
        wait_until(|| fs::read_to_string(&notes).is_ok_and(|notes| notes.contains(&self.text("b"))));
        broker
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).unwrap();
    }

    /// Takes `b` away, and waits until the broker has looked for it.
    fn take_away(&self, broker: &Node) {
        self.rename("b", "away");
        assert!(!second_dir(broker).trouble.is_empty(), "a cause is told at once");
        wait_until(|| second_dir(broker).trouble.contains("missing or not mounted"));
        assert_eq!(second_dir(broker).error_code, ErrorCode::KafkaStorageError.code());
        assert!(!self.path("b").exists(), "nothing is made in its place");
    }
}

fn second_dir(broker: &Node) -> DescribeLogDirsResult {
    let request = DescribeLogDirsRequest::default();
    broker.connect().call(5, &request).results.remove(1)
}

/// Who leads `t`, and how many are in sync.
fn standing(node: &Node) -> (i32, usize) {
    let request = MetadataRequest {
        topics: None,
        ..MetadataRequest::default()
    };
    let topics = node.connect().call(12, &request).topics;
    let topic = topics.iter().find(|topic| topic.name.as_deref() == Some("t"));
    let partition = &topic.unwrap().partitions[0];
    (partition.leader_id, partition.isr_nodes.len())
}

/// A new leader may answer before its watermark has reached the end.
#[track_caller]
fn wait_for_records(leader: &Node, count: usize) {
    wait_until(|| fetch(&mut leader.connect(), "t", 0).error_code == 0);
    wait_until(|| read(&mut leader.connect(), "t").len() == count);
}

fn first_segment(dir: &Path) -> Vec<u8> {
    fs::read(dir.join("t-0/00000000000000000000.log")).unwrap_or_default()
}

#[test]
fn a_directory_comes_back_with_all_or_less_is_replaced_and_given_up_while_its_broker_runs() {
    let (disks, controller) = (Disks::new(), Node::start(&SETTINGS));
    let mut broker = disks.broker(&controller, &[2, 1]);
    let whole = first_segment(&disks.path("b"));
    assert!(!whole.is_empty());
    let is_whole_in =
        |broker: &Node, dir: &str| standing(broker) == (1, 2) && first_segment(&disks.path(dir)) == whole;

    disks.take_away(&broker);
    wait_until(|| standing(&broker) == (1, 1));
    wait_for_records(&controller, RECORDS);
    disks.rename("away", "b");
    wait_until(|| is_whole_in(&broker, "b"));
    assert_eq!(second_dir(&broker).error_code, 0);

    // Back without the partition.
    disks.take_away(&broker);
    fs::remove_dir_all(disks.path("away/t-0")).unwrap();
    disks.rename("away", "b");
    wait_until(|| is_whole_in(&broker, "b"));

    // Dead, and given up; then back after all, while the broker is stopped.
    disks.take_away(&broker);
    let delay = [("log.dir.rebuild.delay.ms", Some("0"))];
    alter(&mut broker.connect(), BROKER, "2", &delay);
    wait_until(|| is_whole_in(&broker, "a"));
    broker.stop();
    disks.rename("away", "b");
    broker.restart();
    assert!(!disks.path("b/t-0").exists(), "the older copy is set aside");
    wait_until(|| standing(&broker).1 == 2);

    // A new disk.
    let old = fs::read(disks.path("b/meta.properties")).unwrap();
    disks.take_away(&broker);
    fs::create_dir(disks.path("b")).unwrap();
    wait_until(|| second_dir(&broker).error_code == 0);
    assert_ne!(fs::read(disks.path("b/meta.properties")).unwrap(), old);
}

#[test]
fn an_only_copy_comes_back_with_its_disk_and_empty_only_when_it_is_given_up() {
    let (disks, controller) = (Disks::new(), Node::start(&SETTINGS));
    let mut broker = disks.broker(&controller, &[2]);
    disks.take_away(&broker);
    assert_eq!(standing(&broker).0, -1);
    disks.rename("away", "b");
    wait_for_records(&broker, RECORDS);

    // It is missing at a start.
    broker.stop();
    disks.rename("b", "away");
    broker.restart();
    assert_eq!(standing(&broker).0, -1);
    disks.rename("away", "b");
    wait_for_records(&broker, RECORDS);

    disks.take_away(&broker);
    fs::create_dir(disks.path("b")).unwrap();
    wait_until(|| second_dir(&broker).error_code == 0);
    assert_eq!(standing(&broker).0, -1);
    assert!(!disks.path("a/t-0").exists() && !disks.path("b/t-0").exists());
    let unclean = [("unclean.leader.election.enable", Some("true"))];
    alter(&mut broker.connect(), TOPIC, "t", &unclean);
    wait_for_records(&broker, 0);
}

#[test]
fn a_cordon_holds_when_it_is_answered_and_a_controller_only_lifts_it() {
    let node = Node::start(&[]);
    let mut on_controller = Client::connect(node.address_of("CONTROLLER"));
    let create = || {
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![CreatableReplicaAssignment {
                partition_index: 0,
                broker_ids: vec![1],
            }],
            configs: Vec::new(),
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: 20_000,
            ..CreateTopicsRequest::default()
        };
        node.connect().call(7, &request).topics[0].error_code
    };
    let (code, _) = refused(&mut on_controller, BROKER, "1", (CORDONED, "*"));
    assert_eq!(code, ErrorCode::InvalidConfig);
    alter(&mut node.connect(), BROKER, "1", &[(CORDONED, Some("*"))]);
    assert_eq!(create(), ErrorCode::InvalidReplicaAssignment.code());
    alter(&mut on_controller, BROKER, "1", &[(CORDONED, Some(""))]);
    wait_until(|| create() == 0);
}
