//! The settings of a topic, of a broker, and of all brokers. The path says whose.

use client::{
    ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, ConfigSynonym, CreateMode,
};
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::topics::mode;
use super::{ALL, At, find_brokers, missing};
use crate::call::{Answer, Call, no_content};
use crate::failure::{Failure, UNPROCESSABLE, only};

#[derive(Deserialize)]
struct Setting {
    name: String,
    /// Null resets the setting, which a forgotten value must not do.
    #[serde(default, deserialize_with = "present")]
    value: Option<Option<String>>,
    operation: Option<String>,
}

fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<String>>, D::Error> {
    Option::deserialize(from).map(Some)
}

async fn owner(call: &Call) -> Result<ConfigResource, Failure> {
    Ok(match (call.given("topic"), call.number("broker")?) {
        (Some(topic), _) => ConfigResource::Topic(topic.to_owned()),
        (None, Some(id)) => find_brokers(call, Some(id))
            .await
            .map(|_| ConfigResource::Broker(id))?,
        (None, None) => ConfigResource::AllBrokers,
    })
}

pub(super) async fn entries(call: &Call, owner: &ConfigResource) -> Result<Vec<ConfigEntry>, Failure> {
    let owners = std::slice::from_ref(owner);
    only(
        call.client()
            .describe_configs(owners, ConfigDetail::Synonyms)
            .await?,
    )
}

fn source(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        ConfigSource::Broker => "DYNAMIC_BROKER_CONFIG",
        ConfigSource::AllBrokers => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ConfigSource::File => "STATIC_BROKER_CONFIG",
        ConfigSource::Default => "DEFAULT_CONFIG",
        ConfigSource::Logger => "DYNAMIC_BROKER_LOGGER_CONFIG",
        ConfigSource::ClientMetrics | ConfigSource::Group | ConfigSource::Unknown => "UNKNOWN",
    }
}

fn kind(call: &Call) -> &'static str {
    match (call.given("topic"), call.given("broker")) {
        (Some(_), _) => "KafkaTopicConfig",
        (None, Some(_)) => "KafkaBrokerConfig",
        (None, None) => "KafkaClusterConfig",
    }
}

fn entry(call: &Call, owner: &ConfigResource, it: &ConfigEntry) -> Value {
    let synonym =
        |it: &ConfigSynonym| json!({"name": it.name, "value": it.value, "source": source(it.source)});
    let mut fields = json!({
        "name": it.name, "value": it.value, "is_default": it.is_default(), "is_read_only": it.is_read_only,
        "is_sensitive": it.is_sensitive, "source": source(it.source),
        "synonyms": it.synonyms.iter().map(synonym).collect::<Value>(),
    });
    let under = |at: At| at.item("configs", "config", &it.name);
    let (field, value, at) = match owner {
        ConfigResource::Topic(name) => ("topic_name", json!(name), under(At::topic(name))),
        ConfigResource::Broker(id) => ("broker_id", json!(id), under(At::broker(*id))),
        _ => (
            "config_type",
            json!("BROKER"),
            At::default().item("broker-configs", "broker-config", &it.name),
        ),
    };
    fields[field] = value;
    call.resource(kind(call), &at, fields, &[])
}

pub(super) async fn show(call: &Call) -> Answer {
    let (name, mut found) = (call.given("config"), Vec::new());
    if name.is_none() && call.named("topic") == ALL {
        found = of_all_topics(call).await?;
    } else if name.is_none() && call.named("broker") == ALL {
        for broker in find_brokers(call, None).await? {
            let owner = ConfigResource::Broker(broker.id);
            found.push((entries(call, &owner).await?, owner));
        }
    } else {
        let owner = owner(call).await?;
        found.push((entries(call, &owner).await?, owner));
    }
    let all = found
        .iter()
        .flat_map(|(entries, owner)| entries.iter().map(move |it| (owner, it)));
    let meant = all.filter(|(_, it)| name.is_none_or(|name| it.name == name));
    call.one_or_list(
        "config",
        kind(call),
        &mut meant.map(|(owner, it)| entry(call, owner, it)),
    )
}

async fn of_all_topics(call: &Call) -> Result<Vec<(Vec<ConfigEntry>, ConfigResource)>, Failure> {
    /// Each makes some 20 KB.
    const TOPICS_MAX: usize = 4000;
    let owners = call
        .client()
        .list_topics()
        .await?
        .into_iter()
        .map(ConfigResource::Topic);
    let (owners, mut found) = (owners.collect::<Vec<_>>(), Vec::new());
    if owners.len() > TOPICS_MAX {
        return Err(Failure::new(
            UNPROCESSABLE,
            "too many topics to list; request each topic separately",
        ));
    }
    for some in owners.chunks(200) {
        let described = call
            .client()
            .describe_configs(some, ConfigDetail::Synonyms)
            .await?
            .into_iter();
        found.extend(described.filter_map(|(name, it)| Some((it.ok()?, ConfigResource::Topic(name)))));
    }
    Ok(found)
}

/// What a topic would have without settings of its own.
pub(super) async fn defaults(call: &Call) -> Answer {
    let owner = owner(call).await?;
    let mut shown = entries(call, &owner).await?.into_iter().map(|mut it| {
        if it.source == ConfigSource::Topic {
            it.synonyms.retain(|it| it.source != ConfigSource::Topic);
            let next = it.synonyms.first();
            it.source = next.map_or(ConfigSource::Default, |it| it.source);
            // Brokers do not name every default among the synonyms.
            let built_in = || Some(model::config::topic_key(&it.name)?.default?.to_owned());
            it.value = next.and_then(in_milliseconds).or_else(built_in);
        }
        entry(call, &owner, &it)
    });
    call.list(kind(call), &mut shown)
}

/// A broker has some times in hours or minutes, which a topic has in milliseconds.
fn in_milliseconds(synonym: &ConfigSynonym) -> Option<String> {
    let value = synonym.value.as_ref()?;
    let unit = match synonym.name.rsplit('.').next() {
        Some("hours") => 3_600_000,
        Some("minutes") => 60_000,
        _ => return Some(value.clone()),
    };
    Some(
        value
            .parse::<i64>()
            .ok()?
            .saturating_mul(unit)
            .max(-1)
            .to_string(),
    )
}

async fn change(call: &Call, changes: &[(String, ConfigChange)], mode: CreateMode) -> Answer {
    let owner = owner(call).await?;
    if let Err(error) = call.client().alter_configs(&owner, changes, mode).await {
        let is_unknown = |name| async move {
            let entries = entries(call, &owner).await;
            owner != ConfigResource::AllBrokers
                && entries.is_ok_and(|all| all.iter().all(|it| it.name != name))
        };
        if let Some(name) = call.given("config")
            && is_unknown(name).await
        {
            return Err(missing("config"));
        }
        return Err(error.into());
    }
    no_content()
}

fn to(value: Option<String>) -> ConfigChange {
    value.map_or(ConfigChange::Delete, ConfigChange::Set)
}

pub(super) async fn set(call: &Call) -> Answer {
    #[derive(Deserialize)]
    struct Update {
        /// Required, but may be null.
        #[serde(deserialize_with = "Option::deserialize")]
        value: Option<String>,
    }
    call.expect_json()?;
    let value = call.json::<Update>().await?.value;
    change(
        call,
        &[(call.named("config").to_owned(), to(value))],
        CreateMode::Create,
    )
    .await
}

pub(super) async fn reset(call: &Call) -> Answer {
    change(
        call,
        &[(call.named("config").to_owned(), to(None))],
        CreateMode::Create,
    )
    .await
}

pub(super) async fn alter(call: &Call) -> Answer {
    #[derive(Deserialize)]
    struct Batch {
        data: Vec<Setting>,
        validate_only: Option<bool>,
    }
    let batch: Batch = call.json().await?;
    let changes = batch.data.into_iter().map(|it| match it.operation.as_deref() {
        None | Some("SET") => match it.value {
            Some(value) => Ok((it.name, to(value))),
            None => Err(Failure::new(
                UNPROCESSABLE,
                format!("`{}` needs a `value`, or the `operation` DELETE", it.name),
            )),
        },
        Some("DELETE") => Ok((it.name, to(None))),
        Some(_) => Err(Failure::new(UNPROCESSABLE, "`operation` must be SET or DELETE")),
    });
    let changes: Vec<_> = changes.collect::<Result<_, _>>()?;
    change(call, &changes, mode(batch.validate_only)).await
}
