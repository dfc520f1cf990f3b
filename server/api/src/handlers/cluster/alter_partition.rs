//! `AlterPartition` (KIP-497): a leader proposes who is in sync; answered with the partition's state once that is decided.
//!
//! - v3 (KIP-903): each member with the epoch of its broker, so that one that was restarted meanwhile does not get in.

use std::sync::Arc;

use controller::{AlterPartitionReply, ProposedPartition, alter_partition};
use metadata::image::{LeaderRecovery, Partition};
use model::acl::Operation;
use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch};
use wire::messages::alter_partition::{
    AlterPartitionRequest as Request, AlterPartitionRequestPartitionData, AlterPartitionRequestTopicData,
    AlterPartitionResponse as Response, AlterPartitionResponsePartitionData, AlterPartitionResponseTopicData,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::deciding::answer_with;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AlterPartition;

impl Handler for AlterPartition {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let proposals: Vec<ProposedPartition> = request
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|it| proposal(version, topic, it)))
            .collect();
        let (id, epoch) = (BrokerId(request.broker_id), BrokerEpoch(request.broker_epoch));
        let decided = node
            .controller
            .ask_for_node(move |context, _, _| alter_partition(context, id, epoch, &proposals));
        answer_with(decided, Keeps::Request, move |results| respond(&request, results))
    }
}

fn proposal(
    version: i16,
    topic: &AlterPartitionRequestTopicData,
    partition: &AlterPartitionRequestPartitionData,
) -> ProposedPartition {
    let isr = if version < 3 {
        partition.new_isr.iter().map(|id| (BrokerId(*id), None)).collect()
    } else {
        let epoch = |epoch: i64| (epoch >= 0).then_some(BrokerEpoch(epoch));
        let members = partition.new_isr_with_epochs.iter();
        members
            .map(|member| (BrokerId(member.broker_id), epoch(member.broker_epoch)))
            .collect()
    };
    ProposedPartition {
        topic_id: topic.topic_id,
        partition: partition.partition_index,
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        partition_epoch: partition.partition_epoch,
        isr,
        leader_recovery: LeaderRecovery::from_code(partition.leader_recovery_state),
    }
}

fn respond(request: &Request, results: AlterPartitionReply) -> Response {
    let mut results = results.into_iter();
    let mut outcome = |partition: &AlterPartitionRequestPartitionData| {
        let result = results.next().map(|result| result.map_err(|error| error.code()));
        match result.unwrap_or(Err(ErrorCode::UnknownServerError)) {
            Ok(state) => accepted(partition.partition_index, &state),
            Err(code) => AlterPartitionResponsePartitionData {
                partition_index: partition.partition_index,
                ..AlterPartitionResponsePartitionData::refused(code)
            },
        }
    };
    let topics = request.topics.iter();
    Response {
        topics: topics
            .map(|topic| AlterPartitionResponseTopicData {
                topic_id: topic.topic_id,
                partitions: topic.partitions.iter().map(&mut outcome).collect(),
            })
            .collect(),
        ..Response::default()
    }
}

fn accepted(index: i32, state: &Partition) -> AlterPartitionResponsePartitionData {
    AlterPartitionResponsePartitionData {
        partition_index: index,
        error_code: ErrorCode::None.code(),
        leader_id: state.leader.unwrap_or(BrokerId::NONE).0,
        leader_epoch: state.leader_epoch.0,
        isr: state.isr.iter().map(|member| member.0).collect(),
        leader_recovery_state: state.leader_recovery.code(),
        partition_epoch: state.partition_epoch,
    }
}
