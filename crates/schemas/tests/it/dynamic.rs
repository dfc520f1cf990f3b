//! Records of any schema as JSON: what Confluent's serializers wrote, each type both ways, and hostile input.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use gracchus_schemas::dynamic::{Codec, Resolved, Style, guess_protobuf, schema_id};
use gracchus_schemas::{RegistryError, SchemaType};
use prost::encoding::encode_varint;
use serde_json::{Value, json};

fn codec(schema_type: SchemaType, text: &str, imports: &[(&str, &str)]) -> Result<Codec, RegistryError> {
    let imports = imports
        .iter()
        .map(|(name, text)| (name.to_string(), text.to_string()))
        .collect();
    Codec::new(&Resolved {
        schema_type,
        text: text.to_owned(),
        imports,
    })
}

fn avro(schema: &Value) -> Codec {
    codec(SchemaType::Avro, &schema.to_string(), &[]).unwrap()
}

fn proto(text: &str) -> Result<Codec, RegistryError> {
    codec(SchemaType::Protobuf, &format!("syntax = 'proto3'; {text}"), &[])
}

fn rules(schema: &Value) -> Codec {
    codec(SchemaType::Json, &schema.to_string(), &[]).unwrap()
}

fn write(codec: &Codec, value: &Value) -> Result<Vec<u8>, RegistryError> {
    Ok(codec.encode(1, value, Style::Plain, None)?.split_off(5))
}

fn record(name: &str, fields: &[(&str, Value)]) -> Value {
    let fields: Vec<Value> = fields
        .iter()
        .map(|(name, of)| json!({"name": name, "type": of}))
        .collect();
    json!({"type": "record", "name": name, "fields": fields})
}

fn sized(number: u8, bytes: &[u8]) -> Vec<u8> {
    let mut field = vec![(number << 3) | 2];
    encode_varint(bytes.len() as u64, &mut field);
    [&field, bytes].concat()
}

#[track_caller]
fn refused<T>(outcome: Result<T, RegistryError>, words: &str) {
    let error = outcome.err().map(|error| error.to_string());
    assert!(
        error.as_ref().is_some_and(|error| error.contains(words)),
        "{error:?} lacks {words:?}"
    );
}

#[test]
fn what_confluents_serializers_wrote_is_read_and_written_again() {
    let vectors: Value = serde_json::from_str(include_str!("vectors/confluent.json")).unwrap();
    let text = |name: &str| vectors["texts"][name].as_str().unwrap();
    let sent = |step: usize| {
        vectors["bill"]["writing"][step]["body"]["schema"]
            .as_str()
            .unwrap()
    };
    let order = codec(
        SchemaType::Avro,
        text("order"),
        &[("shop.Address", text("address"))],
    )
    .unwrap();
    let bill = codec(SchemaType::Protobuf, sent(2), &[("shop/money.proto", sent(0))]).unwrap();
    let person = codec(SchemaType::Json, text("person"), &[("city.json", text("city"))]).unwrap();
    let ordered = json!({"id": -300, "gone": {"x": 1.5}, "item": "thé", "state": "PAID", "to": {"city": "Rome"},
        "note": "soon", "sizes": [0.5, 2.0]});
    for (name, codec, value) in [
        ("order", &order, ordered),
        ("text", &avro(&json!({"type": "string"})), json!("ada")),
        ("bytes", &avro(&json!({"type": "bytes"})), json!("AQID")),
        (
            "bill",
            &bill,
            json!({"paidBy": "ada", "total": {"inCents": "250"}, "at": "1970-01-01T00:00:07Z"}),
        ),
        ("shelf", &bill, json!({"stock": {"tea": 4}})),
        ("row", &bill, json!({"h": 9})),
        ("person", &person, json!({"age": 36, "city": "Rome"})),
    ] {
        let bytes = STANDARD.decode(vectors[name]["bytes"].as_str().unwrap()).unwrap();
        let (id, payload) = schema_id(&bytes).unwrap();
        assert_eq!(codec.decode(payload, Style::Plain).unwrap(), value);
        let message = codec.message_name(payload);
        assert_eq!(
            codec
                .encode(id, &value, Style::Plain, message.as_deref())
                .unwrap(),
            bytes,
            "{name}"
        );
        for end in 0..payload.len() {
            assert_ne!(
                codec.decode(&payload[..end], Style::Plain).ok().as_ref(),
                Some(&value)
            );
        }
    }
    refused(write(&person, &json!({"age": 1, "city": "R"})), "`/city`");
}

#[test]
fn each_type_of_avro_has_both_styles_and_comes_back_the_same() {
    let logical = |of: &str, name: &str| json!({"type": of, "logicalType": name});
    let fixed = |size: u8, name: &str| json!({"type": "fixed", "name": "F", "size": size, "logicalType": name, "precision": 5, "scale": 2});
    let decimal = json!({"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2});
    let two = json!([
        record("a.A", &[("x", json!("int"))]),
        record("a.B", &[("y", json!("int"))])
    ]);
    #[rustfmt::skip]
    let cases: Vec<(Value, &[u8], Value, Value)> = vec![
        (json!(["null", "string"]), b"\0", json!(null), json!(null)),
        (json!(["null", "string"]), b"\x02\x02a", json!("a"), json!({"string": "a"})),
        (json!(["double", "long"]), b"\x02\x0a", json!(5), json!({"long": 5})),
        (json!(["long", "string"]), b"\x02\x025", json!("5"), json!({"string": "5"})),
        (two, b"\x02\x02", json!({"y": 1}), json!({"a.B": {"y": 1}})),
        (json!("float"), b"\xcd\xcc\xcc\x3d", json!(0.1), json!(0.1)),
        (json!("float"), b"\0\0\x80\xff", json!("-Infinity"), json!("-Infinity")),
        (json!(["bytes"]), b"\0\x02\xff", json!("/w=="), json!({"bytes": "ÿ"})),
        (json!([decimal]), b"\0\x04\0\x80", json!("1.28"), json!({"bytes": "\0\u{80}"})),
        (json!([decimal]), b"\0\x02\x80", json!("-1.28"), json!({"bytes": "\u{80}"})),
        (json!([decimal]), b"\0\x02\0", json!("0.00"), json!({"bytes": "\0"})),
        (fixed(3, "decimal"), b"\xff\xff\xfb", json!("-0.05"), json!("ÿÿû")),
        (fixed(16, "uuid"), b"aaaabbccddeeeeee", json!("61616161-6262-6363-6464-656565656565"), json!("aaaabbccddeeeeee")),
        (fixed(12, "duration"), b"a\0\0\0b\0\0\0c\0\0\0", json!({"months": 97, "days": 98, "milliseconds": 99}), json!("a\0\0\0b\0\0\0c\0\0\0")),
        (logical("int", "date"), b"\x01", json!("1969-12-31"), json!(-1)),
        (logical("int", "time-millis"), b"\x02", json!("00:00:00.001"), json!(1)),
        (logical("int", "time-millis"), b"\x01", json!(-1), json!(-1)),
        (logical("long", "timestamp-micros"), b"\x01", json!("1969-12-31T23:59:59.999999Z"), json!(-1)),
        (logical("long", "local-timestamp-nanos"), b"\x02", json!("1970-01-01T00:00:00.000000001"), json!(1)),
        (logical("long", "timestamp-millis"), b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", json!(i64::MIN), json!(i64::MIN)),
    ];
    for (schema, bytes, plain, wrapped) in cases {
        let codec = avro(&schema);
        for (style, value) in [(Style::Plain, plain), (Style::AvroJson, wrapped)] {
            assert_eq!(codec.decode(bytes, style).unwrap(), value, "{schema}");
            assert_eq!(
                &codec.encode(1, &value, style, None).unwrap()[5..],
                bytes,
                "{schema} {value}"
            );
        }
    }
    let sized_block =
        avro(&json!({"type": "array", "items": "int"})).decode(b"\x03\x04\x02\x04\0", Style::Plain);
    assert_eq!(sized_block.unwrap(), json!([1, 2]));
}

#[test]
fn avro_takes_what_people_write_and_says_where_they_went_wrong() {
    let codec = avro(&json!({"type": "record", "name": "R", "fields": [
        {"name": "id", "type": ["int", "long"]},
        {"name": "tag", "type": ["bytes", "null"], "default": "ÿ"},
        {"name": "sum", "type": {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 2}, "default": "\0"},
        {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}], "default": null}]}));
    assert_eq!(
        write(&codec, &json!({"id": 1})).unwrap(),
        b"\0\x02\0\x02\xff\x02\0\0"
    );
    let edited = json!({"id": {"long": 1}, "tag": null, "sum": 0.1, "at": "1970-01-01T01:00:00.001+01:00"});
    assert_eq!(write(&codec, &edited).unwrap(), b"\x02\x02\x02\x02\x0a\x02\x02");
    for (value, words) in [
        (json!({}), "`/id`: missing field"),
        (json!({"id": 1, "tga": 1}), "`/tga`: unknown field"),
        (json!({"id": 1.5}), "one of the types int, long"),
        (json!({"id": 1, "sum": "0.001"}), "2 of them after the point"),
        (json!({"id": 1, "sum": 100}), "at most 4 digits"),
        (
            json!({"id": 1, "at": "2024-02-30T00:00:00Z"}),
            "`/at`: must be a timestamp",
        ),
    ] {
        refused(write(&codec, &value), words);
    }
    refused(
        codec.encode(1, &json!({"id": 1}), Style::AvroJson, None),
        "an object that names",
    );
}

#[test]
fn no_avro_record_or_schema_unfolds_without_bound() {
    let many = b"\x80\x80\x80\x80\x80\x80\x80\x80\x20";
    let doubling = (0..30).fold(record("R0", &[]), |inner, level| {
        record(
            &format!("R{}", level + 1),
            &[("a", inner), ("b", json!(format!("R{level}")))],
        )
    });
    let cases: [(Value, &[u8], &str); 8] = [
        (
            json!({"type": "array", "items": "null"}),
            many,
            "limit for its input size",
        ),
        (
            json!({"type": "array", "items": record("E", &[])}),
            many,
            "limit for its input size",
        ),
        (doubling, b"", "limit for its input size"),
        (record("R", &[("r", json!("R"))]), b"", "deeper"),
        (
            record("R", &[("r", json!(["null", "R"]))]),
            &[2; 10_000],
            "deeper",
        ),
        (json!("string"), many, "unexpected end of data"),
        (
            json!({"type": "fixed", "name": "F", "size": u64::MAX}),
            b"",
            "unexpected end of data",
        ),
        (json!("int"), b"\0\0", "1 trailing bytes"),
    ];
    for (schema, bytes, words) in cases {
        refused(avro(&schema).decode(bytes, Style::Plain), words);
    }
    let endless =
        json!({"type": "record", "name": "R", "fields": [{"name": "r", "type": "R", "default": {}}]});
    refused(write(&avro(&endless), &json!({})), "deeper");
    let twins = record(
        "A",
        &[("n", json!(["A", record("B", &[("n", json!(["A", "B"]))])]))],
    );
    refused(
        write(
            &avro(&twins),
            &(0..45).fold(json!(1), |inner, _| json!({"n": inner})),
        ),
        "limit for its input size",
    );
    refused(codec(SchemaType::Avro, &"[".repeat(100_000), &[]), "recursion");
    refused(
        codec(SchemaType::Avro, &record(&"n".repeat(600), &[]).to_string(), &[]),
        "longer",
    );
    refused(codec(SchemaType::Avro, "\"a.Gone\"", &[]), "`a.Gone`");
}

#[test]
fn protobuf_text_has_its_known_types_and_counts_messages_as_java_does() {
    let codec = proto(
        "package p; import 'google/type/date.proto'; import 'confluent/meta.proto'; import 'google/protobuf/any.proto';
        message A { map<int32, float> m = 1; message B { int32 n = 1; } /* } */ A next = 2; optional int32 o = 3;
          google.type.Date on = 4 [(confluent.field_meta) = { doc: 'x' }]; google.protobuf.Any any = 5;
          repeated int32 r = 6 [packed = false]; }",
    )
    .unwrap();
    let value = json!({"m": {"1": 0.1}, "on": {"year": 1, "month": 0, "day": 0}, "r": [], "any": {"@type": "x/p.A.B", "n": 2}});
    assert_eq!(
        codec
            .decode(&write(&codec, &value).unwrap(), Style::Plain)
            .unwrap(),
        value
    );
    assert_eq!(
        write(&codec, &json!({"r": [1, 2]})).unwrap(),
        b"\0\x30\x01\x30\x02"
    );
    assert_eq!(
        codec.encode(1, &json!({}), Style::Plain, Some("A.B")).unwrap()[5..],
        [4, 0, 0]
    );
    assert_eq!(
        codec.message_name(&[4, 0, 2]).unwrap(),
        "p.A.B",
        "as Python counts"
    );
    refused(
        codec.decode(&[2, 2], Style::Plain),
        "message index does not exist",
    );
    refused(
        codec.encode(1, &json!({}), Style::Plain, Some("google.type.Date")),
        "no message",
    );
    refused(write(&codec, &json!({"nope": 1})), "nope");
    let strict = self::codec(SchemaType::Protobuf, "message A { required int32 n = 1; }", &[]).unwrap();
    refused(write(&strict, &json!({})), "`A.n` is required");
}

#[test]
fn public_imports_are_followed_and_cycles_are_not() {
    let link = |imports: &[(&str, &str)]| {
        codec(
            SchemaType::Protobuf,
            "import 'a'; message M { optional C c = 1; }",
            imports,
        )
    };
    link(&[
        ("a", "import public 'b';"),
        ("b", "import public 'c';"),
        ("c", "message C {}"),
    ])
    .unwrap();
    refused(
        link(&[("a", "import 'c';"), ("c", "message D {}")]),
        "not defined",
    );
    refused(
        link(&[("a", "import public 'b';"), ("b", "import public 'a';")]),
        "imports itself",
    );
    refused(link(&[]), "`a` is not among the references");
}

#[test]
fn no_protobuf_record_or_schema_unfolds_without_bound() {
    for (text, words) in [
        ("message A {".repeat(20_000), "deeper"),
        (
            "message A { /* } */ // }\n option x = '}';".repeat(1000),
            "deeper",
        ),
        (format!("package {};", "a.".repeat(400) + "a"), "longer"),
        (
            format!("extend {} {{ int32 a = 1; }}", "a . ".repeat(400) + "a"),
            "longer",
        ),
        (
            format!(
                "message A {{ extensions {}1 [a = '{}']; }}",
                "1,".repeat(9000),
                "x".repeat(9000)
            ),
            "share",
        ),
        (
            "message A { repeated E e = 1; message E { option map_entry = true; } }".to_owned(),
            "not a valid map entry",
        ),
        ("enum E {} message A { E e = 1; }".to_owned(), "no value"),
        ("\nmessage A { int32 = 1; }".to_owned(), "line 2"),
    ] {
        refused(proto(&text), words);
    }
    refused(
        codec(
            SchemaType::Protobuf,
            &STANDARD.encode(b"\x22\0".repeat(500_000)),
            &[],
        ),
        "limit for its input size",
    );
    let wide: String = (3..2000)
        .map(|number| format!("int32 f{number} = {number};"))
        .collect();
    let text = format!(
        "import 'google/protobuf/any.proto'; message A {{ repeated A a = 1; google.protobuf.Any any = 2; {wide} }}"
    );
    let codec = proto(&text).unwrap();
    let read = |bytes: &[u8]| codec.decode(&[&[0], bytes].concat(), Style::Plain);
    refused(read(&b"\x0a\0".repeat(10_000)), "limit for its input size");
    let codec = proto(&text.replace(&wide, "")).unwrap();
    let read = |bytes: &[u8]| codec.decode(&[&[0], bytes].concat(), Style::Plain);
    read(&(0..60).fold(Vec::new(), |inner, _| sized(1, &inner))).unwrap();
    refused(
        read(&(0..2000).fold(Vec::new(), |inner, _| sized(1, &inner))),
        "deeper",
    );
    refused(read(&[0x0b; 10_000]), "deeper");
    refused(read(b"\x0a\xff\xff\xff\xff\x0f"), "unexpected end of data");
    // The name and the bytes of an `Any` may come apart, and are merged.
    let packed = |inner: Vec<u8>, _| [sized(2, &sized(1, b"/A")), sized(2, &sized(2, &inner))].concat();
    refused(read(&(0..2000).fold(Vec::new(), packed)), "deeper");
}

#[test]
fn json_is_validated_within_bounds_and_nothing_is_fetched() {
    let tree = rules(
        &json!({"$id": "http://a/tree", "properties": {"kids": {"items": {"$ref": "#"}}, "n": {"pattern": "^a+$"}}}),
    );
    assert_eq!(
        write(&tree, &json!({"kids": [{"n": "a"}]})).unwrap(),
        br#"{"kids":[{"n":"a"}]}"#
    );
    refused(write(&tree, &json!({"kids": [{"n": "b"}]})), "`/kids/0/n`");
    let mut kids = vec![json!({"n": "a"}); 2000];
    kids.push(json!({"n": "b"}));
    refused(write(&tree, &json!({"kids": kids})), "`/kids/2000/n`");
    let modern = json!({"$schema": "https://json-schema.org/draft/2020-12/schema", "prefixItems": [{"$ref": "#n"}],
        "unevaluatedItems": false, "$defs": {"n": {"$anchor": "n", "type": "integer"}}});
    write(&rules(&modern), &json!([1])).unwrap();
    refused(write(&rules(&modern), &json!([1, 2])), "schema violation");
    for url in ["file:///etc/passwd", "http://127.0.0.1:1/a"] {
        refused(
            write(&rules(&json!({"$ref": url})), &json!(1)),
            "remote schemas are not fetched",
        );
    }
    let chain = |length: usize, width: usize| {
        let to = |level: usize| json!({"$ref": format!("#/definitions/{level}")});
        let mut levels: Value = (0..length)
            .map(|level| (level.to_string(), json!({"allOf": vec![to(level + 1); width]})))
            .collect();
        levels[length.to_string()] = json!({"type": "integer"});
        rules(&json!({"allOf": [to(0)], "definitions": levels}))
    };
    write(&chain(190, 1), &json!(1)).unwrap();
    refused(write(&chain(190, 1), &json!("a")), "schema violation");
    for codec in [
        chain(60, 2),
        chain(5000, 1),
        rules(&json!({"not": {"$ref": "#"}})),
    ] {
        refused(write(&codec, &json!(1)), "too many branches");
    }
    refused(tree.decode(&[b'['; 10_000], Style::Plain), "recursion");
    refused(
        tree.decode(&br#"{"":0},"#.repeat(200_000), Style::Plain),
        "limit for its input size",
    );
}

#[test]
fn protobuf_is_guessed_without_a_schema() {
    let bytes = [
        &b"\x08\x01\x08\x02\x25\0\0\xc0\x3f"[..],
        &sized(2, b"hi"),
        &sized(3, &sized(1, b"\xff")),
    ]
    .concat();
    assert_eq!(
        guess_protobuf(&bytes).unwrap(),
        json!({"1": [1, 2], "2": "hi", "3": {"1": "/w=="}, "4": 1.5})
    );
    for other in [&b""[..], b"\0\0", b"{\"a\":1}", b"\x0a\x05a"] {
        assert_eq!(guess_protobuf(other), None);
    }
    assert!(guess_protobuf(&(0..5000).fold(Vec::new(), |inner, _| sized(1, &inner))).is_some());
}

#[test]
fn a_pattern_is_paid_for_by_its_states_and_by_how_often_it_looks_around() {
    let check = |pattern: &str, text: String| write(&rules(&json!({"pattern": pattern})), &json!(text));
    for pattern in [
        "a[ab]{5000}c",
        "(a[])]{70}){70}c",
        "^(?:(?=.*z).)*$",
        "(?=.*z)",
        r"(.*)\1c",
    ] {
        let error = check(pattern, "ab".repeat(200_000)).unwrap_err().to_string();
        assert!(
            error.contains("too many branches") || error.contains("unusable schema"),
            "{pattern}: {error}"
        );
    }
    for (pattern, length) in [
        ("^[A-Za-z0-9+/]*={0,2}$", 2_000_000),
        (r"^(?!\s*$)(?=.*a).+", 100_000),
        ("^[a-z]{0,2000}$", 2000),
    ] {
        check(pattern, "a".repeat(length)).unwrap();
    }
    let named = json!({"ab".repeat(200_000): 1});
    for schema in [
        json!({"propertyNames": {"pattern": "(?=.*z)"}}),
        json!({"patternProperties": {"a[ab]{5000}c": {}}}),
    ] {
        assert!(
            write(&rules(&schema), &named)
                .unwrap_err()
                .to_string()
                .contains("too many branches")
        );
    }
    assert!(rules(&json!({"pattern": "a{9999}"})).weight() > 1 << 20);
}

#[test]
fn a_pattern_matches_the_same_values_whatever_other_patterns_the_schema_has() {
    for (pattern, valid, invalid) in [
        ("^(?:[a-z]+(?:-[a-z]+)?)+$", "a-b", "a-b-c"),
        (r"^(?:\w+\.?\w*)+$", "a.b.", "a.."),
        ("^(?=.)(?:[a-z]+(?:-[a-z]+)?)+$", "a-b", "a-b-c"),
        (r"^(a)+b?(a)+(c)\3$", "aacc", "aaca"),
        (r"^(?=.*\d)(?!.*\s).{4,64}$", "abc1", "ab 1"),
        (r"\bb\b", "a b", "ab"),
        (r"^((?:http|https)?:[)+\]]+)(?<!\+)$", "https:)", "https:a)"),
        ("^.{1,9000}$", "a", ""),
        ("^(?=.*a).{1,9000}$", "ba", "b"),
        (r"^\p{Alnum}+$", "a1", "a-"),
        (r"^(?!\s).{1,4000}(?<!\s)$", "a b", "a "),
        ("^(?:(?!--).){1,4096}$", "a-b", "a--b"),
        (r"^[\p{L} ]{1,100}(?<! )$", "é a", "é "),
        ("^(?!x)(?:[a-z]+(?:-[a-z]+)?)+$", "a-b", "a-b-c"),
    ] {
        for beside in [
            json!({}),
            json!({"pattern": "(?<!a)b"}),
            json!({"patternProperties": {"^(?!x-)": {}}}),
        ] {
            let codec = rules(&json!({"properties": {"a": {"pattern": pattern}, "b": beside}}));
            write(&codec, &json!({"a": valid})).unwrap();
            write(&codec, &json!({"a": 1})).unwrap();
            refused(
                write(&codec, &json!({"a": invalid})),
                &format!("at `/a`: value does not match \"{pattern}\""),
            );
        }
    }
}

#[test]
fn patterns_of_property_names_decide_what_is_additional() {
    for (pattern, valid, invalid) in [
        ("^(?:[a-z]+(?:-[a-z]+)?)+$", "a-b", "a-b-c"),
        ("^(?!x-)", "a", "x-a"),
        (r"^\p{Alnum}+$", "a1", "a-"),
    ] {
        let codec = rules(&json!({"patternProperties": {pattern: {"pattern": "(?<!a)b"}},
            "additionalProperties": false}));
        write(&codec, &json!({valid: "b"})).unwrap();
        refused(write(&codec, &json!({valid: "ab"})), "does not match");
        refused(write(&codec, &json!({invalid: "b"})), "not allowed");
    }
}

#[test]
fn a_pattern_of_property_names_that_would_be_misread_is_rejected() {
    let codec = |pattern: &str| {
        rules(&json!({"patternProperties": {pattern: {}, "^(?!x-)z": {}}, "additionalProperties": false}))
    };
    for (pattern, name) in [
        ("^(?:[a-z]+(?:-[a-z]+)?)+$", "a-b-c"),
        (r"^(?:\w+\.?\w*)+$", "a.."),
        (r"^(a)+b?(a)+(c)\3$", "aaca"),
        ("^(?:a+(?:a*-?a+)?)+$", "a-a-a"),
        ("(?:a+b?a+)+c?(?:a+b?a+)+", "aaaa"),
        ("^(?:a+(?:b{1,2}-?b{1,2}a+)?)+$", "abbabba"),
        ("^(?:(?:cd+)+(?:-(?:c(?:d+)+)+)?)+$", "cd-cd-cd"),
        ("(?:a+b?a+d+)+c?(?:a+b?a+(?:d+)+)+", "aadaad"),
    ] {
        refused(write(&codec(pattern), &json!({name: 1})), "is not supported");
    }
    for (pattern, valid, invalid) in [
        ("^([a-z]+(?:-[a-z]+)?)+$", "a-b", "a-b-c"),
        ("^(?:[a-z]+(?:-[a-z]+)*)+$", "a-b-c", "a-"),
        ("^(?:[a-z]{2}(?:-[a-z]{2})?)+$", "en-gb", "en-gb-xx"),
        (r"^\w+\.?\w*$", "a.", "a.."),
        (r"^(a)+(c)\2$", "aacc", "aaca"),
        // Keys lack our workaround for fancy-regex 0.22, which does not backtrack into this group. `jsonschema` uses 0.21.
        (r"^(?:(?:http|https)?:\d+)(?<!0)$", "https:1", "https:0"),
    ] {
        write(&codec(pattern), &json!({valid: 1})).unwrap();
        refused(write(&codec(pattern), &json!({invalid: 1})), "not allowed");
    }
}

#[test]
fn a_pattern_is_bounded_as_a_whole() {
    let look_aheads = String::from_iter((0..40).map(|n| format!("(?=(?:ab){{1500}}{n})")));
    let doubled = (0..13).fold("a".to_owned(), |it, _| format!("(?:{it})+b?(?:{it})+"));
    let look_behinds = (0..30).fold("b".to_owned(), |it, _| format!("(?<={it}a+)"));
    for (pattern, cause) in [
        (&*look_aheads, "unusable schema"),
        (&format!("^{look_aheads}"), "unusable schema"),
        ("(?:(?:(?=a)()){999999999}){999999999}", "too large"),
        ("(?!a)(?:(?:b{999999999}){999999999}){999999999}", "too large"),
        (
            r"(a{2000})(\1{2000})(\2{2000})(\3{2000})(\4{2000})\5{2000}",
            "too large",
        ),
        (r"(?=a)(a\g<1>?\g<1>?\g<1>?)", "subroutine"),
        (r"(a{0,8000})(?<=\1)", "back reference"),
        (&format!("(?=a){doubled}"), "16384 elements"),
        ("(?=a)(?:bb){10000000000000000000,1}", "too large"),
        (&look_behinds, "16384 elements"),
        (&r"\pL".repeat(300_000), "Unicode classes"),
    ] {
        for mut schema in [
            json!({"pattern": pattern}),
            json!({"patternProperties": {pattern: {}}}),
        ] {
            schema["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
            refused(write(&rules(&schema), &json!(1)), cause);
        }
    }
}

#[test]
fn a_match_that_reaches_the_backtrack_limit_fails_the_value_even_under_not() {
    let codec = rules(&json!({"not": {"pattern": r"^(?:(a|aa)+\1b|a+c)"}}));
    let value = json!(format!("{}c", "a".repeat(40)));
    refused(write(&codec, &value), "cannot match the pattern");
    write(&codec, &json!("x")).unwrap();
}

#[test]
fn long_names_are_not_copied_for_each_part_under_them() {
    let (long, parts) = ("a".repeat(100_000), vec![json!({"type": "object"}); 3000]);
    let error = write(
        &rules(&json!({"properties": {&long: {"allOf": parts}}})),
        &json!({}),
    )
    .unwrap_err();
    assert!(error.to_string().contains("paths are too long"), "{error}");
    let error = write(
        &rules(&json!({"additionalProperties": {"anyOf": parts}})),
        &json!({long: 1}),
    )
    .unwrap_err();
    assert!(
        error.to_string().contains("too large to report the location"),
        "{error}"
    );
}
