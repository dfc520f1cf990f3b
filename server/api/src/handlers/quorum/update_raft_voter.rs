//! `UpdateRaftVoter` (KIP-853): a voter tells its leader where it listens and which levels of `kraft.version` it works with.
//! The leader first checks that it reaches that address: voters that cannot reach each other elect nobody (KAFKA-20661).
//! The response does not wait for the commit, for a node of Apache Kafka fetches nothing meanwhile; it tells the next leader
//! again.

use std::cmp::Ordering;
use std::sync::Arc;

use broker_cluster::controller::Ack;
use broker_runtime::log_limit::LogLimit;
use model::ErrorCode;
use model::acl::Operation;
use quorum::{Applicant, Change};
use wire::messages::update_raft_voter::{
    CurrentLeader, UpdateRaftVoterRequest as Request, UpdateRaftVoterResponse as Response,
};

use super::voters;
use crate::dispatch::{Access, ApiSpec, Handler, Keeps, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct UpdateRaftVoter;

impl Handler for UpdateRaftVoter {
    type Request = Request;
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::Inline);
    const ACCESS: Access = Access::Cluster(Operation::ClusterAction);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, context: &RequestContext, request: Request) -> Reply<Response> {
        let (node, listener) = (node.clone(), context.listener().name.clone());
        let updated = async move {
            let error = update(&node, request).await.err().unwrap_or(ErrorCode::None);
            Reply::Now(Response {
                throttle_time_ms: 0,
                error_code: error.code(),
                current_leader: current_leader(&node, &listener),
            })
        };
        Reply::of_future(updated, Keeps::Request)
    }
}

async fn update(node: &Node, request: Request) -> Result<(), ErrorCode> {
    static UNREACHABLE: LogLimit = LogLimit::new();
    let applicant = applicant(node, &request)?;
    let change = Change::Update(applicant.clone());
    // Only a voter is connected to.
    voters::check(node, change.clone())
        .await
        .map_err(|why| why.code)?;
    if let Err(why) = voters::kraft_versions(node, &applicant.voter).await {
        // The response has no field for a message.
        if let Some(left_out) = UNREACHABLE.permit() {
            let message = why.message.unwrap_or_default();
            tracing::warn!(left_out, "voter endpoint not updated: {message}");
        }
        return Err(why.code);
    }
    let changed = voters::change(node, change, Ack::Appended, voters::patience(node)).await;
    changed.map_err(|why| why.code)
}

fn applicant(node: &Node, request: &Request) -> Result<Applicant, ErrorCode> {
    node.member.me.is_of(request.cluster_id.as_ref())?;
    let epoch = node.controller.standing().borrow().epoch;
    match request.current_leader_epoch.cmp(&epoch.0) {
        Ordering::Less => return Err(ErrorCode::FencedLeaderEpoch),
        Ordering::Greater => return Err(ErrorCode::UnknownLeaderEpoch),
        Ordering::Equal => {}
    }
    let versions = &request.kraft_version_feature;
    let kraft_versions = versions.min_supported_version..=versions.max_supported_version;
    if versions.min_supported_version < 0 || kraft_versions.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let voter = voters::voter(
        node,
        request.voter_id,
        request.voter_directory_id,
        request.listeners.clone(),
    );
    Ok(Applicant {
        voter: voter.map_err(|why| why.code)?,
        kraft_versions,
    })
}

fn current_leader(node: &Node, listener: &str) -> CurrentLeader {
    let standing = node.controller.standing().borrow().clone();
    let leader = standing.leader.as_ref();
    let endpoint = leader.and_then(|leader| {
        let named = leader
            .endpoints
            .iter()
            .find(|endpoint| &*endpoint.name == listener);
        named.or_else(|| leader.endpoints.first())
    });
    CurrentLeader {
        leader_id: leader.map_or(-1, |leader| leader.id.0),
        leader_epoch: standing.epoch.0,
        host: endpoint.map(|endpoint| endpoint.host.clone()).unwrap_or_default(),
        port: endpoint.map_or(0, |endpoint| endpoint.port.into()),
    }
}
