//! The calls of [`crate::admin`] that are about users: ACLs and SCRAM credentials.

use std::num::NonZeroU32;
use std::sync::Arc;

use client::{Client, CredentialChange};
use model::acl::{ANY_CODE, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType, Rule};
use security::Secret;
use security::credential::ScramMechanism;
use serde_json::{Value, json};

use crate::admin::{Answer, by_name, each, number, optional, text};
use crate::failure::Failure;

pub(crate) async fn call(client: &Client, name: &str, asked: &Value) -> Answer {
    match name {
        "create_acl" => client.create_acls(&[rule(asked)?]).await?,
        "describe_acls" => return Ok(rows(&client.describe_acls(&filter(asked)?).await?)),
        "delete_acls" => return Ok(rows(&client.delete_acls(&[filter(asked)?]).await?)),
        "describe_credentials" => {
            let users = client.describe_credentials(&each(asked, text)?).await?;
            return Ok(by_name(users, |all| {
                all.iter()
                    .map(|it| json!([it.mechanism.code(), it.iterations]))
                    .collect()
            }));
        }
        "cluster_operations" => return Ok(codes(client.cluster_operations().await?)),
        "topic_operations" => {
            return Ok(by_name(
                client.topic_operations(&each(asked, text)?).await?,
                codes,
            ));
        }
        "alter_credentials" => {
            let changes = each(&asked["changes"], credential_change)?;
            client.alter_credentials(&text(&asked["user"])?, &changes).await?;
        }
        _ => return Err(Failure::invalid(format!("unknown admin call `{name}`"))),
    }
    Ok(Value::Null)
}

fn codes(operations: Vec<Operation>) -> Value {
    operations.into_iter().map(Operation::code).collect()
}

fn coded<T>(value: &Value, what: &str, from_code: fn(i8) -> Option<T>) -> Result<T, Failure> {
    from_code(number(value)?)
        .ok_or_else(|| Failure::invalid(format!("invalid {what} for this operation: {value}")))
}

fn any_or<T>(value: &Value, what: &str, from_code: fn(i8) -> Option<T>) -> Result<Option<T>, Failure> {
    (*value != ANY_CODE)
        .then(|| coded(value, what, from_code))
        .transpose()
}

fn rule(row: &Value) -> Result<Rule, Failure> {
    Ok(Rule {
        resource_type: coded(&row[0], "resource type", ResourceType::from_code)?,
        resource_name: text(&row[1])?.into(),
        pattern_type: coded(&row[2], "pattern type", PatternType::from_code)?,
        principal: text(&row[3])?.into(),
        host: text(&row[4])?.into(),
        operation: coded(&row[5], "operation", Operation::from_code)?,
        permission: coded(&row[6], "permission", Permission::from_code)?,
    })
}

fn filter(row: &Value) -> Result<Filter, Failure> {
    Ok(Filter {
        resource_type: any_or(&row[0], "resource type", ResourceType::from_code)?,
        resource_name: optional(&row[1], text)?.map(Arc::from),
        pattern_type: coded(&row[2], "pattern type", PatternFilter::from_code)?,
        principal: optional(&row[3], text)?.map(Arc::from),
        host: optional(&row[4], text)?.map(Arc::from),
        operation: any_or(&row[5], "operation", Operation::from_code)?,
        permission: any_or(&row[6], "permission", Permission::from_code)?,
    })
}

fn rows(rules: &[Rule]) -> Value {
    let row = |it: &Rule| {
        let (kind, pattern) = (it.resource_type.code(), it.pattern_type.code());
        let (operation, permission) = (it.operation.code(), it.permission.code());
        json!([
            kind,
            &*it.resource_name,
            pattern,
            &*it.principal,
            &*it.host,
            operation,
            permission
        ])
    };
    rules.iter().map(row).collect()
}

fn credential_change(row: &Value) -> Result<(ScramMechanism, CredentialChange), Failure> {
    let mechanism = coded(&row[0], "mechanism", ScramMechanism::from_code)?;
    let Some(password) = optional(&row[2], text)? else {
        return Ok((mechanism, CredentialChange::Delete));
    };
    let iterations = NonZeroU32::new(number(&row[1])?);
    let iterations =
        iterations.ok_or_else(|| Failure::invalid("a SCRAM credential requires at least one iteration"))?;
    let password = Secret::new(password);
    Ok((mechanism, CredentialChange::Set { password, iterations }))
}
