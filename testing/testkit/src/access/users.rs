//! Who sends a case: one user for each set of rights, named by it, so that no rule changes while the scenario plays.
//!
//! A right holds for the names that begin like `t-`, `g-`, `x-` or `u-`, by its kind: a handler that asks about the wrong
//! name is refused. What is called `other-` is within nobody's rights.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use wire::ApiKey;
use wire::messages::create_acls::AclCreation;

use super::case::Case;
use crate::Client;

pub(super) const ADMIN: &str = "admin";
/// Has no rights, and is named in the token.
pub(super) const RENEWER: &str = "renewer";
const PASSWORD: &str = "secret";

/// By their codes, from 2 on.
pub(super) const OPERATIONS: &str = "All Read Write Create Delete Alter Describe ClusterAction DescribeConfigs \
    AlterConfigs IdempotentWrite CreateTokens DescribeTokens TwoPhaseCommit";
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const DENY: i8 = 2;
const ALLOW: i8 = 3;
/// Each kind of resource, its code, and the names that a right holds for.
const KINDS: [(&str, i8, i8, &str); 6] = [
    ("Topic", 2, PREFIXED, "t-"),
    ("Group", 3, PREFIXED, "g-"),
    ("Cluster", 4, LITERAL, "kafka-cluster"),
    ("TransactionalId", 5, PREFIXED, "x-"),
    ("DelegationToken", 6, LITERAL, "*"),
    ("User", 7, PREFIXED, "User:u-"),
];
/// A right, and one that implies it.
const IMPLIED: [(&str, &str); 7] = [
    ("Describe:Topic", "Read:Topic"),
    ("Describe:Group", "Delete:Group"),
    ("Describe:Cluster", "Alter:Cluster"),
    ("Describe:TransactionalId", "Write:TransactionalId"),
    ("DescribeConfigs:Topic", "AlterConfigs:Topic"),
    ("DescribeConfigs:Group", "AlterConfigs:Group"),
    ("DescribeConfigs:Cluster", "AlterConfigs:Cluster"),
];

/// Every subset of a case's rights; all of them with one only implied; every right there is; and that with one denied.
pub(super) fn of(case: &Case) -> Vec<String> {
    let rights: Vec<&str> = case.rights.split_whitespace().collect();
    let mut users = Vec::new();
    for subset in 0..1 << rights.len() {
        let chosen = (0..rights.len()).filter(|place| subset >> place & 1 == 1);
        users.push(name(chosen.map(|place| rights[place])));
    }
    for (implied, by) in IMPLIED {
        if rights.contains(&implied) && !rights.contains(&by) {
            let others = rights.iter().copied().filter(|right| *right != implied);
            users.push(name(others.chain([by])));
        }
    }
    users.push("All".to_owned());
    users.extend(rights.iter().map(|right| format!("All-{right}")));
    if matches!(
        case.api,
        ApiKey::RenewDelegationToken | ApiKey::ExpireDelegationToken | ApiKey::DescribeDelegationToken
    ) {
        users.push(RENEWER.to_owned());
    }
    users
}

fn name<'a>(rights: impl Iterator<Item = &'a str>) -> String {
    let sorted = Vec::from_iter(BTreeSet::from_iter(rights));
    if sorted.is_empty() {
        "nothing".to_owned()
    } else {
        sorted.join("+")
    }
}

/// What each user logs in as.
pub(super) fn logins() -> BTreeMap<String, String> {
    let users: BTreeSet<String> = super::cases().flat_map(of).collect();
    let login = |user: String| (user.clone(), user.replace([':', '+', '-'], "_"));
    users.into_iter().map(login).collect()
}

pub(super) fn jaas() -> String {
    let logins = logins().into_values().chain([ADMIN.to_owned()]);
    let users: Vec<_> = logins
        .map(|login| format!("user_{login}=\"{PASSWORD}\""))
        .collect();
    format!(
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"{ADMIN}\" \
         password=\"{PASSWORD}\" {};",
        users.join(" ")
    )
}

pub(super) fn log_in(address: SocketAddr, login: &str) -> Client {
    let mut client = Client::connect(address);
    client.log_in_plain(login, PASSWORD);
    client
}

/// The rules that give all users their rights.
pub(super) fn rules() -> Vec<AclCreation> {
    let mut rules = Vec::new();
    for (user, login) in logins() {
        if let Some(rest) = user.strip_prefix("All") {
            rules.extend(KINDS.map(|(kind, ..)| rule(&login, ALLOW, &format!("All:{kind}"))));
            rules.extend(rest.strip_prefix('-').map(|denied| rule(&login, DENY, denied)));
        } else if user.contains(':') {
            rules.extend(user.split('+').map(|right| rule(&login, ALLOW, right)));
        }
    }
    rules.push(AclCreation {
        resource_name: "other-topic".into(),
        ..rule("other-user", ALLOW, "Read:Topic")
    });
    rules
}

fn rule(login: &str, permission_type: i8, right: &str) -> AclCreation {
    let (operation, kind) = right.split_once(':').unwrap();
    let (_, resource_type, resource_pattern_type, name) = KINDS.into_iter().find(|it| it.0 == kind).unwrap();
    let mut operations = OPERATIONS.split(' ').zip(2..);
    AclCreation {
        resource_type,
        resource_name: name.into(),
        resource_pattern_type,
        principal: format!("User:{login}").into(),
        host: "*".into(),
        operation: operations.find(|(name, _)| *name == operation).unwrap().1,
        permission_type,
    }
}
