//! Which fetcher a partition belongs to.

use metadata::Image;
use model::BrokerId;
use replication::Throttled;

use super::PartitionKey;

/// Names a fetcher: one of those for a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FetcherId {
    pub(super) leader: BrokerId,
    pub(super) index: usize,
    /// Replicas that are throttled have fetchers of their own.
    pub(super) throttled: Throttled,
}

impl FetcherId {
    /// `None` for what `node` does not follow: it leads, nobody does, or it has no replica.
    pub(super) fn of(image: &Image, key: PartitionKey, node: BrokerId, fetchers: usize) -> Option<FetcherId> {
        let (topic_id, index) = key;
        let topic = image.topics.by_id(topic_id)?;
        let partition = topic.partition(index)?;
        let leader = partition.leader.filter(|leader| *leader != node)?;
        // The partitions of a topic go round the fetchers, from another one on for each topic.
        let first = topic_id.0.iter().fold(0usize, |sum, byte| {
            sum.wrapping_mul(31).wrapping_add(usize::from(*byte))
        });
        let place = first.wrapping_add(usize::try_from(index).unwrap_or(0)) % fetchers.max(1);
        partition.replicas.contains(&node).then(|| FetcherId {
            leader,
            index: place,
            throttled: Throttled::at_follower(image, (&**topic, index, &**partition), node),
        })
    }

    /// The one that has its partitions once they have caught up.
    pub(super) fn unthrottled(self) -> FetcherId {
        FetcherId {
            throttled: Throttled::default(),
            ..self
        }
    }
}
