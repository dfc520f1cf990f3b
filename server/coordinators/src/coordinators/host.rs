//! The lock and the threads around one [`shard::Shard`], which has the rules. Kafka: `CoordinatorRuntime`.
//!
//! What is decided under the lock is appended without it, in the order of the decisions: a disk that makes writers wait
//! holds up those who write, and no heartbeat. Commits are taken in by whoever is there: the thread that hears of them,
//! if it gets the lock at once, else the one that holds it, when it lets go. So a syncer never waits here. Answers are
//! given outside the lock.
//!
//! A host serves once. What fails, be it the log or a decision that panics, is closed, and another host takes its place
//! with what the log says; see `groups.rs`.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering, fence};
use std::time::Instant;

use broker_runtime::log_limit::LogLimit;
use coordinator::{Machine as _, Now, Write, WriteError};
use model::{LeaderEpoch, Offset, Uuid};
use node::shard::{self, LoadError, NotServing};
use parking_lot::Mutex;

use super::all::Unavailable;
use super::clock::Clock;
use super::held::{Held, StateLock};
use super::kind::{Config, Kind, Outcome, Record, Shard, Waiter};
use super::state_log::{Fate, StateLog};
use super::upkeep::Alarm;

/// What fails is tried again, by clients and by timers.
static FAILED_WRITES: LogLimit = LogLimit::new();

/// So many skipped records of a load are logged.
const SKIPPED_LOGGED_MAX: usize = 10;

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

pub(super) type State<K> = shard::Shard<Shard<K>, Waiter<<K as Kind>::Answer>, Serving>;
/// Its writes are no more than the threads that decide: each stays until they are appended.
type Active<K> = shard::Active<Shard<K>, Waiter<<K as Kind>::Answer>, Serving>;

/// What a host keeps while its shard is active.
pub(super) struct Serving {
    /// A thread that must not append has decided writes, which the upkeep thread appends.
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
            state: StateLock::new(State::<K>::new(failures)),
            appending: Mutex::default(),
            high_watermark: AtomicI64::new(0),
            committed: AtomicBool::new(false),
            lost: AtomicBool::new(false),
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
            if !state.is_loading() {
                return; // Led elsewhere by now.
            }
            match loaded.unwrap_or(Err(LoadError::Panicked)) {
                Ok((shard, end)) => {
                    state.replayed(shard, end);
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
        let (start, mut skipped) = (Instant::now(), 0);
        let loaded = shard::load(&*self.log, &mut shard, |(offset, error)| {
            skipped += 1;
            if skipped <= SKIPPED_LOGGED_MAX {
                tracing::warn!("skipped the record at offset {offset} of {}: {error}", K::TOPIC);
            }
        })?;
        let (partition, elapsed) = (self.partition, start.elapsed());
        tracing::debug!(
            "loaded {}-{partition} in {elapsed:?}: {loaded:?}, {skipped} skipped",
            K::TOPIC
        );
        Ok((shard, loaded.end))
    }

    /// Begins to serve, if what was replayed is committed by now.
    fn begin(self: &Arc<Self>) {
        {
            let mut held = self.hold();
            let (state, answers) = held.parts();
            if state.is_replayed() && self.lost.load(Ordering::Acquire) {
                return answers.extend(self.lose(state));
            }
            let high_watermark = Offset(self.high_watermark.load(Ordering::Acquire));
            let serving = || Serving {
                has_left: false,
                share: Share::of(&self.node.held_bytes),
                offsets_share: Share::of(&self.node.offset_bytes),
            };
            if !state.activate(high_watermark, serving) {
                return;
            }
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
        self.guard(state, answers, |active, now| act(&mut active.machine, now))
    }

    /// Lets time pass, and appends what others left.
    pub(super) fn tick(self: &Arc<Self>) {
        self.begin();
        let ticked = self.decide(|shard, now| shard.tick(now));
        let has_left = {
            let state = self.hold();
            // A shard that does not serve has no other deadline.
            self.node
                .alarm
                .at(state.retry().filter(|_| ticked.is_err()).map(|(at_ms, _)| at_ms));
            state.serving().is_some_and(|active| active.host.has_left)
        };
        if has_left {
            self.append_decided();
        }
    }

    /// How much was decided that nobody has begun to append.
    #[cfg(test)]
    pub(super) fn unwritten(&self) -> usize {
        self.hold().serving().map_or(0, |active| active.writes.len())
    }

    /// Gives up: everybody who waits is told that this is not the coordinator. When it returns, nothing more of this
    /// host gets into the log.
    pub(super) fn close(&self) {
        let closed = self.hold().close();
        give(resign::<K>(closed));
        drop(self.appending.lock());
    }

    /// Whether another host is to take the place of this one: at once, or by now. Then, how many loads have failed.
    pub(super) fn has_failed(&self, when: Retry) -> Option<u32> {
        let (retry_ms, failures) = self.hold().retry()?;
        (when == Retry::AtOnce || retry_ms <= self.node.clock.now().steady_ms).then_some(failures)
    }

    /// Lets the shard decide. Tells whether that gave something to append: what others decided, they append.
    fn act(
        &self,
        state: &mut State<K>,
        answers: &mut Answers<K>,
        act: impl FnOnce(&mut Shard<K>, Now) -> Outcome<K>,
    ) -> Result<Wrote, Unavailable> {
        self.guard(state, answers, |active, now| {
            active.machine.others_hold(active.host.share.others());
            active
                .machine
                .others_offsets_take(active.host.offsets_share.others());
            let step = act(&mut active.machine, now);
            active.host.offsets_share.set(active.machine.offset_bytes());
            active.host.share.set(active.machine.held_bytes());
            let wrote = match step.writes.is_empty() {
                true => Wrote::Nothing,
                false => Wrote::Something,
            };
            active.writes.extend(step.writes);
            self.node.alarm.at(active.machine.next_deadline());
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
        let active = state.active().map_err(|why| match why {
            NotServing::Loading => Unavailable::Loading,
            NotServing::Gone => Unavailable::NotHere,
        })?;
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

    /// Stops serving until the shard is loaded again. Returns the responses for waiting requests, and the pause.
    fn pause(&self, state: &mut State<K>) -> (Answers<K>, i64) {
        let now_ms = self.node.clock.now().steady_ms;
        let (machine, wait_ms) = state.fail(now_ms);
        self.node.alarm.at(Some(now_ms.saturating_add(wait_ms)));
        (resign::<K>(machine), wait_ms)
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
                    let _ = self.act(state, answers, |it, now| shard::appended(it, now, write, result));
                }
                state.active().ok().and_then(|active| {
                    let write = active.next_write();
                    active.host.has_left &= write.is_some();
                    write
                })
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
            if state.serving().is_none() {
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
                    && let Ok(active) = state.active()
                {
                    // This may be a syncer's thread: the upkeep appends, unless somebody does so now.
                    active.host.has_left = true;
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

/// The responses for the requests that wait in a shard. If it panics again, their connections are closed instead.
fn resign<K: Kind>(shard: Option<Shard<K>>) -> Answers<K> {
    let resigned = shard.and_then(|mut shard| catch_unwind(AssertUnwindSafe(|| shard.resign())).ok());
    resigned.unwrap_or_default()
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
