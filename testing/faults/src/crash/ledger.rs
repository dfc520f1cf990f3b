//! What each round of a campaign found, kept across runs of the same binary.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use harness::rounds::Rounds;

/// A file of lines `binary<TAB>kind<TAB>anomalies<TAB>first anomaly`.
pub(crate) struct Ledger {
    file: Rounds,
    /// How many rounds there were, by whether they broke a promise and by their kind.
    counts: BTreeMap<(bool, String), u32>,
}

impl Ledger {
    /// Reads what earlier runs of the same binary found, or forgets it.
    pub(crate) fn open(path: &Path, binary: &Path, restart: bool) -> Result<Ledger> {
        if restart {
            Rounds::clear(path)?;
        }
        let (file, earlier) = Rounds::open(path, binary)?;
        let mut counts = BTreeMap::new();
        for line in earlier {
            if let [kind, anomalies, ..] = line.split('\t').collect::<Vec<_>>()[..] {
                *counts.entry((anomalies != "0", kind.to_owned())).or_insert(0_u32) += 1;
            }
        }
        Ok(Ledger { file, counts })
    }

    /// Rounds of this kind that found nothing wrong.
    pub(crate) fn passed(&self, kind: &str) -> u32 {
        self.counts.get(&(false, kind.to_owned())).copied().unwrap_or(0)
    }

    /// Appends a round.
    pub(crate) fn note(&mut self, kind: &str, anomalies: &[String]) -> Result<()> {
        let first = anomalies.first().map_or("", String::as_str);
        let first = first.replace(['\t', '\n'], " ");
        self.file
            .append(&format!("{kind}\t{}\t{first}", anomalies.len()))?;
        let is_broken = !anomalies.is_empty();
        *self.counts.entry((is_broken, kind.to_owned())).or_default() += 1;
        let found = if is_broken { first.as_str() } else { "kept" };
        println!("{kind} {}: {found}", self.passed(kind));
        Ok(())
    }

    /// Whether no round of this binary broke a promise.
    pub(crate) fn is_clean(&self) -> bool {
        self.counts.keys().all(|(is_broken, _)| !is_broken)
    }

    /// How many rounds of each kind kept every promise, and how many did not, on one line.
    pub(crate) fn summary(&self) -> String {
        let rounds = |wanted: bool, word: &str| {
            let counts = self
                .counts
                .iter()
                .filter(|((is_broken, _), _)| *is_broken == wanted);
            let each = counts.map(|((_, kind), count)| format!("{count} {kind} {word}"));
            each.collect::<Vec<_>>().join(", ")
        };
        match self.is_clean() {
            true => rounds(false, "kept"),
            false => format!("{}; {}", rounds(false, "kept"), rounds(true, "broken")),
        }
    }
}
