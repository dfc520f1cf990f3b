//! What `gracchus cluster restore` needs beside the records: metadata, schemas and group offsets.
//!
//! Each part is one object that its broker overwrites. A deposed broker's delayed write can put back an older state, so the
//! [`Writer`] regularly compares its parts with the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;
use metadata::image::ConfigKind;
use metadata::{Delta, Image, MetadataRecord, RecordVersions};
use model::config::{BROKER_DRAIN, named_broker_key};
pub use wire::internal::tiered::{TierBackup, TierBackupOffset, TierBackupRecord};

use crate::bucket::Bucket;
use crate::catalog::CLUSTERS;
use crate::error::TierError;
use crate::seal::{seal, unseal};

/// The topic of the schema registry.
pub const SCHEMAS_TOPIC: &str = "_schemas";

/// Tells whether the content of a part has changed.
pub fn fingerprint(content: &TierBackup) -> u64 {
    let mut hasher = DefaultHasher::new();
    content
        .records
        .iter()
        .for_each(|it| (&it.key, &it.value).hash(&mut hasher));
    content
        .offsets
        .iter()
        .for_each(|it| (&*it.group, &*it.topic, it.partition, it.offset).hash(&mut hasher));
    hasher.finish()
}

/// One object of a backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Topics, configurations, ACLs, SCRAM credentials and quotas.
    Metadata,
    /// The newest record of each key of the schema registry's topic, in log order.
    Schemas,
    /// The committed offsets in one partition of `__consumer_offsets`.
    Offsets(i32),
}

fn dir(cluster_id: &str) -> String {
    format!("{CLUSTERS}/{cluster_id}")
}

impl Part {
    /// Its key.
    pub fn key(self, cluster_id: &str) -> String {
        match self {
            Part::Metadata => format!("{}/metadata", dir(cluster_id)),
            Part::Schemas => format!("{}/schemas", dir(cluster_id)),
            Part::Offsets(partition) => format!("{}/offsets-{partition}", dir(cluster_id)),
        }
    }

    /// Replaces it.
    pub async fn write(
        self,
        bucket: &dyn Bucket,
        cluster_id: &str,
        content: &TierBackup,
    ) -> Result<(), TierError> {
        let key = self.key(cluster_id);
        Ok(bucket.put(&key, seal(&key, content)?).await?)
    }

    /// Reads it, if it exists.
    pub async fn read(self, bucket: &dyn Bucket, cluster_id: &str) -> Result<Option<TierBackup>, TierError> {
        let key = self.key(cluster_id);
        bucket
            .get(&key)
            .await?
            .map(|(bytes, _)| unseal(&key, &bytes))
            .transpose()
    }
}

/// Writes one broker's parts when they change, and when the bucket no longer has them.
#[derive(Debug, Default)]
pub struct Writer {
    /// The fingerprint that this broker last wrote.
    written: BTreeMap<Part, u64>,
    /// The parts that the bucket was known to have in this interval.
    verified: BTreeSet<Part>,
    /// When the interval ends, by the steady clock.
    expiry_ms: Option<i64>,
}

impl Writer {
    /// Once in each interval, has the next write of an unchanged part compare it with the bucket.
    pub fn expire(&mut self, steady_ms: i64, interval_ms: i64) {
        if self.expiry_ms.is_none_or(|expiry_ms| steady_ms >= expiry_ms) {
            self.verified.clear();
            self.expiry_ms = Some(steady_ms.saturating_add(interval_ms));
        }
    }

    /// Writes a part if it has changed. An unchanged one replaces another content only if the broker is still sure to own it,
    /// because a deposed broker would otherwise keep replacing its successor's.
    pub async fn write(
        &mut self,
        bucket: &dyn Bucket,
        cluster_id: &str,
        (part, content): (Part, &TierBackup),
        is_owner: impl FnOnce() -> bool,
    ) -> Result<(), TierError> {
        let wanted = fingerprint(content);
        if self.written.get(&part) == Some(&wanted) {
            if self.verified.contains(&part) {
                return Ok(());
            }
            // An unreadable object is replaced too.
            if matches!(part.read(bucket, cluster_id).await, Ok(Some(it)) if fingerprint(&it) == wanted) {
                self.verified.insert(part);
                return Ok(());
            }
            if !is_owner() {
                return Ok(());
            }
        }
        // A write that fails may still be applied.
        self.written.remove(&part);
        part.write(bucket, cluster_id, content).await?;
        self.written.insert(part, wanted);
        self.verified.insert(part);
        Ok(())
    }
}

/// The parts with group offsets that a cluster has written.
pub async fn offset_parts(bucket: &dyn Bucket, cluster_id: &str) -> Result<Vec<Part>, TierError> {
    let names = bucket.list_objects(&dir(cluster_id)).await?;
    Ok(names
        .iter()
        .filter_map(|it| Some(Part::Offsets(it.strip_prefix("offsets-")?.parse().ok()?)))
        .collect())
}

/// Whether a record means something in another cluster. Brokers' secrets and delegation tokens stay out of the bucket.
fn is_portable(record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::Config(config) => match ConfigKind(config.resource_type) {
            ConfigKind::BROKER => {
                let is_public = named_broker_key(&config.name).is_some_and(|key| !key.is_sensitive());
                config.resource_name.is_empty() && is_public && *config.name != *BROKER_DRAIN
            }
            _ => true,
        },
        MetadataRecord::Topic(_)
        | MetadataRecord::Partition(_)
        | MetadataRecord::AccessControlEntry(_)
        | MetadataRecord::UserScramCredential(_)
        | MetadataRecord::ClientQuota(_) => true,
        _ => false,
    }
}

/// The records of [`Part::Metadata`].
pub fn encode_metadata(image: &Image) -> Result<Vec<TierBackupRecord>, TierError> {
    let (versions, mut all) = (RecordVersions::of(&image.features), Vec::new());
    image.write(&mut |record| {
        if is_portable(&record) {
            all.push(record.encode(versions));
        }
    });
    let stored = |value: Result<Bytes, _>| match value {
        Ok(value) => Ok(TierBackupRecord {
            key: Bytes::new(),
            value: Some(value),
        }),
        Err(error) => Err(TierError::Log(format!("the metadata: {error}"))),
    };
    all.into_iter().map(stored).collect()
}

/// The image that [`Part::Metadata`] describes. It has no brokers.
pub fn decode_metadata(cluster_id: &str, backup: &TierBackup) -> Result<Image, TierError> {
    let corrupt = |cause: &dyn std::fmt::Display| TierError::corrupt(&Part::Metadata.key(cluster_id), cause);
    let mut image = Image::default();
    for value in backup.records.iter().filter_map(|record| record.value.clone()) {
        let (_, record) = MetadataRecord::decode(value).map_err(|error| corrupt(&error))?;
        image
            .apply(&record, &mut Delta::default())
            .map_err(|error| corrupt(&error))?;
    }
    Ok(image)
}
