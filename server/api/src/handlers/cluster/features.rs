//! The features that clients are told of (KIP-584).
//!
//! A client that hears of a feature uses it, so a level counts here only when every API is served that it stands for.
//! The metadata log may hold higher levels (`docs/design/principles.md`).

use broker_config::{ListenerUse, NodeConfig};
use metadata::image::{
    ELR_VERSION, KRAFT_VERSION, LevelRange, METADATA_VERSION, METADATA_VERSION_UNSTABLE, SupportedFeatures,
    supported_features,
};
use wire::api::ApiKey;
use wire::messages::api_versions::{FinalizedFeatureKey, SupportedFeatureKey};

use crate::dispatch::Versions;
use crate::handlers::APIS;

/// The levels that are more than a form of records: a feature, its level, and the APIs without which it is a promise.
/// `share.version` 2 means dead-letter topics, which have no API of their own.
const NEEDS: &[(&str, i16, &[ApiKey])] = &[
    (ELR_VERSION, 1, &[ApiKey::DescribeTopicPartitions]),
    (
        "group.version",
        1,
        &[ApiKey::ConsumerGroupHeartbeat, ApiKey::ConsumerGroupDescribe],
    ),
    (KRAFT_VERSION, 1, &[ApiKey::AddRaftVoter, ApiKey::RemoveRaftVoter]),
    (
        "share.version",
        2,
        &[
            ApiKey::ShareGroupHeartbeat,
            ApiKey::ShareFetch,
            ApiKey::ShareAcknowledge,
        ],
    ),
    (
        "streams.version",
        1,
        &[ApiKey::StreamsGroupHeartbeat, ApiKey::StreamsGroupDescribe],
    ),
    (
        "transaction.version",
        2,
        &[
            ApiKey::AddPartitionsToTxn,
            ApiKey::TxnOffsetCommit,
            ApiKey::EndTxn,
        ],
    ),
];

/// The levels of a node that serves some APIs. A feature that is known and not served has level 0 only.
fn levels_with(serves: impl Fn(ApiKey) -> bool) -> SupportedFeatures {
    let highest = |name: &str| {
        let rows = NEEDS.iter().filter(|(feature, _, _)| *feature == name);
        let served = rows.filter(|(_, _, needed)| needed.iter().all(|api| serves(*api)));
        served.map(|(_, level, _)| *level).max().unwrap_or(0)
    };
    let known = supported_features().into_iter();
    known
        .map(|(name, range)| match &*name {
            METADATA_VERSION => (name, range),
            _ => {
                let max = highest(&name);
                (name, LevelRange { max, ..range })
            }
        })
        .collect()
}

fn levels() -> SupportedFeatures {
    levels_with(|key| APIS.iter().any(|api| api.spec.key == key))
}

/// What this node supports. Readers before version 4 break on a lowest level of 0, so they are not told of those.
pub(super) fn supported(
    version: i16,
    config: &NodeConfig,
    listener: ListenerUse,
) -> Vec<SupportedFeatureKey> {
    let mut levels = levels();
    // As in Apache Kafka, a controller listener advertises the unstable level only with the unstable APIs.
    if listener == ListenerUse::Broker || config.network.versions == Versions::Unstable {
        levels.extend(controller::features_of_node(&config.properties).remove_entry(METADATA_VERSION));
    }
    let told = levels
        .into_iter()
        .filter(|(_, levels)| version >= 4 || levels.min > 0);
    told.map(|(name, levels)| SupportedFeatureKey {
        name: (&*name).into(),
        min_version: levels.min,
        max_version: levels.max,
    })
    .collect()
}

/// What the cluster uses, of the levels in its log.
pub(super) fn finalized<'a>(in_log: impl Iterator<Item = (&'a str, i16)>) -> Vec<FinalizedFeatureKey> {
    let mut served = levels();
    if let Some(levels) = served.get_mut(METADATA_VERSION) {
        levels.max = METADATA_VERSION_UNSTABLE;
    }
    let used = in_log.map(|(name, level)| (name, level.min(served.get(name).map_or(0, |levels| levels.max))));
    used.filter(|(_, level)| *level > 0)
        .map(|(name, level)| FinalizedFeatureKey {
            name: name.into(),
            max_version_level: level,
            min_version_level: level,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_feature_is_told_of_once_all_of_its_apis_are_served() {
        let group = |serves: &dyn Fn(ApiKey) -> bool| levels_with(serves)["group.version"].max;
        assert_eq!(group(&|_| true), 1);
        assert_eq!(group(&|api| api != ApiKey::ConsumerGroupDescribe), 0);
        assert_eq!(group(&|_| false), 0);
        let nothing = levels_with(|_| false);
        assert_eq!(nothing[METADATA_VERSION], supported_features()[METADATA_VERSION]);
    }

    #[test]
    fn every_feature_has_a_row_within_its_levels() {
        for (name, range) in supported_features() {
            let mut rows = NEEDS.iter().filter(|(feature, _, _)| **feature == *name);
            let is_form = &*name == METADATA_VERSION;
            assert!(is_form || rows.any(|(_, level, _)| *level <= range.max), "{name}");
        }
    }
}
