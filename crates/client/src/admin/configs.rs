//! The settings of topics, brokers, groups and subscriptions to client metrics: what holds, where it comes from, and
//! changes.

use std::fmt;

use model::ErrorCode;
use wire::messages::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsSynonym,
};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use wire::messages::list_config_resources::ListConfigResourcesRequest;

use crate::admin::{CreateMode, Outcomes};
use crate::client::{Client, Use};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};

/// Something that has settings.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic, by name.
    Topic(String),
    /// A broker, by id.
    Broker(i32),
    /// All brokers that have nothing else of their own.
    AllBrokers,
    /// What a broker logs.
    Loggers(i32),
    /// A group, by name.
    Group(String),
    /// A subscription to client metrics, by name.
    ClientMetrics(String),
}

impl ConfigResource {
    /// The resource of a kind's number on the wire and a name.
    fn of(kind: i8, name: &str) -> Option<ConfigResource> {
        let name = || name.to_owned();
        Some(match kind {
            2 => ConfigResource::Topic(name()),
            4 if name().is_empty() => ConfigResource::AllBrokers,
            4 => ConfigResource::Broker(name().parse().ok()?),
            8 => ConfigResource::Loggers(name().parse().ok()?),
            16 => ConfigResource::ClientMetrics(name()),
            32 => ConfigResource::Group(name()),
            _ => return None,
        })
    }

    pub(super) fn on_wire(&self) -> (i8, String) {
        match self {
            ConfigResource::Topic(name) => (2, name.clone()),
            ConfigResource::Broker(id) => (4, id.to_string()),
            ConfigResource::AllBrokers => (4, String::new()),
            ConfigResource::Loggers(id) => (8, id.to_string()),
            ConfigResource::ClientMetrics(name) => (16, name.clone()),
            ConfigResource::Group(name) => (32, name.clone()),
        }
    }

    /// The request that changes its settings.
    pub(super) fn altering(
        &self,
        changes: &[(String, ConfigChange)],
        mode: CreateMode,
    ) -> IncrementalAlterConfigsRequest {
        let config = |(name, change): &(String, ConfigChange)| {
            let (config_operation, value) = change.on_wire();
            AlterableConfig {
                name: name.as_str().into(),
                config_operation,
                value: value.map(Into::into),
            }
        };
        let (resource_type, resource_name) = self.on_wire();
        IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type,
                resource_name: resource_name.into(),
                configs: changes.iter().map(config).collect(),
            }],
            validate_only: mode == CreateMode::ValidateOnly,
        }
    }

    /// The node that alone can answer for it.
    fn node(&self) -> Option<i32> {
        match self {
            ConfigResource::Broker(id) | ConfigResource::Loggers(id) => Some(*id),
            _ => None,
        }
    }
}

impl fmt::Display for ConfigResource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigResource::Topic(name) => write!(f, "topic {name}"),
            ConfigResource::Broker(id) => write!(f, "broker {id}"),
            ConfigResource::AllBrokers => f.write_str("all brokers"),
            ConfigResource::Loggers(id) => write!(f, "the log of broker {id}"),
            ConfigResource::Group(name) => write!(f, "group {name}"),
            ConfigResource::ClientMetrics(name) => write!(f, "client metrics {name}"),
        }
    }
}

/// Where a value comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigSource {
    /// Set for the topic.
    Topic,
    /// Set for the broker while it ran.
    Broker,
    /// Set for all brokers: by an administrator, or by the controller itself, as `min.insync.replicas` is.
    AllBrokers,
    /// The broker's file, or its environment.
    File,
    /// Built in.
    Default,
    /// Set for the broker's log, until it starts again.
    Logger,
    /// Set for the subscription.
    ClientMetrics,
    /// Set for the group.
    Group,
    /// A later broker knows.
    Unknown,
}

impl ConfigSource {
    fn of(code: i8) -> ConfigSource {
        match code {
            1 => ConfigSource::Topic,
            2 => ConfigSource::Broker,
            3 => ConfigSource::AllBrokers,
            4 => ConfigSource::File,
            5 => ConfigSource::Default,
            6 => ConfigSource::Logger,
            7 => ConfigSource::ClientMetrics,
            8 => ConfigSource::Group,
            _ => ConfigSource::Unknown,
        }
    }

    /// In words.
    pub fn words(self) -> &'static str {
        match self {
            ConfigSource::Topic => "topic",
            ConfigSource::Broker => "broker, set while it ran",
            ConfigSource::AllBrokers => "all brokers, in the cluster's metadata",
            ConfigSource::File => "broker's file or environment",
            ConfigSource::Default => "built in",
            ConfigSource::Logger => "broker's log",
            ConfigSource::ClientMetrics => "client metrics",
            ConfigSource::Group => "group",
            ConfigSource::Unknown => "unknown",
        }
    }
}

/// A setting that a layer has, and perhaps another one hides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// Its name: a broker may have another one for what a topic sets.
    pub name: String,
    /// Its value; `None` for what is secret.
    pub value: Option<String>,
    /// Whose it is.
    pub source: ConfigSource,
}

impl From<DescribeConfigsSynonym> for ConfigSynonym {
    fn from(synonym: DescribeConfigsSynonym) -> ConfigSynonym {
        ConfigSynonym {
            name: synonym.name.to_string(),
            value: synonym.value.map(|value| value.to_string()),
            source: ConfigSource::of(synonym.source),
        }
    }
}

/// One setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigEntry {
    /// Its name.
    pub name: String,
    /// Its value; `None` for none, and for what is secret.
    pub value: Option<String>,
    /// Where the value comes from.
    pub source: ConfigSource,
    /// Whether it is secret.
    pub is_sensitive: bool,
    /// Whether only a restart changes it.
    pub is_read_only: bool,
    /// Every layer that has a value, the one that holds first; where they were asked for.
    pub synonyms: Vec<ConfigSynonym>,
    /// What it does; where that was asked for, and the broker says it.
    pub documentation: Option<String>,
}

impl ConfigEntry {
    /// Whether the value is the built-in one.
    pub fn is_default(&self) -> bool {
        self.source == ConfigSource::Default
    }
}

impl From<DescribeConfigsResourceResult> for ConfigEntry {
    fn from(config: DescribeConfigsResourceResult) -> ConfigEntry {
        ConfigEntry {
            name: config.name.to_string(),
            value: config.value.map(|value| value.to_string()),
            source: ConfigSource::of(config.config_source),
            is_sensitive: config.is_sensitive,
            is_read_only: config.read_only,
            synonyms: config.synonyms.into_iter().map(Into::into).collect(),
            documentation: config.documentation.map(|text| text.to_string()),
        }
    }
}

/// How much is told of settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigDetail {
    /// What holds.
    Values,
    /// And what that hides.
    Synonyms,
    /// And what each setting does.
    Documentation,
}

/// What becomes of a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// It has this value.
    Set(String),
    /// It is set no more.
    Delete,
    /// A list gets these items, separated by commas.
    Append(String),
    /// A list loses these.
    Subtract(String),
}

impl ConfigChange {
    fn on_wire(&self) -> (i8, Option<&str>) {
        match self {
            ConfigChange::Set(value) => (0, Some(value)),
            ConfigChange::Delete => (1, None),
            ConfigChange::Append(items) => (2, Some(items)),
            ConfigChange::Subtract(items) => (3, Some(items)),
        }
    }
}

impl Client {
    /// All settings of some resources, by the resource's name. Of brokers and their logs there can be only one, which is
    /// asked itself; one that the cluster does not have is an error at once.
    pub async fn describe_configs(
        &self,
        resources: &[ConfigResource],
        detail: ConfigDetail,
    ) -> Result<Outcomes<Vec<ConfigEntry>>, ClientError> {
        let named = |resource: &ConfigResource| {
            let (resource_type, resource_name) = resource.on_wire();
            DescribeConfigsResource {
                resource_type,
                resource_name: resource_name.into(),
                configuration_keys: None,
            }
        };
        let request = DescribeConfigsRequest {
            resources: resources.iter().map(named).collect(),
            include_synonyms: detail != ConfigDetail::Values,
            include_documentation: detail == ConfigDetail::Documentation,
        };
        let node = resources.iter().find_map(ConfigResource::node);
        self.retry("describing configurations", || async {
            let connection = match node {
                Some(id) => self.to_node(id).await?,
                None => self.to_any().await?,
            };
            let response = connection.call(&request, self.config().request_timeout).await?;
            let outcome = |result: wire::messages::describe_configs::DescribeConfigsResult| {
                let checked = BrokerError::check(result.error_code, result.error_message.as_deref());
                let entries = result.configs.into_iter().map(ConfigEntry::from);
                (
                    result.resource_name.to_string(),
                    checked.map(|()| entries.collect()),
                )
            };
            Ok(response.results.into_iter().map(outcome).collect())
        })
        .await
    }

    /// Changes settings of one resource, all or none. With `ValidateOnly` nothing changes, but the answer is the same.
    pub async fn alter_configs(
        &self,
        resource: &ConfigResource,
        changes: &[(String, ConfigChange)],
        mode: CreateMode,
    ) -> Result<(), ClientError> {
        self.alter_configs_at(resource.node(), resource, changes, mode)
            .await
    }

    /// The same for a client that was given controllers, and means a broker: the active controller is asked in its place.
    pub async fn alter_configs_by_controller(
        &self,
        resource: &ConfigResource,
        changes: &[(String, ConfigChange)],
    ) -> Result<(), ClientError> {
        self.alter_configs_at(None, resource, changes, CreateMode::Create)
            .await
    }

    async fn alter_configs_at(
        &self,
        node: Option<i32>,
        resource: &ConfigResource,
        changes: &[(String, ConfigChange)],
        mode: CreateMode,
    ) -> Result<(), ClientError> {
        let request = resource.altering(changes, mode);
        let what = format!("settings of {resource}");
        let outcome = self.retry(&what, || async {
            let connection = match node {
                Some(id) => self.to_node(id).await?,
                None => self.to_controller().await?,
            };
            let response = connection.call(&request, self.config().request_timeout).await?;
            let mut results = response.responses.iter();
            let checked = results.try_for_each(|result| {
                BrokerError::check(result.error_code, result.error_message.as_deref())
            });
            match checked {
                Err(error) if error.code == ErrorCode::NotController => {
                    Err(ClientError::broker(&what, error))
                }
                // Whatever else it is, it is the answer: a topic that is not there does not come by asking again.
                checked => Ok(checked),
            }
        });
        outcome.await?.map_err(|error| ClientError::broker(&what, error))
    }

    /// The resources that settings can be asked of: all topics and brokers; groups and subscriptions that have some.
    pub async fn list_config_resources(&self) -> Result<Vec<ConfigResource>, ClientError> {
        let request = ListConfigResourcesRequest::default();
        self.ask_any("listing what has settings", &request, |response| {
            BrokerError::check(response.error_code, None)?;
            let resources = response.config_resources.into_iter();
            let known = |it: wire::messages::list_config_resources::ConfigResource| {
                ConfigResource::of(it.resource_type, &it.resource_name)
            };
            Ok(resources.filter_map(known).collect())
        })
        .await
    }

    /// A connection to a node that alone can answer. Nobody waits for one that the cluster does not have.
    async fn to_node(&self, id: i32) -> Result<Connection, ClientError> {
        let (kind, nodes) = match self.asks_controllers() {
            true => {
                let cluster = self.describe_cluster().await?;
                let nodes = cluster.nodes.into_iter().map(|node| node.broker);
                ("controller", nodes.map(|node| (node.id, node)).collect())
            }
            false => ("broker", self.brokers_with(id).await?),
        };
        match nodes.get(&id) {
            Some(node) => self.to_address(&node.address(), Use::Calls).await,
            None => {
                let ids: Vec<String> = nodes.keys().map(i32::to_string).collect();
                Err(ClientError::refused(format!(
                    "the cluster has no {kind} {id} at present; it has {}",
                    ids.join(", ")
                )))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_comes_back_as_it_went() {
        for resource in [
            ConfigResource::Topic("t".to_owned()),
            ConfigResource::Broker(7),
            ConfigResource::AllBrokers,
            ConfigResource::Loggers(7),
            ConfigResource::Group("g".to_owned()),
            ConfigResource::ClientMetrics("m".to_owned()),
        ] {
            let (kind, name) = resource.on_wire();
            assert_eq!(ConfigResource::of(kind, &name), Some(resource));
        }
        assert_eq!(ConfigResource::of(4, "x"), None);
        assert_eq!(ConfigResource::of(3, "x"), None);
    }
}
