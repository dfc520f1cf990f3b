//! Schemas and requests as clients, compilers and editors write them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use registry::formats::Parsed;
use schemas::SchemaType::{self, Avro, Json, Protobuf};
use schemas::dynamic::{Codec, Resolved, Style};
use serde_json::json;
use test_cluster::TestCluster;

use crate::bench::{node, record, referrer, with};
use crate::confluent::cases;

fn resolved(schema_type: SchemaType, text: &str) -> Resolved {
    Resolved {
        schema_type,
        text: text.to_owned(),
        imports: Vec::new(),
    }
}

/// Empty if it is accepted.
fn refusal(schema_type: SchemaType, text: &str) -> String {
    Parsed::new(&resolved(schema_type, text))
        .err()
        .unwrap_or_default()
}

/// In each case, `schema` is what protoc makes of `source`, and `printed` a part of its text here.
#[test]
fn descriptors_of_editions_and_well_known_types_are_accepted() {
    for case in cases(include_str!("cases/descriptors.jsonl")) {
        let text = Parsed::new(&resolved(Protobuf, case["schema"].as_str().unwrap()))
            .unwrap()
            .canonical();
        assert!(text.contains(case["printed"].as_str().unwrap()), "{text}");
    }
    for file in prost_reflect::DescriptorPool::global().files() {
        assert_eq!(refusal(Protobuf, &STANDARD.encode(file.encode_to_vec())), "");
    }
    assert!(refusal(Protobuf, &STANDARD.encode(b"\x62\x06proto4")).contains("unknown syntax `proto4`"));
    assert!(refusal(Protobuf, "edition = '2023';").contains("only as a descriptor"));
}

#[test]
fn a_single_extension_number_may_have_options() {
    let text = "\nmessage M {\n  extensions 5 [verification = UNVERIFIED];\n}\n";
    assert_eq!(Parsed::new(&resolved(Protobuf, text)).unwrap().canonical(), text);
}

#[test]
fn records_keep_the_declared_names_of_clashing_symbols_and_fields() {
    let text = "syntax = 'proto3'; package p; import 'path/other.proto'; enum F { NONE = 0; ONE = 2; }
        message M { E e = 1; F f = 2; H h = 3; int32 user_id = 4; int32 userId = 5; google.type.Date d = 6; p.F g = 7;
        enum G { A = 0; } enum H { B = 0; A = 3; } message p {} }";
    let other = "syntax = 'proto3'; package p; enum E { NONE = 0; ONE = 1; }";
    let mut schema = resolved(Protobuf, text);
    schema.imports.push(("other.proto".to_owned(), other.to_owned()));
    assert!(
        Parsed::new(&schema)
            .unwrap()
            .normalized()
            .contains("  .p.F f = 2;\n  .p.M.H h = 3;")
    );
    let codec = Codec::new(&schema).unwrap();
    let value = json!({"e": "ONE", "f": "ONE", "h": "A", "user_id": 4, "userId": 5, "g": "NONE"});
    let bytes = [0, 8, 1, 16, 2, 24, 3, 32, 4, 40, 5];
    assert_eq!(codec.encode(1, &value, Style::Plain, None).unwrap()[5..], bytes);
    assert_eq!(codec.decode(&bytes, Style::Plain).unwrap(), value);
    for twice in [
        "enum E { A = 0; } enum E { A = 0; }",
        "enum E { A = 0; A = 1; }",
        "message M { int32 a = 1; int32 a = 2; }",
    ] {
        assert_ne!(
            refusal(Protobuf, &format!("syntax = 'proto3'; {twice}")),
            "",
            "{twice}"
        );
    }
}

#[test]
fn avro_that_would_be_too_deep_with_its_definitions_moved_is_refused() {
    let link = |n: usize| json!({"type": "record", "name": format!("R{n}"), "fields": [{"name": "next", "type": format!("R{}", (n + 1) % 100)}]});
    let chain: Vec<_> = (0..100).map(link).collect();
    assert!(refusal(Avro, &json!(chain).to_string()).contains("256 levels"));
}

#[test]
fn a_pattern_is_refused_only_if_java_refuses_it() {
    let of = |pattern: &str| refusal(Json, &json!({"pattern": pattern}).to_string());
    for valid in [
        r"[^\uD800-\uDFFF]",
        r"\x{D800}",
        r"\p{InBasicLatin}",
        r"\G",
        r"\X",
        r"\N{COMMA}",
        &r"\pL".repeat(300),
    ] {
        assert_eq!(of(valid), "", "{valid}");
    }
    for invalid in ["(a", "a)", "[z-a]", "+a", "a{2,1}", "{id}", r"\y", "a\\"] {
        assert!(of(invalid).contains("invalid regular expression"), "{invalid}");
    }
}

#[test]
fn a_byte_order_mark_in_a_schema_is_skipped_or_named() {
    for language in [Avro, Json] {
        assert!(refusal(language, "\u{feff}{\"type\":\"string\"}").contains("byte order mark"));
    }
    for text in ["\u{feff}message M {}", "\u{feff}IgMKAU0="] {
        assert_eq!(
            Parsed::new(&resolved(Protobuf, text)).unwrap().canonical(),
            "\nmessage M {}\n"
        );
    }
}

#[tokio::test]
async fn a_body_may_have_a_byte_order_mark_and_quoted_numbers() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    let marked = format!("\u{feff}{}\r\n", with(record("a"), "version", json!("1")));
    for body in [
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.into_bytes(),
    ] {
        let headers = [("content-type", "application/json")];
        assert_eq!(
            it.served
                .send("POST", "/subjects/a/versions", &headers, body)
                .await
                .json()["id"],
            1
        );
    }
    let mut outer = referrer("a", 1);
    outer["references"][0]["version"] = json!("1");
    assert_eq!(it.register("b", outer).await, 2);
    assert_eq!(
        it.register("c", with(record("a"), "version", json!("one"))).await,
        "E400"
    );
    assert_eq!(it.ask("GET /subjects/100%/versions").await, "E400");
}

#[test]
fn a_comment_ends_with_its_line_whatever_ends_lines() {
    for end in ["\n", "\r\n", "\r"] {
        let text = format!("message A {{}}{end}// c{end}message M {{}}{end}");
        assert!(
            Parsed::new(&resolved(Protobuf, &text))
                .unwrap()
                .canonical()
                .contains("message M")
        );
    }
}

#[tokio::test]
async fn a_misspelt_field_is_named_and_one_of_a_newer_client_is_passed_over() {
    let brokers = TestCluster::start().unwrap();
    let it = node(&brokers);
    for (request, body, field) in [
        (
            "PUT /config",
            json!({"compatibilityLevel": "FULL"}),
            "`compatibilityLevel`",
        ),
        (
            "PUT /config/s",
            json!({"compatability": "FULL", "normalize": true}),
            "`compatability`",
        ),
        (
            "POST /subjects/s/versions",
            with(record("a"), "schema_type", json!("JSON")),
            "`schema_type`",
        ),
    ] {
        let answer = crate::confluent::call(&it, request, &body).await;
        assert!(
            answer["error_code"] == 422 && answer.to_string().contains(field),
            "{answer}"
        );
    }
    assert_eq!(
        it.register("s", with(record("a"), "schemaTags", json!([]))).await,
        1
    );
}

#[test]
fn many_names_in_a_very_deep_package_are_refused() {
    let fields = Vec::from_iter((1..=2000).map(|n| format!("optional M f{n} = {n};"))).concat();
    let of = |depth: usize| {
        refusal(
            Protobuf,
            &format!("package {}a; message M {{ {fields} }}", "a.".repeat(depth)),
        )
    };
    assert_eq!(of(20), "");
    assert_ne!(of(240), "");
}
