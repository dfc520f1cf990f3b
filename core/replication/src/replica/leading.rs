//! What a leader knows of the replicas: who they are by the metadata log, what each follower has told in this epoch, and who
//! counts towards the watermark. Nothing here reads or writes the log.
//!
//! A follower's word counts only for the leader epoch it was given in, and for the process that gave it: both sides begin
//! anew with each epoch (KIP-101, KIP-903).

use model::{BrokerEpoch, BrokerId, LeaderEpoch, Offset};
use planted::Plant;

use super::lag::LagMarks;

/// A replica as the metadata log has it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its broker.
    pub id: BrokerId,
    /// The epoch of the broker's registration; `None` where it has none.
    pub broker_epoch: Option<BrokerEpoch>,
    /// Whether it is in the in-sync set.
    pub in_sync: bool,
    /// Whether it may come into the in-sync set: neither fenced nor about to stop, and in a directory that works.
    pub is_active: bool,
}

/// What the metadata log says about a partition that this broker leads. All of it is from one image: a minimum and an
/// in-sync set of different times would commit what an elected leader does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// This broker.
    pub leader: BrokerId,
    /// The epoch of the leadership.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition's state.
    pub partition_epoch: i32,
    /// All replicas, the leader included.
    pub members: Vec<Member>,
    /// `min.insync.replicas`, before it is capped by the number of replicas.
    pub min_in_sync: usize,
    /// Whether the leader was elected uncleanly and has not said yet that its log is durable.
    pub is_recovering: bool,
    /// Whether the bucket may be ahead of the log, so that a new leader has to adopt the manifest before it serves.
    pub awaits_manifest: bool,
}

impl Leadership {
    /// A partition whose only replica this is.
    pub fn alone(leader: BrokerId, leader_epoch: LeaderEpoch, partition_epoch: i32) -> Leadership {
        Leadership {
            leader,
            leader_epoch,
            partition_epoch,
            members: vec![Member {
                id: leader,
                broker_epoch: None,
                in_sync: true,
                is_active: true,
            }],
            min_in_sync: 1,
            is_recovering: false,
            awaits_manifest: false,
        }
    }
}

/// What is left to do after an unclean election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recovery {
    /// The log is to be durable before anybody is answered.
    ToSync,
    /// The controller is to be told that it is.
    ToTell,
    /// A proposal has reported it in the current partition epoch.
    Reported,
    Done,
}

/// What a follower has told in this epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Told {
    /// Which process told it; `None` from one that does not say.
    pub(super) broker_epoch: Option<BrokerEpoch>,
    /// What it has counts up to here.
    pub(super) end: Offset,
    pub(super) log_start_offset: Offset,
    /// The end of the leader's log when the follower fetched last.
    pub(super) leaders_end: Offset,
}

#[derive(Clone, Debug)]
pub(super) struct Follower {
    pub(super) member: Member,
    pub(super) told: Option<Told>,
    /// It is in the in-sync set that was proposed.
    pub(super) is_proposed: bool,
    /// It has caught up and is about to be proposed: the watermark waits for it, or it would never be reached while a
    /// fast producer writes (rule 35).
    pub(super) is_joining: bool,
    /// It lacks a record below this offset for longer than it may.
    pub(super) late_below: Option<Offset>,
    /// How many fetches in a row began where the leader's log had ended at the fetch before.
    pub(super) caught_up_fetches: u8,
    /// It has begun to replicate into an empty log in this epoch, and has not joined the ISR since.
    pub(super) is_in_full_sync: bool,
}

/// How far the leader's log is.
#[derive(Clone, Copy, Debug)]
pub(super) struct LogEnds {
    pub(super) high_watermark: Offset,
    pub(super) log_end_offset: Offset,
}

impl Follower {
    fn new(member: Member) -> Follower {
        Follower {
            member,
            told: None,
            is_proposed: false,
            is_joining: false,
            late_below: None,
            caught_up_fetches: 0,
            is_in_full_sync: false,
        }
    }

    /// How far it counts; -1 before it has told anything.
    pub(super) fn end(&self) -> Offset {
        self.told.map_or(Offset::NONE, |told| told.end)
    }

    /// Whether it is in the larger of the two in-sync sets (rule 48).
    pub(super) fn is_needed(&self) -> bool {
        self.member.in_sync || self.is_proposed
    }

    /// Whether it may be proposed as far as the metadata log and its own words go: the process that told its end is the one
    /// that is registered, and it is not late.
    pub(super) fn is_eligible(&self) -> bool {
        let is_same =
            |told: Told| told.broker_epoch.is_none() || told.broker_epoch == self.member.broker_epoch;
        self.member.is_active && self.told.is_some_and(is_same) && self.late_below.is_none()
    }

    /// Rule 45: it has everything below the watermark, and all that was there when this epoch began. The watermark of a new
    /// leader may be behind that of the old one.
    fn may_join(&self, high_watermark: Offset, epoch_start: Offset) -> bool {
        !self.is_needed() && self.is_eligible() && self.end() >= high_watermark.max(epoch_start)
    }

    /// Whether it has the leader's whole log, or all but the last moment. One fetch does not show that: the fetch before it
    /// may be long ago.
    fn keeps_up(&self, log_end_offset: Offset) -> bool {
        self.end() >= log_end_offset || self.caught_up_fetches >= 2
    }
}

/// What was proposed, until newer metadata comes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InSyncProposal {
    /// The epoch of the leader who proposes.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition's state that it goes out from.
    pub partition_epoch: i32,
    /// The in-sync set, with the epoch of the process that each member's end is known of.
    pub in_sync: Vec<(BrokerId, Option<BrokerEpoch>)>,
}

/// How far a proposal is.
#[derive(Clone, Debug)]
pub(super) struct Proposed {
    pub(super) proposal: InSyncProposal,
    /// Nobody can tell whether the controller has it: the same is to be asked again.
    pub(super) is_to_repeat: bool,
    /// Set after a refusal: the current ISR is proposed in this order, only to move the partition epoch.
    pub(super) reordering: Option<Order>,
}

/// Two orders of one ISR. At least one of them is not the controller's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    LeaderLast,
    LeaderFirst,
}

/// The state of a leader.
#[derive(Debug)]
pub(super) struct Leading {
    pub(super) leader: Member,
    pub(super) leader_epoch: LeaderEpoch,
    /// The end of the log when the epoch began.
    pub(super) epoch_start: Offset,
    /// The size of the committed in-sync set.
    pub(super) in_sync: usize,
    /// The least it must have for anything to be committed: `min.insync.replicas`, but not more than there are replicas
    /// (KIP-966, rule 36).
    pub(super) needed: usize,
    pub(super) followers: Vec<Follower>,
    pub(super) proposed: Option<Proposed>,
    /// After a refusal: nothing is proposed until the host says so.
    pub(super) is_paused: bool,
    pub(super) recovery: Recovery,
    pub(super) awaits_manifest: bool,
    /// Where DeleteRecords wants a tiered log to start. The manifest moves first.
    pub(super) delete_upto: Offset,
    pub(super) lag: LagMarks,
}

impl Leading {
    /// Begins an epoch: nothing is known of the others.
    pub(super) fn new(leadership: &Leadership, epoch_start: Offset) -> Leading {
        let mut leading = Leading {
            leader: Member {
                id: leadership.leader,
                broker_epoch: None,
                in_sync: true,
                is_active: true,
            },
            leader_epoch: leadership.leader_epoch,
            epoch_start,
            in_sync: 0,
            needed: 0,
            followers: Vec::new(),
            proposed: None,
            is_paused: false,
            recovery: match leadership.is_recovering {
                true => Recovery::ToSync,
                false => Recovery::Done,
            },
            awaits_manifest: leadership.awaits_manifest,
            delete_upto: Offset::ZERO,
            lag: LagMarks::default(),
        };
        leading.update(leadership);
        leading
    }

    /// Takes over what the metadata log says now. What followers have told stays: it is the same epoch.
    pub(super) fn update(&mut self, leadership: &Leadership) {
        let members = &leadership.members;
        if let Some(leader) = members.iter().find(|member| member.id == leadership.leader) {
            self.leader = *leader;
        }
        self.in_sync = members.iter().filter(|member| member.in_sync).count();
        self.needed = leadership.min_in_sync.min(members.len());
        self.awaits_manifest &= leadership.awaits_manifest;
        if !leadership.is_recovering {
            self.recovery = Recovery::Done;
        }
        let mut known = std::mem::take(&mut self.followers);
        let others = members.iter().filter(|member| member.id != leadership.leader);
        self.followers = others
            .map(|member| {
                let place = known.iter().position(|known| known.member.id == member.id);
                let mut follower =
                    place.map_or_else(|| Follower::new(*member), |place| known.swap_remove(place));
                if !member.is_active || follower.member.in_sync != member.in_sync {
                    follower.caught_up_fetches = 0;
                }
                follower.member = *member;
                follower.is_in_full_sync &= !member.in_sync;
                follower.is_joining &= !member.in_sync && follower.is_eligible();
                follower
            })
            .collect();
    }

    /// The partition epoch has risen. Another change may have overtaken the report of a recovery; [`Leading::update`] decides.
    pub(super) fn begin_partition_epoch(&mut self) {
        self.forget_proposal();
        if self.recovery == Recovery::Reported {
            self.recovery = Recovery::ToTell;
        }
    }

    /// Newer metadata is there: whatever was proposed has been decided, or can be no more.
    pub(super) fn forget_proposal(&mut self) {
        self.proposed = None;
        self.is_paused = false;
        for follower in &mut self.followers {
            follower.is_proposed = false;
        }
    }

    /// Rules 35, 36, 44 and 48: up to where every replica has all that the larger in-sync set is waited for with, `own` being
    /// what counts of the leader. `None` while fewer are in sync than must be.
    pub(super) fn committed_end(&self, own: Offset) -> Option<Offset> {
        if self.in_sync < self.needed {
            return None;
        }
        let waited_for = self
            .followers
            .iter()
            .filter(|follower| follower.is_needed() || follower.is_joining);
        Some(waited_for.map(Follower::end).fold(own, Offset::min))
    }

    /// The least that a follower in either in-sync set has told, reckoned apart from the above: what is acknowledged rests
    /// on it.
    pub(super) fn least_told(&self) -> Option<Offset> {
        let needed = |follower: &&Follower| follower.member.in_sync || follower.is_proposed;
        let told = |follower: &Follower| follower.told.map_or(Offset::NONE, |told| told.end);
        self.followers.iter().filter(needed).map(told).min()
    }

    /// Whether the in-sync set should be another one, and nothing is under way.
    pub(super) fn wants_change(&self, ends: LogEnds) -> bool {
        if self.is_paused || self.awaits_manifest || self.recovery == Recovery::ToSync {
            return false;
        }
        match &self.proposed {
            Some(proposed) => proposed.is_to_repeat,
            None => {
                self.recovery == Recovery::ToTell || self.followers.iter().any(|it| self.differs(it, ends))
            }
        }
    }

    /// Whether a follower is in the in-sync set and should not be, or the other way round.
    fn differs(&self, follower: &Follower, ends: LogEnds) -> bool {
        match follower.member.in_sync {
            true => follower.late_below.is_some(),
            false => {
                // Below the minimum the high watermark stands still while `acks=1` goes on (KAFKA-19996).
                follower.may_join(ends.high_watermark, self.epoch_start)
                    && (self.in_sync >= self.needed
                        || follower.keeps_up(ends.log_end_offset)
                        || Plant::JoinBelowMinimum.is_planted())
            }
        }
    }

    /// The ISR that the metadata has, as a proposal. The followers that were proposed before stay waited for.
    pub(super) fn reordered(&self, partition_epoch: i32, order: Order) -> InSyncProposal {
        let followers = self.followers.iter().map(|it| it.member).filter(|it| it.in_sync);
        let members = std::iter::once(self.leader).chain(followers);
        let mut in_sync: Vec<_> = members.map(|it| (it.id, it.broker_epoch)).collect();
        if order == Order::LeaderLast {
            in_sync.reverse();
        }
        InSyncProposal {
            leader_epoch: self.leader_epoch,
            partition_epoch,
            in_sync,
        }
    }

    /// Shrinks and expands the ISR, as a proposal for AlterPartition. Ends and broker epochs are those of one moment (KAFKA-15221).
    pub(super) fn propose(&mut self, partition_epoch: i32, ends: LogEnds) -> InSyncProposal {
        let mut in_sync = vec![(self.leader.id, self.leader.broker_epoch)];
        let differing: Vec<bool> = self.followers.iter().map(|it| self.differs(it, ends)).collect();
        for (follower, differs) in self.followers.iter_mut().zip(differing) {
            follower.is_proposed = follower.member.in_sync != differs;
            follower.is_joining = false;
            if follower.is_proposed {
                let told = follower.told.and_then(|told| told.broker_epoch);
                in_sync.push((follower.member.id, told.or(follower.member.broker_epoch)));
            }
        }
        if self.recovery == Recovery::ToTell {
            self.recovery = Recovery::Reported;
        }
        InSyncProposal {
            leader_epoch: self.leader_epoch,
            partition_epoch,
            in_sync,
        }
    }
}
