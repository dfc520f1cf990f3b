//! One broker process with its configuration file, directory and log.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::ports::free_port;
use crate::program::{Owned, Printed as _, append_to};

/// The id with which every node is formatted.
pub const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qg";
/// The line that harnesses wait for.
const READY: &str = "Kafka Server started";
/// The longest start that counts as a start.
const START_MAX: Duration = Duration::from_secs(60);
/// The longest graceful stop.
pub(crate) const STOP_MAX: Duration = Duration::from_secs(60);

/// A broker that this program starts and ends.
pub struct Node {
    binary: PathBuf,
    home: PathBuf,
    bootstrap: String,
    /// The words that the broker's command line stands behind, such as a profiler's.
    under: Vec<OsString>,
    /// What follows the file on that command line.
    flags: Vec<String>,
    child: Option<Owned>,
    /// Where the log of the present process begins.
    log_start: u64,
}

impl Node {
    /// Writes the configuration of a node under `home`, with its data in `data`; starts nothing. `settings` are lines of
    /// server.properties beyond the necessary ones, and win over them.
    pub fn new(binary: &Path, home: &Path, data: &Path, settings: &[&str]) -> Result<Node> {
        Node::with_id(0, binary, home, data, settings)
    }

    /// The same with another id than 0.
    pub fn with_id(id: u32, binary: &Path, home: &Path, data: &Path, settings: &[&str]) -> Result<Node> {
        let (port, controller_port) = (free_port()?, free_port()?);
        let mut text = format!(
            "process.roles=broker,controller\nnode.id={id}\ncontroller.listener.names=CONTROLLER\n\
             controller.quorum.voters={id}@127.0.0.1:{controller_port}\n\
             listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}\n\
             advertised.listeners=PLAINTEXT://127.0.0.1:{port}\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n\
             offsets.topic.replication.factor=1\ntransaction.state.log.replication.factor=1\n\
             share.coordinator.state.topic.replication.factor=1\n\
             group.initial.rebalance.delay.ms=0\nauto.create.topics.enable=true\nlog.dirs={}\n",
            data.display()
        );
        for setting in settings {
            text.push_str(setting);
            text.push('\n');
        }
        Node::with_properties(binary, home, format!("127.0.0.1:{port}"), &text)
    }

    /// A node with exactly this server.properties, whose client listener is at `bootstrap`.
    pub fn with_properties(binary: &Path, home: &Path, bootstrap: String, properties: &str) -> Result<Node> {
        fs::create_dir_all(home).with_context(|| format!("cannot make {}", home.display()))?;
        fs::write(home.join("server.properties"), properties)?;
        let binary = binary
            .canonicalize()
            .with_context(|| format!("no binary at {}", binary.display()))?;
        Ok(Node {
            binary,
            home: home.to_owned(),
            bootstrap,
            under: Vec::new(),
            flags: Vec::new(),
            child: None,
            log_start: 0,
        })
    }

    /// The same node, started behind the words of another program.
    pub fn under(mut self, words: Vec<OsString>) -> Node {
        self.under = words;
        self
    }

    /// The same node, always started with these flags.
    pub fn with_flags(mut self, flags: &[&str]) -> Node {
        self.flags = flags.iter().map(|&flag| flag.to_owned()).collect();
        self
    }

    /// From its next start on another program runs the node.
    pub fn hand_to(&mut self, binary: &Path) {
        binary.clone_into(&mut self.binary);
    }

    /// The address clients start with.
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// Whether its program is Apache Kafka.
    pub fn is_kafka(&self) -> bool {
        self.binary.ends_with("kafka-node")
    }

    /// The process, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(|child| child.0.id())
    }

    /// The configuration file; Apache Kafka takes it too.
    pub fn properties(&self) -> PathBuf {
        self.home.join("server.properties")
    }

    /// Rewrites the configuration file. The change takes effect at the next start.
    pub fn edit_properties(&self, edit: impl FnOnce(&str) -> String) -> Result<()> {
        let file = self.properties();
        Ok(fs::write(&file, edit(&fs::read_to_string(&file)?))?)
    }

    /// The file that takes everything the broker prints.
    pub fn log(&self) -> PathBuf {
        self.home.join("server.log")
    }

    /// Formats the data directory.
    pub fn format(&self) -> Result<()> {
        self.format_with(&[])
    }

    /// The same with more arguments.
    pub fn format_with(&self, arguments: &[&str]) -> Result<()> {
        Command::new(&self.binary)
            .args(["storage", "format", "--ignore-formatted", "-t", CLUSTER_ID, "-c"])
            .arg(self.properties())
            .args(arguments)
            .printed()
            .map(drop)
    }

    /// Starts the process without waiting for it to serve.
    pub fn launch(&mut self) -> Result<()> {
        let log = append_to(&self.log())?;
        self.log_start = log.metadata()?.len();
        let binary = self.binary.clone().into_os_string();
        let mut words = self.under.iter().chain([&binary]);
        let mut command = Command::new(words.next().unwrap_or(&binary));
        command
            .args(words)
            .arg("server")
            .arg(self.properties())
            .args(&self.flags);
        self.child = Some(Owned::spawn(&mut command, log)?);
        Ok(())
    }

    /// The same node, formatted and started.
    pub fn serving(mut self) -> Result<Node> {
        self.format()?;
        self.start()?;
        Ok(self)
    }

    /// Starts the process and waits until it says that it serves.
    pub fn start(&mut self) -> Result<()> {
        self.launch()?;
        self.wait_until_serving()
    }

    /// Waits until a process that was launched says that it serves.
    pub fn wait_until_serving(&mut self) -> Result<()> {
        // A virtual machine on busy processors is not what is judged.
        let most = START_MAX * if self.is_kafka() { 5 } else { 1 };
        let deadline = Instant::now() + most;
        loop {
            let fresh = &self.said()?;
            if String::from_utf8_lossy(fresh).contains(READY) {
                return Ok(());
            }
            let ended = self
                .child
                .as_mut()
                .map(|child| child.0.try_wait())
                .transpose()?
                .flatten();
            if let Some(status) = ended {
                self.child = None;
                bail!("the broker ended while starting ({status}): {}", tail(fresh));
            }
            if Instant::now() > deadline {
                bail!("the broker does not serve after {most:?}: {}", tail(fresh));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// Whether it has said that it serves since it was launched.
    pub fn serves(&self) -> Result<bool> {
        Ok(String::from_utf8_lossy(&self.said()?).contains(READY))
    }

    /// What it has logged since it was launched.
    fn said(&self) -> Result<Vec<u8>> {
        let mut log = fs::read(self.log())?;
        Ok(log.split_off(usize::try_from(self.log_start)?.min(log.len())))
    }

    /// Whether a start that did not come to serve has ended by its own decision.
    pub fn has_refused(&mut self) -> Result<bool> {
        Ok(!self.is_running() && !String::from_utf8_lossy(&self.said()?).contains("panicked"))
    }

    /// Ends the process at once (SIGKILL).
    pub fn kill(&mut self) -> Result<()> {
        self.child.take().map_or(Ok(()), |mut child| child.kill())
    }

    /// Sends the process a signal.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.pid().context("the broker is not running")?;
        let pid = Pid::from_raw(i32::try_from(pid)?).context("a process has an id")?;
        Ok(kill_process(pid, signal)?)
    }

    /// Asks the process to stop (SIGTERM) and waits for it.
    pub fn stop(&mut self) -> Result<ExitStatus> {
        self.signal(Signal::TERM)?;
        self.wait_for_end(STOP_MAX)
    }

    /// Waits for a process that was asked to stop.
    pub fn wait_for_end(&mut self, most: Duration) -> Result<ExitStatus> {
        let mut child = self.child.take().context("the broker is not running")?;
        child.wait_for(most, Duration::from_millis(20))?.with_context(|| {
            let log = self.log();
            format!(
                "the broker did not stop within {most:?} of SIGTERM; see {}",
                log.display()
            )
        })
    }

    /// Whether the process still runs.
    pub fn is_running(&mut self) -> bool {
        self.child
            .as_mut()
            .is_some_and(|child| matches!(child.0.try_wait(), Ok(None)))
    }
}

/// The end of a log, on one line, for an error message.
fn tail(log: &[u8]) -> String {
    let text = String::from_utf8_lossy(log);
    let lines: Vec<&str> = text.lines().rev().take(5).collect();
    lines.into_iter().rev().collect::<Vec<_>>().join(" | ")
}

/// An empty folder of that name.
pub fn fresh_dir(path: &Path) -> Result<PathBuf> {
    if path.exists() {
        fs::remove_dir_all(path).with_context(|| format!("cannot empty {}", path.display()))?;
    }
    fs::create_dir_all(path)?;
    Ok(path.canonicalize()?)
}

/// The files of a folder that have one of these extensions, by name: for segments the oldest first.
pub fn files_of(folder: &Path, extensions: &[&str]) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let mut files: Vec<PathBuf> = entries.map(|entry| Ok(entry?.path())).collect::<Result<_>>()?;
    files.retain(|file| {
        extensions
            .iter()
            .any(|it| file.extension() == Some(OsStr::new(it)))
    });
    files.sort();
    Ok(files)
}

/// A new file for a child's output.
pub fn output_file(path: &Path) -> Result<File> {
    File::create(path).with_context(|| format!("cannot write {}", path.display()))
}
