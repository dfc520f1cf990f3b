//! Prints the topic `orders` on `localhost:9092` as a member of a group, until Ctrl-C. Start two to see a rebalance.

use std::pin::pin;
use std::time::Duration;

use gracchus_client::{Client, ClientError, Consumer, ConsumerConfig, ConsumerEvent, OffsetReset};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let config = ConsumerConfig::default()
        .group_id("printers")
        .auto_offset_reset(OffsetReset::Earliest)
        .enable_auto_commit(false);
    let mut consumer = Consumer::new(Client::of("localhost:9092")?, config)?;
    consumer.subscribe(&["orders".into()])?;

    let mut interrupted = pin!(tokio::signal::ctrl_c());
    loop {
        let event = tokio::select! {
            event = consumer.next_event(Duration::from_secs(1)) => event?,
            _ = &mut interrupted => break,
        };
        match event {
            ConsumerEvent::Records(records) if records.is_empty() => {}
            ConsumerEvent::Records(records) => {
                for record in records {
                    let order: String = record.value_as()?;
                    println!("{} at {}: {order}", record.partition, record.offset);
                }
                consumer.commit_in_background()?;
            }
            // The partitions are ours until the next call, so their next owner starts after what we printed.
            ConsumerEvent::Revoking(_) => consumer.commit().await?,
            ConsumerEvent::Assigned(partitions) => println!("assigned {partitions:?}"),
            ConsumerEvent::Lost(partitions) => println!("lost {partitions:?}; too late to commit"),
        }
    }
    consumer.commit().await?;
    consumer.close().await
}
