//! What keeps a node from starting: each is one line that says what to do, and nothing is changed by it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use broker::config::NodeConfig;
use broker::format::{FormatOptions, format};
use broker::{BindError, Broker, StartError};
use storage::{Disk, RealDisk};
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use crate::support::{Client, Node};

fn config(log_dir: &Path, more: &[(&str, &str)]) -> NodeConfig {
    NodeConfig::from_properties(testkit::settings_in(log_dir, more)).unwrap()
}

#[track_caller]
fn error_of(config: NodeConfig, expected: &str) -> StartError {
    let error = Broker::start(config).map(|_| ()).unwrap_err();
    let text = error.to_string();
    assert!(text.contains(expected) && !text.contains('\n'), "{text}");
    error
}

#[test]
fn a_start_that_fails_has_released_its_directory_when_it_returns() {
    let controller = Node::start(&[]);
    let dir = tempfile::tempdir().unwrap();
    // Its id is taken, so it times out after it has opened its logs.
    let _same_id = controller.another_broker("2", &[]);
    let address = controller.address_of("CONTROLLER").to_string();
    let settings = [
        ("process.roles", "broker"),
        ("node.id", "2"),
        ("listeners", "PLAINTEXT://127.0.0.1:0"),
        ("controller.quorum.bootstrap.servers", &address),
        ("initial.broker.registration.timeout.ms", "200"),
    ];
    let config = config(dir.path(), &settings);
    crate::support::format_for(&config, broker::format::InitialControllers::None);
    for _ in 0..3 {
        error_of(config.clone(), "broker registration timed out");
        assert!(RealDisk.lock_dir(dir.path()).unwrap().is_some());
    }
}

/// Every file below a folder with its content.
fn content(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(content(&path));
        } else {
            files.insert(path.display().to_string(), std::fs::read(&path).unwrap());
        }
    }
    files
}

#[test]
fn a_port_in_use() {
    let node = Node::start(&[]);
    let listeners = format!("PLAINTEXT://{},CONTROLLER://127.0.0.1:0", node.address());
    let dir = tempfile::tempdir().unwrap();
    let error = error_of(
        config(dir.path(), &[("listeners", &listeners)]),
        &format!("(process {}); stop that", std::process::id()),
    );
    assert!(matches!(error, StartError::Bind(BindError::InUse { .. })));
    assert!(content(dir.path()).is_empty());
}

#[test]
fn a_host_that_is_not_of_this_machine() {
    let dir = tempfile::tempdir().unwrap();
    for host in ["192.0.2.1", "no-such-host.invalid"] {
        let listeners = format!("PLAINTEXT://{host}:29092,CONTROLLER://127.0.0.1:0");
        error_of(config(dir.path(), &[("listeners", &listeners)]), host);
    }
}

#[test]
fn a_directory_that_is_not_formatted() {
    let dir = tempfile::tempdir().unwrap();
    error_of(config(dir.path(), &[]), "run `gracchus storage format");
    error_of(
        config(&dir.path().join("missing"), &[]),
        "run `gracchus storage format",
    );
    assert!(content(dir.path()).is_empty());
}

#[test]
fn a_directory_that_another_process_has() {
    let node = Node::start(&[]);
    error_of(
        config(&node.dir().join("data"), &[]),
        "in use by another broker; stop that broker",
    );
    node.assert_alive();
}

#[test]
fn a_directory_of_another_node() {
    let mut node = Node::start(&[]);
    node.stop();
    let dir = node.dir().join("data");
    let before = content(&dir);
    error_of(
        config(&dir, &[("node.id", "2")]),
        "belongs to node 1, but this is node 2",
    );
    assert_eq!(content(&dir), before);
}

#[test]
fn a_directory_that_cannot_be_used() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    std::fs::write(&file, "not a directory").unwrap();
    let error = error_of(config(&file, &[]), &file.display().to_string());
    let told = error.to_string();
    assert!(
        told.contains("; set log.dirs (or --data-dir of `gracchus dev`) to directories that this user"),
        "{told}"
    );
    assert_eq!(std::fs::read(&file).unwrap(), b"not a directory");
}

#[test]
fn meta_properties_that_are_damaged() {
    let mut node = Node::start(&[]);
    node.stop();
    let dir = node.dir().join("data");
    std::fs::write(dir.join("meta.properties"), "nonsense").unwrap();
    let before = content(&dir);
    error_of(config(&dir, &[]), "meta.properties");
    assert_eq!(content(&dir), before);
}

#[test]
fn partitions_without_the_metadata_log_that_knows_them() {
    let mut node = Node::start(&[]);
    node.stop();
    let dir = node.dir().join("data");
    std::fs::remove_dir_all(dir.join("__cluster_metadata-0")).unwrap();
    std::fs::create_dir(dir.join("orders-0")).unwrap();
    error_of(config(&dir, &[]), "is missing, but");
    assert!(dir.join("orders-0").exists(), "not set aside");
    assert!(!dir.join("__cluster_metadata-0").exists(), "not begun anew");
    // The same if only its files are gone.
    std::fs::create_dir(dir.join("__cluster_metadata-0")).unwrap();
    error_of(
        config(&dir, &[("controller.quorum.voters", "1@127.0.0.1:1")]),
        "is missing, but",
    );
    assert!(dir.join("orders-0").exists(), "not set aside");
}

/// A node on three directories that was stopped with a topic of six partitions, two in each.
fn stopped_on_three() -> (tempfile::TempDir, [std::path::PathBuf; 3], NodeConfig) {
    let folder = tempfile::tempdir().unwrap();
    let dirs = ["a", "b", "c"].map(|name| folder.path().join(name));
    let list = dirs
        .iter()
        .map(|dir| dir.display().to_string())
        .collect::<Vec<_>>()
        .join(",");
    let config = config(Path::new(&list), &[]);
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    format(
        &disk,
        &config,
        &FormatOptions::standalone("three"),
        broker::dispatch::now_ms(),
    )
    .unwrap();
    let broker = Broker::start(config.clone()).unwrap();
    let mut client = client_of(&broker);
    let created = client.call(
        7,
        &CreateTopicsRequest {
            topics: vec![CreatableTopic {
                name: "orders".into(),
                num_partitions: 6,
                replication_factor: 1,
                ..CreatableTopic::default()
            }],
            timeout_ms: 10_000,
            ..CreateTopicsRequest::default()
        },
    );
    assert_eq!(created.topics[0].error_code, 0);
    broker.stop();
    (folder, dirs, config)
}

fn client_of(broker: &Broker) -> Client {
    let listener = broker.listeners().iter().find(|bound| bound.name == "PLAINTEXT");
    Client::connect(listener.unwrap().address)
}

/// The partitions of `orders` that have a leader.
fn led(broker: &Broker) -> Vec<i32> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some("orders".into()),
            ..MetadataRequestTopic::default()
        }]),
        ..MetadataRequest::default()
    };
    let answer = client_of(broker).call(9, &request);
    let partitions = answer.topics[0].partitions.iter();
    let mut led: Vec<_> = partitions
        .filter(|partition| partition.leader_id == 1)
        .map(|partition| partition.partition_index)
        .collect();
    led.sort_unstable();
    led
}

#[test]
fn a_directory_that_cannot_be_used_leaves_the_others_served_and_comes_back() {
    let (_folder, [a, b, c], config) = stopped_on_three();
    let held: Vec<i32> = (0..6)
        .filter(|index| c.join(format!("orders-{index}")).exists())
        .collect();
    let others: Vec<i32> = (0..6).filter(|index| !held.contains(index)).collect();
    assert_eq!(held.len(), 2);
    let aside = c.with_extension("aside");
    let foreign = "version=1\nnode.id=1\ncluster.id=other\n";
    // A file in its place, nothing there, an empty mount point, another cluster's, locked by another process.
    let wrongs: [&dyn Fn(); 4] = [
        &|| std::fs::write(&c, "no directory").unwrap(),
        &|| {},
        &|| std::fs::create_dir(&c).unwrap(),
        &|| {
            std::fs::create_dir(&c).unwrap();
            std::fs::write(c.join("meta.properties"), foreign).unwrap();
        },
    ];
    for wrong in wrongs {
        std::fs::rename(&c, &aside).unwrap();
        // With this note a keeper takes the empty folder for a new disk, if it is faster than the stop.
        let _ = std::fs::remove_file(a.join("gracchus-mounts"));
        wrong();
        let broker = Broker::start(config.clone()).unwrap();
        assert_eq!(led(&broker), others);
        broker.stop();
        let _ = std::fs::remove_file(&c);
        let _ = std::fs::remove_dir_all(&c);
        std::fs::rename(&aside, &c).unwrap();
        let broker = Broker::start(config.clone()).unwrap();
        assert_eq!(led(&broker), [0, 1, 2, 3, 4, 5]);
        broker.stop();
    }
    let lock = storage::LogDir::open(Arc::new(RealDisk), &c).unwrap();
    let broker = Broker::start(config.clone()).unwrap();
    assert_eq!(led(&broker), others);
    broker.stop();
    drop(lock);
    // Which of two copies is the right one nobody can say.
    std::fs::remove_dir_all(&c).unwrap();
    std::fs::create_dir(&c).unwrap();
    std::fs::copy(b.join("meta.properties"), c.join("meta.properties")).unwrap();
    error_of(config, "remove the duplicate");
}

#[test]
fn a_node_does_not_start_without_its_metadata() {
    let (_folder, [a, b, c], config) = stopped_on_three();
    std::fs::rename(&a, a.with_extension("aside")).unwrap();
    error_of(
        config.clone(),
        "a has no meta.properties, but other directories of this node do",
    );
    for dir in [b, c] {
        std::fs::remove_dir_all(dir).unwrap();
    }
    error_of(config, "a is not formatted");
}
