//! Consumer instances.

use super::*;

fn first_partition() -> Value {
    json!({"partitions": [{"topic": "t", "partition": 0}]})
}

async fn committed(http: &Served, instance: &str) -> Value {
    let offsets = done(http, "GET", &format!("{instance}/offsets"), first_partition()).await;
    offsets["offsets"][0]["offset"].clone()
}

#[tokio::test]
async fn an_assigned_instance_seeks_and_commits_what_it_has_handed_over() {
    let Scene { http, .. } = &scene();
    produce(http, "t", 0..10, 1).await;
    let path = instance(
        http,
        "a%20g",
        json!({"name": "a/b", "format": "json", "auto.commit.enable": false}),
    )
    .await;
    let post = async |part: &str, body| done(http, "POST", &format!("{path}/{part}"), body).await;
    let next = async || column(&fetch(http, &path, "max_bytes=2").await, "value");
    let at = |offset: i64| json!({"offsets": [{"topic": "t", "partition": 0, "offset": offset}]});
    assert_eq!(
        refused(http, "POST", &format!("{path}/positions"), at(1)).await,
        40903
    );
    post("assignments", first_partition()).await;
    assert_eq!(get(http, &format!("{path}/assignments")).await, first_partition());
    assert_eq!([next().await, next().await], [[0, 1], [2, 3]]);
    post("offsets", Value::Null).await;
    assert_eq!(committed(http, &path).await, 4);
    post("offsets", at(6)).await;
    assert_eq!(committed(http, &path).await, 7);
    post("positions", at(7)).await;
    assert_eq!(next().await, [7, 8]);
    post("positions/beginning", first_partition()).await;
    assert_eq!(column(&fetch(http, &path, "max_bytes=0").await, "value"), [0]);
    post("positions/end", first_partition()).await;
    assert_eq!(get(http, &format!("{path}/records?timeout=0")).await, json!([]));
    produce(http, "t", 10..11, 1).await;
    assert_eq!(next().await, [10]);
    let subscription = format!("{path}/subscription");
    assert_eq!(
        refused(http, "POST", &subscription, json!({"topics": ["t"]})).await,
        40903
    );
    done(http, "DELETE", &path, Value::Null).await;
    assert_eq!(refused(http, "GET", &subscription, Value::Null).await, 40403);
    assert_eq!(
        committed(http, &instance(http, "a%20g", json!({})).await).await,
        7
    );
}

#[tokio::test]
async fn the_first_fetch_waits_for_the_group_and_a_pattern_finds_its_topics() {
    let Scene { http, .. } = &scene_with(
        1,
        &[("group.initial.rebalance.delay.ms", "1500")],
        Limits::default(),
    );
    produce(http, "other", 0..1, 1).await;
    produce(http, "t1", 5..6, 1).await;
    let path = instance(http, "g", json!({"name": "i", "format": "json"})).await;
    assert_eq!(
        refused(http, "POST", "/consumers/g", json!({"name": "i"})).await,
        40902
    );
    assert_eq!(
        refused(http, "POST", "/consumers/g", json!({"auto.offset.reset": "x"})).await,
        42204
    );
    let (subscription, records) = (format!("{path}/subscription"), format!("{path}/records"));
    done(http, "POST", &subscription, json!({"topic_pattern": "t[0-9]"})).await;
    let binary = [("accept", "application/vnd.kafka.binary.v2+json")];
    assert_eq!(code(&http.send("GET", &records, &binary, "").await), 40601);
    assert_eq!(column(&get(http, &records).await, "value"), [5]);
    assert_eq!(get(http, &subscription).await, json!({"topics": ["t1"]}));
    done(http, "DELETE", &subscription, Value::Null).await;
    assert_eq!(refused(http, "GET", &records, Value::Null).await, 40903);
}

#[tokio::test]
async fn a_caller_that_hangs_up_in_a_fetch_loses_no_record() {
    let Scene { http, .. } = &scene();
    // Six times as much in JSON: more than the sockets between the two hold.
    let large = json!({"records": [{"value": "\u{1}".repeat(1_000_000)}]});
    let configs = json!([{"name": "compression.type", "value": "lz4"}]);
    done(
        http,
        "POST",
        &format!("{V3}/topics"),
        json!({"topic_name": "t", "configs": configs}),
    )
    .await;
    let path = subscribed(http, "g", "string", "t").await;
    let line = format!("GET {path}/records?timeout=50000");
    drop(begin(http, &line, "").await);
    for _ in 0..2 {
        assert!(
            produce_as(http, "string", "t", large.clone())
                .await
                .status
                .is_success()
        );
    }
    done(http, "DELETE", &path, Value::Null).await;
    let path = subscribed(http, "g", "string", "t").await;
    let mut socket = begin(http, &format!("GET {path}/records?timeout=50000"), "").await;
    read_until(&mut socket, r#"[{"topic""#).await;
    drop(socket);
    done(http, "DELETE", &path, Value::Null).await;
    let path = subscribed(http, "g", "binary", "t").await;
    assert_eq!(fetch(http, &path, "max_bytes=1").await[0]["offset"], 0);
}

#[tokio::test]
async fn a_record_in_another_format_is_named_and_not_passed_over() {
    let Scene { http, .. } = &scene();
    let records = json!([{"value": "1"}, {"value": "{"}, {"value": "3"}]);
    produce_as(http, "string", "t", json!({"records": records})).await;
    let path = subscribed(http, "g", "json", "t").await;
    assert_eq!(column(&fetch(http, &path, "").await, "value"), [1]);
    let answer = http
        .json("GET", &format!("{path}/records?timeout=50000"), Value::Null)
        .await;
    assert!(
        code(&answer) == 50002 && answer.text().contains("offset 1 of t-0"),
        "{}",
        answer.text()
    );
    done(http, "DELETE", &path, Value::Null).await;
    assert_eq!(committed(http, &instance(http, "g", json!({})).await).await, 1);
}

#[tokio::test]
async fn an_unused_instance_commits_leaves_and_makes_room() {
    let limits = Limits {
        idle: Duration::from_secs(3),
        ..Limits::default()
    };
    let Scene { http, .. } = &scene_with(1, &[], limits);
    produce(http, "t", 0..5, 1).await;
    let path = subscribed(http, "g", "json", "t").await;
    assert_eq!(column(&fetch(http, &path, "max_bytes=2").await, "value"), [0, 1]);
    eventually(async || get(http, &format!("{V3}/consumer-groups/g")).await["state"] == "EMPTY").await;
    assert_eq!(
        refused(http, "GET", &format!("{path}/records"), Value::Null).await,
        40403
    );
    let lags = get(http, &format!("{V3}/consumer-groups/g/lags")).await;
    assert_eq!(column(&lags["data"], "lag"), [3]);
}

#[tokio::test]
async fn instances_are_bounded() {
    let Scene { http, .. } = &scene();
    let mut last = String::new();
    for _ in 0..64 {
        last = instance(http, "g", json!({})).await;
    }
    assert_eq!(refused(http, "POST", "/consumers/g", json!({})).await, 429);
    done(http, "DELETE", &last, Value::Null).await;
    instance(http, "g", json!({})).await;
}
