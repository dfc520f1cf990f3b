//! Foreign clients' suites, test by test beside what Apache Kafka 4.4.0 scores.
//!
//! A suite is a program in `peers/suites` that judges any broker, by its address or by the commands that start it, and prints
//! a line a test. A test that asks for something not served yet is a named skip in `peers/skips.tsv`; everything else must
//! score as on Kafka. What came of each test is kept, for `cargo xtask features` to make its page of.

mod results;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use harness::cluster::Cluster;
use harness::coordination::{Coordination, is_zookeeper};
use harness::node::{Node, fresh_dir, output_file};
use harness::tls::certify;

use results::{Outcomes, Results};

/// Where the suites lie: beside this crate's sources.
const PEERS: &str = harness::peer!("");

/// Which suites and tests to run.
#[derive(Args)]
pub struct Options {
    /// The suites to run; all when none is named.
    names: Vec<String>,
    /// Judge the broker at this address instead of starting one.
    #[arg(long, value_name = "HOST:PORT")]
    bootstrap: Option<String>,
    /// Run only tests whose name starts with one of these.
    #[arg(long, num_args = 1.., value_name = "PREFIX")]
    only: Vec<String>,
    /// The settings to run them in.
    #[arg(long, value_delimiter = ',', default_value = "one,own", value_name = "LIST")]
    on: Vec<Setting>,
    /// Run also what has a result of this commit. So it is with --only, and where the tree differs from its commit.
    #[arg(long)]
    again: bool,
    /// The file that keeps what came of each test.
    #[arg(long, requires = "commit", value_name = "FILE")]
    results: Option<PathBuf>,
    /// What the binary was built from; with `+` where the tree differs from it.
    #[arg(long)]
    commit: Option<String>,
}

/// What a suite is run against.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Setting {
    /// One node, but three for the tests that need them.
    One,
    /// The same, where clients and brokers speak TLS.
    OneTls,
    /// Three nodes, with three copies of each topic that asks for no other number.
    Three,
    /// The same, where clients and brokers speak TLS.
    ThreeTls,
    /// The only setting of the suites that make their nodes themselves.
    Own,
}

impl Setting {
    /// As results and skips have it.
    fn name(self) -> String {
        let name = match self {
            Setting::One => "one",
            Setting::OneTls => "one-tls",
            Setting::Three => "three",
            Setting::ThreeTls => "three-tls",
            Setting::Own => "own",
        };
        format!("{name}{}", if is_zookeeper() { "-zookeeper" } else { "" })
    }
}

/// What three nodes are told in the settings of that name. Where they have an authorizer, only super users can elect a
/// controller.
const THREE_COPIES: &str = "default.replication.factor=3\noffsets.topic.replication.factor=3\n\
    transaction.state.log.replication.factor=3\nshare.coordinator.state.topic.replication.factor=3\n\
    super.users=User:ANONYMOUS";
/// The outcome of a test that has passed only at its second try.
const UNSTEADY: &str = "unsteady";
/// That of a test of which its suite has said nothing.
const MISSING: &str = "missing";

struct Suite {
    name: &'static str,
    /// A program without which the suite cannot run.
    needs: &'static str,
    settings: &'static [&'static str],
    /// Where its tests run: each on the first stage that takes it.
    stages: &'static [Stage],
    /// Variables for the suite's program, unless they are set already.
    environment: &'static [(&'static str, &'static str)],
    /// How a selection is handed to the suite.
    selection: Selection,
}

/// Fresh brokers for the tests of a suite that start with a prefix, and end with a suffix.
struct Stage {
    prefix: &'static str,
    suffix: &'static str,
    nodes: Nodes,
    /// Beyond those of the suite.
    settings: &'static [&'static str],
    /// What the suite's program is told of it.
    flags: &'static [&'static str],
}

impl Stage {
    fn takes(&self, test: &str) -> bool {
        test.starts_with(self.prefix) && test.ends_with(self.suffix)
    }
}

enum Nodes {
    One {
        id: u32,
    },
    Three,
    /// The suite makes and ends them itself, by a command that formats a node and one that runs it.
    Own,
}

enum Selection {
    /// Every test by name.
    Names,
    /// Words for pytest: the part behind `::`, without parameters.
    Words,
    /// The number in front of each name.
    Numbers,
    /// The top-level names: what stands before a slash.
    Tops,
    /// One regular expression over those.
    Pattern,
}

const ONE_NODE: Stage = Stage {
    prefix: "",
    suffix: "",
    nodes: Nodes::One { id: 0 },
    settings: &[],
    flags: &[],
};

/// The scenario that librdkafka calls `noautocreate`.
const NO_AUTO_CREATE: Stage = Stage {
    prefix: "",
    suffix: "",
    nodes: Nodes::Three,
    settings: &["auto.create.topics.enable=false"],
    flags: &["--noautocreate"],
};

/// An authorizer that stands in nobody's way, where Apache Kafka had one when it was scored.
const AUTHORIZED: Stage = Stage {
    settings: &[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ],
    ..ONE_NODE
};

const OWN_NODES: Stage = Stage {
    nodes: Nodes::Own,
    ..ONE_NODE
};

const SUITES: &[Suite] = &[
    Suite {
        settings: &["num.partitions=4"],
        ..Suite::new("kcat", "python3")
    },
    Suite {
        stages: &[AUTHORIZED],
        ..Suite::new("confluent-python", "python3")
    },
    Suite {
        settings: &["num.partitions=4", "group.min.session.timeout.ms=3000"],
        stages: &[AUTHORIZED],
        selection: Selection::Words,
        ..Suite::new("kafka-python", "python3")
    },
    Suite::new("aiokafka-script", "python3"),
    Suite::new("kafkajs-script", "node"),
    Suite::new("platformatic", "node"),
    Suite {
        stages: &[
            Stage {
                prefix: "cluster.",
                nodes: Nodes::Three,
                ..ONE_NODE
            },
            ONE_NODE,
        ],
        ..Suite::new("java-tools", "java")
    },
    Suite {
        selection: Selection::Pattern,
        ..Suite::new("go-franz", "go")
    },
    Suite::new("go-kadm", "go"),
    Suite {
        settings: &["message.max.bytes=200000000"],
        stages: &[Stage {
            nodes: Nodes::One { id: 1 },
            ..AUTHORIZED
        }],
        selection: Selection::Pattern,
        ..Suite::new("go-kafka-go", "go")
    },
    Suite {
        // Its share consumers wait for locks to run out.
        settings: &["num.partitions=4", "group.share.min.record.lock.duration.ms=1000"],
        stages: &[
            // Its rules would be in the way of tests that run beside it.
            Stage {
                prefix: "0081",
                suffix: "/consumer",
                flags: &["--consumer-protocol"],
                ..AUTHORIZED
            },
            Stage {
                prefix: "0081",
                ..AUTHORIZED
            },
            Stage {
                suffix: "/consumer",
                flags: &["--consumer-protocol"],
                ..ONE_NODE
            },
            Stage {
                prefix: "0045_subscribe_update_",
                ..NO_AUTO_CREATE
            },
            Stage {
                prefix: "0101",
                nodes: Nodes::Three,
                ..ONE_NODE
            },
            // Its two consumers must be in the first generation together, as with Kafka's default.
            Stage {
                prefix: "0089",
                settings: &["group.initial.rebalance.delay.ms=3000"],
                ..ONE_NODE
            },
            Stage {
                prefix: "0102",
                settings: &["group.initial.rebalance.delay.ms=3000"],
                ..ONE_NODE
            },
            Stage {
                prefix: "0111",
                ..NO_AUTO_CREATE
            },
            // It measures latencies, so nothing runs beside it.
            Stage {
                prefix: "0055",
                ..ONE_NODE
            },
            ONE_NODE,
        ],
        // Most of its tests wait.
        environment: &[("JOBS", "8"), ("SLOW", "3")],
        selection: Selection::Numbers,
        ..Suite::new("librdkafka", "make")
    },
    Suite {
        settings: &["num.partitions=3"],
        ..Suite::new("rust-rdkafka", "make")
    },
    Suite {
        settings: &["auto.create.topics.enable=false"],
        ..Suite::new("rskafka", "make")
    },
    Suite {
        stages: &[OWN_NODES],
        ..Suite::new("kafka-cluster-tests", "java")
    },
    Suite {
        stages: &[OWN_NODES],
        selection: Selection::Pattern,
        ..Suite::new("go-sarama", "go")
    },
    Suite {
        stages: &[OWN_NODES],
        selection: Selection::Tops,
        ..Suite::new("verifiable", "java")
    },
];

/// How often each outcome came.
#[derive(Default)]
struct Score {
    as_kafka: usize,
    /// Of those that are worse.
    at_second_try: usize,
    worse: usize,
    skipped: usize,
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.as_kafka, self.worse, self.skipped)?;
        match self.at_second_try {
            0 => Ok(()),
            count => write!(f, " ({count} of the worse passed on a fresh broker)"),
        }
    }
}

/// Runs the chosen suites and prints their table; `true` when no test is worse than on Apache Kafka.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let skips = read_skips()?;
    let mut good = true;
    let mut table = Vec::new();
    for suite in SUITES {
        if !options.names.is_empty() && !options.names.iter().any(|name| name == suite.name) {
            continue;
        }
        if !on_path(suite.needs) {
            println!(
                "{}\tskip\t{} is not installed on this machine",
                suite.name, suite.needs
            );
            continue;
        }
        for &setting in options.on.iter().filter(|&&setting| suite.runs_in(setting)) {
            let name = match setting {
                Setting::One | Setting::Own if !is_zookeeper() => suite.name.to_owned(),
                _ => format!("{}@{}", suite.name, setting.name()),
            };
            let trial = Trial {
                name,
                suite,
                setting,
                binary,
                options,
            };
            let score = trial.judge(work, &skips)?;
            good &= score.worse == 0;
            table.push((trial.name, score));
        }
    }
    println!(
        "\n{:<28} {:>14} {:>8} {:>8}",
        "suite", "as on Kafka", "worse", "skipped"
    );
    for (name, score) in &table {
        println!(
            "{name:<28} {:>14} {:>8} {:>8}",
            score.as_kafka, score.worse, score.skipped
        );
    }
    let figures: Vec<String> = table
        .iter()
        .map(|(name, score)| format!("{name} {score}"))
        .collect();
    println!("\nas on Kafka/worse/skipped: {}", figures.join(", "));
    Ok(good && !table.is_empty())
}

/// One suite in one setting.
struct Trial<'t> {
    name: String,
    suite: &'t Suite,
    setting: Setting,
    binary: &'t Path,
    options: &'t Options,
}

/// Results by the names of their tests.
type Tests = BTreeMap<String, TestResult>;

impl Trial<'_> {
    /// Runs the tests that have no result of this commit yet, and compares all.
    fn judge(&self, work: &Path, skips: &[Skip]) -> Result<Score> {
        let options = self.options;
        let (wanted, skipped) = self.wanted(skips)?;
        // Nobody knows what a broker at an address was built from.
        let file = options.results.as_deref().filter(|_| options.bootstrap.is_none());
        let results = file
            .zip(options.commit.as_deref())
            .map(|(file, commit)| Results::new(file, self.suite.name, &self.setting.name(), commit));
        let mut outcomes = match &results {
            Some(results) if !options.again && options.only.is_empty() => results.settled()?,
            _ => Outcomes::new(),
        };
        outcomes.retain(|test, outcome| wanted.contains_key(test) && outcome != MISSING);
        let mut left = wanted.clone();
        left.retain(|test, _| !outcomes.contains_key(test));
        if !left.is_empty() {
            let found = self.try_twice(&fresh_dir(&work.join("suites").join(&self.name))?, &left)?;
            if let Some(results) = &results {
                results.note(&found)?;
            }
            outcomes.extend(found);
        }
        let mut score = Score {
            skipped,
            ..Score::default()
        };
        for (test, want) in &wanted {
            let outcome = outcomes.get(test).map_or(MISSING, String::as_str);
            if [want.outcome.as_str(), "pass"].contains(&outcome) {
                score.as_kafka += 1;
                continue;
            }
            score.worse += 1;
            score.at_second_try += usize::from(outcome == UNSTEADY);
            if !left.contains_key(test) {
                println!("{}\t{test}\tWORSE\t{outcome} in an earlier run", self.name);
            }
        }
        Ok(score)
    }

    /// The tests that are judged, with what Apache Kafka scores; and how many of those asked for are not.
    fn wanted(&self, skips: &[Skip]) -> Result<(Tests, usize)> {
        let (suite, only) = (self.suite.name, &self.options.only);
        let mut tests = read_results(Path::new(&format!("{PEERS}/expected/{suite}.tsv")))?;
        tests.retain(|test, _| only.is_empty() || only.iter().any(|prefix| test.starts_with(prefix)));
        let asked = tests.len();
        tests.retain(|test, result| {
            let holds = |skip: &&Skip| skip.holds_in(&self.setting.name()) && skip.matches(suite, test);
            let reason = match (skips.iter().find(holds), result.outcome.as_str()) {
                (Some(skip), _) => skip.reason.clone(),
                (None, "pass" | "skip") => return true,
                (None, outcome) => format!("is itself {outcome} on Apache Kafka"),
            };
            println!("{}\t{test}\tskip\t{reason}", self.name);
            false
        });
        let skipped = asked - tests.len();
        Ok((tests, skipped))
    }

    /// A test that fails is run again on a fresh broker, for the diagnosis alone: it has failed either way.
    fn try_twice(&self, home: &Path, wanted: &Tests) -> Result<Outcomes> {
        let got = self.play(&home.join("first"), wanted.keys().map(String::as_str).collect())?;
        let worse: Vec<&str> = wanted
            .iter()
            .filter(|(test, want)| !is_as_wanted(&got, test, want))
            .map(|(test, _)| test.as_str())
            .collect();
        let again = match worse.is_empty() {
            true => Tests::new(),
            false => self.play(&home.join("again"), worse)?,
        };
        let mut outcomes = Outcomes::new();
        for (test, want) in wanted {
            let (first, second) = (got.get(test), again.get(test));
            let outcome = if is_as_wanted(&got, test, want) {
                outcome_of(first)
            } else if is_as_wanted(&again, test, want) {
                println!("{}\t{test}\tUNSTEADY\t{}", self.name, difference(first, want));
                UNSTEADY
            } else {
                println!("{}\t{test}\tWORSE\t{}", self.name, difference(second, want));
                outcome_of(second)
            };
            outcomes.insert(test.clone(), outcome.to_owned());
        }
        Ok(outcomes)
    }

    /// Runs tests on the brokers they ask for; the output of each stage stays in a folder under `home`.
    fn play(&self, home: &Path, mut tests: Vec<&str>) -> Result<Tests> {
        if let Some(address) = &self.options.bootstrap {
            return self.suite.call(&[address], &fresh_dir(home)?, &[], &tests, None);
        }
        let mut results = Tests::new();
        for (number, stage) in self.suite.stages.iter().enumerate() {
            let here: Vec<&str> = tests.extract_if(.., |test| stage.takes(test)).collect();
            if !here.is_empty() {
                results.extend(self.play_on(stage, &fresh_dir(&home.join(number.to_string()))?, &here)?);
            }
        }
        Ok(results)
    }

    fn play_on(&self, stage: &Stage, home: &Path, tests: &[&str]) -> Result<Tests> {
        let (suite, binary) = (self.suite, self.binary);
        let has_three = matches!(self.setting, Setting::Three | Setting::ThreeTls);
        let authority = matches!(self.setting, Setting::OneTls | Setting::ThreeTls).then_some(home);
        let tls = authority.map(certify).transpose()?;
        let mut settings = [suite.settings, stage.settings].concat();
        settings.extend(has_three.then_some(THREE_COPIES));
        settings.extend(tls.as_deref());
        let call = |nodes: &[&str]| suite.call(nodes, home, stage.flags, tests, authority);
        let has_lived = |node: &mut Node| -> Result<()> {
            let log = node.log();
            ensure!(
                node.is_running(),
                "a broker died under {}; see {}",
                self.name,
                log.display()
            );
            Ok(())
        };
        let first = match stage.nodes {
            Nodes::Own => {
                let binary = binary.display();
                let run = match Coordination::on_loopback().connect() {
                    Some(connect) => format!("'{PEERS}/zookeeper-node' {connect} '{binary}'"),
                    None => format!("'{binary}' server $CONFIG"),
                };
                let format = format!("'{binary}' storage format -t $CLUSTER_ID -c $CONFIG $FORMAT_ARGS");
                return call(&["--node", &run, "--format", &format]);
            }
            Nodes::One { id } if !has_three => {
                let mut node = Node::with_id(id, binary, home, &home.join("data"), &settings)?;
                Coordination::on_loopback().prepare(&node, &[])?;
                node.start()?;
                let results = call(&[node.bootstrap()])?;
                has_lived(&mut node)?;
                node.stop()?;
                return Ok(results);
            }
            Nodes::One { id } => id,
            Nodes::Three => 1,
        };
        let mut cluster = Cluster::start_with(binary, home, first.try_into()?, [binary; 3], &[], &settings)?;
        let results = call(&[&cluster.bootstrap()])?;
        cluster
            .ids()
            .into_iter()
            .try_for_each(|id| has_lived(cluster.node(id)?))?;
        Ok(results)
    }
}

fn outcome_of(got: Option<&TestResult>) -> &str {
    got.map_or(MISSING, |got| got.outcome.as_str())
}

fn difference(got: Option<&TestResult>, want: &TestResult) -> String {
    let (outcome, detail) = (outcome_of(got), got.map_or("", |got| got.detail.as_str()));
    format!("{} on Apache Kafka, {outcome} here\t{detail}", want.outcome)
}

/// Whether a test came out as on Apache Kafka, or better.
fn is_as_wanted(got: &Tests, test: &str, want: &TestResult) -> bool {
    got.get(test)
        .is_some_and(|found| found.outcome == want.outcome || found.outcome == "pass")
}

impl Suite {
    /// One that takes tests by name, and is content with one node as it comes.
    const fn new(name: &'static str, needs: &'static str) -> Suite {
        Suite {
            name,
            needs,
            settings: &[],
            stages: &[ONE_NODE],
            environment: &[],
            selection: Selection::Names,
        }
    }

    fn runs_in(&self, setting: Setting) -> bool {
        let has_own = self.stages.iter().any(|stage| matches!(stage.nodes, Nodes::Own));
        has_own == (setting == Setting::Own)
    }

    /// Runs the suite's program; `nodes` says where its brokers are, or how it makes them. With TLS, `authority` is the
    /// folder of their certificates.
    fn call(
        &self,
        nodes: &[&str],
        home: &Path,
        flags: &[&str],
        tests: &[&str],
        authority: Option<&Path>,
    ) -> Result<Tests> {
        let output = home.join("results.tsv");
        let unset = self
            .environment
            .iter()
            .filter(|(name, _)| std::env::var_os(name).is_none());
        Command::new(Path::new(PEERS).join("suites").join(self.name))
            .args(nodes)
            .args(flags)
            .args(self.select(tests))
            .envs(unset.copied())
            .envs(authority.map(|folder| ("PEERS_TLS", folder)))
            .stdin(Stdio::null())
            .stdout(output_file(&output)?)
            .stderr(output_file(&home.join("suite.log"))?)
            .status()
            .with_context(|| format!("cannot run the suite {}", self.name))?;
        read_results(&output)
    }

    /// The arguments that make the suite run these tests.
    fn select(&self, tests: &[&str]) -> Vec<String> {
        let mut chosen: Vec<String> = match self.selection {
            Selection::Names => tests.iter().map(|&test| test.to_owned()).collect(),
            Selection::Words => tests.iter().map(|test| word(test).to_owned()).collect(),
            Selection::Numbers => tests
                .iter()
                .filter_map(|test| test.split('_').next())
                .map(str::to_owned)
                .collect(),
            Selection::Tops => tops(tests).into_iter().map(str::to_owned).collect(),
            Selection::Pattern => vec![format!("^({})$", tops(tests).join("|"))],
        };
        chosen.dedup();
        chosen
    }
}

/// What stands before the slashes of sorted names, each once.
fn tops<'a>(tests: &[&'a str]) -> Vec<&'a str> {
    let mut tops: Vec<&str> = tests.iter().filter_map(|test| test.split('/').next()).collect();
    tops.dedup();
    tops
}

/// `admin::test_x[param]` is `test_x` to pytest's `-k`.
fn word(test: &str) -> &str {
    let name = test.rsplit("::").next().unwrap_or(test);
    name.split('[').next().unwrap_or(name)
}

#[derive(Clone)]
struct TestResult {
    outcome: String,
    detail: String,
}

/// Lines of `name<TAB>result<TAB>...`; other lines are the suite's own talk.
fn read_results(path: &Path) -> Result<Tests> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let mut results = BTreeMap::new();
    for line in text.lines() {
        let fields: Vec<&str> = line.split('\t').collect();
        if let [name, outcome, rest @ ..] = fields.as_slice() {
            results.insert(
                (*name).to_owned(),
                TestResult {
                    outcome: (*outcome).to_owned(),
                    detail: rest.last().copied().unwrap_or_default().to_owned(),
                },
            );
        }
    }
    Ok(results)
}

struct Skip {
    suite: String,
    /// A glob over their names.
    settings: String,
    pattern: String,
    reason: String,
}

impl Skip {
    fn holds_in(&self, setting: &str) -> bool {
        // What holds in a setting holds there on ZooKeeper too.
        let names = [setting, setting.trim_end_matches("-zookeeper")];
        names.iter().any(|name| glob_matches(&self.settings, name))
    }

    fn matches(&self, suite: &str, test: &str) -> bool {
        self.suite == suite && glob_matches(&self.pattern, test)
    }
}

fn read_skips() -> Result<Vec<Skip>> {
    let text = std::fs::read_to_string(PathBuf::from(PEERS).join("skips.tsv"))?;
    text.lines()
        .filter(|line| !line.starts_with('#') && !line.is_empty())
        .map(|line| match line.split('\t').collect::<Vec<_>>().as_slice() {
            &[suite, pattern, reason] if !reason.is_empty() => {
                let (suite, settings) = suite.split_once('@').unwrap_or((suite, "*"));
                Ok(Skip {
                    suite: suite.to_owned(),
                    settings: settings.to_owned(),
                    pattern: pattern.to_owned(),
                    reason: reason.to_owned(),
                })
            }
            _ => anyhow::bail!("skips.tsv: every line is suite, pattern and reason: {line:?}"),
        })
        .collect()
}

/// `*` stands for any text.
fn glob_matches(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| text.strip_prefix(first)) else {
        return false;
    };
    let parts: Vec<&str> = parts.collect();
    let Some((last, middle)) = parts.split_last() else {
        return rest.is_empty();
    };
    for part in middle {
        match rest.find(part) {
            Some(at) => rest = rest.get(at + part.len()..).unwrap_or_default(),
            None => return false,
        }
    }
    rest.len() >= last.len() && rest.ends_with(last)
}

fn on_path(program: &str) -> bool {
    std::env::var_os("PATH")
        .is_some_and(|paths| std::env::split_paths(&paths).any(|dir| dir.join(program).is_file()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text() {
        assert!(glob_matches("txn.*", "txn.commit"));
        assert!(glob_matches("*-consumer", "group.list-consumer"));
        assert!(glob_matches(
            "TestGroupETL/*/848*",
            "TestGroupETL/sticky/848/static"
        ));
        assert!(glob_matches("admin.scram", "admin.scram"));
        assert!(!glob_matches("admin.scram", "admin.scram2"));
        assert!(!glob_matches("txn.*", "produce.txn.x"));
        assert!(!glob_matches("TestGroupETL/*/848*", "TestGroupETL/range"));
    }

    #[test]
    fn every_skip_names_a_test_that_exists() {
        for skip in read_skips().unwrap() {
            let expected = Path::new(PEERS)
                .join("expected")
                .join(format!("{}.tsv", skip.suite));
            let known = read_results(&expected).unwrap();
            let holds_in = |it: &Setting| skip.holds_in(&format!("{}-zookeeper", it.name()));
            assert!(
                Setting::value_variants().iter().any(holds_in),
                "{}",
                skip.settings
            );
            assert!(
                known.keys().any(|test| skip.matches(&skip.suite, test)),
                "{} {}",
                skip.suite,
                skip.pattern
            );
        }
    }

    #[test]
    fn pytest_words_have_no_module_and_no_parameters() {
        assert_eq!(word("producer::test_end_to_end[gzip]"), "test_end_to_end");
        assert_eq!(
            word("ssl::TestSSLConnection::test_ssl_handshake"),
            "test_ssl_handshake"
        );
    }

    #[test]
    fn every_suite_has_a_program_and_a_stage_for_each_of_its_tests() {
        for suite in SUITES {
            let name = suite.name;
            assert!(Path::new(&format!("{PEERS}/suites/{name}")).is_file(), "{name}");
            let expected = read_results(Path::new(&format!("{PEERS}/expected/{name}.tsv"))).unwrap();
            assert!(!expected.is_empty(), "{name}");
            for test in expected.keys() {
                assert!(
                    suite.stages.iter().any(|stage| stage.takes(test)),
                    "{name} {test}"
                );
            }
        }
    }
}
