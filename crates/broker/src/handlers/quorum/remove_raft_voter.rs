//! `RemoveRaftVoter` (KIP-853): a controller is to vote no more. A leader that is meant answers, and then hands over.

use std::sync::Arc;

use model::acl::Operation;
use model::{BrokerId, ErrorCode};
use quorum::Change;
use quorum::raft::ReplicaKey;
use wire::messages::remove_raft_voter::{
    RemoveRaftVoterRequest as Request, RemoveRaftVoterResponse as Response,
};

use super::voters::{self, Refused};
use crate::controller::Ack;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::CLUSTER_REFUSED;

/// The handler.
pub struct RemoveRaftVoter;

impl Handler for RemoveRaftVoter {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        let refused = (ErrorCode::ClusterAuthorizationFailed, CLUSTER_REFUSED.to_owned());
        Some(response(Err(refused)))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let node = node.clone();
        let removed = async move { Reply::Now(response(remove(&node, request).await)) };
        Reply::of_future(removed, Keeps::Request)
    }
}

fn response(outcome: Result<(), Refused>) -> Response {
    let (error_code, error_message) = voters::told(outcome);
    Response {
        throttle_time_ms: 0,
        error_code,
        error_message,
    }
}

async fn remove(node: &Node, request: Request) -> Result<(), Refused> {
    voters::check_cluster(node, request.cluster_id.as_ref())?;
    let change = Change::Remove(ReplicaKey {
        id: BrokerId(request.voter_id),
        directory_id: request.voter_directory_id,
    });
    voters::change(node, change, Ack::Committed, voters::patience(node)).await
}
