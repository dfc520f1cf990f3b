//! What `--tiered` adds to a campaign: MinIO, topics that keep two segments locally, and the search for orphans.

use std::time::Duration;

use anyhow::{Result, ensure};
use harness::cluster::Cluster;
use harness::minio::Minio;
use harness::program::Printed as _;
use harness::random::Random;
use harness::time::retry;
use serde_json::Value;

/// A segment is rolled after three seconds, and stays local for six more. Sweeps and retries come within a round.
const SETTINGS: &str = "log.remote.upload.interval.ms=3000\nlog.local.retention.ms=6000\n\
    log.retention.check.interval.ms=1000\nlog.initial.task.delay.ms=0\nlog.segment.delete.delay.ms=5000\n\
    remote.log.manager.task.interval.ms=3000\nremote.log.storage.request.timeout.ms=4000";

/// The lines of server.properties.
pub(crate) fn properties(minio: &Minio) -> String {
    format!("{}\n{SETTINGS}", minio.properties())
}

pub(crate) fn enable(cluster: &Cluster, topic: &str) -> Result<()> {
    alter(cluster, topic, "remote.storage.enable=true")
}

/// Ends local retention, so that the replicas have records to compare.
pub(crate) fn keep_locally(cluster: &Cluster, topic: &str) -> Result<()> {
    alter(cluster, topic, "local.retention.ms=86400000")
}

fn alter(cluster: &Cluster, topic: &str, setting: &str) -> Result<()> {
    let command = format!("topic alter {topic} -c {setting}");
    retry(Duration::from_secs(30), Duration::from_millis(200), || {
        cluster.command(&command).printed()
    })
    .map(drop)
}

/// Waits until each partition that has records has its first ones only in the bucket, so that a full read needs the bucket.
pub(crate) fn wait_until_offloaded(cluster: &Cluster, topic: &str) -> Result<()> {
    let offsets = |time: &str| {
        cluster
            .command(&format!("kafka-get-offsets --topic {topic} --time {time}"))
            .printed()
    };
    retry(Duration::from_secs(60), Duration::from_secs(1), || {
        let (starts, ends) = (offsets("earliest-local")?, offsets("latest")?);
        let zeros = |offsets: &str| offsets.lines().filter(|line| line.ends_with(":0")).count();
        ensure!(
            starts.lines().count() == ends.lines().count() && zeros(&starts) == zeros(&ends),
            "not offloaded: {starts}"
        );
        Ok(())
    })
}

/// Kills or pauses the bucket, and says which.
pub(crate) fn strike(minio: &mut Minio, random: &mut Random) -> Result<&'static str> {
    if random.below(2) == 0 {
        return minio.pause().map(|()| "paused the bucket");
    }
    minio.kill();
    Ok("killed the bucket")
}

/// Waits until the bucket has records of each topic and no orphan. Returns its size.
pub(crate) fn check_bucket(cluster: &Cluster, topics: usize) -> Result<u64> {
    let mut list = std::process::Command::new(&cluster.binary);
    list.args(["bucket", "list", "--orphans", "-o", "json", "--node-config"]);
    list.args(cluster.iter().next().map(|node| node.properties()));
    retry(Duration::from_secs(60), Duration::from_secs(1), || {
        let rows: Vec<Value> = serde_json::from_str(&list.printed()?)?;
        let is_clean = |row: &Value| row["orphans"] == 0 && row["bytes"] != 0;
        ensure!(
            rows.len() == topics && rows.iter().all(is_clean),
            "the bucket has {rows:?}"
        );
        Ok(rows.iter().filter_map(|row| row["bytes"].as_u64()).sum())
    })
}
