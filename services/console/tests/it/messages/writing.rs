//! Producing, producing again, and redriving dead letters.

use super::*;

#[tokio::test]
async fn what_is_typed_is_written_as_planned_or_not_at_all() {
    let scene = Scene::start(&[("t", 2)], &[]).await;
    scene
        .register(
            "t-value",
            json!({"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}]}),
        )
        .await;
    let input = |encoding: &str, text: &str| json!({"encoding": encoding, "text": text});
    let by_schema =
        json!({"encoding": "schema", "subject": "t-value", "text": "{\"id\": 9223372036854775807}"});
    let mut records = json!([
        {"key": input("hex", "00 fF"), "value": by_schema, "partition": 1},
        {"key": input("base64", "YQ"), "headers": [{"name": "h", "value": input("text", "it's")}], "partition": 1},
    ]);
    let plan = scene.ask("t/produce/plan", json!({"records": records})).await;
    assert_eq!(plan["targets"], json!([{"topic": "t", "records": 2}]));
    assert!(
        plan["command"]
            .as_str()
            .unwrap()
            .contains(r#""key":"a","partition":1,"value":null}"#)
    );
    let account = scene.ask("t/produce", json!({"records": records})).await;
    assert_eq!(
        (&account["written"], &account["last"]["offset"]),
        (&plan["targets"], &json!(1))
    );
    let first = scene.ask("t/at/1/0", Value::Null).await;
    assert_eq!(
        (&first["key"]["hex"], &first["value"]["format"]),
        (&json!("00ff"), &json!("avro"))
    );
    assert_eq!(first["value"]["text"], "{\"id\":9223372036854775807}");
    assert!(first["value"]["schema"].as_str().unwrap().contains("long"));
    assert_eq!(scene.ask("t/subjects", Value::Null).await, json!(["t-value"]));

    records[1]["value"] = input("json", "{");
    assert!(
        scene
            .refused("t/produce", json!({"records": records}))
            .await
            .starts_with("record 2: value: invalid JSON")
    );
    assert!(
        scene
            .refused("t/produce", json!({"records": vec![json!({}); 10_001]}))
            .await
            .contains("at most")
    );
    scene.refused("absent/produce", json!({"records": [{}]})).await;

    let again = json!({"target": "t", "wanted": {"places": "1:0"}});
    let plan = scene.ask("t/copy/plan", again.clone()).await;
    assert!(
        plan["command"]
            .as_str()
            .unwrap()
            .starts_with("gracchus consume -p 1 --offset 0 -n 1 ")
    );
    scene.copy("t", again, &plan).await;
    let raw = scene.raw("t").await;
    assert_eq!(
        (raw.len(), &raw[2].key, &raw[2].value),
        (3, &raw[0].key, &raw[0].value)
    );
}

fn letters() -> Vec<ProducerRecord> {
    let letter = |value: &str, headers: &[(&str, &[u8])]| with_headers(record("dead", 0, value), headers);
    let shared = |offset: &[u8]| ProducerRecord {
        value: None,
        ..letter(
            "",
            &[
                ("__dlq.errors.topic", b"b"),
                ("__dlq.errors.partition", b"0"),
                ("__dlq.errors.offset", offset),
            ],
        )
    };
    let connect = letter(
        "connect",
        &[
            ("trace", b"7"),
            ("__connect.errors.topic", b"a"),
            ("__connect.errors.partition", b"0"),
        ],
    );
    let spring: [(&str, &[u8]); 3] = [
        ("kafka_dlt-original-topic", b"a"),
        ("kafka_dlt-original-partition", &[0, 0, 0, 1]),
        ("kafka_dlt-original-topic", b"retry"),
    ];
    vec![
        connect,
        letter("spring", &spring),
        letter(
            "streams",
            &[
                ("__streams.errors.topic", b"b"),
                ("__streams.errors.partition", b"1"),
            ],
        ),
        letter("stray", &[]),
        letter("lost", &[("__connect.errors.topic", b"absent")]),
        shared(b"99"),
        letter("unwanted", &[("__connect.errors.topic", b"a")]),
        shared(b"0"),
    ]
}

#[tokio::test]
async fn dead_letters_go_back_to_where_they_came_from_and_no_more_than_were_planned() {
    let scene = Scene::start(&[("dead", 1), ("a", 2), ("b", 2)], &[]).await;
    scene
        .write([with_headers(record("b", 0, "given up"), &[("own", b"1")])])
        .await;
    scene.write(letters()).await;
    let copying = json!({"wanted": {"cel": "value != 'unwanted'"}});
    let plan = scene.ask("dead/copy/plan", copying.clone()).await;
    assert_eq!(
        plan["targets"],
        json!([{"topic": "a", "records": 2}, {"topic": "b", "records": 2}])
    );
    assert_eq!(
        (&plan["without_origin"], plan["skipped"].as_array().unwrap().len()),
        (&json!(1), 2)
    );
    assert_eq!(plan["ranges"], json!([{"partition": 0, "from": 0, "to": 8}]));
    scene.write(letters().into_iter().take(1)).await;
    let account = scene.copy("dead", copying.clone(), &plan).await;
    assert_eq!(
        (&account["written"], &account["failure"], &account["rest"]),
        (&plan["targets"], &Value::Null, &json!([]))
    );
    let mut arrived = scene.raw("a").await;
    arrived.extend(scene.raw("b").await);
    let told = |it: &ConsumerRecord| {
        format!(
            "{} {:?} {}",
            it.partition,
            it.value.clone().unwrap(),
            it.headers.len()
        )
    };
    let wanted = [
        "a-0 b\"connect\" 1",
        "a-1 b\"spring\" 0",
        "b-0 b\"given up\" 1",
        "b-0 b\"given up\" 1",
        "b-1 b\"streams\" 0",
    ];
    assert_eq!(arrived.iter().map(told).collect::<Vec<_>>(), wanted);

    let smaller = json!({"ranges": plan["ranges"], "targets": [{"topic": "a", "records": 1}]});
    let account = scene.copy("dead", copying.clone(), &smaller).await;
    assert_eq!(
        (&account["written"], &account["unwritten"][0]["offset"]),
        (&smaller["targets"], &json!(1))
    );
    assert!(scene.refused("dead/copy", copying).await.contains("plan first"));
}

#[tokio::test]
async fn a_copy_that_fails_half_way_accounts_for_every_record() {
    let scene = Scene::start(&[("t", 1)], &[]).await;
    scene.create("narrow", 1, &[("max.message.bytes", "50000")]).await;
    scene
        .write((0..4000).map(|n| record("t", 0, vec![b'x'; if n == 1500 { 60_000 } else { 1 }])))
        .await;
    let copying = json!({"target": "narrow"});
    let plan = scene.ask("t/copy/plan", copying.clone()).await;
    let account = scene.copy("t", copying, &plan).await;
    let (written, unwritten) = (
        account["written"][0]["records"].as_u64().unwrap(),
        account["unwritten"].as_array().unwrap(),
    );
    let rest = &account["rest"][0];
    assert!(
        account["failure"].is_string()
            && unwritten
                .iter()
                .any(|it| it["offset"] == 1500 && it["unsure"] == false)
    );
    assert_eq!(
        (written + unwritten.len() as u64, &rest["to"]),
        (rest["from"].as_u64().unwrap(), &json!(4000))
    );
    assert_eq!(scene.raw("narrow").await.len() as u64, written);
}
