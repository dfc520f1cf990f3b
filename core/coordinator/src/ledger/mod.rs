//! What is committed: groups and offsets as the records of the partition tell. Only [`Ledger::apply`] and
//! [`Ledger::apply_marker`] change it, and replaying the log gives the same ledger again.

mod offsets;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use wire::records::{ControlRecordType, EndTransactionMarker};

pub(crate) use offsets::{CommittedOffset, RetentionFrom};

use crate::consumer::Consumers;
use crate::record::{GroupMetadata, Record};
use crate::recorded::Facts;
use crate::share::Shares;
use crate::streams::Streams;

/// What the log knows of one group.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct LedgerGroup {
    /// The classic group of that name.
    pub(crate) classic: Option<GroupMetadata>,
    /// The consumer group of that name.
    pub(crate) consumer: Option<Box<Facts<Consumers>>>,
    /// The share group of that name.
    pub(crate) share: Option<Box<Facts<Shares>>>,
    /// The streams group of that name.
    pub(crate) streams: Option<Box<Facts<Streams>>>,
    /// Topic to partition to offset.
    pub(crate) offsets: BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>,
    /// Partitions whose offset an open transaction may set, with those transactions' producers (rule 140).
    open: BTreeMap<(Arc<str>, i32), BTreeSet<i64>>,
}

/// A partition's offset within a group, as the key of a record names it.
pub(crate) type OffsetPlace = (Arc<str>, Arc<str>, i32);

/// The committed state of one partition of `__consumer_offsets`.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Ledger {
    groups: BTreeMap<Arc<str>, LedgerGroup>,
    /// Each topic with each group that has committed offsets for it.
    by_topic: BTreeSet<(Arc<str>, Arc<str>)>,
    /// Producer to the offsets that its open transaction wrote.
    pending: BTreeMap<i64, BTreeMap<OffsetPlace, CommittedOffset>>,
    /// The weight of all offsets, those of open transactions too.
    offset_bytes: usize,
    /// The weight of all classic groups.
    classic_bytes: usize,
}

/// About what a classic group takes here, where it stays when its members have gone. Those count in the room.
fn classic_weight(group: &str, metadata: Option<&GroupMetadata>) -> usize {
    metadata.map_or(0, |it| {
        512 + group.len() + it.protocol_type.as_deref().map_or(0, str::len)
    })
}

/// About what an offset takes in memory.
fn weight(offset: &CommittedOffset) -> usize {
    160 + offset.commit.metadata.len()
}

/// The same of a group's map for one topic, however few offsets it has.
fn topic_weight((group, topic, _): &OffsetPlace) -> usize {
    1_536 + group.len() + topic.len()
}

/// An offset of an open transaction may have maps of its own.
fn pending_weight(place: &OffsetPlace, offset: &CommittedOffset) -> usize {
    topic_weight(place) + weight(offset)
}

impl LedgerGroup {
    /// Takes a record of the group itself; one of an offset is the ledger's to take.
    pub(crate) fn apply(&mut self, record: Record) {
        match record {
            Record::Group { metadata, .. } => self.classic = metadata,
            Record::Consumer { fact, .. } => Facts::<Consumers>::apply_to(&mut self.consumer, fact),
            Record::Share { fact, .. } => Facts::<Shares>::apply_to(&mut self.share, fact),
            Record::Streams { fact, .. } => Facts::<Streams>::apply_to(&mut self.streams, fact),
            Record::Offset { .. } => {}
        }
    }

    pub(crate) fn without_offsets(&self) -> LedgerGroup {
        LedgerGroup {
            classic: self.classic.clone(),
            consumer: self.consumer.clone(),
            share: self.share.clone(),
            streams: self.streams.clone(),
            ..LedgerGroup::default()
        }
    }

    fn is_vacant(&self) -> bool {
        self.classic.is_none()
            && self.consumer.is_none()
            && self.share.is_none()
            && self.streams.is_none()
            && self.offsets.is_empty()
            && self.open.is_empty()
    }

    /// Whether an open transaction may set the partition's offset.
    pub(crate) fn is_unstable(&self, topic: &Arc<str>, partition: i32) -> bool {
        // The pair is the key of the map; a clone of the name counts a reference and copies nothing.
        self.open.contains_key(&(Arc::clone(topic), partition))
    }

    /// The partitions whose offset an open transaction may set.
    pub(crate) fn unstable(&self) -> impl Iterator<Item = &(Arc<str>, i32)> {
        self.open.keys()
    }
}

impl Ledger {
    /// About what all offsets take in memory.
    pub(crate) fn offset_bytes(&self) -> usize {
        self.offset_bytes
    }

    /// The same of classic groups, without their members.
    pub(crate) fn classic_bytes(&self) -> usize {
        self.classic_bytes
    }

    /// The groups by name.
    pub(crate) fn groups(&self) -> &BTreeMap<Arc<str>, LedgerGroup> {
        &self.groups
    }

    /// The groups that have offsets for a topic, committed or in an open transaction.
    pub(crate) fn groups_of(&self, topic: &Arc<str>) -> BTreeSet<&Arc<str>> {
        let from = self.by_topic.range((Arc::clone(topic), Arc::default())..);
        let committed = from.take_while(|(it, _)| it == topic).map(|(_, group)| group);
        let open = self
            .pending
            .values()
            .flat_map(BTreeMap::keys)
            .filter(|(_, it, _)| it == topic);
        committed.chain(open.map(|(group, ..)| group)).collect()
    }

    /// What the log knows of a group.
    pub(crate) fn group(&self, group: &str) -> Option<&LedgerGroup> {
        self.groups.get(group)
    }

    /// The offset committed at a place.
    pub(crate) fn offset(&self, (group, topic, partition): &OffsetPlace) -> Option<&CommittedOffset> {
        self.groups.get(group)?.offsets.get(topic)?.get(partition)
    }

    /// Takes one committed record. `record_offset` is its place in the partition; `producer` is set where the record belongs
    /// to a transaction, whose marker decides about it later.
    pub(crate) fn apply(&mut self, record_offset: i64, producer: Option<i64>, record: Record) {
        if let Record::Group { group, metadata } = &record {
            let before = self.groups.get(group).and_then(|entry| entry.classic.as_ref());
            self.classic_bytes -= classic_weight(group, before);
            self.classic_bytes += classic_weight(group, metadata.as_ref());
        }
        let Record::Offset {
            group,
            topic,
            partition,
            commit,
        } = record
        else {
            return self.entry(record.group().clone(), |entry| entry.apply(record));
        };
        let place = (group, topic, partition);
        let offset = commit.map(|commit| CommittedOffset {
            commit,
            record_offset,
        });
        match (offset, producer) {
            (Some(offset), None) => self.put(place, offset),
            (Some(offset), Some(producer)) => self.hold(producer, place, offset),
            (None, _) => self.remove(place),
        }
    }

    /// Ends the transaction of a producer: its offsets take effect, or are forgotten.
    pub(crate) fn apply_marker(&mut self, producer: i64, marker: Marker) {
        for (place, offset) in self.pending.remove(&producer).unwrap_or_default() {
            self.offset_bytes -= pending_weight(&place, &offset);
            self.release(producer, &place);
            if marker == Marker::Commit {
                self.put_if_newer(place, offset);
            }
        }
    }

    fn entry(&mut self, group: Arc<str>, change: impl FnOnce(&mut LedgerGroup)) {
        let entry = self.groups.entry(Arc::clone(&group)).or_default();
        change(entry);
        if entry.is_vacant() {
            self.groups.remove(&group);
        }
    }

    fn put(&mut self, place: OffsetPlace, offset: CommittedOffset) {
        let of_topic = topic_weight(&place);
        let (group, topic, partition) = place;
        let entry = self.groups.entry(Arc::clone(&group)).or_default();
        let partitions = entry.offsets.entry(topic).or_insert_with_key(|topic| {
            self.by_topic.insert((Arc::clone(topic), group));
            self.offset_bytes += of_topic;
            BTreeMap::new()
        });
        self.offset_bytes += weight(&offset);
        self.offset_bytes -= partitions.insert(partition, offset).as_ref().map_or(0, weight);
    }

    /// An offset committed after the transaction's record, but before its marker, is the newer one.
    fn put_if_newer(&mut self, place: OffsetPlace, offset: CommittedOffset) {
        let present = self.offset(&place);
        if present.is_none_or(|present| present.record_offset < offset.record_offset) {
            self.put(place, offset);
        }
    }

    fn hold(&mut self, producer: i64, place: OffsetPlace, offset: CommittedOffset) {
        self.offset_bytes += pending_weight(&place, &offset);
        let before = self
            .pending
            .entry(producer)
            .or_default()
            .insert(place.clone(), offset);
        self.offset_bytes -= before.map_or(0, |before| pending_weight(&place, &before));
        let (group, topic, partition) = place;
        self.entry(group, |entry| {
            entry.open.entry((topic, partition)).or_default().insert(producer);
        });
    }

    fn release(&mut self, producer: i64, (group, topic, partition): &OffsetPlace) {
        self.entry(Arc::clone(group), |entry| {
            let place = (Arc::clone(topic), *partition);
            if let Some(producers) = entry.open.get_mut(&place) {
                producers.remove(&producer);
                if producers.is_empty() {
                    entry.open.remove(&place);
                }
            }
        });
    }

    /// A tombstone also forgets what open transactions wrote before it.
    fn remove(&mut self, place: OffsetPlace) {
        let (group, topic, partition) = &place;
        let mut freed = 0;
        let mut producers = BTreeSet::new();
        self.entry(Arc::clone(group), |entry| {
            if let Some(partitions) = entry.offsets.get_mut(topic) {
                freed += partitions.remove(partition).as_ref().map_or(0, weight);
                if partitions.is_empty() {
                    entry.offsets.remove(topic);
                    freed += topic_weight(&place);
                }
            }
            producers = entry
                .open
                .remove(&(Arc::clone(topic), *partition))
                .unwrap_or_default();
        });
        self.offset_bytes -= freed;
        if self
            .groups
            .get(group)
            .is_none_or(|it| !it.offsets.contains_key(topic))
        {
            self.by_topic.remove(&(Arc::clone(topic), Arc::clone(group)));
        }
        for producer in producers {
            if let Some(offsets) = self.pending.get_mut(&producer) {
                let gone = offsets.remove(&place);
                self.offset_bytes -= gone.map_or(0, |gone| pending_weight(&place, &gone));
                if offsets.is_empty() {
                    self.pending.remove(&producer);
                }
            }
        }
    }
}

/// How a transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// Its offsets take effect.
    Commit,
    /// Its offsets are discarded.
    Abort,
}

impl Marker {
    pub(crate) fn of(marker: EndTransactionMarker) -> Marker {
        match marker.kind {
            ControlRecordType::Commit => Marker::Commit,
            _ => Marker::Abort,
        }
    }
}
