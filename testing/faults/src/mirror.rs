//! A cluster is mirrored while its nodes, those of the target and the mirror itself are killed, again and again.
//!
//! The source is filled in waves. In each, everybody is killed once or twice, at chosen numbers of bytes, so that data flows
//! when it happens; meanwhile librdkafka compares the wave before and deletes compared records, which keeps the disk small.
//! At the end the target has nothing more, and the same ends, group offsets and ACLs. The clients are in `peers/mirror`.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, ValueEnum};
use harness::cluster::{Cluster, IDS};
use harness::node::fresh_dir;
use harness::peers::KAFKA_NODE;
use harness::program::{Owned, append_to};
use harness::random::Random;
use harness::script::Script;
use harness::time::retry;

/// How much, and from whom.
#[derive(Args)]
pub struct Options {
    /// Of committed keys and values.
    #[arg(long, default_value_t = 10.0)]
    gigabytes: f64,
    /// Whose nodes the source has.
    #[arg(long, value_enum, default_value = "kafka")]
    from: Maker,
    /// In how many waves. The disk holds about three of them five times.
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(1..))]
    waves: u64,
    /// Chooses who is killed, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Maker {
    Kafka,
    Gracchus,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Victim {
    Source,
    Target,
    Mirror,
}

/// Of both clusters: others take over soon, and what is deleted leaves the disk soon.
const SETTINGS: &str = "auto.create.topics.enable=false
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
offsets.topic.replication.factor=3
offsets.topic.num.partitions=3
transaction.state.log.replication.factor=3
transaction.state.log.num.partitions=3
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=4000
leader.imbalance.check.interval.seconds=5
log.segment.bytes=33554432
log.segment.delete.delay.ms=500
log.initial.task.delay.ms=1000
log.retention.check.interval.ms=2000";
/// Of each partition in the source, and in the target.
const COPIES: [&str; 2] = ["2", "3"];
/// The longest that anything may stand still.
const PATIENCE: Duration = Duration::from_secs(300);
const LOOK: Duration = Duration::from_millis(100);

/// What the writer has had committed, and aborted.
struct Written {
    bytes: u64,
    records: u64,
    aborted: u64,
    is_idle: bool,
}

struct Campaign {
    // Clients end before the nodes do.
    mirror: Option<Owned>,
    writer: Script,
    judge: Script,
    source: Cluster,
    target: Cluster,
    home: PathBuf,
    random: Random,
    killed: Vec<Victim>,
    most_disk: u64,
}

/// Runs the campaign; `true` when the target is what the source is, and the judge was seen to tell when it is not.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = fresh_dir(&work.join("mirror"))?;
    let played = Campaign::start(binary, &home, options).and_then(|mut it| it.play(options));
    match &played {
        Ok(figures) => println!("\tfrom {:?}: {figures}", options.from),
        Err(why) => println!(
            "\tfrom {:?}: {why:#}; the files are in {}",
            options.from,
            home.display()
        ),
    }
    if played.is_ok() {
        for (side, id) in ["source", "target"]
            .into_iter()
            .flat_map(|side| [1, 2, 3].map(|id| (side, id)))
        {
            fs::remove_dir_all(home.join(format!("{side}/{id}/data")))?;
        }
    }
    Ok(played.is_ok())
}

impl Campaign {
    fn start(binary: &Path, home: &Path, options: &Options) -> Result<Campaign> {
        let (theirs, deletion_lag) = match options.from {
            // A killed Kafka broker can forget the sequence number of a deleted batch, which is fatal for a transactional
            // producer. A comparison can reach the end of the next wave, so a lag of two keeps a complete wave.
            Maker::Kafka => (Path::new(KAFKA_NODE), "2"),
            Maker::Gracchus => (binary, "0"),
        };
        let source = Cluster::start_with(binary, &home.join("source"), 1, [theirs; 3], &[], &[SETTINGS])?;
        let target = Cluster::start(binary, &home.join("target"), &[SETTINGS, "min.insync.replicas=2"])?;
        let mut write = Script::command("mirror/write.py");
        let mut judge = Script::command("mirror/judge.py");
        write.args([&source.bootstrap(), COPIES[0]]);
        judge.args([&source.bootstrap(), &target.bootstrap(), deletion_lag]);
        Ok(Campaign {
            mirror: None,
            writer: Script::start(&mut write, home.join("write.log"))?,
            judge: Script::start(&mut judge, home.join("judge.log"))?,
            source,
            target,
            home: home.to_owned(),
            random: Random(options.seed),
            killed: Vec::new(),
            most_disk: 0,
        })
    }

    fn play(&mut self, options: &Options) -> Result<String> {
        let began = Instant::now();
        self.judge.say("control")?;
        self.verdict()?;
        println!("control: the judge sees each of eight kinds of difference");
        self.start_mirror()?;
        let wave = (options.gigabytes * 1e9 / options.waves as f64).ceil() as u64;
        for number in 0..options.waves {
            self.wave(number * wave, wave)?;
            self.most_disk = self.most_disk.max(size_of_folder(&self.home));
            let compared = if number > 0 { self.verdict()?.0 } else { 0 };
            println!(
                "wave {} after {} s: {} MB written, {} MB compared, {} MB of disk at most",
                number + 1,
                began.elapsed().as_secs(),
                (number + 1) * wave / 1_000_000,
                compared / 1_000_000,
                self.most_disk / 1_000_000
            );
            if number + 1 < options.waves {
                self.judge.say("compare")?;
            }
        }
        let (written, bytes, records) = self.rest()?;
        let kills = |victim| self.killed.iter().filter(|it| **it == victim).count();
        Ok(format!(
            "{:.2} GB in {records} records equal at equal offsets, {} aborted ones left out, equal ends, group offsets and ACLs; \
             {} kills of source nodes, {} of target nodes, {} of the mirror; the control was seen; {} s, {:.1} GB of disk",
            bytes as f64 / 1e9,
            written.aborted,
            kills(Victim::Source),
            kills(Victim::Target),
            kills(Victim::Mirror),
            began.elapsed().as_secs(),
            self.most_disk as f64 / 1e9
        ))
    }

    /// Has so many more bytes written, and kills meanwhile.
    fn wave(&mut self, before: u64, bytes: u64) -> Result<()> {
        // A node dies only where the one before has caught up: two copies outlive no more.
        self.wait_until_whole()?;
        let mut strikes = [Victim::Source, Victim::Target, Victim::Mirror, Victim::Mirror]
            .map(|victim| (before + self.random.next_u64() % (bytes * 8 / 10).max(1), victim));
        strikes.sort_by_key(|(at, _)| *at);
        self.writer.say(&format!("allow {}", before + bytes))?;
        for (at, victim) in strikes {
            self.wait_for_writer(at)?;
            self.strike(victim)?;
        }
        self.wait_for_writer(u64::MAX)?;
        self.writer.say("commit")?;
        self.writer.hears("committed")
    }

    fn strike(&mut self, victim: Victim) -> Result<()> {
        self.killed.push(victim);
        let cluster = match victim {
            Victim::Source => &mut self.source,
            Victim::Target => &mut self.target,
            Victim::Mirror => {
                // Long enough to have begun, if it was just started.
                sleep(self.random.ms(200, 700));
                self.check_mirror()?;
                return self.start_mirror();
            }
        };
        let node = cluster.node(self.random.of(&IDS))?;
        ensure!(
            node.is_running(),
            "a node has ended by itself: {}",
            node.log().display()
        );
        node.kill()?;
        sleep(self.random.ms(0, 500));
        node.launch()
    }

    /// Kills the one that runs.
    fn start_mirror(&mut self) -> Result<()> {
        self.mirror = None;
        let log = append_to(&self.home.join("mirror.log"))?;
        let mut mirror = self
            .target
            .command("mirror run --include mirrored-.* --interval-ms 1000");
        mirror.args([
            "--from",
            &self.source.bootstrap(),
            "--replication-factor",
            COPIES[1],
        ]);
        self.mirror = Some(Owned::spawn(&mut mirror, log)?);
        Ok(())
    }

    /// Nobody but this campaign may end it.
    fn check_mirror(&mut self) -> Result<()> {
        let mirror = self.mirror.as_mut().context("no mirror runs")?;
        match mirror.0.try_wait()? {
            Some(status) => bail!("the mirror has ended by itself with {status}; see mirror.log"),
            None => Ok(()),
        }
    }

    /// Until it has written so much, or all that it may.
    fn wait_for_writer(&mut self, bytes: u64) -> Result<Written> {
        let (mut before, mut moved) = (0, Instant::now());
        loop {
            self.writer.say("written")?;
            let answer = self.writer.answer()?;
            let mut numbers = answer.split(' ').map_while(|word| word.parse().ok());
            let mut next = || {
                numbers
                    .next()
                    .with_context(|| format!("the writer says {answer:?}"))
            };
            let written = Written {
                bytes: next()?,
                records: next()?,
                aborted: next()?,
                is_idle: answer.ends_with("idle"),
            };
            if written.bytes >= bytes || written.is_idle {
                return Ok(written);
            }
            if written.bytes > before {
                (before, moved) = (written.bytes, Instant::now());
            }
            ensure!(
                moved.elapsed() < PATIENCE,
                "the source takes nothing for {PATIENCE:?}"
            );
            self.check_mirror()?;
            sleep(LOOK);
        }
    }

    fn wait_until_whole(&mut self) -> Result<()> {
        for cluster in [&mut self.source, &mut self.target] {
            cluster.wait_until_serving()?;
            for id in IDS {
                retry(PATIENCE, LOOK, || cluster.check_in_sync(id))?;
            }
        }
        Ok(())
    }

    /// The bytes and records that the judge has found equal so far.
    fn verdict(&mut self) -> Result<(u64, u64)> {
        let answer = self.judge.answer()?;
        match answer.split(' ').collect::<Vec<_>>()[..] {
            ["equal", bytes, records] => Ok((bytes.parse()?, records.parse()?)),
            _ => bail!("{answer}"),
        }
    }

    /// The last comparison, which must have seen all that was written.
    fn rest(&mut self) -> Result<(Written, u64, u64)> {
        self.wait_until_whole()?;
        let written = self.wait_for_writer(u64::MAX)?;
        // The source writes markers after it has answered a commit.
        let (bytes, records) = loop {
            self.judge.say("rest")?;
            let found = self.verdict()?;
            sleep(Duration::from_secs(2));
            self.judge.say("rest")?;
            if self.verdict()? == found {
                break found;
            }
        };
        self.check_mirror()?;
        ensure!(
            (bytes, records) == (written.bytes, written.records),
            "{} records of {} bytes were committed, and the source has shown {records} of {bytes}",
            written.records,
            written.bytes
        );
        Ok((written, bytes, records))
    }
}

/// Files come and go meanwhile.
fn size_of_folder(path: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(it) if it.is_dir() => size_of_folder(&entry.path()),
        Ok(it) => std::os::unix::fs::MetadataExt::blocks(&it) * 512,
        Err(_) => 0,
    };
    fs::read_dir(path).into_iter().flatten().flatten().map(size).sum()
}
