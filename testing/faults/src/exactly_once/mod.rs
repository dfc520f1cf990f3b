//! Transactional applications, Apache Kafka's and ours, work on three nodes, while nodes and instances are killed.
//!
//! Numbers are fed all along, and the outputs are followed with read_committed. In each round a node is killed: the active
//! controller, the coordinator of a group, or that of an open transaction. It stays away for a moment, or for longer than
//! its session. Twice in a round instances are killed, of one application after the other. At the end every output has to equal
//! its input, and no transaction may stay open.

mod application;
mod markers;
pub mod smoke;
mod tally;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use harness::cluster::{Cluster, IDS};
use harness::load::Notes;
use harness::minio::Minio;
use harness::node::fresh_dir;
use harness::ports::free_block;
use harness::random::Random;
use harness::script::Script;

use crate::tiered;
use application::{Application, INSTANCES, Instance, Trial};
use markers::Ends;
use tally::Views;

/// Which applications, and for how long.
#[derive(Args)]
pub struct Options {
    /// For how long things are killed.
    #[arg(long, default_value_t = 10)]
    minutes: u64,
    /// Which applications, separated by commas; all of them side by side when none is named.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    only: Vec<Trial>,
    /// Of how many applications an instance is killed at a time.
    #[arg(long, default_value_t = 1)]
    at_a_time: usize,
    /// Tier the inputs and outputs on MinIO, which is killed or paused in every round.
    #[arg(long)]
    tiered: bool,
    /// Chooses what is killed, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// Three copies of everything, and time-outs short enough for many rounds. Leaders go back soon to a node that was killed.
const SETTINGS: &[&str] = &[
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "auto.create.topics.enable=false",
    "offsets.topic.replication.factor=3",
    "offsets.topic.num.partitions=6",
    "transaction.state.log.replication.factor=3",
    "transaction.state.log.num.partitions=6",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
    "broker.heartbeat.interval.ms=1000",
    "broker.session.timeout.ms=5000",
    "leader.imbalance.check.interval.seconds=10",
    "group.streams.min.heartbeat.interval.ms=3000",
    "group.streams.heartbeat.interval.ms=3000",
    "group.streams.min.session.timeout.ms=10000",
    "group.streams.session.timeout.ms=10000",
];
/// The longest that an application may bring nothing out: at its start, while things fail, and at the end.
const PAUSE_MAX: Duration = Duration::from_secs(180);
const LOOK: Duration = Duration::from_millis(250);

/// An application that runs, and what was seen of it.
struct Watched {
    application: Application,
    instances: Vec<Instance>,
    views: Views,
    /// When the last record came out.
    heard: Instant,
    longest_pause: Duration,
}

/// Everything that runs.
struct Campaign {
    home: PathBuf,
    all: Vec<Watched>,
    witness: Script,
    cluster: Cluster,
    minio: Option<Minio>,
    notes: Notes,
    random: Random,
    at_a_time: usize,
    /// For each node that was killed, as what.
    killed: Vec<&'static str>,
}

/// Runs the applications; `true` when the output of each is its input.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let mut campaign = Campaign::start(binary, work, options)?;
    let has_begun = campaign.wait_for(1)?;
    ensure!(
        has_begun,
        "an application does not begin; see {}",
        campaign.home.display()
    );
    for watched in &mut campaign.all {
        watched.longest_pause = Duration::ZERO;
    }
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(60 * options.minutes) {
        let what = campaign.round()?;
        println!("{} s: {what}", began.elapsed().as_secs());
    }
    let seconds = began.elapsed().as_secs();
    let fed = campaign.ask("stop")?.parse()?;
    // What does not arrive is counted as lost.
    campaign.wait_for(fed)?;
    let mut instances = campaign.all.iter_mut().flat_map(|watched| &mut watched.instances);
    instances.try_for_each(Instance::kill)?;
    let is_settled = campaign.ask("read")? == "read";
    if !is_settled {
        println!("\ta transaction stays open in an output");
    }
    campaign.hear()?;
    campaign.cluster.wait_until_healthy()?;
    if options.tiered {
        for name in campaign.all.iter().map(|it| it.application.name()) {
            tiered::wait_until_offloaded(&campaign.cluster, &format!("{name}-out"))?;
        }
        let bytes = tiered::check_bucket(&campaign.cluster, 2 * campaign.all.len())?;
        println!("\t{bytes} bytes in the bucket, and no orphan");
    } else {
        // Its files are read.
        campaign.cluster.node(1)?.stop()?;
    }
    Ok(campaign.report(fed, seconds)? && is_settled)
}

impl Campaign {
    fn start(binary: &Path, work: &Path, options: &Options) -> Result<Campaign> {
        let home = fresh_dir(&work.join("exactly-once"))?;
        let mut chosen = Application::ALL.to_vec();
        chosen.retain(|application| options.only.is_empty() || options.only.contains(&application.trial()));
        let start_minio = || {
            Minio::start(
                &home.join("minio"),
                format!("127.0.0.1:{}", free_block(28_000..29_000, 1, 0..1)?),
            )
        };
        let minio = options.tiered.then(start_minio).transpose()?;
        let bucket = minio.as_ref().map(tiered::properties).unwrap_or_default();
        let cluster = Cluster::start(binary, &home, &[SETTINGS, &[&bucket]].concat())?;
        let (bootstrap, notes) = (cluster.bootstrap(), home.join("notes.tsv"));
        let mut command = application::java("Witness");
        command.arg(&bootstrap).arg(&notes);
        command.args(
            chosen
                .iter()
                .map(|one| format!("{}:{}", one.name(), one.partitions())),
        );
        let witness = Script::start(&mut command, home.join("witness.log"))?;
        for name in chosen.iter().filter(|_| options.tiered).map(|it| it.name()) {
            ["in", "out"]
                .iter()
                .try_for_each(|end| tiered::enable(&cluster, &format!("{name}-{end}")))?;
        }
        let watch = |application| {
            let instances =
                (0..INSTANCES).map(|number| Instance::start(binary, application, number, &bootstrap, &home));
            Ok(Watched {
                application,
                instances: instances.collect::<Result<_>>()?,
                views: Views::default(),
                heard: Instant::now(),
                longest_pause: Duration::ZERO,
            })
        };
        Ok(Campaign {
            all: chosen.into_iter().map(watch).collect::<Result<_>>()?,
            home,
            witness,
            cluster,
            minio,
            notes: Notes::new(notes),
            random: Random(options.seed),
            at_a_time: options.at_a_time,
            killed: Vec::new(),
        })
    }

    /// Kills a node and instances, some while the node is away and some after; says which.
    fn round(&mut self) -> Result<String> {
        let round = self.killed.len();
        let (node, role) = self.victim(round)?;
        self.cluster.kill(node)?;
        self.killed.push(role);
        // Each application has its turn now while the node is away, now after it.
        let first = self.kill_instances(2 * round + round / 2 % 2)?;
        self.pass(0, 7_000)?;
        self.cluster.resume(node)?;
        self.pass(5_000, 9_000)?;
        let bucket = self
            .minio
            .as_mut()
            .map(|minio| tiered::strike(minio, &mut self.random))
            .transpose()?;
        let second = self.kill_instances(2 * round + 1 - round / 2 % 2)?;
        self.pass(5_000, 9_000)?;
        self.minio.iter_mut().try_for_each(Minio::resume)?;
        let bucket = bucket.map(|what| format!("; {what}")).unwrap_or_default();
        let arrived: Vec<String> = self
            .all
            .iter()
            .map(|one| one.views.arrived().to_string())
            .collect();
        Ok(format!(
            "killed node {node} ({role}), {first} and {second}{bucket}; arrived {}",
            arrived.join(", ")
        ))
    }

    /// The id of the node to kill, and its role.
    fn victim(&mut self, round: usize) -> Result<(i32, &'static str)> {
        let groups: Vec<&str> = self.all.iter().map(|one| one.application.name()).collect();
        let group = groups.get(round / 3 % groups.len()).context("no application")?;
        let (order, role) = match round % 3 {
            0 => (format!("group {group}"), "group coordinator"),
            1 => ("controller".to_owned(), "active controller"),
            _ => ("transaction".to_owned(), "transaction coordinator"),
        };
        Ok(match self.ask(&order)?.parse() {
            Ok(id @ 1..) => (id, role),
            _ => (self.random.of(&IDS), "any"),
        })
    }

    fn kill_instances(&mut self, turn: usize) -> Result<String> {
        let turns = turn * self.at_a_time..(turn + 1) * self.at_a_time;
        let killed = turns.map(|turn| self.kill_instance(turn));
        Ok(killed.collect::<Result<Vec<_>>>()?.join(", "))
    }

    /// Kills an instance of the application whose turn it is.
    fn kill_instance(&mut self, turn: usize) -> Result<String> {
        let (place, number) = (turn % self.all.len(), self.random.below(INSTANCES));
        let watched = self.all.get_mut(place).context("no application")?;
        let instance = watched.instances.get_mut(number).context("no instance")?;
        instance.kill_and_start(&mut self.random)?;
        Ok(format!("{}-{number}", watched.application.name()))
    }

    fn ask(&mut self, order: &str) -> Result<String> {
        self.witness.say(order)?;
        self.witness.answer()
    }

    /// Lets between so many milliseconds go by.
    fn pass(&mut self, from_ms: u64, to_ms: u64) -> Result<()> {
        let end = Instant::now() + self.random.ms(from_ms, to_ms);
        while Instant::now() < end {
            self.look()?;
        }
        Ok(())
    }

    /// Whether so many numbers come out of each application before one of them has paused for too long.
    fn wait_for(&mut self, numbers: u64) -> Result<bool> {
        loop {
            self.look()?;
            let behind = self.all.iter().filter(|one| one.views.arrived() < numbers);
            match behind.map(|one| one.heard.elapsed()).max() {
                None => return Ok(true),
                Some(pause) if pause > PAUSE_MAX => return Ok(false),
                Some(_) => {}
            }
        }
    }

    /// Waits a moment, starts the instances that have ended, and hears what was read.
    fn look(&mut self) -> Result<()> {
        std::thread::sleep(LOOK);
        self.witness.check()?;
        for id in IDS {
            let node = self.cluster.node(id)?;
            let has_ended = node.pid().is_some() && !node.is_running();
            ensure!(
                !has_ended,
                "a node has ended by itself; see {}",
                node.log().display()
            );
        }
        let mut instances = self.all.iter_mut().flat_map(|watched| &mut watched.instances);
        instances.try_for_each(Instance::keep_running)?;
        self.hear()
    }

    fn hear(&mut self) -> Result<()> {
        for line in self.notes.lines()?.lines() {
            let [view, name, partition, offset, value] = line.split('\t').collect::<Vec<_>>()[..] else {
                bail!("the witness notes {line:?}");
            };
            let watched = self.all.iter_mut().find(|one| one.application.name() == name);
            let watched = watched.with_context(|| format!("no application {name}"))?;
            let heard = watched.views.hear(view, partition, offset, value);
            heard.with_context(|| format!("the witness notes {line:?}"))?;
            if view == "followed" {
                watched.longest_pause = watched.longest_pause.max(watched.heard.elapsed());
                watched.heard = Instant::now();
            }
        }
        Ok(())
    }

    /// Prints a line for each application; whether all are clean.
    fn report(&self, fed: u64, seconds: u64) -> Result<bool> {
        let killed_as = |role: &str| self.killed.iter().filter(|killed| **killed == role).count();
        let nodes = format!(
            "{} nodes killed ({} as active controller, {} as group and {} as transaction coordinator)",
            self.killed.len(),
            killed_as("active controller"),
            killed_as("group coordinator"),
            killed_as("transaction coordinator")
        );
        let mut is_clean = true;
        for watched in &self.all {
            let name = watched.application.name();
            let ends = (0..watched.application.partitions()).map(|partition| match self.minio {
                Some(_) => Ends::fetch(
                    &self.cluster.address(1),
                    (&format!("{name}-out"), partition.try_into()?),
                ),
                None => Ends::read(&self.home.join(format!("1/data/{name}-out-{partition}"))),
            });
            let tally = watched.views.tally(fed, &ends.collect::<Result<Vec<_>>>()?);
            let sum = |of: fn(&Instance) -> usize| watched.instances.iter().map(of).sum::<usize>();
            println!(
                "\t{name}: {tally}; in {seconds} s {nodes}, {} instances killed, {} gave up; at most {} s without output",
                sum(|instance| instance.kills),
                sum(|instance| instance.ends),
                watched.longest_pause.as_secs()
            );
            is_clean &= tally.is_clean() && watched.longest_pause <= PAUSE_MAX;
        }
        Ok(is_clean)
    }
}
