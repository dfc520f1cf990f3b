//! Nodes, disks and links of a cluster of three fail under load, round after round, and every promise has to be kept.
//!
//! A round: clients write (idempotent, acks=all), read in a group and commit; something fails, for a moment or for longer
//! than a broker may be silent; all is mended; then every partition must take records again, all copies must come into sync,
//! and everything is read and held against what the clients were told. The load goes on across the rounds. Some rounds have
//! a cluster to themselves and the next: at its end the brokers must hold the same bytes. A ledger keeps what each round
//! found; a campaign that was interrupted goes on where it stopped. A round is mostly waiting, so several clusters can
//! run side by side, and the load is a trickle but for the moments at which something fails.

mod clocks;
mod cluster;
mod damage;
mod faults;
mod hang;
mod ledger;
mod network;
mod throttle;

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use harness::history::{Anomaly, Broken};
use harness::load::{Load, Producers, TOPICS, wait_for_writes};
use harness::node::fresh_dir;
use harness::random::Random;
use harness::replicas;
use harness::time::now_ms;

use crate::power::FileSystem;
use crate::tiered;
use clocks::Clocks;
use cluster::{Cluster, HEARTBEAT_MS, NODES, SESSION_MS, Storage};
use faults::Kind;
use ledger::{Ledger, Round};
use network::Peer;

/// How many rounds of what.
#[derive(Args)]
pub struct Options {
    /// SIGKILL of one, two or all nodes.
    #[arg(long, default_value_t = 200)]
    kills: u32,
    /// Stops in order: of one, of one after the other, of all.
    #[arg(long, default_value_t = 100)]
    stops: u32,
    /// Power cuts of one or two nodes.
    #[arg(long, default_value_t = 40)]
    power_cuts: u32,
    /// Power cuts of all nodes at one moment.
    #[arg(long, default_value_t = 20)]
    power_cuts_of_all: u32,
    /// Links that fail, one way or both, between nodes or to clients.
    #[arg(long, default_value_t = 60)]
    cuts: u32,
    /// Links that delay packets by seconds. Needs the kernel's queueing discipline tbf.
    #[arg(long, default_value_t = 20)]
    slow_links: u32,
    /// Files of a node that are damaged while it does not run.
    #[arg(long, default_value_t = 40)]
    damages: u32,
    /// Processes that stand still for a while.
    #[arg(long, default_value_t = 20)]
    pauses: u32,
    /// Disks without room.
    #[arg(long, default_value_t = 10)]
    full_disks: u32,
    /// Disks that take few writes a second. Needs the control group blkio, version 1.
    #[arg(long, default_value_t = 20)]
    slow_disks: u32,
    /// Disks that hang. Writes must resume within 30 seconds.
    #[arg(long, default_value_t = 10)]
    hung_disks: u32,
    /// Calendar clocks of nodes that jump. Needs libfaketime.
    #[arg(long, default_value_t = 20)]
    skewed_clocks: u32,
    /// Two of these at a time.
    #[arg(long, default_value_t = 40)]
    twos: u32,
    /// One node after the other that dies, without time to catch up.
    #[arg(long, default_value_t = 40)]
    series: u32,
    /// Outages of the bucket, which is killed or paused. Any number above 0 runs all rounds on tiered topics, with MinIO.
    #[arg(long, default_value_t = 0)]
    bucket_outages: u32,
    /// Tries for each negative control: without syncing, power cuts must be seen to lose records, without idempotence,
    /// kills to repeat some, and a concealed kill to count as a false fencing. Shows that the checks can fail.
    #[arg(long, default_value_t = 3)]
    controls: u32,
    /// Rounds on one cluster before a new one is made.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    rounds_each: u32,
    /// Clusters side by side.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=100))]
    jobs: u32,
    /// Chooses what fails, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The file system of the disks that lose power or fill up.
    #[arg(long, value_enum, default_value_t)]
    file_system: FileSystem,
    /// Forget what earlier runs of this binary found.
    #[arg(long)]
    restart: bool,
}

impl Options {
    fn rounds(&self, kind: Kind) -> u32 {
        match kind {
            Kind::Kill => self.kills,
            Kind::Stop => self.stops,
            Kind::Power => self.power_cuts,
            Kind::PowerOfAll => self.power_cuts_of_all,
            Kind::Cut => self.cuts,
            Kind::SlowLink => self.slow_links,
            Kind::Damage => self.damages,
            Kind::Pause => self.pauses,
            Kind::FullDisk => self.full_disks,
            Kind::SlowDisk => self.slow_disks,
            Kind::HungDisk => self.hung_disks,
            Kind::Clock => self.skewed_clocks,
            Kind::Bucket => self.bucket_outages,
            Kind::Two => self.twos,
            Kind::Series => self.series,
        }
    }
}

/// So long after the end of a dead broker's session all partitions take records again, in 99 of 100 rounds.
const FAILOVER_MAX_MS: u64 = 2000;
/// A run with this many kills must have measured a failover, which takes one node that stays down.
const KILLS_WITH_FAILOVER: u32 = 30;

/// Runs the campaign; `true` when every round kept every promise and each negative control was seen to break one.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    std::fs::create_dir_all(work)?;
    options.file_system.choose();
    let home = work.canonicalize()?.join(options.file_system.home_of("chaos"));
    std::fs::create_dir_all(&home)?;
    let ledger = Ledger::open(&home.join("ledger.tsv"), binary, options.restart)?;
    // Another run of the same seed should not repeat what the one before did.
    let passed: u32 = Kind::ALL.iter().map(|kind| ledger.passed(kind.name())).sum();
    let mut random = Random(options.seed ^ u64::from(passed) << 32);
    let todo = plan(options, &ledger, &mut random);
    let shared = Mutex::new(Shared { ledger, todo });
    let mut job = |number| Job {
        binary,
        home: home.clone(),
        number,
        random: Random(random.next_u64()),
        shared: &shared,
    };
    std::thread::scope(|scope| {
        let jobs = (1..=options.jobs).map(&mut job);
        let threads: Vec<_> = jobs
            .map(|mut job| scope.spawn(move || job.legs(options)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().ok().context("a job panicked")?)
    })?;
    let mut last = job(0);
    let can_fail = last.controls(options.controls)?;
    if !can_fail {
        println!("a negative control broke no promise; the check proves nothing here");
    }
    let ledger = &last.shared().ledger;
    for line in ledger.summary() {
        println!("\t{line}");
    }
    let is_prompt = match ledger.resumed_p99() {
        Some(ms) => ms <= FAILOVER_MAX_MS,
        None => options.kills < KILLS_WITH_FAILOVER,
    };
    if !is_prompt {
        println!("no failover within {FAILOVER_MAX_MS} ms of the end of a session was shown");
    }
    Ok(ledger.is_clean() && can_fail && is_prompt)
}

/// The rounds that are left, shuffled.
fn plan(options: &Options, ledger: &Ledger, random: &mut Random) -> Vec<Kind> {
    let left = |kind: Kind| options.rounds(kind).saturating_sub(ledger.passed(kind.name()));
    let rounds = |kind| std::iter::repeat_n(kind, left(kind) as usize);
    let mut todo: Vec<Kind> = Kind::ALL.into_iter().flat_map(rounds).collect();
    todo.sort_by_cached_key(|_| random.next_u64());
    todo
}

/// What all jobs have in common.
struct Shared {
    ledger: Ledger,
    /// The rounds that no job has taken.
    todo: Vec<Kind>,
}

/// One cluster after the other.
struct Job<'c> {
    binary: &'c Path,
    home: PathBuf,
    number: u32,
    random: Random,
    shared: &'c Mutex<Shared>,
}

/// Long enough for the reader to start, and for one request to the bucket to time out.
const READ_IN_OUTAGE: Duration = Duration::from_secs(9);

/// Checks that writes go on without the bucket, and that a consumer which starts during the outage skips nothing. Ends the outage.
fn read_through_outage(cluster: &mut Cluster, load: &mut Load) -> Result<Vec<Broken>> {
    let mut broken = cluster.start_missing()?;
    broken.extend(wait_for_writes(load)?);
    let held = std::thread::scope(|scope| {
        let bootstrap = cluster.nodes.bootstrap();
        let reading = scope.spawn(move || harness::load::held(&bootstrap, &TOPICS));
        std::thread::sleep(READ_IN_OUTAGE);
        broken.extend(cluster.recover()?);
        reading.join().ok().context("the reader panicked")?
    })?;
    broken.extend(load.told.judge(&held));
    Ok(broken)
}

impl Job<'_> {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes rounds until none are left, or any job has seen a promise broken. After an error the other jobs go on.
    fn legs(&mut self, options: &Options) -> Result<()> {
        loop {
            let mut shared = self.shared();
            if shared.todo.is_empty() || !shared.ledger.is_clean() {
                return Ok(());
            }
            let rest = shared.todo.len().saturating_sub(options.rounds_each as usize);
            let kinds = shared.todo.split_off(rest);
            drop(shared);
            let storage = if options.bucket_outages > 0 {
                Storage::Tiered
            } else {
                Storage::Local
            };
            self.leg(&kinds, storage)
                .inspect_err(|error| println!("cluster-{} is given up: {error:#}", self.number))?;
        }
    }

    /// Some rounds on one cluster, until a promise is broken: its files stay for who looks for the cause.
    fn leg(&mut self, kinds: &[Kind], storage: Storage) -> Result<()> {
        let dir = fresh_dir(&self.home.join(format!("cluster-{}", self.number)))?;
        let clocks = kinds.contains(&Kind::Clock).then(|| Clocks::create(&dir));
        let mut cluster = Cluster::start(self.binary, &dir, &[], clocks.transpose()?, storage)?;
        let mut load = Load::start(&cluster.nodes.bootstrap(), &dir, Producers::Idempotent)?;
        if let Some(stuck) = wait_for_writes(&mut load)? {
            bail!("a new cluster does not serve: {stuck}");
        }
        let names = TOPICS.iter().filter_map(|topic| topic.split(':').next());
        let tiered_topics = Vec::from_iter(names.filter(|_| storage == Storage::Tiered));
        for topic in &tiered_topics {
            tiered::enable(&cluster.nodes, topic)?;
        }
        for &kind in kinds {
            if !self.round(kind, &mut cluster, &mut load)? {
                return Ok(());
            }
        }
        let before = load.told.acknowledged();
        for topic in &tiered_topics {
            tiered::wait_until_offloaded(&cluster.nodes, topic)?;
            tiered::keep_locally(&cluster.nodes, topic)?;
        }
        if let Some(stuck) = wait_for_writes(&mut load)? {
            bail!("the cluster does not serve at the end: {stuck}");
        }
        load.finish()?;
        let held = load.held()?;
        let mut broken = load.told.judge(&held);
        broken.extend(load.told.judge_rest(&held));
        let compare = match storage {
            Storage::Local => replicas::compare,
            Storage::Tiered => {
                broken.extend(cluster.check_bucket());
                replicas::compare_ends
            }
        };
        cluster.stop(&[0, 1, 2])?;
        let mut differences = compare(&cluster.data_of_all()?)?;
        // Damage that nobody has read is the scrubber's, whose first pass comes later than a leg lasts. It changes no batch
        // that is sound, so replicas that have gone different ways still differ after it.
        if !differences.is_empty() && kinds.contains(&Kind::Damage) {
            println!(
                "cluster-{}: {} partitions are left to the scrubber",
                self.number,
                differences.len()
            );
            broken.extend(cluster.scrub()?);
            differences = compare(&cluster.data_of_all()?)?;
        }
        broken.extend(differences);
        let round = Round {
            kind: "final".to_owned(),
            acknowledged: load.told.acknowledged() - before,
            ..Round::default()
        };
        self.note(round, "all at rest", &broken)
    }

    /// One failure; whether every promise was kept.
    fn round(&mut self, kind: Kind, cluster: &mut Cluster, load: &mut Load) -> Result<bool> {
        let before = load.told.acknowledged();
        std::thread::sleep(self.random.ms(0, 1000));
        load.busy()?;
        std::thread::sleep(self.random.ms(400, 1000));
        let (start_ms, logged) = (now_ms(), cluster.logged()?);
        let struck = kind.strike(cluster, &mut self.random)?;
        let struck_ms = now_ms();
        let lasts = self.fault_duration();
        // What is sent into the failure waits, and meets whoever takes over.
        let busy = lasts.min(Duration::from_millis(500));
        std::thread::sleep(busy);
        load.calm()?;
        std::thread::sleep(lasts - busy);
        let mended_ms = now_ms();
        let alive = Vec::from_iter((0..NODES).filter(|number| cluster.is_running(*number)));

        let mut broken = match kind {
            Kind::Bucket => read_through_outage(cluster, load)?,
            Kind::HungDisk => {
                let late = hang::wait_for_failover(load, start_ms)?;
                late.into_iter().chain(cluster.recover()?).collect()
            }
            _ => cluster.recover()?,
        };
        broken.extend(wait_for_writes(load)?);
        broken.extend(match load.held() {
            Ok(held) => load.told.judge(&held),
            Err(why) => vec![Broken {
                anomaly: Anomaly::Unreadable,
                what: format!("{why:#}"),
            }],
        });
        if matches!(
            kind,
            Kind::Cut | Kind::SlowLink | Kind::Pause | Kind::SlowDisk | Kind::HungDisk | Kind::Clock
        ) {
            broken.extend(cluster.false_deaths(&logged, &alive)?);
        }
        if kind == Kind::Kill && cluster.has_replayed(&logged)? {
            self.shared().ledger.note_deferred_kill()?;
        }
        let pauses = load.told.pauses_since(start_ms);
        // Who was killed may have been silent since its last heartbeat; another controller begins to count when it begins.
        let heard_ms = cluster
            .controller_began_ms(&logged, now_ms())?
            .unwrap_or(0)
            .max(start_ms.max(cluster.power_cut_ms) - HEARTBEAT_MS);
        // After a fast failover, the longest pause may be a later one between two records of the calm load.
        let waits = load.told.pauses_between(start_ms, heard_ms + SESSION_MS);
        let resumed_ms = waits.iter().map(|(_, to)| *to).max();
        let failover = resumed_ms.and_then(|ms| failover_ms(heard_ms + SESSION_MS, ms, mended_ms));
        let round = Round {
            kind: kind.name().to_owned(),
            acknowledged: load.told.acknowledged() - before,
            pause_ms: pauses.iter().map(|(from, to)| to - from).max().unwrap_or(0),
            resumed_ms: failover.filter(|_| struck.dead == 1),
            ..Round::default()
        };
        let is_slow = round.resumed_ms.is_some_and(|ms| ms > FAILOVER_MAX_MS);
        self.note(round, &format!("{} for {lasts:?}", struck.what), &broken)?;
        if is_slow {
            // The bound is judged at the end of the campaign, when this cluster's logs are gone.
            let path = self.home.join(format!("slow-failover-{start_ms}.log"));
            let (what, cut_ms, lines) = (&struck.what, cluster.power_cut_ms, cluster.lines_after(&logged)?);
            let report = format!(
                "{what} from {start_ms} to {struck_ms}; last power cut at {cut_ms}; session from {heard_ms}; \
                 recovery from {mended_ms}\npauses of the partitions: {waits:?}\n{}\n",
                lines.join("\n")
            );
            std::fs::write(&path, report)?;
            println!("slow failover: see {}", path.display());
        }
        Ok(broken.is_empty())
    }

    /// Half of all faults end before the broker's session does.
    fn fault_duration(&mut self) -> Duration {
        match self.random.below(2) {
            0 => self.random.ms(0, 1000),
            _ => self.random.ms(SESSION_MS + 2500, SESSION_MS + 6000),
        }
    }

    fn note(&mut self, round: Round, what: &str, broken: &[Broken]) -> Result<()> {
        let round = round.with(broken);
        let ledger = &mut self.shared().ledger;
        println!(
            "{} {} on cluster-{}: {what}; {} acknowledged, {} ms without a write, {} broken promises",
            round.kind,
            ledger.passed(&round.kind) + 1,
            self.number,
            round.acknowledged,
            round.pause_ms,
            broken.len()
        );
        broken.iter().take(20).for_each(|broken| println!("  {broken}"));
        ledger.note(round)
    }

    /// Whether each of the controls was seen to break its promise, in so many tries.
    fn controls(&mut self, tries: u32) -> Result<bool> {
        for control in &CONTROLS {
            for _ in 0..tries {
                if self.shared().ledger.passed(control.name) > 0 {
                    break;
                }
                if self.breaks(control)? {
                    let kind = control.name.to_owned();
                    self.shared().ledger.note(Round {
                        kind,
                        ..Round::default()
                    })?;
                }
            }
        }
        let is_seen = |control: &Control| self.shared().ledger.passed(control.name) > 0;
        Ok(tries == 0 || CONTROLS.iter().all(is_seen))
    }

    fn breaks(&mut self, control: &Control) -> Result<bool> {
        let dir = fresh_dir(&self.home.join("control"))?;
        let mut cluster = Cluster::start(self.binary, &dir, control.settings, None, Storage::Local)?;
        let mut load = Load::start(&cluster.nodes.bootstrap(), &dir, control.producers)?;
        std::thread::sleep(self.random.ms(3000, 6000));
        load.hear()?;
        let logged = cluster.logged()?;
        (control.strike)(&mut cluster)?;
        cluster.recover()?;
        wait_for_writes(&mut load)?;
        let mut broken = load.told.judge(&load.held()?);
        broken.extend(cluster.false_deaths(&logged, &[0, 1, 2])?);
        broken.retain(|broken| broken.anomaly == control.shows);
        println!("{}: {} broken promises", control.name, broken.len());
        broken.iter().take(3).for_each(|broken| println!("  {broken}"));
        Ok(!broken.is_empty())
    }
}

/// From the end of a dead broker's session until writes went on; none where it came back before the others had had their time.
fn failover_ms(session_end: u64, resumed_ms: u64, mended_ms: u64) -> Option<u64> {
    let had_time = mended_ms > resumed_ms.clamp(session_end, session_end + FAILOVER_MAX_MS);
    had_time.then(|| resumed_ms.saturating_sub(session_end))
}

/// A cluster, or clients, without what a promise rests on: shows that the check can fail.
struct Control {
    name: &'static str,
    settings: &'static [&'static str],
    producers: Producers,
    strike: fn(&mut Cluster) -> Result<()>,
    shows: Anomaly,
}

const CONTROLS: [Control; 3] = [
    Control {
        name: "control without syncing",
        settings: &["log.durability=pagecache"],
        producers: Producers::Idempotent,
        strike: |cluster| cluster.cut_power(&[0, 1, 2]),
        shows: Anomaly::LostWrite,
    },
    Control {
        name: "control without idempotence",
        settings: &[],
        producers: Producers::Plain,
        strike: |cluster| {
            // A kill alone seldom falls between an append and its response.
            for node in 0..NODES {
                cluster.network.cut(Peer::Node(node), Peer::Clients)?;
            }
            std::thread::sleep(Duration::from_millis(500));
            cluster.kill(&[0, 1, 2])
        },
        shows: Anomaly::Duplicate,
    },
    Control {
        name: "control with a concealed kill",
        settings: &[],
        producers: Producers::Idempotent,
        strike: |cluster| {
            // On ZooKeeper the first node is usually the controller, whose death is noticed only by its session.
            cluster.kill(&[NODES - 1])?;
            std::thread::sleep(Duration::from_millis(SESSION_MS));
            Ok(())
        },
        shows: Anomaly::FalseDeath,
    },
];

#[cfg(test)]
mod tests {
    use super::failover_ms;

    #[test]
    fn a_cluster_that_waits_for_the_dead_broker_has_failed_over_late() {
        assert_eq!(failover_ms(3000, 3400, 6000), Some(400));
        assert_eq!(failover_ms(3000, 6500, 6000), Some(3500));
        // It was back before its session ended, or soon after.
        assert_eq!(failover_ms(3000, 900, 500), None);
        assert_eq!(failover_ms(3000, 4500, 4000), None);
    }
}
