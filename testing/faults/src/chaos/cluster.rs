//! Three nodes that are brokers and controllers, each a process in a network namespace, on a disk of its own.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use harness::cluster::{self, IDS};
use harness::history::{Anomaly, Broken};
use harness::load::TOPICS;
use harness::minio::Minio;
use harness::node::Node;
use harness::ports::Addresses;
use harness::random::Random;
use rustix::process::Signal;

use super::clocks::Clocks;
use super::hang::Frozen;
use super::network::Network;
use super::throttle::Throttle;
use crate::power::Image;
use crate::tiered;

/// As many as outlive one.
pub(crate) const NODES: usize = 3;
/// After so long without a heartbeat others lead what a broker led.
pub(crate) const SESSION_MS: u64 = 3000;
/// Between two heartbeats of a broker.
pub(crate) const HEARTBEAT_MS: u64 = 700;

/// Of each disk. Below a gibibyte there would be no journal.
const MEBIBYTES: u32 = 2048;

/// Where the topics have their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Storage {
    Local,
    Tiered,
}

/// The nodes, their disks and links. Nodes are numbered from 0, and have the ids in [`IDS`].
pub(crate) struct Cluster {
    /// Before the nodes, so that it is dropped first.
    frozen: Option<Frozen>,
    // Dropped in this order.
    throttles: Vec<Throttle>,
    /// On ZooKeeper, a node that is cut off from clients is cut off from the ensemble too, which never loses power.
    pub(crate) nodes: cluster::Cluster,
    /// It listens where the clients are, so a node that is cut off from them has no bucket either.
    minio: Option<Minio>,
    clocks: Option<Clocks>,
    disks: Vec<Image>,
    pub(crate) network: Network,
    /// Nodes that stand still.
    paused: Vec<usize>,
    /// Nodes that ended by themselves.
    ended: Vec<Broken>,
    /// Nodes whose disk may have lost something by other means than power.
    pub(crate) damaged: Vec<usize>,
    /// When the last power cut happened.
    pub(crate) power_cut_ms: u64,
}

impl Cluster {
    /// Creates the disks under `home`, formats the nodes and starts them. `settings` are lines of server.properties.
    pub(crate) fn start(
        binary: &Path,
        home: &Path,
        settings: &[&str],
        clocks: Option<Clocks>,
        storage: Storage,
    ) -> Result<Cluster> {
        let network = Network::create(home)?;
        let minio = match (storage, network.addresses()) {
            (Storage::Tiered, Addresses::Subnet { gateway, .. }) => {
                Some(Minio::start(&home.join("minio"), format!("{gateway}:9000"))?)
            }
            _ => None,
        };
        let bucket = minio.as_ref().map(tiered::properties).unwrap_or_default();
        let mut cluster = Cluster {
            throttles: Vec::new(),
            frozen: None,
            nodes: cluster::Cluster::new(binary, home, network.addresses())?,
            minio,
            clocks,
            disks: Vec::new(),
            network,
            paused: Vec::new(),
            ended: Vec::new(),
            damaged: Vec::new(),
            power_cut_ms: 0,
        };
        // Timeouts are a third of the defaults: a round mostly waits for them.
        // Replicas are compared byte for byte, so none may compact: a truncation can roll `__consumer_offsets` on one alone.
        let shared = format!(
            "default.replication.factor=3\nmin.insync.replicas=2\n\
             offsets.topic.replication.factor=3\noffsets.topic.num.partitions=5\nlog.cleaner.min.compaction.lag.ms=86400000\n\
             broker.heartbeat.interval.ms={HEARTBEAT_MS}\nbroker.session.timeout.ms={SESSION_MS}\nreplica.lag.time.max.ms=10000\n\
             leader.imbalance.check.interval.seconds=10\nauto.create.topics.enable=false"
        );
        for (number, id) in IDS.into_iter().enumerate() {
            let dir = home.join(format!("node-{id}"));
            cluster.disks.push(Image::create(&dir, MEBIBYTES)?);
            let quorum = cluster.nodes.static_quorum(id, &IDS);
            let settings = [&[&*quorum, &*shared, &*bucket], settings].concat();
            let node = Node::with_id(id.try_into()?, binary, &dir, &cluster.data(number)?, &settings)?;
            let mut prefix = cluster.network.inside(number);
            prefix.extend(cluster.clocks.iter().flat_map(|clocks| clocks.words(number)));
            cluster.nodes.add(id, node.under(prefix));
            cluster.nodes.format(id, &[])?;
        }
        match cluster.start_missing()?.first() {
            Some(broken) => bail!("the cluster does not start: {broken}"),
            None => Ok(cluster),
        }
    }

    fn node(&mut self, number: usize) -> Result<&mut Node> {
        self.nodes.node(IDS[number])
    }

    fn disk(&self, number: usize) -> Result<&Image> {
        self.disks.get(number).context("no such disk")
    }

    /// The data directory of a node.
    pub(crate) fn data(&self, number: usize) -> Result<PathBuf> {
        Ok(self.disk(number)?.mount_point().join("data"))
    }

    /// The data directories of all nodes.
    pub(crate) fn data_of_all(&self) -> Result<Vec<PathBuf>> {
        (0..NODES).map(|number| self.data(number)).collect()
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self, numbers: &[usize]) -> Result<()> {
        numbers.iter().try_for_each(|number| self.node(*number)?.kill())
    }

    /// Has nodes stop in order, one after the other.
    pub(crate) fn stop(&mut self, numbers: &[usize]) -> Result<()> {
        numbers
            .iter()
            .try_for_each(|number| self.nodes.stop(IDS[*number]))
    }

    /// The power of all these nodes goes at one moment: none says anything after another lost it.
    pub(crate) fn cut_power(&mut self, numbers: &[usize]) -> Result<()> {
        let mut pids = Vec::new();
        for number in numbers {
            let node = self.node(*number)?;
            if node.is_running() {
                pids.extend(node.pid());
            }
        }
        let disks: Result<Vec<_>> = numbers.iter().map(|number| self.disk(*number)).collect();
        self.power_cut_ms = Image::cut_all(&disks?, &pids)?;
        for number in numbers {
            self.node(*number)?.kill()?;
            self.disk(*number)?.remount()?;
        }
        Ok(())
    }

    /// Nodes stand still, and their connections stay.
    pub(crate) fn pause(&mut self, number: usize) -> Result<()> {
        self.paused.push(number);
        self.node(number)?.signal(Signal::STOP)
    }

    /// Kills or pauses the bucket, and says which.
    pub(crate) fn strike_bucket(&mut self, random: &mut Random) -> Result<&'static str> {
        tiered::strike(self.minio.as_mut().context("the topics are not tiered")?, random)
    }

    /// What is wrong with the bucket at rest, if anything.
    pub(crate) fn check_bucket(&self) -> Option<Broken> {
        let checked = tiered::check_bucket(&self.nodes, TOPICS.len());
        let why = checked
            .inspect(|bytes| println!("  {bytes} bytes in the bucket, and no orphan"))
            .err()?;
        Some(Broken {
            anomaly: Anomaly::Bucket,
            what: format!("{why:#}"),
        })
    }

    /// Leaves no room on the disk of a node.
    pub(crate) fn fill_disk(&mut self, number: usize) -> Result<()> {
        self.disk(number)?.fill(0)
    }

    /// Lets the disk of a node take so many writes a second.
    pub(crate) fn slow_disk(&mut self, number: usize, writes: u32) -> Result<()> {
        let pid = self.node(number)?.pid().context("the node runs")?;
        let throttle = Throttle::set(
            &self.network.name(),
            pid,
            self.disk(number)?.mount_point(),
            writes,
        )?;
        self.throttles.push(throttle);
        Ok(())
    }

    /// Blocks every write to the disk of a node.
    pub(crate) fn hang_disk(&mut self, number: usize) -> Result<()> {
        self.frozen = Some(Frozen::freeze(self.disk(number)?.mount_point())?);
        Ok(())
    }

    /// Has the calendar clock of a node jump.
    pub(crate) fn skew_clock(&mut self, number: usize, seconds: i64) -> Result<()> {
        let pid = self.node(number)?.pid().context("the node runs")?;
        let is_loaded = std::fs::read_to_string(format!("/proc/{pid}/maps"))?.contains("libfaketime");
        let clocks = self.clocks.as_ref().filter(|_| is_loaded);
        clocks
            .context("a static binary takes no libfaketime: say --skewed-clocks 0")?
            .skew(number, seconds)
    }

    /// How much each node has logged.
    pub(crate) fn logged(&self) -> Result<Vec<usize>> {
        let length = |node: &Node| Ok(usize::try_from(node.log().metadata()?.len())?);
        self.nodes.iter().map(length).collect()
    }

    /// When the present controller began, in milliseconds since 1970, if that was after so much was logged: it gives every
    /// broker a whole session first.
    pub(crate) fn controller_began_ms(&self, logged: &[usize], now_ms: u64) -> Result<Option<u64>> {
        let mut latest = None;
        for (node, logged) in self.nodes.iter().zip(logged) {
            let log = std::fs::read(node.log())?;
            let began = String::from_utf8_lossy(log.get(*logged..).unwrap_or_default())
                .lines()
                .filter(|line| line.contains("this node is the active controller"))
                .filter_map(ms_of_day)
                .next_back();
            let ago = began.map(|began| (now_ms % DAY_MS + DAY_MS - began) % DAY_MS);
            latest = latest.max(ago.map(|ago| now_ms - ago));
        }
        Ok(latest)
    }

    /// Each fencing of one of the `alive` nodes as dead, after so much was logged.
    pub(crate) fn false_deaths(&self, logged: &[usize], alive: &[usize]) -> Result<Vec<Broken>> {
        let is_false = |line: &&str| {
            let names = |number: &usize| line.contains(&format!("fencing broker {}:", IDS[*number]));
            line.contains("(fast.failover.enable)") && alive.iter().any(names)
        };
        let lines = self.lines_after(logged)?;
        let deaths = lines.iter().map(String::as_str).filter(is_false);
        let broken = deaths.map(|line| Broken {
            anomaly: Anomaly::FalseDeath,
            what: line.to_owned(),
        });
        Ok(broken.collect())
    }

    /// Whether a node has recovered records from its journal, after so much was logged.
    pub(crate) fn has_replayed(&self, logged: &[usize]) -> Result<bool> {
        let is_replay = |line: &String| {
            line.contains("unclean shutdown: recovered") && !line.contains("replayed 0 bytes")
        };
        Ok(self.lines_after(logged)?.iter().any(is_replay))
    }

    pub(crate) fn lines_after(&self, logged: &[usize]) -> Result<Vec<String>> {
        let mut lines = Vec::new();
        for (node, logged) in self.nodes.iter().zip(logged) {
            let log = std::fs::read(node.log())?;
            let log = String::from_utf8_lossy(log.get(*logged..).unwrap_or_default());
            lines.extend(log.lines().map(str::to_owned));
        }
        Ok(lines)
    }

    /// Undoes all that failed, and waits until every node serves. Tells of nodes that ended by themselves.
    pub(crate) fn recover(&mut self) -> Result<Vec<Broken>> {
        self.network.heal()?;
        for number in std::mem::take(&mut self.paused) {
            if self.node(number)?.is_running() {
                self.node(number)?.signal(Signal::CONT)?;
            }
        }
        self.disks.iter().try_for_each(Image::make_room)?;
        self.throttles.clear();
        self.frozen = None;
        self.minio.iter_mut().try_for_each(Minio::resume)?;
        self.clocks.iter().try_for_each(Clocks::set_right)?;
        let mut broken = self.start_missing()?;
        broken.append(&mut self.ended);
        Ok(broken)
    }

    /// Stops a node in order and starts it again. What goes wrong on the way is told by the next [`Cluster::recover`].
    pub(crate) fn restart(&mut self, number: usize) -> Result<()> {
        self.stop(&[number])?;
        self.ended = self.recover()?;
        Ok(())
    }

    /// Has nodes that do not run work for a while with a scrubber that begins at once, and stops them again.
    pub(crate) fn scrub(&mut self) -> Result<Vec<Broken>> {
        for node in self.nodes.iter() {
            node.edit_properties(|file| format!("{file}{}\n", crate::scrub::SETTINGS.join("\n")))?;
        }
        let broken = self.recover()?;
        std::thread::sleep(std::time::Duration::from_secs(10));
        self.stop(&[0, 1, 2])?;
        Ok(broken)
    }

    pub(crate) fn is_running(&mut self, number: usize) -> bool {
        self.node(number).is_ok_and(Node::is_running)
    }

    /// Starts the nodes that do not run, without waiting for them.
    pub(crate) fn launch_missing(&mut self) -> Result<()> {
        for id in IDS {
            let node = self.nodes.node(id)?;
            if node.is_running() {
                continue;
            }
            if node.pid().is_some() {
                self.ended.push(Broken {
                    anomaly: Anomaly::Ended,
                    what: format!("see the end of {}", node.log().display()),
                });
            }
            node.launch()?;
        }
        Ok(())
    }

    /// Starts the nodes that do not run, and waits until all serve. Tells of those that do not; who has damaged files may refuse
    /// them, which neither a panic nor a start without an end is, and gets an empty disk.
    pub(crate) fn start_missing(&mut self) -> Result<Vec<Broken>> {
        self.launch_missing()?;
        let mut broken = Vec::new();
        let damaged = std::mem::take(&mut self.damaged);
        for (number, id) in IDS.into_iter().enumerate() {
            let Err(why) = self.node(number)?.wait_until_serving() else {
                continue;
            };
            let what = format!("node {id} does not serve: {why:#}");
            if damaged.contains(&number) && self.node(number)?.has_refused()? {
                println!("  {what}; it gets an empty disk");
                std::fs::remove_dir_all(self.data(number)?)?;
                self.nodes.format(id, &[])?.start()?;
            } else {
                broken.push(Broken {
                    anomaly: Anomaly::NotServing,
                    what,
                });
            }
        }
        Ok(broken)
    }
}

const DAY_MS: u64 = 86_400_000;

/// The time of a line that begins as `2026-12-17T21:30:00.000`.
fn ms_of_day(line: &str) -> Option<u64> {
    let part = |from: usize, to: usize| line.get(from..to)?.parse::<u64>().ok();
    let (hours, minutes) = (part(11, 13)?, part(14, 16)?);
    Some(((hours * 60 + minutes) * 60 + part(17, 19)?) * 1000 + part(20, 23)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_the_log_tells_its_time() {
        let line = "2026-12-17T21:30:05.012345Z  INFO this node is the active controller, in epoch 3";
        assert_eq!(ms_of_day(line), Some(77_405_012));
        assert_eq!(ms_of_day("error: port 9092 is in use"), None);
    }
}
