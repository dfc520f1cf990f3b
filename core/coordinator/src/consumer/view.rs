//! What others ask of a consumer group: its state, its members, and who may commit.

use std::sync::Arc;

use super::{ConsumerGroup, Subscribing};
use crate::config::{Assignor, GroupConfig};
use crate::error::GroupError;
use crate::record::{Holding, Partitions, Subscriber, TopicNames};
use crate::recorded::Facts;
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

impl<K: Subscribing> Facts<K> {
    pub(crate) fn described(&self) -> Vec<DescribedConsumer> {
        let members = self.members.iter().map(|(id, subscriber)| DescribedConsumer {
            member: id.clone(),
            subscriber: subscriber.clone(),
            holding: self.holding(id),
            target: self.target(id),
        });
        members.collect()
    }
}

impl ConsumerGroup {
    pub(crate) fn describe(&self, config: &GroupConfig) -> DescribedConsumerGroup {
        DescribedConsumerGroup {
            state: self.state(),
            epoch: self.facts.group_epoch(),
            assignment_epoch: self.facts.assignment_epoch(),
            assignor: self.assignor(config),
            members: self.facts.described(),
        }
    }

    /// What members read; `None` while a pattern has not been matched yet.
    pub(crate) fn subscribed_topics(&self) -> Option<TopicNames> {
        let mut topics = TopicNames::new();
        for pattern in self.own.index.patterns.0.keys() {
            topics.extend(self.facts.own.patterns.get(pattern)?.topics.iter().cloned());
        }
        topics.extend(self.facts.subscriptions.names().cloned());
        Some(topics)
    }

    /// Whether somebody may commit these offsets.
    pub(crate) fn judge_commit(
        &self,
        request: &CommitOffsets,
        in_transaction: bool,
    ) -> Result<(), GroupError> {
        self.judge_offsets(request, in_transaction, |held, offset| {
            let partition = (offset.topic_id, offset.partition);
            let since = held.assigned.get(&partition).or(held.revoking.get(&partition));
            since.copied()
        })
    }
}
