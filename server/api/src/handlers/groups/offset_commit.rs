//! `OffsetCommit`: offsets of a group are kept. The answer comes when they are committed.
//!
//! - v2 to v4: a retention of the client's own. v6: leader epochs. v7 (KIP-345): static members.
//! - v9 (KIP-848): an unknown group is GROUP_ID_NOT_FOUND; before, ILLEGAL_GENERATION.
//! - v10 (KIP-848): topics by id; an unknown one is UNKNOWN_TOPIC_ID for its partitions.
//!
//! Partitions that do not exist are refused one by one, the others are kept. Of one that is named again the last offset
//! counts, and its answer is that of all.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{Answer, CommitOffsets, GroupError, MetadataTooLarge, OffsetToCommit};
use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{ErrorCode, Uuid};
use wire::messages::offset_commit::{
    OffsetCommitRequest as Request, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
    OffsetCommitResponse as Response, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};

use super::{MISMATCH, code, own, own_some, submit};
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// The handler.
pub struct OffsetCommit;

impl Handler for OffsetCommit {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let version = context.api_version;
        let (image, rights) = (node.metadata.image(), node.rights(context));
        let admitted = rights
            .on_group(Operation::Read, &request.group_id)
            .map(|()| &rights);
        let mut offsets = Offered::default();
        let mut judged: Vec<_> = request
            .topics
            .iter()
            .map(|topic| judge_topic(&image, admitted, version >= 10, topic, &mut offsets))
            .collect();
        if offsets.is_empty() {
            return Reply::Now(respond(judged, |_| ErrorCode::None));
        }
        let mut commit = CommitOffsets {
            group: own(&request.group_id),
            generation: request.generation_id_or_member_epoch,
            member: own(&request.member_id),
            instance: own_some(&request.group_instance_id),
            knows_member_epochs: version >= 9,
            // -1 asks for the broker's retention.
            retention_ms: Some(request.retention_time_ms).filter(|retention| *retention != -1),
            offsets: offsets.into(),
        };
        let decided = submit(node, &request.group_id, |shard, now, waiter| {
            drop_deleted(&node.metadata.image(), &mut commit, &mut judged);
            shard.commit(now, commit, waiter)
        });
        let receiver = match decided {
            Ok(receiver) => receiver,
            Err(error) => return Reply::Now(respond(judged, |_| error)),
        };
        Reply::after(receiver, Keeps::Request, move |answer| {
            Reply::Now(match answer {
                Answer::Commit(Ok(results)) => respond(judged, |place| code_at(&results, place)),
                Answer::Commit(Err(GroupError::GroupNotFound)) if version < 9 => {
                    respond(judged, |_| ErrorCode::IllegalGeneration)
                }
                Answer::Commit(Err(error)) => respond(judged, |_| code(error)),
                _ => respond(judged, |_| MISMATCH),
            })
        })
    }
}

/// A topic of the answer whose partitions are judged: each has its error code already, or the number of an offset given to the group.
pub(in crate::handlers) type Judged = (OffsetCommitResponseTopic, Vec<(i32, Result<usize, ErrorCode>)>);

/// The offsets of a request, one a partition.
#[derive(Default)]
pub(in crate::handlers) struct Offered {
    offsets: Vec<OffsetToCommit>,
    numbers: BTreeMap<(Uuid, i32), usize>,
}

impl Offered {
    pub(in crate::handlers) fn is_empty(&self) -> bool {
        self.offsets.is_empty()
    }

    /// Yields its number, which is that of the one whose place it takes.
    fn put(&mut self, offset: OffsetToCommit) -> usize {
        let place = (offset.topic_id, offset.partition);
        let number = *self.numbers.entry(place).or_insert(self.offsets.len());
        match self.offsets.get_mut(number) {
            Some(earlier) => *earlier = offset,
            None => self.offsets.push(offset),
        }
        number
    }
}

impl From<Offered> for Vec<OffsetToCommit> {
    fn from(offered: Offered) -> Vec<OffsetToCommit> {
        offered.offsets
    }
}

/// `admitted` is the rights of who may commit for the group at all, or else the error of every partition.
pub(in crate::handlers) fn judge_topic(
    image: &Image,
    admitted: Result<&Rights, ErrorCode>,
    by_id: bool,
    topic: &OffsetCommitRequestTopic,
    offsets: &mut Offered,
) -> Judged {
    let (found, unknown) = match by_id {
        true => (image.topics.by_id(topic.topic_id), ErrorCode::UnknownTopicId),
        false => (
            image.topics.by_name(&topic.name),
            ErrorCode::UnknownTopicOrPartition,
        ),
    };
    let allowed = admitted.and_then(|rights| match found {
        Some(found) => rights.on_topic(Operation::Read, &found.name),
        None if by_id => Err(unknown),
        None => rights.on_topic(Operation::Read, &topic.name),
    });
    let mut judge = |asked: &OffsetCommitRequestPartition| {
        allowed?;
        let topic = found.ok_or(unknown)?;
        topic
            .partition(asked.partition_index)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        Ok(offsets.put(OffsetToCommit {
            topic: Arc::clone(&topic.name),
            topic_id: topic.id,
            partition: asked.partition_index,
            offset: asked.committed_offset,
            leader_epoch: Some(asked.committed_leader_epoch).filter(|epoch| *epoch >= 0),
            metadata: asked.committed_metadata.as_deref().unwrap_or_default().into(),
        }))
    };
    let partitions = topic
        .partitions
        .iter()
        .map(|asked| (asked.partition_index, judge(asked)))
        .collect();
    let answer = OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: Vec::new(),
    };
    (answer, partitions)
}

/// Leaves out the offsets of topics that were deleted since they were judged, as if the deletion had removed them. Call it
/// under the shard's lock: the shard is told of a deletion after the image has it, and only once.
pub(in crate::handlers) fn drop_deleted(image: &Image, commit: &mut CommitOffsets, judged: &mut [Judged]) {
    let exists = |offset: &OffsetToCommit| image.topics.by_id(offset.topic_id).is_some();
    let offsets = commit.offsets.iter().enumerate();
    let dropped = Vec::from_iter(offsets.filter(|(_, it)| !exists(it)).map(|(number, _)| number));
    if dropped.is_empty() {
        return;
    }
    commit.offsets.retain(exists);
    for (_, judgement) in judged.iter_mut().flat_map(|(_, partitions)| partitions) {
        *judgement = judgement.and_then(|number| match dropped.binary_search(&number) {
            Ok(_) => Err(ErrorCode::None),
            Err(dropped_before) => Ok(number - dropped_before),
        });
    }
}

/// What became of the offset of that number.
pub(in crate::handlers) fn code_at(results: &[Result<(), MetadataTooLarge>], place: usize) -> ErrorCode {
    match results.get(place) {
        Some(Ok(())) => ErrorCode::None,
        Some(Err(MetadataTooLarge)) => ErrorCode::OffsetMetadataTooLarge,
        None => MISMATCH,
    }
}

/// The answer, with what became of each offset that was given to the group.
fn respond(judged: Vec<Judged>, committed: impl Fn(usize) -> ErrorCode) -> Response {
    let topics = judged.into_iter().map(|(mut topic, partitions)| {
        let partitions = partitions.into_iter().map(|(partition_index, judgement)| {
            let error_code = judgement.map_or_else(|error| error, &committed).code();
            OffsetCommitResponsePartition {
                partition_index,
                error_code,
            }
        });
        topic.partitions = partitions.collect();
        topic
    });
    Response {
        topics: topics.collect(),
        ..Response::default()
    }
}
