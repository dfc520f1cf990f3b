//! What is sent is what is read.

use std::sync::Arc;

use gracchus_client::*;

use crate::stage::*;

/// librdkafka's 0005-order and 0090-idempotence: many small batches in flight, for a good while.
#[tokio::test]
async fn every_record_is_once_where_its_delivery_says() {
    let log = Log::new(6).await;
    let producer = producer(&[("batch.size", "500"), ("linger.ms", "0")]);
    let (rounds, mut deliveries) = (scaled(10), Vec::new());
    for round in 0..rounds {
        deliveries.extend(log.write(&producer, round * 1000..(round + 1) * 1000).await);
    }
    let records = log.all(&[]).await;
    assert_once_in_order(&records, 0..rounds * 1000);
    for record in &records {
        let delivery = &deliveries[number(record) as usize];
        assert_eq!(
            (&delivery.partition, delivery.offset),
            (&record.partition, Some(record.offset))
        );
    }
}

/// franz-go's TestClient_Produce: tasks share a producer that has little memory.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tasks_that_wait_for_memory_keep_their_order() {
    let (log, each) = (Log::new(4).await, scaled(1000));
    let producer = Arc::new(producer(&[("buffer.memory", "8192"), ("batch.size", "1024")]));
    let tasks = [0, 1, 2, 3].map(|task| {
        let (log, producer) = (log.clone(), producer.clone());
        tokio::spawn(async move { deliver(&producer, (0..each).map(|it| log.record(4 * it + task))).await })
    });
    for task in tasks {
        task.await.unwrap();
    }
    assert_once_in_order(&log.all(&[]).await, 0..4 * each);
}

/// librdkafka's 0013-null-msgs and 0070-null_empty.
#[tokio::test]
async fn null_and_empty_stay_apart() {
    let log = Log::new(1).await;
    let kinds = [None, Some(Bytes::new()), Some(Bytes::from("x"))];
    let pairs: Vec<_> = (0..9)
        .map(|it| (kinds[it / 3].clone(), kinds[it % 3].clone()))
        .collect();
    let records = pairs.iter().cloned().map(|(key, value)| ProducerRecord {
        key,
        value,
        ..log.record(0)
    });
    deliver(&producer(&[]), records).await;
    let read = log.all(&[]).await.into_iter().map(|it| (it.key, it.value));
    assert_eq!(read.collect::<Vec<_>>(), pairs);
}

/// librdkafka's 0073-headers and 0085-headers.
#[tokio::test]
async fn headers_keep_their_order_their_repetitions_and_their_nulls() {
    let log = Log::new(1).await;
    let header = |key: &'static str, value: Option<&'static str>| RecordHeader {
        key: key.into(),
        value: value.map(Bytes::from),
    };
    let odd = [
        header("a", Some("1")),
        header("null", None),
        header("a", Some("")),
        header("", Some("\0")),
    ];
    let lists = [0, 1, 4, 1000].map(|count| odd.iter().cycle().take(count).cloned().collect::<Vec<_>>());
    let records = lists.iter().cloned().map(|headers| ProducerRecord {
        headers,
        ..log.record(0)
    });
    deliver(&producer(&[]), records).await;
    let read: Vec<_> = log.all(&[]).await.into_iter().map(|it| it.headers).collect();
    assert_eq!(read, lists.map(RecordHeaders::from_iter));
}

/// librdkafka's 0052-msg_timestamps.
#[tokio::test]
async fn a_timestamp_is_the_producers_or_the_brokers_as_the_topic_says() {
    let began = now_ms();
    let given = [began - 5000, began - 9000, began - 1];
    for kind in [TimestampType::CreateTime, TimestampType::LogAppendTime] {
        let log = Log::named(
            unique("topic"),
            1,
            &[("message.timestamp.type", &format!("{kind:?}"))],
        )
        .await;
        for codec in ["none", "gzip"] {
            let records = given.map(|it| ProducerRecord {
                timestamp: Some(it),
                ..log.record(0)
            });
            deliver(&producer(&[("compression.type", codec)]), records).await;
        }
        let records = log.all(&[]).await;
        assert_eq!(records.len(), 6);
        for (record, given) in records.iter().zip(given.iter().cycle()) {
            assert_eq!(record.timestamp_type, Some(kind));
            match kind {
                TimestampType::CreateTime => assert_eq!(record.timestamp, *given),
                TimestampType::LogAppendTime => assert!(record.timestamp >= began),
            }
        }
    }
}

/// librdkafka's 0017-compression; and a broker that compresses anew, so that each codec is read from another's hand.
#[tokio::test]
async fn every_codec_is_read_back() {
    for stored in ["producer", "gzip", "snappy", "lz4", "zstd"] {
        let log = Log::named(unique("topic"), 1, &[("compression.type", stored)]).await;
        for (round, codec) in (0..).zip(["none", "gzip", "snappy", "lz4", "zstd"]) {
            let producer = producer(&[("compression.type", codec)]);
            log.write(&producer, round * 200..(round + 1) * 200).await;
        }
        assert_once_in_order(&log.all(&[]).await, 0..1000);
    }
}

/// librdkafka's 0003-msgmaxsize: too large for the producer, and too large for the topic.
#[tokio::test]
async fn an_oversize_record_fails_alone() {
    let log = Log::named(unique("topic"), 1, &[("max.message.bytes", "50000")]).await;
    let producer = producer(&[("max.request.size", "100000")]);
    let of = |bytes: usize| ProducerRecord::new(&log.name, vec![b'x'; bytes]);
    let (mut small, mut large) = (Vec::new(), Vec::new());
    for number in 0..10 {
        small.push(producer.send(log.record(number)).await.unwrap());
        let refused = producer.send(of(100_001)).await;
        assert!(matches!(refused, Err(ClientError::RecordTooLarge { .. })));
        large.push(producer.send(of(60_000)).await.unwrap());
    }
    for (small, large) in small.into_iter().zip(large) {
        small.await.unwrap();
        let error = large.await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::MessageTooLarge), "{error}");
    }
    assert_once_in_order(&log.all(&[]).await, 0..10);
}

async fn outcome(producer: &Producer, record: ProducerRecord) -> Result<Delivery, ClientError> {
    producer.send(record).await?.await
}

/// librdkafka's 0002-unkpart and 0057-invalid_topic.
#[tokio::test]
async fn a_record_for_no_partition_or_no_topic_fails_and_others_go_on() {
    let log = Log::new(2).await;
    let (patient, hasty) = (producer(&[]), producer(&[("max.block.ms", "500")]));
    let invalid = outcome(&patient, ProducerRecord::new("no spaces!", "0"))
        .await
        .unwrap_err();
    assert_eq!(
        invalid.code(),
        Some(ErrorCode::InvalidTopicException),
        "{invalid}"
    );
    for partition in [Some(-1), Some(2), Some(99)] {
        outcome(
            &hasty,
            ProducerRecord {
                partition,
                ..log.record(0)
            },
        )
        .await
        .unwrap_err();
    }
    outcome(&hasty, ProducerRecord::new(unique("absent"), "0"))
        .await
        .unwrap_err();
    log.write(&patient, 0..10).await;
    assert_once_in_order(&log.all(&[]).await, 0..10);
}

/// librdkafka's 0008-reqacks. With less than all, a broker that dies may lose or repeat records: only answers are promised.
#[tokio::test]
async fn a_delivery_has_an_offset_where_the_broker_answers() {
    let log = Log::new(3).await;
    for acks in ["0", "1", "all"] {
        let deliveries = log.write(&producer(&[("acks", acks)]), 0..100).await;
        assert!(deliveries.iter().all(|it| it.offset.is_some() == (acks != "0")));
    }
}

/// librdkafka's 0048-partitioner and franz-go's TestMurmur2KafkaVectors: Java's hashes of these keys, and the check value of CRC-32.
#[tokio::test]
async fn keys_go_where_other_clients_put_them() {
    let log = Log::new(7).await;
    let known = [
        ("murmur2_random", "21", -973_932_308 & i32::MAX),
        ("murmur2_random", "foobar", -790_332_482 & i32::MAX),
        ("murmur2_random", "abc", 479_470_107),
        ("consistent_random", "123456789", (0xcbf4_3926_u32 % 7) as i32),
    ];
    for (partitioner, key, hash) in known {
        let record = ProducerRecord {
            key: Some(key.into()),
            ..ProducerRecord::new(&log.name, "0")
        };
        let delivery = outcome(&producer(&[("partitioner", partitioner)]), record).await;
        assert_eq!(delivery.unwrap().partition.partition, hash % 7, "{key}");
    }
}

/// librdkafka's 0044-partition_cnt.
#[tokio::test]
async fn a_producer_goes_on_while_its_topic_grows() {
    let (mut log, producer) = (Log::new(2).await, producer(&[]));
    log.write(&producer, 0..10).await;
    for number in 10..1000 {
        producer.send(log.record(number)).await.unwrap();
    }
    log.grow(5).await;
    log.write(&producer, 1000..2000).await;
    assert_once_in_order(&log.all(&[]).await, 0..2000);
}

/// librdkafka's 0125-immediate_flush.
#[tokio::test]
async fn flush_and_close_do_not_linger() {
    let log = Log::new(3).await;
    let producer = producer(&[("linger.ms", "600000"), ("delivery.timeout.ms", "900000")]);
    let bound = Bound::new();
    for number in 0..100 {
        producer.send(log.record(number)).await.unwrap();
        if number == 49 {
            producer.try_flush().await.unwrap();
            assert_once_in_order(&log.all(&[]).await, 0..50);
        }
    }
    producer.close().await;
    bound.check("the records have lingered");
    assert_once_in_order(&log.all(&[]).await, 0..100);
}
