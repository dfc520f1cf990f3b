//! Which brokers partitions get, where somebody names only some brokers or a number of copies.
//!
//! What can stay where it is stays, for each copy that moves has to be read and written whole. Racks come before
//! evenness. Nothing is asked of a cluster here.

use std::collections::BTreeMap;

use super::plan::Assignment;

/// Brokers by id, each with its rack.
pub type Racks = BTreeMap<i32, Option<String>>;

/// Brokers, and how many of the copies that are being placed each has.
#[derive(Debug)]
pub struct Placing<'a> {
    racks: &'a Racks,
    /// Those that may be given copies.
    takers: &'a [i32],
    load: BTreeMap<i32, usize>,
}

impl<'a> Placing<'a> {
    pub fn new(racks: &'a Racks, takers: &'a [i32]) -> Placing<'a> {
        Placing {
            racks,
            takers,
            load: BTreeMap::new(),
        }
    }

    /// Gives each partition so many copies as `copies` makes of those that it has, as far as there are brokers. Where
    /// some have to go, the last ones do.
    pub(crate) fn resize(mut self, current: &Assignment, copies: impl Fn(usize) -> usize) -> Assignment {
        self.fill(current, copies, |_| true)
    }

    /// The same on the takers alone, each with its share of copies and of preferred leaders.
    pub fn spread(mut self, current: &Assignment, copies: impl Fn(usize) -> usize) -> Assignment {
        let takers = self.takers;
        let mut placed = self.fill(current, copies, |broker| takers.contains(&broker));
        for replicas in placed.values_mut() {
            self.even_out(replicas);
        }
        share_leaders(&mut placed);
        placed
    }

    fn fill(
        &mut self,
        current: &Assignment,
        copies: impl Fn(usize) -> usize,
        may_stay: impl Fn(i32) -> bool,
    ) -> Assignment {
        let mut placed = Assignment::new();
        for (partition, replicas) in current {
            let mut left: Vec<i32> = replicas.iter().copied().filter(|id| may_stay(*id)).collect();
            let mut kept = Vec::new();
            while kept.len() < copies(replicas.len()) {
                let Some(next) = left.iter().copied().min_by_key(|id| self.crowd(*id, &kept)) else {
                    break;
                };
                left.retain(|id| *id != next);
                kept.push(next);
                *self.load.entry(next).or_default() += 1;
            }
            kept.sort_by_key(|id| replicas.iter().position(|old| old == id));
            placed.insert(partition.clone(), kept);
        }
        for (kept, replicas) in placed.values_mut().zip(current.values()) {
            while kept.len() < copies(replicas.len()) {
                let Some(next) = self.best_beside(kept) else { break };
                kept.push(next);
                *self.load.entry(next).or_default() += 1;
            }
        }
        placed
    }

    /// Exchanges the copies that another broker would hold in an emptier rack, or with much less to hold.
    fn even_out(&mut self, replicas: &mut [i32]) {
        for place in (0..replicas.len()).rev() {
            let mut others = replicas.to_vec();
            let old = others.remove(place);
            let Some(new) = self.best_beside(&others) else {
                continue;
            };
            let after = (self.crowd(new, &others), self.load_of(new) + 1);
            if after < (self.crowd(old, &others), self.load_of(old)) {
                replicas[place] = new;
                *self.load.entry(old).or_insert(1) -= 1;
                *self.load.entry(new).or_default() += 1;
            }
        }
    }

    fn best_beside(&self, replicas: &[i32]) -> Option<i32> {
        let free = self.takers.iter().copied().filter(|id| !replicas.contains(id));
        free.min_by_key(|id| (self.crowd(*id, replicas), self.load_of(*id)))
    }

    fn load_of(&self, broker: i32) -> usize {
        self.load.get(&broker).copied().unwrap_or(0)
    }

    /// How many of some replicas are in the rack of a broker.
    fn crowd(&self, broker: i32, replicas: &[i32]) -> usize {
        let rack = |id: i32| self.racks.get(&id).and_then(Option::as_deref);
        let own = rack(broker);
        replicas
            .iter()
            .filter(|id| own.is_some() && rack(**id) == own)
            .count()
    }
}

/// Puts another replica first where that leads much less.
fn share_leaders(placed: &mut Assignment) {
    let mut leads: BTreeMap<i32, usize> = BTreeMap::new();
    for first in placed.values().filter_map(|replicas| replicas.first()) {
        *leads.entry(*first).or_default() += 1;
    }
    for replicas in placed.values_mut() {
        let counts: Vec<usize> = replicas
            .iter()
            .map(|id| leads.get(id).copied().unwrap_or(0))
            .collect();
        let least = (0..counts.len()).min_by_key(|place| counts[*place]);
        if let Some(place) = least.filter(|place| counts[*place] + 1 < counts[0]) {
            leads.insert(replicas[0], counts[0] - 1);
            leads.insert(replicas[place], counts[place] + 1);
            replicas.swap(0, place);
        }
    }
}

#[cfg(test)]
mod tests {
    use model::TopicPartition;

    use super::*;

    fn topic(replicas: &[i32], partitions: i32) -> Assignment {
        let partition = |index| (TopicPartition::new("t", index), replicas.to_vec());
        (0..partitions).map(partition).collect()
    }

    fn held(placed: &Assignment, broker: i32) -> usize {
        placed.values().filter(|it| it.contains(&broker)).count()
    }

    #[test]
    fn more_copies_leave_the_first_where_it_is_and_are_shared_by_the_others() {
        let racks = Racks::new();
        let placed = Placing::new(&racks, &[1, 2, 3]).resize(&topic(&[1], 6), |_| 2);
        assert!(placed.values().all(|it| it.len() == 2 && it[0] == 1));
        assert_eq!((held(&placed, 2), held(&placed, 3)), (3, 3));
        let fewer = Placing::new(&racks, &[1, 2, 3]).resize(&topic(&[3, 1, 2], 1), |_| 2);
        assert_eq!(fewer, topic(&[3, 1], 1));
    }

    #[test]
    fn a_new_broker_gets_its_share_and_the_same_wish_again_moves_nothing() {
        let (racks, takers) = (Racks::new(), [1, 2, 3, 4]);
        let placed = Placing::new(&racks, &takers).spread(&topic(&[1, 2, 3], 8), |had| had);
        for broker in takers {
            assert_eq!(held(&placed, broker), 6, "{placed:?}");
            let leads = placed.values().filter(|it| it[0] == broker).count();
            assert!((1..=3).contains(&leads), "{placed:?}");
        }
        let again = Placing::new(&racks, &takers).spread(&placed, |had| had);
        assert!(takers.iter().all(|id| held(&again, *id) == 6));
        let is_kept = |(old, new): (&Vec<i32>, &Vec<i32>)| new.iter().all(|id| old.contains(id));
        assert!(placed.values().zip(again.values()).all(is_kept));
    }

    #[test]
    fn racks_come_before_evenness() {
        let racks: Racks = [(1, "a"), (2, "a"), (3, "a"), (4, "b")]
            .map(|(id, rack)| (id, Some(rack.to_owned())))
            .into();
        let placed = Placing::new(&racks, &[1, 2, 3, 4]).spread(&topic(&[1, 2], 6), |had| had);
        assert_eq!(held(&placed, 4), 6, "{placed:?}");
        let fewer = Placing::new(&racks, &[]).resize(&topic(&[1, 2, 4], 1), |_| 2);
        assert_eq!(fewer, topic(&[1, 4], 1));
    }
}
