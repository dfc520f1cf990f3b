//! `gracchus top`: topics by how much comes in, and groups by how far they are behind, while it happens.

use std::collections::BTreeMap;
use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use clap::Args;
use client::{Client, OffsetSpec};
use gracchus_terminal::output;
use gracchus_terminal::signals::StopSignals;
use model::TopicPartition;
use views::groups::lags;
use views::partitions::{offset, offsets};
use views::topics::still_there;

use crate::connect::Connect;
use crate::units;

/// Begins anew at the top left of a terminal, and takes away what stood there.
const CLEAR: &str = "\x1b[H\x1b[2J";
/// So many lines of each kind.
const ROWS: usize = 20;

#[derive(Debug, Args)]
pub struct TopArgs {
    /// Refresh interval in seconds
    #[arg(short, long, value_name = "SECONDS", default_value_t = 2, value_parser = units::amount::<u64>(units::Unit::Seconds, 1))]
    interval: u64,
    /// Exit after this many refreshes
    #[arg(short = 'n', long = "iterations", alias = "looks", value_name = "N")]
    looks: Option<u64>,
    #[command(flatten)]
    connect: Connect,
}

/// The ends of all partitions at a moment.
struct Look {
    at: Instant,
    ends: BTreeMap<TopicPartition, i64>,
    lags: BTreeMap<String, i64>,
}

pub async fn run(args: TopArgs) -> anyhow::Result<()> {
    let client = args.connect.client().await?;
    let is_terminal = std::io::stdout().is_terminal();
    let mut stop = StopSignals::listen()?;
    let mut before = look(&client).await?;
    let mut left = args.looks.unwrap_or(u64::MAX);
    while left > 0 {
        left -= 1;
        tokio::select! {
            () = tokio::time::sleep(Duration::from_secs(args.interval)) => {}
            _ = stop.stopped() => return Ok(()),
        }
        let now = look(&client).await?;
        let page = page(&before, &now);
        output::text(&if is_terminal {
            format!("{CLEAR}{page}")
        } else {
            page + "\n"
        })?;
        before = now;
    }
    Ok(())
}

async fn look(client: &Client) -> anyhow::Result<Look> {
    let names = client.list_topics().await?;
    let mut partitions = Vec::new();
    for topic in still_there(client, &names).await? {
        let indexes = topic.partitions.iter().map(|partition| partition.index);
        partitions.extend(indexes.map(|index| TopicPartition::new(topic.name.as_str(), index)));
    }
    let at = Instant::now();
    let found = offsets(client, &partitions, OffsetSpec::Latest).await?;
    let ends = partitions.into_iter().filter_map(|partition| {
        let end = offset(&found, &partition)?;
        Some((partition, end))
    });
    let ends = ends.collect();
    let groups = client.list_groups(&[], &[]).await?;
    Ok(Look {
        at,
        ends,
        lags: lags(client, &groups).await?,
    })
}

fn page(before: &Look, now: &Look) -> String {
    let seconds = now.at.duration_since(before.at).as_secs_f64().max(0.001);
    let mut topics: BTreeMap<&str, (i64, i64)> = BTreeMap::new();
    for (partition, end) in &now.ends {
        let came = end - before.ends.get(partition).copied().unwrap_or(*end);
        let (records, all) = topics.entry(&partition.topic).or_default();
        *records += came;
        *all += end;
    }
    let a_second = |records: i64| format!("{:.0}", records as f64 / seconds);
    let mut topics: Vec<_> = topics.into_iter().collect();
    topics.sort_by_key(|(name, (came, _))| (std::cmp::Reverse(*came), *name));
    let rows = topics
        .iter()
        .take(ROWS)
        .map(|(name, (came, end))| vec![(*name).to_owned(), a_second(*came), end.to_string()]);
    let mut page = output::table(&["TOPIC", "RECORDS/S", "WRITTEN"], rows.collect());
    let mut groups: Vec<_> = now.lags.iter().collect();
    groups.sort_by_key(|(name, lag)| (std::cmp::Reverse(**lag), *name));
    if !groups.is_empty() {
        let rows = groups.iter().take(ROWS).map(|(name, lag)| {
            let change = before.lags.get(*name).map_or(0, |before| **lag - before);
            let trend = match change {
                0 => "-".to_owned(),
                change => format!("{:+.0}/s", change as f64 / seconds),
            };
            vec![(*name).clone(), lag.to_string(), trend]
        });
        page += "\n";
        page += &output::table(&["GROUP", "LAG", "CHANGE"], rows.collect());
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64, start: Instant, ends: &[(&str, i64)], lag: i64) -> Look {
        let ends = ends
            .iter()
            .map(|(topic, end)| (TopicPartition::new(*topic, 0), *end));
        Look {
            at: start + Duration::from_secs(seconds),
            ends: ends.collect(),
            lags: BTreeMap::from([("g".to_owned(), lag)]),
        }
    }

    #[test]
    fn the_busiest_topic_comes_first_and_a_group_shows_which_way_it_goes() {
        let start = Instant::now();
        let before = at(0, start, &[("a", 10), ("b", 0)], 100);
        let now = at(2, start, &[("a", 12), ("b", 500), ("new", 7)], 60);
        let expected = "\
TOPIC   RECORDS/S   WRITTEN
b       250         500
a       1           12
new     0           7

GROUP   LAG   CHANGE
g       60    -20/s
";
        assert_eq!(page(&before, &now), expected);
    }
}
