//! A killed node is replaced without any timeout, and a paused one is not.

use std::cell::RefCell;
use std::fs::{self, File};
use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::gracchus::{BINARY, Done, run, run_connected};
use crate::growing::{Node, until};

const IDS: [usize; 3] = [1, 2, 3];
/// Longer than any test may take.
const NO_TIMEOUTS: &str = "broker.session.timeout.ms=3600000\ncontroller.quorum.fetch.timeout.ms=3600000";

/// Three combined nodes.
struct Cluster {
    dir: TempDir,
    addresses: [String; 3],
    nodes: RefCell<[Option<Node>; 3]>,
}

impl Cluster {
    fn start(settings: &str) -> Cluster {
        let [addresses, controllers] = [(); 2].map(|()| IDS.map(|_| testkit::free_address().to_string()));
        let voters = IDS.map(|id| format!("{id}@{}", controllers[id - 1])).join(",");
        let cluster = Cluster {
            dir: tempfile::tempdir().unwrap(),
            addresses,
            nodes: RefCell::default(),
        };
        for id in IDS {
            let (file, data) = (cluster.path(id, "properties"), cluster.path(id, "data"));
            let (address, controller) = (&cluster.addresses[id - 1], &controllers[id - 1]);
            let properties = format!(
                "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={voters}\n\
                 controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
                 log.dirs={data}\nbroker.heartbeat.interval.ms=100\n{settings}\n"
            );
            fs::write(&file, properties).unwrap();
            run(
                &[
                    "storage",
                    "format",
                    "--cluster-id=ZmFpbG92ZXItdGVzdC0wMQ",
                    "--config",
                    &file,
                ],
                "",
            )
            .ok();
            cluster.launch(id);
        }
        until(|| {
            IDS.iter()
                .all(|id| cluster.log(*id).contains("Kafka Server started"))
        });
        cluster
    }

    fn path(&self, id: usize, ending: &str) -> String {
        format!("{}/{id}.{ending}", self.dir.path().display())
    }

    fn launch(&self, id: usize) {
        let log = File::create(self.path(id, "log")).unwrap();
        let mut command = Command::new(BINARY);
        command.args(["server", &self.path(id, "properties")]);
        let child = command.stderr(log.try_clone().unwrap()).stdout(log).spawn();
        self.nodes.borrow_mut()[id - 1] = Some(Node(child.unwrap()));
    }

    fn log(&self, id: usize) -> String {
        fs::read_to_string(self.path(id, "log")).unwrap()
    }

    fn has_logged(&self, text: &str) -> bool {
        IDS.iter().any(|id| self.log(*id).contains(text))
    }

    fn run_at(&self, id: usize, line: &str) -> Done {
        let line = format!("{line} --bootstrap-server {}", self.addresses[id - 1]);
        run_connected(&line.split(' ').collect::<Vec<_>>(), "one\n")
    }

    fn controller(&self) -> usize {
        let quorum: Value = serde_json::from_str(&self.run_at(1, "quorum describe -o json").ok()).unwrap();
        usize::try_from(quorum["leader"].as_u64().unwrap()).unwrap()
    }

    /// Creates a topic with one record that this node leads.
    fn create_led_by(&self, leader: usize, topic: &str) {
        let replicas = [0, 1, 2].map(|step| next(leader, step).to_string()).join(":");
        self.run_at(
            leader,
            &format!("kafka-topics --create --topic {topic} --replica-assignment {replicas}"),
        )
        .ok();
        self.run_at(leader, &format!("produce {topic}")).ok();
    }
}

fn next(id: usize, steps: usize) -> usize {
    (id - 1 + steps) % 3 + 1
}

#[test]
fn a_killed_broker_and_a_killed_controller_are_replaced_without_any_timeout() {
    let cluster = Cluster::start(NO_TIMEOUTS);
    for (topic, steps) in [("broker", 1), ("controller", 0)] {
        let victim = next(cluster.controller(), steps);
        cluster.create_led_by(victim, topic);
        cluster.nodes.borrow_mut()[victim - 1] = None;
        until(|| cluster.has_logged(&format!("fencing broker {victim}: it closed its connections")));
        let survivor = next(victim, 1);
        cluster.run_at(survivor, &format!("produce {topic}")).ok();
        assert_eq!(
            cluster
                .run_at(survivor, &format!("consume {topic} --until-end"))
                .ok(),
            "one\none\n"
        );
        cluster.launch(victim);
        until(|| cluster.run_at(survivor, "cluster health").code == 0);
    }
}

#[test]
fn a_paused_node_is_fenced_only_by_its_session_timeout() {
    let cluster = Cluster::start("broker.session.timeout.ms=6000");
    // The followers' requests to a paused controller time out, which closes their connections.
    let victim = cluster.controller();
    let pid = Pid::from_child(&cluster.nodes.borrow()[victim - 1].as_ref().unwrap().0);
    kill_process(pid, Signal::STOP).unwrap();
    until(|| cluster.has_logged(&format!("fencing broker {victim}: no heartbeat for 6000 ms")));
    kill_process(pid, Signal::CONT).unwrap();
    until(|| cluster.run_at(victim, "cluster health").code == 0);
    assert!(!cluster.has_logged("it closed its connections"));
}
