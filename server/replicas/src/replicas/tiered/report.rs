//! What metrics and DescribeLogDirs say about tiered storage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::TopicPartition;

use super::RemoteTraffic;
use crate::replicas::Replicas;
use crate::replicas::partition::HostedPartition;
use crate::replicas::table::Hosted;

/// The remote part of partitions that this broker leads.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemoteFigures {
    /// The size in the bucket; `None` until the manifest is loaded.
    pub bytes: Option<u64>,
    /// The number of remote segments.
    pub segments: usize,
    /// The size of the sealed segments that wait to be uploaded. It is known without the bucket.
    pub lag_bytes: u64,
    /// Their number.
    pub lag_segments: usize,
}

/// Why tiered storage does not work.
#[derive(Clone, Debug)]
pub struct RemoteError {
    /// `None` for the bucket as a whole.
    pub partition: Option<TopicPartition>,
    /// Names the request or the object.
    pub message: String,
}

/// The state of a broker's tiered storage.
#[derive(Debug, Default)]
pub struct RemoteReport {
    /// The partitions of each topic together.
    pub topics: BTreeMap<Arc<str>, (RemoteFigures, RemoteTraffic)>,
    /// The memory of the read cache.
    pub cache_bytes: usize,
    /// The reads that wait for a thread or for memory.
    pub queued_reads: usize,
    /// The idle share of the copiers, and of the readers.
    pub idle: [f64; 2],
    /// How long uploads and downloads have waited for their quotas.
    pub throttled: [Duration; 2],
}

impl HostedPartition {
    /// `None` unless this broker leads it and it is tiered.
    pub fn remote_figures(&self) -> Option<RemoteFigures> {
        let is_uploaded = self.config().log.tier?.mode == storage::TierMode::Copy;
        let lag = self.with(|replica, _| replica.is_leader().then(|| replica.log().upload_lag()))??;
        let (lag_segments, lag_bytes) = if is_uploaded { lag } else { (0, 0) };
        let view = self.tier.get().and_then(|tier| tier.state.lock().view.clone());
        Some(RemoteFigures {
            bytes: view.as_ref().map(|(_, view)| view.manifest.bytes()),
            segments: view.map_or(0, |(_, view)| view.manifest.segments().len()),
            lag_bytes,
            lag_segments,
        })
    }

    fn remote_error(&self) -> Option<String> {
        let tier = self.tier.get()?;
        let state = tier.state.lock();
        let of_reads = || {
            Some(
                tier.tiered
                    .read_errors
                    .lock()
                    .get(state.view.as_ref()?.1.dir.as_str())?
                    .message
                    .clone(),
            )
        };
        state.error.clone().or_else(of_reads)
    }
}

impl Replicas {
    /// The replicas of tiered topics, by topic.
    pub(super) fn tiered_partitions(&self) -> Vec<Arc<HostedPartition>> {
        let mut all = Vec::new();
        for topic in self.topics().iter() {
            let mut online = topic.partitions.values().filter_map(Hosted::online).peekable();
            if online.peek().is_some_and(|first| first.config().tier.is_some()) {
                all.extend(online.cloned());
            }
        }
        all
    }

    /// What is wrong with tiered storage on this broker.
    pub fn remote_errors(&self) -> Vec<RemoteError> {
        let of_bucket = self.tiering.error.lock().clone().map(|message| RemoteError {
            partition: None,
            message,
        });
        let partitions = self
            .tiering
            .running
            .get()
            .map(|_| self.tiered_partitions())
            .unwrap_or_default();
        let of_partitions = partitions.iter().filter_map(|it| {
            Some(RemoteError {
                message: it.remote_error()?,
                partition: Some(it.topic_partition().clone()),
            })
        });
        of_bucket.into_iter().chain(of_partitions).collect()
    }

    /// For metrics. The lag is reported even if the bucket has never responded.
    pub fn remote_report(&self) -> RemoteReport {
        let (mut report, running) = (RemoteReport::default(), self.tiering.running.get());
        for partition in self.tiered_partitions() {
            let (sum, _) = report
                .topics
                .entry(partition.topic_partition().topic.clone())
                .or_insert_with(|| {
                    let traffic = running
                        .zip(partition.config().tier.as_ref())
                        .map(|(it, tier)| it.bucket.traffic(&tier.location));
                    (RemoteFigures::default(), traffic.unwrap_or_default())
                });
            let own = partition.remote_figures().unwrap_or_default();
            sum.bytes = Some(sum.bytes.unwrap_or(0) + own.bytes.unwrap_or(0));
            sum.segments += own.segments;
            sum.lag_bytes += own.lag_bytes;
            sum.lag_segments += own.lag_segments;
        }
        report.idle = [1.0; 2];
        if let Some(tiered) = running {
            let ((copiers_idle, _), (readers_idle, jobs)) = (tiered.copiers.load(), tiered.readers.load());
            (report.idle, report.throttled) = ([copiers_idle, readers_idle], tiered.bucket.throttled());
            let cache = tiered.cache.lock();
            (report.cache_bytes, report.queued_reads) = (cache.used_bytes(), cache.queued() + jobs);
        }
        report
    }
}
