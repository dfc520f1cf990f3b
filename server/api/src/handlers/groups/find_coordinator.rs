//! `FindCoordinator`: which broker coordinates a group, a transactional id, or a share partition.
//!
//! - v1: transactional ids too. v4 (KIP-699): several keys. v6 (KIP-932): share partitions.
//!
//! The first question that may be asked makes the coordinators' topic, by this node's rights.
//! Kafka answers COORDINATOR_NOT_AVAILABLE meanwhile; here the answer waits
//! until the topic serves.

use std::sync::Arc;

use broker_cluster::{auto_create, creation_failure};
use coordinator::ShareKey;
use metadata::Image;
use model::acl::{Operation, ResourceType};
use model::{CONSUMER_OFFSETS, ErrorCode, SHARE_GROUP_STATE, TRANSACTION_STATE, partition_for_id};
use wire::Str;
use wire::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest as Request, FindCoordinatorResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext, Rights};

/// The type of key that names a group.
const GROUP: i8 = 0;
/// The type of key that names a transactional producer.
const TRANSACTION: i8 = 1;
/// The type of key that names a share partition.
const SHARE: i8 = 2;

/// The topic whose partitions' leaders coordinate what such keys name.
fn topic_of(key_type: i8, version: i16) -> Option<&'static str> {
    match key_type {
        GROUP => Some(CONSUMER_OFFSETS),
        TRANSACTION => Some(TRANSACTION_STATE),
        SHARE if version >= 6 => Some(SHARE_GROUP_STATE),
        _ => None,
    }
}

/// Whether the coordinator of a key may be asked for. Those of share partitions only brokers have to do with.
fn allowed(rights: &Rights, key_type: i8, key: &str) -> Result<(), ErrorCode> {
    match key_type {
        GROUP => rights.on_group(Operation::Describe, key),
        TRANSACTION => rights.on_transaction(Operation::Describe, key),
        _ => rights.on_cluster(Operation::ClusterAction),
    }
}

/// The handler.
pub struct FindCoordinator;

impl Handler for FindCoordinator {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Group),
        (Operation::Describe, ResourceType::TransactionalId),
        (Operation::ClusterAction, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (image, rights) = (node.metadata.image(), node.rights(context));
        let keys = match context.api_version {
            ..4 => std::slice::from_ref(&request.key),
            _ => request.coordinator_keys.as_slice(),
        };
        let Some(topic) = topic_of(request.key_type, context.api_version)
            .filter(|topic| image.topics.by_name(topic).is_none())
            .filter(|_| {
                keys.iter()
                    .any(|key| allowed(&rights, request.key_type, key).is_ok())
            })
        else {
            return Reply::Now(respond(&image, context, &rights, &request));
        };
        let (node, context) = (Arc::clone(node), context.clone());
        let answer = async move {
            // Whether it was made shows in the image; if not, the client asks again, and may tell why it waits.
            let not_made = auto_create(&node.cluster, None, &[topic.into()]).await;
            let mut response = respond(&node.metadata.image(), &context, &rights, &request);
            if let Some(reason) = creation_failure(&not_made, topic) {
                explain(&mut response, &reason);
            }
            Reply::Now(response)
        };
        Reply::of_future(answer, Keeps::Request)
    }
}

fn respond(image: &Image, context: &RequestContext, rights: &Rights, request: &Request) -> Response {
    if context.api_version >= 4 {
        let found = request.coordinator_keys.iter().map(|key| {
            match find(image, context, rights, request.key_type, key) {
                Ok((node_id, host, port)) => Coordinator {
                    key: key.clone(),
                    node_id,
                    host,
                    port,
                    ..Coordinator::default()
                },
                Err(error) => Coordinator {
                    key: key.clone(),
                    node_id: -1,
                    port: -1,
                    error_code: error.code(),
                    ..Coordinator::default()
                },
            }
        });
        return Response {
            coordinators: found.collect(),
            ..Response::default()
        };
    }
    match find(image, context, rights, request.key_type, &request.key) {
        Ok((node_id, host, port)) => Response {
            error_message: Some(ErrorCode::None.name().into()),
            node_id,
            host,
            port,
            ..Response::default()
        },
        Err(error) => Response {
            error_code: error.code(),
            error_message: Some(error.name().into()),
            node_id: -1,
            port: -1,
            ..Response::default()
        },
    }
}

/// Says in the answer why there is no coordinator.
fn explain(response: &mut Response, reason: &str) {
    const UNAVAILABLE: i16 = ErrorCode::CoordinatorNotAvailable.code();
    if response.error_code == UNAVAILABLE {
        response.error_message = Some(reason.into());
    }
    let unavailable = response
        .coordinators
        .iter_mut()
        .filter(|found| found.error_code == UNAVAILABLE);
    // One is enough: an answer must not grow with the reason times the keys.
    if let Some(first) = unavailable.into_iter().next() {
        first.error_message = Some(reason.into());
    }
}

/// The broker that leads the key's partition, at its address for this listener.
fn find(
    image: &Image,
    context: &RequestContext,
    rights: &Rights,
    key_type: i8,
    key: &str,
) -> Result<(i32, Str, i32), ErrorCode> {
    let topic = topic_of(key_type, context.api_version).ok_or(ErrorCode::InvalidRequest)?;
    allowed(rights, key_type, key)?;
    // As it is hashed, however its number was written.
    let share = (key_type == SHARE).then(|| key.parse::<ShareKey>().map(|key| key.to_string()));
    let share = share.transpose().map_err(|_| ErrorCode::InvalidRequest)?;
    let key = share.as_deref().unwrap_or(key);
    let unavailable = ErrorCode::CoordinatorNotAvailable;
    let topic = image.topics.by_name(topic).ok_or(unavailable)?;
    let partitions = i32::try_from(topic.partition_count()).unwrap_or(i32::MAX);
    let partition = topic
        .partition(partition_for_id(key, partitions))
        .ok_or(unavailable)?;
    let leader = partition.leader.ok_or(unavailable)?;
    let broker = image
        .cluster
        .broker(leader)
        .filter(|broker| broker.is_active())
        .ok_or(unavailable)?;
    let endpoint = broker.endpoint(&context.listener().name).ok_or(unavailable)?;
    Ok((leader.0, Str::from(&*endpoint.host), i32::from(endpoint.port)))
}

#[cfg(test)]
mod tests {
    use metadata::{Delta, MetadataRecord};
    use model::Uuid;
    use wire::internal::metadata_log::{BrokerEndpoint, PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    fn image(leader: i32, fenced: bool) -> Image {
        let broker = RegisterBrokerRecord {
            broker_id: 1,
            end_points: vec![BrokerEndpoint {
                name: "PLAINTEXT".into(),
                host: "here".into(),
                port: 9092,
                security_protocol: 0,
            }],
            fenced,
            ..RegisterBrokerRecord::default()
        };
        let topic_id = Uuid([1; 16]);
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader,
            leader_epoch: 0,
            partition_epoch: 0,
            directories: vec![Uuid([2; 16])],
            ..PartitionRecord::default()
        };
        let records = [
            MetadataRecord::RegisterBroker(broker),
            MetadataRecord::Topic(TopicRecord {
                name: CONSUMER_OFFSETS.into(),
                topic_id,
            }),
            MetadataRecord::Partition(partition),
        ];
        let (mut image, mut delta) = (Image::default(), Delta::default());
        for record in &records {
            image.apply(record, &mut delta).unwrap();
        }
        image
    }

    #[test]
    fn a_coordinator_is_named_only_while_it_leads_and_serves() {
        let context = RequestContext::for_test(4);
        let found = |image: &Image| {
            find(image, &context, &Rights::all(), GROUP, "g")
                .map(|(id, host, port)| (id, host.to_string(), port))
        };
        assert_eq!(found(&image(1, false)), Ok((1, "here".to_owned(), 9092)));
        let unavailable = Err(ErrorCode::CoordinatorNotAvailable);
        assert_eq!(found(&Image::default()), unavailable, "no offsets topic");
        assert_eq!(found(&image(-1, false)), unavailable, "no leader");
        assert_eq!(found(&image(7, false)), unavailable, "a leader nobody knows");
        assert_eq!(found(&image(1, true)), unavailable, "a fenced leader");
        assert_eq!(
            find(&image(1, false), &context, &Rights::all(), 2, "t"),
            Err(ErrorCode::InvalidRequest)
        );
    }

    #[test]
    fn errors_stand_where_their_version_has_a_place_for_them() {
        let request = Request {
            key: "g".into(),
            coordinator_keys: vec!["g".into()],
            ..Request::default()
        };
        let code = ErrorCode::CoordinatorNotAvailable.code();
        let old = respond(
            &Image::default(),
            &RequestContext::for_test(3),
            &Rights::all(),
            &request,
        );
        assert_eq!(
            (old.error_code, old.node_id, old.port, old.coordinators.len()),
            (code, -1, -1, 0)
        );
        let new = respond(
            &Image::default(),
            &RequestContext::for_test(4),
            &Rights::all(),
            &request,
        );
        let found = &new.coordinators[0];
        assert_eq!(
            (new.error_code, found.error_code, found.node_id, found.port),
            (0, code, -1, -1)
        );
    }
}
