//! Drives [`SharePartition`] for the partitions that are led here, and passes requests to the share coordinator. There are no
//! share sessions and no dead letters.

use std::sync::Arc;

use coordinator::{Catalog, ShareConfig, ShareKey, ShareStateError, StateRequest};
use model::{LeaderEpoch, Offset, SHARE_GROUP_STATE};
use node::share_state::{change, load};
use planted::Plant;
use replication::{Fetch, Isolation, Replica, Source};
use share::{Acknowledgement, AcquireMode, Acquired, Ask, Content, Outline, Rules, SharePartition, WriteId};
use storage::{FirstBatch, JournalKey};

use super::super::{Answer, Flight, Moment, Node, Order, Question, Ticket};
use super::{PAUSE_MS, Token, WRITE_TIMEOUT_MS};
use crate::cluster::clients::GROUP;

/// No record is given up for having been delivered too often: each has to be acknowledged in the end.
const RULES: Rules = Rules {
    lock_ms: 1_000,
    delivery_limit: i16::MAX,
    max_locks: 200,
    renews: true,
    has_dead_letters: false,
};
/// What a member gets at a time.
const RECORDS: i64 = 30;

pub(super) fn config(catalog: Arc<dyn Catalog>) -> ShareConfig {
    ShareConfig {
        updates_per_snapshot: 4,
        write_timeout_ms: WRITE_TIMEOUT_MS,
        catalog,
        ..ShareConfig::default()
    }
}

/// A share partition under one leader.
pub(super) struct Shared {
    led_in: LeaderEpoch,
    /// With the epoch of its state, once that is read.
    loaded: Option<(SharePartition, i32)>,
    is_asking: bool,
    not_before_ms: i64,
    /// Acknowledgements, and the writes that they wait for.
    awaited: Vec<(WriteId, Ticket)>,
}

impl Shared {
    /// When it has something to ask of the coordinator.
    pub(super) fn due_ms(&self) -> Option<i64> {
        match &self.loaded {
            _ if self.is_asking => None,
            Some((partition, _)) if !partition.has_unwritten() => {
                Some(partition.next_expiry_ms()?.max(self.not_before_ms))
            }
            _ => Some(self.not_before_ms),
        }
    }

    /// What that is, and which write.
    fn request(&mut self, now_ms: i64) -> Option<(Option<WriteId>, StateRequest)> {
        let leader_epoch = self.led_in.0;
        let Some((partition, state_epoch)) = &mut self.loaded else {
            return Some((None, StateRequest::Read { leader_epoch }));
        };
        partition.catch_up(now_ms, &RULES);
        let (id, write) = partition.begin_write()?;
        Some((
            Some(id),
            StateRequest::Write(change(&write, *state_epoch, leader_epoch)),
        ))
    }
}

impl Node {
    /// Somebody asks the share coordinator.
    pub(in super::super) fn asked_of_state(
        &mut self,
        ticket: Ticket,
        key: &ShareKey,
        request: &StateRequest,
        now_ms: i64,
    ) {
        let (seat, token) = (&mut self.coordinators.states, Token::Ticket(ticket));
        if !seat.decide(&mut self.logs, now_ms, |shard, now| {
            shard.ask(now, key, request, token)
        }) {
            self.answer(ticket, Answer::Elsewhere);
        }
    }

    /// A member asks for records. The first one has the share partition loaded.
    pub(in super::super) fn acquire(
        &mut self,
        ticket: Ticket,
        key: JournalKey,
        member: Arc<str>,
        now_ms: i64,
    ) {
        let replica = self
            .logs
            .partitions
            .get(&key.topic_partition)
            .map(|it| &it.replica);
        let Some((replica, led_in)) = replica.and_then(|it| Some((it, it.leader_epoch()?))) else {
            return self.answer(ticket, Answer::Elsewhere);
        };
        let shared = self.coordinators.shared.entry(key).or_insert(Shared {
            led_in,
            loaded: None,
            is_asking: false,
            not_before_ms: 0,
            awaited: Vec::new(),
        });
        let loaded = shared.loaded.as_mut();
        let acquired = loaded.and_then(|(partition, _)| acquire(partition, replica, member, now_ms));
        self.answer(ticket, Answer::Acquired(led_in, acquired.unwrap_or_default()));
    }

    /// A member says what is to become of records. It is answered when the coordinator has that.
    pub(in super::super) fn acknowledge(
        &mut self,
        ticket: Ticket,
        (key, member): (&JournalKey, &str),
        said: &[Acknowledgement],
        now_ms: i64,
    ) {
        let is_hasty = Plant::AcknowledgeBeforeDurable.is_planted();
        let Some(shared) = self.coordinators.shared.get_mut(key) else {
            return self.answer(ticket, Answer::Elsewhere);
        };
        let (led_in, loaded) = (shared.led_in, shared.loaded.as_mut());
        match loaded.map(|(partition, _)| partition.acknowledge(now_ms, member, said, &RULES)) {
            Some(Ok(Some(write))) if !is_hasty => shared.awaited.push((write, ticket)),
            Some(Ok(_)) => self.confirm(ticket, led_in),
            Some(Err(_)) | None => self.answer(ticket, Answer::Elsewhere),
        }
    }

    fn confirm(&mut self, ticket: Ticket, led_in: LeaderEpoch) {
        self.answer(ticket, Answer::Acknowledged(led_in));
        self.orders.push(Order::Happened(Moment::Decided));
    }

    /// Ends the share partitions of what is led no more; the others load, let locks run out, and write.
    pub(super) fn keep_shares(&mut self, now_ms: i64) {
        if self.coordinators.shared.is_empty() {
            return;
        }
        let mut all = std::mem::take(&mut self.coordinators.shared);
        all.retain(|key, shared| {
            let hosted = self.logs.partitions.get(&key.topic_partition);
            if hosted.and_then(|it| it.replica.leader_epoch()) != Some(shared.led_in) {
                for (_, ticket) in shared.awaited.drain(..) {
                    self.answer(ticket, Answer::Elsewhere);
                }
                return false;
            }
            if shared.due_ms().is_none_or(|due| now_ms < due) {
                return true;
            }
            let coordinator = self.leader_of(SHARE_GROUP_STATE, 0);
            match coordinator.and_then(|(id, _)| Some((id, shared.request(now_ms)?))) {
                Some((coordinator, (write, request))) => {
                    let share = ShareKey {
                        group: GROUP.into(),
                        topic: key.topic_id,
                        partition: key.topic_partition.partition,
                    };
                    let flight = Flight::State(key.clone(), shared.led_in, write);
                    self.orders
                        .push(Order::Ask(coordinator, flight, Question::State(share, request)));
                    shared.is_asking = true;
                }
                None => shared.not_before_ms = now_ms + PAUSE_MS,
            }
            true
        });
        self.coordinators.shared = all;
    }

    /// The share coordinator has answered a read, or a write.
    pub(in super::super) fn kept_state(
        &mut self,
        (key, led_in): (&JournalKey, LeaderEpoch),
        write: Option<WriteId>,
        answer: Option<Answer>,
        now_ms: i64,
    ) {
        let Some(shared) = self
            .coordinators
            .shared
            .get_mut(key)
            .filter(|it| it.led_in == led_in)
        else {
            return;
        };
        shared.is_asking = false;
        let state = match answer {
            Some(Answer::State(state)) => state,
            _ => Err(ShareStateError::NotCoordinator),
        };
        match (&mut shared.loaded, &state) {
            (Some((partition, _)), Ok(_)) => partition.written(),
            (Some((partition, _)), Err(_)) => partition.write_failed(),
            (None, Ok(state)) => {
                shared.loaded = Some((
                    load(state, &RULES).unwrap_or_else(|| SharePartition::beginning_at(0)),
                    state.state_epoch,
                ))
            }
            (None, Err(_)) => {}
        }
        let is_fenced = matches!(
            state,
            Err(ShareStateError::FencedLeader | ShareStateError::FencedState)
        );
        if is_fenced {
            shared.loaded = None;
        }
        if state.is_err() {
            shared.not_before_ms = now_ms + PAUSE_MS;
        }
        let ended = shared
            .awaited
            .extract_if(.., |(id, _)| Some(*id) == write || is_fenced);
        for (_, ticket) in ended.collect::<Vec<_>>() {
            match state {
                Ok(_) => self.confirm(ticket, led_in),
                Err(_) => self.answer(ticket, Answer::Elsewhere),
            }
        }
    }

    /// Whether the share group is done with all that a partition has, if that is led here.
    pub(crate) fn has_shared_out(&self, key: &JournalKey) -> bool {
        let replica = self
            .logs
            .partitions
            .get(&key.topic_partition)
            .map(|it| &it.replica);
        let Some(log) = replica.filter(|it| it.is_leader()).map(Replica::log) else {
            return true;
        };
        let loaded = self
            .coordinators
            .shared
            .get(key)
            .and_then(|it| it.loaded.as_ref());
        let start = loaded.map_or(0, |(partition, _)| partition.figures().start_offset);
        Offset(start).max(log.log_start_offset()) == log.log_end_offset()
    }
}

/// Gives a member what is free among the records of committed transactions, and those of none.
fn acquire(
    partition: &mut SharePartition,
    replica: &Replica<u64, u64>,
    member: Arc<str>,
    now_ms: i64,
) -> Option<Vec<Acquired>> {
    let (wanted, log) = (partition.wanted(RECORDS, &RULES)?, replica.log());
    let plan = replica.plan_fetch(&Fetch {
        offset: Offset(wanted.start).clamp(log.log_start_offset(), log.log_end_offset()),
        max_bytes: 1 << 16,
        first_batch: FirstBatch::Whole,
        isolation: Isolation::ReadCommitted,
        source: Source::Leader,
        current_leader_epoch: None,
        last_fetched_epoch: None,
    });
    let (outline, _) = plan.and_then(|plan| plan.outline(Offset(wanted.end))).ok()?;
    let batches = outline.batches.iter().map(|batch| Outline {
        offsets: batch.offsets.start.0..batch.offsets.end.0,
        content: match batch.has_records {
            true => Content::Records,
            false => Content::Nothing,
        },
    });
    let batches: Vec<Outline> = batches.collect();
    batches.last().filter(|last| last.offsets.end > wanted.start)?;
    let ask = Ask {
        member,
        max_records: RECORDS,
        mode: AcquireMode::BatchOptimized,
        batch_size: 8,
    };
    Some(partition.acquire(now_ms, &ask, (wanted.start, &batches), &RULES))
}
