//! The answers of Fetch.

use std::collections::BTreeSet;

use broker_replicas::{FetchAnswer, PartitionAnswer, PartitionError, TopicKey};
use model::acl::Operation;
use model::{ErrorCode, Uuid};
use node::follower::tier;
use replication::{FetchRefused, Fetched};
use wire::Records;
use wire::messages::fetch::{
    AbortedTransaction, EpochEndOffset, FetchRequest, FetchResponse, FetchTopic, FetchableTopicResponse,
    LeaderIdAndEpoch, PartitionData,
};

use crate::handlers::data::guide::{Guide, Named};

/// The first version that names the leader to who asked the wrong broker (KIP-951).
const LEADER_VERSION: i16 = 16;

/// The partitions of a topic that follow one another stand together.
pub(super) fn response(answer: FetchAnswer, guide: &Guide) -> FetchResponse {
    let mut topics: Vec<FetchableTopicResponse> = Vec::new();
    let mut leaders = BTreeSet::new();
    let is_for_follower = answer.is_for_follower;
    for answer in answer.partitions {
        let PartitionAnswer {
            key,
            result,
            preferred_read_replica,
        } = answer;
        let (name, id) = match &key.topic {
            TopicKey::Name(name) => (&**name, Uuid::ZERO),
            TopicKey::Id(id) => ("", *id),
        };
        let named = match &key.topic {
            TopicKey::Name(name) => Named::Name(name),
            TopicKey::Id(id) => Named::Id(*id),
        };
        let mut data = match result {
            Ok(fetched) => found(key.partition, fetched, is_for_follower),
            Err(PartitionError::Unknown) => failed(key.partition, guide.missing(named, key.partition)),
            // The round knew no name to ask the rules for.
            Err(PartitionError::UnknownId) => {
                let refused = guide.allows(Operation::Read, named).err();
                failed(
                    key.partition,
                    refused.unwrap_or_else(|| guide.missing(named, key.partition)),
                )
            }
            Err(error) => refused(key.partition, &error),
        };
        data.preferred_read_replica = preferred_read_replica.map_or(-1, |id| id.0);
        if guide.version >= LEADER_VERSION
            && is_led_elsewhere(&data)
            && let Some((leader, epoch)) = guide.leader(named, key.partition)
        {
            data.current_leader = LeaderIdAndEpoch {
                leader_id: leader.0,
                leader_epoch: epoch.0,
            };
            leaders.insert(leader);
        }
        match topics.last_mut() {
            Some(topic) if *topic.topic == *name && topic.topic_id == id => topic.partitions.push(data),
            _ => topics.push(FetchableTopicResponse {
                topic_id: id,
                topic: name.into(),
                partitions: vec![data],
            }),
        }
    }
    FetchResponse {
        error_code: answer.error.map_or(0, |error| error.code() as i16),
        session_id: answer.session_id,
        responses: topics,
        node_endpoints: guide.places(&leaders),
        ..FetchResponse::default()
    }
}

/// Whether the client has to ask another broker, or this one in a newer epoch.
fn is_led_elsewhere(data: &PartitionData) -> bool {
    let codes = [ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch];
    codes.iter().any(|code| *code as i16 == data.error_code)
}

fn found(index: i32, fetched: Fetched, is_for_follower: bool) -> PartitionData {
    let aborted = fetched.aborted.map(|aborted| {
        let transactions = aborted.iter().map(|aborted| AbortedTransaction {
            producer_id: aborted.producer_id.0,
            first_offset: aborted.first_offset.0,
        });
        transactions.collect()
    });
    let diverging = fetched.diverging.map(|end| EpochEndOffset {
        epoch: end.leader_epoch.0,
        end_offset: end.end_offset.0,
    });
    let mut data = PartitionData {
        partition_index: index,
        high_watermark: fetched.seen.high_watermark.0,
        last_stable_offset: fetched.seen.last_stable_offset.0,
        log_start_offset: fetched.seen.log_start_offset.0,
        aborted_transactions: aborted,
        records: Some(fetched.records),
        diverging_epoch: diverging.unwrap_or_default(),
        ..PartitionData::default()
    };
    tier::write_marks(&mut data, fetched.seen.tier.filter(|_| is_for_follower));
    data
}

fn refused(index: i32, error: &PartitionError) -> PartitionData {
    let mut data = failed(index, error.code());
    if let PartitionError::Refused(FetchRefused::MovedToTier(generation, state)) = error {
        tier::write_remote_state(&mut data, *generation, state);
    }
    data
}

/// Offsets are unknown where there is an error; the records are empty, for clients that cannot read null.
fn failed(index: i32, code: ErrorCode) -> PartitionData {
    let is_unknown = matches!(
        code,
        ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::InvalidTopicException
            | ErrorCode::TopicAuthorizationFailed
    );
    PartitionData {
        partition_index: index,
        error_code: code as i16,
        high_watermark: -1,
        // Null is said by a log, and an empty list by who does not know one.
        aborted_transactions: is_unknown.then(Vec::new),
        records: Some(Records::empty()),
        ..PartitionData::default()
    }
}

pub(super) fn refuse_all(request: &FetchRequest, code: ErrorCode) -> FetchResponse {
    let topic = |topic: &FetchTopic| FetchableTopicResponse {
        topic_id: topic.topic_id,
        topic: topic.topic.clone(),
        partitions: topic
            .partitions
            .iter()
            .map(|asked| failed(asked.partition, code))
            .collect(),
    };
    FetchResponse {
        responses: request.topics.iter().map(topic).collect(),
        ..FetchResponse::default()
    }
}
