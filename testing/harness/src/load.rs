//! The clients of a cluster under faults: `peers/chaos/load.py` and `peers/chaos/read.py` on librdkafka.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;

use crate::history::{Anomaly, Broken, Held, Told};
use crate::program::Printed as _;
use crate::script::Script;
use crate::time::{now_ms, wait_until};

/// Topics with their partitions: of one, of a few, and of more than there are cores.
pub const TOPICS: [&str; 3] = ["chaos-one:1", "chaos-few:4", "chaos-many:19"];
/// The partitions of all.
const KEYS: usize = 24;
/// The longest a partition may take no record after all was mended.
const RESUME_MAX: Duration = Duration::from_secs(60);

/// What the producers do about repetitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Producers {
    /// The broker recognises them.
    Idempotent,
    /// Nobody does.
    Plain,
}

/// A running load, and what its clients were told.
pub struct Load {
    script: Script,
    bootstrap: String,
    notes: Notes,
    pub told: Told,
}

/// What clients append to a file, a line for each thing they are told, heard as it comes.
pub struct Notes {
    path: PathBuf,
    read_to: u64,
}

impl Notes {
    pub fn new(path: PathBuf) -> Notes {
        Notes { path, read_to: 0 }
    }

    /// Hears what came since the last time, as far as whole lines go. A line that is not understood fails each call from
    /// then on: who tries again must not go on without it.
    pub fn hear(&mut self, told: &mut Told) -> Result<()> {
        let from = self.read_to;
        let lines = self.lines()?;
        self.read_to = from;
        for line in lines.split_inclusive('\n') {
            told.hear(line.trim_end_matches('\n'))?;
            self.read_to += line.len() as u64;
        }
        Ok(())
    }

    /// The whole lines that came since the last time.
    pub fn lines(&mut self) -> Result<String> {
        let mut file = File::open(&self.path)?;
        file.seek(SeekFrom::Start(self.read_to))?;
        let mut text = String::new();
        file.read_to_string(&mut text)?;
        text.truncate(text.rfind('\n').map_or(0, |at| at + 1));
        self.read_to += text.len() as u64;
        Ok(text)
    }
}

/// All that a cluster has of some topics, each named as `NAME:PARTITIONS`.
pub fn held(bootstrap: &str, topics: &[&str]) -> Result<Held> {
    let mut read = Script::command("chaos/read.py");
    Held::parse(&read.arg(bootstrap).args(topics).printed()?)
}

impl Load {
    /// Starts the clients, whose notes land in `dir`.
    pub fn start(bootstrap: &str, dir: &Path, producers: Producers) -> Result<Load> {
        let producers = match producers {
            Producers::Idempotent => "idempotent",
            Producers::Plain => "plain",
        };
        let mut command = Script::command("chaos/load.py");
        command.arg(bootstrap).arg(dir).arg(producers).args(TOPICS);
        Ok(Load {
            script: Script::start(&mut command, dir.join("load.log"))?,
            bootstrap: bootstrap.to_owned(),
            notes: Notes::new(dir.join("events.tsv")),
            told: Told::new(KEYS),
        })
    }

    /// Some 750 records a second, as at the start: for the moments at which something happens.
    pub fn busy(&mut self) -> Result<()> {
        self.script.say("busy")
    }

    /// Some 90 records a second: for the time in which all wait.
    pub fn calm(&mut self) -> Result<()> {
        self.script.say("calm")
    }

    /// Hears what the clients were told since the last time.
    pub fn hear(&mut self) -> Result<()> {
        self.script.check()?;
        self.notes.hear(&mut self.told)
    }

    /// Reads all that the cluster has.
    pub fn held(&self) -> Result<Held> {
        held(&self.bootstrap, &TOPICS)
    }

    /// Lets the clients deliver what they still hold and read to the end, and ends them.
    pub fn finish(&mut self) -> Result<()> {
        self.script.say("finish")?;
        self.script.finish()?;
        self.hear()
    }
}

/// Waits until every partition took a record from now on.
pub fn wait_for_writes(load: &mut Load) -> Result<Option<Broken>> {
    let (since, mut silent) = (now_ms(), Vec::new());
    let has_resumed = wait_until(RESUME_MAX, Duration::from_millis(50), || {
        load.hear()?;
        silent = load.told.silent_since(since);
        Ok(silent.is_empty())
    })?;
    Ok((!has_resumed).then(|| Broken {
        anomaly: Anomaly::Stuck,
        what: format!("keys {silent:?} took no record in {RESUME_MAX:?} after all was mended"),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_is_not_understood_is_never_passed_over() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "acked\t5\t0\t0\ta.0\nnonsense\nacked\t6\t0\t1\ta.1\n").unwrap();
        let (mut notes, mut told) = (Notes::new(file.path().to_owned()), Told::new(1));
        for _ in 0..2 {
            assert!(notes.hear(&mut told).is_err());
            assert_eq!(told.acknowledged(), 1);
        }
    }
}
