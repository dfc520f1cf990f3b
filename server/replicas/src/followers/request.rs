//! The requests of a follower.

use broker_config::ReplicationConfig;
use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset};
use replication::{FetchRound, FollowerPosition};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState};
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};

use super::PartitionKey;
use super::leader::Counts;
use crate::replicas::HostedPartition;

/// The epoch of a request without a session.
const WITHOUT_SESSION: i32 = -1;

/// Who follows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Follower {
    pub(super) id: BrokerId,
    pub(super) epoch: Option<BrokerEpoch>,
}

impl Follower {
    fn state(self) -> ReplicaState {
        ReplicaState {
            replica_id: self.id.0,
            replica_epoch: self.epoch.map_or(-1, |epoch| epoch.0),
        }
    }
}

/// Asks for records.
pub(super) fn fetch(
    follower: Follower,
    round: &FetchRound<PartitionKey>,
    counts: Counts,
    settings: &ReplicationConfig,
) -> FetchRequest {
    let named = round.named.iter().map(|(key, position)| {
        let partition = FetchPartition {
            fetch_offset: position.log_end_offset.0,
            last_fetched_epoch: number(position.last_epoch),
            partition_max_bytes: settings.fetch_max_bytes,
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
        replica_id: follower.id.0,
        replica_state: follower.state(),
        max_wait_ms: i32::try_from(settings.fetch_wait_max_ms).unwrap_or(i32::MAX),
        min_bytes: settings.fetch_min_bytes,
        max_bytes: settings.fetch_response_max_bytes,
        session_id: round.session_id,
        session_epoch: round.epoch,
        topics: by_topic(named),
        forgotten_topics_data: forgotten,
        ..FetchRequest::default()
    }
}

/// Asks for nothing: tells that logs are durable up to where they say. The leader compares that as any other fetch.
pub(super) fn report(follower: Follower, durable: &[(PartitionKey, FollowerPosition)]) -> FetchRequest {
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
        replica_id: follower.id.0,
        replica_state: follower.state(),
        max_bytes: 0,
        session_epoch: WITHOUT_SESSION,
        topics: by_topic(named),
        ..FetchRequest::default()
    }
}

/// Asks a leader where its log begins (-2) or ends (-1).
pub(super) fn list_offsets(
    follower: Follower,
    partition: &HostedPartition,
    leader_epoch: LeaderEpoch,
    timestamp: i64,
) -> ListOffsetsRequest {
    let name = partition.topic_partition();
    ListOffsetsRequest {
        replica_id: follower.id.0,
        topics: vec![ListOffsetsTopic {
            name: (&*name.topic).into(),
            partitions: vec![ListOffsetsPartition {
                partition_index: name.partition,
                current_leader_epoch: leader_epoch.0,
                timestamp,
            }],
        }],
        ..ListOffsetsRequest::default()
    }
}

/// What both fetches say of a partition.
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
