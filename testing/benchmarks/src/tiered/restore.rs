//! Three nodes are destroyed, and a new cluster is restored from their bucket. Every batch is compared with what they had served.

use std::hash::{DefaultHasher, Hasher as _};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use harness::cluster::{Cluster, IDS};
use harness::fetch::{fetch, read_all, to_leader};
use harness::node::Node;
use harness::ports::Addresses;
use harness::program::Printed as _;

use super::{Bench, SETTINGS, bucket_list};

const TOPIC: &str = "restored";
const PARTITIONS: usize = 6;
const FIRST_RECORD_MAX: Duration = Duration::from_secs(30);
const NEW_CLUSTER_ID: &str = "cmVzdG9yZWQtY2x1c3Rlcg";

/// A hash of each batch of a partition, with its offsets and leader epoch.
#[derive(Clone, Default)]
struct Digests {
    batches: Vec<u64>,
    next_offset: i64,
}

impl Digests {
    fn add(&mut self, mut bytes: &[u8]) {
        while let Some(length) = bytes.get(8..).and_then(<[u8]>::first_chunk)
            && let Some((batch, rest)) = bytes.split_at_checked(12 + u32::from_be_bytes(*length) as usize)
        {
            let mut hasher = DefaultHasher::new();
            hasher.write(batch);
            self.batches.push(hasher.finish());
            bytes = rest;
        }
    }

    fn catch_up(&mut self, address: &str, partition: i32) -> Result<()> {
        let mut line = to_leader(address, (TOPIC, partition))?;
        loop {
            let fetched = fetch(&mut line, (TOPIC, partition), self.next_offset)?;
            self.add(&fetched.batches);
            self.next_offset = fetched.next_offset;
            if self.next_offset >= fetched.high_watermark {
                return Ok(());
            }
        }
    }
}

pub(super) fn run(bench: Bench, gigabytes: u64) -> Result<bool> {
    // Each gigabyte is read while it is still local.
    let configs =
        "-c remote.storage.enable=true -c segment.bytes=67108864 -c local.retention.bytes=268435456";
    bench.run(&format!("topic create {TOPIC} -p {PARTITIONS} -r 3 {configs}"))?;
    let (mut served, properties) = (
        vec![Digests::default(); PARTITIONS],
        bench.cluster.dir(1).join("server.properties"),
    );
    let uploaded = loop {
        bench.produce(TOPIC, 1_000_000_000, "-X batch.size=500000")?;
        for (digests, partition) in served.iter_mut().zip(0..) {
            digests.catch_up(&bench.cluster.address(1), partition)?;
        }
        bench.wait_for_uploads(TOPIC)?;
        let row = bucket_list(&bench.cluster.binary, &properties)?
            .pop()
            .context("the bucket has no topic")?;
        if row["bytes"].as_u64() >= Some(gigabytes * 1_000_000_000) {
            break row;
        }
    };
    let Bench { cluster, minio } = bench;
    let (binary, home) = (cluster.binary.clone(), cluster.home.clone());
    drop(cluster);
    std::fs::remove_dir_all(&home)?;

    let started = Instant::now();
    let cluster = start_empty(
        Cluster::new(&binary, &home, Addresses::for_three(1)?)?,
        &minio.properties(),
    )?;
    cluster
        .command("cluster restore --yes")
        .arg("--node-config")
        .arg(&properties)
        .printed()?;
    let mut line = to_leader(&cluster.address(1), (TOPIC, 0))?;
    while fetch(&mut line, (TOPIC, 0), 0)?.batches.is_empty() {}
    let first_record = started.elapsed();

    let mut offsets = 0;
    for (before, partition) in served.iter().zip(0..) {
        let mut after = Digests::default();
        offsets += read_all(&cluster.address(1), (TOPIC, partition), |bytes| after.add(bytes))?;
        ensure!(
            before.batches.starts_with(&after.batches),
            "partition {partition} has other batches than before"
        );
    }
    ensure!(
        uploaded["offsets"] == offsets,
        "{offsets} offsets were restored of {uploaded}"
    );
    println!(
        "\trestore: first record {first_record:.1?} after formatting began; {offsets} records and {} bytes are as they were",
        uploaded["bytes"]
    );
    Ok(first_record <= FIRST_RECORD_MAX)
}

fn start_empty(mut cluster: Cluster, bucket: &str) -> Result<Cluster> {
    for id in IDS {
        let (dir, quorum) = (cluster.dir(id), cluster.static_quorum(id, &IDS));
        let node = Node::with_id(
            id.try_into()?,
            &cluster.binary,
            &dir,
            &dir.join("data"),
            &[&quorum, bucket, SETTINGS],
        )?;
        let mut format = Command::new(&cluster.binary);
        format
            .args(["storage", "format", "-t", NEW_CLUSTER_ID, "-c"])
            .arg(node.properties())
            .printed()?;
        cluster.add(id, node).launch()?;
    }
    cluster.wait_until_serving().map(|()| cluster)
}
