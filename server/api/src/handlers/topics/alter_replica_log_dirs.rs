//! `AlterReplicaLogDirs` (KIP-113): has replicas of this broker move to other log directories.
//!
//! The answer says that a move has begun; `DescribeLogDirs` shows a future replica until it is over. A replica that is asked
//! to lie where it does stays there, and its move is cancelled. For one that is not here the directory is remembered.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ::metadata::Image;
use broker_config::dir_called;
use broker_replicas::MoveRefused;
use model::acl::Operation;
use model::{ErrorCode, TopicPartition};
use wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest as Request,
    AlterReplicaLogDirsResponse as Response,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};

/// The handler.
pub struct AlterReplicaLogDirs;

impl Handler for AlterReplicaLogDirs {
    type Request = Request;
    // It makes folders.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::Alter);

    fn refusal(request: Request) -> Option<Response> {
        let topics = request.dirs.into_iter().flat_map(|dir| dir.topics);
        let results = topics.map(|topic| AlterReplicaLogDirTopicResult {
            topic_name: topic.name,
            partitions: (topic.partitions.into_iter())
                .map(|index| result(index, ErrorCode::ClusterAuthorizationFailed))
                .collect(),
        });
        Some(Response {
            throttle_time_ms: 0,
            results: results.collect(),
        })
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        let configured = |name: &Path| {
            let known = dir_called(&node.config.log_dirs, name);
            known.cloned().unwrap_or_else(|| name.to_owned())
        };
        let names = request.dirs.iter().map(|dir| Path::new(&*dir.path));
        let paths: Vec<PathBuf> = names.map(configured).collect();
        // A partition that is named twice goes where it was named last.
        let mut asked = BTreeMap::new();
        for (dir, path) in request.dirs.iter().zip(&paths) {
            for topic in &dir.topics {
                let name: Arc<str> = Arc::from(&*topic.name);
                for index in &topic.partitions {
                    asked.insert(TopicPartition::new(name.clone(), *index), path.as_path());
                }
            }
        }
        let asked: Vec<_> = asked.into_iter().collect();
        let outcomes = node.replicas().move_replicas(&asked);
        let image = node.metadata.image();
        let mut by_topic: BTreeMap<&str, Vec<AlterReplicaLogDirPartitionResult>> = BTreeMap::new();
        for ((partition, _), outcome) in asked.iter().zip(outcomes) {
            let code = outcome.map_or_else(|why| code(why, partition, &image), |()| ErrorCode::None);
            let results = by_topic.entry(&*partition.topic).or_default();
            results.push(result(partition.partition, code));
        }
        let results = by_topic
            .into_iter()
            .map(|(name, partitions)| AlterReplicaLogDirTopicResult {
                topic_name: name.into(),
                partitions,
            });
        Reply::Now(Response {
            throttle_time_ms: 0,
            results: results.collect(),
        })
    }
}

fn result(partition_index: i32, code: ErrorCode) -> AlterReplicaLogDirPartitionResult {
    AlterReplicaLogDirPartitionResult {
        partition_index,
        error_code: code.code(),
    }
}

fn code(why: MoveRefused, partition: &TopicPartition, image: &Image) -> ErrorCode {
    let topic = image.topics.by_name(&partition.topic);
    let exists = topic.is_some_and(|topic| topic.partition(partition.partition).is_some());
    match why {
        MoveRefused::LongName => ErrorCode::InvalidTopicException,
        MoveRefused::NoSuchDir => ErrorCode::LogDirNotFound,
        MoveRefused::DirOffline | MoveRefused::Offline => ErrorCode::KafkaStorageError,
        MoveRefused::Cordoned => ErrorCode::InvalidReplicaAssignment,
        MoveRefused::NotHere if exists => ErrorCode::ReplicaNotAvailable,
        MoveRefused::NotHere => ErrorCode::UnknownTopicOrPartition,
    }
}
