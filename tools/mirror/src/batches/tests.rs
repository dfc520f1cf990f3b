//! Fetches as brokers answer them, made by hand.

use model::{ProducerEpoch, ProducerId};
use wire::messages::fetch::AbortedTransaction;
use wire::records::{BATCH_HEADER_SIZE, HeaderRef};

use super::*;

/// A batch with a record at each offset, stamped `time` plus its offset; of a transaction where it has a producer.
pub(crate) fn batch(offsets: &[i64], time: i64, producer: Option<i64>) -> Bytes {
    let mut builder = BatchBuilder::new()
        .with_base_offset(Offset(offsets[0]))
        .with_compression(Compression::of(Codec::Lz4));
    if let Some(id) = producer {
        let (id, epoch) = (ProducerId(id), ProducerEpoch(1));
        builder = builder.transactional().with_producer(Producer {
            id,
            epoch,
            base_sequence: 0,
        });
    }
    for offset in offsets {
        let headers = [HeaderRef {
            key: b"h",
            value: None,
        }];
        builder
            .append_at(Offset(*offset), time + offset, None, Some(b"v"), &headers)
            .unwrap();
    }
    builder.build().unwrap()
}

fn marker(offset: i64, producer: i64, kind: ControlRecordType) -> Bytes {
    let marker = EndTransactionMarker {
        kind,
        coordinator_epoch: 0,
    };
    let builder = BatchBuilder::end_transaction(marker, ProducerId(producer), ProducerEpoch(1), 5);
    builder.unwrap().with_base_offset(Offset(offset)).build().unwrap()
}

pub(crate) fn fetched(entries: &[Bytes], end: i64) -> PartitionData {
    PartitionData {
        high_watermark: end,
        last_stable_offset: end,
        records: Some(Bytes::from(entries.concat()).into()),
        ..PartitionData::default()
    }
}

/// A message of magic 0 or 1, stamped with its offset where it can be.
fn message(magic: u8, offset: i64, codec: Codec, value: &[u8]) -> Bytes {
    let time = offset.to_be_bytes();
    let body = [
        &[magic, codec.id() as u8][..],
        &time[..usize::from(magic) * 8],
        &(-1i32).to_be_bytes(),
        &(value.len() as i32).to_be_bytes(),
        value,
    ]
    .concat();
    let bit = |crc: u32, _| (crc >> 1) ^ (0xedb8_8320 * (crc & 1));
    let crc = !body
        .iter()
        .fold(!0, |crc, byte| (0..8).fold(crc ^ u32::from(*byte), bit));
    let length = body.len() as i32 + 4;
    [&time[..], &length.to_be_bytes(), &crc.to_be_bytes(), &body]
        .concat()
        .into()
}

fn offsets(taken: &Taken) -> Vec<Vec<i64>> {
    let of = |batch: &Batch| {
        batch.verify_crc().unwrap();
        assert!(!batch.header().has_producer() && !batch.header().attributes.is_transactional());
        batch
            .records(limit())
            .unwrap()
            .map(|it| it.unwrap().offset.0)
            .collect()
    };
    taken.batches.iter().map(of).collect()
}

#[test]
fn an_aborted_transaction_is_dropped_wherever_a_fetch_begins() {
    let log = [
        batch(&[0], 0, Some(7)),
        marker(1, 7, ControlRecordType::Commit),
        batch(&[2], 0, Some(7)),
        batch(&[3], 0, Some(8)),
        batch(&[4], 0, Some(7)),
        marker(5, 7, ControlRecordType::Abort),
        batch(&[6], 0, Some(7)),
        marker(7, 7, ControlRecordType::Commit),
    ];
    for from in 0..=5 {
        let mut data = fetched(&log[from as usize..], 8);
        data.aborted_transactions = Some(vec![AbortedTransaction {
            producer_id: 7,
            first_offset: 2,
        }]);
        let taken = take(&data, from).unwrap();
        let expected: Vec<i64> = [0, 3, 6].into_iter().filter(|it| *it >= from).collect();
        assert_eq!((offsets(&taken).concat(), taken.next), (expected, 8));
        let last = taken.batches.last().unwrap();
        assert_eq!(last.stored_records(), log[6].slice(BATCH_HEADER_SIZE..));
    }
}

#[test]
fn a_batch_is_taken_from_the_middle_and_not_where_it_is_cut_off_or_unstable() {
    let (first, second) = (batch(&[10, 11, 13], 100, Some(1)), batch(&[14], 0, None));
    for cut in 0..second.len() {
        let taken = take(&fetched(&[first.clone(), second.slice(..cut)], 15), 11).unwrap();
        assert_eq!((offsets(&taken), taken.next), (vec![vec![11, 13]], 14));
        let record = taken.batches[0]
            .records(limit())
            .unwrap()
            .next()
            .unwrap()
            .unwrap();
        assert_eq!((record.timestamp, record.headers.len()), (111, 1));
    }
    assert_eq!(take(&fetched(&[first, second], 14), 10).unwrap().next, 14);
}

#[test]
fn damage_gets_no_new_checksum() {
    let mut bytes = batch(&[0], 0, Some(1)).to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    assert!(
        take(&fetched(&[bytes.into()], 1), 0)
            .unwrap_err()
            .contains("checksum")
    );
}

#[test]
fn old_messages_become_batches_at_the_same_offsets() {
    let plain = |magic, offset| message(magic, offset, Codec::None, b"v");
    let inner = [plain(1, 0), plain(1, 1), plain(1, 2)].concat();
    let packed = wire::records::compress(Compression::of(Codec::Gzip), &inner).unwrap();
    let far = 1 << 40;
    let log = [
        plain(0, 0),
        plain(0, 1),
        plain(1, 4),
        message(1, 7, Codec::Gzip, &packed),
        batch(&[8], 0, None),
        plain(1, 9),
        plain(1, far),
    ];
    let taken = take(&fetched(&log, far + 1), 0).unwrap();
    assert_eq!(offsets(&taken), [&[0, 1, 4][..], &[5, 6, 7], &[8], &[9], &[far]]);
    let times = taken.batches[0]
        .records(limit())
        .unwrap()
        .map(|it| it.unwrap().timestamp);
    assert_eq!(times.collect::<Vec<_>>(), [-1, -1, 4]);
    assert_eq!(offsets(&take(&fetched(&log[3..4], 8), 6).unwrap()), [[6, 7]]);
}

#[test]
fn a_gap_ends_in_a_marker_and_never_in_a_batch_without_records() {
    for time in [i64::MIN, -1, 5, i64::MAX] {
        let header = *filler(9, time).header();
        assert!(header.attributes.is_control() && !header.has_producer());
        assert_eq!((header.record_count, header.next_offset()), (1, Offset(9)));
        assert_eq!(Seam::of(&header).is_some(), time >= 0);
    }
}
