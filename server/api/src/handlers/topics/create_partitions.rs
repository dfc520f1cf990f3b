//! `CreatePartitions` (KIP-195): more partitions for topics that exist; each succeeds or fails by itself.
//!
//! Like a new topic, the answer comes once the new partitions are led.

use std::sync::Arc;

use controller::{CreatePartitions as Command, create_partitions};
use model::acl::{Operation, ResourceType};
use model::{BrokerId, ErrorCode};
use wire::messages::create_partitions::{
    CreatePartitionsAssignment, CreatePartitionsRequest as Request, CreatePartitionsResponse as Response,
    CreatePartitionsTopicResult,
};

use super::{DUPLICATE, quota, take_refused};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::deciding::{deadline_ms, mode, submit};
use crate::handlers::{Refusable, Refusal};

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
                let why = Refusal::new(ErrorCode::ThrottlingQuotaExceeded, exhausted);
                return Reply::Now(Response {
                    throttle_time_ms: exhausted.0,
                    results: all_refused(&request, &why),
                });
            }
        };
        let forbidden = take_forbidden(&node.rights(context), &mut request);
        let (commands, mode) = (commands(&request), mode(request.validate_only));
        let payer = admitted.clone();
        let decided = submit(node, deadline_ms(request.timeout_ms), move |context, _| {
            payer.charge(context, create_partitions(context, &commands, mode))
        });
        Reply::after(decided, Keeps::Request, move |reply| {
            let mut results = match reply {
                Ok(results) => results
                    .into_iter()
                    .map(|(name, result)| outcome(&name, result))
                    .collect(),
                Err(error) => all_refused(&request, &error.into()),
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
    let why = |code: ErrorCode| match code {
        ErrorCode::InvalidRequest => Refusal::fixed(code, DUPLICATE),
        _ => Refusal::from(code),
    };
    refused
        .map(|(name, code)| outcome(&name, Err(why(code))))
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

fn all_refused(request: &Request, why: &Refusal) -> Vec<CreatePartitionsTopicResult> {
    let topics = request.topics.iter();
    topics
        .map(|topic| outcome(&topic.name, Err(why.clone())))
        .collect()
}

fn outcome(name: &str, result: Result<(), impl Into<Refusal>>) -> CreatePartitionsTopicResult {
    CreatePartitionsTopicResult {
        name: name.into(),
        ..CreatePartitionsTopicResult::telling(result)
    }
}
