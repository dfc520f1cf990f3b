//! `DeleteShareGroupOffsets` (KIP-932): a share group that nobody is in forgets whole topics. Should it read them again, it
//! begins where `share.auto.offset.reset` says.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::acl::{Operation, ResourceType};
use model::{ErrorCode, Uuid};
use wire::Str;
use wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest as Request, DeleteShareGroupOffsetsResponse as Response,
    DeleteShareGroupOffsetsResponseTopic as Topic,
};

use super::{change_offsets, errand_of, judge, see_through, worded};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::groups::own;
use crate::handlers::{Refusable, Refusal, distinct};

/// The handler.
pub struct DeleteShareGroupOffsets;

impl Handler for DeleteShareGroupOffsets {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Delete, ResourceType::Group),
        (Operation::Read, ResourceType::Topic),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        change_offsets(node, delete(node.clone(), node.rights(context), request))
    }
}

async fn delete(node: Arc<Node>, rights: Rights, request: Request) -> Result<Response, Refusal> {
    let group = own(&request.group_id);
    judge(&node, &rights, Operation::Delete, &group).map_err(worded)?;
    let (named, forbidden): (Vec<_>, Vec<_>) = named(&node, &request)
        .into_iter()
        .partition(|(name, _)| rights.on_topic(Operation::Read, name).is_ok());
    let topics: BTreeSet<Uuid> = named.iter().filter_map(|(_, id)| *id).collect();
    let errand = errand_of(&node, &group, |shard, now, waiter| {
        shard.delete_share_offsets(now, &group, &topics, waiter)
    })
    .await?;
    let meant = errand.iter().flat_map(|errand| &errand.delete);
    let mut outcomes: BTreeMap<Uuid, Result<(), Refusal>> =
        meant.map(|(topic, _)| (*topic, Ok(()))).collect();
    for ((topic, _), refused) in see_through(&node, errand).await? {
        outcomes.insert(topic, Err(refused));
    }
    let answer = |(topic_name, id): (Str, Option<Uuid>)| {
        let unknown = Refusal {
            code: ErrorCode::UnknownTopicOrPartition,
            message: id.map(|_| "There is no offset information to delete.".into()),
        };
        let found = id.and_then(|id| outcomes.remove_entry(&id));
        let (topic_id, outcome) = found.unwrap_or((Uuid::ZERO, Err(unknown)));
        Topic {
            topic_name,
            topic_id,
            ..Topic::telling(outcome)
        }
    };
    let why = worded(ErrorCode::TopicAuthorizationFailed);
    let refused = forbidden.into_iter().map(|(topic_name, _)| Topic {
        topic_name,
        ..Topic::refused(why.clone())
    });
    Ok(Response {
        responses: refused.chain(named.into_iter().map(answer)).collect(),
        ..Response::default()
    })
}

/// The topics of a request, each once, with the ids of those that exist.
fn named(node: &Node, request: &Request) -> Vec<(Str, Option<Uuid>)> {
    let image = node.metadata.image();
    let names = distinct(request.topics.iter().map(|topic| &topic.topic_name));
    names
        .map(|name| (name.clone(), image.topics.by_name(name).map(|topic| topic.id)))
        .collect()
}
