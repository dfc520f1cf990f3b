//! Elections of partition leaders that somebody asks for (KIP-183, KIP-460).

use std::collections::BTreeMap;

use model::{ErrorCode, TopicPartition};
use wire::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};

use crate::client::Client;
use crate::error::{BrokerError, ClientError};

/// The type of a leader election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionKind {
    /// Elect the preferred replica, the first in the assignment, if it is in the ISR.
    Preferred = 0,
    /// Elect any replica if the partition has no leader. Records that this replica lacks are lost.
    Unclean = 1,
}

/// The election result for each partition; `ELECTION_NOT_NEEDED` if it already has the right leader.
pub type ElectionOutcomes = BTreeMap<TopicPartition, Result<(), BrokerError>>;

impl Client {
    /// Elects leaders for the given partitions. If `partitions` is `None`, elects leaders for all partitions
    /// that need an election, and omits the others from the result.
    pub async fn elect_leaders(
        &self,
        kind: ElectionKind,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<ElectionOutcomes, ClientError> {
        let request = ElectLeadersRequest {
            election_type: kind as i8,
            topic_partitions: partitions.map(by_topic),
            timeout_ms: self.timeout_ms(),
        };
        self.administer("electing leaders", &request, |response| {
            BrokerError::check(response.error_code, None)?;
            let mut outcomes = ElectionOutcomes::new();
            for topic in response.replica_election_results {
                for partition in topic.partition_result {
                    let outcome =
                        BrokerError::check(partition.error_code, partition.error_message.as_deref());
                    if let Err(error) = &outcome
                        && error.code == ErrorCode::NotController
                    {
                        return Err(error.clone());
                    }
                    outcomes.insert(
                        TopicPartition::new(&*topic.topic, partition.partition_id),
                        outcome,
                    );
                }
            }
            Ok(outcomes)
        })
        .await
    }
}

fn by_topic(partitions: &[TopicPartition]) -> Vec<TopicPartitions> {
    super::by_topic(partitions.iter().map(|it| (it, it.partition)))
        .map(|(topic, partitions)| TopicPartitions { topic, partitions })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_asked_for_by_topic() {
        let partitions =
            [("b", 1), ("a", 0), ("b", 0)].map(|(topic, index)| TopicPartition::new(topic, index));
        let topics: Vec<_> = by_topic(&partitions)
            .into_iter()
            .map(|topic| (topic.topic.to_string(), topic.partitions))
            .collect();
        assert_eq!(topics, [("a".to_owned(), vec![0]), ("b".to_owned(), vec![1, 0])]);
    }
}
