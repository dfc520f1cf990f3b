//! The lock around the broker's [`Doubts`]: replicas that have lost records, and wait for the controller.

use metadata::Image;
use node::PartitionKey;
use node::directories::Doubts;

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

    /// See [`Doubts::at_start`].
    pub fn eligible_in_lost_dirs(&self, image: &Image) -> Vec<PartitionKey> {
        self.with_doubts(|doubts| doubts.at_start(image, self.dirs.slots()))
    }
}
