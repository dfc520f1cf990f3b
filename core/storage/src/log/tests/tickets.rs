//! Cuts that are announced, and what else says where the log ends.

use std::cell::{Cell, RefCell};
use std::path::Path;
use std::sync::Arc;

use model::{Offset, TopicPartition};

use super::support::*;
use crate::checkpoint::OffsetMap;
use crate::log::*;
use crate::log_dir::LogDir;
use disk::{Disk, SimDisk};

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

/// A log that began at 8 is cut at 5 and appended to, and then the power goes.
fn after_a_cut_below_the_start(upkeep: impl Fn(&LogDir, OffsetMap)) {
    let disk = SimDisk::new(1);
    let dir = open(&disk);
    let partition = TopicPartition::new("t", 0);
    let mut log = filled(&disk, 10);
    assert!(log.set_log_start_offset(Offset(8)));
    sync(&mut log);
    let noted = |log: &Log| OffsetMap::from([(partition.clone(), log.start_to_note())]);
    dir.write_log_start_offsets(|| noted(&log)).unwrap();
    let ticket = dir.begin_cut(None, || log.announce_cut(Offset(5))).unwrap();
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
    assert_eq!(contents(&log), expected, "{report:?}");
}

#[test]
fn what_is_appended_after_a_cut_below_the_start_survives_a_crash() {
    after_a_cut_below_the_start(|_, _| {});
    after_a_cut_below_the_start(|dir, noted| dir.write_log_start_offsets(|| noted).unwrap());
}
