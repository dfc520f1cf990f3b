//! `DeleteGroups`: groups that nobody is in are forgotten, with their offsets.
//!
//! - v3: a text for an error that needs one; those here say all by their codes.
//! - A group is deleted once however often it is named.

use std::sync::Arc;

use coordinator::Answer;
use model::ErrorCode;
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};

use super::{MISMATCH, code, own};
use crate::coordinators::Waiter;
use crate::dispatch::{ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::distinct;

/// The handler.
pub struct DeleteGroups;

impl Handler for DeleteGroups {
    type Request = DeleteGroupsRequest;
    const SPEC: ApiSpec = ApiSpec::of::<DeleteGroupsRequest>(Place::RequestHandler);

    fn handle(
        node: &Arc<Node>,
        _context: &RequestContext,
        request: DeleteGroupsRequest,
    ) -> Reply<DeleteGroupsResponse> {
        // All at once: those of one shard share its syncs.
        let asked: Vec<_> = distinct(request.groups_names.iter())
            .map(|group| (group.clone(), delete(node, group)))
            .collect();
        let answers = async move {
            let mut results = Vec::with_capacity(asked.len());
            for (group_id, asked) in asked {
                let error = match asked {
                    Ok(answer) => outcome(answer.await),
                    Err(error) => error,
                };
                results.push(DeletableGroupResult {
                    group_id,
                    error_code: error.code(),
                    error_message: None,
                });
            }
            Reply::Now(DeleteGroupsResponse {
                results,
                ..DeleteGroupsResponse::default()
            })
        };
        Reply::of_future(answers, Keeps::Request)
    }
}

fn delete(node: &Node, group: &Str) -> Result<oneshot::Receiver<Answer>, ErrorCode> {
    let (sender, receiver) = oneshot::channel();
    // A connection that is gone waits for nothing.
    let waiter = Waiter::new(move |answer| drop(sender.send(answer)));
    let id = own(group);
    let decided = node
        .groups()
        .decide(group, |shard, now| shard.delete(now, &id, waiter));
    decided
        .map(|()| receiver)
        .map_err(|unavailable| unavailable.code())
}

fn outcome(answer: Result<Answer, oneshot::error::RecvError>) -> ErrorCode {
    match answer {
        Ok(Answer::Delete(Ok(()))) => ErrorCode::None,
        Ok(Answer::Delete(Err(error))) => code(error),
        Ok(_) => MISMATCH,
        Err(_) => ErrorCode::NotCoordinator,
    }
}
