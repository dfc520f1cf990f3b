//! `gracchus cluster info`: the brokers of a cluster, and what each leads.

use clap::Args;
use client::Client;
use gracchus_terminal::output::{self, Format};
use gracchus_terminal::signals::StopSignals;
use serde_json::json;

use crate::connect::ClusterArgs;

#[derive(Debug, Args)]
pub struct InfoArgs {
    /// Keep running and print every change, until Ctrl-C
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
    let cluster = views::cluster::brokers(client).await?;
    if format == Format::Json {
        return Ok(format!("{}\n", json!(cluster)));
    }
    let rows = cluster.brokers.iter().map(|broker| {
        vec![
            broker.id.to_string(),
            broker.address.clone(),
            output::dash(broker.rack.as_ref()),
            if broker.fenced { "fenced" } else { "active" }.to_owned(),
            broker.leads.to_string(),
            broker.copies.to_string(),
        ]
    });
    let levels = output::joined(
        cluster
            .features
            .iter()
            .map(|(name, level)| format!("{name}={level}")),
        " ",
    );
    let table = output::table(
        &["BROKER", "ADDRESS", "RACK", "STATE", "LEADERS", "REPLICAS"],
        rows.collect(),
    );
    Ok(format!("cluster {}\nfeatures {levels}\n{table}", cluster.cluster))
}
