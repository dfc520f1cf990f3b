//! Memory for direct writes.

use bytes::BytesMut;

use super::UNCACHED_ALIGNMENT;

/// A device takes one contiguous huge page about twice as fast as 512 scattered ones.
pub const HUGE_PAGE: usize = 2 << 20;

/// An empty buffer that starts at a page, and stays there while it holds at most `capacity` bytes. From [`HUGE_PAGE`] on it is
/// made of huge pages, where the system has them.
pub fn aligned_bytes(capacity: usize) -> BytesMut {
    let alignment = if capacity >= HUGE_PAGE {
        HUGE_PAGE
    } else {
        UNCACHED_ALIGNMENT
    };
    let capacity = capacity.next_multiple_of(alignment);
    let mut all = BytesMut::with_capacity(capacity + alignment);
    let mut buffer = all.split_off(all.as_ptr().addr().wrapping_neg() % alignment);
    drop(buffer.split_off(capacity));
    if alignment == HUGE_PAGE {
        platform::current().use_huge_pages(buffer.spare_capacity_mut());
    }
    buffer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_is_aligned_and_does_not_move_while_it_fills() {
        for (capacity, alignment) in [(1, 4096), (20_000, 4096), (HUGE_PAGE + 1, HUGE_PAGE)] {
            let mut buffer = aligned_bytes(capacity);
            let address = buffer.as_ptr().addr();
            buffer.resize(capacity, 7);
            assert_eq!((address % alignment, buffer.as_ptr().addr()), (0, address));
        }
    }
}
