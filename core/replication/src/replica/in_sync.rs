//! Changes of the in-sync set: proposed here, decided by the controller (KIP-497).
//!
//! From the moment a proposal leaves, the watermark waits for the members of both sets. Only the word that it was not made,
//! or newer metadata, ends that: an accepted one counts once the metadata log brings it, together with the minimum that
//! belongs to it.

use model::ErrorCode;

use super::super::waits::Woken;
use super::leading::{InSyncProposal, Proposed};
use super::{Replica, Role};

/// What became of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalAnswer {
    /// The controller made it: this is the version of the partition's state now.
    Made {
        /// See [`InSyncProposal::partition_epoch`].
        partition_epoch: i32,
    },
    /// It was not made and will not be.
    Refused,
    /// Somebody decided before: newer metadata is on its way.
    Overtaken,
    /// Nobody can tell.
    Unknown,
}

impl ProposalAnswer {
    /// Of what AlterPartition answers for one partition (rule 49).
    pub fn new(code: ErrorCode, partition_epoch: i32) -> ProposalAnswer {
        match code {
            ErrorCode::None => ProposalAnswer::Made { partition_epoch },
            ErrorCode::IneligibleReplica | ErrorCode::OperationNotAttempted => ProposalAnswer::Refused,
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::NewLeaderElected
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::InvalidUpdateVersion
            | ErrorCode::InvalidRequest => ProposalAnswer::Overtaken,
            _ => ProposalAnswer::Unknown,
        }
    }
}

/// Whether a proposal is to be looked at again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AskAgain {
    /// Metadata will tell, or nothing is left to ask.
    No,
    /// After a while, by [`Replica::resume_proposals`].
    Later,
}

impl<P, F: Clone> Replica<P, F> {
    /// Whether [`Replica::propose_in_sync`] has something to propose. Cheap.
    pub fn wants_in_sync_change(&self) -> bool {
        let leading = self.as_leader();
        leading.is_some_and(|it| it.wants_change(self.high_watermark))
    }

    /// What the in-sync set should be, to be sent to the controller now; `None` when it is that already, or the answer to
    /// another proposal is not there yet.
    pub fn propose_in_sync(&mut self) -> Option<InSyncProposal> {
        let Role::Leader(leading) = &mut self.role else {
            return None;
        };
        if !leading.wants_change(self.high_watermark) {
            return None;
        }
        if let Some(proposed) = &mut leading.proposed {
            // The same once more: another one could be made beside it.
            proposed.is_to_repeat = false;
            return Some(proposed.proposal.clone());
        }
        let proposal = leading.propose(self.partition_epoch, self.high_watermark);
        leading.proposed = Some(Proposed {
            proposal: proposal.clone(),
            is_to_repeat: false,
        });
        Some(proposal)
    }

    /// The answer to a proposal. One that newer metadata has overtaken changes nothing.
    pub fn proposal_answered(
        &mut self,
        proposal: &InSyncProposal,
        answer: ProposalAnswer,
        woken: &mut Vec<Woken<P, F>>,
    ) -> AskAgain {
        let Role::Leader(leading) = &mut self.role else {
            return AskAgain::No;
        };
        let Some(proposed) = leading
            .proposed
            .as_mut()
            .filter(|proposed| proposed.proposal == *proposal)
        else {
            return AskAgain::No;
        };
        match answer {
            // Nothing was to be changed: no metadata will come.
            ProposalAnswer::Made { partition_epoch } if partition_epoch == proposal.partition_epoch => {
                leading.forget_proposal();
            }
            ProposalAnswer::Made { .. } | ProposalAnswer::Overtaken => return AskAgain::No,
            ProposalAnswer::Refused => {
                leading.forget_proposal();
                // Proposed again at once it would be refused again, with every fetch (KIP-841).
                leading.is_paused = true;
            }
            ProposalAnswer::Unknown => {
                proposed.is_to_repeat = true;
                leading.is_paused = true;
            }
        }
        let asks_again = match leading.is_paused {
            true => AskAgain::Later,
            false => AskAgain::No,
        };
        self.advance(woken);
        asks_again
    }

    /// Proposals may be made again after one was refused or not answered.
    pub fn resume_proposals(&mut self) {
        if let Role::Leader(leading) = &mut self.role {
            leading.is_paused = false;
        }
    }
}
