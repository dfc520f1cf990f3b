//! How the transactions of a partition have ended, by the markers in its segments alone.
//!
//! No index is read: what a broker tells its consumers of aborted records is what is judged.

use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use harness::fetch::read_all;
use harness::replicas::records;

/// Places in a batch.
const LENGTH: usize = 8;
const ATTRIBUTES: usize = 21;
const LAST_OFFSET_DELTA: usize = 23;
const PRODUCER_ID: usize = 43;
/// The type in a marker's key: behind the header, five fields of one byte each, and the key's version.
const MARKER_TYPE: usize = 61 + 5 + 2;
/// What a batch's length does not count.
const BEFORE_LENGTH: usize = 12;
const CONTROL: i16 = 0x20;
const COMMIT: i16 = 1;

/// The offsets of records, by the end of their transaction. Those of one that is open are in neither.
#[derive(Clone, Debug, Default)]
pub(super) struct Ends {
    pub(super) committed: BTreeSet<i64>,
    pub(super) aborted: BTreeSet<i64>,
}

impl Ends {
    /// Reads the folder of a partition whose node has stopped.
    pub(super) fn read(folder: &Path) -> Result<Ends> {
        ensure!(folder.exists(), "no log in {}", folder.display());
        Ends::of(&records(folder)?).with_context(|| format!("a batch is cut off in {}", folder.display()))
    }

    /// The same for a tiered partition, whose batches only its leader can bring together.
    pub(super) fn fetch(address: &str, partition: (&str, i32)) -> Result<Ends> {
        let mut log = Vec::new();
        read_all(address, partition, |batches| log.extend_from_slice(batches))?;
        Ends::of(&log).with_context(|| format!("a batch of {partition:?} is cut off"))
    }

    fn of(mut log: &[u8]) -> Option<Ends> {
        let mut ends = Ends::default();
        let mut open: HashMap<i64, Vec<RangeInclusive<i64>>> = HashMap::new();
        while !log.is_empty() {
            let length = usize::try_from(i32::from_be_bytes(field(log, LENGTH)?)).ok()?;
            let (batch, rest) = log.split_at_checked(BEFORE_LENGTH + length)?;
            log = rest;
            let written = open
                .entry(i64::from_be_bytes(field(batch, PRODUCER_ID)?))
                .or_default();
            if i16::from_be_bytes(field(batch, ATTRIBUTES)?) & CONTROL == 0 {
                let first = i64::from_be_bytes(field(batch, 0)?);
                written.push(first..=first + i64::from(i32::from_be_bytes(field(batch, LAST_OFFSET_DELTA)?)));
            } else if i16::from_be_bytes(field(batch, MARKER_TYPE)?) == COMMIT {
                ends.committed.extend(written.drain(..).flatten());
            } else {
                ends.aborted.extend(written.drain(..).flatten());
            }
        }
        Some(ends)
    }
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(first: i64, records: u8, producer: u8) -> Vec<u8> {
        let mut batch = vec![0; 78];
        batch[..8].copy_from_slice(&first.to_be_bytes());
        (batch[11], batch[22], batch[26], batch[50]) = (66, 0x10, records - 1, producer);
        batch
    }

    fn marker(offset: i64, producer: u8, kind: u8) -> Vec<u8> {
        let mut batch = batch(offset, 1, producer);
        batch[22] = 0x30;
        batch[61..70].copy_from_slice(&[32, 0, 0, 0, 8, 0, 0, 0, kind]);
        batch
    }

    #[test]
    fn a_marker_ends_what_its_own_producer_wrote_since_the_last() {
        let log = [
            batch(0, 2, 7),
            batch(2, 1, 8),
            marker(3, 7, 0),
            batch(4, 1, 7),
            marker(5, 8, 1),
            marker(6, 7, 1),
            batch(7, 1, 8),
        ]
        .concat();
        let ends = Ends::of(&log).unwrap();
        assert_eq!(ends.aborted, BTreeSet::from([0, 1]));
        assert_eq!(ends.committed, BTreeSet::from([2, 4]));
        assert!(Ends::of(&log[..100]).is_none());
    }
}
