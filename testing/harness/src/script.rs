//! A script of `peers` that runs beside a campaign, takes orders by the line, and answers by the line.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Command, Stdio};

use anyhow::{Context as _, Result, bail, ensure};

use crate::node::output_file;
use crate::program::Owned;

/// A script that runs until it is finished or dropped.
pub struct Script {
    child: Owned,
    answers: BufReader<ChildStdout>,
    log: PathBuf,
}

impl Script {
    /// The command of a script, by its path under `peers`.
    pub fn command(name: &str) -> Command {
        Command::new(Path::new(crate::peer!("")).join(name))
    }

    /// Starts it, with its error output in `log`, and waits until it says `started`.
    pub fn start(command: &mut Command, log: PathBuf) -> Result<Script> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(output_file(&log)?)
            .spawn()
            .with_context(|| format!("cannot start {}", command.get_program().display()))?;
        let answers = BufReader::new(child.stdout.take().context("the output is a pipe")?);
        let mut script = Script {
            child: Owned(child),
            answers,
            log,
        };
        script.hears("started")?;
        Ok(script)
    }

    pub fn say(&mut self, order: &str) -> Result<()> {
        let stdin = self.child.0.stdin.as_mut().context("the input is a pipe")?;
        writeln!(stdin, "{order}")
            .with_context(|| format!("a script takes no orders; see {}", self.log.display()))
    }

    /// Its next line.
    pub fn answer(&mut self) -> Result<String> {
        let mut line = String::new();
        let read = self.answers.read_line(&mut line)?;
        ensure!(read > 0, "a script has ended; see {}", self.log.display());
        Ok(line.trim().to_owned())
    }

    /// Waits for its next line, which has to be this.
    pub fn hears(&mut self, word: &str) -> Result<()> {
        let answer = self.answer()?;
        ensure!(answer == word, "a script says {answer:?} instead of {word:?}");
        Ok(())
    }

    /// An error when it has given up.
    pub fn check(&mut self) -> Result<()> {
        match self.child.0.try_wait()? {
            Some(status) if !status.success() => {
                bail!("a script ended with {status}; see {}", self.log.display())
            }
            _ => Ok(()),
        }
    }

    /// Closes its input, and waits for its end.
    pub fn finish(&mut self) -> Result<()> {
        self.child.0.wait()?;
        self.check()
    }

    /// Ends it at once.
    pub fn abandon(&mut self) -> Result<()> {
        self.child.kill()
    }
}
