//! Records that go in, come out, and are copied: none lost, none twice, whatever came between.

use std::io::Read as _;
use std::process::Command;

use serde_json::Value;
use wire::records::{BatchBuilder, Codec, Compression, HeaderRef};

use crate::gracchus::{BINARY, Dev, Done, terminate};

fn describe(dev: &Dev, group: &str) -> Value {
    let described = dev.run(&["group", "describe", group, "--output", "json"]).ok();
    serde_json::from_str::<Value>(&described).unwrap()[0]["partitions"].clone()
}

#[test]
fn a_line_that_is_no_record_is_named_with_the_way_on() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a", "-p", "3"]).ok();
    let produce =
        |more: &[&str], input: &str| dev.run_with(&[&["produce", "a", "-K", ":"], more].concat(), input);
    let file = dev.run_from(&["produce", "a", "-K", ":"], b"k:1\nk:2\nbad\nk:4\n");
    assert_eq!(file.code, 1, "{file:?}");
    assert!(
        file.err
            .contains("line 3: no \":\" between key and value in \"bad\"; nothing was written"),
        "{file:?}"
    );
    let piped = produce(&[], "k:1\nk:2\nbad\nk:4\n");
    assert_eq!(piped.code, 1, "{piped:?}");
    for words in [
        "wrote 2 records to a; resume with --skip-lines 2",
        "error: line 3: no \":\"",
    ] {
        assert!(piped.err.contains(words), "{piped:?}");
    }
    produce(&["--skip-lines", "2"], "k:1\nk:2\nk:3\nk:4\n").ok();
    assert_eq!(dev.run(&["consume", "a", "-f", "-e"]).ok(), "1\n2\n3\n4\n");
}

#[test]
fn a_copy_keeps_every_part_of_a_record_and_goes_on_where_it_was() {
    let dev = Dev::start();
    for topic in ["from", "to"] {
        dev.run(&["topic", "create", topic, "-p", "4"]).ok();
    }
    dev.run_from(
        &["produce", "from", "-H", "h=1", "-K", ":"],
        b"k:v\n\xff\x00:\xfe\nx:\n",
    )
    .ok();
    dev.run(&["produce", "from", "-p", "3", "--null", "NIL", "-v", "NIL"])
        .ok();
    let progress = dev.folder.path().join("progress");
    let read = |topic: &str| -> Vec<Value> {
        let printed = dev.run(&["consume", topic, "-f", "-e", "-o", "json"]).ok();
        let mut records: Vec<Value> = printed
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        records.sort_by_key(|record| (record["partition"].as_i64(), record["offset"].as_i64()));
        records
            .iter_mut()
            .for_each(|record| record["topic"] = Value::Null);
        records
    };
    let copy = |input: &str| -> Done {
        let line = [
            "produce",
            "to",
            "--input",
            "json",
            "--resume",
            progress.to_str().unwrap(),
        ];
        dev.run_with(&line, input)
    };
    let all = dev.run(&["consume", "from", "-f", "-e", "-o", "json"]).ok();
    let cut = all.lines().next().unwrap().len() + 9;
    let interrupted = copy(&all[..cut]);
    assert_eq!(interrupted.code, 1, "{interrupted:?}");
    assert!(
        interrupted
            .err
            .contains("wrote 1 record to to; run the same command"),
        "{interrupted:?}"
    );
    assert_eq!(
        copy(&all).err,
        "wrote 3 records to to; 1 was written by an earlier run\n"
    );
    assert_eq!(
        copy(&all).err,
        "wrote 0 records to to; 4 were written by an earlier run\n"
    );
    assert_eq!(read("to"), read("from"));
}

#[test]
fn resume_writes_the_same_input_on_and_refuses_any_other() {
    let dev = Dev::start();
    let progress = dev.folder.path().join("progress").display().to_string();
    let resume = ["produce", "days", "--resume", &progress];
    dev.run(&["topic", "create", "days"]).ok();
    let read = || dev.run(&["consume", "days", "-f", "-e"]).ok();
    dev.run_with(&resume, "1\n2\n3\n").ok();
    let grown = dev.run_with(&resume, "1\n2\n3\n4\n");
    assert_eq!(
        grown.err,
        "wrote 1 record to days; 3 were written by an earlier run\n"
    );
    for other in ["5\n6\n7\n8\n9\n", "5\n", "1\n2\n"] {
        for done in [
            dev.run_with(&resume, other),
            dev.run_from(&resume, other.as_bytes()),
        ] {
            assert_eq!(done.code, 1, "{other:?}: {done:?}");
            let words =
                "differs from that of the earlier run; to produce it from the beginning, use --resume";
            assert!(done.err.contains(words), "{done:?}");
        }
    }
    let json = dev.run_with(&[&resume[..], &["-i", "json"]].concat(), "{\"value\":\"1\"}\n");
    assert!(
        json.code == 1 && json.err.contains("input format `text`"),
        "{json:?}"
    );
    assert_eq!(read(), "1\n2\n3\n4\n");
    dev.run(&["topic", "delete", "days"]).ok();
    dev.run(&["topic", "create", "days"]).ok();
    let anew = dev.run_with(&resume, "1\n2\n3\n4\n5\n");
    assert!(
        anew.code == 1 && anew.err.contains("has since been deleted"),
        "{anew:?}"
    );
}

#[test]
fn a_group_does_not_go_on_behind_what_nobody_took() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a"]).ok();
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(5);
    dev.run_with(&["produce", "a"], &lines).ok();
    let mut child = dev.begin(&["consume", "a", "-f", "-g", "g"]);
    let mut some = [0; 10];
    child.stdout.take().unwrap().read_exact(&mut some).unwrap();
    assert!(child.wait().unwrap().success());
    assert_eq!(describe(&dev, "g")[0]["offset"], 0);
}

#[test]
fn a_consumer_whose_output_nobody_takes_ends_by_the_first_signal() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a"]).ok();
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(5);
    dev.run_with(&["produce", "a"], &lines).ok();
    let mut child = dev.begin(&["consume", "a", "-f", "-g", "g"]);
    let mut output = child.stdout.take().unwrap();
    output.read_exact(&mut [0; 10]).unwrap();
    terminate(&child);
    assert!(child.wait().unwrap().success());
    drop(output);
    assert_eq!(describe(&dev, "g")[0]["offset"], 0);
}

#[test]
fn a_group_is_moved_to_a_time_as_people_write_it_and_not_without_a_word_to_where_nothing_is() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a"]).ok();
    // Of the first day of 2024, and of the second.
    let records = r#"{"value": "old", "timestamp": 1704067200000}
{"value": "new", "timestamp": 1704153600000}
"#;
    dev.run_with(&["produce", "a", "--input", "json"], records).ok();
    dev.run(&["consume", "a", "-f", "-g", "g", "-n", "2"]).ok();
    let reset = |to: &str, more: &[&str]| {
        let done = dev.run(&[&["group", "reset", "g", "-t", "a", "--to", to, "--execute"], more].concat());
        (done.code, done.err, describe(&dev, "g")[0]["offset"].as_i64())
    };
    for time in ["2024-01-01T12:00Z", "@1704110400", "@1704110400000"] {
        let (code, err, offset) = reset(time, &[]);
        assert_eq!((code, offset), (0, Some(1)), "{err}");
        assert!(
            err.starts_with("resetting to 2024-01-01 ") && err.contains(" days ago"),
            "{err}"
        );
        reset("latest", &[]);
    }
    for (to, words) in [
        ("@1704110", "consume all records again"),
        ("-15m", "skip all records"),
        ("7", "higher than latest"),
    ] {
        let (code, err, offset) = reset(to, &[]);
        assert_eq!((code, offset), (1, Some(2)), "{err}");
        assert!(
            err.contains(words) && err.contains("--yes to reset them anyway"),
            "{err}"
        );
    }
    assert_eq!(reset("@1704110", &["--yes"]).2, Some(0));
    assert_eq!(
        dev.run(&["consume", "a", "-e", "--offset", "2024-01-01T12:00Z"])
            .ok(),
        "new\n"
    );
    let nothing = dev.run(&["consume", "a", "-e", "--offset", "-15m"]);
    assert!(
        nothing.err.contains("no records from the start position"),
        "{nothing:?}"
    );
}

#[test]
fn a_time_is_told_in_the_zone_that_the_environment_names() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a"]).ok();
    dev.run(&["produce", "a", "-v", "v"]).ok();
    for (zone, offset) in [
        ("America/New_York", "-05:00"),
        ("Asia/Kolkata", "+05:30"),
        ("EST5EDT", "-05:00"),
        ("<+07>-7", "+07:00"),
    ] {
        let done = dev.run_in_zone(zone, &["consume", "a", "-e", "--offset", "2024-01-10T13:58"]);
        let expected = format!("starting at 2024-01-10 13:58:00 {offset}");
        assert!(done.err.starts_with(&expected), "{zone}: {done:?}");
    }
}

// Records that were read and are gone since, with an old copy of the folder for example.
#[test]
fn a_group_ahead_of_its_partition_is_shown_so_wherever_its_lag_is() {
    let dev = Dev::start();
    dev.run(&["produce", "t", "-v", "x"]).ok();
    dev.run(&["consume", "t", "-g", "g", "-f", "-n", "1"]).ok();
    let (_, folder) = dev.stop();
    let data = folder.path().join("data");
    std::fs::remove_file(data.join(".kafka_cleanshutdown")).unwrap();
    std::fs::write(data.join("t-0/00000000000000000000.log"), "").unwrap();
    let dev = Dev::start_in(folder);
    let listed = dev.run(&["group", "list", "-o", "json"]).ok();
    let described = dev.run(&["group", "describe", "g", "-o", "json"]).ok();
    assert!(described.contains("\"lag\":-1"), "{described}");
    assert!(listed.contains("\"lag\":-1"), "{listed}");
}

#[test]
fn verifying_the_indexes_of_a_directory_does_not_dump_its_segments() {
    let (mut batch, directory) = (BatchBuilder::new(), tempfile::tempdir().unwrap());
    batch.append(1, None, Some(b"v"), &[]).unwrap();
    let segment = directory.path().join("00000000000000000000.log");
    std::fs::write(&segment, batch.build().unwrap()).unwrap();
    std::fs::write(segment.with_extension("index"), []).unwrap();
    let dumped = Command::new(BINARY)
        .args(["log", "dump", "--verify-indexes"])
        .arg(directory.path())
        .output()
        .unwrap();
    let out = String::from_utf8_lossy(&dumped.stdout);
    assert!(
        out.contains(".index") && !out.contains("baseOffset"),
        "{dumped:?}"
    );
}

#[test]
fn a_record_of_millions_of_headers_is_dumped_in_the_memory_that_it_has() {
    const HEADERS: usize = 4_000_000;
    let header = HeaderRef {
        key: b"",
        value: None,
    };
    let mut batch = BatchBuilder::new().with_compression(Compression::of(Codec::Zstd));
    batch.append(1, None, Some(b"v"), &vec![header; HEADERS]).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let segment = folder.path().join("00000000000000000000.log");
    std::fs::write(&segment, batch.build().unwrap()).unwrap();
    // Kilobytes of addresses: a list of the headers would take 256 MB.
    let dumped = Command::new("sh")
        .args([
            "-c",
            "ulimit -v 200000; exec \"$0\" \"$@\"",
            BINARY,
            "log",
            "dump",
        ])
        .arg(&segment)
        .output()
        .unwrap();
    let told = String::from_utf8_lossy(&dumped.stderr);
    assert!(dumped.status.success(), "{told}");
    let commas = dumped.stdout.iter().filter(|byte| **byte == b',').count();
    assert_eq!(commas, HEADERS - 1, "{told}");
}

#[test]
fn records_are_deleted_before_an_offset_or_all_of_them() {
    let dev = Dev::start();
    dev.run_with(&["produce", "t"], "1\n2\n3\n4\n").ok();
    let delete = |which: &[&str]| dev.run(&[&["records", "delete", "t:0"], which].concat());
    assert_eq!(
        delete(&["--before", "2"]).ok(),
        "t-0: log start offset is now 2\n"
    );
    assert_eq!(dev.run(&["consume", "t", "-f", "-e"]).ok(), "3\n4\n");
    let beyond = delete(&["--before", "5"]);
    assert_eq!(beyond.code, 1, "{beyond:?}");
    assert!(
        beyond.out.starts_with("t-0: no records were deleted: "),
        "{beyond:?}"
    );
    assert_eq!(delete(&["--all"]).ok(), "t-0: log start offset is now 4\n");
    assert_eq!(dev.run(&["consume", "t", "-f", "-e"]).ok(), "");
}

#[test]
fn a_group_is_changed_only_once_its_plan_is_executed() {
    let dev = Dev::start();
    let run = |line: &str| dev.run(&line.split(' ').collect::<Vec<_>>());
    for line in ["produce a -v x", "produce b -v x", "consume a b -f -g g -n 2"] {
        run(line).ok();
    }
    for (line, plan) in [
        (
            "group reset-offsets g --to earliest",
            "b       0           1            0\n",
        ),
        (
            "group delete-offsets g -t a",
            "a       0           0        would be deleted\n",
        ),
        ("group delete g", "would delete group g with 1 offset\n"),
    ] {
        let before = describe(&dev, "g");
        let shown = run(line);
        assert!(
            shown.out.ends_with(plan) && shown.err.contains("--execute"),
            "{shown:?}"
        );
        assert_eq!(describe(&dev, "g"), before, "{line}");
        run(&format!("{line} --execute")).ok();
    }
    assert!(run("group list").ok().starts_with("no groups found"));
}

#[test]
fn a_file_is_written_with_the_headers_of_each_record_and_counted_in_the_list() {
    let dev = Dev::start();
    let path = dev.folder.path().join("records.jsonl");
    let produce = || dev.run(&["produce", "a", path.to_str().unwrap(), "-i", "json"]);
    assert!(produce().err.contains(&format!("cannot read {}", path.display())));
    let records = r#"{"value": "one", "headers": [{"key": "h", "value": "1"}]}
{"value": "two", "headers": [{"key": "h", "value": "2"}]}"#;
    std::fs::write(&path, records).unwrap();
    produce().ok();
    assert_eq!(
        dev.run(&["consume", "a", "-f", "-e", "--header", "h=2"]).ok(),
        "two\n"
    );
    // A busy broker may leave the figures out.
    let mut lists = (0..20).map(|_| dev.run(&["topic", "list", "-o", "json"]).ok());
    assert!(lists.any(|list| list.contains(r#""records":2,"#)));
}

#[test]
fn a_search_with_an_end_begins_with_the_first_record() {
    let dev = Dev::start();
    dev.run(&["produce", "a", "-v", "one"]).ok();
    assert_eq!(dev.run(&["consume", "a", "--grep", "on", "-e"]).ok(), "one\n");
}

#[test]
fn a_topic_keeps_its_retention_where_the_rest_of_a_change_is_refused() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a", "-p", "3"]).ok();
    let refused = dev.run(&["topic", "alter", "a", "-p", "2", "-c", "retention.ms=77777"]);
    assert!(refused.err.contains("INVALID_PARTITIONS"), "{}", refused.err);
    assert!(!dev.run(&["config", "describe", "-t", "a"]).ok().contains("77777"));
}

#[test]
fn nothing_is_printed_beyond_the_time_to_end_at() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t", "-p", "1"]).ok();
    dev.run_with(&["produce", "t"], "early\n").ok();
    dev.run_with(&["produce", "t"], "late\n").ok();
    let last = dev
        .run(&["consume", "t", "--offset", "1", "-e", "-o", "json"])
        .ok();
    let last: serde_json::Value = serde_json::from_str(&last).unwrap();
    let until = format!("@{}", last["timestamp"]);
    assert_eq!(dev.run(&["consume", "t", "--until", &until]).ok(), "early\n");
}

#[test]
fn reading_begins_at_a_time_or_some_time_ago() {
    let dev = Dev::start();
    let lines = "{\"value\":\"old\",\"timestamp\":1700000000000}\n{\"value\":\"new\"}\n";
    dev.run(&["topic", "create", "t", "-p", "1", "-c", "retention.ms=-1"])
        .ok();
    dev.run_with(&["produce", "t", "-i", "json"], lines).ok();
    let from = |time| dev.run(&["consume", "t", "--offset", time, "-e"]).ok();
    assert_eq!(from("@1700000000000"), "old\nnew\n");
    assert_eq!(from("@1700000000001"), "new\n");
    assert_eq!(from("@4000000000000"), "");
    let reset = "auto.offset.reset=by_duration:P1D";
    assert_eq!(dev.run(&["consume", "t", "-n", "1", "-X", reset]).ok(), "new\n");
}
