//! What nodes of a quorum say to one another, without versions and without names of topics.

use std::sync::Arc;

use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset, Uuid};
use wire::internal::raft::Endpoint;

/// A replica of the metadata log: a node, and the directory that holds its log. The zero directory is one that nobody
/// told of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaKey {
    /// `node.id`.
    pub id: BrokerId,
    /// `directory.id` of the metadata log.
    pub directory_id: Uuid,
}

impl ReplicaKey {
    /// Whether both may be the same replica: a new disk is another one, where both directories are known.
    pub fn is_same(self, other: ReplicaKey) -> bool {
        let known = self.directory_id != Uuid::ZERO && other.directory_id != Uuid::ZERO;
        self.id == other.id && (!known || self.directory_id == other.directory_id)
    }
}

/// An end in the log: the epoch of the last record before it, and the offset behind that record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPoint {
    /// The epoch; logs are compared by it first.
    pub epoch: LeaderEpoch,
    /// The offset.
    pub offset: Offset,
}

/// A node that can be asked, and where it listens.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// `node.id`; [`BrokerId::NONE`] for an address of `controller.quorum.bootstrap.servers`.
    pub id: BrokerId,
    /// Its listeners for controllers.
    pub endpoints: Arc<[Endpoint]>,
}

impl Node {
    /// Where it listens for who goes by the name of a listener: under that, else wherever it does.
    pub fn endpoint(&self, listener: &str) -> Option<&Endpoint> {
        let named = self.endpoints.iter().find(|endpoint| &*endpoint.name == listener);
        named.or_else(|| self.endpoints.first())
    }
}

/// A question to another node.
#[derive(Clone, Debug, PartialEq)]
pub enum Request {
    /// Vote 52.
    Vote(Candidacy),
    /// BeginQuorumEpoch 53: the sender leads.
    Begin {
        /// The epoch it leads in.
        epoch: LeaderEpoch,
        /// The sender.
        leader: Node,
    },
    /// EndQuorumEpoch 54: the sender leads no more.
    End {
        /// The epoch it led in.
        epoch: LeaderEpoch,
        /// The sender.
        leader_id: BrokerId,
        /// Who should stand for election, the best first.
        successors: Vec<BrokerId>,
    },
    /// Fetch 1.
    Fetch(Fetch),
    /// FetchSnapshot 59.
    FetchSnapshot {
        /// The leader's epoch, as the sender knows it.
        epoch: LeaderEpoch,
        /// Who asks.
        replica: ReplicaKey,
        /// Which snapshot.
        snapshot: LogPoint,
        /// From which byte on.
        position: u64,
    },
}

/// Who asks for a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidacy {
    /// The epoch it wants to lead in; of a pre-vote the one it is in.
    pub epoch: LeaderEpoch,
    /// The candidate.
    pub candidate: ReplicaKey,
    /// Whose vote it asks for: a node with another disk is not that voter.
    pub voter: ReplicaKey,
    /// The end of its log.
    pub end: LogPoint,
    /// Only a question whether it would be elected (KIP-996).
    pub is_pre_vote: bool,
}

/// What a replica asks the leader for. The offset says how much it has on stable storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetch {
    /// The leader's epoch, as the sender knows it; [`LeaderEpoch::NONE`] if it looks for the leader.
    pub epoch: LeaderEpoch,
    /// The sender.
    pub replica: ReplicaKey,
    /// The end of its log.
    pub end: LogPoint,
    /// The watermark it knows: a leader that knows a higher one answers at once (KIP-1166).
    pub high_watermark: Offset,
    /// How long the answer may take.
    pub max_wait_ms: i64,
}

/// Why a node does not do what it was asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// FENCED_LEADER_EPOCH: the sender is behind.
    FencedEpoch,
    /// UNKNOWN_LEADER_EPOCH: the sender is ahead.
    UnknownEpoch,
    /// NOT_LEADER_OR_FOLLOWER: somebody else leads, or nobody.
    NotLeader,
    /// INVALID_REQUEST: two leaders in one epoch, a sender that asks itself, or one that means another voter.
    Invalid,
    /// SNAPSHOT_NOT_FOUND.
    NoSnapshot,
}

/// What every answer begins with.
#[derive(Clone, Debug, PartialEq)]
pub struct Standing {
    /// Why not, if not.
    pub refusal: Option<Refusal>,
    /// The epoch of the node that answers.
    pub epoch: LeaderEpoch,
    /// Who leads in it, if that is known.
    pub leader: Option<Node>,
}

/// An answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Response {
    /// Where the other node stands.
    pub standing: Standing,
    /// What was asked for.
    pub body: Body,
}

/// What an answer says beyond the standing.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// Nothing: to a refusal, to Begin and to End.
    Nothing,
    /// To a candidate.
    Vote {
        /// Whether it has the vote.
        is_granted: bool,
    },
    /// Batches behind the asker's end, whole ones; none when nothing came in time.
    Records {
        /// The leader's watermark.
        high_watermark: Offset,
        /// The batches.
        records: Bytes,
    },
    /// The logs part: the leader's end of the asker's epoch, or of the one before it.
    Diverging(LogPoint),
    /// What the asker lacks is in a snapshot only.
    Snapshot(LogPoint),
    /// A part of a snapshot.
    SnapshotPart {
        /// The size of the whole.
        size: u64,
        /// From which byte on.
        position: u64,
        /// The bytes.
        bytes: Bytes,
    },
}
