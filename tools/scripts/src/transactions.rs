//! `kafka-transactions`: its flags and its columns.

use clap::{Args, Parser, Subcommand};
use client::{AbortMarker, Client, TransactionFilter};
use gracchus_commands::dev::now_ms;
use gracchus_commands::transaction::IDLE_MINUTES;
use gracchus_terminal::failure::Usage;
use gracchus_terminal::output::{self, joined};
use model::TopicPartition;
use views::transactions::{open_at, searched};

use super::admin::{self, Servers};
use super::columns::{Align, Table};

/// Describe transactions and producers, and find and abort hanging transactions.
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
    /// List transactional ids
    List {
        /// Only transactions running longer than this many milliseconds; negative for all
        #[arg(long, allow_negative_numbers = true)]
        duration_filter: Option<i64>,
        /// Only ids that this regular expression matches
        #[arg(long)]
        transactional_id_pattern: Option<String>,
    },
    /// Describe the state of a transactional id
    Describe {
        /// Transactional id
        #[arg(long)]
        transactional_id: String,
    },
    /// Describe the active producers of a partition
    DescribeProducers {
        /// Query this broker's replica instead of the leader
        #[arg(long)]
        broker_id: Option<i32>,
        #[command(flatten)]
        place: Place,
    },
    /// Abort a hanging transaction in a partition
    Abort(Abort),
    /// Find hanging transactions: open in a partition, but not tracked by a coordinator
    FindHanging(FindHanging),
    /// Abort the open transaction of a transactional id and fence its producer
    #[command(name = "forceTerminateTransaction")]
    ForceTerminate {
        /// Transactional id
        #[arg(long = "transactionalId")]
        id: String,
    },
}

#[derive(Debug, Args)]
struct Place {
    /// Topic name
    #[arg(long)]
    topic: String,
    /// Partition number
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
    /// Start offset of the transaction
    #[arg(long)]
    start_offset: Option<i64>,
    /// Producer id, instead of --start-offset
    #[arg(long)]
    producer_id: Option<i64>,
    /// With --producer-id: the producer's epoch
    #[arg(long)]
    producer_epoch: Option<i16>,
    /// With --producer-id: the coordinator epoch
    #[arg(long, allow_negative_numbers = true)]
    coordinator_epoch: Option<i32>,
}

#[derive(Debug, Args)]
struct FindHanging {
    /// Search only the replicas on this broker
    #[arg(long, required_unless_present = "topic")]
    broker_id: Option<i32>,
    /// Only transactions last written to more than this many minutes ago
    #[arg(long, default_value_t = IDLE_MINUTES)]
    max_transaction_timeout: u32,
    /// Search only this topic
    #[arg(long)]
    topic: Option<String>,
    /// Search only this partition of --topic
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
    let known = client.transactions_of(filter).await?;
    let table = Table::of(&known)
        .fitted("TransactionalId", |it| &it.id)
        .fitted("Coordinator", |it| it.coordinator)
        .fitted("ProducerId", |it| it.producer_id)
        .fitted("TransactionState", |it| &it.state);
    output::text(&table.text(Align::Tabbed))
}

async fn describe(client: &Client, id: &str) -> anyhow::Result<()> {
    let known = client.describe_transaction(id).await?;
    let duration_ms = known.started_ms.map(|started_ms| now_ms() - started_ms);
    let table = Table::of([&known])
        .fitted("CoordinatorId", |it| it.coordinator)
        .fitted("TransactionalId", |it| &it.id)
        .fitted("ProducerId", |it| it.producer_id)
        .fitted("ProducerEpoch", |it| it.producer_epoch)
        .fitted("TransactionState", |it| &it.state)
        .fitted("TransactionTimeoutMs", |it| it.timeout_ms)
        .fitted("CurrentTransactionStartTimeMs", |it| or_none(it.started_ms))
        .fitted("TransactionDurationMs", |_| or_none(duration_ms))
        .fitted("TopicPartitions", |it| joined(&it.partitions, ","));
    output::text(&table.text(Align::Tabbed))
}

async fn producers(client: &Client, partition: TopicPartition, broker: Option<i32>) -> anyhow::Result<()> {
    let producers = client.describe_producers(&[partition], broker).await?;
    let table = Table::of(&producers)
        .fitted("ProducerId", |it| it.producer_id)
        .fitted("ProducerEpoch", |it| it.producer_epoch)
        .fitted("LatestCoordinatorEpoch", |it| it.coordinator_epoch)
        .fitted("LastSequence", |it| it.last_sequence)
        .fitted("LastTimestamp", |it| it.last_timestamp)
        .fitted("CurrentTransactionStartOffset", |it| or_none(it.open_from));
    output::text(&table.text(Align::Tabbed))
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
            None => anyhow::bail!("no open transaction starts at offset {offset} of {partition}"),
        },
        (None, Some(producer_id), Some(producer_epoch), Some(coordinator_epoch)) => AbortMarker {
            producer_id,
            producer_epoch,
            coordinator_epoch,
        },
        _ => {
            let text = "specify the transaction with --start-offset, or with --producer-id, --producer-epoch and \
                 --coordinator-epoch";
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
    let table = Table::of(&hanging)
        .fitted("Topic", |it| &it.partition.topic)
        .fitted("Partition", |it| it.partition.partition)
        .fitted("ProducerId", |it| it.producer_id)
        .fitted("ProducerEpoch", |it| it.producer_epoch)
        .fitted("CoordinatorEpoch", |it| it.coordinator_epoch)
        .fitted("StartOffset", |it| or_none(it.open_from))
        .fitted("LastTimestamp", |it| it.last_timestamp)
        .fitted("Duration(min)", |it| {
            now_ms.saturating_sub(it.last_timestamp) / 60_000
        });
    output::text(&table.text(Align::Tabbed))
}

fn or_none(number: Option<i64>) -> String {
    number.map_or_else(|| "None".to_owned(), |number| number.to_string())
}
