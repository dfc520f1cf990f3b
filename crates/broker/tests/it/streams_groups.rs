//! The APIs of streams groups over sockets.

use model::ErrorCode;
use wire::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::find_coordinator::FindCoordinatorRequest;
use wire::messages::leave_group::LeaveGroupRequest;
use wire::messages::list_groups::ListGroupsRequest;
use wire::messages::streams_group_describe::{DescribedGroup, StreamsGroupDescribeRequest};
use wire::messages::streams_group_heartbeat::{
    Endpoint, KeyValue, StreamsGroupHeartbeatRequest as Heartbeat, Subtopology, TopicInfo, Topology,
};
use wire::messages::streams_group_topology_description_update::{
    StreamsGroupTopologyDescriptionUpdateRequest as Update, SubtopologyDescription, TopologyDescription,
};

use crate::groups::join as join_classic;
use crate::support::{Client, Node};

/// A broker whose groups serve, with the topic `t`.
pub(crate) fn serving(more: &[(&str, &str)]) -> (Node, Client) {
    let own = [
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.streams.initial.rebalance.delay.ms", "0"),
        ("offsets.topic.num.partitions", "1"),
        ("offsets.topic.replication.factor", "1"),
    ];
    let node = Node::start(&[&own, more].concat());
    let mut client = node.connect();
    let find = FindCoordinatorRequest {
        key: "g".into(),
        ..FindCoordinatorRequest::default()
    };
    assert_eq!(client.call(3, &find).error_code, 0);
    let create = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: "t".into(),
            num_partitions: 2,
            replication_factor: 1,
            ..CreatableTopic::default()
        }],
        timeout_ms: 10_000,
        ..CreateTopicsRequest::default()
    };
    assert_eq!(client.call(7, &create).topics[0].error_code, 0);
    (node, client)
}

fn beat(member_epoch: i32) -> Heartbeat {
    Heartbeat {
        group_id: "g".into(),
        member_id: "m".into(),
        member_epoch,
        ..Heartbeat::default()
    }
}

fn join(changelog: &str, replication_factor: i16) -> Heartbeat {
    let part = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["t".into()],
        state_changelog_topics: vec![TopicInfo {
            name: changelog.into(),
            replication_factor,
            ..TopicInfo::default()
        }],
        ..Subtopology::default()
    };
    Heartbeat {
        rebalance_timeout_ms: 10_000,
        topology: Some(Topology {
            epoch: 0,
            subtopologies: vec![part],
        }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        user_endpoint: Some(Endpoint {
            host: "h".into(),
            port: 1,
        }),
        ..beat(0)
    }
}

fn describe(client: &mut Client, version: i16) -> DescribedGroup {
    let request = StreamsGroupDescribeRequest {
        group_ids: vec!["g".into()],
        include_topology_description: version > 0,
        ..StreamsGroupDescribeRequest::default()
    };
    client.call(version, &request).groups.remove(0)
}

fn update() -> Update {
    Update {
        group_id: "g".into(),
        member_id: "m".into(),
        topology_epoch: 0,
        topology_description: TopologyDescription {
            subtopologies: vec![SubtopologyDescription::default()],
            global_stores: Vec::new(),
        },
    }
}

#[test]
fn an_application_gets_its_changelog_and_then_its_tasks_at_every_version() {
    for version in 0..=1 {
        let (_node, mut client) = serving(&[("group.streams.rack.aware.assignment.tags", "zone")]);
        let first = client.call(version, &join("c", 0));
        let statuses: Vec<i8> = first.status.iter().flatten().map(|it| it.status_code).collect();
        assert_eq!(statuses, [&[3][..], &[3, 6]][version as usize]);
        assert_eq!(first.acceptable_recovery_lag, [-1, 10_000][version as usize]);
        let second = client.call(version, &beat(first.member_epoch));
        assert_eq!(second.active_tasks.unwrap()[0].partitions, [0, 1]);
        let endpoints = second.partitions_by_user_endpoint.unwrap();
        assert_eq!(&*endpoints[0].active_partitions[0].topic, "t");
        let group = describe(&mut client, version);
        assert_eq!(
            (&*group.group_state, group.topology_description_status),
            ("Stable", version as i8)
        );
        let parts = group.topology.unwrap().subtopologies.unwrap();
        assert_eq!(parts[0].state_changelog_topics[0].partitions, 2);
        assert_eq!(
            client.call(0, &update()).error_code,
            ErrorCode::UnsupportedVersion.code()
        );
    }
}

#[test]
fn what_is_wrong_with_a_request_or_its_topics_is_said() {
    let (_node, mut client) = serving(&[]);
    let with_topology = Heartbeat {
        member_epoch: 1,
        ..join("c", 0)
    };
    let (mut tagged_twice, mut far_away) = (join("c", 0), join("c", 0));
    tagged_twice.client_tags = Some(vec![KeyValue::default(); 2]);
    far_away.user_endpoint.as_mut().unwrap().host = "h".repeat(256).into();
    for (request, expected) in [
        (tagged_twice, ErrorCode::InvalidRequest),
        (far_away, ErrorCode::InvalidRequest),
        (join("__consumer_offsets", 0), ErrorCode::StreamsInvalidTopology),
        (join("no name", 0), ErrorCode::StreamsInvalidTopology),
        (beat(0), ErrorCode::InvalidRequest),
        (with_topology, ErrorCode::InvalidRequest),
        (beat(1), ErrorCode::GroupIdNotFound),
    ] {
        assert_eq!(
            client.call(1, &request).error_code,
            expected.code(),
            "{request:?}"
        );
    }
    let told = client.call(1, &join("c", 3));
    for told in [client.call(1, &beat(told.member_epoch)), told] {
        assert!(
            told.status.unwrap()[0]
                .status_detail
                .contains("c; Creation failed: c (")
        );
        assert_eq!(told.heartbeat_interval_ms, 5_000);
    }
}

#[test]
fn a_group_changes_between_classic_and_streams_only_while_it_is_empty() {
    let (_node, mut client) = serving(&[]);
    let kind = |client: &mut Client| {
        client
            .call(5, &ListGroupsRequest::default())
            .groups
            .remove(0)
            .group_type
    };
    let delete = DeleteGroupsRequest {
        groups_names: vec!["g".into()],
    };
    for _ in 0..2 {
        let leave = LeaveGroupRequest {
            group_id: "g".into(),
            member_id: client.call(3, &join_classic("g", "")).member_id,
            ..LeaveGroupRequest::default()
        };
        assert_eq!(
            client.call(1, &join("c", 0)).error_code,
            ErrorCode::GroupIdNotFound.code()
        );
        assert_eq!(&*kind(&mut client), "classic");
        assert_eq!(client.call(2, &leave).error_code, 0);
        assert_eq!(client.call(1, &join("c", 0)).error_code, 0);
        let refused = client.call(3, &join_classic("g", "")).error_code;
        assert_eq!(refused, ErrorCode::InconsistentGroupProtocol.code());
        assert_eq!(
            client.call(2, &delete).results[0].error_code,
            ErrorCode::NonEmptyGroup.code()
        );
        assert_eq!(&*kind(&mut client), "streams");
        assert_eq!(client.call(1, &beat(-1)).error_code, 0);
    }
    assert_eq!(client.call(2, &delete).results[0].error_code, 0);
    assert_eq!(
        describe(&mut client, 1).error_code,
        ErrorCode::GroupIdNotFound.code()
    );
}

#[test]
fn a_description_that_was_asked_for_is_shown() {
    let (_node, mut client) = serving(&[("group.streams.topology.description.plugin.class", "any")]);
    assert!(client.call(1, &join("c", 0)).topology_description_required);
    assert_eq!(client.call(0, &update()).error_code, 0);
    let group = describe(&mut client, 1);
    assert_eq!(group.topology_description_status, 3);
    assert_eq!(group.topology_description, Some(update().topology_description));
}
