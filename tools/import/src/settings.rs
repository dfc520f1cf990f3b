//! Settings of all brokers, and quotas, on the target. A value that it has stays.

use std::collections::{BTreeMap, BTreeSet};

use client::{
    ClientError, ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, CreateMode,
    QuotaMatch,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use model::config::{ConfigKey, broker_key};

use crate::making::{AT_ONCE, Done, Import, Kind, Outcome};

/// The controller sets this for all brokers by itself.
pub(crate) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// Which settings of brokers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Which {
    /// Those that topics should have from their first record on.
    Harmless,
    /// Those that might keep the import from connecting.
    Limiting,
}

impl Import<'_> {
    pub(crate) async fn make_broker_settings(&self, which: Which) -> Result<Vec<Done>, ClientError> {
        let taken = self
            .report
            .broker_settings
            .iter()
            .filter_map(|it| it.setting.taken());
        let is_now = |name: &str| name.starts_with("max.connection") == (which == Which::Limiting);
        let wanted: Vec<_> = taken.filter(|(name, _)| is_now(name)).collect();
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let all = [ConfigResource::AllBrokers];
        let had = match self
            .target
            .describe_configs(&all, ConfigDetail::Values)
            .await?
            .pop()
        {
            Some((_, had)) => had.map_err(|error| error.to_string()),
            None => Ok(Vec::new()),
        };
        let metadata = self.target.refresh_all().await?;
        let resident = metadata.topics().find(|it| !it.is_internal).map(|it| &it.name);
        let mut done = Vec::new();
        for (name, value) in wanted {
            let outcome = match had.as_ref().map(|had| own(had, &name, ConfigSource::AllBrokers)) {
                Err(why) => Outcome::Refused(why.clone()),
                Ok(Some(had)) if is_same(broker_key(&name), had, &value) => Outcome::There,
                Ok(Some(had)) if (&*name, had) != (MIN_INSYNC_REPLICAS, "1") => {
                    Outcome::Conflict(format!("the target has {had}, not {value}"))
                }
                Ok(_) if resident.is_some() && deletes_records(&name) => Outcome::Conflict(format!(
                    "{value} could delete records of existing topics on the target, such as {}: set it \
                     manually",
                    resident.map_or("", |name| name)
                )),
                Ok(_) => {
                    let change = [(name.clone(), ConfigChange::Set(value))];
                    Outcome::of(
                        self.target
                            .alter_configs(&all[0], &change, CreateMode::Create)
                            .await,
                    )?
                }
            };
            done.push(Kind::BrokerSetting.done(name, outcome));
        }
        Ok(done)
    }

    pub(crate) async fn make_quotas(&self) -> Result<Vec<Done>, ClientError> {
        let wanted = || self.report.quotas.iter().filter(|it| it.verdict.taken);
        let shapes: BTreeSet<Vec<&String>> = wanted().map(|it| it.entity.keys().collect()).collect();
        let mut had = BTreeMap::new();
        for kinds in shapes {
            let filter: Vec<_> = kinds
                .into_iter()
                .map(|kind| (kind.clone(), QuotaMatch::Any))
                .collect();
            had.extend(self.target.describe_client_quotas(&filter).await?);
        }
        let had = &had;
        let made = stream::iter(wanted()).map(|quota| async move {
            let outcome = match had.get(&quota.entity).and_then(|it| it.get(&quota.name)) {
                Some(value) if Some(*value) == quota.value => Outcome::There,
                Some(value) => Outcome::Conflict(format!(
                    "the target has {value}, not {}",
                    quota.value.unwrap_or_default()
                )),
                None => {
                    let change = [(quota.name.clone(), quota.value)];
                    Outcome::of(self.target.alter_client_quotas(&quota.entity, &change).await)?
                }
            };
            Ok(Kind::Quota.done(format!("{} of {}", quota.name, quota.whose()), outcome))
        });
        made.buffer_unordered(AT_ONCE).try_collect().await
    }
}

/// Whether a setting of brokers says which records topics keep. Copies do not need it: they get their source's as their own.
fn deletes_records(name: &str) -> bool {
    name.starts_with("log.retention.") || name == "log.cleanup.policy"
}

/// The value of a setting, if it comes from there.
pub(crate) fn own<'a>(entries: &'a [ConfigEntry], name: &str, source: ConfigSource) -> Option<&'a str> {
    let entry = entries.iter().find(|it| it.name == name && it.source == source)?;
    entry.value.as_deref()
}

/// Whether two texts mean the same to a key: `0.50` and `0.5` do.
pub(crate) fn is_same(key: Option<&ConfigKey>, one: &str, other: &str) -> bool {
    one == other || key.is_some_and(|key| key.parse(one).is_ok() && key.parse(one) == key.parse(other))
}
