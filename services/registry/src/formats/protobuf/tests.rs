//! Printing, descriptors and the rules of compatibility.

use super::*;

fn schema(text: &str, imports: &[(&str, &str)]) -> Result<Schema, String> {
    let imports = imports
        .iter()
        .map(|(name, text)| (name.to_string(), text.to_string()))
        .collect();
    Schema::new(
        &Resolved {
            schema_type: schemas::SchemaType::Protobuf,
            text: text.to_owned(),
            imports,
        },
        Scrutiny::New,
    )
}

fn parsed(text: &str) -> Schema {
    schema(text, &[]).unwrap()
}

const PROTO2: &str = r#"syntax = "proto2";
package p;

import "google/protobuf/descriptor.proto";
import public "confluent/meta.proto";

option java_package = "a\"b";

message A {
  reserved 20;
  reserved 30 to 40;
  reserved "old";

  option (rule).tags = "é\377";
  option (rule).limit = -1.5;

  required string s = 2 [default = "x\n"];
  optional bytes b = 1 [
    deprecated = true,
    default = "\000a",
    json_name = "B"
  ];
  map<string, E> by_name = 3 [(confluent.field_meta) = {
    doc: "é\n",
    params: [
      {
        key: "k",
        value: "v"
      }
    ]
  }];
  optional E e = 4 [default = TWO];

  oneof o {
    int32 i = 6;
  }

  repeated group G = 5 {
    optional double d = 1 [default = -inf];
  }

  extensions 100 to max;

  message Rule {
    repeated bytes tags = 1;
    optional float limit = 2;
  }
}
enum E {
  reserved 5 to max;
  option allow_alias = true;
  TWO = 2;
  ONE = 1 [deprecated = true];
  UNO = 1;
}

extend google.protobuf.MessageOptions {
  optional A.Rule rule = 5000;
}

service S {
  rpc Get (A) returns (stream A);
  rpc Put (stream A) returns (A) {
    option deprecated = true;
  };
}
"#;

#[test]
fn a_text_keeps_all_but_its_comments_and_white_space() {
    let crowded = PROTO2
        .replace('\n', " /* } */ ")
        .replace("reserved 20; /* } */   reserved", "reserved 20,");
    assert_eq!(parsed(&crowded).canonical(), PROTO2);
}

#[test]
fn the_descriptor_of_a_text_is_the_same_schema_once_both_are_normalized() {
    let text = parsed(PROTO2);
    let (descriptor, normal) = (parsed(&text.formatted("serialized")), text.normalized());
    assert_eq!(descriptor.normalized(), normal);
    assert_eq!(parsed(&normal).normalized(), normal);
    assert_eq!(
        parsed(&descriptor.canonical()).canonical(),
        descriptor.canonical()
    );
    for part in [
        "map<string, .p.E> by_name",
        "option (p.rule) = {",
        "limit: -1.5",
        "é\\377",
        "doc: \"é\\n\"",
        "  UNO = 1;\n  TWO",
    ] {
        assert!(normal.contains(part), "{part} in {normal}");
    }
    assert!(descriptor.cannot_read(&text).is_empty() && text.cannot_read(&descriptor).is_empty());
    // A library that interprets nothing by itself takes it, and finds the option.
    let mut pool = text.file.linked.parent_pool().clone();
    let renamed =
        parsed(&PROTO2.replace("package p", "package q").replace("5000", "5001")).formatted("serialized");
    let bytes = [STANDARD.decode(renamed).unwrap(), b"\x0a\x01q".to_vec()].concat();
    pool.decode_file_descriptor_proto(&bytes[..]).unwrap();
    let options = pool.get_message_by_name("q.A").unwrap().options();
    assert!(options.has_extension(&pool.get_extension_by_name("q.rule").unwrap()));
}

#[test]
fn the_descriptor_that_python_sends_is_the_text_that_java_sends() {
    let vectors = include_str!("../../../../../crates/schemas/tests/it/vectors/confluent.json");
    let vectors: serde_json::Value = serde_json::from_str(vectors).unwrap();
    let sent = |step: usize| {
        vectors["bill"]["writing"][step]["body"]["schema"]
            .as_str()
            .unwrap()
    };
    let text = r#"syntax = "proto3";
package shop;

import "shop/money.proto";
import "google/protobuf/timestamp.proto";

message Bill {
  string paid_by = 1;
  .shop.Money total = 2;
  .google.protobuf.Timestamp at = 3;
}
message Shelf {
  repeated .shop.Shelf.StockEntry stock = 1;

  message StockEntry {
    option map_entry = true;
  
    string key = 1;
    int32 value = 2;
  }
  message Row {
    int32 height = 1 [json_name = "h"];
  }
}
"#;
    for given in [sent(2), text] {
        assert_eq!(
            schema(given, &[("shop/money.proto", sent(0))])
                .unwrap()
                .canonical(),
            text
        );
    }
}

#[test]
fn normalizing_evens_out_orders_and_names_and_nothing_else() {
    let normal = |body: &str| parsed(&format!("syntax = 'proto3'; package p; {body}")).normalized();
    let one =
        normal("option (x) = 1; option go_package = 'g'; message A { optional A a_b = 2; int32 n = 1; }");
    assert_eq!(
        one,
        normal("option go_package = 'g'; option (x) = 1; message A { int32 n = 1; optional p.A a_b = 2; }")
    );
    assert!(
        one.contains("option (x) = 1;") && one.contains("optional .p.A a_b = 2;"),
        "{one}"
    );
    assert_ne!(
        normal("message A {} message B {}"),
        normal("message B {} message A {}")
    );
    parsed(&normal("enum E { ZERO = 0; LESS = -1; }"));
    // With full names this would be too long to be read again.
    let fields: String = (1..9000)
        .map(|number| format!("optional A f{number} = {number};"))
        .collect();
    let long = parsed(&format!("package {}; message A {{ {fields} }}", "p".repeat(480)));
    assert!(long.normalized() == long.canonical());
}

#[test]
fn an_option_may_be_a_list_as_only_confluents_parser_has_it() {
    let file = |tags: &str| {
        parsed(&format!(
            "import 'confluent/meta.proto'; message A {{ optional A a = 1 [{tags}]; }}"
        ))
    };
    let listed = file("(confluent.field_meta).tags = ['a', 'b']");
    assert!(
        listed
            .canonical()
            .contains(").tags = [\n    \"a\",\n    \"b\"\n  ]];")
    );
    assert_eq!(
        listed.normalized(),
        file("(confluent.field_meta) = { tags: 'a' tags: 'b' }").normalized()
    );
}

#[test]
fn what_is_no_schema_is_refused() {
    let deep = format!("option (a) = {{ a: {} }};", "[".repeat(50_000));
    for text in [
        "",
        "{}",
        "AAAA",
        "message A { optional B b = 1; }",
        "import 'gone'; message A { optional Gone g = 1; }",
        "option (a) = { 1 };",
        &deep,
        "syntax = 'proto3'; message A { int32 a = 1; int32 b = 1; }",
    ] {
        assert!(schema(text, &[]).is_err(), "{text}");
    }
}

fn faults(writer: &Schema, reader: &Schema) -> String {
    let all = reader.cannot_read(writer);
    all.iter()
        .map(|fault| fault.split('"').nth(1).unwrap())
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn changes_to_a_message_are_judged_as_confluent_does() {
    let both = "oneof o { int32 a = 1; int32 b = 2; }";
    #[rustfmt::skip]
    let cases = [
        (3, "int32 a = 1; string s = 2; int32 gone = 3;", "E b = 1; repeated bytes s = 2; A more = 4;", ""),
        (3, "int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        (3, "string a = 1;", "A a = 1;", "FIELD_KIND_CHANGED"),
        (3, "A a = 1;", "B a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        (3, "A a = 1; int32 n = 2;", "A a = 1; float n = 2;", "FIELD_SCALAR_KIND_CHANGED"),
        (3, "message N {}", "", "MESSAGE_REMOVED"),
        (3, "map<int32, A> a = 1;", "map<int64, A> b = 1;", ""),
        (3, "map<int32, A> a = 1;", "map<int32, B> a = 1;", "FIELD_NAMED_TYPE_CHANGED"),
        (3, "map<int32, A> a = 1;", "repeated A a = 1;", "FIELD_KIND_CHANGED"),
        (3, "optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
        (3, "optional int32 a = 1; optional int32 b = 2;", "int32 a = 1;", ""),
        (2, "optional int32 a = 1;", "required int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
        (2, "required int32 a = 1;", "required int32 a = 2;", "REQUIRED_FIELD_REMOVED REQUIRED_FIELD_ADDED"),
        (3, both, "oneof o { int32 a = 1; }", "ONEOF_FIELD_REMOVED"),
        (3, both, "oneof renamed { int32 a = 1; }", "ONEOF_FIELD_REMOVED"),
        (3, both, "", ""),
        (3, both, "int32 a = 1; int32 b = 2;", ""),
        (3, "int32 a = 1;", both, ""),
        (3, "int32 a = 1; int32 b = 2;", both, "MULTIPLE_FIELDS_MOVED_TO_ONEOF"),
        (3, "int32 a = 1; oneof o { int32 b = 2; }", both, "FIELD_MOVED_TO_EXISTING_ONEOF"),
    ];
    for (syntax, before, after, expected) in cases {
        let file = |body| {
            parsed(&format!(
                "syntax = 'proto{syntax}'; message A {{ {body} }} message B {{}} enum E {{ Z = 0; }}"
            ))
        };
        assert_eq!(
            faults(&file(before), &file(after)),
            expected,
            "{before} to {after}"
        );
    }
    assert_eq!(
        faults(&parsed("package a;"), &parsed("package b;")),
        "PACKAGE_CHANGED"
    );
}

#[test]
fn imported_messages_are_compared_where_a_field_has_them() {
    let file =
        |import: &str| schema("import 'i'; message A { optional I i = 1; }", &[("i", import)]).unwrap();
    let before = file("message I { optional I i = 1; optional int32 n = 2; } message Unused {}");
    assert_eq!(faults(&before, &file("message I { optional I i = 1; }")), "");
    let after = file("message I { optional string n = 2; }");
    assert_eq!(
        faults(&before, &after),
        "FIELD_SCALAR_KIND_CHANGED FIELD_NAMED_TYPE_CHANGED"
    );
    assert!(after.cannot_read(&before)[1].contains("'#/A/1'"));
}
