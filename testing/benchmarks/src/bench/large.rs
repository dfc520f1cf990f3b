//! Workloads on large logs: compacting them, and starting with many.

use std::cell::OnceCell;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::node::{files_of, fresh_dir};
use harness::peers::KAFKA_NODE;
use harness::program::{Printed as _, cli};
use rustix::time::{ClockId, clock_gettime};

use super::Bench;
use super::ledger::Figures;
use super::process::{peak_resident_mb, tree_cpu};
use super::rows::ALL_BATCH_64K;
use super::session::{Session, finish, named, number, put, start as start_load};
use super::subject::{Running, Subject};

/// Of the topic that is compacted.
const PARTITIONS: u32 = 4;
const COMPACTION_MAX: Duration = Duration::from_secs(1800);
/// As `peers/kafka` starts a broker that is measured.
pub(super) const JAVA: [&str; 3] = [
    "env",
    "KAFKA_TOOL_HEAP=2g",
    "JDK_JAVA_OPTIONS=-Xms2g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35",
];

/// A data directory with records to be compacted: filled once in a run, and removed at its end.
#[derive(Default)]
pub(super) struct Stock(OnceCell<PathBuf>);

impl Stock {
    fn data(&self, bench: &Bench) -> Result<&Path> {
        if let Some(data) = self.0.get() {
            return Ok(data);
        }
        let (subject, dir) = (Subject::GracchusPagecache, fresh_dir(&bench.home.join("stock"))?);
        let node = subject.prepare(bench, &dir, &[])?;
        let session = Session::new(bench, Running::gracchus(subject, dir.clone(), node)?);
        session.create(
            "stock",
            PARTITIONS,
            &["segment.bytes=268435456", "min.cleanable.dirty.ratio=0"],
        )?;
        let records = (bench.gigabytes * 1e9 / 1024.0) as u64;
        let words = format!(
            "produce --size 1024 --records {records} --keys {}",
            records.div_ceil(4)
        );
        session.load(&words, "stock", PARTITIONS, ALL_BATCH_64K)?;
        // All of it is in closed segments after these.
        configure(&session, "--topic stock segment.ms=1")?;
        session.load(
            "produce --records 100 --keys 100",
            "stock",
            PARTITIONS,
            ALL_BATCH_64K,
        )?;
        session.running.stop()?;
        // Or the first broker's calm would be spent behind the writing of these.
        rustix::fs::sync();
        Ok(self.0.get_or_init(|| dir.join("data")))
    }
}

impl Drop for Stock {
    fn drop(&mut self) {
        // What stays goes when the next one is filled.
        let _ = self.0.get().map(fs::remove_dir_all);
    }
}

fn configure(session: &Session<'_>, words: &str) -> Result<()> {
    let arguments = format!("config set {words}");
    cli(&session.bench.binary, session.running.bootstrap(), &arguments)
        .printed()
        .map(drop)
}

/// Copies a data directory; closed segments, which nobody writes to, are linked.
fn share(from: &Path, to: &Path) -> Result<()> {
    fresh_dir(to)?;
    let mut closed = files_of(from, &["log"])?;
    closed.pop();
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        if path.is_dir() {
            share(&path, &copy)?;
        } else if closed.contains(&path) {
            fs::hard_link(path, copy)?;
        } else {
            fs::copy(path, copy)?;
        }
    }
    Ok(())
}

/// The gigabytes of the topic, and the lines that the cleaner's checkpoint has when all of it is compacted.
fn survey(data: &Path) -> Result<(f64, Vec<String>)> {
    let (mut bytes, mut lines) = (0, Vec::new());
    for partition in 0..PARTITIONS {
        let segments = files_of(&data.join(format!("stock-{partition}")), &["log"])?;
        for segment in &segments {
            bytes += segment.metadata()?.len();
        }
        let newest = segments
            .last()
            .and_then(|path| path.file_stem()?.to_str()?.parse::<u64>().ok());
        lines.push(format!(
            "stock {partition} {}\n",
            newest.context("a log has a segment")?
        ));
    }
    Ok((bytes as f64 / 1e9, lines))
}

/// What a stretch of time was like.
struct Stretch {
    seconds: f64,
    cpu: f64,
    p99: f64,
}

/// Produces 5 MB/s while something is done.
fn beside_a_stream(session: &Session<'_>, work: impl FnOnce() -> Result<()>) -> Result<Stretch> {
    let now = || Duration::try_from(clock_gettime(ClockId::Monotonic));
    let words = "produce --size 1024 --rate 4883 --records 1 --window";
    let mut producing = start_load(&mut session.command(words, "stream", 4, ALL_BATCH_64K))?;
    std::thread::sleep(Duration::from_secs(1));
    let pid = session.running.pid()?;
    let (from, before) = (now()?, tree_cpu(pid)?);
    work()?;
    let (to, cpu) = (now()?, tree_cpu(pid)? - before);
    let window = producing.stdin.as_mut().context("the input is a pipe")?;
    write!(window, "{} {}", from.as_nanos(), to.as_nanos())?;
    let p99 = number(&finish(producing)?, "/ack ms/p99")?;
    Ok(Stretch {
        seconds: (to - from).as_secs_f64(),
        cpu,
        p99,
    })
}

/// What compaction costs, and what producers notice of it.
pub(super) fn compaction(bench: &Bench, subject: Subject) -> Result<Figures> {
    let dir = fresh_dir(&bench.home.join(subject.to_string()))?;
    let data = dir.join("data");
    let mut node = subject.prepare(bench, &dir, &["log.cleaner.backoff.ms=200"])?;
    share(bench.stock.data(bench)?, &data)?;
    if subject == Subject::Kafka {
        node = node.under(JAVA.map(Into::into).to_vec());
        node.hand_to(Path::new(KAFKA_NODE));
    }
    let (gigabytes, done) = survey(&data)?;
    let session = Session::new(bench, Running::gracchus(subject, dir, node)?);
    session.create("stream", 4, &[])?;
    // Many requests of few bytes, for a virtual machine to compile their way.
    session.load(
        "produce --size 16 --records 300000",
        "stream",
        4,
        &["batch.num.messages=10"],
    )?;
    let calm = beside_a_stream(&session, || {
        std::thread::sleep(Duration::from_secs(8));
        Ok(())
    })?;
    let busy = beside_a_stream(&session, || {
        configure(&session, "--topic stock cleanup.policy=compact")?;
        let deadline = Instant::now() + COMPACTION_MAX;
        let checkpoint = data.join("cleaner-offset-checkpoint");
        while !fs::read_to_string(&checkpoint).is_ok_and(|text| done.iter().all(|line| text.contains(line))) {
            ensure!(Instant::now() < deadline, "not compacted in {COMPACTION_MAX:?}");
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    })?;
    let cpu = busy.cpu - calm.cpu / calm.seconds * busy.seconds;
    let figures = [
        ("GB", gigabytes),
        ("GB left", survey(&data)?.0),
        ("seconds", busy.seconds),
        ("broker CPU s with the producer's share", busy.cpu),
        ("broker CPU s per GB", cpu / gigabytes),
        ("peak resident MB", peak_resident_mb(session.running.pid()?)),
        ("ack p99 ms before", calm.p99),
        ("ack p99 ms", busy.p99),
        ("p99 against before", busy.p99 / calm.p99),
    ];
    session.end()?;
    Ok(named(figures))
}

/// Starts of 10,000 partitions. Each kill follows a clean start, so the recovery points are at the ends of the logs: what
/// differs is their size alone.
pub(super) fn start(bench: &Bench, subject: Subject) -> Result<Figures> {
    // Else half of all descriptors are kept for connections.
    let mut session = Session::new(bench, subject.start(bench, &["max.connections=100"])?);
    let topics = ["many-a", "many-b"];
    // The load gives each partition 200 records in a row.
    let fill = |session: &Session<'_>, size: u64| {
        let words = format!("produce --records 1000000 --size {size}");
        topics
            .iter()
            .try_for_each(|topic| session.load(&words, topic, 5_000, ALL_BATCH_64K).map(|_| ()))
    };
    let mut figures = Figures::new();
    let mut restarts = |running: &mut Running, clean: &str, unclean: &str| -> Result<()> {
        for (name, restart) in [clean, unclean]
            .into_iter()
            .zip([Running::restart, Running::kill_and_restart])
        {
            put(
                &mut figures,
                &format!("{name} ms"),
                restart(running)?.as_secs_f64() * 1e3,
            );
            put(&mut figures, &format!("{name} CPU s"), tree_cpu(running.pid()?)?);
        }
        Ok(())
    };
    topics
        .iter()
        .try_for_each(|topic| session.create(topic, 5_000, &[]))?;
    fill(&session, 16)?;
    restarts(&mut session.running, "clean", "unclean, small")?;
    fill(&session, (bench.gigabytes * 1e9 / 2e6) as u64)?;
    restarts(
        &mut session.running,
        "clean, large newest segments",
        "unclean, large newest segments",
    )?;
    configure(&session, "--all-brokers log.roll.ms=1000")?;
    fill(&session, 16)?;
    restarts(
        &mut session.running,
        "clean, large closed segments",
        "unclean, large closed segments",
    )?;
    put(&mut figures, "GB of large logs", bench.gigabytes);
    let dir = session.running.dir.clone();
    drop(session);
    fs::remove_dir_all(dir)?;
    Ok(figures)
}

/// Starts of 100,000 partitions, five times the open file limit. Nearly all have records.
pub(super) fn start_many(bench: &Bench, subject: Subject) -> Result<Figures> {
    let dir = harness::node::fresh_dir(&bench.home.join(subject.to_string()))?;
    let node = subject.prepare(bench, &dir, &[])?;
    let limited = node.under(vec!["prlimit".into(), "--nofile=20000".into()]);
    let mut session = Session::new(bench, Running::gracchus(subject, dir, limited)?);
    let topics: Vec<String> = (0..10).map(|number| format!("many-{number}")).collect();
    for topic in &topics {
        session.create(topic, 10_000, &[])?;
        session.load(
            "produce --records 50000 --keys 50000",
            topic,
            10_000,
            ALL_BATCH_64K,
        )?;
    }
    let mut figures = named([(
        "peak resident MB, producing",
        peak_resident_mb(session.running.pid()?),
    )]);
    for (name, restart) in [
        ("clean", Running::restart as fn(&mut Running) -> _),
        ("unclean", Running::kill_and_restart),
    ] {
        let starts = (0..3).map(|_| Ok(restart(&mut session.running)?.as_secs_f64()));
        let starts: Vec<f64> = starts.collect::<Result<_>>()?;
        put(
            &mut figures,
            &format!("{name} s"),
            super::results::median(&starts).unwrap_or(f64::NAN),
        );
        put(
            &mut figures,
            &format!("peak resident MB, {name}"),
            peak_resident_mb(session.running.pid()?),
        );
    }
    for topic in &topics {
        session.load("consume --records 50000", topic, 10_000, &[])?;
    }
    let dir = session.running.dir.clone();
    drop(session);
    fs::remove_dir_all(dir)?;
    Ok(figures)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::*;

    #[test]
    fn only_closed_segments_are_shared_with_a_copy() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| folder.path().join(name));
        fs::create_dir_all(from.join("t-0")).unwrap();
        let names = ["t-0/00.log", "t-0/00.index", "t-0/07.log", "meta.properties"];
        for name in names {
            fs::write(from.join(name), name).unwrap();
        }
        share(&from, &to).unwrap();
        assert_eq!(
            names.map(|name| to.join(name).metadata().unwrap().nlink()),
            [2, 1, 1, 1]
        );
    }
}
