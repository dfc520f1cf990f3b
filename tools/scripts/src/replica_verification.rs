//! `kafka-replica-verification`: its flags and its lines. It compares what is written from now on, until it is stopped.

use std::time::{Duration, Instant};

use client::{Client, OffsetSpec};
use gracchus_commands::dev::now_ms;
use gracchus_commands::partition::selected;
use gracchus_commands::verify::compare::{AT_ONCE, Cursor, Difference, compacted, round};
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output;
use gracchus_terminal::runtime::with_runtime;
use gracchus_terminal::times::Moment;
use model::TopicPartition;
use views::partitions::{offset, offsets, topics_of};

use super::admin::connect_to;
use super::options::{COMMAND_CONFIG, Flag, Misuse, Parsed, Script, option, replaced};
use super::topics::topic_pattern;

pub(super) const SCRIPT: Script = Script {
    about: "This script verifies that all replicas of a set of topics have the same records.",
    flags: &[FLAGS],
    program: None,
    run,
};

const FLAGS: &[Flag] = &[
    option(
        "broker-list",
        "String: hostname:port,...,hostname:port",
        "REQUIRED: Bootstrap brokers.",
    ),
    COMMAND_CONFIG,
    option(
        "fetch-size",
        "Integer: bytes",
        "Maximum bytes per partition in a fetch. (default: 1048576)",
    ),
    option(
        "max-wait-ms",
        "Integer: ms",
        "Time to wait when there are no new records. (default: 1000)",
    ),
    option(
        "report-interval-ms",
        "Long: ms",
        "Interval between lag reports. (default: 30000)",
    ),
    option(
        "time",
        "Long: timestamp/-1(latest)/-2(earliest)",
        "Timestamp of the initial offsets. (default: -1)",
    ),
    option(
        "topics-include",
        "String: Java regex (String)",
        "Topics to verify. (default: .*)",
    ),
    replaced("topic-white-list", "topics-include"),
];

fn run(parsed: &Parsed) -> anyhow::Result<()> {
    let servers = parsed.require("broker-list")?;
    let fetch_size: i32 = parsed.number("fetch-size")?.unwrap_or(1 << 20);
    let pause = Duration::from_millis(parsed.number("max-wait-ms")?.unwrap_or(1000));
    let interval = Duration::from_millis(parsed.number("report-interval-ms")?.unwrap_or(30_000));
    with_runtime(async {
        let client = connect_to(parsed, Some(servers))?;
        let mut cursors = cursors(&client, parsed).await?;
        say("verification process is started")?;
        let mut reported = Instant::now();
        loop {
            let mut has_advanced = false;
            for some in cursors.chunks_mut(AT_ONCE) {
                has_advanced |= round(&client, some, fetch_size).await?;
                some.iter_mut().try_for_each(tell_differences)?;
            }
            if reported.elapsed() > interval {
                reported = Instant::now();
                tell_lag(&cursors)?;
            }
            if !has_advanced {
                tokio::time::sleep(pause).await;
            }
        }
    })
}

async fn cursors(client: &Client, parsed: &Parsed) -> anyhow::Result<Vec<Cursor>> {
    let pattern = topic_pattern(parsed.get("topics-include").unwrap_or(".*"))?;
    let spec = match parsed.number::<i64>("time")?.unwrap_or(-1) {
        -1 => OffsetSpec::Latest,
        -2 => OffsetSpec::Earliest,
        time => OffsetSpec::Timestamp(time),
    };
    let mut chosen = views::partitions::Described::new();
    for (partition, state) in selected(client, &[]).await? {
        if pattern.matches(&partition.topic)? {
            chosen.insert(partition, state);
        }
    }
    if chosen.is_empty() {
        let text = "No topics found. [topics-include] if specified, is either filtering out all topics or there is no topic.";
        return Err(Misuse::plain(text).into());
    }
    let all: Vec<TopicPartition> = chosen.keys().cloned().collect();
    let starts = offsets(client, &all, spec).await?;
    let ends = offsets(client, &all, OffsetSpec::Latest).await?;
    let compacted = compacted(client, topics_of(&all)).await?;
    let mut cursors = Vec::new();
    for (partition, state) in chosen {
        // Nothing is as late as the time that was named.
        let start = offset(&starts, &partition).or(offset(&ends, &partition));
        cursors.push(Cursor::new(
            partition,
            state.replicas,
            start.unwrap_or(0),
            &compacted,
        ));
    }
    Ok(cursors)
}

fn say(what: &str) -> anyhow::Result<()> {
    output::line(&format!("{}: {what}", Moment(now_ms()).clock().replace('.', ",")))
}

/// Only other records under the same offsets leave something to go on with.
fn tell_differences(cursor: &mut Cursor) -> anyhow::Result<()> {
    let partition = &cursor.partition;
    for difference in cursor.differences.drain(..) {
        let last_words = match difference {
            Difference::Other { offset, copies } => {
                let [(one, first), (other, second)] = copies;
                say(&format!(
                    "partition {partition} has unmatched checksum at offset {offset}; replica {one}'s checksum {first}; \
                     replica {other}'s checksum {second}"
                ))?;
                continue;
            }
            Difference::Missing {
                offset,
                has,
                lacks,
                next,
            } => {
                format!("replica {has}'s offset {offset} doesn't match replica {lacks}'s offset {next}")
            }
            damaged @ Difference::Damaged { .. } => damaged.to_string(),
        };
        say(&format!("partition {partition}: {last_words}"))?;
        return Err(Exit(1).into());
    }
    Ok(())
}

fn tell_lag(cursors: &[Cursor]) -> anyhow::Result<()> {
    let lag = |cursor: &Cursor| (cursor.high_watermark - cursor.offset).max(0);
    let Some(last) = cursors.iter().rev().max_by_key(|cursor| lag(cursor)) else {
        return Ok(());
    };
    say(&format!(
        "max lag is {} for partition {} at offset {} among {} partitions",
        lag(last),
        last.partition,
        last.offset,
        cursors.len()
    ))
}
