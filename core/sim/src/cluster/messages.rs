//! What nodes and clients say to one another.

use bytes::Bytes;
use controller::{
    AlterPartitionReply, BrokerError, BrokerHeartbeat, BrokerRegistration, CreateTopic, HeartbeatReply,
    PlacedReplica, ProposedPartition,
};
use model::{BrokerEpoch, BrokerId, ErrorCode, Offset, TopicPartition};
use quorum::raft;
use replication::{Acks, FollowerFetch, FollowerPosition, InSyncProposal, LeadersMarks};
use storage::{EpochEnd, JournalKey};

/// A question to a node.
#[derive(Clone, Debug)]
pub(crate) enum Question {
    /// Of the quorum.
    Quorum(raft::Request),
    /// To the active controller: BrokerRegistration.
    Register(Box<BrokerRegistration>),
    /// To the active controller: BrokerHeartbeat.
    Beat(BrokerHeartbeat),
    /// To the active controller: AlterPartition.
    Alter {
        id: BrokerId,
        epoch: BrokerEpoch,
        proposals: Vec<ProposedPartition>,
    },
    /// To the active controller: AssignReplicasToDirs.
    Place {
        id: BrokerId,
        epoch: BrokerEpoch,
        replicas: Vec<PlacedReplica>,
    },
    /// To the active controller, by an administrator.
    Administer(Change),
    /// To a leader, by a follower; a leader that has nothing new may keep it for so long.
    Fetch {
        partitions: Vec<(JournalKey, FollowerFetch)>,
        max_wait_ms: i64,
    },
    /// To a leader, by a client.
    Produce {
        key: JournalKey,
        batch: Bytes,
        acks: Acks,
    },
}

/// What an administrator wants.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    CreateTopic(Box<CreateTopic>),
    DeleteTopic(&'static str),
    /// `min.insync.replicas` of the cluster.
    Minimum(usize),
    /// `durability` of a topic.
    Durability(&'static str, &'static str),
}

/// An answer.
#[derive(Clone, Debug)]
pub(crate) enum Answer {
    Quorum(raft::Response),
    Registered(Result<BrokerEpoch, BrokerError>),
    Beat(Result<HeartbeatReply, BrokerError>),
    Altered(Result<AlterPartitionReply, BrokerError>),
    /// The metadata will tell.
    Placed,
    /// Whether it was changed.
    Administered(bool),
    /// Another node decides, or none does. What was asked may have been decided all the same.
    NotController,
    Fetched(Vec<(JournalKey, Result<FetchedPartition, Refused>)>),
    /// Where the first record of the batch is; with acks=all once all are committed.
    Produced(Result<Offset, ErrorCode>),
}

/// What a leader says of one partition.
#[derive(Clone, Debug)]
pub(crate) struct FetchedPartition {
    pub(crate) records: Bytes,
    pub(crate) marks: LeadersMarks,
    pub(crate) diverging: Option<EpochEnd>,
}

/// Why it says nothing, and from where to where its log goes, which ListOffsets would tell.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refused {
    pub(crate) code: ErrorCode,
    pub(crate) start: Offset,
    pub(crate) end: Offset,
}

/// What an answer is an answer to: it travels with the question, and comes back to who asked.
#[derive(Clone, Debug)]
pub(crate) enum Flight {
    Quorum(raft::Flight),
    Register,
    Beat,
    Alter(Vec<(TopicPartition, InSyncProposal)>),
    Fetch(BrokerId),
    Report(BrokerId, Vec<(JournalKey, FollowerPosition)>),
    /// Nobody waits for the answer, or a client does.
    Client,
}

/// Names a question that waits for its answer.
pub(crate) type Ticket = u64;
