//! `DescribeConfigs`: what holds for a topic, a broker, a group or a subscription to client metrics, and where it comes
//! from.
//!
//! - v1 (KIP-226): sources and synonyms. v3 (KIP-569): types and documentation, on request.
//! - A broker describes itself and, under the empty name, what was given to all brokers. The value of a password, and
//!   of a key in the properties file that nobody knows, is never shown.
//! - Where we differ: a resource of an unknown type spoils its own result only, not those of the others; and a topic's
//!   retention set in hours is shown with its synonym `log.retention.hours`, where Kafka calls it a default.
//! - Topic keys that Kafka lacks are marked read-only in a request for bare values, so that MirrorMaker 2 skips them.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_config::{ConfigSource, Layers, NodeConfig, OWN_TOPIC_SETTINGS, Setting};
use broker_runtime::log_levels;
use metadata::Image;
use metadata::image::ConfigKind;
use model::acl::{Operation, ResourceType};
use model::config::{
    ConfigKey, HIDDEN_GROUP_KEYS, Update, broker_keys, client_metrics_keys, group_keys, is_secret,
    named_broker_key, topic_keys,
};
use model::{ErrorCode, validate_topic_name};
use wire::Str;
use wire::messages::describe_configs::{
    DescribeConfigsRequest as Request, DescribeConfigsResource, DescribeConfigsResourceResult,
    DescribeConfigsResponse as Response, DescribeConfigsResult, DescribeConfigsSynonym,
};

use super::{BROKER_LOGGER, authorize, wrong};
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::Refusal;

/// What the texts of one entry take, about: its value, and its synonyms'.
const ENTRY_TEXT: usize = 100;
/// The same of all entries of a topic.
const TOPIC_BYTES: usize = 10_000;

/// The handler.
pub struct DescribeConfigs;

impl Handler for DescribeConfigs {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::DescribeConfigs, ResourceType::Topic),
        (Operation::DescribeConfigs, ResourceType::Group),
        (Operation::DescribeConfigs, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        Reply::Now(describe(
            &node.rights(context),
            &node.metadata.image(),
            &node.config,
            &request,
        ))
    }
}

/// Answers a request from the image.
fn describe(rights: &Rights, image: &Image, node: &NodeConfig, request: &Request) -> Response {
    // Tools ask for all topics in one request.
    let mut budget = AnswerBudget::default().widened(image.topics.len().saturating_mul(TOPIC_BYTES));
    let mut seen = BTreeSet::new();
    let results = request
        .resources
        .iter()
        .filter(|resource| seen.insert((resource.resource_type, &resource.resource_name)))
        .map(|resource| {
            let description = Description {
                image,
                node,
                request,
                keys: resource
                    .configuration_keys
                    .iter()
                    .flatten()
                    .map(|key| &**key)
                    .collect(),
                resource,
            };
            let kind = ConfigKind(resource.resource_type);
            let allowed = authorize(rights, Operation::DescribeConfigs, kind, &resource.resource_name);
            let described = allowed
                .and_then(|()| budget.check().map_err(Refusal::from))
                .and_then(|()| description.configs());
            let (error, message, configs) = match described {
                Ok(configs) => (ErrorCode::None, Str::new(), configs),
                Err(why) => (why.code, why.message.unwrap_or_default(), Vec::new()),
            };
            for entry in &configs {
                let documentation = entry.documentation.as_ref().map_or(0, |text| text.len());
                budget.take(&entry.synonyms, ENTRY_TEXT);
                budget.take(std::slice::from_ref(entry), ENTRY_TEXT + documentation);
            }
            DescribeConfigsResult {
                error_code: error.code(),
                error_message: Some(message),
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                configs,
            }
        })
        .collect();
    Response {
        throttle_time_ms: 0,
        results,
    }
}

/// One resource of a request.
struct Description<'a> {
    image: &'a Image,
    node: &'a NodeConfig,
    request: &'a Request,
    resource: &'a DescribeConfigsResource,
    /// The keys it asks for; none asks for all.
    keys: BTreeSet<&'a str>,
}

type Configs = Vec<DescribeConfigsResourceResult>;

impl Description<'_> {
    fn configs(&self) -> Result<Configs, Refusal> {
        let name = &*self.resource.resource_name;
        match ConfigKind(self.resource.resource_type) {
            ConfigKind::TOPIC => self.of_topic(name),
            ConfigKind::BROKER if name.is_empty() => Ok(self.of_all_brokers()),
            ConfigKind::BROKER => {
                self.check_broker(name, " or empty string,")?;
                Ok(self.of_this_broker())
            }
            BROKER_LOGGER if name.is_empty() => Err(wrong("Broker id must not be empty")),
            BROKER_LOGGER => {
                self.check_broker(name, "")?;
                Ok(self.of_loggers())
            }
            ConfigKind::GROUP => self.of_named(ConfigKind::GROUP, group_keys(), "Group name"),
            ConfigKind::CLIENT_METRICS => self.of_named(
                ConfigKind::CLIENT_METRICS,
                client_metrics_keys(),
                "Client metrics subscription name",
            ),
            ConfigKind(kind) => Err(wrong(format!("Unexpected resource type {kind}"))),
        }
    }

    fn of_topic(&self, name: &str) -> Result<Configs, Refusal> {
        validate_topic_name(name).map_err(|error| Refusal::new(ErrorCode::InvalidTopicException, error))?;
        if self.image.topics.by_name(name).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition.into());
        }
        let given = self.image.configs.topic(name);
        let layers = Layers::of_topic(self.image, self.node, given);
        let shown = topic_keys()
            .iter()
            .filter(|key| !key.name.starts_with("internal.") || given.contains_key(key.name));
        // Kafka refuses a whole configuration for one unknown key. MirrorMaker 2 asks for bare values, and skips
        // read-only entries. Editors, which would lock such entries, ask for synonyms or documentation too.
        let is_bare = !self.request.include_synonyms && !self.request.include_documentation;
        let entry = |key: &'static ConfigKey| {
            let mut entry = self.entry(&layers, key);
            entry.read_only |= is_bare && OWN_TOPIC_SETTINGS.contains(&key.name);
            entry
        };
        Ok(shown.filter(|key| self.asks_for(key.name)).map(entry).collect())
    }

    fn check_broker(&self, name: &str, or: &str) -> Result<(), Refusal> {
        let id = name
            .parse::<i32>()
            .map_err(|_| wrong(format!("Broker id must be an integer, but it is: {name}")))?;
        if id == self.node.node_id.0 {
            return Ok(());
        }
        let message = format!(
            "Unexpected broker id, expected {}{or} but received {id}",
            self.node.node_id.0
        );
        Err(wrong(message))
    }

    fn of_this_broker(&self) -> Configs {
        let layers = Layers::of_broker(self.image, self.node);
        let known = broker_keys()
            .filter(|key| self.asks_for(key.name))
            .map(|key| self.entry(&layers, key));
        let shown: BTreeSet<&str> = broker_keys().map(|key| key.name).collect();
        let others = layers.names().into_iter().filter(|name| !shown.contains(name));
        let others = others.filter(|name| self.asks_for(name));
        known
            .chain(others.map(|name| self.other(&layers, name)))
            .collect()
    }

    /// Only what was given to all brokers: there are no defaults to show beside it.
    fn of_all_brokers(&self) -> Configs {
        let given = self.image.configs.of(ConfigKind::BROKER, "").iter();
        given
            .filter(|(name, _)| self.asks_for(name))
            .map(|(name, value)| self.named(name, &[(&**name, &**value, ConfigSource::AllBrokers)]))
            .collect()
    }

    fn of_loggers(&self) -> Configs {
        let levels = log_levels::levels()
            .into_iter()
            .filter(|(part, _)| self.asks_for(part));
        levels
            .map(|(part, level)| DescribeConfigsResourceResult {
                name: part.into(),
                value: Some(level.into()),
                config_source: ConfigSource::BrokerLogger as i8,
                documentation: None,
                ..DescribeConfigsResourceResult::default()
            })
            .collect()
    }

    fn of_named(&self, kind: ConfigKind, keys: &'static [ConfigKey], what: &str) -> Result<Configs, Refusal> {
        let name = &*self.resource.resource_name;
        if name.is_empty() {
            return Err(wrong(format!("{what} must not be empty")));
        }
        let layers = Layers::of_resource(self.image, self.node, kind, name);
        let given = self.image.configs.of(kind, name);
        Ok(keys
            .iter()
            .filter(|key| !HIDDEN_GROUP_KEYS.contains(&key.name) || given.contains_key(key.name))
            .filter(|key| self.asks_for(key.name))
            .map(|key| self.entry(&layers, key))
            .collect())
    }

    fn asks_for(&self, name: &str) -> bool {
        self.keys.is_empty() || self.keys.contains(name)
    }

    fn entry(&self, layers: &Layers<'_>, key: &'static ConfigKey) -> DescribeConfigsResourceResult {
        let effective = layers.effective(key);
        self.shown(key, effective.value, effective.source, &effective.synonyms)
    }

    fn shown(
        &self,
        key: &'static ConfigKey,
        value: Option<String>,
        source: ConfigSource,
        synonyms: &[Setting],
    ) -> DescribeConfigsResourceResult {
        let unless_secret = |value: String| (!key.is_sensitive()).then(|| Str::from(value));
        let synonyms = if self.request.include_synonyms {
            synonyms
        } else {
            &[]
        };
        DescribeConfigsResourceResult {
            name: key.name.into(),
            value: value.and_then(unless_secret),
            read_only: key.update == Update::ReadOnly,
            config_source: source as i8,
            is_sensitive: key.is_sensitive(),
            synonyms: synonyms
                .iter()
                .map(|setting| DescribeConfigsSynonym {
                    name: setting.name.into(),
                    value: unless_secret(setting.value.clone()),
                    source: setting.source as i8,
                })
                .collect(),
            config_type: key.kind as i8,
            documentation: self
                .request
                .include_documentation
                .then(|| key.documentation().into()),
        }
    }

    /// A setting that is not among those that every broker shows: of one listener, of a plug-in, or of nobody knows whom.
    fn other(&self, layers: &Layers<'_>, name: &str) -> DescribeConfigsResourceResult {
        let own = layers.given(name).map(|(value, source)| (name, value, source));
        let mut all: Vec<(&str, &str, ConfigSource)> = own.collect();
        // That of one listener hides that of all.
        let base = named_broker_key(name).filter(|key| key.name != name);
        let hidden = base.map(|key| layers.effective(key).synonyms).unwrap_or_default();
        all.extend(hidden.iter().map(|it| (it.name, &*it.value, it.source)));
        self.named(name, &all)
    }

    /// A setting by its name, with every layer that has a value: name, value, source.
    fn named(&self, name: &str, layers: &[(&str, &str, ConfigSource)]) -> DescribeConfigsResourceResult {
        let (key, is_secret) = (named_broker_key(name), is_secret(name));
        let unless_secret = |value: &str| (!is_secret).then(|| Str::from(value.trim()));
        let synonyms = layers.iter().map(|(name, value, source)| DescribeConfigsSynonym {
            name: (*name).into(),
            value: unless_secret(value),
            source: *source as i8,
        });
        let holds = layers.first();
        let source = holds.map_or(ConfigSource::Default, |(_, _, source)| *source);
        DescribeConfigsResourceResult {
            name: name.into(),
            value: holds.and_then(|(_, value, _)| unless_secret(value)),
            // Apache Kafka calls so whatever is not a key by its whole name, and takes changes of it all the same.
            read_only: key.is_none_or(|key| key.name != name || key.update == Update::ReadOnly),
            config_source: source as i8,
            is_sensitive: is_secret,
            synonyms: match self.request.include_synonyms {
                true => synonyms.collect(),
                false => Vec::new(),
            },
            config_type: key.map_or(0, |key| key.kind as i8),
            documentation: key
                .filter(|_| self.request.include_documentation)
                .map(|key| key.documentation().into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use metadata::{Delta, MetadataRecord};
    use wire::internal::metadata_log::{ConfigRecord, TopicRecord};

    fn asked(request: &Request) -> Response {
        describe(&Rights::all(), &image(), &node(), request)
    }

    fn node() -> NodeConfig {
        let given = [
            ("log.segment.bytes", "2097152"),
            ("ssl.key.password", "hush"),
            ("my.own.key", "hush"),
        ];
        NodeConfig::from_properties(testkit::settings(&given)).unwrap()
    }

    fn image() -> Image {
        let config = |resource_type: ConfigKind, resource: &str, name: &str, value: &str| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: resource_type.0,
                resource_name: resource.into(),
                name: name.into(),
                value: Some(value.into()),
            })
        };
        let records = [
            MetadataRecord::Topic(TopicRecord {
                name: "orders".into(),
                topic_id: model::Uuid([7; 16]),
            }),
            config(ConfigKind::TOPIC, "orders", "segment.bytes", "1048576"),
            config(ConfigKind::BROKER, "", "min.insync.replicas", "1"),
        ];
        let (mut image, mut delta) = (Image::default(), Delta::default());
        for record in &records {
            image.apply(record, &mut delta).unwrap();
        }
        image
    }

    fn ask(kind: i8, name: &str, keys: Option<&[&str]>) -> DescribeConfigsResult {
        let request = Request {
            resources: vec![DescribeConfigsResource {
                resource_type: kind,
                resource_name: name.into(),
                configuration_keys: keys.map(|keys| keys.iter().map(|key| Str::from(*key)).collect()),
            }],
            include_synonyms: true,
            include_documentation: true,
        };
        asked(&request).results.remove(0)
    }

    fn entry(result: &DescribeConfigsResult, name: &str) -> DescribeConfigsResourceResult {
        result
            .configs
            .iter()
            .find(|config| &*config.name == name)
            .unwrap()
            .clone()
    }

    #[test]
    fn a_topic_shows_all_its_keys_and_where_values_come_from() {
        let orders = ask(2, "orders", None);
        assert_eq!(
            (orders.error_code, orders.configs.len()),
            (0, 37 + 7),
            "Kafka's keys and our own"
        );
        let segment = entry(&orders, "segment.bytes");
        assert_eq!(
            (segment.value.as_deref(), segment.config_source, segment.read_only),
            (Some("1048576"), 1, false)
        );
        let sources: Vec<_> = segment
            .synonyms
            .iter()
            .map(|synonym| (&*synonym.name, synonym.source))
            .collect();
        assert_eq!(
            sources,
            [
                ("segment.bytes", 1),
                ("log.segment.bytes", 4),
                ("log.segment.bytes", 5)
            ]
        );
        assert_eq!(entry(&orders, "min.insync.replicas").config_source, 3);
        assert!(
            entry(&orders, "retention.ms")
                .documentation
                .is_some_and(|text| text.contains("no limit"))
        );
    }

    #[test]
    fn an_empty_list_of_keys_asks_for_all_and_a_list_for_its_own() {
        assert_eq!(ask(2, "orders", Some(&[])).configs.len(), 37 + 7);
        let two = ask(2, "orders", Some(&["retention.ms", "no.such"]));
        assert_eq!(
            two.configs.iter().map(|config| &*config.name).collect::<Vec<_>>(),
            ["retention.ms"]
        );
    }

    #[test]
    fn cve_2019_12399_a_secret_is_never_shown() {
        let broker = ask(4, "1", None);
        assert_eq!(
            broker.configs.len(),
            broker_keys().count() + 1,
            "and the key nobody knows"
        );
        for name in ["ssl.key.password", "my.own.key"] {
            let secret = entry(&broker, name);
            assert!(secret.is_sensitive && secret.config_source == 4, "{name}");
            assert_eq!(secret.value, None);
            assert!(
                secret.synonyms.iter().all(|synonym| synonym.value.is_none()),
                "{name}"
            );
        }
        assert!(entry(&broker, "node.id").read_only);
        assert!(!entry(&broker, "log.segment.bytes").read_only);
    }

    #[test]
    fn all_brokers_groups_and_subscriptions_are_described() {
        let all = ask(4, "", None);
        assert_eq!(
            all.configs.iter().map(|config| &*config.name).collect::<Vec<_>>(),
            ["min.insync.replicas"]
        );
        assert_eq!(ask(32, "any", None).configs.len(), 21);
        assert_eq!(ask(16, "any", None).configs.len(), 3);
        assert_eq!(
            (ask(8, "1", None).error_code, ask(8, "1", None).configs.len()),
            (0, 0)
        );
    }

    #[test]
    fn a_request_for_very_many_resources_is_answered_in_part() {
        let resource = |number: usize| DescribeConfigsResource {
            resource_type: 32,
            resource_name: format!("group-{number}").into(),
            configuration_keys: None,
        };
        let request = Request {
            resources: (0..20_000).map(resource).collect(),
            include_documentation: true,
            ..Request::default()
        };
        let results = asked(&request).results;
        assert_eq!(results.len(), 20_000);
        assert_eq!(results.first().map(|result| result.error_code), Some(0));
        assert_eq!(
            results.last().map(|result| result.error_code),
            Some(ErrorCode::InvalidRequest.code())
        );
    }

    #[test]
    fn a_resource_is_described_once_however_often_it_is_asked_for() {
        let broker = DescribeConfigsResource {
            resource_type: 4,
            resource_name: "1".into(),
            configuration_keys: None,
        };
        let request = Request {
            resources: vec![broker; 60_000],
            ..Request::default()
        };
        assert_eq!(asked(&request).results.len(), 1);
    }

    #[test]
    fn wrong_resources_are_refused_as_kafka_does() {
        let cases: [(i8, &str, ErrorCode, &str); 7] = [
            (2, "gone", ErrorCode::UnknownTopicOrPartition, ""),
            (2, "..", ErrorCode::InvalidTopicException, "topic name"),
            (
                4,
                "77",
                ErrorCode::InvalidRequest,
                "expected 1 or empty string, but received 77",
            ),
            (
                4,
                "abc",
                ErrorCode::InvalidRequest,
                "must be an integer, but it is: abc",
            ),
            (8, "77", ErrorCode::InvalidRequest, "expected 1 but received 77"),
            (32, "", ErrorCode::InvalidRequest, "Group name must not be empty"),
            (99, "x", ErrorCode::InvalidRequest, "Unexpected resource type 99"),
        ];
        for (kind, name, error, message) in cases {
            let result = ask(kind, name, None);
            assert_eq!(result.error_code, error.code(), "{kind} {name}");
            let text = result.error_message.unwrap_or_default();
            assert!(text.contains(message), "{text}");
            assert!(result.configs.is_empty());
        }
    }
}
