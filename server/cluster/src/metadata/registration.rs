//! How this node presents itself to its cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_config::{Endpoint, NodeConfig};
use metadata::image::{BUCKET, LevelRange, REPLICATION, SupportedFeatures, runs, written_features};
use model::{BrokerEpoch, BrokerId, Uuid};
use node::kept::Kept;
use quorum::{Voter, VoterEndpoint};
use wire::messages::assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, AssignReplicasToDirsRequestDirectoryData,
    AssignReplicasToDirsRequestPartitionData, AssignReplicasToDirsRequestTopicData,
};
use wire::messages::broker_registration::{BrokerRegistrationRequest, DoubtfulTopic, Listener};
use wire::messages::controller_registration::ControllerRegistrationRequest;

/// The registration of this node as a broker: the addresses clients are told, and what its disks have kept.
pub fn broker(
    config: &NodeConfig,
    cluster_id: &str,
    advertised: &[Endpoint],
    log_dirs: Vec<Uuid>,
    incarnation_id: Uuid,
    kept: &Kept,
) -> BrokerRegistrationRequest {
    let mut features = features(config);
    // Others read from it that this broker tells how much of a log is durable.
    features.insert(Arc::from(REPLICATION), LevelRange { min: 0, max: 1 });
    if config.remote.bucket.is_some() {
        features.insert(Arc::from(BUCKET), LevelRange { min: 0, max: 1 });
    }
    BrokerRegistrationRequest {
        broker_id: config.node_id.0,
        cluster_id: cluster_id.into(),
        incarnation_id,
        listeners: listeners(config, advertised),
        features: written_features(&features),
        rack: config.rack.as_deref().map(Into::into),
        log_dirs,
        previous_broker_epoch: kept.previous_broker_epoch().map_or(-1, |epoch| epoch.0),
        kept_broker_epoch: kept.since.map_or(-1, |epoch| epoch.0),
        doubtful: doubtful(&kept.doubtful),
        ..BrokerRegistrationRequest::default()
    }
}

/// The registration of the same process once more, with the directories that work now, and replicas of other ones that have
/// less than they had. Apache Kafka's controller may take it for a new registration: it vouches for nothing.
pub fn amended(
    first: &BrokerRegistrationRequest,
    epoch: BrokerEpoch,
    log_dirs: Vec<Uuid>,
    doubts: &[(Uuid, i32)],
) -> BrokerRegistrationRequest {
    BrokerRegistrationRequest {
        log_dirs,
        previous_broker_epoch: -1,
        kept_broker_epoch: -1,
        amended_broker_epoch: epoch.0,
        doubtful: doubtful(doubts),
        ..first.clone()
    }
}

/// The levels that this node works with, and its version.
fn features(config: &NodeConfig) -> SupportedFeatures {
    let mut features = controller::features_of_node(&config.properties);
    features.extend([runs(env!("CARGO_PKG_VERSION"))]);
    features
}

fn doubtful(all: &[(Uuid, i32)]) -> Vec<DoubtfulTopic> {
    let mut topics: Vec<DoubtfulTopic> = Vec::new();
    let mut sorted = all.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    for (topic_id, partition) in sorted {
        match topics.last_mut().filter(|topic| topic.topic_id == topic_id) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(DoubtfulTopic {
                topic_id,
                partitions: vec![partition],
            }),
        }
    }
    topics
}

/// Where replicas of this broker lie.
pub fn places(
    id: BrokerId,
    epoch: BrokerEpoch,
    places: &[((Uuid, i32), Uuid)],
    is_moved_log: impl Fn((Uuid, i32)) -> bool,
) -> AssignReplicasToDirsRequest {
    let mut by_dir: BTreeMap<Uuid, BTreeMap<Uuid, Vec<_>>> = BTreeMap::new();
    for &(key @ (topic_id, partition_index), dir) in places {
        let partitions = by_dir.entry(dir).or_default().entry(topic_id).or_default();
        partitions.push(AssignReplicasToDirsRequestPartitionData {
            partition_index,
            is_moved_log: is_moved_log(key),
        });
    }
    let topic = |(topic_id, partitions)| AssignReplicasToDirsRequestTopicData { topic_id, partitions };
    let directories = by_dir
        .into_iter()
        .map(|(id, topics)| AssignReplicasToDirsRequestDirectoryData {
            id,
            topics: topics.into_iter().map(topic).collect(),
        });
    AssignReplicasToDirsRequest {
        broker_id: id.0,
        broker_epoch: epoch.0,
        directories: directories.collect(),
    }
}

/// The registration of this node as a controller: the addresses brokers and other controllers are told.
pub fn controller(
    config: &NodeConfig,
    endpoints: &[Endpoint],
    incarnation_id: Uuid,
) -> ControllerRegistrationRequest {
    ControllerRegistrationRequest {
        controller_id: config.node_id.0,
        incarnation_id,
        zk_migration_ready: false,
        listeners: listeners(config, endpoints),
        features: written_features(&features(config)),
    }
}

pub(crate) fn listeners(config: &NodeConfig, endpoints: &[Endpoint]) -> Vec<Listener> {
    let listeners = endpoints.iter().map(|endpoint| Listener {
        name: endpoint.name.as_str().into(),
        host: endpoint.host.as_str().into(),
        port: endpoint.port,
        security_protocol: protocol(config, endpoint),
    });
    listeners.collect()
}

/// This node as a voter of its quorum.
pub(crate) fn voter(config: &NodeConfig, endpoints: &[Endpoint], directory_id: Uuid) -> Voter {
    let endpoint = |endpoint: &Endpoint| VoterEndpoint {
        name: endpoint.name.as_str().into(),
        host: endpoint.host.as_str().into(),
        port: endpoint.port,
    };
    Voter {
        id: config.node_id.0,
        directory_id,
        endpoints: endpoints.iter().map(endpoint).collect(),
    }
}

fn protocol(config: &NodeConfig, endpoint: &Endpoint) -> i16 {
    let listener = config
        .listeners
        .iter()
        .find(|listener| listener.endpoint.name == endpoint.name);
    listener.map_or(0, |listener| listener.protocol.id())
}
