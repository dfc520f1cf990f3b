//! A plan changes nothing, and what is applied is what it showed.

use super::*;

const END: &str = "/topic/partitions/0/end";
const START: &str = "/topic/partitions/0/start";

#[tokio::test]
async fn a_topic_is_cloned_grown_emptied_and_deleted_as_planned() {
    let (_nodes, served, client) = open(1);
    plan(&served, json!({ "kind": "create_topic", "topic": "planned" })).await;
    refused(
        &served,
        "/api/plan",
        json!({ "kind": "create_topic", "topic": "t", "replication_factor": 2 }),
        "topic t",
    )
    .await;
    create(
        &served,
        "t",
        json!({ "partitions": 2, "settings": { "cleanup.policy": "compact" } }),
    )
    .await;
    change(
        &served,
        json!({ "kind": "clone_topic", "from": "t", "topic": "u" }),
    )
    .await;
    seen(
        &served,
        "/api/topic?name=u",
        "/topic/settings/cleanup.policy",
        json!("compact"),
    )
    .await;
    seen(&served, "/api/topics", "/topics", json!(["t", "u"])).await;
    let grown = change(
        &served,
        json!({ "kind": "add_partitions", "topic": "u", "partitions": 3 }),
    )
    .await;
    assert_eq!(
        grown["steps"],
        json!([{ "what": "partitions", "before": "2", "after": "3" }])
    );
    seen(&served, "/api/topic?name=u", "/topic/partitions/2/end", json!(0)).await;

    write(&client, "t", 3).await;
    refused(
        &served,
        "/api/plan",
        json!({ "kind": "empty_topic", "topic": "t", "partitions": [0] }),
        "purge all",
    )
    .await;
    let emptying = plan(&served, json!({ "kind": "empty_topic", "topic": "t" })).await;
    write(&client, "t", 1).await;
    apply(&served, &emptying).await;
    let page = seen(
        &served,
        "/api/topic?name=t",
        "/topic/settings/cleanup.policy",
        json!("compact"),
    )
    .await;
    assert_eq!(
        (page.pointer(START), page.pointer(END)),
        (Some(&json!(3)), Some(&json!(4)))
    );

    let deleting = json!({ "kind": "delete_topics", "topics": ["u", "t"] });
    refused(&served, "/api/apply", deleting.clone(), "plan it").await;
    let deleted = change(&served, deleting).await;
    assert_eq!(deleted["is_destructive"], true);
    seen(&served, "/api/topics", "/topics", json!([])).await;
    create(&served, "t", json!({})).await;
    create(&served, "u", json!({})).await;
    refused(&served, "/api/apply", deleted["change"].clone(), "re-created").await;
    refused(&served, "/api/apply", emptying["change"].clone(), "re-created").await;
}

#[tokio::test]
async fn a_group_goes_where_its_plan_said() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({})).await;
    write(&client, "t", 5).await;
    for (to, offset) in [
        (json!({ "kind": "offset", "offset": 99 }), 5),
        (json!({ "kind": "shift", "by": -2 }), 3),
        (json!({ "kind": "time", "ms": 1 }), 0),
    ] {
        assert_eq!(
            change(&served, reset("g", "t", to)).await["offsets"][0]["offset"],
            offset
        );
        seen(
            &served,
            "/api/group?name=g",
            "/partitions/0/offset",
            json!(offset),
        )
        .await;
    }
    let skipping = plan(&served, reset("g", "t", json!({ "kind": "latest" }))).await;
    assert_eq!(
        skipping["offsets"],
        json!([{ "topic": "t", "partition": 0, "before": 0, "offset": 5, "lag_before": 5, "lag": 0 }])
    );
    write(&client, "t", 2).await;
    apply(&served, &skipping).await;
    seen(&served, "/api/group?name=g", "/lag", json!(2)).await;
    change(
        &served,
        json!({ "kind": "delete_offsets", "group": "g", "topics": ["t"] }),
    )
    .await;
    seen(&served, "/api/group?name=g", "/partitions/0", Value::Null).await;
    change(&served, reset("g", "t", json!({ "kind": "earliest" }))).await;
    change(&served, json!({ "kind": "delete_groups", "groups": ["g"] })).await;
    seen(&served, "/api/groups", "", json!([])).await;

    let producer = Producer::new(client, ProducerConfig::default().transactional_id("x"));
    producer.init_transactions().await.unwrap();
    producer.begin_transaction().unwrap();
    write_by(&producer, "t", 1).await;
    let page = seen(&served, "/api/transactions", "/transactions/0/open", json!(true)).await;
    assert_eq!((&page["hanging"], &page["left_out"]), (&json!([]), &json!([])));
    let abort = json!({ "kind": "abort_hanging", "topic": "t", "partition": 0, "start_offset": 7 });
    refused(&served, "/api/apply", abort, "not hanging").await;
    change(&served, json!({ "kind": "end_transaction", "id": "x" })).await;
    seen(&served, "/api/transactions", "/transactions/0/open", json!(false)).await;
}

#[tokio::test]
async fn settings_users_and_quotas_are_changed_and_no_secret_comes_back() {
    let (_nodes, served, _) = open(1);
    create(&served, "t", json!({})).await;
    let set = |kind, name, settings| json!({ "kind": "alter_settings", "owner": { "kind": kind, "name": name }, "settings": settings });
    refused(
        &served,
        "/api/plan",
        set("topic", "t", json!({ "retention.ms": "soon" })),
        "retention.ms",
    )
    .await;
    refused(
        &served,
        "/api/plan",
        set("topic", "t", json!({ "retention": null })),
        "unknown configuration key",
    )
    .await;
    assert_eq!(
        change(&served, set("topic", "t", json!({ "retention.ms": "7" }))).await["is_destructive"],
        true
    );
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/settings/retention.ms",
        json!("7"),
    )
    .await;
    let unset = change(&served, set("topic", "t", json!({ "retention.ms": null }))).await;
    assert_eq!(unset["steps"][0]["after"], "604800000 (default)");
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/settings/retention.ms",
        Value::Null,
    )
    .await;

    let secret = plan(
        &served,
        set("broker", "1", json!({ "plug.in.password": "hunter2" })),
    )
    .await;
    let mut user = plan(
        &served,
        json!({ "kind": "set_user", "user": "ann", "password": "hunter2" }),
    )
    .await;
    for plan in [&secret, &user] {
        assert!(!plan.to_string().contains("hunter2"), "{plan}");
        refused(&served, "/api/apply", plan["change"].clone(), "to the change").await;
    }
    user["change"]["password"] = json!("hunter2");
    apply(&served, &user).await;
    seen(&served, "/api/users", "/1/user", json!("ann")).await;
    change(&served, json!({ "kind": "delete_users", "users": ["ann"] })).await;
    seen(&served, "/api/users", "", json!([])).await;

    let entity = json!({ "user": "ann", "client-id": null });
    let quota =
        |value| json!({ "kind": "alter_quota", "entity": entity, "values": { "producer_byte_rate": value } });
    refused(&served, "/api/plan", quota(json!(0.5)), "whole number").await;
    change(&served, quota(json!(1024))).await;
    seen(
        &served,
        "/api/quotas",
        "",
        json!([{ "entity": entity, "values": { "producer_byte_rate": 1024.0 } }]),
    )
    .await;
    change(&served, quota(Value::Null)).await;
    seen(&served, "/api/quotas", "", json!([])).await;
}

#[tokio::test]
async fn schemas_are_changed_by_plans_alone() {
    let (_nodes, served, _) = open(1);
    let register = |schema: &str| json!({ "kind": "register_schema", "subject": "a/b", "schema_type": "AVRO", "schema": schema });
    refused(&served, "/api/plan", register("{"), "").await;
    let first = change(&served, register(r#""int""#)).await;
    assert!(
        first["command"]
            .as_str()
            .unwrap()
            .contains("/subjects/a%2Fb/versions -H"),
        "{first}"
    );
    refused(&served, "/api/plan", register(r#""string""#), "incompatible").await;
    refused(
        &served,
        "/api/registry/subjects/a%2Fb/versions",
        json!({ "schema": "\"long\"" }),
        "/api/plan",
    )
    .await;
    let level = change(
        &served,
        json!({ "kind": "set_compatibility", "subject": "a/b", "level": "NONE" }),
    )
    .await;
    assert_eq!(level["steps"][0]["before"], "BACKWARD");
    change(&served, register(r#""string""#)).await;
    seen(
        &served,
        "/api/registry/subjects/a%2Fb/versions",
        "",
        json!([1, 2]),
    )
    .await;
    change(
        &served,
        json!({ "kind": "delete_subject", "subject": "a/b", "version": 1 }),
    )
    .await;
    seen(&served, "/api/registry/subjects/a%2Fb/versions", "", json!([2])).await;
    change(
        &served,
        json!({ "kind": "delete_subject", "subject": "a/b", "permanent": true }),
    )
    .await;
    seen(&served, "/api/registry/subjects?deleted=true", "", json!([])).await;
}

#[tokio::test]
async fn records_are_deleted_before_an_offset() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({ "partitions": 1 })).await;
    write(&client, "t", 5).await;
    let deleting = plan(
        &served,
        json!({ "kind": "empty_topic", "topic": "t", "partitions": [0], "before": 3 }),
    )
    .await;
    assert!(
        deleting["command"].as_str().unwrap().contains("--before 3"),
        "{deleting}"
    );
    apply(&served, &deleting).await;
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/partitions/0/start",
        json!(3),
    )
    .await;
}

#[tokio::test]
async fn a_policy_is_widened_only_where_the_plan_said_so() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({ "partitions": 1 })).await;
    write(&client, "t", 3).await;
    let emptying = plan(&served, json!({ "kind": "empty_topic", "topic": "t" })).await;
    assert!(
        emptying["command"].as_str().unwrap().contains("--before 3"),
        "{emptying}"
    );
    let (owner, settings) = (
        json!({ "kind": "topic", "name": "t" }),
        json!({ "cleanup.policy": "compact" }),
    );
    change(
        &served,
        json!({ "kind": "alter_settings", "owner": owner, "settings": settings }),
    )
    .await;
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/settings/cleanup.policy",
        json!("compact"),
    )
    .await;
    refused(&served, "/api/apply", emptying["change"].clone(), "plan again").await;
    seen(
        &served,
        "/api/topic?name=t",
        "/topic/partitions/0/start",
        json!(0),
    )
    .await;
}
