//! `gracchus txn`: transactions, and what holds readers up.

use clap::{Args, Subcommand};
use client::TransactionDescription;
use serde_json::{Value, json};

use super::dev::now_ms;
use super::topic::ClusterArgs;
use crate::args::Format;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum TransactionCommand {
    /// List transactional ids: who has them, how far they are, since when
    List(ListArgs),
    /// Abort the open transaction of an id, so that readers go on; its producer can write no more
    Abort(AbortArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only transactions that are open, the oldest first: readers of what is committed wait for them
    #[arg(long)]
    open: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct AbortArgs {
    /// The transactional id
    id: String,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(command: TransactionCommand) -> anyhow::Result<()> {
    match command {
        TransactionCommand::List(args) => list(args).await,
        TransactionCommand::Abort(args) => {
            let client = args.cluster.connect.client().await?;
            client.abort_transaction(&args.id).await?;
            let sentence = format!(
                "whatever {} had open is aborted, and its producer shut out",
                args.id
            );
            output::done(args.cluster.output, &sentence, &json!({ "aborted": args.id }))
        }
    }
}

async fn list(args: ListArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut known = client.transactions().await?;
    if args.open {
        known.retain(is_open);
        known.sort_by_key(|known| known.started_ms);
    }
    match args.cluster.output {
        Format::Json => known
            .iter()
            .try_for_each(|known| output::line(&value(known).to_string())),
        Format::Table => {
            let now_ms = now_ms();
            let rows = known.iter().map(|known| row(known, now_ms)).collect();
            let heads = [
                "ID",
                "STATE",
                "OPEN FOR",
                "PRODUCER",
                "EPOCH",
                "COORDINATOR",
                "PARTITIONS",
            ];
            output::text(&output::table(&heads, rows))
        }
    }
}

fn is_open(known: &TransactionDescription) -> bool {
    ["Ongoing", "PrepareCommit", "PrepareAbort"].contains(&&*known.state)
}

fn row(known: &TransactionDescription, now_ms: i64) -> Vec<String> {
    let open_for = known
        .started_ms
        .filter(|_| is_open(known))
        .map(|started_ms| format!("{} s", (now_ms - started_ms).max(0) / 1_000));
    let partitions = known.partitions.iter().map(ToString::to_string);
    vec![
        known.id.clone(),
        known.state.clone(),
        open_for.unwrap_or_else(|| "-".to_owned()),
        known.producer_id.to_string(),
        known.producer_epoch.to_string(),
        known.coordinator.to_string(),
        partitions.collect::<Vec<_>>().join(" "),
    ]
}

fn value(known: &TransactionDescription) -> Value {
    json!({
        "id": known.id,
        "state": known.state,
        "started_ms": known.started_ms,
        "timeout_ms": known.timeout_ms,
        "producer_id": known.producer_id,
        "producer_epoch": known.producer_epoch,
        "coordinator": known.coordinator,
        "partitions": known.partitions.iter().map(ToString::to_string).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_transaction_has_an_age() {
        let known = |state: &str| TransactionDescription {
            id: "orders".to_owned(),
            state: state.to_owned(),
            producer_id: 7,
            producer_epoch: 1,
            timeout_ms: 60_000,
            started_ms: Some(1_000),
            partitions: Vec::new(),
            coordinator: 1,
        };
        assert_eq!(row(&known("Ongoing"), 9_500)[2], "8 s");
        assert_eq!(row(&known("CompleteCommit"), 9_500)[2], "-");
    }
}
