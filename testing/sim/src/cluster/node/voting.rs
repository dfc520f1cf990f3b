//! The voters of a simulated quorum, and the requests that change them (KIP-853).

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{BrokerId, Uuid};
use quorum::raft::{Node as Peer, ReplicaKey, VoterNode, VoterSet};
use quorum::{Change, Petition, Voter};

use super::lifecycle::fixed_id;
use super::{Answer, Flight, Moment, Node, Order, Question, Start, Ticket};
use crate::violation::{Halt, halt};

/// A node as a voter. Nodes are found by their ids here.
pub(crate) fn voter(key: ReplicaKey) -> Voter {
    Voter {
        id: key.id.0,
        directory_id: key.directory_id,
        endpoints: Vec::new(),
    }
}

/// A node with the disk that it had at first.
pub(crate) fn first_key(id: BrokerId) -> ReplicaKey {
    ReplicaKey {
        id,
        directory_id: fixed_id(id, 0),
    }
}

fn peer(id: BrokerId) -> Peer {
    Peer {
        id,
        endpoints: Arc::new([]),
    }
}

impl Start<'_> {
    pub(super) fn ids(&self) -> impl Iterator<Item = BrokerId> {
        (1..=self.nodes).map(BrokerId)
    }

    /// Whether the disk of the metadata log is the one that the cluster began with.
    pub(super) fn has_first_disk(&self) -> bool {
        self.key == first_key(self.id)
    }

    /// Whether the configuration names the voters.
    pub(super) fn is_configured(&self) -> bool {
        self.has_first_disk() && self.config.works.voters.is_none_or(|it| it.is_configured)
    }

    /// `controller.quorum.voters`. Where they are to change, the leader has to learn their directories.
    pub(super) fn configured(&self) -> VoterSet {
        let voter = |id| VoterNode {
            key: ReplicaKey {
                id,
                directory_id: self.config.works.voters.map_or(fixed_id(id, 0), |_| Uuid::ZERO),
            },
            node: peer(id),
        };
        VoterSet(self.ids().filter(|_| self.is_configured()).map(voter).collect())
    }

    /// `controller.quorum.bootstrap.servers`.
    pub(super) fn bootstrap(&self) -> Vec<Peer> {
        let changes = self.config.works.voters.is_some();
        self.ids().filter(|_| changes).map(peer).collect()
    }
}

impl Node {
    /// Changes who votes, if this node decides. The answer waits until that is committed.
    pub(super) fn change_voters(&mut self, ticket: Ticket, change: &Change, now_ms: i64) -> Result<(), Halt> {
        let before = self.quorum.member().next_offset();
        match self.quorum.change_voters(now_ms, change).map_err(halt)? {
            Ok(at) => {
                if at > before {
                    self.orders.push(Order::Happened(Moment::VotersChanged));
                }
                self.hold(at, ticket, Answer::Administered(true));
            }
            Err(_) => self.answer(ticket, Answer::Administered(false)),
        }
        self.flush(now_ms)
    }

    /// Asks the leader for what this node wants for itself.
    pub(super) fn look_after_seat(&mut self, now_ms: i64) {
        let seat = self.seat.as_mut();
        if let Some(petition) = seat.and_then(|seat| seat.due(self.quorum.member(), now_ms)) {
            let (leader, question) = (petition.leader.id, Question::Voters(petition.change.clone()));
            let flight = Flight::Petition(Box::new(petition));
            self.orders.push(Order::Ask(leader, flight, question));
        }
    }

    pub(super) fn petitioned(&mut self, petition: &Petition, answer: Option<&Answer>, now_ms: i64) {
        match (&mut self.seat, answer) {
            (Some(seat), Some(Answer::Administered(true))) => seat.granted(petition, now_ms),
            (Some(seat), _) => seat.refused(now_ms),
            (None, _) => {}
        }
    }

    /// Who votes by what this node knows to be committed, and who by all of its log.
    pub(crate) fn voters(&self) -> [BTreeSet<ReplicaKey>; 2] {
        let raft = self.quorum.raft();
        let sets = [
            raft.voters().before(raft.high_watermark()),
            raft.voters().latest(),
        ];
        sets.map(|set| set.0.iter().map(|voter| voter.key).collect())
    }
}
