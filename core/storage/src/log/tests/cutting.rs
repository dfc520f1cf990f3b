//! Truncation, retention, and the start of the log (rules 32, 38, 70, 73, 122).

use std::path::Path;

use model::{LeaderEpoch, Offset};
use wire::records::ControlRecordType;

use super::support::*;
use crate::log::*;
use disk::{Disk, SimDisk, SimFaults};

fn filled(disk: &SimDisk, config: LogConfig, count: i64) -> Log {
    let mut log = create(disk, config);
    for n in 0..count {
        append(
            &mut log,
            &produced(1, 0, n as i32 * 2, &[&format!("{n} a"), &format!("{n} b")]),
        );
    }
    log
}

#[test]
fn truncation_removes_whole_batches_and_the_state_behind_them() {
    for target in [59, 58, 41, 40, 7, 1, 0] {
        let disk = SimDisk::new(1);
        let mut log = filled(&disk, small(), 30);
        let before = contents(&log);
        log.truncate_to(Offset(target), NOW).unwrap();
        let end = target - target % 2;
        assert_eq!(
            log.log_end_offset(),
            Offset(end),
            "a batch that holds {target} goes as a whole"
        );
        assert_eq!(contents(&log), before[..end as usize]);
        let last = log
            .active_producers()
            .first()
            .map_or(-1, |producer| i64::from(producer.last_sequence));
        assert_eq!(last, end - 1);
        let snapshots: Vec<i64> = files(&disk)
            .iter()
            .filter_map(|name| name.strip_suffix(".snapshot")?.parse().ok())
            .collect();
        assert!(
            snapshots.iter().all(|offset| *offset <= end),
            "rule 32: {snapshots:?}"
        );
        disk.crash();
        let (mut log, _) = reopen(&disk, small(), Shutdown::Unclean, end.min(log.synced_offset().0));
        assert!(
            log.log_end_offset() <= Offset(end),
            "what was cut never comes back"
        );
        log.truncate_to(Offset(0), NOW).unwrap();
        append(&mut log, &produced(1, 0, 0, &["again"]));
    }
}

#[test]
fn a_sync_from_before_a_truncation_counts_for_nothing() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, small(), 3);
    let unsynced = log.dirty().unwrap();
    unsynced.sync().unwrap();
    log.truncate_to(Offset(2), NOW).unwrap();
    append(&mut log, &produced(1, 0, 2, &["x", "y"]));
    append(&mut log, &produced(1, 0, 4, &["z", "z"]));
    log.mark_synced(&unsynced);
    assert!(log.synced_offset() <= Offset(2));
    sync(&mut log);
    assert_eq!(log.synced_offset(), Offset(6));
}

#[test]
fn truncation_cuts_the_epochs_and_open_transactions_too() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    append(&mut log, &transactional(1, 0, &["a"]));
    append_marker(&mut log, &marker(1, ControlRecordType::Abort));
    log.begin_epoch(LeaderEpoch(7));
    append_in_seven(&mut log, &transactional(2, 0, &["b"]));
    assert_eq!(log.last_stable_offset(Offset(3)), Offset(2));
    log.truncate_to(Offset(2), NOW).unwrap();
    assert_eq!(
        (log.last_stable_offset(Offset(2)), log.latest_epoch()),
        (Offset(2), Some(EPOCH))
    );
    assert_eq!(log.aborted_transactions(Offset(0), Offset(2)).unwrap().len(), 1);
    log.truncate_to(Offset(1), NOW).unwrap();
    assert_eq!(log.last_stable_offset(Offset(1)), Offset(0), "open again");
    assert_eq!(log.aborted_transactions(Offset(0), Offset(1)).unwrap(), []);
}

fn append_in_seven(log: &mut Log, batch: &bytes::Bytes) {
    log.append_as_leader(batch, Origin::Client, LeaderEpoch(7), NOW)
        .unwrap();
}

#[test]
fn rule_73_epochs_are_cut_also_where_the_records_end_before() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, small(), 1);
    log.begin_epoch(LeaderEpoch(9));
    log.truncate_to(Offset(2), NOW).unwrap();
    assert_eq!(
        (log.log_end_offset(), log.latest_epoch()),
        (Offset(2), Some(EPOCH))
    );
}

#[test]
fn rule_70_a_log_starts_again_at_another_offset() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, small(), 30);
    log.truncate_fully_and_start_at(Offset(1000), NOW).unwrap();
    assert_eq!(
        (log.log_start_offset(), log.log_end_offset(), log.size()),
        (Offset(1000), Offset(1000), 0)
    );
    assert!(log.active_producers().is_empty() && log.latest_epoch().is_none());
    assert_eq!(
        log.synced_offset(),
        Offset(1000),
        "a follower counts for it at once"
    );
    disk.crash();
    let (mut log, _) = reopen(&disk, small(), Shutdown::Unclean, 1000);
    assert_eq!(
        (log.log_start_offset(), log.log_end_offset()),
        (Offset(1000), Offset(1000))
    );
    assert_eq!(append(&mut log, &batch(&["x"])).first_offset, Offset(1000));
}

#[test]
fn rule_38_the_start_only_moves_up_and_never_past_the_end() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, small(), 30);
    assert!(log.set_log_start_offset(Offset(31)));
    assert!(!log.set_log_start_offset(Offset(31)));
    assert!(!log.set_log_start_offset(Offset(5)));
    assert!(!log.set_log_start_offset(Offset(61)));
    assert_eq!(log.log_start_offset(), Offset(31));
    assert_eq!(log.epoch_of(Offset(30)), None);
    assert_eq!(log.epoch_of(Offset(31)), Some(EPOCH));
    assert_eq!(
        contents(&log).first().unwrap().0,
        30,
        "the batch that holds the start is read whole"
    );
    let removed = log.delete_old_segments(NOW, Offset(60)).unwrap();
    assert!(removed > 0);
    assert_eq!(log.log_start_offset(), Offset(31));
}

fn keep(config: &LogConfig, retention_ms: Option<i64>, retention_bytes: Option<u64>) -> LogConfig {
    LogConfig {
        retention_ms,
        retention_bytes,
        file_delete_delay_ms: 100,
        ..config.clone()
    }
}

#[test]
fn rule_122_by_time_whole_segments_below_the_high_watermark_go() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), Some(1000), None), 30);
    let segments = log.segment_count();
    assert_eq!(log.delete_old_segments(NOW + 1000, Offset(60)).unwrap(), 0);
    assert_eq!(
        log.delete_old_segments(NOW + 1002, Offset(0)).unwrap(),
        0,
        "nothing is replicated"
    );
    let removed = log.delete_old_segments(NOW + 1002, Offset(30)).unwrap();
    assert!(0 < removed && removed < segments - 1, "{removed} of {segments}");
    assert!(log.log_start_offset() <= Offset(30));
    log.delete_old_segments(NOW + 1002, Offset(60)).unwrap();
    assert_eq!(
        (log.log_start_offset(), log.segment_count()),
        (Offset(60), 1),
        "the active one too, after a roll"
    );
    assert_eq!(append(&mut log, &batch(&["x"])).first_offset, Offset(60));
}

#[test]
fn retention_by_time_spares_other_policies_and_empty_logs() {
    let compact = CleanupPolicy {
        delete: false,
        compact: true,
    };
    let disk = SimDisk::new(1);
    let mut log = filled(
        &disk,
        LogConfig {
            cleanup: compact,
            ..keep(&small(), Some(1), None)
        },
        30,
    );
    assert_eq!(log.delete_old_segments(i64::MAX, Offset(60)).unwrap(), 0);
    let mut empty = create(&SimDisk::new(1), keep(&small(), Some(1), Some(0)));
    assert_eq!(empty.delete_old_segments(i64::MAX, Offset(0)).unwrap(), 0);
    assert_eq!(empty.segment_count(), 1);
}

#[test]
fn rule_122_by_size_the_oldest_go_until_what_is_left_is_allowed() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), None, Some(1500)), 60);
    let before = log.size();
    log.delete_old_segments(NOW, Offset(120)).unwrap();
    assert!(log.size() >= 1500 && log.size() < 1500 + 1000 && log.size() < before);
    assert_eq!(contents(&log).last().unwrap().0, 119);
}

#[test]
fn deleted_segments_leave_the_disk_after_the_delay_oldest_first() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), Some(1), None), 30);
    sync(&mut log);
    let before = files(&disk);
    log.delete_old_segments(NOW + 1000, Offset(60)).unwrap();
    sync(&mut log);
    assert!(log.take_deleted(NOW + 1099).is_none());
    assert!(before.iter().all(|name| files(&disk).contains(name)));
    let deleted = log.take_deleted(NOW + 1100).unwrap();
    assert!(deleted.len() > 2 && !deleted.is_empty());
    deleted.remove().unwrap();
    assert!(log.take_deleted(i64::MAX).is_none());
    let left = files(&disk);
    assert_eq!(left.iter().filter(|name| name.ends_with(".log")).count(), 1);
    assert!(
        left.iter().all(|name| !name.starts_with("00000000000000000000")),
        "{left:?}"
    );
}

#[test]
fn segments_stay_until_the_snapshots_that_replace_them_are_durable() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), Some(1), None), 30);
    log.delete_old_segments(NOW + 1000, Offset(60)).unwrap();
    assert!(log.take_deleted(i64::MAX).is_none());
    // A sync that began before the last roll does not cover its snapshot.
    let early = log.dirty().unwrap();
    append(&mut log, &batch(&["x"]));
    log.delete_old_segments(NOW + 2000, log.log_end_offset()).unwrap();
    early.sync().unwrap();
    log.mark_synced(&early);
    let first = log.take_deleted(i64::MAX).unwrap();
    assert!(first.len() > 2);
    first.remove().unwrap();
    assert!(log.take_deleted(i64::MAX).is_none());
    sync(&mut log);
    assert_eq!(log.take_deleted(i64::MAX).unwrap().len(), 1);
}

/// A log that lost its first segments to retention, their files still there, and was then cut below what is left.
fn cut_below_the_first_segment(disk: &SimDisk) -> (Log, DeletedSegments) {
    let mut log = filled(disk, keep(&small(), None, None), 30);
    sync(&mut log);
    log.set_log_start_offset(Offset(30));
    assert!(log.delete_old_segments(NOW, Offset(60)).unwrap() > 0);
    sync(&mut log);
    let due = log.take_deleted(NOW + 100).unwrap();
    // The new leader's log is empty: the epoch ends at 0 there.
    log.truncate_to(Offset(0), NOW).unwrap();
    append(&mut log, &batch(&["new"]));
    sync(&mut log);
    assert_eq!(log.synced_offset(), Offset(1), "durable: it may be acknowledged");
    (log, due)
}

#[test]
fn retention_reads_nothing_itself() {
    let disk = SimDisk::new(1);
    let config = keep(&small(), Some(1000), None);
    filled(&disk, config.clone(), 30).close().unwrap();
    let (mut log, _) = reopen(&disk, config, Shutdown::Clean, 60);
    disk.set_faults(SimFaults {
        read_errors: 1_000_000,
        ..SimFaults::default()
    });
    assert_eq!(log.delete_old_segments(NOW + 2000, Offset(60)).unwrap(), 0);
    disk.set_faults(SimFaults::default());
    log.reader().learn_ages(NOW + 1000).unwrap();
    assert!(log.delete_old_segments(NOW + 2000, Offset(60)).unwrap() > 1);
    assert_eq!(log.log_start_offset(), Offset(60));
}

#[test]
fn a_cut_that_lacks_descriptors_is_finished_before_the_next_append() {
    for (seed, target) in (0..40).flat_map(|seed| [(seed, 7), (seed, 41), (seed, -1)]) {
        let disk = SimDisk::new(seed);
        let mut log = filled(&disk, small(), 30);
        sync(&mut log);
        let before = contents(&log);
        disk.set_faults(SimFaults {
            open_errors: 400_000,
            ..SimFaults::default()
        });
        let mut cut = || match target {
            -1 => log.truncate_fully_and_start_at(Offset(0), NOW),
            target => log.truncate_to(Offset(target), NOW).map_err(ReadError::into_io),
        };
        let _ = cut().and_then(|()| cut());
        disk.set_faults(SimFaults::default());
        assert!(!log.is_offline(), "seed {seed}");
        if log.log_end_offset() == Offset(60) && log.unfinished.is_none() {
            continue;
        }
        let end = append(&mut log, &batch(&["new"])).first_offset.0;
        assert_eq!(end, (target - target.rem_euclid(2)).max(0), "seed {seed}");
        sync(&mut log);
        disk.crash();
        let (log, _) = reopen(&disk, small(), Shutdown::Unclean, 0);
        let mut expected = before[..end as usize].to_vec();
        expected.push((end, "new".to_owned()));
        assert_eq!(contents(&log), expected, "seed {seed}");
    }
}

#[test]
fn a_segment_keeps_its_files_when_one_of_the_same_name_is_removed() {
    for seed in 0..20 {
        let disk = SimDisk::new(seed);
        let (mut log, due) = cut_below_the_first_segment(&disk);
        assert!(!log.has_deleted() && log.take_deleted(i64::MAX).is_none());
        due.remove().unwrap();
        assert_eq!(contents(&log), [(0, "new".to_owned())]);
        disk.crash();
        let (log, report) = reopen(&disk, small(), Shutdown::Unclean, 0);
        assert_eq!(contents(&log), [(0, "new".to_owned())], "{report:?}");
        assert_eq!(report.removed_segments, 0, "none of the old ones is left");
    }
}

#[test]
fn files_that_could_not_be_removed_are_removed_later() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), Some(1), None), 30);
    log.delete_old_segments(NOW + 1000, Offset(60)).unwrap();
    sync(&mut log);
    disk.set_faults(SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    });
    log.take_deleted(i64::MAX).unwrap().remove().unwrap_err();
    disk.set_faults(SimFaults::default());
    assert!(log.has_deleted());
    log.take_deleted(i64::MAX).unwrap().remove().unwrap();
    assert!(!log.has_deleted());
    let left = files(&disk);
    assert_eq!(
        left.iter().filter(|name| name.ends_with(".log")).count(),
        1,
        "{left:?}"
    );
}

#[test]
fn a_crash_while_segments_are_removed_leaves_no_hole() {
    for seed in 0..200 {
        let disk = SimDisk::new(seed);
        let mut log = filled(&disk, keep(&small(), Some(1), None), 30);
        sync(&mut log);
        let expected = contents(&log);
        log.delete_old_segments(NOW + 1000, Offset(60)).unwrap();
        sync(&mut log);
        // The machine stops somewhere on the way: a failing sync of the folder ends the removal there.
        let faults = disk::SimFaults {
            sync_errors: 300_000,
            ..disk::SimFaults::default()
        };
        disk.set_faults(faults);
        let _ = log.take_deleted(i64::MAX).unwrap().remove();
        disk.set_faults(disk::SimFaults::default());
        disk.crash();
        let (log, report) = reopen(&disk, small(), Shutdown::Unclean, 60);
        let start = log.log_start_offset().0 as usize;
        assert_eq!(contents(&log), expected[start..], "seed {seed}");
        assert_eq!(
            report.truncated_bytes + report.removed_segments as u64,
            0,
            "seed {seed}"
        );
    }
}

#[test]
fn closing_removes_what_waits_and_leaves_a_snapshot_at_the_end() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), Some(1), None), 30);
    log.delete_old_segments(NOW + 1000, Offset(60)).unwrap();
    log.close().unwrap();
    let left = files(&disk);
    let expected = [
        "00000000000000000060.index",
        "00000000000000000060.log",
        "00000000000000000060.snapshot",
        "00000000000000000060.timeindex",
        "leader-epoch-checkpoint",
        "partition.metadata",
    ];
    assert_eq!(left, expected);
    let epochs = disk.read(Path::new("/data/t-0/leader-epoch-checkpoint")).unwrap();
    assert_eq!(epochs, b"0\n1\n3 60\n");
}

#[test]
fn a_producer_is_known_wherever_a_crash_stops_the_removal_of_old_segments() {
    for (seed, recovery_point) in (0..200).flat_map(|seed| [(seed, 1), (seed, 61)]) {
        let disk = SimDisk::new(seed);
        let mut log = create(&disk, small());
        let idle = produced(9, 0, 0, &["x"]);
        append(&mut log, &idle);
        for sequence in 0..60 {
            append(&mut log, &produced(1, 0, sequence, &["value"]));
        }
        sync(&mut log);
        assert!(log.set_log_start_offset(Offset(50)));
        assert!(log.delete_old_segments(NOW, Offset(61)).unwrap() > 1);
        sync(&mut log);
        let mut deleted = log.take_deleted(i64::MAX).unwrap();
        assert!(deleted.remove_oldest().unwrap());
        // The files are removed, and their names are not synced.
        disk.set_faults(SimFaults {
            open_errors: 1_000_000,
            ..SimFaults::default()
        });
        deleted.remove_oldest().unwrap_err();
        disk.set_faults(SimFaults::default());
        drop(log);
        disk.crash();
        let (mut log, _) = reopen(&disk, small(), Shutdown::Unclean, recovery_point);
        assert!(append(&mut log, &idle).duplicate, "seed {seed}");
    }
}

#[test]
fn snapshots_of_clean_ends_do_not_pile_up() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    let snapshots = || {
        files(&disk)
            .into_iter()
            .filter(|name| name.ends_with(".snapshot"))
    };
    for end in 0..20 {
        for n in 0..3 {
            append(&mut log, &produced(1, 0, 3 * end + n, &["x"]));
        }
        log.close().unwrap();
        log = reopen(&disk, small(), Shutdown::Clean, 0).0;
        let segments = log.segment_count();
        assert!(snapshots().count() <= segments, "{:?}", files(&disk));
        assert_eq!(log.active_producers()[0].last_sequence, 3 * end + 2);
    }
    append(&mut log, &produced(1, 0, 60, &["x"]));
    log.set_config(std::sync::Arc::new(keep(&small(), None, Some(0))));
    log.delete_old_segments(NOW, Offset(61)).unwrap();
    sync(&mut log);
    assert!(snapshots().count() > 1);
    log.take_deleted(i64::MAX).unwrap().remove().unwrap();
    assert_eq!(snapshots().collect::<Vec<_>>(), ["00000000000000000061.snapshot"]);
}

#[test]
fn retention_frees_a_disk_without_room_for_the_files_beside_the_segments() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, small(), 30);
    sync(&mut log);
    let (segments, mut sequence) = (log.segment_count(), 60);
    while log.segment_count() == segments {
        append(&mut log, &produced(1, 0, sequence, &["value"]));
        sequence += 1;
    }
    disk.set_faults(SimFaults {
        capacity: disk.used(),
        ..SimFaults::default()
    });
    let end = log.log_end_offset();
    assert!(log.set_log_start_offset(end));
    assert!(log.delete_old_segments(NOW, end).unwrap() > 2);
    for _ in 0..3 {
        if let Some(unsynced) = log.dirty() {
            unsynced.sync().unwrap();
            log.mark_synced(&unsynced);
        }
        if let Some(deleted) = log.take_deleted(i64::MAX) {
            deleted.remove().unwrap();
        }
    }
    assert!(!log.has_deleted(), "{:?}", files(&disk));
}

#[test]
fn old_segments_go_though_there_is_no_room_for_a_new_one() {
    let disk = SimDisk::new(1);
    let mut log = filled(&disk, keep(&small(), None, Some(0)), 30);
    let segments = log.segment_count();
    disk.set_faults(SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    });
    assert_eq!(log.delete_old_segments(NOW, Offset(60)).unwrap(), segments - 1);
    disk.set_faults(SimFaults::default());
    assert_eq!(log.delete_old_segments(NOW, Offset(60)).unwrap(), 1);
    assert_eq!((log.log_start_offset(), log.segment_count()), (Offset(60), 1));
}

#[test]
fn retention_does_not_seal_the_rest_of_a_failed_append() {
    let (disk, config) = (SimDisk::new(1), keep(&LogConfig::default(), None, Some(0)));
    let mut log = filled(&disk, config.clone(), 1);
    sync(&mut log);
    // What a full disk leaves of an append.
    let part = batch(&["cut short"]).slice(..30);
    log.active()
        .log_file()
        .unwrap()
        .write_all_at(&[std::io::IoSlice::new(&part)], log.size())
        .unwrap();
    log.state = WriteState::Torn;
    assert_eq!(log.delete_old_segments(NOW, Offset(2)).unwrap(), 1);
    append(&mut log, &batch(&["acknowledged"]));
    sync(&mut log);
    disk.restart();
    assert_eq!(
        reopen(&disk, config, Shutdown::Unclean, 0).0.log_end_offset(),
        Offset(3)
    );
}

#[test]
fn an_idle_compacted_log_rolls_after_its_maximum_compaction_lag() {
    let mut config = LogConfig {
        max_compaction_lag_ms: 1_000,
        ..LogConfig::default()
    };
    (config.cleanup.compact, config.cleanup.delete) = (true, false);
    let mut log = filled(&SimDisk::new(1), config, 1);
    for (later_ms, segments) in [(1_000, 1), (1_001, 2), (9_000, 2)] {
        log.delete_old_segments(NOW + later_ms, Offset(2)).unwrap();
        assert_eq!(log.segment_count(), segments);
    }
}

#[test]
fn the_largest_timestamp_is_never_that_of_a_deleted_record() {
    let mut log = create(&SimDisk::new(1), LogConfig::default());
    for times in [[9, 7], [1, 2], [2, 1]] {
        append(&mut log, &timed(&times, wire::records::Compression::NONE));
    }
    for (start, expected) in [Some(0), Some(1), Some(3), Some(3), Some(4), Some(5), None]
        .into_iter()
        .enumerate()
    {
        log.set_log_start_offset(Offset(start as i64));
        assert_eq!(
            log.offset_of_max_timestamp().unwrap().map(|it| it.offset.0),
            expected,
            "{start}"
        );
    }
}
