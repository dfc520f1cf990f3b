//! Steps as requests. Each request is whole by itself: whichever is the last before a kill, the next plan goes on from it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use balancer::{Action, Step};
use broker_api::dispatch::Node;
use broker_network::peers::Lane;
use metadata::Image;
use metadata::image::{ConfigKind, Partition};
use model::{BrokerId, ErrorCode, TopicPartition};
use tokio::time::timeout;
use wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
use wire::messages::elect_leaders::{ElectLeadersRequest, TopicPartitions};
use wire::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};

use super::looking::of_cluster;

/// For how long an answer is waited for, and then the metadata that shows it.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The steps that were refused, with the reason.
pub(super) type Refused = BTreeMap<TopicPartition, String>;

/// Begins steps that were planned on `image`, and returns when this node's metadata shows them.
///
/// # Errors
/// A request was refused as a whole, or not answered. Any of the steps may have begun.
pub(super) async fn begin(node: &Arc<Node>, image: &Image, steps: &[Step]) -> Result<Refused, String> {
    let mut refused = Refused::new();
    reassign(node, image, steps, &mut refused).await?;
    elect(node, steps, &mut refused).await?;
    for step in steps {
        if let Action::Shift { broker, to, .. } = &step.action
            && let Err(why) = shift(node, *broker, to, &step.partition).await
        {
            refused.insert(step.partition.clone(), why);
        }
    }
    let taken = || steps.iter().filter(|step| !refused.contains_key(&step.partition));
    let shown = node.metadata.wait_for(|now| taken().all(|step| shows(now, step)));
    // Somebody else may have changed a partition again.
    drop(timeout(TIMEOUT, shown).await);
    Ok(refused)
}

fn partition<'a>(image: &'a Image, name: &TopicPartition) -> Option<&'a Arc<Partition>> {
    image.topics.by_name(&name.topic)?.partition(name.partition)
}

fn shows(image: &Image, step: &Step) -> bool {
    partition(image, &step.partition).is_none_or(|partition| match &step.action {
        Action::Move { to, .. } => partition.replicas.contains(to),
        Action::Lead { to, replicas } => partition.leader == Some(*to) && partition.replicas == *replicas,
        Action::Cancel => partition.adding_replicas.is_empty(),
        Action::Shift { .. } => true,
    })
}

/// Nothing, or an error in words.
fn check(code: i16, message: Option<&str>) -> Result<(), String> {
    let name = match ErrorCode::from_code(code) {
        Some(ErrorCode::None | ErrorCode::ElectionNotNeeded) => return Ok(()),
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            return Err(
                "the brokers' principal needs Describe, Alter and AlterConfigs on the cluster".to_owned(),
            );
        }
        Some(error) => error.name().to_owned(),
        None => format!("error code {code}"),
    };
    Err(match message.filter(|message| !message.is_empty()) {
        Some(message) => format!("{name}: {message}"),
        None => name,
    })
}

async fn reassign(
    node: &Arc<Node>,
    image: &Image,
    steps: &[Step],
    refused: &mut Refused,
) -> Result<(), String> {
    let mut by_topic = BTreeMap::<&str, Vec<ReassignablePartition>>::new();
    for step in steps {
        let now = partition(image, &step.partition).map(|partition| &partition.replicas);
        let replicas = match &step.action {
            Action::Shift { .. } => continue,
            Action::Lead { replicas, .. } if Some(replicas) == now => continue,
            Action::Move { replicas, .. } | Action::Lead { replicas, .. } => Some(replicas),
            Action::Cancel => None,
        };
        let partitions = by_topic.entry(&*step.partition.topic).or_default();
        partitions.push(ReassignablePartition {
            partition_index: step.partition.partition,
            replicas: replicas.map(|ids| ids.iter().map(|id| id.0).collect()),
        });
    }
    if by_topic.is_empty() {
        return Ok(());
    }
    let topics = by_topic.into_iter().map(|(name, partitions)| ReassignableTopic {
        name: name.into(),
        partitions,
    });
    let topics: Vec<ReassignableTopic> = topics.collect();
    let build = move |version: i16| AlterPartitionReassignmentsRequest {
        // Somebody may have given a partition more replicas since the plan was made.
        allow_replication_factor_change: version < 1,
        topics,
        ..AlterPartitionReassignmentsRequest::default()
    };
    let answer = node.cluster.ask_controller(TIMEOUT, build).await;
    let answer = answer.map_err(|error| error.to_string())?;
    check(answer.error_code, answer.error_message.as_deref())?;
    for topic in &answer.responses {
        for result in &topic.partitions {
            if let Err(why) = check(result.error_code, result.error_message.as_deref()) {
                refused.insert(TopicPartition::new(&*topic.name, result.partition_index), why);
            }
        }
    }
    Ok(())
}

async fn elect(node: &Arc<Node>, steps: &[Step], refused: &mut Refused) -> Result<(), String> {
    let mut by_topic = BTreeMap::<&str, Vec<i32>>::new();
    for step in steps {
        if matches!(step.action, Action::Lead { .. }) && !refused.contains_key(&step.partition) {
            let partitions = by_topic.entry(&*step.partition.topic).or_default();
            partitions.push(step.partition.partition);
        }
    }
    if by_topic.is_empty() {
        return Ok(());
    }
    let topics = by_topic.into_iter().map(|(topic, partitions)| TopicPartitions {
        topic: topic.into(),
        partitions,
    });
    let request = ElectLeadersRequest {
        topic_partitions: Some(topics.collect()),
        ..ElectLeadersRequest::default()
    };
    let answer = node.cluster.ask_controller(TIMEOUT, move |_| request).await;
    let answer = answer.map_err(|error| error.to_string())?;
    check(answer.error_code, None)?;
    for topic in &answer.replica_election_results {
        for result in &topic.partition_result {
            if let Err(why) = check(result.error_code, result.error_message.as_deref()) {
                refused.insert(TopicPartition::new(&*topic.topic, result.partition_id), why);
            }
        }
    }
    Ok(())
}

async fn shift(node: &Arc<Node>, broker: BrokerId, path: &str, name: &TopicPartition) -> Result<(), String> {
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: path.into(),
            topics: vec![AlterReplicaLogDirTopic {
                name: (&*name.topic).into(),
                partitions: vec![name.partition],
            }],
        }],
    };
    let answer = node
        .cluster
        .ask_broker(broker, Lane::Balancing, TIMEOUT, move |_| request);
    let answer = answer.await.map_err(|error| error.to_string())?;
    for result in answer.results.iter().flat_map(|topic| &topic.partitions) {
        check(result.error_code, None)?;
    }
    Ok(())
}

/// Sets a key for all brokers, or with an empty value removes it, and returns when this node's metadata shows that.
pub(super) async fn set_for_cluster(node: &Arc<Node>, name: &str, value: &str) -> Result<(), String> {
    let config = AlterableConfig {
        name: name.into(),
        // Set, or delete.
        config_operation: i8::from(value.is_empty()),
        value: (!value.is_empty()).then(|| value.into()),
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![AlterConfigsResource {
            resource_type: ConfigKind::BROKER.0,
            resource_name: "".into(),
            configs: vec![config],
        }],
        validate_only: false,
    };
    let answer = node.cluster.ask_controller(TIMEOUT, move |_| request).await;
    let answer = answer.map_err(|error| error.to_string())?;
    for result in &answer.responses {
        check(result.error_code, result.error_message.as_deref())?;
    }
    let shown = node.metadata.wait_for(|now| of_cluster(now, name) == value);
    drop(timeout(TIMEOUT, shown).await);
    Ok(())
}
