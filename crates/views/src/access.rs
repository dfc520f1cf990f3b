//! Users, their rights and their quotas.

use client::{Client, ClientError, CredentialDescription, QuotaMatch};
use model::ErrorCode;
use model::acl::{Filter, Operation, PatternType, Permission, ResourceType, Rule};

use crate::asking::{about, refusal};
use crate::{Acl, Credential, Quota};

/// A name of Kafka's as flags have it.
pub fn word(name: &str) -> String {
    name.to_ascii_lowercase().replace('_', "-")
}

pub(crate) fn words(operations: &[Operation]) -> Vec<String> {
    operations.iter().map(|it| word(it.name())).collect()
}

impl From<&Rule> for Acl {
    fn from(rule: &Rule) -> Acl {
        Acl {
            principal: rule.principal.to_string(),
            permission: word(rule.permission.name()),
            operation: word(rule.operation.name()),
            resource: word(rule.resource_type.name()),
            name: rule.resource_name.to_string(),
            pattern: word(rule.pattern_type.name()),
            host: rule.host.to_string(),
        }
    }
}

impl Acl {
    /// The rule that its words say.
    pub fn rule(&self) -> Result<Rule, ClientError> {
        let no = |text: &str, what: &str| refusal(format!("`{text}` is not a valid {what}"));
        Ok(Rule {
            resource_type: ResourceType::from_name(&self.resource)
                .ok_or_else(|| no(&self.resource, "resource type, such as topic"))?,
            resource_name: self.name.as_str().into(),
            pattern_type: PatternType::from_name(&self.pattern)
                .ok_or_else(|| no(&self.pattern, "pattern type; expected literal or prefixed"))?,
            principal: self.principal.as_str().into(),
            host: self.host.as_str().into(),
            operation: Operation::from_name(&self.operation)
                .ok_or_else(|| no(&self.operation, "operation, such as read"))?,
            permission: Permission::from_name(&self.permission)
                .ok_or_else(|| no(&self.permission, "permission; expected allow or deny"))?,
        })
    }
}

/// All rules.
pub async fn acls(client: &Client) -> Result<Vec<Acl>, ClientError> {
    Ok(client
        .describe_acls(&Filter::default())
        .await?
        .iter()
        .map(Acl::from)
        .collect())
}

/// The credentials of all users, by their names.
pub async fn users(client: &Client) -> Result<Vec<Credential>, ClientError> {
    let mut all = Vec::new();
    for (name, found) in client.describe_credentials(&[]).await? {
        all.extend(credentials(
            &name,
            &found.map_err(|error| about(format!("user {name}"), error))?,
        ));
    }
    all.sort_by(|one, other| one.user.cmp(&other.user));
    Ok(all)
}

/// A user's credentials as they are shown.
pub fn credentials(user: &str, all: &[CredentialDescription]) -> Vec<Credential> {
    let view = |it: &CredentialDescription| Credential {
        user: user.to_owned(),
        mechanism: it.mechanism.name().to_owned(),
        iterations: it.iterations,
    };
    all.iter().map(view).collect()
}

/// A user's credentials; none where there is no such user.
pub async fn credentials_of(client: &Client, name: &str) -> Result<Vec<CredentialDescription>, ClientError> {
    match client.describe_credentials(&[name.to_owned()]).await?.pop() {
        Some((_, Err(error))) if error.code == ErrorCode::ResourceNotFound => Ok(Vec::new()),
        Some((_, credentials)) => credentials.map_err(|error| about(format!("user {name}"), error)),
        None => Ok(Vec::new()),
    }
}

/// All quotas. The client asks for entities of exactly some kinds, so each combination is asked for.
pub async fn quotas(client: &Client) -> Result<Vec<Quota>, ClientError> {
    let mut quotas = Vec::new();
    for kinds in [&["user"][..], &["client-id"], &["user", "client-id"], &["ip"]] {
        let filter: Vec<_> = kinds
            .iter()
            .map(|kind| ((*kind).to_owned(), QuotaMatch::Any))
            .collect();
        let found = client.describe_client_quotas(&filter).await?;
        quotas.extend(found.into_iter().map(|(entity, values)| Quota { entity, values }));
    }
    quotas.sort_by(|one, other| one.entity.cmp(&other.entity));
    Ok(quotas)
}

impl Quota {
    /// Whose it is, in words: `client-id (default), user alice`.
    pub fn whose(&self) -> String {
        let parts = self
            .entity
            .iter()
            .map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or("(default)")));
        Vec::from_iter(parts).join(", ")
    }
}
