//! Groups of every kind: who is in them, and how far they are.

pub mod ages;
pub mod reset;
pub mod share;
pub mod streams;

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError, CommittedOffset, GroupDescription, GroupMember, ListedGroup, OffsetSpec};
use model::TopicPartition;
use model::acl::Operation;

use crate::asking::{MOMENT, in_time, kept, texts, within};
use crate::{Group, GroupPartition, GroupRow, Member, Readers, TopicUse, partitions, topics};
use share::Keeping;

/// Groups that one request asks about.
const AT_ONCE: usize = 500;

/// A group without its figures.
pub fn row(group: &ListedGroup) -> GroupRow {
    GroupRow {
        group: group.id.clone(),
        kind: group.group_type.clone(),
        state: group.state.clone(),
        protocol_type: group.protocol_type.clone(),
        ..GroupRow::default()
    }
}

/// Groups with their lags.
pub async fn rows(client: &Client, groups: &[ListedGroup]) -> Result<Vec<GroupRow>, ClientError> {
    let mut lags = measure(client, groups).await?;
    for group in groups.iter().filter(|group| group.group_type == "share") {
        let offsets = client.share_offsets(&group.id).await.unwrap_or_default();
        let is_partial = offsets
            .values()
            .any(|it| it.start_offset.is_some() && it.lag.is_none());
        lags.extend(share::lag(&offsets).map(|lag| (group.id.clone(), (lag, is_partial))));
    }
    Ok(groups
        .iter()
        .map(|group| GroupRow {
            lag: lags.get(&group.id).map(|it| it.0),
            lag_is_partial: lags.get(&group.id).is_some_and(|it| it.1),
            ..row(group)
        })
        .collect())
}

/// Those of some groups that are there, with their lags and how many members they have.
pub async fn figures(client: &Client, names: &[String]) -> Result<Vec<GroupRow>, ClientError> {
    let mut groups = client.list_groups(&[], &[]).await?;
    groups.retain(|group| names.contains(&group.id));
    let described = with_members(client, &groups).await?;
    let mut rows = rows(client, &groups).await?;
    for row in &mut rows {
        row.members = members_of(&described, row);
    }
    Ok(rows)
}

/// By group, the operations that pages would offer and the user lacks.
pub async fn denied(client: &Client, groups: &[String]) -> BTreeMap<String, Vec<String>> {
    let allowed = within(MOMENT, client.group_operations(groups))
        .await
        .unwrap_or_default();
    let lacking = allowed.into_iter().map(|(group, allowed)| {
        let mut offered = vec![Operation::Read, Operation::Delete, Operation::DescribeConfigs];
        offered.retain(|it| !allowed.contains(it));
        (group, crate::access::words(&offered))
    });
    lacking.collect()
}

fn members_of(described: &BTreeMap<String, GroupDescription>, row: &GroupRow) -> Option<usize> {
    described
        .get(&row.group)
        .map(|it| it.members.len())
        .or((row.state == "Empty").then_some(0))
}

/// Those groups that have members and may be described.
async fn with_members(
    client: &Client,
    groups: &[ListedGroup],
) -> Result<BTreeMap<String, GroupDescription>, ClientError> {
    let ids = |is_meant: fn(&str) -> bool| -> Vec<String> {
        let meant = groups
            .iter()
            .filter(|it| it.state != "Empty" && is_meant(&it.group_type));
        meant.map(|it| it.id.clone()).collect()
    };
    let mut found = Vec::new();
    for some in ids(|kind| kind == "share").chunks(AT_ONCE) {
        found.extend(client.describe_share_groups(some).await?);
    }
    for some in ids(|kind| kind == "streams").chunks(AT_ONCE) {
        let described = client.describe_streams_groups(some).await?;
        found.extend(described.into_iter().map(|(id, it)| (id, it.map(|it| it.group))));
    }
    for some in ids(|kind| kind != "share" && kind != "streams").chunks(AT_ONCE) {
        found.extend(client.describe_groups(some).await?);
    }
    Ok(found
        .into_iter()
        .filter_map(|(id, it)| Some((id, it.ok()?)))
        .collect())
}

/// The groups that have offsets of a topic, or members that read it.
pub async fn readers(client: &Client, topic: &str) -> Result<Readers, ClientError> {
    let all = topics::keys(&topics::one(client, topic).await?);
    let mut left_out = Vec::new();
    let groups = in_time(reading(client, &all)).await;
    let groups = groups.map(|it| it.into_values().flatten().collect());
    Ok(Readers {
        groups: kept(&mut left_out, "groups", groups).unwrap_or_default(),
        left_out,
    })
}

/// Of those topics that are there: who reads them, and when they were last written to.
pub async fn uses(client: &Client, names: &[String]) -> Result<Vec<TopicUse>, ClientError> {
    let described = topics::still_there(client, names).await?;
    let all: Vec<TopicPartition> = described.iter().flat_map(topics::keys).collect();
    let mut groups = in_time(reading(client, &all)).await?;
    let latest = in_time(partitions::offsets(client, &all, OffsetSpec::MaxTimestamp)).await;
    let latest = latest.unwrap_or_default();
    // Brokers do not report Delete on the cluster, which covers every topic.
    let is_administrator = client.cluster_operations().await?.contains(&Operation::Alter);
    let deletable = topics::permitted(client, names, Operation::Delete).await?;
    let uses = described.iter().map(|topic| {
        let keys = topics::keys(topic);
        let times = keys
            .iter()
            .filter_map(|it| Some(latest.get(it)?.as_ref().ok()?.timestamp));
        TopicUse {
            topic: topic.name.clone(),
            groups: groups.remove(&topic.name).unwrap_or_default(),
            delete_denied: !is_administrator && !deletable.contains(&topic.name),
            latest_ms: times.max().filter(|it| *it >= 0),
        }
    });
    Ok(uses.collect())
}

/// By topic, the groups that read those partitions.
async fn reading(
    client: &Client,
    all: &[TopicPartition],
) -> Result<BTreeMap<String, Vec<GroupRow>>, ClientError> {
    let mut bounds: BTreeMap<&str, Vec<_>> = all.iter().map(|it| (&*it.topic, Vec::new())).collect();
    let known = partitions::bounds(client, all).await?;
    let partial = BTreeSet::from_iter(
        all.iter()
            .filter(|it| !known.contains_key(it))
            .map(|it| &*it.topic),
    );
    for (partition, bound) in known {
        if let Some(of_topic) = bounds.get_mut(&*partition.topic) {
            of_topic.push((partition, bound));
        }
    }
    let mut rows: BTreeMap<String, Vec<GroupRow>> = BTreeMap::new();
    for_each_reader(client, |reader| {
        for (topic, bounds) in reader
            .topics()
            .into_iter()
            .filter_map(|it| Some((it, bounds.get(it)?)))
        {
            let lag = if let Some(mut shared) = reader.shared.clone() {
                shared.retain(|it, _| &*it.topic == topic);
                share::lag(&shared)
            } else {
                let offsets = reader
                    .committed
                    .filter(|all| all.keys().any(|it| &*it.topic == topic));
                offsets.and_then(|offsets| {
                    let lags = bounds.iter().map(|(it, (start, end))| {
                        end.saturating_sub(offsets.get(it).map_or(*start, |it| it.offset))
                    });
                    lags.reduce(i64::saturating_add)
                })
            };
            rows.entry(topic.to_owned()).or_default().push(GroupRow {
                lag,
                lag_is_partial: partial.contains(topic),
                ..reader.row.clone()
            });
        }
    })
    .await?;
    Ok(rows)
}

/// A group with what says which topics it reads.
pub(crate) struct Reader<'a> {
    pub(crate) row: GroupRow,
    described: Option<&'a GroupDescription>,
    committed: Option<&'a BTreeMap<TopicPartition, CommittedOffset>>,
    shared: Option<BTreeMap<TopicPartition, client::ShareOffset>>,
}

impl Reader<'_> {
    pub(crate) fn topics(&self) -> BTreeSet<&str> {
        let members = self.described.iter().flat_map(|it| &it.members);
        let partitions = members
            .flat_map(|it| &it.assignment.partitions)
            .chain(self.committed.iter().flat_map(|it| it.keys()))
            .chain(self.shared.iter().flat_map(|it| it.keys()));
        partitions.map(|it| &*it.topic).collect()
    }
}

pub(crate) async fn for_each_reader(
    client: &Client,
    mut visit: impl FnMut(&Reader<'_>),
) -> Result<(), ClientError> {
    for groups in client.list_groups(&[], &[]).await?.chunks(AT_ONCE) {
        let ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
        let committed = client.committed_offsets_of(&ids).await?;
        let described = with_members(client, groups).await?;
        for group in groups {
            let shared = match group.group_type.as_str() {
                "share" => client.share_offsets(&group.id).await.ok(),
                _ => None,
            };
            let mut row = row(group);
            row.members = members_of(&described, &row);
            visit(&Reader {
                row,
                described: described.get(&group.id),
                committed: committed.get(&group.id),
                shared,
            });
        }
    }
    Ok(())
}

/// How many records each group has still to read, of the topics that it committed an offset of or that its topology reads:
/// of a partition without an offset, all there are. The ends of all partitions are asked for once, however many groups read
/// them.
pub async fn lags(client: &Client, groups: &[ListedGroup]) -> Result<BTreeMap<String, i64>, ClientError> {
    Ok(measure(client, groups)
        .await?
        .into_iter()
        .map(|(group, (lag, _))| (group, lag))
        .collect())
}

/// Each lag, and whether a partition is missing from it.
async fn measure(
    client: &Client,
    groups: &[ListedGroup],
) -> Result<BTreeMap<String, (i64, bool)>, ClientError> {
    let ids: Vec<String> = groups.iter().map(|group| group.id.clone()).collect();
    let mut committed = client.committed_offsets_of(&ids).await?;
    let mut inputs = BTreeMap::new();
    for group in groups.iter().filter(|group| group.group_type == "streams") {
        if let Some(streams) = streams::find(client, &group.id).await? {
            inputs.insert(&group.id, streams::inputs(client, &streams).await?);
        }
    }
    committed.retain(|group, offsets| !offsets.is_empty() || inputs.contains_key(group));
    let read: BTreeSet<&TopicPartition> = committed.values().flat_map(BTreeMap::keys).collect();
    let read: Vec<TopicPartition> = read.into_iter().cloned().collect();
    let ends = partitions::offsets(client, &read, OffsetSpec::Latest).await?;
    let lag = |(partition, committed): (&TopicPartition, &CommittedOffset)| {
        Some(partitions::offset(&ends, partition)?.saturating_sub(committed.offset))
    };
    let mut unread = Vec::new();
    for (group, offsets) in &committed {
        let inputs = inputs.remove(group).unwrap_or_default();
        unread.push(without_offset(client, offsets.keys().collect(), inputs).await?);
    }
    let bounds = partitions::bounds(client, &Vec::from_iter(BTreeSet::from_iter(unread.concat()))).await?;
    let held = |partition: &TopicPartition| bounds.get(partition).map(|(start, end)| end - start);
    let lags = committed.iter().zip(&unread).map(|((group, offsets), unread)| {
        let lags = Vec::from_iter(offsets.iter().map(lag).chain(unread.iter().map(held)));
        (
            group.clone(),
            (
                lags.iter().flatten().copied().fold(0, i64::saturating_add),
                lags.contains(&None),
            ),
        )
    });
    Ok(lags.collect())
}

/// The partitions that a group has no offset of: among its inputs, and in the topics that it has others of.
async fn without_offset(
    client: &Client,
    read: BTreeSet<&TopicPartition>,
    inputs: Vec<TopicPartition>,
) -> Result<Vec<TopicPartition>, ClientError> {
    let mut unread = BTreeSet::from_iter(partitions::others(client, read.iter().copied()).await?);
    unread.extend(inputs.into_iter().filter(|partition| !read.contains(partition)));
    Ok(Vec::from_iter(unread))
}

/// A group of any kind: as its coordinator describes it, and as it is shown.
pub async fn describe(client: &Client, id: &str) -> Result<(GroupDescription, Group), ClientError> {
    let (described, keeping) = find(client, id).await?;
    let members = described.members.iter().map(|it| Member {
        member: it.id.clone(),
        instance: it.instance_id.clone(),
        client: it.client_id.clone(),
        host: it.host.clone(),
        partitions: texts(&it.assignment.partitions),
        ..Member::default()
    });
    let kind = match keeping {
        Keeping::Shared => "share",
        _ if described.protocol_type == "streams" => "streams",
        _ if described.epochs.is_some() => "consumer",
        _ => "classic",
    };
    let mut group = Group {
        group: described.id.clone(),
        kind: kind.to_owned(),
        state: described.state.clone(),
        assignor: described.assignor.clone(),
        coordinator: described.coordinator.id,
        members: members.collect(),
        ..Group::default()
    };
    let mut inputs = Vec::new();
    if kind == "streams" {
        let streams = client.describe_streams_group(id).await?;
        inputs = streams::inputs(client, &streams).await?;
        streams::add_tasks(&streams, &mut group);
        streams::add_hindrance(client, &streams, &mut group).await?;
    }
    group.partitions = match keeping {
        Keeping::Shared => share::progress(client, &described).await?,
        Keeping::Committed => {
            let mut states = partition_states(client, &described).await?;
            add_unread(client, &mut states, inputs).await?;
            group.lag_is_partial = states.iter().any(|it| it.end.is_none());
            states.iter().map(PartitionState::view).collect()
        }
    };
    group.lag = group
        .partitions
        .iter()
        .filter_map(|it| it.lag)
        .reduce(i64::saturating_add);
    group.lag_is_partial |= group.lag.is_some()
        && group
            .partitions
            .iter()
            .any(|it| it.offset.is_some() && it.lag.is_none());
    Ok((described, group))
}

/// A group of any kind.
pub async fn find(client: &Client, id: &str) -> Result<(GroupDescription, Keeping), ClientError> {
    Ok(match share::find(client, id).await? {
        Some(group) => (group, Keeping::Shared),
        None => (
            client.describe_group(id).await.and_then(existing)?,
            Keeping::Committed,
        ),
    })
}

/// Adds the partitions without an offset: of its inputs, and of the topics that a group has offsets of, such as a topic got
/// since.
async fn add_unread(
    client: &Client,
    states: &mut Vec<PartitionState>,
    inputs: Vec<TopicPartition>,
) -> Result<(), ClientError> {
    let read = states.iter().filter(|state| state.committed.is_some());
    let unread = without_offset(client, read.map(|state| &state.partition).collect(), inputs).await?;
    let bounds = partitions::bounds(client, &unread).await?;
    let assigned: BTreeSet<TopicPartition> = states.iter().map(|state| state.partition.clone()).collect();
    for partition in unread
        .into_iter()
        .filter(|partition| !assigned.contains(partition))
    {
        states.push(PartitionState::new(partition, None, None));
    }
    for state in states {
        if let Some((start, end)) = bounds.get(&state.partition) {
            (state.start, state.end) = (Some(*start), Some(*end));
        }
    }
    Ok(())
}

/// A classic group that does not exist is answered as a dead one.
pub fn existing(group: GroupDescription) -> Result<GroupDescription, ClientError> {
    if group.state != "Dead" {
        return Ok(group);
    }
    Err(ClientError::Broker {
        what: format!("group `{}`", group.id).into(),
        error: model::ErrorCode::GroupIdNotFound.into(),
    })
}

/// How far a group is in a partition, and who reads it.
#[derive(Clone, Debug)]
pub struct PartitionState {
    pub partition: TopicPartition,
    pub committed: Option<CommittedOffset>,
    /// The first offset of a partition without a committed one, where its records count as unread.
    pub start: Option<i64>,
    /// The end of the partition; `None` where it could not be found out.
    pub end: Option<i64>,
    pub member: Option<GroupMember>,
}

impl PartitionState {
    fn new(
        partition: TopicPartition,
        committed: Option<CommittedOffset>,
        member: Option<GroupMember>,
    ) -> Self {
        PartitionState {
            partition,
            committed,
            start: None,
            end: None,
            member,
        }
    }

    fn view(&self) -> GroupPartition {
        GroupPartition {
            topic: self.partition.topic.to_string(),
            partition: self.partition.partition,
            offset: self.offset(),
            end: self.end,
            lag: self.lag(),
            member: self.member.as_ref().map(|member| member.id.clone()),
            ..GroupPartition::default()
        }
    }

    /// The offset that is committed.
    pub fn offset(&self) -> Option<i64> {
        Some(self.committed.as_ref()?.offset)
    }

    /// The leader epoch that is committed with it.
    pub fn leader_epoch(&self) -> Option<i32> {
        Some(self.committed.as_ref()?.leader_epoch).filter(|epoch| *epoch >= 0)
    }

    /// How many records are still to be read.
    pub fn lag(&self) -> Option<i64> {
        Some(self.end?.saturating_sub(self.offset().or(self.start)?))
    }
}

/// The partitions of a group: those of the members with the most first, then those that only have an offset.
pub async fn partition_states(
    client: &Client,
    group: &GroupDescription,
) -> Result<Vec<PartitionState>, ClientError> {
    let mut committed = client.committed_offsets(&group.id).await?;
    let mut members: Vec<&GroupMember> = group.members.iter().collect();
    members.sort_by_key(|member| std::cmp::Reverse(member.assignment.partitions.len()));
    let mut states = Vec::new();
    for member in members {
        for partition in &member.assignment.partitions {
            let offset = committed.remove(partition);
            states.push(PartitionState::new(
                partition.clone(),
                offset,
                Some(member.clone()),
            ));
        }
    }
    for (partition, offset) in committed {
        states.push(PartitionState::new(partition, Some(offset), None));
    }
    let all: Vec<_> = states.iter().map(|state| state.partition.clone()).collect();
    let ends = partitions::offsets(client, &all, OffsetSpec::Latest).await?;
    for state in &mut states {
        state.end = partitions::offset(&ends, &state.partition);
    }
    Ok(states)
}
