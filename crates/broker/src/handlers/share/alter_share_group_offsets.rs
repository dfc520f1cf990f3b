//! `AlterShareGroupOffsets` (KIP-932): a share group that nobody is in begins anew at other offsets, and forgets what it knew of
//! the records behind them. A group that is not there is made.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::PartitionId;
use metadata::Image;
use model::ErrorCode;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest as Request, AlterShareGroupOffsetsRequestTopic as AskedTopic,
    AlterShareGroupOffsetsResponse as Response, AlterShareGroupOffsetsResponsePartition as Partition,
    AlterShareGroupOffsetsResponseTopic as Topic,
};

use super::states::to_fields;
use super::{change_offsets, errand_of, see_through};
use crate::coordinators::StateRefused;
use crate::dispatch::{ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::groups::own;

/// The handler.
pub struct AlterShareGroupOffsets;

impl Handler for AlterShareGroupOffsets {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        change_offsets(
            node,
            alter(node.clone(), request),
            |error_code, error_message, responses| Response {
                error_code,
                error_message,
                responses,
                ..Response::default()
            },
        )
    }
}

async fn alter(node: Arc<Node>, request: Request) -> Result<Vec<Topic>, StateRefused> {
    let group = own(&request.group_id);
    let image = node.metadata.image();
    let mut offsets = BTreeMap::new();
    for topic in &request.topics {
        for asked in &topic.partitions {
            offsets
                .extend(find(&image, topic, asked.partition_index).map(|found| (found, asked.start_offset)));
        }
    }
    let errand = errand_of(&node, &group, |shard, now, waiter| {
        shard.alter_share_offsets(now, &group, offsets, waiter)
    })
    .await?;
    let refused = see_through(&node, errand).await?;
    Ok(request
        .topics
        .iter()
        .map(|topic| answer(&image, topic, &refused))
        .collect())
}

fn find(image: &Image, asked: &AskedTopic, index: i32) -> Option<PartitionId> {
    let topic = image.topics.by_name(&asked.topic_name)?;
    topic.partition(index).map(|_| (topic.id, index))
}

fn answer(image: &Image, asked: &AskedTopic, refused: &BTreeMap<PartitionId, StateRefused>) -> Topic {
    let partitions = asked.partitions.iter().map(|it| {
        let outcome = match find(image, asked, it.partition_index) {
            Some(found) => refused.get(&found).cloned().map_or(Ok(()), Err),
            None => Err(ErrorCode::UnknownTopicOrPartition.into()),
        };
        let (error_code, error_message, ()) = to_fields(outcome);
        Partition {
            partition_index: it.partition_index,
            error_code,
            error_message,
        }
    });
    Topic {
        topic_name: asked.topic_name.clone(),
        topic_id: image
            .topics
            .by_name(&asked.topic_name)
            .map(|topic| topic.id)
            .unwrap_or_default(),
        partitions: partitions.collect(),
    }
}
