//! What the sender of a request may do: the one place where handlers ask.

use std::sync::Arc;

use metadata::image::{Acls, Question};
use model::acl::{Operation, Permission, Resource, ResourceType};
use wire::Request;

use super::api::{Access, Handler, Reply};
use super::context::{Proof, RequestContext};
use super::node::Node;
use crate::audit::{Audit, Origin};
use crate::config::AuthorizerConfig;
use crate::network::LogLimit;

/// The rights of one request's sender, by the rules that held when it came. Cheap to make and to clone; where there is no
/// authorizer everything is allowed, at the cost of a branch.
#[derive(Clone, Debug)]
pub struct Rights(Option<Arc<Sender>>);

#[derive(Debug)]
struct Sender {
    origin: Origin,
    judged_by: JudgedBy,
    audit: Arc<Audit>,
}

#[derive(Debug)]
enum JudgedBy {
    /// A super user may do everything.
    Nothing,
    /// The ACLs, and what holds where there is none.
    Rules(Arc<Acls>, Permission),
    /// Rules that this node does not know yet: one of them may deny what the others allow.
    Unknown,
}

impl Sender {
    fn is_allowed(&self, operation: Operation, ask: impl FnOnce(&Acls, &Question<'_>) -> bool) -> bool {
        match &self.judged_by {
            JudgedBy::Nothing => true,
            JudgedBy::Unknown => false,
            JudgedBy::Rules(acls, without_rules) => {
                let question = Question {
                    principal: &self.origin.connection.principal,
                    address: self.origin.connection.peer.ip(),
                    operation,
                    without_rules: *without_rules,
                };
                ask(acls, &question)
            }
        }
    }

    fn is_allowed_on(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.is_allowed(operation, |acls, question| acls.allow(question, resource))
    }

    /// The same, and the audit log is told if so.
    fn is_granted(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let is_allowed = self.is_allowed_on(operation, resource);
        if is_allowed {
            self.audit
                .allowed(&self.origin, (operation, resource.kind, Some(resource.name)));
        }
        is_allowed
    }
}

impl Node {
    /// What the sender of a request may do.
    #[inline]
    pub(crate) fn rights(&self, context: &RequestContext) -> Rights {
        Rights(
            self.authorizer_for(context)
                .map(|authorizer| self.sender(authorizer, context)),
        )
    }

    fn authorizer_for(&self, context: &RequestContext) -> Option<&AuthorizerConfig> {
        let authorizer = self.config.authorizer.as_ref();
        authorizer.filter(|_| context.connection.proof != Proof::ThisNode)
    }

    fn sender(&self, authorizer: &AuthorizerConfig, context: &RequestContext) -> Arc<Sender> {
        let judged_by = if authorizer.super_users.contains(context.principal()) {
            JudgedBy::Nothing
        } else if self.metadata.is_loaded() {
            JudgedBy::Rules(self.metadata.image().acls.clone(), authorizer.without_rules)
        } else {
            JudgedBy::Unknown
        };
        Arc::new(Sender {
            origin: Origin {
                connection: context.connection.clone(),
                // A copy, and a short one: rights may outlive the frame of their request.
                client_id: context.client_id().chars().take(256).collect(),
                api: context.api_key,
            },
            judged_by,
            audit: self.audit.clone(),
        })
    }

    /// Whether the sender has to come again when this node knows the rules.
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

impl Rights {
    /// Those of this node itself, and of tests that are about something else: everything, and nothing is audited.
    pub fn all() -> Rights {
        Rights(None)
    }

    /// Whether nothing needs to be asked: there is no authorizer.
    #[inline]
    pub fn are_unbounded(&self) -> bool {
        self.0.is_none()
    }

    /// Whether the sender may do what it asks for. The audit log is told.
    #[inline]
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(sender) = &self.0 else { return true };
        let is_allowed = sender.is_granted(operation, resource);
        if !is_allowed {
            sender
                .audit
                .refused(&sender.origin, (operation, resource.kind, Some(resource.name)));
        }
        is_allowed
    }

    /// The same for what it did not ask for by name, or what is only one of several ways: a refusal is not audited.
    #[inline]
    pub fn could(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.0
            .as_ref()
            .is_none_or(|sender| sender.is_granted(operation, resource))
    }

    /// Whether there is any resource of a kind to which it may do that (KIP-679).
    pub fn may_some(&self, operation: Operation, kind: ResourceType) -> bool {
        let Some(sender) = &self.0 else { return true };
        let is_allowed = sender.is_allowed(operation, |acls, question| acls.allow_some(question, kind));
        match is_allowed {
            true => sender.audit.allowed(&sender.origin, (operation, kind, None)),
            false => sender.audit.refused(&sender.origin, (operation, kind, None)),
        }
        is_allowed
    }

    /// All that it may do to a resource, a bit for each operation's code (KIP-430).
    pub fn operations(&self, resource: Resource<'_>) -> i32 {
        let is_allowed = |operation: &Operation| {
            self.0
                .as_ref()
                .is_none_or(|sender| sender.is_allowed_on(*operation, resource))
        };
        let allowed = resource.kind.operations().iter().copied().filter(is_allowed);
        allowed.fold(0, |bits, operation| bits | operation.bit())
    }

    /// Tells the audit log what was done for the sender, where the resource that it asked for says too little. No secrets.
    pub fn did(&self, change: std::fmt::Arguments<'_>) {
        if let Some(sender) = &self.0 {
            sender.audit.changed(&sender.origin, &change.to_string());
        }
    }

    /// The same of what anybody may do who has logged in: the log has only so much room for that.
    pub fn did_as_anybody(&self, change: std::fmt::Arguments<'_>) {
        if let Some(sender) = &self.0 {
            sender
                .audit
                .changed_by_anybody(&sender.origin, &change.to_string());
        }
    }
}
