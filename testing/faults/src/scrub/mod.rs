//! Files of sealed segments are damaged under running nodes, while records go on being written.
//!
//! In a cluster each has to be reported and to become what it was, byte for byte, on leaders and followers; in the end all
//! replicas are equal and every record is read. A single node has to rebuild indexes, and to report damaged records and leave
//! them as they are. No node may report a file that nobody has damaged.

mod harm;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use harness::cluster::Cluster;
use harness::node::{Node, files_of, fresh_dir};
use harness::program::{Printed as _, cli};
use harness::random::Random;
use harness::replicas;
use harness::time::wait_until;

use harm::HARMS;

/// How much is damaged.
#[derive(Args)]
pub struct Options {
    /// So many files in a cluster of three, and as many on a single node.
    #[arg(long, default_value_t = 40)]
    rounds: usize,
    /// Chooses segments, followers and places.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

const TOPIC: &str = "scrubbed";
/// A scrubber that is always at work.
pub(crate) const SETTINGS: [&str; 2] = [
    "log.scrubber.interval.ms=500",
    "log.scrubber.io.max.bytes.per.second=67108864",
];
/// Written in each round: more than a segment.
const RECORDS: usize = 700;
/// The longest that a node may take to say something.
const PATIENCE: Duration = Duration::from_secs(60);
/// What a log says behind the name of a file.
const DAMAGED: &str = "is corrupt at byte";
const WRONG_INDEX: &str = "does not match its segment";

/// Nodes that run, and what was done to them.
struct Stage<'a> {
    binary: &'a Path,
    bootstrap: String,
    /// The folder of each node, by its id from 1.
    homes: Vec<PathBuf>,
    random: Random,
    /// The values, a line each.
    written: String,
    /// The `.log` files of the segments that were damaged.
    struck: BTreeSet<PathBuf>,
}

/// Runs the campaign; `true` when all was as it should be.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = fresh_dir(&work.join("scrub"))?;
    let play = |name: &str, bootstrap: String, homes: Vec<PathBuf>| {
        let mut stage = Stage {
            binary,
            bootstrap,
            homes,
            random: Random(options.seed),
            written: String::new(),
            struck: BTreeSet::new(),
        };
        let played = stage.play(options.rounds);
        let is_clean = played.is_ok();
        println!(
            "\t{name}: {}",
            played.unwrap_or_else(|error| format!("{error:#}"))
        );
        is_clean
    };
    let cluster = Cluster::start(binary, &home, &SETTINGS)?;
    let is_clean = play(
        "three nodes",
        cluster.bootstrap(),
        ["1", "2", "3"].map(|id| home.join(id)).into(),
    );
    drop(cluster);
    let home = home.join("single");
    let node = Node::with_id(1, binary, &home, &home.join("data"), &SETTINGS)?.serving()?;
    Ok(play("one node", node.bootstrap().to_owned(), vec![home]) && is_clean)
}

impl Stage<'_> {
    /// Yields the figures.
    fn play(&mut self, rounds: usize) -> Result<String> {
        let nodes = self.homes.len();
        let create = format!("topic create {TOPIC} -p 1 -r {nodes} -c internal.segment.bytes=65536");
        self.call(&create, Stdio::null())?;
        (0..3).try_for_each(|_| self.produce())?;
        let (mut of_leaders, mut indexes) = (0, 0);
        for (round, harm) in HARMS.into_iter().cycle().take(rounds).enumerate() {
            let leader = self.leader()?;
            let node = (leader + round % 2 * (1 + self.random.below(2))) % nodes;
            let role = if node == leader { "leader" } else { "follower" };
            let what = format!("round {}, .{} of a {role}, {:?}", round + 1, harm.0, harm.1);
            let began = Instant::now();
            self.round(node, harm).context(what.clone())?;
            println!("{what}: {} ms", began.elapsed().as_millis());
            of_leaders += usize::from(node == leader);
            indexes += usize::from(harm.0 != "log");
        }
        self.judge()?;
        let fate = match nodes {
            1 => "reported and left as they were",
            _ => "repaired from a peer, replicas equal",
        };
        Ok(format!(
            "{rounds} damaged files found ({of_leaders} of leaders), {indexes} indexes rebuilt, {} segments {fate}, no \
             false alarm, {} records read, 0 lost",
            rounds - indexes,
            self.written.lines().count()
        ))
    }

    fn round(&mut self, node: usize, (extension, harm): (&str, harm::Harm)) -> Result<()> {
        let home = self.homes[node].clone();
        let segment = self.choose(&home)?;
        let file = segment.with_extension(extension);
        let sound = fs::read(&file)?;
        let damaged = harm.strike(&file, &sound, &mut self.random)?;
        self.produce()?;
        wait_for(&home, &file, if file == segment { DAMAGED } else { WRONG_INDEX })?;
        if file == segment && self.homes.len() == 1 {
            wait_for(&home, &file, "is not repaired: no other broker has a replica")?;
            ensure!(fs::read(&file).ok() == damaged, "the node has changed the file");
            // As from a backup, so that all can be read in the end.
            return Ok(fs::write(&file, sound)?);
        }
        wait_for(&home, &segment, "is repaired")?;
        ensure!(fs::read(&file)? == sound, "the file is not what it was");
        Ok(())
    }

    /// A sealed segment with entries in its index that was not damaged before.
    fn choose(&mut self, home: &Path) -> Result<PathBuf> {
        let mut segments = files_of(&home.join(format!("data/{TOPIC}-0")), &["log"])?;
        segments.pop();
        let is_indexed =
            |path: &Path| fs::metadata(path.with_extension("index")).is_ok_and(|it| it.len() > 0);
        segments.retain(|path| !self.struck.contains(path) && is_indexed(path));
        let chosen = segments
            .get(self.random.below(segments.len()))
            .context("no segment is left")?;
        self.struck.insert(chosen.clone());
        Ok(chosen.clone())
    }

    fn judge(&self) -> Result<()> {
        let read = self.call(
            &format!("consume {TOPIC} --from-beginning --until-end"),
            Stdio::null(),
        )?;
        ensure!(read == self.written, "what is read is not what was written");
        let folders: Vec<PathBuf> = self.homes.iter().map(|home| home.join("data")).collect();
        if let Some(broken) = replicas::compare(&folders)?.first() {
            anyhow::bail!("{broken}");
        }
        let mut reports = 0;
        for home in &self.homes {
            let log = fs::read_to_string(home.join("server.log"))?;
            reports += log.matches(DAMAGED).count() + log.matches(WRONG_INDEX).count();
        }
        ensure!(
            reports == self.struck.len(),
            "{reports} reports of {} damaged files",
            self.struck.len()
        );
        Ok(())
    }

    fn produce(&mut self) -> Result<()> {
        let first = self.written.len();
        let lines: String = (first..first + RECORDS).map(|n| format!("{n:x>100}\n")).collect();
        let input = self.homes[0].join("input");
        fs::write(&input, &lines)?;
        self.call(
            &format!("produce {TOPIC} --acks all -z none -X batch.size=3000"),
            fs::File::open(input)?.into(),
        )?;
        self.written.push_str(&lines);
        Ok(())
    }

    /// Counted from 0.
    fn leader(&self) -> Result<usize> {
        let topic = self.call(&format!("topic describe {TOPIC} -o json"), Stdio::null())?;
        let topic: serde_json::Value = serde_json::from_str(&topic)?;
        let id = topic
            .pointer("/0/partitions/0/leader")
            .and_then(|id| id.as_u64()?.checked_sub(1));
        Ok(id.context("nobody leads")?.try_into()?)
    }

    /// What a tool prints.
    fn call(&self, words: &str, input: Stdio) -> Result<String> {
        cli(self.binary, &self.bootstrap, words).stdin(input).printed()
    }
}

/// Waits until the log of a node says something of a file.
fn wait_for(home: &Path, file: &Path, words: &str) -> Result<()> {
    let line = format!("{} {words}", file.display());
    let is_logged = || Ok(fs::read_to_string(home.join("server.log"))?.contains(&line));
    ensure!(
        wait_until(PATIENCE, Duration::from_millis(50), is_logged)?,
        "the log does not say that it {words}"
    );
    Ok(())
}
