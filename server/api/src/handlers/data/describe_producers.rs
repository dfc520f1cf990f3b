//! `DescribeProducers` (KIP-664): what idempotent and transactional producers have done in partitions of this broker. A
//! follower knows it as well as the leader.
//!
//! Our own tools are also told from which address an open transaction was written, and since when it is open, if they
//! may describe the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use broker_replicas::{HostedPartition, TransactionOrigin};
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, validate_topic_name};
use storage::ActiveProducer;
use wire::messages::describe_producers::{
    DescribeProducersRequest as Request, DescribeProducersResponse as Response, PartitionResponse,
    ProducerState, TopicResponse,
};

use super::guide::Guide;
use crate::dispatch::{Access, AnswerBudget, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal, TOPIC_REFUSED};

/// The handler.
pub struct DescribeProducers;

impl Handler for DescribeProducers {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Topic)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (guide, image) = (Guide::of(node, context), node.metadata.image());
        let (rights, topics) = (&guide.rights, guide.replicas.topics());
        let mut budget = AnswerBudget::default();
        let mut seen = BTreeSet::new();
        let asks_for_origins = request.asks_for_origins && rights.see_insides();
        let answers = request.topics.into_iter().map(|mut asked| {
            let allowed = judge(rights, &asked.name);
            // A partition is described once however often it is asked for.
            let known = image.topics.by_name(&asked.name).filter(|_| allowed.is_ok());
            let id = known.map(|topic| topic.id);
            asked
                .partition_indexes
                .retain(|index| id.is_none_or(|id| seen.insert((id, *index))));
            let partitions = asked.partition_indexes.into_iter().map(|partition_index| {
                let found = budget
                    .check()
                    .map_err(|full| Refusal::from(full.code()))
                    .and(allowed.clone());
                let found = found.and_then(|()| Ok(guide.online(&topics, &asked.name, partition_index)?));
                let mut answer =
                    found.map_or_else(PartitionResponse::refused, |it| producers(it, asks_for_origins));
                answer.partition_index = partition_index;
                let message = &answer.error_message;
                budget.take(&answer.active_producers, 0);
                budget.take(message.as_slice(), message.as_ref().map_or(0, |text| text.len()));
                answer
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
fn judge(rights: &Rights, name: &str) -> Result<(), Refusal> {
    validate_topic_name(name).map_err(|error| Refusal::new(ErrorCode::InvalidTopicException, error))?;
    let allowed = rights.on_topic(Operation::Read, name);
    allowed.map_err(|code| Refusal::fixed(code, TOPIC_REFUSED))
}

fn producers(partition: &HostedPartition, with_origins: bool) -> PartitionResponse {
    let origins = match with_origins {
        true => partition.transaction_origins(),
        false => BTreeMap::new(),
    };
    let producers = partition.active_producers().into_iter();
    let states = producers.map(|it| state(it, origins.get(&it.producer_id)));
    PartitionResponse {
        active_producers: states.collect(),
        ..PartitionResponse::default()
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
