//! Workloads that start brokers of their own: memory, start-up, idleness, retention, sudden death.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::Bench;
use super::ledger::Figures;
use super::mixed::hold_idle;
use super::process::tree_cpu;
use super::rows::ALL_BATCH_64K;
use super::session::{Session, finish, finish_whatever_failed, named, number, start as start_load};
use super::subject::Subject;

/// The load that produces 1 GB.
const GIGABYTE: &str = "produce --records 1000000 --size 1024";

/// Resident memory of a fresh broker that serves, and after 1 GB went in and out.
pub(super) fn memory(bench: &Bench, subject: Subject) -> Result<Figures> {
    let session = Session::new(bench, subject.start(bench, &[])?);
    thread::sleep(Duration::from_secs(2));
    let idle = session.resident_mb()?;
    session.create("stock", 4, &[])?;
    session.load(GIGABYTE, "stock", 4, ALL_BATCH_64K)?;
    session.load("consume --records 1000000", "stock", 4, &[])?;
    let figures = named([
        ("resident MB idle", idle),
        ("resident MB after 1 GB", session.resident_mb()?),
    ]);
    session.end()?;
    Ok(figures)
}

/// The time to the first answer after a clean stop.
pub(super) fn start(bench: &Bench, subject: Subject) -> Result<Figures> {
    let mut session = Session::new(bench, subject.start(bench, &[])?);
    let empty = milliseconds(session.running.restart()?);
    session.create("many", 1_000, &[])?;
    let many = milliseconds(session.running.restart()?);
    session.end()?;
    Ok(named([
        ("start ms", empty),
        ("start with 1,000 partitions ms", many),
    ]))
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// What many connections and partitions cost when nobody asks anything.
pub(super) fn idle(bench: &Bench, subject: Subject) -> Result<Figures> {
    const SECONDS: u64 = 60;
    let session = Session::new(bench, subject.start(bench, &[])?);
    session.create("many", 1_000, &[])?;
    let held = hold_idle(&session, "5000")?;
    thread::sleep(Duration::from_secs(3));
    let pid = session.running.pid()?;
    let before = tree_cpu(pid)?;
    thread::sleep(Duration::from_secs(SECONDS));
    let share = (tree_cpu(pid)? - before) / SECONDS as f64;
    let figures = named([
        ("broker CPU % of a core", share * 100.0),
        ("resident MB", session.resident_mb()?),
    ]);
    drop(held);
    session.end()?;
    Ok(figures)
}

/// Speed and latency before there is anything to delete, and after five minutes of deleting.
pub(super) fn retention(bench: &Bench, subject: Subject) -> Result<Figures> {
    let session = Session::new(
        bench,
        subject.start(bench, &["log.retention.check.interval.ms=1000"])?,
    );
    session.create("free", 4, &["segment.bytes=16777216"])?;
    session.create("full", 4, &["segment.bytes=16777216", "retention.bytes=67108864"])?;
    let at_rate = |topic: &str, seconds: u64| {
        let words = format!("produce --size 1024 --rate 48828 --records {}", 48_828 * seconds);
        number(&session.load(&words, topic, 4, ALL_BATCH_64K)?, "/ack ms/p99")
    };
    let flat_out = |topic: &str| number(&session.load(GIGABYTE, topic, 4, ALL_BATCH_64K)?, "/MB~1s");
    let (calm, before) = (at_rate("free", 10)?, flat_out("free")?);
    session.load("topic --delete", "free", 1, &[])?;
    at_rate("full", 300)?;
    let (p99, after) = (at_rate("full", 10)?, flat_out("full")?);
    thread::sleep(Duration::from_secs(4));
    let figures = named([
        ("MB/s before", before),
        ("MB/s", after),
        ("MB/s against before", after / before),
        ("ack p99 ms before", calm),
        ("ack p99 ms", p99),
        ("p99 against before", p99 / calm),
        ("MB on disk", megabytes_under(&session.running.dir)?),
    ]);
    session.end()?;
    Ok(figures)
}

fn megabytes_under(folder: &Path) -> Result<f64> {
    let mut sum = 0.0;
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        sum += if path.is_dir() {
            megabytes_under(&path)?
        } else {
            // A file that was deleted meanwhile takes no room.
            path.metadata().map_or(0.0, |meta| meta.len() as f64 / 1e6)
        };
    }
    Ok(sum)
}

/// Dies under load, starts again, and is asked for everything that it acknowledged.
pub(super) fn kill(bench: &Bench, subject: Subject) -> Result<Figures> {
    let mut session = Session::new(bench, subject.start(bench, &[])?);
    session.create("stock", 4, &[])?;
    let journal = session.running.dir.join("acknowledged");
    let settings = [ALL_BATCH_64K, &["message.timeout.ms=5000"]].concat();
    let mut produce = session.command("produce --records 4000000", "stock", 4, &settings);
    let producing = start_load(produce.arg("--acknowledged").arg(&journal))?;
    thread::sleep(Duration::from_millis(900));
    let begin = Instant::now();
    session.running.kill_and_restart()?;
    let restart = begin.elapsed();
    finish_whatever_failed(producing)?;
    let mut consume = session.command("consume", "stock", 4, &[]);
    let told = finish(start_load(consume.arg("--expect").arg(&journal))?)?;
    let figures = named([
        ("restart ms", milliseconds(restart)),
        ("acknowledged records", number(&told, "/promised")?),
        ("acknowledged records missing", number(&told, "/missing")?),
    ]);
    session.end()?;
    Ok(figures)
}
