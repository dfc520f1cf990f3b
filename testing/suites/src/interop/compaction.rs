//! Compaction and retention beside Apache Kafka's: each goes on with what the other left, and Kafka's own tester judges ours.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use harness::node::Node;
use harness::peers::{KAFKA, KAFKA_NODE};
use harness::thinned::{self, Thinned};

use super::call;

/// One directory and one producer, under Apache Kafka, us, and Apache Kafka again.
pub(super) fn there_and_back(binary: &Path, home: &Path) -> Result<()> {
    let kafka = Path::new(KAFKA_NODE);
    let settings = [thinned::SETTINGS, "log.cleaner.dedupe.buffer.size=4194304"];
    let mut node = Node::with_id(1, kafka, home, &home.join("data"), &settings)?.serving()?;
    let mut load = Thinned::start(node.bootstrap(), home)?;
    turn(&mut load, "at Apache Kafka")?;
    for (program, place) in [(binary, "here"), (kafka, "at Apache Kafka again")] {
        node.stop()?;
        node.hand_to(program);
        node.start()?;
        turn(&mut load, place)?;
    }
    node.stop().map(|_| ())
}

/// All has to be there at first, and still when this broker has thinned it out.
fn turn(load: &mut Thinned, place: &str) -> Result<()> {
    load.hold()?;
    let at_first = load.check()?;
    let (gone, later) = load.see_thinning()?;
    if let Some(first) = at_first.iter().chain(&later).next() {
        bail!("{place}: {first}");
    }
    println!("\tone directory, {place}: {gone}, nothing lost");
    Ok(())
}

/// The tool passes where nothing was compacted too, so it must also have read less than it wrote.
pub(super) fn tester(binary: &Path, home: &Path) -> Result<()> {
    let settings = [
        "log.cleaner.backoff.ms=200",
        "log.segment.bytes=1048576",
        "log.roll.ms=200",
        "log.cleaner.min.cleanable.ratio=0.01",
    ];
    let mut node = Node::new(binary, home, &home.join("data"), &settings)?.serving()?;
    for codec in ["none", "lz4"] {
        let words = format!(
            "run org.apache.kafka.tools.LogCompactionTester --bootstrap-server {} --messages 200000 --topics 2 \
             --duplicates 10 --percent-deletes 10 --sleep 5 --compression-type {codec}",
            node.bootstrap()
        );
        let said = call(KAFKA, &words.split(' ').collect::<Vec<_>>())?;
        let rows = said.lines().find(|line| line.contains("rows of data produced"));
        let rows = rows.with_context(|| format!("LogCompactionTester says: {said}"))?;
        let counts: Vec<u64> = rows.split(' ').flat_map(str::parse).collect();
        let is_compacted = matches!(counts[..], [produced, consumed] if consumed < produced);
        ensure!(
            is_compacted && said.contains("Data verification is completed"),
            "LogCompactionTester says: {said}"
        );
        println!("\tLogCompactionTester passes with compression {codec}: {rows}");
    }
    node.stop().map(|_| ())
}
