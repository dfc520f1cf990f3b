//! `docs/reference/features.md`: what Apache Kafka does, what this does, and the tests that show it.
//!
//! Made of files in the tree alone: no broker runs. What was not run is never counted as passed, and a table that names
//! what is not there, or leaves a foreign test out, makes no page.

use crate::ledger::RESULTS;
use crate::run::root;
use crate::tidy::Source;
use anyhow::{Context, Result, bail, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

/// Where the table, the skips and the scores of Apache Kafka lie.
const PEERS: &str = "testing/conformance/peers";
/// As `cargo xtask conformance --on` calls them; the last is `own` with `--zookeeper`.
const SETTINGS: [&str; 6] = ["one", "one-tls", "three", "three-tls", "own", "own-zookeeper"];
/// The suites that have the last two settings, and no other.
const WITH_OWN_NODES: [&str; 3] = ["go-sarama", "kafka-cluster-tests", "verifiable"];

const OPENING: &str = "# Features

Written by `cargo xtask features` from `testing/conformance/peers/features.tsv` and `campaigns/suites.tsv`; do not edit.

What Apache Kafka 4.4.0 does, what Gracchus does, and the tests that show it. Foreign tests are those of other people's \
clients and of Apache Kafka, and checks written here that drive those clients. `cargo xtask conformance --on SETTING` runs them:

- `one`: on one node, but for the few tests that need three; `three`: on three nodes, with three copies of each topic that \
asks for no other number.
- `one-tls`, `three-tls`: the same, where clients and brokers speak TLS.
- `own`: on the nodes that the suite starts, stops and kills itself, in the only layout it has.
- `own-zookeeper` (`--on own --zookeeper`): the same, with three servers of ZooKeeper in the place of the quorum.

\"7 of 9\" says that 9 of the tests pass on Apache Kafka and 7 of those here. Apache Kafka was scored in one layout for each \
test, without TLS, and for some suites in version 4.3.1; its scores are in `testing/conformance/peers/expected`. Some of its own \
tests were not scored on it: they are taken to pass, and marked so there. A test that it fails, or passes only now and then, is \
not run here, and one that skips itself there is not counted. Tests that are [left out](#left-out) have a reason. Our own \
tests run with every `cargo xtask verify`, which fails if one of them does; a campaign's ledger says what it found at which \
commit.
";

/// All that the page is made of.
#[derive(Default)]
struct Inputs {
    table: String,
    /// By suite, lines of test and outcome on Apache Kafka.
    expected: BTreeMap<String, String>,
    skips: String,
    results: String,
    /// The names of our tests.
    ours: BTreeSet<String>,
}

/// A foreign test.
struct Test<'i> {
    suite: &'i str,
    name: &'i str,
    passes_on_kafka: bool,
    /// By setting, for those that its suite has.
    standings: BTreeMap<&'static str, Standing<'i>>,
}

/// How a test stands in one setting.
enum Standing<'i> {
    Passed,
    AtSecondTry,
    /// With the reason.
    LeftOut(&'i str),
    NotRun,
    /// With the outcome.
    Worse(&'i str),
}

/// The page of the tree as it is.
pub(crate) fn page() -> Result<String> {
    let read =
        |path: &str| fs::read_to_string(root().join(path)).with_context(|| format!("cannot read {path}"));
    let mut inputs = Inputs {
        table: read(&format!("{PEERS}/features.tsv"))?,
        skips: read(&format!("{PEERS}/skips.tsv"))?,
        results: read(RESULTS)?,
        ..Inputs::default()
    };
    for entry in fs::read_dir(root().join(PEERS).join("expected"))? {
        let path = entry?.path();
        let suite = path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        inputs.expected.insert(suite, fs::read_to_string(&path)?);
    }
    for source in Source::read_tree(&root())? {
        inputs.ours.extend(source.test_names().map(str::to_owned));
    }
    inputs.page()
}

impl Inputs {
    fn page(&self) -> Result<String> {
        let tests = self.tests();
        let mut page = OPENING.to_owned();
        self.write_suites(&mut page, &tests)?;
        let mut placed = BTreeSet::new();
        let lines: Vec<Vec<&str>> = rows(&self.table).collect();
        for block in lines.chunk_by(|_, next| !matches!(next[0], "part" | "feature")) {
            if let ["part", name] = block[0][..] {
                ensure!(block.len() == 1, "features.tsv: {name} begins with no feature");
                writeln!(
                    page,
                    "\n## {name}\n\n| feature | Apache Kafka 4.4.0 | Gracchus | evidence |"
                )?;
                writeln!(page, "| --- | --- | --- | --- |")?;
                continue;
            }
            let row = self.feature(block, &tests, &mut placed);
            writeln!(
                page,
                "{}",
                row.with_context(|| format!("features.tsv: {}", block[0].join(" ")))?
            )?;
        }
        if let Some((_, test)) = tests.iter().enumerate().find(|(at, _)| !placed.contains(at)) {
            bail!(
                "features.tsv: {} of {} belongs to no feature",
                test.name,
                test.suite
            );
        }
        writeln!(
            page,
            "\n## Left out\n\n| suite | tests | why |\n| --- | --- | --- |"
        )?;
        for row in rows(&self.skips) {
            let [suite, glob, why] = row[..] else {
                bail!("skips.tsv: every line is suite, pattern and reason: {row:?}");
            };
            writeln!(page, "| `{suite}` | `{glob}` | {why} |")?;
        }
        Ok(page)
    }

    /// Every foreign test, and how it stands.
    fn tests(&self) -> Vec<Test<'_>> {
        let (mut outcomes, mut place) = (BTreeMap::new(), ("", ""));
        for row in rows(&self.results) {
            if let ["", test, outcome] = row[..] {
                outcomes.insert((place, test), outcome);
            } else if let [suite, setting, _commit] = row[..] {
                place = (suite, setting);
            }
        }
        let skips: Vec<Vec<&str>> = rows(&self.skips).collect();
        let mut tests = Vec::new();
        for (suite, expected) in &self.expected {
            let suite = suite.as_str();
            let has = |setting: &&str| setting.starts_with("own") == WITH_OWN_NODES.contains(&suite);
            for row in rows(expected) {
                let [name, on_kafka, ..] = row[..] else {
                    continue;
                };
                let standing = |setting: &'static str| {
                    let why = skips.iter().find_map(|skip| reason(skip, suite, setting, name));
                    let outcome = outcomes.get(&((suite, setting), name)).copied();
                    (setting, Standing::of(why, on_kafka, outcome))
                };
                tests.push(Test {
                    suite,
                    name,
                    passes_on_kafka: on_kafka == "pass",
                    standings: SETTINGS.into_iter().filter(has).map(standing).collect(),
                });
            }
        }
        tests
    }

    /// The scores of the suites, with the commits they are of; then what is worse than on Apache Kafka.
    fn write_suites(&self, page: &mut String, tests: &[Test<'_>]) -> Result<()> {
        writeln!(
            page,
            "\n## The suites\n\n| suite | tests | {} |",
            SETTINGS.join(" | ")
        )?;
        writeln!(page, "| --- | ---: |{}", " --- |".repeat(SETTINGS.len()))?;
        for suite in self.expected.keys() {
            let own: Vec<&Test<'_>> = tests.iter().filter(|test| test.suite == suite.as_str()).collect();
            let cells = SETTINGS.map(|setting| {
                let head = format!("{suite}\t{setting}\t");
                let commits = self
                    .results
                    .lines()
                    .filter_map(|line| line.strip_prefix(head.as_str()));
                let mut cell = score(&own, setting).unwrap_or_default();
                cell.extend(commits.map(|commit| format!("<br>at {commit}")));
                cell
            });
            writeln!(page, "| {suite} | {} | {} |", own.len(), cells.join(" | "))?;
        }
        let mut heading = "\n## Worse than on Apache Kafka, without a reason\n\n";
        for test in tests {
            for (setting, standing) in &test.standings {
                if let Standing::Worse(outcome) = standing {
                    writeln!(
                        page,
                        "{heading}- **{} `{}`**, {setting}: {outcome}",
                        test.suite, test.name
                    )?;
                    heading = "";
                }
            }
        }
        Ok(())
    }

    /// The row of one feature; the places of its foreign tests are added to `placed`.
    fn feature(
        &self,
        block: &[Vec<&str>],
        tests: &[Test<'_>],
        placed: &mut BTreeSet<usize>,
    ) -> Result<String> {
        let (mut cells, mut named, mut own) = (Vec::new(), Vec::new(), BTreeSet::<usize>::new());
        for line in block {
            let [word, text] = line[..] else {
                bail!("every line is a word, a tab and a text: {line:?}");
            };
            match word {
                "feature" | "kafka" | "here" => cells.push((word, text)),
                "why" => named.push(text.to_owned()),
                "ours" => {
                    if let Some(name) = text.split(' ').find(|name| !self.ours.contains(*name)) {
                        bail!("there is no test {name}");
                    }
                    named.push(format!("our tests: `{}`", text.replace(' ', "` `")));
                }
                "campaign" => {
                    for name in text.split(' ') {
                        let ledger = format!("campaigns/{name}.tsv");
                        ensure!(root().join(&ledger).exists(), "there is no {ledger}");
                        named.push(format!("campaign [{name}](../../{ledger})"));
                    }
                }
                suites => {
                    for glob in text.split(' ') {
                        let is_meant =
                            |&at: &usize| fits(suites, tests[at].suite) && fits(glob, tests[at].name);
                        let found: Vec<usize> = (0..tests.len()).filter(is_meant).collect();
                        ensure!(!found.is_empty(), "{glob} is no test of {suites}");
                        own.extend(found);
                    }
                    named.push(format!("`{suites}`: `{}`", text.replace(' ', "` `")));
                }
            }
        }
        let [("feature", name), ("kafka", kafka), ("here", here)] = cells[..] else {
            bail!("a feature has one line of kafka, and then one of here");
        };
        ensure!(!named.is_empty(), "there is neither evidence nor a reason");
        let mut evidence = scores(&own.iter().map(|&at| &tests[at]).collect::<Vec<_>>());
        evidence.push(format!("<sub>{}</sub>", named.join("<br>")));
        placed.extend(own);
        Ok(format!(
            "| {name} | {kafka} | {here} | {} |",
            evidence.join("<br>")
        ))
    }
}

impl<'i> Standing<'i> {
    fn of(reason: Option<&'i str>, on_kafka: &str, outcome: Option<&'i str>) -> Standing<'i> {
        match (reason, outcome) {
            (Some(reason), _) => Standing::LeftOut(reason),
            (None, Some("pass")) => Standing::Passed,
            (None, Some("unsteady")) => Standing::AtSecondTry,
            // One that skips itself there too has shown nothing.
            (None, Some(outcome)) if outcome != on_kafka => Standing::Worse(outcome),
            (None, _) => Standing::NotRun,
        }
    }
}

/// A line for each setting, and the reasons of what is left out even without TLS.
fn scores(tests: &[&Test<'_>]) -> Vec<String> {
    let line = |setting: &str| Some(format!("{setting}: {}", score(tests, setting)?));
    let mut lines: Vec<String> = SETTINGS.into_iter().filter_map(line).collect();
    let mut reasons = BTreeSet::new();
    for (setting, standing) in tests.iter().flat_map(|test| &test.standings) {
        if let Standing::LeftOut(reason) = standing
            && !setting.ends_with("-tls")
        {
            reasons.insert(format!("left out: {reason}"));
        }
    }
    lines.extend(reasons);
    lines
}

/// Of those that pass on Apache Kafka, how many do here, and what became of the others; `None` without such tests.
fn score(tests: &[&Test<'_>], setting: &str) -> Option<String> {
    let counted = tests.iter().filter(|test| test.passes_on_kafka);
    let standings: Vec<&Standing<'_>> = counted.filter_map(|test| test.standings.get(setting)).collect();
    let [
        mut passed,
        mut at_second_try,
        mut left_out,
        mut not_run,
        mut worse,
    ] = [0_usize; 5];
    for standing in &standings {
        match standing {
            Standing::Passed => passed += 1,
            Standing::AtSecondTry => at_second_try += 1,
            Standing::LeftOut(_) => left_out += 1,
            Standing::NotRun => not_run += 1,
            Standing::Worse(_) => worse += 1,
        }
    }
    let mut words = format!("{passed} of {}", standings.len());
    let others = [
        (at_second_try, "only at a second try"),
        (left_out, "left out"),
        (not_run, "not run"),
        (worse, "**WORSE**"),
    ];
    let others = others.iter().filter(|(count, _)| *count > 0);
    words.extend(others.map(|(count, what)| format!(", {count} {what}")));
    (!standings.is_empty()).then_some(words)
}

/// Why a line of skips.tsv leaves a test out, if it does.
fn reason<'i>(skip: &[&'i str], suite: &str, setting: &str, test: &str) -> Option<&'i str> {
    let &[place, glob, reason] = skip else {
        return None;
    };
    let (of, settings) = place.split_once('@').unwrap_or((place, "*"));
    (of == suite && fits(settings, setting) && fits(glob, test)).then_some(reason)
}

/// The fields of the lines that are neither empty nor comments.
fn rows(text: &str) -> impl Iterator<Item = Vec<&str>> {
    let lines = text
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.split('\t').collect())
}

/// `*` stands for any text.
fn fits(glob: &str, text: &str) -> bool {
    let Some((head, tail)) = glob.split_once('*') else {
        return glob == text;
    };
    let Some(rest) = text.strip_prefix(head) else {
        return false;
    };
    tail.is_empty() || rest.char_indices().any(|(at, _)| fits(tail, &rest[at..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FEATURE: &str = "part\tP\nfeature\tF\nkafka\tK\nhere\tH\n";

    fn page_of(evidence: &str) -> Result<String> {
        let expected = "a.1\tpass\t\na.2\tpass\t\na.3\tpass\t\na.4\tpass\t\na.5\tflaky\t\n";
        let inputs = Inputs {
            table: format!("{FEATURE}{evidence}"),
            expected: [("kcat".to_owned(), expected.to_owned())].into(),
            skips: "kcat\ta.3\tby design\nkcat@*-tls\t*\tno TLS\n".to_owned(),
            results: "kcat\tone\tabc\n\ta.1\tpass\n\ta.2\tfail\n\ta.3\tpass\n".to_owned(),
            ours: ["it_works".to_owned()].into(),
        };
        inputs.page()
    }

    #[test]
    fn only_what_was_run_and_has_passed_counts_as_passed() {
        let page = page_of("kcat\ta.*\nours\tit_works\n").unwrap();
        for words in [
            "one: 1 of 4, 1 left out, 1 not run, 1 **WORSE**<br>",
            "three: 0 of 4, 1 left out, 3 not run<br>",
            "three-tls: 0 of 4, 4 left out<br>left out: by design<br><sub>",
            "- **kcat `a.2`**, one: fail",
        ] {
            assert!(page.contains(words), "{words}: {page}");
        }
    }

    #[test]
    fn a_table_that_is_not_true_makes_no_page() {
        for (evidence, words) in [
            ("kcat\ta.* b*\n", "b* is no test of kcat"),
            ("*\t*\nours\tit_is_gone\n", "there is no test it_is_gone"),
            ("kcat\t*1\n", "a.2 of kcat belongs to no feature"),
            ("", "neither evidence nor a reason"),
        ] {
            let refusal = format!("{:#}", page_of(evidence).unwrap_err());
            assert!(refusal.contains(words), "{refusal}");
        }
    }
}
