//! What others ask of a consumer group: its state, its members, and who may commit.

use std::sync::Arc;

use super::{Assignor, ConsumerGroup, Holding, Partitions, Subscriber, TopicNames};
use crate::config::GroupConfig;
use crate::error::GroupError;
use crate::request::CommitOffsets;

/// A consumer group as described.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumerGroup {
    /// The state's name.
    pub state: &'static str,
    /// The group's epoch.
    pub epoch: i32,
    /// That of its targets.
    pub assignment_epoch: i32,
    /// How it is assigned.
    pub assignor: Assignor,
    /// The members, by id.
    pub members: Vec<DescribedConsumer>,
}

/// A member of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConsumer {
    /// Its id.
    pub member: Arc<str>,
    /// What it has said of itself.
    pub subscriber: Arc<Subscriber>,
    /// What it has.
    pub holding: Arc<Holding>,
    /// What it shall have.
    pub target: Arc<Partitions>,
}

impl ConsumerGroup {
    pub(super) fn is_assigning(&self) -> bool {
        self.facts.group_epoch() > self.facts.assignment_epoch()
    }

    pub(super) fn is_stable(&self) -> bool {
        self.index.settled.of(&self.facts.group_epoch()) == self.members()
    }

    /// The state's name, as Kafka spells it.
    pub(crate) fn state(&self) -> &'static str {
        match self.members() {
            0 => "Empty",
            _ if self.is_assigning() => "Assigning",
            _ if self.is_stable() => "Stable",
            _ => "Reconciling",
        }
    }

    pub(crate) fn describe(&self, config: &GroupConfig) -> DescribedConsumerGroup {
        let members = self
            .facts
            .members
            .iter()
            .map(|(id, subscriber)| DescribedConsumer {
                member: id.clone(),
                subscriber: subscriber.clone(),
                holding: self.facts.holding(id),
                target: self.facts.target(id),
            });
        DescribedConsumerGroup {
            state: self.state(),
            epoch: self.facts.group_epoch(),
            assignment_epoch: self.facts.assignment_epoch(),
            assignor: self.assignor(config),
            members: members.collect(),
        }
    }

    /// What members read; `None` while a pattern has not been matched yet.
    pub(crate) fn subscribed_topics(&self) -> Option<TopicNames> {
        let mut topics = TopicNames::new();
        for pattern in self.index.patterns.0.keys() {
            topics.extend(self.facts.patterns.get(pattern)?.topics.iter().cloned());
        }
        topics.extend(self.facts.subscriptions.names().cloned());
        Some(topics)
    }

    /// A commit may have been sent before the member heard of its newest epoch: that does no harm to partitions which it has
    /// had all the time since (KIP-1251).
    pub(crate) fn judge_commit(
        &self,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        let is_nobody = request.member.is_empty() && request.instance.is_none();
        if request.generation < 0 && (self.members() == 0 || in_transaction && is_nobody) {
            return Ok(());
        }
        let member = self.identify(&request.member, None)?;
        if member.classic.is_none() && !request.knows_member_epochs {
            return Err(GroupError::CommitTooOld);
        }
        let holding = self.facts.holding(&request.member);
        let has_had = |partition| {
            let since = holding
                .assigned
                .get(&partition)
                .or(holding.revoking.get(&partition));
            since.is_some_and(|since| (*since..holding.epoch).contains(&request.generation))
        };
        let mut partitions = request.offsets.iter().map(|it| (it.topic_id, it.partition));
        if request.generation == holding.epoch || partitions.all(has_had) {
            return Ok(());
        }
        Err(stale(&member))
    }

    /// Whether a member may fetch offsets.
    pub(crate) fn judge_fetch(&self, id: &str, epoch: i32) -> Result<(), GroupError> {
        let member = self.identify(id, None)?;
        (epoch == self.facts.holding(id).epoch)
            .then_some(())
            .ok_or(stale(&member))
    }
}

fn stale(member: &Subscriber) -> GroupError {
    match member.classic {
        Some(_) => GroupError::IllegalGeneration,
        None => GroupError::StaleMemberEpoch,
    }
}
