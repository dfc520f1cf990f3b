//! A classic group that somebody is in, or is about to join: the rebalance in progress, parked requests, deadlines.
//! None of this is in the log; a coordinator that takes over starts from the last generation written there
//! ([`Group::restore`]) and gives everybody a fresh session (rule 144).
//!
//! The phases are Kafka's: Empty, then (PreparingRebalance, CompletingRebalance, Stable) in turns, until Empty again.
//! Methods here see one group, the time, the limits, and where to put answers and records; they cannot reach what is
//! committed.

mod alive;
mod join;
mod leave;
mod pending;
mod rebalance;
mod roster;
mod sync;
mod timers;

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use pending::Pending;
use roster::{Member, Roster};

use crate::error::GroupError;
use crate::record::{ClassicOffer, GroupMember, GroupMetadata, Protocol, Record, Subscriber};
use crate::request::{DescribedGroup, DescribedMember};
use crate::step::{Context, Offer};
use crate::time::Now;

/// The type of protocol whose subscriptions Kafka's consumers write.
pub(crate) const CONSUMER: &str = "consumer";

/// Where the group is in its rebalance.
#[derive(Debug)]
pub(crate) enum Phase {
    /// Nobody is in.
    Empty,
    /// Members join; their JoinGroups are parked.
    PreparingRebalance(Gathering),
    /// Members know each other and wait for the leader's assignment; their SyncGroups are parked.
    CompletingRebalance(Unsynced),
    /// Everybody has an assignment, or can fetch it.
    Stable(Unsynced),
}

impl Phase {
    /// When its time is up, by the steady clock.
    fn until(&self) -> Option<i64> {
        match self {
            Phase::Empty => None,
            Phase::PreparingRebalance(gathering) => gathering.until,
            Phase::CompletingRebalance(unsynced) | Phase::Stable(unsynced) => unsynced.until,
        }
    }
}

/// How long members may still join.
#[derive(Debug)]
pub(crate) struct Gathering {
    /// By the steady clock. `None` while nobody has joined: there is nobody to wait with.
    until: Option<i64>,
    /// Set while a new group waits for more members; it ends by time alone.
    initial: Option<InitialDelay>,
}

/// The initial delay grows while members arrive, up to the members' rebalance time-out (KIP-134).
#[derive(Debug)]
struct InitialDelay {
    delay_ms: i32,
    remaining_ms: i32,
    somebody_arrived: bool,
}

/// Who has not asked for its assignment yet (KIP-394's counterpart for SyncGroup).
#[derive(Debug, Default)]
pub(crate) struct Unsynced {
    members: BTreeSet<Arc<str>>,
    /// When those members count as gone, by the steady clock.
    until: Option<i64>,
    /// Whether the leader's assignment is on its way into the log.
    writing: bool,
}

/// A classic group in the room.
#[derive(Debug)]
pub(crate) struct Group<T> {
    pub(crate) id: Arc<str>,
    pub(crate) phase: Phase,
    pub(crate) generation: i32,
    pub(crate) protocol_type: Option<Arc<str>>,
    protocol: Option<Arc<str>>,
    leader: Option<Arc<str>>,
    /// Since when the group has been in its phase, by the wall clock.
    pub(crate) state_since_ms: Option<i64>,
    roster: Roster<T>,
    /// The bytes of the assignments: of those last written, whoever has left since.
    assigned_bytes: usize,
    pending: Pending,
    /// When the group must be looked at, at the latest, by the steady clock.
    pub(crate) wake: Option<i64>,
}

impl<T> Group<T> {
    /// A group nobody has been in.
    pub(crate) fn new(id: Arc<str>, now: Now) -> Group<T> {
        Group {
            id,
            phase: Phase::Empty,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            state_since_ms: Some(now.wall_ms),
            roster: Roster::new(),
            assigned_bytes: 0,
            pending: Pending::default(),
            wake: None,
        }
    }

    /// A group as the log has it. Everybody's session starts now.
    pub(crate) fn restore(id: Arc<str>, metadata: &GroupMetadata, now: Now) -> Group<T> {
        let mut group = Group {
            generation: metadata.generation,
            protocol_type: metadata.protocol_type.clone(),
            protocol: metadata.protocol.clone(),
            leader: metadata.leader.clone(),
            state_since_ms: metadata.state_since_ms,
            ..Group::new(id, now)
        };
        for kept in &metadata.members {
            let name = metadata.protocol.clone().unwrap_or_default();
            let offer = Offer {
                protocols: vec![Protocol {
                    name,
                    metadata: kept.subscription.clone(),
                }],
                rebalance_timeout_ms: kept.rebalance_timeout_ms,
                session_timeout_ms: kept.session_timeout_ms,
                client_id: Arc::clone(&kept.client_id),
                client_host: Arc::clone(&kept.client_host),
            };
            let mut member = Member::new(kept.instance.clone(), offer);
            member.assignment = kept.assignment.clone();
            group.assigned_bytes += member.assignment.len();
            group.roster.insert(Arc::clone(&kept.member), member);
            group.expect(&kept.member, now);
        }
        if !group.roster.is_empty() {
            group.phase = Phase::Stable(Unsynced::default());
        }
        group
    }

    /// The phase's name, as Kafka spells it.
    pub(crate) fn state(&self) -> &'static str {
        match self.phase {
            Phase::Empty => "Empty",
            Phase::PreparingRebalance(_) => "PreparingRebalance",
            Phase::CompletingRebalance(_) => "CompletingRebalance",
            Phase::Stable(_) => "Stable",
        }
    }

    /// Whether nobody is in, and nobody was told to come back: the log then says all there is to say.
    pub(crate) fn is_deserted(&self) -> bool {
        matches!(self.phase, Phase::Empty) && self.pending.is_empty()
    }

    /// Whoever was told to come back with an id comes as a stranger now.
    pub(crate) fn forget_pending(&mut self) {
        self.pending = Pending::default();
    }

    /// The log has forgotten the group. Where nobody is in, it begins anew.
    pub(crate) fn forget_generation(&mut self) {
        if matches!(self.phase, Phase::Empty) {
            self.generation = 0;
        }
    }

    pub(crate) fn members(&self) -> usize {
        self.roster.len()
    }

    /// What the members say and are assigned, in bytes.
    pub(crate) fn held_bytes(&self) -> usize {
        self.roster.held_bytes() + self.assigned_bytes
    }

    /// What it takes in memory beside that: this counts against the node, and not against the group.
    pub(crate) fn overhead_bytes(&self) -> usize {
        let protocol_type = self.protocol_type.as_deref().map_or(0, str::len);
        protocol_type + self.roster.overhead_bytes() + self.pending.bytes()
    }

    /// Checks who a request claims to be from, and of which generation.
    fn identify(&self, member: &str, instance: Option<&str>, generation: i32) -> Result<(), GroupError> {
        self.roster.identify(member, instance)?;
        let is_current = generation == self.generation;
        is_current.then_some(()).ok_or(GroupError::IllegalGeneration)
    }

    /// Whether its members say what they read in the way of Kafka's consumers.
    pub(crate) fn is_of_consumers(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER)
    }

    /// The topics the members of a consumer group subscribe to; `None` where the group is no such group, has not agreed on
    /// a protocol yet, or a subscription cannot be read.
    pub(crate) fn subscribed_topics(&self) -> Option<BTreeSet<Arc<str>>> {
        let protocol = self.protocol.as_ref()?;
        if !self.is_of_consumers() {
            return None;
        }
        crate::record::subscribed_topics(self.roster.iter().map(|(_, member)| member.metadata(protocol)))
    }

    /// The group as DescribeGroups shows it: what members offer only while it is stable.
    pub(crate) fn describe(&self) -> DescribedGroup {
        let protocol = match &self.phase {
            Phase::Stable(_) => self.protocol.clone(),
            _ => None,
        };
        let members = self.roster.iter().map(|(id, member)| DescribedMember {
            member: Arc::clone(id),
            instance: member.instance.clone(),
            client_id: Arc::clone(&member.offer.client_id),
            client_host: Arc::clone(&member.offer.client_host),
            metadata: protocol
                .as_deref()
                .map(|protocol| member.metadata(protocol))
                .unwrap_or_default(),
            assignment: member.assignment.clone(),
        });
        DescribedGroup {
            state: self.state(),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            members: members.collect(),
            protocol: protocol.unwrap_or_default(),
        }
    }

    /// The members as a consumer group would have them, but for what their offers say; each with its assignment.
    pub(crate) fn subscribers(&self) -> impl Iterator<Item = (&Arc<str>, Subscriber, &Bytes)> {
        self.roster.iter().map(|(id, member)| {
            let offer = member.offer.clone();
            let subscriber = Subscriber {
                instance: member.instance.clone(),
                client_id: offer.client_id,
                client_host: offer.client_host,
                rebalance_timeout_ms: offer.rebalance_timeout_ms,
                classic: Some(ClassicOffer {
                    session_timeout_ms: offer.session_timeout_ms,
                    protocols: offer.protocols,
                }),
                ..Subscriber::default()
            };
            (id, subscriber, &member.assignment)
        })
    }

    /// The record of the present generation, with these assignments.
    fn record(&self, assignments: impl Fn(&str, &Member<T>) -> Bytes) -> Record {
        let protocol = self.protocol.clone();
        let members = self.roster.iter().map(|(id, member)| GroupMember {
            member: Arc::clone(id),
            instance: member.instance.clone(),
            client_id: Arc::clone(&member.offer.client_id),
            client_host: Arc::clone(&member.offer.client_host),
            rebalance_timeout_ms: member.offer.rebalance_timeout_ms,
            session_timeout_ms: member.offer.session_timeout_ms,
            subscription: protocol
                .as_deref()
                .map(|protocol| member.metadata(protocol))
                .unwrap_or_default(),
            assignment: assignments(id, member),
        });
        let metadata = GroupMetadata {
            protocol_type: self.protocol_type.clone(),
            generation: self.generation,
            leader: self.leader.clone(),
            state_since_ms: self.state_since_ms,
            members: members.collect(),
            protocol,
        };
        Record::Group {
            group: Arc::clone(&self.id),
            metadata: Some(metadata),
        }
    }

    /// Enters a phase.
    fn enter(&mut self, phase: Phase, now: Now) {
        self.phase = phase;
        self.state_since_ms = Some(now.wall_ms);
        if let Some(until) = self.phase.until() {
            self.wake_by(until);
        }
    }

    /// The group must be looked at by then.
    fn wake_by(&mut self, at: i64) {
        if self.wake.is_none_or(|wake| at < wake) {
            self.wake = Some(at);
        }
    }

    /// A member was heard of, or is given time anew: it must be heard of again within its session time-out.
    pub(crate) fn expect(&mut self, member: &str, now: Now) {
        if let Some(present) = self.roster.get_mut(member) {
            let at = now.after(present.offer.session_timeout_ms);
            present.deadline = Some(at);
            self.wake_by(at);
        }
    }

    fn is_leader(&self, member: &str) -> bool {
        self.leader.as_deref() == Some(member)
    }

    fn unsynced_mut(&mut self) -> Option<&mut Unsynced> {
        match &mut self.phase {
            Phase::CompletingRebalance(unsynced) | Phase::Stable(unsynced) => Some(unsynced),
            Phase::Empty | Phase::PreparingRebalance(_) => None,
        }
    }

    /// Takes a member out. Its parked requests are answered: it may join again as a new member. If it led, the next
    /// rebalance finds another leader.
    fn dismiss(&mut self, context: &mut Context<'_, T>, member: &str) {
        self.pending.remove(member);
        let Some(removed) = self.roster.remove(member) else {
            return;
        };
        context.refuse_join(removed.joining, GroupError::UnknownMember, "");
        context.answer_sync(removed.syncing, Err(GroupError::UnknownMember));
        if let Some(unsynced) = self.unsynced_mut() {
            unsynced.members.remove(member);
        }
    }
}
