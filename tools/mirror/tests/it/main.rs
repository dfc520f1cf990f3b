//! Mirrors between two clusters in this process. What they copied is judged by a consumer, not by the mirror's own reading.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod around;
mod promotion;
mod records;
mod refusals;

use std::collections::BTreeMap;
use std::time::Duration;

use client::*;
use mirror::{Mirror, Notice, NoticeKind, Progress, Selection, Until};
use test_cluster::TestCluster;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_secs(120);
const SECURED: [(&str, &str); 2] = [
    (
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ),
    ("super.users", "User:ANONYMOUS"),
];

struct Sides {
    source: Client,
    target: Client,
    clusters: [TestCluster; 2],
}

impl Sides {
    fn start() -> Sides {
        Sides::with(1, &[], &[])
    }

    fn with(brokers: u8, source: &[(&str, &str)], target: &[(&str, &str)]) -> Sides {
        let clusters = [source, target].map(|it| TestCluster::start_with(brokers, it).unwrap());
        let [source, target] = clusters
            .each_ref()
            .map(|it| Client::of(&it.bootstrap_servers()).unwrap());
        Sides {
            source,
            target,
            clusters,
        }
    }

    /// A mirror with connections of its own.
    fn mirror_of(&self, mut selection: Selection) -> Mirror {
        let [source, target] = self
            .clusters
            .each_ref()
            .map(|it| Client::of(&it.bootstrap_servers()).unwrap());
        selection.interval = Duration::from_millis(200);
        Mirror::new(source, target, selection)
    }

    fn mirror(&self) -> Mirror {
        self.mirror_of(Selection::default())
    }

    async fn catch_up(&self) -> Progress {
        let mirror = self.mirror();
        timeout(PATIENCE, mirror.run(Until::CaughtUp, |_| {}))
            .await
            .unwrap()
            .unwrap()
    }

    fn keep_mirroring(&self) -> JoinHandle<()> {
        let mirror = self.mirror();
        tokio::spawn(async move { drop(mirror.run(Until::Stopped, |_| {}).await.unwrap()) })
    }

    /// Asserts that a partition has the same records and the same end on both sides; their offsets.
    async fn same(&self, topic: &str, index: i32) -> Vec<i64> {
        let partition = TopicPartition::new(topic, index);
        let end = offset(&self.source, &partition, OffsetSpec::Latest).await;
        until(async || offset(&self.target, &partition, OffsetSpec::Latest).await == end).await;
        let original = read(&self.source, &partition, IsolationLevel::ReadCommitted).await;
        let copy = read(&self.target, &partition, IsolationLevel::ReadUncommitted).await;
        assert!(
            original == copy,
            "{partition}: {} and {} records",
            original.len(),
            copy.len()
        );
        copy.into_iter().map(|record| record.0).collect()
    }
}

async fn until(mut holds: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !holds().await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, waiting).await.expect("it did not come about");
}

async fn create(client: &Client, name: &str, shape: (i32, i16), configs: &[(&str, &str)]) {
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: Some(shape.0),
        replication_factor: Some(shape.1),
        configs: configs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect(),
        ..NewTopic::default()
    };
    client
        .create_topics(&[topic], CreateMode::Create)
        .await
        .unwrap()
        .remove(0)
        .1
        .unwrap();
    let last = TopicPartition::new(name, shape.0 - 1);
    until(async || offset(client, &last, OffsetSpec::Latest).await.is_some()).await;
}

async fn set(client: &Client, topic: &str, key: &str, value: &str) {
    let change = [(key.to_owned(), ConfigChange::Set(value.to_owned()))];
    let resource = ConfigResource::Topic(topic.to_owned());
    client
        .alter_configs(&resource, &change, CreateMode::Create)
        .await
        .unwrap();
    until(async || setting(client, topic, key).await == value).await;
}

async fn setting(client: &Client, topic: &str, key: &str) -> String {
    let resource = [ConfigResource::Topic(topic.to_owned())];
    let mut described = client
        .describe_configs(&resource, ConfigDetail::Values)
        .await
        .unwrap();
    let entry = described
        .remove(0)
        .1
        .unwrap_or_default()
        .into_iter()
        .find(|it| it.name == key);
    entry.and_then(|it| it.value).unwrap_or_default()
}

async fn offset(client: &Client, partition: &TopicPartition, spec: OffsetSpec) -> Option<i64> {
    let wanted = BTreeMap::from([(partition.clone(), spec)]);
    let found = client
        .list_offsets(&wanted, IsolationLevel::ReadCommitted)
        .await
        .unwrap();
    found.into_values().next()?.ok()?.offset
}

fn producer(client: &Client) -> Producer {
    Producer::new(client.clone(), ProducerConfig::default())
}

/// Writes a record for each number, with ten keys in all.
async fn write(producer: &Producer, topic: &str, index: i32, numbers: std::ops::Range<i64>) {
    for number in numbers {
        let record = ProducerRecord {
            partition: Some(index),
            key: Some((number % 10).to_string().into()),
            headers: vec![RecordHeader {
                key: "n".into(),
                value: Some(number.to_string().into()),
            }],
            ..ProducerRecord::new(topic, format!("{number:0100}"))
        };
        producer.send(record).await.map(drop).unwrap();
    }
    producer.try_flush().await.unwrap();
}

type Seen = (i64, i64, Option<Bytes>, Option<Bytes>, RecordHeaders);

async fn read(client: &Client, partition: &TopicPartition, isolation: IsolationLevel) -> Vec<Seen> {
    let end = offset(client, partition, OffsetSpec::Latest).await.unwrap();
    let config = ConsumerConfig::default()
        .auto_offset_reset(OffsetReset::Earliest)
        .isolation_level(isolation);
    let mut consumer =
        Consumer::new(client.clone(), config.with("fetch.max.wait.ms", "10").unwrap()).unwrap();
    consumer.assign(std::slice::from_ref(partition));
    let mut seen = Vec::new();
    until(async || {
        let records = consumer
            .poll(Duration::from_millis(10))
            .await
            .unwrap()
            .into_iter();
        seen.extend(records.map(|it| (it.offset, it.timestamp, it.key, it.value, it.headers)));
        consumer.position(partition) >= Some(end)
    })
    .await;
    seen
}

fn grave(notices: &[Notice]) -> Vec<String> {
    let grave = notices.iter().filter(|it| it.kind != NoticeKind::Remark);
    grave.map(|it| format!("{:?} {it}", it.kind)).collect()
}
