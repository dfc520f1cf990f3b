//! A consumer's membership by either protocol, in one set of words: what it wants, what it has, what it is to have.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{TopicPartition, Uuid};

use super::assignor::Assignors;
use super::classic::Classic;
use super::commits::Identity;
use super::reconciled::Reconciled;
use crate::client::{Client, WhenMissing};
use crate::config::{ConsumerConfig, GroupProtocol};
use crate::error::ClientError;

/// Partitions with the ids of their topics, since a topic that was made anew is another one. Zero in a classic group.
pub(super) type Partitions = BTreeMap<TopicPartition, Uuid>;

/// What a member wants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Subscription {
    pub(super) topics: Vec<Arc<str>>,
    /// For the broker to match; empty for none.
    pub(super) regex: String,
}

/// What a membership tells the consumer.
#[derive(Debug)]
pub(super) enum GroupEvent {
    /// The group rebalances: get ready, then join.
    RebalanceNeeded,
    /// All that it is to have.
    Assigned(Partitions),
    /// The group went on without this member: what it had is no longer its own. Join again.
    Lost,
    /// It cannot be a member.
    Failed(ClientError),
}

#[derive(Debug)]
pub(super) enum Membership {
    Classic(Classic),
    Reconciled(Reconciled),
}

impl Membership {
    /// Begins to join for the first time.
    pub(super) fn start(
        client: &Client,
        config: &ConsumerConfig,
        assignors: &Assignors,
        wanted: Subscription,
    ) -> Membership {
        match config.group_protocol {
            GroupProtocol::Classic => {
                let mut classic = Classic::start(client, config, assignors.clone());
                classic.join(&wanted.topics, &[]);
                Membership::Classic(classic)
            }
            GroupProtocol::Consumer => Membership::Reconciled(Reconciled::start(client, config, wanted)),
        }
    }

    pub(super) fn join(&mut self, wanted: Subscription, held: &Partitions) {
        match self {
            Membership::Classic(it) => it.join(&wanted.topics, &held.keys().cloned().collect::<Vec<_>>()),
            Membership::Reconciled(it) => it.subscribe(wanted),
        }
    }

    /// What is not among these was given up. A classic group hears of it with the next join.
    pub(super) fn owns(&self, held: &Partitions) {
        if let Membership::Reconciled(it) = self {
            it.owns(held);
        }
    }

    /// Whether a classic group has yet to answer its join.
    pub(super) fn is_joining(&self) -> bool {
        matches!(self, Membership::Classic(it) if it.is_joining())
    }

    /// Counts as a poll.
    pub(super) fn try_next(&mut self) -> Option<GroupEvent> {
        match self {
            Membership::Classic(it) => it.try_next(),
            Membership::Reconciled(it) => it.try_next(),
        }
    }

    pub(super) async fn next(&mut self) -> GroupEvent {
        match self {
            Membership::Classic(it) => it.next().await,
            Membership::Reconciled(it) => it.next().await,
        }
    }

    pub(super) fn identity(&self) -> Identity {
        match self {
            Membership::Classic(it) => it.identity(),
            Membership::Reconciled(it) => it.identity(),
        }
    }

    pub(super) async fn leave(self) {
        match self {
            Membership::Classic(it) => it.leave().await,
            Membership::Reconciled(it) => it.leave().await,
        }
    }
}

pub(super) fn when_missing(config: &ConsumerConfig) -> WhenMissing {
    match config.allow_auto_create_topics {
        true => WhenMissing::Create,
        false => WhenMissing::Fail,
    }
}
