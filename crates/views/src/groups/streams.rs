//! What is otherwise for streams groups: their topology says what they read, and some topics are their own.

use std::collections::BTreeSet;

use client::{Client, ClientError, StreamsGroupDescription, Subtopology, TaskIds};
use model::TopicPartition;

use super::share;
use crate::{Group, Tasks, partitions};

/// The streams group of a name, if there is one.
pub async fn find(client: &Client, group: &str) -> Result<Option<StreamsGroupDescription>, ClientError> {
    share::if_of_that_kind(client.describe_streams_group(group).await)
}

/// The topics of one role in all parts of an application.
fn topics(streams: &StreamsGroupDescription, role: impl Fn(&Subtopology) -> &[String]) -> BTreeSet<&str> {
    let parts = streams.subtopologies.values();
    parts.flat_map(role).map(String::as_str).collect()
}

fn listed<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    Vec::from_iter(names)
        .join(", ")
        .replace(char::is_control, "\u{fffd}")
}

/// The partitions that an application reads, whether or not it has committed there.
pub(super) async fn inputs(
    client: &Client,
    streams: &StreamsGroupDescription,
) -> Result<Vec<TopicPartition>, ClientError> {
    let names = streams.subtopologies.values().flat_map(Subtopology::inputs);
    partitions::of_topics(client, names.map(String::as_str).collect()).await
}

/// The partitions of its source topics. Repartition topics are filled from those: rewound too, their records would count
/// once more.
pub(super) async fn sources(
    client: &Client,
    streams: &StreamsGroupDescription,
) -> Result<Vec<TopicPartition>, ClientError> {
    partitions::of_topics(client, topics(streams, |part| &part.sources)).await
}

/// Changelogs and repartition topics: those that are the group's own by their names, and the others. A source topic that
/// serves as a changelog is neither.
pub fn internal_topics(streams: &StreamsGroupDescription) -> (Vec<String>, Vec<String>) {
    let named = &topics(streams, |part| &part.repartitioned) | &topics(streams, |part| &part.changelogs);
    let prefix = format!("{}-", streams.group.id);
    let is_own = |name: &String| {
        let ends = [
            "-changelog",
            "-repartition",
            "-subscription-registration-topic",
            "-subscription-response-topic",
        ];
        let is_made_up =
            ends.iter().any(|end| name.ends_with(end)) || name.contains("-KTABLE-FK-JOIN-SUBSCRIPTION-");
        is_made_up && name.starts_with(&prefix)
    };
    let internal = &named - &topics(streams, |part| &part.sources);
    internal.into_iter().map(str::to_owned).partition(is_own)
}

/// The group's own topics that are there: they outlast it.
pub async fn left_behind(
    client: &Client,
    streams: &StreamsGroupDescription,
) -> Result<Vec<String>, ClientError> {
    let (mut own, _) = internal_topics(streams);
    let missing = missing(client, own.iter().map(String::as_str).collect()).await?;
    own.retain(|name| !missing.contains(name));
    Ok(own)
}

async fn missing(client: &Client, mut names: BTreeSet<&str>) -> Result<BTreeSet<String>, ClientError> {
    for partition in partitions::of_topics(client, names.clone()).await? {
        names.remove(&*partition.topic);
    }
    Ok(names.into_iter().map(str::to_owned).collect())
}

/// What is to be known of an application's own topics before it is moved in these partitions.
pub(super) fn notes_on_moving(streams: &StreamsGroupDescription, moved: &[TopicPartition]) -> Vec<String> {
    let is_moved = |name: &&str| moved.iter().any(|partition| &*partition.topic == *name);
    let repartitioned = topics(streams, |part| &part.repartitioned).into_iter();
    let (rewound, kept): (Vec<&str>, Vec<&str>) = repartitioned.partition(is_moved);
    let changelogs = &topics(streams, |part| &part.changelogs) - &topics(streams, |part| &part.sources);
    let mut notes = Vec::new();
    if !rewound.is_empty() {
        let names = listed(rewound);
        notes.push(format!(
            "the application itself writes to {names}; records reprocessed from there are counted twice"
        ));
    }
    if !kept.is_empty() {
        notes.push(format!("repartition topics are not reset: {}", listed(kept)));
    }
    if !changelogs.is_empty() {
        notes.push(format!(
            "the application keeps its state in {}, and reprocessed records are added to it; \
             for a full reset, also delete its internal topics and state directories",
            listed(changelogs)
        ));
    }
    notes
}

/// Adds why a group is not ready, as far as topics show it: the coordinator tells that to members alone.
pub(super) async fn add_hindrance(
    client: &Client,
    streams: &StreamsGroupDescription,
    group: &mut Group,
) -> Result<(), ClientError> {
    if streams.group.state != "NotReady" {
        return Ok(());
    }
    let sources = missing(client, topics(streams, |part| &part.sources)).await?;
    let internal = &topics(streams, |part| &part.repartitioned) | &topics(streams, |part| &part.changelogs);
    let internal = missing(client, internal).await?;
    let names = |names: &BTreeSet<String>| listed(names.iter().map(String::as_str));
    let why = if !sources.is_empty() {
        format!("source topics are missing: {}", names(&sources))
    } else if !internal.is_empty() {
        format!(
            "internal topics are not created yet: {}; if this persists, check the application's log",
            names(&internal)
        )
    } else {
        "all topics exist, but their partition counts may not match; check the application's log".to_owned()
    };
    group.not_ready = Some(why);
    Ok(())
}

/// As Kafka Streams names them in its logs and directories: `1_0`.
fn names(tasks: &TaskIds) -> Vec<String> {
    let tasks = tasks.iter();
    let names = tasks.flat_map(|(id, all)| all.iter().map(move |partition| format!("{id}_{partition}")));
    names.collect()
}

/// Adds the topology and the members' tasks.
pub(super) fn add_tasks(streams: &StreamsGroupDescription, group: &mut Group) {
    let parts = streams.subtopologies.iter().map(|(id, part)| {
        (
            id.clone(),
            crate::Subtopology {
                reads: part.inputs().cloned().collect(),
                changelogs: part.changelogs.clone(),
            },
        )
    });
    group.subtopologies = Some(parts.collect());
    let described = streams.group.members.iter().zip(&streams.members);
    // The group was described twice, and may have changed between.
    for (known, (_, it)) in group
        .members
        .iter_mut()
        .zip(described)
        .filter(|(known, (member, _))| known.member == member.id)
    {
        let [active, standby, warmup] = [&it.tasks.active, &it.tasks.standby, &it.tasks.warmup].map(names);
        known.process = Some(it.process.clone());
        known.endpoint = it.endpoint.clone();
        known.tasks = Some(Tasks {
            active,
            standby,
            warmup,
        });
    }
}
