//! Users, their rights and their quotas.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// One way in which a user can log in; most users have two.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Credential {
    pub user: String,
    /// `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    pub mechanism: String,
    pub iterations: i32,
}

/// A rule of who may do what.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Acl {
    /// As `User:alice`; `User:*` is everybody.
    pub principal: String,
    /// `allow` or `deny`.
    pub permission: String,
    /// `read`, `write`, `create`, `delete`, `alter`, `describe`, `describe-configs`, `alter-configs`, `cluster-action`,
    /// `idempotent-write`, `create-tokens`, `describe-tokens`, `two-phase-commit` or `all`.
    pub operation: String,
    /// `topic`, `group`, `cluster`, `transactional-id`, `delegation-token` or `user`.
    pub resource: String,
    /// `*` is all; the cluster's is `kafka-cluster`.
    pub name: String,
    /// `literal` or `prefixed`.
    pub pattern: String,
    /// An address, a network or `*`.
    pub host: String,
}

/// The limits of some clients.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct Quota {
    /// Names by `user`, `client-id` or `ip`; null is the default of all that have none of their own.
    pub entity: BTreeMap<String, Option<String>>,
    /// By `producer_byte_rate`, `consumer_byte_rate`, `request_percentage`, `controller_mutation_rate` or, of an `ip`,
    /// `connection_creation_rate`.
    pub values: BTreeMap<String, f64>,
}
