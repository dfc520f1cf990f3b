//! The fuzz campaign: runs each target in slices, up to a number of executions or an amount of CPU time.

use crate::ledger::Ledger;
use crate::run::{root, run};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// An amount of fuzzing. As a limit, whichever is reached first ends the run.
#[derive(Clone, Copy, Debug)]
struct Amount {
    runs: u64,
    /// CPU time, so that a busy machine does not shorten a campaign.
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
    let ledger = Ledger::open("fuzz")?;
    let targets = if chosen.is_empty() { &all } else { &chosen };
    if !root().join("fuzz/corpus/request").exists() && !targets.iter().all(|it| own_seeds(it).exists()) {
        run(nightly("run --quiet --bin seeds").current_dir(root().join("fuzz")))?;
    }
    targets
        .iter()
        .try_for_each(|target| fuzz_target(&ledger, target, limit))
}

fn fuzz_target(ledger: &Ledger, target: &str, limit: Amount) -> Result<()> {
    let time = format!("{target} seconds");
    let mut done = Amount {
        runs: ledger.total(target),
        seconds: ledger.total(&time),
    };
    let figures = |done: Amount| format!("{} executions in {} s of CPU time", done.runs, done.seconds);
    // The build is not part of the time.
    run(&mut cargo_fuzz("build", target))?;
    while let Some(slice) = next_slice(done, limit) {
        let result = measure(&mut slice_command(target, slice, done.runs)?);
        if result.is_err() {
            ledger.note(target, false, &figures(done))?;
        }
        let used = result.with_context(|| format!("{target} failed: see fuzz/artifacts/{target}"))?;
        ledger.note_progress(target, &used.runs.to_string())?;
        ledger.note_progress(&time, &used.seconds.to_string())?;
        done.runs += used.runs;
        done.seconds += used.seconds;
    }
    println!("{target}: {}, clean", figures(done));
    ledger.note(target, true, &figures(done))
}

fn next_slice(done: Amount, limit: Amount) -> Option<Amount> {
    (done.runs < limit.runs && done.seconds < limit.seconds).then(|| Amount {
        runs: SLICE.runs.min(limit.runs - done.runs),
        // A shorter slice would do little but load the corpus.
        seconds: (limit.seconds - done.seconds).clamp(60, SLICE.seconds),
    })
}

/// Runs libFuzzer, passes on its log, and returns how much it did.
fn measure(fuzzer: &mut Command) -> Result<Amount> {
    const TICKS_PER_SECOND: u64 = 100;
    let (before, mut runs) = (child_cpu_ticks()?, None);
    let mut child = fuzzer.stderr(Stdio::piped()).spawn()?;
    for line in BufReader::new(child.stderr.take().context("no log")?).split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        eprintln!("{line}");
        if let Some(count) = line.strip_prefix("stat::number_of_executed_units:") {
            runs = count.trim().parse().ok();
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "the fuzzer ended with {status}");
    Ok(Amount {
        runs: runs.context("the fuzzer printed no statistics")?,
        seconds: (child_cpu_ticks()? - before) / TICKS_PER_SECOND,
    })
}

/// The user and system time of the descendants that have exited: fields 16 and 17.
fn child_cpu_ticks() -> Result<u64> {
    let stat = fs::read_to_string("/proc/self/stat").context("cannot read /proc/self/stat")?;
    let (_, fields) = stat.rsplit_once(") ").context("malformed /proc/self/stat")?;
    fields
        .split(' ')
        .skip(13)
        .take(2)
        .map(|it| Ok(it.parse::<u64>()?))
        .sum()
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

fn cargo_fuzz(action: &str, target: &str) -> Command {
    let mut command = nightly(&format!("fuzz {action} {target} --codegen-units 16 --sanitizer"));
    command.arg(if is_safe_code(target) { "leak" } else { "address" });
    if target == "handlers" {
        command.args(["--features", "broker"]);
    }
    command
}

/// A slice fails on a panic, on more than 256 MiB, or on an input that takes five seconds.
fn slice_command(target: &str, slice: Amount, seed: u64) -> Result<Command> {
    // A node's threads free what another execution allocated, which would start a leak check after each. Hit counts vary
    // between executions of the handlers, and in the security targets they favor inputs with more rounds of hashing.
    let tuning: &[&str] = if is_safe_code(target) {
        &["-detect_leaks=0", "-entropic=0", "-use_counters=0"]
    } else {
        &["-detect_leaks=1"]
    };
    // A store may ask for a second of hashing, which instrumentation multiplies.
    let timeout = if target == "stores" { 120 } else { 5 };
    // New inputs go into the first directory.
    let corpus = root().join("fuzz/corpus").join(target);
    fs::create_dir_all(&corpus)?;
    let mut command = cargo_fuzz("run", target);
    command
        .arg(corpus)
        .args(Some(own_seeds(target)).filter(|seeds| seeds.exists()))
        // The quarantine counts towards the memory limit, and allocation traces take a third of the time.
        .env("ASAN_OPTIONS", "quarantine_size_mb=16:malloc_context_size=1")
        .env("LSAN_OPTIONS", "malloc_context_size=1")
        .args([
            "--",
            "-rss_limit_mb=256",
            "-malloc_limit_mb=256",
            "-print_final_stats=1",
        ])
        .args(tuning)
        .arg(format!("-timeout={timeout}"))
        .arg(format!("-runs={}", slice.runs))
        .arg(format!("-max_total_time={}", slice.seconds))
        .arg(format!("-seed={}", seed % 1_000_000_007 + 1));
    Ok(command)
}

/// A cargo of the nightly toolchain: called by its plain name, so that `+nightly` reaches rustup.
fn nightly(arguments: &str) -> Command {
    let mut command = Command::new("cargo");
    command
        .current_dir(root())
        .env_remove("RUSTUP_TOOLCHAIN")
        .env_remove("CARGO")
        .arg("+nightly")
        .args(arguments.split_whitespace());
    command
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
    }
}
