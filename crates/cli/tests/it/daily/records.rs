//! `schema`, and `produce` and `consume` with schemas, CSV and JSON arrays.

use serde_json::Value;

use super::Shell;
use crate::gracchus::Dev;
use crate::saved_files::utf16;

const AVRO: &str = r#"{"type": "record", "name": "Order", "fields": [{"name": "sku", "type": "string"},
    {"name": "count", "type": "int"}, {"name": "paid", "type": "boolean"}]}"#;
const PROTOBUF: &str =
    "syntax = \"proto3\";\nmessage Order { string sku = 1; int32 count = 2; bool paid = 3; }";
const JSON: &str = r#"{"type": "object", "properties": {"sku": {"type": "string"}, "count": {"type": "integer"},
    "paid": {"type": "boolean"}}}"#;

pub(super) fn scenario(shell: &Shell) {
    shell.write(
        "orders.csv",
        "\u{feff}sku;count;paid\r\n007;3;TRUE\r\n\"=a;b\";40;FALSE\r\n;;\r\n",
    );
    shell.write("bad.csv", "sku,count,paid\na,1,true\nb,many,true\n");
    // The payloads of the first row, by each format's specification.
    for (topic, schema, payload) in [
        ("avro", AVRO, "\x06007\x06\x01"),
        ("proto", PROTOBUF, "\0\x0a\x03007\x10\x03\x18\x01"),
        ("json", JSON, r#"{"count":3,"paid":true,"sku":"007"}"#),
    ] {
        shell.write("schema", format!("\u{feff}{schema}"));
        shell.create(topic, "-p 1");
        shell.says(
            &format!("gracchus schema register {topic}-value schema"),
            0,
            "version 1",
        );
        shell.says(
            &format!("gracchus produce {topic} bad.csv -i csv --encode"),
            1,
            "line 3: value: ",
        );
        shell.ok(&format!(
            "gracchus produce orders.csv --topic {topic} -i csv --key-field sku --encode"
        ));
        assert_eq!(
            shell.ok(&format!("gracchus consume {topic} -e -n 1 --format %v"))[5..],
            *payload
        );
        let rows = shell.ok(&format!(
            "gracchus consume --topic {topic} -e -o csv --columns key,value.count,value.paid"
        ));
        assert_eq!(
            rows,
            "key,value.count,value.paid\n007,3,true\n\"'=a;b\",40,false\n"
        );
        for filter in ["'value.count > 10 && !value.paid'", "count=40"] {
            assert_eq!(
                shell.ok(&format!(
                    "gracchus consume {topic} -e --where {filter} --format %o"
                )),
                "1"
            );
        }
    }
    exports(shell);
    evolution(shell);
}

fn exports(shell: &Shell) {
    shell.create("copy", "-p 1 -c retention.ms=7d");
    shell.says("gracchus topic describe copy", 0, "retention.ms=604800000");
    let exported = shell.ok("gracchus consume avro -e -o json | tee export");
    let first: Value = serde_json::from_str(exported.lines().next().unwrap()).unwrap();
    assert_eq!(first["value_json"]["count"], 3);
    shell.says(
        "gracchus produce copy export -i json",
        0,
        "exported bytes unchanged",
    );
    assert_eq!(
        shell.ok("gracchus consume copy -e -o json"),
        exported.replace("\"avro\"", "\"copy\"")
    );
    shell.ok("sed s/:40,/:41,/ export | gracchus produce copy -i json --schema proto-value:1");
    assert_eq!(
        shell.ok("gracchus consume copy -e --offset -1"),
        "{\"sku\":\"=a;b\",\"count\":41,\"paid\":false}\n"
    );
    shell.ok("gracchus group reset-offsets --group readers --topic copy --to-latest --execute");
    shell.ok("gracchus group reset-offsets --group readers --all-topics --shift-by -1 --execute");
    assert_eq!(
        shell.ok("gracchus consume copy -g readers --max-messages 1 -t 1m --format %o"),
        "3"
    );
    shell.says(
        "gracchus group reset-offsets readers --to-earliest -o json",
        0,
        "\"offset\":0",
    );
}

fn evolution(shell: &Shell) {
    shell.write(
        "bad.avsc",
        AVRO.replace("]}", r#", {"name": "note", "type": "string"}]}"#),
    );
    shell.write(
        "good.avsc",
        AVRO.replace("]}", r#", {"name": "note", "type": "string", "default": ""}]}"#),
    );
    shell.write("broken.avsc", AVRO.replace("\"int\"", "int"));
    for (line, code, words) in [
        ("check avro-value bad.avsc", 3, "no default: note"),
        ("register avro-value bad.avsc", 1, "is incompatible"),
        ("register avro-value broken.avsc", 1, "line 2"),
        (
            "check avro-value good.avsc",
            0,
            "is compatible with subject avro-value (BACKWARD)",
        ),
        ("compare avro-value good.avsc", 0, "+      \"name\": \"note\""),
        (
            "register avro-value good.avsc",
            0,
            "registered avro-value version 2",
        ),
        ("register avro-value good.avsc", 0, "already registered"),
        ("compare avro-value 2 1", 0, "-      \"name\": \"note\""),
        (
            "list -o json",
            0,
            r#""subject":"avro-value","type":"AVRO","version":2"#,
        ),
        ("show proto-value --version 1", 0, "int32 count = 2;"),
        (
            "show avro-value:3",
            1,
            "version 3 of subject avro-value does not exist",
        ),
        (
            "compatibility avro-value --set full-transitive",
            0,
            "FULL_TRANSITIVE",
        ),
        ("delete json-value", 0, "dry run"),
        ("delete json-value --execute", 0, "deleted subject json-value"),
    ] {
        shell.says(&format!("gracchus schema {line}"), code, words);
    }
}

#[test]
fn an_array_is_checked_whole_keyed_by_a_field_and_resumed_by_element() {
    let dev = Dev::start();
    let shell = Shell::of_dev(&dev);
    shell.write("bad", "[{\"user\": {\"id\": 1}},\n{\"usr\": 2}]");
    let produce = "gracchus produce t -i json-array --key-field user.id --resume progress";
    shell.says(
        &format!("{produce} bad"),
        1,
        "element 2 on line 2: --key-field: no field `user.id`; the fields are usr",
    );
    shell.write("good", utf16("\u{feff}[{\"user\": {\"id\": 123456789012345678901}, \"a\": 1.50}, {\"user\": {\"id\": \"é\"}, \"b\": 2}]\r\n"));
    shell.says(&format!("{produce} good"), 0, "wrote 2 records");
    shell.says(&format!("{produce} good"), 0, "wrote 0 records");
    let done = shell.says(
        "gracchus consume t -e -o csv --columns 'key,value.*' | cut -d, -f1,3",
        0,
        "omits data of 1 record, such as field `b`",
    );
    assert_eq!(done.out, "key,a\n123456789012345678901,1.50\né,\n");
}

#[test]
fn keys_and_references_are_encoded_and_what_cannot_be_decoded_is_printed_as_it_is() {
    let dev = Dev::start();
    let shell = Shell::of_dev(&dev);
    shell.write("order.proto", PROTOBUF);
    shell.write(
        "cart.proto",
        "syntax = \"proto3\"; import \"order.proto\"; message Other {} message Cart { Order first = 1; }",
    );
    shell.ok(
        "echo '\"string\"' | gracchus schema register t-key -; gracchus schema register order order.proto",
    );
    shell.ok("gracchus schema register t-value cart.proto --reference order.proto=order:1");
    shell.ok(r#"gracchus produce t --encode --message Cart -k 42 -v '{"first": {"count": 2}}'"#);
    shell.says("gracchus produce t -v plain", 0, "--encode uses it");
    shell.ok(r"printf '\0\0\0\0\77unknown' | gracchus produce t -i raw");
    assert_eq!(
        shell.ok("gracchus consume t -e -k --key 42"),
        "\"42\"\t{\"first\":{\"sku\":\"\",\"count\":2,\"paid\":false}}\n"
    );
    let done = shell.says(
        "gracchus consume t -e --offset 1",
        0,
        "value at offset 2 of t-0: schema id 63 does not exist",
    );
    assert_eq!(done.out, "plain\n\0\0\0\0?unknown\n");
    let raw = shell.run("gracchus consume t -e --raw");
    assert!(
        raw.out.starts_with("\0\0\0\0\x03") && raw.err.is_empty(),
        "{raw:?}"
    );
}

#[test]
fn a_terminal_gets_a_progress_bar_in_both_directions() {
    let dev = Dev::start();
    let shell = Shell::of_dev(&dev);
    shell.write(
        "rows",
        format!("id,text\n{}", format!("1,{}\n", "x".repeat(100)).repeat(30_000)),
    );
    let on_terminal =
        |line: &str| format!("TERM=xterm script -qec 'stty cols 120 rows 24; gracchus {line}' /dev/null");
    shell.says(&on_terminal("produce t rows -i csv"), 0, "producing: ");
    shell.says(
        &on_terminal("consume t -e -o csv --columns value.\\* > back"),
        0,
        " of 30,000 records",
    );
    shell.ok("cmp rows back");
}

#[test]
#[cfg(target_os = "linux")]
fn a_stream_takes_less_memory_than_its_size() {
    let dev = Dev::start();
    let shell = Shell::of_dev(&dev);
    // 60 MB each. The writer looks at the tool's memory just before the end.
    let memory = "grep RssAnon /proc/$(cat pid)/status > memory";
    let tool = "sh -c 'echo $$ > pid; exec gracchus \"$@\"' -";
    let produce = format!("{tool} produce t -X buffer.memory=2MiB -i");
    for line in [
        format!("(echo a,b; seq -f 1,%03000g 20000; {memory}) | {produce} csv"),
        format!("(echo [; seq -f '\"%03000g\",' 20000; {memory}; echo 1]) | {produce} json-array"),
        format!("{tool} consume t -n 21000 -f -o csv | (head -c 60000000; {memory}; cat) > /dev/null"),
    ] {
        let kilobytes: u32 = shell.ok(&format!("{line}; tr -cd 0-9 < memory")).parse().unwrap();
        assert!(kilobytes < 45_000, "{line}: {kilobytes} kB");
    }
}
