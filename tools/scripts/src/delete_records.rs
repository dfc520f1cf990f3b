//! `kafka-delete-records`: its flags and its lines.

use std::collections::BTreeMap;

use anyhow::Context as _;
use client::{DeletedRecords, RecordsToDelete};
use gracchus_commands::files::{Shape, json_error};
use gracchus_terminal::output;
use model::TopicPartition;
use serde_json::Value;

use super::admin::ask;
use super::java;
use super::options::{Flag, Parsed, Script, option};

pub(super) const SCRIPT: Script = Script {
    about: "This tool helps to delete records of the given partitions down to the specified offset.",
    flags: &[FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    option(
        "bootstrap-server",
        "String: server(s) to use for bootstrapping",
        "REQUIRED: The server to connect to.",
    ),
    option(
        "command-config",
        "String: command config property file path",
        "A property file containing configs to be passed to Admin Client.",
    ),
    option(
        "offset-json-file",
        "String: Offset json file path",
        "REQUIRED: The JSON file with offset per partition: {\"partitions\": [{\"topic\": \"foo\", \"partition\": 1, \
         \"offset\": 1}], \"version\": 1}",
    ),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    parsed.require("bootstrap-server")?;
    let wanted = in_json(&parsed.file("offset-json-file", Shape::OFFSETS)?)?;
    output::line("Executing records delete operation")?;
    let deleted = ask(parsed, async |client| Ok(client.delete_records(&wanted).await?))?;
    output::text(&report(&deleted))
}

fn in_json(text: &[u8]) -> anyhow::Result<BTreeMap<TopicPartition, RecordsToDelete>> {
    let value: Value = serde_json::from_slice(text)
        .map_err(|error| anyhow::Error::msg(json_error(text, &error)))
        .context("The input string is not a valid JSON")?;
    match value.get("version").map_or(Some(1), Value::as_i64) {
        Some(1) => {}
        _ => anyhow::bail!("Not supported version field value {}", value["version"]),
    }
    let items = value.get("partitions").and_then(Value::as_array);
    let mut wanted = BTreeMap::new();
    let mut duplicates = Vec::new();
    for item in items.context("Missing partitions field")? {
        let entry = || {
            let partition = i32::try_from(item.get("partition")?.as_i64()?).ok()?;
            let partition = TopicPartition::new(item.get("topic")?.as_str()?, partition);
            Some((partition, item.get("offset")?.as_i64()?))
        };
        let (partition, offset) = entry()
            .with_context(|| format!("invalid entry `{item}`: expected topic, partition and offset"))?;
        let which = match offset {
            -1 => RecordsToDelete::All,
            offset => RecordsToDelete::Before(offset),
        };
        if wanted.insert(partition.clone(), which).is_some() {
            duplicates.push(partition.to_string());
        }
    }
    match duplicates.is_empty() {
        true => Ok(wanted),
        false => anyhow::bail!(
            "Offset json file contains duplicate topic partitions: {}",
            duplicates.join(",")
        ),
    }
}

fn report(deleted: &DeletedRecords) -> String {
    let lines = deleted.iter().map(|(partition, outcome)| match outcome {
        Ok(first) => format!("partition: {partition}\tlow_watermark: {first}\n"),
        Err(error) => format!("partition: {partition}\terror: {}\n", java::exception(error)),
    });
    lines.fold(
        "Records delete operation completed:\n".to_owned(),
        |text, line| text + &line,
    )
}

#[cfg(test)]
mod tests {
    use model::ErrorCode;

    use super::*;

    #[test]
    fn partitions_come_from_json_each_once() {
        let read = |text: &str| in_json(text.as_bytes()).map_err(|error| error.to_string());
        let one = r#"{"topic": "t", "partition": 1, "offset": 7}"#;
        let file = |items: &str| format!(r#"{{"partitions": [{items}], "version": 1}}"#);
        let expected = BTreeMap::from([(TopicPartition::new("t", 1), RecordsToDelete::Before(7))]);
        assert_eq!(read(&file(one)), Ok(expected));
        assert_eq!(
            read(&file(&format!("{one},{one}"))).unwrap_err(),
            "Offset json file contains duplicate topic partitions: t-1"
        );
        assert_eq!(read("{}").unwrap_err(), "Missing partitions field");
        assert_eq!(read("?").unwrap_err(), "The input string is not a valid JSON");
        assert_eq!(
            read(r#"{"version": 2, "partitions": []}"#).unwrap_err(),
            "Not supported version field value 2"
        );
        assert!(read(&file(r#"{"topic": "t"}"#)).unwrap_err().contains("offset"));
    }

    #[test]
    fn outcomes_have_the_scripts_lines() {
        let deleted = DeletedRecords::from([
            (TopicPartition::new("t", 0), Ok(5)),
            (
                TopicPartition::new("t", 1),
                Err(ErrorCode::PolicyViolation.into()),
            ),
        ]);
        let text = report(&deleted);
        let expected = "Records delete operation completed:\npartition: t-0\tlow_watermark: 5\npartition: t-1\terror: \
                        org.apache.kafka.common.errors.PolicyViolationException: ";
        assert!(text.starts_with(expected), "{text}");
    }
}
