//! What clusters of Gracchus cannot be made to answer: logs that were truncated, and those of old cleaners.

use model::Uuid;

use super::*;
use crate::batches::tests::{batch, fetched};

fn pair(is_compacted: bool) -> Arc<Pair> {
    Arc::new(Pair {
        source_id: Uuid::default(),
        target_id: Uuid::default(),
        partitions: 1,
        is_compacted,
        segment_bytes: 1 << 20,
    })
}

/// Answers the next read; where it was from.
fn read(copy: &mut PartitionCopy, answer: Answer) -> i64 {
    let (job, offset) = copy.next_read().unwrap();
    copy.answered(job, offset, answer, Instant::now());
    offset
}

fn records(entries: &[Bytes], end: i64) -> Answer {
    Answer::Fetched {
        data: fetched(entries, end),
        had_room: true,
    }
}

/// Acknowledges the next write; its batches as first and last offset.
fn write(copy: &mut PartitionCopy) -> Vec<(i64, i64)> {
    assert!(copy.has_to_write());
    let (after, bytes) = copy.next_write();
    copy.answered(Job::Append, after, Answer::Appended, Instant::now());
    let headers = wire::records::batches(&bytes).map(|it| *it.unwrap().header());
    headers.map(|it| (it.base_offset.0, it.last_offset().0)).collect()
}

/// A mirror that starts on a copy which ends with offsets 8 and 9.
fn resumed(pair: Arc<Pair>, stable_end: i64) -> PartitionCopy {
    let mut copy = PartitionCopy::new(pair, Instant::now());
    copy.answered(Job::Append, 0, Answer::EndsAt(10), Instant::now());
    assert_eq!(write(&mut copy), []);
    assert_eq!(read(&mut copy, records(&[batch(&[8, 9], 100, None)], 10)), 9);
    read(&mut copy, Answer::Bounds { start: 0, stable_end });
    copy
}

fn why_stopped(copy: &PartitionCopy) -> String {
    assert!(copy.is_stopped() && !copy.has_to_write() && copy.copied_end().is_none());
    copy.notices(Instant::now()).pop().unwrap().1
}

#[test]
fn a_source_that_was_truncated_and_filled_again_is_not_copied_on() {
    let others = [
        batch(&[8, 9], 200, None),
        batch(&[9], 200, None),
        batch(&[8, 9, 10], 99, None),
    ];
    for (other, is_compacted) in others
        .iter()
        .flat_map(|it| [(it.clone(), false), (it.clone(), true)])
    {
        let mut copy = resumed(pair(is_compacted), 12);
        assert_eq!(read(&mut copy, records(&[other, batch(&[11], 0, None)], 12)), 9);
        copy.try_again();
        assert!(why_stopped(&copy).contains("different records at offset 9"));
    }
}

#[test]
fn a_new_leader_is_compared_again_and_compaction_is_no_truncation() {
    let mut copy = resumed(pair(true), 11);
    let whole = Batch::parse(&batch(&[8, 9], 300, None)).unwrap();
    read(&mut copy, records(&[whole.emptied(), batch(&[10], 0, None)], 11));
    assert_eq!(write(&mut copy), [(10, 10)]);
    assert!(copy.is_done());
    copy.follow(Some((2, 1)), None);
    assert_eq!(read(&mut copy, records(&[batch(&[10], 1, None)], 11)), 10);
    assert!(copy.is_stopped());
}

#[test]
fn a_source_that_lacks_one_record_is_told_from_a_leader_that_has_not_committed_it_yet() {
    let mut copy = resumed(pair(false), 9);
    assert_eq!(read(&mut copy, records(&[], 9)), 9);
    assert_eq!(read(&mut copy, records(&[], 9)), 10);
    assert!(!copy.is_done());
    copy.refused(
        Job::Follow,
        10,
        &ErrorCode::OffsetOutOfRange.into(),
        Instant::now(),
    );
    read(
        &mut copy,
        Answer::Bounds {
            start: 0,
            stable_end: 9,
        },
    );
    assert!(why_stopped(&copy).contains("ahead of the source (offset 10 > 9)"));

    let mut copy = resumed(pair(false), 9);
    read(&mut copy, records(&[], 9));
    read(&mut copy, records(&[], 10));
    assert_eq!(read(&mut copy, records(&[batch(&[8, 9], 100, None)], 10)), 9);
    assert!(copy.is_done() && !copy.is_stopped());
}

#[test]
fn only_a_compacted_source_may_have_nothing_up_to_its_end() {
    for is_compacted in [false, true] {
        let mut copy = resumed(pair(is_compacted), 20);
        for _ in 0..EMPTY_FETCHES {
            assert!(!copy.has_to_write());
            read(&mut copy, records(&[], 20));
        }
        assert_eq!(copy.has_to_write(), is_compacted);
    }
}

#[test]
fn an_append_spans_no_more_offsets_than_a_segment_and_a_lasting_refusal_stops() {
    let far = 1 << 40;
    let mut copy = resumed(pair(false), far + 1);
    let log = [
        batch(&[8, 9], 100, None),
        batch(&[10], 0, None),
        batch(&[far], 0, None),
    ];
    read(&mut copy, records(&log, far + 1));
    assert_eq!(write(&mut copy), [(10, 10)]);
    let (refusal, now) = (ErrorCode::TopicAuthorizationFailed.into(), Instant::now());
    copy.refused(Job::Append, 11, &refusal, now);
    assert!(!copy.is_stopped() && copy.waiting_bytes() == 0);
    copy.refused(Job::Append, 11, &refusal, now + REFUSED_MAX);
    assert!(why_stopped(&copy).starts_with("the target rejected offset 11"));
    copy.try_again();
    assert!(copy.has_to_write());
}
