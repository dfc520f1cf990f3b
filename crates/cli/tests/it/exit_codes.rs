//! One mistake, one exit code, whichever tool it is made with.

use crate::gracchus::{Dev, run};

#[test]
fn the_same_mistake_has_the_same_code_in_every_tool() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "a"]).ok();
    let tools: [&[&str]; 6] = [
        &["topic", "describe", "a"],
        &["group", "list"],
        &["produce", "a", "-v", "v"],
        &["consume", "a", "-e"],
        &["perf", "produce", "a", "-n", "1"],
        &["perf", "latency", "a", "-n", "1"],
    ];
    for tool in tools {
        let with = |more: &[&str]| dev.run(&[tool, more].concat());
        let flag = with(&["--no-such-flag"]);
        let setting = with(&["-X", "request.timeout.ms=soon"]);
        let nobody = run(&[tool, &["-b", "127.0.0.1:1"]].concat(), "");
        assert_eq!(
            (flag.code, setting.code, nobody.code),
            (2, 2, 1),
            "{tool:?}: {flag:?} {setting:?} {nobody:?}"
        );
        assert!(setting.err.contains("request.timeout.ms"), "{setting:?}");
    }
    // Kafka's scripts have Kafka's codes.
    let script = dev.script(&["kafka-topics", "--no-such-flag"], "");
    assert_eq!(script.code, 1, "{script:?}");
    assert!(run(&["--help"], "").ok().contains("Exit codes:"));
}

#[test]
fn what_is_wrong_by_itself_ends_with_2_whoever_finds_it() {
    let address = run(&["topic", "list", "-b", "localhost"], "");
    assert!(
        address.code == 2 && address.err.contains("localhost"),
        "{address:?}"
    );
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("n1");
    let data = folder.path().join("data");
    let text = format!(
        "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0\n\
         controller.listener.names=CONTROLLER\noffsets.topic.replication.factor=1\nnum.io.threads=2\n\
         num.io.threads=3\nlog.dirs={}\n",
        data.display()
    );
    std::fs::write(&file, text).unwrap();
    let name = file.to_str().unwrap();
    let format = ["storage", "format", "-t", "x", "-c", name];
    let quorum = run(&format, "");
    assert!(
        quorum.code == 2 && quorum.err.contains("--standalone"),
        "{quorum:?}"
    );
    let check = || run(&["config", "check", name], "").ok();
    let told = check();
    let repeated = format!("{name}:6: num.io.threads has no effect: it is overridden by {name}:7");
    let unformatted = format!(
        "not formatted yet: {}; run `gracchus storage format --standalone",
        data.display()
    );
    assert!(told.contains(&repeated) && told.contains(&unformatted), "{told}");
    run(&[&format[..], &["--standalone"]].concat(), "").ok();
    assert!(!check().contains("not formatted"));
}

#[test]
fn settings_are_refused_all_at_once_and_shown_as_they_hold() {
    let dev = Dev::start();
    let two = ["-c", "retention.ms=soon", "-c", "segment.bytes=x"];
    let refused = dev.run(&[&["topic", "create", "a"], &two[..]].concat());
    assert_eq!(refused.code, 1, "{refused:?}");
    for key in ["retention.ms", "segment.bytes"] {
        assert!(refused.err.contains(key), "{refused:?}");
    }
    dev.run(&["topic", "create", "a", "-c", "retention.ms=7"]).ok();
    let shown = dev.run(&["config", "describe", "--topic", "a"]).ok();
    assert!(
        shown.contains("retention.ms          7       topic\n") && !shown.contains("segment.bytes"),
        "{shown}"
    );
    let all = dev.run(&["config", "describe", "--broker", "1", "--all"]).ok();
    assert!(all.contains("num.io.threads"), "{all}");
    let input = "{\"value\":\"1\"}\n\n{\"value\":\"2\"}\n";
    for done in [
        dev.run_with(&["produce", "a", "-i", "json"], input),
        dev.run_from(&["produce", "a", "-i", "json"], input.as_bytes()),
    ] {
        assert_eq!((done.code, &*done.err), (0, "wrote 2 records to a\n"));
    }
}
