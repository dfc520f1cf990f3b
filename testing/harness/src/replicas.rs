//! Whether the brokers hold the same bytes of every partition when all has come to rest.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::history::{Anomaly, Broken};
use crate::node::files_of;

/// Every partition of which one of these data directories holds something else than the first, no broker running.
pub fn compare(folders: &[PathBuf]) -> Result<Vec<Broken>> {
    compare_by(folders, |one, other| one == other)
}

/// The same for logs whose starts differ, because each broker applies local retention in its own time.
pub fn compare_ends(folders: &[PathBuf]) -> Result<Vec<Broken>> {
    compare_by(folders, |one, other| {
        one.is_empty() == other.is_empty() && (one.ends_with(other) || other.ends_with(one))
    })
}

fn compare_by(folders: &[PathBuf], is_same: fn(&[u8], &[u8]) -> bool) -> Result<Vec<Broken>> {
    let mut names = BTreeSet::new();
    for folder in folders {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // What is not committed of the metadata may differ.
            if entry.file_type()?.is_dir() && name != "__cluster_metadata-0" {
                names.insert(name);
            }
        }
    }
    let mut broken = Vec::new();
    for name in names {
        let logs = folders
            .iter()
            .map(|folder| records(&folder.join(&name)))
            .collect::<Result<Vec<_>>>()?;
        let same = |log: &Vec<u8>| logs.iter().all(|other| is_same(other, log));
        if !logs.iter().all(same) {
            let lengths: Vec<usize> = logs.iter().map(Vec::len).collect();
            let what = format!("{name} differs between brokers, which hold {lengths:?} bytes of it");
            broken.push(Broken {
                anomaly: Anomaly::Replicas,
                what,
            });
        }
    }
    Ok(broken)
}

/// The content of all segments, one after the other: they may begin at other offsets elsewhere.
pub fn records(folder: &Path) -> Result<Vec<u8>> {
    let mut all = Vec::new();
    if folder.exists() {
        for segment in files_of(folder, &["log"])? {
            all.extend(fs::read(segment)?);
        }
    }
    Ok(all)
}

/// A log without the batches that end below `offset`.
pub fn from_offset(mut log: &[u8], offset: i64) -> &[u8] {
    while let Some((_, rest)) = split_batch(log).filter(|(last, _)| *last < offset) {
        log = rest;
    }
    log
}

/// The first batch's last offset, and what follows that batch.
fn split_batch(log: &[u8]) -> Option<(i64, &[u8])> {
    let field = |at: usize| Some(u32::from_be_bytes(*log.get(at..)?.first_chunk()?));
    let (base, length, last_delta) = (i64::from_be_bytes(*log.first_chunk()?), field(8)?, field(23)?);
    Some((
        base.checked_add(last_delta.into())?,
        log.get(12 + length as usize..)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_batches_below_the_offset_are_dropped() {
        let batch_of_two = |base| {
            let mut batch = [0; 61];
            (batch[7], batch[11], batch[26]) = (base, 49, 1);
            batch
        };
        let log = [0, 2].map(batch_of_two).concat();
        for (offset, dropped) in [(0, 0), (1, 0), (2, 61), (3, 61), (4, 122)] {
            assert_eq!(from_offset(&log, offset), &log[dropped..]);
        }
        assert_eq!(from_offset(&log[..100], 4), &log[61..100]);
    }

    #[test]
    fn the_same_bytes_may_lie_in_other_segments() {
        let folder = tempfile::tempdir().unwrap();
        let write = |broker: &str, segment: &str, bytes: &str| {
            let partition = folder.path().join(broker).join("t-0");
            fs::create_dir_all(&partition).unwrap();
            fs::write(partition.join(segment), bytes).unwrap();
        };
        let compared = || {
            compare(&["a", "b"].map(|broker| folder.path().join(broker)))
                .unwrap()
                .len()
        };
        write("a", "0.log", "one, two");
        write("b", "0.log", "one, ");
        assert_eq!(compared(), 1);
        write("b", "5.log", "two");
        assert_eq!(compared(), 0);
        write("b", "5.log", "tw0");
        assert_eq!(compared(), 1);
    }
}
