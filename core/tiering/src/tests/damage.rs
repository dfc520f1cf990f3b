//! Objects and local files that are damaged, missing or out of date.

use replication::{Bootstrap, FollowerFetch, ToldEnd};
use storage::Disk as _;

use super::traps::elect_with_follower;
use super::*;

#[test]
fn any_flipped_or_missing_byte_of_an_object_is_an_error_that_names_it() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 10));
    leader.settle(&bucket);
    let objects: &dyn Bucket = &bucket.objects;
    let read_all = async || {
        let (manifest, _) = load_manifest(objects, &dir(1), None).await?.unwrap();
        for segment in manifest.segments() {
            read_segment(objects, &dir(1), segment).await?;
            segment.load_producers(objects, &dir(1)).await?;
        }
        Ok::<_, TierError>(())
    };
    for key in bucket.objects.keys() {
        let sound = ready(objects.get(&key)).unwrap().unwrap().0;
        for at in 0..sound.len() {
            for is_flipped in [true, false] {
                bucket.edit(&key, |it| {
                    if is_flipped {
                        it[at] ^= 0x40
                    } else {
                        it.truncate(at)
                    }
                });
                let error = ready(read_all()).expect_err(&format!("{key} at {at}"));
                assert!(
                    error.to_string().contains(&key) && !error.is_transient(),
                    "{error}"
                );
                ready(objects.put(&key, sound.clone())).unwrap();
            }
        }
    }
}

#[test]
fn a_corrupt_block_fails_its_reader_and_no_other() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    let key = &bucket.pieces()[0];
    bucket.edit(key, |it| it[30] ^= 1);
    assert!(leader.fetch(&bucket, 0).unwrap_err().to_string().contains(key));
    assert!(!leader.fetch(&bucket, 1).unwrap().records.is_empty());
}

#[test]
fn a_manifest_that_was_deleted_or_rolled_back_stops_tiering_and_the_sweep() {
    for is_deleted in [false, true] {
        let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 2));
        leader.settle(&bucket);
        let old = store::encode("", &bucket.manifest()).unwrap();
        leader.add(2);
        leader.settle(&bucket);
        let key = dir(1).manifest();
        bucket
            .objects
            .apply(&if is_deleted {
                Request::Delete(vec![key])
            } else {
                Request::Put(key, old)
            })
            .unwrap();
        leader.elect(1, |_| {});
        leader.add(3);
        (0..12).for_each(|_| assert!(matches!(leader.work(&bucket), Some(TierError::Corrupt { .. }))));
        assert_eq!((leader.starts(), bucket.pieces().len()), ((0, 4), 4));
    }
}

#[test]
fn no_manifest_is_created_in_a_bucket_without_the_clusters_marker() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.task = Task::new(tier(1), 0, LeaderEpoch(0), LIMITS, 0).in_bucket_of("cluster".into());
    assert!(matches!(leader.work(&bucket), Some(TierError::Unfit(_))));
    assert_eq!(bucket.objects.keys(), [""; 0]);
    ready(catalog::write_marker(&bucket, "cluster")).unwrap();
    leader.settle(&bucket);
    assert_eq!(leader.starts(), (0, 4));
}

#[test]
fn a_missing_last_piece_does_not_keep_an_unclean_leader_from_serving() {
    let (bucket, mut old, mut new) = (
        Flaky::default(),
        Leader::new(config(), 4),
        Leader::new(config(), 0),
    );
    old.settle(&bucket);
    bucket
        .objects
        .apply(&Request::Delete(bucket.pieces().split_off(3)))
        .unwrap();
    new.elect_uncleanly(1);
    // Share groups are cut back to where the epoch starts, which the manifest is about to change.
    let epoch_start = |it: &Leader| {
        Some(
            it.replica
                .served_log(LeaderEpoch(1))?
                .epoch_starts()
                .last()?
                .start_offset,
        )
    };
    assert_eq!(epoch_start(&new), None);
    new.settle(&bucket);
    assert_eq!(epoch_start(&new), Some(Offset(4)));
    new.add(1);
    assert_eq!(new.replica.high_watermark(), Offset(5));
}

/// Closes the log, lets `damage` change the disk, and opens it again.
pub(super) fn reopen(leader: Leader, damage: impl FnOnce(&SimDisk)) -> Leader {
    reopen_after(storage::Shutdown::Clean, leader, damage)
}

fn reopen_after(shutdown: storage::Shutdown, mut leader: Leader, damage: impl FnOnce(&SimDisk)) -> Leader {
    let config = Arc::new(LogConfig::clone(leader.replica.log().config()));
    let (end, log) = (
        leader.replica.high_watermark(),
        leader.replica.into_log(&mut Vec::new()),
    );
    log.close().unwrap();
    damage(&leader.disk);
    let place = LogPlace {
        disk: Arc::new(leader.disk.clone()),
        dir: "/data/orders-0".into(),
        topic_partition: TopicPartition::new("orders", 0),
    };
    let checkpoint = storage::LogCheckpoint {
        shutdown,
        recovery_point: Offset(end.0 - i64::from(shutdown == storage::Shutdown::Unclean)),
        log_start_offset: Offset::ZERO,
        compacted_upto: Offset::ZERO,
    };
    let (log, _) = Log::open(place, checkpoint, config, NOW).unwrap();
    let epoch = log.latest_epoch().map_or(1, |it| it.0 + 1);
    leader.replica = Replica::new(log, Durability::PageCache, end);
    leader.elect(epoch, |_| {});
    leader
}

// KAFKA-16452.
#[test]
fn without_its_checkpoint_the_high_watermark_begins_at_the_local_start() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 5));
    leader.settle(&bucket);
    let log = reopen(leader, |_| {}).replica.into_log(&mut Vec::new());
    assert!(log.earliest_offset() < log.log_start_offset());
    let replica = Replica::<(), ()>::new(log, Durability::PageCache, Offset::ZERO);
    assert_eq!(replica.high_watermark(), replica.log().log_start_offset());
}

#[test]
fn a_restarted_leader_does_not_sweep_what_a_rolled_back_manifest_has_lost() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 2));
    leader.settle(&bucket);
    let old = store::encode("", &bucket.manifest()).unwrap();
    leader.add(2);
    leader.settle(&bucket);
    let before = bucket.pieces();
    bucket
        .objects
        .apply(&Request::Put(dir(1).manifest(), old))
        .unwrap();
    let mut leader = reopen(leader, |_| {});
    leader.add(3);
    leader.settle(&bucket);
    assert!(before.iter().all(|piece| bucket.pieces().contains(piece)));
}

#[test]
fn a_restarted_leader_does_not_start_over_when_all_its_objects_are_gone() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    leader.replica.take_deleted(i64::MAX).unwrap().remove().unwrap();
    let (emptied, mut leader) = (Flaky::default(), reopen(leader, |_| {}));
    assert!(matches!(leader.work(&emptied), Some(TierError::Corrupt { .. })));
    leader.settle(&bucket);
    assert_eq!(leader.starts(), (0, 4));
}

#[test]
fn a_first_manifest_that_a_deposed_leader_creates_meanwhile_is_accepted() {
    let (bucket, mut old, mut new) = (
        Flaky::default(),
        Leader::new(config(), 4),
        Leader::new(config(), 4),
    );
    new.replica
        .set_remote_range(Offset(2)..Offset::ZERO, &mut Vec::new());
    new.elect(1, |_| {});
    new.step(&bucket).unwrap().unwrap();
    new.task.observe(&mut new.replica, NOW, &mut Vec::new());
    (0..2).for_each(|_| drop(old.step(&bucket)));
    assert!(new.work(&bucket).unwrap().is_race());
    new.settle(&bucket);
}

#[test]
fn the_check_accepts_a_swap_that_conflicts_with_its_own_repetition() {
    let bucket = Flaky::default();
    bucket.set(Some(("", Fault::RepeatsSwaps)));
    ready(check::Check::Conditions.run(&bucket, 1)).unwrap();
}

#[test]
fn a_log_with_a_missing_segment_is_not_uploaded_with_its_hole() {
    let remove = |disk: &SimDisk| {
        disk.remove_file(Path::new("/data/orders-0/00000000000000000004.log"))
            .unwrap()
    };
    let (bucket, mut leader) = (Flaky::default(), reopen(Leader::new(config(), 9), remove));
    assert!(matches!(
        leader.work(&bucket),
        Some(TierError::Damaged {
            offset: Offset(2),
            ..
        })
    ));
    assert_eq!(bucket.manifest().offsets().end, Offset(2));
}

#[test]
fn a_missing_segment_of_a_compacted_log_is_not_taken_for_compaction() {
    use storage::Shutdown::{Clean, Unclean};
    // Recovery reads only the segments from the recovery point on.
    for (shutdown, base) in [(Clean, 4), (Unclean, 4), (Unclean, 6)] {
        let mut config = config();
        config.cleanup.compact = true;
        // Otherwise the lookahead would find the gap first.
        config.min_compaction_lag_ms = 86_400_000;
        let leader = Leader::new(config, 9);
        let remove = |disk: &SimDisk| {
            let path = format!("/data/orders-0/{base:020}.log");
            disk.remove_file(Path::new(&path)).unwrap()
        };
        let (bucket, mut leader) = (Flaky::default(), reopen_after(shutdown, leader, remove));
        elect_with_follower(&mut leader);
        let error = leader.work(&bucket);
        assert!(
            matches!(error, Some(TierError::Damaged { .. })),
            "{base}: {error:?}"
        );
        assert_eq!(bucket.manifest().offsets().end, Offset(base - 2));
        // A sole replica cannot tell, and has nothing to repair it from.
        leader.elect(3, |_| {});
        leader.settle(&bucket);
        assert_eq!(bucket.manifest().offsets().end, Offset(9));
    }
}

#[test]
fn a_leader_that_lost_its_oldest_segment_uploads_nothing_while_a_follower_may_have_it() {
    // Without a manifest, with an empty one, and behind a remote segment.
    [None, Some(0), Some(2)].into_iter().for_each(lose_oldest_segment);
}

fn lose_oldest_segment(uploaded: Option<usize>) {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), uploaded.unwrap_or(0)));
    if uploaded.is_some() {
        leader.settle(&bucket);
    }
    let first = leader.replica.log().log_end_offset().0;
    leader.add(8 - uploaded.unwrap_or(0));
    let path = format!("/data/orders-0/{first:020}.log");
    let mut leader = reopen(leader, |disk| disk.remove_file(Path::new(&path)).unwrap());
    let member = elect_with_follower(&mut leader);
    if uploaded.is_none() {
        // That looks the same as the loss of all its objects.
        assert!(matches!(leader.work(&bucket), Some(TierError::Corrupt { .. })));
        return assert!(bucket.objects.keys().is_empty());
    }
    let refusal = TierError::NotUploaded {
        first: Offset(first),
        last: Offset(first + 1),
        holder: member.id,
    };
    assert_eq!(leader.work(&bucket), Some(refusal.clone()));
    for (follower_start, error, tiered_end) in [(first, Some(refusal), first), (first + 2, None, 8)] {
        let asked = FollowerFetch {
            follower: member.id,
            broker_epoch: member.broker_epoch,
            end: ToldEnd::Log(None),
            log_start_offset: Offset(follower_start),
            bootstrap: Bootstrap::LocalStart,
            fetch: Fetch {
                offset: Offset(8),
                current_leader_epoch: leader.replica.leader_epoch(),
                last_fetched_epoch: Some(LeaderEpoch(0)),
                ..leader.remote_read(0, 1).fetch
            },
        };
        leader
            .replica
            .plan_follower_fetch(&asked, &mut Vec::new())
            .unwrap();
        assert_eq!(leader.work(&bucket), error);
        if error.is_some() {
            assert_eq!(leader.fetch(&bucket, first).err(), error);
        }
        assert_eq!(bucket.manifest().offsets().end, Offset(tiered_end));
    }
}

#[test]
fn a_transaction_that_its_index_has_lost_is_not_uploaded_as_committed() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 0));
    leader.begin_transaction(7);
    leader.add(3);
    leader.end_transaction(7, ControlRecordType::Abort);
    leader.add(4);
    let remove = |disk: &SimDisk| {
        disk.remove_file(Path::new("/data/orders-0/00000000000000000004.txnindex"))
            .unwrap()
    };
    let error = reopen(leader, remove).work(&bucket).unwrap();
    assert!(
        error.to_string().contains("00000000000000000004.txnindex"),
        "{error}"
    );
    assert_eq!(bucket.manifest().bytes(), 0);
}
