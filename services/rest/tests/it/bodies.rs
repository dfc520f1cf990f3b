//! Request bodies as people write them: each is understood as by Confluent's proxy, or refused with its cause.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::*;

/// Sends to `topic` in a format of v2, or by the routes `records` and `records:batch` of v3.
async fn send(http: &Served, way: &str, topic: &str, body: impl Into<Vec<u8>>) -> Answer {
    let (path, media_type) = match way.starts_with("records") {
        true => (
            format!("{V3}/topics/{topic}/{way}"),
            "application/json".to_owned(),
        ),
        false => (
            format!("/topics/{topic}"),
            format!("application/vnd.kafka.{way}.v2+json"),
        ),
    };
    http.send("POST", &path, &[("content-type", &media_type)], body.into())
        .await
}

async fn end_offset(http: &Served) -> Value {
    get(http, "/topics/t/partitions/0/offsets").await["end_offset"].take()
}

/// Sends one record to `t`, and returns it as it was stored, in base64.
async fn stored(http: &Served, way: &str, body: impl Into<Vec<u8>>) -> Value {
    let from = end_offset(http).await;
    let answer = send(http, way, "t", body).await;
    assert!(
        answer.text().contains(&format!("\"offset\":{from},")),
        "{}",
        answer.text()
    );
    let mut events = http
        .events(&format!("/topics/t/events?from={from}&format=binary&limit=1"))
        .await;
    events.next().await;
    events.next().await.unwrap().json()
}

fn base64(text: &str) -> Value {
    (text != "-").then(|| BASE64_STANDARD.encode(text)).into()
}

#[tokio::test]
async fn a_record_of_the_wrong_shape_is_named_and_nothing_is_written() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 1).await;
    let cases = r#"
        json | {"records":[{"value":1},{"key":"k","data":1}]} | 422 | [1]: unknown field `data`
        json | {"records":[{"name":"x"}]} | 422 | `name`
        json | {"records":[{"Key":"k","Value":1}]} | 422 | `Key`
        json | {"records":[{"value":1,"headers":[{"key":"h","value":"dg=="}]}]} | 422 | `headers`
        json | {"records":[{"value":1}],"partition":0} | 422 | `partition`
        json | {"records":[["k",null,0]]} | 422 | expected an object with `key`
        json | {"records":{"value":1}} | 422 | `records`
        json | {"records":[{"partition":0.5}]} | 422 | [0].partition
        json | {"records":[{}]}{"records":[{}]} | 400 | trailing
        json | {"records":[{"value":NaN}]} | 400 | JSON has no NaN
        json | /* a */ {"records":[{}]} | 400 | JSON has no comments
        json |  | 422 | `records`
        binary | {"records":[{"value":"YWJj\nZGVm\n"}]} | 400 | base64
        binary | {"records":[{"value":"hello, world!"}]} | 400 | base64
        records | {"records":[{"value":"x"}]} | 400 | `records`
        records | {"name":"x"} | 400 | `name`
        records | [{}] | 400 | found `[`
        records | {"value":{"type":"TEXT","data":"x"}} | 400 | `TEXT`
        records | {"id":7} | 400 | `id`
        records | {"value":{"type":"JSON","value":1}} | 400 | value: unknown field `value`
        records | {"value":"x"} | 400 | expected an object with `data`
        records | {"value":{"type":"STRING","data":5}} | 400 | string
        records | {"partition":0} | 400 | `partition`
        records | {"headers":[{"name":"h","data":"dg=="}]} | 400 | headers[0]: unknown field `data`
        records | {"timestamp":1612552482000} | 400 | not milliseconds
        records:batch | {"entries":[{"id":"a"},{"id":"b","data":1}]} | 422 | `data`"#;
    for [way, body, code, cause] in table(cases) {
        assert_refused(&send(http, way, "t", body).await, code, cause);
    }
    assert_eq!(end_offset(http).await, 0);
}

#[tokio::test]
async fn a_record_is_stored_with_the_bytes_that_confluent_stores() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 1).await;
    let cases = r#"
        json | {"records":[{"key":"caf\u00e9","value":"café"}]} | "café" | "café"
        json | {"records":[{"key":"a\/b","value":"a\u0026b"}]} | "a/b" | "a&b"
        json | {"records":[{"key":"\ud83d\ude00","value":"😀"}]} | "\uD83D\uDE00" | "\uD83D\uDE00"
        json | {"records":[{"key":{"\u0062": "\u0022 \\u0041\u000a\u001f\\", "a": 2}}]} | {"b":"\" \\u0041\n\u001F\\","a":2} | -
        json | {"records":[{"key":"k","value":null}]} | "k" | -
        json | {"records":[{}]} | - | -
        json | {"records":[{"value":1,"partition":"0"}]} | - | 1
        binary | {"records":[{"key":"","value":"YQ","partition":0.0}]} |  | a
        records | {"partition_id":"0","key":{"type":"JSON","data":"a\/b"}} | "a/b" | -
        records | {"key":{"type":"STRING","data":"x"},"value":{"type":"JSON","data":null}} | x | -"#;
    for [way, body, key, value] in table(cases) {
        let record = stored(http, way, body).await;
        assert_eq!(
            [&record["key"], &record["value"]],
            [&base64(key), &base64(value)],
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_timestamp_is_a_time_or_seconds() {
    let Scene { http, .. } = &scene();
    for (timestamp, time) in [
        (json!("2021-02-05T19:14:42.5Z"), "2021-02-05T19:14:42.5Z"),
        (json!("2021-02-05T19:14:42+01:00"), "2021-02-05T18:14:42Z"),
        (json!(1_612_552_482), "2021-02-05T19:14:42Z"),
        (json!("1612552482.001"), "2021-02-05T19:14:42.001Z"),
    ] {
        let answer = send(http, "records", "t", json!({"timestamp": timestamp}).to_string()).await;
        assert_eq!(answer.json()["timestamp"], time);
    }
}

#[tokio::test]
async fn a_body_may_have_a_byte_order_mark_or_be_utf16() {
    let Scene { http, .. } = &scene();
    create_topic(http, "t", 1).await;
    for (way, body) in [
        ("string", r#"{"records":[{"value":"Zoë"}]}"#),
        ("records", r#"{"value":{"type":"STRING","data":"Zoë"}}"#),
    ] {
        let marked = format!("\u{feff}{body}\r\n");
        for saved in [
            marked.clone().into_bytes(),
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            body.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ] {
            assert_eq!(stored(http, way, saved).await["value"], base64("Zoë"));
        }
        let latin1 = Vec::from_iter(body.chars().map(|it| it as u8));
        assert_refused(&send(http, way, "t", latin1).await, "400", "UTF-8");
    }
}

#[tokio::test]
async fn values_with_a_schema_are_written_and_read_as_by_confluent() {
    let Scene { http, .. } = &scene();
    let cases = r##"
        avro | {"type":"record","name":"R","fields":[{"name":"a","type":"int"}]} | {"a":1.0,"b":2} | {"a":1}
        avro | {"type":"record","name":"R","fields":[{"name":"a","type":"int","default":0}]} | {"A":1} | refused
        avro | "long" | 1e17 | 100000000000000000
        avro | "long" | 1e19 | refused
        avro | "int" | 1.5 | refused
        avro | ["null","string"] | {"string":"x"} | "x"
        avro | ["null",{"type":"map","values":["int"]}] | {"map":{"a":{"int":1}}} | {"a":{"int":1}}
        jsonschema | {"properties":{"a":{"default":1},"b":{"default":2}}} | {"b":null} | {"a":1,"b":null}
        jsonschema | {"items":{"$ref":"#/definitions/I"},"definitions":{"I":{"allOf":[{"properties":{"a":{"default":1}}}]}}} | [{},{"a":2}] | [{"a":1},{"a":2}]
        jsonschema | {"properties":{"a":{"type":"string","default":null}}} | {} | {}
        jsonschema | {"$schema":"https://json-schema.org/draft/2020-12/schema","properties":{"a":{"default":1}}} | {} | {}"##;
    for (number, [format, schema, value, read]) in table(cases).enumerate() {
        let topic = format!("t{number}");
        let body = format!(
            r#"{{"value_schema":{},"records":[{{"value":{value}}}]}}"#,
            json!(schema)
        );
        let answer = send(http, format, &topic, body).await;
        if read == "refused" {
            assert_refused(&answer, "42203", "schema violation");
            continue;
        }
        let id = &answer.json()["value_schema_id"];
        let by_id = format!(r#"{{"value_schema_id":"{id}","records":[{{"value":{value}}}]}}"#);
        assert_eq!(
            send(http, format, &topic, by_id).await.status,
            200,
            "{}",
            answer.text()
        );
        let reader = subscribed(http, &topic, format, &topic).await;
        assert_eq!(fetch(http, &reader, "").await[0]["value"].to_string(), read);
    }
}

#[tokio::test]
async fn admin_requests_take_quoted_numbers_and_name_unknown_fields() {
    let Scene { http, .. } = &scene_with(1, &[("num.partitions", "3")], Limits::default());
    let created = r#"
        {"topic_name":"t","validate_only":true} | [3,1]
        {"topic_name":"t","validate_only":"true","partitions_count":5} | [5,1]
        {"topic_name":"t","partitions_count":"2","replication_factor":"1"} | [2,1]
        {"topic_name":"u","replicas_assignments":{"0":["1"]},"configs":[{"name":"retention.ms","value":1000}]} | [1,1]"#;
    for [body, counts] in table(created) {
        let topic = done(http, "POST", &format!("{V3}/topics"), body.parse().unwrap()).await;
        assert_eq!(
            json!([topic["partitions_count"], topic["replication_factor"]]).to_string(),
            counts
        );
    }
    let refused = r#"
        POST | topics | {"topic_name":"v","partitions":6} | 422 | `partitions`
        POST | topics | {"topic_name":"v","configs":[{"name":"retention.ms","val":1}]} | 422 | `val`
        POST | topics | {"topic_name":"v","replication_factor":3} | 40002 | 3
        PATCH | topics/t | {"partitions_count":4,"validate_only":true} | 422 | `validate_only`
        PUT | topics/u/configs/retention.ms | {"Value":"5"} | 422 | `Value`
        PUT | topics/u/configs/retention.ms | {} | 422 | `value`
        PUT | topics/u/configs/retention | {"value":1} | 404 | config
        POST | topics/u/configs:alter | {"data":[{"name":"retention.ms"}]} | 422 | `value`
        POST | topics/u/configs:alter | {"data":[{"name":"retention.ms","value":5}],"dry_run":true} | 422 | `dry_run`
        DELETE | acls?resource_type=ANY&pattern_type=ANY&operation=ANY&permission=ANY&principle=a | null | 400 | `principle`"#;
    for [method, path, body, code, cause] in table(refused) {
        assert_refused(
            &http
                .json(method, &format!("{V3}/{path}"), body.parse().unwrap())
                .await,
            code,
            cause,
        );
    }
    assert_eq!(
        get(http, &format!("{V3}/topics/u/configs/retention.ms")).await["value"],
        "1000"
    );
}
