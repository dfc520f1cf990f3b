//! Creates the topic `orders` on `localhost:9092`, and lists the topics and the offsets of the consumer groups.

use gracchus_client::{Client, CreateMode, ErrorCode, NewTopic};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let client = Client::of("localhost:9092")?;
    let orders = NewTopic {
        name: "orders".into(),
        partitions: Some(3),
        configs: vec![("retention.ms".into(), "86400000".into())],
        ..NewTopic::default()
    };
    // The call fails if no broker is reachable. Each topic has its own result.
    for (name, outcome) in client.create_topics(&[orders], CreateMode::Create).await? {
        match outcome {
            Ok(id) => println!("created topic {name} with id {id}"),
            Err(error) if error.code == ErrorCode::TopicAlreadyExists => {
                println!("topic {name} already exists")
            }
            Err(error) => return Err(error.into()),
        }
    }

    println!("topics: {}", client.list_topics().await?.join(", "));
    let groups = client.list_groups(&[], &[]).await?;
    for group in groups.iter().filter(|group| group.protocol_type == "consumer") {
        for (partition, committed) in client.committed_offsets(&group.id).await? {
            println!(
                "group {} is at offset {} in {partition}",
                group.id, committed.offset
            );
        }
    }
    Ok(())
}
