//! Numbers, and bytes behind their number: what keytabs, ticket caches and JKS are made of. `None` is what is cut short.

/// What is left to read.
pub struct Cursor<'a>(pub &'a [u8]);

impl<'a> Cursor<'a> {
    /// So many bytes.
    pub fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    /// A big-endian number of so many bytes, four at most.
    pub fn number(&mut self, width: usize) -> Option<u32> {
        let digits = self.take(width)?;
        Some(digits.iter().fold(0, |sum, it| (sum << 8) | u32::from(*it)))
    }

    /// Bytes behind such a number.
    pub fn counted(&mut self, width: usize) -> Option<&'a [u8]> {
        let count = self.number(width)?;
        self.take(count as usize)
    }
}
