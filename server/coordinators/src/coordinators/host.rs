//! One shard behind a lock, with its partition's log.
//!
//! What is decided under the lock is appended without it, in the order of the decisions: a disk that makes writers wait
//! holds up those who write, and no heartbeat. Commits are taken in by whoever is there: the thread that hears of them,
//! if it gets the lock at once, else the one that holds it, when it lets go. So a syncer never waits here. Answers are
//! given outside the lock.
//!
//! A host serves once. What fails, be it the log or a decision that panics, is closed, and another host takes its place
//! with what the log says; see `groups.rs`.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering, fence};

use broker_runtime::log_limit::LogLimit;
use coordinator::{Machine as _, Now, Write, WriteError};
use model::{LeaderEpoch, Offset, Uuid};
use parking_lot::Mutex;

use super::all::Unavailable;
use super::clock::Clock;
use super::held::{Held, StateLock};
use super::kind::{Config, Kind, Outcome, Record, Shard, Waiter};
use super::loading::{LoadError, load};
use super::state_log::{Fate, StateLog};
use super::upkeep::Alarm;

/// What fails is tried again, by clients and by timers.
static FAILED_WRITES: LogLimit = LogLimit::new();

/// A log that could not be read, or a shard that failed, is loaded again after this; twice that after each load that
/// fails too.
const RETRY_MS: i64 = 250;
/// The wait is doubled so many times at most: to 64 seconds.
const RETRY_DOUBLINGS: u32 = 8;

pub(super) type Answers<K> = Vec<(Waiter<<K as Kind>::Answer>, <K as Kind>::Answer)>;

/// The shard of one partition.
pub(super) struct Host<K: Kind> {
    pub(super) partition: i32,
    pub(super) leader_epoch: LeaderEpoch,
    log: Arc<dyn StateLog>,
    state: StateLock<K>,
    /// Held by whoever appends; never asked for by who holds the state, nor by who has nothing to append: it may take
    /// as long as the disk does.
    appending: Mutex<()>,
    /// The high watermark as last heard of.
    high_watermark: AtomicI64,
    /// Records may have been committed that the shard does not know of.
    committed: AtomicBool,
    /// The partition cannot be written any more.
    lost: AtomicBool,
    /// Loads that failed in a row before this one.
    failures: u32,
    node: Arc<NodeParts<K>>,
}

/// What the shards of a node share.
pub(super) struct NodeParts<K: Kind> {
    pub(super) clock: Clock,
    pub(super) alarm: Alarm,
    /// The bytes that the members, or the transactional ids, of all shards hold.
    pub(super) held_bytes: Arc<AtomicUsize>,
    /// Those of their committed offsets.
    pub(super) offset_bytes: Arc<AtomicUsize>,
    /// Whether the cluster's levels are those of a release that reads no tagged fields in values.
    pub(super) writes_plain: AtomicBool,
    /// Topics that were deleted while a partition's shard did not serve. Whichever host serves next tells its shard.
    pub(super) missed: Mutex<BTreeMap<i32, Vec<DeletedTopic>>>,
    /// Told what happens, under the lock of a shard: it must not wait.
    pub(super) happened: Box<dyn Fn(K::Event) + Send + Sync>,
}

/// The name and the id of a topic that is gone.
pub(super) type DeletedTopic = (Arc<str>, Uuid);

/// A shard's part of what all hold. It is given back with the shard.
struct Share {
    all: Arc<AtomicUsize>,
    own: usize,
}

impl Share {
    fn of(all: &Arc<AtomicUsize>) -> Share {
        Share {
            all: Arc::clone(all),
            own: 0,
        }
    }

    fn others(&self) -> usize {
        self.all.load(Ordering::Relaxed).saturating_sub(self.own)
    }

    fn set(&mut self, own: usize) {
        if own != self.own {
            // What is added wraps round where it is less than before.
            self.all.fetch_add(own.wrapping_sub(self.own), Ordering::Relaxed);
            self.own = own;
        }
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.set(0);
    }
}

pub(super) enum State<K: Kind> {
    Loading,
    /// The shard knows the log up to this offset. Nothing is told or done by it until all of that is committed: the next
    /// leader may lack the rest, and decide otherwise (rule 126).
    Replayed(Box<Shard<K>>, Offset),
    Active(Box<Active<K>>),
    /// Led elsewhere, or stopped.
    Closed,
    /// Its log could not be read or written, or a decision panicked: another takes its place.
    Failed {
        retry_ms: i64,
        failures: u32,
    },
}

pub(super) struct Active<K: Kind> {
    shard: Shard<K>,
    /// Decided, and not appended yet. No longer than there are threads that decide: each stays until it is empty.
    writes: VecDeque<Write<Record<K>>>,
    /// Some of them were decided by a thread that must not append: they are the upkeep's to append.
    has_left: bool,
    share: Share,
    offsets_share: Share,
}

impl<K: Kind> Host<K> {
    /// A host that must be loaded before it serves, after so many that failed to load.
    pub(super) fn new(
        (partition, leader_epoch): (i32, LeaderEpoch),
        failures: u32,
        log: Arc<dyn StateLog>,
        node: Arc<NodeParts<K>>,
    ) -> Host<K> {
        Host {
            partition,
            leader_epoch,
            log,
            state: StateLock::new(State::Loading),
            appending: Mutex::default(),
            high_watermark: AtomicI64::new(0),
            committed: AtomicBool::new(false),
            lost: AtomicBool::new(false),
            failures,
            node,
        }
    }

    /// Whether there is nothing to load.
    pub(super) fn is_new(&self) -> bool {
        self.log.bounds().is_ok_and(|(start, end)| start == end)
    }

    /// Replays the log, and serves from when that is committed. Waits for the disk, not for other replicas.
    pub(super) fn load(self: &Arc<Self>, config: &Config<K>) {
        let loaded = catch_unwind(AssertUnwindSafe(|| self.replay(config)));
        let end = {
            let mut held = self.hold();
            let (state, answers) = held.parts();
            if !matches!(*state, State::Loading) {
                return; // Led elsewhere by now.
            }
            match loaded.unwrap_or(Err(LoadError::Panicked)) {
                Ok((shard, end)) => {
                    *state = State::Replayed(Box::new(shard), end);
                    end
                }
                Err(error) => return answers.extend(self.fail(state, &error)),
            }
        };
        if self.log.high_watermark() >= end {
            self.hear(Fate::Committed);
            return self.begin();
        }
        let host = Arc::clone(self);
        let heard = move |fate| {
            host.hear(fate);
            // This may be a syncer's thread: the upkeep begins.
            host.node.alarm.at(Some(host.node.clock.now().steady_ms));
        };
        self.log.await_commit(end, Box::new(heard));
    }

    fn replay(&self, config: &Config<K>) -> Result<(Shard<K>, Offset), LoadError> {
        let mut shard = Shard::<K>::new(config.clone(), self.leader_epoch.0);
        let loaded = load::<K>(&*self.log, &mut shard)?;
        tracing::debug!("loaded {}-{}: {loaded:?}", K::TOPIC, self.partition);
        Ok((shard, Offset(loaded.end)))
    }

    /// Begins to serve, if what was replayed is committed by now.
    fn begin(self: &Arc<Self>) {
        {
            let mut held = self.hold();
            let (state, answers) = held.parts();
            if matches!(*state, State::Replayed(..)) && self.lost.load(Ordering::Acquire) {
                return answers.extend(self.lose(state));
            }
            let high_watermark = Offset(self.high_watermark.load(Ordering::Acquire));
            let shard = match std::mem::replace(state, State::Loading) {
                State::Replayed(shard, end) if end <= high_watermark => *shard,
                other => {
                    *state = other;
                    return;
                }
            };
            *state = State::Active(Box::new(Active {
                shard,
                writes: VecDeque::new(),
                has_left: false,
                share: Share::of(&self.node.held_bytes),
                offsets_share: Share::of(&self.node.offset_bytes),
            }));
            let _ = self.act(state, answers, |shard, now| shard.activate(now));
            let missed = self.node.missed.lock().remove(&self.partition);
            for (topic, id) in missed.unwrap_or_default() {
                let _ = self.act(state, answers, |shard, now| shard.topic_deleted(now, &topic, id));
            }
        }
        self.append_decided();
    }

    /// Lets the shard decide, appends what it writes, and gives the answers that can be given.
    pub(super) fn decide(
        self: &Arc<Self>,
        act: impl FnOnce(&mut Shard<K>, Now) -> Outcome<K>,
    ) -> Result<(), Unavailable> {
        let wrote = {
            let mut held = self.hold();
            let (state, answers) = held.parts();
            self.act(state, answers, act)?
        };
        if wrote == Wrote::Something {
            self.append_decided();
        }
        Ok(())
    }

    pub(super) fn hold(&self) -> Held<'_, K> {
        self.state.hold(self)
    }

    /// Has the offsets of a topic that is gone forgotten: now, or when the log is replayed, which still has them. Whether the
    /// shard serves.
    pub(super) fn topic_deleted(self: &Arc<Self>, topic: &Arc<str>, id: Uuid) -> bool {
        let is_served = {
            let mut held = self.hold();
            let (state, answers) = held.parts();
            let decided = self.act(state, answers, |shard, now| shard.topic_deleted(now, topic, id));
            if decided.is_err() {
                let mut missed = self.node.missed.lock();
                let missed = missed.entry(self.partition).or_default();
                missed.push((Arc::clone(topic), id));
            }
            decided.is_ok()
        };
        if is_served {
            self.append_decided();
        }
        is_served
    }

    /// Lets a request do what neither writes nor answers others.
    pub(super) fn look<R>(
        self: &Arc<Self>,
        act: impl FnOnce(&mut Shard<K>, Now) -> R,
    ) -> Result<R, Unavailable> {
        let mut held = self.hold();
        let (state, answers) = held.parts();
        self.guard(state, answers, |active, now| act(&mut active.shard, now))
    }

    /// Lets time pass, and appends what others left.
    pub(super) fn tick(self: &Arc<Self>) {
        self.begin();
        let ticked = self.decide(|shard, now| shard.tick(now));
        let has_left = match &*self.hold() {
            State::Active(active) => active.has_left,
            State::Failed { retry_ms, .. } if ticked.is_err() => {
                // A shard that does not serve has no other deadline.
                self.node.alarm.at(Some(*retry_ms));
                false
            }
            _ => false,
        };
        if has_left {
            self.append_decided();
        }
    }

    /// How much was decided that nobody has begun to append.
    #[cfg(test)]
    pub(super) fn unwritten(&self) -> usize {
        match &*self.hold() {
            State::Active(active) => active.writes.len(),
            _ => 0,
        }
    }

    /// Gives up: everybody who waits is told that this is not the coordinator. When it returns, nothing more of this
    /// host gets into the log.
    pub(super) fn close(&self) {
        let closed = std::mem::replace(&mut *self.hold(), State::Closed);
        give(closed.resign());
        drop(self.appending.lock());
    }

    /// Whether another host is to take the place of this one: at once, or by now. Then, how many loads have failed.
    pub(super) fn has_failed(&self, when: Retry) -> Option<u32> {
        match *self.hold() {
            State::Failed { retry_ms, failures } => {
                let due = when == Retry::AtOnce || retry_ms <= self.node.clock.now().steady_ms;
                due.then_some(failures)
            }
            _ => None,
        }
    }

    /// Lets the shard decide. Tells whether that gave something to append: what others decided, they append.
    fn act(
        &self,
        state: &mut State<K>,
        answers: &mut Answers<K>,
        act: impl FnOnce(&mut Shard<K>, Now) -> Outcome<K>,
    ) -> Result<Wrote, Unavailable> {
        self.guard(state, answers, |active, now| {
            active.shard.others_hold(active.share.others());
            active.shard.others_offsets_take(active.offsets_share.others());
            let step = act(&mut active.shard, now);
            active.offsets_share.set(active.shard.offset_bytes());
            active.share.set(active.shard.held_bytes());
            let wrote = match step.writes.is_empty() {
                true => Wrote::Nothing,
                false => Wrote::Something,
            };
            active.writes.extend(step.writes);
            self.node.alarm.at(active.shard.next_deadline());
            for event in step.events {
                (self.node.happened)(event);
            }
            (step.answers, wrote)
        })
        .map(|(given, wrote)| {
            answers.extend(given);
            wrote
        })
    }

    /// A shard that panics is half decided: it serves no more.
    fn guard<R>(
        &self,
        state: &mut State<K>,
        answers: &mut Answers<K>,
        act: impl FnOnce(&mut Active<K>, Now) -> R,
    ) -> Result<R, Unavailable> {
        let active = state.active()?;
        let now = self.node.clock.now();
        catch_unwind(AssertUnwindSafe(|| act(active, now))).map_err(|_| {
            answers.extend(self.fail(state, &"panic while processing a request"));
            Unavailable::Failed
        })
    }

    /// Ends the service of a host that cannot go on. Gives what to tell those who wait.
    fn fail(&self, state: &mut State<K>, why: &dyn fmt::Display) -> Answers<K> {
        let (answers, wait_ms) = self.pause(state);
        tracing::error!(
            "{} of {}-{} failed: {why}; reloading in {wait_ms} ms",
            K::WHAT,
            K::TOPIC,
            self.partition
        );
        answers
    }

    /// The same where that is no fault: another broker leads the partition, as the metadata is about to say.
    fn lose(&self, state: &mut State<K>) -> Answers<K> {
        let (answers, _) = self.pause(state);
        let partition = self.partition;
        let (what, topic) = (K::WHAT, K::TOPIC);
        tracing::info!("{what} of {topic}-{partition} resigned: this broker is no longer the leader");
        answers
    }

    /// Serves nobody until it is loaded anew; in how many milliseconds that is tried.
    fn pause(&self, state: &mut State<K>) -> (Answers<K>, i64) {
        let failures = match state {
            State::Loading | State::Replayed(..) => self.failures.saturating_add(1),
            _ => 0,
        };
        let wait_ms = RETRY_MS << failures.min(RETRY_DOUBLINGS);
        let retry_ms = self.node.clock.now().steady_ms.saturating_add(wait_ms);
        self.node.alarm.at(Some(retry_ms));
        let before = std::mem::replace(state, State::Failed { retry_ms, failures });
        (before.resign(), wait_ms)
    }

    /// Appends what was decided, in order, with the shard free for others meanwhile.
    fn append_decided(self: &Arc<Self>) {
        let _appending = self.appending.lock();
        let mut appended = None;
        loop {
            let write = {
                let mut held = self.hold();
                let (state, answers) = held.parts();
                if let Some((write, result)) = appended.take() {
                    // What is not active any more has answered already.
                    let _ = self.act(state, answers, |shard, now| match result {
                        Ok(Offset(first_offset)) => shard.appended(now, write, first_offset),
                        Err(error) => shard.append_failed(now, write, error),
                    });
                }
                state.active().ok().and_then(Active::next_write)
            };
            let Some(write) = write else { return };
            let result = self.append(&write);
            // The others are the everyday work of fencing. Nobody may be waiting for this one, to be told.
            if let Err(error @ (WriteError::TooLarge | WriteError::NotEnoughReplicas | WriteError::Storage)) =
                result
                && let Some(left_out) = FAILED_WRITES.permit()
            {
                let (what, topic, partition) = (K::WHAT, K::TOPIC, self.partition);
                tracing::warn!(left_out, "{what} cannot write to {topic}-{partition}: {error}");
            }
            appended = Some((write, result));
        }
    }

    fn append(self: &Arc<Self>, write: &Write<Record<K>>) -> Result<Offset, WriteError> {
        let wall_ms = self.node.clock.now().wall_ms;
        let versions = match self.node.writes_plain.load(Ordering::Relaxed) {
            true => coordinator::ValueVersions::Plain,
            false => coordinator::ValueVersions::Tagged,
        };
        let batch = Shard::<K>::encode(write, versions, wall_ms).map_err(|_| WriteError::TooLarge)?;
        let host = Arc::clone(self);
        Arc::clone(&self.log).append(&batch, wall_ms, Box::new(move |fate| host.hear(fate)))
    }

    /// The fate of an append is known.
    fn hear(self: &Arc<Self>, fate: Fate) {
        match fate {
            Fate::Lost => self.lost.store(true, Ordering::Release),
            // Asked for here: under the shard's lock it would wait for whoever appends.
            Fate::Committed => {
                let high_watermark = self.log.high_watermark().0;
                self.high_watermark.fetch_max(high_watermark, Ordering::AcqRel);
            }
        }
        self.committed.store(true, Ordering::Release);
        self.catch_up();
    }

    /// Takes in commits, unless somebody holds the lock: that one does it then. Both sides set and look in opposite
    /// order, with a fence between, so that one of them sees the other.
    pub(super) fn catch_up(&self) {
        loop {
            fence(Ordering::SeqCst);
            if !self.committed.load(Ordering::Acquire) {
                return;
            }
            let Some(mut state) = self.state.try_hold() else {
                return;
            };
            self.committed.store(false, Ordering::Release);
            if !matches!(*state, State::Active(_)) {
                return;
            }
            let mut answers = Answers::<K>::new();
            if self.lost.load(Ordering::Acquire) {
                answers = self.lose(&mut state);
            } else {
                let high_watermark = self.high_watermark.load(Ordering::Acquire);
                let committed = self.act(&mut state, &mut answers, |shard, now| {
                    shard.committed(now, high_watermark)
                });
                if committed == Ok(Wrote::Something)
                    && let State::Active(active) = &mut *state
                {
                    // This may be a syncer's thread: the upkeep appends, unless somebody does so now.
                    active.has_left = true;
                    self.node.alarm.at(Some(self.node.clock.now().steady_ms));
                }
            }
            drop(state);
            give(answers);
        }
    }
}

/// When a host that failed is to be replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    /// Something has changed: it may work now.
    AtOnce,
    /// When its time has come.
    WhenDue,
}

/// Whether a decision gave something to append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wrote {
    Nothing,
    Something,
}

impl<K: Kind> Active<K> {
    fn next_write(&mut self) -> Option<Write<Record<K>>> {
        let write =
            std::iter::from_fn(|| self.writes.pop_front()).find(|write| !self.shard.is_withdrawn(write));
        self.has_left &= write.is_some();
        write
    }
}

impl<K: Kind> State<K> {
    fn active(&mut self) -> Result<&mut Active<K>, Unavailable> {
        match self {
            State::Active(active) => Ok(active),
            State::Loading | State::Replayed(..) => Err(Unavailable::Loading),
            State::Closed | State::Failed { .. } => Err(Unavailable::NotHere),
        }
    }

    /// What those who wait are told. A shard that panics once more lets go of them: their connections end.
    fn resign(self) -> Answers<K> {
        match self {
            State::Active(mut active) => {
                catch_unwind(AssertUnwindSafe(|| active.shard.resign())).unwrap_or_default()
            }
            _ => Answers::<K>::new(),
        }
    }
}

impl<K: Kind> fmt::Debug for Host<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Host({}, {:?})", self.partition, self.leader_epoch)
    }
}

pub(super) fn give<A>(answers: Vec<(Waiter<A>, A)>) {
    for (waiter, answer) in answers {
        waiter.give(answer);
    }
}
