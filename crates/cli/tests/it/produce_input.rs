//! The records that `gracchus produce` makes of text, binary, JSON and CSV input.

use std::io::Write as _;

use crate::gracchus::{Dev, Done};
use crate::saved_files::{assert_says, call, utf16, with_file};

/// Flags, input, the records as `KEY=VALUE|`, and part of the warning if there is one.
type Case<'a> = (&'a str, &'a [u8], &'a [u8], &'a str);

pub(crate) fn piped(dev: &Dev, line: &str, input: &[u8]) -> Done {
    let line = format!("{line} --bootstrap-server {}", dev.server);
    let mut child = crate::gracchus::begin(&Vec::from_iter(line.split_whitespace()));
    child.stdin.take().unwrap().write_all(input).unwrap();
    Done::of(child.wait_with_output().unwrap())
}

/// Each input gives the same records from a file and from a pipe.
fn check(cases: &[Case<'_>]) {
    let dev = Dev::start();
    for (topic, (flags, input, records, warning)) in cases.iter().enumerate() {
        let line = format!("produce {topic} {flags}");
        for done in [
            with_file(&dev, &format!("{} FILE", line.trim()), input),
            piped(&dev, &line, input),
        ] {
            assert_says(&done, 0, warning);
            assert_eq!(
                done.err.matches("warning:").count(),
                usize::from(!warning.is_empty()),
                "{done:?}"
            );
        }
        let read = dev.begin(&["consume", &topic.to_string(), "-e", "--format", "%k=%v|"]);
        let read = read.wait_with_output().unwrap().stdout;
        assert_eq!(
            read.escape_ascii().to_string(),
            records.repeat(2).escape_ascii().to_string()
        );
    }
}

#[test]
fn text_gives_the_same_records_however_it_was_saved() {
    let json = "\u{feff}{\"key\":\"a\",\"value\":\"Ann Lee\"}\n{\"key\":\"b\",\"value\":\"Bob Ng\"}\n";
    check(&[
        (
            "-K :",
            b"\xef\xbb\xbfann:one\r\nann:two\r\n",
            b"ann=one|ann=two|",
            "",
        ),
        ("-K :", b"ann:one\nbob:two\n\n", b"ann=one|bob=two|", ""),
        ("-K :", &utf16("a:1\nb:2\n"), b"a=1|b=2|", ""),
        (
            "-k k",
            &utf16("\u{feff}ann\tone\r\nbob\ttwo\r\n"),
            b"k=ann\tone|k=bob\ttwo|",
            "",
        ),
        ("-k k", b"one\rtwo\rthree\r", b"k=one|k=two|k=three|", ""),
        (
            "-k k",
            b"a\n\n\nb\n\n",
            b"k=a|k=|k=|k=b|",
            "empty lines at the end",
        ),
        ("-k k", &utf16("\u{feff}a\x01b\r\n"), b"k=a\x01b|", ""),
        ("-K :", b"\xef\xbb\xbfa:1\n\xef\xbb\xbfa:2\n", b"a=1|a=2|", ""),
        ("-k k", b"\n", b"k=|", ""),
        ("-i json", json.as_bytes(), b"a=Ann Lee|b=Bob Ng|", ""),
        ("-i json", &utf16(json), b"a=Ann Lee|b=Bob Ng|", ""),
    ]);
}

#[test]
fn binary_input_is_written_unchanged() {
    check(&[
        ("-k k", b"\x08\r\x12\xff", b"k=\x08\r\x12\xff|", "not UTF-8"),
        (
            "-k k",
            b"\xff\xfe\x01\x02\n\n",
            b"k=\xff\xfe\x01\x02|k=|",
            "not UTF-8",
        ),
        ("-k k", b"a\0b\0\n", b"k=a\0b\0|", "not UTF-8"),
        ("-k k", b"Zo\xeb\r\n", b"k=Zo\xeb|", "not UTF-8"),
        ("-k k", b"a\rb\n", b"k=a\rb|", "line 1 has a CR"),
        ("-k k -i raw", b"\xef\xbb\xbfa\n\n", b"k=\xef\xbb\xbfa|k=|", ""),
    ]);
}

#[test]
fn json_and_csv_that_are_cut_into_lines_are_warned_about() {
    check(&[
        (
            "-k k",
            b"[\n{\"id\": 1},\n{\"id\": 2}\n]\n",
            b"k=[|k={\"id\": 1},|k={\"id\": 2}|k=]|",
            "one JSON array",
        ),
        ("-k k", b"{\n}\n", b"k={|k=}|", "JSON on several lines"),
        ("-k k", b"id;name\n1;Ann\n", b"k=id;name|k=1;Ann|", "-i csv"),
        ("-k k", b"[1,2]\n[3,4]\n", b"k=[1,2]|k=[3,4]|", ""),
    ]);
}

#[test]
fn each_csv_row_becomes_a_json_object() {
    let excel = "\u{feff}id,name,note\r\n1,Zoë,\"two\nlines\"\r\n2,Bob,\"a, b\"\r\n";
    let objects = r#"k={"id":"1","name":"Zoë","note":"two\nlines"}|k={"id":"2","name":"Bob","note":"a, b"}|"#;
    check(&[
        ("-k k -i csv", excel.as_bytes(), objects.as_bytes(), ""),
        ("-k k -i csv", b"a, b\n1, x\n", br#"k={"a":"1","b":"x"}|"#, ""),
        ("-k k -i csv", &utf16(excel), objects.as_bytes(), ""),
        (
            "-k k -i csv --null -",
            b"z;b;a;\r007;;-;\r;;;\r",
            br#"k={"z":"007","b":"","a":null}|"#,
            "",
        ),
        (
            "-k k -i csv --csv-separator :",
            b"a:b\n1,5:2\n",
            br#"k={"a":"1,5","b":"2"}|"#,
            "",
        ),
        (
            "-k k -i csv",
            b"1,a\n2,b\n",
            br#"k={"1":"2","a":"b"}|"#,
            "looks like data",
        ),
    ]);
}

#[test]
fn a_malformed_file_is_refused_whole_with_its_cause() {
    let dev = Dev::start();
    for (format, input, cause) in [
        (
            "csv",
            &b"id;name\r\n1;Zo\xeb\r\n"[..],
            "line 2 is not valid UTF-8",
        ),
        ("csv", b"a,b\n1,2\n1,2,3\n", "column 3 has a value but no name"),
        ("csv", b"a,b\n1,2\n1\n", "column \"b\" is missing"),
        ("csv", b"a,a\n1,2\n", "duplicate column \"a\""),
        ("csv", b"a,b\n1,\"2\n", "never closed"),
        ("csv", b"Report\na;b\n1;2\n", "title above the header"),
        ("json", b"[\n{\"value\":\"a\"}\n]\n", "JSON array"),
        ("json", b"{\"value\":\"Zo\xeb\"}\n", "not valid UTF-8"),
        (
            "json",
            br#"{"value":"","headers":[{"key":"k","val":"v"}]}"#,
            "unknown field \"val\"",
        ),
    ] {
        assert_says(
            &with_file(&dev, &format!("produce t FILE -i {format}"), input),
            1,
            cause,
        );
    }
    assert_eq!(call(&dev, "consume t -e").ok(), "");
}

#[test]
fn csv_is_written_as_it_arrives_and_can_be_resumed() {
    let dev = Dev::start();
    call(&dev, "topic create t").ok();
    let progress = dev.folder.path().join("progress");
    let line = [
        "produce",
        "t",
        "-i",
        "csv",
        "--resume",
        progress.to_str().unwrap(),
    ];
    let mut producer = dev.begin(&line);
    producer
        .stdin
        .as_mut()
        .unwrap()
        .write_all(b"a\n\"1\n2\"\n")
        .unwrap();
    assert_eq!(call(&dev, "consume t -f -n 1").ok(), "{\"a\":\"1\\n2\"}\n");
    assert!(producer.wait().unwrap().success());
    assert_says(
        &dev.run_with(&line, "a\n\"1\n2\"\n3\n"),
        0,
        "wrote 1 record to t; 1 was written by an earlier run",
    );
}

#[test]
fn progress_of_version_0_1_resumes_with_the_lines_that_it_counted() {
    let dev = Dev::start();
    let path = dev.folder.path().join("progress");
    let line = ["produce", "t", "--resume", path.to_str().unwrap()];
    dev.run(&line).ok();
    let mut progress: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    // What that version saved after the first three lines.
    progress.as_object_mut().unwrap().remove("decodes_text");
    progress["written"] = serde_json::json!({ "lines": [[1, 3, 3, 3_453_373_272_571_901_001_u64]] });
    std::fs::write(&path, progress.to_string()).unwrap();
    for message in ["wrote 1 record to t; 3 were", "wrote 0 records to t; 4 were"] {
        assert_says(&dev.run_from(&line, b"\xef\xbb\xbfa\nb\n\nc\n"), 0, message);
    }
}

#[test]
fn an_input_larger_than_the_read_ahead_is_written_whole() {
    let input = format!("{}\n", "x".repeat(500_000)).repeat(40);
    assert_says(
        &piped(&Dev::start(), "produce t", input.as_bytes()),
        0,
        "wrote 40 records",
    );
}
