//! How old a segment is taken to be, where its index or its records do not say (rule 122).

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use model::{Offset, Uuid};
use wire::records::Compression;

use super::support::*;
use crate::log::*;
use disk::{Disk, RealDisk, SimDisk};

fn config() -> LogConfig {
    LogConfig {
        retention_ms: Some(1000),
        ..small()
    }
}

/// A log that was closed, with a sealed segment for each list of times, and one of its files changed since.
fn damaged(segments: &[&[i64]], config: LogConfig, name: &str, damage: impl Fn(&mut Vec<u8>)) -> Log {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, config.clone());
    for times in segments {
        for time in *times {
            append(&mut log, &timed(&[*time], Compression::NONE));
        }
        log.roll_to(log.log_end_offset(), NOW).unwrap();
    }
    let end = log.log_end_offset();
    sync(&mut log);
    log.close().unwrap();
    let path = Path::new("/data/t-0").join(name);
    let mut bytes = disk.read(&path).unwrap();
    damage(&mut bytes);
    disk.write(&path, &bytes).unwrap();
    reopen(&disk, config, Shutdown::Clean, end.0).0
}

/// Where the log begins after retention.
fn retain(log: &mut Log, now_ms: i64) -> i64 {
    log.reader().learn_ages(now_ms - 1000).unwrap();
    log.delete_old_segments(now_ms, log.log_end_offset()).unwrap();
    log.log_start_offset().0
}

#[test]
fn a_damaged_time_index_makes_no_segment_older_than_it_is() {
    let damages: [fn(&mut Vec<u8>); 3] = [
        |index| index.iter_mut().rev().take(12).for_each(|byte| *byte = 0),
        |index| index.iter_mut().rev().skip(8).take(4).for_each(|byte| *byte = 0),
        |index| index.truncate(12),
    ];
    for damage in damages {
        let times = [NOW - 5000, NOW - 4000, NOW - 3000, NOW - 2000, NOW];
        let mut log = damaged(&[&times], config(), "00000000000000000000.timeindex", damage);
        assert_eq!(retain(&mut log, NOW + 1000), 0);
        assert_eq!(retain(&mut log, NOW + 1001), 5);
    }
}

#[test]
fn the_age_of_a_sound_segment_is_known_without_reading_all_of_it() {
    let config = LogConfig {
        segment_bytes: 1 << 20,
        index_interval_bytes: 4096,
        ..config()
    };
    let disk = SimDisk::new(1);
    let mut log = create(&disk, config.clone());
    for time in NOW..NOW + 2000 {
        append(&mut log, &timed(&[time], Compression::NONE));
    }
    log.roll_to(Offset(2000), NOW).unwrap();
    sync(&mut log);
    log.close().unwrap();
    let (log, _) = reopen(&disk, config, Shutdown::Clean, 2000);
    let before = disk.bytes_read();
    log.reader().learn_ages(NOW).unwrap();
    assert!(disk.bytes_read() - before < log.size() / 2);
}

#[test]
fn a_segment_whose_batches_are_damaged_expires_by_its_index() {
    let name = "00000000000000000001.log";
    let mut log = damaged(&[&[NOW], &[NOW], &[NOW]], config(), name, |log| log.fill(0xff));
    assert_eq!(retain(&mut log, NOW + 1001), 3);
}

#[test]
fn an_empty_segment_goes_with_the_next_one_and_not_before() {
    let segments: [&[i64]; 3] = [&[NOW], &[NOW], &[NOW + 10]];
    let name = "00000000000000000001.log";
    let mut log = damaged(&segments, config(), name, Vec::clear);
    assert_eq!(retain(&mut log, NOW + 1001), 1);
    assert_eq!(retain(&mut log, NOW + 1011), 3);
    let by_size = LogConfig {
        retention_bytes: Some(0),
        ..config()
    };
    assert_eq!(retain(&mut damaged(&segments, by_size, name, Vec::clear), NOW), 3);
}

#[test]
fn records_without_a_time_are_as_old_as_their_file() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().join("t-0");
    let place = LogPlace {
        disk: Arc::new(RealDisk),
        dir: dir.clone(),
        ..place(&SimDisk::new(1))
    };
    let mut log = Log::create(place, Uuid([7; 16]), config().into(), NOW).unwrap();
    let undated = timed(&[-1], Compression::NONE);
    let append_at = |log: &mut Log, ms: i64| {
        append(log, &undated);
        let file = std::fs::File::open(dir.join("00000000000000000000.log")).unwrap();
        let time = UNIX_EPOCH + Duration::from_millis(ms.unsigned_abs());
        file.set_modified(time).unwrap();
    };
    append_at(&mut log, NOW);
    assert_eq!(retain(&mut log, NOW + 1000), 0);
    append_at(&mut log, NOW + 2000);
    let deleted = log.delete_old_segments(NOW + 2000, Offset(2)).unwrap();
    assert_eq!(deleted, 0, "what was learned before an append is void");
    assert_eq!(retain(&mut log, NOW + 3001), 2);
}

// KAFKA-20609.
#[test]
fn a_future_timestamp_holds_back_total_retention_but_not_local_retention() {
    let tiered = TierConfig {
        local_retention_ms: Some(1000),
        ..TierConfig::default()
    };
    for (tier, start) in [(Some(tiered), 2), (None, 0)] {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("t-0");
        let place = LogPlace {
            disk: Arc::new(RealDisk),
            dir: dir.clone(),
            ..place(&SimDisk::new(1))
        };
        let config = LogConfig { tier, ..config() };
        let mut log = Log::create(place, Uuid([7; 16]), config.into(), NOW).unwrap();
        for time in [NOW + 600_000, NOW] {
            append(&mut log, &timed(&[time], Compression::NONE));
            log.roll_to(log.log_end_offset(), NOW).unwrap();
        }
        log.raise_tiered_end(Offset(2));
        let file = std::fs::File::open(dir.join("00000000000000000000.log")).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_millis(NOW.unsigned_abs()))
            .unwrap();
        assert_eq!(retain(&mut log, NOW + 1000), 0);
        assert_eq!(retain(&mut log, NOW + 1001), start);
    }
}
