//! The file in which a campaign keeps its rounds, so that it goes on where it stopped: a line each, behind the build it is of.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::program::append_to;

/// The lines of one build.
pub struct Rounds {
    path: PathBuf,
    build: String,
}

impl Rounds {
    /// Discards the rounds of all builds.
    pub fn clear(path: &Path) -> Result<()> {
        if path.exists() {
            fs::remove_file(path)?;
        }
        Ok(())
    }

    /// Also returns the lines that earlier runs of the same binary have appended.
    pub fn open(path: &Path, binary: &Path) -> Result<(Rounds, Vec<String>)> {
        let (path, build) = (path.to_owned(), build_of(binary)?);
        let text = fs::read_to_string(&path).unwrap_or_default();
        let own = text
            .lines()
            .filter_map(|line| line.strip_prefix(&build)?.strip_prefix('\t'));
        let earlier = own.map(str::to_owned).collect();
        Ok((Rounds { path, build }, earlier))
    }

    pub fn append(&self, line: &str) -> Result<()> {
        Ok(writeln!(append_to(&self.path)?, "{}\t{line}", self.build)?)
    }
}

/// What tells one build of a binary from another: its size and its time.
fn build_of(binary: &Path) -> Result<String> {
    let meta = binary
        .metadata()
        .with_context(|| format!("no binary at {}", binary.display()))?;
    let built = meta.modified()?.duration_since(std::time::UNIX_EPOCH)?.as_secs();
    Ok(format!("{}-{built}", meta.len()))
}
