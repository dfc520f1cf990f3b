//! What the binary advises can be followed, and what it shows hides nothing.

use std::process::Command;

use crate::gracchus::{BINARY, Dev, Done};

fn on(dev: &Dev, line: &str) -> Done {
    dev.run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn one_of_several_nodes_is_told_to_be_formatted_with_the_id_of_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let settings = include_str!("../../../../deploy/node-2.properties");
    let settings = settings.replace("http.listener", "#http.listener");
    std::fs::write(folder.path().join("two"), settings).unwrap();
    for line in [&["config", "check", "two"][..], &["server", "two"]] {
        let done = Done::of(
            Command::new(BINARY)
                .args(line)
                .current_dir(&folder)
                .output()
                .unwrap(),
        );
        let told = done.out + &done.err;
        let advice = "`gracchus storage format --cluster-id ID --config two` with the same id on every node";
        assert!(told.contains(advice), "{told}");
    }
}

#[test]
fn partitions_that_a_topic_got_later_count_for_its_groups() {
    let dev = Dev::start();
    for line in [
        "topic create t -p 1",
        "produce t -v a",
        "group reset g -t t --to latest --execute",
        "topic alter t -p 2",
        "produce t -p 1 -v b",
    ] {
        on(&dev, line).ok();
    }
    let described = on(&dev, "group describe g").ok();
    let last: Vec<_> = described.lines().last().unwrap().split_whitespace().collect();
    assert_eq!(last, ["t", "1", "-", "1", "1", "-"], "{described}");
    assert!(on(&dev, "group list -o json").ok().contains("\"lag\":1"));
    on(&dev, "group reset g --to latest --execute").ok();
    assert!(on(&dev, "group list -o json").ok().contains("\"lag\":0"));
}

#[test]
fn a_mistake_is_told_with_what_would_be_right() {
    let dev = Dev::start();
    on(&dev, "topic create t").ok();
    on(&dev, "produce t -v a").ok();
    for (line, code, words) in [
        (
            "topic alter t --unset nonsense",
            1,
            "unknown topic configuration key nonsense",
        ),
        (
            "config unset nonsense --topic t",
            1,
            "unknown topic configuration key nonsense",
        ),
        ("topic alter t", 2, "--unset"),
        ("topic alter t -c retension.ms=3", 1, "did you mean retention.ms?"),
        (
            "topic create x -c retension.ms=3",
            1,
            "did you mean retention.ms?",
        ),
        ("consume t --offset soon", 2, "@MILLISECONDS"),
        ("consume t --offset 1798224258000", 1, "write @1798224258000"),
        ("group reset g -t t --to 1798224258000", 0, "write @1798224258000"),
        ("group reset g -t t --to -1h", 0, "--execute --yes"),
        (
            "group reset g -t t --to latest --execute",
            0,
            "reset the offsets of group g\n",
        ),
    ] {
        let done = on(&dev, line);
        assert!(done.code == code && done.err.contains(words), "{line}: {done:?}");
    }
}
