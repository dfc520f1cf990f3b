//! What partitions hold, for people: offsets, records, bytes. A few requests, however many partitions there are.

use std::collections::{BTreeMap, BTreeSet};

use client::{
    Client, ClientError, FoundOffsets, IsolationLevel, OffsetSpec, PartitionDescription, TopicDescription,
};
use model::{ErrorCode, TopicPartition};

use crate::asking::{about, refusal};
use crate::topics::{PAGE, refused};

/// What a partition holds; `None` where its leader does not tell.
#[derive(Clone, Copy, Debug, Default)]
pub struct Content {
    pub start: Option<i64>,
    pub end: Option<i64>,
    pub bytes: Option<i64>,
    pub remote: Option<client::RemoteLog>,
}

impl Content {
    /// How many records there are at most: offsets of transactions' marks, and of what compaction took, count too.
    pub fn records(&self) -> Option<i64> {
        Some(self.end? - self.start?)
    }
}

/// What each partition of some topics holds.
pub async fn contents(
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
    let (mut bytes, mut remote) = (BTreeMap::new(), BTreeMap::new());
    for (leader, partitions) in by_leader {
        // A broker that does not serve it, or not us, leaves the column empty.
        let storage = client
            .describe_storage(leader, &partitions)
            .await
            .unwrap_or_default();
        let replicas = storage.log_dirs.into_iter().flat_map(|dir| dir.replicas);
        bytes.extend(
            replicas
                .filter(|it| !it.is_future)
                .map(|it| (it.partition, it.bytes)),
        );
        remote.extend(storage.remote_logs);
    }
    for (partition, content) in &mut contents {
        *content = Content {
            start: offset(&starts, partition),
            end: offset(&ends, partition),
            bytes: bytes.get(partition).copied(),
            remote: remote.get(partition).copied(),
        };
    }
    Ok(contents)
}

/// The other partitions of the topics that some are of. A topic that is gone has none.
pub async fn others<'a>(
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
pub async fn of_topics(client: &Client, names: BTreeSet<&str>) -> Result<Vec<TopicPartition>, ClientError> {
    Ok(described(client, names).await?.into_keys().collect())
}

/// The first offset and the end of each partition whose leader tells them.
pub async fn bounds(
    client: &Client,
    partitions: &[TopicPartition],
) -> Result<BTreeMap<TopicPartition, (i64, i64)>, ClientError> {
    let starts = offsets(client, partitions, OffsetSpec::Earliest).await?;
    let ends = offsets(client, partitions, OffsetSpec::Latest).await?;
    let bounds = |it: &TopicPartition| Some((it.clone(), (offset(&starts, it)?, offset(&ends, it)?)));
    Ok(partitions.iter().filter_map(bounds).collect())
}

/// The same offset of many partitions, in one request a leader.
pub async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<FoundOffsets, ClientError> {
    let offline = still_offline(client, partitions).await;
    let (skipped, online): (Vec<_>, Vec<_>) = partitions.iter().cloned().partition(|it| offline.contains(it));
    let wanted = online.into_iter().map(|partition| (partition, spec)).collect();
    let mut found = client
        .list_offsets(&wanted, IsolationLevel::ReadUncommitted)
        .await?;
    found.extend(
        skipped
            .into_iter()
            .map(|it| (it, Err(ErrorCode::LeaderNotAvailable.into()))),
    );
    Ok(found)
}

/// Partitions that had no leader before, and have none now. Waiting for an election would slow every page during an outage.
async fn still_offline(client: &Client, partitions: &[TopicPartition]) -> BTreeSet<TopicPartition> {
    let metadata = client.metadata();
    let leaderless = partitions.iter().filter(|it| {
        metadata.topic(&it.topic).is_some() && metadata.leader(&it.topic, it.partition).is_none()
    });
    let topics = BTreeSet::from_iter(leaderless.map(|it| &*it.topic));
    let now = described(client, topics).await.unwrap_or_default();
    now.into_iter()
        .filter_map(|(partition, it)| it.leader.is_none().then_some(partition))
        .collect()
}

/// The offset that was found of a partition.
pub fn offset(found: &FoundOffsets, partition: &TopicPartition) -> Option<i64> {
    found.get(partition)?.as_ref().ok()?.offset
}

/// Partitions as the metadata has them.
pub type Described = BTreeMap<TopicPartition, PartitionDescription>;

/// All partitions of some topics. A topic that is not there has none.
pub async fn described<'a>(
    client: &Client,
    topics: impl IntoIterator<Item = &'a str>,
) -> Result<Described, ClientError> {
    let names: BTreeSet<&str> = topics.into_iter().collect();
    let names: Vec<String> = names.into_iter().map(str::to_owned).collect();
    let mut found = Described::new();
    // No names would mean every topic.
    if names.is_empty() {
        return Ok(found);
    }
    for (name, outcome) in client.describe_topics(&names, PAGE).await? {
        match outcome {
            Ok(topic) => {
                for partition in topic.partitions {
                    found.insert(TopicPartition::new(name.as_str(), partition.index), partition);
                }
            }
            Err(error) if error.code == ErrorCode::UnknownTopicOrPartition => {}
            Err(error) => return Err(refused(&name, error)),
        }
    }
    Ok(found)
}

/// The names of the topics that partitions are of, for [`described`].
pub fn topics_of(partitions: &[TopicPartition]) -> Vec<&str> {
    partitions.iter().map(|partition| &*partition.topic).collect()
}

/// A whole topic, or some of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scope {
    topic: String,
    only: Option<Vec<i32>>,
}

impl Scope {
    /// Reads each as `TOPIC` or `TOPIC:0,1`.
    pub fn parse(texts: &[String]) -> Result<Vec<Scope>, String> {
        let index = |text: &str| {
            text.trim()
                .parse()
                .map_err(|_| format!("invalid partition number `{text}`"))
        };
        let scope = |text: &String| {
            let (topic, only) = match text.split_once(':') {
                Some((topic, only)) => (topic, Some(only.split(',').map(index).collect::<Result<_, _>>()?)),
                None => (text.as_str(), None),
            };
            Ok(Scope {
                topic: topic.to_owned(),
                only,
            })
        };
        texts.iter().map(scope).collect()
    }
}

/// The partitions that scopes name. Their topics must be there; numbers are taken as they are.
pub async fn in_scope(client: &Client, scopes: &[Scope]) -> Result<Vec<TopicPartition>, ClientError> {
    let found = described(
        client,
        BTreeSet::from_iter(scopes.iter().map(|it| it.topic.as_str())),
    )
    .await?;
    let mut partitions = Vec::new();
    for Scope { topic, only } in scopes {
        let at = |index: i32| TopicPartition::new(topic.as_str(), index);
        if !found.contains_key(&at(0)) {
            return Err(about(
                format!("topic `{topic}`"),
                ErrorCode::UnknownTopicOrPartition.into(),
            ));
        }
        match only {
            Some(only) => partitions.extend(only.iter().copied().map(at)),
            None => partitions.extend(found.range(at(0)..=at(i32::MAX)).map(|(it, _)| it.clone())),
        }
    }
    Ok(partitions)
}

/// The partitions that `TOPIC` or `TOPIC:0,1` name, each once.
pub(crate) async fn named(client: &Client, texts: &[String]) -> Result<Vec<TopicPartition>, ClientError> {
    let texts = Vec::from_iter(BTreeSet::from_iter(texts.iter().cloned()));
    let partitions = in_scope(client, &Scope::parse(&texts).map_err(refusal)?).await?;
    Ok(Vec::from_iter(BTreeSet::from_iter(partitions)))
}

/// Partitions as `TOPIC:0,1`.
pub(crate) fn scopes<'a>(partitions: impl IntoIterator<Item = &'a TopicPartition>) -> Vec<String> {
    let mut by_topic = BTreeMap::<&str, Vec<i32>>::new();
    for it in partitions {
        by_topic.entry(&it.topic).or_default().push(it.partition);
    }
    by_topic
        .iter()
        .map(|(topic, all)| format!("{topic}:{}", crate::ids(all)))
        .collect()
}
