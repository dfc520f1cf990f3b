//! Answers of two replicas, and what is made of them.

use bytes::Bytes;
use model::Offset;
use wire::records::BatchBuilder;

use super::*;

fn batch(offsets: &[i64], value: &str) -> Vec<u8> {
    let mut builder = BatchBuilder::new().with_base_offset(Offset(offsets[0]));
    for offset in offsets {
        builder
            .append_at(Offset(*offset), 1000, None, Some(value.as_bytes()), &[])
            .unwrap();
    }
    builder.build().unwrap().to_vec()
}

/// How far the comparison has come, and what it has found.
fn compared(topic: &str, one: &[Vec<u8>], other: &[Vec<u8>]) -> (i64, Vec<String>) {
    let answer = |batches: &[Vec<u8>]| ReplicaRecords {
        log_start_offset: 0,
        high_watermark: 10,
        batches: Bytes::from(batches.concat()),
    };
    let compacted = BTreeSet::from(["compacted".to_owned()]);
    let mut cursor = Cursor::new(TopicPartition::new(topic, 0), vec![1, 2], 0, &compacted);
    cursor.advance(&[(1, answer(one)), (2, answer(other))]);
    (
        cursor.offset,
        cursor.differences.iter().map(ToString::to_string).collect(),
    )
}

#[test]
fn replicas_are_compared_as_far_as_each_has_answered_whole_committed_batches() {
    let whole = [batch(&[0, 1], "a"), batch(&[2], "b"), batch(&[10], "c")];
    let mut cut = whole.clone();
    cut[1].pop();
    assert_eq!(compared("t", &whole, &whole), (3, vec![]));
    assert_eq!(compared("t", &whole, &cut[..2]), (2, vec![]));
    assert_eq!(compared("t", &whole, &[]), (0, vec![]));
}

#[test]
fn each_kind_of_difference_is_found_where_it_is() {
    let one = [batch(&[0], "a"), batch(&[1], "b"), batch(&[2], "c")];
    let found = |other: &[Vec<u8>]| compared("t", &one, other).1;
    assert_eq!(
        found(&[batch(&[0], "a"), batch(&[1], "x")]),
        ["brokers 1 and 2 have different records in the batch ending at offset 1"]
    );
    assert_eq!(
        found(&[batch(&[0], "a"), batch(&[2], "c")]),
        ["the batch ending at offset 1 is on broker 1 but missing on broker 2"]
    );
    let mut damaged = one.clone();
    *damaged[1].last_mut().unwrap() ^= 1;
    assert_eq!(
        found(&damaged),
        ["the replica on broker 2 is corrupt at offset 1"]
    );
}

#[test]
fn what_compaction_took_from_one_replica_is_no_difference() {
    let whole = [batch(&[0], "a"), batch(&[1, 2, 3], "b")];
    assert_eq!(compared("compacted", &whole, &[batch(&[1, 3], "b")]), (4, vec![]));
    assert_eq!(compared("compacted", &whole, &[batch(&[1, 3], "x")]).1.len(), 1);
    assert_eq!(compared("t", &whole, &[batch(&[1, 3], "b")]).1.len(), 2);
}
