//! The rules of access: listing, making and removing them.
//!
//! Where we differ: a code that stands for nothing, or for "any" in a rule, is INVALID_REQUEST for its own rule or filter.
//! Apache Kafka closes the connection for some of those, and fails the whole request for others.

pub mod create_acls;
pub mod delete_acls;
pub mod describe_acls;

use std::sync::Arc;

use model::ErrorCode;
use model::acl::{ANY_CODE, Filter, Operation, PatternFilter, Permission, ResourceType};
use wire::messages::delete_acls::DeleteAclsFilter;

use crate::handlers::Refusal;

fn disabled() -> Refusal {
    let text = "No Authorizer is configured on the broker: see authorizer.class.name";
    Refusal::fixed(ErrorCode::SecurityDisabled, text)
}

fn unknown_code() -> Refusal {
    let text = "Invalid resource type, pattern type, operation or permission type";
    Refusal::fixed(ErrorCode::InvalidRequest, text)
}

/// A filter of the wire, if all its codes are known.
fn filter(given: &DeleteAclsFilter) -> Option<Filter> {
    fn or_any<T>(code: i8, from_code: fn(i8) -> Option<T>) -> Option<Option<T>> {
        match code {
            ANY_CODE => Some(None),
            code => from_code(code).map(Some),
        }
    }
    Some(Filter {
        resource_type: or_any(given.resource_type_filter, ResourceType::from_code)?,
        resource_name: given.resource_name_filter.as_deref().map(Arc::from),
        pattern_type: PatternFilter::from_code(given.pattern_type_filter)?,
        principal: given.principal_filter.as_deref().map(Arc::from),
        host: given.host_filter.as_deref().map(Arc::from),
        operation: or_any(given.operation, Operation::from_code)?,
        permission: or_any(given.permission_type, Permission::from_code)?,
    })
}
