//! What a producer counts.

use std::time::Duration;

use ::metrics::{Counter, Histogram, counter, histogram};

use crate::producer::accumulator::Finished;
use crate::producer::batch::Batch;

/// What a producer did so far.
///
/// The recorder of the `metrics` crate that is installed when the producer is made is told too, once for each batch or
/// request, with the label `client_id`:
///
/// | Name | Kind | What |
/// |---|---|---|
/// | `kafka_producer_records_sent_total` | counter | records that were delivered |
/// | `kafka_producer_records_failed_total` | counter | records that failed |
/// | `kafka_producer_records_retried_total` | counter | records whose batch met an error that may pass |
/// | `kafka_producer_bytes_sent_total` | counter | bytes of delivered records, before compression |
/// | `kafka_producer_batch_size_bytes` | histogram | the same of each batch |
/// | `kafka_producer_delivery_seconds` | histogram | from a batch's first record to its delivery |
/// | `kafka_producer_requests_total` | counter | produce requests |
/// | `kafka_producer_request_seconds` | histogram | from a request to its answer or failure |
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerMetrics {
    /// Records that were delivered.
    pub records_sent: u64,
    /// Records that failed.
    pub records_failed: u64,
    /// Records that were sent again.
    pub records_retried: u64,
    /// Batches that were delivered.
    pub batches_sent: u64,
    /// Their bytes before compression.
    pub batch_bytes: u64,
    /// The bytes of the largest of them.
    pub batch_bytes_max: u64,
    /// Batches that were too large for the broker and were halved.
    pub batches_split: u64,
    /// Produce requests that were sent.
    pub requests: u64,
    /// How long those that were answered or given up took together.
    pub request_time: Duration,
    /// How long the longest of them took.
    pub request_time_max: Duration,
    /// The memory for records that are not delivered yet.
    pub buffer_total_bytes: u64,
    /// How much of it is free.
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
