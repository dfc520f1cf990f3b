//! Another broker joins a running controller, by the requests that one sends.

use std::sync::Arc;

use broker_api::dispatch::testing::answer;
use broker_api::dispatch::{Handler, Node, RequestContext, now_ms};
use broker_api::handlers::cluster::{
    allocate_producer_ids, alter_partition, broker_heartbeat, broker_registration, elect_leaders,
    unregister_broker, update_features,
};
use broker_api::handlers::quorum::describe_quorum::DescribeQuorum;
use broker_config::NodeConfig;
use broker_config::format::{FormatOptions, InitialControllers, format};
use model::{ErrorCode, Uuid};
use storage::RealDisk;
use wire::Request;
use wire::messages::allocate_producer_ids::AllocateProducerIdsRequest;
use wire::messages::alter_partition::{
    AlterPartitionRequest, AlterPartitionRequestPartitionData, AlterPartitionRequestTopicData, BrokerState,
};
use wire::messages::broker_heartbeat::BrokerHeartbeatRequest;
use wire::messages::broker_registration::{BrokerRegistrationRequest, Feature};
use wire::messages::describe_quorum::{
    DescribeQuorumRequest, DescribeQuorumRequestPartitionData, DescribeQuorumRequestTopicData,
};
use wire::messages::elect_leaders::ElectLeadersRequest;
use wire::messages::unregister_broker::UnregisterBrokerRequest;
use wire::messages::update_features::{FeatureUpdateKey, UpdateFeaturesRequest};

use crate::broker::{Parts, start_parts};

/// What a handler answers, once it does.
fn ask<H: Handler>(node: &Arc<Node>, request: H::Request) -> <H::Request as Request>::Response {
    let context = RequestContext::for_test(H::SPEC.key.versions().1);
    answer(H::handle(node, &context, request))
}

fn registration(node: &Node) -> BrokerRegistrationRequest {
    let known = metadata::image::supported_features();
    BrokerRegistrationRequest {
        broker_id: 2,
        cluster_id: (&*node.cluster_id).into(),
        incarnation_id: Uuid([2; 16]),
        features: known
            .iter()
            .map(|(name, range)| Feature {
                name: (&**name).into(),
                min_supported_version: range.min,
                max_supported_version: range.max,
            })
            .collect(),
        log_dirs: vec![Uuid([22; 16])],
        ..BrokerRegistrationRequest::default()
    }
}

fn heartbeat(epoch: i64, applied: i64) -> BrokerHeartbeatRequest {
    BrokerHeartbeatRequest {
        broker_id: 2,
        broker_epoch: epoch,
        current_metadata_offset: applied,
        ..BrokerHeartbeatRequest::default()
    }
}

/// The one partition of a topic on both brokers, led by this node.
fn with_topic(node: &Node) -> (Uuid, i32) {
    let topic = controller::CreateTopic {
        name: "t".into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![(0, vec![model::BrokerId(1), model::BrokerId(2)])],
        ..controller::CreateTopic::default()
    };
    let made = node.controller.ask(move |context, entropy| {
        controller::create_topics(context, &[topic], controller::Mode::Commit, entropy)
    });
    made.blocking_recv().unwrap().unwrap()[0].1.as_ref().unwrap();
    let image = node.metadata.image();
    let topic = image.topics.by_name("t").unwrap();
    (topic.id, topic.partition(0).unwrap().partition_epoch)
}

/// A node that runs alone, and the folder that it lies in.
fn start() -> (Parts, tempfile::TempDir) {
    start_with(&[], FormatOptions::standalone("cluster"))
}

fn start_with(more: &[(&str, &str)], options: FormatOptions) -> (Parts, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    let config = Arc::new(NodeConfig::from_properties(testkit::settings_in(dir.path(), more)).unwrap());
    let disk: Arc<dyn storage::Disk> = Arc::new(RealDisk);
    format(&disk, &config, &options, now_ms()).unwrap();
    (start_parts(disk, config, &[]).unwrap(), dir)
}

fn code(code: i16) -> ErrorCode {
    ErrorCode::from_code(code).unwrap()
}

/// Broker 2 registers and is unfenced; yields its epoch.
fn join(node: &Arc<Node>) -> i64 {
    let joined = ask::<broker_registration::BrokerRegistration>(node, registration(node));
    assert_eq!(code(joined.error_code), ErrorCode::None);
    let epoch = joined.broker_epoch;
    let told = ask::<broker_heartbeat::BrokerHeartbeat>(node, heartbeat(epoch, epoch - 1));
    assert!(told.is_fenced && !told.is_caught_up);
    let told = ask::<broker_heartbeat::BrokerHeartbeat>(node, heartbeat(epoch, i64::MAX));
    assert!(!told.is_fenced && told.is_caught_up && !told.should_shut_down);
    epoch
}

#[test]
fn a_broker_of_another_cluster_or_with_an_id_that_is_taken_does_not_join() {
    let (parts, _dir) = start();
    let node = parts.node.clone();
    let foreign = BrokerRegistrationRequest {
        cluster_id: "another".into(),
        ..registration(&node)
    };
    let taken = BrokerRegistrationRequest {
        broker_id: node.config.node_id.0,
        ..registration(&node)
    };
    let silent = BrokerRegistrationRequest {
        features: Vec::new(),
        ..registration(&node)
    };
    let refused = [foreign, taken, silent].map(|request| {
        let answer = ask::<broker_registration::BrokerRegistration>(&node, request);
        code(answer.error_code)
    });
    let expected = [
        ErrorCode::InconsistentClusterId,
        ErrorCode::DuplicateBrokerRegistration,
        ErrorCode::InvalidRegistration,
    ];
    assert_eq!(refused, expected);
    parts.stop_all();
}

#[test]
fn a_follower_joins_the_in_sync_set_by_its_leaders_proposal_until_it_is_forgotten() {
    let (parts, _dir) = start();
    let node = parts.node.clone();
    let epoch = join(&node);
    let (topic_id, partition_epoch) = with_topic(&node);
    // Both are in sync from the first moment: the leader leaves the follower out, and takes it in again.
    let propose = |members: &[(i32, i64)], partition_epoch| {
        let members = members.iter().map(|(broker_id, broker_epoch)| BrokerState {
            broker_id: *broker_id,
            broker_epoch: *broker_epoch,
        });
        let partition = AlterPartitionRequestPartitionData {
            new_isr_with_epochs: members.collect(),
            partition_epoch,
            ..AlterPartitionRequestPartitionData::default()
        };
        let request = AlterPartitionRequest {
            broker_id: 1,
            broker_epoch: parts.broker_epoch.0,
            topics: vec![AlterPartitionRequestTopicData {
                topic_id,
                partitions: vec![partition],
            }],
        };
        let mut answered = ask::<alter_partition::AlterPartition>(&node, request);
        answered.topics.remove(0).partitions.remove(0)
    };
    let alone = propose(&[(1, -1)], partition_epoch);
    assert_eq!((code(alone.error_code), &*alone.isr), (ErrorCode::None, &[1][..]));
    let stale = propose(&[(1, -1), (2, epoch)], partition_epoch);
    assert_eq!(code(stale.error_code), ErrorCode::InvalidUpdateVersion);
    let both = propose(&[(1, -1), (2, epoch)], alone.partition_epoch);
    assert_eq!((both.leader_id, &*both.isr), (1, &[1, 2][..]));
    assert_eq!(both.partition_epoch, partition_epoch + 2);

    let gone = ask::<unregister_broker::UnregisterBroker>(&node, UnregisterBrokerRequest { broker_id: 2 });
    assert_eq!(code(gone.error_code), ErrorCode::None);
    let image = node.metadata.image();
    let topic = image.topics.by_id(topic_id).unwrap();
    assert_eq!(topic.partition(0).unwrap().isr, [model::BrokerId(1)]);
    let stale = ask::<broker_heartbeat::BrokerHeartbeat>(&node, heartbeat(epoch, i64::MAX));
    assert_eq!(code(stale.error_code), ErrorCode::StaleBrokerEpoch);
    parts.stop_all();
}

#[test]
fn elections_levels_and_producer_ids_are_the_controllers() {
    let (parts, _dir) = start();
    let node = parts.node.clone();
    let epoch = join(&node);
    let all = ElectLeadersRequest {
        topic_partitions: None,
        ..ElectLeadersRequest::default()
    };
    let elected = ask::<elect_leaders::ElectLeaders>(&node, all);
    assert_eq!(
        (elected.error_code, elected.replica_election_results.len()),
        (0, 0)
    );
    let level = FeatureUpdateKey {
        feature: "group.version".into(),
        max_version_level: 9,
        ..FeatureUpdateKey::default()
    };
    let levels = UpdateFeaturesRequest {
        feature_updates: vec![level],
        ..UpdateFeaturesRequest::default()
    };
    let refused = ask::<update_features::UpdateFeatures>(&node, levels);
    assert_eq!(code(refused.error_code), ErrorCode::InvalidUpdateVersion);
    let ids = AllocateProducerIdsRequest {
        broker_id: 2,
        broker_epoch: epoch,
    };
    let block = ask::<allocate_producer_ids::AllocateProducerIds>(&node, ids);
    assert_eq!((block.error_code, block.producer_id_len), (0, 1000));
    parts.stop_all();
}

#[test]
fn a_quorum_is_described_as_it_was_configured() {
    let voters = ("controller.quorum.voters", "1@127.0.0.1:9093");
    let mut configured = FormatOptions::standalone("cluster");
    configured.initial_controllers = InitialControllers::Configured;
    let quorums = [start_with(&[voters], configured), start()];
    let request = DescribeQuorumRequest {
        topics: vec![DescribeQuorumRequestTopicData {
            topic_name: model::CLUSTER_METADATA.into(),
            partitions: vec![DescribeQuorumRequestPartitionData::default()],
        }],
        ..DescribeQuorumRequest::default()
    };
    let names_its_directory = quorums.map(|(parts, _dir)| {
        let mut answer = ask::<DescribeQuorum>(&parts.node, request.clone());
        let partition = answer.topics.remove(0).partitions.remove(0);
        // Where nothing is wrong there is a text, an empty one.
        assert_eq!(
            (answer.error_code, answer.error_message.as_deref()),
            (0, Some(""))
        );
        assert_eq!(
            (partition.error_code, partition.error_message.as_deref()),
            (0, Some(""))
        );
        parts.stop_all();
        partition.current_voters[0].replica_directory_id != Uuid::ZERO
    });
    assert_eq!(
        names_its_directory,
        [false, true],
        "only voters of a changing quorum have one"
    );
}

#[test]
fn a_great_many_partitions_without_a_quorum_get_one_error() {
    let (parts, _dir) = start();
    let topics = vec![DescribeQuorumRequestTopicData {
        topic_name: model::CLUSTER_METADATA.into(),
        partitions: vec![DescribeQuorumRequestPartitionData::default(); 1_000],
    }];
    let request = DescribeQuorumRequest {
        topics,
        ..DescribeQuorumRequest::default()
    };
    let answer = ask::<DescribeQuorum>(&parts.node, request);
    assert_eq!(
        (code(answer.error_code), answer.topics.len()),
        (ErrorCode::UnknownTopicOrPartition, 0)
    );
    parts.stop_all();
}

#[test]
fn an_election_whose_errors_would_repeat_a_long_name_without_end_is_refused() {
    let (parts, _dir) = start();
    let named = wire::messages::elect_leaders::TopicPartitions {
        topic: "x".repeat(32_000).into(),
        partitions: (0..60_000).collect(),
    };
    let request = ElectLeadersRequest {
        topic_partitions: Some(vec![named]),
        ..ElectLeadersRequest::default()
    };
    let answer = ask::<elect_leaders::ElectLeaders>(&parts.node, request);
    assert_eq!(code(answer.error_code), ErrorCode::InvalidRequest);
    parts.stop_all();
}
