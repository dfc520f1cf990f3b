//! Epochs and votes: how a leader is found, and how one is given up.

use std::collections::BTreeSet;

use model::{BrokerId, LeaderEpoch, Offset};

use super::follower::Following;
use super::leader::Leading;
use super::{
    Body, Candidacy, Node, Output, Raft, Refusal, Remembered, ReplicaKey, Request, Response, Role, Scene,
};

/// An election that this node stands in.
#[derive(Clone, Debug)]
pub(super) struct Election {
    /// Who said yes: this node, first of all, if it votes.
    granted: BTreeSet<BrokerId>,
    /// Who said no.
    refused: BTreeSet<BrokerId>,
    /// When it has failed.
    pub(super) until: i64,
}

impl Raft {
    /// A newer epoch, and nobody known who leads in it.
    pub(super) fn detach(&mut self, scene: &mut Scene<'_>, epoch: LeaderEpoch) {
        if epoch > self.remembered.epoch {
            self.remember(scene, Remembered::of(epoch));
        }
        self.leave(scene);
    }

    /// Gives up the role, whatever it is.
    pub(super) fn leave(&mut self, scene: &mut Scene<'_>) {
        self.leader = None;
        self.forget_sent();
        let until = scene.now_ms + self.election_timeout(scene.random);
        let role = std::mem::replace(&mut self.role, Role::Unattached { until });
        if let Role::Leader(leading) = role {
            self.lost(scene, leading);
        }
    }

    /// Somebody leads in this epoch.
    pub(super) fn follow(&mut self, scene: &mut Scene<'_>, epoch: LeaderEpoch, leader: Node) {
        self.unheard.clear();
        self.rumoured = None;
        let remembered = Remembered {
            epoch,
            leader: Some(leader.id),
            voted: self.remembered.voted.filter(|_| epoch == self.remembered.epoch),
        };
        self.remember(scene, remembered);
        self.leave(scene);
        self.leader = Some(leader);
        self.role = Role::Follower(Following::new(scene.now_ms));
    }

    /// Answers a candidate.
    pub(super) fn vote(&mut self, scene: &mut Scene<'_>, candidacy: &Candidacy) -> Response {
        if candidacy.epoch > self.remembered.epoch {
            self.detach(scene, candidacy.epoch);
        }
        let refusal = if candidacy.epoch < self.remembered.epoch {
            Some(Refusal::FencedEpoch)
        } else if candidacy.candidate.is_same(self.key) || !candidacy.voter.is_same(self.key) {
            Some(Refusal::Invalid)
        } else {
            None
        };
        let is_granted = refusal.is_none() && self.grants(scene, candidacy);
        if let Role::Prospective(election) = &mut self.role
            && refusal.is_none()
            && !is_granted
        {
            // The candidate's log is shorter. It has lost its leader by now, so it may grant what it rejected before.
            election.refused.remove(&candidacy.candidate.id);
        }
        if is_granted && !candidacy.is_pre_vote {
            self.give_vote(scene, candidacy.candidate);
            // Who was elected gets its time, or every vote would be followed by another election.
            let until = scene.now_ms + self.election_timeout(scene.random);
            self.role = Role::Unattached { until };
        }
        Response {
            standing: self.standing(refusal),
            body: Body::Vote { is_granted },
        }
    }

    fn grants(&self, scene: &Scene<'_>, candidacy: &Candidacy) -> bool {
        let has_all = candidacy.end >= scene.log.end();
        let is_free = match &self.role {
            // A leader that is heard is not voted out (KIP-996); one that was never heard may be gone.
            Role::Follower(following) => candidacy.is_pre_vote && following.heard_since.is_none(),
            Role::Leader(_) | Role::Appointed(_) => false,
            Role::Candidate(_) => candidacy.is_pre_vote,
            Role::Unattached { .. } | Role::Prospective(_) => {
                candidacy.is_pre_vote
                    || self
                        .remembered
                        .voted
                        .is_none_or(|voted| voted == candidacy.candidate)
            }
        };
        // In an epoch that had a leader nobody else can be elected any more.
        let had_leader = !candidacy.is_pre_vote && self.remembered.leader.is_some();
        has_all && is_free && !had_leader && self.unheard.is_empty()
    }

    /// Whether another node says that it leads, though this one does and its whole log has never had another voter. The two
    /// logs then share their first epochs and offsets by number only, and no fetch would find where they part.
    pub(super) fn is_second_quorum(&self, scene: &Scene<'_>, other: BrokerId) -> bool {
        let first = std::iter::once(self.voters.before(Offset::ZERO));
        let mut ever = first.chain(self.voters.since(Offset::ZERO));
        self.is_leader()
            && other != self.key.id
            && scene.log.latest_snapshot().is_none()
            && ever.all(|voters| voters.0.len() == 1 && voters.has(self.key))
    }

    /// BeginQuorumEpoch.
    pub(super) fn begun(
        &mut self,
        scene: &mut Scene<'_>,
        epoch: LeaderEpoch,
        leader: Node,
    ) -> Option<Refusal> {
        if epoch < self.remembered.epoch {
            return Some(Refusal::FencedEpoch);
        }
        if leader.id == self.key.id {
            return Some(Refusal::Invalid);
        }
        match &self.role {
            Role::Leader(_) if epoch == self.remembered.epoch => return Some(Refusal::Invalid),
            Role::Follower(_) if epoch == self.remembered.epoch => {
                // Said again, or from where it listens now.
                if self.leader.as_ref().is_some_and(|known| known.id != leader.id) {
                    return Some(Refusal::Invalid);
                }
                self.leader = Some(leader);
            }
            _ => self.follow(scene, epoch, leader),
        }
        None
    }

    /// EndQuorumEpoch: the best successor stands at once, the others give it time.
    pub(super) fn ended(
        &mut self,
        scene: &mut Scene<'_>,
        epoch: LeaderEpoch,
        leader_id: BrokerId,
        successors: &[BrokerId],
    ) -> Option<Refusal> {
        if epoch < self.remembered.epoch {
            return Some(Refusal::FencedEpoch);
        }
        let known = self.leader.as_ref().map(|leader| leader.id);
        if epoch == self.remembered.epoch && known.is_some_and(|known| known != leader_id) {
            return Some(Refusal::Invalid);
        }
        self.detach(scene, epoch);
        let place = successors.iter().position(|id| *id == self.key.id);
        let wait_ms = match place.map(i64::try_from) {
            Some(Ok(0)) => 0,
            Some(Ok(place)) => {
                (place * self.config.election_timeout_ms / 4).min(self.config.election_timeout_ms)
            }
            _ => self.election_timeout(scene.random),
        };
        self.role = Role::Unattached {
            until: scene.now_ms + wait_ms,
        };
        None
    }

    /// Without a leader: looks for one, and stands for election when none was found in time.
    pub(super) fn drive_unattached(&mut self, scene: &mut Scene<'_>) -> bool {
        let Role::Unattached { until } = self.role else {
            return false;
        };
        // What is still being written would stand in the log before the epoch begins, and count as part of it.
        if self.may_stand() && until <= scene.now_ms && !self.is_writing && self.unheard.is_empty() {
            self.forget_sent();
            self.role = Role::Prospective(self.election(scene));
            return true;
        }
        self.look_for_leader(scene);
        false
    }

    fn election(&self, scene: &mut Scene<'_>) -> Election {
        Election {
            granted: self.is_voter().then_some(self.key.id).into_iter().collect(),
            refused: BTreeSet::new(),
            until: scene.now_ms + self.election_timeout(scene.random),
        }
    }

    /// Asks the voters, and looks whether enough have answered.
    pub(super) fn drive_election(&mut self, scene: &mut Scene<'_>) -> bool {
        let (election, is_pre_vote) = match &self.role {
            Role::Prospective(election) => (election.clone(), true),
            Role::Candidate(election) => (election.clone(), false),
            _ => return false,
        };
        let voters = self.voters.latest().clone();
        let count = |ids: &BTreeSet<BrokerId>| {
            voters
                .0
                .iter()
                .filter(|voter| ids.contains(&voter.key.id))
                .count()
        };
        if count(&election.granted) >= voters.majority() {
            match is_pre_vote {
                true => self.stand(scene),
                false => self.lead(scene, &election.granted),
            }
            return true;
        }
        let is_hopeless = voters.0.len() - count(&election.refused) < voters.majority();
        if is_hopeless || election.until <= scene.now_ms {
            // Perhaps there is a leader that the others hear. Time has to pass in any case, or nobody would win.
            self.leave(scene);
            return true;
        }
        for voter in &voters.0 {
            let id = voter.key.id;
            if !election.granted.contains(&id) && !election.refused.contains(&id) && self.may_ask(id) {
                let candidacy = Candidacy {
                    epoch: self.remembered.epoch,
                    candidate: self.key,
                    voter: voter.key,
                    end: scene.log.end(),
                    is_pre_vote,
                };
                self.send(scene, voter.node.clone(), Request::Vote(candidacy));
            }
        }
        false
    }

    /// A majority would vote for this node: it asks for the votes of a new epoch, its own first and durably.
    fn stand(&mut self, scene: &mut Scene<'_>) {
        let remembered = Remembered {
            epoch: LeaderEpoch(self.remembered.epoch.0.saturating_add(1)),
            leader: None,
            voted: Some(self.key),
        };
        self.remember(scene, remembered);
        self.forget_sent();
        self.role = Role::Candidate(self.election(scene));
    }

    /// Answers to questions of another role or epoch are nobody's: whom they went to may be asked at once.
    fn forget_sent(&mut self) {
        self.sent.clear();
        self.retry.clear();
    }

    pub(super) fn lead(&mut self, scene: &mut Scene<'_>, granted: &BTreeSet<BrokerId>) {
        // The epoch has its leader: there is nothing to vote on any more.
        let remembered = Remembered {
            leader: Some(self.key.id),
            voted: None,
            ..self.remembered
        };
        self.remember(scene, remembered);
        self.forget_sent();
        self.leader = Some(self.me.clone());
        let voters = self.voters.latest();
        let granting: Vec<ReplicaKey> = voters
            .0
            .iter()
            .filter(|voter| granted.contains(&voter.key.id))
            .map(|voter| voter.key)
            .collect();
        self.role = Role::Leader(Leading::new(scene.log.end().offset, scene.now_ms));
        scene.out.push(Output::BeginEpoch {
            epoch: self.remembered.epoch,
            granting,
        });
    }

    /// A voter has answered.
    pub(super) fn voted(&mut self, from: BrokerId, response: &Response) {
        let (Role::Prospective(election) | Role::Candidate(election)) = &mut self.role else {
            return;
        };
        match response.body {
            Body::Vote { is_granted: true } => election.granted.insert(from),
            Body::Vote { is_granted: false } => election.refused.insert(from),
            _ => false,
        };
    }

    /// Gives up the lead before a stop, and names who should have it.
    pub(super) fn resign(&mut self, scene: &mut Scene<'_>) {
        let leading = match &self.role {
            Role::Leader(leading) if !self.is_of_ensemble() => leading,
            // The ensemble finds the next one.
            Role::Leader(_) | Role::Appointed(_) => return self.leave(scene),
            _ => return,
        };
        let epoch = self.remembered.epoch;
        let voters: Vec<Node> = self
            .voters
            .latest()
            .0
            .iter()
            .map(|voter| voter.node.clone())
            .collect();
        let successors = leading.successors(self);
        self.detach(scene, epoch);
        let me = self.key.id;
        for node in voters.into_iter().filter(|node| node.id != me) {
            let request = Request::End {
                epoch,
                leader_id: me,
                successors: successors.clone(),
            };
            self.send(scene, node, request);
        }
    }
}
