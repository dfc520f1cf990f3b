//! The wall clock is set back while a task waits. S3 rejects a clock that is far ahead, so its correction follows failures.

use super::*;

const SKEW_MS: i64 = 72_000_000;

#[test]
fn a_new_leader_loads_the_manifest_once_its_clock_is_corrected() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    leader.elect(1, |_| {});
    leader.add(4);
    leader.now_ms += SKEW_MS;
    bucket.set(Some(("", Fault::Fails)));
    assert!(leader.work(&bucket).is_some());

    leader.now_ms -= SKEW_MS;
    bucket.set(None);
    assert_eq!(leader.step(&bucket), None, "the backoff still applies");
    leader.settle(&bucket);
    assert_eq!(bucket.manifest().end, Offset(8));
    assert_eq!(leader.consume(&bucket), offsets(0..8));
}

#[test]
fn failed_deletions_sweeps_and_compactions_are_retried_once_the_clock_is_corrected() {
    for request in ["DELETE", "LIST", "GET"] {
        let (bucket, mut leader) = (Flaky::default(), Leader::new(compacted(), 6));
        (0..2).for_each(|_| assert_eq!(leader.work(&bucket), None));
        leader.now_ms += 2 * DELETE_DELAY_MS;
        leader.add(6);
        leader.now_ms += SKEW_MS;
        bucket.set(Some((request, Fault::Fails)));
        (0..2).for_each(|_| drop(leader.work(&bucket)));
        leader.task.back_off_from(leader.now_ms);
        assert!(leader.task.error().is_some(), "{request}");

        leader.now_ms -= SKEW_MS;
        bucket.set(None);
        leader.settle(&bucket);
        assert_eq!(leader.task.error(), None, "{request}");
    }
}

#[test]
fn a_read_replica_keeps_polling_after_its_clock_is_set_back() {
    let (bucket, mut owner) = (Flaky::default(), Leader::new(config(), 4));
    let mut replica = Leader::read_replica();
    replica.now_ms += SKEW_MS;
    owner.settle(&bucket);
    replica.settle(&bucket);

    replica.now_ms -= SKEW_MS;
    owner.add(4);
    owner.settle(&bucket);
    replica.settle(&bucket);
    assert_eq!(replica.consume(&bucket), offsets(0..8));
}
