//! The fuzz campaign: runs each target in slices, up to a number of executions or an amount of CPU time.

use crate::ledger::Ledger;
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

/// An amount of fuzzing. As a limit, whichever is reached first ends the run.
#[derive(Clone, Copy, Debug)]
struct Amount {
    runs: u64,
    /// A campaign counts CPU time, so that a busy machine does not shorten it. A slice is limited by wall time.
    seconds: u64,
}

const DEFAULT_LIMIT: Amount = Amount {
    runs: 1_000_000,
    seconds: u64::MAX,
};
/// The most that an interruption can cost.
const SLICE: Amount = Amount {
    runs: 1_000_000,
    seconds: 300,
};

/// Fuzzes the named targets, or all, continuing from what this commit has already run.
pub(crate) fn fuzz(arguments: &[String]) -> Result<()> {
    let (mut limit, mut chosen) = (DEFAULT_LIMIT, Vec::new());
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        let mut number = || {
            words
                .next()
                .and_then(|n| n.parse::<u64>().ok())
                .with_context(|| format!("{word} needs a number"))
        };
        match word.as_str() {
            "--runs" => limit.runs = number()?,
            "--minutes" => limit.seconds = number()?.saturating_mul(60),
            target => chosen.push(target.to_owned()),
        }
    }
    let all = all_targets()?;
    if let Some(unknown) = chosen.iter().find(|target| !all.contains(target)) {
        bail!("no fuzz target {unknown}; there are {}", all.join(", "));
    }
    let targets = if chosen.is_empty() { &all } else { &chosen };
    if !targets.iter().all(|it| own_seeds(it).exists()) {
        run(cargo("run --quiet --bin seeds").current_dir(root().join("fuzz")))?;
    }
    targets.iter().try_for_each(|target| fuzz_target(target, limit))
}

fn fuzz_target(target: &str, limit: Amount) -> Result<()> {
    // The tree may have changed while the previous target ran.
    let ledger = Ledger::open("fuzz")?;
    let time = format!("{target} seconds");
    let mut done = Amount {
        runs: ledger.total(target),
        seconds: ledger.total(&time),
    };
    let figures = |done: Amount| format!("{} executions in {} s of CPU time", done.runs, done.seconds);
    // A private binary, so that neither a later build nor its code is credited to this commit.
    let directory = tempfile::tempdir()?;
    let binary = directory.path().join(target);
    fs::copy(build(target)?, &binary)?;
    let found = |done: Amount, error: anyhow::Error| {
        ledger.note(target, false, &figures(done))?;
        Err(error.context(format!("{target} failed: see fuzz/artifacts/{target}")))
    };
    let findings = files(&subdirectory("artifacts", target)?)?;
    if !findings.is_empty()
        && let Err(error) = run(fuzzer(&binary, target)?.args(findings))
    {
        return found(done, error);
    }
    while let Some(slice) = next_slice(done, limit) {
        let used = match measure(&mut slice_command(&binary, target, slice, done.runs)?) {
            Ok(used) => used,
            Err(error) => return found(done, error),
        };
        ensure!(
            used.runs > 0,
            "{target} spent a whole slice on loading its corpus"
        );
        ledger.note_progress(target, &used.runs.to_string())?;
        ledger.note_progress(&time, &used.seconds.to_string())?;
        done.runs += used.runs;
        done.seconds += used.seconds;
    }
    println!("{target}: {}, clean", figures(done));
    if done.runs > 0 {
        ledger.note(target, true, &figures(done))?;
    }
    Ok(())
}

fn next_slice(done: Amount, limit: Amount) -> Option<Amount> {
    (done.runs < limit.runs && done.seconds < limit.seconds).then(|| Amount {
        runs: SLICE.runs.min(limit.runs - done.runs),
        // A shorter slice would do little but load the corpus.
        seconds: (limit.seconds - done.seconds).clamp(60, SLICE.seconds),
    })
}

/// Runs libFuzzer, passes on its log, and returns what it did. Loading the corpus does not count as executions.
fn measure(fuzzer: &mut Command) -> Result<Amount> {
    const TICKS_PER_SECOND: u64 = 100;
    let ticks = || child_cpu_ticks(&fs::read_to_string("/proc/self/stat").ok()?);
    let (began, before) = (Instant::now(), ticks());
    let (mut loaded, mut runs) = (0, None);
    let mut child = fuzzer.stderr(Stdio::piped()).spawn()?;
    for line in BufReader::new(child.stderr.take().context("no log")?).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        eprintln!("{line}");
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            [count, "INITED", ..] => loaded = count.trim_start_matches('#').parse().unwrap_or(loaded),
            ["stat::number_of_executed_units:", count] => runs = count.parse::<u64>().ok(),
            _ => {}
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "the fuzzer ended with {status}");
    Ok(Amount {
        runs: runs
            .context("the fuzzer printed no statistics")?
            .saturating_sub(loaded),
        seconds: match (before, ticks()) {
            (Some(before), Some(after)) => (after - before) / TICKS_PER_SECOND,
            // Only Linux has the file.
            _ => began.elapsed().as_secs(),
        },
    })
}

/// The user and system time of the descendants that have exited: fields 16 and 17 of a `stat` file.
fn child_cpu_ticks(stat: &str) -> Option<u64> {
    let (_, fields) = stat.rsplit_once(") ")?;
    fields
        .split(' ')
        .skip(13)
        .take(2)
        .map(|it| it.parse::<u64>().ok())
        .sum()
}

fn subdirectory(kind: &str, target: &str) -> Result<PathBuf> {
    let directory = root().join("fuzz").join(kind).join(target);
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect()
}

/// The committed seeds, which the security targets have. `fuzz/seeds.rs` generates the others'.
fn own_seeds(target: &str) -> PathBuf {
    root().join("fuzz/seeds").join(target)
}

/// Safe code needs a sanitizer only to count its allocations. The codecs in C have a target of their own.
fn is_safe_code(target: &str) -> bool {
    target == "handlers" || own_seeds(target).exists()
}

fn all_targets() -> Result<Vec<String>> {
    let mut targets = Vec::new();
    for entry in fs::read_dir(root().join("fuzz/fuzz_targets")).context("no fuzz targets")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        targets.extend(name.strip_suffix(".rs").map(str::to_owned));
    }
    targets.sort();
    Ok(targets)
}

/// Builds a target and returns its binary.
fn build(target: &str) -> Result<PathBuf> {
    let version = output(&mut cargo("-vV"))?;
    let host = version
        .lines()
        .find_map(|it| it.strip_prefix("host: "))
        .context("cargo names no host")?;
    let directory = root().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or("fuzz/target".into()));
    let mut command = cargo(&format!(
        "fuzz build {target} --target {host} --codegen-units 16 --sanitizer"
    ));
    command.arg(if is_safe_code(target) { "leak" } else { "address" });
    // The sanitizers are unstable. An installed nightly may be older than the Rust that the crates require.
    command.env("RUSTC_BOOTSTRAP", "1");
    if target == "handlers" {
        command.args(["--features", "broker"]);
    }
    run(command.arg("--target-dir").arg(&directory))?;
    Ok(directory.join(host).join("release").join(target))
}

/// It fails on a panic, on more than 256 MiB, or on an input that takes five seconds.
fn fuzzer(binary: &Path, target: &str) -> Result<Command> {
    // A node's threads free what another execution allocated, which would start a leak check after each. Hit counts vary
    // between executions of the handlers, and in the security targets they favor inputs with more rounds of hashing.
    let tuning: &[&str] = if is_safe_code(target) {
        &["-detect_leaks=0", "-entropic=0", "-use_counters=0"]
    } else {
        &["-detect_leaks=1"]
    };
    // A store may ask for a second of hashing, which instrumentation multiplies.
    let timeout = if target == "stores" { 120 } else { 5 };
    let mut command = Command::new(binary);
    command
        // The quarantine counts towards the memory limit, and allocation traces take a third of the time.
        .env(
            "ASAN_OPTIONS",
            "quarantine_size_mb=16:malloc_context_size=1:detect_odr_violation=0",
        )
        .env("LSAN_OPTIONS", "malloc_context_size=1")
        .args([
            "-rss_limit_mb=256",
            "-malloc_limit_mb=256",
            "-print_final_stats=1",
        ])
        .args(tuning)
        .arg(format!("-timeout={timeout}"))
        .arg(format!(
            "-artifact_prefix={}/",
            subdirectory("artifacts", target)?.display()
        ));
    Ok(command)
}

fn slice_command(binary: &Path, target: &str, slice: Amount, seed: u64) -> Result<Command> {
    // New inputs go into the first directory.
    let mut corpus = vec![subdirectory("corpus", target)?];
    corpus.extend(Some(own_seeds(target)).filter(|seeds| seeds.exists()));
    // `-runs` includes the corpus, and a leak check runs an input again.
    let mut runs = slice.runs + 2;
    for directory in &corpus {
        runs += 2 * files(directory)?.len() as u64;
    }
    let mut command = fuzzer(binary, target)?;
    command
        .args(corpus)
        .arg(format!("-runs={runs}"))
        .arg(format!("-max_total_time={}", slice.seconds))
        .arg(format!("-seed={}", seed % 1_000_000_007 + 1));
    Ok(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_limit_bounds_a_slice_and_ends_the_campaign() {
        let limit = Amount {
            runs: 10_000_000,
            seconds: 1800,
        };
        let next =
            |runs, seconds| next_slice(Amount { runs, seconds }, limit).map(|it| (it.runs, it.seconds));
        assert_eq!(next(0, 0), Some((SLICE.runs, SLICE.seconds)));
        assert_eq!(next(9_999_990, 1700), Some((10, 100)));
        assert_eq!(next(10_000_001, 5), None);
        assert_eq!(next(5, 1800), None);
    }

    #[test]
    fn a_slice_counts_the_executions_that_a_successful_fuzzer_reports() {
        let runs = |script: &str| {
            measure(Command::new("sh").args(["-c", script]))
                .ok()
                .map(|it| it.runs)
        };
        let report = "printf '\\377\\nstat::number_of_executed_units: 17\\n' >&2";
        assert_eq!(runs(report), Some(17));
        assert_eq!(runs(&format!("{report}; exit 1")), None);
        assert_eq!(runs("true"), None);
        assert_eq!(runs(&format!("echo '#5 INITED cov: 9' >&2; {report}")), Some(12));
    }

    #[test]
    fn cpu_time_is_that_of_the_children() {
        let stat = "1 (a) b) S 4 5 6 7 8 9 10 11 12 13 14 15 1600 17 18";
        assert_eq!(child_cpu_ticks(stat), Some(1617));
    }
}
