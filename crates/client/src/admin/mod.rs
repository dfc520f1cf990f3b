//! Administration: one file per thing administered. All calls are methods of [`crate::Client`].
//!
//! A call that names several things answers for each; the call itself fails only where no broker could be asked.

mod acls;
mod balancing;
mod cluster;
mod configs;
mod credentials;
mod elections;
mod features;
mod group_description;
mod groups;
mod java;
mod leaders;
mod log_dirs;
mod many;
mod members;
mod offsets;
mod producers;
mod quorum;
mod quotas;
mod reassignments;
mod records;
mod remote_storage;
mod replicas;
mod restarts;
mod rights;
mod share_groups;
mod streams_groups;
mod tokens;
mod topic_ids;
mod topics;
mod transactions;
mod voters;

pub use balancing::{BalancingDescription, Drain};
pub use cluster::{ClusterDescription, ClusterNode};
pub use configs::{ConfigChange, ConfigDetail, ConfigEntry, ConfigResource, ConfigSource, ConfigSynonym};
pub use credentials::{CredentialChange, CredentialDescription};
pub use elections::{ElectionKind, ElectionOutcomes};
pub use features::{FeatureChange, FeaturesDescription};
pub use group_description::{GroupDescription, GroupMember, MemberAssignment};
pub use groups::ListedGroup;
pub use log_dirs::{LogDirDescription, ReplicaLogDirs, ReplicaOnDisk};
pub use members::MembersToRemove;
pub use offsets::{FoundOffset, FoundOffsets, OffsetSpec};
pub use producers::{AbortMarker, ActiveProducer};
pub use quorum::{QuorumDescription, QuorumReplica};
pub use quotas::{QuotaEntity, QuotaMatch};
pub use reassignments::{FactorChange, Reassignment};
pub use records::{DeletedRecords, RecordsToDelete};
pub use remote_storage::{RemoteLog, StorageDescription};
pub use replicas::ReplicaRecords;
pub use restarts::{NodeRelease, Releases, RestartObstacle};
pub use share_groups::ShareOffset;
pub use streams_groups::{StreamsGroupDescription, StreamsMember, StreamsTasks, Subtopology, TaskIds};
pub use tokens::{DelegationToken, NewToken, TokenHmac};
pub use topic_ids::OutcomesById;
pub use topics::{CreateMode, NewPartitions, NewTopic, PartitionDescription, TopicDescription};
pub use transactions::{FencingEpoch, TransactionDescription, TransactionFilter};
pub use voters::VoterEndpoint;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;
use wire::{Request, Str};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The result for each resource in a call, by name, in the order of the response.
pub type Outcomes<T> = Vec<(String, Result<T, BrokerError>)>;

/// The result for each partition in a call.
pub type PartitionOutcomes = BTreeMap<TopicPartition, Result<(), BrokerError>>;

impl Client {
    /// As [`Client::administer`], for what any node can answer.
    async fn ask_any<R: Request, T>(
        &self,
        what: &str,
        request: &R,
        read: impl Fn(R::Response) -> Result<T, BrokerError>,
    ) -> Result<T, ClientError> {
        self.retry(what, || async {
            let connection = self.to_any().await?;
            let response = connection.call(request, self.config().request_timeout).await?;
            read(response).map_err(|error| ClientError::broker(what, error))
        })
        .await
    }

    /// Asks the coordinator of a group until it answers for good; `check` finds the error in an answer.
    async fn ask_coordinator<R: Request>(
        &self,
        group: &str,
        what: &str,
        request: &R,
        check: impl Fn(&R::Response) -> Result<(), BrokerError>,
    ) -> Result<R::Response, ClientError> {
        self.retry(what, || self.ask_coordinator_once(group, what, request, &check))
            .await
    }

    async fn ask_coordinator_once<R: Request>(
        &self,
        group: &str,
        what: &str,
        request: &R,
        check: impl Fn(&R::Response) -> Result<(), BrokerError>,
    ) -> Result<R::Response, ClientError> {
        self.call_coordinator(group, request, |response| {
            check(response).map_err(|error| ClientError::broker(what, error))
        })
        .await
    }
}

/// The error of a whole call, where an answer has one.
fn checked(what: &str, code: i16) -> Result<(), ClientError> {
    BrokerError::check(code, None).map_err(|error| ClientError::broker(what, error))
}

/// The partitions that an answer names by their topics, in order.
fn in_order<'a>(topics: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for (name, indexes) in topics {
        let name: Arc<str> = Arc::from(&**name);
        partitions.extend(
            indexes
                .iter()
                .map(|index| TopicPartition::new(name.clone(), *index)),
        );
    }
    partitions.sort();
    partitions
}

/// What is said of partitions, gathered by their topics as requests have it.
fn by_topic<'a, T>(
    items: impl IntoIterator<Item = (&'a TopicPartition, T)>,
) -> impl Iterator<Item = (Str, Vec<T>)> {
    let mut topics: BTreeMap<&str, Vec<T>> = BTreeMap::new();
    for (partition, item) in items {
        topics.entry(&*partition.topic).or_default().push(item);
    }
    topics.into_iter().map(|(topic, items)| (Str::from(topic), items))
}
