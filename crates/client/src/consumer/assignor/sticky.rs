//! The sticky assignors: everyone keeps what they have as far as loads stay even. What has to go somewhere goes to a
//! member near it where one has room; nothing moves for the sake of a rack alone.
//!
//! Loads are even when no single move from one member to another brings them closer. Java's assignor aims at the same,
//! by another way; where subscriptions differ, which partitions move may differ too.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::TopicPartition;

use super::{Assignment, Layout, Member, nothing, wanted};

pub(super) fn assign(members: &[&Member], layout: &Layout) -> Assignment {
    Balance::of(members, layout).into_assignment(members)
}

/// Who has what, while it is being evened out. Members are indexes.
struct Balance<'a> {
    members: &'a [&'a Member],
    layout: &'a Layout,
    takers: BTreeMap<Arc<str>, Vec<usize>>,
    /// Of each member: what it kept, then what it was given. Taken away from the end.
    held: Vec<Vec<TopicPartition>>,
}

impl<'a> Balance<'a> {
    fn of(members: &'a [&'a Member], layout: &'a Layout) -> Balance<'a> {
        let partitions = &layout.partitions;
        let takers: BTreeMap<Arc<str>, Vec<usize>> = wanted(members, partitions)
            .map(|(topic, _)| {
                let takers = members
                    .iter()
                    .enumerate()
                    .filter(|(_, m)| m.topics.contains(topic));
                (topic.clone(), takers.map(|(index, _)| index).collect())
            })
            .collect();
        let owners = owners(members);
        let mut balance = Balance {
            members,
            layout,
            takers,
            held: vec![Vec::new(); members.len()],
        };
        let mut unowned = Vec::new();
        for (topic, count) in wanted(members, partitions) {
            for partition in (0..count).map(|partition| TopicPartition::new(topic.clone(), partition)) {
                match owners.get(&partition) {
                    Some(&owner) if balance.takes(owner, topic) => balance.held[owner].push(partition),
                    _ => unowned.push(partition),
                }
            }
        }
        for partition in unowned {
            balance.give_to_least_loaded(partition);
        }
        while balance.even_out_once() {}
        balance
    }

    fn takes(&self, member: usize, topic: &str) -> bool {
        self.takers
            .get(topic)
            .is_some_and(|takers| takers.contains(&member))
    }

    fn load(&self, member: usize) -> usize {
        self.held[member].len()
    }

    fn least_loaded_taker(&self, partition: &TopicPartition) -> Option<usize> {
        let takers = self.takers.get(&partition.topic)?.iter().copied();
        takers.min_by_key(|member| (self.load(*member), self.is_far(*member, partition)))
    }

    fn is_far(&self, member: usize, partition: &TopicPartition) -> bool {
        !self.layout.is_near(self.members[member], partition)
    }

    fn give_to_least_loaded(&mut self, partition: TopicPartition) {
        let takers = self.takers.get(&partition.topic).into_iter().flatten().copied();
        // Who gets too many for being near them gives the last ones away again.
        if let Some(taker) = takers.min_by_key(|it| (self.is_far(*it, &partition), self.load(*it))) {
            self.held[taker].push(partition);
        }
    }

    /// Moves one partition to a member that has at least two fewer; false when there is none to move.
    fn even_out_once(&mut self) -> bool {
        let mut donors: Vec<usize> = (0..self.held.len()).collect();
        donors.sort_by_key(|member| std::cmp::Reverse(self.load(*member)));
        for donor in donors {
            let movable = (0..self.load(donor)).rev().find_map(|place| {
                let taker = self.least_loaded_taker(&self.held[donor][place])?;
                (self.load(taker) + 2 <= self.load(donor)).then_some((place, taker))
            });
            if let Some((place, taker)) = movable {
                let partition = self.held[donor].remove(place);
                self.held[taker].push(partition);
                return true;
            }
        }
        false
    }

    fn into_assignment(self, members: &[&Member]) -> Assignment {
        let mut assignment = nothing(members);
        for (member, mut held) in members.iter().zip(self.held) {
            held.sort();
            assignment.insert(member.id.clone(), held);
        }
        assignment
    }
}

/// Who owns each claimed partition: the claim of the latest generation counts, two of one generation cancel out.
fn owners(members: &[&Member]) -> BTreeMap<TopicPartition, usize> {
    let mut claims: BTreeMap<TopicPartition, (i32, Option<usize>)> = BTreeMap::new();
    for (index, member) in members.iter().enumerate() {
        for partition in &member.owned {
            let claim = claims.entry(partition.clone()).or_insert((i32::MIN, None));
            match member.generation.cmp(&claim.0) {
                std::cmp::Ordering::Greater => *claim = (member.generation, Some(index)),
                std::cmp::Ordering::Equal => claim.1 = None,
                std::cmp::Ordering::Less => {}
            }
        }
    }
    claims
        .into_iter()
        .filter_map(|(partition, (_, owner))| Some((partition, owner?)))
        .collect()
}
