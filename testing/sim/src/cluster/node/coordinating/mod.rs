//! The coordinators of a node, and what it does for them and for share groups as the leader of other partitions.
//!
//! Each internal topic has one partition. Whatever a machine says gathers in its [`HostedShard`]; [`Node::coordinate`] passes it on, and
//! begins what has become due.

mod groups;
mod hosted_shard;
mod persister;
mod sharing;
mod transactions;

use std::collections::BTreeMap;

use coordinator::{Admissions, GroupShard, ShareShard, TransactionShard};
use model::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE, TopicPartition};
use node::markers::{AttemptId, MarkerWriter};
use storage::JournalKey;

use self::hosted_shard::HostedShard;
use self::persister::Persisting;
use self::sharing::Shared;
use super::{Alarm, Answer, Moment, Node, Order, Ticket};
use crate::violation::Halt;

/// For how long a request waits for its records: less than its client does, so that it hears of that.
const WRITE_TIMEOUT_MS: i32 = 1_000;

/// What a machine's answer is addressed to.
#[derive(Debug)]
enum Token {
    /// Who has asked.
    Ticket(Ticket),
    /// The marker writer.
    Completion(AttemptId),
    /// The persister, which fetches a share group's request.
    Persister,
    /// The witness.
    Look,
    Nobody,
}

/// See the module.
pub(super) struct Coordinators {
    groups: HostedShard<GroupShard<Token>>,
    transactions: HostedShard<TransactionShard<Token>>,
    states: HostedShard<ShareShard<Token>>,
    /// This node may lead other partitions than when it looked last.
    pub(super) has_new_roles: bool,
    admissions: BTreeMap<TopicPartition, Admissions>,
    /// Each partition has a connection of its own, so that a request has one marker.
    markers: MarkerWriter<(usize, i32)>,
    persisting: BTreeMap<u64, Persisting>,
    last_persisting: u64,
    shared: BTreeMap<JournalKey, Shared>,
    /// When the next alarm comes.
    alarm_at: Option<i64>,
}

impl Coordinators {
    pub(super) fn new() -> Coordinators {
        Coordinators {
            groups: HostedShard::new(CONSUMER_OFFSETS),
            transactions: HostedShard::new(TRANSACTION_STATE),
            states: HostedShard::new(SHARE_GROUP_STATE),
            has_new_roles: false,
            admissions: BTreeMap::new(),
            markers: MarkerWriter::new(|topic, index| (topic.len(), index)),
            persisting: BTreeMap::new(),
            shared: BTreeMap::new(),
            last_persisting: 0,
            alarm_at: None,
        }
    }

    fn has_news(&self) -> bool {
        !(self.groups.answers.is_empty()
            && self.groups.events.is_empty()
            && self.transactions.answers.is_empty()
            && self.transactions.events.is_empty()
            && self.states.answers.is_empty())
    }

    fn next_deadline(&self) -> Option<i64> {
        let seats = [
            self.groups.deadline,
            self.transactions.deadline,
            self.states.deadline,
            self.markers.next_deadline_ms(),
        ];
        let shared = self.shared.values().map(Shared::due_ms);
        let persisting = self.persisting.values().map(Persisting::due_ms);
        seats.into_iter().chain(shared).chain(persisting).flatten().min()
    }
}

impl Node {
    /// See the module.
    pub(super) fn coordinate(&mut self, now_ms: i64) -> Result<(), Halt> {
        let own = &mut self.coordinators;
        if std::mem::take(&mut own.has_new_roles) {
            let catalog = || groups::catalog(&self.image);
            own.groups.load(&self.logs, || groups::config(catalog()))?;
            own.transactions.load(&self.logs, transactions::config)?;
            own.states.load(&self.logs, || sharing::config(catalog()))?;
        }
        let began = [
            own.groups.keep_up(&mut self.logs, now_ms),
            own.transactions.keep_up(&mut self.logs, now_ms),
            own.states.keep_up(&mut self.logs, now_ms),
        ];
        if began.contains(&true) {
            self.orders.push(Order::Happened(Moment::Coordinates));
        }
        loop {
            self.write_markers(now_ms);
            self.keep_shares(now_ms);
            self.run_persister(now_ms);
            if !self.coordinators.has_news() {
                break;
            }
            self.tell_of_groups(now_ms);
            self.tell_of_transactions(now_ms);
            for (token, _, answer) in std::mem::take(&mut self.coordinators.states.answers) {
                if let Token::Ticket(ticket) = token {
                    self.answer(ticket, Answer::State(answer));
                }
            }
        }
        let own = &mut self.coordinators;
        own.alarm_at.take_if(|at| *at <= now_ms);
        if let Some(due) = own.next_deadline().map(|due| due.max(now_ms + 1))
            && own.alarm_at.is_none_or(|at| due < at)
        {
            own.alarm_at = Some(due);
            self.wake_after(Alarm::Coordinate, due - now_ms);
        }
        Ok(())
    }

    /// What its coordinators and share partitions have not done with.
    pub(crate) fn unfinished(&self) -> Option<String> {
        let own = &self.coordinators;
        let leads = |tp: &TopicPartition| {
            self.logs
                .partitions
                .get(tp)
                .is_some_and(|it| it.replica.is_leader())
        };
        let seats = [
            (&own.groups.tp, own.groups.serving().is_some()),
            (&own.transactions.tp, own.transactions.serving().is_some()),
            (&own.states.tp, own.states.serving().is_some()),
        ];
        if let Some((tp, _)) = seats.iter().find(|(tp, serves)| !serves && leads(tp)) {
            return Some(format!("node {} leads {tp}, and does not coordinate", self.id));
        }
        self.open_transaction()
    }
}
