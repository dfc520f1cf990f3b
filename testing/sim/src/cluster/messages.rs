//! What nodes and clients say to one another.

use std::sync::Arc;

use bytes::Bytes;
use controller::{
    AlterPartitionReply, BrokerError, BrokerHeartbeat, BrokerRegistration, CreatePartitions, CreateTopic,
    HeartbeatReply, PlacedReplica, ProposedPartition, Reassignment,
};
use coordinator::{
    AddPartitions, CommitOffsets, ConsumerHeartbeat, EndTransaction, Ending, GroupError, Heartbeat,
    InitProducer, JoinGroup, LeaveGroup, PartitionId, ProducerIdentity, ShareAnswer, ShareHeartbeat,
    ShareKey, StateRequest, StreamsHeartbeat, SyncGroup, TransactionAnswer, TransactionPartition,
    TransactionVersion,
};
use model::{BrokerEpoch, BrokerId, ErrorCode, LeaderEpoch, Offset, ProducerId, TopicPartition, Uuid};
use node::PartitionKey;
use node::follower::Report;
use node::markers::AttemptId;
use quorum::raft;
use replication::{Acks, InSyncProposal};
use share::{Acknowledgement, Acquired};
use storage::JournalKey;
use wire::messages::fetch::{FetchRequest, FetchResponse};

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
    /// To the active controller, for a producer that restarts.
    AllocateProducerIds,
    /// To the active controller, by an administrator.
    Administer(Change),
    /// To the leader of the quorum, by an operator or by a node for itself.
    Voters(quorum::Change),
    /// To a leader, by a follower.
    Fetch(FetchRequest),
    /// The same: ListOffsets, for the log start and end offsets.
    Bounds(PartitionKey, LeaderEpoch),
    /// To a leader, by a client.
    Produce {
        key: PartitionKey,
        batch: Bytes,
        acks: Acks,
    },
    /// To the coordinator of transactions.
    Transaction(OfTransaction),
    /// To a leader, by a producer with a transaction.
    Transact(Box<Transactional>),
    /// To a leader, by that coordinator: WriteTxnMarkers.
    Mark(Arc<Ending>, TopicPartition),
    /// To the coordinator of groups, by a member.
    Group(Box<OfGroup>),
    /// To the share coordinator.
    State(ShareKey, StateRequest),
    /// To a leader, by a member of the share group: ShareFetch.
    Acquire(JournalKey, Arc<str>),
    /// The same: ShareAcknowledge.
    Acknowledge(JournalKey, Arc<str>, Vec<Acknowledgement>),
}

impl Question {
    /// Whether it may still arrive when who asked has given up and gone on. Nothing in the protocol tells a member's late
    /// request from its next one, nor a late marker of the first protocol from that of the next transaction (KIP-1228).
    /// Nor what an operator wanted before from what is wanted now.
    pub(crate) fn may_be_late(&self) -> bool {
        match self {
            Question::Group(_) | Question::Voters(_) | Question::Administer(Change::Reassign(_)) => false,
            Question::Mark(ending, _) => ending.version == TransactionVersion::V2,
            _ => true,
        }
    }
}

/// What the coordinator of transactions is asked.
#[derive(Clone, Debug)]
pub(crate) enum OfTransaction {
    Init(InitProducer),
    Add(AddPartitions),
    /// Whether they were added.
    Verify(AddPartitions),
    End(EndTransaction),
}

/// Something for a partition that belongs to a transaction.
#[derive(Clone, Debug)]
pub(crate) struct Transactional {
    pub(crate) id: Arc<str>,
    pub(crate) producer: ProducerIdentity,
    pub(crate) version: TransactionVersion,
    pub(crate) tp: TopicPartition,
    pub(crate) written: Written,
}

/// What that is.
#[derive(Clone, Debug)]
pub(crate) enum Written {
    /// A batch for the topic of this id.
    Records(Uuid, Bytes),
    Offsets(CommitOffsets),
}

/// It waits at the leader while the coordinator is asked.
#[derive(Clone, Debug)]
pub(crate) struct Enlisting {
    pub(crate) ticket: Ticket,
    pub(crate) guard: node::verification::Guard,
    pub(crate) asked: Transactional,
}

/// What the coordinator of groups is asked.
#[derive(Clone, Debug)]
pub(crate) enum OfGroup {
    Join(JoinGroup),
    Sync(SyncGroup),
    Heartbeat(Heartbeat),
    Leave(LeaveGroup),
    Consumer(ConsumerHeartbeat),
    Share(ShareHeartbeat),
    Streams(StreamsHeartbeat),
    Commit(CommitOffsets),
}

/// What an administrator wants.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    CreateTopics(Vec<CreateTopic>),
    DeleteTopic(&'static str),
    CreatePartitions(CreatePartitions),
    /// `min.insync.replicas` of the cluster.
    Minimum(usize),
    /// `durability` of a topic.
    Durability(&'static str, &'static str),
    /// Enables tiered storage for a topic, or disables it and deletes the remote data.
    ToggleTiering(&'static str),
    Reassign(Reassignment),
    /// Any replica may lead a partition that has no leader.
    ElectUncleanly(TopicPartition),
    ElectPreferred(TopicPartition),
}

/// An answer.
#[derive(Clone, Debug)]
pub(crate) enum Answer {
    Quorum(raft::Response),
    /// To a request of the quorum: nothing listens.
    ConnectionRefused,
    Registered(Result<BrokerEpoch, BrokerError>),
    Beat(Result<HeartbeatReply, BrokerError>),
    Altered(Result<AlterPartitionReply, BrokerError>),
    /// The metadata will tell.
    Placed,
    /// Whether it was changed.
    Administered(bool),
    /// Another node decides, or none does. What was asked may have been decided all the same.
    NotController,
    Fetched(FetchResponse),
    Bounds(Offset, Offset),
    /// The first of a block.
    ProducerId(ProducerId),
    /// Where the first record of the batch is; with acks=all once all are committed.
    Produced(Result<Offset, ErrorCode>),
    /// It cannot be done here, or not now. No coordinator has decided anything for it.
    Elsewhere,
    /// This and the next ones with the epoch in which who answers leads its partition.
    Transaction(LeaderEpoch, TransactionAnswer),
    Group(LeaderEpoch, Box<coordinator::Answer>),
    /// To a heartbeat of the classic protocol.
    Alive(LeaderEpoch, Result<(), GroupError>),
    Acquired(LeaderEpoch, Vec<Acquired>),
    Acknowledged(LeaderEpoch),
    State(ShareAnswer),
}

/// What an answer is an answer to: it travels with the question, and comes back to who asked.
#[derive(Clone, Debug)]
pub(crate) enum Flight {
    Quorum(raft::Flight),
    Petition(Box<quorum::Petition>),
    Register,
    Lifecycle,
    Alter(Vec<(PartitionKey, InSyncProposal)>),
    Fetch(BrokerId),
    Report(BrokerId, Report),
    Enlist(Box<Enlisting>),
    Marker(AttemptId, TransactionPartition),
    /// One share partition of the persister's requests with this number.
    State(u64, PartitionId),
    /// A producer's batch of this number.
    Batch(u64),
    Client,
}

impl Flight {
    /// Whether both name the same request, of the kinds that a node abandons.
    pub(crate) fn is_same(&self, other: &Flight) -> bool {
        match (self, other) {
            (Flight::Fetch(leader), Flight::Fetch(other)) => leader == other,
            (Flight::Marker(id, _), Flight::Marker(other, _)) => id == other,
            _ => false,
        }
    }
}

/// Names a question that waits for its answer.
pub(crate) type Ticket = u64;
