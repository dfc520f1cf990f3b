//! Child processes: commands that run to completion, and processes that are killed when their owner is dropped.

use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::time::{now_ms, wait_until};

/// A command that is waited for.
pub trait Printed {
    /// Runs it to its end, and yields what it printed. The error of one that fails has its words and what it said.
    fn printed(&mut self) -> Result<String>;
}

impl Printed for Command {
    fn printed(&mut self) -> Result<String> {
        let program = self.get_program().display().to_string();
        let output = self.output().with_context(|| format!("cannot run {program}"))?;
        let words: Vec<_> = self.get_args().map(|word| word.to_string_lossy()).collect();
        ensure!(
            output.status.success(),
            "{program} {} ({}): {}",
            words.join(" "),
            output.status,
            String::from_utf8_lossy(&output.stderr).trim()
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// A command of the `gracchus` CLI against the brokers in `bootstrap`. `arguments` is split at spaces.
pub fn cli(binary: &Path, bootstrap: &str, arguments: &str) -> Command {
    let mut command = Command::new(binary);
    command
        .args(arguments.split(' '))
        .args(["--bootstrap-server", bootstrap]);
    command
}

/// Opens a file for appending, and creates it if necessary.
pub fn append_to(path: &Path) -> Result<File> {
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.with_context(|| format!("cannot write {}", path.display()))
}

/// Appends a line to `commands.log` in `dir`, with the time of day in UTC, as in the nodes' logs.
pub fn note(dir: &Path, line: &str) -> Result<()> {
    let mut log = append_to(&dir.join("commands.log"))?;
    let now = now_ms();
    let (hour, minute, second, ms) = (
        now / 3_600_000 % 24,
        now / 60_000 % 60,
        now / 1000 % 60,
        now % 1000,
    );
    Ok(writeln!(log, "{hour:02}:{minute:02}:{second:02}.{ms:03} {line}")?)
}

/// A process that does not outlive this.
pub struct Owned(pub Child);

impl Owned {
    /// Starts a command without input, with both of its outputs in `log`.
    pub fn spawn(command: &mut Command, log: File) -> Result<Owned> {
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn();
        child
            .map(Owned)
            .with_context(|| format!("cannot start {}", command.get_program().display()))
    }

    /// Its exit status, or `None` if it still runs after `timeout`.
    pub fn wait_for(&mut self, timeout: Duration, interval: Duration) -> Result<Option<ExitStatus>> {
        wait_until(timeout, interval, || Ok(self.0.try_wait()?.is_some()))?;
        Ok(self.0.try_wait()?)
    }

    /// Ends it at once (SIGKILL).
    pub fn kill(&mut self) -> Result<()> {
        self.0.kill()?;
        self.0.wait()?;
        Ok(())
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        // One that is already gone is what is wanted.
        let _ = self.kill();
    }
}
