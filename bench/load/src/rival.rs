//! librdkafka and the crate `rdkafka` as rivals of our client. `bench/README.md` has the command line and the rounds,
//! which are the same for every client.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::{Args, ValueEnum};
use parking_lot::Mutex;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer as _, ProducerContext};
use rdkafka::{ClientConfig, ClientContext, Message as _, Offset, TopicPartitionList};
use serde_json::{Value, json};

use crate::Target;
use crate::librdkafka::{Consumer, Deliveries, Place, Producer, Sent};
use crate::stats::{Latencies, now};

/// So many records in a row go to one partition.
const RUN: u64 = 1_000;
/// Reports are looked at after so many records; the crate takes those of one batch at a time.
const POLL_EVERY: u64 = 128;

#[derive(Args)]
pub(crate) struct Options {
    work: Work,
    bootstrap: String,
    topic: String,
    partitions: u32,
    size: usize,
    linger_ms: u32,
    batch_bytes: u32,
    buffer_bytes: u32,
    /// Of one partition in one fetch.
    fetch_bytes: u32,
}

#[derive(Clone, Copy, ValueEnum)]
enum Work {
    Produce,
    Consume,
    Latency,
}

impl Options {
    fn target(&self, settings: &[(&str, &dyn ToString)]) -> Target {
        let settings = settings
            .iter()
            .map(|(key, value)| ((*key).to_owned(), value.to_string()));
        Target {
            bootstrap: self.bootstrap.clone(),
            topic: self.topic.clone(),
            partitions: self.partitions,
            settings: settings.collect(),
        }
    }

    fn producer(&self) -> Target {
        self.target(&[
            ("acks", &"all"),
            ("enable.idempotence", &true),
            ("linger.ms", &self.linger_ms),
            ("batch.size", &self.batch_bytes),
            ("queue.buffering.max.kbytes", &(self.buffer_bytes >> 10)),
            ("queue.buffering.max.messages", &1_000_000),
            ("socket.nagle.disable", &true),
            ("enable.metrics.push", &false),
        ])
    }

    fn consumer(&self) -> Target {
        self.target(&[
            ("group.id", &"bench"),
            ("enable.auto.commit", &false),
            ("enable.auto.offset.store", &false),
            ("isolation.level", &"read_uncommitted"),
            ("check.crcs", &true),
            ("max.partition.fetch.bytes", &self.fetch_bytes),
            // It would rest for a second when its queue is full.
            ("fetch.queue.backoff.ms", &1),
            ("socket.nagle.disable", &true),
            ("enable.metrics.push", &false),
        ])
    }
}

/// A producer, as one of the two has it.
pub(crate) trait Writes: Sized {
    fn open(target: &Target) -> Result<Self>;
    /// Hands a record over, unless there is no room.
    fn offer(&self, partition: i32, value: &[u8]) -> Result<Sent>;
    /// Takes the reports that are there.
    fn look(&self);
    /// Takes reports, or waits a moment for some.
    fn wait(&self);
    /// How many were delivered so far; an error once one has failed.
    fn delivered(&self) -> Result<u64>;

    fn write(&self, partition: i32, value: &[u8]) -> Result<()> {
        while self.offer(partition, value)? == Sent::Full {
            self.wait();
        }
        Ok(())
    }

    fn wait_for(&self, records: u64) -> Result<()> {
        while self.delivered()? < records {
            self.wait();
        }
        Ok(())
    }
}

/// A consumer of a whole topic, as one of the two has it.
pub(crate) trait Reads: Sized + Send + 'static {
    /// It takes up to `batch` records at a time, if it can.
    fn open(target: &Target, batch: usize) -> Result<Self>;
    fn read(&mut self, each: impl FnMut(&[u8])) -> Result<()>;
    fn end(self);
}

/// Does a round for each line of standard input.
pub(crate) fn run<W: Writes, R: Reads>(options: &Options) -> Result<Value> {
    match options.work {
        Work::Produce => {
            let producer = W::open(&options.producer())?;
            rounds(|records, _| produce(options, &producer, records))
        }
        Work::Consume => rounds(|records, _| consume::<R>(options, records)),
        Work::Latency => latency::<W, R>(options),
    }?;
    Ok(json!({}))
}

fn rounds(mut round: impl FnMut(u64, u64) -> Result<Value>) -> Result<()> {
    for line in std::io::stdin().lines() {
        let line = line?;
        let (records, rate) = line.split_once(' ').context("a round is RECORDS RATE")?;
        println!("{}", round(records.parse()?, rate.parse()?)?);
    }
    Ok(())
}

fn produce(options: &Options, producer: &impl Writes, records: u64) -> Result<Value> {
    let mut value = vec![b'x'; options.size];
    let (begin, before) = (now(), producer.delivered()?);
    for number in 0..records {
        value[..8].copy_from_slice(&number.to_le_bytes());
        producer.write((number / RUN % u64::from(options.partitions)) as i32, &value)?;
        if number % POLL_EVERY == 0 {
            producer.look();
        }
    }
    producer.wait_for(before + records)?;
    Ok(json!({"records": producer.delivered()? - before, "seconds": (now() - begin) as f64 / 1e9}))
}

fn consume<R: Reads>(options: &Options, wanted: u64) -> Result<Value> {
    let mut consumer = R::open(&options.consumer(), 1_000)?;
    let (mut records, mut sum, mut begin) = (0, 0, None);
    while records < wanted {
        consumer.read(|value| {
            begin.get_or_insert_with(now);
            records += 1;
            sum += number_of(value) + value.last().map_or(0, |last| u64::from(*last));
        })?;
    }
    let seconds = (now() - begin.unwrap_or(0)) as f64 / 1e9;
    consumer.end();
    Ok(json!({"records": records, "seconds": seconds, "sum": sum}))
}

fn latency<W: Writes, R: Reads>(options: &Options) -> Result<()> {
    let producer = W::open(&options.producer())?;
    let mut consumer = R::open(&options.consumer(), 1)?;
    let (arrived, arrivals) = channel();
    thread::spawn(move || {
        // Nobody listens once the last round is over.
        let mut note = |value: &[u8]| drop(arrived.send(Ok(now() - number_of(value))));
        loop {
            if let Err(error) = consumer.read(&mut note) {
                return arrived.send(Err(error));
            }
        }
    });
    let mut value = vec![b'x'; options.size];
    rounds(|records, rate| {
        let (begin, before) = (now(), producer.delivered()?);
        for number in 0..records {
            producer.look();
            let due = begin + number * 1_000_000_000 / rate;
            thread::sleep(Duration::from_nanos(due.saturating_sub(now())));
            value[..8].copy_from_slice(&now().to_le_bytes());
            producer.write(0, &value)?;
        }
        producer.wait_for(before + records)?;
        let mut latencies = Latencies::default();
        for _ in 0..records {
            latencies.note(arrivals.recv()??);
        }
        let ms = latencies.percentiles();
        Ok(json!({"records": ms["count"], "p50": ms["p50"], "p99": ms["p99"]}))
    })
}

fn number_of(value: &[u8]) -> u64 {
    value.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}

/// What the C functions reported.
#[derive(Default)]
pub(crate) struct Counted {
    delivered: u64,
    failure: Option<String>,
}

impl Deliveries for Counted {
    fn delivered(&mut self, _: Place, _: &[u8]) {
        self.delivered += 1;
    }

    fn failed(&mut self, error: &str) {
        self.failure.get_or_insert_with(|| error.to_owned());
    }
}

impl Writes for Producer<Counted> {
    fn open(target: &Target) -> Result<Self> {
        Producer::new(target, &[], Arc::default())
    }

    fn offer(&self, partition: i32, value: &[u8]) -> Result<Sent> {
        self.send(Some(partition), &[], value)
    }

    fn look(&self) {
        self.poll(0);
    }

    fn wait(&self) {
        self.poll(5);
    }

    fn delivered(&self) -> Result<u64> {
        let counted = self.deliveries().lock();
        match &counted.failure {
            Some(failure) => bail!("a record failed: {failure}"),
            None => Ok(counted.delivered),
        }
    }
}

impl Reads for Consumer {
    fn open(target: &Target, batch: usize) -> Result<Self> {
        Consumer::new(target, &[], batch)
    }

    fn read(&mut self, mut each: impl FnMut(&[u8])) -> Result<()> {
        // Short, for the last batch waits so long to become full.
        self.take(5, |_, value| each(value))
    }

    fn end(self) {
        self.close();
    }
}

/// What the crate reported.
#[derive(Default)]
pub(crate) struct Reported {
    delivered: AtomicU64,
    failure: Mutex<Option<String>>,
}

impl ClientContext for Reported {}

impl ProducerContext for Reported {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        match result {
            Ok(_) => drop(self.delivered.fetch_add(1, Ordering::Relaxed)),
            Err((error, _)) => *self.failure.lock() = Some(error.to_string()),
        }
    }
}

/// The crate's producer without futures and without a thread, which is its fastest.
pub(crate) struct CrateProducer {
    producer: BaseProducer<Reported>,
    topic: String,
}

impl CrateProducer {
    /// Hands over a record that has more than a value, and waits for room.
    pub(crate) fn write_keyed(&self, partition: i32, timestamp: i64, key: &str, value: &str) -> Result<()> {
        let record = || {
            BaseRecord::to(&self.topic)
                .partition(partition)
                .timestamp(timestamp)
        };
        while sent(self.producer.send(record().key(key).payload(value)))? == Sent::Full {
            self.wait();
        }
        Ok(())
    }
}

fn sent<T>(outcome: Result<(), (KafkaError, T)>) -> Result<Sent> {
    match outcome {
        Ok(()) => Ok(Sent::Queued),
        Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), _)) => Ok(Sent::Full),
        Err((error, _)) => Err(error.into()),
    }
}

fn config(target: &Target) -> ClientConfig {
    let mut config: ClientConfig = target.settings.iter().cloned().collect();
    config.set("bootstrap.servers", &target.bootstrap);
    config
}

impl Writes for CrateProducer {
    fn open(target: &Target) -> Result<Self> {
        Ok(CrateProducer {
            producer: config(target).create_with_context(Reported::default())?,
            topic: target.topic.clone(),
        })
    }

    fn offer(&self, partition: i32, value: &[u8]) -> Result<Sent> {
        let record = BaseRecord::<(), [u8]>::to(&self.topic).partition(partition);
        sent(self.producer.send(record.payload(value)))
    }

    fn look(&self) {
        self.producer.poll(Duration::ZERO);
    }

    /// The crate's `poll` stays for all of its time, and spins through the last millisecond.
    fn wait(&self) {
        let delivered = || self.producer.context().delivered.load(Ordering::Relaxed);
        let before = delivered();
        self.look();
        if delivered() == before {
            thread::sleep(Duration::from_micros(500));
        }
    }

    fn delivered(&self) -> Result<u64> {
        let reported = self.producer.context();
        match &*reported.failure.lock() {
            Some(failure) => bail!("a record failed: {failure}"),
            None => Ok(reported.delivered.load(Ordering::Relaxed)),
        }
    }
}

impl Reads for BaseConsumer {
    fn open(target: &Target, _: usize) -> Result<Self> {
        let consumer: BaseConsumer = config(target).create()?;
        let mut all = TopicPartitionList::new();
        for partition in 0..target.partitions {
            all.add_partition_offset(&target.topic, partition as i32, Offset::Beginning)?;
        }
        consumer.assign(&all)?;
        Ok(consumer)
    }

    fn read(&mut self, mut each: impl FnMut(&[u8])) -> Result<()> {
        if let Some(message) = self.poll(Duration::from_secs(1)) {
            each(message?.payload().unwrap_or_default());
        }
        Ok(())
    }

    fn end(self) {}
}
