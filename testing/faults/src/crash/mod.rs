//! Kills the broker and cuts its power under load, round after round, and checks that every promise was kept.
//!
//! A round: real clients write (idempotent, acks=all), consume in a group and commit; the broker dies; it starts again;
//! everything acknowledged must be in its place, once and in order, and no committed offset may have gone back. Beside
//! it a topic is written, deleted and made again under its name, over and over: nothing that was deleted may be seen
//! again. The load goes on across the rounds, so that retries meet the recovered state of their producers. A ledger
//! keeps what each round found; a campaign that was interrupted goes on where it stopped.
//!
//! Compaction and retention are at work all the time, on topics of their own, and two deaths in three wait for the cleaner to
//! be in the middle of something. In other rounds the broker lives on, and lacks room or descriptors.

mod damage;
mod history;
mod ledger;
mod load;
mod remade;
mod shortage;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use harness::node::{Node, fresh_dir};
use harness::random::Random;
use harness::thinned::{self, Thinned};
use rustix::process::Signal;

use crate::power::{FileSystem, Image};
use damage::{DAMAGES, Damage};
use history::History;
use ledger::Ledger;
use load::Load;
use shortage::Shortage;

/// The partitions of the topic under load: many in a round of the journal, and few of which much is synced by itself.
const PARTITIONS: [usize; 2] = [24, 2];
const TOPIC: &str = "crash";
/// How often a round is begun anew whose broker had no journal yet.
const TRIES: u32 = 10;
/// The extensions of the files that a cleaner writes, and of those that it is about to put in place.
const CLEANER_FILES: [&str; 2] = ["cleaned", "swap"];
/// How long a death waits for one of them.
const AIM_MAX: Duration = Duration::from_secs(3);

/// How many rounds of what.
#[derive(Args)]
pub struct Options {
    /// Rounds that end with SIGKILL.
    #[arg(long, default_value_t = 200)]
    kills: u32,
    /// Rounds that end with a power cut (a file system that stops taking writes). Needs root and loop devices.
    #[arg(long, default_value_t = 100)]
    cuts: u32,
    /// Rounds after whose power cut, or SIGKILL, something happens to the journal: what is missing has to be told.
    #[arg(long, default_value_t = 20)]
    damaged_journals: u32,
    /// Rounds in which the disk is full for a while. Needs root and loop devices.
    #[arg(long, default_value_t = 30)]
    full_disks: u32,
    /// Rounds in which descriptors lack for a while. Needs the same.
    #[arg(long, default_value_t = 20)]
    descriptors: u32,
    /// Power cuts with `log.durability=pagecache`, at least one of which must be seen to lose records: shows that the
    /// check can fail.
    #[arg(long, default_value_t = 3)]
    controls: u32,
    /// Moves the moments at which the broker dies.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The file system of the disks that lose power or fill up.
    #[arg(long, value_enum, default_value_t)]
    file_system: FileSystem,
    /// Forget what earlier runs of this binary found.
    #[arg(long)]
    restart: bool,
}

/// Runs the campaign; `true` when every round kept every promise and the negative control was seen to lose.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    std::fs::create_dir_all(work)?;
    options.file_system.choose();
    let home = work.canonicalize()?.join(options.file_system.home_of("crash"));
    std::fs::create_dir_all(&home)?;
    let mut campaign = Campaign {
        binary,
        ledger: Ledger::open(&home.join("ledger.tsv"), binary, options.restart)?,
        home,
        moments: Random(options.seed),
    };
    campaign.kills(options.kills)?;
    campaign.cuts(options.cuts)?;
    campaign.damaged_journals(options.damaged_journals)?;
    campaign.shortages(shortage::FULL_DISK, options.full_disks)?;
    campaign.shortages(shortage::DESCRIPTORS, options.descriptors)?;
    let lost = campaign.controls(options.controls)?;
    if options.controls > 0 && !lost {
        println!(
            "negative control: no power cut lost anything without syncing; the check proves nothing here"
        );
    }
    println!("{}", campaign.ledger.summary());
    Ok(campaign.ledger.is_clean() && (options.controls == 0 || lost))
}

/// How many rounds on how many partitions.
fn shares(rounds: u32) -> impl Iterator<Item = (usize, u32)> {
    let [many, few] = PARTITIONS;
    [(many, rounds.div_ceil(2)), (few, rounds / 2)]
        .into_iter()
        .filter(|(_, rounds)| *rounds > 0)
}

fn of_topic(partitions: usize) -> String {
    format!("num.partitions={partitions}")
}

/// With few partitions, segments are so small that the appends to an unread one are soon deferred.
fn of_segments(partitions: usize, otherwise_mebibytes: u32) -> String {
    let [_, few] = PARTITIONS;
    let mebibytes = if partitions == few { 1 } else { otherwise_mebibytes };
    format!("log.segment.bytes={}", mebibytes << 20)
}

/// Whether the last recovery found records in the journal alone. A kill keeps the page cache, so those were deferred.
fn has_replayed(node: &Node) -> Result<bool> {
    let log = std::fs::read_to_string(node.log())?;
    let last = log
        .lines()
        .rfind(|line| line.contains("unclean shutdown: recovered"));
    Ok(last.is_some_and(|line| !line.contains("replayed 0 bytes")))
}

/// A node under load, and what was seen of it before.
struct Loaded {
    node: Node,
    dir: PathBuf,
    load: Load,
    history: History,
}

impl Loaded {
    /// Formats the node and starts it, and its load.
    fn start(node: Node, dir: PathBuf, partitions: usize) -> Result<Loaded> {
        let node = node.serving()?;
        Ok(Loaded {
            load: Load::start(&node, &dir, TOPIC, partitions)?,
            history: History::new(partitions),
            node,
            dir,
        })
    }

    /// Every promise that a restart broke, of either topic.
    fn check(&mut self) -> Result<Vec<String>> {
        let mut anomalies = self.history.check(&self.node, &self.dir, TOPIC)?;
        anomalies.extend(remade::check(&self.node, &self.dir)?);
        Ok(anomalies)
    }
}

/// The same with compaction and retention at work.
struct Thinning {
    loaded: Loaded,
    thinned: Thinned,
    data: PathBuf,
    /// Deaths that left files of the cleaner behind.
    amid_cleaning: u32,
    /// Rounds whose load ran with a journal.
    with_journal: u32,
}

impl Thinning {
    fn start(node: Node, dir: PathBuf, data: PathBuf, partitions: usize) -> Result<Thinning> {
        let loaded = Loaded::start(node, dir, partitions)?;
        let thinned = Thinned::start(loaded.node.bootstrap(), &loaded.dir)?;
        Ok(Thinning {
            loaded,
            thinned,
            data,
            amid_cleaning: 0,
            with_journal: 0,
        })
    }

    /// Runs the load. Every start creates a new journal, so four rounds of five wait for it first.
    fn load_for(&mut self, round: u32, duration: Duration) -> Result<()> {
        if round % 5 != 4 {
            self.with_journal += u32::from(wait_for_journal(&self.data));
        }
        self.loaded.load.go_on_for(duration)
    }

    /// In two rounds of three, has the node stand still while its cleaner writes, or while it exchanges segments.
    fn aim(&self, round: u32) -> Result<()> {
        if let Some(extension) = CLEANER_FILES.get(round as usize % 3) {
            let deadline = Instant::now() + AIM_MAX;
            while !thinned::has_file(&self.data, extension) && Instant::now() < deadline {
                std::thread::sleep(Duration::from_micros(500));
            }
            self.loaded.node.signal(Signal::STOP)?;
        }
        Ok(())
    }

    fn hold(&mut self) -> Result<()> {
        self.loaded.load.hold()?;
        self.thinned.hold()
    }

    /// What the cleaner of a dead node has left.
    fn leftovers(&self) -> Option<&'static str> {
        CLEANER_FILES
            .into_iter()
            .rfind(|extension| thinned::has_file(&self.data, extension))
    }

    /// Starts the node after its death, and judges it before the load goes on.
    fn revive(&mut self, ledger: &mut Ledger, kind: &str, leftovers: Option<&str>) -> Result<()> {
        self.loaded.node.start()?;
        self.loaded.load.wait_until_held()?;
        self.judge(ledger, kind)?;
        self.amid_cleaning += u32::from(leftovers.is_some());
        leftovers.map_or(Ok(()), |extension| {
            ledger.note(&format!("{kind}-that-left-{extension}-files"), &[])
        })
    }

    /// Judges all topics, whose loads hold still, and lets them go on.
    fn judge(&mut self, ledger: &mut Ledger, kind: &str) -> Result<()> {
        let found = self.check();
        record(ledger, kind, found)?;
        self.thinned.release()?;
        self.loaded.load.release()
    }

    fn check(&mut self) -> Result<Vec<String>> {
        Ok([self.thinned.check()?, self.loaded.check()?].concat())
    }

    /// Ends the load. Compaction has to be at work still, and some of many deaths must have met it.
    fn finish(&mut self, deaths: u32) -> Result<Vec<String>> {
        self.loaded.load.finish()?;
        self.thinned.hold()?;
        let mut anomalies = self.check()?;
        let (gone, more) = self.thinned.see_thinning()?;
        println!("in the end: {gone}");
        anomalies.extend(more);
        if deaths >= 10 && self.amid_cleaning == 0 {
            anomalies.push(format!("none of {deaths} deaths met the cleaner at work"));
        }
        if deaths >= 10 && self.with_journal == 0 {
            anomalies.push(format!("none of {deaths} rounds ran with a journal"));
        }
        Ok(anomalies)
    }
}

/// Whether a node under load creates its journal in time.
fn wait_for_journal(data: &Path) -> bool {
    let marker = data.join("gracchus-journal");
    let created = || Ok(marker.metadata()?);
    harness::time::retry(Duration::from_secs(10), Duration::from_millis(20), created).is_ok()
}

/// The campaign under way.
struct Campaign<'c> {
    binary: &'c Path,
    home: PathBuf,
    /// The moments at which things die.
    moments: Random,
    ledger: Ledger,
}

impl Campaign<'_> {
    /// Rounds of SIGKILL on a data directory for each number of partitions.
    fn kills(&mut self, rounds: u32) -> Result<()> {
        let todo = rounds.saturating_sub(self.ledger.passed("kill"));
        shares(todo).try_for_each(|(partitions, rounds)| self.kills_on(partitions, rounds))
    }

    fn kills_on(&mut self, partitions: usize, rounds: u32) -> Result<()> {
        let dir = fresh_dir(&self.home.join("kill"))?;
        let settings = [
            &*of_topic(partitions),
            &of_segments(partitions, 4),
            thinned::SETTINGS,
        ];
        let data = dir.join("data");
        let node = Node::new(self.binary, &dir, &data, &settings)?;
        let mut run = Thinning::start(node, dir, data, partitions)?;
        for round in 0..rounds {
            run.load_for(round, self.moments.ms(300, 2500))?;
            run.aim(round)?;
            run.loaded.node.kill()?;
            run.hold()?;
            run.revive(&mut self.ledger, "kill", run.leftovers())?;
            if has_replayed(&run.loaded.node)? {
                self.ledger.note("kill-with-deferred-appends", &[])?;
            }
        }
        record(&mut self.ledger, "kill-final", run.finish(rounds))?;
        run.loaded.node.stop()?;
        run.loaded.node.start()?;
        run.thinned.hold()?;
        record(&mut self.ledger, "stop-final", run.check())
    }

    /// Rounds of power cuts on a file system for each number of partitions; some of them while the broker starts, and some right after a format.
    fn cuts(&mut self, rounds: u32) -> Result<()> {
        let todo = rounds.saturating_sub(self.ledger.passed("cut"));
        shares(todo).try_for_each(|(partitions, rounds)| self.cuts_on(partitions, rounds))
    }

    fn cuts_on(&mut self, partitions: usize, rounds: u32) -> Result<()> {
        let dir = fresh_dir(&self.home.join("cut"))?;
        let image = Image::create(&dir, 2048)?;
        let data = image.mount_point().join("data");
        let node = Node::new(
            self.binary,
            &dir,
            &data,
            &[
                &of_topic(partitions),
                &of_segments(partitions, 1024),
                thinned::SETTINGS,
            ],
        )?;
        let mut run = Thinning::start(node, dir, data, partitions)?;
        for round in 0..rounds {
            run.load_for(round, self.moments.ms(300, 2000))?;
            run.aim(round)?;
            cut_power(&mut run.loaded.node, &image)?;
            run.hold()?;
            let leftovers = run.leftovers();
            if round % 4 == 1 {
                // The power goes once more while the broker recovers.
                run.loaded.node.launch()?;
                std::thread::sleep(self.moments.ms(0, 400));
                cut_power(&mut run.loaded.node, &image)?;
            }
            run.revive(&mut self.ledger, "cut", leftovers)?;
            if round % 5 == 0 {
                let found = self.cut_after_format();
                record(&mut self.ledger, "cut-after-format", found)?;
            }
        }
        record(&mut self.ledger, "cut-final", run.finish(rounds))?;
        run.loaded.node.stop().map(|_| ())
    }

    /// Rounds on one process, which lacks something in each. In the end its power goes: what it acknowledged meanwhile was
    /// durable.
    fn shortages(&mut self, (kind, shortages): (&str, &[Shortage]), rounds: u32) -> Result<()> {
        let todo = self.ledger.passed(kind)..rounds;
        if todo.is_empty() {
            return Ok(());
        }
        let dir = fresh_dir(&self.home.join(kind))?;
        let image = Image::create(&dir, 2048)?;
        let data = image.mount_point().join("data");
        let [partitions, _] = PARTITIONS;
        let settings = [
            &*of_topic(partitions),
            "log.segment.bytes=1048576",
            thinned::SETTINGS,
        ];
        let limit = vec![
            "prlimit".into(),
            format!("--nofile={}", shortage::OPEN_FILES).into(),
        ];
        let node = Node::new(self.binary, &dir, &data, &settings)?.under(limit);
        let mut run = Thinning::start(node, dir, data, partitions)?;
        for round in todo {
            run.loaded.load.go_on_for(self.moments.ms(300, 1000))?;
            // Only the client that makes topics, which takes a refusal for a fault.
            run.loaded.load.hold()?;
            run.loaded.load.wait_until_held()?;
            let shortage = shortages[round as usize % shortages.len()];
            if let Some(wrong) =
                shortage.happen(&run.loaded.node, &image, round, self.moments.ms(500, 2500))?
            {
                return record(&mut self.ledger, kind, Ok(vec![wrong]));
            }
            run.thinned.hold()?;
            run.judge(&mut self.ledger, kind)?;
        }
        record(&mut self.ledger, &format!("{kind}-final"), run.finish(0))?;
        cut_power(&mut run.loaded.node, &image)?;
        run.loaded.node.start()?;
        run.loaded.history = History::new(partitions);
        run.thinned.hold()?;
        record(&mut self.ledger, &format!("{kind}-then-cut"), run.check())
    }

    /// A node whose power goes the moment its directory is formatted must start, and so after a cut in its first start.
    fn cut_after_format(&mut self) -> Result<Vec<String>> {
        let dir = fresh_dir(&self.home.join("format"))?;
        let image = Image::create(&dir, 256)?;
        let mut node = Node::new(self.binary, &dir, &image.mount_point().join("data"), &[])?;
        node.format()?;
        cut_power(&mut node, &image)?;
        node.launch()?;
        std::thread::sleep(self.moments.ms(0, 300));
        cut_power(&mut node, &image)?;
        let started = node.start();
        node.kill()?;
        Ok(started
            .err()
            .map(|error| format!("{error:#}"))
            .into_iter()
            .collect())
    }

    /// Rounds on a node of their own each: what is lost would be missed ever after.
    fn damaged_journals(&mut self, rounds: u32) -> Result<()> {
        const KIND: &str = "damaged-journal";
        for round in self.ledger.passed(KIND)..rounds {
            let damage = &DAMAGES[round as usize % DAMAGES.len()];
            let is_cut = !(round as usize / DAMAGES.len()).is_multiple_of(3);
            // A journal is made some time after it is first needed.
            let found = (0..TRIES).find_map(|_| self.damaged_journal(damage, is_cut).transpose());
            let found = found.context("the broker makes no journal")?;
            record(&mut self.ledger, KIND, found)?;
        }
        Ok(())
    }

    /// `None` where there was no journal to be damaged.
    fn damaged_journal(&mut self, damage: &Damage, is_cut: bool) -> Result<Option<Vec<String>>> {
        let dir = fresh_dir(&self.home.join("damaged"))?;
        let image = Image::create(&dir, 2048)?;
        let data = image.mount_point().join("data");
        let [partitions, _] = PARTITIONS;
        let node = Node::new(self.binary, &dir, &data, &[&of_topic(partitions)])?;
        let mut loaded = Loaded::start(node, dir, partitions)?;
        wait_for_journal(&data);
        loaded.load.go_on_for(self.moments.ms(1500, 4000))?;
        match is_cut {
            true => cut_power(&mut loaded.node, &image)?,
            false => loaded.node.kill()?,
        }
        if !damage.happen(&data)? {
            loaded.load.abandon()?;
            return Ok(None);
        }
        let before = loaded.node.log().metadata()?.len();
        loaded.node.start()?;
        let lost = loaded.history.check(&loaded.node, &loaded.dir, TOPIC)?;
        loaded.load.abandon()?;
        loaded.node.kill()?;
        let log = std::fs::read(loaded.node.log())?;
        let said =
            String::from_utf8_lossy(log.get(usize::try_from(before)?..).unwrap_or_default()).into_owned();
        println!("{}: {} promises could not be kept", damage.name, lost.len());
        let names: Vec<_> = (0..partitions)
            .map(|number| format!("{TOPIC}-{number}"))
            .collect();
        Ok(Some(damage.judge(&said, &data, lost, &names)))
    }

    /// Power cuts without syncing; whether any acknowledged record was seen to be lost.
    fn controls(&mut self, rounds: u32) -> Result<bool> {
        for _ in 0..rounds {
            if self.ledger.passed("control-lost") > 0 {
                return Ok(true);
            }
            let dir = fresh_dir(&self.home.join("control"))?;
            let image = Image::create(&dir, 1024)?;
            let [partitions, _] = PARTITIONS;
            let settings = [&*of_topic(partitions), "log.durability=pagecache"];
            let node = Node::new(self.binary, &dir, &image.mount_point().join("data"), &settings)?;
            let mut loaded = Loaded::start(node, dir, partitions)?;
            loaded.load.go_on_for(self.moments.ms(1500, 3000))?;
            cut_power(&mut loaded.node, &image)?;
            loaded.node.start()?;
            let found = loaded.history.check(&loaded.node, &loaded.dir, TOPIC);
            loaded.load.abandon()?;
            loaded.node.kill()?;
            if found?.iter().any(|anomaly| anomaly.starts_with("lost write")) {
                self.ledger.note("control-lost", &[])?;
            }
        }
        Ok(self.ledger.passed("control-lost") > 0)
    }
}

/// The process dies and the file system takes no more writes, then it comes back with what was synced.
fn cut_power(node: &mut Node, image: &Image) -> Result<()> {
    image.cut(node.pid())?;
    node.kill()?;
    image.remount().context("remounting after the cut")
}

/// Notes what a round found. A round that could not be judged ends the campaign, and is no round.
fn record(ledger: &mut Ledger, kind: &str, found: Result<Vec<String>>) -> Result<()> {
    let anomalies = found.with_context(|| format!("{kind}: a round could not be judged"))?;
    ledger.note(kind, &anomalies)?;
    if let Some(first) = anomalies.first() {
        bail!("{kind}: {} broken promises, the first: {first}", anomalies.len());
    }
    Ok(())
}
