//! Our answers beside those that Confluent's Schema Registry 8.3.1 gave, which are recorded in `cases/`.
//!
//! In the files of the three languages, `stored` is the text that it serves or its error code, and `normalized` the same
//! with `normalize=true` if that differs. `differs` names those of the two that are deliberately different here.

use serde_json::{Value, json};
use test_cluster::TestCluster;

use crate::bench::{Node, node};

pub(crate) const LANGUAGES: [(&str, &str); 3] = [
    ("AVRO", include_str!("cases/avro.jsonl")),
    ("JSON", include_str!("cases/json.jsonl")),
    ("PROTOBUF", include_str!("cases/protobuf.jsonl")),
];
pub(crate) const FORMS: [(&str, bool); 2] = [("stored", false), ("normalized", true)];

pub(crate) fn cases(lines: &str) -> impl Iterator<Item = Value> {
    lines
        .lines()
        .map(|line| serde_json::from_str(line).expect("each line is JSON"))
}

/// The answer to `METHOD PATH` for a client of version 8.
pub(crate) async fn call(it: &Node, request: &str, body: &Value) -> Value {
    let (method, path) = request.split_once(' ').expect("a method and a path");
    let headers = [
        ("content-type", "application/json"),
        ("confluent-accept-unknown-properties", "true"),
    ];
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    it.served.send(method, path, &headers, body).await.json()
}

/// Posts a schema; yields the error code, or else one field of the answer.
pub(crate) async fn post(it: &Node, path: &str, language: &str, schema: &Value, field: &str) -> Value {
    let answer = call(
        it,
        &format!("POST {path}"),
        &json!({"schemaType": language, "schema": schema}),
    )
    .await;
    answer.get("error_code").unwrap_or(&answer[field]).clone()
}

#[tokio::test]
async fn schemas_are_accepted_printed_and_normalized_as_by_confluent() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    for (language, lines) in LANGUAGES {
        for (index, case) in cases(lines).filter(|it| it["schema"].is_string()).enumerate() {
            for (form, normalize) in FORMS {
                let path = format!("/subjects/{language}-{form}-{index}/versions?normalize={normalize}");
                let ours = post(&it, &path, language, &case["schema"], "schema").await;
                let differs = case["differs"]
                    .as_array()
                    .is_some_and(|it| it.contains(&json!(form)));
                let theirs = case.get(form).unwrap_or(&case["stored"]);
                assert_eq!(ours != *theirs, differs, "{form} {}: {ours}", case["case"]);
            }
        }
    }
}

#[tokio::test]
async fn changes_get_confluents_verdicts_in_both_directions() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    for (language, lines) in LANGUAGES {
        for (index, case) in cases(lines).filter(|it| it["old"].is_string()).enumerate() {
            let mut verdicts = Vec::new();
            for (first, second) in [("old", "new"), ("new", "old")] {
                let path = format!("/subjects/{language}-{first}-{index}/versions");
                let mut verdict = post(&it, &path, language, &case[first], "version").await;
                if verdict == 1 {
                    let path = format!("/compatibility{path}/latest?verbose=true");
                    verdict = post(&it, &path, language, &case[second], "is_compatible").await;
                }
                verdicts.push(verdict);
            }
            assert_eq!(json!(verdicts), case["compatible"], "{}", case["case"]);
        }
    }
}

#[tokio::test]
async fn a_reordered_schema_keeps_its_version_wherever_it_does_at_confluent() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    for (index, case) in cases(include_str!("cases/equivalence.jsonl")).enumerate() {
        for (form, normalize) in FORMS {
            let (subject, language) = (
                format!("/subjects/{form}-{index}"),
                case["type"].as_str().unwrap(),
            );
            post(&it, &format!("{subject}/versions"), language, &case["old"], "id").await;
            let is_found = case["found"][usize::from(normalize)] == true;
            for (rest, otherwise) in [("", 40403), ("/versions", 2)] {
                let path = format!("{subject}{rest}?normalize={normalize}");
                let version = post(&it, &path, language, &case["new"], "version").await;
                assert_eq!(
                    version,
                    if is_found { 1 } else { otherwise },
                    "{path} {}",
                    case["case"]
                );
            }
        }
    }
}

/// Each line is a request, its body, and the answer; of an object, the fields that matter.
async fn replay(lines: &str) {
    fn fits(answer: &Value, wanted: &Value) -> bool {
        match (answer, wanted) {
            (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(name, it)| answer[name] == *it),
            (Value::Array(all), Value::Array(wanted)) => {
                all.len() == wanted.len() && all.iter().zip(wanted).all(|(it, wanted)| fits(it, wanted))
            }
            _ => answer == wanted,
        }
    }
    let brokers = TestCluster::start().expect("it starts");
    let it = node(&brokers);
    for (line, step) in (1..).zip(cases(lines)) {
        let answer = call(&it, step[0].as_str().expect("a request"), &step[1]).await;
        assert!(fits(&answer, &step[2]), "line {line}: {step}: {answer}");
    }
}

#[tokio::test]
async fn deletion_references_and_import_are_answered_as_by_confluent() {
    replay(include_str!("cases/deletion.jsonl")).await;
}

#[tokio::test]
async fn metadata_and_rules_are_answered_as_by_confluent() {
    replay(include_str!("cases/metadata.jsonl")).await;
}
