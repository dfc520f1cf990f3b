//! The work on the metadata log, and the requests that this node sends to the quorum.

use std::collections::VecDeque;
use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use model::Offset;
use parking_lot::Mutex;
use wire::{Message, Writer};

use super::Metrics;
use super::page::Page;

/// What rates and averages cover.
const WINDOW: Duration = Duration::from_secs(60);
const BUCKET: Duration = Duration::from_secs(1);

/// Kafka's metric groups `raft-metrics` and `raft-channel-metrics`.
#[derive(Debug, Default)]
pub struct RaftMetrics {
    pub log: Mutex<LogActivity>,
    pub requests: Messages,
    pub responses: Messages,
}

/// The messages of one direction.
#[derive(Debug, Default)]
pub struct Messages {
    count: AtomicU64,
    bytes: AtomicU64,
}

impl Messages {
    /// Counts a message. Encoding it for its size is cheap, because the writer does not copy large payloads.
    pub fn record(&self, message: &impl Message, version: i16) {
        let mut writer = Writer::new();
        if message.encode(&mut writer, version).is_ok() {
            Metrics::add(&self.count, 1);
            Metrics::add(&self.bytes, writer.len() as u64);
        }
    }
}

/// Appends, fetches and commits of the last minute.
#[derive(Debug, Default)]
pub struct LogActivity {
    /// The end offset and the time of each append that is not committed yet.
    uncommitted: VecDeque<(Offset, Instant)>,
    /// By start time, the oldest first.
    buckets: VecDeque<(Instant, Bucket)>,
}

#[derive(Debug, Default)]
struct Bucket {
    appended: u64,
    fetched: u64,
    commits: u64,
    commit_latency_us: u64,
}

impl LogActivity {
    /// The leader has appended `records` records, which end at `end`.
    pub fn appended(&mut self, records: u64, end: Offset, at: Instant) {
        self.bucket(at).appended += records;
        self.uncommitted.push_back((end, at));
    }

    /// A follower or an observer has appended records from the leader.
    pub fn fetched(&mut self, records: u64, at: Instant) {
        self.bucket(at).fetched += records;
    }

    /// The leader has committed everything below `high_watermark`.
    pub fn committed(&mut self, high_watermark: Offset, now: Instant) {
        while let Some((_, at)) = self.uncommitted.pop_front_if(|(end, _)| *end <= high_watermark) {
            let bucket = self.bucket(now);
            bucket.commits += 1;
            bucket.commit_latency_us += now.duration_since(at).as_micros() as u64;
        }
    }

    /// This node does not lead. Another leader may commit other records at the offsets of its appends.
    pub fn forget_uncommitted(&mut self) {
        self.uncommitted.clear();
    }

    fn bucket(&mut self, now: Instant) -> &mut Bucket {
        if self
            .buckets
            .back()
            .is_none_or(|(start, _)| now >= *start + BUCKET)
        {
            self.buckets.retain(|(start, _)| now < *start + WINDOW);
            self.buckets.push_back((now, Bucket::default()));
        }
        let last = self.buckets.len() - 1;
        &mut self.buckets[last].1
    }

    /// Appended and fetched records per second, and the average commit latency in milliseconds.
    fn averages(&self, now: Instant) -> [f64; 3] {
        let sum = |of: fn(&Bucket) -> u64| {
            let recent = self.buckets.iter().filter(|(start, _)| now < *start + WINDOW);
            recent.map(|(_, bucket)| of(bucket)).sum::<u64>() as f64
        };
        [
            sum(|it| it.appended) / WINDOW.as_secs_f64(),
            sum(|it| it.fetched) / WINDOW.as_secs_f64(),
            sum(|it| it.commit_latency_us) / sum(|it| it.commits).max(1.0) / 1000.0,
        ]
    }
}

pub fn write(page: &mut Page, raft: &RaftMetrics) {
    let [append_rate, fetch_rate, commit_latency_ms] = raft.log.lock().averages(Instant::now());
    page.gauge(
        "kafka_server_raftmetrics_append_records_rate",
        "Metadata records per second that this node appended as the leader, over the last minute.",
        append_rate,
    );
    page.gauge(
        "kafka_server_raftmetrics_fetch_records_rate",
        "Metadata records per second that this node fetched from the leader, over the last minute.",
        fetch_rate,
    );
    page.gauge(
        "kafka_server_raftmetrics_commit_latency_avg",
        "Average milliseconds from the leader's append to its commit, over the last minute; 0 without commits.",
        commit_latency_ms,
    );
    page.counter(
        "kafka_server_raftchannelmetrics_request_total",
        "Raft requests that this node sent to controllers.",
        &raft.requests.count,
    );
    page.counter(
        "kafka_server_raftchannelmetrics_outgoing_byte_total",
        "Bytes of Raft requests sent, excluding headers.",
        &raft.requests.bytes,
    );
    page.counter(
        "kafka_server_raftchannelmetrics_response_total",
        "Raft responses that this node received from controllers.",
        &raft.responses.count,
    );
    page.counter(
        "kafka_server_raftchannelmetrics_incoming_byte_total",
        "Bytes of Raft responses received, excluding headers.",
        &raft.responses.bytes,
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_and_latencies_cover_the_last_minute() {
        let (mut log, start) = (LogActivity::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        log.appended(60, Offset(60), at(0));
        log.appended(30, Offset(90), at(4));
        log.committed(Offset(89), at(10));
        assert_eq!(log.averages(at(10)), [1.5, 0.0, 10.0]);
        log.committed(Offset(90), at(34));
        log.fetched(120, at(30_000));
        assert_eq!(log.averages(at(59_999)), [1.5, 2.0, 20.0]);
        assert_eq!(log.averages(at(60_000)), [0.0, 2.0, 0.0]);
        (100..1000).for_each(|second| log.fetched(3, at(second * 1000)));
        assert_eq!(log.averages(at(999_000)), [0.0, 3.0, 0.0]);
        assert_eq!(log.buckets.len(), 60);
    }

    #[test]
    fn an_append_of_a_lost_leadership_has_no_commit_latency() {
        let (mut log, start) = (LogActivity::default(), Instant::now());
        log.appended(60, Offset(60), start);
        log.forget_uncommitted();
        log.committed(Offset(60), start + BUCKET);
        assert_eq!(log.averages(start + BUCKET), [1.0, 0.0, 0.0]);
    }
}
