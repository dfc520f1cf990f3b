//! A node on a file system without direct I/O says so once, and works. The simulator crashes this write path.

use std::fs;

use crate::gracchus::run_connected;
use crate::growing::{Site, until};

/// Refuses `O_DIRECT` as ramfs and some FUSE file systems do.
const NO_DIRECT_IO: &str = r"
#define _GNU_SOURCE
#include <errno.h>
#include <linux/fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>
int open64(const char *path, int flags, int mode) {
    if (flags & O_DIRECT) { errno = EINVAL; return -1; }
    return syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}
";
const NOTICE: &str = "has no direct I/O; segments are written through the page cache";

#[test]
fn without_direct_io_a_node_says_so_once_and_serves() {
    let site = Site::new();
    let library = site.compile_library(NO_DIRECT_IO);
    let notices = || {
        fs::read_to_string(site.path("1.log"))
            .unwrap()
            .matches(NOTICE)
            .count()
    };
    let _node = site.start_with(1, "", &[("LD_PRELOAD", &library)]);
    until(|| notices() > 0);
    // So many partitions at once go through the journal.
    site.run("topic create t --partitions 50").ok();
    let records = Vec::from_iter((0..2_000).map(|key| format!("{key}:{}\n", "x".repeat(1_000)))).concat();
    let produce = || run_connected(&["produce", "t", "-K", ":", "-b", &site.server()], &records).ok();
    produce();
    until(|| fs::exists(site.path("1/gracchus-journal")).unwrap());
    produce();
    assert_eq!(notices(), 1);
    let consumed = site.run("consume t --from-beginning --until-end").ok();
    assert_eq!(consumed.lines().count(), 4_000);
}
