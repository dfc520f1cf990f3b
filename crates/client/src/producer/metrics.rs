//! What a producer counts.

use std::time::Duration;

use ::metrics::{Counter, Histogram, counter, histogram};

use super::accumulator::Finished;
use super::batch::Batch;

/// A producer's cumulative statistics.
///
/// If a recorder for the `metrics` crate is installed when the producer is created, each batch or request
/// also updates these metrics, with the label `client_id`:
///
/// | Name | Type | Description |
/// |---|---|---|
/// | `kafka_producer_records_sent_total` | counter | records that were delivered |
/// | `kafka_producer_records_failed_total` | counter | records that failed |
/// | `kafka_producer_records_retried_total` | counter | records retried after a retriable error |
/// | `kafka_producer_bytes_sent_total` | counter | bytes of delivered records, before compression |
/// | `kafka_producer_batch_size_bytes` | histogram | bytes per batch, before compression |
/// | `kafka_producer_delivery_seconds` | histogram | time from a batch's first record to its delivery |
/// | `kafka_producer_requests_total` | counter | produce requests |
/// | `kafka_producer_request_seconds` | histogram | time from a request to its response or failure |
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerMetrics {
    /// The number of records delivered.
    pub records_sent: u64,
    /// The number of records that failed.
    pub records_failed: u64,
    /// The number of records retried.
    pub records_retried: u64,
    /// The number of batches delivered.
    pub batches_sent: u64,
    /// The total size of delivered batches in bytes, before compression.
    pub batch_bytes: u64,
    /// The size of the largest delivered batch in bytes, before compression.
    pub batch_bytes_max: u64,
    /// The number of batches that were split in half because the broker rejected them as too large.
    pub batches_split: u64,
    /// The number of produce requests sent.
    pub requests: u64,
    /// The total latency of requests that completed or failed.
    pub request_time: Duration,
    /// The maximum request latency.
    pub request_time_max: Duration,
    /// The total buffer memory for undelivered records, in bytes.
    pub buffer_total_bytes: u64,
    /// The unused buffer memory in bytes.
    pub buffer_available_bytes: u64,
}

impl ProducerMetrics {
    pub(super) fn delivered(&mut self, batch: &Batch) {
        let bytes = batch.bytes() as u64;
        self.records_sent += batch.len() as u64;
        self.batches_sent += 1;
        self.batch_bytes += bytes;
        self.batch_bytes_max = self.batch_bytes_max.max(bytes);
    }

    pub(super) fn requested(&mut self, took: Duration) {
        self.requests += 1;
        self.request_time += took;
        self.request_time_max = self.request_time_max.max(took);
    }
}

/// The handles of what [`ProducerMetrics`] lists.
pub(super) struct Hooks {
    sent: Counter,
    failed: Counter,
    pub(super) retried: Counter,
    bytes: Counter,
    batch_size: Histogram,
    delivery: Histogram,
    requests: Counter,
    request: Histogram,
}

impl Hooks {
    pub(super) fn new(client_id: &str) -> Hooks {
        let labels = [("client_id", client_id.to_owned())];
        Hooks {
            sent: counter!("kafka_producer_records_sent_total", &labels),
            failed: counter!("kafka_producer_records_failed_total", &labels),
            retried: counter!("kafka_producer_records_retried_total", &labels),
            bytes: counter!("kafka_producer_bytes_sent_total", &labels),
            batch_size: histogram!("kafka_producer_batch_size_bytes", &labels),
            delivery: histogram!("kafka_producer_delivery_seconds", &labels),
            requests: counter!("kafka_producer_requests_total", &labels),
            request: histogram!("kafka_producer_request_seconds", &labels),
        }
    }

    pub(super) fn finished(&self, Finished { batch, answer, .. }: &Finished) {
        let Ok(stored) = answer else {
            return self.failed.increment(batch.len() as u64);
        };
        self.sent.increment(batch.len() as u64);
        self.bytes.increment(batch.bytes() as u64);
        self.batch_size.record(batch.bytes() as f64);
        self.delivery.record(stored.at - batch.created());
    }

    pub(super) fn requested(&self, took: Duration) {
        self.requests.increment(1);
        self.request.record(took);
    }
}
