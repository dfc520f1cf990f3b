//! `gracchus txn`: transactions, and what holds readers up.

use clap::{Args, Subcommand};
use client::Client;
use gracchus_terminal::output::{self, Format, dash, joined};
use model::TopicPartition;
use serde_json::json;
use views::Transaction;
use views::transactions::{self, searched, view};

use crate::clock::now_ms;
use crate::connect::ClusterArgs;
use crate::units;

#[derive(Debug, Subcommand)]
pub enum TransactionCommand {
    /// List transactional ids with their state, age and producer
    List(ListArgs),
    /// Show the coordinator's state for a transactional id
    Describe(DescribeArgs),
    /// Abort the open transaction of a transactional id and fence its producer, or abort a hanging
    /// transaction
    Abort(AbortArgs),
    /// Find hanging transactions, which no coordinator will complete and which block `read_committed`
    /// consumers
    FindHanging(FindArgs),
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only open transactions, oldest first; they block `read_committed` consumers
    #[arg(long)]
    open: bool,
    /// Only hanging transactions of any age, with producer, host and age
    #[arg(long, conflicts_with = "open")]
    hanging: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Transactional id
    id: String,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub struct AbortArgs {
    /// Transactional id
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "start_offset"])]
    id: Option<String>,
    /// Topic of a hanging transaction, instead of a transactional id
    #[arg(short, long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// Partition of the hanging transaction
    #[arg(short, long)]
    partition: Option<i32>,
    /// Start offset of the hanging transaction, as shown by `txn find-hanging`
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Kafka's `transaction.max.timeout.ms`, in minutes: no transaction is open for longer unless that was raised.
pub const IDLE_MINUTES: u32 = 15;

#[derive(Debug, Args)]
pub struct FindArgs {
    /// Search only this topic [default: all]
    #[arg(short, long)]
    topic: Option<String>,
    /// Only transactions idle for more than this many minutes [default: the brokers'
    /// transaction.max.timeout.ms]
    #[arg(long, value_name = "MINUTES", value_parser = units::amount::<u32>(units::Unit::Minutes, 0))]
    idle: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub async fn run(command: TransactionCommand) -> anyhow::Result<()> {
    match command {
        TransactionCommand::List(args) if args.hanging => {
            let client = args.cluster.connect.client().await?;
            show_hanging(&client, args.cluster.output, None, None).await
        }
        TransactionCommand::List(args) => list(args).await,
        TransactionCommand::Describe(args) => describe(args).await,
        TransactionCommand::Abort(args) => abort(args).await,
        TransactionCommand::FindHanging(args) => find_hanging(args).await,
    }
}

async fn describe(args: DescribeArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let known = view(&client.describe_transaction(&args.id).await?);
    let mut cells = row(&known, now_ms());
    let mut heads = HEADS.to_vec();
    // Before the partitions, which may be many.
    cells.insert(3, format!("{} ms", known.timeout_ms));
    heads.insert(3, "TIMEOUT");
    output::found(args.cluster.output, &heads, vec![cells], &json!(known))
}

async fn abort(args: AbortArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let (Some(topic), Some(index), Some(offset)) = (args.topic, args.partition, args.start_offset) else {
        let id = args.id.unwrap_or_default();
        client.abort_transaction(&id).await?;
        let sentence = format!("aborted any open transaction of {id} and fenced its producer");
        return output::done(args.cluster.output, &sentence, &json!({ "aborted": id }));
    };
    let partition = TopicPartition::new(topic.as_str(), index);
    let producer = transactions::hanging_at(&client, &partition, offset).await?;
    client
        .abort_in_partition(&partition, producer.abort_marker())
        .await?;
    let sentence = format!("aborted the transaction at offset {offset} of {partition}");
    output::done(
        args.cluster.output,
        &sentence,
        &json!({ "aborted": transactions::producer(&producer) }),
    )
}

async fn find_hanging(args: FindArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let in_ms = |minutes: u32| i64::from(minutes) * 60_000;
    let idle_ms = match args.idle {
        Some(minutes) => in_ms(minutes),
        None => client
            .longest_transaction_timeout_ms()
            .await?
            .unwrap_or(in_ms(IDLE_MINUTES)),
    };
    show_hanging(&client, args.cluster.output, args.topic.as_deref(), Some(idle_ms)).await
}

/// Shows those that hang in a topic or in all: that are idle for longer than so long, or of any age.
async fn show_hanging(
    client: &Client,
    format: Format,
    topic: Option<&str>,
    idle_ms: Option<i64>,
) -> anyhow::Result<()> {
    let partitions = searched(client, topic, None).await?;
    let now_ms = now_ms();
    let before_ms = idle_ms.map_or(i64::MAX, |idle_ms| now_ms.saturating_sub(idle_ms));
    let hanging = transactions::hanging(client, &partitions, before_ms).await?;
    if format == Format::Json {
        return hanging
            .iter()
            .try_for_each(|it| output::line(&json!(it).to_string()));
    }
    if hanging.is_empty() {
        let idle = idle_ms.map(|idle_ms| format!(" idle for more than {} s", idle_ms / 1_000));
        return output::line(&format!("no hanging transactions{}", idle.unwrap_or_default()));
    }
    let since = |then_ms: i64| format!("{} s", now_ms.saturating_sub(then_ms).max(0) / 1_000);
    let rows = hanging.iter().map(|producer| {
        vec![
            producer.topic.clone(),
            producer.partition.to_string(),
            dash(producer.start_offset),
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            dash(producer.host.as_ref()),
            dash(producer.open_since.map(since)),
            since(producer.last_timestamp),
            dash(producer.id.as_ref()),
        ]
    });
    let heads = [
        "TOPIC",
        "PARTITION",
        "START OFFSET",
        "PRODUCER",
        "EPOCH",
        "HOST",
        "AGE",
        "IDLE FOR",
        "ID",
    ];
    output::text(&output::table(&heads, rows.collect()))?;
    eprintln!("abort one with `gracchus txn abort --topic TOPIC --partition N --start-offset OFFSET`");
    Ok(())
}

async fn list(args: ListArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let mut known: Vec<Transaction> = client.transactions().await?.iter().map(view).collect();
    if args.open {
        known.retain(|known| known.open);
        known.sort_by_key(|known| known.started_ms);
    }
    match args.cluster.output {
        Format::Json => known
            .iter()
            .try_for_each(|known| output::line(&json!(known).to_string())),
        Format::Table => {
            let now_ms = now_ms();
            let rows = known.iter().map(|known| row(known, now_ms)).collect();
            output::text(&output::table(&HEADS, rows))
        }
    }
}

/// The columns of [`row`].
const HEADS: [&str; 7] = [
    "ID",
    "STATE",
    "OPEN FOR",
    "PRODUCER",
    "EPOCH",
    "COORDINATOR",
    "PARTITIONS",
];

fn row(known: &Transaction, now_ms: i64) -> Vec<String> {
    let open_for = known
        .started_ms
        .filter(|_| known.open)
        .map(|started_ms| format!("{} s", (now_ms - started_ms).max(0) / 1_000));
    vec![
        known.id.clone(),
        known.state.clone(),
        dash(open_for),
        known.producer_id.to_string(),
        known.producer_epoch.to_string(),
        known.coordinator.to_string(),
        joined(&known.partitions, " "),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_transaction_has_an_age() {
        let known = |state: &str| {
            view(&client::TransactionDescription {
                id: "orders".to_owned(),
                state: state.to_owned(),
                producer_id: 7,
                producer_epoch: 1,
                timeout_ms: 60_000,
                started_ms: Some(1_000),
                partitions: Vec::new(),
                coordinator: 1,
            })
        };
        assert_eq!(row(&known("Ongoing"), 9_500)[2], "8 s");
        assert_eq!(row(&known("CompleteCommit"), 9_500)[2], "-");
    }
}
