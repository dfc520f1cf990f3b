//! How many partitions the internal topics of a topology need, and so how many tasks it has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::error::{Result, StreamsError};
use crate::processor::TaskId;
use crate::state::StoreId;
use crate::topology::{Plan, Subtopology};

/// Numbers of partitions, by topic.
pub(crate) type Counts = BTreeMap<Arc<str>, i32>;

/// How many tasks a subtopology has.
pub(crate) fn tasks_of(part: &Subtopology, counts: &Counts) -> i32 {
    let known = part.sources.keys().filter_map(|topic| counts.get(topic));
    known.copied().max().unwrap_or(0)
}

pub(crate) fn tasks(plan: &Plan, counts: &Counts) -> Vec<TaskId> {
    let of = |(subtopology, part)| {
        (0..tasks_of(part, counts)).map(move |partition| TaskId {
            subtopology,
            partition,
        })
    };
    plan.subtopologies.iter().enumerate().flat_map(of).collect()
}

/// A hash of what an assignment depends on: of each subtopology its sources with their partition counts, and its
/// changelogs. It is FNV-1a, because instances of different builds compare it.
pub(crate) fn fingerprint(plan: &Plan, counts: &Counts) -> u64 {
    let mut words = Vec::new();
    for (id, part) in plan.subtopologies.iter().enumerate() {
        let sources = part.sources.keys();
        words.extend(sources.map(|topic| format!("{id}:{topic}:{}", counts.get(topic).unwrap_or(&0))));
        words.extend(logged(plan, id).map(|store| format!("{id}:{}", plan.topic_of(store))));
    }
    let mix = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    words.join(",").bytes().fold(0xcbf2_9ce4_8422_2325, mix)
}

/// The stores of a subtopology that have changelogs.
pub(crate) fn logged(plan: &Plan, subtopology: usize) -> impl Iterator<Item = StoreId> {
    let stores = plan.subtopologies[subtopology].stores.iter().copied();
    stores.filter(|store| plan.stores[store.0].changelog.is_some())
}

/// The topics that it reads and others make.
pub(crate) fn sources(plan: &Plan) -> impl Iterator<Item = &Arc<str>> {
    let read = plan.subtopologies.iter().flat_map(|part| part.sources.keys());
    read.filter(|topic| !plan.repartition_topics.contains_key(*topic))
}

/// Adds repartition topics and changelogs to the counts of the [`sources`].
pub(crate) fn derive(plan: &Plan, mut counts: Counts) -> Result<Counts> {
    let repartitions = plan.repartition_topics.iter();
    counts.extend(repartitions.filter_map(|(name, topic)| Some((name.clone(), topic.partitions?))));
    let mut open: Vec<&Arc<str>> = plan.repartition_topics.keys().collect();
    open.retain(|topic| !counts.contains_key(*topic));
    while let Some(first) = open.first() {
        // Only in a circle does a topic go by writers of which not all is known.
        let found = [Knowing::All, Knowing::Some].into_iter().find_map(|knowing| {
            let counted =
                |topic: &&Arc<str>| Some(((*topic).clone(), count_of(plan, &counts, topic, knowing)?));
            open.iter().find_map(counted)
        });
        let (topic, count) = found.ok_or_else(|| {
            StreamsError::invalid(format!(
                "cannot determine the partition count of `{first}`; set it explicitly"
            ))
        })?;
        open.retain(|other| **other != topic);
        counts.insert(topic, count);
    }
    for (subtopology, part) in plan.subtopologies.iter().enumerate() {
        for set in &part.copartitions {
            let numbers: BTreeSet<_> = set.iter().map(|topic| counts.get(topic)).collect();
            if numbers.len() > 1 {
                let said = |topic: &Arc<str>| format!("`{topic}` has {}", counts.get(topic).unwrap_or(&0));
                return Err(StreamsError::invalid(format!(
                    "joined topics must be co-partitioned, but their partition counts differ: {}; \
                     repartition one of them",
                    set.iter().map(said).collect::<Vec<_>>().join(" and ")
                )));
            }
        }
        let tasks = tasks_of(part, &counts);
        counts.extend(logged(plan, subtopology).map(|store| (plan.topic_of(store), tasks)));
    }
    Ok(counts)
}

/// How much must be known of what writes to a topic.
#[derive(Clone, Copy, PartialEq)]
enum Knowing {
    All,
    Some,
}

/// That of a topic it is copartitioned with, or else the most tasks that write to it or to one of those.
fn count_of(plan: &Plan, counts: &Counts, topic: &Arc<str>, knowing: Knowing) -> Option<i32> {
    let mut sets = plan.subtopologies.iter().flat_map(|part| &part.copartitions);
    let alone = BTreeSet::from([topic.clone()]);
    let set = sets.find(|set| set.contains(topic)).unwrap_or(&alone);
    if let Some(count) = set.iter().find_map(|other| counts.get(other)) {
        return Some(*count);
    }
    let writers = plan
        .subtopologies
        .iter()
        .filter(|part| !part.sinks.is_disjoint(set));
    let read = writers
        .flat_map(|part| part.sources.keys())
        .map(|it| counts.get(it));
    let is_known = knowing == Knowing::Some || read.clone().all(|count| count.is_some());
    read.flatten().copied().max().filter(|_| is_known)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KeyValue, Node, Record, Sink, Source, Topology, from_fn};

    fn through(
        topology: &mut Topology,
        node: Node<i64, i64>,
        name: &str,
        count: Option<i32>,
    ) -> Node<i64, i64> {
        let topic = topology.add_repartition_topic(name, count);
        topology.add_sink(&format!("to-{name}"), &[node], Sink::topic(topic.clone()));
        topology.add_source(&format!("from-{name}"), Source::topic(topic))
    }

    /// `left` goes through `z`, is joined with `right`, and goes through `b` and `a`.
    fn derived(fixed: Option<i32>) -> Result<Vec<String>> {
        let mut topology = Topology::new();
        let left = topology.add_source("left", Source::topic("left"));
        let right = topology.add_source("right", Source::topic("right"));
        let left = through(&mut topology, left, "z", fixed);
        let store = topology.add_store("s", KeyValue::<i64, i64>::new());
        let joined = topology.add_processor("join", &[left, right], &[store.id()], |_| {
            Ok(from_fn(|record: Record<i64, i64>, context| {
                context.forward(record)
            }))
        });
        topology.copartition(left, right);
        let next = through(&mut topology, joined, "b", None);
        through(&mut topology, next, "a", None);
        let counts = Counts::from([("left".into(), 8), ("right".into(), 3)]);
        let counts = derive(&Plan::new(&topology, "x")?, counts)?;
        Ok(counts
            .iter()
            .map(|(topic, count)| format!("{topic} {count}"))
            .collect())
    }

    #[test]
    fn what_is_joined_decides_and_later_topics_follow() {
        assert_eq!(
            derived(None).unwrap().join(", "),
            "left 8, right 3, x-a-repartition 3, x-b-repartition 3, x-s-changelog 3, x-z-repartition 3"
        );
        let error = derived(Some(4)).unwrap_err().to_string();
        assert!(
            error.contains("`right` has 3 and `x-z-repartition` has 4"),
            "{error}"
        );
    }
}
