//! What the sender of a request may do. Kafka: `AuthHelper` over `StandardAuthorizer`.

mod permissions;

use std::sync::Arc;

use broker_config::AuthorizerConfig;
use metadata::image::{Acls, Question};
use model::acl::{Operation, Permission, Resource, ResourceType};

use crate::audit::{Audit, Origin};
use crate::request::RequestContext;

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

impl Rights {
    /// The rights of a request's sender. `acls` yields `None` while this node has not loaded them.
    pub fn of(
        context: &RequestContext,
        authorizer: &AuthorizerConfig,
        audit: &Arc<Audit>,
        acls: impl FnOnce() -> Option<Arc<Acls>>,
    ) -> Rights {
        let judged_by = match authorizer.super_users.contains(context.principal()) {
            true => JudgedBy::Nothing,
            false => acls().map_or(JudgedBy::Unknown, |acls| {
                JudgedBy::Rules(acls, authorizer.without_rules)
            }),
        };
        Rights(Some(Arc::new(Sender {
            origin: Origin {
                connection: context.connection.clone(),
                // Copied and truncated: rights may outlive the frame of their request.
                client_id: context.client_id().chars().take(256).collect(),
                api: context.api_key,
            },
            judged_by,
            audit: audit.clone(),
        })))
    }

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
