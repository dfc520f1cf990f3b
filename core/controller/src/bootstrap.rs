//! The first records of a new cluster: at which level it uses each feature (KIP-584, KIP-778, KIP-1022).

use std::collections::BTreeMap;

use metadata::MetadataRecord;
use metadata::image::{
    ConfigKind, ELR_NEEDS, ELR_VERSION, FEATURES, FORMAT, FORMAT_MAX, Features, KRAFT_VERSION,
    METADATA_VERSION, METADATA_VERSION_MAX, METADATA_VERSION_MIN, METADATA_VERSIONS,
};
use wire::internal::metadata_log::{BeginTransactionRecord, EndTransactionRecord};

use crate::formats::FORMAT_NEEDS;
use crate::min_insync_replicas::MIN_INSYNC_REPLICAS;

/// The level of `metadata.version` from which on the log has transactions (KIP-868).
const TRANSACTIONS: i16 = 13;

/// Why a cluster cannot be formatted so.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FeatureError {
    /// Not a release that can be asked for.
    #[error("unknown release version {0}; expected {first} to {last}, or a release such as 4.0", first = first_release(), last = last_release())]
    Release(String),
    /// Not a feature.
    #[error("Unsupported feature: {name}. Supported features are: {known}")]
    Unknown {
        /// The name.
        name: String,
        /// All there are.
        known: String,
    },
    /// Not a level of the feature.
    #[error("unsupported level {level} for {name}; supported levels are {min} to {max}")]
    Level {
        /// The feature.
        name: &'static str,
        /// The level asked for.
        level: i16,
        /// The lowest.
        min: i16,
        /// The highest.
        max: i16,
    },
    /// One feature needs another.
    #[error("{name} level {level} requires metadata.version level {needs} or higher")]
    Needs {
        /// The feature.
        name: &'static str,
        /// Its level.
        level: i16,
        /// What it needs.
        needs: i16,
    },
}

/// The levels of features that somebody chose, by name.
pub type ChosenLevels = BTreeMap<String, i16>;

fn first_release() -> &'static str {
    METADATA_VERSIONS.first().map_or("", |(_, name)| name)
}

fn last_release() -> &'static str {
    METADATA_VERSIONS.last().map_or("", |(_, name)| name)
}

/// The level of `metadata.version` of a release: `4.4-IV0` itself, of `4.4` or `4.4.0` the last.
fn metadata_version(release: &str) -> Result<i16, FeatureError> {
    let mut parts = release.split('.');
    let major_minor = match (parts.next(), parts.next()) {
        (Some(major), Some(minor)) => format!("{major}.{minor}"),
        _ => release.to_owned(),
    };
    let newest_first = || METADATA_VERSIONS.iter().rev();
    let exact = newest_first().find(|(_, name)| *name == release);
    let of_release =
        || newest_first().find(|(_, name)| name.split_once('-').is_some_and(|(it, _)| it == major_minor));
    let found = exact.or_else(of_release).map(|(level, _)| *level);
    found.ok_or_else(|| FeatureError::Release(release.to_owned()))
}

/// The levels of a cluster formatted for a release, the newest one unless said, with some chosen otherwise.
/// `kraft.version` is among them: 0 unless chosen.
pub fn default_levels(
    release: Option<&str>,
    chosen: &ChosenLevels,
) -> Result<BTreeMap<&'static str, i16>, FeatureError> {
    let named = chosen.get(METADATA_VERSION).copied();
    let metadata_version = match (release, named) {
        (Some(release), _) => metadata_version(release)?,
        (None, Some(level)) => level,
        (None, None) => METADATA_VERSION_MAX,
    };
    check_range(
        METADATA_VERSION,
        metadata_version,
        METADATA_VERSION_MIN,
        METADATA_VERSION_MAX,
    )?;
    let mut levels = BTreeMap::from([(METADATA_VERSION, metadata_version)]);
    for feature in FEATURES {
        let default = feature
            .since
            .iter()
            .filter(|since| **since <= metadata_version)
            .count();
        let default = if feature.name == KRAFT_VERSION {
            0
        } else {
            i16::try_from(default).unwrap_or(0)
        };
        let level = chosen.get(feature.name).copied().unwrap_or(default);
        check_range(feature.name, level, feature.min, feature.max)?;
        if feature.name == ELR_VERSION {
            check_needs(ELR_VERSION, level, metadata_version, ELR_NEEDS)?;
        }
        levels.insert(feature.name, level);
    }
    // The level of our own formats is 0 unless it is chosen: so far Apache Kafka can take a directory over.
    if let Some(level) = chosen.get(FORMAT).copied() {
        check_range(FORMAT, level, 0, FORMAT_MAX)?;
        check_needs(FORMAT, level, metadata_version, FORMAT_NEEDS)?;
        levels.insert(FORMAT, level);
    }
    match chosen.keys().find(|name| !levels.contains_key(name.as_str())) {
        Some(name) => {
            let known: Vec<_> = FEATURES.iter().map(|feature| feature.name).collect();
            Err(FeatureError::Unknown {
                name: name.clone(),
                known: known.join(", "),
            })
        }
        None => Ok(levels),
    }
}

fn check_range(name: &'static str, level: i16, min: i16, max: i16) -> Result<(), FeatureError> {
    let wrong = FeatureError::Level {
        name,
        level,
        min,
        max,
    };
    (min..=max).contains(&level).then_some(()).ok_or(wrong)
}

/// A feature that is on may need a level of `metadata.version`.
fn check_needs(
    name: &'static str,
    level: i16,
    metadata_version: i16,
    needs: i16,
) -> Result<(), FeatureError> {
    if level > 0 && metadata_version < needs {
        return Err(FeatureError::Needs { name, level, needs });
    }
    Ok(())
}

/// The records that a format leaves for the first start: the levels, `metadata.version` first. The level of
/// `kraft.version` is not among them, it is the quorum's own.
pub fn format_records(levels: &BTreeMap<&'static str, i16>) -> Vec<MetadataRecord> {
    let first = levels.iter().filter(|(name, _)| **name == METADATA_VERSION);
    let rest = levels
        .iter()
        .filter(|(name, level)| !matches!(**name, METADATA_VERSION | KRAFT_VERSION) && **level > 0);
    let levels = first.chain(rest);
    levels
        .map(|(name, level)| Features::record(name, *level))
        .collect()
}

/// The records with which an empty log begins: what the format left, in one transaction. Where replicas can be
/// eligible, `min.insync.replicas` of the cluster is made explicit: what counts as committed must not change with a
/// node's configuration (KIP-966).
pub fn bootstrap_records(left_by_format: &[MetadataRecord], min_insync_replicas: i32) -> Vec<MetadataRecord> {
    let level_of = |wanted: &str| {
        left_by_format.iter().find_map(|record| match record {
            MetadataRecord::FeatureLevel(record) if &*record.name == wanted => Some(record.feature_level),
            _ => None,
        })
    };
    let mut records = left_by_format.to_vec();
    if level_of(ELR_VERSION).is_some_and(|level| level > 0) {
        let minimum = min_insync_replicas.to_string();
        records.push(
            ConfigKind::BROKER
                .record("", MIN_INSYNC_REPLICAS, Some(&minimum))
                .into(),
        );
    }
    if level_of(METADATA_VERSION).is_some_and(|level| level >= TRANSACTIONS) {
        let name = Some("Bootstrap records".into());
        records.insert(0, BeginTransactionRecord { name }.into());
        records.push(EndTransactionRecord.into());
    }
    records
}
