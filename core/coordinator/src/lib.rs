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
mod event;
mod group;
mod group_type;
mod ledger;
mod machine;
mod membership;
mod queue;
mod record;
mod recorded;
mod request;
mod shard;
mod share;
mod share_state;
mod step;
mod streams;
mod tally;
mod time;
mod topology;
mod transaction;
mod watch;

pub use batch::{EncodeBatchError, Passed, encode_batch, encode_write};
pub use catalog::{Catalog, Matches, StreamsSettings, Timing, TopicShape, TransactionVersion};
pub use config::{Assignor, GroupConfig, MigrationPolicy};
pub use consumer::{
    ConsumerHeartbeat, DescribedConsumer, DescribedConsumerGroup, Plan, Planning, Sight, Viewer,
};
pub use error::{GroupError, NoUpgrade, WriteError};
pub use event::{Cause, GroupEvent, Happening, abridged};
pub use group_type::GroupType;
pub use ledger::Marker;
pub use machine::{Machine, Outcome};
pub use membership::{Endpoints, Membership, StreamsMembership};
pub use record::{
    ClassicOffer, ConsumerFact, ConsumerOwn, DecodeRecordError, Endpoint, Fact, GroupEpoch, GroupMember,
    GroupMetadata, HeldPartitions, HeldTasks, Holding, MemberState, OffsetCommit, PartitionId, Partitions,
    ProducerIdentity, Protocol, Record, RecordBytes, Resolved, Role, ShareFact, StatePartitions, StateTopic,
    StateTopics, StreamsEpoch, StreamsFact, Subscriber, TargetEpoch, TaskId, Tasks, TopicNames,
    ValueVersions, Worker, Workload, by_subtopology, by_topic, read_topology,
};
pub use request::{
    Answer, CommitOffsets, DeleteOffsets, DescribedGroup, DescribedMember, Errand, FetchOffsets,
    FetchedOffset, FetchedTopic, GivenOffset, GroupFilter, GroupStanding, Heartbeat, JoinGroup, JoinRefused,
    Joined, JoinedMember, LeaveGroup, LeavingMember, LeftMember, ListedGroup, MetadataTooLarge, Newcomers,
    OffsetToCommit, Rejoins, Stability, SubscribedTopic, SyncGroup, Synced, TopicToFetch, UnstableOffset,
};
pub use shard::GroupShard;
pub use share::{DescribedShareGroup, SHARE_ASSIGNOR, Setback, ShareHeartbeat};
pub use share_state::{
    EpochStart, NOT_BEGUN, ShareAnswer, ShareConfig, ShareKey, ShareRecord, ShareShard, ShareState,
    ShareStateError, Snapshot, StateBatch, StateChange, StateEntry, StateRequest, Update,
};
pub use step::{Step, Write};
pub use streams::{
    DescribeTopology, DescribedStreamsGroup, DescribedWorker, Progress, StreamsHeartbeat, StreamsPlan,
    StreamsPlanning, TaskOffsets,
};
pub use time::Now;
pub use topology::{
    Copartitioned, InternalTopic, InvalidTopology, Layout, Pairs, Status, Subtopology, Topology,
};
pub use transaction::{
    AddPartitions, Admissions, EndTransaction, Ending, InitProducer, Inquiry, Transaction, TransactionAnswer,
    TransactionConfig, TransactionError, TransactionEvent, TransactionPartition, TransactionRecord,
    TransactionShard, TransactionState,
};
