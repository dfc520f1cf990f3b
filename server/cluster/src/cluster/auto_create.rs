//! Topics that nobody made, but somebody asks for: clients for their own (`auto.create.topics.enable`), coordinators for
//! the internal ones. The active controller makes them, wherever it is: a client's by that client's rights and on its quota, a
//! coordinator's by this node's.
//!
//! Kafka: `AutoTopicCreationManager`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_config::NodeConfig;
use broker_network::peers::Lane;
use broker_network::request::RequestContext;
use broker_runtime::log_limit::LogLimit;
use model::{BrokerId, CONSUMER_OFFSETS, ErrorCode, SHARE_GROUP_STATE, TRANSACTION_STATE};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use wire::ApiKey;
use wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse,
};
use wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use super::ask::{ClusterClient, Unanswered};

/// Any client can ask for topics that cannot be made, thousands in one request.
static REFUSALS: LogLimit = LogLimit::new();
/// For how long the controller is waited for.
const TIMEOUT: Duration = Duration::from_secs(10);
/// For how long this node may take to act on what was made elsewhere.
const ACTED_ON: Duration = Duration::from_secs(5);
/// How long a client waits for the other leaders of its new topics, and the pause between two requests to one.
const LEADERS_READY: Duration = Duration::from_secs(1);
const LEADER_BACKOFF: Duration = Duration::from_millis(5);

/// Has topics made that were asked for by name, and returns once this node has acted on them. Yields why some were not
/// made; one that somebody made meanwhile is not among them. Without a `client` they are this node's.
pub async fn auto_create(
    cluster: &ClusterClient,
    client: Option<&RequestContext>,
    names: &[Arc<str>],
) -> Vec<NotMade> {
    let topics = names.iter().map(|name| template(&cluster.config, name));
    let not_made = create(cluster, client, topics.collect()).await;
    if client.is_some() {
        await_leaders(cluster, names).await;
    }
    not_made
}

/// The client produces as soon as it has its response. A leader that does not know the topic yet would drop its first
/// `acks=0` records, and reorder those that are retried without idempotence. With Kafka, the client's backoff covers that time.
async fn await_leaders(cluster: &ClusterClient, names: &[Arc<str>]) {
    let image = cluster.metadata.image();
    let mut led: BTreeMap<BrokerId, BTreeSet<&str>> = BTreeMap::new();
    for topic in names.iter().filter_map(|name| image.topics.by_name(name)) {
        for leader in topic.partitions.values().filter_map(|it| it.leader) {
            led.entry(leader).or_default().insert(&topic.name);
        }
    }
    led.remove(&cluster.config.node_id);
    let deadline = Instant::now() + LEADERS_READY;
    // No timer without another leader: an in-process node has no runtime.
    for (leader, topics) in led {
        while timeout_at(deadline, lacks_any(cluster, leader, &topics)).await == Ok(true) {
            sleep(LEADER_BACKOFF).await;
        }
    }
}

/// `false` also if the broker does not respond.
async fn lacks_any(cluster: &ClusterClient, broker: BrokerId, topics: &BTreeSet<&str>) -> bool {
    let topics = Vec::from_iter(topics.iter().map(|name| MetadataRequestTopic {
        name: Some((*name).into()),
        ..MetadataRequestTopic::default()
    }));
    let request = MetadataRequest {
        topics: Some(topics),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    let response = cluster
        .ask_broker(broker, Lane::Clients, TIMEOUT, |_| request)
        .await;
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    response.is_ok_and(|it| it.topics.iter().any(|topic| topic.error_code == unknown))
}

/// The same of topics that are described in full.
pub async fn create(
    cluster: &ClusterClient,
    client: Option<&RequestContext>,
    topics: Vec<CreatableTopic>,
) -> Vec<NotMade> {
    let is_here = cluster.controller.is_active();
    let names: Vec<Arc<str>> = topics.iter().map(|topic| Arc::from(&*topic.name)).collect();
    let request = CreateTopicsRequest {
        topics,
        timeout_ms: i32::try_from(TIMEOUT.as_millis()).unwrap_or(i32::MAX),
        ..CreateTopicsRequest::default()
    };
    let answer = ask(cluster, client, request).await;
    let Ok(response) = answer.inspect_err(|error| {
        if let Some(left_out) = REFUSALS.permit() {
            tracing::warn!(left_out, "topic auto-creation failed: {error}");
        }
    }) else {
        return Vec::new();
    };
    let mut not_made = Vec::new();
    for topic in response.topics {
        let error = ErrorCode::from_code(topic.error_code).unwrap_or(ErrorCode::UnknownServerError);
        match error {
            ErrorCode::None => {
                tracing::info!(topic = &*topic.name, id = %topic.topic_id, "topic auto-created")
            }
            ErrorCode::TopicAlreadyExists => {}
            error => {
                let why = topic
                    .error_message
                    .map_or_else(|| error.name().to_owned(), |text| text.to_string());
                let refused = NotMade {
                    reason: format!("{why}{}", remedy(&topic.name, error)),
                    name: (&*topic.name).into(),
                };
                if let Some(left_out) = REFUSALS.permit() {
                    let (topic, reason) = (&*refused.name, &refused.reason);
                    tracing::warn!(topic, left_out, "topic auto-creation failed: {reason}");
                }
                not_made.push(refused);
            }
        }
    }
    if !is_here {
        let is_made = |name: &Arc<str>| !not_made.iter().any(|refused| refused.name == *name);
        let made: Vec<&Arc<str>> = names.iter().filter(|name| is_made(name)).collect();
        let has_all = cluster
            .metadata
            .wait_for(|image| made.iter().all(|name| image.topics.by_name(name).is_some()));
        // Late is better than never: the client asks again.
        let _ = timeout(ACTED_ON, has_all).await;
    }
    not_made
}

async fn ask(
    cluster: &ClusterClient,
    client: Option<&RequestContext>,
    request: CreateTopicsRequest,
) -> Result<CreateTopicsResponse, Unanswered> {
    let Some(client) = client else {
        return cluster.ask_controller(TIMEOUT, |_| request).await;
    };
    // The client waits for something else than this, and asks again.
    if !cluster.controller.is_active() && cluster.controller_address().is_none() {
        return Err(Unanswered::NoController);
    }
    let context = RequestContext {
        api_version: ApiKey::CreateTopics.versions().1,
        ..client.clone()
    };
    let answer = cluster.forward_rest(&context, request);
    // This node's own controller keeps the time that the request names.
    if cluster.controller.is_active() {
        return answer.await;
    }
    let answer = timeout(TIMEOUT, answer).await;
    answer.unwrap_or_else(|_| {
        Err(Unanswered::Failed(
            "the request to the controller timed out".to_owned(),
        ))
    })
}

/// A topic that was asked for and not made.
#[derive(Debug)]
pub struct NotMade {
    pub name: Arc<str>,
    pub reason: String,
}

/// Why a topic was not made, and what to set so that it can be, for whoever asked for it.
pub fn creation_failure(not_made: &[NotMade], name: &str) -> Option<String> {
    let refused = not_made.iter().find(|refused| *refused.name == *name)?;
    Some(format!("cannot create topic {name}: {}", refused.reason))
}

/// What to set so that a topic can be made the next time, where a key decides.
fn remedy(name: &str, error: ErrorCode) -> String {
    let key = match name {
        CONSUMER_OFFSETS => "offsets.topic.replication.factor",
        TRANSACTION_STATE => "transaction.state.log.replication.factor",
        SHARE_GROUP_STATE => "share.coordinator.state.topic.replication.factor",
        _ => "default.replication.factor",
    };
    match error {
        ErrorCode::InvalidReplicationFactor => {
            format!(" Set {key} to at most the number of brokers, and restart.")
        }
        ErrorCode::TopicAuthorizationFailed if model::is_internal(name) => {
            " Add the brokers' principals to super.users on the controllers.".to_owned()
        }
        _ => String::new(),
    }
}

/// What a topic is like that is made on demand.
fn template(config: &NodeConfig, name: &Arc<str>) -> CreatableTopic {
    let plain = CreatableTopic {
        name: (&**name).into(),
        num_partitions: -1,
        replication_factor: -1,
        ..CreatableTopic::default()
    };
    let setting = |name: &str, value: String| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    let shares = &config.share_groups;
    match &**name {
        CONSUMER_OFFSETS => CreatableTopic {
            num_partitions: config.groups.offsets_topic_num_partitions,
            replication_factor: config.groups.offsets_topic_replication_factor,
            configs: vec![
                setting("compression.type", "producer".to_owned()),
                setting("cleanup.policy", "compact".to_owned()),
                setting(
                    "segment.bytes",
                    config.groups.offsets_topic_segment_bytes.to_string(),
                ),
            ],
            ..plain
        },
        TRANSACTION_STATE => CreatableTopic {
            num_partitions: config.transactions.topic_num_partitions,
            replication_factor: config.transactions.topic_replication_factor,
            configs: vec![
                setting("compression.type", "uncompressed".to_owned()),
                setting("cleanup.policy", "compact".to_owned()),
                setting(
                    "segment.bytes",
                    config.transactions.topic_segment_bytes.to_string(),
                ),
                setting("unclean.leader.election.enable", "false".to_owned()),
                setting(
                    "min.insync.replicas",
                    config.transactions.topic_min_isr.to_string(),
                ),
            ],
            ..plain
        },
        SHARE_GROUP_STATE => CreatableTopic {
            num_partitions: shares.topic_num_partitions,
            replication_factor: shares.topic_replication_factor,
            configs: vec![
                setting("compression.type", "producer".to_owned()),
                setting("cleanup.policy", "delete".to_owned()),
                setting("min.insync.replicas", shares.topic_min_isr.to_string()),
                setting("segment.bytes", shares.topic_segment_bytes.to_string()),
                setting("retention.ms", "-1".to_owned()),
                // A limit of the broker's would take state that is needed.
                setting("retention.bytes", "-1".to_owned()),
            ],
            ..plain
        },
        _ => plain,
    }
}

/// Whether clients may have a topic made by asking for it: a name a topic can have, and of the internal ones only those
/// of coordinators.
pub fn may_be_asked_for(name: &str) -> bool {
    [CONSUMER_OFFSETS, TRANSACTION_STATE, SHARE_GROUP_STATE].contains(&name)
        || (model::validate_topic_name(name).is_ok() && !model::is_internal(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_may_not_make_the_topic_of_a_coordinator_says_what_to_set() {
        assert!(remedy(CONSUMER_OFFSETS, ErrorCode::TopicAuthorizationFailed).contains("super.users"));
        assert_eq!(remedy("t", ErrorCode::TopicAuthorizationFailed), "");
    }
}
