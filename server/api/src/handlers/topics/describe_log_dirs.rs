//! `DescribeLogDirs`: the log directories of this broker and what partitions take there.
//!
//! - v4 (KIP-827): the room of the file systems. v5 (KIP-1066): whether a directory is cordoned.
//! - The balancer and its commands ask by a tagged field of ours, and get three such fields instead
//!   (`docs/design/operations.md`).
//! - A directory that is out of use is listed with an error and without partitions; a tagged field of ours says why, and
//!   what is being done.
//! - A replica that moves is listed in both directories, in the new one as a future replica with its lag.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use broker_config::whole_path;
use broker_replicas::{DirContent, FutureContent};
use model::ErrorCode;
use model::TopicPartition;
use model::acl::Operation;
use wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest as Request, DescribeLogDirsResponse as Response,
    DescribeLogDirsResult, DescribeLogDirsTopic,
};

use crate::dispatch::{Access, ApiSpec, Handler, Node, Place, Reply, RequestContext};
use crate::handlers::{Refusable, Refusal};

/// The handler.
pub struct DescribeLogDirs;

/// What the balancer and its commands ask for, which costs nothing for each partition.
fn balancing(node: &Node) -> Response {
    let sync_time_us = node.replicas().sync_time_us();
    let draining = node.metadata.image().draining_brokers();
    Response {
        sync_time_us: sync_time_us.and_then(|us| i64::try_from(us).ok()).unwrap_or(-1),
        draining_brokers: draining.iter().map(|id| id.0).collect(),
        balancer_state: node.metrics.balancing.state().into(),
        ..Response::default()
    }
}

impl Handler for DescribeLogDirs {
    type Request = Request;
    // It asks the file systems for their room.
    const SPEC: ApiSpec = ApiSpec::of::<Request>(Place::RequestHandler);
    const ACCESS: Access = Access::Cluster(Operation::Describe);

    fn refusal(_: Request) -> Option<Response> {
        Some(Response::refused(Refusal::CLUSTER))
    }

    fn handle(node: &Arc<Node>, _: &RequestContext, request: Request) -> Reply<Response> {
        if request.asks_for_balancing {
            return Reply::Now(balancing(node));
        }
        let asked_for = request.topics.map(|topics| {
            let mut asked_for: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
            for topic in topics {
                let partitions = asked_for.entry(topic.topic.to_string()).or_default();
                partitions.extend(topic.partitions);
            }
            asked_for
        });
        let is_asked_for = |topic: &str, partition: i32| match &asked_for {
            Some(topics) => topics.get(topic).is_some_and(|all| all.contains(&partition)),
            None => true,
        };
        // First: a replica that changes over meanwhile is not shown where it was without its future.
        let futures = node.replicas().futures(is_asked_for);
        let contents = node.replicas().contents(is_asked_for);
        let config = node.running.config();
        let cordoned: &[PathBuf] = match node.metadata.image().features.has_cordons() {
            true => &config.cordoned_log_dirs,
            false => &[],
        };
        let mut results: Vec<_> = contents.into_iter().map(|dir| result(dir, cordoned)).collect();
        for future in &futures {
            add_future(&mut results, future);
        }
        Reply::Now(Response {
            results,
            remote_errors: remote_errors(node),
            local_errors: node
                .replicas()
                .local_errors()
                .into_iter()
                .map(Into::into)
                .collect(),
            ..Response::default()
        })
    }
}

/// A few suffice: an outage fails every partition alike.
fn remote_errors(node: &Node) -> Vec<wire::Str> {
    const NAMED: usize = 5;
    let all = node.replicas().remote_errors();
    let named = all.iter().take(NAMED).map(|error| match &error.partition {
        Some(partition) => format!("{partition}: {}", error.message),
        None => error.message.clone(),
    });
    let more = all.len().checked_sub(NAMED).filter(|more| *more > 0);
    named
        .chain(more.map(|more| format!("and {more} more partition(s)")))
        .map(Into::into)
        .collect()
}

fn add_future(results: &mut [DescribeLogDirsResult], future: &FutureContent) {
    let path = whole_path(&future.dir);
    let mut working = results
        .iter_mut()
        .filter(|dir| dir.error_code == ErrorCode::None.code());
    let Some(dir) = working.find(|dir| Path::new(&*dir.log_dir) == path.as_path()) else {
        return;
    };
    let (name, partition_index) = (&*future.partition.topic, future.partition.partition);
    // Topics are in the order of their names.
    let place = dir.topics.partition_point(|topic| *topic.name < *name);
    if dir.topics.get(place).is_none_or(|topic| *topic.name != *name) {
        let topic = DescribeLogDirsTopic {
            name: name.into(),
            partitions: Vec::new(),
        };
        dir.topics.insert(place, topic);
    }
    if let Some(topic) = dir.topics.get_mut(place)
        && topic
            .partitions
            .iter()
            .all(|it| it.partition_index != partition_index)
    {
        topic.partitions.push(DescribeLogDirsPartition {
            partition_index,
            partition_size: i64::try_from(future.bytes).unwrap_or(i64::MAX),
            offset_lag: future.lag,
            is_future_key: true,
            ..DescribeLogDirsPartition::default()
        });
    }
}

fn result(dir: DirContent, cordoned: &[PathBuf]) -> DescribeLogDirsResult {
    let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
    let (total_bytes, usable_bytes) = dir
        .room
        .map_or((-1, -1), |(total, free)| (signed(total), signed(free)));
    let partition = |name: &Arc<str>, (partition_index, bytes)| {
        let remote = dir
            .remote
            .get(&TopicPartition::new(name.clone(), partition_index));
        DescribeLogDirsPartition {
            partition_index,
            partition_size: signed(bytes),
            remote_size: remote.and_then(|it| it.bytes).map_or(-1, signed),
            upload_lag_bytes: remote.map_or(-1, |it| signed(it.lag_bytes)),
            ..DescribeLogDirsPartition::default()
        }
    };
    let topics = dir.topics.into_iter().map(|(name, sizes)| DescribeLogDirsTopic {
        name: (&*name).into(),
        partitions: sizes.into_iter().map(|it| partition(&name, it)).collect(),
    });
    DescribeLogDirsResult {
        error_code: match dir.room {
            Some(_) => ErrorCode::None.code(),
            None => ErrorCode::KafkaStorageError.code(),
        },
        log_dir: whole_path(&dir.path).display().to_string().into(),
        topics: topics.collect(),
        total_bytes,
        usable_bytes,
        is_cordoned: cordoned.contains(&dir.path),
        trouble: dir.trouble.unwrap_or_default().into(),
    }
}
