//! Reads spans of one topic as they were written. Nothing here is masked: it is for decoding and copying alone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use client::{
    Client, Consumer, ConsumerConfig, ConsumerRecord, IsolationLevel, OffsetReset, OffsetSpec, TopicPartition,
};
use futures_util::FutureExt as _;
use web::{Permit, Refusal, User};

use super::spans::{Log, total};
use super::types::Span;

/// A batch that decompresses to more is an error, which names its place.
const BATCH_BYTES: usize = 32 << 20;
/// A poll takes no more records once it has so many, or so many bytes: a small fetch may unpack to gigabytes.
const POLL_RECORDS: usize = 1000;
const POLL_BYTES: usize = 4 << 20;
/// A reading that does not get on for this long has failed.
const STALL: Duration = Duration::from_secs(30);
/// Over fewer offsets than these it reads on rather than seeks.
const NEAR: i64 = 1000;

pub(super) struct Scan {
    pub(super) user: User,
    /// For the records of the last poll.
    held: Option<Permit>,
    client: Client,
    pub(super) topic: Arc<str>,
    isolation: IsolationLevel,
    consumer: Consumer,
    /// By partition, what is still to be fetched; none is empty.
    open: BTreeMap<i32, Span>,
    /// The partitions and offsets that alone are wanted.
    pub(super) only: Option<BTreeSet<(i32, i64)>>,
    stalled: Duration,
}

impl Scan {
    /// `wait` is how long brokers hold a fetch at the end of a log, and so hold up the next seek.
    pub(super) fn new(
        user: &User,
        client: Client,
        topic: &str,
        isolation: IsolationLevel,
        wait: Duration,
    ) -> Result<Scan, Refusal> {
        let config = ConsumerConfig {
            isolation_level: isolation,
            auto_offset_reset: OffsetReset::Earliest,
            allow_auto_create_topics: false,
            fetch_max_bytes: 4 << 20,
            max_partition_fetch_bytes: 256 << 10,
            max_decompressed_bytes: BATCH_BYTES,
            max_poll_records: 1,
            fetch_max_wait: wait,
            ..ConsumerConfig::default()
        };
        Ok(Scan {
            user: user.clone(),
            held: None,
            consumer: Consumer::new(client.clone(), config)?,
            client,
            topic: topic.into(),
            isolation,
            open: BTreeMap::new(),
            only: None,
            stalled: Duration::ZERO,
        })
    }

    pub(super) fn log(&self) -> Log<'_> {
        Log {
            client: &self.client,
            topic: &self.topic,
            isolation: self.isolation,
        }
    }

    /// Reads these spans from now on, as far as the partitions reach at present.
    pub(super) async fn aim(&mut self, spans: &[Span]) -> Result<(), Refusal> {
        let spans: Vec<Span> = spans.iter().filter(|it| it.size() > 0).copied().collect();
        let partitions = spans.iter().map(|it| it.partition).collect();
        let ends = self.log().offsets(partitions, OffsetSpec::Latest).await?;
        let within = spans.iter().zip(ends).map(|(it, end)| Span {
            to: it.to.min(end.offset.unwrap_or(0)),
            ..*it
        });
        self.follow(within.collect())
    }

    /// Reads these spans from now on, and waits for what they do not have yet.
    pub(super) fn follow(&mut self, spans: Vec<Span>) -> Result<(), Refusal> {
        self.open = spans
            .into_iter()
            .filter(|it| it.size() > 0)
            .map(|it| (it.partition, it))
            .collect();
        self.assign();
        for span in self.open.values() {
            self.consumer.seek(
                &TopicPartition::new(self.topic.clone(), span.partition),
                span.from,
            )?;
        }
        self.stalled = Duration::ZERO;
        Ok(())
    }

    fn assign(&mut self) {
        let partitions = self
            .open
            .keys()
            .map(|it| TopicPartition::new(self.topic.clone(), *it));
        self.consumer.assign(&partitions.collect::<Vec<_>>());
    }

    /// What is still to be fetched.
    pub(super) fn rest(&self) -> Vec<Span> {
        self.open.values().copied().collect()
    }

    /// Some more records, in order within each partition, and maybe none; `None` at the end.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<ConsumerRecord>>, Refusal> {
        if self.open.is_empty() {
            return Ok(None);
        }
        let (before, began) = (total(&self.rest()), Instant::now());
        let records = self.poll(Duration::from_millis(250)).await?;
        self.stalled = if total(&self.rest()) < before {
            Duration::ZERO
        } else {
            self.stalled + began.elapsed()
        };
        if self.stalled > STALL {
            return Err(Refusal::unavailable(
                "timed out fetching from the partitions; retry",
            ));
        }
        Ok(Some(records))
    }

    /// Waits for one record, and adds those that are at hand.
    async fn gather(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, Refusal> {
        self.held = None;
        let mut records = self.consumer.poll(timeout).await?;
        let mut bytes: usize = records.iter().map(size).sum();
        while (1..POLL_RECORDS).contains(&records.len())
            && bytes < POLL_BYTES
            && let Some(record) = self.consumer.recv().now_or_never().transpose()?
        {
            bytes += size(&record);
            records.push(record);
        }
        self.held = Some(self.user.hold(bytes)?);
        Ok(records)
    }

    /// Waits for records. A span ends by the consumer's position: compaction and transactions leave offsets without any.
    pub(super) async fn poll(&mut self, timeout: Duration) -> Result<Vec<ConsumerRecord>, Refusal> {
        let mut records = self.gather(timeout).await?;
        records.retain(|it| {
            let partition = it.partition.partition;
            self.open
                .get(&partition)
                .is_some_and(|span| (span.from..span.to).contains(&it.offset))
                && self
                    .only
                    .as_ref()
                    .is_none_or(|only| only.contains(&(partition, it.offset)))
        });
        for span in self.open.values_mut() {
            let partition = TopicPartition::new(self.topic.clone(), span.partition);
            span.from = self.consumer.position(&partition).unwrap_or(0).max(span.from);
            if let Some(only) = &self.only {
                let next = only
                    .range((span.partition, span.from)..=(span.partition, i64::MAX))
                    .next();
                match next {
                    None => span.from = span.to,
                    Some((_, next)) if next - span.from > NEAR && *next < span.to => {
                        span.from = *next;
                        self.consumer.seek(&partition, *next)?;
                    }
                    Some(_) => {}
                }
            }
        }
        if self.open.values().any(|it| it.size() == 0) {
            self.open.retain(|_, it| it.size() > 0);
            self.assign();
        }
        Ok(records)
    }
}

fn size(record: &ConsumerRecord) -> usize {
    let size = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
    let headers = record
        .headers
        .borrowed()
        .map(|it| 2 + it.key.len() + size(it.value));
    size(record.key.as_deref()) + size(record.value.as_deref()) + headers.sum::<usize>()
}

/// Finds single records; cheaply where they are asked for in rising order.
pub(super) struct Finder {
    scan: Scan,
    /// The offsets that `ahead` and the scan still have.
    covered: Span,
    ahead: VecDeque<ConsumerRecord>,
}

impl Finder {
    pub(super) fn new(user: &User, client: Client, isolation: IsolationLevel) -> Result<Finder, Refusal> {
        Ok(Finder {
            scan: Scan::new(user, client, "", isolation, Duration::from_millis(10))?,
            covered: Span::default(),
            ahead: VecDeque::new(),
        })
    }

    /// `None` if there is no record at that offset.
    pub(super) async fn find(
        &mut self,
        topic: &str,
        partition: i32,
        offset: i64,
    ) -> Result<Option<ConsumerRecord>, Refusal> {
        let covered = std::mem::take(&mut self.covered);
        let is_covered = *self.scan.topic == *topic && covered.partition == partition;
        let mut to = covered.to;
        if !(is_covered && (covered.from..covered.to).contains(&offset)) {
            to = offset.saturating_add(NEAR);
            self.scan.topic = topic.into();
            self.ahead.clear();
            self.scan
                .aim(&[Span {
                    partition,
                    from: offset.max(0),
                    to,
                }])
                .await?;
        }
        loop {
            while self.ahead.pop_front_if(|it| it.offset < offset).is_some() {}
            if !self.ahead.is_empty() {
                break;
            }
            match self.scan.next().await? {
                Some(records) => self.ahead = records.into(),
                None => break,
            }
        }
        self.covered = Span {
            partition,
            from: offset,
            to,
        };
        Ok(self.ahead.front().filter(|it| it.offset == offset).cloned())
    }
}
