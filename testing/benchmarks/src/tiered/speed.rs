//! What uploads cost producers, how fast a broker takes a partition over, and how fast a cold consumer reads.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::minio::{ACCESS_KEY, BUCKET, SECRET_KEY};
use harness::program::Printed as _;
use harness::time::retry;

use super::{Bench, RECORD_BYTES, median, memory, number};

const BYTES_PER_SECOND: u64 = 100_000_000;
const SECONDS: u64 = 10;
const UNLIMITED_BYTES: u64 = 2_000_000_000;
const BATCHES: &str = "-X batch.size=500000";
/// How much a cold consumer reads.
const COLD_BYTES: u64 = 2_000_000_000;

/// Produces to topics with and without tiering, in turn: at 100 MB/s for the latency, then without a limit for the throughput.
pub(super) fn upload(bench: &Bench, what: &str) -> Result<()> {
    let quota = format!(
        "remote.log.manager.copy.max.bytes.per.second={}",
        BYTES_PER_SECOND * 105 / 100
    );
    bench.run(&format!("config set --all-brokers {quota}"))?;
    let mut rounds = [Vec::new(), Vec::new()];
    for number in 0..6 {
        let round = UploadRound::run(bench, &format!("upload-{number}"), number % 2 == 1)?;
        println!("{round:.1?}");
        rounds[number % 2].push(round);
    }
    let medians =
        |of: fn(&UploadRound) -> f64| rounds.each_ref().map(|it| median(it.iter().map(of).collect()));
    let ([plain_p99, p99], [plain, rate]) = (medians(|it| it.p99_ms), medians(|it| it.unlimited_rate));
    let [[_, uploaded], [_, uploaded_unlimited]] =
        [medians(|it| it.upload_rates[0]), medians(|it| it.upload_rates[1])];
    println!(
        "\t{what} at {uploaded:.0} MB/s: p99 {p99:.1} ms against {plain_p99:.1} without, ratio {:.2}",
        p99 / plain_p99
    );
    println!(
        "\t{what} at {uploaded_unlimited:.0} MB/s: unlimited producer {rate:.0} MB/s against {plain:.0} without, ratio {:.2}",
        rate / plain
    );
    ensure!(
        uploaded * 1e6 >= BYTES_PER_SECOND as f64 * 0.9,
        "uploads fell behind the producer"
    );
    Ok(())
}

/// Rates are in MB/s.
#[derive(Debug)]
struct UploadRound {
    p99_ms: f64,
    unlimited_rate: f64,
    /// Beside the limited producer, and beside the unlimited one.
    upload_rates: [f64; 2],
}

impl UploadRound {
    fn run(bench: &Bench, topic: &str, is_tiered: bool) -> Result<UploadRound> {
        let configs = format!("--config segment.bytes=33554432 --config remote.storage.enable={is_tiered}");
        bench.run(&format!(
            "kafka-topics --create --topic {topic} --replica-assignment 1,1,1 {configs}"
        ))?;
        let uploaded = || {
            let described = bench.json(&format!("topic describe {topic}"))?;
            let partitions = described[0]["partitions"].as_array().context("no partitions")?;
            anyhow::Ok(
                partitions
                    .iter()
                    .filter_map(|it| it["remote_bytes"].as_f64())
                    .sum::<f64>(),
            )
        };
        let produce = |bytes: u64, flags: &str| {
            let (before, started) = (uploaded()?, Instant::now());
            let result = bench.produce(topic, bytes, flags)?;
            anyhow::Ok((
                result,
                (uploaded()? - before) / 1e6 / started.elapsed().as_secs_f64(),
            ))
        };
        let limited = format!("{BATCHES} -r {}", BYTES_PER_SECOND / RECORD_BYTES);
        // Until uploads run.
        produce(3 * BYTES_PER_SECOND, &limited)?;
        let (steady, beside_steady) = produce(SECONDS * BYTES_PER_SECOND, &limited)?;
        let (unlimited, beside_unlimited) = produce(UNLIMITED_BYTES, BATCHES)?;
        bench.run(&format!("topic delete {topic}"))?;
        // The next round begins after the files and objects are deleted.
        std::thread::sleep(Duration::from_secs(5));
        Ok(UploadRound {
            p99_ms: number(&steady["latency_ms"]["p99"])?,
            unlimited_rate: number(&unlimited["bytes_per_second"])? / 1e6,
            upload_rates: [beside_steady, beside_unlimited],
        })
    }
}

pub(super) fn reads(bench: &Bench, gigabytes: u64) -> Result<bool> {
    bench
        .run("kafka-topics --create --topic large --replica-assignment 1 --config segment.bytes=268435456")?;
    let bytes = gigabytes * 1_000_000_000;
    bench.produce("large", bytes, BATCHES)?;
    let plain = reassign_thrice(bench)?;
    bench.run("topic alter large -c remote.storage.enable=true -c local.retention.bytes=1000000")?;
    bench.wait_for_uploads("large")?;
    let tiered = reassign_thrice(bench)?;
    println!(
        "\ttakeover of {gigabytes} GB: {tiered:.1} s against {plain:.1} s without tiering, {:.1} times as fast",
        plain / tiered
    );
    let (cold_bytes, mut rates) = (COLD_BYTES.min(bytes / 2), [Vec::new(), Vec::new()]);
    for _ in 0..3 {
        rates[0].push(download(bench, cold_bytes)?);
        let consumed = bench.json(&format!("perf consume large -n {}", cold_bytes / RECORD_BYTES))?;
        rates[1].push(number(&consumed["bytes_per_second"])? / 1e6);
    }
    println!("MB/s of curl and of the consumer: {rates:.0?}");
    let [plain, cold] = rates.map(median);
    println!(
        "\tcold consumer: {cold:.0} MB/s against {plain:.0} of curl, ratio {:.2}",
        cold / plain
    );
    memory::with_cold_readers(bench, "large", i64::try_from(bytes / RECORD_BYTES * 9 / 10)?)
}

/// The median time of a reassignment to a broker that has nothing of the partition. It ends on broker 1.
fn reassign_thrice(bench: &Bench) -> Result<f64> {
    let reassign = |to: i32| {
        retry(Duration::from_secs(120), Duration::from_millis(200), || {
            let names = std::fs::read_dir(bench.cluster.dir(to).join("data"))?
                .flatten()
                .map(|it| it.file_name());
            ensure!(
                !names
                    .into_iter()
                    .any(|it| it.to_string_lossy().starts_with("large-")),
                "broker {to} has a replica"
            );
            Ok(())
        })?;
        let started = Instant::now();
        bench.run(&format!("partition move large --to {to}"))?;
        Ok(started.elapsed().as_secs_f64())
    };
    Ok(median(
        [2, 3, 1].into_iter().map(reassign).collect::<Result<_>>()?,
    ))
}

/// Downloads the first pieces of the partition over one connection. Returns MB/s.
fn download(bench: &Bench, bytes: u64) -> Result<f64> {
    let root = bench.minio.objects_dir();
    let entries = |dir: &Path| {
        Ok::<Vec<_>, anyhow::Error>(std::fs::read_dir(dir)?.flatten().map(|it| it.path()).collect())
    };
    let topic = entries(&root.join("topics"))?
        .pop()
        .context("the bucket has no topic")?;
    let mut pieces = entries(&topic.join("0"))?;
    pieces.sort();
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--fail",
        "--noproxy",
        "*",
        "--aws-sigv4",
        "aws:amz:us-east-1:s3",
    ]);
    curl.args([
        "--header",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        "--write-out",
        "%{size_download}\n",
    ]);
    curl.arg("--user")
        .arg(format!("{ACCESS_KEY}:{SECRET_KEY}"))
        .stdin(Stdio::null());
    for piece in pieces.iter().take(usize::try_from(bytes >> 23)?) {
        let key = piece.strip_prefix(&root)?.display();
        curl.args([
            "--output",
            "/dev/null",
            &format!("http://{}/{BUCKET}/{key}", bench.minio.address),
        ]);
    }
    let started = Instant::now();
    let downloaded: f64 = curl
        .printed()?
        .lines()
        .filter_map(|it| it.parse::<f64>().ok())
        .sum();
    Ok(downloaded / 1e6 / started.elapsed().as_secs_f64())
}
