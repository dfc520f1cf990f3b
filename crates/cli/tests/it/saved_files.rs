//! Offset files, plans, seeds and client files as editors and spreadsheets save them, and the limits on all files.

use serde_json::Value;

use crate::gracchus::{Dev, Done, run};

const RESET: &str = "kafka-consumer-groups --reset-offsets --group g --execute --from-file FILE";

pub(crate) fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// Runs a command or a script, in which `FILE` stands for a file with this content.
pub(crate) fn with_file(dev: &Dev, line: &str, content: impl AsRef<[u8]>) -> Done {
    std::fs::write(dev.folder.path().join("file"), content).unwrap();
    call(dev, line)
}

pub(crate) fn call(dev: &Dev, line: &str) -> Done {
    let path = dev.folder.path().join("file");
    let word = |word| {
        if word == "FILE" {
            path.to_str().unwrap()
        } else {
            word
        }
    };
    dev.script(&Vec::from_iter(line.split(' ').map(word)), "")
}

#[track_caller]
pub(crate) fn assert_says(done: &Done, code: i32, words: &str) {
    assert!(done.code == code && done.err.contains(words), "{words}: {done:?}");
}

fn with_orders() -> Dev {
    let dev = Dev::start();
    call(&dev, "topic create orders -p 2").ok();
    for partition in 0..2 {
        with_file(&dev, &format!("produce orders FILE -p {partition}"), "a\nb\nc\n").ok();
    }
    dev
}

fn offsets(dev: &Dev, group: &str) -> [Value; 2] {
    let groups: Value =
        serde_json::from_str(&call(dev, &format!("group describe {group} -o json")).ok()).unwrap();
    [0, 1].map(|at| groups[0]["partitions"][at]["offset"].clone())
}

#[test]
fn an_offset_file_resets_the_same_however_it_was_saved() {
    let dev = with_orders();
    for content in [
        &b"orders,0,1,\norders,1,2,\n"[..],
        b"\xef\xbb\xbforders,0,1\r\norders,1,2\r\n",
        b"orders;0;1\rorders;1;2\r;;\r\r",
        b",orders,0,1\n,orders,1,2",
        b"topic,partition,offset\norders,0,1\norders,1,2\n",
        b"NEW-OFFSET,Group,Partition,Topic\n1,g,0,orders\n2,g,1,orders\n",
        b"\"g\", \"orders\", 0, 1\n g,orders,1,2\nother,orders,1,3\n",
        &utf16("\u{feff}orders\t0\t1\r\norders\t1\t2\r\n"),
    ] {
        call(&dev, "group reset g -t orders --to 0 --execute").ok();
        with_file(&dev, RESET, content).ok();
        assert_eq!(offsets(&dev, "g"), [1, 2], "{}", content.escape_ascii());
    }
    for (content, cause) in [
        ("", "has no offsets for group g"),
        ("orders,0,0,7\n", "has no offsets for group g"),
        (
            "orders,0,0\norders,1,1,000\n",
            "line 2, `orders,1,1,000`: expected values in the same 3",
        ),
        ("orders,0,1.2E+3\n", "the offset is not an integer"),
        ("orders,zero,3\n", "the partition is not an integer"),
        ("orders,0\n", "expected topic,partition,offset"),
        (
            "grp,topic,partition,offset\nh,orders,0,0\n",
            "unknown column \"grp\"",
        ),
    ] {
        assert_says(&with_file(&dev, RESET, content), 1, cause);
    }
    assert_says(&with_file(&dev, RESET, "odrers,0,0\n"), 0, "odrers");
    assert_eq!(offsets(&dev, "g"), [1, 2]);
}

#[test]
fn an_export_of_groups_with_commas_and_quotes_is_read_back() {
    let dev = with_orders();
    let reset = "kafka-consumer-groups --reset-offsets --group a,\"b\" --group c";
    let export = call(&dev, &format!("{reset} --topic orders --to-offset 2 --export")).ok();
    assert!(export.starts_with("\"a,\"\"b\"\"\",orders,0,2\n"), "{export}");
    with_file(&dev, &format!("{reset} --from-file FILE --execute"), export).ok();
    assert_eq!([offsets(&dev, "a,\"b\""), offsets(&dev, "c")], [[2, 2]; 2]);
}

#[test]
fn plans_are_read_in_any_encoding_and_unknown_fields_are_named() {
    let dev = with_orders();
    let plan =
        |more: &str| format!(r#"{{"version":1,"partitions":[{{"topic":"orders","partition":0{more}}}]}}"#);
    let replicas = r#","replicas":[1],"log_dirs":["any"]"#;
    for (line, fields, code_if_unknown) in [
        ("partition move --plan FILE --dry-run", replicas, 2),
        (
            "kafka-reassign-partitions --verify --reassignment-json-file FILE",
            replicas,
            0,
        ),
        (
            "kafka-leader-election --election-type preferred --path-to-json-file FILE",
            "",
            0,
        ),
        (
            "kafka-delete-records --offset-json-file FILE",
            r#","offset":1"#,
            0,
        ),
    ] {
        let clean = with_file(&dev, line, plan(fields)).ok();
        let marked = format!("\u{feff}{}\r\n", plan(fields));
        assert_eq!(with_file(&dev, line, &marked).ok(), clean);
        assert_eq!(with_file(&dev, line, utf16(&marked)).ok(), clean);
        let commented = with_file(&dev, line, format!("// plan\n{}", plan(fields)));
        assert!(
            commented.code != 0 && format!("{commented:?}").contains("JSON has no comments"),
            "{commented:?}"
        );
        let mistyped = with_file(&dev, line, plan(&format!(r#"{fields},"logdirs":[]"#)));
        assert_says(&mistyped, code_if_unknown, "unknown field \"logdirs\"");
    }
}

#[test]
fn a_seed_file_may_be_utf_16() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, utf16("\u{feff}{\"topic\":\"t\",\"value\":\"Zoë\"}\r\n")).unwrap();
    let dev = Dev::start_with(&["--seed", file.path().to_str().unwrap()]);
    assert_eq!(call(&dev, "consume t -e").ok(), "Zoë\n");
}

#[test]
fn huge_and_endless_files_are_refused_with_their_limit() {
    let dev = with_orders();
    let path = dev.folder.path().join("file");
    std::fs::File::create(&path).unwrap().set_len(2 << 30).unwrap();
    let of_line = "line 1 is longer than the limit of 8 MiB; a record must fit in max.request.size";
    for (line, code, limit) in [
        ("produce orders FILE", 1, of_line),
        ("produce orders FILE -i json", 1, of_line),
        ("produce orders FILE -i csv", 1, of_line),
        ("produce orders --resume FILE", 1, "limit of 32 MiB"),
        (RESET, 1, "limit of 32 MiB"),
        ("partition move --plan FILE", 1, "limit of 32 MiB"),
        (
            "kafka-delete-records --offset-json-file FILE",
            1,
            "limit of 32 MiB",
        ),
        ("user add u --password-file FILE", 2, "limit of 4 KiB"),
        (
            "kafka-producer-perf-test --topic orders --num-records 1 --throughput 1 --payload-file FILE",
            1,
            "larger than the limit of",
        ),
    ] {
        assert_says(&call(&dev, line), code, limit);
        assert_says(
            &call(&dev, &line.replace("FILE", "/dev/zero")),
            code,
            &limit.replace("32 MiB", "8 MiB"),
        );
    }
    let long_line = "a".repeat(9 << 20);
    assert_says(
        &dev.script(&["kafka-console-producer", "--topic", "orders"], &long_line),
        1,
        of_line,
    );
    let data = dev.folder.path().join("seeded");
    let seed = [
        "dev",
        "--port",
        "0",
        "--data-dir",
        data.to_str().unwrap(),
        "--seed",
        path.to_str().unwrap(),
    ];
    assert_says(&run(&seed, ""), 1, "limit of 256 MiB");
}

#[test]
fn a_client_file_may_have_a_scheme_and_its_mistyped_keys_are_named() {
    let dev = with_orders();
    let content = format!(
        "bootstrap.servers=PLAINTEXT://{}\nsecurity.protocl=SSL\nkey.serializer=x\nlinger.ms=1\nMIIEsecret\n",
        dev.server
    );
    let script = with_file(&dev, "kafka-topics --list --command-config FILE", content);
    let path = dev.folder.path().join("file");
    for done in [
        script,
        run(&["topic", "list", "--command-config", path.to_str().unwrap()], ""),
    ] {
        assert_says(&done, 0, "`security.protocl`; did you mean security.protocol?");
        assert!(
            done.err.lines().count() == 2 && !done.err.contains("secret"),
            "{done:?}"
        );
        assert!(done.out.contains("orders"), "{done:?}");
    }
}

#[test]
fn a_client_file_takes_values_from_providers() {
    let dev = with_orders();
    std::fs::write(dev.folder.path().join("protocol"), "PLAINTEXT\n").unwrap();
    let content = |name: &str| {
        format!(
            "config.providers=dir\nsecurity.protocol=${{dir:{}:{name}}}\n\
             config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n",
            dev.folder.path().display()
        )
    };
    for command in ["topic list", "kafka-topics --list"] {
        let line = format!("{command} --command-config FILE");
        assert!(
            with_file(&dev, &line, content("protocol"))
                .ok()
                .contains("orders")
        );
        let missing = with_file(&dev, &line, content("missing"));
        assert!(
            missing.code != 0 && format!("{missing:?}").contains("cannot resolve"),
            "{missing:?}"
        );
    }
}
