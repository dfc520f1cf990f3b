//! Failures that say nothing about a disk.

use std::io;

use rustix::io::Errno;

/// What was lacking when a call failed. The disk is sound, and there may be more of it later (rules 110 and 111).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// Room on the disk.
    Space,
    /// Descriptors: a file or a folder could not be opened. No sync fails for that.
    Descriptors,
    /// Memory.
    Memory,
    /// Threads: the system starts no more.
    Threads,
}

impl Shortage {
    /// The want behind an error, if that is what it was.
    pub fn behind(error: &io::Error) -> Option<Shortage> {
        if let io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded = error.kind() {
            return Some(Shortage::Space);
        }
        match Errno::from_raw_os_error(error.raw_os_error()?) {
            Errno::MFILE | Errno::NFILE => Some(Shortage::Descriptors),
            Errno::NOMEM => Some(Shortage::Memory),
            Errno::AGAIN => Some(Shortage::Threads),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn want_of_room_descriptors_or_memory_is_no_failure_of_a_disk() {
        for (errno, shortage) in [
            (Errno::NOSPC, Some(Shortage::Space)),
            (Errno::DQUOT, Some(Shortage::Space)),
            (Errno::MFILE, Some(Shortage::Descriptors)),
            (Errno::NFILE, Some(Shortage::Descriptors)),
            (Errno::NOMEM, Some(Shortage::Memory)),
            (Errno::AGAIN, Some(Shortage::Threads)),
            (Errno::IO, None),
        ] {
            assert_eq!(Shortage::behind(&errno.into()), shortage, "{errno}");
        }
        assert_eq!(Shortage::behind(&io::Error::other("no number")), None);
        assert_eq!(
            Shortage::behind(&io::ErrorKind::StorageFull.into()),
            Some(Shortage::Space)
        );
    }
}
