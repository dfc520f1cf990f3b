//! A replica that is elected while its full truncation is unfinished.

use super::*;

/// It has uploaded offsets 0 to 5 and resigned, and then lacked descriptors to restart its log at 0.
fn unfinished(bucket: &Flaky) -> Leader {
    let mut leader = Leader::new(config(), 6);
    leader.settle(bucket);
    assert_eq!(bucket.manifest().end, Offset(6));
    leader.replica.resign(1, &mut Vec::new());
    let faults = SimFaults {
        open_errors: 1_000_000,
        ..SimFaults::default()
    };
    leader.resume_under(faults, &RemoteState::default()).unwrap_err();
    assert!(!leader.replica.log().is_offline());
    leader
}

#[test]
fn an_unclean_leader_continues_where_the_bucket_ends() {
    let bucket = Flaky::default();
    let mut leader = unfinished(&bucket);
    leader.elect_uncleanly(2);
    leader.settle(&bucket);
    leader.add(2);
    assert_eq!(leader.consume(&bucket), offsets(0..8));
}

#[test]
fn one_that_does_not_wait_for_the_bucket_serves_and_leaves_the_remote_records_alone() {
    let bucket = Flaky::default();
    let mut leader = unfinished(&bucket);
    leader.elect(2, |it| it.is_recovering = true);
    assert_eq!(leader.work(&bucket), None);
    leader.add(8);
    assert!(matches!(leader.work(&bucket), Some(TierError::Diverged { .. })));
    assert_eq!(bucket.manifest().offsets(), Offset(0)..Offset(6));
}
