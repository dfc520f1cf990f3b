//! Recovery from a resume point: it reads little, and finds what reading everything would.

use std::io;
use std::path::{Path, PathBuf};

use model::Offset;
use wire::records::{Compression, ControlRecordType};

use super::support::*;
use crate::log::resume::RESUME_FILE;
use crate::log::*;
use disk::{Disk, SimDisk, SimFaults};

const LOG: &str = "00000000000000000000.log";
const INDEXES: [&str; 3] = [
    "00000000000000000000.index",
    "00000000000000000000.timeindex",
    "00000000000000000000.txnindex",
];

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 1 << 30,
        segment_index_bytes: 1 << 20,
        resume_bytes: 1000,
        ..small()
    }
}

fn path(name: &str) -> PathBuf {
    Path::new("/data/t-0").join(name)
}

fn fill(log: &mut Log, batches: i64) {
    for _ in 0..batches {
        append(log, &timed(&[NOW + log.log_end_offset().0], Compression::NONE));
    }
}

/// What a host does now and then.
fn checkpoint(log: &mut Log, recovery_point: &mut i64) -> io::Result<()> {
    let staged = log.staged_resume_point();
    *recovery_point = log.flushed_offset().0;
    staged.map_or(Ok(()), StagedResumePoint::put_in_place)?;
    log.take_resume_point();
    if let Some(unsynced) = log.dirty() {
        unsynced.sync()?;
        log.mark_synced(&unsynced);
    }
    Ok(())
}

/// Lets the log rest; yields its recovery point, which is durable with all names.
fn rest(log: &mut Log) -> i64 {
    let mut recovery_point = 0;
    for _ in 0..3 {
        checkpoint(log, &mut recovery_point).unwrap();
    }
    log.disk().sync_dir(log.dir()).unwrap();
    recovery_point
}

/// A log with an aborted transaction, an open one, and a point at its end.
fn rested(seed: u64, batches: i64) -> (SimDisk, Log, i64) {
    let disk = SimDisk::new(seed);
    let mut log = create(&disk, config());
    append(&mut log, &transactional(1, 0, &["aborted"]));
    append(&mut log, &transactional(2, 0, &["open"]));
    append_marker(&mut log, &marker(1, ControlRecordType::Abort));
    fill(&mut log, batches);
    let recovery_point = rest(&mut log);
    (disk, log, recovery_point)
}

/// The log after a power cut, and the bytes that were read for it.
fn recovered(disk: &SimDisk, recovery_point: i64) -> (Log, u64) {
    disk.crash();
    let before = disk.bytes_read();
    let (log, _) = reopen(disk, config(), Shutdown::Unclean, recovery_point);
    (log, disk.bytes_read() - before)
}

fn assert_as_if_read_whole(disk: &SimDisk, log: Log) {
    let told = |log: Log| {
        let end = log.log_end_offset();
        let stable = [Offset(2), end].map(|watermark| log.last_stable_offset(watermark));
        let by_time = [5, end.0 / 2, end.0 - 1].map(|time| log.offset_by_timestamp(NOW + time).unwrap());
        let known = (end, stable, by_time, log.active_producers());
        log.close().unwrap();
        (known, INDEXES.map(|name| disk.read(&path(name)).unwrap()))
    };
    assert_eq!(told(log), told(recovered(disk, 0).0));
}

#[test]
fn what_is_read_does_not_grow_with_the_segment() {
    for batches in [3_000, 30_000] {
        let (disk, mut log, recovery_point) = rested(1, batches);
        fill(&mut log, 5);
        sync(&mut log);
        for _ in 0..2 {
            let (log, read) = recovered(&disk, recovery_point);
            assert!(read < 40_000, "{read}");
            assert_eq!(log.log_end_offset().0, recovery_point + 5);
        }
        assert_as_if_read_whole(&disk, recovered(&disk, recovery_point).0);
    }
}

#[test]
fn a_clean_end_leaves_a_point_also_of_a_log_that_was_read_whole() {
    let (disk, _, end) = rested(1, 10_000);
    let (log, read) = recovered(&disk, end - 1);
    assert!(
        read > log.size(),
        "a point above the recovery point counts for nothing"
    );
    log.close().unwrap();
    disk.sync_dir(Path::new("/data/t-0")).unwrap();
    reopen(&disk, config(), Shutdown::Clean, end);
    assert!(recovered(&disk, end).1 < 40_000);
}

#[test]
fn a_small_segment_has_no_point_and_a_large_one_at_rest_has_one_at_its_end() {
    let (disk, mut log, _) = rested(1, 3);
    let mut points = vec![disk.read_if_there(&path(RESUME_FILE)).unwrap()];
    for batches in [20, 1] {
        fill(&mut log, batches);
        rest(&mut log);
        points.push(disk.read_if_there(&path(RESUME_FILE)).unwrap());
    }
    assert!(points[0].is_none() && points[1].is_some() && points[1] != points[2]);
    log.take_resume_point();
    assert!(log.dirty().is_none());
}

#[test]
fn the_power_may_go_at_every_step() {
    for seed in 0..3 {
        for calls in 0.. {
            let (disk, mut log, mut recovery_point) = rested(seed * 1000 + calls, 1_500);
            append_marker(&mut log, &marker(2, ControlRecordType::Abort));
            fill(&mut log, 600);
            disk.cut_power_after(calls);
            let mut done = (0..2).try_for_each(|_| checkpoint(&mut log, &mut recovery_point));
            let is_cut = done.is_ok();
            if is_cut {
                recovery_point = 1_200;
                done = log.truncate_to(Offset(1_200), NOW).map_err(ReadError::into_io);
            }
            let durable = log.synced_offset();
            let (log, read) = recovered(&disk, recovery_point);
            assert!(log.log_end_offset() >= durable);
            assert!(is_cut || read < log.size(), "{read} after {calls} calls");
            assert_as_if_read_whole(&disk, log);
            if done.is_ok() {
                break;
            }
        }
    }
}

#[test]
fn a_point_that_the_files_do_not_bear_out_is_removed() {
    let harms: [fn(&SimDisk) -> io::Result<()>; 5] = [
        |disk| disk.flip_bit(&path(RESUME_FILE), 100, 0),
        |disk| disk.flip_bit(&path(INDEXES[0]), 100, 0),
        |disk| disk.replace(&path(INDEXES[1]), &[]),
        |disk| disk.remove_file(&path(INDEXES[0])),
        |disk| disk.open(&path(LOG))?.set_len(disk.len(&path(LOG))? - 1),
    ];
    for harm in harms {
        let (disk, _, recovery_point) = rested(1, 1_500);
        harm(&disk).unwrap();
        let (log, _) = reopen(&disk, config(), Shutdown::Unclean, recovery_point);
        assert!(!disk.exists(&path(RESUME_FILE)).unwrap());
        assert_as_if_read_whole(&disk, log);
    }
}

#[test]
fn no_point_outlives_a_cut_whoever_made_it() {
    let (disk, mut log, recovery_point) = rested(1, 50);
    let point = disk.read(&path(RESUME_FILE)).unwrap();
    fill(&mut log, 50);
    checkpoint(&mut log, &mut 0).unwrap();
    let late = log.staged_resume_point().unwrap();
    log.truncate_to(Offset(20), NOW).unwrap();
    late.put_in_place().unwrap();
    assert!(!disk.exists(&path(RESUME_FILE)).unwrap());
    for _ in 0..50 {
        append(&mut log, &timed(&[NOW], Compression::NONE));
    }
    sync(&mut log);
    // As a broker leaves it that knows nothing of points.
    disk.replace(&path(RESUME_FILE), &point).unwrap();
    assert_as_if_read_whole(&disk, recovered(&disk, recovery_point).0);
}

#[test]
fn a_point_without_room_holds_nothing_up_and_is_taken_again() {
    let (disk, mut log, _) = rested(1, 3);
    fill(&mut log, 50);
    disk.set_faults(SimFaults {
        capacity: disk.used(),
        ..SimFaults::default()
    });
    assert_eq!(rest(&mut log), log.log_end_offset().0);
    assert!(!disk.exists(&path(RESUME_FILE)).unwrap());
    disk.set_faults(SimFaults::default());
    rest(&mut log);
    assert!(disk.exists(&path(RESUME_FILE)).unwrap());
}

#[test]
fn a_cut_that_meets_damage_which_no_start_has_read_does_not_go_on_with_a_gap() {
    let (disk, log, recovery_point) = rested(1, 300);
    let damaged = log.active().locate(Offset(10)).unwrap().0.unwrap();
    let (mut log, _) = recovered(&disk, recovery_point);
    disk.flip_bit(&path(LOG), damaged.position + 16, 2).unwrap();
    let error = log.truncate_to(Offset(290), NOW).unwrap_err().to_string();
    assert!(
        error.contains("is corrupt at offset 10") && log.is_offline(),
        "{error}"
    );
    assert_eq!(recovered(&disk, 290).0.log_end_offset(), Offset(10));
}
