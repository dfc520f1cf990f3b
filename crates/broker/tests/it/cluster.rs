//! What clients are told about the cluster: its nodes, APIs and features.

use model::ErrorCode;
use testkit::wait_until;
use wire::ApiKey;
use wire::messages::api_versions::ApiVersionsRequest;
use wire::messages::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use crate::compaction::fetch;
use crate::configs::{TOPIC, alter};
use crate::scrubbing::fill;
use crate::support::{Client, Node, api_versions_request};

fn describe(client: &mut Client, version: i16, endpoint_type: i8) -> DescribeClusterResponse {
    let request = DescribeClusterRequest {
        include_cluster_authorized_operations: version > 0,
        endpoint_type,
        include_fenced_brokers: true,
        ..DescribeClusterRequest::default()
    };
    client.call(version, &request)
}

#[test]
fn each_kind_of_listener_describes_its_own_nodes() {
    let node = Node::start(&[("broker.rack", "shelf")]);
    let mut on_broker = node.connect();
    for version in 0..=2 {
        let cluster = describe(&mut on_broker, version, 1);
        assert_eq!(cluster.error_code, 0);
        assert_eq!(&*cluster.cluster_id, "test-cluster-of-one");
        assert_eq!(cluster.controller_id, 1);
        let [broker] = &cluster.brokers[..] else {
            panic!("{cluster:?}")
        };
        assert_eq!((broker.broker_id, &*broker.host), (1, "127.0.0.1"));
        assert_eq!(broker.port, i32::from(node.address().port()));
        assert_eq!(broker.rack.as_deref(), Some("shelf"));
        let operations = if version == 0 { i32::MIN } else { 8096 };
        assert_eq!(cluster.cluster_authorized_operations, operations);
    }
    let mut on_controller = Client::connect(node.address_of("CONTROLLER"));
    let cluster = describe(&mut on_controller, 1, 2);
    assert_eq!(
        (cluster.error_code, cluster.endpoint_type, cluster.controller_id),
        (0, 2, 1)
    );
    assert_eq!(cluster.brokers.len(), 1);
    let mismatched = ErrorCode::MismatchedEndpointType as i16;
    assert_eq!(describe(&mut on_controller, 1, 1).error_code, mismatched);
    assert_eq!(describe(&mut on_broker, 2, 2).error_code, mismatched);
}

#[test]
fn features_are_told_as_far_as_a_reader_can_take_them() {
    let node = Node::start(&[]);
    let mut client = node.connect();
    let of_4 = client.api_versions();
    let of_3 = client.call(3, &api_versions_request());
    let names = |features: &[wire::messages::api_versions::SupportedFeatureKey]| {
        features
            .iter()
            .map(|feature| feature.name.to_string())
            .collect::<Vec<_>>()
    };
    assert_eq!(names(&of_3.supported_features), ["metadata.version"]);
    assert_eq!(names(&of_4.supported_features).len(), 7);
    for answer in [&of_3, &of_4] {
        assert!(answer.finalized_features_epoch > 0);
        let level = |name: &str| {
            let features = &answer.finalized_features;
            features
                .iter()
                .find(|feature| &*feature.name == name)
                .map(|feature| feature.max_version_level)
        };
        assert_eq!(level("metadata.version"), Some(33));
        assert_eq!(level("eligible.leader.replicas.version"), Some(1));
        // Clients begin an epoch with each transaction from level 2 on.
        assert_eq!(level("transaction.version"), Some(2));
        assert_eq!(level("group.version"), Some(1));
        assert_eq!(level("streams.version"), Some(1));
        assert_eq!(level("share.version"), Some(2));
        assert_eq!(level("kraft.version"), Some(1));
    }
}

#[test]
fn what_is_advertised_is_what_is_served() {
    let node = Node::start(&[]);
    let advertised = node.connect().api_versions().api_keys;
    let range = |key: ApiKey| {
        let api = advertised.iter().find(|api| api.api_key == key.key());
        api.map(|api| (api.min_version, api.max_version))
    };
    // Shown from 0 on for the sake of old clients that would not compress otherwise, though 0 to 2 are refused.
    assert_eq!(range(ApiKey::Produce), Some((0, 13)));
    assert_eq!(range(ApiKey::SaslHandshake), Some((0, 1)));
    for api in &advertised {
        let key = ApiKey::from_key(api.api_key).unwrap();
        assert_eq!(api.max_version, key.versions().1, "{}", key.name());
    }
}

#[test]
fn a_client_that_reached_another_broker_than_it_meant_is_told_to_begin_anew() {
    const NONE: i16 = ErrorCode::None as i16;
    const INVALID: i16 = ErrorCode::InvalidRequest as i16;
    const ANOTHER: i16 = ErrorCode::RebootstrapRequired as i16;
    let node = Node::start(&[]);
    let ours = Some("test-cluster-of-one");
    let mut on_broker = node.connect();
    let mut on_controller = Client::connect(node.address_of("CONTROLLER"));
    for (cluster_id, node_id, by_broker, by_controller) in [
        (None, -1, NONE, NONE),
        (ours, 1, NONE, NONE),
        (ours, -1, INVALID, INVALID),
        (None, 1, INVALID, INVALID),
        (None, -2, INVALID, INVALID),
        (ours, 2, ANOTHER, NONE),
        (ours, -2, ANOTHER, NONE),
        (Some("another"), 1, ANOTHER, NONE),
        (Some(""), 1, ANOTHER, NONE),
    ] {
        let request = ApiVersionsRequest {
            cluster_id: cluster_id.map(Into::into),
            node_id,
            ..api_versions_request()
        };
        for (client, expected) in [(&mut on_broker, by_broker), (&mut on_controller, by_controller)] {
            // On the same connection each time: an error does not close it.
            let answer = client.call(5, &request);
            assert_eq!(answer.error_code, expected, "{cluster_id:?} {node_id}");
            let is_told = expected == NONE;
            assert_eq!(answer.api_keys.is_empty(), !is_told);
            assert_eq!(answer.supported_features.is_empty(), !is_told);
            assert_eq!(answer.finalized_features.is_empty(), !is_told);
        }
    }
}

#[test]
fn three_initial_controllers_are_a_quorum_that_goes_on_without_each_of_them() {
    let mut nodes = Node::quorum::<3>();
    fill(&nodes[0], &[1, 2, 3]);
    for node in &mut nodes {
        // It serves once a majority has taken its registration.
        node.restart();
    }
    wait_until(|| {
        let mut answers = nodes.iter().map(|node| fetch(&mut node.connect(), "t", 0));
        answers.any(|answer| answer.error_code == 0 && answer.high_watermark == 12)
    });
    // The last ones find no controller to take leave of: they wait for one together.
    std::thread::scope(|scope| {
        for node in &mut nodes {
            scope.spawn(|| node.stop());
        }
    });
}

#[test]
fn the_only_replica_of_a_partition_begins_empty_on_a_new_disk_only_where_its_topic_says_so() {
    let controller = Node::start(&[]);
    let mut broker = controller.another_broker("2", &[]);
    fill(&broker, &[2]);
    broker.replace_disk();
    assert!(!broker.dir().join("data/t-0").exists());
    let unclean = [("unclean.leader.election.enable", Some("true"))];
    alter(&mut controller.connect(), TOPIC, "t", &unclean);
    wait_until(|| fetch(&mut broker.connect(), "t", 0).error_code == 0);
    assert_eq!(fetch(&mut broker.connect(), "t", 0).high_watermark, 0);
}

#[test]
fn an_empty_replica_leads_in_place_of_others_only_where_its_topic_says_so() {
    let controller = Node::start(&[]);
    let [mut last, mut other] = ["2", "3"].map(|id| controller.another_broker(id, &[]));
    fill(&last, &[2, 3]);
    other.stop();
    last.replace_disk();
    assert!(!last.dir().join("data/t-0").exists());
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: 2,
            resource_name: "t".into(),
            configs: vec![AlterableConfig {
                name: "unclean.leader.election.enable".into(),
                config_operation: 0,
                value: Some("true".into()),
            }],
        }],
        validate_only: false,
    };
    assert_eq!(controller.connect().call(1, &request).responses[0].error_code, 0);
    wait_until(|| fetch(&mut last.connect(), "t", 0).error_code == 0);
}
