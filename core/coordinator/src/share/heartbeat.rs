//! ShareGroupHeartbeat: who gets in, and what a member is told. Whatever refuses does so before anything is recorded.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::ShareGroup;
use crate::config::GroupConfig;
use crate::consumer::impatient_ms;
use crate::error::GroupError;
use crate::membership::Membership;
use crate::record::{Holding, ShareFact, Subscriber, TopicNames, by_topic};
use crate::step::Context;

/// A member joins, is alive, or leaves. What is `None` is as it was.
#[derive(Clone, Debug, Default)]
pub struct ShareHeartbeat {
    /// The group.
    pub group: Arc<str>,
    /// The id that the member has chosen.
    pub member: Arc<str>,
    /// The member's epoch, or one of the constants here.
    pub epoch: i32,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// The topics it reads.
    pub topics: Option<Arc<TopicNames>>,
}

impl ShareHeartbeat {
    /// The epoch of a member that joins, or joins again.
    pub const JOINS: i32 = 0;
    /// The epoch of a member that leaves.
    pub const LEAVES: i32 = -1;

    fn update(&self, before: Subscriber) -> Subscriber {
        Subscriber {
            rack: self.rack.clone().or(before.rack),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: self.topics.clone().unwrap_or(before.topics),
            ..Subscriber::default()
        }
    }
}

impl ShareGroup {
    pub(crate) fn heartbeat<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &ShareHeartbeat,
    ) -> Result<Membership, GroupError> {
        let id = &request.member;
        let before = self.facts.members.get(id).cloned();
        let held = self.facts.holding(id);
        if request.epoch != ShareHeartbeat::JOINS && before.is_none() {
            return Err(GroupError::UnknownMember);
        }
        if request.epoch < ShareHeartbeat::JOINS {
            self.erase(id);
            self.go_on_without(context);
            return Ok(Membership {
                epoch: request.epoch,
                heartbeat_interval_ms: 0,
                assignment: None,
            });
        }
        if ![ShareHeartbeat::JOINS, held.epoch, held.previous_epoch].contains(&request.epoch) {
            return Err(GroupError::FencedMemberEpoch);
        }
        let member = request.update(before.as_deref().cloned().unwrap_or_default());
        let member = self.facts.sharing(member);
        let resubscribes = before.as_ref().is_none_or(|it| it.topics != member.topics);
        if before.as_deref() != Some(&member) {
            self.judge_room(context, before.as_deref(), &member)?;
            self.record(ShareFact::Member(id.clone(), Some(Arc::new(member))));
        }
        let timing = context.config.catalog.share_timing(&self.id);
        self.watch
            .expect(id, context.now.after(timing.session_timeout_ms));
        let group_epoch = self.epoch();
        match resubscribes {
            true => self.regroup(context),
            false => self.follow_topics(context),
        }
        self.assign(context);
        self.call_for_errand(context);
        // A deleted topic is revoked at once, even if the next assignment is not due yet.
        if resubscribes || self.epoch() != group_epoch || held.epoch != self.facts.assignment_epoch() {
            self.hand_over(context.config, request);
        }
        let holding = self.facts.holding(id);
        let is_news = !Arc::ptr_eq(&held, &holding) && held.assigned != holding.assigned;
        // One that has missed an answer may have missed its partitions with it.
        let tells = is_news || request.epoch != held.epoch || request.topics.is_some();
        Ok(Membership {
            epoch: holding.epoch,
            heartbeat_interval_ms: self.interval_ms(timing.heartbeat_interval_ms),
            assignment: tells.then(|| holding.assigned.keys().copied().collect()),
        })
    }

    /// A member has its target, without what it has stopped subscribing to since that was computed.
    fn hand_over(&mut self, config: &GroupConfig, request: &ShareHeartbeat) {
        let member = self.facts.members.get(&request.member);
        let subscribes = |name: Arc<str>| member.is_some_and(|it| it.topics.contains(&name));
        let assigned = by_topic(&*self.facts.target(&request.member))
            .into_iter()
            .filter(|(topic, _)| config.catalog.name(*topic).is_some_and(subscribes))
            .flat_map(|(topic, indexes)| indexes.into_iter().map(move |index| ((topic, index), 0)));
        let holding = Holding {
            epoch: self.facts.assignment_epoch(),
            previous_epoch: request.epoch,
            assigned: assigned.collect(),
            ..Holding::default()
        };
        self.set_holding(&request.member, holding);
    }

    /// At the usual interval a new member would wait seconds for state that is there in milliseconds.
    fn interval_ms(&self, usual: i32) -> i32 {
        match self.awaits_assignment() || self.awaits_state() {
            true => usual.min(impatient_ms(self.members())),
            false => usual,
        }
    }

    /// Whether a member's subscription would bring the group beyond its names. Members that name the same share one set.
    fn names_too_many(&self, before: Option<&Subscriber>, member: &Subscriber) -> bool {
        if self.facts.subscriptions.find(&member.topics).is_some() {
            return false;
        }
        let others = self.facts.members.iter().map(|(_, it)| &**it);
        let others = others.filter(|it| before.is_none_or(|before| !std::ptr::eq(*it, before)));
        let sets: BTreeMap<_, _> = others.map(|it| (Arc::as_ptr(&it.topics), &it.topics)).collect();
        let names: usize = sets.values().map(|it| it.len()).sum();
        names + member.topics.len() > GroupConfig::MAX_SHARE_NAMES
    }

    /// Who asks for no more than it has is let in also when the group or the node holds all it may.
    fn judge_room<T>(
        &self,
        context: &Context<'_, T>,
        before: Option<&Subscriber>,
        member: &Subscriber,
    ) -> Result<(), GroupError> {
        let free = self.free_bytes(context);
        let is_crowded =
            before.is_none() && (free == 0 || self.members() >= context.config.max_share_members);
        if is_crowded || self.names_too_many(before, member) || !self.facts.has_room(before, member, free) {
            return Err(GroupError::GroupFull);
        }
        Ok(())
    }
}
