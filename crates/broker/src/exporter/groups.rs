//! The groups that this broker coordinates: who is in, what they have committed, and how far behind they are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_api::dispatch::Node;
use broker_network::peers::{Address, Lane};
use broker_runtime::metrics::page::Page;
use coordinator::GroupStanding;
use metadata::Image;
use model::{BrokerId, TopicPartition};
use tokio::sync::oneshot;
use wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};

use super::partitions::Ends;

/// How long another broker may take to say where its partitions end. Who does not say it leaves its lags out.
const TIMEOUT: Duration = Duration::from_secs(2);
/// What ListOffsets calls the end.
const LATEST: i64 = -1;

pub(super) async fn write(page: &mut Page, node: &Arc<Node>, mut ends: Ends) {
    // While some are loading nothing is said of any: a gap misleads less than half of them.
    let looked = node.groups().look_everywhere(|shard| shard.standings());
    let mut groups: Vec<GroupStanding> = looked.unwrap_or_default().into_iter().flatten().collect();
    // Where a family has no room for all, it lacks those that take most.
    groups.sort_by_key(|group| group.group.len().saturating_mul(group.offsets.len().max(1)));
    find_ends(node, &groups, &mut ends).await;
    let mut members = page.gauges(
        "kafka_consumergroup_members",
        "Members of the group, reported by its coordinator.",
    );
    for group in &groups {
        members.add(&[("consumergroup", &group.group)], group.members);
    }
    let lag =
        |partition: &TopicPartition, offset: i64| Some(ends.get(partition)?.saturating_sub(offset).max(0));
    write_offsets(
        page,
        &groups,
        [
            (
                "kafka_consumergroup_current_offset",
                "The group's committed offset for the partition.",
            ),
            (
                "kafka_consumergroup_current_offset_sum",
                "The sum of the group's committed offsets over all partitions of the topic.",
            ),
        ],
        |_, offset| Some(offset),
    );
    write_offsets(
        page,
        &groups,
        [
            (
                "kafka_consumergroup_lag",
                "The group's lag in the partition, in records.",
            ),
            (
                "kafka_consumergroup_lag_sum",
                "The group's lag summed over all partitions of the topic.",
            ),
        ],
        lag,
    );
}

/// A family of partitions, and one of their sums by topic.
fn write_offsets(
    page: &mut Page,
    groups: &[GroupStanding],
    [of_partition, of_topic]: [(&'static str, &str); 2],
    value: impl Fn(&TopicPartition, i64) -> Option<i64>,
) {
    let mut sums: BTreeMap<(&Arc<str>, &Arc<str>), i64> = BTreeMap::new();
    let mut family = page.gauges(of_partition.0, of_partition.1);
    for group in groups {
        for (partition, offset) in &group.offsets {
            let Some(value) = value(partition, *offset) else {
                continue;
            };
            let index = partition.partition.to_string();
            let labels = [
                ("consumergroup", &*group.group),
                ("topic", &*partition.topic),
                ("partition", &*index),
            ];
            family.add(&labels, value);
            // Anything can be committed.
            let sum = sums.entry((&group.group, &partition.topic)).or_default();
            *sum = sum.saturating_add(value);
        }
    }
    let mut family = page.gauges(of_topic.0, of_topic.1);
    for ((group, topic), sum) in sums {
        family.add(&[("consumergroup", group), ("topic", topic)], sum);
    }
}

/// Asks the leaders of partitions that are not here where they end.
async fn find_ends(node: &Arc<Node>, groups: &[GroupStanding], ends: &mut Ends) {
    let image = node.metadata.image();
    let mut elsewhere: BTreeMap<BrokerId, BTreeMap<&Arc<str>, Vec<i32>>> = BTreeMap::new();
    for (partition, _) in groups.iter().flat_map(|group| &group.offsets) {
        if ends.contains_key(partition) {
            continue;
        }
        if let Some(leader) = leader_of(&image, partition) {
            let topics = elsewhere.entry(leader).or_default();
            topics
                .entry(&partition.topic)
                .or_default()
                .push(partition.partition);
        }
    }
    let asked: Vec<_> = elsewhere
        .into_iter()
        .filter_map(|(leader, topics)| ask(node, &image, leader, topics))
        .collect();
    for answer in asked {
        for topic in answer
            .await
            .ok()
            .flatten()
            .into_iter()
            .flat_map(|answer| answer.topics)
        {
            let name: Arc<str> = Arc::from(&*topic.name);
            let found = topic
                .partitions
                .iter()
                .filter(|partition| partition.error_code == 0);
            ends.extend(found.map(|it| (TopicPartition::new(name.clone(), it.partition_index), it.offset)));
        }
    }
}

fn leader_of(image: &Image, partition: &TopicPartition) -> Option<BrokerId> {
    image
        .topics
        .by_name(&partition.topic)?
        .partition(partition.partition)?
        .leader
}

fn ask(
    node: &Node,
    image: &Image,
    leader: BrokerId,
    topics: BTreeMap<&Arc<str>, Vec<i32>>,
) -> Option<oneshot::Receiver<Option<ListOffsetsResponse>>> {
    let endpoint = image
        .cluster
        .broker(leader)?
        .endpoint(&node.config.inter_broker_listener)?;
    let address = Address {
        host: endpoint.host.to_string(),
        port: endpoint.port,
    };
    let topics = topics.into_iter().map(|(name, mut indexes)| {
        indexes.sort_unstable();
        indexes.dedup();
        let partition = |partition_index| ListOffsetsPartition {
            partition_index,
            current_leader_epoch: -1,
            timestamp: LATEST,
        };
        ListOffsetsTopic {
            name: (&**name).into(),
            partitions: indexes.into_iter().map(partition).collect(),
        }
    });
    let request = ListOffsetsRequest {
        replica_id: -1,
        topics: topics.collect(),
        ..ListOffsetsRequest::default()
    };
    let (sender, receiver) = oneshot::channel();
    node.peers.ask(
        &address,
        Lane::Clients,
        TIMEOUT,
        |_| request,
        move |answer| {
            drop(sender.send(answer.ok().map(|(_, response)| response)));
        },
    );
    Some(receiver)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_offsets_have_a_sum() {
        let group = GroupStanding {
            group: "g".into(),
            members: 0,
            offsets: (0..2)
                .map(|index| (TopicPartition::new("t", index), i64::MAX))
                .collect(),
        };
        let mut page = Page::default();
        write_offsets(&mut page, &[group], [("each", ""), ("sum", "")], |_, offset| {
            Some(offset)
        });
        assert!(page.finish().trim_end().ends_with(&i64::MAX.to_string()));
    }
}
