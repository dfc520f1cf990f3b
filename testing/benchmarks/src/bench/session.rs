//! One broker that runs, and the loads it is given.

use std::cell::Cell;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use harness::time::wait_until;
use serde_json::Value;

use super::Bench;
use super::java::{self, Tool};
use super::ledger::Figures;
use super::process::{children_cpu, loopback_bytes, peak_resident_mb, tree_cpu, tree_resident_mb};
use super::rows::{ALL_BATCH_64K, Latency, Produce, Row, Work};
use super::subject::{Running, Subject};

const DELETION_MAX: Duration = Duration::from_secs(60);
/// The file system frees the blocks of deleted files in the background.
const SETTLED_AFTER: Duration = Duration::from_millis(200);
/// Every other slice of a warm-up, so that a JVM also compiles the path of default producers.
const IDEMPOTENT_16K: &[&str] = &["enable.idempotence=true", "linger.ms=5", "batch.size=16384"];
const WARM_UP_SLICE: u64 = 3_000_000;
const GB: f64 = 1e9;
const MILLION: f64 = 1e6;

/// A broker that takes rows.
pub(super) struct Session<'a> {
    pub(super) bench: &'a Bench,
    pub(super) running: Running,
    topics: Cell<u32>,
}

/// What a measurement used.
pub(super) struct Used {
    pub(super) broker_cpu: f64,
    pub(super) client_cpu: f64,
    pub(super) wire_bytes: f64,
}

impl Session<'_> {
    pub(super) fn new(bench: &Bench, running: Running) -> Session<'_> {
        Session {
            bench,
            running,
            topics: Cell::new(0),
        }
    }

    pub(super) fn is_alive(&mut self) -> bool {
        self.running.is_alive()
    }

    /// Ends the broker and removes what it left.
    pub(super) fn end(self) -> Result<()> {
        let dir = self.running.dir.clone();
        self.running.stop()?;
        Ok(std::fs::remove_dir_all(dir)?)
    }

    /// Takes a row on topics of its own.
    pub(super) fn measure(&self, row: &Row) -> Result<Figures> {
        let mut figures = self.run(row)?;
        // Of the largest node, since its start.
        let peaks = self.running.pids()?.into_iter().map(peak_resident_mb);
        put(&mut figures, "peak resident MB", peaks.fold(0.0, f64::max));
        Ok(figures)
    }

    fn run(&self, row: &Row) -> Result<Figures> {
        match row.work.on_each_node() {
            Work::Produce(work) => {
                // Three nodes write each record three times, on the same machine.
                let work = Produce {
                    records: work.records / self.running.nodes(),
                    ..work
                };
                self.on_topic(work.partitions, work.topic, |topic| self.produce(&work, topic))
            }
            Work::Latency(work) => self.on_topic(1, &[], |topic| self.latency(&work, topic)),
            Work::Java(tool) => self.on_topic(tool.partitions(), &[], |topic| self.java(tool, topic)),
            Work::Coordinated(load) => self.on_topic(load.partitions, &[], |topic| load.measure(self, topic)),
            Work::Mixed(work) => work(self),
            Work::Solo(_) | Work::OnThree(_) => bail!("{} starts brokers of its own", row.name),
        }
    }

    /// Makes a topic, uses it, deletes it.
    pub(super) fn on_topic<T>(
        &self,
        partitions: u32,
        settings: &[&str],
        work: impl FnOnce(&str) -> Result<T>,
    ) -> Result<T> {
        let number = self.topics.get() + 1;
        self.topics.set(number);
        let topic = format!("bench-{number}");
        self.create(&topic, partitions, settings)?;
        let outcome = work(&topic);
        if outcome.is_ok() {
            self.load("topic --delete", &topic, 1, &[])?;
            let is_deleted = || Ok(!has_partitions(&self.running.dir, &format!("{topic}-")));
            let interval = Duration::from_millis(20);
            ensure!(
                wait_until(DELETION_MAX, interval, is_deleted)?,
                "{topic} stays on the disk"
            );
            thread::sleep(SETTLED_AFTER);
        }
        outcome
    }

    pub(super) fn create(&self, topic: &str, partitions: u32, settings: &[&str]) -> Result<()> {
        self.load(
            &format!("topic --replication {}", self.running.nodes()),
            topic,
            partitions,
            settings,
        )?;
        // The replicas are created after the response.
        thread::sleep(Duration::from_millis(if partitions > 10 { 500 } else { 250 }));
        Ok(())
    }

    /// The command of a load against this broker.
    pub(super) fn command(&self, words: &str, topic: &str, partitions: u32, settings: &[&str]) -> Command {
        load_command(
            self.bench,
            self.running.bootstrap(),
            words,
            topic,
            partitions,
            settings,
        )
    }

    /// Runs a load to its end.
    pub(super) fn load(&self, words: &str, topic: &str, partitions: u32, settings: &[&str]) -> Result<Value> {
        finish(start(&mut self.command(words, topic, partitions, settings))?)
    }

    /// What the broker and the clients used while something was done.
    pub(super) fn metered<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<(T, Used)> {
        let pids = self.running.pids()?;
        let broker_cpu = || pids.iter().map(|pid| tree_cpu(*pid)).sum::<Result<f64>>();
        let (broker, client, wire) = (broker_cpu()?, children_cpu()?, loopback_bytes()?);
        let value = work()?;
        let used = Used {
            broker_cpu: broker_cpu()? - broker,
            client_cpu: children_cpu()? - client,
            wire_bytes: loopback_bytes()? - wire,
        };
        Ok((value, used))
    }

    /// That of the largest node.
    pub(super) fn resident_mb(&self) -> Result<f64> {
        let mut pids = self.running.pids()?.into_iter();
        pids.try_fold(0.0, |most, pid| Ok(tree_resident_mb(pid)?.max(most)))
    }

    fn produce(&self, work: &Produce, topic: &str) -> Result<Figures> {
        let words = work.words();
        let (told, used) = self.metered(|| self.load(&words, topic, work.partitions, work.settings))?;
        let mut figures = work.figures(&told, used.broker_cpu, used.client_cpu)?;
        let per_wire_gb = used.broker_cpu / used.wire_bytes * GB;
        put(&mut figures, "broker CPU s per wire GB", per_wire_gb);
        if work.then_consume {
            let words = format!("consume --records {}", work.records);
            let (told, used) = self.metered(|| self.load(&words, topic, work.partitions, &[]))?;
            let bytes = (work.records * work.size) as f64;
            figures.extend(named([
                ("consume MB/s", number(&told, "/MB~1s")?),
                ("consume broker CPU s per GB", used.broker_cpu / bytes * GB),
                ("consume client CPU s per GB", used.client_cpu / bytes * GB),
            ]));
        }
        put(&mut figures, "resident MB", self.resident_mb()?);
        Ok(figures)
    }

    fn latency(&self, work: &Latency, topic: &str) -> Result<Figures> {
        let Latency { records, rate, size } = *work;
        let words = format!("latency --records {records} --rate {rate} --size {size}");
        let (told, used) = self.metered(|| self.load(&words, topic, 1, &["acks=all"]))?;
        let cpu = used.broker_cpu / records as f64 * MILLION;
        let mut figures = named([("broker CPU s per million", cpu)]);
        for kind in ["ack", "end to end"] {
            for at in ["p50", "p99", "p99.9", "max"] {
                let ms = number(&told, &format!("/{kind} ms/{at}"))?;
                figures.insert(format!("{kind} {at} ms"), ms);
            }
        }
        Ok(figures)
    }

    fn java(&self, tool: Tool, topic: &str) -> Result<Figures> {
        let bootstrap = self.running.bootstrap();
        let work = match tool {
            Tool::Throughput(work) => work,
            Tool::Defaults { records } => {
                let records = records / self.running.nodes();
                let (mut figures, used) =
                    self.metered(|| java::produce_with_defaults(bootstrap, topic, records))?;
                put(
                    &mut figures,
                    "broker CPU s per million",
                    used.broker_cpu / records as f64 * MILLION,
                );
                put(&mut figures, "resident MB", self.resident_mb()?);
                return Ok(figures);
            }
            Tool::EndToEnd { records, size } => return java::end_to_end(bootstrap, topic, records, size),
        };
        let (mut figures, writing) = self.metered(|| work.produce(bootstrap, topic))?;
        let (consumed, reading) = self.metered(|| work.consume(bootstrap, topic))?;
        let (millions, bytes) = (work.records as f64 / MILLION, (work.records * work.size) as f64);
        figures.extend(named([
            ("broker CPU s per million", writing.broker_cpu / millions),
            ("consume MB/s", consumed),
            ("consume broker CPU s per GB", reading.broker_cpu / bytes * GB),
        ]));
        Ok(figures)
    }
}

impl Produce {
    /// The arguments of `load`.
    pub(super) fn words(&self) -> String {
        let mut words = format!("produce --records {} --size {}", self.records, self.size);
        words.extend(self.keys.map(|keys| format!(" --keys {keys}")));
        words.extend(self.rate.map(|rate| format!(" --rate {rate}")));
        words
    }

    /// Of what `load` told, and the seconds of the processor that it took.
    pub(super) fn figures(&self, told: &Value, broker_cpu: f64, client_cpu: f64) -> Result<Figures> {
        let millions = self.records as f64 / MILLION;
        Ok(named([
            ("MB/s", number(told, "/MB~1s")?),
            ("broker CPU s per million", broker_cpu / millions),
            ("client CPU s per million", client_cpu / millions),
            ("ack p50 ms", number(told, "/ack ms/p50")?),
            ("ack p99 ms", number(told, "/ack ms/p99")?),
        ]))
    }
}

/// The command of a load; `words` stand between spaces.
pub(super) fn load_command(
    bench: &Bench,
    bootstrap: &str,
    words: &str,
    topic: &str,
    partitions: u32,
    settings: &[&str],
) -> Command {
    let mut command = Command::new(bench.tools.join("load"));
    command.args(words.split(' '));
    command.args(["--bootstrap", bootstrap, "--topic", topic]);
    command.args(["--partitions", &partitions.to_string()]);
    command.args(settings.iter().flat_map(|setting| ["--set", setting]));
    command
}

/// Lets a fresh broker, and the memory under its files, get warm.
pub(super) fn warm_up(bench: &Bench, running: Running, records: u64) -> Result<Session<'_>> {
    let session = Session::new(bench, running);
    let mut left = records / session.running.nodes();
    let mut producers = [ALL_BATCH_64K, IDEMPOTENT_16K].into_iter().cycle();
    while let Some(settings) = producers.next().filter(|_| left > 0) {
        let words = format!("produce --records {}", left.min(WARM_UP_SLICE));
        session.on_topic(4, &[], |topic| session.load(&words, topic, 4, settings))?;
        left = left.saturating_sub(WARM_UP_SLICE);
    }
    if session.running.subject == Subject::Kafka {
        warm_up_fetches(&session)?;
    }
    Ok(session)
}

/// Has a JVM compile the paths of large fetches, and of small ones that wait for records.
fn warm_up_fetches(session: &Session<'_>) -> Result<()> {
    session.on_topic(4, &[], |topic| {
        session.load("produce --records 600000 --size 1024", topic, 4, ALL_BATCH_64K)?;
        (0..2).try_for_each(|_| session.load("consume --records 600000", topic, 4, &[]).map(drop))
    })?;
    let waiting = "latency --records 15000 --rate 5000 --size 200";
    session.on_topic(1, &[], |topic| {
        session.load(waiting, topic, 1, &["acks=all"]).map(drop)
    })
}

/// Whether a directory whose name starts with `prefix` is anywhere below `dir`.
fn has_partitions(dir: &Path, prefix: &str) -> bool {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let mut dirs = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
    dirs.any(|it| it.file_name().to_string_lossy().starts_with(prefix) || has_partitions(&it.path(), prefix))
}

/// Starts a load.
pub(super) fn start(command: &mut Command) -> Result<Child> {
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .with_context(|| {
            format!(
                "cannot run {}; is `bench/` built?",
                command.get_program().display()
            )
        })
}

/// Waits for a load and returns what it told last. A record that failed is an error.
pub(super) fn finish(child: Child) -> Result<Value> {
    let told = finish_whatever_failed(child)?;
    match told.get("failed").and_then(Value::as_u64) {
        Some(failed) if failed > 0 => bail!("{failed} records failed: {}", told["failure"]),
        _ => Ok(told),
    }
}

/// The same, when records are expected to fail.
pub(super) fn finish_whatever_failed(child: Child) -> Result<Value> {
    let output = child.wait_with_output()?;
    if !output.status.success() {
        let errors = String::from_utf8_lossy(&output.stderr);
        let last = errors.lines().rev().find(|line| line.starts_with("load:"));
        bail!("{}", last.unwrap_or("the load ended badly"));
    }
    let text = String::from_utf8(output.stdout)?;
    Ok(serde_json::from_str(
        text.lines().last().context("the load told nothing")?,
    )?)
}

/// A number in what a load told.
pub(super) fn number(told: &Value, pointer: &str) -> Result<f64> {
    told.pointer(pointer)
        .and_then(Value::as_f64)
        .with_context(|| format!("no {pointer} in {told}"))
}

pub(super) fn named<const N: usize>(figures: [(&str, f64); N]) -> Figures {
    figures.map(|(name, value)| (name.to_owned(), value)).into()
}

pub(super) fn put(figures: &mut Figures, name: &str, value: f64) {
    figures.insert(name.to_owned(), value);
}
