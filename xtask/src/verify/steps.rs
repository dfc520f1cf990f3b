//! The steps of the gate: what each reads, needs and runs, and how long it should take.

use super::tools::{self, Tool};
use crate::build::{self, FEATURES};
use crate::run::{cargo, git, root, run};
use crate::tidy::{PREFIX, Source, packages};
use crate::{campaign, docs, released, tidy, web};
use anyhow::Result;
use std::process::Command;

/// One step.
pub(super) struct Step {
    pub(super) name: &'static str,
    /// Seconds on two cores, with nothing built. It is printed, not enforced.
    pub(super) budget: u64,
    /// The starts of the paths that it reads.
    pub(super) inputs: &'static [&'static str],
    /// It is skipped without one of these.
    pub(super) needs: &'static [Tool],
    /// It runs without these, but a part of it does not.
    pub(super) uses: &'static [Tool],
    pub(super) run: fn() -> Result<()>,
}

const fn step(
    name: &'static str,
    budget: u64,
    inputs: &'static [&'static str],
    run: fn() -> Result<()>,
) -> Step {
    Step {
        name,
        budget,
        inputs,
        needs: &[],
        uses: &[],
        run,
    }
}

impl Step {
    const fn needs(self, needs: &'static [Tool]) -> Step {
        Step { needs, ..self }
    }

    const fn uses(self, uses: &'static [Tool]) -> Step {
        Step { uses, ..self }
    }
}

const ALL: &[&str] = &[""];
/// The workspace's code, with the fixtures and files that it includes, and the settings of its tools.
const RUST: &[&str] = &[
    "core/",
    "net/",
    "server/",
    "crates/",
    "services/",
    "tools/",
    "testing/",
    "tests/",
    "deploy/",
    "console/src/api/",
    ".cargo/",
    "Cargo.",
    "clippy.toml",
];

/// What takes seconds comes first. `counts` is last, so that its build gets the idle time of all the others.
pub(super) const STEPS: &[Step] = &[
    step("tidy", 10, ALL, || tidy::tidy(&root())),
    step("fmt", 20, ALL, fmt),
    step("ruff", 5, ALL, ruff).needs(&[tools::RUFF]),
    step("mypy", 10, &["crates/python/", "deploy/wheel/"], mypy).needs(&[tools::MYPY]),
    step("features", 10, RUST, build::check_features),
    step(
        "deny",
        20,
        &[
            "Cargo.",
            "deny.toml",
            "core/",
            "net/",
            "server/",
            "crates/",
            "services/",
            "tools/",
            "testing/",
        ],
        deny,
    )
    .needs(&[tools::DENY]),
    step(
        "typescript",
        40,
        &["console/", "services/console/pages/"],
        web::check_sources,
    )
    .needs(&[tools::NPM]),
    step("clippy", 200, RUST, clippy),
    step("build", 400, RUST, build_tests),
    step("tests", 520, ALL, || tests(&["--workspace"], &[])).uses(&[
        tools::KDC,
        tools::JAVA,
        tools::ZOOKEEPER,
        tools::PYTHON,
        tools::KCAT,
        tools::CURL,
        tools::MINIO,
    ]),
    step("doctests", 40, RUST, || doctests(|_| true)),
    step("generated-docs", 30, ALL, docs::check),
    step("python", 20, RUST, python).needs(&[tools::PYTHON]),
    step("released", 20, RUST, released::check).uses(&[tools::PYTHON]),
    step(
        "ceiling",
        50,
        &["bench/", "core/", "Cargo.", "clippy.toml"],
        ceiling,
    ),
    step("model", 40, &["models/"], model),
    step("doc", 140, RUST, doc),
    step("dashboard", 30, RUST, campaign::dashboard).needs(&[tools::PROMETHEUS]),
    step("console", 150, ALL, web::check_console).needs(&[tools::NPM, tools::CHROMIUM]),
    step("counts", 130, RUST, || campaign::counts(&[])).needs(&[tools::VALGRIND]),
];

/// By itself ruff finds only files that end in `.py`.
fn ruff() -> Result<()> {
    let scripts = git(&["grep", "--untracked", "--files-with-matches", "^#!.*python"]).unwrap_or_default();
    run(Command::new("ruff")
        .current_dir(root())
        .args(["check", "--no-cache", "."])
        .args(scripts.lines()))
}

fn fmt() -> Result<()> {
    run(&mut cargo("fmt --all --check"))?;
    run(cargo("fmt --all --check").current_dir(root().join("bench")))
}

fn mypy() -> Result<()> {
    for (package, cache) in [("crates/python", "mypy"), ("deploy/wheel", "mypy-wheel")] {
        run(Command::new("mypy")
            .current_dir(root().join(package))
            .arg("--cache-dir")
            .arg(build::target_dir().join(cache)))?;
    }
    Ok(())
}

/// Bans, licences and sources. The database of advisories needs the network.
fn deny() -> Result<()> {
    // It looks at what other platforms need too, which a build has not fetched.
    run(&mut cargo("fetch --locked --quiet"))?;
    run(&mut cargo("deny --offline check bans licenses sources"))
}

/// Examples are compiled here, and linked nowhere in the gate.
fn clippy() -> Result<()> {
    run(&mut cargo(
        "clippy --workspace --all-targets --locked -- -D warnings",
    ))
}

fn build_tests() -> Result<()> {
    run(&mut cargo("test --no-run --workspace --tests --locked"))
}

/// Runs the tests of some packages, or those of them that have one of `filters` in their names. nextest runs them side by side, as
/// `.config/nextest.toml` says; without it cargo runs the same tests, one binary after the other.
pub(super) fn tests(selection: &[&str], filters: &[String]) -> Result<()> {
    let runner = match tools::NEXTEST.is_installed() {
        true => "nextest run --no-tests=pass",
        false => "test --no-fail-fast",
    };
    run(cargo(runner)
        .args(["--tests", "--locked"])
        .args(selection)
        .arg("--")
        .args(filters))
}

/// Runs the examples in the documentation of the packages that `is_chosen`. rustdoc takes seconds to find none in the others.
pub(super) fn doctests(is_chosen: impl Fn(&str) -> bool) -> Result<()> {
    let sources = Source::read_tree(&root())?;
    let mut packages = packages(&root())?;
    packages.retain(|package| {
        let src = format!("{}/src/", package.folder);
        let has_example = |it: &Source| it.path.starts_with(&src) && has_doctest(&it.text);
        is_chosen(&package.name)
            && root().join(&src).join("lib.rs").exists()
            && sources.iter().any(has_example)
    });
    if packages.is_empty() {
        return Ok(());
    }
    let selection = packages.iter().map(|it| format!("--package={PREFIX}{}", it.name));
    run(cargo("test --quiet --doc --locked --package")
        .arg(FEATURES)
        .args(selection))
}

/// Whether the documentation in a file may have code: in a fence, indented, or included.
fn has_doctest(text: &str) -> bool {
    text.lines().map(str::trim_start).any(|line| {
        let comment = line.strip_prefix("///").or(line.strip_prefix("//!"));
        comment.is_some_and(|it| it.contains("```") || it.starts_with("     "))
            || line.contains("doc = include_str!")
    })
}

/// The Python package, against the broker of the tests.
fn python() -> Result<()> {
    run(Command::new("python3")
        .arg(root().join("crates/python/tests/test_package.py"))
        .env("GRACCHUS_BUILT", build::as_tested()?))
}

/// The part of `bench/` that does without librdkafka, whose build takes longer than all the rest.
fn ceiling() -> Result<()> {
    for check in [
        "clippy --package bench-ceiling --all-targets --locked -- -D warnings",
        "test --quiet --package bench-ceiling --locked",
    ] {
        run(cargo(check).current_dir(root().join("bench")))?;
    }
    Ok(())
}

fn model() -> Result<()> {
    // One target directory, so that stateright is compiled once.
    let target = root().join("models/replication/target");
    ["replication", "tiering"].into_iter().try_for_each(|name| {
        run(cargo("test --quiet --locked --target-dir")
            .arg(&target)
            .current_dir(root().join("models").join(name)))
    })
}

fn doc() -> Result<()> {
    run(
        cargo("doc --workspace --no-deps --document-private-items --locked")
            .env("RUSTDOCFLAGS", "-D warnings"),
    )
}

#[cfg(test)]
mod tests {
    use super::has_doctest;

    #[test]
    fn each_form_of_an_example_is_noticed() {
        for text in [
            "    /// ```\n",
            "//!     code\n",
            "#![doc = include_str!(\"../README.md\")]",
        ] {
            assert!(has_doctest(text), "{text}");
        }
        assert!(!has_doctest("/// `code`\n// ```\n"));
    }
}
