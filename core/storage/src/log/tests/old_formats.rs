//! Logs with messages of the formats 0 and 1, as Apache Kafka has written them.
//!
//! Each has 120 records, five a batch or wrapper. Record `n` is stamped `n` seconds after `NOW`, unless its format is 0.

use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use model::{LeaderEpoch, Offset, TopicPartition, Uuid};
use wire::records::entries;

use super::support::*;
use crate::journal::{Journal, JournalContent, JournalKey};
use crate::log::*;
use crate::scrub::{Check, Likeness};
use disk::{Disk, SimDisk};

const ARCHIVE: &[u8] = include_bytes!("../../../../../tests/golden/kafka-old-formats-3.9.1.tar.gz");
/// Forty records of each format, the oldest first.
const MIXED: [&str; 5] = ["old-none", "old-gzip", "old-snappy", "old-lz4", "old-segments"];
const END: Offset = Offset(120);

fn path(name: &str) -> std::path::PathBuf {
    Path::new("/data/t-0").join(name)
}

/// A disk with the files of a topic's partition that end so.
fn disk_with(topic: &str, ending: &str) -> SimDisk {
    let disk = SimDisk::new(1);
    disk.create_dir_all(&path("")).unwrap();
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(ARCHIVE));
    for file in archive.entries().unwrap() {
        let (mut file, mut content) = (file.unwrap(), Vec::new());
        file.read_to_end(&mut content).unwrap();
        let whole = file.path().unwrap().display().to_string();
        let name = whole.split_once(&format!("/{topic}-0/")).map(|(_, name)| name);
        if let Some(name) = name.filter(|name| !name.is_empty() && name.ends_with(ending)) {
            disk.write(&path(name), &content).unwrap();
        }
    }
    disk
}

fn opened(topic: &str) -> Log {
    reopen(&disk_with(topic, ""), small(), Shutdown::Clean, END.0).0
}

/// What a fetch of a few bytes is given.
fn fetch(log: &Log, from: Offset) -> Bytes {
    let read = log.read(from, 300, END, FirstBatch::Whole).unwrap();
    read.records.to_bytes().unwrap()
}

fn copy(leader: &Log, follower: &mut Log) {
    while follower.log_end_offset() < END {
        let records = fetch(leader, follower.log_end_offset());
        follower.append_as_follower(&records, NOW).unwrap();
    }
}

fn whole(log: &Log) -> Vec<Bytes> {
    let first = |offset| entries(&fetch(log, Offset(offset))).next().unwrap().unwrap();
    (0..END.0).map(|offset| first(offset).bytes().clone()).collect()
}

#[test]
fn a_time_leads_to_its_message_with_indexes_and_without() {
    for topic in MIXED {
        let recovered = reopen(&disk_with(topic, ".log"), small(), Shutdown::Unclean, 0).0;
        for log in [opened(topic), recovered] {
            for offset in 0..END.0 {
                let found = log.reader().offset_by_timestamp(NOW + offset * 1000).unwrap();
                assert_eq!(found.unwrap().offset, Offset(offset.max(40)), "{topic}");
            }
        }
    }
}

#[test]
fn retention_goes_by_the_times_of_messages() {
    let config = LogConfig {
        retention_ms: Some(1000),
        ..small()
    };
    let mut log = reopen(&disk_with("old-retained", ".log"), config, Shutdown::Unclean, 0).0;
    log.delete_old_segments(NOW + 60_000, END).unwrap();
    assert!((35..60).contains(&log.log_start_offset().0));
}

#[test]
fn a_follower_copies_messages_as_they_are_and_its_journal_brings_them_back() {
    let key = JournalKey {
        topic_id: Uuid([7; 16]),
        topic_partition: TopicPartition::new("t", 0),
    };
    for topic in MIXED {
        let (leader, disk) = (opened(topic), SimDisk::new(1));
        let mut follower = create(&disk, LogConfig::default());
        let mut journal = Journal::create(&disk, Path::new("/data"), 1 << 20, 1).unwrap();
        copy(&leader, &mut follower);
        assert_eq!(whole(&follower), whole(&leader), "{topic}");
        let tail = follower.dirty().unwrap().tail().unwrap().clone();
        journal.write(&[(key.clone(), tail)]).unwrap();
        drop(follower);
        let segment = disk.open(&path("00000000000000000000.log")).unwrap();
        segment.set_len(500).unwrap();
        let rows = JournalContent::read(&disk, Path::new("/data")).unwrap();
        let checkpoint = LogCheckpoint {
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            compacted_upto: Offset::ZERO,
            shutdown: Shutdown::Unclean,
        };
        let config = Arc::new(LogConfig::default());
        let replayed = Log::open_replaying(place(&disk), checkpoint, config, &rows.rows(&key), NOW);
        assert_eq!(whole(&replayed.unwrap().0), whole(&leader), "{topic}");
    }
}

#[test]
fn a_cut_inside_a_wrapper_ends_the_log_where_that_began() {
    let (leader, mut log) = (opened("old-gzip"), opened("old-gzip"));
    for (offset, end) in [(49, 45), (42, 40), (13, 10)] {
        log.truncate_alone(Offset(offset), NOW).unwrap();
        assert_eq!(log.log_end_offset(), Offset(end));
    }
    let refused = log.append_as_follower(&fetch(&leader, Offset(7)), NOW);
    assert!(matches!(
        refused,
        Err(AppendError::OffsetOrder { found: Offset(5), .. })
    ));
    copy(&leader, &mut log);
    assert_eq!(whole(&log), whole(&leader));
}

#[test]
fn messages_are_of_no_epoch_whatever_the_file_says() {
    let disk = disk_with("old-lz4", "");
    let epochs = b"0\n2\n0 0\n2 120\n";
    disk.write(&path("leader-epoch-checkpoint"), epochs).unwrap();
    let log = reopen(&disk, small(), Shutdown::Clean, END.0).0;
    let found = [79, 80, 120].map(|offset| log.epoch_of(Offset(offset)));
    assert_eq!(found, [None, Some(LeaderEpoch(0)), Some(LeaderEpoch(2))]);
}

#[test]
fn wrappers_of_a_peer_fill_a_segment_that_was_cut() {
    let (peer, disk) = (opened("old-segments"), disk_with("old-segments", ""));
    let segment = disk.open(&path("00000000000000000035.log")).unwrap();
    segment.set_len(200).unwrap();
    // The indexes are as sparse as Apache Kafka makes them.
    let config = LogConfig {
        index_interval_bytes: 4096,
        ..small()
    };
    let log = reopen(&disk, config, Shutdown::Clean, END.0).0;
    let check = |offset| {
        let mut check = Check::begin(log.sealed_segment(Offset(offset), END).unwrap()).unwrap();
        while check.step().unwrap().is_some() {}
        check.finish(Offset::ZERO).unwrap()
    };
    for sound in [0, 65] {
        let found = check(sound).map(|it| (it.holes, it.wrong_indexes));
        assert!(found.is_none(), "{sound}: {found:?}");
    }
    let findings = check(35).unwrap();
    let to_repair = log.to_repair(&findings.sealed).unwrap();
    let mut filling = findings.fillings(&to_repair, Offset::ZERO, NOW).remove(0);
    while let Some(offset) = filling.wants() {
        filling.take(&fetch(&peer, offset)).unwrap();
    }
    assert_eq!(filling.verdict().unwrap(), Likeness::Same);
}
