//! Groups: list, delete, and the offsets they committed. [`super::group_description`] describes one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{ErrorCode, TopicPartition, Uuid};
use wire::Str;
use wire::messages::delete_groups::DeleteGroupsRequest;
use wire::messages::list_groups::ListGroupsRequest;
use wire::messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic, OffsetCommitResponse,
};
use wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use wire::messages::offset_fetch::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    OffsetFetchResponse,
};

use super::{PartitionOutcomes, checked};
use crate::client::{Client, WhenMissing};
use crate::connection::Connection;
use crate::error::{BrokerError, ClientError};
use crate::group_offsets::{CommittedOffset, GroupMetadata, Offsets, TopicIds};

/// A group in the result of [`Client::list_groups`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group id.
    pub id: String,
    /// The protocol type, such as `consumer` or `connect`; empty for a group that only commits offsets.
    pub protocol_type: String,
    /// The group state, such as `Stable`; empty if the broker does not report it.
    pub state: String,
    /// The group type: `classic`, `consumer`, `share` or `streams`; empty if the broker does not report it.
    pub group_type: String,
}

/// Who commits.
#[derive(Clone, Debug, Default)]
struct Committer {
    generation: i32,
    member_id: String,
    instance_id: Option<String>,
}

impl Committer {
    /// Not a member: allowed while the group has none.
    fn outsider() -> Committer {
        Committer {
            generation: -1,
            ..Committer::default()
        }
    }
}

impl Client {
    /// Lists the groups on all brokers, sorted by id. `states` and `types` filter the result unless they are
    /// empty.
    pub async fn list_groups(
        &self,
        states: &[String],
        types: &[String],
    ) -> Result<Vec<ListedGroup>, ClientError> {
        let text = |filter: &[String]| filter.iter().map(|word| Str::from(word.as_str())).collect();
        let request = ListGroupsRequest {
            states_filter: text(states),
            types_filter: text(types),
        };
        let request = &request;
        let ask = |_, connection: Connection| async move {
            let response = connection.call(request, self.config().request_timeout).await?;
            checked("listing groups", response.error_code).map(|()| response.groups)
        };
        let mut groups = BTreeMap::new();
        for listed in self.ask_every_broker("listing groups", ask).await?.into_values() {
            groups.extend(listed.into_iter().map(|group| {
                let listed = ListedGroup {
                    id: group.group_id.to_string(),
                    protocol_type: group.protocol_type.to_string(),
                    state: group.group_state.to_string(),
                    group_type: group.group_type.to_string(),
                };
                (listed.id.clone(), listed)
            }));
        }
        Ok(groups.into_values().collect())
    }

    /// Deletes a group that has no members.
    pub async fn delete_group(&self, group: &str) -> Result<(), ClientError> {
        let request = DeleteGroupsRequest {
            groups_names: vec![group.into()],
        };
        let what = format!("deleting group `{group}`");
        self.ask_coordinator(group, &what, &request, |response| {
            BrokerError::check(response.results.first().map_or(0, |it| it.error_code), None)
        })
        .await
        .map(drop)
    }

    /// Returns a group's committed offsets, excluding offsets pending in open transactions.
    pub async fn committed_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, CommittedOffset>, ClientError> {
        self.fetch_offsets(group, None).await
    }

    /// Returns a group's stable committed offsets for the given partitions (KIP-447). Waits up to
    /// `default.api.timeout.ms` for transactions with pending offsets for them. Omits partitions without a
    /// committed offset.
    pub async fn stable_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<Offsets, ClientError> {
        if partitions.is_empty() {
            return Ok(Offsets::new());
        }
        self.fetch_offsets(group, Some(partitions)).await
    }

    /// Returns the committed offsets of several groups, in requests of 100 groups. Omits a group for which
    /// its coordinator returns no result.
    pub async fn committed_offsets_of(
        &self,
        groups: &[String],
    ) -> Result<BTreeMap<String, BTreeMap<TopicPartition, CommittedOffset>>, ClientError> {
        let ask = |_, connection| self.offsets_kept_at(connection, groups);
        let found = self
            .ask_every_broker("fetching the offsets of groups", ask)
            .await?;
        Ok(found.into_values().flatten().collect())
    }

    /// The offsets of those of some groups that one broker coordinates.
    async fn offsets_kept_at(
        &self,
        connection: Connection,
        groups: &[String],
    ) -> Result<BTreeMap<String, BTreeMap<TopicPartition, CommittedOffset>>, ClientError> {
        const AT_A_TIME: usize = 100;
        let mut found = BTreeMap::new();
        // Version 10 names topics by id in the answer, versions before 8 know one group.
        let version = connection.version::<OffsetFetchRequest>()?.min(9);
        if version < 8 {
            for group in groups {
                found.insert(group.clone(), self.committed_offsets(group).await?);
            }
            return Ok(found);
        }
        for some in groups.chunks(AT_A_TIME) {
            let request = OffsetFetchRequest {
                groups: some
                    .iter()
                    .map(|group| OffsetFetchRequestGroup {
                        group_id: group.as_str().into(),
                        topics: None,
                        ..OffsetFetchRequestGroup::default()
                    })
                    .collect(),
                ..OffsetFetchRequest::default()
            };
            let timeout = self.config().request_timeout;
            let response = connection.call_at(&request, version, timeout).await?;
            // Other brokers answer for the groups that this one does not coordinate.
            for group in response.groups.into_iter().filter(|group| group.error_code == 0) {
                let id = group.group_id.to_string();
                let alone = OffsetFetchResponse {
                    groups: vec![group],
                    ..OffsetFetchResponse::default()
                };
                let offsets = read_offsets(&id, alone, &BTreeMap::new())?;
                found.insert(id, offsets);
            }
        }
        Ok(found)
    }

    /// The offsets a group committed: all, or of partitions to read on from; those wait for open transactions (KIP-447).
    /// Partitions without one are left out.
    pub(crate) async fn fetch_offsets(
        &self,
        group: &str,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<Offsets, ClientError> {
        self.fetch_offsets_as(&GroupMetadata::outsider(group, None), partitions)
            .await
    }

    /// The same as a member, whose epoch a group of KIP-848 checks.
    pub(crate) async fn fetch_offsets_as(
        &self,
        member: &GroupMetadata,
        partitions: Option<&[TopicPartition]>,
    ) -> Result<Offsets, ClientError> {
        let group = member.group_id.as_str();
        let by_topic = partitions.map(by_topic);
        let what = format!("fetching the offsets of group `{group}`");
        self.retry(&what, || async {
            let ids = self.topic_ids(by_topic.iter().flat_map(BTreeMap::keys)).await?;
            let request = offset_fetch_request(member, by_topic.as_ref(), &ids);
            let connection = self.to_coordinator(group).await?;
            let mut version = connection.version::<OffsetFetchRequest>()?;
            // Version 10 names topics by id in the answer; ids of deleted topics would say nothing.
            if by_topic.is_none() || ids.values().any(|id| id.is_zero()) {
                version = version.min(9);
            }
            let answered = connection
                .call_at(&request, version, self.config().request_timeout)
                .await;
            let found = answered.and_then(|response| read_offsets(&what, response, &ids));
            if let Err(error) = &found {
                self.note_coordinator_error(group, error);
                self.renew_topic_ids(&ids, error.code()).await;
            }
            found
        })
        .await
    }

    /// Alters the committed offsets of a group that has no members. Creates the group if it does not exist.
    pub async fn alter_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
    ) -> Result<PartitionOutcomes, ClientError> {
        self.retry("altering offsets", || async {
            self.commit_once(group, &Committer::outsider(), offsets, &TopicIds::new())
                .await
        })
        .await
    }

    /// Commits offsets as a member of a group, retrying for up to `default.api.timeout.ms` while the
    /// coordinator changes.
    ///
    /// `UNKNOWN_MEMBER_ID`, `ILLEGAL_GENERATION` and `STALE_MEMBER_EPOCH` mean that `member` is no longer
    /// valid in the group. If one partition is rejected, the others may still be committed.
    pub async fn commit_offsets(&self, member: &GroupMetadata, offsets: &Offsets) -> Result<(), ClientError> {
        self.commit_offsets_with_ids(member, offsets, &TopicIds::new())
            .await
    }

    /// Like [`Client::commit_offsets`], for offsets read from the topics with the given ids. An offset of a
    /// topic that has since been re-created is not committed, and the call fails with `UNKNOWN_TOPIC_ID`.
    pub async fn commit_offsets_with_ids(
        &self,
        member: &GroupMetadata,
        offsets: &Offsets,
        ids: &TopicIds,
    ) -> Result<(), ClientError> {
        if offsets.is_empty() {
            return Ok(());
        }
        let committer = Committer {
            generation: member.generation,
            member_id: member.member_id.clone(),
            instance_id: member.group_instance_id.clone(),
        };
        let what = format!("committing the offsets of group `{}`", member.group_id);
        let outcomes = self.retry(&what, || {
            self.commit_once(&member.group_id, &committer, offsets, ids)
        });
        for (partition, outcome) in outcomes.await? {
            outcome.map_err(|error| {
                ClientError::broker(format!("committing the offset of {partition}"), error)
            })?;
        }
        Ok(())
    }

    /// Sends one commit. An error of the whole group fails the call; one of a partition is in the answer.
    async fn commit_once(
        &self,
        group: &str,
        committer: &Committer,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
        read_from: &TopicIds,
    ) -> Result<PartitionOutcomes, ClientError> {
        let (ids, outdated) = self.ids_for_commit(offsets, read_from).await?;
        let mut topics: BTreeMap<Arc<str>, Vec<OffsetCommitRequestPartition>> = BTreeMap::new();
        for (partition, committed) in offsets.iter().filter(|(it, _)| !outdated.contains(*it)) {
            let entry = OffsetCommitRequestPartition {
                partition_index: partition.partition,
                committed_offset: committed.offset,
                committed_leader_epoch: committed.leader_epoch,
                committed_metadata: Some(committed.metadata.as_str().into()),
            };
            topics.entry(partition.topic.clone()).or_default().push(entry);
        }
        let topic = |(name, partitions): (Arc<str>, _)| OffsetCommitRequestTopic {
            topic_id: ids.get(&name).copied().unwrap_or_default(),
            name: Str::from(&*name),
            partitions,
        };
        let request = OffsetCommitRequest {
            group_id: group.into(),
            generation_id_or_member_epoch: committer.generation,
            member_id: committer.member_id.as_str().into(),
            group_instance_id: committer.instance_id.as_deref().map(Str::from),
            topics: topics.into_iter().map(topic).collect(),
            ..OffsetCommitRequest::default()
        };
        let connection = self.to_coordinator(group).await?;
        let mut version = connection.version::<OffsetCommitRequest>()?;
        if ids.values().any(|id| id.is_zero()) {
            version = version.min(9);
        }
        let answered = connection
            .call_at(&request, version, self.config().request_timeout)
            .await;
        let outcome = answered.and_then(|response| read_commit(group, response, &ids));
        let mut outcomes = outcome.inspect_err(|error| self.note_coordinator_error(group, error))?;
        // Not tried again with the new id: these may be offsets of the topic that is gone.
        let codes: Vec<ErrorCode> = outcomes
            .values()
            .filter_map(|it| Some(it.as_ref().err()?.code))
            .collect();
        self.renew_topic_ids(&ids, codes).await;
        outcomes.extend(
            outdated
                .into_iter()
                .map(|it| (it, Err(ErrorCode::UnknownTopicId.into()))),
        );
        Ok(outcomes)
    }

    /// The topic ids to commit offsets under, and the partitions whose offsets were read from an earlier topic.
    pub(crate) async fn ids_for_commit(
        &self,
        offsets: &Offsets,
        read_from: &TopicIds,
    ) -> Result<(BTreeMap<Arc<str>, Uuid>, BTreeSet<TopicPartition>), ClientError> {
        let names: BTreeSet<&Arc<str>> = offsets.keys().map(|it| &it.topic).collect();
        let mut ids = self.topic_ids(names.iter().copied()).await?;
        let mut outdated = outdated_among(offsets, read_from, &mut ids);
        if !outdated.is_empty() {
            // It may be the cached metadata that is out of date.
            let names = Vec::from_iter(names);
            self.refresh_topics(&names, WhenMissing::Fail).await?;
            ids = self.topic_ids(names.iter().copied()).await?;
            outdated = outdated_among(offsets, read_from, &mut ids);
        }
        Ok((ids, outdated))
    }

    /// Asks for topics anew where an answer says that one of their ids is gone: it may have been made again.
    async fn renew_topic_ids(
        &self,
        ids: &BTreeMap<Arc<str>, Uuid>,
        codes: impl IntoIterator<Item = ErrorCode>,
    ) {
        if codes.into_iter().any(|code| code == ErrorCode::UnknownTopicId) {
            let names: Vec<&Arc<str>> = ids.keys().collect();
            // Where this fails, the next answer says the same.
            let _ = self.refresh_topics(&names, WhenMissing::Fail).await;
        }
    }

    /// Deletes committed offsets of a group. The group must not be subscribed to their topics.
    pub async fn delete_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<PartitionOutcomes, ClientError> {
        let topic = |(name, indexes): (Arc<str>, Vec<i32>)| OffsetDeleteRequestTopic {
            name: Str::from(&*name),
            partitions: indexes
                .into_iter()
                .map(|partition_index| OffsetDeleteRequestPartition { partition_index })
                .collect(),
        };
        let request = OffsetDeleteRequest {
            group_id: group.into(),
            topics: by_topic(partitions).into_iter().map(topic).collect(),
        };
        let what = format!("deleting offsets of group `{group}`");
        let response = self.ask_coordinator(group, &what, &request, |it| {
            BrokerError::check(it.error_code, None)
        });
        let mut outcomes = PartitionOutcomes::new();
        for topic in response.await?.topics {
            for it in topic.partitions {
                let partition = TopicPartition::new(&*topic.name, it.partition_index);
                outcomes.insert(partition, BrokerError::check(it.error_code, None));
            }
        }
        Ok(outcomes)
    }

    /// The ids of topics; zero for those that do not exist or have none.
    async fn topic_ids<'a>(
        &self,
        names: impl Iterator<Item = &'a Arc<str>>,
    ) -> Result<BTreeMap<Arc<str>, Uuid>, ClientError> {
        let names: Vec<&Arc<str>> = names.collect();
        if names.iter().any(|name| self.metadata().topic(name).is_none()) {
            self.refresh_topics(&names, WhenMissing::Fail).await?;
        }
        let metadata = self.metadata();
        let id = |name: &&Arc<str>| {
            let id = metadata.topic(name).map(|topic| topic.id).unwrap_or_default();
            (Arc::clone(*name), id)
        };
        Ok(names.iter().map(id).collect())
    }
}

/// The partitions that were read from another topic than `ids` has. A topic that `ids` lacks gets the id it was read
/// from: a commit by name could reach a successor that is just being created.
fn outdated_among(
    offsets: &Offsets,
    read_from: &TopicIds,
    ids: &mut BTreeMap<Arc<str>, Uuid>,
) -> BTreeSet<TopicPartition> {
    let mut outdated = BTreeSet::new();
    for partition in offsets.keys() {
        let Some(read) = read_from.get(partition).filter(|id| !id.is_zero()) else {
            continue;
        };
        let id = ids.entry(partition.topic.clone()).or_default();
        if id.is_zero() {
            *id = *read;
        } else if id != read {
            outdated.insert(partition.clone());
        }
    }
    outdated
}

/// The indexes of partitions, by topic.
fn by_topic(partitions: &[TopicPartition]) -> BTreeMap<Arc<str>, Vec<i32>> {
    let mut topics: BTreeMap<Arc<str>, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        topics
            .entry(partition.topic.clone())
            .or_default()
            .push(partition.partition);
    }
    topics
}

/// The topic's name: from the answer, or by its id where the answer has only that.
fn name_of(name: &str, id: Uuid, ids: &BTreeMap<Arc<str>, Uuid>) -> Option<Arc<str>> {
    if id.is_zero() {
        return Some(name.into());
    }
    ids.iter()
        .find(|(_, known)| **known == id)
        .map(|(name, _)| name.clone())
}

fn offset_fetch_request(
    member: &GroupMetadata,
    topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ids: &BTreeMap<Arc<str>, Uuid>,
) -> OffsetFetchRequest {
    let in_group = |(name, indexes): (&Arc<str>, &Vec<i32>)| OffsetFetchRequestTopics {
        topic_id: ids.get(name).copied().unwrap_or_default(),
        name: Str::from(&**name),
        partition_indexes: indexes.clone(),
    };
    let alone = |(name, indexes): (&Arc<str>, &Vec<i32>)| OffsetFetchRequestTopic {
        name: Str::from(&**name),
        partition_indexes: indexes.clone(),
    };
    let group = member.group_id.as_str();
    OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.into(),
            topics: topics.map(|topics| topics.iter().map(in_group).collect()),
            member_id: (!member.member_id.is_empty()).then(|| member.member_id.as_str().into()),
            member_epoch: member.generation,
        }],
        group_id: group.into(),
        topics: topics.map(|topics| topics.iter().map(alone).collect()),
        require_stable: topics.is_some(),
    }
}

fn read_offsets(
    what: &str,
    response: OffsetFetchResponse,
    ids: &BTreeMap<Arc<str>, Uuid>,
) -> Result<BTreeMap<TopicPartition, CommittedOffset>, ClientError> {
    checked(what, response.error_code)?;
    let mut found = BTreeMap::new();
    let mut take = |name: &Arc<str>, index, code, committed: CommittedOffset| {
        checked(what, code)?;
        if committed.offset >= 0 {
            found.insert(TopicPartition::new(name.clone(), index), committed);
        }
        Ok::<(), ClientError>(())
    };
    // Up to version 7 the answer is about one group.
    for topic in response.topics {
        let name: Arc<str> = Arc::from(&*topic.name);
        for partition in topic.partitions {
            let committed = CommittedOffset {
                offset: partition.committed_offset,
                leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
            };
            take(&name, partition.partition_index, partition.error_code, committed)?;
        }
    }
    for group in response.groups {
        checked(what, group.error_code)?;
        for topic in group.topics {
            let Some(name) = name_of(&topic.name, topic.topic_id, ids) else {
                continue;
            };
            for partition in topic.partitions {
                let committed = CommittedOffset {
                    offset: partition.committed_offset,
                    leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                };
                take(&name, partition.partition_index, partition.error_code, committed)?;
            }
        }
    }
    Ok(found)
}

/// Errors that concern a partition alone. Every other one concerns the member or the coordinator.
fn is_of_partition(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::OffsetMetadataTooLarge
            | ErrorCode::TopicAuthorizationFailed
            | ErrorCode::InvalidCommitOffsetSize
    )
}

fn read_commit(
    group: &str,
    response: OffsetCommitResponse,
    ids: &BTreeMap<Arc<str>, Uuid>,
) -> Result<PartitionOutcomes, ClientError> {
    let mut outcomes = BTreeMap::new();
    for topic in response.topics {
        let Some(name) = name_of(&topic.name, topic.topic_id, ids) else {
            continue;
        };
        for partition in topic.partitions {
            let outcome = BrokerError::check(partition.error_code, None);
            if let Err(error) = &outcome
                && !is_of_partition(error.code)
            {
                return Err(ClientError::broker(
                    format!("committing offsets of group `{group}`"),
                    error.clone(),
                ));
            }
            outcomes.insert(
                TopicPartition::new(name.clone(), partition.partition_index),
                outcome,
            );
        }
    }
    Ok(outcomes)
}
