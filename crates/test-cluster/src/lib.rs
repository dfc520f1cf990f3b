//! Real brokers for an application's tests, running in the test's process on in-memory disks.
//!
//! Nothing is mocked: groups, transactions, compaction and replication run the code of `gracchus server`, on
//! a simulated disk. Any Kafka client can connect over loopback. Nothing is written to a real disk.
//!
//! ```
//! use gracchus_test_cluster::TestCluster;
//!
//! let cluster = TestCluster::start()?;
//! assert!(cluster.bootstrap_servers().starts_with("127.0.0.1:"));
//! # Ok::<(), gracchus_test_cluster::ClusterError>(())
//! ```
//!
//! Every call blocks its thread, so clients on the same single-threaded runtime stall until it returns.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use broker::config::{ConfigErrors, NodeConfig};
use broker::format::{FormatError, FormatOptions, InitialControllers, format};
use broker::{Broker, StartError};
use socket2::{Domain, Socket, Type};
use storage::{Disk, SimDisk};

/// What differs from a server's defaults, since a test is short and small.
const FOR_TESTS: &[(&str, &str)] = &[
    ("controller.listener.names", "CONTROLLER"),
    ("num.network.threads", "1"),
    ("num.io.threads", "2"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "3"),
    ("transaction.state.log.num.partitions", "3"),
    ("share.coordinator.state.topic.num.partitions", "3"),
];

/// An error in starting a test cluster or one of its brokers.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// No loopback port is available.
    #[error("cannot reserve a port: {0}")]
    Port(#[from] std::io::Error),
    /// The configuration is invalid.
    #[error(transparent)]
    Settings(#[from] ConfigErrors),
    /// A new disk cannot be formatted with this configuration.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A node failed to start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The cluster has no broker with this id.
    #[error("broker {0} does not exist; broker ids start at 1, and a cluster needs at least one broker")]
    NoSuchBroker(i32),
}

/// A running in-process cluster, with broker ids starting at 1. Dropping it stops the brokers and discards
/// their data.
pub struct TestCluster {
    brokers: Vec<Node>,
    /// A node of its own, so that every broker may be stopped. After the brokers, which leave by it.
    _controller: Node,
}

impl TestCluster {
    /// Starts a cluster with one broker.
    pub fn start() -> Result<TestCluster, ClusterError> {
        TestCluster::start_with(1, &[])
    }

    /// Starts a cluster with `brokers` brokers and the given `server.properties` entries, such as
    /// `("num.partitions", "4")`.
    pub fn start_with(brokers: u8, settings: &[(&str, &str)]) -> Result<TestCluster, ClusterError> {
        if brokers == 0 {
            return Err(ClusterError::NoSuchBroker(1));
        }
        let port = Port::reserve()?;
        let quorum = port.address.to_string();
        // Without the topics of the coordinators there are no groups and no transactions.
        let (copies, in_sync) = (brokers.min(3).to_string(), if brokers < 3 { "1" } else { "2" });
        let fitting = [
            ("offsets.topic.replication.factor", copies.as_str()),
            ("transaction.state.log.replication.factor", &copies),
            ("transaction.state.log.min.isr", in_sync),
            ("share.coordinator.state.topic.replication.factor", &copies),
            ("share.coordinator.state.topic.min.isr", in_sync),
        ];
        let settings = [&fitting[..], settings].concat();
        let node = |id: u8, port: Port| Node::start(id, port, &quorum, &settings);
        let controller = node(0, port)?;
        let brokers = (1..=brokers).map(|id| node(id, Port::reserve()?));
        Ok(TestCluster {
            brokers: brokers.collect::<Result<_, _>>()?,
            _controller: controller,
        })
    }

    /// Returns the value for `bootstrap.servers`. A broker keeps its address across a restart.
    pub fn bootstrap_servers(&self) -> String {
        let addresses = self.brokers.iter().map(|node| node.port.address.to_string());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Stops a broker with a controlled shutdown, which moves leadership to other brokers. Does nothing if it
    /// is not running.
    pub fn stop_broker(&mut self, id: i32) -> Result<(), ClusterError> {
        self.broker(id)?.stop();
        Ok(())
    }

    /// Restarts a stopped broker with the data on its disk. Does nothing if it is running.
    pub fn start_broker(&mut self, id: i32) -> Result<(), ClusterError> {
        self.broker(id)?.run()
    }

    fn broker(&mut self, id: i32) -> Result<&mut Node, ClusterError> {
        let place = usize::try_from(id).ok().and_then(|id| id.checked_sub(1));
        place
            .and_then(|place| self.brokers.get_mut(place))
            .ok_or(ClusterError::NoSuchBroker(id))
    }
}

impl fmt::Debug for TestCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TestCluster({})", self.bootstrap_servers())
    }
}

/// A port that the system gives to nobody else: bound, and not listened on, which the node's own listener allows on Linux.
struct Port {
    address: SocketAddr,
    _held: Option<Socket>,
}

impl Port {
    fn reserve() -> Result<Port, ClusterError> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket();
        Ok(Port {
            address: address.expect("a socket of IPv4 has such an address"),
            _held: platform::CAN_BIND_OVER_IDLE_SOCKET.then_some(socket),
        })
    }
}

struct Node {
    running: Option<Broker>,
    config: NodeConfig,
    disk: Arc<dyn Disk>,
    port: Port,
}

impl Node {
    /// Formats and starts a node; 0 is the controller.
    fn start(id: u8, port: Port, quorum: &str, settings: &[(&str, &str)]) -> Result<Node, ClusterError> {
        let (role, listener, initial_controllers) = match id {
            0 => ("controller", "CONTROLLER", InitialControllers::Standalone),
            _ => ("broker", "PLAINTEXT", InitialControllers::None),
        };
        let (id_text, listeners) = (id.to_string(), format!("{listener}://{}", port.address));
        // Only a name on the disk in memory. The real file system is asked how much room it has, and nothing is compacted
        // where that is not known.
        let folder = std::env::temp_dir().display().to_string();
        let own = [
            ("log.dirs", &*folder),
            ("process.roles", role),
            ("node.id", &id_text),
            ("listeners", &listeners),
            ("controller.quorum.bootstrap.servers", quorum),
        ];
        let all = FOR_TESTS.iter().chain(settings).chain(&own);
        let properties: BTreeMap<String, String> = all
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        let config = NodeConfig::from_properties(properties)?;
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(id.into()));
        let options = FormatOptions {
            initial_controllers,
            ..FormatOptions::standalone("test-cluster")
        };
        format(&disk, &config, &options, broker::dispatch::now_ms())?;
        let mut node = Node {
            running: None,
            config,
            disk,
            port,
        };
        node.run()?;
        Ok(node)
    }

    fn run(&mut self) -> Result<(), ClusterError> {
        if self.running.is_none() {
            let (disk, config) = (self.disk.clone(), self.config.clone());
            // A broker makes and drops runtimes as it starts, which a thread that is inside one may not.
            let started = std::thread::spawn(move || Broker::start_on(disk, config)).join();
            self.running = Some(started.unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        }
        Ok(())
    }

    fn stop(&mut self) {
        if let Some(broker) = self.running.take() {
            broker.stop();
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
    }
}
