//! Names thousands of changed partitions in a few lines, grouped by what happened to them.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use model::{BrokerId, counted};
use tracing::{info, warn};

use super::partitions::{Change, Reassignment};

/// A line ends once its list has this size. Docker splits lines of more than 16 KiB.
const LINE_BYTES: usize = 8 << 10;
/// Beyond this many lines for one change, partitions are only counted.
const LINES_MAX: usize = 200;

/// What the partitions of a line have in common.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    /// The old and the new leader, if they differ.
    leaders: Option<[i32; 2]>,
    left_isr: Vec<i32>,
    joined_isr: Vec<i32>,
    reassignment: Option<Reassignment>,
    is_unclean: bool,
}

impl Kind {
    fn of(change: &Change<'_>) -> Kind {
        let only_in = |one: &[BrokerId], other: &[BrokerId]| {
            Vec::from_iter(one.iter().filter(|it| !other.contains(it)).map(|it| it.0))
        };
        Kind {
            leaders: Some(change.leaders()).filter(|[old, new]| old != new),
            left_isr: only_in(&change.old.isr, &change.new.isr),
            joined_isr: only_in(&change.new.isr, &change.old.isr),
            reassignment: change.reassignment(),
            is_unclean: change.is_unclean(),
        }
    }

    fn is_alarming(&self) -> bool {
        self.is_unclean || matches!(self.leaders, Some([_, -1]))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = vec![match self.leaders {
            None => "same leader".to_owned(),
            Some([old, -1]) => format!("offline, leader {old} -> none"),
            Some([-1, new]) => format!("leader none -> {new}"),
            Some([old, new]) => format!("leader {old} -> {new}"),
        }];
        for (brokers, verb) in [(&self.left_isr, "left"), (&self.joined_isr, "joined")] {
            parts.extend((!brokers.is_empty()).then(|| format!("{brokers:?} {verb} the ISR")));
        }
        parts.extend(
            self.reassignment
                .map(|step| format!("reassignment {}", step.name())),
        );
        parts.extend(self.is_unclean.then(|| "unclean election".to_owned()));
        f.write_str(&parts.join(", "))
    }
}

/// Partitions as `orders-0,3,6 payments-1`.
#[derive(Default)]
struct List<'a> {
    text: String,
    count: usize,
    last_topic: &'a str,
}

impl<'a> List<'a> {
    fn push(&mut self, topic: &'a str, partition: i32) {
        let _ = match self.count {
            0 => write!(self.text, "{topic}-{partition}"),
            _ if topic == self.last_topic => write!(self.text, ",{partition}"),
            _ => write!(self.text, " {topic}-{partition}"),
        };
        self.count += 1;
        self.last_topic = topic;
    }
}

/// The changes that get no line of their own.
#[derive(Default)]
pub(super) struct Summary<'a> {
    lists: BTreeMap<Kind, Vec<List<'a>>>,
    lines: usize,
    unlisted: usize,
}

impl<'a> Summary<'a> {
    pub(super) fn add(&mut self, change: &Change<'a>) {
        let lists = self.lists.entry(Kind::of(change)).or_default();
        match lists.last_mut().filter(|list| list.text.len() < LINE_BYTES) {
            Some(list) => list.push(change.topic, change.partition),
            None if self.lines == LINES_MAX => self.unlisted += 1,
            None => {
                let mut list = List::default();
                list.push(change.topic, change.partition);
                lists.push(list);
                self.lines += 1;
            }
        }
    }

    pub(super) fn log(&self) {
        let event = "partitions_summary";
        for (change, lists) in &self.lists {
            for list in lists {
                let (count, partition_list) = (list.count, list.text.as_str());
                let more = counted(count, "more partition");
                match change.is_alarming() {
                    true => {
                        warn!(event, count, %change, partition_list, "{more}: {change}: {partition_list}")
                    }
                    false => {
                        info!(event, count, %change, partition_list, "{more}: {change}: {partition_list}")
                    }
                }
            }
        }
        if self.unlisted > 0 {
            let (count, more) = (self.unlisted, counted(self.unlisted, "more partition"));
            info!(event, count, "{more} changed; log level DEBUG lists them all");
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::image::{LeaderRecovery, Partition};
    use model::LeaderEpoch;

    use super::*;

    fn partition(leader: Option<i32>, isr: &[i32], replicas: [&[i32]; 3]) -> Partition {
        let ids = |ids: &[i32]| Vec::from_iter(ids.iter().copied().map(BrokerId));
        let [replicas, adding_replicas, removing_replicas] = replicas.map(ids);
        Partition {
            replicas,
            directories: Vec::new(),
            isr: ids(isr),
            removing_replicas,
            adding_replicas,
            eligible_leader_replicas: Vec::new(),
            last_known_elr: Vec::new(),
            leader: leader.map(BrokerId),
            leader_recovery: LeaderRecovery::Recovered,
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
        }
    }

    fn change<'a>(topic: &'a str, partition: i32, old: &'a Partition, new: &'a Partition) -> Change<'a> {
        Change {
            topic,
            partition,
            old,
            new,
        }
    }

    #[test]
    fn each_kind_of_change_has_its_words() {
        let settled = partition(Some(1), &[1, 2], [&[1, 2], &[], &[]]);
        let moving = partition(Some(1), &[1, 2], [&[1, 3, 2], &[3], &[2]]);
        let moved = partition(Some(1), &[1, 3], [&[1, 3], &[], &[]]);
        let offline = partition(None, &[], [&[1, 2], &[], &[]]);
        let mut unclean = partition(Some(2), &[2], [&[1, 2], &[], &[]]);
        unclean.leader_recovery = LeaderRecovery::Recovering;
        let completed = "same leader, [2] left the ISR, [3] joined the ISR, reassignment completed";
        for (old, new, words) in [
            (&settled, &moving, "same leader, reassignment started"),
            (&moving, &settled, "same leader, reassignment cancelled"),
            (&moving, &moved, completed),
            (&moving, &moving, "same leader"),
            (
                &settled,
                &offline,
                "offline, leader 1 -> none, [1, 2] left the ISR",
            ),
            (
                &offline,
                &unclean,
                "leader none -> 2, [2] joined the ISR, unclean election",
            ),
        ] {
            assert_eq!(Kind::of(&change("t", 0, old, new)).to_string(), words);
        }
    }

    #[test]
    fn every_partition_is_listed_or_counted_in_a_bounded_number_of_lines() {
        let old = partition(Some(1), &[1, 2], [&[1, 2], &[], &[]]);
        let new = partition(Some(2), &[2], [&[1, 2], &[], &[]]);
        let topics = Vec::from_iter((0..20_000).map(|index| format!("{index:x<200}")));
        let mut summary = Summary::default();
        for (topic, index) in [("a", 0), ("a", 3), ("b", 1)] {
            summary.add(&change(topic, index, &old, &new));
        }
        assert_eq!(summary.lists.values().next().unwrap()[0].text, "a-0,3 b-1");
        for topic in &topics {
            summary.add(&change(topic, 0, &old, &new));
        }
        let lists = Vec::from_iter(summary.lists.values().flatten());
        assert_eq!(lists.len(), LINES_MAX);
        assert!(lists.iter().all(|list| list.text.len() < 2 * LINE_BYTES));
        let listed: usize = lists.iter().map(|list| list.count).sum();
        assert_eq!(listed + summary.unlisted, 20_003);
    }
}
