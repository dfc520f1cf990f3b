//! ConsumerGroupHeartbeat: who gets in, as whom, and who is fenced (rule 141). Whatever refuses does so before anything is
//! recorded.

use std::sync::Arc;

use super::{ConsumerGroup, Viewer};
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::membership::Membership;
use crate::record::{ConsumerFact, Holding, MemberState, Partitions, Subscriber, TopicNames};
use crate::step::Context;

/// How soon a member comes again that waits for something. At the usual interval every step of a rebalance would take seconds.
/// Some two thousand heartbeats a second at most, however large the group.
pub(crate) fn impatient_ms(members: usize) -> i32 {
    i32::try_from(members / 2).unwrap_or(i32::MAX).max(100)
}

/// A member joins, is alive, or leaves. What is `None` is as it was.
#[derive(Clone, Debug, Default)]
pub struct ConsumerHeartbeat {
    /// The group.
    pub group: Arc<str>,
    /// The id that the member has chosen.
    pub member: Arc<str>,
    /// The member's epoch, or one of the constants here.
    pub epoch: i32,
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// Its `client.rack`.
    pub rack: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// How long it may take to give partitions up.
    pub rebalance_timeout_ms: Option<i32>,
    /// The topics it names.
    pub topics: Option<Arc<TopicNames>>,
    /// A regular expression that is known to be valid; empty for none.
    pub pattern: Option<Arc<str>>,
    /// Who it is to the rules of access, where there are any. Said each time.
    pub viewer: Option<Viewer>,
    /// The assignor it would like.
    pub assignor: Option<Arc<str>>,
    /// The partitions it reads.
    pub owned: Option<Partitions>,
}

impl ConsumerHeartbeat {
    /// The epoch of a member that joins, or joins again without its partitions.
    pub const JOINS: i32 = 0;
    /// The epoch of a member that leaves.
    pub const LEAVES: i32 = -1;
    /// The epoch of a static member that will be back within its session.
    pub const PAUSES: i32 = -2;

    /// A client says everything after an error, and is told everything.
    fn is_full(&self) -> bool {
        let subscribes = self.topics.is_some() || self.pattern.is_some();
        subscribes && self.rebalance_timeout_ms.is_some() && self.owned.is_some()
    }

    fn update(&self, before: Subscriber) -> Subscriber {
        Subscriber {
            instance: self.instance.clone().or(before.instance),
            rack: self.rack.clone().or(before.rack),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: self.topics.clone().unwrap_or(before.topics),
            pattern: self.pattern.clone().unwrap_or(before.pattern),
            rebalance_timeout_ms: self.rebalance_timeout_ms.unwrap_or(before.rebalance_timeout_ms),
            assignor: self.assignor.clone().or(before.assignor),
            classic: None,
        }
    }
}

impl ConsumerGroup {
    pub(crate) fn heartbeat<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &ConsumerHeartbeat,
    ) -> Result<Membership, GroupError> {
        let id = &request.member;
        let former = match request.epoch {
            ..ConsumerHeartbeat::JOINS => return self.leave(context, request),
            ConsumerHeartbeat::JOINS => self.judge_join(request)?,
            _ => self.judge_epoch(request).map(|()| id.clone())?,
        };
        let said = self.facts.members.get(&former).map(|it| Subscriber::clone(it));
        self.subscribe(context, (&former, id), request.update(said.unwrap_or_default()))?;
        if let Some(viewer) = &request.viewer {
            self.note_viewer(id, viewer);
        }
        self.plan(context);
        let before = self.facts.holding(id);
        self.reconcile(context, id, request.epoch, request.owned.as_ref());
        let holding = self.facts.holding(id);
        let is_news = !Arc::ptr_eq(&before, &holding) && before.assigned != holding.assigned;
        let tells = is_news || request.epoch != before.epoch || request.is_full();
        Ok(Membership {
            epoch: holding.epoch,
            heartbeat_interval_ms: self.interval_ms(context.config, &holding),
            assignment: tells.then(|| holding.assigned.keys().copied().collect()),
        })
    }

    fn interval_ms(&self, config: &GroupConfig, holding: &Holding) -> i32 {
        let usual = config.catalog.timing(&self.id).heartbeat_interval_ms;
        let waits = holding.state == MemberState::UnreleasedPartitions || self.awaits_plan();
        // Amid a change of protocol Apache Kafka's tests insist on the usual interval.
        if waits && self.own.index.classic == 0 {
            return usual.min(impatient_ms(self.members()));
        }
        usual
    }

    /// Whose place a member takes: that of the last one with its `group.instance.id`, or its own.
    fn judge_join(&self, request: &ConsumerHeartbeat) -> Result<Arc<str>, GroupError> {
        let former = self.place_of(&request.member, request.instance.as_deref());
        let is_classic = || {
            self.facts
                .members
                .get(&former)
                .is_some_and(|it| it.classic.is_some())
        };
        // Static members of the classic protocol go without a word.
        if former == request.member
            || self.facts.holding(&former).epoch == ConsumerHeartbeat::PAUSES
            || is_classic()
        {
            return Ok(former);
        }
        Err(GroupError::UnreleasedInstance)
    }

    fn judge_epoch(&self, request: &ConsumerHeartbeat) -> Result<(), GroupError> {
        self.identify(&request.member, request.instance.as_deref())?;
        let holding = self.facts.holding(&request.member);
        let is_its_own = |it| holding.assigned.contains_key(it) || holding.revoking.contains_key(it);
        let missed_an_answer = || {
            request.epoch == holding.previous_epoch
                && request.epoch < holding.epoch
                && request
                    .owned
                    .as_ref()
                    .is_some_and(|owned| owned.iter().all(is_its_own))
        };
        if request.epoch == holding.epoch || missed_an_answer() {
            return Ok(());
        }
        Err(GroupError::FencedMemberEpoch)
    }

    /// A member is in, as it says, in the place of `former`: which is itself, unless a static member is back under a new id.
    pub(super) fn subscribe<T>(
        &mut self,
        context: &mut Context<'_, T>,
        (former, id): (&Arc<str>, &Arc<str>),
        member: Subscriber,
    ) -> Result<(), GroupError> {
        let (before, member) = (
            self.facts.members.get(former).cloned(),
            self.facts.sharing(member),
        );
        if former != id && self.facts.members.contains_key(id) {
            return Err(GroupError::FencedInstance);
        }
        if former != id || before.as_deref() != Some(&member) {
            self.judge_room(context, before.as_deref(), &member)?;
            let reassigns = match &before {
                Some(it) => (&it.topics, &it.pattern) != (&member.topics, &member.pattern),
                // The first, with a pattern alone: the epoch rises when that has matched something.
                None => self.members() > 0 || !member.topics.is_empty(),
            };
            // Counting the votes for assignors takes a pass over all members.
            let votes = before.as_ref().and_then(|it| it.assignor.as_ref()) != member.assignor.as_ref();
            let assignor = (votes && !reassigns).then(|| self.assignor(context.config));
            self.seat((former, id), member);
            self.drop_unused_patterns();
            if reassigns || assignor.is_some_and(|it| it != self.assignor(context.config)) {
                self.next_epoch();
            }
        }
        self.expect(id, context.now, context.config);
        Ok(())
    }

    fn seat(&mut self, (former, id): (&Arc<str>, &Arc<str>), member: Subscriber) {
        let member = ConsumerFact::Member(id.clone(), Some(Arc::new(member)));
        if former == id {
            return self.record(member);
        }
        let (target, held) = (self.facts.target(former), self.facts.holding(former));
        self.erase(former);
        self.record(member);
        self.record(ConsumerFact::Target(id.clone(), Some(target)));
        self.hold_without_epoch(id, &held, ConsumerHeartbeat::JOINS);
    }

    /// Keeps the partitions of a static member between two of its lives. Nobody reads them, so none is being given up.
    fn hold_without_epoch(&mut self, id: &Arc<str>, held: &Holding, epoch: i32) {
        let holding = Holding {
            epoch,
            assigned: held.assigned.keys().map(|partition| (*partition, 0)).collect(),
            ..Holding::default()
        };
        self.set_holding(id, holding);
        self.watch.discharge(id);
    }

    /// Who asks for no more than it has is let in also when the group or the node holds all it may.
    fn judge_room<T>(
        &self,
        context: &Context<'_, T>,
        before: Option<&Subscriber>,
        member: &Subscriber,
    ) -> Result<(), GroupError> {
        let config = context.config;
        let free = self.free_bytes(context);
        let is_crowded = before.is_none() && (free == 0 || self.members() >= config.max_consumer_members);
        let patterns = &self.own.index.patterns;
        let brings_pattern = !member.pattern.is_empty() && patterns.of(&member.pattern) == 0;
        if is_crowded
            || !self.facts.has_room(before, member, free)
            || brings_pattern && patterns.0.len() >= GroupConfig::MAX_PATTERNS
        {
            return Err(GroupError::GroupFull);
        }
        Ok(())
    }

    fn leave<T>(
        &mut self,
        context: &mut Context<'_, T>,
        request: &ConsumerHeartbeat,
    ) -> Result<Membership, GroupError> {
        let id = &request.member;
        self.identify(id, request.instance.as_deref())?;
        if request.epoch == ConsumerHeartbeat::PAUSES && request.instance.is_some() {
            self.hold_without_epoch(id, &self.facts.holding(id), request.epoch);
        } else {
            self.erase(id);
            self.go_on_without(context);
        }
        Ok(Membership {
            epoch: request.epoch,
            heartbeat_interval_ms: 0,
            assignment: None,
        })
    }
}
