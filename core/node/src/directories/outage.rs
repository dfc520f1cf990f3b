//! One entry of `log.dirs` from a failure until it is online again. Kafka: `LogDirFailureHandler`, for the first step only.
//!
//! The logs are reopened only after the controller has acted on the failure, so that none leads again in an epoch in which it has
//! written (M11). They are served only when nothing relies on records that they have lost.

use std::collections::BTreeMap;

use metadata::Image;
use metadata::image::Partition;
use model::{BrokerId, Offset, Uuid};
use planted::Plant;

use super::{Doubts, is_stale};
use crate::{PartitionKey, partition_in};

/// How often the metadata is checked while the controller is about to act.
const SOON_MS: i64 = 100;
/// The longest wait between two steps.
const POLL_MS: i64 = 1_000;
/// After this time online, earlier failures no longer lengthen the probation.
const STEADY_MS: i64 = 60 * 60 * 1_000;
/// The longest probation, and the longest pause between attempts, in multiples of the backoff.
const PROBATION_MAX: i64 = 256;
const RETRY_MAX: i64 = 8;

/// The `log.dir.*` settings that cannot change.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// `log.dir.failure.timeout.ms`.
    pub failure_timeout_ms: i64,
    /// `log.dir.retry.backoff.ms`.
    pub retry_backoff_ms: i64,
}

/// What the host does next, before it calls [`DirOutages::step`] again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Command {
    /// Wait so many milliseconds.
    Wait(i64, Waiting),
    /// Halt the broker: the controller has not moved its leaderships in time, but will once the broker is gone.
    Halt,
    /// Close the logs without syncing them, and call [`DirOutages::closed`].
    Close,
    /// Open the directory and recover its logs. Then call [`DirOutages::recovered`] or [`DirOutages::retry_later`].
    Reopen,
    /// Serve the recovered logs, and call [`DirOutages::online`] or [`DirOutages::retry_later`].
    Serve,
}

/// What an outage waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waiting {
    /// A failure.
    Online,
    /// The controller, to move the leaderships.
    Failover,
    /// The same, although the timeout has passed.
    OverdueFailover,
    /// The first attempt to reopen, after a pause of so many milliseconds.
    Probation(i64),
    /// The next attempt.
    Retry,
    /// The controller, to stop relying on so many replicas.
    Doubts(usize),
}

/// What recovery found of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// A log with this end offset.
    Log(Offset),
    /// A log with this end offset, from which damaged records were removed.
    Damaged(Offset),
    /// A log that cannot be opened.
    Unreadable,
    /// No log, and no other directory has one.
    Missing,
    /// No log, but another directory serves the replica.
    Elsewhere,
}

/// A replica that may have lost records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// The partition.
    pub key: PartitionKey,
    /// Its end offsets now and before the failure, if it is known to be shorter.
    pub ends: Option<(Offset, Offset)>,
}

#[derive(Debug)]
enum Phase {
    Online,
    /// These replicas are offline, but their logs are still open.
    Failed(Vec<PartitionKey>),
    Closed(Vec<PartitionKey>),
    Offline {
        retry_ms: i64,
        waiting: Waiting,
    },
    /// These replicas may not be served yet.
    Recovered(Vec<PartitionKey>),
}

/// The outages of one entry of `log.dirs`.
#[derive(Debug)]
pub struct DirOutages {
    broker: BrokerId,
    timing: Timing,
    phase: Phase,
    /// The directory that failed last, and how far its replicas had reported records.
    failed_id: Option<Uuid>,
    reported: BTreeMap<PartitionKey, Offset>,
    /// When it came online or failed.
    since_ms: i64,
    /// Failures in quick succession.
    flaps: u32,
    pause_ms: i64,
}

impl DirOutages {
    /// Starts offline, with an attempt due. Call [`DirOutages::online`] if the broker's startup has opened the directory.
    pub fn new(broker: BrokerId, timing: Timing, now_ms: i64) -> DirOutages {
        DirOutages {
            broker,
            timing,
            phase: Phase::Offline {
                retry_ms: now_ms,
                waiting: Waiting::Retry,
            },
            failed_id: None,
            reported: BTreeMap::new(),
            since_ms: now_ms,
            flaps: 0,
            pause_ms: 0,
        }
    }

    /// The directory is in use.
    pub fn online(&mut self, now_ms: i64) {
        (self.phase, self.since_ms) = (Phase::Online, now_ms);
    }

    /// The directory has failed, and these replicas are offline.
    pub fn failed(&mut self, now_ms: i64, id: Uuid, replicas: Vec<PartitionKey>) {
        if now_ms - self.since_ms > STEADY_MS {
            self.flaps = 0;
        }
        let factor = 4_i64.saturating_pow(self.flaps).min(PROBATION_MAX);
        self.pause_ms = self.timing.retry_backoff_ms.saturating_mul(factor);
        self.flaps = self.flaps.saturating_add(1);
        (self.phase, self.since_ms, self.failed_id) = (Phase::Failed(replicas), now_ms, Some(id));
    }

    /// The logs are closed. Each comes with the offset up to which it may have reported records, if it was open.
    pub fn closed(&mut self, replicas: &[(PartitionKey, Option<Offset>)]) {
        self.reported = replicas
            .iter()
            .filter_map(|(key, end)| Some((*key, (*end)?)))
            .collect();
        self.phase = Phase::Closed(replicas.iter().map(|(key, _)| *key).collect());
    }

    /// An attempt has failed. Returns the pause before the next.
    pub fn retry_later(&mut self, now_ms: i64) -> i64 {
        let backoff_ms = self.timing.retry_backoff_ms;
        self.pause_ms =
            (self.pause_ms.saturating_mul(2)).clamp(backoff_ms, backoff_ms.saturating_mul(RETRY_MAX));
        self.phase = Phase::Offline {
            retry_ms: now_ms.saturating_add(self.pause_ms),
            waiting: Waiting::Retry,
        };
        self.pause_ms
    }

    /// Whether its replicas are to be rebuilt in other directories by now. Never before the controller has acted on the
    /// failure, or while its recovered logs wait. `delay_ms` is `log.dir.rebuild.delay.ms`.
    pub fn is_overdue(&self, now_ms: i64, delay_ms: Option<i64>) -> bool {
        matches!(self.phase, Phase::Offline { .. })
            && delay_ms.is_some_and(|delay_ms| now_ms - self.since_ms >= delay_ms)
    }

    /// How far a replica had reported records from the directory `id`, if that is the one that failed.
    pub fn reported_end(&self, id: Uuid, key: PartitionKey) -> Option<Offset> {
        self.reported
            .get(&key)
            .copied()
            .filter(|_| self.failed_id == Some(id))
    }

    /// The logs of the directory `id` are open. Returns the replicas that may have lost records, or one that was served before
    /// and cannot be opened: the disk is then still faulty.
    pub fn recovered(
        &mut self,
        image: &Image,
        id: Uuid,
        find: impl Fn(PartitionKey) -> Found,
    ) -> Result<Vec<Loss>, PartitionKey> {
        let mut losses = Vec::new();
        for (topic, index, partition) in image.topics.partitions() {
            let key = (topic.id, index);
            let (found, reported) = (find(key), self.reported_end(id, key));
            let end = match found {
                Found::Elsewhere => continue,
                Found::Missing if partition.directory_of(self.broker) != Some(id) => continue,
                Found::Unreadable if reported.is_some() => return Err(key),
                Found::Missing | Found::Unreadable => Offset::ZERO,
                Found::Log(end) | Found::Damaged(end) => end,
            };
            let ends = reported
                .filter(|reported| end < *reported)
                .map(|reported| (end, reported));
            let is_doubtful = reported.is_none() || ends.is_some() || matches!(found, Found::Damaged(_));
            if is_doubtful && !Plant::ReplacedStaysEligible.is_planted() {
                losses.push(Loss { key, ends });
            }
        }
        self.phase = Phase::Recovered(losses.iter().map(|loss| loss.key).collect());
        Ok(losses)
    }

    /// Stops waiting for the replicas that another directory serves by now, for example after a reassignment away and back.
    /// They may be in the ISR for good. Call it before [`DirOutages::step`].
    pub fn release_served(&mut self, is_served: impl Fn(PartitionKey) -> bool) {
        if let Phase::Failed(replicas) | Phase::Closed(replicas) | Phase::Recovered(replicas) =
            &mut self.phase
        {
            replicas.retain(|key| !is_served(*key));
        }
    }

    /// Returns the next command. `failed` is what [`failed`](super::failed) says of all directories.
    pub fn step(&mut self, now_ms: i64, image: &Image, failed: &[Uuid], doubts: &mut Doubts) -> Command {
        let (broker, failed_id) = (self.broker, self.failed_id);
        let is_handled = |replicas: &[PartitionKey]| is_failure_handled(image, broker, failed_id, replicas);
        match &mut self.phase {
            Phase::Online => Command::Wait(POLL_MS, Waiting::Online),
            Phase::Failed(replicas) => {
                if !is_handled(replicas) && now_ms - self.since_ms < self.timing.failure_timeout_ms {
                    return Command::Wait(SOON_MS, Waiting::Failover);
                }
                match any_of(image, replicas, |it| {
                    it.leader == Some(broker) && it.isr.len() > 1
                }) {
                    true => Command::Halt,
                    false => Command::Close,
                }
            }
            Phase::Closed(replicas) if !is_handled(replicas) => {
                Command::Wait(POLL_MS, Waiting::OverdueFailover)
            }
            Phase::Closed(replicas) => {
                doubts.note_last_use(image, replicas);
                let (retry_ms, waiting) = (
                    now_ms.saturating_add(self.pause_ms),
                    Waiting::Probation(self.pause_ms),
                );
                self.phase = Phase::Offline { retry_ms, waiting };
                Command::Wait(self.pause_ms.min(POLL_MS), waiting)
            }
            Phase::Offline { retry_ms, waiting } if now_ms < *retry_ms => {
                Command::Wait((*retry_ms - now_ms).min(POLL_MS), *waiting)
            }
            Phase::Offline { .. } | Phase::Recovered(_) if is_stale(image, broker, failed) => {
                Command::Wait(SOON_MS, Waiting::Failover)
            }
            Phase::Offline { .. } => Command::Reopen,
            Phase::Recovered(waiting) => {
                waiting.retain(|key| partition_in(image, *key).is_some_and(|it| !doubts.may_serve(*key, it)));
                match waiting.len() {
                    0 => Command::Serve,
                    count => Command::Wait(SOON_MS, Waiting::Doubts(count)),
                }
            }
        }
    }
}

/// Whether the metadata relies neither on a directory nor on the replicas that it held.
fn is_failure_handled(image: &Image, broker: BrokerId, id: Option<Uuid>, replicas: &[PartitionKey]) -> bool {
    let registered = image.cluster.broker(broker).map(|broker| &broker.log_dirs);
    registered.is_some_and(|dirs| !dirs.is_empty() && id.is_none_or(|id| !dirs.contains(&id)))
        && !any_of(image, replicas, |it| {
            it.leader.is_some() && it.isr.contains(&broker)
        })
}

fn any_of(image: &Image, keys: &[PartitionKey], holds: impl Fn(&Partition) -> bool) -> bool {
    keys.iter().filter_map(|key| partition_in(image, *key)).any(holds)
}

#[cfg(test)]
mod tests {
    use metadata::Delta;
    use wire::internal::metadata_log::{PartitionRecord, RegisterBrokerRecord, TopicRecord};

    use super::*;

    // Found by the simulator: the directory never returned. Had the replica led, the broker would have halted.
    #[test]
    fn a_replica_that_another_directory_serves_again_does_not_prolong_the_outage() {
        let (topic_id, failed, other) = (Uuid([1; 16]), Uuid([2; 16]), Uuid([3; 16]));
        let broker = RegisterBrokerRecord {
            broker_id: 1,
            log_dirs: vec![other],
            ..RegisterBrokerRecord::default()
        };
        let topic = TopicRecord {
            name: "t".into(),
            topic_id,
        };
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id,
            replicas: vec![1, 2],
            isr: vec![1, 2],
            leader: 1,
            ..PartitionRecord::default()
        };
        let mut image = Image::default();
        for record in [broker.into(), topic.into(), partition.into()] {
            image.apply(&record, &mut Delta::default()).unwrap();
        }
        let timing = Timing {
            failure_timeout_ms: 10,
            retry_backoff_ms: 5,
        };
        let (mut outages, mut doubts) = (DirOutages::new(BrokerId(1), timing, 0), Doubts::new(BrokerId(1)));
        outages.failed(0, failed, vec![(topic_id, 0)]);
        outages.release_served(|_| false);
        assert_eq!(outages.step(10, &image, &[], &mut doubts), Command::Halt);
        outages.release_served(|_| true);
        assert_eq!(outages.step(10, &image, &[], &mut doubts), Command::Close);

        outages.closed(&[((topic_id, 0), None)]);
        outages.release_served(|_| true);
        assert_eq!(
            outages.step(10, &image, &[], &mut doubts),
            Command::Wait(5, Waiting::Probation(5))
        );

        // Its stale log may be found only now.
        let losses = outages.recovered(&image, failed, |_| Found::Log(Offset::ZERO));
        assert_eq!(losses.unwrap().len(), 1);
        assert_eq!(
            outages.step(20, &image, &[], &mut doubts),
            Command::Wait(SOON_MS, Waiting::Doubts(1))
        );
        outages.release_served(|_| true);
        assert_eq!(outages.step(20, &image, &[], &mut doubts), Command::Serve);

        // The other directory fails, and the image does not show that yet.
        let waits = Command::Wait(SOON_MS, Waiting::Failover);
        assert_eq!(outages.step(20, &image, &[other], &mut doubts), waits);
        outages.retry_later(20);
        assert_eq!(outages.step(100, &image, &[other], &mut doubts), waits);
        assert_eq!(outages.step(100, &image, &[], &mut doubts), Command::Reopen);
    }

    #[test]
    fn the_probation_of_a_flapping_directory_grows_until_it_has_been_steady() {
        let timing = Timing {
            failure_timeout_ms: 0,
            retry_backoff_ms: 5,
        };
        let mut outages = DirOutages::new(BrokerId(1), timing, 0);
        let pauses = [0, 0, 0, 0, 0, 0, STEADY_MS + 1].map(|now_ms| {
            outages.failed(now_ms, Uuid::ZERO, Vec::new());
            outages.pause_ms
        });
        assert_eq!(pauses, [5, 20, 80, 320, 1280, 1280, 5]);
    }
}
