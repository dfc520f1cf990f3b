//! Campaigns: long runs that find what tests do not, each resumable, each with a row in its ledger.

use crate::build::{self, JUDGED, target_dir};
use crate::ledger::{Ledger, RESULTS, commit};
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result};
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

/// The packages of our own clients in those campaigns. Every build selects both: another selection enables other features,
/// and compiles the broker again.
const CLIENTS: &str = "--package gracchus-client --package gracchus-streams";

/// One of [`JUDGES`], for an optimised build.
pub(crate) fn conformance(campaign: &str, arguments: &[String]) -> Result<()> {
    let mut command = judge(&build::judged()?);
    if matches!(campaign, "rolling" | "operations" | "exactly-once" | "smoke") {
        run(&mut cargo(&format!(
            "{JUDGED} {CLIENTS} --example rolling --example counter --example smoke"
        )))?;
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
    let mut build = cargo(&format!("{JUDGED} {CLIENTS} --test scenarios"));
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
