//! Which of its partitions a consumer gives out for now, and how far it is behind in them. Nothing here asks a broker.

use model::TopicPartition;

use super::Consumer;

impl Consumer {
    /// Stops returning records from these partitions until they are resumed. Ignores partitions that are not
    /// assigned.
    ///
    /// Records already fetched, at most two responses per partition, are kept, and fetching stops. A
    /// partition stays paused after a seek, but not after it is revoked and assigned again.
    pub fn pause(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.positions.change(partition, |it| it.is_paused = true);
        }
    }

    /// Resumes paused partitions from their current position.
    pub fn resume(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.positions.change(partition, |it| it.is_paused = false);
        }
    }

    /// Returns the paused partitions, sorted.
    pub fn paused(&self) -> Vec<TopicPartition> {
        let paused = self.positions.iter().filter(|(_, position)| position.is_paused);
        paused.map(|(partition, _)| partition.clone()).collect()
    }

    /// Returns the lag of a partition in offsets, as of the last fetch: the distance from the position to the
    /// high watermark, or to the last stable offset with `read_committed`. Returns `None` before the first
    /// fetch and while the position is unknown. Sends no request.
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        self.positions.get(partition)?.lag()
    }
}
