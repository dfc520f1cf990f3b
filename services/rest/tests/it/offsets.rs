//! Committing and seeking by hand.

use super::*;

const JSON: &[(&str, &str)] = &[("content-type", "application/json")];

fn both() -> Value {
    json!({"partitions": [{"topic": "t", "partition": 0}, {"topic": "t", "partition": "1"}]})
}

/// An instance that has fetched the five records of each of two partitions.
async fn at_the_end(http: &Served) -> String {
    create_topic(http, "t", 2).await;
    produce(http, "t", 0..10, 2).await;
    let settings =
        json!({"format": "JSON", "auto.commit.enable": "false", "requestWaitMs": 100, "fetch.min.bytes": -1});
    let path = instance(http, "g", settings).await;
    done(http, "POST", &format!("{path}/assignments"), both()).await;
    let mut fetched = 0;
    eventually(async || {
        fetched += column(&fetch(http, &path, "").await, "offset").len();
        fetched == 10
    })
    .await;
    path
}

#[tokio::test]
async fn only_a_commit_without_a_body_commits_everything() {
    let Scene { http, .. } = &scene();
    let path = format!("{}/offsets", at_the_end(http).await);
    let cases = r#"
        {"offsets":[{"topic":"t","partition":0,"offset":1,"metadata":"m"},{"topic":"t","partition":1,"offset":2}]} | [2,3] | ok
        {"offsets":[]} | [2,3] | ok
        {"partitions":[{"topic":"t","partition":0,"offset":0}]} | [2,3] | `partitions`
        {"topic":"t","partition":0,"offset":0} | [2,3] | `topic`
        [] | [2,3] | expected an object with `offsets`
        {} | [2,3] | send no body
        {"offsets":[{"topic":"t","partition":0,"offset":-2}]} | [2,3] | -1 or more
        {"offsets":[{"topic":"t","partition":0,"offset":-1}]} | [0,3] | ok
        {"offsets":[{"topic":"t","partition":"0","offset":"3"}]} | [4,3] | ok
        | [5,5] | ok"#;
    for [body, offsets, outcome] in table(cases) {
        let answer = http.send("POST", &path, JSON, body).await;
        match outcome {
            "ok" => assert_eq!(answer.text(), "[]"),
            cause => assert_refused(&answer, "422", cause),
        }
        let committed = done(http, "GET", &path, both()).await;
        assert_eq!(
            json!(column(&committed["offsets"], "offset")).to_string(),
            offsets,
            "{body}"
        );
    }
}

#[tokio::test]
async fn an_instance_seeks_by_offset_and_time_and_names_fields_of_other_routes() {
    let Scene { http, .. } = &scene();
    let path = at_the_end(http).await;
    let seeks = r#"
        {"offsets":[{"topic":"t","partition":0,"offset":"3"}]} | 6
        {"timestamps":[{"topic":"t","partition":0,"timestamp":"9000-01-01T00:00:00Z"},{"topic":"t","partition":1,"timestamp":0}]} | 1"#;
    for [body, value] in table(seeks) {
        done(http, "POST", &format!("{path}/positions"), body.parse().unwrap()).await;
        assert_eq!(
            fetch(http, &path, "max_bytes=1").await[0]["value"].to_string(),
            value
        );
    }
    let refused = r#"
        assignments | {"partitions":[{"topic":"t","partition":0,"offset":3}]} | `offset`
        subscription | {"topics":["t"],"auto.offset.reset":"earliest"} | `auto.offset.reset`
        positions | {"offsets":[{"topic":"t","partition":0,"offset":-1}]} | 0 or more"#;
    for [route, body, cause] in table(refused) {
        assert_refused(
            &http.send("POST", &format!("{path}/{route}"), JSON, body).await,
            "422",
            cause,
        );
    }
    let create = async |body: &'static str| http.send("POST", "/consumers/g", JSON, body).await;
    assert_refused(
        &create(r#"{"max.poll.records":5}"#).await,
        "422",
        "`max.poll.records`",
    );
    assert_refused(
        &create(r#"{"auto.offset.reset":"smallest"}"#).await,
        "42204",
        "auto.offset.reset",
    );
    assert_eq!(create("").await.status, 200);
}

#[tokio::test]
async fn a_topic_pattern_has_javas_syntax() {
    let Scene { http, .. } = &scene();
    create_topic(http, "a.b", 1).await;
    produce(http, "a.b", 0..1, 1).await;
    let path = instance(
        http,
        "g",
        json!({"format": "json", "auto.offset.reset": "earliest"}),
    )
    .await;
    done(
        http,
        "POST",
        &format!("{path}/subscription"),
        json!({"topic_pattern": r"\Qa.\E\p{Lower}"}),
    )
    .await;
    eventually(async || fetch(http, &path, "").await[0]["topic"] == "a.b").await;
}
