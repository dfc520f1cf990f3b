//! Appends that wait in memory.

use std::path::Path;
use std::sync::Arc;

use disk::{Disk, SimDisk, SimFaults};
use model::{Offset, Uuid};

use super::support::*;
use crate::log::*;
use crate::log_dir::LogDir;

/// A log whose last appends are deferred.
fn deferring(disk: &SimDisk) -> (LogDir, Log) {
    let dir = LogDir::open(Arc::new(disk.clone()), Path::new("/data")).unwrap();
    dir.write_buffers().set_limit(8, 4096);
    let place = LogPlace {
        disk: dir.disk().clone(),
        ..place(disk)
    };
    let mut log = Log::create(place, Uuid([7; 16]), Arc::new(small()), NOW).unwrap();
    log.allow_deferral();
    for _ in 0..8 {
        append(&mut log, &batch(&["a value of some length"]));
    }
    assert!(stored_bytes(disk, &log) < log.size());
    (dir, log)
}

fn stored_bytes(disk: &SimDisk, log: &Log) -> u64 {
    disk.len(&log.dir().join("00000000000000000000.log")).unwrap()
}

#[test]
fn a_fetch_sends_the_next_appends_through_the_page_cache() {
    let disk = SimDisk::new(1);
    let (_dir, mut log) = deferring(&disk);
    assert_eq!(contents(&log).len(), 8);
    assert!(log.has_deferred() && log.is_deferring());
    log.note_fetch();
    assert!(log.has_deferred() && !log.is_deferring());
    append(&mut log, &batch(&["cached"]));
    assert!(!log.has_deferred());
    assert_eq!(stored_bytes(&disk, &log), log.size());
}

#[test]
fn the_deferred_bytes_of_a_rolled_segment_are_known() {
    let disk = SimDisk::new(1);
    let (_dir, mut log) = deferring(&disk);
    log.roll_to(Offset(8), NOW).unwrap();
    assert!(stored_bytes(&disk, &log) < log.size() && log.has_deferred());
}

#[test]
fn a_sync_of_the_file_system_covers_deferred_appends() {
    let disk = SimDisk::new(1);
    let (dir, log) = deferring(&disk);
    log.dirty().unwrap().write().unwrap();
    dir.sync_file_system().unwrap();
    drop((dir, log));
    disk.crash();
    assert_eq!(
        reopen(&disk, small(), Shutdown::Unclean, 0).0.log_end_offset(),
        Offset(8)
    );
}

#[test]
fn an_append_that_must_outlive_the_process_does_so_behind_a_deleted_segment() {
    let disk = SimDisk::new(1);
    let (dir, mut log) = deferring(&disk);
    log.set_config(Arc::new(LogConfig {
        retention_ms: Some(1),
        ..small()
    }));
    assert_eq!(log.delete_old_segments(NOW + 1_000_000, Offset(8)).unwrap(), 1);
    log.forbid_deferral().unwrap();
    append(&mut log, &batch(&["acknowledged"]));
    drop((dir, log));
    disk.restart();
    assert_eq!(
        reopen(&disk, small(), Shutdown::Unclean, 0).0.log_end_offset(),
        Offset(9)
    );
}

#[test]
fn a_late_sync_writes_nothing_into_a_directory_that_was_released() {
    let disk = SimDisk::new(1);
    let (dir, log) = deferring(&disk);
    let (unsynced, stored) = (log.dirty().unwrap(), stored_bytes(&disk, &log));
    assert!(dir.release());
    assert!(unsynced.sync().is_err());
    assert_eq!(stored_bytes(&disk, &log), stored);
}

#[test]
fn a_log_whose_deferred_bytes_found_no_space_takes_appends_once_there_is_some() {
    let disk = SimDisk::new(1);
    let (_dir, mut log) = deferring(&disk);
    log.roll_to(Offset(8), NOW).unwrap();
    append(&mut log, &batch(&["deferred"]));
    disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    log.note_fetch();
    let next = super::mirrored::forged(&batch(&["cached"]), |it| it.base_offset = Offset(9));
    for _ in 0..3 {
        let appended = log.append_as_follower(&next, NOW);
        assert!(matches!(appended, Err(AppendError::Disk(_))), "{appended:?}");
    }
    disk.set_faults(SimFaults::default());
    log.append_as_follower(&next, NOW).unwrap();
    sync(&mut log);
    assert_eq!(contents(&log).len(), 10);
}
