//! What is in `_schemas`, and what is made of it.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Client, Consumer, ConsumerConfig, IsolationLevel, TopicPartition};
use serde_json::{Value, json};
use test_cluster::TestCluster;

use crate::bench::{create, eventually, node, record, write};

async fn read(client: &Client) -> Vec<(String, String)> {
    let config = ConsumerConfig::default().isolation_level(IsolationLevel::ReadCommitted);
    let mut consumer = Consumer::new(client.clone(), config).expect("it has no group");
    let partition = [TopicPartition::new("_schemas", 0)];
    let end = consumer.end_offsets(&partition).await.expect("it has an end")[&partition[0]];
    consumer.assign(&partition);
    consumer.seek(&partition[0], 0).expect("it is assigned");
    let text = |it: Option<client::Bytes>| String::from_utf8_lossy(&it.unwrap_or_default()).into_owned();
    let mut all = Vec::new();
    while consumer.position(&partition[0]) < Some(end) {
        let records = consumer
            .poll(Duration::from_secs(1))
            .await
            .expect("it can be read");
        all.extend(records.into_iter().map(|it| (text(it.key), text(it.value))));
    }
    all
}

async fn delete(client: &Client) {
    client
        .delete_topics(&["_schemas".to_owned()])
        .await
        .expect("it is deleted");
    eventually("it is gone", async || {
        client
            .list_topics()
            .await
            .is_ok_and(|it| !it.contains(&"_schemas".into()))
    })
    .await;
}

fn key(subject: &str, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#)
}

fn schema(subject: &str, version: i32, id: i32, text: &str) -> (String, String) {
    let value = json!({"subject": subject, "version": version, "id": id, "schema": text, "deleted": false});
    (key(subject, version), value.to_string())
}

#[tokio::test]
async fn the_topic_of_another_registry_is_served_and_continued_in_its_form() {
    let brokers = TestCluster::start().unwrap();
    let client = Client::of(&brokers.bootstrap_servers()).unwrap();
    let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
    let (global, spelled) = (
        r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
        r#"{"compatibilityLevel":"FULL"}"#,
    );
    create(&client, "_schemas", "compact").await;
    let records = [
        pair(r#"{"keytype":"NOOP","magic":0}"#, ""),
        schema("a", 1, 1, r#"{ "type" : "int" }"#),
        schema("cleared", 1, 2, r#""long""#),
        pair(
            r#"{"keytype":"DELETE_SUBJECT","subject":"cleared","magic":0}"#,
            r#"{"subject":"cleared","version":1}"#,
        ),
        pair(r#"{"keytype":"CLEAR_SUBJECT","magic":0}"#, "{}"),
        pair("no JSON", "1"),
        pair(r#"{"keytype":"ASSOC","magic":0}"#, "{}"),
        pair(&key("a", 2), r#"{"id":"broken"}"#),
        schema("gone", 1, 7, r#""string""#),
        pair(&key("gone", 1), ""),
        pair(global, spelled),
        pair(
            r#"{"keytype":"MODE","subject":"m","magic":0}"#,
            r#"{"subject":"m","mode":"READONLY"}"#,
        ),
        pair(
            r#"{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}"#,
            r#"{"context":".c"}"#,
        ),
    ];
    write(&client, &records).await;
    let it = node(&brokers);
    it.answers(&[
        ("GET /subjects?deleted=true", json!(["a"])),
        ("GET /schemas/ids/1", json!({"schema": r#"{ "type" : "int" }"#})),
        ("GET /config", json!({"compatibilityLevel": "FULL"})),
        ("GET /mode/m", json!({"mode": "READONLY"})),
        ("GET /contexts", json!([".", ".c"])),
    ])
    .await;
    assert_eq!(it.register("a", json!({"schema": r#"{"type":"int"}"#})).await, 1);
    assert_eq!(it.register("b", json!({"schema": r#""bytes""#})).await, 8);
    it.ask("DELETE /config").await;
    let written = read(&client).await.split_off(records.len());
    let parsed = |(key, value): &(String, String)| (key.clone(), serde_json::from_str::<Value>(value).ok());
    let wanted = [schema("b", 1, 8, r#""bytes""#), pair(global, "")];
    assert_eq!(
        written.iter().map(parsed).collect::<Vec<_>>(),
        wanted.iter().map(parsed).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn what_compaction_leaves_means_the_same_and_a_new_topic_is_read_anew() {
    let brokers = TestCluster::start().unwrap();
    let (client, it) = (Client::of(&brokers.bootstrap_servers()).unwrap(), node(&brokers));
    for (subject, fields) in [("a", "x"), ("a", "x y?"), ("b", "z"), ("c", "last")] {
        it.register(subject, record(fields)).await;
    }
    for path in ["a/versions/1", "b", "c", "c?permanent=true"] {
        it.ask(&format!("DELETE /subjects/{path}")).await;
    }
    let shown = ["GET /schemas", "GET /schemas?deleted=true"];
    let before = [it.ask(shown[0]).await, it.ask(shown[1]).await];
    // As a cleaner would have it: the last record of each key, in their order, and no tombstone.
    let all = read(&client).await;
    let last: BTreeMap<_, _> = all.iter().enumerate().map(|(at, it)| (&it.0, at)).collect();
    let kept = all
        .iter()
        .enumerate()
        .filter(|(at, it)| last[&it.0] == *at && !it.1.is_empty());
    let kept: Vec<_> = kept.map(|(_, it)| it.clone()).collect();
    assert!(kept.iter().all(|it| !it.1.contains("last")));

    delete(&client).await;
    create(&client, "_schemas", "compact").await;
    assert_eq!(it.ask("GET /subjects").await, json!([]));
    write(&client, &kept).await;
    assert_eq!([it.ask(shown[0]).await, it.ask(shown[1]).await], before);
    assert_eq!(it.register("d", record("new")).await, 5);

    delete(&client).await;
    assert_eq!(it.register("e", record("first")).await, 1);
    assert_eq!(node(&brokers).ask("GET /subjects").await, json!(["e"]));

    delete(&client).await;
    create(&client, "_schemas", "delete").await;
    assert_eq!(it.register("e", record("lost")).await, "E50001");
}
