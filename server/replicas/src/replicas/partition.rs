//! A partition that this broker hosts: its replica behind a lock, and the log directory it lies in.
//!
//! Appends and truncations hold the lock while they write. Waiters are woken after it is released.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};

use broker_config::TopicConfig;
use broker_runtime::clock::steady_ms;
use broker_runtime::metrics::{Traffic, TrafficThen};
use bytes::Bytes;
use model::{BrokerId, LeaderEpoch, Offset, ProducerId, TopicPartition, Uuid};
use node::early_mark::EarlyMark;
use parking_lot::{Mutex, MutexGuard};
use replication::{
    Accepted, Acks, AppendRefused, Breach, Durability, Isolation, LeaderRefusal, ProduceOutcome, Replica,
    RoleByImage, Seen, WatchId,
};
use storage::{
    AppendError, Appended, COUNTED_EARLY, JournalKey, JudgedBatches, Log, Origin, Piece, Unsynced,
};

use super::attempts::Attempts;
use super::cleaner::CleanerMark;
use super::dir::{HostedDir, is_disk_error};
use super::follow::OnDurable;
use super::home::Home;
use super::scrubber::Rereads;
use super::skipped::Skipped;
use super::syncer::SyncNeed;
use super::threads::Stop;
use super::tiered::PartitionTier;
use super::waiting::{HostedReplica, ProduceToken, Wakes, WatchToken, wake};

/// So many appended bytes count as certainly in the page cache.
const WARM_BYTES: usize = 256 << 20;
const KEEPS_FSYNC: &str =
    "this partition acknowledges records only after fsync until the topic configuration changes";

/// One replica of this broker.
pub struct HostedPartition {
    topic_partition: TopicPartition,
    topic_id: Uuid,
    pub(super) home: Home,
    state: Mutex<State>,
    /// What the syncer knows of already, a [`SyncNeed`].
    pub(super) sync_need: AtomicU8,
    /// Whether it is among a directory's open logs.
    pub(super) is_open: AtomicBool,
    /// Whether the next look of the upkeep sees it already.
    looked_after: AtomicBool,
    /// Records from here on were appended lately, and are in the page cache.
    warm_from: AtomicI64,
    pub(super) cleaner: Mutex<CleanerMark>,
    /// Held while files are removed by their names, which a partition made in place of this one will have too.
    pub(super) removing: Mutex<()>,
    /// The places where damage has stopped a reader, by segment and byte.
    pub(super) damage_told: Mutex<BTreeSet<(Offset, u64)>>,
    /// Whether its records count before they are durable, or did.
    pub(super) early: Mutex<EarlyMark>,
    pub(super) traffic: Traffic,
    pub(super) attempts: Attempts,
    pub(super) skipped: Skipped,
    pub(super) rereads: Rereads,
    /// Set once it is tiered and this broker has verified the bucket.
    pub(super) tier: OnceLock<Box<PartitionTier>>,
}

/// What metrics tell of a replica.
#[derive(Clone, Copy, Debug)]
pub struct Figures {
    pub log_start_offset: Offset,
    pub log_end_offset: Offset,
    pub high_watermark: Offset,
    pub bytes: u64,
    pub segments: usize,
    /// `min.insync.replicas`.
    pub min_in_sync: usize,
    pub traffic: TrafficThen,
}

struct State {
    /// `None` once it was closed or deleted.
    replica: Option<HostedReplica>,
    config: Arc<TopicConfig>,
    /// In page-cache durability: since when, by the steady clock, something is not synced.
    unsynced_since_ms: Option<i64>,
    /// What was acknowledged before it was durable ends here.
    acknowledged_end: Offset,
    /// The bytes appended since `warm_sample`.
    bytes_since_sample: usize,
    warm_sample: Offset,
    /// How often waiting produces were abandoned since they were last looked through.
    abandoned: usize,
    /// Whether somebody looks for late followers already.
    is_lag_watched: bool,
    /// Who tells the leader that more is durable here.
    on_durable: Option<OnDurable>,
}

impl HostedPartition {
    /// Takes a log over. The watermark is the one written down last.
    pub(super) fn new(
        log: Log,
        topic_id: Uuid,
        dir: Arc<HostedDir>,
        config: Arc<TopicConfig>,
        high_watermark: Offset,
    ) -> HostedPartition {
        let end = log.log_end_offset();
        let topic_partition = log.topic_partition().clone();
        let mut early = EarlyMark::of(&log);
        let marked = early.permit(config.durability);
        let config = permitted(marked, &config, &dir, &topic_partition);
        let replica = Replica::new(log, config.durability, high_watermark);
        HostedPartition {
            topic_partition,
            topic_id,
            home: Home::new(dir),
            state: Mutex::new(State {
                replica: Some(replica),
                config,
                unsynced_since_ms: None,
                acknowledged_end: Offset(0),
                bytes_since_sample: 0,
                warm_sample: end,
                abandoned: 0,
                is_lag_watched: false,
                on_durable: None,
            }),
            sync_need: AtomicU8::new(SyncNeed::None as u8),
            is_open: AtomicBool::new(false),
            looked_after: AtomicBool::new(false),
            warm_from: AtomicI64::new(end.0),
            cleaner: Mutex::default(),
            removing: Mutex::new(()),
            damage_told: Mutex::default(),
            attempts: Attempts::default(),
            skipped: Skipped::default(),
            rereads: Rereads::default(),
            tier: OnceLock::new(),
            early: Mutex::new(early),
            traffic: Traffic::default(),
        }
    }

    /// What metrics tell of it; `None` once it was closed or deleted.
    pub fn figures(&self) -> Option<Figures> {
        let state = self.lock();
        let replica = state.replica.as_ref()?;
        let log = replica.log();
        Some(Figures {
            log_start_offset: log.earliest_offset(),
            log_end_offset: log.log_end_offset(),
            high_watermark: replica.high_watermark(),
            bytes: log.size(),
            segments: log.segment_count(),
            min_in_sync: state.config.min_insync_replicas,
            traffic: self.traffic.now(),
        })
    }

    /// Whether after a crash it may lack what was acknowledged before it was durable.
    pub(super) fn counted_early(&self) -> bool {
        self.early.lock().is_present()
    }

    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    pub fn topic_id(&self) -> Uuid {
        self.topic_id
    }

    pub(super) fn journal_key(&self) -> JournalKey {
        JournalKey {
            topic_id: self.topic_id,
            topic_partition: self.topic_partition.clone(),
        }
    }

    pub(super) fn dir(&self) -> &Arc<HostedDir> {
        self.home.dir()
    }

    /// Whether its sync was one that nobody waits for; it is due now.
    pub(super) fn end_patience(&self) -> bool {
        let (patient, none) = (SyncNeed::Patient as u8, SyncNeed::None as u8);
        self.sync_need
            .compare_exchange(patient, none, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// The lock, once the log is not changing directories.
    fn lock_to_write(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        while self.home.is_held() {
            MutexGuard::unlocked(&mut state, || drop(self.home.stay()));
        }
        state
    }

    /// Runs `act` on the replica under the lock, then wakes whom it lets go on. `None` when the partition is gone.
    pub(super) fn with<T>(&self, act: impl FnOnce(&mut HostedReplica, &mut Wakes) -> T) -> Option<T> {
        let mut woken = Wakes::new();
        let result = self.with_wakes(&mut woken, act);
        wake(woken);
        result
    }

    /// The same for a caller who wakes later.
    pub(super) fn with_wakes<T>(
        &self,
        woken: &mut Wakes,
        act: impl FnOnce(&mut HostedReplica, &mut Wakes) -> T,
    ) -> Option<T> {
        self.act_on(self.lock(), |replica| act(replica, woken))
    }

    /// As [`HostedPartition::with`], for who changes what is on the disk: waits while the log changes directories.
    pub(super) fn with_files<T>(&self, act: impl FnOnce(&mut HostedReplica, &mut Wakes) -> T) -> Option<T> {
        let mut woken = Wakes::new();
        let result = self.act_on(self.lock_to_write(), |replica| act(replica, &mut woken));
        wake(woken);
        result
    }

    fn act_on<T>(
        &self,
        mut state: MutexGuard<'_, State>,
        act: impl FnOnce(&mut HostedReplica) -> T,
    ) -> Option<T> {
        let replica = state.replica.as_mut()?;
        let (result, breach) = (self.counting_rolls(replica, act), replica.take_breach());
        drop(state);
        self.tell_of_breach(breach);
        Some(result)
    }

    /// What must hold did not: the replica has put itself out of use.
    fn tell_of_breach(&self, breach: Option<Breach>) {
        if let Some(breach) = breach {
            self.dir().breached(self, breach);
        }
    }

    /// Appends what a client or a coordinator sent. Where the answer has to wait, `park` gives what waits.
    #[cfg(any(test, feature = "testing"))]
    pub fn append(
        self: &Arc<Self>,
        batches: &Bytes,
        origin: Origin,
        acks: Acks,
        now_ms: i64,
        park: impl FnOnce() -> ProduceToken,
    ) -> Result<Accepted, AppendRefused> {
        self.append_judged(self.judge(batches, origin, now_ms), acks, park)
    }

    /// Judges batches, without the lock: unpacking may take long, and the syncer needs it.
    fn judge(&self, batches: &Bytes, origin: Origin, now_ms: i64) -> Result<JudgedBatches, AppendError> {
        JudgedBatches::judge(batches, &self.config().log, origin, now_ms)
    }

    pub fn traffic(&self) -> TrafficThen {
        self.traffic.now()
    }

    pub fn config(&self) -> Arc<TopicConfig> {
        self.lock().config.clone()
    }

    /// Whether it leads a topic that is a copy, and of which a producer has written nothing: as it may have before the topic
    /// became one.
    pub fn is_copy_without(&self, producer_id: ProducerId) -> bool {
        let state = self.lock();
        let has_nothing = |it: &HostedReplica| {
            it.leader_epoch().is_some() && it.log().producer_epoch(producer_id).is_none()
        };
        state.config.is_copy && state.replica.as_ref().is_some_and(has_nothing)
    }

    /// Appends what was judged. Where the answer has to wait, `park` gives what waits.
    pub fn append_judged(
        self: &Arc<Self>,
        judged: Result<JudgedBatches, AppendError>,
        acks: Acks,
        park: impl FnOnce() -> ProduceToken,
    ) -> Result<Accepted, AppendRefused> {
        let is_clients = judged
            .as_ref()
            .is_ok_and(|judged| judged.origin() == Origin::Client);
        if is_clients && self.dir().is_full() {
            return Err(AppendRefused::Log(AppendError::Disk(
                std::io::ErrorKind::StorageFull.into(),
            )));
        }
        let copied = judged.as_ref().ok().and_then(JudgedBatches::copied_records);
        let mut woken = Wakes::new();
        let (result, sync_need, needs_upkeep, breach) = {
            let mut state = self.lock_to_write();
            let Some(replica) = state.replica.as_mut() else {
                return Err(LeaderRefusal::NotLeader.into());
            };
            let result = self.counting_rolls(replica, |it| it.append_judged(judged, acks, &mut woken));
            if let Ok(accepted) = &result
                && acks == Acks::All
                && !accepted.committed
            {
                replica.park_produce(accepted.required, park());
            }
            let breach = replica.take_breach();
            let has_followers_behind = replica.has_followers_behind();
            let sync_need = match &result {
                Ok(accepted) => state.appended(accepted, acks, &self.warm_from),
                Err(_) => SyncNeed::None,
            };
            let needs_upkeep = sync_need == SyncNeed::None && state.waits_for_flush()
                || has_followers_behind && !state.is_lag_watched;
            (result, sync_need, needs_upkeep, breach)
        };
        self.traffic
            .produced(result.as_ref().ok().map(|accepted| &accepted.appended), copied);
        self.tell_of_breach(breach);
        self.dir().queue_for_sync(self, sync_need);
        if needs_upkeep {
            self.look_after();
        }
        wake(woken);
        if let Ok(accepted) = &result {
            self.note_open();
            self.dir().used(accepted.appended.bytes);
        }
        if let Err(AppendRefused::Log(AppendError::Disk(error))) = &result {
            self.dir().write_failed(&self.topic_partition, error);
        }
        result
    }

    /// Appends for this process itself; `on_commit` is called when the records are committed, or can no longer be. It
    /// must not block, and may run before this returns.
    pub fn append_internal(
        self: &Arc<Self>,
        batches: &Bytes,
        origin: Origin,
        now_ms: i64,
        on_commit: impl FnOnce(ProduceOutcome) + Send + 'static,
    ) -> Result<Accepted, AppendRefused> {
        let mut on_commit = Some(on_commit);
        let accepted = self.append_judged(self.judge(batches, origin, now_ms), Acks::All, || {
            let parked = on_commit.take().expect("an append parks once");
            ProduceToken::Internal(Box::new(parked))
        })?;
        if let Some(on_commit) = on_commit {
            on_commit(ProduceOutcome::Replicated);
        }
        Ok(accepted)
    }

    /// A produce that waits here is waited for no more. They are forgotten once they may be half of all: a thousand that
    /// end together are not looked through a thousand times.
    pub(super) fn forget_abandoned(&self) {
        let mut state = self.lock();
        state.abandoned += 1;
        let abandoned = state.abandoned;
        if let Some(replica) = state.replica.as_mut()
            && abandoned * 2 >= replica.waiting().0
        {
            replica.forget_produces(ProduceToken::is_abandoned);
            state.abandoned = 0;
        }
    }

    /// See [`Replica::watch`].
    pub(super) fn watch(
        self: &Arc<Self>,
        seen: &Seen,
        isolation: Isolation,
        wanted: u64,
        token: WatchToken,
    ) -> Option<WatchId> {
        let (watch, sync_need) = {
            let mut state = self.lock();
            let watch = state.replica.as_mut()?.watch(seen, isolation, wanted, token)?;
            (watch, state.need_of_watch())
        };
        self.dir().queue_for_sync(self, sync_need);
        Some(watch)
    }

    /// Ends a watch.
    pub(super) fn unwatch(&self, watch: WatchId) {
        if let Some(replica) = self.lock().replica.as_mut() {
            replica.unwatch(watch);
        }
    }

    /// How many produces wait for it.
    #[cfg(any(test, feature = "testing"))]
    pub fn produces(&self) -> usize {
        self.with(|replica, _| replica.waiting().0).unwrap_or(0)
    }

    /// How many fetches watch it.
    #[cfg(any(test, feature = "testing"))]
    pub fn watches(&self) -> usize {
        self.with(|replica, _| replica.waiting().1).unwrap_or(0)
    }

    /// Whether something is acknowledged that consumers cannot see yet, since it is not durable.
    pub fn owes_sync(&self) -> bool {
        let state = self.lock();
        let behind = |it: &HostedReplica| it.high_watermark() < state.acknowledged_end;
        state.replica.as_ref().is_some_and(behind)
    }

    /// Who leads, and in which epoch, as far as this replica knows.
    pub fn leader(&self) -> Option<(BrokerId, LeaderEpoch)> {
        self.with(|replica, _| replica.known_leader()).flatten()
    }

    /// The offset below which records are committed; `None` when the partition is gone.
    pub fn high_watermark(&self) -> Option<Offset> {
        self.with(|replica, _| replica.high_watermark())
    }

    /// The first offset, and the one after the last; `None` when the partition is gone.
    pub fn bounds(&self) -> Option<(Offset, Offset)> {
        self.with(|replica, _| (replica.log().log_start_offset(), replica.log().log_end_offset()))
    }

    /// Whether reading from an offset may have to wait for a disk.
    pub fn may_be_cold(&self, offset: Offset) -> bool {
        offset.0 < self.warm_from.load(Ordering::Relaxed)
    }

    /// Becomes what the metadata log says.
    pub(super) fn apply_role(self: &Arc<Self>, role: &RoleByImage, partition_epoch: i32) {
        let is_recovering = self.with(|replica, woken| {
            replica.take_role(role, partition_epoch, woken);
            replica.is_recovering()
        });
        if is_recovering == Some(true) {
            // Nobody is answered before.
            self.dir().queue_for_sync(self, SyncNeed::Waiting);
            self.look_after();
        }
    }

    /// Whether another thread holds the partition's lock right now.
    pub(super) fn is_locked(&self) -> bool {
        self.state.is_locked()
    }

    /// Whether somebody has to begin to look for late followers.
    pub(super) fn begins_lag_watch(&self) -> bool {
        let mut state = self.lock();
        let is_needed = state
            .replica
            .as_ref()
            .is_some_and(HostedReplica::has_followers_behind);
        is_needed && !std::mem::replace(&mut state.is_lag_watched, true)
    }

    /// Looks who is late. Whether somebody has to look again.
    pub(super) fn look_for_late_followers(&self, steady_ms: i64, lag_max_ms: i64, woken: &mut Wakes) -> bool {
        let mut state = self.lock();
        let replica = state.replica.as_mut();
        let goes_on = replica.is_some_and(|it| it.look_for_late_followers(steady_ms, lag_max_ms, woken));
        state.is_lag_watched = goes_on;
        goes_on
    }

    /// Takes note of what a leader sent, and has it synced where that is asked for.
    pub(super) fn fetched(self: &Arc<Self>, appended: &Appended) {
        self.traffic.replicated(appended);
        self.note_open();
        let (sync_need, needs_upkeep) = {
            let mut state = self.lock();
            let sync_need = state.fetched(appended, &self.warm_from);
            (sync_need, sync_need == SyncNeed::None && state.waits_for_flush())
        };
        self.dir().queue_for_sync(self, sync_need);
        if needs_upkeep {
            self.look_after();
        }
        self.dir().used(appended.bytes);
    }

    /// Who is to hear that more is durable, as long as this broker follows.
    pub(super) fn set_on_durable(&self, on_durable: Option<OnDurable>) {
        self.lock().on_durable = on_durable;
    }

    /// What was given out by [`HostedPartition::take_unsynced`] is durable now.
    pub(super) fn synced(&self, unsynced: &Unsynced) {
        self.with(|replica, woken| replica.synced(unsynced, woken));
        self.tell_leader();
    }

    /// The leader waits for what is durable here.
    pub(super) fn tell_leader(&self) {
        let on_durable = self.lock().on_durable.clone();
        if let Some(on_durable) = on_durable {
            on_durable();
        }
    }

    /// Another configuration of its topic.
    pub(super) fn set_config(self: &Arc<Self>, config: &Arc<TopicConfig>) {
        let stays = self.home.stay();
        let (marked, dir) = (self.early.lock().permit(config.durability), self.dir());
        drop(stays);
        let config = &permitted(marked, config, dir, &self.topic_partition);
        let mut woken = Wakes::new();
        let (applied, sync_need) = {
            let mut state = self.lock();
            (state.set_config(config, &mut woken), state.need_of_change())
        };
        wake(woken);
        if let Err(error) = applied {
            // The marker file must not outlive a change that did not happen. This writes nothing, and so cannot fail.
            let kept = self.config().durability;
            let _ = self.early.lock().permit(kept);
            let name = &self.topic_partition;
            tracing::warn!("{name}: cannot write buffered appends: {error}; {KEEPS_FSYNC}");
            self.dir().write_failed(name, &error);
        }
        self.dir().queue_for_sync(self, sync_need);
        self.clean_again();
        if let Some(tier) = self.tier.get().filter(|_| config.tier.is_none()) {
            tier.release();
        }
        // Should `flush.ms` run from now on.
        self.look_after();
    }

    /// The replica, for tests to look at.
    #[cfg(any(test, feature = "testing"))]
    pub fn look<T>(&self, at: impl FnOnce(&HostedReplica) -> T) -> T {
        at(self.lock().replica.as_ref().expect("the replica is open"))
    }

    /// Nothing becomes durable any more.
    #[cfg(any(test, feature = "testing"))]
    pub fn never_sync(&self) {
        self.sync_need.store(SyncNeed::Waiting as u8, Ordering::Release);
    }

    /// Forgets producers that were idle too long.
    pub fn expire_producers(&self, now_ms: i64) {
        self.with(|replica, _| replica.expire_producers(now_ms));
    }

    /// `file.delete.delay.ms`.
    pub(super) fn file_delete_delay_ms(&self) -> i64 {
        self.lock().config.log.file_delete_delay_ms
    }

    /// Has the upkeep look at it from the next tick on, as long as there is something to look for.
    pub(super) fn look_after(self: &Arc<Self>) {
        if !self.looked_after.load(Ordering::Acquire) && !self.looked_after.swap(true, Ordering::AcqRel) {
            self.dir().look_after(self.clone());
        }
    }

    /// What the upkeep does each tick for a partition that needs it.
    pub(super) fn upkeep(self: &Arc<Self>, now_ms: i64, stop: &Stop) {
        // Taken back before looking: what comes from here on asks for a look of its own.
        self.looked_after.store(false, Ordering::Release);
        if self.take_flush_due() {
            self.dir().flush_soon([self.clone()]);
        }
        if let Err(error) = self.remove_deleted(now_ms, stop) {
            self.dir().write_failed(&self.topic_partition, &error);
        }
        if self.with(|replica, _| replica.is_recovering()) == Some(true)
            && let Some(Err(error)) = self.with_files(HostedReplica::resume_truncation)
        {
            self.dir().write_failed(&self.topic_partition, &error);
        }
        let is_pending = self.with(|replica, _| replica.log().has_deleted() || replica.is_recovering());
        if is_pending == Some(true) || self.lock().waits_for_flush() {
            self.look_after();
        }
    }

    /// Whether page-cache durability asks for a sync by now (`flush.ms`), which counts anew then.
    fn take_flush_due(&self) -> bool {
        let mut state = self.lock();
        let flush_ms = state.config.flush_ms;
        let is_due = |since: &mut i64| steady_ms().saturating_sub(*since) >= flush_ms;
        state.unsynced_since_ms.take_if(is_due).is_some()
    }

    /// What a directory is to sync now, if it lies there; `flush.ms` counts anew for what is appended from here on.
    pub(super) fn take_unsynced(&self, dir: &HostedDir) -> Option<Unsynced> {
        let mut state = self.lock();
        if self.home.is_held() || !std::ptr::eq(dir, Arc::as_ptr(self.dir())) {
            return None;
        }
        let unsynced = state.replica.as_ref()?.log().dirty()?;
        state.unsynced_since_ms = None;
        Some(unsynced)
    }

    /// What its files hold that is not durable in them.
    pub(super) fn unflushed(&self) -> Vec<Piece> {
        let pieces = self.with(|replica, _| replica.log().unflushed());
        pieces.unwrap_or_default()
    }

    /// Takes the log out, to be closed or deleted; who waits is told that nobody leads here. When this returns, nothing
    /// is removed from the folder any more.
    pub(super) fn take_log(&self) -> Option<Log> {
        let mut woken = Wakes::new();
        let log = self
            .lock()
            .replica
            .take()
            .map(|replica| replica.into_log(&mut woken));
        wake(woken);
        // A fetch session may keep this partition, and must not keep its task's permits.
        self.tier.get().inspect(|tier| tier.release());
        drop(self.removing.lock());
        log
    }

    /// Whether it was closed or deleted.
    pub(super) fn is_gone(&self) -> bool {
        self.lock().replica.is_none()
    }
}

/// The configuration that may take effect: without its marker file, a log acknowledges only what is durable.
fn permitted(
    marked: std::io::Result<()>,
    config: &Arc<TopicConfig>,
    dir: &HostedDir,
    name: &TopicPartition,
) -> Arc<TopicConfig> {
    let Err(error) = marked else {
        return Arc::clone(config);
    };
    tracing::warn!("{name}: cannot write {COUNTED_EARLY}: {error}; {KEEPS_FSYNC}");
    if is_disk_error(&error) {
        dir.write_failed(name, &error);
    }
    with_fsync(config)
}

fn with_fsync(config: &TopicConfig) -> Arc<TopicConfig> {
    Arc::new(TopicConfig {
        durability: Durability::Fsync,
        ..TopicConfig::clone(config)
    })
}

impl State {
    /// Applies a topic configuration. If deferred appends cannot be written, it applies all but `durability`.
    fn set_config(&mut self, config: &Arc<TopicConfig>, woken: &mut Wakes) -> std::io::Result<()> {
        self.config = config.clone();
        let Some(replica) = self.replica.as_mut() else {
            return Ok(());
        };
        replica.set_log_config(Arc::new(config.log.clone()));
        if config.durability == Durability::PageCache
            && let Err(error) = replica.forbid_deferral()
        {
            self.config = with_fsync(config);
            return Err(error);
        }
        replica.set_durability(config.durability, woken);
        Ok(())
    }

    /// Whether `flush.ms` runs.
    fn waits_for_flush(&self) -> bool {
        self.replica.is_some() && self.unsynced_since_ms.is_some() && self.config.flush_ms < i64::MAX
    }

    /// Whether a new watch waits for what is there already, and is not durable.
    fn need_of_watch(&self) -> SyncNeed {
        let behind = |it: &HostedReplica| it.high_watermark() < it.log().log_end_offset();
        match self.config.durability {
            Durability::Fsync if self.replica.as_ref().is_some_and(behind) => SyncNeed::Waiting,
            _ => SyncNeed::None,
        }
    }

    /// Whether what is there is to be durable from now on, and is not.
    fn need_of_change(&self) -> SyncNeed {
        let dirty = |it: &HostedReplica| it.log().synced_offset() < it.log().log_end_offset();
        match self.config.durability {
            Durability::Fsync if self.replica.as_ref().is_some_and(dirty) => SyncNeed::Waiting,
            _ => SyncNeed::None,
        }
    }

    /// Takes note of an append. Returns who waits for it to be synced.
    fn appended(&mut self, accepted: &Accepted, acks: Acks, warm_from: &AtomicI64) -> SyncNeed {
        if accepted.appended.duplicate {
            return SyncNeed::None;
        }
        self.note_warm(&accepted.appended, warm_from);
        let Some(replica) = &self.replica else {
            return SyncNeed::None;
        };
        if self.config.durability == Durability::Fsync {
            if acks == Acks::All {
                return SyncNeed::Waiting;
            }
            self.acknowledged_end = accepted.required;
            return match replica.waiting() {
                (_, 0) => SyncNeed::Patient,
                _ => SyncNeed::Waiting,
            };
        }
        self.need_of_flush()
    }

    /// Takes note of what a leader sent. Returns who waits for it to be synced: whoever produced, as far as anybody here can
    /// know.
    fn fetched(&mut self, appended: &Appended, warm_from: &AtomicI64) -> SyncNeed {
        self.note_warm(appended, warm_from);
        match self.config.durability {
            Durability::Fsync => SyncNeed::Waiting,
            Durability::PageCache => self.need_of_flush(),
        }
    }

    fn note_warm(&mut self, appended: &Appended, warm_from: &AtomicI64) {
        if self.replica.as_ref().is_some_and(|it| it.log().is_deferring()) {
            // These records may never enter the page cache.
            self.warm_sample = Offset(appended.last_offset.0.saturating_add(1));
            return warm_from.store(self.warm_sample.0, Ordering::Relaxed);
        }
        self.bytes_since_sample = self.bytes_since_sample.saturating_add(appended.bytes);
        if self.bytes_since_sample >= WARM_BYTES {
            warm_from.store(self.warm_sample.0, Ordering::Relaxed);
            self.warm_sample = appended.first_offset;
            self.bytes_since_sample = 0;
        }
    }

    /// In page-cache durability only `flush.messages` and `flush.ms` ask for a sync.
    fn need_of_flush(&mut self) -> SyncNeed {
        self.unsynced_since_ms.get_or_insert_with(steady_ms);
        let Some(replica) = &self.replica else {
            return SyncNeed::None;
        };
        let unsynced = replica
            .log()
            .log_end_offset()
            .0
            .saturating_sub(replica.log().synced_offset().0);
        match u64::try_from(unsynced) {
            Ok(unsynced) if unsynced >= self.config.flush_messages => SyncNeed::Waiting,
            _ => SyncNeed::None,
        }
    }
}

impl std::fmt::Debug for HostedPartition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("HostedPartition")
            .field(&self.topic_partition)
            .finish()
    }
}

#[cfg(test)]
mod tests;
