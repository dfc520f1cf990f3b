//! The quorum: what its nodes ask one another, what people ask about it, and what brokers bring on behalf of clients.

pub mod add_raft_voter;
pub mod begin_quorum_epoch;
pub mod describe_quorum;
pub mod end_quorum_epoch;
pub mod envelope;
pub mod fetch;
pub mod fetch_snapshot;
mod operators;
pub mod remove_raft_voter;
pub mod update_raft_voter;
pub mod vote;
pub(super) mod voters;

use std::sync::Arc;

use quorum::raft::{Request, Response};

use crate::dispatch::{Keeps, Node, Reply, RequestContext};

/// Has this node's part in the quorum answer.
fn ask<R: Send + 'static>(
    node: &Arc<Node>,
    context: &RequestContext,
    request: Request,
    respond: impl FnOnce(Response, &str) -> R + Send + 'static,
) -> Reply<R> {
    let listener = context.listener().name.clone();
    Reply::after(node.controller.asked(request), Keeps::Bytes(0), move |response| {
        Reply::Now(respond(response, &listener))
    })
}
