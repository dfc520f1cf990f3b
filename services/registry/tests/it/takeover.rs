//! What Confluent's registry or an earlier release has stored in `_schemas` is found by the clients that registered it.

use client::Client;
use serde_json::{Value, json};
use test_cluster::TestCluster;

use crate::bench::{Node, create, node, write};
use crate::confluent::{FORMS, LANGUAGES, cases, post};

/// Stores each case's text `stored` with the id and the subject N, and asks for it as the client that sent `schema`.
async fn assert_found(cases: &[Value]) -> (TestCluster, Node) {
    let brokers = TestCluster::start().expect("it starts");
    let client = Client::of(&brokers.bootstrap_servers()).expect("the address is valid");
    let records = (1..).zip(cases).map(|(id, case): (i32, _)| {
        let subject = id.to_string();
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
        let value = json!({"subject": subject, "version": 1, "id": id, "schemaType": case["type"], "schema": case["stored"]});
        (key.to_string(), value.to_string())
    });
    create(&client, "_schemas", "compact").await;
    write(&client, &records.collect::<Vec<_>>()).await;
    let (it, mut wrong) = (node(&brokers), Vec::new());
    for (id, case) in (1..).zip(cases) {
        let (language, normalize) = (case["type"].as_str().expect("a type"), case["normalize"] == true);
        for (schema, normalize) in [("schema", normalize), ("stored", false)] {
            for (path, field, wanted) in [
                (format!("/subjects/{id}"), "schema", case["stored"].clone()),
                (format!("/subjects/{id}/versions"), "id", json!(id)),
                (
                    format!("/compatibility/subjects/{id}/versions/1"),
                    "is_compatible",
                    json!(true),
                ),
            ] {
                let path = format!("{path}?normalize={normalize}");
                let answer = post(&it, &path, language, &case[schema], field).await;
                wrong.extend((answer != wanted).then(|| format!("{path} {}: {answer}", case[schema])));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    (brokers, it)
}

fn protobuf(schema: &str, stored: &str, normalize: bool) -> Value {
    json!({"type": "PROTOBUF", "schema": schema, "stored": stored, "normalize": normalize})
}

#[tokio::test]
async fn every_text_that_confluent_has_stored_is_found() {
    let mut stored = Vec::new();
    for (language, lines) in LANGUAGES {
        for case in cases(lines) {
            for (form, normalize) in FORMS.into_iter().filter(|(form, _)| case[form].is_string()) {
                stored.push(json!({"type": language, "schema": case["schema"], "stored": case[form], "normalize": normalize}));
            }
        }
    }
    assert_found(&stored).await;
}

/// The file has what version 0.1.0 stored for requests that now yield another text, or a refusal.
#[tokio::test]
async fn every_text_of_the_first_release_keeps_its_id() {
    let stored: Vec<_> = cases(include_str!("cases/release-0.1.jsonl")).collect();
    let (_brokers, it) = assert_found(&stored).await;
    for (id, case) in (1..).zip(&stored).filter(|(_, it)| it["type"] == "JSON") {
        assert_eq!(
            post(&it, "/subjects/new/versions", "JSON", &case["schema"], "id").await,
            42201
        );
        let reference = json!({"name": "old", "subject": format!("{id}"), "version": 1});
        let user = json!({"schemaType": "JSON", "schema": r#"{"$ref":"old"}"#, "references": [reference]});
        assert!(
            it.register(&format!("user-{id}"), user).await.is_number(),
            "{case}"
        );
    }
    it.send("PUT /mode?force=true", json!({"mode": "IMPORT"})).await;
    for (id, case) in (1..).zip(&stored) {
        let again = json!({"schemaType": case["type"], "schema": case["stored"], "id": id});
        assert_eq!(it.register(&format!("import-{id}"), again).await, id, "{case}");
    }
}

#[tokio::test]
async fn protobuf_that_no_compiler_accepts_is_found_and_served_as_a_descriptor() {
    let stored = [
        "import 'validate/validate.proto'; message M { string a = 1 [(validate.rules).string.min_len = 1]; }",
        "message M { google.protobuf.Timestamp a = 1; }",
        "message M { F a = 1; } enum E { UNKNOWN = 0; } enum F { UNKNOWN = 0; }",
        "message M { int32 user_id = 1; int32 userId = 2; }",
        "message M { int32 a = 1; int32 b = 1; }",
        "enum E { N = -1; Z = 0; }",
        "message M { bytes a = 1 [(rule) = '\0']; }",
        "message M { double a = 1 [(kind) = Kind.ONE, (min) = -inf, (max) = 100000000000000000000]; }",
    ];
    let stored = stored.map(|body| format!("syntax = 'proto3'; package p; {body}"));
    let (_brokers, it) = assert_found(&stored.each_ref().map(|text| protobuf(text, text, false))).await;
    for id in 1..=stored.len() {
        let served = it.ask(&format!("GET /schemas/ids/{id}?format=serialized")).await;
        let path = format!("/subjects/again-{id}/versions");
        it.send(
            &format!("PUT /config/again-{id}"),
            json!({"validateNewSchemas": false}),
        )
        .await;
        let text = post(&it, &path, "PROTOBUF", &served["schema"], "schema").await;
        // A runtime needs the import that was implied, and fails on the one that is missing.
        assert_eq!(text.as_str().unwrap().contains("import"), id == 2, "{text}");
    }
}

/// These stored texts follow from Confluent's source; they were not recorded.
#[tokio::test]
async fn protobuf_that_confluent_has_altered_is_found() {
    let declared = "import 'google/protobuf/descriptor.proto'; message R { optional .R r = 1; optional int32 a = 2; \
        optional int32 b = 3; } extend .google.protobuf.FileOptions { optional .R o = 5000; }";
    #[rustfmt::skip]
    let stored = [
        ("option (x) = { a: 1 b: 2 a: 3 };", "option (x) = { a: [1, 3], b: 2 };", false),
        (r"option (x) = '\xe9\351\u00e9\\xe9';", r"option (x) = 'ééu00e9\\xe9';", false),
        ("import weak 'w.proto';", "", false),
        ("message M { optional bytes b = 1 [default = 'a']; }", "message M { optional bytes b = 1 [default = a]; }", false),
        ("enum Empty { /* no value */ }", "enum Empty {}", false),
        ("option (x) = { b: 0.12345 a: 1.0 c: [] };", "option (x) = { a: 1, b: 0.123 };", true),
        ("option (x).b = 1; option (x).a = 2;", "option (x).b = 1; option (x).a = 2;", true),
        ("option (o).r.b = 1; option (o).r.a = 2;", "option (o) = { r: [{ b: 1 }, { a: 2 }] };", true),
        ("option (o).r.b = 1; option (o).r.a = 2;", "option (o) = { r: { a: 2, b: 1 } };", true),
        ("option (o).(q.e) = 1;", "option (o) = { q.e: 1 };", true),
        ("option (confluent.file_meta).tags = 'PII';", "option (confluent.file_meta) = { tags: 'PII' };", true),
    ];
    let stored = stored.map(|(sent, stored, normalize)| {
        protobuf(
            &format!("{declared} {sent}"),
            &format!("{declared} {stored}"),
            normalize,
        )
    });
    assert_found(&stored).await;
}

#[tokio::test]
async fn a_descriptor_finds_the_text_that_confluent_makes_of_it() {
    let stored = cases(include_str!("cases/descriptors.jsonl")).filter_map(|case| {
        Some(protobuf(
            case["schema"].as_str()?,
            case["at_confluent"].as_str()?,
            false,
        ))
    });
    assert_found(&stored.collect::<Vec<_>>()).await;
}

#[tokio::test]
async fn the_closest_version_is_found_before_a_newer_lossy_one() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    let field = |more: &str| {
        json!(format!(
            r#"{{"type":"record","name":"R","y":1,"x":2,"fields":[{{"name":"a","type":["null","string"]{more}}}]}}"#
        ))
    };
    let (with_default, without) = (field(r#","default":"""#), field(""));
    assert_eq!(
        post(&it, "/subjects/s/versions", "AVRO", &with_default, "id").await,
        1
    );
    assert_eq!(post(&it, "/subjects/s/versions", "AVRO", &without, "id").await, 2);
    assert_eq!(
        post(&it, "/subjects/s?normalize=true", "AVRO", &with_default, "id").await,
        1
    );
}
