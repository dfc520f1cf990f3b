//! `AddRaftVoter`, `RemoveRaftVoter` and `UpdateRaftVoter`, API keys 80 to 82, as a controller sends them for itself.

use model::{ErrorCode, LeaderEpoch};
use quorum::Applicant;
use quorum::raft::ReplicaKey;
use wire::Str;
use wire::messages::add_raft_voter::AddRaftVoterRequest;
use wire::messages::remove_raft_voter::RemoveRaftVoterRequest;
use wire::messages::update_raft_voter::{KRaftVersionFeature, UpdateRaftVoterRequest};

use super::Member;

/// How long the leader may take.
pub(crate) const TIMEOUT_MS: u16 = 10_000;

pub(crate) fn add_request(me: &Member, applicant: &Applicant) -> AddRaftVoterRequest {
    AddRaftVoterRequest {
        cluster_id: me.cluster(),
        timeout_ms: TIMEOUT_MS.into(),
        voter_id: applicant.voter.id,
        voter_directory_id: applicant.voter.directory_id,
        listeners: applicant.voter.endpoints.clone(),
        // Fetches have a connection of their own, and go on meanwhile.
        ack_when_committed: true,
    }
}

pub(crate) fn remove_request(me: &Member, voter: ReplicaKey) -> RemoveRaftVoterRequest {
    RemoveRaftVoterRequest {
        cluster_id: me.cluster(),
        voter_id: voter.id.0,
        voter_directory_id: voter.directory_id,
    }
}

pub(crate) fn update_request(
    me: &Member,
    epoch: LeaderEpoch,
    applicant: &Applicant,
) -> UpdateRaftVoterRequest {
    UpdateRaftVoterRequest {
        cluster_id: me.cluster(),
        current_leader_epoch: epoch.0,
        voter_id: applicant.voter.id,
        voter_directory_id: applicant.voter.directory_id,
        listeners: applicant.voter.endpoints.clone(),
        kraft_version_feature: KRaftVersionFeature {
            min_supported_version: *applicant.kraft_versions.start(),
            max_supported_version: *applicant.kraft_versions.end(),
        },
    }
}

/// Whether it was done; why not, for people.
pub(crate) fn answered(code: i16, message: Option<Str>) -> Result<(), String> {
    if code == 0 {
        return Ok(());
    }
    let name = ErrorCode::from_code(code).map_or("an unknown error", |error| error.name());
    Err(format!("{name} {}", message.unwrap_or_default()))
}
