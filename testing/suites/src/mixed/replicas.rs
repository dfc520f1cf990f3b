//! Replicas move between the kinds by `kafka-reassign-partitions`, and hold the same bytes wherever they are.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context as _, Result, ensure};
use harness::layout::{self, Partition};
use harness::replicas::{from_offset, records};
use serde_json::{Value, json};

use super::cluster::{Cluster, Kind, at_length};

const TOOL: &str = "kafka-reassign-partitions";
const TRANSACTION_STATE: &str = "__transaction_state";

/// The kinds take turns in each list of replicas, so that the next after a leader is of the other kind.
fn alternating(index: i32) -> [i32; 3] {
    let first = if index % 2 == 0 { Kind::Theirs } else { Kind::Ours };
    let node = |kind: Kind, step: i32| kind.ids()[0] + (index / 2 + step) % 3;
    [node(first, 0), node(first.other(), 1), node(first, 2)]
}

/// Spreads every partition over both kinds.
pub(super) fn spread(cluster: &mut Cluster) -> Result<()> {
    let row =
        |it: &Partition| json!({"topic": it.topic, "partition": it.index, "replicas": alternating(it.index)});
    let rows: Vec<Value> = cluster.wait_until_in_sync()?.iter().map(row).collect();
    reassign(cluster, &json!({"version": 1, "partitions": rows}).to_string())?;
    let all = cluster.elect_preferred()?;
    let astray = all.iter().find(|it| it.replicas != alternating(it.index));
    ensure!(astray.is_none(), "the plan is done, and there is {astray:?}");
    Ok(())
}

/// Moves every partition to the nodes of a kind, as the tool proposes it.
pub(super) fn gather(cluster: &mut Cluster, kind: Kind) -> Result<()> {
    let topics: BTreeSet<String> = cluster
        .wait_until_in_sync()?
        .into_iter()
        .map(|it| it.topic)
        .collect();
    let topics: Vec<Value> = topics.iter().map(|topic| json!({"topic": topic})).collect();
    let file = cluster.nodes.home.join("topics.json");
    fs::write(&file, json!({"version": 1, "topics": topics}).to_string())?;
    let brokers = kind.ids().map(|id| id.to_string()).join(",");
    let words = format!(
        "--generate --topics-to-move-json-file {} --broker-list {brokers}",
        file.display()
    );
    let printed = at_length(|| cluster.tool(TOOL, &words))?;
    let mut behind = printed.lines().skip_while(|line| !line.starts_with("Proposed"));
    reassign(
        cluster,
        behind
            .find(|line| line.starts_with('{'))
            .context("the tool proposes nothing")?,
    )?;
    let all = cluster.wait_until_in_sync()?;
    let astray = all
        .iter()
        .find(|it| it.replicas.iter().any(|id| Kind::of(*id) != kind));
    ensure!(astray.is_none(), "the plan is done, and there is {astray:?}");
    Ok(())
}

/// Executes a plan. Kafka's transaction coordinators move by an election first, as the migration guide advises: Kafka resigns
/// them only after deleting its logs, and meanwhile fences producers (`peers/mixed/FencedByMove.java`). Ours get no such help.
fn reassign(cluster: &mut Cluster, plan: &str) -> Result<()> {
    let rows = handovers(&cluster.wait_until_in_sync()?, plan)?;
    if !rows.is_empty() {
        execute(cluster, &json!({"version": 1, "partitions": rows}).to_string())?;
        at_length(|| elect_coordinators(cluster))?;
    }
    execute(cluster, plan)
}

/// Succeeds once every node sees the preferred replicas as the transaction coordinators.
fn elect_coordinators(cluster: &Cluster) -> Result<()> {
    cluster.tool(
        "kafka-leader-election",
        "--election-type preferred --all-topic-partitions",
    )?;
    for id in cluster.nodes.ids() {
        for it in cluster.nodes.check_in_sync(id)?.partitions {
            let is_preferred = it.replicas.first() == Some(&it.leader);
            ensure!(
                is_preferred || it.topic != TRANSACTION_STATE,
                "node {id} has {it:?}"
            );
        }
    }
    Ok(())
}

/// The plan's rows that would remove a current or preferred coordinator of Kafka's, extended to keep all current replicas.
fn handovers(all: &[Partition], plan: &str) -> Result<Vec<Value>> {
    let plan: Value = serde_json::from_str(plan)?;
    let planned = plan["partitions"]
        .as_array()
        .context("the plan has no partitions")?;
    let mut rows = Vec::new();
    for it in all.iter().filter(|it| it.topic == TRANSACTION_STATE) {
        let row = planned
            .iter()
            .find(|row| row["topic"] == it.topic && row["partition"] == it.index);
        let row = row.with_context(|| format!("the plan omits {}", it.name()))?;
        let target: Vec<i32> = serde_json::from_value(row["replicas"].clone())?;
        let mut leaders = it.replicas.first().into_iter().chain([&it.leader]);
        if leaders.any(|id| Kind::of(*id) == Kind::Theirs && !target.contains(id)) {
            let leaving = it.replicas.iter().filter(|id| !target.contains(id));
            let replicas: Vec<_> = target.iter().chain(leaving).collect();
            rows.push(json!({"topic": it.topic, "partition": it.index, "replicas": replicas}));
        }
    }
    Ok(rows)
}

/// With a throttle, which the tool sets on brokers of both kinds and takes back.
fn execute(cluster: &Cluster, plan: &str) -> Result<()> {
    let file = cluster.nodes.home.join("plan.json");
    fs::write(&file, plan)?;
    let run = |words| {
        cluster.tool(
            TOOL,
            &format!("--reassignment-json-file {} {words}", file.display()),
        )
    };
    let printed = at_length(|| run("--execute --additional --throttle 50000000"))?;
    ensure!(
        printed.contains("Successfully started"),
        "--execute says {printed}"
    );
    at_length(|| {
        let printed = run("--verify")?;
        let is_done = printed.matches("is completed").count() == plan.matches("\"partition\"").count();
        ensure!(
            is_done && printed.contains("Clearing broker-level throttles"),
            "--verify says {printed}"
        );
        Ok(())
    })
}

/// All that the leader of a partition holds now, each replica comes to hold; how many bytes that is.
pub(super) fn compare(cluster: &mut Cluster) -> Result<usize> {
    let mut bytes = 0;
    for partition in cluster.wait_until_in_sync()? {
        bytes += at_length(|| compare_one(cluster, &partition))?;
    }
    Ok(bytes)
}

/// The same for one partition, at once. One that is written meanwhile may differ.
pub(super) fn compare_one(cluster: &Cluster, partition: &Partition) -> Result<usize> {
    // The share coordinator deletes old records, which a replica that is added later never gets.
    let start = match partition.topic.as_str() {
        "__share_group_state" => {
            // The leader may have changed since the caller looked.
            let mut addresses = partition.replicas.iter().map(|id| cluster.nodes.address(*id));
            let start = addresses.find_map(|address| layout::log_start(&address, partition).ok());
            start.with_context(|| format!("no replica serves the log start offset of {partition:?}"))?
        }
        _ => 0,
    };
    let copy = |id: i32| -> Result<Vec<u8>> {
        let log = records(&cluster.data(id).join(partition.name()))?;
        Ok(from_offset(&log, start).to_vec())
    };
    let before = copy(partition.leader)?;
    let copies = partition
        .replicas
        .iter()
        .map(|id| copy(*id))
        .collect::<Result<Vec<_>>>()?;
    let after = copy(partition.leader)?;
    ensure!(
        copies
            .iter()
            .all(|it| it.starts_with(&before) && after.starts_with(it)),
        "the replicas of {partition:?} differ; they hold {:?} bytes",
        copies.iter().map(Vec::len).collect::<Vec<_>>()
    );
    Ok(before.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_node_leads_one_of_six_partitions_before_one_of_the_other_kind() {
        let lists: Vec<[i32; 3]> = (0..6).map(alternating).collect();
        assert!(
            lists
                .iter()
                .map(|it| it[0])
                .collect::<BTreeSet<_>>()
                .into_iter()
                .eq(1..=6)
        );
        assert!(
            lists
                .iter()
                .all(|it| Kind::of(it[0]) != Kind::of(it[1]) && it[0] != it[2])
        );
    }
}
