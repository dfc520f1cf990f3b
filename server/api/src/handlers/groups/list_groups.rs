//! `ListGroups`: the groups this broker coordinates; all for who may describe the cluster, else those that may be described.
//!
//! - v4 (KIP-518): states, and a filter by them. v5 (KIP-848): types, and a filter by them.

use std::sync::Arc;

use coordinator::GroupFilter;
use model::acl::{Operation, Resource, ResourceType};
use wire::messages::list_groups::{
    ListGroupsRequest as Request, ListGroupsResponse as Response, ListedGroup,
};

use super::text;
use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::Refusable;

/// The handler.
pub struct ListGroups;

impl Handler for ListGroups {
    type Request = Request;
    // There may be very many groups.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Each(&[
        (Operation::Describe, ResourceType::Cluster),
        (Operation::Describe, ResourceType::Group),
    ]);

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let words = |filter: &[wire::Str]| filter.iter().map(ToString::to_string).collect();
        let filter = GroupFilter {
            states: words(&request.states_filter),
            types: words(&request.types_filter),
        };
        let rights = node.rights(context);
        let sees_all = rights.could(Operation::Describe, Resource::CLUSTER);
        let is_seen = |it: &coordinator::ListedGroup| {
            sees_all || rights.could(Operation::Describe, Resource::group(&it.group))
        };
        Reply::Now(match node.groups().look_everywhere(|shard| shard.list(&filter)) {
            Ok(shards) => Response {
                groups: shards.into_iter().flatten().filter(is_seen).map(listed).collect(),
                ..Response::default()
            },
            Err(unavailable) => Response::refused(unavailable),
        })
    }
}

fn listed(group: coordinator::ListedGroup) -> ListedGroup {
    ListedGroup {
        group_id: text(&group.group),
        protocol_type: text(&group.protocol_type),
        group_state: group.state.into(),
        group_type: group.group_type.name().into(),
    }
}
