//! What somebody did to the files of a log while nobody had it open: each is told of in words, whatever becomes of it.

use std::path::Path;

use model::Offset;

use super::support::*;
use crate::log::*;
use disk::{Disk, SimDisk};

/// A log of several segments that was closed in order, and the names of its segments.
fn closed(disk: &SimDisk) -> Vec<String> {
    let mut log = create(disk, small());
    for n in 0..40 {
        append(&mut log, &batch(&[&format!("value {n} 0123456789")]));
    }
    sync(&mut log);
    log.close().unwrap();
    let mut names = files(disk);
    names.retain(|name| name.ends_with(".log"));
    assert!(names.len() > 3);
    names
}

fn open_from(disk: &SimDisk, log_start_offset: i64) -> (Log, RecoveryReport) {
    let checkpoint = LogCheckpoint {
        recovery_point: Offset(40),
        log_start_offset: Offset(log_start_offset),
        compacted_upto: Offset::ZERO,
        shutdown: Shutdown::Clean,
    };
    Log::open(place(disk), checkpoint, small().into(), NOW).unwrap()
}

#[test]
fn records_that_a_checkpoint_makes_vanish_are_told_of() {
    let disk = SimDisk::new(1);
    closed(&disk);
    let (log, report) = open_from(&disk, 99_999);
    assert_eq!(log.log_end_offset(), Offset(99_999));
    assert_eq!(
        report.first_fault.unwrap(),
        "the checkpointed log start offset 99999 is past the log end offset; deleted offsets 0 to 40"
    );
    drop(log);
    // Once is enough: nothing is removed the next time.
    disk.restart();
    let (_, report) = open_from(&disk, 99_999);
    assert_eq!(report.first_fault, None);
}

#[test]
fn records_that_are_missing_between_sound_segments_are_told_of_and_the_others_served() {
    type Damage = fn(&SimDisk, [&Path; 3]);
    let damages: [(Damage, &[usize]); 5] = [
        (|disk, [_, second, _]| disk.remove_file(second).unwrap(), &[1]),
        (|disk, [first, ..]| disk.remove_file(first).unwrap(), &[0]),
        (
            |disk, [_, second, _]| drop(disk.write(second, b"").unwrap()),
            &[1],
        ),
        (
            |disk, [_, second, _]| {
                let content = disk.read(second).unwrap();
                disk.write(second, &content[..content.len() / 2]).unwrap();
            },
            &[1],
        ),
        (
            |disk, [first, second, _]| {
                let contents = [first, second].map(|path| disk.read(path).unwrap());
                disk.write(first, &contents[1]).unwrap();
                disk.write(second, &contents[0]).unwrap();
            },
            &[0, 1],
        ),
    ];
    for (number, (damage, lost)) in damages.into_iter().enumerate() {
        let disk = SimDisk::new(1);
        let names = closed(&disk);
        let paths = [0, 1, 2].map(|index| Path::new("/data/t-0").join(&names[index]));
        damage(&disk, [&paths[0], &paths[1], &paths[2]]);
        let (log, report) = open_from(&disk, 0);
        assert_eq!(report.missing.len(), lost.len(), "{number}: {report:?}");
        let base: i64 = names[2][..20].parse().unwrap();
        assert_eq!(log.log_end_offset(), Offset(40));
        assert_eq!(records(&log, Offset(base)).len() as i64, 40 - base, "{number}");
    }
}

#[test]
fn a_segment_that_is_missing_below_what_recovery_reads_is_told_of() {
    let disk = SimDisk::new(1);
    let names = closed(&disk);
    disk.remove_file(&Path::new("/data/t-0").join(&names[1])).unwrap();
    let (log, report) = reopen(&disk, small(), Shutdown::Unclean, 40);
    assert_eq!((log.log_end_offset(), report.missing.len()), (Offset(40), 1));
}

#[test]
fn the_placeholder_of_a_missing_first_segment_does_not_end_a_later_recovery() {
    let disk = SimDisk::new(1);
    let names = closed(&disk);
    disk.remove_file(&Path::new("/data/t-0").join(&names[0])).unwrap();
    for (recovery_point, compacted_upto) in [(40, 0), (40, 30), (40, 0), (0, 0)] {
        let inspected = Inspected {
            topic_id: None,
            is_synced: false,
            is_replicated: true,
        };
        let known = Known {
            whole_bytes: 0,
            journal: &Default::default(),
            committed: Offset(40),
        };
        let checkpoint = LogCheckpoint {
            compacted_upto: Offset(compacted_upto),
            ..checkpoint_at(recovery_point, Shutdown::Unclean)
        };
        let (log, report) =
            Log::open_inspected(place(&disk), inspected, checkpoint, small().into(), known, NOW).unwrap();
        assert_eq!(
            report.missing.len(),
            usize::from(recovery_point > 0),
            "{report:?}"
        );
        assert_eq!(
            (log.log_start_offset() == Offset::ZERO, log.log_end_offset()),
            (recovery_point > 0, Offset(40))
        );
    }
}

#[test]
fn what_retention_removed_is_not_missing() {
    let disk = SimDisk::new(1);
    closed(&disk);
    let (mut log, _) = open_from(&disk, 0);
    log.set_log_start_offset(Offset(25));
    log.delete_old_segments(NOW, Offset(40)).unwrap();
    sync(&mut log);
    log.close().unwrap();
    assert!(files(&disk)[0] != "00000000000000000000.index", "some are gone");
    let (log, report) = open_from(&disk, 25);
    assert_eq!((log.log_start_offset(), report.missing), (Offset(25), vec![]));
}

#[test]
fn a_sound_log_has_nothing_to_tell() {
    let disk = SimDisk::new(1);
    closed(&disk);
    let (log, report) = open_from(&disk, 0);
    assert_eq!((report, contents(&log).len()), (RecoveryReport::default(), 40));
}

#[test]
fn what_clients_were_told_of_is_cut_off_behind_damage_but_not_thrown_away() {
    // The checkpoint of the high watermark may be seconds old.
    for committed in [0, 40] {
        let disk = SimDisk::new(1);
        let names = closed(&disk);
        let path = |name: &str| Path::new("/data/t-0").join(name);
        let contents: Vec<_> = names.iter().map(|name| disk.read(&path(name)).unwrap()).collect();
        let mut damaged = contents[0].clone();
        let middle = damaged.len() / 2;
        damaged[middle] ^= 1;
        disk.write(&path(&names[0]), &damaged).unwrap();
        let checkpoint = checkpoint_at(0, Shutdown::Unclean);
        let known = Known {
            whole_bytes: 0,
            journal: &Default::default(),
            committed: Offset(committed),
        };
        let (log, report) = Log::open_known(place(&disk), checkpoint, small().into(), known, NOW).unwrap();
        let left = disk.read(&path(&names[0])).unwrap().len();
        let all: usize = contents.iter().map(Vec::len).sum();
        assert!(left <= middle);
        assert_eq!(
            report.truncated_bytes,
            (all - left) as u64,
            "all of it is counted"
        );
        let mut kept = files(&disk);
        kept.retain(|name| name.ends_with(".damaged"));
        assert_eq!(kept.len(), report.kept_aside);
        assert_eq!(kept.len(), names.len());
        let end = format!("{:020}.log.damaged", log.log_end_offset().0);
        assert_eq!(disk.read(&path(&end)).unwrap(), damaged[left..]);
        for (name, content) in names.iter().zip(&contents).skip(1) {
            assert_eq!(disk.read(&path(&format!("{name}.damaged"))).unwrap(), *content);
        }
        drop(log);
        // They are in nobody's way.
        disk.restart();
        let (_, report) = reopen(&disk, small(), Shutdown::Unclean, 0);
        assert_eq!((report.first_fault, report.kept_aside), (None, 0));
    }
}

#[test]
fn recovery_tells_a_damaged_batch_from_one_that_a_power_loss_has_torn() {
    let (config, value) = (LogConfig::default, "v".repeat(3_000));
    let mut torn = 0;
    for seed in 0..100 {
        let disk = SimDisk::new(seed);
        let mut log = create(&disk, config());
        append(&mut log, &batch(&[&value]));
        sync(&mut log);
        append(&mut log, &batch(&[&value]));
        disk.crash();
        let (_, report) = reopen(&disk, config(), Shutdown::Unclean, 0);
        assert_eq!(report.damaged_at, None, "seed {seed}");
        torn += usize::from(report.first_fault.is_some_and(|it| it.contains("checksum")));

        disk.restart();
        let segment = Path::new("/data/t-0/00000000000000000000.log");
        disk.flip_bit(segment, 1_000, 0).unwrap();
        let (_, report) = reopen(&disk, config(), Shutdown::Unclean, 0);
        assert_eq!(report.damaged_at, Some(Offset(0)), "seed {seed}");
    }
    assert!(torn > 0, "no crash left a wrong checksum");
}

#[test]
fn a_damaged_base_offset_is_no_torn_write_although_the_checksum_holds() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    append(&mut log, &batch(&["v"]));
    sync(&mut log);
    disk.restart();
    let segment = Path::new("/data/t-0/00000000000000000000.log");
    disk.flip_bit(segment, 2, 0).unwrap();
    let (_, report) = reopen(&disk, small(), Shutdown::Unclean, 0);
    assert_eq!(report.damaged_at, Some(Offset(0)));
}

#[test]
fn damage_is_recognized_wherever_a_batch_lies_in_its_sectors() {
    for length in 0..512 {
        let disk = SimDisk::new(1);
        let mut log = create(&disk, LogConfig::default());
        let first = batch(&[&"v".repeat(length)]);
        append(&mut log, &first);
        append(&mut log, &batch(&[&"v".repeat(200)]));
        sync(&mut log);
        disk.restart();
        let segment = Path::new("/data/t-0/00000000000000000000.log");
        disk.flip_bit(segment, first.len() as u64 + 100, 0).unwrap();
        let (_, report) = reopen(&disk, LogConfig::default(), Shutdown::Unclean, 0);
        assert_eq!(report.damaged_at, Some(Offset(1)), "{length}");
    }
}

#[test]
fn a_last_byte_that_was_alone_in_an_unwritten_sector_is_a_torn_write() {
    let disk = SimDisk::new(1);
    drop(create(&disk, LogConfig::default()));
    let mut batches = (0..512).map(|length| batch(&[&"v".repeat(length)]).to_vec());
    let mut bytes = batches.find(|it| it.len() == 513).unwrap();
    // The checksum of a batch that ends in a header's value, or is compressed.
    let checksum = wire::records::crc32c(&[&bytes[21..512], &[7]].concat());
    bytes[17..21].copy_from_slice(&checksum.to_be_bytes());
    let segment = Path::new("/data/t-0/00000000000000000000.log");
    disk.replace(segment, &bytes).unwrap();
    let (_, report) = reopen(&disk, LogConfig::default(), Shutdown::Unclean, 0);
    assert_eq!((report.truncated_bytes, report.damaged_at), (513, None));
}
