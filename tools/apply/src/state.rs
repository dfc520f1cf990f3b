//! What a cluster has now, in a few large requests, for both planning and exporting.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use client::{Client, ConfigDetail, ConfigResource, Topic};
use model::TopicPartition;
use model::quantity::Unit;
use views::moves::Reassignments;
use views::settings::{entries, is_own};

/// Keys that reassignments, drains, migrations and mirrors set. They are neither exported nor pruned.
const OPERATIONAL: [&str; 7] = [
    "cordoned.log.dirs",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "mirror.source",
    model::config::BROKER_DRAIN,
];

/// The keys that are set on a resource itself. A sensitive value is `None`.
pub(crate) type Overrides = BTreeMap<String, Option<String>>;

pub(crate) fn is_operational(key: &str) -> bool {
    OPERATIONAL.contains(&key) || key.starts_with("gracchus.move.")
}

/// By convention these belong to the cluster or a tool beside it. They are neither exported nor pruned.
pub(crate) fn is_reserved(topic: &str) -> bool {
    topic.starts_with('_')
}

pub(crate) async fn overrides(client: &Client, resource: &ConfigResource) -> Result<Overrides> {
    let all = entries(client, resource, ConfigDetail::Values).await?;
    Ok(all
        .into_iter()
        .filter(|it| is_own(it, resource))
        .map(|it| (it.name, it.value))
        .collect())
}

pub(crate) async fn topic_overrides(
    client: &Client,
    topics: impl Iterator<Item = String>,
) -> Result<BTreeMap<String, Overrides>> {
    let mut all = BTreeMap::new();
    for resources in Vec::from_iter(topics.map(ConfigResource::Topic)).chunks(1000) {
        for (topic, outcome) in client.describe_configs(resources, ConfigDetail::Values).await? {
            let entries = outcome.with_context(|| format!("configuration of topic {topic}"))?;
            let own = entries.into_iter().filter(|it| is_own(it, &resources[0]));
            all.insert(topic, own.map(|it| (it.name, it.value)).collect());
        }
    }
    Ok(all)
}

/// That of the first partition, once its reassignment has completed.
pub(crate) fn replication_factor(topic: &Topic, moving: &Reassignments) -> usize {
    match moving.get(&TopicPartition::new(topic.name.clone(), 0)) {
        Some(reassignment) => reassignment.target().len(),
        None => topic.partitions.first().map_or(0, |it| it.replicas.len()),
    }
}

/// A configuration value or a quota, with a unit if one fits exactly.
pub(crate) fn with_unit(key: &str, value: &str) -> String {
    Unit::of_key(key)
        .zip(value.parse().ok())
        .map_or_else(|| value.to_owned(), |(unit, number)| unit.format(number))
}
