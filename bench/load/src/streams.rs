//! The input of the stream processors that are measured, and the judge of their output: neither is theirs.
//!
//! Both ends tell a total and a digest. Of a word count those are the sum of the last counts, and that sum with each
//! word weighted by its hash; of a join, the number of results and the sum of their hashes.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::Target;
use crate::librdkafka::Consumer;
use crate::payload::Random;
use crate::rival::{CrateProducer, Writes as _};

const VOCABULARY: usize = 50_000;
const WORDS_PER_LINE: u64 = 10;
/// Events are a millisecond apart, so a key comes again after 100 s: far outside the window.
const KEYS: u64 = 100_000;
/// So much later than the left event is its match.
const LATER_MS: i64 = 500;
/// Few and full fetches: the judge shares the cores with what it judges.
const CONSUMER: [(&str, &str); 7] = [
    ("group.id", "bench"),
    ("enable.auto.commit", "false"),
    ("enable.auto.offset.store", "false"),
    ("isolation.level", "read_committed"),
    ("fetch.min.bytes", "1000000"),
    ("fetch.wait.max.ms", "20"),
    ("fetch.queue.backoff.ms", "1"),
];
/// What is too much has come after so long.
const AFTERMATH: Duration = Duration::from_millis(500);

#[derive(Args)]
pub(crate) struct Options {
    work: Work,
    /// Of `input`, the topic is the stem: `-lines`, or `-left` and `-right`, are added.
    #[command(flatten)]
    target: Target,
    /// Of `input`, the lines or the events of one side; of `output`, the total that is waited for.
    #[arg(long)]
    records: u64,
}

#[derive(Clone, Copy, ValueEnum)]
enum Work {
    WordCount,
    Join,
}

#[derive(Default)]
struct Tally {
    total: u64,
    digest: u64,
}

impl Tally {
    /// `times` wraps around when a count has fallen.
    fn add(&mut self, what: impl Hash, times: u64) {
        let mut hasher = DefaultHasher::new();
        what.hash(&mut hasher);
        self.total = self.total.wrapping_add(times);
        self.digest = self.digest.wrapping_add(hasher.finish().wrapping_mul(times));
    }

    fn told(&self) -> Value {
        json!({"total": self.total, "digest": self.digest})
    }
}

/// Fills the input topics, and tells what must come of them.
pub(crate) fn input(options: &Options) -> Result<Value> {
    let first_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as i64 - options.records as i64;
    let tally = match options.work {
        Work::WordCount => lines(options, first_ms - LATER_MS),
        Work::Join => events(options, first_ms - LATER_MS),
    };
    Ok(tally?.told())
}

fn producer(target: &Target, ending: &str) -> Result<CrateProducer> {
    CrateProducer::open(&Target {
        bootstrap: target.bootstrap.clone(),
        topic: format!("{}-{ending}", target.topic),
        partitions: target.partitions,
        settings: [
            ("enable.idempotence", "true"),
            ("batch.size", "65536"),
            ("linger.ms", "20"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into(),
    })
}

/// Lines of words by Zipf's law: the word of rank n is n times rarer than the first.
fn lines(options: &Options, first_ms: i64) -> Result<Tally> {
    let mut random = Random(42);
    let mut word = |_| -> String {
        let letters = 0..random.within(3..10);
        letters
            .map(|_| char::from(b'a' + random.within(0..26) as u8))
            .collect()
    };
    let words: Vec<String> = (0..VOCABULARY).map(&mut word).collect();
    let mut all = 0;
    let bounds: Vec<usize> = (1..=VOCABULARY)
        .map(|rank| {
            all += 10_000_000 / rank;
            all
        })
        .collect();
    let producer = producer(&options.target, "lines")?;
    let (mut counts, mut line) = (vec![0; VOCABULARY], String::new());
    for number in 0..options.records {
        line.clear();
        for _ in 0..WORDS_PER_LINE {
            let drawn = random.within(0..all);
            let rank = bounds.partition_point(|bound| *bound <= drawn);
            counts[rank] += 1;
            line.extend([&words[rank], " "]);
        }
        let partition = (number % u64::from(options.target.partitions)) as i32;
        producer.write_keyed(partition, first_ms + number as i64, "", line.trim_end())?;
    }
    producer.wait_for(options.records)?;
    let mut tally = Tally::default();
    for (word, count) in words.iter().zip(counts) {
        tally.add(word.as_bytes(), count);
    }
    Ok(tally)
}

/// Events of 50 bytes, each with one match on the other side. A result is the left value, then the right one.
fn events(options: &Options, first_ms: i64) -> Result<Tally> {
    let target = &options.target;
    let (lefts, rights) = (producer(target, "left")?, producer(target, "right")?);
    let (mut tally, mut random) = (Tally::default(), Random(42));
    for number in 0..options.records {
        // Keys in no order, as those of users are; 7,919 shares no factor with their number.
        let id = number * 7_919 % KEYS;
        let (key, at) = (format!("user-{id}"), first_ms + number as i64);
        let partition = (id % u64::from(target.partitions)) as i32;
        let [left, right] = ['l', 'r'].map(|side| {
            let [a, b, c, d] = [(); 4].map(|()| random.within(0..1 << 31));
            format!("{side}{number:09}{a:010}{b:010}{c:010}{d:010}")
        });
        lefts.write_keyed(partition, at, &key, &left)?;
        rights.write_keyed(partition, at + LATER_MS, &key, &right)?;
        tally.add((key.as_bytes(), (left + &right).as_bytes()), 1);
    }
    lefts.wait_for(options.records)?;
    rights.wait_for(options.records)?;
    Ok(tally)
}

/// Reads results, and tells of them twice: the moment the total is reached, and after a line on standard input, which
/// says that the processor has ended.
pub(crate) fn output(options: &Options) -> Result<Value> {
    let mut consumer = Consumer::new(&options.target, &CONSUMER, 10_000)?;
    let (mut tally, mut counts) = (Tally::default(), HashMap::<Vec<u8>, u64>::new());
    let mut read = |tally: &mut Tally| {
        consumer.take_keyed(10, |_, key, value| match options.work {
            Work::Join => tally.add((key, value), 1),
            Work::WordCount => {
                let count = value.try_into().map_or(0, u64::from_be_bytes);
                let before = counts.insert(key.to_owned(), count).unwrap_or(0);
                tally.add(key, count.wrapping_sub(before));
            }
        })
    };
    let told_to_end = thread::spawn(|| std::io::stdin().lines().next().is_some());
    while tally.total < options.records {
        let total = tally.total;
        ensure!(
            !told_to_end.is_finished(),
            "only {total} of {} have come",
            options.records
        );
        read(&mut tally)?;
    }
    println!("{}", tally.told());
    ensure!(told_to_end.join().is_ok(), "standard input cannot be read");
    let end = Instant::now() + AFTERMATH;
    while Instant::now() < end {
        read(&mut tally)?;
    }
    Ok(tally.told())
}
