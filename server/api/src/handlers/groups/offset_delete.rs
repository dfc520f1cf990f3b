//! `OffsetDelete` (KIP-496): a group forgets offsets of topics that it does not read.
//!
//! Partitions that do not exist are refused one by one, before the group is asked.

use std::sync::Arc;

use coordinator::{Answer, DeleteOffsets, SubscribedTopic};
use metadata::Image;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::offset_delete::{
    OffsetDeleteRequest as Request, OffsetDeleteRequestTopic, OffsetDeleteResponse as Response,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};

use super::{MISMATCH, ask, code, own};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::Refusable;

/// The handler.
pub struct OffsetDelete;

impl Handler for OffsetDelete {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::InlineWhileFast);
    const ACCESS: Access = Access::Each(&[
        (Operation::Delete, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (image, rights) = (node.metadata.image(), node.rights(context));
        if let Err(error) = rights.on_group(Operation::Delete, &request.group_id) {
            return Reply::refused(error);
        }
        let judged: Vec<_> = request
            .topics
            .iter()
            .map(|topic| judge(&image, &rights, topic))
            .collect();
        let topics = request.topics.iter().zip(&judged);
        let delete = DeleteOffsets {
            group: own(&request.group_id),
            topics: topics
                .map(|(topic, (_, known))| (own(&topic.name), known.clone()))
                .collect(),
        };
        ask(
            node,
            &request.group_id,
            move |shard, now, waiter| shard.delete_offsets(now, &delete, waiter),
            move |answer| match answer {
                Ok(Answer::DeleteOffsets(Ok(results))) => respond(judged, &results),
                Ok(Answer::DeleteOffsets(Err(error))) => Response::refused(code(error)),
                Ok(_) => Response::refused(MISMATCH),
                Err(error) => Response::refused(error),
            },
        )
    }
}

/// The answer for a topic, and its partitions that exist: for them the group has the word.
type Judged = (OffsetDeleteResponseTopic, Vec<i32>);

fn judge(image: &Image, rights: &Rights, topic: &OffsetDeleteRequestTopic) -> Judged {
    let refused = rights.on_topic(Operation::Read, &topic.name).err();
    let found = image.topics.by_name(&topic.name).filter(|_| refused.is_none());
    let mut known = Vec::new();
    let partitions = topic.partitions.iter().map(|asked| {
        let index = asked.partition_index;
        let is_there = found.is_some_and(|topic| topic.partition(index).is_some());
        known.extend(is_there.then_some(index));
        OffsetDeleteResponsePartition {
            partition_index: index,
            error_code: match is_there {
                true => ErrorCode::None.code(),
                false => refused.unwrap_or(ErrorCode::UnknownTopicOrPartition).code(),
            },
        }
    });
    let answer = OffsetDeleteResponseTopic {
        name: topic.name.clone(),
        partitions: partitions.collect(),
    };
    (answer, known)
}

fn respond(judged: Vec<Judged>, results: &[Result<(), SubscribedTopic>]) -> Response {
    let topics = judged.into_iter().zip(results).map(|((mut topic, _), result)| {
        if let Err(SubscribedTopic) = result {
            for partition in &mut topic.partitions {
                if partition.error_code == ErrorCode::None.code() {
                    partition.error_code = ErrorCode::GroupSubscribedToTopic.code();
                }
            }
        }
        topic
    });
    Response {
        topics: topics.collect(),
        ..Response::default()
    }
}
