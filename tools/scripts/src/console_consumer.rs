//! `kafka-console-consumer`: its flags and its lines. How a record is printed is in [`super::formatter`].

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use client::{Client, ClientConfig, Consumer, ConsumerConfig, OffsetReset};
use gracchus_commands::consume::{Ended, Limits, Tally, close, read};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::runtime::with_runtime;
use gracchus_terminal::signals::StopSignals;
use model::TopicPartition;

use super::admin::configured;
use super::formatter::Formatter;
use super::options::{
    BOOTSTRAP_SERVER, Flag, Misuse, NEW_CONSUMER, Parsed, Script, ZOOKEEPER, flag, option, replaced,
};

pub(super) const SCRIPT: Script = Script {
    about: "This script consumes records from topics and prints them.",
    flags: &[OF_CONSOLES, FLAGS],
    program: None,
    run,
};

/// Flags that `kafka-console-share-consumer` has too.
pub(super) const OF_CONSOLES: &[Flag] = &[
    BOOTSTRAP_SERVER,
    option("command-config", "String: file", "Consumer configuration file."),
    option(
        "command-property",
        "String: key=value",
        "Consumer configuration property. Repeatable.",
    ),
    option(
        "consumer-property",
        "String: key=value",
        "(DEPRECATED) Use --command-property instead.",
    ),
    flag(
        "enable-systest-events",
        "Also print an event when the consumer shuts down.",
    ),
    option(
        "formatter",
        "String: class",
        "Formatter class; only Kafka's built-in formatters are supported.",
    ),
    option(
        "formatter-config",
        "String: file",
        "Formatter configuration file.",
    ),
    option("key-deserializer", "String: class", "Key deserializer class."),
    option(
        "max-messages",
        "Integer: num_messages",
        "Exit after this many records.",
    ),
    option(
        "property",
        "String: key=value",
        "(DEPRECATED) Use --formatter-property instead.",
    ),
    option("topic", "String: topic", "Topic to consume."),
    option("value-deserializer", "String: class", "Value deserializer class."),
];

const FLAGS: &[Flag] = &[
    option(
        "consumer.config",
        "String: file",
        "(DEPRECATED) Use --command-config instead.",
    ),
    option(
        "formatter-property",
        "String: key=value",
        "Formatter property: print.timestamp, print.partition, print.offset, print.epoch, print.headers, \
         print.key, print.value, key.separator, line.separator, headers.separator, null.literal, or a \
         deserializer.",
    ),
    flag(
        "from-beginning",
        "Start from the earliest offset if the group has no committed offset.",
    ),
    option(
        "group",
        "String: consumer group id",
        "Consumer group id (default: a generated id).",
    ),
    option(
        "include",
        "String: Java regex (String)",
        "Consume all topics that match this regular expression.",
    ),
    option(
        "isolation-level",
        "String",
        "read_committed skips open and aborted transactions (default: read_uncommitted).",
    ),
    option(
        "offset",
        "String: consume offset",
        "With --partition: an offset, earliest, or latest (default: latest).",
    ),
    option("partition", "Integer: partition", "Consume only this partition."),
    flag(
        "skip-message-on-error",
        "Skip a record that cannot be printed, instead of exiting.",
    ),
    option(
        "timeout-ms",
        "Long: timeout_ms",
        "Exit if no record arrives within this time.",
    ),
    option(
        "delete-consumer-offsets",
        "String",
        "Not supported since Kafka 4.0.",
    ),
    replaced("whitelist", "include"),
    NEW_CONSUMER,
    ZOOKEEPER,
];

/// Old names and their new ones.
const RENAMED: [(&str, &str); 3] = [
    ("property", "formatter-property"),
    ("consumer-property", "command-property"),
    ("consumer.config", "command-config"),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    check(parsed)?;
    gracchus_terminal::output::text(&parsed.renamed(&RENAMED, "Option")?)?;
    let formatter = formatter(parsed)?;
    let configs = configs(parsed)?;
    let limits = Limits {
        max: parsed.number("max-messages")?,
        idle: parsed.number("timeout-ms")?.map(Duration::from_millis),
        ends: None,
    };
    with_runtime(consume(parsed, configs, &formatter, &limits))
}

pub(super) fn formatter(parsed: &Parsed) -> anyhow::Result<Formatter> {
    let mut settings = parsed.settings(&["formatter-config"], &["property", "formatter-property"])?;
    settings.extend(parsed.as_settings(&[
        ("key-deserializer", "key.deserializer"),
        ("value-deserializer", "value.deserializer"),
    ]));
    Ok(Formatter::new(parsed.get("formatter"), &settings)?)
}

fn check(parsed: &Parsed) -> Result<(), Misuse> {
    if parsed.exactly_one(&["topic", "include"]).is_err() {
        return Err(Misuse::with_usage(
            "Exactly one of the following arguments is required: [topic], [include]",
        ));
    }
    parsed.require("bootstrap-server")?;
    parsed.renamed(&RENAMED, "Option")?;
    for (a, b) in [("group", "partition"), ("from-beginning", "offset")] {
        if parsed.has(a) && parsed.has(b) {
            let message = format!("Options {a} and {b} cannot be specified together.");
            return Err(Misuse::with_usage(message));
        }
    }
    if parsed.has("partition") && !parsed.has("topic") {
        return Err(Misuse::with_usage(
            "The topic is required when partition is specified.",
        ));
    }
    if parsed.has("offset") && !parsed.has("partition") {
        return Err(Misuse::with_usage(
            "The partition is required when offset is specified.",
        ));
    }
    start(parsed).map(|_| ())
}

/// Where to begin in the one partition that `--partition` names.
fn start(parsed: &Parsed) -> Result<Result<i64, OffsetReset>, Misuse> {
    match parsed.get("offset") {
        None if parsed.has("from-beginning") => Ok(Err(OffsetReset::Earliest)),
        None => Ok(Err(OffsetReset::Latest)),
        Some(text) => match (text.to_ascii_lowercase().as_str(), text.parse::<i64>()) {
            ("earliest", _) => Ok(Err(OffsetReset::Earliest)),
            ("latest", _) => Ok(Err(OffsetReset::Latest)),
            (_, Ok(offset)) if offset >= 0 => Ok(Ok(offset)),
            _ => Err(Misuse::with_usage(format!(
                "The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a \
                 non-negative long."
            ))),
        },
    }
}

fn configs(parsed: &Parsed) -> anyhow::Result<(ClientConfig, ConsumerConfig)> {
    let mut settings = parsed.settings(
        &["consumer.config", "command-config"],
        &["consumer-property", "command-property"],
    )?;
    let given = |settings: &[(String, String)], key: &str| settings.iter().any(|(known, _)| known == key);
    settings.extend(parsed.as_settings(&[
        ("bootstrap-server", "bootstrap.servers"),
        ("isolation-level", "isolation.level"),
        ("group", "group.id"),
    ]));
    if parsed.has("from-beginning") {
        settings.push(("auto.offset.reset".to_owned(), "earliest".to_owned()));
    }
    if !parsed.has("partition") && !given(&settings, "group.id") {
        // A group that is used once: its offsets would be of no use to anybody.
        let group = format!("console-consumer-{}", RandomState::new().hash_one(0) % 100_000);
        settings.push(("group.id".to_owned(), group));
        if !given(&settings, "enable.auto.commit") {
            settings.push(("enable.auto.commit".to_owned(), "false".to_owned()));
        }
    }
    configured("console-consumer", ConsumerConfig::default(), &settings)
}

async fn consume(
    parsed: &Parsed,
    (client_config, consumer_config): (ClientConfig, ConsumerConfig),
    formatter: &Formatter,
    limits: &Limits,
) -> anyhow::Result<()> {
    let mut consumer = Consumer::new(Client::new(client_config)?, consumer_config)?;
    match (
        parsed.get("topic"),
        parsed.get("include"),
        parsed.number::<i32>("partition")?,
    ) {
        (Some(topic), _, Some(partition)) => {
            let partition = TopicPartition::new(topic, partition);
            consumer.assign(std::slice::from_ref(&partition));
            match start(parsed)? {
                Ok(offset) => consumer.seek(&partition, offset)?,
                Err(end) => consumer.seek_to(&partition, end)?,
            }
        }
        (Some(topic), _, None) => consumer.subscribe(&[topic.to_owned()])?,
        (None, include, _) => consumer.subscribe_java_pattern(include.unwrap_or_default())?,
    }
    let outcome = read(
        &mut consumer,
        limits,
        StopSignals::listen()?,
        async |record, out| {
            formatter.write(record, out);
            true
        },
    )
    .await;
    // Who reads the output may be gone; the group is left in order all the same.
    let closed = close(consumer, &outcome).await;
    let tally = outcome?;
    say_total(parsed, &tally)?;
    closed?;
    ending(&tally)
}

/// The last lines.
pub(super) fn say_total(parsed: &Parsed, tally: &Tally) -> anyhow::Result<()> {
    if tally.ended == Ended::Idle {
        eprintln!("ERROR Error processing message, terminating consumer process: ");
        eprintln!("org.apache.kafka.common.errors.TimeoutException");
    }
    eprintln!("Processed a total of {} messages", tally.records);
    if parsed.has("enable-systest-events") {
        gracchus_terminal::output::line("shutdown_complete")?;
    }
    Ok(())
}

/// Only a signal makes for another exit code than 0.
pub(super) fn ending(tally: &Tally) -> anyhow::Result<()> {
    match tally.ended {
        Ended::Stopped(code) => Err(Exit(code).into()),
        Ended::Done | Ended::Idle => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Parsed {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        SCRIPT.parse(&arguments).unwrap()
    }

    #[test]
    fn mistakes_are_named_as_the_script_names_them() {
        let message = |line: &str| check(&parsed(line)).unwrap_err().to_string();
        let server = "--bootstrap-server h:1";
        for (line, expected) in [
            (
                "--topic t --include x",
                "Exactly one of the following arguments is required: [topic], [include]",
            ),
            ("--topic t", "Missing required argument \"[bootstrap-server]\""),
            (
                "--topic t --partition 0 --group g --bootstrap-server h:1",
                "Options group and partition cannot be specified together.",
            ),
            (
                "--topic t --property a=b --formatter-property c=d --bootstrap-server h:1",
                "Options --property and --formatter-property cannot be specified together.",
            ),
        ] {
            assert_eq!(message(line), expected);
        }
        assert!(message(&format!("--topic t --offset 4 {server}")).contains("The partition is required"));
        assert!(
            message(&format!("--topic t --partition 0 --offset -4 {server}")).contains("'-4' is incorrect")
        );
        assert!(
            check(&parsed(&format!(
                "--topic t --partition 0 --offset LATEST {server}"
            )))
            .is_ok()
        );
    }

    #[test]
    fn a_reader_without_a_group_gets_one_that_commits_nothing() {
        let (client, consumer) =
            configs(&parsed("--topic t --bootstrap-server h:1 --from-beginning")).unwrap();
        assert_eq!(client.client_id, "console-consumer");
        assert!(consumer.group_id.unwrap().starts_with("console-consumer-"));
        assert!(!consumer.enable_auto_commit);
        assert_eq!(consumer.auto_offset_reset, OffsetReset::Earliest);
        let line = "--topic t --bootstrap-server h:1 --consumer-property group.id=g --isolation-level read_committed";
        let (_, consumer) = configs(&parsed(line)).unwrap();
        assert_eq!(consumer.group_id.as_deref(), Some("g"));
        assert!(consumer.enable_auto_commit);
        assert_eq!(consumer.isolation_level, client::IsolationLevel::ReadCommitted);
    }
}
