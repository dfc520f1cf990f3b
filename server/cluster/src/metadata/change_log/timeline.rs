//! The latest fencings, elections and reassignments, in memory, for the console and `gracchus doctor`.

use std::collections::VecDeque;

use metadata::{Delta, Image};
use model::BrokerId;

use super::partitions::{Change, Reassignment, changes};

const EVENTS_MAX: usize = 200;
/// Changes of one kind within this time are one event.
const MERGE_MS: i64 = 10_000;
const TOPICS_MAX: usize = 5;

/// What happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    ControllerElected { epoch: i32 },
    Fenced(BrokerId),
    ShutDown(BrokerId),
    Unfenced(BrokerId),
    LogDirOffline(BrokerId),
    PartitionsOffline,
    LeadersElected,
    UncleanElection,
    LeftIsr(BrokerId),
    JoinedIsr(BrokerId),
    ReassignmentStarted,
    ReassignmentCompleted,
    ReassignmentCancelled,
}

/// One entry of the timeline.
#[derive(Clone, Debug)]
pub struct Event {
    pub at_ms: i64,
    pub kind: EventKind,
    pub partitions: usize,
    /// The first few topics of those partitions.
    pub topics: Vec<String>,
}

/// The oldest event first.
#[derive(Debug, Default)]
pub(crate) struct Timeline(VecDeque<Event>);

impl Timeline {
    pub(crate) fn events(&self) -> Vec<Event> {
        self.0.iter().cloned().collect()
    }

    pub(crate) fn record(&mut self, before: &Image, now: &Image, delta: &Delta, at_ms: i64) {
        if now.position.epoch != before.position.epoch {
            self.push(
                EventKind::ControllerElected {
                    epoch: now.position.epoch.0,
                },
                at_ms,
            );
        }
        for kind in delta.brokers.iter().filter_map(|id| of_broker(*id, before, now)) {
            self.push(kind, at_ms);
        }
        for change in changes(before, now, delta) {
            for kind in of_partition(&change) {
                self.count(kind, change.topic, at_ms);
            }
        }
    }

    fn push(&mut self, kind: EventKind, at_ms: i64) {
        if self.0.len() == EVENTS_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Event {
            at_ms,
            kind,
            partitions: 0,
            topics: Vec::new(),
        });
    }

    fn count(&mut self, kind: EventKind, topic: &str, at_ms: i64) {
        // An effect is never merged into an event before its cause, such as a second fencing.
        let mut recent = self
            .0
            .iter()
            .rev()
            .take_while(|it| it.partitions > 0 && at_ms - it.at_ms < MERGE_MS);
        let age = recent.position(|it| it.kind == kind);
        if age.is_none() {
            self.push(kind, at_ms);
        }
        if let Some(event) = self.0.iter_mut().nth_back(age.unwrap_or(0)) {
            event.partitions += 1;
            if event.topics.len() < TOPICS_MAX && !event.topics.iter().any(|it| it == topic) {
                event.topics.push(topic.to_owned());
            }
        }
    }
}

fn of_broker(id: BrokerId, before: &Image, now: &Image) -> Option<EventKind> {
    let (old, new) = (before.cluster.broker(id), now.cluster.broker(id)?);
    match (old.is_none_or(|it| it.fenced), new.fenced) {
        (true, false) => Some(EventKind::Unfenced(id)),
        (false, true) if new.in_controlled_shutdown => Some(EventKind::ShutDown(id)),
        (false, true) => Some(EventKind::Fenced(id)),
        _ => old
            .filter(|old| old.epoch == new.epoch && old.log_dirs.len() > new.log_dirs.len())
            .map(|_| EventKind::LogDirOffline(id)),
    }
}

fn of_partition<'a>(change: &Change<'a>) -> impl Iterator<Item = EventKind> + 'a {
    let (old, new) = (change.old, change.new);
    let election = (old.leader != new.leader).then(|| match new.leader {
        None => EventKind::PartitionsOffline,
        Some(_) if change.is_unclean() => EventKind::UncleanElection,
        Some(_) => EventKind::LeadersElected,
    });
    let reassignment = change.reassignment().map(|step| match step {
        Reassignment::Started => EventKind::ReassignmentStarted,
        Reassignment::Completed => EventKind::ReassignmentCompleted,
        Reassignment::Cancelled => EventKind::ReassignmentCancelled,
    });
    let left = old
        .isr
        .iter()
        .filter(|id| !new.isr.contains(id) && new.replicas.contains(id));
    let joined = new
        .isr
        .iter()
        .filter(|id| !old.isr.contains(id) && !old.adding_replicas.contains(id));
    let isr = left
        .copied()
        .map(EventKind::LeftIsr)
        .chain(joined.copied().map(EventKind::JoinedIsr));
    isr.chain(election).chain(reassignment)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_merged_until_another_broker_fails_and_old_events_are_dropped() {
        let mut timeline = Timeline::default();
        for broker in [1, 2] {
            timeline.push(EventKind::Fenced(BrokerId(broker)), 0);
            for topic in 0..100 {
                timeline.count(EventKind::LeadersElected, &topic.to_string(), topic);
                timeline.count(EventKind::PartitionsOffline, "orders", topic);
            }
        }
        let sizes = Vec::from_iter(
            timeline
                .events()
                .iter()
                .map(|it| (it.partitions, it.topics.len())),
        );
        assert_eq!(sizes, [(0, 0), (100, TOPICS_MAX), (100, 1)].repeat(2));
        for round in 1..1000 {
            timeline.count(EventKind::LeadersElected, "orders", round * MERGE_MS);
        }
        assert_eq!(timeline.events().len(), EVENTS_MAX);
    }
}
