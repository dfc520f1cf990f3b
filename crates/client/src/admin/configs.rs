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

use super::{CreateMode, Outcomes};
use crate::client::{Client, Use};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};

/// A resource that has a configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigResource {
    /// A topic, by name.
    Topic(String),
    /// A broker, by id.
    Broker(i32),
    /// The cluster-wide default for brokers.
    AllBrokers,
    /// The loggers of a broker, by broker id.
    Loggers(i32),
    /// A group, by group id.
    Group(String),
    /// A client metrics subscription, by name.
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
            ConfigResource::Loggers(id) => write!(f, "loggers of broker {id}"),
            ConfigResource::Group(name) => write!(f, "group {name}"),
            ConfigResource::ClientMetrics(name) => write!(f, "client metrics {name}"),
        }
    }
}

/// The source of a configuration value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigSource {
    /// A topic override.
    Topic,
    /// Dynamic configuration of one broker.
    Broker,
    /// The dynamic cluster-wide default, set by an administrator or, like `min.insync.replicas`, by the
    /// controller.
    AllBrokers,
    /// Static broker configuration, from the properties file or the environment.
    File,
    /// The default value.
    Default,
    /// Dynamic logger configuration, which lasts until the broker restarts.
    Logger,
    /// Dynamic configuration of a client metrics subscription.
    ClientMetrics,
    /// Dynamic configuration of a group.
    Group,
    /// A source that this client does not recognize.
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

    /// Returns the name of the source in Kafka's terms, such as `dynamic broker` or `default`.
    pub fn label(self) -> &'static str {
        match self {
            ConfigSource::Broker => "dynamic broker",
            ConfigSource::AllBrokers => "dynamic cluster default",
            ConfigSource::File => "static broker",
            ConfigSource::Default => "default",
            ConfigSource::Logger => "broker logger",
            other => other.words(),
        }
    }

    /// Returns the name of the source in the JSON field `from` of `gracchus config`. For display, use
    /// [`ConfigSource::label`].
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

/// The value of a configuration key at one source, which a source of higher precedence may override.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSynonym {
    /// The key. The broker key can differ from the topic key that it is a synonym of.
    pub name: String,
    /// The value; `None` if it is sensitive.
    pub value: Option<String>,
    /// The source of the value.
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

/// A configuration key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigEntry {
    /// The configuration key.
    pub name: String,
    /// The value; `None` if it is unset or sensitive.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// Whether the value is sensitive, such as a password.
    pub is_sensitive: bool,
    /// Whether changing the value requires a restart.
    pub is_read_only: bool,
    /// The value at each source, in order of precedence. Empty unless requested with [`ConfigDetail`].
    pub synonyms: Vec<ConfigSynonym>,
    /// The description of the key, if it was requested and the broker provides it.
    pub documentation: Option<String>,
}

impl ConfigEntry {
    /// Returns whether the value is the default.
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

/// The level of detail for [`Client::describe_configs`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigDetail {
    /// The effective values.
    Values,
    /// The values and their synonyms.
    Synonyms,
    /// The values, their synonyms and the description of each key.
    Documentation,
}

/// An operation on a configuration key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Set the value.
    Set(String),
    /// Delete the override.
    Delete,
    /// Append these comma-separated items to a list.
    Append(String),
    /// Remove these comma-separated items from a list.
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
    /// Returns the configuration of each resource, by resource name.
    ///
    /// A call can include at most one broker or logger resource, because the request goes to that broker.
    /// Fails immediately if the broker is not in the cluster.
    pub async fn describe_configs(
        &self,
        resources: &[ConfigResource],
        detail: ConfigDetail,
    ) -> Result<Outcomes<Vec<ConfigEntry>>, ClientError> {
        self.describe_config_keys(resources, &[], detail).await
    }

    /// Like [`Client::describe_configs`], but returns only these keys, or all if there is none.
    pub async fn describe_config_keys(
        &self,
        resources: &[ConfigResource],
        keys: &[&str],
        detail: ConfigDetail,
    ) -> Result<Outcomes<Vec<ConfigEntry>>, ClientError> {
        let named = |resource: &ConfigResource| {
            let (resource_type, resource_name) = resource.on_wire();
            DescribeConfigsResource {
                resource_type,
                resource_name: resource_name.into(),
                configuration_keys: (!keys.is_empty())
                    .then(|| keys.iter().map(|key| (*key).into()).collect()),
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

    /// Incrementally alters the configuration of one resource, atomically. With `ValidateOnly`, returns the
    /// same result without changing anything.
    pub async fn alter_configs(
        &self,
        resource: &ConfigResource,
        changes: &[(String, ConfigChange)],
        mode: CreateMode,
    ) -> Result<(), ClientError> {
        self.alter_configs_at(resource.node(), resource, changes, mode)
            .await
    }

    /// Like [`Client::alter_configs`], but sends the request for a broker resource to the active controller.
    /// For clients that use `bootstrap.controllers`.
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
        let what = format!("altering the configuration of {resource}");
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

    /// Lists the configuration resources: all topics and brokers, and the groups and client metrics
    /// subscriptions that have a configuration.
    pub async fn list_config_resources(&self) -> Result<Vec<ConfigResource>, ClientError> {
        let request = ListConfigResourcesRequest::default();
        self.ask_any("listing configuration resources", &request, |response| {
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
                    "{kind} {id} not found in the cluster (available ids: {})",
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
