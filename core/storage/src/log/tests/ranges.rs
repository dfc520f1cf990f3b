//! Reads that a truncation overtakes.

use std::io::Read as _;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use model::{Offset, Uuid};
use wire::Records;

use super::support::*;
use crate::log::*;
use disk::{RealDisk, SimDisk};

fn append_all(log: &mut Log, values: &[&str]) {
    for value in values {
        append(log, &batch(&[value]));
    }
}

fn read(reader: &LogReader, from: i64, upto: i64) -> Records {
    let read = reader.read(Offset(from), 1 << 20, Offset(upto), FirstBatch::Whole);
    read.unwrap().records
}

fn outlined(reader: &LogReader, from: i64, upto: i64) -> Records {
    let offsets = Offset(from)..Offset(upto);
    let outline = reader.outline(offsets.clone(), offsets.end, 1 << 20, FirstBatch::Whole);
    outline.unwrap().records(offsets)
}

#[test]
fn a_queued_range_never_yields_batches_appended_after_a_truncation() {
    let mut log = create(&SimDisk::new(1), small());
    append_all(&mut log, &["old 0", "old 1", "old 2"]);
    let reader = log.reader();
    let (below, fetched, shared) = (read(&reader, 0, 1), read(&reader, 2, 3), outlined(&reader, 2, 3));
    let kept = below.to_bytes().unwrap();
    log.truncate_to(Offset(1), NOW).unwrap();
    append_all(&mut log, &["new 1", "new 2"]);
    assert!(fetched.to_bytes().is_err() && shared.to_bytes().is_err());
    assert_eq!(below.to_bytes().unwrap(), kept);
    assert_eq!(contents(&log)[2], (2, "new 2".to_owned()));

    log.truncate_to(Offset(0), NOW).unwrap();
    append_all(&mut log, &["new 0"]);
    assert!(below.to_bytes().is_err(), "a later truncation reaches it too");
}

#[test]
fn a_view_from_before_a_truncation_yields_no_batches_appended_after_it() {
    let mut log = create(&SimDisk::new(1), small());
    append_all(&mut log, &["old 0", "old 1"]);
    let before = log.reader();
    log.truncate_to(Offset(1), NOW).unwrap();
    append_all(&mut log, &["new 1"]);
    assert!(read(&before, 1, 2).is_empty() && outlined(&before, 1, 2).is_empty());
}

#[test]
fn pages_that_a_socket_holds_are_not_rewritten_after_a_truncation() {
    let config = Arc::new(LogConfig::default());
    // The segment is copied, emptied, and rolled.
    for (first, end, segments) in [(4, 2, 1), (4, 0, 1), (1 << 20, 2, 2)] {
        let dir = tempfile::tempdir().unwrap();
        let place = LogPlace {
            disk: Arc::new(RealDisk),
            dir: dir.path().join("t-0"),
            ..place(&SimDisk::new(1))
        };
        let mut log = Log::create(place.clone(), Uuid([7; 16]), config.clone(), NOW).unwrap();
        append_all(&mut log, &["o".repeat(first / 2).as_str(); 2]);
        append_all(&mut log, &["old 2"]);
        let fetched = read(&log.reader(), 2, 3);
        let [wire::Segment::File(range)] = fetched.segments() else {
            panic!("a read yields one file range");
        };
        let (sender, mut receiver) = UnixStream::pair().unwrap();
        let (file, mut position) = (range.source.descriptor().unwrap(), range.position);
        let sent = rustix::fs::sendfile(&sender, file, Some(&mut position), range.length);
        let mut received = vec![0; sent.unwrap()];

        log.truncate_to(Offset(end), NOW).unwrap();
        append_all(&mut log, &["new", "new", "new"]);
        assert!(range.source.descriptor().is_none());
        receiver.read_exact(&mut received).unwrap();
        assert!(!received.windows(3).any(|bytes| bytes == b"new"), "{end}");
        assert_eq!(log.reader().segments.len(), segments);

        drop(log);
        let checkpoint = LogCheckpoint {
            recovery_point: Offset::ZERO,
            log_start_offset: Offset::ZERO,
            compacted_upto: Offset::ZERO,
            shutdown: Shutdown::Unclean,
        };
        let (log, _) = Log::open(place, checkpoint, config.clone(), NOW).unwrap();
        assert_eq!(log.log_end_offset(), Offset(end + 3));
        assert_eq!(records(&log, Offset(1)).len() as i64, end + 2);
    }
}
