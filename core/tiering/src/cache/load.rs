//! One request of the cache to the bucket.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;
use wire::internal::tiered::TierBlock;
use wire::records::EntryPrefix;

use super::{Block, Key, Room};
use crate::bucket::Bucket;
use crate::error::TierError;
use crate::manifest::{RemoteSegment, View};
use crate::names::PartitionDir;
use crate::segment::{Index, ranges};

/// Where a batch has its leader epoch. The batch's checksum does not cover it.
const LEADER_EPOCH: Range<usize> = 12..16;

/// An index with its room. The blocks that it describes keep it alive.
#[derive(Debug)]
pub(super) struct CachedIndex {
    pub(super) index: Index,
    _room: Option<Room>,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Index(Arc<CachedIndex>),
    Block(Block),
}

/// Bytes with their room.
struct Held(
    Bytes,
    #[expect(dead_code, reason = "released on drop")] Option<Room>,
);

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// The index of a segment, or consecutive blocks of one piece, to be read without the cache's lock.
#[derive(Debug)]
pub struct Load {
    dir: PartitionDir,
    segment: RemoteSegment,
    is_read_replica: bool,
    /// The blocks, the number of the first one, and their index; none of them for a load of the index.
    blocks: Vec<TierBlock>,
    first: usize,
    index: Option<Arc<CachedIndex>>,
    room: Option<Room>,
}

/// The result of a [`Load`].
#[derive(Debug)]
pub struct Loaded {
    pub(super) parts: Vec<(Key, Result<Content, TierError>)>,
}

impl Loaded {
    /// The first failure.
    pub fn error(&self) -> Option<&TierError> {
        self.parts.iter().find_map(|(_, result)| result.as_ref().err())
    }
}

impl Key {
    pub(super) fn of(view: &View, segment: &RemoteSegment, end: Offset) -> Key {
        Key {
            nonce: segment.name.nonce,
            is_read_replica: view.is_read_replica,
            end,
        }
    }
}

impl Load {
    pub(super) fn of_index(view: &View, segment: &RemoteSegment) -> Load {
        Load {
            dir: view.dir.clone(),
            segment: *segment,
            is_read_replica: view.is_read_replica,
            blocks: Vec::new(),
            first: 0,
            index: None,
            room: None,
        }
    }

    pub(super) fn of_blocks(
        view: &View,
        segment: &RemoteSegment,
        index: &Arc<CachedIndex>,
        run: Range<usize>,
    ) -> Load {
        Load {
            first: run.start,
            blocks: index.index.blocks.get(run).unwrap_or_default().to_vec(),
            index: Some(Arc::clone(index)),
            ..Load::of_index(view, segment)
        }
    }

    pub(super) fn with_room(self, room: Room) -> Load {
        Load {
            room: Some(room),
            ..self
        }
    }

    /// The directory of its partition.
    pub fn dir(&self) -> &PartitionDir {
        &self.dir
    }

    /// How much it reads.
    pub fn bytes(&self) -> usize {
        match self.index {
            Some(_) => self.blocks.iter().map(|block| block.length as usize).sum(),
            None => self.segment.index_length as usize,
        }
    }

    /// The size of the index that it keeps alive.
    pub(super) fn pinned_bytes(&self) -> usize {
        self.index
            .as_ref()
            .map_or(0, |_| self.segment.index_length as usize)
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = Key> {
        let ends = self.blocks.iter().map(|block| Offset(block.end_offset));
        ends.chain(self.index.is_none().then_some(Offset::NONE))
            .map(|end| Key {
                nonce: self.segment.name.nonce,
                is_read_replica: self.is_read_replica,
                end,
            })
    }

    /// Reads and verifies. A corrupt block fails alone.
    pub async fn run(mut self, bucket: &dyn Bucket) -> Loaded {
        let room = self.room.take();
        let results = match &self.index {
            None => {
                let index = self.segment.load_index(bucket, &self.dir).await;
                vec![index.map(|index| Content::Index(Arc::new(CachedIndex { index, _room: room })))]
            }
            Some(index) => match self.segment.load_run(bucket, &self.dir, &self.blocks).await {
                Ok(bytes) => self.split(index, bytes, room),
                Err(error) => vec![Err(error); self.blocks.len()],
            },
        };
        Loaded {
            parts: self.keys().zip(results).collect(),
        }
    }

    fn split(
        &self,
        index: &Arc<CachedIndex>,
        mut bytes: Bytes,
        room: Option<Room>,
    ) -> Vec<Result<Content, TierError>> {
        let verify = |(block, range): (&TierBlock, Range<usize>)| {
            self.segment
                .verify(&self.dir, block, bytes.get(range.clone()).unwrap_or_default())?;
            Ok(range)
        };
        let verified: Vec<Result<Range<usize>, TierError>> = ranges(&self.blocks).map(verify).collect();
        if self.is_read_replica {
            let mut owned = Vec::from(bytes);
            for range in verified.iter().flatten() {
                clear_leader_epochs(owned.get_mut(range.clone()).unwrap_or_default());
            }
            bytes = owned.into();
        }
        let bytes = Bytes::from_owner(Held(bytes, room));
        let block = |(range, number): (Result<Range<usize>, TierError>, usize)| {
            Ok(Content::Block(Block {
                bytes: bytes.slice(range?),
                index: Arc::clone(index),
                number,
                loaded_bytes: bytes.len(),
            }))
        };
        verified.into_iter().zip(self.first..).map(block).collect()
    }
}

/// A client that saw the source's higher epochs would take the read replica's metadata for stale.
fn clear_leader_epochs(mut batches: &mut [u8]) {
    while let Ok(prefix) = EntryPrefix::parse(batches)
        && let Some((batch, rest)) = batches.split_at_mut_checked(prefix.size)
    {
        if let Some(epoch) = batch.get_mut(LEADER_EPOCH).filter(|_| prefix.magic == 2) {
            epoch.fill(0);
        }
        batches = rest;
    }
}
