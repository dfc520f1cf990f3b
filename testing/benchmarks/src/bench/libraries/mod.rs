//! Our libraries beside their rivals: `bench client` and `bench streams`.
//!
//! Each library has a small program that does a round for each line it is told and answers with a line of JSON. What it
//! and the broker use is read from outside between two such lines, so the meter is the same for all. In the ledger a
//! sample's row is `ROW/LIBRARY`.

mod client;
mod program;
mod streams;
mod table;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Subcommand, ValueEnum};
use regex::Regex;

use super::ledger::{Figures, Ledger, Sample};
use super::session::{self, Session};
use super::subject::Subject;
use super::{ATTEMPTS_MAX, Bench, large, quietly, report, results, touch_memory};
use table::Table;

const PEERS: &str = harness::peer!("/bench");
const REPETITIONS: u32 = 3;

/// Which library is measured.
#[derive(Subcommand)]
pub(crate) enum Library {
    /// Our client beside librdkafka, the crate `rdkafka`, franz-go and Java's.
    Client(client::Options),
    /// Our streams beside Kafka Streams.
    Streams(streams::Options),
}

/// What both take.
#[derive(Args)]
struct Choice {
    /// Only rows whose name matches.
    #[arg(long, default_value = ".", value_name = "REGEX")]
    only: Regex,
    /// Which brokers, separated by commas. The default: gracchus-pagecache, and for clients also kafka and ceiling.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    brokers: Vec<Subject>,
    /// Samples of each row, broker and library: 3, or 1 with `--quick`.
    #[arg(long)]
    repetitions: Option<u32>,
    /// Fewer records, no ledger, nothing measured twice: a look at where things stand.
    #[arg(long)]
    quick: bool,
    /// Take so many percent of the records, to see whether everything works.
    #[arg(long, default_value_t = 100, requires = "quick", value_parser = clap::value_parser!(u64).range(1..=100))]
    percent: u64,
    /// Our program: the example `load` of the client, or `bench` of streams.
    #[arg(long, value_name = "PATH")]
    ours: PathBuf,
    /// Where `load` and `ceiling` are.
    #[arg(long, default_value = "bench/target/release", value_name = "DIR")]
    tools: PathBuf,
    /// Where samples are kept.
    #[arg(long, default_value = "campaigns/bench-libraries.jsonl", value_name = "FILE")]
    ledger: PathBuf,
    /// Write the tables and goals to this page too.
    #[arg(long, value_name = "FILE")]
    page: Option<PathBuf>,
}

impl Choice {
    fn brokers(&self, usual: &[Subject]) -> Vec<Subject> {
        if self.brokers.is_empty() {
            usual.to_vec()
        } else {
            self.brokers.clone()
        }
    }

    fn repetitions(&self) -> u32 {
        self.repetitions
            .unwrap_or(if self.quick { 1 } else { REPETITIONS })
    }

    /// The records of this run, of those of a quick and of a full one.
    fn records(&self, [quick, full]: [u64; 2]) -> u64 {
        if self.quick {
            quick * self.percent / 100
        } else {
            full
        }
    }
}

/// A run, and what it has found so far.
struct Run<'a> {
    bench: &'a Bench,
    choice: &'a Choice,
    ledger: Ledger,
    all_well: bool,
}

/// Measures, and prints what came of it; whether everything could be measured.
pub(super) fn run(binary: &Path, work: &Path, library: &Library) -> Result<bool> {
    let choice = match library {
        Library::Client(options) => &options.choice,
        Library::Streams(options) => &options.choice,
    };
    std::fs::create_dir_all(work.join("bench"))?;
    let bench = Bench {
        previous: None,
        binary: binary.to_owned(),
        tools: choice.tools.clone(),
        home: work.canonicalize()?.join("bench"),
        attempts_max: if choice.quick { 1 } else { ATTEMPTS_MAX },
        gigabytes: 0.0,
        is_quick: choice.quick,
        stock: large::Stock::default(),
    };
    let mut programs = vec![binary.to_owned(), choice.ours.clone(), choice.tools.join("load")];
    programs.extend(
        ["franz.go", "RivalClient.java", "RivalStreams.java"].map(|file| Path::new(PEERS).join(file)),
    );
    let mut run = Run {
        bench: &bench,
        choice,
        ledger: Ledger::open(&choice.ledger, &programs, choice.quick)?,
        all_well: true,
    };
    if choice.percent == 100 {
        touch_memory();
    }
    let (mut page, tables) = match library {
        Library::Client(options) => client::measure(&mut run, options)?,
        Library::Streams(options) => streams::measure(&mut run, options)?,
    };
    ensure!(!tables.is_empty(), "no row matches `{}`", choice.only);
    let mut results = results::with_machine(&bench, run.ledger.samples())?;
    results
        .machine
        .retain(|name, _| !["clients", "Tansu"].contains(&name.as_str()));
    table::write(&mut page, &results, &tables);
    report::machine(&mut page, &results);
    print!("\n{page}");
    if let Some(file) = &choice.page {
        std::fs::write(file, page).with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(run.all_well)
}

impl<'a> Run<'a> {
    /// A fresh broker that is warm.
    fn start(&self, broker: Subject) -> Result<Session<'a>> {
        let running = broker
            .start(self.bench, &[])
            .with_context(|| format!("starting {broker}"))?;
        let records = broker.warm_up_records();
        session::warm_up(self.bench, running, self.choice.records([records, records]))
    }

    /// Those of the libraries that the ledger has no sample of.
    fn left<L: ValueEnum>(&self, row: &str, libraries: &[L], broker: Subject, repetition: u32) -> Vec<L> {
        let is_left = |library: &&L| {
            !self
                .ledger
                .has(&cell(row, &name(*library)), broker, repetition, None)
        };
        libraries.iter().filter(is_left).cloned().collect()
    }

    /// Takes a sample and keeps it.
    fn sample(
        &mut self,
        row: &str,
        library: &impl ValueEnum,
        broker: Subject,
        repetition: u32,
        measurement: impl FnMut() -> Result<Figures>,
    ) -> Result<()> {
        let outcome = quietly(self.bench, measurement);
        self.all_well &= outcome.is_ok();
        let sample = Sample::new(&cell(row, &name(library)), broker, repetition, outcome);
        println!("{sample}");
        self.ledger.append(sample)
    }
}

/// The row of a library's samples in the ledger.
fn cell(row: &str, library: &str) -> String {
    format!("{row}/{library}")
}

/// As on the command line.
fn name(library: &impl ValueEnum) -> String {
    library
        .to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}
