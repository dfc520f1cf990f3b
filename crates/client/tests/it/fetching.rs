//! The reading side of a consumer against real brokers: pauses, ends, times, single records, batches, logs that change.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures_core::Stream;
use gracchus_client::{
    Client, ClientConfig, ClientError, Codec, CommittedOffset, Consumer, ConsumerConfig, CreateMode,
    ElectionKind, NewTopic, OffsetReset, Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};
use test_cluster::TestCluster;
use tokio::net::{TcpListener, TcpStream};

const LONG: Duration = Duration::from_secs(60);
const MOMENT: Duration = Duration::from_millis(20);

pub(crate) fn one_broker() -> TestCluster {
    let settings = [
        ("offsets.topic.replication.factor", "1"),
        ("transaction.state.log.replication.factor", "1"),
        ("transaction.state.log.min.isr", "1"),
    ];
    TestCluster::start_with(1, &settings).unwrap()
}

pub(crate) fn client(servers: &str) -> Client {
    let config = ClientConfig::default().bootstrap_servers(servers);
    Client::new(config.retry_backoff(MOMENT)).unwrap()
}

pub(crate) fn t(partition: i32) -> TopicPartition {
    TopicPartition::new("t", partition)
}

/// Tries until something holds.
pub(crate) async fn until(mut holds: impl AsyncFnMut() -> bool) {
    let trying = async {
        while !holds().await {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    tokio::time::timeout(LONG, trying).await.unwrap();
}

/// Makes `t` with partitions on these brokers, and waits until they are served.
pub(crate) async fn create(client: &Client, replicas: &[&[i32]]) {
    let topic = NewTopic {
        name: "t".to_owned(),
        assignments: (0..).zip(replicas.iter().map(|it| it.to_vec())).collect(),
        ..NewTopic::default()
    };
    let made = client.create_topics(&[topic], CreateMode::Create).await.unwrap();
    let id = made[0].1.clone().unwrap();
    until(async || {
        client
            .refresh_all()
            .await
            .unwrap()
            .topic("t")
            .is_some_and(|it| it.id == id)
    })
    .await;
}

/// Writes records whose values and timestamps are these numbers.
pub(crate) async fn write(client: &Client, partition: i32, numbers: impl IntoIterator<Item = i64>) {
    let config = ProducerConfig::default().batch_size(200usize);
    let codec = [Codec::None, Codec::Lz4][partition as usize % 2];
    let producer = Producer::new(client.clone(), config.compression(codec));
    for number in numbers {
        let record = ProducerRecord {
            partition: Some(partition),
            timestamp: Some(number),
            ..ProducerRecord::new("t", number.to_string())
        };
        producer.send(record).await.unwrap();
    }
    producer.close().await;
}

pub(crate) fn config() -> ConsumerConfig {
    let config = ConsumerConfig::default().auto_offset_reset(OffsetReset::Earliest);
    config.fetch_max_wait(MOMENT).max_poll_records(7usize)
}

fn reader(client: &Client, config: ConsumerConfig, partitions: &[TopicPartition]) -> Consumer {
    let mut consumer = Consumer::new(client.clone(), config).unwrap();
    consumer.assign(partitions);
    consumer
}

/// The numbers of the next records.
async fn read(consumer: &mut Consumer, count: usize) -> Vec<i64> {
    let mut numbers = Vec::new();
    while numbers.len() < count {
        let record = tokio::time::timeout(LONG, consumer.recv()).await.unwrap();
        numbers.push(record.unwrap().timestamp);
    }
    numbers
}

async fn started(partitions: usize) -> (TestCluster, Client) {
    let cluster = one_broker();
    let client = client(&cluster.bootstrap_servers());
    create(&client, &vec![&[1][..]; partitions]).await;
    (cluster, client)
}

#[tokio::test]
async fn a_paused_partition_keeps_its_records_and_holds_up_nobody() {
    let (_cluster, client) = started(2).await;
    write(&client, 0, 0..30).await;
    let mut consumer = reader(&client, config(), &[t(0)]);
    assert_eq!(consumer.lag(&t(0)), None);
    assert_eq!(read(&mut consumer, 2).await, [0, 1]);
    consumer.pause(&[t(0), t(9)]);
    consumer.assign(&[t(0), t(1)]);
    assert_eq!((consumer.paused(), consumer.lag(&t(0))), (vec![t(0)], Some(28)));
    write(&client, 1, 100..103).await;
    assert_eq!(read(&mut consumer, 3).await, [100, 101, 102]);
    assert!(consumer.poll(MOMENT).await.unwrap().is_empty());
    let bytes = consumer.metrics().bytes;
    consumer.resume(&[t(0)]);
    assert_eq!(read(&mut consumer, 28).await, Vec::from_iter(2..30));
    assert_eq!((consumer.metrics().bytes, consumer.lag(&t(0))), (bytes, Some(0)));
    // The broker's session has nothing new to say of a partition that left and came back.
    consumer.assign(&[t(1)]);
    consumer.assign(&[t(0), t(1)]);
    consumer.seek(&t(0), 30).unwrap();
    until(async || consumer.poll(MOMENT).await.unwrap().is_empty() && consumer.lag(&t(0)) == Some(0)).await;
}

#[tokio::test]
async fn polls_without_time_get_on_although_nothing_else_is_awaited() {
    let (_cluster, client) = started(1).await;
    write(&client, 0, 0..20).await;
    let mut consumer = reader(&client, config(), &[t(0)]);
    let (began, mut count) = (std::time::Instant::now(), 0);
    while count < 20 {
        count += consumer.poll(Duration::ZERO).await.unwrap().len();
        assert!(began.elapsed() < LONG);
    }
    assert_eq!(consumer.position(&t(0)), Some(20));
}

#[tokio::test]
async fn offsets_are_found_by_time() {
    let (_cluster, client) = started(1).await;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64;
    let times = [now - 9_000_000, now - 8_000_000, now - 1000, now];
    write(&client, 0, times).await;
    let config = config().with("auto.offset.reset", "by_duration:PT1H").unwrap();
    let mut consumer = reader(&client, config, &[t(0)]);
    assert_eq!(read(&mut consumer, 1).await, [times[2]]);
    consumer.seek_to_time(&t(0), times[0] + 1).unwrap();
    assert_eq!(read(&mut consumer, 1).await, [times[1]]);
    consumer.seek_to_time(&t(0), now + 1).unwrap();
    until(async || consumer.poll(MOMENT).await.unwrap().is_empty() && consumer.position(&t(0)) == Some(4))
        .await;
    for (time, offset) in [(0, Some(0)), (now, Some(3)), (now + 1, None)] {
        let found = consumer.offsets_for_times(&[(t(0), time)].into()).await.unwrap();
        assert_eq!(found[&t(0)].offset, offset);
    }
    assert_eq!(consumer.beginning_offsets(&[t(0)]).await.unwrap()[&t(0)], 0);
    assert_eq!(consumer.end_offsets(&[t(0)]).await.unwrap()[&t(0)], 4);
}

#[tokio::test]
async fn a_commit_covers_only_what_a_stream_has_given_out() {
    let (_cluster, client) = started(1).await;
    write(&client, 0, 0..40).await;
    let member = || {
        let mut consumer = Consumer::new(client.clone(), config().group_id("g")).unwrap();
        consumer.subscribe(&["t".to_owned()]).unwrap();
        consumer
    };
    let (mut consumer, mut offsets) = (member(), Vec::new());
    // Each stream is polled once, and dropped.
    until(async || {
        let mut stream = consumer.stream();
        if let Poll::Ready(record) = poll_fn(|cx| Poll::Ready(Pin::new(&mut stream).poll_next(cx))).await {
            offsets.push(record.unwrap().unwrap().offset);
        }
        offsets.len() == 5
    })
    .await;
    consumer.seek(&t(0), 1).unwrap();
    let mut stream = consumer.stream();
    for _ in 0..2 {
        let record = poll_fn(|cx| Pin::new(&mut stream).poll_next(cx)).await;
        offsets.push(record.unwrap().unwrap().offset);
    }
    drop(stream);
    assert_eq!(offsets, [0, 1, 2, 3, 4, 1, 2]);
    consumer.close().await.unwrap();
    assert_eq!(read(&mut member(), 1).await, [3]);
}

#[tokio::test]
async fn batches_have_the_same_records_and_move_the_position_alike() {
    let (_cluster, client) = started(2).await;
    for partition in [0, 1] {
        write(&client, partition, 0..100).await;
        let mut consumer = reader(&client, config().max_partition_fetch_bytes(500), &[t(partition)]);
        let mut numbers = read(&mut consumer, 3).await;
        while numbers.len() < 100 {
            for batch in consumer.poll_batches(LONG).await.unwrap() {
                assert_eq!(
                    (batch.partition(), batch.records().len()),
                    (&t(partition), batch.record_count())
                );
                for record in &batch {
                    assert_eq!(batch.share(record.value.unwrap()), record.offset.to_string());
                    numbers.push(record.timestamp);
                }
            }
            assert_eq!(consumer.position(&t(partition)), Some(numbers.len() as i64));
        }
        assert_eq!(
            (numbers, consumer.metrics().records),
            (Vec::from_iter(0..100), 100)
        );
    }
}

#[tokio::test]
async fn a_topic_that_is_made_again_is_read_from_its_beginning() {
    let (cluster, writer) = started(1).await;
    write(&writer, 0, 0..3).await;
    let mut consumer = reader(&client(&cluster.bootstrap_servers()), config(), &[t(0)]);
    read(&mut consumer, 3).await;
    writer.delete_topics(&["t".to_owned()]).await.unwrap();
    create(&writer, &[&[1]]).await;
    write(&writer, 0, 10..15).await;
    assert_eq!(read(&mut consumer, 5).await, Vec::from_iter(10..15));
}

#[tokio::test]
async fn offsets_of_a_topic_that_was_made_again_are_asked_for_by_its_new_id() {
    let (cluster, writer) = started(1).await;
    let [reading, committing] = [(); 2].map(|()| client(&cluster.bootstrap_servers()));
    for client in [&reading, &committing] {
        client.refresh_all().await.unwrap();
    }
    writer.delete_topics(&["t".to_owned()]).await.unwrap();
    create(&writer, &[&[1]]).await;
    write(&writer, 0, 10..15).await;
    let committed = CommittedOffset {
        offset: 2,
        leader_epoch: -1,
        metadata: String::new(),
    };
    let offsets = BTreeMap::from([(t(0), committed)]);
    let commit = async || committing.alter_offsets("g", &offsets).await.unwrap();
    assert!(commit().await[&t(0)].is_err(), "they may be those of the old one");
    assert!(commit().await[&t(0)].is_ok());
    let mut consumer = reader(&reading, config().group_id("g"), &[t(0)]);
    let first = tokio::time::timeout(LONG, consumer.recv()).await;
    assert_eq!(first.unwrap().unwrap().offset, 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_position_that_the_leaders_history_lacks_goes_back_or_is_an_error() {
    let (mut cluster, client) = started(1).await;
    write(&client, 0, 0..5).await;
    cluster.stop_broker(1).unwrap();
    cluster.start_broker(1).unwrap();
    write(&client, 0, 5..10).await;
    // As if three more records of the first epoch had been read, and then been lost.
    let committed = CommittedOffset {
        offset: 8,
        leader_epoch: 0,
        metadata: String::new(),
    };
    client
        .alter_offsets("g", &BTreeMap::from([(t(0), committed)]))
        .await
        .unwrap();
    let config = config().group_id("g").enable_auto_commit(false);
    let mut strict = reader(
        &client,
        config.clone().auto_offset_reset(OffsetReset::None),
        &[t(0)],
    );
    for _ in 0..2 {
        let error = strict.recv().await.unwrap_err();
        assert!(
            matches!(
                error,
                ClientError::LogTruncated {
                    position: 8,
                    diverges_at: 5,
                    ..
                }
            ),
            "{error}"
        );
    }
    strict.seek(&t(0), 5).unwrap();
    assert_eq!(read(&mut strict, 1).await, [5]);
    let mut lenient = reader(&client, config.auto_offset_reset(OffsetReset::Latest), &[t(0)]);
    assert_eq!(read(&mut lenient, 5).await, Vec::from_iter(5..10));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reading_follows_a_leader_that_goes_and_comes_back() {
    let mut cluster = TestCluster::start_with(2, &[]).unwrap();
    let writer = client(&cluster.bootstrap_servers());
    create(&writer, &[&[1, 2]]).await;
    let mut consumer = reader(&client(&cluster.bootstrap_servers()), config(), &[t(0)]);
    write(&writer, 0, 0..3).await;
    assert_eq!(read(&mut consumer, 3).await, [0, 1, 2]);
    cluster.stop_broker(1).unwrap();
    write(&writer, 0, 3..6).await;
    assert_eq!(read(&mut consumer, 3).await, [3, 4, 5]);
    cluster.start_broker(1).unwrap();
    until(async || {
        writer.elect_leaders(ElectionKind::Preferred, None).await.unwrap();
        writer.refresh_all().await.unwrap().leader("t", 0) == Some(1)
    })
    .await;
    write(&writer, 0, 6..9).await;
    assert_eq!(read(&mut consumer, 3).await, [6, 7, 8]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn when_all_brokers_are_gone_the_bootstrap_address_leads_to_the_new_ones() {
    let ((old, old_client), (new, new_client)) = (started(1).await, started(1).await);
    write(&old_client, 0, 0..2).await;
    write(&new_client, 0, 10..13).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client(&listener.local_addr().unwrap().to_string());
    let target = Arc::new(Mutex::new(old.bootstrap_servers()));
    let current = target.clone();
    tokio::spawn(async move {
        while let Ok((mut near, _)) = listener.accept().await {
            let address = current.lock().unwrap().clone();
            let mut far = TcpStream::connect(address).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut near, &mut far).await });
        }
    });
    let mut consumer = reader(&client, config(), &[t(0)]);
    assert_eq!(read(&mut consumer, 2).await, [0, 1]);
    *target.lock().unwrap() = new.bootstrap_servers();
    drop(old);
    assert_eq!(read(&mut consumer, 3).await, [10, 11, 12]);
}

#[tokio::test]
async fn single_records_are_given_out_once_over_a_rebalance() {
    let (cluster, writer) = started(2).await;
    write(&writer, 0, 0..20).await;
    write(&writer, 1, 20..40).await;
    let mut members = [0, 1].map(|_| {
        let config = config().group_id("g").heartbeat_interval(MOMENT);
        let mut consumer = Consumer::new(client(&cluster.bootstrap_servers()), config).unwrap();
        consumer.subscribe(&["t".to_owned()]).unwrap();
        consumer
    });
    let mut numbers = read(&mut members[0], 3).await;
    // The first keeps what it has fetched until it has heard of the second.
    members[0].pause(&[t(0), t(1)]);
    until(async || {
        for member in &mut members {
            if let Ok(record) = tokio::time::timeout(Duration::from_millis(2), member.recv()).await {
                numbers.push(record.unwrap().timestamp);
            }
        }
        if !members[1].assignment().is_empty() {
            members[0].resume(&[t(0), t(1)]);
        }
        numbers.len() >= 40
    })
    .await;
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(0..40));
}

/// Keeps counters and gauges by name and the values of their labels.
#[derive(Default)]
struct Recorded(Mutex<BTreeMap<String, Arc<AtomicU64>>>);

impl Recorded {
    fn cell(&self, key: &Key) -> Arc<AtomicU64> {
        let name = key
            .labels()
            .fold(key.name().to_owned(), |name, label| name + " " + label.value());
        self.0.lock().unwrap().entry(name).or_default().clone()
    }

    fn get(&self, name: &str) -> u64 {
        self.0.lock().unwrap()[name].load(Ordering::Relaxed)
    }
}

impl Recorder for Recorded {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        Counter::from_arc(self.cell(key))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::from_arc(self.cell(key))
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}

#[tokio::test]
async fn a_recorder_hears_of_records_and_lag() {
    let (_cluster, client) = started(1).await;
    write(&client, 0, 0..10).await;
    let recorded = Recorded::default();
    let _installed = metrics::set_default_local_recorder(&recorded);
    let mut consumer = reader(&client, config(), &[t(0)]);
    read(&mut consumer, 1).await;
    let lag = || f64::from_bits(recorded.get("kafka_consumer_lag gracchus t 0")) as i64;
    assert_eq!(lag(), 10);
    let bytes = consumer.metrics().bytes;
    drop(consumer);
    assert_eq!(recorded.get("kafka_consumer_bytes_total gracchus"), bytes);
    assert_eq!(
        (recorded.get("kafka_consumer_records_total gracchus"), lag()),
        (1, 0)
    );
}

#[tokio::test]
async fn a_consumer_that_waits_for_records_holds_up_no_other_of_its_client() {
    let (_cluster, client) = started(2).await;
    write(&client, 1, 0..3).await;
    let mut idle = reader(&client, config().fetch_max_wait(LONG * 2), &[t(0)]);
    until(async || idle.poll(MOMENT).await.unwrap().is_empty() && idle.position(&t(0)).is_some()).await;
    assert_eq!(read(&mut reader(&client, config(), &[t(1)]), 3).await, [0, 1, 2]);
    assert_eq!(idle.metrics().fetches, 0);
}
