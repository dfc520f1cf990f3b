//! Writes 100 orders to the topic `orders` on `localhost:9092`, showing each way to check delivery.

use gracchus_client::{Client, ClientError, Codec, Producer, ProducerConfig, ProducerRecord};

#[tokio::main]
async fn main() -> Result<(), ClientError> {
    let config = ProducerConfig::default()
        .compression(Codec::Lz4)
        .with("linger.ms", "20")?;
    let producer = Producer::new(Client::of("localhost:9092")?, config);

    // The first await puts the record in a batch, the second waits for the acknowledgement.
    let sent = producer.send(ProducerRecord::new("orders", "order 1")).await?;
    println!("order 1 is in {}", sent.await?.partition);

    let sent = producer.send(ProducerRecord::new("orders", "order 2")).await?;
    sent.on_delivery(|outcome| match outcome {
        Ok(delivery) => println!("order 2 is in {}", delivery.partition),
        Err(error) => eprintln!("order 2 failed: {error}"),
    });

    // Records share batches when they are not awaited one by one. The flush reports the first failure.
    for number in 3..=100 {
        let (customer, order) = (format!("customer {}", number % 7), format!("order {number}"));
        producer.send_typed("orders", &customer, &order).await?;
    }
    producer.try_flush().await?;
    println!("{} orders delivered", producer.metrics().records_sent);
    producer.close().await;
    Ok(())
}
