//! Share groups in `gracchus group` and in Kafka's scripts.

use crate::gracchus::Dev;

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// The lines of a table, with one blank between its cells.
pub(crate) fn rows(text: &str) -> Vec<String> {
    let lines = text.lines().filter(|line| !line.is_empty());
    lines
        .map(|line| Vec::from_iter(line.split_whitespace()).join(" "))
        .collect()
}

#[test]
fn a_share_group_is_made_moved_and_deleted_by_commands_and_by_scripts() {
    let dev = Dev::start();
    let run = |line: &str| dev.run(&words(line));
    let script = |line: &str| rows(&dev.script(&words(line), "").ok());
    run("topic create t --partitions 2").ok();
    dev.run_with(&words("produce t --partition 0"), "a\nb\nc\n").ok();
    run("group reset-offsets g --share --topic t --to earliest --execute").ok();
    assert_eq!(rows(&run("group list").ok())[1], "g share Empty 3");
    assert_eq!(
        script("kafka-groups --list"),
        ["GROUP TYPE PROTOCOL", "g Share share"]
    );
    assert_eq!(
        script("kafka-share-groups --list --state empty"),
        ["GROUP STATE", "g Empty"]
    );
    assert_eq!(script("kafka-consumer-groups --list"), [""; 0]);

    run("group reset-offsets g --topic t:0 --to +2 --execute").ok();
    assert!(rows(&run("group describe g").ok()).ends_with(&["t 0 2 1 0".into(), "t 1 0 0 0".into()]));
    let moved = script("kafka-share-groups --reset-offsets --group g --all-topics --to-latest --execute");
    assert_eq!(moved[1..], ["g t 0 3", "g t 1 0"]);
    let described = script("kafka-share-groups --describe --group g");
    assert_eq!(
        described,
        ["GROUP TOPIC PARTITION START-OFFSET LAG", "g t 0 3 0", "g t 1 0 0"]
    );

    assert!(
        run("group delete-offsets g --topic t:0 --execute")
            .err
            .contains("only be deleted for a whole topic")
    );
    run("group delete-offsets g --topic t --execute").ok();
    let again = script("kafka-share-groups --delete-offsets --group g --topic t");
    assert_eq!(again[1], "t Error: There is no offset information to delete.");
    assert!(script("kafka-share-groups --delete --group h")[1].ends_with("'h' is not a share group."));
    assert_eq!(run("group delete g --execute").ok(), "deleted group g\n");
    assert_eq!(script("kafka-share-groups --list"), [""; 0]);
}
