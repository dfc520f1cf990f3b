//! TxnOffsetCommit (key 28): offsets of a group that take effect with a transaction.
//!
//! - v3 (KIP-447): who commits says which member it is. v5 (KIP-890): the offsets join the transaction by this request.
//! - v6: topics by id, and errors that tell more.

use std::net::IpAddr;
use std::sync::Arc;

use broker_coordinators::markers::abort_superseded;
use broker_replicas::Verification;
use coordinator::{Answer, CommitOffsets, GroupError};
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::offset_commit::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use wire::messages::txn_offset_commit::{
    TxnOffsetCommitRequest as Request, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse as Response,
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};

use super::{Enlisted, enlist, identity, may_commit, offsets_partition};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::groups::offset_commit::{Judged, Offered, code_at, drop_deleted, judge_topic};
use crate::handlers::groups::{code, own, own_some, submit};

/// The handler.
pub struct TxnOffsetCommit;

impl Handler for TxnOffsetCommit {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[
        (Operation::Write, ResourceType::TransactionalId),
        (Operation::Read, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let mut offsets = Offered::default();
        let mut judged: Vec<Judged> = {
            let (image, rights) = (node.metadata.image(), node.rights(context));
            let admitted =
                may_commit(&rights, &request.transactional_id, &request.group_id).map(|()| &rights);
            let topics = request.topics.iter().map(as_commit);
            topics
                .map(|topic| judge_topic(&image, admitted, version >= 6, &topic, &mut offsets))
                .collect()
        };
        if offsets.is_empty() {
            return Reply::Now(respond(judged, |_| ErrorCode::None));
        }
        let commit = CommitOffsets {
            group: own(&request.group_id),
            generation: request.generation_id_or_member_epoch,
            member: own(&request.member_id),
            instance: own_some(&request.group_instance_id),
            knows_member_epochs: true,
            retention_ms: None,
            offsets: offsets.into(),
        };
        let (node, client) = (node.clone(), context.connection.peer.ip());
        let answer = async move {
            let committed = carry_out(&node, version, client, &request, commit, &mut judged).await;
            Reply::Now(match committed {
                Ok(results) => respond(judged, |place| code_at(&results, place)),
                Err(error) => respond(judged, |_| error),
            })
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

type Committed = Vec<Result<(), coordinator::MetadataTooLarge>>;

async fn carry_out(
    node: &Arc<Node>,
    version: i16,
    client: IpAddr,
    request: &Request,
    mut commit: CommitOffsets,
    judged: &mut [Judged],
) -> Result<Committed, ErrorCode> {
    let producer = identity(request.producer_id, request.producer_epoch);
    let partition = offsets_partition(node, &request.group_id).ok_or(ErrorCode::NotCoordinator)?;
    let enlisted = match version {
        ..5 => Enlisted::Before,
        _ => Enlisted::Now,
    };
    let hosted = node.replicas().partition(&partition.0, partition.1);
    let hosted = hosted.ok_or(ErrorCode::NotCoordinator)?;
    let is_verified = node.running.verifies_transactions() || enlisted == Enlisted::Now;
    let attempt = is_verified.then(|| hosted.must_ask(producer)).flatten();
    if let Some(attempt) = &attempt {
        let id = request.transactional_id.clone();
        let codes = enlist(
            node,
            id,
            producer,
            &[partition],
            enlisted,
            attempt.guard.marked_in,
        )
        .await;
        match codes.first() {
            Some(ErrorCode::None) => {}
            Some(ErrorCode::ProducerFenced) => return Err(ErrorCode::InvalidProducerEpoch),
            Some(ErrorCode::TransactionAbortable) if version < 4 => return Err(ErrorCode::InvalidTxnState),
            Some(ErrorCode::NetworkException | ErrorCode::NotCoordinator) | None => {
                return Err(ErrorCode::CoordinatorLoadInProgress);
            }
            Some(error) => return Err(*error),
        }
    }
    let verification = match &attempt {
        Some(attempt) => Verification::Confirmed(attempt.guard),
        None if is_verified => Verification::Unasked,
        None => Verification::Waived,
    };
    // Held until the offsets are appended: no marker comes between (rule 27).
    let decided = hosted.admit(producer, verification).and_then(|mut admitted| {
        abort_superseded(
            Some(node.groups()),
            &hosted,
            &mut admitted,
            producer,
            verification,
        )?;
        let decided = submit(node, &request.group_id, |shard, now, waiter| {
            drop_deleted(&node.metadata.image(), &mut commit, judged);
            shard.commit_in_transaction(now, commit, producer, waiter)
        });
        hosted.written_by(&mut admitted, producer.id, client);
        decided
    });
    let decided = decided.map_err(|code| match code {
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
        code => code,
    });
    match decided?.await {
        Ok(Answer::Commit(Ok(results))) => Ok(results),
        Ok(Answer::Commit(Err(GroupError::GroupNotFound | GroupError::StaleMemberEpoch))) if version < 6 => {
            Err(ErrorCode::IllegalGeneration)
        }
        Ok(Answer::Commit(Err(error))) => Err(code(error)),
        Ok(_) => Err(ErrorCode::UnknownServerError),
        Err(_) => Err(ErrorCode::NotCoordinator),
    }
}

fn as_commit(topic: &TxnOffsetCommitRequestTopic) -> OffsetCommitRequestTopic {
    let partitions = topic.partitions.iter().map(|asked| OffsetCommitRequestPartition {
        partition_index: asked.partition_index,
        committed_offset: asked.committed_offset,
        committed_leader_epoch: asked.committed_leader_epoch,
        committed_metadata: asked.committed_metadata.clone(),
    });
    OffsetCommitRequestTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: partitions.collect(),
    }
}

fn respond(judged: Vec<Judged>, committed: impl Fn(usize) -> ErrorCode) -> Response {
    let topics = judged.into_iter().map(|(topic, partitions)| {
        let partitions =
            partitions
                .into_iter()
                .map(|(partition_index, judgement)| TxnOffsetCommitResponsePartition {
                    partition_index,
                    error_code: judgement.map_or_else(|error| error, &committed).code(),
                });
        TxnOffsetCommitResponseTopic {
            topic_id: topic.topic_id,
            name: topic.name,
            partitions: partitions.collect(),
        }
    });
    Response {
        topics: topics.collect(),
        ..Response::default()
    }
}
