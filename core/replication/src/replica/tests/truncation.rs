//! A full truncation that failed for lack of resources, and the operations that meet it.

use super::stage::*;
use super::*;

/// Follower 1 has offsets 0 to 2 committed, and has failed to restart its log at `offset`.
fn unfinished_at(offset: i64) -> Stage {
    let mut stage = Stage::new();
    stage.least = 1;
    stage.elect(0, 1, &[0]);
    for _ in 0..3 {
        stage.append(0).unwrap();
    }
    stage.sync(0);
    stage.catch_up(1);
    assert_eq!(stage.watermark(1), 3);
    stage.fail_to_restart_at(1, Offset(offset));
    stage
}

#[test]
fn a_retry_moves_the_high_watermark_with_the_log() {
    for offset in [0, 10] {
        let mut stage = unfinished_at(offset);
        let retried = stage.nodes[1].replica.announce_cut(Offset(0));
        assert_eq!((stage.watermark(1), stage.end(1)), (offset, offset));
        assert!(matches!(retried, Err(CutRefused::Overtaken)));
    }
}

#[test]
fn an_empty_fetch_response_finishes_it() {
    let mut stage = unfinished_at(0);
    assert_eq!(stage.fetch(1), Heard::Cut(0));
    assert_eq!(stage.fetch(1), Heard::Records(3));
}

#[test]
fn retention_does_not_move_the_log_away_from_the_high_watermark() {
    for offset in [0, 10] {
        let mut stage = unfinished_at(offset);
        let replica = &mut stage.nodes[1].replica;
        replica.delete_old_segments(2 * NOW, &mut stage.woken).unwrap();
        assert_eq!(stage.watermark(1), stage.end(1));
    }
}

#[test]
fn a_new_leader_does_not_commit_by_its_old_high_watermark() {
    let mut stage = unfinished_at(0);
    stage.elect(1, 2, &[1]);
    assert!(!stage.append(1).unwrap().committed);
    stage.sync(1);
    stage.catch_up(2);
    assert_eq!(stage.watermark(1), 1);
    assert_eq!(stage.proposes(1), Some(vec![1, 2]));
}

#[test]
fn an_uncleanly_elected_leader_serves_after_the_next_retention_check() {
    let mut stage = unfinished_at(0);
    let state = Leadership {
        is_recovering: true,
        ..stage.state(1, 2, 2, &[1])
    };
    stage.nodes[1].replica.lead(&state, &mut stage.woken);
    stage.append(1).unwrap_err();
    let replica = &mut stage.nodes[1].replica;
    replica.delete_old_segments(NOW, &mut stage.woken).unwrap();
    assert_eq!(stage.proposes(1), Some(vec![1]));
    assert_eq!(stage.append(1).unwrap().required, Offset(1));
}
