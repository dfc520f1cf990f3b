//! `AddRaftVoter` (KIP-853): a controller that follows the metadata log is to vote. The leader first asks it, at the address
//! that is given, which levels of `kraft.version` it works with.
//!
//! - v1 (KIP-1186): the answer may leave before the change is committed.

use std::sync::Arc;
use std::time::Duration;

use broker_cluster::controller::Ack;
use model::acl::Operation;
use quorum::{Applicant, Change, Voter};
use wire::messages::add_raft_voter::{AddRaftVoterRequest as Request, AddRaftVoterResponse as Response};

use super::voters;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct AddRaftVoter;

impl Handler for AddRaftVoter {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline).by_controller();
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let node = node.clone();
        let added = async move { Reply::Now(Response::telling(add(&node, request).await)) };
        Reply::of_future(added, Keeps::Request)
    }
}

async fn add(node: &Node, request: Request) -> Result<(), Refusal> {
    voters::check_cluster(node, request.cluster_id.as_ref())?;
    let voter = described(node, &request)?;
    // Nobody is connected to who does not follow the log.
    voters::check(node, Change::Add(voter.clone().into())).await?;
    let applicant = Applicant {
        kraft_versions: voters::kraft_versions(node, &voter).await?,
        voter,
    };
    let ack = match request.ack_when_committed {
        true => Ack::Committed,
        false => Ack::Appended,
    };
    let timeout = match u64::try_from(request.timeout_ms) {
        Ok(0) | Err(_) => voters::patience(node),
        Ok(timeout_ms) => Duration::from_millis(timeout_ms),
    };
    voters::change(node, Change::Add(applicant), ack, timeout).await
}

fn described(node: &Node, request: &Request) -> Result<Voter, Refusal> {
    voters::voter(
        node,
        request.voter_id,
        request.voter_directory_id,
        request.listeners.clone(),
    )
}
