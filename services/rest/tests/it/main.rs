//! The HTTP interface over real sockets, before real nodes.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod administering;
mod bodies;
mod consuming;
mod events;
mod offsets;
mod producing;
mod rights;

use std::time::Duration;

use axum::Router;
use registry::Registry;
use rest::Limits;
use serde_json::{Value, json};
use test_cluster::TestCluster;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use web::testing::{Answer, Served};
use web::{Cluster, Service, Settings};

const V3: &str = "/v3/clusters/test-cluster";
const PATIENCE: Duration = Duration::from_secs(90);

struct Scene {
    http: Served,
    nodes: TestCluster,
}

fn scene() -> Scene {
    scene_with(1, &[], Limits::default())
}

fn scene_with(brokers: u8, settings: &[(&str, &str)], limits: Limits) -> Scene {
    let nodes = TestCluster::start_with(brokers, settings).unwrap();
    let http = serve(Cluster::open(&nodes.bootstrap_servers()), limits);
    Scene { http, nodes }
}

fn serve(cluster: Cluster, limits: Limits) -> Served {
    let registry = Registry::new(cluster.clone());
    let services = vec![
        (Service::Console, Router::new()),
        (Service::Registry, registry::router(registry.clone())),
        (Service::Rest, rest::router_within(registry, limits)),
    ];
    Served::start_with(Settings::default(), cluster, services)
}

/// Limits under which streams look around often.
fn watchful() -> Limits {
    Limits {
        keep_alive: Duration::from_millis(100),
        ..Limits::default()
    }
}

/// The body of a request that has to succeed.
async fn done(http: &Served, method: &str, path: &str, body: Value) -> Value {
    let answer = http.json(method, path, body).await;
    assert!(answer.status.is_success(), "{method} {path}: {}", answer.text());
    answer.json()
}

async fn get(http: &Served, path: &str) -> Value {
    done(http, "GET", path, Value::Null).await
}

/// The `error_code` of an answer, which begins with its status.
#[track_caller]
fn code(answer: &Answer) -> u64 {
    let code = answer.json()["error_code"].as_u64().unwrap_or_default();
    assert!(
        code.to_string().starts_with(answer.status.as_str()),
        "{}: {}",
        answer.status,
        answer.text()
    );
    code
}

#[track_caller]
fn assert_refused(answer: &Answer, code: &str, cause: &str) {
    let (found, text) = (answer.json()["error_code"].to_string(), answer.text());
    assert!(
        found == code && text.contains(cause),
        "expected {code} with {cause}: {text}"
    );
}

/// Cases, one on each line, with `|` between their columns.
fn table<const N: usize>(text: &str) -> impl Iterator<Item = [&str; N]> {
    text.trim()
        .lines()
        .map(|line| Vec::from_iter(line.split('|').map(str::trim)).try_into().unwrap())
}

async fn refused(http: &Served, method: &str, path: &str, body: Value) -> u64 {
    code(&http.json(method, path, body).await)
}

async fn create_topic(http: &Served, name: &str, partitions: i32) {
    let topic = json!({"topic_name": name, "partitions_count": partitions});
    done(http, "POST", &format!("{V3}/topics"), topic).await;
}

async fn produce_as(http: &Served, format: &str, topic: &str, body: Value) -> Answer {
    let media_type = format!("application/vnd.kafka.{format}.v2+json");
    let path = format!("/topics/{topic}");
    http.send("POST", &path, &[("content-type", &media_type)], body.to_string())
        .await
}

/// Numbers as JSON, to the partitions in turn.
async fn produce(http: &Served, topic: &str, numbers: std::ops::Range<i64>, partitions: i64) {
    let records: Value = numbers
        .map(|it| json!({"value": it, "partition": it % partitions}))
        .collect();
    let answer = produce_as(http, "json", topic, json!({"records": records})).await;
    let offsets = answer.json()["offsets"].take();
    assert!(
        column(&offsets, "offset").iter().all(Value::is_i64),
        "{}",
        answer.text()
    );
}

/// The path of a new instance that begins at the beginning.
async fn instance(http: &Served, group: &str, mut settings: Value) -> String {
    settings["auto.offset.reset"] = "earliest".into();
    let made = done(http, "POST", &format!("/consumers/{group}"), settings).await;
    made["base_uri"]
        .as_str()
        .unwrap()
        .strip_prefix(&http.url())
        .unwrap()
        .to_owned()
}

async fn subscribed(http: &Served, group: &str, format: &str, topic: &str) -> String {
    let path = instance(http, group, json!({"format": format})).await;
    done(
        http,
        "POST",
        &format!("{path}/subscription"),
        json!({"topics": [topic]}),
    )
    .await;
    path
}

/// The next records, once there are any.
async fn fetch(http: &Served, instance: &str, query: &str) -> Value {
    get(http, &format!("{instance}/records?timeout=50000&{query}")).await
}

fn column(list: &Value, field: &str) -> Vec<Value> {
    let rows = list.as_array().unwrap_or_else(|| panic!("{list} is no list"));
    rows.iter().map(|it| it[field].clone()).collect()
}

async fn eventually(mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, waiting).await.unwrap();
}

/// A connection on which the head of a request is sent.
async fn begin(http: &Served, line: &str, headers: &str) -> TcpStream {
    let mut socket = TcpStream::connect(http.authority()).await.unwrap();
    let head = format!("{line} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n");
    socket.write_all(head.as_bytes()).await.unwrap();
    socket
}

async fn read_until(socket: &mut TcpStream, wanted: &str) {
    let mut read = Vec::new();
    while !read.ends_with(wanted.as_bytes()) {
        let byte = tokio::time::timeout(PATIENCE, socket.read_u8()).await;
        let missing = || panic!("no `{wanted}` in {}", String::from_utf8_lossy(&read));
        read.push(byte.ok().and_then(Result::ok).unwrap_or_else(missing));
    }
}
