//! What must hold of the bucket.
//!
//! - A manifest's start, end and writer never go back, and a tombstone stays.
//! - Every object that it names exists, and holds the committed records of its offsets and no others.
//! - A replica lacks records below its local start only if the manifest covers them, and knows their producers.
//! - No replica tells clients of a later start than the manifest has.
//! - At rest the bucket has no other objects.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use metadata::Image;
use model::{Offset, TopicPartition};
use storage::JournalKey;
use tiering::{
    Manifest, MemoryBucket, PartitionDir, RemoteSegment, Request, load_manifest, read_segment, ready,
    unreferenced,
};

use super::stored::{Content, Stored, records_in};
use super::{Hosted, Process, Witness, index};
use crate::violation::{Violation, must};

/// The remote part of a partition in one generation.
#[derive(Debug)]
pub(super) struct Remote {
    key: JournalKey,
    generation: i64,
    dir: PartitionDir,
    manifest: Option<Manifest>,
    /// The keys of the pieces that it names.
    pieces: BTreeSet<String>,
    is_compacted: bool,
}

/// By the key of the directory.
pub(super) type Remotes = BTreeMap<String, Remote>;

fn dir_of(key: &str) -> &str {
    key.rsplit_once('/').map_or(key, |(dir, _)| dir)
}

fn is_tombstone(bucket: &MemoryBucket, key: &str) -> bool {
    let ["topics", location, partition, "manifest"] = Vec::from_iter(key.split('/'))[..] else {
        return false;
    };
    let dir = PartitionDir::new(location, partition.parse().unwrap_or(-1));
    matches!(ready(load_manifest(bucket, &dir, None)), Ok(Some((manifest, _))) if manifest.is_deleted())
}

impl Witness {
    /// Notes whose directories the bucket has.
    pub(in super::super) fn learn_tiers(&mut self, image: &Image, compacted: &[&str]) {
        for (name, tier) in image.tiers() {
            let topic = image.topics.by_name(name).into_iter();
            for (topic, &partition) in topic.flat_map(|it| it.partitions.keys().map(move |index| (it, index)))
            {
                let dir = PartitionDir::new(&tier.location, partition);
                self.remotes
                    .entry(dir.as_str().to_owned())
                    .or_insert_with(|| Remote {
                        key: JournalKey {
                            topic_id: topic.id,
                            topic_partition: TopicPartition::new(name.clone(), partition),
                        },
                        generation: tier.generation,
                        dir,
                        manifest: None,
                        pieces: BTreeSet::new(),
                        is_compacted: compacted.contains(&&**name),
                    });
            }
        }
    }

    /// A request has changed the bucket.
    pub(in super::super) fn look_at_bucket(
        &mut self,
        bucket: &MemoryBucket,
        request: &Request,
    ) -> Result<(), Violation> {
        match request {
            Request::Put(key, _) | Request::Swap(key, ..) if key.ends_with("/manifest") => {
                self.look_at_manifest(bucket, dir_of(key))
            }
            Request::Delete(keys) => keys.iter().try_for_each(|key| {
                let remote = self.remotes.get(dir_of(key));
                must!(
                    remote.is_none_or(|it| !it.pieces.contains(key)),
                    "{key} was deleted while the manifest names it"
                );
                match key.ends_with(".page") {
                    true => self.look_at_manifest(bucket, dir_of(key)),
                    false => Ok(()),
                }
            }),
            _ => Ok(()),
        }
    }

    fn look_at_manifest(&mut self, bucket: &MemoryBucket, dir: &str) -> Result<(), Violation> {
        let Some(remote) = self.remotes.get(dir) else {
            return Ok(());
        };
        let loaded =
            ready(load_manifest(bucket, &remote.dir, None)).map_err(|error| Violation(error.to_string()))?;
        let Some((now, _)) = loaded else { return Ok(()) };
        if let Some(before) = remote.manifest.as_ref().filter(|_| !now.is_deleted()) {
            let state = |it: &Manifest| (it.offsets(), it.writer());
            let (old, new) = (state(before), state(&now));
            must!(
                !before.is_deleted()
                    && old.0.start <= new.0.start
                    && old.0.end <= new.0.end
                    && old.1 <= new.1,
                "the manifest of {dir} went back from {old:?} to {new:?}"
            );
        }
        let mut reached = now.offsets().start;
        for segment in now.segments() {
            must!(
                segment.offsets().start <= reached.max(self.deleted_before(remote)),
                "the manifest of {dir} has a gap at offset {reached}"
            );
            reached = segment.offsets().end;
            if !segment.keys(&remote.dir).all(|key| remote.pieces.contains(&key)) {
                self.check_segment(bucket, remote, segment, now.offsets().start)?;
            }
        }
        must!(
            reached == now.offsets().end,
            "the manifest of {dir} has no segment at offset {reached}"
        );
        if let Some(remote) = self.remotes.get_mut(dir) {
            remote.pieces = now
                .segments()
                .iter()
                .flat_map(|it| it.keys(&remote.dir))
                .collect();
            remote.manifest = Some(now);
        }
        Ok(())
    }

    fn check_segment(
        &self,
        bucket: &MemoryBucket,
        remote: &Remote,
        segment: &RemoteSegment,
        start: Offset,
    ) -> Result<(), Violation> {
        let (dir, Range { start: base, end }) = (remote.dir.as_str(), segment.offsets());
        let offsets = base.max(start)..end;
        let found = remote.records(bucket, segment, offsets.clone())?;
        if self.is_excused(&remote.key) {
            return Ok(());
        }
        let committed = self.of(&remote.key);
        must!(
            index(end) <= committed.len(),
            "{dir} ends at {end}, where {} records are committed",
            committed.len()
        );
        for (at, record) in &found {
            let known = committed.get(index(*at)).map(|it| it.stored);
            must!(
                known == Some(*record),
                "{dir} has {record:?} at offset {at}, where {known:?} was committed"
            );
        }
        let count = index(end) - index(offsets.start);
        must!(
            remote.is_compacted || found.len() == count,
            "{dir} has {} records at {offsets:?}",
            found.len()
        );
        Ok(())
    }

    /// How far a replica has deleted before this generation: by its own retention, or because an earlier one had the records.
    fn deleted_before(&self, remote: &Remote) -> Offset {
        let key = (remote.key.topic_id, remote.key.topic_partition.partition);
        let earlier = self
            .local_starts
            .range((key, None)..(key, Some(remote.generation)));
        earlier.map(|(_, start)| *start).max().unwrap_or_default()
    }

    /// Whether disabling tiering has deleted a record from a replica. One that was down meanwhile never shows that as its start.
    pub(super) fn was_purged(&self, key: &JournalKey, offset: Offset) -> bool {
        self.remotes
            .values()
            .any(|it| it.key == *key && offset < self.deleted_before(it))
    }

    /// Whether the bucket has records past the end of a replica's log.
    pub(in super::super) fn is_behind_bucket(&self, hosted: &Hosted) -> bool {
        let manifest = self.remote_of(hosted).and_then(|it| it.manifest.as_ref());
        manifest.is_some_and(|it| it.offsets().end > hosted.replica.log().log_end_offset())
    }

    /// The remote part that a replica counts on, unless that was purged.
    fn remote_of(&self, hosted: &Hosted) -> Option<&Remote> {
        let own = self
            .remotes
            .values()
            .filter(|it| (it.key.topic_id, it.key.topic_partition.partition) == hosted.key);
        // A follower with stale metadata takes its start from a leader in a later generation.
        let newest = own.max_by_key(|it| it.generation);
        let remote = newest.filter(|it| hosted.replica.has_tier_generation(it.generation))?;
        Some(remote).filter(|it| it.manifest.as_ref().is_none_or(|it| !it.is_deleted()))
    }

    /// The local start of a replica has risen, or it was opened.
    pub(super) fn check_local_start(&self, process: Process, hosted: &Hosted) -> Result<(), Violation> {
        let Some(remote) = self.remote_of(hosted) else {
            return Ok(());
        };
        let (log, tp) = (hosted.replica.log(), &remote.key.topic_partition);
        let (earliest, local) = (log.earliest_offset(), log.log_start_offset());
        let covered = remote
            .manifest
            .as_ref()
            .map_or(Offset::ZERO..Offset::ZERO, Manifest::offsets);
        let deleted = self.deleted_before(remote);
        must!(
            local <= covered.end.max(deleted) && earliest <= covered.start.max(deleted),
            "{process:?} has {tp} from offset {earliest}, locally from {local}, where the bucket has {covered:?}"
        );
        if self.is_excused(&remote.key) || remote.is_compacted {
            return Ok(());
        }
        let below = self
            .of(&remote.key)
            .iter()
            .take(index(local))
            .skip(index(covered.start.max(deleted)));
        for producer in below
            .filter(|it| it.stored.content != Content::Forgotten)
            .filter_map(|it| it.stored.transaction)
        {
            must!(
                log.producer_epoch(producer).is_some(),
                "{process:?} does not know producer {producer} of {tp}"
            );
        }
        Ok(())
    }

    /// The records of a replica that are only in the bucket.
    pub(super) fn remote_records(
        &self,
        bucket: &MemoryBucket,
        hosted: &Hosted,
    ) -> Result<Vec<(Offset, Stored)>, Violation> {
        let mut all = Vec::new();
        if let Some((remote, manifest)) = self
            .remote_of(hosted)
            .and_then(|it| Some((it, it.manifest.as_ref()?)))
        {
            for segment in manifest.segments() {
                all.extend(remote.records(
                    bucket,
                    segment,
                    manifest.offsets().start..hosted.replica.log().log_start_offset(),
                )?);
            }
        }
        Ok(all)
    }

    /// An object that should have been deleted.
    pub(in super::super) fn orphan(&self, bucket: &MemoryBucket) -> Option<String> {
        bucket.keys().into_iter().find(|key| {
            let Some((remote, manifest)) = self
                .remotes
                .get(dir_of(key))
                .and_then(|it| Some((it, it.manifest.as_ref()?)))
            else {
                // A partition may be created and deleted before the witness sees it.
                return !key.ends_with("/topic") && !is_tombstone(bucket, key);
            };
            match key.rsplit_once('/').map_or("", |(_, name)| name) {
                "manifest" => false,
                page if page.ends_with(".page") => !unreferenced(manifest, vec![page.to_owned()]).is_empty(),
                _ if remote.pieces.contains(key) => false,
                // The sweep spares what lies in a gap.
                piece => {
                    let base = Offset(piece.get(..20).and_then(|it| it.parse().ok()).unwrap_or(0));
                    let is_covered = manifest.segments().iter().any(|it| it.offsets().contains(&base));
                    is_covered || !(manifest.offsets().start..self.deleted_before(remote)).contains(&base)
                }
            }
        })
    }
}

impl Remote {
    fn records(
        &self,
        bucket: &MemoryBucket,
        segment: &RemoteSegment,
        offsets: Range<Offset>,
    ) -> Result<Vec<(Offset, Stored)>, Violation> {
        let (bytes, _) =
            ready(read_segment(bucket, &self.dir, segment)).map_err(|error| Violation(error.to_string()))?;
        records_in(&bytes, &self.key.topic_partition, offsets)
    }
}
