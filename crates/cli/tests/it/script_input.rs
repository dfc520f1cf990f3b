//! Under Kafka's script names, bytes, patterns and flags mean what they mean to Kafka.

use crate::gracchus::{Dev, run};
use crate::produce_input::piped;
use crate::saved_files::{assert_says, call, with_file};

#[test]
fn the_console_producer_cuts_and_decodes_as_kafkas_does() {
    let dev = Dev::start();
    let by_bar = r"parse.headers=true headers.separator=\| headers.key.separator== headers.delimiter=#";
    let cases = [
        ("", &b"one\rtwo\rthree\r"[..], "one\ntwo\nthree\n", (0, "")),
        (
            "",
            b"a\r\n\nb\rc\n\xe9\nlast",
            "a\n\nb\nc\n\u{fffd}\nlast\n",
            (0, "not valid UTF-8"),
        ),
        ("", b"\xef\xbb\xbfa\n", "\u{feff}a\n", (0, "byte order mark")),
        (
            r"parse.key=true key.separator=\t",
            b"k\\tv\nk\tw\n",
            "v\n",
            (1, "line number 2"),
        ),
        (by_bar, b"a=1|b=2|#v\n", "a:1,b:2\tv\n", (0, "")),
        (
            "parse.keys=true",
            b"k\tv\n",
            "k\tv\n",
            (0, "did you mean parse.key?"),
        ),
    ];
    for (topic, (properties, input, records, (code, message))) in cases.into_iter().enumerate() {
        let mut line = format!("kafka-console-producer --topic {topic}");
        line.extend(
            properties
                .split_whitespace()
                .map(|it| format!(" --reader-property {it}")),
        );
        assert_says(&piped(&dev, &line, input), code, message);
        let read = format!(
            "kafka-console-consumer --topic {topic} --partition 0 --from-beginning --timeout-ms 60000 \
             --formatter-property print.headers=true --max-messages {}",
            records.lines().count()
        );
        assert_eq!(call(&dev, &read).ok().replace("NO_HEADERS\t", ""), records);
    }
}

#[test]
fn patterns_have_javas_syntax() {
    let dev = Dev::start();
    call(&dev, "produce a.b -v yes").ok();
    call(&dev, "produce axb -v no").ok();
    for (line, expected) in [
        (r"kafka-topics --list --topic \Qa.b\E", "a.b\n"),
        (r"kafka-get-offsets --topic a(?!x).\p{Lower}", "a.b:0:1\n"),
        (
            "kafka-console-consumer --whitelist (?!ax)a.* --from-beginning --max-messages 1",
            "yes\n",
        ),
        (
            r"kafka-consumer-groups --validate-regex \pL{x}",
            "The regular expression `\\pL{x}` is valid.\n",
        ),
    ] {
        assert_eq!(call(&dev, line).ok(), expected);
    }
    let perf = r"kafka-producer-perf-test --topic p --num-records 1 --throughput -1 --payload-file FILE --payload-delimiter \Q|\E";
    assert!(with_file(&dev, perf, "a|b||").ok().contains("records read: 3\n"));
}

#[test]
fn one_dash_and_a_trailing_comma_are_accepted() {
    let dev = Dev::start();
    call(&dev, "kafka-topics -create --topic t -partitions 2").ok();
    call(
        &dev,
        "kafka-configs --alter --topic t --add-config retention.ms=4000000,",
    )
    .ok();
    let topic = call(&dev, "kafka-topics --describe --topic t").ok();
    assert!(
        topic.contains("PartitionCount: 2") && topic.contains("retention.ms=4000000"),
        "{topic}"
    );
}

#[test]
fn removed_flags_work_with_a_note() {
    let dev = Dev::start();
    for (line, output) in [
        ("kafka-console-producer --topic t", ""),
        (
            "kafka-producer-perf-test --topics t --messages 4 --message-size 9 --threads 1",
            "4 records sent",
        ),
        (
            "kafka-consumer-perf-test --topic t --messages 5 --threads 1 --new-consumer",
            ", 5, ",
        ),
        ("kafka-get-offsets --topic t --offsets 1", "t:0:5\n"),
    ] {
        let line = format!("{line} --broker-list PLAINTEXT://{}", dev.server);
        let done = run(&Vec::from_iter(line.split(' ')), "v\n");
        assert_says(
            &done,
            0,
            "removed --broker-list. Former name of --bootstrap-server.",
        );
        assert!(
            done.out.contains(output) && !done.out.contains("note:"),
            "{done:?}"
        );
    }
    let done = run(&["kafka-topics", "--list", "--zookeeper", &dev.server], "");
    assert_says(&done, 1, "removed --zookeeper");
}
