//! Records in, by v2 and by v3.

use super::*;

const AVRO: &str =
    r#"{"type":"record","name":"U","namespace":"n","fields":[{"name":"name","type":["null","string"]}]}"#;

async fn stream(http: &Served, topic: &str, body: String) -> Vec<Value> {
    let path = format!("{V3}/topics/{topic}/records");
    let answer = http
        .send("POST", &path, &[("content-type", "application/json")], body)
        .await;
    answer
        .text()
        .lines()
        .map(|it| serde_json::from_str(it).unwrap())
        .collect()
}

#[tokio::test]
async fn what_is_produced_in_each_format_is_consumed_in_it() {
    let Scene { http, .. } = &scene();
    let proto = r#"syntax = "proto3"; message U { string name = 1; }"#;
    for (format, schema, value) in [
        ("binary", None, json!("AP8=")),
        ("json", None, json!({"a": [1, null]})),
        ("avro", Some(AVRO), json!({"name": {"string": "x"}})),
        ("jsonschema", Some(r#"{"type":"object"}"#), json!({"name": "x"})),
        ("protobuf", Some(proto), json!({"name": "x"})),
    ] {
        let body = json!({"value_schema": schema, "records": [{"value": value}]});
        let first = produce_as(http, format, format, body).await.json();
        let id = &first["value_schema_id"];
        assert_eq!(
            (id.is_i64(), &first["offsets"][0]["offset"]),
            (schema.is_some(), &json!(0)),
            "{first}"
        );
        let body = json!({"key_schema_id": id, "records": [{"key": value, "value": null}]});
        assert_eq!(
            produce_as(http, format, format, body).await.json()["key_schema_id"],
            *id
        );
        let reader = subscribed(http, format, format, format).await;
        let expected = json!([
            {"topic": format, "partition": 0, "offset": 0, "key": null, "value": value},
            {"topic": format, "partition": 0, "offset": 1, "key": value, "value": null},
        ]);
        assert_eq!(fetch(http, &reader, "").await, expected);
    }
}

#[tokio::test]
async fn a_request_with_a_wrong_record_writes_none_and_a_refused_record_has_its_own_outcome() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 1).await;
    for (format, body, expected) in [
        (
            "binary",
            json!({"records": [{"value": "AA=="}, {"value": "$"}]}),
            400,
        ),
        (
            "json",
            json!({"records": [{"value": 1}, {"value": 1, "partition": 1}]}),
            40402,
        ),
        ("json", json!({"records": []}), 422),
        ("avro", json!({"records": [{"key": 1}]}), 42201),
        ("avro", json!({"records": [{"value": 1}]}), 42202),
        (
            "avro",
            json!({"value_schema": "\"int\"", "records": [{"value": 1}, {"value": "x"}]}),
            42203,
        ),
        (
            "avro",
            json!({"value_schema": "{", "records": [{"value": 1}]}),
            42205,
        ),
        (
            "protobuf",
            json!({"value_schema_id": 1, "records": [{"value": {}}]}),
            42205,
        ),
    ] {
        assert_eq!(
            code(&produce_as(http, format, "t", body.clone()).await),
            expected,
            "{body}"
        );
    }
    let form = http.send(
        "POST",
        "/topics/t",
        &[("content-type", "text/plain")],
        r#"{"records":[{}]}"#,
    );
    assert_eq!(code(&form.await), 415);
    assert_eq!(get(http, "/topics/t/partitions/0/offsets").await["end_offset"], 0);
    let body = json!({"records": [{"value": "x".repeat(2 << 20)}, {"value": 1}]});
    let answer = produce_as(http, "json", "t/partitions/0", body).await;
    assert_eq!(answer.header("content-type"), "application/vnd.kafka.v2+json");
    assert_eq!(
        column(&answer.json()["offsets"], "error_code"),
        [json!(50002), Value::Null]
    );
}

#[tokio::test]
async fn nothing_is_acknowledged_without_enough_replicas_in_sync() {
    let mut scene = scene_with(2, &[], Limits::default());
    let configs = json!([{"name": "min.insync.replicas", "value": 2}]);
    let topic = json!({"topic_name": "t", "replicas_assignments": {"0": [1, 2]}, "configs": configs});
    done(&scene.http, "POST", &format!("{V3}/topics"), topic).await;
    produce(&scene.http, "t", 0..1, 1).await;
    scene.nodes.stop_broker(2).unwrap();
    let (http, nodes) = (&scene.http, &mut scene.nodes);
    let mut waiting = std::pin::pin!(produce(http, "t", 1..2, 1));
    assert!(
        tokio::time::timeout(Duration::from_millis(700), &mut waiting)
            .await
            .is_err()
    );
    nodes.start_broker(2).unwrap();
    waiting.await;
    assert_eq!(get(http, "/topics/t/partitions/0/offsets").await["end_offset"], 2);
}

#[tokio::test]
async fn each_record_of_a_stream_is_answered_before_the_next_is_sent() {
    let Scene { http, .. } = &scene();
    let headers = "content-type: application/json\r\ntransfer-encoding: chunked\r\n";
    let mut socket = begin(http, &format!("POST {V3}/topics/t/records"), headers).await;
    for (chunk, answer) in [
        (
            r#"{"value":{"type":"STRING","data":"}"}} {"value":{"type":"BIN"#,
            r#""offset":0"#,
        ),
        (r#"ARY","data":"$"}}"#, r#""error_code":400"#),
        (r#"{"partition_id":7}"#, r#""error_code":40403"#),
        ("{}", r#""offset":1"#),
        ("[", "send a sequence of JSON objects"),
    ] {
        socket
            .write_all(format!("{:x}\r\n{chunk}\r\n", chunk.len()).as_bytes())
            .await
            .unwrap();
        read_until(&mut socket, answer).await;
    }
    let many = stream(http, "t", "{}".repeat(1000) + "{").await;
    assert!(
        many.iter()
            .take(1000)
            .zip(2..)
            .all(|(it, offset)| it["offset"] == offset)
    );
    assert_eq!(many[1000]["error_code"], 400);
}

#[tokio::test]
async fn a_record_of_v3_has_headers_and_a_time_and_its_json_stays_as_written() {
    let Scene { http, .. } = &scene();
    let record = r#"{"headers":[{"name":"h","value":"YQ=="},{"name":"n"}],"timestamp":"NOW"}"#;
    let now = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() - 5).unwrap();
    let record = record.replace("NOW", &now.to_string());
    let json = r#"{"value":{"type":"JSON","data":{"z": 12345678901234567890123, "a": 1.10}}}"#;
    let answers = stream(http, "t", record + json).await;
    assert_eq!(answers[0]["timestamp"], now.to_string());
    let mut events = http.events("/topics/t/events?from=beginning").await;
    events.next().await;
    let first = events.next().await.unwrap().json();
    assert_eq!(column(&first["headers"], "value"), [json!("a"), Value::Null]);
    assert_eq!(first["timestamp"], now.as_millisecond());
    assert!(
        events
            .next()
            .await
            .unwrap()
            .data
            .contains(r#"{"z":12345678901234567890123,"a":1.10}"#)
    );
    let entries = json!([{"id": "a"}, {"id": "b", "key": {"type": "STRING", "data": 1}}]);
    let path = format!("{V3}/topics/t/records:batch");
    let batch = done(http, "POST", &path, json!({"entries": entries})).await;
    assert_eq!(
        (
            column(&batch["successes"], "id"),
            column(&batch["failures"], "id")
        ),
        (vec![json!("a")], vec![json!("b")])
    );
    assert_eq!(
        refused(
            http,
            "POST",
            &path,
            json!({"entries": [{"id": "a"}, {"id": "a"}]})
        )
        .await,
        42208
    );
}

#[tokio::test]
async fn a_schema_of_v3_is_named_by_text_id_version_or_not_at_all() {
    let Scene { http, .. } = &scene();
    let ways = [
        json!({"type": "AVRO", "schema": AVRO}),
        json!({"schema_id": 1}),
        json!({"schema_version": 1}),
        json!({}),
        json!({"type": "AVRO", "schema": AVRO, "subject_name_strategy": "TOPIC_RECORD_NAME"}),
        json!({"schema_id": 1, "subject": "other"}),
    ];
    let records = ways.map(|mut it| {
        it["data"] = json!({"name": null});
        json!({"value": it}).to_string()
    });
    let answers = stream(http, "t", records.concat()).await;
    for (answer, subject) in answers
        .iter()
        .zip(["t-value", "t-value", "t-value", "t-value", "t-n.U"])
    {
        let expected =
            json!({"type": "AVRO", "size": 6, "subject": subject, "schema_id": 1, "schema_version": 1});
        assert_eq!(answer["value"], expected, "{answer}");
    }
    assert_eq!(answers[5]["error_code"], 42205);
    let mut events = http.events("/topics/t/events?from=0").await;
    events.next().await;
    assert_eq!(events.next().await.unwrap().json()["value_format"], "avro");
}

#[tokio::test]
async fn a_producer_is_shared_until_it_has_seen_many_topics_or_was_idle() {
    for (idle, others, producers) in [(300_000, 2, 1), (300_000, 256, 2), (1, 0, 2)] {
        let limits = Limits {
            idle: Duration::from_millis(idle),
            ..Limits::default()
        };
        let Scene { http, nodes } = &scene_with(1, &[], limits);
        produce(http, "t", 0..1, 1).await;
        for other in 0..others {
            let answer = produce_as(http, "json", &format!("no!{other}"), json!({"records": [{}]})).await;
            assert_eq!(code(&answer), 40002);
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        produce(http, "t", 1..2, 1).await;
        let client = client::Client::of(&nodes.bootstrap_servers()).unwrap();
        let seen = client
            .describe_producers(&[client::TopicPartition::new("t", 0)], None)
            .await;
        assert_eq!(seen.unwrap().len(), producers);
    }
}

#[tokio::test]
async fn records_are_encoded_in_turns_and_none_unfolds_without_bound() {
    let Scene { http, nodes: _nodes } = scene();
    create_topic(&http, "t", 1).await;
    let heavy = json!({"value_schema": "{}", "records": [{"value": vec![json!({"": 0}); 100_000]}]});
    assert_eq!(code(&produce_as(&http, "jsonschema", "t", heavy).await), 42203);

    // Each `{}` is 2^16 nulls and no byte: all would take many minutes.
    let mut schema =
        json!({"type": "record", "name": "R0", "fields": [{"name": "a", "type": "null", "default": null}]});
    for level in 1..=16 {
        let fields = json!([{"name": "a", "type": schema, "default": {}}, {"name": "b", "type": format!("R{}", level - 1), "default": {}}]);
        schema = json!({"type": "record", "name": format!("R{level}"), "fields": fields});
    }
    let body = |count: usize| json!({"value_schema": schema.to_string(), "records": vec![json!({"value": {}}); count]});
    create_topic(&http, "u", 1).await;
    assert_eq!(produce_as(&http, "avro", "u", body(1)).await.status, 200);
    let (slow, mut sockets) = (body(20_000).to_string(), Vec::new());
    for _ in 0..4 {
        let headers = format!(
            "content-type: application/vnd.kafka.avro.v2+json\r\ncontent-length: {}\r\n",
            slow.len()
        );
        let mut socket = begin(&http, "POST /topics/u", &headers).await;
        socket.write_all(slow.as_bytes()).await.unwrap();
        sockets.push(socket);
    }
    for _ in 0..3 {
        assert_eq!(produce_as(&http, "avro", "u", body(1)).await.status, 200);
    }
}
