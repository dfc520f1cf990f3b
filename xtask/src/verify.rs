//! `verify` and `fix`: the same list, once looking and once repairing.

use crate::run::{cargo, has_subcommand, is_installed, root, run, step};
use crate::{campaign, changed, docs, released, tidy, web};
use anyhow::{Result, bail};
use std::path::PathBuf;
use std::process::Command;

/// Whether the tree is fit to land.
pub(crate) fn verify() -> Result<()> {
    form()?;
    let _ahead = campaign::BuildAhead::start();
    step("clippy", || {
        run(&mut cargo(
            "clippy --workspace --all-targets --locked -- -D warnings",
        ))
    })?;
    step("tests", tests)?;
    step("bench/ceiling", ceiling)?;
    step("model of replication", || {
        run(cargo("test --quiet --locked").current_dir(root().join("models/replication")))
    })?;
    step("doc", || {
        run(
            cargo("doc --workspace --no-deps --document-private-items --locked")
                .env("RUSTDOCFLAGS", "-D warnings"),
        )
    })?;
    step("deny", deny)?;
    step("generated docs", docs::check)?;
    step("python", python)?;
    step("released", released::check)?;
    step("counts", counts)?;
    step("dashboard", dashboard)?;
    step("console", console)
}

/// What costs seconds.
fn form() -> Result<()> {
    step("tidy", || tidy::tidy(&root()))?;
    step("fmt", || {
        run(&mut cargo("fmt --all --check"))?;
        run(cargo("fmt --all --check").current_dir(root().join("bench")))
    })
}

/// What the change at hand can break, in the time somebody waits for. Pages, licences and counts wait for `verify`.
pub(crate) fn quick() -> Result<()> {
    form()?;
    let packages = changed::packages_concerned()?;
    if packages.is_empty() {
        eprintln!("no package is concerned");
        return Ok(());
    }
    let chosen = || packages.iter().flat_map(|name| ["--package", name]);
    step("clippy", || {
        run(cargo("clippy --all-targets --locked")
            .args(chosen())
            .args(["--", "-D", "warnings"]))
    })?;
    step("tests", || run(cargo("test --quiet --locked").args(chosen())))
}

/// What requests cost, where valgrind is there to count.
fn counts() -> Result<()> {
    if is_installed("valgrind") {
        // A cost that has moved does so each time; what the scheduler adds or takes does not.
        return campaign::counts(&[]).or_else(|error| {
            eprintln!("{error:#}\ncounting once more");
            campaign::counts(&[])
        });
    }
    skipped_without("valgrind", is_ci())
}

/// The Python package, against the broker of the tests.
fn python() -> Result<()> {
    if !is_installed("python3") {
        return skipped_without("python3", is_ci());
    }
    run(Command::new("python3")
        .arg(root().join("crates/python/tests/test_package.py"))
        .env("GRACCHUS_BUILT", build_as_tested()?))
}

/// Builds the binary, the libraries and the Python module, and returns their directory.
pub(crate) fn build_as_tested() -> Result<PathBuf> {
    // With a test among the targets, features are those of the step `tests`: only the module is left to be built.
    // A macro that is asked for by itself has another profile, and all that uses it would be built again.
    run(&mut cargo(
        "build --quiet --locked --workspace --exclude gracchus-wire-derive --lib --tests",
    ))?;
    Ok(campaign::target_dir().join("debug"))
}

/// Whether the dashboard shows something, where there is a Prometheus to draw it from.
fn dashboard() -> Result<()> {
    if is_installed("prometheus") {
        return campaign::dashboard();
    }
    skipped_without("prometheus", is_ci())
}

/// The front end, where there is a Node to build it and a browser to drive it.
fn console() -> Result<()> {
    let needed = ["node", "npm", &web::chromium()];
    match needed.iter().find(|program| !is_installed(program)) {
        Some(missing) => skipped_without(missing, is_ci()),
        None => web::check_console(),
    }
}

pub(crate) fn is_ci() -> bool {
    std::env::var_os("CI").is_some_and(|value| !value.is_empty())
}

/// A developer may go without a program; CI may not, or nobody would look.
pub(crate) fn skipped_without(program: &str, is_ci: bool) -> Result<()> {
    if is_ci {
        bail!("{program} is not installed, and with CI set what needs it may not be skipped");
    }
    eprintln!("skipped: {program} is not installed");
    Ok(())
}

/// nextest runs tests side by side and names the slow ones; without it cargo's own runner does.
fn tests() -> Result<()> {
    if has_subcommand("nextest") {
        run(&mut cargo("nextest run --workspace --locked"))?;
        return run(&mut cargo("test --workspace --doc --locked"));
    }
    run(&mut cargo("test --workspace --locked"))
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

/// Bans, licences and sources; the database of advisories is left to those who can fetch it.
fn deny() -> Result<()> {
    if has_subcommand("deny") {
        // It looks at what other platforms need too, which a build has not fetched.
        run(&mut cargo("fetch --locked --quiet"))?;
        return run(&mut cargo("deny --offline check bans licenses sources"));
    }
    eprintln!("skipped: cargo-deny is not installed (cargo install cargo-deny --locked)");
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::skipped_without;

    #[test]
    fn only_a_developer_may_skip_the_counts() {
        assert!(skipped_without("valgrind", false).is_ok());
        let refusal = skipped_without("valgrind", true).unwrap_err().to_string();
        assert!(refusal.contains("valgrind is not installed"), "{refusal}");
    }
}
