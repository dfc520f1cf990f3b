//! Consumers that choose their partitions and places themselves.

use std::collections::BTreeMap;

use gracchus_client::*;

use crate::stage::*;

/// librdkafka's 0014-reconsume-191, 0015-offset_seeks and 0029-assign_offset; into the middle of compressed batches.
#[tokio::test]
async fn after_a_seek_nothing_comes_that_was_fetched_before() {
    let log = Log::new(1).await;
    log.write(
        &producer(&[("compression.type", "lz4"), ("batch.size", "1000")]),
        0..1000,
    )
    .await;
    let mut reader = reader(&log.partitions, &[("max.poll.records", "7")]);
    for _ in 0..scaled(10) {
        let offset = random(990);
        reader.seek(&log.partitions[0], offset as i64).unwrap();
        let records = read(&mut reader, 10).await;
        let end = offset + records.len() as u64;
        assert_once_in_order(&records, offset..end);
        assert_eq!(reader.position(&log.partitions[0]), Some(end as i64));
    }
    reader.seek_to(&log.partitions[0], OffsetReset::Earliest).unwrap();
    assert_once_in_order(&read(&mut reader, 1000).await, 0..1000);
}

/// librdkafka's 0034-offset_reset.
#[tokio::test]
async fn an_offset_out_of_range_is_reset_as_the_setting_says() {
    let log = Log::new(1).await;
    log.fill(0..20).await;
    let astray = |reset| {
        let mut reader = reader(&log.partitions, &[("auto.offset.reset", reset)]);
        reader.seek(&log.partitions[0], 5000).unwrap();
        reader
    };
    assert_once_in_order(&read(&mut astray("earliest"), 20).await, 0..20);
    let (mut latest, mut none, bound) = (astray("latest"), astray("none"), Bound::new());
    while latest.position(&log.partitions[0]) != Some(20) {
        bound.check("the end");
        assert_eq!(latest.poll(TICK).await.unwrap(), []);
    }
    log.fill(20..25).await;
    assert_once_in_order(&read(&mut latest, 5).await, 20..25);
    let error = loop {
        bound.check("an error");
        match none.poll(TICK).await {
            Ok(records) => assert_eq!(records, []),
            Err(error) => break error,
        }
    };
    assert_eq!(error.code(), Some(ErrorCode::OffsetOutOfRange), "{error}");
}

/// librdkafka's 0031-get_offsets, 0061-consumer_lag, and DeleteRecords of 0081-admin.
#[tokio::test]
async fn watermarks_follow_what_is_written_and_deleted() {
    let log = Log::new(2).await;
    let mut reader = reader(&log.partitions[..1], &[("max.poll.records", "10")]);
    let both = |values: BTreeMap<TopicPartition, i64>| values.into_values().collect::<Vec<_>>();
    assert_eq!(both(reader.end_offsets(&log.partitions).await.unwrap()), [0, 0]);
    log.fill(0..101).await;
    assert_eq!(both(reader.end_offsets(&log.partitions).await.unwrap()), [51, 50]);
    let before = BTreeMap::from([(log.partitions[0].clone(), RecordsToDelete::Before(20))]);
    let deleted = admin().delete_records(&before).await.unwrap();
    assert_eq!(deleted[&log.partitions[0]], Ok(20));
    assert_eq!(
        both(reader.beginning_offsets(&log.partitions).await.unwrap()),
        [20, 0]
    );
    assert_once_in_order(&read(&mut reader, 31).await, (40..101).step_by(2));
    assert_eq!(reader.lag(&log.partitions[0]), Some(0));
}

/// librdkafka's 0054-offset_time and 0059-bsearch.
#[tokio::test]
async fn a_time_finds_the_first_record_that_is_no_older() {
    let (log, first) = (Log::new(1).await, now_ms() - 100_000);
    let timed = |it: u64| ProducerRecord {
        timestamp: Some(first + 100 * it as i64),
        ..log.record(it)
    };
    let producer = producer(&[("batch.size", "300"), ("compression.type", "zstd")]);
    deliver(&producer, (0..200).map(timed)).await;
    let (mut reader, partition) = (reader(&log.partitions, &[]), &log.partitions[0]);
    for (after, offset) in [
        (-5, Some(0)),
        (0, Some(0)),
        (1, Some(1)),
        (7700, Some(77)),
        (19_901, None),
    ] {
        let wanted = BTreeMap::from([(partition.clone(), first + after)]);
        assert_eq!(
            reader.offsets_for_times(&wanted).await.unwrap()[partition].offset,
            offset
        );
    }
    reader.seek_to_time(partition, first + 14_950).unwrap();
    assert_once_in_order(&read(&mut reader, 50).await, 150..200);
}

/// librdkafka's 0026-consume_pause, franz-go's TestPauseIssue489 and TestPauseIssueOct2023: while records keep coming.
#[tokio::test]
async fn a_paused_partition_gives_nothing_and_loses_nothing() {
    let (log, rounds) = (Log::new(3).await, scaled(10));
    let (producer, mut reader) = (
        producer(&[]),
        reader(&log.partitions, &[("max.poll.records", "30")]),
    );
    let mut records = Vec::new();
    for round in 0..rounds {
        log.write(&producer, round * 300..(round + 1) * 300).await;
        let paused = [log.partitions[random(3) as usize].clone()];
        reader.pause(&paused);
        let some = read(&mut reader, 150).await;
        assert!(some.iter().all(|it| it.partition != paused[0]));
        assert_eq!(reader.paused(), paused);
        reader.resume(&paused);
        records.extend(some);
    }
    records.extend(read(&mut reader, rounds as usize * 300 - records.len()).await);
    assert_once_in_order(&records, 0..rounds * 300);
}

/// franz-go's TestAddRemovePartitions and TestIssue337, librdkafka's 0051-assign_adds.
#[tokio::test]
async fn partitions_are_added_and_removed_and_the_others_keep_their_places() {
    let log = Log::new(3).await;
    log.fill(0..30).await;
    let mut reader = reader(&log.partitions[..1], &[]);
    assert_once_in_order(&read(&mut reader, 10).await, (0..30).step_by(3));
    reader.assign(&log.partitions[..2]);
    assert_once_in_order(&read(&mut reader, 10).await, (1..30).step_by(3));
    log.fill(30..60).await;
    reader.assign(&log.partitions[1..]);
    assert_once_in_order(
        &read(&mut reader, 30).await,
        (31..60).step_by(3).chain((2..60).step_by(3)),
    );
    reader.assign(&log.partitions);
    assert_once_in_order(&read(&mut reader, 20).await, (0..60).step_by(3));
}

/// librdkafka's 0036-partial_fetch, 0041-fetch_max_bytes and 0082-fetch_max_bytes.
#[tokio::test]
async fn records_larger_than_a_fetch_come_all_the_same() {
    let log = Log::new(4).await;
    let large = |it: u64| ProducerRecord {
        key: Some(vec![7; 100 + 500 * it as usize].into()),
        ..log.record(it)
    };
    deliver(&producer(&[]), (0..60).map(large)).await;
    let small = [("fetch.max.bytes", "2000"), ("max.partition.fetch.bytes", "1500")];
    assert_once_in_order(&log.all(&small).await, 0..60);
}

/// librdkafka's 0077-compaction.
#[tokio::test]
async fn a_compacted_topic_gives_the_last_record_of_each_key() {
    let configs = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "100"),
        ("min.cleanable.dirty.ratio", "0.01"),
    ];
    let (log, producer) = (Log::named(unique("topic"), 1, &configs).await, producer(&[]));
    let keyed = |key: u64, it: u64| ProducerRecord {
        key: Some(key.to_string().into()),
        ..log.record(it)
    };
    deliver(&producer, (0..100).map(|it| keyed(it % 10, it))).await;
    let last: Vec<u64> = (90..100).collect();
    eventually(last.clone(), async || {
        // Only a segment that another follows is cleaned.
        deliver(&producer, [keyed(10, 100)]).await;
        let mut records = log.all(&[]).await;
        records.retain(|it| number(it) < 100);
        assert!(records.iter().all(|it| it.offset == number(it) as i64));
        assert!(numbers(&records).ends_with(&last));
        numbers(&records)
    })
    .await;
}

/// franz-go's TestConsumeTopicRetrieval_Many and librdkafka's 0042-many_topics; each wait is given up again and again.
#[tokio::test]
async fn topics_that_are_made_later_are_read_when_they_are_there() {
    let names: Vec<String> = (0..6).map(|_| unique("late")).collect();
    let partitions: Vec<_> = names
        .iter()
        .map(|name| TopicPartition::new(name.as_str(), 0))
        .collect();
    let (producer, mut reader, bound) = (producer(&[]), reader(&partitions, &[]), Bound::new());
    let writing = async {
        for (round, name) in (0..).zip(names) {
            let log = Log::named(name, 1, &[]).await;
            log.write(&producer, round * 50..(round + 1) * 50).await;
        }
    };
    let mut records = Vec::new();
    let reading = async {
        while records.len() < 300 {
            bound.check(records.len());
            records.extend(
                tokio::time::timeout(TICK / 10, reader.recv())
                    .await
                    .map(Result::unwrap),
            );
        }
    };
    tokio::join!(writing, reading);
    assert_once_in_order(&records, 0..300);
    checked(records.len());
}
