//! `bench streams`: a word count and a windowed join, by Kafka Streams and by ours, on the same input.
//!
//! Time runs from the first record that the application sees until a consumer of librdkafka's has the last result. That
//! one also says whether the results are those that the input must give.

use std::cell::Cell;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use harness::node::fresh_dir;
use serde_json::Value;

use super::program::Program;
use super::table::{Column, Goal};
use super::{Choice, Run, Table, name};
use crate::bench::in_order;
use crate::bench::java::KAFKA;
use crate::bench::ledger::Figures;
use crate::bench::process::peak_resident_mb;
use crate::bench::session::{Session, named};
use crate::bench::subject::Subject;

const PARTITIONS: u32 = 4;
/// The application that warms up has so many times less input.
const WARM_UP_SHARE: u64 = 4;
/// For a start, with the compiling before it, and for an end.
const STEP_MAX: Duration = Duration::from_secs(120);
/// Results are waited for so long, and a second more for so many records.
const RESULTS_MAX: Duration = Duration::from_secs(60);
const RECORDS_A_SECOND_MIN: u64 = 4_000;

const CPU: &str = "CPU µs per record";
const BROKER_CPU: &str = "broker CPU µs per record";
const COLUMNS: &[Column] = &[
    ("records/s", Some(Goal::AtLeast(3.0))),
    ("peak resident MB", Some(Goal::AtMost(0.1))),
    (CPU, None),
    (BROKER_CPU, None),
    ("seconds", None),
];

#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    pub(super) choice: Choice,
    /// Which libraries, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LIST",
        default_value = "gracchus,kafka-streams"
    )]
    libraries: Vec<Library>,
    /// `num.stream.threads` of both.
    #[arg(long, default_value_t = 1)]
    threads: u32,
    /// `processing.guarantee` of both.
    #[arg(long, default_value = "at_least_once", value_parser = ["at_least_once", "exactly_once_v2"])]
    guarantee: String,
    /// `commit.interval.ms` of both. The last counts leave the cache at a commit, so this is how exact their time is.
    #[arg(long, default_value_t = 1_000)]
    commit_ms: u32,
    /// The most heap of Kafka Streams in megabytes; without it a quarter of the memory, as Java has it.
    #[arg(long)]
    heap_mb: Option<u64>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Library {
    /// Ours.
    Gracchus,
    /// Kafka Streams as it comes.
    KafkaStreams,
}

#[derive(Clone, Copy, ValueEnum)]
enum Work {
    WordCount,
    Join,
}

impl Work {
    /// The endings of the input topics.
    fn inputs(self) -> &'static [&'static str] {
        match self {
            Work::WordCount => &["lines"],
            Work::Join => &["left", "right"],
        }
    }

    /// Of each input topic, in a quick and in a full run.
    fn records(self) -> [u64; 2] {
        match self {
            Work::WordCount => [1_000_000, 2_000_000],
            Work::Join => [600_000, 1_200_000],
        }
    }
}

impl Options {
    /// With the settings, so that the ledger does not mix samples of different ones.
    fn row(&self, work: Work) -> String {
        let heap = self
            .heap_mb
            .map(|heap| format!(", heap {heap} MB"))
            .unwrap_or_default();
        let Options {
            threads,
            guarantee,
            commit_ms,
            ..
        } = self;
        format!(
            "{} (threads {threads}, {guarantee}, commit {commit_ms} ms{heap})",
            name(&work)
        )
    }

    fn heap_mb(&self) -> u64 {
        let system = rustix::system::sysinfo();
        self.heap_mb
            .unwrap_or((system.totalram * u64::from(system.mem_unit) / 4) >> 20)
    }
}

/// All turns that are left; the head of the page, and its tables.
pub(super) fn measure(run: &mut Run<'_>, options: &Options) -> Result<(String, Vec<Table>)> {
    let choice = &options.choice;
    let works = Work::value_variants()
        .iter()
        .filter(|work| choice.only.is_match(&name(*work)));
    let brokers = choice.brokers(&[Subject::GracchusPagecache]);
    let turns: Vec<(Work, Subject)> = works
        .flat_map(|work| brokers.iter().map(|broker| (*work, *broker)))
        .collect();
    for repetition in 1..=choice.repetitions() {
        for (work, broker) in &turns {
            turn(run, options, *work, *broker, repetition)?;
        }
    }
    let table = |(work, broker): &(Work, Subject)| Table {
        row: options.row(*work),
        broker: *broker,
        libraries: options.libraries.iter().map(name).collect(),
        columns: COLUMNS,
    };
    let head = format!(
        "# Our streams beside Kafka Streams\n\nWritten by `cargo xtask bench streams{}`; `bench/README.md` says how it measures. Records \
         are those of the input, in {PARTITIONS} partitions: {} lines of ten words, or {} events on each side. Kafka Streams has RocksDB, \
         its cache of 10 MB, and Java's default flags, with a heap of at most {} MB.\n",
        if choice.quick { " --quick" } else { "" },
        choice.records(Work::WordCount.records()),
        choice.records(Work::Join.records()),
        options.heap_mb()
    );
    Ok((head, turns.iter().map(table).collect()))
}

/// A broker of its own, so that what the applications leave on it goes with it.
fn turn(run: &mut Run<'_>, options: &Options, work: Work, broker: Subject, repetition: u32) -> Result<()> {
    let row = options.row(work);
    let left = run.left(
        &row,
        &in_order(&options.libraries, repetition),
        broker,
        repetition,
    );
    if left.is_empty() {
        return Ok(());
    }
    let session = run.start(broker)?;
    let trial = Trial {
        session: &session,
        options,
        work,
        applications: Cell::new(0),
    };
    let records = options.choice.records(work.records());
    let (warm_up, input) = (
        trial.fill("warm-up", records / WARM_UP_SHARE)?,
        trial.fill("input", records)?,
    );
    for library in left {
        run.sample(&row, &library, broker, repetition, || {
            let mut program = trial.start(library)?;
            trial.apply(&mut program, &warm_up).context("warming up")?;
            trial.apply(&mut program, &input)
        })?;
    }
    session.end()
}

/// Topics that are filled.
struct Input {
    stem: &'static str,
    /// Of all of them.
    records: u64,
    /// The total and the digest of the results.
    expected: Value,
}

/// One work on a broker that runs.
struct Trial<'a> {
    session: &'a Session<'a>,
    options: &'a Options,
    work: Work,
    applications: Cell<u32>,
}

impl Trial<'_> {
    fn fill(&self, stem: &'static str, records: u64) -> Result<Input> {
        for ending in self.work.inputs() {
            self.session
                .create(&format!("{stem}-{ending}"), PARTITIONS, &[])?;
        }
        let words = format!("input {} --records {records}", name(&self.work));
        Ok(Input {
            stem,
            records: records * self.work.inputs().len() as u64,
            expected: self.session.load(&words, stem, PARTITIONS, &[])?,
        })
    }

    fn start(&self, library: Library) -> Result<Program> {
        let options = self.options;
        let mut command = match library {
            Library::Gracchus => Command::new(&options.choice.ours),
            Library::KafkaStreams => {
                let mut command = Command::new(KAFKA);
                command.env("KAFKA_TOOL_HEAP", format!("{}m", options.heap_mb()));
                command.args(["own", "bench", "RivalStreams"]);
                command
            }
        };
        let state = fresh_dir(&self.session.running.dir.join("state"))?;
        // RocksDB unpacks its library there, and a program that is killed leaves it behind.
        command.env("ROCKSDB_SHAREDLIB_DIR", &state);
        command
            .args([&name(&self.work), self.session.running.bootstrap()])
            .arg(&state);
        command.args([
            &options.threads.to_string(),
            &options.guarantee,
            &options.commit_ms.to_string(),
        ]);
        Program::start(self.session, &name(&library), &mut command)
    }

    /// A new application works off an input, and ends.
    fn apply(&self, program: &mut Program, input: &Input) -> Result<Figures> {
        self.applications.set(self.applications.get() + 1);
        let application = format!("application-{}", self.applications.get());
        let results = format!("{application}-results");
        self.session.create(&results, PARTITIONS, &[])?;
        let words = format!(
            "output {} --records {}",
            name(&self.work),
            input.expected["total"]
        );
        let mut judge = Program::start(
            self.session,
            "results",
            &mut self.session.command(&words, &results, PARTITIONS, &[]),
        )?;
        // Nobody pays for writing back what others left.
        rustix::fs::sync();
        program.tell(&format!("{application} {}", input.stem))?;
        program.answer(STEP_MAX)?;
        let (begin, before) = (Instant::now(), program.cpu(self.session)?);
        let patience = RESULTS_MAX + Duration::from_secs(input.records / RECORDS_A_SECOND_MIN);
        while judge.listen(Duration::from_secs(1))?.is_none() {
            program.listen(Duration::ZERO)?;
            if begin.elapsed() > patience {
                // It ends with how far it has come.
                judge.tell("end")?;
            }
        }
        let (seconds, cpu) = (
            begin.elapsed().as_secs_f64(),
            program.cpu_since(self.session, before)?,
        );
        let peak = peak_resident_mb(program.pid());
        program.tell("end")?;
        program.answer(STEP_MAX)?;
        judge.tell("end")?;
        let found = judge.answer(STEP_MAX)?;
        ensure!(
            found == input.expected,
            "the results are {found}, and must be {}",
            input.expected
        );
        let records = input.records as f64;
        Ok(named([
            ("records/s", records / seconds),
            ("seconds", seconds),
            (CPU, cpu.library * 1e6 / records),
            (BROKER_CPU, cpu.broker * 1e6 / records),
            ("peak resident MB", peak),
        ]))
    }
}
