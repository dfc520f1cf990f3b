//! A partition that follows: what its fetcher does with it. Who asks the leader, and how, is not known here.
//! Kafka: `Partition.appendRecordsToFollowerOrFutureReplica`.

use std::sync::Arc;

use broker_runtime::clock::now_ms;
use broker_runtime::log_limit::LogLimit;
use bytes::Bytes;
use model::{BrokerId, ErrorCode, Offset, TopicPartition, Uuid, is_internal};
use node::checkpoints::{Checkpoint, Checkpointed};
use node::follower::{FollowerLog, Problem};
use node::truncation::Truncation;
use replication::{CutLoss, CutRefused, FollowRefused, FollowerPosition, Following, LeadersMarks};
use storage::{AppendError, EpochEnd, ReadError, RemoteState};

use super::Replicas;
use super::log_summary::Burst;
use super::partition::HostedPartition;
use super::waiting::{Wakes, wake};

/// Called when more of a followed partition is durable. Must neither wait nor ask for the partition.
pub(crate) type OnDurable = Arc<dyn Fn() + Send + Sync>;

/// Logs the truncations of one fetch round: a line each for the first few, and a summary of the rest on drop.
/// A loss of committed records always gets its own line.
#[derive(Default)]
pub(crate) struct Truncations {
    leader: BrokerId,
    uncommitted: Burst,
}

impl Truncations {
    fn log(
        &mut self,
        name: &TopicPartition,
        asked: (Following, Offset),
        cut: Truncation,
        loss: Option<CutLoss>,
    ) {
        let (Following { leader, leader_epoch }, from) = asked;
        self.leader = leader;
        let (Truncation::To(to)
        | Truncation::RestartAt(to)
        | Truncation::Resume(_, &RemoteState { offset: to, .. })) = cut;
        let what = match cut {
            // Only an empty leader epoch was removed.
            Truncation::To(to) if to >= from && loss.is_none() => return,
            Truncation::To(to) => format!("truncated from offset {from} to {to}"),
            Truncation::Resume(..) => format!(
                "restarted at offset {to} (log end offset {from}), below which records are in remote storage,"
            ),
            Truncation::RestartAt(to) => {
                format!("truncated fully (log end offset {from}) and restarted at offset {to}")
            }
        };
        let line = format!("{name}: {what} to match leader {leader}, leader epoch {leader_epoch}");
        let (event, topic, partition) = ("log_truncated", &*name.topic, name.partition);
        let (from, to, leader, leader_epoch) = (from.0, to.0, leader.0, leader_epoch.0);
        match loss {
            Some(CutLoss { committed, .. }) => tracing::error!(
                event,
                topic,
                partition,
                from,
                to,
                leader,
                leader_epoch,
                high_watermark = committed.0,
                "{line}; committed records are lost: the high watermark was {committed}"
            ),
            None if self.uncommitted.admits(name) => {
                tracing::info!(event, topic, partition, from, to, leader, leader_epoch, "{line}");
            }
            None => tracing::debug!("{line}"),
        }
    }
}

impl Drop for Truncations {
    fn drop(&mut self) {
        let leader = self.leader;
        if let Some(rest) = self.uncommitted.rest() {
            let (event, count) = ("log_truncated_summary", rest.count());
            tracing::info!(event, count, "also truncated {rest} to match leader {leader}");
        }
    }
}

impl Replicas {
    /// Writes down where logs begin, in the directories where one has moved. Waits for the disk.
    pub(crate) fn note_log_starts(&self) {
        for dir in self.dirs.working() {
            if let Err(error) = dir.checkpoint(Checkpoint::LogStarts) {
                dir.write_problem("write of the log start offset checkpoint", &error);
            }
        }
    }

    /// A partition that is served here, by its topic's id.
    pub(crate) fn partition_by_id(&self, topic_id: Uuid, partition: i32) -> Option<Arc<HostedPartition>> {
        self.topics().partition(topic_id, partition)?.online().cloned()
    }
}

impl HostedPartition {
    /// Begins to be fetched for: `on_durable` is to tell the leader of finished syncs.
    pub(crate) fn begin_following(&self, on_durable: OnDurable) {
        self.set_on_durable(Some(on_durable));
    }

    /// Nobody fetches for it any more.
    pub(crate) fn end_following(&self) {
        self.set_on_durable(None);
    }

    /// Where its log stands; `None` when it does not follow.
    pub fn follower_position(&self) -> Option<FollowerPosition> {
        self.with(|replica, _| replica.follower_position()).flatten()
    }
}

/// A leader that denies a fetch denies every partition, at every retry.
static DENIALS: LogLimit = LogLimit::new();

/// A partition while a fetch response is applied to it.
pub(crate) struct FollowedPartition<'a> {
    pub(crate) partition: &'a Arc<HostedPartition>,
    pub(crate) truncations: &'a mut Truncations,
}

impl FollowerLog for FollowedPartition<'_> {
    fn append(
        &mut self,
        asked: (Following, Offset),
        records: &Bytes,
        marks: LeadersMarks,
    ) -> Result<(), FollowRefused> {
        let partition = self.partition;
        if !records.is_empty() {
            partition.make_room();
        }
        let appended = partition
            .with_files(|replica, woken| replica.append_fetched(asked, records, marks, now_ms(), woken));
        let appended = appended.unwrap_or(Err(FollowRefused::Overtaken));
        match &appended {
            Ok(Some(appended)) => partition.fetched(appended),
            Err(FollowRefused::Log(AppendError::Disk(error))) => {
                partition.dir().write_failed(partition.topic_partition(), error);
            }
            _ => {}
        }
        appended.map(drop)
    }

    fn diverges_at(&self, leaders: EpochEnd) -> Option<Offset> {
        self.partition.with(|replica, _| replica.diverges_at(leaders))
    }

    fn truncate(&mut self, asked: (Following, Offset), truncation: Truncation) -> Result<(), CutRefused> {
        let (partition, name) = (self.partition, self.partition.topic_partition());
        let _stays = partition.home.stay();
        let mut woken = Wakes::new();
        let done = partition.dir().truncate(partition, asked, truncation, &mut woken);
        wake(woken);
        match &done {
            Ok(loss) => {
                // A truncation inside a batch removes the whole batch.
                let truncation = match (truncation, partition.bounds()) {
                    (Truncation::To(_), Some((_, end))) => Truncation::To(end),
                    _ => truncation,
                };
                self.truncations.log(name, asked, truncation, *loss);
            }
            Err(CutRefused::Log(ReadError::Disk(error))) => partition.dir().write_failed(name, error),
            Err(_) => {}
        }
        done.map(drop)
    }

    /// What a full directory has left is for coordinators, metadata and deletions.
    fn lacks_room(&self) -> bool {
        self.partition.dir().is_full() && !is_internal(&self.partition.topic_partition().topic)
    }

    fn report(&mut self, following: Following, problem: Problem) {
        let name = self.partition.topic_partition();
        match problem {
            Problem::Error(Some(
                code @ (ErrorCode::ClusterAuthorizationFailed | ErrorCode::TopicAuthorizationFailed),
            )) => {
                if let Some(left_out) = DENIALS.permit() {
                    tracing::warn!(
                        left_out,
                        "{name}: leader {} denied the replica fetch ({}); check that all brokers have the same \
                         inter.broker.listener.name, and that this broker's principal is a super user",
                        following.leader,
                        code.name()
                    );
                }
            }
            Problem::Error(code) => {
                let error = code.map_or("unknown error code", ErrorCode::name);
                tracing::debug!("{name}: fetch from the leader failed: {error}");
            }
            Problem::Restarts(reason) => tracing::warn!("{name}: {reason}"),
            Problem::NotAppended(refused) => {
                tracing::warn!("{name}: cannot append the records fetched from the leader: {refused}");
            }
        }
    }
}
