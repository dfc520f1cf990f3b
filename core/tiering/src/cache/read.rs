//! Serves a fetch from the cache, and decides what to load.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use model::Offset;
use replication::{Fetched, Isolation, TierRead};
use storage::{AbortedTransaction, FirstBatch, LogOutline};
use wire::records::entries;
use wire::{Records, Segment};

use super::load::{CachedIndex, Content, Load};
use super::{Block, Cache, Entry, FAILED_MS, Key, WAITERS_MAX};
use crate::error::TierError;
use crate::manifest::{RemoteSegment, View};

/// The largest load.
const LOAD_BYTES_MAX: usize = 8 << 20;

/// What the cache has for a fetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lookup {
    /// Records, or none while they are loaded or the bucket is unavailable.
    Found(RemoteRecords),
    /// The bucket has nothing from the offset up to the local log, where the fetch continues.
    Local,
    /// The offset is below the log start offset.
    OutOfRange,
    /// An object is missing or corrupt, or only a follower may have the records.
    Failed(TierError),
}

/// Whole batches of one remote segment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemoteRecords {
    parts: Vec<Bytes>,
    aborted: Vec<AbortedTransaction>,
}

impl RemoteRecords {
    /// As the result of a fetch.
    pub fn into_fetched(self, read: &TierRead) -> Fetched {
        Fetched {
            is_final: !self.parts.is_empty(),
            records: Records::from_segments(self.parts.into_iter().map(Segment::Bytes).collect()),
            seen: read.seen,
            caught_up: false,
            aborted: (read.fetch.isolation == Isolation::ReadCommitted).then_some(self.aborted),
            diverging: None,
        }
    }

    /// For a share group, up to the batch that reaches `end`. Only the first block is used, which needs no copy.
    pub fn into_outline(self, read: &TierRead, end: Offset) -> LogOutline {
        let bytes = self.parts.into_iter().next().unwrap_or_default();
        let mut outline = LogOutline::of_remote(bytes, read.fetch.offset..end);
        if read.fetch.isolation == Isolation::ReadCommitted {
            outline.leave_out(&self.aborted);
        }
        outline
    }
}

/// The state of one entry for a reader.
enum Probe {
    Missing,
    /// It is being loaded, or its load has just failed for a transient reason.
    Later,
    Done(Result<Content, TierError>),
}

const NOT_YET: Lookup = Lookup::Found(RemoteRecords {
    parts: Vec::new(),
    aborted: Vec::new(),
});

impl<W> Cache<W> {
    /// Reads without waiting. `view` must be of the leader epoch of the read. If records are to come, `waiter` is woken then.
    pub fn read(&mut self, view: &View, read: &TierRead, waiter: W, now_ms: i64) -> Lookup {
        let offset = read.fetch.offset;
        if offset < view.manifest.start {
            return Lookup::OutOfRange;
        }
        if read.fetch.max_bytes == 0 && read.fetch.first_batch == FirstBatch::Limited {
            return NOT_YET;
        }
        let segments = view.manifest.segments_from(offset).iter();
        for segment in segments.take_while(|it| it.name.base_offset < read.local_start) {
            let index_key = Key::of(view, segment, Offset::NONE);
            let index = match self.index_of(view, segment, now_ms) {
                Ok(index) => index,
                Err(probe) => {
                    return self.miss(probe, index_key, || Load::of_index(view, segment), waiter, now_ms);
                }
            };
            let number = index.index.block_of(offset);
            // The segment may end with a gap.
            let Some(block) = index.index.blocks.get(number) else {
                continue;
            };
            let key = Key::of(view, segment, Offset(block.end_offset));
            let probe = self.probe(key, now_ms);
            let Probe::Done(Ok(Content::Block(block))) = probe else {
                let run = self.absent_run(view, segment, &index, number, read.fetch.max_bytes);
                return self.miss(
                    probe,
                    key,
                    || Load::of_blocks(view, segment, &index, run),
                    waiter,
                    now_ms,
                );
            };
            let (records, next) = self.gather(view, segment, &block, read, now_ms);
            self.read_ahead(view, segment, &block, next, now_ms);
            return records.map_or(Lookup::Local, Lookup::Found);
        }
        match read.earlier_follower {
            Some(holder) if view.manifest.end < read.local_start => Lookup::Failed(TierError::NotUploaded {
                first: view.manifest.end,
                last: Offset(read.local_start.0 - 1),
                holder,
            }),
            _ => Lookup::Local,
        }
    }

    fn probe(&mut self, key: Key, now_ms: i64) -> Probe {
        match self.entries.get(&key) {
            None => Probe::Missing,
            Some(Entry::Loading(_)) => Probe::Later,
            // A clock that was set back must not prolong a failure.
            Some(&Entry::Done(Err(_), until_ms)) if !(until_ms - FAILED_MS..until_ms).contains(&now_ms) => {
                self.evictable.remove(&(until_ms, key));
                match self.entries.remove(&key) {
                    // A reader that asks seldom must learn of it too.
                    Some(Entry::Done(Err(error), _)) if !error.is_transient() => Probe::Done(Err(error)),
                    _ => Probe::Missing,
                }
            }
            Some(Entry::Done(Err(error), _)) if error.is_transient() => Probe::Later,
            Some(Entry::Done(result, _)) => Probe::Done(result.clone()),
        }
    }

    /// From its own entry, or from any cached block of the segment.
    fn index_of(
        &mut self,
        view: &View,
        segment: &RemoteSegment,
        now_ms: i64,
    ) -> Result<Arc<CachedIndex>, Probe> {
        let key = Key::of(view, segment, Offset::NONE);
        let probe = self.probe(key, now_ms);
        if let Probe::Done(Ok(Content::Index(index))) = probe {
            self.touch(key, now_ms);
            return Ok(index);
        }
        let mut blocks = self.entries.range(key..=Key::of(view, segment, segment.end));
        let shared = blocks.find_map(|(_, entry)| match entry {
            Entry::Done(Ok(Content::Block(block)), _) => Some(Arc::clone(&block.index)),
            _ => None,
        });
        shared.ok_or(probe)
    }

    fn miss(
        &mut self,
        probe: Probe,
        key: Key,
        load: impl FnOnce() -> Load,
        waiter: W,
        now_ms: i64,
    ) -> Lookup {
        match (probe, self.entries.get_mut(&key)) {
            (Probe::Done(Err(error)), _) => return Lookup::Failed(error),
            (Probe::Missing, _) => self.demand(load(), waiter, now_ms),
            (_, Some(Entry::Loading(waiters))) if waiters.len() < WAITERS_MAX => waiters.push(waiter),
            _ => {}
        }
        NOT_YET
    }

    /// The blocks from `first` on that have no entry, up to about `bytes`.
    fn absent_run(
        &self,
        view: &View,
        segment: &RemoteSegment,
        index: &CachedIndex,
        first: usize,
        bytes: usize,
    ) -> Range<usize> {
        let run = index
            .index
            .run(first, bytes.min(LOAD_BYTES_MAX).min(self.capacity / 4));
        let blocks = index.index.blocks.get(run).unwrap_or_default().iter();
        let absent = blocks.take_while(|it| {
            !self
                .entries
                .contains_key(&Key::of(view, segment, Offset(it.end_offset)))
        });
        first..first + absent.count()
    }

    /// Takes batches from `block` and the cached blocks after it; `None` if the next batch is local. Also returns the number of
    /// the first block that was not read to its end.
    fn gather(
        &mut self,
        view: &View,
        segment: &RemoteSegment,
        block: &Block,
        read: &TierRead,
        now_ms: i64,
    ) -> (Option<RemoteRecords>, usize) {
        let (index, fetch) = (&block.index.index, &read.fetch);
        let (mut parts, mut taken, mut reached, mut number) = (Vec::new(), 0, fetch.offset, block.number);
        while let Some(end) = index.blocks.get(number).map(|it| Offset(it.end_offset))
            && let Some(Entry::Done(Ok(Content::Block(Block { bytes, .. })), _)) =
                self.entries.get(&Key::of(view, segment, end))
        {
            let is_whole = taken > 0 && end <= read.local_start && taken + bytes.len() <= fetch.max_bytes;
            let (part, part_end) = match is_whole {
                true => (bytes.clone(), end),
                false => match select(bytes, read, taken) {
                    Some(selected) => selected,
                    None if taken == 0 => return (None, number),
                    None => break,
                },
            };
            if !part.is_empty() {
                (taken, reached) = (taken + part.len(), part_end);
                parts.push(part);
            }
            if part_end < end {
                break;
            }
            self.touch(Key::of(view, segment, end), now_ms);
            number += 1;
        }
        let overlaps = |it: &&AbortedTransaction| {
            taken > 0 && it.first_offset < reached && it.last_offset >= fetch.offset
        };
        let aborted = index.aborted.iter().filter(overlaps).copied().collect();
        (Some(RemoteRecords { parts, aborted }), number)
    }

    /// Keeps twice the last load ahead of a reader, also into the next segment, while the cache has room.
    fn read_ahead(&mut self, view: &View, segment: &RemoteSegment, read: &Block, next: usize, now_ms: i64) {
        if next == read.number {
            // It has not left its block yet, and may want no more.
            return;
        }
        let bytes = read.loaded_bytes.saturating_mul(2).min(LOAD_BYTES_MAX);
        let (mut segment, mut index, mut number, mut ahead) = (*segment, Arc::clone(&read.index), next, 0);
        while ahead < bytes.saturating_add(read.loaded_bytes) {
            let Some(block) = index.index.blocks.get(number) else {
                let Some(&following) = view.manifest.segments_from(segment.end).first() else {
                    return;
                };
                (segment, number) = (following, 0);
                index = match self.index_of(view, &segment, now_ms) {
                    Ok(index) => index,
                    Err(Probe::Missing) => return drop(self.start(Load::of_index(view, &segment), now_ms)),
                    Err(_) => return,
                };
                continue;
            };
            let run = self.absent_run(view, &segment, &index, number, bytes);
            if !run.is_empty() {
                return drop(self.start(Load::of_blocks(view, &segment, &index, run), now_ms));
            }
            (number, ahead) = (number + 1, ahead + block.length as usize);
        }
    }
}

/// The batches of a block that a read wants after `taken` bytes, and their end offset; `None` if the first one is local.
fn select(block: &Bytes, read: &TierRead, taken: usize) -> Option<(Bytes, Offset)> {
    let (mut range, mut reached) = (0..0, read.fetch.offset);
    for entry in entries(block).map_while(Result::ok) {
        let (end, last_offset) = (range.end + entry.bytes().len(), entry.last_offset());
        if last_offset < read.fetch.offset {
            range = end..end;
            continue;
        }
        if last_offset >= read.local_start && range.is_empty() {
            return None;
        }
        let is_forced = taken == 0 && range.is_empty() && read.fetch.first_batch == FirstBatch::Whole;
        if last_offset >= read.local_start || taken + end - range.start > read.fetch.max_bytes && !is_forced {
            break;
        }
        (range.end, reached) = (end, Offset(last_offset.0 + 1));
    }
    Some((block.slice(range), reached))
}
