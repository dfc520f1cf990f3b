//! Lag as time: the age of the oldest record that a group has not read. Only a fetch tells a record's timestamp, so this needs Read on the topic.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Bytes, Client, ClientError};
use futures_util::future::join_all;
use model::acl::Operation;
use model::{TopicPartition, Uuid};
use parking_lot::Mutex;
use tokio::time::timeout;
use wire::records::{BatchHeader, DecompressionLimit, batches};

use crate::asking::within;
use crate::{Group, GroupRow, partitions, topics};

/// How long a page waits. What was fetched by then is kept, so the next refresh gets further.
pub const PAGE_TIMEOUT: Duration = Duration::from_millis(500);
const CACHED_MAX: usize = 20_000;
/// A broker sends the first batch of a response whatever its size, and the others only if they fit in this.
const FETCH_BYTES: i32 = 20 << 10;
/// A batch whose timestamps are this close is not unpacked.
const PRECISION_MS: u64 = 1000;
const UNPACKED_MAX: DecompressionLimit = DecompressionLimit {
    record: 16 << 20,
    batch: 16 << 20,
};

/// The next offset that a group will read in a partition.
pub type Position = (TopicPartition, i64);

/// The timestamps at offsets, by topic id, partition and leader epoch. Users share it; each one's ACLs are checked first.
#[derive(Debug, Default)]
pub struct Ages(Mutex<BTreeMap<(Uuid, i32, i32, i64), i64>>);

/// What a fetch says about the first record at or after an offset.
enum Next {
    Timestamp(i64),
    /// There is none before this offset: only markers, or what compaction removed.
    NotBefore(i64),
}

/// A position whose timestamp is not known yet.
struct Search<'a> {
    position: &'a Position,
    key: (Uuid, i32, i32, i64),
    offset: i64,
    end: i64,
}

impl Ages {
    /// Sets `lag_ms` of a group and its partitions.
    pub async fn add_to_group(&self, client: &Client, group: &mut Group, limit: Duration) {
        let lagging = Vec::from_iter(group.partitions.iter_mut().filter(|it| it.lag.is_some()));
        let positions = lagging.iter().map(|it| {
            (
                TopicPartition::new(&*it.topic, it.partition),
                it.offset.unwrap_or(0),
            )
        });
        let positions = Vec::from_iter(positions);
        let ages = self.of(client, &positions.iter().cloned().collect(), limit).await;
        for (partition, position) in lagging.into_iter().zip(&positions) {
            partition.lag_ms = ages.get(position).copied();
        }
        group.lag_ms = oldest(&ages, &positions);
    }

    /// Sets `lag_ms` of groups that have their lag.
    pub async fn add_to_rows(&self, client: &Client, rows: &mut [GroupRow], limit: Duration) {
        let positions = within(limit, positions(client, rows)).await.unwrap_or_default();
        let ages = self
            .of(client, &positions.values().flatten().cloned().collect(), limit)
            .await;
        for row in rows {
            row.lag_ms = positions
                .get(&row.group)
                .map_or(row.lag.filter(|lag| *lag == 0), |it| oldest(&ages, it));
        }
    }

    /// The ages that can be found in time, in milliseconds; 0 where nothing is left to read.
    pub async fn of(
        &self,
        client: &Client,
        positions: &BTreeSet<Position>,
        limit: Duration,
    ) -> BTreeMap<Position, i64> {
        let mut timestamps = BTreeMap::new();
        // A failure costs only the ages that are missing.
        let _ = timeout(limit, self.find(client, positions, &mut timestamps)).await;
        let now_ms = jiff::Timestamp::now().as_millisecond();
        let known = timestamps.into_iter().filter(|(_, at_ms)| *at_ms >= 0);
        known
            .map(|(position, at_ms)| (position, (now_ms - at_ms).max(0)))
            .collect()
    }

    async fn find(
        &self,
        client: &Client,
        positions: &BTreeSet<Position>,
        found: &mut BTreeMap<Position, i64>,
    ) -> Result<(), ClientError> {
        let names = Vec::from_iter(BTreeSet::from_iter(
            positions.iter().map(|it| it.0.topic.to_string()),
        ));
        let readable = topics::permitted(client, &names, Operation::Read).await?;
        let bounds =
            partitions::bounds(client, &Vec::from_iter(positions.iter().map(|it| it.0.clone()))).await?;
        let (metadata, mut by_leader) = (client.metadata(), BTreeMap::<i32, Vec<Search<'_>>>::new());
        for position @ (partition, offset) in positions {
            let (Some(&(start, end)), Some(topic)) =
                (bounds.get(partition), metadata.topic(&partition.topic))
            else {
                continue;
            };
            let offset = start.max(*offset);
            let epoch = topic
                .partitions
                .get(partition.partition.unsigned_abs() as usize)
                .map_or(-1, |it| it.leader_epoch);
            let key = (topic.id, partition.partition, epoch, offset);
            if offset >= end {
                found.insert(position.clone(), i64::MAX);
            } else if !readable.contains(&*topic.name) {
                continue;
            } else if let Some(at_ms) = self.0.lock().get(&key).filter(|_| !topic.id.is_zero()) {
                found.insert(position.clone(), *at_ms);
            } else if let Some(leader) = metadata.leader(&topic.name, partition.partition) {
                by_leader.entry(leader).or_default().push(Search {
                    position,
                    key,
                    offset,
                    end,
                });
            }
        }
        let found = &Mutex::new(found);
        join_all(by_leader.into_iter().map(|(leader, mut searches)| async move {
            while !searches.is_empty() && self.fetch(client, leader, &mut searches, found).await.is_ok() {}
        }))
        .await;
        Ok(())
    }

    /// One request, for one offset of each partition. It ends or advances at least the first search.
    async fn fetch(
        &self,
        client: &Client,
        leader: i32,
        searches: &mut Vec<Search<'_>>,
        found: &Mutex<&mut BTreeMap<Position, i64>>,
    ) -> Result<(), ClientError> {
        let offsets = BTreeMap::from_iter(
            searches
                .iter()
                .take(200)
                .rev()
                .map(|it| (it.position.0.clone(), it.offset)),
        );
        let fetched = client.fetch_from_replica(leader, &offsets, FETCH_BYTES).await?;
        let mut is_first = true;
        searches.retain_mut(|search| {
            let (partition, is_first) = (&search.position.0, std::mem::take(&mut is_first));
            let records = fetched
                .get(partition)
                .filter(|_| offsets.get(partition) == Some(&search.offset));
            let at_ms = match records.and_then(|it| next(&it.as_ref().ok()?.batches, search.offset)) {
                None => return !is_first,
                Some(Next::NotBefore(offset)) if offset < search.end => {
                    search.offset = offset;
                    return true;
                }
                Some(Next::NotBefore(_)) => i64::MAX,
                Some(Next::Timestamp(at_ms)) => {
                    let mut cache = self.0.lock();
                    if cache.len() >= CACHED_MAX {
                        cache.clear();
                    }
                    cache.insert(search.key, at_ms);
                    at_ms
                }
            };
            found.lock().insert(search.position.clone(), at_ms);
            false
        });
        Ok(())
    }
}

/// Reads the first batch, which may be incomplete.
fn next(bytes: &Bytes, offset: i64) -> Option<Next> {
    let header = BatchHeader::parse(bytes).ok()?;
    let after = Some(header.next_offset().0)
        .filter(|it| *it > offset)
        .map(Next::NotBefore);
    if header.attributes.is_control() || header.record_count == 0 {
        return after;
    }
    let has_gaps = header.record_count <= header.last_offset_delta;
    if !has_gaps && header.max_timestamp.abs_diff(header.base_timestamp) <= PRECISION_MS {
        return Some(Next::Timestamp(header.max_timestamp));
    }
    for record in batches(bytes).next()?.ok()?.records(UNPACKED_MAX).ok()? {
        let record = record.ok()?;
        if record.offset.0 >= offset {
            return Some(Next::Timestamp(record.timestamp));
        }
    }
    after
}

/// Unknown if any position's age is.
fn oldest(ages: &BTreeMap<Position, i64>, positions: &[Position]) -> Option<i64> {
    let all: Option<Vec<&i64>> = positions.iter().map(|it| ages.get(it)).collect();
    all?.into_iter().max().copied()
}

/// The positions of the groups that lag. As for the lag, a partition without an offset is unread.
async fn positions(
    client: &Client,
    rows: &[GroupRow],
) -> Result<BTreeMap<String, Vec<Position>>, ClientError> {
    let lagging = Vec::from_iter(rows.iter().filter(|row| row.lag > Some(0)));
    let mut committed = client
        .committed_offsets_of(&Vec::from_iter(lagging.iter().map(|row| row.group.clone())))
        .await?;
    let (metadata, mut all) = (client.metadata(), BTreeMap::new());
    for row in lagging {
        let offsets: BTreeMap<TopicPartition, i64> = if row.kind == "share" {
            let shared = client.share_offsets(&row.group).await.unwrap_or_default();
            shared
                .into_iter()
                .filter_map(|(partition, it)| Some((partition, it.start_offset?)))
                .collect()
        } else {
            let own = committed.remove(&row.group).unwrap_or_default();
            let topics = BTreeSet::from_iter(own.keys().map(|it| &*it.topic))
                .into_iter()
                .filter_map(|it| metadata.topic(it));
            let partitions = topics.flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .filter(|it| it.leader.is_some())
                    .map(|it| TopicPartition::new(topic.name.clone(), it.index))
            });
            partitions
                .map(|it| (it.clone(), own.get(&it).map_or(0, |it| it.offset)))
                .collect()
        };
        all.insert(row.group.clone(), Vec::from_iter(offsets));
    }
    Ok(all)
}
