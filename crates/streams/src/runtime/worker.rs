//! A stream thread: turn by turn it follows its group, processes, commits and waits.
//!
//! Whatever goes wrong with a send or a commit, and may pass, is met in one way: all that is not committed is forgotten,
//! the transaction is ended, and the tasks are made anew from the group's offsets and the changelogs. That is right
//! whether the commit has counted or not, so nobody has to know.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use client::{Client, ClientError, Offsets, RecordsToDelete, TopicIds, TopicPartition};
use metrics::{counter, gauge, histogram};
use tokio::runtime::{Handle, Runtime};
use tokio::task::JoinHandle;

use super::Shared;
use super::commit::{Writer, cause, may_pass};
use super::control::{caught, until};
use super::group::{Change, Group};
use super::running::Running;
use super::status::Command;
use super::tasks::Tasks;
use crate::assignment::Share;
use crate::error::Result;

/// The longest wait, and the pause between two looks at what no event announces.
const TICK: Duration = Duration::from_millis(100);
/// The wait while a task has records and holds them back: that an input has no more comes without a record.
const GLANCE: Duration = Duration::from_millis(10);

struct Worker {
    shared: Arc<Shared>,
    index: usize,
    client: Client,
    group: Group,
    tasks: Tasks,
    writer: Writer,
    is_settled: bool,
    tended: Instant,
    /// How many changes of source topics its tasks know of.
    topic_changes: u64,
    committed: Instant,
    /// How many records were processed since then.
    processed: u64,
    /// What is committed of repartition topics and not yet deleted.
    purgeable: BTreeMap<TopicPartition, RecordsToDelete>,
    purged: (Instant, Option<JoinHandle<()>>),
}

/// Runs on the calling thread until the instance ends; the membership runs on `control` with its client.
pub(super) fn run(
    shared: &Arc<Shared>,
    index: usize,
    runtime: &Runtime,
    control: (Handle, Client),
) -> Result {
    let client = shared.client()?;
    let (tasks, mut writer) = {
        let _inside = runtime.enter();
        (Tasks::new(shared, &client)?, Writer::new(shared, &client, index))
    };
    runtime.block_on(until(shared, Command::Close, writer.begin_anew()))?;
    if shared.status.is_told(Command::Close) {
        return Ok(());
    }
    let group = {
        let _inside = control.0.enter();
        Group::start(shared, control.1, index)
    };
    let now = Instant::now();
    let mut worker = Worker {
        shared: shared.clone(),
        index,
        client,
        group,
        tasks,
        writer,
        is_settled: false,
        tended: now,
        topic_changes: 0,
        committed: now,
        processed: 0,
        purgeable: BTreeMap::new(),
        purged: (now, None),
    };
    if let Err(error) = caught(|| runtime.block_on(until(shared, Command::Halt, worker.work()))) {
        shared.status.fail(error);
    }
    runtime.block_on(until(shared, Command::Halt, async {
        worker.writer.give_up().await;
        worker.group.leave().await;
        Ok(())
    }))
}

pub(super) fn wall_clock() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

impl Worker {
    async fn work(&mut self) -> Result {
        while !self.shared.status.is_told(Command::Close) {
            self.follow_group().await?;
            let wait = self.turn().await?;
            self.take_in(wait).await?;
        }
        // With exactly once nothing was sent since the join, and the next owner does it again unseen.
        while !self.group.takes_commits() && self.processed > 0 && !self.shared.config.is_exactly_once() {
            if let Some(Change::Lost) = self.group.next().await? {
                return Ok(());
            }
        }
        self.commit().await
    }

    async fn follow_group(&mut self) -> Result {
        while let Some(change) = self.group.try_next()? {
            self.apply(change).await?;
        }
        if self.tended.elapsed() >= TICK {
            self.tended = Instant::now();
            self.group.tend(&self.tasks.holdings())?;
            self.purge();
            self.follow_topics().await?;
        }
        if self.group.has_to_join() {
            self.commit().await?;
            self.group.join(&self.tasks.holdings())?;
        }
        let is_settled = self.group.is_settled() && self.tasks.all_run();
        self.set_settled(is_settled);
        Ok(())
    }

    /// A task that reads several topics gets another input when one of the smaller ones grows, and no assignment says so.
    async fn follow_topics(&mut self) -> Result {
        let changes = self.shared.topic_changes.load(Ordering::Relaxed);
        if changes != self.topic_changes && self.group.takes_commits() {
            self.topic_changes = changes;
            self.commit().await?;
            self.tasks.roll_back()?;
        }
        Ok(())
    }

    fn set_settled(&mut self, is_settled: bool) {
        if std::mem::replace(&mut self.is_settled, is_settled) != is_settled {
            self.shared.status.set_settled(self.index, is_settled);
        }
    }

    async fn apply(&mut self, change: Change) -> Result {
        match change {
            Change::Assigned(share) => {
                if share.active != self.tasks.share.active {
                    self.set_settled(false);
                }
                if self.tasks.running.keys().any(|id| !share.active.contains(id)) {
                    self.commit().await?;
                }
                let before = self.tasks.assign(share)?;
                self.group.took(&before, &self.tasks.share);
            }
            Change::Lost => {
                tracing::warn!(
                    "tasks lost: this thread was removed from the group; discarding uncommitted state"
                );
                self.tasks.assign(Share::default())?;
                self.begin_anew().await?;
            }
        }
        Ok(())
    }

    /// Processes, sends, and commits when that is due. Yields how long the thread may wait afterwards.
    async fn turn(&mut self) -> Result<Duration> {
        let (now, wall_clock) = (Instant::now(), wall_clock());
        self.tasks.advance(wall_clock)?;
        let (config, takes_commits) = (&self.shared.config, self.group.takes_commits());
        // A transaction would be open for as long as the rebalance takes, and time out: the output waits here instead.
        let holds_back = config.is_exactly_once() && !takes_commits;
        let all = self.tasks.running.values();
        let held: usize = all
            .map(|it| it.task.uncommitted_bytes() + it.task.environment.output.size())
            .sum();
        let is_full = held > config.uncommitted_bytes_max();
        let (mut wait, mut is_wanted) = (TICK, is_full);
        for running in self.tasks.running.values_mut() {
            running.look_at_inputs(&self.tasks.consumer, config, now);
            if running.is_placed() && !is_full {
                if running.has_records() {
                    let done = running.process(wall_clock)?;
                    self.processed += done as u64;
                    wait = wait.min(if done > 0 { Duration::ZERO } else { GLANCE });
                }
                if let Some(due) = running.task.advance_wall_clock(wall_clock)? {
                    wait = wait.min(Duration::from_millis(due.abs_diff(wall_clock)));
                }
            }
            running.throttle(&mut self.tasks.consumer);
            is_wanted |= running.task.environment.wants_commit;
            if !holds_back && let Err(error) = self.writer.send(running).await {
                return self.recover(error).await.map(|()| Duration::ZERO);
            }
        }
        let left = config.commit_every().saturating_sub(self.committed.elapsed());
        if takes_commits && (is_wanted || left.is_zero()) {
            self.commit().await?;
            return Ok(if is_full { Duration::ZERO } else { wait });
        }
        Ok(if takes_commits { wait.min(left) } else { wait })
    }

    /// Takes in what has come, and waits for something where there is time.
    async fn take_in(&mut self, mut wait: Duration) -> Result {
        let Tasks {
            consumer,
            restorer,
            answers,
            ..
        } = &mut self.tasks;
        let (mut astray, mut change, mut answer) = (Vec::new(), None, None);
        if !restorer.is_empty() {
            let advance = restorer.advance(Duration::ZERO).await?;
            if advance.records > 0 || !advance.astray.is_empty() {
                (astray, wait) = (advance.astray, Duration::ZERO);
            }
        }
        let mut polled = Ok(Vec::new());
        if wait.is_zero() {
            // The connections are served on this thread too.
            tokio::task::yield_now().await;
            polled = consumer.poll(wait).await;
        } else {
            tokio::select! {
                biased;
                () = self.shared.status.told(Command::Close) => {}
                heard = self.group.next() => change = heard?,
                Some(joined) = answers.join_next() => answer = Some(joined),
                records = consumer.poll(wait) => polled = records,
                advance = restorer.advance(wait), if !restorer.is_empty() => astray = advance?.astray,
            }
        }
        match polled {
            Ok(records) => self.tasks.enqueue(records),
            Err(error) if error.is_retriable() => tracing::debug!(%error, "poll failed, retrying"),
            Err(error) => return Err(error.into()),
        }
        astray.into_iter().try_for_each(|id| self.tasks.begin_again(id))?;
        answer.map_or(Ok(()), |answer| self.tasks.take_answer(answer))?;
        match change {
            Some(change) => self.apply(change).await,
            None => Ok(()),
        }
    }

    /// Commits all tasks, unless the group is known to refuse that.
    async fn commit(&mut self) -> Result {
        if !self.group.takes_commits() {
            return Ok(());
        }
        let (began, mut offsets) = (Instant::now(), Offsets::new());
        for running in self.tasks.running.values_mut().filter(|it| it.is_placed()) {
            running.task.flush()?;
            running.add_offsets(&self.tasks.consumer, &mut offsets);
            if let Err(error) = self.writer.send(running).await {
                return self.recover(error).await;
            }
        }
        if let Err(error) = self.send_changelogs().await {
            return self.recover(error).await;
        }
        if !offsets.is_empty() {
            let all = self.tasks.running.values();
            let ids: TopicIds = all.flat_map(|it| it.topic_ids.clone()).collect();
            let began_at = wall_clock();
            if let Err(error) = self.writer.commit(&offsets, &ids, &self.group).await {
                return self.recover(error).await;
            }
            let plan = &self.shared.plan;
            for running in self.tasks.running.values_mut().filter(|it| it.is_placed()) {
                running.committed(plan, &offsets, &self.writer.producer, began_at)?;
            }
            let own = offsets
                .into_iter()
                .filter(|(it, _)| plan.repartition_topics.contains_key(&it.topic));
            self.purgeable
                .extend(own.map(|(partition, it)| (partition, RecordsToDelete::Before(it.offset))));
            self.measure(began.elapsed());
        }
        (self.committed, self.processed) = (Instant::now(), 0);
        Ok(())
    }

    /// Without a transaction a crash may keep any part of what was sent. A changelog that says that a result has left its
    /// store must then not be there without the result, or processing the same records again would not bring it back. So
    /// the output is written first, and then store by store from the children up.
    async fn send_changelogs(&mut self) -> Result<(), ClientError> {
        for rank in 0.. {
            let (mut has_store, mut is_first) = (false, true);
            for running in self.tasks.running.values_mut().filter(|it| it.is_placed()) {
                has_store |= running.task.log_changes(rank);
                if running.task.environment.output.len() > 0 && std::mem::take(&mut is_first) {
                    self.writer.settle().await?;
                }
                self.writer.send(running).await?;
            }
            if !has_store {
                break;
            }
        }
        Ok(())
    }

    async fn recover(&mut self, error: ClientError) -> Result {
        let error = cause(error);
        if !may_pass(&error) {
            return Err(error.into());
        }
        tracing::warn!("rolling tasks back to the last commit: {error}");
        counter!("gracchus_streams_rollbacks_total", &self.labels()).increment(1);
        self.tasks.roll_back()?;
        self.group.doubt();
        tokio::time::sleep(self.shared.config.client.retry_backoff).await;
        self.begin_anew().await
    }

    /// After this no task runs, so that a producer which is not ready when the instance closes is not used.
    async fn begin_anew(&mut self) -> Result {
        self.set_settled(false);
        self.processed = 0;
        until(&self.shared, Command::Close, self.writer.begin_anew()).await
    }

    /// Has what was processed of repartition topics deleted; what fails goes with the next.
    fn purge(&mut self) {
        let (at, last) = &self.purged;
        let is_due = at.elapsed() >= self.shared.config.repartition_purge_interval;
        if is_due && !self.purgeable.is_empty() && last.as_ref().is_none_or(JoinHandle::is_finished) {
            let (client, wanted) = (self.client.clone(), std::mem::take(&mut self.purgeable));
            let deleting = tokio::spawn(async move {
                let why = match client.delete_records(&wanted).await {
                    Ok(each) => each.into_values().find_map(Result::err).map(|it| it.to_string()),
                    Err(error) => Some(error.to_string()),
                };
                if let Some(why) = why {
                    tracing::warn!("cannot purge processed records from repartition topics: {why}");
                }
            });
            self.purged = (Instant::now(), Some(deleting));
        }
    }

    fn labels(&self) -> [(&'static str, String); 2] {
        let application = self.shared.config.application_id.clone();
        [
            ("application", application),
            ("thread", (self.index + 1).to_string()),
        ]
    }

    fn measure(&mut self, commit: Duration) {
        let (
            labels,
            Tasks {
                running, consumer, ..
            },
        ) = (self.labels(), &mut self.tasks);
        let inputs = running.values().flat_map(|it| &it.task.inputs);
        let lag: i64 = inputs
            .map(|it| consumer.lag(&it.partition).unwrap_or(0) + it.queue.len() as i64)
            .sum();
        let dropped = running.values_mut().map(Running::newly_dropped).sum();
        counter!("gracchus_streams_processed_records_total", &labels).increment(self.processed);
        counter!("gracchus_streams_dropped_records_total", &labels).increment(dropped);
        histogram!("gracchus_streams_commit_seconds", &labels).record(commit);
        gauge!("gracchus_streams_running_tasks", &labels).set(running.len() as f64);
        gauge!("gracchus_streams_lag_records", &labels).set(lag as f64);
    }
}
