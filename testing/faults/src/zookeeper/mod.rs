//! A cluster on ZooKeeper: what it shows there, whom it keeps out, and the faults that a quorum does not have.
//!
//! Three nodes start from the files of ZooKeeper's time. The checks of `standing.rs` are made once. Then, pass after pass on a
//! new cluster, every other one with a login and ACLs, each fault of `faults.rs` strikes under the load of `chaos`, while
//! topics are made. After each, every record and every topic that was acknowledged must be there, and the znodes must say what
//! Metadata says. The files of a cluster on which something was found stay. What passed is not done again for the same binary.

mod cluster;
mod faults;
mod standing;
mod topics;
mod znodes;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use clap::{Args, ValueEnum as _};
use harness::history::none_of;
use harness::load::{Load, Producers, wait_for_writes};
use harness::random::Random;
use harness::rounds::Rounds;
use harness::time::now_ms;

use cluster::{Access, Cluster};
use faults::Fault;
use topics::Maker;

/// What, and how often.
#[derive(Args)]
pub struct Options {
    /// How often each fault strikes.
    #[arg(long, default_value_t = 4)]
    times: usize,
    /// Only these checks and faults, separated by commas: znodes, strangers, kafkas-path, controller-paused, and so on.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    only: Vec<String>,
    /// The nodes' zookeeper.session.timeout.ms.
    #[arg(long, default_value_t = 4000)]
    session_ms: u64,
    /// Chooses the order of the faults, and whom they strike.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Forget what earlier runs of this binary found.
    #[arg(long)]
    restart: bool,
}

/// A cluster under load.
struct Stage {
    // Before the cluster, so that they end first.
    load: Load,
    maker: Maker,
    cluster: Cluster,
    random: Random,
}

struct Campaign<'c> {
    binary: &'c Path,
    home: PathBuf,
    session: Duration,
    random: Random,
    file: Rounds,
    /// A line for each round that passed: name, records and topics acknowledged.
    passed: Vec<String>,
    /// Names, with what was found.
    found: Vec<(String, String)>,
}

/// Runs the campaign; `true` when nothing was found.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let mut names: Vec<String> = standing::CHECKS
        .iter()
        .map(|(name, ..)| (*name).to_owned())
        .collect();
    names.extend(Fault::value_variants().iter().map(|fault| fault.name()));
    if let Some(stranger) = options.only.iter().find(|name| !names.contains(name)) {
        bail!("no {stranger}; there are {}", names.join(", "));
    }
    names.retain(|name| options.only.is_empty() || options.only.contains(name));
    let home = work.join("zookeeper");
    fs::create_dir_all(&home)?;
    let path = home.join("ledger.tsv");
    if options.restart {
        Rounds::clear(&path)?;
    }
    let (file, passed) = Rounds::open(&path, binary)?;
    let mut campaign = Campaign {
        binary,
        home: home.canonicalize()?,
        session: Duration::from_millis(options.session_ms),
        random: Random(options.seed ^ (passed.len() as u64) << 32),
        file,
        passed,
        found: Vec::new(),
    };
    for (name, access, check) in standing::CHECKS {
        if names.iter().any(|it| it == name) && campaign.lacks(name, 1) {
            let home = campaign.home.join(name);
            let cluster = Cluster::start(binary, &home, access, campaign.session);
            let outcome = cluster.and_then(|mut cluster| check(&mut cluster));
            campaign.note(name, outcome.map(|()| (0, 0)), &home)?;
        }
    }
    for pass in 1..=options.times {
        loop {
            let mut faults = Fault::value_variants().to_vec();
            faults.retain(|fault| names.contains(&fault.name()) && campaign.lacks(&fault.name(), pass));
            if faults.is_empty() {
                break;
            }
            faults.sort_by_cached_key(|_| campaign.random.next_u64());
            campaign.pass(pass, &faults)?;
        }
    }
    campaign.report(&names);
    Ok(campaign.found.is_empty())
}

impl Campaign<'_> {
    fn rounds(&self, name: &str) -> Vec<(usize, usize)> {
        let round = |line: &String| {
            let (records, topics) = line.strip_prefix(name)?.strip_prefix('\t')?.split_once('\t')?;
            Some((records.parse().ok()?, topics.parse().ok()?))
        };
        self.passed.iter().filter_map(round).collect()
    }

    /// What has found something is not tried again in this run.
    fn lacks(&self, name: &str, times: usize) -> bool {
        self.rounds(name).len() < times && self.found.iter().all(|(found, _)| found != name)
    }

    /// Faults on one cluster, until one finds something.
    fn pass(&mut self, pass: usize, faults: &[Fault]) -> Result<()> {
        let access = [Access::Guarded, Access::Open][pass % 2];
        let home = self.home.join(format!("pass-{pass}-{}", self.found.len()));
        let cluster = Cluster::start(self.binary, &home, access, self.session)?;
        let mut stage = Stage {
            load: Load::start(&cluster.nodes.bootstrap(), &home, Producers::Idempotent)?,
            maker: Maker::start(cluster.addresses().into()),
            cluster,
            random: Random(self.random.next_u64()),
        };
        for (number, fault) in (1..).zip(faults) {
            println!("{} in pass {pass} ({access:?})", fault.name());
            let outcome = stage
                .round(*fault)
                .and_then(|counts| match number == faults.len() {
                    true => stage.finish().map(|()| counts),
                    false => Ok(counts),
                });
            if !self.note(&fault.name(), outcome, &home)? {
                return Ok(());
            }
        }
        drop(stage);
        Ok(fs::remove_dir_all(home)?)
    }

    /// Whether it has passed.
    fn note(&mut self, name: &str, outcome: Result<(usize, usize)>, home: &Path) -> Result<bool> {
        match outcome {
            Ok((records, topics)) => {
                let line = format!("{name}\t{records}\t{topics}");
                println!("  {name} has passed");
                self.file.append(&line)?;
                self.passed.push(line);
                Ok(true)
            }
            Err(why) => {
                let (why, now) = (format!("{why:#}").replace('\n', " | "), now_ms() / 1000);
                let time = format!("{:02}:{:02}:{:02}", now / 3600 % 24, now / 60 % 60, now % 60);
                let what = format!("{why:.1500}; see {} before {time}", home.display());
                println!("  {name} has FOUND: {what}");
                self.found.push((name.to_owned(), what));
                Ok(false)
            }
        }
    }

    fn report(&self, names: &[String]) {
        for name in names {
            let rounds = self.rounds(name);
            let records: usize = rounds.iter().map(|round| round.0).sum();
            let topics: usize = rounds.iter().map(|round| round.1).sum();
            match self.found.iter().find(|(found, _)| found == name) {
                Some((_, what)) => println!("\t{name}: {what}"),
                None if records == 0 && !rounds.is_empty() => println!("\t{name}: as it must be"),
                None => println!(
                    "\t{name}: {} rounds, {records} records and {topics} topics acknowledged, none lost; znodes as Metadata",
                    rounds.len()
                ),
            }
        }
    }
}

impl Stage {
    /// One fault, and all that has to hold after it. How many records and topics were acknowledged meanwhile.
    fn round(&mut self, fault: Fault) -> Result<(usize, usize)> {
        let (began, records, topics) = (
            Instant::now(),
            self.load.told.acknowledged(),
            self.maker.made().len(),
        );
        self.maker.go_on();
        self.load.busy()?;
        std::thread::sleep(self.random.ms(500, 1500));
        self.load.calm()?;
        fault.strike(self)?;
        let struck = began.elapsed();
        self.settle().context("after all was mended")?;
        println!("  {struck:.1?} of fault, {:.1?} in all", began.elapsed());
        Ok((
            self.load.told.acknowledged() - records,
            self.maker.made().len() - topics,
        ))
    }

    fn settle(&mut self) -> Result<()> {
        self.cluster.nodes.resume_all()?;
        self.goes_on()?;
        self.maker.pause();
        self.cluster.wait_until_in_sync()?;
        let held = self.load.held()?;
        none_of(&self.load.told.judge(&held))?;
        for address in &self.cluster.addresses() {
            self.maker.are_all_at(address)?;
        }
        znodes::agree(&self.cluster, 1).map(drop)
    }

    /// Every partition takes a record from now on, and a topic is made.
    fn goes_on(&mut self) -> Result<()> {
        none_of(wait_for_writes(&mut self.load)?.as_slice())?;
        self.maker.wait_for_one_more()
    }

    /// The group reads on to the end.
    fn finish(&mut self) -> Result<()> {
        self.load.finish()?;
        let held = self.load.held()?;
        none_of(&[self.load.told.judge(&held), self.load.told.judge_rest(&held)].concat())
    }
}
