//! What a start does about the moves that it finds, ours or Apache Kafka's.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_config::storage_dirs::OpenedDir;
use metadata::Image;
use metadata::image::{DIRECTORY_LOST, Partition};
use model::{BrokerId, TopicPartition, Uuid};
use storage::{FolderKind, FutureFate, LogDir, PartitionFolder};

use super::super::table::Hosted;
use super::super::{OpenReplicas, Replicas};
use super::FutureReplica;

/// A future folder that is still there when the logs are opened.
pub(in crate::replicas) struct Unfinished {
    dir: Uuid,
    folder: PartitionFolder,
    /// Whether the log is known to be in another directory that works.
    resumes: bool,
}

/// The topic of a replica of this broker, and the directory that the metadata log has it in.
fn assigned(image: &Image, node: BrokerId, partition: &TopicPartition) -> Option<(Uuid, Option<Uuid>)> {
    let topic = image.topics.by_name(&partition.topic)?;
    let known = topic.partition(partition.partition)?;
    (known.replicas.contains(&node)).then(|| (topic.id, known.directory_of(node)))
}

/// Completes switches and tidies up, before any log is opened.
pub(in crate::replicas) fn settle(open: &OpenReplicas) -> Vec<Unfinished> {
    let found = node::moves::settle(
        &open.image,
        open.config.node_id,
        &open.dirs,
        open.config.log_dirs.len(),
    );
    let mut unfinished = Vec::new();
    for found in found {
        let (name, path) = (&found.folder.topic_partition, found.folder.path.display());
        match &found.fate {
            FutureFate::Resumes => tracing::info!("{name}: restarting the interrupted move to {path}"),
            FutureFate::Promoted => tracing::info!(
                "{name}: completed the interrupted move; future replica {path} is now the current log"
            ),
            FutureFate::Discarded => tracing::info!("deleted obsolete future replica {path}"),
            FutureFate::SetAside(kept) => tracing::error!(
                "future replica {path} may be incomplete or not belong to this broker, and {name} has no \
                 other directory; renamed to {}; delete it if it is not needed",
                kept.display()
            ),
            FutureFate::Undecided => tracing::error!(
                "{name} is offline: it was moving to {path}, and its current log may be in an offline log \
                 directory; restore that directory, or remove it from log.dirs if it is permanently lost, \
                 and restart"
            ),
            FutureFate::Failed(error) => {
                tracing::error!("cannot recover future replica {path}; leaving it unchanged: {error}")
            }
        }
        let resumes = matches!(found.fate, FutureFate::Resumes);
        let stays = resumes || matches!(found.fate, FutureFate::Undecided | FutureFate::Failed(_));
        if let Some(dir) = open.dirs.get(found.dir).filter(|_| stays) {
            unfinished.push(Unfinished {
                dir: dir.directory_id,
                folder: found.folder,
                resumes,
            });
        }
    }
    unfinished
}

/// The partitions that have their folder in another directory than this one. Its checkpoints and its journal may still tell
/// of one that has moved away, or already of one that was to come: neither has lost anything.
pub(in crate::replicas) fn held_elsewhere(dirs: &[OpenedDir], this: &LogDir) -> BTreeSet<TopicPartition> {
    let others = dirs.iter().filter(|dir| dir.log_dir.path() != this.path());
    let folders = others.flat_map(|dir| dir.log_dir.partition_folders().unwrap_or_default());
    let live = folders.filter(|folder| folder.kind == FolderKind::Live);
    live.map(|folder| folder.topic_partition).collect()
}

impl Replicas {
    /// Whether a replica that is made now would hide what a move has left of it. Not one that has to copy from a leader anyway.
    pub(in crate::replicas) fn would_hide_move(&self, key: (Uuid, i32), partition: &Partition) -> bool {
        let is_counted_on = partition.leader.is_none() || partition.isr.contains(&self.config.node_id);
        is_counted_on && self.moves.undecided.lock().contains(&key)
    }

    /// The directory that this broker had and has not, where that is just one.
    fn missing_dir(&self, image: &Image) -> Uuid {
        let registered = image.cluster.broker(self.config.node_id);
        let had = registered
            .iter()
            .flat_map(|broker| broker.log_dirs.iter().copied());
        let missing: Vec<Uuid> = had
            .filter(|id| self.working_dir(|dir| dir.id() == *id).is_none())
            .collect();
        match missing[..] {
            [only] => only,
            _ => DIRECTORY_LOST,
        }
    }

    /// Goes on with moves, once the logs are open. A partition of which only a future folder was found is offline: made anew,
    /// it would hide its records.
    pub(in crate::replicas) fn resume_moves(self: &Arc<Self>, image: &Image, unfinished: Vec<Unfinished>) {
        let mut hidden = Vec::new();
        for Unfinished { dir, folder, resumes } in unfinished {
            let name = folder.topic_partition.clone();
            let Some((topic_id, told)) = assigned(image, self.config.node_id, &name) else {
                continue;
            };
            let Some(hosted) = self.partition_by_id(topic_id, name.partition) else {
                if told == Some(dir) {
                    // The controller takes it for one that works.
                    self.misplaced
                        .lock()
                        .insert((topic_id, name.partition), self.missing_dir(image));
                }
                self.moves.undecided.lock().insert((topic_id, name.partition));
                hidden.push((name, topic_id));
                continue;
            };
            if let Some(target) = self.working_dir(|it| it.id() == dir).filter(|_| resumes) {
                self.wish_for(&hosted, Some(FutureReplica::new(target, folder)));
            }
        }
        if !hidden.is_empty() {
            self.table.update(|topics| {
                for (name, topic_id) in hidden {
                    topics.insert(&name.topic, topic_id, name.partition, Hosted::Offline);
                }
            });
        }
    }
}
