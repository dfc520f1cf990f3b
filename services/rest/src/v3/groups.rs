//! Groups of consumers, their members, and how far they are behind.

use std::collections::BTreeMap;

use client::{GroupDescription, GroupMember, IsolationLevel, OffsetSpec, TopicPartition};
use serde_json::{Value, json};

use super::{At, missing};
use crate::call::{Answer, Call, ok};
use crate::failure::Failure;

fn group_at(id: &str) -> At {
    At::default().item("consumer-groups", "consumer-group", &id)
}

fn member_at(group: &str, member: &GroupMember) -> At {
    group_at(group).item("consumers", "consumer", &member.id)
}

fn lag_at(group: &str, it: &TopicPartition) -> At {
    group_at(group)
        .item("lags", "lag", &it.topic)
        .item("partitions", "partition", &it.partition)
}

async fn group(call: &Call) -> Result<GroupDescription, Failure> {
    let group = call.client().describe_group(call.named("group")).await?;
    if group.state == "Dead" {
        Err(missing("group"))
    } else {
        Ok(group)
    }
}

/// `PREPARING_REBALANCE` for `PreparingRebalance`.
fn in_capitals(state: &str) -> String {
    let mut text = String::new();
    for letter in state.chars() {
        text.extend((letter.is_uppercase() && !text.is_empty()).then_some('_'));
        text.push(letter.to_ascii_uppercase());
    }
    text
}

pub(super) async fn groups(call: &Call) -> Answer {
    let mut groups = Vec::new();
    if call.given("group").is_some() {
        groups.push(group(call).await?);
    } else {
        let listed = call.client().list_groups(&[], &[]).await?.into_iter();
        let of_consumers = listed.filter(|it| matches!(it.protocol_type.as_str(), "" | "consumer"));
        let ids: Vec<_> = of_consumers.map(|it| it.id).collect();
        let described = call.client().describe_groups(&ids).await?;
        groups.extend(described.into_iter().filter_map(|(_, it)| it.ok()));
    }
    let mut shown = groups.iter().map(|it| {
        let fields = json!({
            "consumer_group_id": it.id, "is_simple": it.protocol_type.is_empty(), "partition_assignor": it.assignor,
            "state": in_capitals(&it.state), "type": if it.epochs.is_some() { "CONSUMER" } else { "CLASSIC" },
            "coordinator": call.link(&At::broker(it.coordinator.id)),
        });
        let parts = [("consumers", "consumers"), ("lag_summary", "lag-summary")];
        call.resource("KafkaConsumerGroup", &group_at(&it.id), fields, &parts)
    });
    call.one_or_list("group", "KafkaConsumerGroup", &mut shown)
}

/// Who a member is; nobody has empty names.
fn names(group: &str, member: Option<&GroupMember>) -> Value {
    json!({
        "consumer_group_id": group, "consumer_id": member.map_or("", |it| &it.id),
        "instance_id": member.and_then(|it| it.instance_id.as_ref()), "client_id": member.map_or("", |it| &it.client_id),
    })
}

pub(super) async fn consumers(call: &Call) -> Answer {
    let (group, id) = (group(call).await?, call.given("consumer"));
    let meant = group.members.iter().filter(|it| id.is_none_or(|id| it.id == id));
    let mut shown = meant.map(|it| {
        let (at, fields) = (member_at(&group.id, it), names(&group.id, Some(it)));
        call.resource("KafkaConsumer", &at, fields, &[("assignments", "assignments")])
    });
    call.one_or_list("consumer", "KafkaConsumer", &mut shown)
}

/// The partition that the path names, if it does.
fn named_partition(call: &Call) -> Result<Option<TopicPartition>, Failure> {
    Ok(call
        .number("partition")?
        .map(|index| TopicPartition::new(call.named("topic"), index)))
}

pub(super) async fn assignments(call: &Call) -> Answer {
    let (named, group) = (named_partition(call)?, group(call).await?);
    let member = group.members.iter().find(|it| it.id == call.named("consumer"));
    let member = member.ok_or_else(|| missing("consumer"))?;
    let all = member.assignment.partitions.iter();
    let mut shown = all
        .filter(|it| named.as_ref().is_none_or(|named| named == *it))
        .map(|it| {
            let fields = json!({
                "consumer_group_id": group.id, "consumer_id": member.id, "topic_name": &*it.topic,
                "partition_id": it.partition, "partition": call.link(&At::partition(&it.topic, it.partition)),
                "lag": call.link(&lag_at(&group.id, it)),
            });
            let at = member_at(&group.id, member).item("assignments", "assignment", &it.topic);
            let at = at.item("partitions", "partition", &it.partition);
            call.resource("KafkaConsumerAssignment", &at, fields, &[])
        });
    call.one_or_list("partition", "KafkaConsumerAssignment", &mut shown)
}

struct Lag<'a> {
    partition: TopicPartition,
    member: Option<&'a GroupMember>,
    committed: i64,
    end: i64,
}

impl Lag<'_> {
    fn records(&self) -> i64 {
        self.end.saturating_sub(self.committed).max(0)
    }
}

/// Of the partitions where the group has committed.
async fn find_lags<'a>(call: &Call, group: &'a GroupDescription) -> Result<Vec<Lag<'a>>, Failure> {
    let (named, mut committed) = (
        named_partition(call)?,
        call.client().committed_offsets(&group.id).await?,
    );
    committed.retain(|it, _| named.as_ref().is_none_or(|named| named == it));
    let wanted = committed
        .keys()
        .map(|it| (it.clone(), OffsetSpec::Latest))
        .collect();
    let ends = call
        .client()
        .list_offsets(&wanted, IsolationLevel::ReadCommitted)
        .await?;
    let mut owners = BTreeMap::new();
    for member in &group.members {
        owners.extend(member.assignment.partitions.iter().map(|it| (it, member)));
    }
    let lags = committed.into_iter().filter_map(|(partition, at)| {
        Some(Lag {
            member: owners.get(&partition).copied(),
            committed: at.offset,
            end: ends.get(&partition)?.as_ref().ok()?.offset?,
            partition,
        })
    });
    Ok(lags.collect())
}

pub(super) async fn lags(call: &Call) -> Answer {
    let group = group(call).await?;
    let mut shown = find_lags(call, &group).await?.into_iter().map(|it| {
        let mut fields = names(&group.id, it.member);
        fields["topic_name"] = (*it.partition.topic).into();
        fields["partition_id"] = it.partition.partition.into();
        fields["current_offset"] = it.committed.into();
        fields["log_end_offset"] = it.end.into();
        fields["lag"] = it.records().into();
        call.resource("KafkaConsumerLag", &lag_at(&group.id, &it.partition), fields, &[])
    });
    call.one_or_list("partition", "KafkaConsumerLag", &mut shown)
}

pub(super) async fn lag_summary(call: &Call) -> Answer {
    let group = group(call).await?;
    let lags = find_lags(call, &group).await?;
    let most = lags.iter().max_by_key(|it| it.records());
    let most = most.ok_or_else(|| missing("lag: the group has no committed offsets"))?;
    let (who, TopicPartition { topic, partition }) = (names(&group.id, most.member), &most.partition);
    let fields = json!({
        "consumer_group_id": group.id, "max_lag_consumer_id": who["consumer_id"],
        "max_lag_instance_id": who["instance_id"], "max_lag_client_id": who["client_id"],
        "max_lag_topic_name": &**topic, "max_lag_partition_id": partition, "max_lag": most.records(),
        "total_lag": lags.iter().map(Lag::records).fold(0, i64::saturating_add),
        "max_lag_consumer": most.member.map(|it| call.link(&member_at(&group.id, it))),
        "max_lag_partition": call.link(&At::partition(topic, *partition)),
    });
    let at = group_at(&group.id).part("lag-summary");
    ok(call.resource("KafkaConsumerGroupLagSummary", &at, fields, &[]))
}
