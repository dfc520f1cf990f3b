//! What partitions hold, for people: offsets, records, bytes. A few requests, however many partitions there are.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, FoundOffsets, IsolationLevel, OffsetSpec, TopicDescription, WhenMissing};
use model::{ErrorCode, TopicPartition};

/// What a partition holds; `None` where its leader does not tell.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Content {
    pub(super) start: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) bytes: Option<i64>,
}

impl Content {
    /// How many records there are at most: offsets of transactions' marks, and of what compaction took, count too.
    pub(super) fn records(&self) -> Option<i64> {
        Some(self.end? - self.start?)
    }
}

/// What each partition of some topics holds.
pub(super) async fn contents(
    client: &Client,
    topics: &[TopicDescription],
) -> Result<BTreeMap<TopicPartition, Content>, ClientError> {
    let mut contents = BTreeMap::new();
    let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            // Who has no leader is not waited for.
            let Some(leader) = partition.leader else { continue };
            let key = TopicPartition::new(topic.name.as_str(), partition.index);
            by_leader.entry(leader).or_default().push(key.clone());
            contents.insert(key, Content::default());
        }
    }
    let all: Vec<_> = contents.keys().cloned().collect();
    let starts = offsets(client, &all, OffsetSpec::Earliest).await?;
    let ends = offsets(client, &all, OffsetSpec::Latest).await?;
    let mut bytes = BTreeMap::new();
    for (leader, partitions) in by_leader {
        // A broker that does not serve it, or not us, leaves the column empty.
        bytes.extend(
            client
                .partition_sizes(leader, &partitions)
                .await
                .unwrap_or_default(),
        );
    }
    for (partition, content) in &mut contents {
        *content = Content {
            start: offset(&starts, partition),
            end: offset(&ends, partition),
            bytes: bytes.get(partition).copied(),
        };
    }
    Ok(contents)
}

/// The other partitions of the topics that some are of. A topic that is gone has none.
pub(super) async fn others<'a>(
    client: &Client,
    some: impl IntoIterator<Item = &'a TopicPartition>,
) -> Result<Vec<TopicPartition>, ClientError> {
    let some: BTreeSet<&TopicPartition> = some.into_iter().collect();
    let names: BTreeSet<&str> = some.iter().map(|partition| &*partition.topic).collect();
    let mut others = of_topics(client, names).await?;
    others.retain(|partition| !some.contains(partition));
    Ok(others)
}

/// All partitions of some topics. A topic that is not there has none.
pub(super) async fn of_topics(
    client: &Client,
    names: BTreeSet<&str>,
) -> Result<Vec<TopicPartition>, ClientError> {
    let mut partitions = Vec::new();
    for name in names {
        let topic = match client.topic(name, WhenMissing::Fail).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            found => found?,
        };
        let all = topic
            .partitions
            .iter()
            .map(|it| TopicPartition::new(topic.name.clone(), it.index));
        partitions.extend(all);
    }
    Ok(partitions)
}

/// The first offset and the end of each partition whose leader tells them.
pub(super) async fn bounds(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<BTreeMap<TopicPartition, (i64, i64)>, ClientError> {
    let starts = offsets(client, partitions, OffsetSpec::Earliest).await?;
    let ends = offsets(client, partitions, OffsetSpec::Latest).await?;
    let bounds = |it: &TopicPartition| Some((it.clone(), (offset(&starts, it)?, offset(&ends, it)?)));
    Ok(partitions.iter().filter_map(bounds).collect())
}

/// The same offset of many partitions, in one request a leader.
pub(crate) async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<FoundOffsets, ClientError> {
    let wanted = partitions
        .iter()
        .map(|partition| (partition.clone(), spec))
        .collect();
    client
        .list_offsets(&wanted, IsolationLevel::ReadUncommitted)
        .await
}

pub(crate) fn offset(found: &FoundOffsets, partition: &TopicPartition) -> Option<i64> {
    found.get(partition)?.as_ref().ok()?.offset
}
