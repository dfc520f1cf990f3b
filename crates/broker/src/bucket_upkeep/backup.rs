//! Writes this broker's parts of the backup: the offsets of the groups that it coordinates, the schemas if it leads their topic,
//! and the metadata if it is the chosen one. A part that the bucket has already is not written again.

use std::collections::BTreeMap;

use broker_api::dispatch::Node;
use broker_replicas::HostedPartition;
use broker_runtime::clock::{now_ms, steady_ms};
use bytes::Bytes;
use coordinator::GroupStanding;
use metadata::Image;
use model::Offset;
use replication::{FetchRefused, Isolation, OffsetQuery};
use storage::AbortedTransaction;
use tiering::backup::{
    Part, SCHEMAS_TOPIC, TierBackup, TierBackupOffset, TierBackupRecord, Writer, encode_metadata,
};
use tiering::{Bucket, TierError};
use wire::records::{BatchHeader, DecompressionLimit, Entry, entries};

#[derive(Default)]
pub(super) struct Backups {
    /// When the next one is due, by the steady clock.
    due_ms: Option<i64>,
    has_new_metadata: bool,
    writer: Writer,
}

impl Backups {
    /// A tiered topic came, went or changed: the metadata is written at once.
    pub(super) fn metadata_changed(&mut self) {
        self.has_new_metadata = true;
    }

    /// `image` is given to the broker that writes the metadata.
    pub(super) async fn write_due(
        &mut self,
        node: &Node,
        bucket: &dyn Bucket,
        image: Option<&Image>,
    ) -> Result<(), TierError> {
        let is_due = self.due_ms.is_none_or(|due_ms| steady_ms() >= due_ms);
        let interval_ms = node.config.remote.backup_interval_ms;
        self.writer.expire(steady_ms(), interval_ms);
        if let Some(image) = image.filter(|_| is_due || self.has_new_metadata) {
            let records = encode_metadata(image)?;
            self.write(
                node,
                bucket,
                Part::Metadata,
                TierBackup {
                    records,
                    ..TierBackup::default()
                },
            )
            .await?;
            self.has_new_metadata = false;
        }
        // While coordinators load, the next round tries again.
        let Some(offsets) = is_due.then(|| offsets(node)).flatten() else {
            return Ok(());
        };
        let schemas = node
            .replicas()
            .partition(SCHEMAS_TOPIC, 0)
            .filter(|it| it.led_in().is_some());
        for (part, content) in offsets {
            self.write(node, bucket, part, content).await?;
        }
        if let Some(partition) = schemas {
            let Some(records) = newest_records(&partition)? else {
                return Ok(());
            };
            self.write(
                node,
                bucket,
                Part::Schemas,
                TierBackup {
                    records,
                    ..TierBackup::default()
                },
            )
            .await?;
        }
        self.due_ms = Some(steady_ms().saturating_add(interval_ms));
        Ok(())
    }

    async fn write(
        &mut self,
        node: &Node,
        bucket: &dyn Bucket,
        part: Part,
        mut content: TierBackup,
    ) -> Result<(), TierError> {
        content.written_ms = now_ms();
        let is_owner = || !node.metadata.may_be_deposed(steady_ms()) && !node.metadata.is_overtaken();
        self.writer
            .write(bucket, &node.cluster_id, (part, &content), is_owner)
            .await
    }
}

fn offsets(node: &Node) -> Option<Vec<(Part, TierBackup)>> {
    let of_group = |group: GroupStanding| {
        group
            .offsets
            .into_iter()
            .map(move |(partition, offset)| TierBackupOffset {
                group: (&*group.group).into(),
                topic: (&*partition.topic).into(),
                partition: partition.partition,
                offset,
            })
    };
    let standings = node
        .groups()
        .look_at_each(|(partition, _), shard| (partition, shard.standings()))
        .ok()?;
    let part = |(partition, groups): (i32, Vec<GroupStanding>)| {
        let offsets = groups.into_iter().flat_map(of_group).collect();
        (
            Part::Offsets(partition),
            TierBackup {
                offsets,
                ..TierBackup::default()
            },
        )
    };
    Some(standings.into_iter().map(part).collect())
}

/// The newest committed record of each key, in log order; `None` if the log cannot be read to its end yet.
fn newest_records(partition: &HostedPartition) -> Result<Option<Vec<TierBackupRecord>>, TierError> {
    let find = |query| {
        partition
            .find_offset(query, Isolation::ReadCommitted, None)
            .ok()
            .map(|it| it.offset)
    };
    let Some((mut next, end)) = find(OffsetQuery::Earliest).zip(find(OffsetQuery::Latest)) else {
        return Ok(None);
    };
    let unreadable = |error: &dyn std::fmt::Display| TierError::Log(format!("{SCHEMAS_TOPIC}: {error}"));
    let mut newest: BTreeMap<Bytes, (Offset, Option<Bytes>)> = BTreeMap::new();
    while next < end {
        let fetched = match partition.read_isolated(next, 1 << 20, Isolation::ReadCommitted) {
            Err(FetchRefused::InTier(_)) => return Ok(None),
            fetched => fetched.map_err(|error| unreadable(&error))?,
        };
        // The registry writes in transactions, and a fenced node's are aborted.
        let is_hidden = |header: &BatchHeader| {
            let covers = |it: &AbortedTransaction| {
                it.producer_id == header.producer_id
                    && (it.first_offset..it.last_offset).contains(&header.base_offset)
            };
            header.attributes.is_control() || fetched.aborted.iter().flatten().any(covers)
        };
        let (bytes, from) = (
            fetched.records.to_bytes().map_err(|error| unreadable(&error))?,
            next,
        );
        for entry in entries(&bytes)
            .map_while(Result::ok)
            .take_while(|it| it.last_offset() < end)
        {
            entry.verify_crc().map_err(|error| unreadable(&error))?;
            next = Offset(entry.last_offset().0 + 1);
            if matches!(&entry, Entry::Batch(batch) if is_hidden(batch.header())) {
                continue;
            }
            for record in entry
                .records(DecompressionLimit::default())
                .map_err(|error| unreadable(&error))?
            {
                let record = record.map_err(|error| unreadable(&error))?;
                // Copies: a slice would keep the whole read in memory.
                let value = record.value.as_deref().map(Bytes::copy_from_slice);
                newest.extend(
                    record
                        .key
                        .map(|key| (Bytes::copy_from_slice(&key), (record.offset, value))),
                );
            }
        }
        if next == from {
            break;
        }
    }
    let mut records: Vec<_> = newest.into_iter().collect();
    records.sort_by_key(|(_, (offset, _))| *offset);
    Ok(Some(
        records
            .into_iter()
            .map(|(key, (_, value))| TierBackupRecord { key, value })
            .collect(),
    ))
}
