//! Three nodes run for hours while topics, groups and transactions come and go. What they use must stay flat.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use harness::cluster::Cluster;
use harness::load::{Load, Producers};
use harness::minio::Minio;
use harness::node::fresh_dir;
use harness::ports::free_block;
use harness::program::Printed as _;
use harness::script::Script;

use crate::tiered;

/// What is kept for days by default expires within the warm-up, so that only a leak keeps growing. Segments roll too: until
/// then, each of the internal topics' partitions collects up to 512 index entries in memory.
const SETTINGS: &str = "default.replication.factor=3\nmin.insync.replicas=2\ngroup.initial.rebalance.delay.ms=0\n\
    offsets.retention.minutes=5\noffsets.retention.check.interval.ms=30000\n\
    transactional.id.expiration.ms=300000\nlog.roll.ms=300000\nmetadata.log.segment.ms=300000\n\
    producer.id.expiration.ms=300000\nproducer.id.expiration.check.interval.ms=30000";

/// Each figure, and the factor by which it may grow. The first three are the highest of any node.
const FIGURES: [(&str, f64); 5] = [
    ("anonymous memory in MiB", 1.1),
    ("descriptors", 1.1),
    ("threads", 1.1),
    ("produce p50 in ms", 1.25),
    ("produce p99 in ms", 1.5),
];

type Sample = [f64; FIGURES.len()];

/// How long.
#[derive(Args)]
pub struct Options {
    /// The whole run, with one sample a minute.
    #[arg(long, default_value_t = 120)]
    minutes: usize,
    /// The minutes that are not judged.
    #[arg(long, default_value_t = 20)]
    warm_up: usize,
}

/// Runs the campaign; `true` if every figure is flat and no record was lost, duplicated or reordered.
pub fn run(binary: &Path, work: &Path, options: &Options) -> Result<bool> {
    ensure!(
        options.minutes >= options.warm_up + 5,
        "at least five minutes must follow the warm-up"
    );
    fs::create_dir_all(work)?;
    let home = fresh_dir(&work.canonicalize()?.join("soak"))?;
    let address = format!("127.0.0.1:{}", free_block(28_000..29_000, 1, 0..1)?);
    let minio = Minio::start(&home.join("minio"), address)?;
    let cluster = Cluster::start(binary, &home, &[SETTINGS, &tiered::properties(&minio)])?;
    let mut load = Load::start(&cluster.bootstrap(), &home, Producers::Idempotent)?;
    load.calm()?;
    tiered::enable(&cluster, "chaos-one")?;
    let mut churn = Script::start(
        Script::command("chaos/churn.py").arg(cluster.bootstrap()),
        home.join("churn.log"),
    )?;
    let (mut samples, mut rounds) = (Vec::new(), 0.0);
    println!("minute: {}", FIGURES.map(|(name, _)| name).join(", "));
    for minute in 1..=options.minutes {
        std::thread::sleep(Duration::from_secs(60));
        load.hear()?;
        let [completed, median, tail] = progress(&mut churn)?;
        ensure!(
            completed > rounds,
            "no round of churn was completed in minute {minute}"
        );
        rounds = completed;
        let [memory, descriptors, threads] = usage(&cluster)?;
        let sample = [memory, descriptors, threads, median, tail];
        println!("{minute}: {sample:.1?}");
        samples.push(sample);
    }
    churn.finish()?;
    check_tiering_and_compaction(&cluster)?;
    load.finish()?;
    let broken = load.told.judge(&load.held()?);
    broken.iter().take(3).for_each(|broken| println!("{broken}"));
    println!(
        "\t{} minutes, {rounds} topics, groups and transactional ids, {} acknowledged, {} broken promises",
        options.minutes,
        load.told.acknowledged(),
        broken.len()
    );
    Ok(is_flat(&samples[options.warm_up..]) && broken.is_empty())
}

/// Flat figures say nothing about work that did not happen.
fn check_tiering_and_compaction(cluster: &Cluster) -> Result<()> {
    tiered::wait_until_offloaded(cluster, "chaos-one")?;
    for topic in ["table", "tiered-table"] {
        let first = cluster
            .command(&format!(
                "consume {topic} --partition 0 --from-beginning --max-messages 1 -o json"
            ))
            .printed()?;
        let first: serde_json::Value = serde_json::from_str(&first)?;
        ensure!(first["offset"].as_i64() > Some(0), "{topic} was not compacted");
    }
    Ok(())
}

fn progress(churn: &mut Script) -> Result<[f64; 3]> {
    churn.say("report")?;
    let line = churn.answer()?;
    let numbers: Vec<f64> = line.split(' ').map(str::parse).collect::<Result<_, _>>()?;
    numbers
        .try_into()
        .ok()
        .with_context(|| format!("unexpected report {line:?}"))
}

/// Anonymous memory, descriptors and threads. Fails if a node has exited.
fn usage(cluster: &Cluster) -> Result<[f64; 3]> {
    let [mut memory, mut descriptors, mut threads] = [0.0_f64; 3];
    for pid in cluster.pids()? {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let field = |name: &str| {
            let value = status.split_whitespace().skip_while(|word| *word != name).nth(1);
            value
                .and_then(|it| it.parse::<f64>().ok())
                .with_context(|| format!("process {pid} has exited"))
        };
        memory = memory.max(field("RssAnon:")? / 1024.0);
        threads = threads.max(field("Threads:")?);
        descriptors = descriptors.max(fs::read_dir(format!("/proc/{pid}/fd"))?.count() as f64);
    }
    Ok([memory, descriptors, threads])
}

/// Compares and prints the medians of the first and the last fifth of the samples.
fn is_flat(samples: &[Sample]) -> bool {
    let (fifth, mut is_flat) = (samples.len() / 5, true);
    for (index, (name, factor)) in FIGURES.into_iter().enumerate() {
        let [first, last] = [&samples[..fifth], &samples[samples.len() - fifth..]].map(|part| {
            let mut values = Vec::from_iter(part.iter().map(|sample| sample[index]));
            values.sort_by(f64::total_cmp);
            values[fifth / 2]
        });
        println!(
            "\t{name}: from {first:.1} to {last:.1}, at most {:.1}",
            first * factor
        );
        is_flat &= last <= first * factor;
    }
    is_flat
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_leak_of_any_figure_fails_and_a_spike_does_not() {
        for index in 0..FIGURES.len() {
            let mut samples = [[100.0; 5]; 100];
            samples[99][index] = 1000.0;
            assert!(is_flat(&samples));
            (0..100).for_each(|minute| samples[minute][index] = 100.0 + minute as f64);
            assert!(!is_flat(&samples));
        }
    }
}
