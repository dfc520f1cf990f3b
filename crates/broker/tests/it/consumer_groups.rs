//! Groups of the consumer protocol over sockets.

use bytes::Bytes;
use model::ErrorCode;
use wire::messages::consumer_group_describe::ConsumerGroupDescribeRequest;
use wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest as Heartbeat;

use crate::groups::join as join_classic;
use crate::streams_groups::serving;

fn join(assignor: Option<&str>) -> Heartbeat {
    Heartbeat {
        group_id: "g".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 10_000,
        subscribed_topic_names: Some(vec!["t".into()]),
        server_assignor: assignor.map(Into::into),
        topic_partitions: Some(Vec::new()),
        ..Heartbeat::default()
    }
}

#[test]
fn a_member_is_assigned_by_the_assignor_that_it_names_at_every_version() {
    for (version, named, used) in [(0, None, "uniform"), (1, Some("range"), "range")] {
        let (_node, mut client) = serving(&[]);
        let refused = client.call(version, &join(Some("other")));
        assert_eq!(refused.error_code, ErrorCode::UnsupportedAssignor.code());
        let told = client.call(version, &join(named));
        assert_eq!(told.assignment.unwrap().topic_partitions[0].partitions, [0, 1]);
        let describe = ConsumerGroupDescribeRequest {
            group_ids: vec!["g".into()],
            ..ConsumerGroupDescribeRequest::default()
        };
        let group = client.call(version, &describe).groups.remove(0);
        assert_eq!((&*group.assignor_name, &*group.group_state), (used, "Stable"));
        let leave = Heartbeat {
            member_epoch: -1,
            ..join(None)
        };
        assert_eq!(client.call(version, &leave).member_epoch, -1);
        assert_eq!(&*client.call(version, &describe).groups[0].group_state, "Empty");
    }
}

#[test]
fn a_classic_group_with_members_is_upgraded_only_where_the_policy_allows_it() {
    for (policy, expected) in [
        ("upgrade", ErrorCode::None),
        ("downgrade", ErrorCode::GroupIdNotFound),
        ("disabled", ErrorCode::GroupIdNotFound),
    ] {
        let (_node, mut client) = serving(&[("group.consumer.migration.policy", policy)]);
        let mut classic = join_classic("g", "");
        // Version 0 of a subscription: to `t`, without data of its own.
        classic.protocols[0].metadata = Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff");
        assert_eq!(client.call(3, &classic).error_code, 0);
        let told = client.call(1, &join(None));
        assert_eq!(told.error_code, expected.code(), "{policy}: {told:?}");
    }
}
