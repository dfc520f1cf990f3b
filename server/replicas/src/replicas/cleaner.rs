//! Compaction: threads that look which log is worth it most, and clean that one step by step.
//!
//! No lock of a partition is held but to look at its log and to exchange segments in it. Whatever is wrong with one log, the
//! others are compacted, and it is served as before.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use broker_config::CleanerConfig;
use broker_runtime::clock::now_ms;
use broker_runtime::log_limit::LogLimit;
use parking_lot::{Condvar, Mutex};
use storage::{
    CleanError, CleanProgress, Cleaned, CleanerLimits, Cleaning, Dirt, LogToClean, ReadError, Shortage,
};

use super::Replicas;
use super::partition::HostedPartition;
use super::start_log::in_units;

/// How long a log rests that could not be cleaned for want of room, descriptors or memory.
const REST: Duration = Duration::from_secs(60);
/// How long an exchange of segments that is decided waits for what it lacks.
const PAUSE: Duration = Duration::from_millis(100);

/// Whether a partition may be cleaned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum CleanerMark {
    #[default]
    Free,
    /// Somebody is at it.
    Taken,
    Rests(Instant),
    /// Its log cannot be cleaned as it is.
    GivenUp,
}

impl CleanerMark {
    fn is_free(self, now: Instant) -> bool {
        match self {
            CleanerMark::Free => true,
            CleanerMark::Rests(until) => until <= now,
            CleanerMark::Taken | CleanerMark::GivenUp => false,
        }
    }
}

/// What the threads share.
pub(super) struct Cleaners {
    state: Mutex<State>,
    /// Told of a stop, and of other settings.
    changed: Condvar,
    /// For threads that are started later.
    replicas: OnceLock<Weak<Replicas>>,
    /// What lacks something is tried again and again.
    shortages: LogLimit,
}

struct State {
    config: CleanerConfig,
    stopped: bool,
    /// How many threads there are.
    threads: usize,
    /// When more may be read and written.
    next: Instant,
}

/// Why a cleaning ended before it was done.
enum End {
    /// The broker stops, or the log has changed.
    Overtaken,
    /// Something lacks that may be there later.
    Lacks(&'static str),
    /// The disk, or what is in the log.
    Failed(ReadError),
}

impl From<CleanError> for End {
    fn from(error: CleanError) -> End {
        let CleanError::Log(error) = error else {
            return End::Overtaken;
        };
        let shortage = match &error {
            ReadError::Disk(error) => Shortage::behind(error),
            _ => None,
        };
        match shortage {
            Some(Shortage::Space) => End::Lacks("disk space"),
            Some(Shortage::Descriptors) => End::Lacks("file descriptors"),
            Some(Shortage::Memory | Shortage::Threads) => End::Lacks("memory"),
            None => End::Failed(error),
        }
    }
}

impl Cleaners {
    pub(super) fn new(config: &CleanerConfig) -> Cleaners {
        Cleaners {
            state: Mutex::new(State {
                config: *config,
                stopped: false,
                threads: 0,
                next: Instant::now(),
            }),
            changed: Condvar::new(),
            replicas: OnceLock::new(),
            shortages: LogLimit::new(),
        }
    }

    /// Rate and pause hold at once. A cleaning that has begun keeps its thread and its memory to its end.
    pub(super) fn reconfigure(&self, config: &CleanerConfig) {
        let mut state = self.state.lock();
        if state.config == *config {
            return;
        }
        (state.config, state.next) = (*config, Instant::now());
        drop(state);
        self.changed.notify_all();
        if let Some(replicas) = self.replicas.get().and_then(Weak::upgrade)
            && let Err(error) = start(&replicas, &mut replicas.threads.lock())
        {
            tracing::error!("cannot start a log cleaner thread; continuing with fewer: {error}");
        }
    }

    pub(super) fn stop(&self) {
        self.state.lock().stopped = true;
        self.changed.notify_all();
    }

    fn is_stopped(&self) -> bool {
        self.state.lock().stopped
    }

    fn config(&self) -> CleanerConfig {
        self.state.lock().config
    }

    /// Whether the calling thread goes on; if not, it is counted no more.
    fn goes_on(&self) -> bool {
        let mut state = self.state.lock();
        let ends = state.stopped || state.threads > state.config.threads;
        state.threads -= usize::from(ends);
        !ends
    }

    /// Waits, unless the broker stops or the settings change meanwhile.
    fn wait(&self, time: impl FnOnce(&mut State) -> Duration) {
        let mut state = self.state.lock();
        let (time, config) = (time(&mut state), state.config);
        if !time.is_zero() {
            self.changed
                .wait_while_for(&mut state, |state| !state.stopped && state.config == config, time);
        }
    }

    /// So much was read and written: waits as long as that may take.
    fn moved(&self, bytes: u64) {
        self.wait(|state| {
            let time = Duration::try_from_secs_f64(bytes as f64 / state.config.bytes_per_second);
            let now = Instant::now();
            state.next = state
                .next
                .max(now)
                .checked_add(time.unwrap_or(REST))
                .unwrap_or(now + REST);
            state.next - now
        });
    }

    fn limits(&self) -> CleanerLimits {
        let config = self.config();
        CleanerLimits {
            map_bytes: config.map_bytes,
            load_factor: config.load_factor,
            read_bytes: config.read_bytes,
        }
    }
}

/// Starts the threads that are lacking; they end after [`Cleaners::stop`].
pub(super) fn start(replicas: &Arc<Replicas>, threads: &mut Vec<JoinHandle<()>>) -> std::io::Result<()> {
    replicas
        .cleaners
        .replicas
        .get_or_init(|| Arc::downgrade(replicas));
    threads.retain(|thread| !thread.is_finished());
    let mut state = replicas.cleaners.state.lock();
    while !state.stopped && state.threads < state.config.threads {
        let replicas = replicas.clone();
        let thread = std::thread::Builder::new().name(format!("cleaner-{}", state.threads));
        threads.push(thread.spawn(move || replicas.keep_cleaning())?);
        state.threads += 1;
    }
    Ok(())
}

impl HostedPartition {
    /// Does something to the files of its log while they are neither compacted nor repaired; `None` where they are now.
    pub(super) fn uncleaned<T>(&self, work: impl FnOnce() -> T) -> Option<T> {
        let mark = std::mem::replace(&mut *self.cleaner.lock(), CleanerMark::Taken);
        if mark == CleanerMark::Taken {
            return None;
        }
        let done = work();
        *self.cleaner.lock() = mark;
        Some(done)
    }

    /// What kept its log from being compacted may be gone.
    pub(super) fn clean_again(&self) {
        let mut mark = self.cleaner.lock();
        if *mark == CleanerMark::GivenUp {
            *mark = CleanerMark::Free;
        }
    }
}

impl Replicas {
    /// How many partitions are compacted no more.
    pub fn uncleanable(&self) -> usize {
        let all = self.dirs.iter().flat_map(|dir| dir.members());
        all.filter(|it| *it.cleaner.lock() == CleanerMark::GivenUp)
            .count()
    }

    fn keep_cleaning(&self) {
        while self.cleaners.goes_on() {
            let done = catch_unwind(AssertUnwindSafe(|| self.clean_dirtiest()));
            // What panicked was told of by who panicked, and is not tried again at once.
            if !done.unwrap_or(false) {
                self.cleaners.wait(|state| state.config.backoff);
            }
        }
    }

    /// Cleans the log that is worth it most; `false` when none is.
    fn clean_dirtiest(&self) -> bool {
        let Some(partition) = self.dirtiest() else {
            return false;
        };
        // Given back whatever happens, a panic included: that log is not touched again.
        let mark = catch_unwind(AssertUnwindSafe(|| self.clean(&partition)));
        *partition.cleaner.lock() = mark.unwrap_or_else(|_| {
            tracing::error!(
                "{}: the log cleaner panicked; the partition is not compacted until this broker restarts; \
                 this is a bug, please report it",
                partition.topic_partition()
            );
            CleanerMark::GivenUp
        });
        true
    }

    /// Takes the partition with the largest part of its log that is new, if that is worth anything.
    fn dirtiest(&self) -> Option<Arc<HostedPartition>> {
        let now = Instant::now();
        let mut dirtiest: Option<(f64, Arc<HostedPartition>)> = None;
        for dir in self.dirs.working() {
            for partition in dir.members() {
                if !partition.cleaner.lock().is_free(now) {
                    continue;
                }
                let (log, dirt) = match look(&partition) {
                    Ok(Some(found)) => found,
                    Ok(None) => continue,
                    Err(error) => {
                        let next = failed(&partition, &error);
                        let mut mark = partition.cleaner.lock();
                        // Who has taken it meanwhile has it alone.
                        if *mark != CleanerMark::Taken {
                            *mark = next;
                        }
                        continue;
                    }
                };
                let is_more = dirtiest.as_ref().is_none_or(|(ratio, _)| dirt.ratio > *ratio);
                if log.is_worth_cleaning(&dirt) && is_more {
                    dirtiest = Some((dirt.ratio, partition));
                }
            }
        }
        let (_, partition) = dirtiest?;
        let mut mark = partition.cleaner.lock();
        // Another thread may have been faster.
        let is_free = mark.is_free(now);
        if is_free {
            *mark = CleanerMark::Taken;
        }
        drop(mark);
        is_free.then_some(partition)
    }

    fn clean(&self, partition: &Arc<HostedPartition>) -> CleanerMark {
        let name = partition.topic_partition();
        let began = Instant::now();
        let mark = match self.run_cleaning(partition) {
            // Whatever was in the way, it is looked at with the others again.
            Ok(None) | Err(End::Overtaken) => CleanerMark::Rests(began + self.cleaners.config().backoff),
            Ok(Some(cleaned)) => {
                tracing::info!(
                    "{name}: compacted up to offset {} in {} ms, retained {} of {}",
                    cleaned.upto,
                    began.elapsed().as_millis(),
                    in_units(cleaned.bytes_after),
                    in_units(cleaned.bytes_before)
                );
                CleanerMark::Free
            }
            Err(End::Lacks(what)) => {
                if let Some(left_out) = self.cleaners.shortages.permit() {
                    tracing::warn!(left_out, "{name}: compaction postponed: not enough {what}");
                }
                CleanerMark::Rests(Instant::now() + REST)
            }
            Err(End::Failed(error)) => failed(partition, &error),
        };
        // Retention has left it alone meanwhile.
        if !partition.is_gone()
            && let Err(error) = partition.dir().delete_old_segments_of(partition, now_ms())
        {
            partition.dir().write_failed(name, &error);
        }
        mark
    }

    fn run_cleaning(&self, partition: &Arc<HostedPartition>) -> Result<Option<Cleaned>, End> {
        let look = || look(partition).map_err(End::Failed);
        let Some((mut log, mut dirt)) = look()? else {
            return Ok(None);
        };
        if log.needs_sync(&dirt) {
            drop(log);
            partition.dir().sync_files(std::slice::from_ref(partition));
            (log, dirt) = look()?.ok_or(End::Overtaken)?;
        }
        let secret = secret().map_err(|error| End::Failed(error.into()))?;
        let Some(mut cleaning) = Cleaning::begin(log, dirt, self.cleaners.limits(), secret, now_ms()) else {
            return Ok(None);
        };
        let done = self.drive(partition, &mut cleaning);
        let dir = partition.dir();
        let ended = match &done {
            Ok(_) => {
                cleaning.conclude(|upto| dir.log_dir().note_compacted(partition.topic_partition(), upto))
            }
            Err(_) => cleaning.give_up(),
        };
        let done = done?;
        ended.map_err(|error| End::from(CleanError::from(error)))?;
        Ok(Some(done))
    }

    fn drive(&self, partition: &HostedPartition, cleaning: &mut Cleaning) -> Result<Cleaned, End> {
        let room = self.cleaners.config().read_bytes as u64;
        loop {
            let progress = cleaning.step();
            match progress {
                Ok(CleanProgress::Done(cleaned)) => return Ok(cleaned),
                Ok(CleanProgress::Exchanged) => {
                    partition.with(|replica, _| replica.take_cleaned());
                }
                Ok(CleanProgress::Moved(bytes)) => {
                    self.cleaners.moved(bytes);
                    if !partition.dir().has_room_for(room) {
                        // What is left is for records.
                        return Err(End::Lacks("disk space"));
                    }
                }
                Err(error) => match End::from(error) {
                    End::Lacks(_) if cleaning.is_exchanging() && !self.cleaners.is_stopped() => {
                        self.cleaners.wait(|_| PAUSE);
                    }
                    end => return Err(end),
                },
            }
            if self.cleaners.is_stopped() {
                return Err(End::Overtaken);
            }
        }
    }
}

/// What is new in a log; `None` where nothing may be cleaned.
fn look(partition: &HostedPartition) -> Result<Option<(LogToClean, Dirt)>, ReadError> {
    // A cut or retention may have taken files away under the first look.
    look_once(partition).or_else(|_| look_once(partition))
}

fn look_once(partition: &HostedPartition) -> Result<Option<(LogToClean, Dirt)>, ReadError> {
    let _stays = partition.home.stay();
    let Some(log) = partition.with(|replica, _| replica.to_clean()).flatten() else {
        return Ok(None);
    };
    let log_dir = partition.dir().log_dir();
    let dirt = log.look(log_dir.compacted_upto(partition.topic_partition()), now_ms())?;
    Ok(Some((log, dirt)))
}

/// What becomes of a partition whose log could not be cleaned.
fn failed(partition: &HostedPartition, error: &ReadError) -> CleanerMark {
    match error {
        // The folder of one that was deleted meanwhile is not where it was.
        _ if partition.is_gone() => CleanerMark::Free,
        ReadError::Disk(error) => {
            partition.dir().read_failed(partition.topic_partition(), error);
            CleanerMark::Rests(Instant::now() + REST)
        }
        // Not given up: where the scrubber finds nothing wrong, nobody would take it up again.
        ReadError::Unreadable { segment, .. } => {
            let name = partition.topic_partition();
            tracing::error!("{name}: compaction failed and will be retried: {error}; check the disk");
            partition.suspect(*segment);
            CleanerMark::Rests(Instant::now() + REST)
        }
        _ => {
            give_up(partition, error);
            if let ReadError::Corrupt { segment, .. } = error {
                partition.suspect(*segment);
            }
            CleanerMark::GivenUp
        }
    }
}

/// Tells why a log is not compacted any more, and what helps.
fn give_up(partition: &HostedPartition, error: &ReadError) {
    let name = partition.topic_partition();
    let way_out = match error {
        ReadError::CorruptRecords(..) => {
            "if its records exceed the topic's current limit, raise max.decompressed.message.bytes"
        }
        ReadError::UnlistedAbort { .. } => {
            "stop this broker and replace that file with a one-byte file; the index is rebuilt at startup"
        }
        _ => "if another broker has a replica, the segment is repaired from it and compaction resumes",
    };
    tracing::error!(
        "{name} is uncleanable and will grow until its configuration changes or this broker restarts: \
         {error}; {way_out}"
    );
}

fn secret() -> std::io::Result<[u64; 2]> {
    let mut bytes = [[0; 8]; 2];
    getrandom::fill(bytes.as_flattened_mut()).map_err(std::io::Error::other)?;
    Ok(bytes.map(u64::from_ne_bytes))
}

#[cfg(test)]
mod tests {
    use replication::ProduceOutcome;
    use storage::Origin;
    use wire::records::BatchBuilder;

    use super::super::fixture::Fixture;
    use super::*;

    /// A compacted topic with five records of one key, each in a segment of its own.
    fn filled(fixture: &mut Fixture, topic: &str) -> Arc<HostedPartition> {
        let settings = [
            ("cleanup.policy", "compact"),
            ("segment.ms", "1"),
            ("min.cleanable.dirty.ratio", "0.01"),
        ];
        fixture.topic(topic, 1, &settings);
        let partition = fixture.replicas().partition(topic, 0).unwrap();
        let began = now_ms();
        for n in 0..5 {
            let mut builder = BatchBuilder::new();
            builder
                .append(began + n * 10, Some(b"key"), Some(b"value"), &[])
                .unwrap();
            let batch = builder.build().unwrap();
            let (sender, receiver) = std::sync::mpsc::channel();
            let on_commit = move |outcome| sender.send(outcome).unwrap();
            partition
                .append_internal(&batch, Origin::Client, began, on_commit)
                .unwrap();
            assert_eq!(
                receiver.recv_timeout(testkit::PATIENCE),
                Ok(ProduceOutcome::Replicated)
            );
        }
        partition
    }

    #[test]
    fn rule_121_a_log_that_cannot_be_compacted_keeps_no_other_from_it() {
        let mut fixture = Fixture::with(&[("log.cleaner.enable", "false")]);
        let (damaged, sound) = (filled(&mut fixture, "damaged"), filled(&mut fixture, "sound"));
        let segment = |topic: &str| {
            let name = format!("data/{topic}-0/00000000000000000000.log");
            fixture.dir.path().join(name)
        };
        let mut bytes = std::fs::read(segment("damaged")).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        std::fs::write(segment("damaged"), &bytes).unwrap();
        while fixture.replicas().clean_dirtiest() {}
        assert_eq!(*sound.cleaner.lock(), CleanerMark::Free);
        let left = sound
            .read_log(model::Offset(0), 1 << 20)
            .unwrap()
            .records
            .to_bytes()
            .unwrap();
        let left = wire::records::batches(&left).map(|batch| batch.unwrap().header().base_offset.0);
        assert_eq!(
            left.collect::<Vec<_>>(),
            [3],
            "the last one is in the segment that is appended to"
        );
        assert_eq!(*damaged.cleaner.lock(), CleanerMark::GivenUp);
        assert_eq!(fixture.replicas().uncleanable(), 1);
        assert_eq!(
            std::fs::read(segment("damaged")).unwrap(),
            bytes,
            "it stays what it was"
        );
        assert!(damaged.read_log(model::Offset(1), 1 << 20).is_ok());
        fixture.set("damaged", "max.decompressed.message.bytes", "1000000");
        assert_eq!(
            *damaged.cleaner.lock(),
            CleanerMark::Free,
            "it may be another matter now"
        );
    }

    #[test]
    fn rule_121_a_segment_that_the_cleaner_cannot_read_does_not_fail_its_directory() {
        let mut fixture = Fixture::with(&[("log.cleaner.enable", "false")]);
        let partition = filled(&mut fixture, "t");
        // So that the look reads the segments, too.
        fixture.set("t", "max.compaction.lag.ms", "1000000");
        partition.dir().sync_files(std::slice::from_ref(&partition));
        std::fs::remove_file(fixture.dir.path().join("data/t-0/00000000000000000000.log")).unwrap();
        while fixture.replicas().clean_dirtiest() {}
        assert!(!partition.dir().is_failed());
        assert!(matches!(*partition.cleaner.lock(), CleanerMark::Rests(_)));
    }
}
