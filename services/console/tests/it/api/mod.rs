//! Views, plans and rights.

mod bodies;
mod changes;
mod rights;
mod stale;
mod views;

use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{Client, Producer, ProducerConfig, ProducerRecord};
use registry::Registry;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use web::Cluster;
use web::testing::Served;

fn serve(cluster: Cluster) -> Served {
    let report = || ::views::NodeReport {
        node: 1,
        ..Default::default()
    };
    let settings = console::Settings {
        node: Some(Arc::new(report)),
        ..Default::default()
    };
    Served::start(
        cluster.clone(),
        console::router(settings, cluster.clone(), Registry::new(cluster)),
    )
}

fn open(brokers: u8) -> (TestCluster, Served, Client) {
    let nodes = TestCluster::start_with(brokers, &[]).unwrap();
    let servers = nodes.bootstrap_servers();
    (
        nodes,
        serve(Cluster::open(&servers)),
        Client::of(&servers).unwrap(),
    )
}

/// Asks until the answer is as wanted: brokers hear of a change a moment after it is made.
async fn until(served: &Served, path: &str, body: Value, is_wanted: impl Fn(&Value) -> bool) -> Value {
    let began = Instant::now();
    loop {
        let method = if body.is_null() { "GET" } else { "POST" };
        let answer = served.json(method, path, body.clone()).await.json();
        if is_wanted(&answer) {
            return answer;
        }
        assert!(
            began.elapsed() < Duration::from_secs(60),
            "{path} {body}: {answer}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn seen(served: &Served, path: &str, pointer: &str, wanted: Value) -> Value {
    until(served, path, Value::Null, |it| {
        *it.pointer(pointer).unwrap_or(&Value::Null) == wanted
    })
    .await
}

async fn plan(served: &Served, change: Value) -> Value {
    until(served, "/api/plan", change, |it| it["title"].is_string()).await
}

async fn apply(served: &Served, plan: &Value) {
    let answer = served.json("POST", "/api/apply", plan["change"].clone()).await;
    assert_eq!(answer.json()["failures"], json!([]), "{plan}: {}", answer.text());
}

async fn change(served: &Served, change: Value) -> Value {
    let plan = plan(served, change).await;
    apply(served, &plan).await;
    plan
}

async fn refused(served: &Served, path: &str, change: Value, words: &str) {
    let answer = served.json("POST", path, change).await;
    assert!(
        answer.status.is_client_error() && answer.text().contains(words),
        "{words}: {}",
        answer.text()
    );
}

async fn create(served: &Served, topic: &str, more: Value) {
    let mut wanted = json!({ "kind": "create_topic", "topic": topic });
    wanted
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    change(served, wanted).await;
    seen(
        served,
        &format!("/api/topic?name={topic}"),
        "/topic/partitions/0/end",
        json!(0),
    )
    .await;
}

/// To the first partition.
async fn write_by(producer: &Producer, topic: &str, count: usize) {
    for _ in 0..count {
        let record = ProducerRecord {
            key: Some("k".into()),
            partition: Some(0),
            ..ProducerRecord::new(topic, "v")
        };
        producer.send(record).await.unwrap().await.unwrap();
    }
}

async fn write(client: &Client, topic: &str, count: usize) {
    write_by(
        &Producer::new(client.clone(), ProducerConfig::default()),
        topic,
        count,
    )
    .await;
}

fn reset(group: &str, topic: &str, to: Value) -> Value {
    json!({ "kind": "reset_offsets", "group": group, "topics": [topic], "to": to })
}
