//! Nodes that a real ZooKeeper coordinates. Its faults, on three servers, are those of `cargo xtask zookeeper`.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use broker::Broker;
use broker::config::NodeConfig;
use model::CLUSTER_METADATA;
use tempfile::TempDir;
use testkit::wait_until;
use wire::messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasRequestEntryData, EntityData, OpData,
};
use wire::messages::describe_client_quotas::DescribeClientQuotasRequest;
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
};
use wire::messages::unregister_controller::UnregisterControllerRequest;
use zookeeper_client::{Acl, Acls, Client, CreateMode, Permission};

use crate::compaction::fetch;
use crate::scrubbing::fill;
use crate::support::{Node, free_address, spawn_listening};

const JAR: &str = "/usr/share/java/zookeeper.jar";

/// One server, which ends when this is dropped.
struct Server {
    process: Child,
    address: SocketAddr,
    _data: TempDir,
}

impl Server {
    fn start() -> Option<Server> {
        if !Path::new(JAR).exists() {
            assert!(std::env::var_os("CI").is_none(), "CI needs zookeeper");
            eprintln!("skipped: install zookeeper");
            return None;
        }
        let (data, address) = (tempfile::tempdir().unwrap(), free_address());
        let settings = format!(
            "dataDir={}\nclientPortAddress={}\nclientPort={}\ntickTime=500\nmaxSessionTimeout=60000\n\
             admin.enableServer=false\nforceSync=no\npreAllocSize=64\n",
            data.path().display(),
            address.ip(),
            address.port()
        );
        let file = data.path().join("zoo.cfg");
        std::fs::write(&file, settings).unwrap();
        let mut java = Command::new("java");
        java.args(["-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", JAR])
            .arg("org.apache.zookeeper.server.ZooKeeperServerMain")
            .arg(file)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let server = Server {
            process: spawn_listening(&mut java),
            address,
            _data: data,
        };
        wait_until(|| TcpStream::connect(address).is_ok());
        Some(server)
    }

    fn with_client<T>(&self, work: impl AsyncFnOnce(Client) -> T) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        runtime.block_on(async {
            let connector = Client::connector().with_session_timeout(3 * testkit::PATIENCE);
            work(connector.connect(&self.address.to_string()).await.unwrap()).await
        })
    }

    /// Empty where there is no such znode.
    fn text(&self, path: &str) -> String {
        let read = self.with_client(async |client| client.get_data(path).await);
        String::from_utf8(read.map(|(data, _)| data).unwrap_or_default()).unwrap()
    }

    fn children(&self, path: &str) -> Vec<String> {
        let mut names = self.with_client(async |client| client.list_children(path).await.unwrap());
        names.sort();
        names
    }

    fn node(&self, id: &str) -> Node {
        let connect = format!("{}/a/b", self.address);
        Node::unformatted(&[("node.id", id), ("zookeeper.connect", &connect)])
    }

    /// Why the directories of a node that is stopped do not start on a path.
    fn refusal(&self, id: &str, dir: &Path, path: &str) -> String {
        let connect = format!("{}{path}", self.address);
        let settings = testkit::settings_in(
            &dir.join("data"),
            &[("node.id", id), ("zookeeper.connect", &connect)],
        );
        let started = Broker::start(NodeConfig::from_properties(settings).unwrap());
        started.map(Broker::stop).unwrap_err().to_string()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// One decision of more than the megabyte that ZooKeeper takes at a time.
fn decide_much(node: &Node, round: usize) {
    assert!(set_quotas(node, round, 1_200));
}

/// Whether all are set.
fn set_quotas(node: &Node, round: usize, count: usize) -> bool {
    let entry = |number: usize| AlterClientQuotasRequestEntryData {
        entity: vec![EntityData {
            entity_type: "client-id".into(),
            entity_name: Some(format!("{round}-{number:01000}").into()),
        }],
        ops: vec![OpData {
            key: "producer_byte_rate".into(),
            value: 1000.0,
            remove: false,
        }],
    };
    let request = AlterClientQuotasRequest {
        entries: (0..count).map(entry).collect(),
        validate_only: false,
    };
    let answer = node.connect().call(1, &request);
    answer.entries.iter().all(|entry| entry.error_code == 0)
}

#[test]
fn nodes_meet_in_zookeeper_and_one_without_a_log_takes_over_from_there() {
    let Some(server) = Server::start() else { return };
    let [mut first, mut second] = ["1", "2"].map(|id| server.node(id));
    fill(&first, &[1, 2]);
    assert_eq!(server.children("/a/b/brokers/ids"), ["1", "2"]);
    assert!(server.text("/a/b/controller").contains(r#""brokerid":1"#));
    let state = || server.text("/a/b/brokers/topics/t/partitions/0/state");
    wait_until(|| state().contains(r#""isr":[1,2]"#) && state().contains(r#""leader":1"#));

    first.stop();
    wait_until(|| state().contains(r#""isr":[2]"#) && state().contains(r#""leader":2"#));
    assert_eq!(server.children("/a/b/brokers/ids"), ["2"]);
    assert!(server.text("/a/b/controller").contains(r#""brokerid":2"#));

    // Two of them are enough for a snapshot, and the third stays in the log.
    (0..2).for_each(|round| decide_much(&second, round));
    wait_until(|| server.children("/a/b/gracchus/snapshots").len() == 1);
    wait_until(|| server.children("/a/b/gracchus/log").len() < 3);
    decide_much(&second, 2);
    second.stop();
    std::fs::remove_dir_all(second.dir().join("data/__cluster_metadata-0")).unwrap();
    second.restart();
    let quotas = second.connect().call(1, &DescribeClientQuotasRequest::default());
    assert_eq!(quotas.entries.unwrap().len(), 3_600);
    // It has missed all of that, and has it from the other one.
    first.restart();
    wait_until(|| state().contains(r#""isr":[2,1]"#) || state().contains(r#""isr":[1,2]"#));
    wait_until(|| fetch(&mut second.connect(), "t", 0).high_watermark == 12);

    first.stop();
    second.stop();
    std::fs::remove_dir_all(second.dir().join("data/__cluster_metadata-0")).unwrap();
    for (id, node) in [("1", &first), ("2", &second)] {
        let said = server.refusal(id, node.dir(), "/empty");
        assert!(
            said.contains("ZooKeeper has lost this cluster's metadata"),
            "{id}: {said}"
        );
    }
    assert!(server.children("/empty").is_empty());
    server.with_client(async |client| {
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        client.mkdir("/kafka/brokers/ids", &options).await.unwrap();
    });
    let said = server.refusal("1", &first.dir().join("new"), "/kafka");
    assert!(said.contains("gracchus import zookeeper"), "{said}");
    assert_eq!(server.children("/kafka"), ["brokers"]);
}

// A controller becomes active before its registration is committed.
#[test]
fn describe_quorum_has_the_listeners_of_an_active_controller_that_is_not_registered() {
    let Some(server) = Server::start() else { return };
    let [mut first, second] = ["1", "2"].map(|id| server.node(id));
    let unregister = UnregisterControllerRequest { controller_id: 2 };
    wait_until(|| first.connect().call(0, &unregister).error_code == 0);
    first.stop();

    let request = DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![DescribeQuorumRequestPartitionData { partition_index: 0 }],
        }],
        ..DescribeQuorumRequest::default()
    };
    let response = second.connect().call(2, &request);
    assert_eq!(response.topics[0].partitions[0].leader_id, 2);
    let leader = response.nodes.iter().find(|it| it.node_id == 2).unwrap();
    assert_eq!(leader.listeners[0].port, second.address_of("CONTROLLER").port());
}

#[test]
fn a_kafka_cluster_is_refused_even_with_a_chroot_named_gracchus_below_it() {
    let Some(server) = Server::start() else { return };
    server.with_client(async |client| {
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        for path in ["/brokers/ids", "/cluster"] {
            client.mkdir(path, &options).await.unwrap();
        }
        let id = br#"{"version":"1","id":"MkU3OEVBNTcwNTJENDM2Qk"}"#;
        client.create("/cluster/id", id, &options).await.unwrap();
    });
    let connect = format!("{}/gracchus", server.address);
    let node = Node::unformatted(&[("node.id", "1"), ("zookeeper.connect", &connect)]);
    let said = server.refusal("2", &node.dir().join("new"), "");
    assert!(said.contains("holds an Apache Kafka cluster"), "{said}");
    assert!(!node.dir().join("new/data/meta.properties").exists());
    assert!(server.children("/brokers/ids").is_empty());
}

#[test]
fn a_controller_that_nobody_reaches_yields_and_what_is_only_shown_costs_no_term() {
    let Some(server) = Server::start() else { return };
    let _first = server.node("1");
    let _walled = Node::unformatted(&[
        ("node.id", "2"),
        ("zookeeper.connect", &format!("{}/a/b", server.address)),
        (
            "advertised.listeners",
            "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9",
        ),
    ]);
    let is_led_by = |id: i32| {
        server
            .text("/a/b/controller")
            .contains(&format!(r#""brokerid":{id}"#))
    };
    server.with_client(async |client| {
        let unreadable = [Acl::new_const(Permission::ADMIN, "world", "anyone")];
        let options = CreateMode::Persistent.with_acls(Acls::new(&unreadable));
        client
            .create("/a/b/brokers/topics/x", &[], &options)
            .await
            .unwrap();
    });
    wait_until(|| {
        if is_led_by(1) {
            let _ = server.with_client(async |client| client.delete("/a/b/controller", None).await);
        }
        is_led_by(2)
    });
    wait_until(|| is_led_by(1));
    wait_until(|| {
        let epoch = server.text("/a/b/controller_epoch");
        std::thread::sleep(Duration::from_secs(1));
        is_led_by(1) && server.text("/a/b/controller_epoch") == epoch
    });
}

#[test]
fn a_node_keeps_what_zookeeper_has_forgotten_and_joins_no_quorum_with_it() {
    let Some(server) = Server::start() else { return };
    let mut node = server.node("1");
    let before = server.children("/a/b/gracchus/log").len();
    fill(&node, &[1]);
    node.stop();
    for name in &server.children("/a/b/gracchus/log")[before..] {
        let path = format!("/a/b/gracchus/log/{name}");
        server.with_client(async |client| client.delete(&path, None).await.unwrap());
    }
    // As whatever supervises a node would.
    for _ in 0..2 {
        let said = server.refusal("1", node.dir(), "/a/b");
        assert!(said.contains("restored from an old backup"), "{said}");
    }
    let alone = [("node.id", "1"), ("controller.quorum.voters", "1@127.0.0.1:9")];
    let config = NodeConfig::from_properties(testkit::settings_in(&node.dir().join("data"), &alone));
    let said = Broker::start(config.unwrap())
        .map(Broker::stop)
        .unwrap_err()
        .to_string();
    assert!(said.contains("belongs to a ZooKeeper-mode cluster"), "{said}");
}

#[test]
fn nothing_is_written_in_an_epoch_once_the_version_of_its_znode_has_moved() {
    let Some(server) = Server::start() else { return };
    let node = server.node("1");
    let epoch = server.text("/a/b/controller_epoch");
    // Its session lives and /controller stays: only the version tells.
    server.with_client(async |client| {
        let set = client.set_data("/a/b/controller_epoch", epoch.as_bytes(), None);
        set.await.unwrap()
    });
    let written = || {
        let log = server.children("/a/b/gracchus/log").into_iter();
        log.filter(|name| name.ends_with(&format!("{epoch:0>10}")))
            .count()
    };
    let before = written();
    assert_ne!(before, 0);
    wait_until(|| set_quotas(&node, 0, 1));
    assert_eq!(written(), before);
}
