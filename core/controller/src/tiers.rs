//! Enables and disables tiered storage for a topic (KIP-405, KIP-950), and attaches restored topics and read replicas.
//! Kafka: the remote storage checks of `LogConfig`.

use std::sync::Arc;

use metadata::MetadataRecord;
use metadata::image::{
    BUCKET, BUCKET_INITIALIZED, ConfigKind, FORMAT, Features, Format, LeaderRecovery, Partition, TIERED, Tier,
};
use model::config::{Synonyms, TierSource, topic_key};
use model::{LeaderEpoch, Uuid, is_internal};

use crate::Context;
use crate::formats::FORMAT_NEEDS;
use crate::update_features::{FeatureUpdate, UpgradeType};

pub(crate) const ENABLE: &str = "remote.storage.enable";

/// The setting of a topic after a change, if it has its own.
pub(crate) type Setting<'a> = &'a dyn Fn(&str) -> Option<String>;

fn is_on(setting: Setting<'_>, name: &str) -> bool {
    setting(name).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"))
}

impl Context<'_> {
    /// The records that a new topic needs beside its settings. A restored topic's `partitions` start as after an unclean
    /// election, so that each leader adopts its manifest before it serves.
    pub(crate) fn tier_of_new_topic(
        &self,
        (name, id): (&str, Uuid),
        setting: Setting<'_>,
        partitions: &mut [Partition],
    ) -> Result<Vec<MetadataRecord>, String> {
        let source = TierSource::of(setting)?;
        if !is_on(setting, ENABLE) {
            return match source {
                Some(_) => Err(format!(
                    "A restored topic or a read replica requires {ENABLE}=true."
                )),
                None => Ok(Vec::new()),
            };
        }
        self.check_retention(setting)?;
        let mut tier = own_tier(id, 1);
        match source {
            None => {}
            Some(TierSource::ReadReplica { location }) => {
                (tier.location, tier.is_read_replica) = (location.into(), true)
            }
            Some(TierSource::Restore {
                location,
                term,
                leader_epoch,
            }) => {
                self.check_unused(&location)?;
                (tier.location, tier.term) = (location.into(), term);
                for partition in partitions {
                    partition.leader_epoch = LeaderEpoch(leader_epoch);
                    partition.leader_recovery = LeaderRecovery::Recovering;
                    partition.isr = partition.leader.into_iter().collect();
                }
            }
        }
        self.enabling(name, &tier)
    }

    /// The records that follow from new settings of a topic. `sets_enable` is whether the request sets [`ENABLE`].
    pub(crate) fn tier_of_altered_topic(
        &self,
        name: &str,
        setting: Setting<'_>,
        sets_enable: bool,
    ) -> Result<Vec<MetadataRecord>, String> {
        let Some(topic) = self.image.topics.by_name(name) else {
            return Ok(Vec::new());
        };
        match (self.image.tier(name), is_on(setting, ENABLE)) {
            (Some(_), true) => self.check_retention(setting).map(|()| Vec::new()),
            (None, true) if sets_enable => {
                self.check_retention(setting)?;
                self.enabling(name, &own_tier(topic.id, self.image.tier_generation(name) + 1))
            }
            (None, _) => Ok(Vec::new()),
            (Some(tier), false) if tier.is_read_replica => Err(
                "Tiered storage cannot be disabled for a read replica; delete the topic instead.".to_owned(),
            ),
            (Some(tier), false) if is_on(setting, "remote.log.delete.on.disable") => {
                Ok(tier.removal(name, topic.partitions.len()))
            }
            // Apache Kafka's tests know these words, and those about retention.
            (Some(_), false) => Err(format!(
                "It is invalid to disable remote storage without deleting remote data. If you want to keep the remote data and \
                 turn to read only, please set `{ENABLE}=true,remote.log.copy.disable=true`. If you want to disable remote \
                 storage and delete all remote data, please set `{ENABLE}=false,remote.log.delete.on.disable=true`."
            )),
        }
    }

    /// The records that go with the deletion of a topic.
    pub(crate) fn tier_of_deleted_topic(&self, id: Uuid) -> Vec<MetadataRecord> {
        let Some(topic) = self.image.topics.by_id(id) else {
            return Vec::new();
        };
        let tier = self.image.tier(&topic.name);
        let removal = tier.map(|tier| tier.removal(&topic.name, topic.partitions.len()));
        let forgotten = self.image.forget_tier_generation(&topic.name);
        removal.into_iter().flatten().chain(forgotten).collect()
    }

    fn enabling(&self, name: &str, tier: &Tier) -> Result<Vec<MetadataRecord>, String> {
        // The backup of the schemas is read from the local log.
        if is_internal(name) || name == "_schemas" {
            return Err(format!("The internal topic {name} cannot use tiered storage."));
        }
        let mut brokers = self.image.cluster.brokers();
        if let Some(broker) = brokers.find(|broker| !broker.features.contains_key(BUCKET)) {
            return Err(format!(
                "Tiered Storage functionality is disabled in the broker. Start broker {} with \
                 remote.log.storage.system.enable=true and remote.log.storage.url.",
                broker.id
            ));
        }
        let mut records = self.raising_format()?;
        records.extend(tier.records(name));
        Ok(records)
    }

    /// The first tiered topic raises the format level, which keeps older versions away from tiered logs.
    fn raising_format(&self) -> Result<Vec<MetadataRecord>, String> {
        let features = &self.image.features;
        if features.has_written(Format::Tiered) {
            return Ok(Vec::new());
        }
        let update = FeatureUpdate {
            feature: Arc::from(FORMAT),
            level: features.level(FORMAT).max(Format::Tiered.level()),
            upgrade_type: UpgradeType::Upgrade,
        };
        if let Some(reason) = self.unsupported_by(&update) {
            return Err(format!(
                "Tiered storage requires {FORMAT} level {}. {reason}",
                update.level
            ));
        }
        if features.metadata_version() < Some(FORMAT_NEEDS) {
            return Err(format!(
                "Tiered storage requires metadata.version level {FORMAT_NEEDS} or higher."
            ));
        }
        Ok(vec![
            Features::record(FORMAT, update.level),
            Features::record(TIERED, 1),
        ])
    }

    fn check_unused(&self, location: &str) -> Result<(), String> {
        let mut tiers = self.image.tiers();
        if let Some((name, _)) = tiers.find(|(_, it)| *it.location == *location && !it.is_read_replica) {
            return Err(format!(
                "The remote data at {location} belongs to topic {name} of this cluster."
            ));
        }
        match self.image.purges().any(|purge| *purge.location == *location) {
            true => Err(format!(
                "The remote data at {location} belongs to a deleted topic."
            )),
            false => Ok(()),
        }
    }

    /// A numeric setting of a topic, or its default.
    fn number(&self, setting: Setting<'_>, name: &str) -> i64 {
        let parse = |text: String| text.trim().parse::<i64>().ok();
        let Some(key) = topic_key(name) else { return 0 };
        let of_brokers =
            |&(name, factor): &(&str, i64)| Some(parse(self.of_all_brokers(name)?)?.saturating_mul(factor));
        let inherited = || match key.synonyms {
            Synonyms::None => None,
            Synonyms::Same(name) => of_brokers(&(name, 1)),
            Synonyms::Units(names) => names.iter().find_map(of_brokers),
        };
        let number = setting(name).and_then(parse).or_else(inherited);
        number.or_else(|| key.default?.parse().ok()).unwrap_or_default()
    }

    fn check_retention(&self, setting: Setting<'_>) -> Result<(), String> {
        let policy = setting("cleanup.policy").or_else(|| self.of_all_brokers("log.cleanup.policy"));
        let is_compacted = policy.is_some_and(|it| it.contains("compact") && !it.contains("delete"));
        if is_compacted && is_on(setting, "remote.log.copy.disable") {
            return Err("A tiered topic is compacted in the bucket, so cleanup.policy=compact requires remote.log.copy.disable=false.".to_owned());
        }
        for unit in ["bytes", "ms"] {
            let [total, local, lag] = ["retention", "local.retention", "remote.copy.lag"]
                .map(|prefix| self.number(setting, &format!("{prefix}.{unit}")));
            let total = total.max(-1);
            let local = if local == -2 { total } else { local };
            if total >= 0 && !(0..=total).contains(&local) {
                let why = match local {
                    -1 => format!("Value must not be -1 as retention.{unit} value is set as {total}."),
                    _ => format!("Value must not be more than retention.{unit} property value: {total}"),
                };
                return Err(format!(
                    "Invalid value {local} for configuration local.retention.{unit}: {why}"
                ));
            }
            if local >= 0 && lag > local {
                return Err(format!(
                    "Invalid value {lag} for configuration remote.copy.lag.{unit}: it must not exceed the local \
                     retention of {local}."
                ));
            }
            if local != total && is_on(setting, "remote.log.copy.disable") {
                return Err(format!(
                    "When `remote.log.copy.disable` is set to true, the `local.retention.{unit}` and \
                     `retention.{unit}` must be set to the identical value because there will be no more logs copied to \
                     the remote storage."
                ));
            }
        }
        Ok(())
    }
}

fn own_tier(topic_id: Uuid, generation: i64) -> Tier {
    Tier {
        location: format!("{topic_id}.{generation}").into(),
        generation,
        term: 0,
        is_read_replica: false,
    }
}

/// Whether a broker may make this change to the private resources: it completes purges, and records the bucket's marker.
pub(crate) fn is_report_of_broker(kind: ConfigKind, resource: &str, name: &str, value: Option<&str>) -> bool {
    match kind {
        ConfigKind::PURGE => value.is_none(),
        _ => resource.is_empty() && name == BUCKET_INITIALIZED,
    }
}
