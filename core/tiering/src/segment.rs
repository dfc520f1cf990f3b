//! The objects of one remote segment.
//!
//! Batches are stored unchanged, in blocks with one checksum each. Whole blocks form pieces, and each piece is one plain PUT, so
//! a failed upload leaves nothing that a listing does not show.

use std::ops::Range;

use bytes::Bytes;
use model::{Offset, ProducerId};
use storage::AbortedTransaction;
use wire::internal::tiered::{TierAborted, TierBlock, TierIndex};
use wire::records::crc32c;

use crate::bucket::{Bucket, OBJECT_BYTES_MAX};
use crate::error::TierError;
use crate::manifest::RemoteSegment;
use crate::names::{Name, PartitionDir};
use crate::seal::{seal, unseal};
use crate::task::Limits;

/// The blocks of a segment, and the aborted transactions that overlap it.
#[derive(Debug)]
pub(crate) struct Index {
    pub(crate) blocks: Vec<TierBlock>,
    pub(crate) aborted: Vec<AbortedTransaction>,
}

impl Index {
    /// The first block with a batch that reaches an offset.
    pub(crate) fn block_of(&self, offset: Offset) -> usize {
        self.blocks.partition_point(|block| block.end_offset <= offset.0)
    }

    /// The blocks from `first` on that one request can read: they are in one piece, and reach `bytes` with the last one.
    pub(crate) fn run(&self, first: usize, bytes: usize) -> Range<usize> {
        let rest = self.blocks.get(first..).unwrap_or_default();
        let Some(head) = rest.first() else {
            return first..first;
        };
        let fits = |block: &&TierBlock| {
            block.piece == head.piece && ((block.position - head.position) as usize) < bytes.max(1)
        };
        first..first + rest.iter().take_while(fits).count()
    }

    /// Whether the blocks are ordered and contiguous, and a piece has a size that can be read.
    fn is_valid(&self, pieces: u32) -> bool {
        let follows = |(a, b): (&TierBlock, &TierBlock)| {
            let is_next = a.piece == b.piece && a.position.checked_add(a.length) == Some(b.position);
            a.end_offset < b.end_offset && (is_next || a.piece < b.piece)
        };
        let fits = |it: &TierBlock| {
            it.piece < pieces && it.length > 0 && u64::from(it.position) + u64::from(it.length) < 1 << 31
        };
        self.blocks.iter().all(fits) && self.blocks.iter().zip(self.blocks.iter().skip(1)).all(follows)
    }
}

impl RemoteSegment {
    pub(crate) fn last_piece(&self, dir: &PartitionDir) -> String {
        dir.piece(self.name, self.pieces.saturating_sub(1))
    }

    pub(crate) async fn load_index(
        &self,
        bucket: &dyn Bucket,
        dir: &PartitionDir,
    ) -> Result<Index, TierError> {
        let (key, from) = (self.last_piece(dir), u64::from(self.index_position));
        let length = u64::from(self.index_length).min(OBJECT_BYTES_MAX);
        let stored: TierIndex = unseal(&key, &bucket.get_range(&key, from..from + length).await?)?;
        let aborted = stored.aborted.iter().map(|it| AbortedTransaction {
            producer_id: ProducerId(it.producer_id),
            first_offset: Offset(it.first_offset),
            last_offset: Offset(it.last_offset),
            last_stable_offset: Offset(it.last_stable_offset),
        });
        let index = Index {
            aborted: aborted.collect(),
            blocks: stored.blocks,
        };
        match index.is_valid(self.pieces) {
            true => Ok(index),
            false => Err(TierError::corrupt(&key, "its index is out of order")),
        }
    }

    /// The producer snapshot at its end; empty if it has none.
    pub(crate) async fn load_producers(
        &self,
        bucket: &dyn Bucket,
        dir: &PartitionDir,
    ) -> Result<Bytes, TierError> {
        if self.producers_length == 0 {
            return Ok(Bytes::new());
        }
        let (key, from) = (
            self.last_piece(dir),
            u64::from(self.index_position) + u64::from(self.index_length),
        );
        let length = u64::from(self.producers_length).min(OBJECT_BYTES_MAX);
        let snapshot = bucket.get_range(&key, from..from + length).await?;
        storage::decode_snapshot(&snapshot).map_err(|error| TierError::corrupt(&key, error))?;
        Ok(snapshot)
    }

    /// Reads the blocks of one [run](Index::run), unverified.
    pub(crate) async fn load_run(
        &self,
        bucket: &dyn Bucket,
        dir: &PartitionDir,
        run: &[TierBlock],
    ) -> Result<Bytes, TierError> {
        let Some((first, last)) = run.first().zip(run.last()) else {
            return Ok(Bytes::new());
        };
        let range = u64::from(first.position)..u64::from(last.position) + u64::from(last.length);
        Ok(bucket
            .get_range(&dir.piece(self.name, first.piece), range)
            .await?)
    }

    /// Verifies the bytes of a block.
    pub(crate) fn verify(
        &self,
        dir: &PartitionDir,
        block: &TierBlock,
        bytes: &[u8],
    ) -> Result<(), TierError> {
        if crc32c(bytes) == block.crc {
            return Ok(());
        }
        let cause = format!(
            "checksum mismatch at byte {}, before offset {}",
            block.position, block.end_offset
        );
        Err(TierError::corrupt(&dir.piece(self.name, block.piece), cause))
    }

    /// Reads and verifies a run.
    pub(crate) async fn load_verified(
        &self,
        bucket: &dyn Bucket,
        dir: &PartitionDir,
        run: &[TierBlock],
    ) -> Result<Bytes, TierError> {
        let bytes = self.load_run(bucket, dir, run).await?;
        for (block, range) in ranges(run) {
            self.verify(dir, block, bytes.get(range).unwrap_or_default())?;
        }
        Ok(bytes)
    }
}

/// The blocks of a run, with their places in its bytes.
pub(crate) fn ranges(run: &[TierBlock]) -> impl Iterator<Item = (&TierBlock, Range<usize>)> {
    let base = run.first().map_or(0, |first| first.position);
    run.iter().map(move |block| {
        let from = (block.position - base) as usize;
        (block, from..from + block.length as usize)
    })
}

/// Reads all batches of a segment, verified, and its aborted transactions. For checks: a segment may be large.
pub async fn read_segment(
    bucket: &dyn Bucket,
    dir: &PartitionDir,
    segment: &RemoteSegment,
) -> Result<(Bytes, Vec<AbortedTransaction>), TierError> {
    let (index, mut all) = (segment.load_index(bucket, dir).await?, Vec::new());
    for piece in index.blocks.chunk_by(|a, b| a.piece == b.piece) {
        all.extend_from_slice(&segment.load_verified(bucket, dir, piece).await?);
    }
    Ok((all.into(), index.aborted))
}

/// Uploads a segment, holding one piece in memory.
pub(crate) struct SegmentWriter<'a> {
    bucket: &'a dyn Bucket,
    dir: &'a PartitionDir,
    limits: Limits,
    segment: RemoteSegment,
    blocks: Vec<TierBlock>,
    piece: Vec<u8>,
    /// The block that is being filled, at the end of `piece`.
    open: Option<TierBlock>,
}

fn size(length: usize) -> Result<u32, TierError> {
    u32::try_from(length).map_err(|_| TierError::Log(format!("a part of {length} bytes is too large")))
}

impl<'a> SegmentWriter<'a> {
    pub(crate) fn new(
        bucket: &'a dyn Bucket,
        dir: &'a PartitionDir,
        limits: Limits,
        (name, end): (Name, Offset),
        now_ms: i64,
    ) -> Self {
        SegmentWriter {
            bucket,
            dir,
            limits,
            segment: RemoteSegment {
                name,
                end,
                bytes: 0,
                max_timestamp: -1,
                uploaded_ms: now_ms,
                pieces: 0,
                index_position: 0,
                index_length: 0,
                producers_length: 0,
            },
            blocks: Vec::new(),
            piece: Vec::new(),
            open: None,
        }
    }

    /// Adds a batch that ends before `end_offset`.
    pub(crate) async fn add(
        &mut self,
        batch: &[u8],
        end_offset: Offset,
        max_timestamp: i64,
    ) -> Result<(), TierError> {
        if !self.piece.is_empty() && self.piece.len() + batch.len() > self.limits.piece_bytes {
            self.put_piece().await?;
        }
        // At once: doubling would copy it, and may end at twice the size. What a small segment leaves unused is not resident.
        if self.piece.is_empty() {
            self.piece.reserve_exact(self.limits.piece_bytes);
        }
        let block = self.open.get_or_insert(TierBlock {
            piece: self.segment.pieces,
            position: size(self.piece.len())?,
            max_timestamp: -1,
            ..TierBlock::default()
        });
        self.piece.extend_from_slice(batch);
        block.length = size(self.piece.len())? - block.position;
        (block.end_offset, block.max_timestamp) = (end_offset.0, block.max_timestamp.max(max_timestamp));
        self.segment.bytes += batch.len() as u64;
        self.segment.max_timestamp = self.segment.max_timestamp.max(max_timestamp);
        if block.length as usize >= self.limits.block_bytes {
            self.close_block();
        }
        Ok(())
    }

    fn close_block(&mut self) {
        if let Some(mut block) = self.open.take() {
            block.crc = crc32c(self.piece.get(block.position as usize..).unwrap_or_default());
            self.blocks.push(block);
        }
    }

    async fn put_piece(&mut self) -> Result<(), TierError> {
        self.close_block();
        let key = self.dir.piece(self.segment.name, self.segment.pieces);
        self.segment.pieces += 1;
        Ok(self
            .bucket
            .put(&key, std::mem::take(&mut self.piece).into())
            .await?)
    }

    /// Uploads the last piece. The segment counts only once a manifest names it.
    pub(crate) async fn finish(
        mut self,
        aborted: &[AbortedTransaction],
        producers: &[u8],
    ) -> Result<RemoteSegment, TierError> {
        self.close_block();
        let aborted = aborted.iter().map(|it| TierAborted {
            producer_id: it.producer_id.0,
            first_offset: it.first_offset.0,
            last_offset: it.last_offset.0,
            last_stable_offset: it.last_stable_offset.0,
        });
        let index = TierIndex {
            blocks: std::mem::take(&mut self.blocks),
            aborted: aborted.collect(),
        };
        let index = seal(self.dir.as_str(), &index)?;
        self.segment.index_position = size(self.piece.len())?;
        (self.segment.index_length, self.segment.producers_length) =
            (size(index.len())?, size(producers.len())?);
        self.piece.reserve_exact(index.len() + producers.len());
        self.piece.extend_from_slice(&index);
        self.piece.extend_from_slice(producers);
        self.put_piece().await?;
        Ok(self.segment)
    }
}
