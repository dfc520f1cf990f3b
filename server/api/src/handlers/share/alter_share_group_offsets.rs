//! `AlterShareGroupOffsets` (KIP-932): a share group that nobody is in begins anew at other offsets, and forgets what it knew of
//! the records behind them. A group that is not there is made.
//!
//! Where we differ from Apache Kafka: who may not read a topic is not told its id.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::PartitionId;
use metadata::Image;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest as Request, AlterShareGroupOffsetsRequestTopic as AskedTopic,
    AlterShareGroupOffsetsResponse as Response, AlterShareGroupOffsetsResponsePartition as Partition,
    AlterShareGroupOffsetsResponseTopic as Topic,
};

use super::{change_offsets, errand_of, id_of, judge, see_through, worded};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::groups::own;
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AlterShareGroupOffsets;

impl Handler for AlterShareGroupOffsets {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Read, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        change_offsets(node, alter(node.clone(), node.rights(context), request))
    }
}

async fn alter(node: Arc<Node>, rights: Rights, request: Request) -> Result<Response, Refusal> {
    let group = own(&request.group_id);
    judge(&node, &rights, Operation::Read, &group).map_err(worded)?;
    let image = node.metadata.image();
    let (topics, forbidden): (Vec<&AskedTopic>, Vec<&AskedTopic>) = request
        .topics
        .iter()
        .partition(|topic| rights.on_topic(Operation::Read, &topic.topic_name).is_ok());
    let mut offsets = BTreeMap::new();
    for topic in &topics {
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
    let answers = topics.into_iter().map(|topic| answer(&image, topic, &refused));
    Ok(Response {
        responses: forbidden.into_iter().map(not_allowed).chain(answers).collect(),
        ..Response::default()
    })
}

fn not_allowed(asked: &AskedTopic) -> Topic {
    let why = worded(ErrorCode::TopicAuthorizationFailed);
    let partitions = asked.partitions.iter().map(|it| Partition {
        partition_index: it.partition_index,
        ..Partition::refused(why.clone())
    });
    Topic {
        topic_name: asked.topic_name.clone(),
        partitions: partitions.collect(),
        ..Topic::default()
    }
}

fn find(image: &Image, asked: &AskedTopic, index: i32) -> Option<PartitionId> {
    let topic = image.topics.by_name(&asked.topic_name)?;
    topic.partition(index).map(|_| (topic.id, index))
}

fn answer(image: &Image, asked: &AskedTopic, refused: &BTreeMap<PartitionId, Refusal>) -> Topic {
    let partitions = asked.partitions.iter().map(|it| {
        let outcome = match find(image, asked, it.partition_index) {
            Some(found) => refused.get(&found).cloned().map_or(Ok(()), Err),
            None => Err(ErrorCode::UnknownTopicOrPartition.into()),
        };
        Partition {
            partition_index: it.partition_index,
            ..Partition::telling(outcome)
        }
    });
    Topic {
        topic_name: asked.topic_name.clone(),
        topic_id: id_of(image, &asked.topic_name),
        partitions: partitions.collect(),
    }
}
