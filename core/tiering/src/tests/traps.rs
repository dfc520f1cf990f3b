//! One test for each fault that Apache Kafka or Redpanda has had in tiered storage.

use metadata::image::Purge;
use replication::{Bootstrap, FollowerFetch, Following, LeadersMarks, Member, ToldEnd};

use super::*;

/// The size of a batch of [`Leader::add`].
const BATCH_BYTES: u64 = 70;

fn retaining(bytes: u64) -> LogConfig {
    LogConfig {
        retention_bytes: Some(bytes),
        ..config()
    }
}

/// KAFKA-20732.
#[test]
fn a_new_leader_counts_each_byte_once_and_expires_nothing_without_the_manifest() {
    let local = TierConfig {
        local_retention_bytes: None,
        ..config().tier.unwrap()
    };
    let (bucket, mut leader) = (
        Flaky::default(),
        Leader::new(
            LogConfig {
                tier: Some(local),
                ..retaining(9 * BATCH_BYTES)
            },
            9,
        ),
    );
    leader.settle(&bucket);
    assert_eq!(bucket.manifest().bytes(), 8 * BATCH_BYTES);
    leader.elect(1, |_| {});
    leader.settle(&bucket);
    assert_eq!(leader.starts(), (0, 0));
    leader.elect(2, |_| {});
    leader.add(2);
    bucket.set(Some(("", Fault::Fails)));
    leader.work(&bucket);
    assert_eq!(leader.starts(), (0, 0));
    bucket.set(None);
    leader.settle(&bucket);
    assert_eq!(leader.starts(), (2, 2));
}

/// KAFKA-17062, KAFKA-17428, Redpanda 9072.
#[test]
fn failed_uploads_count_for_nothing_and_are_swept() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(retaining(5 * BATCH_BYTES), 4));
    bucket.set(Some(("/0/000", Fault::LosesResponse)));
    (0..3).for_each(|_| assert!(leader.work(&bucket).is_some()));
    assert_eq!((bucket.pieces().len(), bucket.manifest().bytes()), (3, 0));
    bucket.set(None);
    leader.settle(&bucket);
    assert_eq!(
        (bucket.pieces().len(), leader.consume(&bucket)),
        (4, offsets(0..4))
    );
}

// A store that was paused serves the queued PUT and the sweep's LIST in any order.
#[test]
fn a_failed_write_that_is_applied_after_the_sweep_is_swept_within_minutes() {
    for failing in ["PUT topics/orders.1/0/000", ".page"] {
        let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 12));
        bucket.set(Some((failing, Fault::Fails)));
        assert!(leader.work(&bucket).is_some(), "{failing}");
        let put = bucket.requests.lock().unwrap().last().unwrap().clone();
        let key = put.strip_prefix("PUT ").unwrap().to_owned();

        bucket.set(None);
        leader.now_ms += DELETE_DELAY_MS;
        assert!(matches!(leader.step(&bucket), Some(Ok(Done::Swept(_)))));
        let late = Request::Put(key.clone(), Bytes::from_static(b"late"));
        bucket.objects.apply(&late).unwrap();
        leader.settle(&bucket);
        assert!(!bucket.objects.keys().contains(&key), "{key}");

        // Without a failure the next one is a day away.
        let listings = bucket.count("LIST");
        leader.settle(&bucket);
        assert_eq!(bucket.count("LIST"), listings);
        assert_eq!(leader.consume(&bucket), offsets(0..12));
    }
}

#[test]
fn an_upload_of_the_previous_leader_that_is_applied_after_the_sweep_is_swept_within_minutes() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    bucket.set(Some(("PUT topics/orders.1/0/000", Fault::Fails)));
    assert!(leader.work(&bucket).is_some());
    let put = bucket.requests.lock().unwrap().last().unwrap().clone();
    let key = put.strip_prefix("PUT ").unwrap().to_owned();

    bucket.set(None);
    leader.elect(1, |_| {});
    assert_eq!(leader.work(&bucket), None);
    leader.now_ms += DELETE_DELAY_MS;
    let steps: Vec<_> = std::iter::from_fn(|| leader.step(&bucket)).collect();
    assert!(steps.iter().any(|it| matches!(it, Ok(Done::Swept(_)))));
    let late = Request::Put(key.clone(), Bytes::from_static(b"late"));
    bucket.objects.apply(&late).unwrap();
    leader.settle(&bucket);
    assert!(!bucket.objects.keys().contains(&key), "{key}");

    let listings = bucket.count("LIST");
    leader.settle(&bucket);
    assert_eq!(bucket.count("LIST"), listings);
    assert_eq!(leader.consume(&bucket), offsets(0..4));
}

/// KAFKA-16890, KAFKA-16511, KAFKA-15479, Redpanda 7502.
#[test]
fn a_leader_that_rolled_elsewhere_continues_at_the_end_and_an_overlap_does_not_parse() {
    let (bucket, mut first) = (Flaky::default(), Leader::new(config(), 2));
    first.settle(&bucket);
    let mut second = Leader::new(
        LogConfig {
            segment_bytes: 230,
            ..config()
        },
        6,
    );
    second.elect(1, |_| {});
    second.settle(&bucket);
    let mut manifest = bucket.manifest();
    let ranges: Vec<_> = manifest
        .segments()
        .iter()
        .map(|it| (it.offsets().start.0, it.offsets().end.0))
        .collect();
    assert_eq!(
        (ranges, second.consume(&bucket)),
        (vec![(0, 2), (2, 3), (3, 6)], offsets(0..6))
    );
    Arc::make_mut(&mut manifest.segments)[0].end = Offset(3);
    bucket.edit(&dir(1).manifest(), |it| {
        *it = store::encode("", &manifest).unwrap().into()
    });
    assert!(
        ready(load_manifest(&bucket, &dir(1), None))
            .unwrap_err()
            .to_string()
            .contains("overlaps")
    );
}

/// KAFKA-15241.
#[test]
fn an_unclean_leader_fences_the_old_one_and_continues_where_the_bucket_ends() {
    let (bucket, mut old, mut new) = (
        Flaky::default(),
        Leader::new(config(), 6),
        Leader::new(config(), 1),
    );
    old.settle(&bucket);
    new.elect_uncleanly(1);
    bucket.set(Some(("", Fault::Fails)));
    new.work(&bucket);
    assert!(
        new.plan(0, 1)
            .is_err_and(|it| !matches!(it, FetchRefused::InTier(_))),
        "it waits for the bucket"
    );
    bucket.set(None);
    new.settle(&bucket);
    old.add(4);
    old.work(&bucket);
    assert_eq!(old.work(&bucket), Some(TierError::Superseded(LeaderEpoch(1))));
    new.add(2);
    assert_eq!(new.consume(&bucket), offsets(0..8));
    assert_eq!(
        [5, 6].map(|it| new.replica.log().epoch_of(Offset(it))),
        [0, 1].map(|it| Some(LeaderEpoch(it)))
    );
}

#[test]
fn a_log_that_starts_after_the_manifest_continues_it_only_without_an_older_epoch() {
    // The first case was deposed by the unclean election of epoch 1; the second followed that leader.
    for (log_epoch, end) in [(0, 4), (1, 10)] {
        let (bucket, mut old, mut new) = (
            Flaky::default(),
            Leader::new(config(), 0),
            Leader::new(config(), 0),
        );
        old.elect(1, |_| {});
        old.add(4);
        old.settle(&bucket);
        new.elect(log_epoch, |_| {});
        new.add(10);
        new.delete_untiered(6);
        assert_eq!(new.replica.log().epoch_of(Offset(3)), None);

        new.elect_uncleanly(2);
        new.settle(&bucket);
        assert_eq!(new.replica.high_watermark(), Offset(end));
        assert_eq!(bucket.manifest().last_epoch, Some(LeaderEpoch(1)));
    }
}

#[test]
fn an_unclean_leader_that_continues_an_emptied_manifest_replaces_its_epochs() {
    let [mut old, mut trimming, mut longer, mut empty] =
        [0, 0, 8, 0].map(|records| Leader::new(config(), records));
    let bucket = Flaky::default();
    for (leader, records) in [(&mut old, 4), (&mut trimming, 7)] {
        leader.elect(1, |_| {});
        leader.add(records);
    }
    old.settle(&bucket);
    trimming.delete_untiered(6);
    trimming.elect(2, |_| {});
    trimming.run(&bucket, [Step::Load, Step::Fence, Step::Trim(Offset(6))]);
    assert_eq!(
        (bucket.manifest().end, bucket.manifest().last_epoch),
        (Offset(6), None)
    );

    longer.elect_uncleanly(3);
    longer.settle(&bucket);
    empty.elect_uncleanly(4);
    empty.settle(&bucket);
    assert_eq!(empty.replica.log().epoch_of(Offset(7)), Some(LeaderEpoch(0)));
    assert_eq!(empty.consume(&bucket), [6, 7]);
}

/// KAFKA-15351, KAFKA-15352, KAFKA-16146. `tests/it/tiered.rs` of the CLI restarts a broker.
#[test]
fn the_start_rises_before_objects_are_deleted_and_a_new_leader_takes_it_from_the_manifest() {
    let (bucket, mut first, mut second) = (
        Flaky::default(),
        Leader::new(config(), 8),
        Leader::new(config(), 8),
    );
    first.settle(&bucket);
    first
        .replica
        .delete_records(Some(Offset(5)), &mut Vec::new())
        .unwrap();
    first.work(&bucket);
    assert_eq!(
        (
            first.starts().0,
            bucket.manifest().offsets().start.0,
            bucket.pieces().len()
        ),
        (5, 5, 8)
    );
    second.now_ms = first.now_ms;
    second.elect(1, |_| {});
    second.settle(&bucket);
    assert_eq!(
        (second.consume(&bucket), bucket.pieces().len()),
        (offsets(5..8), 4)
    );
}

/// Starts the next epoch with broker 2 as a replica outside the ISR.
pub(super) fn elect_with_follower(leader: &mut Leader) -> Member {
    let epoch = leader.replica.leader_epoch().unwrap().0 + 1;
    let member = Member {
        id: BrokerId(2),
        broker_epoch: Some(model::BrokerEpoch(1)),
        in_sync: false,
        is_active: true,
    };
    leader.elect(epoch, |it| it.members.push(member));
    member
}

/// KAFKA-17020, KAFKA-16711. A replica that was reopened or moved knows as little as this follower.
#[test]
fn every_fetch_response_lets_a_follower_release_its_segments() {
    let (bucket, mut leader, mut follower) = (
        Flaky::default(),
        Leader::new(config(), 7),
        Leader::new(config(), 7),
    );
    let member = elect_with_follower(&mut leader);
    leader.settle(&bucket);
    let following = Following {
        leader: BrokerId(1),
        leader_epoch: LeaderEpoch(1),
    };
    follower.replica.follow(following, 1, &mut Vec::new());
    follower.work(&bucket);
    assert_eq!(follower.starts(), (0, 0));
    let fetch = Fetch {
        offset: Offset(7),
        isolation: Isolation::LogEnd,
        current_leader_epoch: Some(LeaderEpoch(1)),
        last_fetched_epoch: Some(LeaderEpoch(0)),
        ..leader.remote_read(0, 1).fetch
    };
    let asked = FollowerFetch {
        follower: member.id,
        broker_epoch: Some(model::BrokerEpoch(1)),
        end: ToldEnd::Log(None),
        log_start_offset: Offset::ZERO,
        bootstrap: Bootstrap::LocalStart,
        fetch,
    };
    let seen = leader
        .replica
        .plan_follower_fetch(&asked, &mut Vec::new())
        .unwrap()
        .read()
        .unwrap()
        .seen;
    let marks = LeadersMarks {
        age_ms: 0,
        tier: seen.tier,
        high_watermark: seen.high_watermark,
        log_start_offset: seen.log_start_offset,
    };
    follower
        .replica
        .append_fetched((following, Offset(7)), &Bytes::new(), marks, NOW, &mut Vec::new())
        .unwrap();
    follower.work(&bucket);
    assert_eq!(follower.starts(), (0, 7));
}

/// Redpanda 9597.
#[test]
fn a_segment_that_two_leaders_upload_has_two_names_and_the_live_one_stays() {
    let (bucket, mut old, mut new) = (
        Flaky::default(),
        Leader::new(config(), 3),
        Leader::new(config(), 3),
    );
    (0..3).for_each(|_| drop(old.step(&bucket)));
    let first = bucket.pieces();
    assert_eq!(
        (first.len(), bucket.manifest().bytes()),
        (2, 0),
        "it is uploaded and not added"
    );
    new.elect(1, |_| {});
    new.settle(&bucket);
    (0..12).for_each(|_| drop(old.work(&bucket)));
    assert!(bucket.pieces().iter().all(|key| !first.contains(key)));
    assert_eq!(new.consume(&bucket), offsets(0..3));
}

/// Redpanda 29674. `tests/it/tiered.rs` of the CLI starts a broker without its bucket.
#[test]
fn nothing_is_deleted_locally_before_the_manifest_covers_it() {
    for text in ["", "PUT topics/orders.1/0/000", "PUT topics/orders.1/0/manifest"] {
        let (bucket, mut leader) = (
            Flaky::default(),
            Leader::new(
                LogConfig {
                    retention_ms: Some(1 << 40),
                    ..config()
                },
                6,
            ),
        );
        bucket.set(Some((text, Fault::Fails)));
        (0..3).for_each(|_| assert!(leader.work(&bucket).is_some()));
        assert_eq!(leader.starts(), (0, 0));
    }
}

/// KAFKA-16780, KAFKA-17801.
#[test]
fn a_segment_lists_the_aborted_transactions_whose_markers_come_later() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 0));
    leader.begin_transaction(7);
    leader.add(7);
    leader.settle(&bucket);
    assert_eq!(bucket.pieces(), [""; 0], "the transaction is open");
    leader.end_transaction(7, ControlRecordType::Abort);
    leader.begin_transaction(8);
    leader.end_transaction(8, ControlRecordType::Abort);
    leader.settle(&bucket);
    let aborted = leader.fetch(&bucket, 0).unwrap().aborted.unwrap();
    assert_eq!(
        aborted
            .iter()
            .map(|it| (it.producer_id.0, it.first_offset.0))
            .collect::<Vec<_>>(),
        [(7, 0)]
    );
    assert_eq!(bucket.count("GET topics/orders.1/0/00000000000000000008"), 0);
}

/// KAFKA-19462, KAFKA-19795, KAFKA-19763.
#[test]
fn reads_stay_within_their_size_and_loads_within_the_cache() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 40));
    leader.settle(&bucket);
    leader.fetch(&bucket, 0).unwrap();
    let mut size = |max_bytes, first_batch| {
        let mut read = leader.remote_read(0, max_bytes);
        read.fetch.first_batch = first_batch;
        let Lookup::Found(records) = leader.look(&read, 0) else {
            panic!()
        };
        records.into_fetched(&read).records.len() as u64
    };
    assert_eq!(
        [
            size(1, FirstBatch::Whole),
            size(1, FirstBatch::Limited),
            size(139, FirstBatch::Whole)
        ],
        [BATCH_BYTES, 0, BATCH_BYTES]
    );
    leader.cache = Cache::new(400);
    let (mut waiting, mut rounds) = (offsets(0..40), 0);
    while !waiting.is_empty() {
        waiting.retain(|offset| {
            leader.look(&leader.remote_read(*offset, 1), 0) == Lookup::Found(RemoteRecords::default())
        });
        (leader.now_ms, rounds) = (leader.now_ms + 2_000, rounds + 1);
        leader.load(&bucket);
        assert!(leader.cache.used_bytes() <= 400 && rounds < 200, "{waiting:?}");
    }
}

/// KAFKA-15776.
#[test]
fn a_load_outlives_the_fetch_that_began_it() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 2));
    leader.settle(&bucket);
    let read = leader.remote_read(0, 1);
    for _index_then_block in 0..2 {
        leader.look(&read, 0);
        let load = leader.cache.next_load(leader.now_ms).unwrap();
        leader.now_ms += 25_000;
        leader.look(&read, 1);
        assert_eq!(
            (
                leader.cache.queued(),
                leader.cache.finish(ready(load.run(&bucket)), leader.now_ms)
            ),
            (0, vec![0, 1])
        );
    }
    assert_ne!(leader.look(&read, 2), Lookup::Found(RemoteRecords::default()));
}

/// KAFKA-15388.
#[test]
fn a_read_in_a_gap_that_compaction_left_goes_on_to_the_next_record() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(compacted(), 9));
    leader.settle(&bucket);
    assert_eq!(leader.consume(&bucket), [8]);
    for offset in 0..9 {
        let bytes = leader.fetch(&bucket, offset).unwrap().records.to_bytes().unwrap();
        assert!(batches(&bytes).next().unwrap().unwrap().header().last_offset() >= Offset(offset));
    }
}

/// Redpanda 18097, 18112, 28642.
#[test]
fn a_lookup_by_time_is_never_below_the_start_and_a_missing_object_is_an_error() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 8));
    leader.settle(&bucket);
    leader
        .replica
        .delete_records(Some(Offset(3)), &mut Vec::new())
        .unwrap();
    leader.settle(&bucket);
    let found = [0, 3, 6, 8].map(|offset| leader.find(&bucket, OffsetQuery::Time(NOW + offset)).unwrap());
    assert_eq!(found, [3, 3, 6, -1]);
    bucket.objects.apply(&Request::Delete(bucket.pieces())).unwrap();
    assert!(leader.find(&bucket, OffsetQuery::Time(NOW)).is_err());
}

/// KAFKA-15481, KAFKA-17184, Redpanda 19629.
#[test]
fn readers_share_one_load_and_a_failed_one_blocks_nobody() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    let (read, before) = (leader.remote_read(0, 1), bucket.count("GET"));
    (0..100).for_each(|waiter| drop(leader.look(&read, waiter)));
    bucket.set(Some(("GET topics/orders.1/0/00000000000000000000", Fault::Fails)));
    leader.load(&bucket);
    assert_eq!(bucket.count("GET"), before + 1);
    assert_eq!(leader.look(&read, 0), Lookup::Found(RemoteRecords::default()));
    assert!(!leader.fetch(&bucket, 2).unwrap().records.is_empty());
    bucket.set(None);
    assert_eq!(leader.consume(&bucket), offsets(0..4));
}

fn purge() -> Purge {
    Purge {
        location: tier(1).location,
        term: 0,
        partitions: 1,
    }
}

/// Redpanda 10315. The controller's tests show that the purge is in the metadata until a broker completes it.
#[test]
fn an_interrupted_purge_is_repeated_and_a_late_leader_adds_nothing() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    bucket.set(Some(("DELETE", Fault::Fails)));
    assert!(ready(catalog::purge(&bucket, &purge())).is_err());
    bucket.set(None);
    leader.add(3);
    leader.work(&bucket);
    assert!(matches!(leader.work(&bucket), Some(TierError::Deleted(_))));
    assert_eq!(ready(catalog::purge(&bucket, &purge())), Ok(Some(6)));
    assert!(bucket.pieces().is_empty() && bucket.manifest().is_deleted());
}

/// Redpanda's documentation warns of this.
#[test]
fn turning_tiering_off_and_on_leaves_no_gap() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    let with = |tier| Arc::new(LogConfig { tier, ..config() });
    leader.settle(&bucket);
    leader
        .replica
        .set_log_config(with(config().tier.map(|it| TierConfig {
            mode: storage::TierMode::CopyDisabled,
            ..it
        })));
    leader.add(4);
    leader.settle(&bucket);
    assert_eq!((leader.starts(), bucket.manifest().offsets().end.0), ((0, 4), 4));
    leader.replica.set_log_config(with(config().tier));
    leader.settle(&bucket);
    assert_eq!(
        (leader.starts(), leader.consume(&bucket)),
        ((0, 8), offsets(0..8))
    );
    leader.add(3);
    leader.replica.set_log_config(with(None));
    leader
        .replica
        .set_log_config(with(config().tier.map(|it| TierConfig { generation: 2, ..it })));
    ready(catalog::purge(&bucket, &purge())).unwrap();
    leader.elect(1, |_| {});
    leader.settle(&bucket);
    assert_eq!(
        (leader.starts(), leader.consume(&bucket)),
        ((8, 11), offsets(8..11))
    );
}

/// KAFKA-19530, KAFKA-17995.
#[test]
fn the_lag_is_known_during_an_outage_and_huge_limits_delete_nothing() {
    let huge = LogConfig {
        retention_ms: Some(i64::MAX),
        file_delete_delay_ms: i64::MAX,
        ..retaining(u64::MAX)
    };
    let (bucket, mut leader) = (Flaky::default(), Leader::new(huge, 4));
    bucket.set(Some(("", Fault::Fails)));
    leader.work(&bucket);
    assert_eq!(leader.replica.log().upload_lag(), (2, 4 * BATCH_BYTES));
    bucket.set(None);
    leader.settle(&bucket);
    assert_eq!(
        (leader.replica.log().upload_lag(), leader.consume(&bucket)),
        ((0, 0), offsets(0..4))
    );
}

/// KIP-1023.
#[test]
fn an_empty_follower_starts_at_the_tiered_end_only_if_told_to() {
    let mut config = config();
    config.tier.as_mut().unwrap().local_retention_bytes = None;
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config, 7));
    let member = elect_with_follower(&mut leader);
    leader.settle(&bucket);
    let mut start = |bootstrap| {
        let asked = FollowerFetch {
            follower: member.id,
            broker_epoch: member.broker_epoch,
            end: ToldEnd::Log(None),
            log_start_offset: Offset::ZERO,
            bootstrap,
            fetch: Fetch {
                offset: Offset::ZERO,
                max_bytes: 1,
                first_batch: FirstBatch::Whole,
                isolation: Isolation::LogEnd,
                source: Source::Leader,
                current_leader_epoch: Some(LeaderEpoch(1)),
                last_fetched_epoch: None,
            },
        };
        match leader
            .replica
            .plan_follower_fetch(&asked, &mut Vec::new())
            .and_then(|it| it.read())
        {
            Err(FetchRefused::MovedToTier(_, state)) => state.offset.0,
            fetched => fetched.map(|_| 0).unwrap(),
        }
    };
    assert_eq!(
        [start(Bootstrap::LocalStart), start(Bootstrap::TieredEnd)],
        [0, 6]
    );
}

/// KIP-1241.
#[test]
fn an_upload_waits_for_the_copy_lag_in_time_or_in_bytes() {
    let mut config = config();
    let tier = config.tier.as_mut().unwrap();
    (tier.copy_lag_ms, tier.copy_lag_bytes, tier.local_retention_bytes) = (600_000, 3 * BATCH_BYTES, None);
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config, 7));
    leader.settle(&bucket);
    assert_eq!(bucket.manifest().end, Offset(4));
    leader.now_ms += 600_000;
    leader.settle(&bucket);
    assert_eq!(bucket.manifest().end, Offset(6));
}

#[test]
fn a_failed_sweep_does_not_hold_back_deletions_during_an_upload_backlog() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    leader.settle(&bucket);
    leader.add(40);
    bucket.set(Some(("LIST", Fault::Fails)));
    leader.now_ms += 2 * LIMITS.sweep_interval_ms;
    assert!(leader.step(&bucket).unwrap().is_err());
    leader
        .replica
        .delete_records(Some(Offset(4)), &mut Vec::new())
        .unwrap();
    let before = bucket.count("DELETE");
    for _ in 0..10 {
        leader.add(4);
        leader.step(&bucket);
        leader.now_ms += DELETE_DELAY_MS;
    }
    assert!(bucket.count("DELETE") > before);
}

#[test]
fn a_sweep_that_keeps_timing_out_does_not_starve_uploads() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(config(), 4));
    (0..2).for_each(|_| drop(leader.step(&bucket)));
    bucket.set(Some(("LIST", Fault::Fails)));
    // The first sweep is due.
    leader.now_ms += config().file_delete_delay_ms;
    for _ in 0..20 {
        leader.step(&bucket);
        leader.now_ms += LIMITS.interval_ms;
    }
    assert!(bucket.count("LIST") > 2 && bucket.manifest().offsets().end > Offset::ZERO);
}

/// A compacted log with new segments, whose deletions and first sweep are due.
fn with_cleanup_due() -> (Flaky, Leader) {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(compacted(), 6));
    (0..2).for_each(|_| assert_eq!(leader.work(&bucket), None));
    leader.now_ms += 2 * DELETE_DELAY_MS;
    leader.add(6);
    (bucket, leader)
}

impl Leader {
    /// Runs a step after a wait, and returns whether a compaction has reached the active segment. A failure takes a minute.
    fn step_slowly(&mut self, bucket: &Flaky, wait_ms: i64) -> bool {
        self.now_ms += wait_ms;
        self.replica
            .delete_old_segments(self.now_ms, &mut Vec::new())
            .unwrap();
        let done = self.step(bucket);
        if matches!(done, Some(Err(_))) {
            self.now_ms += 60_000;
            self.task.back_off_from(self.now_ms);
        }
        done == Some(Ok(Done::Compacted(Offset(12))))
    }
}

#[test]
fn deletions_and_sweeps_that_keep_timing_out_starve_neither_compaction_nor_each_other() {
    // The empty text matches both.
    let requests = [
        ("DELETE", "DELETE"),
        ("LIST", "LIST"),
        ("", "LIST"),
        ("", "DELETE"),
    ];
    for ((request, retried), wait_ms) in requests.into_iter().flat_map(|it| [(it, 1_000), (it, 25_000)]) {
        let (bucket, mut leader) = with_cleanup_due();
        bucket.set(Some((request, Fault::FailsCleanup)));
        let compactions = (0..200).filter(|_| leader.step_slowly(&bucket, wait_ms)).count();
        assert!(
            compactions == 1 && bucket.count(retried) > 3,
            "{request} {retried} {wait_ms}"
        );
        bucket.set(None);
        leader.settle(&bucket);
        let (manifest, dir) = (bucket.manifest(), dir(1));
        let named = manifest.segments().iter().flat_map(|it| it.keys(&dir));
        assert_eq!(
            (leader.task.error(), bucket.pieces().len()),
            (None, named.count())
        );
    }
}

// It holds the broker's permit.
#[test]
fn a_compaction_that_has_begun_ends_before_a_failed_deletion_is_retried() {
    let (bucket, mut leader) = with_cleanup_due();
    bucket.set(Some(("", Fault::FailsCleanup)));
    assert!((0..100).any(|_| !leader.step_slowly(&bucket, 1_000) && leader.task.is_compacting()));
    let before = bucket.count("DELETE");
    // Each step waits for a thread for longer than the backoff.
    (0..20)
        .find(|_| !leader.step_slowly(&bucket, 60_000) && bucket.count("DELETE") > before)
        .unwrap();
    assert!(!leader.task.is_compacting());
}
