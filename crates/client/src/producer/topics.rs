//! What the producer keeps of each topic it writes to, so that a record finds its partition without asking around.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use model::TopicPartition;
use tokio::time::Instant;

use super::partitioner::{StickyPartition, crc32, partition_for_key};
use super::record::RecordView;
use crate::config::{ClientConfig, KeyHash, ProducerConfig};
use crate::error::ClientError;
use crate::metadata::{Metadata, Topic};

/// How partitions are chosen.
#[derive(Debug)]
struct Rules {
    /// `None` when keys are ignored.
    hash: Option<KeyHash>,
    is_adaptive: bool,
    /// The rack whose leaders get the records without a key (KIP-1123).
    rack: Option<String>,
}

/// The topics written to, the one of the last record first at hand.
#[derive(Debug)]
pub(super) struct Topics {
    switch_after_bytes: usize,
    rules: Arc<Rules>,
    known: Vec<KnownTopic>,
    index: HashMap<Arc<str>, usize>,
    last: usize,
}

/// A topic as the metadata has it.
#[derive(Debug)]
pub(super) struct KnownTopic {
    topic: Arc<Topic>,
    rules: Arc<Rules>,
    /// Where `topic` is from: anything newer is looked at.
    metadata: Arc<Metadata>,
    learned: Instant,
    /// The partitions with a leader, in the producer's rack where that counts and has any; all when none has one.
    available: Vec<i32>,
    /// The queues of the partitions that had records.
    places: Vec<Option<usize>>,
    sticky: StickyPartition,
}

impl Topics {
    pub(super) fn new(config: &ProducerConfig, client: &ClientConfig) -> Topics {
        Topics {
            switch_after_bytes: config.batch_size,
            rules: Arc::new(Rules {
                hash: (!config.partitioner_ignore_keys).then_some(config.partitioner),
                is_adaptive: config.partitioner_adaptive,
                rack: client
                    .client_rack
                    .clone()
                    .filter(|_| config.partitioner_rack_aware),
            }),
            known: Vec::new(),
            index: HashMap::new(),
            last: 0,
        }
    }

    /// Makes the topic of a name the last one; `None` when it had no record yet.
    #[inline]
    fn turn_to(&mut self, name: &str) -> Option<&mut KnownTopic> {
        if *self.known.get(self.last)?.topic.name != *name {
            self.last = *self.index.get(name)?;
        }
        self.known.get_mut(self.last)
    }

    /// The queue of a record by what was known when its topic last began a batch.
    #[inline]
    pub(super) fn known_place(&mut self, record: &RecordView<'_>, size: usize) -> Option<usize> {
        let known = self.turn_to(record.topic)?;
        let partition = record.partition.or_else(|| known.by_key(record));
        let partition = partition.or_else(|| known.sticky.stay(size))?;
        known.place(partition)
    }

    /// The topic of a name; `None` when the metadata has none.
    pub(super) fn find(&mut self, name: &str, metadata: &Arc<Metadata>) -> Option<&mut KnownTopic> {
        if self.turn_to(name).is_none() {
            self.last = self.learn(name, metadata)?;
        }
        let known = self.known.get_mut(self.last)?;
        if !Arc::ptr_eq(&known.metadata, metadata) {
            known.update(metadata)?;
        }
        Some(known)
    }

    /// Whether it is time to ask for the topic that was last found. Who is told so asks; the next are not told.
    pub(super) fn take_if_due(&mut self, now: Instant, max_age: Duration) -> bool {
        let last = self.known.get_mut(self.last);
        let due = last.filter(|known| now - known.learned >= max_age);
        due.map(|known| known.learned = now).is_some()
    }

    fn learn(&mut self, name: &str, metadata: &Arc<Metadata>) -> Option<usize> {
        let topic = metadata.topic(name)?.clone();
        let place = self.known.len();
        self.index.insert(topic.name.clone(), place);
        let mut known = KnownTopic {
            topic,
            rules: self.rules.clone(),
            metadata: metadata.clone(),
            learned: Instant::now(),
            available: Vec::new(),
            places: Vec::new(),
            sticky: StickyPartition::new(self.switch_after_bytes),
        };
        known.update(metadata);
        self.known.push(known);
        Some(place)
    }

    /// Remembers the queue of a partition.
    pub(super) fn set_place(&mut self, partition: &TopicPartition, place: usize) {
        let index = usize::try_from(partition.partition).unwrap_or_default();
        let known = self
            .index
            .get(&partition.topic)
            .and_then(|known| self.known.get_mut(*known));
        if let Some(slot) = known.and_then(|known| known.places.get_mut(index)) {
            *slot = Some(place);
        }
    }
}

impl KnownTopic {
    /// Follows the metadata; `None` when the topic is not in there.
    fn update(&mut self, metadata: &Arc<Metadata>) -> Option<()> {
        let entry = metadata.topics.get(&self.topic.name)?;
        self.topic = entry.topic.as_ref().ok()?.clone();
        self.learned = entry.learned;
        self.metadata = metadata.clone();
        let partitions = self.topic.partitions.iter();
        let led = partitions.clone().filter(|partition| partition.leader.is_some());
        let rack_of = |leader: Option<i32>| metadata.brokers.get(&leader?)?.rack.as_ref();
        let rack = self.rules.rack.as_ref();
        let near = led
            .clone()
            .filter(|it| rack.is_some() && rack_of(it.leader) == rack);
        self.available = near.map(|partition| partition.index).collect();
        if self.available.is_empty() {
            self.available = led.map(|partition| partition.index).collect();
        }
        if self.available.is_empty() {
            self.available = partitions.map(|partition| partition.index).collect();
        }
        self.places.resize(self.topic.partitions.len(), None);
        Some(())
    }

    pub(super) fn name(&self) -> &Arc<str> {
        &self.topic.name
    }

    pub(super) fn place(&self, partition: i32) -> Option<usize> {
        *self.places.get(usize::try_from(partition).ok()?)?
    }

    fn count(&self) -> i32 {
        i32::try_from(self.topic.partitions.len()).unwrap_or(i32::MAX)
    }

    /// The partition that a record's key demands, if it does.
    #[inline]
    fn by_key(&self, record: &RecordView<'_>) -> Option<i32> {
        let key = record.key?;
        match self.rules.hash? {
            KeyHash::Murmur2 => Some(partition_for_key(key, self.count())),
            KeyHash::Crc32 if key.is_empty() => None,
            KeyHash::Crc32 => Some((crc32(key) % self.count().max(1) as u32) as i32),
        }
    }

    /// The partition of a record; `queued` tells how many batches wait in a queue.
    pub(super) fn choose(
        &mut self,
        record: &RecordView<'_>,
        size: usize,
        queued: impl Fn(usize) -> usize,
    ) -> Result<i32, ClientError> {
        let count = self.count();
        match record.partition.or_else(|| self.by_key(record)) {
            Some(partition) if (0..count).contains(&partition) => Ok(partition),
            Some(partition) => Err(ClientError::refused(format!(
                "topic `{}` has no partition {partition}; valid partitions are 0 to {}",
                record.topic,
                count - 1
            ))),
            None => {
                let places = if self.rules.is_adaptive {
                    &self.places[..]
                } else {
                    &[]
                };
                let place = |partition: i32| *places.get(partition as usize)?;
                let queued = |partition| place(partition).map_or(0, &queued);
                Ok(self.sticky.choose(&self.available, size, queued))
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeSet;

    use wire::messages::metadata::{
        MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
    };

    use super::*;

    /// Brokers 0 to 2 in racks of those names, which lead the six partitions of `t` in turn at epoch 5.
    pub(in crate::producer) fn three_racks() -> Arc<Metadata> {
        let broker = |node_id: i32| MetadataResponseBroker {
            node_id,
            rack: Some(node_id.to_string().into()),
            ..MetadataResponseBroker::default()
        };
        let partition = |index| MetadataResponsePartition {
            partition_index: index,
            leader_id: index % 3,
            leader_epoch: 5,
            ..MetadataResponsePartition::default()
        };
        let response = MetadataResponse {
            brokers: (0..3).map(broker).collect(),
            topics: vec![MetadataResponseTopic {
                name: Some("t".into()),
                partitions: (0..6).map(partition).collect(),
                ..MetadataResponseTopic::default()
            }],
            ..MetadataResponse::default()
        };
        Arc::new(Metadata::default().updated(&response, Instant::now()))
    }

    #[test]
    fn records_without_a_key_stay_in_the_rack_if_it_has_a_leader() {
        let config = ProducerConfig::default()
            .batch_size(0)
            .partitioner_rack_aware(true);
        for (rack, expected) in [("1", &[1, 4][..]), ("elsewhere", &[0, 1, 2, 3, 4, 5])] {
            let mut topics = Topics::new(&config, &ClientConfig::default().client_rack(rack));
            let topic = topics.find("t", &three_racks()).unwrap();
            let chosen = (0..500).map(|_| topic.choose(&RecordView::default(), 1, |_| 0).unwrap());
            assert!(chosen.collect::<BTreeSet<_>>().iter().eq(expected), "{rack}");
        }
    }
}
