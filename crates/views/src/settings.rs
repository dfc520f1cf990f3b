//! Settings, and where each value comes from.

use client::{Client, ClientError, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource};
use model::config::{ConfigKey, client_metrics_key, group_key, named_broker_key, topic_key};

use crate::asking::{about, refusal};
use crate::{Layer, Owner, OwnerKind, Setting};

impl Owner {
    /// As the protocol names it.
    pub fn resource(&self) -> Result<ConfigResource, ClientError> {
        let name = self.name.clone();
        Ok(match self.kind {
            OwnerKind::Topic => ConfigResource::Topic(name),
            OwnerKind::Group => ConfigResource::Group(name),
            OwnerKind::Cluster => ConfigResource::AllBrokers,
            OwnerKind::Broker => ConfigResource::Broker(
                name.parse()
                    .map_err(|_| refusal("invalid broker id: expected a number"))?,
            ),
        })
    }
}

/// All settings of one resource.
pub async fn entries(
    client: &Client,
    resource: &ConfigResource,
    detail: ConfigDetail,
) -> Result<Vec<ConfigEntry>, ClientError> {
    let mut entries = Vec::new();
    for (_, outcome) in client
        .describe_configs(std::slice::from_ref(resource), detail)
        .await?
    {
        entries.extend(outcome.map_err(|error| about(format!("configuration of {resource}"), error))?);
    }
    Ok(entries)
}

/// The key behind a setting of some resource.
pub fn key(resource: &ConfigResource, name: &str) -> Option<&'static ConfigKey> {
    match resource {
        ConfigResource::Topic(_) => topic_key(name),
        ConfigResource::Broker(_) | ConfigResource::AllBrokers => named_broker_key(name),
        ConfigResource::Group(_) => group_key(name),
        ConfigResource::ClientMetrics(_) => client_metrics_key(name),
        ConfigResource::Loggers(_) => None,
    }
}

/// Whether somebody has set it for the resource itself.
pub fn is_own(entry: &ConfigEntry, resource: &ConfigResource) -> bool {
    let own = match resource {
        ConfigResource::Topic(_) => ConfigSource::Topic,
        ConfigResource::Broker(_) => ConfigSource::Broker,
        ConfigResource::AllBrokers => ConfigSource::AllBrokers,
        ConfigResource::Loggers(_) => ConfigSource::Logger,
        ConfigResource::Group(_) => ConfigSource::Group,
        ConfigResource::ClientMetrics(_) => ConfigSource::ClientMetrics,
    };
    entry.source == own
}

/// A setting without its details.
pub fn view(entry: &ConfigEntry, resource: &ConfigResource) -> Setting {
    let built_in = entry
        .synonyms
        .iter()
        .find(|it| it.source == ConfigSource::Default && it.name == entry.name);
    Setting {
        name: entry.name.clone(),
        value: entry.value.clone(),
        from: entry.source.words().to_owned(),
        source_name: entry.source.label().to_owned(),
        secret: entry.is_sensitive,
        own: is_own(entry, resource),
        is_default: entry.is_default(),
        read_only: entry.is_read_only,
        built_in: match built_in {
            Some(it) => it.value.clone(),
            None => key(resource, &entry.name)
                .and_then(|key| key.default)
                .map(str::to_owned),
        },
        ..Setting::default()
    }
}

/// All settings of an owner by name, with their details. The cluster's are those that can be set for all brokers.
pub async fn all(client: &Client, owner: &Owner) -> Result<Vec<Setting>, ClientError> {
    let resource = owner.resource()?;
    let mut found = entries(client, &resource, ConfigDetail::Documentation).await?;
    if owner.kind == OwnerKind::Cluster {
        let unset = unset_for_all(client, &found).await;
        found.extend(unset);
    }
    found.sort_by(|one, other| one.name.cmp(&other.name));
    let detailed = |entry: &ConfigEntry| {
        let key = key(&resource, &entry.name);
        let layers = entry.synonyms.iter().map(|it| Layer {
            from: it.source.words().to_owned(),
            source_name: it.source.label().to_owned(),
            name: it.name.clone(),
            value: it.value.clone(),
        });
        let told = entry.documentation.clone().filter(|text| !text.is_empty());
        Setting {
            does: told.or_else(|| key.map(|key| key.doc.to_owned())),
            takes: key.map(|key| key.expected().to_string()),
            layers: Some(layers.collect()),
            ..view(entry, &resource)
        }
    };
    Ok(found.iter().map(detailed).collect())
}

/// Of all brokers only what is set is told. What else could be is taken from one of them, without what is its own.
async fn unset_for_all(client: &Client, set: &[ConfigEntry]) -> Vec<ConfigEntry> {
    let Some(broker) = client.metadata().brokers.keys().next().copied() else {
        return Vec::new();
    };
    let resource = ConfigResource::Broker(broker);
    let mut all = crate::asking::in_time(entries(client, &resource, ConfigDetail::Documentation))
        .await
        .unwrap_or_default();
    let is_for_all = |name: &str| {
        named_broker_key(name).is_some_and(|key| key.update == model::config::Update::ClusterWide)
    };
    all.retain(|it| !it.is_read_only && is_for_all(&it.name) && set.iter().all(|set| set.name != it.name));
    for entry in all.iter_mut().filter(|it| it.source == ConfigSource::Broker) {
        entry.synonyms.retain(|it| it.source != ConfigSource::Broker);
        let next = entry.synonyms.first();
        entry.value = next.and_then(|it| it.value.clone());
        entry.source = next.map_or(ConfigSource::Default, |it| it.source);
    }
    all
}
