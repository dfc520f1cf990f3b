//! A program that is told lines and answers with lines of JSON, and what it and the broker use meanwhile.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use harness::node::output_file;
use harness::program::Owned;
use serde_json::Value;

use crate::bench::process::tree_cpu;
use crate::bench::session::Session;

/// A program that runs until this is dropped.
pub(super) struct Program {
    child: Owned,
    lines: Receiver<String>,
    /// Where its error output is.
    log: PathBuf,
}

/// Seconds of the processor.
#[derive(Clone, Copy)]
pub(super) struct Cpu {
    pub(super) library: f64,
    pub(super) broker: f64,
}

impl Program {
    pub(super) fn start(session: &Session<'_>, name: &str, command: &mut Command) -> Result<Program> {
        let log = session.bench.home.join(format!("{name}.log"));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(output_file(&log)?);
        let program = command.get_program().display().to_string();
        let mut child = Owned(command.spawn().with_context(|| format!("cannot run {program}"))?);
        let output = child.0.stdout.take().context("its output is a pipe")?;
        let (said, lines) = channel();
        std::thread::spawn(move || {
            // A virtual machine may put in a word of its own.
            let all = BufReader::new(output).lines().map_while(Result::ok);
            all.filter(|line| line.starts_with('{'))
                .try_for_each(|line| said.send(line))
        });
        Ok(Program { child, lines, log })
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.0.id()
    }

    pub(super) fn tell(&mut self, line: &str) -> Result<()> {
        let input = self.child.0.stdin.as_mut().context("its input is a pipe")?;
        writeln!(input, "{line}").map_err(|_| self.failure("has ended"))
    }

    /// Its next line, if that comes in time.
    pub(super) fn listen(&self, patience: Duration) -> Result<Option<Value>> {
        match self.lines.recv_timeout(patience) {
            Ok(line) => Ok(Some(serde_json::from_str(&line).context(line)?)),
            Err(RecvTimeoutError::Timeout) => Ok(None),
            Err(RecvTimeoutError::Disconnected) => Err(self.failure("has ended")),
        }
    }

    /// Its next line, which has to come in time.
    pub(super) fn answer(&self, patience: Duration) -> Result<Value> {
        self.listen(patience)?
            .ok_or_else(|| self.failure(&format!("says nothing for {patience:?}")))
    }

    /// What it and the broker have used so far.
    pub(super) fn cpu(&self, session: &Session<'_>) -> Result<Cpu> {
        Ok(Cpu {
            library: tree_cpu(self.pid())?,
            broker: tree_cpu(session.running.pid()?)?,
        })
    }

    pub(super) fn cpu_since(&self, session: &Session<'_>, before: Cpu) -> Result<Cpu> {
        let now = self.cpu(session)?;
        Ok(Cpu {
            library: now.library - before.library,
            broker: now.broker - before.broker,
        })
    }

    fn failure(&self, what: &str) -> anyhow::Error {
        let said = std::fs::read_to_string(&self.log).unwrap_or_default();
        let name = self.log.file_stem().unwrap_or_default().display();
        match said.lines().last() {
            Some(last) => anyhow!(
                "{name} {what}; the last line of {} is: {last}",
                self.log.display()
            ),
            None => anyhow!("{name} {what}"),
        }
    }
}
