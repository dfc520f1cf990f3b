//! The programs that checks need beside Rust, and how to install each.

use crate::web;
use anyhow::{Result, ensure};
use std::path::Path;
use std::process::Command;

/// A program, or a file of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tool {
    /// A name to look for in `PATH`, or an absolute path.
    pub(super) file: &'static str,
    pub(super) install: &'static str,
    /// A program that supports `--version`, and its oldest usable version.
    minimum: Option<(&'static str, &'static str)>,
}

const fn tool(file: &'static str, install: &'static str) -> Tool {
    Tool {
        file,
        install,
        minimum: None,
    }
}

pub(super) const CHROMIUM: Tool = tool("chromium", "apt install chromium");
pub(super) const CURL: Tool = tool("curl", "apt install curl");
pub(super) const DENY: Tool = tool("cargo-deny", "cargo install --locked cargo-deny");
pub(super) const JAVA: Tool = tool("java", "apt install default-jre-headless");
pub(super) const KCAT: Tool = tool("kcat", "apt install kcat");
pub(super) const KDC: Tool = tool(
    "/usr/sbin/krb5kdc",
    "apt install krb5-kdc krb5-admin-server krb5-user",
);
pub(super) const MINIO: Tool = tool("minio", "micromamba install -c conda-forge minio-server");
pub(super) const MYPY: Tool = tool("mypy", "pip install mypy");
pub(super) const NEXTEST: Tool = tool("cargo-nextest", "cargo install --locked cargo-nextest");
pub(super) const NPM: Tool =
    tool("npm", "micromamba install -c conda-forge nodejs=26").at_least("node", "26");
pub(super) const PROMETHEUS: Tool = tool("prometheus", "apt install prometheus");
pub(crate) const PYTHON: Tool =
    tool("python3", "micromamba install -c conda-forge python=3.14").at_least("python3", "3.14");
pub(super) const RUFF: Tool = tool("ruff", "pip install ruff");
pub(super) const VALGRIND: Tool = tool("valgrind", "apt install valgrind");
pub(super) const ZOOKEEPER: Tool = tool("/usr/share/java/zookeeper.jar", "apt install zookeeper");

impl Tool {
    const fn at_least(mut self, program: &'static str, version: &'static str) -> Tool {
        self.minimum = Some((program, version));
        self
    }

    pub(super) fn is_installed(self) -> bool {
        let file = if self == CHROMIUM {
            web::chromium()
        } else {
            self.file.to_owned()
        };
        let path = std::env::var_os("PATH").unwrap_or_default();
        // An absolute path stays as it is.
        std::env::split_paths(&path).any(|directory| directory.join(Path::new(&file)).exists())
            && self.minimum.is_none_or(|(program, minimum)| {
                let output = Command::new(program).arg("--version").output();
                output.is_ok_and(|it| version(&String::from_utf8_lossy(&it.stdout)) >= version(minimum))
            })
    }

    /// Says that it is missing, and what to do.
    pub(super) fn advice(self) -> String {
        let name = match self.minimum {
            Some((program, version)) if program == self.file => format!("{program} {version} or later"),
            Some((program, version)) => format!("{} with {program} {version} or later", self.file),
            None => self.file.to_owned(),
        };
        format!("{name} is not installed ({})", self.install)
    }
}

/// The first version number in a text, without a pre-release suffix.
fn version(text: &str) -> Vec<u32> {
    text.trim_start_matches(|it: char| !it.is_ascii_digit())
        .split(|it: char| it != '.' && !it.is_ascii_digit())
        .take(1)
        .flat_map(|it| it.split('.'))
        .map_while(|it| it.parse().ok())
        .collect()
}

pub(super) fn is_ci() -> bool {
    std::env::var_os("CI").is_some_and(|value| !value.is_empty())
}

/// Whether a check can run. Says so where it is skipped.
pub(crate) fn has(tool: Tool) -> Result<bool> {
    let is_installed = tool.is_installed();
    if !is_installed {
        allow_skip(tool, is_ci())?;
        eprintln!("skipped: {}", tool.advice());
    }
    Ok(is_installed)
}

/// Fails without a tool, also outside CI.
pub(crate) fn require(tool: Tool) -> Result<()> {
    ensure!(tool.is_installed(), "{}", tool.advice());
    Ok(())
}

/// A developer may go without a program; CI may not.
pub(super) fn allow_skip(tool: Tool, is_ci: bool) -> Result<()> {
    ensure!(
        !is_ci,
        "{}, and with CI set nothing may be skipped",
        tool.advice()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_developer_may_skip_a_check() {
        assert!(allow_skip(VALGRIND, false).is_ok());
        let refusal = allow_skip(VALGRIND, true).unwrap_err().to_string();
        assert!(
            refusal.contains("valgrind is not installed (apt install valgrind)"),
            "{refusal}"
        );
    }

    #[test]
    fn a_required_tool_is_never_skipped() {
        assert!(require(tool("sh", "")).is_ok());
        let error = require(tool("no-such-program", "apt install it")).unwrap_err();
        assert_eq!(
            error.to_string(),
            "no-such-program is not installed (apt install it)"
        );
    }

    #[test]
    fn a_tool_is_found_by_its_name_or_its_path() {
        assert!(tool("sh", "").is_installed() && tool("/bin/sh", "").is_installed());
        assert!(!tool("no-such-program", "").is_installed());
    }

    #[test]
    fn an_old_version_counts_as_missing() {
        let cargo = |minimum| tool("sh", "rustup update").at_least(env!("CARGO"), minimum);
        assert!(cargo("1.9").is_installed());
        assert!(!cargo("2").is_installed());
        assert!(
            PYTHON
                .advice()
                .starts_with("python3 3.14 or later is not installed")
        );
    }

    #[test]
    fn versions_are_compared_by_their_numbers() {
        assert!(version("Python 3.9.18\n") < version("3.14"));
        assert!(version("v26.0.0") >= version("26"));
        assert_eq!(version("Python 3.15.0rc1"), [3, 15, 0]);
        assert!(version("command not found") < version("1"));
    }
}
