//! A partition that follows: what its fetcher does with it. Who asks the leader, and how, is not known here.

use std::sync::Arc;

use broker_runtime::clock::now_ms;
use bytes::Bytes;
use model::{BrokerId, Offset, TopicPartition, Uuid, is_internal};
use replication::{CutLoss, CutRefused, FollowRefused, FollowerPosition, Following, LeadersMarks};
use storage::{AppendError, EpochEnd, ReadError};

use super::Replicas;
use super::log_summary::Burst;
use super::partition::HostedPartition;
use super::waiting::{Wakes, wake};

/// Called when more of a followed partition is durable. Must neither wait nor ask for the partition.
pub(crate) type OnDurable = Arc<dyn Fn() + Send + Sync>;

/// What is to become of a log that its leader's does not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cut {
    /// Everything from an offset on goes.
    At(Offset),
    /// Everything goes, and the log begins anew there.
    RestartAt(Offset),
}

/// Logs the truncations of one fetch round: a line each for the first few, and a summary of the rest on drop.
/// A loss of committed records always gets its own line.
#[derive(Default)]
pub(crate) struct Truncations {
    leader: BrokerId,
    uncommitted: Burst,
}

impl Truncations {
    fn log(&mut self, name: &TopicPartition, asked: (Following, Offset), cut: Cut, loss: Option<CutLoss>) {
        let (Following { leader, leader_epoch }, from) = asked;
        self.leader = leader;
        let (Cut::At(to) | Cut::RestartAt(to)) = cut;
        let what = match cut {
            // Only an empty leader epoch was removed.
            Cut::At(to) if to >= from && loss.is_none() => return,
            Cut::At(to) => format!("truncated from offset {from} to {to}"),
            Cut::RestartAt(to) => {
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
            if let Err(error) = dir.checkpoint_log_starts() {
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

    /// Whether what a leader sends has to wait for room. What a full directory has left is for coordinators, the metadata
    /// and deletions (rule 110).
    pub(crate) fn lacks_room(&self) -> bool {
        self.dir().is_full() && !is_internal(&self.topic_partition().topic)
    }

    /// Appends what the leader sent in answer to a fetch from `asked_from`.
    pub(crate) fn append_fetched(
        self: &Arc<Self>,
        asked: (Following, Offset),
        records: &Bytes,
        marks: LeadersMarks,
    ) -> Result<(), FollowRefused> {
        let appended =
            self.with_files(|replica, woken| replica.append_fetched(asked, records, marks, now_ms(), woken));
        let appended = appended.unwrap_or(Err(FollowRefused::Overtaken));
        match &appended {
            Ok(Some(appended)) => self.fetched(appended),
            Err(FollowRefused::Log(AppendError::Disk(error))) => {
                self.dir().write_failed(self.topic_partition(), error);
            }
            _ => {}
        }
        appended.map(drop)
    }

    /// Cuts the log where the leader's has gone another way (rule 69). Waits for the disk.
    pub(crate) fn cut_diverging(
        &self,
        asked: (Following, Offset),
        leaders: EpochEnd,
        truncations: &mut Truncations,
    ) -> Result<(), CutRefused> {
        let offset = self.with(|replica, _| replica.diverges_at(leaders));
        self.cut(asked, Cut::At(offset.ok_or(CutRefused::Offline)?), truncations)
    }

    /// Cuts the log if it is as it was when its leader was asked, and says so loudly where records go that were committed (rule
    /// 74). Waits for the disk.
    pub(crate) fn cut(
        &self,
        asked: (Following, Offset),
        cut: Cut,
        truncations: &mut Truncations,
    ) -> Result<(), CutRefused> {
        let _stays = self.home.stay();
        let mut woken = Wakes::new();
        let done = self.dir().cut(self, asked, cut, &mut woken);
        wake(woken);
        match &done {
            Ok(loss) => {
                // A truncation inside a batch removes the whole batch.
                let cut = match (cut, self.bounds()) {
                    (Cut::At(_), Some((_, end))) => Cut::At(end),
                    _ => cut,
                };
                truncations.log(self.topic_partition(), asked, cut, *loss);
            }
            Err(CutRefused::Log(ReadError::Disk(error))) => {
                self.dir().write_failed(self.topic_partition(), error);
            }
            Err(_) => {}
        }
        done.map(drop)
    }
}
