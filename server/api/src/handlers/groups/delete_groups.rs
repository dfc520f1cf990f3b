//! `DeleteGroups`: groups that nobody is in are forgotten, with their offsets.
//!
//! - v3: a text for an error that needs one; those here say all by their codes.
//! - A group is deleted once however often it is named.
//! - A share group has its state deleted first, at the share coordinator.

use std::sync::Arc;

use broker_coordinators::ask_group;
use coordinator::{Answer, Errand, GroupError};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use tokio::sync::oneshot;
use wire::Str;
use wire::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest as Request, DeleteGroupsResponse as Response,
};

use super::{MISMATCH, code, own, submit};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::distinct;
use crate::handlers::share::see_through;

/// The handler.
pub struct DeleteGroups;

impl Handler for DeleteGroups {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Delete, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let rights = node.rights(context);
        // All at once: those of one shard share its syncs.
        let asked: Vec<_> = distinct(request.groups_names.iter())
            .map(|group| (group.clone(), delete(node, &rights, group)))
            .collect();
        let node = node.clone();
        let answers = async move {
            let mut results = Vec::with_capacity(asked.len());
            for (group_id, asked) in asked {
                let error = match asked {
                    Ok(answer) => match answer.await {
                        Ok(Answer::Errand(Ok(Some(errand)))) => {
                            let deleted = node.persister().run(delete_with_state(node.clone(), errand));
                            deleted.await.unwrap_or(ErrorCode::NotCoordinator)
                        }
                        answer => answer.map_or(ErrorCode::NotCoordinator, outcome),
                    },
                    Err(error) => error,
                };
                results.push(DeletableGroupResult {
                    group_id,
                    error_code: error.code(),
                    error_message: None,
                });
            }
            Reply::Now(Response {
                results,
                ..Response::default()
            })
        };
        Reply::of_future(answers, Keeps::Request)
    }
}

fn delete(node: &Node, rights: &Rights, group: &Str) -> Result<oneshot::Receiver<Answer>, ErrorCode> {
    rights.on_group(Operation::Delete, group)?;
    submit(node, group, |shard, now, waiter| {
        shard.delete(now, &own(group), waiter)
    })
}

async fn delete_with_state(node: Arc<Node>, errand: Errand) -> ErrorCode {
    let group = errand.group.clone();
    let refused = see_through(&node, Some(errand)).await;
    if let Some(refused) = refused.map_or_else(Some, |some| some.into_values().next()) {
        return refused.code;
    }
    let deleted = ask_group(node.groups(), &group, |shard, now, waiter| {
        shard.delete(now, &group, waiter)
    });
    deleted.await.map_or_else(|unavailable| unavailable, outcome)
}

fn outcome(answer: Answer) -> ErrorCode {
    match answer {
        Answer::Delete(Ok(())) => ErrorCode::None,
        Answer::Delete(Err(error)) | Answer::Errand(Err(error)) => code(error),
        // Somebody came and went meanwhile, and has left state.
        Answer::Errand(Ok(_)) => code(GroupError::Busy),
        _ => MISMATCH,
    }
}
