//! Campaigns: long runs that find what tests do not, each resumable, each with a row in its ledger.

use crate::build::{self, JUDGED, target_dir};
use crate::ledger::{Ledger, RESULTS, commit};
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The campaigns that judge the built binary from outside, by foreign clients or by faults.
pub(crate) const JUDGES: [&str; 24] = [
    "conformance",
    "crash",
    "chaos",
    "starvation",
    "soak",
    "operations",
    "scrub",
    "crowds",
    "growth",
    "tiered",
    "differ",
    "rolling",
    "upgrade",
    "exactly-once",
    "smoke",
    "scenarios",
    "security",
    "interop",
    "mixed",
    "move",
    "zookeeper",
    "mirror",
    "files",
    "import",
];

/// One of [`JUDGES`], for an optimised build.
pub(crate) fn conformance(campaign: &str, arguments: &[String]) -> Result<()> {
    let mut command = judge(&build::judged()?);
    if matches!(campaign, "rolling" | "operations") {
        // Ours is one of the clients.
        run(cargo(JUDGED).args(["--package", "gracchus-client", "--example", "rolling"]))?;
    }
    if matches!(campaign, "exactly-once" | "smoke") {
        let examples = "--package gracchus-streams --example counter --example smoke";
        run(cargo(JUDGED).args(examples.split(' ')))?;
    }
    command.current_dir(root());
    if campaign == "conformance" {
        command.args(["suites", "--results", RESULTS, "--commit", &commit()?]);
    } else {
        command.arg(campaign);
    }
    if campaign == "scenarios" {
        command.arg("--tests").arg(build_scenarios()?);
    }
    command.args(arguments);
    if campaign == "conformance" && arguments.iter().any(|word| word == "--only") {
        // Single tests have their rows in RESULTS.
        return run(&mut command);
    }
    Ledger::open(campaign)?.run(&mut command, arguments)
}

/// Builds the scenarios of the client; where they are. Only cargo knows the name of a test binary.
fn build_scenarios() -> Result<String> {
    let mut build = cargo(JUDGED);
    build.args(["--package", "gracchus-client", "--test", "scenarios"]);
    let messages = output(build.arg("--message-format=json-render-diagnostics"))?;
    let built = messages.lines().find_map(|line| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        let path = message["executable"].as_str()?;
        (message["target"]["name"] == "scenarios").then(|| path.to_owned())
    });
    built.context("cargo names no binary of the scenarios")
}

/// The benchmark: builds what is measured and what measures, unless the arguments bring it along.
pub(crate) fn bench(arguments: &[String]) -> Result<()> {
    let brings = |flag: &str| arguments.iter().any(|word| word.split('=').next() == Some(flag));
    let mut command = cargo("run --quiet --release --locked --package gracchus-conformance -- bench");
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        command.arg(word);
        if let Some(previous) = (word == "--previous").then(|| words.next()).flatten() {
            command.arg(previous_build(previous)?);
            if !Path::new(previous).is_file() {
                command.args(["--previous-name", previous]);
            }
        }
    }
    let example = match arguments.first().map(String::as_str) {
        Some("client") => Some(("gracchus-client", "load")),
        Some("streams") => Some(("gracchus-streams", "bench")),
        _ => None,
    };
    if let Some((package, example)) = example.filter(|_| !brings("--ours")) {
        run(cargo("build --release --locked").args(["--package", package, "--example", example]))?;
        command
            .arg("--ours")
            .arg(target_dir().join("release/examples").join(example));
    }
    if !brings("--report") && !brings("--binary") {
        run(&mut cargo("build --release --locked --package gracchus-cli"))?;
        command.arg("--binary").arg(target_dir().join("release/gracchus"));
    }
    if !brings("--report") && !brings("--tools") {
        run(cargo("build --release --locked").current_dir(root().join("bench")))?;
        let tools =
            std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| root().join("bench/target"), Into::into);
        command.arg("--tools").arg(tools.join("release"));
    }
    run(&mut command)
}

/// The binary that `--previous` names: a file, or a commit, which is built once.
fn previous_build(name: &str) -> Result<PathBuf> {
    if Path::new(name).is_file() {
        return Ok(name.into());
    }
    let git = |arguments: &[&str]| output(Command::new("git").args(arguments).current_dir(root()));
    let commit = git(&["rev-parse", "--verify", &format!("{name}^{{commit}}")])
        .with_context(|| format!("--previous {name} is neither a file nor a commit"))?;
    let source = target_dir().join("previous").join(commit.trim());
    let binary = source.join("target/release/gracchus");
    if !binary.is_file() {
        fs::create_dir_all(&source)?;
        let archive = source.join("source.tar");
        git(&["archive", "--output", &archive.to_string_lossy(), commit.trim()])?;
        run(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source))?;
        let mut build = cargo("build --release --locked --package gracchus-cli --target-dir target");
        run(build.current_dir(&source))?;
    }
    Ok(binary)
}

/// The curves of the dashboard, drawn by a Prometheus from a broker at work.
pub(crate) fn dashboard() -> Result<()> {
    run(judge(&build::as_tested()?).arg("dashboard"))
}

/// The judge in a directory of built programs, for the binary beside it.
fn judge(built: &Path) -> Command {
    // Run as built: `cargo run` for one package would build its dependencies once more, with other features.
    let mut judge = Command::new(built.join("conformance"));
    judge
        .arg("--binary")
        .arg(built.join("gracchus"))
        .arg("--work")
        .arg(target_dir().join("conformance"));
    judge
}

/// What requests cost, counted under callgrind, beside the committed counts.
pub(crate) fn counts(arguments: &[String]) -> Result<()> {
    run(judge(&build::as_tested()?)
        .args(["counts", "--baseline"])
        .arg(root().join("testing/conformance/counts.tsv"))
        .arg("--counted")
        .arg(build::counted()?)
        .args(arguments))
}

/// Executions of a target when nothing else is asked for.
const RUNS: u64 = 1_000_000;
/// Executions between two notes of progress: what an interruption can cost.
const SLICE: u64 = 250_000;

/// Every fuzz target, or those named, each up to its number of executions in this tree.
pub(crate) fn fuzz(arguments: &[String]) -> Result<()> {
    let (mut runs, mut minutes) = (RUNS, u64::MAX);
    let mut chosen = Vec::new();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        let mut number = || {
            words
                .next()
                .and_then(|n| n.parse().ok())
                .with_context(|| format!("{word} needs a number"))
        };
        match word.as_str() {
            "--runs" => runs = number()?,
            "--minutes" => minutes = number()?,
            target => chosen.push(target.to_owned()),
        }
    }
    let all = fuzz_targets()?;
    if let Some(stranger) = chosen.iter().find(|target| !all.contains(target)) {
        bail!("no fuzz target {stranger}; there are {}", all.join(", "));
    }
    let ledger = Ledger::open("fuzz")?;
    let targets = if chosen.is_empty() { &all } else { &chosen };
    // Requests are among the seeds that are made.
    if !root().join("fuzz/corpus/request").exists() && !targets.iter().all(|it| own_seeds(it).exists()) {
        run(nightly("run --quiet --bin seeds").current_dir(root().join("fuzz")))?;
    }
    for target in targets {
        let mut done = ledger.executions(target);
        // The build is not part of the time.
        fuzz_slice(target, 0, 0)?;
        let began = std::time::Instant::now();
        while done < runs && began.elapsed().as_secs() / 60 < minutes {
            let slice = SLICE.min(runs - done);
            let result = fuzz_slice(target, slice, done);
            if result.is_err() {
                ledger.note(target, false, &done.to_string())?;
            }
            result.with_context(|| format!("{target} found something: see fuzz/artifacts/{target}"))?;
            ledger.note_progress(target, &slice.to_string())?;
            done += slice;
        }
        ledger.note(target, true, &done.to_string())?;
        println!("{target}: {done} executions, clean");
    }
    Ok(())
}

/// The committed seeds of a target, which those of security have. The others' are made by `fuzz/seeds.rs`.
fn own_seeds(target: &str) -> std::path::PathBuf {
    root().join("fuzz/seeds").join(target)
}

fn fuzz_targets() -> Result<Vec<String>> {
    let mut targets = Vec::new();
    for entry in fs::read_dir(root().join("fuzz/fuzz_targets")).context("no fuzz targets")? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        targets.extend(name.strip_suffix(".rs").map(str::to_owned));
    }
    targets.sort();
    Ok(targets)
}

/// One slice: no panic, no more than 256 MiB, no input that takes five seconds: on a busy machine one may pass unused.
fn fuzz_slice(target: &str, runs: u64, seed: u64) -> Result<()> {
    // The threads of a node free what another execution allocated, which would have a search for leaks after each. And
    // how often something ran differs from one execution to the next: inputs kept and weighed for that took more time
    // than the handlers.
    // With the targets of security, inputs kept for that would be those that ask for more rounds of hashing.
    let is_safe_code = target == "handlers" || own_seeds(target).exists();
    let given: &[&str] = if is_safe_code {
        &["-detect_leaks=0", "-entropic=0", "-use_counters=0"]
    } else {
        &["-detect_leaks=1"]
    };
    // The codecs in C have a target of their own: all that is needed of a sanitizer for safe code is that it sees allocations.
    let mut command = nightly("fuzz run --codegen-units 16 --sanitizer");
    command.arg(if is_safe_code { "leak" } else { "address" });
    if target == "handlers" {
        command.args(["--features", "broker"]);
    }
    // What is learnt goes into the first folder.
    let corpus = root().join("fuzz/corpus").join(target);
    fs::create_dir_all(&corpus)?;
    command.arg(target).arg(corpus);
    command.args(Some(own_seeds(target)).filter(|seeds| seeds.exists()));
    // A store may ask for a second of hashing, which takes many times that while each comparison is watched.
    let seconds = if target == "stores" { 120 } else { 5 };
    run(command
        .arg("--")
        // What is freed goes back soon, or the sanitizer's own store would count as ours; and a third of the time went into
        // remembering who allocated: an artifact run by itself tells.
        .env("ASAN_OPTIONS", "quarantine_size_mb=16:malloc_context_size=1")
        .env("LSAN_OPTIONS", "malloc_context_size=1")
        .args([
            "-rss_limit_mb=256",
            "-malloc_limit_mb=256",
            "-print_final_stats=1",
        ])
        .args(given)
        .arg(format!("-timeout={seconds}"))
        .arg(format!("-runs={runs}"))
        .arg(format!("-seed={}", seed % 1_000_000_007 + 1)))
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
