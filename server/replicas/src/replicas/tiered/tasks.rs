//! Runs the steps of each led partition's [`Task`], one at a time.

use std::sync::Arc;
use std::time::Duration;

use broker_runtime::clock::{now_ms, steady_ms};
use broker_runtime::log_limit::LogLimit;
use model::TopicPartition;
use node::truncation::Truncation;
use parking_lot::Mutex;
use replication::{CutRefused, TierLeader};
use storage::{ReadError, RemoteState};
use tiering::{Done, Step, Task, TierError, View};

use super::Tiered;
use super::permits::Permits;
use crate::replicas::partition::HostedPartition;
use crate::replicas::syncer::sync_now;
use crate::replicas::waiting::{Wakes, wake};

/// How soon a step is cancelled after its leadership has ended.
const DEPOSED_CHECK: Duration = Duration::from_millis(250);

/// An outage fails every partition, at every retry.
static FAILURES: LogLimit = LogLimit::new();

/// The part of tiered storage in a partition. It stays when tiering is disabled.
pub(in crate::replicas) struct PartitionTier {
    pub(super) tiered: Arc<Tiered>,
    pub(super) state: Mutex<TierState>,
}

#[derive(Default)]
pub(super) struct TierState {
    /// `None` while this broker does not lead, or a pool has the task.
    task: Option<Led>,
    is_running: bool,
    /// With the tier's generation.
    pub(super) view: Option<(i64, Arc<View>)>,
    pub(super) error: Option<String>,
}

struct Led {
    task: Box<Task>,
    generation: i64,
    permits: Permits,
}

impl PartitionTier {
    /// The task has something to do now.
    pub(in crate::replicas) fn wake(&self) {
        self.tiered.has_news.notify_one();
    }

    /// Drops what only a leader needs.
    pub(in crate::replicas) fn release(&self) {
        let mut state = self.state.lock();
        (state.task, state.view, state.error) = (None, None, None);
    }
}

impl Tiered {
    /// Gives the partition's task to a pool if it has something to do.
    pub(super) fn look_after(self: &Arc<Self>, partition: &Arc<HostedPartition>) {
        let tier = partition.tier.get_or_init(|| {
            let (tiered, state) = (self.clone(), Mutex::default());
            Box::new(PartitionTier { tiered, state })
        });
        let mut state = tier.state.lock();
        if !std::mem::replace(&mut state.is_running, true) {
            let led = state.task.take();
            drop(state);
            self.continue_with(partition, tier, led.or_else(|| self.new_task(partition)));
        }
    }

    fn new_task(&self, partition: &HostedPartition) -> Option<Led> {
        let (tier, leader_epoch) = (partition.config().tier.clone()?, partition.led_in()?);
        let (generation, index) = (tier.generation, partition.topic_partition().partition);
        let task = Task::new(
            tier,
            index,
            leader_epoch,
            *self.limits.lock(),
            getrandom::u64().ok()?,
        );
        Some(Led {
            task: Box::new(task.in_bucket_of(self.cluster_id.clone())),
            generation,
            permits: Permits::new(&self.compactions, &self.lookaheads),
        })
    }

    /// Queues the next step, or puts the task back.
    fn continue_with(
        self: &Arc<Self>,
        partition: &Arc<HostedPartition>,
        tier: &PartitionTier,
        mut led: Option<Led>,
    ) {
        let planned = led.as_mut().and_then(|led| self.plan(partition, tier, led));
        match (led, planned) {
            (Some(led), Some((_, Some(step)))) => {
                let is_long = step.is_long();
                let (own, partition) = (self.clone(), partition.clone());
                let pool = if is_long { &self.copiers } else { &self.manifests };
                pool.submit(move || own.run(&partition, led, is_long));
            }
            (led, planned) => {
                let mut state = tier.state.lock();
                (state.task, state.is_running) = (led.filter(|_| planned.is_some()), false);
                if state.task.is_none() && state.view.take().is_some() | state.error.take().is_some() {
                    // It may lead again already.
                    self.has_news.notify_one();
                }
                drop(state);
                // It may have been released since the step was planned, and is then never scheduled again.
                if partition.is_gone() || partition.dir().is_failed() || partition.config().tier.is_none() {
                    tier.release();
                }
            }
        }
    }

    /// `None` when the task has to end.
    fn plan(
        &self,
        partition: &HostedPartition,
        tier: &PartitionTier,
        led: &mut Led,
    ) -> Option<(TierLeader, Option<Step>)> {
        tier.state.lock().view = led.task.view().map(|view| (led.generation, view.clone()));
        let now_ms = now_ms();
        let leader = partition.with(|replica, woken| led.task.observe(replica, now_ms, woken))??;
        let step = led.task.next_step(&leader, now_ms);
        let task = &mut *led.task;
        let looks_ahead = step.as_ref().is_some_and(|it| task.may_look_ahead(it, &leader));
        let is_allowed = led.permits.allow(task, step.as_ref(), looks_ahead, steady_ms());
        Some((leader, step.filter(|_| is_allowed)))
    }

    /// Runs one step, planned again: the job may have waited long.
    fn run(self: &Arc<Self>, partition: &Arc<HostedPartition>, mut led: Led, may_take_long: bool) {
        let Some(tier) = partition.tier.get() else { return };
        let planned = self.plan(partition, tier, &mut led);
        let fits = |step: &Step| may_take_long || !step.is_long();
        if let Some((leader, step)) = planned.and_then(|(leader, step)| Some((leader, step.filter(fits)?))) {
            let result = self.block_on(async {
                tokio::select! {
                    result = led.task.run(step, &self.bucket, &leader, now_ms()) => Some(result),
                    () = partition.tiering_ended(&leader) => None,
                }
            });
            let Some(result) = result.flatten() else {
                return self.continue_with(partition, tier, None);
            };
            tier.state.lock().view = led.task.view().map(|view| (led.generation, view.clone()));
            if result.is_err() {
                led.task.back_off_from(now_ms());
                led.permits.failed(&mut *led.task, steady_ms());
            }
            // A failure that a change of leader explains is no news.
            if partition.leads_tier(&leader) {
                tier.note_error(partition.topic_partition(), led.task.lasting_error());
                match result {
                    Ok(done) => partition.finish_step(done, &leader, &led),
                    Err(TierError::Damaged { offset, .. }) => partition.suspect_offset(offset),
                    Err(_) => {}
                }
            }
        }
        self.continue_with(partition, tier, Some(led));
    }
}

impl PartitionTier {
    fn note_error(&self, name: &TopicPartition, error: Option<&TierError>) {
        let error = error.map(ToString::to_string);
        let before = std::mem::replace(&mut self.state.lock().error, error.clone());
        match (error, before) {
            (Some(error), before) if before.as_ref() != Some(&error) => {
                if let Some(left_out) = FAILURES.permit() {
                    tracing::warn!(
                        event = "remote_storage_failed",
                        left_out,
                        "{name}: tiered storage failed: {error}; retrying"
                    );
                }
            }
            (None, Some(_)) => tracing::info!("{name}: tiered storage works again"),
            _ => {}
        }
    }
}

impl HostedPartition {
    fn leads_tier(&self, leader: &TierLeader) -> bool {
        let generation = leader.config.tier.map_or(0, |tier| tier.generation);
        let leads = self.with(|it, _| {
            it.leader_epoch() == Some(leader.leader_epoch) && it.has_tier_generation(generation)
        });
        leads == Some(true)
    }

    async fn tiering_ended(&self, leader: &TierLeader) {
        while self.leads_tier(leader) {
            tokio::time::sleep(DEPOSED_CHECK).await;
        }
    }

    fn finish_step(self: &Arc<Self>, done: Done, leader: &TierLeader, led: &Led) {
        let name = self.topic_partition();
        match done {
            Done::Nothing | Done::Swept(0) => {}
            Done::Sync => return sync_now(std::slice::from_ref(self)),
            Done::Restart(state) => self.restart(leader, led.generation, &state),
            Done::Uploaded { segment, gap_from } => {
                let offsets = segment.offsets();
                tracing::debug!(
                    "{name}: uploaded offsets {} to {}",
                    offsets.start,
                    offsets.end.0 - 1
                );
                if let Some(from) = gap_from {
                    tracing::warn!(
                        "{name}: offsets {from} to {} were deleted locally before they were uploaded",
                        offsets.start.0 - 1
                    );
                }
            }
            Done::Trimmed(start) => {
                tracing::info!("{name}: log start offset raised to {start} in remote storage")
            }
            Done::Compacted(end) => tracing::info!("{name}: compacted remote segments up to offset {end}"),
            Done::Swept(count) => {
                tracing::info!("{name}: deleted {count} orphaned object(s) from remote storage")
            }
        }
        if leader.awaits_manifest {
            self.with(|replica, woken| led.task.observe(replica, now_ms(), woken));
            sync_now(std::slice::from_ref(self));
        }
    }

    /// Replaces the leader's log with an empty one behind the remote records.
    fn restart(&self, leader: &TierLeader, generation: i64, state: &RemoteState) {
        let (name, asked, mut woken) = (self.topic_partition(), leader.asked(), Wakes::new());
        let _stays = self.home.stay();
        let done = self
            .dir()
            .truncate(self, asked, Truncation::Resume(generation, state), &mut woken);
        wake(woken);
        let is_read_replica = self
            .config()
            .tier
            .as_ref()
            .is_some_and(|tier| tier.is_read_replica);
        match done {
            Ok(_) if is_read_replica => {}
            Ok(_) => tracing::info!(
                "{name}: continuing at offset {}, where remote storage ends; the local log ended at offset {}",
                state.offset,
                asked.1
            ),
            Err(CutRefused::Log(ReadError::Disk(error))) => self.dir().write_failed(name, &error),
            Err(error) => tracing::debug!("{name}: cannot continue from remote storage: {error}"),
        }
    }
}

#[cfg(test)]
mod tests;
