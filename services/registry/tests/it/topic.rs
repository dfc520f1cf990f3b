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

#[tokio::test]
async fn protobuf_that_only_another_registry_would_take_is_served_and_evolved() {
    let brokers = TestCluster::start().unwrap();
    let (client, it) = (Client::of(&brokers.bootstrap_servers()).unwrap(), node(&brokers));
    let proto =
        |text: &str| json!({"schemaType": "PROTOBUF", "schema": format!("syntax = 'proto3'; {text}")});
    let old = proto(
        "message M { reserved 2; int32 x = 19000; E e = 1; int32 b = 2; } enum E { ONE = 1; UNO = 1; }",
    );
    let mut stored = old.clone();
    for (name, value) in [("subject", json!("p")), ("version", json!(1)), ("id", json!(1))] {
        stored[name] = value;
    }
    create(&client, "_schemas", "compact").await;
    write(&client, &[(key("p", 1), stored.to_string())]).await;

    assert!(it.ask("GET /schemas/ids/1?format=serialized").await["schema"].is_string());
    assert_eq!(it.send("POST /subjects/p", old.clone()).await["id"], 1);
    assert_eq!(it.register("p", old.clone()).await, 1);
    assert_eq!(it.register("new", old).await, "E42201");
    let cluster = web::Cluster::open(&brokers.bootstrap_servers());
    let user = cluster.sign_in(web::Credentials::None).await.unwrap();
    let codec = it.registry.codec(&user, 1).await.unwrap();
    assert_eq!(
        codec.decode(&[0, 16, 7], Default::default()).unwrap(),
        json!({"e": "E_UNNAMED_0", "b": 7})
    );

    assert_eq!(
        it.register("p", proto("message M { string b = 2; }")).await,
        "E40901"
    );
    assert_eq!(it.register("p", proto("message M { int32 b = 2; }")).await, 2);
    let mut importer = proto("import 'm.proto'; message N { M m = 1; }");
    importer["references"] = json!([{"name": "m.proto", "subject": "p", "version": 1}]);
    assert_eq!(it.register("importer", importer).await, 3);
}

#[tokio::test]
async fn a_version_is_deleted_under_every_spelling_of_its_key() {
    let brokers = TestCluster::start().unwrap();
    let (client, it) = (Client::of(&brokers.bootstrap_servers()).unwrap(), node(&brokers));
    let (key, value) = schema("a", 1, 1, r#""int""#);
    let oldest = r#"{"subject":"a","version":1,"magic":0,"keytype":"SCHEMA"}"#.to_owned();
    create(&client, "_schemas", "compact").await;
    write(&client, &[(oldest, value.clone()), (key, value)]).await;
    assert_eq!(it.ask("DELETE /subjects/a/versions/1").await, 1);
    assert_eq!(it.ask("DELETE /subjects/a/versions/1?permanent=true").await, 1);
    let compacted: BTreeMap<_, _> = read(&client).await.into_iter().collect();
    assert!(compacted.values().all(|it| !it.contains("int")), "{compacted:?}");
}

#[tokio::test]
async fn a_cluster_too_small_for_transactions_says_so() {
    let setting = "transaction.state.log.replication.factor";
    let brokers = TestCluster::start_with(1, &[(setting, "3")]).unwrap();
    let answer = node(&brokers)
        .served
        .json("POST", "/subjects/a/versions", record("x"))
        .await;
    assert!(answer.text().contains(&format!("{setting}=3")), "{answer:?}");
}

#[tokio::test]
async fn json_is_bounded_by_what_it_takes_as_a_tree() {
    let brokers = TestCluster::start().unwrap();
    let (client, it) = (Client::of(&brokers.bootstrap_servers()).unwrap(), node(&brokers));
    let heavy = json!(vec![json!({"": 0}); 60_000]);
    let config = r#"{"keytype":"CONFIG","subject":"a","magic":0}"#.to_owned();
    create(&client, "_schemas", "compact").await;
    write(&client, &[(config, json!({"x": heavy}).to_string())]).await;
    assert_eq!(it.ask("GET /config/a").await, "E40408");
    assert_eq!(
        it.register("a", json!({"schema": r#""int""#, "x": heavy})).await,
        "E42209"
    );
    // Signs in a string make no tree.
    let commas = json!({"type": "int", "doc": ",".repeat(300_000)});
    assert_eq!(it.register("a", json!({"schema": commas.to_string()})).await, 1);
}

#[tokio::test]
async fn an_id_that_two_schemas_were_given_is_not_given_again() {
    let brokers = TestCluster::start().unwrap();
    let (client, it) = (Client::of(&brokers.bootstrap_servers()).unwrap(), node(&brokers));
    create(&client, "_schemas", "compact").await;
    write(
        &client,
        &[schema("a", 1, 7, r#""int""#), schema("b", 1, 7, r#""long""#)],
    )
    .await;
    assert_eq!(
        it.ask("GET /schemas/ids/7?subject=b").await["schema"],
        r#""long""#
    );
    assert_eq!(it.register("c", json!({"schema": r#""long""#})).await, 8);
    assert_eq!(it.register("d", json!({"schema": r#""long""#})).await, 8);
}
