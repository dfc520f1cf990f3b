//! `CreateTopics`: each topic succeeds or fails by itself.
//!
//! - v4 (KIP-464): -1 partitions or replicas mean the broker's defaults. v5 (KIP-525): the answer lists partitions,
//!   replicas and every setting of the topic. v7 (KIP-516): the topic's id.
//! - Kafka answers once the topic is in the metadata log; here once its partitions are led, so that a produce right
//!   after it succeeds (case 10). A command whose time-out passes before its turn is not carried out (case 14).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ::metadata::Image;
use ::metadata::image::Settings;
use broker_cluster::refusal::controller_code;
use broker_config::{Layers, NodeConfig};
use controller::{CreateTopic, CreateTopicsReply, CreatedTopic, Mode, TopicError, create_topics};
use model::acl::{Operation, Resource, ResourceType};
use model::config::{ConfigKey, TierSource, topic_keys};
use model::{BrokerId, ErrorCode};
use wire::Str;
use wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreateTopicsRequest as Request,
    CreateTopicsResponse as Response,
};

use super::{DUPLICATE, quota, take_refused};
use crate::dispatch::{
    Access, AnswerBudget, AnswerFull, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights,
};
use crate::handlers::deciding::{deadline_ms, mode, submit};
use crate::handlers::{Refusable, Refusal};

/// What the texts of one setting take, about.
const SETTING_TEXT: usize = 100;

/// The handler.
pub struct CreateTopics;

impl Handler for CreateTopics {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Each(&[
        (Operation::Create, ResourceType::Cluster),
        (Operation::Create, ResourceType::Topic),
        (Operation::DescribeConfigs, ResourceType::Topic),
        (Operation::Alter, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, mut request: Request) -> Reply<Response> {
        let admitted = match quota::admit(node, context, Self::SPEC.key) {
            Ok(admitted) => admitted,
            Err(exhausted) => {
                let why = Refusal::new(ErrorCode::ThrottlingQuotaExceeded, exhausted);
                return Reply::Now(Response {
                    throttle_time_ms: exhausted.0,
                    topics: all_refused(&request, &why),
                });
            }
        };
        let rights = node.rights(context);
        let forbidden = take_forbidden(&rights, &mut request);
        let mode = mode(request.validate_only);
        let commands: Vec<CreateTopic> = request.topics.iter().map(command).collect();
        let (cache, config) = (node.metadata.clone(), node.config.clone());
        let payer = admitted.clone();
        let decided = submit(node, deadline_ms(request.timeout_ms), move |context, entropy| {
            payer.charge(context, create_topics(context, &commands, mode, entropy))
        });
        // Every setting of every topic: not on a network thread.
        Reply::after(decided, Keeps::Request, move |reply| {
            Reply::blocking(move || {
                let mut topics = match reply {
                    Ok(results) => respond(&cache.image(), &config, &request.topics, results),
                    Err(error) => all_refused(&request, &controller_code(error).into()),
                };
                log(&rights, mode, &topics);
                hide_settings(&rights, &mut topics);
                topics.extend(forbidden);
                Response {
                    throttle_time_ms: admitted.pause(),
                    topics,
                }
            })
        })
    }
}

/// Takes the topics out that may not be made, and yields their answers.
fn take_forbidden(rights: &Rights, request: &mut Request) -> Vec<CreatableTopicResult> {
    // Data in the bucket is under no topic's ACLs.
    let attaches = |topic: &&CreatableTopic| {
        topic
            .configs
            .iter()
            .any(|it| TierSource::NAMES.contains(&&*it.name))
    };
    let attaching: BTreeSet<Str> = request
        .topics
        .iter()
        .filter(attaches)
        .map(|it| it.name.clone())
        .collect();
    let may = |name: &str| {
        rights.may_create_topic(name)
            && (!attaching.contains(name) || rights.may(Operation::Alter, Resource::CLUSTER))
    };
    let why = |code: ErrorCode| match code {
        ErrorCode::InvalidRequest => Refusal::fixed(code, DUPLICATE),
        _ => Refusal::fixed(code, "Authorization failed."),
    };
    let taken = take_refused(&mut request.topics, |topic| &topic.name, may).into_iter();
    taken.map(|(name, code)| refused(name, why(code))).collect()
}

/// Who may make a topic may not therefore see what it is like.
fn hide_settings(rights: &Rights, topics: &mut [CreatableTopicResult]) {
    for topic in topics.iter_mut().filter(|topic| topic.error_code == 0) {
        if !rights.could(Operation::DescribeConfigs, Resource::topic(&topic.name)) {
            *topic = CreatableTopicResult {
                name: topic.name.clone(),
                topic_id: topic.topic_id,
                error_message: None,
                topic_config_error_code: ErrorCode::TopicAuthorizationFailed.code(),
                ..CreatableTopicResult::default()
            };
        }
    }
}

fn command(topic: &CreatableTopic) -> CreateTopic {
    let brokers = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
    let assignments = topic.assignments.iter();
    let configs = topic.configs.iter();
    CreateTopic {
        name: Arc::from(&*topic.name),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assignments
            .map(|assignment| (assignment.partition_index, brokers(&assignment.broker_ids)))
            .collect(),
        configs: configs
            .map(|config| (Arc::from(&*config.name), config.value.as_deref().map(Arc::from)))
            .collect(),
    }
}

fn respond(
    image: &Image,
    config: &NodeConfig,
    asked: &[CreatableTopic],
    results: CreateTopicsReply,
) -> Vec<CreatableTopicResult> {
    let mut budget = AnswerBudget::default();
    let by_name: BTreeMap<&str, &CreatableTopic> = asked.iter().map(|topic| (&*topic.name, topic)).collect();
    let result = |(name, result): (Arc<str>, Result<CreatedTopic, TopicError>)| {
        let topic = by_name.get(&*name)?;
        Some(match result {
            Ok(created) => success(topic, &created, settings(image, config, topic, &mut budget)),
            Err(error) => refused(topic.name.clone(), error.into()),
        })
    };
    results.into_iter().filter_map(result).collect()
}

fn success(
    topic: &CreatableTopic,
    created: &CreatedTopic,
    settings: Result<Vec<CreatableTopicConfigs>, AnswerFull>,
) -> CreatableTopicResult {
    CreatableTopicResult {
        name: topic.name.clone(),
        topic_id: created.id,
        error_code: 0,
        error_message: None,
        // The topic is made all the same.
        topic_config_error_code: settings.as_ref().map_or_else(|full| full.code().code(), |_| 0),
        num_partitions: created.num_partitions,
        replication_factor: created.replication_factor,
        configs: settings.ok(),
    }
}

/// Every setting of the topic: those it was given, and what holds for the others.
fn settings(
    image: &Image,
    config: &NodeConfig,
    topic: &CreatableTopic,
    budget: &mut AnswerBudget,
) -> Result<Vec<CreatableTopicConfigs>, AnswerFull> {
    budget.check()?;
    let given = topic.configs.iter();
    let given: Settings = given
        .filter_map(|config| Some((Arc::from(&*config.name), Arc::from(&**config.value.as_ref()?))))
        .collect();
    let layers = Layers::of_topic(image, config, &given);
    let shown = topic_keys()
        .iter()
        .filter(|key| !key.name.starts_with("internal.") || given.contains_key(key.name));
    let settings: Vec<CreatableTopicConfigs> = shown.map(|key| setting(&layers, key)).collect();
    budget.take(&settings, SETTING_TEXT);
    Ok(settings)
}

fn setting(layers: &Layers<'_>, key: &'static ConfigKey) -> CreatableTopicConfigs {
    let effective = layers.effective(key);
    CreatableTopicConfigs {
        name: key.name.into(),
        value: effective.value.filter(|_| !key.is_sensitive()).map(Into::into),
        read_only: false,
        config_source: effective.source as i8,
        is_sensitive: key.is_sensitive(),
    }
}

fn all_refused(request: &Request, why: &Refusal) -> Vec<CreatableTopicResult> {
    let topics = request.topics.iter();
    topics
        .map(|topic| refused(topic.name.clone(), why.clone()))
        .collect()
}

fn refused(name: Str, why: Refusal) -> CreatableTopicResult {
    CreatableTopicResult {
        name,
        ..CreatableTopicResult::refused(why)
    }
}

fn log(rights: &Rights, mode: Mode, topics: &[CreatableTopicResult]) {
    for topic in topics
        .iter()
        .filter(|topic| mode == Mode::Commit && topic.error_code == 0)
    {
        rights.did(format_args!("created topic {}", &*topic.name));
    }
}
