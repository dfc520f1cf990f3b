//! Measures tiered storage on MinIO, and restores a destroyed cluster. Each speed is a ratio of medians of three from one run.
//!
//! A wrong record, a late restore and memory beyond its bound fail the run. A speed below its target is only reported.

mod discarding;
mod memory;
mod restore;
mod speed;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use harness::cluster::Cluster;
use harness::minio::Minio;
use harness::node::fresh_dir;
use harness::ports::free_port;
use harness::program::Printed as _;
use harness::time::retry;
use serde_json::Value;

/// The size of a record's value.
const RECORD_BYTES: u64 = 10_000;
const SETTINGS: &str = "log.retention.check.interval.ms=1000\nlog.initial.task.delay.ms=0\n\
    log.segment.delete.delay.ms=1000\nfollower.fetch.last.tiered.offset.enable=true";

/// What to measure.
#[derive(Args)]
pub struct Options {
    /// The size of the restored topic, and of the reassigned partition.
    #[arg(long, default_value_t = 10)]
    gigabytes: u64,
    /// Which parts, separated by commas; all of them when none is named.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    only: Vec<Part>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// What uploads cost producers. MinIO shares their cores, and keeps its objects in memory.
    Upload,
    /// The same without MinIO's work: a proxy discards the segments.
    DiscardedUpload,
    /// Reassignments with and without tiering, then cold consumers of the same partition.
    Reads,
    /// Memory at 100,000 remote segments.
    Segments,
    /// Three nodes are destroyed and restored.
    Restore,
}

/// Runs the parts; `true` when all bounds hold.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let mut holds = true;
    for part in Part::value_variants()
        .iter()
        .filter(|it| options.only.is_empty() || options.only.contains(it))
    {
        let home = fresh_dir(&work.join("tiered"))?;
        holds &= match part {
            Part::Upload | Part::DiscardedUpload => upload(binary, &home, *part).map(|()| true)?,
            Part::Reads => speed::reads(&Bench::start(binary, &home)?, options.gigabytes)?,
            Part::Segments => memory::at_many_segments(binary, &home)?,
            Part::Restore => restore::run(Bench::start(binary, &home)?, options.gigabytes)?,
        };
        std::fs::remove_dir_all(home)?;
    }
    Ok(holds)
}

fn upload(binary: &Path, home: &Path, part: Part) -> Result<()> {
    // On the brokers' disk the store's writes would queue before every acknowledgement.
    let objects = fresh_dir(&Path::new("/dev/shm").join(format!("gracchus-tiered-{}", std::process::id())))?;
    let measured = start_minio(&objects).and_then(|minio| {
        let (what, endpoint) = match part {
            Part::DiscardedUpload => (
                "discarded upload",
                discarding::start(minio.address.parse()?)?.to_string(),
            ),
            _ => ("upload", minio.address.clone()),
        };
        speed::upload(&Bench::start_through(binary, home, minio, &endpoint)?, what)
    });
    std::fs::remove_dir_all(objects)?;
    measured
}

fn start_minio(dir: &Path) -> Result<Minio> {
    Minio::start(dir, format!("127.0.0.1:{}", free_port()?))
}

/// Three nodes and their bucket.
struct Bench {
    cluster: Cluster,
    minio: Minio,
}

impl Bench {
    fn start(binary: &Path, home: &Path) -> Result<Bench> {
        let minio = start_minio(&home.join("minio"))?;
        let endpoint = minio.address.clone();
        Bench::start_through(binary, home, minio, &endpoint)
    }

    fn start_through(binary: &Path, home: &Path, minio: Minio, endpoint: &str) -> Result<Bench> {
        let properties = minio.properties().replace(&minio.address, endpoint);
        let cluster = Cluster::start(binary, &home.join("nodes"), &[&properties, SETTINGS])?;
        Ok(Bench { cluster, minio })
    }

    fn run(&self, arguments: &str) -> Result<String> {
        self.cluster.command(arguments).printed()
    }

    fn json(&self, arguments: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&format!("{arguments} -o json"))?)?)
    }

    fn produce(&self, topic: &str, bytes: u64, flags: &str) -> Result<Value> {
        self.json(&format!(
            "perf produce {topic} -s {RECORD_BYTES} -n {} {flags}",
            bytes / RECORD_BYTES
        ))
    }

    /// Waits until every closed segment is uploaded.
    fn wait_for_uploads(&self, topic: &str) -> Result<()> {
        retry(Duration::from_secs(900), Duration::from_secs(1), || {
            let described = self.json(&format!("topic describe {topic}"))?;
            let partitions = described[0]["partitions"].as_array().context("no partitions")?;
            let is_done = |it: &Value| it["upload_lag_bytes"] == 0 && it["remote_bytes"].as_u64() > Some(0);
            ensure!(partitions.iter().all(is_done), "uploads are behind: {described}");
            Ok(())
        })
    }
}

/// The rows of `bucket list`.
fn bucket_list(binary: &Path, properties: &Path) -> Result<Vec<Value>> {
    let mut list = Command::new(binary);
    list.args(["bucket", "list", "-o", "json", "--node-config"])
        .arg(properties);
    Ok(serde_json::from_str(&list.printed()?)?)
}

fn number(value: &Value) -> Result<f64> {
    value.as_f64().with_context(|| format!("{value} is no number"))
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}
