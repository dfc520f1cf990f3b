//! One data directory, two brokers: what Apache Kafka wrote opens here, and Apache Kafka opens what we wrote.
//!
//! The golden directories (`tests/golden`) were written by two releases of Apache Kafka. Each goes to us, to Kafka's newest,
//! and to us once more; every time all records and committed offsets have to be there. Then Kafka's own `kafka-dump-log`
//! reads every file of a directory that is all ours. Compaction by both, and a cluster of both, have modules of their own.

mod compaction;
mod mixed;

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, ValueEnum};
use harness::node::{Node, files_of, fresh_dir};
use harness::peers::{KAFKA, KAFKA_NODE};
use harness::program::Printed as _;

const COMMITTED_OFFSET: &str = harness::peer!("/committed.py");
const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden");
/// The releases that have written a directory there.
const RELEASES: [&str; 2] = ["4.3.1", "4.4.0"];

/// The records of each topic of a golden directory; of `transactions` those that are committed.
const RECORDS: [(&str, usize); 9] = [
    ("plain", 1500),
    ("codec-gzip", 300),
    ("codec-snappy", 300),
    ("codec-lz4", 300),
    ("codec-zstd", 300),
    ("compacted", 29),
    ("append-time", 50),
    ("deleted-prefix", 13),
    ("transactions", 80),
];

/// The committed offsets: group, topic, partition, offset.
const COMMITTED: [(&str, &str, &str, &str); 3] = [
    ("golden-group", "plain", "0", "179"),
    ("golden-group", "plain", "1", "521"),
    ("golden-next", "codec-lz4", "0", "200"),
];

/// What `kafka-dump-log` prints only about a file that is not sound.
const COMPLAINTS: [&str; 7] = [
    "mismatch",
    "corrupt",
    "exception",
    "isvalid: false",
    "non-consecutive",
    "could not",
    "invalid",
];

/// What is tried.
#[derive(Args)]
pub struct Options {
    /// Only these parts, separated by commas.
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    only: Vec<Part>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Directories that releases of Apache Kafka wrote go to us, to it, and to us.
    Golden,
    /// kafka-dump-log reads our files.
    Dump,
    /// A directory goes from Apache Kafka to us and back, and each compacts and deletes in it.
    Thinned,
    /// Apache Kafka's LogCompactionTester runs against us.
    Tester,
    /// One node of Apache Kafka and two of ours are a cluster, and die by turns.
    Mixed,
}

/// Runs the parts; an error is the first thing that was wrong.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    let home = || fresh_dir(&work.join("interop"));
    let is_chosen = |part: &&Part| options.only.is_empty() || options.only.contains(part);
    for part in Part::value_variants().iter().filter(is_chosen) {
        match part {
            Part::Golden => RELEASES
                .iter()
                .try_for_each(|release| round_trip(binary, &home()?, release))?,
            Part::Dump => dump(binary, &home()?)?,
            Part::Thinned => compaction::there_and_back(binary, &home()?)?,
            Part::Tester => compaction::tester(binary, &home()?)?,
            Part::Mixed => mixed::run(binary, &home()?)?,
        }
    }
    Ok(true)
}

/// Kafka's directory here, at Kafka's, and here again.
fn round_trip(binary: &Path, home: &Path, release: &str) -> Result<()> {
    println!("the directory of Apache Kafka {release}:");
    let archive = format!("{GOLDEN}/kafka-data-{release}.tar.gz");
    call("tar", &["xzf", &archive, "-C", &home.display().to_string()])?;
    let data = home.join(format!("kafka-data-{release}/data"));
    // The records are stamped 2023: retention would take them before they are counted.
    let settings = ["log.retention.ms=-1", "offsets.topic.num.partitions=3"];
    let mut node = Node::with_id(1, binary, home, &data, &settings)?;
    node.start()?;
    check(&node, "here", 0)?;
    write_record(&node)?;
    for (program, place) in [(Path::new(KAFKA_NODE), "at Apache Kafka"), (binary, "here again")] {
        node.stop()?;
        node.hand_to(program);
        node.start()?;
        check(&node, place, 1)?;
    }
    node.stop().map(drop)
}

/// Counts everything; `added` records were written to `plain` since.
fn check(node: &Node, place: &str, added: usize) -> Result<()> {
    for (topic, records) in RECORDS {
        let wanted = if topic == "plain" {
            records + added
        } else {
            records
        };
        let text = kcat(node, "-C -o beginning -e -q -f %o\n -t", &[topic])?;
        let found = text.lines().count();
        ensure!(
            found == wanted,
            "{place}: topic {topic} has {found} records, not {wanted}"
        );
    }
    for (group, topic, partition, offset) in COMMITTED {
        let found = call(COMMITTED_OFFSET, &[node.bootstrap(), group, topic, partition])?;
        ensure!(
            found.trim() == offset,
            "{place}: group {group} has committed {} of {topic}-{partition}, not {offset}",
            found.trim()
        );
    }
    println!("golden directory {place}: every record and committed offset is there");
    Ok(())
}

fn write_record(node: &Node) -> Result<()> {
    let mut child = Command::new("kcat")
        .args(["-b", node.bootstrap(), "-P", "-t", "plain", "-p", "0", "-K", ":"])
        .stdin(Stdio::piped())
        .spawn()
        .context("kcat is needed (Debian's package kcat)")?;
    if let Some(stdin) = &mut child.stdin {
        std::io::Write::write_all(stdin, b"key:one more\n")?;
    }
    ensure!(child.wait()?.success(), "kcat could not write");
    Ok(())
}

/// Kafka's own tool over every file of a directory that only we have written.
fn dump(binary: &Path, home: &Path) -> Result<()> {
    let data = home.join("data");
    let settings = [
        "num.partitions=2",
        "offsets.topic.num.partitions=3",
        "log.segment.bytes=1048576",
    ];
    let mut node = Node::new(binary, home, &data, &settings)?.serving()?;
    let input = home.join("input");
    fs::write(
        &input,
        "key:some value of a record, long enough to fill segments\n".repeat(40_000),
    )?;
    let input = input.display().to_string();
    for codec in ["none", "zstd", "lz4", "gzip", "snappy"] {
        let words = format!("-P -t {codec} -K : -z {codec} -X enable.idempotence=true -l");
        kcat(&node, &words, &[&input])?;
    }
    let words = "-G interop -X auto.offset.reset=earliest -c 100 -q";
    kcat(&node, words, &["none", "zstd"])?;
    node.stop()?;
    let mut files = 0;
    for folder in fs::read_dir(&data)? {
        let folder = folder?.path();
        if folder.is_dir() {
            files += dump_folder(&folder)?;
        }
    }
    println!("\tkafka-dump-log read {files} files of ours without complaint");
    Ok(())
}

fn dump_folder(folder: &Path) -> Result<usize> {
    let name = folder.file_name().unwrap_or_default().to_string_lossy();
    let decoder = match () {
        () if name.starts_with("__cluster_metadata") => "--cluster-metadata-decoder",
        () if name.starts_with("__consumer_offsets") => "--offsets-decoder",
        () => "--print-data-log",
    };
    let files = files_of(
        folder,
        &["log", "index", "timeindex", "txnindex", "snapshot", "checkpoint"],
    )?;
    if files.is_empty() {
        return Ok(0);
    }
    let list: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
    let mut tool = Command::new(KAFKA);
    tool.args(["run", "kafka-dump-log", "--deep-iteration", decoder, "--files"]);
    let text = tool.arg(list.join(",")).printed()?;
    for line in text.lines() {
        let line = line.to_lowercase();
        // A record's own words are not the tool's.
        let talk = line.split("payload:").next().unwrap_or_default();
        if COMPLAINTS.iter().any(|complaint| talk.contains(complaint)) {
            bail!("kafka-dump-log complains about {name}: {line}");
        }
    }
    Ok(files.len())
}

/// With flags between spaces, and what follows them.
fn kcat(node: &Node, flags: &str, rest: &[&str]) -> Result<String> {
    let mut kcat = Command::new("kcat");
    kcat.args(["-b", node.bootstrap(), "-X", "isolation.level=read_committed"]);
    kcat.args(flags.split(' ')).args(rest).printed()
}

/// Runs a program to its end and gives what it printed; an error when it failed.
fn call(program: &str, arguments: &[&str]) -> Result<String> {
    Command::new(program).args(arguments).printed()
}
