//! What the cluster looks like from here: the quorum, and from its leader brokers and partitions without one.

use std::sync::Arc;

use broker_api::dispatch::Node;
use broker_runtime::metrics::page::Page;
use metadata::Image;
use model::BrokerId;
use quorum::raft::Raft;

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
            "Unclean leader elections by this controller. Each may have lost acknowledged records.",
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
        "Topics in the cluster.",
        if is_active { image.topics.len() } else { 0 },
    );
    page.gauge(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        "Partitions in the cluster.",
        partitions,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        "Partitions without a leader, which cannot be written or read.",
        offline,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        "Partitions whose leader is not the preferred replica.",
        not_preferred,
    );
    page.gauge(
        "kafka_controller_kafkacontroller_activebrokercount",
        "Registered brokers that are not fenced.",
        brokers(false),
    );
    page.gauge(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        "Registered brokers that are fenced.",
        brokers(true),
    );
}

fn write_brokers(page: &mut Page, node: &Node) {
    let image = node.metadata.image();
    let serving = image.cluster.brokers().filter(|broker| !broker.fenced);
    page.gauge(
        "kafka_brokers",
        "Registered brokers that are not fenced.",
        serving.count(),
    );
    let mut info = page.gauges("kafka_broker_info", "Brokers and their addresses.");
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
        "The state of this node in the metadata quorum.",
    )
    .add(&[("current_state", state)], 1);
    page.gauge(
        "kafka_server_raftmetrics_current_leader",
        "The id of the active controller; -1 if there is none.",
        i64::from(leader.0),
    );
    page.gauge(
        "kafka_server_raftmetrics_current_epoch",
        "The current quorum epoch, which increases with each election.",
        i64::from(epoch.0),
    );
    page.gauge(
        "kafka_server_raftmetrics_high_watermark",
        "The high watermark of the metadata log on this node.",
        high_watermark.0,
    );
    page.gauge(
        "kafka_server_raftmetrics_log_end_offset",
        "The log end offset of the metadata log on this node.",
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
            "Voters in the metadata quorum, as known to this node.",
            raft.voters().latest().0.len(),
        ),
        (
            "kafka_server_raftmetrics_number_of_observers",
            "Observers of the metadata quorum; 0 except on the leader.",
            raft.progress().map_or(0, |(_, observers)| observers.len()),
        ),
        (
            "kafka_server_raftmetrics_uncommitted_voter_change",
            "1 while a voter change is not known to be committed.",
            usize::from(open.is_some()),
        ),
    ]
}
