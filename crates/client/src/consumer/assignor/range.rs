//! The range assignor: each topic by itself, neighbouring partitions together, the first members one more. Where racks
//! differ, partitions go to members near them as far as shares stay even; equal topics are still divided equally.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;

use super::{Assignment, Layout, Member, nothing, wanted};

pub(super) fn assign(members: &[&Member], layout: &Layout) -> Assignment {
    let mut alike: BTreeMap<(Vec<usize>, i32), Vec<&Arc<str>>> = BTreeMap::new();
    for (topic, count) in wanted(members, &layout.partitions) {
        let takers = (0..members.len()).filter(|index| members[*index].topics.contains(topic));
        alike.entry((takers.collect(), count)).or_default().push(topic);
    }
    let mut assignment = nothing(members);
    for ((takers, count), topics) in alike {
        let in_all = |index: i32| {
            topics
                .iter()
                .map(move |topic| TopicPartition::new(Arc::clone(topic), index))
        };
        let is_near =
            |taker: usize, index| in_all(index).all(|it| layout.is_near(members[takers[taker]], &it));
        for (taker, indexes) in takers.iter().zip(shares(takers.len(), count, is_near)) {
            let given = assignment.entry(members[*taker].id.clone()).or_default();
            given.extend(indexes.into_iter().flat_map(in_all));
        }
    }
    assignment.values_mut().for_each(|given| given.sort());
    assignment
}

/// The indexes that each of so many takers gets: first what is near it, then any.
fn shares(takers: usize, count: i32, is_near: impl Fn(usize, i32) -> bool) -> Vec<Vec<i32>> {
    let mut free: Vec<i32> = (0..count).collect();
    let (each, mut extras) = (free.len() / takers, free.len() % takers);
    let mut shares = vec![Vec::new(); takers];
    for takes_any in [false, true] {
        for (taker, share) in shares.iter_mut().enumerate() {
            free.retain(|index| {
                let has_room = share.len() < each || share.len() == each && extras > 0;
                let takes = has_room && (takes_any || is_near(taker, *index));
                if takes {
                    extras -= usize::from(share.len() == each);
                    share.push(*index);
                }
                !takes
            });
        }
    }
    shares
}
