//! A killed node is replaced without any timeout, and a paused one is not.

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::growing::until;
use crate::three_nodes::Cluster;

/// Longer than any test may take.
const NO_TIMEOUTS: &str = "broker.session.timeout.ms=3600000\ncontroller.quorum.fetch.timeout.ms=3600000";

impl Cluster {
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
