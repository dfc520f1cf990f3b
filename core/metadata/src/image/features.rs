//! The levels at which the cluster uses its features.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use model::METADATA_VERSIONS;
use wire::internal::metadata_log::FeatureLevelRecord;

use super::cluster::{LevelRange, SupportedFeatures};
use crate::delta::Delta;
use crate::record::MetadataRecord;

/// The feature that decides the versions of records and requests between nodes.
pub const METADATA_VERSION: &str = "metadata.version";
/// The feature of voters that can be changed (KIP-853). Its level stands in control records, not in the image.
pub const KRAFT_VERSION: &str = "kraft.version";
/// The feature of eligible leader replicas (KIP-966).
pub const ELR_VERSION: &str = "eligible.leader.replicas.version";
/// The level of `metadata.version` that eligible leader replicas need.
pub const ELR_NEEDS: i16 = 23;
/// What brokers of ours register with, beside Kafka's features, so that others know whom they replicate with: level 1
/// tells the end of what is durable apart from the end of the log. No cluster ever finalises it, so that brokers of
/// Apache Kafka can join.
pub const REPLICATION: &str = "gracchus.replication";

/// A feature and the levels this version works with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Feature {
    /// The name.
    pub name: &'static str,
    /// The lowest level.
    pub min: i16,
    /// The highest level, which a plain format chooses.
    pub max: i16,
    /// For each level from 1 on, the `metadata.version` whose release first formats with it.
    pub since: &'static [i16],
}

/// Every feature of Apache Kafka 4.4.0 beside `metadata.version`, ordered by name.
pub const FEATURES: &[Feature] = &[
    Feature {
        name: ELR_VERSION,
        min: 0,
        max: 1,
        since: &[26],
    },
    Feature {
        name: "group.version",
        min: 0,
        max: 1,
        since: &[22],
    },
    Feature {
        name: KRAFT_VERSION,
        min: 0,
        max: 1,
        since: &[21],
    },
    Feature {
        name: "share.version",
        min: 0,
        max: 2,
        since: &[28, 31],
    },
    Feature {
        name: "streams.version",
        min: 0,
        max: 1,
        since: &[29],
    },
    Feature {
        name: "transaction.version",
        min: 0,
        max: 2,
        since: &[24, 24],
    },
];

/// The lowest level of `metadata.version` that can be worked with.
pub const METADATA_VERSION_MIN: i16 = 7;
/// The highest level of `metadata.version`, which a plain format chooses.
pub const METADATA_VERSION_MAX: i16 = 33;

/// What a node of this version registers with.
pub fn supported_features() -> SupportedFeatures {
    let metadata_version = LevelRange {
        min: METADATA_VERSION_MIN,
        max: METADATA_VERSION_MAX,
    };
    FEATURES
        .iter()
        .map(|feature| {
            (
                Arc::from(feature.name),
                LevelRange {
                    min: feature.min,
                    max: feature.max,
                },
            )
        })
        .chain([(Arc::from(METADATA_VERSION), metadata_version)])
        .collect()
}

/// The levels in force; a feature that is absent has level 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Features {
    levels: BTreeMap<Arc<str>, i16>,
}

impl Features {
    /// The level of a feature; 0 when it is off.
    pub fn level(&self, name: &str) -> i16 {
        self.levels.get(name).copied().unwrap_or(0)
    }

    /// The level of `metadata.version`, once the log has one.
    pub fn metadata_version(&self) -> Option<i16> {
        self.levels.get(METADATA_VERSION).copied()
    }

    /// Whether coordinators may write values with tagged fields (KIP-915): no release before 3.5 can run the cluster.
    pub fn has_tagged_values(&self) -> bool {
        self.metadata_version().is_none_or(|level| level >= 9) || self.level("transaction.version") > 0
    }

    /// Whether every release that can run the cluster knows `directory.id` in `meta.properties`: from 3.7 on.
    pub fn has_directory_ids(&self) -> bool {
        self.metadata_version().is_some_and(|level| level >= 15)
    }

    /// Whether directories can be cordoned (KIP-1066): from `metadata.version` 4.3-IV0 on.
    pub fn has_cordons(&self) -> bool {
        self.metadata_version().is_none_or(|level| level >= 30)
    }

    /// Whether replicas that leave the in-sync set may stay eligible (KIP-966).
    pub fn elr_enabled(&self) -> bool {
        self.level(ELR_VERSION) >= 1 && self.metadata_version().is_some_and(|level| level >= 23)
    }

    /// Every feature that is on, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, i16)> {
        self.levels.iter().map(|(name, level)| (name, *level))
    }

    /// The record that gives a feature a level.
    pub fn record(name: &str, feature_level: i16) -> MetadataRecord {
        let name = name.into();
        FeatureLevelRecord { name, feature_level }.into()
    }

    pub(super) fn set(&mut self, record: &FeatureLevelRecord, delta: &mut Delta) {
        let name: Arc<str> = Arc::from(&*record.name);
        delta.features.insert(name.clone());
        if record.feature_level == 0 {
            self.levels.remove(&name);
        } else {
            self.levels.insert(name, record.feature_level);
        }
    }

    /// `metadata.version` comes first: it says how the rest is written.
    pub(super) fn write(&self, out: &mut dyn FnMut(MetadataRecord)) {
        let (first, rest): (Vec<_>, Vec<_>) = self.iter().partition(|(name, _)| &***name == METADATA_VERSION);
        for (name, level) in first.into_iter().chain(rest) {
            out(Features::record(name, level));
        }
    }
}
