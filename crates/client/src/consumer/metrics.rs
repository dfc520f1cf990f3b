//! What a consumer counts.

use std::collections::BTreeMap;
use std::time::Duration;

use ::metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use model::TopicPartition;

use crate::consumer::positions::Positions;
use crate::error::ClientError;

/// What a consumer did so far.
///
/// A recorder of the `metrics` crate that is installed before the consumer is made is told these with every answer to a
/// fetch, all with the label `client_id`:
///
/// | Name | Kind | |
/// |---|---|---|
/// | `kafka_consumer_fetches_total` | counter | requests answered or given up |
/// | `kafka_consumer_fetch_errors_total` | counter | those that failed as a whole |
/// | `kafka_consumer_fetch_duration_seconds` | histogram | waiting for records included |
/// | `kafka_consumer_bytes_total` | counter | bytes of batches, as they came |
/// | `kafka_consumer_records_total` | counter | records given out |
/// | `kafka_consumer_lag` | gauge | by `topic` and `partition`, in offsets; 0 once it is given up |
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerMetrics {
    /// Records that were given out.
    pub records: u64,
    /// Bytes of batches that were fetched.
    pub bytes: u64,
    /// Fetch requests that were answered or given up.
    pub fetches: u64,
    /// How long they took together, waiting for records included.
    pub fetch_time: Duration,
    /// How long the longest of them took.
    pub fetch_time_max: Duration,
    /// How often it got partitions of its group after it had none.
    pub rebalances: u64,
    /// How long it had none while it wanted some.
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
