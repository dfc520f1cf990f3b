//! A console on a cluster in memory with a few topics, records and groups, for work on the pages and for their tests.
//! It takes a port, prints its address, and serves until it is ended.

use std::error::Error;
use std::time::Duration;

use client::{Client, ClientError, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig};
use client::{CreateMode, NewTopic};
use registry::Registry;
use serde_json::json;
use test_cluster::TestCluster;
use web::{Cluster, Listener, Server, Service, Site};

const TOPICS: [(&str, i32); 5] = [
    ("orders", 6),
    ("payments", 3),
    ("shipments", 3),
    ("page-views", 12),
    ("orders.dlq", 1),
];

/// There are ACLs to look at, and they hold nobody back.
const WITH_ACLS: [(&str, &str); 2] = [
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("super.users", "User:ANONYMOUS"),
];

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let port = std::env::args().nth(1).unwrap_or_else(|| "0".into());
    let brokers = TestCluster::start_with(3, &WITH_ACLS)?;
    let client = Client::of(&brokers.bootstrap_servers())?;
    let topics = TOPICS.map(|(name, partitions)| NewTopic {
        name: name.into(),
        partitions: Some(partitions),
        replication_factor: Some(3),
        ..NewTopic::default()
    });
    client.create_topics(&topics, CreateMode::Create).await?;

    let cluster = Cluster::open(&brokers.bootstrap_servers());
    let registry = Registry::new(cluster.clone());
    let console = console::router(console::Settings::default(), cluster.clone(), registry.clone());
    let listener = Listener::bind(&format!("http://127.0.0.1:{port}").parse()?)?;
    println!("{}/ui/", listener.address());
    let services = vec![
        (Service::Console, console),
        (Service::Registry, registry::router(registry)),
    ];
    let _server = Server::start(
        web::Settings::default(),
        cluster,
        vec![Site { listener, services }],
    )?;

    tokio::try_join!(
        write(client),
        read(&brokers, "billing", "orders"),
        read(&brokers, "ledger", "payments")
    )?;
    Ok(())
}

/// A thousand records at once, then a few each second.
async fn write(client: Client) -> Result<(), ClientError> {
    let producer = Producer::new(client, ProducerConfig::default());
    for (number, (topic, _)) in TOPICS.iter().cycle().enumerate() {
        let customer = format!("customer-{}", number % 37);
        let value = json!({"id": number, "customer": customer, "cents": number * 731 % 20_000});
        producer.send_typed(topic, &customer, &value.to_string()).await?;
        if number > 1000 {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
    Ok(())
}

async fn read(brokers: &TestCluster, group: &str, topic: &str) -> Result<(), ClientError> {
    let config = ConsumerConfig::default()
        .group_id(group)
        .auto_offset_reset(OffsetReset::Earliest);
    let mut consumer = Consumer::new(Client::of(&brokers.bootstrap_servers())?, config)?;
    consumer.subscribe(&[topic.into()])?;
    loop {
        consumer.next_event(Duration::from_secs(1)).await?;
    }
}
