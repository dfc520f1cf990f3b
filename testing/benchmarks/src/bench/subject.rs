//! Who takes part, and how each is started and ended.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fmt, fs};

use anyhow::{Context as _, Result, bail, ensure};
use clap::ValueEnum;
use harness::cluster::{Cluster, IDS};
use harness::node::{Node, fresh_dir, output_file};
use harness::ports::{free_port, is_free};
use harness::program::{Owned, Printed as _};
use harness::time::retry;
use serde::{Deserialize, Serialize};

use super::Bench;
use super::java::KAFKA;
use super::process::Stray;
use super::rows::{Row, Work};

/// So far above the port of Apache Kafka's broker is that of its controller.
const KAFKA_CONTROLLER: u16 = 101;
const TANSU: &str = harness::peer!("/tansu");
/// The longest start of a peer.
const START_MAX: Duration = Duration::from_secs(60);
/// Deleted topics leave the disk before the next row.
const SOON_DELETED: &str = "log.segment.delete.delay.ms=100";
/// Otherwise Apache Kafka deletes nothing in its first 30 s.
const NO_INITIAL_DELAY: &str = "log.initial.task.delay.ms=0";

/// Three replicas, of which two must be in the ISR.
const REPLICATED: [&str; 3] = [
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "offsets.topic.replication.factor=3",
];

/// A broker that takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Subject {
    /// Ours; acknowledges acks=all when it is on stable storage.
    GracchusDurable,
    /// Ours; leaves syncing to the kernel, as Apache Kafka does.
    GracchusPagecache,
    /// The build given by --previous, with fsync.
    PreviousDurable,
    /// The same in page cache mode.
    PreviousPagecache,
    /// The do-nothing broker, without syncing.
    Ceiling,
    /// The do-nothing broker with a sync before each acknowledgement.
    CeilingDurable,
    /// Apache Kafka 4.4.0 as it comes.
    Kafka,
    /// Apache Kafka 4.4.0 with a sync for each append.
    KafkaFlush,
    /// Tansu, which keeps everything in memory.
    Tansu,
}

impl Subject {
    pub(super) const ALL: [Subject; 9] = [
        Subject::GracchusDurable,
        Subject::GracchusPagecache,
        Subject::PreviousDurable,
        Subject::PreviousPagecache,
        Subject::Ceiling,
        Subject::CeilingDurable,
        Subject::Kafka,
        Subject::KafkaFlush,
        Subject::Tansu,
    ];

    /// For an earlier build, the same mode of the current one.
    pub(super) fn successor(self) -> Option<Subject> {
        match self {
            Subject::PreviousDurable => Some(Subject::GracchusDurable),
            Subject::PreviousPagecache => Some(Subject::GracchusPagecache),
            _ => None,
        }
    }

    /// The binary of a build of Gracchus, and the setting of its mode.
    fn build(self, bench: &Bench) -> Result<(&Path, &'static str)> {
        let binary = match self.successor() {
            Some(_) => bench
                .previous
                .as_ref()
                .context("give the earlier build with --previous")?,
            None => &bench.binary,
        };
        match self.successor().unwrap_or(self) {
            Subject::GracchusPagecache => Ok((binary, "log.durability=pagecache")),
            _ => Ok((binary, "log.durability=fsync")),
        }
    }

    /// What it promises when it acknowledges acks=all.
    pub(super) fn promise(self) -> &'static str {
        match self {
            Subject::GracchusDurable | Subject::PreviousDurable | Subject::CeilingDurable => {
                "on stable storage; a power cut loses nothing"
            }
            Subject::KafkaFlush => "on stable storage",
            Subject::GracchusPagecache | Subject::PreviousPagecache | Subject::Ceiling | Subject::Kafka => {
                "in the page cache; a power cut loses what was not yet written back"
            }
            Subject::Tansu => "in the memory of the process; its end loses everything",
        }
    }

    /// A Java virtual machine gets faster for so many records; with a sync for each append that takes too long. The
    /// others need fewer, and get as many as leave memory and page cache in the same state.
    pub(super) fn warm_up_records(self) -> u64 {
        match self {
            Subject::Kafka => 15_000_000,
            _ => 3_000_000,
        }
    }

    /// Why it cannot take a row, if so.
    pub(super) fn refuses(self, row: &Row) -> Option<&'static str> {
        match (self, &row.work) {
            (Subject::Ceiling | Subject::CeilingDurable, Work::Java(_)) => {
                Some("the ceiling does not speak the versions that Java's clients ask for")
            }
            _ => None,
        }
    }

    /// Starts it on a fresh directory, with more settings in the form of server.properties for those that read it.
    pub(super) fn start(self, bench: &Bench, settings: &[&str]) -> Result<Running> {
        let dir = fresh_dir(&bench.home.join(self.to_string()))?;
        match self {
            Subject::GracchusDurable
            | Subject::GracchusPagecache
            | Subject::PreviousDurable
            | Subject::PreviousPagecache => {
                let node = self.prepare(bench, &dir, settings)?;
                Running::gracchus(self, dir, node)
            }
            Subject::Kafka | Subject::KafkaFlush => Running::kafka(self, dir, settings),
            Subject::Ceiling | Subject::CeilingDurable => self.start_ceiling(bench, 1),
            Subject::Tansu => {
                let binary = Command::new(TANSU).printed().context("no Tansu")?;
                Running::process(self, dir, |port| {
                    let url = format!("tcp://127.0.0.1:{port}");
                    let mut command = Command::new(binary.trim());
                    command.env("RUST_LOG", "warn").arg("broker");
                    command.args(["--listener-url", &url, "--advertised-listener-url", &url]);
                    command.args(["--storage-engine", "memory://tansu/"]);
                    command
                })
            }
        }
    }

    /// Starts three combined nodes of Gracchus or Apache Kafka.
    pub(super) fn start_three(self, bench: &Bench) -> Result<Running> {
        let dir = fresh_dir(&bench.home.join(format!("{self}-cluster")))?;
        let settings = [&REPLICATED[..], &[SOON_DELETED]].concat();
        let (cluster, strays) = if self == Subject::Kafka {
            let cluster = Cluster::start_kafka(&bench.binary, &dir, &settings)?;
            let strays = IDS
                .iter()
                .map(|id| Stray::started(&dir.join(format!("{id}.pid"))));
            (cluster, strays.collect::<Result<_>>()?)
        } else {
            let (binary, durability) = self.build(bench)?;
            (
                Cluster::start(binary, &dir, &[&[durability], &settings[..]].concat())?,
                Vec::new(),
            )
        };
        Ok(Running {
            subject: self,
            dir,
            bootstrap: cluster.bootstrap(),
            process: Process::Cluster(Box::new(cluster), strays),
        })
    }

    /// Starts a ceiling that keeps so many copies of each record.
    pub(super) fn start_ceiling(self, bench: &Bench, copies: u32) -> Result<Running> {
        let dir = fresh_dir(&bench.home.join(self.to_string()))?;
        let mut command = Command::new(bench.tools.join("ceiling"));
        command.arg("--dir").arg(dir.join("data"));
        command.args(["--copies", &copies.to_string()]);
        if self == Subject::CeilingDurable {
            command.arg("--durable");
        }
        Running::process(self, dir, |port| {
            command.args(["--port", port]);
            command
        })
    }

    /// A formatted node of ours that does not run yet.
    pub(super) fn prepare(self, bench: &Bench, dir: &Path, settings: &[&str]) -> Result<Node> {
        let (binary, durability) = self.build(bench)?;
        let all = [&[durability, SOON_DELETED], settings].concat();
        let node = Node::new(binary, dir, &dir.join("data"), &all)?;
        node.format()?;
        Ok(node)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            self.to_possible_value()
                .as_ref()
                .map_or("", |value| value.get_name()),
        )
    }
}

/// A broker that runs.
pub(super) struct Running {
    pub(super) subject: Subject,
    pub(super) dir: PathBuf,
    bootstrap: String,
    process: Process,
}

enum Process {
    Gracchus(Node),
    Kafka(Stray),
    Child(Owned),
    /// Apache Kafka's nodes are no child processes, so their CPU time must be read before they end.
    Cluster(Box<Cluster>, Vec<Stray>),
}

impl Running {
    /// Starts a node that is a child of this program.
    pub(super) fn gracchus(subject: Subject, dir: PathBuf, mut node: Node) -> Result<Running> {
        node.start()?;
        Ok(Running {
            subject,
            dir,
            bootstrap: node.bootstrap().to_owned(),
            process: Process::Gracchus(node),
        })
    }

    fn kafka(subject: Subject, dir: PathBuf, settings: &[&str]) -> Result<Running> {
        let mut command = Command::new(KAFKA);
        command
            .env("KAFKA_HEAP", "-Xmx2g -Xms2g")
            .arg("start")
            .arg(&dir)
            .args(["1", &kafka_port()?.to_string(), SOON_DELETED, NO_INITIAL_DELAY]);
        if subject == Subject::KafkaFlush {
            command.arg("log.flush.interval.messages=1");
        }
        let log = dir.join("start.log");
        let status = command
            .args(settings)
            .stdout(output_file(&log)?)
            .stderr(output_file(&dir.join("start.err"))?)
            .status()?;
        if !status.success() {
            bail!("Apache Kafka did not start; see {}", dir.display());
        }
        Ok(Running {
            subject,
            bootstrap: fs::read_to_string(log)?.trim().to_owned(),
            process: Process::Kafka(Stray::started(&dir.join("1.pid"))?),
            dir,
        })
    }

    /// Starts a peer that is told its port, and waits until it listens.
    fn process(subject: Subject, dir: PathBuf, command: impl FnOnce(&str) -> Command) -> Result<Running> {
        let port = free_port()?;
        let log = output_file(&dir.join("broker.log"))?;
        let mut child = Owned::spawn(&mut command(&port.to_string()), log)?;
        let deadline = Instant::now() + START_MAX;
        while TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_err() {
            if let Some(status) = child.0.try_wait()? {
                bail!("{subject} ended while starting ({status}); see {}", dir.display());
            }
            ensure!(
                Instant::now() <= deadline,
                "{subject} does not listen after {START_MAX:?}"
            );
            std::thread::sleep(Duration::from_millis(5));
        }
        Ok(Running {
            subject,
            dir,
            bootstrap: format!("127.0.0.1:{port}"),
            process: Process::Child(child),
        })
    }

    /// The address clients start with.
    pub(super) fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// The process, the root of its tree.
    pub(super) fn pid(&self) -> Result<u32> {
        match &self.process {
            Process::Gracchus(node) => node.pid().context("the node runs"),
            Process::Kafka(stray) => Ok(stray.pid()),
            Process::Child(child) => Ok(child.0.id()),
            Process::Cluster(..) => bail!("a cluster has several processes"),
        }
    }

    /// The process of each node.
    pub(super) fn pids(&self) -> Result<Vec<u32>> {
        match &self.process {
            Process::Cluster(cluster, _) => cluster.pids(),
            _ => Ok(vec![self.pid()?]),
        }
    }

    /// The number of nodes, which is also the replication factor of every topic.
    pub(super) fn nodes(&self) -> u64 {
        match &self.process {
            Process::Cluster(..) => 3,
            _ => 1,
        }
    }

    /// Its nodes, if it has several.
    pub(super) fn cluster(&mut self) -> Result<&mut Cluster> {
        match &mut self.process {
            Process::Cluster(cluster, _) => Ok(cluster),
            _ => bail!("{} is a single node", self.subject),
        }
    }

    /// Whether it still runs.
    pub(super) fn is_alive(&mut self) -> bool {
        let exists = |pid: u32| Path::new(&format!("/proc/{pid}")).exists();
        match &mut self.process {
            Process::Gracchus(node) => node.is_running(),
            Process::Kafka(stray) => exists(stray.pid()),
            Process::Cluster(cluster, _) => cluster.pids().is_ok_and(|pids| pids.into_iter().all(exists)),
            Process::Child(child) => matches!(child.0.try_wait(), Ok(None)),
        }
    }

    /// Ends it; its directory stays.
    pub(super) fn stop(mut self) -> Result<()> {
        self.end(Ending::Clean)
    }

    /// Stops it and starts it again on what it left; the time from exec to its first answer.
    pub(super) fn restart(&mut self) -> Result<Duration> {
        self.end(Ending::Clean)?;
        self.start_again()
    }

    /// The same after SIGKILL.
    pub(super) fn kill_and_restart(&mut self) -> Result<Duration> {
        self.end(Ending::Kill)?;
        self.start_again()
    }

    fn start_again(&mut self) -> Result<Duration> {
        let begin = Instant::now();
        match &mut self.process {
            Process::Gracchus(node) => {
                node.launch()?;
                wait_for_answer(&self.bootstrap)?;
                Ok(begin.elapsed())
            }
            Process::Kafka(stray) => {
                let mut script = Command::new(KAFKA)
                    .arg("resume")
                    .arg(&self.dir)
                    .arg("1")
                    .spawn()?;
                wait_for_answer(&self.bootstrap)?;
                let elapsed = begin.elapsed();
                script.wait()?;
                *stray = Stray::started(&self.dir.join("1.pid"))?;
                Ok(elapsed)
            }
            Process::Cluster(..) => bail!("the nodes of a cluster restart one by one"),
            Process::Child(_) => bail!("{} keeps nothing that it could start again on", self.subject),
        }
    }

    fn end(&mut self, ending: Ending) -> Result<()> {
        match (&mut self.process, ending) {
            (Process::Gracchus(node), Ending::Clean) if node.pid().is_some() => node.stop().map(|_| ()),
            (Process::Gracchus(node), _) => node.kill(),
            (Process::Kafka(stray), _) => {
                stray.ends();
                let word = if ending == Ending::Clean { "stop" } else { "kill" };
                let mut script = Command::new(KAFKA);
                script.arg(word).arg(&self.dir).arg("1").printed().map(drop)
            }
            (Process::Cluster(cluster, strays), _) => {
                strays.iter().for_each(Stray::ends);
                IDS.into_iter().try_for_each(|id| cluster.kill(id))
            }
            // They have nothing to bring into safety.
            (Process::Child(child), _) => child.kill(),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // After `stop` and `kill` nothing is left to end; on the way out of an error this is all that can be done.
        let _ = self.end(Ending::Kill);
    }
}

/// A port for Apache Kafka whose controller finds one too.
fn kafka_port() -> Result<u16> {
    for _ in 0..100 {
        let port = free_port()?;
        let above = port.checked_add(KAFKA_CONTROLLER);
        if above.is_some_and(is_free) {
            return Ok(port);
        }
    }
    bail!("no two free ports {KAFKA_CONTROLLER} apart");
}

/// Asks for ApiVersions until there is an answer.
fn wait_for_answer(bootstrap: &str) -> Result<()> {
    retry(START_MAX, Duration::from_millis(1), || api_versions(bootstrap))
        .with_context(|| format!("no answer from {bootstrap}"))
}

/// One ApiVersions, version 0, and the length of its answer.
fn api_versions(bootstrap: &str) -> Result<()> {
    let mut stream = TcpStream::connect(bootstrap)?;
    stream.set_read_timeout(Some(START_MAX))?;
    stream.write_all(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff")?;
    Ok(stream.read_exact(&mut [0; 4])?)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    Clean,
    Kill,
}
