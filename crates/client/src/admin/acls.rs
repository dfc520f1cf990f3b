//! Rules of access (KIP-140, KIP-290).

use model::ErrorCode;
use model::acl::{ANY_CODE, Filter, Operation, PatternType, Permission, Resource, ResourceType, Rule};
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsMatchingAcl, DeleteAclsRequest};
use wire::messages::describe_acls::{AclDescription, DescribeAclsRequest, DescribeAclsResource};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

impl Client {
    /// Returns the ACLs that match the filter, sorted.
    pub async fn describe_acls(&self, filter: &Filter) -> Result<Vec<Rule>, ClientError> {
        let filter = on_wire(filter);
        let request = DescribeAclsRequest {
            resource_type_filter: filter.resource_type_filter,
            resource_name_filter: filter.resource_name_filter,
            pattern_type_filter: filter.pattern_type_filter,
            principal_filter: filter.principal_filter,
            host_filter: filter.host_filter,
            operation: filter.operation,
            permission_type: filter.permission_type,
        };
        self.administer("describing ACLs", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())
                .map_err(|error| error.needing(Operation::Describe, Resource::CLUSTER))?;
            let mut rules = Vec::new();
            for resource in &response.resources {
                for entry in &resource.acls {
                    rules.push(described(resource, entry).ok_or_else(unknown_rule)?);
                }
            }
            rules.sort();
            Ok(rules)
        })
        .await
    }

    /// Creates ACLs. An ACL that already exists is not an error. Fails with the first rejected ACL, in which
    /// case others may have been created.
    pub async fn create_acls(&self, rules: &[Rule]) -> Result<(), ClientError> {
        let creation = |rule: &Rule| AclCreation {
            resource_type: rule.resource_type.code(),
            resource_name: (*rule.resource_name).into(),
            resource_pattern_type: rule.pattern_type.code(),
            principal: (*rule.principal).into(),
            host: (*rule.host).into(),
            operation: rule.operation.code(),
            permission_type: rule.permission.code(),
        };
        let request = CreateAclsRequest {
            creations: rules.iter().map(creation).collect(),
        };
        self.administer("creating ACLs", &request, |response| {
            let mut results = response.results.iter();
            results.try_for_each(|result| changed(result.error_code, result.error_message.as_deref()))
        })
        .await
    }

    /// Deletes the ACLs that match any of the filters, and returns them. Fails like [`Client::create_acls`].
    pub async fn delete_acls(&self, filters: &[Filter]) -> Result<Vec<Rule>, ClientError> {
        let request = DeleteAclsRequest {
            filters: filters.iter().map(on_wire).collect(),
        };
        self.administer("deleting ACLs", &request, |response| {
            let mut rules = Vec::new();
            for result in &response.filter_results {
                changed(result.error_code, result.error_message.as_deref())?;
                for rule in &result.matching_acls {
                    changed(rule.error_code, rule.error_message.as_deref())?;
                    rules.push(deleted(rule).ok_or_else(unknown_rule)?);
                }
            }
            rules.sort();
            rules.dedup();
            Ok(rules)
        })
        .await
    }
}

fn changed(code: i16, message: Option<&str>) -> Result<(), BrokerError> {
    BrokerError::check(code, message).map_err(|error| error.needing(Operation::Alter, Resource::CLUSTER))
}

/// A list that left a rule out would mislead whoever asks who may do what.
fn unknown_rule() -> BrokerError {
    BrokerError {
        code: ErrorCode::UnknownServerError,
        message: Some("the cluster returned an ACL of a type that this client does not support".to_owned()),
    }
}

fn on_wire(filter: &Filter) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: filter.resource_type.map_or(ANY_CODE, ResourceType::code),
        resource_name_filter: filter.resource_name.as_deref().map(Into::into),
        pattern_type_filter: filter.pattern_type.code(),
        principal_filter: filter.principal.as_deref().map(Into::into),
        host_filter: filter.host.as_deref().map(Into::into),
        operation: filter.operation.map_or(ANY_CODE, Operation::code),
        permission_type: filter.permission.map_or(ANY_CODE, Permission::code),
    }
}

fn described(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Rule> {
    Some(Rule {
        resource_type: ResourceType::from_code(resource.resource_type)?,
        resource_name: (*resource.resource_name).into(),
        pattern_type: PatternType::from_code(resource.pattern_type)?,
        principal: (*entry.principal).into(),
        host: (*entry.host).into(),
        operation: Operation::from_code(entry.operation)?,
        permission: Permission::from_code(entry.permission_type)?,
    })
}

fn deleted(rule: &DeleteAclsMatchingAcl) -> Option<Rule> {
    Some(Rule {
        resource_type: ResourceType::from_code(rule.resource_type)?,
        resource_name: (*rule.resource_name).into(),
        pattern_type: PatternType::from_code(rule.pattern_type)?,
        principal: (*rule.principal).into(),
        host: (*rule.host).into(),
        operation: Operation::from_code(rule.operation)?,
        permission: Permission::from_code(rule.permission_type)?,
    })
}
