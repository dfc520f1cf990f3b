//! Brokers for an application's tests: the nodes of the server, in this process, on disks in memory.
//!
//! Nothing is mocked: groups, transactions, compaction and replication are those of `gracchus server`, on the disk of its
//! simulator. Any Kafka client reaches them over the loopback. Nothing stays on a real disk.
//!
//! ```
//! use gracchus_test_cluster::TestCluster;
//!
//! let cluster = TestCluster::start()?;
//! assert!(cluster.bootstrap_servers().starts_with("127.0.0.1:"));
//! # Ok::<(), gracchus_test_cluster::ClusterError>(())
//! ```
//!
//! Every call blocks its thread until it is done: beside clients on a runtime of one thread, these stand still meanwhile.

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

/// Why a cluster, or one of its brokers, does not start.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// No port of the loopback is to be had.
    #[error("no port can be reserved: {0}")]
    Port(#[from] std::io::Error),
    /// A setting is wrong.
    #[error(transparent)]
    Settings(#[from] ConfigErrors),
    /// The settings do not fit a new disk.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// A node refuses to start.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The cluster has no broker of this id.
    #[error("there is no broker {0}; ids count from 1, and a cluster has at least one")]
    NoSuchBroker(i32),
}

/// Running brokers, with the ids from 1 on; stopped and forgotten when this is dropped.
pub struct TestCluster {
    brokers: Vec<Node>,
    /// A node of its own, so that every broker may be stopped. After the brokers, which leave by it.
    _controller: Node,
}

impl TestCluster {
    /// One broker.
    pub fn start() -> Result<TestCluster, ClusterError> {
        TestCluster::start_with(1, &[])
    }

    /// So many brokers, with settings as in a `server.properties`, such as `("num.partitions", "4")`.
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

    /// The value of `bootstrap.servers`. A broker keeps its address over a restart.
    pub fn bootstrap_servers(&self) -> String {
        let addresses = self.brokers.iter().map(|node| node.port.address.to_string());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Stops a broker in order, if it runs: others take over what it led.
    pub fn stop_broker(&mut self, id: i32) -> Result<(), ClusterError> {
        self.broker(id)?.stop();
        Ok(())
    }

    /// Starts a broker again on what its disk has, unless it runs.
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

/// A port that the system gives to nobody else: bound, and not listened on, which the node's own listener allows.
struct Port {
    address: SocketAddr,
    _held: Socket,
}

impl Port {
    fn reserve() -> Result<Port, ClusterError> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket();
        Ok(Port {
            address: address.expect("a socket of IPv4 has such an address"),
            _held: socket,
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
