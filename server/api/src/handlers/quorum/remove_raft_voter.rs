//! `RemoveRaftVoter` (KIP-853): a controller is to vote no more. A leader that is meant answers, and then hands over.

use std::sync::Arc;

use broker_cluster::controller::Ack;
use model::BrokerId;
use model::acl::Operation;
use quorum::Change;
use quorum::raft::ReplicaKey;
use wire::messages::remove_raft_voter::{
    RemoveRaftVoterRequest as Request, RemoveRaftVoterResponse as Response,
};

use super::voters;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct RemoveRaftVoter;

impl Handler for RemoveRaftVoter {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let node = node.clone();
        let removed = async move { Reply::Now(Response::telling(remove(&node, request).await)) };
        Reply::of_future(removed, Keeps::Request)
    }
}

async fn remove(node: &Node, request: Request) -> Result<(), Refusal> {
    voters::check_cluster(node, request.cluster_id.as_ref())?;
    let change = Change::Remove(ReplicaKey {
        id: BrokerId(request.voter_id),
        directory_id: request.voter_directory_id,
    });
    voters::change(node, change, Ack::Committed, voters::patience(node)).await
}
