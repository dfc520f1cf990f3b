//! The throttles of this broker, for what it sends to replicas that catch up and for what it fetches for its own
//! (`docs/design/replication.md`).
//!
//! The rules are `replication`'s. While no follower of this broker is throttled, a fetch pays one look at a flag.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};

use broker_config::NodeConfig;
use broker_runtime::clock::steady_ms;
use broker_runtime::metrics::{Metrics, ProduceTimes};
use metadata::image::{ConfigKind, Partition, Topic};
use metadata::{Delta, Image, TopicFate};
use model::{BrokerId, Uuid};
use parking_lot::{Mutex, RwLock};
use replication::{
    Allowance, FetchRefused, Fetched, FollowerFetch, Throttle, ThrottleFigures, ThrottleLimits, Throttled,
    ToldEnd, WatchId,
};
use storage::FirstBatch;

use super::partition::HostedPartition;

/// So long after the last move its new epochs may still be on their way to somebody, or the next move begins.
const AFTER_MOVES_MS: i64 = 2_000;
/// So long after a move has begun or ended, others are expected to end.
const AMONG_MOVES_MS: i64 = 30_000;
/// The longest that a follower's fetch waits at its leader while moves come and go. Each brings partitions to fetchers, or
/// begins an epoch; they are asked for with the next round only, and producers wait for that.
const BRISK_MS: i32 = 10;
/// The same while moves only last: one may be stuck for days.
const STEADY_MS: i32 = 100;

/// See the module.
pub struct Throttles {
    /// What is fetched for replicas here.
    pub incoming: Direction,
    /// What is sent to followers.
    pub outgoing: Direction,
    node_id: BrokerId,
    /// The throttled followers of what is led here.
    behind: RwLock<BTreeMap<(Uuid, i32), Vec<Behind>>>,
    is_any_behind: AtomicBool,
    /// How many partitions of the cluster move.
    moving: AtomicUsize,
    /// Until when, by the steady clock, moves count as coming and going; 0 before the first.
    brisk_until_ms: AtomicI64,
}

struct Behind {
    follower: BrokerId,
    throttled: Throttled,
    /// How much had been written to the partition when it was sent something last; the most before that.
    written: AtomicU64,
}

/// One throttle, and what producers have seen since it looked last.
pub struct Direction {
    /// `in` or `out`.
    pub name: &'static str,
    metrics: Arc<Metrics>,
    state: Mutex<(Throttle, ProduceTimes)>,
    has_told_outrun: AtomicBool,
}

impl Direction {
    fn new(name: &'static str, limits: ThrottleLimits, metrics: &Arc<Metrics>) -> Direction {
        Direction {
            name,
            metrics: metrics.clone(),
            state: Mutex::new((Throttle::new(limits), ProduceTimes::default())),
            has_told_outrun: AtomicBool::new(false),
        }
    }

    /// What a replica may copy now.
    pub(crate) fn allowance(&self, replica: Throttled) -> Allowance {
        let (allowance, figures) = {
            let mut state = self.state.lock();
            let (throttle, produces) = &mut *state;
            let now_ms = steady_ms();
            let allowance = throttle.allowance(now_ms, replica, || produces.take_p99_us(&self.metrics));
            (allowance, throttle.figures(now_ms))
        };
        if !self.has_told_outrun.swap(figures.is_outrun, Ordering::Relaxed) && figures.is_outrun {
            tracing::warn!(
                "reassignments cannot catch up: their partitions are written faster than the {}bound \
                 replication throttle allows; raise reassignment.max.bytes.per.second, or cancel some \
                 reassignments",
                self.name
            );
        }
        allowance
    }

    /// See [`Throttle::copied`].
    pub fn copied(&self, replica: Throttled, bytes: u64, grown: u64) {
        self.state.lock().0.copied(replica, bytes, grown);
    }

    /// What metrics tell of it.
    pub fn figures(&self) -> ThrottleFigures {
        self.state.lock().0.figures(steady_ms())
    }
}

impl Throttles {
    pub(super) fn new(config: &NodeConfig, metrics: &Arc<Metrics>) -> Throttles {
        let limits = config.replication.throttles;
        Throttles {
            incoming: Direction::new("in", limits.incoming, metrics),
            outgoing: Direction::new("out", limits.outgoing, metrics),
            node_id: config.node_id,
            behind: RwLock::default(),
            is_any_behind: AtomicBool::new(false),
            moving: AtomicUsize::new(0),
            brisk_until_ms: AtomicI64::new(0),
        }
    }

    pub(super) fn reconfigure(&self, now: &NodeConfig) {
        let limits = now.replication.throttles;
        self.incoming.state.lock().0.set_limits(limits.incoming);
        self.outgoing.state.lock().0.set_limits(limits.outgoing);
    }

    /// The longest that the fetch of a follower here may wait at its leader, for the sake of moves.
    pub(crate) fn longest_wait_ms(&self) -> i32 {
        let until_ms = self.brisk_until_ms.load(Ordering::Relaxed);
        if until_ms > 0 && steady_ms() < until_ms {
            BRISK_MS
        } else if self.moving.load(Ordering::Relaxed) > 0 {
            STEADY_MS
        } else {
            i32::MAX
        }
    }

    /// A replica that is added here has got records: it may have caught up with the next.
    pub(crate) fn note_progress(&self) {
        let until_ms = steady_ms().saturating_add(AFTER_MOVES_MS);
        self.brisk_until_ms.fetch_max(until_ms, Ordering::Relaxed);
    }

    fn note_moves(&self, image: &Image, delta: &Delta) {
        let moving = image.topics.moving_count();
        let is_touched = || {
            delta.topics.iter().any(|(id, change)| {
                let topic = image.topics.by_id(*id);
                let indexes = change.partitions.iter();
                let mut partitions = indexes.filter_map(|index| topic?.partition(*index));
                partitions.any(|partition| partition.is_moving())
            })
        };
        if self.moving.swap(moving, Ordering::Relaxed) != moving || (moving > 0 && is_touched()) {
            let brisk_ms = if moving > 0 {
                AMONG_MOVES_MS
            } else {
                AFTER_MOVES_MS
            };
            let until_ms = steady_ms().saturating_add(brisk_ms);
            self.brisk_until_ms.store(until_ms, Ordering::Relaxed);
        }
    }

    /// Acts on a change of the metadata, before the replicas do: a follower is throttled from its first fetch on.
    pub(super) fn apply(&self, image: &Image, delta: &Delta) {
        self.note_moves(image, delta);
        let changed = delta.topics.iter().flat_map(|(id, change)| {
            let (topic, indexes) = (image.topics.by_id(*id), change.partitions.iter());
            indexes.filter_map(move |index| Some((&**topic?, *index, &**topic?.partition(*index)?)))
        });
        let configured = configured_partitions(image, delta);
        let found: Vec<((Uuid, i32), Vec<Behind>)> = changed
            .chain(configured)
            .map(|place| ((place.0.id, place.1), self.followers_behind(image, place)))
            .collect();
        let mut behind = self.behind.write();
        for (key, followers) in found {
            match followers.is_empty() {
                true => behind.remove(&key),
                false => behind.insert(key, followers),
            };
        }
        if delta.topics.values().any(|it| it.fate == TopicFate::Deleted) {
            behind.retain(|(id, _), _| image.topics.by_id(*id).is_some());
        }
        self.is_any_behind.store(!behind.is_empty(), Ordering::Release);
    }

    fn followers_behind(&self, image: &Image, place: (&Topic, i32, &Partition)) -> Vec<Behind> {
        let is_led = place.2.leader == Some(self.node_id);
        let followers = place.2.replicas.iter().filter(|_| is_led).map(|follower| Behind {
            follower: *follower,
            throttled: Throttled::at_leader(image, place, *follower),
            written: AtomicU64::new(u64::MAX),
        });
        followers.filter(|it| it.throttled.is_any()).collect()
    }

    /// Reads for a follower what its throttles allow. One that has to wait is answered as if there were nothing new: that
    /// neither ends the wait of its fetch, nor holds up the other partitions in it.
    pub(super) fn follower_fetch(
        &self,
        partition: &HostedPartition,
        asked: &FollowerFetch,
        ends: Option<WatchId>,
    ) -> Result<Fetched, FetchRefused> {
        let throttled = match self.is_any_behind.load(Ordering::Acquire) {
            true => self.holding(partition, asked),
            false => None,
        };
        let Some((throttled, grown)) = throttled else {
            return partition.follower_fetch(asked, ends);
        };
        let allowance = self.outgoing.allowance(throttled);
        let mut asked = *asked;
        let fetch = &mut asked.fetch;
        match allowance {
            Allowance::Unlimited => {}
            Allowance::Bytes(bytes) => {
                fetch.max_bytes = fetch.max_bytes.min(usize::try_from(bytes).unwrap_or(usize::MAX));
            }
            Allowance::Wait(_) => (fetch.max_bytes, fetch.first_batch) = (0, FirstBatch::Limited),
        }
        let mut fetched = partition.follower_fetch(&asked, ends)?;
        fetched.is_final &= !matches!(allowance, Allowance::Wait(_));
        let bytes = u64::try_from(fetched.records.len()).unwrap_or(u64::MAX);
        self.outgoing.copied(throttled, bytes, grown);
        Ok(fetched)
    }

    /// The throttles of a fetch, if it has any, and what its partition has grown by since the one before.
    fn holding(&self, partition: &HostedPartition, asked: &FollowerFetch) -> Option<(Throttled, u64)> {
        if asked.end == ToldEnd::Durable {
            return None;
        }
        let key = partition.key();
        let found = {
            let all = self.behind.read();
            let behind = all.get(&key)?.iter().find(|it| it.follower == asked.follower)?;
            let written = partition.traffic.bytes_in();
            let before = behind.written.swap(written, Ordering::Relaxed);
            (behind.throttled, written.saturating_sub(before))
        };
        let may = partition.with(|replica, _| replica.may_hold_back(asked.follower, asked.fetch.offset))?;
        may.then_some(found)
    }
}

/// The partitions with replicas out of sync, of the topics whose settings have changed: their lists may have.
pub(crate) fn configured_partitions<'a>(
    image: &'a Image,
    delta: &'a Delta,
) -> impl Iterator<Item = (&'a Topic, i32, &'a Partition)> {
    let changed = delta.configs.iter().filter(|it| it.kind == ConfigKind::TOPIC);
    let topics = changed.filter_map(|it| image.topics.by_name(&it.name));
    let partitions = topics.flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(move |(index, partition)| (&**topic, *index, &**partition))
    });
    partitions.filter(|(_, _, partition)| partition.isr.len() < partition.replicas.len())
}
