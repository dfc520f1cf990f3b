//! The programs that checks need beside Rust, and how to install each.

use crate::web;
use anyhow::{Result, ensure};
use std::path::Path;

/// A program, or a file of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tool {
    /// A name to look for in `PATH`, or an absolute path.
    pub(super) file: &'static str,
    pub(super) install: &'static str,
}

const fn tool(file: &'static str, install: &'static str) -> Tool {
    Tool { file, install }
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
pub(super) const NPM: Tool = tool("npm", "micromamba install -c conda-forge nodejs=26");
pub(super) const PROMETHEUS: Tool = tool("prometheus", "apt install prometheus");
pub(crate) const PYTHON: Tool = tool("python3", "micromamba install -c conda-forge python=3.14");
pub(super) const RUFF: Tool = tool("ruff", "pip install ruff");
pub(super) const VALGRIND: Tool = tool("valgrind", "apt install valgrind");
pub(super) const ZOOKEEPER: Tool = tool("/usr/share/java/zookeeper.jar", "apt install zookeeper");

impl Tool {
    pub(super) fn is_installed(self) -> bool {
        let file = if self == CHROMIUM {
            web::chromium()
        } else {
            self.file.to_owned()
        };
        let path = std::env::var_os("PATH").unwrap_or_default();
        // An absolute path stays as it is.
        std::env::split_paths(&path).any(|directory| directory.join(Path::new(&file)).exists())
    }

    /// Says that it is missing, and what to do.
    pub(super) fn advice(self) -> String {
        format!("{} is not installed ({})", self.file, self.install)
    }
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
    fn a_tool_is_found_by_its_name_or_its_path() {
        assert!(tool("sh", "").is_installed() && tool("/bin/sh", "").is_installed());
        assert!(!tool("no-such-program", "").is_installed());
    }
}
