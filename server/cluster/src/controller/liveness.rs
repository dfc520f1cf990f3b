//! Detects dead broker processes on the active controller (`docs/design/replication.md`). Kafka has no counterpart.
//!
//! A broker is dead when its heartbeat connection has closed and a listener that accepted a connection before refuses one.
//! Neither is enough alone: a broker closes the connection after a request timeout, and a firewall may always refuse the
//! controller. A timeout is no evidence.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use broker_config::NodeConfig;
use broker_network::peers::{Address, Peers};
use broker_network::request::{AtEnd, ConnectionInfo, Proof};
use metadata::image::{Broker, Endpoint};
use model::{BrokerEpoch, BrokerId};
use parking_lot::Mutex;
use transport::OpenOptions;

use super::host::Controller;
use super::open::ControllerThread;
use crate::metadata::MetadataCache;

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// Apache Kafka opens its listeners only once it is unfenced, so one failure does not end the search.
const SEARCHES_MAX: u32 = 5;
/// The pauses before the probes after a disconnection. A dying process may close its listener last.
const PAUSES_MS: [u64; 4] = [0, 10, 50, 200];

/// What is known about reaching one registration of a broker.
struct Reach {
    epoch: BrokerEpoch,
    searches: u32,
    /// A listener that has accepted a connection, and where: its name may have other addresses, which always refuse.
    address: Option<(String, SocketAddr)>,
}

/// Watches the heartbeat connections of this controller.
pub struct Liveness {
    config: Arc<NodeConfig>,
    controller: Controller,
    metadata: Arc<MetadataCache>,
    peers: Arc<Peers>,
    brokers: Mutex<BTreeMap<BrokerId, Reach>>,
}

impl Liveness {
    pub fn new(config: Arc<NodeConfig>, controller: &ControllerThread, peers: Arc<Peers>) -> Arc<Liveness> {
        Arc::new(Liveness {
            config,
            controller: controller.controller.clone(),
            metadata: controller.metadata.clone(),
            peers,
            brokers: Mutex::default(),
        })
    }

    /// A heartbeat has arrived on this connection.
    pub fn heartbeat(self: &Arc<Self>, connection: &ConnectionInfo, id: BrokerId, epoch: BrokerEpoch) {
        if !self.config.sessions.fast_failover
            || connection.proof == Proof::ThisNode
            || !self.controller.is_active()
        {
            return;
        }
        connection.at_end.get_or_init(|| {
            let this = Arc::downgrade(self);
            AtEnd::new(move || {
                if let Some(this) = this.upgrade() {
                    this.peers.run(this.clone().check(id, epoch));
                }
            })
        });
        let image = self.metadata.image();
        let Some(broker) = image.cluster.broker(id).filter(|it| it.epoch == epoch) else {
            return;
        };
        if self.begins_search(broker) {
            let addresses = candidates(broker, &self.config.inter_broker_listener);
            self.peers.run(self.clone().search(id, epoch, addresses));
        }
    }

    fn begins_search(&self, broker: &Broker) -> bool {
        let mut brokers = self.brokers.lock();
        if brokers.get(&broker.id).is_none_or(|it| it.epoch != broker.epoch) {
            let reach = Reach {
                epoch: broker.epoch,
                searches: 0,
                address: None,
            };
            brokers.insert(broker.id, reach);
        }
        let is_due = |it: &&mut Reach| {
            it.address.is_none() && it.searches < SEARCHES_MAX && (it.searches == 0 || !broker.fenced)
        };
        brokers
            .get_mut(&broker.id)
            .filter(is_due)
            .map(|it| it.searches += 1)
            .is_some()
    }

    /// Looks for an address that accepts connections.
    async fn search(self: Arc<Self>, id: BrokerId, epoch: BrokerEpoch, addresses: Vec<String>) {
        let mut found = None;
        for address in &addresses {
            if let Ok(accepted) = probe_options().probe(address).await {
                found = Some((address.clone(), accepted));
                break;
            }
        }
        let mut brokers = self.brokers.lock();
        let Some(reach) = brokers
            .get_mut(&id)
            .filter(|it| it.epoch == epoch && it.address.is_none())
        else {
            return;
        };
        reach.address = found;
        if reach.address.is_none() && reach.searches == SEARCHES_MAX {
            reach.searches += 1;
            tracing::info!(
                "cannot connect to broker {id} at {}; if its process dies, it is fenced only after \
                 broker.session.timeout.ms",
                addresses.join(" or ")
            );
        }
    }

    /// The heartbeat connection has closed: reports the broker if it is dead.
    async fn check(self: Arc<Self>, id: BrokerId, epoch: BrokerEpoch) {
        for pause_ms in PAUSES_MS {
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            let Some((listener, address)) = self.address_to_check(id, epoch) else {
                return;
            };
            if has_stopped_listening(&listener, address).await {
                // If the broker lives after all, the address must prove itself again.
                self.brokers.lock().remove(&id);
                return self.controller.broker_died(id, epoch);
            }
        }
    }

    fn address_to_check(&self, id: BrokerId, epoch: BrokerEpoch) -> Option<(String, SocketAddr)> {
        let (listener, address) = self
            .brokers
            .lock()
            .get(&id)
            .filter(|it| it.epoch == epoch)?
            .address
            .clone()?;
        let image = self.metadata.image();
        let broker = image
            .cluster
            .broker(id)
            .filter(|it| it.epoch == epoch && !it.fenced)?;
        // A listener can be removed from a running broker.
        let listeners = candidates(broker, &self.config.inter_broker_listener);
        (self.controller.is_active() && listeners.contains(&listener)).then_some((listener, address))
    }
}

/// The listeners to probe, the inter-broker one first. A dedicated controller may not know its name.
fn candidates(broker: &Broker, inter_broker_listener: &str) -> Vec<String> {
    let mut endpoints: Vec<_> = broker.endpoints.iter().collect();
    endpoints.sort_by_key(|it| *it.name != *inter_broker_listener);
    if broker.fenced {
        // Its listeners may still be closed, and a proxy in front of another one would be chosen for good.
        endpoints.truncate(1);
    }
    let address = |it: &Endpoint| Address {
        host: it.host.to_string(),
        port: it.port,
    };
    endpoints.into_iter().map(|it| address(it).to_string()).collect()
}

/// `accepted` is where `listener` was reached before. Its name may have moved to another address since.
async fn has_stopped_listening(listener: &str, accepted: SocketAddr) -> bool {
    is_refused(&accepted.to_string()).await && is_refused(listener).await
}

async fn is_refused(address: &str) -> bool {
    let probed = probe_options().probe(address).await;
    probed.is_err_and(|it| it.is_connection_refused())
}

fn probe_options() -> OpenOptions {
    OpenOptions {
        connection_setup_timeout: PROBE_TIMEOUT,
        ..OpenOptions::default()
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use metadata::{Delta, Image};
    use wire::internal::metadata_log::{BrokerEndpoint, RegisterBrokerRecord};

    use super::*;

    #[test]
    fn a_fenced_broker_is_probed_only_at_its_inter_broker_listener() {
        let probed = [false, true].map(|fenced| {
            let endpoint = |name: &str| BrokerEndpoint {
                name: name.into(),
                host: name.to_lowercase().as_str().into(),
                port: 9092,
                ..BrokerEndpoint::default()
            };
            let record = RegisterBrokerRecord {
                fenced,
                end_points: vec![endpoint("EXTERNAL"), endpoint("INTERNAL")],
                ..RegisterBrokerRecord::default()
            };
            let mut image = Image::default();
            image.apply(&record.into(), &mut Delta::default()).unwrap();
            candidates(image.cluster.broker(BrokerId(0)).unwrap(), "INTERNAL").join(" ")
        });
        assert_eq!(probed, ["internal:9092 external:9092", "internal:9092"]);
    }

    #[tokio::test]
    async fn a_broker_lives_while_its_name_or_its_known_address_accepts_connections() {
        let (open, closed) = (testkit::free_address(), testkit::free_address());
        let _listening = TcpListener::bind(open).unwrap();
        assert!(!has_stopped_listening(&open.to_string(), closed).await);
        assert!(!has_stopped_listening(&closed.to_string(), open).await);
        assert!(has_stopped_listening(&closed.to_string(), closed).await);
    }
}
