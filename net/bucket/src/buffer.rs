//! The memory of a download. The allocator would keep over 100 MB of what a busy cache has evicted, so a large buffer is a
//! mapping of its own, which the system gets back at once.

use bytes::Bytes;
use memmap2::MmapMut;

/// Smaller buffers are not worth a system call.
const MAPPED_BYTES_MIN: usize = 128 << 10;

pub(crate) enum Buffer {
    Heap(Vec<u8>),
    Mapped(MmapMut),
}

impl Buffer {
    pub(crate) fn zeroed(length: usize) -> Buffer {
        let Some(Ok(mapped)) = (length >= MAPPED_BYTES_MIN).then(|| MmapMut::map_anon(length)) else {
            return Buffer::Heap(vec![0; length]);
        };
        // Hints against a fault for each page, which older kernels refuse.
        #[cfg(target_os = "linux")]
        for advice in [memmap2::Advice::HugePage, memmap2::Advice::PopulateWrite] {
            let _ = mapped.advise(advice);
        }
        Buffer::Mapped(mapped)
    }

    pub(crate) fn bytes_mut(&mut self) -> &mut [u8] {
        match self {
            Buffer::Heap(bytes) => bytes,
            Buffer::Mapped(bytes) => bytes,
        }
    }

    pub(crate) fn freeze(self) -> Bytes {
        match self {
            Buffer::Heap(bytes) => bytes.into(),
            Buffer::Mapped(bytes) => Bytes::from_owner(bytes),
        }
    }
}
