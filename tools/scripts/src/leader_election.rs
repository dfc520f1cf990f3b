//! `kafka-leader-election`: its flags and its lines.

use client::{ElectionKind, ElectionOutcomes};
use gracchus_commands::files::{Shape, json_error};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use model::{ErrorCode, TopicPartition};
use serde_json::Value;

use super::admin::ask;
use super::java;
use super::options::{Flag, Misuse, Parsed, Script, flag, option};

pub(super) const SCRIPT: Script = Script {
    about: "This tool attempts to elect a new leader for a set of topic partitions. The type of elections supported are \
            preferred replicas and unclean replicas.",
    flags: &[FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    option(
        "admin.config",
        "String: config file",
        "(DEPRECATED) Use --command-config instead.",
    ),
    flag(
        "all-topic-partitions",
        "Run the election for all eligible partitions.",
    ),
    option(
        "bootstrap-server",
        "String: host:port",
        "REQUIRED: Bootstrap brokers, as a comma-separated list of host:port.",
    ),
    option(
        "command-config",
        "String: Config file",
        "Client configuration file.",
    ),
    option(
        "election-type",
        "[PREFERRED,UNCLEAN]",
        "REQUIRED: preferred elects the preferred replica; unclean elects any replica if the partition has \
         no leader.",
    ),
    option("partition", "Integer: partition id", "Partition of --topic."),
    option(
        "path-to-json-file",
        "String: Path to JSON file",
        "JSON file of partitions: {\"partitions\": [{\"topic\": \"foo\", \"partition\": 1}]}",
    ),
    option("topic", "String: topic name", "Topic of --partition."),
];

const TARGETS: [&str; 3] = ["topic", "all-topic-partitions", "path-to-json-file"];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let (kind, partitions) = check(parsed)?;
    let outcomes = ask(parsed, async |client| {
        Ok(client.elect_leaders(kind, partitions.as_deref()).await?)
    })?;
    let (text, failed) = report(&outcomes, kind);
    output::text(&text)?;
    if failed > 0 {
        eprintln!("{failed} replica(s) could not be elected");
        return Err(Exit(1).into());
    }
    Ok(())
}

/// Who is to be elected, and for which partitions; `None` for all.
fn check(parsed: &Parsed) -> anyhow::Result<(ElectionKind, Option<Vec<TopicPartition>>)> {
    let missing: Vec<&str> = ["bootstrap-server", "election-type"]
        .into_iter()
        .filter(|name| !parsed.has(name))
        .collect();
    if !missing.is_empty() {
        return Err(Misuse::plain(format!("Missing required option(s): {}", missing.join(", "))).into());
    }
    let kind = parsed.require("election-type")?;
    let kind = match kind.to_ascii_uppercase().as_str() {
        "PREFERRED" => ElectionKind::Preferred,
        "UNCLEAN" => ElectionKind::Unclean,
        _ => {
            let text = format!("Cannot parse argument '{kind}' of option election-type");
            return Err(Misuse::plain(text).into());
        }
    };
    let target = parsed.exactly_one(&TARGETS).map_err(|_| {
        let text = "One and only one of the following options is required: ";
        Misuse::plain(format!("{text}{}", TARGETS.join(", ")))
    })?;
    let partitions = match target {
        "topic" => {
            let partition = parsed.number("partition")?;
            let partition =
                partition.ok_or_else(|| Misuse::plain("Missing required option(s): partition"))?;
            Some(vec![TopicPartition::new(parsed.require("topic")?, partition)])
        }
        "path-to-json-file" => Some(in_json(&parsed.file(target, Shape::ELECTION)?)?),
        _ => None,
    };
    if partitions.is_none() && parsed.has("partition") {
        return Err(Misuse::plain("Option partition is only allowed if topic is used").into());
    }
    Ok((kind, partitions))
}

fn in_json(text: &[u8]) -> Result<Vec<TopicPartition>, Misuse> {
    let value: Value = serde_json::from_slice(text).map_err(|error| {
        Misuse::plain(format!(
            "Replica election data is empty: invalid JSON: {}",
            json_error(text, &error)
        ))
    })?;
    let Some(items) = value.get("partitions").and_then(Value::as_array) else {
        return Err(Misuse::plain("Replica election data is empty"));
    };
    let partition = |item: &Value| {
        let topic = item.get("topic")?.as_str()?;
        let partition = i32::try_from(item.get("partition")?.as_i64()?).ok()?;
        Some(TopicPartition::new(topic, partition))
    };
    let mut partitions = Vec::new();
    for item in items {
        let Some(partition) = partition(item) else {
            return Err(Misuse::plain(format!(
                "invalid entry `{item}`: expected topic and partition"
            )));
        };
        if partitions.contains(&partition) {
            return Err(Misuse::plain(format!(
                "Replica election data contains duplicate partitions: [{partition}]"
            )));
        }
        partitions.push(partition);
    }
    match partitions.is_empty() {
        true => Err(Misuse::plain("Replica election data is empty")),
        false => Ok(partitions),
    }
}

/// What the script says, and how many elections failed.
fn report(outcomes: &ElectionOutcomes, kind: ElectionKind) -> (String, usize) {
    let kind = match kind {
        ElectionKind::Preferred => "PREFERRED",
        ElectionKind::Unclean => "UNCLEAN",
    };
    let (mut elected, mut not_needed, mut failed) = (Vec::new(), Vec::new(), Vec::new());
    for (partition, outcome) in outcomes {
        match outcome {
            Ok(()) => elected.push(partition.to_string()),
            Err(error) if error.code == ErrorCode::ElectionNotNeeded => {
                not_needed.push(partition.to_string())
            }
            Err(error) => failed.push(format!(
                "Error completing leader election ({kind}) for partition: {partition}: {}\n",
                java::exception(error)
            )),
        }
    }
    let mut text = String::new();
    if !elected.is_empty() {
        let elected = elected.join(", ");
        text += &format!("Successfully completed leader election ({kind}) for partitions {elected}\n");
    }
    if !not_needed.is_empty() {
        let not_needed = not_needed.join(", ");
        text += &format!("Valid replica already elected for partitions {not_needed}\n");
    }
    text.extend(failed.iter().map(String::as_str));
    (text, failed.len())
}

#[cfg(test)]
mod tests {
    use client::BrokerError;

    use super::*;

    fn mistake(line: &str) -> String {
        let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        check(&SCRIPT.parse(&arguments).unwrap()).unwrap_err().to_string()
    }

    #[test]
    fn mistakes_have_the_scripts_words() {
        let server = "--bootstrap-server h:1";
        assert_eq!(
            mistake(&format!("{server} --topic t --partition 0")),
            "Missing required option(s): election-type"
        );
        let preferred = format!("{server} --election-type preferred");
        let one = "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file";
        assert_eq!(mistake(&preferred), one);
        assert_eq!(
            mistake(&format!("{preferred} --topic t --all-topic-partitions")),
            one
        );
        assert_eq!(
            mistake(&format!("{preferred} --topic t")),
            "Missing required option(s): partition"
        );
        assert_eq!(
            mistake(&format!("{server} --election-type x --all-topic-partitions")),
            "Cannot parse argument 'x' of option election-type"
        );
    }

    #[test]
    fn partitions_come_from_json_each_once() {
        let read = |text: &str| in_json(text.as_bytes()).map_err(|misuse| misuse.to_string());
        let one = r#"{"topic": "t", "partition": 1}"#;
        let file = |items: &str| format!(r#"{{"partitions": [{items}]}}"#);
        assert_eq!(read(&file(one)).unwrap(), [TopicPartition::new("t", 1)]);
        assert!(
            read(&file(&format!("{one},{one}")))
                .unwrap_err()
                .ends_with("duplicate partitions: [t-1]")
        );
        assert!(
            read("{\"partitions\":}")
                .unwrap_err()
                .ends_with("line 1 column 15")
        );
        for nothing in ["{}", "{\"partitions\": []}"] {
            assert_eq!(read(nothing).unwrap_err(), "Replica election data is empty");
        }
    }

    #[test]
    fn outcomes_have_the_scripts_lines() {
        let not_there = BrokerError {
            code: ErrorCode::UnknownTopicOrPartition,
            message: Some("No such topic as nope".to_owned()),
        };
        let outcomes = ElectionOutcomes::from([
            (
                TopicPartition::new("t", 0),
                Err(ErrorCode::ElectionNotNeeded.into()),
            ),
            (TopicPartition::new("t", 1), Ok(())),
            (TopicPartition::new("nope", 0), Err(not_there)),
        ]);
        let expected = "\
Successfully completed leader election (UNCLEAN) for partitions t-1
Valid replica already elected for partitions t-0
Error completing leader election (UNCLEAN) for partition: nope-0: \
org.apache.kafka.common.errors.UnknownTopicOrPartitionException: No such topic as nope
";
        assert_eq!(report(&outcomes, ElectionKind::Unclean), (expected.to_owned(), 1));
    }
}
