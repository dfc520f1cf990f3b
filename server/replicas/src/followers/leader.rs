//! Whom a fetcher asks: where it is, and how it counts.

use metadata::image::{Broker, REPLICATION};
use model::BrokerEpoch;

/// How a leader counts what a follower has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Counts {
    /// By what the follower says is durable: ours.
    DurableEnd,
    /// By where the follower asks from: Apache Kafka's.
    FetchOffset,
}

/// See the module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Leader {
    /// `host:port`.
    pub(super) address: String,
    pub(super) counts: Counts,
    /// Which process.
    pub(super) epoch: BrokerEpoch,
}

impl Leader {
    /// `None` where the broker does not have that listener.
    pub(super) fn of(broker: &Broker, listener: &str) -> Option<Leader> {
        let endpoint = broker.endpoint(listener)?;
        let host = match endpoint.host.contains(':') {
            true => format!("[{}]", endpoint.host),
            false => endpoint.host.to_string(),
        };
        let is_ours = broker
            .features
            .get(REPLICATION)
            .is_some_and(|levels| levels.max >= 1);
        Some(Leader {
            address: format!("{host}:{}", endpoint.port),
            epoch: broker.epoch,
            counts: match is_ours {
                true => Counts::DurableEnd,
                false => Counts::FetchOffset,
            },
        })
    }
}
