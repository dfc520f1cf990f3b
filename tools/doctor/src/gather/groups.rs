//! Finds groups that make no progress, by watching those that lag or rebalance.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Client, ClientError, TopicPartition};
use tokio::time::{Instant, sleep};
use views::groups::ages::Ages;
use views::groups::{find, row};
use views::partitions::bounds;

use crate::facts::{Facts, Group, Position};

const PAUSE: Duration = Duration::from_secs(1);
const AGES_TIMEOUT: Duration = Duration::from_secs(10);
const REBALANCING: [&str; 5] = [
    "PreparingRebalance",
    "CompletingRebalance",
    "Assigning",
    "Reconciling",
    "NotReady",
];

impl Group {
    fn is_suspect(&self) -> bool {
        self.keeps_rebalancing || self.positions.iter().any(|it| it.stalled_member.is_some())
    }
}

impl Position {
    fn key(&self) -> (TopicPartition, i64) {
        (TopicPartition::new(&*self.topic, self.partition), self.offset)
    }
}

pub(super) async fn gather(client: &Client, facts: &mut Facts, observe: Duration) {
    let (mut groups, end) = (
        facts.part("groups", first_look(client)).await,
        Instant::now() + observe,
    );
    let suspects = groups.iter().filter(|it| it.is_suspect()).count();
    if suspects > 0 {
        eprintln!(
            "watching {} for up to {} s",
            model::counted(suspects, "group"),
            observe.as_secs()
        );
    }
    while Instant::now() < end && groups.iter().any(Group::is_suspect) {
        sleep(PAUSE).await;
        groups = facts.part("groups", look_again(client, groups)).await;
    }
    facts.groups = groups;
}

/// For a share group, the start offsets.
async fn offsets(
    client: &Client,
    groups: &[&Group],
) -> Result<BTreeMap<String, BTreeMap<TopicPartition, i64>>, ClientError> {
    let committed = client
        .committed_offsets_of(&Vec::from_iter(groups.iter().map(|it| it.row.group.clone())))
        .await?;
    let mut all = BTreeMap::from_iter(
        committed
            .into_iter()
            .map(|(id, it)| (id, it.into_iter().map(|(key, it)| (key, it.offset)).collect())),
    );
    for group in groups.iter().filter(|it| it.row.kind == "share") {
        let shared = client.share_offsets(&group.row.group).await.unwrap_or_default();
        all.insert(
            group.row.group.clone(),
            shared
                .into_iter()
                .filter_map(|(key, it)| Some((key, it.start_offset?)))
                .collect(),
        );
    }
    Ok(all)
}

async fn first_look(client: &Client) -> Result<Vec<Group>, ClientError> {
    let listed = client.list_groups(&[], &[]).await?;
    let mut groups = Vec::from_iter(listed.iter().map(|it| Group {
        row: row(it),
        keeps_rebalancing: REBALANCING.contains(&&*it.state),
        positions: Vec::new(),
    }));
    let (mut offsets, metadata) = (
        offsets(client, &Vec::from_iter(&groups)).await?,
        client.metadata(),
    );
    let led = BTreeSet::from_iter(
        offsets
            .values()
            .flat_map(BTreeMap::keys)
            .filter(|it| metadata.leader(&it.topic, it.partition).is_some())
            .cloned(),
    );
    let bounds = bounds(client, &Vec::from_iter(led)).await?;
    for group in &mut groups {
        let positions = offsets
            .remove(&group.row.group)
            .into_iter()
            .flatten()
            .filter_map(|(it, offset)| {
                let (start, end) = *bounds.get(&it).filter(|(_, end)| *end != offset)?;
                Some(Position {
                    topic: it.topic.to_string(),
                    partition: it.partition,
                    offset,
                    start,
                    end,
                    ..Position::default()
                })
            });
        group.positions = positions.collect();
        group.row.lag = Some(
            group
                .positions
                .iter()
                .map(|it| it.end.saturating_sub(it.offset).max(0))
                .fold(0, i64::saturating_add),
        );
        if group.row.state != "Empty"
            && !group.positions.is_empty()
            && let Ok((described, _)) = find(client, &group.row.group).await
        {
            let owners = BTreeMap::from_iter(
                described
                    .members
                    .iter()
                    .flat_map(|member| member.assignment.partitions.iter().map(move |it| (it, member))),
            );
            for position in group.positions.iter_mut().filter(|it| it.offset < it.end) {
                position.stalled_member = owners
                    .get(&position.key().0)
                    .map(|it| format!("{} at {}", it.client_id, it.host.trim_start_matches('/')));
            }
        }
    }
    add_ages(client, &mut groups).await;
    Ok(groups)
}

async fn add_ages(client: &Client, groups: &mut [Group]) {
    let stalled = Vec::from_iter(
        groups
            .iter_mut()
            .flat_map(|it| &mut it.positions)
            .filter(|it| it.stalled_member.is_some()),
    );
    let ages = Ages::default()
        .of(client, &stalled.iter().map(|it| it.key()).collect(), AGES_TIMEOUT)
        .await;
    for position in stalled {
        position.lag_ms = ages.get(&position.key()).copied();
        // A transaction's marker counts as lag, and many consumers never commit past it.
        let is_marker = position
            .lag_ms
            .map_or(position.end - 1 == position.offset, |ms| ms == 0);
        position.stalled_member.take_if(|_| is_marker);
    }
}

/// Clears the groups that have committed, settled or stopped.
async fn look_again(client: &Client, mut groups: Vec<Group>) -> Result<Vec<Group>, ClientError> {
    let states = BTreeMap::from_iter(
        client
            .list_groups(&[], &[])
            .await?
            .into_iter()
            .map(|it| (it.id, it.state)),
    );
    let offsets = offsets(
        client,
        &Vec::from_iter(groups.iter().filter(|it| it.is_suspect())),
    )
    .await?;
    for group in &mut groups {
        let state = states.get(&group.row.group).map_or("Empty", String::as_str);
        group.keeps_rebalancing &= REBALANCING.contains(&state);
        for position in &mut group.positions {
            let now = offsets
                .get(&group.row.group)
                .and_then(|it| it.get(&position.key().0));
            position
                .stalled_member
                .take_if(|_| state == "Empty" || now != Some(&position.offset));
        }
    }
    Ok(groups)
}
