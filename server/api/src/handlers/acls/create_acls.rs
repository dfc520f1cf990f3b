//! `CreateAcls` (KIP-140): new rules of access; each succeeds or fails by itself.

use std::sync::Arc;

use controller::{ACLS_PER_REQUEST_MAX, AclError, create_acls};
use model::acl::{Operation, PatternType, Permission, ResourceType, Rule};
use tokio::sync::oneshot;
use wire::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest as Request, CreateAclsResponse as Response,
};

use super::{disabled, unknown_code};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::Refusal;

/// The handler.
pub struct CreateAcls;

impl Handler for CreateAcls {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refuse_all(request.creations.len(), Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let count = request.creations.len();
        if node.config.authorizer.is_none() {
            return Reply::Now(refuse_all(count, disabled()));
        }
        if count > ACLS_PER_REQUEST_MAX {
            return Reply::Now(refuse_all(count, AclError::TooManyMade.into()));
        }
        let read: Vec<Option<Rule>> = request.creations.iter().map(rule).collect();
        let rules: Vec<Rule> = read.iter().flatten().cloned().collect();
        let (rights, (sender, receiver)) = (node.rights(context), oneshot::channel::<Response>());
        node.controller.submit(
            None,
            move |context, entropy| create_acls(context, &rules, entropy),
            // The audit log is told here: also of a client that does not wait for its answer.
            move |reply| {
                let response = match reply {
                    Ok(decided) => {
                        let made = read
                            .iter()
                            .flatten()
                            .zip(&decided)
                            .filter(|(_, result)| result.is_ok());
                        made.for_each(|(rule, _)| rights.did(format_args!("created ACL {rule}")));
                        respond(&read, &decided)
                    }
                    Err(error) => refuse_all(count, error.into()),
                };
                drop(sender.send(response));
            },
        );
        Reply::after(receiver, Keeps::Request, Reply::Now)
    }
}

/// A rule of the wire, if all its codes are known.
fn rule(given: &AclCreation) -> Option<Rule> {
    Some(Rule {
        resource_type: ResourceType::from_code(given.resource_type)?,
        resource_name: Arc::from(&*given.resource_name),
        pattern_type: PatternType::from_code(given.resource_pattern_type)?,
        principal: Arc::from(&*given.principal),
        host: Arc::from(&*given.host),
        operation: Operation::from_code(given.operation)?,
        permission: Permission::from_code(given.permission_type)?,
    })
}

fn refused(why: Refusal) -> AclCreationResult {
    AclCreationResult {
        error_code: why.code.code(),
        error_message: why.message,
    }
}

fn refuse_all(count: usize, refusal: Refusal) -> Response {
    Response {
        throttle_time_ms: 0,
        results: vec![refused(refusal); count],
    }
}

/// `decided` has a result for each rule that could be read.
fn respond(read: &[Option<Rule>], decided: &[Result<(), AclError>]) -> Response {
    let mut decided = decided.iter();
    let results = read
        .iter()
        .map(|rule| match rule.as_ref().and_then(|_| decided.next()) {
            Some(Ok(())) => AclCreationResult::default(),
            Some(Err(error)) => refused(Refusal::new(error.code(), error)),
            None => refused(unknown_code()),
        });
    Response {
        throttle_time_ms: 0,
        results: results.collect(),
    }
}
