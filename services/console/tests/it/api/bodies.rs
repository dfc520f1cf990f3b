//! Request bodies that could be misread, and the commands that are offered for a shell.

use super::*;

#[tokio::test]
async fn an_unknown_field_or_a_wrong_shape_is_named_and_nothing_changes() {
    let (_nodes, served, client) = open(1);
    create(&served, "t", json!({})).await;
    write(&client, "t", 2).await;
    for (change, cause) in [
        (
            json!({"kind": "empty_topic", "topic": "t", "partition": 1}),
            "`partition`",
        ),
        (
            json!({"kind": "delete_topics", "topics": ["t"], "dry_run": true}),
            "`dry_run`",
        ),
        (
            json!({"kind": "set_compatibility", "subjects": "s", "level": "NONE"}),
            "`subjects`",
        ),
        (reset("g", "t", json!({"kind": "latest", "by": -1})), "`to.by`"),
        (
            reset("g", "t", json!({"kind": "exact", "offsets": [["t", 0, 1]]})),
            "`to.offsets[0]`",
        ),
    ] {
        refused(&served, "/api/plan", change.clone(), cause).await;
        refused(&served, "/api/apply", change, cause).await;
    }
    for (record, cause) in [
        (json!({"value": {"text": "v"}}), "`encoding`"),
        (json!({"value": []}), "records[0].value"),
        (json!([]), "expected an object"),
    ] {
        refused(
            &served,
            "/api/messages/t/produce",
            json!({"records": [record]}),
            cause,
        )
        .await;
    }
    let extent = served.json("POST", "/api/messages/t/extent", json!({})).await;
    assert_eq!(extent.json()["total"], 2);
}

#[tokio::test]
async fn a_body_in_utf16_is_planned_and_every_command_names_the_cluster() {
    let (nodes, served, client) = open(1);
    create(&served, "t", json!({})).await;
    write(&client, "t", 1).await;
    let option = format!("--bootstrap-server {}", nodes.bootstrap_servers());
    for (path, body, commands) in [
        ("/api/plan", json!({"kind": "delete_topics", "topics": ["t"]}), 1),
        ("/api/messages/t/produce/plan", json!({"records": [{}]}), 1),
        ("/api/messages/t/copy/plan", json!({"target": "t"}), 2),
    ] {
        let saved = Vec::from_iter(
            format!("\u{feff}{body}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes),
        );
        let plan = served
            .send("POST", path, &[("content-type", "application/json")], saved)
            .await
            .text();
        assert_eq!(plan.matches(&option).count(), commands, "{plan}");
        let form = served
            .send("POST", path, &[("content-type", "text/plain")], body.to_string())
            .await;
        assert_eq!(form.status, 415);
    }
    assert_eq!(
        served.json("GET", "/api/sql", Value::Null).await.json()["bootstrap_option"],
        option
    );
}
