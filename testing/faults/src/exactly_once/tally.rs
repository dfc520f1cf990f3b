//! Holds the output of an application against its input.
//!
//! The input is the numbers from 0, each once. A record of the output is `NUMBER`, or `NUMBER KEY COUNT` where the application
//! counts: then the counts of each key go 1, 2, 3.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fmt;

use anyhow::{Context as _, Result, bail};

use super::markers::Ends;

/// A record as it was read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Read {
    partition: usize,
    offset: i64,
    number: u64,
    count: Option<(String, u64)>,
}

/// What was read of one application's topics; within a partition in the order of reading.
#[derive(Clone, Debug, Default)]
pub(super) struct Views {
    input: Vec<Read>,
    /// The output with read_committed, while things failed.
    followed: Vec<Read>,
    /// The same, at the end.
    committed: Vec<Read>,
    uncommitted: Vec<Read>,
}

/// What is wrong with an output; all of it has to be 0.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Faults {
    duplicates: usize,
    lost: usize,
    /// Records that a consumer with read_committed was shown, and that no marker commits.
    aborted_reads: usize,
    wrong_counts: usize,
    /// Records that overtook another between one partition of the input and one of the output.
    out_of_order: usize,
    /// Records that are in only one of two that have to be equal: what was fed and the input, the input and the output's
    /// numbers, what was read while things failed and at the end.
    astray: usize,
}

/// What came of an application.
#[derive(Debug)]
pub(super) struct Tally {
    fed: u64,
    faults: Faults,
    /// Records in the output's log that a marker aborts.
    aborted: usize,
    /// The negative control: the same check of the same output, read uncommitted.
    uncommitted: Faults,
}

impl Views {
    /// Takes the fields of a note of `peers/exactly-once/Witness.java`.
    pub(super) fn hear(&mut self, view: &str, partition: &str, offset: &str, value: &str) -> Result<()> {
        let mut words = value.split(' ');
        let read = Read {
            partition: partition.parse()?,
            offset: offset.parse()?,
            number: words.next().context("no number")?.parse()?,
            count: match (words.next(), words.next()) {
                (Some(key), Some(count)) => Some((key.to_owned(), count.parse()?)),
                _ => None,
            },
        };
        match view {
            "input" => self.input.push(read),
            "followed" => self.followed.push(read),
            "committed" => self.committed.push(read),
            "uncommitted" => self.uncommitted.push(read),
            _ => bail!("no view {view}"),
        }
        Ok(())
    }

    /// How many different numbers have come out so far.
    pub(super) fn arrived(&self) -> u64 {
        numbers(&self.followed).len() as u64
    }

    /// Judges the output of `fed` numbers; `ends` are those of its partitions.
    pub(super) fn tally(&self, fed: u64, ends: &[Ends]) -> Tally {
        let mut faults = self.faults_of(&self.committed, ends);
        let (followed, committed): (BTreeSet<_>, BTreeSet<_>) =
            (self.followed.iter().collect(), self.committed.iter().collect());
        faults.aborted_reads += not_committed(followed.difference(&committed).copied(), ends);
        faults.astray += followed.symmetric_difference(&committed).count();
        faults.astray += numbers(&self.input)
            .symmetric_difference(&(0..fed).collect())
            .count();
        faults.duplicates += self.followed.len() - followed.len();
        faults.duplicates += self.input.len() - numbers(&self.input).len();
        Tally {
            fed,
            faults,
            aborted: ends.iter().map(|ends| ends.aborted.len()).sum(),
            uncommitted: self.faults_of(&self.uncommitted, ends),
        }
    }

    fn faults_of(&self, output: &[Read], ends: &[Ends]) -> Faults {
        let (given, came) = (numbers(&self.input), numbers(output));
        let mut faults = Faults {
            duplicates: output.len() - came.len(),
            lost: given.difference(&came).count(),
            aborted_reads: not_committed(output.iter(), ends),
            astray: came.difference(&given).count(),
            ..Faults::default()
        };
        let sources: HashMap<u64, &Read> = self.input.iter().map(|read| (read.number, read)).collect();
        let (mut counts, mut newest) = (HashMap::new(), BTreeMap::new());
        for read in output {
            if let Some((key, count)) = &read.count {
                let before = counts.insert(key, *count).unwrap_or(0);
                faults.wrong_counts += usize::from(*count != before + 1);
            }
            if let Some(source) = sources.get(&read.number) {
                let before = newest.insert((source.partition, read.partition), source.offset);
                faults.out_of_order += usize::from(before > Some(source.offset));
            }
        }
        faults
    }
}

fn numbers(reads: &[Read]) -> HashSet<u64> {
    reads.iter().map(|read| read.number).collect()
}

fn not_committed<'r>(reads: impl Iterator<Item = &'r Read>, ends: &[Ends]) -> usize {
    let is_committed = |read: &Read| {
        let ends = ends.get(read.partition);
        ends.is_some_and(|ends| ends.committed.contains(&read.offset))
    };
    reads.filter(|read| !is_committed(read)).count()
}

impl Tally {
    /// Whether nothing is wrong, and the check was seen to find what is.
    pub(super) fn is_clean(&self) -> bool {
        self.faults == Faults::default() && self.bites()
    }

    fn bites(&self) -> bool {
        self.uncommitted.duplicates > 0 && self.uncommitted.aborted_reads > 0
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let faults = &self.faults;
        write!(
            f,
            "{} records, {} duplicates, {} lost, {} aborted reads, {} wrong counts, {} out of order, {} astray; {} aborted \
             records in the log, read uncommitted {} duplicates and {} aborted reads{}",
            self.fed,
            faults.duplicates,
            faults.lost,
            faults.aborted_reads,
            faults.wrong_counts,
            faults.out_of_order,
            faults.astray,
            self.aborted,
            self.uncommitted.duplicates,
            self.uncommitted.aborted_reads,
            if self.bites() {
                ""
            } else {
                ", WHICH PROVES NOTHING"
            }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offset and value. The record at offset 1 is aborted, and 5 is committed for those who want to add one.
    const CLEAN: &str = "0:0 a 1, 2:1 a 2, 3:2 b 1";

    fn tally(followed: &str, committed: &str, uncommitted: &str) -> Tally {
        let mut views = Views::default();
        for (view, records) in [
            ("input", "0:0, 1:1, 2:2"),
            ("followed", followed),
            ("committed", committed),
            ("uncommitted", uncommitted),
        ] {
            for record in records.split(", ") {
                let (offset, value) = record.split_once(':').unwrap();
                views.hear(view, "0", offset, value).unwrap();
            }
        }
        let ends = Ends {
            committed: BTreeSet::from([0, 2, 3, 5]),
            aborted: BTreeSet::from([1]),
        };
        views.tally(3, &[ends])
    }

    /// Duplicates, lost, aborted reads, wrong counts, out of order, astray.
    fn found(followed: &str, committed: &str) -> [usize; 6] {
        let all = tally(followed, committed, CLEAN).faults;
        [
            all.duplicates,
            all.lost,
            all.aborted_reads,
            all.wrong_counts,
            all.out_of_order,
            all.astray,
        ]
    }

    #[test]
    fn an_output_is_clean_only_if_the_check_finds_its_aborted_records() {
        assert!(tally(CLEAN, CLEAN, "0:0 a 1, 1:1 a 2, 2:1 a 2, 3:2 b 1").is_clean());
        assert!(!tally(CLEAN, CLEAN, CLEAN).is_clean());
    }

    #[test]
    fn each_fault_of_an_output_is_counted_as_what_it_is() {
        for (output, faults) in [
            (CLEAN, [0; 6]),
            ("0:0 a 1, 2:1 a 2, 3:2 b 1, 5:2 b 2", [1, 0, 0, 0, 0, 0]),
            ("0:0 a 1, 2:1 a 2", [0, 1, 0, 0, 0, 0]),
            ("0:0 a 1, 1:1 a 2, 3:2 b 1", [0, 0, 1, 0, 0, 0]),
            ("0:0 a 1, 2:1 a 3, 3:2 b 1", [0, 0, 0, 1, 0, 0]),
            ("0:1 a 1, 2:0 a 2, 3:2 b 1", [0, 0, 0, 0, 1, 0]),
            ("0:0 a 1, 2:1 a 2, 3:2 b 1, 5:9 b 2", [0, 0, 0, 0, 0, 1]),
        ] {
            assert_eq!(found(output, output), faults, "{output}");
        }
    }

    #[test]
    fn what_was_shown_only_while_things_failed_counts_too() {
        assert_eq!(
            found("0:0 a 1, 1:1 a 2, 2:1 a 2, 3:2 b 1", CLEAN),
            [0, 0, 1, 0, 0, 1]
        );
        assert_eq!(found("0:0 a 1, 3:2 b 1", CLEAN), [0, 0, 0, 0, 0, 1]);
        assert_eq!(found(&format!("{CLEAN}, 3:2 b 1"), CLEAN), [1, 0, 0, 0, 0, 0]);
    }
}
