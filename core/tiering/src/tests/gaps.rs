//! Manifests that end in a compacted gap, whose leader epoch the replicas may disagree on.

use std::path::Path;

use storage::Disk as _;

use super::*;

/// Which of the epochs around a gap a replica has for it.
#[derive(Clone, Copy, Debug)]
enum Gap {
    /// It replicated the log after compaction.
    Earlier,
    Later,
}

/// A replica with one batch for each offset and leader epoch.
fn replica(gap: Gap, records: &[(i64, i32)]) -> Leader {
    let mut leader = Leader::new(
        match gap {
            Gap::Earlier => untiered(compacted()),
            Gap::Later => untiered(config()),
        },
        0,
    );
    let mut log = leader.replica.into_log(&mut Vec::new());
    for &(offset, epoch) in records {
        let mut batch = BatchBuilder::new()
            .with_base_offset(Offset(offset))
            .with_leader_epoch(LeaderEpoch(epoch));
        batch.append(NOW, Some(b"k"), Some(b"v"), &[]).unwrap();
        log.append_as_follower(&batch.build().unwrap(), NOW).unwrap();
    }
    let end = log.log_end_offset();
    leader.replica = Replica::new(log, Durability::PageCache, end);
    leader.replica.set_log_config(Arc::new(config()));
    leader
}

/// Uploads offsets as if the cleaner had left a segment that ends there.
fn upload(leader: &mut Leader, bucket: &Flaky, offsets: std::ops::Range<i64>) {
    let offsets = Offset(offsets.start)..Offset(offsets.end);
    leader.run(
        bucket,
        [
            Step::Load,
            Step::Fence,
            Step::Upload(offsets.clone()),
            Step::Commit,
        ],
    );
    assert_eq!(bucket.manifest().end, offsets.end);
}

/// A bucket whose manifest ends at offset 8.
fn uploaded(gap: Gap, records: &[(i64, i32)]) -> Flaky {
    let (bucket, mut leader) = (Flaky::default(), replica(gap, records));
    leader.elect(5, |_| {});
    upload(&mut leader, &bucket, 0..8);
    bucket
}

#[test]
fn replicas_that_disagree_on_the_epoch_of_a_gap_continue_the_same_manifest() {
    let records = [(0, 0), (1, 0), (8, 2), (9, 2)];
    // The last case has yet to compact a record of an epoch that the bucket does not know.
    for (first, second, held) in [
        (Gap::Earlier, Gap::Later, &records[..]),
        (Gap::Later, Gap::Earlier, &records),
        (
            Gap::Earlier,
            Gap::Earlier,
            &[(0, 0), (1, 0), (4, 1), (8, 2), (9, 2)],
        ),
    ] {
        for elect in [
            |it: &mut Leader| it.elect(6, |_| {}),
            |it: &mut Leader| it.elect_uncleanly(6),
        ] {
            let (bucket, mut leader) = (uploaded(first, &records), replica(second, held));
            elect(&mut leader);
            leader.settle(&bucket);
            leader.add(3);
            leader.settle(&bucket);
            assert!(bucket.manifest().end >= Offset(11), "{first:?} {second:?}");
            assert_eq!(leader.consume(&bucket), [0, 1, 8, 9, 10, 11, 12]);
        }
    }
}

#[test]
fn a_batch_of_an_earlier_epoch_than_the_other_history_has_there_is_a_divergence() {
    let later = (Gap::Later, [(0, 0), (1, 0), (8, 1)]);
    for ((first, uploads), (second, held)) in [
        (later, (Gap::Earlier, [(0, 0), (5, 0), (8, 2)])),
        (later, (Gap::Earlier, [(0, 0), (1, 0), (8, 0)])),
        ((Gap::Earlier, [(0, 0), (5, 0), (8, 2)]), later),
    ] {
        let (bucket, mut leader) = (uploaded(first, &uploads), replica(second, &held));
        leader.elect(6, |_| {});
        let error = leader.work(&bucket);
        assert!(
            matches!(error, Some(TierError::Diverged { .. })),
            "{held:?}: {error:?}"
        );
    }
}

#[test]
fn a_leader_with_the_earlier_epoch_in_a_gap_does_not_hide_the_later_one() {
    let records = [(0, 0), (1, 0), (12, 2)];
    let (bucket, mut second) = (uploaded(Gap::Later, &records), replica(Gap::Earlier, &records));
    second.elect(6, |_| {});
    upload(&mut second, &bucket, 8..12);
    assert!(second.step(&bucket).is_none_or(|it| it.is_ok()));

    let mut deposed = replica(Gap::Later, &Vec::from_iter((0..15).map(|offset| (offset, 0))));
    deposed.elect_uncleanly(7);
    deposed.settle(&bucket);
    assert_eq!(deposed.replica.log().epoch_of(Offset(11)), Some(LeaderEpoch(2)));
}

#[test]
fn records_that_an_unclean_leader_has_acknowledged_are_no_gap() {
    let (bucket, mut new) = (
        uploaded(Gap::Earlier, &[(0, 0), (1, 0), (8, 0)]),
        Leader::new(config(), 2),
    );
    new.elect(6, |_| {});
    new.add(8);
    assert!(matches!(new.work(&bucket), Some(TierError::Diverged { .. })));
    assert_eq!(new.starts(), (0, 0));
}

#[test]
fn a_gap_at_the_start_of_a_log_does_not_excuse_an_epoch_after_the_uploaders() {
    let bucket = uploaded(Gap::Earlier, &[(0, 0), (1, 0), (8, 0)]);
    let mut leader = replica(Gap::Earlier, &[(8, 6), (9, 6)]);
    leader.elect(7, |_| {});
    assert!(matches!(leader.work(&bucket), Some(TierError::Diverged { .. })));
}

#[test]
fn the_epoch_of_a_gap_at_the_start_of_a_log_is_no_divergence() {
    for first in [5, 8] {
        let bucket = uploaded(Gap::Earlier, &[(0, 0), (1, 0), (8, 2), (9, 2)]);
        let mut leader = replica(Gap::Earlier, &[(first, 2), (9, 2)]);
        assert_eq!(leader.replica.log().epoch_of(Offset(0)), Some(LeaderEpoch(2)));
        leader.elect(6, |_| {});
        leader.settle(&bucket);
        let starts = Vec::from_iter(bucket.manifest().epochs.iter().map(|it| it.start_offset.0));
        assert_eq!((starts, bucket.manifest().end), (vec![0, 8], Offset(10)));
    }
}

/// A bucket whose manifest ends at offset 8 in epoch 0, and has no segments.
fn emptied() -> Flaky {
    let (bucket, mut old) = (
        Flaky::default(),
        replica(Gap::Earlier, &[(0, 0), (1, 0), (10, 2)]),
    );
    old.elect(5, |_| {});
    upload(&mut old, &bucket, 0..8);
    old.sync();
    old.replica
        .delete_records(Some(Offset(8)), &mut Vec::new())
        .unwrap();
    while !bucket.manifest().segments().is_empty() {
        old.step(&bucket).unwrap().unwrap();
    }
    assert_eq!(bucket.manifest().offsets(), Offset(8)..Offset(8));
    bucket
}

#[test]
fn lost_segments_do_not_continue_a_manifest_without_segments() {
    let mut new = Leader::new(config(), 0);
    new.elect(6, |_| {});
    new.add(10);
    let mut new = super::damage::reopen(new, |disk| {
        for base in [0, 2, 4, 6] {
            disk.remove_file(Path::new(&format!("/data/orders-0/{base:020}.log")))
                .unwrap();
        }
    });
    let error = new.work(&emptied());
    assert!(matches!(error, Some(TierError::Diverged { .. })), "{error:?}");
}

#[test]
fn a_gap_at_the_start_of_a_log_continues_a_manifest_without_segments() {
    let (bucket, mut new) = (emptied(), replica(Gap::Earlier, &[(10, 2)]));
    new.elect(6, |_| {});
    new.settle(&bucket);
    assert_eq!(bucket.manifest().end, Offset(11));
}

#[test]
fn an_epoch_whose_batches_were_compacted_away_is_evidence_against_a_later_one() {
    let (bucket, mut old) = (Flaky::default(), replica(Gap::Later, &[(0, 0), (1, 0), (8, 1)]));
    old.elect(5, |_| {});
    upload(&mut old, &bucket, 0..2);
    upload(&mut old, &bucket, 2..8);
    let mut leader = replica(Gap::Later, &[(0, 0), (1, 0), (2, 2), (8, 2)]);
    leader.elect(6, |_| {});
    assert!(matches!(leader.work(&bucket), Some(TierError::Diverged { .. })));
}

#[test]
fn an_unclean_leader_keeps_its_log_while_that_cannot_be_read() {
    let records = [(0, 0), (1, 0), (8, 1), (9, 1)];
    let (bucket, mut leader) = (uploaded(Gap::Later, &records), replica(Gap::Earlier, &records));
    leader.elect_uncleanly(6);
    leader.sync();
    leader.disk.set_faults(SimFaults {
        read_errors: 1_000_000,
        ..SimFaults::default()
    });
    leader.step(&bucket).unwrap().unwrap();
    assert!(leader.step(&bucket).unwrap().is_err());
    leader.disk.set_faults(SimFaults::default());
    leader.settle(&bucket);
    assert_eq!(leader.consume(&bucket), [0, 1, 8, 9]);
}

#[test]
fn an_unclean_leader_keeps_its_log_while_the_bucket_cannot_be_compared() {
    let records = [(0, 0), (1, 0), (8, 1), (9, 1)];
    let (bucket, mut leader) = (uploaded(Gap::Earlier, &records), replica(Gap::Later, &records));
    leader.elect_uncleanly(6);
    bucket.set(Some(("00000000000000000000", Fault::Fails)));
    assert!(leader.work(&bucket).is_some_and(|it| it.is_transient()));
    bucket.set(None);
    leader.settle(&bucket);
    assert_eq!(leader.consume(&bucket), [0, 1, 8, 9]);
}

#[test]
fn an_older_epoch_that_covers_only_a_compacted_gap_is_no_divergence() {
    let (bucket, mut old) = (Flaky::default(), Leader::new(config(), 0));
    old.elect(1, |_| {});
    old.add(4);
    old.settle(&bucket);

    let mut new = replica(Gap::Earlier, &[(0, 0), (1, 0), (8, 1)]);
    new.elect(2, |_| {});
    new.delete_untiered(6);
    assert_eq!(new.replica.log().epoch_of(Offset(6)), Some(LeaderEpoch(0)));

    new.elect(3, |_| {});
    new.settle(&bucket);
    assert_eq!(bucket.manifest().end, Offset(9));
}
