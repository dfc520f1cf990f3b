//! `kafka-get-offsets`: its flags and its lines.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use anyhow::{Context as _, bail};
use client::{IsolationLevel, OffsetSpec};
use gracchus_terminal::output;
use gracchus_terminal::runtime::with_runtime;
use model::TopicPartition;
use text::regex::Pattern;

use super::admin::connect_to;
use super::java;
use super::options::{BROKER_LIST, Flag, Misuse, OF_BROKERS, Parsed, Script, flag, ignored, option};
use super::topics::topic_pattern;

pub(super) const SCRIPT: Script = Script {
    about: "This script prints offsets of partitions, as topic:partition:offset.",
    flags: &[OF_BROKERS, FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    flag("exclude-internal-topics", "Exclude internal topics."),
    option(
        "partitions",
        "String: partition ids",
        "Only these partitions, as 0,1,2.",
    ),
    option(
        "time",
        "String: time",
        "Timestamp in milliseconds since the Unix epoch, or -1 to -6 by number or name: latest (the \
         default), earliest, max-timestamp, earliest-local, latest-tiered, earliest-pending-upload.",
    ),
    option(
        "topic",
        "String: topic",
        "Only topics that match this regular expression.",
    ),
    option(
        "topic-partitions",
        "String: patterns",
        "Topics and partitions, as a,b:1,c:0-3,d:5-,:-3; the end of a range is exclusive.",
    ),
    BROKER_LIST,
    ignored(option(
        "offsets",
        "Integer",
        "Ignored: each partition has one result.",
    )),
    ignored(option(
        "max-wait-ms",
        "Integer",
        "Ignored: brokers respond immediately.",
    )),
];

/// The times that have names, from -1 down.
const TIMES: [(&str, OffsetSpec); 6] = [
    ("latest", OffsetSpec::Latest),
    ("earliest", OffsetSpec::Earliest),
    ("max-timestamp", OffsetSpec::MaxTimestamp),
    ("earliest-local", OffsetSpec::EarliestLocal),
    ("latest-tiered", OffsetSpec::LatestTiered),
    ("earliest-pending-upload", OffsetSpec::EarliestPendingUpload),
];

/// Some partitions of some topics.
type Rule = (Pattern, RangeInclusive<i32>);

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let servers = parsed.require("bootstrap-server")?;
    with_runtime(async {
        let lines = lines(parsed, servers).await;
        output::text(&lines.map_err(|error| Misuse::plain(format!("Error occurred: {error}")))?)
    })
}

async fn lines(parsed: &Parsed, servers: &str) -> anyhow::Result<String> {
    let (rules, time) = (rules(parsed)?, time(parsed.get("time").unwrap_or("latest"))?);
    let client = connect_to(parsed, Some(servers))?;
    let metadata = client.refresh_all().await?;
    let mut wanted = BTreeMap::new();
    for topic in metadata
        .topics()
        .filter(|topic| !(topic.is_internal && parsed.has("exclude-internal-topics")))
    {
        for (names, range) in &rules {
            if !names.matches(&topic.name)? {
                continue;
            }
            let chosen = topic.partitions.iter().filter(|it| range.contains(&it.index));
            wanted.extend(chosen.map(|it| (TopicPartition::new(topic.name.clone(), it.index), time)));
        }
    }
    if wanted.is_empty() {
        bail!("Could not match any topic-partitions with the specified filters");
    }
    // The script sorts them as texts: 10 comes before 2.
    let mut lines = BTreeMap::new();
    for (partition, found) in client
        .list_offsets(&wanted, IsolationLevel::ReadUncommitted)
        .await?
    {
        match found.map(|found| found.offset) {
            Ok(Some(offset)) => {
                let line = format!("{}:{}:{offset}\n", partition.topic, partition.partition);
                lines.insert(partition.to_string(), line);
            }
            Ok(None) => {}
            Err(error) => eprintln!(
                "Skip getting offsets for topic-partition {partition} due to error: {}",
                java::exception(&error)
            ),
        }
    }
    Ok(lines.into_values().collect())
}

fn time(text: &str) -> anyhow::Result<OffsetSpec> {
    let number = text.parse::<i64>().ok();
    let named = (1_i64..).zip(TIMES);
    let found = named
        .clone()
        .find(|(place, (name, _))| *name == text || number == Some(-place));
    found
        .map(|(_, (_, time))| time)
        .or(number.map(OffsetSpec::Timestamp))
        .with_context(|| {
            let names: Vec<String> = named
                .map(|(place, (name, _))| format!("-{place} or {name}"))
                .collect();
            format!(
                "Malformed time argument {text}. Please use {}, or a specified long format timestamp",
                names.join(" / ")
            )
        })
}

fn rules(parsed: &Parsed) -> anyhow::Result<Vec<Rule>> {
    if let Some(patterns) = parsed.get("topic-partitions") {
        if parsed.has("topic") || parsed.has("partitions") {
            bail!("--topic-partitions cannot be used with --topic or --partitions");
        }
        return patterns.trim_end_matches(',').split(',').map(rule).collect();
    }
    let topics = topic_pattern(parsed.get("topic").unwrap_or(".*"))?;
    let Some(list) = parsed.get("partitions").filter(|list| !list.is_empty()) else {
        return Ok(vec![(topics, 0..=i32::MAX)]);
    };
    let one = |text: &str| text.parse::<i32>().map(|index| (topics.clone(), index..=index));
    let rules: Result<_, _> = list.split_terminator(',').map(one).collect();
    rules.with_context(|| {
        format!("--partitions expects a comma separated list of numeric partition ids, but received: {list}")
    })
}

fn rule(text: &str) -> anyhow::Result<Rule> {
    let (topics, partitions) = text.split_once(':').unwrap_or((text, ""));
    let number = |digits: &str, absent: i32| match digits {
        "" => Ok(absent),
        _ => digits
            .parse::<i32>()
            .ok()
            .filter(|number| *number >= 0)
            .with_context(|| format!("Invalid rule specification: {text}")),
    };
    let range = match partitions.split_once('-') {
        Some((first, end)) => number(first, 0)?..=number(end, i32::MAX)? - 1,
        None => number(partitions, 0)?..=number(partitions, i32::MAX)?,
    };
    Ok((
        topic_pattern(if topics.is_empty() { ".*" } else { topics })?,
        range,
    ))
}
