//! The lock around the broker's [`Doubts`]: replicas that have lost records, and wait for the controller.

use metadata::Image;
use node::PartitionKey;
use node::directories::Doubts;
use node::kept::{Kept, OpenedDir};

use crate::replicas::Replicas;

impl Replicas {
    /// Calls `act`, and wakes the heartbeat thread if that opened a doubt.
    pub(in crate::replicas) fn with_doubts<T>(&self, act: impl FnOnce(&mut Doubts) -> T) -> T {
        let mut doubts = self.keepers.doubts.lock();
        let result = act(&mut doubts);
        if doubts.take_news()
            && let Some(dir) = self.dirs.first()
        {
            dir.tell_news();
        }
        result
    }

    /// See [`Doubts::open`].
    pub fn open_doubts(&self, image: &Image) -> Vec<PartitionKey> {
        self.with_doubts(|doubts| doubts.open(image, |key| self.partition_by_id(key.0, key.1).is_some()))
    }

    /// See [`Kept::of`]. A log that could not be opened lacks records too.
    pub fn kept(&self, dirs: &[OpenedDir], image: &Image) -> Kept {
        let (id, durability) = (self.config.node_id, self.config.logs.durability);
        let mut kept = Kept::of(
            dirs,
            self.dirs.slots(),
            image,
            id,
            durability,
            self.counted_early(),
        );
        kept.doubtful
            .extend(self.repairs().iter().flat_map(|repairs| &repairs.lacking));
        kept
    }
}
