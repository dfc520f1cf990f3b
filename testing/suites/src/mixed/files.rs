//! `kafka-dump-log --cluster-metadata-decoder` and `kafka-metadata-shell` read the metadata of both kinds, and find the same.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use harness::node::{files_of, fresh_dir};
use harness::peers::KAFKA;
use harness::program::Printed as _;
use harness::time::now_ms;

use super::cluster::{Cluster, at_length};
use super::configs::TOPIC;
use super::load::topics;
use super::tools::JAVA_OPTIONS;

/// What `kafka-dump-log` prints only about a file that is not sound.
const COMPLAINTS: [&str; 5] = [
    "Error at",
    "isvalid: false",
    "Exception",
    "invalid bytes",
    "ERROR",
];

/// Changes a setting, and finds it in the segments and in the newest snapshot of a node of each kind.
pub(super) fn check(cluster: &Cluster) -> Result<()> {
    let mark = now_ms().to_string();
    let words = format!("--alter --topic {TOPIC} --add-config retention.ms={mark}");
    at_length(|| cluster.tool("kafka-configs", &words))?;
    let [theirs, ours] = [1, 4].map(|id| at_length(|| segments(cluster, id, &mark)));
    let (theirs, ours) = (theirs?, ours?);
    for (offset, record) in &theirs {
        let other = ours.get(offset).unwrap_or(record);
        ensure!(
            record == other,
            "at offset {offset} their log has {record}, and ours {other}"
        );
    }
    // Apache Kafka asks whether a snapshot is due only when a record comes, and an idle controller of ours writes none.
    let with_a_record = |id| {
        let words = format!(
            "--alter --topic {TOPIC} --add-config delete.retention.ms={}",
            now_ms()
        );
        cluster.tool("kafka-configs", &words)?;
        snapshot(cluster, id, &mark)
    };
    let [theirs, ours] = [1, 4].map(|id| at_length(|| with_a_record(id)));
    let (theirs, ours) = (theirs?, ours?);
    ensure!(
        theirs == ours,
        "the shell finds in their snapshot\n{theirs}\nand in ours\n{ours}"
    );
    Ok(())
}

/// Copies of a node's files of metadata: it goes on writing and deleting them, and the shell wants the directory for itself.
fn copies(cluster: &Cluster, id: i32, extension: &str) -> Result<Vec<PathBuf>> {
    let folder = fresh_dir(&cluster.nodes.home.join("copies/metadata"))?;
    for file in files_of(&cluster.data(id).join("__cluster_metadata-0"), &[extension])? {
        fs::copy(&file, folder.join(file.file_name().unwrap_or_default()))?;
    }
    files_of(&folder, &[extension])
}

fn dump(cluster: &Cluster, files: &[PathBuf], mark: &str) -> Result<String> {
    let list: Vec<String> = files.iter().map(|file| file.display().to_string()).collect();
    let printed = cluster.tools.run(&format!(
        "kafka-dump-log --cluster-metadata-decoder --files {}",
        list.join(",")
    ))?;
    let complaint = printed
        .lines()
        .find(|line| COMPLAINTS.iter().any(|it| line.contains(it)));
    ensure!(complaint.is_none(), "kafka-dump-log complains: {complaint:?}");
    ensure!(
        printed.contains(&format!("\"value\":\"{mark}\"")),
        "the setting {mark} is not in {list:?}"
    );
    Ok(printed)
}

/// The decoded records up to the one that has the mark, which is committed, by their offsets.
fn segments(cluster: &Cluster, id: i32, mark: &str) -> Result<BTreeMap<u64, String>> {
    let printed = dump(cluster, &copies(cluster, id, "log")?, mark)?;
    let mut records = BTreeMap::<u64, String>::new();
    for line in printed.lines().filter_map(|line| line.strip_prefix("| offset: ")) {
        let (offset, record) = line.split_once(' ').context("a record has more than an offset")?;
        records.insert(offset.parse()?, record.to_owned());
        if record.contains(&format!("\"{mark}\"")) {
            break;
        }
    }
    // The tool's own word on gaps is of no use: it finds one before the first record of each file.
    let first = *records
        .keys()
        .next()
        .with_context(|| format!("no record is decoded of node {id}"))?;
    ensure!(
        records.keys().copied().eq((first..).take(records.len())),
        "the log of node {id} has a gap"
    );
    Ok(records)
}

/// What the shell says of those parts of the newest snapshot that stay as they are.
fn snapshot(cluster: &Cluster, id: i32, mark: &str) -> Result<String> {
    let newest = copies(cluster, id, "checkpoint")?
        .pop()
        .context("there is no snapshot")?;
    let printed = dump(cluster, std::slice::from_ref(&newest), mark)?;
    for (record, count) in [
        ("\"REGISTER_BROKER_RECORD\"", 6),
        ("\"REGISTER_CONTROLLER_RECORD\"", 6),
        ("KRaftVoters", 1),
    ] {
        let found = printed.matches(record).count();
        ensure!(
            found == count,
            "the snapshot of node {id} has {record} {found} times"
        );
    }
    // It does not always wait until it has loaded the file, and now and then waits for ever: whoever wrote it.
    let mut shell = Command::new("timeout");
    shell
        .env("KAFKA_VERSION", &cluster.version)
        .env("JDK_JAVA_OPTIONS", JAVA_OPTIONS);
    shell
        .args(["60", KAFKA, "run", "kafka-metadata-shell", "--snapshot"])
        .arg(newest);
    shell
        .args(["cat", "/image/features/metadataVersion"])
        .arg(format!("/image/configs/TOPIC:{TOPIC}/retention.ms"));
    let files = |topic: &String| ["name", "id"].map(|file| format!("/image/topics/byName/{topic}/{file}"));
    let said = shell.args(topics().iter().flat_map(files)).printed()?;
    ensure!(
        said.starts_with("Optional[") && said.contains(mark) && topics().iter().all(|it| said.contains(it)),
        "the shell shows {said}"
    );
    Ok(said)
}
