//! What the requests have in common that change the voters (KIP-853). Whether a change may be is the quorum's to say.

use std::ops::RangeInclusive;
use std::time::Duration;

use broker_cluster::controller::Ack;
use broker_cluster::metadata::ControllerError;
use broker_network::peers::{Address, Lane, PeerError};
use metadata::image::KRAFT_VERSION;
use model::{ErrorCode, Uuid};
use quorum::{Change, Unchanged, Voter, VoterEndpoint};
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};

use crate::dispatch::Node;
use crate::handlers::Refusal;

/// So many listeners a voter has at most, with so many bytes in a name or a host: each change repeats those of all.
const LISTENERS_MAX: usize = 16;
const TEXT_MAX: usize = 255;

pub(super) fn check_cluster(node: &Node, cluster_id: Option<&Str>) -> Result<(), Refusal> {
    let words = |error: ErrorCode| {
        Refusal::new(
            error,
            format!(
                "cluster id mismatch: the id of this cluster is {}",
                node.cluster_id
            ),
        )
    };
    node.member.me.is_of(cluster_id).map_err(words)
}

/// The voter that a request describes.
pub(super) fn voter(
    node: &Node,
    id: i32,
    directory_id: Uuid,
    endpoints: Vec<VoterEndpoint>,
) -> Result<Voter, Refusal> {
    let is_long = |endpoint: &VoterEndpoint| endpoint.name.len().max(endpoint.host.len()) > TEXT_MAX;
    if endpoints.len() > LISTENERS_MAX || endpoints.iter().any(is_long) {
        let words = format!(
            "a voter can have at most {LISTENERS_MAX} listeners, with names and hosts of at most {TEXT_MAX} \
             bytes"
        );
        return Err(Refusal::new(ErrorCode::InvalidRequest, words));
    }
    let voter = Voter {
        id,
        directory_id,
        endpoints,
    };
    endpoint(node, &voter)?;
    Ok(voter)
}

/// Where this node would reach a voter.
fn endpoint<'a>(node: &Node, voter: &'a Voter) -> Result<&'a VoterEndpoint, Refusal> {
    let name = node.member.listener.as_str();
    let mut endpoints = voter.endpoints.iter();
    let found =
        endpoints.find(|endpoint| endpoint.name.eq_ignore_ascii_case(name) && !endpoint.host.is_empty());
    found.ok_or_else(|| {
        let words = format!(
            "the voter must have a listener named {name} with a host; the controllers use it to connect to \
             each other"
        );
        Refusal::new(ErrorCode::InvalidRequest, words)
    })
}

/// Whether the leader would make a change now.
pub(in crate::handlers) async fn check(node: &Node, change: Change) -> Result<(), Refusal> {
    let checked = node.controller.check_change(change).await;
    checked
        .unwrap_or(Err(Unchanged::NotLeader))
        .map_err(Refusal::from)
}

/// Has the leader make a change.
pub(in crate::handlers) async fn change(
    node: &Node,
    change: Change,
    ack: Ack,
    timeout: Duration,
) -> Result<(), Refusal> {
    let changed = node.controller.change_voters(change, ack);
    let Ok(changed) = tokio::time::timeout(timeout, changed).await else {
        let words = "timed out waiting for the voter change to commit; it commits once a majority of the new voters \
             has replicated it";
        return Err(Refusal::new(ErrorCode::RequestTimedOut, words));
    };
    match changed.unwrap_or(Err(ControllerError::Stopped)) {
        Ok(outcome) => outcome.map_err(Refusal::from),
        Err(ControllerError::NotController | ControllerError::Stopped) => Err(Unchanged::NotLeader.into()),
        Err(error) => Err(error.into()),
    }
}

/// How long a change may take whose request does not say.
pub(in crate::handlers) fn patience(node: &Node) -> Duration {
    let request_timeout = Duration::from_millis(node.config.quorum.request_timeout_ms.unsigned_abs());
    request_timeout.max(Duration::from_secs(10))
}

/// What the node at a voter's address says that it works with.
pub(super) async fn kraft_versions(node: &Node, voter: &Voter) -> Result<RangeInclusive<i16>, Refusal> {
    let endpoint = endpoint(node, voter)?;
    let address = Address {
        host: endpoint.host.to_string(),
        port: endpoint.port,
    };
    let request = ApiVersionsRequest {
        client_software_name: "gracchus".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..ApiVersionsRequest::default()
    };
    let timeout = Duration::from_millis(node.config.quorum.request_timeout_ms.unsigned_abs());
    let (sender, receiver) = oneshot::channel();
    node.peers.ask(
        &address,
        Lane::Voters,
        timeout,
        |_| request,
        move |answer| {
            drop(sender.send(answer));
        },
    );
    let unreachable = |why: String| {
        let id = voter.id;
        let words = format!(
            "the quorum leader cannot reach node {id} at {address}: {why}; check that node's \
                 advertised.listeners"
        );
        Refusal::new(ErrorCode::RequestTimedOut, words)
    };
    let answer = receiver.await.unwrap_or(Err(PeerError::Stopped));
    let (_, response): (i16, ApiVersionsResponse) = answer.map_err(|error| unreachable(error.to_string()))?;
    if response.error_code != 0 {
        return Err(unreachable(format!(
            "ApiVersions request failed with error code {}",
            response.error_code
        )));
    }
    let mut features = response.supported_features.iter();
    let kraft = features.find(|feature| &*feature.name == KRAFT_VERSION);
    Ok(kraft.map_or(0..=0, |feature| feature.min_version..=feature.max_version))
}
