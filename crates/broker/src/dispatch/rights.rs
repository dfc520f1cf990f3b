//! What the sender of a request may do: the one place where handlers ask.

use model::acl::{Operation, Resource, ResourceType};

use super::context::RequestContext;
use super::node::Node;

/// The rights of one request's sender, by the rules that held when it came. Cheap to make and to clone; where there is no
/// authorizer everything is allowed, at the cost of a branch.
#[derive(Clone, Debug)]
pub struct Rights {}

impl Node {
    /// What the sender of a request may do.
    pub(crate) fn rights(&self, context: &RequestContext) -> Rights {
        unimplemented!("SKELETON")
    }
}

impl Rights {
    /// Those of this node itself, and of tests that are about something else: everything, and nothing is audited.
    pub fn all() -> Rights {
        unimplemented!("SKELETON")
    }

    /// Whether nothing needs to be asked: there is no authorizer.
    pub fn are_unbounded(&self) -> bool {
        unimplemented!("SKELETON")
    }

    /// Whether the sender may do what it asks for. The audit log is told.
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        unimplemented!("SKELETON")
    }

    /// The same for what it did not ask for by name, or what is only one of several ways: a refusal is not audited.
    pub fn could(&self, operation: Operation, resource: Resource<'_>) -> bool {
        unimplemented!("SKELETON")
    }

    /// Whether there is any resource of a kind to which it may do that (KIP-679).
    pub fn may_some(&self, operation: Operation, kind: ResourceType) -> bool {
        unimplemented!("SKELETON")
    }

    /// All that it may do to a resource, a bit for each operation's code (KIP-430).
    pub fn operations(&self, resource: Resource<'_>) -> i32 {
        unimplemented!("SKELETON")
    }
}
