//! `gracchus move` on three nodes of Apache Kafka with racks and a static quorum, under every kind of client.
//!
//! It goes forward step by step and takes each step back once, is interrupted and killed while replicas move, and at last goes
//! all the way back, to nodes with empty disks. Topics are made all the while. New nodes start from the files that it wrote.
//! What it has done is asked of the nodes and of other tools, not of the command.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use harness::node::output_file;
use harness::program::Printed as _;
use harness::rounds::Rounds;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::mixed::cluster::{Cluster, Kind, POLL_INTERVAL, TIMEOUT};
use crate::mixed::load::Load;
use crate::mixed::record;

/// From the id of a node of Apache Kafka to that of the one that replaces it.
const TWIN: i32 = 1000;
const TOPIC_EVERY: Duration = Duration::from_secs(5);
/// More are not made, however slow the machine is.
const TOPICS_MAX: usize = 30;
/// An operator's own throttle, which has to outlast those of the move.
const OWN_THROTTLE: &str = "follower.replication.throttled.replicas=7:7";
/// The exit code of what waits for somebody.
const LEFT_TO_SEE_TO: i32 = 3;

/// What is tried.
#[derive(Args)]
pub struct Options {
    /// The release of Apache Kafka.
    #[arg(long, default_value = "4.4.0", value_parser = ["4.3.1", "4.4.0"])]
    kafka: String,
    /// Go there and back without the single steps back.
    #[arg(long)]
    straight: bool,
    /// Run again what this binary has passed.
    #[arg(long)]
    restart: bool,
}

/// A cluster on its way.
struct Moving {
    cluster: Cluster,
    load: Load,
    began: Instant,
    runs: usize,
    topics: usize,
    last_topic: Instant,
}

/// An error is the first thing that was wrong.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let work = work.join("move");
    fs::create_dir_all(&work)?;
    let path = work.join("rounds.tsv");
    if options.restart {
        Rounds::clear(&path)?;
    }
    let (rounds, earlier) = Rounds::open(&path, binary)?;
    let manner = if options.straight {
        "straight"
    } else {
        "with steps back"
    };
    let name = format!("from Apache Kafka {} and back, {manner}:", options.kafka);
    if let Some(row) = earlier.iter().find(|row| row.starts_with(&name)) {
        println!("\t{row}");
        return Ok(true);
    }
    let home = work.join(&options.kafka);
    let cluster = Cluster::new(binary, &home, &options.kafka, 9000)?;
    let outcome = Moving::begin(cluster).and_then(|moving| moving.go(options));
    record(&rounds, &name, &home, outcome).map(|()| true)
}

fn retry<T>(attempt: impl FnMut() -> Result<T>) -> Result<T> {
    harness::time::retry(TIMEOUT, POLL_INTERVAL * 4, attempt)
}

/// Whose a node is, by its id in the cluster.
fn kind(id: i32) -> Kind {
    if id < TWIN { Kind::Theirs } else { Kind::Ours }
}

/// The ids that the nodes of a kind have in the cluster.
fn ids(kind: Kind) -> [i32; 3] {
    Kind::Theirs
        .ids()
        .map(|id| if kind == Kind::Ours { id + TWIN } else { id })
}

impl Moving {
    /// Apache Kafka as most run it: no file names a node that is to come.
    fn begin(mut cluster: Cluster) -> Result<Moving> {
        cluster.archive_classes()?;
        let voters = Kind::Theirs
            .ids()
            .map(|id| format!("{id}@{}", cluster.nodes.addresses.controller(id)));
        let release = cluster.version.rsplit_once('.').map_or("", |it| it.0).to_owned();
        for id in Kind::Theirs.ids() {
            cluster.launch_from(id, &format!("--release-version {release}"), &|usual| {
                let kept = usual
                    .lines()
                    .filter(|line| !line.starts_with("controller.quorum."));
                let kept = kept.collect::<Vec<_>>().join("\n");
                format!(
                    "{kept}\ncontroller.quorum.voters={}\nbroker.rack=r{id}\n",
                    voters.join(",")
                )
            })?;
        }
        cluster.nodes.wait_until_serving()?;
        let words =
            format!("--create --if-not-exists --topic ballast --partitions 1 --config {OWN_THROTTLE}");
        retry(|| cluster.tool("kafka-topics", &words))?;
        let load = Load::start(&cluster)?;
        let moving = Moving {
            cluster,
            load,
            began: Instant::now(),
            runs: 0,
            topics: 0,
            last_topic: Instant::now(),
        };
        let lines = moving.cluster.nodes.home.join("ballast.txt");
        fs::write(&lines, format!("{}\n", "b".repeat(10_000)).repeat(1000))?;
        let mut kcat = Command::new("kcat");
        kcat.args([
            "-P",
            "-t",
            "ballast",
            "-b",
            &moving.cluster.nodes.bootstrap(),
            "-l",
        ]);
        kcat.arg(lines).printed()?;
        Ok(moving)
    }

    fn go(mut self, options: &Options) -> Result<String> {
        let (theirs, ours) = (Kind::Theirs, Kind::Ours);
        let before = self.layout()?;
        ensure!(
            self.step(ours, "", 0)?["next"] == "check",
            "a static quorum is not in the way"
        );
        self.step(ours, "--step nodes", 1)?;
        self.step(ours, "--step check --dynamic-quorum", 0)?;
        self.add_nodes(ours)?;
        if !options.straight {
            self.retire(theirs)?;
            self.add_nodes(ours)?;
            self.trial()?;
            self.replicas(theirs)?;
        }
        self.trial()?;
        self.interrupt(Signal::INT)?;
        self.interrupt(Signal::KILL)?;
        if !options.straight {
            self.replicas(theirs)?;
            self.interrupt(Signal::KILL)?;
        }
        self.replicas(ours)?;
        if !options.straight {
            self.replicas(theirs)?;
            self.replicas(ours)?;
            self.voters(ours)?;
            self.voters(theirs)?;
        }
        self.voters(ours)?;
        self.retire(ours)?;
        self.add_nodes(theirs)?;
        self.retire(theirs)?;
        let after = self.layout()?;
        let moved = before
            .iter()
            .find(|(name, brokers)| after.get(*name) != Some(brokers));
        ensure!(moved.is_none(), "{moved:?} is not where it was");
        self.load.finish(&self.cluster)?;
        Ok(format!(
            "{} runs of the command, {} topics made meanwhile; {} records acknowledged; 0 lost, 0 twice, 0 errors, \
             {} accepted share records delivered once more, {} hung producers of librdkafka replaced; {} s",
            self.runs,
            self.topics,
            self.load.told.acknowledged(),
            self.load.told.late(),
            self.load.told.hung,
            self.began.elapsed().as_secs()
        ))
    }

    fn gracchus(&self, words: &str) -> Command {
        let mut command = Command::new(&self.cluster.nodes.binary);
        command
            .args(words.split_whitespace())
            .current_dir(&self.cluster.nodes.home);
        command.env("GRACCHUS_BOOTSTRAP_SERVER", self.cluster.nodes.bootstrap());
        command
    }

    /// An output file of the latest `gracchus move`.
    fn run_file(&self, extension: &str) -> PathBuf {
        self.cluster
            .nodes
            .home
            .join(format!("run-{}.{extension}", self.runs))
    }

    /// Starts the command for the way to a kind of nodes.
    fn launch(&mut self, to: Kind, flags: &str) -> Result<Child> {
        self.runs += 1;
        let way = if to == Kind::Ours {
            "from-kafka"
        } else {
            "to-kafka"
        };
        println!(
            "{:4} s: run {}: move {way} {flags}",
            self.began.elapsed().as_secs(),
            self.runs
        );
        let file = |extension| output_file(&self.run_file(extension));
        let mut command = self.gracchus(&format!("move {way} -o json --port-offset 3 {flags}"));
        Ok(command
            .stdin(Stdio::null())
            .stdout(file("json")?)
            .stderr(file("log")?)
            .spawn()?)
    }

    /// Runs it to an exit code; where it says that the move stands.
    fn step(&mut self, to: Kind, flags: &str, code: i32) -> Result<Value> {
        let mut child = self.launch(to, flags)?;
        let ended = self.follow(&mut child);
        child.kill()?;
        let status = child.wait()?;
        let said = |extension| fs::read_to_string(self.run_file(extension));
        let log = said("log")?;
        let last = log.lines().rev().take(3).collect::<Vec<_>>().join(" | ");
        ended.with_context(|| format!("`move {flags}`, which said last: {last}"))?;
        ensure!(
            status.code() == Some(code),
            "`move {flags}` ended with {status}, not {code}: {last}"
        );
        Ok(serde_json::from_str(
            said("json")?.lines().last().unwrap_or("null"),
        )?)
    }

    /// Hears the clients and makes topics until the command has ended.
    fn follow(&mut self, child: &mut Child) -> Result<()> {
        let began = Instant::now();
        while child.try_wait()?.is_none() {
            ensure!(began.elapsed() < TIMEOUT * 4, "it does not end");
            self.load.hear()?;
            if self.last_topic.elapsed() > TOPIC_EVERY && self.topics < TOPICS_MAX {
                // It may meet an election, or cordons that are just being lifted.
                let mut create = self.gracchus(&format!("topic create made-{} --if-not-exists", self.topics));
                self.topics += usize::from(create.printed().is_ok());
                self.last_topic = Instant::now();
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn add_nodes(&mut self, to: Kind) -> Result<()> {
        self.step(to, "--step nodes --wait 0", LEFT_TO_SEE_TO)?;
        for (place, id) in to.ids().into_iter().zip(ids(to)) {
            let text = fs::read_to_string(
                self.cluster
                    .nodes
                    .home
                    .join(format!("gracchus-move/{id}.properties")),
            )?;
            self.cluster
                .launch_from(place, "--no-initial-controllers", &|_| text.clone())?;
        }
        self.step(to, "--step nodes", 0)?;
        self.cluster.nodes.wait_until_serving()
    }

    fn trial(&mut self) -> Result<()> {
        let before = self.layout()?;
        self.step(Kind::Ours, "--step trial --verify", 0)?;
        let ours = |brokers: &BTreeSet<i32>| brokers.iter().filter(|id| kind(**id) == Kind::Ours).count();
        for (name, brokers) in self.layout()? {
            let is_right = before
                .get(&name)
                .is_none_or(|had| ours(&brokers) == ours(had).max(1));
            ensure!(is_right, "after the trial {name} is on {brokers:?}");
        }
        self.has_no_throttles()
    }

    /// Ends the command while it moves replicas so slowly that it would never end.
    fn interrupt(&mut self, signal: Signal) -> Result<()> {
        let mut child = self.launch(Kind::Ours, "--step replicas --throttle 2000 --at-once 500")?;
        let is_moving = || {
            let listed = self.cluster.tool("kafka-reassign-partitions", "--list")?;
            ensure!(
                listed.contains("ballast-0"),
                "the ballast does not move: {listed}"
            );
            Ok(())
        };
        let is_held_up = retry(is_moving).and_then(|()| {
            std::thread::sleep(Duration::from_secs(4));
            is_moving().context("the throttle holds nothing up")
        });
        let pid = Pid::from_raw(i32::try_from(child.id())?).context("a process has an id")?;
        kill_process(pid, signal)?;
        let ended = self.follow(&mut child);
        child.kill()?;
        let status = child.wait()?;
        is_held_up.and(ended)?;
        if signal == Signal::KILL {
            let notes = self.step(Kind::Ours, "", 0)?["notes"].to_string();
            ensure!(
                notes.contains("throttles"),
                "the plan does not tell of throttles: {notes}"
            );
            return Ok(());
        }
        ensure!(status.code() == Some(130), "Ctrl-C ended it with {status}");
        self.layout()?;
        self.has_no_throttles()
    }

    fn replicas(&mut self, to: Kind) -> Result<()> {
        self.load.busy()?;
        self.step(to, "--step replicas", 0)?;
        self.load.calm()?;
        self.holds_all(to)?;
        self.has_no_throttles()?;
        self.load.wait_for_all()
    }

    fn voters(&mut self, to: Kind) -> Result<()> {
        self.step(to, "--step voters", 0)?;
        self.has_all_votes(to)?;
        self.load.wait_for_all()
    }

    /// All that is left of the way to a kind of nodes.
    fn retire(&mut self, to: Kind) -> Result<()> {
        self.step(to, "--step check,nodes,trial,replicas,voters", 0)?;
        self.step(to, "--step all --wait 0", LEFT_TO_SEE_TO)?;
        let log = fs::read_to_string(self.run_file("log"))?;
        let servers = to.ids().map(|place| self.cluster.nodes.address(place)).join(",");
        let stopped = ids(to.other()).map(|id| id.to_string()).join(", ");
        for words in [
            format!("bootstrap.servers={servers}"),
            format!("stop the old nodes (ids {stopped})"),
        ] {
            ensure!(log.contains(&words), "it does not say `{words}`: {log}");
        }
        to.other()
            .ids()
            .into_iter()
            .try_for_each(|place| self.cluster.nodes.remove(place))?;
        let stands = self.step(to, "--step retire", 0)?;
        ensure!(stands["next"].is_null(), "something is left: {stands}");
        retry(|| {
            let listed = self.gracchus("broker list").printed()?;
            let brokers = listed
                .lines()
                .filter_map(|line| line.split(' ').next()?.parse().ok());
            ensure!(
                brokers.collect::<BTreeSet<i32>>() == ids(to).into(),
                "the brokers are: {listed}"
            );
            Ok(())
        })?;
        self.holds_all(to)?;
        self.has_all_votes(to)?;
        self.has_no_throttles()?;
        self.load.wait_for_all()
    }

    /// The brokers of each partition, once all are in sync; each has to be in all three racks.
    fn layout(&mut self) -> Result<BTreeMap<String, BTreeSet<i32>>> {
        let mut all = BTreeMap::new();

        for it in self.cluster.wait_until_in_sync()? {
            let racks: BTreeSet<i32> = it.replicas.iter().map(|id| id % TWIN).collect();
            ensure!(racks.len() == 3, "a rack is lost: {it:?}");
            all.insert(it.name(), it.replicas.into_iter().collect());
        }
        Ok(all)
    }

    fn holds_all(&mut self, to: Kind) -> Result<()> {
        let all = self.layout()?;
        for topic in [
            "__consumer_offsets-0",
            "__transaction_state-0",
            "__share_group_state-0",
        ] {
            ensure!(all.contains_key(topic), "there is no {topic}");
        }
        match all.iter().find(|(_, brokers)| **brokers != ids(to).into()) {
            Some((name, brokers)) => bail!("{name} is on {brokers:?}"),
            None => Ok(()),
        }
    }

    fn has_all_votes(&self, to: Kind) -> Result<()> {
        retry(|| {
            let said = self
                .cluster
                .tool("kafka-metadata-quorum", "describe --replication")?;
            let rows = said
                .lines()
                .filter(|it| it.contains("Leader") || it.contains("Follower"));
            let voters = rows.filter_map(|row| row.split_whitespace().next()?.parse().ok());
            ensure!(
                voters.collect::<BTreeSet<i32>>() == ids(to).into(),
                "the quorum is: {said}"
            );
            Ok(())
        })
    }

    fn has_no_throttles(&self) -> Result<()> {
        retry(|| {
            let of = |things| {
                self.cluster
                    .tool("kafka-configs", &format!("--describe --entity-type {things}"))
            };
            let all = of("topics")? + &of("brokers")?;
            let set = all.lines().filter_map(|line| line.split_whitespace().next());
            let set: Vec<&str> = set.filter(|it| it.contains("throttle")).collect();
            ensure!(set == [OWN_THROTTLE], "the throttles are {set:?}");
            Ok(())
        })
    }
}
