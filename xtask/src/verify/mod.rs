//! The gate: `verify`, `verify --step` and `verify --quick`; and `fix`, which repairs what a machine can.

mod changed;
mod passed;
mod steps;
pub(crate) mod tools;

use crate::build::{BuildAhead, FEATURES};
use crate::run::{cargo, root, run, step};
use crate::tidy::{PREFIX, packages};
use crate::{docs, tidy};
use anyhow::{Context, Result, bail, ensure};
use passed::Tree;
use std::time::Instant;
use steps::{STEPS, Step};

/// The steps that `--quick` runs before the tests of what has changed.
const QUICK: [&str; 7] = ["tidy", "fmt", "ruff", "mypy", "features", "typescript", "clippy"];
/// The last steps. Each uses about one core, so they run side by side.
const TOGETHER: [&str; 2] = ["console", "counts"];
/// The steps that hold the tests of a directory, which `--quick` runs if that has changed.
const TESTED_BY_STEP: [(&str, &str); 3] = [
    ("python", "crates/python/"),
    ("ceiling", "bench/"),
    ("model", "models/"),
];

/// Whether the tree is fit to land.
pub(crate) fn verify() -> Result<()> {
    let mut gate = Gate::resuming();
    let is_due = |step: &Step| step.name == "counts" && !gate.has_passed(step);
    let _ahead = (tools::VALGRIND.is_installed() && STEPS.iter().any(is_due)).then(BuildAhead::start);
    let (last, first): (Vec<&Step>, Vec<&Step>) =
        STEPS.iter().partition(|step| TOGETHER.contains(&step.name));
    let outcome = first.iter().try_for_each(|step| gate.run(step));
    let outcome = outcome.and_then(|()| gate.run_together(&last));
    gate.report();
    outcome.and_then(|()| passed::note_commit())
}

/// The steps of these names, whether their inputs have changed or not.
pub(crate) fn only(names: &[String]) -> Result<()> {
    let all: Vec<&str> = STEPS.iter().map(|step| step.name).collect();
    for name in names {
        ensure!(
            all.contains(&name.as_str()),
            "no step {name}; there are {}",
            all.join(", ")
        );
    }
    let mut gate = Gate::new(None);
    let mut chosen = STEPS
        .iter()
        .filter(|step| names.iter().any(|name| name == step.name));
    chosen.try_for_each(|step| gate.run(step))
}

/// What the branch at hand is likely to break. The tests of the packages that depend on a changed one wait for `verify`.
pub(crate) fn quick() -> Result<()> {
    let paths = changed::paths().context("--quick needs a git checkout; `cargo xtask verify` does not")?;
    let is_changed = |directory: &str| paths.iter().any(|path| path.starts_with(directory));
    let is_due = |name: &str| {
        let mut by_directory = TESTED_BY_STEP.iter();
        QUICK.contains(&name) || by_directory.any(|&(step, directory)| step == name && is_changed(directory))
    };
    let mut gate = Gate::resuming();
    let mut first = STEPS.iter().filter(|step| is_due(step.name));
    first.try_for_each(|step| gate.run(step))?;
    let packages = packages(&root())?;
    let names = changed::packages(&packages, &paths);
    if !names.is_empty() {
        step(&format!("tests of {}", names.join(", ")), || {
            let selection: Vec<String> = names
                .iter()
                .map(|name| format!("--package={PREFIX}{name}"))
                .collect();
            let mut selection: Vec<&str> = selection.iter().map(String::as_str).collect();
            selection.extend(["--package", FEATURES]);
            steps::tests(&selection, &[])?;
            steps::doctests(|name| names.contains(&name))
        })?;
    }
    let pages: Vec<&str> = paths
        .iter()
        .map(String::as_str)
        .filter(|path| path.ends_with(".md"))
        .collect();
    if !pages.is_empty() && !names.contains(&"cli") {
        let only_book = ["--package", "gracchus-cli", "--package", FEATURES];
        step("tests of the changed pages", || {
            steps::tests(&only_book, &changed::book_tests(&pages)?)
        })?;
    }
    gate.report();
    Ok(())
}

/// One run of the gate.
struct Gate {
    /// `None` where every step runs: under CI, and outside a git checkout.
    tree: Option<Tree>,
    begun: Instant,
    /// A line for each step so far.
    lines: Vec<String>,
}

impl Gate {
    fn new(tree: Option<Tree>) -> Gate {
        Gate {
            tree,
            begun: Instant::now(),
            lines: Vec::new(),
        }
    }

    fn resuming() -> Gate {
        Gate::new(if tools::is_ci() { None } else { Tree::read().ok() })
    }

    fn has_passed(&self, step: &Step) -> bool {
        let key = self.tree.as_ref().map(|tree| tree.key(step.inputs));
        key.is_some_and(|key| passed::has_passed(step.name, &key))
    }

    fn run(&mut self, step: &Step) -> Result<()> {
        eprintln!("== {}", step.name);
        self.note(step.name, self.outcome(step))
    }

    fn run_together(&mut self, steps: &[&Step]) -> Result<()> {
        eprintln!(
            "== {}",
            steps.iter().map(|step| step.name).collect::<Vec<_>>().join(", ")
        );
        let gate = &*self;
        let outcomes: Vec<_> = std::thread::scope(|scope| {
            let threads: Vec<_> = steps
                .iter()
                .map(|step| scope.spawn(move || gate.outcome(step)))
                .collect();
            let ended = threads.into_iter().map(|thread| thread.join());
            ended
                .map(|it| it.unwrap_or_else(|_| bail!("it ended with a panic")))
                .collect()
        });
        let noted = steps
            .iter()
            .zip(outcomes)
            .map(|(step, outcome)| self.note(step.name, outcome));
        noted.collect::<Vec<_>>().into_iter().collect()
    }

    fn note(&mut self, name: &str, outcome: Result<String>) -> Result<()> {
        let outcome = outcome.with_context(|| format!("{name} failed"));
        let words = outcome.as_deref().unwrap_or("FAILED");
        eprintln!("== {name}: {words}");
        self.lines.push(format!("{name:<15} {words}"));
        outcome.map(drop)
    }

    fn outcome(&self, step: &Step) -> Result<String> {
        if self.has_passed(step) {
            return Ok("unchanged since it passed".to_owned());
        }
        let missing = |tools: &[tools::Tool]| -> Result<Vec<String>> {
            let missing = tools.iter().filter(|tool| !tool.is_installed());
            missing
                .map(|tool| tools::allow_skip(*tool, tools::is_ci()).map(|()| tool.advice()))
                .collect()
        };
        let (needed, used) = (missing(step.needs)?, missing(step.uses)?);
        if !needed.is_empty() {
            return Ok(format!("SKIPPED: {}", needed.join("; ")));
        }
        let begun = Instant::now();
        passed::forget(step.name)?;
        (step.run)()?;
        let time = format!("{} s, budget {} s", begun.elapsed().as_secs(), step.budget);
        if !used.is_empty() {
            return Ok(format!("{time}; PARTLY SKIPPED: {}", used.join("; ")));
        }
        // A file that was edited while the step ran may not be the one that it saw.
        let key = self.tree.as_ref().map(|tree| tree.key(step.inputs));
        if let Some(key) = key.filter(|key| Tree::read().is_ok_and(|now| now.key(step.inputs) == *key)) {
            passed::note(step.name, &key)?;
        }
        Ok(time)
    }

    fn report(&self) {
        eprintln!("\n{}", self.lines.join("\n"));
        eprintln!("{:<15} {} s", "total", self.begun.elapsed().as_secs());
    }
}

/// Repairs what a machine can repair.
pub(crate) fn fix() -> Result<()> {
    step("clippy --fix", || {
        run(&mut cargo(
            "clippy --workspace --all-targets --fix --allow-dirty --allow-staged",
        ))
    })?;
    step("fmt", || {
        run(&mut cargo("fmt --all"))?;
        run(cargo("fmt --all").current_dir(root().join("bench")))
    })?;
    step("generated docs", docs::write)?;
    step("tidy", || tidy::tidy(&root()))
}
