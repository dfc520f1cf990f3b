//! Who reads which partition of a share group. Members are their places in a list here.
//!
//! Every member reads something, and every partition of a pool has equally many readers: as few as that takes, for each one
//! more is one more session at the partition's leader. Members keep what they have, as far as that is even.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::record::{PartitionId, Partitions};

/// Partitions that the same members subscribe to.
pub(super) struct Pool {
    /// Those members, in lists that other pools share; each is in one of them.
    pub(super) circles: Vec<Arc<[usize]>>,
    /// In order.
    pub(super) partitions: Vec<PartitionId>,
}

impl Pool {
    fn members(&self) -> usize {
        self.circles.iter().map(|circle| circle.len()).sum()
    }

    /// How many read each partition.
    fn sharing(&self) -> usize {
        self.members().div_ceil(self.partitions.len().max(1))
    }

    /// How many partitions its members have together.
    pub(super) fn seats(&self) -> usize {
        self.sharing() * self.partitions.len()
    }

    /// The places of those of its partitions that a member had, by a walk over whichever are fewer.
    fn places_of(&self, before: &Partitions) -> Vec<usize> {
        if before.len() < self.partitions.len() {
            let found = before.iter().map(|it| self.partitions.binary_search(it));
            return found.filter_map(Result::ok).collect();
        }
        let places = 0..self.partitions.len();
        places
            .filter(|place| before.contains(&self.partitions[*place]))
            .collect()
    }

    fn assign(&self, before: &[Arc<Partitions>], targets: &mut [Partitions]) {
        let (sharing, members) = (self.sharing(), self.members().max(1));
        let (least, mut spare) = (self.seats() / members, self.seats() % members);
        let mut readers = vec![0; self.partitions.len()];
        // By what they have of this pool, then by all they have.
        let mut queue = BTreeSet::new();
        for member in self.circles.iter().flat_map(|circle| circle.iter().copied()) {
            let mut kept = 0;
            for place in self.places_of(&before[member]) {
                if readers[place] < sharing && (kept < least || kept == least && spare > 0) {
                    spare -= usize::from(kept == least);
                    kept += 1;
                    readers[place] += 1;
                    targets[member].insert(self.partitions[place]);
                }
            }
            queue.insert((kept, targets[member].len(), member));
        }
        for (partition, readers) in self.partitions.iter().zip(readers) {
            for _ in readers..sharing {
                let next = queue
                    .iter()
                    .find(|(_, _, member)| !targets[*member].contains(partition));
                let Some(&(own, all, member)) = next else { break };
                queue.remove(&(own, all, member));
                queue.insert((own + 1, all + 1, member));
                targets[member].insert(*partition);
            }
        }
    }
}

/// A target for each member, in the order of those they had.
pub(super) fn assign(before: &[Arc<Partitions>], pools: &[Pool]) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); before.len()];
    for pool in pools {
        pool.assign(before, &mut targets);
    }
    targets
}

#[cfg(test)]
mod tests {
    use model::Uuid;

    use super::*;

    fn reassign(before: &[Arc<Partitions>], partitions: i32) -> Vec<Arc<Partitions>> {
        let pool = Pool {
            circles: vec![(0..before.len()).collect()],
            partitions: (0..partitions).map(|index| (Uuid([1; 16]), index)).collect(),
        };
        assign(before, &[pool]).into_iter().map(Arc::new).collect()
    }

    #[test]
    fn everybody_reads_and_each_partition_has_equally_many_readers_while_members_come_and_go() {
        for partitions in 1..12 {
            let mut targets: Vec<Arc<Partitions>> = Vec::new();
            for step in 0..29 {
                match step < 15 {
                    true => targets.push(Arc::default()),
                    false => drop(targets.remove(step % targets.len())),
                }
                targets = reassign(&targets, partitions);
                let sizes = || targets.iter().map(|target| target.len());
                assert!(sizes().min() >= Some(1), "{targets:?}");
                assert!(
                    sizes().max().unwrap() - sizes().min().unwrap() <= 1,
                    "{targets:?}"
                );
                for index in 0..partitions {
                    let readers = targets.iter().filter(|it| it.contains(&(Uuid([1; 16]), index)));
                    assert_eq!(readers.count(), targets.len().div_ceil(partitions as usize));
                }
                assert_eq!(
                    reassign(&targets, partitions),
                    targets,
                    "nothing moves without a reason"
                );
            }
        }
    }

    #[test]
    fn a_newcomer_takes_from_the_others_and_they_take_nothing_from_each_other() {
        let mut before = reassign(&[Arc::default(), Arc::default(), Arc::default()], 12);
        before.push(Arc::default());
        let after = reassign(&before, 12);
        assert!((0..3).all(|member| after[member].is_subset(&before[member])));
    }
}
