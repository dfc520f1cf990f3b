//! Who votes, and since which offset: a change counts from its append on, and goes when the log is cut (rule 91).

use model::{BrokerId, Offset};

use super::{Node, ReplicaKey};

/// A voter, and where it listens.
#[derive(Clone, Debug, PartialEq)]
pub struct VoterNode {
    /// The replica; its directory is unknown where the voters stand in the configuration.
    pub key: ReplicaKey,
    /// The node.
    pub node: Node,
}

/// The voters at one time, by id.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct VoterSet(pub Vec<VoterNode>);

impl VoterSet {
    /// Whether this replica votes.
    pub fn has(&self, replica: ReplicaKey) -> bool {
        self.0.iter().any(|voter| voter.key.is_same(replica))
    }

    /// How many are more than half.
    pub fn majority(&self) -> usize {
        self.0.len() / 2 + 1
    }

    /// The most that a majority has reached, each voter by its own measure; `None` without voters.
    pub(super) fn of_majority<T: Copy + Ord>(&self, of: impl Fn(ReplicaKey) -> T) -> Option<T> {
        let mut reached: Vec<T> = self.0.iter().map(|voter| of(voter.key)).collect();
        reached.sort_unstable_by(|a, b| b.cmp(a));
        reached.get(self.majority() - 1).copied()
    }

    /// The voter with this id.
    pub fn get(&self, id: BrokerId) -> Option<&VoterNode> {
        self.0.iter().find(|voter| voter.key.id == id)
    }
}

/// Something that records of the log change, with the offset of each change: what holds is the newest, committed or not,
/// and it goes with its record when the log is cut.
#[derive(Clone, Debug, Default)]
pub struct History<T> {
    /// The configuration's, or that of the snapshot that the log begins with.
    first: T,
    changes: Vec<(Offset, T)>,
}

/// Who votes.
pub type VoterHistory = History<VoterSet>;

impl<T> History<T> {
    /// Starts with what the configuration or a snapshot says.
    pub fn new(first: T) -> History<T> {
        History {
            first,
            changes: Vec::new(),
        }
    }

    /// The same changes of something that follows from this.
    pub fn map<U>(&self, of: impl Fn(&T) -> U) -> History<U> {
        History {
            first: of(&self.first),
            changes: self
                .changes
                .iter()
                .map(|(offset, changed)| (*offset, of(changed)))
                .collect(),
        }
    }

    /// What holds now.
    pub fn latest(&self) -> &T {
        self.changes.last().map_or(&self.first, |(_, latest)| latest)
    }

    /// What held before an offset: what a snapshot that ends there has to say.
    pub fn before(&self, end: Offset) -> &T {
        let change = self.changes.iter().rev().find(|(offset, _)| *offset < end);
        change.map_or(&self.first, |(_, changed)| changed)
    }

    /// What the records from an offset on have made of it, in their order.
    pub fn since(&self, start: Offset) -> impl Iterator<Item = &T> {
        let later = self.changes.iter().filter(move |(offset, _)| *offset >= start);
        later.map(|(_, changed)| changed)
    }

    /// Takes a change from a record at an offset.
    pub fn changed(&mut self, offset: Offset, changed: T) {
        self.changes.push((offset, changed));
    }

    /// The log was cut: what stood behind the cut never was.
    pub fn cut(&mut self, end: Offset) {
        self.changes.retain(|(offset, _)| *offset < end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Uuid;
    use std::sync::Arc;

    fn set(ids: &[i32]) -> VoterSet {
        let voter = |id: &i32| VoterNode {
            key: ReplicaKey {
                id: BrokerId(*id),
                directory_id: Uuid::ZERO,
            },
            node: Node {
                id: BrokerId(*id),
                endpoints: Arc::new([]),
            },
        };
        VoterSet(ids.iter().map(voter).collect())
    }

    #[test]
    fn a_change_counts_from_its_append_and_goes_with_a_cut() {
        let mut history = VoterHistory::new(set(&[1]));
        history.changed(Offset(5), set(&[1, 2]));
        history.changed(Offset(9), set(&[1, 2, 3]));
        assert_eq!(history.latest().majority(), 2);
        assert_eq!(history.before(Offset(9)), &set(&[1, 2]));
        assert_eq!(history.before(Offset(5)), &set(&[1]));
        history.cut(Offset(9));
        assert_eq!(history.latest(), &set(&[1, 2]));
    }
}
