//! A broker on a folder and a port of its own.
//!
//! Where `GRACCHUS_TEST_ZOOKEEPER` names an ensemble, that coordinates each cluster in place of its quorum.

use std::io::{BufRead as _, BufReader, Read as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use broker::Broker;
use broker::config::NodeConfig;
use broker::format::{FormatOptions, InitialControllers, format};
use model::ErrorCode;
use storage::{Disk, RealDisk};
use tempfile::TempDir;
use testkit::wait_until;
pub(crate) use testkit::{Client, api_versions_request, frame, framed, free_address};
use wire::Request;
use wire::messages::list_groups::ListGroupsRequest;
use wire::messages::list_transactions::ListTransactionsRequest;

/// Held while a child is started. Until it runs its program it has a copy of every socket of every test.
static CHILD_STARTS: Mutex<()> = Mutex::new(());

/// Runs a program that prints a line when it begins; all that it printed. No test starts a child but by this
/// or the next.
pub(crate) fn output_of(command: &mut Command) -> String {
    let starting = CHILD_STARTS.lock();
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let (mut output, mut told) = (BufReader::new(child.stdout.take().unwrap()), String::new());
    // `spawn` may return before the copies are closed.
    output.read_line(&mut told).unwrap();
    drop(starting);
    output.read_to_string(&mut told).unwrap();
    child.wait().unwrap();
    told
}

/// Starts a server.
pub(crate) fn spawn_listening(command: &mut Command) -> Child {
    let _starting = CHILD_STARTS.lock();
    let child = command.spawn().unwrap();
    let own = std::fs::read_link("/proc/self/exe").unwrap();
    wait_until(|| !std::fs::read_link(format!("/proc/{}/exe", child.id())).is_ok_and(|its| its == own));
    child
}

/// Waits until the sockets that were closed in this process are closed in its children too.
pub(crate) fn wait_for_closed_sockets() {
    drop(CHILD_STARTS.lock());
}

/// The answer; `None` where the connection is closed instead, or stays silent. So ends what a broker has passed on to a
/// controller that is deposed meanwhile. The next attempt needs another connection.
pub(crate) fn try_call<R: Request>(mut client: Client, version: i16, request: &R) -> Option<R::Response> {
    let correlation_id = client.send(version, request);
    let is_answered = client.socket.peek(&mut [0]).is_ok_and(|count| count > 0);
    is_answered.then(|| client.receive::<R>(version, correlation_id))
}

/// A running broker; stopped when dropped.
pub(crate) struct Node {
    broker: Option<Broker>,
    config: NodeConfig,
    dir: TempDir,
}

/// `zookeeper.connect` for a new cluster; empty where it is to have a quorum.
fn new_path() -> String {
    let ensemble = std::env::var("GRACCHUS_TEST_ZOOKEEPER").ok();
    let path = |servers| format!("{servers}/{}", broker::format::new_id().unwrap());
    ensemble.map(path).unwrap_or_default()
}

pub(crate) fn format_for(config: &NodeConfig, initial_controllers: InitialControllers) {
    let options = FormatOptions {
        initial_controllers: match config.quorum.zookeeper {
            Some(_) => InitialControllers::Configured,
            None => initial_controllers,
        },
        ..FormatOptions::standalone("test-cluster-of-one")
    };
    let disk: Arc<dyn Disk> = Arc::new(RealDisk);
    format(&disk, config, &options, broker::dispatch::now_ms()).unwrap();
}

impl Node {
    /// A broker with defaults and `more`.
    pub(crate) fn start(more: &[(&str, &str)]) -> Node {
        let path = new_path();
        let own = [("zookeeper.connect", &*path)];
        Node::formatted(&[&own, more].concat(), InitialControllers::Standalone)
    }

    /// A broker whose controller is this node.
    pub(crate) fn another_broker(&self, id: &str, more: &[(&str, &str)]) -> Node {
        let controller = self.address_of("CONTROLLER").to_string();
        let own = [
            ("process.roles", "broker"),
            ("node.id", id),
            ("listeners", "PLAINTEXT://127.0.0.1:0"),
            match &self.config.quorum.zookeeper {
                Some(ensemble) => ("zookeeper.connect", &ensemble.connect),
                None => ("controller.quorum.bootstrap.servers", &controller),
            },
        ];
        Node::formatted(&[&own, more].concat(), InitialControllers::None)
    }

    /// Nodes that are formatted with `--initial-controllers`, and know of each other by nothing else.
    pub(crate) fn quorum<const N: usize>() -> [Node; N] {
        Node::quorum_with("PLAINTEXT://127.0.0.1:0", &[])
    }

    /// The same with these listeners for clients, and `more`.
    pub(crate) fn quorum_with<const N: usize>(for_clients: &str, more: &[(&str, &str)]) -> [Node; N] {
        let addresses = [(); N].map(|()| free_address());
        let voter = |(id, address): (u8, SocketAddr)| format!("{id}@{address}:{}", model::Uuid([id; 16]));
        let voters: Vec<String> = (1..).zip(addresses).map(voter).collect();
        let path = new_path();
        let start = |place: usize| {
            let listeners = format!("{for_clients},CONTROLLER://{}", addresses[place]);
            let id = (place + 1).to_string();
            let own = [
                ("node.id", &*id),
                ("listeners", &*listeners),
                ("zookeeper.connect", &*path),
            ];
            Node::formatted(
                &[&own, more].concat(),
                InitialControllers::Given(voters.join(",")),
            )
        };
        // Each waits for a majority.
        std::thread::scope(|scope| {
            let starting: [_; N] = std::array::from_fn(|place| scope.spawn(move || start(place)));
            starting.map(|node| node.join().unwrap())
        })
    }

    /// A node with defaults and `more`, whose format is told of these controllers.
    pub(crate) fn formatted(more: &[(&str, &str)], initial_controllers: InitialControllers) -> Node {
        Node::prepared(more, |config| format_for(config, initial_controllers))
    }

    /// A node that formats itself.
    pub(crate) fn unformatted(more: &[(&str, &str)]) -> Node {
        Node::prepared(more, |_| {})
    }

    fn prepared(more: &[(&str, &str)], prepare: impl FnOnce(&NodeConfig)) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let mut settings = testkit::settings_in(&dir.path().join("data"), more);
        settings.retain(|key, text| key != "zookeeper.connect" || !text.is_empty());
        let config = NodeConfig::from_properties(settings).unwrap();
        prepare(&config);
        Node {
            broker: Some(Broker::start(config.clone()).unwrap()),
            config,
            dir,
        }
    }

    /// Stops the broker, starts it again on its data, and waits until its groups and transactions are loaded.
    pub(crate) fn restart(&mut self) {
        self.restart_loading();
        let mut client = self.connect();
        wait_until(|| {
            let groups = client.call(5, &ListGroupsRequest::default());
            let transactions = client.call(2, &ListTransactionsRequest::default());
            ![groups.error_code, transactions.error_code]
                .contains(&ErrorCode::CoordinatorLoadInProgress.code())
        });
    }

    /// The same with changed settings.
    pub(crate) fn restart_with(&mut self, changed: &[(&str, &str)]) {
        let mut settings = self.config.properties.clone();
        settings.extend(changed.iter().map(|&(key, value)| (key.into(), value.into())));
        self.config = NodeConfig::from_properties(settings).unwrap();
        self.restart();
    }

    /// The same, and from then on a slow write does not move the later ones to the request handlers, which may reorder them.
    pub(crate) fn restart_with_inline_writes(&mut self) {
        self.config.network.slow_write_ms = 600_000;
        self.restart();
    }

    /// The same, but its coordinators may still load.
    pub(crate) fn restart_loading(&mut self) {
        self.stop();
        self.broker = Some(Broker::start(self.config.clone()).unwrap());
    }

    /// Stops a node whose quorum goes on without it, and starts it on an empty disk.
    pub(crate) fn replace_disk(&mut self) {
        self.stop();
        std::fs::remove_dir_all(self.dir.path().join("data")).unwrap();
        format_for(&self.config, InitialControllers::None);
        self.restart();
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
            wait_for_closed_sockets();
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop();
    }
}
