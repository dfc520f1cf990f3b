//! The memory in which a log directory's deferred appends wait. Kafka has no counterpart.

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};

use bytes::BytesMut;

use super::aligned::{HUGE_PAGE, aligned_bytes};
use super::deferring::{DeferringFile, Extent};
use crate::locks::locked;

/// Chunks from this size on are cut from huge pages.
const HUGE_FROM: usize = 64 << 10;
/// So many full chunks are worth waking the writer.
const DUE_CHUNKS: usize = 8;

/// A bounded pool of chunks. It has none until [`WriteBuffers::set_limit`], so that nothing is deferred.
#[derive(Debug, Default)]
pub struct WriteBuffers {
    pool: Mutex<Pool>,
    /// The chunks that have filled up since the last [`WriteBuffers::write_full`].
    filled: AtomicUsize,
    reserve: Mutex<Option<Reserve>>,
    space_wait: Mutex<Option<Arc<dyn SpaceWait>>>,
}

/// How long deferred bytes wait for disk space after another process has taken the released reserve.
pub trait SpaceWait: fmt::Debug + Send + Sync {
    /// Pauses before the next attempt to write. Returns `false` to fail the write instead.
    fn pause(&self) -> bool;
}

/// Disk space that is freed by dropping it.
type Reserve = Box<dyn fmt::Debug + Send>;

#[derive(Debug, Default)]
struct Pool {
    chunk_bytes: usize,
    chunks_max: usize,
    in_use: usize,
    free: Vec<BytesMut>,
    /// Those that may have deferred bytes.
    files: Vec<Weak<DeferringFile>>,
}

/// Memory of the pool, which it returns to when dropped.
#[derive(Debug)]
pub(super) struct Lease {
    pub(super) bytes: BytesMut,
    pool: Arc<WriteBuffers>,
}

impl Drop for Lease {
    fn drop(&mut self) {
        let (mut bytes, mut pool) = (std::mem::take(&mut self.bytes), locked(&self.pool.pool));
        bytes.clear();
        pool.in_use -= 1;
        pool.free.push(bytes);
    }
}

/// How much of the pool an append may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Share {
    All,
    /// For a file without deferred bytes. The rest lets the others continue: one that finds no chunk must write what it has.
    ThreeQuarters,
    /// Thousands of slow partitions must leave chunks for the busy ones.
    Half,
}

impl WriteBuffers {
    /// Allows so many chunks from now on. The first call sets their size, a power of two of at least 4096.
    pub fn set_limit(&self, chunks: usize, chunk_bytes: usize) {
        let mut pool = locked(&self.pool);
        pool.chunks_max = chunks;
        if pool.chunk_bytes == 0 {
            pool.chunk_bytes = chunk_bytes;
        }
    }

    /// Keeps disk space for the deferred bytes, which have none allocated. If writing them fails for lack of space, `reserve` is
    /// dropped to free it, and the limit falls to zero.
    pub fn hold_reserve(&self, reserve: impl fmt::Debug + Send + 'static) {
        *locked(&self.reserve) = Some(Box::new(reserve));
    }

    /// Without this, a write fails at once if the released reserve is not enough.
    pub fn set_space_wait(&self, wait: impl SpaceWait + 'static) {
        *locked(&self.space_wait) = Some(Arc::new(wait));
    }

    pub(super) fn space_wait(&self) -> Option<Arc<dyn SpaceWait>> {
        locked(&self.space_wait).clone()
    }

    /// Whether the reserve is still held.
    pub fn has_reserve(&self) -> bool {
        locked(&self.reserve).is_some()
    }

    /// [`WriteBuffers::set_limit`], unless the reserve was released.
    pub fn set_limit_if_reserved(&self, chunks: usize, chunk_bytes: usize) {
        let reserve = locked(&self.reserve);
        if reserve.is_some() {
            self.set_limit(chunks, chunk_bytes);
        }
    }

    /// Whether nothing is deferred.
    pub fn is_empty(&self) -> bool {
        locked(&self.pool).in_use == 0
    }

    /// Whether an append of this size would find chunks now; `None` if nothing is deferred.
    pub fn has_room_for(&self, bytes: usize) -> Option<bool> {
        let pool = locked(&self.pool);
        (pool.in_use > 0).then(|| pool.in_use + bytes.div_ceil(pool.chunk_bytes.max(1)) <= pool.chunks_max)
    }

    /// Stops deferring, and frees the reserved space. Returns whether there was any.
    pub fn release_reserve(&self) -> bool {
        // Held until the space is free: a concurrent caller retries its write next.
        let mut reserve = locked(&self.reserve);
        locked(&self.pool).chunks_max = 0;
        reserve.take().is_some()
    }

    /// Whether [`WriteBuffers::write_full`] has enough to do.
    pub fn is_due(&self) -> bool {
        self.filled.load(Ordering::Relaxed) >= DUE_CHUNKS
    }

    /// Writes the chunks that are full. It waits for the disk, and makes nothing durable.
    pub fn write_full(&self) -> io::Result<()> {
        self.filled.store(0, Ordering::Relaxed);
        let files = locked(&self.pool).files.clone();
        files
            .iter()
            .filter_map(Weak::upgrade)
            .try_for_each(|file| file.write_out(Extent::FullChunks))
    }

    /// The same for everything that is deferred. Call it regularly: it frees the chunks of idle logs.
    pub fn write_all(&self) -> io::Result<()> {
        let files = std::mem::take(&mut locked(&self.pool).files);
        let files: Vec<_> = files.iter().filter_map(Weak::upgrade).collect();
        files.iter().for_each(|file| file.unlist());
        let written = files.iter().try_for_each(|file| file.write_out(Extent::All));
        written.inspect_err(|_| files.iter().for_each(|file| file.list()))
    }

    /// Chunks for so many bytes, or none if the pool lacks any of them.
    pub(super) fn lease(self: &Arc<Self>, bytes: usize, share: Share) -> Option<Vec<Lease>> {
        let mut pool = locked(&self.pool);
        let count = bytes.div_ceil(pool.chunk_bytes.max(1));
        let limit = match share {
            Share::All => pool.chunks_max,
            Share::ThreeQuarters => pool.chunks_max - pool.chunks_max / 4,
            Share::Half => pool.chunks_max / 2,
        };
        if pool.in_use + count > limit {
            return None;
        }
        pool.in_use += count;
        let leases = (0..count).map(|_| Lease {
            bytes: pool.take(),
            pool: Arc::clone(self),
        });
        Some(leases.collect())
    }

    pub(super) fn list(&self, file: Weak<DeferringFile>) {
        locked(&self.pool).files.push(file);
    }

    pub(super) fn note_filled(&self) {
        self.filled.fetch_add(1, Ordering::Relaxed);
    }
}

impl Pool {
    fn take(&mut self) -> BytesMut {
        self.free.pop().unwrap_or_else(|| {
            let size = self.chunk_bytes;
            // One allocation for all: each wastes a huge page on alignment, and memory that is never used is not resident.
            let mut slab = aligned_bytes(if size >= HUGE_FROM {
                (size * self.chunks_max).max(HUGE_PAGE)
            } else {
                size
            });
            while slab.capacity() > size {
                self.free.push(slab.split_off(slab.capacity() - size));
            }
            slab
        })
    }
}
