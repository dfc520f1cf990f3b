//! A registry on a cluster, and short ways to ask it.

use std::time::{Duration, Instant};

use client::{Client, CreateMode, NewTopic, Producer, ProducerConfig, ProducerRecord};
use registry::Registry;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::Cluster;
use web::testing::Served;

/// Another node of the registry, which has read nothing yet.
pub(crate) fn node(brokers: &TestCluster) -> Node {
    Node::on(Cluster::open(&brokers.bootstrap_servers()))
}

#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) served: Served,
    pub(crate) registry: Registry,
}

impl Node {
    pub(crate) fn on(cluster: Cluster) -> Node {
        let registry = Registry::new(cluster.clone());
        let served = Served::start(cluster, registry::router(registry.clone()));
        Node { served, registry }
    }

    /// The answer to `METHOD PATH`; of a refusal, its code after an `E`.
    pub(crate) async fn send(&self, request: &str, body: Value) -> Value {
        let (method, path) = request.split_once(' ').expect("a method and a path");
        let answer = self.served.json(method, path, body).await;
        match answer.json()["error_code"].as_u64() {
            Some(code) => {
                assert!(code.to_string().starts_with(answer.status.as_str()), "{answer:?}");
                json!(format!("E{code}"))
            }
            None => answer.json(),
        }
    }

    pub(crate) async fn ask(&self, request: &str) -> Value {
        self.send(request, Value::Null).await
    }

    /// The id, or the refusal.
    pub(crate) async fn register(&self, subject: &str, body: Value) -> Value {
        let answer = self
            .send(&format!("POST /subjects/{subject}/versions"), body)
            .await;
        answer.get("id").unwrap_or(&answer).clone()
    }

    /// Asks one after the other.
    pub(crate) async fn answers(&self, rows: &[(&str, Value)]) {
        for (request, wanted) in rows {
            assert_eq!(self.ask(request).await, *wanted, "{request}");
        }
    }
}

/// A record with these fields of type int; those that end in `?` have a default.
pub(crate) fn record(fields: &str) -> Value {
    let fields = fields
        .split_whitespace()
        .map(|name| match name.strip_suffix('?') {
            Some(name) => json!({"name": name, "type": "int", "default": 0}),
            None => json!({"name": name, "type": "int"}),
        });
    let schema = json!({"type": "record", "name": "R", "fields": fields.collect::<Value>()});
    json!({"schema": schema.to_string()})
}

/// A record that needs [`record`] in a version of a subject.
pub(crate) fn referrer(subject: &str, version: i32) -> Value {
    let schema = json!({"type": "record", "name": "Outer", "fields": [{"name": "r", "type": "R"}]});
    json!({"schema": schema.to_string(), "references": [{"name": "R", "subject": subject, "version": version}]})
}

pub(crate) fn with(mut body: Value, name: &str, value: Value) -> Value {
    body[name] = value;
    body
}

pub(crate) async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let began = Instant::now();
    while !holds().await {
        assert!(began.elapsed() < Duration::from_secs(90), "never: {what}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

pub(crate) async fn create(client: &Client, name: &str, policy: &str) {
    let topic = NewTopic {
        name: name.to_owned(),
        configs: vec![("cleanup.policy".to_owned(), policy.to_owned())],
        ..NewTopic::default()
    };
    let made = client.create_topics(&[topic], CreateMode::Create).await;
    assert!(made.is_ok_and(|it| it[0].1.is_ok()));
    eventually("it is known", async || {
        client
            .list_topics()
            .await
            .is_ok_and(|it| it.iter().any(|it| it == name))
    })
    .await;
}

/// Writes into `_schemas` as another registry would; an empty value is a tombstone.
pub(crate) async fn write(client: &Client, records: &[(String, String)]) {
    let producer = Producer::new(client.clone(), ProducerConfig::default());
    for (key, value) in records {
        let record = ProducerRecord {
            key: Some(key.clone().into()),
            value: (!value.is_empty()).then(|| value.clone().into()),
            ..ProducerRecord::new("_schemas", "")
        };
        producer.send(record).await.expect("it is taken");
    }
    producer.try_flush().await.expect("they are written");
}
