//! A plan is not applied once what it showed has changed.

use super::*;

const STALE: &str = "since the plan";

fn retention(value: &str) -> Value {
    let owner = json!({ "kind": "topic", "name": "t" });
    json!({ "kind": "alter_settings", "owner": owner, "settings": { "retention.ms": value } })
}

#[tokio::test]
async fn a_plan_for_a_deleted_topic_is_not_applied_to_its_successor() {
    let (_nodes, served, _) = open(2);
    let shape = json!({ "partitions": 1, "replication_factor": 1 });
    create(&served, "t", shape.clone()).await;
    let moves = json!([{ "topic": "t", "partition": 0, "replicas": [1, 2] }]);
    let mut plans = Vec::new();
    for wanted in [
        reset("g", "t", json!({ "kind": "latest" })),
        retention("7"),
        json!({ "kind": "add_partitions", "topic": "t", "partitions": 2 }),
        json!({ "kind": "move_replicas", "moves": moves }),
    ] {
        plans.push(plan(&served, wanted).await);
    }
    change(&served, json!({ "kind": "delete_topics", "topics": ["t"] })).await;
    seen(&served, "/api/topics", "/topics", json!([])).await;
    create(&served, "t", shape).await;
    for plan in plans {
        refused(&served, "/api/apply", plan["change"].clone(), STALE).await;
    }
}

#[tokio::test]
async fn the_first_reset_after_a_topic_was_recreated_succeeds() {
    let (_nodes, served, client) = open(1);
    // By another client, so that the console's keeps its metadata.
    for records in [1, 2] {
        write(&Client::new(client.config().clone()).unwrap(), "t", records).await;
        let planned = change(&served, reset("g", "t", json!({ "kind": "latest" }))).await;
        assert_eq!(planned["offsets"][0]["offset"], records);
        client.delete_topics(&["t".to_owned()]).await.unwrap();
        until(&served, "/api/plan", retention("7"), |it| it["title"].is_null()).await;
    }
}

#[tokio::test]
async fn a_plan_is_not_applied_over_values_that_it_did_not_show() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({})).await;
    write(&client, "t", 5).await;
    let offset = |offset: i64| reset("g", "t", json!({ "kind": "offset", "offset": offset }));
    let quota = |rate: i64| json!({ "kind": "alter_quota", "entity": { "user": "ann" }, "values": { "producer_byte_rate": rate } });
    let level = |level: &str| json!({ "kind": "set_compatibility", "level": level });
    let forget = json!({ "kind": "delete_offsets", "group": "g", "topics": ["t"] });
    for (planned, meanwhile) in [
        (offset(1), offset(2)),
        (forget, offset(3)),
        (retention("700000000"), retention("800000000")),
        (quota(1024), quota(2048)),
        (level("NONE"), level("FULL")),
    ] {
        let stale = plan(&served, planned.clone()).await;
        change(&served, meanwhile).await;
        let shown = |plan: &Value| [plan["steps"].clone(), plan["offsets"].clone()];
        until(&served, "/api/plan", planned, |it| shown(it) != shown(&stale)).await;
        refused(&served, "/api/apply", stale["change"].clone(), STALE).await;
    }
    let without_a_plan = json!({ "change": retention("700000000") });
    apply(&served, &without_a_plan).await;
}
