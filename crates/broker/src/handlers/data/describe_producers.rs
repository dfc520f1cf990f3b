//! `DescribeProducers` (KIP-664): what idempotent and transactional producers have done in partitions of this broker. A
//! follower knows it as well as the leader.
//!
//! Our own tools are also told from which address an open transaction was written, and since when it is open, if they
//! may describe the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, validate_topic_name};
use storage::ActiveProducer;
use wire::messages::describe_producers::{
    DescribeProducersRequest as Request, DescribeProducersResponse as Response, PartitionResponse,
    ProducerState, TopicResponse,
};

use crate::dispatch::{
    Access, AnswerBudget, AnswerFull, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights,
};
use crate::handlers::permissions::TOPIC_REFUSED;
use crate::replicas::{Hosted, Topics, TransactionOrigin};

/// The handler.
pub struct DescribeProducers;

impl Handler for DescribeProducers {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Topic)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (image, topics) = (node.metadata.image(), node.replicas().topics());
        let mut budget = AnswerBudget::default();
        let mut seen = BTreeSet::new();
        let rights = node.rights(context);
        let asks_for_origins = request.asks_for_origins && rights.see_insides();
        let answers = request.topics.into_iter().map(|mut asked| {
            let allowed = judge(&rights, &asked.name);
            // A partition is described once however often it is asked for.
            let known = image.topics.by_name(&asked.name).filter(|_| allowed.is_ok());
            let id = known.map(|topic| topic.id);
            asked
                .partition_indexes
                .retain(|index| id.is_none_or(|id| seen.insert((id, *index))));
            let partitions = asked.partition_indexes.into_iter().map(|partition_index| {
                let found = budget
                    .check()
                    .map_err(|full: AnswerFull| (full.code(), None))
                    .and_then(|()| allowed.clone())
                    .and_then(|()| {
                        producers(&image, &topics, &asked.name, partition_index, asks_for_origins)
                    });
                let (error, message, active_producers) = match found {
                    Ok(producers) => (ErrorCode::None, None, producers),
                    Err((error, message)) => (error, message, Vec::new()),
                };
                budget.take(&active_producers, 0);
                budget.take(message.as_slice(), message.as_ref().map_or(0, String::capacity));
                PartitionResponse {
                    partition_index,
                    error_code: error.code(),
                    error_message: message.map(Into::into),
                    active_producers,
                }
            });
            TopicResponse {
                partitions: partitions.collect(),
                name: asked.name,
            }
        });
        Reply::Now(Response {
            topics: answers.collect(),
            ..Response::default()
        })
    }
}

/// What is refused without a look at the topic.
fn judge(rights: &Rights, name: &str) -> Result<(), (ErrorCode, Option<String>)> {
    if let Err(error) = validate_topic_name(name) {
        return Err((ErrorCode::InvalidTopicException, Some(error.to_string())));
    }
    let allowed = rights.on_topic(Operation::Read, name);
    allowed.map_err(|code| (code, Some(TOPIC_REFUSED.to_owned())))
}

fn producers(
    image: &Image,
    topics: &Topics,
    name: &str,
    index: i32,
    with_origins: bool,
) -> Result<Vec<ProducerState>, (ErrorCode, Option<String>)> {
    let hosted = topics
        .by_name(name)
        .and_then(|topic| topic.partitions.get(&index));
    match hosted {
        Some(Hosted::Online(partition)) => {
            let origins = match with_origins {
                true => partition.transaction_origins(),
                false => BTreeMap::new(),
            };
            let producers = partition.active_producers().into_iter();
            Ok(producers
                .map(|it| state(it, origins.get(&it.producer_id)))
                .collect())
        }
        Some(Hosted::Offline) => Err((ErrorCode::KafkaStorageError, None)),
        None => {
            let known = image.topics.by_name(name);
            match known.is_some_and(|topic| topic.partition(index).is_some()) {
                true => Err((ErrorCode::NotLeaderOrFollower, None)),
                false => Err((ErrorCode::UnknownTopicOrPartition, None)),
            }
        }
    }
}

fn state(producer: ActiveProducer, origin: Option<&TransactionOrigin>) -> ProducerState {
    let origin =
        origin.filter(|origin| Some(origin.first_offset) == producer.current_transaction_first_offset);
    let client = origin.and_then(|origin| origin.client);
    ProducerState {
        origin_host: client.map(|client| client.to_string().into()).unwrap_or_default(),
        open_since_ms: origin.map_or(-1, |origin| origin.since_ms),
        producer_id: producer.producer_id.0,
        producer_epoch: i32::from(producer.producer_epoch.0),
        last_sequence: producer.last_sequence,
        last_timestamp: producer.last_timestamp,
        coordinator_epoch: producer.coordinator_epoch,
        current_txn_start_offset: producer
            .current_transaction_first_offset
            .map_or(-1, |offset| offset.0),
    }
}
