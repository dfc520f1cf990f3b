//! What the requests have in common that change the voters (KIP-853). Whether a change may be is the quorum's to say.

use std::time::Duration;

use model::{ErrorCode, Uuid};
use quorum::{Change, Unchanged, Voter, VoterEndpoint};
use wire::Str;

use crate::controller::{Ack, ControllerError};
use crate::dispatch::Node;
use crate::handlers::topics::controller_code;

/// So many listeners a voter has at most, with so many bytes in a name or a host: each change repeats those of all.
const LISTENERS_MAX: usize = 16;
const TEXT_MAX: usize = 255;

/// Why not: the code, and the words.
pub(in crate::handlers) type Refused = (ErrorCode, String);

/// The code and the message of a response.
pub(super) fn told(outcome: Result<(), Refused>) -> (i16, Option<Str>) {
    match outcome {
        Ok(()) => (ErrorCode::None.code(), None),
        Err((error, message)) => (error.code(), Some(message.into())),
    }
}

pub(super) fn check_cluster(node: &Node, cluster_id: Option<&Str>) -> Result<(), Refused> {
    let words = |error: ErrorCode| (error, format!("the id of this cluster is {}", node.cluster_id));
    node.member.me.is_of(cluster_id).map_err(words)
}

/// The voter that a request describes.
pub(super) fn voter(
    node: &Node,
    id: i32,
    directory_id: Uuid,
    endpoints: Vec<VoterEndpoint>,
) -> Result<Voter, Refused> {
    let is_long = |endpoint: &VoterEndpoint| endpoint.name.len().max(endpoint.host.len()) > TEXT_MAX;
    if endpoints.len() > LISTENERS_MAX || endpoints.iter().any(is_long) {
        let words = format!(
            "a voter has {LISTENERS_MAX} listeners at most, with {TEXT_MAX} bytes in a name or a host"
        );
        return Err((ErrorCode::InvalidRequest, words));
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
pub(super) fn endpoint<'a>(node: &Node, voter: &'a Voter) -> Result<&'a VoterEndpoint, Refused> {
    let name = node.member.listener.as_str();
    let mut endpoints = voter.endpoints.iter();
    let found =
        endpoints.find(|endpoint| endpoint.name.eq_ignore_ascii_case(name) && !endpoint.host.is_empty());
    found.ok_or_else(|| {
        let words = format!(
            "a voter needs a listener named {name}, with a host: by that the controllers reach each other"
        );
        (ErrorCode::InvalidRequest, words)
    })
}

/// Whether the leader would make a change now.
pub(in crate::handlers) async fn check(node: &Node, change: Change) -> Result<(), Refused> {
    let checked = node.controller.check_change(change).await;
    checked.unwrap_or(Err(Unchanged::NotLeader)).map_err(unchanged)
}

/// Has the leader make a change.
pub(in crate::handlers) async fn change(
    node: &Node,
    change: Change,
    ack: Ack,
    timeout: Duration,
) -> Result<(), Refused> {
    let changed = node.controller.change_voters(change, ack);
    let Ok(changed) = tokio::time::timeout(timeout, changed).await else {
        let words = "the change is not committed yet: it is once a majority of the new voters has it";
        return Err((ErrorCode::RequestTimedOut, words.to_owned()));
    };
    match changed.unwrap_or(Err(ControllerError::Stopped)) {
        Ok(outcome) => outcome.map_err(unchanged),
        Err(ControllerError::NotController | ControllerError::Stopped) => {
            Err(unchanged(Unchanged::NotLeader))
        }
        Err(error) => Err((controller_code(error), error.to_string())),
    }
}

/// How long a change may take whose request does not say.
pub(in crate::handlers) fn patience(node: &Node) -> Duration {
    let request_timeout = Duration::from_millis(node.config.quorum.request_timeout_ms.unsigned_abs());
    request_timeout.max(Duration::from_secs(10))
}

fn unchanged(why: Unchanged) -> Refused {
    (why.code(), why.to_string())
}
