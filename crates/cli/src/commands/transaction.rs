//! `gracchus txn`: transactions, and what holds readers up.

use std::collections::BTreeMap;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::{ActiveProducer, Client, ClientError, TransactionDescription, TransactionFilter, WhenMissing};
use model::TopicPartition;
use serde_json::{Value, json};

use super::dev::now_ms;

use super::topic::ClusterArgs;
use crate::args::Format;
use crate::output::{self, dash, joined};

#[derive(Debug, Subcommand)]
pub(crate) enum TransactionCommand {
    /// List transactional ids: who has them, how far they are, since when
    List(ListArgs),
    /// Show what its coordinator knows of a transactional id
    Describe(DescribeArgs),
    /// Abort the open transaction of an id, so that readers go on; its producer can write no more. Or one that hangs
    Abort(AbortArgs),
    /// Find transactions that are open in a partition and that no coordinator will end: readers wait for them for ever
    FindHanging(FindArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ListArgs {
    /// Only transactions that are open, the oldest first: readers of what is committed wait for them
    #[arg(long)]
    open: bool,
    /// Only transactions that hang, however young, with producer, host and age
    #[arg(long, conflicts_with = "open")]
    hanging: bool,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The transactional id
    id: String,
    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Args)]
pub(crate) struct AbortArgs {
    /// The transactional id
    #[arg(required_unless_present = "topic", conflicts_with_all = ["topic", "partition", "start_offset"])]
    id: Option<String>,
    /// Instead of an id: the topic in which a transaction hangs
    #[arg(short, long, requires_all = ["partition", "start_offset"])]
    topic: Option<String>,
    /// Its partition
    #[arg(short, long)]
    partition: Option<i32>,
    /// Where it begins, as `txn find-hanging` shows it
    #[arg(long, value_name = "OFFSET")]
    start_offset: Option<i64>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// Kafka's `transaction.max.timeout.ms`, in minutes: no transaction is open for longer unless that was raised.
pub(crate) const IDLE_MINUTES: u32 = 15;

#[derive(Debug, Args)]
pub(crate) struct FindArgs {
    /// Only in this topic [default: all]
    #[arg(short, long)]
    topic: Option<String>,
    /// Only those that were last written to more than so many minutes ago [default: the brokers'
    /// transaction.max.timeout.ms]
    #[arg(long, value_name = "MINUTES")]
    idle: Option<u32>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

pub(crate) async fn run(command: TransactionCommand) -> anyhow::Result<()> {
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
    let known = client.describe_transaction(&args.id).await?;
    let mut cells = row(&known, now_ms());
    let mut heads = HEADS.to_vec();
    // Before the partitions, which may be many.
    cells.insert(3, format!("{} ms", known.timeout_ms));
    heads.insert(3, "TIME-OUT");
    output::found(args.cluster.output, &heads, vec![cells], &value(&known))
}

/// What coordinators know of the transactional ids of some producers.
async fn transactions_of(
    client: &Client,
    producers: &[ActiveProducer],
) -> Result<Vec<TransactionDescription>, ClientError> {
    // A filter without producers lets all through.
    if producers.is_empty() {
        return Ok(Vec::new());
    }
    let filter = TransactionFilter {
        producer_ids: producers.iter().map(|producer| producer.producer_id).collect(),
        ..TransactionFilter::default()
    };
    client.transactions_of(&filter).await
}

async fn abort(args: AbortArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let (Some(topic), Some(index), Some(offset)) = (args.topic, args.partition, args.start_offset) else {
        let id = args.id.unwrap_or_default();
        client.abort_transaction(&id).await?;
        let sentence = format!("whatever {id} had open is aborted, and its producer shut out");
        return output::done(args.cluster.output, &sentence, &json!({ "aborted": id }));
    };
    let partition = TopicPartition::new(topic.as_str(), index);
    let absent = || format!("no open transaction begins at offset {offset} of {partition}");
    let producer = open_at(&client, &partition, offset).await?.with_context(absent)?;
    let known = transactions_of(&client, std::slice::from_ref(&producer)).await?;
    if let Some(known) = known.iter().find(|known| producer.is_in(known)) {
        let id = output::harmless(&known.id);
        anyhow::bail!(
            "that transaction does not hang, and would be torn by an abort in one partition; `gracchus txn abort {id}` \
             aborts it whole"
        );
    }
    // It may have ended while its coordinator was asked, and the marker would hit the next.
    let producer = open_at(&client, &partition, offset).await?.with_context(absent)?;
    client
        .abort_in_partition(&partition, producer.abort_marker())
        .await?;
    let sentence = format!("the transaction at offset {offset} of {partition} is aborted");
    output::done(
        args.cluster.output,
        &sentence,
        &json!({ "aborted": hanging_value(&producer) }),
    )
}

/// The producer whose open transaction begins at an offset.
pub(crate) async fn open_at(
    client: &Client,
    partition: &TopicPartition,
    offset: i64,
) -> Result<Option<ActiveProducer>, ClientError> {
    let producers = client
        .describe_producers(std::slice::from_ref(partition), None)
        .await?;
    Ok(producers
        .into_iter()
        .find(|producer| producer.open_from == Some(offset)))
}

/// The partitions of a topic, or of all; with a broker, those that it has a replica of.
pub(crate) async fn searched(
    client: &Client,
    topic: Option<&str>,
    broker: Option<i32>,
) -> Result<Vec<TopicPartition>, ClientError> {
    let topics = match topic {
        Some(name) => vec![client.topic(name, WhenMissing::Fail).await?],
        None => client.refresh_all().await?.topics().cloned().collect(),
    };
    let partitions = topics.iter().flat_map(|topic| {
        let all = topic.partitions.iter();
        all.filter(|partition| broker.is_none_or(|broker| partition.replicas.contains(&broker)))
            .map(|partition| TopicPartition::new(topic.name.clone(), partition.index))
    });
    Ok(partitions.collect())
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
    let hanging = client.hanging_transactions(&partitions, None, before_ms).await?;
    let known = transactions_of(client, &hanging).await?.into_iter();
    let ids: BTreeMap<i64, String> = known.map(|known| (known.producer_id, known.id)).collect();
    if format == Format::Json {
        return hanging.iter().try_for_each(|producer| {
            let mut value = hanging_value(producer);
            value["id"] = json!(ids.get(&producer.producer_id));
            output::line(&value.to_string())
        });
    }
    if hanging.is_empty() {
        let idle = idle_ms.map(|idle_ms| format!(" that is idle for more than {} s", idle_ms / 1_000));
        return output::line(&format!("no transaction hangs{}", idle.unwrap_or_default()));
    }
    let since = |then_ms: i64| format!("{} s", now_ms.saturating_sub(then_ms).max(0) / 1_000);
    let rows = hanging.iter().map(|producer| {
        vec![
            producer.partition.topic.to_string(),
            producer.partition.partition.to_string(),
            dash(producer.open_from),
            producer.producer_id.to_string(),
            producer.producer_epoch.to_string(),
            dash(producer.host.as_ref()),
            dash(producer.open_since_ms.map(since)),
            since(producer.last_timestamp),
            dash(ids.get(&producer.producer_id)),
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
    eprintln!("`gracchus txn abort --topic TOPIC --partition N --start-offset OFFSET` aborts one");
    Ok(())
}

fn hanging_value(producer: &ActiveProducer) -> Value {
    json!({
        "topic": &*producer.partition.topic,
        "partition": producer.partition.partition,
        "start_offset": producer.open_from,
        "producer_id": producer.producer_id,
        "producer_epoch": producer.producer_epoch,
        "coordinator_epoch": producer.coordinator_epoch,
        "last_timestamp": producer.last_timestamp,
        "host": producer.host,
        "open_since": producer.open_since_ms,
    })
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
            output::text(&output::table(&HEADS, rows))
        }
    }
}

fn is_open(known: &TransactionDescription) -> bool {
    ["Ongoing", "PrepareCommit", "PrepareAbort"].contains(&&*known.state)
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

fn row(known: &TransactionDescription, now_ms: i64) -> Vec<String> {
    let open_for = known
        .started_ms
        .filter(|_| is_open(known))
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
