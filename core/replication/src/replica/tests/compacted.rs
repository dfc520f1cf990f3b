//! Followers of a compacted log whose leader has compacted past their log end offset.

use model::{ProducerEpoch, ProducerId};
use storage::{CleanProgress, CleanerLimits, Cleaning, CleanupPolicy};
use wire::records::{ControlRecordType, EndTransactionMarker, Producer};

use super::stage::*;
use super::*;

const DELETE_RETENTION_MS: i64 = 3_600_000;
const ALL: &[usize] = &[0, 1, 2];

/// Every batch gets its own segment, so that all but the last can be compacted.
fn compacted() -> Stage {
    let config = LogConfig {
        cleanup: CleanupPolicy {
            delete: false,
            compact: true,
        },
        segment_bytes: 100,
        delete_retention_ms: DELETE_RETENTION_MS,
        ..LogConfig::default()
    };
    let mut stage = Stage::configured(Durability::Fsync, &config);
    stage.least = 1;
    stage
}

impl Stage {
    fn put(&mut self, leader: usize, key: &str, value: Option<&str>) {
        let mut builder = BatchBuilder::new();
        let value = value.map(str::as_bytes);
        builder.append(NOW, Some(key.as_bytes()), value, &[]).unwrap();
        self.append_batch(leader, builder, Origin::Client);
    }

    fn append_batch(&mut self, leader: usize, builder: BatchBuilder, origin: Origin) {
        let (sent, replica) = (builder.build().unwrap(), &mut self.nodes[leader].replica);
        let appended = replica.append(&sent, origin, Acks::All, NOW, &mut self.woken);
        appended.unwrap();
        self.sync(leader);
    }

    fn compact(&mut self, id: usize) {
        let replica = &mut self.nodes[id].replica;
        // Large segments from now on, or the cleaner would keep each batch as the last of its segment.
        let small = replica.log().config().clone();
        let large = LogConfig {
            segment_bytes: 1 << 20,
            ..(*small).clone()
        };
        replica.set_log_config(Arc::new(large));
        let log = replica.to_clean().unwrap();
        let dirt = log.look(None, self.now_ms).unwrap();
        let limits = CleanerLimits {
            map_bytes: 1 << 20,
            load_factor: 0.9,
            read_bytes: 0,
        };
        let mut cleaning = Cleaning::begin(log, dirt, limits, [1, 2], self.now_ms).unwrap();
        while !matches!(cleaning.step().unwrap(), CleanProgress::Done(_)) {
            replica.take_cleaned();
        }
        replica.set_log_config(small);
    }

    /// The keys of all records of a replica, in order.
    fn keys(&self, id: usize) -> Vec<String> {
        let log = self.nodes[id].replica.log();
        let (mut keys, mut offset) = (Vec::new(), log.log_start_offset());
        while offset < log.log_end_offset() {
            let read = log.read(offset, 1 << 20, log.log_end_offset(), FirstBatch::Whole);
            for batch in batches(&read.unwrap().records.to_bytes().unwrap()) {
                let batch = batch.unwrap();
                offset = Offset(batch.header().last_offset().0 + 1);
                let mut records = batch.records(log.config().decompression_limit).unwrap();
                while let Some(record) = records.next_stored() {
                    keys.push(String::from_utf8_lossy(record.unwrap().record.key.unwrap()).into_owned());
                }
            }
        }
        keys
    }
}

/// Follower 1 has the key `deleted` and leaves the ISR. The leader deletes that key and compacts once.
fn deleted_while_away() -> Stage {
    let mut stage = compacted();
    stage.elect(0, 1, &[0, 1]);
    stage.put(0, "deleted", Some("v"));
    stage.catch_up(1);
    stage.elect(0, 2, &[0]);
    for (key, value) in [
        ("a", Some("1")),
        ("deleted", None),
        ("a", Some("2")),
        ("b", Some("1")),
    ] {
        stage.put(0, key, value);
    }
    stage.compact(0);
    stage
}

#[test]
fn a_follower_that_missed_a_tombstone_does_not_bring_the_key_back() {
    let mut stage = deleted_while_away();
    stage.now_ms += DELETE_RETENTION_MS;
    stage.compact(0);
    assert_eq!(stage.keys(0), ["a", "b"]);
    stage.catch_up(1);
    assert_eq!(stage.keys(1), ["a", "b"]);
}

#[test]
fn a_failed_full_truncation_leaves_no_gap_under_a_leader_that_has_not_compacted() {
    let mut stage = compacted();
    stage.elect(0, 1, ALL);
    stage.put(0, "kept", Some("v"));
    stage.catch_up(1);
    stage.elect(0, 2, &[0, 2]);
    for key in ["a", "a", "b"] {
        stage.put(0, key, Some("v"));
    }
    stage.catch_up(2);
    // As after a response of broker 0, had that compacted.
    stage.fail_to_restart_at(1, Offset(0));
    stage.elect(2, 3, &[2]);
    stage.catch_up(1);
    assert_eq!(stage.proposes(2), Some(vec![2, 1]));
    assert_eq!(stage.keys(1), ["kept", "a", "a", "b"]);
}

#[test]
fn a_truncation_starts_over_if_a_new_cleanup_policy_moves_it_below_the_checkpoints() {
    let mut stage = compacted();
    stage.elect(0, 1, &[0]);
    for key in ["kept", "a", "a", "b"] {
        stage.put(0, key, Some("v"));
    }
    stage.compact(0);
    stage.elect(1, 2, &[1]);
    let Node { disk, replica, .. } = &mut stage.nodes[0];
    let dir = storage::LogDir::open(Arc::new(disk.clone()), "/data".as_ref()).unwrap();
    let announced = replica.announce_cut(Offset(2)).unwrap();
    let ticket = dir.begin_cut(None, || Ok(announced)).unwrap().unwrap();
    replica.set_log_config(Arc::default());
    let truncated = replica.truncate(ticket, NOW, &mut stage.woken);
    assert!(matches!(truncated, Err(CutRefused::Overtaken)), "{truncated:?}");
    assert_eq!(stage.end(0), 4);
    drop(dir);
    stage.cut(0, Offset(2));
    assert_eq!(stage.end(0), 1);
}

/// The leader has restarted without a checkpoint of its high watermark, which cannot advance below `min.insync.replicas`.
fn with_a_stale_high_watermark(in_sync: &[usize]) -> Stage {
    let mut stage = deleted_while_away();
    stage.now_ms += DELETE_RETENTION_MS;
    stage.compact(0);
    let leader = stage.nodes.remove(0);
    let replica = Replica::new(
        leader.replica.into_log(&mut Vec::new()),
        Durability::Fsync,
        Offset::ZERO,
    );
    stage.nodes.insert(0, Node { replica, ..leader });
    stage.least = 3;
    stage.elect(0, 3, in_sync);
    stage
}

// Found by the simulator.
#[test]
fn nor_does_it_if_the_leaders_high_watermark_is_still_behind_the_gap() {
    let mut stage = with_a_stale_high_watermark(&[0]);
    assert_eq!(stage.fetch_one(1), Heard::Cut(0));
    while stage.end(1) < stage.end(0) {
        assert_eq!(stage.fetch_one(1), Heard::Records(1));
    }
    assert_eq!(stage.keys(1), ["a", "b"]);
}

// A mirror leaves such gaps in uncommitted records.
#[test]
fn a_follower_in_the_isr_keeps_its_log_at_a_gap() {
    assert_eq!(
        with_a_stale_high_watermark(&[0, 1]).fetch_one(1),
        Heard::Records(1)
    );
}

#[test]
fn a_follower_that_returns_within_delete_retention_ms_keeps_its_log() {
    let mut stage = deleted_while_away();
    stage.now_ms += DELETE_RETENTION_MS - 1;
    stage.catch_up(1);
    assert_eq!(stage.keys(1), ["deleted", "deleted", "a", "b"]);
}

#[test]
fn a_follower_keeps_its_log_after_any_outage_if_nothing_was_compacted() {
    let mut stage = compacted();
    stage.elect(0, 1, &[0]);
    stage.put(0, "a", Some("1"));
    stage.catch_up(1);
    stage.put(0, "a", Some("2"));
    stage.now_ms += 10 * DELETE_RETENTION_MS;
    assert_eq!(stage.fetch(1), Heard::Records(1));
}

/// Follower 2 has begun to replicate an old log with gaps from the start, and has its first batch.
fn replicating_an_old_log() -> Stage {
    let mut stage = deleted_while_away();
    stage.now_ms += 10 * DELETE_RETENTION_MS;
    stage.compact(0);
    assert_eq!(stage.fetch_one(2), Heard::Records(1));
    stage
}

#[test]
fn a_new_replica_of_an_old_compacted_log_is_not_restarted() {
    let mut stage = replicating_an_old_log();
    while stage.end(2) < stage.end(0) {
        assert_eq!(stage.fetch_one(2), Heard::Records(1));
    }
    assert_eq!(stage.keys(2), ["a", "b"]);
}

#[test]
fn a_new_replica_that_pauses_beyond_delete_retention_ms_is_restarted() {
    let mut stage = replicating_an_old_log();
    stage.now_ms += DELETE_RETENTION_MS + 1;
    assert_eq!(stage.fetch_one(2), Heard::Cut(0));
}

/// Follower 2 has begun to replicate from the start, and has the first batch. `write` appends the log, which the leader then
/// compacts often enough to remove a tombstone or a marker.
fn replicating_slowly(write: impl FnOnce(&mut Stage)) -> Stage {
    let mut stage = compacted();
    stage.elect(0, 1, &[0]);
    write(&mut stage);
    for key in ["b", "c", "d"] {
        stage.put(0, key, Some("v"));
    }
    for _ in 0..3 {
        assert_eq!(stage.fetch_one(2), Heard::Records(1));
        stage.compact(0);
        stage.now_ms += DELETE_RETENTION_MS;
    }
    stage.catch_up(2);
    stage
}

// Redpanda #16295.
#[test]
fn a_tombstone_stays_until_a_replica_that_is_catching_up_has_it() {
    let mut stage = replicating_slowly(|stage| {
        for key in ["deleted", "1", "2", "3"] {
            stage.put(0, key, Some("v"));
        }
        stage.put(0, "deleted", None);
    });
    assert_eq!(
        stage.keys(2),
        ["deleted", "1", "2", "3", "deleted", "b", "c", "d"]
    );
    stage.compact(0);
    assert_eq!(stage.keys(0), ["1", "2", "3", "b", "c", "d"]);
}

#[test]
fn it_does_not_stay_for_a_replica_that_left_the_isr_and_stopped() {
    let mut stage = deleted_while_away();
    assert_eq!(stage.fetch_one(1), Heard::Records(1));
    stage.now_ms += DELETE_RETENTION_MS;
    stage.compact(0);
    assert_eq!(stage.keys(0), ["a", "b"]);
}

// The leader has forgotten that it was catching up.
#[test]
fn a_new_replica_is_restarted_at_a_gap_after_a_new_epoch_of_the_same_leader() {
    let mut stage = replicating_an_old_log();
    stage.elect(0, 3, &[0]);
    assert_eq!(stage.fetch_one(2), Heard::Cut(0));
}

#[test]
fn so_does_an_abort_marker() {
    let (id, epoch) = (ProducerId(7), ProducerEpoch(0));
    let stage = replicating_slowly(|stage| {
        for (base_sequence, kind) in [(0, ControlRecordType::Abort), (1, ControlRecordType::Commit)] {
            let producer = Producer {
                id,
                epoch,
                base_sequence,
            };
            let mut records = BatchBuilder::new().with_producer(producer).transactional();
            records.append(NOW, Some(b"k"), Some(b"v"), &[]).unwrap();
            stage.append_batch(0, records, Origin::Client);
            for key in 0..3 {
                stage.put(0, &format!("{base_sequence}{key}"), Some("v"));
            }
            let marker = EndTransactionMarker {
                kind,
                coordinator_epoch: 0,
            };
            let marker = BatchBuilder::end_transaction(marker, id, epoch, NOW).unwrap();
            stage.append_batch(0, marker, Origin::Coordinator);
        }
    });
    let log = stage.nodes[2].replica.log().reader();
    assert_eq!(log.aborted_transactions(Offset(0), Offset(1)).unwrap().len(), 1);
}

// Found by the simulator: the leader had removed the tombstones of the delayed records meanwhile.
#[test]
fn so_is_one_whose_first_response_was_delayed_that_long() {
    let mut stage = deleted_while_away();
    stage.now_ms += 10 * DELETE_RETENTION_MS;
    stage.compact(0);
    stage.next_delay_ms = DELETE_RETENTION_MS + 1;
    assert_eq!(stage.fetch_one(2), Heard::Records(1));
    assert_eq!(stage.fetch_one(2), Heard::Cut(0));
}

#[test]
fn a_replica_of_a_compacted_log_finds_the_uncommitted_record_of_a_former_leader() {
    let mut stage = compacted();
    stage.elect(0, 1, ALL);
    stage.put(0, "committed", Some("v"));
    stage.catch_up(1);
    stage.put(0, "never committed", Some("v"));
    stage.elect(1, 2, &[1]);
    for _ in 0..4 {
        stage.put(1, "filler", Some("v"));
    }
    stage.compact(1);
    stage.catch_up(2);
    stage.elect(2, 3, &[2]);
    stage.catch_up(0);
    assert_eq!(stage.keys(0), ["committed", "filler", "filler"]);
}

#[test]
fn so_it_does_if_the_former_leader_had_committed_nothing() {
    let mut stage = compacted();
    stage.elect(0, 1, ALL);
    stage.put(0, "never committed", Some("v"));
    stage.elect(1, 2, &[1]);
    for _ in 0..4 {
        stage.put(1, "filler", Some("v"));
    }
    stage.compact(1);
    stage.catch_up(2);
    stage.elect(2, 3, &[2]);
    stage.catch_up(0);
    assert_eq!(stage.keys(0), ["filler", "filler"]);
}
