//! `kafka-transactions`: its flags and its columns.

use clap::{Args, Parser, Subcommand};
use client::{AbortMarker, Client, TransactionFilter};
use model::TopicPartition;

use super::admin::{self, Servers};
use crate::commands::dev::now_ms;
use crate::commands::transaction::{IDLE_MINUTES, open_at, searched};
use crate::failure::Usage;
use crate::output;

/// Shows transactions and producers, finds transactions that hang, and aborts them.
#[derive(Debug, Parser)]
#[command(name = "kafka-transactions")]
pub(super) struct Transactions {
    #[command(flatten)]
    servers: Servers,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Name the transactional ids
    List {
        /// Only transactions that began more than so many milliseconds ago; all with a number below 0
        #[arg(long, allow_negative_numbers = true)]
        duration_filter: Option<i64>,
        /// Only ids that this regular expression matches
        #[arg(long)]
        transactional_id_pattern: Option<String>,
    },
    /// Show what the coordinator knows of a transactional id
    Describe {
        /// The id
        #[arg(long)]
        transactional_id: String,
    },
    /// Show what a partition knows of its producers
    DescribeProducers {
        /// Ask this broker's replica instead of the leader
        #[arg(long)]
        broker_id: Option<i32>,
        #[command(flatten)]
        place: Place,
    },
    /// Abort a transaction that hangs in a partition
    Abort(Abort),
    /// Find transactions that are open in a partition and that no coordinator will end
    FindHanging(FindHanging),
    /// Abort whatever a transactional id has open, and shut its producer out
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// The id
        #[arg(long = "transactionalId")]
        id: String,
    },
}

#[derive(Debug, Args)]
struct Place {
    /// The topic
    #[arg(long)]
    topic: String,
    /// Its partition
    #[arg(long)]
    partition: i32,
}

impl Place {
    fn partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic.as_str(), self.partition)
    }
}

#[derive(Debug, Args)]
struct Abort {
    #[command(flatten)]
    place: Place,
    /// Where the transaction begins
    #[arg(long)]
    start_offset: Option<i64>,
    /// Instead of --start-offset: its producer
    #[arg(long)]
    producer_id: Option<i64>,
    /// With --producer-id: the producer's epoch
    #[arg(long)]
    producer_epoch: Option<i16>,
    /// With --producer-id: the epoch of its coordinator
    #[arg(long, allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Debug, Args)]
struct FindHanging {
    /// Only in the replicas of this broker
    #[arg(long, required_unless_present = "topic")]
    broker_id: Option<i32>,
    /// Only those that were last written to more than so many minutes ago
    #[arg(long, default_value_t = IDLE_MINUTES)]
    max_transaction_timeout: u32,
    /// Only in this topic
    #[arg(long)]
    topic: Option<String>,
    /// Only in this partition of it
    #[arg(long, requires = "topic")]
    partition: Option<i32>,
}

pub(super) fn run(script: Transactions) -> anyhow::Result<()> {
    admin::run(&script.servers, async |client| match script.command {
        Command::List {
            duration_filter,
            transactional_id_pattern,
        } => {
            let filter = TransactionFilter {
                longer_than_ms: duration_filter,
                pattern: transactional_id_pattern,
                producer_ids: Vec::new(),
            };
            list(client, &filter).await
        }
        Command::Describe { transactional_id } => describe(client, &transactional_id).await,
        Command::DescribeProducers { broker_id, place } => {
            producers(client, place.partition(), broker_id).await
        }
        Command::Abort(flags) => abort(client, &flags).await,
        Command::FindHanging(flags) => find_hanging(client, &flags).await,
        Command::ForceTerminate { id } => Ok(client.abort_transaction(&id).await?),
    })
}

async fn list(client: &Client, filter: &TransactionFilter) -> anyhow::Result<()> {
    let known = client.transactions_of(filter).await?.into_iter();
    let rows = known.map(|it| {
        [
            it.id,
            it.coordinator.to_string(),
            it.producer_id.to_string(),
            it.state,
        ]
    });
    print(
        ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
        rows,
    )
}

async fn describe(client: &Client, id: &str) -> anyhow::Result<()> {
    let known = client.describe_transaction(id).await?;
    let partitions: Vec<String> = known.partitions.iter().map(ToString::to_string).collect();
    let heads = [
        "CoordinatorId",
        "TransactionalId",
        "ProducerId",
        "ProducerEpoch",
        "TransactionState",
        "TransactionTimeoutMs",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
        "TopicPartitions",
    ];
    let row = [
        known.coordinator.to_string(),
        known.id,
        known.producer_id.to_string(),
        known.producer_epoch.to_string(),
        known.state,
        known.timeout_ms.to_string(),
        or_none(known.started_ms),
        or_none(known.started_ms.map(|started_ms| now_ms() - started_ms)),
        partitions.join(","),
    ];
    print(heads, [row])
}

async fn producers(client: &Client, partition: TopicPartition, broker: Option<i32>) -> anyhow::Result<()> {
    let producers = client.describe_producers(&[partition], broker).await?;
    let heads = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    let rows = producers.iter().map(|it| {
        [
            it.producer_id.to_string(),
            it.producer_epoch.to_string(),
            it.coordinator_epoch.to_string(),
            it.last_sequence.to_string(),
            it.last_timestamp.to_string(),
            or_none(it.open_from),
        ]
    });
    print(heads, rows)
}

async fn abort(client: &Client, flags: &Abort) -> anyhow::Result<()> {
    let partition = flags.place.partition();
    let marker = match (
        flags.start_offset,
        flags.producer_id,
        flags.producer_epoch,
        flags.coordinator_epoch,
    ) {
        (Some(offset), ..) => match open_at(client, &partition, offset).await? {
            Some(producer) => producer.abort_marker(),
            None => anyhow::bail!("no open transaction begins at offset {offset} of {partition}"),
        },
        (None, Some(producer_id), Some(producer_epoch), Some(coordinator_epoch)) => AbortMarker {
            producer_id,
            producer_epoch,
            coordinator_epoch,
        },
        _ => {
            let text = "name the transaction by --start-offset, or by --producer-id, --producer-epoch and --coordinator-epoch";
            return Err(Usage(text.to_owned()).into());
        }
    };
    Ok(client.abort_in_partition(&partition, marker).await?)
}

async fn find_hanging(client: &Client, flags: &FindHanging) -> anyhow::Result<()> {
    let partitions = match (flags.topic.as_deref(), flags.partition) {
        (Some(topic), Some(index)) => vec![TopicPartition::new(topic, index)],
        (topic, _) => searched(client, topic, flags.broker_id).await?,
    };
    let now_ms = now_ms();
    let before_ms = now_ms - i64::from(flags.max_transaction_timeout) * 60_000;
    let hanging = client
        .hanging_transactions(&partitions, flags.broker_id, before_ms)
        .await?;
    let heads = [
        "Topic",
        "Partition",
        "ProducerId",
        "ProducerEpoch",
        "CoordinatorEpoch",
        "StartOffset",
        "LastTimestamp",
        "Duration(min)",
    ];
    let rows = hanging.iter().map(|it| {
        [
            it.partition.topic.to_string(),
            it.partition.partition.to_string(),
            it.producer_id.to_string(),
            it.producer_epoch.to_string(),
            it.coordinator_epoch.to_string(),
            or_none(it.open_from),
            it.last_timestamp.to_string(),
            (now_ms.saturating_sub(it.last_timestamp) / 60_000).to_string(),
        ]
    });
    print(heads, rows)
}

fn or_none(number: Option<i64>) -> String {
    number.map_or_else(|| "None".to_owned(), |number| number.to_string())
}

/// Each cell is as wide as the widest of its column, and has a tab behind it.
fn print<const N: usize>(
    heads: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> anyhow::Result<()> {
    let lines: Vec<[String; N]> = std::iter::once(heads.map(str::to_owned)).chain(rows).collect();
    let mut widths = [0; N];
    for line in &lines {
        for (width, cell) in widths.iter_mut().zip(line) {
            *width = cell.chars().count().max(*width);
        }
    }
    lines.iter().try_for_each(|line| {
        let cells = line
            .iter()
            .zip(widths)
            .map(|(cell, width)| format!("{cell:width$}\t"));
        output::line(&cells.collect::<Vec<_>>().concat())
    })
}
