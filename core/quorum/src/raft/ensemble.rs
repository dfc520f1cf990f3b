//! An ensemble of ZooKeeper in place of the voters (`docs/design/quorum.md`).
//!
//! The ensemble is the one voter of such a quorum, and never leads: it appoints who does, and what it has is committed. Who
//! is appointed first fetches from it until its own log is the same. From then on the ensemble fetches from that node, like
//! every other replica.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{BrokerId, LeaderEpoch, Offset, Uuid};

use super::follower::Following;
use super::{Body, Node, Output, Raft, Remembered, ReplicaKey, Response, Role, Scene, VoterNode, VoterSet};

/// The ensemble as a replica of the log. No node has its id, nor does an address that is asked for the leader.
pub const ENSEMBLE: ReplicaKey = ReplicaKey {
    id: BrokerId(i32::MIN),
    directory_id: Uuid::ZERO,
};

/// What follows the words on a history that contradicts this node's.
pub(super) const RESTORED: &str = "; ZooKeeper was restored from an old backup; this node's log is unchanged; see \"Leaving ZooKeeper\" in \
     docs/operations/zookeeper.md";

fn ensemble() -> Node {
    Node {
        id: ENSEMBLE.id,
        endpoints: Arc::new([]),
    }
}

impl VoterSet {
    /// The voters of a cluster that ZooKeeper coordinates.
    pub fn of_ensemble() -> VoterSet {
        VoterSet(vec![VoterNode {
            key: ENSEMBLE,
            node: ensemble(),
        }])
    }
}

impl Raft {
    /// Whether an ensemble says who leads, and keeps what is committed.
    pub fn is_of_ensemble(&self) -> bool {
        self.voters.latest().get(ENSEMBLE.id).is_some()
    }

    /// The disk says that the log is committed up to here: no leader has it cut below that.
    pub(crate) fn vouch_for(&mut self, committed: Offset) {
        self.vouched = committed;
    }

    /// How far the log is committed, where the disk is to say so and does not yet.
    pub(crate) fn unvouched(&self) -> Option<Offset> {
        Some(self.high_watermark).filter(|committed| self.is_of_ensemble() && *committed > self.vouched)
    }

    /// Halts where an epoch has a second leader, whose records no comparison of logs could tell from the first one's.
    pub(super) fn is_elected_twice(
        &self,
        scene: &mut Scene<'_>,
        epoch: LeaderEpoch,
        leader: BrokerId,
    ) -> bool {
        let known = self.remembered.leader.filter(|_| epoch == self.remembered.epoch);
        let Some(first) = known.filter(|first| self.is_of_ensemble() && *first != leader) else {
            return false;
        };
        let why = format!(
            "node {leader} claims controller epoch {epoch}, which belonged to node {first}{RESTORED}"
        );
        scene.out.push(Output::Halt(why));
        true
    }

    /// Names those who are asked for the leader. A node that is cut off from the ensemble alone hears from them who leads
    /// by now, and from that one that it is fenced: else it would tell clients for ever that it leads what others do.
    pub fn ask_among(&mut self, controllers: Vec<Node>) {
        if self.is_of_ensemble() {
            self.bootstrap = controllers;
        }
    }

    /// The ensemble says who leads in an epoch, or that nobody does any more.
    pub(super) fn appointed(&mut self, scene: &mut Scene<'_>, epoch: LeaderEpoch, leader: Option<Node>) {
        if !self.is_of_ensemble() || epoch < self.remembered.epoch {
            return;
        }
        self.appointee.clone_from(&leader);
        let known = self.remembered.leader.filter(|_| epoch == self.remembered.epoch);
        match leader {
            None => self.detach(scene, epoch),
            Some(leader) if self.is_elected_twice(scene, epoch, leader.id) => {}
            Some(leader) if leader.id != self.key.id => {
                if known.is_none() || self.leader.is_none() {
                    self.follow(scene, epoch, leader);
                }
            }
            // Nobody leads twice in one epoch: what it had lost of its log would be written anew, and differently.
            Some(_) if known.is_some() => {}
            Some(_) => {
                let remembered = Remembered {
                    leader: Some(self.key.id),
                    ..Remembered::of(epoch)
                };
                self.remember(scene, remembered);
                self.leave(scene);
                self.role = Role::Appointed(Following::new(scene.now_ms));
            }
        }
    }

    /// Asks the ensemble for what this node lacks.
    pub(super) fn drive_appointed(&mut self, scene: &mut Scene<'_>) -> bool {
        self.fetch_on(scene, ensemble());
        false
    }

    /// The ensemble has answered: once it has nothing to add and nothing to cut, this node leads.
    pub(super) fn inherited(&mut self, scene: &mut Scene<'_>, response: Response) {
        match response.body {
            Body::Records {
                high_watermark,
                records,
            } if records.is_empty() && high_watermark == scene.log.end().offset => {
                self.committed(scene, high_watermark);
                self.lead(scene, &BTreeSet::from([ENSEMBLE.id]));
            }
            body => self.take_fetched(scene, ENSEMBLE.id, body),
        }
    }
}
