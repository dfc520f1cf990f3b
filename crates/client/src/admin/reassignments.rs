//! Partitions that move to other brokers (KIP-455, KIP-860).

use std::collections::BTreeMap;

use model::TopicPartition;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};

use super::{PartitionOutcomes, by_topic};
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// Whether a reassignment may change a partition's replication factor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactorChange {
    /// Allow the change.
    Allow,
    /// Reject a reassignment that would change it.
    Refuse,
}

/// A partition reassignment in progress.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// The current replicas: the union of the original and the target replicas.
    pub replicas: Vec<i32>,
    /// The replicas being added.
    pub adding: Vec<i32>,
    /// The replicas to be removed once the new ones are in sync.
    pub removing: Vec<i32>,
}

impl Reassignment {
    /// Returns the target replicas.
    pub fn target(&self) -> Vec<i32> {
        self.without(&self.removing)
    }

    /// Returns the original replicas, which a cancellation restores.
    pub fn origin(&self) -> Vec<i32> {
        self.without(&self.adding)
    }

    fn without(&self, some: &[i32]) -> Vec<i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !some.contains(id)).collect()
    }
}

impl Client {
    /// Starts reassigning each partition to the given replicas. `None` cancels the partition's reassignment.
    pub async fn alter_partition_reassignments(
        &self,
        targets: &BTreeMap<TopicPartition, Option<Vec<i32>>>,
        factor: FactorChange,
    ) -> Result<PartitionOutcomes, ClientError> {
        let topics = by_topic(targets.iter().map(|(partition, replicas)| {
            let wanted = ReassignablePartition {
                partition_index: partition.partition,
                replicas: replicas.clone(),
            };
            (partition, wanted)
        }));
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.timeout_ms(),
            allow_replication_factor_change: factor == FactorChange::Allow,
            topics: topics
                .map(|(name, partitions)| ReassignableTopic { name, partitions })
                .collect(),
        };
        self.administer("reassigning partitions", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())?;
            let mut outcomes = PartitionOutcomes::new();
            for topic in response.responses {
                for it in topic.partitions {
                    outcomes.insert(
                        TopicPartition::new(&*topic.name, it.partition_index),
                        BrokerError::check(it.error_code, it.error_message.as_deref()),
                    );
                }
            }
            Ok(outcomes)
        })
        .await
    }

    /// Lists the reassignments in progress for the given partitions, or for all if `partitions` is `None`.
    pub async fn list_partition_reassignments(
        &self,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<BTreeMap<TopicPartition, Reassignment>, ClientError> {
        let topics = partitions.map(|partitions| {
            by_topic(partitions.iter().map(|it| (it, it.partition)))
                .map(|(name, partition_indexes)| ListPartitionReassignmentsTopics {
                    name,
                    partition_indexes,
                })
                .collect()
        });
        let request = ListPartitionReassignmentsRequest {
            timeout_ms: self.timeout_ms(),
            topics,
        };
        self.query_controller("listing partition reassignments", &request, |response| {
            BrokerError::check(response.error_code, response.error_message.as_deref())?;
            let mut moving = BTreeMap::new();
            for topic in response.topics {
                for it in topic.partitions {
                    let reassignment = Reassignment {
                        replicas: it.replicas,
                        adding: it.adding_replicas,
                        removing: it.removing_replicas,
                    };
                    moving.insert(
                        TopicPartition::new(&*topic.name, it.partition_index),
                        reassignment,
                    );
                }
            }
            Ok(moving)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_knows_where_it_comes_from_and_where_it_goes() {
        let moving = Reassignment {
            replicas: vec![4, 2, 1],
            adding: vec![4],
            removing: vec![1],
        };
        assert_eq!((moving.origin(), moving.target()), (vec![2, 1], vec![4, 2]));
    }
}
