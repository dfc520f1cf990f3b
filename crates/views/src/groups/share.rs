//! What is otherwise for share groups: they commit no offsets, and a partition has several readers.

use std::collections::{BTreeMap, BTreeSet};

use client::{BrokerError, Client, ClientError, CommittedOffset, GroupDescription, OffsetSpec, ShareOffset};
use model::{ErrorCode, TopicPartition};

use super::reset;
use crate::asking::{about, refusal};
use crate::{GroupPartition, partitions};

/// How a group keeps its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeping {
    /// Its members commit them.
    Committed,
    /// As start offsets, at the share coordinator.
    Shared,
}

/// The share group of a name, if there is one.
pub async fn find(client: &Client, group: &str) -> Result<Option<GroupDescription>, ClientError> {
    if_of_that_kind(client.describe_share_group(group).await)
}

/// The description by the API of one kind of groups; `None` for another kind, or where brokers do not serve this one.
pub(super) fn if_of_that_kind<T>(described: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match described {
        Err(ClientError::UnsupportedApi { .. }) => Ok(None),
        Err(error)
            if matches!(
                error.code(),
                Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
            ) =>
        {
            Ok(None)
        }
        described => described.map(Some),
    }
}

fn bare(offset: i64) -> CommittedOffset {
    CommittedOffset {
        offset,
        leader_epoch: -1,
        metadata: String::new(),
    }
}

impl Keeping {
    /// That of a group; one that does not exist would commit.
    pub async fn of(client: &Client, group: &str) -> Result<Keeping, ClientError> {
        Ok(find(client, group)
            .await?
            .map_or(Keeping::Committed, |_| Keeping::Shared))
    }

    /// The partitions that a group knows, with its offsets where it has begun to read.
    pub async fn offsets(
        self,
        client: &Client,
        group: &str,
    ) -> Result<(Vec<TopicPartition>, BTreeMap<TopicPartition, CommittedOffset>), ClientError> {
        if self == Keeping::Committed {
            let committed = client.committed_offsets(group).await?;
            return Ok((committed.keys().cloned().collect(), committed));
        }
        let offsets = client.share_offsets(group).await?;
        let begun = offsets
            .iter()
            .filter_map(|(partition, it)| Some((partition.clone(), bare(it.start_offset?))));
        Ok((offsets.keys().cloned().collect(), begun.collect()))
    }

    /// Moves a group.
    pub async fn set(
        self,
        client: &Client,
        group: &str,
        offsets: &BTreeMap<TopicPartition, i64>,
    ) -> Result<(), ClientError> {
        let outcomes = match self {
            Keeping::Committed => {
                let committed = offsets.iter().map(|(it, offset)| (it.clone(), bare(*offset)));
                client.alter_offsets(group, &committed.collect()).await?
            }
            Keeping::Shared => client.alter_share_offsets(group, offsets).await?,
        };
        for (partition, outcome) in outcomes {
            outcome.map_err(|error| about(partition, error))?;
        }
        Ok(())
    }

    /// Those of the partitions that a group knows which a scope names.
    pub fn within(
        self,
        known: Vec<TopicPartition>,
        scope: &BTreeSet<TopicPartition>,
    ) -> Result<Vec<TopicPartition>, ClientError> {
        let (meant, others): (Vec<_>, Vec<_>) =
            known.into_iter().partition(|partition| scope.contains(partition));
        let topics: BTreeSet<&str> = meant.iter().map(|partition| &*partition.topic).collect();
        let halved = others
            .iter()
            .find(|other| self == Keeping::Shared && topics.contains(&*other.topic));
        if let Some(TopicPartition { topic, .. }) = halved {
            return Err(refusal(format!(
                "share group offsets can only be deleted for a whole topic; use --topic {topic}"
            )));
        }
        Ok(meant)
    }

    /// Has a group forget partitions.
    pub async fn delete(
        self,
        client: &Client,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Result<(), BrokerError>>, ClientError> {
        if self == Keeping::Committed {
            return client.delete_offsets(group, partitions).await;
        }
        let topics: BTreeSet<String> = partitions.iter().map(|it| it.topic.to_string()).collect();
        let outcomes = BTreeMap::from_iter(
            client
                .delete_share_offsets(group, &Vec::from_iter(topics))
                .await?,
        );
        let outcome = |it: &TopicPartition| Some((it.clone(), outcomes.get(&*it.topic)?.clone()));
        Ok(partitions.iter().filter_map(outcome).collect())
    }
}

/// Says in a plan what it has delivered again. A start offset may lie before records that are done with, even before all:
/// only the lag tells of those, and a reset forgets them.
pub async fn note_repeats(client: &Client, group: &str, plan: &mut reset::Plan) -> Result<(), ClientError> {
    let offsets = client.share_offsets(group).await?;
    let note = |(partition, to): (&TopicPartition, &i64)| {
        let (now, end) = (offsets.get(partition)?, *plan.ends.get(partition)?);
        let start = now.start_offset?;
        let done = end - start - now.lag?;
        (done > 0 && *to < end).then(|| {
            format!(
                "{partition}: the group has completed {done} of the records from start offset {start}; \
                 a reset discards that state and redelivers all records from offset {to}"
            )
        })
    };
    let notes: Vec<String> = plan.offsets.iter().filter_map(note).collect();
    plan.notes.extend(notes);
    Ok(())
}

/// How many records are not done with; `None` where no partition says.
pub(super) fn lag(offsets: &BTreeMap<TopicPartition, ShareOffset>) -> Option<i64> {
    offsets
        .values()
        .filter_map(|offset| offset.lag)
        .reduce(i64::saturating_add)
}

/// How far a share group is in each partition, and who reads it.
pub(super) async fn progress(
    client: &Client,
    group: &GroupDescription,
) -> Result<Vec<GroupPartition>, ClientError> {
    let offsets = client.share_offsets(&group.id).await?;
    let all: Vec<TopicPartition> = offsets.keys().cloned().collect();
    let ends = partitions::offsets(client, &all, OffsetSpec::Latest)
        .await
        .unwrap_or_default();
    let mut readers: BTreeMap<&TopicPartition, Vec<String>> = BTreeMap::new();
    for member in &group.members {
        for partition in &member.assignment.partitions {
            readers.entry(partition).or_default().push(member.id.clone());
        }
    }
    let views = offsets.iter().map(|(partition, offset)| GroupPartition {
        lag_ms: None,
        topic: partition.topic.to_string(),
        partition: partition.partition,
        offset: offset.start_offset,
        end: partitions::offset(&ends, partition),
        lag: offset.lag,
        member: None,
        members: Some(readers.remove(partition).unwrap_or_default()),
    });
    Ok(views.collect())
}
