//! What the requests have in common that change the voters (KIP-853). Whether a change may be is the quorum's to say.

use std::time::Duration;

use model::{ErrorCode, Uuid};
use quorum::{Change, Unchanged, Voter, VoterEndpoint};
use wire::Str;

use crate::controller::{Ack, ControllerError};
use crate::dispatch::Node;
use crate::handlers::Refusal;

/// So many listeners a voter has at most, with so many bytes in a name or a host: each change repeats those of all.
const LISTENERS_MAX: usize = 16;
const TEXT_MAX: usize = 255;

pub(super) fn check_cluster(node: &Node, cluster_id: Option<&Str>) -> Result<(), Refusal> {
    let words =
        |error: ErrorCode| Refusal::new(error, format!("the id of this cluster is {}", node.cluster_id));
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
            "a voter has {LISTENERS_MAX} listeners at most, with {TEXT_MAX} bytes in a name or a host"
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
pub(super) fn endpoint<'a>(node: &Node, voter: &'a Voter) -> Result<&'a VoterEndpoint, Refusal> {
    let name = node.member.listener.as_str();
    let mut endpoints = voter.endpoints.iter();
    let found =
        endpoints.find(|endpoint| endpoint.name.eq_ignore_ascii_case(name) && !endpoint.host.is_empty());
    found.ok_or_else(|| {
        let words = format!(
            "a voter needs a listener named {name}, with a host: by that the controllers reach each other"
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
        let words = "the change is not committed yet: it is once a majority of the new voters has it";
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
