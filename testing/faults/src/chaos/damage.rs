//! What may happen to the files of a node that does not run. Two others have all that counts, so nothing may be lost; whether
//! the node starts with what is left or says why not is its own affair.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use harness::random::Random;

use super::cluster::Cluster;

/// Something that happens to a file.
#[derive(Clone, Copy, Debug)]
enum Harm {
    /// The file is gone.
    Gone,
    /// It has no content.
    Empty,
    /// Its end is missing.
    Cut,
    /// A page of what was written is blank.
    BlankPage,
    /// One bit is another.
    Flipped,
    /// All of it is overwritten.
    Garbage,
}

/// Files by the end of their names, and what happens to them.
const HARMS: [(&str, &[Harm]); 8] = [
    (
        ".log",
        &[Harm::Gone, Harm::Empty, Harm::Cut, Harm::BlankPage, Harm::Flipped],
    ),
    (".index", &[Harm::Gone, Harm::Empty, Harm::Garbage]),
    (".timeindex", &[Harm::Gone, Harm::Empty, Harm::Garbage]),
    (
        "leader-epoch-checkpoint",
        &[Harm::Gone, Harm::Empty, Harm::Garbage],
    ),
    (
        "recovery-point-offset-checkpoint",
        &[Harm::Gone, Harm::Empty, Harm::Garbage],
    ),
    (
        "replication-offset-checkpoint",
        &[Harm::Gone, Harm::Empty, Harm::Garbage],
    ),
    (
        "gracchus-journal-a",
        &[Harm::Gone, Harm::Cut, Harm::BlankPage, Harm::Garbage],
    ),
    ("gracchus-broker-epoch", &[Harm::Gone, Harm::Empty, Harm::Garbage]),
];

/// Ends a node, in order or not, and damages some files of one kind. All files of partitions are of records: what a controller
/// voted for has no copy elsewhere.
pub(crate) fn strike(cluster: &mut Cluster, number: usize, random: &mut Random) -> Result<String> {
    let how = match random.below(3) {
        0 => {
            cluster.stop(&[number])?;
            "stopped"
        }
        _ => {
            cluster.kill(&[number])?;
            "killed"
        }
    };
    let mut files = Vec::new();
    // Not every kind is always there, the journal after an orderly end for one; segments are.
    let harm = loop {
        let (name, harms) = random.of(&HARMS);
        find(&cluster.data(number)?, name, &mut files)?;
        ensure!(
            name != ".log" || !files.is_empty(),
            "node {} has no segment",
            number + 1
        );
        if !files.is_empty() {
            break random.of(harms);
        }
    };
    files.sort();
    let mut harmed = Vec::new();
    for _ in 0..files.len().min(3) {
        let file = files.swap_remove(random.below(files.len()));
        happen(harm, &file, random).with_context(|| format!("{harm:?} {}", file.display()))?;
        let name = file.strip_prefix(cluster.data(number)?)?.display().to_string();
        harmed.push(name);
    }
    cluster.damaged.push(number);
    Ok(format!("{how} {number}, then {harm:?}: {}", harmed.join(", ")))
}

/// All files below a folder whose names end so, but those of the metadata log.
fn find(folder: &Path, name: &str, files: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            if !path.ends_with("__cluster_metadata-0") {
                find(&path, name, files)?;
            }
        } else if path.to_string_lossy().ends_with(name) {
            files.push(path);
        }
    }
    Ok(())
}

fn happen(harm: Harm, path: &Path, random: &mut Random) -> Result<()> {
    let content = fs::read(path)?;
    let written = content
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1);
    let file = OpenOptions::new().write(true).open(path)?;
    let place = random.below(written);
    match harm {
        Harm::Gone => fs::remove_file(path)?,
        Harm::Empty => file.set_len(0)?,
        Harm::Cut => file.set_len(place as u64)?,
        Harm::BlankPage => {
            let page = place / 4096 * 4096;
            file.write_all_at(&vec![0; (written - page).min(4096)], page as u64)?;
        }
        Harm::Flipped => {
            let byte = content.get(place).copied().unwrap_or(0);
            file.write_all_at(&[byte ^ (1 << random.below(8))], place as u64)?;
        }
        Harm::Garbage => file.write_all_at(&vec![0xa5; written], 0)?,
    }
    Ok(file.sync_all()?)
}
