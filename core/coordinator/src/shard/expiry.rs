//! Offsets past their retention, groups without offsets, topics that are gone (KIP-211, rules 145 and 146). Removal
//! goes through the log like any write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::GroupShard;
use crate::group::{Group, Phase};
use crate::ledger::{CommittedOffset, LedgerGroup, OffsetPlace, RetentionFrom};
use crate::record::Record;
use crate::step::{Completion, Decision, Step};
use crate::time::Now;
use model::Uuid;

/// How many tombstones one batch carries at most: far below any max.message.bytes.
const TOMBSTONES_A_BATCH: usize = 500;

/// What may be forgotten of one group.
struct Retention {
    from: RetentionFrom,
    /// Topics whose offsets are in use.
    subscribed: BTreeSet<Arc<str>>,
    /// Whether nobody is in the group, so that it can go when its offsets are gone.
    empty: bool,
}

pub(super) type Doomed = BTreeMap<OffsetPlace, Doom>;

/// Which offset of a place is one of a topic that is gone.
#[derive(Debug)]
pub(super) struct Doom {
    topic_id: Uuid,
    /// Where the record stands that was committed when the topic went.
    record_offset: Option<i64>,
}

impl Doom {
    fn is_of(&self, offset: &CommittedOffset) -> bool {
        let is_of_topic = !self.topic_id.is_zero() && offset.commit.topic_id == self.topic_id;
        is_of_topic || Some(offset.record_offset) == self.record_offset
    }
}

impl<T> GroupShard<T> {
    /// Looks at every group. One with records under way is left for the next time; a share group stays until it is deleted.
    pub(super) fn sweep(&self, now: Now, decision: &mut Decision<T>) {
        for (id, entry) in self.ledger.groups() {
            if self.flights.concern(id) || entry.share.is_some() {
                continue;
            }
            let retention = match self.consumers.get(id) {
                Some(group) => group.subscribed_topics().map(|subscribed| Retention {
                    from: RetentionFrom::Commit,
                    subscribed,
                    empty: group.members() == 0,
                }),
                None => match self.streams.get(id) {
                    Some(group) => Some(Retention {
                        from: RetentionFrom::Commit,
                        subscribed: group.subscribed_topics(),
                        empty: group.members() == 0,
                    }),
                    None => retention(entry, self.room.get(id)),
                },
            };
            if let Some(retention) = retention {
                let tombstones = self.expired(now, id, entry, &retention);
                forget(id, tombstones, decision);
            }
        }
    }

    /// Tombstones for the group's expired offsets, and for the group itself if nothing of it is left.
    fn expired(&self, now: Now, id: &Arc<str>, entry: &LedgerGroup, retention: &Retention) -> Vec<Record> {
        let mut tombstones = Vec::new();
        let mut kept = 0_usize;
        for (topic, offsets) in &entry.offsets {
            for (&partition, offset) in offsets {
                let expired = !retention.subscribed.contains(topic)
                    && offset.is_expired(retention.from, self.config.offsets_retention_ms, now.wall_ms)
                    && !entry.is_unstable(topic, partition);
                if expired {
                    tombstones.push(offset_tombstone(id, topic, partition));
                } else {
                    kept += 1;
                }
            }
        }
        if kept == 0 && retention.empty && entry.unstable().next().is_none() {
            if entry.classic.is_some() {
                tombstones.push(Record::Group {
                    group: Arc::clone(id),
                    metadata: None,
                });
            }
            if let Some(group) = self.recorded(id) {
                tombstones.extend(group.tombstones());
            }
        }
        tombstones
    }

    /// A topic is gone: so are the offsets committed for it, in every group, those that are under way included. An offset
    /// without a topic id is taken to be of the topic that bore the name last. What a write under way is about to replace is
    /// left to it, and goes later should the log not take that write.
    pub(super) fn forget_topic(&mut self, now: Now, topic: &Arc<str>, topic_id: Uuid) -> Step<T> {
        let mut decision = Decision::new();
        self.forget_share_topic(now, topic_id, &mut decision);
        for (group, partitions) in self.newest_offsets_of(topic) {
            let is_gone = |kept: &Uuid| kept.is_zero() || topic_id.is_zero() || *kept == topic_id;
            for &partition in partitions.keys() {
                let place = (Arc::clone(&group), Arc::clone(topic), partition);
                let committed = self.ledger.offset(&place);
                let committed = committed.filter(|offset| is_gone(&offset.commit.topic_id));
                let record_offset = committed.map(|offset| offset.record_offset);
                let doom = Doom {
                    topic_id,
                    record_offset,
                };
                self.doomed.insert(place, doom);
            }
            let gone = partitions.into_iter().filter(|(_, kept)| is_gone(kept));
            let tombstones = gone.map(|(partition, _)| offset_tombstone(&group, topic, partition));
            forget(&group, tombstones.collect(), &mut decision);
        }
        self.depart(now, decision)
    }

    /// Forgets offsets of topics that are gone which are still there, since the log did not take a write. What is under way
    /// is waited for.
    pub(super) fn forget_doomed(&mut self, decision: &mut Decision<T>) {
        if self.doomed.is_empty() {
            return;
        }
        let under_way: BTreeSet<OffsetPlace> = self.flights.records().filter_map(place_of).collect();
        let mut left: BTreeMap<Arc<str>, Vec<Record>> = BTreeMap::new();
        let ledger = &self.ledger;
        self.doomed.retain(|place, doom| {
            if under_way.contains(place) {
                return true;
            }
            let is_left = ledger.offset(place).is_some_and(|offset| doom.is_of(offset));
            if is_left {
                let (group, topic, partition) = place;
                let tombstones = left.entry(Arc::clone(group)).or_default();
                tombstones.push(offset_tombstone(group, topic, *partition));
            }
            is_left
        });
        for (group, tombstones) in left {
            forget(&group, tombstones, decision);
        }
    }

    /// Group to partition to the id of the topic whose offset is the newest there, committed or under way.
    fn newest_offsets_of(&self, topic: &Arc<str>) -> BTreeMap<Arc<str>, BTreeMap<i32, Uuid>> {
        let mut newest: BTreeMap<Arc<str>, BTreeMap<i32, Uuid>> = BTreeMap::new();
        for id in self.ledger.groups_of(topic) {
            let Some(entry) = self.ledger.group(id) else {
                continue;
            };
            let kept = entry.offsets.get(topic).into_iter().flatten();
            let mut partitions: BTreeMap<i32, Uuid> = kept
                .map(|(&partition, offset)| (partition, offset.commit.topic_id))
                .collect();
            for (_, partition) in entry.unstable().filter(|(name, _)| name == topic) {
                partitions.entry(*partition).or_insert(Uuid::ZERO);
            }
            if !partitions.is_empty() {
                newest.insert(Arc::clone(id), partitions);
            }
        }
        for record in self.flights.records() {
            if let Some((name, partition, commit)) = record.offset()
                && name == topic
            {
                let partitions = newest.entry(Arc::clone(record.group())).or_default();
                match commit {
                    Some(commit) => partitions.insert(partition, commit.topic_id),
                    None => partitions.remove(&partition),
                };
            }
        }
        newest
    }
}

/// What may be forgotten of a group; `None` while it rebalances, or is in use in a way that is not understood.
fn retention<T>(entry: &LedgerGroup, present: Option<&Group<T>>) -> Option<Retention> {
    if let Some(group) = present
        && !matches!(group.phase, Phase::Empty)
    {
        let Phase::Stable(_) = group.phase else {
            return None;
        };
        let subscribed = group.subscribed_topics()?;
        return Some(Retention {
            from: RetentionFrom::Commit,
            subscribed,
            empty: false,
        });
    }
    let (protocol_type, since_ms) = match (present, &entry.classic) {
        (Some(group), _) => (group.protocol_type.as_ref(), group.state_since_ms),
        (None, Some(metadata)) => (metadata.protocol_type.as_ref(), metadata.state_since_ms),
        (None, None) => (None, None),
    };
    let from = match (protocol_type, since_ms) {
        (Some(_), Some(since_ms)) => RetentionFrom::GroupEmptySince(since_ms),
        _ => RetentionFrom::Commit,
    };
    // A group that somebody was told to come back to stays.
    let empty = present.is_none_or(Group::is_deserted);
    Some(Retention {
        from,
        subscribed: BTreeSet::new(),
        empty,
    })
}

/// The place of the offset that a record sets or removes.
fn place_of(record: &Record) -> Option<OffsetPlace> {
    let (topic, partition, _) = record.offset()?;
    Some((Arc::clone(record.group()), Arc::clone(topic), partition))
}

pub(super) fn offset_tombstone(group: &Arc<str>, topic: &Arc<str>, partition: i32) -> Record {
    Record::Offset {
        group: Arc::clone(group),
        topic: Arc::clone(topic),
        partition,
        commit: None,
    }
}

fn forget<T>(group: &Arc<str>, tombstones: Vec<Record>, decision: &mut Decision<T>) {
    for records in in_batches(tombstones) {
        decision.write(Arc::clone(group), records, Completion::Forgotten);
    }
}

/// Tombstones as they fit into batches, in order.
pub(super) fn in_batches(mut tombstones: Vec<Record>) -> impl Iterator<Item = Vec<Record>> {
    std::iter::from_fn(move || {
        let rest = tombstones.split_off(tombstones.len().min(TOMBSTONES_A_BATCH));
        Some(std::mem::replace(&mut tombstones, rest)).filter(|batch| !batch.is_empty())
    })
}
