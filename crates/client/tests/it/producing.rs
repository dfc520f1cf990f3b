//! Producing while things break: every record once, in order, or an error.

use std::sync::Arc;
use std::time::Duration;

use gracchus_client::{Acks, ClientError, Producer, ProducerConfig, ProducerRecord, RecordView, Sent, Topic};
use model::ErrorCode;
use wire::ApiKey;

use crate::fake_broker::{FakeBroker, Fault};

fn small_batches() -> ProducerConfig {
    ProducerConfig {
        batch_size: 400,
        linger: Duration::from_millis(1),
        ..ProducerConfig::default()
    }
}

async fn send_all(producer: &Producer, count: usize, partitions: usize) -> Vec<Sent> {
    let mut sent = Vec::new();
    for n in 0..count {
        let record = ProducerRecord {
            partition: Some((n % partitions) as i32),
            ..ProducerRecord::new("t", n.to_string())
        };
        sent.push(producer.send(record).await.unwrap());
    }
    sent
}

/// Every record is in its partition once, and in the order it was sent.
fn assert_complete(broker: &FakeBroker, count: usize, partitions: usize) {
    for partition in 0..partitions {
        let expected: Vec<String> = (partition..count)
            .step_by(partitions)
            .map(|n| n.to_string())
            .collect();
        assert_eq!(broker.values(partition as i32), expected, "partition {partition}");
    }
}

#[tokio::test]
async fn records_arrive_once_and_in_order_while_things_break() {
    let broker = FakeBroker::start(3).await;
    let faults = [
        None,
        Some(Fault::CloseBefore),
        None,
        Some(Fault::Error(ErrorCode::NotLeaderOrFollower)),
        None,
        None,
        Some(Fault::CloseAfter),
        Some(Fault::CloseAfter),
        Some(Fault::Error(ErrorCode::NotEnoughReplicas)),
        None,
        Some(Fault::CloseBefore),
    ];
    broker.fail(ApiKey::Produce, faults.into_iter().cycle().take(200));
    broker.fail(
        ApiKey::InitProducerId,
        [Some(Fault::Error(ErrorCode::CoordinatorLoadInProgress))],
    );
    let producer = Producer::new(broker.client(), small_batches());
    let sent = send_all(&producer, 3000, 3).await;
    producer.flush().await;
    for sent in sent {
        sent.await.unwrap();
    }
    assert_complete(&broker, 3000, 3);
}

#[tokio::test]
async fn a_record_waits_for_a_producer_id_longer_than_one_call_does() {
    let broker = FakeBroker::start(1).await;
    // With the pauses between them, more than fit into the time of a call.
    let loading = Some(Fault::Error(ErrorCode::CoordinatorLoadInProgress));
    broker.fail(ApiKey::InitProducerId, [loading; 40]);
    let client = broker.client_with(|config| config.default_api_timeout = Duration::from_millis(200));
    let producer = Producer::new(client, small_batches());
    let sent = loop {
        match producer.send(ProducerRecord::new("t", "0")).await {
            Ok(sent) => break sent,
            // The look for the topic has as little time.
            Err(error) => assert!(error.is_retriable(), "{error}"),
        }
    };
    sent.await.unwrap();
    assert_complete(&broker, 1, 1);
}

#[tokio::test]
async fn each_delivery_knows_its_offset() {
    let broker = FakeBroker::start(1).await;
    let producer = Producer::new(broker.client(), small_batches());
    for (n, sent) in send_all(&producer, 50, 1).await.into_iter().enumerate() {
        assert_eq!(sent.await.unwrap().offset, Some(n as i64));
    }
}

#[tokio::test]
async fn a_refused_batch_fails_and_those_behind_it_arrive() {
    let broker = FakeBroker::start(1).await;
    broker.fail(
        ApiKey::Produce,
        [None, Some(Fault::Error(ErrorCode::InvalidRecord))],
    );
    let producer = Producer::new(broker.client(), small_batches());
    let sent = send_all(&producer, 100, 1).await;
    let mut refused = Vec::new();
    for (n, sent) in sent.into_iter().enumerate() {
        match sent.await {
            Ok(_) => {}
            Err(error) => {
                assert_eq!(error.code(), Some(ErrorCode::InvalidRecord));
                refused.push(n.to_string());
            }
        }
    }
    assert!(!refused.is_empty() && refused.len() < 100, "{refused:?}");
    let expected: Vec<String> = (0..100)
        .map(|n| n.to_string())
        .filter(|n| !refused.contains(n))
        .collect();
    assert_eq!(broker.values(0), expected);
}

#[tokio::test]
async fn without_acknowledgements_nothing_is_waited_for() {
    let broker = FakeBroker::start(1).await;
    let config = ProducerConfig {
        acks: Acks::None,
        ..small_batches()
    };
    let producer = Producer::new(broker.client(), config);
    for sent in send_all(&producer, 20, 1).await {
        assert_eq!(sent.await.unwrap().offset, None);
    }
    // The broker answers requests of one connection in order: what came before is in the log.
    while broker.values(0).len() < 20 {
        tokio::task::yield_now().await;
    }
    assert_complete(&broker, 20, 1);
}

#[tokio::test]
async fn a_record_that_no_request_or_no_partition_can_hold_is_refused() {
    let broker = FakeBroker::start(1).await;
    let producer = Producer::new(broker.client(), ProducerConfig::default());
    let error = producer
        .send(ProducerRecord::new("t", vec![0; 2 << 20]))
        .await
        .unwrap_err();
    assert!(matches!(error, ClientError::RecordTooLarge { .. }), "{error}");
    let partition = ProducerRecord {
        partition: Some(4),
        ..ProducerRecord::new("t", "v")
    };
    let error = producer.send(partition).await.unwrap_err();
    assert!(error.to_string().contains("has no partition 4"), "{error}");
}

/// KAFKA-6833.
#[tokio::test]
async fn a_partition_that_is_newer_than_the_metadata_is_found() {
    let broker = FakeBroker::start(1).await;
    let producer = Producer::new(broker.client(), ProducerConfig::default());
    send_all(&producer, 1, 1).await;
    broker.state().partitions = 2;
    for sent in send_all(&producer, 2, 2).await {
        sent.await.unwrap();
    }
    assert_eq!(broker.values(1), ["1"]);
}

#[tokio::test]
async fn a_producer_waits_for_memory_and_goes_on() {
    let broker = FakeBroker::start(1).await;
    let config = ProducerConfig {
        buffer_memory: 500,
        ..small_batches()
    };
    let producer = Producer::new(broker.client(), config);
    send_all(&producer, 300, 1).await;
    producer.close().await;
    assert_complete(&broker, 300, 1);
}

#[tokio::test]
async fn a_flush_tells_a_failure_once_and_comes_after_the_callbacks() {
    let broker = FakeBroker::start(1).await;
    broker.fail(ApiKey::Produce, [Some(Fault::Error(ErrorCode::InvalidRecord))]);
    let producer = Arc::new(Producer::new(broker.client(), small_batches()));
    send_all(&producer, 1, 1).await;
    let error = producer.try_flush().await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::InvalidRecord));
    let (called, calls) = std::sync::mpsc::channel();
    for sent in send_all(&producer, 200, 1).await {
        let (called, producer) = (called.clone(), producer.clone());
        sent.on_delivery(move |delivery| {
            let delivery = delivery.unwrap();
            // This takes the producer's lock.
            assert!(producer.written_up_to(&delivery.partition) > delivery.offset);
            called.send(delivery.offset.unwrap()).unwrap();
        });
    }
    producer.try_flush().await.unwrap();
    assert!(calls.try_iter().eq(0..200));
}

#[tokio::test]
async fn keys_go_where_librdkafka_or_the_application_puts_them() {
    let broker = FakeBroker::start(7).await;
    let config = small_batches().with("partitioner", "consistent_random").unwrap();
    let own = |record: &RecordView<'_>, topic: &Topic| {
        (record.key == Some(b"own")).then_some(topic.partitions.len() as i32 - 1)
    };
    let producer = Producer::new(broker.client(), config).with_partitioner(own);
    for (key, partition) in [("123456789", 0xcbf4_3926_u32 % 7), ("own", 6)] {
        let record = ProducerRecord {
            key: Some(key.into()),
            ..ProducerRecord::new("t", "v")
        };
        let delivery = producer.send(record).await.unwrap().await.unwrap();
        assert_eq!(delivery.partition.partition, partition as i32);
    }
}

#[tokio::test]
async fn records_without_a_key_or_whose_key_is_ignored_fill_their_batches() {
    let broker = FakeBroker::start(5).await;
    let config = small_batches().linger(Duration::from_secs(100));
    let producer = Producer::new(broker.client(), config.partitioner_ignore_keys(true));
    for n in 0..300 {
        let record = ProducerRecord {
            key: (n % 2 == 0).then(|| "k".into()),
            ..ProducerRecord::new("t", vec![b'v'; 110])
        };
        producer.send(record).await.unwrap();
    }
    producer.try_flush().await.unwrap();
    assert_eq!(producer.metrics().batches_sent, 100);
    assert_eq!(broker.state().log.len(), 5);
}

#[tokio::test]
async fn records_arrive_once_at_the_versions_of_kafka_3_0() {
    let broker = FakeBroker::start(2).await;
    broker.state().api_versions_max = 3;
    let versions = [
        (ApiKey::Produce, 9),
        (ApiKey::InitProducerId, 4),
        (ApiKey::Metadata, 11),
    ];
    broker.state().versions_max.extend(versions);
    broker.fail(ApiKey::Produce, [None, Some(Fault::CloseAfter)]);
    let producer = Producer::new(broker.client(), small_batches());
    send_all(&producer, 500, 2).await;
    producer.try_flush().await.unwrap();
    assert_complete(&broker, 500, 2);
}

#[tokio::test]
async fn metadata_that_is_never_fresh_lets_records_in() {
    let broker = FakeBroker::start(1).await;
    let client = broker.client_with(|config| config.metadata_max_age = Duration::ZERO);
    let producer = Producer::new(client, small_batches());
    send_all(&producer, 3, 1).await;
    producer.try_flush().await.unwrap();
    assert_complete(&broker, 3, 1);
}
