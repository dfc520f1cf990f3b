//! The process of one node of a cluster on this machine. It goes on without whoever started it; its number is in a file
//! beside its settings, so that any terminal can find it.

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

/// The pause between looks at a process that is to end.
const PAUSE: Duration = Duration::from_millis(50);
/// So often a new process is looked at until it has its name.
const NAME_LOOKS: usize = 200;
/// So often the ports of a node that is to start are tried.
const PORT_LOOKS: usize = 100;

/// A node and where its files are.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) id: i32,
    pub(super) dir: PathBuf,
}

impl Node {
    pub(super) fn new(id: i32, dir: PathBuf) -> Node {
        Node { id, dir }
    }

    pub(super) fn properties(&self) -> PathBuf {
        self.dir.join("server.properties")
    }

    /// Where its log goes.
    pub(super) fn log(&self) -> PathBuf {
        self.dir.join("node.log")
    }

    fn pid_file(&self) -> PathBuf {
        self.dir.join("pid")
    }

    /// Starts its process, in a group of its own: Ctrl-C is for who started it. Variables of a container would say the same
    /// of each node, and do not count.
    pub(super) fn spawn(&self) -> anyhow::Result<Child> {
        let log = File::options().create(true).append(true).open(self.log());
        let log = log.with_context(|| format!("cannot write {}", self.log().display()))?;
        let mut command = Command::new(std::env::current_exe()?);
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("KAFKA_") {
                command.env_remove(name);
            }
        }
        let mut child = command
            // Warnings are picked from its log as text.
            .env_remove(gracchus_terminal::log_json::VARIABLE)
            .arg("server")
            .arg(self.properties())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .process_group(0)
            .spawn()?;
        std::fs::write(self.pid_file(), child.id().to_string())?;
        // It gets its name a little after it has begun, and would be taken for gone until then.
        for _ in 0..NAME_LOOKS {
            if self.running().is_some() || child.try_wait()?.is_some() {
                break;
            }
            std::thread::sleep(PAUSE);
        }
        Ok(child)
    }

    /// The process, while it runs. A number that another program has by now is none.
    pub(super) fn running(&self) -> Option<Pid> {
        let text = std::fs::read_to_string(self.pid_file()).ok()?;
        let pid = text.trim().parse().ok().filter(|pid: &i32| *pid > 0)?;
        let line = std::fs::read(format!("/proc/{pid}/cmdline")).ok()?;
        let properties = self.properties();
        let mut arguments = line.split(|byte| *byte == 0);
        arguments
            .any(|argument| argument == properties.as_os_str().as_encoded_bytes())
            .then_some(())?;
        Pid::from_raw(pid)
    }

    /// Whether its ports are free. A process that somebody has killed has no name any more, and may hold them a moment longer.
    pub(super) fn check_ports(&self, config: &NodeConfig) -> Result<(), BindError> {
        let looks = if self.pid_file().exists() { PORT_LOOKS } else { 0 };
        once_free(config, looks, || std::thread::sleep(PAUSE))
    }

    /// Sends a signal; whether there was a process to take it.
    pub(super) fn signal(&self, signal: Signal) -> bool {
        self.running()
            .is_some_and(|pid| kill_process(pid, signal).is_ok())
    }
}

/// Whether a process may still have its ports and its folder. It loses its name with its first thread, and those with its last,
/// which may be waiting for a disk.
fn holds_on(process: Pid) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{}/status", process.as_raw_nonzero()));
    status.is_ok_and(|status| !(status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")))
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
pub(super) fn start(nodes: &[Node]) -> anyhow::Result<()> {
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

/// `cluster stop`: all at one time, and waits for them.
pub(super) fn stop(nodes: &[Node]) -> anyhow::Result<()> {
    end(nodes, Signal::TERM, "stopped")
}

/// `cluster kill`.
pub(super) fn kill(nodes: &[Node]) -> anyhow::Result<()> {
    end(nodes, Signal::KILL, "killed")
}

fn end(nodes: &[Node], signal: Signal, what: &str) -> anyhow::Result<()> {
    let processes: Vec<_> = nodes.iter().map(Node::running).collect();
    let signalled: Vec<_> = nodes.iter().map(|node| (node, node.signal(signal))).collect();
    for ((node, was_running), process) in signalled.into_iter().zip(processes) {
        while process.is_some_and(holds_on) {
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

    #[test]
    fn a_port_that_is_held_a_moment_longer_is_waited_for() {
        let holder = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = holder.local_addr().unwrap().port();
        let dir = tempfile::tempdir().unwrap();
        let nodes = folder::make(dir.path(), 1, port, 1).unwrap();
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
