//! What came of each test of the suites when it was last run: a file that is committed, `campaigns/suites.tsv`.
//!
//! A line with suite, setting and commit heads the lines of its tests, which begin with a tab. So a run that finds the same
//! as the one before changes one line.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};

/// The first line of the file.
const HEAD: &str = "# suite\tsetting\tcommit, and below them: test, outcome\n";

/// Outcomes by the names of their tests.
pub(super) type Outcomes = BTreeMap<String, String>;

/// The part of the file that is about one suite in one setting, for a run at one commit.
pub(super) struct Results<'r> {
    file: &'r Path,
    /// What the heads of that part begin with.
    place: String,
    /// That of this commit.
    head: String,
}

impl<'r> Results<'r> {
    pub(super) fn new(file: &'r Path, suite: &str, setting: &str, commit: &str) -> Results<'r> {
        let place = format!("{suite}\t{setting}\t");
        let head = format!("{place}{commit}");
        Results { file, place, head }
    }

    /// What was found of the same code. Two trees that differ from one commit may differ from each other.
    pub(super) fn settled(&self) -> Result<Outcomes> {
        let found = self.read()?.remove(&self.head);
        Ok(found.filter(|_| !self.head.ends_with('+')).unwrap_or_default())
    }

    /// Puts these in the place of what was known of the same tests.
    pub(super) fn note(&self, found: &Outcomes) -> Result<()> {
        let mut parts = self.read()?;
        for (_, outcomes) in parts.iter_mut().filter(|(head, _)| head.starts_with(&self.place)) {
            outcomes.retain(|test, _| !found.contains_key(test));
        }
        parts.entry(self.head.clone()).or_default().extend(found.clone());
        let mut text = HEAD.to_owned();
        for (head, outcomes) in parts.iter().filter(|(_, outcomes)| !outcomes.is_empty()) {
            text += &format!("{head}\n");
            text.extend(
                outcomes
                    .iter()
                    .map(|(test, outcome)| format!("\t{test}\t{outcome}\n")),
            );
        }
        // A campaign may be stopped at any moment, and the file holds hours.
        let fresh = self.file.with_extension("new");
        fs::write(&fresh, text)?;
        Ok(fs::rename(fresh, self.file)?)
    }

    /// The outcomes under each head.
    fn read(&self) -> Result<BTreeMap<String, Outcomes>> {
        let text =
            fs::read_to_string(self.file).with_context(|| format!("cannot read {}", self.file.display()))?;
        let (mut parts, mut head) = (BTreeMap::<String, Outcomes>::new(), "");
        for line in text.lines() {
            match line.strip_prefix('\t').and_then(|row| row.split_once('\t')) {
                Some((test, outcome)) => {
                    let outcomes = parts.entry(head.to_owned()).or_default();
                    outcomes.insert(test.to_owned(), outcome.to_owned());
                }
                None => head = line,
            }
        }
        Ok(parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcomes(rows: &[(&str, &str)]) -> Outcomes {
        let owned = |&(test, outcome): &(&str, &str)| (test.to_owned(), outcome.to_owned());
        rows.iter().map(owned).collect()
    }

    #[test]
    fn a_run_replaces_only_the_outcomes_of_its_own_tests_in_its_own_setting() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("suites.tsv");
        fs::write(&file, HEAD).unwrap();
        let at = |setting: &str, commit: &str| Results::new(&file, "kcat", setting, commit);
        let both = outcomes(&[("a", "pass"), ("b", "fail")]);
        at("one", "old").note(&both).unwrap();
        at("one-tls", "old").note(&both).unwrap();
        at("one", "new+").note(&outcomes(&[("b", "pass")])).unwrap();
        let rows = "kcat\tone\tnew+\n\tb\tpass\nkcat\tone\told\n\ta\tpass\n\
                    kcat\tone-tls\told\n\ta\tpass\n\tb\tfail\n";
        assert_eq!(fs::read_to_string(&file).unwrap(), format!("{HEAD}{rows}"));
        assert_eq!(at("one-tls", "old").settled().unwrap(), both);
        assert!(at("one-tls", "new").settled().unwrap().is_empty());
        assert!(at("one", "new+").settled().unwrap().is_empty());
    }
}
