//! A file for code that reads nothing else, which costs no disk and leaves nothing behind.

use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;

pub(crate) struct MemoryFile(File);

impl MemoryFile {
    pub(crate) fn with(bytes: &[u8]) -> MemoryFile {
        let path = format!("/dev/shm/gracchus-fuzz-{}", std::process::id());
        let file = File::create_new(&path).expect("there is /dev/shm");
        fs::remove_file(path).expect("it was just made");
        file.write_all_at(bytes, 0).expect("there is room");
        MemoryFile(file)
    }

    pub(crate) fn path(&self) -> String {
        format!("/proc/self/fd/{}", self.0.as_raw_fd())
    }
}
