//! `bench client`: the rows, and how each client's program is started, warmed up and checked.
//!
//! A broker takes all rows in one turn; in each row the clients follow one another, another one first each time.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use harness::layout;
use serde_json::Value;

use super::program::{Cpu, Program};
use super::table::{Column, Goal};
use super::{Choice, PEERS, Run, Table, name};
use crate::bench::in_order;
use crate::bench::java::KAFKA;
use crate::bench::ledger::Figures;
use crate::bench::session::{Session, named, number};
use crate::bench::subject::Subject;

const BROKERS: [Subject; 3] = [Subject::GracchusPagecache, Subject::Kafka, Subject::Ceiling];
const LINGER_MS: u64 = 5;
const BATCH_BYTES: u64 = 256 << 10;
const BUFFER_BYTES: u64 = 32 << 20;
/// Of one partition in one fetch.
const FETCH_BYTES: u64 = 1 << 20;
/// Records a second: while latencies are measured, and before.
const RATE: u64 = 1_000;
const WARM_UP_RATE: u64 = 10_000;
/// How often a topic is read, in a quick and in a full run: before it counts, and when it does.
const WARM_UP_PASSES: [u32; 2] = [1, 2];
const PASSES: [u32; 2] = [2, 4];
/// What a value is made of behind its number.
const FILLER: u64 = b'x' as u64;
/// Also for the first round, before which a program may be compiled.
const ROUND_MAX: Duration = Duration::from_secs(120);
/// The collector that costs least, and no page fault while it counts.
const JAVA: &str = "-XX:+UseParallelGC -Xms1g -XX:+AlwaysPreTouch";

const CLIENT_CPU: &str = "client CPU ns per record";
const BROKER_CPU: &str = "broker CPU ns per record";
const THROUGHPUT: &[Column] = &[
    ("MB/s", Some(Goal::AtLeast(1.3))),
    (CLIENT_CPU, Some(Goal::Below(1.0))),
    (BROKER_CPU, None),
    ("client cores", None),
    ("broker cores", None),
];
const LATENCY: &[Column] = &[
    ("p99 ms", Some(Goal::AtMost(1.0))),
    ("p50 ms", None),
    (CLIENT_CPU, None),
    (BROKER_CPU, None),
];

#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    pub(super) choice: Choice,
    /// Which clients, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LIST",
        default_value = "gracchus,gracchus-poll,librdkafka,rdkafka,franz-go,java"
    )]
    clients: Vec<Client>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Client {
    /// Ours on the runtime of `#[tokio::main]`, by `send_view` and `poll_batches`.
    Gracchus,
    /// Ours by `poll`; only in the rows that consume.
    GracchusPoll,
    /// Ours on a runtime of one thread.
    GracchusOneThread,
    /// librdkafka by its C functions.
    Librdkafka,
    /// The crate `rdkafka`.
    Rdkafka,
    /// franz-go.
    FranzGo,
    /// Apache Kafka's own.
    Java,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Work {
    Produce,
    Consume,
    Latency,
}

/// Numbers of records are those of a quick and of a full run. A topic holds 2.3 GB at most.
struct Row {
    work: Work,
    size: u64,
    /// Of a row that consumes, none: it reads its records several times.
    warm_up: [u64; 2],
    records: [u64; 2],
}

const ROWS: [Row; 5] = [
    Row::new(Work::Produce, 200, [1_200_000, 4_000_000], [2_000_000, 6_000_000]),
    Row::new(Work::Produce, 1_024, [500_000, 1_000_000], [700_000, 1_200_000]),
    Row::new(Work::Consume, 200, [0, 0], [2_000_000, 5_000_000]),
    Row::new(Work::Consume, 1_024, [0, 0], [800_000, 1_500_000]),
    Row::new(Work::Latency, 200, [15_000, 60_000], [2_500, 10_000]),
];

impl Row {
    const fn new(work: Work, size: u64, warm_up: [u64; 2], records: [u64; 2]) -> Row {
        Row {
            work,
            size,
            warm_up,
            records,
        }
    }

    fn name(&self) -> String {
        format!("{}-{}", name(&self.work), self.size)
    }

    fn partitions(&self) -> u32 {
        if self.work == Work::Latency { 1 } else { 4 }
    }

    fn clients(&self, options: &Options) -> Vec<Client> {
        let takes_part = |client: &Client| *client != Client::GracchusPoll || self.work == Work::Consume;
        options.clients.iter().copied().filter(takes_part).collect()
    }
}

/// All turns that are left; the head of the page, and its tables.
pub(super) fn measure(run: &mut Run<'_>, options: &Options) -> Result<(String, Vec<Table>)> {
    let choice = &options.choice;
    let brokers = choice.brokers(&BROKERS);
    let rows: Vec<&Row> = ROWS
        .iter()
        .filter(|row| choice.only.is_match(&row.name()))
        .collect();
    for repetition in 1..=choice.repetitions() {
        for broker in in_order(&brokers, repetition) {
            turn(run, options, &rows, broker, repetition)?;
        }
    }
    let table = |row: &Row, broker: &Subject| Table {
        row: row.name(),
        broker: *broker,
        libraries: row.clients(options).iter().map(name).collect(),
        columns: if row.work == Work::Latency {
            LATENCY
        } else {
            THROUGHPUT
        },
    };
    let tables = rows
        .iter()
        .flat_map(|row| brokers.iter().map(|broker| table(row, broker)));
    let head = format!(
        "# Our client beside others\n\nWritten by `cargo xtask bench client{}`; `bench/README.md` says how it measures. A row is named by \
         the bytes of its values. All have acks=all, idempotence, no compression, a linger of {LINGER_MS} ms, batches of {BATCH_BYTES} \
         bytes, a buffer of {BUFFER_BYTES}, fetches of {FETCH_BYTES} from each of 4 partitions, and check checksums. Latency is from send \
         to poll at {RATE} records a second, on one partition and without linger. Java runs with `{JAVA}`.\n",
        if choice.quick { " --quick" } else { "" }
    );
    Ok((head, tables.collect()))
}

fn turn(run: &mut Run<'_>, options: &Options, rows: &[&Row], broker: Subject, repetition: u32) -> Result<()> {
    let left = |row: &Row| {
        run.left(
            &row.name(),
            &in_order(&row.clients(options), repetition),
            broker,
            repetition,
        )
    };
    let mut rows: Vec<(&Row, Vec<Client>)> = rows.iter().map(|row| (*row, left(row))).collect();
    rows.retain(|(_, clients)| !clients.is_empty());
    if rows.is_empty() {
        return Ok(());
    }
    let session = run.start(broker)?;
    for (row, clients) in rows {
        let trial = Trial {
            session: &session,
            choice: &options.choice,
            row,
        };
        let mut each = |measurement: &dyn Fn(Client) -> Result<Figures>| {
            let mut sample =
                |client| run.sample(&row.name(), &client, broker, repetition, || measurement(client));
            clients.iter().copied().try_for_each(&mut sample)
        };
        match row.work {
            Work::Produce => each(&|client| trial.on_topic(|topic| trial.produce(client, topic)))?,
            Work::Latency => each(&|client| trial.on_topic(|topic| trial.latency(client, topic)))?,
            Work::Consume => trial.on_topic(|topic| {
                // All read the same batches, and those are a rival's.
                let mut filler = trial.start(Client::Librdkafka, Work::Produce, topic)?;
                round(&mut filler, trial.records(), 0)?;
                drop(filler);
                // Or the kernel would write them back while somebody is measured.
                rustix::fs::sync();
                each(&|client| trial.consume(client, topic))
            })?,
        }
    }
    session.end()
}

/// One row on a broker that runs.
struct Trial<'a> {
    session: &'a Session<'a>,
    choice: &'a Choice,
    row: &'a Row,
}

impl Trial<'_> {
    fn records(&self) -> u64 {
        self.choice.records(self.row.records)
    }

    /// The topic is deleted also after a failure.
    fn on_topic<T>(&self, work: impl FnOnce(&str) -> Result<T>) -> Result<T> {
        self.session
            .on_topic(self.row.partitions(), &[], |topic| Ok(work(topic)))?
    }

    fn start(&self, client: Client, work: Work, topic: &str) -> Result<Program> {
        let (load, franz) = (self.choice.tools.join("load"), Path::new(PEERS).join("franz-go"));
        let (program, words): (&Path, &[&str]) = match client {
            Client::Gracchus => (&self.choice.ours, &[]),
            Client::GracchusPoll => (&self.choice.ours, &["--poll"]),
            Client::GracchusOneThread => (&self.choice.ours, &["--one-thread"]),
            Client::Librdkafka => (&load, &["librdkafka"]),
            Client::Rdkafka => (&load, &["rdkafka"]),
            Client::FranzGo => (&franz, &[]),
            Client::Java => (Path::new(KAFKA), &["own", "bench", "RivalClient"]),
        };
        let linger_ms = if work == Work::Latency { 0 } else { LINGER_MS };
        let numbers = [
            self.row.partitions().into(),
            self.row.size,
            linger_ms,
            BATCH_BYTES,
            BUFFER_BYTES,
            FETCH_BYTES,
        ];
        let mut command = Command::new(program);
        command.env("JDK_JAVA_OPTIONS", JAVA).env("KAFKA_TOOL_HEAP", "1g");
        command
            .args(words)
            .args([&name(&work), self.session.running.bootstrap(), topic]);
        command.args(numbers.map(|number| number.to_string()));
        Program::start(self.session, &name(&client), &mut command)
    }

    /// Warms up, then does the round that counts.
    fn second_round(&self, client: Client, topic: &str) -> Result<(Value, Cpu)> {
        let mut program = self.start(client, self.row.work, topic)?;
        round(&mut program, self.choice.records(self.row.warm_up), WARM_UP_RATE)?;
        let before = program.cpu(self.session)?;
        let told = round(&mut program, self.records(), RATE)?;
        Ok((told, program.cpu_since(self.session, before)?))
    }

    fn produce(&self, client: Client, topic: &str) -> Result<Figures> {
        let (told, cpu) = self.second_round(client, topic)?;
        let running = &self.session.running;
        // The ceiling does not speak the version that is asked in.
        if !matches!(running.subject, Subject::Ceiling | Subject::CeilingDurable) {
            let indexes: Vec<i32> = (0..self.row.partitions() as i32).collect();
            let stored: i64 = layout::ends(running.bootstrap(), topic, &indexes)?.iter().sum();
            let sent = self.choice.records(self.row.warm_up) + self.records();
            ensure!(
                stored as u64 == sent,
                "{sent} records were sent, and {stored} are stored"
            );
        }
        Ok(self.figures(self.records(), number(&told, "/seconds")?, cpu))
    }

    fn consume(&self, client: Client, topic: &str) -> Result<Figures> {
        let (records, which) = (self.records(), usize::from(!self.choice.quick));
        let mut program = self.start(client, Work::Consume, topic)?;
        let pass = |program: &mut Program| {
            let told = round(program, records, 0)?;
            let sum = records * (records - 1) / 2 + records * FILLER;
            ensure!(
                told["sum"] == sum,
                "the values add up to {}, not to {sum}",
                told["sum"]
            );
            number(&told, "/seconds")
        };
        (0..WARM_UP_PASSES[which]).try_for_each(|_| pass(&mut program).map(drop))?;
        let before = program.cpu(self.session)?;
        let seconds = (0..PASSES[which])
            .map(|_| pass(&mut program))
            .sum::<Result<f64>>()?;
        let cpu = program.cpu_since(self.session, before)?;
        Ok(self.figures(records * u64::from(PASSES[which]), seconds, cpu))
    }

    fn latency(&self, client: Client, topic: &str) -> Result<Figures> {
        let (told, cpu) = self.second_round(client, topic)?;
        let mut figures = per_record(self.records(), cpu);
        figures.extend(named([
            ("p50 ms", number(&told, "/p50")?),
            ("p99 ms", number(&told, "/p99")?),
        ]));
        Ok(figures)
    }

    fn figures(&self, records: u64, seconds: f64, cpu: Cpu) -> Figures {
        let mut figures = per_record(records, cpu);
        figures.extend(named([
            ("MB/s", (records * self.row.size) as f64 / seconds / 1e6),
            ("client cores", cpu.library / seconds),
            ("broker cores", cpu.broker / seconds),
        ]));
        figures
    }
}

fn per_record(records: u64, cpu: Cpu) -> Figures {
    let each = |seconds: f64| seconds * 1e9 / records as f64;
    named([(CLIENT_CPU, each(cpu.library)), (BROKER_CPU, each(cpu.broker))])
}

/// Only rounds of latency heed the rate.
fn round(program: &mut Program, records: u64, rate: u64) -> Result<Value> {
    program.tell(&format!("{records} {rate}"))?;
    let told = program.answer(ROUND_MAX)?;
    ensure!(
        told["records"] == records,
        "{} records of {records}",
        told["records"]
    );
    Ok(told)
}
