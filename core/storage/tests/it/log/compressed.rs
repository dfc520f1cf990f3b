//! What an append makes of compressed records: codecs, and how far they may unpack.

use std::sync::Arc;

use bytes::Bytes;
use model::{ErrorCode, Offset};
use storage::*;
use wire::records::{
    Attributes, BATCH_HEADER_SIZE, BatchBuilder, Codec, Compression, DecompressionLimit, compress,
};

use super::append::{code, new_log, with_header, with_records};
use super::support::*;

#[test]
fn codecs_that_do_not_exist_and_data_they_cannot_read_are_told_apart() {
    let mut log = new_log(small());
    for id in 5..8 {
        let unknown = with_header(&batch(&["a"]), |header| header.attributes = Attributes(id));
        assert_eq!(code(&mut log, &unknown), ErrorCode::UnsupportedCompressionType);
    }
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let broken = with_header(&batch(&["not compressed"]), |header| {
            header.attributes = header.attributes.with_codec(codec);
        });
        assert_eq!(code(&mut log, &broken), ErrorCode::CorruptMessage, "{codec:?}");
    }
}

/// What packs hundreds and thousands to one, and is no bomb: equal bytes, and a document sent again and again.
fn compressible(codec: Codec) -> [Bytes; 2] {
    let new = || BatchBuilder::new().with_compression(Compression::of(codec));
    let mut equal = new();
    equal
        .append(NOW, Some(b"k"), Some(&[b'a'; 1_166_600]), &[])
        .unwrap();
    let document: Vec<u8> = (0..9_700u32)
        .map(|at| b"0123456789abcdef"[(at.wrapping_mul(2_654_435_761) >> 28) as usize])
        .collect();
    let mut again = new();
    for number in 0..1_000 {
        again
            .append(NOW + number, Some(b"k"), Some(&document), &[])
            .unwrap();
    }
    [equal.build().unwrap(), again.build().unwrap()]
}

#[test]
fn data_that_packs_a_thousandfold_is_stored_and_found_by_its_times() {
    for codec in [Codec::Gzip, Codec::Lz4, Codec::Zstd] {
        let mut log = new_log(LogConfig {
            segment_bytes: 1 << 30,
            ..small()
        });
        for batch in compressible(codec) {
            append(&mut log, &batch);
        }
        assert_eq!(log.log_end_offset(), Offset(1_001), "{codec:?}");
        for number in [1, 500, 999] {
            let found = log.offset_by_timestamp(NOW + number).unwrap().unwrap();
            assert_eq!(found.offset, Offset(1 + number), "{codec:?}");
        }
        let newest = log.offset_of_max_timestamp().unwrap().unwrap();
        assert_eq!(newest.offset, Offset(1_000), "{codec:?}");
    }
}

#[test]
fn what_is_too_much_for_a_quick_look_is_not_refused_by_it() {
    let small = with(
        BatchBuilder::new().with_compression(Compression::of(Codec::Zstd)),
        &["a"; 5_000],
    );
    for batch in compressible(Codec::Gzip).into_iter().chain([small]) {
        for bound in (14..21).map(|power| 1 << power) {
            JudgedBatches::judge_within(&batch, &LogConfig::default(), NOW, bound).unwrap();
        }
    }
}

#[test]
fn data_that_packs_a_thousandfold_changes_its_codec_within_the_size_of_a_message() {
    let [equal, again] = compressible(Codec::Zstd);
    let to = |compression, batch: &Bytes| {
        let mut log = new_log(LogConfig {
            segment_bytes: 1 << 30,
            compression: Some(compression),
            ..small()
        });
        let appended = log.append_as_leader(batch, Origin::Client, EPOCH, NOW);
        appended
            .map(|_| records(&log, Offset(0)).len())
            .map_err(|error| error.code())
    };
    for codec in [Codec::Gzip, Codec::Lz4] {
        assert_eq!(to(Compression::of(codec), &equal), Ok(1), "{codec:?}");
        assert_eq!(to(Compression::of(codec), &again), Ok(1_000), "{codec:?}");
    }
    assert_eq!(to(Compression::NONE, &again), Err(ErrorCode::MessageTooLarge));
}

/// A batch of one record that says it has a gigabyte or two, in some 90 bytes.
fn declaring(size: u32, codec: Codec) -> Bytes {
    // A length, as a zigzag varint, and the beginning of a record.
    let mut record = Vec::new();
    let mut left = u64::from(size) << 1;
    while left >= 0x80 {
        record.push((left & 0x7f) as u8 | 0x80);
        left >>= 7;
    }
    record.push(left as u8);
    record.extend_from_slice(&[0, 0, 0, 1]);
    let one = with(
        BatchBuilder::new().with_compression(Compression::of(codec)),
        &["a"],
    );
    with_records(&one, 1, &compress(Compression::of(codec), &record).unwrap())
}

#[test]
fn row_30_a_record_that_only_says_it_has_gigabytes_is_invalid_whatever_is_allowed() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        for allowed in [
            DecompressionLimit::default(),
            DecompressionLimit::of_records(2_147_483_639),
        ] {
            for compression in [None, Some(Compression::NONE)] {
                let mut log = new_log(LogConfig {
                    decompression_limit: allowed,
                    compression,
                    ..small()
                });
                for size in [100 << 20, 2_147_483_639, 2_147_483_647] {
                    let bomb = declaring(size, codec);
                    assert!(bomb.len() < 100, "{} bytes", bomb.len());
                    assert_eq!(
                        code(&mut log, &bomb),
                        ErrorCode::InvalidRecord,
                        "{codec:?} {size}"
                    );
                }
            }
        }
    }
}

#[test]
fn a_limit_on_records_holds_for_compressed_ones_and_for_those_stored_before() {
    let config = |record| LogConfig {
        decompression_limit: DecompressionLimit::of_records(record),
        segment_bytes: 1 << 20,
        ..small()
    };
    let value = "x".repeat(1_000);
    for codec in Codec::ALL {
        let batch = with(
            BatchBuilder::new().with_compression(Compression::of(codec)),
            &[&value],
        );
        let mut log = new_log(config(2_000));
        append(&mut log, &batch);
        log.set_config(Arc::new(config(999)));
        let found = log.offset_by_timestamp(NOW);
        if codec == Codec::None {
            append(&mut log, &batch);
            assert_eq!(found.unwrap().unwrap().offset, Offset(0));
        } else {
            assert_eq!(code(&mut log, &batch), ErrorCode::InvalidRecord, "{codec:?}");
            assert_eq!(found.unwrap_err().code(), ErrorCode::InvalidRecord, "{codec:?}");
        }
        assert_eq!(
            read_batches(&log, Offset(0))[0].bytes()[61..],
            batch[61..],
            "what is stored is served"
        );
    }
}

#[test]
fn row_30_a_batch_that_unpacks_past_all_measure_is_invalid() {
    let [_, again] = compressible(Codec::Zstd);
    let mut config = small();
    config.decompression_limit.batch = 9_000_000;
    assert_eq!(code(&mut new_log(config), &again), ErrorCode::InvalidRecord);
}

#[test]
fn what_unpacks_further_than_there_is_time_for_is_not_judged() {
    let config = small();
    let value = "x".repeat(100_000);
    for codec in [Codec::Gzip, Codec::Lz4, Codec::Zstd] {
        let mut builder = BatchBuilder::new().with_compression(Compression::of(codec));
        builder
            .append(NOW, Some(b"k"), Some(value.as_bytes()), &[])
            .unwrap();
        let batch = builder.build().unwrap();
        let judge = |most| JudgedBatches::judge_within(&batch, &config, NOW, most).unwrap();
        assert!(judge(0).is_none() && judge(99_999).is_none(), "{codec:?}");
        let unpacked = judge(200_000).unwrap().unpacked_bytes();
        assert!((100_000..100_100).contains(&unpacked), "{codec:?}: {unpacked}");
    }
    let plain = JudgedBatches::judge_within(&batch(&["a"]), &config, NOW, 0).unwrap();
    assert_eq!(plain.unwrap().unpacked_bytes(), 0, "nothing to unpack");
}

#[test]
fn row_30_a_batch_of_next_to_nothing_but_headers_is_invalid() {
    // The body of a record without key and value, whose 20 million headers take two bytes each.
    let mut record = vec![0x92, 0xe8, 0x92, 0x26, 0, 0, 0, 1, 1, 0x80, 0xb4, 0x89, 0x13];
    record.resize(record.len() + 40_000_000, 0);
    let one = with(
        BatchBuilder::new().with_compression(Compression::of(Codec::Zstd)),
        &["a"],
    );
    let bomb = with_records(&one, 1, &compress(Compression::of(Codec::Zstd), &record).unwrap());
    assert!(bomb.len() < 10_000, "{} bytes", bomb.len());
    let error = new_log(small())
        .append_as_leader(&bomb, Origin::Client, EPOCH, NOW)
        .unwrap_err();
    assert_eq!(error.code(), ErrorCode::InvalidRecord);
    assert!(error.to_string().contains("headers"), "{error}");
}

#[test]
fn trusted_producers_may_have_compressed_records_unread() {
    let mut log = new_log(LogConfig {
        compressed_check: CompressedCheck::Header,
        ..small()
    });
    let broken = with_header(&batch(&["not compressed"]), |header| {
        header.attributes = header.attributes.with_codec(Codec::Lz4);
    });
    append(&mut log, &broken);
    let future = with_header(&timed(&[NOW], Compression::of(Codec::Lz4)), |header| {
        header.max_timestamp = i64::MAX;
    });
    assert_eq!(code(&mut log, &future), ErrorCode::InvalidTimestamp);
}

#[test]
fn row_26_a_count_that_no_decompression_could_bear_out_is_invalid_unread_too() {
    let mut log = new_log(LogConfig {
        compressed_check: CompressedCheck::Header,
        ..small()
    });
    let one = with(
        BatchBuilder::new().with_compression(Compression::of(Codec::Lz4)),
        &["a"],
    );
    let claiming = |count: i32| {
        with_header(&one, |header| {
            header.record_count = count;
            header.last_offset_delta = count - 1;
        })
    };
    let unpacked = Codec::Lz4.unpacked_max(one.len() - BATCH_HEADER_SIZE);
    let most = i32::try_from(unpacked / 7).unwrap();
    for count in [most + 1, i32::MAX] {
        assert_eq!(code(&mut log, &claiming(count)), ErrorCode::InvalidRecord);
    }
    append(&mut log, &claiming(most));
    assert_eq!(log.log_end_offset(), Offset(most.into()));
}
