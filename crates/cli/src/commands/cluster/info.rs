//! `gracchus cluster info`: the brokers of a cluster, and what each leads.

use std::collections::BTreeMap;

use clap::Args;
use client::{Client, Metadata};
use serde_json::json;

use crate::args::Format;
use crate::commands::topic::ClusterArgs;
use crate::output;
use crate::signals::StopSignals;

#[derive(Debug, Args)]
pub(crate) struct InfoArgs {
    /// Go on, and show it whenever something changes, until Ctrl-C
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(args: InfoArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let format = args.cluster.output;
    if !args.watch {
        return output::text(&report(&client, format).await?);
    }
    let mut signals = StopSignals::listen()?;
    tokio::select! {
        _ = signals.stopped() => Ok(()),
        ended = watch(&client, format) => ended,
    }
}

/// Outlives a cluster that is gone for a while.
async fn watch(client: &Client, format: Format) -> anyhow::Result<()> {
    let mut last = String::new();
    loop {
        match report(client, format).await {
            Ok(report) if report == last => {}
            Ok(report) => {
                output::text(&report)?;
                last = report;
            }
            Err(error) => eprintln!("{error}"),
        }
        tokio::time::sleep(super::health::PAUSE).await;
    }
}

async fn report(client: &Client, format: Format) -> anyhow::Result<String> {
    let cluster = client.describe_cluster().await?;
    let features = client.describe_features(None).await?;
    let metadata = client.refresh_all().await?;
    let (leads, copies) = shares(&metadata);
    let share = |shares: &BTreeMap<i32, usize>, id: i32| shares.get(&id).copied().unwrap_or_default();
    let mut rows = Vec::new();
    let mut brokers = Vec::new();
    for node in &cluster.nodes {
        let broker = &node.broker;
        let (leads, copies) = (share(&leads, broker.id), share(&copies, broker.id));
        let state = if node.is_fenced { "fenced" } else { "serving" };
        rows.push(vec![
            broker.id.to_string(),
            broker.address(),
            output::dash(broker.rack.as_ref()),
            state.to_owned(),
            leads.to_string(),
            copies.to_string(),
        ]);
        brokers.push(json!({
            "id": broker.id,
            "address": broker.address(),
            "rack": broker.rack,
            "fenced": node.is_fenced,
            "leads": leads,
            "copies": copies,
        }));
    }
    if format == Format::Json {
        let all = json!({ "cluster": cluster.id, "features": features.finalized, "brokers": brokers });
        return Ok(format!("{all}\n"));
    }
    let levels = features.finalized.iter();
    let levels = output::joined(levels.map(|(name, level)| format!("{name}={level}")), " ");
    let table = output::table(&["BROKER", "ADDRESS", "RACK", "STATE", "LEADS", "COPIES"], rows);
    Ok(format!("cluster {}\nfeatures {levels}\n{table}", cluster.id))
}

/// How many partitions each broker leads, and how many it should have a copy of.
fn shares(metadata: &Metadata) -> (BTreeMap<i32, usize>, BTreeMap<i32, usize>) {
    let (mut leads, mut copies) = (BTreeMap::new(), BTreeMap::new());
    for partition in metadata.topics().flat_map(|topic| &topic.partitions) {
        if let Some(leader) = partition.leader {
            *leads.entry(leader).or_default() += 1;
        }
        for replica in &partition.replicas {
            *copies.entry(*replica).or_default() += 1;
        }
    }
    (leads, copies)
}
