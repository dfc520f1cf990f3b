//! Replicas that have moved to other brokers while this one was down: a start deletes them, as the broker would have.

use model::LeaderEpoch;
use quorum::recovery::EPOCH_LEAP;
use storage::{FolderKind, OpenError, PartitionFolder, PartitionMetadata, parse_epochs};

use super::{DirLoad, Hosted, is_replica, unique};

impl DirLoad<'_> {
    /// Whether a folder that is no replica of this broker's was one, and was taken away while the broker was down. That
    /// raises the leader's epoch: metadata with no newer one than the log's has been set back, and is not believed. Nor is
    /// the leap of a recovered quorum: the end that it has lost may have moved the only copy here (`docs/design/quorum.md`).
    pub(super) fn has_moved_away(&self, folder: &PartitionFolder) -> bool {
        let name = &folder.topic_partition;
        let Some(topic) = self.image.topics.by_name(&name.topic) else {
            return false;
        };
        let disk = &**self.dir.log_dir().disk();
        let metadata = PartitionMetadata::read(disk, &folder.path).ok().flatten();
        let epochs = disk.read(&folder.path.join("leader-epoch-checkpoint")).ok();
        let newest = epochs.and_then(|text| Some(parse_epochs(&text).ok()?.last()?.leader_epoch));
        // One that is superseded in another directory here has not left the broker, and is kept.
        let known = topic.partition(name.partition);
        let known = known.filter(|known| !is_replica(known, self.node.node_id));
        let is_later = |now: LeaderEpoch| {
            newest.is_none_or(|newest| (1..EPOCH_LEAP / 2).contains(&now.0.saturating_sub(newest.0)))
        };
        metadata.is_some_and(|metadata| metadata.topic_id == topic.id)
            && known.is_some_and(|known| is_later(known.leader_epoch))
    }

    /// Under another name first: what a kill leaves of it must not pass for a log, should the replica come back.
    pub(super) fn give_up(&self, folder: &PartitionFolder) -> Result<Option<Hosted>, OpenError> {
        let log_dir = self.dir.log_dir();
        let retired = log_dir.retire_folder(&folder.path, FolderKind::Deleted, unique());
        let removed = retired.and_then(|retired| log_dir.remove_folder(&retired));
        removed.map_err(OpenError::at(&folder.path))?;
        let partition = &folder.topic_partition;
        tracing::info!("{partition} was reassigned; deleting the local replica");
        Ok(None)
    }
}
