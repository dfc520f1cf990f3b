//! Replicas that move between the log directories of this broker (`docs/design/operations.md`): which are
//! to, and the threads that take turns
//! with them.
//!
//! A move that waits is a folder and a few words of memory: it has no thread and no open file. A thread stays with one move
//! until that has to wait for something, so that each is over as soon as it can be.

mod asking;
mod carrying;
mod resuming;
mod start;
mod switching;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use model::{Offset, TopicPartition, Uuid};
use node::moves::FutureLog;
use parking_lot::{Condvar, Mutex};
use storage::PartitionFolder;

pub use asking::{FutureContent, MoveRefused};
pub(super) use start::{held_elsewhere, settle};

use broker_config::LogDirMovesConfig;

use super::Replicas;
use super::dir::HostedDir;
use super::partition::HostedPartition;
use super::threads::{join_all, spawn_as};

/// How long a move rests that waits for the controller, a cleaner or a descriptor.
const REST: Duration = Duration::from_millis(100);

/// A partition: its topic's id and its index.
type Key = (Uuid, i32);

/// What the threads share.
pub(super) struct Moves {
    state: Mutex<State>,
    changed: Condvar,
    /// Where partitions that are not here yet are to be made.
    preferred: Mutex<BTreeMap<TopicPartition, Uuid>>,
    /// The directory that was asked for last, and how often the move was taken up since: a future folder that comes back with
    /// its disk may be of an older wish.
    asked: Mutex<BTreeMap<Key, (Uuid, u32)>>,
    /// Replicas whose log is one of two folders, and only a start can say which.
    undecided: Mutex<BTreeSet<Key>>,
}

struct State {
    config: LogDirMovesConfig,
    /// Each is in the queue, or rests, or is with a thread.
    all: BTreeMap<Key, Arc<Move>>,
    queue: VecDeque<Arc<Move>>,
    resting: Vec<Arc<Move>>,
    /// When those go to the head of the queue.
    rested: Instant,
    /// When more may be copied.
    next: Instant,
    threads: Vec<JoinHandle<()>>,
    is_stopped: bool,
}

/// All that is to be done for one replica.
struct Move {
    partition: Arc<HostedPartition>,
    wish: Mutex<Wish>,
}

#[derive(Default)]
struct Wish {
    wanted: Option<Arc<FutureReplica>>,
    /// Those that were cancelled or given up, and whose folders are still there.
    unwanted: Vec<Arc<FutureReplica>>,
}

/// A future folder, and how far the copy in it is.
struct FutureReplica {
    dir: Arc<HostedDir>,
    folder: PartitionFolder,
    /// Its bytes, and about where it ends.
    progress: Mutex<(u64, Offset)>,
    /// Held by the thread that is at it.
    work: Mutex<Work>,
}

#[derive(Default)]
struct Work {
    log: FutureLog,
    /// How often in a row the log could not be read.
    failures: u32,
}

/// When a move goes on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    Now,
    AfterRest,
}

impl FutureReplica {
    fn new(dir: Arc<HostedDir>, folder: PartitionFolder) -> Arc<FutureReplica> {
        Arc::new(FutureReplica {
            dir,
            folder,
            progress: Mutex::new((0, Offset::ZERO)),
            work: Mutex::default(),
        })
    }
}

impl Wish {
    fn is_empty(&self) -> bool {
        self.wanted.is_none() && self.unwanted.is_empty()
    }
}

impl Move {
    fn wanted(&self) -> Option<Arc<FutureReplica>> {
        self.wish.lock().wanted.clone()
    }

    /// Takes a future replica off the wish, unless somebody has wished something else meanwhile.
    fn take_wanted(&self, future: &Arc<FutureReplica>) -> Option<Arc<FutureReplica>> {
        self.wish
            .lock()
            .wanted
            .take_if(|wanted| Arc::ptr_eq(wanted, future))
    }
}

impl State {
    fn move_of(&self, partition: &Arc<HostedPartition>) -> Option<Arc<Move>> {
        let known = self.all.get(&partition.key());
        known.filter(|it| Arc::ptr_eq(&it.partition, partition)).cloned()
    }

    fn rest(&mut self, it: Arc<Move>) {
        if self.resting.is_empty() {
            self.rested = Instant::now() + REST;
        }
        self.resting.push(it);
    }
}

impl Moves {
    pub(super) fn new(config: LogDirMovesConfig) -> Moves {
        Moves {
            state: Mutex::new(State {
                config,
                all: BTreeMap::new(),
                queue: VecDeque::new(),
                resting: Vec::new(),
                rested: Instant::now(),
                next: Instant::now(),
                threads: Vec::new(),
                is_stopped: false,
            }),
            changed: Condvar::new(),
            preferred: Mutex::default(),
            asked: Mutex::default(),
            undecided: Mutex::default(),
        }
    }

    /// A replica is deleted. One that comes in its place has the same key where the topic is the same.
    pub(super) fn forget(&self, partition: &HostedPartition) {
        self.asked.lock().remove(&partition.key());
        self.undecided.lock().remove(&partition.key());
    }

    /// Another rate holds at once.
    pub(super) fn reconfigure(&self, config: LogDirMovesConfig) {
        let mut state = self.state.lock();
        if state.config != config {
            (state.config, state.next) = (config, Instant::now());
            self.changed.notify_all();
        }
    }

    /// Ends the threads, each after its step; the folders stay for the next start. Called while the directories still sync.
    pub(super) fn stop(&self) {
        let threads = {
            let mut state = self.state.lock();
            state.is_stopped = true;
            std::mem::take(&mut state.threads)
        };
        self.changed.notify_all();
        join_all(threads);
    }

    /// Waits for a move that may go on; `None` when the broker stops.
    fn take(&self) -> Option<Arc<Move>> {
        let mut state = self.state.lock();
        while !state.is_stopped {
            let now = Instant::now();
            if state.rested <= now {
                for it in std::mem::take(&mut state.resting).into_iter().rev() {
                    state.queue.push_front(it);
                }
            }
            let until = match (state.queue.is_empty(), state.resting.is_empty()) {
                (false, _) if state.next <= now => return state.queue.pop_front(),
                (false, _) => state.next,
                (true, false) => state.rested,
                (true, true) => {
                    self.changed.wait(&mut state);
                    continue;
                }
            };
            self.changed.wait_until(&mut state, until);
        }
        None
    }

    /// Takes a move back from a thread. Yields how many there are.
    fn put_back(&self, it: Arc<Move>, next: Next) -> usize {
        let mut state = self.state.lock();
        let is_over = it.wish.lock().is_empty();
        match next {
            _ if is_over => {
                if state.move_of(&it.partition).is_some() {
                    state.all.remove(&it.partition.key());
                }
            }
            Next::Now => state.queue.push_front(it),
            Next::AfterRest => {
                state.rest(it);
                // This thread may be long at the next one.
                self.changed.notify_one();
            }
        }
        state.all.len()
    }

    /// The bytes of one step: what the rate allows in a quarter of a second.
    fn step_bytes(&self) -> u64 {
        self.state.lock().config.bytes_per_second / 4
    }

    /// So much was copied: nothing more is for as long as that may take.
    fn copied(&self, bytes: u64) {
        let mut state = self.state.lock();
        let seconds = bytes as f64 / state.config.bytes_per_second.max(1) as f64;
        // A step that began under a higher rate does not hold up the rest for days.
        let time = Duration::from_secs_f64(seconds.min(1.0));
        state.next = state.next.max(Instant::now()) + time;
    }
}

impl Replicas {
    /// From now on a replica is to move to this future replica, or nowhere; the one that it was to move to is cancelled.
    fn wish_for(self: &Arc<Self>, partition: &Arc<HostedPartition>, future: Option<Arc<FutureReplica>>) {
        self.change_wish(partition, |wish| {
            let cancelled = std::mem::replace(&mut wish.wanted, future);
            wish.unwanted.extend(cancelled);
        });
    }

    /// Changes what is to be done for a replica, and has a thread see to it.
    fn change_wish(self: &Arc<Self>, partition: &Arc<HostedPartition>, change: impl FnOnce(&mut Wish)) {
        let mut state = self.moves.state.lock();
        if let Some(it) = state.move_of(partition) {
            let mut wish = it.wish.lock();
            change(&mut wish);
            // Its folder does not wait for all that are before it.
            let place = state.queue.iter().position(|queued| Arc::ptr_eq(queued, &it));
            if let Some(queued) = place.and_then(|place| state.queue.remove(place)) {
                state.rest(queued);
            }
        } else {
            let mut wish = Wish::default();
            change(&mut wish);
            if wish.is_empty() {
                return;
            }
            let it = Arc::new(Move {
                partition: partition.clone(),
                wish: Mutex::new(wish),
            });
            state.all.insert(partition.key(), it.clone());
            state.queue.push_back(it);
        }
        let pending = &self.metrics.log_dir_moves.pending;
        pending.store(state.all.len() as u64, Ordering::Relaxed);
        let threads = state.config.threads.unwrap_or(self.config.log_dirs.len());
        if !state.is_stopped && state.threads.len() < threads.min(state.all.len()) {
            let (replicas, name) = (self.clone(), format!("mover-{}", state.threads.len()));
            match spawn_as(partition.dir().halt(), "mover", name, move || {
                replicas.keep_moving()
            }) {
                Ok(thread) => state.threads.push(thread),
                Err(error) => {
                    tracing::error!(
                        "cannot start a thread to move replicas between log directories: {error}; request \
                         the move again"
                    )
                }
            }
        }
        self.moves.changed.notify_one();
    }

    fn keep_moving(&self) {
        while let Some(it) = self.moves.take() {
            let next = self.carry_on(&it);
            let pending = self.moves.put_back(it, next) as u64;
            self.metrics
                .log_dir_moves
                .pending
                .store(pending, Ordering::Relaxed);
        }
    }
}
