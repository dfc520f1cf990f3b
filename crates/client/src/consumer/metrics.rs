//! What a consumer counts.

use std::collections::BTreeMap;
use std::time::Duration;

use ::metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use model::TopicPartition;

use super::positions::Positions;
use crate::error::ClientError;

/// A consumer's cumulative statistics.
///
/// If a recorder for the `metrics` crate is installed before the consumer is created, each fetch response
/// also updates these metrics, all with the label `client_id`:
///
/// | Name | Type | Description |
/// |---|---|---|
/// | `kafka_consumer_fetches_total` | counter | fetch requests that completed or failed |
/// | `kafka_consumer_fetch_errors_total` | counter | fetch requests that failed as a whole |
/// | `kafka_consumer_fetch_duration_seconds` | histogram | fetch latency, including the wait for records |
/// | `kafka_consumer_bytes_total` | counter | bytes of fetched batches, before decompression |
/// | `kafka_consumer_records_total` | counter | records returned to the application |
/// | `kafka_consumer_lag` | gauge | by `topic` and `partition`, in offsets; 0 once it is unassigned |
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerMetrics {
    /// The number of records returned to the application.
    pub records: u64,
    /// The total size of fetched batches in bytes.
    pub bytes: u64,
    /// The number of fetch requests that completed or failed.
    pub fetches: u64,
    /// The total fetch latency, including the time that brokers waited for records.
    pub fetch_time: Duration,
    /// The maximum fetch latency.
    pub fetch_time_max: Duration,
    /// The number of times that the consumer received an assignment after having no partitions.
    pub rebalances: u64,
    /// The total time spent without partitions while waiting for an assignment.
    pub rebalance_time: Duration,
}

impl ConsumerMetrics {
    pub(super) fn fetched(&mut self, took: Duration) {
        self.fetches += 1;
        self.fetch_time += took;
        self.fetch_time_max = self.fetch_time_max.max(took);
    }

    pub(super) fn joined(&mut self, took: Duration) {
        self.rebalances += 1;
        self.rebalance_time += took;
    }
}

/// The handles of the `metrics` crate, looked up once.
#[derive(Debug)]
pub(super) struct Instruments {
    client_id: String,
    fetches: Counter,
    errors: Counter,
    duration: Histogram,
    bytes: Counter,
    records: Counter,
    lags: BTreeMap<TopicPartition, Gauge>,
    /// The bytes and records that were told so far.
    told: (u64, u64),
}

impl Instruments {
    pub(super) fn new(client_id: &str) -> Instruments {
        let labels = [("client_id", client_id.to_owned())];
        Instruments {
            client_id: client_id.to_owned(),
            fetches: counter!("kafka_consumer_fetches_total", &labels),
            errors: counter!("kafka_consumer_fetch_errors_total", &labels),
            duration: histogram!("kafka_consumer_fetch_duration_seconds", &labels),
            bytes: counter!("kafka_consumer_bytes_total", &labels),
            records: counter!("kafka_consumer_records_total", &labels),
            lags: BTreeMap::new(),
            told: (0, 0),
        }
    }

    pub(super) fn fetched(&self, took: Duration, failure: Option<&ClientError>) {
        self.fetches.increment(1);
        self.errors.increment(failure.is_some().into());
        self.duration.record(took);
    }

    /// Tells what was counted since the last time, and the lags.
    pub(super) fn report(&mut self, counted: &ConsumerMetrics, positions: &Positions) {
        let (bytes, records) = std::mem::replace(&mut self.told, (counted.bytes, counted.records));
        self.bytes.increment(counted.bytes - bytes);
        self.records.increment(counted.records - records);
        self.lags.retain(|partition, gauge| {
            let stays = positions.contains(partition);
            if !stays {
                gauge.set(0.0);
            }
            stays
        });
        for (partition, position) in positions.iter() {
            let Some(lag) = position.lag() else {
                continue;
            };
            let gauge = self.lags.entry(partition.clone()).or_insert_with(|| {
                let labels = [
                    ("client_id", self.client_id.clone()),
                    ("topic", partition.topic.to_string()),
                    ("partition", partition.partition.to_string()),
                ];
                gauge!("kafka_consumer_lag", &labels)
            });
            gauge.set(lag as f64);
        }
    }
}
