//! Where this node stands in the quorum, for the rest of the node and for people.

use model::{BrokerId, LeaderEpoch, Offset};
use quorum::raft::Node;
use quorum_controller::QuorumController;

/// See the module.
#[derive(Clone, Debug, PartialEq)]
pub struct Standing {
    /// Who leads, as far as this node knows.
    pub leader: Option<Node>,
    /// The newest epoch.
    pub epoch: LeaderEpoch,
    /// Whether this node decides.
    pub(crate) is_active: bool,
    /// Whether this node has everything that is committed, as far as it knows.
    pub is_caught_up: bool,
    /// Everything before it is committed, and known here.
    pub committed_end: Offset,
    /// The level of `kraft.version`.
    pub(crate) kraft_version: i16,
    /// The newest set of voters, committed or not.
    pub voters: Vec<BrokerId>,
}

impl Standing {
    pub(super) fn of(node: &QuorumController) -> Standing {
        let raft = node.raft();
        Standing {
            leader: raft.leader().cloned(),
            epoch: raft.epoch(),
            is_active: node.is_active(),
            is_caught_up: raft.is_caught_up(),
            committed_end: node.committed_end(),
            kraft_version: node.kraft_version(),
            voters: raft.voters().latest().0.iter().map(|it| it.key.id).collect(),
        }
    }

    /// Logs a change of the quorum's leader since `before`.
    pub(super) fn log_election(&self, before: &Standing) {
        let epoch = self.epoch.0;
        let [old, new] = [before, self].map(|it| it.leader.as_ref().map(|leader| leader.id.0));
        match (old, new) {
            (_, Some(leader)) if (old, before.epoch) != (new, self.epoch) => tracing::info!(
                event = "controller_elected",
                leader,
                epoch,
                "node {leader} is the quorum leader (epoch {epoch})"
            ),
            (Some(old_leader), None) => tracing::info!(
                event = "controller_lost",
                old_leader,
                epoch,
                "no known quorum leader (epoch {epoch}); the previous leader was node {old_leader}"
            ),
            _ => {}
        }
    }
}
