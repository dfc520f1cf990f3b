//! The process of a local cluster's node. It outlives its parent, and any terminal can find it through its PID file.

use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use broker::BindError;
use broker::config::NodeConfig;
use gracchus_terminal::output;
use rustix::process::{Pid, Signal, kill_process};

use super::folder;

/// The polling interval while waiting for a process.
const PAUSE: Duration = Duration::from_millis(50);
/// How many times to poll until a new process has its command line.
const NAME_LOOKS: usize = 200;
/// How many times to try a node's ports before starting it.
const PORT_LOOKS: usize = 100;

/// A node and where its files are.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) dir: PathBuf,
}

impl Node {
    pub(crate) fn new(id: i32, dir: PathBuf) -> Node {
        Node { id, dir }
    }

    pub(crate) fn properties(&self) -> PathBuf {
        self.dir.join("server.properties")
    }

    /// Where its log goes.
    pub(crate) fn log(&self) -> PathBuf {
        self.dir.join("node.log")
    }

    fn pid_file(&self) -> PathBuf {
        self.dir.join("pid")
    }

    /// Starts the node in its own process group, so that Ctrl-C does not reach it, and without the container variables.
    pub(crate) fn spawn(&self) -> anyhow::Result<Child> {
        let log = File::options().create(true).append(true).open(self.log());
        let log = log.with_context(|| format!("cannot write {}", self.log().display()))?;
        let mut command = Command::new(std::env::current_exe()?);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("KAFKA_") {
                command.env_remove(name);
            }
        }
        let mut child = command
            // Warnings are extracted from its log as text.
            .env_remove(gracchus_terminal::log_json::VARIABLE)
            .arg("server")
            .arg(self.properties())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()?;
        std::fs::write(self.pid_file(), child.id().to_string())?;
        // Its command line appears shortly after the fork; until then it would look dead.
        for _ in 0..NAME_LOOKS {
            if self.running().is_some() || child.try_wait()?.is_some() {
                break;
            }
            std::thread::sleep(PAUSE);
        }
        Ok(child)
    }

    /// The process, if it is running. A PID that another program has reused does not count.
    pub(crate) fn running(&self) -> Option<Pid> {
        let text = std::fs::read_to_string(self.pid_file()).ok()?;
        let pid = text.trim().parse().ok().filter(|pid: &i32| *pid > 0)?;
        Pid::from_raw(pid).filter(|pid| platform::current().has_argument(*pid, self.properties().as_os_str()))
    }

    /// Checks that its ports are free. A killed process may hold them briefly after it looks dead.
    pub(crate) fn check_ports(&self, config: &NodeConfig) -> Result<(), BindError> {
        let looks = if self.pid_file().exists() { PORT_LOOKS } else { 0 };
        once_free(config, looks, || std::thread::sleep(PAUSE))
    }

    /// Sends a signal, and returns whether the process was running.
    pub(crate) fn signal(&self, signal: Signal) -> bool {
        self.running()
            .is_some_and(|pid| kill_process(pid, signal).is_ok())
    }
}

fn once_free(config: &NodeConfig, looks: usize, mut pause: impl FnMut()) -> Result<(), BindError> {
    for _ in 0..looks {
        match broker::check_listeners(config) {
            Err(BindError::InUse { .. }) => pause(),
            checked => return checked,
        }
    }
    broker::check_listeners(config)
}

/// `cluster start`.
pub(crate) fn start(nodes: &[Node]) -> anyhow::Result<()> {
    for node in nodes {
        if node.running().is_some() {
            output::line(&format!("node {} is already running", node.id))?;
            continue;
        }
        node.check_ports(&folder::config(node)?)?;
        node.spawn()?;
        output::line(&format!(
            "started node {} (log: {}); it will be ready in a few seconds",
            node.id,
            node.log().display()
        ))?;
    }
    Ok(())
}

/// `cluster stop`: signals all nodes, then waits for them.
pub(crate) fn stop(nodes: &[Node]) -> anyhow::Result<()> {
    end(nodes, Signal::TERM, "stopped")
}

/// `cluster kill`.
pub(crate) fn kill(nodes: &[Node]) -> anyhow::Result<()> {
    end(nodes, Signal::KILL, "killed")
}

fn end(nodes: &[Node], signal: Signal, what: &str) -> anyhow::Result<()> {
    let processes: Vec<_> = nodes.iter().map(Node::running).collect();
    let signalled: Vec<_> = nodes.iter().map(|node| (node, node.signal(signal))).collect();
    for ((node, was_running), process) in signalled.into_iter().zip(processes) {
        while process.is_some_and(|process| platform::current().holds_resources(process)) {
            std::thread::sleep(PAUSE);
        }
        match was_running {
            true => output::line(&format!("{what} node {}", node.id))?,
            false => output::line(&format!("node {} was not running", node.id))?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local_cluster::secured::Security;

    #[test]
    fn a_port_that_is_held_a_moment_longer_is_waited_for() {
        let holder = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = holder.local_addr().unwrap().port();
        let dir = tempfile::tempdir().unwrap();
        let nodes = folder::make(dir.path(), 1, port, 1, Security::Plaintext).unwrap();
        let mut config = folder::config(&nodes[0]).unwrap();
        config.listeners.retain(|it| it.endpoint.port == port);
        let held = once_free(&config, 2, || {});
        assert!(matches!(held, Err(BindError::InUse { .. })));
        let mut holder = Some(holder);
        let pause = || {
            drop(holder.take());
            // A child that another test is just starting may still have the socket.
            std::thread::sleep(PAUSE);
        };
        once_free(&config, PORT_LOOKS, pause).unwrap();
    }
}
