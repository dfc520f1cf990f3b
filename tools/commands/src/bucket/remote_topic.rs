//! A topic as the bucket has it, and how a cluster takes it over.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bucket::BucketConfig;
use client::{Client, ConfigDetail, ConfigResource, CreateMode, IsolationLevel, NewTopic, OffsetSpec};
use futures_util::{StreamExt, TryStreamExt, stream};
use model::TopicPartition;
use model::config::TierSource;
use serde_json::{Value, json};
use tiering::catalog::{self, TierTopic};
use tiering::{Bucket, Manifest, PartitionDir, TierError, Version, Writer, load_manifest, unreferenced};

use super::create;

/// How many requests are sent to the bucket at a time.
const AT_ONCE: usize = 16;
/// How many missing objects of a partition are named.
const MISSING_NAMED_MAX: usize = 3;
/// The restored leader epochs start this far above the last known one, in case the old cluster still holds elections.
const EPOCH_LEAP: i32 = 1_000;
/// How long the restored partitions may take to be served.
const READY_TIMEOUT: Duration = Duration::from_secs(120);

/// What a manifest says.
#[derive(Clone, Debug, Default)]
pub(super) struct RemotePartition {
    pub(super) offsets: Range<i64>,
    /// The end of what earlier owners have uploaded.
    inherited_end: i64,
    bytes: u64,
    newest_ms: Option<i64>,
    writer: Writer,
}

#[derive(Clone)]
pub(super) struct RemoteTopic {
    pub(super) location: String,
    pub(super) descriptor: TierTopic,
    version: Version,
    /// Empty before [`RemoteTopic::load`].
    pub(super) partitions: Vec<RemotePartition>,
}

impl RemoteTopic {
    /// The topics that are not deleted, by name. A corrupt descriptor is reported, and hides no other topic.
    pub(super) async fn all(bucket: &dyn Bucket) -> Result<Vec<RemoteTopic>, TierError> {
        let read = async |location: String| match catalog::read_topic(bucket, &location).await {
            Ok(found) => Ok(found
                .filter(|(it, _)| !it.is_deleted)
                .map(|(descriptor, version)| RemoteTopic {
                    location,
                    descriptor,
                    version,
                    partitions: Vec::new(),
                })),
            Err(error @ TierError::Corrupt { .. }) => {
                super::progress(&format!("warning: {error}"));
                Ok(None)
            }
            Err(error) => Err(error),
        };
        let found: Vec<_> = stream::iter(catalog::locations(bucket).await?)
            .map(read)
            .buffered(AT_ONCE)
            .try_collect()
            .await?;
        let mut topics: Vec<RemoteTopic> = found.into_iter().flatten().collect();
        topics.sort_by(|a, b| a.name().cmp(b.name()));
        Ok(topics)
    }

    pub(super) fn name(&self) -> &str {
        &self.descriptor.name
    }

    /// Reads the manifests. Partitions may have been added since the descriptor was written.
    pub(super) async fn load(&mut self, bucket: &dyn Bucket) -> anyhow::Result<()> {
        let read = async |partition| {
            let dir = PartitionDir::new(&self.location, partition);
            let manifest = checked_manifest(bucket, &dir).await?;
            Ok::<_, TierError>(RemotePartition {
                offsets: manifest.offsets().start.0..manifest.offsets().end.0,
                inherited_end: inherited_end(&manifest, self.descriptor.term),
                bytes: manifest.bytes(),
                newest_ms: manifest.segments().last().map(tiering::RemoteSegment::date),
                writer: manifest.writer(),
            })
        };
        let all = async {
            let count = self
                .descriptor
                .partitions
                .max(catalog::partition_count(bucket, &self.location).await?);
            stream::iter(0..count)
                .map(read)
                .buffered(AT_ONCE)
                .try_collect()
                .await
        };
        self.partitions = all.await.with_context(|| format!("topic {}", self.name()))?;
        Ok(())
    }

    /// Lists before it reads a manifest, so that an upload that completes meanwhile does not count.
    pub(super) async fn count_orphans(&self, bucket: &dyn Bucket) -> Result<usize, TierError> {
        let mut count = 0;
        for partition in (0..).take(self.partitions.len()) {
            let dir = PartitionDir::new(&self.location, partition);
            let listed = bucket.list_objects(dir.as_str()).await?;
            let (manifest, _) = load_manifest(bucket, &dir, None).await?.unwrap_or_default();
            count += unreferenced(&manifest, listed).len();
        }
        Ok(count)
    }

    pub(super) fn row(&self) -> Value {
        let all = || self.partitions.iter();
        let newest = all().filter_map(|it| it.newest_ms).max();
        json!({
            "topic": self.name(),
            "partitions": self.partitions.len(),
            "offsets": all().map(|it| i128::from(it.offsets.end - it.offsets.start)).sum::<i128>().min(i64::MAX.into()) as i64,
            "bytes": all().fold(0, |sum: u64, it| sum.saturating_add(it.bytes)),
            "uploaded_until": newest.and_then(|ms| jiff::Timestamp::from_second(ms / 1_000).ok()).map(|it| it.to_string()),
            "cluster": &*self.descriptor.cluster_id,
            "location": self.location,
        })
    }

    /// The source for a topic that takes the data over.
    pub(super) fn taken_over(&self) -> TierSource {
        let writers = || self.partitions.iter().map(|it| it.writer);
        let term = writers().map(|it| it.term).fold(self.descriptor.term, i32::max);
        TierSource::Restore {
            location: self.location.clone(),
            term: term.saturating_add(1),
            leader_epoch: writers()
                .map(|it| it.leader_epoch.0)
                .fold(0, i32::max)
                .saturating_add(EPOCH_LEAP),
        }
    }

    /// The request that creates it. Its leaders have to wait for their manifests.
    pub(super) fn new_topic(
        &self,
        name: &str,
        replication_factor: i16,
        source: &TierSource,
        overrides: &[(String, String)],
    ) -> NewTopic {
        let stored = self.descriptor.configs.iter().map(|it| (&*it.name, &*it.value));
        let mut configs = portable_configs(stored);
        configs.retain(|(name, _)| {
            name != "remote.unclean.recovery.wait" && overrides.iter().all(|(other, _)| other != name)
        });
        configs.extend_from_slice(overrides);
        let (key, value) = source.setting();
        configs.push((key.to_owned(), value));
        NewTopic {
            name: name.to_owned(),
            partitions: i32::try_from(self.partitions.len()).ok(),
            replication_factor: Some(replication_factor),
            assignments: BTreeMap::new(),
            configs,
        }
    }

    /// Refuses a restore that comes so late that retention would delete everything at once.
    pub(super) fn check_retention(&self, topic: &NewTopic, source: &TierSource) -> anyhow::Result<()> {
        let setting = |key: &str| {
            topic
                .configs
                .iter()
                .rfind(|(name, _)| name == key)
                .map(|(_, value)| value.trim())
        };
        let deletes = matches!(source, TierSource::Restore { .. })
            && setting("cleanup.policy").is_some_and(|it| it.contains("delete"));
        let retention_ms = setting("retention.ms")
            .and_then(|it| it.parse::<i64>().ok())
            .filter(|ms| deletes && *ms >= 0);
        let newest_ms = self.partitions.iter().filter_map(|it| it.newest_ms).max();
        if let Some((retention_ms, newest_ms)) = retention_ms.zip(newest_ms) {
            anyhow::ensure!(
                crate::clock::now_ms().saturating_sub(newest_ms) <= retention_ms,
                "all records of topic {} are older than its retention.ms={retention_ms}, and would be \
                 deleted at once; add --config retention.ms=-1, or a longer time",
                self.name()
            );
        }
        Ok(())
    }

    /// Creates the topic, after it has made sure that the old owner no longer purges the data.
    pub(super) async fn restore(
        &self,
        bucket: &dyn Bucket,
        client: &Client,
        topic: &NewTopic,
        source: &TierSource,
    ) -> anyhow::Result<()> {
        if let TierSource::Restore { term, .. } = source {
            let claimed =
                catalog::claim(bucket, &self.location, (&self.descriptor, &self.version), *term).await;
            claimed
                .with_context(|| format!("cannot take over topic {}; run the command again", self.name()))?;
        }
        create(client, topic, CreateMode::Create).await
    }

    /// Waits until every partition is served with all that the plan showed.
    pub(super) async fn wait_until_served(&self, client: &Client, name: &str) -> anyhow::Result<()> {
        let planned: BTreeMap<_, _> = (0..)
            .map(|index| TopicPartition::new(name, index))
            .zip(&self.partitions)
            .collect();
        let (started, mut told, mut ends) = (Instant::now(), Instant::now(), BTreeMap::new());
        while ends.len() < planned.len() {
            let wanted = planned
                .keys()
                .filter(|it| !ends.contains_key(*it))
                .map(|it| (it.clone(), OffsetSpec::Latest))
                .collect();
            let found = tokio::time::timeout(
                Duration::from_secs(5),
                client.list_offsets(&wanted, IsolationLevel::ReadUncommitted),
            )
            .await;
            let found = found.ok().and_then(Result::ok).unwrap_or_default().into_iter();
            let found = found.filter_map(|(partition, it)| Some((partition, it.ok()?.offset?)));
            ends.extend(
                found.filter(|(partition, end)| {
                    planned.get(partition).is_some_and(|it| *end >= it.offsets.end)
                }),
            );
            let state = format!(
                "topic {name}: {} of {} partitions are served",
                ends.len(),
                planned.len()
            );
            anyhow::ensure!(
                started.elapsed() < READY_TIMEOUT || ends.len() == planned.len(),
                "{state}; the brokers keep trying, and `gracchus cluster health` shows why they cannot use the bucket"
            );
            if ends.len() < planned.len() {
                if told.elapsed() >= Duration::from_secs(2) {
                    super::progress(&state);
                    told = Instant::now();
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
        Ok(())
    }

    /// Where the restored records end. Producers may have written behind them since.
    pub(super) fn restored_ends(&self) -> impl Iterator<Item = i64> {
        self.partitions.iter().map(|it| it.offsets.end)
    }

    /// The same for a topic that an earlier run has restored, and that may have uploaded since.
    pub(super) fn inherited_ends(&self) -> impl Iterator<Item = i64> {
        self.partitions.iter().map(|it| it.inherited_end)
    }
}

/// A partition's manifest, compared with its objects. A partition without any objects has an empty one.
async fn checked_manifest(bucket: &dyn Bucket, dir: &PartitionDir) -> Result<Manifest, TierError> {
    let found = load_manifest(bucket, dir, None).await?;
    let listed = bucket.list_objects(dir.as_str()).await?;
    let Some((manifest, _)) = found else {
        return match unreferenced(&Manifest::default(), listed).len() {
            0 => Ok(Manifest::default()),
            count => Err(TierError::Corrupt {
                key: dir.manifest(),
                cause: format!("it does not exist, but {count} object(s) of its segments do"),
            }),
        };
    };
    let present: BTreeSet<String> = listed.iter().map(|name| dir.key(name)).collect();
    let missing = manifest.segments().iter().filter_map(|segment| {
        let key = segment.keys(dir).find(|key| !present.contains(key))?;
        Some((key, segment.offsets()))
    });
    for (key, Range { start, end }) in missing.take(MISSING_NAMED_MAX) {
        let last = end.0 - 1;
        super::progress(&format!(
            "warning: object {key} does not exist; consumers will stop between offsets {start} and {last}"
        ));
    }
    Ok(manifest)
}

/// The settings of a topic without the throttles, which name the old cluster's brokers.
pub(super) fn portable_configs<'a>(
    stored: impl Iterator<Item = (&'a str, &'a str)>,
) -> Vec<(String, String)> {
    let kept = stored.filter(|(name, _)| !name.ends_with(".throttled.replicas"));
    kept.map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect()
}

fn inherited_end(manifest: &Manifest, term: i32) -> i64 {
    let last = manifest.segments().iter().rfind(|it| it.writer().term < term);
    last.map_or(manifest.offsets().start, |it| it.offsets().end).0
}

/// Fails unless the brokers use this bucket. With another one they would start the restored partitions empty.
pub(super) async fn check_same_bucket(client: &Client, url: &BucketConfig) -> anyhow::Result<()> {
    let brokers = client.describe_cluster().await?.nodes;
    for broker in brokers.iter().filter(|it| !it.is_fenced).map(|it| it.broker.id) {
        let described = client
            .describe_configs(&[ConfigResource::Broker(broker)], ConfigDetail::Values)
            .await?;
        let entries = described
            .into_iter()
            .map(|(_, entries)| entries)
            .collect::<Result<Vec<_>, _>>()?;
        let entry = entries
            .into_iter()
            .flatten()
            .find(|it| it.name == "remote.log.storage.url");
        let used = entry
            .and_then(|it| it.value)
            .unwrap_or_else(|| "no bucket".to_owned());
        anyhow::ensure!(
            used.trim().trim_end_matches('/') == url.to_string().trim_end_matches('/'),
            "nothing was restored: broker {broker} uses {used}; start the brokers with remote.log.storage.url={url}"
        );
    }
    Ok(())
}
