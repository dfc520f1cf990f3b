//! Members of the classic protocol in a consumer group, while an application moves from one to the other.
//!
//! To such a member its epoch is the generation, and somebody else always leads. A JoinGroup is a step towards its target, a
//! SyncGroup fetches what it has, and a Heartbeat says "rebalance" when the next step can be made.

use std::sync::Arc;

use bytes::Bytes;
use wire::internal::consumer_protocol::{
    ConsumerProtocolAssignment, ConsumerProtocolSubscription, TopicPartition,
};
use wire::internal::to_versioned_bytes;
use wire::{Message, Reader};

use super::ConsumerGroup;
use crate::catalog::Catalog;
use crate::config::{GroupConfig, MigrationPolicy};
use crate::error::GroupError;
use crate::group::CONSUMER;
use crate::record::{ClassicOffer, Holding, MemberState, Partitions, Subscriber, by_topic, shared, text};
use crate::request::{Heartbeat, JoinGroup, Joined, LeavingMember, LeftMember, Newcomers, SyncGroup, Synced};
use crate::step::Context;

/// The version that bytes of Kafka's consumers begin with. Later ones begin like the last that is known.
fn version(reader: &mut Reader) -> Option<i16> {
    let version = reader.read_i16().ok().filter(|version| *version >= 0)?;
    Some(version.min(ConsumerProtocolSubscription::MAX_VERSION))
}

/// Reads a subscription or an assignment.
pub(super) fn embedded<M: Message>(bytes: &Bytes) -> Option<M> {
    let mut reader = Reader::with_budget(bytes.clone(), GroupConfig::MAX_MEMBER_BYTES / 2);
    let version = version(&mut reader)?;
    M::decode(&mut reader, version).ok()
}

/// Those of the partitions that exist.
pub(super) fn by_id(catalog: &dyn Catalog, topics: &[TopicPartition]) -> Partitions {
    let mut partitions = Partitions::new();
    for named in topics {
        if let Some(topic) = catalog.topic(&named.topic) {
            let indexes = named
                .partitions
                .iter()
                .filter(|index| (0..topic.partitions).contains(index));
            partitions.extend(indexes.map(|index| (topic.id, *index)));
        }
    }
    partitions
}

impl Subscriber {
    /// Fills in what its first protocol says. Gives the partitions it reads; `None` where that is no subscription.
    pub(super) fn read_offer(&mut self, catalog: &dyn Catalog) -> Option<Partitions> {
        let subscription: ConsumerProtocolSubscription = embedded(&self.protocols().first()?.metadata)?;
        self.topics = Arc::new(subscription.topics.iter().map(shared).collect());
        self.rack = subscription
            .rack_id
            .as_ref()
            .filter(|rack| !rack.is_empty())
            .map(shared);
        Some(by_id(catalog, &subscription.owned_partitions))
    }

    fn protocol(&self) -> Option<Arc<str>> {
        self.protocols().first().map(|protocol| protocol.name.clone())
    }

    /// What it has, as a leader would have written it.
    pub(super) fn assignment(&self, catalog: &dyn Catalog, holding: &Holding) -> Bytes {
        let named = |(id, partitions)| {
            Some(TopicPartition {
                topic: text(&catalog.name(id)?),
                partitions,
            })
        };
        let assignment = ConsumerProtocolAssignment {
            assigned_partitions: by_topic(holding.assigned.keys())
                .into_iter()
                .filter_map(named)
                .collect(),
            user_data: None,
        };
        let own = self
            .protocols()
            .first()
            .and_then(|it| version(&mut Reader::new(it.metadata.clone())));
        to_versioned_bytes(&assignment, own.unwrap_or(0)).expect("names of topics are short")
    }
}

impl ConsumerGroup {
    pub(crate) fn classic_join<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &JoinGroup,
    ) -> Result<Joined, GroupError> {
        // They must have one in common for the day that they are among themselves again.
        let mut offered = request.protocols.iter();
        let fits = offered.any(|it| self.own.index.protocols.of(&it.name) == self.own.index.classic);
        if !fits
            || &*request.protocol_type != CONSUMER
            || context.config.migration == MigrationPolicy::Disabled
        {
            return Err(GroupError::InconsistentProtocol);
        }
        let instance = request.instance.as_deref();
        let id = match (request.member.is_empty(), instance) {
            (true, None) if request.newcomers == Newcomers::MustComeBack => {
                return Err(GroupError::MemberIdRequired);
            }
            (true, _) => &request.new_member,
            (false, None) => &request.member,
            (false, Some(_)) => self
                .identify(&request.member, instance)
                .map(|_| &request.member)?,
        };
        let former = self.place_of(id, instance);
        let before = self.facts.members.get(&former);
        let mut member = Subscriber {
            instance: request.instance.clone(),
            client_id: request.client_id.clone(),
            client_host: request.client_host.clone(),
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            assignor: before.and_then(|it| it.assignor.clone()),
            classic: Some(ClassicOffer {
                session_timeout_ms: request.session_timeout_ms,
                protocols: request.protocols.clone(),
            }),
            ..Subscriber::default()
        };
        let owned = member
            .read_offer(&*context.config.catalog)
            .ok_or(GroupError::InconsistentProtocol)?;
        let protocol = member.protocol();
        self.subscribe(context, (&former, id), member)?;
        self.plan(context);
        self.reconcile(context, id, self.facts.holding(id).epoch, Some(&owned));
        let holding = self.facts.holding(id);
        if holding.revoking.is_empty() {
            self.watch.discharge(id);
        }
        self.oblige(id, context.now);
        Ok(Joined {
            member: id.clone(),
            generation: holding.epoch,
            protocol_type: Some(request.protocol_type.clone()),
            protocol,
            leader: Arc::default(),
            skip_assignment: false,
            members: Vec::new(),
        })
    }

    fn classic_member(
        &self,
        id: &str,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<(Arc<Subscriber>, Arc<Holding>), GroupError> {
        let (member, holding) = (self.identify(id, instance)?, self.facts.holding(id));
        match member.classic {
            None => Err(GroupError::UnknownMember),
            Some(_) if generation != holding.epoch => Err(GroupError::IllegalGeneration),
            Some(_) => Ok((member, holding)),
        }
    }

    pub(crate) fn classic_sync<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &SyncGroup,
    ) -> Result<Synced, GroupError> {
        let id = &request.member;
        let (member, holding) = self.classic_member(id, request.instance.as_deref(), request.generation)?;
        if request.protocol_type.as_deref().is_some_and(|it| it != CONSUMER)
            || request
                .protocol
                .as_ref()
                .is_some_and(|name| member.protocols().iter().all(|it| it.name != *name))
        {
            return Err(GroupError::InconsistentProtocol);
        }
        self.expect(id, context.now, context.config);
        if holding.revoking.is_empty() {
            if holding.epoch < self.facts.assignment_epoch() {
                self.oblige(id, context.now);
                return Err(GroupError::RebalanceInProgress);
            }
            self.watch.discharge(id);
        }
        Ok(Synced {
            protocol_type: request.protocol_type.clone(),
            protocol: request.protocol.clone(),
            assignment: member.assignment(&*context.config.catalog, &holding),
        })
    }

    /// Records nothing.
    pub(crate) fn classic_heartbeat<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &Heartbeat,
    ) -> Result<(), GroupError> {
        let id = &request.member;
        let (_, holding) = self.classic_member(id, request.instance.as_deref(), request.generation)?;
        self.expect(id, context.now, context.config);
        let is_to_be_had = |it| holding.assigned.contains_key(it) || self.own.index.owners.of(it) == 0;
        let target = self.facts.target(id);
        let can_move = match holding.state {
            MemberState::Stable => false,
            MemberState::UnrevokedPartitions => true,
            MemberState::UnreleasedPartitions => target.iter().all(is_to_be_had),
        };
        if can_move || holding.epoch < self.facts.assignment_epoch() {
            self.oblige(id, context.now);
            return Err(GroupError::RebalanceInProgress);
        }
        Ok(())
    }

    /// LeaveGroup: by it an administrator removes members of either protocol, too.
    pub(crate) fn remove<T>(
        &mut self,
        context: &mut Context<'_, T>,
        members: Vec<LeavingMember>,
    ) -> Vec<LeftMember> {
        let mut left = Vec::new();
        for LeavingMember { member, instance } in members {
            let id = self.place_of(&member, instance.as_deref().filter(|_| member.is_empty()));
            let result = self.identify(&id, instance.as_deref()).map(|_| self.erase(&id));
            left.push(LeftMember {
                member,
                instance,
                result,
            });
        }
        if left.iter().any(|it| it.result.is_ok()) {
            self.go_on_without(context);
        }
        left
    }
}
