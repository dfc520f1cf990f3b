//! Topics, partitions and offsets as the cluster has them now: a client's cache may be minutes old.

use client::{Client, IsolationLevel, OffsetSpec, PartitionDescription, TopicDescription, TopicPartition};
use std::collections::BTreeMap;

use crate::failure::{Failure, NO_PARTITION, NO_TOPIC, only};

const PAGE: i32 = 2000;

pub(crate) async fn topic(client: &Client, name: &str) -> Result<TopicDescription, Failure> {
    let described = only(client.describe_topics(&[name.to_owned()], PAGE).await?);
    described.map_err(|failure| match failure.code {
        NO_TOPIC => Failure::new(NO_TOPIC, format!("topic `{name}` does not exist")),
        _ => failure,
    })
}

/// All that the client may see.
pub(crate) async fn topics(client: &Client) -> Result<Vec<TopicDescription>, Failure> {
    let mut topics = Vec::new();
    for names in client.list_topics().await?.chunks(1000) {
        let described = client.describe_topics(names, PAGE).await?;
        topics.extend(described.into_iter().filter_map(|(_, it)| it.ok()));
    }
    Ok(topics)
}

/// The partition of an index, or all.
pub(crate) async fn partitions(
    client: &Client,
    name: &str,
    index: Option<i32>,
) -> Result<Vec<PartitionDescription>, Failure> {
    let mut partitions = topic(client, name).await?.partitions;
    partitions.retain(|it| index.is_none_or(|index| it.index == index));
    match index {
        Some(index) if partitions.is_empty() => Err(no_partition(name, index)),
        _ => Ok(partitions),
    }
}

pub(crate) fn no_partition(topic: &str, index: i32) -> Failure {
    Failure::new(NO_PARTITION, format!("topic `{topic}` has no partition {index}"))
}

/// An offset of each partition; those that have no such one are left out.
pub(crate) async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    which: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<TopicPartition, i64>, Failure> {
    let wanted = partitions.iter().map(|it| (it.clone(), which)).collect();
    let mut offsets = BTreeMap::new();
    for (partition, found) in client.list_offsets(&wanted, isolation).await? {
        offsets.extend(found?.offset.map(|offset| (partition, offset)));
    }
    Ok(offsets)
}

/// The first offset of a partition, and the one behind its last.
pub(crate) async fn ends(client: &Client, topic: &str, index: i32) -> Result<[Option<i64>; 2], Failure> {
    partitions(client, topic, Some(index)).await?;
    let partition = [TopicPartition::new(topic, index)];
    let mut ends = [None; 2];
    for (end, which) in ends.iter_mut().zip([OffsetSpec::Earliest, OffsetSpec::Latest]) {
        let found = offsets(client, &partition, which, IsolationLevel::ReadUncommitted).await?;
        *end = found.into_values().next();
    }
    Ok(ends)
}
