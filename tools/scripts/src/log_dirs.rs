//! `kafka-log-dirs`: its flags and its JSON, with members in the script's order, for people cut it with text tools.

use std::collections::{BTreeMap, BTreeSet};

use client::{LogDirDescription, ReplicaOnDisk};
use gracchus_terminal::output;
use serde_json::json;

use super::admin::ask;
use super::java;
use super::options::{Flag, Misuse, OF_BROKERS, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This script shows the disk usage of partitions in the log directories of brokers.",
    flags: &[OF_BROKERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    option(
        "broker-list",
        "String: Broker list",
        "Only these brokers, as 1,2,3.",
    ),
    flag("describe", "REQUIRED: Describe the log directories."),
    option("topic-list", "String: Topic list", "Only these topics, as a,b,c."),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    parsed.require("bootstrap-server")?;
    if !parsed.has("describe") {
        parsed.require("describe")?;
    }
    let items = |name| {
        parsed
            .get(name)
            .unwrap_or_default()
            .split(',')
            .filter(|item| !item.is_empty())
    };
    let topics: BTreeSet<&str> = items("topic-list").collect();
    let named: Result<BTreeSet<i32>, _> = items("broker-list").map(str::parse).collect();
    let named =
        named.map_err(|_| Misuse::plain("--broker-list must be a list of broker ids, such as 1,2,3"))?;
    ask(parsed, async |client| {
        let nodes = client.describe_cluster().await?.nodes;
        let all: BTreeSet<i32> = nodes
            .iter()
            .filter(|it| !it.is_fenced)
            .map(|it| it.broker.id)
            .collect();
        if !named.is_subset(&all) {
            anyhow::bail!(Misuse::plain(format!(
                "ERROR: The given brokers do not exist from --broker-list: {}. Current existent brokers: {}",
                joined(named.difference(&all)),
                joined(&all)
            )));
        }
        output::line("Querying brokers for log directories information")?;
        let mut found = match named.is_empty() {
            true => client.describe_all_log_dirs().await?,
            false => BTreeMap::new(),
        };
        for id in named {
            found.insert(id, client.describe_log_dirs(id).await?);
        }
        let mut brokers = Vec::new();
        for (id, dirs) in &found {
            let dirs = joined(dirs.iter().map(|dir| dir_json(dir, &topics)));
            brokers.push(format!(r#"{{"broker":{id},"logDirs":[{dirs}]}}"#));
        }
        output::line(&format!(
            "Received log directory information from brokers {}",
            joined(found.keys())
        ))?;
        output::line(&format!(r#"{{"brokers":[{}],"version":1}}"#, joined(brokers)))
    })
}

fn dir_json(dir: &LogDirDescription, topics: &BTreeSet<&str>) -> String {
    let replica_json = |replica: &ReplicaOnDisk| {
        format!(
            r#"{{"partition":{},"size":{},"offsetLag":{},"isFuture":{}}}"#,
            json!(replica.partition.to_string()),
            replica.bytes,
            replica.offset_lag,
            replica.is_future
        )
    };
    let shown = dir
        .replicas
        .iter()
        .filter(|it| topics.is_empty() || topics.contains(&*it.partition.topic));
    format!(
        r#"{{"partitions":[{}],"error":{},"logDir":{}}}"#,
        joined(shown.map(replica_json)),
        json!(dir.error.as_ref().map(|error| java::class(error.code))),
        json!(dir.path)
    )
}

pub(super) fn joined(items: impl IntoIterator<Item: ToString>) -> String {
    output::joined(items, ",")
}
