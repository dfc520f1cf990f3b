//! Whom a fetcher asks: where it is, and how it counts.

use metadata::image::Broker;
use model::BrokerEpoch;
use node::follower::Counts;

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
        Some(Leader {
            address: format!("{host}:{}", endpoint.port),
            epoch: broker.epoch,
            counts: Counts::of(broker),
        })
    }
}
