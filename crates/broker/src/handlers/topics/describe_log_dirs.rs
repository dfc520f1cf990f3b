//! `DescribeLogDirs`: the log directories of this broker and what partitions take there.
//!
//! - v4 (KIP-827): the room of the file systems. v5 (KIP-1066): whether a directory is cordoned.
//! - A directory that is out of use is listed with an error and without partitions; a tagged field of ours says why, and
//!   what is being done.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use model::ErrorCode;
use model::acl::Operation;
use wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeLogDirsResult,
    DescribeLogDirsTopic,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::replicas::DirContent;

/// The handler.
pub struct DescribeLogDirs;

impl Handler for DescribeLogDirs {
    type Request = DescribeLogDirsRequest;
    // It asks the file systems for their room.
    const SPEC: ApiSpec = ApiSpec::of::<DescribeLogDirsRequest>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(_: DescribeLogDirsRequest) -> Option<DescribeLogDirsResponse> {
        Some(DescribeLogDirsResponse {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            ..DescribeLogDirsResponse::default()
        })
    }

    fn handle(
        node: &Arc<Node>,
        _: &RequestContext,
        request: DescribeLogDirsRequest,
    ) -> Reply<DescribeLogDirsResponse> {
        let asked_for = request.topics.map(|topics| {
            let mut asked_for: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
            for topic in topics {
                let partitions = asked_for.entry(topic.topic.to_string()).or_default();
                partitions.extend(topic.partitions);
            }
            asked_for
        });
        let contents = node.replicas().contents(|topic, partition| match &asked_for {
            Some(topics) => topics.get(topic).is_some_and(|all| all.contains(&partition)),
            None => true,
        });
        let config = node.running.config();
        let cordoned: &[PathBuf] = match node.metadata.image().features.has_cordons() {
            true => &config.cordoned_log_dirs,
            false => &[],
        };
        Reply::Now(DescribeLogDirsResponse {
            results: contents.into_iter().map(|dir| result(dir, cordoned)).collect(),
            ..DescribeLogDirsResponse::default()
        })
    }
}

fn result(dir: DirContent, cordoned: &[PathBuf]) -> DescribeLogDirsResult {
    let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
    let (total_bytes, usable_bytes) = dir
        .room
        .map_or((-1, -1), |(total, free)| (signed(total), signed(free)));
    let partition = |(partition_index, bytes)| DescribeLogDirsPartition {
        partition_index,
        partition_size: signed(bytes),
        ..DescribeLogDirsPartition::default()
    };
    let topics = dir.topics.into_iter().map(|(name, sizes)| DescribeLogDirsTopic {
        name: (&*name).into(),
        partitions: sizes.into_iter().map(partition).collect(),
    });
    DescribeLogDirsResult {
        error_code: match dir.room {
            Some(_) => ErrorCode::None.code(),
            None => ErrorCode::KafkaStorageError.code(),
        },
        log_dir: dir.path.display().to_string().into(),
        topics: topics.collect(),
        total_bytes,
        usable_bytes,
        is_cordoned: cordoned.contains(&dir.path),
        trouble: dir.trouble.unwrap_or_default().into(),
    }
}
