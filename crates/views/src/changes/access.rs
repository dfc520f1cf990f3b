//! Changes of users, rules and quotas. Brokers cannot be asked about these beforehand, so they are checked here.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use client::{Client, ClientError, CredentialChange, CredentialDescription, QuotaEntity};
use model::acl::{
    CLUSTER_NAME, Filter, Host, Operation, PatternType, Permission, ResourceType, Rule, WILDCARD,
};
use model::{ErrorCode, counted};
use security::Secret;
use security::credential::{ITERATIONS_MAX, ITERATIONS_MIN, ScramMechanism};

use super::line::Line;
use super::{Done, Planned, Tally, each_once, named};
use crate::access::{credentials_of, quotas, word};
use crate::asking::{about, refusal};
use crate::{Acl, Applied, Change, Password, Plan, Quota};

const PASSWORD_BYTES_MAX: usize = 4096;

/// Refuses who may look at the cluster and not change it.
pub(super) async fn check_right(client: &Client, needed: Operation) -> Result<(), ClientError> {
    let allowed = client.cluster_operations().await?;
    match allowed.is_empty() || allowed.contains(&needed) {
        true => Ok(()),
        false => Err(about(
            format!("requires the {} operation on the cluster", word(needed.name())),
            ErrorCode::ClusterAuthorizationFailed.into(),
        )),
    }
}

fn mechanisms(all: &[CredentialDescription]) -> Option<String> {
    let names: Vec<&str> = all.iter().map(|it| it.mechanism.name()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

pub(super) async fn plan_user(client: &Client, user: &str) -> Planned {
    if user.is_empty() || user.starts_with("User:") {
        return Err(refusal("a user name is required, without the `User:` prefix"));
    }
    let before = mechanisms(&credentials_of(client, user).await?);
    check_right(client, Operation::Alter).await?;
    let (title, command, after) = match before {
        Some(_) => (
            "Set the password of",
            "user set-password",
            "same mechanisms, new password",
        ),
        None => ("Create", "user add", "SCRAM-SHA-256, SCRAM-SHA-512"),
    };
    let line = Line::new(command).name(user).option("password-file", "-");
    let change = Change::SetUser {
        user: user.to_owned(),
        password: Password::default(),
    };
    let mut plan = Plan::new(format!("{title} user {user}"), line.text(client), change);
    if before.is_some() {
        plan.is_destructive = true;
        plan.warnings
            .push("clients that use the old password will fail to authenticate".to_owned());
    }
    plan.step(format!("user {user}"), before, Some(after.to_owned()));
    Ok(plan)
}

/// All of a user's mechanisms, so that the old password opens no door.
pub(super) async fn set_user(client: &Client, user: &str, password: &Password) -> Done {
    if !(1..=PASSWORD_BYTES_MAX).contains(&password.0.len()) {
        return Err(refusal(format!(
            "password must be 1 to {PASSWORD_BYTES_MAX} bytes; plans omit it, so add it to the change"
        )));
    }
    let before = credentials_of(client, user).await?;
    let (did, wanted) = match before.is_empty() {
        true => ("created", Vec::from_iter(ScramMechanism::ALL.map(|it| (it, 0)))),
        false => (
            "set the password of",
            before
                .iter()
                .map(|it| (it.mechanism, it.iterations.unsigned_abs()))
                .collect(),
        ),
    };
    for (mechanism, iterations) in wanted {
        let iterations =
            NonZeroU32::new(iterations.clamp(ITERATIONS_MIN, ITERATIONS_MAX)).unwrap_or(NonZeroU32::MIN);
        let change = CredentialChange::Set {
            password: Secret::new(password.0.as_str()),
            iterations,
        };
        client.alter_credentials(user, &[(mechanism, change)]).await?;
    }
    Ok(Applied::whole(format!("{did} user {user}")))
}

async fn existing(client: &Client, user: &str) -> Result<Vec<CredentialDescription>, ClientError> {
    match credentials_of(client, user).await? {
        none if none.is_empty() => Err(about(format!("user {user}"), ErrorCode::ResourceNotFound.into())),
        all => Ok(all),
    }
}

pub(super) async fn plan_delete_users(client: &Client, users: &[String]) -> Planned {
    let users = each_once(users);
    let line = Line::new("user remove").names(&users).flag("execute");
    let mut plan = Plan::new(
        format!("Delete {}", named(&users, "user")),
        line.text(client),
        Change::DeleteUsers { users: users.clone() },
    );
    for user in &users {
        plan.step(
            format!("user {user}"),
            mechanisms(&existing(client, user).await?),
            None,
        );
    }
    check_right(client, Operation::Alter).await?;
    plan.is_destructive = true;
    plan.warnings
        .push("existing ACLs, delegation tokens and open connections are not removed".to_owned());
    Ok(plan)
}

pub(super) async fn delete_users(client: &Client, users: &[String]) -> Done {
    let mut tally = Tally::default();
    for user in each_once(users) {
        tally.note(delete_user(client, &user).await);
    }
    tally.end("deleted", "user")
}

async fn delete_user(client: &Client, user: &str) -> Result<(), ClientError> {
    for it in existing(client, user).await? {
        client
            .alter_credentials(user, &[(it.mechanism, CredentialChange::Delete)])
            .await?;
    }
    Ok(())
}

fn rules(acls: &[Acl]) -> Result<Vec<Rule>, ClientError> {
    let rules: Result<BTreeSet<Rule>, _> = acls.iter().map(Acl::rule).collect();
    Ok(Vec::from_iter(rules?))
}

/// Refuses a rule that would never count.
fn check_rule(rule: &Rule) -> Result<(), ClientError> {
    let (kind, name) = (rule.resource_type, &*rule.resource_name);
    let is_prefix = rule.pattern_type == PatternType::Prefixed;
    let is_typed = |text: &str| {
        text.split_once(':')
            .is_some_and(|(kind, name)| !kind.is_empty() && !name.is_empty())
    };
    Err(refusal(if !is_typed(&rule.principal) {
        "principal must include its type, such as User:alice".to_owned()
    } else if rule.operation != Operation::All && !kind.operations().contains(&rule.operation) {
        format!(
            "operation {} does not apply to resource type {}",
            word(rule.operation.name()),
            word(kind.name())
        )
    } else if Host::of(&rule.host) == Host::Nowhere {
        format!(
            "invalid host `{}`: expected an IP address, a CIDR range or `*`; host names are not resolved",
            rule.host
        )
    } else if kind == ResourceType::Cluster && (name != CLUSTER_NAME || is_prefix) {
        format!("the cluster resource must be the literal name {CLUSTER_NAME}")
    } else if kind == ResourceType::User && name != WILDCARD && !is_typed(name) {
        "a user resource must include the principal type, such as User:alice".to_owned()
    } else if name.is_empty() || (is_prefix && name.ends_with(WILDCARD)) {
        "specify a resource name, or a literal `*` for all; `*` is not a wildcard in a prefix".to_owned()
    } else {
        return Ok(());
    }))
}

fn line_of(command: &'static str, rule: &Rule) -> Line {
    let (line, name) = (Line::new(command).name(&rule.principal), &*rule.resource_name);
    let mut line = match rule.resource_type {
        ResourceType::Topic => line.option("topic", name),
        ResourceType::Group => line.option("group", name),
        ResourceType::Cluster => line.flag("cluster"),
        ResourceType::TransactionalId => line.option("transactional-id", name),
        ResourceType::DelegationToken => line.option("token", name),
        ResourceType::User => line.option("tokens-of", name),
    };
    for (is_so, flag) in [
        (rule.pattern_type == PatternType::Prefixed, "prefix"),
        (rule.permission == Permission::Deny, "deny"),
    ] {
        if is_so {
            line = line.flag(flag);
        }
    }
    line.option("operation", &word(rule.operation.name()))
        .option("host", &rule.host)
}

/// Whom a rule is about and what, and what it says.
fn in_words(rule: &Rule) -> (String, Option<String>) {
    let it = Acl::from(rule);
    let prefix = if rule.pattern_type == PatternType::Prefixed {
        " (prefixed)"
    } else {
        ""
    };
    let from = if it.host == WILDCARD {
        String::new()
    } else {
        format!(" from {}", it.host)
    };
    (
        format!("{} on {} {}{prefix}", it.principal, it.resource, it.name),
        Some(format!("{} {}{from}", it.permission, it.operation)),
    )
}

pub(super) async fn plan_create_acls(client: &Client, acls: &[Acl]) -> Planned {
    let rules = rules(acls)?;
    rules.iter().try_for_each(check_rule)?;
    let there = BTreeSet::from_iter(client.describe_acls(&Filter::default()).await?);
    check_right(client, Operation::Alter).await?;
    let lines: Vec<String> = rules
        .iter()
        .map(|it| line_of("acl add", it).text(client))
        .collect();
    let change = Change::CreateAcls {
        acls: rules.iter().map(Acl::from).collect(),
    };
    let mut plan = Plan::new(
        format!("Add {}", counted(rules.len(), "ACL")),
        lines.join("\n"),
        change,
    );
    for rule in &rules {
        let (what, says) = in_words(rule);
        plan.step(what, says.clone().filter(|_| there.contains(rule)), says);
    }
    if rules.iter().any(|it| it.permission == Permission::Deny) {
        plan.warnings.push(
            "a deny ACL overrides all allow ACLs, including yours, unless you are a super user".to_owned(),
        );
    }
    if rules.iter().any(|it| !it.principal.starts_with("User:")) {
        plan.warnings.push(
            "all authenticated principals have type User; an ACL for another type never matches".to_owned(),
        );
    }
    Ok(plan)
}

pub(super) async fn create_acls(client: &Client, acls: &[Acl]) -> Done {
    let rules = rules(acls)?;
    rules.iter().try_for_each(check_rule)?;
    client.create_acls(&rules).await?;
    Ok(Applied::whole(format!("added {}", counted(rules.len(), "ACL"))))
}

pub(super) async fn plan_delete_acls(client: &Client, acls: &[Acl]) -> Planned {
    let rules = rules(acls)?;
    let there = BTreeSet::from_iter(client.describe_acls(&Filter::default()).await?);
    if let Some(absent) = rules.iter().find(|it| !there.contains(it)) {
        return Err(refusal(format!("ACL not found: {absent}")));
    }
    check_right(client, Operation::Alter).await?;
    let lines: Vec<String> = rules
        .iter()
        .map(|it| line_of("acl remove", it).flag("execute").text(client))
        .collect();
    let change = Change::DeleteAcls {
        acls: rules.iter().map(Acl::from).collect(),
    };
    let mut plan = Plan::new(
        format!("Remove {}", counted(rules.len(), "ACL")),
        lines.join("\n"),
        change,
    );
    plan.is_destructive = true;
    for (what, says) in rules.iter().map(in_words) {
        plan.step(what, says, None);
    }
    if rules.iter().any(|it| it.permission == Permission::Deny) {
        plan.warnings
            .push("removing a deny ACL may grant additional access".to_owned());
    }
    Ok(plan)
}

pub(super) async fn delete_acls(client: &Client, acls: &[Acl]) -> Done {
    let filters: Vec<Filter> = rules(acls)?.iter().map(Filter::from).collect();
    let removed = client.delete_acls(&filters).await?;
    Ok(Applied::whole(format!(
        "removed {}",
        counted(removed.len(), "ACL")
    )))
}

type Limits = BTreeMap<String, Option<f64>>;

fn check_quota(entity: &QuotaEntity, values: &Limits) -> Result<(), ClientError> {
    let kinds: Vec<&str> = entity.keys().map(String::as_str).collect();
    let known: &[&str] = match kinds[..] {
        _ if entity.values().any(|name| name.as_deref() == Some("")) => {
            return Err(refusal("empty quota entity name; use null for the default"));
        }
        ["ip"] => &["connection_creation_rate"],
        ["user"] | ["client-id"] | ["client-id", "user"] => &[
            "producer_byte_rate",
            "consumer_byte_rate",
            "request_percentage",
            "controller_mutation_rate",
        ],
        _ => return Err(refusal("quota entity must be user, client-id, both, or ip")),
    };
    for (name, value) in values {
        if !known.contains(&name.as_str()) {
            return Err(refusal(format!(
                "invalid quota key `{name}` for this entity; expected one of {}",
                known.join(", ")
            )));
        }
        let is_whole = name.ends_with("byte_rate") || name == "connection_creation_rate";
        if value.is_some_and(|value| value <= 0.0 || (is_whole && value.fract() != 0.0)) {
            return Err(refusal(format!(
                "{name} must be a positive {}number",
                if is_whole { "whole " } else { "" }
            )));
        }
    }
    Ok(())
}

pub(super) async fn plan_quota(client: &Client, entity: &QuotaEntity, values: &Limits) -> Planned {
    check_quota(entity, values)?;
    let before = quotas(client).await?.into_iter().find(|it| it.entity == *entity);
    let before = before.unwrap_or_else(|| Quota {
        entity: entity.clone(),
        ..Quota::default()
    });
    check_right(client, Operation::AlterConfigs).await?;
    let set: Vec<String> = values
        .iter()
        .filter_map(|(name, value)| Some(format!("{name}={}", (*value)?)))
        .collect();
    let unset: Vec<String> = values
        .iter()
        .filter(|(_, value)| value.is_none())
        .map(|(name, _)| name.clone())
        .collect();
    let mut lines = Vec::new();
    for (command, names) in [("quota set", set), ("quota unset", unset)]
        .into_iter()
        .filter(|(_, names)| !names.is_empty())
    {
        let line = entity.iter().fold(
            Line::new(command).names(&names),
            |line, (kind, name)| match name {
                Some(name) => line.option(kind, name),
                None => line.flag(&format!("default-{kind}")),
            },
        );
        lines.push(line.text(client));
    }
    let change = Change::AlterQuota {
        entity: entity.clone(),
        values: values.clone(),
    };
    let mut plan = Plan::new(
        format!("Update the quota for {}", before.whose()),
        lines.join("\n"),
        change,
    );
    for (name, value) in values {
        plan.step(
            name.clone(),
            before.values.get(name).map(f64::to_string),
            value.map(|it| it.to_string()),
        );
    }
    Ok(plan)
}

pub(super) async fn alter_quota(client: &Client, entity: &QuotaEntity, values: &Limits) -> Done {
    client
        .alter_client_quotas(entity, &Vec::from_iter(values.clone()))
        .await?;
    Ok(Applied::whole(format!(
        "updated {}",
        counted(values.len(), "quota value")
    )))
}
