//! The objects that tiered storage keeps in a bucket (`docs/design/tiered-storage.md`). Only Gracchus has them.

use bytes::Bytes;
use wire_derive::{Fields, Message};

use crate::Str;

/// What the bucket has of one partition.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct TierManifest {
    pub counter: i64,
    pub term: i32,
    pub leader_epoch: i32,
    pub is_deleted: bool,
    pub start_offset: i64,
    pub end_offset: i64,
    pub compacted_offset: i64,
    pub last_epoch: i32,
    pub epochs: Vec<TierEpoch>,
    pub pages: Vec<TierPageName>,
    pub segments: Vec<TierSegment>,
    pub garbage: Vec<TierGarbage>,
    #[wire(tag = 0)]
    pub untiered_end_offset: i64,
}

/// Where a leader epoch starts.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierEpoch {
    pub leader_epoch: i32,
    pub start_offset: i64,
}

/// The unique name of a remote segment or a page.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierName {
    pub base_offset: i64,
    pub term: i32,
    pub leader_epoch: i32,
    pub nonce: i64,
}

/// An element of [`TierManifest::pages`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierPageName {
    pub name: TierName,
    pub end_offset: i64,
}

/// A remote segment.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierSegment {
    pub name: TierName,
    pub end_offset: i64,
    pub bytes: i64,
    pub max_timestamp: i64,
    pub uploaded_ms: i64,
    pub pieces: u32,
    pub index_position: u32,
    pub index_length: u32,
    pub producers_length: u32,
}

/// Objects that wait to be deleted: a segment's pieces, or a page if there are none.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierGarbage {
    pub name: TierName,
    pub pieces: u32,
    pub due_ms: i64,
}

/// Older entries of a manifest.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct TierPage {
    pub segments: Vec<TierSegment>,
}

/// The index at the end of a remote segment.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0")]
pub struct TierIndex {
    pub blocks: Vec<TierBlock>,
    pub aborted: Vec<TierAborted>,
}

/// An aborted transaction that overlaps the segment. Its marker may come later.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierAborted {
    pub producer_id: i64,
    pub first_offset: i64,
    pub last_offset: i64,
    pub last_stable_offset: i64,
}

/// Whole batches with one checksum.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierBlock {
    pub piece: u32,
    pub position: u32,
    pub length: u32,
    pub crc: u32,
    pub end_offset: i64,
    pub max_timestamp: i64,
}

/// The topic that a directory of the bucket belongs to.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct TierTopic {
    pub name: Str,
    pub cluster_id: Str,
    pub term: i32,
    pub metadata_offset: i64,
    pub is_deleted: bool,
    pub partitions: i32,
    pub replication_factor: i16,
    pub configs: Vec<TierTopicConfig>,
}

/// An element of [`TierTopic::configs`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierTopicConfig {
    pub name: Str,
    pub value: Str,
}

/// One part of a cluster's backup: metadata records, schema records or group offsets.
#[derive(Message, Clone, Debug, PartialEq)]
#[wire(versions = "0", flexible = "0+")]
pub struct TierBackup {
    pub written_ms: i64,
    pub records: Vec<TierBackupRecord>,
    pub offsets: Vec<TierBackupOffset>,
}

/// An element of [`TierBackup::records`].
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierBackupRecord {
    pub key: Bytes,
    pub value: Option<Bytes>,
}

/// A committed offset.
#[derive(Fields, Clone, Debug, PartialEq)]
pub struct TierBackupOffset {
    pub group: Str,
    pub topic: Str,
    pub partition: i32,
    pub offset: i64,
}
