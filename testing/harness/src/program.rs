//! Other programs: one that is run to its end, and one that ends with whoever holds it.

use std::process::{Child, Command};

use anyhow::{Context as _, Result, ensure};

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

/// A process that does not outlive this.
pub struct Owned(pub Child);

impl Owned {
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
