//! A broker's memory with many cold readers, and with many remote segments.

use std::path::Path;
use std::thread::scope;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::fetch::{fetch, read_all, to_leader};
use harness::node::{Node, files_of};
use harness::program::{Printed as _, cli};
use harness::time::retry;

use super::{Bench, SETTINGS, bucket_list};

/// The default `remote.log.cache.bytes`, and 100 MB.
const BOUND_BYTES: u64 = (256 << 20) + 100_000_000;
const READERS: i64 = 1_000;
/// How many fetches with records each reader waits for.
const FETCHES: usize = 3;
const SEGMENTS: u64 = 100_000;
const PARTITIONS: i32 = 100;

/// Runs `work`, and reports the largest anonymous memory of a process meanwhile. Returns whether that is within the bound.
fn check_peak(what: &str, pid: u32, work: impl FnOnce() -> Result<()> + Send) -> Result<bool> {
    let (mut peak, started) = (0, Instant::now());
    scope(|scope| {
        let working = scope.spawn(work);
        while !working.is_finished() {
            let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
            let line = status
                .lines()
                .find_map(|line| line.strip_prefix("RssAnon:"))
                .context("the broker has ended")?;
            peak = peak.max(line.trim().trim_end_matches(" kB").parse::<u64>()? << 10);
            std::thread::sleep(Duration::from_millis(20));
        }
        working.join().ok().context("a reader panicked")?
    })?;
    println!(
        "\tmemory {what}: at most {} MB of {} allowed, in {:.0?}",
        peak / 1_000_000,
        BOUND_BYTES / 1_000_000,
        started.elapsed()
    );
    Ok(peak <= BOUND_BYTES)
}

/// Each reader starts at another offset below `end`. Broker 1 leads.
pub(super) fn with_cold_readers(bench: &Bench, topic: &str, end: i64) -> Result<bool> {
    let address = bench.cluster.address(1);
    let read = |reader: i64| {
        let (mut line, mut offset, mut left) =
            (to_leader(&address, (topic, 0))?, end / READERS * reader, FETCHES);
        while left > 0 {
            let fetched = fetch(&mut line, (topic, 0), offset)?;
            (offset, left) = (
                fetched.next_offset,
                left - usize::from(!fetched.batches.is_empty()),
            );
        }
        anyhow::Ok(())
    };
    let pid = *bench.cluster.pids()?.first().context("no broker runs")?;
    check_peak(&format!("with {READERS} cold readers"), pid, || {
        scope(|scope| {
            let readers: Vec<_> = (0..READERS)
                .map(|reader| scope.spawn(move || read(reader)))
                .collect();
            readers
                .into_iter()
                .try_for_each(|it| it.join().ok().context("a reader panicked")?)
        })
    })
}

/// One record for each segment, in a directory as the bucket. The broker is measured from a restart until all was read.
pub(super) fn at_many_segments(binary: &Path, home: &Path) -> Result<bool> {
    let bucket = format!(
        "remote.log.storage.system.enable=true\nremote.log.storage.url=file://{}/bucket",
        home.display()
    );
    let mut node = Node::new(binary, home, &home.join("data"), &[&bucket, SETTINGS])?.serving()?;
    let address = node.bootstrap().to_owned();
    let configs = "-c remote.storage.enable=true -c internal.segment.bytes=1024 -c local.retention.ms=1 -c durability=pagecache";
    cli(
        binary,
        &address,
        &format!("topic create many -p {PARTITIONS} {configs}"),
    )
    .printed()?;
    cli(
        binary,
        &address,
        &format!("perf produce many -s 600 -n {SEGMENTS} -k {SEGMENTS} -X batch.size=1"),
    )
    .printed()?;
    retry(Duration::from_secs(900), Duration::from_secs(2), || {
        let rows = bucket_list(binary, &node.properties())?;
        ensure!(
            rows.iter().any(|it| it["offsets"] == SEGMENTS),
            "the bucket has {rows:?}"
        );
        Ok(())
    })?;
    let topic = std::fs::read_dir(home.join("bucket/topics"))?
        .next()
        .context("the bucket has no topic")??
        .path();
    let pieces = |partition: i32| Ok(files_of(&topic.join(partition.to_string()), &["0"])?.len() as u64);
    let count = (0..PARTITIONS).map(pieces).sum::<Result<u64>>()?;
    ensure!(count >= SEGMENTS, "the bucket has only {count} segments");
    node.stop()?;
    node.start()?;
    check_peak(
        &format!("at {count} remote segments"),
        node.pid().context("the broker has ended")?,
        || {
            let read = (0..PARTITIONS).map(|partition| read_all(&address, ("many", partition), |_| {}));
            ensure!(
                read.sum::<Result<i64>>()?.unsigned_abs() == SEGMENTS,
                "records are missing"
            );
            Ok(())
        },
    )
}
