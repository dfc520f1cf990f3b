//! `DescribeAcls` (KIP-140): the rules that fit a filter, by their resources, as this node knows them.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::image::Acls;
use model::acl::Operation;
use wire::messages::delete_acls::DeleteAclsFilter;
use wire::messages::describe_acls::{
    AclDescription, DescribeAclsRequest as Request, DescribeAclsResource, DescribeAclsResponse as Response,
};

use super::{disabled, filter, unknown_code};
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct DescribeAcls;

impl Handler for DescribeAcls {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        if node.config.authorizer.is_none() {
            return Reply::refused(disabled());
        }
        Reply::Now(describe(&node.metadata.image().acls, request).unwrap_or_else(Response::refused))
    }
}

fn describe(acls: &Acls, request: Request) -> Result<Response, Refusal> {
    let given = DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
    };
    let filter = filter(&given).ok_or_else(unknown_code)?;
    // Tools ask for all rules in one request.
    let mut budget =
        AnswerBudget::default().widened(acls.count().saturating_mul(size_of::<AclDescription>()));
    let mut by_resource = BTreeMap::<(i8, &str, i8), Vec<AclDescription>>::new();
    for (_, acl) in acls.candidates(&filter).filter(|(_, acl)| acl.fits(&filter)) {
        budget.check()?;
        let described = AclDescription {
            principal: (&*acl.principal).into(),
            host: (&*acl.host).into(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        };
        budget.take(std::slice::from_ref(&described), acl.text_bytes());
        let resource = (acl.resource_type, &*acl.resource_name, acl.pattern_type);
        by_resource.entry(resource).or_default().push(described);
    }
    let resources =
        by_resource.into_iter().map(
            |((resource_type, name, pattern_type), acls)| DescribeAclsResource {
                resource_type,
                resource_name: name.into(),
                pattern_type,
                acls,
            },
        );
    Ok(Response {
        resources: resources.collect(),
        ..Response::default()
    })
}
