//! Copies `orders` to `loud-orders` on `localhost:9092` in capitals, exactly once: one transaction for each poll.

use std::time::Duration;

use gracchus_client::{
    Client, ClientError, CommittedOffset, Consumer, ConsumerConfig, ConsumerRecord, GroupMetadata,
    IsolationLevel, OffsetReset, Offsets, Producer, ProducerConfig,
};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let client = Client::of("localhost:9092")?;
    // Each instance needs its own id, which must be stable across restarts.
    let config = ProducerConfig::default().transactional_id("copier-1");
    let producer = Producer::new(client.clone(), config);
    producer.init_transactions().await?;
    let config = ConsumerConfig::default()
        .group_id("copiers")
        .auto_offset_reset(OffsetReset::Earliest)
        .isolation_level(IsolationLevel::ReadCommitted)
        .enable_auto_commit(false);
    let mut consumer = Consumer::new(client, config)?;
    consumer.subscribe(&["orders".into()])?;
    loop {
        let records = consumer.poll(Duration::from_secs(1)).await?;
        let group = consumer.group_metadata().expect("it has a group.id");
        match copy(&producer, &records, &group).await {
            Err(error) if error.requires_abort() => {
                producer.abort_transaction().await?;
                // Read them again. In reverse, so that the first record of each partition counts.
                for record in records.iter().rev() {
                    consumer.seek(&record.partition, record.offset)?;
                }
            }
            // After any other error, a restart continues from the last committed transaction.
            outcome => outcome?,
        }
    }
}

async fn copy(
    producer: &Producer,
    records: &[ConsumerRecord],
    group: &GroupMetadata,
) -> Result<(), ClientError> {
    if records.is_empty() {
        return Ok(());
    }
    producer.begin_transaction()?;
    let mut offsets = Offsets::new();
    for record in records {
        let loud = record.value_as::<String>()?.to_uppercase();
        producer.send_typed("loud-orders", &record.key, &loud).await?;
        let next = CommittedOffset {
            offset: record.offset + 1,
            leader_epoch: record.leader_epoch,
            metadata: String::new(),
        };
        offsets.insert(record.partition.clone(), next);
    }
    producer.send_offsets_to_transaction(&offsets, group).await?;
    producer.commit_transaction().await
}
