//! Cuts that are announced, and what else says where the log ends.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;

use model::{Offset, ProducerId, TopicPartition};

use super::support::*;
use crate::checkpoint::OffsetMap;
use crate::log::*;
use crate::log_dir::LogDir;
use disk::{Disk, SimDisk, SimFaults};

fn open(disk: &SimDisk) -> LogDir {
    LogDir::open(Arc::new(disk.clone()), Path::new("/data")).unwrap()
}

/// A log of so many records, one a batch.
fn filled(disk: &SimDisk, count: usize) -> Log {
    let mut log = create(disk, small());
    fill(&mut log, count, "old");
    log
}

fn fill(log: &mut Log, count: usize, value: &str) {
    for _ in 0..count {
        append(log, &batch(&[value]));
    }
}

#[test]
fn a_cut_that_was_given_up_holds_back_no_checkpoint() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = filled(&disk, 10);
    assert!(log.set_log_start_offset(Offset(8)));
    sync(&mut log);
    let ticket = dir.begin_cut(None, || log.announce_cut(Offset(3))).unwrap();
    assert_eq!(
        (log.flushed_offset(), log.start_to_note()),
        (Offset(3), Offset(3))
    );
    drop(ticket);
    fill(&mut log, 10, "new");
    sync(&mut log);
    assert_eq!(
        (log.flushed_offset(), log.start_to_note()),
        (Offset(20), Offset(8))
    );
}

#[test]
fn what_is_about_to_be_cut_is_given_to_no_journal() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = filled(&disk, 9);
    assert!(log.dirty().unwrap().tail().is_some());
    let ticket = dir
        .begin_cut(None, || log.announce_cut(Offset(3)))
        .unwrap()
        .unwrap();
    // Made only now, a journal would bring it back.
    assert!(log.dirty().unwrap().tail().is_none());
    log.truncate(ticket, NOW).unwrap();
    assert_eq!(log.log_end_offset(), Offset(3));
}

#[test]
fn forgetting_topics_leaves_a_cut_of_what_was_compacted_as_it_is() {
    let disk = SimDisk::new(1);
    let (cut, gone) = (TopicPartition::new("t", 0), TopicPartition::new("u", 0));
    let log = RefCell::new(filled(&disk, 10));
    disk.write(
        Path::new("/data/cleaner-offset-checkpoint"),
        b"0\n2\nt 0 50\nu 0 9\n",
    )
    .unwrap();
    let dir = open(&disk);
    assert_eq!(dir.checkpoints().unwrap().compacted[&cut], Offset(50));
    // Somebody else cuts while it is found out who is gone.
    let is_cut = Cell::new(false);
    dir.forget_compacted(|partition| {
        if !is_cut.replace(true) {
            let mut log = log.borrow_mut();
            let ticket = dir.begin_cut(None, || log.announce_cut(Offset(3))).unwrap();
            log.truncate(ticket.unwrap(), NOW).unwrap();
        }
        *partition != gone
    })
    .unwrap();
    let compacted = dir.checkpoints().unwrap().compacted;
    assert_eq!(compacted, OffsetMap::from([(cut, Offset(3))]));
}

/// Offsets 0 to 4 have a batch each, 5 to 9 share one, and the log starts at 8.
fn starting_inside_a_batch(disk: &SimDisk) -> Log {
    let mut log = filled(disk, 5);
    append(&mut log, &batch(&["old"; 5]));
    assert!(log.set_log_start_offset(Offset(8)));
    log
}

/// That log loses its last batch and is appended to, and then the power goes.
fn after_a_cut_below_the_start(offset: Offset, upkeep: impl Fn(&LogDir, OffsetMap)) {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let partition = TopicPartition::new("t", 0);
    let mut log = starting_inside_a_batch(&disk);
    sync(&mut log);
    let noted = |log: &Log| OffsetMap::from([(partition.clone(), log.start_to_note())]);
    dir.write_log_start_offsets(|| noted(&log)).unwrap();
    let ticket = dir.begin_cut(None, || log.announce_cut(offset)).unwrap();
    upkeep(&dir, noted(&log));
    log.truncate(ticket.unwrap(), NOW).unwrap();
    fill(&mut log, 2, "new");
    sync(&mut log);
    drop((log, dir));
    disk.crash();
    let checkpoint = LogCheckpoint {
        recovery_point: Offset::ZERO,
        log_start_offset: open(&disk).checkpoints().unwrap().log_start_offsets[&partition],
        compacted_upto: Offset::ZERO,
        shutdown: Shutdown::Unclean,
    };
    let (log, report) = Log::open(place(&disk), checkpoint, Arc::new(small()), NOW).unwrap();
    let expected = [(5, "new".to_owned()), (6, "new".to_owned())];
    assert_eq!(contents(&log), expected, "truncated to {offset}: {report:?}");
}

#[test]
fn what_is_appended_after_a_cut_below_the_start_survives_a_crash() {
    for offset in (5..10).map(Offset) {
        after_a_cut_below_the_start(offset, |_, _| {});
        after_a_cut_below_the_start(offset, |dir, noted| {
            dir.write_log_start_offsets(|| noted).unwrap()
        });
    }
}

/// Writes the checkpoints of a log whose records are all committed, except that of its start.
fn checkpoint_end(dir: &LogDir, log: &Log) {
    let only = |offset| OffsetMap::from([(log.topic_partition().clone(), offset)]);
    dir.write_high_watermarks(|| only(log.before_cut(log.synced_offset())))
        .unwrap();
    dir.write_recovery_points(|| only(log.flushed_offset())).unwrap();
}

/// Returns the recovered log.
fn assert_crash_reports_no_loss(disk: &SimDisk, dir: LogDir, log: Log) -> Log {
    let (place, config) = (log.place.clone(), log.config.clone());
    drop((log, dir));
    disk.crash();
    let all = open(disk).checkpoints().unwrap();
    let [start, recovery_point, high_watermark] =
        [all.log_start_offsets, all.recovery_points, all.high_watermarks].map(|offsets| {
            offsets
                .get(&place.topic_partition)
                .copied()
                .unwrap_or(Offset::ZERO)
        });
    let checkpoint = LogCheckpoint {
        log_start_offset: start,
        ..checkpoint_at(recovery_point.0, Shutdown::Unclean)
    };
    let (log, report) = Log::open(place, checkpoint, config, NOW).unwrap();
    let end = log.log_end_offset();
    assert!(end >= high_watermark, "ends at {end}, below {high_watermark}");
    assert!(end >= recovery_point, "ends at {end}, below {recovery_point}");
    assert!(report.missing.is_empty(), "{report:?}");
    log
}

/// Cuts the power at each disk call of a truncation that is announced at an offset.
fn crash_at_each_step(
    prepare: impl Fn(&SimDisk) -> Log,
    offset: Offset,
    truncate: impl Fn(&mut Log, CutTicket<'_>) -> Result<(), ReadError>,
) {
    for calls in 0.. {
        let disk = SimDisk::new(calls);
        let dir = open(&disk);
        let mut log = prepare(&disk);
        sync(&mut log);
        checkpoint_end(&dir, &log);
        let ticket = dir.begin_cut(None, || log.announce_cut(offset)).unwrap();
        checkpoint_end(&dir, &log);
        disk.cut_power_after(calls);
        let is_done = truncate(&mut log, ticket.unwrap()).is_ok();
        assert_crash_reports_no_loss(&disk, dir, log);
        if is_done {
            break;
        }
    }
}

#[test]
fn a_crash_in_a_truncation_inside_a_batch_reports_no_loss() {
    for offset in (6..10).map(Offset) {
        crash_at_each_step(starting_inside_a_batch, offset, |log, ticket| {
            log.truncate(ticket, NOW)
        });
    }
}

#[test]
fn a_restart_reads_no_segment_and_keeps_deleted_records_deleted() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = starting_inside_a_batch(&disk);
    let read_before = disk.bytes_read();
    let announced = log.announce_restart(Offset(50));
    assert_eq!(disk.bytes_read(), read_before);
    dir.begin_cut(None, || announced).unwrap().unwrap();
    let starts = dir.checkpoints().unwrap().log_start_offsets;
    assert_eq!(starts[log.topic_partition()], Offset(8));
}

#[test]
fn a_crash_in_a_full_truncation_after_retention_reports_no_loss() {
    let prepare = |disk: &SimDisk| {
        let mut log = filled(disk, 10);
        assert!(log.set_log_start_offset(Offset(4)));
        log
    };
    crash_at_each_step(prepare, Offset(4), |log, ticket| {
        log.restart_at(ticket, Offset(50), NOW)
    });
}

/// Cuts the power at each disk call of a restart at the log end offset, and checks the recovered log.
fn crash_in_restart_at_end(prepare: impl Fn(&SimDisk) -> Log, check: impl Fn(&Log)) {
    for (is_rolled, is_checkpointed) in [(false, false), (false, true), (true, false), (true, true)] {
        for calls in 0.. {
            let disk = SimDisk::new(calls);
            let dir = open(&disk);
            let mut log = prepare(&disk);
            let end = log.log_end_offset();
            if is_rolled {
                log.roll_to(end, NOW).unwrap();
            }
            sync(&mut log);
            if is_checkpointed {
                checkpoint_end(&dir, &log);
            }
            let state = match log.log_start_offset() == end {
                true => Some(log.end_without_transactions().unwrap()),
                false => None,
            };
            let ticket = dir.begin_cut(None, || log.announce_restart(end));
            let ticket = ticket.unwrap().unwrap();
            disk.cut_power_after(calls);
            let restarted = match state {
                Some(state) => log.resume_at(ticket, &state, NOW),
                None => log.restart_at(ticket, end, NOW),
            };
            let mut log = assert_crash_reports_no_loss(&disk, dir, log);
            assert_eq!(log.log_end_offset(), end, "after {calls} calls");
            assert_eq!(contents(&log).len() as i64, end.0 - log.log_start_offset().0);
            check(&log);
            if restarted.is_ok() {
                assert_eq!((log.log_start_offset(), log.segment_count()), (end, 1));
                assert!(log.open_transactions().is_empty());
                assert_eq!(append(&mut log, &batch(&["new"])).last_offset, end);
                break;
            }
        }
    }
}

/// Several segments. Producer 2 wrote the first batch, and producer 1 has an open transaction in the last.
fn ending_in_a_transaction(disk: &SimDisk, start: i64) -> Log {
    let mut log = create(disk, small());
    append(&mut log, &produced(2, 0, 0, &["first"]));
    fill(&mut log, 98, "old");
    append(&mut log, &transactional(1, 0, &["open"]));
    assert!(log.segment_count() > 2 && log.set_log_start_offset(Offset(start)));
    log
}

#[test]
fn a_crash_in_a_restart_at_the_end_reuses_no_offset() {
    // Its producers may be forgotten only with the last uncommitted record, which makes a follower repeat the restart.
    crash_in_restart_at_end(
        |disk| ending_in_a_transaction(disk, 4),
        |log| {
            let has_records = !contents(log).is_empty();
            assert_eq!(log.knows_sequence(ProducerId(1)), has_records);
            assert_eq!(log.latest_epoch().is_some(), has_records);
        },
    );
}

#[test]
fn a_crash_in_a_restart_after_committed_records_keeps_their_sequences() {
    crash_in_restart_at_end(
        |disk| ending_in_a_transaction(disk, 100),
        |log| assert!(log.knows_sequence(ProducerId(1)) && log.knows_sequence(ProducerId(2))),
    );
}

#[test]
fn a_restart_at_the_end_frees_space_before_it_needs_any() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = ending_in_a_transaction(&disk, 100);
    log.roll_to(Offset(100), NOW).unwrap();
    let state = log.end_without_transactions().unwrap();
    let ticket = dir.begin_cut(None, || log.announce_restart(Offset(100)));
    let ticket = ticket.unwrap().unwrap();
    disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    assert!(log.resume_at(ticket, &state, NOW).is_err());
    assert_eq!(files(&disk).iter().filter(|it| it.ends_with(".log")).count(), 1);
    disk.set_faults(SimFaults::default());
    assert!(log.finish_full_truncation().unwrap());
    assert_eq!((log.log_start_offset(), log.segment_count()), (Offset(100), 1));
    assert!(log.knows_sequence(ProducerId(1)) && log.open_transactions().is_empty());
}

#[test]
fn a_restart_at_the_end_keeps_the_checkpoint_that_excuses_compacted_gaps() {
    for (offset, expected) in [(100, 90), (99, 4), (101, 4)] {
        let disk = SimDisk::new(1);
        let dir = open(&disk);
        let mut log = ending_in_a_transaction(&disk, 4);
        dir.note_compacted(log.topic_partition(), Offset(90)).unwrap();
        let ticket = dir.begin_cut(None, || log.announce_restart(Offset(offset)));
        ticket.unwrap().unwrap();
        assert_eq!(dir.compacted_upto(log.topic_partition()), Some(Offset(expected)));
    }
}

#[test]
fn a_crash_in_a_truncation_below_the_local_segments_reports_no_loss() {
    for remote_start in [0, 10] {
        let prepare = |disk: &SimDisk| {
            let tier = Some(crate::TierConfig::default());
            let mut log = create(disk, crate::LogConfig { tier, ..small() });
            let remote = RemoteState {
                log_start_offset: Offset(remote_start),
                offset: Offset(100),
                ..RemoteState::default()
            };
            log.truncate_fully_and_resume(remote, NOW).unwrap();
            fill(&mut log, 10, "old");
            log
        };
        crash_at_each_step(prepare, Offset(50), |log, ticket| {
            log.truncate(ticket, NOW)?;
            assert_eq!(log.log_end_offset(), Offset(50));
            Ok(())
        });
    }
}

#[test]
fn a_checkpoint_during_a_full_truncation_on_a_full_disk_reports_no_loss() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = filled(&disk, 10);
    let ticket = dir.begin_cut(None, || log.announce_cut(Offset::ZERO)).unwrap();
    disk.set_faults(SimFaults {
        capacity: 0,
        ..SimFaults::default()
    });
    assert!(log.restart_at(ticket.unwrap(), Offset(50), NOW).is_err());
    disk.set_faults(SimFaults::default());
    checkpoint_end(&dir, &log);
    assert_crash_reports_no_loss(&disk, dir, log);
}

#[test]
fn retention_waits_for_an_announced_truncation() {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let mut log = filled(&disk, 100);
    let ticket = dir.begin_cut(None, || log.announce_cut(Offset(3))).unwrap();
    assert!(log.set_log_start_offset(Offset(99)));
    assert_eq!(log.delete_old_segments(NOW, Offset(100)).unwrap(), 0);
    drop(ticket);
    assert!(log.delete_old_segments(NOW, Offset(100)).unwrap() > 0);
}
