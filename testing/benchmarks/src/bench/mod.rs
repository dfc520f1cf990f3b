//! The benchmark: every broker under the same workloads in one run, interleaved, and what came of the goals.
//!
//! A turn is one broker on a fresh directory: it warms up, and takes the rows one after the other, each on a topic of its
//! own that is deleted before the next. Each measured sample goes at once into a ledger, so that a run may be cut
//! anywhere and goes on where it stopped. Load and ceiling come from the workspace `bench/`.

mod cluster;
mod compare;
mod coordinated;
mod disk;
mod failover;
mod goals;
mod java;
mod large;
mod ledger;
mod libraries;
mod mixed;
mod plot;
pub(crate) mod process;
mod replicas;
mod report;
mod results;
mod rows;
mod session;
mod solo;
mod subject;
mod tls;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use clap::builder::ArgPredicate;
use regex::Regex;

use ledger::{Figures, Ledger, Sample};
use rows::{ROWS, Row, Work};
use session::Session;
use subject::Subject;

/// A sample during which strangers took more of the machine than this share is measured again, twice at most.
const STRANGERS_MAX: f64 = 0.05;
const ATTEMPTS_MAX: u32 = 3;
/// More than one row of one broker needs.
const TOUCHED_BYTES: usize = 2 << 30;

/// What is measured, and what is written.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Options {
    /// Measure a library of ours, not brokers.
    #[command(subcommand)]
    library: Option<libraries::Library>,
    /// Only rows whose name matches.
    #[arg(long, default_value = ".", value_name = "REGEX")]
    only: Regex,
    /// Measure the rows of docs/performance.md three times, and write that page to FILE.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "docs/performance.md")]
    #[arg(conflicts_with_all = ["publish", "report", "excerpt"])]
    compare: Option<PathBuf>,
    /// The binary of an earlier build, for the brokers previous-durable and previous-pagecache.
    #[arg(long, value_name = "PATH")]
    previous: Option<PathBuf>,
    /// What the page calls that build; by default its path.
    #[arg(long, value_name = "NAME")]
    previous_name: Option<String>,
    /// Which brokers, separated by commas.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    brokers: Vec<Subject>,
    /// Samples of each row and broker.
    #[arg(
        long,
        default_value_t = 5,
        default_value_if("compare", ArgPredicate::IsPresent, "3")
    )]
    repetitions: u32,
    /// The size of the logs in the rows `compaction` and `start-10000`.
    #[arg(long, default_value_t = 10.0)]
    gigabytes: f64,
    /// Begin no turn after so many minutes; the next run goes on.
    #[arg(long)]
    minutes: Option<u64>,
    /// Where samples are kept.
    #[arg(long, default_value = "campaigns/bench.jsonl", value_name = "FILE")]
    ledger: PathBuf,
    /// Neither read nor write the ledger, and measure nothing twice: a look at where things stand. The row
    /// `replicas-30000` has a tenth of its size then.
    #[arg(long)]
    quick: bool,
    /// Where `load` and `ceiling` are.
    #[arg(long, default_value = "bench/target/release", value_name = "DIR")]
    tools: PathBuf,
    /// Measure nothing; make the result file from the ledger.
    #[arg(long)]
    publish: bool,
    /// Measure nothing; make the page and its plots from the result file.
    #[arg(long)]
    report: bool,
    /// The page; results and plots are in the folder of its name beside it.
    #[arg(long, default_value = "target/bench/performance.md", value_name = "FILE")]
    page: PathBuf,
    /// Write the rows that `--only` names, and their goals, to this file; also with `--quick`.
    #[arg(long, value_name = "FILE")]
    excerpt: Option<PathBuf>,
}

/// What a run needs to start brokers and loads.
struct Bench {
    binary: PathBuf,
    previous: Option<PathBuf>,
    tools: PathBuf,
    home: PathBuf,
    /// How often a sample is taken at most when strangers disturb it.
    attempts_max: u32,
    gigabytes: f64,
    /// Whether a look is enough.
    is_quick: bool,
    stock: large::Stock,
}

/// Measures, publishes or reports.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    if let Some(library) = &options.library {
        return libraries::run(binary, work, library);
    }
    if options.report {
        return report::write(&options.page).map(|()| true);
    }
    std::fs::create_dir_all(work)?;
    let bench = Bench {
        binary: binary.to_owned(),
        previous: options.previous.clone(),
        tools: options.tools.clone(),
        home: work.canonicalize()?.join("bench"),
        // The page takes medians instead, so that its run has a fixed length.
        attempts_max: if options.quick || options.compare.is_some() {
            1
        } else {
            ATTEMPTS_MAX
        },
        gigabytes: options.gigabytes,
        is_quick: options.quick,
        stock: large::Stock::default(),
    };
    let binaries = [
        binary.to_owned(),
        options.tools.join("ceiling"),
        options.tools.join("load"),
    ];
    let binaries: Vec<PathBuf> = binaries.into_iter().chain(options.previous.clone()).collect();
    let mut ledger = Ledger::open(&options.ledger, &binaries, options.quick)?;
    if !options.publish {
        let finished = measure(&bench, options, &mut ledger)?;
        print!("{}", report::text(&results::collect(ledger.samples())));
        if let Some(page) = &options.excerpt {
            let mut samples = ledger.samples().to_vec();
            samples.retain(|sample| options.only.is_match(&sample.row));
            let results = results::with_machine(&bench, &samples)?;
            std::fs::write(page, report::excerpt(&results, page, options.only.as_str()))?;
        }
        if let Some(page) = options.compare.as_ref().filter(|_| finished) {
            let results = results::with_machine(&bench, ledger.samples())?;
            let path = options.previous.as_deref().and_then(Path::to_str);
            let previous = path.map(|path| options.previous_name.as_deref().unwrap_or(path));
            std::fs::write(page, compare::page(&results, previous))?;
        }
        return Ok(finished);
    }
    results::publish(&bench, ledger.samples(), &options.page)?;
    report::write(&options.page).map(|()| true)
}

/// All turns that are left; whether everything was measured.
fn measure(bench: &Bench, options: &Options, ledger: &mut Ledger) -> Result<bool> {
    let begin = Instant::now();
    let chosen = |subject: &Subject| match &options.brokers[..] {
        [] if subject.successor().is_some() && options.previous.is_none() => false,
        [] => options.compare.is_none() || compare::BROKERS.contains(subject),
        brokers => brokers.contains(subject),
    };
    let subjects: Vec<Subject> = Subject::ALL.into_iter().filter(chosen).collect();
    let rows: Vec<&Row> = ROWS
        .iter()
        .filter(|row| options.only.is_match(row.name))
        .filter(|row| options.compare.is_none() || compare::has_row(row.name))
        .collect();
    if rows.is_empty() {
        let names: Vec<&str> = ROWS.iter().map(|row| row.name).collect();
        bail!("no such row; there are {}", names.join(", "));
    }
    let mut all_well = true;
    let mut is_first = true;
    for repetition in 1..=options.repetitions {
        for subject in &in_order(&subjects, repetition) {
            let left: Vec<&Row> = rows
                .iter()
                .copied()
                .filter(|row| row.concerns(*subject) && repetition <= row.repetitions_max(*subject))
                .filter(|row| options.compare.is_none() || compare::has_cell(row.name, *subject))
                .filter(|row| !ledger.has(row.name, *subject, repetition, subject.refuses(row)))
                .collect();
            if left.is_empty() {
                continue;
            }
            if options
                .minutes
                .is_some_and(|most| begin.elapsed() > Duration::from_secs(most * 60))
            {
                println!("the time is up; the next run goes on with repetition {repetition} of {subject}");
                return Ok(false);
            }
            if std::mem::take(&mut is_first) {
                touch_memory();
            }
            all_well &= turn(bench, *subject, repetition, &left, ledger)?;
        }
    }
    Ok(all_well)
}

/// Who comes after whom in a repetition: another one begins each time, so that nobody always finds the machine rested.
fn in_order<T: Clone>(subjects: &[T], repetition: u32) -> Vec<T> {
    let mut order = subjects.to_vec();
    order.rotate_left((repetition as usize).saturating_sub(1) % subjects.len().max(1));
    order
}

/// Has the host back memory before the first turn needs it: a page that it has not backed costs several times more.
fn touch_memory() {
    drop(std::hint::black_box(vec![1_u8; TOUCHED_BYTES]));
}

/// One broker takes the rows that are left to it; whether all of them could be measured.
fn turn(
    bench: &Bench,
    subject: Subject,
    repetition: u32,
    rows: &[&Row],
    ledger: &mut Ledger,
) -> Result<bool> {
    let mut all_well = true;
    let mut note = |row: &Row, outcome: Result<(Figures, f64)>| -> Result<()> {
        let sample = Sample::new(row.name, subject, repetition, outcome);
        all_well &= sample.note.as_deref() == subject.refuses(row);
        println!("{sample}");
        ledger.append(sample)
    };
    let on_three: Starter = |subject, bench| subject.start_three(bench);
    let on_one: Starter = |subject, bench| subject.start(bench, coordinated::SETTINGS);
    let shared = rows.iter().filter(|row| !matches!(row.work, Work::Solo(_)));
    let (three, one): (Vec<&Row>, Vec<&Row>) = shared.partition(|row| matches!(row.work, Work::OnThree(_)));
    for (shared, start) in [(one, on_one), (three, on_three)] {
        if shared.is_empty() {
            continue;
        }
        let mut session = start_warm(bench, subject, start)?;
        for row in shared {
            if let Some(reason) = subject.refuses(row) {
                note(row, Err(anyhow::anyhow!("{reason}")))?;
                continue;
            }
            let outcome = quietly(bench, || session.measure(row));
            note(row, outcome)?;
            if !session.is_alive() {
                session = start_warm(bench, subject, start)?;
            }
        }
        session.end()?;
    }
    for row in rows {
        let Work::Solo(work) = row.work else {
            continue;
        };
        note(row, quietly(bench, || work(bench, subject)))?;
    }
    Ok(all_well)
}

type Starter = fn(Subject, &Bench) -> Result<subject::Running>;

fn start_warm(bench: &Bench, subject: Subject, start: Starter) -> Result<Session<'_>> {
    let running = start(subject, bench).with_context(|| format!("starting {subject}"))?;
    session::warm_up(bench, running, subject.warm_up_records())
}

/// A measurement, repeated while strangers disturb it; with the share that strangers took in the one that counts.
fn quietly(bench: &Bench, mut measurement: impl FnMut() -> Result<Figures>) -> Result<(Figures, f64)> {
    let mut best: Option<(Figures, f64)> = None;
    for _ in 0..bench.attempts_max {
        let before = process::Machine::now()?;
        let figures = measurement()?;
        let strangers = process::Machine::now()?.strangers_since(&before);
        if best.as_ref().is_none_or(|(_, least)| strangers < *least) {
            best = Some((figures, strangers));
        }
        if strangers <= STRANGERS_MAX {
            break;
        }
    }
    best.context("at least one attempt was made")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_repetition_begins_with_another_broker() {
        let all = [Subject::GracchusDurable, Subject::Ceiling, Subject::Kafka];
        let firsts: Vec<Subject> = (1..=4).map(|repetition| in_order(&all, repetition)[0]).collect();
        assert_eq!(
            firsts,
            [
                Subject::GracchusDurable,
                Subject::Ceiling,
                Subject::Kafka,
                Subject::GracchusDurable
            ]
        );
        assert_eq!(
            in_order(&all, 2),
            [Subject::Ceiling, Subject::Kafka, Subject::GracchusDurable]
        );
        assert!(in_order::<Subject>(&[], 2).is_empty());
    }
}
