//! The wall clock is set back while a log waits for something.

use model::Offset;

use super::support::*;
use crate::log::*;
use disk::SimDisk;

const SKEW_MS: i64 = 72_000_000;

#[test]
fn a_segment_that_was_created_under_a_fast_clock_rolls_once_that_is_corrected() {
    let tiered = LogConfig {
        tier: Some(TierConfig::default()),
        ..small()
    };
    let compacted = LogConfig {
        cleanup: CleanupPolicy {
            delete: false,
            compact: true,
        },
        max_compaction_lag_ms: 3_600_000,
        ..small()
    };
    for config in [tiered, compacted] {
        let mut log = create(&SimDisk::new(1), config);
        append(&mut log, &batch(&["a"]));
        log.delete_old_segments(NOW - 1_000, Offset(1)).unwrap();
        assert_eq!(log.segment_count(), 1);
        log.delete_old_segments(NOW - SKEW_MS, Offset(1)).unwrap();
        assert_eq!(log.segment_count(), 2);
    }
}

#[test]
fn a_segment_that_was_deleted_under_a_fast_clock_leaves_the_disk_one_delay_after_the_correction() {
    let config = LogConfig {
        retention_ms: Some(1),
        file_delete_delay_ms: 100,
        ..small()
    };
    let mut log = create(&SimDisk::new(1), config);
    append(&mut log, &batch(&["a"]));
    sync(&mut log);
    assert_eq!(log.delete_old_segments(NOW + SKEW_MS, Offset(1)).unwrap(), 1);
    sync(&mut log);
    assert!(log.take_deleted(NOW).is_none() && log.take_deleted(NOW + 99).is_none());
    assert_eq!(log.take_deleted(NOW + 100).map(|it| it.len()), Some(1));
}
