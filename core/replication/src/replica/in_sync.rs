//! Changes of the in-sync set: proposed here, decided by the controller (KIP-497).
//!
//! From the moment a proposal leaves, the watermark waits for the members of both sets, until the metadata log brings a newer
//! partition epoch. A refusal does not end the wait: an earlier attempt may still be on an abandoned connection, and be
//! accepted later. Our controller therefore raises the partition epoch when it refuses. Apache Kafka's does not, so the leader
//! then proposes its current ISR in another order, which counts as a change.

use model::{BrokerId, ErrorCode, Offset};
use planted::Plant;

use super::super::waits::Woken;
use super::leading::{InSyncProposal, LogEnds, Order, Proposed};
use super::{Replica, Role};

/// What became of a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalAnswer {
    /// The controller made it: this is the version of the partition's state now.
    Made {
        /// See [`InSyncProposal::partition_epoch`].
        partition_epoch: i32,
    },
    /// This attempt was not accepted; an earlier one still may be.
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
        leading.is_some_and(|it| it.wants_change(self.log_ends()))
    }

    /// What the in-sync set should be, to be sent to the controller now; `None` when it is that already, or the answer to
    /// another proposal is not there yet.
    pub fn propose_in_sync(&mut self) -> Option<InSyncProposal> {
        let ends = self.log_ends();
        let Role::Leader(leading) = &mut self.role else {
            return None;
        };
        if !leading.wants_change(ends) {
            return None;
        }
        let before = leading.proposed.take();
        let reordering = before.as_ref().and_then(|before| before.reordering);
        let proposal = match (reordering, before) {
            (Some(order), _) => leading.reordered(self.partition_epoch, order),
            // The same once more: another one could be made beside it.
            (None, Some(before)) => before.proposal,
            (None, None) => leading.propose(self.partition_epoch, ends),
        };
        leading.proposed = Some(Proposed {
            proposal: proposal.clone(),
            is_to_repeat: false,
            reordering,
        });
        Some(proposal)
    }

    /// The lagging followers that the next proposal removes from the ISR, each with the offset that it has
    /// reported in this epoch. Empty if that proposal only repeats an earlier one.
    pub fn late_followers(&self) -> Vec<(BrokerId, Option<Offset>)> {
        let leading = self.as_leader().filter(|it| it.proposed.is_none());
        let followers = leading.into_iter().flat_map(|it| &it.followers);
        followers
            .filter(|it| it.member.in_sync && it.late_below.is_some())
            .map(|it| (it.member.id, it.told.map(|told| told.end)))
            .collect()
    }

    fn log_ends(&self) -> LogEnds {
        LogEnds {
            high_watermark: self.high_watermark,
            log_end_offset: self.log.log_end_offset(),
        }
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
                if proposed.reordering == Some(Order::LeaderLast) && proposal.in_sync.len() > 1 {
                    proposed.reordering = Some(Order::LeaderFirst);
                    proposed.is_to_repeat = true;
                    leading.is_paused = true;
                } else {
                    // An ISR of one has no other order, and waiting could last for ever.
                    leading.forget_proposal();
                }
            }
            ProposalAnswer::Made { .. } | ProposalAnswer::Overtaken => return AskAgain::No,
            ProposalAnswer::Refused if Plant::RefusalIsFinal.is_planted() => {
                leading.forget_proposal();
                leading.is_paused = true;
            }
            ProposalAnswer::Unknown if Plant::ForgetProposals.is_planted() => {
                leading.forget_proposal();
                leading.is_paused = true;
            }
            ProposalAnswer::Refused => {
                proposed.reordering.get_or_insert(Order::LeaderLast);
                proposed.is_to_repeat = true;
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
