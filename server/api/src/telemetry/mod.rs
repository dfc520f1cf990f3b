//! Metrics that clients push (KIP-714): who is asked for which, how often they may come, and their way to the collector.
//!
//! Nothing here is durable or known to another broker, and no client ever waits for the collector.

mod instances;
mod labels;
mod outbox;
mod subscriptions;

use std::sync::Arc;

use broker_config::NodeConfig;
use broker_runtime::clock::steady_ms;
use bytes::Bytes;
use metadata::image::Configs;
use model::Uuid;
use parking_lot::Mutex;
use wire::records::{CodecError, decompress};

use instances::Instances;
pub use outbox::Outbox;
pub(crate) use subscriptions::check_patterns;
use subscriptions::{Subscription, Subscriptions};

/// How many times `telemetry.max.bytes` a push may have with its labels: Java's client makes a resource of each metric,
/// and each resource gets all labels.
const LABELLED_FACTOR: usize = 8;

/// A client, as subscriptions select it and its metrics are labelled.
pub struct Sender {
    pub(crate) instance_id: Uuid,
    /// The id of the connection it speaks on.
    pub connection: u64,
    /// By the names of KIP-714.
    pub(crate) labels: Vec<(&'static str, String)>,
}

/// What a client pushes.
pub struct Push {
    pub(crate) subscription_id: i32,
    /// The client closes: this one may come early.
    pub(crate) is_last: bool,
    pub(crate) codec: i8,
    pub metrics: Bytes,
}

/// Why a client is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TelemetryError {
    /// Its interval has not passed.
    TooEarly,
    /// It has sent its last push already.
    Terminated,
    /// Its subscription has changed since it asked.
    UnknownSubscription,
    UnknownCodec,
    /// Above `telemetry.max.bytes`, as sent or decompressed.
    TooLarge,
    /// Not what the codec writes, or not OTLP.
    Malformed,
}

/// See the module.
pub struct Telemetry {
    max_bytes: usize,
    subscriptions: Mutex<Arc<Subscriptions>>,
    instances: Mutex<Instances>,
    /// `None` without a collector.
    pub outbox: Option<Arc<Outbox>>,
}

impl Telemetry {
    pub fn new(config: &NodeConfig) -> Telemetry {
        Telemetry {
            max_bytes: config.telemetry_max_bytes,
            subscriptions: Mutex::default(),
            instances: Mutex::default(),
            outbox: config.collector.as_ref().map(|_| Arc::default()),
        }
    }

    /// Tells a client what to push.
    pub(crate) fn subscribe(
        &self,
        configs: &Configs,
        sender: &Sender,
    ) -> Result<Subscription, TelemetryError> {
        let subscription = self.subscription(configs, sender);
        let (mut instances, now_ms) = (self.instances.lock(), steady_ms());
        instances
            .heard(sender.instance_id, &subscription, now_ms)
            .asks(sender.connection, now_ms)?;
        Ok(subscription)
    }

    /// Takes a push for the collector. The cheap checks come first: one that is early is never decompressed.
    pub fn push(&self, configs: &Configs, sender: &Sender, push: &Push) -> Result<(), TelemetryError> {
        let subscription = self.subscription(configs, sender);
        let codec = {
            let (mut instances, now_ms) = (self.instances.lock(), steady_ms());
            instances
                .heard(sender.instance_id, &subscription, now_ms)
                .pushes(push, now_ms)?
        };
        if push.metrics.len() > self.max_bytes {
            return Err(TelemetryError::TooLarge);
        }
        let is_wanted = !subscription.metrics.is_empty() && !push.metrics.is_empty();
        let Some(outbox) = self.outbox.as_ref().filter(|_| is_wanted) else {
            return Ok(());
        };
        let metrics = decompress(codec, &push.metrics, self.max_bytes).map_err(|error| match error {
            CodecError::TooLarge { .. } => TelemetryError::TooLarge,
            CodecError::UnknownCodec(_) | CodecError::Broken { .. } => TelemetryError::Malformed,
        })?;
        let limit = self.max_bytes.saturating_mul(LABELLED_FACTOR);
        outbox.put(labels::labelled(&metrics, &sender.labels, limit)?);
        Ok(())
    }

    /// How many clients are remembered.
    pub fn instance_count(&self) -> usize {
        self.instances.lock().count(steady_ms())
    }

    /// Patterns are compiled by the first request after a change, so that they never hold up the metadata.
    fn subscription(&self, configs: &Configs, sender: &Sender) -> Subscription {
        let mut known = self.subscriptions.lock();
        if !known.are_those_of(configs) {
            *known = Arc::new(Subscriptions::of(configs));
        }
        let subscriptions = known.clone();
        drop(known);
        subscriptions.select(sender)
    }
}
