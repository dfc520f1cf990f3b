//! Keys and values as types, and formats that have to wait.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use gracchus_client::*;
use test_cluster::TestCluster;
use tokio::sync::Semaphore;

/// Stands for a registry, which answers once it has a permit.
struct Gate {
    permits: Semaphore,
    is_passed: AtomicBool,
}

fn gate() -> Arc<Gate> {
    Arc::new(Gate {
        permits: Semaphore::new(0),
        is_passed: AtomicBool::new(false),
    })
}

fn pass(context: &SerdeContext<'_>) -> Result<(), SerdeError> {
    let gate = context.resources.get::<Arc<Gate>>().unwrap().clone();
    if gate.is_passed.load(Ordering::SeqCst) {
        return Ok(());
    }
    Err(SerdeError::Waiting(Wait::on(async move {
        drop(gate.permits.acquire().await);
        gate.is_passed.store(true, Ordering::SeqCst);
        Ok(())
    })))
}

#[derive(Debug, PartialEq)]
struct Gated(u8);

impl Encode for Gated {
    fn encode(&self, context: &SerdeContext<'_>, out: &mut Vec<u8>) -> Result<Encoded, SerdeError> {
        out.push(self.0);
        pass(context).map(|()| Encoded::Present)
    }
}

impl Decode for Gated {
    fn decode(context: &SerdeContext<'_>, bytes: Option<&[u8]>) -> Result<Gated, SerdeError> {
        pass(context)?;
        u8::decode(context, bytes).map(Gated)
    }
}

fn sendable<T: Send>(future: T) -> T {
    future
}

#[tokio::test]
async fn types_go_through_a_broker_and_a_dropped_wait_loses_nothing() {
    let cluster = TestCluster::start().unwrap();
    let (writing, reading) = (gate(), gate());
    let client = Client::of(&cluster.bootstrap_servers()).unwrap();
    let with = |gate: &Arc<Gate>| {
        client
            .clone()
            .with_resources(Resources::default().with(gate.clone()))
    };
    let producer = Producer::new(with(&writing), ProducerConfig::default());
    let moment = Duration::from_millis(5);
    assert!(
        tokio::time::timeout(moment, producer.send_typed("t", "dropped", &Gated(1)))
            .await
            .is_err()
    );
    writing.permits.add_permits(1);
    sendable(producer.send_typed("t", "k", &Gated(2)))
        .await
        .unwrap()
        .await
        .unwrap();
    let headers = [HeaderRef {
        key: b"h",
        value: None,
    }];
    let record = TypedRecord {
        partition: Some(0),
        timestamp: Some(77),
        headers: &headers,
        ..TypedRecord::new("t", &(), "")
    };
    producer.send_typed_record(&record).await.unwrap().await.unwrap();

    let config = ConsumerConfig::default().auto_offset_reset(OffsetReset::Earliest);
    let mut consumer = Consumer::new(with(&reading), config).unwrap();
    consumer.assign(&[TopicPartition::new("t", 0)]);
    let mut records = Vec::new();
    while records.len() < 2 {
        let polled = consumer.poll(Duration::from_secs(60)).await.unwrap();
        assert!(!polled.is_empty());
        records.extend(polled);
    }
    assert!(
        tokio::time::timeout(moment, consumer.decode::<String, Gated>(&records[0]))
            .await
            .is_err()
    );
    reading.permits.add_permits(1);
    assert_eq!(
        sendable(consumer.decode(&records[0])).await.unwrap(),
        ("k".to_owned(), Gated(2))
    );

    let second = &records[1];
    let error = second.value_as::<i64>().unwrap_err();
    assert_eq!(
        error.to_string(),
        "cannot deserialize the value at offset 1 of t-0: got 0 bytes, expected 8 for `i64`"
    );
    assert!(!error.is_retriable());
    assert_eq!(second.key_as::<Option<String>>().unwrap(), None);
    assert_eq!(second.value_as::<String>().unwrap(), "");
    assert_eq!((second.timestamp, second.headers.iter().count()), (77, 1));
}

#[tokio::test(start_paused = true)]
async fn a_send_waits_for_its_format_no_longer_than_it_may_block() {
    let client = Client::of("127.0.0.1:1")
        .unwrap()
        .with_resources(Resources::default().with(gate()));
    let producer = Producer::new(client, ProducerConfig::default());
    let error = producer
        .send_typed("t", &Gated(1), "v")
        .await
        .map(drop)
        .unwrap_err();
    assert!(error.is_retriable(), "{error}");
    assert!(
        error
            .to_string()
            .starts_with("cannot serialize the key of a record for topic `t`"),
        "{error}"
    );
}
