//! The memory of a download. The allocator would keep over 100 MB of what a busy cache has evicted, so a large buffer is a
//! mapping of its own, which the system gets back at once. Only those for whole pieces are reused, which spares a sequential
//! reader the clearing of each.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use memmap2::MmapMut;

/// Smaller buffers are not worth a system call.
const MAPPED_BYTES_MIN: usize = 128 << 10;
/// The size of a piece, and the least that gets a mapping of this size.
const REUSED_BYTES: usize = 8 << 20;
const REUSED_BYTES_MIN: usize = REUSED_BYTES / 16 * 15;
/// The cache evicts about one piece just before it loads the next.
const SPARES_MAX: usize = 2;

/// The spare mappings of one bucket.
#[derive(Clone, Default)]
pub(crate) struct Buffers(Arc<Mutex<Vec<MmapMut>>>);

pub(crate) enum Buffer {
    Heap(Vec<u8>),
    Mapped(Mapping),
}

pub(crate) struct Mapping {
    /// `None` once it is dropped.
    memory: Option<MmapMut>,
    length: usize,
    home: Buffers,
}

impl Buffers {
    /// A buffer that may hold an earlier download. The caller must overwrite all of it.
    pub(crate) fn take(&self, length: usize) -> Buffer {
        let memory = match length {
            ..MAPPED_BYTES_MIN => None,
            REUSED_BYTES_MIN..=REUSED_BYTES => self.pop_spare().or_else(|| map(REUSED_BYTES)),
            _ => {
                // Random readers need the memory more.
                drop(self.pop_spare());
                map(length)
            }
        };
        match memory {
            None => Buffer::Heap(vec![0; length]),
            memory => Buffer::Mapped(Mapping {
                memory,
                length,
                home: self.clone(),
            }),
        }
    }

    fn pop_spare(&self) -> Option<MmapMut> {
        self.spares().pop()
    }

    fn spares(&self) -> MutexGuard<'_, Vec<MmapMut>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn map(length: usize) -> Option<MmapMut> {
    let mapped = MmapMut::map_anon(length).ok()?;
    // Hints against a fault for each page, which older kernels refuse.
    #[cfg(target_os = "linux")]
    for advice in [memmap2::Advice::HugePage, memmap2::Advice::PopulateWrite] {
        let _ = mapped.advise(advice);
    }
    Some(mapped)
}

impl Buffer {
    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        match self {
            Buffer::Heap(bytes) => bytes,
            Buffer::Mapped(Mapping { memory, length, .. }) => memory
                .as_mut()
                .and_then(|it| it.get_mut(..*length))
                .unwrap_or_default(),
        }
    }

    pub(crate) fn freeze(self) -> Bytes {
        match self {
            Buffer::Heap(bytes) => bytes.into(),
            Buffer::Mapped(bytes) => Bytes::from_owner(bytes),
        }
    }
}

impl AsRef<[u8]> for Mapping {
    fn as_ref(&self) -> &[u8] {
        self.memory
            .as_ref()
            .and_then(|it| it.get(..self.length))
            .unwrap_or_default()
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        let mut spares = self.home.spares();
        if spares.len() < SPARES_MAX {
            spares.extend(self.memory.take_if(|it| it.len() == REUSED_BYTES));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_piece_is_reused_after_its_last_reader_and_few_are_kept() {
        let buffers = Buffers::default();
        let mut first = buffers.take(REUSED_BYTES);
        first.bytes_mut()[0] = 7;
        let reader = first.freeze().slice(..1);
        let others = [(); 3].map(|()| buffers.take(REUSED_BYTES).freeze());
        assert!(others.iter().all(|it| it[0] == 0));
        drop(reader);
        let reused = buffers.take(REUSED_BYTES_MIN).freeze();
        assert_eq!((reused[0], reused.len()), (7, REUSED_BYTES_MIN));
        drop(others);
        assert_eq!(buffers.spares().len(), SPARES_MAX);
        drop(buffers.take(MAPPED_BYTES_MIN));
        assert_eq!(buffers.spares().len(), SPARES_MAX - 1);
    }
}
