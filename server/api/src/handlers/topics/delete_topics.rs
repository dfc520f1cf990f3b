//! `DeleteTopics`: by name, from v6 on (KIP-516) also by id.
//!
//! - v5 (KIP-599): a message with each error. Where `delete.topic.enable` is off, every topic is refused: with
//!   TOPIC_DELETION_DISABLED, which clients know from v3 on.

use std::collections::BTreeSet;
use std::sync::Arc;

use ::metadata::Image;
use controller::{Context, Decision, DeletedTopic, TopicReference, delete_topics};
use model::acl::{Operation, Resource, ResourceType};
use model::{ErrorCode, Uuid};
use wire::Str;
use wire::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicsRequest as Request, DeleteTopicsResponse as Response,
};

use super::quota;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::deciding::{deadline_ms, submit};
use crate::handlers::{Refusable, Refusal, TOPIC_REFUSED};

/// The handler.
pub struct DeleteTopics;

impl Handler for DeleteTopics {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Each(&[
        (Operation::Delete, ResourceType::Cluster),
        (Operation::Delete, ResourceType::Topic),
        (Operation::Describe, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let topics = references(context.api_version, &request);
        if !node.config.topics.delete_enable {
            let error = if context.api_version < 3 {
                ErrorCode::InvalidRequest
            } else {
                ErrorCode::TopicDeletionDisabled
            };
            let why = Refusal::fixed(error, "Topic deletion is disabled.");
            return Reply::Now(all_refused(&topics, &why));
        }
        let admitted = match quota::admit(node, context, Self::SPEC.key) {
            Ok(admitted) => admitted,
            Err(exhausted) => {
                let why = Refusal::new(ErrorCode::ThrottlingQuotaExceeded, exhausted);
                return Reply::Now(Response {
                    throttle_time_ms: exhausted.0,
                    ..all_refused(&topics, &why)
                });
            }
        };
        let commands = topics.clone();
        let rights = node.rights(context);
        let (payer, asker) = (admitted.clone(), rights.clone());
        let decided = submit(node, deadline_ms(request.timeout_ms), move |context, _| {
            payer.charge(context, decide(context, &asker, commands))
        });
        Reply::after(decided, Keeps::Request, move |reply| {
            let response = match reply {
                Ok(decided) => respond(&rights, decided),
                Err(error) => all_refused(&topics, &error.into()),
            };
            Reply::Now(Response {
                throttle_time_ms: admitted.pause(),
                ..response
            })
        })
    }
}

fn references(version: i16, request: &Request) -> Vec<TopicReference> {
    let name = |name: &Str| Arc::from(&**name);
    if version < 6 {
        let names = request.topic_names.iter();
        return names
            .map(|topic| TopicReference {
                name: Some(name(topic)),
                id: Uuid::ZERO,
            })
            .collect();
    }
    let topics = request.topics.iter();
    topics
        .map(|topic| TopicReference {
            name: topic.name.as_ref().map(name),
            id: topic.topic_id,
        })
        .collect()
}

/// What became of the topics, and those that may not be deleted, as their answers name them.
type Decided = (Vec<DeletedTopic>, Vec<TopicReference>);

/// The rules are asked where the deletion is decided: they go by names, and only there is it certain which an id has.
fn decide(context: &Context<'_>, rights: &Rights, mut topics: Vec<TopicReference>) -> Decision<Decided> {
    let mut forbidden = Vec::new();
    if !rights.could(Operation::Delete, Resource::CLUSTER) {
        let mut answered = BTreeSet::new();
        topics.retain(|topic| {
            let Some(shown) = refusal(context.image, rights, topic) else {
                return true;
            };
            if answered.insert((topic.name.clone(), topic.id)) {
                forbidden.push(shown);
            }
            false
        });
    }
    let Decision { records, reply } = delete_topics(context, &topics);
    Decision {
        records,
        reply: (reply, forbidden),
    }
}

/// How a topic is named in its refusal. Nothing where it may be deleted, or is refused for another reason.
fn refusal(image: &Image, rights: &Rights, topic: &TopicReference) -> Option<TopicReference> {
    let may = |operation: Operation, name: &str| rights.on_topic(operation, name).is_ok();
    match (&topic.name, topic.id.is_zero()) {
        (Some(name), true) => {
            let is_gone = image.topics.by_name(name).is_none();
            let goes_on = may(Operation::Describe, name) && (is_gone || may(Operation::Delete, name));
            (!goes_on).then(|| topic.clone())
        }
        (None, false) => {
            let name = &image.topics.by_id(topic.id)?.name;
            (!may(Operation::Delete, name)).then(|| TopicReference {
                name: rights.sees_topic(name).then(|| name.clone()),
                id: topic.id,
            })
        }
        _ => None,
    }
}

fn respond(rights: &Rights, (results, forbidden): Decided) -> Response {
    let result = |topic: DeletedTopic| {
        if topic.result.is_ok() {
            let name = topic.name.as_deref();
            rights.did(format_args!("deleted topic {}", name.unwrap_or_default()));
        }
        outcome(topic.name.as_deref(), topic.id, topic.result)
    };
    let why = Refusal::fixed(ErrorCode::TopicAuthorizationFailed, TOPIC_REFUSED);
    let refused = all_refused(&forbidden, &why);
    Response {
        throttle_time_ms: 0,
        responses: results.into_iter().map(result).chain(refused.responses).collect(),
    }
}

fn all_refused(topics: &[TopicReference], why: &Refusal) -> Response {
    let refused = |topic: &TopicReference| outcome(topic.name.as_deref(), topic.id, Err(why.clone()));
    Response {
        throttle_time_ms: 0,
        responses: topics.iter().map(refused).collect(),
    }
}

fn outcome(
    name: Option<&str>,
    topic_id: Uuid,
    result: Result<(), impl Into<Refusal>>,
) -> DeletableTopicResult {
    DeletableTopicResult {
        name: name.map(Into::into),
        topic_id,
        ..DeletableTopicResult::telling(result)
    }
}
