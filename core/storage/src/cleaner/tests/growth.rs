//! A cleaning can write more than it reads (KAFKA-20036): by another compression level, or by a delete horizon.

use super::*;

const SEGMENT_BYTES: u32 = 2_000;

/// Timestamps are stored relative to the delete horizon, so a far one makes each record longer.
fn far_horizon() -> LogConfig {
    LogConfig {
        segment_bytes: SEGMENT_BYTES,
        delete_retention_ms: i64::MAX / 2,
        ..config()
    }
}

/// One full segment of tombstones, between two aborted transactions.
fn fill(topic: &mut Topic) {
    topic.add_of((7, 0), true, &["aborted=1"]);
    topic.end(7, ControlRecordType::Abort);
    for keys in [0..60, 60..120, 120..180] {
        let mut builder = BatchBuilder::new();
        for key in keys {
            builder.append(topic.now_ms, Some(&[key]), None, &[]).unwrap();
        }
        topic.append(&builder.build().unwrap(), Origin::Coordinator);
    }
    topic.add_of((8, 0), true, &["aborted=2"]);
    topic.end(8, ControlRecordType::Abort);
    topic.roll().add(&["z=1"]);
}

#[test]
fn output_that_outgrows_its_segment_is_split() {
    let mut topic = Topic::with(far_horizon());
    fill(&mut topic);
    assert_eq!(topic.segments(), [0, 184]);
    let aborted = |topic: &Topic| topic.log.aborted_transactions(Offset(0), Offset(184)).unwrap();
    let before = (topic.state(), aborted(&topic));

    topic.clean();
    assert_eq!(topic.segments(), [0, 122, 184]);
    assert!(topic.has_sound_indexes());
    assert_eq!((topic.state(), aborted(&topic)), before);
    topic.recover();
    assert_eq!((topic.state(), aborted(&topic)), before);
}

#[test]
fn a_split_is_atomic_wherever_the_power_is_cut() {
    // Few seeds keep all renames of the first part and lose one of the second.
    cut_power_everywhere(20, far_horizon, fill);
}
