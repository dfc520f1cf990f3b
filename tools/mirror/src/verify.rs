//! Reads both sides and compares them, record by record.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::vec;

use bytes::Bytes;
use client::{Client, IsolationLevel, OffsetSpec};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use model::{ErrorCode, TopicPartition, Uuid};
use serde::Serialize;
use tokio::time::{Instant, sleep};
use wire::records::{Batch, Record, RecordIter};

use crate::batches::{bytes_of, limit, stable_end, take};
use crate::partition::PAUSE;
use crate::progress::{Notice, NoticeKind};
use crate::requests::{Answer, Asked, Job, ask};
use crate::run::leader_of;
use crate::status::offsets;
use crate::topics::Pair;
use crate::{Mirror, MirrorError};

/// The partitions that are compared at once.
const AT_ONCE: usize = 8;
/// The keys of a compacted partition that are remembered until a later record has them.
const KEYS_MAX: usize = 1 << 20;

/// What a comparison has found.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Verified {
    /// The partitions that were compared.
    pub partitions: usize,
    /// The records that are the same on both sides.
    pub records: u64,
    /// The offsets that the source has behind the ends of the copies.
    pub behind: i64,
    /// The first difference of each partition that has one, or why it could not be read.
    pub differences: Vec<String>,
    /// What was not compared.
    pub notices: Vec<Notice>,
}

/// What one partition has come to.
#[derive(Debug, Default)]
struct Tally {
    same: u64,
    /// Records of the source before the target's first.
    expired: u64,
    /// Keys that only the target has, while it is behind.
    undecided: usize,
}

impl Mirror {
    /// Compares offset, timestamp, key, value and headers of all committed records, up to where the copies end.
    pub async fn verify(&self) -> Result<Verified, MirrorError> {
        let (survey, status) = self.look().await?;
        let all: Vec<_> = status.partitions.keys().cloned().collect();
        let (earliest, committed) = (OffsetSpec::Earliest, IsolationLevel::ReadCommitted);
        let source = offsets(&self.source, &all, earliest, committed)
            .await
            .map_err(MirrorError::Source)?;
        let target = offsets(&self.target, &all, earliest, committed)
            .await
            .map_err(MirrorError::Target)?;
        let mut comparing = Vec::new();
        for (partition, ends) in &status.partitions {
            let (Some(pair), Some(end), Some(lag)) =
                (survey.pairs.get(&partition.topic), ends.target, ends.lag())
            else {
                continue;
            };
            let start = source.get(partition).copied().unwrap_or(0);
            let copy_start = target.get(partition).map_or(start, |own| start.max(*own));
            let source_end = ends.source.map_or(end, |own| own.min(end));
            let original = Reader::new(&self.source, partition, pair.source_id, start..source_end);
            let copy = Reader::new(&self.target, partition, pair.target_id, copy_start..source_end);
            comparing.push(async move { (partition, compare(original, copy, pair, lag).await) }.boxed());
        }
        let mut verified = Verified {
            behind: status.lag(),
            notices: status.notices.clone(),
            ..Verified::default()
        };
        let mut comparing = stream::iter(comparing).buffer_unordered(AT_ONCE);
        while let Some((partition, outcome)) = comparing.next().await {
            verified.partitions += 1;
            let tally = outcome.unwrap_or_else(|why| {
                verified.differences.push(format!("{partition}: {why}"));
                Tally::default()
            });
            verified.records += tally.same;
            if tally.undecided > 0 {
                let text = format!(
                    "{} keys exist only on the target: their tombstones were missed, or their later records \
                     are not mirrored yet; verify again when the lag is 0",
                    tally.undecided
                );
                verified
                    .notices
                    .push(Notice::new(NoticeKind::Missed, partition, text));
            }
            if tally.expired > 0 {
                let text = format!(
                    "the target has deleted {} records that the source still has",
                    tally.expired
                );
                verified
                    .notices
                    .push(Notice::new(NoticeKind::Missed, partition, text));
            }
        }
        verified.differences.sort();
        Ok(verified)
    }
}

/// Each side compacts at its own time: a record may be on one alone if it is a tombstone, or a later one has its key.
async fn compare(
    mut original: Reader<'_>,
    mut copy: Reader<'_>,
    pair: &Pair,
    lag: i64,
) -> Result<Tally, String> {
    let (mut tally, mut alone, hasher) = (Tally::default(), HashMap::new(), RandomState::new());
    let only = |offset: i64, side: &str| format!("only the {side} has a record at offset {offset}");
    let (mut left, mut right) = (original.next("source").await?, copy.next("target").await?);
    loop {
        let (order, record) = match (&left, &right) {
            (None, None) => break,
            (Some(a), Some(b)) if a.offset == b.offset => match part_that_differs(a, b) {
                Some(part) => {
                    return Err(format!(
                        "the records at offset {} differ in their {part}",
                        a.offset.0
                    ));
                }
                None => (Ordering::Equal, a),
            },
            (Some(a), Some(b)) if a.offset > b.offset => (Ordering::Greater, b),
            (Some(a), _) => (Ordering::Less, a),
            (None, Some(b)) => (Ordering::Greater, b),
        };
        let offset = record.offset.0;
        if !alone.is_empty() {
            alone.remove(&hasher.hash_one(&record.key));
        }
        let side = if order == Ordering::Less {
            "source"
        } else {
            "target"
        };
        match order {
            Ordering::Equal => tally.same += 1,
            Ordering::Less if offset < copy.start => tally.expired += 1,
            Ordering::Greater if offset < original.start => {}
            _ if !pair.is_compacted => return Err(only(offset, side)),
            _ if record.value.is_none() || alone.len() >= KEYS_MAX => {}
            _ => drop(alone.insert(hasher.hash_one(&record.key), (offset, side))),
        }
        if order != Ordering::Greater {
            left = original.next("source").await?;
        }
        if order != Ordering::Less {
            right = copy.next("target").await?;
        }
    }
    if lag > 0 {
        // The later record may be among those that are not copied yet.
        tally.undecided = alone.extract_if(|_, (_, side)| *side == "target").count();
    }
    let first = alone.into_values().min();
    first.map_or(Ok(tally), |(offset, side)| Err(only(offset, side)))
}

fn part_that_differs(a: &Record, b: &Record) -> Option<&'static str> {
    let parts = [
        ("timestamps", a.timestamp == b.timestamp),
        ("keys", a.key == b.key),
        ("values", a.value == b.value),
        ("headers", a.headers == b.headers),
    ];
    parts
        .into_iter()
        .find(|(_, is_same)| !is_same)
        .map(|(part, _)| part)
}

/// The committed records of a partition between two offsets.
struct Reader<'a> {
    client: &'a Client,
    /// With where the next fetch begins.
    asked: Asked,
    /// It moves where retention overtakes the reader.
    start: i64,
    end: i64,
    batches: vec::IntoIter<Batch>,
    records: Option<RecordIter>,
}

impl<'a> Reader<'a> {
    fn new(
        client: &'a Client,
        partition: &TopicPartition,
        topic_id: Uuid,
        span: std::ops::Range<i64>,
    ) -> Reader<'a> {
        Reader {
            client,
            asked: Asked {
                partition: partition.clone(),
                topic_id,
                leader_epoch: -1,
                offset: span.start,
                records: Bytes::new(),
            },
            start: span.start,
            end: span.end,
            batches: Vec::new().into_iter(),
            records: None,
        }
    }

    async fn next(&mut self, side: &str) -> Result<Option<Record>, String> {
        let unreadable = |why: &dyn ToString| format!("cannot read the {side}: {}", why.to_string());
        loop {
            if let Some(record) = self.records.as_mut().and_then(Iterator::next) {
                let record = record.map_err(|error| unreadable(&error))?;
                return Ok(Some(record).filter(|record| record.offset.0 < self.end));
            }
            match self.batches.next() {
                Some(batch) => {
                    self.records = Some(batch.records(limit()).map_err(|error| unreadable(&error))?)
                }
                None if self.asked.offset >= self.end => return Ok(None),
                None => self.fetch().await.map_err(|why| unreadable(&why))?,
            }
        }
    }

    /// Gets further, whichever broker leads by now.
    async fn fetch(&mut self) -> Result<(), String> {
        let deadline = Instant::now() + self.client.config().default_api_timeout;
        let (from, mut empty) = (self.asked.offset, 0);
        loop {
            let why = match self.ask(Job::CatchUp).await {
                Ok(Answer::Fetched { data, had_room }) => {
                    let taken = take(&data, from)?;
                    (self.asked.offset, self.batches) = (taken.next, taken.batches.into_iter());
                    empty +=
                        usize::from(had_room && bytes_of(&data).is_empty() && stable_end(&data) >= self.end);
                    if empty == 3 {
                        // Compaction has left nothing. If that is wrong, the other side has records that this one lacks.
                        self.asked.offset = self.end;
                    }
                    format!("no records returned from offset {from}")
                }
                Err((Some(ErrorCode::OffsetOutOfRange), why)) => {
                    if let Ok(Answer::Bounds { start, .. }) = self.ask(Job::Bounds).await {
                        (self.start, self.asked.offset) = (start.max(self.start), start.max(from));
                    }
                    why
                }
                Err((Some(code), why)) if !code.is_retriable() => return Err(why),
                Err((_, why)) => why,
                Ok(_) => String::new(),
            };
            if self.asked.offset > from {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(why);
            }
            sleep(PAUSE).await;
            let _ = self
                .client
                .refresh_leaders(std::slice::from_ref(&self.asked.partition.topic))
                .await;
        }
    }

    async fn ask(&mut self, job: Job) -> Result<Answer, (Option<ErrorCode>, String)> {
        let leader = leader_of(
            &self.client.metadata(),
            &self.asked.partition,
            self.asked.topic_id,
        );
        let (broker, epoch) = leader.ok_or((None, "the partition has no leader".to_owned()))?;
        self.asked.leader_epoch = epoch;
        let answers = ask(self.client, broker, job, std::slice::from_ref(&self.asked)).await;
        match answers
            .map_err(|error| (None, error.to_string()))?
            .remove(&self.asked.partition)
        {
            Some(answer) => answer.map_err(|error| (Some(error.code), error.to_string())),
            None => Err((None, "the leader's response omits the partition".to_owned())),
        }
    }
}
