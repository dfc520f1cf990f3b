//! Reading in a share group, by the command and under the name of Kafka's script.

use crate::gracchus::Dev;
use crate::share_groups::words;

/// A broker with three records in `jobs`, which group `g` will read from the first.
fn queue() -> Dev {
    let dev = Dev::start();
    dev.run(&words("topic create jobs -p 1")).ok();
    dev.run(&words("config set --group g share.auto.offset.reset=earliest"))
        .ok();
    dev.run_with(&words("produce jobs"), "a\nb\nc\n").ok();
    dev
}

#[test]
fn neither_a_filter_nor_releasing_uses_records_up() {
    let dev = queue();
    let consume = |more: &str| dev.run(&words(&format!("consume jobs --share -g g -t 20 {more}")));
    for filter in ["--grep b", "--key k", "--header h", "--where a=1 --reject"] {
        let refused = consume(filter);
        assert!(
            refused.code == 2 && refused.err.contains("consumed without being shown"),
            "{refused:?}"
        );
    }
    let released = consume("--release");
    assert!(
        released.err.contains("share.delivery.count.limit"),
        "{released:?}"
    );
    assert_eq!(released.ok(), "a\nb\nc\n");
    assert_eq!(consume("-n 3").ok(), "a\nb\nc\n");
}

#[test]
fn the_plan_of_a_reset_says_what_is_done_with_and_would_come_again() {
    let dev = queue();
    let script = |to: &str| {
        let line = format!("kafka-share-groups --reset-offsets --group g --all-topics --dry-run --to-{to}");
        dev.script(&words(&line), "").err
    };
    dev.run(&words(
        "group reset-offsets g --share -t jobs --to earliest --execute",
    ))
    .ok();
    assert_eq!(script("current"), "");
    dev.run(&words("consume jobs --share -g g -n 3")).ok();
    let note = "completed 3 of the records from start offset 0";
    let (by_script, by_command) = (
        script("current"),
        dev.run(&words("group reset-offsets g --to +0")),
    );
    assert!(by_script.contains(note), "{by_script}");
    assert!(by_command.err.contains(note), "{by_command:?}");
    assert_eq!(script("latest"), "");
}

#[test]
fn what_one_member_accepts_no_other_gets_and_what_it_releases_comes_again() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "jobs", "-p", "1"]).ok();
    dev.run(&[
        "config",
        "set",
        "--group",
        "g",
        "share.auto.offset.reset=earliest",
    ])
    .ok();
    dev.run_with(&["produce", "jobs"], "a\nb\nc\nd\n").ok();
    let consume = |more: &[&str]| {
        dev.run(&[&["consume", "jobs", "--share", "-g", "g"], more].concat())
            .ok()
    };
    assert_eq!(consume(&["-n", "1"]), "a\n");
    assert_eq!(consume(&["-n", "1", "--reject"]), "b\n");
    assert_eq!(consume(&["-n", "1", "--release"]), "c\n");
    let line = "kafka-console-share-consumer --topic jobs --group g --max-messages 2 --formatter-property print.delivery=true";
    let script = dev.script(&line.split(' ').collect::<Vec<_>>(), "");
    assert!(
        script.err.contains("Processed a total of 2 messages"),
        "{script:?}"
    );
    assert_eq!(script.ok(), "Delivery:2\tc\nDelivery:1\td\n");
    dev.run_with(&["produce", "jobs"], "e\n").ok();
    assert_eq!(consume(&["-n", "1"]), "e\n");
}
