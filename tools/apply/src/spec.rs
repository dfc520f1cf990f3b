//! What the files declare, and the rules for values that both file formats share. Nothing here contacts a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Result, bail, ensure};
use clap::ValueEnum;
use client::{ConfigResource, QuotaEntity};
use model::acl::{Host, Operation, PatternType, Permission, ResourceType, Rule};
use model::quantity::config_value;
use schemas::{Compatibility, Schema};
use security::Secret;
use security::credential::ScramMechanism;
use views::access::word;

use crate::yaml::{Location, Node};

/// The name of a default quota's entity, as Kafka's tools print it.
pub(crate) const DEFAULT_ENTITY: &str = "<default>";
/// The level of a subject that has none of its own.
pub(crate) const DEFAULT_LEVEL: &str = "DEFAULT";
const CLUSTER: &str = "kafka-cluster";

/// A section of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Kind {
    Configs,
    Topics,
    Schemas,
    Users,
    Acls,
    Quotas,
}

impl Kind {
    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

#[derive(Debug, Default)]
pub(crate) struct Spec {
    /// The sections that the files have, even empty ones. Only these can be pruned.
    pub(crate) kinds: BTreeSet<Kind>,
    pub(crate) topics: BTreeMap<String, Declared<Topic>>,
    /// By the resource's name.
    pub(crate) configs: BTreeMap<String, Declared<(ConfigResource, Config)>>,
    pub(crate) users: BTreeMap<String, Declared<User>>,
    pub(crate) acls: BTreeMap<Rule, Location>,
    pub(crate) quotas: BTreeMap<QuotaEntity, Declared<BTreeMap<String, f64>>>,
    /// In the order in which they are registered.
    pub(crate) schemas: Vec<Declared<SchemaVersion>>,
    /// The level that a subject has after its versions are registered; `None` is the registry's.
    pub(crate) levels: BTreeMap<String, Declared<Option<Compatibility>>>,
    pub(crate) global_level: Option<Declared<Compatibility>>,
    /// The value of the label `strimzi.io/cluster`.
    pub(crate) strimzi_cluster: Option<Declared<String>>,
    /// Users that Strimzi is told to leave alone, with their ACLs and quotas.
    pub(crate) paused_users: BTreeSet<String>,
    /// Kubernetes secrets, by name and key.
    pub(crate) secrets: BTreeMap<(String, String), Declared<Secret>>,
    /// Topics that Strimzi is told to leave alone.
    pub(crate) unmanaged: BTreeSet<String>,
}

/// Something with the line that declares it.
#[derive(Debug)]
pub(crate) struct Declared<T>(pub(crate) T, pub(crate) Location);

pub(crate) type Config = BTreeMap<String, Declared<String>>;

#[derive(Debug)]
pub(crate) struct Topic {
    pub(crate) partitions: Option<i32>,
    pub(crate) replication_factor: Option<i16>,
    pub(crate) config: Config,
}

#[derive(Debug)]
pub(crate) struct User {
    /// If empty: those that it has, or both for a new user.
    pub(crate) mechanisms: Vec<ScramMechanism>,
    pub(crate) password: Option<PasswordSource>,
    /// The Secret that Strimzi has generated for it, if that has another name.
    pub(crate) secret: Option<String>,
}

#[derive(Debug)]
pub(crate) enum PasswordSource {
    Variable(String),
    File(PathBuf),
    Secret((String, String)),
}

#[derive(Debug)]
pub(crate) struct SchemaVersion {
    pub(crate) subject: String,
    /// The number by which references in the files name it. The registry may assign another.
    pub(crate) version: Option<i32>,
    pub(crate) schema: Schema,
    pub(crate) compatibility: Option<Compatibility>,
}

pub(crate) fn declare<K: Ord, T>(
    all: &mut BTreeMap<K, Declared<T>>,
    key: K,
    value: T,
    at: &Location,
    what: &str,
) -> Result<()> {
    match all.insert(key, Declared(value, at.clone())) {
        Some(Declared(_, first)) => Err(at.error(format!("{what} is already declared at {first}"))),
        None => Ok(()),
    }
}

pub(crate) fn positive<T: FromStr + Default + PartialOrd>(text: &str) -> Result<T, &'static str> {
    text.parse()
        .ok()
        .filter(|it| *it > T::default())
        .ok_or("expected a positive integer")
}

/// A name that a request can carry.
pub(crate) fn name(text: &str) -> Result<String, &'static str> {
    (1..=32_000)
        .contains(&text.len())
        .then(|| text.to_owned())
        .ok_or("expected a name of 1 to 32000 bytes")
}

/// The field `config` of a node. It may not be left empty: a truncated file must not prune the overrides.
pub(crate) fn config(owner: &Node) -> Result<Config> {
    let mut config = Config::new();
    for (key, node) in owner
        .field("config")
        .map(Node::entries)
        .transpose()?
        .unwrap_or_default()
    {
        ensure!(
            !node.is_null(),
            node.at
                .error(format!("{key} has no value; write \"\" for an empty one"))
        );
        let text = node
            .items()
            .iter()
            .map(Node::text)
            .collect::<Result<Vec<_>>>()?
            .join(",");
        let value = config_value(key, &text).map_err(|error| {
            node.at
                .error(format!("invalid value `{text}` for {key}: {error}"))
        })?;
        config.insert(key.to_string(), Declared(value, node.at.clone()));
    }
    Ok(config)
}

pub(crate) fn quota(key: &str, node: &Node) -> Result<f64> {
    node.parse(|text| {
        let (is_whole, max) = match key {
            "connection_creation_rate" => (true, i32::MAX.into()),
            _ => (key.ends_with("byte_rate"), i64::MAX as f64),
        };
        let number = config_value(key, text)?
            .parse()
            .ok()
            .filter(|it: &f64| *it > 0.0 && *it <= max && (!is_whole || it.fract() == 0.0));
        number.ok_or_else(|| {
            format!(
                "expected a positive {}",
                if is_whole { "integer" } else { "number" }
            )
        })
    })
}

/// The fields of an ACL, which the formats name and nest differently.
pub(crate) struct AclFields<'a> {
    /// Has `operations` or `operation`, and `host`.
    pub(crate) entry: &'a Node,
    pub(crate) principal: &'a str,
    pub(crate) permission: Option<&'a Node>,
    pub(crate) resource: &'a Node,
    pub(crate) name: Option<&'a Node>,
    pub(crate) pattern: Option<&'a Node>,
}

/// Brokers store any host, but a name would match no client.
fn host(text: &str) -> Result<String, &'static str> {
    (Host::of(text) != Host::Nowhere)
        .then(|| text.to_owned())
        .ok_or("expected an IP address, a network such as 10.0.0.0/8, or \"*\"")
}

fn one_of(names: impl Iterator<Item = &'static str>) -> String {
    format!("expected {}", Vec::from_iter(names.map(word)).join(", "))
}

impl Spec {
    /// `fields` has `partitions`, `config`, and the replication factor under the name `factor`.
    pub(crate) fn add_topic(&mut self, name: &Node, fields: Option<&Node>, factor: &str) -> Result<()> {
        name.parse(model::validate_topic_name)?;
        let topic = Topic {
            partitions: fields.map_or(Ok(None), |it| it.optional("partitions", positive))?,
            replication_factor: fields.map_or(Ok(None), |it| it.optional(factor, positive))?,
            config: fields.map(config).transpose()?.unwrap_or_default(),
        };
        let (at, name) = (&name.at, name.text()?);
        declare(
            &mut self.topics,
            name.to_owned(),
            topic,
            at,
            &format!("topic {name}"),
        )
    }

    pub(crate) fn add_acls(&mut self, fields: &AclFields<'_>) -> Result<()> {
        let AclFields { entry, principal, .. } = *fields;
        let resource_type = fields.resource.parse(|it| {
            ResourceType::from_name(it).ok_or_else(|| one_of(ResourceType::ALL.iter().map(|it| it.name())))
        })?;
        let resource_name = match (fields.name.map(|it| it.parse(name)).transpose()?, resource_type) {
            (None, ResourceType::Cluster) => CLUSTER.to_owned(),
            (Some(name), ResourceType::Cluster) if name != CLUSTER => {
                bail!(entry.at.error("the cluster resource takes no name"))
            }
            (name, _) => name.ok_or_else(|| entry.at.error("missing the resource's `name`; \"*\" is all"))?,
        };
        let pattern = |text: &str| {
            PatternType::from_name(if text == "prefix" { "prefixed" } else { text })
                .ok_or("expected literal or prefixed")
        };
        let permission = |text: &str| Permission::from_name(text).ok_or("expected allow or deny");
        let rule = Rule {
            resource_type,
            resource_name: resource_name.into(),
            pattern_type: fields
                .pattern
                .map_or(Ok(PatternType::Literal), |it| it.parse(pattern))?,
            principal: principal.into(),
            host: entry.optional("host", host)?.as_deref().unwrap_or("*").into(),
            operation: Operation::All,
            permission: fields
                .permission
                .map_or(Ok(Permission::Allow), |it| it.parse(permission))?,
        };
        let operations = [entry.list("operations"), entry.list("operation")].concat();
        ensure!(
            !operations.is_empty(),
            entry.at.error("missing field `operations`")
        );
        for node in operations {
            let operation = node.parse(|it| {
                Operation::from_name(it).ok_or_else(|| one_of(Operation::ALL.iter().map(|it| it.name())))
            })?;
            self.acls.insert(
                Rule {
                    operation,
                    ..rule.clone()
                },
                entry.at.clone(),
            );
        }
        Ok(())
    }
}
