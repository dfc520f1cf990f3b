//! `campaigns/NAME.tsv`: what each campaign found, at which commit. The files are committed, so that a reader sees them.

use crate::run::{output, root};
use anyhow::{Context, Result};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::ops::Range;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The first line of every ledger.
const HEAD: &str = "commit\tcampaign\tresult\tfigures";

/// What came of each test of the foreign suites when it was last run.
pub(crate) const RESULTS: &str = "campaigns/suites.tsv";

/// One ledger.
pub(crate) struct Ledger {
    path: PathBuf,
    commit: String,
}

impl Ledger {
    /// The ledger of a campaign, for rows about the tree as it is now.
    pub(crate) fn open(name: &str) -> Result<Ledger> {
        let folder = root().join("campaigns");
        fs::create_dir_all(&folder)?;
        let path = folder.join(format!("{name}.tsv"));
        Ok(Ledger {
            path,
            commit: commit()?,
        })
    }

    /// The clean executions of a fuzz target in this tree.
    pub(crate) fn executions(&self, target: &str) -> u64 {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        executions(&text, &self.commit, target)
    }

    /// The seeds that a campaign has run clean in this tree.
    pub(crate) fn seeds(&self, campaign: &str) -> Vec<Range<u64>> {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        seeds(&text, &self.commit, campaign)
    }

    /// Appends a row.
    pub(crate) fn note(&self, campaign: &str, is_clean: bool, figures: &str) -> Result<()> {
        self.note_result(campaign, if is_clean { "clean" } else { "found" }, figures)
    }

    /// Appends a row with a result in words.
    pub(crate) fn note_result(&self, campaign: &str, result: &str, figures: &str) -> Result<()> {
        let head = match self.path.exists() {
            true => String::new(),
            false => format!("{HEAD}\n"),
        };
        let mut file = fs::File::options().append(true).create(true).open(&self.path)?;
        let row = format!("{head}{}\t{campaign}\t{result}\t{figures}\n", self.commit);
        Ok(file.write_all(row.as_bytes())?)
    }

    /// Runs a campaign, and notes what its last line says; or each that begins with a tab, where there are any.
    pub(crate) fn run(&self, command: &mut Command, arguments: &[String]) -> Result<()> {
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let (mut last, mut rows) = (String::new(), Vec::new());
        for line in BufReader::new(child.stdout.take().context("no output")?).lines() {
            last = line?;
            println!("{last}");
            rows.extend(last.strip_prefix('\t').map(str::to_owned));
        }
        if rows.is_empty() {
            rows.push(last);
        }
        let is_clean = child.wait()?.success();
        for row in rows {
            self.note(&arguments.join(" "), is_clean, &row.replace('\t', " "))?;
        }
        anyhow::ensure!(is_clean, "the campaign found something");
        Ok(())
    }
}

/// The commit of the tree, with `+` where the tree differs from it in more than ledgers and the page made of them.
pub(crate) fn commit() -> Result<String> {
    let git = |words: &[&str]| output(Command::new("git").current_dir(root()).args(words));
    let commit = git(&["rev-parse", "--short=10", "HEAD"])?;
    let page = ":!docs/generated/features.md";
    let changed = git(&["status", "--porcelain", "--", ".", ":!campaigns", page])?;
    Ok(format!(
        "{}{}",
        commit.trim(),
        if changed.is_empty() { "" } else { "+" }
    ))
}

/// The figures of a campaign's clean rows in one tree.
fn clean<'a>(ledger: &'a str, commit: &'a str, campaign: &'a str) -> impl Iterator<Item = &'a str> {
    ledger.lines().filter_map(move |line| {
        let [row, of, "clean", figures] = line.split('\t').collect::<Vec<_>>()[..] else {
            return None;
        };
        (row == commit && of == campaign).then_some(figures)
    })
}

fn executions(ledger: &str, commit: &str, target: &str) -> u64 {
    let runs = clean(ledger, commit, target).filter_map(|runs| runs.parse::<u64>().ok());
    runs.sum()
}

/// Of figures such as `2000 seeds from 4000: ...`.
fn seeds(ledger: &str, commit: &str, campaign: &str) -> Vec<Range<u64>> {
    let range = |figures: &str| {
        let (seeds, rest) = figures.split_once(" seeds from ")?;
        let (from, _) = rest.split_once(':')?;
        let from: u64 = from.parse().ok()?;
        Some(from..from.checked_add(seeds.parse().ok()?)?)
    };
    clean(ledger, commit, campaign).filter_map(range).collect()
}

#[cfg(test)]
mod tests {
    use super::{HEAD, executions, seeds};

    #[test]
    fn a_ledger_adds_up_what_was_clean_in_one_tree() {
        let ledger = format!(
            "{HEAD}\nabc\tframe\tclean\t10\nabc\trecords\tclean\t5\nabc\tframe\tfound\t7\n\
             def\tframe\tclean\t1\nabc\tframe\tclean\t2\n"
        );
        assert_eq!(executions(&ledger, "abc", "frame"), 12);
        assert_eq!(executions(&ledger, "def", "frame"), 1);
        assert_eq!(executions(&ledger, "abc", "codec"), 0);
    }

    #[test]
    fn a_ledger_knows_which_seeds_of_a_campaign_were_clean_in_one_tree() {
        let ledger = format!(
            "{HEAD}\nabc\t--cluster 3\tclean\t2000 seeds from 0: much\nabc\tone node\tclean\t10 seeds from 5: much\n\
             abc\t--cluster 3\tfound\tseed 2010: a loss\nabc\t--cluster 3\tclean\t500 seeds from 4000: little\n"
        );
        assert_eq!(seeds(&ledger, "abc", "--cluster 3"), [0..2000, 4000..4500]);
        assert_eq!(seeds(&ledger, "def", "--cluster 3"), []);
    }
}
