//! Which of its partitions a consumer gives out for now, and how far it is behind in them. Nothing here asks a broker.

use model::TopicPartition;

use crate::consumer::Consumer;

impl Consumer {
    /// Gives out no records of these partitions until they are resumed; those that are not assigned are passed over.
    ///
    /// What was fetched of them is kept, two answers each at most, and nothing more is fetched. A seek leaves a partition
    /// paused; one that is taken away and assigned again is not paused any more.
    pub fn pause(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.positions.change(partition, |it| it.is_paused = true);
        }
    }

    /// Gives out the records of these partitions again, from where they were paused.
    pub fn resume(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.positions.change(partition, |it| it.is_paused = false);
        }
    }

    /// The partitions that are paused, in order.
    pub fn paused(&self) -> Vec<TopicPartition> {
        let paused = self.positions.iter().filter(|(_, position)| position.is_paused);
        paused.map(|(partition, _)| partition.clone()).collect()
    }

    /// How many offsets lie between the position and the end of a partition, as the last fetch of it saw that: the high
    /// watermark, or the last stable offset for `read_committed`. `None` before the first fetch, and while the position is
    /// not known. Sends no request.
    pub fn lag(&self, partition: &TopicPartition) -> Option<i64> {
        self.positions.get(partition)?.lag()
    }
}
