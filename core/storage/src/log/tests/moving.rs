//! A log that moves to another directory while it is used, and what a start makes of each moment of that.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;

use model::{LeaderEpoch, Offset, TopicPartition, Uuid};
use wire::records::ControlRecordType;

use super::support::*;
use crate::log::*;
use crate::log_dir::*;
use disk::{Disk, SimDisk};

const TOPIC_ID: Uuid = Uuid([7; 16]);
const START: Offset = Offset(13);

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

fn dirs(disk: &SimDisk) -> [LogDir; 2] {
    ["/data", "/other"].map(|path| LogDir::open(Arc::new(disk.clone()), Path::new(path)).unwrap())
}

/// Several segments, with a producer and a transaction that was aborted.
fn filled(disk: &SimDisk) -> Log {
    let mut log = create(disk, small());
    for sequence in 0..30 {
        append(&mut log, &produced(1, 0, sequence, &["a value of some length"]));
    }
    append(&mut log, &transactional(2, 0, &["aborted"]));
    append_marker(&mut log, &marker(2, ControlRecordType::Abort));
    log.set_log_start_offset(START);
    sync(&mut log);
    disk.replace(&log.dir().join(COUNTED_EARLY), b"").unwrap();
    log
}

fn arrival(log: &Log) -> Arrival {
    Arrival {
        recovery_point: log.log_end_offset(),
        log_start_offset: log.log_start_offset(),
        high_watermark: log.log_end_offset(),
        compacted_upto: Offset::ZERO,
    }
}

/// Appends a record, and notes it once it is durable.
fn acknowledge(log: &mut Log, acknowledged: &mut Vec<(i64, String)>) -> Result<(), Box<dyn Error>> {
    let value = format!("record {}", acknowledged.len());
    let appended = log.append_as_leader(&batch(&[&value]), Origin::Client, EPOCH, NOW)?;
    let unsynced = log.dirty().ok_or("offline")?;
    unsynced.sync()?;
    log.mark_synced(&unsynced);
    acknowledged.push((appended.first_offset.0, value));
    Ok(())
}

/// A whole move; `meanwhile` is called after each step of the copy, and once when the log has moved.
fn move_log(
    log: &mut Log,
    [source, target]: &[LogDir; 2],
    mut meanwhile: impl FnMut(&mut Log) -> Result<(), Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let future = target.make_future(&partition(), TOPIC_ID, Uuid([9; 16]))?;
    let mut copy = LogCopy::begin(target, &future, TOPIC_ID)?;
    loop {
        let step = copy.step(&log.to_copy().ok_or("offline")?, 600)?;
        meanwhile(log)?;
        if step.is_caught_up {
            break;
        }
    }
    let held = log.to_copy().ok_or("offline")?;
    let whole = copy.finish(&held)?;
    assert_eq!(
        (copy.size(), copy.end_offset(&held)),
        (log.size(), log.log_end_offset())
    );
    target.note_arrival(&partition(), arrival(log))?;
    let mut switch = Switch::new(source, target, &future);
    switch.advance()?;
    log.move_to(whole);
    meanwhile(log)?;
    Ok(source.remove_folder(&switch.release_source()?)?)
}

fn settle(dirs: &[&LogDir], assigned: Option<usize>) -> Vec<FutureFate> {
    let assigned = Assigned {
        topic_id: TOPIC_ID,
        dir: assigned,
    };
    let found = settle_moves(dirs, 2, |_| Some(assigned));
    found.into_iter().map(|found| found.fate).collect()
}

fn kinds(dir: &LogDir) -> Vec<FolderKind> {
    let folders = dir.partition_folders().unwrap().into_iter();
    let kinds = folders.map(|folder| folder.kind);
    kinds.filter(|kind| *kind != FolderKind::Deleted).collect()
}

fn open_in(dir: &LogDir, shutdown: Shutdown) -> Log {
    let checkpoints = dir.checkpoints().unwrap();
    let of = |offsets: &crate::OffsetMap| offsets.get(&partition()).copied().unwrap_or(Offset::ZERO);
    let checkpoint = LogCheckpoint {
        recovery_point: of(&checkpoints.recovery_points),
        log_start_offset: of(&checkpoints.log_start_offsets),
        compacted_upto: of(&checkpoints.compacted),
        shutdown,
    };
    let place = LogPlace {
        disk: Arc::clone(dir.disk()),
        dir: dir.partition_path(&partition()),
        topic_partition: partition(),
    };
    let (log, report) = Log::open(place, checkpoint, Arc::new(small()), NOW).unwrap();
    assert_eq!(report.missing, [""; 0]);
    log
}

#[test]
fn wherever_the_power_goes_one_folder_is_the_log_and_has_all_that_was_acknowledged() {
    let (mut promoted, mut resumed) = (0, 0);
    for calls in 0.. {
        let mut is_done = false;
        for seed in 0..3 {
            let disk = SimDisk::new(calls * 3 + seed);
            let before = dirs(&disk);
            let mut log = filled(&disk);
            let starts = || [(partition(), START)].into();
            before[0].write_log_start_offsets(starts).unwrap();
            let mut acknowledged = contents(&log);
            disk.cut_power_after(calls);
            is_done = move_log(&mut log, &before, |log| acknowledge(log, &mut acknowledged)).is_ok();
            drop((log, before));
            if seed == 0 {
                // Killed, and the power goes while the next start tidies up.
                disk.restart();
                disk.cut_power_after(u64::MAX);
                let [source, target] = dirs(&disk);
                disk.cut_power_after(calls % 7);
                settle(&[&source, &target], Some(1));
            }
            disk.crash();
            let [source, target] = dirs(&disk);
            // Whatever the controller believes by then.
            let fates = settle(&[&source, &target], Some(usize::from(seed != 1)));
            promoted += usize::from(matches!(fates[..], [FutureFate::Promoted]));
            resumed += usize::from(matches!(fates[..], [FutureFate::Resumes]));
            let home = match (&kinds(&source)[..], &kinds(&target)[..]) {
                ([FolderKind::Live], [] | [FolderKind::Future]) if !is_done => &source,
                ([], [FolderKind::Live]) => &target,
                other => panic!("after {calls} calls: {other:?}"),
            };
            let mut log = open_in(home, Shutdown::Unclean);
            assert!(contents(&log).starts_with(&acknowledged), "after {calls} calls");
            assert_eq!(log.aborted_transactions(START, Offset(32)).unwrap().len(), 1);
            assert_eq!(
                (log.topic_id(), log.latest_epoch()),
                (Some(TOPIC_ID), Some(EPOCH))
            );
            assert!(append(&mut log, &produced(1, 0, 29, &["a value of some length"])).duplicate);
            assert!(disk.exists(&log.dir().join(COUNTED_EARLY)).unwrap());
        }
        if is_done {
            break;
        }
    }
    assert!(promoted > 0 && resumed > 50, "{promoted}, {resumed}");
}

#[test]
fn what_is_cut_or_deleted_during_a_move_is_not_in_the_copy() {
    let disk = SimDisk::new(1);
    let (both, mut log) = (dirs(&disk), filled(&disk));
    let (mut steps, mut expected) = (0, Vec::new());
    let changes = |log: &mut Log| {
        steps += 1;
        if steps == 5 {
            // Into a segment that was copied, which then grows to what it was.
            log.truncate_to(Offset(15), NOW)?;
            for _ in 0..20 {
                let other = produced(
                    3,
                    0,
                    i32::try_from(log.log_end_offset().0 - 15)?,
                    &["another value, as long"],
                );
                log.append_as_leader(&other, Origin::Client, LeaderEpoch(4), NOW)?;
            }
            assert_eq!(log.delete_old_segments(NOW, Offset(35))?, 1);
        }
        if log.dir().starts_with("/data") {
            expected = contents(log);
        }
        Ok(())
    };
    move_log(&mut log, &both, changes).unwrap();
    assert!(steps > 5 && expected.len() == 22);
    assert_eq!(
        (log.dir(), contents(&log)),
        (Path::new("/other/t-0"), expected.clone())
    );
    assert_eq!(log.synced_offset(), Offset(35));
    let producers = log.active_producers();
    drop((log, both));
    disk.crash();
    let [source, target] = dirs(&disk);
    let log = open_in(&target, Shutdown::Unclean);
    assert_eq!((contents(&log), log.active_producers()), (expected, producers));
    assert_eq!(log.epoch_of(Offset(15)), Some(LeaderEpoch(4)));
    assert!(
        !disk
            .exists(Path::new("/other/t-0/00000000000000000000.log"))
            .unwrap()
    );
    assert_eq!(kinds(&source), []);
}

#[test]
fn a_log_that_has_moved_rolls_is_closed_and_believes_no_sync_from_before() {
    let disk = SimDisk::new(2);
    let (both, mut log) = (dirs(&disk), filled(&disk));
    append(&mut log, &batch(&["not synced"]));
    let late = log.dirty().unwrap();
    move_log(&mut log, &both, |_| Ok(())).unwrap();
    log.begin_epoch(LeaderEpoch(8));
    log.mark_synced(&late);
    assert!(log.dirty().is_some());
    for _ in 0..30 {
        let batch = batch(&["later"]);
        (log.append_as_leader(&batch, Origin::Client, LeaderEpoch(8), NOW)).unwrap();
    }
    let expected = contents(&log);
    log.close().unwrap();
    drop(both);
    disk.crash();
    let log = open_in(&dirs(&disk)[1], Shutdown::Clean);
    assert_eq!(contents(&log), expected);
    assert_eq!(log.epoch_of(Offset(33)), Some(LeaderEpoch(8)));
    assert_eq!(log.aborted_transactions(START, Offset(32)).unwrap().len(), 1);
}

#[test]
fn a_copy_that_is_not_known_to_be_whole_never_becomes_the_log() {
    // The note of the copy, where the controller believes the replica, and whether the copy is the log then.
    for (note, assigned, is_whole) in [(Some(""), 1, false), (None, 0, false), (None, 1, true)] {
        let disk = SimDisk::new(3);
        let ([source, target], log) = (dirs(&disk), filled(&disk));
        let future = target.make_future(&partition(), TOPIC_ID, Uuid([9; 16])).unwrap();
        let mut copy = LogCopy::begin(&target, &future, TOPIC_ID).unwrap();
        copy.finish(&log.to_copy().unwrap()).unwrap();
        if note.is_none() {
            // As Apache Kafka leaves one.
            disk.remove_file(&future.path.join("gracchus-move")).unwrap();
        }
        let both = [&source, &target];
        assert!(matches!(settle(&both, Some(assigned))[..], [FutureFate::Resumes]));
        assert!(matches!(settle(&[&target], Some(0))[..], [FutureFate::Undecided]));
        source.remove_folder(log.dir()).unwrap();
        match &settle(&both, Some(assigned))[..] {
            [FutureFate::Promoted] if is_whole => {
                let log = open_in(&target, Shutdown::Clean);
                assert_eq!(log.log_end_offset(), Offset(32));
            }
            [FutureFate::SetAside(_)] if !is_whole => assert_eq!(kinds(&target), [FolderKind::Stray]),
            other => panic!("{note:?}, {assigned}: {other:?}"),
        }
    }
}

#[test]
fn a_replica_left_with_an_incomplete_future_log_is_noted_as_lacking_wherever_the_power_fails() {
    for (calls, has_segments) in (0..40).flat_map(|calls| [(calls, true), (calls, false)]) {
        let disk = SimDisk::new(calls);
        let ([source, target], log) = (dirs(&disk), filled(&disk));
        let future = target.make_future(&partition(), TOPIC_ID, Uuid([9; 16])).unwrap();
        let mut copy = LogCopy::begin(&target, &future, TOPIC_ID).unwrap();
        if has_segments {
            copy.finish(&log.to_copy().unwrap()).unwrap();
        }
        source.remove_folder(log.dir()).unwrap();
        source.sync_names().unwrap();
        disk.cut_power_after(calls);
        settle(&[&source, &target], Some(1));
        drop((log, copy, source, target));
        disk.crash();
        let [source, target] = dirs(&disk);
        settle(&[&source, &target], Some(1));
        assert_eq!(target.lacking().unwrap(), [(TOPIC_ID, 0)], "after {calls} calls");
    }
}

#[test]
fn the_copy_of_a_topic_that_is_gone_is_discarded_and_a_long_name_has_none() {
    let disk = SimDisk::new(4);
    let ([source, target], _log) = (dirs(&disk), filled(&disk));
    target
        .make_future(&partition(), Uuid([8; 16]), Uuid([9; 16]))
        .unwrap();
    assert!(matches!(
        settle(&[&source, &target], Some(0))[..],
        [FutureFate::Discarded]
    ));
    assert_eq!(kinds(&target), []);
    let fits = |length: usize| can_have_future(&TopicPartition::new("x".repeat(length), 0));
    assert!(fits(213) && !fits(214));
}
