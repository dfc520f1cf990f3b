//! Share groups and their state over sockets, on two brokers: the group is coordinated by one, its state kept by both.

use model::{ErrorCode, Uuid};
use testkit::eventually;
use wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteStateData, PartitionData,
};
use wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic,
};
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use wire::messages::share_group_heartbeat::ShareGroupHeartbeatRequest;

use crate::support::{Client, Node};

const PARTITIONS: i32 = 8;
const SETTINGS: [(&str, &str); 5] = [
    ("offsets.topic.num.partitions", "1"),
    ("offsets.topic.replication.factor", "1"),
    ("share.coordinator.state.topic.num.partitions", "2"),
    ("share.coordinator.state.topic.replication.factor", "1"),
    ("share.coordinator.state.topic.prune.interval.ms", "50"),
];

fn coordinator(client: &mut Client, key_type: i8, key: &str) -> Result<i32, i16> {
    let request = FindCoordinatorRequest {
        key_type,
        coordinator_keys: vec![key.into()],
        ..FindCoordinatorRequest::default()
    };
    let found = &client.call(6, &request).coordinators[0];
    (found.error_code == 0)
        .then_some(found.node_id)
        .ok_or(found.error_code)
}

fn create_topic(client: &mut Client) -> Uuid {
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: PARTITIONS,
        replication_factor: 1,
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    client.call(7, &request).topics[0].topic_id
}

/// The error, and how many partitions the member has.
fn heartbeat(client: &mut Client, member_epoch: i32) -> (i16, usize) {
    let request = ShareGroupHeartbeatRequest {
        group_id: "g".into(),
        member_id: "a".into(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names: Some(vec!["t".into()]),
    };
    let told = client.call(1, &request);
    let topics = told.assignment.iter().flat_map(|it| &it.topic_partitions);
    (told.error_code, topics.map(|topic| topic.partitions.len()).sum())
}

fn move_all_to(client: &mut Client, start_offset: i64) -> i16 {
    let partitions = (0..PARTITIONS).map(|partition_index| AlterShareGroupOffsetsRequestPartition {
        partition_index,
        start_offset,
    });
    let topic = AlterShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
        partitions: partitions.collect(),
    };
    client
        .call(
            0,
            &AlterShareGroupOffsetsRequest {
                group_id: "g".into(),
                topics: vec![topic],
            },
        )
        .error_code
}

/// Start offset and lag, where all partitions have the same.
fn standing(client: &mut Client) -> Option<(i64, i64)> {
    let topic = DescribeShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
        partitions: (0..PARTITIONS).collect(),
    };
    let group = DescribeShareGroupOffsetsRequestGroup {
        group_id: "g".into(),
        topics: Some(vec![topic]),
    };
    let told = client.call(1, &DescribeShareGroupOffsetsRequest { groups: vec![group] });
    let mut all = told.groups[0]
        .topics
        .first()?
        .partitions
        .iter()
        .map(|it| (it.start_offset, it.lag));
    all.next().filter(|first| all.all(|other| other == *first))
}

/// Where the logs of the state begin that a broker leads, together.
fn pruned(node: &Node) -> i64 {
    let earliest = |partition_index| ListOffsetsPartition {
        partition_index,
        current_leader_epoch: -1,
        timestamp: -2,
    };
    let topic = ListOffsetsTopic {
        name: model::SHARE_GROUP_STATE.into(),
        partitions: vec![earliest(0), earliest(1)],
    };
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: vec![topic],
        ..ListOffsetsRequest::default()
    };
    node.connect().call(7, &request).topics[0]
        .partitions
        .iter()
        .map(|it| it.offset.max(0))
        .sum()
}

#[test]
fn state_is_begun_moved_pruned_and_deleted_on_whichever_broker_keeps_it() {
    let first = Node::start(&SETTINGS);
    let mut client = first.connect();
    assert_eq!(coordinator(&mut client, 0, "g"), Ok(1));
    let mut second = first.another_broker("2", &SETTINGS);
    let topic = create_topic(&mut client);
    eventually(|| (heartbeat(&mut client, 0) == (0, PARTITIONS as usize)).then_some(()));
    let keepers = Vec::from_iter(
        (0..PARTITIONS).map(|index| coordinator(&mut client, 2, &format!("g:{topic}:{index}"))),
    );
    assert!(
        keepers.contains(&Ok(1)) && keepers.contains(&Ok(2)),
        "{keepers:?}"
    );
    assert_eq!(
        coordinator(&mut client, 2, "g"),
        Err(ErrorCode::InvalidRequest.code())
    );
    assert_eq!(standing(&mut client), Some((-1, -1)));

    assert_eq!(move_all_to(&mut client, 0), ErrorCode::NonEmptyGroup.code());
    assert_eq!(heartbeat(&mut client, -1), (0, 0));
    assert_eq!(move_all_to(&mut client, 0), 0);
    eventually(|| (pruned(&first) + pruned(&second) == i64::from(PARTITIONS)).then_some(()));
    second.restart();
    eventually(|| standing(&mut client).filter(|standing| *standing == (0, 0)));

    let deleted = client.call(
        2,
        &DeleteGroupsRequest {
            groups_names: vec!["g".into()],
        },
    );
    assert_eq!(deleted.results[0].error_code, 0);
    assert_eq!(standing(&mut client), Some((-1, -1)));
    assert_eq!(heartbeat(&mut client, 3).0, ErrorCode::GroupIdNotFound.code());
}

#[test]
fn who_asks_is_told_what_to_set_where_the_topic_of_the_state_cannot_be_made() {
    let node = Node::start(&SETTINGS[..2]);
    let mut client = node.connect();
    assert_eq!(coordinator(&mut client, 0, "g"), Ok(1));
    create_topic(&mut client);
    let topic = DescribeShareGroupOffsetsRequestTopic {
        topic_name: "t".into(),
        partitions: vec![0],
    };
    let group = DescribeShareGroupOffsetsRequestGroup {
        group_id: "g".into(),
        topics: Some(vec![topic]),
    };
    let told = &client
        .call(1, &DescribeShareGroupOffsetsRequest { groups: vec![group] })
        .groups[0];
    assert_eq!(told.error_code, ErrorCode::CoordinatorNotAvailable.code());
    let message = told.error_message.as_deref().unwrap();
    assert!(
        message.contains("Set share.coordinator.state.topic.replication.factor"),
        "{message}"
    );
}

#[test]
fn a_request_for_state_is_answered_for_no_more_partitions_than_a_group_can_have() {
    let node = Node::start(&SETTINGS);
    let mut partitions = vec![PartitionData::default(); 100_001];
    (0..)
        .zip(&mut partitions)
        .for_each(|(index, it)| it.partition = index);
    let request = DeleteShareGroupStateRequest {
        group_id: "g".into(),
        topics: vec![DeleteStateData {
            topic_id: Uuid([9; 16]),
            partitions,
        }],
    };
    assert_eq!(
        node.connect().call(0, &request).results[0].partitions.len(),
        100_000
    );
}
