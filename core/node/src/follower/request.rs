//! The requests of a follower. Kafka: `RemoteLeaderEndPoint`.

use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicPartition};
use replication::{FetchRound, FollowerPosition};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use super::Counts;
use crate::PartitionKey;

/// The session epoch of a request without a session.
const WITHOUT_SESSION: i32 = -1;

/// The `replica.fetch.*` settings.
#[derive(Clone, Copy, Debug)]
pub struct FetchSettings {
    /// `replica.fetch.wait.max.ms`.
    pub max_wait_ms: i64,
    /// `replica.fetch.min.bytes`.
    pub min_bytes: i32,
    /// `replica.fetch.max.bytes`.
    pub partition_max_bytes: i32,
    /// `replica.fetch.response.max.bytes`.
    pub response_max_bytes: i32,
    /// `replica.fetch.backoff.ms`.
    pub backoff_ms: i64,
}

/// The broker that fetches.
#[derive(Clone, Copy, Debug)]
pub struct Follower {
    /// Its id.
    pub id: BrokerId,
    /// Its broker epoch.
    pub epoch: Option<BrokerEpoch>,
}

impl Follower {
    fn request(self) -> FetchRequest {
        FetchRequest {
            replica_id: self.id.0,
            replica_state: ReplicaState {
                replica_id: self.id.0,
                replica_epoch: self.epoch.map_or(-1, |epoch| epoch.0),
            },
            ..FetchRequest::default()
        }
    }

    pub(super) fn fetch(
        self,
        round: &FetchRound<PartitionKey>,
        counts: Counts,
        settings: &FetchSettings,
    ) -> FetchRequest {
        let named = round.named.iter().map(|(key, position)| {
            let partition = FetchPartition {
                fetch_offset: position.log_end_offset.0,
                last_fetched_epoch: number(position.last_epoch),
                partition_max_bytes: settings.partition_max_bytes,
                durable_end_offset: match counts {
                    Counts::DurableEnd => position.counted_end.0,
                    Counts::FetchOffset => -1,
                },
                ..partition(key.1, position)
            };
            (*key, partition)
        });
        let mut forgotten: Vec<ForgottenTopic> = Vec::new();
        for (topic_id, index) in &round.forgotten {
            match forgotten.last_mut().filter(|topic| topic.topic_id == *topic_id) {
                Some(topic) => topic.partitions.push(*index),
                None => forgotten.push(ForgottenTopic {
                    topic_id: *topic_id,
                    partitions: vec![*index],
                    ..ForgottenTopic::default()
                }),
            }
        }
        FetchRequest {
            max_wait_ms: i32::try_from(settings.max_wait_ms).unwrap_or(i32::MAX),
            min_bytes: settings.min_bytes,
            max_bytes: settings.response_max_bytes,
            session_id: round.session_id,
            session_epoch: round.epoch,
            topics: by_topic(named),
            forgotten_topics_data: forgotten,
            ..self.request()
        }
    }

    /// A fetch of no bytes from the durable ends. The leader checks it for divergence like any other.
    pub(super) fn report(self, durable: &[(PartitionKey, FollowerPosition)]) -> FetchRequest {
        let named = durable.iter().map(|(key, position)| {
            let partition = FetchPartition {
                fetch_offset: position.counted_end.0,
                last_fetched_epoch: number(position.last_counted_epoch),
                durable_end_offset: position.counted_end.0,
                ..partition(key.1, position)
            };
            (*key, partition)
        });
        FetchRequest {
            max_bytes: 0,
            session_epoch: WITHOUT_SESSION,
            topics: by_topic(named),
            ..self.request()
        }
    }

    /// The requests for a leader's log start offset and log end offset.
    pub fn list_bounds(self, name: &TopicPartition, leader_epoch: LeaderEpoch) -> [ListOffsetsRequest; 2] {
        const EARLIEST: i64 = -2;
        const LATEST: i64 = -1;
        [EARLIEST, LATEST].map(|timestamp| ListOffsetsRequest {
            replica_id: self.id.0,
            topics: vec![ListOffsetsTopic {
                name: (&*name.topic).into(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: name.partition,
                    current_leader_epoch: leader_epoch.0,
                    timestamp,
                }],
            }],
            ..ListOffsetsRequest::default()
        })
    }
}

/// The fields that fetches and reports share.
fn partition(index: i32, position: &FollowerPosition) -> FetchPartition {
    FetchPartition {
        partition: index,
        current_leader_epoch: position.following.leader_epoch.0,
        log_start_offset: position.log_start_offset.max(Offset::ZERO).0,
        ..FetchPartition::default()
    }
}

fn number(epoch: Option<LeaderEpoch>) -> i32 {
    epoch.unwrap_or(LeaderEpoch::NONE).0
}

fn by_topic(partitions: impl Iterator<Item = (PartitionKey, FetchPartition)>) -> Vec<FetchTopic> {
    let mut topics: Vec<FetchTopic> = Vec::new();
    for ((topic_id, _), partition) in partitions {
        match topics.last_mut().filter(|topic| topic.topic_id == topic_id) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(FetchTopic {
                topic_id,
                partitions: vec![partition],
                ..FetchTopic::default()
            }),
        }
    }
    topics
}
