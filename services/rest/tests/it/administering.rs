//! Topics, settings and groups by v3, and what v2 tells of them.

use std::collections::{BTreeMap, BTreeSet};

use super::*;

fn links(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::String(text) if text.starts_with("http://") => found.push(text.clone()),
        Value::Array(items) => items.iter().take(2).for_each(|it| links(it, found)),
        Value::Object(fields) => fields.values().for_each(|it| links(it, found)),
        _ => {}
    }
}

#[tokio::test]
async fn every_link_leads_to_a_resource_that_says_it_is_there() {
    let Scene { http, .. } = &scene();
    create_topic(http, "a", 2).await;
    produce(http, "a", 0..10, 1).await;
    let reader = subscribed(http, "a%2Fg", "json", "a").await;
    fetch(http, &reader, "max_bytes=4").await;
    eventually(async || {
        done(http, "POST", &format!("{reader}/offsets"), Value::Null).await;
        column(
            &get(http, &format!("{V3}/consumer-groups/a%2Fg/lags")).await["data"],
            "lag",
        ) == [6, 0]
    })
    .await;
    let (mut open, mut seen, mut kinds) = (
        vec![http.url() + "/v3/clusters"],
        BTreeSet::new(),
        BTreeMap::new(),
    );
    while let Some(url) = open.pop() {
        let is_move = url.ends_with("/reassignment") && !url.contains("/-/");
        if is_move || url.ends_with("/acls") || !seen.insert(url.clone()) {
            continue;
        }
        let resource = get(http, url.strip_prefix(&http.url()).unwrap()).await;
        assert_eq!(resource["metadata"]["self"], url);
        links(&resource, &mut open);
        kinds.insert(resource["kind"].as_str().unwrap().to_owned(), resource);
    }
    assert_eq!(kinds.len(), 25, "{:?}", kinds.keys());
    let summary = &kinds["KafkaConsumerGroupLagSummary"];
    assert_eq!([&summary["total_lag"], &summary["max_lag_partition_id"]], [6, 0]);
    assert_eq!(
        summary["max_lag_consumer_id"],
        kinds["KafkaConsumer"]["consumer_id"]
    );
    assert_eq!(kinds["KafkaConsumerGroup"]["state"], "STABLE");
    for (path, expected) in [
        ("x", 404),
        ("/brokers/9", 404),
        ("/brokers/9/configs", 404),
        ("/topics/no", 40403),
        ("/topics/no/configs", 40403),
        ("/topics/a/partitions/2", 40403),
        ("/topics/a/partitions/0/replicas/9", 404),
        ("/topics/a/partitions/0/reassignment", 404),
        ("/consumer-groups/no", 404),
    ] {
        assert_eq!(
            refused(http, "GET", &format!("{V3}{path}"), Value::Null).await,
            expected,
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_topic_is_tried_made_grown_and_deleted() {
    let Scene { http, .. } = &scene_with(1, &[("auto.create.topics.enable", "false")], Limits::default());
    let (topics, topic) = (format!("{V3}/topics"), format!("{V3}/topics/t"));
    let tried = http
        .json("POST", &topics, json!({"topic_name": "t", "validate_only": true}))
        .await;
    assert_eq!(
        (tried.status.as_u16(), get(http, "/topics").await),
        (200, json!([]))
    );
    let made = http.json("POST", &topics, json!({"topic_name": "t"})).await;
    assert_eq!(
        (made.status.as_u16(), made.json()),
        (201, get(http, &topic).await)
    );
    assert_eq!(
        refused(http, "POST", &topics, json!({"topic_name": "t"})).await,
        40002
    );
    assert_eq!(
        done(http, "PATCH", &topic, json!({"partitions_count": 3})).await["partitions_count"],
        3
    );
    assert_eq!(
        refused(http, "PATCH", &topic, json!({"partitions_count": 2})).await,
        40002
    );
    let last =
        json!({"partition": 2, "leader": 1, "replicas": [{"broker": 1, "leader": true, "in_sync": true}]});
    assert_eq!(get(http, "/topics/t/partitions/2").await, last);
    assert_eq!(get(http, "/topics/t").await["partitions"][2], last);
    assert_eq!(get(http, "/brokers").await, json!({"brokers": [1]}));
    produce(http, "t", 0..2, 1).await;
    assert_eq!(
        get(http, &format!("{topic}/partitions/0/offset")).await["latest_offset"],
        2
    );
    done(http, "DELETE", &topic, Value::Null).await;
    eventually(async || http.json("GET", "/topics/t", Value::Null).await.json()["error_code"] == 40401).await;
    assert_eq!(
        code(&produce_as(http, "json", "no", json!({"records": [{}]})).await),
        40401
    );
}

#[tokio::test]
async fn settings_are_set_tried_and_reset_for_each_owner() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 1).await;
    for (list, name, source) in [
        ("brokers/1/configs", "log.retention.ms", "DYNAMIC_BROKER_CONFIG"),
        (
            "broker-configs",
            "log.retention.ms",
            "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ),
        ("topics/t/configs", "retention.ms", "DYNAMIC_TOPIC_CONFIG"),
    ] {
        let (one, alter) = (format!("{V3}/{list}/{name}"), format!("{V3}/{list}:alter"));
        let now = async || http.json("GET", &one, Value::Null).await.json();
        done(
            http,
            "POST",
            &alter,
            json!({"data": [{"name": name, "value": "7000000"}]}),
        )
        .await;
        let tried = json!({"data": [{"name": name, "operation": "DELETE"}], "validate_only": true});
        done(http, "POST", &alter, tried).await;
        eventually(async || now().await["value"] == "7000000").await;
        assert_eq!(now().await["source"], source);
        assert_eq!(refused(http, "PUT", &one, json!({"value": "x"})).await, 40002);
        done(http, "DELETE", &one, Value::Null).await;
        eventually(async || now().await["source"] != source).await;
    }
    let retention = async |list: &str| {
        let all = get(http, &format!("{V3}/topics/{list}")).await["data"].take();
        all.as_array()
            .unwrap()
            .iter()
            .find(|it| it["name"] == "retention.ms")
            .unwrap()["value"]
            .clone()
    };
    done(
        http,
        "PUT",
        &format!("{V3}/topics/t/configs/retention.ms"),
        json!({"value": 9000}),
    )
    .await;
    eventually(async || retention("-/configs").await == "9000").await;
    assert_eq!(retention("t/default-configs").await, "604800000");
    assert_eq!(
        refused(
            http,
            "PUT",
            &format!("{V3}/topics/t/configs/no"),
            json!({"value": "1"})
        )
        .await,
        404
    );
    assert_eq!(
        get(http, &format!("{V3}/brokers/-/configs")).await["data"][0]["broker_id"],
        1
    );
}

#[tokio::test]
async fn a_move_that_cannot_end_is_listed() {
    let mut scene = scene_with(2, &[], Limits::default());
    scene.nodes.stop_broker(2).unwrap();
    let Scene { http, nodes } = &scene;
    done(
        http,
        "POST",
        &format!("{V3}/topics"),
        json!({"topic_name": "t", "replicas_assignments": {"0": [1]}}),
    )
    .await;
    let client = client::Client::of(&nodes.bootstrap_servers()).unwrap();
    let target = [(client::TopicPartition::new("t", 0), Some(vec![2]))].into();
    client
        .alter_partition_reassignments(&target, client::FactorChange::Allow)
        .await
        .unwrap();
    let one = get(http, &format!("{V3}/topics/t/partitions/0/reassignment")).await;
    assert_eq!(
        [&one["adding_replicas"], &one["removing_replicas"]],
        [&json!([2]), &json!([1])]
    );
    for topic in ["t", "-"] {
        assert_eq!(
            get(http, &format!("{V3}/topics/{topic}/partitions/-/reassignment")).await["data"],
            json!([one])
        );
    }
}
