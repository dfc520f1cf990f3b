//! Replicated state machines on a partition: the groups and committed offsets of `__consumer_offsets`, the transactions of
//! `__transaction_state`, how far share groups are in `__share_group_state`.
//!
//! [`GroupShard`], [`TransactionShard`] and [`ShareShard`] are the whole of them; each is a [`Machine`]. A request is
//! decided on what is committed, on what is under way, and on who is in the room; what comes out is data: records to
//! append, and answers. Records change the state only when they are committed, and only then are the answers that depend
//! on them given:
//!
//! 1. `shard.join(now, request, token)` gives a [`Step`]: answers that can go out now, and [`Write`]s.
//! 2. The host appends each write as one batch, in the order of the steps, and says [`Machine::appended`], or
//!    [`Machine::append_failed`]. Other requests may be decided meanwhile. One that fails may take later ones along:
//!    [`Machine::is_withdrawn`].
//! 3. When the high watermark has passed, [`Machine::committed`] applies the records and gives the answers.
//! 4. At [`Machine::next_deadline`] the host calls [`Machine::tick`].
//!
//! What is here must not know versions of the protocol, clocks, sockets or threads.

mod batch;
mod catalog;
mod config;
mod consumer;
mod error;
mod group;
mod ledger;
mod machine;
mod queue;
mod record;
mod recorded;
mod request;
mod shard;
mod share;
mod share_state;
mod streams;
mod tally;
mod time;
mod transaction;
mod watch;

pub use batch::{EncodeBatchError, Passed, ValueVersions, encode_batch, encode_write};
pub use catalog::{Catalog, Matches, Timing, TopicShape};
pub use config::{GroupConfig, MigrationPolicy};
pub use consumer::{
    Assignor, ClassicOffer, ConsumerFact, ConsumerHeartbeat, ConsumerOwn, DescribedConsumer,
    DescribedConsumerGroup, GroupEpoch, Membership, PartitionId, Partitions, Plan, Planning, Resolved, Sight,
    Subscriber, TopicNames, Viewer, by_topic,
};
pub use error::{GroupError, NoUpgrade, WriteError};
pub use ledger::GroupType;
pub use machine::{Machine, Outcome};
pub use record::{DecodeRecordError, GroupMember, GroupMetadata, OffsetCommit, Record, RecordBytes};
pub use recorded::{Fact, HeldPartitions, Holding, MemberState, TargetEpoch};
pub use request::{
    Answer, CommitOffsets, DeleteOffsets, DescribedGroup, DescribedMember, FetchOffsets, FetchedOffset,
    FetchedTopic, GivenOffset, GroupFilter, GroupStanding, Heartbeat, JoinGroup, JoinRefused, Joined,
    JoinedMember, LeaveGroup, LeavingMember, LeftMember, ListedGroup, MetadataTooLarge, Newcomers,
    OffsetToCommit, Protocol, Rejoins, Stability, SubscribedTopic, SyncGroup, Synced, TopicToFetch,
    UnstableOffset,
};
pub use shard::{Cause, GroupEvent, GroupShard, Happening, Marker, Step, Write, abridged};
pub use share::{
    DescribedShareGroup, Errand, SHARE_ASSIGNOR, Setback, ShareFact, ShareHeartbeat, StatePartitions,
    StateTopic, StateTopics,
};
pub use share_state::{
    EpochStart, NOT_BEGUN, ShareAnswer, ShareConfig, ShareKey, ShareRecord, ShareShard, ShareState,
    ShareStateError, Snapshot, StateBatch, StateChange, StateEntry, StateRequest, Update,
};
pub use streams::{
    Copartitioned, DescribeTopology, DescribedStreamsGroup, DescribedWorker, Endpoint, Endpoints, HeldTasks,
    InternalTopic, InvalidTopology, Layout, Pairs, Progress, Role, Status, StreamsEpoch, StreamsFact,
    StreamsHeartbeat, StreamsMembership, StreamsPlan, StreamsPlanning, StreamsSettings, Subtopology, TaskId,
    TaskOffsets, Tasks, Topology, Worker, Workload, by_subtopology, read_topology,
};
pub use time::Now;
pub use transaction::{
    AddPartitions, Admissions, EndTransaction, Ending, InitProducer, Inquiry, ProducerIdentity, Transaction,
    TransactionAnswer, TransactionConfig, TransactionError, TransactionEvent, TransactionPartition,
    TransactionRecord, TransactionShard, TransactionState, TransactionVersion,
};
