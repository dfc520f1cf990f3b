//! Folders of replicas that lie in another directory by now: while theirs was away they were copied anew from their leaders.

use std::collections::BTreeSet;
use std::path::PathBuf;

use broker_config::storage_dirs::OpenedDir;
use metadata::image::DIRECTORY_LOST;
use model::TopicPartition;
use node::directories::assigned_dir;
use storage::{FolderKind, OpenError};

use super::OpenReplicas;

/// Adds to those that lie `elsewhere` the partitions with a folder in a directory that the metadata assigns to another one,
/// where that has a folder too, or cannot be asked while this one has been away. A folder that somebody has moved by hand is
/// neither.
///
/// The metadata also names a directory that has only a future folder. So where that one may still come back, and no other
/// broker leads, the folder here may be the only log: this directory waits, with its journal, and that is the error.
pub(super) fn superseded(
    open: &OpenReplicas,
    opened: &OpenedDir,
    mut elsewhere: BTreeSet<TopicPartition>,
) -> Result<BTreeSet<TopicPartition>, OpenError> {
    if open.config.log_dirs.len() < 2 {
        return Ok(elsewhere);
    }
    let (node, id) = (open.config.node_id, opened.directory_id);
    let registered = open.image.cluster.broker(node).map(|broker| &broker.log_dirs);
    let was_away = opened.lives.broker_epoch.is_some()
        && registered.is_some_and(|dirs| !dirs.is_empty() && !dirs.contains(&id));
    let is_open = |path: &PathBuf| {
        let mut all = open.dirs.iter().chain([opened]);
        all.any(|dir| dir.log_dir.path() == path.as_path())
    };
    let is_one_away = !open.config.log_dirs.iter().all(is_open);
    // Who opens the logs tells of a directory that cannot be read.
    let folders = opened.log_dir.partition_folders().unwrap_or_default();
    for folder in folders.into_iter().filter(|it| it.kind == FolderKind::Live) {
        let name = folder.topic_partition;
        let topic = open.image.topics.by_name(&name.topic);
        let Some(known) = topic.and_then(|topic| topic.partition(name.partition)) else {
            continue;
        };
        let Some(other) = assigned_dir(known, node).filter(|it| ![id, DIRECTORY_LOST].contains(it)) else {
            continue;
        };
        let there = open.dirs.iter().find(|dir| dir.directory_id == other);
        let is_there = there.and_then(|dir| {
            let path = dir.log_dir.partition_path(&name);
            dir.log_dir.disk().exists(&path).ok()
        });
        if !is_there.unwrap_or(was_away) || elsewhere.contains(&name) {
            continue;
        }
        if is_there.is_none() && is_one_away && known.leader.is_none_or(|leader| leader == node) {
            return Err(OpenError::Content {
                path: folder.path.display().to_string(),
                what:
                    "cannot determine whether this is the partition's current log, because a newer one may \
                     be in an offline log directory; restore that directory, or remove it from log.dirs if \
                     it is permanently lost, and restart this broker"
                        .to_owned(),
            });
        }
        elsewhere.insert(name);
    }
    Ok(elsewhere)
}
