//! `cargo xtask portable`: what can be known about macOS without a Mac.

use super::{Release, binary};
use crate::ledger::Ledger;
use crate::run::{cargo, run};
use anyhow::{Result, bail};

const MACOS: &str = "aarch64-apple-darwin";
const PACKAGES: [&str; 5] = ["cli", "client", "streams", "test-cluster", "python"];

/// `check` compiles for macOS, and `test` runs the tests on Linux with the portable system calls.
pub(crate) fn portable(arguments: &[String]) -> Result<()> {
    let (result, what) = match arguments {
        [part] if part == "check" => (
            check(),
            format!("cargo check for {MACOS}: {}", PACKAGES.join(", ")),
        ),
        [part, rest @ ..] if part == "test" => (
            test(rest),
            "the tests of the nextest profile `portable`".to_owned(),
        ),
        _ => bail!("usage: cargo xtask portable check | test [NEXTEST ARGS..]"),
    };
    Ledger::open("portable")?.note(&arguments.join(" "), result.is_ok(), &what)?;
    result
}

fn check() -> Result<()> {
    let mut cargo = binary::cross(&Release::prepare()?, "check", MACOS)?;
    // For a later macOS, mimalloc includes a header that only Apple's SDK has.
    cargo.env("MIMALLOC_DEFINES", "MAC_OS_X_VERSION_MIN_REQUIRED=101400");
    run(cargo
        .arg("--keep-going")
        .args(PACKAGES.map(|it| format!("--package=gracchus-{it}"))))
}

fn test(arguments: &[String]) -> Result<()> {
    let mut nextest = cargo("nextest run --locked --workspace --profile portable");
    run(nextest.args(arguments).env("GRACCHUS_PORTABLE", "1"))
}
