//! Tiering is enabled on a compacted topic whose replicas have not compacted equally far.

use replication::Member;
use storage::{CleanProgress, Cleaning, Disk as _};
use wire::records::Batch;

use super::*;

/// Offset 0 is the value of `k`, and offset 4 its tombstone.
fn with_a_deleted_key(config: LogConfig) -> Leader {
    let mut leader = Leader::new(config, 1);
    for key in ["a", "b", "c", "k", "d", "e", "f", "g"] {
        leader.append(BatchBuilder::new(), key, (key != "k").then_some("v"));
    }
    leader.elect_with_a_follower();
    leader
}

impl Leader {
    /// Ten seconds later. The follower is outside the ISR.
    fn elect_with_a_follower(&mut self) {
        self.now_ms += 10_000;
        self.elect(1, |it| {
            it.members.push(Member {
                id: BrokerId(2),
                in_sync: false,
                ..it.members[0]
            });
        });
    }

    fn compact_locally(&mut self) {
        self.sync();
        let log = self.replica.to_clean().unwrap();
        let dirt = log.look(None, self.now_ms).unwrap();
        let mut cleaning = Cleaning::begin(log, dirt, LIMITS.cleaner, [1, 2], self.now_ms).unwrap();
        while !matches!(cleaning.step().unwrap(), CleanProgress::Done(_)) {
            self.replica.take_cleaned();
        }
        self.replica.take_cleaned();
        self.now_ms += 10_000;
    }

    /// Returns the number of records in the first remote segment.
    fn upload_one_segment(&mut self, bucket: &Flaky) -> i32 {
        while !matches!(self.step(bucket).unwrap().unwrap(), Done::Uploaded { .. }) {}
        let (bytes, _) = ready(read_segment(bucket, &dir(1), &bucket.manifest().segments()[0])).unwrap();
        batches(&bytes).map(|it| it.unwrap().header().record_count).sum()
    }
}

#[test]
fn a_key_stays_deleted_if_the_next_leader_has_removed_its_tombstone() {
    for producer_ahead_ms in [0, 60_000] {
        let replica = |config| {
            let mut leader = with_a_deleted_key(config);
            leader.now_ms -= producer_ahead_ms;
            leader
        };
        let bucket = Flaky::default();
        replica(compacted()).upload_one_segment(&bucket);

        let mut next = replica(LogConfig {
            tier: None,
            ..compacted()
        });
        next.compact_locally();
        next.compact_locally();
        assert_eq!(next.consume(&bucket), [1, 2, 3, 5, 6, 7, 8]);
        next.replica.set_log_config(Arc::new(compacted()));
        next.elect(2, |_| {});
        next.settle(&bucket);
        assert_eq!(next.starts(), (0, 9));
        assert_eq!(
            next.consume(&bucket),
            [1, 2, 3, 5, 6, 7, 8],
            "{producer_ahead_ms}"
        );
    }
}

#[test]
fn a_deleted_value_is_uploaded_only_if_the_cleaner_may_not_remove_it() {
    let keeping = |delete_retention_ms, min_compaction_lag_ms| LogConfig {
        delete_retention_ms,
        min_compaction_lag_ms,
        ..compacted()
    };
    let uncompacted = LogConfig {
        delete_retention_ms: 1,
        ..config()
    };
    for (config, records) in [
        (keeping(1, 0), 1),
        (keeping(60_000, 0), 1),
        (keeping(60_000, 5_000), 1),
        (keeping(1, 60_000), 2),
        (uncompacted, 2),
    ] {
        let uploaded = with_a_deleted_key(config).upload_one_segment(&Flaky::default());
        assert_eq!(uploaded, records);
    }
}

#[test]
fn a_tombstone_of_an_old_message_format_keeps_its_value_out_of_the_bucket() {
    // Format v0 from the CRC on: magic, attributes, key and value.
    let value_of_k = (0x1fec_d70a_u32, &b"\0\0\0\0\0\x01k\0\0\0\x01v"[..]);
    let value_of_a = (0xbe77_f46c, &b"\0\0\0\0\0\x01a\0\0\0\x01v"[..]);
    let tombstone = (0x9082_04f6, &b"\0\0\0\0\0\x01k\xff\xff\xff\xff"[..]);
    let message = |offset: i64, (crc, rest): (u32, &[u8])| {
        let size = u32::try_from(4 + rest.len()).unwrap();
        [
            &offset.to_be_bytes()[..],
            &size.to_be_bytes(),
            &crc.to_be_bytes(),
            rest,
        ]
        .concat()
    };
    let mut leader = damage::reopen(Leader::new(compacted(), 3), |disk| {
        let path = |base: i64| PathBuf::from(format!("/data/orders-0/{base:020}.log"));
        let first = [message(0, value_of_k), message(1, value_of_a)].concat();
        disk.write(&path(0), &first).unwrap();
        disk.write(&path(2), &message(2, tombstone)).unwrap();
        for index in [0, 2].map(|base| path(base).with_extension("index")) {
            disk.remove_file(&index).unwrap();
        }
    });
    leader.elect_with_a_follower();
    let bucket = Flaky::default();
    while !matches!(leader.step(&bucket).unwrap().unwrap(), Done::Uploaded { .. }) {}
    let (bytes, _) = ready(read_segment(&bucket, &dir(1), &bucket.manifest().segments()[0])).unwrap();
    let (emptied, kept) = bytes.split_at(bytes.len() - message(1, value_of_a).len());
    assert_eq!(kept, message(1, value_of_a));
    let emptied = Batch::parse(&Bytes::copy_from_slice(emptied));
    assert_eq!(emptied.map(|it| it.header().record_count), Ok(0));
}

#[test]
fn only_a_tombstone_with_a_commit_marker_keeps_a_value_out_of_the_bucket() {
    use ControlRecordType::{Abort, Commit};
    for (markers, records) in [(&[Commit][..], 1), (&[Abort], 2), (&[Abort, Commit], 2), (&[], 2)] {
        let mut leader = Leader::new(compacted(), 1);
        leader.append(BatchBuilder::new(), "a", Some("v"));
        let producer = Producer {
            id: ProducerId(7),
            epoch: ProducerEpoch(0),
            base_sequence: 0,
        };
        leader.append(
            BatchBuilder::new().with_producer(producer).transactional(),
            "k",
            None,
        );
        markers.iter().for_each(|kind| leader.end_transaction(7, *kind));
        leader.append(BatchBuilder::new(), "b", Some("v"));
        leader.append(BatchBuilder::new(), "c", Some("v"));
        let mut leader = damage::reopen(leader, |disk| {
            let dir = Path::new("/data/orders-0");
            let files = disk.list(dir).unwrap();
            let indexes = files.iter().filter(|it| it.name.ends_with(".txnindex"));
            indexes.for_each(|it| disk.remove_file(&dir.join(&it.name)).unwrap());
        });
        leader.elect_with_a_follower();
        assert_eq!(
            leader.upload_one_segment(&Flaky::default()),
            records,
            "{markers:?}"
        );
    }
}

// A restore from the bucket would lack both the value and the tombstone.
#[test]
fn a_tombstone_that_came_after_tiering_began_keeps_no_value_out() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(compacted(), 0));
    leader.settle(&bucket);
    for (key, value) in [("k", Some("v")), ("a", Some("v")), ("k", None)] {
        leader.append(BatchBuilder::new(), key, value);
    }
    leader.elect_with_a_follower();
    assert_eq!(leader.upload_one_segment(&bucket), 2);
}

#[test]
fn the_next_leader_looks_ahead_as_far_as_the_first_and_gives_its_memory_back() {
    let (bucket, mut leader) = (Flaky::default(), with_a_deleted_key(compacted()));
    while bucket.objects.keys().is_empty() {
        leader.step(&bucket).unwrap().unwrap();
    }
    leader.append(BatchBuilder::new(), "a", None);
    leader.task = Task::new(tier(1), 0, LeaderEpoch(1), LIMITS, 7);
    assert_eq!(leader.upload_one_segment(&bucket), 1);
    assert!(leader.task.is_looking_ahead());
    leader.settle(&bucket);
    assert!(!leader.task.is_looking_ahead());
}

// The gap may have held the marker that aborts a tombstone.
#[test]
fn the_lookahead_waits_at_a_gap_that_awaits_repair() {
    let remove = |disk: &SimDisk| {
        let path = Path::new("/data/orders-0/00000000000000000006.log");
        disk.remove_file(path).unwrap();
    };
    let (bucket, mut leader) = (
        Flaky::default(),
        damage::reopen(Leader::new(compacted(), 9), remove),
    );
    leader.elect_with_a_follower();
    let error = leader.work(&bucket);
    assert!(matches!(error, Some(TierError::Damaged { .. })), "{error:?}");
    assert_eq!(bucket.manifest().offsets().end, Offset(0));
}

#[test]
fn reading_ahead_does_not_clear_the_error_of_an_upload() {
    let (bucket, mut leader) = (Flaky::default(), Leader::new(compacted(), 140));
    leader.elect_with_a_follower();
    bucket.set(Some(("00000000000000000000-", Fault::Fails)));
    assert!(leader.work(&bucket).is_some());
    leader.now_ms += 10_000;
    assert_eq!(leader.step(&bucket), Some(Ok(Done::Nothing)));
    assert!(leader.task.error().is_some());
}
