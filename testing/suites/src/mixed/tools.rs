//! Apache Kafka's own tools, in one virtual machine that stays: `peers/mixed/Tools.java`.
//!
//! Every command stands in `commands.log` beside the nodes' folders, with its time and with what it printed.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use harness::program::note;
use harness::script::Script;

/// A short life is cheaper without the optimizing compiler and the verifier. Logs have the time of `commands.log`, and name
/// each producer's transaction coordinator.
pub(super) const JAVA_OPTIONS: &str = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+UnlockDiagnosticVMOptions \
    -XX:-BytecodeVerificationRemote -XX:-UsePerfData -Xmn48m \
    -Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.producer.internals.TransactionManager=info \
    -Dorg.slf4j.simpleLogger.showDateTime=true -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS";
/// How much of what a tool printed is kept in the log.
const NOTED_MAX: usize = 3000;

const CLASSES: [(&str, &str); 11] = [
    ("kafka-acls", "org.apache.kafka.tools.AclCommand"),
    ("kafka-cluster", "org.apache.kafka.tools.ClusterTool"),
    ("kafka-configs", "org.apache.kafka.tools.ConfigCommand"),
    (
        "kafka-delete-records",
        "org.apache.kafka.tools.DeleteRecordsCommand",
    ),
    ("kafka-dump-log", "org.apache.kafka.tools.DumpLogSegments"),
    (
        "kafka-leader-election",
        "org.apache.kafka.tools.LeaderElectionCommand",
    ),
    (
        "kafka-metadata-quorum",
        "org.apache.kafka.tools.MetadataQuorumCommand",
    ),
    (
        "kafka-reassign-partitions",
        "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    ),
    ("kafka-storage", "kafka.tools.StorageTool"),
    ("kafka-topics", "org.apache.kafka.tools.TopicCommand"),
    ("kafka-transactions", "org.apache.kafka.tools.TransactionsCommand"),
];

/// The virtual machine.
pub(crate) struct Tools {
    script: RefCell<Script>,
    home: PathBuf,
    version: String,
}

/// The command of a class of `peers/mixed` on a release of Apache Kafka.
pub(super) fn java(version: &str, class: &str) -> Command {
    let mut command = Script::command("kafka");
    command
        .env("KAFKA_VERSION", version)
        .env("JDK_JAVA_OPTIONS", JAVA_OPTIONS);
    command.args(["own", "mixed", class]);
    command
}

impl Tools {
    pub(super) fn start(home: &Path, version: &str) -> Result<Tools> {
        let script = Script::start(
            java(version, "Tools").arg(home.join("printed")),
            home.join("tools.log"),
        )?;
        Ok(Tools {
            script: RefCell::new(script),
            home: home.to_owned(),
            version: version.to_owned(),
        })
    }

    /// Runs a tool, named by the first of these words, that has to succeed; what it printed.
    pub(crate) fn run(&self, line: &str) -> Result<String> {
        let (name, words) = line.split_once(' ').unwrap_or((line, ""));
        let class = CLASSES
            .iter()
            .find(|it| it.0 == name)
            .with_context(|| format!("no tool {name}"))?;
        let class = match class.1 {
            "org.apache.kafka.tools.ConfigCommand" if self.version.starts_with("4.3") => {
                "kafka.admin.ConfigCommand"
            }
            class => class,
        };
        note(&self.home, &format!("$ {line}"))?;
        let mut script = self.script.borrow_mut();
        script.say(&format!("{class}\t{}", words.replace(' ', "\t")))?;
        let code = script.answer()?;
        let printed = String::from_utf8_lossy(&fs::read(self.home.join("printed"))?).into_owned();
        let beginning: String = printed.chars().take(NOTED_MAX).collect();
        note(&self.home, &format!("exit {code}\n{beginning}"))?;
        ensure!(code == "0", "{line} (exit {code}): {beginning}");
        Ok(printed)
    }
}
