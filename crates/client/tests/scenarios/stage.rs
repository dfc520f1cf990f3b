//! What all scenarios share: the cluster, topics of their own, numbered records, and a bound on waiting.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use gracchus_client::*;
use test_cluster::TestCluster;

pub(crate) type Settings<'a> = &'a [(&'a str, &'a str)];

/// How long one poll waits.
pub(crate) const TICK: Duration = Duration::from_millis(50);

static CLUSTER: LazyLock<Mutex<TestCluster>> = LazyLock::new(|| {
    let lines = include_str!("server.properties").lines();
    let mut settings: Vec<_> = lines.filter_map(|line| line.split_once('=')).collect();
    // Nobody is killed here, and a busy machine shall not look like it.
    settings.push(("broker.session.timeout.ms", "60000"));
    Mutex::new(TestCluster::start_with(3, &settings).unwrap())
});

fn bootstrap() -> String {
    std::env::var("SCENARIOS_BOOTSTRAP").unwrap_or_else(|_| CLUSTER.lock().unwrap().bootstrap_servers())
}

/// So many in the gate, and more in a campaign.
pub(crate) fn scaled(count: u64) -> u64 {
    count * std::env::var("SCENARIOS_SCALE").map_or(1, |scale| scale.parse().unwrap())
}

/// Tells the campaign.
pub(crate) fn checked(records: usize) {
    println!("checked {records} records");
}

pub(crate) fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64
}

/// From 0 to below `end`.
pub(crate) fn random(end: u64) -> u64 {
    getrandom::u64().unwrap() % end
}

/// A name that no other scenario has, nor another run.
pub(crate) fn unique(kind: &str) -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    format!("{kind}-{}-{}", now_ms(), NEXT.fetch_add(1, Ordering::Relaxed))
}

/// The end of patience with one step of a scenario.
pub(crate) struct Bound(Instant);

impl Bound {
    pub(crate) fn new() -> Bound {
        Bound(Instant::now() + Duration::from_secs(120))
    }

    #[track_caller]
    pub(crate) fn check(&self, what: impl std::fmt::Debug) {
        assert!(Instant::now() < self.0, "waited in vain: {what:?}");
    }
}

/// Looks until the answer is the one wanted: brokers learn of a change one after the other.
pub(crate) async fn eventually<T: PartialEq + std::fmt::Debug>(wanted: T, mut look: impl AsyncFnMut() -> T) {
    let bound = Bound::new();
    loop {
        let seen = look().await;
        if seen == wanted {
            return;
        }
        bound.check((seen, "is not", &wanted));
        tokio::time::sleep(TICK).await;
    }
}

/// A client of its own, and the settings of what is made with it.
pub(crate) fn configured<T: SettingTarget + Default>(usual: Settings, settings: Settings) -> (Client, T) {
    let (mut client, mut config, servers) = (ClientConfig::default(), T::default(), bootstrap());
    let first = [("bootstrap.servers", &*servers), ("retry.backoff.ms", "20")];
    let all = first.iter().chain(usual).chain(settings).copied();
    let unknown = apply_settings(&mut [&mut client, &mut config], all).unwrap();
    assert!(unknown.is_empty(), "{unknown:?}");
    (Client::new(client).unwrap(), config)
}

pub(crate) fn admin() -> Client {
    configured::<ClientConfig>(&[], &[]).0
}

pub(crate) fn producer(settings: Settings) -> Producer {
    let (client, config) = configured(&[], settings);
    Producer::new(client, config)
}

/// It begins at the first record and commits when it is told to, unless the settings say otherwise.
pub(crate) fn consumer(settings: Settings) -> Consumer {
    let usual = [
        ("auto.offset.reset", "earliest"),
        ("enable.auto.commit", "false"),
        ("heartbeat.interval.ms", "200"),
        // As in `server.properties`.
        ("session.timeout.ms", "15000"),
        ("fetch.max.wait.ms", "200"),
    ];
    let (client, config) = configured(&usual, settings);
    Consumer::new(client, config).unwrap()
}

/// One that reads these partitions by itself.
pub(crate) fn reader(partitions: &[TopicPartition], settings: Settings) -> Consumer {
    let mut consumer = consumer(settings);
    consumer.assign(partitions);
    consumer
}

/// A change whose answer went down with a broker is sent again, and then meets itself: `again` is what it is told.
#[track_caller]
pub(crate) fn done<T>(outcomes: Outcomes<T>, again: ErrorCode) {
    assert_eq!(outcomes.len(), 1);
    if let Err(error) = &outcomes[0].1 {
        assert_eq!(error.code, again, "{error}");
    }
}

/// A topic of one scenario.
#[derive(Clone, Debug)]
pub(crate) struct Log {
    pub(crate) name: String,
    pub(crate) partitions: Vec<TopicPartition>,
}

impl Log {
    pub(crate) async fn new(partitions: i32) -> Log {
        Log::named(unique("topic"), partitions, &[]).await
    }

    pub(crate) async fn named(name: String, partitions: i32, configs: Settings<'_>) -> Log {
        let configs = [("min.insync.replicas", "2")].iter().chain(configs);
        let topic = NewTopic {
            name: name.clone(),
            partitions: Some(partitions),
            replication_factor: Some(3),
            configs: configs.map(|&(key, value)| (key.into(), value.into())).collect(),
            ..NewTopic::default()
        };
        let made = admin().create_topics(&[topic], CreateMode::Create).await;
        done(made.unwrap(), ErrorCode::TopicAlreadyExists);
        let partitions = (0..partitions).map(|index| TopicPartition::new(name.as_str(), index));
        Log {
            partitions: partitions.collect(),
            name,
        }
    }

    pub(crate) async fn grow(&mut self, count: i32) {
        let grown = admin().create_partitions(&self.name, count, &[]).await;
        done(grown.unwrap(), ErrorCode::InvalidPartitions);
        let partitions = (0..count).map(|index| TopicPartition::new(self.name.as_str(), index));
        self.partitions = partitions.collect();
    }

    pub(crate) fn names(&self) -> Vec<String> {
        vec![self.name.clone()]
    }

    /// The record of a number; the numbers go round the partitions.
    pub(crate) fn record(&self, number: u64) -> ProducerRecord {
        ProducerRecord {
            partition: Some((number % self.partitions.len() as u64) as i32),
            ..ProducerRecord::new(&self.name, number.to_string())
        }
    }

    pub(crate) async fn write(&self, producer: &Producer, numbers: Range<u64>) -> Vec<Delivery> {
        deliver(producer, numbers.map(|number| self.record(number))).await
    }

    pub(crate) async fn fill(&self, numbers: Range<u64>) -> Vec<Delivery> {
        self.write(&producer(&[]), numbers).await
    }

    /// All that it has now, by partition and offset.
    pub(crate) async fn all(&self, settings: Settings<'_>) -> Vec<ConsumerRecord> {
        // Those of open transactions too: their markers may be on the way.
        let ends = consumer(&[]).end_offsets(&self.partitions).await.unwrap();
        let (mut reader, mut records, bound) = (reader(&self.partitions, settings), Vec::new(), Bound::new());
        while let Some(behind) = ends.iter().find(|(it, end)| reader.position(it) < Some(**end)) {
            bound.check((behind, reader.position(behind.0)));
            records.extend(reader.poll(TICK).await.unwrap());
        }
        records.sort_by_key(|record| record.partition.partition);
        let in_order =
            |a: &ConsumerRecord, b: &ConsumerRecord| a.partition != b.partition || a.offset < b.offset;
        assert!(records.is_sorted_by(in_order), "offsets repeat or go back");
        checked(records.len());
        records
    }
}

/// Sends all, then waits for each.
pub(crate) async fn deliver(
    producer: &Producer,
    records: impl IntoIterator<Item = ProducerRecord>,
) -> Vec<Delivery> {
    let (mut sent, mut deliveries) = (Vec::new(), Vec::new());
    for record in records {
        sent.push(producer.send(record).await.unwrap());
    }
    for answer in sent {
        deliveries.push(answer.await.unwrap());
    }
    deliveries
}

/// Polls until there are at least so many records.
pub(crate) async fn read(consumer: &mut Consumer, count: usize) -> Vec<ConsumerRecord> {
    let (mut records, bound) = (Vec::new(), Bound::new());
    while records.len() < count {
        bound.check((records.len(), "of", count, consumer.assignment()));
        records.extend(consumer.poll(TICK).await.unwrap());
    }
    checked(records.len());
    records
}

pub(crate) fn number(record: &ConsumerRecord) -> u64 {
    str::from_utf8(record.value.as_ref().unwrap())
        .unwrap()
        .parse()
        .unwrap()
}

pub(crate) fn numbers(records: &[ConsumerRecord]) -> Vec<u64> {
    records.iter().map(number).collect()
}

/// Each of the numbers is there once and no other, and in each partition they ascend.
#[track_caller]
pub(crate) fn assert_once_in_order(records: &[ConsumerRecord], wanted: impl IntoIterator<Item = u64>) {
    let mut last = BTreeMap::new();
    for record in records {
        let before = last.insert(&record.partition, number(record));
        assert!(before < Some(number(record)), "{record:?} comes after {before:?}");
    }
    let mut surplus: BTreeMap<u64, i32> = wanted.into_iter().map(|number| (number, -1)).collect();
    for record in records {
        *surplus.entry(number(record)).or_default() += 1;
    }
    surplus.retain(|_, count| *count != 0);
    let first: Vec<_> = surplus.iter().take(10).collect();
    assert!(
        first.is_empty(),
        "{} are lost or too many: {first:?}",
        surplus.len()
    );
}

/// Offsets to commit: behind these records.
pub(crate) fn behind(records: &[ConsumerRecord]) -> Offsets {
    let next = |record: &ConsumerRecord| CommittedOffset {
        offset: record.offset + 1,
        leader_epoch: record.leader_epoch,
        metadata: String::new(),
    };
    records
        .iter()
        .map(|it| (it.partition.clone(), next(it)))
        .collect()
}

pub(crate) const COMMITTED: Settings = &[("isolation.level", "read_committed")];

/// A producer that has taken over a transactional id.
pub(crate) async fn transactional(id: &str) -> Producer {
    let producer = producer(&[("transactional.id", id)]);
    producer.init_transactions().await.unwrap();
    producer
}
