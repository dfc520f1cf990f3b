//! Whether the replicas of partitions hold the same records: each is fetched from, and their batches are laid side by
//! side. Only what is committed is seen.
//!
//! Each replica is compacted in its own time. In such a topic a record that one lacks is no difference; one that two
//! have under the same offset must be the same.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use client::{Client, ClientError, ConfigDetail, ConfigResource, OffsetSpec, ReplicaRecords};
use model::{ErrorCode, TopicPartition};
use views::partitions::{offset, offsets};
use wire::records::{BatchError, DecompressionLimit, Entry, Record, entries};

/// So many partitions are read at one time: an answer has room for a megabyte of each.
pub const AT_ONCE: usize = 32;

/// How replicas differ; each offset is the last of a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// A batch does not fit its checksum, or is none.
    Damaged { offset: i64, broker: i32 },
    /// One has a batch that another lacks, whose next one ends at `next`.
    Missing {
        offset: i64,
        has: i32,
        lacks: i32,
        next: i64,
    },
    /// Two have other records; brokers with their checksums.
    Other { offset: i64, copies: [(i32, u32); 2] },
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Difference::Damaged { offset, broker } => {
                write!(f, "the replica on broker {broker} is corrupt at offset {offset}")
            }
            Difference::Missing {
                offset, has, lacks, ..
            } => {
                write!(
                    f,
                    "the batch ending at offset {offset} is on broker {has} but missing on broker {lacks}"
                )
            }
            Difference::Other { offset, copies } => {
                let [(one, _), (other, _)] = copies;
                write!(
                    f,
                    "brokers {one} and {other} have different records in the batch ending at offset {offset}"
                )
            }
        }
    }
}

/// Whether records may be gone from the middle of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gaps {
    None,
    Compacted,
}

/// The topics in which they may. Where that is not told, differences are rather reported.
pub async fn compacted(client: &Client, topics: Vec<&str>) -> Result<BTreeSet<String>, ClientError> {
    let topics: BTreeSet<&str> = topics.into_iter().collect();
    let resources: Vec<_> = topics
        .iter()
        .map(|name| ConfigResource::Topic((*name).to_owned()))
        .collect();
    let mut compacted = BTreeSet::new();
    for (name, settings) in client.describe_configs(&resources, ConfigDetail::Values).await? {
        let policy = settings
            .unwrap_or_default()
            .into_iter()
            .find(|it| it.name == "cleanup.policy");
        if policy
            .and_then(|it| it.value)
            .is_some_and(|it| it.contains("compact"))
        {
            compacted.insert(name);
        }
    }
    Ok(compacted)
}

/// How far the replicas of one partition are compared.
#[derive(Clone, Debug)]
pub struct Cursor {
    pub partition: TopicPartition,
    replicas: Vec<i32>,
    gaps: Gaps,
    /// All before it is.
    pub offset: i64,
    /// The offsets that were passed over because a replica starts later, for the caller to take.
    pub(crate) skipped: i64,
    /// The highest that a replica has told.
    pub high_watermark: i64,
    /// What was found, for the caller to take.
    pub differences: Vec<Difference>,
    /// Which replica was not read in the last round, and why.
    pub(crate) trouble: Option<String>,
}

impl Cursor {
    pub fn new(
        partition: TopicPartition,
        replicas: Vec<i32>,
        offset: i64,
        compacted: &BTreeSet<String>,
    ) -> Cursor {
        let gaps = match compacted.contains(&*partition.topic) {
            true => Gaps::Compacted,
            false => Gaps::None,
        };
        Cursor {
            partition,
            replicas,
            gaps,
            offset,
            high_watermark: offset,
            differences: Vec::new(),
            trouble: None,
            skipped: 0,
        }
    }

    /// Compares as far as all replicas have answered.
    fn advance(&mut self, answers: &[(i32, ReplicaRecords)]) {
        let mut logs: Vec<(i32, BTreeMap<i64, Entry>)> = Vec::new();
        for (broker, answer) in answers {
            let batches = self.read(*broker, answer);
            if batches.is_empty() {
                self.trouble = Some(format!(
                    "broker {broker} returned no records at offset {}",
                    self.offset
                ));
            }
            logs.push((*broker, batches));
        }
        let ends = logs
            .iter()
            .map(|(_, batches)| batches.keys().next_back().copied());
        let Some(last) = ends.min().flatten() else { return };
        let all: BTreeSet<i64> = logs.iter().flat_map(|(_, it)| it.keys().copied()).collect();
        for offset in all.range(..=last).copied() {
            let Some((has, first)) = logs.iter().find_map(|(id, it)| Some((*id, it.get(&offset)?))) else {
                continue;
            };
            for (broker, batches) in &logs {
                match batches.get(&offset) {
                    Some(batch) if !is_same(first, batch, self.gaps) => {
                        let copies = [(has, checksum(first)), (*broker, checksum(batch))];
                        self.differences.push(Difference::Other { offset, copies });
                    }
                    None if self.gaps == Gaps::None => self.differences.push(Difference::Missing {
                        offset,
                        has,
                        lacks: *broker,
                        next: batches.range(offset..).next().map_or(-1, |(next, _)| *next),
                    }),
                    _ => {}
                }
            }
        }
        self.offset = last.saturating_add(1);
    }

    /// The whole batches of an answer by their last offsets, up to one that is damaged.
    fn read(&mut self, broker: i32, answer: &ReplicaRecords) -> BTreeMap<i64, Entry> {
        let mut batches = BTreeMap::new();
        let mut next = self.offset;
        for entry in entries(&answer.batches) {
            match entry {
                Ok(entry) if entry.verify_crc().is_ok() => {
                    let last = entry.last_offset().0;
                    if last >= self.offset && last < answer.high_watermark {
                        next = last.saturating_add(1);
                        batches.insert(last, entry);
                    }
                }
                // The broker cuts the last batch where the answer is full.
                Err(BatchError::Truncated { .. }) => break,
                Ok(_) | Err(_) => {
                    self.differences
                        .push(Difference::Damaged { offset: next, broker });
                    break;
                }
            }
        }
        batches
    }
}

fn checksum(entry: &Entry) -> u32 {
    match entry {
        Entry::Batch(batch) => batch.header().crc,
        Entry::Message(_) => wire::records::crc32c(entry.bytes()),
    }
}

fn is_same(one: &Entry, other: &Entry, gaps: Gaps) -> bool {
    if one.bytes() == other.bytes() {
        return true;
    }
    let records = |entry: &Entry| -> Option<BTreeMap<i64, Record>> {
        let all = entry.records(DecompressionLimit::FORMAT).ok()?;
        all.map(|record| record.ok().map(|it| (it.offset.0, it)))
            .collect()
    };
    match (records(one), records(other), gaps) {
        (Some(one), Some(other), Gaps::None) => one == other,
        (Some(one), Some(other), Gaps::Compacted) => one
            .iter()
            .all(|(offset, record)| other.get(offset).is_none_or(|it| it == record)),
        _ => false,
    }
}

/// Reads once from each replica of some partitions and compares; whether any came further.
pub async fn round(client: &Client, cursors: &mut [Cursor], max_bytes: i32) -> Result<bool, ClientError> {
    let mut wanted: BTreeMap<i32, BTreeMap<TopicPartition, i64>> = BTreeMap::new();
    for cursor in cursors.iter() {
        for broker in &cursor.replicas {
            wanted
                .entry(*broker)
                .or_default()
                .insert(cursor.partition.clone(), cursor.offset);
        }
    }
    let mut answers = BTreeMap::new();
    for (broker, offsets) in wanted {
        match client.fetch_from_replica(broker, &offsets, max_bytes).await {
            Err(error) if !error.is_retriable() => return Err(error),
            answer => answers.insert(broker, answer),
        };
    }
    let mut has_advanced = false;
    for cursor in cursors {
        let before = cursor.offset;
        let (mut read, mut is_remote) = (Vec::new(), false);
        cursor.trouble = None;
        for broker in cursor.replicas.clone() {
            let answer = answers
                .get(&broker)
                .map(|it| it.as_ref().map(|all| all.get(&cursor.partition)));
            match answer {
                Some(Ok(Some(Ok(records)))) => {
                    cursor.high_watermark = cursor.high_watermark.max(records.high_watermark);
                    read.push((broker, records.clone()));
                }
                Some(Ok(Some(Err(error)))) if error.is_denial() => {
                    let (what, error) = (cursor.partition.to_string().into(), error.clone());
                    return Err(ClientError::Broker { what, error });
                }
                Some(Ok(Some(Err(error)))) => {
                    cursor.trouble = Some(format!("broker {broker} returned {error}"));
                    if error.code == ErrorCode::OffsetOutOfRange {
                        let start = start_on(client, broker, &cursor.partition).await;
                        let skipped = (start.unwrap_or(0) - cursor.offset).max(0);
                        cursor.skipped += skipped;
                        cursor.offset += skipped;
                    }
                    // Of a tiered partition, a follower refuses what it has only in the bucket.
                    is_remote |= error.code == ErrorCode::NotLeaderOrFollower
                        && start_on(client, broker, &cursor.partition).await.is_some();
                }
                Some(Err(error)) => cursor.trouble = Some(format!("broker {broker}: {error}")),
                Some(Ok(None)) | None => {
                    cursor.trouble = Some(format!("broker {broker} omitted the partition from its response"))
                }
            }
        }
        if read.len() == cursor.replicas.len() {
            cursor.advance(&read);
        } else if is_remote {
            cursor.advance(&read);
            let local = offsets(
                client,
                std::slice::from_ref(&cursor.partition),
                OffsetSpec::EarliestLocal,
            )
            .await?;
            cursor.offset = cursor.offset.max(offset(&local, &cursor.partition).unwrap_or(0));
        }
        has_advanced |= cursor.offset > before;
    }
    Ok(has_advanced)
}

/// The first offset of one replica: each deletes old records in its own time. Only a leader answers the question for it,
/// but every replica tells it with a fetch.
async fn start_on(client: &Client, broker: i32, partition: &TopicPartition) -> Option<i64> {
    let ends = offsets(client, std::slice::from_ref(partition), OffsetSpec::Latest).await;
    let wanted = BTreeMap::from([(partition.clone(), offset(&ends.ok()?, partition)?)]);
    let mut answers = client.fetch_from_replica(broker, &wanted, 1).await.ok()?;
    Some(answers.remove(partition)?.ok()?.log_start_offset)
}

#[cfg(test)]
mod tests;
