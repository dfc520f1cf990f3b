//! The groups somebody is in, and when each must be looked at.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::group::Group;
use crate::ledger::Ledger;
use crate::recorded::{Kind, RecordedGroup};

/// What a group in the room takes by itself, about.
pub(super) fn seat_bytes(id: &str) -> usize {
    2_048 + id.len()
}

/// A group of any kind.
pub(crate) trait Occupant {
    fn id(&self) -> &Arc<str>;
    /// When it must be looked at, by the steady clock.
    fn wake(&self) -> Option<i64>;
    fn held_bytes(&self) -> usize;
}

impl<T> Occupant for Group<T> {
    fn id(&self) -> &Arc<str> {
        &self.id
    }

    fn wake(&self) -> Option<i64> {
        self.wake
    }

    fn held_bytes(&self) -> usize {
        seat_bytes(&self.id) + Group::held_bytes(self) + self.overhead_bytes()
    }
}

impl<K: Kind> Occupant for RecordedGroup<K> {
    fn id(&self) -> &Arc<str> {
        &self.id
    }

    fn wake(&self) -> Option<i64> {
        self.watch.wake
    }

    fn held_bytes(&self) -> usize {
        seat_bytes(&self.id) + self.bytes()
    }
}

#[derive(Debug)]
struct Seat<G> {
    group: G,
    armed: Option<i64>,
    held_bytes: usize,
}

/// The volatile side of a shard. A classic group leaves the room when nobody is in it and the log says so too.
#[derive(Debug)]
pub(crate) struct Room<G> {
    seats: BTreeMap<Arc<str>, Seat<G>>,
    alarms: BTreeSet<(i64, Arc<str>)>,
    /// What all groups hold.
    held_bytes: usize,
}

impl<G: Occupant> Room<G> {
    pub(crate) fn new() -> Room<G> {
        Room {
            seats: BTreeMap::new(),
            alarms: BTreeSet::new(),
            held_bytes: 0,
        }
    }

    pub(crate) fn get(&self, group: &str) -> Option<&G> {
        self.seats.get(group).map(|seat| &seat.group)
    }

    pub(crate) fn get_mut(&mut self, group: &str) -> Option<&mut G> {
        self.seats.get_mut(group).map(|seat| &mut seat.group)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &G)> {
        self.seats.iter().map(|(id, seat)| (id, &seat.group))
    }

    pub(crate) fn insert(&mut self, group: G) {
        let id = Arc::clone(group.id());
        self.remove(&id);
        let seat = Seat {
            group,
            armed: None,
            held_bytes: 0,
        };
        self.seats.insert(Arc::clone(&id), seat);
        self.arm(&id);
    }

    pub(crate) fn remove(&mut self, group: &str) -> Option<G> {
        let seat = self.seats.remove(group)?;
        self.held_bytes -= seat.held_bytes;
        if let Some(armed) = seat.armed {
            self.alarms.remove(&(armed, Arc::clone(seat.group.id())));
        }
        Some(seat.group)
    }

    /// After a group changed: sets its alarm, and counts what it holds.
    pub(crate) fn arm(&mut self, group: &str) {
        let Some(seat) = self.seats.get_mut(group) else {
            return;
        };
        self.held_bytes -= seat.held_bytes;
        seat.held_bytes = seat.group.held_bytes();
        self.held_bytes += seat.held_bytes;
        if seat.armed != seat.group.wake() {
            if let Some(armed) = seat.armed {
                self.alarms.remove(&(armed, Arc::clone(seat.group.id())));
            }
            seat.armed = seat.group.wake();
            if let Some(wake) = seat.armed {
                self.alarms.insert((wake, Arc::clone(seat.group.id())));
            }
        }
    }

    /// What all groups hold, in bytes.
    pub(crate) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    /// When the first group must be looked at.
    pub(crate) fn next_alarm(&self) -> Option<i64> {
        self.alarms.first().map(|(at, _)| *at)
    }

    /// The groups to look at by `steady_ms`.
    pub(crate) fn due(&self, steady_ms: i64) -> Vec<Arc<str>> {
        let due = self.alarms.iter().take_while(|(at, _)| *at <= steady_ms);
        due.map(|(_, group)| Arc::clone(group)).collect()
    }

    pub(crate) fn drain(&mut self) -> Vec<G> {
        self.alarms.clear();
        self.held_bytes = 0;
        std::mem::take(&mut self.seats)
            .into_values()
            .map(|seat| seat.group)
            .collect()
    }
}

impl<T> Room<Group<T>> {
    /// After a group changed of which nothing is under way: sets its alarm, or lets it go.
    pub(crate) fn settle(&mut self, group: &str, ledger: &Ledger) {
        let Some(seat) = self.seats.get(group) else { return };
        if seat.group.is_deserted() {
            let written = ledger.group(group).and_then(|entry| entry.classic.as_ref());
            let agrees = match written {
                Some(written) => written.members.is_empty() && written.generation == seat.group.generation,
                None => seat.group.generation == 0,
            };
            if agrees {
                self.remove(group);
                return;
            }
        }
        self.arm(group);
    }
}
