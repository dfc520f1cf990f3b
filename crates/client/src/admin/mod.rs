//! Administration: one file per thing administered. All calls are methods of [`crate::Client`].
//!
//! A call that names several things answers for each; the call itself fails only where no broker could be asked.

mod acls;
mod cluster;
mod configs;
mod credentials;
mod elections;
mod features;
mod group_description;
mod groups;
mod log_dirs;
mod offsets;
mod producers;
mod quorum;
mod quotas;
mod records;
mod share_groups;
mod streams_groups;
mod tokens;
mod topics;
mod transactions;
mod voters;

pub use cluster::{ClusterDescription, ClusterNode};
pub use configs::{ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, ConfigSynonym};
pub use credentials::{CredentialChange, CredentialDescription};
pub use elections::{ElectionKind, ElectionOutcomes};
pub use features::{FeatureChange, FeaturesDescription};
pub use group_description::{GroupDescription, GroupMember, MemberAssignment};
pub(crate) use groups::Committer;
pub use groups::{CommittedOffset, ListedGroup};
pub use log_dirs::{LogDirDescription, ReplicaOnDisk};
pub use offsets::{FoundOffset, FoundOffsets, OffsetSpec};
pub use producers::{AbortMarker, ActiveProducer};
pub use quorum::{QuorumDescription, QuorumReplica};
pub use quotas::{QuotaEntity, QuotaMatch};
pub use records::{DeletedRecords, RecordsToDelete};
pub use share_groups::ShareOffset;
pub use streams_groups::{StreamsGroupDescription, StreamsMember, StreamsTasks, Subtopology, TaskIds};
pub use tokens::{DelegationToken, NewToken, TokenHmac};
pub use topics::{CreateMode, NewTopic, PartitionDescription, TopicDescription};
pub use transactions::{TransactionDescription, TransactionFilter};
pub use voters::VoterEndpoint;

use crate::error::BrokerError;

/// The outcome for each thing that a call named, in the order of the answer.
pub type Outcomes<T> = Vec<(String, Result<T, BrokerError>)>;
