//! `gracchus perf`: how fast records go in, come out, and go through.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use client::{ClientError, Consumer, ConsumerConfig, OffsetReset, Producer};
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output;
use gracchus_terminal::signals::{GRACE, StopSignals};
use model::{TopicPartition, counted};
use serde_json::{Value, json};

use crate::connect::ClusterArgs;
use crate::produce::{make_transactional, producer_config, topic_to_write};
use crate::units;
use crate::workload::latencies::Latencies;
use crate::workload::payload::Payload;
use crate::workload::producing::{Load, Observer, TRANSACTION_DURATION, produce};
use crate::workload::{bytes_of, cpu_time, latency, milliseconds};

/// How often it is looked whether a signal came.
const LOOK: Duration = Duration::from_millis(100);

#[derive(Debug, Subcommand)]
pub enum PerfCommand {
    /// Measure producer throughput and acknowledgement latency, at full speed or a fixed rate
    Produce(ProduceArgs),
    /// Measure consumer throughput
    Consume(ConsumeArgs),
    /// Measure acknowledgement and end-to-end latency at a fixed rate, from each record's scheduled send time
    Latency(LatencyArgs),
}

#[derive(Debug, Args)]
pub struct ProduceArgs {
    /// Topic to produce to
    topic: String,
    /// Number of records
    #[arg(short = 'n', long, value_name = "N", default_value_t = 1_000_000)]
    records: u64,
    /// Value size in bytes
    #[arg(short, long, value_name = "BYTES", default_value_t = 100, value_parser = units::amount::<usize>(units::Unit::Bytes, 0))]
    size: usize,
    /// Records per second; latency counts from each record's scheduled send time [default: unlimited]
    #[arg(short, long, value_name = "N")]
    rate: Option<f64>,
    /// Number of distinct record keys
    #[arg(short, long, value_name = "N")]
    keys: Option<u64>,
    /// Produce in transactions, committing at this interval in milliseconds [default: no transactions; 3000
    /// with -X transactional.id]
    #[arg(long, value_name = "MS", value_parser = units::amount::<u64>(units::Unit::Milliseconds, 1))]
    transaction_ms: Option<u64>,
    /// Acknowledgements required: all (in-sync replicas), 1 (leader) or 0
    #[arg(long)]
    acks: Option<String>,
    /// Compression codec: none, gzip, snappy, lz4 or zstd
    #[arg(short = 'z', long, value_name = "CODEC")]
    compression: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct ConsumeArgs {
    /// Topic to consume from the beginning
    topic: String,
    /// Join this consumer group and start at its committed offsets; the join time is included. -X
    /// group.protocol=consumer selects the KIP-848 protocol
    #[arg(short, long)]
    group: Option<String>,
    /// Exit after at least this many records; the last poll is counted in full [default: at the current end
    /// of the topic]
    #[arg(short = 'n', long, value_name = "N")]
    records: Option<u64>,
    /// Exit if no record arrives for this many seconds
    #[arg(short, long, value_name = "SECONDS", default_value_t = 10.0, value_parser = units::seconds)]
    timeout: f64,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct LatencyArgs {
    /// Topic to produce to and consume from
    topic: String,
    /// Number of records
    #[arg(short = 'n', long, value_name = "N", default_value_t = 10_000)]
    records: u64,
    /// Value size in bytes, at least 16
    #[arg(short, long, value_name = "BYTES", default_value_t = 100, value_parser = units::amount::<usize>(units::Unit::Bytes, 0))]
    size: usize,
    /// Records per second
    #[arg(short, long, value_name = "N", default_value_t = 1000.0)]
    rate: f64,
    /// Acknowledgements required: all or 1
    #[arg(long)]
    acks: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: PerfCommand) -> anyhow::Result<()> {
    match command {
        PerfCommand::Produce(args) => args.run().await,
        PerfCommand::Consume(args) => args.run().await,
        PerfCommand::Latency(args) => args.run().await,
    }
}

/// Set by the first Ctrl-C or SIGTERM: what was measured until then is still told.
fn stopped_by_signal() -> anyhow::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    let mut signals = StopSignals::listen()?;
    let told = stop.clone();
    tokio::spawn(async move {
        signals.stopped().await;
        told.store(true, Ordering::Relaxed);
    });
    Ok(stop)
}

/// Ready a moment after `stop` was set: whoever has not ended by then waits for a broker that does not answer.
async fn overdue(stop: &AtomicBool) {
    while !stop.load(Ordering::Relaxed) {
        tokio::time::sleep(LOOK).await;
    }
    tokio::time::sleep(GRACE).await;
}

const RECORDS: Unit = Unit::Count("records");

/// A rate must be a number of records that can come in a second.
fn checked_rate(rate: f64) -> Result<f64, Usage> {
    if rate.is_finite() && rate > 0.0 {
        Ok(rate)
    } else {
        Err(Usage(format!("--rate must be greater than 0, got {rate}")))
    }
}

/// What a run moved in what time.
#[derive(Clone, Copy, Debug)]
struct Throughput {
    records: u64,
    bytes: u64,
    elapsed: Duration,
    cpu: Duration,
}

impl Throughput {
    fn per_second(self, count: u64) -> f64 {
        count as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }

    fn sentence(self, did: &str) -> String {
        format!(
            "{did} {} in {:.2} s: {:.0} records/s, {:.1} MB/s, {:.2} s of client CPU per million records\n",
            counted(self.records, "record"),
            self.elapsed.as_secs_f64(),
            self.per_second(self.records),
            self.per_second(self.bytes) / 1e6,
            self.cpu.as_secs_f64() * 1e6 / self.records.max(1) as f64,
        )
    }

    fn json(self) -> Value {
        json!({
            "records": self.records,
            "bytes": self.bytes,
            "seconds": self.elapsed.as_secs_f64(),
            "records_per_second": self.per_second(self.records),
            "bytes_per_second": self.per_second(self.bytes),
            "cpu_seconds": self.cpu.as_secs_f64(),
        })
    }
}

const QUANTILES: [(&str, f64); 4] = [("p50", 0.5), ("p95", 0.95), ("p99", 0.99), ("p99.9", 0.999)];

fn latency_json(latencies: &Latencies) -> Value {
    let mut found: serde_json::Map<String, Value> = QUANTILES
        .iter()
        .map(|(name, part)| ((*name).to_owned(), milliseconds(latencies.quantile(*part)).into()))
        .collect();
    found.insert("mean".to_owned(), milliseconds(latencies.mean()).into());
    found.insert("max".to_owned(), milliseconds(latencies.max()).into());
    found.into()
}

fn latency_table(rows: &[(&str, &Latencies)]) -> String {
    let mut columns = vec!["LATENCY (MS)", "MEAN"];
    let names = QUANTILES.map(|(name, _)| name.to_uppercase());
    columns.extend(names.iter().map(String::as_str));
    columns.push("MAX");
    let row = |(name, latencies): &(&str, &Latencies)| {
        let quantiles = QUANTILES.map(|(_, part)| latencies.quantile(part));
        let times = [latencies.mean()]
            .into_iter()
            .chain(quantiles)
            .chain([latencies.max()]);
        let times = times.map(|time| format!("{:.3}", milliseconds(time)));
        [(*name).to_owned()].into_iter().chain(times).collect()
    };
    output::table(&columns, rows.iter().map(row).collect())
}

/// What became of the records of `perf produce`.
struct Tally {
    latencies: Latencies,
    commits: Latencies,
    bytes: u64,
    failed: u64,
    failure: Option<ClientError>,
    bar: Bar,
    /// The records that are to be written.
    wanted: u64,
}

impl Observer for Tally {
    fn delivered(&mut self, _index: u64, latency: Duration, bytes: usize) {
        self.latencies.record(latency);
        self.bytes += bytes as u64;
        if self.latencies.count().is_multiple_of(1024) {
            self.bar.set(self.latencies.count(), self.wanted);
        }
    }

    fn failed(&mut self, error: &ClientError) {
        self.failed += 1;
        self.failure.get_or_insert_with(|| error.clone());
    }

    fn committed(&mut self, latency: Duration) {
        self.commits.record(latency);
    }
}

impl ProduceArgs {
    async fn run(&self) -> anyhow::Result<()> {
        let mut config = producer_config(self.acks.as_deref(), self.compression.as_deref())?;
        let client = self.cluster.connect.client_with(Some(&mut config)).await?;
        if self.transaction_ms.is_some() {
            make_transactional(&mut config, "gracchus-perf-")?;
        }
        let duration = self
            .transaction_ms
            .map_or(TRANSACTION_DURATION, Duration::from_millis);
        // Making the topic and taking the transactional id are not part of what is measured.
        topic_to_write(&client, &self.topic).await?;
        let mut load = Load {
            topic: self.topic.clone(),
            records: self.records,
            payload: Payload::letters(self.size),
            keys: self.keys,
            rate: self.rate.map(checked_rate).transpose()?,
            counts_from_due: true,
            transaction_duration: config.transactional_id.is_some().then_some(duration),
        };
        let mut tally = Tally {
            latencies: Latencies::default(),
            commits: Latencies::default(),
            bytes: 0,
            failed: 0,
            failure: None,
            bar: Bar::new(self.cluster.output, "producing", RECORDS),
            wanted: self.records,
        };
        let producer = Producer::new(client, config);
        if load.transaction_duration.is_some() {
            producer.init_transactions().await?;
        }
        let (began, cpu) = (Instant::now(), cpu_time());
        let stop = stopped_by_signal()?;
        tokio::select! {
            sent = produce(&producer, &mut load, &stop, &mut tally) => drop(sent?),
            () = overdue(&stop) => {}
        }
        let throughput = Throughput {
            records: tally.latencies.count(),
            bytes: tally.bytes,
            elapsed: began.elapsed(),
            cpu: cpu_time() - cpu,
        };
        tally.bar.clear();
        if throughput.records == 0 && load.records > 0 {
            let failed = tally.failure.map_or_else(
                || anyhow::anyhow!("no response from the broker"),
                anyhow::Error::from,
            );
            return Err(failed.context("nothing was measured: no record was written"));
        }
        self.tell(throughput, &tally)?;
        refuse_failed(tally.failed, tally.failure)
    }

    fn tell(&self, throughput: Throughput, tally: &Tally) -> anyhow::Result<()> {
        let mut json = throughput.json();
        json["failed"] = tally.failed.into();
        json["latency_ms"] = latency_json(&tally.latencies);
        let mut page = throughput.sentence("wrote");
        let mut rows = vec![("acknowledged", &tally.latencies)];
        if tally.commits.count() > 0 {
            json["transactions"] = tally.commits.count().into();
            json["commit_ms"] = latency_json(&tally.commits);
            page += &format!("committed {}\n", counted(tally.commits.count(), "transaction"));
            rows.push(("commit", &tally.commits));
        }
        output::either(self.cluster.output, &(page + &latency_table(&rows)), &json)
    }
}

/// A run with failures does not end well.
fn refuse_failed(failed: u64, first: Option<ClientError>) -> anyhow::Result<()> {
    let records = counted(failed, "record");
    match first {
        Some(error) => Err(anyhow::Error::from(error).context(format!("{records} failed; first error"))),
        None if failed > 0 => anyhow::bail!("{records} failed"),
        None => Ok(()),
    }
}

/// Whether a consumer has partitions, and has read each up to its end.
fn is_at_end(consumer: &Consumer, ends: &BTreeMap<TopicPartition, i64>) -> bool {
    let assigned = consumer.assignment();
    let is_read = |partition| consumer.position(partition) >= ends.get(partition).copied();
    !assigned.is_empty() && assigned.iter().all(is_read)
}

impl ConsumeArgs {
    /// A consumer that is about to read the topic, and where its partitions end now.
    async fn consumer(&self) -> anyhow::Result<(Consumer, BTreeMap<TopicPartition, i64>)> {
        let mut config = ConsumerConfig {
            group_id: self.group.clone(),
            auto_offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::default()
        };
        let client = self.cluster.connect.client_with(Some(&mut config)).await?;
        let mut consumer = Consumer::new(client, config)?;
        let partitions = consumer.partitions_of(&self.topic).await?;
        let ends = consumer.end_offsets(&partitions).await?;
        if self.group.is_some() {
            consumer.subscribe(std::slice::from_ref(&self.topic))?;
        } else {
            consumer.assign(&partitions);
            for partition in &partitions {
                consumer.seek_to(partition, OffsetReset::Earliest)?;
            }
        }
        Ok((consumer, ends))
    }

    async fn run(&self) -> anyhow::Result<()> {
        let timeout = Duration::try_from_secs_f64(self.timeout)
            .map_err(|_| Usage(format!("--timeout must be 0 or more, not {}", self.timeout)))?;
        let (mut consumer, ends) = self.consumer().await?;
        let mut bar = Bar::new(self.cluster.output, "consuming", RECORDS);
        let total = self.records.unwrap_or(ends.values().sum::<i64>().unsigned_abs());
        let stop = stopped_by_signal()?;
        let (began, cpu) = (Instant::now(), cpu_time());
        let (mut records, mut bytes, mut last) = (0, 0, began);
        while !stop.load(Ordering::Relaxed) && last.elapsed() <= timeout {
            let is_done = self
                .records
                .map_or_else(|| is_at_end(&consumer, &ends), |wanted| records >= wanted);
            if is_done {
                break;
            }
            let batches = consumer.poll_batches(Duration::from_millis(100)).await?;
            for batch in &batches {
                records += batch.record_count() as u64;
                bytes += bytes_of(batch);
            }
            if !batches.is_empty() {
                last = Instant::now();
            }
            bar.set(records, total);
        }
        let throughput = Throughput {
            records,
            bytes,
            elapsed: last.duration_since(began),
            cpu: cpu_time() - cpu,
        };
        bar.clear();
        if last.elapsed() > timeout {
            eprintln!(
                "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use \
                 the --timeout option to increase the timeout.",
                timeout.as_millis()
            );
        }
        output::either(
            self.cluster.output,
            &throughput.sentence("read"),
            &throughput.json(),
        )?;
        if self.group.is_some() {
            tokio::select! {
                closed = consumer.close() => closed?,
                () = overdue(&stop) => {}
            }
        }
        Ok(())
    }
}

impl LatencyArgs {
    async fn run(&self) -> anyhow::Result<()> {
        let mut config = producer_config(self.acks.as_deref(), None)?;
        config.linger = Duration::ZERO;
        if config.acks == client::Acks::None {
            return Err(Usage(
                "--acks must be all or 1: latency cannot be measured without acknowledgements".to_owned(),
            )
            .into());
        }
        if self.size < latency::STAMP {
            return Err(Usage(format!(
                "--size must be {} or more, not {}",
                latency::STAMP,
                self.size
            ))
            .into());
        }
        let rate = checked_rate(self.rate)?;
        let client = self.cluster.connect.client_with(Some(&mut config)).await?;
        if config.transactional_id.is_some() {
            let why = "`perf latency` does not support transactions; `gracchus perf produce` measures \
                 commit latency";
            return Err(Usage(why.to_owned()).into());
        }
        topic_to_write(&client, &self.topic).await?;
        let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default())?;
        latency::stand_at_end(&mut consumer, &self.topic).await?;
        let producer = Producer::new(client, config);
        let mut bar = Bar::new(self.cluster.output, "measuring", RECORDS);
        let stop = stopped_by_signal()?;
        let measured = tokio::select! {
            measured = latency::measure(
                &producer,
                consumer,
                (&self.topic, self.size),
                (self.records, rate),
                &stop,
                |index| bar.set(index, self.records),
            ) => measured?,
            () = overdue(&stop) => anyhow::bail!("nothing was measured: interrupted while waiting for acknowledgements"),
        };
        bar.clear();
        if measured.acknowledged.count() == 0 && measured.failed > 0 {
            anyhow::bail!(
                "nothing was measured: {} failed and none was written",
                counted(measured.failed, "record")
            );
        }
        self.tell(&measured, rate)?;
        let (acknowledged, arrived) = (measured.acknowledged.count(), measured.arrived.count());
        if arrived < acknowledged {
            let lost = counted(acknowledged - arrived, "acknowledged record");
            anyhow::bail!("{lost} did not reach the consumer");
        }
        refuse_failed(measured.failed, None)
    }

    fn tell(&self, measured: &latency::Measured, rate: f64) -> anyhow::Result<()> {
        let (acknowledged, arrived) = (&measured.acknowledged, &measured.arrived);
        let json = json!({
            "records": acknowledged.count(),
            "arrived": arrived.count(),
            "failed": measured.failed,
            "records_per_second": rate,
            "acknowledged_ms": latency_json(acknowledged),
            "arrived_ms": latency_json(arrived),
        });
        let table = latency_table(&[("acknowledged", acknowledged), ("end-to-end", arrived)]);
        let page = format!(
            "{} at {rate} records/s\n{table}",
            counted(acknowledged.count(), "record")
        );
        output::either(self.cluster.output, &page, &json)
    }
}
