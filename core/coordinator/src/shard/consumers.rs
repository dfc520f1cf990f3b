//! Consumer groups in their shard: how they come and go, when they may answer, and what a write that failed takes along.

use std::sync::Arc;

use super::GroupShard;
use super::members::check_name;
use crate::consumer::{ConsumerGroup, ConsumerHeartbeat, DescribedConsumerGroup, Plan, Planning};
use crate::error::{GroupError, WriteError};
use crate::event::{GroupEvent, Happening};
use crate::group::Group;
use crate::ledger::LedgerGroup;
use crate::membership::Membership;
use crate::record::Record;
use crate::request::Answer;
use crate::share::ShareGroup;
use crate::step::{Completion, Context, Decision, Proposal, Step};
use crate::streams::StreamsGroup;
use crate::time::Now;

impl<T> GroupShard<T> {
    /// Decides on a ConsumerGroupHeartbeat.
    pub fn consumer_heartbeat(&mut self, now: Now, request: &ConsumerHeartbeat, token: T) -> Step<T> {
        self.ask_recorded(now, &request.group, token, |shard, decision| {
            let result = shard.with_consumers(now, &request.group, decision, |group, context| {
                group.heartbeat(context, request)
            });
            Answer::Membership(result.unwrap_or_else(|| shard.found_consumers(now, request, decision)))
        })
    }

    /// What the host is to run after [`Happening::PlanningDue`], without holding the shard.
    pub fn planning(&self, group: &str) -> Option<Planning> {
        self.consumers.get(group)?.planning(&self.config)
    }

    /// Takes what came of that.
    pub fn planned(&mut self, now: Now, plan: Plan) -> Step<T> {
        let (id, mut decision) = (Arc::clone(plan.group()), Decision::new());
        self.with_consumers(now, &id, &mut decision, |group, context| {
            group.planned(context, plan)
        });
        self.depart(now, decision)
    }

    /// A consumer group.
    ///
    /// # Errors
    /// There is no such group, or it is of another kind.
    pub fn describe_consumers(&self, id: &str) -> Result<DescribedConsumerGroup, GroupError> {
        let described = self.consumers.get(id).map(|it| it.describe(&self.config));
        described.ok_or_else(|| self.missing(id, GroupError::NoConsumerGroup))
    }

    /// Whether there is a group of that name, of any kind.
    pub(super) fn is_known(&self, id: &str) -> bool {
        self.room.get(id).is_some() || self.recorded(id).is_some() || self.ledger.group(id).is_some()
    }

    /// The first member makes the group: of nothing, or of a classic one. If it is refused, all stays as it was.
    fn found_consumers(
        &mut self,
        now: Now,
        request: &ConsumerHeartbeat,
        decision: &mut Decision<T>,
    ) -> Result<Membership, GroupError> {
        let id = &request.group;
        check_name(id)?;
        if self.recorded(id).is_some() {
            return Err(GroupError::NoConsumerGroup);
        }
        if request.epoch != ConsumerHeartbeat::JOINS {
            return Err(self.missing(id, GroupError::NoConsumerGroup));
        }
        let context = &mut decision.context(now, &self.config, self.free_bytes());
        let mut group = match self.room.get(id).filter(|classic| classic.members() > 0) {
            Some(classic) => ConsumerGroup::upgraded(context, classic)?,
            None => {
                let mut group = ConsumerGroup::found(Arc::clone(id));
                group.set_epoch(1, 0);
                group
            }
        };
        let membership = group.heartbeat(context, request)?;
        if let Some(mut classic) = self.room.remove(id) {
            classic.dissolve(&mut context.decision.answers, GroupError::RebalanceInProgress);
        }
        context.write_first(id, std::mem::take(&mut group.unwritten));
        self.consumers.insert(group);
        Ok(membership)
    }

    /// Lets a consumer group act, and has written what it recorded. `None` where there is no such group.
    pub(super) fn with_consumers<R>(
        &mut self,
        now: Now,
        id: &Arc<str>,
        decision: &mut Decision<T>,
        act: impl FnOnce(&mut ConsumerGroup, &mut Context<'_, T>) -> R,
    ) -> Option<R> {
        let mut successor = None;
        let act = |group: &mut ConsumerGroup, context: &mut Context<'_, T>| {
            let result = act(group, context);
            if !group.unwritten.is_empty()
                && let Some((classic, metadata)) = group.downgraded(context)
            {
                let tombstones = group.tombstones();
                group.unwritten.extend(tombstones);
                group.unwritten.push(Record::Group {
                    group: Arc::clone(id),
                    metadata: Some(metadata),
                });
                successor = Some(classic);
            }
            result
        };
        let result = self.with_recorded(now, id, decision, |it| (&mut it.consumers, &it.config), act);
        if let Some(classic) = successor {
            self.room.insert(classic);
        }
        result
    }

    /// Answers once all is committed that the group has decided until now.
    pub(super) fn tell(&mut self, id: &str, token: T, answer: Answer, decision: &mut Decision<T>) {
        if let Answer::Membership(Err(error)) | Answer::Tasks(Err(error)) | Answer::Errand(Err(error)) =
            &answer
            && let Some(what) = Happening::of_refusal(*error, self.free_bytes(), &self.config)
        {
            decision.events.push(GroupEvent::new(id.into(), 0, what));
        }
        let last = match decision.writes.last_mut() {
            Some(Proposal { completion, .. }) => Some(Some(completion)),
            None => self.flights.last_decided_ahead(id),
        };
        match last {
            Some(Some(Completion::Told(answers))) => answers.push((token, answer)),
            Some(None) => decision
                .answers
                .push((token, answer.refused(WriteError::TimedOut.into()))),
            // Otherwise a group without members is being removed: nobody can be promised anything by that.
            _ => decision.answers.push((token, answer)),
        }
    }

    /// The log did not take records that a group has applied. What was decided on top of them never was either, and the group is
    /// again what the log says: as after a failover.
    pub(super) fn roll_back(
        &mut self,
        now: Now,
        id: &Arc<str>,
        error: WriteError,
        decision: &mut Decision<T>,
    ) {
        if let Some(mut classic) = self.room.remove(id) {
            classic.dissolve(&mut decision.answers, error.into());
        }
        while let Some(withdrawn) = self.flights.withdraw(id) {
            self.complete(now, withdrawn, Err(error), decision);
        }
        self.reseat(now, id);
    }

    /// Makes a group anew, of whichever kind, from the ledger and the writes that the log has.
    fn reseat(&mut self, now: Now, id: &Arc<str>) {
        let committed = self.ledger.group(id).map(LedgerGroup::without_offsets);
        let mut entry = committed.unwrap_or_default();
        for record in self.flights.records().filter(|it| it.group() == id) {
            entry.apply(record.clone());
        }
        let failed = self.shares.remove(id).unwrap_or_default();
        if let Some(facts) = &entry.share {
            let mut group = ShareGroup::restore(Arc::clone(id), facts, now, &self.config);
            group.succeed(failed, now);
            self.shares.insert(group);
        }
        let failed = self.streams.remove(id).unwrap_or_default();
        if let Some(facts) = &entry.streams {
            let mut group = StreamsGroup::restore(Arc::clone(id), facts, now, &self.config);
            group.succeed(failed, now);
            self.streams.insert(group);
        }
        let failed = self.consumers.remove(id).unwrap_or_default();
        if let Some(facts) = &entry.consumer {
            let mut group = ConsumerGroup::restore(Arc::clone(id), facts, now, &self.config);
            group.succeed(&failed, now);
            self.consumers.insert(group);
        } else if let Some(metadata) = &entry.classic {
            self.room.insert(Group::restore(Arc::clone(id), metadata, now));
        }
    }
}
