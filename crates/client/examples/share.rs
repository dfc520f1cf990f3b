//! Works through the topic `orders` on `localhost:9092` as a queue. Any number of these can share one partition.
//!
//! A new share group starts at the end of the topic, so start this before you produce.

use std::time::Duration;

use gracchus_client::{
    Acknowledge, AcknowledgementMode, Client, ClientError, ShareConsumer, ShareConsumerConfig,
};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let config = ShareConsumerConfig::default()
        .group_id("workers")
        .acknowledgement_mode(AcknowledgementMode::Explicit);
    let mut consumer = ShareConsumer::new(Client::of("localhost:9092")?, config)?;
    consumer.subscribe(&["orders".into()]);
    loop {
        for held in consumer.poll(Duration::from_secs(1)).await? {
            let verdict = match held.record.value_as::<String>() {
                // Simulates a transient failure: the record is redelivered.
                Ok(order) if order.ends_with('7') && held.delivery_count == 1 => Acknowledge::Release,
                Ok(order) => {
                    println!("{order}, delivery {}", held.delivery_count);
                    Acknowledge::Accept
                }
                Err(_) => Acknowledge::Reject,
            };
            consumer.acknowledge(&held, verdict)?;
        }
        if let Err(error) = consumer.commit().await {
            eprintln!("some records will be redelivered: {error}");
        }
    }
}
