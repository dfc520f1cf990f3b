//! Moves that a failed directory has put off go on when it is back, as they would with a start.

use std::sync::Arc;

use storage::{FolderKind, PartitionMetadata};

use super::super::Replicas;
use super::super::partition::HostedPartition;
use super::FutureReplica;

/// So often a move is taken up again: it may be the move that finds the bad place of a disk, and has it fail each time.
const RESUMPTIONS_MAX: u32 = 3;

impl Replicas {
    /// A directory is back: sees to the future folders of replicas that are served, where no move does. Waits for the disks.
    pub(in crate::replicas) fn take_up_moves(self: &Arc<Self>) {
        for dir in self.dirs.working() {
            // What cannot be listed is left to the next start.
            let folders = dir.log_dir().partition_folders().unwrap_or_default();
            for folder in folders.into_iter().filter(|it| it.kind == FolderKind::Future) {
                let name = &folder.topic_partition;
                if let Some(hosted) = self.partition(&name.topic, name.partition) {
                    self.take_up(&hosted, FutureReplica::new(dir.clone(), folder));
                }
            }
        }
    }

    fn take_up(self: &Arc<Self>, hosted: &Arc<HostedPartition>, future: Arc<FutureReplica>) {
        let _turn = hosted.home.turn.lock();
        if hosted.home.is_deleted() || !hosted.is_working() {
            return;
        }
        self.moves.undecided.lock().remove(&hosted.key());
        let known = self.moves.state.lock().move_of(hosted);
        let mut is_moving = false;
        if let Some(it) = known {
            let wish = it.wish.lock();
            let mut all = wish.wanted.iter().chain(&wish.unwanted);
            if all.any(|other| Arc::ptr_eq(&other.dir, &future.dir) && other.folder == future.folder) {
                return;
            }
            is_moving = wish.wanted.as_ref().is_some_and(|other| !other.dir.is_failed());
        }
        if !is_moving && self.may_resume(hosted, &future) {
            let (name, path) = (hosted.topic_partition(), future.folder.path.display());
            tracing::info!("{name}: restarting the interrupted move to {path}");
            self.wish_for(hosted, Some(future));
        } else {
            self.change_wish(hosted, |wish| wish.unwanted.push(future));
        }
    }

    /// Whether it is of this topic, and nobody has asked for something else since. It is counted.
    fn may_resume(&self, hosted: &HostedPartition, future: &FutureReplica) -> bool {
        let (disk, id) = (future.dir.log_dir().disk(), future.dir.id());
        let metadata = PartitionMetadata::read(&**disk, &future.folder.path);
        let metadata = metadata.ok().flatten();
        if hosted.dir().id() == id || metadata.is_some_and(|it| it.topic_id != hosted.topic_id()) {
            return false;
        }
        let mut asked = self.moves.asked.lock();
        let (dir, resumptions) = asked.entry(hosted.key()).or_insert((id, 0));
        if *dir != id {
            return false;
        }
        *resumptions += 1;
        if *resumptions > RESUMPTIONS_MAX {
            tracing::error!(
                "{}: move to log directory {} abandoned after repeated log directory failures; check both \
                 disks and request the move again",
                hosted.topic_partition(),
                future.dir.log_dir().path().display()
            );
        }
        *resumptions <= RESUMPTIONS_MAX
    }
}
