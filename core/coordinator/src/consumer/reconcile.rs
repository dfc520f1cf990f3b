//! A member's way to its target: first it gives up, then it gets the epoch, then what others have let go (rule 142).

use std::collections::BTreeMap;
use std::sync::Arc;

use super::ConsumerGroup;
use crate::catalog::Catalog;
use crate::record::{HeldPartitions, MemberState, Partitions, by_topic};
use crate::step::Context;

impl ConsumerGroup {
    /// Brings a member as far as it can go now. It goes by `known_epoch`, and reads `owned`: or anything, if it does not say.
    pub(super) fn reconcile<T>(
        &mut self,
        context: &mut Context<'_, T>,
        id: &Arc<str>,
        known_epoch: i32,
        owned: Option<&Partitions>,
    ) {
        let held = self.facts.holding(id);
        let may_read = |some: &HeldPartitions| {
            some.keys()
                .any(|partition| owned.is_none_or(|owned| owned.contains(partition)))
        };
        let is_there = held.state == MemberState::Stable && held.epoch == self.facts.group_epoch();
        if is_there {
            return;
        }
        if may_read(&held.revoking) {
            return self.revoke_unsubscribed(context, id);
        }
        let wanted = self.wanted(&*context.config.catalog, id);
        let mut assigned = held.assigned.clone();
        let revoking: BTreeMap<_, _> = assigned.extract_if(.., |it, _| !wanted.contains(it)).collect();
        if may_read(&revoking) {
            return self.revoke(context, id, assigned, revoking);
        }
        let epoch = self.facts.assignment_epoch();
        for partition in &wanted {
            if self.own.index.owners.of(partition) == 0 || held.revoking.contains_key(partition) {
                assigned.insert(*partition, epoch);
            }
        }
        let state = match assigned.len() == wanted.len() {
            true => MemberState::Stable,
            false => MemberState::UnreleasedPartitions,
        };
        self.advance(context, id, known_epoch, state, assigned);
    }

    /// A member that is still revoking partitions also loses those of topics that it no longer subscribes to.
    fn revoke_unsubscribed<T>(&mut self, context: &mut Context<'_, T>, id: &Arc<str>) {
        let held = self.facts.holding(id);
        let kept = self.subscribed(
            &*context.config.catalog,
            id,
            &held.assigned.keys().copied().collect(),
        );
        if kept.len() < held.assigned.len() {
            let (mut assigned, mut revoking) = (held.assigned.clone(), held.revoking.clone());
            revoking.extend(assigned.extract_if(.., |it, _| !kept.contains(it)));
            self.revoke(context, id, assigned, revoking);
        }
    }

    /// A member's target, without what it has stopped subscribing to since that was computed.
    fn wanted(&self, catalog: &dyn Catalog, id: &str) -> Partitions {
        let target = self.facts.target(id);
        match self.is_assigning() {
            true => self.subscribed(catalog, id, &target),
            false => Partitions::clone(&target),
        }
    }

    /// Those of `partitions` whose topics a member subscribes to.
    fn subscribed(&self, catalog: &dyn Catalog, id: &str, partitions: &Partitions) -> Partitions {
        let Some(member) = self.facts.members.get(id) else {
            return partitions.clone();
        };
        let matched = self.facts.own.patterns.get(&member.pattern);
        let subscribes = |name: Arc<str>| {
            member.topics.contains(&name) || matched.is_some_and(|it| it.topics.contains(&name))
        };
        by_topic(partitions)
            .into_iter()
            .filter(|(topic, _)| catalog.name(*topic).is_some_and(subscribes))
            .flat_map(|(topic, indexes)| indexes.into_iter().map(move |index| (topic, index)))
            .collect()
    }
}
