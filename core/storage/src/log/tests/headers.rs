//! Every bit of a batch header is flipped. The checksum covers neither the offset, the length, the epoch nor the magic.

use std::path::Path;

use disk::{Disk, SimDisk};
use model::{LeaderEpoch, Offset};

use super::support::*;
use crate::log::*;

const SEGMENT: &str = "/data/t-0/00000000000000000000.log";
const BATCHES: i64 = 6;
const EPOCH_BYTES: std::ops::Range<u64> = 12..16;

/// A closed log with one flipped bit. Each batch has one record, and every other one begins an epoch.
fn flipped(config: LogConfig, offset: i64, bit: u64) -> SimDisk {
    let (disk, one) = (SimDisk::new(1), batch(&["v"]));
    let mut log = create(&disk, config);
    for number in 0..BATCHES as i32 {
        log.append_as_leader(&one, Origin::Client, LeaderEpoch(number & !1), NOW)
            .unwrap();
    }
    sync(&mut log);
    log.close().unwrap();
    let position = offset as u64 * one.len() as u64 + bit / 8;
    disk.flip_bit(Path::new(SEGMENT), position, (bit % 8) as u8)
        .unwrap();
    disk
}

fn epochs(log: &Log) -> Vec<(i32, i64)> {
    Vec::from_iter(
        log.epoch_starts()
            .iter()
            .map(|it| (it.leader_epoch.0, it.start_offset.0)),
    )
}

/// Segments of five batches.
fn rolling() -> LogConfig {
    LogConfig {
        segment_bytes: 5 * batch(&["v"]).len() as u32,
        ..LogConfig::default()
    }
}

#[test]
fn recovery_truncates_at_the_corrupt_batch_and_keeps_a_copy() {
    for offset in 0..BATCHES - 1 {
        for bit in (0..61 * 8).filter(|bit| !EPOCH_BYTES.contains(&(bit / 8))) {
            let disk = flipped(rolling(), offset, bit);
            let (log, report) = reopen(&disk, rolling(), Shutdown::Unclean, 0);
            let found = (log.log_end_offset(), report.damaged_at, report.kept_aside);
            assert_eq!(found, (Offset(offset), Some(Offset(offset)), 2), "bit {bit}");
        }
    }
}

#[test]
fn the_checkpoint_shows_a_corrupt_offset_of_the_last_batch() {
    for shutdown in [Shutdown::Clean, Shutdown::Unclean] {
        for bit in 0..64 {
            let disk = flipped(LogConfig::default(), BATCHES - 1, bit);
            let (log, _) = reopen(&disk, LogConfig::default(), shutdown, BATCHES);
            assert_eq!(
                log.log_end_offset(),
                Offset(BATCHES - 1),
                "{shutdown:?}, bit {bit}"
            );
        }
    }
}

#[test]
fn a_corrupt_epoch_does_not_enter_the_cache() {
    for offset in 0..BATCHES - 1 {
        for bit in EPOCH_BYTES.start * 8..EPOCH_BYTES.end * 8 {
            let disk = flipped(LogConfig::default(), offset, bit);
            let (log, _) = reopen(&disk, LogConfig::default(), Shutdown::Unclean, 0);
            assert_eq!(
                epochs(&log),
                [(0, 0), (2, 2), (4, 4)],
                "batch {offset}, bit {bit}"
            );
        }
    }
}

#[test]
fn lost_epochs_are_rebuilt_despite_a_corrupt_offset() {
    for offset in 0..BATCHES - 1 {
        for bit in 0..64 {
            let disk = flipped(rolling(), offset, bit);
            disk.replace(Path::new("/data/t-0/leader-epoch-checkpoint"), b"")
                .unwrap();
            let (log, _) = reopen(&disk, rolling(), Shutdown::Clean, BATCHES);
            assert_eq!(
                epochs(&log),
                [(0, 0), (2, 2), (4, 4)],
                "batch {offset}, bit {bit}"
            );
        }
    }
}

#[test]
fn a_truncation_at_a_corrupt_batch_is_reported_again_after_a_crash() {
    let disk = flipped(rolling(), 2, 30 * 8);
    for _ in 0..2 {
        assert_eq!(
            reopen(&disk, rolling(), Shutdown::Unclean, 0).1.damaged_at,
            Some(Offset(2))
        );
        disk.crash();
    }
    Log::forget_corruption(&disk, &place(&disk).dir).unwrap();
    assert_eq!(reopen(&disk, rolling(), Shutdown::Unclean, 0).1.damaged_at, None);
}

#[test]
fn a_checkpoint_in_a_gap_of_a_compacted_log_condemns_no_batch() {
    let (disk, mut config) = (SimDisk::new(1), LogConfig::default());
    config.cleanup.compact = true;
    let mut log = create(&disk, config.clone());
    for offset in [0, 2] {
        let builder = wire::records::BatchBuilder::new().with_base_offset(Offset(offset));
        log.append_as_follower(&with(builder, &["v"]), NOW).unwrap();
    }
    sync(&mut log);
    assert_eq!(
        reopen(&disk, config, Shutdown::Unclean, 2).0.log_end_offset(),
        Offset(3)
    );
}
