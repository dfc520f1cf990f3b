//! The coordinators of a node, and what it does for them and for share groups as the leader of other partitions.
//!
//! Each internal topic has one partition. Whatever a machine says gathers in its [`HostedShard`]; [`Node::coordinate`] passes it on, and
//! begins what has become due.

mod groups;
mod hosted_shard;
mod sharing;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use coordinator::{Admissions, Errand, GroupShard, PartitionId, Setback, ShareShard, TransactionShard};
use model::{BrokerId, CONSUMER_OFFSETS, LeaderEpoch, SHARE_GROUP_STATE, TRANSACTION_STATE, TopicPartition};
use node::markers::{AttemptId, MarkerWriter};
use storage::JournalKey;

use self::hosted_shard::HostedShard;
use self::sharing::Shared;
use super::{Alarm, Answer, Moment, Node, Order, Ticket};
use crate::violation::Halt;

/// After an attempt that failed, and may go well the next time.
const PAUSE_MS: i64 = 100;
/// For how long a request waits for its records: less than its client does, so that it hears of that.
const WRITE_TIMEOUT_MS: i32 = 1_000;

/// What a machine's answer is addressed to.
#[derive(Debug)]
enum Token {
    /// Who has asked.
    Ticket(Ticket),
    /// The marker writer.
    Completion(AttemptId),
    /// This node, which fetches an errand.
    Errand,
    /// The witness.
    Look,
    Nobody,
}

/// Something that others are asked for, part by part, until all of it is done.
struct Chore {
    /// Answers that are meant for an earlier one do not count.
    number: u64,
    left: BTreeSet<PartitionId>,
    /// Questions under way.
    asking: usize,
    not_before_ms: i64,
}

impl Chore {
    fn new(last: &mut u64, left: BTreeSet<PartitionId>) -> Chore {
        *last += 1;
        Chore {
            number: *last,
            left,
            asking: 0,
            not_before_ms: 0,
        }
    }

    /// When it goes on; `None` while it waits for answers.
    fn due_ms(&self) -> Option<i64> {
        (self.asking == 0).then_some(self.not_before_ms)
    }

    /// A question has ended, with a part done or not.
    fn heard(&mut self, done: Option<&PartitionId>, now_ms: i64) {
        self.asking -= 1;
        match done {
            Some(part) => drop(self.left.remove(part)),
            None => self.not_before_ms = now_ms + PAUSE_MS,
        }
    }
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
    /// The state that the share group is having begun.
    errand: Option<(Errand, Chore, BTreeMap<PartitionId, Setback>)>,
    shared: BTreeMap<JournalKey, Shared>,
    last_chore: u64,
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
            errand: None,
            shared: BTreeMap::new(),
            last_chore: 0,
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
            self.errand.as_ref().and_then(|(_, chore, _)| chore.due_ms()),
        ];
        let shared = self.shared.values().map(Shared::due_ms);
        seats.into_iter().chain(shared).flatten().min()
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
            self.run_errand(now_ms);
            self.keep_shares(now_ms);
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

    /// Who leads a partition, and in which epoch, as far as this node knows.
    fn leader_of(&self, topic: &str, index: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let partition = self.image.topics.by_name(topic)?.partition(index)?;
        Some((partition.leader?, partition.leader_epoch))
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
