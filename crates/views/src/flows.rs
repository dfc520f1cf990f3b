//! Which clients write each topic, by the brokers' reports, and which groups read it, by their offsets and assignments.

use std::collections::{BTreeMap, BTreeSet};

use client::{Client, ClientError};

use crate::asking::{denied, in_time, kept, may_describe};
use crate::topics::is_system;
use crate::{BrokerClient, Flows, GroupRow, TopicFlow, TopicProducer, groups, moves, reports};

/// The flows of all topics that the user may describe.
pub async fn all(client: &Client) -> Result<Flows, ClientError> {
    let (mut flows, mut topics) = (Flows::default(), BTreeMap::<String, TopicFlow>::new());
    if may_describe(client).await? {
        let online = moves::serving(client).await?;
        let lists: Vec<Vec<BrokerClient>> = reports::of_brokers(client, &online, reports::CLIENTS).await?;
        flows.has_all_producers =
            lists.len() == online.len() && !lists.iter().flatten().any(|it| it.truncated);
        for (topic, producer) in producers(&lists) {
            topics.entry(topic).or_default().producers.push(producer);
        }
    } else {
        flows.left_out = denied(&["producers"]);
    }
    for (topic, group) in
        kept(&mut flows.left_out, "groups", in_time(readers(client)).await).unwrap_or_default()
    {
        topics.entry(topic).or_default().groups.push(group);
    }
    flows.topics = topics
        .into_iter()
        .map(|(topic, flow)| TopicFlow { topic, ..flow })
        .collect();
    flows
        .topics
        .sort_by_key(|it| (is_system(&it.topic), it.producers.is_empty()));
    Ok(flows)
}

/// Merges the hosts of a client, and the brokers that it writes to.
fn producers(lists: &[Vec<BrokerClient>]) -> impl Iterator<Item = (String, TopicProducer)> {
    let mut latest = BTreeMap::new();
    for client in lists.iter().flatten() {
        for (topic, at_ms) in &client.produced_ms {
            let last_ms = latest
                .entry((topic, &client.client_id, &client.principal))
                .or_insert(*at_ms);
            *last_ms = (*last_ms).max(*at_ms);
        }
    }
    latest
        .into_iter()
        .map(|((topic, client_id, principal), last_ms)| {
            (
                topic.clone(),
                TopicProducer {
                    client_id: client_id.clone(),
                    principal: principal.clone(),
                    last_ms,
                },
            )
        })
}

async fn readers(client: &Client) -> Result<Vec<(String, GroupRow)>, ClientError> {
    let mut pairs = Vec::new();
    groups::for_each_reader(client, |reader| {
        pairs.extend(
            reader
                .topics()
                .into_iter()
                .map(|topic| (topic.to_owned(), reader.row.clone())),
        );
    })
    .await?;
    // An assignment may name a topic that is deleted, or that the user may not describe.
    let existing = BTreeSet::from_iter(client.list_topics().await?);
    pairs.retain(|(topic, _)| existing.contains(topic));
    Ok(pairs)
}
