//! What each round found, kept across runs of the same binary, and a row of figures for each step.

use std::path::Path;

use anyhow::Result;
use harness::history::{Anomaly, Broken};
use harness::rounds::Rounds;
use serde::{Deserialize, Serialize};

/// During a step the 99th percentile of produces stays below so many times the quiet one.
const SLOWER_MAX: f64 = 3.0;
/// In place of a step: the accounting of all records at the end of a cluster.
pub(super) const RECORDS: &str = "records";
/// Likewise: the accounting was seen to fail where it must.
pub(super) const CONTROL: &str = "control";

/// A step that was taken.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Round {
    pub(super) step: String,
    pub(super) seconds: f64,
    pub(super) acknowledged: usize,
    /// Who was killed, and when.
    pub(super) killed: Option<String>,
    /// Of a step that nobody disturbed.
    pub(super) measured: Option<Measured>,
    /// What reached an application, and other broken promises.
    pub(super) errors: usize,
    pub(super) lost: usize,
    pub(super) duplicated: usize,
    /// What went wrong first, and where the logs are.
    pub(super) finding: Option<String>,
}

/// What producers noticed of a step.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Measured {
    pub(super) partitions: u32,
    pub(super) p99_ms: f64,
    pub(super) quiet_p99_ms: f64,
}

impl Measured {
    fn is_gentle(&self) -> bool {
        self.p99_ms < SLOWER_MAX * self.quiet_p99_ms
    }
}

impl Round {
    /// Counts broken promises by their kinds.
    pub(super) fn with(mut self, broken: &[Broken]) -> Round {
        for it in broken {
            let count = match it.anomaly {
                Anomaly::LostWrite | Anomaly::PhantomRead | Anomaly::Gap => &mut self.lost,
                Anomaly::Duplicate => &mut self.duplicated,
                _ => &mut self.errors,
            };
            *count += 1;
        }
        self.finding = broken.first().map(ToString::to_string);
        self
    }
}

/// A file of rounds, a line of JSON each behind the build that it is of.
pub(super) struct Ledger {
    file: Rounds,
    rounds: Vec<Round>,
}

impl Ledger {
    /// Reads what earlier runs of this build found.
    pub(super) fn open(path: &Path, binary: &Path) -> Result<Ledger> {
        let (file, lines) = Rounds::open(path, binary)?;
        let rounds = lines
            .iter()
            .filter_map(|json| serde_json::from_str(json).ok())
            .collect();
        Ok(Ledger { file, rounds })
    }

    pub(super) fn note(&mut self, round: Round) -> Result<()> {
        self.file.append(&serde_json::to_string(&round)?)?;
        self.rounds.push(round);
        Ok(())
    }

    fn of(&self, step: &str) -> Vec<&Round> {
        self.rounds.iter().filter(|round| round.step == step).collect()
    }

    /// The kills in a step after which all was well.
    pub(super) fn kills(&self, step: &str) -> usize {
        let rounds = self.of(step).into_iter();
        rounds
            .filter(|it| it.killed.is_some() && it.finding.is_none())
            .count()
    }

    /// Whether the step was gentle enough when it was last measured, at this size.
    pub(super) fn was_gentle(&self, step: &str, partitions: u32) -> bool {
        let last = self.of(step).into_iter().rev().find_map(|it| it.measured);
        last.is_some_and(|it| it.partitions == partitions && it.is_gentle())
    }

    pub(super) fn has(&self, step: &str) -> bool {
        !self.of(step).is_empty()
    }

    /// All that went wrong, with its step.
    pub(super) fn findings(&self) -> Vec<String> {
        let finding = |it: &Round| Some(format!("{}: {}", it.step, it.finding.as_ref()?));
        self.rounds.iter().filter_map(finding).collect()
    }

    /// The figures of a step.
    pub(super) fn row(&self, step: &str) -> String {
        let rounds = self.of(step);
        let last = rounds
            .iter()
            .rev()
            .find_map(|it| Some((it.seconds, it.measured?)));
        let measured = last.map_or("not measured".to_owned(), |(seconds, it)| {
            format!(
                "{seconds:.0} s with {} partitions, produce p99 {:.1} ms, {:.1} times the quiet {:.1} ms{}",
                it.partitions,
                it.p99_ms,
                it.p99_ms / it.quiet_p99_ms,
                it.quiet_p99_ms,
                if it.is_gentle() { "" } else { " (too slow)" }
            )
        });
        format!(
            "{step}: {measured}; {} kills ended well; {} errors in applications, {} findings",
            self.kills(step),
            rounds.iter().map(|it| it.errors).sum::<usize>(),
            rounds.iter().filter(|it| it.finding.is_some()).count()
        )
    }

    /// The figures of the accounting.
    pub(super) fn records_row(&self) -> String {
        let rounds = self.of(RECORDS);
        let sum = |count: fn(&Round) -> usize| rounds.iter().copied().map(count).sum::<usize>();
        format!(
            "{RECORDS}: {} acknowledged on {} clusters, {} lost, {} duplicated, {} other faults, {} findings; \
             the control {}",
            sum(|it| it.acknowledged),
            rounds.len(),
            sum(|it| it.lost),
            sum(|it| it.duplicated),
            sum(|it| it.errors),
            sum(|it| usize::from(it.finding.is_some())),
            if self.has(CONTROL) {
                "failed, as it must"
            } else {
                "has shown nothing"
            }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_goes_on_for_the_same_build_and_counts_only_what_ended_well() {
        let folder = tempfile::tempdir().unwrap();
        for build in ["one", "another"] {
            std::fs::write(folder.path().join(build), build).unwrap();
        }
        let open =
            |build: &str| Ledger::open(&folder.path().join("ledger"), &folder.path().join(build)).unwrap();
        let round = |killed: Option<&str>, p99_ms: Option<f64>| Round {
            step: "move".to_owned(),
            killed: killed.map(str::to_owned),
            measured: p99_ms.map(|p99_ms| Measured {
                partitions: 10,
                p99_ms,
                quiet_p99_ms: 4.0,
            }),
            ..Round::default()
        };
        let refused = Broken {
            anomaly: Anomaly::Refused,
            what: "no".to_owned(),
        };
        let mut ledger = open("one");
        ledger.note(round(None, Some(12.0))).unwrap();
        assert!(!ledger.was_gentle("move", 10) && ledger.row("move").contains("too slow"));
        ledger.note(round(None, Some(11.0))).unwrap();
        ledger.note(round(Some("node 1"), None)).unwrap();
        ledger.note(round(Some("node 2"), None).with(&[refused])).unwrap();
        let again = open("one");
        assert!(again.was_gentle("move", 10) && !again.was_gentle("move", 1000));
        assert_eq!(again.kills("move"), 1);
        assert_eq!(again.findings(), ["move: Refused: no"]);
        assert!(!open("another").has("move"));
    }

    #[test]
    fn the_row_of_the_records_counts_a_cluster_that_failed_before_its_check() {
        let directory = tempfile::tempdir().unwrap();
        let binary = directory.path().join("binary");
        std::fs::write(&binary, "build").unwrap();
        let mut ledger = Ledger::open(&directory.path().join("ledger"), &binary).unwrap();
        for finding in [None, Some("node 1 did not start".to_owned())] {
            let round = Round {
                step: RECORDS.to_owned(),
                finding,
                ..Round::default()
            };
            ledger.note(round).unwrap();
        }
        let row = ledger.records_row();
        assert!(row.contains("0 other faults, 1 findings;"), "{row}");
    }
}
