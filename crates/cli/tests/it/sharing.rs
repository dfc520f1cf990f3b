//! Reading in a share group, by the command and under the name of Kafka's script.

use crate::gracchus::Dev;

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
