//! A cluster grows, moves its data, shrinks, loses disks and restarts while five client libraries write and read.
//!
//! First each step is taken once at full size, alone on the machine: no error may reach an application, and the 99th
//! percentile of produces stays below three times that of a quiet time before. Then each is taken again and again with
//! little data, and a node is killed while it is seen to be under way. After every step the copies are compared; at the end
//! of a cluster every record is accounted for, and only then do its rounds count. The files of a cluster on which
//! something was found stay. Needs root, for a loop mount.

mod cluster;
mod ledger;
mod load;
mod steps;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum as _};
use harness::history::{Anomaly, Broken};
use harness::node::fresh_dir;
use harness::random::Random;
use harness::time::{now_ms, retry};

use crate::power::Image;
use crate::rolling::{NAMES, make_topic};
use cluster::{Cluster, POLL_INTERVAL, TIMEOUT};
use ledger::{CONTROL, Ledger, Measured, RECORDS, Round};
use load::{Load, is_all_brokers_down, is_lost_lookup, tells_of_a_kill};
use steps::{Operator, Role, Step, items};

/// Which steps, how large and how often.
#[derive(Args)]
pub struct Options {
    /// Only these steps, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',', value_name = "STEP")]
    only: Vec<Step>,
    /// The partitions that move beside the clients' own while latency is measured; 0 measures nothing.
    #[arg(long, default_value_t = 1000)]
    partitions: u32,
    /// What those hold together.
    #[arg(long, default_value_t = 50)]
    megabytes: u32,
    /// How long the quiet time is.
    #[arg(long, default_value_t = 15, value_name = "SECONDS")]
    quiet: u64,
    /// Between two records of each of the clients' 30 partitions while latency is measured.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    pace_ms: u64,
    /// How often each step is killed.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// The partitions that move beside the clients' own then.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..))]
    kill_partitions: u32,
    /// Rounds on one cluster before a new one is made.
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u32).range(1..))]
    rounds_each: u32,
    /// Clusters side by side while steps are killed.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=20))]
    jobs: u32,
    /// Chooses who is killed, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Forget what earlier runs found, and remove the files that they kept.
    #[arg(long)]
    restart: bool,
}

/// The topic that gives moves something to do.
const BULK: &str = "bulk";
/// While steps are killed: what that topic holds, and rates at which a move takes about two seconds.
const KILL_MEGABYTES: u32 = 2;
const KILL_RATES: &str = "reassignment.min.bytes.per.second=1000000 reassignment.max.bytes.per.second=1000000 \
    replica.alter.log.dirs.io.max.bytes.per.second=1000000";
const KILL_PACE_MS: u64 = 500;
/// For a virtual machine to compile its way, and for groups to settle.
const WARM_UP: Duration = Duration::from_secs(8);

/// The two halves of the campaign.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Half {
    Measured,
    Killed,
}

struct Campaign<'c> {
    binary: &'c Path,
    home: PathBuf,
    options: &'c Options,
    shared: Mutex<Shared>,
}

/// What all jobs have in common.
struct Shared {
    ledger: Ledger,
    /// The rounds that no job has taken. A step in which something was found is not here any more.
    left: BTreeMap<Step, usize>,
    /// How often steps were over before anybody could be killed.
    missed: BTreeMap<Step, usize>,
}

/// Runs the campaign; `true` when all steps were gentle, all kills ended well, and the control was seen to fail.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = work.join("operations");
    if options.restart || !home.exists() {
        // A run that was interrupted has left its disks mounted.
        for cluster in fs::read_dir(&home).into_iter().flatten().flatten() {
            Image::release(&cluster.path());
        }
        fresh_dir(&home)?;
    }
    let ledger = Ledger::open(&home.join("ledger"), binary)?;
    let mut steps = Step::value_variants().to_vec();
    steps.retain(|step| options.only.is_empty() || options.only.contains(step));
    let lacks_measure = |ledger: &Ledger, step: Step| {
        options.partitions > 0 && !ledger.was_gentle(&step.name(), options.partitions)
    };
    let lacks_kills = |ledger: &Ledger, step: Step| options.kills.saturating_sub(ledger.kills(&step.name()));
    let to_measure = steps
        .iter()
        .map(|step| (*step, usize::from(lacks_measure(&ledger, *step))));
    let to_measure: BTreeMap<Step, usize> = to_measure.collect();
    let to_kill: BTreeMap<Step, usize> = steps
        .iter()
        .map(|step| (*step, lacks_kills(&ledger, *step)))
        .collect();
    // A run that goes on should not repeat what the one before did.
    let mut random = Random(options.seed ^ ((to_kill.values().sum::<usize>() as u64) << 32));
    let campaign = Campaign {
        binary,
        home: home.canonicalize()?,
        options,
        shared: Mutex::new(Shared {
            ledger,
            left: to_measure,
            missed: BTreeMap::new(),
        }),
    };
    campaign.clusters(Half::Measured, Random(random.next_u64()))?;
    campaign.shared().left = to_kill;
    std::thread::scope(|scope| {
        let (campaign, mut jobs) = (&campaign, Vec::new());
        for _ in 0..options.jobs {
            let random = Random(random.next_u64());
            jobs.push(scope.spawn(move || campaign.clusters(Half::Killed, random)));
        }
        jobs.into_iter()
            .try_for_each(|job| job.join().ok().context("a job panicked")?)
    })?;
    if let Err(error) = campaign.control() {
        println!("the control: {error:#}");
    }
    let shared = campaign.shared();
    let (ledger, findings) = (&shared.ledger, shared.ledger.findings());
    findings.iter().for_each(|finding| println!("FOUND in {finding}"));
    steps
        .iter()
        .for_each(|step| println!("\t{}", ledger.row(&step.name())));
    println!("\t{}", ledger.records_row());
    let is_done = |step: &Step| !lacks_measure(ledger, *step) && lacks_kills(ledger, *step) == 0;
    Ok(findings.is_empty() && ledger.has(CONTROL) && steps.iter().all(is_done))
}

impl Shared {
    /// Takes a round of the next step that has some left.
    fn take(&mut self, after: Option<Step>) -> Option<Step> {
        let open = || {
            self.left
                .iter()
                .filter(|(_, left)| **left > 0)
                .map(|(step, _)| *step)
        };
        let step = open()
            .find(|step| Some(*step) > after)
            .or_else(|| open().next())?;
        self.left.entry(step).and_modify(|left| *left -= 1);
        Some(step)
    }

    fn give_back(&mut self, step: Step) {
        self.left.entry(step).and_modify(|left| *left += 1);
    }
}

impl Campaign<'_> {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One cluster after the other, until no round is left or something is found that is no one step's fault.
    fn clusters(&self, half: Half, mut random: Random) -> Result<()> {
        while self.shared().left.values().any(|left| *left > 0) {
            let seed = random.next_u64();
            let name = format!("cluster-{}-{:04x}", now_ms() / 1000, seed % 0x1_0000);
            let home = fresh_dir(&self.home.join(name))?;
            let mut rounds = self.cluster(half, &home, Random(seed)).unwrap_or_else(|error| {
                vec![Round {
                    step: RECORDS.to_owned(),
                    finding: Some(format!("{error:#}")),
                    ..Round::default()
                }]
            });
            for finding in rounds.iter_mut().filter_map(|round| round.finding.as_mut()) {
                let kept = home.display();
                *finding = format!(
                    "{finding}\n  kept in {kept}: commands.log, NODE/server.log, CLIENT.log, CLIENT.tsv"
                );
                println!("FOUND {finding}");
            }
            if rounds.iter().all(|round| round.finding.is_none()) {
                fs::remove_dir_all(&home)?;
            }
            let is_over = rounds
                .iter()
                .any(|round| round.step == RECORDS && round.finding.is_some());
            rounds
                .into_iter()
                .try_for_each(|round| self.shared().ledger.note(round))?;
            if is_over {
                break;
            }
        }
        Ok(())
    }

    /// The life of one cluster; the rounds that count.
    fn cluster(&self, half: Half, home: &Path, random: Random) -> Result<Vec<Round>> {
        let (mut operator, records) = self.set_up(half, home, random).context("before the first step")?;
        let quiet_p99_ms = match half {
            Half::Measured => Some(self.quiet(&mut operator)?),
            Half::Killed => None,
        };
        let (mut done, mut last) = (Vec::<(Step, Round)>::new(), None);
        for _ in 0..self.options.rounds_each {
            let Some(step) = self.shared().take(last) else {
                break;
            };
            last = Some(step);
            match self.round(&mut operator, step, quiet_p99_ms) {
                Ok(Some(round)) => done.push((step, round)),
                Ok(None) => self.shared().give_back(step),
                Err(error) => {
                    let failed = Round {
                        step: step.name(),
                        finding: Some(format!(
                            "{error:#}; nodes that do not run: {:?}",
                            operator.cluster.ended()
                        )),
                        ..Round::default()
                    };
                    // The records of the rounds before are not accounted for: they are taken again.
                    let mut shared = self.shared();
                    done.iter().for_each(|(step, _)| shared.give_back(*step));
                    shared.left.remove(&step);
                    let found = done
                        .into_iter()
                        .map(|(_, round)| round)
                        .filter(|it| it.finding.is_some());
                    return Ok(found.chain([failed]).collect());
                }
            }
        }
        let accounted = account(&mut operator, records).context("after the last step")?;
        Ok(done
            .into_iter()
            .map(|(_, round)| round)
            .chain([accounted])
            .collect())
    }

    /// A cluster with data and under load, and the records of its bulk.
    fn set_up(&self, half: Half, home: &Path, random: Random) -> Result<(Operator, u64)> {
        let options = self.options;
        let (partitions, megabytes, pace_ms) = match half {
            Half::Measured => (options.partitions, options.megabytes, options.pace_ms),
            Half::Killed => (options.kill_partitions, KILL_MEGABYTES, KILL_PACE_MS),
        };
        let mut cluster = Cluster::start(self.binary, home)?;
        // It still drains, and leaves the rest where the steps have put it.
        cluster.must("cluster balance --stop")?;
        cluster.must("config set --all-brokers balancer.slow.disk.ms=0")?;
        if half == Half::Killed {
            cluster.must(&format!("config set --all-brokers {KILL_RATES}"))?;
        }
        cluster.must(&format!("topic create {BULK} --partitions {partitions}"))?;
        let records = u64::from(megabytes.max(1)) * 1000;
        cluster.must(&format!(
            "perf produce {BULK} --records {records} --keys {records} --size 1000 --acks all"
        ))?;
        let load = Load::start(&cluster, &NAMES, pace_ms)?;
        cluster.wait_until_in_sync()?;
        Ok((Operator::new(cluster, load, random), records))
    }

    /// The 99th percentile of produces while nothing is done.
    fn quiet(&self, operator: &mut Operator) -> Result<f64> {
        std::thread::sleep(WARM_UP);
        let since = now_ms();
        std::thread::sleep(Duration::from_secs(self.options.quiet));
        operator.load.wait_for_writes()?;
        let quiet = operator.load.latency_since(since);
        println!(
            "quiet: {} records, p99 {:.1} ms ({})",
            quiet.records, quiet.p99_ms, quiet.each
        );
        ensure!(
            quiet.records > 0,
            "the clients do not say how long their records took"
        );
        Ok(quiet.p99_ms)
    }

    /// Takes a step: measured where there is a quiet time to compare with, else killed. None if nobody could be killed.
    fn round(&self, operator: &mut Operator, step: Step, quiet_p99_ms: Option<f64>) -> Result<Option<Round>> {
        operator.prepare(step)?;
        let role = operator.random.of(&[Role::Gives, Role::Takes, Role::Controller]);
        let target = quiet_p99_ms.is_none().then_some(role);
        let (since, began) = (now_ms(), Instant::now());
        let killed = operator.take(step, target)?;
        let (seconds, latency) = (began.elapsed().as_secs_f64(), operator.load.latency_since(since));
        operator.load.wait_for_reads()?;
        operator.cluster.verify()?;
        let mut errors = operator.load.errors();
        let is_of_restart = |it: &_| step == Step::Restart && is_all_brokers_down(it);
        let is_expected = |it: &_| tells_of_a_kill(it) || is_lost_lookup(it) || is_of_restart(it);
        for told in errors.extract_if(.., |it| killed.is_some() && is_expected(it)) {
            println!("  not counted: {told}");
        }
        println!(
            "{}: {}; {seconds:.1} s, {} records, {} errors, p99 {:.1} ms ({})",
            step.name(),
            killed.as_deref().unwrap_or("nobody was killed"),
            latency.records,
            errors.len(),
            latency.p99_ms,
            latency.each
        );
        show(&errors);
        if target.is_some() && killed.is_none() && errors.is_empty() {
            let mut shared = self.shared();
            let missed = shared.missed.entry(step).or_default();
            *missed += 1;
            ensure!(
                *missed < 10 + 2 * self.options.kills,
                "it was over {missed} times before anybody was killed"
            );
            return Ok(None);
        }
        let round = Round {
            step: step.name(),
            seconds,
            acknowledged: latency.records,
            killed,
            measured: quiet_p99_ms.map(|quiet_p99_ms| Measured {
                partitions: self.options.partitions,
                p99_ms: latency.p99_ms,
                quiet_p99_ms,
            }),
            ..Round::default()
        };
        Ok(Some(round.with(&errors)))
    }

    /// The negative control: behind a client's back its topic is made anew, with one value twice. The accounting has to see both.
    fn control(&self) -> Result<()> {
        if self.shared().ledger.has(CONTROL) {
            return Ok(());
        }
        let home = self.home.join(CONTROL);
        Image::release(&home);
        let cluster = Cluster::start(self.binary, &fresh_dir(&home)?)?;
        let mut load = Load::start(&cluster, &["librdkafka"], KILL_PACE_MS)?;
        let before = load.judge(&cluster.bootstrap())?;
        ensure!(before.is_empty(), "before any harm was done: {before:?}");
        cluster.must("topic delete rolling-librdkafka")?;
        make_topic(self.binary, &cluster.bootstrap(), "librdkafka")?;
        for _ in 0..2 {
            retry(TIMEOUT, POLL_INTERVAL, || {
                cluster.must("produce rolling-librdkafka --partition 0 --value twice.0")
            })?;
        }
        let seen = Round::default().with(&load.judge(&cluster.bootstrap())?);
        ensure!(
            seen.lost > 0 && seen.duplicated > 0,
            "the accounting sees only {seen:?}"
        );
        self.shared().ledger.note(Round {
            step: CONTROL.to_owned(),
            ..Round::default()
        })
    }
}

/// Ends the clients and the nodes: every record has to be there once, and all copies have to be the same.
fn account(operator: &mut Operator, bulk: u64) -> Result<Round> {
    let mut broken = operator.load.judge(&operator.cluster.bootstrap())?;
    let described = operator.cluster.ask(&format!("topic describe {BULK}"))?;
    let partitions = items(&described).flat_map(|topic| items(&topic["partitions"]));
    let held: u64 = partitions.filter_map(|it| it["records"].as_u64()).sum();
    if held != bulk {
        broken.push(Broken {
            anomaly: if held < bulk {
                Anomaly::LostWrite
            } else {
                Anomaly::Duplicate
            },
            what: format!("{BULK} has {held} records, and {bulk} were written"),
        });
    }
    if let Err(error) = operator.cluster.stop_and_compare() {
        broken.push(Broken {
            anomaly: Anomaly::Replicas,
            what: format!("{error:#}"),
        });
    }
    let acknowledged = operator.load.acknowledged();
    println!(
        "at rest: {acknowledged} acknowledged, {} broken promises",
        broken.len()
    );
    show(&broken);
    let round = Round {
        step: RECORDS.to_owned(),
        acknowledged,
        ..Round::default()
    };
    Ok(round.with(&broken))
}

fn show(broken: &[Broken]) {
    broken.iter().take(10).for_each(|broken| println!("  {broken}"));
}
