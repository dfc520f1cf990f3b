//! What each round found, kept across runs of the same binary, and the figures of each kind.

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use super::faults::Kind;
use super::history::{Anomaly, Broken};

/// A file of rounds, a line each.
pub(crate) struct Ledger {
    path: PathBuf,
    binary: String,
    rounds: Vec<Round>,
}

/// What was seen of a round.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Round {
    pub(crate) kind: String,
    pub(crate) acknowledged: usize,
    pub(crate) lost: usize,
    pub(crate) duplicated: usize,
    pub(crate) out_of_order: usize,
    /// Broken promises of other kinds.
    pub(crate) others: usize,
    /// The longest time that a partition took no record.
    pub(crate) pause_ms: u64,
    /// From the end of a dead broker's session until all partitions took records again; none where nobody could tell.
    pub(crate) resumed_ms: Option<u64>,
}

impl Round {
    /// Counts broken promises by their kinds.
    pub(crate) fn with(mut self, broken: &[Broken]) -> Round {
        for broken in broken {
            let count = match broken.anomaly {
                Anomaly::LostWrite | Anomaly::PhantomRead | Anomaly::Gap => &mut self.lost,
                Anomaly::Duplicate => &mut self.duplicated,
                Anomaly::Order | Anomaly::PollOrder => &mut self.out_of_order,
                _ => &mut self.others,
            };
            *count += 1;
        }
        self
    }

    /// Both together.
    fn and(self, other: Round) -> Round {
        Round {
            kind: self.kind,
            acknowledged: self.acknowledged + other.acknowledged,
            lost: self.lost + other.lost,
            duplicated: self.duplicated + other.duplicated,
            out_of_order: self.out_of_order + other.out_of_order,
            others: self.others + other.others,
            pause_ms: self.pause_ms.max(other.pause_ms),
            resumed_ms: None,
        }
    }

    fn figures(&self, rounds: usize) -> String {
        let Round {
            kind,
            acknowledged,
            lost,
            duplicated,
            out_of_order,
            others,
            pause_ms,
            ..
        } = self;
        format!(
            "{kind}: {rounds} rounds, {acknowledged} acknowledged, {lost} lost, {duplicated} duplicated, \
             {out_of_order} out of order, {others} other faults, {pause_ms} ms at most without a write"
        )
    }

    fn is_clean(&self) -> bool {
        self.lost + self.duplicated + self.out_of_order + self.others == 0
    }

    fn line(&self) -> String {
        let resumed = self.resumed_ms.map_or("-".to_owned(), |ms| ms.to_string());
        let Round {
            kind,
            acknowledged,
            lost,
            duplicated,
            out_of_order,
            others,
            pause_ms,
            ..
        } = self;
        format!(
            "{kind}\t{acknowledged}\t{lost}\t{duplicated}\t{out_of_order}\t{others}\t{pause_ms}\t{resumed}"
        )
    }

    fn parse(fields: &[&str]) -> Option<Round> {
        let [
            kind,
            acknowledged,
            lost,
            duplicated,
            out_of_order,
            others,
            pause_ms,
            resumed_ms,
        ] = fields
        else {
            return None;
        };
        Some(Round {
            kind: (*kind).to_owned(),
            acknowledged: acknowledged.parse().ok()?,
            lost: lost.parse().ok()?,
            duplicated: duplicated.parse().ok()?,
            out_of_order: out_of_order.parse().ok()?,
            others: others.parse().ok()?,
            pause_ms: pause_ms.parse().ok()?,
            resumed_ms: resumed_ms.parse().ok(),
        })
    }
}

/// What tells one build of a binary from another: its size and its time.
pub(crate) fn build_of(binary: &Path) -> Result<String> {
    let meta = binary
        .metadata()
        .with_context(|| format!("no binary at {}", binary.display()))?;
    let built = meta.modified()?.duration_since(std::time::UNIX_EPOCH)?.as_secs();
    Ok(format!("{}-{built}", meta.len()))
}

impl Ledger {
    /// Reads what earlier runs of the same binary found, or forgets it.
    pub(crate) fn open(path: &Path, binary: &Path, restart: bool) -> Result<Ledger> {
        if restart && path.exists() {
            std::fs::remove_file(path)?;
        }
        let binary = build_of(binary)?;
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let lines = text.lines().map(|line| line.split('\t').collect::<Vec<_>>());
        let rounds = lines.filter(|fields| fields.first() == Some(&&*binary));
        Ok(Ledger {
            path: path.to_owned(),
            rounds: rounds
                .filter_map(|fields| Round::parse(fields.get(1..)?))
                .collect(),
            binary,
        })
    }

    /// Appends a round.
    pub(crate) fn note(&mut self, round: Round) -> Result<()> {
        let mut file = OpenOptions::new().create(true).append(true).open(&self.path)?;
        writeln!(file, "{}\t{}", self.binary, round.line())?;
        self.rounds.push(round);
        Ok(())
    }

    /// Rounds of this kind that found nothing wrong.
    pub(crate) fn passed(&self, kind: &str) -> u32 {
        let passed = self
            .rounds
            .iter()
            .filter(|round| round.kind == kind && round.is_clean());
        u32::try_from(passed.count()).unwrap_or(u32::MAX)
    }

    /// Whether no round broke a promise.
    pub(crate) fn is_clean(&self) -> bool {
        self.rounds.iter().all(Round::is_clean)
    }

    /// The figures of each kind, on a line each.
    pub(crate) fn summary(&self) -> Vec<String> {
        let kinds = Kind::ALL.map(Kind::name).into_iter().chain(["final", "control"]);
        let of = |kind| {
            self.rounds
                .iter()
                .filter(move |round| round.kind == kind)
                .cloned()
        };
        let mut lines: Vec<String> = kinds
            .filter_map(|kind| Some(of(kind).reduce(Round::and)?.figures(of(kind).count())))
            .collect();
        let controls = self
            .rounds
            .iter()
            .filter(|round| round.kind.starts_with("control"));
        lines.extend(controls.map(|control| format!("{}: broke its promise, as it must", control.kind)));
        if let Some(p99) = self.resumed_p99() {
            lines.push(format!(
                "writes after the end of a dead broker's session: p99 {p99} ms in {} rounds",
                self.resumed().count()
            ));
        }
        lines
    }

    fn resumed(&self) -> impl Iterator<Item = u64> {
        self.rounds.iter().filter_map(|round| round.resumed_ms)
    }

    /// Of [`Round::resumed_ms`].
    pub(crate) fn resumed_p99(&self) -> Option<u64> {
        let mut resumed: Vec<u64> = self.resumed().collect();
        resumed.sort_unstable();
        let place = (resumed.len() * 99).div_ceil(100).saturating_sub(1);
        resumed.get(place).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_goes_on_where_it_was_for_the_same_binary() {
        let folder = tempfile::tempdir().unwrap();
        let binary = folder.path().join("binary");
        std::fs::write(&binary, "one").unwrap();
        let path = folder.path().join("ledger.tsv");
        let round = Round {
            kind: "kill".to_owned(),
            pause_ms: 5,
            resumed_ms: Some(7),
            ..Round::default()
        };
        let lost = Broken {
            anomaly: Anomaly::LostWrite,
            what: String::new(),
        };
        let mut ledger = Ledger::open(&path, &binary, false).unwrap();
        ledger.note(round.clone()).unwrap();
        assert!(ledger.is_clean());
        ledger.note(round.with(&[lost])).unwrap();
        let again = Ledger::open(&path, &binary, false).unwrap();
        assert_eq!(again.rounds, ledger.rounds);
        assert_eq!((again.passed("kill"), again.is_clean()), (1, false));
        std::fs::write(&binary, "another").unwrap();
        assert_eq!(Ledger::open(&path, &binary, false).unwrap().rounds, []);
    }
}
