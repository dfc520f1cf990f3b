//! The one task of a partition's leader that changes the bucket. Kafka: `RLMCopyTask` and `RLMExpirationTask`.
//!
//! The host repeats three calls: [`Task::observe`] under the replica's lock, [`Task::next_step`], and [`Task::run`] without the
//! lock. Objects are uploaded by one step and enter the manifest by the next, so a leader that was deposed in between, and whose
//! files may have been truncated, commits nothing.

mod compaction;
mod gap;
mod lookahead;
mod plan;
mod upload;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use metadata::image::Tier;
use model::{LeaderEpoch, Offset};
use planted::Plant;
use replication::{Replica, TierLeader, Woken};
use storage::{CleanerLimits, EpochStart, Random, RemoteState, TierMode};

use crate::bucket::{Bucket, Request, Response, Version};
use crate::catalog::find_marker;
use crate::error::TierError;
use crate::manifest::{Manifest, Page, RemoteSegment, View, Writer};
use crate::names::{Name, PartitionDir};
use crate::store::{encode, encode_page, load_manifest, unreferenced};
use compaction::Pass;
use lookahead::Lookahead;

/// The backoff after the first failure. It doubles up to the next constant.
const BACKOFF_MIN_MS: i64 = 100;
const BACKOFF_MAX_MS: i64 = 5_000;
/// So many failures in a row take about ten seconds.
const RACES_MAX: u32 = 6;

/// Sizes and intervals. Tests and the simulator make them small.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// A block is closed at this size.
    pub block_bytes: usize,
    /// A piece stays within this size, unless one batch is larger.
    pub piece_bytes: usize,
    /// The number of entries in a page. The manifest itself has up to twice as many.
    pub page_segments: usize,
    /// `remote.log.manager.task.interval.ms`.
    pub interval_ms: i64,
    /// The time between two sweeps when nothing fails.
    pub sweep_interval_ms: i64,
    /// The memory of a compaction.
    pub cleaner: CleanerLimits,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            block_bytes: 256 << 10,
            piece_bytes: 8 << 20,
            page_segments: 500,
            interval_ms: 30_000,
            sweep_interval_ms: 86_400_000,
            cleaner: CleanerLimits {
                map_bytes: 128 << 20,
                load_factor: 0.9,
                read_bytes: 0,
            },
        }
    }
}

/// What a task does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Reads the manifest.
    Load,
    /// Rewrites the manifest under this leader's name, so that no earlier swap can succeed any more.
    Fence,
    /// Reads the state with which the log continues the manifest.
    Adopt,
    /// The host syncs the log: the bucket must not get ahead of the disk.
    Sync,
    /// Uploads a segment, or reads a part of the log that has to be known first.
    Upload(Range<Offset>),
    /// Adds what was uploaded to the manifest.
    Commit,
    /// Raises the log start offset.
    Trim(Offset),
    /// Deletes the objects whose `file.delete.delay.ms` is over.
    DeleteGarbage,
    /// Does a part of a compaction.
    Compact,
    /// Deletes the objects that no manifest names.
    Sweep,
    /// Reports that the log contradicts the manifest.
    Halt,
}

/// What a step has done, as far as the host acts on it or reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// Nothing of the kind.
    Nothing,
    /// The host replaces the log with an empty one in this state.
    Restart(Box<RemoteState>),
    /// The host syncs the log.
    Sync,
    /// The manifest has a new segment. Records that no replica uploaded are missing from `gap_from` up to it.
    Uploaded {
        /// The segment.
        segment: RemoteSegment,
        /// The end of the manifest before, if the segment does not start there.
        gap_from: Option<Offset>,
    },
    /// The log starts at this offset.
    Trimmed(Offset),
    /// A compaction has reached this offset.
    Compacted(Offset),
    /// This many orphans were deleted.
    Swept(usize),
}

/// What this leader may do with the manifest that it has.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Access {
    /// It has none, or the outcome of a swap is unknown.
    Unknown,
    /// It was read at this version, or does not exist.
    Loaded(Option<Version>),
    /// This leader wrote this version, and has no swap in flight.
    Fenced(Version),
}

/// See the module. It ends with its leader epoch.
#[derive(Debug)]
pub struct Task {
    tier: Tier,
    /// The cluster whose marker the bucket must have.
    cluster_id: Option<Arc<str>>,
    limits: Limits,
    random: Random,
    view: Arc<View>,
    has_view: bool,
    access: Access,
    /// An end of the manifest that the log is known to continue, even if it has another epoch there.
    continued_end: Option<Offset>,
    /// A segment that waits for [`Step::Commit`].
    staged: Option<RemoteSegment>,
    pass: Option<Box<Pass>>,
    lookahead: Option<Lookahead>,
    /// The last reading of the wall clock.
    clock_ms: i64,
    /// When each kind of work may run next.
    retry_ms: i64,
    upload_ms: i64,
    poll_ms: i64,
    garbage_ms: i64,
    compact_ms: i64,
    sweep_ms: i64,
    failures: u32,
    /// Whether the last deletion, and the last sweep, failed. Uploads and a running compaction then go first, until they fail too.
    has_failed: [bool; 2],
    /// Whether a write that was abandoned since the last sweep, by this task or its predecessor, may still be applied.
    sweeps_twice: bool,
    /// The last failure of the steps that uploads depend on, and of each of the others.
    errors: [Option<TierError>; 4],
}

impl Task {
    /// `seed` makes the names of its objects unique.
    pub fn new(tier: Tier, partition: i32, leader_epoch: LeaderEpoch, limits: Limits, seed: u64) -> Task {
        Task {
            view: Arc::new(View {
                dir: PartitionDir::new(&tier.location, partition),
                leader_epoch,
                is_read_replica: tier.is_read_replica,
                manifest: Manifest::default(),
            }),
            has_view: false,
            tier,
            cluster_id: None,
            limits,
            random: Random::new(seed),
            access: Access::Unknown,
            continued_end: None,
            staged: None,
            pass: None,
            lookahead: None,
            clock_ms: i64::MIN,
            retry_ms: 0,
            upload_ms: 0,
            poll_ms: 0,
            garbage_ms: 0,
            compact_ms: 0,
            sweep_ms: i64::MAX,
            failures: 0,
            has_failed: [false; 2],
            sweeps_twice: false,
            errors: Default::default(),
        }
    }

    /// Makes it look for a cluster's marker before it creates a manifest: a directory that is not mounted looks empty.
    pub fn in_bucket_of(self, cluster_id: Arc<str>) -> Task {
        Task {
            cluster_id: Some(cluster_id),
            ..self
        }
    }

    /// The manifest for readers. The host must publish it before it calls [`Task::observe`], which lets local segments go.
    pub fn view(&self) -> Option<&Arc<View>> {
        self.has_view.then_some(&self.view)
    }

    /// Why the partition's tiering does not work, if it does not.
    pub fn error(&self) -> Option<&TierError> {
        self.errors.iter().flatten().next()
    }

    /// The same without what a change of leader explains, unless that lasts.
    pub fn lasting_error(&self) -> Option<&TierError> {
        self.errors
            .iter()
            .flatten()
            .find(|error| !error.is_race() || self.failures > RACES_MAX)
    }

    /// Whether it holds the memory of a compaction.
    pub fn is_compacting(&self) -> bool {
        self.pass.is_some()
    }

    fn writer(&self) -> Writer {
        Writer {
            term: self.tier.term,
            leader_epoch: self.view.leader_epoch,
        }
    }

    /// Tells the replica what the manifest covers, and returns its state; `None` when the task has to end.
    pub fn observe<P, F: Clone>(
        &self,
        replica: &mut Replica<P, F>,
        now_ms: i64,
        woken: &mut Vec<Woken<P, F>>,
    ) -> Option<TierLeader> {
        if replica.leader_epoch() != Some(self.view.leader_epoch)
            || !replica.has_tier_generation(self.tier.generation)
        {
            return None;
        }
        let log = replica.log();
        if self.has_view && !log.has_unfinished_full_truncation() && self.matches(log) {
            // A first manifest counts only once it is written: a deposed leader may create another.
            if self.view.manifest.counter > 0 {
                replica.set_remote_range(self.view.manifest.offsets(), woken);
            }
            if self.tier.is_read_replica || matches!(self.access, Access::Fenced(_)) {
                replica.manifest_adopted();
            }
        }
        replica.tier_leader(now_ms)
    }

    fn matches(&self, log: &storage::LogReader) -> bool {
        match self.tier.is_read_replica {
            true => log.log_end_offset() == self.view.manifest.end,
            false => {
                self.view.manifest.is_prefix_of(log) || self.continued_end == Some(self.view.manifest.end)
            }
        }
    }

    /// Runs a step that [`Task::next_step`] chose for this `leader`. After an error the task backs off by itself.
    pub async fn run(
        &mut self,
        step: Step,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        self.follow_clock(now_ms);
        let due_ms = now_ms.saturating_add(leader.config.file_delete_delay_ms);
        let result = match &step {
            Step::Load => self.load(bucket, leader, now_ms).await,
            Step::Fence => self.fence(bucket, leader, due_ms).await,
            Step::Adopt => self.adopt(bucket).await,
            Step::Sync => Ok(Done::Sync),
            Step::Upload(offsets) => self.upload(bucket, leader, offsets.clone(), now_ms).await,
            Step::Commit => self.commit(bucket, leader, due_ms).await,
            Step::Trim(start) => self.trim(bucket, leader, *start, due_ms).await,
            Step::DeleteGarbage => self.delete_garbage(bucket, now_ms).await,
            Step::Compact => self.compact(bucket, leader, now_ms).await,
            Step::Sweep => self.sweep(bucket, leader, now_ms).await,
            Step::Halt => Err(TierError::Diverged {
                key: self.view.dir.manifest(),
                end: self.view.manifest.end,
            }),
        };
        if matches!(step, Step::Commit | Step::Trim(_)) && result.is_ok() {
            self.continued_end = Some(self.view.manifest.end);
        }
        self.finish(&step, result.as_ref().err(), now_ms, due_ms);
        result
    }

    /// Counts the backoff of failed deletions and sweeps from now. The host calls it after a failed step: one that timed out would
    /// be due again at once, and starve compaction.
    pub fn back_off_from(&mut self, now_ms: i64) {
        self.follow_clock(now_ms);
        let later_ms = now_ms.saturating_add(self.limits.interval_ms);
        let [deletion_failed, sweep_failed] = self.has_failed;
        // A deletion goes first when both are due, so a sweep that has failed before it keeps its turn.
        let is_sweep_next = deletion_failed && self.sweep_ms < self.garbage_ms;
        if sweep_failed && !is_sweep_next {
            self.sweep_ms = later_ms;
        }
        if deletion_failed {
            self.garbage_ms = later_ms;
        }
    }

    /// A failed deletion or compaction holds up nothing else.
    fn finish(&mut self, step: &Step, error: Option<&TierError>, now_ms: i64, due_ms: i64) {
        let later_ms = now_ms.saturating_add(self.limits.interval_ms);
        let backoff_ms = now_ms.saturating_add((BACKOFF_MIN_MS << self.failures.min(16)).min(BACKOFF_MAX_MS));
        let [before_deletion, before_sweep] = &mut self.has_failed;
        match step {
            Step::DeleteGarbage => *before_deletion = error.is_some(),
            Step::Sweep => *before_sweep = error.is_some(),
            _ if error.is_some() => self.has_failed = [false; 2],
            _ => {}
        }
        let [essential, garbage, compaction, sweep] = &mut self.errors;
        let (slot, next_ms, failed_ms) = match step {
            Step::DeleteGarbage => (garbage, &mut self.garbage_ms, later_ms),
            Step::Compact => (compaction, &mut self.compact_ms, later_ms),
            Step::Sweep => (sweep, &mut self.sweep_ms, later_ms),
            _ => (essential, &mut self.retry_ms, backoff_ms),
        };
        // Reading a manifest or the log again is no progress while nothing can be written.
        let is_progress = error.is_none()
            && match step {
                Step::Load => self.tier.is_read_replica,
                Step::Upload(_) => self.staged.is_some(),
                _ => true,
            };
        if is_progress {
            *slot = None;
        }
        match step {
            // Some stores take one write a second for each key, so the next swap keeps the backoff.
            Step::Fence if is_progress && self.failures > 0 => *next_ms = backoff_ms,
            _ if is_progress => self.failures = 0,
            _ => {}
        }
        if let Some(error) = error {
            (*slot, *next_ms, self.failures) =
                (Some(error.clone()), failed_ms, self.failures.saturating_add(1));
        }
        if error.is_some() && matches!(step, Step::Upload(_) | Step::Compact) {
            self.lookahead = None;
            self.abandon_write(due_ms);
        }
        if matches!(error, Some(TierError::Damaged { .. })) {
            self.upload_ms = later_ms;
        }
        if matches!(step, Step::Sync | Step::Adopt) {
            self.retry_ms = self.retry_ms.max(now_ms.saturating_add(BACKOFF_MIN_MS));
        }
    }

    /// A write that timed out may be applied when the store recovers, just after it has served the sweep's listing.
    fn abandon_write(&mut self, due_ms: i64) {
        (self.pass, self.sweep_ms, self.sweeps_twice) = (None, self.sweep_ms.min(due_ms), true);
    }

    fn set_manifest(&mut self, manifest: Manifest) {
        Arc::make_mut(&mut self.view).manifest = manifest;
        self.has_view = true;
    }

    fn new_name(&mut self, base_offset: Offset) -> Name {
        Name {
            base_offset,
            writer: self.writer(),
            nonce: self.random.bits(),
        }
    }

    async fn load(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        let dir = self.view.dir.clone();
        let (manifest, version) = match load_manifest(bucket, &dir, Some(&self.view.manifest)).await? {
            Some((manifest, _)) if manifest.is_deleted => return Err(TierError::Deleted(dir.manifest())),
            Some((manifest, version)) => (manifest, Some(version)),
            None => (self.first_manifest(bucket, leader).await?, None),
        };
        let is_later = manifest.writer > self.writer() && !Plant::TierIgnoresWriter.is_planted();
        if is_later && !self.tier.is_read_replica {
            return Err(match manifest.writer.term > self.tier.term {
                true => TierError::TakenOver(dir.manifest()),
                false => TierError::Superseded(manifest.writer.leader_epoch),
            });
        }
        let known_end = leader.log.reader().tiered_end().unwrap_or_default();
        if manifest.end < known_end || manifest.counter < self.view.manifest.counter {
            let cause =
                format!("it is older than one that was read before, which reached offset {known_end}");
            return Err(TierError::corrupt(&dir.manifest(), cause));
        }
        // An upload whose swap has failed is added again, unless that swap was applied.
        self.staged.take_if(|it| it.name.base_offset < manifest.end);
        self.set_manifest(manifest);
        (self.access, self.poll_ms) = (
            Access::Loaded(version),
            now_ms.saturating_add(self.limits.interval_ms),
        );
        Ok(Done::Nothing)
    }

    /// A manifest is written before any segment. Segments without one must not be swept as orphans.
    async fn first_manifest(&self, bucket: &dyn Bucket, leader: &TierLeader) -> Result<Manifest, TierError> {
        let dir = &self.view.dir;
        if let Some(cluster_id) = &self.cluster_id {
            find_marker(bucket, cluster_id).await?;
        }
        let objects = bucket.list_objects(dir.as_str()).await?;
        // Local retention leaves the epochs behind. It follows an upload, unless that is disabled or was to an earlier generation.
        let uploads = leader.config.tier.is_some_and(|it| it.mode == TierMode::Copy);
        let log = leader.log.reader();
        let first_epoch = log
            .epoch_starts()
            .first()
            .filter(|_| uploads && self.tier.generation == 1);
        let had_one = self.view.manifest.counter > 0
            || first_epoch.is_some_and(|it| it.start_offset < log.log_start_offset());
        if had_one || objects.iter().any(|object| Name::of_object(object).is_some()) {
            return Err(TierError::corrupt(&dir.manifest(), "it does not exist any more"));
        }
        Ok(Manifest {
            untiered_end: log.log_end_offset(),
            ..Manifest::starting_at(leader.replicated_start())
        })
    }

    async fn fence(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        due_ms: i64,
    ) -> Result<Done, TierError> {
        // Before the swap: once fenced, a log that does not match may be replaced.
        let log = leader.log.reader();
        if !self.matches(log)
            && !leader.log.has_unfinished_full_truncation()
            && self.differs_only_in_gaps(bucket, log).await?
        {
            self.continued_end = Some(self.view.manifest.end);
        }
        // The store may still apply a write of the task that wrote this manifest.
        self.sweeps_twice |= self.view.manifest.counter > 0;
        self.swap(bucket, self.view.manifest.clone()).await?;
        // An earlier leader, or a swap that failed, may have left objects behind.
        self.sweep_ms = self.sweep_ms.min(due_ms);
        Ok(Done::Nothing)
    }

    /// After any failure the swap may still be applied, so the manifest is loaded and fenced again before anything else.
    async fn swap(&mut self, bucket: &dyn Bucket, mut manifest: Manifest) -> Result<(), TierError> {
        let before = std::mem::replace(&mut self.access, Access::Unknown);
        let expected = match &before {
            Access::Loaded(version) => version.clone(),
            Access::Fenced(version) => Some(version.clone()),
            Access::Unknown => None,
        };
        (manifest.counter, manifest.writer) = (manifest.counter + 1, self.writer());
        let (key, pass) = (self.view.dir.manifest(), self.pass.take());
        let body = encode(&key, &manifest)?;
        let swapped = match Plant::TierOverwrites.is_planted() {
            true => bucket.call(Request::Put(key, body)).await.map(|it| match it {
                Response::Written(version) => version,
                _ => Version::default(),
            }),
            false => bucket.swap(&key, body, expected).await,
        };
        if swapped.is_err() && Plant::TierTrustsFailure.is_planted() && matches!(before, Access::Fenced(_)) {
            (self.access, self.sweep_ms) = (before, 0);
        }
        (self.access, self.pass) = (Access::Fenced(swapped?), pass);
        self.set_manifest(manifest);
        Ok(())
    }

    async fn commit(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        due_ms: i64,
    ) -> Result<Done, TierError> {
        let (Some(segment), mut manifest) = (self.staged.take(), self.view.manifest.clone()) else {
            return Ok(Done::Nothing);
        };
        let (base_offset, end) = (segment.offsets().start, manifest.end);
        let done = match base_offset >= end {
            true => {
                manifest.append(segment, leader.log.reader());
                let gap_from = (end < base_offset).then_some(end);
                Done::Uploaded { segment, gap_from }
            }
            false => {
                manifest.replace(segment, due_ms);
                self.end_group(&mut manifest)
            }
        };
        if let Err(error) = self.write_page(bucket, &mut manifest).await {
            self.abandon_write(due_ms);
            return Err(error);
        }
        let swapped = self.swap(bucket, manifest).await;
        self.staged = (swapped.is_err() && base_offset >= end && !Plant::TierTrustsFailure.is_planted())
            .then_some(segment);
        swapped.map(|()| done)
    }

    /// Moves the oldest entries into a page when the manifest has too many.
    async fn write_page(&mut self, bucket: &dyn Bucket, manifest: &mut Manifest) -> Result<(), TierError> {
        let (count, segments) = (self.limits.page_segments, Arc::clone(&manifest.segments));
        let runs = segments.chunk_by(|a, b| manifest.is_paged(a) == manifest.is_paged(b));
        let mut inline = runs.filter(|run| run.first().is_some_and(|it| !manifest.is_paged(it)));
        let paged = inline
            .find(|run| run.len() >= 2 * count)
            .and_then(|run| run.get(..count));
        let Some((paged, (first, last))) = paged.and_then(|it| Some((it, it.first().zip(it.last())?))) else {
            return Ok(());
        };
        let name = self.new_name(first.name.base_offset);
        let key = self.view.dir.page(name);
        bucket.put(&key, encode_page(&key, paged)?).await?;
        let place = manifest.pages.partition_point(|page| page.end < last.end);
        manifest.pages.insert(place, Page { name, end: last.end });
        Ok(())
    }

    async fn trim(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        start: Offset,
        due_ms: i64,
    ) -> Result<Done, TierError> {
        let mut manifest = self.view.manifest.clone();
        manifest.trim(start, leader.log.reader(), due_ms);
        self.swap(bucket, manifest).await.map(|()| Done::Trimmed(start))
    }

    /// The entries leave the stored manifest with its next swap. A later leader that finds them deletes them again.
    async fn delete_garbage(&mut self, bucket: &dyn Bucket, now_ms: i64) -> Result<Done, TierError> {
        let due = self.view.manifest.garbage.iter().filter(|it| it.due_ms <= now_ms);
        bucket
            .delete(due.flat_map(|it| it.keys(&self.view.dir)).collect())
            .await?;
        Arc::make_mut(&mut self.view)
            .manifest
            .garbage
            .retain(|it| it.due_ms > now_ms);
        Ok(Done::Nothing)
    }

    /// No later manifest can name an object of this or an earlier writer that the fenced one does not name. No clock is needed.
    async fn sweep(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        let dir = &self.view.dir;
        let mut orphans = unreferenced(&self.view.manifest, bucket.list_objects(dir.as_str()).await?);
        orphans.retain(|(_, writer)| *writer <= self.writer() || Plant::TierSweepsLaterWriters.is_planted());
        // After a manifest was rolled back, these may hold the only replica of their records.
        let (manifest, local_start) = (&self.view.manifest, leader.log.reader().log_start_offset());
        orphans.retain(|(object, _)| {
            Name::of_object(object)
                .is_none_or(|it| it.base_offset >= local_start || !manifest.lacks(it.base_offset))
        });
        bucket
            .delete(orphans.iter().map(|(object, _)| dir.key(object)).collect())
            .await?;
        let mut wait_ms = self.limits.sweep_interval_ms;
        if std::mem::take(&mut self.sweeps_twice) {
            // The extra interval is for a listing that waited for the store: `now_ms` is from before it.
            let delay_ms = leader.config.file_delete_delay_ms;
            wait_ms = wait_ms.min(delay_ms.saturating_add(self.limits.interval_ms));
        }
        self.sweep_ms = now_ms.saturating_add(wait_ms);
        Ok(Done::Swept(orphans.len()))
    }

    /// The bucket wins against a leader that has not served yet: only what was never uploaded is lost.
    async fn adopt(&mut self, bucket: &dyn Bucket) -> Result<Done, TierError> {
        let View { dir, manifest, .. } = &*self.view;
        let mut state = RemoteState {
            log_start_offset: manifest.start,
            offset: manifest.end,
            ..RemoteState::default()
        };
        if self.tier.is_read_replica {
            state.epochs.push(EpochStart {
                leader_epoch: LeaderEpoch(0),
                start_offset: manifest.start,
            });
            return Ok(Done::Restart(Box::new(state)));
        }
        if manifest.last_epoch >= Some(self.view.leader_epoch) {
            let cause = "it has a later leader epoch than the topic; delete the topic and restore it again";
            return Err(TierError::corrupt(&dir.manifest(), cause));
        }
        state.epochs.clone_from(&manifest.epochs);
        // Another cluster's producer ids mean nothing here.
        if let Some(last) = manifest
            .segments
            .last()
            .filter(|it| it.name.writer.term == self.tier.term)
        {
            state.producers = match last.load_producers(bucket, dir).await {
                // One bad object must not keep the partition offline. Its readers report it.
                Err(error) if !error.is_transient() => Bytes::new(),
                loaded => loaded?,
            };
            state
                .close_transactions()
                .map_err(|error| TierError::corrupt(&last.last_piece(dir), error))?;
        }
        Ok(Done::Restart(Box::new(state)))
    }
}
