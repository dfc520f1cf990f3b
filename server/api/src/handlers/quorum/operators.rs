//! What our own tools ask the active controller with `DescribeQuorum`, in tagged fields: whether a node may be restarted, and
//! what each node runs (`docs/design/operations.md`).

use std::sync::Arc;

use broker_cluster::controller::quorum_ms;
use controller::{Decision, Fetcher, RestartAnswer, RestartQuestion, can_restart};
use metadata::Image;
use metadata::image::{SupportedFeatures, version_in};
use model::{BrokerId, ErrorCode};
use quorum::raft::{Raft, ReplicaProgress};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumResponse, FeatureLevels, NodeRelease, RestartObstacle,
};

use crate::dispatch::Node;

/// How much later than its interval a heartbeat may come on a busy machine.
const LATE_MS: i64 = 2_000;

/// Whether a request has one of our questions.
pub(super) fn is_asked(request: &DescribeQuorumRequest) -> bool {
    request.restart_of >= 0 || request.asks_for_releases
}

/// Adds the answers to what the leader has said of the quorum. Nothing waits for a node to be heard: brokers pass all
/// that clients ask of the controller through one connection. Who asks, asks again.
pub(super) async fn answer(
    node: Arc<Node>,
    request: DescribeQuorumRequest,
    mut response: DescribeQuorumResponse,
) -> DescribeQuorumResponse {
    let (id, asks_for_releases) = (BrokerId(request.restart_of), request.asks_for_releases);
    let since_ms = quorum_ms().saturating_sub(request.restart_asked_ago_ms.into());
    let looked = node
        .controller
        .look(move |quorum| fetchers(quorum.raft(), since_ms));
    let Ok(Some(fetchers)) = looked.await else {
        return not_leader(response);
    };
    // As a decision: it sees all that was decided, and leaves once that is committed.
    let decided = node.controller.ask_for_node(move |context, sessions, _| {
        let question = RestartQuestion {
            node: id,
            since_ms,
            fetchers: &fetchers,
        };
        let restart = (id.0 >= 0).then(|| can_restart(context, sessions, &question));
        Decision::without_records((restart, asks_for_releases.then(|| context.image.clone())))
    });
    let Ok(Ok((restart, image))) = decided.await else {
        return not_leader(response);
    };
    if let Some(restart) = restart {
        let patience_ms = node.config.sessions.heartbeat_interval_ms.saturating_add(LATE_MS);
        response.restart_patience_ms = match restart.are_all_heard {
            true => 0,
            false => i32::try_from(patience_ms).unwrap_or(i32::MAX),
        };
        response.restart_obstacles = obstacles(restart);
    }
    if let Some(image) = image {
        response.node_releases = releases(&image);
        let in_force = image
            .features
            .iter()
            .map(|(name, level)| levels(name, level, level));
        response.levels_in_force = in_force.collect();
    }
    response
}

fn not_leader(mut response: DescribeQuorumResponse) -> DescribeQuorumResponse {
    for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.error_code = ErrorCode::NotLeaderOrFollower.code();
    }
    response
}

fn fetchers(raft: &Raft, since_ms: i64) -> Option<Vec<Fetcher>> {
    let (voters, observers) = raft.progress()?;
    let leader = raft.leader()?.id;
    let fetcher = |it: &ReplicaProgress, is_voter| Fetcher {
        id: it.replica.id,
        is_voter,
        is_heard: it.replica.id == leader || it.heard_at >= since_ms,
        is_caught_up: it.replica.id == leader
            || it.end >= raft.high_watermark()
            || it.caught_up_at >= since_ms,
    };
    let voters = voters.iter().map(|it| fetcher(it, true));
    Some(
        voters
            .chain(observers.iter().map(|it| fetcher(it, false)))
            .collect(),
    )
}

fn obstacles(answer: RestartAnswer) -> Vec<RestartObstacle> {
    let obstacles = answer
        .obstacles
        .into_iter()
        .map(|(reason, concerned)| RestartObstacle {
            reason: reason.words().0.into(),
            meaning: reason.words().1.into(),
            is_unavoidable: reason.is_unavoidable(),
            count: i32::try_from(concerned.count).unwrap_or(i32::MAX),
            names: concerned.names.into_iter().map(Into::into).collect(),
        });
    obstacles.collect()
}

fn releases(image: &Image) -> Vec<NodeRelease> {
    let release = |node_id: i32, features: &SupportedFeatures| NodeRelease {
        node_id,
        version: version_in(features).unwrap_or_default().into(),
        features: features
            .iter()
            .map(|(name, it)| levels(name, it.min, it.max))
            .collect(),
        ..NodeRelease::default()
    };
    let controllers = image.cluster.controllers().map(|controller| NodeRelease {
        is_controller: true,
        ..release(controller.id, &controller.features)
    });
    let brokers = image.cluster.brokers().map(|broker| NodeRelease {
        is_fenced: broker.fenced,
        ..release(broker.id.0, &broker.features)
    });
    controllers.chain(brokers).collect()
}

fn levels(name: &str, min_level: i16, max_level: i16) -> FeatureLevels {
    FeatureLevels {
        name: name.into(),
        min_level,
        max_level,
    }
}
