//! Keeps the log short when the same thing happens to thousands of partitions.

use std::fmt;

use model::counted;

/// How many partitions a summary names.
const NAMED: usize = 5;
/// How many partitions of a burst get a line of their own.
const DETAILED: usize = 10;

/// Counts partitions and names the first few: `7 partitions (t-0, t-1, t-2, t-3, t-4 and 2 more)`.
#[derive(Debug, Default)]
pub(super) struct PartitionList {
    count: usize,
    named: Vec<String>,
}

impl PartitionList {
    pub(super) fn of(partitions: impl IntoIterator<Item = impl fmt::Display>) -> PartitionList {
        let mut list = PartitionList::default();
        for partition in partitions {
            list.push(partition);
        }
        list
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    fn push(&mut self, partition: impl fmt::Display) {
        self.count += 1;
        if self.named.len() < NAMED {
            self.named.push(partition.to_string());
        }
    }
}

impl fmt::Display for PartitionList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, named) = (counted(self.count, "partition"), self.named.join(", "));
        match self.count - self.named.len() {
            _ if self.count == 0 => f.write_str(&count),
            0 => write!(f, "{count} ({named})"),
            more => write!(f, "{count} ({named} and {more} more)"),
        }
    }
}

/// Events of one kind: the first few get a line each, the rest one summary.
#[derive(Debug, Default)]
pub(super) struct Burst {
    detailed: usize,
    rest: PartitionList,
}

impl Burst {
    pub(super) fn is_empty(&self) -> bool {
        self.detailed == 0
    }

    /// Records an event, and returns whether it gets a line of its own.
    pub(super) fn admits(&mut self, partition: impl fmt::Display) -> bool {
        if self.detailed < DETAILED {
            self.detailed += 1;
            return true;
        }
        self.rest.push(partition);
        false
    }

    /// The partitions that got no line, if any.
    pub(super) fn rest(&self) -> Option<&PartitionList> {
        (self.rest.count > 0).then_some(&self.rest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_names_the_first_few() {
        let list = |count: usize| PartitionList::of((0..count).map(|index| format!("t-{index}"))).to_string();
        assert_eq!(list(0), "0 partitions");
        assert_eq!(list(1), "1 partition (t-0)");
        assert_eq!(list(7), "7 partitions (t-0, t-1, t-2, t-3, t-4 and 2 more)");
    }

    #[test]
    fn a_burst_summarises_what_follows_the_first_few() {
        let mut burst = Burst::default();
        assert!(burst.is_empty());
        assert!((0..DETAILED).all(|index| burst.admits(index)));
        assert!(burst.rest().is_none());
        assert!(!burst.admits("t-10"));
        assert_eq!(burst.rest().unwrap().to_string(), "1 partition (t-10)");
    }
}
