//! Settings that somebody changes while a broker serves, by `gracchus` and by `kafka-configs`.

use crate::gracchus::Dev;

#[test]
fn a_setting_is_made_explained_and_taken_back() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    let altered = dev
        .run(&[
            "topic",
            "alter",
            "t",
            "-c",
            "retention.ms=5000",
            "--partitions",
            "3",
        ])
        .ok();
    assert_eq!(altered, "topic t: updated retention.ms; now has 3 partitions\n");
    let of_topic = ["--topic", "t"];
    let set = [
        "config",
        "set",
        "max.message.bytes=100",
        "cleanup.policy+=compact",
    ];
    assert_eq!(
        dev.run(&[&set[..], &of_topic].concat()).ok(),
        "topic t: max.message.bytes, cleanup.policy set\n"
    );
    let large = dev.run(&["produce", "t", "-v", &"x".repeat(200)]);
    assert!(
        large.code != 0 && large.err.contains("max.message.bytes (100)"),
        "{large:?}"
    );
    let described = dev.run(&[&["config", "describe"][..], &of_topic].concat()).ok();
    for row in [
        ["cleanup.policy", "delete,compact", "topic"],
        ["max.message.bytes", "100", "topic"],
        ["retention.ms", "5000", "topic"],
    ] {
        let is_row = |line: &str| line.split_whitespace().eq(row);
        assert!(described.lines().any(is_row), "{row:?}: {described}");
    }
    dev.run(&["config", "set", "--all-brokers", "message.max.bytes=7000"])
        .ok();
    let taken = ["config", "unset", "max.message.bytes", "cleanup.policy"];
    dev.run(&[&taken[..], &of_topic].concat()).ok();
    dev.run(&["produce", "t", "-v", &"x".repeat(200)]).ok();
    let explained = dev
        .run(&[&["config", "explain", "max.message.bytes"][..], &of_topic].concat())
        .ok();
    assert!(
        explained.starts_with("max.message.bytes of topic t is 7000\n"),
        "{explained}"
    );
    for words in ["dynamic cluster default", "1048588", "no restart needed"] {
        assert!(explained.contains(words), "{words}: {explained}");
    }
}

#[test]
fn mistakes_are_told_at_once() {
    let dev = Dev::start();
    for (arguments, words) in [
        (
            &["config", "describe", "--broker", "7"][..],
            "broker 7 not found in the cluster (available ids: 1)",
        ),
        (
            &["config", "set", "--broker", "7", "log.retention.ms=1"],
            "broker 7 not found",
        ),
        (
            &["config", "set", "--broker", "1", "node.id=7"],
            "Cannot update these configs dynamically",
        ),
        (
            &["config", "set", "--topic", "t", "retention.ms=1"],
            "The topic 't' does not exist",
        ),
        (&["config", "set", "retention.ms=1"], "specify a resource"),
        (
            &["config", "explain", "no.such"],
            "unknown configuration key no.such",
        ),
    ] {
        let done = dev.run(arguments);
        assert!(
            done.code != 0 && done.err.contains(words),
            "{arguments:?}: {done:?}"
        );
    }
    let warned = dev.run(&["config", "set", "--all-brokers", "my.plugin=1"]);
    assert!(
        warned.code == 0 && warned.err.contains("is not a broker configuration key"),
        "{warned:?}"
    );
}

#[test]
fn a_broker_logs_what_it_is_told_to_log() {
    let mut dev = Dev::start();
    dev.run(&["config", "set", "--log", "1", "broker=debug"]).ok();
    let described = dev.run(&["config", "describe", "--log", "1"]).ok();
    let is_row = |line: &str| line.split_whitespace().take(2).eq(["broker", "DEBUG"]);
    assert!(described.lines().any(is_row), "{described}");
    // That connection has ended.
    while !dev.logged().contains("connection ended: ") {}
}

/// Calls of `kafka-configs` one after the other, and what Apache Kafka 4.4.0 prints for each.
const SCRIPT: &str = "\
--alter --topic t --add-config retention.ms=7,cleanup.policy=[compact,delete]
Completed updating config for topic t.
--describe --topic t
Dynamic configs for topic t are:
  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}
  retention.ms=7 sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:retention.ms=7}
--alter --entity-type topics --entity-name t --delete-config retention.ms,cleanup.policy
Completed updating config for topic t.
--describe --entity-type topics --entity-name t
Dynamic configs for topic t are:
--alter --broker-defaults --add-config log.retention.ms=9
Completed updating default config for brokers in the cluster.
--alter --broker 1 --add-config log.retention.ms=8
Completed updating config for broker 1.
--describe --broker 1
Dynamic configs for broker 1 are:
  log.retention.ms=8 sensitive=false synonyms={DYNAMIC_BROKER_CONFIG:log.retention.ms=8, DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=9, DEFAULT_CONFIG:log.retention.hours=168}
--describe --entity-type brokers --entity-default
Default configs for brokers in the cluster are:
  log.retention.ms=9 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:log.retention.ms=9}
  min.insync.replicas=1 sensitive=false synonyms={DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=1}
--describe --topic none
The topic 'none' doesn't exist and doesn't have dynamic config.
--alter --user u --add-config producer_byte_rate=1024
Completed updating config for user u.
--describe --entity-type users
Quota configs for user-principal 'u' are producer_byte_rate=1024.0
--alter --user u --delete-config producer_byte_rate
Completed updating config for user u.
--describe --entity-type users
--alter --ip 127.0.0.1 --add-config connection_creation_rate=1000000
Completed updating config for ip 127.0.0.1.
--describe --ip 127.0.0.1
Quota configs for ip '127.0.0.1' are connection_creation_rate=1000000.0
";

#[test]
fn the_script_changes_and_shows_what_apache_kafka_does() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    let mut printed = String::new();
    for call in SCRIPT.lines().filter(|line| line.starts_with("--")) {
        let arguments: Vec<&str> = ["kafka-configs"].into_iter().chain(call.split(' ')).collect();
        printed += &format!("{call}\n{}", dev.script(&arguments, "").ok());
    }
    assert_eq!(printed, SCRIPT);
    let refused = dev.script(
        &[
            "kafka-configs",
            "--alter",
            "--topic",
            "t",
            "--add-config",
            "no.such=1",
        ],
        "",
    );
    assert_eq!(refused.code, 1);
    let words = "ExecutionException: org.apache.kafka.common.errors.InvalidConfigurationException: Unknown topic config name: \
                 no.such";
    assert!(refused.err.contains(words), "{refused:?}");
}

#[test]
fn no_name_begins_a_line_of_the_log() {
    let dev = Dev::start_with_variable("GRACCHUS_LOG_FORMAT", "text", &["--override", "odd\nkey\rä=1"]);
    let is_whole = |line: &String| line.contains(r"odd\nkey\rä");
    assert!(dev.log.iter().any(is_whole), "{:?}", dev.log);
}

#[test]
fn the_log_is_json_lines_on_request_and_its_levels_still_change() {
    let parsed = |line: &String| serde_json::from_str::<serde_json::Value>(line).unwrap();
    let says = |event: &serde_json::Value, words| event["message"].as_str().unwrap().contains(words);
    let mut dev = Dev::start_with_variable("GRACCHUS_LOG_FORMAT", "json", &["--override", "odd\"\nkey=1"]);
    let warning = dev
        .log
        .iter()
        .map(parsed)
        .find(|event| says(event, "odd\"\nkey"))
        .unwrap();
    assert_eq!(warning["level"], "WARN");
    assert_eq!(warning["target"], "gracchus::commands::server");
    warning["timestamp"]
        .as_str()
        .unwrap()
        .parse::<jiff::Timestamp>()
        .unwrap();
    dev.run(&["config", "set", "--log", "1", "broker=info"]).ok();
    dev.begin_stop();
    let lines = std::iter::repeat_with(|| dev.logged()).filter(|line| line.contains("Kafka Server stopped"));
    assert_eq!(lines.map(|line| parsed(&line)).next().unwrap()["level"], "INFO");
}

#[test]
fn a_topic_key_that_kafka_lacks_is_shown_as_editable() {
    let dev = Dev::start();
    dev.run(&["topic", "create", "t"]).ok();
    let json = dev
        .run(&["config", "describe", "--topic", "t", "--all", "-o", "json"])
        .ok();
    let entries: Vec<serde_json::Value> = serde_json::from_str(&json).unwrap();
    let durability = entries.iter().find(|it| it["name"] == "durability").unwrap();
    assert_eq!(durability["read_only"], false);
}
