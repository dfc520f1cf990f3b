//! Fetches: one round of a session after the other, answered at once or when enough has come.
//!
//! A fetch without a session is the one round of a session that nobody keeps. A round that finds too little watches its
//! partitions and is parked in the session's inbox; a partition that changes tells the inbox, and whoever brings the
//! last byte that was missing wakes the connection that waits, which reads the rest and answers: nobody else's thread
//! does that, so that a thousand readers hold up no sync, and a fault in one answer ends one connection. Between rounds
//! the watches of idle partitions stay, so that a round in which nothing happened reads nothing.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use broker_network::authorization::Rights;
use broker_runtime::clock::steady_ms;
use model::acl::{Operation, Resource};
use model::{BrokerEpoch, BrokerId, ErrorCode, Offset};
use parking_lot::{Mutex, MutexGuard};
use replication::{
    DeadlineKey, Fetch, FetchInbox, FetchRefused, Fetched, FollowerFetch, Isolation, PartitionFetch,
    PartitionOutcome, Session, SessionError, SlotId, Source, ToldEnd, TopicNaming, WatchId,
};
use storage::FirstBatch;

use super::Replicas;
use super::partition::HostedPartition;
use super::table::{Hosted, TopicKey, Topics};
use super::timers::AtStop;
use super::waiting::WatchToken;

/// How often the idle partitions of a session are held against the rules. Records are never read without that.
const RECHECK_MS: i64 = 1_000;

/// A partition in a fetch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FetchKey {
    pub topic: TopicKey,
    pub partition: i32,
}

/// What a fetch asks for beside its partitions.
#[derive(Clone, Copy, Debug)]
pub struct FetchLimits {
    pub max_wait_ms: i64,
    pub min_bytes: u64,
    pub max_bytes: usize,
    pub first_batch: FirstBatch,
    pub isolation: Isolation,
}

/// Who fetches.
#[derive(Clone, Debug)]
pub enum Asker {
    /// A consumer, with the rack it says it is in. By `source` it knows that any replica may answer (KIP-392).
    Consumer { rack: Option<Arc<str>>, source: Source },
    /// A broker that follows the partitions.
    Follower {
        id: BrokerId,
        broker_epoch: Option<BrokerEpoch>,
    },
}

/// Whose a session is. For anybody else there is none of its id, to go on with or to close.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionOwner {
    pub principal: Arc<str>,
    /// Whether it fetches as a broker.
    pub follows: bool,
}

/// Why a partition of a fetch has no data.
#[derive(Debug)]
pub enum PartitionError {
    /// No such topic or partition here.
    Unknown,
    /// No topic with that id.
    UnknownId,
    /// Who asks may not read the topic, if there is one.
    Forbidden,
    /// Its log directory has failed.
    Offline,
    /// Its replica refuses.
    Refused(FetchRefused),
}

impl PartitionError {
    /// What the client is told.
    pub fn code(&self) -> ErrorCode {
        match self {
            PartitionError::Unknown => ErrorCode::UnknownTopicOrPartition,
            PartitionError::UnknownId => ErrorCode::UnknownTopicId,
            PartitionError::Forbidden => ErrorCode::TopicAuthorizationFailed,
            PartitionError::Offline => ErrorCode::KafkaStorageError,
            PartitionError::Refused(refused) => refused.code(),
        }
    }
}

/// What an answer says about a partition.
#[derive(Debug)]
pub struct PartitionAnswer {
    pub key: FetchKey,
    pub result: Result<Fetched, PartitionError>,
    /// The replica that the client should ask instead; there are no records then.
    pub preferred_read_replica: Option<BrokerId>,
}

/// An answer to a fetch.
#[derive(Debug)]
pub struct FetchAnswer {
    /// The session, 0 for none.
    pub session_id: i32,
    /// Whether it goes to a follower.
    pub is_for_follower: bool,
    /// The session is refused: there are no partitions.
    pub error: Option<SessionError>,
    pub partitions: Vec<PartitionAnswer>,
}

/// A session with what it watches.
pub struct FetchSession {
    /// Nobody keeps it any more: its watches end with the round that is under way.
    closed: AtomicBool,
    /// The id, once the cache gave one.
    id: OnceLock<i32>,
    /// `None` of one that nobody keeps: it ends with its first round.
    owner: Option<SessionOwner>,
    state: Mutex<SessionState>,
    inbox: Mutex<FetchInbox<Arc<Round>>>,
}

struct SessionState {
    session: Session<FetchKey>,
    watches: BTreeMap<SlotId, (Arc<HostedPartition>, WatchId)>,
    /// What the round that is under way has found.
    found: BTreeMap<SlotId, Found>,
    /// When the idle partitions are next held against the rules, by the steady clock.
    recheck_ms: i64,
}

struct Found {
    result: Result<Fetched, PartitionError>,
    partition: Option<Arc<HostedPartition>>,
    preferred_read_replica: Option<BrokerId>,
}

/// Which partitions an answer names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tells {
    /// All that were asked for.
    Everything,
    /// Those that changed.
    Changes,
}

/// One request, until it is answered.
pub struct Round {
    replicas: Arc<Replicas>,
    session: Arc<FetchSession>,
    limits: FetchLimits,
    asker: Asker,
    rights: Rights,
    tells: Tells,
    reads: Reads,
    deadline_ms: i64,
    timer: OnceLock<DeadlineKey>,
    /// The connection that asked has ended.
    abandoned: AtomicBool,
    /// Its session has ended: there is nothing to wait for any more.
    is_last: AtomicBool,
    seat: Mutex<Seat>,
}

/// Where a round meets its connection.
#[derive(Default)]
struct Seat {
    /// There may be something to do: the round can go on, or was answered by another thread.
    called: bool,
    waker: Option<Waker>,
    answer: Option<FetchAnswer>,
}

/// Whether reading may have to wait for a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// What is asked for is in memory: to be read anywhere.
    Warm,
    /// To be read by a request handler, each time.
    Cold,
}

impl Round {
    /// Nobody waits for the answer any more: lets go of what the round holds. It may be read for at this moment.
    pub fn abandon(&self) {
        // Before the look into the inbox: who is about to park looks here after it has.
        self.abandoned.store(true, Ordering::Release);
        let is_this = |parked: &Arc<Round>| std::ptr::eq(Arc::as_ptr(parked), self);
        let parked = self.session.inbox().unpark_if(is_this);
        if let Some(round) = parked {
            round.give_up(self.session.state.lock());
        }
    }
}

impl FetchSession {
    pub(super) fn new(session: Session<FetchKey>, owner: Option<SessionOwner>) -> Arc<FetchSession> {
        Arc::new(FetchSession {
            closed: AtomicBool::new(owner.is_none()),
            id: OnceLock::new(),
            owner,
            state: Mutex::new(SessionState {
                session,
                watches: BTreeMap::new(),
                found: BTreeMap::new(),
                recheck_ms: 0,
            }),
            inbox: Mutex::default(),
        })
    }

    pub(super) fn set_id(&self, id: i32) {
        self.id.get_or_init(|| id);
    }

    pub(super) fn is_of(&self, owner: &SessionOwner) -> bool {
        self.owner.as_ref() == Some(owner)
    }

    pub(super) fn inbox(&self) -> MutexGuard<'_, FetchInbox<Arc<Round>>> {
        self.inbox.lock()
    }

    /// Begins the round that a request asks for. Returns the number of partitions.
    pub(super) fn resume(
        &self,
        epoch: i32,
        naming: TopicNaming,
        changes: Vec<(FetchKey, PartitionFetch)>,
        forgotten: Vec<FetchKey>,
    ) -> Result<usize, SessionError> {
        // One that asks while the round before still reads does not keep to the protocol; a network thread waits for nobody.
        let busy = SessionError::Epoch {
            found: epoch,
            expected: -1,
        };
        // Whoever is refused has guessed, or lost count: the round that waits is none of its business.
        let state = self.state.try_lock().ok_or(busy)?;
        state.session.check(epoch, naming)?;
        drop(state);
        // A client that asks again has given up on the round before. It is answered here and now, since the next one
        // begins where it ends.
        let parked = self.inbox.lock().unpark();
        if let Some(round) = parked {
            round.run(true);
        }
        let mut state = self.state.try_lock().ok_or(busy)?;
        for slot in state.session.resume(epoch, naming, changes, forgotten)? {
            state.unwatch(slot);
        }
        Ok(state.session.len())
    }

    /// Ends the session: nothing tells it anything any more, and the parked round is answered with what there is.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        let parked = self.inbox.lock().parked().cloned();
        if let Some(round) = parked {
            round.is_last.store(true, Ordering::Release);
            round.call();
        }
        self.tidy();
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Ends the watches of a closed session, unless a round is under way, which does so at its end.
    fn tidy(&self) {
        if self.is_closed()
            && let Some(mut state) = self.state.try_lock()
        {
            state.unwatch_all();
        }
    }

    /// Gives a turn to the partitions that may not be read any more: their client hears of it though nothing is written there.
    fn recheck(&self, topics: &Topics, rights: &Rights) {
        let (mut state, now_ms) = (self.state.lock(), steady_ms());
        if now_ms < state.recheck_ms {
            return;
        }
        state.recheck_ms = now_ms.saturating_add(RECHECK_MS);
        let is_forbidden = |slot: &SlotId| {
            let name = state
                .session
                .slot(*slot)
                .and_then(|(key, _)| name_of(topics, &key.topic));
            name.is_some_and(|name| !rights.could(Operation::Read, Resource::topic(name)))
        };
        let forbidden: Vec<SlotId> = state.session.slots().filter(is_forbidden).collect();
        for slot in forbidden {
            state.session.take_turn(slot);
        }
    }

    /// Whether reading for the next round may have to wait for a disk.
    pub(super) fn may_be_cold(&self, topics: &Topics) -> bool {
        let state = self.state.lock();
        state.session.turns().any(|slot| {
            let Some((key, fetch)) = state.session.slot(slot) else {
                return false;
            };
            find(topics, key).is_ok_and(|partition| partition.may_be_cold(fetch.offset))
        })
    }
}

impl Round {
    pub(super) fn new(
        replicas: Arc<Replicas>,
        session: Arc<FetchSession>,
        (limits, asker, rights): (FetchLimits, Asker, Rights),
        tells: Tells,
    ) -> Arc<Round> {
        if !rights.are_unbounded() && tells == Tells::Changes {
            session.recheck(&replicas.topics(), &rights);
        }
        let reads = if session.may_be_cold(&replicas.topics()) {
            Reads::Cold
        } else {
            Reads::Warm
        };
        Arc::new(Round {
            replicas,
            session,
            limits,
            asker,
            rights,
            tells,
            reads,
            deadline_ms: steady_ms().saturating_add(limits.max_wait_ms),
            timer: OnceLock::new(),
            abandoned: AtomicBool::new(false),
            is_last: AtomicBool::new(false),
            seat: Mutex::default(),
        })
    }

    /// Where it is to be started, and to go on.
    pub fn reads(&self) -> Reads {
        self.reads
    }

    /// Reads, and gives the answer if there is enough. Else the round is parked.
    pub fn start(self: &Arc<Self>) -> Option<FetchAnswer> {
        self.run(false);
        self.seat.lock().answer.take()
    }

    /// Ready when a parked round is to go on.
    pub fn poll_called(&self, context: &mut Context<'_>) -> Poll<()> {
        let mut seat = self.seat.lock();
        if std::mem::take(&mut seat.called) {
            return Poll::Ready(());
        }
        match &mut seat.waker {
            Some(waker) => waker.clone_from(context.waker()),
            none => *none = Some(context.waker().clone()),
        }
        Poll::Pending
    }

    /// Reads what has come, and gives the answer if that is enough. Else the round is parked again.
    pub fn go_on(self: &Arc<Self>) -> Option<FetchAnswer> {
        let is_this = |parked: &Arc<Round>| Arc::ptr_eq(parked, self);
        let parked = self.session.inbox().unpark_if(is_this);
        // Who took it before answers it, and calls again.
        if parked.is_some() {
            self.run(false);
        }
        self.seat.lock().answer.take()
    }

    /// There may be something to do: has the connection look. All that threads do which bring what is waited for.
    pub(super) fn call(&self) {
        let mut seat = self.seat.lock();
        seat.called = true;
        let waker = seat.waker.take();
        drop(seat);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Reads what changed, and answers if there is enough, or if `must_answer`; else parks.
    fn run(self: &Arc<Self>, must_answer: bool) {
        let mut state = self.session.state.lock();
        loop {
            if self.is_abandoned() {
                return self.give_up(state);
            }
            let changed = self.session.inbox().take_changed();
            state.read(self, changed);
            let too_late = || {
                must_answer
                    || self.is_last.load(Ordering::Acquire)
                    || steady_ms() >= self.deadline_ms
                    || self.replicas.is_stopping()
            };
            if state.is_enough(&self.limits) || too_late() {
                return self.answer(state);
            }
            if !state.watch_found(self) {
                continue;
            }
            self.set_timer();
            let parked = self
                .session
                .inbox()
                .park(self.limits.min_bytes, state.found_bytes(), self.clone());
            // The timer, or the end of the connection, may have come before the parking, and found nobody.
            let overtaken = || too_late() || self.is_abandoned();
            if parked.is_err() || overtaken() && self.session.inbox().unpark().is_some() {
                continue;
            }
            return;
        }
    }

    /// Whether the rules let who asks read a topic. `last` is the answer for the partition before, which is mostly of the same.
    fn may_read<'k>(
        &self,
        topics: &Topics,
        key: &'k TopicKey,
        last: &mut Option<(&'k TopicKey, bool)>,
    ) -> bool {
        if let Some((_, may)) = last.filter(|(before, _)| *before == key) {
            return may;
        }
        // Nothing is found by an id that has no name.
        let may =
            name_of(topics, key).is_none_or(|name| self.rights.may(Operation::Read, Resource::topic(name)));
        *last = Some((key, may));
        may
    }

    /// Reads one partition, `bytes` having been found in others; `ends` is a watch that this makes superfluous.
    fn read_partition(
        &self,
        partition: &Arc<HostedPartition>,
        asked: &PartitionFetch,
        bytes: u64,
        (slot, ends): (SlotId, Option<WatchId>),
    ) -> Found {
        let taken = usize::try_from(bytes).unwrap_or(usize::MAX);
        let preferred = self.replicas.read_replica(partition, &self.asker, asked.offset);
        // Only the first records of an answer may go beyond its limit. Who follows and wants none only tells of its log.
        let is_silent = matches!(self.asker, Asker::Follower { .. }) && asked.max_bytes == 0;
        let first_batch = match bytes == 0 && preferred.is_none() && !is_silent {
            true => self.limits.first_batch,
            false => FirstBatch::Limited,
        };
        let max_bytes = match preferred {
            Some(_) => 0,
            None => asked.max_bytes.min(self.limits.max_bytes.saturating_sub(taken)),
        };
        let fetch = Fetch {
            offset: asked.offset,
            max_bytes,
            first_batch,
            isolation: self.limits.isolation,
            source: match &self.asker {
                Asker::Consumer { source, .. } => *source,
                Asker::Follower { .. } => Source::Leader,
            },
            current_leader_epoch: asked.current_leader_epoch,
            last_fetched_epoch: asked.last_fetched_epoch,
        };
        let result = match self.asker {
            Asker::Consumer { .. } => {
                self.fetch_for_consumer(partition, &fetch, (slot, ends))
                    .inspect(|fetched| {
                        if !fetched.records.is_empty() {
                            partition.note_given(fetch.offset);
                        }
                    })
            }
            Asker::Follower { id, broker_epoch } => {
                let told = FollowerFetch {
                    follower: id,
                    broker_epoch,
                    end: match is_silent {
                        true => ToldEnd::Durable,
                        false => ToldEnd::Log(asked.durable_end_offset),
                    },
                    log_start_offset: asked.log_start_offset,
                    bootstrap: self.replicas.tiering.bootstrap(),
                    fetch,
                };
                let fetched = self.replicas.throttles.follower_fetch(partition, &told, ends);
                self.replicas.propose_if_wanted(partition);
                fetched
            }
        };
        Found {
            result: result.map_err(PartitionError::Refused),
            partition: Some(partition.clone()),
            preferred_read_replica: preferred,
        }
    }

    fn fetch_for_consumer(
        &self,
        partition: &HostedPartition,
        fetch: &Fetch,
        (slot, ends): (SlotId, Option<WatchId>),
    ) -> Result<Fetched, FetchRefused> {
        match partition.fetch(fetch, ends) {
            Err(FetchRefused::InTier(read)) => {
                let session = self.session.clone();
                partition.fetch_from_tier(&read, WatchToken::Session { session, slot })
            }
            fetched => fetched,
        }
    }

    fn set_timer(self: &Arc<Self>) {
        self.timer.get_or_init(|| {
            let round = self.clone();
            self.replicas
                .timers()
                .add(self.deadline_ms, AtStop::Do, Box::new(move || round.call()))
        });
    }

    fn answer(&self, mut state: MutexGuard<'_, SessionState>) {
        let partitions = state.tell(self);
        drop(state);
        self.end();
        let session_id = self.session.id.get().copied().unwrap_or(0);
        self.seat.lock().answer = Some(FetchAnswer {
            session_id,
            is_for_follower: matches!(self.asker, Asker::Follower { .. }),
            error: None,
            partitions,
        });
        self.call();
    }

    fn is_abandoned(&self) -> bool {
        self.abandoned.load(Ordering::Acquire)
    }

    /// Ends without an answer. The client was told nothing: a session that is kept looks at the same partitions again.
    fn give_up(&self, mut state: MutexGuard<'_, SessionState>) {
        state.found.clear();
        drop(state);
        self.end();
    }

    /// Lets go of what the round holds.
    fn end(&self) {
        self.session.tidy();
        if let Some(key) = self.timer.get() {
            self.replicas.timers().remove(*key);
        }
    }
}

impl SessionState {
    fn unwatch(&mut self, slot: SlotId) {
        if let Some((partition, watch)) = self.watches.remove(&slot) {
            partition.unwatch(watch);
        }
    }

    fn unwatch_all(&mut self) {
        for (partition, watch) in std::mem::take(&mut self.watches).into_values() {
            partition.unwatch(watch);
        }
    }

    /// Reads the partitions whose turn it is and that were not read in this round, and again those that changed.
    fn read(&mut self, round: &Round, changed: impl IntoIterator<Item = SlotId>) {
        for slot in changed {
            self.session.take_turn(slot);
            self.found.remove(&slot);
        }
        let topics = round.replicas.topics();
        let mut bytes = self.found_bytes();
        let (is_unbounded, mut last) = (round.rights.are_unbounded(), None);
        for slot in self.session.turns() {
            if self.found.contains_key(&slot) {
                continue;
            }
            let Some((key, fetch)) = self.session.slot(slot) else {
                continue;
            };
            let partition = match is_unbounded || round.may_read(&topics, &key.topic, &mut last) {
                true => find(&topics, key),
                false => Err(PartitionError::Forbidden),
            };
            let found = match partition {
                Err(error) => Found {
                    result: Err(error),
                    partition: None,
                    preferred_read_replica: None,
                },
                Ok(partition) => {
                    // The key may name another replica by now, where a watch of that number is somebody else's. The one
                    // before has ended all its watches when it went.
                    let watch = self
                        .watches
                        .remove(&slot)
                        .filter(|(watched, _)| Arc::ptr_eq(watched, partition));
                    round.read_partition(partition, fetch, bytes, (slot, watch.map(|(_, watch)| watch)))
                }
            };
            bytes = bytes.saturating_add(found.bytes());
            self.found.insert(slot, found);
        }
    }

    fn found_bytes(&self) -> u64 {
        self.found.values().map(Found::bytes).sum()
    }

    /// Rule 58: enough bytes, or something that the client should know at once, or nothing to wait for.
    fn is_enough(&self, limits: &FetchLimits) -> bool {
        let ends_wait = |found: &Found| {
            found.is_remarkable() || found.result.as_ref().is_ok_and(|fetched| fetched.is_final)
        };
        self.session.is_empty()
            || self.found_bytes() >= limits.min_bytes
            || self.found.values().any(ends_wait)
    }

    /// Watches everything the round has read. `false` when something changed since: it is to be read again.
    fn watch_found(&mut self, round: &Round) -> bool {
        let wanted = round.limits.min_bytes.saturating_sub(self.found_bytes()).max(1);
        let slots: Vec<SlotId> = self.found.keys().copied().collect();
        let mut all = true;
        for slot in slots {
            if !self.watch(slot, round, wanted) {
                self.found.remove(&slot);
                all = false;
            }
        }
        all
    }

    fn watch(&mut self, slot: SlotId, round: &Round, wanted: u64) -> bool {
        if self.watches.contains_key(&slot) {
            return true;
        }
        let Some(Found {
            result: Ok(fetched),
            partition: Some(partition),
            ..
        }) = self.found.get(&slot)
        else {
            return true;
        };
        let token = WatchToken::Session {
            session: round.session.clone(),
            slot,
        };
        match partition.watch(&fetched.seen, round.limits.isolation, wanted, token) {
            Some(watch) => {
                self.watches.insert(slot, (partition.clone(), watch));
                true
            }
            None => false,
        }
    }

    /// Ends the round: what the answer says, and what is watched until the next.
    fn tell(&mut self, round: &Round) -> Vec<PartitionAnswer> {
        let mut answers = Vec::new();
        let order: Vec<SlotId> = match round.tells {
            Tells::Everything => self.found.keys().copied().collect(),
            Tells::Changes => self.session.turns().collect(),
        };
        for slot in order {
            let Some(found) = self.found.get(&slot) else {
                continue;
            };
            let outcome = found.outcome();
            let must_tell = self.session.told(slot, &outcome);
            if !round.session.is_closed() {
                self.watch_until_next_round(slot, round, &outcome);
            }
            if let Some(found) = self.found.remove(&slot)
                && (must_tell || round.tells == Tells::Everything)
                && let Some((key, _)) = self.session.slot(slot)
            {
                answers.push(PartitionAnswer {
                    key: key.clone(),
                    result: found.result,
                    preferred_read_replica: found.preferred_read_replica,
                });
            }
        }
        self.found.clear();
        answers
    }

    fn watch_until_next_round(&mut self, slot: SlotId, round: &Round, outcome: &PartitionOutcome) {
        if !outcome.is_idle() {
            self.unwatch(slot);
        } else if !self.watch(slot, round, round.limits.min_bytes.max(1)) {
            self.session.take_turn(slot);
        }
    }
}

impl Found {
    fn bytes(&self) -> u64 {
        let bytes = self.result.as_ref().map_or(0, |fetched| fetched.records.len());
        u64::try_from(bytes).unwrap_or(u64::MAX)
    }

    fn is_remarkable(&self) -> bool {
        self.result
            .as_ref()
            .map_or(true, |fetched| fetched.diverging.is_some())
            || self.preferred_read_replica.is_some()
    }

    fn outcome(&self) -> PartitionOutcome {
        match &self.result {
            Ok(fetched) => PartitionOutcome {
                tiered_end: fetched.seen.tier.map_or(Offset::NONE, |tier| tier.end),
                bytes: fetched.records.len(),
                caught_up: fetched.caught_up,
                high_watermark: fetched.seen.high_watermark,
                log_start_offset: fetched.seen.log_start_offset,
                remarkable: self.is_remarkable(),
            },
            Err(_) => PartitionOutcome {
                tiered_end: Offset::NONE,
                bytes: 0,
                caught_up: false,
                high_watermark: Offset::NONE,
                log_start_offset: Offset::NONE,
                remarkable: true,
            },
        }
    }
}

fn name_of<'t>(topics: &'t Topics, key: &'t TopicKey) -> Option<&'t str> {
    match key {
        TopicKey::Name(name) => Some(&**name),
        TopicKey::Id(id) => topics.by_id(*id).map(|topic| &*topic.name),
    }
}

fn find<'t>(topics: &'t Topics, key: &FetchKey) -> Result<&'t Arc<HostedPartition>, PartitionError> {
    let unknown = || match key.topic {
        TopicKey::Name(_) => PartitionError::Unknown,
        TopicKey::Id(_) => PartitionError::UnknownId,
    };
    let topic = topics.topic(&key.topic).ok_or_else(unknown)?;
    match topic.partitions.get(&key.partition) {
        Some(Hosted::Online(partition)) => Ok(partition),
        Some(Hosted::Offline) => Err(PartitionError::Offline),
        None => Err(PartitionError::Unknown),
    }
}

#[cfg(test)]
mod tests {
    use replication::SessionRequest;

    use super::super::FetchParts;
    use super::super::fixture::Fixture;
    use super::*;
    use crate::replicas::fixture::commit;

    /// A round that waits for nothing; the one that opens a session asks for `orders-0`.
    fn round(fixture: &Fixture, id: i32, epoch: i32) -> FetchAnswer {
        let key = FetchKey {
            topic: TopicKey::Name("orders".into()),
            partition: 0,
        };
        let asked = PartitionFetch {
            offset: Offset::ZERO,
            max_bytes: 1 << 20,
            current_leader_epoch: None,
            last_fetched_epoch: None,
            log_start_offset: Offset::NONE,
            durable_end_offset: None,
        };
        let parts = FetchParts {
            session: SessionRequest::new(id, epoch),
            naming: TopicNaming::ByName,
            partitions: Vec::from_iter((epoch == 0).then_some((key, asked))),
            forgotten: Vec::new(),
            limits: FetchLimits {
                max_wait_ms: 0,
                min_bytes: 1,
                max_bytes: 1 << 20,
                first_batch: FirstBatch::Whole,
                isolation: Isolation::ReadUncommitted,
            },
            asker: Asker::Consumer {
                rack: None,
                source: Source::Leader,
            },
            owner: SessionOwner {
                principal: "User:reader".into(),
                follows: false,
            },
            rights: Rights::all(),
        };
        fixture.replicas().prepare_fetch(parts).unwrap().start().unwrap()
    }

    #[test]
    fn a_session_that_watched_the_partition_before_ends_no_watch_of_another() {
        let mut fixture = Fixture::new();
        let id = fixture.topic("orders", 1, &[]);
        let old = round(&fixture, 0, 0).session_id;
        fixture.delete_topic(id);
        fixture.topic("orders", 1, &[]);
        let new = round(&fixture, 0, 0).session_id;
        round(&fixture, old, 1);
        commit(&fixture.replicas().partition("orders", 0).unwrap(), b"x");
        let told = round(&fixture, new, 1).partitions;
        assert_eq!(told.len(), 1);
        assert!(!told[0].result.as_ref().unwrap().records.is_empty());
    }
}
