//! Where a consumer is in each of its partitions.

use std::collections::{BTreeMap, BTreeSet};

use model::{TopicPartition, Uuid};
use tokio::time::Instant;

use crate::config::OffsetReset;
use crate::metadata::LAG_MAX;

/// Where the next record of a partition comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    /// From the group's committed offset, or else as `auto.offset.reset` says.
    Committed,
    /// From one end.
    End(OffsetReset),
    /// From the first record with at least this timestamp, or else from the end.
    Time(i64),
    /// From this offset.
    At {
        offset: i64,
        /// The epoch of the record before it; -1 when unknown.
        leader_epoch: i32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) place: Place,
    /// Changes whenever the place does otherwise than by reading on: what was fetched for an older one is dropped.
    pub(crate) serial: u64,
    pub(crate) is_paused: bool,
    /// Behind the last record that may be read, as the last fetch saw it.
    pub(crate) end: Option<i64>,
    pub(crate) ahead: Ahead,
    pub(crate) route: Route,
    /// The topic of the last record given out since the last seek, or zero. It outlasts the reset that follows the
    /// re-creation of the topic, since the application may still commit that record's offset.
    pub(crate) delivered_from: Uuid,
}

/// How far fetching is ahead of a position.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ahead {
    /// The answers that wait in the buffer.
    pub(crate) answers: usize,
    /// The offset behind the last answer, and the epoch of its last batch.
    pub(crate) next: Option<(i64, i32)>,
    /// Whether a request is under way.
    pub(crate) is_asked: bool,
}

/// What brokers said about whom to ask for a partition, and when.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Route {
    /// The topic that answered for this position; zero before one did.
    pub(crate) topic_id: Uuid,
    /// The leader and its epoch, as a former one named them.
    pub(crate) hint: Option<(i32, i32)>,
    /// The replica that the leader named, and until when that holds.
    pub(crate) nearby: Option<(i32, Instant)>,
    pub(crate) not_before: Option<Instant>,
    /// Since when the leader's epoch has been older than the position's.
    pub(crate) stale_since: Option<Instant>,
    /// The topic for which the group's offset was looked up; zero for a position that came otherwise.
    pub(crate) found_in: Uuid,
}

impl Route {
    /// Whether the leader is presumed deposed (KIP-320). Not forever: the position may come from another cluster.
    pub(crate) fn doubts_leader(&self) -> bool {
        self.stale_since.is_some_and(|since| since.elapsed() < LAG_MAX)
    }

    /// The id of the topic that the position is in; zero when unknown.
    pub(crate) fn known_topic_id(&self) -> Uuid {
        match self.topic_id.is_zero() {
            true => self.found_in,
            false => self.topic_id,
        }
    }
}

impl Position {
    /// The offset to fetch next, and the epoch of the record before it.
    pub(crate) fn next_fetch(&self) -> Option<(i64, i32)> {
        let Place::At { offset, leader_epoch } = self.place else {
            return None;
        };
        Some(self.ahead.next.unwrap_or((offset, leader_epoch)))
    }

    /// Moves on behind a record of this epoch.
    pub(crate) fn advance(&mut self, offset: i64, leader_epoch: i32) {
        self.place = Place::At { offset, leader_epoch };
        self.delivered_from = self.route.topic_id;
    }

    /// The id of the topic that an offset to be committed belongs to; zero when unknown.
    pub(crate) fn topic_id_of(&self, offset: i64) -> Uuid {
        let is_position = matches!(self.place, Place::At { offset: at, .. } if at == offset);
        match is_position || self.delivered_from.is_zero() {
            true => self.route.known_topic_id(),
            false => self.delivered_from,
        }
    }

    /// How far it is from the end.
    pub(crate) fn lag(&self) -> Option<i64> {
        let Place::At { offset, .. } = self.place else {
            return None;
        };
        Some(self.end?.saturating_sub(offset).max(0))
    }
}

/// The positions of all partitions a consumer has.
#[derive(Debug, Default)]
pub(crate) struct Positions {
    partitions: BTreeMap<TopicPartition, Position>,
    last_serial: u64,
}

impl Positions {
    /// Keeps the positions of partitions that stay, drops the others; new ones begin where the group was.
    pub(crate) fn assign(&mut self, partitions: &[TopicPartition]) {
        let staying: BTreeSet<&TopicPartition> = partitions.iter().collect();
        self.partitions.retain(|partition, _| staying.contains(partition));
        for partition in partitions {
            if !self.partitions.contains_key(partition) {
                self.move_to(partition, Place::Committed);
            }
        }
    }

    /// Puts a partition somewhere else.
    pub(crate) fn move_to(&mut self, partition: &TopicPartition, place: Place) {
        self.last_serial += 1;
        let before = self.get(partition);
        let position = Position {
            place,
            serial: self.last_serial,
            is_paused: before.is_some_and(|it| it.is_paused),
            end: before.and_then(|it| it.end),
            ahead: Ahead::default(),
            route: Route::default(),
            delivered_from: before.map(|it| it.delivered_from).unwrap_or_default(),
        };
        self.partitions.insert(partition.clone(), position);
    }

    /// Changes what is noted beside the place of a partition, if it is assigned.
    pub(crate) fn change(&mut self, partition: &TopicPartition, change: impl FnOnce(&mut Position)) {
        if let Some(position) = self.partitions.get_mut(partition) {
            change(position);
        }
    }

    /// The position of a serial number, unless the partition was put somewhere else meanwhile.
    pub(crate) fn current(&mut self, partition: &TopicPartition, serial: u64) -> Option<&mut Position> {
        self.partitions
            .get_mut(partition)
            .filter(|it| it.serial == serial)
    }

    /// Drops what was fetched of a partition; it stays where it is.
    pub(crate) fn start_over(&mut self, partition: &TopicPartition) {
        if let Some(before) = self.get(partition) {
            self.move_to(partition, before.place);
            self.change(partition, |it| it.route = before.route);
        }
    }

    /// Takes the place that was looked up for a partition, unless it was put somewhere else meanwhile.
    pub(crate) fn found(&mut self, partition: &TopicPartition, serial: u64, place: Place, topic_id: Uuid) {
        let Some(before) = self.get(partition).filter(|it| it.serial == serial) else {
            return;
        };
        self.move_to(partition, place);
        if before.place == Place::Committed {
            self.change(partition, |it| it.route.found_in = topic_id);
        }
    }

    /// The positions whose offset is not known yet.
    pub(crate) fn unknown(&self) -> BTreeMap<TopicPartition, Position> {
        self.partitions
            .iter()
            .filter(|(_, position)| !matches!(position.place, Place::At { .. }))
            .map(|(partition, position)| (partition.clone(), *position))
            .collect()
    }

    pub(crate) fn get(&self, partition: &TopicPartition) -> Option<Position> {
        self.partitions.get(partition).copied()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub(crate) fn contains(&self, partition: &TopicPartition) -> bool {
        self.partitions.contains_key(partition)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &Position)> {
        self.partitions.iter()
    }

    /// The partitions, in order.
    pub(crate) fn keys(&self) -> Vec<TopicPartition> {
        self.partitions.keys().cloned().collect()
    }

    /// The partitions at a known offset.
    pub(crate) fn known(&self) -> impl Iterator<Item = (&TopicPartition, i64, i32)> {
        self.partitions
            .iter()
            .filter_map(|(partition, position)| match position.place {
                Place::At { offset, leader_epoch } => Some((partition, offset, leader_epoch)),
                Place::Committed | Place::End(_) | Place::Time(_) => None,
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_on_does_not_undo_a_seek() {
        let partition = TopicPartition::new("t", 0);
        let mut positions = Positions::default();
        positions.assign(std::slice::from_ref(&partition));
        positions.move_to(
            &partition,
            Place::At {
                offset: 5,
                leader_epoch: -1,
            },
        );
        let serial = positions.get(&partition).unwrap().serial;
        positions.current(&partition, serial).unwrap().advance(6, 0);
        assert_eq!(positions.known().next(), Some((&partition, 6, 0)));
        positions.move_to(
            &partition,
            Place::At {
                offset: 0,
                leader_epoch: -1,
            },
        );
        assert_eq!(positions.current(&partition, serial), None);
        assert_eq!(positions.known().next(), Some((&partition, 0, -1)));
    }

    #[test]
    fn an_assignment_keeps_the_place_of_what_stays() {
        let [a, b] = [TopicPartition::new("t", 0), TopicPartition::new("t", 1)];
        let mut positions = Positions::default();
        positions.assign(std::slice::from_ref(&a));
        positions.move_to(
            &a,
            Place::At {
                offset: 5,
                leader_epoch: -1,
            },
        );
        positions.assign(&[a.clone(), b.clone()]);
        assert_eq!(positions.get(&b).unwrap().place, Place::Committed);
        assert_eq!(positions.known().count(), 1);
        positions.assign(std::slice::from_ref(&b));
        assert!(!positions.contains(&a));
    }
}
