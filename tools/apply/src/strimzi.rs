//! Strimzi's KafkaTopic and KafkaUser, with the Kubernetes lists and secrets that come with them.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use gracchus_terminal::output::harmless;
use security::Secret;
use security::credential::ScramMechanism;

use crate::spec::{self, AclFields, Declared, Kind, PasswordSource, Spec, User, declare, name};
use crate::yaml::Node;

const RESOURCE_FIELDS: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
/// Strimzi's names and Kafka's.
const QUOTAS: [(&str, &str); 4] = [
    ("producerByteRate", "producer_byte_rate"),
    ("consumerByteRate", "consumer_byte_rate"),
    ("requestPercentage", "request_percentage"),
    ("controllerMutationRate", "controller_mutation_rate"),
];

pub(crate) fn read(spec: &mut Spec, document: &Node) -> Result<()> {
    match document.require("kind")?.text()? {
        "List" | "KafkaTopicList" | "KafkaUserList" => document
            .require("items")?
            .items()
            .iter()
            .try_for_each(|it| read_resource(spec, it)),
        _ => read_resource(spec, document),
    }
}

fn read_resource(spec: &mut Spec, resource: &Node) -> Result<()> {
    let node = resource.require("kind")?;
    match node.text()? {
        "KafkaTopic" => topic(spec, resource),
        "KafkaUser" => user(spec, resource),
        "Secret" => secret(spec, resource),
        // Skipping a misspelt topic would let --prune delete it.
        kind => match broker::config::nearest_key(
            &format!("{kind:.100}").to_lowercase(),
            ["kafkatopic", "kafkauser"].into_iter(),
        ) {
            Some(_) if kind != "Kafka" => bail!(
                node.at
                    .error(format!("unknown kind `{kind}`; expected KafkaTopic or KafkaUser"))
            ),
            _ => {
                eprintln!(
                    "warning: {}: ignoring a resource of kind {:.100}",
                    node.at,
                    harmless(kind)
                );
                Ok(())
            }
        },
    }
}

/// Also fails if the resources are for several clusters, as those of a whole namespace can be.
fn is_managed(spec: &mut Spec, metadata: &Node) -> Result<bool> {
    if let Some(label) = metadata.get("labels").and_then(|it| it.get("strimzi.io/cluster")) {
        let own = label.text()?;
        let Declared(first, at) = spec
            .strimzi_cluster
            .get_or_insert_with(|| Declared(own.to_owned(), label.at.clone()));
        ensure!(
            first == own,
            label.at.error(format!(
                "this resource is for cluster {own}, but that at {at} is for {first}"
            ))
        );
    }
    let annotation = |key| metadata.get("annotations")?.get(key)?.text().ok();
    Ok(annotation("strimzi.io/managed") != Some("false")
        && annotation("strimzi.io/pause-reconciliation") != Some("true"))
}

/// Strimzi keeps a password that it has generated in a Secret with the user's name.
pub(crate) fn use_own_secrets(spec: &mut Spec) {
    for (name, Declared(user, _)) in &mut spec.users {
        let reference = (
            user.secret.as_ref().unwrap_or(name).clone(),
            "password".to_owned(),
        );
        if spec.secrets.contains_key(&reference) {
            user.password.get_or_insert(PasswordSource::Secret(reference));
        }
    }
}

fn topic(spec: &mut Spec, resource: &Node) -> Result<()> {
    resource.allow(&RESOURCE_FIELDS)?;
    spec.kinds.insert(Kind::Topics);
    let (metadata, fields) = (resource.require("metadata")?, resource.get("spec"));
    fields
        .iter()
        .try_for_each(|it| it.allow(&["topicName", "partitions", "replicas", "config"]))?;
    let name = fields
        .and_then(|it| it.get("topicName"))
        .map_or_else(|| metadata.require("name"), Ok)?;
    if !is_managed(spec, metadata)? {
        spec.unmanaged.insert(name.text()?.to_owned());
        return Ok(());
    }
    spec.add_topic(name, fields, "replicas")
}

fn user(spec: &mut Spec, resource: &Node) -> Result<()> {
    resource.allow(&RESOURCE_FIELDS)?;
    spec.kinds.extend([Kind::Users, Kind::Acls, Kind::Quotas]);
    let (mut user, fields) = (
        resource.require("metadata")?.require("name")?.parse(name)?,
        resource.require("spec")?,
    );
    fields.allow(&["authentication", "authorization", "quotas", "template"])?;
    if !is_managed(spec, resource.require("metadata")?)? {
        spec.paused_users.extend([format!("CN={user}"), user]);
        return Ok(());
    }
    if let Some(authentication) = fields.get("authentication") {
        let kind = authentication.require("type")?;
        match kind.text()? {
            "scram-sha-512" => declare(
                &mut spec.users,
                user.clone(),
                scram_user(authentication, resource.get("status"))?,
                &resource.at,
                &format!("user {user}"),
            )?,
            "tls-external" => user = format!("CN={user}"),
            "tls" => {
                user = format!("CN={user}");
                eprintln!(
                    "note: {}: no certificate is issued; the user needs one with the subject {}",
                    kind.at,
                    harmless(&user)
                );
            }
            _ => bail!(kind.at.error("expected scram-sha-512, tls or tls-external")),
        }
    }
    if let Some(authorization) = fields.get("authorization") {
        authorization.allow(&["type", "acls"])?;
        authorization.optional("type", |it| {
            (it == "simple").then_some(()).ok_or("expected simple")
        })?;
        authorization
            .list("acls")
            .iter()
            .try_for_each(|entry| acl(spec, &format!("User:{user}"), entry))?;
    }
    if let Some(quotas) = fields.get("quotas") {
        quotas.allow(&QUOTAS.map(|it| it.0))?;
        let given = QUOTAS
            .iter()
            .filter_map(|(field, key)| Some((*key, quotas.get(field)?)));
        let values = given
            .map(|(key, node)| Ok((key.to_owned(), spec::quota(key, node)?)))
            .collect::<Result<_>>()?;
        declare(
            &mut spec.quotas,
            [("user".to_owned(), Some(user))].into(),
            values,
            &quotas.at,
            "this quota",
        )?;
    }
    Ok(())
}

fn scram_user(authentication: &Node, status: Option<&Node>) -> Result<User> {
    authentication.allow(&["type", "password"])?;
    let source = |password: &Node| {
        let reference = password.require("valueFrom")?.require("secretKeyRef")?;
        anyhow::Ok(PasswordSource::Secret((
            reference.require("name")?.parse(name)?,
            reference.require("key")?.parse(name)?,
        )))
    };
    Ok(User {
        secret: status.map_or(Ok(None), |it| it.optional("secret", name))?,
        mechanisms: vec![ScramMechanism::Sha512],
        password: authentication.get("password").map(source).transpose()?,
    })
}

fn acl(spec: &mut Spec, principal: &str, entry: &Node) -> Result<()> {
    entry.allow(&["resource", "operations", "operation", "host", "type"])?;
    let resource = entry.require("resource")?;
    resource.allow(&["type", "name", "patternType"])?;
    let kind = resource.require("type")?;
    // Strimzi ignores a cluster's name.
    let named = kind.text().is_ok_and(|it| it != "cluster").then_some(resource);
    spec.add_acls(&AclFields {
        entry,
        principal,
        permission: entry.field("type"),
        resource: kind,
        name: named.and_then(|it| it.field("name")),
        pattern: named.and_then(|it| it.field("patternType")),
    })
}

/// Values that are not text, such as key stores, cannot be passwords and are skipped.
fn secret(spec: &mut Spec, resource: &Node) -> Result<()> {
    let name = resource.require("metadata")?.require("name")?.text()?;
    let entries = |field| {
        resource
            .get(field)
            .and_then(|it| it.entries().ok())
            .unwrap_or_default()
            .iter()
    };
    let decoded = entries("data").filter_map(|(key, node)| {
        Some((
            key,
            String::from_utf8(BASE64_STANDARD.decode(node.text().ok()?.trim()).ok()?).ok()?,
        ))
    });
    let plain = entries("stringData").filter_map(|(key, node)| Some((key, node.text().ok()?.to_owned())));
    let mut values = BTreeMap::from_iter(decoded);
    values.extend(plain);
    values.into_iter().try_for_each(|(key, value)| {
        declare(
            &mut spec.secrets,
            (name.to_owned(), key.to_string()),
            Secret::new(value),
            &resource.at,
            &format!("secret {name}"),
        )
    })
}
