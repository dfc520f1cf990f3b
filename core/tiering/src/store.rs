//! Reads and writes manifests and their pages.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use model::{LeaderEpoch, Offset};
use storage::EpochStart;
use wire::internal::tiered::{TierEpoch, TierGarbage, TierManifest, TierPage, TierPageName, TierSegment};

use crate::bucket::{Bucket, Version};
use crate::error::TierError;
use crate::manifest::{Garbage, Manifest, Page, RemoteSegment, Writer};
use crate::names::{Name, PartitionDir};
use crate::seal::{seal, unseal};

/// Bounds what a corrupt entry can make a deletion allocate: 8 TiB in pieces of 8 MiB.
const PIECES_MAX: u32 = 1 << 20;

/// Reads a manifest, if it exists. The pages that `known` has are not read again.
pub async fn load_manifest(
    bucket: &dyn Bucket,
    dir: &PartitionDir,
    known: Option<&Manifest>,
) -> Result<Option<(Manifest, Version)>, TierError> {
    let key = dir.manifest();
    let Some((bytes, version)) = bucket.get(&key).await? else {
        return Ok(None);
    };
    let stored: TierManifest = unseal(&key, &bytes)?;
    let mut manifest = decode(&stored);
    let mut segments: Vec<RemoteSegment> = stored.segments.iter().map(decode_segment).collect();
    for page in &manifest.pages {
        match known.filter(|known| known.pages.contains(page)) {
            Some(known) => {
                let later = known.segments_from(page.name.base_offset).iter();
                segments.extend(later.take_while(|segment| segment.end <= page.end));
            }
            None => segments.extend(load_page(bucket, &dir.page(page.name)).await?),
        }
    }
    segments.retain(|segment| segment.end > manifest.start);
    segments.sort_unstable_by_key(|segment| segment.name.base_offset);
    manifest.bytes = segments.iter().fold(0, |sum, it| sum.saturating_add(it.bytes));
    manifest.segments = Arc::new(segments);
    validate(&manifest).map_err(|cause| TierError::corrupt(&key, cause))?;
    Ok(Some((manifest, version)))
}

async fn load_page(bucket: &dyn Bucket, key: &str) -> Result<Vec<RemoteSegment>, TierError> {
    let (bytes, _) = bucket
        .get(key)
        .await?
        .ok_or_else(|| TierError::corrupt(key, "it does not exist"))?;
    let page: TierPage = unseal(key, &bytes)?;
    Ok(page.segments.iter().map(decode_segment).collect())
}

fn validate(manifest: &Manifest) -> Result<(), String> {
    let mut reached = Offset::ZERO;
    for segment in manifest.segments.iter() {
        let offsets = segment.offsets();
        if offsets.start < reached || offsets.is_empty() || !(1..=PIECES_MAX).contains(&segment.pieces) {
            return Err(format!(
                "the segment at offset {} overlaps another or is invalid",
                offsets.start
            ));
        }
        reached = offsets.end;
    }
    let is_ordered = Offset::ZERO <= manifest.start && manifest.start.max(reached) <= manifest.end;
    let are_counts_valid = manifest.garbage.iter().all(|it| it.pieces <= PIECES_MAX)
        && manifest.bytes < 1 << 62
        && manifest.counter < 1 << 62;
    match is_ordered && are_counts_valid {
        true => Ok(()),
        false => Err("its offsets or counts are out of range".to_owned()),
    }
}

/// The objects among `listed` that a manifest does not name, with who wrote them. Foreign objects are left out.
pub fn unreferenced(manifest: &Manifest, listed: Vec<String>) -> Vec<(String, Writer)> {
    let named: BTreeSet<Name> = manifest.names().collect();
    let orphans = listed.into_iter().filter_map(|object| {
        let name = Name::of_object(&object).filter(|name| !named.contains(name))?;
        Some((object, name.writer))
    });
    orphans.collect()
}

pub(crate) fn encode_page(key: &str, segments: &[RemoteSegment]) -> Result<Bytes, TierError> {
    let segments = segments.iter().map(encode_segment).collect();
    seal(key, &TierPage { segments })
}

pub(crate) fn encode(key: &str, manifest: &Manifest) -> Result<Bytes, TierError> {
    let epoch = |it: &EpochStart| TierEpoch {
        leader_epoch: it.leader_epoch.0,
        start_offset: it.start_offset.0,
    };
    let page = |it: &Page| TierPageName {
        name: it.name.into(),
        end_offset: it.end.0,
    };
    let garbage = |it: &Garbage| TierGarbage {
        name: it.name.into(),
        pieces: it.pieces,
        due_ms: it.due_ms,
    };
    let inline = manifest.segments.iter().filter(|it| !manifest.is_paged(it));
    let stored = TierManifest {
        counter: manifest.counter,
        term: manifest.writer.term,
        leader_epoch: manifest.writer.leader_epoch.0,
        is_deleted: manifest.is_deleted,
        start_offset: manifest.start.0,
        end_offset: manifest.end.0,
        compacted_offset: manifest.compacted.0,
        last_epoch: manifest.last_epoch.unwrap_or(LeaderEpoch::NONE).0,
        epochs: manifest.epochs.iter().map(epoch).collect(),
        pages: manifest.pages.iter().map(page).collect(),
        segments: inline.map(encode_segment).collect(),
        garbage: manifest.garbage.iter().map(garbage).collect(),
        untiered_end_offset: manifest.untiered_end.0,
    };
    seal(key, &stored)
}

/// Without the segments.
pub(crate) fn decode(stored: &TierManifest) -> Manifest {
    let epoch = |it: &TierEpoch| EpochStart {
        leader_epoch: LeaderEpoch(it.leader_epoch),
        start_offset: Offset(it.start_offset),
    };
    let page = |it: &TierPageName| Page {
        name: Name::from(&it.name),
        end: Offset(it.end_offset),
    };
    let garbage = |it: &TierGarbage| Garbage {
        name: Name::from(&it.name),
        pieces: it.pieces,
        due_ms: it.due_ms,
    };
    Manifest {
        counter: stored.counter,
        writer: Writer {
            term: stored.term,
            leader_epoch: LeaderEpoch(stored.leader_epoch),
        },
        is_deleted: stored.is_deleted,
        start: Offset(stored.start_offset),
        end: Offset(stored.end_offset),
        compacted: Offset(stored.compacted_offset),
        untiered_end: Offset(stored.untiered_end_offset),
        last_epoch: (stored.last_epoch >= 0).then_some(LeaderEpoch(stored.last_epoch)),
        epochs: stored.epochs.iter().map(epoch).collect(),
        pages: stored.pages.iter().map(page).collect(),
        garbage: stored.garbage.iter().map(garbage).collect(),
        ..Manifest::default()
    }
}

fn encode_segment(segment: &RemoteSegment) -> TierSegment {
    TierSegment {
        name: segment.name.into(),
        end_offset: segment.end.0,
        bytes: segment.bytes.cast_signed(),
        max_timestamp: segment.max_timestamp,
        uploaded_ms: segment.uploaded_ms,
        pieces: segment.pieces,
        index_position: segment.index_position,
        index_length: segment.index_length,
        producers_length: segment.producers_length,
    }
}

fn decode_segment(stored: &TierSegment) -> RemoteSegment {
    RemoteSegment {
        name: Name::from(&stored.name),
        end: Offset(stored.end_offset),
        bytes: stored.bytes.cast_unsigned(),
        max_timestamp: stored.max_timestamp,
        uploaded_ms: stored.uploaded_ms,
        pieces: stored.pieces,
        index_position: stored.index_position,
        index_length: stored.index_length,
        producers_length: stored.producers_length,
    }
}
