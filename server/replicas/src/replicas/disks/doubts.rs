//! Replicas that have less than they had, in a broker that keeps its epoch.
//!
//! Such a replica is not served before the metadata shows that nobody counts on what it had: it is neither in sync nor eligible (M15), and
//! whoever leads does so in an epoch in which it has not fetched (M5). Our controllers see to both when they are told.
//! Apache Kafka's do not; since only the metadata is believed, the replica then waits for a restart of its broker.

use std::collections::{BTreeMap, BTreeSet};

use metadata::Image;
use metadata::image::Partition;
use model::{LeaderEpoch, Uuid};
use replication::is_counted_on;

use super::Key;
use crate::replicas::Replicas;

/// See the module.
#[derive(Default)]
pub(super) struct Doubts {
    /// The last epoch in which a replica was in use, of those whose directories have failed.
    used_until: BTreeMap<Key, LeaderEpoch>,
    /// Those of which the controller is to be told.
    open: BTreeSet<Key>,
}

/// What an image says of a partition.
pub(super) fn partition_in(image: &Image, (topic_id, index): Key) -> Option<&Partition> {
    Some(&**image.topics.by_id(topic_id)?.partition(index)?)
}

impl Replicas {
    /// These replicas are out of use since before this image.
    pub(super) fn note_last_use(&self, image: &Image, keys: &[Key]) {
        let mut doubts = self.keepers.doubts.lock();
        doubts
            .used_until
            .retain(|key, _| partition_in(image, *key).is_some());
        let epoch = |key: &Key| Some((*key, partition_in(image, *key)?.leader_epoch));
        doubts.used_until.extend(keys.iter().filter_map(epoch));
    }

    /// Whether a replica may be served with less than it had. If not, the controller is asked to make it so.
    pub(in crate::replicas) fn may_have_less(&self, key: Key, partition: &Partition) -> bool {
        let mut doubts = self.keepers.doubts.lock();
        if !is_counted_on(
            partition,
            self.config.node_id,
            doubts.used_until.get(&key).copied(),
        ) {
            return true;
        }
        if doubts.open.insert(key)
            && let Some(dir) = self.dirs.first()
        {
            dir.tell_news();
        }
        false
    }

    /// The replicas that wait to be served with less than they had.
    pub fn open_doubts(&self, image: &Image) -> Vec<(Uuid, i32)> {
        let mut doubts = self.keepers.doubts.lock();
        let Doubts { used_until, open } = &mut *doubts;
        open.retain(|key| {
            let until = used_until.get(key).copied();
            partition_in(image, *key).is_some_and(|it| is_counted_on(it, self.config.node_id, until))
        });
        open.iter().copied().collect()
    }

    /// The replicas that are eligible, and whose directory is gone for good: a start names them as doubtful.
    pub fn eligible_in_lost_dirs(&self, image: &Image) -> Vec<(Uuid, i32)> {
        let all = image.topics.partitions();
        let lost =
            all.filter(|(_, _, it)| is_counted_on(it, self.config.node_id, None) && self.has_lost_dir(it));
        lost.map(|(topic, index, _)| (topic.id, index)).collect()
    }
}
