//! `campaigns/NAME.tsv`: the latest result of each campaign in each setting, with its commit. The files are committed, so that a
//! reader sees them. What a campaign needs to resume is in `target/campaigns`.

use crate::build::target_dir;
use crate::run::{git, root};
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

/// The flags whose number says what is tested. Other numbers are seeds and amounts.
const NUMERIC_SETTINGS: [&str; 6] = [
    "--bucket-outages",
    "--cluster",
    "--nodes",
    "--partitions",
    "--seconds",
    "--session-ms",
];

/// One ledger.
pub(crate) struct Ledger {
    path: PathBuf,
    /// The clean slices of campaigns that can be resumed.
    progress: PathBuf,
    commit: String,
}

impl Ledger {
    /// The ledger of a campaign, for rows about the tree as it is now.
    pub(crate) fn open(name: &str) -> Result<Ledger> {
        let [path, progress] = [root(), target_dir()].map(|it| it.join(format!("campaigns/{name}.tsv")));
        fs::create_dir_all(target_dir().join("campaigns"))?;
        Ok(Ledger {
            path,
            progress,
            commit: commit()?,
        })
    }

    /// The sum of the clean slices in this tree: the executions or the seconds of a fuzz target.
    pub(crate) fn total(&self, target: &str) -> u64 {
        total(&self.progress(), &self.commit, target)
    }

    /// The seeds that a campaign has run clean in this tree.
    pub(crate) fn seeds(&self, campaign: &str) -> Vec<Range<u64>> {
        seeds(&self.progress(), &self.commit, campaign)
    }

    /// Empty for a tree with uncommitted changes: all such trees have one name.
    fn progress(&self) -> String {
        let text = fs::read_to_string(&self.progress).ok();
        text.filter(|_| !self.commit.ends_with('+')).unwrap_or_default()
    }

    /// Notes a clean slice, which a later run need not repeat.
    pub(crate) fn note_progress(&self, campaign: &str, figures: &str) -> Result<()> {
        let mut file = fs::File::options()
            .append(true)
            .create(true)
            .open(&self.progress)?;
        Ok(writeln!(file, "{}\t{campaign}\tclean\t{figures}", self.commit)?)
    }

    /// Replaces the result of one setting.
    pub(crate) fn note(&self, campaign: &str, is_clean: bool, figures: &str) -> Result<()> {
        self.note_result(campaign, result(is_clean), &[figures])
    }

    /// The same with a result in words, and a row for each of `figures`.
    pub(crate) fn note_result(&self, campaign: &str, result: &str, figures: &[&str]) -> Result<()> {
        let row = |figures: &&str| {
            format!(
                "{}\t{campaign}\t{result}\t{}",
                self.commit,
                figures.replace('\t', " ")
            )
        };
        let old = fs::read_to_string(&self.path).unwrap_or_default();
        Ok(fs::write(
            &self.path,
            replaced(&old, &self.commit, campaign, figures.iter().map(row)),
        )?)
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
        let rows: Vec<&str> = rows.iter().map(String::as_str).collect();
        self.note_result(&arguments.join(" "), result(is_clean), &rows)?;
        anyhow::ensure!(is_clean, "the campaign found something");
        Ok(())
    }
}

fn result(is_clean: bool) -> &'static str {
    if is_clean { "clean" } else { "found" }
}

/// The arguments of a run, without those that say where it starts and how much it does.
fn setting(campaign: &str) -> Vec<&str> {
    let mut words = campaign.split_whitespace().peekable();
    let mut setting = Vec::new();
    while let Some(word) = words.next() {
        let is_number = |next: &&str| next.parse::<u64>().is_ok();
        let takes_amount = word.starts_with("--") && !NUMERIC_SETTINGS.contains(&word);
        let is_amount = takes_amount && words.next_if(is_number).is_some();
        if !is_amount && word != "--restart" {
            setting.push(word);
        }
    }
    setting
}

/// A ledger with `rows` in place of those that it has of one setting. A finding stays until another commit is tested.
fn replaced(ledger: &str, commit: &str, campaign: &str, rows: impl Iterator<Item = String>) -> String {
    let others = ledger.lines().skip(1).filter(|line| {
        let [tested, of, result, ..] = line.split('\t').collect::<Vec<_>>()[..] else {
            return true;
        };
        let is_open_finding = result == "found" && tested == commit && !commit.ends_with('+');
        is_open_finding || setting(of) != setting(campaign)
    });
    let lines = [HEAD].into_iter().chain(others).map(str::to_owned).chain(rows);
    lines.map(|line| line + "\n").collect()
}

/// The commit of the tree, with `+` where the tree differs from it in more than ledgers and the page made of them.
pub(crate) fn commit() -> Result<String> {
    let commit = git(&["rev-parse", "--short=10", "HEAD"])?;
    let page = ":!docs/reference/features.md";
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

fn total(ledger: &str, commit: &str, target: &str) -> u64 {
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
    use super::{HEAD, replaced, seeds, total};

    #[test]
    fn a_result_replaces_the_rows_of_its_setting_alone() {
        let old = format!("{HEAD}\nabc\t-x\tfound\t1\nabc\t-y\tclean\t2\nabc\t-x\tfound\t3\n");
        let row = || ["def\t-x\tclean\t4".to_owned()].into_iter();
        let new = format!("{HEAD}\nabc\t-y\tclean\t2\ndef\t-x\tclean\t4\n");
        assert_eq!(replaced(&old, "def", "-x", row()), new);
        assert_eq!(replaced(&old, "def", "--kills 7 -x --restart", row()), new);
        for other in ["-x --nodes 3", "-x --bucket-outages 9", "-x --partitions 0"] {
            assert!(replaced(&old, "def", other, row()).starts_with(&old));
        }
        assert_eq!(
            replaced("", "def", "-x", row()),
            format!("{HEAD}\ndef\t-x\tclean\t4\n")
        );
    }

    #[test]
    fn a_clean_run_does_not_erase_a_finding_of_the_same_commit() {
        let old = format!("{HEAD}\nabc\t-x\tfound\t1\n");
        let row = "abc\t-x\tclean\t2";
        let new = replaced(&old, "abc", "-x", [row.to_owned()].into_iter());
        assert_eq!(new, format!("{old}{row}\n"));
    }

    #[test]
    fn a_ledger_adds_up_what_was_clean_in_one_tree() {
        let ledger = format!(
            "{HEAD}\nabc\tframe\tclean\t10\nabc\trecords\tclean\t5\nabc\tframe\tfound\t7\n\
             def\tframe\tclean\t1\nabc\tframe\tclean\t2\n"
        );
        assert_eq!(total(&ledger, "abc", "frame"), 12);
        assert_eq!(total(&ledger, "def", "frame"), 1);
        assert_eq!(total(&ledger, "abc", "codec"), 0);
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
