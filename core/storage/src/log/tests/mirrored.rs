//! Copies that keep their offsets, and logs with gaps that compaction has not made.

use bytes::Bytes;
use model::{ErrorCode, LeaderEpoch, Offset};
use wire::records::{
    Batch, BatchBuilder, BatchHeader, Codec, Compression, ControlRecordType, DecompressionLimit,
};

use super::support::*;
use crate::cleaner::{CleanProgress, CleanerLimits, Cleaning};
use crate::log::*;
use crate::scrub::Check;
use disk::{SimDisk, SimFaults};

const SPAN: i64 = i32::MAX as i64;
const FAR: i64 = 1 << 50;

/// Requests, their batches, and the offsets of their records: gaps of every width, and at every edge of a segment's reach.
const REQUESTS: &[&[&[i64]]] = &[
    &[&[FAR, FAR + 1], &[FAR + 5]],
    &[&[FAR + 7, FAR + 9]],
    &[&[FAR + SPAN - 1]],
    &[&[FAR + 2 * SPAN - 1, FAR + 2 * SPAN]],
    &[&[FAR + 3 * SPAN + 1]],
    &[&[FAR + 4 * SPAN + 3]],
    &[&[FAR + 5 * SPAN], &[FAR + 6 * SPAN - 1]],
    &[&[2 * FAR]],
    &[&[3 * FAR]],
    &[&[3 * FAR + 2]],
];

fn built(builder: BatchBuilder, offsets: &[i64]) -> Bytes {
    let mut builder = builder.with_base_offset(Offset(offsets[0]));
    for offset in offsets {
        let key = offset.to_be_bytes();
        builder
            .append_at(Offset(*offset), NOW, Some(&key), Some(b"value"), &[])
            .unwrap();
    }
    builder.build().unwrap()
}

fn at(batches: &[&[i64]]) -> Bytes {
    let batches = batches.iter().map(|offsets| built(BatchBuilder::new(), offsets));
    batches.collect::<Vec<_>>().concat().into()
}

pub(super) fn forged(batch: &Bytes, change: impl FnOnce(&mut BatchHeader)) -> Bytes {
    let batch = Batch::parse(batch).unwrap();
    let (mut header, records) = (*batch.header(), batch.stored_records());
    change(&mut header);
    [&header.sealed(&records).to_bytes()[..], &records]
        .concat()
        .into()
}

fn copy_in(log: &mut Log, epoch: LeaderEpoch, after: i64, records: &Bytes) -> Result<Appended, AppendError> {
    let judged = JudgedBatches::judge_copies(records, log.config(), Offset(after), NOW)?;
    log.append_judged(&judged, epoch)
}

fn copy(log: &mut Log, records: &Bytes) -> Result<Appended, AppendError> {
    copy_in(log, EPOCH, log.log_end_offset().0, records)
}

fn offsets(log: &Log) -> Vec<i64> {
    contents(log).into_iter().map(|(offset, _)| offset).collect()
}

fn all_offsets() -> Vec<i64> {
    REQUESTS.concat().concat()
}

/// Each request in an epoch of its own.
fn filled(disk: &SimDisk, config: LogConfig) -> Log {
    let mut log = create(disk, config);
    for (epoch, request) in (0..).zip(REQUESTS) {
        let end = log.log_end_offset().0;
        copy_in(&mut log, LeaderEpoch(epoch), end, &at(request)).unwrap();
    }
    sync(&mut log);
    log
}

fn assert_sound(log: &Log) {
    for segment in log.view.segments.iter().rev().skip(1) {
        let sealed = log.sealed_segment(segment.base_offset(), log.log_end_offset());
        let mut check = Check::begin(sealed.unwrap()).unwrap();
        while check.step().unwrap().is_some() {}
        let findings = check.finish(Offset::ZERO).unwrap();
        assert!(findings.is_none(), "{findings:?}");
    }
}

#[test]
fn copies_keep_their_bytes_whatever_the_topic_asks_of_new_records() {
    let mut config = small();
    config.cleanup.compact = true;
    config.compression = Some(Compression::of(Codec::Gzip));
    config.timestamp_before_max_ms = 0;
    config.segment_bytes = 200;
    let mut log = create(&SimDisk::new(1), config);
    let zstd = BatchBuilder::new().with_compression(Compression::of(Codec::Zstd));
    let sent = [
        forged(&timed(&[1, i64::MAX], Compression::NONE), |it| {
            it.base_offset = Offset(3)
        }),
        built(zstd, &[10, 14]),
        built(BatchBuilder::new().with_log_append_time(7), &[15]),
        forged(&at(&[&[20]]), |it| it.last_offset_delta = 4),
        Batch::parse(&at(&[&[30, 39]])).unwrap().emptied(),
    ];
    let appended = copy(&mut log, &sent.concat().into()).unwrap();
    assert_eq!((appended.first_offset.0, appended.last_offset.0), (3, 39));
    assert_eq!((log.log_start_offset().0, log.log_end_offset().0), (0, 40));
    let stored: Vec<Bytes> = read_batches(&log, Offset::ZERO)
        .iter()
        .map(|it| it.bytes().clone())
        .collect();
    assert_eq!(
        stored,
        sent.map(|batch| forged(&batch, |it| it.leader_epoch = EPOCH))
    );
}

#[test]
fn copies_are_appended_where_the_log_ends_or_not_at_all() {
    let mut log = create(&SimDisk::new(1), small());
    copy(&mut log, &at(&[&[5]])).unwrap();
    for (after, records) in [(0, at(&[&[5]])), (7, at(&[&[9]])), (5, Bytes::new())] {
        let refused = copy_in(&mut log, EPOCH, after, &records).unwrap_err();
        assert!(matches!(
            refused,
            AppendError::EndsElsewhere {
                log_end_offset: Offset(6),
                ..
            }
        ));
    }
    let probe = copy(&mut log, &Bytes::new()).unwrap();
    assert_eq!(
        (probe.first_offset.0, probe.last_offset.0, probe.bytes),
        (6, 5, 0)
    );
    assert_eq!(offsets(&log), [5]);
}

#[test]
fn one_bad_batch_keeps_all_of_a_request_out() {
    let config = LogConfig {
        max_message_bytes: 500,
        decompression_limit: DecompressionLimit {
            batch: 4000,
            ..DecompressionLimit::default()
        },
        ..small()
    };
    let mut log = create(&SimDisk::new(1), config);
    let good = at(&[&[10, 12]]);
    let placed = |batch: Bytes| forged(&batch, |it| it.base_offset = Offset(10));
    let zstd = BatchBuilder::new().with_compression(Compression::of(Codec::Zstd));
    let mut flipped = good.to_vec();
    flipped[70] ^= 1;
    let invalid = [
        at(&[&[1]]),
        good.slice(..good.len() - 1),
        forged(&good, |it| it.base_offset = Offset(i64::MAX - 1)),
        forged(&good, |it| it.last_offset_delta = -1),
        forged(&good, |it| it.last_offset_delta = 1),
        forged(&good, |it| it.record_count = -1),
        forged(&good, |it| it.record_count = 0),
        forged(&good, |it| it.record_count = 3),
        forged(&good, |it| it.record_count = i32::MAX),
        forged(&good, |it| it.attributes = it.attributes.transactional()),
        forged(&good, |it| it.attributes = it.attributes.control()),
        forged(&placed(batch(&["a", "b"])), |it| it.base_timestamp = i64::MAX),
        placed(produced(1, 0, 0, &["a"])),
        placed(marker(1, ControlRecordType::Commit)),
        placed(marker(-1, ControlRecordType::Abort)),
        placed(with(zstd, &[&"a".repeat(1 << 20)])),
    ];
    let others = [
        (flipped.into(), ErrorCode::CorruptMessage),
        (placed(batch(&[&"a".repeat(500)])), ErrorCode::MessageTooLarge),
        (at(&[&[SPAN + 1]]), ErrorCode::RecordListTooLarge),
    ];
    let invalid = invalid.map(|bad| (bad, ErrorCode::InvalidRecord));
    for (index, (bad, code)) in invalid.into_iter().chain(others).enumerate() {
        let refused = copy(&mut log, &[at(&[&[1]]), bad].concat().into()).unwrap_err();
        assert_eq!(refused.code(), code, "{index}: {refused}");
        assert_eq!((log.log_end_offset().0, log.size()), (0, 0));
    }
}

#[test]
fn no_gap_is_taken_for_damage_by_a_start_or_the_scrubber() {
    let disk = SimDisk::new(1);
    let log = filled(&disk, small());
    let end = log.log_end_offset().0;
    assert_sound(&log);
    log.close().unwrap();
    for (shutdown, point) in [
        (Shutdown::Clean, end),
        (Shutdown::Unclean, 0),
        (Shutdown::Unclean, end),
    ] {
        let (log, report) = reopen(&disk, small(), shutdown, point);
        assert!(
            report.missing.is_empty() && report.first_fault.is_none(),
            "{report:?}"
        );
        assert_eq!((log.log_start_offset().0, offsets(&log)), (0, all_offsets()));
        assert_eq!(log.offset_by_timestamp(0).unwrap().unwrap().offset.0, FAR);
        assert_sound(&log);
        log.close().unwrap();
    }
}

/// The log has the records up to its end and ends with a batch; a mirror that goes on from there completes it.
fn assert_goes_on(disk: &SimDisk, mut log: Log) {
    let (end, all) = (log.log_end_offset(), all_offsets());
    let last = read_batches(&log, Offset::ZERO).pop();
    assert_eq!(last.map_or(Offset::ZERO, |it| it.header().next_offset()), end);
    assert_eq!(offsets(&log), all[..all.partition_point(|it| *it < end.0)]);
    for batch in REQUESTS.concat().into_iter().filter(|batch| batch[0] >= end.0) {
        let end = log.log_end_offset().0;
        copy_in(&mut log, LeaderEpoch(99), end, &at(&[batch])).unwrap();
    }
    sync(&mut log);
    disk.crash();
    disk.restart();
    assert_eq!(offsets(&reopen(disk, small(), Shutdown::Unclean, 0).0), all);
}

#[test]
fn a_power_cut_leaves_the_copies_up_to_some_batch_and_all_that_were_synced() {
    for seed in 0..900 {
        let disk = SimDisk::new(seed);
        let mut log = create(&disk, small());
        sync(&mut log);
        disk.cut_power_after(seed / 3);
        let mut durable = Offset::ZERO;
        for (index, request) in (1..).zip(REQUESTS) {
            if copy(&mut log, &at(request)).is_err() {
                break;
            }
            let unsynced = log.dirty().filter(|_| index % [1, 3, 99][seed as usize % 3] == 0);
            if let Some(unsynced) = unsynced.filter(|it| it.sync().is_ok()) {
                log.mark_synced(&unsynced);
                durable = log.log_end_offset();
            }
        }
        disk.crash();
        disk.restart();
        let (log, _) = reopen(&disk, small(), Shutdown::Unclean, 0);
        assert!(log.log_end_offset() >= durable, "seed {seed}");
        assert_goes_on(&disk, log);
    }
}

#[test]
fn a_leap_whose_write_fails_is_taken_back() {
    let disk = SimDisk::new(1);
    let mut log = create(&disk, small());
    copy(&mut log, &at(&[&[1]])).unwrap();
    disk.set_faults(SimFaults {
        capacity: disk.used() + 100_000,
        ..SimFaults::default()
    });
    let large = forged(&batch(&[&"a".repeat(500_000)]), |it| it.base_offset = Offset(FAR));
    assert!(matches!(copy(&mut log, &large), Err(AppendError::Disk(_))));
    assert_eq!(log.active().base_offset().0, FAR);
    disk.set_faults(SimFaults::default());
    copy(&mut log, &at(&[&[3]])).unwrap();
    sync(&mut log);
    assert_eq!(offsets(&reopen(&disk, small(), Shutdown::Unclean, 0).0), [1, 3]);
}

#[test]
fn a_journaled_log_that_cannot_take_back_a_leap_does_not_pass_for_synced() {
    let large = forged(&batch(&[&"a".repeat(500_000)]), |it| it.base_offset = Offset(FAR));
    let is_offline = |seed: &u64| {
        let disk = SimDisk::new(*seed);
        let mut log = create(&disk, small());
        sync(&mut log);
        copy(&mut log, &at(&[&[1]])).unwrap();
        log.mark_journaled(log.dirty().unwrap().tail().unwrap());
        disk.set_faults(SimFaults {
            capacity: disk.used() + 100_000,
            ..SimFaults::default()
        });
        assert!(copy(&mut log, &large).is_err());
        disk.set_faults(SimFaults {
            open_errors: 200_000,
            ..SimFaults::default()
        });
        if let Err(AppendError::Disk(error)) = copy(&mut log, &at(&[&[3]])) {
            assert_eq!(
                disk::Shortage::behind(&error).is_none(),
                log.is_offline(),
                "{error}"
            );
        }
        // A journal checkpoint takes any other log as durable in its files.
        assert!(log.dirty().is_some() || log.is_offline());
        log.is_offline()
    };
    assert!((0..20).filter(is_offline).count() > 0);
}

#[test]
fn a_cut_in_a_gap_ends_the_log_with_the_batch_before() {
    for cut in all_offsets()
        .into_iter()
        .flat_map(|offset| [offset - 2, offset, offset + 1])
    {
        let disk = SimDisk::new(1);
        let mut log = filled(&disk, small());
        log.truncate_to(Offset(cut), NOW).unwrap();
        assert!(log.log_end_offset().0 <= cut);
        assert_goes_on(&disk, log);
    }
}

#[test]
fn the_end_of_a_compacted_log_does_not_drop_again_after_a_truncation() {
    for offset in all_offsets() {
        let mut config = small();
        config.cleanup.compact = true;
        let mut log = filled(&SimDisk::new(1), config);
        log.truncate_to(Offset(offset), NOW).unwrap();
        let end = log.log_end_offset();
        log.clear_leftovers().unwrap();
        assert_eq!(log.log_end_offset(), end, "truncated to {offset}");
    }
}

#[test]
fn a_compacted_log_that_starts_behind_a_leap_is_not_truncated_below_its_start() {
    let mut config = small();
    config.cleanup.compact = true;
    let mut log = filled(&SimDisk::new(1), config);
    log.set_log_start_offset(Offset(2 * FAR));
    log.truncate_to(Offset(2 * FAR), NOW).unwrap();
    log.clear_leftovers().unwrap();
    assert_eq!(log.log_end_offset(), Offset(2 * FAR));
}

#[test]
fn a_follower_gets_over_every_gap_and_has_the_epochs_of_its_leader() {
    let (leader, disk) = (filled(&SimDisk::new(1), small()), SimDisk::new(2));
    let mut follower = create(&disk, small());
    while follower.log_end_offset() < leader.log_end_offset() {
        let rest = read_batches(&leader, follower.log_end_offset());
        let rest: Vec<Bytes> = rest.iter().map(|batch| batch.bytes().clone()).collect();
        follower.append_as_follower(&rest.concat().into(), NOW).unwrap();
    }
    assert_eq!(follower.view.epochs.entries(), leader.view.epochs.entries());
    sync(&mut follower);
    assert_sound(&follower);
    assert_goes_on(&disk, follower);
}

#[test]
fn retention_and_compaction_get_over_every_gap() {
    let mut log = filled(&SimDisk::new(1), small());
    let end = log.log_end_offset();
    for start in [7, FAR, 2 * FAR + 7] {
        log.set_log_start_offset(Offset(start));
        log.delete_old_segments(NOW, end).unwrap();
        let left: Vec<i64> = all_offsets().into_iter().filter(|it| *it >= start).collect();
        assert_eq!((log.log_start_offset().0, offsets(&log)), (start, left));
    }
    assert_eq!(log.segment_count(), 2);

    let (disk, mut config) = (SimDisk::new(2), small());
    config.cleanup.compact = true;
    let mut log = filled(&disk, config.clone());
    let to_clean = log.to_clean(end).unwrap();
    let dirt = to_clean.look(None, NOW).unwrap();
    assert_eq!(dirt.upto.0, 3 * FAR);
    let limits = CleanerLimits {
        map_bytes: 1 << 20,
        load_factor: 0.9,
        read_bytes: 0,
    };
    let mut cleaning = Cleaning::begin(to_clean, dirt, limits, [1, 2], NOW).unwrap();
    while !matches!(cleaning.step().unwrap(), CleanProgress::Done(_)) {
        log.take_cleaned();
    }
    log.take_cleaned();
    assert_eq!(offsets(&log), all_offsets());
    assert_eq!(
        offsets(&reopen(&disk, config, Shutdown::Unclean, 0).0),
        all_offsets()
    );
}
