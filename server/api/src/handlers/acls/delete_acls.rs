//! `DeleteAcls` (KIP-140): the rules that fit some filters go; the answer has them, under each filter that they fit.

use std::collections::BTreeSet;
use std::sync::Arc;

use controller::{ACLS_PER_REQUEST_MAX, AclError, delete_acls};
use metadata::image::Acl;
use model::acl::{Filter, Operation};
use tokio::sync::oneshot;
use wire::messages::delete_acls::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest as Request,
    DeleteAclsResponse as Response,
};

use super::{disabled, filter, unknown_code};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::deciding::outcome;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct DeleteAcls;

impl Handler for DeleteAcls {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        Some(refuse_all(request.filters.len(), Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let count = request.filters.len();
        if node.config.authorizer.is_none() {
            return Reply::Now(refuse_all(count, disabled()));
        }
        if count > ACLS_PER_REQUEST_MAX {
            return Reply::Now(refuse_all(count, AclError::TooManyFilters.into()));
        }
        let read: Vec<Option<Filter>> = request.filters.iter().map(filter).collect();
        let filters: Vec<Filter> = read.iter().flatten().cloned().collect();
        let rights = node.rights(context);
        let (sender, receiver) = oneshot::channel::<Result<Vec<Vec<Acl>>, Refusal>>();
        node.controller.submit(
            None,
            move |context, _| delete_acls(context, &filters),
            // The audit log is told here: also of a client that does not wait for its answer.
            move |reply| {
                let removed = outcome(reply).inspect(|removed| audit(&rights, removed));
                drop(sender.send(removed));
            },
        );
        Reply::after(receiver, Keeps::Request, move |removed| match removed {
            // They may be many.
            Ok(removed) => Reply::blocking(move || respond(&read, &removed)),
            Err(refusal) => Reply::Now(refuse_all(count, refusal)),
        })
    }
}

fn audit(rights: &Rights, removed: &[Vec<Acl>]) {
    for acl in removed.iter().flatten().collect::<BTreeSet<_>>() {
        match acl.rule() {
            Some(rule) => rights.did(format_args!("deleted ACL {rule}")),
            None => rights.did(format_args!("deleted {acl:?}")),
        }
    }
}

fn refuse_all(count: usize, refusal: Refusal) -> Response {
    Response {
        throttle_time_ms: 0,
        filter_results: vec![DeleteAclsFilterResult::refused(refusal); count],
    }
}

/// `removed` has the rules of each filter that could be read.
fn respond(read: &[Option<Filter>], removed: &[Vec<Acl>]) -> Response {
    let mut removed = removed.iter();
    let results = read
        .iter()
        .map(|filter| match filter.as_ref().and_then(|_| removed.next()) {
            Some(acls) => DeleteAclsFilterResult {
                error_code: 0,
                error_message: None,
                matching_acls: acls.iter().map(matching).collect(),
            },
            None => DeleteAclsFilterResult::refused(unknown_code()),
        });
    Response {
        throttle_time_ms: 0,
        filter_results: results.collect(),
    }
}

fn matching(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: 0,
        error_message: None,
        resource_type: acl.resource_type,
        resource_name: (&*acl.resource_name).into(),
        pattern_type: acl.pattern_type,
        principal: (&*acl.principal).into(),
        host: (&*acl.host).into(),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}
