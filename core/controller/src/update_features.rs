//! UpdateFeatures: other levels of the cluster's features, all of a request or none (KIP-584, KIP-778, KIP-1022).

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{
    ConfigKind, ELR_NEEDS, ELR_VERSION, Features, KRAFT_VERSION, LeaderRecovery, LevelRange, METADATA_VERSION,
};
use model::{BrokerId, ErrorCode};
use wire::internal::metadata_log::PartitionChangeRecord;

use crate::formats::features_of_node;
use crate::min_insync_replicas::MIN_INSYNC_REPLICAS;
use crate::{CONTROLLER_REGISTRATION, Context, Decision, Mode};

/// The levels of `metadata.version` that brought records an older level has no place for: there is no way back across one.
const NEW_RECORDS: &[i16] = &[8, 11, 13, 14, 15, 17, 23, 30, 32, 33];

/// Which way a level may go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeType {
    /// Up only.
    Upgrade,
    /// Down too, as long as nothing is lost.
    SafeDowngrade,
    /// Down too, though something is lost.
    UnsafeDowngrade,
    /// A number that means nothing.
    Unknown,
}

/// A level that somebody wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    /// The feature.
    pub feature: Arc<str>,
    /// Its new level; 0 turns it off.
    pub level: i16,
    /// Which way it may go.
    pub upgrade_type: UpgradeType,
}

/// Why no feature of a request is changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", told(.feature, *.level, .reason))]
pub struct UpdateFeaturesError {
    /// The first feature that cannot be changed so.
    pub feature: Arc<str>,
    /// The level that was asked for.
    pub level: i16,
    /// Why not.
    pub reason: String,
}

/// What a refusal of a lower `metadata.version` begins with. Programs compare refusals word for word.
const NO_WAY_BACK: &str = "Unsupported metadata.version downgrade";

fn told(feature: &str, level: i16, reason: &str) -> String {
    match reason.starts_with(NO_WAY_BACK) {
        true => reason.to_owned(),
        false => format!("Invalid update version {level} for feature {feature}. {reason}"),
    }
}

impl UpdateFeaturesError {
    /// The code in a response.
    pub fn code(&self) -> ErrorCode {
        ErrorCode::InvalidUpdateVersion
    }
}

/// Voters change only where all nodes tell of their directories, and never go back into the configuration.
fn refused_kraft_version(update: &FeatureUpdate, now: i16, metadata_version: i16) -> Option<String> {
    const NEEDS: i16 = 21;
    if &*update.feature != KRAFT_VERSION {
        return None;
    }
    if update.level < now {
        return Some("Can't downgrade the version of this feature.".to_owned());
    }
    (update.level > now && metadata_version < NEEDS)
        .then(|| format!("{KRAFT_VERSION} requires {METADATA_VERSION} level {NEEDS} or higher."))
}

/// Decides on new levels. That of `kraft.version` is the quorum's own: it is judged here, and written there.
pub fn update_features(
    context: &Context<'_>,
    updates: &[FeatureUpdate],
    kraft_version: i16,
    mode: Mode,
) -> Decision<Result<(), UpdateFeaturesError>> {
    // Of two levels for one feature the last counts.
    let wanted: BTreeMap<&str, &FeatureUpdate> =
        updates.iter().map(|update| (&*update.feature, update)).collect();
    let level_now = |feature: &str| match feature {
        KRAFT_VERSION => kraft_version,
        _ => context.image.features.level(feature),
    };
    let level_after = |feature: &str| {
        let now = || level_now(feature);
        wanted.get(feature).map_or_else(now, |update| update.level)
    };
    for update in wanted.values() {
        let refused = context
            .refused_level(update, level_now(&update.feature))
            .or_else(|| refused_kraft_version(update, kraft_version, level_after(METADATA_VERSION)))
            .or_else(|| missing_dependency(update, &level_after));
        if let Some(reason) = refused.or_else(|| context.refused_format(update, &level_after)) {
            return Decision::refused(UpdateFeaturesError {
                feature: update.feature.clone(),
                level: update.level,
                reason,
            });
        }
    }
    let records = match mode {
        Mode::ValidateOnly => Vec::new(),
        Mode::Commit => context.new_levels(&wanted),
    };
    Decision::granted(records, ())
}

/// Refuses every update while one of the other `voters` has never registered: nothing says which levels it supports.
pub fn check_voters_registered(
    context: &Context<'_>,
    updates: &[FeatureUpdate],
    voters: &[BrokerId],
) -> Result<(), UpdateFeaturesError> {
    let (cluster, level) = (&context.image.cluster, context.image.features.metadata_version());
    // A node with both roles runs one binary, and registers as a broker first.
    let is_unknown = |id: &&BrokerId| cluster.controller(id.0).is_none() && cluster.broker(**id).is_none();
    let can_register = level.is_some_and(|level| level >= CONTROLLER_REGISTRATION);
    match (voters.iter().find(is_unknown), updates.first()) {
        (Some(id), Some(update)) if can_register => Err(UpdateFeaturesError {
            feature: update.feature.clone(),
            level: update.level,
            reason: format!(
                "Controller {id} has not registered, so it may not support this feature. Start it, or remove it from the quorum."
            ),
        }),
        _ => Ok(()),
    }
}

/// Replicas can be eligible only where the records of partitions have a field for them.
fn missing_dependency(update: &FeatureUpdate, level_after: &dyn Fn(&str) -> i16) -> Option<String> {
    let concerns = matches!(&*update.feature, ELR_VERSION | METADATA_VERSION);
    let lacks = level_after(ELR_VERSION) > 0 && level_after(METADATA_VERSION) < ELR_NEEDS;
    (concerns && lacks)
        .then(|| format!("{ELR_VERSION} requires {METADATA_VERSION} level {ELR_NEEDS} or higher."))
}

impl Context<'_> {
    /// Why a feature cannot have a level, whatever becomes of the others.
    fn refused_level(&self, update: &FeatureUpdate, now: i16) -> Option<String> {
        if update.upgrade_type == UpgradeType::Unknown {
            return Some("Unknown upgrade type.".to_owned());
        }
        if update.level < 0 {
            return Some("A level cannot be less than 0.".to_owned());
        }
        if let Some(reason) = self.unsupported_by(update) {
            return Some(reason);
        }
        let is_upgrade = update.upgrade_type == UpgradeType::Upgrade;
        if update.level > now && !is_upgrade {
            return Some("Can't downgrade to a newer version.".to_owned());
        }
        if update.level >= now {
            return None;
        }
        if is_upgrade {
            return Some(
                "Can't downgrade the version of this feature without setting the upgrade type to either safe or \
                 unsafe downgrade.".to_owned(),
            );
        }
        let crossed = |level: &&i16| **level > update.level && **level <= now;
        let lost = NEW_RECORDS
            .iter()
            .find(crossed)
            .filter(|_| &*update.feature == METADATA_VERSION);
        let why = match update.upgrade_type {
            UpgradeType::UnsafeDowngrade => "Unsafe metadata downgrade is not supported in this version.",
            _ => "Refusing to perform the requested downgrade because it might delete metadata information.",
        };
        lost.map(|_| format!("{NO_WAY_BACK} from {now} to {}. {why}", update.level))
    }

    /// Which node cannot work with a level: this one, a broker, or another controller.
    pub(crate) fn unsupported_by(&self, update: &FeatureUpdate) -> Option<String> {
        let level = update.level;
        let lacks = |node: String, range: Option<&LevelRange>| match range {
            Some(range) if (range.min..=range.max).contains(&level) => None,
            Some(range) => Some(format!(
                "{node} only supports versions {}-{}",
                range.min, range.max
            )),
            // A feature that is off asks nothing of who does not know it.
            None if level == 0 => None,
            None => Some(format!("{node} does not support this feature.")),
        };
        let own = features_of_node(&self.settings.given);
        if !own.contains_key(&update.feature) {
            return Some("The controller does not support this feature.".to_owned());
        }
        let cluster = &self.image.cluster;
        let of_brokers = || {
            cluster.brokers().find_map(|broker| {
                lacks(
                    format!("Broker {}", broker.id),
                    broker.features.get(&update.feature),
                )
            })
        };
        let of_controllers = || {
            cluster.controllers().find_map(|controller| {
                let range = controller.features.get(&update.feature);
                lacks(format!("Controller {}", controller.id), range)
            })
        };
        let id = self.settings.given.get("node.id").map_or("", |id| id.trim());
        lacks(format!("Local controller {id}"), own.get(&update.feature))
            .or_else(of_brokers)
            .or_else(of_controllers)
    }

    fn new_levels(&self, wanted: &BTreeMap<&str, &FeatureUpdate>) -> Vec<MetadataRecord> {
        let level = |feature: &str| self.image.features.level(feature);
        let changed = wanted
            .values()
            .filter(|update| &*update.feature != KRAFT_VERSION && update.level != level(&update.feature));
        let changed = changed.map(|update| Features::record(&update.feature, update.level));
        let mut records: Vec<MetadataRecord> = changed.collect();
        let elr = wanted.get(ELR_VERSION).map(|update| update.level);
        match (level(ELR_VERSION), elr) {
            (0, Some(1..)) => records.extend(self.make_minimum_explicit()),
            (1.., Some(0)) => records.extend(self.forget_eligible()),
            _ => {}
        }
        records
    }

    /// Before replicas can be eligible, the cluster has one opinion about how many must be in sync.
    fn make_minimum_explicit(&self) -> Vec<MetadataRecord> {
        let setting = |resource: &str, value: Option<&str>| {
            MetadataRecord::from(ConfigKind::BROKER.record(resource, MIN_INSYNC_REPLICAS, value))
        };
        let configs = &self.image.configs;
        let is_set = configs
            .of(ConfigKind::BROKER, "")
            .contains_key(MIN_INSYNC_REPLICAS);
        let of_cluster =
            (!is_set).then(|| setting("", Some(self.settings.min_insync_replicas.to_string().as_str())));
        let of_one = configs
            .resources(ConfigKind::BROKER)
            .filter(|(broker, settings)| !broker.is_empty() && settings.contains_key(MIN_INSYNC_REPLICAS));
        of_cluster
            .into_iter()
            .chain(of_one.map(|(broker, _)| setting(broker, None)))
            .collect()
    }

    /// Where nobody is in sync, those eligible have everything that counts: the in-sync set says so from now on. Where
    /// nobody is eligible either, who led last comes back as a leader that has to recover.
    fn forget_eligible(&self) -> Vec<MetadataRecord> {
        let partitions = self.image.topics.partitions();
        let kept = partitions.filter_map(|(topic, index, partition)| {
            let eligible = &partition.eligible_leader_replicas;
            let last_known = &partition.last_known_elr;
            if eligible.is_empty() && last_known.is_empty() {
                return None;
            }
            let is_lossy = partition.isr.is_empty() && eligible.is_empty();
            let in_sync = if is_lossy { last_known } else { eligible };
            let isr = || in_sync.iter().map(|BrokerId(id)| *id).collect();
            Some(PartitionChangeRecord {
                partition_id: index,
                topic_id: topic.id,
                isr: partition.isr.is_empty().then(isr),
                leader_recovery_state: if is_lossy {
                    LeaderRecovery::Recovering.code()
                } else {
                    -1
                },
                eligible_leader_replicas: Some(Vec::new()),
                last_known_elr: Some(Vec::new()),
                ..PartitionChangeRecord::default()
            })
        });
        kept.map(MetadataRecord::from).collect()
    }
}
