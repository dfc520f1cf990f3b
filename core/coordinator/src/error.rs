//! Why a group refuses.

use model::ErrorCode;

/// Why a request to a group was refused. The host maps each to one error code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    /// The group's name is empty, where that is not allowed, or too long.
    #[error("group id must have 1 to 1024 bytes")]
    InvalidGroupId,
    /// The session time-out lies outside what the broker allows.
    #[error("session timeout must be between group.min.session.timeout.ms and group.max.session.timeout.ms")]
    InvalidSessionTimeout,
    /// No protocol that every member supports, or another type of protocol.
    #[error("the member's protocols are incompatible with those of the group")]
    InconsistentProtocol,
    /// The group does not know the member, or the group does not exist.
    #[error("unknown member id")]
    UnknownMember,
    /// The member must come again with the id that the answer carries (KIP-394).
    #[error("the member must rejoin with the assigned member id")]
    MemberIdRequired,
    /// A name that no record can hold.
    #[error("client id, group.instance.id, protocol type and protocol names must not exceed 32767 bytes")]
    NameTooLong,
    /// The group, or what all groups of the node hold, is as large as allowed.
    #[error("the group has reached its maximum size")]
    GroupFull,
    /// The offsets of this node take as much as they may.
    #[error(
        "new offsets are rejected because committed offsets reached their memory limit; delete unused \
         groups, lower offsets.retention.minutes, or add brokers"
    )]
    OffsetsFull,
    /// Another member now goes by the same `group.instance.id` (KIP-345).
    #[error("another member joined with the same group.instance.id")]
    FencedInstance,
    /// The request is of another generation than the group.
    #[error("the generation is not the group's current one")]
    IllegalGeneration,
    /// The members are joining again.
    #[error("the group is rebalancing")]
    RebalanceInProgress,
    /// Members are in it, or may be.
    #[error("the group is not empty; stop its members first")]
    NonEmptyGroup,
    /// There is no such group.
    #[error("group not found")]
    GroupNotFound,
    /// The group of that name is of another kind.
    #[error("the group is not a consumer group")]
    NoConsumerGroup,
    /// The same where a share group is asked for.
    #[error("the group is not a share group")]
    NoShareGroup,
    /// What was asked of the group before has to end first.
    #[error("a concurrent operation is changing the group; retry")]
    Busy,
    /// A classic group cannot become a consumer group while it has members.
    #[error("cannot upgrade the classic group to a consumer group because {0}")]
    NoUpgrade(#[from] NoUpgrade),
    /// A heartbeat of an epoch that the member is not at.
    #[error("the member epoch is fenced; the member must abandon its partitions and rejoin")]
    FencedMemberEpoch,
    /// The same in a streams group, of an epoch beyond the member's. Apache Kafka's tests know these words.
    #[error(
        "The streams group member has a greater member epoch ({0}) than the one known by the group coordinator \
         ({1}). The member must abandon all its partitions and rejoin."
    )]
    EpochAhead(i32, i32),
    /// A commit or a fetch of such an epoch.
    #[error("the member epoch is stale; retry after the next heartbeat")]
    StaleMemberEpoch,
    /// A static member whose predecessor has neither left nor expired.
    #[error("another member has this group.instance.id: stop it, or wait for its session to expire")]
    UnreleasedInstance,
    /// A commit in a version that could not be told [`GroupError::StaleMemberEpoch`].
    #[error("members that use the consumer protocol require OffsetCommit version 9 or later")]
    CommitTooOld,
    /// The group of that name is of another kind.
    #[error("the group is not a streams group")]
    NoStreamsGroup,
    /// A member brings another topology than its group has.
    #[error(
        "Topology updates are not supported yet. Stop the application and delete its group, or give it another \
         application.id."
    )]
    OtherTopology,
    /// A description of a topology that the group does not run. Apache Kafka's tests know these words.
    #[error("Topology epoch {0} does not match the group's current topology epoch {1}.")]
    OtherTopologyEpoch(i32, i32),
    /// A member claims a task that the topology does not have.
    #[error("the member names a task that does not exist in the topology")]
    UnknownTask,
    /// This shard gave up its partition.
    #[error("this broker is no longer the coordinator")]
    NotCoordinator,
    /// What the request decided could not be made durable.
    #[error("cannot write to __consumer_offsets: {0}")]
    Write(#[from] WriteError),
}

/// Why a classic group with members stays one. Apache Kafka's tests know these words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoUpgrade {
    /// `group.consumer.migration.policy`.
    #[error("online upgrade is disabled")]
    Disabled,
    /// Its members are no consumers.
    #[error("the group does not use the consumer embedded protocol")]
    OtherProtocol,
    /// What they say cannot be read.
    #[error("the embedded consumer protocol is malformed")]
    Malformed,
    /// Assignments carry more than partitions.
    #[error(
        "an unsupported custom assignor is in use. Please refer to the documentation or switch to a \
         default assignor before re-attempting the upgrade"
    )]
    CustomAssignor,
    /// More than a consumer group may hold.
    #[error("the group size exceeds the consumer group maximum size")]
    TooLarge,
}

/// Why records did not get into the log, or not in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// This broker does not lead the partition any more.
    #[error("not the leader of the partition")]
    NotLeader,
    /// Fewer replicas are in sync than `min.insync.replicas` asks for.
    #[error("not enough in-sync replicas")]
    NotEnoughReplicas,
    /// The records are written, but were timed out waiting for replication. They may still take effect.
    #[error("timed out waiting for replication")]
    TimedOut,
    /// The records do not fit into one batch.
    #[error("the batch exceeds the topic's max.message.bytes or segment.bytes")]
    TooLarge,
    /// The log knows a newer epoch of their producer.
    #[error("fenced by a newer producer epoch")]
    ProducerFenced,
    /// The log has a marker of a newer coordinator of their transaction.
    #[error("fenced by a newer transaction coordinator")]
    CoordinatorFenced,
    /// The log directory failed.
    #[error("the log directory failed")]
    Storage,
}

impl WriteError {
    /// Its code in a response of the group or share coordinator.
    pub fn code(self) -> ErrorCode {
        match self {
            WriteError::NotLeader | WriteError::Storage => ErrorCode::NotCoordinator,
            WriteError::NotEnoughReplicas | WriteError::TimedOut => ErrorCode::CoordinatorNotAvailable,
            WriteError::ProducerFenced => ErrorCode::InvalidProducerEpoch,
            WriteError::CoordinatorFenced => ErrorCode::TransactionCoordinatorFenced,
            WriteError::TooLarge => ErrorCode::UnknownServerError,
        }
    }
}
