//! Authorization before a handler runs, and the one place where handlers get the [`Rights`] of a request.

use std::sync::Arc;

use broker_config::AuthorizerConfig;
use broker_network::authorization::Rights;
use broker_network::request::{Proof, RequestContext};
use broker_runtime::log_limit::LogLimit;
use model::acl::Resource;
use wire::Request;

use super::api::{Access, Handler, Reply};
use super::node::Node;

impl Node {
    /// What the sender of a request may do.
    #[inline]
    pub(crate) fn rights(&self, context: &RequestContext) -> Rights {
        let acls = || {
            self.metadata
                .is_loaded()
                .then(|| self.metadata.image().acls.clone())
        };
        match self.authorizer_for(context) {
            Some(authorizer) => Rights::of(context, authorizer, &self.audit, acls),
            None => Rights::all(),
        }
    }

    fn authorizer_for(&self, context: &RequestContext) -> Option<&AuthorizerConfig> {
        let authorizer = self.config.authorizer.as_ref();
        authorizer.filter(|_| context.connection.proof != Proof::ThisNode)
    }

    /// Whether the sender has to retry once this node has loaded the ACLs.
    fn is_too_early_for(&self, authorizer: &AuthorizerConfig, context: &RequestContext) -> bool {
        static TOLD: LogLimit = LogLimit::new();
        let is_early = !self.metadata.is_loaded() && !authorizer.super_users.contains(context.principal());
        if is_early && let Some(left_out) = TOLD.permit() {
            tracing::warn!(
                left_out,
                "rejecting requests from {:?} until this node has loaded the ACLs; if this principal is a \
                 controller, add it to super.users, or the quorum cannot form",
                context.principal()
            );
        }
        is_early
    }
}

/// Runs a handler, for whom its [`Access`] lets in.
#[inline]
pub(crate) fn admit<H: Handler>(
    node: &Arc<Node>,
    context: &RequestContext,
    request: H::Request,
) -> Reply<<H::Request as Request>::Response> {
    if let Some(authorizer) = node.authorizer_for(context) {
        // A refusal would be final, where a closed connection is tried again.
        if H::ACCESS != Access::Open && node.is_too_early_for(authorizer, context) {
            return Reply::Close("request received before the ACLs were loaded");
        }
        if let Access::Cluster(operation) = H::ACCESS
            && !node.rights(context).may(operation, Resource::CLUSTER)
        {
            return H::refusal(request).map_or(Reply::Close("cluster authorization failed"), Reply::Now);
        }
    }
    H::handle(node, context, request)
}
