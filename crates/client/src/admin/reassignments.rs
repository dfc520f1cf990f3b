//! Partitions that move to other brokers (KIP-455, KIP-860).

use std::collections::BTreeMap;

use model::TopicPartition;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};

use crate::admin::{PartitionOutcomes, by_topic};
use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// Whether a reassignment may leave a partition with more or fewer replicas than it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactorChange {
    /// It may.
    Allow,
    /// It is refused then.
    Refuse,
}

/// A partition on its way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reassignment {
    /// All that have a copy meanwhile: those of before and those of afterwards.
    pub replicas: Vec<i32>,
    /// Those that are new.
    pub adding: Vec<i32>,
    /// Those that go when the new ones are in sync.
    pub removing: Vec<i32>,
}

impl Reassignment {
    /// The replicas afterwards.
    pub fn target(&self) -> Vec<i32> {
        self.without(&self.removing)
    }

    /// The replicas before, which a cancellation goes back to.
    pub fn origin(&self) -> Vec<i32> {
        self.without(&self.adding)
    }

    fn without(&self, some: &[i32]) -> Vec<i32> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !some.contains(id)).collect()
    }
}

impl Client {
    /// Begins to move each partition to its replicas; `None` cancels the move that it is in.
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
        self.administer("moving partitions", &request, |response| {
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

    /// The partitions that move, among some or among all.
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
        self.administer("listing the partitions that move", &request, |response| {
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
