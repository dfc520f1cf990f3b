//! `CreatePartitions` (KIP-195): more partitions for topics that exist; each succeeds or fails by itself.
//!
//! Like a new topic, the answer comes once the new partitions are led.

use std::sync::Arc;

use controller::{CreatePartitions as Command, Mode, create_partitions};
use model::acl::{Operation, ResourceType};
use model::{BrokerId, ErrorCode};
use tokio::sync::oneshot;
use wire::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest as Request, CreatePartitionsResponse as Response,
    CreatePartitionsTopicResult,
};

use super::{DUPLICATE, controller_code, deadline_ms, quota, take_refused};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// The handler.
pub struct CreatePartitions;

impl Handler for CreatePartitions {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Each(&[(Operation::Alter, ResourceType::Topic)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, mut request: Request) -> Reply<Response> {
        let admitted = match quota::admit(node, context, Self::SPEC.key) {
            Ok(admitted) => admitted,
            Err(exhausted) => {
                let (error, message) = (ErrorCode::ThrottlingQuotaExceeded, exhausted.to_string());
                let refused = |name: &str| outcome(name, error, Some(message.clone()));
                return Reply::Now(Response {
                    throttle_time_ms: exhausted.0,
                    results: request.topics.iter().map(|topic| refused(&topic.name)).collect(),
                });
            }
        };
        let forbidden = take_forbidden(&node.rights(context), &mut request);
        let (sender, receiver) = oneshot::channel();
        let mode = if request.validate_only {
            Mode::ValidateOnly
        } else {
            Mode::Commit
        };
        let commands = commands(&request);
        let payer = admitted.clone();
        node.controller.submit(
            deadline_ms(request.timeout_ms),
            move |context, _| payer.charge(context, create_partitions(context, &commands, mode)),
            // A connection that is gone waits for nothing.
            move |reply| drop(sender.send(reply)),
        );
        Reply::after(receiver, Keeps::Request, move |reply| {
            let mut results: Vec<CreatePartitionsTopicResult> = match reply {
                Ok(results) => results
                    .into_iter()
                    .map(|(name, result)| match result {
                        Ok(()) => outcome(&name, ErrorCode::None, None),
                        Err(error) => outcome(&name, error.code(), Some(error.to_string())),
                    })
                    .collect(),
                Err(error) => {
                    let refused = |name: &str| outcome(name, controller_code(error), Some(error.to_string()));
                    request.topics.iter().map(|topic| refused(&topic.name)).collect()
                }
            };
            results.extend(forbidden);
            Reply::Now(Response {
                throttle_time_ms: admitted.pause(),
                results,
            })
        })
    }
}

/// Takes the topics out that may not be altered, and yields their answers.
fn take_forbidden(rights: &Rights, request: &mut Request) -> Vec<CreatePartitionsTopicResult> {
    let may = |name: &str| rights.on_topic(Operation::Alter, name).is_ok();
    let refused = take_refused(&mut request.topics, |topic| &topic.name, may).into_iter();
    let words = |error: ErrorCode| (error == ErrorCode::InvalidRequest).then(|| DUPLICATE.to_owned());
    refused
        .map(|(name, error)| outcome(&name, error, words(error)))
        .collect()
}

fn commands(request: &Request) -> Vec<Command> {
    let brokers = |assignment: &CreatePartitionsAssignment| {
        assignment
            .broker_ids
            .iter()
            .copied()
            .map(BrokerId)
            .collect::<Vec<_>>()
    };
    let topics = request.topics.iter();
    topics
        .map(|topic| Command {
            name: Arc::from(&*topic.name),
            count: topic.count,
            assignments: topic
                .assignments
                .as_ref()
                .map(|all| all.iter().map(brokers).collect()),
        })
        .collect()
}

fn outcome(name: &str, error: ErrorCode, message: Option<String>) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name: name.into(),
        error_code: error.code(),
        error_message: message.map(Into::into),
    }
}
