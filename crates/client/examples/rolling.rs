//! Writes numbered records at a steady pace, has two members of a group read them, and prints what it was told: ours
//! among the clients of `cargo xtask rolling`. `rolling BOOTSTRAP TOPIC PARTITIONS PACE_MS` goes on until its input ends.
//!
//! The lines are explained in `testing/faults/src/rolling/client.rs`.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use gracchus_client::{
    Client, ClientConfig, ClientError, Consumer, ConsumerConfig, OffsetReset, Producer, ProducerConfig,
    ProducerRecord,
};
use tokio::sync::watch;
use tokio::task::JoinSet;

const MEMBERS: usize = 2;
/// The group has read all when nothing comes for so long after the last record was written.
const REST: Duration = Duration::from_secs(3);

/// How far the end has come.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Writing,
    Reading,
    Over,
}

struct Run {
    client: Client,
    topic: String,
    partitions: i32,
    pace: Duration,
    phase: watch::Sender<Phase>,
    /// When a record was read last.
    read: watch::Sender<Instant>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [bootstrap, topic, partitions, pace_ms] = arguments.as_slice() else {
        return Err("rolling BOOTSTRAP TOPIC PARTITIONS PACE_MS".into());
    };
    let run = Arc::new(Run {
        client: Client::new(ClientConfig {
            bootstrap_servers: bootstrap.split(',').map(str::to_owned).collect(),
            ..ClientConfig::default()
        })?,
        topic: topic.clone(),
        partitions: partitions.parse()?,
        pace: Duration::from_millis(pace_ms.parse()?),
        phase: watch::Sender::new(Phase::Writing),
        read: watch::Sender::new(Instant::now()),
    });
    let ending = run.clone();
    std::thread::spawn(move || {
        // Whoever started this closes the input, or is gone.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        ending.phase.send_replace(Phase::Reading);
    });
    let mut members = JoinSet::new();
    for member in 0..MEMBERS {
        let run = run.clone();
        members.spawn(async move { note_failure(run.read(member).await) });
    }
    run.write().await;
    run.read.send_replace(Instant::now());
    while run.read.borrow().elapsed() < REST {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    run.phase.send_replace(Phase::Over);
    members.join_all().await;
    Ok(())
}

impl Run {
    async fn write(&self) {
        let producer = Producer::new(self.client.clone(), ProducerConfig::default());
        let mut answers = JoinSet::new();
        let mut ticks = tokio::time::interval(self.pace);
        let mut number = 0;
        while *self.phase.borrow() == Phase::Writing {
            ticks.tick().await;
            for partition in 0..self.partitions {
                let value = format!("{}.{number}", std::process::id());
                let record = ProducerRecord {
                    partition: Some(partition),
                    ..ProducerRecord::new(self.topic.clone(), value.clone())
                };
                let began = Instant::now();
                match producer.send(record).await {
                    Ok(sent) => drop(answers.spawn(async move {
                        match sent.await {
                            Ok(told) => {
                                let offset =
                                    told.offset.map_or("None".to_owned(), |offset| offset.to_string());
                                let took_us = began.elapsed().as_micros();
                                say("acked", &[&partition, &offset, &value, &took_us]);
                            }
                            Err(error) => say("failed", &[&partition, &value, &error]),
                        }
                    })),
                    Err(error) => say("failed", &[&partition, &value, &error]),
                }
            }
            number += 1;
            while answers.try_join_next().is_some() {}
        }
        producer.flush().await;
        answers.join_all().await;
    }

    async fn read(&self, member: usize) -> Result<(), ClientError> {
        let config = ConsumerConfig {
            group_id: Some(self.topic.clone()),
            auto_offset_reset: OffsetReset::Earliest,
            ..ConsumerConfig::default()
        };
        let mut consumer = Consumer::new(self.client.clone(), config)?;
        consumer.subscribe(std::slice::from_ref(&self.topic))?;
        let mut held = BTreeSet::new();
        while *self.phase.borrow() != Phase::Over {
            let records = consumer.poll(Duration::from_millis(100)).await;
            let holds: BTreeSet<i32> = consumer
                .assignment()
                .iter()
                .map(|place| place.partition)
                .collect();
            for partition in holds.difference(&held) {
                say("assigned", &[&member, partition]);
            }
            held = holds;
            for record in records.unwrap_or_else(|error| {
                say("error", &[&error]);
                Vec::new()
            }) {
                let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default()).into_owned();
                say(
                    "polled",
                    &[&member, &record.partition.partition, &record.offset, &value],
                );
                self.read.send_replace(Instant::now());
            }
        }
        consumer.close().await
    }
}

fn note_failure(outcome: Result<(), ClientError>) {
    if let Err(error) = outcome {
        say("error", &[&error]);
    }
}

fn say(what: &str, fields: &[&dyn Display]) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let fields: String = fields.iter().map(|field| format!("\t{field}")).collect();
    println!("{what}\t{}{fields}", now.as_millis());
}
