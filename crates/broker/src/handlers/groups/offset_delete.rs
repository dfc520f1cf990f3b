//! `OffsetDelete` (KIP-496): a group forgets offsets of topics that it does not read.
//!
//! Partitions that do not exist are refused one by one, before the group is asked.

use std::sync::Arc;

use coordinator::{Answer, DeleteOffsets, SubscribedTopic};
use metadata::Image;
use model::ErrorCode;
use wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse, OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
};

use super::{MISMATCH, ask, code, own};
use crate::dispatch::{ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct OffsetDelete;

impl Handler for OffsetDelete {
    type Request = OffsetDeleteRequest;
    const SPEC: ApiSpec = ApiSpec::of::<OffsetDeleteRequest>(Place::InlineWhileFast);

    fn handle(
        node: &Arc<Node>,
        _context: &RequestContext,
        request: OffsetDeleteRequest,
    ) -> Reply<OffsetDeleteResponse> {
        let image = node.metadata.image();
        let judged: Vec<_> = request.topics.iter().map(|topic| judge(&image, topic)).collect();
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
                Ok(Answer::DeleteOffsets(Err(error))) => refused(code(error)),
                Ok(_) => refused(MISMATCH),
                Err(error) => refused(error),
            },
        )
    }
}

/// The answer for a topic, and its partitions that exist: for them the group has the word.
type Judged = (OffsetDeleteResponseTopic, Vec<i32>);

fn judge(image: &Image, topic: &OffsetDeleteRequestTopic) -> Judged {
    let found = image.topics.by_name(&topic.name);
    let mut known = Vec::new();
    let partitions = topic.partitions.iter().map(|asked| {
        let index = asked.partition_index;
        let is_there = found.is_some_and(|topic| topic.partition(index).is_some());
        known.extend(is_there.then_some(index));
        OffsetDeleteResponsePartition {
            partition_index: index,
            error_code: match is_there {
                true => ErrorCode::None.code(),
                false => ErrorCode::UnknownTopicOrPartition.code(),
            },
        }
    });
    let answer = OffsetDeleteResponseTopic {
        name: topic.name.clone(),
        partitions: partitions.collect(),
    };
    (answer, known)
}

fn respond(judged: Vec<Judged>, results: &[Result<(), SubscribedTopic>]) -> OffsetDeleteResponse {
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
    OffsetDeleteResponse {
        topics: topics.collect(),
        ..OffsetDeleteResponse::default()
    }
}

fn refused(error: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse {
        error_code: error.code(),
        ..OffsetDeleteResponse::default()
    }
}
