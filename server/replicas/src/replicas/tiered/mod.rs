//! Drives tiered storage: the tasks of the partitions that this broker leads, and the reads from the bucket. Kafka:
//! `RemoteLogManager`. The rules are in `core/tiering`.
//!
//! Nothing here exists before the cluster has a tiered topic and this broker has found the cluster's marker in the bucket. One
//! thread runs the sockets and schedules the tasks. Three pools block on the work itself, because it also reads disks.

mod metered;
mod permits;
mod pool;
mod reading;
mod report;
mod tasks;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use broker_config::{NodeConfig, RemoteConfig};
use broker_runtime::clock::steady_ms;
use broker_runtime::halt::Halt;
use parking_lot::Mutex;
use replication::Bootstrap;
use tiering::{Bucket, Cache, Limits};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{Notify, watch};

use super::Replicas;
use super::threads::{join_all, spawn};
use super::waiting::WatchToken;
use metered::Metered;
pub use metered::RemoteTraffic;
use pool::Pool;
pub use report::{RemoteError, RemoteFigures, RemoteReport};
pub(super) use tasks::PartitionTier;

/// How often the tasks look for work.
const TICK: Duration = Duration::from_millis(500);
/// The least time between two such looks, and how often loads that wait for memory are tried again.
const PAUSE: Duration = Duration::from_millis(10);

/// What a broker has for tiered storage, whether it is used or not.
#[derive(Default)]
pub(super) struct Tiering {
    running: OnceLock<Arc<Tiered>>,
    thread: Mutex<Option<JoinHandle<()>>>,
    /// What is wrong with the bucket as a whole.
    error: Mutex<Option<String>>,
    bootstraps_at_tiered_end: AtomicBool,
    list_offsets_timeout_ms: AtomicU64,
}

/// Tiered storage in use.
pub(super) struct Tiered {
    bucket: Metered,
    cluster_id: Arc<str>,
    runtime: Handle,
    limits: Mutex<Limits>,
    /// Its times are by the steady clock.
    cache: Mutex<Cache<WatchToken>>,
    loads_running: AtomicUsize,
    /// By the partition's directory in the bucket.
    read_errors: Mutex<BTreeMap<String, reading::ReadFailure>>,
    /// Uploads and compactions, which take long.
    copiers: Pool,
    /// Reads and lookups of consumers.
    readers: Pool,
    /// Reads and writes of manifests, which must not wait for a quota.
    manifests: Pool,
    /// One compaction runs at a time, because each takes `log.cleaner.dedupe.buffer.size`.
    compactions: Arc<tokio::sync::Semaphore>,
    /// The same for uploads that read ahead.
    lookaheads: Arc<tokio::sync::Semaphore>,
    has_news: Notify,
    lacks_room: Notify,
    stopping: watch::Sender<bool>,
}

impl Tiering {
    pub(super) fn reconfigure(&self, now: &NodeConfig) {
        self.bootstraps_at_tiered_end
            .store(now.remote.bootstraps_at_tiered_end, Ordering::Relaxed);
        self.list_offsets_timeout_ms
            .store(now.remote.list_offsets_timeout_ms, Ordering::Relaxed);
        if let Some(tiered) = self.running.get() {
            tiered.reconfigure(now);
        }
    }

    pub(super) fn bootstrap(&self) -> Bootstrap {
        match self.bootstraps_at_tiered_end.load(Ordering::Relaxed) {
            true => Bootstrap::TieredEnd,
            false => Bootstrap::LocalStart,
        }
    }

    /// A role or a configuration may have changed.
    pub(super) fn wake(&self) {
        if let Some(tiered) = self.running.get() {
            tiered.has_news.notify_one();
        }
    }

    /// Cancels what is in flight. The next leader sweeps what that leaves in the bucket.
    pub(super) fn stop(&self) {
        let (Some(tiered), thread) = (self.running.get(), self.thread.lock().take()) else {
            return;
        };
        tiered.stopping.send_replace(true);
        join_all(thread);
        // Waiting readers hold partitions, which hold this.
        *tiered.cache.lock() = Cache::new(0);
    }
}

impl Replicas {
    /// Starts tiered storage, once. Call it only with a bucket that has the cluster's marker: from now on, local segments are
    /// deleted because the bucket has them.
    pub fn start_tiering(
        self: &Arc<Self>,
        (bucket, cluster_id): (Arc<dyn Bucket>, &str),
        config: &NodeConfig,
        halt: &Arc<Halt>,
    ) -> std::io::Result<()> {
        let mut thread = self.tiering.thread.lock();
        if self.tiering.running.get().is_some() {
            return Ok(());
        }
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let tiered = Arc::new(Tiered {
            bucket: Metered::new(bucket),
            cluster_id: cluster_id.into(),
            runtime: runtime.handle().clone(),
            limits: Mutex::default(),
            cache: Mutex::new(Cache::new(config.remote.cache_bytes)),
            loads_running: AtomicUsize::new(0),
            read_errors: Mutex::default(),
            copiers: Pool::new("remote-copier", halt),
            readers: Pool::new("remote-reader", halt),
            manifests: Pool::new("remote-manifest", halt),
            compactions: Arc::new(tokio::sync::Semaphore::new(1)),
            lookaheads: Arc::new(tokio::sync::Semaphore::new(1)),
            has_news: Notify::new(),
            lacks_room: Notify::new(),
            stopping: watch::Sender::new(false),
        });
        tiered.reconfigure(config);
        let (own, replicas) = (tiered.clone(), Arc::downgrade(self));
        *thread = Some(spawn(halt, "remote-io", move || {
            runtime.block_on(
                own.until_stopped(async { tokio::join!(own.schedule(&replicas), own.retry_loads()) }),
            );
            // Before the runtime goes: their futures have its timers.
            own.copiers.stop();
            own.readers.stop();
            own.manifests.stop();
            runtime.shutdown_background();
        })?);
        self.tiering.running.get_or_init(|| tiered);
        Ok(())
    }

    /// `remote.list.offsets.request.timeout.ms`.
    pub fn list_offsets_timeout_ms(&self) -> u64 {
        self.tiering.list_offsets_timeout_ms.load(Ordering::Relaxed)
    }

    /// Sets or clears what is wrong with the bucket as a whole.
    pub fn set_bucket_error(&self, error: Option<String>) {
        *self.tiering.error.lock() = error;
    }
}

impl Tiered {
    fn reconfigure(&self, now: &NodeConfig) {
        let RemoteConfig {
            copier_threads,
            reader_threads,
            ..
        } = now.remote;
        self.copiers.resize(copier_threads);
        self.readers.resize(reader_threads);
        self.manifests.resize(copier_threads);
        self.bucket.set_quotas(
            now.remote.copy_bytes_per_second,
            now.remote.fetch_bytes_per_second,
        );
        let mut limits = self.limits.lock();
        limits.interval_ms = now.remote.task_interval_ms;
        (limits.cleaner.map_bytes, limits.cleaner.load_factor) =
            (now.cleaner.map_bytes, now.cleaner.load_factor);
    }

    async fn until_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stopping = self.stopping.subscribe();
        tokio::select! {
            biased;
            _ = stopping.wait_for(|it| *it) => None,
            done = work => Some(done),
        }
    }

    /// Runs a future on a thread of a pool; `None` if the broker stops.
    fn block_on<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.runtime.block_on(self.until_stopped(work))
    }

    async fn schedule(self: &Arc<Self>, replicas: &Weak<Replicas>) {
        while let Some(replicas) = replicas.upgrade() {
            let tiered = replicas.tiered_partitions();
            drop(replicas);
            self.bucket.retain(&tiered);
            for partition in tiered {
                self.look_after(&partition);
                // The sockets run on this thread too.
                tokio::task::coop::consume_budget().await;
            }
            self.cache.lock().expire(steady_ms());
            self.forget_read_errors();
            tokio::time::sleep(PAUSE).await;
            let _ = tokio::time::timeout(TICK, self.has_news.notified()).await;
        }
    }

    /// Memory is released by responses that are sent, and nothing tells of that.
    async fn retry_loads(self: &Arc<Self>) {
        loop {
            self.lacks_room.notified().await;
            tokio::time::sleep(PAUSE).await;
            self.start_loads();
        }
    }
}
