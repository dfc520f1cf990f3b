//! The records of `__share_group_state` in words of this crate, and from and to Apache Kafka's bytes.

use std::sync::Arc;

use bytes::Bytes;
use wire::internal::key_type;
use wire::internal::share_state::{ShareSnapshotKey, ShareSnapshotValue, ShareUpdateKey, ShareUpdateValue};
use wire::{EncodeError, Keyed};

use super::{ShareKey, ShareState, StateBatch};
use crate::record::{DecodeRecordError, RecordBytes, read, shared, text, write};

/// The whole state of a share partition: no record before it is needed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// Counts the snapshots of its share partition.
    pub epoch: i32,
    /// When the state was last written whole for a change of it, by the wall clock.
    pub created_ms: i64,
    /// When this was written.
    pub written_ms: i64,
    /// Where the log of the group's coordinator ended when it had the state begun; -1 where that is not known.
    pub group_log_end: i64,
    /// Whether a leader has read or written the state since it was initialized; false where that is not known.
    pub in_use: bool,
    /// The last epoch whose leader writes state only for records up to that epoch; -1 for none. Apache Kafka's leader keeps
    /// writing with its old epoch after a bump.
    pub exact_leader_epoch: i32,
    /// The state.
    pub state: Arc<ShareState>,
}

/// A change on top of a snapshot. What is -1 stays, but for the count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// That of the snapshot.
    pub snapshot_epoch: i32,
    /// The leader's epoch.
    pub leader_epoch: i32,
    /// The start offset.
    pub start_offset: i64,
    /// So many records from there on are done with.
    pub delivery_complete_count: i32,
    /// The records with which something has happened.
    pub batches: Vec<StateBatch>,
}

/// What a record says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateEntry {
    /// All.
    Snapshot(Snapshot),
    /// A change.
    Update(Update),
    /// There is no state any more.
    Tombstone,
}

/// One record of the partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareRecord {
    /// The share partition.
    pub key: ShareKey,
    /// What is said of it.
    pub entry: StateEntry,
}

impl ShareRecord {
    /// The record as it is written into the log.
    pub fn encode(&self) -> Result<RecordBytes, EncodeError> {
        let (group_id, topic_id, partition) = (text(&self.key.group), self.key.topic, self.key.partition);
        let snapshot = match &self.entry {
            StateEntry::Update(update) => {
                let value = ShareUpdateValue {
                    snapshot_epoch: update.snapshot_epoch,
                    leader_epoch: update.leader_epoch,
                    start_offset: update.start_offset,
                    delivery_complete_count: update.delivery_complete_count,
                    state_batches: update.batches.clone(),
                };
                return write(
                    &ShareUpdateKey {
                        group_id,
                        topic_id,
                        partition,
                    },
                    Some(value),
                );
            }
            StateEntry::Snapshot(snapshot) => Some(snapshot_value(snapshot)),
            StateEntry::Tombstone => None,
        };
        write(
            &ShareSnapshotKey {
                group_id,
                topic_id,
                partition,
            },
            snapshot,
        )
    }

    /// Reads a record of the log. What is kept is copied: the bytes may be a slice of a large buffer.
    pub fn decode(key: Option<&Bytes>, value: Option<&Bytes>) -> Result<ShareRecord, DecodeRecordError> {
        let key = key.ok_or(DecodeRecordError::NoKey)?;
        let (group, topic, partition, entry) = match (key_type(key)?, value) {
            (ShareSnapshotKey::KEY, _) => {
                let (key, it) = read::<ShareSnapshotKey, _>(key, value)?;
                (key.group_id, key.topic_id, key.partition, it.map(snapshot))
            }
            (ShareUpdateKey::KEY, Some(_)) => {
                let (key, it) = read::<ShareUpdateKey, _>(key, value)?;
                (key.group_id, key.topic_id, key.partition, it.map(update))
            }
            (kind, _) => return Err(DecodeRecordError::Unknown { kind, version: -1 }),
        };
        let group = shared(&group);
        Ok(ShareRecord {
            key: ShareKey {
                group,
                topic,
                partition,
            },
            entry: entry.unwrap_or(StateEntry::Tombstone),
        })
    }
}

fn snapshot_value(snapshot: &Snapshot) -> ShareSnapshotValue {
    let state = &snapshot.state;
    ShareSnapshotValue {
        snapshot_epoch: snapshot.epoch,
        state_epoch: state.state_epoch,
        leader_epoch: state.leader_epoch,
        start_offset: state.start_offset,
        delivery_complete_count: state.delivery_complete_count,
        create_timestamp: snapshot.created_ms,
        write_timestamp: snapshot.written_ms,
        group_log_end: snapshot.group_log_end,
        in_use: snapshot.in_use,
        exact_leader_epoch: snapshot.exact_leader_epoch,
        state_batches: state.batches.clone(),
    }
}

fn snapshot(value: ShareSnapshotValue) -> StateEntry {
    StateEntry::Snapshot(Snapshot {
        epoch: value.snapshot_epoch,
        created_ms: value.create_timestamp,
        written_ms: value.write_timestamp,
        group_log_end: value.group_log_end,
        in_use: value.in_use,
        exact_leader_epoch: value.exact_leader_epoch,
        state: Arc::new(ShareState {
            state_epoch: value.state_epoch,
            leader_epoch: value.leader_epoch,
            start_offset: value.start_offset,
            delivery_complete_count: value.delivery_complete_count,
            batches: value.state_batches,
            group_log_end: value.group_log_end,
        }),
    })
}

fn update(value: ShareUpdateValue) -> StateEntry {
    StateEntry::Update(Update {
        snapshot_epoch: value.snapshot_epoch,
        leader_epoch: value.leader_epoch,
        start_offset: value.start_offset,
        delivery_complete_count: value.delivery_complete_count,
        batches: value.state_batches,
    })
}
