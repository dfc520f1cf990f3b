//! A disk that is full: whoever writes is told, and both go on when there is room. Takes a small disk of its own.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::gracchus::{Dev, begin};

/// A file system in memory, until it is dropped.
struct SmallDisk(PathBuf);

impl SmallDisk {
    /// `None` where nobody may mount one.
    fn mount(at: &Path) -> Option<SmallDisk> {
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", "size=60m", "none"]).arg(at);
        let is_mounted = mount.output().is_ok_and(|done| done.status.success());
        is_mounted.then(|| SmallDisk(at.to_owned()))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a test that failed may leave a process in it.
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[test]
fn who_writes_to_a_full_disk_is_told_and_goes_on_when_there_is_room() {
    let folder = tempfile::tempdir().unwrap();
    let Some(disk) = SmallDisk::mount(folder.path()) else {
        assert!(std::env::var_os("CI").is_none(), "CI can mount a tmpfs");
        eprintln!("SKIPPED: nothing was tested, a tmpfs can be mounted by root alone");
        return;
    };
    fill_and_free(TempDir::new_in(&disk.0).unwrap());
}

fn fill_and_free(folder: TempDir) {
    let ballast = folder.path().join("ballast");
    let mut dev = Dev::start_in(folder);
    dev.run(&["topic", "create", "t"]).ok();
    dev.run(&["produce", "t", "-v", "before"]).ok();
    // The topic of the groups, which a new group finds there.
    dev.run(&["consume", "t", "-g", "old", "-f", "-n", "1"]).ok();
    // What does not fit is left out.
    let _ = std::fs::write(&ballast, vec![1; 60 << 20]);
    while !dev
        .logged()
        .contains("rejecting writes until disk space is freed")
    {}

    let told = |arguments: &[&str], what: &str| {
        let mut child = begin(&[arguments, &["-b", &dev.server]].concat());
        let mut line = String::new();
        let mut errors = BufReader::new(child.stderr.take().unwrap());
        errors.read_line(&mut line).unwrap();
        assert!(line.contains(&format!("still waiting: {what}")), "{line}");
        (child, errors)
    };
    let (mut producer, _errors) = told(&["produce", "t", "-v", "after"], "producing to t-0: ");
    let consumer = ["consume", "t", "-g", "new", "-f", "-n", "2"];
    let (consumer, _more) = told(&consumer, "joining group `new`: ");

    std::fs::remove_file(&ballast).unwrap();
    assert!(producer.wait().unwrap().success());
    let read = consumer.wait_with_output().unwrap();
    assert_eq!(String::from_utf8(read.stdout).unwrap(), "before\nafter\n");
    dev.begin_stop();
    while !dev.logged().contains("accepting writes again") {}
}
