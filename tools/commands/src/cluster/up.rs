//! `gracchus cluster up`: starts the nodes of a cluster on this machine, watches them, and stops them at Ctrl-C.
//!
//! It restarts nothing by itself: who tries out a fail-over wants to see it.

use std::fs::{File, TryLockError};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus};
use std::time::Duration;

use anyhow::Context as _;
use broker::config::NodeConfig;
use clap::Args;
use client::{Client, ClientConfig, ClientError, SettingTarget as _};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use gracchus_terminal::runtime::with_runtime;
use gracchus_terminal::signals::StopSignals;
use model::counted;
use rustix::process::{Pid, Signal};
use tokio::time::sleep;

use crate::connect::Connect;
use crate::local_cluster::folder::{self, DISKS_MAX, NODES_MAX};
use crate::local_cluster::node::Node;
use crate::local_cluster::secured::{Security, admin_file};
use crate::local_cluster::{FOLDER, server};

const NODES: u16 = 3;
const PORT: u16 = 9092;

/// How often processes and logs are looked at.
const TICK: Duration = Duration::from_millis(200);

/// How often, and how far apart, a process that is gone is asked how it ended.
const LAST_LOOKS: usize = 100;
const LAST_LOOK: Duration = Duration::from_millis(10);

/// Lines of the log that are shown of a node that did not start.
const LAST_WORDS: usize = 5;

#[derive(Debug, Args)]
pub struct UpArgs {
    /// Number of nodes, each a combined broker and controller [default: the existing nodes, or 3]
    #[arg(value_name = "NODES", value_parser = clap::value_parser!(u16).range(1..=i64::from(NODES_MAX)))]
    count: Option<u16>,
    /// Directory for all nodes; created if it does not exist
    #[arg(short, long, value_name = "DIR", default_value = FOLDER)]
    data_dir: PathBuf,
    /// Port of the first broker; other brokers use the next ports, controllers add 100 and consoles 200
    /// [default: 9092]
    #[arg(short, long)]
    port: Option<u16>,
    /// Number of log directories per node of a new cluster [default: 1]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..=i64::from(DISKS_MAX)))]
    disks: Option<u16>,
    /// Create the cluster with TLS, SCRAM, an authorizer and the super user admin, whose client properties are
    /// in DIR/secrets/admin.properties; inter-broker ports add 300
    #[arg(long)]
    secure: bool,
}

pub(crate) fn run(args: &UpArgs) -> anyhow::Result<()> {
    let nodes = args.nodes()?;
    let configs = folder::configs(&nodes)?;
    let _lock = lock(&args.data_dir)?;
    for (node, config) in nodes.iter().zip(&configs) {
        if node.running().is_none() {
            node.check_ports(config)?;
        }
    }
    folder::format_new(&args.data_dir)?;
    with_runtime(serve(&args.data_dir, &nodes, &configs))
}

impl UpArgs {
    /// The nodes that are there, or new ones.
    fn nodes(&self) -> anyhow::Result<Vec<Node>> {
        let known = folder::nodes(&self.data_dir)?;
        if known.is_empty() {
            let (count, port) = (self.count.unwrap_or(NODES), self.port.unwrap_or(PORT));
            let security = if self.secure {
                Security::Secured
            } else {
                Security::Plaintext
            };
            folder::check_ports(count, port, security)?;
            return folder::make(&self.data_dir, count, port, self.disks.unwrap_or(1), security);
        }
        let dir = self.data_dir.display();
        if self.secure && Security::of(&self.data_dir) == Security::Plaintext {
            let text = format!(
                "cannot apply --secure: {dir} already has a cluster that was created without it; specify \
                 another directory with -d, or see docs/operations/securing-an-existing-cluster.md"
            );
            return Err(Usage(text).into());
        }
        if self.count.is_some_and(|count| usize::from(count) != known.len()) {
            let text = format!(
                "{dir} already has a cluster of {}; omit the node count to reuse it (`gracchus cluster add` \
                 adds nodes), or specify another directory with -d",
                counted(known.len(), "node")
            );
            return Err(Usage(text).into());
        }
        let config = known.first().map(folder::config).transpose()?;
        let had = config.as_ref().map(|config| config.log_dirs.len());
        if let Some(disks) = self.disks.filter(|disks| had != Some(usize::from(*disks))) {
            let text = format!(
                "cannot apply --disks {disks}: {dir} already has a cluster with different log.dirs, set in \
                 each server.properties"
            );
            return Err(Usage(text).into());
        }
        if let Some(port) = self.port {
            let own = config.and_then(|config| Some(config.advertised.first()?.port));
            if own != Some(port) {
                let text = format!(
                    "cannot apply --port {port}: {dir} already has a cluster with different ports, set in \
                     each server.properties"
                );
                return Err(Usage(text).into());
            }
        }
        Ok(known)
    }
}

/// Runs the nodes until a signal comes.
async fn serve(dir: &Path, nodes: &[Node], configs: &[NodeConfig]) -> anyhow::Result<()> {
    let mut signals = StopSignals::listen()?;

    let servers: Vec<String> = configs.iter().filter_map(server).collect();
    let client = client(dir, &servers)?;
    let mut watched = Vec::new();
    for node in nodes {
        watched.push(Watched::start(node)?);
    }
    let mut ready = std::pin::pin!(all_serve(&client, nodes.len()));
    let mut is_ready = false;
    loop {
        tokio::select! {
            biased;
            _ = signals.stopped() => break,
            signed_in = &mut ready, if !is_ready => {
                is_ready = true;
                output::line(&servers.join(","))?;
                match nodes.len() {
                    1 => eprintln!("1 node is running; Ctrl-C stops it"),
                    count => eprintln!("{count} nodes are running; Ctrl-C stops them"),
                }
                let consoles = configs.iter().filter_map(|config| config.web.console.as_ref());
                let consoles = output::joined(consoles, ", ");
                if !consoles.is_empty() {
                    eprintln!("console: {consoles}");
                }
                if let Some(file) = admin_file(dir) {
                    explain_sign_in(&file, &servers, signed_in);
                }
            }
            () = sleep(TICK) => {
                follow(dir, &mut watched);
                let ended = look(&mut watched);
                if let Some(failed) = ended.filter(|_| !is_ready) {
                    let last_words = failed.last_words();
                    stop(&mut watched).await;
                    anyhow::bail!("{last_words}");
                }
            }
        }
    }
    follow(dir, &mut watched);
    stop(&mut watched).await;
    Ok(())
}

fn explain_sign_in(admin_file: &Path, servers: &[String], signed_in: Result<(), ClientError>) {
    let file = admin_file.display();
    eprintln!("connect with -b {} --command-config {file}", servers.join(","));
    match signed_in {
        Ok(()) => eprintln!("sign in to the console as admin, with the password in that file"),
        Err(error) => eprintln!("warning: {error}; if the password has changed, update {file}"),
    }
}

fn client(dir: &Path, servers: &[String]) -> anyhow::Result<Client> {
    let mut config = ClientConfig {
        client_id: "gracchus-cluster".to_owned(),
        ..ClientConfig::default()
    };
    let admin = Connect {
        command_config: admin_file(dir),
        ..Connect::default()
    };
    let properties = admin.in_file().context(
        "restore the super user's client properties, or start the nodes with `gracchus cluster start`",
    )?;
    for (key, value) in properties {
        if config.knows(&key) {
            config.apply(&key, &value)?;
        }
    }
    config.bootstrap_servers = servers.to_vec();
    Ok(Client::new(config)?)
}

/// Takes notice of the nodes that another terminal has added or removed.
fn follow(dir: &Path, watched: &mut Vec<Watched>) {
    let Ok(nodes) = folder::nodes(dir) else { return };
    watched.retain(|it| {
        let stays = it.pid.is_some() || nodes.iter().any(|node| node.id == it.node.id);
        if !stays {
            eprintln!("node {} was removed", it.node.id);
        }
        stays
    });
    for node in nodes {
        if watched.iter().all(|it| it.node.id != node.id)
            && let Some(pid) = node.running()
        {
            eprintln!("node {} was added", node.id);
            watched.push(Watched {
                node,
                child: None,
                pid: Some(pid),
                read_to: 0,
                is_stopping: false,
            });
        }
    }
}

/// Who has it runs the cluster: another one would end its nodes.
fn lock(folder: &Path) -> anyhow::Result<File> {
    let lock = File::create(folder.join("up.lock"))?;
    match lock.try_lock() {
        Ok(()) => Ok(lock),
        Err(TryLockError::WouldBlock) => {
            let text = format!(
                "{} is in use by another `gracchus cluster up`; stop that one with Ctrl-C",
                folder.display()
            );
            Err(Usage(text).into())
        }
        Err(TryLockError::Error(error)) => Err(error.into()),
    }
}

/// Waits until so many brokers serve, or one rejects the credentials.
async fn all_serve(client: &Client, count: usize) -> Result<(), ClientError> {
    loop {
        match client.describe_cluster().await {
            Ok(cluster) if cluster.nodes.iter().filter(|node| !node.is_fenced).count() >= count => {
                return Ok(());
            }
            Err(error @ ClientError::Authentication { .. }) => return Err(error),
            _ => {}
        }
        sleep(TICK).await;
    }
}

/// Tells what happened to each node since the last look; one that ended, if any did.
fn look(watched: &mut [Watched]) -> Option<Ended> {
    let mut ended = None;
    for node in watched {
        ended = node.look().or(ended);
    }
    ended
}

/// Has all nodes stop in order and waits for them; what they say meanwhile is still told.
async fn stop(watched: &mut [Watched]) {
    // What happened before is no stop.
    look(watched);
    for node in watched.iter_mut() {
        node.is_stopping = node.node.signal(Signal::TERM);
    }
    while watched.iter().any(|node| node.pid.is_some()) {
        look(watched);
        sleep(TICK).await;
    }
}

/// A node that is looked at now and then.
struct Watched {
    node: Node,
    /// Its process as far as it was started here: it has to be asked how it ended.
    child: Option<Child>,
    /// Its process at the last look.
    pid: Option<Pid>,
    /// How far its log was read.
    read_to: u64,
    is_stopping: bool,
}

/// A node whose process is gone.
struct Ended {
    node: Node,
    how: String,
}

impl Ended {
    fn last_words(&self) -> String {
        let log = std::fs::read(self.node.log()).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().rev().take(LAST_WORDS).collect();
        let lines: String = lines.iter().rev().map(|line| format!("\n  {line}")).collect();
        format!(
            "the cluster failed to start: node {} {}:{lines}",
            self.node.id, self.how
        )
    }
}

impl Watched {
    /// Starts the node, unless it runs already.
    fn start(node: &Node) -> anyhow::Result<Watched> {
        let read_to = std::fs::metadata(node.log()).map_or(0, |log| log.len());
        let child = match node.running() {
            Some(_) => None,
            None => Some(node.spawn()?),
        };
        // What is started here is not taken for another process until it has its name.
        let started = child
            .as_ref()
            .and_then(|child| Pid::from_raw(child.id().cast_signed()));
        Ok(Watched {
            node: node.clone(),
            pid: started.or_else(|| node.running()),
            child,
            read_to,
            is_stopping: false,
        })
    }

    fn look(&mut self) -> Option<Ended> {
        self.show_warnings();
        let id = self.node.id;
        let pid = self.node.running();
        let before = std::mem::replace(&mut self.pid, pid);
        let status = match before == pid {
            true => None,
            false => self.last_status(),
        };
        // Between two looks it may have ended and been started again.
        let ended = before.filter(|_| before != pid).map(|_| {
            let how = how_it_ended(status);
            match self.is_stopping {
                true => eprintln!("node {id} {how}"),
                false => eprintln!("node {id} {how}; restart it with `gracchus cluster start {id}`"),
            }
            Ended {
                node: self.node.clone(),
                how,
            }
        });
        if pid.is_some() && before != pid {
            eprintln!("node {id} was restarted");
            return None;
        }
        ended
    }

    /// How the process ended that was started here. Its files are let go of a little before it can be asked.
    fn last_status(&mut self) -> Option<ExitStatus> {
        let child = self.child.as_mut()?;
        let mut asked = (0..LAST_LOOKS).map(|_| {
            let status = child.try_wait().ok().flatten();
            if status.is_none() {
                std::thread::sleep(LAST_LOOK);
            }
            status
        });
        let status = asked.find_map(|status| status);
        if status.is_some() {
            self.child = None;
        }
        status
    }

    /// Shows the warnings and errors among the new whole lines of its log.
    fn show_warnings(&mut self) {
        let Ok(mut log) = std::fs::File::open(self.node.log()) else {
            return;
        };
        let mut new = Vec::new();
        if log.seek(SeekFrom::Start(self.read_to)).is_err() || log.read_to_end(&mut new).is_err() {
            return;
        }
        let whole = new
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |end| end + 1);
        self.read_to += whole as u64;
        let text = String::from_utf8_lossy(new.get(..whole).unwrap_or_default());
        for line in text.lines().filter(|line| is_warning(line)) {
            eprintln!("node {} | {line}", self.node.id);
        }
    }
}

/// Whether a line of a node's log is for a person: a time, the level, what happened. A line without a time is not the
/// log's, but the last word of a process.
fn is_warning(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let has_time = words
        .next()
        .is_some_and(|word| word.starts_with(|first: char| first.is_ascii_digit()));
    match has_time {
        true => matches!(words.next(), Some("WARN" | "ERROR")),
        false => !line.trim().is_empty(),
    }
}

fn how_it_ended(status: Option<ExitStatus>) -> String {
    use std::os::unix::process::ExitStatusExt as _;
    match status.map(|status| (status.code(), status.signal())) {
        Some((Some(0), _)) => "shut down cleanly".to_owned(),
        Some((Some(code), _)) => format!("exited with code {code}"),
        Some((None, Some(signal))) => format!("was killed by signal {signal}"),
        _ => "exited".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_nodes_log_warnings_are_shown_and_what_is_no_log() {
        assert!(is_warning("2026-12-17T21:30:00.000000Z  WARN something"));
        assert!(is_warning("2026-12-17T21:30:00.000000Z ERROR something"));
        assert!(is_warning("error: port 9092 is in use"));
        assert!(!is_warning(
            "2026-12-17T21:30:00.000000Z  INFO a WARN in the text"
        ));
        assert!(!is_warning(""));
    }

    #[test]
    fn a_cluster_that_is_there_keeps_its_size_and_its_ports() {
        let folder = tempfile::tempdir().unwrap();
        let args = |count, port| UpArgs {
            count,
            data_dir: folder.path().join("c"),
            port,
            disks: None,
            secure: false,
        };
        assert_eq!(args(Some(2), Some(9500)).nodes().unwrap().len(), 2);
        assert_eq!(args(None, None).nodes().unwrap().len(), 2);
        assert_eq!(args(Some(2), Some(9500)).nodes().unwrap().len(), 2);
        let refused = |count, port| args(count, port).nodes().unwrap_err().to_string();
        assert!(refused(Some(3), None).contains("has a cluster of 2 nodes"));
        assert!(refused(None, Some(9501)).contains("different ports"));
        let secured = UpArgs {
            secure: true,
            ..args(None, None)
        };
        assert!(
            secured
                .nodes()
                .unwrap_err()
                .to_string()
                .contains("cannot apply --secure")
        );
    }
}
