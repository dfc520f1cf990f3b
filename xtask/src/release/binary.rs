//! The static binary of one architecture, and its tarball.

use super::{Arch, Release, VERSION, gzip, install, staging};
use crate::build::target_dir;
use crate::dist;
use crate::run::{output, root, run};
use anyhow::{Context, Result};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Where [`build`] leaves the binary.
pub(super) fn path(arch: Arch) -> PathBuf {
    path_in(&target_dir().join("cross"), arch)
}

fn path_in(target: &Path, arch: Arch) -> PathBuf {
    target.join(arch.target()).join("dist/gracchus")
}

/// A cargo command for another target. Zig provides the C library and the linker. The standard library is compiled too, so that
/// one pinned toolchain is enough.
pub(super) fn cross(release: &Release, command: &str, target: &str) -> Result<Command> {
    let mut cargo = release.tool("cargo-zigbuild")?;
    cargo
        .args([command, "--locked", "-Zbuild-std", "--target", target])
        .env(
            "CARGO_TARGET_DIR",
            std::path::absolute(target_dir())?.join("cross"),
        )
        .envs([("RUSTC_BOOTSTRAP", "1"), ("CARGO_INCREMENTAL", "0")]);
    Ok(cargo)
}

/// No path or time of the build goes into the binary.
fn compile(release: &Release, arch: Arch) -> Result<Command> {
    let mut cargo = cross(release, "rustc", &arch.target())?;
    dist::minimize_size(&mut cargo, arch.name);
    cargo
        .args("--package gracchus-cli --bin gracchus --profile dist".split(' '))
        .args("-Ztrim-paths --config profile.dist.trim-paths='all'".split(' '))
        .args(["--", "-Clink-self-contained=no", "-Cstrip=symbols"])
        .env("SOURCE_DATE_EPOCH", "0");
    Ok(cargo)
}

pub(super) fn build(release: &Release, arch: Arch) -> Result<()> {
    run(&mut compile(release, arch)?)?;
    dist::is_static(&path(arch))
}

/// Builds the commit again, from a fresh clone in another directory, and returns whether the binary is identical. It stays beside
/// the first, to be compared.
pub(super) fn is_reproduced(release: &Release, arch: Arch) -> Result<bool> {
    let first = fs::read(path(arch)).context("run `cargo xtask release` first")?;
    let clone = tempfile::tempdir()?;
    run(Command::new("git")
        .args(["clone", "--quiet"])
        .arg(root())
        .arg(clone.path()))?;
    let target = clone.path().join("target");
    run(compile(release, arch)?
        .current_dir(&clone)
        .env("CARGO_TARGET_DIR", &target))?;
    let second = path(arch).with_extension("second");
    install(&path_in(&target, arch), &second)?;
    Ok(fs::read(second)? == first)
}

/// The names of Kafka's scripts that the binary responds to, without `.sh`.
pub(super) fn kafka_scripts(arch: Arch) -> Result<BTreeSet<String>> {
    let commands = output(arch.command(&path(arch)).args(["reference", "commands"]))?;
    let programs = commands.lines().filter_map(|line| line.split(' ').next());
    Ok(programs
        .filter(|it| it.starts_with("kafka-"))
        .map(str::to_owned)
        .collect())
}

/// The binary with its manual pages, completions, unit and licences.
pub(super) fn pack(release: &Release, arch: Arch, notices: &Path) -> Result<()> {
    let (stage, name) = (
        staging("tarball")?,
        format!("gracchus-{VERSION}-{}", arch.target()),
    );
    let top = stage.join(&name);
    install(&path(arch), &top.join("gracchus"))?;
    install_licences(notices, &top)?;
    dist::add_accessories(&top, || arch.command(&path(arch)))?;
    let archive = release.artefact(&format!("{}.tar", arch.target()));
    run(release.tar(&stage, &archive, "--create").arg(name))?;
    gzip(&archive)
}

/// What must accompany every copy of the binary.
pub(super) fn install_licences(notices: &Path, directory: &Path) -> Result<()> {
    install(&root().join("LICENSE"), &directory.join("LICENSE"))?;
    install(notices, &directory.join("THIRD-PARTY-NOTICES"))
}
