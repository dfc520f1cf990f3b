//! A classic group becomes a consumer group with the first member of that protocol, and a classic one again without the last.
//! Everybody keeps its partitions.

use std::sync::Arc;

use bytes::Bytes;
use wire::internal::consumer_protocol::ConsumerProtocolAssignment;

use super::ConsumerGroup;
use super::classic::{by_id, embedded};
use crate::catalog::Catalog;
use crate::config::GroupConfig;
use crate::config::MigrationPolicy::{Bidirectional, Downgrade, Upgrade};
use crate::error::{GroupError, NoUpgrade};
use crate::event::Cause;
use crate::group::{CONSUMER, Group};
use crate::record::{ConsumerFact, GroupMember, GroupMetadata, Holding, MemberState, Partitions};
use crate::step::Context;

/// The partitions in what a leader handed out.
fn assigned(catalog: &dyn Catalog, assignment: &Bytes) -> Result<Partitions, NoUpgrade> {
    if assignment.is_empty() {
        return Ok(Partitions::new());
    }
    let assignment: ConsumerProtocolAssignment = embedded(assignment).ok_or(NoUpgrade::Malformed)?;
    if assignment.user_data.is_some_and(|data| !data.is_empty()) {
        return Err(NoUpgrade::CustomAssignor);
    }
    Ok(by_id(catalog, &assignment.assigned_partitions))
}

impl ConsumerGroup {
    /// What a classic group with members would become.
    pub(crate) fn upgraded<T>(
        context: &Context<'_, T>,
        classic: &Group<T>,
    ) -> Result<ConsumerGroup, GroupError> {
        let (config, catalog) = (context.config, &*context.config.catalog);
        if !matches!(config.migration, Upgrade | Bidirectional) {
            return Err(NoUpgrade::Disabled.into());
        }
        if !classic.is_of_consumers() {
            return Err(NoUpgrade::OtherProtocol.into());
        }
        if classic.members() > config.max_consumer_members
            || classic.held_bytes() > GroupConfig::MAX_UPGRADE_BYTES
        {
            return Err(NoUpgrade::TooLarge.into());
        }
        let epoch = classic.generation.max(1);
        let mut group = ConsumerGroup::found(classic.id.clone());
        group.set_epoch(epoch, 0);
        let (mut members, mut taken) = (Vec::new(), Partitions::new());
        for (id, mut member, assignment) in classic.subscribers() {
            let owned = member.read_offer(catalog).ok_or(NoUpgrade::Malformed)?;
            let mut assigned = assigned(catalog, assignment)?;
            assigned.retain(|partition| taken.insert(*partition));
            group.record(ConsumerFact::Member(id.clone(), Some(Arc::new(member))));
            members.push((id, assigned, owned));
        }
        for (id, mut held, owned) in members {
            // Amid a cooperative rebalance it may still read what is assigned to nobody.
            held.extend(owned.into_iter().filter(|partition| taken.insert(*partition)));
            let holding = Holding {
                epoch,
                previous_epoch: epoch,
                state: MemberState::Stable,
                assigned: held.iter().map(|partition| (*partition, epoch)).collect(),
                ..Holding::default()
            };
            group.record(ConsumerFact::Target(id.clone(), Some(Arc::new(held))));
            group.set_holding(id, holding);
            group.expect(id, context.now, config);
        }
        group.set_target_epoch(epoch, 0);
        Ok(group)
    }

    /// The classic group that takes the place of this one, if one is to, and its record.
    pub(crate) fn downgraded<T>(&self, context: &mut Context<'_, T>) -> Option<(Group<T>, GroupMetadata)> {
        let (config, count) = (context.config, self.members());
        let is_allowed = matches!(config.migration, Downgrade | Bidirectional) && count <= config.max_members;
        if !is_allowed || self.own.index.classic < count {
            return None;
        }
        let (leader, first) = self.facts.members.iter().next()?;
        let mut names = first.protocols().iter().map(|it| &it.name);
        let protocol = names.find(|name| self.own.index.protocols.of(name) == count)?;
        let members = self.facts.members.iter().map(|(id, member)| {
            let offer = member.classic.as_ref()?;
            Some(GroupMember {
                member: id.clone(),
                instance: member.instance.clone(),
                client_id: member.client_id.clone(),
                client_host: member.client_host.clone(),
                rebalance_timeout_ms: member.rebalance_timeout_ms,
                session_timeout_ms: offer.session_timeout_ms,
                subscription: offer
                    .protocols
                    .iter()
                    .find(|it| it.name == *protocol)?
                    .metadata
                    .clone(),
                assignment: member.assignment(&*config.catalog, &self.facts.holding(id)),
            })
        });
        let mut metadata = GroupMetadata {
            protocol_type: Some(CONSUMER.into()),
            generation: self.facts.assignment_epoch(),
            protocol: Some(protocol.clone()),
            leader: Some(leader.clone()),
            state_since_ms: Some(context.now.wall_ms),
            members: members.collect::<Option<_>>()?,
        };
        let mut group = Group::restore(self.id.clone(), &metadata, context.now);
        if !self.is_stable() {
            group.prepare_rebalance(context, Cause::Downgraded);
            // A record cannot say that a rebalance is due, and a coordinator that took over now would leave partitions unread
            // for good. So it has a member that is gone, as after any leave: when its session ends, the others rebalance.
            metadata.members.push(GroupMember {
                member: format!("departed-{}", context.now.wall_ms).into(),
                instance: None,
                session_timeout_ms: config.min_session_timeout_ms,
                assignment: Bytes::new(),
                ..metadata.members.first()?.clone()
            });
        }
        Some((group, metadata))
    }
}
