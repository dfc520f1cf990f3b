//! Logs of which the journal of the directory has more, or had.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{Offset, TopicPartition, Uuid};
use wire::records::batches;

use super::support::*;
use crate::journal::{Journal, JournalContent, JournalKey, Replayed};
use crate::log::*;
use disk::{Disk, SimDisk};

const DIR: &str = "/data";

fn key() -> JournalKey {
    JournalKey {
        topic_id: Uuid([7; 16]),
        topic_partition: TopicPartition::new("t", 0),
    }
}

fn journal(disk: &SimDisk) -> Journal {
    Journal::create(disk, Path::new(DIR), 1 << 20, 1).unwrap()
}

fn write_to(journal: &mut Journal, log: &mut Log) {
    let tail = log.dirty().unwrap().tail().unwrap().clone();
    journal.write(&[(key(), tail.clone())]).unwrap();
    log.mark_journaled(&tail);
}

fn replayed(
    disk: &SimDisk,
    config: LogConfig,
    compacted_upto: i64,
    shutdown: Shutdown,
) -> (Log, RecoveryReport) {
    let content = JournalContent::read(disk, Path::new(DIR)).unwrap();
    let checkpoint = LogCheckpoint {
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        compacted_upto: Offset(compacted_upto),
        shutdown,
    };
    Log::open_replaying(
        place(disk),
        checkpoint,
        Arc::new(config),
        &content.rows(&key()),
        NOW,
    )
    .unwrap()
}

#[test]
fn what_was_kept_of_a_log_mends_it_though_the_directory_ended_cleanly_since() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, LogConfig::default());
    let mut journal = journal(&disk);
    append(&mut log, &batch(&["one"]));
    sync(&mut log);
    append(&mut log, &batch(&[&"x".repeat(10_000)]));
    write_to(&mut journal, &mut log);
    assert_eq!(log.synced_offset(), Offset(2), "it was acknowledged");
    let before = contents(&log);
    drop(log);
    // The power went: the length of the file was on the disk, its last page was not.
    let path = Path::new("/data/t-0/00000000000000000000.log");
    let mut bytes = disk.read(path).unwrap();
    let length = bytes.len();
    bytes[length - 4000..].fill(0);
    disk.write(path, &bytes).unwrap().sync_data().unwrap();
    // The first start could not open the log, and kept what the journal has.
    let content = JournalContent::read(&disk, Path::new(DIR)).unwrap();
    content
        .finish(&disk, Path::new(DIR), &[key()].into(), Replayed::Whole)
        .unwrap();
    let (log, report) = replayed(&disk, LogConfig::default(), 0, Shutdown::Clean);
    assert!(contents(&log) == before, "{report:?}");
}

#[test]
fn what_compaction_has_left_out_is_no_loss_whatever_the_journal_had_of_it() {
    // At which ends something was written to the journal, and at which the files were synced.
    let cases: [(&[i64], &[i64]); 4] = [
        (&[], &[]),
        (&[5, 10, 15, 20, 25, 30, 35, 40, 45, 50, 55, 60], &[]),
        (&[5, 58], &[50]),
        (&[5, 19, 60], &[10]),
    ];
    for (journaled, synced) in cases {
        let disk = SimDisk::new(1);
        let mut log = create(&disk, small());
        let mut journal = journal(&disk);
        for end in 1..=60 {
            append(&mut log, &batch(&["value"]));
            if journaled.contains(&end) {
                write_to(&mut journal, &mut log);
            }
            if synced.contains(&end) {
                sync(&mut log);
            }
        }
        sync(&mut log);
        let bases: Vec<i64> = files(&disk)
            .iter()
            .filter_map(|name| name.strip_suffix(".log")?.parse().ok())
            .collect();
        assert!(bases.len() > 3);
        // Nothing of the second segment is left.
        let second = format!("{:020}", bases[1]);
        for name in files(&disk).iter().filter(|name| name.starts_with(&second)) {
            if !name.ends_with("snapshot") {
                disk.remove_file(&PathBuf::from("/data/t-0").join(name)).unwrap();
            }
        }
        disk.sync_dir(Path::new("/data/t-0")).unwrap();
        drop(log);
        disk.crash();
        let (log, report) = replayed(&disk, small(), bases[bases.len() - 1], Shutdown::Unclean);
        assert_eq!(log.log_end_offset(), Offset(60), "{journaled:?}: {report:?}");
        assert_eq!(report.journal_fault, None, "{journaled:?}");
        assert_eq!(report.removed_segments, 0, "{journaled:?}");
    }
}

#[test]
fn records_behind_what_compaction_has_left_out_come_back_from_the_journal() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, LogConfig::default());
    let mut journal = journal(&disk);
    append(&mut log, &batch(&["old"]));
    append(&mut log, &batch(&["old"]));
    write_to(&mut journal, &mut log);
    sync(&mut log);
    log.roll_to(Offset(2), NOW).unwrap();
    sync(&mut log);
    append(&mut log, &batch(&["new"]));
    write_to(&mut journal, &mut log);
    drop(log);
    // Compaction has left the second record out, and the power what was appended last.
    let path = PathBuf::from("/data/t-0/00000000000000000000.log");
    let bytes = disk.read(&path).unwrap();
    disk.write(&path, &bytes[..bytes.len() / 2])
        .unwrap()
        .sync_data()
        .unwrap();
    disk.write(Path::new("/data/t-0/00000000000000000002.log"), b"")
        .unwrap()
        .sync_data()
        .unwrap();
    let (log, report) = replayed(&disk, LogConfig::default(), 2, Shutdown::Unclean);
    assert_eq!(report.journal_fault, None);
    assert_eq!(contents(&log), [(0, "old".to_owned()), (2, "new".to_owned())]);
}

#[test]
fn a_crash_right_after_a_cleaning_finds_in_the_journal_what_is_gone_from_the_log() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, LogConfig::default());
    let mut journal = journal(&disk);
    append(&mut log, &batch(&["superseded"]));
    write_to(&mut journal, &mut log);
    append(&mut log, &batch(&["newer"]));
    sync(&mut log);
    append(&mut log, &batch(&["newest"]));
    write_to(&mut journal, &mut log);
    drop(log);
    let path = PathBuf::from("/data/t-0/00000000000000000000.log");
    let bytes = disk.read(&path).unwrap();
    let batches: Vec<_> = batches(&bytes.into())
        .map(|it| it.unwrap().bytes().clone())
        .collect();
    disk.write(&path, &batches[1]).unwrap().sync_data().unwrap();
    let (log, report) = replayed(&disk, LogConfig::default(), 0, Shutdown::Unclean);
    assert_eq!(report.journal_fault, None);
    assert_eq!(
        contents(&log),
        [(1, "newer".to_owned()), (2, "newest".to_owned())]
    );
}

#[test]
fn no_journal_is_given_what_follows_segments_that_left_before_they_were_durable() {
    let disk = SimDisk::new(1);
    let mut log = create(
        &disk,
        LogConfig {
            retention_bytes: Some(1),
            ..LogConfig::default()
        },
    );
    append(&mut log, &batch(&["durable"]));
    sync(&mut log);
    append(&mut log, &batch(&["cached"]));
    log.roll_to(Offset(2), NOW).unwrap();
    append(&mut log, &batch(&["stays"]));
    assert!(log.dirty().unwrap().tail().is_some());
    assert_eq!(log.delete_old_segments(NOW, Offset(3)).unwrap(), 1);
    assert!(log.dirty().unwrap().tail().is_none());
}

#[test]
fn copies_come_back_from_the_journal_behind_gaps_of_any_width() {
    let offsets = [7, 9, 1 << 40, (1 << 40) + 5, 1 << 50];
    for seed in 0..40 {
        let disk = SimDisk::new(seed);
        let mut log = create(&disk, small());
        log.begin_epoch(EPOCH);
        sync(&mut log);
        let mut journal = journal(&disk);
        for offset in offsets {
            let copy = with(
                wire::records::BatchBuilder::new().with_base_offset(Offset(offset)),
                &["a"],
            );
            let judged = JudgedBatches::judge_copies(&copy, log.config(), log.log_end_offset(), NOW);
            log.append_judged(&judged.unwrap(), EPOCH).unwrap();
            write_to(&mut journal, &mut log);
        }
        disk.crash();
        disk.restart();
        let (log, report) = replayed(&disk, small(), 0, Shutdown::Unclean);
        assert_eq!(report.journal_fault, None);
        assert_eq!(contents(&log), offsets.map(|offset| (offset, "a".to_owned())));
    }
}

#[test]
fn nothing_is_journaled_behind_a_gap_at_the_end_of_the_files() {
    let (disk, mut config) = (SimDisk::new(1), LogConfig::default());
    config.cleanup.compact = true;
    let mut log = create(&disk, config);
    let is_journaled = |log: &mut Log, offset| {
        let builder = wire::records::BatchBuilder::new().with_base_offset(Offset(offset));
        log.append_as_follower(&with(builder, &["a"]), NOW).unwrap();
        log.dirty().unwrap().tail().is_some()
    };
    assert!(is_journaled(&mut log, 0) && is_journaled(&mut log, 5));
    log.truncate_to(Offset(5), NOW).unwrap();
    sync(&mut log);
    // Recovery would end at 1, and not replay from 5.
    assert!(!is_journaled(&mut log, 5));
    sync(&mut log);
    assert!(is_journaled(&mut log, 6));
}
