//! Drives [`tiering`]: the tasks of the partitions that are led here, reads through the cache, and purges.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use metadata::image::Purge;
use model::{BrokerId, Offset, TopicPartition};
use node::PartitionKey;
use node::truncation::Truncation;
use replication::{CutRefused, Fetch, FetchRefused, Fetched, Replica, TierLeader, TierRead};
use storage::LogOutline;
use tiering::{Cache, Done, Limits, Lookup, RemoteRecords, Task, TierError, View, catalog, ready};

use super::{Alarm, Moment, Node, Order};
use crate::cluster::bucket::{Call, CallResult, Link, Store};
use crate::records::log_time;
use crate::violation::{Halt, halt};

/// How often the tasks look for work, and those of deposed leaders are cancelled.
pub(super) const TICK_MS: i64 = 100;
const PURGE_INTERVAL_MS: i64 = 1_500;
/// A read gives up after so many rounds of loads.
const LOADS_MAX: usize = 20;

type Running<T> = Pin<Box<dyn Future<Output = T>>>;
type Stepped = (Box<Task>, TierLeader, Result<Done, TierError>);

pub(super) struct Tiering {
    store: Arc<Store>,
    pub(super) link: Arc<Link>,
    limits: Limits,
    led: BTreeMap<PartitionKey, Led>,
    purging: Option<Running<()>>,
    purge_due_ms: i64,
    cache: RefCell<Cache<()>>,
    /// The cache's own clock, which advances whenever a reader waits.
    cache_ms: Cell<i64>,
    pub(super) reads: Cell<usize>,
}

struct Led {
    generation: i64,
    view: Option<Arc<View>>,
    state: State,
}

enum State {
    Idle(Box<Task>),
    Running(Box<TierLeader>, Running<Stepped>),
}

fn poll<T>(future: &mut Running<T>) -> Poll<T> {
    future.as_mut().poll(&mut Context::from_waker(Waker::noop()))
}

impl Tiering {
    pub(super) fn new(store: Arc<Store>, limits: Limits) -> Tiering {
        Tiering {
            store,
            link: Arc::default(),
            limits,
            led: BTreeMap::new(),
            purging: None,
            purge_due_ms: 0,
            cache: RefCell::new(Cache::new(limits.piece_bytes * 4)),
            cache_ms: Cell::new(0),
            reads: Cell::new(0),
        }
    }

    /// What the bucket has for a read, after the loads that it needs.
    fn read(&self, key: PartitionKey, replica: &Replica<u64, u64>, read: &TierRead) -> Option<Lookup> {
        let led = self
            .led
            .get(&key)
            .filter(|it| replica.has_tier_generation(it.generation))?;
        let view = led
            .view
            .as_ref()
            .filter(|it| it.leader_epoch == read.seen.leader_epoch)?;
        let mut cache = self.cache.borrow_mut();
        (0..LOADS_MAX).find_map(|_| {
            let found = cache.read(view, read, (), self.cache_ms.get());
            if found != Lookup::Found(RemoteRecords::default()) {
                self.reads.set(self.reads.get() + 1);
                return Some(found);
            }
            let now_ms = self.cache_ms.get() + 1_000;
            self.cache_ms.set(now_ms);
            while let Some(load) = cache.next_load(now_ms) {
                cache.finish(ready(load.run(&*self.store)), now_ms);
            }
            None
        })
    }

    /// A consumer's fetch, from the bucket if need be.
    pub(super) fn fetch(
        &self,
        key: PartitionKey,
        replica: &Replica<u64, u64>,
        fetch: &Fetch,
    ) -> Option<Fetched> {
        let read = match replica.fetch(fetch) {
            Err(FetchRefused::InTier(read)) => read,
            fetched => return fetched.ok(),
        };
        match self.read(key, replica, &read)? {
            Lookup::Found(records) => Some(records.into_fetched(&read)),
            Lookup::Local => replica
                .fetch(&Fetch {
                    offset: read.local_start,
                    ..*fetch
                })
                .ok(),
            Lookup::OutOfRange | Lookup::Failed(_) => None,
        }
    }

    /// The same for a share group.
    pub(super) fn outline(
        &self,
        key: PartitionKey,
        replica: &Replica<u64, u64>,
        fetch: &Fetch,
        end: Offset,
    ) -> Option<LogOutline> {
        match replica.plan_fetch(fetch).and_then(|plan| plan.outline(end)) {
            Err(FetchRefused::InTier(read)) => match self.read(key, replica, &read)? {
                Lookup::Found(records) => Some(records.into_outline(&read, end)),
                Lookup::Local => self.outline(
                    key,
                    replica,
                    &Fetch {
                        offset: read.local_start,
                        ..*fetch
                    },
                    end,
                ),
                Lookup::OutOfRange | Lookup::Failed(_) => None,
            },
            outlined => outlined.ok().map(|(outline, _)| outline),
        }
    }
}

impl Node {
    /// A request to the bucket has its result.
    pub(crate) fn bucket_responded(
        &mut self,
        call: Call,
        result: CallResult,
        now_ms: i64,
    ) -> Result<(), Halt> {
        self.tiering.link.complete(call, result);
        let running = self
            .tiering
            .led
            .iter()
            .filter(|(_, it)| matches!(it.state, State::Running(..)));
        for key in running.map(|(key, _)| *key).collect::<Vec<_>>() {
            self.run_task(key, now_ms)?;
        }
        self.tiering.purging.take_if(|purging| poll(purging).is_ready());
        self.settle(now_ms)
    }

    pub(super) fn tiering_alarm(&mut self, now_ms: i64) -> Result<(), Halt> {
        self.wake_after(Alarm::Tier, TICK_MS);
        let (tiering, logs) = (&mut self.tiering, &mut self.logs);
        tiering.led.retain(|key, led| match &led.state {
            State::Running(leader, _) => logs.get(*key).is_some_and(|it| leads(&it.replica, leader)),
            State::Idle(_) => true,
        });
        for (tp, hosted) in &logs.partitions {
            if let Some(leader_epoch) = hosted.replica.leader_epoch()
                && !tiering.led.contains_key(&hosted.key)
                && let Some(tier) = self.image.tier(&tp.topic)
            {
                let (generation, seed) = (tier.generation, logs.entropy.bits());
                let task = Task::new(tier, tp.partition, leader_epoch, tiering.limits, seed);
                tiering.led.insert(
                    hosted.key,
                    Led {
                        generation,
                        view: None,
                        state: State::Idle(Box::new(task)),
                    },
                );
            }
        }
        for key in tiering.led.keys().copied().collect::<Vec<_>>() {
            self.run_task(key, now_ms)?;
        }
        self.begin_purges(now_ms);
        Ok(())
    }

    /// Runs steps until one waits for the bucket, or none is left.
    fn run_task(&mut self, key: PartitionKey, now_ms: i64) -> Result<(), Halt> {
        let wall_ms = log_time(now_ms);
        while let Some(mut led) = self.tiering.led.remove(&key) {
            let mut task = match led.state {
                State::Idle(task) => task,
                State::Running(_, ref mut step) => {
                    let Poll::Ready((task, leader, result)) = poll(step) else {
                        self.tiering.led.insert(key, led);
                        break;
                    };
                    if self.logs.get(key).is_some_and(|it| leads(&it.replica, &leader)) {
                        self.finish_step(key, (&leader, led.generation), result, now_ms)?;
                    }
                    task
                }
            };
            led.view = task.view().cloned();
            let observed = self
                .logs
                .with(key, |it, woken| task.observe(&mut it.replica, wall_ms, woken));
            let Some(leader) = observed.flatten() else { break };
            let Some(step) = task.next_step(&leader, wall_ms) else {
                task.rest();
                self.tiering.led.insert(
                    key,
                    Led {
                        state: State::Idle(task),
                        ..led
                    },
                );
                break;
            };
            let (link, planned) = (self.tiering.link.clone(), Box::new(leader.clone()));
            let step = Box::pin(async move {
                let result = task.run(step, &*link, &leader, wall_ms).await;
                (task, leader, result)
            });
            self.tiering.led.insert(
                key,
                Led {
                    state: State::Running(planned, step),
                    ..led
                },
            );
        }
        Ok(())
    }

    fn finish_step(
        &mut self,
        key: PartitionKey,
        (leader, generation): (&TierLeader, i64),
        result: Result<Done, TierError>,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let moment = match result {
            Ok(Done::Nothing | Done::Swept(0)) => return Ok(()),
            Ok(Done::Sync) => {
                self.logs.flush_log_soon(key);
                return Ok(());
            }
            Ok(Done::Restart(state)) => {
                match self.logs.truncate(
                    key,
                    leader.asked(),
                    Truncation::Resume(generation, &state),
                    now_ms,
                ) {
                    Err(CutRefused::Log(error)) => return Err(halt(error)),
                    Err(_) => return Ok(()),
                    Ok(()) => Moment::ManifestAdopted,
                }
            }
            Ok(Done::Uploaded { .. }) => Moment::Uploaded,
            Ok(Done::Trimmed(_)) => Moment::RemoteTrimmed,
            Ok(Done::Compacted(_)) => Moment::RemoteCompacted,
            Ok(Done::Swept(_)) => Moment::OrphansSwept,
            Err(TierError::Superseded(_)) => Moment::WriterFenced,
            // This broker has not heard of the purge yet.
            Err(TierError::Deleted(_)) => return Ok(()),
            // A follower may not have fetched yet. If this lasts, the cluster does not settle.
            Err(TierError::NotUploaded { .. }) => return Ok(()),
            Err(error) if error.is_transient() => return Ok(()),
            // The witness looks at missing objects. A deposed leader that does not know it may miss one too.
            Err(TierError::Bucket(_) | TierError::Corrupt { .. }) => return Ok(()),
            // The step's files were moved to the other log directory.
            Err(TierError::Log(_) | TierError::Damaged { .. }) if self.config.works.dir_moves => {
                return Ok(());
            }
            Err(error) => return Err(halt(error)),
        };
        self.orders.push(Order::Happened(moment));
        Ok(())
    }

    /// The broker with the lowest id purges. It repeats that for as long as a seed lasts.
    fn begin_purges(&mut self, now_ms: i64) {
        let (tiering, cluster) = (&mut self.tiering, &self.image.cluster);
        let chosen = cluster
            .brokers()
            .map(|it| it.id)
            .find(|id| cluster.is_active(*id));
        if chosen != Some(self.id) || tiering.purging.is_some() || now_ms < tiering.purge_due_ms {
            return;
        }
        let (purges, link): (Vec<Purge>, _) = (self.image.purges().collect(), tiering.link.clone());
        let mut purging: Running<()> = Box::pin(async move {
            for purge in purges {
                // The next round tries again.
                drop(catalog::purge(&*link, &purge).await);
            }
        });
        tiering.purge_due_ms = now_ms + PURGE_INTERVAL_MS;
        tiering.purging = poll(&mut purging).is_pending().then_some(purging);
    }

    /// A partition whose uploads have stopped, and the follower that its error tells the operator to make the leader.
    pub(crate) fn wanted_leader(&self) -> Option<(&TopicPartition, BrokerId)> {
        self.logs.partitions.iter().find_map(|(tp, hosted)| {
            let State::Idle(task) = &self.tiering.led.get(&hosted.key)?.state else {
                return None;
            };
            match task.error()? {
                TierError::NotUploaded { holder, .. } => Some((tp, *holder)),
                _ => None,
            }
        })
    }

    /// Why tiering is not at rest here, if it is not.
    pub(crate) fn tiering_unsettled(&self) -> Option<String> {
        let mut led = self
            .logs
            .partitions
            .iter()
            .filter(|(_, it)| it.replica.is_leader() && it.replica.log().config().tier.is_some());
        led.find_map(|(tp, hosted)| {
            let led = self.tiering.led.get(&hosted.key);
            let view = led.and_then(|it| it.view.as_ref());
            let why = match led.map(|it| &it.state) {
                _ if view.map(|it| it.leader_epoch) != hosted.replica.leader_epoch() => {
                    "has no manifest".to_owned()
                }
                Some(State::Idle(task)) if let Some(error) = task.error() => format!("fails: {error}"),
                _ if hosted.replica.log().upload_lag().0 > 0 => "has segments to upload".to_owned(),
                _ => return None,
            };
            Some(format!("the leader of {tp} {why}"))
        })
    }
}

fn leads(replica: &Replica<u64, u64>, leader: &TierLeader) -> bool {
    let is_tiered = leader
        .config
        .tier
        .is_some_and(|tier| replica.has_tier_generation(tier.generation));
    is_tiered && replica.leader_epoch() == Some(leader.leader_epoch)
}
