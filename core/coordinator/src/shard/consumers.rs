//! Consumer groups in their shard: how they come and go, when they may answer, and what a write that failed takes along.

use std::sync::Arc;

use super::members::check_name;
use super::{Completion, Context, Decision, GroupEvent, GroupShard, Happening, Proposal, Step};
use crate::consumer::{ConsumerGroup, ConsumerHeartbeat, DescribedConsumerGroup, Membership, Plan, Planning};
use crate::error::{GroupError, WriteError};
use crate::group::Group;
use crate::record::Record;
use crate::request::Answer;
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
        let group = self
            .consumers
            .get(id)
            .ok_or_else(|| self.missing(id, GroupError::NoConsumerGroup))?;
        Ok(group.describe(&self.config))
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
        let free_bytes = self.free_bytes();
        let context = &mut Context {
            now,
            config: &self.config,
            free_bytes,
            decision,
        };
        let mut group = match self.room.get(id).filter(|classic| classic.members() > 0) {
            Some(classic) => ConsumerGroup::upgraded(context, classic)?,
            None => ConsumerGroup::found(Arc::clone(id), 1),
        };
        let membership = group.heartbeat(context, request)?;
        if let Some(mut classic) = self.room.remove(id) {
            classic.dissolve(context, GroupError::RebalanceInProgress);
        }
        context.write_first(id, group.take_records());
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
        let free_bytes = self.free_bytes();
        let group = self.consumers.get_mut(id)?;
        let context = &mut Context {
            now,
            config: &self.config,
            free_bytes,
            decision,
        };
        let result = act(group, context);
        let mut records = group.take_records();
        if !records.is_empty() {
            if let Some((classic, metadata)) = group.downgraded(context) {
                records.extend(group.tombstones());
                records.push(Record::Group {
                    group: Arc::clone(id),
                    metadata: Some(metadata),
                });
                self.room.insert(classic);
            }
            context.write(id, records, Completion::Told(Vec::new()));
        }
        self.consumers.arm(id);
        Some(result)
    }

    /// Answers once all is committed that the group has decided until now.
    pub(super) fn tell(&mut self, id: &str, token: T, answer: Answer, decision: &mut Decision<T>) {
        if let Answer::Membership(Err(error)) | Answer::Tasks(Err(error)) | Answer::Errand(Err(error)) =
            &answer
            && let Some(what) = Happening::of_refusal(*error, self.free_bytes(), &self.config)
        {
            decision.events.push(GroupEvent {
                group: id.into(),
                generation: 0,
                what,
            });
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
            let context = &mut Context {
                now,
                config: &self.config,
                free_bytes: 0,
                decision,
            };
            classic.dissolve(context, error.into());
        }
        while let Some(withdrawn) = self.flights.withdraw(id) {
            self.complete(now, withdrawn, Err(error), decision);
        }
        self.reseat(now, id);
    }

    /// Makes a group anew, of whichever kind, from the ledger and the writes that the log has.
    fn reseat(&mut self, now: Now, id: &Arc<str>) {
        self.reseat_shares(now, id);
        self.reseat_streams(now, id);
        let failed = self.consumers.remove(id);
        let entry = self.ledger.group(id);
        let mut classic = entry.and_then(|entry| entry.classic.as_ref());
        let mut facts = entry.and_then(|entry| entry.consumer.clone()).unwrap_or_default();
        for record in self.flights.records() {
            match record {
                Record::Consumer { group, fact } if group == id => facts.apply(fact.clone()),
                Record::Group { group, metadata } if group == id => classic = metadata.as_ref(),
                _ => {}
            }
        }
        if !facts.is_vacant() {
            let mut group = ConsumerGroup::restore(Arc::clone(id), &facts, now, &self.config);
            group.succeed(&failed.unwrap_or_default(), now);
            self.consumers.insert(group);
        } else if let Some(metadata) = classic {
            self.room.insert(Group::restore(Arc::clone(id), metadata, now));
        }
    }
}
