//! What the cluster looks like from here: the quorum, and from its leader brokers and partitions without one.

use std::sync::Arc;

use metadata::Image;
use model::BrokerId;
use quorum::raft::Raft;

use super::page::Page;
use crate::dispatch::Node;

pub(super) async fn write(page: &mut Page, node: &Arc<Node>) {
    write_quorum(page, node).await;
    if node.config.roles.is_controller() {
        let is_active = node.controller.is_active();
        page.gauge(
            "kafka_controller_kafkacontroller_activecontrollercount",
            "1 on the active controller, 0 on the others.",
            u8::from(is_active),
        );
        page.counter(
            "kafka_controller_controllerstats_uncleanleaderelections_total",
            "Partitions that this controller gave a leader who may lack acknowledged records.",
            &node.metrics.unclean_elections,
        );
        write_image(page, &node.metadata.image(), is_active);
        if is_active {
            write_brokers(page, node);
        }
    }
}

/// What the active controller has in mind. The others say 0: sums over all controllers are right.
fn write_image(page: &mut Page, image: &Image, is_active: bool) {
    let (mut partitions, mut offline, mut not_preferred) = (0, 0, 0);
    for (_, _, partition) in image.topics.partitions().filter(|_| is_active) {
        partitions += 1;
        offline += usize::from(partition.leader.is_none());
        not_preferred += usize::from(partition.leader != partition.replicas.first().copied());
    }
    let brokers = |fenced: bool| {
        let brokers = image.cluster.brokers().filter(|_| is_active);
        brokers.filter(|broker| broker.fenced == fenced).count()
    };
    page.gauge(
        "kafka_controller_kafkacontroller_globaltopiccount",
        "Topics of the cluster.",
        if is_active { image.topics.len() } else { 0 },
    );
    page.gauge(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        "Partitions of the cluster.",
        partitions,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        "Partitions without a leader: nobody can write or read them.",
        offline,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        "Partitions that another replica leads than the preferred one.",
        not_preferred,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_activebrokercount",
        "Brokers that serve.",
        brokers(false),
    );
    page.gauge(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        "Brokers that are registered and do not serve.",
        brokers(true),
    );
}

fn write_brokers(page: &mut Page, node: &Node) {
    let image = node.metadata.image();
    let serving = image.cluster.brokers().filter(|broker| !broker.fenced);
    page.gauge("kafka_brokers", "Brokers that serve.", serving.count());
    let mut info = page.gauges("kafka_broker_info", "Brokers and where they listen.");
    for broker in image.cluster.brokers() {
        let address = broker.endpoint(&node.config.inter_broker_listener);
        let address = address.map_or_else(String::new, |it| format!("{}:{}", it.host, it.port));
        let id = broker.id.to_string();
        info.add(&[("address", &address), ("id", &id)], &id);
    }
}

async fn write_quorum(page: &mut Page, node: &Arc<Node>) {
    let looked = node.controller.look(|quorum| {
        let raft = quorum.raft();
        let leader = raft.leader().map_or(BrokerId::NONE, |leader| leader.id);
        let state = match (raft.is_leader(), leader) {
            (true, _) => "leader",
            (false, BrokerId::NONE) => "unattached",
            (false, _) if raft.is_voter() => "follower",
            (false, _) => "observer",
        };
        (
            state,
            leader,
            raft.voted_for().map_or(BrokerId::NONE, |voted| voted.id),
            raft.epoch(),
            raft.high_watermark(),
            quorum.log_end(),
            voter_gauges(raft),
        )
    });
    // Nobody answers once the node stops.
    let Ok((state, leader, vote, epoch, high_watermark, log_end, of_voters)) = looked.await else {
        return;
    };
    page.gauges(
        "kafka_server_raftmetrics_current_state",
        "What this node is to the quorum of the metadata.",
    )
    .add(&[("current_state", state)], 1);
    page.gauge(
        "kafka_server_raftmetrics_current_leader",
        "The id of the active controller; -1 while there is none.",
        i64::from(leader.0),
    );
    page.gauge(
        "kafka_server_raftmetrics_current_epoch",
        "The epoch of the quorum: each election begins one.",
        i64::from(epoch.0),
    );
    page.gauge(
        "kafka_server_raftmetrics_high_watermark",
        "The offset up to which the metadata log is committed, as this node knows it.",
        high_watermark.0,
    );
    page.gauge(
        "kafka_server_raftmetrics_log_end_offset",
        "The end offset of this node's metadata log.",
        log_end.0,
    );
    page.gauge(
        "kafka_server_raftmetrics_current_vote",
        "The id of the candidate that this node voted for in the current epoch; -1 if it has not voted.",
        vote.0,
    );
    for (name, help, value) in of_voters {
        page.gauge(name, help, value);
    }
}

fn voter_gauges(raft: &Raft) -> [(&'static str, &'static str, usize); 3] {
    let open = raft.voters().since(raft.high_watermark()).next();
    [
        (
            "kafka_server_raftmetrics_number_of_voters",
            "Controllers that vote, as this node knows it.",
            raft.voters().latest().0.len(),
        ),
        (
            "kafka_server_raftmetrics_number_of_observers",
            "Nodes that follow the metadata log and do not vote; 0 but on the leader.",
            raft.progress().map_or(0, |(_, observers)| observers.len()),
        ),
        (
            "kafka_server_raftmetrics_uncommitted_voter_change",
            "1 while a change of the voters is not known to be committed.",
            usize::from(open.is_some()),
        ),
    ]
}
