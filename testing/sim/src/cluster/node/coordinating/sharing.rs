//! Drives [`ShareLeader`] for the partitions that are led here. A member stands for its share session, and there are no dead letters.

use std::collections::BTreeMap;
use std::sync::Arc;

use coordinator::{Catalog, ShareConfig, ShareKey, ShareState, StateRequest};
use model::{ErrorCode, LeaderEpoch, Offset};
use node::share::{Command, Context, Outcome, SessionOrder, ShareLeader, epoch_starts};
use replication::{Fetch, Isolation, Replica, Source};
use share::{Acknowledgement, AcquireMode, Acquired, Ask, Content, Outline, Rules};
use storage::{FirstBatch, JournalKey, LogOutline};

use super::super::{Answer, Moment, Node, Order, Ticket};
use super::persister::Sender;
use super::{Token, WRITE_TIMEOUT_MS};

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

/// A share partition in one leader epoch.
pub(super) struct Shared {
    led_in: LeaderEpoch,
    leader: ShareLeader<Ticket, ErrorCode>,
    sessions: Vec<Arc<str>>,
    waits: Waits,
}

enum Waits {
    /// For the requests with this number.
    Persister(u64),
    Backoff(i64),
    Idle(i64),
}

impl Shared {
    /// When its next step is due.
    pub(super) fn due_ms(&self) -> Option<i64> {
        match self.waits {
            Waits::Persister(_) => None,
            Waits::Idle(_) if self.leader.woken.is_due => Some(0),
            Waits::Backoff(until_ms) | Waits::Idle(until_ms) => Some(until_ms),
        }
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
        let partition = (key.topic_id, key.topic_partition.partition);
        let outline = |fetch: &Fetch, end| self.tiering.outline(partition, replica, fetch, end);
        let shared = self.coordinators.shared.entry(key).or_insert_with(|| Shared {
            led_in,
            leader: ShareLeader::new(led_in),
            sessions: Vec::new(),
            waits: Waits::Idle(0),
        });
        let session = shared
            .sessions
            .iter()
            .position(|it| *it == member)
            .unwrap_or_else(|| {
                shared.sessions.push(member.clone());
                shared.leader.join(shared.sessions.len() as SessionOrder);
                shared.sessions.len() - 1
            });
        let acquired = acquire(
            &mut shared.leader,
            (replica, outline),
            (member, session as SessionOrder + 1),
            now_ms,
        );
        self.answer(ticket, Answer::Acquired(led_in, acquired.unwrap_or_default()));
    }

    /// A member acknowledges records.
    pub(in super::super) fn acknowledge(
        &mut self,
        ticket: Ticket,
        (key, member): (&JournalKey, &str),
        said: &[Acknowledgement],
        now_ms: i64,
    ) {
        let Some(Shared { leader, led_in, .. }) = self.coordinators.shared.get_mut(key) else {
            return self.answer(ticket, Answer::Elsewhere);
        };
        match (
            leader.acknowledge(now_ms, (member, ticket), said, &RULES),
            *led_in,
        ) {
            (Some(Ok(true)), _) => {}
            (Some(Ok(false)), led_in) => self.confirm(ticket, led_in),
            (Some(Err(_)) | None, _) => self.answer(ticket, Answer::Elsewhere),
        }
    }

    fn confirm(&mut self, ticket: Ticket, led_in: LeaderEpoch) {
        self.answer(ticket, Answer::Acknowledged(led_in));
        self.orders.push(Order::Happened(Moment::Decided));
    }

    /// Steps the share partitions that are due, or whose log is no longer led here.
    pub(super) fn keep_shares(&mut self, now_ms: i64) {
        let mut due = Vec::new();
        for (key, shared) in &mut self.coordinators.shared {
            let hosted = self.logs.partitions.get(&key.topic_partition);
            if hosted.and_then(|it| it.replica.leader_epoch()) != Some(shared.led_in) {
                shared.leader.end(ErrorCode::NotLeaderOrFollower);
            } else if shared.due_ms().is_none_or(|due_ms| now_ms < due_ms) {
                continue;
            }
            due.push(key.clone());
        }
        due.iter()
            .for_each(|key| self.step_share(key, Outcome::Done, now_ms));
    }

    /// The request of a share partition has its result.
    pub(super) fn persisted(
        &mut self,
        key: &JournalKey,
        result: Result<Arc<ShareState>, ErrorCode>,
        now_ms: i64,
    ) {
        let is_write = self
            .coordinators
            .shared
            .get(key)
            .is_some_and(|it| it.leader.is_writing());
        let outcome = match result {
            Ok(_) if is_write => Outcome::Done,
            Ok(state) => Outcome::Read(Arc::unwrap_or_clone(state)),
            Err(code) => Outcome::Failed(code),
        };
        self.step_share(key, outcome, now_ms);
    }

    fn step_share(&mut self, key: &JournalKey, outcome: Outcome<ErrorCode>, now_ms: i64) {
        let Some(mut shared) = self.coordinators.shared.remove(key) else {
            return;
        };
        if let Waits::Persister(number) = shared.waits {
            self.coordinators.persisting.remove(&number);
        }
        let context = Context {
            rules: &RULES,
            has_sessions: true,
            keeps_state: true,
        };
        let command = match shared.leader.step(now_ms, outcome, context) {
            Command::FindStart => shared.leader.step(now_ms, Outcome::Start(0), context),
            command => command,
        };
        let woken = std::mem::take(&mut shared.leader.woken);
        for (ticket, result) in woken.acknowledged {
            match result {
                Ok(()) => self.confirm(ticket, shared.led_in),
                Err(_) => self.answer(ticket, Answer::Elsewhere),
            }
        }
        let log = self
            .logs
            .partitions
            .get(&key.topic_partition)
            .and_then(|it| it.replica.served_log(shared.led_in));
        let mut send = |request| {
            let asked = BTreeMap::from([((key.topic_id, key.topic_partition.partition), request)]);
            Waits::Persister(self.persist(Sender::Leader(key.clone()), asked, now_ms))
        };
        shared.waits = match (command, log) {
            (Command::Read, Some(log)) => send(StateRequest::TakeOver {
                leader_epoch: shared.led_in.0,
                epoch_starts: epoch_starts(log.epoch_starts()),
            }),
            (Command::Write(change, as_of), _) => {
                send(StateRequest::AsOf(as_of, StateRequest::Write(change).into()))
            }
            (Command::Backoff(pause_ms), _) => Waits::Backoff(now_ms + pause_ms),
            // A session that joined during a read needs another.
            (Command::Idle(until_ms), _) => Waits::Idle(if woken.is_due { now_ms } else { until_ms }),
            (Command::Read | Command::FindStart | Command::End, _) => return,
        };
        self.coordinators.shared.insert(key.clone(), shared);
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
            .and_then(|it| it.leader.serving());
        let start = loaded.map_or(0, |partition| partition.figures().start_offset);
        Offset(start).max(log.earliest_offset()) == log.log_end_offset()
    }
}

/// Gives a member what is free among the records of committed transactions, and those of none.
fn acquire(
    leader: &mut ShareLeader<Ticket, ErrorCode>,
    (replica, outline): (&Replica<u64, u64>, impl Fn(&Fetch, Offset) -> Option<LogOutline>),
    (member, session): (Arc<str>, SessionOrder),
    now_ms: i64,
) -> Option<Vec<Acquired>> {
    let (wanted, log) = (leader.wanted(session, RECORDS, &RULES).ok()??, replica.log());
    let fetch = Fetch {
        offset: Offset(wanted.start).clamp(log.earliest_offset(), log.log_end_offset()),
        max_bytes: 1 << 16,
        first_batch: FirstBatch::Whole,
        isolation: Isolation::ReadCommitted,
        source: Source::Leader,
        current_leader_epoch: None,
        last_fetched_epoch: None,
    };
    let outline = outline(&fetch, Offset(wanted.end))?;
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
    leader
        .acquire(now_ms, &ask, (wanted.start, &batches), &RULES)
        .ok()
}
