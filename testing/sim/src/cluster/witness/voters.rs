//! What must hold of a quorum whose voters change.
//!
//! - What is committed of the metadata log is one history: an offset has one epoch, and epochs rise with offsets.
//! - The voters that a leader goes by differ by one at most from those that are committed: else two majorities may share
//!   nobody. That shows here when it becomes possible, not only in the rare seed in which both elect a leader.

use std::collections::BTreeSet;

use model::BrokerId;
use quorum::raft::ReplicaKey;

use super::{Node, Witness};
use crate::violation::{Violation, must};

/// How many nodes vote in one set and not in the other.
fn distance(one: &BTreeSet<ReplicaKey>, other: &BTreeSet<ReplicaKey>) -> usize {
    let ids = |set: &BTreeSet<ReplicaKey>| set.iter().map(|key| key.id).collect::<BTreeSet<_>>();
    ids(one).symmetric_difference(&ids(other)).count()
}

impl Witness {
    /// Looks at a node's part in the quorum. Yields how many changes of the voters are newly committed.
    pub(in crate::cluster) fn look_at_quorum(&mut self, node: &Node) -> Result<usize, Violation> {
        let (raft, position) = (node.quorum.raft(), node.quorum.image().position);
        let is_open = raft.voters().since(raft.high_watermark()).nth(1).is_some();
        if is_open && node.quorum.is_active() {
            let [committed, latest] = node.voters();
            must!(
                distance(&committed, &latest) <= 1,
                "node {} leads by the voters {latest:?}, where {committed:?} are committed",
                node.id
            );
        }
        let (offset, epoch) = (position.offset, position.epoch);
        if offset.0 < 0 || self.positions.get(&offset) == Some(&epoch) {
            return Ok(0);
        }
        let before = self.positions.range(..offset).next_back();
        let after = self.positions.range(offset..).next();
        must!(
            before.is_none_or(|(_, known)| *known <= epoch)
                && after.is_none_or(|(at, known)| *at > offset && *known >= epoch),
            "node {} has committed offset {offset} of the metadata in epoch {epoch}, between {before:?} and {after:?}",
            node.id
        );
        let is_newest = after.is_none();
        self.positions.insert(offset, epoch);
        if !is_newest {
            return Ok(0);
        }
        let [committed, _] = node.voters();
        let before = std::mem::replace(&mut self.voters, committed);
        Ok(match before.is_empty() {
            true => 0,
            false => distance(&before, &self.voters),
        })
    }

    /// The newest voters that are committed.
    pub(in crate::cluster) fn voters(&self) -> &BTreeSet<ReplicaKey> {
        &self.voters
    }

    /// The node that has begun to decide in the newest epoch.
    pub(in crate::cluster) fn newest_controller(&self) -> Option<BrokerId> {
        self.controllers.last_key_value().map(|(_, (id, _))| *id)
    }
}
