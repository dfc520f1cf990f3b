//! Folders of replicas that lie in another directory by now: while theirs was away they were copied anew from their leaders.

use std::collections::BTreeSet;

use metadata::image::DIRECTORY_LOST;
use model::{TopicPartition, Uuid};
use storage::FolderKind;

use super::OpenReplicas;
use super::roles::assigned_dir;
use crate::storage_dirs::OpenedDir;

/// The partitions with a folder in a directory that the metadata assigns to another one, where that has a folder too, or
/// cannot be asked while this one has been away. A folder that somebody has moved by hand is neither.
pub(super) fn superseded(open: &OpenReplicas, opened: &OpenedDir) -> BTreeSet<TopicPartition> {
    if open.config.log_dirs.len() < 2 {
        return BTreeSet::new();
    }
    let (node, id) = (open.config.node_id, opened.directory_id);
    let registered = open.image.cluster.broker(node).map(|broker| &broker.log_dirs);
    let was_away = opened.lives.broker_epoch.is_some()
        && registered.is_some_and(|dirs| !dirs.is_empty() && !dirs.contains(&id));
    let has_replaced = |other: Uuid, partition: &TopicPartition| {
        let Some(dir) = open.dirs.iter().find(|dir| dir.directory_id == other) else {
            return was_away;
        };
        let folder = dir.log_dir.partition_path(partition);
        dir.log_dir.disk().exists(&folder).unwrap_or(was_away)
    };
    let is_superseded = |partition: &TopicPartition| {
        let topic = open.image.topics.by_name(&partition.topic);
        let known = topic.and_then(|topic| topic.partition(partition.partition));
        let assigned = known.and_then(|known| assigned_dir(known, node));
        assigned.is_some_and(|other| other != id && other != DIRECTORY_LOST && has_replaced(other, partition))
    };
    // Who opens the logs tells of a directory that cannot be read.
    let folders = opened.log_dir.partition_folders().unwrap_or_default();
    let live = folders
        .into_iter()
        .filter(|folder| folder.kind == FolderKind::Live);
    live.map(|folder| folder.topic_partition)
        .filter(is_superseded)
        .collect()
}
