//! The directories of Apache Kafka's releases, opened in place and given back.
//!
//! A release fills a node, with the settings of its time. Then the node changes hands again and again, after stops and
//! after kills, under clients that stay: each broker has to serve what the other served, and to take more. Messages of
//! the formats 0 and 1 have a module of their own.

mod old_formats;

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum};
use harness::node::{Node, files_of, fresh_dir};
use harness::peers::KAFKA_NODE;
use harness::program::Printed as _;
use harness::script::Script;

/// Beside what every node needs. Releases differ in how many of them they need to be told.
const SETTINGS: [&str; 8] = [
    "transaction.state.log.min.isr=1",
    "share.coordinator.state.topic.min.isr=1",
    "offsets.topic.num.partitions=2",
    "transaction.state.log.num.partitions=2",
    "share.coordinator.state.topic.num.partitions=2",
    "auto.create.topics.enable=false",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
];

/// What files of versions 3 say, and Apache Kafka 4.0 knows no more.
const DROPPED: [&str; 5] = [
    "log.message.format.version=3.0",
    "log.message.timestamp.difference.max.ms=86400000",
    "log.message.downconversion.enable=false",
    "offsets.commit.required.acks=-1",
    "broker.id.generation.enable=false",
];

/// What is tried.
#[derive(Args)]
pub struct Options {
    /// The releases of Apache Kafka, separated by commas. A directory of one before 3.3 has to be refused.
    #[arg(
        long,
        value_delimiter = ',',
        value_name = "LIST",
        default_value = "3.2.3,3.3.2,3.4.1,3.5.2,3.6.2,3.7.2,3.9.1,4.0.0,4.3.1,4.4.0"
    )]
    versions: Vec<String>,
    /// Only these parts, separated by commas.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    only: Vec<Part>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Apache Kafka is stopped. One directory, without a snapshot of the metadata.
    Stopped,
    /// Apache Kafka is killed. Several directories, snapshots, and from 3.9 on a quorum that keeps its voters.
    Killed,
    /// Messages of the formats 0 and 1, in a cluster that Apache Kafka 3.9 has migrated from ZooKeeper.
    OldFormats,
}

/// Runs the parts, each to its first fault; whether there was none.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let binary = &binary.canonicalize().context("no binary to judge")?;
    let is_chosen = |part: &Part| options.only.is_empty() || options.only.contains(part);
    let mut is_clean = true;
    let mut try_one = |name: String, round: &dyn Fn(&Path) -> Result<&'static str>| {
        let home = work.join("files").join(&name);
        match fresh_dir(&home).and_then(|home| round(&home)) {
            Ok(found) => println!("\t{name}: {found}"),
            Err(fault) => {
                is_clean = false;
                println!("\t{name}: FAULT {fault:#}");
                println!("its logs are in {}", home.display());
            }
        }
    };
    for version in &options.versions {
        let release = Release::parse(version)?;
        for part in [Part::Stopped, Part::Killed].into_iter().filter(is_chosen) {
            let name = format!("{version}-{part:?}").to_lowercase();
            match (release.is_before(3, 3), part) {
                (false, _) => try_one(name, &|home| there_and_back(binary, home, &release, part)),
                (true, Part::Stopped) => try_one(name, &|home| too_old(binary, home, &release)),
                (true, _) => {}
            }
        }
    }
    if is_chosen(&Part::OldFormats) {
        try_one("old-formats".to_owned(), &|home| old_formats::run(binary, home));
    }
    Ok(is_clean)
}

/// A release of Apache Kafka.
struct Release {
    version: String,
    line: (u32, u32),
}

impl Release {
    fn parse(version: &str) -> Result<Release> {
        let mut numbers = version.split('.').map_while(|number| number.parse().ok());
        let line = numbers.next().zip(numbers.next());
        Ok(Release {
            version: version.to_owned(),
            line: line.with_context(|| format!("{version} is no version, such as 3.9.1"))?,
        })
    }

    fn is_before(&self, major: u32, minor: u32) -> bool {
        self.line < (major, minor)
    }

    /// A program in `home` that runs a node in this release.
    fn program(&self, home: &Path) -> Result<PathBuf> {
        let (path, version) = (home.join("kafka-node"), &self.version);
        let text = format!("#!/bin/sh\nKAFKA_VERSION={version} exec '{KAFKA_NODE}' \"$@\"\n");
        fs::write(&path, text)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
        Ok(path)
    }
}

/// Java's clients, which remember what they have seen: `peers/files`.
struct Witness(Script);

impl Witness {
    fn start(home: &Path, bootstrap: &str) -> Result<Witness> {
        let mut command = Script::command("kafka");
        command.args(["own", "files", "Witness", bootstrap]);
        command.env_remove("KAFKA_VERSION");
        command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC");
        Script::start(&mut command, home.join("witness.log")).map(Witness)
    }

    /// Has orders carried out, one after the other. `place` says where, should one fail.
    fn obey(&mut self, place: &str, orders: &[&str]) -> Result<()> {
        for order in orders {
            self.0.say(order)?;
            let answer = self.0.answer()?;
            ensure!(answer == "done", "{place}, `{order}`: {answer}");
        }
        Ok(())
    }

    /// Starts a node, which has to serve what was served last, and to take more.
    fn turn(&mut self, node: &mut Node, program: &Path, place: &str) -> Result<()> {
        let logged = fs::read(node.log())?.len();
        node.hand_to(program);
        node.start().context(place.to_owned())?;
        self.obey(place, &["same", "times", "work"])?;
        // Apache Kafka logs errors in its everyday work; and killed, it forgets the deletions of the last minute.
        if !program.ends_with("kafka-node") {
            self.obey(place, &["trim"])?;
            let said = said_since(node, logged)?;
            let error = said.lines().find(|line| line.contains(" ERROR "));
            ensure!(error.is_none(), "{place}: {}", error.unwrap_or_default());
        }
        self.obey(place, &["note"])
    }
}

/// What a node has logged behind so many bytes.
fn said_since(node: &Node, logged: usize) -> Result<String> {
    let log = fs::read(node.log())?;
    Ok(String::from_utf8_lossy(log.get(logged..).unwrap_or_default()).into_owned())
}

/// A node that a release has formatted and started.
fn node_of(kafka: &Path, home: &Path, release: &Release, part: Part) -> Result<Node> {
    let mut settings = SETTINGS.map(str::to_owned).to_vec();
    if release.is_before(4, 0) {
        settings.extend(DROPPED.map(str::to_owned));
    }
    if part == Part::Killed {
        let home = home.display();
        settings.push("metadata.log.max.record.bytes.between.snapshots=500".to_owned());
        settings.push(format!("metadata.log.dir={home}/metadata"));
        if !release.is_before(3, 7) {
            settings.push(format!("log.dirs={home}/data,{home}/second"));
        }
    }
    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    let mut node = Node::with_id(1, kafka, home, &home.join("data"), &settings)?;
    if part == Part::Killed && !release.is_before(3, 9) {
        node.edit_properties(|text| text.replace("quorum.voters=1@", "quorum.bootstrap.servers="))?;
        node.format_with(&["--standalone"])?;
    } else {
        node.format()?;
    }
    node.start()?;
    Ok(node)
}

fn there_and_back(binary: &Path, home: &Path, release: &Release, part: Part) -> Result<&'static str> {
    let kafka = &release.program(home)?;
    let end = |node: &mut Node| match part {
        Part::Killed => node.kill(),
        _ => node.stop().map(drop),
    };
    let mut node = node_of(kafka, home, release, part)?;
    let mut witness = Witness::start(home, node.bootstrap())?;
    let fill = format!("fill {}", release.version);
    witness.obey("at Apache Kafka", &[&fill, "work"])?;
    if part == Part::Stopped {
        witness.obey("at Apache Kafka", &["trim"])?;
    }
    witness.obey("at Apache Kafka", &["note"])?;
    end(&mut node)?;
    if part == Part::Killed {
        let snapshots = files_of(&home.join("metadata/__cluster_metadata-0"), &["checkpoint"])?;
        let is_taken = |file: &PathBuf| !file.ends_with("00000000000000000000-0000000000.checkpoint");
        ensure!(
            snapshots.iter().any(is_taken),
            "Apache Kafka has taken no snapshot"
        );
    }
    witness.turn(&mut node, binary, "here")?;
    node.stop()?;
    witness.turn(&mut node, kafka, "at Apache Kafka after our stop")?;
    end(&mut node)?;
    witness.turn(&mut node, binary, "here again")?;
    node.kill()?;
    let mut recover = Command::new(binary);
    recover.args(["storage", "recover", "--config"]);
    recover.arg(node.properties()).printed()?;
    witness.turn(&mut node, kafka, "at Apache Kafka after our kill")?;
    end(&mut node)?;
    witness.turn(&mut node, binary, "here for good")?;
    witness.obey("here", &["raise", "work", "note"])?;
    node.stop()?;
    witness.turn(&mut node, binary, "here at the highest levels")?;
    node.stop()?;
    let newest = Release::parse("4.4.0")?.program(home)?;
    if part == Part::Killed {
        witness.turn(&mut node, &newest, "at Apache Kafka 4.4.0, at the highest levels")?;
    }
    Ok("opened in place, given back after a stop and after a kill, and raised")
}

/// KRaft was a preview before 3.3. The refusal names the way out, and leaves the directory to its release.
fn too_old(binary: &Path, home: &Path, release: &Release) -> Result<&'static str> {
    let kafka = &release.program(home)?;
    let settings = ["offsets.topic.num.partitions=2"];
    let mut node = Node::with_id(1, kafka, home, &home.join("data"), &settings)?.serving()?;
    node.stop()?;
    node.hand_to(binary);
    let refusal = node.start().err().context("it is served")?.to_string();
    ensure!(refusal.contains("kafka-features"), "no way out: {refusal}");
    node.hand_to(kafka);
    node.start().context("at its release after our refusal")?;
    node.stop()?;
    let way_out = Release::parse("3.9.1")?.program(home)?;
    node.hand_to(&way_out);
    node.start().context("at Apache Kafka 3.9")?;
    let mut raise = Script::command("kafka");
    raise.env("KAFKA_VERSION", "3.9.1");
    raise.args(["run", "kafka-features", "--bootstrap-server", node.bootstrap()]);
    raise.args(["upgrade", "--metadata", "3.3"]).printed()?;
    node.stop()?;
    node.hand_to(binary);
    node.start().context("here, by the way out")?;
    Ok("refused, and opened by the way out that the refusal names")
}
