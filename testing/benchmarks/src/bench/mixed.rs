//! Workloads of several loads at once.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use harness::program::Owned;
use rustix::fs::{Advice, fadvise};

use super::ledger::Figures;
use super::rows::{ALL_BATCH_64K, Produce};
use super::session::{Session, finish, named, number, start};

const KIB: Produce = Produce {
    partitions: 4,
    records: 0,
    size: 1024,
    settings: ALL_BATCH_64K,
    topic: &[],
    keys: None,
    rate: None,
    then_consume: false,
};

/// A producer that was just started has its connections, and sends at its rate, after so long.
const STREAM_RUNS_AFTER: Duration = Duration::from_secs(1);

/// Starts `load idle` or `load slow` and waits until its connections stand. They do nothing, until this is dropped.
fn hold(mut command: Command) -> Result<Owned> {
    let (mut held, mut line) = (Owned(start(&mut command)?), String::new());
    BufReader::new(held.0.stdout.take().context("the output is a pipe")?).read_line(&mut line)?;
    ensure!(line.contains("ready"), "the connections could not be made");
    Ok(held)
}

/// So many connections that ask nothing.
pub(super) fn hold_idle(session: &Session<'_>, connections: &str) -> Result<Owned> {
    let mut idle = Command::new(session.bench.tools.join("load"));
    idle.args(["idle", "--connections", connections]);
    idle.args(["--bootstrap", session.running.bootstrap()]);
    hold(idle)
}

/// Many producers beside idle connections, against few that send as much.
pub(super) fn crowd(session: &Session<'_>) -> Result<Figures> {
    let p99 = |producers: &str, rate: u64| {
        let work = Produce {
            partitions: 16,
            records: rate * 10,
            rate: Some(rate),
            ..KIB
        };
        session.on_topic(work.partitions, &[], |topic| {
            let words = format!("{} --tick-ms 5 --producers {producers}", work.words());
            number(
                &session.load(&words, topic, work.partitions, work.settings)?,
                "/ack ms/p99",
            )
        })
    };
    let few = p99("4", 12_207)?;
    let held = hold_idle(session, "1000")?;
    let many = p99("50", 977)?;
    drop(held);
    Ok(named([
        ("ack p99 ms", many),
        ("ack p99 ms of 4 producers", few),
        ("p99 against 4 producers", many / few),
    ]))
}

pub(super) fn warm_backlog(session: &Session<'_>) -> Result<Figures> {
    backlog(session, |_| Ok(()))
}

pub(super) fn cold_backlog(session: &Session<'_>) -> Result<Figures> {
    backlog(session, forget_pages)
}

/// 2 GB are drained while 100 MB/s are produced to another topic. What is produced before the drain begins, and after it
/// has ended, does not count: a fast drain would otherwise hide behind the calm that follows it.
fn backlog(session: &Session<'_>, prepare: fn(&Path) -> Result<()>) -> Result<Figures> {
    let stock = Produce {
        records: 2_000_000,
        ..KIB
    };
    let stream = Produce {
        records: 400_000,
        rate: Some(97_656),
        ..KIB
    };
    let words = stream.words();
    let calm = session.on_topic(4, &[], |topic| session.load(&words, topic, 4, stream.settings))?;
    let calm = number(&calm, "/ack ms/p99")?;
    let words = words + " --window";
    session.on_topic(4, &[], |backlog| {
        session.load(&stock.words(), backlog, 4, stock.settings)?;
        prepare(&session.running.dir)?;
        session.on_topic(4, &[], |topic| {
            let mut producing = start(&mut session.command(&words, topic, 4, stream.settings))?;
            thread::sleep(STREAM_RUNS_AFTER);
            let drained = session.load("consume --records 2000000", backlog, 4, &[])?;
            let [from, to] = [number(&drained, "/from ns")?, number(&drained, "/to ns")?];
            let window = producing.stdin.as_mut().context("the input is a pipe")?;
            write!(window, "{from:.0} {to:.0}")?;
            // To wait for it closes its input, which ends it.
            let produced = finish(producing)?;
            let p99 = number(&produced, "/ack ms/p99")?;
            Ok(named([
                ("records counted", number(&produced, "/ack ms/count")?),
                ("consume MB/s", number(&drained, "/MB~1s")?),
                ("ack p99 ms", p99),
                ("ack p99 ms when calm", calm),
                ("p99 against calm", p99 / calm),
            ]))
        })
    })
}

/// So many consumers wait at the end of a topic, and each reads all records while they are produced.
pub(super) fn tail(session: &Session<'_>, consumers: u64, records: u64) -> Result<Figures> {
    let work = Produce { records, ..KIB };
    session.on_topic(4, &[], |topic| {
        let consume = |_| start(&mut session.command(&format!("consume --records {records}"), topic, 4, &[]));
        let consuming: Vec<Child> = (0..consumers).map(consume).collect::<Result<_>>()?;
        thread::sleep(STREAM_RUNS_AFTER);
        let (rates, used) = session.metered(|| {
            let produced = session.load(&work.words(), topic, 4, work.settings);
            let rates = consuming.into_iter().map(|it| number(&finish(it)?, "/MB~1s"));
            let rates: Vec<Result<f64>> = rates.collect();
            produced.and(rates.into_iter().sum::<Result<f64>>())
        })?;
        Ok(consumed(rates, used.broker_cpu, consumers * records))
    })
}

/// A backlog is read from the disk, and nothing else happens.
pub(super) fn consume_cold(session: &Session<'_>) -> Result<Figures> {
    let stock = Produce {
        records: 1_000_000,
        ..KIB
    };
    session.on_topic(4, &[], |topic| {
        session.load(&stock.words(), topic, 4, stock.settings)?;
        forget_pages(&session.running.dir)?;
        let words = format!("consume --records {}", stock.records);
        let (report, used) = session.metered(|| session.load(&words, topic, 4, &[]))?;
        Ok(consumed(
            number(&report, "/MB~1s")?,
            used.broker_cpu,
            stock.records,
        ))
    })
}

fn consumed(rate: f64, broker_cpu: f64, records: u64) -> Figures {
    let gigabytes = (records * KIB.size) as f64 / 1e9;
    named([
        ("consume MB/s", rate),
        ("consume broker CPU s per GB", broker_cpu / gigabytes),
    ])
}

/// Writes every file of a folder to disk and out of the page cache.
fn forget_pages(folder: &Path) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            forget_pages(&path)?;
        } else if path.is_file() {
            let file = File::open(&path)?;
            file.sync_all()?;
            fadvise(&file, 0, None, Advice::DontNeed)?;
        }
    }
    Ok(())
}

/// What a connection may hold while its client does not read: a buffer for requests of 16 KiB and what stands around it.
/// Answers are sent from the files.
const SLOW_BOUND_MB: f64 = 64.0 / 1024.0;

/// Consumers that never read: what they cost in memory, at most within 5 s.
pub(super) fn slow_consumers(session: &Session<'_>) -> Result<Figures> {
    let stock = Produce {
        records: 600_000,
        ..KIB
    };
    session.on_topic(4, &[], |topic| {
        session.load(&stock.words(), topic, 4, stock.settings)?;
        let before = session.resident_mb()?;
        let held = hold(session.command("slow --connections 50", topic, 4, &[]))?;
        let (more, used) = session.metered(|| {
            let mut most = session.resident_mb()?;
            for _ in 0..20 {
                thread::sleep(Duration::from_millis(250));
                most = most.max(session.resident_mb()?);
            }
            Ok(most - before)
        })?;
        drop(held);
        Ok(named([
            ("resident MB more", more),
            (
                "resident MB beyond the bound",
                (more - 50.0 * SLOW_BOUND_MB).max(0.0),
            ),
            ("broker CPU % of a core", used.broker_cpu / 5.0 * 100.0),
        ]))
    })
}
