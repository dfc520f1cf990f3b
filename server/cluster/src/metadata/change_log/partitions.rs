//! The lines for changes of leaders, ISRs and assignments.

use metadata::image::{LeaderRecovery, Partition};
use metadata::{Delta, Image};
use model::{BrokerId, counted, is_internal};
use tracing::{Level, enabled, event, info, warn};

use super::LINES_MAX;
use super::summary::Summary;

/// One partition before and after a change.
pub(super) struct Change<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) old: &'a Partition,
    pub(super) new: &'a Partition,
}

/// A step of a reassignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reassignment {
    Started,
    Completed,
    Cancelled,
}

impl Reassignment {
    pub(super) fn name(self) -> &'static str {
        match self {
            Reassignment::Started => "started",
            Reassignment::Completed => "completed",
            Reassignment::Cancelled => "cancelled",
        }
    }
}

/// Logs the first changes one by one, and the others grouped by kind. At DEBUG every change gets its line.
pub(super) fn log(before: &Image, now: &Image, delta: &Delta) {
    if !enabled!(Level::WARN) {
        return;
    }
    let lines_max = if enabled!(Level::DEBUG) {
        usize::MAX
    } else {
        LINES_MAX
    };
    let mut summary = Summary::default();
    let (mut partitions, mut leaders, mut offline, mut under_replicated) = (0_usize, 0, 0, 0);
    for change in changes(before, now, delta) {
        let new = change.new;
        partitions += 1;
        leaders += usize::from(change.old.leader != new.leader);
        offline += usize::from(new.leader.is_none());
        under_replicated += usize::from(new.isr.len() + new.adding_replicas.len() < new.replicas.len());
        match partitions <= lines_max {
            true => change.log(),
            false => summary.add(&change),
        }
    }
    summary.log();
    if partitions > 1 {
        let leader_changes = counted(leaders, "leader change");
        info!(
            event = "partitions_changed",
            partitions,
            leaders,
            under_replicated,
            offline,
            "{partitions} partitions changed: {leader_changes}, {under_replicated} under-replicated, \
             {offline} offline"
        );
    }
}

pub(super) fn changes<'a>(
    before: &'a Image,
    now: &'a Image,
    delta: &'a Delta,
) -> impl Iterator<Item = Change<'a>> {
    // User topics come first, so that the 50 partitions of __consumer_offsets do not take their lines.
    let topics = [false, true].into_iter().flat_map(move |internal| {
        delta
            .topics
            .iter()
            .filter(move |(_, it)| is_internal(&it.name) == internal)
    });
    let kept = topics.filter_map(|(id, it)| Some((it, before.topics.by_id(*id)?, now.topics.by_id(*id)?)));
    let changes = kept.flat_map(|(topic, old, new)| {
        topic.partitions.iter().filter_map(move |index| {
            Some(Change {
                topic: &topic.name,
                partition: *index,
                old: old.partition(*index)?,
                new: new.partition(*index)?,
            })
        })
    });
    changes.filter(|it| it.changes_leader_or_isr() || it.reassignment().is_some())
}

fn ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|it| it.0).collect()
}

/// The replicas once a reassignment, if there is one, has completed.
fn target(partition: &Partition) -> impl Iterator<Item = i32> {
    let replicas = partition.replicas.iter();
    replicas
        .filter(|it| !partition.removing_replicas.contains(it))
        .map(|it| it.0)
}

fn is_reassigning(partition: &Partition) -> bool {
    !partition.adding_replicas.is_empty() || !partition.removing_replicas.is_empty()
}

impl Change<'_> {
    /// The old and the new leader; -1 is none, as in Kafka.
    pub(super) fn leaders(&self) -> [i32; 2] {
        [self.old, self.new].map(|it| it.leader.unwrap_or(BrokerId::NONE).0)
    }

    fn changes_leader_or_isr(&self) -> bool {
        (self.old.leader, &self.old.isr) != (self.new.leader, &self.new.isr)
    }

    pub(super) fn is_unclean(&self) -> bool {
        self.new.leader_recovery == LeaderRecovery::Recovering
            && self.new.leader.is_some()
            && self.old.leader != self.new.leader
    }

    pub(super) fn reassignment(&self) -> Option<Reassignment> {
        let has_same_target = target(self.old).eq(target(self.new));
        match (is_reassigning(self.old), is_reassigning(self.new)) {
            (false, false) | (true, true) if has_same_target => None,
            (_, true) => Some(Reassignment::Started),
            (true, false) if !has_same_target => Some(Reassignment::Cancelled),
            (_, false) => Some(Reassignment::Completed),
        }
    }

    fn log(&self) {
        if self.changes_leader_or_isr() {
            self.log_leader_and_isr();
        }
        let (topic, partition) = (self.topic, self.partition);
        if let Some(step) = self.reassignment().map(Reassignment::name) {
            let (old_replicas, replicas) = (ids(&self.old.replicas), Vec::from_iter(target(self.new)));
            info!(
                event = "reassignment",
                topic,
                partition,
                step,
                ?old_replicas,
                ?replicas,
                "{topic}-{partition}: reassignment {step}, replicas {old_replicas:?} -> {replicas:?}"
            );
        }
        if self.is_unclean() {
            let [_, leader] = self.leaders();
            warn!(
                event = "unclean_election",
                topic,
                partition,
                leader,
                "{topic}-{partition}: unclean election of leader {leader}; acknowledged records may be lost"
            );
        }
    }

    fn log_leader_and_isr(&self) {
        let (topic, partition, [old_leader, leader]) = (self.topic, self.partition, self.leaders());
        let (leader_epoch, partition_epoch) = (self.new.leader_epoch.0, self.new.partition_epoch);
        let (old_isr, isr) = (ids(&self.old.isr), ids(&self.new.isr));
        let leadership = match leader {
            _ if leader == old_leader => format!("leader {leader}"),
            -1 => format!("offline, leader {old_leader} -> none"),
            _ if old_leader == -1 => format!("leader none -> {leader}"),
            _ => format!("leader {old_leader} -> {leader}"),
        };
        // A level must be a constant.
        macro_rules! log_at {
            ($level:expr) => {
                event!(
                    $level,
                    event = "partition_changed",
                    topic,
                    partition,
                    old_leader,
                    leader,
                    leader_epoch,
                    partition_epoch,
                    ?old_isr,
                    ?isr,
                    "{topic}-{partition}: {leadership}, leader epoch {leader_epoch}, ISR {old_isr:?} -> {isr:?}"
                )
            };
        }
        match self.new.leader {
            Some(_) => log_at!(Level::INFO),
            None => log_at!(Level::WARN),
        }
    }
}
