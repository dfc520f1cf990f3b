//! `StreamsGroupTopologyDescriptionUpdate`: a member that was asked for it sends the processors of its application, for
//! `StreamsGroupDescribe` to show. As in Apache Kafka it is listed always, and refused unless
//! `group.streams.topology.description.plugin.class` is set.

use std::sync::Arc;

use bytes::Bytes;
use coordinator::DescribeTopology;
use model::ErrorCode;
use model::acl::{Operation, ResourceType};
use wire::internal::{from_versioned_bytes, to_versioned_bytes};
use wire::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as Request,
    StreamsGroupTopologyDescriptionUpdateResponse as Response, TopologyDescription,
};

use super::{look, own, serves_streams_groups};
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext, Rights};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct StreamsGroupTopologyDescriptionUpdate;

impl Handler for StreamsGroupTopologyDescriptionUpdate {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[(Operation::Read, ResourceType::Group)]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        Reply::Now(Response::telling(keep(node, &node.rights(context), &request)))
    }
}

fn keep(node: &Node, rights: &Rights, request: &Request) -> Result<(), Refusal> {
    if !serves_streams_groups(node) {
        return Err(ErrorCode::UnsupportedVersion.into());
    }
    rights.on_group(Operation::Read, &request.group_id)?;
    if !node.config.streams_groups.keeps_descriptions {
        let why = "The broker has no streams group topology description plugin configured.";
        return Err(Refusal::fixed(ErrorCode::UnsupportedVersion, why));
    }
    let invalid = |why: String| Refusal::new(ErrorCode::InvalidRequest, why);
    for (id, name) in [(&request.member_id, "MemberId"), (&request.group_id, "GroupId")] {
        if id.trim().is_empty() {
            return Err(invalid(format!("{name} can't be empty.")));
        }
    }
    let description = &request.topology_description;
    let global = description
        .global_stores
        .iter()
        .flat_map(|it| [&it.source, &it.processor]);
    let mut nodes = description
        .subtopologies
        .iter()
        .flat_map(|it| &it.nodes)
        .chain(global);
    // Tools could not read it.
    if nodes.any(|it| !(1..=3).contains(&it.node_type)) {
        return Err(invalid(
            "NodeType must be 1 (source), 2 (processor) or 3 (sink).".into(),
        ));
    }
    let written = to_versioned_bytes(request, 0).map_err(|error| invalid(error.to_string()))?;
    let described = DescribeTopology {
        group: own(&request.group_id),
        member: own(&request.member_id),
        topology_epoch: request.topology_epoch,
        description: Bytes::copy_from_slice(&written),
    };
    look(node, &request.group_id, |shard, now| {
        shard.describe_topology(now, described)
    })
}

/// What a group has kept of such a request.
pub(super) fn read(kept: Bytes) -> Option<TopologyDescription> {
    let (_, request) = from_versioned_bytes::<Request>(kept).ok()?;
    Some(request.topology_description)
}
