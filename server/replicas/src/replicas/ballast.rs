//! Room that is held for when somebody else takes the last block of a disk (rule 110).
//!
//! Making room needs some: a record in the metadata log, a checkpoint, a snapshot of producers. The file has no name, so
//! no tool and no backup sees it, and the end of the process leaves its room to the next start.

use std::os::fd::OwnedFd;
use std::path::Path;

/// Less would be gone before it helped: a disk below 160 MiB goes without.
const BYTES_MIN: u64 = 1 << 20;

/// See the module.
#[derive(Default)]
pub(super) struct Ballast(Option<OwnedFd>);

impl Ballast {
    pub(super) fn is_held(&self) -> bool {
        self.0.is_some()
    }

    /// Holds an eighth of what is `reserved` while plenty is `free`, and lets go of it when nearly nothing is. A file system
    /// that cannot do this goes without.
    pub(super) fn adjust(&mut self, dir: &Path, free: u64, reserved: u64) {
        let bytes = reserved / 8;
        if free < bytes {
            self.0 = None;
        } else if !self.is_held() && bytes >= BYTES_MIN && free >= reserved.saturating_mul(3) {
            self.0 = allocate_unnamed(dir, bytes).ok();
        }
    }
}

/// Takes disk space, until the descriptor is closed.
pub(super) fn allocate_unnamed(dir: &Path, bytes: u64) -> std::io::Result<OwnedFd> {
    platform::current().allocate_unnamed(dir, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_110_room_is_held_while_there_is_plenty_and_given_up_when_there_is_none() {
        const MIB: u64 = 1 << 20;
        let dir = tempfile::tempdir().unwrap();
        let mut ballast = Ballast::default();
        let held = [24, 4, 0, 4, 24].map(|free| {
            ballast.adjust(dir.path(), free * MIB, 8 * MIB);
            let file = ballast.0.as_ref();
            file.is_some_and(|file| rustix::fs::fstat(file).unwrap().st_blocks >= 2048)
        });
        assert_eq!(held, [true, true, false, false, true]);
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
