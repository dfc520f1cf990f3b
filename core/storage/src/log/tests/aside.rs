//! The files beside the segments: written by who syncs, found again in the batches, never written by who is late.

use std::path::Path;

use model::{LeaderEpoch, Offset};
use wire::records::BatchBuilder;

use super::support::*;
use crate::log::*;
use disk::{Disk, SimDisk, SimFaults};

const EPOCHS: &str = "/data/t-0/leader-epoch-checkpoint";

fn append_in(log: &mut Log, epoch: i32) {
    log.append_as_leader(&batch(&["x"]), Origin::Client, LeaderEpoch(epoch), NOW)
        .unwrap();
}

fn epochs_of(log: &Log) -> Vec<Option<LeaderEpoch>> {
    (0..log.log_end_offset().0)
        .map(|offset| log.epoch_of(Offset(offset)))
        .collect()
}

#[test]
fn a_new_epoch_costs_no_sync_of_its_own() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    let syncs = disk.sync_count();
    log.begin_epoch(LeaderEpoch(4));
    append_in(&mut log, 4);
    let followed = BatchBuilder::new()
        .with_base_offset(Offset(1))
        .with_leader_epoch(LeaderEpoch(5));
    log.append_as_follower(&with(followed, &["y"]), NOW).unwrap();
    assert_eq!(disk.sync_count(), syncs);
    sync(&mut log);
    assert_eq!(disk.read(Path::new(EPOCHS)).unwrap(), b"0\n2\n4 0\n5 1\n");
}

#[test]
fn what_the_power_takes_of_the_epochs_is_found_in_the_batches() {
    for seed in 0..200 {
        let disk = SimDisk::new(seed);
        let mut log = create(&disk, small());
        for epoch in 0..12 {
            log.begin_epoch(LeaderEpoch(epoch));
            (0..3).for_each(|_| append_in(&mut log, epoch));
            if epoch as u64 == seed % 12 {
                sync(&mut log);
            }
        }
        // In the middle of a sync of everything.
        if seed % 3 == 0 {
            log.dirty().unwrap().write().unwrap();
        }
        let (expected, flushed) = (epochs_of(&log), log.flushed_offset());
        disk.crash();
        let (log, _) = reopen(&disk, small(), Shutdown::Unclean, flushed.0);
        let found = epochs_of(&log);
        assert!(found.len() >= flushed.0 as usize);
        assert_eq!(found, expected[..found.len()], "seed {seed}");
    }
}

#[test]
fn epochs_are_found_again_without_their_file() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    for epoch in [0, 0, 0, 2, 2, 5] {
        (0..9).for_each(|_| append_in(&mut log, epoch));
    }
    let expected = epochs_of(&log);
    log.close().unwrap();
    disk.write(Path::new(EPOCHS), b"").unwrap();
    let (mut log, _) = reopen(&disk, small(), Shutdown::Clean, 54);
    assert_eq!(epochs_of(&log), expected);
    sync(&mut log);
    assert_eq!(disk.read(Path::new(EPOCHS)).unwrap(), b"0\n3\n0 0\n2 27\n5 45\n");
}

fn snapshots(disk: &SimDisk) -> Vec<String> {
    let mut names = files(disk);
    names.retain(|name| name.ends_with(".snapshot"));
    names
}

/// A log of several segments, nothing of it synced.
fn rolled(disk: &SimDisk) -> Log {
    let mut log = create(disk, small());
    for sequence in 0..30 {
        append(
            &mut log,
            &produced(i64::from(sequence) % 7, 0, sequence / 7, &["x", "y"][..1]),
        );
    }
    assert!(log.segment_count() > 2);
    log
}

#[test]
fn a_roll_leaves_the_producers_to_who_syncs() {
    let disk = SimDisk::new(1);
    let mut log = rolled(&disk);
    assert_eq!(snapshots(&disk), [""; 0]);
    let rolls = log.segment_count() - 1;
    sync(&mut log);
    assert_eq!(snapshots(&disk).len(), rolls);
    disk.crash();
    let (mut log, _) = reopen(&disk, small(), Shutdown::Unclean, 30);
    assert!(append(&mut log, &produced(1, 0, 4, &["x"])).duplicate);
}

#[test]
fn who_syncs_late_writes_nothing_of_what_was_cut_or_is_gone() {
    let disk = SimDisk::new(1);
    let mut log = rolled(&disk);
    let late = log.dirty().unwrap();
    log.truncate_to(Offset(3), NOW).unwrap();
    late.sync().unwrap();
    log.mark_synced(&late);
    assert_eq!(snapshots(&disk), [""; 0]);
    append_in(&mut log, 7);
    sync(&mut log);
    assert_eq!(disk.read(Path::new(EPOCHS)).unwrap(), b"0\n2\n3 0\n7 3\n");

    append_in(&mut log, 8);
    let late = log.dirty().unwrap();
    drop(log);
    // Another partition has the name by now.
    disk.remove_file(Path::new(EPOCHS)).unwrap();
    late.write().unwrap();
    assert!(!disk.exists(Path::new(EPOCHS)).unwrap());
}

/// Syncs a log with something to write beside it, while that is wanting.
#[track_caller]
fn records_are_durable_despite(faults: impl FnOnce(&SimDisk) -> SimFaults) {
    let disk = SimDisk::new(1);
    let mut log = rolled(&disk);
    sync(&mut log);
    append_in(&mut log, 9);
    let end = log.log_end_offset();
    let before = log.flushed_offset();
    disk.set_faults(faults(&disk));
    let unsynced = log.dirty().unwrap();
    unsynced.sync().unwrap();
    log.mark_synced(&unsynced);
    assert_eq!((log.synced_offset(), log.flushed_offset()), (end, before));
    disk.set_faults(SimFaults::default());
    sync(&mut log);
    assert_eq!(log.flushed_offset(), end);
}

#[test]
fn records_are_durable_without_room_for_the_files_beside_them() {
    records_are_durable_despite(|disk| SimFaults {
        capacity: disk.used(),
        ..SimFaults::default()
    });
}

#[test]
fn records_are_durable_without_descriptors_for_the_files_beside_them() {
    records_are_durable_despite(|_| SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    });
}

#[test]
fn epochs_of_records_that_are_back_after_a_crash_are_found_again() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    for epoch in [0, 0, 1, 1, 3] {
        (0..9).for_each(|_| append_in(&mut log, epoch));
    }
    let expected = epochs_of(&log);
    assert!(log.set_log_start_offset(Offset(40)));
    sync(&mut log);
    assert_eq!(disk.read(Path::new(EPOCHS)).unwrap(), b"0\n1\n3 40\n");
    // The checkpoint of starts was not written any more.
    disk.crash();
    let (log, _) = reopen(&disk, small(), Shutdown::Unclean, 45);
    assert_eq!(epochs_of(&log), expected);
}

#[test]
fn a_start_keeps_the_epoch_starts_that_compaction_has_removed_from_the_batches() {
    let config = LogConfig {
        cleanup: CleanupPolicy {
            delete: false,
            compact: true,
        },
        ..LogConfig::default()
    };
    let disk = SimDisk::new(1);
    let mut log = create(&disk, config.clone());
    for (offset, epoch) in [(3_i64, 1_i32), (9, 2)] {
        let mut bytes = batch(&["v"]).to_vec();
        bytes[..8].copy_from_slice(&offset.to_be_bytes());
        bytes[12..16].copy_from_slice(&epoch.to_be_bytes());
        log.append_as_follower(&bytes.into(), NOW).unwrap();
    }
    log.close().unwrap();

    disk.replace(Path::new(EPOCHS), b"0\n2\n1 3\n2 5\n").unwrap();
    let (log, _) = reopen(&disk, config, Shutdown::Clean, 10);
    let epochs = [0, 4, 5].map(|offset| log.epoch_of(Offset(offset)).map(|epoch| epoch.0));
    assert_eq!(epochs, [Some(1), Some(1), Some(2)]);
}

// Found by the simulator.
#[test]
fn no_prefix_of_the_epoch_file_is_believed() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, LogConfig::default());
    (0..14).for_each(|offset| append_in(&mut log, offset / 12));
    sync(&mut log);
    let path = std::path::Path::new(EPOCHS);
    let (expected, whole) = (epochs_of(&log), disk.read(path).unwrap());
    assert!(whole.ends_with(b"1 12\n"));
    for length in 0..whole.len() {
        disk.replace(path, &whole[..length]).unwrap();
        let (log, _) = reopen(&disk, LogConfig::default(), Shutdown::Unclean, 0);
        assert_eq!(epochs_of(&log), expected, "{length}");
    }
}

#[test]
fn a_torn_header_changes_no_epoch_of_the_batches_before_it() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, LogConfig::default());
    [0, 2, 4].into_iter().for_each(|epoch| append_in(&mut log, epoch));
    sync(&mut log);
    let segment = std::path::Path::new("/data/t-0/00000000000000000000.log");
    let mut bytes = disk.read(segment).unwrap();
    let last = bytes.len() / 3 * 2;
    bytes[last..last + 8].fill(0);
    disk.replace(segment, &bytes).unwrap();
    disk.replace(EPOCHS.as_ref(), b"").unwrap();
    let (log, _) = reopen(&disk, LogConfig::default(), Shutdown::Unclean, 0);
    assert_eq!(epochs_of(&log), [0, 2].map(|epoch| Some(LeaderEpoch(epoch))));
}

#[test]
fn a_corrupt_offset_in_a_flushed_segment_hides_no_later_epoch() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    (0..20).for_each(|offset| append_in(&mut log, offset / 5));
    sync(&mut log);
    let expected = epochs_of(&log);
    let segment = std::path::Path::new("/data/t-0/00000000000000000000.log");
    let mut bytes = disk.read(segment).unwrap();
    bytes[batch(&["x"]).len() + 7] |= 0x40;
    disk.replace(segment, &bytes).unwrap();
    disk.replace(EPOCHS.as_ref(), b"").unwrap();
    let (log, _) = reopen(&disk, small(), Shutdown::Clean, 20);
    assert_eq!(epochs_of(&log), expected);
}
