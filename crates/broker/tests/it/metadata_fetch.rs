//! Requests for the metadata log: the size of responses (KIP-1219), and the partition that they name.

use model::{CLUSTER_METADATA, ErrorCode, Uuid};
use wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use wire::messages::vote::{VoteRequest, VoteRequestPartitionData, VoteRequestTopicData};
use wire::records::batches;

use crate::support::Node;

#[test]
fn the_controller_keeps_to_max_bytes_but_sends_at_least_one_batch() {
    let node = Node::start(&[]);
    let mut client = testkit::Client::connect(node.address_of("CONTROLLER"));
    let mut fetch = |current_leader_epoch: i32, max_bytes: i32| -> PartitionData {
        let request = FetchRequest {
            max_bytes,
            topics: vec![FetchTopic {
                topic_id: Uuid::METADATA_TOPIC,
                partitions: vec![FetchPartition {
                    current_leader_epoch,
                    last_fetched_epoch: 0,
                    ..FetchPartition::default()
                }],
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        };
        client.call(17, &request).responses.remove(0).partitions.remove(0)
    };
    let epoch = fetch(0, 1).current_leader.leader_epoch;
    let mut sizes = |max_bytes: usize| -> Vec<usize> {
        let records = fetch(epoch, max_bytes.try_into().unwrap()).records.unwrap();
        let records = records.to_bytes().unwrap();
        batches(&records).map(|it| it.unwrap().bytes().len()).collect()
    };
    let all = sizes(1 << 20);
    assert!(all.len() > 2, "{all:?}");
    assert_eq!(sizes(1), all[..1]);
    assert_eq!(sizes(all[0] + all[1]), all[..2]);
}

#[test]
fn requests_of_the_quorum_are_refused_for_any_other_partition() {
    let node = Node::start(&[]);
    let mut client = testkit::Client::connect(node.address_of("CONTROLLER"));
    let fetch = FetchRequest {
        topics: vec![FetchTopic {
            topic_id: Uuid::METADATA_TOPIC,
            partitions: vec![FetchPartition {
                partition: 1,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    assert_eq!(
        client.call(17, &fetch).error_code,
        ErrorCode::InvalidRequest.code()
    );
    let vote = VoteRequest {
        topics: vec![VoteRequestTopicData {
            topic_name: CLUSTER_METADATA.into(),
            partitions: vec![VoteRequestPartitionData {
                partition_index: 1,
                ..VoteRequestPartitionData::default()
            }],
        }],
        ..VoteRequest::default()
    };
    assert_eq!(
        client.call(0, &vote).error_code,
        ErrorCode::UnknownTopicOrPartition.code()
    );
}
