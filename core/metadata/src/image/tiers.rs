//! Where each tiered topic has its objects, and which objects wait to be purged.
//!
//! Both are config records of private resource types, so that they commit in the batch that creates, alters or deletes the
//! topic. Only the controller sets them.

use std::sync::Arc;

use super::Image;
use super::configs::{ConfigKind, Settings};
use crate::record::MetadataRecord;

const LOCATION: &str = "location";
const GENERATION: &str = "generation";
const TERM: &str = "term";
const READ_REPLICA: &str = "read.replica";
const PARTITIONS: &str = "partitions";

/// The setting of [`ConfigKind::TIER`], under the empty name, which says that the cluster has written its marker to the bucket.
pub const BUCKET_INITIALIZED: &str = "bucket.initialized";

/// The remote part of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tier {
    /// The name of its directory in the bucket.
    pub location: Arc<str>,
    /// Counts how often tiering was enabled for the topic.
    pub generation: i64,
    /// Rises with each restore, and fences the earlier owners.
    pub term: i32,
    /// Whether another topic owns the location.
    pub is_read_replica: bool,
}

/// The objects of a topic that was deleted, or is no longer tiered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The name of their directory in the bucket.
    pub location: Arc<str>,
    /// The term of the topic.
    pub term: i32,
    /// Its number of partitions.
    pub partitions: i32,
}

fn number<T: std::str::FromStr + Default>(settings: &Settings, name: &str) -> T {
    settings
        .get(name)
        .and_then(|it| it.parse().ok())
        .unwrap_or_default()
}

impl Tier {
    fn of(settings: &Settings) -> Option<Tier> {
        Some(Tier {
            location: settings.get(LOCATION)?.clone(),
            generation: number(settings, GENERATION),
            term: number(settings, TERM),
            is_read_replica: number(settings, READ_REPLICA),
        })
    }

    /// The records that give it to a topic.
    pub fn records(&self, topic: &str) -> [MetadataRecord; 4] {
        [
            (GENERATION, self.generation.to_string()),
            (TERM, self.term.to_string()),
            (READ_REPLICA, self.is_read_replica.to_string()),
            (LOCATION, self.location.to_string()),
        ]
        .map(|(name, value)| ConfigKind::TIER.record(topic, name, Some(&value)).into())
    }

    /// The records that take it from a topic and schedule its purge. The generation stays, for the next time.
    pub fn removal(&self, topic: &str, partitions: usize) -> Vec<MetadataRecord> {
        let mut records =
            Vec::from([LOCATION, TERM, READ_REPLICA].map(|it| ConfigKind::TIER.record(topic, it, None)));
        if !self.is_read_replica {
            let purge = [
                (TERM, self.term.to_string()),
                (PARTITIONS, partitions.to_string()),
            ];
            records.extend(
                purge.map(|(name, value)| ConfigKind::PURGE.record(&self.location, name, Some(&value))),
            );
        }
        records.into_iter().map(MetadataRecord::from).collect()
    }
}

impl Purge {
    /// The settings whose deletion completes a purge.
    pub const SETTINGS: [&str; 2] = [TERM, PARTITIONS];
}

impl Image {
    /// The remote part of a topic, if it is tiered.
    pub fn tier(&self, topic: &str) -> Option<Tier> {
        Tier::of(self.configs.of(ConfigKind::TIER, topic))
    }

    /// The tiered topics, by name.
    pub fn tiers(&self) -> impl Iterator<Item = (&Arc<str>, Tier)> {
        let all = self.configs.resources(ConfigKind::TIER);
        all.filter_map(|(name, settings)| Some((name, Tier::of(settings)?)))
    }

    /// The last generation of a topic's tier; 0 if it was never tiered.
    pub fn tier_generation(&self, topic: &str) -> i64 {
        number(self.configs.of(ConfigKind::TIER, topic), GENERATION)
    }

    /// The record that forgets the generation of a deleted topic, if it has one.
    pub fn forget_tier_generation(&self, topic: &str) -> Option<MetadataRecord> {
        (self.tier_generation(topic) > 0).then(|| ConfigKind::TIER.record(topic, GENERATION, None).into())
    }

    /// The purges that are not complete.
    pub fn purges(&self) -> impl Iterator<Item = Purge> {
        self.configs
            .resources(ConfigKind::PURGE)
            .map(|(location, settings)| Purge {
                location: location.clone(),
                term: number(settings, TERM),
                partitions: number(settings, PARTITIONS),
            })
    }

    /// Whether the brokers need a bucket.
    pub fn uses_bucket(&self) -> bool {
        self.tiers().next().is_some() || self.purges().next().is_some()
    }

    /// See [`BUCKET_INITIALIZED`].
    pub fn is_bucket_initialized(&self) -> bool {
        self.configs
            .of(ConfigKind::TIER, "")
            .contains_key(BUCKET_INITIALIZED)
    }
}
