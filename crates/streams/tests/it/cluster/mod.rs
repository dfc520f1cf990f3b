//! Applications against brokers: a stage for them, and one that counts.

mod dsl;
mod failing;
mod moving;
mod stale;
mod state;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use client::{
    Client, Consumer, ConsumerConfig, CreateMode, IsolationLevel, NewTopic, OffsetReset, OffsetSpec,
    Producer, ProducerConfig, ProducerRecord, TopicPartition,
};
use gracchus_streams::{
    KeyValue, Record, Role, Sink, Source, State, Streams, StreamsConfig, TaskId, Topology, from_fn,
};
use tempfile::TempDir;
use test_cluster::TestCluster;
use tokio::runtime::{Builder, Runtime};

const PATIENCE: Duration = Duration::from_secs(60);
const PARTITIONS: i32 = 4;
const KEYS: usize = 20;
const EXACTLY_ONCE: (&str, &str) = ("processing.guarantee", "exactly_once_v2");
const AT_LEAST_ONCE: (&str, &str) = ("processing.guarantee", "at_least_once");
const CLASSIC: (&str, &str) = ("group.protocol", "classic");
const STREAMS: (&str, &str) = ("group.protocol", "streams");

type Settings<'a> = &'a [(&'a str, &'a str)];
type Counts = KeyValue<String, i64>;

fn eventually(what: &str, holds: impl FnMut() -> bool) {
    testkit::Poll::new(PATIENCE.as_secs(), 20).until(what, holds);
}

/// Whether each record goes through a repartition topic before it is counted.
#[derive(Clone, Copy, PartialEq)]
enum Way {
    Direct,
    Repartitioned,
}

/// Says for each record of `in` its value and how many its key has had. `see` is shown each value first.
fn counting_with(way: Way, see: impl Fn(&str) + Clone + Send + Sync + 'static) -> Topology {
    let mut topology = Topology::new();
    let mut node = topology.add_source::<String, String>("in", Source::topic("in"));
    if way == Way::Repartitioned {
        let topic = topology.add_repartition_topic("again", None);
        topology.add_sink("there", &[node], Sink::topic(topic.clone()));
        node = topology.add_source("back", Source::topic(topic));
    }
    let store = topology.add_store("counts", Counts::new());
    let counted = topology.add_processor("count", &[node], &[store.id()], move |setup| {
        let (mut counts, see) = (setup.store(&store)?, see.clone());
        Ok(from_fn(move |record: Record<String, String>, context| {
            see(&record.value);
            let count = counts.get(&record.key)?.unwrap_or(0) + 1;
            counts.put(&record.key, &count, record.timestamp)?;
            context.forward(record.map(|key, value| (key, format!("{value} {count}"))))
        }))
    });
    topology.add_sink("out", &[counted], Sink::topic("out"));
    topology
}

fn counting(way: Way) -> Topology {
    counting_with(way, |_| {})
}

fn in_role(streams: &Streams, role: Role) -> Vec<TaskId> {
    let tasks = streams.tasks().into_iter();
    tasks.filter(|(_, it)| *it == role).map(|(id, _)| id).collect()
}

fn runs(streams: &Streams, tasks: usize) -> bool {
    assert_ne!(streams.state(), State::Failed, "{:?}", streams.close());
    streams.state() == State::Running && in_role(streams, Role::Active).len() == tasks
}

/// A broker with the topics `in` and `out`.
struct Stage {
    client: Client,
    producer: Producer,
    runtime: Runtime,
    folder: TempDir,
    /// How many records [`Stage::feed`] has sent.
    fed: usize,
    cluster: TestCluster,
}

impl Stage {
    fn new(settings: Settings<'_>) -> Stage {
        let quick = [
            ("group.min.session.timeout.ms", "100"),
            ("group.streams.min.heartbeat.interval.ms", "50"),
            ("group.streams.heartbeat.interval.ms", "50"),
            ("group.streams.min.session.timeout.ms", "100"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
            ("group.streams.assignment.interval.ms", "0"),
            (
                "transaction.abort.timed.out.transaction.cleanup.interval.ms",
                "200",
            ),
        ];
        let cluster = TestCluster::start_with(1, &[&quick, settings].concat()).expect("a cluster");
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let client = Client::of(&cluster.bootstrap_servers()).expect("a client");
        let stage = Stage {
            producer: runtime.block_on(async { Producer::new(client.clone(), ProducerConfig::default()) }),
            client,
            runtime,
            folder: TempDir::new().expect("a folder"),
            fed: 0,
            cluster,
        };
        stage.create("in", PARTITIONS);
        stage.create("out", 1);
        stage
    }

    fn create(&self, name: &str, partitions: i32) {
        let topic = [NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            ..NewTopic::default()
        }];
        let made = self
            .runtime
            .block_on(self.client.create_topics(&topic, CreateMode::Create));
        made.expect("an answer").remove(0).1.expect("a topic");
    }

    fn state_dir(&self, instance: &str) -> PathBuf {
        self.folder.path().join(instance)
    }

    fn start(&self, instance: &str, topology: &Topology, settings: Settings<'_>) -> Streams {
        let mut config = StreamsConfig::new("app", &self.cluster.bootstrap_servers())
            .state_dir(self.state_dir(instance))
            .application_server(format!("{instance}:1"))
            .commit_interval(Duration::from_millis(50));
        let quick = [
            ("heartbeat.interval.ms", "50"),
            ("retry.backoff.ms", "20"),
            ("retry.backoff.max.ms", "200"),
        ];
        for (key, value) in quick.iter().chain(settings) {
            config.set(key, value).expect("a setting");
        }
        Streams::start(topology, config).expect("an instance")
    }

    fn send(&self, records: impl IntoIterator<Item = ProducerRecord>) {
        self.runtime.block_on(async {
            for record in records {
                drop(self.producer.send(record).await.expect("room"));
            }
            self.producer.try_flush().await.expect("a delivery");
        });
    }

    /// Sends the next numbers to `in`, with the keys in turn.
    fn feed(&mut self, count: usize) {
        let numbers = self.fed..self.fed + count;
        self.fed = numbers.end;
        self.send(numbers.map(|number| record("in", &format!("k{}", number % KEYS), &number.to_string())));
    }

    fn feed_until(&mut self, what: &str, mut holds: impl FnMut() -> bool) {
        eventually(what, || {
            self.feed(KEYS);
            holds()
        });
    }

    /// The sum of one end of all partitions, open transactions included.
    fn offsets(&self, topic: &str, partitions: i32, end: OffsetSpec) -> i64 {
        let wanted = (0..partitions)
            .map(|index| (TopicPartition::new(topic, index), end))
            .collect();
        let found = self
            .runtime
            .block_on(self.client.list_offsets(&wanted, IsolationLevel::ReadUncommitted));
        found
            .expect("offsets")
            .into_values()
            .filter_map(|it| it.ok()?.offset)
            .sum()
    }

    /// The committed keys and values of `out`, when they are enough.
    fn read(&self, is_enough: impl Fn(&[(String, String)]) -> bool) -> Vec<(String, String)> {
        let _inside = self.runtime.enter();
        let config = ConsumerConfig::default()
            .isolation_level(IsolationLevel::ReadCommitted)
            .auto_offset_reset(OffsetReset::Earliest);
        let mut consumer = Consumer::new(self.client.clone(), config).expect("a consumer");
        consumer.assign(&[TopicPartition::new("out", 0)]);
        let text =
            |bytes: Option<client::Bytes>| String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
        let mut all = Vec::new();
        eventually("all output came", || {
            let records = self
                .runtime
                .block_on(consumer.poll(Duration::from_millis(50)))
                .expect("records");
            all.extend(records.into_iter().map(|it| (text(it.key), text(it.value))));
            is_enough(&all)
        });
        all
    }

    /// Every number that was fed has come out once, in the order of its key, and counted right.
    fn assert_exact(&self) {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for (key, value) in self.read(|all| all.len() >= self.fed) {
            let first: usize = key[1..].parse().expect("a key");
            let count = counts.entry(key).or_default();
            assert_eq!(value, format!("{} {}", first + *count * KEYS, *count + 1));
            *count += 1;
        }
    }

    /// Every number that was fed has come out.
    fn assert_complete(&self) {
        self.read(|all| {
            let numbers = all.iter().filter_map(|(_, value)| value.split(' ').next());
            numbers.collect::<std::collections::BTreeSet<_>>().len() == self.fed
        });
    }
}

fn record(topic: &str, key: &str, value: &str) -> ProducerRecord {
    ProducerRecord {
        key: Some(key.to_owned().into()),
        ..ProducerRecord::new(topic, value.to_owned())
    }
}
