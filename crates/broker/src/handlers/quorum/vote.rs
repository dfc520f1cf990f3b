//! `Vote`: a node asks for this one's vote, or whether it would get it (v2, KIP-996).

use std::sync::Arc;

use wire::messages::vote::{VoteRequest, VoteResponse};

use super::ask;
use crate::controller::messages::vote;
use crate::dispatch::{ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct Vote;

impl Handler for Vote {
    type Request = VoteRequest;
    const SPEC: ApiSpec = ApiSpec::of::<VoteRequest>(Place::Inline);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: VoteRequest) -> Reply<VoteResponse> {
        match vote::asked(&node.member.me, request) {
            Ok(asked) => ask(node, context, asked, |response, listener| {
                vote::response(&response, listener)
            }),
            Err(error) => Reply::Now(vote::refused(error)),
        }
    }
}
