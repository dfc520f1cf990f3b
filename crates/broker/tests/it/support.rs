//! A broker on a folder and a port of its own.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use broker::Broker;
use broker::config::NodeConfig;
use broker::format::{FormatOptions, InitialControllers, format};
use storage::{Disk, RealDisk};
use tempfile::TempDir;
pub(crate) use testkit::{Client, api_versions_request, frame, framed};

/// A running broker; stopped when dropped.
pub(crate) struct Node {
    broker: Option<Broker>,
    config: NodeConfig,
    dir: TempDir,
}

impl Node {
    /// A broker with defaults and `more`.
    pub(crate) fn start(more: &[(&str, &str)]) -> Node {
        Node::formatted(more, InitialControllers::Standalone)
    }

    /// A broker whose controller is this node.
    pub(crate) fn another_broker(&self, id: &str, more: &[(&str, &str)]) -> Node {
        let controller = self.address_of("CONTROLLER").to_string();
        let own = [
            ("process.roles", "broker"),
            ("node.id", id),
            ("listeners", "PLAINTEXT://127.0.0.1:0"),
            ("controller.quorum.bootstrap.servers", &controller),
        ];
        Node::formatted(&[&own, more].concat(), InitialControllers::None)
    }

    fn formatted(more: &[(&str, &str)], initial_controllers: InitialControllers) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let settings = testkit::settings_in(&dir.path().join("data"), more);
        let config = NodeConfig::from_properties(settings).unwrap();
        let options = FormatOptions {
            initial_controllers,
            ..FormatOptions::standalone("test-cluster-of-one")
        };
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        format(&disk, &config, &options, broker::dispatch::now_ms()).unwrap();
        Node {
            broker: Some(Broker::start(config.clone()).unwrap()),
            config,
            dir,
        }
    }

    /// Stops the broker and starts it again on its data.
    pub(crate) fn restart(&mut self) {
        self.stop();
        self.broker = Some(Broker::start(self.config.clone()).unwrap());
    }

    pub(crate) fn broker(&self) -> &Broker {
        self.broker.as_ref().unwrap()
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn address_of(&self, listener: &str) -> SocketAddr {
        let listeners = self.broker.as_ref().unwrap().listeners();
        listeners
            .iter()
            .find(|bound| bound.name == listener)
            .unwrap()
            .address
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address_of("PLAINTEXT")
    }

    pub(crate) fn connect(&self) -> Client {
        Client::connect(self.address())
    }

    /// The broker is alive: a new connection is served.
    pub(crate) fn assert_alive(&self) {
        let versions = self.connect().api_versions();
        assert_eq!(versions.error_code, 0);
    }

    pub(crate) fn stop(&mut self) {
        if let Some(broker) = self.broker.take() {
            broker.stop();
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
    }
}
