//! The REST API of one node.

use serde_json::json;
use test_cluster::TestCluster;

use crate::bench::{node, record, referrer, with};

#[tokio::test]
async fn versions_are_registered_found_and_deleted_in_two_steps() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    assert_eq!(it.ask("GET /subjects").await, json!([]));
    for (subject, fields, id) in [("a", "x", 1), ("a", "x y?", 2), ("a", "x", 1), ("b%2Fc", "x", 1)] {
        assert_eq!(it.register(subject, record(fields)).await, id);
    }
    assert_eq!(it.register("a", record("x z")).await, "E40901");
    assert_eq!(it.register("a", json!({"schema": "{"})).await, "E42201");
    assert_eq!(it.register("a%00", record("x")).await, "E42208");
    assert_eq!(it.send("POST /subjects/a", record("x y?")).await["version"], 2);
    assert_eq!(it.send("POST /subjects/a", record("q")).await, "E40403");
    assert_eq!(it.ask("GET /subjects/a/versions/-1").await["id"], 2);
    assert_eq!(it.ask("GET /schemas/ids/1/schema").await["name"], "R");
    assert_eq!(
        it.ask("GET /schemas?latestOnly=true&limit=1").await[0]["version"],
        2
    );
    it.answers(&[
        ("GET /subjects/?offset=1", json!(["b/c"])),
        ("GET /schemas/ids/1/subjects", json!(["a", "b/c"])),
        ("GET /schemas/ids/3", json!("E40403")),
        ("GET /subjects/a/versions/0", json!("E42202")),
        ("GET /subjects/a/versions/3", json!("E40402")),
        ("PUT /subjects", json!("E405")),
        ("DELETE /subjects/a/versions/2?permanent=true", json!("E40407")),
        ("DELETE /subjects/a/versions/latest", json!(2)),
        ("DELETE /subjects/a/versions/2", json!("E40406")),
        ("GET /subjects/a/versions?deletedOnly=true", json!([2])),
        ("GET /schemas/ids/2/versions", json!([])),
        ("DELETE /subjects/a?permanent=true", json!("E40405")),
        ("DELETE /subjects/a", json!([1])),
        ("DELETE /subjects/a", json!("E40404")),
        ("GET /subjects/a/versions", json!("E40401")),
        ("GET /subjects?deletedOnly=true", json!(["a"])),
        ("GET /subjects?deleted=true&subjectPrefix=b", json!(["b/c"])),
    ])
    .await;
    // It comes back under its id, as a new version.
    assert_eq!(it.register("a", record("x y?")).await, 2);
    it.answers(&[
        ("GET /subjects/a/versions?deletedAsNegative=true", json!([-1, 3])),
        ("DELETE /subjects/a", json!([3])),
        ("DELETE /subjects/a?permanent=true", json!([1, 3])),
        ("GET /schemas/ids/2", json!("E40403")),
    ])
    .await;
    assert_eq!(it.register("a", record("new")).await, 3);
}

#[tokio::test]
async fn each_level_looks_in_its_direction_and_as_far_as_it_says() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    it.send("PUT /config", json!({"compatibility": "none"})).await;
    it.register("s", record("old")).await;
    it.register("s", record("old? a b?")).await;
    let offers = ["old? a? b?", "old? b?", "old? a b", "old? a b?"];
    for (level, wanted) in [
        ("NONE", [true, true, true, true]),
        ("BACKWARD", [true, true, true, true]),
        ("BACKWARD_TRANSITIVE", [true, true, false, false]),
        ("FORWARD", [true, false, true, true]),
        ("FULL_TRANSITIVE", [true, false, false, false]),
    ] {
        let set = json!({"compatibility": level});
        assert_eq!(it.send("PUT /config/s", set.clone()).await, set);
        for (offer, wanted) in offers.into_iter().zip(wanted) {
            let verdict = it
                .send("POST /compatibility/subjects/s/versions", record(offer))
                .await;
            assert_eq!(verdict, json!({"is_compatible": wanted}), "{level}: {offer}");
        }
    }
    for (level, wanted) in [("FULL", true), ("FORWARD_TRANSITIVE", false)] {
        it.send("PUT /config/s", json!({"compatibility": level})).await;
        let verdict = it
            .send(
                "POST /compatibility/subjects/s/versions?verbose=true",
                record("a"),
            )
            .await;
        assert_eq!(verdict["messages"] == json!([]), wanted, "{level}: {verdict}");
    }
    assert_eq!(
        it.send("PUT /config", json!({"compatibility": "most"})).await,
        "E42203"
    );
    it.send("PUT /config/t", json!({"alias": "s"})).await;
    it.answers(&[
        ("GET /subjects/t/versions", json!([1, 2])),
        (
            "GET /config/t",
            json!({"alias": "s", "compatibilityLevel": "NONE"}),
        ),
        (
            "DELETE /config/s",
            json!({"compatibilityLevel": "FORWARD_TRANSITIVE"}),
        ),
        ("GET /config/s", json!("E40408")),
        (
            "GET /config/s?defaultToGlobal=true",
            json!({"compatibilityLevel": "NONE"}),
        ),
    ])
    .await;
}

#[tokio::test]
async fn what_is_referred_to_stays_and_contexts_count_their_own_ids() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    assert_eq!(it.register("outer", referrer("inner", 1)).await, "E42201");
    it.register("inner", record("x")).await;
    assert_eq!(it.register("outer", referrer("inner", -1)).await, 2);
    assert_eq!(it.register(":.c:outer", referrer("inner", 1)).await, "E42201");
    assert_eq!(
        it.send("POST /contexts/.c/subjects/inner/versions", record("y"))
            .await["id"],
        1
    );
    assert_eq!(it.register(":.c:outer", referrer("inner", 1)).await, 2);
    assert_eq!(it.ask("GET /schemas/ids/2").await["references"][0]["version"], 1);
    assert_eq!(
        it.ask("GET /schemas/ids/1/schema?subject=:.c:").await["fields"][0]["name"],
        "y"
    );
    it.answers(&[
        ("GET /contexts", json!([".", ".c"])),
        ("GET /contexts/.c/subjects", json!([":.c:inner", ":.c:outer"])),
        ("GET /subjects?subjectPrefix=:*:in", json!([":.c:inner", "inner"])),
        ("DELETE /contexts/.c", json!("E42211")),
        ("GET /subjects/inner/versions/1/referencedby", json!([2])),
        ("DELETE /subjects/inner/versions/1", json!("E42206")),
        ("DELETE /subjects/outer", json!([1])),
        ("DELETE /subjects/inner", json!([1])),
        ("DELETE /subjects/inner?permanent=true", json!("E42206")),
    ])
    .await;
    assert_eq!(it.register("third", referrer("inner", 1)).await, "E42201");
}

#[tokio::test]
async fn modes_say_what_may_be_written() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    let mode = async |path: &str, mode| it.send(&format!("PUT /mode{path}"), json!({"mode": mode})).await;
    let imported =
        |fields, id, version| with(with(record(fields), "id", json!(id)), "version", json!(version));
    it.register("a", record("x")).await;
    assert_eq!(it.register("b", imported("y", 9, 4)).await, "E42205");
    assert_eq!(mode("", "IMPORT").await, "E42205");
    assert_eq!(mode("", "SOME").await, "E42204");
    mode("?force=true", "IMPORT").await;
    for (body, wanted) in [
        (imported("y", 9, 4), json!(9)),
        (imported("y", 9, 4), json!(9)),
        (imported("z", 7, 2), json!(7)),
        (imported("z", 1, 5), json!("E42205")),
        (imported("q", 8, 4), json!("E42205")),
        (record("q"), json!("E42205")),
    ] {
        assert_eq!(it.register("b", body).await, wanted);
    }
    mode("", "READONLY").await;
    assert_eq!(it.register("a", record("x")).await, 1);
    assert_eq!(it.register("a", record("x y?")).await, "E42205");
    assert_eq!(it.ask("GET /mode/a").await, "E40409");
    mode("/a", "READWRITE").await;
    assert_eq!(it.register("a", record("x y?")).await, 10);
    mode("", "READONLY_OVERRIDE").await;
    assert_eq!(it.ask("DELETE /subjects/a").await, "E42205");
}

#[tokio::test]
async fn metadata_is_inherited_and_requests_are_bounded() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    let rules = json!({"domainRules": [{"name": "r", "type": "CEL", "disabled": false}]});
    it.send(
        "PUT /config",
        json!({"overrideMetadata": {"properties": {"by": "us"}}}),
    )
    .await;
    let first = with(
        with(record("x"), "metadata", json!({"properties": {"a": "1"}})),
        "ruleSet",
        rules.clone(),
    );
    for (body, id) in [
        (first.clone(), 1),
        (first, 1),
        (record("x y?"), 2),
        (record("x y?"), 2),
    ] {
        assert_eq!(it.register("s", body).await, id);
    }
    let latest = it
        .ask("GET /subjects/s/metadata?key=a&value=1&key=by&value=us")
        .await;
    assert_eq!((&latest["version"], &latest["ruleSet"]), (&json!(2), &rules));
    let large =
        |bytes| json!({"schemaType": "JSON", "schema": json!({"title": "x".repeat(bytes)}).to_string()});
    assert_eq!(it.register("large", large(1_100_000)).await, "E42209");
    assert_eq!(it.register("large", large(900_000)).await, 3);
    assert_eq!(
        it.register("deep", json!({"schema": "[".repeat(100_000)})).await,
        "E42201"
    );
    let form = it
        .served
        .send("POST", "/subjects/s", &[("content-type", "text/plain")], "{}")
        .await;
    assert_eq!(form.status, 415);
    assert_eq!(
        form.header("content-type"),
        "application/vnd.schemaregistry.v1+json"
    );
}
