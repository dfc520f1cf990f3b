//! Replicas on simulated disks are damaged, checked, and repaired from each other.

use std::io::IoSlice;

use bytes::Bytes;
use model::LeaderEpoch;
use wire::records::{BatchBuilder, ControlRecordType};

use super::*;
use crate::cleaner::{CleanProgress, CleanerLimits, Cleaning};
use crate::log::tests::support::*;
use crate::log::{CleanupPolicy, FirstBatch, Log, LogConfig, Origin, Shutdown};
use crate::segment::FileKind;
use disk::{Disk, SimDisk, SimFaults};

const DAY: i64 = 86_400_000;
/// An offset in the second segment of [`Replica::plain`].
const SECOND: i64 = 25;

struct Replica {
    disk: SimDisk,
    log: Log,
    compacted_upto: Offset,
    now_ms: i64,
}

impl Replica {
    fn new(seed: u64, config: LogConfig) -> Replica {
        let disk = SimDisk::new(seed);
        Replica {
            log: create(&disk, config),
            disk,
            compacted_upto: Offset::ZERO,
            now_ms: NOW,
        }
    }

    /// Several segments, with aborted transactions in each.
    fn plain(seed: u64) -> Replica {
        let mut it = Replica::new(seed, small());
        for n in 0..16 {
            append(
                &mut it.log,
                &timed(&[NOW + i64::from(n); 3], wire::records::Compression::NONE),
            );
            append(&mut it.log, &transactional(7, n, &["aborted"]));
            append_marker(&mut it.log, &marker(7, ControlRecordType::Abort));
        }
        sync(&mut it.log);
        it
    }

    /// A sealed segment with a batch for each record: `a=1`, or the tombstone `a=`.
    fn keyed(records: &[&str]) -> Replica {
        let cleanup = CleanupPolicy {
            delete: false,
            compact: true,
        };
        let mut it = Replica::new(
            1,
            LogConfig {
                cleanup,
                segment_bytes: 8 << 20,
                ..small()
            },
        );
        for record in records {
            let ((key, value), mut builder) = (record.split_once('=').unwrap(), BatchBuilder::new());
            let value = Some(value.as_bytes()).filter(|value| !value.is_empty());
            builder.append(NOW, Some(key.as_bytes()), value, &[]).unwrap();
            append(&mut it.log, &builder.build().unwrap());
        }
        it.log.roll_to(it.log.log_end_offset(), NOW).unwrap();
        sync(&mut it.log);
        it
    }

    fn compact(&mut self, now_ms: i64) {
        let log = self.log.to_clean(self.log.log_end_offset()).unwrap();
        let dirt = log.look(None, now_ms).unwrap();
        let limits = CleanerLimits {
            map_bytes: 1 << 20,
            load_factor: 0.9,
            read_bytes: 0,
        };
        let mut cleaning = Cleaning::begin(log, dirt, limits, [1, 2], now_ms).unwrap();
        while !matches!(cleaning.step().unwrap(), CleanProgress::Done(_)) {
            self.log.take_cleaned();
        }
        self.compacted_upto = dirt.upto;
    }

    fn sealed(&self, offset: i64) -> SealedSegment {
        self.log
            .sealed_segment(Offset(offset), self.log.log_end_offset())
            .unwrap()
    }

    /// Flips the last bit of the batch that holds an offset.
    fn damage(&self, offset: i64) {
        let sealed = self.sealed(offset);
        let batch = sealed.segment.locate(Offset(offset)).unwrap().0.unwrap();
        self.disk
            .flip_bit(&sealed.path(), batch.position + batch.size - 1, 0)
            .unwrap();
    }

    fn check(&self, offset: i64) -> Option<Findings> {
        let mut check = Check::begin(self.sealed(offset)).unwrap();
        while check.step().unwrap().is_some() {}
        check.finish(self.compacted_upto).unwrap()
    }

    fn begin(&self, findings: &Findings) -> Result<Repair, RepairError> {
        let log = self
            .log
            .to_repair(&findings.sealed)
            .ok_or(RepairError::Overtaken)?;
        Repair::begin(
            &log,
            findings,
            findings.fillings(&log, self.compacted_upto, self.now_ms),
        )
    }

    fn serve(&self, offset: Offset) -> Bytes {
        let read = self
            .log
            .read(offset, 200, self.log.log_end_offset(), FirstBatch::Whole);
        read.unwrap().records.to_bytes().unwrap()
    }

    fn drive(&self, mut repair: Repair) -> Result<(), RepairError> {
        loop {
            match repair.step()? {
                RepairProgress::Moved => {}
                RepairProgress::Wants { offset, .. } => repair.take(&self.serve(offset))?,
                RepairProgress::Exchanged => return Ok(()),
            }
        }
    }

    fn repair(&mut self, offset: i64, peer: &Replica) -> Result<(), RepairError> {
        let mut findings = self.check(offset).expect("the damage is found");
        let log = self.log.to_repair(&findings.sealed).unwrap();
        let done = match findings.holes.is_empty() {
            true => findings.rebuild_indexes(&log),
            false => self.begin(&findings).and_then(|repair| peer.drive(repair)),
        };
        log.tidy()?;
        self.log.take_cleaned();
        done
    }

    /// Why a repair is refused, which has changed nothing.
    fn refusal(&mut self, offset: i64, peer: &Replica) -> Unfit {
        let before = self.stored();
        let Err(RepairError::Peer(unfit)) = self.repair(offset, peer) else {
            panic!("the peer's copy was not refused")
        };
        assert_eq!(self.stored(), before);
        unfit
    }

    /// The files of the sealed segments, and whatever is left over beside them.
    fn stored(&self) -> Vec<(String, Vec<u8>)> {
        let mut names = files(&self.disk);
        let active = names
            .iter()
            .rev()
            .find_map(|name| name.strip_suffix(".log"))
            .unwrap()
            .to_owned();
        names.retain(|name| *name < active && !name.ends_with(".snapshot"));
        let read = |name: String| (name.clone(), self.disk.read(&self.log.dir().join(name)).unwrap());
        names.into_iter().map(read).collect()
    }

    fn crash(&mut self) {
        let end = self.log.log_end_offset().0;
        self.disk.crash();
        self.log = reopen(&self.disk, small(), Shutdown::Unclean, end).0;
    }

    fn offsets(&self) -> Vec<i64> {
        records(&self.log, self.log.log_start_offset())
            .iter()
            .map(|it| it.offset.0)
            .collect()
    }
}

#[test]
fn a_flipped_bit_in_any_byte_of_a_segment_is_found_and_repaired() {
    let (mut own, peer) = (Replica::plain(1), Replica::plain(2));
    let (sealed, sound) = (own.sealed(SECOND), peer.stored());
    for position in 0..sealed.size() {
        for bit in [0, 1 + (position % 7) as u8] {
            own.disk.flip_bit(&sealed.path(), position, bit).unwrap();
            own.repair(SECOND, &peer)
                .unwrap_or_else(|error| panic!("byte {position}, bit {bit}: {error}"));
            assert!(own.stored() == sound, "byte {position}, bit {bit}");
        }
    }
    assert_eq!(own.offsets(), peer.offsets());
}

#[test]
fn files_that_are_gone_cut_extended_or_overwritten_come_back() {
    let (mut own, peer) = (Replica::plain(1), Replica::plain(2));
    for kind in FileKind::ALL
        .into_iter()
        .filter(|kind| *kind != FileKind::Snapshot)
    {
        for harm in 0..6 {
            let path = own.sealed(SECOND).segment.files().path(kind);
            let file = own.disk.open(&path).unwrap();
            let length = file.len().unwrap();
            match harm {
                0 => own.disk.remove_file(&path),
                1 => file.set_len(0),
                2 => file.set_len(length - 3),
                3 => file.set_len(length + 24),
                4 => own.disk.flip_bit(&path, 7, 6),
                _ => file.write_all_at(&[IoSlice::new(&vec![9; length as usize])], 0),
            }
            .unwrap();
            own.repair(SECOND, &peer).unwrap();
            assert!(own.stored() == peer.stored(), "{kind:?}, {harm}");
            assert!(own.check(SECOND).is_none());
        }
    }
}

#[test]
fn an_index_that_points_behind_the_end_hides_no_record() {
    let (own, peer) = (Replica::plain(1), Replica::plain(2));
    own.disk
        .flip_bit(&own.sealed(0).segment.files().offset_index(), 4, 6)
        .unwrap();
    for offset in (0..SECOND).map(Offset) {
        assert_eq!(own.serve(offset), peer.serve(offset));
    }
}

#[test]
fn a_segment_that_vanished_while_the_node_was_down_is_fetched_into_the_one_before() {
    let (mut own, peer) = (Replica::plain(1), Replica::plain(2));
    own.sealed(SECOND).segment.remove_files().unwrap();
    own.crash();
    own.repair(0, &peer).unwrap();
    assert_eq!(own.offsets(), peer.offsets());
    let aborted = |it: &Replica| it.log.aborted_transactions(Offset(0), Offset(80)).unwrap();
    assert_eq!(aborted(&own), aborted(&peer));
}

fn enable_tiering(replica: &mut Replica) {
    let mut config = LogConfig::clone(replica.log.config());
    (config.cleanup.compact, config.tier) = (true, Some(crate::TierConfig::default()));
    replica.log.set_config(config.into());
}

/// A compacted and tiered log without its second segment, and where that started.
fn with_gap() -> (Replica, Offset) {
    let mut replica = Replica::plain(1);
    let second = replica.sealed(SECOND);
    second.segment.remove_files().unwrap();
    replica.crash();
    enable_tiering(&mut replica);
    assert_eq!(replica.log.short_segments(), [Offset::ZERO]);
    (replica, second.offsets().start)
}

#[test]
fn a_missing_segment_of_a_compacted_tiered_log_is_found_and_fetched() {
    for compacted_upto in [Offset::ZERO, with_gap().1] {
        let (mut own, peer) = (with_gap().0, Replica::plain(2));
        own.compacted_upto = compacted_upto;
        own.repair(0, &peer).unwrap();
        assert_eq!(own.offsets(), peer.offsets());
    }
}

#[test]
fn a_gap_that_the_peer_of_a_compacted_tiered_log_has_too_is_accepted() {
    let (mut own, peer) = (with_gap().0, with_gap().0);
    own.now_ms += 30 * DAY;
    own.repair(0, &peer).unwrap();
    assert_eq!(
        (own.offsets(), own.log.short_segments()),
        (peer.offsets(), vec![])
    );
}

#[test]
fn a_tiered_log_is_repaired_from_a_peer_that_was_compacted_before() {
    let [mut own, mut peer] = [(); 2].map(|()| Replica::keyed(&["a=1", "b=1", "b=2"]));
    peer.compact(NOW);
    enable_tiering(&mut own);
    own.damage(1);
    own.repair(0, &peer).unwrap();
    assert_eq!(own.offsets(), peer.offsets());
}

#[test]
fn a_truncation_before_a_gap_ends_the_gap() {
    let gap = with_gap().1.0;
    for end in [3, gap, gap + 1] {
        let mut own = with_gap().0;
        own.log.truncate_to(Offset(end), NOW).unwrap();
        assert_eq!(own.log.short_segments().is_empty(), end <= gap, "{end}");
    }
}

#[test]
fn a_power_cut_at_any_step_leaves_the_old_segment_or_the_repaired_one() {
    let peer = Replica::plain(0);
    for (seed, kind) in (0..6).zip([FileKind::Log, FileKind::Log, FileKind::TimeIndex].iter().cycle()) {
        for calls in 0.. {
            let mut own = Replica::plain(seed * 100 + calls);
            own.disk
                .flip_bit(&own.sealed(SECOND).segment.files().path(*kind), 25, 0)
                .unwrap();
            let damaged = own.stored();
            own.disk.cut_power_after(calls);
            let is_done = own.repair(SECOND, &peer).is_ok();
            own.crash();
            if !is_done && own.stored() == damaged {
                own.repair(SECOND, &peer).unwrap();
            }
            assert!(own.stored() == peer.stored(), "seed {seed}, after {calls} calls");
            assert_eq!(own.offsets(), peer.offsets());
            if is_done {
                assert!(calls > 5);
                break;
            }
        }
    }
}

#[test]
fn a_full_disk_changes_nothing_and_an_unreadable_page_is_a_hole() {
    let (mut own, peer) = (Replica::plain(1), Replica::plain(2));
    own.disk.set_faults(SimFaults {
        read_errors: 1_000_000,
        ..SimFaults::default()
    });
    assert_eq!(
        own.check(SECOND).unwrap().holes[0].offsets,
        own.sealed(SECOND).offsets()
    );
    own.disk.set_faults(SimFaults {
        capacity: own.disk.used(),
        ..SimFaults::default()
    });
    own.damage(SECOND);
    let damaged = own.stored();
    assert!(matches!(own.repair(SECOND, &peer), Err(RepairError::Disk(_))));
    assert_eq!(own.stored(), damaged);
}

#[test]
fn replicas_that_are_damaged_in_different_places_repair_each_other() {
    let (mut one, mut two) = (Replica::plain(1), Replica::plain(2));
    one.damage(0);
    one.damage(10);
    two.damage(3);
    assert_eq!(one.check(0).unwrap().holes.len(), 2);
    one.repair(0, &two).unwrap();
    two.repair(0, &one).unwrap();
    assert_eq!(two.stored(), Replica::plain(3).stored());
    assert_eq!(one.stored(), two.stored());
}

#[test]
fn a_copy_that_is_damaged_incomplete_or_of_another_history_is_refused() {
    let (mut own, mut peer) = (Replica::plain(1), Replica::plain(2));
    own.damage(5);
    peer.damage(5);
    assert!(matches!(own.refusal(5, &peer), Unfit::Damaged(_)));
    peer.log.truncate_to(Offset(5), NOW).unwrap();
    assert_eq!(own.refusal(5, &peer), Unfit::Incomplete);
    let other = timed(&[NOW; 3], wire::records::Compression::NONE);
    peer.log
        .append_as_leader(&other, Origin::Client, LeaderEpoch(4), NOW)
        .unwrap();
    assert!(matches!(own.refusal(5, &peer), Unfit::Different(_)));
    peer.log.truncate_to(Offset(5), NOW).unwrap();
    peer.log.append_as_follower(&own.serve(Offset(10)), NOW).unwrap();
    assert_eq!(own.refusal(5, &peer), Unfit::Incomplete);
}

#[test]
fn records_before_the_start_of_the_log_are_not_asked_for() {
    let (mut own, mut peer) = (Replica::plain(1), Replica::plain(2));
    own.log.set_log_start_offset(Offset(6));
    peer.log.set_log_start_offset(Offset(6));
    own.disk.remove_file(&own.sealed(0).path()).unwrap();
    own.repair(0, &peer).unwrap();
    assert_eq!(own.offsets(), peer.offsets());
    assert!(own.check(0).is_none());
}

#[test]
fn batches_larger_than_what_is_read_at_once_are_checked_and_copied() {
    let large = format!("a={}", "x".repeat(700_001));
    let records = [&*large, "b=1", &*large, &*large];
    let (mut own, peer) = (Replica::keyed(&records), Replica::keyed(&records));
    assert!(own.check(0).is_none());
    own.damage(2);
    own.repair(0, &peer).unwrap();
    assert!(own.stored() == peer.stored());
}

#[test]
fn a_peer_that_has_compacted_further_serves_while_no_tombstone_can_have_expired() {
    let records = ["a=1", "b=1", "c=1", "a=", "b=2"];
    let (mut own, mut peer) = (Replica::keyed(&records), Replica::keyed(&records));
    peer.compact(NOW);
    own.damage(1);
    own.damage(3);
    own.repair(0, &peer).unwrap();
    assert_eq!(own.offsets(), [0, 2, 3, 4]);
    peer.compact(NOW + DAY);
    own.now_ms += DAY;
    own.damage(3);
    assert_eq!(
        own.refusal(0, &peer),
        Unfit::MoreCompacted,
        "a=1 would stay for ever"
    );
}

#[test]
fn a_peer_that_has_compacted_less_brings_no_deleted_record_back() {
    let records = ["b=1", "a=1", "c=1", "d=1", "a=", "e=1"];
    let (mut own, mut peer) = (Replica::keyed(&records), Replica::keyed(&records));
    own.compact(NOW);
    own.compact(NOW + DAY);
    own.damage(2);
    assert_eq!(own.refusal(0, &peer), Unfit::LessCompacted);
    peer.compact(NOW);
    own.repair(0, &peer).unwrap();
    assert_eq!(own.offsets(), [0, 2, 3, 5]);
}

#[test]
fn only_what_is_sealed_and_committed_is_checked_and_only_what_is_flushed_is_repaired() {
    let mut own = Replica::plain(1);
    let end = own.sealed(0).offsets().end;
    assert!(own.log.sealed_segment(Offset(0), Offset(end.0 - 1)).is_none());
    append(&mut own.log, &batch(&["last"]));
    assert!(own.log.sealed_segment(Offset(80), Offset(81)).is_none());
    own.log.roll_to(Offset(81), NOW).unwrap();
    own.damage(80);
    assert!(matches!(
        own.begin(&own.check(80).unwrap()),
        Err(RepairError::Overtaken)
    ));
    sync(&mut own.log);
    assert!(own.begin(&own.check(80).unwrap()).is_ok());
}

#[test]
fn a_cut_retention_or_compaction_voids_findings_and_ends_a_repair() {
    let cut = |log: &mut Log| {
        log.truncate_to(Offset(SECOND), NOW).unwrap();
        log.roll_to(Offset(SECOND), NOW).unwrap();
    };
    let retain = |log: &mut Log| {
        log.set_log_start_offset(Offset(60));
        assert!(log.delete_old_segments(NOW, Offset(80)).unwrap() > 1);
    };
    for change in [cut, retain] {
        let (mut own, peer) = (Replica::plain(1), Replica::plain(2));
        own.damage(SECOND);
        let findings = own.check(SECOND).unwrap();
        let repair = own.begin(&findings).unwrap();
        change(&mut own.log);
        assert!(!own.log.still_has(&findings.sealed));
        assert!(matches!(peer.drive(repair), Err(RepairError::Overtaken)));
    }
    let mut own = Replica::keyed(&["a=1", "a=2"]);
    let sealed = own.sealed(0);
    assert!(own.log.still_has(&sealed));
    own.compact(NOW);
    assert!(!own.log.still_has(&sealed));
}
