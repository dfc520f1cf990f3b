//! Questions before a step that cannot be undone. A command whose input is not a terminal is never asked.

use std::io::{self, IsTerminal as _};

use text::{LineEnds, Lines};

const ANSWER_BYTES_MAX: usize = 4096;

/// Whether the user answers yes.
pub fn ask(question: &str) -> anyhow::Result<bool> {
    eprint!("{} [y/N] ", gracchus_terminal::output::harmless(question));
    let answer = Lines::new(io::stdin().lock(), LineEnds::Any, ANSWER_BYTES_MAX)
        .next()
        .transpose()?;
    Ok(answer.is_some_and(|it| matches!(it.to_ascii_lowercase().trim_ascii(), b"y" | b"yes")))
}

/// Fails if a user who can see the question declines to delete `what`.
pub(super) fn deletion(what: &str) -> anyhow::Result<()> {
    if is_interactive() {
        anyhow::ensure!(
            ask(&format!("permanently delete {what}?"))?,
            "nothing was deleted; --yes skips the confirmation"
        );
    }
    Ok(())
}

/// Whether a user can see a question and answer it.
pub fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}
