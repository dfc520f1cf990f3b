//! `cargo xtask release`: builds the artefacts of one commit into `target/artefacts`. It publishes nothing.

mod binary;
mod book;
mod components;
mod image;
mod libraries;
mod packages;
mod portable;
mod rootfs;
mod wheel;

use crate::build::target_dir;
use crate::ledger::{self, Ledger};
use crate::run::{forget_own_package, git, output, root, run, step};
use anyhow::{Context, Result, bail, ensure};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(crate) use portable::portable;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A processor architecture, under its two names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Arch {
    /// As Rust, Python and QEMU call it.
    name: &'static str,
    /// As Debian and OCI call it.
    platform: &'static str,
}

const ARCHS: [Arch; 2] = [
    Arch {
        name: "x86_64",
        platform: "amd64",
    },
    Arch {
        name: "aarch64",
        platform: "arm64",
    },
];

impl Arch {
    fn target(self) -> String {
        format!("{}-unknown-linux-musl", self.name)
    }

    /// Runs a static program of this architecture, under emulation if need be.
    fn command(self, program: &Path) -> Command {
        if self.name == std::env::consts::ARCH {
            return Command::new(program);
        }
        let mut emulator = Command::new(format!("qemu-{}-static", self.name));
        emulator.arg(program);
        emulator
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Options {
    archs: Vec<Arch>,
    task: Task,
}

#[derive(Debug, PartialEq, Eq)]
enum Task {
    Build,
    /// With the arguments for pytest.
    Verify(Vec<String>),
    Reproduce,
}

impl Options {
    fn parse(arguments: &[String]) -> Result<Options> {
        let (archs, rest) = match arguments {
            [flag, name, rest @ ..] if flag == "--arch" => {
                let arch = ARCHS
                    .into_iter()
                    .find(|it| [it.name, it.platform].contains(&&**name));
                let unknown = || format!("unknown architecture {name}; choose x86_64 or aarch64");
                (vec![arch.with_context(unknown)?], rest)
            }
            rest => (ARCHS.to_vec(), rest),
        };
        let task = match rest {
            [] => Task::Build,
            [flag, rest @ ..] if flag == "--verify" => Task::Verify(rest.to_vec()),
            [flag] if flag == "--reproduce" => Task::Reproduce,
            _ => bail!("usage: cargo xtask release [--arch ARCH] [--reproduce | --verify [PYTEST ARGS..]]"),
        };
        Ok(Options { archs, task })
    }
}

/// What the parts of one release share.
struct Release {
    /// Where `.ci/release-tools` has installed.
    tools: PathBuf,
    artefacts: PathBuf,
    commit: String,
    /// The commit's time in seconds, which every packed file gets, so that an archive depends on its content alone.
    timestamp: String,
}

/// Builds the artefacts, tests them, or builds their binaries again.
pub(crate) fn release(arguments: &[String]) -> Result<()> {
    let options = Options::parse(arguments)?;
    let release = Release::prepare()?;
    match &options.task {
        Task::Build => release.build(&options.archs),
        Task::Reproduce => options.archs.iter().try_for_each(|arch| release.reproduce(*arch)),
        Task::Verify(rest) => {
            let archs: Vec<_> = options.archs.iter().map(|arch| arch.name).collect();
            let mut pytest = release.tool("pytest")?;
            pytest
                .args(["tests/artefacts", "-q", "-p", "no:cacheprovider"])
                .args(rest);
            pytest.env("GRACCHUS_ARTEFACTS", &release.artefacts);
            pytest.env("GRACCHUS_CLEAN_ROOT", release.tools.join("debian/root.tar"));
            pytest.env("GRACCHUS_ARCHS", archs.join(" "));
            Ledger::open("release")?.run(&mut pytest, arguments)
        }
    }
}

impl Release {
    fn prepare() -> Result<Release> {
        let home = || Some(std::env::home_dir()?.join(".cache"));
        let cache = std::env::var_os("XDG_CACHE_HOME")
            .map(PathBuf::from)
            .or_else(home);
        let tools = cache.context("HOME is not set")?.join("gracchus-release");
        run(Command::new("bash")
            .arg(root().join(".ci/release-tools"))
            .arg(&tools))?;
        Ok(Release {
            tools,
            artefacts: std::path::absolute(target_dir())?.join("artefacts"),
            commit: ledger::commit()?,
            timestamp: git(&["log", "-1", "--format=%ct"])?.trim().to_owned(),
        })
    }

    fn build(&self, archs: &[Arch]) -> Result<()> {
        empty_directory(&self.artefacts)?;
        let notices = components::write(self, archs)?;
        for &arch in archs {
            step(arch.name, || {
                binary::build(self, arch)?;
                binary::pack(self, arch, &notices)?;
                packages::pack(self, arch, &notices)?;
                wheel::pack(self, arch, &notices)
            })?;
        }
        step("image", || image::pack(self, archs, &notices))?;
        step("chart", || self.pack_chart())?;
        step("libraries", || libraries::pack(self))?;
        step("book", || book::pack(self))?;
        let mut names = Vec::new();
        for file in files_in(&self.artefacts)? {
            println!("{:>10}  {}", fs::metadata(&file)?.len(), file.display());
            names.push(file.strip_prefix(&self.artefacts)?.to_owned());
        }
        let sums = output(Command::new("sha256sum").current_dir(&self.artefacts).args(names))?;
        Ok(fs::write(self.artefacts.join("SHA256SUMS"), sums)?)
    }

    fn reproduce(&self, arch: Arch) -> Result<()> {
        ensure!(
            !self.commit.ends_with('+'),
            "the second build is of the last commit; commit your changes, and build the release again"
        );
        let ledger = Ledger::open("release")?;
        let is_same = binary::is_reproduced(self, arch)?;
        let result = if is_same {
            "an identical binary"
        } else {
            "a different binary"
        };
        let result = format!("a second build gives {result}");
        ledger.note(&format!("--arch {} --reproduce", arch.name), is_same, &result)?;
        ensure!(is_same, "{result}");
        println!("{result}");
        Ok(())
    }

    fn pack_chart(&self) -> Result<()> {
        let mut helm = self.tool("helm")?;
        helm.args(["package", "deploy/helm/gracchus"]);
        helm.args(["--version", VERSION, "--app-version", VERSION]);
        helm.env("SOURCE_DATE_EPOCH", &self.timestamp);
        run(helm.arg("--destination").arg(&self.artefacts))
    }

    /// One of the installed tools, which finds the others first.
    fn tool(&self, program: &str) -> Result<Command> {
        let own = ["rust/bin", "python/bin", "conda/bin"].map(|it| self.tools.join(it));
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(own.into_iter().chain(std::env::split_paths(&inherited)))?;
        let mut command = Command::new(program);
        command.current_dir(root()).env("PATH", path);
        // They name the toolchain that runs this program. The pinned rustc would load its libraries, and use its sysroot.
        command.env_remove("CARGO").env_remove("LD_LIBRARY_PATH");
        forget_own_package(&mut command);
        Ok(command)
    }

    /// `gracchus-VERSION-SUFFIX` among the artefacts.
    fn artefact(&self, suffix: &str) -> PathBuf {
        self.artefacts.join(format!("gracchus-{VERSION}-{suffix}"))
    }

    /// A command that packs from `directory` the same way on every machine. The caller names the members.
    fn tar(&self, directory: &Path, archive: &Path, operation: &str) -> Command {
        let mut tar = Command::new("tar");
        tar.args([operation, "--format=gnu", "--sort=name", "--numeric-owner"]);
        tar.args(["--owner=0", "--group=0", "--mode=u+rw,go+rX,go-w"]);
        tar.arg(format!("--mtime=@{}", self.timestamp));
        tar.arg("--directory").arg(directory).arg("--file").arg(archive);
        tar
    }
}

/// An empty directory in which an artefact is put together.
fn staging(name: &str) -> Result<PathBuf> {
    let directory = std::path::absolute(target_dir())?.join("staging").join(name);
    empty_directory(&directory)?;
    Ok(directory)
}

fn empty_directory(directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    Ok(fs::create_dir_all(directory)?)
}

/// The entries of a directory, sorted.
fn files_in(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory).with_context(|| format!("cannot list {}", directory.display()))?;
    let mut files = entries
        .map(|entry| Ok(entry?.path()))
        .collect::<Result<Vec<_>>>()?;
    files.sort();
    Ok(files)
}

/// Copies a file, and creates the directories above its destination.
fn install(from: &Path, to: &Path) -> Result<()> {
    to.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::copy(from, to).with_context(|| format!("cannot copy {}", from.display()))?;
    Ok(())
}

/// Replaces a file by `FILE.gz`.
fn gzip(file: &Path) -> Result<()> {
    run(Command::new("gzip").args(["--best", "--no-name"]).arg(file))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Options> {
        Options::parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn a_release_has_every_architecture_unless_one_is_chosen() {
        assert_eq!(parse("").unwrap().archs, ARCHS);
        let expected = Options {
            archs: vec![ARCHS[1]],
            task: Task::Verify(vec!["-k".to_owned(), "wheel".to_owned()]),
        };
        assert_eq!(parse("--arch arm64 --verify -k wheel").unwrap(), expected);
        let refusal = parse("--arch sparc").unwrap_err().to_string();
        assert!(refusal.contains("unknown architecture sparc"), "{refusal}");
        assert!(parse("--verfy").is_err());
    }
}
