//! `DescribeCluster`: the id of the cluster and its nodes: brokers on a broker's listener, controllers on a controller's.
//!
//! - v1 (KIP-919): the client says which kind of nodes it wants; the other kind's listener refuses.
//! - v2 (KIP-1073): fenced brokers are listed when asked for.
//! - The controller that brokers' listeners name is a broker, as in Apache Kafka: it forwards what is the controller's.
//!   Controllers' listeners name the one that leads.
//! - Brokers answer everybody, and tell what it may do to who may describe the cluster; controllers only who may alter it.
//! - A tagged field of ours asks a broker for a report instead (`docs/design/services.md`).

use std::sync::Arc;

use broker_config::ListenerUse;
use metadata::image::{Endpoint, Image};
use model::ErrorCode;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::describe_cluster::{
    DescribeClusterBroker, DescribeClusterRequest as Request, DescribeClusterResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::Refusal;

/// Kinds of nodes on the wire.
const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;
/// Like the addresses of brokers, that of the schema registry needs no ACL.
const PUBLIC_REPORT: &str = "services";

/// The handler.
pub struct DescribeCluster;

impl Handler for DescribeCluster {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Cluster),
        (Operation::Alter, ResourceType::Cluster),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let expected = match context.listener().used_by {
            ListenerUse::Broker => BROKERS,
            ListenerUse::Controller => CONTROLLERS,
        };
        if expected == CONTROLLERS && !node.rights(context).may(Operation::Alter, Resource::CLUSTER) {
            return Reply::refused(Refusal::CLUSTER);
        }
        match refusal(context.api_version, expected, request.endpoint_type) {
            Some((error, message)) => Reply::refused(Refusal::new(error, message)),
            None if !request.report_name.is_empty() => report(node, context, request),
            None => Reply::Now(describe(node, context, &request, expected)),
        }
    }
}

fn report(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
    let (node, rights) = (node.clone(), node.rights(context));
    if &*request.report_name != PUBLIC_REPORT && !rights.may(Operation::Describe, Resource::CLUSTER) {
        return Reply::refused(Refusal::CLUSTER);
    }
    Reply::Blocking(Box::new(move || {
        let is_visible = |topic: &str| rights.could(Operation::Describe, Resource::topic(topic));
        let json = node
            .reporter
            .get()
            .and_then(|write| write(&request.report_name, &is_visible));
        Reply::Now(Response {
            report_json: json.unwrap_or_default().into(),
            ..Response::default()
        })
    }))
}

/// Why this listener does not know the nodes that are asked for.
fn refusal(version: i16, expected: i8, asked: i8) -> Option<(ErrorCode, String)> {
    let name = |kind| if kind == BROKERS { "BROKER" } else { "CONTROLLER" };
    let (error, message) = match asked {
        _ if asked == expected => return None,
        BROKERS | CONTROLLERS => {
            let (expected, asked) = (name(expected), name(asked));
            let message = format!(
                "The request was sent to an endpoint of type {expected}, but we wanted an endpoint of type {asked}"
            );
            (ErrorCode::MismatchedEndpointType, message)
        }
        other => (
            ErrorCode::UnsupportedEndpointType,
            format!("Unsupported endpoint type {other}"),
        ),
    };
    // Version 0 does not know the two codes.
    let error = if version == 0 {
        ErrorCode::InvalidRequest
    } else {
        error
    };
    Some((error, message))
}

fn describe(node: &Node, context: &RequestContext, request: &Request, kind: i8) -> Response {
    let image = node.metadata.image();
    let listener = &context.listener().name;
    let brokers = match kind {
        BROKERS => brokers(&image, listener, request.include_fenced_brokers),
        _ => controllers(&image, listener),
    };
    let own_id = node.config.node_id.0;
    let controller = match kind {
        BROKERS => brokers
            .iter()
            .any(|broker| broker.broker_id == own_id)
            .then_some(own_id),
        // Only the one that leads can do what is asked of controllers: who is sent to another one gets nowhere.
        _ => node
            .controller
            .standing()
            .borrow()
            .leader
            .as_ref()
            .map(|leader| leader.id.0),
    };
    Response {
        endpoint_type: kind,
        cluster_id: (&*node.cluster_id).into(),
        controller_id: controller.unwrap_or(-1),
        brokers,
        cluster_authorized_operations: if request.include_cluster_authorized_operations {
            operations(&node.rights(context))
        } else {
            i32::MIN
        },
        ..Response::default()
    }
}

/// What the sender may do to the cluster (KIP-430), if it may know.
fn operations(rights: &Rights) -> i32 {
    match rights.could(Operation::Describe, Resource::CLUSTER) {
        true => rights.operations(Resource::CLUSTER),
        false => 0,
    }
}

fn brokers(image: &Image, listener: &str, include_fenced: bool) -> Vec<DescribeClusterBroker> {
    let listed = image
        .cluster
        .brokers()
        .filter(|broker| include_fenced || !broker.fenced);
    listed
        .filter_map(|broker| {
            let endpoint = broker.endpoint(listener)?;
            Some(DescribeClusterBroker {
                rack: broker.rack.as_deref().map(Into::into),
                is_fenced: broker.fenced,
                ..described(broker.id.0, endpoint)
            })
        })
        .collect()
}

fn controllers(image: &Image, listener: &str) -> Vec<DescribeClusterBroker> {
    let listed = image.cluster.controllers().filter_map(|controller| {
        let endpoint = controller
            .endpoints
            .iter()
            .find(|endpoint| &*endpoint.name == listener)?;
        Some(described(controller.id, endpoint))
    });
    listed.collect()
}

fn described(id: i32, endpoint: &Endpoint) -> DescribeClusterBroker {
    DescribeClusterBroker {
        broker_id: id,
        host: (&*endpoint.host).into(),
        port: i32::from(endpoint.port),
        ..DescribeClusterBroker::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_refuses_the_other_kind_of_nodes() {
        let error = |version, asked| refusal(version, BROKERS, asked).map(|(error, _)| error);
        assert_eq!(error(1, BROKERS), None);
        assert_eq!(error(1, CONTROLLERS), Some(ErrorCode::MismatchedEndpointType));
        assert_eq!(error(2, 9), Some(ErrorCode::UnsupportedEndpointType));
        assert_eq!(error(0, CONTROLLERS), Some(ErrorCode::InvalidRequest));
    }
}
