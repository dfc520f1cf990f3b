//! What a controller asks its leader for itself: that the log says where it listens, and, with
//! `controller.quorum.auto.join.enable`, that it votes. The host carries the question there, and the answer back.

use model::LeaderEpoch;

use crate::changes::{Applicant, Change};
use crate::member::Member;
use crate::raft::Node;

/// The pause after a question that did not get its way.
const AGAIN_AFTER_MS: i64 = 500;

/// Whether a node that is no voter asks to become one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joining {
    /// It does, until it has been one: who is removed stays out for as long as its process runs (KAFKA-19850).
    ByItself,
    /// It waits for somebody to add it.
    WhenAdded,
}

/// A question to the leader.
#[derive(Clone, Debug, PartialEq)]
pub struct Petition {
    /// Who leads.
    pub leader: Node,
    /// In which epoch.
    pub epoch: LeaderEpoch,
    /// What is asked.
    pub change: Change,
}

/// See the module. One question at a time.
#[derive(Clone, Debug)]
pub struct Seat {
    joining: Joining,
    /// The epoch whose leader knows where this node listens.
    told_in: Option<LeaderEpoch>,
    not_before_ms: i64,
}

impl Seat {
    /// Of a process that starts.
    pub fn new(joining: Joining) -> Seat {
        Seat {
            joining,
            told_in: None,
            not_before_ms: i64::MIN,
        }
    }

    /// What is to be asked now. To be called after every few steps; nothing more is due until [`Seat::granted`] or
    /// [`Seat::refused`].
    pub fn due(&mut self, member: &Member, now_ms: i64) -> Option<Petition> {
        let (raft, me) = (member.raft(), member.voter());
        // Until then the log tells of voters that were.
        if !raft.is_caught_up() {
            return None;
        }
        if raft.voters().before(raft.high_watermark()).has(me.key()) {
            self.joining = Joining::WhenAdded;
        }
        if now_ms < self.not_before_ms || raft.is_leader() {
            return None;
        }
        let (leader, epoch) = (raft.leader()?, raft.epoch());
        let applicant = || Applicant::from(me.clone());
        let change = match raft.voters().latest().get(me.key().id) {
            Some(voter) if voter.key.is_same(me.key()) => {
                if self.told_in == Some(epoch) || member.is_described() {
                    return None;
                }
                Change::Update(applicant())
            }
            _ if self.joining == Joining::WhenAdded => return None,
            // This node, with the disk that it had before.
            Some(former) => Change::Remove(former.key),
            None => Change::Add(applicant()),
        };
        self.not_before_ms = i64::MAX;
        Some(Petition {
            leader: leader.clone(),
            epoch,
            change,
        })
    }

    /// The leader has done it.
    pub fn granted(&mut self, petition: &Petition, now_ms: i64) {
        match petition.change {
            Change::Update(_) => self.told_in = Some(petition.epoch),
            Change::Add(_) => self.joining = Joining::WhenAdded,
            Change::Remove(_) | Change::Upgrade => {}
        }
        self.not_before_ms = now_ms;
    }

    /// It has not, or has not answered.
    pub fn refused(&mut self, now_ms: i64) {
        self.not_before_ms = now_ms.saturating_add(AGAIN_AFTER_MS);
    }
}
