//! Encoding never changes a value silently.

use super::Shell;
use crate::gracchus::{Dev, free_port};

const AVRO: &str = r#"{"type": "record", "name": "R", "fields": [
  {"name": "sum", "type": ["null", {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}], "default": null},
  {"name": "ratio", "type": ["string", "double"], "default": ""},
  {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}, "default": 0},
  {"name": "key", "type": {"type": "enum", "name": "E", "symbols": ["NEW", "PAID"]}, "default": "NEW"}]}"#;

fn with_schemas(dev: &Dev, schemas: &[(&str, &str)]) -> Shell {
    let shell = Shell::of_dev(dev);
    for (subject, schema) in schemas {
        shell.write("schema", schema);
        shell.ok(&format!("gracchus schema register {subject} --schema schema"));
    }
    shell
}

/// The subject with flags, the input, the exit code, and a part of the record or the error.
const INPUTS: &[(&str, &str, i32, &str)] = &[
    (
        "avro",
        r#"{"sum": 12345678901234567.89, "ratio": 0.30000000000000004}"#,
        0,
        r#""12345678901234567.89","ratio":0.30000000000000004,"#,
    ),
    (
        "avro",
        r#"{"ratio": "\"12345678901234567.89"}"#,
        0,
        r#""\"12345678901234567.89""#,
    ),
    (
        "avro",
        r#"{"sum": 1.0000000000000000001}"#,
        1,
        "2 of them after the point",
    ),
    ("avro", r#"{"key": "paid"}"#, 1, "such as NEW, PAID"),
    (
        "avro -i csv",
        "at,key\n2026-12-31 14:30,\n",
        0,
        r#"2026-12-31T14:30:00Z","key":"NEW""#,
    ),
    (
        "avro -i csv",
        "at,key\n46387,NEW\n",
        1,
        "column `at`: a number is ambiguous",
    ),
    (
        "json -i csv",
        "n,e\n123456789012345678901.50,2\n",
        0,
        r#"{"e":2,"n":123456789012345678901.50}"#,
    ),
    (
        "json --key-field id --key-schema either",
        r#"{"id":"7"}"#,
        0,
        "\"7\"\t",
    ),
    ("text -i json-array", "[true]", 1, "must be of type `string`"),
    ("text -i raw", "\0\0\0\0\x03\x02a", 1, "already encoded"),
];

#[test]
fn values_arrive_as_they_were_written_or_are_rejected() {
    let dev = Dev::start();
    let shell = with_schemas(
        &dev,
        &[
            ("avro", AVRO),
            (
                "json",
                r#"{"properties": {"n": {"type": "number"}, "e": {"enum": [1, 2]}}}"#,
            ),
            ("text", r#""string""#),
            ("either", r#"["long", "string"]"#),
        ],
    );
    shell.write("large", format!("a\n{}", "x".repeat(1995)));
    shell.says(
        "gracchus produce t large --schema text -X max.request.size=2000",
        1,
        "nothing was written",
    );
    for &(flags, input, code, words) in INPUTS {
        shell.write("input", input);
        shell.says(
            &format!("gracchus produce -t t input --schema {flags}; gracchus consume -t t -e -k --offset -1"),
            code,
            words,
        );
    }
    let later = r#"gracchus consume t -o beginning -e --where "at > timestamp('2026-01-01T00:00:00Z')" -o csv --columns 'key,value.*'"#;
    shell.says(later, 0, "key,sum,ratio,at,value.key\n,,,2026-12-31");
    shell.says(
        &format!(
            "gracchus consume t -f -g g --where sum --registry http://127.0.0.1:{}",
            free_port()
        ),
        1,
        "the result is incomplete",
    );
    assert_eq!(shell.ok("gracchus consume t -f -g g -n 1 --format %o"), "0");
    shell.ok("echo a > input; gracchus produce t input --resume progress");
    shell.says(
        "gracchus produce t input --resume progress --schema text",
        1,
        "with a schema",
    );
}

#[test]
fn an_export_keeps_its_union_branches_and_messages_under_other_ids() {
    let dev = Dev::start();
    let proto = "syntax = \"proto3\"; package v1; message A { int32 n = 1; } message B { int32 n = 1; }";
    let shell = with_schemas(
        &dev,
        &[
            ("t-key", r#"["int", "long"]"#),
            ("t-value", proto),
            (
                "u-value",
                &proto
                    .replace("v1", "v2")
                    .replace("message B", "message C { int32 n = 1; } message B"),
            ),
            ("wider", r#"["int", "long", "null"]"#),
        ],
    );
    shell.ok(r#"gracchus produce t --encode --message B -k '{"long": 1}' -v '{"n": 5}'; gracchus consume t -e -o json > export"#);
    shell.says(
        "gracchus produce u export -i json --encode",
        1,
        "subject u-key does not exist",
    );
    shell.ok("sed s/:5}/:6}/ export | gracchus produce u -i json --encode --key-schema wider");
    assert_eq!(
        shell.ok("gracchus consume u -e --format %k%v"),
        "\0\0\0\0\x04\x02\x02\0\0\0\0\x03\x02\x04\x08\x06"
    );
}

#[test]
fn a_signal_ends_the_wait_for_a_registry() {
    let dev = Dev::start();
    let (shell, registry) = (
        Shell::of_dev(&dev),
        std::net::TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    shell.ok(r"printf '\0\0\0\0\1value' | gracchus produce t -i raw");
    let mut consumer = shell.spawn(&format!(
        "gracchus consume t -e --registry http://{} > out 2>&1",
        registry.local_addr().unwrap()
    ));
    let _unanswered = registry.accept().unwrap();
    shell.ok(&format!("kill {}", consumer.0.id()));
    assert_eq!(
        (consumer.0.wait().unwrap().code(), &*shell.ok("cat out")),
        (Some(143), "")
    );
}
