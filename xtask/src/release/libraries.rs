//! The source packages of the libraries: the crates, and the Python client.

use super::{Release, VERSION, gzip, install, staging};
use crate::build::target_dir;
use crate::run::{output, run};
use anyhow::{Context, Result};
use serde_json::Value;

pub(super) fn pack(release: &Release) -> Result<()> {
    let (names, stage) = (published(release)?, staging("crates")?);
    let work = target_dir().join("cross");
    let mut cargo = release.tool("cargo")?;
    // The tests build an application from the packages.
    cargo.args(["package", "--locked", "--allow-dirty", "--no-verify", "--quiet"]);
    cargo.args(names.iter().map(|name| format!("--package={name}")));
    run(cargo.arg("--target-dir").arg(&work))?;
    for name in &names {
        let file = format!("{name}-{VERSION}.crate");
        install(&work.join("package").join(&file), &stage.join(&file))?;
    }
    let archive = release.artefact("crates.tar");
    run(release.tar(&stage, &archive, "--create").arg("."))?;
    gzip(&archive)?;

    let mut maturin = release.tool("maturin")?;
    maturin.args(["sdist", "--manifest-path", "crates/python/Cargo.toml", "--out"]);
    run(maturin
        .arg(&release.artefacts)
        .env("SOURCE_DATE_EPOCH", &release.timestamp))
}

/// The crates without `publish = false`.
fn published(release: &Release) -> Result<Vec<String>> {
    let mut cargo = release.tool("cargo")?;
    cargo.args(["metadata", "--no-deps", "--format-version=1"]);
    let metadata: Value = serde_json::from_str(&output(&mut cargo)?)?;
    let packages = metadata["packages"].as_array().context("no packages")?;
    let published = packages.iter().filter(|it| it["publish"].is_null());
    Ok(published
        .filter_map(|it| it["name"].as_str().map(str::to_owned))
        .collect())
}
