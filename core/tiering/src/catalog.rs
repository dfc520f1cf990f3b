//! The objects that say which topic a directory of the bucket belongs to, and the purge of a deleted topic.
//!
//! Data is deleted only because the metadata log says so, never because a topic is unknown: after a quorum recovery the metadata
//! may be older than the bucket.

use bytes::Bytes;
use metadata::Image;
use metadata::image::{Purge, Tier};
pub use wire::internal::tiered::TierTopic;
use wire::internal::tiered::{TierManifest, TierTopicConfig};

use crate::bucket::{Bucket, Version};
use crate::error::TierError;
use crate::manifest::{Manifest, Writer};
use crate::names::{Name, PartitionDir, TOPICS};
use crate::seal::{seal, unseal};
use crate::store::{decode, encode};

pub(crate) const CLUSTERS: &str = "clusters";

fn topic_key(location: &str) -> String {
    format!("{TOPICS}/{location}/topic")
}

fn marker_key(cluster_id: &str) -> String {
    format!("{CLUSTERS}/{cluster_id}/cluster")
}

/// Writes the object by which every broker can tell that it sees the cluster's bucket.
pub async fn write_marker(bucket: &dyn Bucket, cluster_id: &str) -> Result<(), TierError> {
    Ok(bucket
        .put(&marker_key(cluster_id), Bytes::from(format!("{cluster_id}\n")))
        .await?)
}

/// Fails unless the bucket has the cluster's marker.
pub async fn find_marker(bucket: &dyn Bucket, cluster_id: &str) -> Result<(), TierError> {
    let key = marker_key(cluster_id);
    bucket.get(&key).await?.map(drop).ok_or_else(|| {
        TierError::Unfit(format!(
            "object {key} does not exist, so this is not the bucket that the cluster has used; check that \
             remote.log.storage.url is the same store on all brokers"
        ))
    })
}

/// The ids of the clusters that have used the bucket.
pub async fn clusters(bucket: &dyn Bucket) -> Result<Vec<String>, TierError> {
    Ok(bucket.list_dirs(CLUSTERS).await?)
}

/// The locations in the bucket.
pub async fn locations(bucket: &dyn Bucket) -> Result<Vec<String>, TierError> {
    Ok(bucket.list_dirs(TOPICS).await?)
}

/// The number of partitions that have objects at a location, by the highest of them.
pub async fn partition_count(bucket: &dyn Bucket, location: &str) -> Result<i32, TierError> {
    let dirs = bucket.list_dirs(&format!("{TOPICS}/{location}")).await?;
    let highest = dirs.iter().filter_map(|dir| dir.parse::<i32>().ok()).max();
    Ok(highest.map_or(0, |highest| highest.saturating_add(1)))
}

/// The descriptor of a location, if it has one.
pub async fn read_topic(
    bucket: &dyn Bucket,
    location: &str,
) -> Result<Option<(TierTopic, Version)>, TierError> {
    let key = topic_key(location);
    match bucket.get(&key).await? {
        Some((bytes, version)) => Ok(Some((unseal(&key, &bytes)?, version))),
        None => Ok(None),
    }
}

async fn swap_topic(
    bucket: &dyn Bucket,
    location: &str,
    topic: &TierTopic,
    expected: Option<Version>,
) -> Result<(), TierError> {
    let key = topic_key(location);
    Ok(bucket.swap(&key, seal(&key, topic)?, expected).await.map(drop)?)
}

/// The descriptor that the metadata gives a tiered topic, without its metadata offset. `effective` resolves a setting: the
/// retention is always stored, because another cluster's default could delete the data.
pub fn descriptor(
    image: &Image,
    cluster_id: &str,
    (name, tier): (&str, &Tier),
    effective: impl Fn(&str) -> Option<String>,
) -> Option<TierTopic> {
    let topic = image.topics.by_name(name).filter(|_| !tier.is_read_replica)?;
    let mut settings = image.configs.topic(name).clone();
    for key in ["cleanup.policy", "retention.bytes", "retention.ms"] {
        settings.extend(effective(key).map(|value| (key.into(), value.into())));
    }
    let configs = settings.iter().map(|(name, value)| TierTopicConfig {
        name: (&**name).into(),
        value: (&**value).into(),
    });
    Some(TierTopic {
        name: name.into(),
        cluster_id: cluster_id.into(),
        term: tier.term,
        metadata_offset: 0,
        is_deleted: false,
        partitions: i32::try_from(topic.partitions.len()).ok()?,
        replication_factor: i16::try_from(topic.partition(0)?.replication_factor()).ok()?,
        configs: configs.collect(),
    })
}

/// Stores a descriptor, unless the location has a newer one or another owner.
pub async fn write_topic(bucket: &dyn Bucket, location: &str, topic: &TierTopic) -> Result<(), TierError> {
    let stored = read_topic(bucket, location).await?;
    let is_current = |(stored, _): &(TierTopic, Version)| {
        let is_same = *stored
            == TierTopic {
                metadata_offset: stored.metadata_offset,
                ..topic.clone()
            };
        is_same
            || stored.is_deleted
            || (stored.term, stored.metadata_offset) > (topic.term, topic.metadata_offset)
    };
    match stored.as_ref().is_some_and(is_current) {
        true => Ok(()),
        false => swap_topic(bucket, location, topic, stored.map(|(_, version)| version)).await,
    }
}

/// Raises the term of a location for a restore, so that its earlier owner no longer purges it. Fails if the descriptor has changed
/// since it was read at `version`.
pub async fn claim(
    bucket: &dyn Bucket,
    location: &str,
    (topic, version): (&TierTopic, &Version),
    term: i32,
) -> Result<(), TierError> {
    if topic.is_deleted {
        return Err(TierError::Deleted(topic_key(location)));
    }
    let claimed = TierTopic {
        term,
        metadata_offset: -1,
        ..topic.clone()
    };
    swap_topic(bucket, location, &claimed, Some(version.clone())).await
}

/// Deletes the segments of a location, and returns the number of objects; `None` if a restore has taken it over. The descriptor
/// and the manifests stay as tombstones.
pub async fn purge(bucket: &dyn Bucket, purge: &Purge) -> Result<Option<usize>, TierError> {
    let location = &*purge.location;
    let (mut topic, version) = read_topic(bucket, location)
        .await?
        .map_or_else(Default::default, |(topic, it)| (topic, Some(it)));
    if topic.term > purge.term {
        return Ok(None);
    }
    if !std::mem::replace(&mut topic.is_deleted, true) {
        topic.configs.clear();
        swap_topic(bucket, location, &topic, version).await?;
    }
    let mut count = 0;
    for partition in 0..purge.partitions.max(partition_count(bucket, location).await?) {
        let dir = PartitionDir::new(location, partition);
        bury(bucket, &dir, purge.term).await?;
        let mut objects = bucket.list_objects(dir.as_str()).await?;
        objects.retain(|object| Name::of_object(object).is_some());
        count += objects.len();
        bucket
            .delete(objects.iter().map(|object| dir.key(object)).collect())
            .await?;
    }
    Ok(Some(count))
}

/// Replaces a manifest, even a corrupt one, with a tombstone.
async fn bury(bucket: &dyn Bucket, dir: &PartitionDir, term: i32) -> Result<(), TierError> {
    let key = dir.manifest();
    let (bytes, version) = bucket.get(&key).await?.unzip();
    let stored = bytes
        .and_then(|bytes| unseal::<TierManifest>(&key, &bytes).ok())
        .map(|it| decode(&it));
    match stored {
        Some(stored) if stored.is_deleted => return Ok(()),
        Some(stored) if stored.writer.term > term => return Err(TierError::TakenOver(key)),
        _ => {}
    }
    let tombstone = Manifest {
        is_deleted: true,
        writer: Writer {
            term,
            ..Writer::default()
        },
        ..Manifest::default()
    };
    Ok(bucket
        .swap(&key, encode(&key, &tombstone)?, version)
        .await
        .map(drop)?)
}
