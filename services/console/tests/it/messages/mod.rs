//! Reading and writing records through the console.

mod hostile;
mod masks;
mod reading;
mod rights;
mod writing;

use std::time::Duration;

use client::{
    Client, Consumer, ConsumerConfig, ConsumerRecord, NewTopic, OffsetReset, Producer, ProducerConfig,
    ProducerRecord, RecordHeader,
};
use registry::Registry;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::Cluster;
use web::testing::Served;

struct Scene {
    _nodes: TestCluster,
    cluster: Cluster,
    client: Client,
    served: Served,
}

impl Scene {
    async fn start(topics: &[(&str, i32)], masks: &[&str]) -> Scene {
        let nodes = TestCluster::start().unwrap();
        let cluster = Cluster::open(&nodes.bootstrap_servers());
        Scene::on(nodes, cluster, topics, masks).await
    }

    async fn on(nodes: TestCluster, cluster: Cluster, topics: &[(&str, i32)], masks: &[&str]) -> Scene {
        let client = cluster.own();
        let masks: Vec<String> = masks.iter().map(|it| (*it).to_owned()).collect();
        let settings = console::Settings {
            masks,
            ..console::Settings::default()
        };
        let registry = Registry::new(cluster.clone());
        let router =
            console::router(settings, cluster.clone(), registry.clone()).merge(registry::router(registry));
        let scene = Scene {
            _nodes: nodes,
            served: Served::start(cluster.clone(), router),
            cluster,
            client,
        };
        for (name, partitions) in topics {
            scene.create(name, *partitions, &[]).await;
        }
        scene
    }

    async fn create(&self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            configs: configs
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
                .collect(),
            ..NewTopic::default()
        };
        let outcomes = self
            .client
            .create_topics(&[topic], client::CreateMode::Create)
            .await
            .unwrap();
        assert!(outcomes[0].1.is_ok());
    }

    async fn write(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        let producer = Producer::new(self.client.clone(), ProducerConfig::default());
        for record in records {
            drop(producer.send(record).await.unwrap());
        }
        producer.try_flush().await.unwrap();
    }

    /// All that a topic has, not through the console.
    async fn raw(&self, topic: &str) -> Vec<ConsumerRecord> {
        let config = ConsumerConfig {
            auto_offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::default()
        };
        let mut consumer = Consumer::new(self.client.clone(), config).unwrap();
        let partitions = consumer.partitions_of(topic).await.unwrap();
        consumer.assign(&partitions);
        let count = self.ask(&format!("{topic}/extent"), json!({})).await["total"]
            .as_u64()
            .unwrap();
        let mut records = Vec::new();
        while (records.len() as u64) < count {
            let more = consumer.poll(Duration::from_secs(60)).await.unwrap();
            assert!(!more.is_empty());
            records.extend(more);
        }
        records.sort_by_key(|it| (it.partition.partition, it.offset));
        records
    }

    /// By POST, or by GET for null.
    async fn ask(&self, path: &str, body: Value) -> Value {
        let method = if body.is_null() { "GET" } else { "POST" };
        let answer = self
            .served
            .json(method, &format!("/api/messages/{path}"), body)
            .await;
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        answer.json()
    }

    async fn text(&self, path: &str) -> String {
        self.served
            .json("GET", &format!("/api/messages/{path}"), Value::Null)
            .await
            .text()
    }

    async fn refused(&self, path: &str, body: Value) -> String {
        let answer = self
            .served
            .json("POST", &format!("/api/messages/{path}"), body)
            .await;
        assert!(answer.status.is_client_error(), "{path}: {}", answer.text());
        answer.json()["message"].as_str().unwrap().to_owned()
    }

    /// Applies a plan, and gives the last account.
    async fn copy(&self, topic: &str, mut copying: Value, plan: &Value) -> Value {
        (copying["ranges"], copying["targets"]) = (plan["ranges"].clone(), plan["targets"].clone());
        let events = self
            .served
            .json("POST", &format!("/api/messages/{topic}/copy"), copying)
            .await
            .text();
        let (_, done) = events
            .split_once("event: done\ndata: ")
            .unwrap_or_else(|| panic!("{events}"));
        serde_json::from_str(done).unwrap()
    }

    async fn register(&self, subject: &str, schema: Value) {
        let path = format!("/subjects/{subject}/versions");
        let answer = self
            .served
            .json("POST", &path, json!({"schema": schema.to_string()}))
            .await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
}

pub(crate) fn record(topic: &str, partition: i32, value: impl Into<Vec<u8>>) -> ProducerRecord {
    ProducerRecord {
        partition: Some(partition),
        ..ProducerRecord::new(topic, value.into())
    }
}

fn with_headers(record: ProducerRecord, headers: &[(&str, &[u8])]) -> ProducerRecord {
    let header = |(key, value): &(&str, &[u8])| RecordHeader {
        key: key.to_string().into(),
        value: Some(value.to_vec().into()),
    };
    ProducerRecord {
        headers: headers.iter().map(header).collect(),
        ..record
    }
}

fn values(answer: &Value) -> Vec<String> {
    answer["rows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["value"].as_str().unwrap_or("null").to_owned())
        .collect()
}
