//! What the services that the binary runs beside a node get of it: how to be its clients, and what only it knows of itself.
//!
//! The node knows nothing of them (`docs/design/services.md`).

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use broker_api::dispatch::{Node, Reporter};
use broker_cluster::metadata::Event;
use broker_config::secured::web::{Https, of_this_node};
use broker_config::{NodeConfig, Properties};
use broker_network::request::ListenerInfo;
use broker_network::request::clients::{Activity, Identity};
use broker_replicas::{AskRegistry, DirFacts, Repairs};
use broker_runtime::clock::now_ms;
use model::Uuid;
use transport::tls::rustls::ServerConfig;

use crate::exporter::Hour;

/// The TLS of the next connection.
type Certificate = Arc<dyn Fn() -> Arc<ServerConfig> + Send + Sync>;

/// A view into a node, which does not keep it alive: of one that has stopped it shows nothing.
#[derive(Clone)]
pub struct Inside {
    pub(crate) node: Weak<Node>,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) listeners: Vec<Arc<ListenerInfo>>,
}

/// How a broker's disks are at present.
#[derive(Debug, Default)]
pub struct Disks {
    /// Each log directory.
    pub dirs: Vec<DirFacts>,
    /// What the start found in each, and did about it.
    pub repairs: Vec<Repairs>,
    /// Bytes that the scrubbers have checked.
    pub checked_bytes: u64,
    /// Their passes over a directory.
    pub passes: u64,
    /// Segments that they have repaired.
    pub repaired: u64,
    /// Segments that are known to be damaged now.
    pub damaged: u64,
}

impl Inside {
    /// What the node was told at its start.
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    fn broker(&self) -> Option<Arc<Node>> {
        self.node.upgrade().filter(|node| node.broker.get().is_some())
    }

    fn running(&self) -> Arc<NodeConfig> {
        self.node
            .upgrade()
            .map_or_else(|| self.config.clone(), |node| node.running.config())
    }

    /// The settings of a client that is this node to the cluster. They hold its secrets.
    pub fn own_client(&self) -> Properties {
        self.of(&self.config.inter_broker_listener, of_this_node(&self.running()))
    }

    /// The settings of a client of a listener that is nobody yet.
    pub fn strangers_client(&self, listener: &str) -> Properties {
        let trust = self
            .node
            .upgrade()
            .map(|node| node.secured.of_strangers(&self.running(), listener));
        self.of(listener, trust.unwrap_or_default())
    }

    fn of(&self, listener: &str, mut settings: Properties) -> Properties {
        let bound = self.listeners.iter().find(|it| it.name == listener);
        let told = self.config.advertised.iter().find(|it| it.name == listener);
        if let Some((bound, told)) = bound.zip(told) {
            let port = if told.port == 0 {
                bound.address.port()
            } else {
                told.port
            };
            let server = match told.host.contains(':') {
                true => format!("[{}]:{port}", told.host),
                false => format!("{}:{port}", told.host),
            };
            settings.insert("bootstrap.servers".to_owned(), server);
            settings.insert("security.protocol".to_owned(), bound.protocol.name().to_owned());
        }
        settings
    }

    /// The node's certificate for `https`, the renewed one as soon as there is one.
    ///
    /// # Errors
    /// What is wrong with its keystore.
    pub fn certificate(&self) -> Result<Certificate, String> {
        let (https, node) = (Https::read(&self.running())?, self.node.clone());
        Ok(Arc::new(move || {
            https.current(node.upgrade().map(|it| it.running.config()).as_deref())
        }))
    }

    /// Says whom a broker asks for the topics with `confluent.*.schema.validation`. Until then their records are refused
    /// for the moment.
    pub fn ask_for_schemas(&self, ask: AskRegistry) {
        if let Some(node) = self.broker() {
            node.replicas().schema_ids.ask_of(ask);
        }
    }

    /// Notes how things went since the last look. It takes no lock of a partition.
    pub fn look(&self, hour: &mut Hour) {
        if let Some(node) = self.broker() {
            hour.look(&node);
            node.clients.expire(now_ms());
        }
    }

    /// Sets what writes the reports that clients request.
    pub fn serve_reports(&self, reporter: Reporter) {
        if let Some(node) = self.broker() {
            node.reporter.get_or_init(|| reporter);
        }
    }

    /// The latest fencings, elections and reassignments, the oldest first.
    pub fn events(&self) -> Vec<Event> {
        self.broker()
            .map(|node| node.metadata.events())
            .unwrap_or_default()
    }

    /// The clients of the last hour.
    pub fn clients(&self) -> Vec<(Identity, Activity)> {
        self.broker().map(|node| node.clients.list()).unwrap_or_default()
    }

    /// The name of a topic, unless it has been deleted.
    pub fn topic_name(&self, id: Uuid) -> Option<Arc<str>> {
        Some(self.broker()?.metadata.image().topics.by_id(id)?.name.clone())
    }

    /// It does not touch them, for one may hang.
    pub fn disks(&self) -> Disks {
        let Some(node) = self.broker() else {
            return Disks::default();
        };
        let scrubbing = &node.metrics.scrubbing;
        Disks {
            dirs: node.replicas().dir_facts(),
            repairs: node.replicas().repairs().to_vec(),
            checked_bytes: scrubbing.checked_bytes.load(Ordering::Relaxed),
            passes: scrubbing.passes.load(Ordering::Relaxed),
            repaired: scrubbing.repaired.load(Ordering::Relaxed),
            damaged: scrubbing.damaged.load(Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use broker_config::format::{FormatOptions, format};
    use storage::{Disk, RealDisk};
    use transport::tls::self_made;

    use super::*;
    use crate::Broker;

    fn start(dir: &std::path::Path, more: &[(&str, &str)]) -> Broker {
        let config = NodeConfig::from_properties(testkit::settings_in(dir, more)).unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        format(&disk, &config, &FormatOptions::standalone("cluster"), 0).unwrap();
        Broker::start(config).unwrap()
    }

    #[test]
    fn an_hour_has_what_happened_between_two_looks_and_forgets_the_oldest() {
        let dir = tempfile::tempdir().unwrap();
        let broker = start(dir.path(), &[]);
        let (inside, mut hour) = (broker.inside(), Hour::default());
        inside.look(&mut hour);
        let took = std::time::Duration::from_millis(3);
        broker
            .metrics()
            .requests
            .answered(wire::api::ApiKey::Produce, took);
        (0..2).for_each(|_| inside.look(&mut hour));
        let times: Vec<_> = hour.samples().map(|it| it.produce_p99_ms).collect();
        assert!(matches!(times[..], [Some(2.0..5.0), None]), "{times:?}");
        assert!(
            hour.samples()
                .all(|it| it.memory_bytes > Some(0.0) && it.bytes_in == Some(0.0))
        );
        (0..240).for_each(|_| inside.look(&mut hour));
        assert_eq!(
            hour.samples().filter(|it| it.produce_p99_ms.is_none()).count(),
            240
        );
        assert_eq!(hour.samples().count(), 240);
        assert_eq!(inside.disks().dirs[0].journal, "not needed yet");
        broker.stop();
    }

    #[test]
    fn strangers_get_no_key_of_the_node_and_https_gets_the_renewed_one() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("key.pem");
        let renew = || {
            let made = self_made(&["127.0.0.1".to_owned()]).unwrap();
            let next = dir.path().join("next");
            std::fs::write(&next, made.key_pem + &made.certificate_pem).unwrap();
            std::fs::rename(next, &file).unwrap();
            made.authority_pem
        };
        let more = [
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
            ),
            ("ssl.client.auth", "requested"),
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.location", file.to_str().unwrap()),
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.certificates", &renew()),
        ];
        let broker = start(&dir.path().join("data"), &more);
        let inside = broker.inside();
        let has = |settings: Properties| {
            ["ssl.truststore.certificates", "ssl.keystore.location"].map(|key| settings.contains_key(key))
        };
        assert_eq!(has(inside.own_client()), [true, true]);
        assert_eq!(has(inside.strangers_client("PLAINTEXT")), [true, false]);
        let current = inside.certificate().unwrap();
        let first = current();
        assert!(Arc::ptr_eq(&first, &current()));
        renew();
        assert!(!Arc::ptr_eq(&first, &current()));
        broker.stop();
    }
}
