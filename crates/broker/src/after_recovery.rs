//! A broker's first start after its quorum was recovered (`docs/design/quorum.md`): its disks may
//! be ahead of the metadata, for the end of the
//! log that was lost may have made, moved and deleted partitions. Nothing is deleted on the word of such metadata, and nothing
//! that is missing is taken for empty.

use broker_api::dispatch::Node;
use broker_config::storage_dirs::{OpenedDirs, StorageDirsError, random_uuid};
use broker_replicas::Replicas;
use metadata::Image;
use model::{CLUSTER_METADATA, Uuid};
use storage::{FolderKind, PartitionFolder};

/// Whether there was a recovery since this broker has last registered.
fn is_first(node: &Node, image: &Image) -> bool {
    let registered = image.cluster.broker(node.config.node_id);
    let generation = node.member.me.generations.own();
    generation.is_some_and(|it| registered.is_none_or(|broker| broker.epoch.0 < it.from.offset.0))
}

/// Sets aside the partitions that the metadata do not give this broker, before the logs are opened: one of them may be the only
/// copy, and not one that has moved away.
pub(crate) fn keep_unknown(node: &Node, image: &Image, dirs: &OpenedDirs) -> Result<(), StorageDirsError> {
    if !is_first(node, image) {
        return Ok(());
    }
    let is_unknown = |folder: &PartitionFolder| {
        let name = &folder.topic_partition;
        let topic = image.topics.by_name(&name.topic);
        let known = topic.and_then(|topic| topic.partition(name.partition));
        folder.kind == FolderKind::Live
            && &*name.topic != CLUSTER_METADATA
            && known.is_none_or(|known| !known.replicas.contains(&node.config.node_id))
    };
    for dir in dirs.log_dirs.iter().map(|opened| &opened.log_dir) {
        let folders = dir
            .partition_folders()
            .map_err(StorageDirsError::at(dir.path()))?;
        for folder in folders.into_iter().filter(is_unknown) {
            let kept = dir.retire_folder(&folder.path, FolderKind::Stray, random_uuid()?);
            let kept = kept.map_err(StorageDirsError::at(dir.path()))?;
            tracing::warn!(
                "{} is not assigned to this broker in the recovered metadata; its directory was renamed to \
                 {}; see docs/operations/lost-majority.md to recover its records",
                folder.topic_partition,
                kept.display()
            );
        }
    }
    Ok(())
}

/// The replicas that the metadata give this broker, and that it has not: made anew and empty, they must not lead.
pub(crate) fn lacking(node: &Node, image: &Image, replicas: &Replicas) -> Vec<(Uuid, i32)> {
    if !is_first(node, image) {
        return Vec::new();
    }
    let lacking = image.topics.partitions().filter(|(topic, index, partition)| {
        partition.replicas.contains(&node.config.node_id) && replicas.partition(&topic.name, *index).is_none()
    });
    lacking.map(|(topic, index, _)| (topic.id, index)).collect()
}
