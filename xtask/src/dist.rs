//! What is handed out: one static binary, with its pages, completions and settings to begin with.

use crate::build::target_dir;
use crate::run::{cargo, output, root, run};
use anyhow::{Context, Result, ensure};
use std::fs;
use std::path::Path;
use std::process::Command;

/// With the console, the registry and the REST proxy.
const BYTES_MAX: u64 = 40_000_000;
const SHELLS: [&str; 3] = ["bash", "fish", "zsh"];
const FILES: [&str; 2] = ["gracchus.service", "server.properties"];

/// Builds for musl, which needs no library of the machine it runs on, and packs `target/dist`.
pub(crate) fn dist() -> Result<()> {
    let arch = std::env::consts::ARCH;
    let target = format!("{arch}-unknown-linux-musl");
    let mut build = cargo(&format!(
        "rustc -Zbuild-std --profile dist --locked --package gracchus-cli --bin gracchus --target {target}"
    ));
    minimize_size(build.env("RUSTC_BOOTSTRAP", "1"), arch);
    // GCC compiles mimalloc with calls into libgcc, which a standard library built from source does not replace.
    build.args(["--", "-Clink-arg=-lgcc"]);
    // Rust's own LLD folds identical functions, which GNU ld cannot.
    build.args("-Zunstable-options -Clinker-features=+lld -Clink-self-contained=+linker".split(' '));
    build.arg("-Clink-arg=-Wl,--icf=all");
    run(&mut build).with_context(|| {
        format!(
            "it needs musl-gcc (Debian's package musl-tools), `rustup target add {target}` and \
             `rustup component add rust-src`"
        )
    })?;
    let built = target_dir().join(&target).join("dist/gracchus");
    let dist = target_dir().join("dist");
    if dist.exists() {
        fs::remove_dir_all(&dist)?;
    }
    fs::create_dir_all(&dist)?;
    let binary = dist.join("gracchus");
    fs::copy(&built, &binary)?;
    run(Command::new("strip").arg(&binary))?;
    is_static(&binary)?;
    add_accessories(&dist, || Command::new(&binary))?;
    let version = output(Command::new(&binary).arg("--version"))?;
    let name = format!("{}-{target}.tar.gz", version.trim().replace(' ', "-"));
    let archive = target_dir().join(&name);
    run(Command::new("tar")
        .arg("-czf")
        .arg(&archive)
        .arg("-C")
        .arg(&dist)
        .arg("."))?;
    println!("{}: {}", binary.display(), megabytes(&binary)?);
    println!("{}: {}", archive.display(), megabytes(&archive)?);
    ensure!(
        fs::metadata(&binary)?.len() < BYTES_MAX,
        "the binary has grown beyond {BYTES_MAX} bytes; see what Cargo.toml compiles for size"
    );
    Ok(())
}

/// Adds the options that keep the binary within its size limit to a cargo command with `-Zbuild-std`.
pub(crate) fn minimize_size(cargo: &mut Command, arch: &str) {
    cargo.arg("-Zbuild-std-features=panic-unwind,backtrace,optimize_for_size");
    // As in the prebuilt standard library, which the tests use. Its integer methods still follow the calling crate.
    for package in ["core", "alloc", "std"] {
        cargo.arg(format!(
            "--config=profile.dist.package.{package}.overflow-checks=false"
        ));
    }
    // What the standard library needs only to print a backtrace.
    for package in ["addr2line", "gimli", "miniz_oxide", "rustc-demangle"] {
        cargo.arg(format!("--config=profile.dist.package.{package}.opt-level='z'"));
    }
    // Otherwise each optimized crate has its own instance of every generic function.
    let mut flags = vec!["-Zshare-generics=y"];
    if arch == "x86_64" {
        // Zig links the release at a fixed address anyway. `dist` does the same, to stay within the limit.
        flags.extend(["-Crelocation-model=static", "-Zplt=yes"]);
        // With a frame pointer, the unwind tables need no entry for each push and pop.
        flags.push("-Cforce-frame-pointers=yes");
    }
    cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"));
}

/// Adds the manual pages, completions, unit and configuration to a directory. `gracchus` runs the binary.
pub(crate) fn add_accessories(directory: &Path, gracchus: impl Fn() -> Command) -> Result<()> {
    for file in FILES {
        fs::copy(root().join("deploy").join(file), directory.join(file))?;
    }
    fs::create_dir_all(directory.join("man"))?;
    run(gracchus().arg("man").arg(directory.join("man")))?;
    for shell in SHELLS {
        let script = output(gracchus().args(["completion", shell]))?;
        fs::write(directory.join(format!("completion.{shell}")), script)?;
    }
    Ok(())
}

/// A program that names an interpreter needs libraries.
pub(crate) fn is_static(binary: &Path) -> Result<()> {
    let headers = output(Command::new("readelf").arg("--program-headers").arg(binary))?;
    ensure!(!headers.contains("INTERP"), "{} is not static", binary.display());
    Ok(())
}

fn megabytes(path: &Path) -> Result<String> {
    let bytes = fs::metadata(path)?.len();
    Ok(format!("{}.{} MB", bytes / 1_000_000, bytes / 100_000 % 10))
}
