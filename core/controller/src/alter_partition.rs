//! AlterPartition: the leader proposes who is in sync, the controller decides (rules 51 to 53; KIP-497, KIP-903).

use std::collections::BTreeSet;

use metadata::image::{LeaderRecovery, Partition};
use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Uuid};
use planted::Plant;
use wire::internal::metadata_log::PartitionChangeRecord;

use crate::brokers::BrokerError;
use crate::leadership::{Change, Presence};
use crate::{Context, Decision};

/// What a leader proposes for a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProposedPartition {
    /// The topic.
    pub topic_id: Uuid,
    /// The partition.
    pub partition: i32,
    /// The epoch it leads in.
    pub leader_epoch: LeaderEpoch,
    /// The newest state of the partition that it knows.
    pub partition_epoch: i32,
    /// Who is in sync, and as which incarnation: the one whose log was compared. `None` from a leader that does not tell.
    pub isr: Vec<(BrokerId, Option<BrokerEpoch>)>,
    /// Whether it has recovered from an unclean election; `None` for a number that means nothing.
    pub leader_recovery: Option<LeaderRecovery>,
}

/// Why a proposal is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposalError {
    /// There is no such topic.
    #[error("unknown topic id")]
    UnknownTopic,
    /// The topic has no such partition.
    #[error("unknown partition")]
    UnknownPartition,
    /// The leader knows a newer state than this controller, so there is a newer controller.
    #[error(
        "the request has a newer epoch than this controller knows, so it is no longer the active controller"
    )]
    NewerEpoch,
    /// Another leader was elected.
    #[error("fenced leader epoch: a newer leader was elected")]
    FencedLeaderEpoch,
    /// Who proposes does not lead.
    #[error("only the leader can change the ISR")]
    NotLeader,
    /// The partition has changed since.
    #[error("stale partition epoch")]
    OldPartitionEpoch,
    /// Not an in-sync set of this partition.
    #[error("invalid ISR: it must contain the leader, and only distinct replicas of the partition")]
    InvalidIsr,
    /// A leader that has not recovered is in sync alone, and does not go back to that.
    #[error(
        "a RECOVERING leader must be the only ISR member, and a RECOVERED one cannot return to RECOVERING"
    )]
    InvalidRecovery,
    /// A member is fenced or about to stop, lies in a directory that is offline, or was restarted since its log was compared.
    #[error(
        "ineligible replica in the ISR: it is fenced, shutting down, offline or has a stale broker epoch"
    )]
    IneligibleReplica,
    /// The proposal was carried out, and ended a reassignment that takes the leadership away.
    #[error("the ISR change completed a reassignment, which elected a new leader")]
    NewLeaderElected,
}

impl ProposalError {
    /// The code in a response.
    pub fn code(self) -> ErrorCode {
        match self {
            ProposalError::UnknownTopic => ErrorCode::UnknownTopicId,
            ProposalError::UnknownPartition => ErrorCode::UnknownTopicOrPartition,
            ProposalError::NewerEpoch => ErrorCode::NotController,
            ProposalError::FencedLeaderEpoch => ErrorCode::FencedLeaderEpoch,
            ProposalError::OldPartitionEpoch => ErrorCode::InvalidUpdateVersion,
            ProposalError::NotLeader | ProposalError::InvalidIsr | ProposalError::InvalidRecovery => {
                ErrorCode::InvalidRequest
            }
            ProposalError::IneligibleReplica => ErrorCode::IneligibleReplica,
            ProposalError::NewLeaderElected => ErrorCode::NewLeaderElected,
        }
    }
}

/// The state of each partition after the decision, or why it stays, in the order of the request.
pub type AlterPartitionReply = Vec<Result<Partition, ProposalError>>;

/// Decides on what the leaders of one broker propose.
pub fn alter_partition(
    context: &Context<'_>,
    id: BrokerId,
    epoch: BrokerEpoch,
    proposals: &[ProposedPartition],
) -> Decision<Result<AlterPartitionReply, BrokerError>> {
    if let Err(error) = context.registered(id, epoch) {
        return Decision::refused(error);
    }
    let mut records = Vec::new();
    let mut seen = BTreeSet::new();
    let mut decide = |proposal: &ProposedPartition| -> Result<Partition, ProposalError> {
        let topic = context.image.topics.by_id(proposal.topic_id);
        let topic = topic.ok_or(ProposalError::UnknownTopic)?;
        let partition = topic.partition(proposal.partition);
        let partition = partition.ok_or(ProposalError::UnknownPartition)?;
        let recovery = context.check_proposal(id, partition, proposal)?;
        if !seen.insert((proposal.topic_id, proposal.partition)) {
            return Err(ProposalError::OldPartitionEpoch);
        }
        if !context.are_eligible(partition, proposal) {
            // An earlier attempt may still be on its way. It must not be accepted once the replica is eligible again, for
            // by then the leader may have committed records without it.
            if partition.partition_epoch < i32::MAX && !Plant::RefusalIsFinal.is_planted() {
                records.push(next_epoch(proposal, partition).into());
            }
            return Err(ProposalError::IneligibleReplica);
        }
        let mut change = Change::new(
            context,
            Presence::default(),
            (&**topic, proposal.partition, &**partition),
        );
        change.target.isr = proposal.isr.iter().map(|(member, _)| *member).collect();
        change.target.leader_recovery = recovery;
        let Some(record) = change.decide() else {
            return Ok((**partition).clone());
        };
        // Epochs end after two thousand million changes; the partition stays as it is then.
        let changed = partition
            .changed_by(&record)
            .map_err(|_| ProposalError::OldPartitionEpoch)?;
        records.push(record.into());
        if changed.leader == Some(id) {
            Ok(changed)
        } else {
            Err(ProposalError::NewLeaderElected)
        }
    };
    let reply = proposals.iter().map(&mut decide).collect();
    Decision::granted(records, reply)
}

/// A record that changes nothing but the partition epoch.
fn next_epoch(proposal: &ProposedPartition, partition: &Partition) -> PartitionChangeRecord {
    PartitionChangeRecord {
        partition_id: proposal.partition,
        topic_id: proposal.topic_id,
        isr: Some(partition.isr.iter().map(|member| member.0).collect()),
        ..PartitionChangeRecord::default()
    }
}

impl Context<'_> {
    /// The order decides which error a leader sees, and with it what it does next (rule 51).
    fn check_proposal(
        &self,
        id: BrokerId,
        partition: &Partition,
        proposal: &ProposedPartition,
    ) -> Result<LeaderRecovery, ProposalError> {
        let newer_leader = proposal.leader_epoch > partition.leader_epoch;
        if newer_leader || proposal.partition_epoch > partition.partition_epoch {
            return Err(ProposalError::NewerEpoch);
        }
        if proposal.leader_epoch < partition.leader_epoch {
            return Err(ProposalError::FencedLeaderEpoch);
        }
        if partition.leader != Some(id) {
            return Err(ProposalError::NotLeader);
        }
        if proposal.partition_epoch < partition.partition_epoch {
            return Err(ProposalError::OldPartitionEpoch);
        }
        let members: BTreeSet<BrokerId> = proposal.isr.iter().map(|(member, _)| *member).collect();
        let is_held = members.iter().all(|member| partition.replicas.contains(member));
        if !is_held || members.len() < proposal.isr.len() || !members.contains(&id) {
            return Err(ProposalError::InvalidIsr);
        }
        let recovery = proposal.leader_recovery.ok_or(ProposalError::InvalidRecovery)?;
        let goes_back = partition.leader_recovery == LeaderRecovery::Recovered;
        if recovery == LeaderRecovery::Recovering && (goes_back || members.len() > 1) {
            return Err(ProposalError::InvalidRecovery);
        }
        Ok(recovery)
    }

    fn are_eligible(&self, partition: &Partition, proposal: &ProposedPartition) -> bool {
        let is_eligible = |(member, epoch): &(BrokerId, Option<BrokerEpoch>)| {
            let registered = self
                .image
                .cluster
                .broker(*member)
                .filter(|broker| broker.is_active() && broker.has_directory_of(partition));
            registered.is_some_and(|broker| epoch.is_none_or(|epoch| epoch == broker.epoch))
        };
        proposal.isr.iter().all(is_eligible)
    }
}
