//! What the balancer goes by: the metadata, and what brokers tell of their disks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use balancer::{Dir, Partition, Room};
use broker_api::dispatch::Node;
use broker_network::peers::Lane;
use metadata::Image;
use metadata::image::ConfigKind;
use model::config::{BALANCER_REQUESTED, BALANCER_SLOW_BROKERS};
use model::{BrokerId, TopicPartition};
use wire::messages::describe_log_dirs::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
};

/// For how long one broker is waited for.
const TIMEOUT: Duration = Duration::from_secs(5);

/// What is set for all brokers under a name; empty where nothing is.
pub(super) fn of_cluster<'a>(image: &'a Image, name: &str) -> &'a str {
    let value = image.configs.of(ConfigKind::BROKER, "").get(name);
    value.map_or("", |value| value.trim())
}

/// Whether somebody has asked for balancing now.
pub(super) fn is_requested(image: &Image) -> bool {
    of_cluster(image, BALANCER_REQUESTED).eq_ignore_ascii_case("true")
}

/// The brokers that were found slow.
pub(super) fn slow_brokers(image: &Image) -> BTreeSet<BrokerId> {
    let named = of_cluster(image, BALANCER_SLOW_BROKERS).split(',');
    let ids = named.filter_map(|id| id.trim().parse().ok().map(BrokerId));
    ids.filter(|id| image.cluster.broker(*id).is_some()).collect()
}

/// The brokers that hold replicas, and are not registered.
pub(super) fn unregistered(image: &Image) -> BTreeSet<BrokerId> {
    let partitions = image.topics.partitions();
    let named = partitions.flat_map(|(_, _, partition)| partition.replicas.iter().copied());
    named.filter(|id| image.cluster.broker(*id).is_none()).collect()
}

/// All partitions, with no move known to be the balancer's.
pub(super) fn partitions(image: &Image) -> Vec<Partition> {
    let all = image
        .topics
        .partitions()
        .map(|(topic, index, partition)| Partition {
            name: TopicPartition::new(topic.name.clone(), index),
            replicas: partition.replicas.clone(),
            in_sync: partition.isr.clone(),
            leader: partition.leader,
            adding: partition.adding_replicas.clone(),
            removing: partition.removing_replicas.clone(),
            moved_for: None,
        });
    all.collect()
}

/// The directories of the brokers that answer.
pub(super) async fn dirs(node: &Arc<Node>) -> BTreeMap<BrokerId, Arc<Vec<Dir>>> {
    let answers = ask_all(node, |_| DescribeLogDirsRequest {
        topics: None,
        ..DescribeLogDirsRequest::default()
    });
    let mut dirs = BTreeMap::new();
    for (id, answer) in answers.await {
        dirs.insert(id, Arc::new(answer.results.iter().map(dir).collect()));
    }
    dirs
}

/// What the syncs of the brokers that answer take, in microseconds.
pub(super) async fn syncs(node: &Arc<Node>) -> BTreeMap<BrokerId, Option<u64>> {
    let answers = ask_all(node, |version| DescribeLogDirsRequest {
        topics: Some(Vec::new()),
        asks_for_balancing: version >= 2,
    });
    let answers = answers.await.into_iter();
    answers
        .map(|(id, answer)| (id, u64::try_from(answer.sync_time_us).ok()))
        .collect()
}

async fn ask_all(
    node: &Arc<Node>,
    build: fn(i16) -> DescribeLogDirsRequest,
) -> Vec<(BrokerId, DescribeLogDirsResponse)> {
    let cluster = node.metadata.image().cluster.clone();
    let mut answers = Vec::new();
    for broker in cluster.brokers().filter(|broker| broker.is_active()) {
        match node
            .cluster
            .ask_broker(broker.id, Lane::Balancing, TIMEOUT, build)
            .await
        {
            Ok(answer) if answer.error_code == 0 => answers.push((broker.id, answer)),
            Ok(answer) => tracing::debug!(
                "DescribeLogDirs request to broker {} failed: error code {}",
                broker.id,
                answer.error_code
            ),
            Err(error) => tracing::debug!("DescribeLogDirs request to broker {} failed: {error}", broker.id),
        }
    }
    answers
}

fn dir(told: &DescribeLogDirsResult) -> Dir {
    let mut dir = Dir {
        path: Arc::from(&*told.log_dir),
        room: Room::told(told.total_bytes, told.usable_bytes),
        is_open: told.error_code == 0 && !told.is_cordoned,
        ..Dir::default()
    };
    for topic in &told.topics {
        let name: Arc<str> = Arc::from(&*topic.name);
        for partition in &topic.partitions {
            let name = TopicPartition::new(name.clone(), partition.partition_index);
            if partition.is_future_key {
                dir.arriving.push(name);
            } else {
                dir.replicas
                    .insert(name, u64::try_from(partition.partition_size).unwrap_or(0));
            }
        }
    }
    dir
}
