//! Transactions, and what holds readers up.

use std::collections::BTreeMap;

use client::{ActiveProducer, Client, ClientError, TransactionDescription, TransactionFilter, WhenMissing};
use model::TopicPartition;
use model::acl::Operation;

use crate::asking::{in_time, kept, refusal, texts};
use crate::{Producer, Transaction, Transactions};

/// A transactional id as it is shown.
pub fn view(known: &TransactionDescription) -> Transaction {
    Transaction {
        id: known.id.clone(),
        state: known.state.clone(),
        open: ["Ongoing", "PrepareCommit", "PrepareAbort"].contains(&&*known.state),
        started_ms: known.started_ms,
        timeout_ms: known.timeout_ms,
        producer_id: known.producer_id,
        producer_epoch: known.producer_epoch,
        coordinator: known.coordinator,
        partitions: texts(&known.partitions),
    }
}

/// A producer as it is shown, without its transactional id.
pub fn producer(it: &ActiveProducer) -> Producer {
    Producer {
        topic: it.partition.topic.to_string(),
        partition: it.partition.partition,
        start_offset: it.open_from,
        producer_id: it.producer_id,
        producer_epoch: it.producer_epoch,
        coordinator_epoch: it.coordinator_epoch,
        last_timestamp: it.last_timestamp,
        host: it.host.clone(),
        open_since: it.open_since_ms,
        id: None,
    }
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

/// The producer whose open transaction begins at an offset.
pub async fn open_at(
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
pub async fn searched(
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

/// The transactions that hang in some partitions, and were last written to before a time.
pub async fn hanging(
    client: &Client,
    partitions: &[TopicPartition],
    before_ms: i64,
) -> Result<Vec<Producer>, ClientError> {
    let hanging = client.hanging_transactions(partitions, None, before_ms).await?;
    let known = transactions_of(client, &hanging).await?.into_iter();
    let ids: BTreeMap<i64, String> = known.map(|known| (known.producer_id, known.id)).collect();
    let view = |it: &ActiveProducer| Producer {
        id: ids.get(&it.producer_id).cloned(),
        ..producer(it)
    };
    Ok(hanging.iter().map(view).collect())
}

/// The producer whose transaction hangs at an offset. One that its coordinator will end is refused.
pub async fn hanging_at(
    client: &Client,
    partition: &TopicPartition,
    offset: i64,
) -> Result<ActiveProducer, ClientError> {
    let absent = || {
        refusal(format!(
            "no open transaction starts at offset {offset} of {partition}"
        ))
    };
    let producer = open_at(client, partition, offset).await?.ok_or_else(absent)?;
    let known = transactions_of(client, std::slice::from_ref(&producer)).await?;
    if let Some(known) = known.iter().find(|known| producer.is_in(known)) {
        let id = crate::quoted(&known.id.replace(char::is_control, "\u{fffd}"));
        let cluster = crate::bootstrap_option(client);
        return Err(refusal(format!(
            "the transaction is not hanging, and aborting it in one partition would break atomicity; \
             use `gracchus txn abort {id} {cluster}` to abort it in all partitions"
        )));
    }
    // It may have ended while its coordinator was asked, and a marker would hit the next.
    open_at(client, partition, offset).await?.ok_or_else(absent)
}

/// All transactional ids, and what hangs in the topics that one may read.
pub async fn page(client: &Client) -> Transactions {
    let searching = async { hanging(client, &readable(client).await?, i64::MAX).await };
    let (known, hanging) = tokio::join!(in_time(client.transactions()), in_time(searching));
    let mut left_out = Vec::new();
    Transactions {
        transactions: kept(&mut left_out, "transactions", known)
            .unwrap_or_default()
            .iter()
            .map(view)
            .collect(),
        hanging: kept(&mut left_out, "hanging", hanging).unwrap_or_default(),
        left_out,
    }
}

/// One partition that is denied, or has no leader, would fail the search in all.
async fn readable(client: &Client) -> Result<Vec<TopicPartition>, ClientError> {
    let metadata = client.refresh_all().await?;
    let names: Vec<String> = metadata.topics().map(|it| it.name.to_string()).collect();
    let mut partitions = Vec::new();
    for some in names.chunks(5000) {
        for (name, allowed) in client.topic_operations(some).await? {
            let topic = metadata
                .topic(&name)
                .filter(|_| allowed.is_ok_and(|all| all.contains(&Operation::Read)));
            let led = topic
                .iter()
                .flat_map(|topic| &topic.partitions)
                .filter(|it| it.leader.is_some());
            partitions.extend(led.map(|it| TopicPartition::new(name.as_str(), it.index)));
        }
    }
    Ok(partitions)
}
