//! Produce rows on three nodes: each record is on all three replicas before it is acknowledged.

use std::time::Duration;

use anyhow::Result;

use super::Bench;
use super::ledger::Figures;
use super::process::{children_cpu, tree_cpu};
use super::rows::{ALL_BATCH_16K, ALL_BATCH_64K, CLUSTER_PRODUCE};
use super::session::{finish, load_command, start};
use super::subject::Subject;

/// Batches of 64 KiB.
pub(super) fn produce_64k(bench: &Bench, subject: Subject) -> Result<Figures> {
    produce(bench, subject, ALL_BATCH_64K)
}

/// Batches of 16 KiB.
pub(super) fn produce_16k(bench: &Bench, subject: Subject) -> Result<Figures> {
    produce(bench, subject, ALL_BATCH_16K)
}

fn produce(bench: &Bench, subject: Subject, settings: &[&str]) -> Result<Figures> {
    if matches!(subject, Subject::Ceiling | Subject::CeilingDurable) {
        // One process stores all three replicas.
        let running = subject.start_ceiling(bench, 3)?;
        return measure(bench, subject, running.bootstrap(), &[running.pid()?], settings);
    }
    let running = subject.start_three(bench)?;
    measure(bench, subject, running.bootstrap(), &running.pids()?, settings)
}

fn measure(
    bench: &Bench,
    subject: Subject,
    bootstrap: &str,
    pids: &[u32],
    settings: &[&str],
) -> Result<Figures> {
    let load = |words: &str, topic: &str, settings: &[&str]| {
        let mut command = load_command(
            bench,
            bootstrap,
            words,
            topic,
            CLUSTER_PRODUCE.partitions,
            settings,
        );
        finish(start(&mut command)?)
    };
    let cpu = || pids.iter().map(|pid| tree_cpu(*pid)).sum::<Result<f64>>();
    let replicated = "topic --replication 3";
    load(replicated, "warm", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    // A JVM keeps getting faster for this many records; the others need fewer.
    let warm_up = match subject {
        Subject::Kafka => "produce --records 6000000",
        _ => "produce --records 1500000",
    };
    load(warm_up, "warm", settings)?;
    load(replicated, "measured", &[])?;
    std::thread::sleep(Duration::from_secs(1));
    let (brokers, clients) = (cpu()?, children_cpu()?);
    let report = load(&CLUSTER_PRODUCE.words(), "measured", settings)?;
    CLUSTER_PRODUCE.figures(&report, cpu()? - brokers, children_cpu()? - clients)
}
