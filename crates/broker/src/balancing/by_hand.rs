//! Whether somebody else places replicas. Who empties a broker with Kafka's scripts must not find it filled again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use metadata::image::Topics;
use model::TopicPartition;

/// For how long after a step of the balancer's own a change of that partition is taken for it.
const SHOWS_WITHIN: Duration = Duration::from_secs(30);

/// Compares where partitions are to lie, from look to look. A move that ends changes nothing of that.
#[derive(Default)]
pub(super) struct ByHand {
    before: Option<Arc<Topics>>,
    /// When the balancer has last asked for something.
    own: BTreeMap<TopicPartition, Instant>,
    /// A partition that somebody else has placed.
    pub(super) found: Option<TopicPartition>,
}

impl ByHand {
    /// The balancer is about to change a partition.
    pub(super) fn note_own(&mut self, partition: &TopicPartition) {
        self.own.insert(partition.clone(), Instant::now());
    }

    /// Takes the partitions as they are now.
    pub(super) fn look(&mut self, now: &Arc<Topics>) {
        let before = self.before.replace(now.clone());
        if let Some(before) = before.filter(|it| self.found.is_none() && !Arc::ptr_eq(it, now)) {
            let mut changed = now.partitions().filter_map(|(topic, index, partition)| {
                let was = before.by_id(topic.id)?.partition(index)?;
                let is_same = was.target_replicas().eq(partition.target_replicas());
                (!is_same).then(|| TopicPartition::new(topic.name.clone(), index))
            });
            self.found = changed.find(|name| !self.own.contains_key(name));
        }
        self.own.retain(|_, at| at.elapsed() < SHOWS_WITHIN);
    }
}
