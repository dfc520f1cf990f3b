//! Which replica goes where next. Asks nobody.
//!
//! A partition changes one replica at a time and its leader last, so that all but one copy are in sync at any moment and its
//! clients change brokers once. A new replica stands where the old one stood: the preferred leaders stay as even as they were.

use std::collections::{BTreeMap, BTreeSet};

use client::Reassignment;
use model::TopicPartition;

use super::marks::CORDON;
use super::state::{Kind, Node, Placed, State, Way};

/// How far the replicas are to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// One of each partition, unless that is its only one: a trial that holds the only copy is none.
    One,
    All,
}

/// Whether a partition has not come so far yet.
pub(super) fn is_due(placed: &Placed, state: &State, way: &Way, goal: Goal) -> bool {
    let is_new = |id: &i32| state.is(*id, way.to);
    match goal {
        Goal::One => {
            let settled = placed.moving.as_ref().map(Reassignment::origin);
            let settled = settled.as_ref().unwrap_or(&placed.replicas);
            settled.len() > 1 && !settled.iter().any(is_new)
        }
        Goal::All => !placed.replicas.iter().all(is_new),
    }
}

/// Whether a move is one of those that lead this way.
pub(super) fn leads_to(moving: &Reassignment, state: &State, to: Kind) -> bool {
    let all_are = |ids: &[i32], kind| !ids.is_empty() && ids.iter().all(|id| state.is(*id, kind));
    all_are(&moving.adding, to) && all_are(&moving.removing, to.other())
}

/// The brokers that take replicas, with how many each has.
struct Places<'a> {
    state: &'a State,
    way: &'a Way,
    load: BTreeMap<i32, usize>,
}

impl<'a> Places<'a> {
    fn new(state: &'a State, way: &'a Way) -> Places<'a> {
        // The cordon of a move the other way is lifted.
        let is_open = |it: &&Node| it.is_serving && (!it.disks.is_cordoned || CORDON.is_on(it));
        let open = state.of_kind(way.to).filter(is_open);
        let load = open.map(|node| (node.id, state.replicas_on(node.id))).collect();
        Places { state, way, load }
    }

    fn rack(&self, id: i32) -> Option<&'a str> {
        self.state.nodes.get(&id)?.rack()
    }

    fn racks(&self, replicas: &[i32]) -> usize {
        let racks = replicas.iter().filter_map(|id| self.rack(*id));
        racks.collect::<BTreeSet<_>>().len()
    }

    /// Replaces one replica, unless none can go without the loss of a rack; whether it did.
    fn replace_one(&mut self, replicas: &mut [i32], placed: &Placed) -> bool {
        let mut places: Vec<usize> = (0..replicas.len()).rev().collect();
        places.retain(|at| self.state.is(replicas[*at], self.way.to.other()));
        places.sort_by_key(|at| {
            (
                placed.isr.contains(&replicas[*at]),
                placed.leader == Some(replicas[*at]),
            )
        });
        let racks = self.racks(replicas);
        for at in places {
            let old = replicas[at];
            let keeps_racks = |new: i32| {
                let mut after = replicas.to_vec();
                after[at] = new;
                self.racks(&after) >= racks
            };
            let open = self
                .load
                .iter()
                .filter(|(id, _)| !replicas.contains(id) && keeps_racks(**id));
            let best = open.min_by_key(|(id, load)| {
                (
                    self.rack(**id) != self.rack(old),
                    **id != self.way.twin(old),
                    **load,
                )
            });
            if let Some((&new, &load)) = best {
                self.load.insert(new, load + 1);
                replicas[at] = new;
                return true;
            }
        }
        false
    }

    /// The replicas of a partition after its next move.
    fn step(&mut self, placed: &Placed) -> Option<Vec<i32>> {
        let mut replicas = placed.replicas.clone();
        // Apache Kafka refuses a list that names a cordoned broker, even one that has the replica already.
        let nodes = &self.state.nodes;
        let is_cordoned = |id: &i32| nodes.get(id).is_some_and(|node| node.disks.is_cordoned);
        while self.replace_one(&mut replicas, placed) && replicas.iter().any(is_cordoned) {}
        // While a replica that stays is behind, none that is in sync is given up.
        let gives_up = placed.isr.iter().any(|id| !replicas.contains(id));
        let is_weak = placed.behind().any(|id| replicas.contains(&id));
        (replicas != placed.replicas && !(gives_up && is_weak)).then_some(replicas)
    }
}

/// The next moves, at `most`, of partitions that are led and neither move nor are `busy`.
pub(super) fn next(
    state: &State,
    way: &Way,
    goal: Goal,
    busy: &BTreeSet<TopicPartition>,
    most: usize,
) -> BTreeMap<TopicPartition, Vec<i32>> {
    let mut places = Places::new(state, way);
    let ready = state.partitions.iter().filter(|(partition, it)| {
        it.leader.is_some()
            && it.moving.is_none()
            && !busy.contains(partition)
            && is_due(it, state, way, goal)
    });
    let moves = ready.filter_map(|(partition, it)| Some((partition.clone(), places.step(it)?)));
    moves.take(most).collect()
}

/// The partitions that cannot come so far with the brokers that there are.
pub(super) fn stuck<'a>(state: &'a State, way: &Way, goal: Goal) -> Vec<&'a TopicPartition> {
    let mut places = Places::new(state, way);
    let mut stuck = Vec::new();
    for (partition, placed) in &state.partitions {
        let replicas = placed.moving.as_ref().map(Reassignment::target);
        let mut end = Placed {
            replicas: replicas.unwrap_or_else(|| placed.replicas.clone()),
            ..Placed::default()
        };
        while is_due(&end, state, way, goal) {
            if !places.replace_one(&mut end.replicas, placed) {
                stuck.push(partition);
                break;
            }
        }
    }
    stuck
}
