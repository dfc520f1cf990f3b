//! `gracchus partition verify`: reads every copy of partitions, and says where they are not the same.

pub mod compare;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use clap::Args;
use client::Client;
use gracchus_terminal::bar::{Bar, Unit};
use gracchus_terminal::exit;
use gracchus_terminal::failure::Exit;
use gracchus_terminal::output::{self, Format};
use model::{TopicPartition, counted};
use serde_json::{Value, json};
use views::ids;
use views::partitions::{Described, bounds, topics_of};

use crate::connect::ClusterArgs;
use crate::selection::{Selected, selected};
use compare::{AT_ONCE, Cursor, compacted, round};

/// About so much is read of a partition at one time.
const BYTES: i32 = 1 << 20;
/// Partitions that come no further for so long are given up.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// Topics, or partitions as TOPIC:0,1 [default: all]
    partitions: Vec<Selected>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

/// What is to be told of partitions; those that are the same everywhere are in neither.
#[derive(Debug, Default)]
struct Findings {
    different: BTreeMap<TopicPartition, String>,
    not_compared: BTreeMap<TopicPartition, String>,
}

pub(crate) async fn run(args: VerifyArgs) -> anyhow::Result<()> {
    let client = args.cluster.connect.client().await?;
    let chosen = selected(&client, &args.partitions).await?;
    tell(&client, &chosen, args.cluster.output).await
}

/// The same for all partitions.
pub async fn all(client: &Client, format: Format) -> anyhow::Result<()> {
    tell(client, &selected(client, &[]).await?, format).await
}

async fn tell(client: &Client, chosen: &Described, format: Format) -> anyhow::Result<()> {
    let mut bar = Bar::new(format, "comparing", Unit::Count("offsets"));
    let (findings, offsets) = verify(client, chosen, &mut bar).await?;
    drop(bar);
    let mut lines = Vec::new();
    for (partition, what) in findings.different.iter().chain(&findings.not_compared) {
        lines.push(format!("{partition}: {what}"));
    }
    let is_same = |it: &&TopicPartition| {
        !findings.different.contains_key(*it) && !findings.not_compared.contains_key(*it)
    };
    let same = chosen.keys().filter(is_same).count();
    let skipped = match findings.not_compared.len() {
        0 => String::new(),
        count => format!("; {} not fully compared", counted(count, "partition")),
    };
    lines.push(format!(
        "replicas match in {same} of {} ({} compared){skipped}",
        counted(chosen.len(), "partition"),
        counted(offsets, "offset")
    ));
    let listed = |found: &BTreeMap<TopicPartition, String>| -> Vec<Value> {
        let found = found.iter();
        found
            .map(|(it, why)| json!({ "partition": it.to_string(), "why": why }))
            .collect()
    };
    let json = json!({
        "partitions": chosen.len(),
        "same": same,
        "offsets": offsets,
        "different": listed(&findings.different),
        "not_compared": listed(&findings.not_compared),
    });
    output::done(format, &lines.join("\n"), &json)?;
    anyhow::ensure!(same == chosen.len(), Exit(exit::LEFT_TO_SEE_TO));
    Ok(())
}

/// Compares the copies that are in sync, up to where the partitions end now; the findings, and over how many offsets.
async fn verify(client: &Client, chosen: &Described, bar: &mut Bar) -> anyhow::Result<(Findings, u64)> {
    let mut findings = Findings::default();
    let led = chosen.iter().filter(|(_, state)| state.leader.is_some());
    let led: Vec<TopicPartition> = led.map(|(partition, _)| partition.clone()).collect();
    let bounds = bounds(client, &led).await?;
    let compacted = compacted(client, topics_of(&led)).await?;
    let mut waiting = Vec::new();
    for (partition, state) in chosen.iter().rev() {
        let Some((start, _)) = bounds.get(partition) else {
            findings
                .not_compared
                .insert(partition.clone(), "no leader available".to_owned());
            continue;
        };
        let behind: Vec<i32> = state
            .replicas
            .iter()
            .copied()
            .filter(|id| !state.isr.contains(id))
            .collect();
        if !behind.is_empty() {
            let why = format!("skipped the out-of-sync replica on broker {}", ids(&behind));
            findings.not_compared.insert(partition.clone(), why);
        }
        waiting.push(Cursor::new(
            partition.clone(),
            state.isr.clone(),
            *start,
            &compacted,
        ));
    }
    let left = |cursor: &Cursor| {
        let end = bounds.get(&cursor.partition).map_or(0, |(_, end)| *end);
        u64::try_from(end - cursor.offset).unwrap_or(0)
    };
    waiting.retain(|cursor| left(cursor) > 0);
    let mut skipped = 0;
    let total: u64 = waiting.iter().map(left).sum();
    let (mut reading, mut done, mut advanced_at) = (Vec::new(), 0, Instant::now());
    while !(waiting.is_empty() && reading.is_empty()) {
        let room = AT_ONCE - reading.len();
        reading.extend(waiting.drain(waiting.len().saturating_sub(room)..));
        let before: u64 = reading.iter().map(left).sum();
        match round(client, &mut reading, BYTES).await? {
            true => advanced_at = Instant::now(),
            false => tokio::time::sleep(PAUSE).await,
        }
        done += before - reading.iter().map(left).sum::<u64>();
        skipped += reading.iter_mut().map(take_skipped).sum::<u64>();
        bar.set(done, total);
        let is_stuck = advanced_at.elapsed() >= PATIENCE;
        reading.retain(|cursor| {
            let partition = cursor.partition.clone();
            if let Some(difference) = cursor.differences.first() {
                findings.different.insert(partition, difference.to_string());
            } else if is_stuck {
                findings
                    .not_compared
                    .insert(partition, cursor.trouble.clone().unwrap_or_default());
            }
            cursor.differences.is_empty() && !is_stuck && left(cursor) > 0
        });
        if is_stuck {
            advanced_at = Instant::now();
        }
    }
    Ok((findings, done.saturating_sub(skipped)))
}

/// No difference, since each replica applies retention in its own time.
fn take_skipped(cursor: &mut Cursor) -> u64 {
    let skipped = std::mem::take(&mut cursor.skipped).unsigned_abs();
    if skipped > 0 {
        let (name, start) = (&cursor.partition, cursor.offset);
        eprintln!("note: {name}: a replica starts at offset {start}; earlier records were not compared");
    }
    skipped
}
