//! Who shall have which partition. Members are their places in a list here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::catalog::TopicShape;
use crate::config::Assignor;
use crate::record::{PartitionId, Partitions};

/// Evening out one pool may unsettle another. After so many rounds little is left to gain.
const ROUNDS: usize = 16;

/// A member.
pub(super) struct Candidate {
    pub(super) instance: Option<Arc<str>>,
    /// Its target until now.
    pub(super) before: Arc<Partitions>,
}

/// Topics that the same members subscribe to.
pub(super) struct Pool {
    /// Those members, in lists that other pools share. One may be in two: by its names, and by its pattern.
    pub(super) circles: Vec<Arc<[usize]>>,
    pub(super) topics: Vec<TopicShape>,
}

impl Pool {
    fn members(&self) -> impl Iterator<Item = usize> {
        self.circles.iter().flat_map(|circle| circle.iter().copied())
    }

    /// Its members by some rank: all of them, or at least the first so many. A group may have as many pools as topics, and
    /// all its members in each: they are not sorted for a few partitions.
    fn first<R: Ord>(&self, count: usize, rank: impl Fn(usize) -> R) -> BTreeSet<R> {
        if count == 0 {
            return BTreeSet::new();
        }
        let mut ranks: Vec<R> = self.members().map(rank).collect();
        let most = count.saturating_mul(2);
        if most < ranks.len() {
            ranks.select_nth_unstable(most);
            ranks.truncate(most);
        }
        ranks.into_iter().collect()
    }

    fn size(&self) -> usize {
        self.topics.iter().map(|topic| topic.partitions as usize).sum()
    }

    fn partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.topics
            .iter()
            .flat_map(|topic| (0..topic.partitions).map(|index| (topic.id, index)))
    }
}

impl Assignor {
    /// A target for each member, in their order.
    pub(super) fn assign(self, members: &[Candidate], pools: Vec<Pool>) -> Vec<Partitions> {
        match self {
            Assignor::Uniform => uniform(members, pools),
            Assignor::Range => range(members, &pools),
        }
    }
}

fn range(members: &[Candidate], pools: &[Pool]) -> Vec<Partitions> {
    let mut targets = vec![Partitions::new(); members.len()];
    // Static members keep their stretch under any id.
    let mut places: Vec<usize> = (0..members.len()).collect();
    places.sort_by_key(|place| (members[*place].instance.is_none(), &members[*place].instance));
    let mut ranks = vec![0; members.len()];
    for (rank, place) in places.iter().enumerate() {
        ranks[*place] = rank;
    }
    for pool in pools {
        // Where some are left out, there are enough for each to get one partition of a topic at most.
        let order = pool.first(pool.size(), |place| ranks[place]);
        for topic in &pool.topics {
            let mut left = 0..topic.partitions;
            for (served, rank) in order.iter().enumerate().take(left.len()) {
                let share = left.len().div_ceil(order.len() - served);
                targets[places[*rank]].extend(left.by_ref().take(share).map(|index| (topic.id, index)));
            }
        }
    }
    targets
}

/// The partitions of a pool, as they are dealt.
#[derive(Default)]
struct Deal {
    hands: BTreeMap<usize, Vec<PartitionId>>,
    free: Vec<PartitionId>,
}

fn uniform(members: &[Candidate], mut pools: Vec<Pool>) -> Vec<Partitions> {
    // What few can take is dealt first.
    pools.sort_by_cached_key(|pool| pool.circles.iter().map(|circle| circle.len()).sum::<usize>());
    let mut owners = BTreeMap::new();
    for (place, member) in members.iter().enumerate() {
        owners.extend(member.before.iter().map(|partition| (*partition, place)));
    }
    let mut loads = vec![0; members.len()];
    let mut deals: Vec<Deal> = pools
        .iter()
        .map(|pool| Deal::kept(pool, &owners, &mut loads))
        .collect();
    for (deal, pool) in deals.iter_mut().zip(&pools) {
        deal.hand_out(pool, &mut loads);
    }
    for _ in 0..ROUNDS {
        let moved = deals
            .iter_mut()
            .zip(&pools)
            .map(|(deal, pool)| deal.even_out(pool, &mut loads));
        if moved.sum::<usize>() == 0 {
            break;
        }
    }
    let mut targets = vec![Partitions::new(); members.len()];
    for (place, hand) in deals.into_iter().flat_map(|deal| deal.hands) {
        targets[place].extend(hand);
    }
    targets
}

impl Deal {
    /// Everybody keeps what it had and still subscribes to.
    fn kept(pool: &Pool, owners: &BTreeMap<PartitionId, usize>, loads: &mut [usize]) -> Deal {
        let mut subscribes = vec![false; loads.len()];
        pool.members().for_each(|place| subscribes[place] = true);
        let mut deal = Deal::default();
        for partition in pool.partitions() {
            match owners.get(&partition).filter(|owner| subscribes[**owner]) {
                Some(owner) => deal.give(*owner, partition, loads),
                None => deal.free.push(partition),
            }
        }
        // Who gives away gives of every topic, for one may be far busier than another.
        for hand in deal.hands.values_mut() {
            hand.sort_by_key(|(_, index)| *index);
        }
        deal
    }

    fn give(&mut self, place: usize, partition: PartitionId, loads: &mut [usize]) {
        self.hands.entry(place).or_default().push(partition);
        loads[place] += 1;
    }

    /// What nobody has goes to whoever has least.
    fn hand_out(&mut self, pool: &Pool, loads: &mut [usize]) {
        let mut takers = pool.first(self.free.len(), |place| (loads[place], place));
        for partition in std::mem::take(&mut self.free) {
            if let Some((load, place)) = takers.pop_first() {
                self.give(place, partition, loads);
                takers.insert((load + 1, place));
            }
        }
    }

    /// From who has most to who has least, until they are one apart. How many moved.
    fn even_out(&mut self, pool: &Pool, loads: &mut [usize]) -> usize {
        let mut givers: BTreeSet<_> = self.hands.keys().map(|place| (loads[*place], *place)).collect();
        // Nobody has two less than one.
        if givers.last().is_none_or(|(most, _)| *most < 2) {
            return 0;
        }
        let mut takers = pool.first(pool.size(), |place| (loads[place], place));
        let mut moved = 0;
        while let (Some((most, giver)), Some(&(least, taker))) = (givers.pop_last(), takers.first())
            && most > least + 1
        {
            let Some(partition) = self.hands.get_mut(&giver).and_then(Vec::pop) else {
                continue;
            };
            // Loads only draw nearer: no giver becomes a taker, so neither list needs the other's changes.
            loads[giver] -= 1;
            givers.insert((most - 1, giver));
            self.give(taker, partition, loads);
            takers.pop_first();
            takers.insert((least + 1, taker));
            moved += 1;
        }
        moved
    }
}

#[cfg(test)]
mod tests {
    use model::Uuid;
    use proptest::prelude::*;

    use super::*;

    fn pool(first_id: u8, sizes: &[i32], members: impl IntoIterator<Item = usize>) -> Pool {
        let topic = |(id, &partitions)| TopicShape {
            id: Uuid([id; 16]),
            partitions,
        };
        Pool {
            circles: vec![members.into_iter().collect()],
            topics: (first_id..).zip(sizes).map(topic).collect(),
        }
    }

    fn members(mut before: Vec<Partitions>, count: usize) -> Vec<Candidate> {
        before.resize(count, Partitions::new());
        before
            .into_iter()
            .map(|it| Candidate {
                instance: None,
                before: Arc::new(it),
            })
            .collect()
    }

    #[test]
    fn ranges_of_topics_of_one_size_go_together_and_static_members_come_first() {
        let mut members = members(Vec::new(), 3);
        members[2].instance = Some("a".into());
        let targets = range(&members, &[pool(1, &[4, 4, 1], 0..3)]);
        let indexes: Vec<Vec<i32>> = targets
            .iter()
            .map(|it| it.iter().map(|it| it.1).collect())
            .collect();
        assert_eq!(indexes, [vec![2, 2], vec![3, 3], vec![0, 1, 0, 1, 0]]);
    }

    #[test]
    fn for_a_few_partitions_a_few_members_are_ranked_also_where_each_subscribes_twice() {
        let mut pool = pool(1, &[3], 0..10_000);
        pool.circles.push(pool.circles[0].clone());
        let first = pool.first(pool.size(), |place| 9_999 - place);
        assert_eq!(Vec::from_iter(first), [0, 1, 2]);
    }

    proptest! {
        #[test]
        fn equal_subscriptions_get_equal_shares_and_nothing_moves_between_those_who_stay(
            sizes in prop::collection::vec(1..30, 1..5), first in 1..12_usize, then in 1..12_usize,
        ) {
            let before = uniform(&members(Vec::new(), first), vec![pool(1, &sizes, 0..first)]);
            let after = uniform(&members(before.clone(), then), vec![pool(1, &sizes, 0..then)]);
            let all = sizes.iter().sum::<i32>() as usize;
            prop_assert_eq!(after.iter().flatten().collect::<BTreeSet<_>>().len(), all);
            prop_assert!(after.iter().all(|it| (all / then..=all.div_ceil(then)).contains(&it.len())));
            for (before, after) in before.iter().zip(&after) {
                let is_sticky = if then > first { after.is_subset(before) } else { before.is_subset(after) };
                prop_assert!(is_sticky);
            }
        }

        #[test]
        fn a_partition_has_one_subscriber_and_no_other_has_two_less(
            topics in prop::collection::vec((1..20, prop::collection::btree_set(0..6_usize, 1..6)), 1..6),
        ) {
            let pools = || (1..).zip(&topics).map(|(id, (size, readers))| pool(id, &[*size], readers.clone()));
            let before = vec![pools().flat_map(|it| it.partitions().collect::<Vec<_>>()).collect()];
            let targets = uniform(&members(before, 6), pools().collect());
            for pool in pools() {
                for partition in pool.partitions() {
                    let owners: Vec<_> = (0..6).filter(|it| targets[*it].contains(&partition)).collect();
                    prop_assert!(owners.len() == 1 && pool.members().any(|it| it == owners[0]));
                    prop_assert!(pool.members().all(|it| targets[it].len() + 1 >= targets[owners[0]].len()));
                }
            }
        }
    }
}
