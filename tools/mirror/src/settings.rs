//! The settings that a copy has: those of the source's topic, as far as they mean the same here.

use std::collections::BTreeMap;

use client::{ConfigChange, ConfigEntry, ConfigSource};
use model::config::{topic_key, validate_topic_configs};

/// What makes a topic a copy.
pub(crate) const MIRROR_SOURCE: &str = "mirror.source";
pub(crate) const MESSAGE_BYTES: &str = "max.message.bytes";
const IN_SYNC: &str = "min.insync.replicas";

/// What says something about the source's cluster, and nothing about the records.
const OF_THE_CLUSTER: [&str; 3] = [
    MIRROR_SOURCE,
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
];

/// Where a cluster stores records is its own matter too: the target may have another bucket, or none.
fn is_of_the_cluster(name: &str) -> bool {
    OF_THE_CLUSTER.contains(&name) || name.starts_with("remote.") || name.starts_with("local.retention.")
}

/// What keeps records safe. Who has set one at the target does not lose it because the source's topic has none.
const OF_SAFETY: [&str; 3] = ["durability", IN_SYNC, "unclean.leader.election.enable"];

/// What decides which records a topic keeps. The copy gets these even where the source has them from its brokers: with
/// the target's defaults it could delete what the source keeps.
const OF_THE_RECORDS: [&str; 8] = [
    "cleanup.policy",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    MESSAGE_BYTES,
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// The value of a setting.
pub(crate) fn value<'a>(entries: &'a [ConfigEntry], name: &str) -> Option<&'a str> {
    entries.iter().find(|entry| entry.name == name)?.value.as_deref()
}

/// What the source's topic sets and a copy with so many replicas can have, and a remark on each of the others.
pub(crate) fn own(source: &[ConfigEntry], replicas: usize) -> (BTreeMap<String, String>, Vec<String>) {
    let (mut own, mut remarks) = (BTreeMap::new(), Vec::new());
    // Most clusters ask for a second replica in sync by a setting of their brokers.
    let is_promised = |entry: &ConfigEntry| entry.name == IN_SYNC && entry.value.as_deref() != Some("1");
    for entry in source
        .iter()
        .filter(|entry| entry.source == ConfigSource::Topic || is_promised(entry))
    {
        let (name, text) = (entry.name.as_str(), entry.value.as_deref());
        if is_of_the_cluster(name) {
            continue;
        }
        let mut text = match validate_topic_configs([(name, text)]) {
            Ok(()) => text.unwrap_or_default().to_owned(),
            Err(error) => {
                remarks.push(format!("{name} is not mirrored: {error}"));
                continue;
            }
        };
        if name == IN_SYNC && text.trim().parse().is_ok_and(|wanted: usize| wanted > replicas) {
            remarks.push(format!(
                "{IN_SYNC} lowered from {text} to {replicas}, the mirror topic's replication factor"
            ));
            text = replicas.to_string();
        }
        own.insert(name.to_owned(), text);
    }
    (own, remarks)
}

/// What has to change at the target. Settings that the source does not know are the target's matter.
pub(crate) fn changes(
    own: &BTreeMap<String, String>,
    source: &[ConfigEntry],
    target: &[ConfigEntry],
) -> Vec<(String, ConfigChange)> {
    let change = |entry: &ConfigEntry| {
        let (name, has) = (entry.name.as_str(), entry.value.as_deref().unwrap_or_default());
        let is_set = entry.source == ConfigSource::Topic;
        let inherited = || value(source, name).filter(|_| OF_THE_RECORDS.contains(&name));
        let Some(wanted) = own.get(name).map(String::as_str).or_else(inherited) else {
            let stays = is_of_the_cluster(name) || OF_SAFETY.contains(&name);
            let is_stale = is_set && !stays && value(source, name).is_some();
            return is_stale.then_some(ConfigChange::Delete);
        };
        let key = topic_key(name)?;
        let is_same = key.parse(has).ok() == Some(key.parse(wanted).ok()?);
        // It may have been raised for a batch that the source took under an earlier limit.
        let is_raised = name == MESSAGE_BYTES && has.parse::<i64>().ok() > wanted.parse().ok();
        let holds = (is_same || is_raised) && (is_set || !own.contains_key(name));
        (!holds).then(|| ConfigChange::Set(wanted.to_owned()))
    };
    let changes = target
        .iter()
        .filter_map(|entry| Some((entry.name.clone(), change(entry)?)));
    changes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(all: &[(&str, &str, ConfigSource)]) -> Vec<ConfigEntry> {
        let entry = |&(name, value, source): &(&str, &str, ConfigSource)| ConfigEntry {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source,
            is_sensitive: false,
            is_read_only: false,
            synonyms: Vec::new(),
            documentation: None,
        };
        all.iter().map(entry).collect()
    }

    #[test]
    fn a_copy_keeps_what_the_source_keeps_and_what_cannot_be_copied_is_named() {
        use ConfigSource::{Default, File, Topic};
        let source = entries(&[
            ("message.format.version", "0.10.2", Topic),
            ("leader.replication.throttled.replicas", "0:1", Topic),
            (IN_SYNC, "2", File),
            ("remote.storage.enable", "true", Topic),
            ("local.retention.ms", "-2", Default),
            ("durability", "fsync", Default),
            ("retention.ms", "-1", File),
            ("segment.ms", "5", File),
            (MESSAGE_BYTES, "1000012", Default),
        ]);
        let (own, remarks) = own(&source, 1);
        assert_eq!(own, BTreeMap::from([(IN_SYNC.to_owned(), "1".to_owned())]));
        assert!(remarks[0].starts_with("message.format.version is not mirrored"));
        assert_eq!(remarks.len(), 2);
        let target = entries(&[
            (IN_SYNC, "1", Topic),
            ("retention.ms", "604800000", Default),
            ("segment.ms", "7", Topic),
            ("local.retention.ms", "5", Topic),
            ("durability", "pagecache", Topic),
            (MESSAGE_BYTES, "2000000", Topic),
        ]);
        let expected = [
            ("retention.ms".to_owned(), ConfigChange::Set("-1".to_owned())),
            ("segment.ms".to_owned(), ConfigChange::Delete),
        ];
        assert_eq!(changes(&own, &source, &target), expected);
    }
}
