//! What may happen to the journal of a broker that is dead, and whether the next start is honest about it: what was
//! acknowledged is there, or the log says whose records are missing, and the files are kept.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

const PAGE: u64 = 4096;
const HALVES: [&str; 2] = ["gracchus-journal-a", "gracchus-journal-b"];

/// Something that happens to a journal.
pub(crate) struct Damage {
    pub(crate) name: &'static str,
    /// What the log says of it; nothing where it does no harm.
    told: &'static str,
    happen: fn(&Path) -> Result<()>,
}

/// All that is tried, in turn.
pub(crate) const DAMAGES: [Damage; 10] = [
    Damage {
        name: "the first page of the half in use is blank",
        told: "has a corrupt header",
        happen: |data| write(&data.join(HALVES[0]), 0, &[0; PAGE as usize]),
    },
    Damage {
        name: "both halves are overwritten",
        told: "has a corrupt header",
        happen: |data| HALVES.iter().try_for_each(|half| fill(&data.join(half), 0xa5)),
    },
    Damage {
        name: "both halves are blank",
        told: "has a corrupt header",
        happen: |data| HALVES.iter().try_for_each(|half| fill(&data.join(half), 0)),
    },
    Damage {
        name: "a half is gone",
        told: "gracchus-journal-a is missing",
        happen: |data| Ok(fs::remove_file(data.join(HALVES[0]))?),
    },
    Damage {
        name: "both halves are gone",
        told: "gracchus-journal-b is missing",
        happen: |data| {
            HALVES
                .iter()
                .try_for_each(|half| Ok(fs::remove_file(data.join(half))?))
        },
    },
    Damage {
        name: "all three files are gone",
        told: "gracchus-journal is missing",
        happen: |data| {
            let mut files = HALVES.iter().chain(&["gracchus-journal"]);
            files.try_for_each(|file| Ok(fs::remove_file(data.join(file))?))
        },
    },
    Damage {
        name: "a half is cut in the middle of what it holds",
        told: " bytes, expected ",
        happen: |data| {
            let half = data.join(HALVES[0]);
            let length = written(&half)? / 2 / PAGE * PAGE;
            Ok(OpenOptions::new().write(true).open(half)?.set_len(length)?)
        },
    },
    Damage {
        name: "a half is a copy of the other",
        told: "gracchus-journal-",
        happen: |data| Ok(fs::copy(data.join(HALVES[1]), data.join(HALVES[0])).map(|_| ())?),
    },
    Damage {
        name: "a page in the middle is blank",
        told: "gracchus-journal-",
        happen: |data| {
            let half = data.join(HALVES[0]);
            let page = written(&half)? / 2 / PAGE * PAGE;
            write(&half, page.max(PAGE), &[0; PAGE as usize])
        },
    },
    Damage {
        name: "the halves have changed places",
        told: "",
        happen: |data| {
            let [one, two] = HALVES.map(|half| data.join(half));
            let aside = data.join("aside");
            fs::rename(&one, &aside)?;
            fs::rename(&two, &one)?;
            Ok(fs::rename(&aside, &two)?)
        },
    },
];

impl Damage {
    /// Does it, where there is a journal with something in it. Whether there was.
    pub(crate) fn happen(&self, data: &Path) -> Result<bool> {
        let is_in_use = data.join("gracchus-journal").exists() && written(&data.join(HALVES[0]))? > 8 * PAGE;
        if is_in_use {
            (self.happen)(data).with_context(|| self.name)?;
        }
        Ok(is_in_use)
    }

    /// What of a round is no honest loss: `log` is what the start said, `lost` what the clients miss.
    pub(crate) fn judge(
        &self,
        log: &str,
        data: &Path,
        lost: Vec<String>,
        partitions: &[String],
    ) -> Vec<String> {
        let mut anomalies = Vec::new();
        if !log.contains(self.told) {
            anomalies.push(format!("{}: the start does not say {:?}", self.name, self.told));
        }
        let is_kept = HALVES
            .iter()
            .any(|half| data.join(format!("{half}.damaged")).exists());
        let is_gone = self.name.ends_with(" are gone");
        if !self.told.is_empty() && !is_kept && !is_gone {
            anomalies.push(format!("{}: the files were not kept", self.name));
        }
        let is_loss_told = partitions
            .iter()
            .all(|partition| log.contains(&format!("{partition}: log end offset is ")));
        let is_honest = |anomaly: &String| {
            let is_loss = ["lost write", "committed offset"]
                .iter()
                .any(|loss| anomaly.starts_with(loss));
            is_loss && is_loss_told
        };
        anomalies.extend(lost.into_iter().filter(|anomaly| !is_honest(anomaly)));
        anomalies
    }
}

fn write(path: &PathBuf, position: u64, bytes: &[u8]) -> Result<()> {
    Ok(OpenOptions::new()
        .write(true)
        .open(path)?
        .write_all_at(bytes, position)?)
}

fn fill(path: &PathBuf, byte: u8) -> Result<()> {
    let length = usize::try_from(fs::metadata(path)?.len())?;
    Ok(fs::write(path, vec![byte; length])?)
}

/// Up to where something was written to a half.
fn written(path: &Path) -> Result<u64> {
    let content = fs::read(path)?;
    let last = content.iter().rposition(|byte| *byte != 0);
    Ok(last.map_or(0, |last| last as u64 + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_is_honest_only_if_it_is_told_of_every_partition() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("gracchus-journal-b.damaged"), "").unwrap();
        let [_, both, ..] = DAMAGES;
        let partitions = ["t-0".to_owned(), "t-1".to_owned()];
        let judge =
            |log: &str, lost: &str| both.judge(log, folder.path(), vec![lost.to_owned()], &partitions);
        let told =
            "gracchus-journal-a has a corrupt header\nt-0: log end offset is 4; \nt-1: log end offset is 0; ";
        assert_eq!(judge(told, "lost write: x"), [""; 0]);
        assert_eq!(judge(told, "duplicate: x"), ["duplicate: x"]);
        assert_eq!(
            judge(
                "gracchus-journal-a has a corrupt header\nt-0: log end offset is 4",
                "lost write: x"
            )
            .len(),
            1
        );
        assert_eq!(judge("", "lost write: x").len(), 2);
    }
}
