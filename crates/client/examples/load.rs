//! Produces, consumes or measures latency, as fast as this client can: ours among the clients of `cargo xtask bench client`.
//!
//! `load [--poll] [--one-thread] WORK BOOTSTRAP TOPIC PARTITIONS SIZE LINGER_MS BATCH_BYTES BUFFER_BYTES FETCH_BYTES` does a
//! round for each line `RECORDS RATE` of its input; `bench/README.md` explains both. With `--poll` records are taken by
//! `poll`, with `--one-thread` the client's tasks have no worker threads.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use gracchus_client::{
    Client, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig, RecordView, Sent,
};
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// So many records in a row go to one partition.
const RUN: u64 = 1_000;
/// Deliveries are looked at after so many records.
const LOOK_EVERY: u64 = 128;
const POLL: Duration = Duration::from_secs(1);

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Clone)]
struct Load {
    bootstrap: String,
    topic: String,
    partitions: u64,
    size: usize,
    producer: ProducerConfig,
    consumer: ConsumerConfig,
    takes_records: bool,
}

fn main() -> Result<()> {
    let (flags, words): (Vec<String>, Vec<String>) =
        std::env::args().skip(1).partition(|word| word.starts_with("--"));
    let [
        work,
        bootstrap,
        topic,
        partitions,
        size,
        linger_ms,
        batch,
        buffer,
        fetch,
    ] = words.as_slice()
    else {
        return Err(
            "load WORK BOOTSTRAP TOPIC PARTITIONS SIZE LINGER_MS BATCH_BYTES BUFFER_BYTES FETCH_BYTES".into(),
        );
    };
    let load = Load {
        bootstrap: bootstrap.clone(),
        topic: topic.clone(),
        partitions: partitions.parse()?,
        size: size.parse()?,
        producer: ProducerConfig {
            linger: Duration::from_millis(linger_ms.parse()?),
            batch_size: batch.parse()?,
            buffer_memory: buffer.parse()?,
            ..ProducerConfig::default()
        },
        consumer: ConsumerConfig {
            auto_offset_reset: OffsetReset::Earliest,
            max_partition_fetch_bytes: fetch.parse()?,
            max_poll_records: 2_000,
            ..ConsumerConfig::default()
        },
        takes_records: flags.iter().any(|flag| flag == "--poll"),
    };
    let mut runtime = if flags.iter().any(|flag| flag == "--one-thread") {
        Builder::new_current_thread()
    } else {
        Builder::new_multi_thread()
    };
    runtime.enable_all().build()?.block_on(load.rounds(work))
}

impl Load {
    async fn rounds(&self, work: &str) -> Result<()> {
        let producer = Producer::new(Client::of(&self.bootstrap)?, self.producer.clone());
        let (arrived, mut arrivals) = unbounded_channel();
        if work == "latency" {
            let load = self.clone();
            tokio::spawn(async move {
                if let Err(error) = load.listen(arrived).await {
                    eprintln!("load: {error}");
                }
            });
        }
        while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
            let line = line?;
            let (records, rate) = line
                .split_once(' ')
                .ok_or("expected RECORDS RATE for each round")?;
            let records = records.parse()?;
            let told = match work {
                "produce" => self.produce(&producer, records).await?,
                "consume" => self.consume(records).await?,
                "latency" => {
                    self.latency(&producer, &mut arrivals, records, rate.parse()?)
                        .await?
                }
                _ => return Err("WORK must be produce, consume or latency".into()),
            };
            println!("{told}");
        }
        Ok(())
    }

    fn record<'a>(&'a self, partition: u64, value: &'a [u8]) -> RecordView<'a> {
        RecordView {
            topic: &self.topic,
            partition: Some(partition as i32),
            value: Some(value),
            ..RecordView::default()
        }
    }

    async fn produce(&self, producer: &Producer, records: u64) -> Result<Value> {
        let (mut value, mut pending) = (vec![b'x'; self.size], VecDeque::new());
        let (begin, mut delivered) = (Instant::now(), 0);
        for number in 0..records {
            value[..8].copy_from_slice(&number.to_le_bytes());
            pending.push_back(
                producer
                    .send_view(&self.record(number / RUN % self.partitions, &value))
                    .await?,
            );
            if number % LOOK_EVERY == 0 {
                delivered += take_delivered(&mut pending)?;
            }
        }
        producer.flush().await;
        delivered += take_delivered(&mut pending)?;
        Ok(json!({"records": delivered, "seconds": begin.elapsed().as_secs_f64()}))
    }

    /// On connections of its own, as the other clients have it.
    async fn consumer(&self) -> Result<Consumer> {
        let mut consumer = Consumer::new(Client::of(&self.bootstrap)?, self.consumer.clone())?;
        let partitions = consumer.partitions_of(&self.topic).await?;
        consumer.assign(&partitions);
        Ok(consumer)
    }

    /// Polls once, and shows each value.
    async fn read(&self, consumer: &mut Consumer, mut each: impl FnMut(&[u8])) -> Result<()> {
        if self.takes_records {
            for record in consumer.poll(POLL).await? {
                each(record.value.as_deref().unwrap_or_default());
            }
        } else {
            for batch in consumer.poll_batches(POLL).await? {
                batch
                    .records()
                    .for_each(|record| each(record.value.unwrap_or_default()));
            }
        }
        Ok(())
    }

    async fn consume(&self, wanted: u64) -> Result<Value> {
        let mut consumer = self.consumer().await?;
        let (mut records, mut sum, mut begin) = (0, 0, None);
        while records < wanted {
            let each = |value: &[u8]| {
                begin.get_or_insert_with(Instant::now);
                records += 1;
                sum += number_of(value) + value.last().map_or(0, |last| u64::from(*last));
            };
            self.read(&mut consumer, each).await?;
        }
        let seconds = begin.map(|begin| begin.elapsed().as_secs_f64());
        consumer.close().await?;
        Ok(json!({"records": records, "seconds": seconds, "sum": sum}))
    }

    async fn listen(&self, arrived: UnboundedSender<u64>) -> Result<()> {
        let mut consumer = self.consumer().await?;
        loop {
            // Nobody listens once the last round is over.
            let each = |value: &[u8]| _ = arrived.send(now() - number_of(value));
            self.read(&mut consumer, each).await?;
        }
    }

    async fn latency(
        &self,
        producer: &Producer,
        arrivals: &mut UnboundedReceiver<u64>,
        records: u64,
        rate: u64,
    ) -> Result<Value> {
        let (mut value, mut pending) = (vec![b'x'; self.size], VecDeque::new());
        let (begin, mut delivered) = (tokio::time::Instant::now(), 0);
        for number in 0..records {
            delivered += take_delivered(&mut pending)?;
            tokio::time::sleep_until(begin + Duration::from_nanos(number * 1_000_000_000 / rate)).await;
            value[..8].copy_from_slice(&now().to_le_bytes());
            pending.push_back(producer.send_view(&self.record(0, &value)).await?);
        }
        producer.flush().await;
        delivered += take_delivered(&mut pending)?;
        let mut latencies = Vec::new();
        for _ in 0..records {
            latencies.push(arrivals.recv().await.ok_or("the consumer has failed")?);
        }
        latencies.sort_unstable();
        let ms = |percent: usize| latencies[(latencies.len() * percent).div_ceil(100) - 1] as f64 / 1e6;
        Ok(json!({"records": delivered, "p50": ms(50), "p99": ms(99)}))
    }
}

/// Takes the deliveries from the front that have their answer; how many.
fn take_delivered(pending: &mut VecDeque<Sent>) -> Result<u64> {
    let mut delivered = 0;
    while let Some(answer) = pending.front().and_then(Sent::answer) {
        answer?;
        pending.pop_front();
        delivered += 1;
    }
    Ok(delivered)
}

/// Nanoseconds since it was first called.
fn now() -> u64 {
    static EPOCH: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    EPOCH.elapsed().as_nanos() as u64
}

fn number_of(value: &[u8]) -> u64 {
    value.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes))
}
