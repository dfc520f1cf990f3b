//! Compacts remote segments. The local cleaner skips tiered logs, so every replica has the same batches.
//!
//! A pass notes the keys of the dirty segments, and then rewrites all segments from the log start, oldest first. Each step handles
//! one segment or one group, so that uploads go on in between.

use bytes::Bytes;
use model::Offset;
use replication::TierLeader;
use storage::{BatchCleaner, LogConfig};
use wire::internal::tiered::TierBlock;
use wire::records::{Batch, Entry, entries};

use super::{Done, Task};
use crate::bucket::Bucket;
use crate::error::TierError;
use crate::manifest::{Manifest, RemoteSegment};
use crate::names::PartitionDir;
use crate::segment::SegmentWriter;

/// A compaction in progress.
#[derive(Debug)]
pub(super) struct Pass {
    cleaner: BatchCleaner,
    /// The keys below this offset are noted, or will be.
    upto: Offset,
    phase: Phase,
}

/// What is done next, and from which offset.
#[derive(Clone, Copy, Debug)]
enum Phase {
    Noting(Offset),
    Rewriting(Offset),
}

impl Task {
    /// The segments with new keys that are past `min.compaction.lag.ms`, and no longer local: a consumer that has read a value
    /// locally must still find its tombstone.
    fn dirty(&self, leader: &TierLeader, now_ms: i64) -> &[RemoteSegment] {
        let new = self.view.manifest.segments_from(self.view.manifest.compacted);
        let (lag_ms, local_start) = (
            leader.config.min_compaction_lag_ms,
            leader.log.reader().log_start_offset(),
        );
        let is_old = |it: &&RemoteSegment| {
            it.end <= local_start && (lag_ms == 0 || now_ms.saturating_sub(it.date()) >= lag_ms)
        };
        new.get(..new.iter().take_while(is_old).count())
            .unwrap_or_default()
    }

    pub(super) fn wants_compaction(&self, leader: &TierLeader, now_ms: i64) -> bool {
        let (config, manifest) = (&leader.config, &self.view.manifest);
        if self.pass.is_some() || !config.cleanup.compact {
            return self.pass.is_some();
        }
        let bytes = |segments: &[RemoteSegment]| segments.iter().map(|it| it.bytes).sum::<u64>();
        let dirty = self.dirty(leader, now_ms);
        let clean_bytes = manifest.bytes - bytes(manifest.segments_from(manifest.compacted));
        let ratio = bytes(dirty) as f64 / (bytes(dirty) + clean_bytes).max(1) as f64;
        let is_overdue = |it: &RemoteSegment| now_ms.saturating_sub(it.date()) > config.max_compaction_lag_ms;
        dirty
            .first()
            .is_some_and(|oldest| ratio > config.min_cleanable_dirty_ratio || is_overdue(oldest))
    }

    pub(super) async fn compact(
        &mut self,
        bucket: &dyn Bucket,
        leader: &TierLeader,
        now_ms: i64,
    ) -> Result<Done, TierError> {
        let config = &*leader.config;
        let pass = self.pass.take().or_else(|| self.begin_pass(leader, now_ms));
        let Some(mut pass) = pass.filter(|_| config.cleanup.compact) else {
            return Ok(Done::Nothing);
        };
        match pass.phase {
            Phase::Noting(from) => self.note(bucket, &mut pass, from, config).await?,
            Phase::Rewriting(from) => match self.rewrite(bucket, &mut pass, (from, now_ms), config).await? {
                Some(segment) => self.staged = Some(segment),
                // Retention has taken the rest.
                None => return Ok(Done::Nothing),
            },
        }
        self.pass = Some(pass);
        Ok(Done::Nothing)
    }

    fn begin_pass(&mut self, leader: &TierLeader, now_ms: i64) -> Option<Box<Pass>> {
        let secret = [self.random.bits(), self.random.bits()];
        let (from, upto) = (
            self.view.manifest.compacted.max(self.view.manifest.start),
            self.dirty(leader, now_ms).last()?.end,
        );
        Some(Box::new(Pass {
            cleaner: BatchCleaner::new(self.limits.cleaner, secret, upto.0.abs_diff(from.0), now_ms),
            upto,
            phase: Phase::Noting(from),
        }))
    }

    /// Notes the keys of one segment, as far as the map has room.
    async fn note(
        &self,
        bucket: &dyn Bucket,
        pass: &mut Pass,
        from: Offset,
        config: &LogConfig,
    ) -> Result<(), TierError> {
        let (dir, mut reached) = (&self.view.dir, pass.upto);
        let next = self.view.manifest.segments_from(from).first();
        if let Some(segment) = next.filter(|it| it.name.base_offset < pass.upto) {
            let index = segment.load_index(bucket, dir).await?;
            pass.cleaner.begin_segment(&index.aborted);
            reached = segment.end;
            'pieces: for piece in index.blocks.chunk_by(|a, b| a.piece == b.piece) {
                for batch in batches(bucket, dir, segment, piece, config).await? {
                    let noted = pass.cleaner.note(&batch, from, config);
                    if let Some(full_at) = noted.map_err(|error| unreadable(dir, segment, &batch, &error))? {
                        pass.upto = full_at;
                        break 'pieces;
                    }
                }
            }
        }
        pass.phase = Phase::Noting(reached);
        if reached >= pass.upto {
            pass.cleaner.begin_rewrite(pass.upto);
            pass.phase = Phase::Rewriting(Offset::ZERO);
        }
        Ok(())
    }

    /// Uploads one segment for the next ones that together fit into `segment.bytes`.
    async fn rewrite(
        &mut self,
        bucket: &dyn Bucket,
        pass: &mut Pass,
        (from, now_ms): (Offset, i64),
        config: &LogConfig,
    ) -> Result<Option<RemoteSegment>, TierError> {
        let (view, mut bytes) = (self.view.clone(), 0);
        let rest = view.manifest.segments_from(from).iter().enumerate();
        let group = rest.take_while(|(index, segment)| {
            bytes += segment.bytes;
            segment.name.base_offset < pass.upto && (*index == 0 || bytes <= config.segment_bytes.into())
        });
        let group: Vec<&RemoteSegment> = group.map(|(_, segment)| segment).collect();
        let Some((first, last)) = group.first().zip(group.last()) else {
            return Ok(None);
        };
        let (dir, name) = (&view.dir, self.new_name(first.name.base_offset));
        let mut writer = SegmentWriter::new(bucket, dir, self.limits, (name, last.end), now_ms);
        for segment in &group {
            let index = segment.load_index(bucket, dir).await?;
            pass.cleaner.begin_segment(&index.aborted);
            for piece in index.blocks.chunk_by(|a, b| a.piece == b.piece) {
                for batch in batches(bucket, dir, segment, piece, config).await? {
                    let kept = pass.cleaner.rewrite(&batch, last.end, config);
                    if let Some(kept) = kept.map_err(|error| unreadable(dir, segment, &batch, &error))? {
                        writer
                            .add(&kept, batch.header().next_offset(), batch.header().max_timestamp)
                            .await?;
                    }
                }
            }
        }
        let producers = match last.name.writer.term == self.tier.term {
            true => last.load_producers(bucket, dir).await?,
            false => Bytes::new(),
        };
        pass.phase = Phase::Rewriting(last.end);
        // No aborted record is left.
        writer.finish(&[], &producers).await.map(Some)
    }

    /// A rewritten group enters the manifest. With the last one, so does the progress of the pass.
    pub(super) fn end_group(&mut self, manifest: &mut Manifest) -> Done {
        let is_over =
            |pass: &mut Box<Pass>| matches!(pass.phase, Phase::Rewriting(reached) if reached >= pass.upto);
        let Some(pass) = self.pass.take_if(is_over) else {
            return Done::Nothing;
        };
        manifest.compacted = pass.upto;
        Done::Compacted(pass.upto)
    }
}

fn unreadable(
    dir: &PartitionDir,
    segment: &RemoteSegment,
    batch: &Batch,
    error: &dyn std::fmt::Display,
) -> TierError {
    let cause = format!(
        "cannot compact the batch at offset {}: {error}",
        batch.header().base_offset
    );
    TierError::corrupt(&dir.key(segment.name), cause)
}

/// The batches of one piece. Messages of older formats are converted.
async fn batches(
    bucket: &dyn Bucket,
    dir: &PartitionDir,
    segment: &RemoteSegment,
    piece: &[TierBlock],
    config: &LogConfig,
) -> Result<Vec<Batch>, TierError> {
    let corrupt = |cause: &dyn std::fmt::Display| TierError::corrupt(&dir.key(segment.name), cause);
    let bytes = segment.load_verified(bucket, dir, piece).await?;
    let converted = entries(&bytes).map(|entry| match entry.map_err(|error| corrupt(&error))? {
        Entry::Batch(batch) => Ok(batch),
        Entry::Message(message) => message
            .to_batch(config.decompression_limit)
            .map_err(|error| corrupt(&error)),
    });
    converted.collect()
}
